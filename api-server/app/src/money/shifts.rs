//! Desk shifts: a clerk opens one with a cash float and closes it with a cash count.
//!
//! Their sums come from the cluster's tills, since an order's movements don't name the clerk.

use std::ops::Range;

use api_base::money::{self, Decimal};
use api_base::problem::Problem;
use rowlock_client::Answered;
use rowlock_client::shifts::{Shift, Till, Tills};
use rowlock_client::types::{OrganisationId, RequestKey, UserId};
use rowlock_proto::ErrorCode;

use crate::access::{self, Permission};
use crate::app::{App, Call, Unchecked};
use crate::money::treasury::events;

/// Seller id for the shifts of events that belong to no organisation.
const NO_ORGANISATION: OrganisationId = OrganisationId(0);

/// A shift with its revenue.
#[derive(Debug)]
pub struct Balance {
    pub shift: Shift,
    pub revenue: Till,
}

impl Balance {
    /// An open shift is counted up to the tills' current totals.
    fn of(shift: Shift, now: &Tills) -> Self {
        let until = match shift.end {
            Some(end) => end.after,
            None => now.get(&(shift.clerk, shift.currency.clone())).copied().unwrap_or_default(),
        };
        Self { revenue: until.since(shift.before), shift }
    }

    pub fn expected_cash(&self) -> i128 {
        let Self { shift, revenue } = self;
        i128::from(shift.float) + i128::from(revenue.cash) - i128::from(revenue.cash_refunds)
    }
}

/// The cash in a drawer, as a request states it.
#[derive(Debug)]
pub struct Drawer {
    pub organisation_id: Option<String>,
    pub currency: String,
    pub cash: Decimal,
    /// The hash of the request's body. Only a valid request uses up its key.
    pub fingerprint: [u8; 32],
}

impl Drawer {
    /// Returns the seller and the cash, which the request has in `field`.
    async fn check(
        &self,
        call: &Call,
        needed: Permission,
        field: &str,
    ) -> Result<(OrganisationId, u64), Problem> {
        let named = self.organisation_id.as_deref();
        let owner = access::authorise_organisation(&call.app, &call.caller, needed, named).await?;
        if money::decimal_places(&self.currency).is_none() {
            return Err(Problem::field(
                "currency",
                "must be an ISO 4217 currency code such as EUR",
            ));
        }
        let cash = self.cash.minor(&self.currency).map_err(|error| Problem::field(field, error))?;
        call.app.recent_requests.check(&call.request, self.fingerprint)?;
        Ok((owner.unwrap_or(NO_ORGANISATION), cash))
    }
}

pub async fn open(call: &Call<Unchecked>, drawer: &Drawer) -> Result<Answered<Balance>, Problem> {
    let call = &call.to_check();
    let Call { app, caller, request } = call;
    let (seller, float) = drawer.check(call, Permission::Sell, "cashFloat").await?;
    app.inventory.open_shift(seller, caller.user, &drawer.currency, float, request.key()).await?;
    read(app, seller, caller.user, request.key()).await
}

pub async fn close(
    call: &Call<Unchecked>,
    clerk: UserId,
    drawer: &Drawer,
) -> Result<Answered<Balance>, Problem> {
    let call = &call.to_check();
    let Call { app, caller, request } = call;
    let needed = if clerk == caller.user { Permission::Sell } else { Permission::Manage };
    let (seller, counted) = drawer.check(call, needed, "counted").await?;
    let currency = drawer.currency.as_str();
    let all = app.inventory.shifts(seller, Some(clerk), 0..u64::MAX).await?.value;
    // A retry must find the shift that it closed, even if another has been opened since.
    let closed = all.iter().find(|it| it.end.is_some_and(|end| end.key == request.key()));
    let open = || all.iter().find(|it| it.end.is_none() && it.currency == currency);
    let shift = closed.or_else(open).ok_or_else(|| {
        let detail = format!("there is no open shift in {currency}; POST /shifts opens one");
        Problem::new(ErrorCode::ShiftNotOpen, detail)
    })?;
    app.inventory.close_shift(seller, shift, counted, request.key()).await?;
    read(app, seller, clerk, shift.id).await
}

async fn read(
    app: &App,
    seller: OrganisationId,
    clerk: UserId,
    id: RequestKey,
) -> Result<Answered<Balance>, Problem> {
    let Answered { value: all, at } =
        app.inventory.shifts(seller, Some(clerk), 0..u64::MAX).await?;
    let shift = all.into_iter().find(|shift| shift.id == id).ok_or_else(Problem::internal)?;
    Ok(Answered { value: Balance::of(shift, &app.inventory.tills(seller).await?), at })
}

/// Returns the shifts of all clerks to a manager, and their own to a seller.
pub async fn list(
    call: &Call<Unchecked>,
    organisation: Option<&str>,
    opened_ms: Range<u64>,
) -> Result<Vec<Balance>, Problem> {
    let call = &call.to_check();
    let Call { app, caller, .. } = call;
    let owner = access::authorise_organisation(app, caller, Permission::Sell, organisation).await?;
    let manages = access::is_allowed(app, caller, Permission::Manage, owner).await?;
    let seller = owner.unwrap_or(NO_ORGANISATION);
    let all =
        app.inventory.shifts(seller, (!manages).then_some(caller.user), opened_ms).await?.value;
    let is_open = all.iter().any(|shift| shift.end.is_none());
    let now = if is_open { app.inventory.tills(seller).await? } else { Tills::new() };
    Ok(all.into_iter().map(|shift| Balance::of(shift, &now)).collect())
}

/// Returns the time zone of an organisation's shifts. It is that of its reports, so that their days agree.
pub async fn time_zone(
    call: &Call<Unchecked>,
    organisation: Option<&str>,
) -> Result<String, Problem> {
    let Call { app, caller, .. } = &call.to_check();
    let owner = access::authorise_organisation(app, caller, Permission::Sell, organisation).await?;
    Ok(events::usual_time_zone(&events::of_all_shards(app, owner).await?))
}

//! The operation that gives new codes to somebody who was sent tickets of a booking.
//!
//! Each ticket has its own command. The feed's consumers skip those, so the one email leaves after the last. A ticket that
//! is taken back meanwhile is left out.

use api_base::problem::Problem;
use api_domain::purchase::{Code, PurchaseChange};
use rowlock_client::types::{Booking, BookingId, OrganisationId, UserId};
use rowlock_proto::ErrorCode;
use serde::{Deserialize, Serialize};

use crate::app::Call;
use crate::notify::holders::{self, DateChange};
use crate::operations::{self, Origin, Run, ShortChange, Subject};
use crate::purchase;

#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct RenewHeldCodes {
    booking: u128,
    holder: u128,
    codes: Vec<Code>,
    organisation: Option<u128>,
}

pub(crate) async fn renew(
    call: &Call,
    booking: &Booking,
    holder: UserId,
    codes: Vec<Code>,
) -> Result<(), Problem> {
    let organisation = call.app.cached_event(booking.event).await?.spec.organisation.map(|id| id.0);
    let goal = RenewHeldCodes { booking: booking.id.0, holder: holder.0, codes, organisation };
    operations::perform(&call.app, Origin::of(call), goal).await
}

/// True if an earlier attempt of the request has replaced the codes.
pub(crate) async fn was_renewed(
    Call { app, request, .. }: &Call,
    booking: BookingId,
) -> Result<bool, Problem> {
    let earlier = operations::earlier::<RenewHeldCodes>(app, booking.into(), request.key(), 0);
    Ok(app.is_replay() || earlier.await?.is_some())
}

pub(crate) fn no_tickets() -> Problem {
    Problem::new(ErrorCode::BookingStateConflict, "you hold no valid ticket of this booking")
}

impl ShortChange for RenewHeldCodes {
    const NAME: &'static str = "renew-held-codes";

    fn record(&self) -> Subject {
        BookingId(self.booking).into()
    }

    fn desk(&self) -> Option<OrganisationId> {
        self.organisation.map(OrganisationId)
    }

    async fn change(&self, run: &Run) -> Result<(), Problem> {
        let (booking, holder) = (BookingId(self.booking), UserId(self.holder));
        let change = PurchaseChange::new_codes_of_holder(booking, holder, &self.codes);

        let applied = purchase::apply(&run.app, change, run.key).await;
        applied.check()?;
        if applied.outcomes.is_empty() { Err(no_tickets()) } else { Ok(()) }
    }

    async fn announce(&self, run: &Run) -> Result<(), Problem> {
        let places = self.codes.iter().map(|code| code.place).collect();
        let dates = vec![(BookingId(self.booking), DateChange::NewCodes(places))];
        holders::send(&run.app, dates, UserId(self.holder), run.key).await
    }
}

//! Extends the deadline of all open renewals of a season. Each renewal gets an operation of its own, which emails its
//! subscriber.
//!
//! A request extends one page. The code handles these failures:
//! - The server crashes: the operation goes on.
//! - The caller sends no further page: the first one has begun an operation for all the others.
//! - That operation and a request meet at one renewal: they give its extension the same key, so it happens once. If that
//!   key is forgotten, the second extension changes nothing, and its email has the same `Message-ID`.

use std::collections::BTreeSet;

use api_base::problem::Problem;
use api_domain::owner::StoredOrder;
use futures_util::future::BoxFuture;
use futures_util::{FutureExt as _, StreamExt as _, stream};
use rowlock_client::CLUSTER;
use rowlock_client::types::OrganisationId;
use rowlock_proto::ErrorCode;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::changes::ChangeRenewal;
use super::request::check_deadline;
use super::{next_date, record_deadline};
use crate::app::Call;
use crate::fields::parse_time;
use crate::notify::renewals::News;
use crate::operations::{self, Goal, Next, Origin, Run, Subject};
use crate::request::Request;
use crate::seasons::holds::{self, Unpaid};
use crate::seasons::renewal_amendment::{Amendment, not_open};
use crate::seasons::subscribers::PAGE_BOOKINGS;
use crate::seasons::{CONCURRENT_RENEWALS_MAX, Season, concessions, subject_of, unless_refused};

#[derive(Debug, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct RenewalExtension {
    /// Within 90 days, and before the season's next date. A renewal with a later deadline keeps that.
    renew_until: String,
    /// `nextCursor` of the answer before.
    cursor: Option<String>,
}

#[derive(Debug, Default, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct ExtendedRenewals {
    /// The number of renewals in this page that are open until the deadline, or longer.
    extended: usize,
    /// The ids of the renewals that could not be extended, such as those in payment.
    refused_booking_ids: Vec<String>,
    /// Send it as `cursor` to extend the next page.
    #[serde(skip_serializing_if = "Option::is_none")]
    next_cursor: Option<String>,
}

/// Extends one page of a season's open renewals.
pub async fn extend_all(
    call: &Call,
    season: &Season,
    extension: RenewalExtension,
) -> Result<ExtendedRenewals, Problem> {
    let until_ms = parse_time("renewUntil", &extension.renew_until)?;
    let after = extension.cursor.as_deref().map_or(Ok(0), str::parse::<u32>);
    let after =
        after.map_err(|_| Problem::field("cursor", "must be a nextCursor of this route"))?;

    check_deadline(season, until_ms)?;
    if next_date::is_due(season) {
        let detail = "the renewals' first date is cancelled; extend them once they have moved to the next, in a few minutes";
        return Err(Problem::new(ErrorCode::BookingExpired, detail));
    }
    if season.renewal_deadline_ms().is_none() {
        let detail = "the season has no open renewals; offer them again";
        return Err(Problem::new(ErrorCode::BookingExpired, detail));
    }

    let goal = ExtendRenewals {
        season: season.id.clone(),
        organisation: season.stored_organisation(),
        until_ms,
        after,
        is_for_rest: false,
    };
    let key = call.request.for_part(operations::fingerprint(&goal)).key();
    operations::perform(&call.app, Origin { key, by: call.caller.user }, goal).await
}

#[derive(Clone, Debug, Deserialize, Serialize)]
pub(crate) struct ExtendRenewals {
    season: String,
    organisation: Option<u128>,
    until_ms: u64,
    /// The sequence number of the booking before the first page.
    after: u32,
    /// True if it extends all further pages too, and no caller waits for it.
    is_for_rest: bool,
}

impl ExtendRenewals {
    async fn extend_one(
        &self,
        run: &Run,
        season: &Season,
        lead: &StoredOrder,
        unsold: &BTreeSet<String>,
    ) -> Result<(), Problem> {
        if !holds::is_open_renewal(lead) {
            return Err(not_open());
        }
        let types = concessions::of_order(season, lead);
        concessions::check_sold(unsold, |name| types.contains(name))?;

        // A lead is extended after its other dates.
        let until_ms = self.until_ms;
        let is_later = until_ms > lead.expires_ms;
        if !is_later && !holds::is_incomplete(lead) {
            return Ok(());
        }

        let goal = ChangeRenewal {
            amendment: Amendment::of(season, lead.id).with_deadline(Some(until_ms)),
            news: is_later.then_some(News::of_change(until_ms)),
            is_one_of_many: true,
        };
        let key = Request::of_season(&season.id, format!("extension until {until_ms}")).key();

        // The answer lists the refusals. As the cluster's own work, they displace no outcomes in the table of operations.
        operations::perform(&run.app.without_record(), Origin { key, by: CLUSTER }, goal).await
    }

    /// Also returns the start of the next page.
    async fn extend_page(
        &self,
        run: &Run,
        season: &Season,
        after: u32,
    ) -> Result<(ExtendedRenewals, Option<u32>), Problem> {
        let unsold = &Box::pin(concessions::unsold(&run.app, season)).await?;
        let (date, page) = ((season.id.as_str(), season.next().id), (after, PAGE_BOOKINGS));
        let (leads, next) = holds::unpaid_page(&run.app, date, Unpaid::Leads, page).await?;

        let work = Vec::from_iter(
            leads.iter().map(|lead| Box::pin(self.extend_one(run, season, lead, unsold))),
        );
        let outcomes: Vec<_> = stream::iter(work).buffered(CONCURRENT_RENEWALS_MAX).collect().await;

        let next_cursor = next.map(|it| it.to_string());
        let mut results = ExtendedRenewals { next_cursor, ..ExtendedRenewals::default() };
        for (lead, outcome) in leads.iter().zip(outcomes) {
            match unless_refused(outcome)? {
                Some(()) => results.extended += 1,
                None => results.refused_booking_ids.push(lead.id.to_string()),
            }
        }
        Ok((results, next))
    }

    async fn step(
        &self,
        cursor: &mut Option<u32>,
        run: &Run,
    ) -> Result<Next<ExtendedRenewals>, Problem> {
        let Some(season) = Season::read_if_exists(&run.app, &self.season).await? else {
            return Ok(Next::Refused(crate::seasons::not_found()));
        };

        if cursor.is_none() && !self.is_for_rest {
            let recorded = Box::pin(record_deadline(run, &season, self.until_ms, self.until_ms));
            if let Err(problem) = recorded.await {
                return Next::refused_unless_outage(problem);
            }
            *cursor = Some(self.after);
            return Ok(Next::Continue { done: 0, total: 0 });
        }

        let after = cursor.unwrap_or(self.after);
        let (results, next) = Box::pin(self.extend_page(run, &season, after)).await?;
        let Some(next) = next else { return Ok(Next::Finished(results)) };
        if self.is_for_rest {
            *cursor = Some(next);
            return Ok(Next::Continue { done: next, total: 0 });
        }

        // Before the upgrade is finalised, only the caller's further requests extend the rest.
        if self.after == 0 && operations::is_available(&run.app, self.subject().slot).await? {
            let rest = Self { after: next, is_for_rest: true, ..self.clone() };
            let origin = Origin { key: run.request.for_part("rest").key(), by: run.by };
            operations::start(&run.app.without_record(), origin, rest).await?;
        }
        Ok(Next::Finished(results))
    }
}

impl Goal for ExtendRenewals {
    const KIND: &'static str = "extend-renewals";
    /// The start of the next page, once the season has recorded the deadline.
    type State = Option<u32>;
    type Outcome = ExtendedRenewals;

    fn subject(&self) -> Subject {
        subject_of(&self.season)
    }

    fn organisation(&self) -> Option<OrganisationId> {
        self.organisation.map(OrganisationId)
    }

    /// The rest changes only renewals, and may take minutes.
    fn is_exclusive(&self) -> bool {
        !self.is_for_rest
    }

    fn waits_for_upgrade(&self) -> bool {
        false
    }

    fn advance<'a>(
        &'a self,
        cursor: &'a mut Option<u32>,
        run: &'a Run,
    ) -> BoxFuture<'a, Result<Next<ExtendedRenewals>, Problem>> {
        self.step(cursor, run).boxed()
    }
}

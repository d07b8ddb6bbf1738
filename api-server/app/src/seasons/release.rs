//! Releases all dates of an unpaid season ticket, as when a renewal is declined or withdrawn. A withdrawal is emailed.
//!
//! The code handles these failures:
//! - The server crashes after the lead: the operation releases the other dates.
//! - A payment has begun: the lead refuses, and nothing changes.
//! - The renewal has moved from a cancelled date: its new lead is released. A move that has yet to begin finds the mark.

use api_base::problem::Problem;
use rowlock_client::types::{BookingId, BookingState, OrganisationId};
use rowlock_client::{CLUSTER, Error, Position, Refusal};
use rowlock_proto::ErrorCode;
use serde::{Deserialize, Serialize};

use super::holds::{self, SeasonTicket};
use super::records::subscription;
use super::{renewal_moves, unless_refused};
use crate::app::{App, Call};
use crate::operations::{self, Origin, Run, ShortChange, Subject};

#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct ReleaseSeasonTicket {
    lead: u128,
    organisation: Option<u128>,
    /// True if the caller came with the order's link, and so is the subscriber.
    is_by_link: bool,
    /// True if any date was held. A renewal whose first date is cancelled holds only the others.
    was_open: bool,
}

impl ReleaseSeasonTicket {
    fn of(ticket: &SeasonTicket, is_by_link: bool) -> Self {
        Self {
            lead: ticket.lead().id.0,
            organisation: ticket.dates[0].1.spec.organisation.map(|id| id.0),
            is_by_link,
            was_open: ticket.dates.iter().any(|(date, _)| date.state == BookingState::Held),
        }
    }

    async fn release(&self, run: &Run) -> Result<(), Problem> {
        let (app, request) = (&run.app.without_record(), &run.request);
        let ticket = Box::pin(SeasonTicket::read_by_id(app, BookingId(self.lead))).await?;
        let lead = ticket.lead();

        if let Some(moved) = Box::pin(renewal_moves::successor(app, lead)).await? {
            // The subscriber has replaced the new link, so an older one must not end the renewal either.
            if self.is_by_link && moved.access.link_version != 0 {
                return Ok(());
            }

            let moved = Box::pin(SeasonTicket::read_by_id(app, moved.id)).await?;
            let origin = Origin { key: run.key, by: run.by };
            operations::perform(app, origin, Self::of(&moved, self.is_by_link)).await?;
        }

        // The lead goes first: once it is released, no payment can begin.
        app.inventory.release(lead.id, CLUSTER, request.step_key()).await?;
        if ticket.record.renewal {
            let is_withdrawn = self.was_open && !self.is_by_link;
            subscription::mark_declined(app, lead, is_withdrawn).await?;
        }

        let parts = Box::pin(holds::part_ids(app, &ticket)).await?;
        holds::release_parts(app, request, &parts).await
    }

    async fn tell_subscriber(&self, app: &App) -> Result<(), Problem> {
        let id = BookingId(self.lead);

        // Until the upgrade is finalised, only the request's repeat can make up for a lost email, and it finds nothing open.
        if self.is_by_link || (!self.was_open && operations::is_available(app, id.slot()).await?) {
            return Ok(());
        }

        let lead = app.inventory.order(id).await?.value;
        let Some(record) = lead.ledger.season.as_deref().filter(|it| it.renewal) else {
            return Ok(());
        };

        // If the renewal has moved, the release of its new lead sends the email.
        if Box::pin(holds::was_withdrawn(app, &lead, record)).await?
            && Box::pin(renewal_moves::successor(app, &lead)).await?.is_none()
        {
            app.announce_withdrawal(id, false).await?;
        }
        Ok(())
    }
}

impl ShortChange for ReleaseSeasonTicket {
    const NAME: &'static str = "release-season-ticket";
    const IS_EXCLUSIVE: bool = true;

    fn record(&self) -> Subject {
        BookingId(self.lead).into()
    }

    fn desk(&self) -> Option<OrganisationId> {
        self.organisation.map(OrganisationId)
    }

    async fn change(&self, run: &Run) -> Result<(), Problem> {
        Box::pin(self.release(run)).await
    }

    async fn announce(&self, run: &Run) -> Result<(), Problem> {
        let app = &run.app.without_record();
        unless_refused(Box::pin(self.tell_subscriber(app)).await).map(drop)
    }
}

/// Releases all dates of an unpaid season ticket. The caller must have the right to one.
pub async fn release(call: &Call, ticket: &SeasonTicket) -> Result<Position, Error> {
    let Call { app, caller, request } = call;
    let origin = Origin { key: request.for_part("release").key(), by: caller.user };
    let goal = ReleaseSeasonTicket::of(ticket, caller.order.is_some());
    operations::perform(app, origin, goal).await.map_err(as_error)?;

    let released = app.inventory.booking(ticket.lead().id).await;
    released.map(|lead| lead.at).map_err(|_| Error::Unknown)
}

/// Callers release single holds in the same way, and so expect the cluster's errors.
fn as_error(problem: Problem) -> Error {
    if problem.code() == ErrorCode::UnknownOutcome {
        Error::Unknown
    } else if problem.status().is_server_error() {
        Error::Unavailable { reason: problem.detail }
    } else {
        let code = problem.code();
        Error::Refused(Refusal {
            code,
            seats: Vec::new(),
            limit: 0,
            detail: String::new(),
            at: None,
        })
    }
}

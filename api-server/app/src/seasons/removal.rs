//! Deletes a season of which nothing was sold.
//!
//! ```text
//!   New ──> Releasing ──> Emptied ──> deleted
//!               └──> Abandoned ──> refused
//! ```
//!
//! The code handles these failures:
//! - The server crashes: the operation goes on.
//! - A buyer wants to hold or pay meanwhile: the season is marked first, and refuses that.
//! - A payment began just before the mark: the search for holds finds it, and the season stays.

use api_base::problem::Problem;
use futures_util::future::BoxFuture;
use futures_util::{FutureExt as _, StreamExt as _, TryStreamExt as _, stream};
use rowlock_client::types::{BookingId, BookingState, EventId, OrganisationId};
use rowlock_client::{CLUSTER, Principal};
use rowlock_facts::attributes::keys::event::SEASONS;
use rowlock_facts::attributes::keys::season as key;
use rowlock_facts::attributes::keys::season_list::LAST_DATES;
use rowlock_facts::attributes::names::{SeasonList, SeasonRecord};
use rowlock_facts::attributes::{AttributesOf, Patch};
use rowlock_proto::ErrorCode;
use serde::{Deserialize, Serialize};

use super::subscribers::PAGE_BOOKINGS;
use super::{Season, leftovers, subject_of, unless_refused};
use crate::access::booking_pages::read_orders;
use crate::app::{App, Call};
use crate::operations::{self, Goal, Next, Origin, Run, StoredRefusal, Subject};

const CONCURRENT_RELEASES_MAX: usize = 256;

/// The records other than its own that name a season.
#[derive(Debug, Deserialize, Serialize)]
pub(super) struct Footprint {
    pub(super) id: String,
    pub(super) name: String,
    pub(super) dates: Vec<u128>,
    pub(super) organisation: Option<u128>,
}

impl Footprint {
    pub(super) fn of(season: &Season) -> Self {
        Self {
            id: season.id.clone(),
            name: season.name.clone(),
            dates: season.dates.iter().map(|date| date.id.0).collect(),
            organisation: season.stored_organisation(),
        }
    }

    /// Gives the kept seats to the sale of single tickets, and takes the season off its dates and its organiser's list.
    pub(super) async fn clear(&self, run: &Run) -> Result<(), Problem> {
        let (Run { app, request, .. }, by) = (run, Principal::seller(run.by));
        for &date in &self.dates {
            let date = EventId(date);
            unless_refused(Box::pin(leftovers::leave(run, date, &self.name)).await)?;

            let unmark = Patch::default().remove(SEASONS.of(&self.id));
            unless_refused(app.set_attributes(date, unmark, by, request.step_key()).await)?;
        }

        let list = SeasonList::of(self.organisation.map(OrganisationId));
        let unlist = Patch::default().remove(LAST_DATES.of(&self.id));
        Ok(app.set_attributes(list, unlist, by, request.step_key()).await?)
    }
}

/// Returns the season's unpaid holds, those of the first date first. Refuses if one is sold or in payment.
async fn unpaid_holds(app: &App, season: &Season) -> Result<Vec<BookingId>, Problem> {
    let mut holds = Vec::new();
    for date in &season.dates {
        let mut next = Some(0);
        while let Some(after) = next {
            let mut orders;
            (orders, next) = read_orders(app, date.id, after, PAGE_BOOKINGS).await?;
            orders.retain(|it| it.ledger.season.as_ref().is_some_and(|it| it.season == season.id));

            for order in orders {
                if order.state == BookingState::Held {
                    holds.push(order.id);
                } else if !matches!(order.state, BookingState::Released | BookingState::Expired) {
                    return Err(Problem::new(
                        ErrorCode::BookingStateConflict,
                        "a season ticket is sold or being paid; pause the season instead",
                    ));
                }
            }
        }
    }
    Ok(holds)
}

async fn release(app: &App, run: &Run, hold: BookingId) -> Result<(), Problem> {
    let released = Box::pin(app.inventory.release(hold, CLUSTER, run.request.step_key())).await;
    unless_refused(released).map(drop)
}

#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct DeleteSeason {
    season: Footprint,
}

#[derive(Debug, Default, Deserialize, Serialize)]
pub(crate) enum Phase {
    #[default]
    New,
    Releasing,
    Emptied,
    Abandoned(StoredRefusal),
}

impl DeleteSeason {
    async fn mark(&self, run: &Run, is_being_deleted: bool) -> Result<(), Problem> {
        let (record, by) = (SeasonRecord::of(&self.season.id), Principal::seller(run.by));
        let patch = Patch::default().set_flag(key::BEING_DELETED, is_being_deleted);
        Ok(run.app.set_attributes(record, patch, by, run.request.step_key()).await?)
    }

    /// Returns false if there was nothing to release.
    async fn release_holds(&self, run: &Run) -> Result<bool, Problem> {
        let app = &run.app.without_record();
        let season = Box::pin(Season::read(app, &self.season.id)).await?.value;
        let holds = unpaid_holds(app, &season).await?;

        for chunk in holds.chunks(PAGE_BOOKINGS as usize) {
            let releases = Vec::from_iter(chunk.iter().map(|&hold| release(app, run, hold)));
            stream::iter(releases).buffered(CONCURRENT_RELEASES_MAX).try_collect::<()>().await?;
        }
        Ok(!holds.is_empty())
    }

    async fn erase(&self, run: &Run) -> Result<(), Problem> {
        Box::pin(self.season.clear(run)).await?;

        let (record, by) = (SeasonRecord::of(&self.season.id), Principal::seller(run.by));
        let stored = run.app.fresh_attributes(record).await?;
        let erase = Patch::between(&stored, &AttributesOf::default());
        Ok(run.app.set_attributes(record, erase, by, run.request.step_key()).await?)
    }

    async fn step(&self, phase: &mut Phase, run: &Run) -> Result<Next<()>, Problem> {
        let (next, done) = match std::mem::take(phase) {
            Phase::New => {
                // Another deletion may have come first, and the mark would bring its record back.
                if Season::read_if_exists(&run.app, &self.season.id).await?.is_none() {
                    return Ok(Next::Refused(super::not_found()));
                }
                self.mark(run, true).await?;
                (Phase::Releasing, 1)
            }

            // A hold may have been under way when the season was marked, so the search is repeated until it finds none.
            Phase::Releasing => match Box::pin(self.release_holds(run)).await {
                Ok(true) => (Phase::Releasing, 1),
                Ok(false) => (Phase::Emptied, 2),
                Err(problem) if problem.status().is_server_error() => return Err(problem),
                Err(problem) => (Phase::Abandoned(StoredRefusal::from(&problem)), 2),
            },
            Phase::Abandoned(refusal) => {
                self.mark(run, false).await?;
                return Ok(Next::Refused(refusal.into()));
            }
            Phase::Emptied => return Box::pin(self.erase(run)).await.map(Next::Finished),
        };

        *phase = next;
        Ok(Next::Continue { done, total: 3 })
    }
}

impl Goal for DeleteSeason {
    const KIND: &'static str = "delete-season";
    type State = Phase;
    type Outcome = ();

    fn subject(&self) -> Subject {
        subject_of(&self.season.id)
    }

    fn organisation(&self) -> Option<OrganisationId> {
        self.season.organisation.map(OrganisationId)
    }

    fn advance<'a>(
        &'a self,
        phase: &'a mut Phase,
        run: &'a Run,
    ) -> BoxFuture<'a, Result<Next<()>, Problem>> {
        self.step(phase, run).boxed()
    }
}

/// Withdraws the season's renewals and other holds, and gives its kept seats to the sale of single tickets.
pub async fn delete(call: &Call, season: &Season) -> Result<(), Problem> {
    // The sale of a season that has sold tickets must not stop, even for a moment.
    unpaid_holds(&call.app, season).await?;

    let goal = DeleteSeason { season: Footprint::of(season) };
    operations::perform(&call.app, Origin::of(call), goal).await
}

//! Deletes a season of which nothing was sold.
//!
//! ```text
//!   New ──> Closed ──> Announcing ──> Releasing ──> Emptied ──> deleted
//!              └──> Abandoned ──> refused
//! ```
//!
//! The code handles these failures:
//! - The server crashes: the operation goes on. It queues the subscribers' emails before it releases their renewals, which
//!   then look like declined ones.
//! - A buyer wants to hold or pay meanwhile: the season is closed on every date first, so the core refuses that.
//! - A payment began just before: the search finds it before any hold is released, and the season opens again.
//! - A runner is paused while another gives up: it releases nothing, since that needs the stored decision.

use api_base::problem::Problem;
use futures_util::future::BoxFuture;
use futures_util::{FutureExt as _, StreamExt as _, TryStreamExt as _, stream};
use rowlock_client::seasons::SeasonHoldFilter;
use rowlock_client::types::{BookingId, BookingState, EventId, OrganisationId};
use rowlock_client::{CLUSTER, Principal};
use rowlock_facts::attributes::Patch;
use rowlock_facts::attributes::keys::event::SEASONS;
use rowlock_facts::attributes::keys::season_list::LAST_DATES;
use rowlock_facts::attributes::names::SeasonList;
use rowlock_proto::ErrorCode;
use serde::{Deserialize, Serialize};

use super::holds::{self, Unpaid};
use super::records::{dates, facts, migration};
use super::subscribers::PAGE_BOOKINGS;
use super::{CONCURRENT_RENEWALS_MAX, Season, leftovers, subject_of, unless_refused};
use crate::app::{App, Call};
use crate::operations::{self, Goal, Next, Origin, Run, StoredRefusal, Subject};

const CONCURRENT_RELEASES_MAX: usize = 256;

/// The records other than its own that name a season.
#[derive(Clone, Debug, Deserialize, Serialize)]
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

            // After an interrupted creation, another season may have taken the name, and with it the channel.
            let marks = app.fresh_attributes(date).await?.entries(SEASONS)?;
            if marks.iter().all(|(id, name)| *id == self.id || *name != self.name) {
                unless_refused(Box::pin(leftovers::leave(run, date, &self.id, &self.name)).await)?;
            }

            // The mark goes last, since the migration finds an unfinished season by it.
            unless_refused(dates::remove(run, date, &self.id).await)?;
            let unmark = Patch::default().remove(SEASONS.of(&self.id));
            unless_refused(app.set_attributes(date, unmark, by, request.step_key()).await)?;
        }

        let list = SeasonList::of(self.organisation.map(OrganisationId));
        let unlist = Patch::default().remove(LAST_DATES.of(&self.id));
        Ok(app.set_attributes(list, unlist, by, request.step_key()).await?)
    }

    /// Like [`Self::clear`], and then deletes the season's own records.
    pub(super) async fn erase(&self, run: &Run) -> Result<(), Problem> {
        Box::pin(self.clear(run)).await?;
        Ok(Box::pin(facts::delete(&run.app, &self.id, Principal::seller(run.by))).await?)
    }
}

/// True if release 0.3.0 has begun to take this season off its dates. It paused the season, released all holds, and then
/// began with the first date. A deletion that stopped before that has left a whole season that is paused.
pub(super) async fn was_interrupted(app: &App, season: &Season) -> Result<bool, Problem> {
    if !season.is_paused {
        return Ok(false);
    }

    let first = season.dates[0].id;
    let is_marked = app.fresh_attributes(first).await?.has(SEASONS.of(&season.id));
    let channel = leftovers::channel_of(app, first, &season.name).await?;
    let is_emptied = season.kept_until_ms != leftovers::CLOSED_MS
        && channel.is_some_and(|channel| channel.closes_ms == leftovers::CLOSED_MS);
    if is_marked && !is_emptied {
        return Ok(false);
    }

    let holds = unless_refused(unpaid_holds(app, season).await)?;
    Ok(holds.is_some_and(|holds| holds.is_empty()))
}

/// Returns the season's unpaid holds, those of the first date first. Refuses if one is sold or in payment.
async fn unpaid_holds(app: &App, season: &Season) -> Result<Vec<BookingId>, Problem> {
    let filter = SeasonHoldFilter { season: season.id.clone(), ..SeasonHoldFilter::default() };
    let mut holds = Vec::new();
    for date in &season.dates {
        let mut next = Some(0);
        while let Some(after) = next {
            let page;
            (page, next) =
                app.inventory.season_holds(date.id, &filter, after, PAGE_BOOKINGS).await?.value;

            for order in page.into_iter().map(|booking| booking.order) {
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
    Closed,
    /// Each open renewal has one hold on this date. Those up to the number `after` have their emails.
    Announcing {
        date: u128,
        after: u32,
    },
    Releasing,
    Emptied,
    Abandoned(StoredRefusal),
}

impl Phase {
    /// Returns the phase after a step, or gives up if that has found a payment.
    fn unless_refused(step: Result<Self, Problem>) -> Result<Self, Problem> {
        match step {
            Ok(next) => Ok(next),
            Err(problem) if problem.status().is_server_error() => Err(problem),
            Err(problem) => Ok(Self::Abandoned(StoredRefusal::from(&problem))),
        }
    }
}

impl DeleteSeason {
    async fn set_closed(&self, run: &Run, is_closed: bool) -> Result<(), Problem> {
        let (id, by) = (&self.season.id, Principal::seller(run.by));
        facts::update(&run.app, id, by, |facts| facts.is_being_deleted = is_closed).await?;
        Box::pin(dates::follow_facts(run, id)).await
    }

    /// Refuses if a season ticket is sold or in payment. Returns the next phase.
    async fn decide(&self, run: &Run) -> Result<Phase, Problem> {
        let season = Box::pin(Season::read(&run.app, &self.season.id)).await?.value;
        unpaid_holds(&run.app, &season).await?;

        let announcing = Phase::Announcing { date: season.next().id.0, after: 0 };
        Ok(if season.renewals.is_some() { announcing } else { Phase::Releasing })
    }

    /// Queues the emails of one page of renewals. Returns the next phase.
    async fn announce_page(&self, run: &Run, date: u128, after: u32) -> Result<Phase, Problem> {
        let app = &run.app.without_record();
        let (place, page) = ((self.season.id.as_str(), EventId(date)), (after, PAGE_BOOKINGS));
        let found = holds::unpaid_page(app, place, Unpaid::LeadsAndParts, page).await;
        let (held, next) = unless_refused(found)?.unwrap_or_default();

        let mut emails = Vec::new();
        for hold in &held {
            // A renewal that has yet to leave a cancelled date has only a part here.
            let lead = hold.ledger.season.as_ref().and_then(|it| it.lead).unwrap_or(hold.id);
            emails.push(app.announce_withdrawal(lead, true));
        }
        let queued: Vec<_> = stream::iter(emails).buffered(CONCURRENT_RENEWALS_MAX).collect().await;
        for outcome in queued {
            unless_refused(outcome)?;
        }
        Ok(next.map_or(Phase::Releasing, |after| Phase::Announcing { date, after }))
    }

    async fn release_holds(&self, run: &Run) -> Result<(), Problem> {
        let app = &run.app.without_record();
        let season = Box::pin(Season::read(app, &self.season.id)).await?.value;
        for chunk in unpaid_holds(app, &season).await?.chunks(PAGE_BOOKINGS as usize) {
            let releases = Vec::from_iter(chunk.iter().map(|&hold| release(app, run, hold)));
            stream::iter(releases).buffered(CONCURRENT_RELEASES_MAX).try_collect::<()>().await?;
        }
        Ok(())
    }

    async fn step(&self, phase: &mut Phase, run: &Run) -> Result<Next<()>, Problem> {
        let (next, done) = match std::mem::take(phase) {
            Phase::New => {
                // Another deletion may have come first.
                if facts::read(&run.app, &self.season.id).await?.is_none() {
                    return Ok(Next::Refused(super::not_found()));
                }
                Box::pin(self.set_closed(run, true)).await?;
                (Phase::Closed, 1)
            }
            Phase::Closed => (Phase::unless_refused(Box::pin(self.decide(run)).await)?, 2),
            Phase::Announcing { date, after } => {
                (Box::pin(self.announce_page(run, date, after)).await?, 2)
            }

            // Only a restore that has opened a date again lets this step find a payment.
            Phase::Releasing => {
                let released = Box::pin(self.release_holds(run)).await;
                (Phase::unless_refused(released.map(|()| Phase::Emptied))?, 3)
            }
            Phase::Abandoned(refusal) => {
                Box::pin(self.set_closed(run, false)).await?;
                return Ok(Next::Refused(refusal.into()));
            }
            Phase::Emptied => return Box::pin(self.season.erase(run)).await.map(Next::Finished),
        };

        *phase = next;
        Ok(Next::Continue { done, total: 4 })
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

    // Only a date that has the season's record can close it.
    if !Box::pin(migration::ensure(&call.app, season)).await? {
        return Err(operations::not_finalised());
    }

    // The migration has finished a deletion that an earlier release had begun.
    if facts::read(&call.app, &season.id).await?.is_none() {
        return Ok(());
    }

    let goal = DeleteSeason { season: Footprint::of(season) };
    operations::perform(&call.app, Origin::of(call), goal).await
}

//! A run never has two dates at the same time, or one seat would have two owners.
//!
//! The dates lie in different shards. So a request first claims the time, in an attribute of a name that is made of the
//! run and the time, and then creates or moves its date. The code handles these cases:
//! - Two requests want one time: a claim is replaced only if it is still the one that was read, so one of them loses.
//! - The winner has not moved its date yet: its claim is pending, and counts as a date at that time.
//! - The winner's change is refused: the earlier claim is put back.
//! - The winner crashes, or its outcome is unknown: the claim stays pending for longer than a request can last, and while
//!   the date has an open operation. Only the same date can take it meanwhile.
//! - The claimant has moved on or was cancelled: a claim that is not pending only says which event to ask.
//! - An event is moved while it becomes the first date of a run: a run has that event's id, so it claims the same name.
//! - Stored dates have no claims: the search index knows them.
//! - A program moves a date without a claim: the core refuses every time but the one in the date's own attribute, which is
//!   set once the claim is won.

use api_base::i18n::Language;
use api_base::problem::Problem;
use api_base::time;
use api_domain::now::Now;
use rowlock_client::operations::OperationFilter;
use rowlock_client::types::{Event, EventId, EventState};
use rowlock_client::{Answered, Error};
use rowlock_facts::attributes::keys::event::{RUN, RUN_CLAIMED_TIME};
use rowlock_facts::attributes::keys::run_time_claim::{ATTEMPT, EVENT, PENDING_UNTIL};
use rowlock_facts::attributes::names::RunTimeClaim;
use rowlock_facts::attributes::{AttributesOf, Patch};
use rowlock_proto::ErrorCode;
use serde_json::json;

use crate::operations::{self, Run};

type Claim = AttributesOf<RunTimeClaim>;

/// Four times the timeout of a request.
const PENDING_MS: u64 = 120_000;
const TRIES_MAX: usize = 16;

/// One time in the calendar of a run.
#[derive(Clone, Copy)]
pub(crate) struct RunTime<'a> {
    /// The operation that wants the time.
    pub(crate) step: &'a Run,
    pub(crate) run: EventId,
    pub(crate) date_ms: u64,
}

/// Awaits `change`, which moves the event to `date_ms`, unless another date of its run has that time.
pub(super) async fn move_date(
    step: &Run,
    event: &Event,
    date_ms: u64,
    change: impl Future<Output = Result<(), Problem>>,
) -> Result<(), Problem> {
    let app = &step.app;
    let run = app.fresh_attributes(event.id).await?.get(RUN)?.unwrap_or(event.id);
    let old = RunTime { step, run, date_ms: event.spec.date_ms };
    let left = app.fresh_attributes(old.holder()).await?;

    let moving = async {
        // An event outside any run shows its claim too, since it may join one before it has moved.
        show_claim(step, event.id, Some(date_ms)).await?;
        let changed = change.await;
        if changed.as_ref().is_err_and(|problem| !problem.status().is_server_error()) {
            // The claim is given up, so no program may move the date to that time later.
            show_claim(step, event.id, None).await?;
        }
        changed
    };
    RunTime { date_ms, ..old }.give_to(event.id, Box::pin(moving)).await?;

    if left.get_or_log(EVENT) == Some(event.id)
        && !left.has(PENDING_UNTIL)
        && old.is_not_time_of(event.id).await
    {
        // This only saves space.
        drop(old.replace(&left, &Claim::default()).await);
    }
    Ok(())
}

/// Tells the core which time a date has claimed.
async fn show_claim(step: &Run, id: EventId, date_ms: Option<u64>) -> Result<(), Problem> {
    let patch = Patch::default().set_or_remove(RUN_CLAIMED_TIME, date_ms);
    Ok(step.app.set_attributes(id, patch, step.by, step.request.step_key()).await?)
}

impl RunTime<'_> {
    fn holder(self) -> RunTimeClaim {
        RunTimeClaim::of(self.run, self.date_ms)
    }

    /// Returns the events that may have this time. The cluster has the last word on each.
    pub(crate) async fn candidates(self) -> Result<Vec<EventId>, Error> {
        let claim = self.step.app.fresh_attributes(self.holder()).await?;
        Ok(self.listed().chain(claim.get(EVENT)?).chain([self.run]).collect())
    }

    fn listed(self) -> impl Iterator<Item = EventId> {
        let dates = self.step.app.index.dates_of_run(self.run).into_iter();
        dates.filter(move |it| it.date_ms == self.date_ms).map(|it| it.id)
    }

    pub(crate) fn is_time_of(self, event: &Event) -> bool {
        event.spec.date_ms == self.date_ms && event.state != EventState::Cancelled
    }

    pub(crate) async fn find(self, id: EventId) -> Result<Option<Answered<Event>>, Error> {
        match self.step.app.inventory.event(id).await {
            Err(error) if error.code() == Some(ErrorCode::EventNotFound) => Ok(None),
            found => found.map(Some),
        }
    }

    /// True if the event is known to have another time.
    async fn is_not_time_of(self, id: EventId) -> bool {
        matches!(self.find(id).await, Ok(Some(found)) if !self.is_time_of(&found.value))
    }

    /// Awaits `change`, which gives the event this time, unless another date has it.
    pub(crate) async fn give_to(
        self,
        id: EventId,
        change: impl Future<Output = Result<(), Problem>>,
    ) -> Result<(), Problem> {
        let (earlier, own) = Box::pin(self.claim(id)).await?;
        let changed = change.await;
        let settled = match &changed {
            // A late repeat succeeds, and moves nothing.
            Ok(()) if self.is_not_time_of(id).await => earlier,
            Ok(()) => own.without(PENDING_UNTIL),
            Err(problem) if problem.status().is_server_error() => return changed,
            Err(_) => earlier,
        };
        // If this fails, the claim stops being pending by itself.
        drop(self.replace(&own, &settled).await);
        changed
    }

    /// Returns the earlier claim, and the new one.
    async fn claim(self, id: EventId) -> Result<(Claim, Claim), Problem> {
        let Run { app, request, .. } = self.step;
        for _ in 0..TRIES_MAX {
            let earlier = app.fresh_attributes(self.holder()).await?;
            let now = self.require_free(id, &earlier).await?;
            let own = Claim::default()
                .with(EVENT, id)
                .with(ATTEMPT, request.step_key().0)
                .with(PENDING_UNTIL, now.ms().saturating_add(PENDING_MS));
            match self.replace(&earlier, &own).await {
                Ok(()) => return Ok((earlier, own)),
                Err(error) if error.code() == Some(ErrorCode::AlreadyExists) => {}
                Err(error) => return Err(error.into()),
            }
        }
        Err(Problem::new(
            ErrorCode::Overloaded,
            "too many requests ask for this time at once; try again shortly",
        ))
    }

    /// Refuses the time if a date other than `id` has it, or is about to. Returns the time of the check.
    async fn require_free(self, id: EventId, claim: &Claim) -> Result<Now, Problem> {
        let conflict = |other: EventId, detail: String| {
            let problem =
                Problem::new(ErrorCode::EventStateConflict, detail).with("field", json!("date"));
            problem.with("conflictingEventId", json!(other.to_string()))
        };
        let claimant: Option<EventId> = claim.get(EVENT)?;
        let mut now = self.step.app.index.now();
        for other in self.listed().chain(claimant).chain([self.run]).filter(|&it| it != id) {
            let Some(found) = self.find(other).await? else { continue };
            now = now.max(time::now(found.at));
            if self.is_time_of(&found.value) {
                let when = Language::English
                    .sync_scope(|| time::display_long(self.date_ms, &found.value.spec.time_zone));
                let detail = format!(
                    "this run already has a date on {when}; choose another time, or move the orders to that date. To postpone several dates, move the last one first"
                );
                return Err(conflict(other, detail));
            }
        }

        let pending = claimant.filter(|&it| it != id).zip(claim.get(PENDING_UNTIL)?);
        let Some((other, until_ms)) = pending else { return Ok(now) };
        if now.has_reached(until_ms) && !self.has_open_operation(other).await? {
            return Ok(now);
        }
        let detail = "another date of this run is being given this time; choose another time, or try again in two minutes";
        Err(conflict(other, detail.to_owned()))
    }

    async fn has_open_operation(self, id: EventId) -> Result<bool, Error> {
        let app = &self.step.app;
        if !operations::is_available(app, id.slot()).await? {
            return Ok(false);
        }

        let filter = OperationFilter { subject: Some(id.0), ..OperationFilter::default() };
        let open = app.inventory.operations(app.inventory.shard_of(id.slot()), &filter).await?;
        Ok(open.iter().any(|operation| operation.is_exclusive))
    }

    async fn replace(self, old: &Claim, new: &Claim) -> Result<(), Error> {
        let Run { app, by, request, .. } = self.step;
        let patch = Patch::default()
            .only_if_unchanged(ATTEMPT, old)
            .set_or_remove(EVENT, new.get(EVENT)?)
            .set_or_remove(ATTEMPT, new.get(ATTEMPT)?)
            .set_or_remove(PENDING_UNTIL, new.get(PENDING_UNTIL)?);
        app.set_attributes(self.holder(), patch, *by, request.step_key()).await
    }
}

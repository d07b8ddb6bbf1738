//! Changes the seating plan of a hall together with its coming dates (decision 0095).
//!
//! A request compares every date with the edited plan, and then begins the operation of [`hall_operation`]. The code
//! handles these cases:
//! - One date would be refused: all are checked first, and none changes.
//! - The change outlasts the request: the answer counts the remaining dates. A request for the same change, under any key,
//!   waits for that operation instead of beginning another.
//! - That request comes after the end: it still names the dates that were left out, and lack the plan.
//! - A date has the edited plan already: it is compared without the renames, so no row is renamed twice.
//! - The hall has the labels of the edited plan already: renames are refused, unless they repeat its latest change.
//! - A date has a plan of its own: it stays as it is, since the hall's plan would undo that date's changes.

use std::sync::Arc;
use std::time::Duration;

use api_base::problem::{Problem, is_outage};
use api_base::time;
use api_base::timing::Timing;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use rowlock_client::operations::{Operation, OperationFilter, OperationId};
use rowlock_client::plan::change::{DateComparison, PlanChange};
use rowlock_client::types::{Event, EventId, EventState, OrganisationId, VenueEntry, VenueId};
use rowlock_client::{Answered, Error};
use rowlock_facts::hall_changes;
use rowlock_facts::hall_operation::{self, Conflict, Context, Outcome, Reach, State, Step};
use rowlock_proto::{ErrorCode, RequestKey, SeatMapHash};
use serde::{Deserialize, Serialize};
use serde_json::json;
use tokio::time::timeout;

use super::managed_events;
use super::plan_changes::{Edit, EditedPlan, Preview, seats_not_kept};
use crate::app::{App, Call};
use crate::caches::idempotency::venue_edit_key;
use crate::hash::sha256;
use crate::layout::Layout;
use crate::notify::renamed_seats;
use crate::operations::{self, Goal, Next, Origin, Run, Subject};

/// Time after which a request answers with the progress of its operation.
const WAIT_MAX: Duration = Duration::from_secs(10);

#[derive(Debug)]
pub enum DateOutcome<T> {
    /// The date is going to change, as this preview says.
    Pending(T),
    /// The date has the edited plan.
    Done,
    OwnPlan,
    /// The date's sale has ended for good.
    Closed,
    /// The date prevents the change. Some refusals come without a preview.
    Refused(Problem, Option<T>),
}

#[derive(Debug)]
pub struct HallPreview<T> {
    pub based_on: SeatMapHash,
    pub current: Arc<Layout>,
    /// The difference between the hall's plan and the edited one.
    pub change: PlanChange,
    pub notes: Vec<String>,
    /// In order of time.
    pub dates: Vec<(Event, DateOutcome<T>)>,
}

impl<T> HallPreview<T> {
    /// Counts the dates that have yet to change.
    pub fn count_remaining(&self) -> usize {
        let outcomes = self.dates.iter().map(|(_, outcome)| outcome);
        outcomes
            .filter(|it| matches!(it, DateOutcome::Pending(_) | DateOutcome::Refused(..)))
            .count()
    }
}

/// The map of a date, compared with the hall's plan and the edited one.
struct Comparison {
    map: SeatMapHash,
    current: Arc<Layout>,
    changes: DateComparison,
}

async fn coming_dates(call: &Call, hall: &VenueEntry) -> Result<Vec<Event>, Problem> {
    let mut dates = Vec::new();
    for id in managed_events(call, hall.id).await? {
        dates.push(call.app.inventory.event(id).await?.value);
    }
    dates.retain(|it| it.state != EventState::Cancelled);
    dates.sort_by_key(|it| (it.spec.date_ms, it.id));
    Ok(dates)
}

/// Checks all coming dates.
async fn survey<T: Send>(
    call: &Call,
    hall: &VenueEntry,
    edit: &Arc<Edit>,
    describe: fn(Preview) -> T,
) -> Result<HallPreview<T>, Problem> {
    let app = &call.app;
    let layout = app.layout(hall.id.slot(), hall.venue.map).await?;
    let is_changed = layout.map == edit.plan.map;
    if !is_changed && edit.based_on.as_ref().is_some_and(|it| *it != hall.venue.map.to_string()) {
        let detail = "the hall's plan has changed since basedOn; read it, and edit it again";
        return Err(Problem::new(ErrorCode::SeatMapChanged, detail));
    }

    let latest_plans = if is_changed {
        Box::pin(hall_changes::latest_plans(&app.inventory, hall.id)).await?
    } else {
        None
    };
    let (old, new) = (Arc::clone(&layout), Arc::clone(edit));
    let compare = move || new.compare_hall(&old.map, latest_plans.as_ref());
    let change = app.parse_import(compare).await?;

    let mut dates = Vec::new();
    // Most dates have the map of the date before.
    let mut latest: Option<Comparison> = None;
    for event in coming_dates(call, hall).await? {
        let map = event.spec.map;
        let comparison = if let Some(known) = latest.take().filter(|it| it.map == map) {
            known
        } else {
            let current = app.layout_of(&event).await?;
            let (old, new) = (Arc::clone(&layout), Arc::clone(edit));
            let compare = move || {
                let changes = new.compare_date(&current.map, &old.map);
                Ok(Comparison { map, current, changes })
            };
            app.parse_import(compare).await?
        };

        let removed = app.inventory.removed_seats(event.id).await?;
        let checked = match comparison.changes.choose(&removed) {
            Some(Ok(change)) => Some(Box::pin(edit.check(app, &event, change)).await),
            Some(Err(errors)) => Some(Err(edit.refusal(&errors))),
            None => None,
        };
        let outcome = match checked {
            None => DateOutcome::OwnPlan,
            Some(Err(problem)) if is_outage(problem.code()) => return Err(problem),
            Some(Err(problem)) => DateOutcome::Refused(problem, None),
            Some(Ok(plan)) => {
                let not_kept = Box::pin(seats_not_kept(app, &plan)).await?;
                let current = Arc::clone(&comparison.current);
                let preview = Preview { current, plan, notes: Vec::new(), not_kept };
                outcome_of(preview, describe)
            }
        };
        dates.push((event, outcome));
        latest = Some(comparison);
    }

    let (based_on, notes) = (hall.venue.map, edit.plan.notes.clone());
    Ok(HallPreview { based_on, current: layout, change, notes, dates })
}

fn outcome_of<T>(preview: Preview, describe: fn(Preview) -> T) -> DateOutcome<T> {
    let Preview { current, plan, .. } = &preview;
    if plan.change.map == current.map && plan.change.removed.is_empty() && plan.restored.is_empty()
    {
        return DateOutcome::Done;
    }

    let checked = plan.check().map_err(|error| Problem::of_event(error, plan.event));
    match checked {
        Err(problem) if problem.code() == ErrorCode::EventStateConflict => DateOutcome::Closed,
        Err(problem) => DateOutcome::Refused(problem, Some(describe(preview))),
        Ok(()) => DateOutcome::Pending(describe(preview)),
    }
}

/// Previews the change for all dates. `describe` reduces the preview of one date, which has a whole map.
pub async fn preview<T: Send>(
    call: &Call,
    hall: &VenueEntry,
    edited: EditedPlan,
    describe: fn(Preview) -> T,
) -> Result<HallPreview<T>, Problem> {
    let edit = Arc::new(edited.parse(&call.app).await?);
    Box::pin(survey(call, hall, &edit, describe)).await
}

#[derive(Debug, Deserialize, Serialize)]
#[serde(transparent)]
pub(crate) struct ChangeHallPlan(hall_operation::Goal);

impl Goal for ChangeHallPlan {
    const KIND: &'static str = hall_operation::KIND;
    type State = State;
    type Outcome = Outcome;

    fn skipped(outcome: &Outcome) -> Option<String> {
        outcome.first_reason()
    }

    fn subject(&self) -> Subject {
        self.0.hall().into()
    }

    fn organisation(&self) -> Option<OrganisationId> {
        self.0.organisation()
    }

    fn fingerprint(&self) -> u64 {
        self.0.fingerprint()
    }

    fn advance<'a>(
        &'a self,
        state: &'a mut State,
        run: &'a Run,
    ) -> BoxFuture<'a, Result<Next<Outcome>, Problem>> {
        let step = async move {
            let app = &run.app;
            let date = self.0.next_date(state);
            let context = Context {
                client: &app.inventory,
                user: run.by,
                key: venue_edit_key(run.request.key()),
                announces: true,
                now_ms: time::now_ms(),
            };

            let step = self.0.advance(state, context).await;
            match date {
                Some(date) => app.events.evict(date),
                None => app.venue_maps.invalidate(self.0.hall()),
            }

            let outcome = match step? {
                Step::Continue { done, total } => return Ok(Next::Continue { done, total }),
                Step::Finished(outcome) => outcome,
            };
            if let Some(announcement) = self.0.announcement(state) {
                Box::pin(renamed_seats::hall::announce(run, &announcement)).await?;
            }
            Ok(Next::Finished(outcome))
        };
        step.boxed()
    }
}

#[derive(Debug, Default)]
pub struct Progress {
    /// Number of the dates that have yet to change. It is 0 only once the hall has changed too.
    pub remaining: usize,
    /// The ids of the dates that have refused after the change had begun, each with its problem.
    pub left_out: Vec<(String, Problem)>,
}

impl Progress {
    fn of_finished(outcome: &Outcome) -> Self {
        let left_out =
            outcome.left_out.iter().filter_map(|it| Some((it.event_id.clone()?, problem_of(it))));
        Self { remaining: 0, left_out: left_out.collect() }
    }
}

/// Changes the hall and its dates, or waits for the operation that does so.
pub async fn change(
    call: &Call,
    hall: VenueId,
    edited: EditedPlan,
) -> Result<Answered<Progress>, Problem> {
    let app = &call.app;
    let edit = Arc::new(edited.parse(app).await?);
    let map = SeatMapHash(sha256(&[edit.plan.bytes.as_slice()]));
    let fingerprint = hall_operation::fingerprint(map, &edit.renames);

    let progress = if let Some(key) = begun_under(call, hall, fingerprint).await? {
        let joining = move |app: App| async move {
            let outcome =
                operations::earlier::<ChangeHallPlan>(&app, hall.into(), key, fingerprint);
            outcome.await?.ok_or_else(|| Problem::from(Error::Unknown))
        };
        follow(app, Subject::from(hall).operation_of(key), joining).await?
    } else if app.is_replay() {
        Box::pin(finished_before(call, hall, fingerprint, &[])).await?
    } else {
        Box::pin(begin(call, hall, &edit, fingerprint)).await?
    };

    let at = app
        .inventory
        .venue(hall)
        .await
        .map_err(|error| Problem::from(error).after_side_effect())?
        .at;
    Ok(Answered { value: progress, at })
}

/// Returns the key of this request's operation, or else of an open one that makes the same change.
async fn begun_under(
    call: &Call,
    hall: VenueId,
    fingerprint: u64,
) -> Result<Option<RequestKey>, Error> {
    let Call { app, request, .. } = call;
    if !operations::is_available(app, hall.slot()).await? {
        return Ok(None);
    }

    let own = app.inventory.operation(Subject::from(hall).operation_of(request.key())).await?;
    if own.value.is_some() {
        return Ok(Some(request.key()));
    }

    let filter = OperationFilter { subject: Some(hall.0), ..OperationFilter::default() };
    let open = app.inventory.operations(app.inventory.shard_of(hall.slot()), &filter).await?;
    let same =
        open.iter().find(|it| it.kind == hall_operation::KIND && it.fingerprint == fingerprint);
    Ok(same.map(|operation| operation.key))
}

/// Answers a request whose change another one has made. The dates that are `done` have got the plan since.
async fn finished_before(
    call: &Call,
    hall: VenueId,
    fingerprint: u64,
    done: &[EventId],
) -> Result<Progress, Problem> {
    let app = &call.app;
    if !operations::is_available(app, hall.slot()).await? {
        return Ok(Progress::default());
    }

    let filter =
        OperationFilter { subject: Some(hall.0), with_finished: true, ..Default::default() };
    let all = app.inventory.operations(app.inventory.shard_of(hall.slot()), &filter).await?;
    let same = all.iter().filter(|it| {
        it.kind == hall_operation::KIND && it.fingerprint == fingerprint && !it.is_open()
    });
    let Some(key) = same.max_by_key(|it| it.finished_ms).map(|it| it.key) else {
        return Ok(Progress::default());
    };

    let outcome = operations::earlier::<ChangeHallPlan>(app, hall.into(), key, fingerprint).await?;
    let mut progress = Progress::of_finished(&outcome.unwrap_or_default());

    // An operator's change also reaches the dates of other organisations.
    let managed = managed_events(call, hall).await?;
    progress.left_out.retain(|(id, _)| {
        id.parse::<EventId>().is_ok_and(|id| managed.contains(&id) && !done.contains(&id))
    });
    Ok(progress)
}

async fn begin(
    call: &Call,
    hall: VenueId,
    edit: &Arc<Edit>,
    fingerprint: u64,
) -> Result<Progress, Problem> {
    let app = &call.app;

    // Dates that another change has reached would look as if they had plans of their own.
    operations::settle(app, hall.into()).await?;
    let entry = app.inventory.venue(hall).await?.value;
    let found = Box::pin(survey(call, &entry, edit, drop)).await?;
    if found.count_remaining() == 0 && found.current.map == edit.plan.map {
        let done = found.dates.iter().filter(|(_, outcome)| matches!(outcome, DateOutcome::Done));
        let done = Vec::from_iter(done.map(|(event, _)| event.id));
        return Box::pin(finished_before(call, hall, fingerprint, &done)).await;
    }

    let mut dates = Vec::new();
    for (event, outcome) in &found.dates {
        match outcome {
            DateOutcome::Refused(problem, _) => {
                return Err(problem
                    .clone()
                    .with("conflictingEventId", json!(event.id.to_string())));
            }
            DateOutcome::Pending(()) | DateOutcome::Done => dates.push(event),
            DateOutcome::OwnPlan | DateOutcome::Closed => {}
        }
    }

    // A seat map that no venue uses is no effect for the caller.
    let outside_request = app.inventory.for_attempt(None);
    let map = outside_request.put_seat_map(hall.slot(), &edit.plan.bytes, call.caller.user).await?;
    let renames = edit.renames.clone();
    let goal = hall_operation::Goal::new(&entry, map, renames, &dates, Reach::SameOrganisations);

    let origin = Origin::of(call);
    let performing = move |app: App| async move {
        operations::perform(&app, origin, ChangeHallPlan(goal)).await
    };
    follow(app, Subject::from(hall).operation_of(origin.key), performing).await
}

/// Awaits an operation for a while. `work` has a task of its own, so that it goes on after the answer.
async fn follow<F>(
    app: &App,
    id: OperationId,
    work: impl FnOnce(App) -> F,
) -> Result<Progress, Problem>
where
    F: Future<Output = Result<Outcome, Problem>> + Send + 'static,
{
    let task = app.spawn(|app| Timing::current().scope(work(app)));
    let Ok(ended) = timeout(WAIT_MAX, task).await else {
        let found = app.inventory.operation(id).await.ok().and_then(|found| found.value);
        let Operation { standing, .. } = found.ok_or(Error::Unknown)?;
        let remaining = standing.total.saturating_sub(standing.done).max(1) as usize;
        return Ok(Progress { remaining, left_out: Vec::new() });
    };

    let outcome = ended.map_err(|_| Problem::internal())??;
    if let Some(conflict) = outcome.refusal {
        let problem = problem_of(&conflict);
        return Err(match conflict.event_id {
            Some(date) => problem.with("conflictingEventId", json!(date)),
            None => problem,
        });
    }
    Ok(Progress::of_finished(&outcome))
}

fn problem_of(conflict: &Conflict) -> Problem {
    match conflict.event_id.as_ref().and_then(|id| id.parse().ok()) {
        Some(date) => Problem::of_event(conflict.error(), date),
        None => conflict.error().into(),
    }
}

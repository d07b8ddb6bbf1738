//! Changes of several records, which end completely or not at all, whoever crashes.
//!
//! ```text
//!   handler ── checks rights ──> stores the goal ──> step, save, step, save … ──> outcome
//!                                       └─ the server dies ─> the server that tends the shard goes on
//! ```
//!
//! Owns: beginning, running and awaiting operations. A use case supplies the steps, as a `Goal`.
//! Must not: know any kind of operation.
//!
//! The code handles these failures:
//! - The server dies, or a shard does not answer: the operation stays stored, and `background` takes it up again.
//! - The request is repeated, at any server: it waits for the same operation, or gets its outcome.
//! - Another operation has the subject: the request finishes that one or waits for it, and then begins its own.
//! - Only the emails are left, and can't be queued: the operation frees its subject, and stays open until they are.
//! - A runner is paused, and another takes over: only the later one can record a step, and so decide.
//! - A step keeps failing: the operation becomes overdue, and `doctor`, the metrics and the desk show the reason.

mod background;
mod drive;
mod goal;
pub(crate) mod parts;
mod short;

use std::time::Duration;

use api_base::i18n::Language;
use api_base::problem::Problem;
use api_base::time;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use rowlock_client::Error;
use rowlock_client::operations::{
    GOAL_BYTES_MAX, LEASE_MS, Lease, Operation, OperationFilter, OperationId, draft, is_fenced,
};
use rowlock_client::types::ShardId;
use rowlock_proto::version::ClusterVersion;
use rowlock_proto::{ErrorCode, RequestKey, Slot};
use tokio::time::{Instant, sleep};

pub(crate) use self::background::Adopt;
pub use self::background::{round, run, until_idle};
pub(crate) use self::drive::StoredRefusal;
use self::drive::{Left, drive, resume, run_unstored, steps_of};
pub(crate) use self::goal::{Goal, Kind, Next, Origin, Run, Subject, fingerprint};
use self::goal::{decode, encode};
pub(crate) use self::short::ShortChange;
use crate::app::App;
use crate::app::operation_runner::Claim;

/// Time for which a request waits for another runner. It is longer than a lease, so the request outlasts a dead one.
const WAIT_MAX: Duration = Duration::from_millis(LEASE_MS + 5_000);
const POLL_MIN: Duration = Duration::from_millis(10);
const POLL_MAX: Duration = Duration::from_millis(500);
/// Limit of the other operations that a request lets go first.
const TURNS_MAX: usize = 32;

/// Stores an operation, runs it, and returns its outcome. After `unknown-outcome`, it is finished in the background.
pub(crate) async fn perform<G: Goal>(
    app: &App,
    origin: Origin,
    goal: G,
) -> Result<G::Outcome, Problem> {
    let waits_for_upgrade = goal.waits_for_upgrade();
    let outcome = perform_draft(app, draft_of(origin, &goal)?, waits_for_upgrade).await?;
    decode(&outcome)
}

/// Stores an operation, and runs it in the background.
pub(crate) async fn start<G: Goal>(
    app: &App,
    origin: Origin,
    goal: G,
) -> Result<OperationId, Problem> {
    let waits_for_upgrade = goal.waits_for_upgrade();
    start_draft(app, draft_of(origin, &goal)?, waits_for_upgrade).await
}

/// Returns the outcome of the operation that an earlier attempt of a request has begun, and finishes it if need be. Call
/// it before any check that the operation's own effect would fail.
pub(crate) async fn earlier<G: Goal>(
    app: &App,
    subject: Subject,
    key: RequestKey,
    fingerprint: u64,
) -> Result<Option<G::Outcome>, Problem> {
    let id = subject.operation_of(key);
    if !is_available(app, subject.slot).await?
        || !has_begun(app, id, (G::KIND, fingerprint)).await?
    {
        return Ok(None);
    }
    decode(&outcome_of(app, id, None).await?).map(Some)
}

/// Finishes the operation that has a subject to itself. Returns true if there was one, so that earlier readings are stale.
pub(crate) fn settle(app: &App, subject: Subject) -> BoxFuture<'_, Result<bool, Problem>> {
    let settling = async move {
        let open = open_for(app, subject).await?;
        let Some(other) = open.iter().find(|operation| operation.is_exclusive) else {
            return Ok(false);
        };

        match until_left(app, other.id).await? {
            Left::Finished(_) | Left::Refused(_) => Ok(true),
            Left::Open | Left::Failed(_) => {
                let now = app.inventory.operation(other.id).await?.value;
                let has_subject = now.is_some_and(|now| now.is_open() && now.is_exclusive);
                if has_subject { Err(busy()) } else { Ok(true) }
            }
        }
    };
    settling.boxed()
}

/// Returns the open operations of a subject, without their goals and states.
pub(crate) async fn open_for(app: &App, subject: Subject) -> Result<Vec<Operation>, Error> {
    if !is_available(app, subject.slot).await? {
        return Ok(Vec::new());
    }

    let filter = OperationFilter { subject: Some(subject.id), ..OperationFilter::default() };
    app.inventory.operations(app.inventory.shard_of(subject.slot), &filter).await
}

/// True if the shard of this slot has finalised the version that brought operations.
pub(crate) async fn is_available(app: &App, slot: Slot) -> Result<bool, Error> {
    shard_has_operations(app, app.inventory.shard_of(slot)).await
}

pub(crate) async fn shard_has_operations(app: &App, shard: ShardId) -> Result<bool, Error> {
    if app.operation_runner.is_known_available(shard) {
        return Ok(true);
    }

    let is_available = app.inventory.cluster_version(shard).await? >= ClusterVersion::V5;
    if is_available {
        app.operation_runner.set_available(shard);
    }
    Ok(is_available)
}

fn draft_of<G: Goal>(Origin { key, by }: Origin, goal: &G) -> Result<Operation, Problem> {
    let stored = encode(goal);
    if stored.len() > GOAL_BYTES_MAX {
        let detail = "this change is too large to be stored as one; send it in several parts";
        return Err(Problem::new(ErrorCode::TooLarge, detail));
    }

    let Subject { slot, id } = goal.subject();
    let operation = Operation {
        is_exclusive: goal.is_exclusive(),
        organisation: goal.organisation(),
        language: Language::current().tag().to_owned(),
        fingerprint: goal.fingerprint(),
        ..draft((slot, id), key, by, G::KIND, stored)
    };

    // A goal that no server can read would keep its subject for ever.
    steps_of(&operation)?;
    Ok(operation)
}

fn perform_draft(
    app: &App,
    draft: Operation,
    waits_for_upgrade: bool,
) -> BoxFuture<'_, Result<Vec<u8>, Problem>> {
    let performing = async move {
        let id = draft.id;
        if !is_available(app, id.slot()).await? {
            require_unstored(waits_for_upgrade)?;
            return run_unstored(app, draft).await;
        }

        let left = match begin(app, draft).await? {
            Some((mut lease, _claim)) => Some(drive(app, &mut lease, false).await),
            None => None,
        };
        outcome_of(app, id, left).await
    };
    performing.boxed()
}

fn start_draft(
    app: &App,
    draft: Operation,
    waits_for_upgrade: bool,
) -> BoxFuture<'_, Result<OperationId, Problem>> {
    let starting = async move {
        let id = draft.id;
        if !is_available(app, id.slot()).await? {
            require_unstored(waits_for_upgrade)?;
            return run_unstored(app, draft).await.map(|_| id);
        }

        if let Some((mut lease, claim)) = begin(app, draft).await? {
            app.spawn(move |app| async move {
                drive(&app, &mut lease, false).await;
                drop(claim);
            });
        }
        Ok(id)
    };
    starting.boxed()
}

fn require_unstored(waits_for_upgrade: bool) -> Result<(), Problem> {
    if waits_for_upgrade { Err(not_finalised()) } else { Ok(()) }
}

/// Returns the refusal of a change that needs cluster version 5.
pub(crate) fn not_finalised() -> Problem {
    let detail =
        "this change needs cluster version 5: an operator has to run `rowctl upgrade finalize`";
    Problem::new(ErrorCode::UpgradeNotFinalized, detail)
}

/// Stores an operation once its subject is free. Returns `None` if another attempt of its request has done so.
async fn begin(app: &App, draft: Operation) -> Result<Option<(Lease, Claim)>, Problem> {
    let (id, subject) = (draft.id, Subject::new(draft.id.slot(), draft.subject));
    let request = (draft.kind.as_str(), draft.fingerprint);

    // The request has succeeded before, so it must not begin anything now.
    if app.is_replay() {
        let finished = Problem::new(ErrorCode::RequestFinished, "this request was finished before");
        return if has_begun(app, id, request).await? { Ok(None) } else { Err(finished) };
    }

    // The table recognises repeats itself. The beginning still counts as an effect of the request.
    let client = app.without_record().inventory;
    for _ in 0..TURNS_MAX {
        if let Some(claim) = app.operation_runner.claim(id) {
            match Lease::begin(&client, draft.clone(), app.operation_runner.now()).await {
                Ok(lease) => return Ok(Some((lease, claim))),
                Err(error) if is_fenced(&error) => {}
                Err(error) => return Err(error.into()),
            }
        }

        if has_begun(app, id, request).await? {
            return Ok(None);
        }
        // Without another operation, a task of this server is about to store this one.
        if !settle(app, subject).await? {
            sleep(POLL_MIN).await;
        }
    }
    Err(busy())
}

/// True if a request has an operation that was not refused. Fails if that has another kind or fingerprint.
async fn has_begun(app: &App, id: OperationId, request: (&str, u64)) -> Result<bool, Problem> {
    match app.inventory.operation(id).await?.value {
        Some(found) if found.standing.is_refused => Ok(false),
        Some(found) if (found.kind.as_str(), found.fingerprint) == request => Ok(true),
        Some(_) => Err(Problem::key_reused()),
        None => Ok(false),
    }
}

/// Returns the outcome of the caller's own operation. `left` is where this request has left it, if it has run it.
fn outcome_of(
    app: &App,
    id: OperationId,
    left: Option<Left>,
) -> BoxFuture<'_, Result<Vec<u8>, Problem>> {
    let waiting = async move {
        let left = match left {
            Some(Left::Open) | None => until_left(app, id).await.unwrap_or_else(Left::Failed),
            Some(left) => left,
        };
        match left {
            Left::Finished(outcome) => Ok(outcome),
            Left::Refused(problem) => Err(problem),
            Left::Open | Left::Failed(_) => early_outcome(app, id).await.ok_or_else(|| goes_on(id)),
        }
    };
    waiting.boxed()
}

async fn early_outcome(app: &App, id: OperationId) -> Option<Vec<u8>> {
    let open = app.inventory.operation(id).await.ok()?.value.filter(Operation::is_open)?;
    steps_of(&open).ok()?.outcome_at(&open.standing.state)
}

/// Waits for the end of an operation, and runs it whenever nobody else does. Gives up after one failure.
async fn until_left(app: &App, id: OperationId) -> Result<Left, Problem> {
    let deadline = Instant::now() + WAIT_MAX;
    let mut pause = POLL_MIN;
    let mut last_write = (None, Instant::now());

    loop {
        // The claim comes first, so that this server's own lease can only be one that its task has left.
        let claim = app.operation_runner.claim(id);
        let Some(found) = app.inventory.operation(id).await?.value else { return Ok(Left::Open) };
        if !found.is_open() {
            return Left::of_finished(found);
        }

        if last_write.0 != Some(found.standing.token) {
            last_write = (Some(found.standing.token), Instant::now());
        }
        if claim.is_some() && is_unattended(app, &found, last_write.1.elapsed()) {
            match resume(app, found).await {
                Left::Open => {}
                left => return Ok(left),
            }
        }
        drop(claim);

        if Instant::now() >= deadline || app.is_stopping() {
            return Ok(Left::Open);
        }
        sleep(pause).await;
        pause = (pause * 2).min(POLL_MAX);
    }
}

/// True if a request should run an operation itself. It does not wait for the pause after a failure, since the outage may
/// be over. `unchanged` ends a lease even if the holder's clock is ahead.
fn is_unattended(app: &App, operation: &Operation, unchanged: Duration) -> bool {
    let standing = &operation.standing;
    let is_due = standing.due_ms <= time::now_ms();
    if standing.holder == 0 {
        return is_due || !standing.failure.is_empty();
    }
    let is_own = standing.holder == app.operation_runner.now().holder;
    is_due || is_own || unchanged >= Duration::from_millis(LEASE_MS)
}

fn busy() -> Problem {
    Problem::new(ErrorCode::Unavailable, "another change to this is in progress; try again")
}

fn goes_on(id: OperationId) -> Problem {
    let detail = "the change has begun, and goes on by itself; send the request again with the same Idempotency-Key to get its result";
    Problem::new(ErrorCode::UnknownOutcome, detail).with("operationId", id.to_string().into())
}

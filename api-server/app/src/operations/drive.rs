//! Takes the steps of an operation, and records each.

use std::time::Duration;

use api_base::i18n::Language;
use api_base::problem::Problem;
use api_base::time;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use rowlock_client::Error;
use rowlock_client::operations::{Lease, Operation, is_fenced};
use rowlock_client::transport::requests::Attempt;
use rowlock_proto::{ErrorCode, RequestKey};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use tokio::time::{Instant, sleep};

use super::goal::{Next, Run, Steps, decode, encode};
use crate::app::App;
use crate::request::Request;

/// A stopping server leaves an operation to the others once it has run it for this long.
const STOPPING_RUN_MAX: Duration = Duration::from_secs(5);

/// The point at which a runner has left an operation.
#[derive(Debug)]
pub(super) enum Left {
    Finished(Vec<u8>),
    Refused(Problem),
    /// The operation waits on purpose, or another runner has it.
    Open,
    /// A step, or its record, has failed. The operation will be tried again.
    Failed(Problem),
}

impl Left {
    /// Returns the end of a finished operation.
    pub(super) fn of_finished(operation: Operation) -> Result<Self, Problem> {
        if !operation.standing.is_refused {
            return Ok(Self::Finished(operation.standing.state));
        }
        Ok(Self::Refused(decode::<StoredRefusal>(&operation.standing.state)?.into()))
    }

    fn after_write(error: Error) -> Self {
        if is_fenced(&error) { Self::Open } else { Self::Failed(error.into()) }
    }
}

/// Takes over an operation that was just read, and runs it.
pub(super) async fn resume(app: &App, found: Operation) -> Left {
    match Lease::take(&app.inventory, found, app.operation_runner.now()).await {
        Ok(mut lease) => drive(app, &mut lease, true).await,
        Err(error) => Left::after_write(error),
    }
}

/// Runs an operation as far as it goes.
pub(super) fn drive<'a>(
    app: &'a App,
    lease: &'a mut Lease,
    is_resumed: bool,
) -> BoxFuture<'a, Left> {
    let language = Language::parse(&lease.operation().language).unwrap_or_default();
    let running = async move {
        let problem = match take_steps(app, lease, is_resumed).await {
            Ok(Left::Failed(problem)) | Err(problem) => problem,
            Ok(left) => return left,
        };

        // Only the code is stored and logged, since the detail may name a person.
        let (code, operation) = (problem.code().as_str(), lease.operation());
        let (id, kind) = (operation.id, &operation.kind);
        tracing::info!(operation = %id, kind, code, "a step of an operation failed");

        // The emails of a complete change may wait for long, which must not hold up the subject's next change.
        let state = &operation.standing.state;
        if steps_of(operation).is_ok_and(|steps| steps.outcome_at(state).is_some()) {
            lease.free_subject();
        }

        // If this write fails too, the lease ends by itself.
        lease.fail(code).await.ok();
        Left::Failed(problem)
    };
    language.scope(running).boxed()
}

async fn take_steps(app: &App, lease: &mut Lease, is_resumed: bool) -> Result<Left, Problem> {
    let operation = lease.operation();
    let steps = steps_of(operation)?;

    let journal_key = RequestKey(operation.nonce);
    let attempt = Attempt::begin(&app.inventory, operation.id.slot(), journal_key).await?;
    let run = run_of(app.for_attempt(Some(attempt.clone())), operation, is_resumed);

    let began = Instant::now();
    loop {
        let state = lease.operation().standing.state.clone();
        let (next, state) = lease.keep_during(steps.step(state, &run)).await?;

        let (written, left) = match next {
            Next::Continue { .. } if app.is_stopping() && began.elapsed() > STOPPING_RUN_MAX => {
                (lease.pause(state, time::now_ms()).await, Some(Left::Open))
            }
            Next::Continue { done, total } => (lease.save(state, done, total).await, None),
            Next::WaitUntil { due_ms } => (lease.pause(state, due_ms).await, Some(Left::Open)),
            Next::Finished(outcome) => {
                let skipped = steps.skipped_in(&outcome);
                (lease.finish_with(outcome.clone(), skipped).await, Some(Left::Finished(outcome)))
            }
            Next::Refused(problem) => {
                let stored = encode(&StoredRefusal::from(&problem));
                (lease.refuse(stored, problem.code()).await, Some(Left::Refused(problem)))
            }
        };

        // A refusal counts only once it is recorded: another runner may have decided otherwise.
        if let Err(error) = written {
            return Ok(Left::after_write(error));
        }
        let Some(left) = left else { continue };

        // A former runner may only be paused. Once the journal has an outcome, the shards refuse its further steps.
        if is_resumed && !matches!(left, Left::Open) {
            attempt.finish(&app.inventory, b"finished".to_vec()).await.ok();
        }
        return Ok(left);
    }
}

/// Runs the steps of an operation that no shard can store yet. They are steps of the caller's request.
pub(super) async fn run_unstored(app: &App, mut draft: Operation) -> Result<Vec<u8>, Problem> {
    // All repeats of the request must derive the same keys, as the runners of a stored operation do.
    draft.nonce = draft.id.0;
    let steps = steps_of(&draft)?;
    let run = run_of(app.clone(), &draft, app.is_resumed());

    let mut state = Vec::new();
    loop {
        let (next, after) = steps.step(state, &run).await?;
        state = after;
        match next {
            Next::Continue { .. } => {}
            Next::WaitUntil { due_ms } => {
                sleep(Duration::from_millis(due_ms.saturating_sub(time::now_ms()))).await;
            }
            Next::Finished(outcome) => return Ok(outcome),
            Next::Refused(problem) => return Err(problem),
        }
    }
}

pub(super) fn steps_of(operation: &Operation) -> Result<Box<dyn Steps>, Problem> {
    let Some(kind) = App::operation_kind(&operation.kind) else {
        tracing::error!(kind = operation.kind, "this server does not know a kind of operation");
        return Err(Problem::internal());
    };
    (kind.read)(&operation.goal)
}

fn run_of(app: App, operation: &Operation, is_resumed: bool) -> Run {
    let Operation { key, by, nonce, .. } = *operation;
    Run { app, key, by, request: Request::of_operation(nonce), is_resumed }
}

/// A refusal as it is stored for the requests that wait at other servers.
#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct StoredRefusal {
    code: u32,
    detail: String,
    members: Map<String, Value>,
}

impl From<&Problem> for StoredRefusal {
    fn from(problem: &Problem) -> Self {
        let mut members = problem.document().as_object().cloned().unwrap_or_default();
        members.retain(|name, _| !["type", "title", "status", "detail", "code"].contains(&&**name));
        Self { code: problem.code().number().into(), detail: problem.detail.clone(), members }
    }
}

impl From<StoredRefusal> for Problem {
    fn from(StoredRefusal { code, detail, members }: StoredRefusal) -> Self {
        let problem = Self::new(ErrorCode::from_number(code).unwrap_or(ErrorCode::Invalid), detail);
        members.into_iter().fold(problem, |problem, (name, value)| problem.with(&name, value))
    }
}

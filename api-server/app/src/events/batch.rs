//! Operations that change a list of events, and have a result for each.
//!
//! The code handles these failures:
//! - A shard is down: its event gets no result, and the step is tried again.
//! - An event refuses: its result has the problem, and the others go on.
//! - The request is repeated under its key: a further operation tries the events that have failed, and only those.

use std::collections::BTreeMap;

use api_base::problem::Problem;
use futures_util::future::join_all;
use rowlock_client::types::{EventId, RequestKey};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::app::Call;
use crate::hash::sha256;
use crate::operations::{self, Goal, Next, Origin};

/// Number of events that one step changes, all at once.
pub(crate) const EVENTS_PER_STEP: usize = 8;
/// Problems beyond this size lose their details, so that the results of 500 events can be stored.
const PROBLEM_BYTES_MAX: usize = 64 << 10;

/// The goal of such an operation. Each of its events has a name that is the same in all repeats of the request.
pub(crate) trait Batch: Goal<Outcome = Results> + Clone {
    /// Drops the events that have succeeded. Returns false if none is left.
    fn drop_succeeded(&mut self, results: &Results) -> bool;
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub(crate) enum Effect {
    Created,
    Exists,
    Applied,
    /// The event has kept values of its own.
    Differs,
    Skipped,
    Failed,
}

#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct EventResult {
    /// `None` if the event could not be created.
    pub(crate) event_id: Option<String>,
    pub(crate) effect: Effect,
    /// A problem document. An event that was created can have one too, if it could not be published.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) problem: Option<Value>,
}

impl EventResult {
    pub(crate) fn of(event: EventId, effect: Effect) -> Self {
        Self { event_id: Some(event.to_string()), effect, problem: None }
    }

    /// Returns the result of an event that has refused. An outage is passed on.
    pub(crate) fn refused(event: Option<EventId>, problem: Problem) -> Result<Self, Problem> {
        let event_id = event.map(|id| id.to_string());
        Self { event_id, effect: Effect::Failed, problem: None }.with_refusal(problem)
    }

    /// Adds the refusal of a later command. An outage is passed on.
    pub(crate) fn with_refusal(self, problem: Problem) -> Result<Self, Problem> {
        if problem.status().is_server_error() {
            return Err(problem);
        }
        Ok(Self { problem: Some(problem.document()), ..self })
    }
}

/// The result of each event by its name. It is also the state, since an event without a result is yet to be changed.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub(crate) struct Results(BTreeMap<String, EventResult>);

impl Results {
    /// Returns the error code of the first event that has refused.
    pub(crate) fn first_reason(&self) -> Option<String> {
        let problem = self.0.values().find_map(|result| result.problem.as_ref())?;
        problem["code"].as_str().map(str::to_owned)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn has_succeeded(&self, name: &str) -> bool {
        self.0.get(name).is_some_and(|result| result.problem.is_none())
    }

    /// Takes the result of an event that the goal has.
    pub(crate) fn take(&mut self, name: &str) -> Result<EventResult, Problem> {
        self.0.remove(name).ok_or_else(Problem::internal)
    }

    /// Changes the next events. `names` has all events of the goal, and `change` gets a position in it.
    pub(crate) async fn advance<F>(
        &mut self,
        names: &[String],
        change: impl Fn(usize) -> F,
    ) -> Result<Next<Self>, Problem>
    where
        F: Future<Output = Result<EventResult, Problem>>,
    {
        let next = self.0.len()..names.len().min(self.0.len() + EVENTS_PER_STEP);

        // No change is dropped halfway, even if another one has failed.
        let results = join_all(Vec::from_iter(next.clone().map(change))).await;
        for (position, result) in next.zip(results) {
            self.insert(names[position].clone(), result?);
        }

        if self.0.len() >= names.len() {
            return Ok(Next::Finished(self.clone()));
        }
        Ok(self.progress(names.len()))
    }

    pub(crate) fn progress(&self, total: usize) -> Next<Self> {
        let count = |events: usize| u32::try_from(events).unwrap_or(u32::MAX);
        Next::Continue { done: count(self.0.len()), total: count(total) }
    }

    fn insert(&mut self, name: String, mut result: EventResult) {
        if let Some(Value::Object(members)) = &mut result.problem {
            let earlier = self.0.values().filter_map(|it| it.problem.as_ref());
            if earlier.map(|it| it.to_string().len()).sum::<usize>() > PROBLEM_BYTES_MAX {
                members.retain(|name, _| ["type", "title", "status", "code"].contains(&&**name));
                members.insert("detail".to_owned(), "too many events have failed".into());
            }
        }
        self.0.insert(name, result);
    }
}

/// Returns the key of one of a request's operations for `input`. The first has the round 0.
pub(crate) fn key_of(call: &Call, input: u64, round: u32) -> RequestKey {
    let identity = sha256(&[input.to_be_bytes().as_slice(), round.to_be_bytes().as_slice()]);
    call.request.with_body(&identity).key()
}

/// Carries out a request, and returns a result for each event of `batch`. `input` is the fingerprint of its body.
pub(crate) async fn perform<B: Batch>(
    call: &Call,
    input: u64,
    mut batch: B,
) -> Result<Results, Problem> {
    let Call { app, caller, request } = call;
    let mut results = Results::default();

    let mut round = 0_u32;
    while batch.drop_succeeded(&results) {
        let key = key_of(call, input, round);
        if request.repeatable
            && let Some(earlier) = operations::earlier::<B>(app, batch.subject(), key, 0).await?
        {
            results.0.extend(earlier.0);
            round += 1;
            continue;
        }

        results.0.extend(operations::perform(app, Origin { key, by: caller.user }, batch).await?.0);
        break;
    }
    Ok(results)
}

//! Finds and describes overdue operations, for `doctor` and `verify`.
//!
//! An operation is a change of several records, which the API servers finish. One that is merely under way is no problem.

use std::time::Duration;

use futures_util::future::join_all;
use rowlock_client::operations::{Operation, OperationFilter};
use rowlock_cluster_base::units::duration;
use rowlock_proto::ShardId;

use crate::diagnosis::printable;

/// Timeout of each call. A shard that is down has a finding of its own.
const CALL_TIMEOUT: Duration = Duration::from_millis(900);
/// Limit of the operations that are described one by one.
pub const DESCRIBED_MAX: usize = 10;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Overdue {
    pub operation: Operation,
    /// The id of the record that it changes, if that was looked up and found.
    pub subject: Option<String>,
}

impl Overdue {
    /// Names the operation with its kind, subject, age and progress.
    pub fn describe(&self, now_ms: u64) -> String {
        let Operation { id, kind, begun_ms, standing, .. } = &self.operation;
        let since = |at_ms: u64| duration(Duration::from_millis(now_ms.saturating_sub(at_ms)));

        let subject = self.subject.as_ref().map(|id| format!(" of {id}")).unwrap_or_default();
        let progress = match standing.total {
            0 => String::new(),
            total => format!(" at {} of {total}", standing.done),
        };
        printable(&format!(
            "operation {id} ({kind}{subject}) began {} ago, and has been stuck{progress} for {}",
            since(*begun_ms),
            since(standing.progressed_ms)
        ))
    }

    /// Returns the error code of the last attempt, or `None` if no attempt has failed.
    pub fn failure(&self) -> Option<&str> {
        Some(self.operation.standing.failure.as_str()).filter(|code| !code.is_empty())
    }

    pub fn reason(&self) -> String {
        match self.failure() {
            Some(code) => printable(&format!("Its last attempt failed with `{code}`.")),
            None => "No API server has finished a step of it, or recorded a failure.".to_owned(),
        }
    }
}

/// Returns those of the `open` operations that are overdue, the oldest first, without their subjects.
pub fn overdue_among(open: impl IntoIterator<Item = Operation>, now_ms: u64) -> Vec<Overdue> {
    let mut overdue = Vec::from_iter(open.into_iter().filter(|it| it.is_overdue(now_ms)));
    overdue.sort_unstable_by_key(|operation| (operation.begun_ms, operation.id));
    overdue.into_iter().map(|operation| Overdue { operation, subject: None }).collect()
}

/// Returns the overdue operations of the shards that answer, with their subjects.
pub(crate) async fn read_overdue(endpoints: &[String], now_ms: u64) -> Vec<Overdue> {
    let Ok(client) = Box::pin(crate::client(endpoints.to_vec(), CALL_TIMEOUT)).await else {
        return Vec::new();
    };

    let all_open = OperationFilter::default();
    let lists = (0..client.shard_count()).map(|id| client.operations(ShardId(id), &all_open));
    let open = join_all(Vec::from_iter(lists)).await.into_iter().flatten().flatten();

    let mut overdue = overdue_among(open, now_ms);
    look_up_subjects(endpoints, &mut overdue).await;
    overdue
}

/// Adds the subjects of the operations that will be described, as far as the cluster answers.
pub(crate) async fn look_up_subjects(endpoints: &[String], overdue: &mut [Overdue]) {
    if overdue.is_empty() {
        return;
    }
    let Ok(client) = Box::pin(crate::client(endpoints.to_vec(), CALL_TIMEOUT)).await else {
        return;
    };

    let reads = overdue.iter().take(DESCRIBED_MAX).map(|it| client.subject_of(&it.operation));
    let subjects = join_all(Vec::from_iter(reads)).await;
    for (overdue, subject) in overdue.iter_mut().zip(subjects) {
        overdue.subject = subject;
    }
}

/// Returns the first of the overdue operations, and what to do about them.
pub fn problems(overdue: &[Overdue], now_ms: u64) -> Vec<String> {
    const ADVICE: &str = "An overdue operation leaves its change half done. The API servers finish it as soon as they can, so \
                          start one if none runs. Otherwise `rowctl doctor` names the next step.";

    let describe = |it: &Overdue| format!("{}. {}", it.describe(now_ms), it.reason());
    let advice = (!overdue.is_empty()).then(|| ADVICE.to_owned());
    overdue.iter().take(DESCRIBED_MAX).map(describe).chain(advice).collect()
}

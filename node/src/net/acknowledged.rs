//! Notices a follower whose log has gone backwards.
//!
//! Peers hear of a store's mark once a second, so they can't tell a copy that is less than a second old. The leader can:
//! under one leader, a sound follower never rejects an entry that it has acknowledged.

use std::sync::Arc;

use openraft::raft::AppendError;
use rowlock_proto::{NodeId, v1};

use super::handshake::Evidence;
use super::transport::Appended;

/// The last entry that a follower has acknowledged to this leader.
#[derive(Clone, Copy, Debug)]
pub struct Acknowledged {
    index: u64,
    /// The follower's mark when that stream began, if this node remembers one.
    mark: Option<v1::StoreMark>,
}

/// Returns an observer of one append stream's results, which keeps `latest` up to date.
pub fn observer(
    latest: &mut Option<Acknowledged>,
    follower: NodeId,
    evidence: Option<Arc<dyn Evidence>>,
) -> impl FnMut(&Appended) + Send {
    // Within a stream, a request can overtake another. Only what was acknowledged before it began is proof.
    let before = *latest;
    let mark = evidence.as_ref().and_then(|evidence| evidence.remembered(follower));

    move |result: &Appended| match result {
        Ok(Ok(Some(matched))) => *latest = Some(Acknowledged { index: matched.index, mark }),
        Ok(Err(AppendError::Conflict { log_id, .. })) => {
            let Some(lost) = before.filter(|before| log_id.index <= before.index) else { return };
            *latest = None;

            tracing::error!(node = %follower, index = log_id.index, "a follower has lost log entries that it acknowledged: run `rowctl doctor`");
            if let Some((evidence, then)) = evidence.as_ref().zip(lost.mark) {
                evidence.report_lost_entries(follower, then);
            }
        }
        Ok(Ok(None) | Err(AppendError::HigherVote(_))) | Err(_) => {}
    }
}

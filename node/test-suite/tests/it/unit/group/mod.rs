//! Tests of `src/group`.

mod busiest;
mod cold_queue;
mod failover;
mod feed;
mod gather;
mod leader_transfer;
mod leadership;
mod proposer;
mod queue;
mod seal;
mod staleness;

use rowlock_node::group::call::AnswerTo;
use tokio::sync::oneshot;

/// Returns a caller that has gone away.
fn nobody() -> AnswerTo {
    AnswerTo::One(oneshot::channel().0)
}

//! Repeats a job under a consumer's lease, for work that does not follow the feed.

use std::future::Future;
use std::time::Duration;

use rowlock_proto::ShardId;
use tokio::time::Instant;

use super::holder::LeaseHolder;
use super::turn::Step;
use super::{Consumer, Preference};
use crate::transport::client::Client;

/// Work that one process at a time does in rounds.
pub trait Job: Send {
    /// Runs one round, and returns the pause before the next. The round is cancelled if the lease is lost.
    fn round(&mut self) -> impl Future<Output = Duration> + Send;
}

#[doc(hidden)]
impl Client {
    /// Repeats `job` until `stop`, whenever this process holds the consumer's lease in `shard`. The lease is renewed
    /// during a round, and handed over only between two rounds.
    ///
    /// A consumer that is not registered starts at revision 0. The shard keeps its feed until the job
    /// [acknowledges](Self::acknowledge) it.
    pub async fn run_leased<J: Job>(
        &self,
        shard: ShardId,
        consumer: &Consumer,
        preference: &dyn Preference,
        job: &mut J,
        stop: impl Future<Output = ()> + Send,
    ) {
        let mut holder = LeaseHolder::new(self, shard, consumer, Some(0), Some(preference));
        tokio::select! {
            biased;
            () = stop => {}
            () = Box::pin(repeat(&mut holder, job)) => {}
        }
        holder.step(Step::Yield).await;
    }
}

async fn repeat<J: Job>(holder: &mut LeaseHolder<'_>, job: &mut J) {
    let mut due = Instant::now();
    loop {
        match holder.next_step() {
            Step::Work(until) if Instant::now() < due => {
                tokio::time::sleep_until(until.min(due)).await;
            }
            Step::Work(_) => {
                if let Some(pause) = holder.alongside(job.round()).await {
                    due = Instant::now() + pause;
                }
            }
            step @ (Step::Wait(_)
            | Step::Lease
            | Step::ReadLease
            | Step::Acknowledge(_)
            | Step::Yield) => holder.step(step).await,
        }
    }
}

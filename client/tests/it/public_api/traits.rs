//! The crate's traits, implemented from outside. A new required item or bound does not compile.

use std::future::{pending, ready};

use tokio::time::Instant;

use super::*;

/// Has no more traits than [`consume::Handle`] asks of a handler and of its error.
struct Minimal(std::cell::Cell<()>);

impl Display for Minimal {
    fn fmt(&self, _: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        Ok(())
    }
}

impl consume::Handle for Minimal {
    type Error = Self;

    async fn changes(&mut self, _: ShardId, _: &[Change]) -> Result<(), Self> {
        Ok(())
    }

    async fn read_anew(&mut self, _: ShardId, _: Option<u64>) -> Result<u64, Self> {
        Ok(0)
    }
}

const _: bool = <Minimal as consume::Handle>::ENCODED;
const _: Option<u64> = <Minimal as consume::Handle>::BEGIN;
const _: usize = <Minimal as consume::Handle>::STEP_MAX;
const _: bool = <Minimal as consume::Handle>::MERGES_BACKLOG;

fn notify_of_lease<H: consume::Handle>(handler: &mut H, shard: ShardId) {
    handler.lease_began(shard);
    handler.lease_ended(shard);
}

fn furthest_revision<H: consume::Handle>(handler: &H, shard: ShardId) -> Option<u64> {
    handler.furthest_revision(shard)
}

impl consume::Job for Minimal {
    async fn round(&mut self) -> Duration {
        Duration::ZERO
    }
}

fn choose_renewal(preference: &dyn consume::Preference, due: Instant) -> Instant {
    preference.renewal_time(due, Duration::ZERO)
}

impl consume::Preference for Shared {
    fn rank(&self) -> Option<u32> {
        None
    }

    fn is_awaited(&self) -> bool {
        false
    }

    fn report(&self, _: consume::LeaseStatus) {}
}

implements! {
    consume::LeaseStatus: [Data, Copy];
}

const _: [consume::LeaseStatus; 3] =
    [consume::LeaseStatus::Holding, consume::LeaseStatus::Waiting, consume::LeaseStatus::Idle];

functions! { Client:
    async consume_with_preference[H: consume::Handle](
        it: &Client, shard: ShardId, consumer: &consume::Consumer,
        preference: &dyn consume::Preference, handler: &mut H, stop: impl Future<Output = ()> + Send,
    );
    async run_leased[J: consume::Job](
        it: &Client, shard: ShardId, consumer: &consume::Consumer,
        preference: &dyn consume::Preference, job: &mut J, stop: impl Future<Output = ()> + Send,
    );
}

/// Generic code relies on the bounds that the traits promise.
fn use_bounds<H: consume::Handle>(handler: &mut H, error: H::Error) -> impl Send {
    (error.to_string(), error, handler.changes(ShardId(0), &[]))
}

#[derive(Debug)]
struct Shared;

impl trace::Follower for Shared {
    fn called(&self, _: &trace::Called) {}
}

impl transport::Transport for Shared {
    fn call(
        &self,
        _: &str,
        _: v1::Call,
        _: Instant,
    ) -> transport::Carried<'_, Result<v1::Answer, transport::Broken>> {
        Box::pin(pending())
    }

    fn map(&self, _: &str) -> transport::Carried<'_, Option<v1::ClusterMap>> {
        Box::pin(ready(None))
    }

    fn watch(
        &self,
        _: &str,
        _: v1::WatchRequest,
    ) -> transport::Carried<'_, Result<transport::Feed, transport::Status>> {
        Box::pin(pending())
    }
}

implements! {
    Arc<dyn trace::Follower>: [Debug, Send, Sync];
    Arc<dyn transport::Transport>: [Debug, Send, Sync];
}

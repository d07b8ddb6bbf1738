//! The shards for which this server does a background job.

use std::collections::BTreeMap;

use rowlock_client::types::ShardId;
use tokio::sync::watch;

/// This server's part in a job for one shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Duty {
    /// No other server does the job.
    Alone,
    /// No lease can be had, so every server does the job.
    Shared,
    /// The job is left to other servers.
    Off,
}

/// A server does the job for all shards until it begins to use leases.
#[derive(Debug)]
pub struct Duties(watch::Sender<BTreeMap<ShardId, Duty>>);

impl Default for Duties {
    fn default() -> Self {
        Self(watch::Sender::new(BTreeMap::new()))
    }
}

impl Duties {
    pub fn set(&self, shard: ShardId, duty: Duty) {
        self.0.send_modify(|duties| _ = duties.insert(shard, duty));
    }

    pub fn of(&self, shard: ShardId) -> Duty {
        self.0.borrow().get(&shard).copied().unwrap_or(Duty::Alone)
    }

    pub fn contains(&self, shard: ShardId) -> bool {
        self.of(shard) != Duty::Off
    }

    /// Waits until this server has the job for `shard`.
    pub(crate) async fn until_on_duty(&self, shard: ShardId) {
        let mut changes = self.0.subscribe();
        // The channel can't close, since `self` has its sender.
        while !self.contains(shard) && changes.changed().await.is_ok() {}
    }
}

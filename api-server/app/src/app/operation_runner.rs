//! This server as a runner of operations: its name in their leases, and those that it runs now.

use std::collections::BTreeSet;
use std::sync::{Mutex, MutexGuard, PoisonError};

use api_base::time;
use rowlock_client::operations::{OperationId, Runner};
use rowlock_client::types::ShardId;
use tokio::sync::watch;

#[derive(Debug)]
pub(crate) struct OperationRunner {
    holder: u64,
    running: watch::Sender<BTreeSet<OperationId>>,
    /// The shards that are known to store operations. A shard's version never falls.
    available: Mutex<BTreeSet<ShardId>>,
}

/// Keeps this server's other tasks from running an operation, until it is dropped.
#[derive(Debug)]
pub(crate) struct Claim {
    id: OperationId,
    running: watch::Sender<BTreeSet<OperationId>>,
}

impl Default for OperationRunner {
    fn default() -> Self {
        let holder = rand::random_range(1..=u64::MAX);
        Self { holder, running: watch::Sender::default(), available: Mutex::default() }
    }
}

impl OperationRunner {
    pub(crate) fn now(&self) -> Runner {
        Runner { holder: self.holder, now_ms: time::now_ms() }
    }

    /// Returns `None` if another task of this server runs the operation.
    pub(crate) fn claim(&self, id: OperationId) -> Option<Claim> {
        let is_free = self.running.send_if_modified(|running| running.insert(id));
        is_free.then(|| Claim { id, running: self.running.clone() })
    }

    pub(crate) async fn until_idle(&self) {
        // The channel can't close, since `self` has its sender.
        self.running.subscribe().wait_for(BTreeSet::is_empty).await.ok();
    }

    pub(crate) fn is_known_available(&self, shard: ShardId) -> bool {
        lock(&self.available).contains(&shard)
    }

    pub(crate) fn set_available(&self, shard: ShardId) {
        lock(&self.available).insert(shard);
    }
}

impl Drop for Claim {
    fn drop(&mut self) {
        self.running.send_if_modified(|running| running.remove(&self.id));
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

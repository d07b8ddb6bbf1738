//! The shards that have just failed to answer in time. Work that can do without them skips them, like a circuit breaker.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use rowlock_client::Error;
use rowlock_client::types::ShardId;
use tokio::time::{Instant, timeout};

/// Time that a shard gets to answer. An election takes less.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(3);
/// Time for which a shard that has not answered is skipped.
const SKIP_TIME: Duration = Duration::from_secs(30);

/// Has the time until which each such shard is skipped.
#[derive(Debug, Default)]
pub struct SilentShards(Mutex<BTreeMap<ShardId, Instant>>);

impl SilentShards {
    /// Awaits a read of `shard` briefly. Fails at once if an earlier one has just timed out.
    pub async fn read<T>(
        &self,
        shard: ShardId,
        reading: impl Future<Output = Result<T, Error>>,
    ) -> Result<T, Error> {
        let is_skipped = self.lock().get(&shard).is_some_and(|until| Instant::now() < *until);
        if !is_skipped {
            if let Ok(answer) = timeout(ANSWER_TIME_MAX, reading).await {
                return answer;
            }
            self.lock().insert(shard, Instant::now() + SKIP_TIME);
        }
        Err(Error::Unavailable { reason: format!("shard {} does not answer", shard.0) })
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<ShardId, Instant>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

//! Holds behind locks in Redis, as many shops do it: lock both seats, book them in PostgreSQL, unlock.

use std::sync::Arc;

use redis::Script;
use redis::aio::MultiplexedConnection;

use crate::postgres::{Connection, Hold};

/// Longer than any transaction. The expiry frees the seats if the client that locked them is gone.
const LOCK_MS: u32 = 10_000;

/// Locks all keys for one holder, or none.
const LOCK: &str = "for _, key in ipairs(KEYS) do
  if redis.call('EXISTS', key) == 1 then return 0 end
end
for _, key in ipairs(KEYS) do redis.call('SET', key, ARGV[1], 'PX', ARGV[2]) end
return 1";

/// Deletes the keys that the holder still has.
const UNLOCK: &str = "for _, key in ipairs(KEYS) do
  if redis.call('GET', key) == ARGV[1] then redis.call('DEL', key) end
end
return 1";

/// One client's connections to both servers.
#[derive(Clone, Debug)]
pub(crate) struct Locked {
    redis: MultiplexedConnection,
    postgres: Arc<Connection>,
    lock: Arc<Script>,
    unlock: Arc<Script>,
}

impl Locked {
    pub(crate) async fn open(
        redis: &str,
        postgres: &[Arc<Connection>],
    ) -> anyhow::Result<Vec<Self>> {
        let redis = redis::Client::open(redis)?.get_multiplexed_async_connection().await?;
        let (lock, unlock) = (Arc::new(Script::new(LOCK)), Arc::new(Script::new(UNLOCK)));
        let locked = postgres.iter().map(|postgres| Self {
            redis: redis.clone(),
            postgres: Arc::clone(postgres),
            lock: Arc::clone(&lock),
            unlock: Arc::clone(&unlock),
        });
        Ok(locked.collect())
    }

    pub(crate) async fn hold(&self, hold: Hold) -> anyhow::Result<bool> {
        let mut redis = self.redis.clone();
        let [first, second] = hold.seats;
        let mut lock = self.lock.key(first);
        let lock = lock.key(second).arg(hold.booking).arg(LOCK_MS);
        let locked: bool = lock.invoke_async(&mut redis).await?;
        if !locked {
            return Ok(false);
        }
        let won = self.postgres.trade(&[], &[hold]).await;
        let mut unlock = self.unlock.key(first);
        let _: bool = unlock.key(second).arg(hold.booking).invoke_async(&mut redis).await?;
        Ok(!won?.is_empty())
    }

    pub(crate) async fn release(&self, hold: Hold) -> anyhow::Result<()> {
        self.postgres.trade(&[hold], &[]).await?;
        Ok(())
    }
}

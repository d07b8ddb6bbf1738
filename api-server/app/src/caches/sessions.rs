//! Cache of the sessions that were active a few seconds ago, so that a hold or a scan needs no second call.

use std::collections::HashMap;
use std::sync::{PoisonError, RwLock};
use std::time::Duration;

use rowlock_client::types::UserId;
use rowlock_client::{Client, Error};
use tokio::time::{Instant, timeout};

/// Lifetime of an entry. A session that ends on one server can hold and scan for this long on the others.
const TTL: Duration = Duration::from_secs(10);
/// Time for which a hold or a scan waits for the account's shard.
const WAIT_MAX: Duration = Duration::from_secs(2);
/// Size of the cache. When the cache is full, all users are evicted.
const USERS_MAX: usize = 100_000;

/// The number of a session; `None` stands for the account's tokens that have no session.
type Session = Option<u128>;

#[derive(Debug, Default)]
pub struct SessionCache(RwLock<Entries>);

#[derive(Debug, Default)]
struct Entries {
    /// Active sessions, and the time at which their read began.
    by_user: HashMap<UserId, (Vec<Session>, Instant)>,
    /// Number of invalidations so far.
    invalidations: u64,
}

impl SessionCache {
    /// Returns true if the session was active at most [`TTL`] ago, or if the cluster can't tell now.
    pub(crate) async fn get(&self, inventory: &Client, user: UserId, session: Session) -> bool {
        let (is_cached, invalidations) = {
            let entries = self.0.read().unwrap_or_else(PoisonError::into_inner);
            let entry = entries.by_user.get(&user).filter(|(_, read)| read.elapsed() < TTL);
            (entry.is_some_and(|(active, _)| active.contains(&session)), entries.invalidations)
        };
        if is_cached {
            return true;
        }
        // Boxed, so that a hit has a small future.
        let read = Box::pin(timeout(WAIT_MAX, self.read(inventory, user, session)));
        if let Ok(Ok(is_active)) = read.await {
            return is_active;
        }
        // The assumption is cached too, or every request would wait for the shard.
        self.insert(user, (vec![session], Instant::now()), invalidations);
        true
    }

    /// Asks the cluster whether the session is active.
    pub(crate) async fn read(
        &self,
        inventory: &Client,
        user: UserId,
        session: Session,
    ) -> Result<bool, Error> {
        let invalidations = self.0.read().unwrap_or_else(PoisonError::into_inner).invalidations;
        let began = Instant::now();
        let active: Vec<Session> = match inventory.account(user).await {
            Ok(found) if !found.value.deleted => {
                found.value.sessions.iter().map(|it| Some(it.session)).chain([None]).collect()
            }
            Ok(_) | Err(Error::Refused(_)) => Vec::new(),
            Err(error) => return Err(error),
        };
        let is_active = active.contains(&session);
        self.insert(user, (active, began), invalidations);
        Ok(is_active)
    }

    fn insert(&self, user: UserId, entry: (Vec<Session>, Instant), invalidations: u64) {
        let mut entries = self.0.write().unwrap_or_else(PoisonError::into_inner);
        // An answer may predate a sign-out that this server made during the read.
        if entries.invalidations == invalidations {
            if entries.by_user.len() >= USERS_MAX {
                entries.by_user.clear();
            }
            entries.by_user.insert(user, entry);
        }
    }

    /// Evicts a user whose sessions this server has ended, so that it refuses them at once.
    pub fn invalidate(&self, user: UserId) {
        let mut entries = self.0.write().unwrap_or_else(PoisonError::into_inner);
        entries.by_user.remove(&user);
        entries.invalidations += 1;
    }
}

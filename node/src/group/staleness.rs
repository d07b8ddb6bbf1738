//! Tracks a replica's staleness, so that followers can answer queries and report the age of the answer (P9).
//!
//! A follower can't tell by itself what the others have committed: it may be partitioned, or have been paused with old
//! messages waiting. So it asks the leader for a read index: the commit index, once a majority has confirmed the
//! leader. That index covers everything acknowledged before the request. Once the follower has applied it, the follower
//! is up to date as of the time of its request, measured by its own clock.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use rowlock_proto::v1;
use rowlock_raft_store::runtime::on_this_machine;
use tokio::time::Instant;

/// Consistency that a query requires, which decides which replicas may answer it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Consistency {
    /// Only the leader, with everything that was acknowledged before the query.
    Leader,
    /// Any replica whose staleness is below this bound.
    Within(Duration),
    /// Any replica, however stale.
    Any,
}

impl Consistency {
    pub(crate) fn of(query: &v1::Query) -> Self {
        match query.age_max_ms {
            _ if !query.stale => Self::Leader,
            Some(max_ms) => Self::Within(Duration::from_millis(max_ms.into())),
            None => Self::Any,
        }
    }

    /// Returns true if a replica with staleness `age` may answer. The comparison is strict: even a measured age of 0
    /// may predate the query.
    pub fn allows(self, age: Option<Duration>) -> bool {
        match self {
            Self::Leader => false,
            Self::Within(max) => age.is_some_and(|age| age < max),
            Self::Any => true,
        }
    }
}

/// The age of a replica's state.
#[derive(Debug, Default)]
pub struct Staleness {
    /// The latest time at which the replica is known to have been up to date. `None` before the first read index.
    current_at: Mutex<Option<Instant>>,
    /// End and result of the last refresh by [`Self::is_within`]. Locked while the next one runs.
    last_refresh: tokio::sync::Mutex<Option<(Instant, bool)>>,
}

impl Staleness {
    /// Notes that everything that was acknowledged before `as_of` is applied here.
    pub fn renew(&self, as_of: Instant) {
        let mut known = self.current_at.lock().unwrap_or_else(PoisonError::into_inner);
        *known = (*known).max(Some(as_of));
    }

    pub fn age(&self) -> Option<Duration> {
        let known = *self.current_at.lock().unwrap_or_else(PoisonError::into_inner);
        known.map(|as_of| as_of.elapsed())
    }

    /// Returns true if the replica was up to date less than `age_max` ago, or else if `refresh` succeeds.
    ///
    /// Hundreds of feeds ask at the same moment, so callers share the refresh that is running. It may have begun before
    /// the call, so queries must not use this (P9).
    pub async fn is_within(
        self: &Arc<Self>,
        age_max: Duration,
        refresh: impl Future<Output = bool> + Send + 'static,
    ) -> bool {
        if self.is_recent(age_max) {
            return true;
        }

        // A feed is not polled while its watcher does not read. If it held the lock then, all other feeds would stop.
        let shared = Arc::clone(self).share_refresh(age_max, Instant::now(), refresh);
        tokio::spawn(on_this_machine(shared)).await.unwrap_or(false)
    }

    fn is_recent(&self, age_max: Duration) -> bool {
        Consistency::Within(age_max).allows(self.age())
    }

    async fn share_refresh(
        self: Arc<Self>,
        age_max: Duration,
        asked_at: Instant,
        refresh: impl Future<Output = bool>,
    ) -> bool {
        let mut last_refresh = self.last_refresh.lock().await;
        if self.is_recent(age_max) {
            return true;
        }
        if let Some((ended_at, has_succeeded)) = *last_refresh
            && ended_at > asked_at
        {
            return has_succeeded;
        }

        let has_succeeded = refresh.await;
        *last_refresh = Some((Instant::now(), has_succeeded));
        has_succeeded
    }
}

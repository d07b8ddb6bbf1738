//! Measures how long a request waits for the cluster and for its payment provider.
//!
//! Invariant: each moment counts once, however many calls are open, so the parts never exceed the request's duration.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

tokio::task_local! {
    static CURRENT: Timing;
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Service {
    Cluster,
    Provider,
}

/// The waits of one request. Clones share them.
#[derive(Clone, Debug)]
pub struct Timing(Arc<Mutex<State>>);

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Waited {
    pub cluster: Duration,
    pub provider: Duration,
    /// The last reason for which the cluster could not answer.
    pub cluster_error: Option<String>,
}

#[derive(Debug)]
struct State {
    waited: Waited,
    /// `waited` is complete up to this time.
    counted_until: Instant,
    cluster_calls: u32,
    provider_calls: u32,
}

impl State {
    fn count_until_now(&mut self) {
        let now = Instant::now();
        let passed = now - std::mem::replace(&mut self.counted_until, now);

        // A provider is the slower of the two as a rule, so it gets the time in which both are called.
        if self.provider_calls > 0 {
            self.waited.provider += passed;
        } else if self.cluster_calls > 0 {
            self.waited.cluster += passed;
        }
    }

    const fn open_calls(&mut self, service: Service) -> &mut u32 {
        match service {
            Service::Cluster => &mut self.cluster_calls,
            Service::Provider => &mut self.provider_calls,
        }
    }
}

impl Timing {
    pub fn starting_at(start: Instant) -> Self {
        let waited = Waited::default();
        let state = State { waited, counted_until: start, cluster_calls: 0, provider_calls: 0 };
        Self(Arc::new(Mutex::new(state)))
    }

    /// Returns the timing in whose scope the caller runs. Outside of a request, that is a new one which nobody reads.
    pub fn current() -> Self {
        CURRENT.try_with(Self::clone).unwrap_or_else(|_| Self::starting_at(Instant::now()))
    }

    /// Counts the waits of `work`, but not those of the tasks that it spawns.
    pub fn scope<F: Future>(self, work: F) -> impl Future<Output = F::Output> {
        CURRENT.scope(self, work)
    }

    /// Returns the waits so far, including those that have not ended.
    pub fn waited(&self) -> Waited {
        let mut state = self.lock();
        state.count_until_now();
        state.waited.clone()
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// An open call. It ends when this is dropped, so a call that is abandoned counts too.
#[derive(Debug)]
pub struct Wait {
    timing: Timing,
    service: Service,
}

impl Drop for Wait {
    fn drop(&mut self) {
        let mut state = self.timing.lock();
        state.count_until_now();
        *state.open_calls(self.service) -= 1;
    }
}

/// Begins a wait of the current request. Returns `None` outside of a request.
#[must_use]
pub fn wait_for(service: Service) -> Option<Wait> {
    let timing = CURRENT.try_with(Timing::clone).ok()?;
    {
        let mut state = timing.lock();
        state.count_until_now();
        *state.open_calls(service) += 1;
    }
    Some(Wait { timing, service })
}

/// Keeps the reason for the current request's log line, if there is a request.
pub fn record_cluster_error(reason: String) {
    CURRENT.try_with(|timing| timing.lock().waited.cluster_error = Some(reason)).ok();
}

#[cfg(test)]
mod tests {
    use tokio::time::{sleep, timeout};

    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    async fn call(service: Service, seconds: u32) {
        let _wait = wait_for(service);
        sleep(SECOND * seconds).await;
    }

    async fn measure(work: impl Future<Output = ()>) -> [u64; 2] {
        let timing = Timing::starting_at(Instant::now());
        timing.clone().scope(work).await;

        let Waited { cluster, provider, .. } = timing.waited();
        [cluster.as_secs(), provider.as_secs()]
    }

    #[tokio::test(start_paused = true)]
    async fn concurrent_calls_count_once_and_other_work_not_at_all() {
        let work = async {
            tokio::join!(call(Service::Cluster, 2), call(Service::Cluster, 3));
            sleep(10 * SECOND).await;
            tokio::join!(call(Service::Cluster, 5), call(Service::Provider, 4));
        };
        assert_eq!(measure(work).await, [4, 4]);
    }

    #[tokio::test(start_paused = true)]
    async fn abandoned_call_counts_until_it_is_dropped() {
        let work = async {
            timeout(2 * SECOND, call(Service::Cluster, 60)).await.unwrap_err();
            sleep(10 * SECOND).await;
        };
        assert_eq!(measure(work).await, [2, 0]);
    }
}

//! Lets a follower acknowledge an append before it applies the previous entry.
//!
//! Under load, the commit of an entry arrives with the next entry. Nobody waits for a follower's apply, but the leader
//! waits for its acknowledgement, and the two need the same thread. So an apply that would outlast the sync waits until
//! the acknowledgement is sent. That is also when it least delays the groups that this node leads: a sync has just
//! ended, so whatever they have queued for the disk needs a whole sync more. Tasks that are ready then still run first.
//!
//! Only the time of an apply changes. Reads are checked against the applied index, so none becomes stale. The code
//! handles these cases:
//! - The disk hangs, so no acknowledgement comes: apply goes on after `WAIT_MAX`.
//! - The connection ends: its [`Unacknowledged`] is dropped, as after an acknowledgement.
//! - A reader waits for the entry, or begins to meanwhile: apply goes on at once.
//! - The follower lags, so some append is always in flight: only the entry right before the newest one waits, and no
//!   backlog forms.

use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::Poll;
use std::time::Duration;

use futures_util::task::AtomicWaker;
use tokio::time::{Instant, Sleep};

const WAIT_MAX: Duration = Duration::from_millis(5);
/// No entry comes before the first, so index 0 defers nothing.
const NONE: u64 = 0;

/// The state that decides if one group's apply is deferred. The waker orders all accesses.
#[derive(Debug, Default)]
pub(crate) struct Deferral {
    /// Last index of the newest append, until it is acknowledged.
    unacknowledged: AtomicU64,
    /// One more than the greatest index that a reader has waited for.
    wanted_next: AtomicU64,
    apply: AtomicWaker,
    /// Number of applies that have waited.
    pub(crate) waits: AtomicU64,
}

/// An append that is not acknowledged yet. The entry before it is applied when this is dropped.
#[derive(Debug)]
pub struct Unacknowledged {
    deferral: Arc<Deferral>,
    index: u64,
}

impl Drop for Unacknowledged {
    fn drop(&mut self) {
        let Deferral { unacknowledged, apply, .. } = &*self.deferral;
        let relaxed = Ordering::Relaxed;

        // A newer append may have replaced the index, and must stay unacknowledged.
        if unacknowledged.compare_exchange(self.index, NONE, relaxed, relaxed).is_ok() {
            apply.wake();
        }
    }
}

impl Deferral {
    /// Notes the arrival of an append that ends at `index`.
    pub(crate) fn begin(self: &Arc<Self>, index: u64) -> Unacknowledged {
        self.unacknowledged.store(index, Ordering::Relaxed);
        self.apply.wake();
        Unacknowledged { deferral: Arc::clone(self), index }
    }

    /// Notes that a reader waits for the entries up to `index`.
    pub(crate) fn want(&self, index: u64) {
        self.wanted_next.fetch_max(index.saturating_add(1), Ordering::Relaxed);
        self.apply.wake();
    }

    fn defers(&self, first: u64, last: u64) -> bool {
        self.unacknowledged.load(Ordering::Relaxed) == last + 1
            && self.wanted_next.load(Ordering::Relaxed) <= first
    }

    /// Waits until the entries from `first` to `last` are due. The caller keeps `timer` between calls: postponing a
    /// timer is free, but setting a new one that is the runtime's earliest costs a system call.
    pub(crate) async fn wait(&self, first: u64, last: u64, timer: &mut Option<Pin<Box<Sleep>>>) {
        if !self.defers(first, last) {
            return;
        }
        self.waits.fetch_add(1, Ordering::Relaxed);

        let until = Instant::now() + WAIT_MAX;
        let timer = timer.get_or_insert_with(|| Box::pin(tokio::time::sleep_until(until)));
        timer.as_mut().reset(until);

        poll_fn(|context| {
            // The waker is registered before the check, so that no wake-up is lost in between.
            self.apply.register(context.waker());
            if self.defers(first, last) { timer.as_mut().poll(context) } else { Poll::Ready(()) }
        })
        .await;

        // Tasks that are ready run before the apply occupies the thread.
        tokio::task::yield_now().await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MOMENT: Duration = Duration::from_millis(1);

    /// Returns how long entries 6 and 7 wait for the append of `index`, if `event` happens after a moment.
    async fn waited(
        index: u64,
        event: impl FnOnce(&Arc<Deferral>, &mut Vec<Unacknowledged>),
    ) -> Duration {
        let (deferral, began) = (Arc::<Deferral>::default(), Instant::now());
        let mut appends = vec![deferral.begin(index)];
        let waiting = Arc::clone(&deferral);
        let apply = tokio::spawn(async move {
            waiting.wait(6, 7, &mut None).await;
            began.elapsed()
        });
        tokio::time::sleep(MOMENT).await;
        event(&deferral, &mut appends);
        apply.await.unwrap()
    }

    #[tokio::test(start_paused = true)]
    async fn apply_waits_for_the_acknowledgement_but_not_for_a_hung_disk() {
        assert_eq!(waited(8, |_, appends| appends.clear()).await, MOMENT);
        assert_eq!(waited(8, |_, _| ()).await, WAIT_MAX);
    }

    #[tokio::test(start_paused = true)]
    async fn reader_of_a_deferred_entry_ends_the_wait() {
        assert_eq!(waited(8, |deferral, _| deferral.want(6)).await, MOMENT);
        assert_eq!(waited(8, |deferral, _| deferral.want(5)).await, WAIT_MAX, "applied already");
        let deferral = Arc::<Deferral>::default();
        deferral.want(7);
        let _append = deferral.begin(8);
        assert!(!deferral.defers(7, 7), "the reader came before the commit");
    }

    #[tokio::test(start_paused = true)]
    async fn follower_that_lags_does_not_wait() {
        assert_eq!(waited(9, |_, _| ()).await, Duration::ZERO);
        assert_eq!(waited(8, |deferral, appends| appends.push(deferral.begin(9))).await, MOMENT);
    }
}

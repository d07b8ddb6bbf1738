//! A watch channel that wakes its receivers in the order in which they began to wait.
//!
//! Tokio's wakes them in a random order, so a simulated seed would not repeat if a channel has several. It also locks
//! eight lists of waiters for each change. Raft uses this channel too, as [`OrderedWatch`].

use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard};

use openraft_rt::watch::{RecvError, SendError};
use openraft_rt::{OptionalSend, OptionalSync, Watch, WatchReceiver, WatchSender};
use tokio::sync::Notify;

#[derive(Debug)]
struct Shared<T> {
    value: RwLock<T>,
    /// Counts the changes. It is raised only under the write lock, so a reader gets the version of its value.
    version: AtomicU64,
    senders: AtomicUsize,
    receivers: AtomicUsize,
    waiters: Notify,
}

impl<T> Shared<T> {
    fn read(&self) -> RwLockReadGuard<'_, T> {
        self.value.read().unwrap_or_else(PoisonError::into_inner)
    }

    fn version(&self) -> u64 {
        self.version.load(Ordering::SeqCst)
    }
}

/// Like [`tokio::sync::watch::Sender`].
#[derive(Debug)]
pub struct Sender<T>(Arc<Shared<T>>);

impl<T> Clone for Sender<T> {
    fn clone(&self) -> Self {
        self.0.senders.fetch_add(1, Ordering::SeqCst);
        Self(Arc::clone(&self.0))
    }
}

impl<T> Drop for Sender<T> {
    fn drop(&mut self) {
        if self.0.senders.fetch_sub(1, Ordering::SeqCst) == 1 {
            self.0.waiters.notify_waiters();
        }
    }
}

impl<T> Sender<T> {
    pub fn new(value: T) -> Self {
        Self(Arc::new(Shared {
            value: RwLock::new(value),
            version: AtomicU64::new(0),
            senders: AtomicUsize::new(1),
            receivers: AtomicUsize::new(0),
            waiters: Notify::new(),
        }))
    }

    pub fn borrow(&self) -> RwLockReadGuard<'_, T> {
        self.0.read()
    }

    pub fn send_replace(&self, mut value: T) {
        // The old value is dropped after the lock is released.
        self.modify(|current| {
            std::mem::swap(current, &mut value);
            true
        });
    }

    pub fn subscribe(&self) -> Receiver<T> {
        Receiver::new(&self.0, self.0.version())
    }

    /// Wakes the receivers if `modify` returns true, and returns the same.
    fn modify(&self, modify: impl FnOnce(&mut T) -> bool) -> bool {
        let mut value = self.0.value.write().unwrap_or_else(PoisonError::into_inner);
        if !modify(&mut value) {
            return false;
        }
        self.0.version.fetch_add(1, Ordering::SeqCst);
        drop(value);

        self.0.waiters.notify_waiters();
        true
    }
}

/// Like [`tokio::sync::watch::Receiver`].
#[derive(Debug)]
pub struct Receiver<T> {
    shared: Arc<Shared<T>>,
    seen_version: u64,
}

impl<T> Clone for Receiver<T> {
    fn clone(&self) -> Self {
        Self::new(&self.shared, self.seen_version)
    }
}

impl<T> Drop for Receiver<T> {
    fn drop(&mut self) {
        self.shared.receivers.fetch_sub(1, Ordering::SeqCst);
    }
}

impl<T> Receiver<T> {
    fn new(shared: &Arc<Shared<T>>, seen_version: u64) -> Self {
        shared.receivers.fetch_add(1, Ordering::SeqCst);
        Self { shared: Arc::clone(shared), seen_version }
    }

    pub fn borrow(&self) -> RwLockReadGuard<'_, T> {
        self.shared.read()
    }

    pub fn borrow_and_update(&mut self) -> RwLockReadGuard<'_, T> {
        let value = self.shared.read();
        self.seen_version = self.shared.version();
        value
    }

    pub fn mark_changed(&mut self) {
        self.seen_version = self.seen_version.wrapping_sub(1);
    }

    /// Waits for a value that was not seen yet. Fails once all senders are dropped. Safe to cancel.
    pub async fn changed(&mut self) -> Result<(), RecvError> {
        loop {
            // This gets all notifications from now on, even before it is polled.
            let notified = self.shared.waiters.notified();
            let is_closed = self.shared.senders.load(Ordering::SeqCst) == 0;
            if is_closed || self.shared.version() != self.seen_version {
                break;
            }
            notified.await;
        }

        // A receiver that always finds a change must still let other tasks run.
        tokio::task::consume_budget().await;

        let last_seen = std::mem::replace(&mut self.seen_version, self.shared.version());
        if last_seen == self.seen_version { Err(RecvError(())) } else { Ok(()) }
    }

    /// Waits until the value meets a condition. Fails if the sender is dropped before.
    pub async fn wait_for(&mut self, is_met: impl Fn(&T) -> bool) -> Result<(), RecvError> {
        while !is_met(&self.borrow_and_update()) {
            self.changed().await?;
        }
        Ok(())
    }
}

/// This channel, as openraft's runtime names it.
#[derive(Debug)]
pub struct OrderedWatch;

impl Watch for OrderedWatch {
    type Sender<T: OptionalSend + OptionalSync> = Sender<T>;
    type Receiver<T: OptionalSend + OptionalSync> = Receiver<T>;
    type Ref<'a, T: OptionalSend + 'a> = RwLockReadGuard<'a, T>;

    fn channel<T: OptionalSend + OptionalSync>(value: T) -> (Sender<T>, Receiver<T>) {
        let sender = Sender::new(value);
        let receiver = sender.subscribe();
        (sender, receiver)
    }
}

impl<T: OptionalSend + OptionalSync> WatchSender<OrderedWatch, T> for Sender<T> {
    fn send(&self, value: T) -> Result<(), SendError<T>> {
        if self.0.receivers.load(Ordering::SeqCst) == 0 {
            return Err(SendError(value));
        }
        self.send_replace(value);
        Ok(())
    }

    fn send_if_modified<F: FnOnce(&mut T) -> bool>(&self, modify: F) -> bool {
        self.modify(modify)
    }

    fn borrow_watched(&self) -> RwLockReadGuard<'_, T> {
        self.borrow()
    }

    fn subscribe(&self) -> Receiver<T> {
        Self::subscribe(self)
    }
}

impl<T: OptionalSend + OptionalSync> WatchReceiver<OrderedWatch, T> for Receiver<T> {
    fn changed(&mut self) -> impl Future<Output = Result<(), RecvError>> + Send {
        Self::changed(self)
    }

    fn borrow_watched(&self) -> RwLockReadGuard<'_, T> {
        self.borrow()
    }

    fn borrow_and_update(&mut self) -> RwLockReadGuard<'_, T> {
        Self::borrow_and_update(self)
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;
    use std::sync::mpsc;
    use std::task::{Context, Poll, Wake, Waker};

    use super::*;

    struct Numbered(usize, mpsc::Sender<usize>);

    impl Wake for Numbered {
        fn wake(self: Arc<Self>) {
            self.1.send(self.0).unwrap();
        }
    }

    #[test]
    fn receivers_wake_in_the_order_in_which_they_began_to_wait() {
        let (sender, (wakes, woken)) = (Sender::new(0), mpsc::channel());
        let mut receivers = Vec::from_iter((0..100).map(|_| sender.subscribe()));
        let mut waits = Vec::from_iter(receivers.iter_mut().map(|it| Box::pin(it.changed())));
        for (number, wait) in waits.iter_mut().enumerate() {
            let waker = Waker::from(Arc::new(Numbered(number, wakes.clone())));
            assert!(wait.as_mut().poll(&mut Context::from_waker(&waker)).is_pending());
        }
        sender.send_replace(1);
        assert_eq!(Vec::from_iter(woken.try_iter()), Vec::from_iter(0..100));
    }

    #[test]
    fn channel_closes_and_wakes_its_receiver_when_the_last_sender_is_dropped() {
        let (first, mut receiver) = OrderedWatch::channel(0);
        let second = first.clone();
        let (wakes, woken) = mpsc::channel();
        let waker = Waker::from(Arc::new(Numbered(0, wakes)));
        let mut context = Context::from_waker(&waker);
        let mut changed = pin!(receiver.changed());

        drop(first);
        assert!(changed.as_mut().poll(&mut context).is_pending());

        drop(second);
        assert_eq!(woken.try_iter().count(), 1);
        assert!(matches!(changed.poll(&mut context), Poll::Ready(Err(_))));
    }

    #[test]
    fn wait_for_a_condition_ends_when_it_is_met_or_the_sender_is_dropped() {
        let (sender, mut context) = (Sender::new(0), Context::from_waker(Waker::noop()));
        let (mut first, mut second) = (sender.subscribe(), sender.subscribe());
        let mut two = pin!(first.wait_for(|&value| value >= 2));
        let mut three = pin!(second.wait_for(|&value| value >= 3));
        sender.send_replace(1);
        assert!(two.as_mut().poll(&mut context).is_pending());
        assert!(three.as_mut().poll(&mut context).is_pending());
        sender.send_replace(2);
        assert!(three.as_mut().poll(&mut context).is_pending());
        drop(sender);
        assert!(matches!(two.poll(&mut context), Poll::Ready(Ok(()))));
        assert!(matches!(three.poll(&mut context), Poll::Ready(Err(_))));
    }
}

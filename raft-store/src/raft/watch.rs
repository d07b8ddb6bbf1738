//! A watch channel that wakes its receivers in the order in which they began to wait.
//!
//! Tokio's wakes them in a random order, so a simulated seed would not repeat if a channel has several. Raft uses
//! this channel too, as [`OrderedWatch`].

use std::sync::Arc;

use openraft_rt::watch as raft_watch;
use openraft_rt::{OptionalSend, OptionalSync, Watch, WatchReceiver, WatchSender};
use tokio::sync::Notify;
use tokio::sync::watch::error::RecvError;
use tokio::sync::watch::{self, Ref};

/// Wakes all receivers when it is dropped.
#[derive(Debug, Default)]
struct Waiters(Arc<Notify>);

impl Drop for Waiters {
    fn drop(&mut self) {
        self.0.notify_waiters();
    }
}

/// Like [`watch::Sender`].
#[derive(Debug)]
pub struct Sender<T> {
    value: watch::Sender<T>,
    /// Dropped after the last sender's `value`, so that the receivers find the channel closed.
    waiters: Arc<Waiters>,
}

impl<T> Clone for Sender<T> {
    fn clone(&self) -> Self {
        Self { value: self.value.clone(), waiters: Arc::clone(&self.waiters) }
    }
}

impl<T> Sender<T> {
    pub fn new(value: T) -> Self {
        Self { value: watch::Sender::new(value), waiters: Arc::default() }
    }

    pub fn borrow(&self) -> Ref<'_, T> {
        self.value.borrow()
    }

    pub fn send_replace(&self, value: T) {
        self.value.send_replace(value);
        self.waiters.0.notify_waiters();
    }

    pub fn subscribe(&self) -> Receiver<T> {
        Receiver { value: self.value.subscribe(), waiters: Arc::clone(&self.waiters.0) }
    }
}

/// Like [`watch::Receiver`].
#[derive(Debug)]
pub struct Receiver<T> {
    value: watch::Receiver<T>,
    waiters: Arc<Notify>,
}

impl<T> Clone for Receiver<T> {
    fn clone(&self) -> Self {
        Self { value: self.value.clone(), waiters: Arc::clone(&self.waiters) }
    }
}

impl<T> Receiver<T> {
    pub fn borrow(&self) -> Ref<'_, T> {
        self.value.borrow()
    }

    pub fn borrow_and_update(&mut self) -> Ref<'_, T> {
        self.value.borrow_and_update()
    }

    pub fn mark_changed(&mut self) {
        self.value.mark_changed();
    }

    /// Waits for a value that was not seen yet. Fails once all senders are dropped.
    pub async fn changed(&mut self) -> Result<(), RecvError> {
        loop {
            // This gets all notifications from now on, even before it is polled.
            let notified = self.waiters.notified();
            let is_unchanged = matches!(self.value.has_changed(), Ok(false));
            if !is_unchanged {
                return self.value.changed().await;
            }
            notified.await;
        }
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
    type Ref<'a, T: OptionalSend + 'a> = Ref<'a, T>;

    fn channel<T: OptionalSend + OptionalSync>(value: T) -> (Sender<T>, Receiver<T>) {
        let sender = Sender::new(value);
        let receiver = sender.subscribe();
        (sender, receiver)
    }
}

impl<T: OptionalSend + OptionalSync> WatchSender<OrderedWatch, T> for Sender<T> {
    fn send(&self, value: T) -> Result<(), raft_watch::SendError<T>> {
        self.value.send(value).map_err(|unsent| raft_watch::SendError(unsent.0))?;
        self.waiters.0.notify_waiters();
        Ok(())
    }

    fn send_if_modified<F: FnOnce(&mut T) -> bool>(&self, modify: F) -> bool {
        let is_modified = self.value.send_if_modified(modify);
        if is_modified {
            self.waiters.0.notify_waiters();
        }
        is_modified
    }

    fn borrow_watched(&self) -> Ref<'_, T> {
        self.borrow()
    }

    fn subscribe(&self) -> Receiver<T> {
        Self::subscribe(self)
    }
}

impl<T: OptionalSend + OptionalSync> WatchReceiver<OrderedWatch, T> for Receiver<T> {
    async fn changed(&mut self) -> Result<(), raft_watch::RecvError> {
        Self::changed(self).await.map_err(|_| raft_watch::RecvError(()))
    }

    fn borrow_watched(&self) -> Ref<'_, T> {
        self.borrow()
    }

    fn borrow_and_update(&mut self) -> Ref<'_, T> {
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

//! Lets one task at a time read a booking and send a notification about it.
//!
//! Lanes work at the same time. Without a lock, an email about a new date could be written with the old codes, and then
//! leave after the email with the new ones.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError, Weak};

use rowlock_client::types::BookingId;
use tokio::sync::OwnedMutexGuard;

type Lock = tokio::sync::Mutex<()>;

/// Has a lock for each booking whose notification is under way, which are a few windows at most.
#[derive(Debug, Default)]
pub(super) struct BookingLocks(Mutex<BTreeMap<BookingId, Weak<Lock>>>);

impl BookingLocks {
    pub(super) async fn lock(&self, booking: BookingId) -> OwnedMutexGuard<()> {
        self.find_or_add(booking).lock_owned().await
    }

    fn find_or_add(&self, booking: BookingId) -> Arc<Lock> {
        let mut locks = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        locks.retain(|_, lock| lock.strong_count() > 0);

        let lock = locks.get(&booking).and_then(Weak::upgrade).unwrap_or_default();
        locks.insert(booking, Arc::downgrade(&lock));
        lock
    }
}

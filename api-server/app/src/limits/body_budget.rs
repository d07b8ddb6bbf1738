//! One budget of memory for all large request bodies. A body's bytes are reserved before it is read, and released when
//! its request ends.
//!
//! The code handles these failures:
//! - An organisation leaves many uploads unfinished: it fills only its share, and the rest wait unread.
//! - Many organisations do so with the largest bodies: room remains for a picture or an ordinary import.
//! - Callers who manage nothing do so, with any number of accounts: together they have one share.
//! - A body never ends, or its client leaves: reading it fails, at the latest with the request's timeout.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use api_base::problem::Problem;
use rowlock_client::types::{OrganisationId, UserId};
use rowlock_proto::ErrorCode;
use tokio::sync::Notify;

const BYTES_MAX: usize = 128 << 20;
const SHARE_BYTES_MAX: usize = 40 << 20;
/// The part of their common share that one caller who manages nothing can take.
const VISITOR_BYTES_MAX: usize = 8 << 20;
/// The part of the budget that only bodies up to this size can use.
const SPARE_BYTES: usize = 16 << 20;
/// Leaves most of a request's time for its upload.
const WAIT_MAX: Duration = Duration::from_secs(10);

/// The party to whose share a body counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sender {
    Organisation(OrganisationId),
    /// A manager who acts for no organisation.
    Organiser(UserId),
    User(UserId),
    /// All callers of this route who have no token. Thus guests can't keep a provider's webhooks out.
    Anonymous(&'static str),
}

impl Sender {
    const fn is_visitor(self) -> bool {
        matches!(self, Self::User(_) | Self::Anonymous(_))
    }
}

#[derive(Debug, Default)]
pub struct BodyBudget {
    reserved: Mutex<Vec<(Sender, usize)>>,
    released: Notify,
}

/// Reserved bytes, which are released when this is dropped.
#[derive(Debug)]
pub struct Reservation {
    budget: Arc<BodyBudget>,
    entry: (Sender, usize),
}

impl BodyBudget {
    /// Waits for room. There is no queue, so a body that does not fit delays no other.
    pub async fn reserve(
        self: &Arc<Self>,
        sender: Sender,
        bytes: usize,
    ) -> Result<Reservation, Problem> {
        let waiting = async {
            loop {
                let released = self.released.notified();
                if let Some(reservation) = self.try_reserve(sender, bytes) {
                    return reservation;
                }
                released.await;
            }
        };
        let busy =
            "too many large requests are in progress; send them one at a time, or try again later";
        tokio::time::timeout(WAIT_MAX, waiting)
            .await
            .map_err(|_| Problem::new(ErrorCode::Overloaded, busy))
    }

    fn try_reserve(self: &Arc<Self>, sender: Sender, bytes: usize) -> Option<Reservation> {
        let mut reserved = self.lock();
        let fits = |max: usize, counts: &dyn Fn(Sender) -> bool| {
            reserved.iter().filter(|it| counts(it.0)).map(|it| it.1).sum::<usize>() + bytes <= max
        };
        let fits_share = if sender.is_visitor() {
            fits(VISITOR_BYTES_MAX, &|it| it == sender)
                && fits(SHARE_BYTES_MAX, &Sender::is_visitor)
        } else {
            fits(SHARE_BYTES_MAX, &|it| it == sender)
        };
        let spare = if bytes > SPARE_BYTES { SPARE_BYTES } else { 0 };
        (fits_share && fits(BYTES_MAX - spare, &|_| true)).then(|| {
            reserved.push((sender, bytes));
            Reservation { budget: Arc::clone(self), entry: (sender, bytes) }
        })
    }

    fn lock(&self) -> MutexGuard<'_, Vec<(Sender, usize)>> {
        self.reserved.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        let mut reserved = self.budget.lock();
        if let Some(at) = reserved.iter().position(|it| *it == self.entry) {
            reserved.swap_remove(at);
        }
        drop(reserved);
        self.budget.released.notify_waiters();
    }
}

//! Broadcasters of live updates: one for the seats of each event that has viewers, and one for its waiting room.

pub mod message;
pub mod seats;
pub mod waiting_room;

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};

use api_base::problem::Problem;
use rowlock_client::terms::TermsChange;
use rowlock_client::types::{ChangeKind, EventId, SeatsReturned};
use rowlock_proto::ErrorCode;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use self::seats::SeatBroadcaster;
use self::waiting_room::WaitingRoomBroadcaster;

/// Limit of events that have a broadcaster at once.
const EVENTS_MAX: usize = 1_000;
/// Limit of concurrent viewers. Each may occupy a connection, so the limit leaves connections for buyers.
pub const VIEWERS_MAX: usize = 8_000;

/// The broadcaster of each event that has viewers.
#[derive(Debug)]
pub struct Registry<T>(Mutex<HashMap<EventId, Arc<T>>>);

impl<T> Default for Registry<T> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<T> Registry<T> {
    fn with_locked<R>(&self, act: impl FnOnce(&mut HashMap<EventId, Arc<T>>) -> R) -> R {
        act(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }

    fn get(&self, event: EventId) -> Option<Arc<T>> {
        self.with_locked(|by_event| by_event.get(&event).cloned())
    }

    fn all(&self) -> Vec<Arc<T>> {
        self.with_locked(|by_event| by_event.values().cloned().collect())
    }

    /// Subscribes to an event. Also returns the event's broadcaster if this call created it, in which case the caller
    /// must start its refresh loop. Returns `None` if `EVENTS_MAX` other events have a broadcaster.
    pub fn subscribe<L>(
        &self,
        event: EventId,
        new: impl FnOnce() -> T,
        subscribe: impl FnOnce(&Arc<T>) -> L,
    ) -> Option<(L, Option<Arc<T>>)> {
        self.with_locked(|by_event| {
            if let Some(existing) = by_event.get(&event) {
                return Some((subscribe(existing), None));
            }
            if by_event.len() >= EVENTS_MAX {
                return None;
            }
            let new = Arc::new(new());
            by_event.insert(event, Arc::clone(&new));
            Some((subscribe(&new), Some(new)))
        })
    }

    /// Removes an event's broadcaster if it has no subscribers.
    pub fn remove_if_idle(&self, event: EventId, is_idle: impl FnOnce() -> bool) -> bool {
        // Checked under the lock that `subscribe` takes, so that no viewer joins a removed broadcaster.
        self.with_locked(|by_event| {
            let idle = is_idle();
            if idle {
                by_event.remove(&event);
            }
            idle
        })
    }
}

/// All broadcasters of this server.
#[derive(Debug)]
pub struct Broadcasters {
    pub seats: Registry<SeatBroadcaster>,
    pub waiting_rooms: Registry<WaitingRoomBroadcaster>,
    viewers: Arc<Semaphore>,
}

impl Default for Broadcasters {
    fn default() -> Self {
        let viewers = Arc::new(Semaphore::new(VIEWERS_MAX));
        Self { seats: Registry::default(), waiting_rooms: Registry::default(), viewers }
    }
}

impl Broadcasters {
    /// Returns the number of open streams.
    pub fn open_streams(&self) -> usize {
        VIEWERS_MAX.saturating_sub(self.viewers.available_permits())
    }

    /// True if this event's waiting room has subscribers on this server.
    pub fn has_waiting_room(&self, event: EventId) -> bool {
        self.waiting_rooms.get(event).is_some()
    }

    pub(crate) fn acquire_viewer_permit(&self) -> Result<OwnedSemaphorePermit, Problem> {
        Arc::clone(&self.viewers).try_acquire_owned().map_err(|_| too_many_viewers())
    }

    /// Notifies the broadcaster that the seats of this event may have changed at `revision`.
    fn mark_changed(&self, event: EventId, revision: u64) {
        if let Some(broadcaster) = self.seats.get(event) {
            broadcaster.mark_changed(revision);
        }
    }

    /// Notifies all broadcasters that they may have missed changes.
    pub(crate) fn mark_all_dirty(&self) {
        self.seats.all().iter().for_each(|broadcaster| broadcaster.mark_dirty());
        self.waiting_rooms.all().iter().for_each(|room| room.mark_dirty());
    }

    /// Handles a change from the feed.
    #[deny(clippy::wildcard_enum_match_arm, reason = "a new kind of change must be decided here")]
    pub fn observe(&self, revision: u64, kind: &ChangeKind) {
        match kind {
            ChangeKind::EventChanged { event, .. }
            | ChangeKind::SeatsHeld { event, .. }
            | ChangeKind::SeatsSold { event, .. }
            | ChangeKind::PlacesChanged { event, .. }
            | ChangeKind::SeatsBlocked { event, .. }
            | ChangeKind::SeatsUnblocked { event, .. }
            | ChangeKind::PlacesBlocked { event, .. }
            | ChangeKind::SeatsReturned(SeatsReturned { event, .. })
            | ChangeKind::Terms {
                event,
                change:
                    TermsChange::ChannelPut(_)
                    | TermsChange::SeatsKept { .. }
                    | TermsChange::SeatsFreed(_)
                    | TermsChange::ChannelReleased(_),
            } => self.mark_changed(*event, revision),
            ChangeKind::HoldsExpired(holds) => {
                holds.iter().for_each(|hold| self.mark_changed(hold.event, revision))
            }
            ChangeKind::Queue { event, change } => {
                if let Some(room) = self.waiting_rooms.get(*event) {
                    room.observe(change);
                }
            }
            // These changes either affect no seats, or come with a separate change that reports their effect on the
            // seats.
            ChangeKind::PaymentStarted { .. }
            | ChangeKind::IntentAttached { .. }
            | ChangeKind::PaymentFailed { .. }
            | ChangeKind::RefundOwed { .. }
            | ChangeKind::PlacesRefunded { .. }
            | ChangeKind::RefundSettled { .. }
            | ChangeKind::HoldExtended { .. }
            | ChangeKind::TicketTransferred { .. }
            | ChangeKind::TicketRedeemed { .. }
            | ChangeKind::TicketUnredeemed { .. }
            | ChangeKind::TicketVoided { .. }
            | ChangeKind::ScanConflict { .. }
            | ChangeKind::VenuePut { .. }
            | ChangeKind::UserChanged { .. }
            | ChangeKind::Organisation(_)
            | ChangeKind::SeatMapSealed { .. }
            | ChangeKind::Waitlist { .. }
            | ChangeKind::Terms { .. }
            | ChangeKind::Money { .. }
            | ChangeKind::Consumer { .. }
            | ChangeKind::Other => {}
            _ => {}
        }
    }
}

pub(crate) fn too_many_viewers() -> Problem {
    Problem::new(ErrorCode::Overloaded, "this server has too many open live streams; retry later")
}

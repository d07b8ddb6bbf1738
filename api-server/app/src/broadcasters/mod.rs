//! Everything that is followed on this server: a board for the seats of each event, and a line for its queue.

pub mod message;
pub mod seats;
pub(crate) mod waiting_room;

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};

use api_base::problem::Problem;
use rowlock_client::terms::TermsChange;
use rowlock_client::types::{ChangeKind, EventId, SeatsReturned};
use rowlock_proto::ErrorCode;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use self::seats::SeatBroadcaster;
use self::waiting_room::WaitingRoomBroadcaster;
use crate::http::serve::CONNECTIONS_MAX;

/// Limit of events that are followed at once.
const EVENTS_MAX: usize = 1_000;
/// Largest number of viewers at once. Each may keep a connection, and buyers need connections too.
const VIEWERS_MAX: usize = 8_000;
const _: () = assert!(VIEWERS_MAX < CONNECTIONS_MAX as usize);

/// State of each event that has viewers.
#[derive(Debug)]
pub struct Registry<T>(Mutex<HashMap<EventId, Arc<T>>>);

impl<T> Default for Registry<T> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<T> Registry<T> {
    fn with<R>(&self, act: impl FnOnce(&mut HashMap<EventId, Arc<T>>) -> R) -> R {
        act(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }

    fn get(&self, event: EventId) -> Option<Arc<T>> {
        self.with(|kept| kept.get(&event).cloned())
    }

    fn all(&self) -> Vec<Arc<T>> {
        self.with(|kept| kept.values().cloned().collect())
    }

    /// Adds a viewer of an event. Also returns what is kept for the event, if it is new and has to be kept up to date
    /// from now on. `None`: there is no room for one more event.
    pub fn subscribe<L>(
        &self,
        event: EventId,
        new: impl FnOnce() -> T,
        look: impl FnOnce(&Arc<T>) -> L,
    ) -> Option<(L, Option<Arc<T>>)> {
        self.with(|kept| {
            if let Some(known) = kept.get(&event) {
                return Some((look(known), None));
            }
            if kept.len() >= EVENTS_MAX {
                return None;
            }
            let new = Arc::new(new());
            kept.insert(event, Arc::clone(&new));
            Some((look(&new), Some(new)))
        })
    }

    /// Drops what is kept for an event if nobody follows it.
    pub fn remove_if_idle(&self, event: EventId, is_idle: impl FnOnce() -> bool) -> bool {
        // Checked under the lock that new viewers take.
        self.with(|kept| {
            let idle = is_idle();
            if idle {
                kept.remove(&event);
            }
            idle
        })
    }
}

/// All boards and lines of this server.
#[derive(Debug)]
pub struct Broadcasters {
    pub seats: Registry<SeatBroadcaster>,
    pub waiting_rooms: Registry<WaitingRoomBroadcaster>,
    viewers: Arc<Semaphore>,
}

impl Default for Broadcasters {
    fn default() -> Self {
        let lookers = Arc::new(Semaphore::new(VIEWERS_MAX));
        Self { seats: Registry::default(), waiting_rooms: Registry::default(), viewers: lookers }
    }
}

impl Broadcasters {
    /// Returns the number of connections that follow anything now.
    pub fn open_streams(&self) -> usize {
        VIEWERS_MAX.saturating_sub(self.viewers.available_permits())
    }

    /// True if somebody follows the queue of this event here.
    pub fn has_waiting_room(&self, event: EventId) -> bool {
        self.waiting_rooms.get(event).is_some()
    }

    pub(crate) fn permit(&self) -> Result<OwnedSemaphorePermit, Problem> {
        Arc::clone(&self.viewers).try_acquire_owned().map_err(|_| too_many_viewers())
    }

    /// Tells the board that the seats of this event may have changed.
    fn mark_dirty(&self, event: EventId) {
        if let Some(board) = self.seats.get(event) {
            board.mark_dirty();
        }
    }

    /// Tells all boards and lines that they may have missed changes.
    pub(crate) fn mark_all_dirty(&self) {
        self.seats.all().iter().for_each(|board| board.mark_dirty());
        self.waiting_rooms.all().iter().for_each(|line| line.mark_dirty());
    }

    /// Takes a change from the feed.
    pub(crate) fn observe(&self, kind: &ChangeKind) {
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
            } => self.mark_dirty(*event),
            ChangeKind::HoldsExpired(holds) => {
                holds.iter().for_each(|hold| self.mark_dirty(hold.event))
            }
            ChangeKind::Queue { event, change } => {
                if let Some(line) = self.waiting_rooms.get(*event) {
                    line.observe(change);
                }
            }
            // These change no seats, or a separate change says what they did to them.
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
        }
    }
}

pub(crate) fn too_many_viewers() -> Problem {
    Problem::new(ErrorCode::Overloaded, "too many clients follow events on this server")
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;

    /// Seats that are kept for a channel are blocked for all others.
    #[test]
    fn a_board_is_read_again_when_other_seats_are_kept() {
        let (boards, event) = (Broadcasters::default(), EventId(7));
        let ((), board) =
            boards.seats.subscribe(event, || SeatBroadcaster::new(event), |_| ()).unwrap();
        let board = board.unwrap();
        let presale = || "presale".to_owned();
        let is_read = [
            (TermsChange::ChannelPut(presale()), true),
            (TermsChange::SeatsKept { channel: presale(), seats: vec![1] }, true),
            (TermsChange::SeatsFreed(vec![1]), true),
            (TermsChange::ChannelReleased(presale()), true),
            (TermsChange::CodesRevoked(1), false),
        ];
        for (change, is_read) in is_read {
            let what = format!("{change:?}");
            boards.observe(&ChangeKind::Terms { event, change });
            assert_eq!(board.dirty.notified().now_or_never().is_some(), is_read, "{what}");
        }
    }
}

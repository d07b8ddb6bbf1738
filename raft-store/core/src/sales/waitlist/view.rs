//! Views of a waitlist for readers.

use rowlock_proto::BookingState;
use rowlock_types::waitlist::{WaitStanding, WaiterView};

use crate::clock::Clock;
use crate::events::event::Event;
use crate::events::waitlist::{Waiter, WaiterStatus};

impl Event {
    pub(crate) fn is_live(&self, clock: Clock, waiter: &Waiter) -> bool {
        match self.waiter_standing(clock, waiter) {
            WaitStanding::Waiting | WaitStanding::Offered => true,
            WaitStanding::Bought
            | WaitStanding::Declined
            | WaitStanding::RanOut
            | WaitStanding::PassedOver
            | WaitStanding::Left
            | WaitStanding::Closed => false,
        }
    }

    fn waiter_standing(&self, clock: Clock, waiter: &Waiter) -> WaitStanding {
        let seq = match waiter.status {
            WaiterStatus::Waiting if self.is_over(clock.now_ms) => return WaitStanding::Closed,
            WaiterStatus::Waiting => return WaitStanding::Waiting,
            WaiterStatus::Left => return WaitStanding::Left,
            WaiterStatus::PassedOver => return WaitStanding::PassedOver,
            WaiterStatus::Offered(seq) => seq,
        };
        let Some(booking) = self.booking(seq) else { return WaitStanding::RanOut };
        match booking.state() {
            BookingState::Held if booking.is_due(clock) => WaitStanding::RanOut,
            BookingState::Held | BookingState::Paying | BookingState::Capturing => {
                WaitStanding::Offered
            }
            BookingState::Confirmed | BookingState::Refunded => WaitStanding::Bought,
            BookingState::Released => WaitStanding::Declined,
            BookingState::Expired | BookingState::RefundDue => WaitStanding::RanOut,
        }
    }

    pub(crate) fn waiter_view(&self, clock: Clock, entry: u32) -> Option<WaiterView> {
        let list = self.waitlist.as_deref()?;
        let waiter = list.entry(entry)?;
        let standing = self.waiter_standing(clock, waiter);
        let booking = match waiter.status {
            WaiterStatus::Offered(seq) => self.booking(seq),
            WaiterStatus::Waiting | WaiterStatus::Left | WaiterStatus::PassedOver => None,
        };
        let waits = standing == WaitStanding::Waiting;
        Some(WaiterView {
            event: self.id,
            user: waiter.user,
            entry,
            wish: waiter.wish.as_ref().clone(),
            joined_ms: waiter.joined_ms,
            standing,
            position: if waits { list.count_ahead(entry) + 1 } else { 0 },
            booking: booking.map(|booking| booking.id),
            until_ms: booking.map_or(0, |booking| booking.expires_ms),
        })
    }
}

//! Garbage collection and archiving.

use rowlock_proto::error_code::ErrorCode;

use crate::data::{
    Booking, BookingState, Event, EventState, Exchanges, Model, REFUSAL_TTL_MS, Response, refuse,
};

const DAY_MS: u64 = 86_400_000;

impl Booking {
    pub(super) fn has_key(&self, user: u64, key: u64) -> bool {
        !self.collected && self.key == key && self.ledger.held_by.unwrap_or(self.user) == user
    }

    /// Returns true if the booking ended unpaid, and no payment was ever begun.
    fn is_abandoned(&self) -> bool {
        let over = matches!(self.state, BookingState::Released | BookingState::Expired);
        over && self.attempt == 0 && self.exchanges == Exchanges::default() && !self.collected
    }
}

impl Event {
    fn is_collectable(&self, at: usize) -> bool {
        !self.was_offered(at) && self.bookings.get(at).is_some_and(Booking::is_abandoned)
    }

    /// Returns true if no booking is open or awaits collection, no change is pending, and no refund is owed.
    fn is_settled(&self) -> bool {
        let open = self.bookings.iter().any(|booking| {
            matches!(
                booking.state,
                BookingState::Held | BookingState::Paying | BookingState::Capturing
            ) || booking.owes_full_refund()
                || booking.purchase.pending.is_some()
                || booking.refunds.iter().any(|(_, amount, name)| *amount > 0 && name.is_empty())
        });
        let collectable = (0..self.bookings.len()).any(|at| self.is_collectable(at));
        !open && !collectable && !self.refunding() && self.grace.is_none()
    }
}

impl Model {
    /// Takes events that owe refunds out of the archive, so that the refunds are found and paid.
    pub(super) fn unarchive_events_with_refunds_owed(&mut self) {
        let archived = self.events.iter_mut().filter(|event| event.retention.archived_ms != 0);
        for event in archived.filter(|event| event.revenue().0[5] > 0) {
            event.retention.archived_ms = 0;
        }
    }

    pub(super) fn collect_garbage(&mut self, event_no: usize, max: u32) -> Response {
        let now = self.clock_ms;
        let Some(event) = self.events.get_mut(event_no) else {
            return refuse(ErrorCode::EventNotFound);
        };
        let nothing = Response::Processed(0, false);
        let retention = event.retention.clone();
        let over_ms = event.date_ms.max(retention.created_ms).saturating_add(30 * DAY_MS);
        let next_ms = retention.begun_ms.max(retention.created_ms) + DAY_MS;
        let has_garbage = (0..event.bookings.len()).any(|at| event.is_collectable(at));
        let has_garbage = has_garbage || !event.refusals.is_empty();
        let archive_ms = if retention.begun_ms >= over_ms { next_ms } else { over_ms };
        let due = (has_garbage && next_ms <= now)
            || (event.state != EventState::Draft && archive_ms <= now)
            || retention.cursor != 0;
        if retention.archived_ms != 0 || !due {
            return nothing;
        }
        if retention.cursor == 0 {
            event.retention.begun_ms = now;
            event.refusals.retain(|(_, _, _, at, _)| at + REFUSAL_TTL_MS >= now);
        }
        let from = retention.cursor;
        let to = (from + max as usize).min(event.bookings.len());
        for at in from..to {
            if event.is_collectable(at) && event.bookings[at].expires_ms + DAY_MS <= now {
                event.bookings[at].collected = true;
            }
        }
        let more = to < event.bookings.len();
        event.retention.cursor = if more { to } else { 0 };
        if !more && over_ms <= now && event.state != EventState::Draft && event.is_settled() {
            event.retention.archived_ms = now;
            event.bookings.iter_mut().for_each(|booking| booking.deleted_address = None);
            event.close_waiting_room();
            if matches!(event.state, EventState::OnSale | EventState::Paused) {
                event.before_end = Some(event.state);
            }
            if event.state != EventState::Cancelled {
                event.state = EventState::Ended;
                event.end_unannounced = false;
            }
        }
        Response::Processed(u32::try_from(to - from).unwrap_or(u32::MAX), more)
    }
}

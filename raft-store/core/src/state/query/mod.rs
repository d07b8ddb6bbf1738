//! Queries. A due hold reads as ended, whether or not it was swept (P5).

pub(crate) mod bookings;
pub(crate) mod directory;
pub(crate) mod imports;
mod purchases;
pub(crate) mod seasons;
pub(crate) mod terms;
pub(crate) mod unfinished_money;
pub(crate) mod waiting_room;
pub(crate) mod waitlist;

use rowlock_proto::BookingState;
use rowlock_proto::ids::{EventId, SeatMapHash, VenueId};
use rowlock_types::{EventLife, EventState, EventView, ShardStats, Venue};

use super::State;
use crate::events::event::Event;
use crate::request::{PAGE_MAX, after};
use crate::seats::blocked::Blocked;

/// Values of the bytes that `State::seats` returns, one per seat.
pub mod seat_state {
    pub const AVAILABLE: u8 = 0;
    pub const HELD: u8 = 1;
    pub const SOLD: u8 = 2;
    pub const BLOCKED: u8 = 3;
    /// The seat is free, but allocated to a channel, so buying it requires an access code.
    pub const KEPT: u8 = 4;
}

impl State {
    fn event_view(&self, event: &Event) -> EventView {
        let clock = self.outbox.clock;
        let (counts, areas) = (event.counts_now(clock), event.areas_now(clock));
        let kept = event.allocated_now(clock, &areas);
        let state = event.state_at(clock.now_ms);
        let in_areas = areas.iter().map(|area| u64::from(area.available())).sum::<u64>();
        let free = u64::from(counts.available) + in_areas;
        // Places that are allocated to channels don't count as free, since they are not on general sale.
        let full = free <= kept.as_ref().map_or(0, |kept| kept.total.into());
        let lifecycle = EventLife {
            pause_reason: event.lifecycle.pause_reason.clone(),
            sale_ends_ms: event.lifecycle.sale_ends_ms,
            doors_before_ms: event.lifecycle.doors_before_ms,
            lasts_ms: event.lifecycle.lasts_ms,
            sold_out: state == EventState::Published && full,
            refunding: event.has_pending_refund_scan(),
            archived_ms: event.retention.archived_ms,
        };

        EventView {
            event: event.id,
            spec: event.spec.clone(),
            state,
            counts,
            kept,
            areas,
            event_no: event.event_no,
            created_ms: event.created_ms,
            revision: event.revision,
            life: lifecycle,
            cancellation: event.grace_period.map(|it| it.view()),
            desk_ends_ms: event.lifecycle.desk_ends_ms,
            can_reopen: event.can_reopen(clock.now_ms, self.outbox.rules()),
        }
    }

    /// Returns an event with all its data, for a query that only reads a field. The event must not be cold.
    pub fn whole_event(&self, id: EventId) -> Option<&Event> {
        self.events.get(&id).inspect(|event| event.assert_whole())
    }

    pub fn event(&self, id: EventId) -> Option<EventView> {
        self.events.get(&id).map(|event| self.event_view(event))
    }

    /// Returns a page of events in ID order, and whether there are more. Omits archived events.
    pub fn events_after(&self, from: Option<EventId>, limit: usize) -> (Vec<EventView>, bool) {
        let limit = limit.min(PAGE_MAX);
        let mut rest = self.events.after(from).filter(|event| !event.retention.is_archived());
        let page = rest.by_ref().take(limit).map(|event| self.event_view(event)).collect();
        (page, rest.next().is_some())
    }

    /// Returns the IDs of the events in memory, in order. The node's index has those of the others.
    pub fn event_ids_after(&self, from: Option<EventId>) -> impl Iterator<Item = EventId> {
        self.events.after(from).map(|event| event.id)
    }

    /// Returns one `seat_state` byte per seat, in the order of the seat map.
    pub fn seats(&self, id: EventId) -> Option<Vec<u8>> {
        self.channel_seats(id, "")
    }

    /// Like [`Self::seats`], for a buyer through this channel. An unknown one stands for the general sale.
    pub fn channel_seats(&self, id: EventId, channel: &str) -> Option<Vec<u8>> {
        let event = self.events.get(&id)?;
        let channel =
            event.terms.as_deref().and_then(|terms| terms.channel_no(channel)).unwrap_or(0);
        let (kept, pending) = (
            event.reserves_for_waitlist(self.outbox.clock.now_ms),
            event.is_waitlist_pending(self.outbox.clock.now_ms),
        );
        let state = |seat: u32, owner: u32| match owner {
            0 if event.blocked().seats.contains_key(&seat) => seat_state::BLOCKED,
            0 if pending => seat_state::HELD,
            0 if event.is_allocated_to_other(seat, channel) => seat_state::KEPT,
            0 => seat_state::AVAILABLE,
            seq => match event.booking(seq) {
                Some(booking) if booking.is_due(self.outbox.clock) && kept => seat_state::HELD,
                Some(booking)
                    if booking.is_due(self.outbox.clock)
                        && event.is_allocated_to_other(seat, channel) =>
                {
                    seat_state::KEPT
                }
                Some(booking) if booking.is_due(self.outbox.clock) => seat_state::AVAILABLE,
                Some(booking) if booking.state() == BookingState::Confirmed => seat_state::SOLD,
                Some(_) | None => seat_state::HELD,
            },
        };
        // Every visitor's page needs this, so only the seats that may differ from a free one are looked up.
        let free = if pending { seat_state::HELD } else { seat_state::AVAILABLE };
        let mut states = vec![free; event.layout.categories.len()];
        let allocated = event.terms.iter().flat_map(|terms| &terms.allocated);
        let of_others = allocated.filter(|&(_, &by)| by != channel).map(|(seat, _)| seat);
        let set_aside = event.blocked().seats.keys().chain(of_others).map(|&seat| (seat, 0));
        set_aside.chain(event.seats().stored_owners().owned()).for_each(|(seat, owner)| {
            if let Some(byte) = states.get_mut(seat as usize) {
                *byte = state(seat, owner);
            }
        });
        Some(states)
    }

    /// Returns one part of a sealed seat map, and the map's number of parts.
    pub fn seat_map_part(&self, map: SeatMapHash, part: u32) -> Option<(&[u8], u32)> {
        let record = self.has_seat_map(map).then(|| self.venues.parts.get(&(map, part)))??;
        Some((&record.data, record.parts))
    }

    pub fn has_seat_map(&self, map: SeatMapHash) -> bool {
        self.venues.layout(map).is_some()
    }

    /// Returns the blocked seats and places of an event, with the reasons.
    pub fn blocked(&self, id: EventId) -> Option<&Blocked> {
        let event = self.whole_event(id)?;
        Some(event.blocked())
    }

    pub fn venue(&self, id: VenueId) -> Option<&Venue> {
        self.venues.by_id.get(&id)
    }

    pub fn venues_after(
        &self,
        from: Option<VenueId>,
        limit: usize,
    ) -> (Vec<(VenueId, &Venue)>, bool) {
        let mut rest = self.venues.by_id.range(after(from));
        let page = rest.by_ref().take(limit.min(PAGE_MAX)).map(|(&id, doc)| (id, doc)).collect();
        (page, rest.next().is_some())
    }

    /// Returns the earliest deadline of any hold, even if it has passed.
    pub fn next_deadline_ms(&self) -> Option<u64> {
        self.indexes.deadlines.first_ms()
    }

    /// Returns when a `Tend` command next has work: a lifecycle step, a waitlist to serve, or the end of a grace
    /// period. Any other command does the last two as well.
    pub fn next_lifecycle_due_ms(&self) -> Option<u64> {
        let indexes = &self.indexes;
        let due = [&indexes.lifecycle_due, &indexes.offers_due, &indexes.cancellations];
        due.into_iter().filter_map(|index| index.first()).map(|&(at_ms, _)| at_ms).min()
    }

    /// Returns the event that is due for collection first, and when.
    pub fn next_collect(&self) -> Option<(u64, EventId)> {
        self.indexes.collecting.first().copied()
    }

    pub fn stats(&self) -> ShardStats {
        ShardStats {
            events: (self.events.len() - self.indexes.archived_here.len()) as u64,
            archived: self.archived_on_disk() + self.indexes.archived_here.len() as u64,
            bookings: self
                .events
                .values()
                .filter(|event| !event.retention.is_archived())
                .map(|event| u64::from(event.booking_count()))
                .sum(),
            holds_live: self.indexes.deadlines.len() as u64,
            holds_due: self.due_holds(self.outbox.clock.now_ms).count() as u64,
            next_deadline_ms: self.next_deadline_ms().unwrap_or(0),
            users: self.directory.user_count,
            venues: self.venues.by_id.len() as u64,
        }
    }
}

//! A new event, and the owners of its places.

use std::collections::{BTreeMap, BTreeSet};

use crate::data::{Booking, Event, EventState, Place, Retention, SeatInfo, Terms, Waitlist};

impl Event {
    pub(crate) fn set_prices(&mut self, prices: Vec<u64>) {
        for (category, (&old, &new)) in (0..).zip(self.prices.iter().zip(&prices)) {
            if old != new {
                self.price_changes.push((category, old, new));
            }
        }
        self.prices = prices;
    }

    pub fn draft(prices: Vec<u64>, seats: Vec<usize>, seat_info: Vec<SeatInfo>) -> Self {
        Self {
            state: EventState::Draft,
            opens_ms: 0,
            date_ms: u64::MAX,
            ttl_ms: 10_000,
            limit: 0,
            prices,
            seats,
            price_changes: Vec::new(),
            seat_info,
            focus_mm: (0, 0),
            areas: Vec::new(),
            blocked: BTreeSet::new(),
            removed: BTreeSet::new(),
            blocked_places: BTreeMap::new(),
            bookings: Vec::new(),
            imports: Vec::new(),
            pause_reason: String::new(),
            ends_ms: 0,
            end_unannounced: false,
            before_end: None,
            desk_ends_ms: 0,
            grace: None,
            refund_cursor: 0,
            retention: Retention::default(),
            refusals: Vec::new(),
            waiting_room: None,
            waitlist: Waitlist::default(),
            terms: Terms::default(),
            idempotency_records: Vec::new(),
        }
    }

    /// Returns the index of the booking that owns the seat.
    pub fn owner(&self, seat: u32) -> Option<usize> {
        self.bookings.iter().position(|booking| {
            booking.is_live()
                && booking.places().iter().any(|(_, place, _)| *place == Place::Seat(seat))
        })
    }

    /// Counts the user's places. Desk sales don't count towards the seller.
    pub(super) fn places_owned_by(&self, user: u64) -> usize {
        let own = self.bookings.iter().filter(|booking| booking.user == user && !booking.cart.desk);
        let live = own.filter(|booking| booking.is_live());
        live.map(|booking| booking.places().len()).sum()
    }

    /// Counts the places of an area that are owned or blocked.
    pub fn taken(&self, area: u16) -> u32 {
        let live = self.bookings.iter().filter(|booking| booking.is_live());
        let places =
            live.flat_map(Booking::places).filter(|(_, place, _)| *place == Place::Area(area));
        let blocked = self.blocked_places.iter().filter(|((of, _), _)| *of == area);
        let blocked: u32 = blocked.map(|(_, count)| count).sum();
        u32::try_from(places.count()).unwrap_or(u32::MAX) + blocked
    }

    pub(super) fn is_free(&self, place: Place, count: u32) -> bool {
        match place {
            Place::Seat(seat) => self.owner(seat).is_none() && !self.blocked.contains(&seat),
            Place::Area(area) => {
                let room = self.areas.get(usize::from(area)).map_or(0, |&(_, room)| room);
                self.taken(area) + count <= room
            }
        }
    }
}

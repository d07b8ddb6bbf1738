//! The stored reservations of an event. `sales/reservations.rs` has their rules.
//!
//! Invariants: the places of an open reservation are blocked, and belong to no other. One that has ended has no places.

use bincode::{Decode, Encode};
use rowlock_proto::ids::BookingId;
use rowlock_types::reservations::Reservation;

use super::booking::{Place, Places, Typed};

/// The reservation of one change for one booking.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct Reserved {
    pub booking: BookingId,
    pub reservation: Reservation,
    /// `None` once it has ended. It is then kept for as long as a delayed command could make it again.
    pub gain: Option<Gain>,
}

/// The part of a booking's new places that its old ones don't cover.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub(crate) struct Gain {
    pub seats: Vec<u32>,
    /// The area of each standing place, in rising order.
    pub standing: Vec<u16>,
    /// Numbers of ticket types, which count towards capacities.
    pub types: Vec<u8>,
}

impl Gain {
    pub(crate) fn between(old: &Places, new: &[Typed]) -> Self {
        let new = Places::of(new.iter().copied());
        let types = |places: &Places| Vec::from_iter(places.typed.iter().map(|&(_, no)| no));

        let mut standing = without(areas_of(&new.areas), &areas_of(&old.areas));
        standing.sort_unstable();
        let types = without(types(&new), &types(old));
        Self { seats: without(new.seats, &old.seats), standing, types }
    }

    pub(crate) fn places(&self) -> impl Iterator<Item = Place> {
        let seats = self.seats.iter().copied().map(Place::Seat);
        seats.chain(self.standing.iter().copied().map(Place::Area))
    }

    /// Returns each area with its number of places.
    pub(crate) fn areas(&self) -> Vec<(u16, u32)> {
        Places::of(self.places().map(|place| (place, 0))).areas
    }

    /// True if a change from `old` to these seats and areas takes some of the reserved places, and needs no others.
    pub(crate) fn serves(&self, old: &Places, seats: &[u32], areas: &[(u16, u32)]) -> bool {
        let seats = without(seats.to_vec(), &old.seats);
        let standing = without(areas_of(areas), &areas_of(&old.areas));

        // Such a change would otherwise use up a reservation that was made for another.
        if seats.is_empty() && standing.is_empty() {
            return self.places().next().is_none();
        }
        without(seats, &self.seats).is_empty() && without(standing, &self.standing).is_empty()
    }
}

fn areas_of(lines: &[(u16, u32)]) -> Vec<u16> {
    lines.iter().flat_map(|&(area, count)| (0..count).map(move |_| area)).collect()
}

/// Removes one equal item for each of `others`.
fn without<T: PartialEq>(mut items: Vec<T>, others: &[T]) -> Vec<T> {
    for other in others {
        if let Some(position) = items.iter().position(|item| item == other) {
            items.remove(position);
        }
    }
    items
}

//! Seats and places that are not for sale, onto the wire.

use std::collections::BTreeMap;

use rowlock_core::Blocked;
use rowlock_proto::v1;

/// Seats are gathered by reason.
pub(super) fn view(blocked: &Blocked) -> v1::Blocked {
    let mut by_reason: BTreeMap<&str, Vec<u32>> = BTreeMap::new();
    for (&seat, reason) in &blocked.seats {
        by_reason.entry(reason).or_default().push(seat);
    }
    let seats = by_reason.into_iter();
    let seats = seats.map(|(reason, seats)| v1::BlockedSeats { reason: reason.to_owned(), seats });
    let places = blocked.places.iter().map(|((area, reason), &count)| {
        let (area, reason) = (u32::from(*area), String::from(&**reason));
        v1::BlockedPlaces { reason, area, count }
    });
    v1::Blocked { seats: seats.collect(), places: places.collect() }
}

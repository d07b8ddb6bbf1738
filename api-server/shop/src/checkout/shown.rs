//! The facts of a hold that each form of the checkout depends on.

use api_domain::places::{BookedPlace, PlaceKind};
use rowlock_client::types::{Booking, Event};

use crate::checkout::cart::Cart;
use crate::layout::shown::Shown;
use crate::selection::sorted_places;

const fn name(place: &BookedPlace<'_>) -> (&'static str, u32) {
    match place.kind {
        PlaceKind::Seat(seat) => ("seat", seat),
        PlaceKind::Area(area) => ("area", area),
    }
}

/// For giving places up, or choosing their ticket types.
pub(crate) fn places(booking: &Booking) -> Shown {
    Shown::of(&sorted_places(booking).iter().map(name).collect::<Vec<_>>())
}

/// For applying or removing a code, which concerns all dates.
pub(crate) fn promotions(lead: &Booking, cart: &Cart) -> Shown {
    let holds = [lead].into_iter().chain(cart.holds());
    Shown::of(&Vec::from_iter(holds.map(|hold| (hold.id.to_string(), &hold.extras.promotion))))
}

/// For paying.
pub(crate) fn order(booking: &Booking, event: &Event) -> Shown {
    let places = sorted_places(booking).into_iter();
    let tickets: Vec<_> = places.map(|it| (name(&it), it.ticket_type, it.price)).collect();
    Shown::of(&(tickets, &booking.extras.promotion, booking.total, event.spec.date_ms))
}

/// For paying for a hold together with another. Dates with the same seats must not stand in for each other.
pub(crate) fn other_date(hold: &Booking, event: &Event) -> Shown {
    Shown::of(&(hold.id.to_string(), order(hold, event)))
}

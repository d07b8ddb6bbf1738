//! The ticket types of an exchange's new places, where the request names none.
//!
//! The cluster gives such a place the event's first type, which would turn a child's ticket into an adult's. So each gets
//! the type of the place that it replaces, and the request is refused if it is not clear which that is.
//!
//! P4: the cluster recognises a repeat by its key and its types. A repeat sees the booking after the exchange, so it must
//! arrive at the same types from there.

use api_base::problem::Problem;
use api_domain::places::{BookedPlace, PlaceKind, places};
use rowlock_client::types::{Booking, ExchangeOrder};

use crate::app::App;
use crate::orders::buyers::cart_size;

/// Returns the types for the order's cart. An empty name stands for the event's first type.
pub(super) async fn of_new_places(
    app: &App,
    booking: &Booking,
    order: &ExchangeOrder,
) -> Result<Vec<String>, Problem> {
    let named = &order.take.types;
    let names_all = !named.is_empty() && named.iter().all(|name| !name.is_empty());
    if names_all || places(booking).all(|place| place.ticket_type.is_empty()) {
        return Ok(named.clone());
    }

    let on_sale = app.inventory.terms_summary(booking.event).await?.value.ticket_types;
    let first_type = on_sale.first().map_or("", |(ticket_type, _)| ticket_type.name.as_str());
    let mut types = named.clone();
    types.resize(cart_size(&order.take) as usize, String::new());

    match given_places(booking, order) {
        Some(given) => {
            if !inherit(&mut types, &order.take.seats, given, first_type) {
                let detail = "is required, because the new places don't match the ticket types of the old ones; \
                              name a type for each new place";
                return Err(Problem::field("ticketTypes", detail));
            }
        }
        // This is a repeat, whose new places are the booking's latest. Or else the cluster refuses it, whatever its types.
        None => {
            let mut latest = places_by_number(booking);
            latest.drain(..latest.len().saturating_sub(types.len()));
            inherit(&mut types, &order.take.seats, latest, first_type);
        }
    }

    if types.iter().all(String::is_empty) {
        types.clear();
    }
    Ok(types)
}

fn places_by_number(booking: &Booking) -> Vec<BookedPlace<'_>> {
    let mut all: Vec<_> = places(booking).collect();
    all.sort_by_key(|place| place.number);
    all
}

/// Returns the places that are given back, in the order in which the cluster passes their holders on to the new ones.
/// Returns `None` if the booking lacks one of them.
fn given_places<'a>(booking: &'a Booking, order: &ExchangeOrder) -> Option<Vec<BookedPlace<'a>>> {
    let all = places_by_number(booking);
    if order.give.is_empty() && order.give_seats.is_empty() {
        return Some(all);
    }

    let by_number = order.give.iter().map(|&number| all.iter().find(|it| it.number == number));
    let by_seat =
        order.give_seats.iter().map(|&seat| all.iter().find(|it| it.kind == PlaceKind::Seat(seat)));
    by_number.chain(by_seat).map(|found| found.copied()).collect()
}

/// Fills the empty names in `types`, whose first entries belong to `seats`. Returns false if the `given` places don't
/// decide them.
fn inherit(
    types: &mut [String],
    seats: &[u32],
    mut given: Vec<BookedPlace<'_>>,
    first_type: &str,
) -> bool {
    // The first type stays unnamed, so that such a request is the same command before and after the exchange.
    let name_of = |place: &BookedPlace<'_>| match place.ticket_type {
        name if name == first_type => String::new(),
        name => name.to_owned(),
    };

    // A seat that is taken again replaces itself.
    let mut moved = Vec::new();
    for (index, name) in types.iter_mut().enumerate() {
        let kind = seats.get(index).map(|&seat| PlaceKind::Seat(seat));
        let Some(same) = given.iter().position(|place| Some(place.kind) == kind) else {
            moved.push(name);
            continue;
        };

        let place = given.remove(same);
        if name.is_empty() {
            *name = name_of(&place);
        }
    }

    // A place with a named type replaces one of that type, if there is any.
    let mut unnamed = Vec::new();
    for name in moved {
        if name.is_empty() {
            unnamed.push(name);
        } else if let Some(same) = given.iter().position(|place| place.ticket_type == name.as_str())
        {
            given.remove(same);
        }
    }

    let old_types: Vec<String> = given.iter().map(name_of).collect();
    if unnamed.is_empty() || old_types.iter().all(String::is_empty) {
        return true;
    }

    let is_uniform = old_types.iter().all(|name| *name == old_types[0]);
    let is_clear =
        unnamed.len() == old_types.len() || (is_uniform && unnamed.len() < old_types.len());
    if is_clear {
        for (name, old_type) in unnamed.into_iter().zip(old_types) {
            *name = old_type;
        }
    }
    is_clear
}

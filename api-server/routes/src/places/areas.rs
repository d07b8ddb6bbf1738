//! Standing areas: parses requests for places in them, and builds their views.

use api_app::layout::Layout;
use api_app::places::{PlaceCount, SEATS_MAX};
use api_base::money::Amount;
use api_base::problem::Problem;
use api_domain::places::{AreaId, PlaceKind, places, ticket_type_name};
use rowlock_client::types::{Booking, Event, EventId};
use rowlock_proto::ErrorCode;
use serde::{Deserialize, Serialize};
use serde_json::json;
use utoipa::ToSchema;

/// Maximum characters of an invalid id that an error echoes.
const ECHOED_ID_CHARS_MAX: usize = 64;

/// Places in a standing area.
#[derive(Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct AreaRequest {
    /// An id from `areas` of `GET /events/{eventId}/seats`. Each area at most once.
    pub(crate) area_id: String,
    #[schema(minimum = 1, maximum = 100)]
    pub(crate) quantity: u32,
    /// Names of ticket types, one for each place. If omitted, all places get the event's first ticket type.
    pub(crate) ticket_types: Option<Vec<String>>,
}

/// Area index, number of places, and the ticket type of each place.
pub(crate) type RequestedArea = (u32, u32, Vec<String>);

/// Parses an area id and returns the area's index in `event`. Errors name `field`.
pub(crate) fn parse_area_id(event: EventId, field: &str, id: &str) -> Result<u32, Problem> {
    id.parse::<AreaId>().ok().and_then(|area| area.index_in(event)).ok_or_else(|| {
        let echoed: String = id.chars().take(ECHOED_ID_CHARS_MAX).collect();
        let detail = format!("{field}: the event has no area with this id");
        Problem::new(ErrorCode::AreaUnknown, detail).with("areaId", json!(echoed))
    })
}

/// Validates the requested areas and returns them sorted by index.
pub(crate) fn parse_requests(
    event: EventId,
    requests: &[AreaRequest],
) -> Result<Vec<RequestedArea>, Problem> {
    if requests.len() > SEATS_MAX {
        let detail = format!(
            "areas has {} areas; a booking can have at most {SEATS_MAX} places",
            requests.len()
        );
        return Err(
            Problem::new(ErrorCode::TooManySeats, detail).with("maxSeats", json!(SEATS_MAX))
        );
    }
    let mut areas: Vec<RequestedArea> = Vec::with_capacity(requests.len());
    for request in requests {
        let area = parse_area_id(event, "areas", &request.area_id)?;
        if areas.iter().any(|(other, ..)| *other == area) {
            return Err(Problem::field("areas", "has the same area twice"));
        }
        let count = PlaceCount::new("areas.quantity", request.quantity)?;
        let types =
            ticket_types_per_place("areas.ticketTypes", request.ticket_types.as_deref(), count)?;
        areas.push((area, request.quantity, types));
    }
    // The cluster numbers places in request order but lists them in seat map order. Sorting the
    // request by area makes the two orders agree.
    areas.sort_unstable();
    Ok(areas)
}

/// Returns one ticket type name per place. If the request names no types, each name is the empty string.
pub(crate) fn ticket_types_per_place(
    field: &str,
    names: Option<&[String]>,
    places: PlaceCount,
) -> Result<Vec<String>, Problem> {
    let count = places.get();
    match names {
        None => Ok(vec![String::new(); count]),
        Some(names) if names.len() != count => {
            Err(Problem::field(field, format!("needs a name for each of the {count} places")))
        }
        Some(names) if names.iter().any(|name| name.trim().is_empty()) => {
            Err(Problem::field(field, "must not have an empty name"))
        }
        Some(names) => Ok(names.to_vec()),
    }
}

/// A standing area of an event.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct AreaView<'a> {
    id: String,
    name: &'a str,
    category: &'a str,
    #[schema(value_type = f64)]
    price: Amount,
    /// The price in minor units, such as cents.
    price_minor: u64,
    /// Number of places. If the event has capacities with dates, this is the total for all of those days.
    capacity: u32,
    held: u32,
    sold: u32,
    /// Number of places that the organiser has taken out of sale.
    blocked: u32,
    /// Number of places on public sale. It excludes places reserved for channels, and never exceeds the number of
    /// tickets left.
    available: u32,
}

pub(crate) fn of_event<'a>(event: &Event, layout: &'a Layout) -> Vec<AreaView<'a>> {
    let map = &layout.map;
    let areas = (0..).zip(map.areas.iter().zip(&event.areas));
    let view = |(index, (area, counts)): (u32, (&'a rowlock_proto::seat_map::Area, _))| {
        let counts: &rowlock_client::types::AreaCounts = counts;
        let category = usize::from(area.category);
        let price = event.spec.prices.get(category).copied().unwrap_or(0);
        AreaView {
            id: AreaId::new(event.id, index).to_string(),
            name: &area.name,
            category: map.categories.get(category).map_or("", |it| it.name.as_str()),
            price: Amount::new(price, &event.spec.currency),
            price_minor: price,
            capacity: counts.capacity,
            held: counts.held,
            sold: counts.sold,
            blocked: counts.blocked,
            available: counts.available(),
        }
    };
    areas.map(view).collect()
}

/// Places of a booking in one standing area.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct BookedAreaView {
    area_id: String,
    pub(crate) name: String,
    pub(crate) quantity: usize,
    /// Price of one place.
    #[schema(value_type = f64)]
    price: Amount,
    /// The price in minor units, such as cents.
    price_minor: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    ticket_type: Option<String>,
    /// Numbers of the places in the booking.
    places: Vec<u32>,
}

pub(crate) fn of_booking(booking: &Booking, layout: &Layout) -> Vec<BookedAreaView> {
    let mut views: Vec<((u32, u64, &str), BookedAreaView)> = Vec::new();
    for place in places(booking) {
        let PlaceKind::Area(area) = place.kind else { continue };
        let group_key = (area, place.price, place.ticket_type);
        match views.last_mut() {
            Some((last, view)) if *last == group_key => {
                view.quantity += 1;
                view.places.push(place.number);
            }
            Some(_) | None => {
                let view = BookedAreaView {
                    area_id: AreaId::new(booking.event, area).to_string(),
                    name: layout.area_name(area).to_owned(),
                    quantity: 1,
                    price: Amount::new(place.price, &booking.currency),
                    price_minor: place.price,
                    ticket_type: ticket_type_name(place.ticket_type),
                    places: vec![place.number],
                };
                views.push((group_key, view));
            }
        }
    }
    views.into_iter().map(|(_, view)| view).collect()
}

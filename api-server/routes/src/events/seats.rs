//! The current state of an event's seats.

use api_app::access::find;
use api_app::access::max_age::MaxAge;
use api_app::app::{App, Call};
use api_app::broadcasters::message::prices_hash;
use api_app::events::seats;
use api_app::identity::caller::Caller;
use api_app::layout::Layout;
use api_base::money::Amount;
use api_base::problem::Problem;
use api_base::query::Query;
use api_domain::status::SeatStatus;
use api_http::cache::{self, CachePolicy};
use api_http::{Path, gzip, reply};
use axum::http::HeaderMap;
use axum::response::Response;
use bytes::Bytes;
use rowlock_client::types::{Event, SeatState, Seats};
use rowlock_proto::SeatId;
use rowlock_proto::seat_map::flag;
use serde::Serialize;
use utoipa::ToSchema;

use crate::endpoint::endpoints;
use crate::paging::Paging;
use crate::places::areas::{self, AreaView};
use crate::schema::values;

endpoints! {
    list: Viewer, AnyKey, NoBody, Safe, session: Cached;
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
struct SeatsView<'a> {
    seats: Vec<SeatView<'a>>,
    /// Standing areas, in the order of the map. Empty if a filter is given, and on pages after the first.
    areas: Vec<AreaView<'a>>,
    /// Changes with the seating plan.
    seat_map_hash: String,
    /// Changes with the price of any category.
    #[schema(required = false)]
    prices_hash: String,
    /// Send this value as `cursor` to get the next page. Missing on the last page.
    #[serde(skip_serializing_if = "Option::is_none")]
    next_cursor: Option<String>,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
struct SeatView<'a> {
    id: String,
    section: &'a str,
    row: &'a str,
    seat_number: &'a str,
    #[schema(value_type = f64)]
    price: &'a Amount,
    /// The price in minor units, such as cents.
    price_minor: u64,
    #[schema(value_type = values::SeatStatus)]
    status: SeatStatus,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    wheelchair: bool,
    /// True if the seat is for the companion of a wheelchair user.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    companion: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    restricted_view: bool,
    /// Millimetres from the left of the seating plan. Only with `details=true`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    x: Option<i32>,
    /// Millimetres from the top of the seating plan. Only with `details=true`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    y: Option<i32>,
    /// The name of the price category. Only with `details=true`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    category: Option<&'a str>,
}

/// The seats and fields that a request asks for.
#[derive(Clone, Copy)]
struct Listing<'a> {
    section: Option<&'a str>,
    status: Option<SeatState>,
    has_details: bool,
    paging: &'a Paging,
}

impl Listing<'_> {
    const fn is_filtered(self) -> bool {
        self.section.is_some() || self.status.is_some()
    }
}

/// List the seats of an event.
///
/// Returns all seats, with their prices and current states.
#[utoipa::path(get, path = "/events/{eventId}/seats", tag = "events",
    params(("section" = Option<String>, Query, description = "Only this section"),
        ("status" = Option<values::SeatStatus>, Query, description = "Only seats in this state"),
        ("details" = Option<bool>, Query, description = "Add each seat's position and category"),
        ("maxAge" = Option<u32>, Query, maximum = 3600, description = "The answer may be so many seconds old. \
            It comes at once then, also while nothing can be sold. The header `Rowlock-Age-Ms` says how old it is"), Paging),
    responses((status = 200, description = "The seats, in the order of the map", body = SeatsView<'_>)))]
pub(crate) async fn list(
    Call { app, caller, .. }: Call<Option<Caller>>,
    Path(id): Path<String>,
    query: Query,
    paging: Paging,
    headers: HeaderMap,
) -> Result<Response, Problem> {
    let listing = Listing {
        section: query.get("section"),
        status: query.get("status").map(parse_state).transpose()?,
        has_details: query.flag("details")?,
        paging: &paging,
    };
    let age = MaxAge::from_query(&query)?.unwrap_or(MaxAge::CURRENT);
    let found = seats::find(&age.reads(&app, find::event_id(&id)?), caller.as_ref()).await?;
    // The response must not be cached, or a seat that has since been taken would be shown as free.
    let reply = |list| {
        cache::apply(&headers, reply::raw_json_at(found.seats.at, list), "", CachePolicy::Never)
    };
    if listing.is_filtered() || !paging.is_whole() {
        return Ok(reply(to_json(&app, &found.seats.value, listing).await?));
    }

    let shared = if listing.has_details { &found.detailed_list } else { &found.list };
    let list = shared.json.get_or_try_init(|| to_json(&app, &found.seats.value, listing)).await?;
    let plain = reply(list.clone());
    if !gzip::is_accepted(&headers) || !gzip::is_worthwhile(&plain) {
        return Ok(plain);
    }
    // Once for all who share this read, rather than once for each of them.
    let compress = || async {
        app.seat_cache.reserve_memory(gzip::compress_quickly(&app, list.clone()).await?).await
    };
    let mut compressed = reply(shared.compressed.get_or_try_init(compress).await?.clone());
    gzip::mark(&mut compressed);
    Ok(compressed)
}

/// Serialises the seats to JSON, optionally filtered by section and status.
async fn to_json(app: &App, found: &Seats, listing: Listing<'_>) -> Result<Bytes, Problem> {
    let Listing { section, status, has_details, paging } = listing;
    let event = &found.event;
    let layout = app.layout_of(event).await?;
    let prices = category_prices(event, &layout);
    let seats = layout.seats().zip(&found.states).filter_map(|((index, place), &state)| {
        if section.is_some_and(|section| section != place.section.name)
            || status.is_some_and(|filter| filter != state)
        {
            return None;
        }
        let (price, price_minor) = prices.get(usize::from(place.seat.category))?;
        let view = SeatView {
            id: SeatId::new(event.id, index).to_string(),
            section: &place.section.name,
            row: &place.row.label,
            seat_number: &place.seat.label,
            price,
            price_minor: *price_minor,
            status: SeatStatus::of(state),
            wheelchair: place.has_flag(flag::WHEELCHAIR),
            companion: place.has_flag(flag::COMPANION),
            restricted_view: place.has_flag(flag::RESTRICTED_VIEW),
            x: has_details.then_some(place.seat.x_mm),
            y: has_details.then_some(place.seat.y_mm),
            category: has_details.then(|| layout.category_name(place.seat.category.into())),
        };
        Some((index, view))
    });
    let (seats, next_cursor) = paging.page_of_seats(seats)?;

    let has_areas = !listing.is_filtered() && paging.is_first();
    let areas = if has_areas { areas::of_event(event, &layout) } else { Vec::new() };
    let json = serde_json::to_vec(&SeatsView {
        seats,
        areas,
        seat_map_hash: event.spec.map.to_string(),
        prices_hash: prices_hash(&event.spec.prices),
        next_cursor,
    });
    let json = json.map_err(|error| {
        tracing::error!(%error, "failed to serialise an event's seats");
        Problem::internal()
    })?;
    app.seat_cache.reserve_memory(json).await
}

fn category_prices(event: &Event, layout: &Layout) -> Vec<(Amount, u64)> {
    let of = |index: usize| event.spec.prices.get(index).copied().unwrap_or(0);
    let categories = 0..layout.map.categories.len();
    categories.map(of).map(|minor| (Amount::new(minor, &event.spec.currency), minor)).collect()
}

fn parse_state(word: &str) -> Result<SeatState, Problem> {
    let all = [SeatState::Available, SeatState::Held, SeatState::Sold, SeatState::Blocked];
    let found = all.into_iter().find(|&it| Some(SeatStatus::of(it)) == SeatStatus::parse(word));
    found.ok_or_else(|| Problem::field("status", "must be AVAILABLE, RESERVED, SOLD or BLOCKED"))
}

//! Blocking: organisers take seats, or a number of standing places, out of sale with a reason.

use api_app::app::Call;
use api_app::events::managed::ManagedEvent;
use api_app::fields::{REASON_BYTES_MAX, check_text};
use api_app::terms::allocation;
use api_base::problem::Problem;
use api_base::query::Query;
use api_domain::places::AreaId;
use api_http::{Json, reply};
use axum::http::StatusCode;
use axum::response::Response;
use rowlock_client::Answered;
use rowlock_client::blocked::{BlockedPlaces, BlockedSeats};
use rowlock_client::types::Event;
use rowlock_proto::SeatId;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::endpoint::endpoints;
use crate::paging::Paging;
use crate::places::areas;
use crate::places::seat_ids::{self, SeatSelection};

endpoints! {
    list: TermsManager, Scope(EventsRead), NoBody, Safe;
    block: EventManager, Scope(EventsEdit), KiB(512), Keyed;
    unblock: EventManager, Scope(EventsEdit), KiB(512), Keyed;
    block_places: EventManager, Scope(EventsEdit), KiB(64), KeyedWithBody;
}

#[derive(Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct SeatsToBlock {
    /// Ids of the seats, without duplicates.
    #[schema(min_items = 1, max_items = 10000)]
    seat_ids: Vec<String>,
    /// Why the seats are blocked. Customers don't see it.
    #[schema(min_length = 1, max_length = 255)]
    reason: String,
}

/// Take free seats out of sale.
///
/// Either all seats are blocked or none are. Seats that are blocked already get the new reason, unless a change of
/// the seating plan has removed them.
#[utoipa::path(post, path = "/events/{eventId}/block-seats", tag = "events", request_body = SeatsToBlock,
    responses((status = 204, description = "They are blocked"),
        (status = 409, description = "seat-taken"),
        (status = 422, description = "seat-unknown, seat-of-another-event, seat-repeated, no-seats, \
            too-many-seats, invalid, idempotency-key-reused")))]
pub(crate) async fn block(
    call: Call,
    event: Answered<Event>,
    body: Json<SeatsToBlock>,
) -> Result<Response, Problem> {
    let event = event.value.id;
    let SeatsToBlock { seat_ids, reason } = body.value;
    check_text("reason", &reason, REASON_BYTES_MAX)?;
    let seats = seat_ids::parse_selection(event, &seat_ids)?;
    Ok(reply::no_content(allocation::block_seats(&call, event, &seats, &reason).await?))
}

/// Put blocked seats back on sale.
///
/// The seats are offered to users on the waitlist first. Seats that a change of the seating plan has removed stay blocked,
/// unless `includeRemoved` is true.
#[utoipa::path(post, path = "/events/{eventId}/unblock-seats", tag = "events", request_body = SeatSelection,
    params(("includeRemoved" = Option<bool>, Query, description = "true: also sell seats that were removed from the plan")),
    responses((status = 204, description = "They are back on sale"),
        (status = 409, description = "seat-not-blocked: they are held or sold"),
        (status = 422, description = "seat-unknown, seat-of-another-event, seat-repeated, no-seats, \
            too-many-seats, idempotency-key-reused")))]
pub(crate) async fn unblock(
    call: Call,
    event: Answered<Event>,
    query: Query,
    body: Json<SeatSelection>,
) -> Result<Response, Problem> {
    let event = event.value.id;
    let seats = body.value.validate(event)?;
    let includes_removed = query.flag("includeRemoved")?;
    Ok(reply::no_content(allocation::unblock_seats(&call, event, &seats, includes_removed).await?))
}

#[derive(Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct PlacesToBlock {
    /// An id from `areas` of `GET /events/{eventId}/seats`.
    area_id: String,
    /// Number of places to block. 0 puts all places that are blocked for this reason back on sale.
    quantity: u32,
    #[schema(min_length = 1, max_length = 255)]
    reason: String,
}

/// Set how many places of a standing area are out of sale.
///
/// Replaces the number that was set before for the same reason.
#[utoipa::path(put, path = "/events/{eventId}/blocked-places", tag = "events", request_body = PlacesToBlock,
    responses((status = 204, description = "The number is set"),
        (status = 409, description = "not-enough-seats: `available` says how many can be blocked; terms-full: there are \
            too many reasons"),
        (status = 422, description = "area-unknown, invalid")))]
pub(crate) async fn block_places(
    call: Call,
    event: Answered<Event>,
    body: Json<PlacesToBlock>,
) -> Result<Response, Problem> {
    let event = event.value.id;
    let PlacesToBlock { area_id, quantity: count, reason } = body.value;
    check_text("reason", &reason, REASON_BYTES_MAX)?;
    let area = areas::parse_area_id(event, "areaId", &area_id)?;
    Ok(reply::no_content(allocation::block_places(&call, event, area, count, &reason).await?))
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
struct BlockedSeatsView {
    reason: String,
    seat_ids: Vec<String>,
    /// True if a change of the seating plan has removed them.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    removed: bool,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
struct BlockedPlacesView {
    reason: String,
    area_id: String,
    /// Name of the area.
    name: String,
    quantity: u32,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = BlockedPlacesAndSeats)]
struct BlockedView {
    /// Grouped by reason. Removed seats are a group of their own.
    seats: Vec<BlockedSeatsView>,
    /// Grouped by reason and area. The first page has all of them.
    places: Vec<BlockedPlacesView>,
    /// Send this value as `cursor` to get the next page. Missing on the last page.
    #[serde(skip_serializing_if = "Option::is_none")]
    next_cursor: Option<String>,
}

/// List seats and places that are out of sale.
#[utoipa::path(get, path = "/events/{eventId}/blocked", tag = "events",
    params(Paging),
    responses((status = 200, description = "Seats and places of areas", body = BlockedView)))]
pub(crate) async fn list(
    Call { app, .. }: Call,
    ManagedEvent { event, layout }: ManagedEvent,
    paging: Paging,
) -> Result<Response, Problem> {
    let event = event.id;
    let found = allocation::blocked(&app, event).await?;
    let blocked = found.value;
    let removed = &blocked.removed;

    let mut seats = Vec::new();
    for BlockedSeats { reason, seats: with_reason } in blocked.seats {
        for is_removed in [true, false] {
            let group = with_reason.iter().filter(|seat| removed.contains(seat) == is_removed);
            let seat_ids = Vec::from_iter(group.map(|&seat| SeatId::new(event, seat).to_string()));
            if !seat_ids.is_empty() {
                seats.push(BlockedSeatsView {
                    reason: reason.clone(),
                    seat_ids,
                    removed: is_removed,
                });
            }
        }
    }
    let (seats, next_cursor) = paging.page(seats, |it| format!("{} {}", it.removed, it.reason))?;

    let places = |BlockedPlaces { reason, area, count }| BlockedPlacesView {
        reason,
        area_id: AreaId::new(event, area).to_string(),
        name: layout.area_name(area).to_owned(),
        quantity: count,
    };
    let places = blocked.places.into_iter().filter(|_| paging.is_first()).map(places).collect();
    let view = BlockedView { seats, places, next_cursor };
    Ok(reply::json_at(StatusCode::OK, found.at, &view))
}

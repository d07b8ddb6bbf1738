//! The bookings that have or had a seat.

use api_app::app::Call;
use api_app::layout::SeatLabel;
use api_app::orders::seat_history::{self, Entry, SeatOutcome};
use api_app::tickets::people::PersonView;
use api_base::money::Amount;
use api_base::problem::Problem;
use api_base::query::Query;
use api_base::time::rfc3339;
use api_http::{Path, reply};
use axum::http::StatusCode;
use axum::response::Response;
use rowlock_client::Answered;
use rowlock_client::types::Event;
use rowlock_proto::{ErrorCode, SeatId};
use serde::Serialize;
use utoipa::ToSchema;

use crate::endpoint::endpoints;

endpoints! {
    list: EventSeller, Scope(BookingsRead), NoBody, Safe;
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
struct SeatHistoryView {
    seat: SeatLabel,
    /// In the order in which their bookings were made.
    entries: Vec<SeatEntryView>,
    /// Send this value as `cursor` to get the next page. Missing on the last page.
    #[serde(skip_serializing_if = "Option::is_none")]
    next_cursor: Option<String>,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
struct SeatEntryView {
    booking_id: String,
    booking_reference: String,
    outcome: SeatOutcome,
    /// Time of the booking, which may have got the seat later, by an exchange.
    created_at: String,
    /// Time of the refund, move or expiry.
    #[serde(skip_serializing_if = "Option::is_none")]
    ended_at: Option<String>,
    /// The seat's price, without fees and discounts.
    #[schema(value_type = f64)]
    price: Amount,
    price_minor: u64,
    currency: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    buyer: Option<PersonView>,
    /// The last holder of a ticket that was sent on.
    #[serde(skip_serializing_if = "Option::is_none")]
    holder: Option<PersonView>,
    /// The ticket's admission, and the last one that has ended.
    scans: Vec<SeatScanView>,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
struct SeatScanView {
    door: String,
    entered_at: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    left_at: Option<String>,
}

impl SeatEntryView {
    fn of(entry: Entry) -> Self {
        let (outcome, ended_ms) = entry.outcome();
        let Entry { place, order, buyer, holder, visit } = entry;
        let ticket = order.extras.tickets.iter().find(|it| it.place == place.place);
        let current =
            ticket.and_then(|it| it.redeemed.clone()).map(|(at_ms, door)| (door, at_ms, 0));
        let scans = visit.map(|it| (it.door, it.entered_ms, it.left_ms)).into_iter().chain(current);
        let scan = |(door, entered_ms, left_ms)| SeatScanView {
            door,
            entered_at: rfc3339(entered_ms),
            left_at: (left_ms != 0).then(|| rfc3339(left_ms)),
        };
        Self {
            booking_id: order.id.to_string(),
            booking_reference: order.id.reference().to_string(),
            outcome,
            created_at: rfc3339(order.created_ms),
            ended_at: ended_ms.map(rfc3339),
            price: Amount::new(place.price, &order.currency),
            price_minor: place.price,
            currency: order.booking.currency,
            buyer,
            holder,
            scans: scans.map(scan).collect(),
        }
    }
}

/// List the bookings that have or had a seat.
///
/// Unpaid holds are forgotten a day after they end. Exchanges and transfers have no stored time: `rowctl audit` has it.
#[utoipa::path(get, path = "/events/{eventId}/seats/{seatId}/history", tag = "bookings",
    params(("cursor" = Option<String>, Query, description = "`nextCursor` of the previous page")),
    responses((status = 200, description = "Up to 100 bookings", body = SeatHistoryView)))]
pub(crate) async fn list(
    Call { app, .. }: Call,
    Answered { value: event, at }: Answered<Event>,
    Path((_event, seat)): Path<(String, String)>,
    query: Query,
) -> Result<Response, Problem> {
    let layout = app.layout_of(&event).await?;
    let seat = seat.parse::<SeatId>().ok().and_then(|it| it.index_in(event.id));
    let seat = seat
        .filter(|&it| layout.place(it).is_some())
        .ok_or_else(|| Problem::new(ErrorCode::NotFound, "the event has no seat with this id"))?;
    let after = query.cursor()?.unwrap_or(0);
    let (entries, next) = seat_history::read(&app, event.id, seat, after).await?;
    let view = SeatHistoryView {
        seat: SeatLabel::of(&layout, seat),
        entries: entries.into_iter().map(SeatEntryView::of).collect(),
        next_cursor: next.map(|it| it.to_string()),
    };
    Ok(reply::json_at(StatusCode::OK, at, &view))
}

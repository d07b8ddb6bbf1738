//! Sales without a payment provider: free bookings, complimentary tickets, and payments at the
//! desk.

use api_app::access::order::OrderAccess;
use api_app::app::Call;
use api_app::money::tender::NewSale;
use api_app::orders::desk;
use api_base::money::Amount;
use api_base::problem::Problem;
use api_http::{Json, reply};
use axum::http::StatusCode;
use axum::response::Response;
use rowlock_client::Answered;
use rowlock_client::types::{Event, EventMoney};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::endpoint::endpoints;
use crate::orders::buyers::NewBuyer;
use crate::places::areas::AreaRequest;
use crate::places::best_available::BestAvailable;
use crate::places::cart::parse_cart;
use crate::views::booking::{BookingView, booking_response, hold_response};

endpoints! {
    hold: EventSeller, Scope(BookingsWrite), KiB(512), Keyed, session: Cached, on_repeat: ByHandler;
    revenue: EventManager, Scope(EventsRead), NoBody, Safe;
    confirm: OwnerOrSeller, Scope(BookingsWrite), KiB(64), Keyed;
}

/// A request to hold places for a customer at the desk.
#[derive(Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct DeskBooking {
    /// Seat ids from `GET /events/{eventId}/seats`, without duplicates.
    #[schema(min_items = 1, max_items = 100)]
    seat_ids: Option<Vec<String>>,
    /// Names of ticket types, one for each of `seatIds`. If omitted, all seats get the event's first ticket type.
    ticket_types: Option<Vec<String>>,
    /// Lets the server choose seats. Can be combined with `seatIds` and `areas`: at most 100 places
    /// in all.
    best_available: Option<BestAvailable>,
    /// Places in standing areas. Can be combined with seats.
    #[schema(min_items = 0, max_items = 100)]
    areas: Option<Vec<AreaRequest>>,
    /// Gives access to a channel, such as a presale. Case and surrounding spaces are ignored.
    #[schema(min_length = 1, max_length = 64)]
    access_code: Option<String>,
    /// The buyer. Once the booking is sold, the tickets are sent to the buyer's email address.
    buyer: Option<NewBuyer>,
    /// If true, the booking pays none of the event's fees, also after an exchange; taxes stay.
    without_fees: Option<bool>,
}

/// Hold places at the desk.
///
/// Holds either all requested places or none. Sell them with `POST /bookings/{bookingId}/confirm-direct`. The booking
/// belongs to the organiser: its `userId` is the seller, who loses it together with the right to sell.
///
/// The desk bypasses the waiting room and the limits per user. It can also sell while the sale is paused and before it
/// opens. Limits per order apply, and places that are reserved for a channel need its access code.
#[utoipa::path(post, path = "/events/{eventId}/bookings", tag = "bookings", request_body = DeskBooking,
    responses((status = 201, description = "The places are held", body = BookingView),
        (status = 400, description = "malformed: also if seatIds, bestAvailable and areas are all missing"),
        (status = 403, description = "not-allowed: needs the role organiser, or seller in the event's \
            organisation; access-code-unknown"),
        (status = 409, description = "seat-taken, not-enough-seats, not-together, event-state-conflict, \
            sale-paused, sale-closed, booking-limit-reached, order-limit-exceeded, ticket-type-limit, ticket-type-expired, \
            single-seat-left, seat-kept, \
            capacity-reached, quota-kept, channel-full, channel-closed, access-code-used-up, waitlist-first"),
        (status = 422, description = "seat-unknown, seat-of-another-event, seat-repeated, no-seats, \
            area-unknown, ticket-type-unknown, too-many-seats, idempotency-key-reused")))]
pub(crate) async fn hold(
    call: Call,
    event: Answered<Event>,
    body: Json<DeskBooking>,
) -> Result<Response, Problem> {
    let event = event.value;
    let new = body.value;
    let buyer = new.buyer.map(NewBuyer::validate).transpose()?;
    let cart = parse_cart(
        &call.app,
        event.id,
        new.seat_ids.as_deref(),
        new.ticket_types.as_deref(),
        new.best_available,
        new.areas.as_deref(),
    )
    .await?;
    let without_fees = new.without_fees == Some(true);
    let held =
        desk::hold(&call, event.id, cart, new.access_code.as_deref(), buyer, without_fees).await?;
    Ok(hold_response(&call, held))
}

/// Sell a hold without a payment provider.
///
/// Customers can confirm bookings that cost nothing. Organisers can also give tickets away, or sell them for money at
/// the desk, for the holds of any user.
#[utoipa::path(post, path = "/bookings/{bookingId}/confirm-direct", tag = "bookings", request_body = NewSale,
    responses((status = 200, description = "The booking with its tickets", body = BookingView),
        (status = 409, description = "booking-expired, booking-state-conflict, \
            payment-in-progress, sale-paused, sale-closed, ticket-type-expired, limit-exceeded, promotion-used-up"),
        (status = 422, description = "amount-mismatch, invalid, idempotency-key-reused")))]
pub(crate) async fn confirm(
    call: Call,
    access: OrderAccess,
    body: Json<NewSale>,
) -> Result<Response, Problem> {
    booking_response(&call.app, &call.caller, desk::sell(&call, access, body.value).await?).await
}

/// An event's revenue and refunds.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = EventMoney)]
pub(crate) struct RevenueView {
    event_id: String,
    currency: String,
    /// Total charged through payment providers.
    #[schema(value_type = f64)]
    provider: Amount,
    #[schema(value_type = f64)]
    cash: Amount,
    #[schema(value_type = f64)]
    card: Amount,
    #[schema(value_type = f64)]
    invoice: Amount,
    /// Amount that another system took for imported orders. Missing if it is 0.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<f64>)]
    imported: Option<Amount>,
    /// Refunds, paid or still owed.
    #[schema(value_type = f64)]
    refunded: Amount,
    /// Refunds that are still owed.
    #[schema(value_type = f64)]
    owed: Amount,
    /// Chargebacks that were not reversed.
    #[schema(value_type = f64)]
    charged_back: Amount,
    /// Number of chargebacks that were not reversed.
    chargebacks: u64,
    /// Bookings that were sold, including those refunded later.
    bookings_sold: u64,
    /// Number of complimentary bookings.
    complimentary: u64,
}

impl RevenueView {
    fn of(event: &Event, sums: &EventMoney) -> Self {
        let amount = |minor| Amount::new(minor, &event.spec.currency);
        Self {
            event_id: event.id.to_string(),
            currency: event.spec.currency.clone(),
            provider: amount(sums.provider),
            cash: amount(sums.cash),
            card: amount(sums.card),
            invoice: amount(sums.invoice),
            imported: (sums.imported != 0).then(|| amount(sums.imported)),
            refunded: amount(sums.refunded),
            owed: amount(sums.owed),
            charged_back: amount(sums.charged_back),
            chargebacks: sums.chargebacks,
            bookings_sold: sums.sold,
            complimentary: sums.complimentary,
        }
    }
}

/// Get the revenue and refunds of an event.
#[utoipa::path(get, path = "/events/{eventId}/money", tag = "events",
    responses((status = 200, description = "What came in and went back", body = RevenueView)))]
pub(crate) async fn revenue(
    Call { app, .. }: Call,
    event: Answered<Event>,
) -> Result<Response, Problem> {
    let event = event.value;
    let found = desk::revenue(&app, event.id).await?;
    Ok(reply::json_at(StatusCode::OK, found.at, &RevenueView::of(&event, &found.value)))
}

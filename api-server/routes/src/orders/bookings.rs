//! Bookings: creates, shows and releases them.

use api_app::access::order::VisibleOrder;
use api_app::app::Call;
use api_app::identity::caller::Caller;
use api_app::orders::holds::{self, Customer};
use api_base::problem::Problem;
use api_http::{Json, reply};
use axum::response::Response;
use rowlock_client::Answered;
use rowlock_client::types::Booking;
use serde::Deserialize;
use utoipa::ToSchema;

use crate::endpoint::endpoints;
use crate::orders::buyers::NewBuyer;
use crate::places::areas::AreaRequest;
use crate::places::best_available::BestAvailable;
use crate::places::cart::parse_cart;
use crate::views::booking::{BookingView, hold_response, order_response};

endpoints! {
    create: Buyer, Scope(BookingsWrite), KiB(512), Keyed, session: Cached, rate_limit: Guests, compares_bodies: false,
        on_repeat: ByHandler;
    get: BookingReader, Scope(BookingsRead), NoBody, Safe, shops: AsCustomer;
    release: BookingOwner, Scope(BookingsWrite), NoBody, KeyedWithBody, session: Cached, on_repeat: ByHandler, shops: AsCustomer;
}

#[derive(Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct NewBooking {
    event_id: String,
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
    /// The pass from the event's waiting room. It is optional, because the server tracks which users are admitted.
    session_token: Option<String>,
    /// Optional. If given, it must be the caller's user id.
    user_id: Option<String>,
    /// The buyer, if that is not the signed-in user. A request without a token must include a buyer with an email
    /// address, and its response has an `orderToken`.
    buyer: Option<NewBuyer>,
}

/// Hold seats.
///
/// Holds either all requested places or none, until `expiresAt`. At least one of `seatIds`, `bestAvailable` and `areas`
/// is required. Pay with `POST /bookings/{bookingId}/payment`. To use a promotion code, first send it to
/// `POST /bookings/{bookingId}/promotion`.
///
/// Guests without an account send a `buyer` with an email address instead of a token. The response then has an
/// `orderToken`, which is the bearer token for all further requests about this booking. The buyer also receives that
/// token by email, as a link. Guests count towards the limits per user by their email address, and the places that
/// they hold are limited by IP address.
#[utoipa::path(post, path = "/bookings", tag = "bookings", request_body = NewBooking,
    responses((status = 201, description = "The seats are held", body = BookingView),
        (status = 400, description = "malformed: also if seatIds, bestAvailable and areas are all missing"),
        (status = 401, description = "not-signed-in: also if the event sells only to accounts"),
        (status = 403, description = "not-allowed: userId is not the caller, or the event needs a confirmed email \
            address; access-code-unknown; queue-pass-needed; order-refused: the caller held too often and did not pay"),
        (status = 409, description = "seat-taken, not-enough-seats, not-together, sale-not-open, \
            sale-paused, sale-closed, booking-limit-reached, limit-exceeded, order-limit-exceeded, held-limit-exceeded, \
            too-many-lapsed-holds, ticket-type-limit, ticket-type-expired, capacity-reached, single-seat-left, seat-kept, quota-kept, channel-full, \
            channel-closed, access-code-used-up, waitlist-first"),
        (status = 422, description = "seat-unknown, seat-of-another-event, seat-repeated, no-seats, \
            area-unknown, ticket-type-unknown, too-many-seats, idempotency-key-reused"),
        (status = 429, description = "rate-limited: also if guests hold too many places from this IP address")))]
pub(crate) async fn create(
    call: Call<Option<Caller>>,
    body: Json<NewBooking>,
) -> Result<Response, Problem> {
    let new = body.value;
    let customer = Customer::identify(call, new.buyer.map(NewBuyer::validate).transpose()?)?;
    let call = &customer.call;
    call.caller.require_user_id(new.user_id.as_deref())?;
    call.app.recent_requests.check(&call.request, body.fingerprint)?;

    // The event's visibility is checked first: errors in a cart would reveal the sections of a draft.
    let event = customer.find_event(&new.event_id, new.session_token.as_deref()).await?;
    let cart = parse_cart(
        &call.app,
        event.id,
        new.seat_ids.as_deref(),
        new.ticket_types.as_deref(),
        new.best_available,
        new.areas.as_deref(),
    )
    .await?;

    let held = customer.hold(&event, cart, new.access_code.as_deref()).await?;
    Ok(hold_response(call, held))
}

/// Get a booking.
///
/// Available to the booking's buyer and to the event's sellers. A user who was given some of its tickets gets only
/// those, without prices.
#[utoipa::path(get, path = "/bookings/{bookingId}", tag = "bookings",
    responses((status = 200, description = "The booking. QR codes are only shown to those who hold the tickets",
            body = BookingView)))]
pub(crate) async fn get(call: Call, order: VisibleOrder) -> Result<Response, Problem> {
    order_response(&call.app, &call.caller, order).await
}

/// Release a hold.
///
/// All its places are free again.
#[utoipa::path(delete, path = "/bookings/{bookingId}", tag = "bookings",
    responses((status = 204, description = "The seats are free again"),
        (status = 409, description = "booking-expired, booking-state-conflict")))]
pub(crate) async fn release(call: Call, hold: Answered<Booking>) -> Result<Response, Problem> {
    Ok(reply::no_content(holds::release(&call, &hold.value).await?))
}

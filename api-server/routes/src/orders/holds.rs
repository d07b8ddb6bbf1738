//! Changes to a hold: extending it, releasing some of its places, and its promotion.

use api_app::app::Call;
use api_app::fields::{CODE_BYTES_MAX, check_text};
use api_app::orders::holds;
use api_base::problem::Problem;
use api_http::Json;
use axum::response::Response;
use rowlock_client::Answered;
use rowlock_client::types::Booking;
use serde::Deserialize;
use utoipa::ToSchema;

use crate::endpoint::endpoints;
use crate::views::booking::{BookingView, booking_response};

endpoints! {
    extend: BookingOwner, Scope(BookingsWrite), NoBody, Keyed, session: Cached, shops: AsCustomer;
    release: BookingOwner, Scope(BookingsWrite), KiB(64), Keyed, session: Cached, shops: AsCustomer;
    apply: BookingOwner, Scope(BookingsWrite), KiB(64), Keyed, rate_limit: Guests, shops: AsCustomer;
    remove: BookingOwner, Scope(BookingsWrite), NoBody, KeyedWithBody, shops: AsCustomer;
}

/// Extend a hold.
///
/// Restarts the hold's timer. A hold can be extended only once.
#[utoipa::path(post, path = "/bookings/{bookingId}/extend", tag = "bookings",
    responses((status = 200, description = "The hold with its new `expiresAt`", body = BookingView),
        (status = 409, description = "hold-already-extended, booking-expired, \
            booking-state-conflict, sale-closed, ticket-type-expired")))]
pub(crate) async fn extend(call: Call, hold: Answered<Booking>) -> Result<Response, Problem> {
    booking_response(&call.app, &call.caller, holds::extend(&call, hold.value.id).await?).await
}

#[derive(Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct PlacesToRelease {
    /// Numbers of places in the booking, from `place` of its seats and `places` of its areas.
    #[schema(min_items = 1, max_items = 100)]
    places: Vec<u32>,
}

/// Release some places of a hold.
///
/// At least one place must remain. To release all places, delete the booking.
#[utoipa::path(post, path = "/bookings/{bookingId}/release", tag = "bookings", request_body = PlacesToRelease,
    responses((status = 200, description = "What is left of the hold", body = BookingView),
        (status = 409, description = "booking-expired; booking-state-conflict: also if no place would be left; \
            ticket-type-limit: a companion's ticket would be left without the wheelchair place"),
        (status = 422, description = "place-unknown, invalid, idempotency-key-reused")))]
pub(crate) async fn release(
    call: Call,
    hold: Answered<Booking>,
    body: Json<PlacesToRelease>,
) -> Result<Response, Problem> {
    let left = holds::release_places(&call, hold.value.id, body.value.places).await?;
    booking_response(&call.app, &call.caller, left).await
}

#[derive(Deserialize, ToSchema)]
pub(crate) struct PromotionCode {
    #[schema(min_length = 1, max_length = 64)]
    code: String,
}

/// Apply a promotion code to a hold.
///
/// Replaces the code that the hold had. The answer has the new total. Case and spaces around the code are ignored.
#[utoipa::path(post, path = "/bookings/{bookingId}/promotion", tag = "bookings", request_body = PromotionCode,
    responses((status = 200, description = "The booking with its new total", body = BookingView),
        (status = 409, description = "promotion-used-up, promotion-not-now, \
            promotion-does-not-fit, booking-expired, booking-state-conflict"),
        (status = 422, description = "promotion-unknown, invalid, idempotency-key-reused")))]
pub(crate) async fn apply(
    call: Call,
    hold: Answered<Booking>,
    body: Json<PromotionCode>,
) -> Result<Response, Problem> {
    check_text("code", &body.value.code, CODE_BYTES_MAX)?;
    let changed = holds::set_promotion(&call, &hold.value, &body.value.code).await?;
    booking_response(&call.app, &call.caller, changed).await
}

/// Remove the promotion from a hold.
#[utoipa::path(delete, path = "/bookings/{bookingId}/promotion", tag = "bookings",
    responses((status = 200, description = "The booking with its new total", body = BookingView),
        (status = 409, description = "booking-expired, booking-state-conflict")))]
pub(crate) async fn remove(call: Call, hold: Answered<Booking>) -> Result<Response, Problem> {
    let changed = holds::set_promotion(&call, &hold.value, "").await?;
    booking_response(&call.app, &call.caller, changed).await
}

//! Chargebacks that the organiser records manually, for example from a bank statement. Those that a
//! payment provider reports are recorded by `api_app::money::payment::provider_webhooks`.

use api_app::app::Call;
use api_app::fields::{NAME_BYTES_MAX, check_text};
use api_app::money::chargebacks;
use api_base::money::Decimal;
use api_base::problem::Problem;
use api_http::Json;
use api_http::path::Item;
use axum::response::Response;
use rowlock_client::Answered;
use rowlock_client::types::{Booking, ChargebackOrder};
use serde::Deserialize;
use utoipa::ToSchema;

use crate::endpoint::endpoints;
use crate::views::booking::{BookingView, booking_response};

endpoints! {
    record: BookingManager, Scope(RefundsWrite), KiB(64), Keyed;
    reverse: BookingManager, Scope(RefundsWrite), NoBody, Keyed;
}

#[derive(Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct NewChargeback {
    /// The bank's reference, which identifies the chargeback. Sending it again does not record a second one.
    #[schema(min_length = 1, max_length = 255)]
    reference: String,
    /// Amount of the chargeback, in the booking's currency.
    #[schema(value_type = f64, minimum = 0)]
    amount: Decimal,
    #[schema(min_length = 1, max_length = 255)]
    reason: String,
    /// If true, the booking's tickets are refused at the door until the chargeback is reversed, even if it takes only a
    /// part of the price. They are always refused while chargebacks have taken the whole price.
    #[serde(default)]
    void_tickets: bool,
    /// States that a shop's own provider has paid none of the refunds that the shop still owes. Without it, the
    /// chargeback is refused until the shop has settled them.
    #[serde(default)]
    provider_refused: bool,
}

/// Record a chargeback.
///
/// Use this when a bank has reclaimed money that was paid for a booking. Refunds that are still owed, and later
/// refunds, are reduced by that amount, so that the customer is not repaid twice. Sending the same reference again
/// changes nothing. If places were moved, it is spread over the bookings that hold the money now: see `movedTo`.
#[utoipa::path(post, path = "/bookings/{bookingId}/chargebacks", tag = "refunds", request_body = NewChargeback,
    params(("Idempotency-Key" = Option<String>, Header, description = "Makes it safe to repeat the request, as the reference does")),
    responses((status = 200, description = "The booking as it is now", body = BookingView),
        (status = 409, description = "booking-state-conflict, chargeback-limit-reached"),
        (status = 422, description = "chargeback-too-much: `disputable` is what is left; idempotency-key-reused, invalid")))]
pub(crate) async fn record(
    call: Call,
    booking: Answered<Booking>,
    body: Json<NewChargeback>,
) -> Result<Response, Problem> {
    let booking = booking.value;
    let NewChargeback { reference, amount, reason, void_tickets: void, provider_refused } =
        body.value;
    check_text("reference", &reference, NAME_BYTES_MAX)?;
    check_text("reason", &reason, NAME_BYTES_MAX)?;
    let amount = amount.minor(&booking.currency);
    let amount = amount.map_err(|error| Problem::field("amount", error))?;
    if amount == 0 {
        return Err(Problem::field("amount", "must be more than 0"));
    }
    let order = ChargebackOrder { reference, amount, reason, void };
    let marked = chargebacks::record(&call, &booking, order, provider_refused).await?;
    booking_response(&call.app, &call.caller, marked).await
}

/// Record that a chargeback was reversed.
///
/// Refunds that the chargeback had reduced are owed to the customer again.
#[utoipa::path(post, path = "/bookings/{bookingId}/chargebacks/{reference}/reverse", tag = "refunds",
    params(("reference" = String, Path, description = "The bank's name for the chargeback")),
    responses((status = 200, description = "The booking as it is now", body = BookingView),
        (status = 404, description = "booking-not-found, chargeback-not-found")))]
pub(crate) async fn reverse(
    call: Call,
    booking: Answered<Booking>,
    Item(reference): Item,
) -> Result<Response, Problem> {
    let reversed = chargebacks::reverse(&call, &booking.value, &reference).await?;
    booking_response(&call.app, &call.caller, reversed).await
}

//! The sum that a customer's return would refund, before it is made.

use api_app::app::Call;
use api_app::money::refunds;
use api_app::places::validate_places;
use api_base::money::Amount;
use api_base::problem::Problem;
use api_base::query::Query;
use api_domain::owner::StoredOrder;
use api_http::reply;
use axum::http::StatusCode;
use axum::response::Response;
use rowlock_client::Answered;
use serde::Serialize;
use utoipa::ToSchema;

use crate::endpoint::endpoints;

endpoints! {
    get: RefundReader, Scope(BookingsRead), NoBody, Safe, shops: AsCustomer;
}

#[derive(Serialize, ToSchema)]
#[schema(as = ReturnQuote)]
struct QuoteView {
    /// The refund, after the fee.
    #[schema(value_type = f64)]
    amount: Amount,
    /// The fee of the booking's `refundPolicy`.
    #[schema(value_type = f64)]
    fee: Amount,
    currency: String,
}

/// Get the sum that a return would refund.
///
/// This is what the customer gets from `POST /bookings/{bookingId}/refund` for the same places, with their share of
/// discounts, fees and taxes. It changes nothing, and does not check the deadline or the tickets.
#[utoipa::path(get, path = "/bookings/{bookingId}/return-quote", tag = "bookings",
    params(("places" = Option<String>, Query, description = "Numbers of places in the booking, with commas; all by default")),
    responses((status = 200, description = "The sum", body = QuoteView),
        (status = 409, description = "booking-state-conflict, not-returnable")))]
pub(crate) async fn get(
    Call { app, .. }: Call,
    booking: Answered<StoredOrder>,
    query: Query,
) -> Result<Response, Problem> {
    let booking = booking.value.booking;
    let numbers = match query.get("places") {
        None => Vec::new(),
        Some(list) => {
            let numbers: Option<Vec<u32>> = list.split(',').map(|it| it.parse().ok()).collect();
            let wrong =
                || Problem::field("places", "must be a comma-separated list of place numbers");
            validate_places(numbers.ok_or_else(wrong)?)?
        }
    };
    let Answered { value, at } = refunds::quote(&app, &booking, &numbers).await?;
    let amount = |minor: u64| Amount::new(minor, &booking.currency);
    let currency = booking.currency.clone();
    let view = QuoteView { amount: amount(value.amount), fee: amount(value.fee), currency };
    Ok(reply::json_at(StatusCode::OK, at, &view))
}

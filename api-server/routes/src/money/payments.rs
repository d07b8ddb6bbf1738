//! Paying for a booking.

use api_app::access::find;
use api_app::app::{App, Call};
use api_app::layout::Layout;
use api_app::money::payment::pay::Paid;
use api_app::orders::checkout;
use api_base::money::{Amount, Decimal};
use api_base::problem::Problem;
use api_base::time;
use api_domain::status::BookingStatus;
use api_domain::ticket::Ticket;
use api_http::{Json, reply};
use api_payments::provider::Action;
use api_payments::test_mode::strip_test_prefix;
use axum::http::StatusCode;
use axum::response::Response;
use rowlock_client::Answered;
use rowlock_client::types::Booking;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::endpoint::endpoints;
use crate::schema::values;
use crate::views::ticket::{TicketView, ticket_views};

endpoints! {
    pay: BookingOwner, Scope(BookingsWrite), KiB(64), Keyed, is_essential: true, on_repeat: ByHandler;
}

#[derive(Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct NewPayment {
    /// The payment provider's id of a payment method, such as `pm_card_visa` in the sandbox. Never
    /// a card number.
    payment_method_id: String,
    /// The booking's `totalAmount`, plus that of each of `withBookingIds`.
    #[schema(value_type = f64, minimum = 0)]
    amount: Decimal,
    /// Up to 31 holds for other dates, with the same buyer, organiser and currency. One charge sells all, or none. A
    /// refusal names the hold in `bookingId`.
    #[serde(default)]
    #[schema(max_items = 31)]
    with_booking_ids: Vec<String>,
    /// For a guest: the `orderToken` of each of those holds.
    #[serde(default)]
    #[schema(max_items = 31)]
    with_order_tokens: Vec<String>,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
struct PaymentView {
    booking_id: String,
    booking_reference: String,
    #[schema(value_type = values::BookingStatus)]
    status: BookingStatus,
    payment_id: String,
    #[schema(value_type = f64)]
    total_amount: Amount,
    currency: String,
    tickets: Vec<TicketView>,
}

/// Step that the customer has to take before the payment continues.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = PaymentAction)]
struct ActionView {
    #[schema(value_type = values::PaymentActionType)]
    r#type: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    redirect_url: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    client_secret: Option<String>,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
struct PendingPaymentView {
    booking_id: String,
    booking_reference: String,
    /// Always PENDING: the places are still held, and nothing is charged yet.
    #[schema(value_type = values::BookingStatus)]
    status: BookingStatus,
    payment_id: String,
    #[schema(value_type = f64)]
    total_amount: Amount,
    currency: String,
    /// Deadline for the customer to complete `action`.
    expires_at: String,
    action: ActionView,
}

/// Pay for a booking.
///
/// If the customer's bank asks for confirmation (3-D Secure), the response is 202 with an `action` for the customer.
/// After the action, send the same request again to get the result. A retry gets the same response, and concurrent
/// requests charge only once. A request with another payment method replaces the earlier one. The response is about this
/// booking alone: read those of `withBookingIds` for their tickets.
#[utoipa::path(post, path = "/bookings/{bookingId}/payment", tag = "bookings", request_body = NewPayment,
    responses((status = 200, description = "Paid; the tickets", body = PaymentView),
        (status = 202, description = "The customer has to confirm the payment: see `action`", body = PendingPaymentView),
        (status = 402, description = "card-declined, payment-action-required: the places are still held"),
        (status = 403, description = "order-refused: the fraud score is too high; nothing was charged"),
        (status = 409, description = "booking-expired, booking-state-conflict, payment-in-progress, \
            sale-paused, sale-closed, ticket-type-expired; limit-exceeded, promotion-used-up: other orders with this \
            email address were paid meanwhile"),
        (status = 503, description = "payment-provider-down: nothing was charged, and the places are still held"),
        (status = 422, description = "amount-mismatch, payment-method-unknown, card-number-refused, \
            idempotency-key-reused; invalid: the payment method can't charge exactly this \
            amount, or a guest has given no email address")))]
pub(crate) async fn pay(
    call: Call,
    booking: Answered<Booking>,
    body: Json<NewPayment>,
) -> Result<Response, Problem> {
    // Load the layout before the payment: a failure afterwards would wrongly report that nothing
    // was done.
    let layout = find::layout_for(&call.app, &booking.value).await?;
    let NewPayment { payment_method_id, amount, with_booking_ids, with_order_tokens } = body.value;
    let parts = Box::pin(checkout::own_parts(&call, &with_booking_ids, &with_order_tokens)).await?;
    match checkout::pay(
        &call,
        Box::new(booking),
        parts,
        payment_method_id,
        amount,
        body.fingerprint,
    )
    .await?
    {
        Paid::Done(booking) => {
            let view = paid_view(&call.app, &booking.value, &layout);
            Ok(reply::json_at(StatusCode::OK, booking.at, &view))
        }
        Paid::Action { booking, action } => {
            let view = pending_view(&call.app, &booking.value, action);
            Ok(reply::json_at(StatusCode::ACCEPTED, booking.at, &view))
        }
    }
}

fn pending_view(app: &App, booking: &Booking, action: Action) -> PendingPaymentView {
    let Action { redirect_url, client_secret } = action;
    PendingPaymentView {
        booking_id: booking.id.to_string(),
        booking_reference: booking.id.reference().to_string(),
        status: BookingStatus::of(booking.state),
        payment_id: strip_test_prefix(&booking.intent).to_owned(),
        total_amount: Amount::new(booking.total, &booking.currency),
        currency: booking.currency.clone(),
        expires_at: time::rfc3339(booking.payment_deadline_ms),
        action: ActionView {
            r#type: if redirect_url.is_empty() { "client" } else { "redirect" },
            redirect_url: match redirect_url.as_str() {
                "" => None,
                // In the sandbox, this server hosts the bank's page.
                path if path.starts_with('/') => Some(app.link(path)),
                _ => Some(redirect_url),
            },
            client_secret: Some(client_secret.reveal().to_owned()).filter(|it| !it.is_empty()),
        },
    }
}

fn paid_view(app: &App, booking: &Booking, layout: &Layout) -> PaymentView {
    PaymentView {
        booking_id: booking.id.to_string(),
        booking_reference: booking.id.reference().to_string(),
        status: BookingStatus::of(booking.state),
        payment_id: strip_test_prefix(&booking.intent).to_owned(),
        total_amount: Amount::new(booking.total, &booking.currency),
        currency: booking.currency.clone(),
        tickets: ticket_views(app, Ticket::as_stored(booking), layout, booking.user),
    }
}

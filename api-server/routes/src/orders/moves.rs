//! Moves a booking to another date.

use api_app::app::Call;
use api_app::fields::check_text;
use api_app::orders::moves::{self, Instruction, Payment};
use api_app::places::validate_places;
use api_base::money::Amount;
use api_base::problem::Problem;
use api_http::{Json, reply};
use axum::http::StatusCode;
use axum::response::Response;
use rowlock_client::Answered;
use rowlock_client::types::Booking;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::endpoint::endpoints;
use crate::money::refunds::RefundTender;

endpoints! {
    move_booking: BookingSeller, Scope(RefundsWrite), KiB(64), Keyed;
}

/// The reference of the payment also names the old order, and has 255 bytes in all.
const REFERENCE_BYTES_MAX: usize = 200;

#[derive(Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct NewMove {
    /// A hold for the other date, from `POST /events/{eventId}/bookings`.
    to_booking_id: String,
    /// The places to return, by their number in the booking. By default, all.
    #[schema(min_items = 1, max_items = 100)]
    places: Option<Vec<u32>>,
    /// The way in which `toPay` or `toPayOut` changes hands. Required if one of them is not 0.
    tender: Option<RefundTender>,
    /// The seller's own reference of that payment.
    #[schema(min_length = 1, max_length = 200)]
    reference: Option<String>,
    /// If true, the visitor pays the new order in full, and the old one is refunded the way it was paid. By default the
    /// refund is set against the new order, and only the difference changes hands.
    #[serde(default)]
    refund_separately: bool,
    /// If true, the old booking's payment pays for the new one, whose refunds then go back the same way. `tender` pays only
    /// a shortfall. A surplus is refunded the way it was paid, unless `tender` is given.
    #[serde(default)]
    carry_payment: bool,
    /// If true, nothing is changed. The answer has the amounts.
    #[serde(default)]
    dry_run: bool,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = BookingMove)]
struct MoveView {
    to_booking_id: String,
    to_booking_reference: String,
    /// The price of the new order.
    #[schema(value_type = f64)]
    new_amount: Amount,
    /// The refund for the old places, with their share of fees and discount.
    #[schema(value_type = f64)]
    returned_amount: Amount,
    /// The amount that the desk takes. Cash is rounded to the currency's coins.
    #[schema(value_type = f64)]
    to_pay: Amount,
    /// The amount that the desk hands over.
    #[schema(value_type = f64)]
    to_pay_out: Amount,
    /// The part of `returnedAmount` that stays paid, with `carryPayment`.
    #[schema(value_type = f64)]
    carried: Amount,
    /// The amount that is refunded the way it was paid.
    #[schema(value_type = f64)]
    to_refund: Amount,
    /// In a dry run, the amount that the new tickets cost more because they can't keep the old ones' discount.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<f64>)]
    discount_lost: Option<Amount>,
    currency: String,
    /// False for a dry run, unless the move was made before.
    moved: bool,
}

/// Move a booking to another date.
///
/// First hold the new places at the desk, with `POST /events/{eventId}/bookings`. This request gives that hold to the
/// booking's owner, in place of the old places, and emails the new tickets. A customer's booking is not moved onto a hold
/// that names another buyer. Ask for the amounts first with `dryRun`.
///
/// Send `carryPayment` to keep the payment. Otherwise a desk refund is set against a desk sale, with the tender `invoice`
/// if there is no difference, and later refunds are paid at the desk. Complimentary tickets stay complimentary. Sellers
/// can move a booking unless money or places go back; that needs the permission to refund.
///
/// Apply the booking's promotion code to the hold first, if the other date accepts it. A discount for the whole order counts
/// once: the move takes its code off the hold if other tickets use it too. A hold without the code
/// gets the old places' discount as `priceReduction`, unless the dry run reports `discountLost`.
///
/// If the outcome is unknown, repeat the request, with or without a key: it never sells or refunds twice. Any server
/// finishes an interrupted move by itself.
#[utoipa::path(post, path = "/bookings/{bookingId}/move", tag = "bookings", request_body = NewMove,
    responses((status = 200, description = "The amounts of the move", body = MoveView),
        (status = 403, description = "not-allowed: for those who sell for both events"),
        (status = 409, description = "booking-expired, booking-state-conflict, booking-disputed, ticket-redeemed, \
            ticket-void, ticket-passed-on, sale-closed"),
        (status = 422, description = "invalid, place-unknown, idempotency-key-reused")))]
pub(crate) async fn move_booking(
    call: Call,
    found: Answered<Booking>,

    body: Json<NewMove>,
) -> Result<Response, Problem> {
    let NewMove {
        to_booking_id,
        places,
        tender,
        reference,
        refund_separately,
        carry_payment,
        dry_run,
    } = body.value;
    let places = places.map(validate_places).transpose()?.unwrap_or_default();
    if let Some(reference) = &reference {
        check_text("reference", reference, REFERENCE_BYTES_MAX)?;
    }
    let payment = match (carry_payment, refund_separately) {
        (true, true) => {
            return Err(Problem::field("carryPayment", "can't be combined with refundSeparately"));
        }
        (true, false) => Payment::Carried,
        (false, true) => Payment::Separate,
        (false, false) => Payment::SetOff,
    };
    let instruction = Instruction {
        to: to_booking_id,
        places,
        tender: tender.map(RefundTender::tender),
        reference,
        payment,
        is_dry_run: dry_run,
    };
    let settled = moves::move_order(&call, &found, instruction).await?;
    let amount = |minor| Amount::new(minor, &found.value.currency);
    let view = MoveView {
        to_booking_id: settled.to.to_string(),
        to_booking_reference: settled.to.reference().to_string(),
        new_amount: amount(settled.price),
        returned_amount: amount(settled.returned),
        to_pay: amount(settled.to_pay),
        to_pay_out: amount(settled.to_pay_out),
        carried: amount(settled.carried),
        to_refund: amount(settled.to_refund),
        discount_lost: (settled.discount_lost > 0).then(|| amount(settled.discount_lost)),
        currency: found.value.currency.clone(),
        moved: settled.moved,
    };
    Ok(reply::json(StatusCode::OK, &view))
}

//! The route that tells a shop each next call to its payment provider.

use api_app::app::Call;
use api_app::fields::{REASON_BYTES_MAX, without_controls};
use api_app::shops::checkout::{self, Answer, End, Outcome, Purpose};
use api_app::shops::payments::CustomerOrder;
use api_base::problem::Problem;
use api_http::{Json, reply};
use axum::http::StatusCode;
use axum::response::Response;
use rowlock_client::checkout::{self as saga, CallResult};
use rowlock_client::engine::{PaymentDetails, RefundStatus, Status};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::endpoint::endpoints;
use crate::views::booking::{BookingView, customer_order_view};

endpoints! {
    advance: ShopPayer, Scope(PaymentsWrite), KiB(64), Keyed, shops: AsPayer, is_essential: true, on_repeat: ByHandler,
        cards: OutsideResults;
}

/// `pay` charges the booking. `resume` finishes the payment that a return page or a webhook names, and never begins one.
/// `abandon` cancels the open payment. `recover` finishes what a crash has left. `refund` pays the owed refunds.
#[derive(Clone, Copy, PartialEq, Eq, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
enum CheckoutGoal {
    Pay,
    Resume,
    Abandon,
    Recover,
    Refund,
}

/// Each later request repeats the fields of the first, and adds `state` and `result`.
#[derive(Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct CheckoutRequest {
    goal: CheckoutGoal,
    /// Your name for the provider. It is stored with each payment, so it must never change.
    #[schema(pattern = "^[A-Za-z0-9._-]{1,64}$")]
    provider: String,
    /// True if you can make the call `describe`. `resume` needs it, and so do refunds that can be pending or fail.
    #[serde(default)]
    can_describe: bool,
    /// Required for `pay`: the total that the customer saw, with those of `withBookingIds`, in minor units.
    amount_minor: Option<u64>,
    /// For `pay`: up to 31 holds of the same customer for other dates. One charge then sells all, or none.
    #[schema(max_items = 31)]
    with_booking_ids: Option<Vec<String>>,
    /// Required for `resume`: the provider's id of the payment. It may come from the customer. With `recover`, it names
    /// a late charge.
    intent: Option<String>,
    /// The `state` of the previous answer.
    state: Option<String>,
    result: Option<ProviderResult>,
}

/// The result of a call. It is empty if the call has failed, or you don't know what happened.
#[derive(Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct ProviderResult {
    /// For `create` and `refund`: the provider's id, of 1 to 255 bytes.
    id: Option<String>,
    /// For `charge`, `capture`, `status` and `cancel`.
    status: Option<ProviderStatus>,
    /// For `describe`.
    payment: Option<ProviderPayment>,
    /// For `describe`: the provider has no such payment, or `create` has not made it.
    #[serde(default)]
    unknown_payment: bool,
}

/// The state of a payment at the provider.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct ProviderStatus {
    kind: ProviderStatusKind,
    /// For `action`: the page on which the customer must act.
    url: Option<String>,
    /// For `declined`. It is cut after 255 bytes.
    reason: Option<String>,
}

/// Only `charged` and `canceled` are final, and a refund changes neither.
#[derive(Clone, Copy, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
enum ProviderStatusKind {
    Created,
    Action,
    Processing,
    Authorized,
    Charged,
    Declined,
    Canceled,
}

/// A payment as the provider has it.
#[derive(Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct ProviderPayment {
    /// The id that `create` returned.
    id: String,
    /// The `key` that `create` got, and stored with the payment.
    key: String,
    /// The sum before any refund.
    amount_minor: u64,
    currency: String,
    status: ProviderStatus,
    /// All refunds of the payment, including those that have failed.
    refunds: Vec<ProviderRefund>,
}

/// A refund as the provider has it.
#[derive(Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct ProviderRefund {
    id: String,
    /// The `key` that `refund` got, and stored with the refund. A refund without one was made elsewhere, as in the
    /// provider's dashboard, and is deducted from those that the booking owes.
    key: Option<String>,
    amount_minor: u64,
    status: ProviderRefundStatus,
}

/// A refund that is `paid` may still fail.
#[derive(Clone, Copy, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
enum ProviderRefundStatus {
    Pending,
    Paid,
    Failed,
}

impl CheckoutRequest {
    fn validate(self) -> Result<checkout::Request, Problem> {
        let Self { goal, provider, can_describe, amount_minor, with_booking_ids, .. } = self;
        let Self { intent, state, result, .. } = self;

        if goal != CheckoutGoal::Pay && (amount_minor.is_some() || with_booking_ids.is_some()) {
            let field = if amount_minor.is_some() { "amountMinor" } else { "withBookingIds" };
            return Err(Problem::field(field, "is only for the goal pay"));
        }
        if intent.is_some() && !matches!(goal, CheckoutGoal::Resume | CheckoutGoal::Recover) {
            return Err(Problem::field("intent", "is only for the goals resume and recover"));
        }
        if intent.is_some() && !can_describe {
            return Err(Problem::field("canDescribe", "must be true with intent"));
        }

        let missing = |field| Problem::field(field, "is required for this goal");
        let purpose = match goal {
            CheckoutGoal::Pay => Purpose::Pay {
                amount: amount_minor.ok_or_else(|| missing("amountMinor"))?,
                others: with_booking_ids.unwrap_or_default(),
            },
            CheckoutGoal::Resume => {
                Purpose::Resume { payment: intent.ok_or_else(|| missing("intent"))? }
            }
            CheckoutGoal::Abandon => Purpose::Abandon,
            CheckoutGoal::Recover => {
                intent.map_or(Purpose::Recover, |payment| Purpose::RecoverLate { payment })
            }
            CheckoutGoal::Refund => Purpose::Refund,
        };

        let previous = match (state, result) {
            (Some(state), Some(result)) => Some((state, result.parse())),
            (None, None) => None,
            (Some(_), None) => return Err(Problem::field("result", "is required with state")),
            (None, Some(_)) => return Err(Problem::field("state", "is required with result")),
        };
        Ok(checkout::Request { purpose, provider, can_describe, previous })
    }
}

impl ProviderResult {
    fn parse(self) -> CallResult {
        match (self.id, self.status, self.payment, self.unknown_payment) {
            (Some(id), None, None, false) => CallResult::Id(id),
            (None, Some(status), None, false) => CallResult::Status(status.parse()),
            (None, None, Some(payment), false) => CallResult::Payment(payment.parse()),
            (None, None, None, true) => CallResult::UnknownPayment,
            _ => CallResult::Failed,
        }
    }
}

impl ProviderStatus {
    fn parse(self) -> Status {
        match self.kind {
            ProviderStatusKind::Created => Status::Created,
            ProviderStatusKind::Action => Status::Action(self.url.unwrap_or_default()),
            ProviderStatusKind::Processing => Status::Processing,
            ProviderStatusKind::Authorized => Status::Authorized,
            ProviderStatusKind::Charged => Status::Charged,
            ProviderStatusKind::Declined => Status::Declined(decline_reason(self.reason)),
            ProviderStatusKind::Canceled => Status::Canceled,
        }
    }
}

/// Accepts any text, since a refusal would keep the attempt open.
fn decline_reason(given: Option<String>) -> String {
    let line = without_controls(&given.unwrap_or_default());
    match line.trim() {
        "" => "declined".to_owned(),
        reason => reason[..reason.floor_char_boundary(REASON_BYTES_MAX)].to_owned(),
    }
}

impl ProviderPayment {
    fn parse(self) -> PaymentDetails {
        let Self { id, key, amount_minor, currency, status, refunds } = self;
        let payment = PaymentDetails::new(id, key, amount_minor, currency, status.parse());

        refunds.into_iter().fold(payment, |payment, refund| {
            let status = match refund.status {
                ProviderRefundStatus::Pending => RefundStatus::Pending,
                ProviderRefundStatus::Paid => RefundStatus::Paid,
                ProviderRefundStatus::Failed => RefundStatus::Failed,
            };
            payment.refund(
                refund.id,
                refund.key.filter(|key| !key.is_empty()),
                refund.amount_minor,
                status,
            )
        })
    }
}

/// Has either `call` and `state`, or `outcome` and `booking`.
#[derive(Default, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
struct CheckoutStep {
    #[serde(skip_serializing_if = "Option::is_none")]
    call: Option<ProviderCall>,
    /// Send it back with the call's result.
    #[serde(skip_serializing_if = "Option::is_none")]
    state: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    outcome: Option<CheckoutOutcome>,
    /// For the outcome `action`: send the customer there.
    #[serde(skip_serializing_if = "Option::is_none")]
    url: Option<String>,
    /// True if money may have moved that Rowlock has no record of. Answer the webhook with an error, so that it is
    /// sent again.
    #[serde(skip_serializing_if = "Option::is_none")]
    unfinished: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    booking: Option<BookingView>,
    /// The other dates of the same payment.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    other_bookings: Vec<BookingView>,
}

/// `refunded`: charged, but without seats. `open`: the payment is undecided. `cancelled`: charged, but the event is
/// cancelled, and `recover` pays the refund. `moved`: the booking's `movedTo` has the seats. `nothing`: the booking needs
/// no recovery by this provider.
#[derive(Clone, Copy, Serialize, ToSchema)]
#[serde(rename_all = "lowercase")]
enum CheckoutOutcome {
    Sold,
    Declined,
    Action,
    Refunded,
    Open,
    Cancelled,
    Moved,
    Nothing,
}

/// The next call to your provider.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
struct ProviderCall {
    name: ProviderCallName,
    /// Wait so long before the call.
    wait_ms: u64,
    /// For `create`.
    #[serde(skip_serializing_if = "Option::is_none")]
    payment: Option<PlannedPayment>,
    /// For `refund`.
    #[serde(skip_serializing_if = "Option::is_none")]
    refund: Option<PlannedRefund>,
    /// For all other calls: the provider's id of the payment.
    #[serde(skip_serializing_if = "Option::is_none")]
    intent: Option<String>,
}

#[derive(Clone, Copy, Serialize, ToSchema)]
#[serde(rename_all = "lowercase")]
enum ProviderCallName {
    Create,
    Charge,
    Capture,
    Status,
    Cancel,
    Describe,
    Refund,
}

/// A payment to prepare, without charging it.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
struct PlannedPayment {
    /// An idempotency key for the provider. Store it with the payment, for `describe`.
    key: String,
    /// Store it with the payment, so that a webhook can name the booking.
    booking_id: String,
    amount_minor: u64,
    currency: String,
}

/// Money to pay back.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
struct PlannedRefund {
    /// An idempotency key for the provider, so that the refund is paid once. Store it with the refund, for `describe`.
    key: String,
    booking_id: String,
    /// The number of the refund in its booking. It is 0 for a charge that the booking has no record of.
    number: u32,
    /// The provider's id of the payment.
    intent: String,
    amount_minor: u64,
    currency: String,
}

impl ProviderCall {
    fn of(call: saga::Call) -> Self {
        let named = |name| Self { name, wait_ms: 0, payment: None, refund: None, intent: None };
        let about = |name, intent| Self { intent: Some(intent), ..named(name) };

        match call {
            saga::Call::Create(payment, pause) => Self {
                wait_ms: u64::try_from(pause.as_millis()).unwrap_or(u64::MAX),
                payment: Some(PlannedPayment {
                    key: payment.key,
                    booking_id: payment.order.to_string(),
                    amount_minor: payment.amount,
                    currency: payment.currency,
                }),
                ..named(ProviderCallName::Create)
            },
            saga::Call::Refund(refund) | saga::Call::RefundUnrecorded(refund) => Self {
                refund: Some(PlannedRefund {
                    key: refund.key,
                    booking_id: refund.order.to_string(),
                    number: refund.number,
                    intent: refund.payment,
                    amount_minor: refund.amount,
                    currency: refund.currency,
                }),
                ..named(ProviderCallName::Refund)
            },
            saga::Call::Charge(intent) => about(ProviderCallName::Charge, intent),
            saga::Call::Capture(intent) => about(ProviderCallName::Capture, intent),
            saga::Call::Status(intent) => about(ProviderCallName::Status, intent),
            saga::Call::Cancel(intent) => about(ProviderCallName::Cancel, intent),
            saga::Call::Describe(intent) => about(ProviderCallName::Describe, intent),
        }
    }
}

async fn last_step(call: &Call, end: End) -> Result<CheckoutStep, Problem> {
    let End { outcome, order, others } = end;
    let unfinished = Some(matches!(outcome, Outcome::Unfinished));
    let (outcome, url) = match outcome {
        Outcome::Sold => (CheckoutOutcome::Sold, None),
        Outcome::Declined => (CheckoutOutcome::Declined, None),
        Outcome::Action { url } => (CheckoutOutcome::Action, Some(url)),
        Outcome::Refunded => (CheckoutOutcome::Refunded, None),
        Outcome::Open | Outcome::Unfinished => (CheckoutOutcome::Open, None),
        Outcome::Cancelled => (CheckoutOutcome::Cancelled, None),
        Outcome::Moved => (CheckoutOutcome::Moved, None),
        Outcome::Nothing => (CheckoutOutcome::Nothing, None),
    };

    let view = |order| Box::pin(customer_order_view(&call.app, &call.caller, order));
    let booking = Some(view(order).await?);
    let mut other_bookings = Vec::new();
    for other in others {
        other_bookings.push(view(other).await?);
    }

    let outcome = Some(outcome);
    Ok(CheckoutStep { outcome, url, unfinished, booking, other_bookings, call: None, state: None })
}

/// Pay, resume, abandon or recover a booking with your own provider.
///
/// Rowlock decides each step. While the answer has a `call`, make it at your provider, and send the request again with
/// the answer's `state` and the call's `result`. The last answer has the `outcome`.
///
/// Each request acts on the booking as it is then, and can be repeated. Give each its own Idempotency-Key. If you stop
/// halfway, the goal `recover` or a repeat of the webhook finishes the work.
#[utoipa::path(post, path = "/bookings/{bookingId}/checkout", tag = "shops", request_body = CheckoutRequest,
    responses((status = 200, description = "The next call, or the outcome", body = CheckoutStep),
        (status = 404, description = "booking-not-found; payment-not-found: the payment is unknown, or another booking's"),
        (status = 409, description = "payment-in-progress: another provider's payment is open, or one for other bookings; \
            booking-expired, booking-state-conflict, sale-paused, sale-closed, limit-exceeded"),
        (status = 422, description = "invalid, amount-mismatch, idempotency-key-reused")))]
pub(crate) async fn advance(
    call: Call,
    purchase: Box<CustomerOrder>,
    body: Json<CheckoutRequest>,
) -> Result<Response, Problem> {
    let request = body.value.validate()?;

    match Box::pin(checkout::advance(&call.app, *purchase, request)).await? {
        Answer::Call { call, state } => {
            let (call, state) = (Some(ProviderCall::of(call)), Some(state));
            Ok(reply::json(
                StatusCode::OK,
                &CheckoutStep { call, state, ..CheckoutStep::default() },
            ))
        }
        Answer::End(end) => {
            let at = end.order.order.at;
            let step =
                Box::pin(last_step(&call, *end)).await.map_err(Problem::after_side_effect)?;
            Ok(reply::json_at(StatusCode::OK, at, &step))
        }
    }
}

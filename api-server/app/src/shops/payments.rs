//! The payment fence (P6) for a shop that calls its provider itself. Each request is one step of the client's engine.
//!
//! The code handles these failures:
//! - The shop stops after any step: the booking keeps its seats, and [`super::recovery`] lists the attempt.
//! - An answer is lost: each step can be repeated.
//! - A slow shop attaches its intent while another instance fails the attempt: one of the two is fenced.
//! - The charge succeeds after the attempt has failed: the seats are sold if they are free, or else a refund is owed.
//! - The payment is with one of this server's providers: the step is refused, but not as `payment-fenced`, which would
//!   tell the shop to refund.

use api_base::problem::Problem;
use api_base::time;
use api_domain::purchase::has_links;
use rowlock_client::Answered;
use rowlock_client::combined::OrderShare;
use rowlock_client::engine::{self, Customer, Order, RefundState, Step};
use rowlock_client::types::{Booking, BookingId, BookingState, DirectSale, Tender};
use rowlock_proto::ErrorCode;
use rowlock_proto::saga::ResumeReason;
use serde::Serialize;
use serde_json::json;
use utoipa::ToSchema;

use crate::access::find;
use crate::access::shop::{PROVIDER_PREFIX, ShopOrder, is_paid_here, order_facts, provider_name};
use crate::app::{App, Call};
use crate::fields::{NAME_BYTES_MAX, REASON_BYTES_MAX, check_id, check_text};
use crate::money::payment::combined;
use crate::money::payment::refunds;

/// Name of the provider of a shop that gives none.
const PROVIDER: &str = "shop";
/// Time after a hold's end in which the shop's last call to its provider may still be running.
const STALE_AFTER_MS: u64 = 30_000;

/// OPEN keeps the seats until the attempt is confirmed or failed, and so does AUTHORIZED. REFUND_DUE means that the charge
/// came when the seats were gone. REFUNDED means that no places are left. After either, pay the booking's `owedRefunds`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum AttemptState {
    Open,
    Authorized,
    Sold,
    Failed,
    RefundDue,
    Refunded,
}

/// A booking's latest attempt to pay through the shop's own provider.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct Attempt {
    booking_id: String,
    event_id: String,
    customer: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    reference: Option<String>,
    /// Its number in the booking, from 1. It is 0 if the booking was sold without a payment.
    attempt: u32,
    state: AttemptState,
    #[serde(skip_serializing_if = "Option::is_none")]
    provider: Option<String>,
    /// The provider's id of the payment. Without one, nothing was charged.
    #[serde(skip_serializing_if = "Option::is_none")]
    intent: Option<String>,
    amount_minor: u64,
    currency: String,
    /// Why the attempt failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<String>,
    /// True from 30 seconds after the hold's end: cancel a payment that was never started, and fail the attempt.
    stale: bool,
    /// True from five minutes after the hold's end: also cancel a payment that waits for its customer.
    overdue: bool,
}

impl Attempt {
    /// Returns `None` if the shop has begun no payment of the order, or another one has followed.
    pub fn latest(order: &Order, facts: &ShopOrder) -> Option<Self> {
        (order.attempt.is_some() && !is_paid_here(&order.details)).then(|| Self::of(order, facts))
    }

    pub fn of(order: &Order, facts: &ShopOrder) -> Self {
        let (booking, attempt) = (&order.details.booking, order.attempt.as_ref());
        let state = match booking.state {
            BookingState::Paying => AttemptState::Open,
            BookingState::Capturing => AttemptState::Authorized,
            BookingState::Confirmed => AttemptState::Sold,
            BookingState::Held | BookingState::Released | BookingState::Expired => {
                AttemptState::Failed
            }
            BookingState::RefundDue if booking.owes_late() => AttemptState::RefundDue,
            BookingState::RefundDue | BookingState::Refunded => AttemptState::Refunded,
        };
        let reason = resume_reason(order);
        Self {
            booking_id: booking.id.to_string(),
            event_id: booking.event.to_string(),
            customer: facts.customer.clone(),
            reference: facts.reference.clone(),
            attempt: booking.attempt,
            state,
            provider: attempt.and_then(|it| it.provider.as_deref()).map(provider_name),
            intent: intent_of(order),
            amount_minor: if booking.state.was_sold() && order.details.as_lead().is_none() {
                booking.extras.charged
            } else {
                order.details.amount_due()
            },
            currency: booking.currency.clone(),
            reason: attempt
                .and_then(|it| it.decline_reason.clone())
                .filter(|_| state == AttemptState::Failed),
            stale: is_open(order) && reason != ResumeReason::Poll,
            overdue: is_open(order) && reason == ResumeReason::Overdue,
        }
    }
}

/// Says whether an open attempt is given up if nothing was charged.
pub(super) fn resume_reason(order: &Order) -> ResumeReason {
    let (booking, now_ms) = (&order.details.booking, time::now(order.at).ms());
    if now_ms >= booking.payment_deadline_ms {
        ResumeReason::Overdue
    } else if now_ms >= booking.expires_ms.saturating_add(STALE_AFTER_MS) {
        ResumeReason::Stale
    } else {
        ResumeReason::Poll
    }
}

/// OWED: the provider has yet to accept it. PENDING: it has, and has not paid it yet. FAILED: it has failed three times,
/// so pay it in another way.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum OwedRefundStatus {
    Owed,
    Pending,
    Failed,
}

/// A refund that the shop has to pay through its provider, and then settle.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct OwedRefund {
    booking_id: String,
    event_id: String,
    customer: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    reference: Option<String>,
    /// The number of the refund in its booking.
    number: u32,
    provider: String,
    /// The provider's id of the payment.
    intent: String,
    amount_minor: u64,
    currency: String,
    reason: String,
    /// An idempotency key for the provider, so that the refund is paid once. It changes when the refund has failed.
    key: String,
    #[schema(required = false)]
    status: OwedRefundStatus,
}

impl OwedRefund {
    pub fn all(order: &Order, facts: &ShopOrder) -> Vec<Self> {
        let view = |refund: &engine::Refund| Self {
            booking_id: order.id.to_string(),
            event_id: order.event.to_string(),
            customer: facts.customer.clone(),
            reference: facts.reference.clone(),
            number: refund.number,
            provider: provider_name(provider_of(order)),
            intent: refund.payment.clone(),
            amount_minor: refund.amount,
            currency: refund.currency.clone(),
            reason: api_domain::movements::refund(&order.details, refund.number)
                .map_or_else(|| "the payment came too late".to_owned(), |it| it.reason.clone()),
            key: refund.key.clone(),
            status: match refund.state {
                RefundState::Pending => OwedRefundStatus::Pending,
                RefundState::Failed => OwedRefundStatus::Failed,
                _ => OwedRefundStatus::Owed,
            },
        };
        order.payable.iter().filter(|it| it.amount > 0).map(view).collect()
    }
}

/// DESK: the money was taken at the desk, so staff pay it back there. WAITING: it waits because of a chargeback on another
/// date of the payment, and moves to `owedRefunds` when it can be paid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum OtherOwedRefundStatus {
    Desk,
    Waiting,
}

/// A refund that the customer is owed, but that the shop must not pay through its provider.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct OtherOwedRefund {
    /// The number of the refund in its booking.
    number: u32,
    amount_minor: u64,
    status: OtherOwedRefundStatus,
}

impl OtherOwedRefund {
    pub fn all(order: &Order) -> Vec<Self> {
        let view = |refund: &engine::Refund| Self {
            number: refund.number,
            amount_minor: refund.amount,
            status: match refund.state {
                RefundState::Desk => OtherOwedRefundStatus::Desk,
                _ => OtherOwedRefundStatus::Waiting,
            },
        };
        let others = order.owed.iter().filter(|it| it.amount > 0 && !order.payable.contains(it));
        others.map(view).collect()
    }
}

pub(super) fn is_open(order: &Order) -> bool {
    order.attempt.as_ref().is_some_and(|it| it.is_open)
}

fn provider_of(order: &Order) -> &str {
    order.attempt.as_ref().and_then(|it| it.provider.as_deref()).unwrap_or(PROVIDER)
}

pub fn intent_of(order: &Order) -> Option<String> {
    order.attempt.as_ref()?.payment.clone()
}

pub(super) fn problem_of(error: engine::Error) -> Problem {
    rowlock_client::Error::from(error).into()
}

async fn read_order(app: &App, id: BookingId) -> Result<Order, Problem> {
    Box::pin(app.engine.order(Customer::ANY, id)).await.map_err(problem_of)
}

pub fn foreign_payment() -> Problem {
    let detail = "this is not a payment of the shop's own provider; make the hold with POST /events/{eventId}/holds";
    Problem::new(ErrorCode::NotAllowed, detail)
}

/// An order of a shop's customer.
#[derive(Debug)]
pub struct CustomerOrder {
    pub order: Order,
    pub facts: ShopOrder,
}

impl CustomerOrder {
    /// Returns `None` if the booking was made in another way. The caller must have checked the right to it.
    pub async fn read(app: &App, booking: &Booking) -> Result<Option<Self>, Problem> {
        let Some(facts) = Box::pin(order_facts(app, booking)).await? else { return Ok(None) };
        Box::pin(Self::new(app, read_order(app, booking.id).await?, facts)).await.map(Some)
    }

    /// Deducts the chargebacks of other dates from the owed refunds, and leaves out those that the shop must not pay yet.
    pub(super) async fn new(
        app: &App,
        mut order: Order,
        facts: ShopOrder,
    ) -> Result<Self, Problem> {
        while !order.payable.is_empty() && has_links(&order.details, &order.details.ledger) {
            match refunds::payable(app, &order.details).await? {
                None => order.payable.clear(),
                Some(current) if current.extras.refunds == order.details.extras.refunds => break,
                Some(_) => order = read_order(app, order.id).await?,
            }
        }
        Ok(Self { order, facts })
    }

    pub fn booking(&self) -> Answered<Booking> {
        Answered { value: self.order.details.booking.clone(), at: self.order.at }
    }

    /// Begins an attempt, or sells a hold that costs nothing.
    pub async fn begin(
        self,
        Call { app, caller, request }: &Call,
        amount: u64,
        others: &[String],
    ) -> Result<Self, Problem> {
        let (id, key) = (self.order.id, request.key());
        if !others.is_empty() {
            let shares = Box::pin(self.shares_with(app, others, amount)).await?;
            return self.step(None, Step::BeginOrder { key: key.into(), shares }).await;
        }
        if (amount, self.order.total, self.order.state) == (0, 0, BookingState::Held) {
            let sale = DirectSale {
                tender: Tender::Free,
                amount,
                reference: String::new(),
                reason: String::new(),
            };
            let sold = app.inventory.confirm_direct(id, sale, caller.user, key).await;
            sold.map_err(|error| Problem::of_booking(error, &self.order.details))?;
            return Ok(Self { order: read_order(app, id).await?, ..self });
        }
        self.step(None, Step::Begin { key: key.into(), amount }).await
    }

    /// Returns the shares of this order and the `others` of its customer, if they add up to `amount`.
    pub(super) async fn shares_with(
        &self,
        app: &App,
        others: &[String],
        amount: u64,
    ) -> Result<Vec<OrderShare>, Problem> {
        combined::check_count(others.len())?;
        let (lead, mut parts) = (&self.order.details.booking, Vec::new());
        for id in others {
            let found = Some(find::booking(app, id).await?.value).filter(|it| it.user == lead.user);
            parts.push(found.ok_or_else(Problem::booking_not_found)?);
        }
        combined::check(app, lead, &parts).await?;
        match combined::total(lead, &parts) {
            total if total != amount && !lead.state.was_sold() => {
                Err(combined::amount_mismatch(total, &lead.currency))
            }
            _ => Ok(combined::shares(lead, &parts)),
        }
    }

    pub async fn attach(
        self,
        attempt: u32,
        provider: Option<&str>,
        payment: String,
    ) -> Result<Self, Problem> {
        check_id("intent", &payment, NAME_BYTES_MAX)?;
        let provider = format!("{PROVIDER_PREFIX}{}", provider.unwrap_or(PROVIDER));
        self.step(Some(&provider), Step::Attach { attempt, payment }).await
    }

    pub async fn authorize(self, attempt: u32, intent: Option<String>) -> Result<Self, Problem> {
        let payment = self.payment(intent)?;
        self.step(None, Step::Authorize { attempt, payment }).await
    }

    pub async fn confirm(self, attempt: u32, intent: Option<String>) -> Result<Self, Problem> {
        let payment = self.payment(intent)?;
        self.step(None, Step::Confirm { attempt, payment }).await
    }

    /// Fails an attempt. With `without_intent`, one that has an intent by now is refused.
    pub async fn fail(
        self,
        attempt: u32,
        reason: String,
        without_intent: bool,
    ) -> Result<Self, Problem> {
        check_text("reason", &reason, REASON_BYTES_MAX)?;
        let payment = intent_of(&self.order).filter(|_| !without_intent);
        self.step(None, Step::Fail { attempt, payment, reason }).await
    }

    /// Returns the intent that a request names, or else the attached one.
    fn payment(&self, named: Option<String>) -> Result<String, Problem> {
        match named.or_else(|| intent_of(&self.order)) {
            Some(intent) => check_id("intent", &intent, NAME_BYTES_MAX).map(|()| intent),
            None if is_paid_here(&self.order.details) => Err(foreign_payment()),
            None => Err(Problem::new(
                ErrorCode::PaymentFenced,
                "the attempt has no intent; attach one before the charge",
            )),
        }
    }

    async fn step(self, provider: Option<&str>, step: Step) -> Result<Self, Problem> {
        let Self { order, facts } = self;
        let follows_decline = order.state == BookingState::Held
            && matches!(step, Step::Begin { .. } | Step::BeginOrder { .. });
        if is_paid_here(&order.details) && !follows_decline {
            return Err(foreign_payment());
        }
        let fails_sale = order.state.was_sold() && matches!(step, Step::Fail { .. });
        match Box::pin(order.step(provider.unwrap_or_else(|| provider_of(&order)), step)).await {
            Ok(order) => Ok(Self { order, facts }),
            Err(error) => {
                // A step may take several calls.
                let problem = Problem::of_booking(error.into(), &order.details).after_side_effect();
                Err(match problem.code() {
                    ErrorCode::AmountMismatch => problem.with("totalMinor", json!(order.total)),
                    code @ ErrorCode::PaymentFenced if fails_sale => {
                        Problem::new(code, "the booking was paid; refund it instead")
                    }
                    _ => problem,
                })
            }
        }
    }
}

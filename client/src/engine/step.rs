//! The steps of the fence, each limited to the payments of one provider.

use rowlock_proto::saga::{self, attached_intent_id};
use rowlock_proto::v1;
use rowlock_proto::v1::command::Kind;
use rowlock_types::TEXT_BYTES_MAX;

use super::command::{Action, Found, read_back};
use super::error::{Error, Raw};
use super::identity::Key;
use super::order::{Order, is_in_payment};
use super::provider::{check_id, check_stored_name, intent, split_intent};
use crate::model::error::{Error as CallError, Refusal};
use crate::model::types::{
    BookingId, BookingState, DirectSale, ErrorCode, RequestKey, Tender, UserId,
};
use crate::sales::combined::{CombinedOrder, OrderShare};
use crate::transport::client::Client;
use crate::transport::wire::{IntoWire, booking};

/// A step of a payment, for [`Order::step`]. `attempt` is the attempt's number, and `payment` the provider's id.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Step {
    /// Opens an attempt, which keeps the seats until it is confirmed or has failed. `amount` must be the order's total.
    /// If the order comes back `Confirmed`, it was paid already.
    Begin { key: Key, amount: u64 },
    /// Like `Begin`, for several orders that are sold together or not at all. `shares` has their totals, this order's
    /// first. Charge their sum, and send the other steps for this order only. If the sum is 0, they are sold at once.
    BeginOrder { key: Key, shares: Vec<OrderShare> },
    /// Records the payment. Charge it only after this has succeeded.
    Attach { attempt: u32, payment: String },
    /// Records that the money is authorised. Capture it only after this has succeeded.
    Authorize { attempt: u32, payment: String },
    /// Records the charge. The order comes back `Confirmed`; `RefundDue` if the seats are gone; or `Refunded`.
    Confirm { attempt: u32, payment: String },
    /// Records that the payment was not charged and never will be. Without `payment`, it is refused if one is attached.
    Fail { attempt: u32, payment: Option<String>, reason: String },
    /// Records that the refund with this number was paid. `reference` is the provider's id of it.
    Settle { refund: u32, reference: String },
    /// Records that the provider has accepted the refund, which stays owed.
    RefundPending { refund: u32, reference: String },
    /// Records that the refund has failed, even after `Settle`. It is owed under a new key.
    RefundFailed { refund: u32, reference: String },
}

impl Order {
    /// Takes one step of a payment, for a server whose callers talk to the provider themselves. [`Self::pay`] takes all
    /// of them for you. `provider` is as in [`Provider::name`](super::Provider::name). If your callers choose it, put
    /// `http/` before it, so that no other shop's [`recover`](super::Engine::recover) takes the payment for its own.
    ///
    /// ```no_run
    /// # use rowlock_client::engine::*;
    /// # async fn example(order: Order, payment: String) -> Result<(), BoxError> {
    /// let begin = Step::Begin { key: Key::of("first card"), amount: order.total };
    /// if let Some(Attempt { number: attempt, is_open: true, .. }) = order.step("bank", begin).await?.attempt {
    ///     order.step("bank", Step::Attach { attempt, payment: payment.clone() }).await?;
    ///     // Charge the payment here.
    ///     order.step("bank", Step::Confirm { attempt, payment }).await?;
    /// }
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// - Refused with `payment-fenced` if the attempt has ended, or has another payment or provider; with
    ///   `refund-not-found`; and for `Begin` as [`Self::pay`] is.
    /// - [`Error::NotDone`] or [`Error::InDoubt`] if the cluster does not answer.
    pub async fn step(&self, provider: &str, step: Step) -> Result<Self, Error> {
        check_stored_name(provider)?;
        match &step {
            Step::Begin { .. } | Step::BeginOrder { .. } | Step::Fail { payment: None, .. } => {}
            Step::Attach { payment: id, .. }
            | Step::Authorize { payment: id, .. }
            | Step::Confirm { payment: id, .. }
            | Step::Fail { payment: Some(id), .. }
            | Step::Settle { reference: id, .. }
            | Step::RefundPending { reference: id, .. }
            | Step::RefundFailed { reference: id, .. } => check_id(id)?,
        }

        // Only a step that opens an attempt needs the caller's key. Repeats of the others are recognised by content.
        let key = if let Step::Begin { key, .. } | Step::BeginOrder { key, .. } = step {
            key
        } else {
            self.key_for(&format!("{provider}:{step:?}"))
        };

        self.send(key, Action::Step { id: self.id, provider: provider.to_owned(), step }).await
    }
}

const KEY_FAILED: &str = "the attempt with this key has failed; use a new key";

async fn begin_order(
    client: &Client,
    id: BookingId,
    shares: &[OrderShare],
    user: UserId,
    key: RequestKey,
) -> Raw<Found> {
    let lead = client.begin_order(id, shares, user, key).await?.value;
    let order = lead.as_lead().ok_or_else(|| fenced(KEY_FAILED))?;

    if !order.prepared {
        client.join_parts(order).await.map_err(|failed| match failed.error {
            CallError::Refused(refusal) => {
                let detail = format!("order {} can't be paid: {refusal}", failed.booking);
                CallError::Refused(Refusal { detail, ..refusal })
            }
            CallError::Unknown | CallError::Unavailable { .. } => CallError::Unknown,
        })?;
    }

    if lead.amount_due() == 0 && order.payment.is_none() {
        let free = DirectSale {
            tender: Tender::Free,
            amount: 0,
            reference: String::new(),
            reason: String::new(),
        };
        // The sale is a second command, so it needs its own key. Inverting gives the same one in each repeat.
        client.sell_order(id, order.attempt, free, user, RequestKey(!key.0)).await?;
    }

    settle_parts(client, order).await?;
    read_back(client, id).await
}

/// Settles the parts after a step that took effect. Every error becomes `Unknown`, since any other would tell the
/// caller that the step had no effect.
async fn settle_parts(client: &Client, order: &CombinedOrder) -> Raw<()> {
    Box::pin(client.settle_parts(order)).await.map(drop).map_err(|_| CallError::Unknown)
}

/// Refuses a step about a refund that the desk or another provider pays.
async fn check_payer(client: &Client, id: BookingId, provider: &str, refund: u32) -> Raw<()> {
    let order = client.order(id).await?.value;
    let is_at_desk =
        order.extras.money.as_ref().is_some_and(|money| money.desk_refunds.contains(&refund));

    if is_at_desk || split_intent(&order.intent).is_none_or(|(name, _)| name != provider) {
        return Err(fenced("this provider does not owe the refund"));
    }
    Ok(())
}

fn fenced(detail: &str) -> CallError {
    CallError::refused(ErrorCode::PaymentFenced, detail.to_owned())
}

impl Step {
    pub(super) async fn send(
        &self,
        client: &Client,
        (id, provider): (BookingId, &str),
        user: UserId,
        key: RequestKey,
    ) -> Raw<Found> {
        let mut failed = None;
        let (attempt, step) = match self {
            Self::BeginOrder { shares, .. } => {
                return Box::pin(begin_order(client, id, shares, user, key)).await;
            }
            &Self::Begin { amount, .. } => {
                let kind = Kind::BeginPayment(v1::BeginPayment { booking: id.into_wire(), amount });
                let found: Found = client.write(id.slot(), user, key, kind, booking).await?;

                // The booking is still held only if the key belongs to an attempt that has failed.
                if found.value.state == BookingState::Held {
                    return Err(fenced(KEY_FAILED));
                }
                return Ok(found);
            }
            Self::Settle { refund, reference } => {
                check_payer(client, id, provider, *refund).await?;

                let settle = v1::SettleRefund {
                    booking: id.into_wire(),
                    refund: *refund,
                    reference: reference.clone(),
                };
                return client
                    .write(id.slot(), user, key, Kind::SettleRefund(settle), booking)
                    .await;
            }
            Self::RefundPending { refund, reference }
            | Self::RefundFailed { refund, reference } => {
                check_payer(client, id, provider, *refund).await?;

                let is_failed = matches!(self, Self::RefundFailed { .. });
                return client.report_refund(id, *refund, reference, is_failed, user, key).await;
            }
            Self::Attach { attempt, payment } => {
                (*attempt, saga::Step::Attach { intent: intent(provider, payment) })
            }
            Self::Authorize { attempt, payment } => {
                (*attempt, saga::Step::Commit { intent: intent(provider, payment) })
            }
            Self::Confirm { attempt, payment } => {
                (*attempt, saga::Step::Record { intent: intent(provider, payment) })
            }
            Self::Fail { attempt, payment, reason } => {
                // An attempt's intent never changes once it is attached, so a match stays valid after this read.
                let order = client.order(id).await?.value;
                let named = payment.as_ref().map(|payment| intent(provider, payment));
                if order.attempt != *attempt
                    || attached_intent_id(&order.intent) != named.as_deref()
                {
                    return Err(fenced("the order has another attempt or payment"));
                }

                if order.intent.is_empty() && is_in_payment(&order) {
                    // P6: otherwise a slow process could attach and charge a payment before the attempt fails.
                    let key = RequestKey(!key.0);
                    client
                        .send_payment_step::<(), ()>((id, *attempt), &saga::Step::Close, user, key)
                        .await?;
                }

                // The parts are noted now, since the lead no longer lists them once its attempt has failed.
                failed = order.as_lead().cloned();

                // A reason that is too long would be refused, and the attempt would stay open.
                let reason = reason[..reason.floor_char_boundary(TEXT_BYTES_MAX)].to_owned();
                (*attempt, saga::Step::Fail { reason })
            }
        };

        match client.send_payment_step::<(), ()>((id, attempt), &step, user, key).await? {
            (_, Some(found)) => {
                if let Some(order) = failed.as_ref().or(found.value.as_lead()) {
                    settle_parts(client, order).await?;
                }
                Ok(found)
            }
            (_, None) => read_back(client, id).await,
        }
    }
}

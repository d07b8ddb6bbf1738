//! The one saga of a shop's payments and refunds (P6), for the libraries of all languages. Not part of the stable API.
//!
//! A [`Checkout`] sends the commands to the cluster, but never calls the provider. It returns each such call, and goes
//! on from its result. The engine makes the call in its own process; an API server hands it to the shop over HTTP.
//!
//! ```text
//! begin   --pay, abandon or recover, with an open attempt--> attempt
//!         --resume, or recover a late charge---------------> late
//!         --refund, or pay or recover with refunds owed----> refunds
//! attempt --sold, declined, or the seats are gone----------> refunds
//!         --charged, but fenced or for a wrong sum---------> late
//! late    --the payment can still buy the order------------> attempt
//!         --the payment has bought the order---------------> refunds
//! ```
//!
//! The diagram names the modules. Each of them can also end the checkout.
//!
//! Invariants:
//! - Each result can be given twice, or never. Whatever is unfinished is found again from the cluster and the provider.
//! - [`Progress`] comes back from the shop, so it can select only the checkout's own order and those linked to it.

mod attempt;
mod begin;
mod late;
mod late_list;
mod refunds;
mod refunds_elsewhere;
mod run;
mod unmatched;
mod unpaid_deductions;

use std::time::Duration;

use futures_util::future::BoxFuture;
use rowlock_proto::saga::ResumeReason;

pub use self::late_list::{LateCharge, LateCharges};
use super::error::Error;
use super::order::Order;
use super::pay::Paid;
use super::provider::{Payment, PaymentDetails, Refund, Status};
use crate::model::types::{BookingId, BookingState, EventId, EventState};
use crate::sales::combined::OrderShare;

/// The purpose of a checkout.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Goal {
    /// Pays for these orders, with the totals that the customer saw. The checkout's own order is the first.
    Pay(Vec<OrderShare>),
    /// Finishes the payment with this id, which may come from the customer.
    Resume(String),
    Abandon,
    /// Finishes an open attempt, or pays owed refunds. The reason says whether an uncharged payment is given up.
    Recover(ResumeReason),
    /// Finishes the refund of a payment from [`LateCharges`].
    RecoverLate(String),
    /// Pays owed refunds.
    Refund,
}

/// A call of a method of the provider.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Call {
    /// To be made after the pause.
    Create(Payment, Duration),
    Charge(String),
    Capture(String),
    Status(String),
    Cancel(String),
    Describe(String),
    /// A refund that an order owes.
    Refund(Refund),
    /// The refund of a charge that no order records.
    RefundUnrecorded(Refund),
}

/// The result of a [`Call`]. One that doesn't fit the call counts as `Failed`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CallResult {
    Id(String),
    Status(Status),
    Payment(PaymentDetails),
    UnknownPayment,
    /// The provider's adapter can't describe payments.
    Unsupported,
    /// The call may or may not have taken effect.
    Failed,
}

/// The answer of a checkout to its start, or to the result of a call.
#[derive(Clone, Debug)]
pub enum Next {
    Call(Call),
    Done(Box<Paid>),
    /// The work must be repeated, since money may have moved that the cluster has no record of.
    Unfinished,
    /// The order needs no recovery by this provider.
    Nothing,
}

/// The data that a checkout keeps between two calls.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize), serde(default))]
pub struct Progress {
    waiting: Waiting,
    /// The attempt that is being worked on, and its sum. The order may have a later one by now.
    attempt: u32,
    amount: u64,
    /// The attempt's payment, once it is known.
    payment: Option<String>,
    /// True once the provider has confirmed the payment's sum and currency, or has been found unable to.
    is_sum_checked: bool,
    /// Counts the failed calls of `create` and the requested refunds of a late charge, to limit their repeats.
    failures: usize,
    /// The amount and the currency of a late charge's refund, while the provider is asked for it.
    #[cfg_attr(feature = "serde", serde(skip_serializing_if = "Option::is_none"))]
    late_refund: Option<(u64, String)>,
    /// The owed refunds that this checkout has tried.
    tried: Vec<RefundId>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
struct RefundId {
    #[cfg_attr(feature = "serde", serde(with = "super::text"))]
    order: BookingId,
    number: u32,
}

/// The result that a checkout waits for.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
enum Waiting {
    #[default]
    Nothing,
    Create,
    Status,
    Charge,
    Capture,
    Cancel {
        reason: String,
    },
    /// The description of a payment that the provider can't cancel. It has a URL if it waits for the customer.
    DescribeUncancelled {
        url: Option<String>,
        reason: String,
    },
    /// The description of a payment that is about to buy the order.
    DescribeSum {
        is_authorized: bool,
    },
    DescribeResumed,
    /// The description of a charge that the cluster has refused to record.
    DescribeFenced,
    CancelLate,
    RefundLate,
    DescribeLateRefund {
        reference: String,
    },
    DescribeBeforeRefund(RefundId),
    Refund(RefundId),
    /// The string in this variant and the next is the provider's id of the refund.
    DescribeNewRefund(RefundId, String),
    DescribePendingRefund(RefundId, String),
}

/// One run of the saga.
#[derive(Debug)]
pub struct Checkout {
    /// The order as it was last seen. It must have just been read when the checkout starts.
    pub order: Order,
    /// The provider's name, as in [`Order::step`].
    pub provider: String,
    pub late_charges: LateCharges,
    pub goal: Goal,
    pub progress: Progress,
}

impl Checkout {
    /// Starts the checkout, or goes on with the `result` of the call that it returned last.
    ///
    /// ```no_run
    /// # use rowlock_client::checkout::*;
    /// # async fn example(mut checkout: Checkout) -> Result<(), rowlock_client::engine::Error> {
    /// let mut next = checkout.advance(None).await?;
    /// while let Next::Call(_) = next {
    ///     next = checkout.advance(Some(CallResult::Failed)).await?;
    /// }
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// The same as for the engine's method with this goal. After an outage, restore the progress and repeat the call.
    pub fn advance(&mut self, result: Option<CallResult>) -> BoxFuture<'_, Result<Next, Error>> {
        let Some(result) = result else { return Box::pin(self.start()) };

        match std::mem::take(&mut self.progress.waiting) {
            Waiting::Nothing => Box::pin(async { Ok(Next::Unfinished) }),
            Waiting::Create => Box::pin(self.after_create(result)),
            Waiting::Status => Box::pin(self.after_status(result)),
            Waiting::Charge => Box::pin(self.after_charge(result)),
            Waiting::Capture => Box::pin(self.after_capture(result)),
            Waiting::Cancel { reason } => Box::pin(self.after_cancel(reason, result)),
            Waiting::DescribeUncancelled { url, reason } => {
                Box::pin(self.after_uncancelled(url, reason, result))
            }
            Waiting::DescribeSum { is_authorized } => {
                Box::pin(self.check_sum(is_authorized, result))
            }
            Waiting::DescribeResumed => Box::pin(self.resume(result)),
            Waiting::DescribeFenced => Box::pin(self.refund_fenced_charge(result)),
            Waiting::CancelLate => Box::pin(self.after_late_cancel(result)),
            Waiting::RefundLate => Box::pin(self.after_late_refund(result)),
            Waiting::DescribeLateRefund { reference } => {
                Box::pin(self.check_late_refund(reference, result))
            }
            Waiting::DescribeBeforeRefund(refund) => Box::pin(self.plan_refund(refund, result)),
            Waiting::Refund(refund) => Box::pin(self.after_refund(refund, result)),
            Waiting::DescribeNewRefund(refund, reference) => {
                Box::pin(self.check_new_refund(refund, reference, result))
            }
            Waiting::DescribePendingRefund(refund, reference) => {
                Box::pin(self.check_pending_refund(refund, reference, result))
            }
        }
    }

    fn ask(&mut self, call: Call, waiting: Waiting) -> Next {
        self.progress.waiting = waiting;
        Next::Call(call)
    }

    /// Returns the payment that is being worked on. It is known before any call about it is made.
    fn payment(&self) -> String {
        self.progress.payment.clone().unwrap_or_default()
    }

    async fn reload(&mut self) -> Result<(), Error> {
        self.order = self.order.reload().await?;
        Ok(())
    }

    async fn is_cancelled(&self, event: EventId) -> Result<bool, Error> {
        let engine = &self.order.scope.engine;
        let event = engine.read(|| engine.client.event(event)).await?.value;
        Ok(event.state == EventState::Cancelled)
    }

    fn end_as(&self, outcome: impl FnOnce(Order) -> Paid) -> Next {
        Next::Done(Box::new(outcome(self.order.clone())))
    }

    /// Ends with the outcome that the order's state means.
    async fn end(&self) -> Result<Next, Error> {
        // The cluster refunds the orders of a cancelled event a moment later, and their tickets are void meanwhile.
        let is_void = self.order.state == BookingState::Confirmed
            && self.goal != Goal::Refund
            && self.is_cancelled(self.order.event).await?;
        Ok(self.end_as(if is_void { Paid::Cancelled } else { Paid::of }))
    }
}

//! Finishes a payment that a return page or a webhook names, and refunds charges that can't buy their order any more.
//!
//! The cluster records only the payment of an order's latest attempt. For an earlier one the provider is the record: it
//! has the payment's key, which names the order and the attempt, and it lists the refunds.
//!
//! The code handles these failures:
//! - The customer sends the id of another order's payment, or an unknown one: it is refused.
//! - The customer sends another spelling of the id that sold the order, or the shop uses another name for its provider:
//!   the key names the attempt that has the order's payment, so nothing is refunded.
//! - One checkout refunds a payment while another sells it: a payment is refunded only once no attempt can record it.
//! - The webhook is repeated after the provider has forgotten the refund's key: the refund is in the payment's list.
//! - The shop crashes, or the refund fails: the charge is [listed](super::LateCharges) first, so `recover` finds it.
//! - The shop has given the reference of an ended hold to another order: the charge is refunded, and sells nothing.
//! - A restore has lost the attempt: the payment is refunded when the hold has ended, since `pay` could still reach it.

use rowlock_proto::lost_sales::LostSaleState::{Booked, Open, Refunded};
use rowlock_proto::saga::ResumeReason;

use super::attempt::SagaStep;
use super::{Call, CallResult, Checkout, Goal, Next, Waiting};
use crate::engine::error::Error;
use crate::engine::order::{Order, is_in_payment};
use crate::engine::pay::Paid;
use crate::engine::provider::{
    PaymentDetails, Refund, RefundStatus, Status, attempt_of_key, check_id, payment_key,
    split_intent,
};
use crate::engine::refund::REFUND_TRIES_MAX;
use crate::engine::step::Step;
use crate::model::types::ErrorCode;

/// The attempt failed because the provider has charged another sum or currency, or has refunded a part.
const AMOUNT_MISMATCH: &str = "amount_mismatch";

pub(super) fn payment_not_found() -> Error {
    Error::refused(ErrorCode::PaymentNotFound, "")
}

impl Checkout {
    pub(super) async fn resume(&mut self, result: CallResult) -> Result<Next, Error> {
        let payment = match result {
            CallResult::Payment(payment) => payment,
            CallResult::UnknownPayment => return Err(payment_not_found()),
            CallResult::Unsupported => {
                let detail = "resume needs a provider that implements describe_payment";
                return Err(Error::refused(ErrorCode::Invalid, detail));
            }
            CallResult::Id(_) | CallResult::Status(_) | CallResult::Failed => {
                return Ok(Next::Unfinished);
            }
        };
        let attempt = attempt_of_key(&payment.key, self.order.id).ok_or_else(payment_not_found)?;
        check_id(&payment.id)?;

        // The order must be no older than the provider's answer.
        self.reload().await?;
        self.progress.attempt = attempt;
        self.progress.amount = payment.amount;
        self.progress.payment = Some(payment.id.clone());

        if self.order.payment_at(&self.provider) == Some(&payment.id) {
            Box::pin(self.resume_attached(payment)).await
        } else {
            Box::pin(self.resume_unattached(payment)).await
        }
    }

    /// Finishes the payment of the order's latest attempt.
    async fn resume_attached(&mut self, payment: PaymentDetails) -> Result<Next, Error> {
        if self.order.state.was_paid() {
            // A listed charge can buy its order after all, as long as none of it was refunded.
            if matches!(self.goal, Goal::RecoverLate(_)) {
                Box::pin(self.close_late_charge(Booked, &payment.currency)).await;
            }
            Box::pin(self.record_refund_statuses(&payment)).await?;
            return Box::pin(self.pay_refunds()).await;
        }

        let order = &self.order.details;
        let can_buy = payment.can_buy(order.amount_due(), &order.currency);
        self.progress.is_sum_checked = can_buy;

        let step = if is_in_payment(order) && (can_buy || !payment.has_money()) {
            self.step_for(payment.status, ResumeReason::Poll)
        } else if payment.status == Status::Charged
            && can_buy
            && !Box::pin(self.order.has_lost_reference()).await?
        {
            SagaStep::Record { intent: payment.id }
        } else {
            return self.finish_late(&payment).await;
        };

        // An adapter may have given the same payment to a later attempt.
        self.progress.attempt = order.attempt;
        self.progress.amount = order.amount_due();
        self.drive(step).await
    }

    async fn resume_unattached(&mut self, payment: PaymentDetails) -> Result<Next, Error> {
        let (order, attempt) = (&self.order.details, self.progress.attempt);
        let has_money = payment.has_money();

        let may_be_attached = split_intent(&order.intent)
            .is_some_and(|(_, attached)| attached == payment.id || attempt == order.attempt);
        if may_be_attached {
            return if has_money { Err(payment_not_found()) } else { self.end().await };
        }

        let is_unsold_hold = order.state.owns_seats() && !order.state.was_paid();
        let is_awaited =
            is_in_payment(order) && attempt == order.attempt && order.intent.is_empty();
        let may_get_attached = is_awaited || (is_unsold_hold && attempt > order.attempt);
        if may_get_attached {
            return Ok(if has_money { Next::Unfinished } else { self.end_as(Paid::Open) });
        }

        self.finish_late(&payment).await
    }

    /// Goes on after the cluster has refused to record a charge.
    pub(super) async fn after_fenced_charge(&mut self) -> Result<Next, Error> {
        self.reload().await?;

        // An adapter may have given the same payment to a later attempt.
        let payment = self.payment();
        if self.order.payment_at(&self.provider) == Some(&payment) {
            return self.end().await;
        }
        Ok(self.ask(Call::Describe(payment), Waiting::DescribeFenced))
    }

    pub(super) async fn refund_fenced_charge(&mut self, result: CallResult) -> Result<Next, Error> {
        if let CallResult::Payment(payment) = result {
            return self.refund_late(&payment).await;
        }

        // Recovery follows only a charge that its provider can describe, or it would never see it paid back.
        if result == CallResult::Failed {
            Box::pin(self.list_late_charge(true)).await;
        }

        Ok(self.ask_to_refund_late(self.progress.amount, self.order.currency.clone(), 0))
    }

    /// Makes sure that a payment which can't buy the order keeps no money.
    async fn finish_late(&mut self, payment: &PaymentDetails) -> Result<Next, Error> {
        match payment.status {
            Status::Charged => self.refund_late(payment).await,
            Status::Authorized => Ok(self.ask(Call::Cancel(self.payment()), Waiting::CancelLate)),
            Status::Processing => self.end_late(Paid::Open).await,
            Status::Created | Status::Action(_) | Status::Declined(_) | Status::Canceled => {
                self.end_late(Paid::Declined).await
            }
        }
    }

    pub(super) async fn after_late_cancel(&mut self, result: CallResult) -> Result<Next, Error> {
        match result {
            // An authorisation that can't be cancelled is never captured, and so lapses.
            CallResult::Status(Status::Canceled | Status::Declined(_) | Status::Authorized) => {
                self.end_late(Paid::Declined).await
            }
            // If it was captured meanwhile, the repeat finds a charge.
            _ => Ok(Next::Unfinished),
        }
    }

    async fn refund_late(&mut self, payment: &PaymentDetails) -> Result<Next, Error> {
        let (failed, under_way): (Vec<_>, Vec<_>) =
            payment.refunds.iter().partition(|refund| refund.status == RefundStatus::Failed);
        let left = under_way
            .iter()
            .fold(payment.amount, |left, refund| left.saturating_sub(refund.amount));

        let is_paid_back =
            left == 0 && under_way.iter().all(|refund| refund.status == RefundStatus::Paid);
        if is_paid_back {
            Box::pin(self.close_late_charge(Refunded, &payment.currency)).await;
        } else {
            Box::pin(self.list_late_charge(true)).await;
        }

        // A pending refund needs no person. If it fails for good, recovery opens the entry again.
        if left == 0 && !is_paid_back {
            Box::pin(self.report_late_charge(Refunded, payment.amount, &payment.currency)).await;
        }

        if left == 0 {
            return self.end_refunded(is_paid_back).await;
        }
        if failed.len().max(self.progress.failures) >= REFUND_TRIES_MAX {
            return Ok(Box::pin(self.leave_late_charge(left, &payment.currency)).await);
        }
        Ok(self.ask_to_refund_late(left, payment.currency.to_uppercase(), payment.refunds.len()))
    }

    /// Checkouts that see the same number of `earlier` refunds use the same key.
    fn ask_to_refund_late(&mut self, amount: u64, currency: String, earlier: usize) -> Next {
        let attempt_key = payment_key(self.order.id, self.progress.attempt);
        let key = match earlier {
            0 => format!("{attempt_key}:late"),
            _ => format!("{attempt_key}:late:{earlier}"),
        };

        self.progress.late_refund = Some((amount, currency.clone()));
        let refund = Refund::new(key, self.order.id, 0, self.payment(), amount, currency);
        self.ask(Call::RefundUnrecorded(refund), Waiting::RefundLate)
    }

    pub(super) async fn after_late_refund(&mut self, result: CallResult) -> Result<Next, Error> {
        let requested = self.progress.late_refund.take();
        let CallResult::Id(reference) = result else {
            let whole = || (self.progress.amount, self.order.currency.clone());
            let (amount, currency) = requested.unwrap_or_else(whole);
            return Ok(Box::pin(self.leave_late_charge(amount, &currency)).await);
        };
        Ok(self.ask(Call::Describe(self.payment()), Waiting::DescribeLateRefund { reference }))
    }

    pub(super) async fn check_late_refund(
        &mut self,
        reference: String,
        result: CallResult,
    ) -> Result<Next, Error> {
        match result {
            CallResult::Payment(payment) if payment.refund_status(&reference).is_some() => {
                self.progress.failures += 1;
                self.refund_late(&payment).await
            }
            // The provider does not list the refund yet.
            CallResult::Payment(_) => {
                Box::pin(self.list_late_charge(true)).await;
                self.end_refunded(false).await
            }
            CallResult::Unsupported => {
                let (amount, currency) = (self.progress.amount, &self.order.currency);
                Box::pin(self.report_late_charge(Refunded, amount, currency)).await;
                self.end_refunded(true).await
            }
            _ => Ok(Next::Unfinished),
        }
    }

    async fn end_refunded(&mut self, is_paid_back: bool) -> Result<Next, Error> {
        let next = self.end_late(Paid::Refunded).await?;

        // Recovery reports the charge, whatever has become of the order.
        Ok(match self.goal {
            Goal::RecoverLate(_) if is_paid_back => self.end_as(Paid::Refunded),
            Goal::RecoverLate(_) => self.end_as(Paid::Open),
            _ => next,
        })
    }

    /// Gives up for now, and shows the operator and the organisation the `amount` that the customer still lacks.
    async fn leave_late_charge(&self, amount: u64, currency: &str) -> Next {
        self.report_late_charge(Open, amount, currency).await;

        let (order, payment) = (self.order.id, self.payment());
        tracing::error!(%order, payment, "refunding a late charge failed; resume it again, or refund it by hand");
        Next::Unfinished
    }

    /// Ends with the `outcome` of a payment that has not bought the order. If a later payment has bought it, ends with the
    /// order's state instead.
    async fn end_late(&mut self, outcome: fn(Order) -> Paid) -> Result<Next, Error> {
        // An attempt with a wrong sum stays open up to here, so that `recover` finds it until its refund is requested.
        let (attempt, payment) = (self.order.details.attempt, self.progress.payment.clone());
        if is_in_payment(&self.order.details)
            && self.order.payment_at(&self.provider) == payment.as_deref()
        {
            let step = Step::Fail { attempt, payment, reason: AMOUNT_MISMATCH.to_owned() };
            self.order = Box::pin(self.order.step(&self.provider, step)).await?;
        }

        if self.order.state.was_sold() {
            return self.end().await;
        }
        Ok(self.end_as(|order| match outcome(order) {
            // A customer whose later payment is under way must not be told that nothing was charged.
            Paid::Declined(order) if is_in_payment(&order.details) => Paid::Open(order),
            paid => paid,
        }))
    }
}

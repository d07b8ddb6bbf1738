//! Has the provider pay the refunds that orders owe, and records whether each is pending, paid or failed.
//!
//! The code handles these failures:
//! - A crash or an error before the provider has paid: the refund stays owed, and `recover` finds it.
//! - A crash after it has paid, or two processes at once: they ask under one key, and get the same refund.
//! - The provider has forgotten that key: it lists the refund under it, so the refund is not requested again.
//! - Staff have refunded a part in the provider's dashboard: only the rest is requested.
//! - That refund fails after it was deducted: the missing money is listed for a person (`unpaid_deductions`).
//! - Two dates are refunded at once, and their shards' clocks disagree on the order: only one of them deducts it.
//! - Another date of the payment records a chargeback: the refund deducts it first.
//! - The refund stays pending for longer than the provider keeps its key: its id is recorded, and it is only looked up.
//! - The refund fails, even after it was paid: it is owed again under a new key, which changes once for each failed id.
//! - A slow process settles a refund that has failed meanwhile: the cluster refuses that id.
//! - One refund keeps failing: it doesn't block the others, and after a few tries it is left to the staff.

use rowlock_proto::saga::NOTHING_TO_PAY;

use super::refunds_elsewhere::{self, ELSEWHERE};
use super::{Call, CallResult, Checkout, Goal, Next, RefundId, Waiting, unpaid_deductions};
use crate::engine::error::Error;
use crate::engine::order::Order;
use crate::engine::pay::Paid;
use crate::engine::provider::{PaymentDetails, Refund, RefundState, RefundStatus, order_of_key};
use crate::engine::step::Step;
use crate::model::types::BookingId;
use crate::sales::chargebacks::Payable;

impl Checkout {
    /// Asks the provider for the next owed refund, or ends the checkout.
    pub(super) async fn pay_refunds(&mut self) -> Result<Next, Error> {
        for order in self.paid_orders().await? {
            for refund in &order.payable {
                let id = RefundId { order: order.id, number: refund.number };
                if self.progress.tried.contains(&id) {
                    continue;
                }
                self.progress.tried.push(id);

                if let Some(reference) = order.details.ledger.pending_refund(refund.number) {
                    // `resume` has just seen the status.
                    if matches!(self.goal, Goal::Resume(_)) {
                        continue;
                    }
                    let waiting = Waiting::DescribePendingRefund(id, reference.to_owned());
                    return Ok(self.ask(Call::Describe(refund.payment.clone()), waiting));
                }

                if refund.amount == 0 {
                    self.try_to_record(&order, id, NOTHING_TO_PAY, RefundStatus::Paid).await;
                } else {
                    let call = Call::Describe(refund.payment.clone());
                    return Ok(self.ask(call, Waiting::DescribeBeforeRefund(id)));
                }
            }
        }

        if matches!(self.goal, Goal::Recover(_)) && !self.progress.tried.is_empty() {
            return Ok(self.end_as(Paid::Refunded));
        }
        self.end().await
    }

    /// Requests an owed refund, less what was refunded elsewhere, unless the provider already lists it.
    pub(super) async fn plan_refund(
        &mut self,
        id: RefundId,
        result: CallResult,
    ) -> Result<Next, Error> {
        let order = Box::pin(self.order_of(id)).await?;
        let owed = order.iter().flat_map(|order| &order.payable).find(|it| it.number == id.number);

        // Another checkout may have been faster.
        let owed = owed.filter(|refund| refund.state != RefundState::Pending);
        let (Some(order), Some(refund)) = (&order, owed) else { return self.pay_refunds().await };

        let payment = match result {
            CallResult::Payment(payment) => Some(payment),
            CallResult::UnknownPayment | CallResult::Unsupported => None,
            CallResult::Id(_) | CallResult::Status(_) | CallResult::Failed => {
                return self.pay_refunds().await;
            }
        };
        let mut listed = payment.iter().flat_map(|payment| &payment.refunds);
        if let Some(sent) = listed.find(|it| it.key.as_ref() == Some(&refund.key)) {
            return Box::pin(self.after_refund(id, CallResult::Id(sent.id.clone()))).await;
        }

        // P6: the bank may have returned this money on another date of the payment.
        let engine = &order.scope.engine;
        let deduct = || Box::pin(engine.client.deduct_chargebacks(&order.details));
        let payable = engine.read(deduct).await?;
        if payable != Payable::AsRead {
            // A withheld refund may have been cut too, even to nothing, and the caller must not see it as owed then.
            self.reload().await?;
            if payable == Payable::Changed {
                self.progress.tried.retain(|&tried| tried != id);
            }
            return self.pay_refunds().await;
        }

        let mut deduction = Some(0);
        let has_keyless = |it: &PaymentDetails| refunds_elsewhere::without_key(it).next().is_some();
        if let Some(payment) = payment.filter(has_keyless) {
            let orders = Box::pin(orders_paid_by(&payment, order)).await?;
            deduction = refunds_elsewhere::deduction(&payment, &orders, id);

            // The clocks of two shards differ, so a refund that follows this one may have been decided before it. Whoever
            // is paying that one does not know of this one, and deducts the same money. Once it is sent, its deduction
            // is known, so it goes first.
            let later = refunds_elsewhere::later_of_others(&payment, &orders, id);
            let untried = later.into_iter().find(|other| !self.progress.tried.contains(other));
            if let Some(other) = untried.filter(|_| deduction.is_some_and(|amount| amount > 0)) {
                self.progress.tried.retain(|&tried| tried != id);
                self.progress.tried.push(other);
                let call = Call::Describe(refund.payment.clone());
                return Ok(self.ask(call, Waiting::DescribeBeforeRefund(other)));
            }
        }

        match deduction.map(|deduction| refund.amount.saturating_sub(deduction)) {
            Some(0) => _ = self.try_to_record(order, id, ELSEWHERE, RefundStatus::Paid).await,
            Some(amount) if refund.state == RefundState::Owed => {
                let call = Call::Refund(Refund { amount, ..refund.clone() });
                return Ok(self.ask(call, Waiting::Refund(id)));
            }
            Some(_) | None => {}
        }
        self.pay_refunds().await
    }

    pub(super) async fn after_refund(
        &mut self,
        refund: RefundId,
        result: CallResult,
    ) -> Result<Next, Error> {
        let order = Box::pin(self.order_of(refund)).await?;
        let (CallResult::Id(reference), Some(order)) = (result, &order) else {
            return self.pay_refunds().await;
        };

        // The id is recorded before its status is read. So a failure either shows in that status, or comes later, when
        // its webhook finds the id in the order.
        let recorded =
            self.record_status(order, refund.number, &reference, RefundStatus::Pending).await;
        if let Err(error) = recorded {
            tracing::warn!(order = %order.id, %error, "recording a refund failed");
            return self.pay_refunds().await;
        }

        let payment = order.payment_at(&self.provider).unwrap_or_default().to_owned();
        Ok(self.ask(Call::Describe(payment), Waiting::DescribeNewRefund(refund, reference)))
    }

    /// A refund that has failed at once waits for the next checkout, so that it doesn't use up its tries in a moment.
    pub(super) async fn check_new_refund(
        &mut self,
        refund: RefundId,
        reference: String,
        result: CallResult,
    ) -> Result<Next, Error> {
        self.record_described(refund, &reference, result).await?;
        self.pay_refunds().await
    }

    pub(super) async fn check_pending_refund(
        &mut self,
        refund: RefundId,
        reference: String,
        result: CallResult,
    ) -> Result<Next, Error> {
        if self.record_described(refund, &reference, result).await? == Some(RefundStatus::Failed) {
            self.progress.tried.retain(|&tried| tried != refund);
        }
        self.pay_refunds().await
    }

    /// Records that a refund was paid or has failed, if its payment's description says so. Returns what it has recorded.
    async fn record_described(
        &mut self,
        refund: RefundId,
        reference: &str,
        result: CallResult,
    ) -> Result<Option<RefundStatus>, Error> {
        let status = match result {
            CallResult::Payment(payment) => payment.refund_status(reference),
            // Nothing more will be known than the refund's id, as for a payment from before the adapter stored its keys.
            CallResult::Unsupported | CallResult::UnknownPayment => Some(RefundStatus::Paid),
            _ => None,
        };
        let Some(status) = status.filter(|&status| status != RefundStatus::Pending) else {
            return Ok(None);
        };

        let Some(order) = Box::pin(self.order_of(refund)).await? else { return Ok(None) };
        Ok(self.try_to_record(&order, refund, reference, status).await.then_some(status))
    }

    /// Records the refunds of `payment` that were paid or have failed since the cluster last heard of them.
    pub(super) async fn record_refund_statuses(
        &mut self,
        payment: &PaymentDetails,
    ) -> Result<(), Error> {
        // The checkout that sold a lead may have stopped before its parts.
        let others = self.order.others().await?;
        if others.iter().any(|other| other.details.as_open_part().is_some()) {
            self.settle_parts(&self.order).await?;
        }

        for order in self.paid_orders().await? {
            for (number, refund) in (0..).zip(&order.details.extras.refunds) {
                if payment.refund_status(&refund.reference) == Some(RefundStatus::Failed) {
                    self.record_status(&order, number, &refund.reference, RefundStatus::Failed)
                        .await?;
                }
            }

            for refund in &order.payable {
                if let Some(reference) = order.details.ledger.pending_refund(refund.number)
                    && let Some(status) = payment.refund_status(reference)
                {
                    self.record_status(&order, refund.number, reference, status).await?;
                }
            }
        }
        Box::pin(unpaid_deductions::list(payment, &self.order)).await
    }

    /// Returns the order that owes a refund, if it shares the payment of this checkout's order.
    async fn order_of(&self, refund: RefundId) -> Result<Option<Order>, Error> {
        if self.order.payment_at(&self.provider).is_none() {
            return Ok(None);
        }
        if refund.order == self.order.id {
            return Ok(Some(self.order.clone()));
        }

        let orders =
            Box::pin(orders_from(self.order.details.ledger.charged_for, &self.order)).await?;
        Ok(orders.into_iter().find(|order| order.id == refund.order))
    }

    /// Returns the orders whose refunds this checkout pays. A webhook names only the order for which a payment was
    /// made, so `resume` also looks after the others that it has paid for.
    async fn paid_orders(&self) -> Result<Vec<Order>, Error> {
        if self.order.payment_at(&self.provider).is_none() {
            return Ok(Vec::new());
        }

        if matches!(self.goal, Goal::Resume(_)) {
            Box::pin(self.order.orders_of_payment()).await
        } else {
            Ok(vec![self.order.clone()])
        }
    }

    /// Like [`Self::record_status`], for a refund that stays owed after an error. Returns false then.
    async fn try_to_record(
        &mut self,
        order: &Order,
        refund: RefundId,
        reference: &str,
        status: RefundStatus,
    ) -> bool {
        let recorded = self.record_status(order, refund.number, reference, status).await;
        if let Err(error) = &recorded {
            tracing::warn!(order = %order.id, %error, "recording a refund failed");
        }
        recorded.is_ok()
    }

    async fn record_status(
        &mut self,
        order: &Order,
        refund: u32,
        reference: &str,
        status: RefundStatus,
    ) -> Result<(), Error> {
        let is_recorded_as_pending = order.details.ledger.pending_refund(refund) == Some(reference);
        let reference = reference.to_owned();
        let step = match status {
            RefundStatus::Pending if is_recorded_as_pending => return Ok(()),
            RefundStatus::Pending => Step::RefundPending { refund, reference },
            RefundStatus::Paid => Step::Settle { refund, reference },
            RefundStatus::Failed => Step::RefundFailed { refund, reference },
        };

        let changed = Box::pin(order.step(&self.provider, step)).await?;
        if changed.id == self.order.id {
            self.order = changed;
        }
        Ok(())
    }
}

/// Returns all orders that share the payment of `order`.
async fn orders_paid_by(payment: &PaymentDetails, order: &Order) -> Result<Vec<Order>, Error> {
    orders_from(order_of_key(&payment.key), order).await
}

/// The same, given the order for which the payment was made. Only that one leads to all others.
async fn orders_from(first: Option<BookingId>, order: &Order) -> Result<Vec<Order>, Error> {
    let first = match first {
        Some(first) if first != order.id => order.read_linked(first).await?,
        Some(_) | None => None,
    };
    let first = first.filter(|first| first.details.intent == order.details.intent);

    first.as_ref().unwrap_or(order).orders_of_payment().await
}

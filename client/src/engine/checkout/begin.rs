//! The first step of a checkout, for each goal.
//!
//! The code handles these failures:
//! - A crash before a payment is attached: nothing was charged. The attempt's key is derived from the order, so the next
//!   `pay` continues it; otherwise `recover` closes it.
//! - Two calls at once: they share one attempt, and only the one payment that is attached to it is charged.
//! - The total has changed: the cluster refuses the attempt and forgets its key, so a call with the new total succeeds.
//! - Another provider's attempt is open: its key and its intent have another name, so it is left alone.

use rowlock_proto::saga::attached_intent_id;

use super::late::payment_not_found;
use super::{Call, Checkout, Goal, Next, Waiting};
use crate::engine::command::Action;
use crate::engine::error::Error;
use crate::engine::order::{Order, is_in_payment};
use crate::engine::pay::Paid;
use crate::engine::provider::{check_id, check_stored_name};
use crate::engine::step::Step;
use crate::model::types::ErrorCode;
use crate::sales::combined::OrderShare;

impl Checkout {
    pub(super) async fn start(&mut self) -> Result<Next, Error> {
        check_stored_name(&self.provider)?;

        match self.goal.clone() {
            Goal::Pay(shares) => Box::pin(self.start_paying(&shares)).await,
            Goal::Resume(payment) | Goal::RecoverLate(payment) => {
                check_id(&payment).map_err(|_| payment_not_found())?;
                Ok(self.ask(Call::Describe(payment), Waiting::DescribeResumed))
            }
            Goal::Abandon => Box::pin(self.start_abandoning()).await,
            Goal::Recover(_) => Box::pin(self.start_recovering()).await,
            Goal::Refund => Box::pin(self.pay_refunds()).await,
        }
    }

    async fn start_paying(&mut self, shares: &[OrderShare]) -> Result<Next, Error> {
        let is_open = is_in_payment(&self.order.details);
        let has_payment = is_open && !self.order.details.intent.is_empty();

        // Only the cluster can say whether a payment is for the same orders.
        if shares.len() > 1 || !(has_payment || self.order.state.was_paid()) {
            let attempt = self.order.details.attempt + u32::from(!is_open);
            match self.begin_attempt(attempt, shares).await {
                // A concurrent call has already ended this attempt.
                Err(error) if error.code() == Some(ErrorCode::PaymentFenced) => {
                    self.reload().await?;

                    // The next attempt may be for other orders.
                    let now = &self.order.details;
                    if now.attempt > attempt && (shares.len() > 1 || now.ledger.combined.is_some())
                    {
                        return Ok(self.end_as(Paid::Open));
                    }
                }
                begun => self.order = begun?,
            }
        }

        if is_in_payment(&self.order.details) {
            Box::pin(self.join_attempt()).await
        } else {
            Box::pin(self.pay_refunds()).await
        }
    }

    async fn begin_attempt(&self, attempt: u32, shares: &[OrderShare]) -> Result<Order, Error> {
        let (order, provider) = (&self.order, &self.provider);

        // The key is derived from the attempt's number, so concurrent and repeated calls share one attempt.
        let key = order.key_for(&format!("attempt:{attempt}:{provider}"));
        let step = match *shares {
            [OrderShare { amount: 0, .. }] => {
                return order.send(key, Action::SellFree(order.id)).await;
            }
            [OrderShare { amount, .. }] => Step::Begin { key, amount },
            _ => Step::BeginOrder { key, shares: shares.to_vec() },
        };
        order.step(provider, step).await
    }

    async fn start_abandoning(&mut self) -> Result<Next, Error> {
        if let Some(combined) = self.order.details.as_open_part() {
            let lead = combined.lead;
            let detail = format!("the order is being paid together with {lead}; abandon that one");
            return Err(Error::refused(ErrorCode::PaymentInProgress, detail));
        }

        if is_in_payment(&self.order.details) {
            Box::pin(self.join_attempt()).await
        } else {
            self.end().await
        }
    }

    async fn start_recovering(&mut self) -> Result<Next, Error> {
        if !self.order.needs_recovery(&self.provider) {
            return Ok(Next::Nothing);
        }
        if !self.order.payable.is_empty() {
            return Box::pin(self.pay_refunds()).await;
        }

        // A part of a combined order has no payment of its own, and follows its lead.
        if self.order.details.as_open_part().is_some() {
            self.settle_parts(&self.order).await?;
            self.reload().await?;
            return self.end().await;
        }

        Box::pin(self.join_attempt()).await
    }

    /// Gives the parts that `order` lists the outcome of their lead's attempt, if that is decided.
    pub(super) async fn settle_parts(&self, order: &Order) -> Result<(), Error> {
        let Some(combined) = &order.details.ledger.combined else { return Ok(()) };
        let engine = &order.scope.engine;
        engine.read(|| Box::pin(engine.client.settle_parts(combined))).await.map(drop)
    }
}

impl Order {
    /// Returns true if recovery for `provider` has work on this order. An attempt without a payment names no provider,
    /// so any may close it. A pending move to another date looks like such an attempt, but is left alone.
    pub(in crate::engine) fn needs_recovery(&self, provider: &str) -> bool {
        let is_open = is_in_payment(&self.details) && self.details.pending_move().is_none();
        match self.payment_at(provider) {
            Some(_) => is_open || !self.payable.is_empty(),
            None => is_open && attached_intent_id(&self.details.intent).is_none(),
        }
    }
}

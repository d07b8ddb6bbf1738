//! Runs the payment saga with a shop's provider (P6).
//!
//! The code handles these failures:
//! - A crash before a payment is attached: nothing was charged. The attempt's key is derived from the order, so the next
//!   `pay` continues it; otherwise `recover` closes it.
//! - A crash after that, or no answer: the order keeps its seats, and `pay` or `recover` resumes from the provider's state.
//! - Two calls at once: they share one attempt, and only the one payment that is attached to it is charged. If `create`
//!   fails for one of them, the attempt is closed before it fails, so the other can't charge it.
//! - The open attempt is for other orders or another sum: the call neither charges it nor passes its challenge on. It
//!   still records a result, since the page to which a customer returns may know only the first order.
//! - The hold ends during the charge: the open attempt keeps the seats.
//! - Another provider's attempt is open: its key and its intent have another name, so it is left alone.
//! - A charge succeeds after its attempt has failed, and the seats are gone: the order owes a refund until it is paid.

use rowlock_proto::saga::{self, IntentState, NO_INTENT, Outcome, ResumeReason, StepResult};

use super::command::Action;
use super::error::{BoxError, Error};
use super::order::{Order, is_in_payment};
use super::provider::{Payment, Provider, Refund, Status, ask, check_id, check_name};
use super::step::Step;
use crate::model::error::Error as CallError;
use crate::model::types::{BookingState, ErrorCode};
use crate::sales::combined::OrderShare;

/// Here the saga's intents are the provider's own ids, and its actions are URLs.
pub(super) type SagaStep = saga::Step<String>;
type Intent = (String, IntentState<String>);

/// The outcome of [`Order::pay`], with the order as it was last seen.
#[derive(Clone, Debug)]
#[must_use = "the seats are sold only if it is `Sold`"]
#[non_exhaustive]
pub enum Paid {
    /// The order is paid, and has its seats.
    Sold(Order),
    /// Nothing was charged; the order's `attempt` has the reason. If it is still `Held`, another card can be tried.
    Declined(Order),
    /// The customer must act at this URL. Call `pay` again when they return. If they give up, cancel the payment at your
    /// provider first: `pay` then ends the attempt as declined.
    Action(Order, String),
    /// The order was charged, and has no seats. The money has gone back, except for what is in [`Order::owed`].
    Refunded(Order),
    /// The provider or the cluster has not answered, and the customer may have been charged. Don't refund or report a
    /// failure: call `pay` again, or leave it to [`Engine::recover`](super::Engine::recover).
    Open(Order),
}

impl Order {
    /// Charges the order's total and sells its seats. They are kept for as long as the payment is open, also beyond the
    /// hold's end. A free order is sold without the provider.
    ///
    /// It is safe to call again, or twice at once: an open payment is continued, and a paid order is not charged again.
    /// After a decline it makes a new payment. If it is dropped or crashes, [`Engine::recover`](super::Engine::recover)
    /// finishes it.
    ///
    /// ```no_run
    /// # use rowlock_client::engine::*;
    /// # async fn example(order: Order, provider: impl Provider) -> Result<(), BoxError> {
    /// match order.pay(&provider).await? {
    ///     Paid::Sold(order) => println!("your reference is {}", order.id.reference()),
    ///     Paid::Declined(_) => println!("please try another card"),
    ///     Paid::Action(_, url) => println!("please continue at {url}"),
    ///     Paid::Refunded(_) => println!("this order was refunded"),
    ///     _ => println!("we are waiting for your bank"),
    /// }
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// After an error, this call has charged nothing. A doubt is [`Paid::Open`], and never an error.
    ///
    /// - Refused with `booking-expired`; `booking-state-conflict` after a release; `amount-mismatch` if the total has
    ///   changed since this order was read; `payment-in-progress` during an attempt of another provider or for other
    ///   orders; or `sale-closed`.
    /// - [`Error::NotDone`] if the cluster does not answer before the payment begins.
    pub async fn pay(&self, provider: &impl Provider) -> Result<Paid, Error> {
        self.pay_with(&[], provider).await
    }

    /// Like [`Self::pay`], with one charge for this order and up to 31 `others` of its customer, in any events. All are
    /// sold, or none (P11). Each is refunded on its own. Needs cluster version 3.
    ///
    /// ```no_run
    /// # use rowlock_client::engine::*;
    /// # async fn example(friday: Order, saturday: Order, provider: impl Provider) -> Result<(), BoxError> {
    /// if let Paid::Sold(_) = friday.pay_with(&[saturday], &provider).await? {
    ///     println!("see you on both days");
    /// }
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// As [`Self::pay`], for each of the orders. Also refused with `invalid` if their customers or currencies differ,
    /// and with `booking-state-conflict` if one was paid without the others.
    pub async fn pay_with(&self, others: &[Self], provider: &impl Provider) -> Result<Paid, Error> {
        check_name(provider.name())?;
        if others.iter().any(|other| {
            (other.details.user, &other.currency) != (self.details.user, &self.currency)
        }) {
            return Err(Error::refused(
                ErrorCode::Invalid,
                "the orders have different customers or currencies",
            ));
        }

        let engine = &self.scope.engine;
        let key = self.key_for("pay");
        let paid = match Box::pin(self.try_pay(others, provider)).await {
            Err(Error::InDoubt(_)) => Paid::Open(self.clone()),
            Err(Error::NotDone(cause)) => match engine.keep_doubt(key, cause) {
                CallError::Unknown => Paid::Open(self.clone()),
                cause => return Err(Error::NotDone(cause)),
            },
            decided => decided?,
        };

        // The engine remembers the open payment. A later call that can't reach the cluster then returns `Open`, and not
        // an error, which would suggest that nothing was charged.
        if let Paid::Open(_) | Paid::Action(..) = paid {
            engine.keep_doubt(key, CallError::Unknown);
        }
        Ok(paid)
    }

    async fn try_pay(&self, others: &[Self], provider: &impl Provider) -> Result<Paid, Error> {
        let mut order = self.reload().await?;
        let name = provider.name();
        let is_open = is_in_payment(&order.details);

        // Only the cluster can say whether a payment is for the same orders.
        if !others.is_empty()
            || (!order.state.was_paid() && (!is_open || order.details.intent.is_empty()))
        {
            // The key is derived from the attempt's number, so concurrent and repeated calls share one attempt.
            let attempt = order.details.attempt + u32::from(!is_open);
            let key = self.key_for(&format!("attempt:{attempt}:{name}"));
            let begun = match self.total {
                _ if !others.is_empty() => {
                    let shares = [self]
                        .into_iter()
                        .chain(others)
                        .map(|part| OrderShare::new(part.id, part.total))
                        .collect();
                    self.step(name, Step::BeginOrder { key, shares }).await
                }
                0 => self.send(key, Action::SellFree(self.id)).await,
                amount => self.step(name, Step::Begin { key, amount }).await,
            };

            order = match begun {
                // A concurrent call has already ended this attempt.
                Err(error) if error.code() == Some(ErrorCode::PaymentFenced) => {
                    let now = self.reload().await?;
                    // The next attempt may be for other orders.
                    if now.details.attempt > attempt
                        && (!others.is_empty() || now.details.ledger.combined.is_some())
                    {
                        return Ok(Paid::Open(now));
                    }
                    now
                }
                begun => begun?,
            };
        }

        if !is_in_payment(&order.details) {
            return Ok(Paid::of(order.pay_owed(provider).await));
        }

        // The saga resumes from the provider's state, since an earlier call may have stopped at any step.
        let step = match (order.payment_at(name), order.details.intent.as_str()) {
            (Some(id), _) => match ask(provider, self.id, provider.status(id)).await {
                Some(Status::Created) => SagaStep::Charge { intent: id.to_owned() },
                Some(status) => saga::resume(Some(status.of(id)), ResumeReason::Poll),
                None => SagaStep::End(Outcome::Open),
            },
            (None, "") => SagaStep::Create,
            (None, NO_INTENT) => SagaStep::Close,
            (None, _) => return Err(Error::refused(ErrorCode::PaymentInProgress, "")),
        };

        if matches!(
            step,
            SagaStep::Create | SagaStep::Charge { .. } | SagaStep::End(Outcome::Action { .. })
        ) {
            self.check_same_purchase(others, &order)?;
        }
        Ok(order.run_saga(provider, step).await)
    }

    /// Refuses unless the attempt of `running` is for what the caller asked to pay. The cluster has compared any `others`.
    fn check_same_purchase(&self, others: &[Self], running: &Self) -> Result<(), Error> {
        if others.is_empty() && running.details.ledger.combined.is_some() {
            let detail = "the order is being paid together with others";
            return Err(Error::refused(ErrorCode::PaymentInProgress, detail));
        }

        let sum = others.iter().fold(self.total, |sum, other| sum.saturating_add(other.total));
        if sum != running.details.amount_due() {
            let detail = "the open payment is for another total; read the order again";
            return Err(Error::refused(ErrorCode::AmountMismatch, detail));
        }
        Ok(())
    }

    /// Carries out the steps of the open attempt, beginning with `step`.
    pub(super) async fn run_saga(self, provider: &impl Provider, mut step: SagaStep) -> Paid {
        let payment = self.payment_at(provider.name()).map(str::to_owned);
        let mut run = Run {
            provider,
            attempt: self.details.attempt,
            amount: self.details.amount_due(),
            payment,
            order: self,
        };

        let outcome = loop {
            if let SagaStep::End(outcome) = step {
                break outcome;
            }
            let result = Box::pin(run.execute(&step)).await;
            step = saga::next(step, result);
        };

        let Run { order, .. } = run;
        match outcome {
            Outcome::Action { action, .. } => Paid::Action(order, action),
            Outcome::Paid | Outcome::Declined { .. } => Paid::of(order),
            Outcome::Open => Paid::Open(order),
            // Another process has acted on the order, and may have sold it.
            Outcome::Overtaken | Outcome::Refunded => {
                order.reload().await.map_or(Paid::Open(order), Paid::of)
            }
        }
    }
}

impl Paid {
    pub(super) const fn of(order: Order) -> Self {
        match order.state {
            BookingState::Confirmed => Self::Sold(order),
            BookingState::RefundDue | BookingState::Refunded => Self::Refunded(order),
            BookingState::Paying | BookingState::Capturing => Self::Open(order),
            BookingState::Held | BookingState::Released | BookingState::Expired => {
                Self::Declined(order)
            }
        }
    }
}

impl Status {
    pub(super) fn of(self, id: &str) -> Intent {
        let state = match self {
            Self::Created => IntentState::RequiresConfirmation,
            Self::Action(url) => IntentState::RequiresAction(url),
            Self::Processing => IntentState::Processing,
            Self::Authorized => IntentState::Authorized,
            Self::Charged => IntentState::Succeeded,
            // Many providers let a declined payment be charged again, so it is not final until it is cancelled.
            Self::Declined(reason) => IntentState::Refused(reason),
            Self::Canceled => IntentState::Canceled,
        };
        (id.to_owned(), state)
    }
}

/// One attempt. It has its own copy of these facts, because `order` may come to show a later attempt.
struct Run<'a, P> {
    provider: &'a P,
    attempt: u32,
    amount: u64,
    /// The payment that is known to be attached.
    payment: Option<String>,
    order: Order,
}

impl<P: Provider> Run<'_, P> {
    async fn execute(&mut self, step: &SagaStep) -> StepResult<Intent> {
        let provider = self.provider;
        let attempt = self.attempt;

        match step.clone() {
            SagaStep::Create => self.create().await,
            SagaStep::Charge { intent } => self.ask(&intent, provider.charge(&intent)).await,
            SagaStep::Capture { intent } => self.ask(&intent, provider.capture(&intent)).await,
            SagaStep::Cancel { intent, .. } => {
                match self.ask(&intent, provider.cancel(&intent)).await {
                    // After the cancellation, a decline is final.
                    StepResult::Intent((id, IntentState::Refused(reason))) => {
                        StepResult::Intent((id, IntentState::Declined(reason)))
                    }
                    result => result,
                }
            }
            SagaStep::Refund { intent } => self.refund(intent).await,
            SagaStep::Attach { intent: payment } => {
                // The saga ends unless this step succeeds.
                self.payment = Some(payment.clone());
                self.record(Step::Attach { attempt, payment }, StepResult::Attached).await
            }
            SagaStep::Commit { intent: payment } => {
                self.record(Step::Authorize { attempt, payment }, StepResult::Committed).await
            }
            SagaStep::Record { intent: payment } => {
                match self.record(Step::Confirm { attempt, payment }, StepResult::Sold).await {
                    StepResult::Sold if self.order.state == BookingState::RefundDue => {
                        StepResult::SeatsGone
                    }
                    result => result,
                }
            }
            // `Step::Fail` closes every attempt that has no payment.
            SagaStep::Close => StepResult::Attached,
            SagaStep::Fail { reason } => {
                let payment = self.payment.clone();
                self.record(Step::Fail { attempt, payment, reason }, StepResult::Failed).await
            }
            SagaStep::End(_) => StepResult::NoCluster,
        }
    }

    async fn create(&self) -> StepResult<Intent> {
        let order = self.order.id;
        let currency = self.order.currency.clone();
        let payment = Payment {
            key: format!("{order}:{}", self.attempt),
            order,
            amount: self.amount,
            currency,
        };

        let created = async {
            let id = self.provider.create(&payment).await?;
            check_id(&id)?;
            Ok(Status::Created.of(&id))
        };
        ask(self.provider, order, created).await.map_or(StepResult::NoProvider, StepResult::Intent)
    }

    async fn ask(
        &self,
        id: &str,
        call: impl Future<Output = Result<Status, BoxError>>,
    ) -> StepResult<Intent> {
        let status = ask(self.provider, self.order.id, call).await;
        status.map_or(StepResult::NoProvider, |status| StepResult::Intent(status.of(id)))
    }

    async fn record(&mut self, step: Step, done: StepResult<Intent>) -> StepResult<Intent> {
        match self.order.step(self.provider.name(), step).await {
            Ok(order) => {
                self.order = order;
                done
            }
            // Only these say that the attempt has lost. After any other refusal, a refund could hit a sold seat.
            Err(error)
                if matches!(
                    error.code(),
                    Some(ErrorCode::PaymentFenced | ErrorCode::SaleClosed)
                ) =>
            {
                StepResult::Fenced
            }
            Err(error) => {
                tracing::warn!(order = %self.order.id, %error, "recording a step of a payment failed");
                StepResult::NoCluster
            }
        }
    }

    async fn refund(&mut self, payment: String) -> StepResult<Intent> {
        let order = self.order.id;
        if self.order.state == BookingState::RefundDue && self.order.details.attempt == self.attempt
        {
            // Any part that can't be refunded now stays owed, and `recover` pays it later.
            self.order = self.order.clone().pay_owed(self.provider).await;
            return StepResult::Refunded;
        }

        // A later attempt has replaced this one, so the cluster has no record from which `recover` could refund it.
        let key = format!("{order}:{}:late", self.attempt);
        let currency = self.order.currency.clone();
        let refund = Refund { key, order, number: 0, payment, amount: self.amount, currency };
        if ask(self.provider, order, self.provider.refund(&refund)).await.is_some() {
            return StepResult::Refunded;
        }

        tracing::error!(%order, payment = refund.payment, "a cancelled payment was charged; refund it by hand");
        StepResult::NoProvider
    }
}

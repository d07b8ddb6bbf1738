//! The loop that runs the saga: it executes a step, passes the result to the saga, and continues with the next step.

use std::time::Duration;

use api_payments::provider::{Error, NewIntent, with_timeout};
use api_payments::saga::{self, Outcome, Step, StepResult};
use rowlock_client::life::LATE_REFUND;
use rowlock_client::types::{Booking, BookingState, RequestKey};
use rowlock_client::{Answered, Error as ClusterError, key};
use rowlock_proto::ErrorCode;

use super::refunds::Unfinished;
use super::{combined, ownership, refunds};
use crate::app::App;

/// Number of tries to send a command to an unresponsive cluster, all with one key, before the payment is left open.
const TRIES_MAX: u32 = 3;
const PAUSE: Duration = Duration::from_millis(200);

/// One attempt to pay a booking.
#[derive(Clone, Debug)]
pub(crate) struct PaymentAttempt {
    pub(crate) booking: Booking,
    pub(crate) number: u32,
    /// The booking's total, and that of the others in its order.
    pub(crate) amount: u64,
    pub(crate) description: String,
    pub(crate) method: String,
    pub(crate) request: String,
    pub(crate) fingerprint: String,
    /// The intent of the attempt before this one.
    pub(crate) previous: String,
}

impl PaymentAttempt {
    /// Returns the booking's current attempt, for resuming a payment that another request started.
    pub(crate) fn current(booking: Booking) -> Self {
        Self {
            number: booking.attempt,
            // Only `Step::Create` reads the amount, and the intent has been created already or never will be.
            amount: 0,
            booking,
            description: String::new(),
            method: String::new(),
            request: String::new(),
            fingerprint: String::new(),
            previous: String::new(),
        }
    }
}

/// Outcome of an attempt, and the booking from the cluster's last answer.
#[derive(Debug)]
pub(crate) struct Ended {
    pub(crate) outcome: Outcome,
    pub(crate) booking: Option<Answered<Booking>>,
    /// The reason, if the outcome is [`Outcome::Open`].
    pub(super) unfinished: Unfinished,
}

/// Carries out the saga's steps, beginning with `step`, until the saga ends.
pub(crate) async fn run_saga(app: &App, attempt: &PaymentAttempt, mut step: Step) -> Ended {
    let mut booking = None;
    let mut unfinished = Unfinished::Open;
    // A failure erases the list of parts, so it is read first.
    let order = Box::pin(combined::led_by(app, &attempt.booking)).await;

    loop {
        if let Step::End(outcome) = step {
            app.metrics.count_payment(match &outcome {
                Outcome::Paid => "paid",
                Outcome::Declined { .. } => "declined",
                Outcome::Action { .. } => "action_required",
                Outcome::Overtaken => "overtaken",
                Outcome::Refunded => "refunded",
                Outcome::Open => "open",
            });

            if let Some(order) = &order
                && let Err(error) = Box::pin(app.inventory.settle_parts(order)).await
            {
                tracing::debug!(lead = %order.lead, %error, "the reconciler will settle the parts of an order");
            }
            return Ended { outcome, booking, unfinished };
        }

        let step_result = execute_step(app, attempt, &step, &mut booking, &mut unfinished).await;
        if let (Step::Record { .. }, StepResult::Fenced | StepResult::SeatsGone) =
            (&step, &step_result)
        {
            tracing::error!(booking = %attempt.booking.id, ?step_result, "the customer was charged after losing the seats; refunding");
        }
        step = saga::next(step, step_result);
    }
}

async fn execute_step(
    app: &App,
    attempt: &PaymentAttempt,
    step: &Step,
    last: &mut Option<Answered<Booking>>,
    unfinished: &mut Unfinished,
) -> StepResult {
    let provider = &app.provider;
    match step {
        Step::Create => {
            let new = NewIntent {
                key: format!("{}:{}", attempt.booking.id, attempt.number),
                booking: attempt.booking.id.to_string(),
                event: attempt.booking.event.to_string(),
                user: attempt.booking.user.to_string(),
                reference: attempt.booking.id.reference().to_string(),
                description: attempt.description.clone(),
                amount: attempt.amount,
                currency: attempt.booking.currency.clone(),
                method: attempt.method.clone(),
                request: attempt.request.clone(),
                fingerprint: attempt.fingerprint.clone(),
                previous: attempt.previous.clone(),
            };

            let created = await_intent(attempt, provider.create(new)).await;
            if let StepResult::Intent(intent) = &created {
                Box::pin(ownership::mark(app, attempt.booking.id, attempt.number, &intent.id))
                    .await;
            }
            created
        }
        Step::Charge { intent: id } => await_intent(attempt, provider.confirm(id)).await,
        Step::Capture { intent: id } => await_intent(attempt, provider.capture(id)).await,
        Step::Cancel { intent: id, .. } => await_intent(attempt, provider.cancel(id)).await,
        Step::Refund { intent: id } => {
            let new = refunds::whole_refund(attempt.booking.id, id);
            let booking = last.as_ref().map_or(&attempt.booking, |answered| &answered.value);
            let is_recorded = booking.state == BookingState::RefundDue && booking.intent == *id;
            // P6: staff may have paid the refund, and the provider would not know.
            if is_recorded && !booking.owes_late() {
                return StepResult::Refunded;
            }

            let reference = match Box::pin(refunds::ask_provider(app, new)).await {
                Ok(reference) => reference,
                Err(error) if is_recorded && !matches!(error, Error::NoIntent(_)) => {
                    *unfinished =
                        Box::pin(refunds::note_unpaid(app, booking, LATE_REFUND, &error)).await;
                    return StepResult::NoProvider;
                }
                Err(Error::Pending(_)) => {
                    *unfinished = Unfinished::PendingRefund;
                    return StepResult::NoProvider;
                }
                Err(error) => return provider_failure(attempt, &error),
            };
            app.log_provider_success(refunds::PAYING, booking.id);

            // If recording the refund in the log fails, the reconciler later repeats the refund under the same key.
            match refunds::record_late_refund(app, booking, id, &reference).await {
                true => StepResult::Refunded,
                false => StepResult::NoCluster,
            }
        }
        Step::Attach { .. }
        | Step::Close
        | Step::Commit { .. }
        | Step::Record { .. }
        | Step::Fail { .. } => {
            // All tries share one key, so the step takes effect once even if an answer was lost.
            let key = key::request_key();
            for _ in 1..TRIES_MAX {
                match execute_on_cluster(app, attempt, step, key, last).await {
                    StepResult::NoCluster => tokio::time::sleep(PAUSE).await,
                    step_result => return step_result,
                }
            }
            execute_on_cluster(app, attempt, step, key, last).await
        }
        Step::End(_) => StepResult::NoCluster,
    }
}

/// Carries out the steps that are commands to the cluster.
async fn execute_on_cluster(
    app: &App,
    attempt: &PaymentAttempt,
    step: &Step,
    key: RequestKey,
    last: &mut Option<Answered<Booking>>,
) -> StepResult {
    let id = attempt.booking.id;
    let number = attempt.number;
    let user = attempt.booking.user;

    let sent = app.inventory.send_payment_step((id, number), step, user, key).await;
    let result = sent.map(|(step_result, order)| {
        if let Some(order) = order {
            *last = Some(order.map(|order| order.booking));
        }
        step_result
    });

    result.unwrap_or_else(|error| match error {
        ClusterError::Refused(refusal) => {
            if refusal.code == ErrorCode::SaleClosed {
                tracing::info!(booking = %id, ?step, "the event was cancelled during a payment");
            } else if refusal.code != ErrorCode::PaymentFenced {
                tracing::error!(booking = %id, %refusal, ?step, "the cluster refused a payment step");
            }
            StepResult::Fenced
        }
        ClusterError::Unknown | ClusterError::Unavailable { .. } => StepResult::NoCluster,
    })
}

async fn await_intent(
    attempt: &PaymentAttempt,
    answer: api_payments::provider::Answer<'_, api_payments::provider::Intent>,
) -> StepResult {
    match with_timeout(answer).await {
        Ok(intent) => StepResult::Intent(intent),
        Err(error) => provider_failure(attempt, &error),
    }
}

fn provider_failure(attempt: &PaymentAttempt, error: &Error) -> StepResult {
    match error {
        Error::Refused(reason) | Error::RefusedForGood(reason) => {
            tracing::warn!(booking = %attempt.booking.id, reason, "the payment provider refused a call");
            StepResult::Refused(reason.clone())
        }
        Error::NoResponse(_)
        | Error::Down(_)
        | Error::Postponed(_)
        | Error::NoIntent(_)
        | Error::Pending(_) => {
            tracing::error!(booking = %attempt.booking.id, %error, "a call to the payment provider failed");
            StepResult::NoProvider
        }
    }
}

//! The thin loop around the saga: carries out a step, reports the result to the saga, and goes on with the next step.

use std::time::Duration;

use api_payments::provider::{Before, Error, NewIntent, NewRefund, in_time};
use api_payments::saga::{self, Outcome, Seen, Step};
use rowlock_client::types::{Booking, BookingState, Confirmed, RequestKey};
use rowlock_client::{Answered, Error as ClusterError, key};
use rowlock_proto::ErrorCode;

use super::refunds;
use crate::app::App;

/// Attempts to reach a silent cluster, under the same key, before the payment is left open.
const TRIES_MAX: u32 = 3;
const PAUSE: Duration = Duration::from_millis(200);

/// One attempt to pay a booking.
#[derive(Clone, Debug)]
pub(crate) struct Attempt {
    pub(crate) booking: Booking,
    pub(crate) number: u32,
    pub(crate) method: String,
    pub(crate) request: String,
    pub(crate) fingerprint: String,
    /// The intent of the attempt before this one.
    pub(crate) previous: String,
}

impl Attempt {
    /// Returns the current attempt of a booking, for a server that continues it.
    pub(crate) fn found(booking: Booking) -> Self {
        Self {
            number: booking.attempt,
            booking,
            method: String::new(),
            request: String::new(),
            fingerprint: String::new(),
            previous: String::new(),
        }
    }
}

/// Outcome of an attempt, and the booking as the last answer showed it.
#[derive(Debug)]
pub(crate) struct Ended {
    pub(crate) outcome: Outcome,
    pub(crate) booking: Option<Answered<Booking>>,
}

/// Carries out steps from `step` on until there are no more.
pub(crate) async fn drive(app: &App, attempt: &Attempt, mut step: Step) -> Ended {
    let mut booking = None;
    loop {
        if let Step::End(outcome) = step {
            app.metrics.payment(match &outcome {
                Outcome::Paid => "paid",
                Outcome::Declined { .. } => "declined",
                Outcome::Action { .. } => "action_required",
                Outcome::Overtaken => "overtaken",
                Outcome::Refunded => "refunded",
                Outcome::Open => "open",
            });
            return Ended { outcome, booking };
        }
        let seen = carry_out(app, attempt, &step, &mut booking).await;
        if let (Step::Record { .. }, Seen::Fenced | Seen::SeatsGone) = (&step, &seen) {
            tracing::error!(booking = %attempt.booking.id, ?seen, "charged without seats; refunds");
        }
        step = saga::next(step, seen);
    }
}

async fn carry_out(
    app: &App,
    attempt: &Attempt,
    step: &Step,
    last: &mut Option<Answered<Booking>>,
) -> Seen {
    let provider = &app.provider;
    match step {
        Step::Create => {
            let new = NewIntent {
                key: format!("{}:{}", attempt.booking.id, attempt.number),
                booking: attempt.booking.id.to_string(),
                event: attempt.booking.event.to_string(),
                user: attempt.booking.user.to_string(),
                amount: attempt.booking.total,
                currency: attempt.booking.currency.clone(),
                method: attempt.method.clone(),
                request: attempt.request.clone(),
                fingerprint: attempt.fingerprint.clone(),
                previous: attempt.previous.clone(),
            };
            intent(attempt, provider.create(new)).await
        }
        Step::Charge { intent: id } => intent(attempt, provider.confirm(id)).await,
        Step::Capture { intent: id } => intent(attempt, provider.capture(id)).await,
        Step::Cancel { intent: id, .. } => intent(attempt, provider.cancel(id)).await,
        Step::Refund { intent: id } => {
            let key = format!("{}:{id}:late", attempt.booking.id);
            let before = Before::default();
            let new = NewRefund { key, intent: id.clone(), amount: None, before };
            let reference = match in_time(provider.refund(new)).await {
                Ok(reference) => reference,
                Err(Error::Pending(_)) => {
                    app.waiting_refunds.insert(attempt.booking.id);
                    return Seen::NoProvider;
                }
                Err(error) => return silent(attempt, &error),
            };
            let booking = last.as_ref().map_or(&attempt.booking, |answered| &answered.value);
            // If the log does not get the refund now, the next server to look asks for the same refund again.
            match refunds::settle_late(app, booking, id, &reference).await {
                true => Seen::Refunded,
                false => Seen::NoCluster,
            }
        }
        Step::Attach { .. }
        | Step::Close
        | Step::Commit { .. }
        | Step::Record { .. }
        | Step::Fail { .. } => {
            let key = key::request_key();
            for _ in 1..TRIES_MAX {
                match tell(app, attempt, step, key, last).await {
                    Seen::NoCluster => tokio::time::sleep(PAUSE).await,
                    seen => return seen,
                }
            }
            tell(app, attempt, step, key, last).await
        }
        Step::End(_) => Seen::NoCluster,
    }
}

/// Attaches an intent. If the answer is lost, the booking itself says which intent it has.
async fn attach(
    app: &App,
    attempt: &Attempt,
    intent: &str,
    key: RequestKey,
) -> Result<(), ClusterError> {
    let (id, number, user) = (attempt.booking.id, attempt.number, attempt.booking.user);
    match app.inventory.attach_intent(id, number, intent, user, key).await {
        Err(ClusterError::Unknown) => {
            let found = app.inventory.booking(id).await;
            let found = found.map_err(|_| ClusterError::Unknown)?.value;
            let has = (found.state, found.attempt, found.intent.as_str());
            if has == (BookingState::Paying, number, intent) {
                Ok(())
            } else {
                Err(ClusterError::Unknown)
            }
        }
        attached => attached.map(|_| ()),
    }
}

/// Carries out the steps that are commands to the cluster.
async fn tell(
    app: &App,
    attempt: &Attempt,
    step: &Step,
    key: RequestKey,
    last: &mut Option<Answered<Booking>>,
) -> Seen {
    let (id, number, user) = (attempt.booking.id, attempt.number, attempt.booking.user);
    let told = match step {
        Step::Attach { intent } => attach(app, attempt, intent, key).await.map(|()| Seen::Attached),
        Step::Close => attach(app, attempt, saga::NO_INTENT, key).await.map(|()| Seen::Attached),
        Step::Commit { intent } => {
            let committed = app.inventory.commit_authorized(id, number, intent, user, key).await;
            committed.map(|booking| {
                *last = Some(booking);
                Seen::Committed
            })
        }
        Step::Record { intent } => {
            let confirmed = app.inventory.confirm_payment(id, number, intent, user, key).await;
            confirmed.map(|answered| {
                let at = answered.at;
                let (seen, value) = match answered.value {
                    Confirmed::Sold(booking) => (Seen::Sold, booking),
                    Confirmed::RefundDue(booking) => (Seen::SeatsGone, booking),
                };
                *last = Some(Answered { value, at });
                seen
            })
        }
        Step::Fail { reason } => {
            let failed = app.inventory.fail_payment(id, number, reason, user, key).await;
            failed.map(|booking| {
                *last = Some(booking);
                Seen::LetGo
            })
        }
        Step::Create
        | Step::Charge { .. }
        | Step::Capture { .. }
        | Step::Cancel { .. }
        | Step::Refund { .. }
        | Step::End(_) => Ok(Seen::NoCluster),
    };
    told.unwrap_or_else(|error| match error {
        ClusterError::Refused(refusal) => {
            if refusal.code != ErrorCode::PaymentFenced {
                tracing::error!(booking = %id, %refusal, ?step, "a payment's step was refused");
            }
            Seen::Fenced
        }
        ClusterError::Unknown | ClusterError::Unavailable { .. } => Seen::NoCluster,
    })
}

async fn intent(
    attempt: &Attempt,
    answer: api_payments::provider::Answer<'_, api_payments::provider::Intent>,
) -> Seen {
    match in_time(answer).await {
        Ok(intent) => Seen::Intent(intent),
        Err(error) => silent(attempt, &error),
    }
}

fn silent(attempt: &Attempt, error: &Error) -> Seen {
    match error {
        Error::Refused(reason) => {
            tracing::warn!(booking = %attempt.booking.id, reason, "the payment provider refuses");
            Seen::Refused(reason.clone())
        }
        Error::Silent(_) | Error::Down(_) | Error::NoIntent(_) | Error::Pending(_) => {
            tracing::error!(booking = %attempt.booking.id, %error, "ask the payment provider");
            Seen::NoProvider
        }
    }
}

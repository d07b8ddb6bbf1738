//! Payments that wait for the customer at their bank (3-D Secure) or at PayPal.

use api_base::problem::Problem;
use api_payments::provider::{Error, Intent, IntentState, with_timeout};
use api_payments::saga::ResumeReason;
use api_payments::test_mode::add_test_prefix;
use rowlock_client::types::Booking;
use rowlock_proto::{BookingId, ErrorCode};

use crate::app::App;
use crate::money::payment::reconcile::reconcile_booking;

/// Returns a payment for the simulated bank of test mode. One that waits for authentication needs its secret.
pub async fn find_simulated(app: &App, intent: &str, secret: &str) -> Result<Intent, Problem> {
    // In live mode this would let anybody query the provider and learn which booking a payment belongs to.
    if !app.provider.is_test() {
        return Err(not_found());
    }
    let intent = with_timeout(app.provider.retrieve(intent)).await.map_err(|_| not_found())?;
    if matches!(&intent.state, IntentState::RequiresAction(action) if action.client_secret.reveal() != secret)
    {
        return Err(not_found());
    }
    Ok(intent)
}

/// Sends the result of the challenge to the provider and resumes the payment. Returns the payment's
/// state and the booking's id.
pub async fn complete_challenge(
    app: &App,
    intent: &str,
    secret: &str,
    approved: bool,
) -> Result<(IntentState, String), Problem> {
    let completed = with_timeout(app.provider.complete_challenge(intent, secret, approved)).await;
    let intent = completed.map_err(|error| match error {
        Error::NoResponse(_) | Error::Down(_) | Error::Postponed(_) => Problem::new(
            ErrorCode::PaymentProviderDown,
            "the payment provider is not responding; retry the request",
        ),
        Error::NoIntent(_) | Error::Refused(_) | Error::RefusedForGood(_) | Error::Pending(_) => {
            not_found()
        }
    })?;
    if let Ok(booking) = intent.booking.parse() {
        // If this fails, the reconciler finishes the payment later.
        reconcile_booking(app, booking, |_| ResumeReason::Poll).await;
    }
    Ok((intent.state, intent.booking))
}

fn not_found() -> Problem {
    Problem::new(ErrorCode::NotFound, "no payment with this id is awaiting authentication")
}

/// Returns the booking of a payment intent. Stripe passes the id without our test-mode prefix.
pub async fn booking_of_intent(app: &App, intent: &str) -> Result<String, Problem> {
    let own = intent.to_owned();
    let intent = if app.provider.owns(intent) { own } else { add_test_prefix(own) };
    match with_timeout(app.provider.retrieve(&intent)).await {
        Ok(intent) => Ok(intent.booking),
        Err(
            Error::NoIntent(_) | Error::Refused(_) | Error::RefusedForGood(_) | Error::Pending(_),
        ) => Err(Problem::booking_not_found()),
        Err(Error::NoResponse(_) | Error::Down(_) | Error::Postponed(_)) => {
            let detail = "the payment provider is not responding; try again in a moment";
            Err(Problem::new(ErrorCode::PaymentProviderDown, detail))
        }
    }
}

/// Resumes the payment of a customer who is back from their bank, and returns the booking as it is then.
pub async fn resume(app: &App, id: BookingId) -> Result<Booking, Problem> {
    if !app.running_payments.contains(id) {
        reconcile_booking(app, id, |_| ResumeReason::Poll).await;
    }
    // The payment may have been taken by now, so an error must not claim that nothing was done.
    let found = app.inventory.booking(id).await;
    Ok(found.map_err(|error| Problem::from(error).after_side_effect())?.value)
}

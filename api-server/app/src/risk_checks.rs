//! Protection from robots and fraud: finds reasons against an order, and refuses it or holds back its tickets.
//!
//! ```text
//!   change feeds, requests --> risk::watch --> Signals --> risk::rules --> reasons with points
//!     before a hold:     refused from the organiser's limit on
//!     before a payment:  the same, or noted at the booking, whose tickets may wait until somebody has looked
//! ```
//!
//! Organisers choose the limits; without them nothing is refused and nothing waits. The code handles these failures:
//! - Money is taken for nothing (P6): an order that waits for a look is paid for and keeps its seats like any other;
//!   only its tickets wait. Refusals come before any money moves.
//! - The note that tickets have to wait can't be written: then nothing is charged, and the buyer tries again.
//! - The provider's word comes after the payment, and this server dies before it is written down: that one word is
//!   lost.

use api_base::problem::Problem;
use api_base::time;
use api_payments::provider::with_timeout;
use axum::extract::{Request, State};
use axum::http::Method;
use axum::middleware::Next;
use axum::response::Response;
use rowlock_client::risk::{Reason, RiskLimits};
use rowlock_client::types::{Booking, BookingState, EventId, UserId};
use rowlock_client::{Answered, CLUSTER, Error};
use rowlock_proto::ErrorCode;

use crate::app::App;
use crate::auth::orders;
use crate::risk::rules::{self, Signals, is_throwaway, reasons};

/// Fewest points with which an order is worth a note.
const RECORDED_SCORE_MIN: u32 = 20;

fn score(reasons: &[Reason]) -> u32 {
    reasons.iter().fold(0, |sum, reason| sum.saturating_add(reason.points))
}

const fn reaches(score: u32, limit: u32) -> bool {
    limit != 0 && score >= limit
}

/// Returns the problem for a refused order. It gives no reason, so that robots can't learn from it.
fn refused() -> Problem {
    let what = "this order can't be accepted now; try again in an hour, or ask the organiser";
    Problem::new(ErrorCode::OrderRefused, what)
}

tokio::task_local! {
    /// The household that the request comes from.
    static FROM: Option<u128>;
}

/// Makes the household of a request available while it is answered.
pub async fn layer(State(app): State<App>, request: Request, next: Next) -> Response {
    let from = match *request.method() {
        Method::POST => app.limiter.client_prefix(&request),
        _ => None,
    };
    FROM.scope(from, next.run(request)).await
}

/// Refuses a hold by a user who holds places again and again. Costs nothing for users without any points.
pub async fn before_hold(app: &App, user: UserId, event: EventId) -> Result<(), Problem> {
    if let Ok(Some(household)) = FROM.try_with(|from| *from) {
        app.risk.tracker.record_address(user, household);
    }
    let score = score(&reasons(&app.risk.tracker.signals(user, event)));
    if score == 0 {
        return Ok(());
    }
    // Orders are let through if the limits can't be read: the payment is judged too.
    let limits = app.risk.limits(&app.inventory, event).await.unwrap_or_default();
    if reaches(score, limits.refuse_from) { Err(refused()) } else { Ok(()) }
}

async fn signals(app: &App, booking: &Booking, limits: RiskLimits) -> Signals {
    let email = match orders::buyer_email(booking) {
        Some(email) => Some(email.to_owned()),
        // The email address alone decides nothing, so it is only looked up if the event has limits.
        None if limits == RiskLimits::default() => None,
        None => app.inventory.user(booking.user).await.ok().map(|found| found.value.user.email),
    };
    Signals {
        paid_after_ms: Some(time::now_ms().saturating_sub(booking.created_ms)),
        throwaway_email: email.is_some_and(|email| is_throwaway(&email)),
        ..app.risk.tracker.signals(booking.user, booking.event)
    }
}

/// Judges a hold before its payment, and notes the reasons against it.
pub(crate) async fn before_payment(app: &App, booking: &Booking) -> Result<(), Problem> {
    if booking.state != BookingState::Held {
        return Ok(());
    }
    let limits = app.risk.limits(&app.inventory, booking.event).await?;
    let reasons = reasons(&signals(app, booking, limits).await);
    let score = score(&reasons);
    if score < RECORDED_SCORE_MIN && booking.extras.risk.is_none() {
        return Ok(());
    }
    if reaches(score, limits.refuse_from) {
        return Err(refused());
    }
    let look = reaches(score, limits.look_from);
    match app.inventory.note_risk(booking.id, reasons, look, CLUSTER).await {
        Ok(_) => Ok(()),
        // The hold has expired or is being paid by now: the payment finds out.
        Err(Error::Refused(_)) => Ok(()),
        Err(error) if look => Err(error.into()),
        Err(error) => {
            tracing::debug!(booking = %booking.id, %error, "note what speaks against an order");
            Ok(())
        }
    }
}

/// Asks the payment provider for its risk score of a payment, if the organiser wants to review orders. The money is
/// already there, so a high score can lead to a review, but never to a refusal.
pub(crate) async fn after_payment(app: &App, paid: Answered<Booking>) -> Answered<Booking> {
    let booking = &paid.value;
    let known = booking.extras.risk.as_deref().cloned().unwrap_or_default();
    let is_asked = known.reasons.iter().any(|reason| rules::uses_provider_data(&reason.rule));
    if booking.intent.is_empty() || known.judged.is_some() || is_asked {
        return paid;
    }
    let limits = app.risk.limits(&app.inventory, booking.event).await.unwrap_or_default();
    if limits.look_from == 0 {
        return paid;
    }
    let Ok(facts) = with_timeout(app.provider.fraud_signals(&booking.intent)).await else {
        return paid;
    };
    let same_card = facts.card.map_or(0, |card| app.risk.tracker.record_card(booking.user, &card));
    let said = Signals { provider: facts.risk, same_card, ..Signals::default() };
    let reasons: Vec<Reason> = known.reasons.into_iter().chain(reasons(&said)).collect();
    if reasons.len() == booking.extras.risk.as_ref().map_or(0, |known| known.reasons.len()) {
        return paid;
    }
    let look = known.look || reaches(score(&reasons), limits.look_from);
    match app.inventory.note_risk(booking.id, reasons, look, CLUSTER).await {
        Ok(noted) => noted,
        Err(error) => {
            tracing::warn!(booking = %booking.id, %error, "note what the payment provider says");
            paid
        }
    }
}

//! Bot and fraud checks: scores an order, and refuses it or withholds its tickets for a review.
//!
//! ```text
//!   change feeds, requests --> risk::watch --> Signals --> risk::rules --> reasons with points
//!     before a hold:     refused from the organiser's limit on
//!     before a payment:  the same, or recorded in the booking, whose tickets may wait for a review
//! ```
//!
//! Organisers choose the limits; without them nothing is refused and nothing waits. The code handles these failures:
//! - A buyer pays and gets no seats (P6): an order under review keeps its seats like any other, and only its tickets
//!   are withheld. Refusals come before any charge.
//! - The review flag can't be written: nothing is charged, and the buyer tries again.
//! - The feed reports a sale before its server has recorded the provider's risk score, or that server dies: the
//!   notifier asks for the score too. Only `same-card`, which each server counts for itself, can come after the email.
//! - The provider gives no score: the tickets are not withheld.

use api_base::problem::Problem;
use api_base::time;
use api_domain::owner::buyer_email;
use api_payments::provider::with_timeout;
use http::Method;
use rowlock_client::risk::{Reason, RiskLimits};
use rowlock_client::types::{Booking, BookingState, EventId};
use rowlock_client::{Answered, CLUSTER, Error};
use rowlock_proto::ErrorCode;

use crate::app::App;
use crate::identity::caller::Caller;
use crate::limits::address::Origin;
use crate::money::payment::ownership::is_foreign;
use crate::risk::rules::{self, Signals, reasons};
use crate::risk::throwaway::is_throwaway;

/// Lowest score that is recorded in the booking.
const RECORDED_SCORE_MIN: u32 = 20;

fn total_score(reasons: &[Reason]) -> u32 {
    reasons.iter().fold(0, |sum, reason| sum.saturating_add(reason.points))
}

const fn reaches_limit(score: u32, limit: u32) -> bool {
    limit != 0 && score >= limit
}

/// Returns the problem for a refused order. It gives no reason, so that bots can't learn from it.
fn order_refused_problem() -> Problem {
    let what = "this order can't be accepted now; try again in an hour, or ask the organiser";
    Problem::new(ErrorCode::OrderRefused, what)
}

tokio::task_local! {
    /// The client's address prefix.
    static CLIENT_PREFIX: Option<u128>;
}

/// Returns the address prefix of the client of this POST request; `None` if limits by address are off.
pub(crate) fn client_prefix() -> Option<u128> {
    CLIENT_PREFIX.try_with(|from| *from).ok().flatten()
}

/// The address prefix of a request's client. Only POST requests have one.
#[derive(Clone, Copy, Debug)]
pub struct ClientPrefix(Option<u128>);

impl ClientPrefix {
    pub fn of(app: &App, method: &Method, origin: Origin<'_>) -> Self {
        Self(match *method {
            Method::POST => app.limiter.client_prefix(origin),
            _ => None,
        })
    }

    /// Makes the prefix available to the checks in `work`.
    pub fn scope<F: Future>(self, work: F) -> impl Future<Output = F::Output> {
        CLIENT_PREFIX.scope(self.0, work)
    }
}

/// Refuses a hold if the user's unpaid holds give a risk score at or above the organiser's limit. Makes no call to the
/// cluster for users with a score of zero.
pub async fn before_hold(app: &App, caller: &Caller, event: EventId) -> Result<(), Problem> {
    let user = caller.user;
    // All customers of a shop come from the shop's address.
    if let Some(prefix) = client_prefix().filter(|_| caller.shop.is_none()) {
        app.risk.tracker.record_address(user, prefix);
    }
    let score = total_score(&reasons(&app.risk.tracker.signals(user, event)));
    if score == 0 {
        return Ok(());
    }
    // If the limits can't be read, the hold is allowed, since the order is checked again at payment.
    let limits = Box::pin(app.risk.limits(&app.inventory, event)).await.unwrap_or_default();
    if reaches_limit(score, limits.refuse_from) { Err(order_refused_problem()) } else { Ok(()) }
}

async fn signals(app: &App, booking: &Booking, limits: RiskLimits) -> Signals {
    let email = match buyer_email(booking) {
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

/// Scores a hold before its payment, and records the reasons against it.
pub(crate) async fn before_payment(app: &App, booking: &Booking) -> Result<(), Problem> {
    if booking.state != BookingState::Held {
        return Ok(());
    }
    let limits = app.risk.limits(&app.inventory, booking.event).await?;
    let reasons = reasons(&signals(app, booking, limits).await);
    let score = total_score(&reasons);
    if score < RECORDED_SCORE_MIN && booking.extras.risk.is_none() {
        return Ok(());
    }
    if reaches_limit(score, limits.refuse_from) {
        return Err(order_refused_problem());
    }
    let look = reaches_limit(score, limits.look_from);
    match app.inventory.note_risk(booking.id, reasons, look, CLUSTER).await {
        Ok(_) => Ok(()),
        // The hold has expired or is being paid by now: the payment code handles that.
        Err(Error::Refused(_)) => Ok(()),
        Err(error) if look => Err(error.into()),
        Err(error) => {
            tracing::debug!(booking = %booking.id, %error, "recording a risk score failed");
            Ok(())
        }
    }
}

/// Asks the payment provider about a payment, if the organiser wants to review orders. If that adds a reason, returns
/// all reasons, and whether they call for a review.
async fn score_payment(
    app: &App,
    booking: &Booking,
    counts_card: bool,
) -> Result<Option<(Vec<Reason>, bool)>, Error> {
    let known = booking.extras.risk.as_deref().cloned().unwrap_or_default();
    let is_asked = known.reasons.iter().any(|reason| rules::uses_provider_data(&reason.rule));
    if booking.intent.is_empty() || is_foreign(app, booking) || known.judged.is_some() || is_asked {
        return Ok(None);
    }
    let limits = app.risk.limits(&app.inventory, booking.event).await?;
    if limits.look_from == 0 {
        return Ok(None);
    }
    let Ok(facts) = with_timeout(app.provider.fraud_signals(&booking.intent)).await else {
        return Ok(None);
    };
    let card = facts.card.filter(|_| counts_card);
    let same_card = card.map_or(0, |card| app.risk.tracker.record_card(booking.user, &card));
    let added = reasons(&Signals { provider: facts.risk, same_card, ..Signals::default() });
    if added.is_empty() {
        return Ok(None);
    }
    let reasons: Vec<Reason> = known.reasons.into_iter().chain(added).collect();
    let look = known.look || reaches_limit(total_score(&reasons), limits.look_from);
    Ok(Some((reasons, look)))
}

/// Withholds the tickets of a new sale if the provider's score calls for a review. Returns true if it did.
///
/// This races with [`after_payment`], and the later note wins. It counts no cards and writes only to withhold, so that
/// neither note ends a review that the other began.
pub(crate) async fn withhold_if_risky(app: &App, booking: &Booking) -> Result<bool, Error> {
    let noted = match score_payment(app, booking, false).await {
        Ok(Some((reasons, true))) => {
            app.inventory.note_risk(booking.id, reasons, true, CLUSTER).await
        }
        Ok(_) => return Ok(false),
        Err(error) => Err(error),
    };
    match noted {
        Ok(_) => Ok(true),
        // A retry would fail too, and all later notifications would wait for it.
        Err(error) if error.code().is_some() || error.is_short_of_room() => Ok(false),
        Err(error) => Err(error),
    }
}

/// Records the provider's risk score of a payment. The order is already paid, so a high score can lead to a review, but
/// never to a refusal.
pub(crate) async fn after_payment(app: &App, paid: Answered<Booking>) -> Answered<Booking> {
    let booking = &paid.value;
    let Ok(Some((reasons, look))) = score_payment(app, booking, true).await else { return paid };
    match app.inventory.note_risk(booking.id, reasons, look, CLUSTER).await {
        Ok(noted) => noted,
        Err(error) => {
            tracing::warn!(booking = %booking.id, %error, "recording the provider's risk score failed");
            paid
        }
    }
}

//! Handles a request to pay: starts a payment attempt, or joins the one that is running.
//!
//! A request joins only an attempt for the same bookings and sum. Beside any other attempt:
//! - That attempt is running, or waits for the customer: the request is refused, and never gets its challenge.
//! - It has failed, or the customer has chosen another method: it is ended, and the request begins its own.
//! - It has succeeded: the booking is paid, and nothing more is charged.
//! - It replaces the attempt that the request was waiting for: they are compared again at each read.
//!
//! P4: the repeat of a success succeeds, also after a refund or an exchange. The provider stores the key of the request
//! that paid. Any other request that found the booking paid is recorded in the cluster before it is answered:
//! - The record may not have been written: the outcome is unknown, and the caller repeats the request.
//! - The cluster takes no record while space is low: the request succeeds without one.

use std::time::Duration;

use api_base::money::{self, Decimal};
use api_base::problem::Problem;
use api_domain::owner::StoredOrder;
use api_payments::provider::{Action, Intent, IntentState, with_timeout};
use api_payments::saga::{
    ABANDONED, CANCELED, METHOD_UNKNOWN, NOT_AUTHENTICATED, NOT_CHARGEABLE, OVERTAKEN, Outcome,
    PROVIDER_DOWN, ResumeReason, Step, attached_intent_id,
};
use futures_util::FutureExt as _;
use rowlock_client::combined::{CombinedOrder, OrderShare};
use rowlock_client::transport::requests;
use rowlock_client::types::{
    Booking, BookingId, BookingState, DirectSale, EventId, EventState, Tender,
};
use rowlock_client::{Answered, Error, key};
use rowlock_proto::{ErrorCode, RequestKey, UserId};
use serde_json::json;
use tokio::time::Instant;

use super::combined::{self, Collisions};
use super::drive::{Ended, PaymentAttempt, run_saga};
use super::order_outline::OrderOutline;
use super::ownership::is_foreign;
use super::reconcile::resume_step;
use crate::app::App;
use crate::money::risk_checks;
use crate::request::Request;

/// Timeout for waiting on an attempt that another request began.
const JOIN_TIME_MAX: Duration = Duration::from_secs(15);
const JOIN_PAUSE_MIN: Duration = Duration::from_millis(20);
const JOIN_PAUSE_MAX: Duration = Duration::from_millis(250);
/// Interval at which a waiting request polls the provider.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Failure reasons that mean an attempt was interrupted, not declined, so that another attempt may begin.
const INTERRUPTED: [&str; 3] = [ABANDONED, CANCELED, OVERTAKEN];
const EXPIRED_DETAIL: &str = "the hold has expired; nothing was charged";

/// A customer's request to pay.
#[derive(Clone, Debug)]
pub struct Payment {
    pub booking: BookingId,
    /// Holds for other dates that the same charge pays for, as the customer saw them.
    pub parts: Vec<Booking>,
    pub user: UserId,
    pub method: String,
    /// The amount that the customer expects to pay; `None` accepts the booking's total unchecked.
    pub amount: Option<Decimal>,
    /// The hold as the customer saw it. Nothing is charged if it has other places or another buyer by now.
    pub shown: Option<Box<Booking>>,
    /// The booking, if this request has just read or changed it.
    pub known: Option<Box<Answered<Booking>>>,
    pub request: Request,
    pub fingerprint: [u8; 32],
}

/// Result of a payment that was not refused.
#[derive(Debug)]
pub enum Paid {
    /// The booking is confirmed.
    Done(Answered<Booking>),
    /// The customer has to authenticate; the booking stays in payment.
    Action { booking: Answered<Booking>, action: Action },
}

/// Pays for a booking, checks the sale's risk, and returns it.
///
/// The router does not see its commands. Its errors say themselves whether the customer may have been charged.
pub async fn pay(app: &App, payment: Payment) -> Result<Paid, Problem> {
    let app = &app.for_attempt(None);
    let started = Instant::now();

    let paid = match charge(app, payment).boxed().await {
        Ok(Paid::Done(paid)) => Ok(Paid::Done(risk_checks::after_payment(app, paid).boxed().await)),
        paid => paid,
    };
    app.metrics.record_payment_duration(started.elapsed());
    paid
}

/// Like [`pay`], without the check of the risk.
pub async fn charge(app: &App, mut payment: Payment) -> Result<Paid, Problem> {
    let id = payment.booking;
    let user = payment.user;
    let known =
        payment.known.take().filter(|known| (known.value.id, known.value.user) == (id, user));
    let found = match known {
        Some(known) => *known,
        None => own_booking(app, id, user).await?,
    };

    combined::check(app, &found.value, &payment.parts).await?;

    let paid = Box::pin(pay_lead(app, &payment, found)).await?;
    if !payment.parts.is_empty() {
        let (Paid::Done(booking) | Paid::Action { booking, .. }) = &paid;
        Box::pin(combined::finish(app, &booking.value, &payment.parts)).await?;
    }
    Ok(paid)
}

/// Pays for the booking that carries the charge: the only one, or the lead of an order for several dates.
async fn pay_lead(app: &App, payment: &Payment, found: Answered<Booking>) -> Result<Paid, Problem> {
    if Box::pin(has_paid_before(app, payment, &found.value)).await? {
        return Ok(Paid::Done(found));
    }
    check_order(payment, &found.value)?;

    let mut own_attempt = None;
    let paid = Box::pin(begin_or_join(app, payment, found, &mut own_attempt)).await;

    // P4: the provider knows only the key of the request that paid, so the cluster records any other success.
    if let Ok(Paid::Done(sold)) = &paid
        && payment.request.repeatable
        && own_attempt != Some(sold.value.attempt)
    {
        Box::pin(record_success(app, payment)).await?;
    }

    // Meanwhile a copy of this request may have paid, and the order may have been refunded or exchanged.
    let code = paid.as_ref().err().map(Problem::code);
    if matches!(code, Some(ErrorCode::BookingStateConflict | ErrorCode::AmountMismatch)) {
        let found = own_booking_in_payment(app, payment).await?;
        if Box::pin(has_paid_before(app, payment, &found.value)).await? {
            return Ok(Paid::Done(found));
        }
    }
    paid
}

/// Begins an attempt and runs it, or waits for the one that is open.
///
/// Sets `own_attempt` to the booking's attempt if that is known to have this request's key.
async fn begin_or_join(
    app: &App,
    payment: &Payment,
    mut found: Answered<Booking>,
    own_attempt: &mut Option<u32>,
) -> Result<Paid, Problem> {
    match (combined::total(&found.value, &payment.parts), found.value.state) {
        (0, BookingState::Paying) if !payment.parts.is_empty() => {
            return confirm_free(app, payment, &found.value).await;
        }
        (0, BookingState::Held) => {
            *own_attempt = Some(found.value.attempt);
            return confirm_free(app, payment, &found.value).await;
        }
        (0, _) => {}
        (total, _) => {
            check_method(app, &payment.method, &Booking { total, ..found.value.clone() })?
        }
    }

    // The repeat of a declined request gets the same decline, and does not try the card again.
    if payment.request.repeatable
        && let Some(earlier) = find_earlier_intent(app, payment, &found.value).await?
    {
        if let Some(reason) = earlier_decline_reason(&earlier, &found.value) {
            return Err(declined_problem(&reason, &found.value));
        }
        let has_paid =
            found.value.state == BookingState::Confirmed && earlier.id == found.value.intent;
        *own_attempt = has_paid.then_some(found.value.attempt);
    }

    // The risk check runs before any money moves, but after the retry check above, so that a retry gets its original
    // response.
    for hold in [&found.value].into_iter().chain(&payment.parts) {
        risk_checks::before_payment(app, hold).await?;
    }

    let deadline = Instant::now() + JOIN_TIME_MAX;
    let mut begin_key = key::request_key();
    let mut may_have_begun = false;
    let mut collisions = Collisions::default();
    loop {
        let booking = &found.value;
        check_shown(payment, booking)?;
        match booking.state {
            BookingState::Confirmed => return Ok(Paid::Done(found)),
            BookingState::Expired => return Err(expired_problem(app)),
            BookingState::Released | BookingState::RefundDue | BookingState::Refunded => {
                return Err(released_problem());
            }
            BookingState::Paying | BookingState::Capturing => {
                match join_attempt(app, payment, booking.attempt, deadline).await? {
                    Some(paid) => return Ok(paid),
                    None => {
                        found = own_booking_in_payment(app, payment).await?;
                        continue;
                    }
                }
            }
            BookingState::Held => {}
        }

        let outline = Box::pin(OrderOutline::read(app, booking, &payment.parts)).await?;
        outline.check_method(app, &payment.method)?;

        // If the provider is down, refuse before the payment starts, so that the hold's price and deadline stay
        // unchanged.
        if let Some(wait) = app.provider.outage_retry_after(&payment.method) {
            return Err(provider_down_problem(wait));
        }

        // While this guard lives, this server's reconciler and waiting requests don't resume the attempt.
        let _work = app.running_payments.enter(booking.id);
        let previous = last_own_intent(app, booking).to_owned();
        match begin(app, payment, booking, begin_key).await {
            // A concurrent request has already paid the booking, so nothing may be charged again.
            Ok((begun, _)) if begun.value.state.was_sold() => {
                check_shown(payment, &begun.value)?;
                return Ok(Paid::Done(begun));
            }
            // An earlier call with this key began an attempt, which has ended. A new attempt needs a new key.
            Ok((begun, _)) if begun.value.state == BookingState::Held => {
                begin_key = key::request_key();
            }
            Ok((Answered { value: begun, .. }, order)) => {
                let attempt = PaymentAttempt {
                    number: begun.attempt,
                    amount: order
                        .as_ref()
                        .map_or(begun.total, |order| OrderShare::sum(&order.shares)),
                    booking: begun,
                    description: outline.description(),
                    method: payment.method.clone(),
                    request: request_id(payment),
                    fingerprint: hex::encode(payment.fingerprint),
                    previous,
                };

                // The hold could be exchanged until its payment began.
                if let Err(changed) = check_order(payment, &attempt.booking) {
                    run_saga(app, &attempt, Step::Fail { reason: CANCELED.to_owned() }).await;
                    return Err(changed);
                }
                if let Some(order) = &order
                    && let Err(problem) = Box::pin(combined::join(app, order, &payment.parts)).await
                {
                    Box::pin(collisions.wait_for_retry(app, order, problem)).await?;
                    begin_key = key::request_key();
                    found = own_booking_in_payment(app, payment).await?;
                    continue;
                }

                *own_attempt = Some(attempt.number);
                let ended = run_saga(app, &attempt, Step::Create).await;
                return result_of_attempt(app, payment, attempt, ended, deadline).await;
            }
            // Another request began an attempt first. The next iteration joins it.
            Err(Error::Refused(refusal)) if refusal.code == ErrorCode::PaymentInProgress => {}
            Err(Error::Refused(refusal)) if refusal.code == ErrorCode::BookingExpired => {
                return Err(expired_problem(app));
            }
            // The outcome is unknown. The next read shows whether the attempt has started, and a retry with the same
            // key gets the same attempt.
            Err(Error::Unknown) if Instant::now() < deadline => may_have_begun = true,
            Err(Error::Unavailable { .. }) if may_have_begun => return Err(Error::Unknown.into()),
            Err(error) => return Err(error.into()),
        }

        if Instant::now() >= deadline {
            return Err(in_progress_problem());
        }
        found = own_booking_in_payment(app, payment).await?;
        if found.value.state == BookingState::Held {
            tokio::time::sleep(JOIN_PAUSE_MIN).await;
        }
    }
}

/// Begins an attempt. Returns the booking, and its order if it has parts.
async fn begin(
    app: &App,
    Payment { parts, user, .. }: &Payment,
    hold: &Booking,
    key: RequestKey,
) -> Result<(Answered<Booking>, Option<Box<CombinedOrder>>), Error> {
    if parts.is_empty() {
        let begun = app.inventory.begin_payment(hold.id, hold.total, *user, key).await?;
        return Ok((begun.map(|begun| begun.booking), None));
    }

    let mut begun =
        Box::pin(app.inventory.begin_order(hold.id, &combined::shares(hold, parts), *user, key))
            .await?;
    let order = begun.value.ledger.combined.take();
    Ok((begun.map(|lead| lead.booking), order))
}

async fn read_record(app: &App, payment: &Payment) -> Result<requests::Attempt, Error> {
    let key = RequestKey(payment.request.with_body(&payment.fingerprint).id() ^ payment.booking.0);
    requests::Attempt::begin(&app.inventory, payment.booking.slot(), key).await
}

async fn record_success(app: &App, payment: &Payment) -> Result<(), Error> {
    let recorded = match read_record(app, payment).await {
        Ok(record) if !record.is_replay() => record.finish(&app.inventory, vec![0]).await,
        read => read.map(drop),
    };
    match recorded {
        Err(error) if error.code().is_none() && !error.is_short_of_room() => Err(Error::Unknown),
        Ok(()) | Err(_) => Ok(()),
    }
}

/// True if this request succeeded earlier, and the booking has since changed so that a new request would be refused.
async fn has_paid_before(app: &App, payment: &Payment, booking: &Booking) -> Result<bool, Problem> {
    if !payment.request.repeatable
        || booking.confirmed_ms == 0
        || (booking.state == BookingState::Confirmed && check_order(payment, booking).is_ok())
    {
        return Ok(false);
    }

    if read_record(app, payment).await?.is_replay() {
        return Ok(true);
    }

    if booking.extras.charged == 0 && payment.parts.iter().all(|part| part.extras.charged == 0) {
        // A free sale has no intent. The cluster repeats its answer for the key that made it, and refuses any other.
        return match confirm_free(app, payment, booking).await {
            Err(problem) if problem.code().http_status() >= 500 => Err(problem),
            answer => Ok(answer.is_ok()),
        };
    }

    let earlier = find_earlier_intent(app, payment, booking).await?;
    Ok(earlier.is_some_and(|intent| intent.id == booking.intent))
}

/// Confirms a free booking without a provider, since providers refuse an amount of zero.
async fn confirm_free(app: &App, payment: &Payment, booking: &Booking) -> Result<Paid, Problem> {
    let free = DirectSale {
        tender: Tender::Free,
        amount: 0,
        reference: String::new(),
        reason: String::new(),
    };

    if !payment.parts.is_empty() {
        let holds = (booking, &payment.parts[..]);
        return Box::pin(combined::sell(app, holds, free, payment.user.into()))
            .await
            .map(Paid::Done);
    }

    let key = payment.request.with_body(&payment.fingerprint).key();
    let taken = match &payment.shown {
        Some(shown) => app.inventory.confirm_unchanged(shown, free, key).await,
        None => app.inventory.confirm_direct(booking.id, free, payment.user, key).await,
    };
    taken.map(Paid::Done).map_err(|error| Problem::of_booking(error, booking))
}

async fn result_of_attempt(
    app: &App,
    payment: &Payment,
    attempt: PaymentAttempt,
    ended: Ended,
    deadline: Instant,
) -> Result<Paid, Problem> {
    match (ended.outcome, ended.booking) {
        (Outcome::Paid, Some(booking)) => Ok(Paid::Done(booking)),
        (Outcome::Action { action, .. }, _) => {
            let booking = own_booking_in_payment(app, payment).await?;
            Ok(Paid::Action { booking, action })
        }
        (Outcome::Declined { reason }, booking) => {
            let booking = booking.map_or(attempt.booking, |answered| answered.value);
            let problem = declined_problem(&reason, &booking);

            let has_lost_hold = matches!(
                problem.code(),
                ErrorCode::BookingStateConflict | ErrorCode::BookingExpired
            );
            if has_lost_hold && Box::pin(is_cancelled(app, booking.event)).await {
                let what = "the event was cancelled; nothing was charged";
                return Err(Problem::new(ErrorCode::SaleClosed, what));
            }
            Err(problem)
        }
        (Outcome::Refunded, _) => Err(Problem::new(
            ErrorCode::BookingExpired,
            "the payment came after the hold had expired, and was refunded",
        )),
        // The saga has no booking to return, so the result is read from the cluster.
        (Outcome::Overtaken | Outcome::Paid, _) => {
            match join_attempt(app, payment, attempt.number, deadline).await? {
                Some(paid) => Ok(paid),
                None => Err(interrupted_problem()),
            }
        }
        (Outcome::Open, _) => Err(unknown_outcome_problem()),
    }
}

/// Returns false if the event can't be read, since the outcome of the payment is certain without it.
async fn is_cancelled(app: &App, event: EventId) -> bool {
    let found = app.inventory.event(event).await;
    found.is_ok_and(|found| found.value.state == EventState::Cancelled)
}

/// Waits for an attempt that another request started, and returns its result. If no task on this server is running the
/// attempt, resumes it from the provider's state. Returns `None` if nothing was charged and a new attempt may start.
async fn join_attempt(
    app: &App,
    payment: &Payment,
    attempt: u32,
    deadline: Instant,
) -> Result<Option<Paid>, Problem> {
    let mut pause = JOIN_PAUSE_MIN;
    let mut poll_at = Instant::now();
    let mut is_other_purchase = false;

    loop {
        let order = own_order_in_payment(app, payment).await?;
        if matches!(order.value.state, BookingState::Paying | BookingState::Capturing) {
            is_other_purchase = !is_same_purchase(payment, &order.value);
        }

        let found = order.map(|order| order.booking);
        let booking = &found.value;
        check_shown(payment, booking)?;
        match booking.state {
            BookingState::Confirmed => return Ok(Some(Paid::Done(found))),
            BookingState::Held if is_other_purchase => return Ok(None),
            BookingState::Held
                if booking.attempt >= attempt
                    && INTERRUPTED.contains(&booking.decline_reason.as_str()) =>
            {
                return Ok(None);
            }
            BookingState::Held | BookingState::Expired
                if booking.attempt >= attempt && !booking.decline_reason.is_empty() =>
            {
                return Err(declined_problem(&booking.decline_reason, booking));
            }
            BookingState::Expired => return Err(expired_problem(app)),
            BookingState::Released | BookingState::RefundDue | BookingState::Refunded => {
                return Err(released_problem());
            }
            BookingState::Paying | BookingState::Capturing | BookingState::Held => {}
        }

        let in_payment =
            booking.state != BookingState::Held && attached_intent_id(&booking.intent).is_some();
        if in_payment && !app.running_payments.contains(booking.id) && Instant::now() >= poll_at {
            poll_at = Instant::now() + POLL_INTERVAL;
            match poll_provider(app, payment, booking).await {
                Progress::None => {}
                Progress::Moved => continue,
                Progress::Action(_) if is_other_purchase => {}
                Progress::Action(action) => {
                    return Ok(Some(Paid::Action { booking: found, action }));
                }
            }
        }

        if is_other_purchase {
            let detail = "the booking is in a payment for other bookings or another amount; complete that one, or wait until it ends";
            return Err(Problem::new(ErrorCode::PaymentInProgress, detail).retry_after(2));
        }
        if Instant::now() + pause >= deadline {
            return Err(in_progress_problem());
        }
        tokio::time::sleep(pause).await;
        pause = (pause * 2).min(JOIN_PAUSE_MAX);
    }
}

/// True if the order's open attempt is for exactly the bookings and the sum of this request.
fn is_same_purchase(payment: &Payment, running: &StoredOrder) -> bool {
    let shares = combined::shares(running, &payment.parts);
    let has_same_bookings = match &running.ledger.combined {
        Some(order) => order.lead == running.id && order.has_bookings(&shares),
        None => payment.parts.is_empty(),
    };
    has_same_bookings
        && running.amount_due() == OrderShare::sum(&shares)
        && check_amount(payment, running).is_ok()
}

enum Progress {
    None,
    /// The booking has changed its state.
    Moved,
    Action(Action),
}

async fn poll_provider(app: &App, payment: &Payment, booking: &Booking) -> Progress {
    let Ok((step, method)) = resume_step(app, booking, ResumeReason::Poll).await else {
        return Progress::None;
    };

    let step = match step {
        Step::End(Outcome::Action { action, .. }) if method == payment.method => {
            return Progress::Action(action);
        }
        // The customer has chosen another method, so the waiting attempt is given up.
        Step::End(Outcome::Action { intent, .. }) => {
            Step::Cancel { intent, reason: CANCELED.to_owned() }
        }
        Step::End(_) => return Progress::None,
        step => step,
    };

    let _work = app.running_payments.enter(booking.id);
    match run_saga(app, &PaymentAttempt::current(booking.clone()), step).await.outcome {
        Outcome::Open | Outcome::Action { .. } => Progress::None,
        Outcome::Paid | Outcome::Declined { .. } | Outcome::Overtaken | Outcome::Refunded => {
            Progress::Moved
        }
    }
}

/// Returns the booking, if it is the user's own.
pub(crate) async fn own_booking(
    app: &App,
    id: BookingId,
    user: UserId,
) -> Result<Answered<Booking>, Problem> {
    let found = app.inventory.booking(id).await?;
    if found.value.user == user { Ok(found) } else { Err(Problem::booking_not_found()) }
}

/// Like `own_booking`, for use once a payment of the booking may have begun: an unavailable cluster then means an
/// unknown outcome.
async fn own_booking_in_payment(
    app: &App,
    payment: &Payment,
) -> Result<Answered<Booking>, Problem> {
    Ok(own_order_in_payment(app, payment).await?.map(|order| order.booking))
}

async fn own_order_in_payment(
    app: &App,
    payment: &Payment,
) -> Result<Answered<StoredOrder>, Problem> {
    match app.inventory.order(payment.booking).await.map_err(Problem::from) {
        Ok(found) if found.value.user == payment.user => Ok(found),
        Ok(_) => Err(Problem::booking_not_found()),
        Err(problem) => Err(match problem.code() {
            ErrorCode::Unavailable | ErrorCode::Overloaded => Error::Unknown.into(),
            _ => problem,
        }),
    }
}

/// Checks that the payment method is known and can charge the total. Runs before the hold is changed, and before an
/// attempt with another method is cancelled.
fn check_method(app: &App, method: &str, booking: &Booking) -> Result<(), Problem> {
    if !app.provider.supports_method(method) {
        let detail = match app.provider.takes_payments() {
            true => "the payment provider has no payment method with this id",
            false => {
                "this server takes no online payments; buy at the desk, or in the organiser's own shop"
            }
        };
        return Err(Problem::new(ErrorCode::PaymentMethodUnknown, detail)
            .with("field", json!("paymentMethodId")));
    }

    // Paid bookings skip the amount check: after a refund, the remaining total may be one that the method can't charge.
    let is_unpaid = matches!(
        booking.state,
        BookingState::Held | BookingState::Paying | BookingState::Capturing
    );
    if is_unpaid && !app.provider.can_charge(method, booking.total, &booking.currency) {
        let minimum = app.provider.minimum_charge(method, &booking.currency);
        return Err(if booking.total < minimum {
            below_minimum_problem(booking, minimum)
        } else {
            not_chargeable_problem(booking)
        });
    }
    Ok(())
}

/// Refuses a booking that is not what the customer agreed to pay for.
fn check_order(payment: &Payment, booking: &Booking) -> Result<(), Problem> {
    check_amount(payment, booking)?;
    check_shown(payment, booking)
}

/// Refuses a booking that another tab has changed, so that its payment is neither begun nor joined.
fn check_shown(payment: &Payment, booking: &Booking) -> Result<(), Problem> {
    payment.shown.as_deref().map_or(Ok(()), |shown| combined::check_unchanged(shown, booking))
}

fn check_amount(payment: &Payment, booking: &Booking) -> Result<(), Problem> {
    let Some(amount) = &payment.amount else { return Ok(()) };
    let minor = amount
        .minor(&booking.currency)
        .map_err(|error| Problem::field("amount", error).with("code", json!("amount-mismatch")))?;

    let total = combined::total(booking, &payment.parts);
    if minor == total { Ok(()) } else { Err(combined::amount_mismatch(total, &booking.currency)) }
}

/// Returns the booking's intent; empty if it has none, or a foreign one.
fn last_own_intent<'a>(app: &App, booking: &'a Booking) -> &'a str {
    attached_intent_id(&booking.intent).filter(|_| !is_foreign(app, booking)).unwrap_or_default()
}

/// Returns the last intent that an earlier try of this request created, on any server.
async fn find_earlier_intent(
    app: &App,
    payment: &Payment,
    booking: &Booking,
) -> Result<Option<Intent>, Problem> {
    let name = request_id(payment);
    let last = last_own_intent(app, booking);
    let earlier = match with_timeout(app.provider.find_intents(&name, last)).await {
        Ok(earlier) => earlier,
        // A paid booking can be answered without the provider, unless only the request that paid would succeed.
        Err(_)
            if booking.state == BookingState::Confirmed
                && check_order(payment, booking).is_ok() =>
        {
            return Ok(None);
        }
        // This same request may have begun the payment, and may have been charged.
        Err(_) if booking.confirmed_ms != 0 => return Err(Error::Unknown.into()),
        Err(_) if matches!(booking.state, BookingState::Paying | BookingState::Capturing) => {
            return Err(unknown_outcome_problem());
        }
        Err(api_payments::provider::Error::Down(wait)) => return Err(provider_down_problem(wait)),
        Err(error) => {
            tracing::error!(%error, "looking up earlier intents at the provider failed");
            let what = "the payment provider does not answer; nothing was charged by this request";
            return Err(Problem::new(ErrorCode::PaymentProviderDown, what));
        }
    };

    let body = hex::encode(payment.fingerprint);
    if earlier.iter().any(|intent| intent.fingerprint != body) {
        return Err(Problem::key_reused());
    }
    Ok(earlier.into_iter().next_back())
}

/// Returns why an earlier attempt was declined, if it was. The log stores only the last attempt's reason; earlier
/// reasons come from the provider.
fn earlier_decline_reason(earlier: &Intent, booking: &Booking) -> Option<String> {
    if booking.state == BookingState::Confirmed {
        return None;
    }

    let logged = booking.decline_reason.as_str();
    if booking.intent == earlier.id && !logged.is_empty() && !INTERRUPTED.contains(&logged) {
        return Some(logged.to_owned());
    }

    match &earlier.state {
        IntentState::Declined(reason) => Some(reason.clone()),
        // Not every provider can cancel a refused intent.
        IntentState::Refused(reason) if booking.intent != earlier.id => Some(reason.clone()),
        IntentState::RequiresConfirmation
        | IntentState::RequiresAction(_)
        | IntentState::Approved
        | IntentState::Processing
        | IntentState::Refused(_)
        | IntentState::Authorized
        | IntentState::Succeeded
        | IntentState::Canceled => None,
    }
}

fn request_id(payment: &Payment) -> String {
    if payment.request.repeatable { payment.request.key().to_string() } else { String::new() }
}

/// Returns the problem for a customer whose payment failed for this reason.
pub fn declined_problem(reason: &str, booking: &Booking) -> Problem {
    // These failures would ask for a retry, which is useless once the hold has ended.
    if INTERRUPTED.contains(&reason) || reason == PROVIDER_DOWN {
        if booking.state == BookingState::Released {
            return released_problem();
        }
        if booking.state == BookingState::Expired {
            return Problem::new(ErrorCode::BookingExpired, EXPIRED_DETAIL);
        }
    }

    match reason {
        ABANDONED | CANCELED | OVERTAKEN => interrupted_problem(),
        PROVIDER_DOWN => Problem::new(
            ErrorCode::PaymentProviderDown,
            "the payment provider did not answer; nothing was charged and the seats are still held",
        ),
        METHOD_UNKNOWN => Problem::new(
            ErrorCode::PaymentMethodUnknown,
            "the payment provider does not know this payment method; nothing was charged",
        )
        .with("field", json!("paymentMethodId")),
        NOT_CHARGEABLE | "amount_too_small" | "amount_too_large" => not_chargeable_problem(booking),
        NOT_AUTHENTICATED => Problem::new(
            ErrorCode::PaymentActionRequired,
            "the customer did not complete the authentication that the bank requires; \
             nothing was charged",
        )
        .with("declineCode", json!(reason)),
        reason => {
            let hold_status = match booking.state {
                BookingState::Expired => "the hold has expired",
                BookingState::Released => "the booking was released",
                _ => "the seats are still held: try another card",
            };
            // These decline codes give no further reason.
            let why = match reason {
                "generic_decline" | "card_declined" => String::new(),
                reason => format!(" ({})", reason.replace('_', " ")),
            };
            let what =
                format!("the card was declined{why}; nothing was charged, and {hold_status}");
            Problem::new(ErrorCode::CardDeclined, what)
                .with("declineCode", json!(reason))
                .with("expiresAt", json!(api_base::time::rfc3339(booking.expires_ms)))
        }
    }
}

fn not_chargeable_problem(booking: &Booking) -> Problem {
    let price = money::display(booking.total, &booking.currency);
    Problem::invalid(format!("this payment method can't charge exactly {price}; choose another"))
        .with("field", json!("paymentMethodId"))
}

fn below_minimum_problem(booking: &Booking, minimum: u64) -> Problem {
    let price = money::display(booking.total, &booking.currency);
    let from = money::display(minimum, &booking.currency);
    let minimum = money::Amount::new(minimum, &booking.currency);
    Problem::invalid(format!(
        "this payment method requires at least {from}, but the total is {price}; choose another"
    ))
    .with("field", json!("paymentMethodId"))
    .with("leastAmount", serde_json::to_value(minimum).unwrap_or_default())
}

fn provider_down_problem(wait: Duration) -> Problem {
    Problem::new(
        ErrorCode::PaymentProviderDown,
        "the payment provider does not answer; nothing was charged and the seats are still held",
    )
    .retry_after(wait.as_secs() + 1)
}

fn expired_problem(app: &App) -> Problem {
    app.metrics.count_payment("too_late");
    Problem::new(ErrorCode::BookingExpired, EXPIRED_DETAIL)
}

fn released_problem() -> Problem {
    Problem::new(ErrorCode::BookingStateConflict, "the booking was released and can't be paid")
}

fn unknown_outcome_problem() -> Problem {
    Problem::new(
        ErrorCode::UnknownOutcome,
        "the payment has started, but its result is not known yet; the seats are still held; \
         repeat the request to get the result",
    )
}

fn interrupted_problem() -> Problem {
    Problem::new(
        ErrorCode::Unavailable,
        "the payment was interrupted; nothing was charged and the seats are still held; send it again",
    )
}

fn in_progress_problem() -> Problem {
    Problem::new(
        ErrorCode::PaymentInProgress,
        "a payment for this booking is in progress; try again in a moment",
    )
    .retry_after(2)
}

//! Pays the refunds that bookings owe.
//!
//! The log decides a refund first; from then on it is owed, and is recorded in its booking until it is settled. The
//! code handles these failures:
//! - The server dies before the provider is asked: the reconciler finds the refund in the booking.
//! - The server dies before the refund is settled: the refund is requested again under the same key, and the provider
//!   answers with the same refund.
//! - Two servers pay at once: both use the same key and get the same refund, and settling is idempotent.
//! - A payment came when its seats were gone: `drive` refunds it in full, and the booking owes the refund until the log
//!   records it.
//! - The provider accepts a refund but lacks the funds: the refund stays owed, and is checked once an hour, or after a
//!   webhook.
//! - The provider doesn't respond: the refund stays owed, raises an alert, and is retried within seconds.
//! - The provider refuses: likewise, but the reconciler waits for an hour (`refund_refusals`).
//! - The provider is slow: a request stops waiting in time to answer, and the reconciler pays what is still owed.
//! - Staff settle a refund while the provider works on an earlier one: the booking is read again before each further
//!   request.
//! - The refund fails after it was settled: `failed_refunds` makes it owed again.
//! - The payment is foreign (`ownership`): the refund stays owed until its program settles it.
//! - Another date of the purchase records a chargeback that should reduce the refund: `chargeback_shifts` deducts it.
//! - Another share of the charge is being refunded by a server that did not see this refund, and so deducts a manual
//!   one: that share is settled first, and this refund deducts only what is left.
//! - Somebody has refunded manually, or the provider pays no fractions of this currency: `refund_plan` says how much is
//!   asked for.
#![expect(clippy::disallowed_methods, reason = "records what a provider has paid")]

use std::time::Duration;

use api_base::fault_log::Fault;
use api_base::problem::Problem;
use api_domain::movements::{self, Refund, Totals};
use api_domain::owner::StoredOrder;
use api_domain::purchase::Purchase;
use api_payments::provider::{Error, NewRefund, PriorRefunds, with_timeout};
use api_payments::refund_plan::{NOTHING_TO_PAY, has_deducted};
use rowlock_client::key::request_key;
use rowlock_client::life::LATE_REFUND;
use rowlock_client::types::{Booking, BookingId, BookingState, RequestKey};
use rowlock_client::{Answered, CLUSTER};
use rowlock_proto::ErrorCode;
use tokio::time::{Instant, timeout_at};

use super::refund_note::Note;
use super::refund_refusals::{self, RefusalKind};
use super::shares::{Shares, key_prefix, provider_refunds};
use super::{dispute_lookup, ownership, recorded_refunds};
use crate::app::App;
use crate::money::receipts;

pub(super) const PAYING: Fault =
    Fault::error("paying a refund failed", "paying a refund works again");

/// Longest time that a request waits for the payment of all its refunds, so that it can answer before its timeout.
pub(crate) const PAY_OUT_TIME_MAX: Duration = Duration::from_secs(20);

/// Returns the refunds that are not paid yet.
fn owed_refunds(booking: &Booking) -> impl Iterator<Item = Refund<'_>> {
    provider_refunds(booking).filter(Refund::is_owed)
}

/// Returns true if the booking has a refund that a provider has not paid yet.
pub(crate) fn owes_refund(booking: &Booking) -> bool {
    booking.owes_late() || owed_refunds(booking).next().is_some()
}

/// Records in the log that the late charge of `intent` was refunded, if the booking owes that refund. Returns false if
/// the record may not have been written.
pub(crate) async fn record_late_refund(
    app: &App,
    booking: &Booking,
    intent: &str,
    reference: &str,
) -> bool {
    // Unexpected charges are not recorded in any booking.
    if !booking.owes_late() || booking.intent != intent {
        return true;
    }

    let key = request_key();
    let settling = app.inventory.settle_refund(booking.id, LATE_REFUND, reference, CLUSTER, key);
    match settling.await {
        Ok(_) => true,
        Err(error) => {
            tracing::warn!(booking = %booking.id, %error, "recording a late refund failed");
            false
        }
    }
}

/// Returns the refunds and chargebacks that precede refund `number`.
pub(crate) fn prior_refunds(booking: &Booking, number: u32) -> PriorRefunds {
    let earlier = provider_refunds(booking).take_while(|refund| refund.number < number);
    PriorRefunds {
        refunded: earlier.map(|refund| refund.amount).sum(),
        charged_back: Totals::of(booking).charged_back,
    }
}

/// Returns the sum of the refunds that these bookings have decided, as a provider would list it.
pub(super) fn decided_total<'a>(
    bookings: impl Iterator<Item = &'a Booking>,
    lists_chargebacks: bool,
) -> u64 {
    let all = bookings.map(|booking| prior_refunds(booking, u32::MAX));
    all.map(|prior| prior.refunded + if lists_chargebacks { prior.charged_back } else { 0 }).sum()
}

/// Returns the idempotency key under which a shop asks its provider for this refund now. It changes with each failure.
pub(crate) fn refund_key(order: &StoredOrder, number: u32) -> String {
    order.ledger.refund_key(order.id, number)
}

/// Asks the provider to pay a refund. Returns the provider's id of the refund, once it is paid, or `None` if it is
/// withheld.
async fn request_refund(
    app: &App,
    booking: &Booking,
    refund: Refund<'_>,
    shares: &Shares,
) -> Result<Option<String>, Error> {
    if ownership::is_foreign(app, booking) {
        return Err(Error::NoIntent(booking.intent.clone()));
    }

    let number = refund.number;
    // The note describes the booking as it is now, which is its state after its latest refund.
    let is_latest =
        provider_refunds(booking).all(|other| other.number <= number || other.amount == 0);
    if shares.withholds_refunds
        || Box::pin(dispute_lookup::would_overpay(app, booking, refund)).await?
    {
        return Ok(None);
    }

    let recorded = Box::pin(recorded_refunds::read(app, booking)).await;
    let deducting_later = provider_refunds(booking)
        .filter(|other| other.number > number && has_deducted(&other.reference))
        .map(|other| (other.number, other.amount))
        .collect();
    let new = NewRefund {
        // `refund_plan` extends the key after a failure, which it learns from the provider.
        key: format!("{}{number}", key_prefix(booking)),
        note: if is_latest { Note::of(booking).to_string() } else { String::new() },
        recorded: recorded.map_err(|error| Error::no_response(error.to_string()))?,
        deducting_later,
        is_last: is_latest && booking.state == BookingState::Refunded,
        intent: booking.intent.clone(),
        amount: Some(refund.amount),
        before: prior_refunds(booking, number),
        shared: shares.charge(booking, Some(refund)),
    };
    Box::pin(ask_provider(app, new)).await.map(Some)
}

/// Returns the refund of a charge that has bought nothing.
pub(super) fn whole_refund(booking: BookingId, intent: &str) -> NewRefund {
    let key = format!("{booking}:{intent}:late");
    NewRefund { key, intent: intent.to_owned(), amount: None, ..NewRefund::default() }
}

/// Sends a booking's refund to the provider. Every refund goes through here.
pub(super) async fn ask_provider(app: &App, new: NewRefund) -> Result<String, Error> {
    with_timeout(app.provider.refund(new)).await
}

/// Logs why the provider has not paid a refund, and keeps the record of its refusal up to date.
pub(super) async fn note_unpaid(
    app: &App,
    booking: &Booking,
    number: u32,
    error: &Error,
) -> Unfinished {
    let (noted, unfinished) = match error {
        Error::NoIntent(_) => return Unfinished::ForeignRefund,
        Error::NoResponse(_) => {
            app.log_provider_failure(PAYING, booking.id, error);
            return Unfinished::Open;
        }
        Error::Down(pause) => {
            app.log_provider_failure(PAYING, booking.id, error);
            return Unfinished::Paused(*pause);
        }
        Error::Postponed(pause) => {
            tracing::info!(booking = %booking.id, number, %error, "a refund is postponed");
            return Unfinished::Postponed(*pause);
        }
        Error::Pending(_) => {
            tracing::info!(booking = %booking.id, number, %error, "a refund is pending");
            (refund_refusals::forget(app, booking.id, number).await, Unfinished::PendingRefund)
        }
        Error::Refused(reason) | Error::RefusedForGood(reason) => {
            let is_final = matches!(error, Error::RefusedForGood(_));
            let kind = if is_final { RefusalKind::Final } else { RefusalKind::Temporary };
            let recorded = refund_refusals::record(app, booking, number, kind, reason).await;
            (recorded, Unfinished::Refused { is_final })
        }
    };

    if let Err(error) = noted {
        tracing::debug!(booking = %booking.id, number, %error, "storing the answer about a refund failed");
    }
    unfinished
}

/// Asks the provider for a refund. Returns the reference that settles it.
async fn reference_from_provider(
    app: &App,
    booking: &Booking,
    refund: Refund<'_>,
    shares: &Shares,
) -> Result<String, Unfinished> {
    let number = refund.number;
    match request_refund(app, booking, refund, shares).await {
        Ok(Some(reference)) => Ok(reference),
        Ok(None) => {
            tracing::info!(booking = %booking.id, number, "a refund is withheld because of a chargeback");
            Err(Unfinished::PendingRefund)
        }
        Err(error) => Err(Box::pin(note_unpaid(app, booking, number, &error)).await),
    }
}

async fn settle(
    app: &App,
    booking: BookingId,
    number: u32,
    reference: &str,
    key: RequestKey,
) -> Result<Booking, Unfinished> {
    app.log_provider_success(PAYING, booking);

    match app.inventory.settle_refund(booking, number, reference, CLUSTER, key).await {
        Ok(settled) => {
            app.metrics.count_payment("paid_back");
            Ok(settled.value)
        }
        Err(error) => {
            tracing::warn!(%booking, number, %error, "recording a refund failed");
            Err(Unfinished::Open)
        }
    }
}

/// The state of an owed refund at its provider.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AtProvider {
    Paid,
    Refused {
        is_final: bool,
    },
    /// It is pending or unanswered.
    MayBePaid,
    /// Only another program can ask, and it may have paid without recording that.
    Foreign,
}

/// Asks the provider for the owed refund `number`. Returns the reference that settles it.
async fn reference_of_owed(
    app: &App,
    booking: &Booking,
    number: u32,
) -> Result<String, Unfinished> {
    if let Some(refund) = movements::refund(booking, number) {
        let shares = Box::pin(Shares::read(app, booking)).await.map_err(|_| Unfinished::Open)?;
        return Box::pin(reference_from_provider(app, booking, refund, &shares)).await;
    }

    // Only the refund of a late payment is owed without a record. All of a charge is refunded, so nothing else may get here.
    if !booking.owes_late() {
        return Err(Unfinished::Open);
    }
    if ownership::is_foreign(app, booking) {
        return Err(Unfinished::ForeignRefund);
    }
    let new = whole_refund(booking.id, &booking.intent);
    match Box::pin(ask_provider(app, new)).await {
        Ok(reference) => Ok(reference),
        Err(error) => Err(Box::pin(note_unpaid(app, booking, number, &error)).await),
    }
}

/// Requests an owed refund again, which may make the provider pay after all. It is then settled.
pub(crate) async fn request_again(app: &App, booking: &Booking, number: u32) -> AtProvider {
    // The provider's payment is no effect of the request that asks.
    let app = &app.for_attempt(None);

    match Box::pin(reference_of_owed(app, booking, number)).await {
        Ok(reference) => {
            // After a failure, the reconciler finds the refund at the provider.
            Box::pin(settle(app, booking.id, number, &reference, request_key())).await.ok();
            AtProvider::Paid
        }
        Err(Unfinished::Refused { is_final }) => AtProvider::Refused { is_final },
        Err(Unfinished::ForeignRefund) => AtProvider::Foreign,
        Err(
            Unfinished::Open
            | Unfinished::Paused(_)
            | Unfinished::Postponed(_)
            | Unfinished::AwaitsCustomer
            | Unfinished::PendingRefund
            | Unfinished::ForeignAttempt(_),
        ) => AtProvider::MayBePaid,
    }
}

/// Returns the number of a refund that another program owes, and may have paid without recording that.
pub(crate) fn unsettled_foreign_refund(app: &App, order: &StoredOrder) -> Option<u32> {
    // A chargeback leaves a pending refund as it is.
    let is_pending = |number| order.ledger.pending_refund(number).is_some();
    let owed =
        owed_refunds(order).find(|refund| refund.amount > 0 && !is_pending(refund.number))?;
    ownership::is_foreign(app, order).then_some(owed.number)
}

/// Returns the refusal of anything that would replace such a refund.
pub(crate) fn possibly_paid_problem(order: &StoredOrder, number: u32) -> Problem {
    let key = refund_key(order, number);
    let detail = format!(
        "the shop's provider may have paid refund {key}; let the shop settle it, or send providerRefused if the \
         provider has refused it for good"
    );
    Problem::new(ErrorCode::BookingStateConflict, detail)
}

/// Returns the booking with the refunds that may be paid now, which a chargeback of other dates may have cut. Returns
/// `None` while they are withheld.
pub(crate) async fn payable(
    app: &App,
    booking: &Booking,
) -> Result<Option<Booking>, rowlock_client::Error> {
    let mut current = booking.clone();
    let shares = Box::pin(Shares::read_for_payment(app, &mut current)).await?;
    Ok((!shares.withholds_refunds).then_some(current))
}

/// Refuses to let the desk settle a refund with money that a bank has returned already.
pub(crate) async fn require_payable(app: &App, booking: &Booking) -> Result<(), Problem> {
    let current = payable(app, booking).await?.ok_or_else(disputed_problem)?;
    if current.extras.refunds == booking.extras.refunds {
        return Ok(());
    }
    let detail = "a chargeback against other dates of this payment has just lowered the refund; read the booking again, \
        and pay what it still owes";
    Err(Problem::new(ErrorCode::BookingDisputed, detail))
}

/// Refuses a refund that the desk pays as it is decided, since it could not deduct the chargebacks of other dates.
pub(crate) fn require_undisputed(purchase: &Purchase, id: BookingId) -> Result<(), Problem> {
    if purchase.must_withhold_refunds(id) { Err(disputed_problem()) } else { Ok(()) }
}

fn disputed_problem() -> Problem {
    let detail = "a chargeback stands against other dates of this payment, so the buyer would be paid twice; refund \
        without a tender first, or wait until the chargeback is reversed";
    Problem::new(ErrorCode::BookingDisputed, detail)
}

/// Cuts the refunds that the desk owes by the chargebacks of other dates, so that the clerk sees what is left to pay.
pub(crate) async fn cut_desk_refunds(app: &App, booking: &mut Booking) {
    let owes = movements::refunds(booking).any(|refund| refund.is_at_desk() && refund.is_owed());
    if owes && let Err(error) = Box::pin(Shares::read_for_payment(app, booking)).await {
        // Settling the refund tries again.
        tracing::info!(booking = %booking.id, %error, "checking a refund for chargebacks failed");
    }
}

/// Notes a new refund for its credit note, and pays it. One that can't be paid now stays owed, for the reconciler.
pub(crate) async fn pay_out(
    app: &App,
    before: &Booking,
    after: Answered<Booking>,
) -> Answered<Booking> {
    let deadline = Instant::now() + PAY_OUT_TIME_MAX;
    Box::pin(pay_out_under(app, before, after, None, deadline)).await
}

/// Like [`pay_out`], until `deadline`. The payment of the booking's latest refund at the provider is recorded under `key`.
pub(crate) async fn pay_out_under(
    app: &App,
    before: &Booking,
    mut after: Answered<Booking>,
    key: Option<RequestKey>,
    deadline: Instant,
) -> Answered<Booking> {
    receipts::note_refund(app, before, &after.value).await;

    if Instant::now() < deadline {
        let _work = app.running_payments.enter(before.id);
        let paying = Box::pin(pay_with_waiting_shares(app, &mut after.value, key));
        timeout_at(deadline, paying).await.ok();
    }
    after
}

/// Like [`pay_out`], for a booking without links. No other date can be waiting for its refund.
pub(crate) async fn pay_out_unlinked(
    app: &App,
    before: &Booking,
    mut after: Answered<Booking>,
) -> Answered<Booking> {
    receipts::note_refund(app, before, &after.value).await;

    let _work = app.running_payments.enter(before.id);
    let deadline = Instant::now() + PAY_OUT_TIME_MAX;
    let mut freshness = Freshness::JustRead;
    let paying = Box::pin(pay_own_refunds(app, &mut after.value, None, &mut freshness));
    timeout_at(deadline, paying).await.ok();
    after
}

/// Pays the refunds that a booking owes. Returns the settled booking, or `None` if a refund is still owed.
pub async fn pay_owed(app: &App, booking: &Booking) -> Option<Booking> {
    try_pay_owed(app, booking).await.ok()
}

/// Reason why a payment or refund is not finished.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Unfinished {
    /// A later check may finish it.
    Open,
    /// The provider must not be called again for this long.
    Paused(Duration),
    /// One refund must not be requested again for this long.
    Postponed(Duration),
    /// The provider has refused a refund. With `is_final`, it will never pay that one.
    Refused { is_final: bool },
    /// The customer has to authenticate or approve the payment.
    AwaitsCustomer,
    /// Each refund that is still owed is withheld, or accepted by the provider and not paid yet.
    PendingRefund,
    /// Only another program can finish this attempt.
    ForeignAttempt(u32),
    /// Only another program can pay the refund.
    ForeignRefund,
}

/// State of the bookings that were read to pay their refunds.
///
/// P6: staff may settle a refund that Stripe has refused under this hour's key. The pause before the next key covers only
/// one operation of a provider, so a refund is never requested from a booking that was read before an earlier operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Freshness {
    JustRead,
    /// The provider has been called since.
    MayBeOutdated,
}

pub(super) async fn try_pay_owed(app: &App, booking: &Booking) -> Result<Booking, Unfinished> {
    let mut current = booking.clone();
    cut_desk_refunds(app, &mut current).await;
    Box::pin(pay_with_waiting_shares(app, &mut current, None)).await?;
    Ok(current)
}

/// Like [`try_pay_owed`], for a booking without links.
pub(super) async fn try_pay_unlinked(app: &App, booking: &Booking) -> Result<(), Unfinished> {
    let mut current = booking.clone();
    let mut freshness = Freshness::JustRead;
    Box::pin(pay_own_refunds(app, &mut current, None, &mut freshness)).await
}

/// Like the functions that it calls, this keeps `booking` up to date, even if a refund stays owed.
async fn pay_with_waiting_shares(
    app: &App,
    booking: &mut Booking,
    key_of_latest: Option<RequestKey>,
) -> Result<(), Unfinished> {
    let mut freshness = Freshness::JustRead;

    // This booking's refund may have deducted the last part of a chargeback, for which those of other dates were waiting.
    // A change of several dates pays each of them itself, under its own key.
    if key_of_latest.is_none()
        && Totals::of(booking).charged_back > 0
        && let Ok(shares) = Box::pin(Shares::read(app, booking)).await
    {
        for mut other in shares.others {
            // A refused refund has its own time for a retry, or each date would ask for those of all others.
            if Box::pin(refund_refusals::all_refused_at_ms(app, &other)).await.is_some() {
                continue;
            }
            let _work = app.running_payments.enter(other.id);
            // The reconciler knows these refunds, and tries again.
            Box::pin(pay_own_refunds(app, &mut other, None, &mut freshness)).await.ok();
        }
    }

    Box::pin(pay_own_refunds(app, booking, key_of_latest, &mut freshness)).await
}

async fn pay_own_refunds(
    app: &App,
    booking: &mut Booking,
    key_of_latest: Option<RequestKey>,
    freshness: &mut Freshness,
) -> Result<(), Unfinished> {
    let mut shares = read_shares(app, booking).await?;

    // The clocks of two shards differ, so a refund that follows ours may have been decided before it. Whoever is paying that
    // one does not know of ours, and deducts a manual refund. Once it is settled, it precedes ours.
    let later = shares.owing_later(booking);
    if !later.is_empty()
        && Box::pin(may_have_manual_refunds(app, booking, &shares, freshness)).await
    {
        for mut other in later {
            let _work = app.running_payments.enter(other.id);
            let of_other = read_shares(app, &mut other).await?;
            // One that stays owed is computed again, and then finds that ours precedes it.
            Box::pin(request_and_settle(app, &mut other, &of_other, None, freshness)).await.ok();
        }
        shares = read_shares(app, booking).await?;
    }

    Box::pin(request_and_settle(app, booking, &shares, key_of_latest, freshness)).await
}

async fn read_shares(app: &App, booking: &mut Booking) -> Result<Shares, Unfinished> {
    if owed_refunds(booking).all(|refund| refund.amount == 0) {
        return Ok(Shares::default());
    }
    let shares = Box::pin(Shares::read_for_payment(app, booking)).await;
    shares.map_err(|error| {
        tracing::warn!(booking = %booking.id, %error, "checking a refund for chargebacks failed");
        Unfinished::Open
    })
}

async fn may_have_manual_refunds(
    app: &App,
    booking: &Booking,
    shares: &Shares,
    freshness: &mut Freshness,
) -> bool {
    let is_payable = !shares.withholds_refunds && !ownership::is_foreign(app, booking);
    let Some(shared) = shares.charge(booking, None).filter(|_| is_payable) else { return false };

    *freshness = Freshness::MayBeOutdated;
    match with_timeout(app.provider.charge_of(&booking.intent)).await {
        Ok(charge) => charge.has_unknown_refunds(&shared),
        Err(error) => !matches!(error, Error::NoIntent(_)),
    }
}

/// Reads the booking again. Returns false if `refund` has been settled, and fails if its amount has changed.
async fn is_still_owed(
    app: &App,
    current: &mut Booking,
    refund: Refund<'_>,
) -> Result<bool, Unfinished> {
    let id = current.id;
    let found = app.inventory.booking(id).await.map_err(|error| {
        tracing::warn!(booking = %id, %error, "reading a booking before its refund failed");
        Unfinished::Open
    })?;
    *current = found.value;

    let owed = owed_refunds(current).find(|owed| owed.number == refund.number);
    match owed {
        None => Ok(false),
        Some(owed) if owed.amount == refund.amount => Ok(true),
        // The other shares of the charge may have changed too, so the reconciler starts again.
        Some(_) => Err(Unfinished::Open),
    }
}

async fn request_and_settle(
    app: &App,
    current: &mut Booking,
    shares: &Shares,
    key_of_latest: Option<RequestKey>,
    freshness: &mut Freshness,
) -> Result<(), Unfinished> {
    let booking = &current.clone();
    let mut is_pending = false;
    let mut refused = None;
    let mut postponed = None;

    for refund in owed_refunds(booking) {
        let number = refund.number;
        let reference = if refund.amount == 0 {
            NOTHING_TO_PAY.to_owned()
        } else {
            if *freshness == Freshness::MayBeOutdated
                && !Box::pin(is_still_owed(app, current, refund)).await?
            {
                continue;
            }

            *freshness = Freshness::MayBeOutdated;
            match reference_from_provider(app, current, refund, shares).await {
                Ok(reference) => reference,
                Err(Unfinished::PendingRefund) => {
                    is_pending = true;
                    continue;
                }
                // An outage affects all refunds, but one refused refund must not block the others.
                Err(refusal @ Unfinished::Refused { .. }) => {
                    refused = Some(refusal);
                    continue;
                }
                Err(pause @ Unfinished::Postponed(_)) => {
                    postponed = Some(pause);
                    continue;
                }
                Err(unfinished) => return Err(unfinished),
            }
        };

        let is_latest = provider_refunds(booking).all(|other| other.number <= number);
        let key = key_of_latest.filter(|_| is_latest).unwrap_or_else(request_key);
        *current = settle(app, booking.id, number, &reference, key).await?;
    }

    // A postponed refund is due first. A pending one silences the alert, so it must not hide the others.
    let pending = is_pending.then_some(Unfinished::PendingRefund);
    postponed.or(refused).or(pending).map_or(Ok(()), Err)
}

//! Records the refunds of one booking that the provider paid and a restore lost, and so voids their tickets.
//!
//! The code handles these failures:
//! - The server dies between recording a refund and settling it: the refund's reason names the provider's ids, so the
//!   reconciler settles it without paying.
//! - Two servers record the same refund: the key is made of the booking and its number of refunds.
//! - A new refund was settled with the lost one, whose key it shares: the lost refund's places are refunded anew, so
//!   the customer gets the sum of both.
//! - A part was refunded, and nothing says for which tickets: the order is put under review, which bars all of them.
//! - A part was refunded in the provider's dashboard: it stands for no ticket, as without a restore.
//! - An amount was refunded, and no places: the tickets stay valid, and an error in the log names the booking.
//! - Several bookings share the charge: each is compared with its own refunds, and any others are reported.
#![expect(clippy::disallowed_methods, reason = "repairs after a restore")]

use api_domain::places::places;
use api_domain::stored_texts;
use api_payments::provider::{Charge, Entry};
use rowlock_client::risk::Reason;
use rowlock_client::types::{Booking, BookingState};
use rowlock_client::{CLUSTER, Error};

use super::recorded_refunds;
use super::refund_note::Note;
use super::refunds::{pay_owed, prior_refunds};
use super::shares::{Shares, key_prefix, provider_refunds};
use crate::app::App;
use crate::request::Request;

/// Name of the rule under which an order is reviewed if its refunded tickets are unknown.
const REVIEW_RULE: &str = "refunded-before-restore";

/// Result of comparing a payment with the provider's, the mildest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Outcome {
    Agrees,
    RefundRecorded,
    /// A person has to decide. An error in the log names the payment.
    Unresolved,
}

#[derive(Debug)]
enum Finding<'a> {
    Nothing,
    Refund(Lost<'a>),
    /// One of our refunds is lost, and its tickets are unknown.
    TicketsUnknown,
    /// A part was refunded in the provider's dashboard, or a refund of an amount is lost.
    Manual,
}

#[derive(Debug)]
struct Lost<'a> {
    places: Vec<u32>,
    /// Amount that was paid for the places; `u64::MAX` if their price has yet to be paid.
    amount: u64,
    paid_by: Vec<&'a Entry>,
}

/// One of our refunds at the provider.
struct Ours<'a> {
    entry: &'a Entry,
    /// True if the booking neither has recorded nor owes it.
    is_lost: bool,
    has_note: bool,
    /// Places of the booking that are gone by the note; `None` if that is unknown.
    places: Option<Vec<u32>>,
}

/// Returns the refunds that we requested for the booking, in the order in which they were decided.
fn our_refunds<'a>(
    booking: &Booking,
    recorded: &[(String, u32)],
    charge: &'a Charge,
) -> Vec<Ours<'a>> {
    let prefix = key_prefix(booking);
    let number_of = |entry: &Entry| entry.name.strip_prefix(&prefix)?.parse::<u32>().ok();
    let effective = charge.refunds.iter().filter(|entry| entry.is_effective);
    let mut numbered: Vec<_> = effective.filter_map(|it| Some((number_of(it)?, it))).collect();
    numbered.sort_by_key(|(number, entry)| (*number, entry.created_ms));
    let describe = |(number, entry): (u32, &'a Entry)| {
        let note = Note::parse(&entry.note);
        let places = note.as_ref().and_then(|note| note.places_to_void(booking));
        let is_owed = places.as_ref().is_none_or(Vec::is_empty)
            && provider_refunds(booking).any(|it| it.number == number && it.is_owed());
        let is_lost = !is_owed && recorded.iter().all(|(id, _)| *id != entry.id);
        Ours { entry, is_lost, has_note: note.is_some(), places }
    };
    numbered.into_iter().map(describe).collect()
}

/// Returns the first difference between a confirmed booking and its charge.
fn compare<'a>(
    booking: &Booking,
    recorded: &[(String, u32)],
    charge: &'a Charge,
    since_ms: u64,
) -> Finding<'a> {
    let prior = prior_refunds(booking, u32::MAX);
    let decided = prior.refunded + if charge.lists_chargebacks { prior.charged_back } else { 0 };
    let excess = charge.refunded().saturating_sub(decided);
    let ours = our_refunds(booking, recorded, charge);
    let lost = |of: &[Ours<'a>]| -> Vec<&'a Entry> {
        of.iter().filter(|it| it.is_lost).map(|it| it.entry).collect()
    };
    let total = |entries: &[&Entry]| entries.iter().map(|entry| entry.amount).sum::<u64>();
    for (at, refund) in ours.iter().enumerate() {
        let Some(places) = refund.places.clone().filter(|it| !it.is_empty()) else { continue };
        // A note also covers the earlier refunds, which lack one if they were paid together.
        let paid_by = lost(&ours[..=at]);
        let unpaid = provider_refunds(booking)
            .filter(|it| it.is_owed() && recorded.iter().all(|(_, of)| *of != it.number));
        let settled = decided.saturating_sub(unpaid.map(|it| it.amount).sum());
        // The provider rounds down to its smallest unit, so what it paid may fall short by less than one.
        let unrecorded = (charge.refunded() + charge.amount_step - 1).saturating_sub(settled);
        if !refund.is_lost || unrecorded < total(&paid_by) {
            return Finding::Refund(Lost { places, amount: u64::MAX, paid_by: Vec::new() });
        }
        // The lost refund was reduced by what had been refunded in the dashboard.
        let amount = total(&paid_by) + excess.saturating_sub(total(&lost(&ours)));
        return Finding::Refund(Lost { places, amount, paid_by });
    }
    let is_recent = |entry: &Entry| entry.created_ms.is_none_or(|ms| ms >= since_ms);
    if excess == 0 || !charge.refunds.iter().any(is_recent) {
        return Finding::Nothing;
    }
    let present: Vec<u32> = places(booking).map(|place| place.number).collect();
    // Our note says that every ticket stayed, so even a refund of the whole charge was one of an amount.
    let keeps_tickets = |it: &Ours<'_>| it.is_lost && it.places.as_ref().is_some_and(Vec::is_empty);
    let of_amounts = ours.iter().filter(|it| keeps_tickets(it)).map(|it| it.entry.amount);
    if of_amounts.sum::<u64>() >= excess {
        return Finding::Manual;
    }
    let mut unknown = ours.iter().filter(|it| it.is_lost && it.places.is_none()).peekable();
    let is_ours = unknown.peek().is_some();
    let follows_exchange = unknown.any(|it| it.has_note);
    if charge.refunded() >= charge.amount || (is_ours && !follows_exchange && present.len() == 1) {
        Finding::Refund(Lost { places: present, amount: excess, paid_by: lost(&ours) })
    } else if is_ours {
        Finding::TicketsUnknown
    } else {
        Finding::Manual
    }
}

/// Records the refunds of `charge` since `since_ms` that the booking lacks. Fails only if the cluster does not answer.
pub(super) async fn record(
    app: &App,
    booking: Booking,
    charge: &Charge,
    since_ms: u64,
) -> Result<Outcome, Error> {
    let Some(shared) = Box::pin(Shares::read(app, &booking)).await?.charge(&booking, None) else {
        return record_own(app, booking, charge, since_ms).await;
    };
    let id = booking.id;
    let outcome = record_own(app, booking, &charge.share(&shared), since_ms).await?;
    if charge.has_unknown_refunds(&shared) {
        tracing::error!(booking = %id, amount = charge.refunded(), "the provider has refunded more than the booking records");
        return Ok(Outcome::Unresolved);
    }
    Ok(outcome)
}

async fn record_own(
    app: &App,
    mut booking: Booking,
    charge: &Charge,
    since_ms: u64,
) -> Result<Outcome, Error> {
    let (id, mut outcome) = (booking.id, Outcome::Agrees);
    // Each round frees at least one place.
    for _ in 0..places(&booking).count() {
        if booking.state != BookingState::Confirmed {
            break;
        }
        let recorded = Box::pin(recorded_refunds::read(app, &booking)).await?;
        let lost = match compare(&booking, &recorded, charge, since_ms) {
            Finding::Nothing => break,
            Finding::Refund(lost) => lost,
            Finding::Manual => {
                let amount = charge.refunded();
                tracing::error!(booking = %id, amount, "the provider has refunded more than the booking records");
                return Ok(Outcome::Unresolved);
            }
            Finding::TicketsUnknown => return put_under_review(app, &booking, charge).await,
        };
        booking = match record_one(app, &booking, &lost).await {
            Ok(recorded) => {
                tracing::info!(booking = %id, places = ?lost.places, "recorded a refund that the restore lost");
                outcome = Outcome::RefundRecorded;
                pay_owed(app, &recorded).await.unwrap_or(recorded)
            }
            Err(Error::Refused(refusal)) => {
                let now = app.inventory.booking(id).await?.value;
                if now == booking {
                    tracing::error!(booking = %id, %refusal, "recording a refund that the restore lost failed");
                    return Ok(Outcome::Unresolved);
                }
                now
            }
            Err(error) => return Err(error),
        };
    }
    Ok(outcome)
}

async fn record_one(app: &App, booking: &Booking, lost: &Lost<'_>) -> Result<Booking, Error> {
    let Lost { places, amount, paid_by } = lost;
    // The newest ids come first: if not all fit, the others are deducted like any earlier refund.
    let reason = stored_texts::restored_reason(paid_by.iter().rev().map(|entry| entry.id.as_str()));
    let key = Request::of_lost_refund(booking.id, booking.extras.refunds.len()).key();

    let recorded =
        app.inventory.record_lost_refund(booking.id, places, *amount, &reason, key).await?;
    Ok(recorded.value.booking)
}

async fn put_under_review(app: &App, booking: &Booking, charge: &Charge) -> Result<Outcome, Error> {
    let reasons = vec![Reason { rule: REVIEW_RULE.to_owned(), points: 0 }];
    let is_barred = match app.inventory.note_risk(booking.id, reasons, true, CLUSTER).await {
        Ok(_) => true,
        // A reviewer has judged the order already.
        Err(Error::Refused(_)) => false,
        Err(error) => return Err(error),
    };
    tracing::error!(booking = %booking.id, refunded = charge.refunded(), is_barred,
        "can't identify the refunded tickets of a refund that the restore lost");
    Ok(Outcome::Unresolved)
}

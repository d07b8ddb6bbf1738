//! Lists the refunds of a paid charge that its bookings have not decided, and the failed ones that none owes again.
//!
//! The code handles these cases:
//! - A refund is decided while the provider is read: the bookings are read afterwards, so they have it.
//! - A later refund of a booking deducts one from the provider's dashboard: its entry shrinks, and is settled at 0.
//! - Several bookings share the charge: their refunds count together.
//! - The provider lists chargebacks among its refunds: the bookings' chargebacks count too.

use std::cmp::Reverse;

use api_payments::provider::{Charge, Entry};
use api_payments::refund_plan::has_deducted;
use rowlock_client::Error;
use rowlock_client::restores::LostSaleState::Open;
use rowlock_client::restores::{LostSale, MoneyKind};
use rowlock_client::types::{Booking, BookingId, BookingState};

use super::{List, entry_of};
use crate::app::App;
use crate::money::payment::failed_refunds::is_left_unpaid;
use crate::money::payment::recorded_refunds;
use crate::money::payment::refunds::decided_total;
use crate::money::payment::shares::{Shares, provider_refunds};

const UNDECIDED_NOTE: &str =
    "no booking has decided it; refund its tickets in Rowlock, which deducts it";
const SHOWN_AS_PAID_NOTE: &str =
    "its booking shows it as paid; pay the buyer, unless staff have done so";
const DEDUCTED_NOTE: &str =
    "Rowlock had deducted it from a refund; pay the buyer, unless staff have done so";
const NOT_DEDUCTED_NOTE: &str =
    "it was made outside Rowlock, and is not missing from any booking's refund";

/// Returns the bookings of a charge, beginning with the one that it was made for.
pub(in crate::money::payment) async fn bookings_of(
    app: &App,
    first: BookingId,
) -> Result<Vec<Booking>, Error> {
    let first = app.inventory.booking(first).await?.value;
    let others = Box::pin(Shares::read(app, &first)).await?.others;
    Ok(Vec::from_iter([first].into_iter().chain(others)))
}

/// Brings the list up to date with the refunds of a charge that has paid for the booking `first`.
pub(in crate::money::payment) async fn compare(
    app: &App,
    first: BookingId,
    charge: &Charge,
) -> Result<(), Error> {
    let bookings = bookings_of(app, first).await?;
    let mut recorded = Vec::new();
    for booking in &bookings {
        recorded.extend(Box::pin(recorded_refunds::read(app, booking)).await?);
    }

    let recorded_ids = Vec::from_iter(recorded.iter().map(|(id, _)| id.as_str()));

    let mut list = List::default();
    for (refund, amount) in unmatched_amounts(&bookings, &recorded_ids, charge) {
        let entry = entry_of(&bookings[0], amount).about(MoneyKind::Refund, &refund.id);
        list.follow(app, entry, UNDECIDED_NOTE).await?;
    }
    Ok(())
}

/// Returns each refund of a charge that its bookings have not recorded, with the part that none of them has decided.
fn unmatched_amounts<'a>(
    bookings: &[Booking],
    recorded_ids: &[&str],
    charge: &'a Charge,
) -> Vec<(&'a Entry, u64)> {
    let decided = match bookings[0].state {
        BookingState::RefundDue => charge.amount,
        _ => decided_total(bookings.iter(), charge.lists_chargebacks),
    };

    // The bookings' refunds deduct the oldest first, so the excess lies in the newest that none of them has asked for.
    let mut others =
        Vec::from_iter(charge.refunds.iter().filter(|it| !recorded_ids.contains(&it.id.as_str())));
    others.sort_by_key(|refund| (is_requested_by(bookings, refund), Reverse(refund.created_ms)));

    let mut excess = charge.refunded().saturating_sub(decided);
    let mut amounts = Vec::new();
    for refund in others {
        let unmatched = if refund.is_effective { refund.amount.min(excess) } else { 0 };
        excess -= unmatched;
        amounts.push((refund, unmatched));
    }
    amounts
}

/// The key of each refund that a server requests begins with its booking's id and a colon.
fn is_requested_by(bookings: &[Booking], refund: &Entry) -> bool {
    let (booking, purpose) = refund.name.split_once(':').unwrap_or_default();
    let is_key = purpose.starts_with("refund:") || purpose.ends_with(":late");
    is_key && bookings.iter().any(|it| it.id.to_string() == booking)
}

fn failure_entry(first: &Booking, failed: &Entry, amount: u64) -> LostSale {
    entry_of(first, amount).about(MoneyKind::FailedRefund, &failed.id)
}

/// True if a failed refund was left to a person. They may have paid it, so it must never be owed again.
pub(in crate::money::payment) async fn is_failure_listed(
    app: &App,
    first: &Booking,
    failed: &Entry,
) -> Result<bool, Error> {
    Ok(List::default().find(app, &failure_entry(first, failed, 0)).await?.is_some())
}

/// Lists a failed refund of a charge that has paid for the booking `first`, unless a booking owes it again.
pub(in crate::money::payment) async fn list_failure(
    app: &App,
    first: BookingId,
    charge: &Charge,
    failed: &Entry,
) -> Result<(), Error> {
    let bookings = bookings_of(app, first).await?;

    let (amount, note) = if bookings.iter().any(|it| is_left_unpaid(it, charge, failed)) {
        (failed.amount, SHOWN_AS_PAID_NOTE)
    } else if is_requested_by(&bookings, failed) {
        return Ok(());
    } else {
        match missing_of_deducted(&bookings, charge) {
            0 => (failed.amount, NOT_DEDUCTED_NOTE),
            missing => (missing.min(failed.amount), DEDUCTED_NOTE),
        }
    };

    let entry = failure_entry(&bookings[0], failed, amount);
    List::default().add(app, entry.changed(Open, note, entry.changed_ms)).await
}

/// Returns the amount that the bookings have deducted for refunds from the dashboard, and that the buyer has not got.
fn missing_of_deducted(bookings: &[Booking], charge: &Charge) -> u64 {
    let deducting = bookings.iter().flat_map(provider_refunds);
    let deducting = deducting.filter(|refund| has_deducted(&refund.reference));
    let deducted: u64 = deducting
        .map(|refund| {
            let ids = Vec::from_iter(api_domain::stored_texts::provider_ids(&refund.reference));
            let own = charge.refunds.iter().filter(|entry| ids.contains(&entry.id.as_str()));
            refund.amount.saturating_sub(own.map(|entry| entry.amount).sum())
        })
        .sum();

    let by_staff =
        charge.refunds.iter().filter(|it| it.is_effective && !is_requested_by(bookings, it));
    deducted.saturating_sub(by_staff.map(|entry| entry.amount).sum())
}

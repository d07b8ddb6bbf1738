//! Makes a refund owed again that the provider has failed to pay, perhaps weeks after it was settled.
//!
//! The cluster only records the debt. `refund_plan` chooses the next key from the provider's own list of refunds, and asks
//! for nothing that this list shows as paid or pending. So no webhook can cause a second payment.
//!
//! The code handles these cases:
//! - The webhook is repeated, or reaches two servers: the cluster counts a reference as one failure, and ignores it once
//!   another refund has settled the debt.
//! - The webhook is forged, or ahead of the provider's list: only a refund that the list shows as failed comes here.
//! - A webhook about the earlier success follows: it leads to the same list.
//! - The server dies after the record: the feed shows the debt to the reconciler. Before it, the webhook is repeated.
//! - The webhook overtakes the settlement: the references that the refund could be settled with are recorded as failed,
//!   so the cluster refuses them.
//! - Several bookings share the charge: only the one that has the refund owes it again.
//! - A chargeback has come since the settlement: the cluster cuts the refund.
//! - The cluster takes no more failures of this refund: the refund stays settled, and is marked and listed for staff.
//! - Staff may have paid such a refund: it is never made owed again. Nor is one that the webhook does not name, since
//!   stored bookings may have failed refunds that were left to staff without a mark.
#![expect(clippy::disallowed_methods, reason = "records what a provider has not paid")]

use api_domain::stored_texts;
use api_payments::provider::{Charge, Entry};
use api_payments::refund_plan::partial_reference;
use rowlock_client::key::request_key;
use rowlock_client::life::LATE_REFUND;
use rowlock_client::types::Booking;
use rowlock_client::{CLUSTER, Error};

use super::refund_refusals::{self, RefusalKind};
use super::refunds::whole_refund;
use super::shares::{Shares, key_prefix, provider_refunds};
use crate::app::App;

/// Records that `failed`, one of the refunds of `charge`, has not paid the buyer. The charge was made for `first`. Fails
/// only if the cluster does not answer.
pub(super) async fn record(
    app: &App,
    first: &Booking,
    charge: &Charge,
    failed: &Entry,
) -> Result<(), Error> {
    let mut bookings = Box::pin(Shares::read(app, first)).await?.others;
    bookings.push(first.clone());

    for booking in &bookings {
        if let Some((number, reference)) = settled_by(booking, failed) {
            return Box::pin(owe_again(app, booking, (number, reference), charge, failed)).await;
        }
        if let Some((number, amount)) = owed_under(booking, &failed.name) {
            report(app, booking, number, &failed.id).await?;
            if failed.amount < amount {
                report(app, booking, number, &partial_reference(&failed.id)).await?;
            }
            return Ok(());
        }
    }
    Ok(())
}

fn is_paid_by(reference: &str, entry: &Entry) -> bool {
    stored_texts::provider_ids(reference).any(|id| id == entry.id)
}

/// Returns the number and reference of the refund that `entry` has paid, or paid a part of.
fn settled_by<'a>(booking: &'a Booking, entry: &Entry) -> Option<(u32, &'a str)> {
    let refund = provider_refunds(booking).find(|refund| is_paid_by(&refund.reference, entry))?;
    let stored = booking.extras.refunds.get(refund.number as usize)?;
    Some((refund.number, stored.reference.as_str()))
}

/// A slow server may have settled a refund with the failed attempt, after another had paid it anew.
fn is_paid_anew(charge: &Charge, failed: &Entry, reference: &str) -> bool {
    let mut effective = charge.refunds.iter().filter(|entry| entry.is_effective);
    effective.any(|entry| entry.name == failed.name && !is_paid_by(reference, entry))
}

/// True if the booking shows a refund as paid by `failed`, and nothing else has paid it.
pub(super) fn is_left_unpaid(booking: &Booking, charge: &Charge, failed: &Entry) -> bool {
    settled_by(booking, failed).is_some_and(|(_, paid)| !is_paid_anew(charge, failed, paid))
}

/// Returns the number and amount of the owed refund that is requested under `name`.
fn owed_under(booking: &Booking, name: &str) -> Option<(u32, u64)> {
    if booking.owes_late() {
        let is_its_name = whole_refund(booking.id, &booking.intent).key == name;
        return is_its_name.then_some((LATE_REFUND, booking.total));
    }

    let number: u32 = name.strip_prefix(&key_prefix(booking))?.parse().ok()?;
    let owed =
        provider_refunds(booking).find(|refund| refund.number == number && refund.is_owed())?;
    Some((number, owed.amount))
}

async fn owe_again(
    app: &App,
    booking: &Booking,
    (number, reference): (u32, &str),
    charge: &Charge,
    failed: &Entry,
) -> Result<(), Error> {
    let refusals = refund_refusals::read(app, booking.id).await?;
    if refusals.get(&number).is_some_and(|refusal| refusal.kind == RefusalKind::Returned) {
        return Ok(());
    }

    if report(app, booking, number, reference).await? {
        let (refund, reason) = (failed.id.as_str(), failed.failure());
        tracing::warn!(booking = %booking.id, number, refund, reason, "a settled refund has failed, and is owed again");
        return Ok(());
    }

    if is_paid_anew(charge, failed, reference) {
        return Ok(());
    }

    match refund_refusals::record(app, booking, number, RefusalKind::Returned, failed.failure())
        .await
    {
        Ok(()) | Err(Error::Refused(_)) => Ok(()),
        Err(error) => Err(error),
    }
}

/// Records a failed attempt in the cluster. Returns false if the cluster can't record it.
async fn report(app: &App, booking: &Booking, number: u32, reference: &str) -> Result<bool, Error> {
    let reporting =
        app.inventory.report_refund(booking.id, number, reference, true, CLUSTER, request_key());
    match Box::pin(reporting).await {
        Ok(_) => Ok(true),
        Err(Error::Refused(refusal)) => {
            tracing::debug!(booking = %booking.id, number, %refusal, "recording a failed refund was refused");
            Ok(false)
        }
        Err(error) => Err(error),
    }
}

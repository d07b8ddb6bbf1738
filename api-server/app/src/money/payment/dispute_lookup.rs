//! Reads the disputes of a charge from its provider.

use std::collections::BTreeSet;

use api_domain::movements::{self, Refund};
use api_domain::stored_texts::RefundCause;
use api_payments::provider::{Dispute, Error, with_timeout};
use rowlock_client::types::Booking;

use crate::access::purchases;
use crate::app::App;

/// Returns the disputes among `ids` that the provider has about this intent.
pub(super) async fn read(
    app: &App,
    intent: &str,
    ids: &BTreeSet<String>,
) -> Result<Vec<Dispute>, Error> {
    let mut disputes = Vec::new();
    for id in ids {
        if !app.provider.owns(id) {
            continue;
        }
        match with_timeout(app.provider.dispute(id)).await {
            Ok(dispute) if dispute.intent == intent => disputes.push(dispute),
            Ok(_) | Err(Error::NoIntent(_) | Error::Refused(_)) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(disputes)
}

/// True if a refund would pay money that a dispute has given to the buyer already.
///
/// P6: when a dispute's amount falls, its chargeback is reversed before the lower one is recorded. In between, and after a
/// crash until the webhook is repeated, the refund that the reversal makes owed is too large.
pub(super) async fn would_overpay(
    app: &App,
    booking: &Booking,
    refund: Refund<'_>,
) -> Result<bool, Error> {
    // Other refunds must not pay for a read.
    if refund.cause() != RefundCause::ChargebackWon {
        return Ok(false);
    }

    let purchase = Box::pin(purchases::read(app, booking.id)).await;
    let purchase = purchase.map_err(|error| Error::no_response(error.to_string()))?;

    // The lower chargeback may have been recorded since the caller read the booking.
    let current = movements::refund(purchase.named(), refund.number).map(|it| it.amount);
    if current != Some(refund.amount) || purchase.must_withhold_refunds(booking.id) {
        return Ok(true);
    }

    let disputes = read(app, &booking.intent, &purchase.dispute_ids()).await?;
    Ok(disputes.iter().any(|dispute| dispute.taken > purchase.charged_back_by(&dispute.id)))
}

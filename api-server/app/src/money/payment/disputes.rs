//! Brings a purchase's chargebacks to the money that its provider's disputes have taken. `api_domain::purchase` decides the
//! commands.
//!
//! The code handles these failures:
//! - Webhooks are repeated or reordered: only the provider's current amount counts.
//! - One dispute replaces another, and is reported first: all disputes of the charge are read, and those that have
//!   fallen make room.
//! - A dispute changes while a slower server records its old amount: whoever has changed anything reads it again.
//! - The server dies between two commands: the webhook is repeated, and continues from what is recorded. Until then,
//!   `dispute_lookup` withholds a refund that would be too large.
//! - The bank takes more than refunds have left: only the rest is recorded.

use api_base::problem::Problem;
use api_payments::provider::Dispute;
use rowlock_client::types::{Booking, BookingId, ChargebackOrder};
use rowlock_client::{CLUSTER, Error};
use rowlock_proto::ErrorCode;

use super::{chargeback_shifts, dispute_lookup};
use crate::app::App;
use crate::money::chargebacks;
use crate::request::Request;

/// One round records, and one finds that nothing is left to do. Only concurrent changes need more.
const ROUNDS_MAX: usize = 6;
/// A booking has no more chargebacks than this.
const REVERSALS_MAX: usize = 8;

/// Records a dispute about the charge of `booking`. After an error, its webhook must be sent again.
pub(super) async fn record(
    app: &App,
    request: &Request,
    booking: &Booking,
    reported: &Dispute,
) -> Result<(), Problem> {
    let retry = |detail: &str| {
        Problem::new(ErrorCode::PaymentProviderDown, format!("{detail}; send the webhook again"))
    };

    for _ in 0..ROUNDS_MAX {
        let purchase = chargebacks::read(app, booking.id).await?;
        let mut ids = purchase.dispute_ids();
        ids.insert(reported.id.clone());

        let disputes = dispute_lookup::read(app, &booking.intent, &ids).await.map_err(|error| {
            tracing::warn!(booking = %booking.id, %error, "reading a dispute failed");
            retry("the payment provider is not responding")
        })?;

        if !Box::pin(follow(app, request, booking.id, &disputes)).await? {
            // A reversal has yet to reach the dates that deducted its chargeback.
            Box::pin(chargeback_shifts::shift(app, purchase)).await?;
            return Ok(());
        }
    }
    Err(retry("the dispute keeps changing"))
}

/// Reverses and records chargebacks until they match `disputes`. Returns true if anything has changed.
async fn follow(
    app: &App,
    request: &Request,
    id: BookingId,
    disputes: &[Dispute],
) -> Result<bool, Error> {
    let mut has_changed = false;

    for dispute in disputes {
        for _ in 0..REVERSALS_MAX {
            let purchase = chargebacks::read(app, id).await?;
            let Some(reference) = purchase.excess_chargeback(&dispute.id, dispute.taken) else {
                break;
            };
            let reversal = purchase.reverse_chargeback(&reference, CLUSTER.into());
            chargebacks::apply(app, id, reversal, request.step_key()).await?;
            has_changed = true;
        }
    }

    for dispute in disputes {
        let purchase = chargebacks::read(app, id).await?;
        let missing = purchase.missing_chargeback(&dispute.id, dispute.taken, &dispute.reason);
        if let Some(order) = missing {
            let is_first = purchase.charged_back_by(&dispute.id) == 0;
            has_changed |= Box::pin(add(app, request, id, order, is_first)).await?;
        }
    }
    Ok(has_changed)
}

/// Records as much of a chargeback as is left of the payment. Returns false if the cluster accepts none of it.
async fn add(
    app: &App,
    request: &Request,
    id: BookingId,
    mut order: ChargebackOrder,
    is_first: bool,
) -> Result<bool, Error> {
    // The amount falls with each try, so the loop ends.
    loop {
        let marked = chargebacks::mark(app, id, &order, CLUSTER.into(), request.step_key());
        let refusal = match Box::pin(marked).await {
            Ok(_) => {
                app.metrics.count_payment("charged_back");
                return Ok(true);
            }
            Err(Error::Refused(refusal)) => refusal,
            Err(error) => return Err(error),
        };

        match refusal.code {
            // Another server has just recorded another amount under this reference.
            ErrorCode::IdempotencyKeyReused => return Ok(true),
            ErrorCode::ChargebackTooMuch if (1..order.amount).contains(&refusal.limit) => {
                order.amount = refusal.limit;
            }
            // The dispute's earlier chargebacks have taken all that was left.
            ErrorCode::ChargebackTooMuch if !is_first => return Ok(false),
            _ => {
                tracing::error!(booking = %id, dispute = order.reference, %refusal,
                    "recording a chargeback failed");
                return Ok(false);
            }
        }
    }
}

//! Tells a repeat of a request to begin a payment from another request under the same `Idempotency-Key`.
//!
//! A shop may derive that key from the attempt's number, and send the orders' totals as it has just read
//! them. So the amount under one key changes when a paid order is refunded in part.

use api_base::problem::Problem;
use rowlock_client::types::Booking;

use crate::access::find;
use crate::app::{App, Call};
use crate::money::payment::combined;

/// Refuses a key that was used for other orders, or for another amount. A repeat for a paid `lead` may name the
/// orders' present total instead, since it begins nothing.
pub async fn refuse_reuse(
    Call { app, request, .. }: &Call,
    lead: &Booking,
    amount: u64,
    others: &[String],
) -> Result<(), Problem> {
    combined::check_count(others.len())?;
    let mut other_ids = others.to_vec();
    other_ids.sort_unstable();
    app.recent_requests.check_value(&request.for_part("others"), &other_ids)?;

    let compared = app.recent_requests.check_value(request, &amount);
    if compared.is_err() && lead.state.was_sold() && amount == total(app, lead, others).await? {
        return Ok(());
    }
    compared
}

async fn total(app: &App, lead: &Booking, others: &[String]) -> Result<u64, Problem> {
    let mut parts = Vec::new();
    for id in others {
        parts.push(Box::pin(find::booking(app, id)).await?.value);
    }
    Ok(combined::total(lead, &parts))
}

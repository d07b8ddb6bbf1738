//! Decides from the cluster alone whether a provider's webhook needs a call to that provider.
//!
//! A provider sends several webhooks for each payment and refund that a server makes, and reading each would use up its
//! rate limit. A webhook's content is used only to drop that same webhook, so a forged one can hide nothing.

use api_base::problem::Problem;
use api_payments::provider::{ProviderWebhook, RefundReport};
use rowlock_client::types::{Booking, BookingId};

use super::paid::{is_in_payment, is_paid};
use super::recorded_refunds;
use super::refunds::decided_total;
use super::shares::{Shares, key_prefix, provider_refunds};
use crate::access::find;
use crate::app::App;

#[derive(Clone, Copy, Debug)]
pub(super) enum Need {
    Nothing,
    /// The webhook is about this booking's open payment, and so a part of its sale.
    Resume(BookingId),
    ReadProvider,
}

pub(super) async fn triage(app: &App, webhook: &ProviderWebhook) -> Result<Need, Problem> {
    match webhook {
        ProviderWebhook::Intent { id, booking, may_be_charged } => {
            triage_intent(app, id, booking, *may_be_charged).await
        }
        ProviderWebhook::Refunds { intent, report: Some(report) } => {
            let is_known = match report {
                RefundReport::Refund { id, name, has_new_status } => {
                    is_known_refund(app, id, name, *has_new_status).await?
                }
                // The booking may well have recorded this refund, but as paid.
                RefundReport::Failed { .. } => false,
                RefundReport::Total { booking, amount } => {
                    is_known_total(app, intent, booking, *amount).await?
                }
            };
            Ok(if is_known { Need::Nothing } else { Need::ReadProvider })
        }
        ProviderWebhook::Refunds { report: None, .. } | ProviderWebhook::Dispute(_) => {
            Ok(Need::ReadProvider)
        }
        ProviderWebhook::Other => Ok(Need::Nothing),
    }
}

async fn triage_intent(
    app: &App,
    intent: &str,
    booking: &str,
    may_be_charged: bool,
) -> Result<Need, Problem> {
    let Some(booking) = named_booking(app, booking).await? else { return Ok(Need::ReadProvider) };

    let is_attached = booking.intent == intent;
    Ok(if is_attached && is_in_payment(&booking) {
        Need::Resume(booking.id)
    } else if !may_be_charged || (is_attached && is_paid(&booking)) {
        Need::Nothing
    } else {
        Need::ReadProvider
    })
}

/// True if the booking has recorded this refund, or if the webhook has only overtaken that record.
async fn is_known_refund(
    app: &App,
    id: &str,
    name: &str,
    has_new_status: bool,
) -> Result<bool, Problem> {
    let (booking, _) = name.split_once(':').unwrap_or_default();
    let Some(booking) = named_booking(app, booking).await? else { return Ok(false) };

    let recorded = Box::pin(recorded_refunds::read(app, &booking)).await?;
    if recorded.iter().any(|(recorded_id, _)| recorded_id == id) {
        return Ok(true);
    }

    // The server that asked for the refund has the same answer. If that server dies, the reconciler asks again.
    let number = name.strip_prefix(&key_prefix(&booking)).and_then(|it| it.parse::<u32>().ok());
    let is_owed = provider_refunds(&booking).any(|it| Some(it.number) == number && it.is_owed());
    Ok(is_owed && !has_new_status)
}

/// True if the bookings of a charge have decided to refund at least `amount`.
async fn is_known_total(
    app: &App,
    intent: &str,
    booking: &str,
    amount: u64,
) -> Result<bool, Problem> {
    let booking = named_booking(app, booking).await?;
    let Some(booking) = booking.filter(|it| it.intent == intent && it.state.was_sold()) else {
        return Ok(false);
    };

    let others = Box::pin(Shares::read(app, &booking)).await?.others;
    Ok(amount <= decided_total(others.iter().chain([&booking]), false))
}

async fn named_booking(app: &App, id: &str) -> Result<Option<Booking>, Problem> {
    let Ok(id) = id.parse::<BookingId>() else { return Ok(None) };
    Ok(find::optional(app.inventory.booking(id).await)?.map(|found| found.value))
}

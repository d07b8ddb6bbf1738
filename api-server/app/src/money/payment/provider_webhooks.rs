//! Webhooks from payment providers. Their content is never trusted: they only name an object, which is then read from
//! the provider and the cluster. So a webhook may be duplicated, delayed, reordered or lost. For facts that only the
//! provider knows, such as a chargeback, the handler fails until the cluster has recorded them, so that the provider
//! retries.
//!
//! Most webhooks need no call to the provider (`webhook_triage`). The others wait briefly for the provider's quota, and
//! fail without it.

use std::time::Duration;

use api_base::problem::Problem;
use api_base::time;
use api_payments::provider::{
    Charge, Dispute, Entry, Error, Intent, IntentState, ProviderWebhook, RefundReport,
    WebhookError, with_timeout,
};
use api_payments::saga::{Outcome, ResumeReason, Step};
use api_payments::traffic::{Turn, Work};
use rowlock_client::types::{Booking, BookingId, BookingState};
use rowlock_client::{Answered, Error as ClusterError};
use rowlock_proto::ErrorCode;
use tokio::sync::SemaphorePermit;

use super::drive::{PaymentAttempt, run_saga};
use super::paid::{is_in_payment, is_paid};
use super::reconcile::reconcile_booking;
use super::refunds::{decided_total, owes_refund};
use super::shares::Shares;
use super::webhook_triage::{Need, triage};
use super::{after_restore, disputes, failed_refunds, lost_sales, quota};
use crate::app::{App, Call};
use crate::money::chargebacks;
use crate::request::Request;

/// Longest wait for the provider's quota. A provider waits only seconds for the answer to a webhook.
const QUOTA_WAIT_MAX: Duration = Duration::from_secs(5);

/// Waits for room for a webhook that may have no signature. During a flood, the others hold their permits while they wait
/// for the quota, so this wait has a limit too.
pub async fn admit_unsigned(app: &App) -> Result<SemaphorePermit<'_>, Problem> {
    let permit = tokio::time::timeout(QUOTA_WAIT_MAX, app.unsigned_webhook_permits.acquire()).await;
    permit.map_err(|_| quota_problem())?.map_err(|_| Problem::internal())
}

fn quota_problem() -> Problem {
    let detail = "the quota for calls to the payment provider is used up; send the webhook again";
    Problem::new(ErrorCode::PaymentProviderDown, detail)
}

/// Checks the signature of a webhook, and handles it.
pub async fn receive(
    Call { app, request, .. }: &Call<()>,
    provider: &'static str,
    signature: &str,
    body: &[u8],
) -> Result<(), Problem> {
    let now_s = time::now_ms() / 1_000;
    if let Err(error) = app.provider.fetch_webhook_key(provider, signature).await {
        tracing::warn!(%error, "failed to fetch the provider's webhook signing key");
        let detail = "the webhook can't be checked now; send it again";
        return Err(Problem::new(ErrorCode::PaymentProviderDown, detail));
    }

    let webhook = app.provider.parse_webhook(provider, signature, body, now_s);
    let webhook = webhook.map_err(|refused| match refused {
        WebhookError::Unsupported => Problem::new(
            ErrorCode::NotFound,
            format!("this server accepts no webhooks from {provider}"),
        ),
        WebhookError::Unreadable(detail) => Problem::malformed(detail),
        WebhookError::NotSigned(detail) => {
            tracing::warn!(what = detail, "refused a webhook with an invalid signature");
            Problem::new(ErrorCode::NotAllowed, detail)
        }
    })?;

    handle(app, request, webhook).await
}

/// Handles a webhook. After an error the provider sends it again.
async fn handle(app: &App, request: &Request, webhook: ProviderWebhook) -> Result<(), Problem> {
    match Box::pin(triage(app, &webhook)).await? {
        Need::Nothing => Ok(()),
        Need::Resume(booking) => {
            resume_sale(app, booking).await;
            Ok(())
        }
        Need::ReadProvider => {
            let turn = tokio::time::timeout(QUOTA_WAIT_MAX, quota::await_turn(app, Work::Webhook));
            let turn = turn.await.map_err(|_| quota_problem())?;
            turn.run(read_and_handle(app, request, webhook)).await
        }
    }
}

/// Continues an open payment. Its buyer is waiting, so its calls are not paced. If they fail, the reconciler goes on.
async fn resume_sale(app: &App, booking: BookingId) {
    if !app.running_payments.contains(booking) {
        let resuming = reconcile_booking(app, booking, |_| ResumeReason::Poll);
        Turn::unpaced(Work::Request).run(resuming).await;
    }
}

async fn read_and_handle(
    app: &App,
    request: &Request,
    webhook: ProviderWebhook,
) -> Result<(), Problem> {
    match webhook {
        ProviderWebhook::Intent { id, .. } => match find_intent(app, &id).await? {
            Some((intent, booking)) => handle_intent(app, intent, booking).await,
            None => Box::pin(after_restore::check_late_charge(app, id)).await.map_err(|error| {
                tracing::warn!(%error, "checking for a sale that the restore lost failed");
                Problem::new(
                    ErrorCode::PaymentProviderDown,
                    "an unexpected charge is not resolved yet; send the webhook again",
                )
            }),
        },
        ProviderWebhook::Dispute(id) => {
            match none_if_missing(with_timeout(app.provider.dispute(&id)).await)? {
                Some(dispute) => handle_dispute(app, request, dispute).await,
                None => Ok(()),
            }
        }
        ProviderWebhook::Refunds { intent: id, report } => {
            let Some((intent, mut booking)) = find_intent(app, &id).await? else {
                if let Some(RefundReport::Failed { id: refund }) = report {
                    Box::pin(handle_failed_refund_of_lost_sale(app, &id, &refund)).await?;
                }
                return Ok(());
            };
            if let Some(RefundReport::Failed { id: refund }) = report
                && booking.value.intent == intent.id
            {
                Box::pin(handle_failed_refund(app, &booking.value, &refund)).await?;
                booking = app.inventory.booking(booking.value.id).await?;
            }
            Box::pin(handle_refunds(app, &intent, &booking.value)).await
        }
        ProviderWebhook::Other => Ok(()),
    }
}

/// Returns the provider's response; `None` if the provider has no such object.
fn none_if_missing<T>(answer: Result<T, Error>) -> Result<Option<T>, Problem> {
    match answer {
        Ok(value) => Ok(Some(value)),
        Err(
            Error::NoIntent(_) | Error::Refused(_) | Error::RefusedForGood(_) | Error::Pending(_),
        ) => Ok(None),
        Err(error @ (Error::NoResponse(_) | Error::Down(_) | Error::Postponed(_))) => {
            tracing::warn!(%error, "fetching the object of a provider webhook failed");
            let what = "the payment provider is not responding; retry the request";
            Err(Problem::new(ErrorCode::PaymentProviderDown, what))
        }
    }
}

/// Returns an intent and its booking; `None` if the intent is not one of ours.
async fn find_intent(app: &App, id: &str) -> Result<Option<(Intent, Answered<Booking>)>, Problem> {
    let Some(intent) = none_if_missing(with_timeout(app.provider.retrieve(id)).await)? else {
        return Ok(None);
    };

    let Ok(booking) = intent.booking.parse::<BookingId>() else { return Ok(None) };
    match app.inventory.booking(booking).await {
        Ok(found) => Ok(Some((intent, found))),
        // The booking is unknown here: another cluster uses the same provider account.
        Err(ClusterError::Refused(_)) => Ok(None),
        Err(error) => Err(error.into()),
    }
}

async fn handle_intent(app: &App, intent: Intent, found: Answered<Booking>) -> Result<(), Problem> {
    let booking = found.value;
    let is_attached = booking.intent == intent.id;
    let paid = is_paid(&booking);

    if is_attached && is_in_payment(&booking) {
        resume_sale(app, booking.id).await;
        return Ok(());
    }

    match intent.state {
        // P6: no attempt of ours made this charge. The charge pays for the seats if the booking may still have them and
        // they are free; otherwise the charge is refunded.
        IntentState::Succeeded if !(is_attached && paid) => {
            tracing::error!(booking = %booking.id, intent = intent.id, "unexpected charge");
            let step = Step::Record { intent: intent.id };
            // No booking records this charge yet, so the provider has to send the webhook again.
            if run_saga(app, &PaymentAttempt::current(booking), step).await.outcome == Outcome::Open
            {
                let what = "an unexpected charge is not resolved yet; send the webhook again";
                return Err(Problem::new(ErrorCode::PaymentProviderDown, what));
            }
        }
        // The condition excludes a paid booking's own intent: that intent was captured after it was fetched above, and
        // must not be cancelled.
        IntentState::Authorized if !(is_attached && paid) => {
            tracing::error!(booking = %booking.id, intent = intent.id, "unexpected authorisation");
            none_if_missing(with_timeout(app.provider.cancel(&intent.id)).await)?;
        }
        IntentState::Succeeded
        | IntentState::Authorized
        | IntentState::RequiresConfirmation
        | IntentState::RequiresAction(_)
        | IntentState::Approved
        | IntentState::Processing
        | IntentState::Refused(_)
        | IntentState::Declined(_)
        | IntentState::Canceled => {}
    }
    Ok(())
}

async fn handle_dispute(app: &App, request: &Request, dispute: Dispute) -> Result<(), Problem> {
    let Some((_, found)) = find_intent(app, &dispute.intent).await? else { return Ok(()) };
    let booking = found.value;
    if booking.intent != dispute.intent {
        tracing::error!(booking = %booking.id, dispute = dispute.id, "ignoring a dispute about a charge that did not pay for the booking");
        return Ok(());
    }
    Box::pin(disputes::record(app, request, &booking, &dispute)).await?;

    // The provider may have refused refunds until the end of the dispute, and a reversal makes others owed again.
    let purchase = chargebacks::read(app, booking.id).await?;
    let holders: Vec<_> = purchase.holding_payment().map(|order| &order.booking).collect();
    Box::pin(pay_owed_refunds(app, holders)).await;
    Ok(())
}

/// Returns a charge and its refund with the provider's id `refund`, if the provider confirms that this has failed.
async fn confirm_failure(
    app: &App,
    intent: &str,
    refund: &str,
) -> Result<Option<(Charge, Entry)>, Problem> {
    let charge = none_if_missing(with_timeout(app.provider.charge_of(intent)).await)?;
    let Some(charge) = charge else { return Ok(None) };
    let Some(entry) = charge.refunds.iter().find(|entry| entry.id == refund).cloned() else {
        return Ok(None);
    };

    // No later webhook would report the failure.
    if entry.is_effective {
        let detail =
            "the payment provider does not show this refund as failed yet; send the webhook again";
        return Err(Problem::new(ErrorCode::PaymentProviderDown, detail));
    }
    Ok(Some((charge, entry)))
}

async fn handle_failed_refund(app: &App, booking: &Booking, refund: &str) -> Result<(), Problem> {
    if let Some((charge, entry)) = confirm_failure(app, &booking.intent, refund).await? {
        Box::pin(failed_refunds::record(app, booking, &charge, &entry)).await?;
    }
    Ok(())
}

/// A charge without a booking is another cluster's, unless it is on the list of lost sales.
async fn handle_failed_refund_of_lost_sale(
    app: &App,
    intent: &str,
    refund: &str,
) -> Result<(), Problem> {
    if let Some(sale) = lost_sales::find(app, intent).await?
        && confirm_failure(app, intent, refund).await?.is_some()
    {
        report_failed_refunds(app, sale.booking, intent, &[refund.to_owned()]);
    }
    Ok(())
}

/// Raises the alert `RefundFailed`.
fn report_failed_refunds(app: &App, booking: BookingId, intent: &str, refunds: &[String]) {
    tracing::error!(%booking, intent, ?refunds, "the payment provider reports failed refunds");
    app.metrics.count_payment("refund_failed");
}

/// Compares the provider's refunds with the booking's. Refunds that this shop did not make, and those that failed at
/// the provider, are logged as errors for an operator.
async fn handle_refunds(app: &App, intent: &Intent, booking: &Booking) -> Result<(), Problem> {
    let Some(summary) =
        none_if_missing(with_timeout(app.provider.refund_summary(&intent.id)).await)?
    else {
        return Ok(());
    };

    let others = Box::pin(Shares::read(app, booking)).await?.others;
    let decided: u64 = match booking.state {
        // The charge belongs to no attempt of this booking. Such a charge is refunded in full, without a record in any
        // booking.
        _ if booking.intent != intent.id => intent.amount,
        // Charged too late: all of it is refunded.
        BookingState::RefundDue => booking.total,
        BookingState::Held
        | BookingState::Paying
        | BookingState::Capturing
        | BookingState::Confirmed
        | BookingState::Released
        | BookingState::Expired
        | BookingState::Refunded => {
            decided_total(others.iter().chain([booking]), summary.lists_chargebacks)
        }
    };

    if summary.amount > decided {
        let amount = summary.amount;
        let booking = booking.id;
        tracing::error!(%booking, amount, decided, "the provider has refunded more than the booking records");
        app.metrics.count_payment("refunded_elsewhere");
    }
    if !summary.failed.is_empty() {
        report_failed_refunds(app, booking.id, &intent.id, &summary.failed);
    }

    // A refund that was pending at the provider may be paid by now, or has to be paid again.
    Box::pin(pay_owed_refunds(app, others.iter().chain([booking]).collect())).await;
    Ok(())
}

/// Asks for the owed refunds of the bookings that share a charge, even if the provider has refused them recently.
async fn pay_owed_refunds(app: &App, bookings: Vec<&Booking>) {
    for booking in bookings {
        if owes_refund(booking) && !app.running_payments.contains(booking.id) {
            reconcile_booking(app, booking.id, |_| ResumeReason::Poll).await;
        }
    }
}

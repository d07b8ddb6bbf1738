//! Webhooks from payment providers. Their content is never trusted: they only name an object, which is then read from
//! the provider and the cluster. So a webhook may be duplicated, delayed, reordered or lost. For facts that only the
//! provider knows, such as a chargeback, the handler fails until the cluster has recorded them, so that the provider
//! retries.
//!
//! Most webhooks need no call to the provider (`webhook_triage`). The others wait briefly for the provider's quota, and
//! fail without it.
//!
//! The daily comparison passes in the provider's changes in the same form. Money that no booking takes is listed
//! (`unmatched`).

use std::time::Duration;

use api_base::problem::Problem;
use api_base::time;
use api_payments::provider::{
    Charge, Dispute, Entry, Intent, IntentState, ProviderWebhook, RefundReport, WebhookError,
    with_timeout,
};
use api_payments::saga::{Outcome, ResumeReason, Step};
use api_payments::traffic::{Turn, Work};
use rowlock_client::types::{Booking, BookingId, BookingState};
use rowlock_proto::ErrorCode;
use tokio::sync::SemaphorePermit;

use super::drive::{PaymentAttempt, run_saga};
use super::paid::{is_in_payment, is_paid};
use super::reconcile::reconcile_booking;
use super::refunds::{decided_total, owes_refund};
use super::shares::Shares;
use super::unmatched::{self, Source, none_if_missing};
use super::webhook_triage::{Need, triage};
use super::{after_restore, disputes, failed_refunds, quota};
use crate::access::find;
use crate::app::{App, Call};
use crate::money::chargebacks;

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
    Call { app, .. }: &Call<()>,
    provider: &'static str,
    signature: &str,
    body: &[u8],
) -> Result<(), Problem> {
    let now_s = time::now_ms() / 1_000;
    if let Err(error) = with_timeout(app.provider.fetch_webhook_key(provider, signature)).await {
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

    handle(app, webhook).await
}

/// Handles a webhook. After an error the provider sends it again.
async fn handle(app: &App, webhook: ProviderWebhook) -> Result<(), Problem> {
    match Box::pin(triage(app, &webhook)).await? {
        Need::Nothing => Ok(()),
        Need::Resume(booking) => {
            resume_sale(app, booking).await;
            Ok(())
        }
        Need::ReadProvider => {
            let turn = tokio::time::timeout(QUOTA_WAIT_MAX, quota::await_turn(app, Work::Webhook));
            let turn = turn.await.map_err(|_| quota_problem())?;
            turn.run(Box::pin(read_and_handle(app, webhook, Source::Webhook))).await
        }
    }
}

/// Handles a change that the provider has listed. Open payments are left to the reconciler.
pub(super) async fn handle_listed(
    app: &App,
    change: ProviderWebhook,
    source: Source,
) -> Result<(), Problem> {
    if !matches!(Box::pin(triage(app, &change)).await?, Need::ReadProvider) {
        return Ok(());
    }
    let turn = quota::await_turn(app, Work::Comparison).await;
    turn.run(Box::pin(read_and_handle(app, change, source))).await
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
    webhook: ProviderWebhook,
    source: Source,
) -> Result<(), Problem> {
    match webhook {
        ProviderWebhook::Intent { id, .. } => match (find_intent(app, &id).await?, source) {
            (Some((intent, Some(booking))), Source::Webhook) => {
                Box::pin(handle_intent(app, intent, booking)).await
            }
            (_, Source::Webhook) => Box::pin(check_late_charge(app, id)).await,
            (Some((intent, _)), Source::Comparison | Source::History) => {
                Box::pin(unmatched::charges::compare(app, &intent, source)).await.map(drop)
            }
            (None, Source::Comparison | Source::History) => Ok(()),
        },
        ProviderWebhook::Dispute(id) => {
            match none_if_missing(with_timeout(app.provider.dispute(&id)).await)? {
                Some(dispute) => Box::pin(handle_dispute(app, dispute, source)).await,
                None => Ok(()),
            }
        }
        ProviderWebhook::Refunds { intent, report } => {
            let failed = match report {
                Some(RefundReport::Failed { id }) => Some(id),
                Some(RefundReport::Refund { .. } | RefundReport::Total { .. }) | None => None,
            };
            Box::pin(handle_refunds(app, &intent, failed.as_deref(), source)).await
        }
        ProviderWebhook::Other => Ok(()),
    }
}

/// Returns an intent, and its booking if this cluster has that. Another cluster may use the same provider account.
async fn find_intent(app: &App, id: &str) -> Result<Option<(Intent, Option<Booking>)>, Problem> {
    let Some(intent) = none_if_missing(with_timeout(app.provider.retrieve(id)).await)? else {
        return Ok(None);
    };

    let Ok(booking) = intent.booking.parse::<BookingId>() else { return Ok(None) };
    let found = find::optional(app.inventory.booking(booking).await)?;
    Ok(Some((intent, found.map(|found| found.value))))
}

async fn check_late_charge(app: &App, intent: String) -> Result<(), Problem> {
    after_restore::check_late_charge(app, intent).await.map_err(|error| {
        tracing::warn!(%error, "checking for a sale that the restore lost failed");
        unresolved_charge_problem()
    })
}

fn unresolved_charge_problem() -> Problem {
    let detail = "an unexpected charge is not resolved yet; send the webhook again";
    Problem::new(ErrorCode::PaymentProviderDown, detail)
}

async fn handle_intent(app: &App, intent: Intent, booking: Booking) -> Result<(), Problem> {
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
            let step = Step::Record { intent: intent.id.clone() };
            // No booking records this charge yet, so the provider has to send the webhook again.
            if run_saga(app, &PaymentAttempt::current(booking), step).await.outcome == Outcome::Open
            {
                return Err(unresolved_charge_problem());
            }
            Box::pin(unmatched::charges::compare(app, &intent, Source::Webhook)).await?;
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

async fn handle_dispute(app: &App, dispute: Dispute, source: Source) -> Result<(), Problem> {
    let Some((intent, booking)) = find_intent(app, &dispute.intent).await? else { return Ok(()) };
    let booking = booking.filter(|it| it.intent == dispute.intent);
    if booking.as_ref().is_some_and(is_in_payment) {
        let detail = "the disputed payment is not finished yet; send the webhook again";
        return Err(Problem::new(ErrorCode::Unavailable, detail));
    }

    // Only a booking that was sold takes a chargeback.
    let Some(booking) = booking.filter(|it| it.state.was_sold()) else {
        if Box::pin(unmatched::charges::compare(app, &intent, source)).await? {
            Box::pin(unmatched::charges::list_dispute(app, &intent, &dispute)).await?;
        }
        return Ok(());
    };
    Box::pin(disputes::record(app, &booking, &dispute, source)).await?;

    // The provider may have refused refunds until the end of the dispute, and a reversal makes others owed again.
    let purchase = chargebacks::read(app, booking.id).await?;
    let holders: Vec<_> = purchase.holding_payment().map(|order| &order.booking).collect();
    Box::pin(pay_owed_refunds(app, holders)).await;
    Ok(())
}

/// Handles a change of a charge's refunds. `failed` is the provider's id of one that is said to have failed.
async fn handle_refunds(
    app: &App,
    intent: &str,
    failed: Option<&str>,
    source: Source,
) -> Result<(), Problem> {
    let Some((intent, booking)) = find_intent(app, intent).await? else { return Ok(()) };
    let booking = booking.filter(|it| it.intent == intent.id && is_paid(it));

    // A charge that has bought nothing is refunded in full, without a record in any booking.
    let Some(mut booking) = booking else {
        let is_own = Box::pin(unmatched::charges::compare(app, &intent, source)).await?;
        if let Some(refund) = failed.filter(|_| is_own && source == Source::Webhook)
            && confirm_failure(app, &intent.id, refund, source).await?.is_some()
        {
            report_failed_refunds(app, &intent, &[refund.to_owned()]);
        }
        return Ok(());
    };

    if let Some(refund) = failed {
        Box::pin(handle_failed_refund(app, &booking, refund, source)).await?;
        booking = app.inventory.booking(booking.id).await?.value;
    }
    Box::pin(compare_refunds(app, &intent, &booking, source)).await
}

/// Returns a charge and its refund with the provider's id `refund`, if the provider confirms that this has failed.
async fn confirm_failure(
    app: &App,
    intent: &str,
    refund: &str,
    source: Source,
) -> Result<Option<(Charge, Entry)>, Problem> {
    let charge = none_if_missing(with_timeout(app.provider.charge_of(intent)).await)?;
    let Some(charge) = charge else { return Ok(None) };
    let Some(entry) = charge.refunds.iter().find(|entry| entry.id == refund).cloned() else {
        return Ok(None);
    };

    // No later webhook would report the failure. A list is not ahead of the provider, and must not stop the comparison.
    if entry.is_effective && source == Source::Webhook {
        let detail =
            "the payment provider does not show this refund as failed yet; send the webhook again";
        return Err(Problem::new(ErrorCode::PaymentProviderDown, detail));
    }
    Ok((!entry.is_effective).then_some((charge, entry)))
}

/// Makes a failed refund owed again, or else lists it.
async fn handle_failed_refund(
    app: &App,
    booking: &Booking,
    refund: &str,
    source: Source,
) -> Result<(), Problem> {
    let Some((charge, failed)) = confirm_failure(app, &booking.intent, refund, source).await?
    else {
        return Ok(());
    };

    let may_be_paid_by_staff = source == Source::History
        || unmatched::refunds::is_failure_listed(app, booking, &failed).await?;
    if !may_be_paid_by_staff {
        Box::pin(failed_refunds::record(app, booking, &charge, &failed)).await?;
    }
    Ok(Box::pin(unmatched::refunds::list_failure(app, booking.id, &charge, &failed)).await?)
}

/// Raises the alert `RefundFailed`.
fn report_failed_refunds(app: &App, intent: &Intent, refunds: &[String]) {
    tracing::error!(booking = %intent.booking, intent = intent.id, ?refunds,
        "the payment provider reports failed refunds");
    app.metrics.count_payment("refund_failed");
}

/// Compares the provider's refunds with those of the booking that its charge has paid for.
async fn compare_refunds(
    app: &App,
    intent: &Intent,
    booking: &Booking,
    source: Source,
) -> Result<(), Problem> {
    let Some(summary) =
        none_if_missing(with_timeout(app.provider.refund_summary(&intent.id)).await)?
    else {
        return Ok(());
    };

    // A payment that came too late is refunded in full.
    let others = Box::pin(Shares::read(app, booking)).await?.others;
    let decided = if booking.state == BookingState::RefundDue {
        intent.amount
    } else {
        decided_total(others.iter().chain([booking]), summary.lists_chargebacks)
    };

    // A failure may end the entry of a refund from the provider's dashboard.
    let (has_excess, has_failures) = (summary.amount > decided, !summary.failed.is_empty());
    if (has_excess || has_failures)
        && let Some(charge) =
            none_if_missing(with_timeout(app.provider.charge_of(&intent.id)).await)?
    {
        Box::pin(unmatched::refunds::compare(app, booking.id, &charge)).await?;
    }

    // The comparison sees each change once more, which must not raise its alert again.
    if source == Source::Webhook && has_excess {
        app.metrics.count_payment("refunded_elsewhere");
    }
    if source == Source::Webhook && has_failures {
        report_failed_refunds(app, intent, &summary.failed);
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

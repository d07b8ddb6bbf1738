//! Tells the payments of API servers from foreign ones, which other programs began on the same cluster.
//!
//! A server never cancels, captures, fails or refunds a foreign payment. The code handles these cases:
//! - The intent begins with `ext:`, or has the form of no configured provider: it is foreign, and nobody is asked.
//! - The other program uses the same provider account: its intent names no booking there.
//! - The provider does not know the intent: it is foreign, unless it is an order that PayPal has deleted. Only the
//!   cluster can tell those apart, so a server marks the booking before it attaches an order.
//! - The mark can't be stored: the payment goes on. If PayPal deletes the order later, the booking keeps its seats.
//! - A stored attempt is older than the marks: the form of its id decides. The first reconciler with PayPal records the
//!   time from which every attempt is marked.

use api_base::time;
use api_payments::paypal::is_usual_order_id;
use api_payments::saga::attached_intent_id;
use api_payments::test_mode::strip_test_prefix;
use rowlock_client::key::request_key;
use rowlock_client::types::{Booking, BookingId, EXTERNAL_INTENT_PREFIX};
use rowlock_client::{CLUSTER, Error};
use rowlock_facts::attributes::keys::booking::OWN_ATTEMPT;
use rowlock_facts::attributes::keys::payments::MARKED_SINCE;
use rowlock_facts::attributes::names::Payments;
use rowlock_facts::attributes::{Holder as _, Patch};

use crate::app::App;

/// True if the intent's id alone shows that no provider of this server has the payment.
pub(crate) fn is_foreign(app: &App, booking: &Booking) -> bool {
    attached_intent_id(&booking.intent)
        .is_some_and(|id| id.starts_with(EXTERNAL_INTENT_PREFIX) || !app.provider.owns(id))
}

/// Marks an attempt as a server's own, if its provider may delete the intent.
pub(super) async fn mark(app: &App, booking: BookingId, attempt: u32, intent: &str) {
    if !app.provider.expires_unapproved(intent) {
        return;
    }

    let patch = Patch::default().set(OWN_ATTEMPT, attempt);
    if let Err(error) = app.set_attributes(booking, patch, CLUSTER, request_key()).await {
        tracing::debug!(%booking, %error, "marking a payment attempt failed");
    }
}

/// True if a server began this attempt, whose intent its provider does not know and may have deleted.
pub(super) async fn was_deleted(app: &App, booking: &Booking) -> Result<bool, Error> {
    if !app.provider.expires_unapproved(&booking.intent) {
        return Ok(false);
    }
    if app.fresh_attributes(booking.id).await?.get(OWN_ATTEMPT)? == Some(booking.attempt) {
        return Ok(true);
    }

    // Stored bookings from before `MARKED_SINCE` have no mark, so the form of the id decides for them.
    let since_ms = app.fresh_attributes(Payments::of_cluster()).await?.get(MARKED_SINCE)?;
    Ok(since_ms.is_none_or(|since_ms| booking.created_ms <= since_ms)
        && is_usual_order_id(strip_test_prefix(&booking.intent)))
}

/// Records that every server marks its attempts from now on.
pub(super) async fn record_start_of_marks(app: &App) -> Result<(), Error> {
    if app.provider.health().iter().all(|(name, _)| *name != "paypal") {
        return Ok(());
    }

    let shard = app.inventory.shard_of(Payments::of_cluster().stored().slot());
    let now_ms = time::now(app.inventory.stats(shard).await?.at).ms();

    // Only the first server sets the time. The others are refused, which is as good.
    let patch = Patch::default().only_if(MARKED_SINCE, None).set(MARKED_SINCE, now_ms);
    match app.set_attributes(Payments::of_cluster(), patch, CLUSTER, request_key()).await {
        Ok(()) | Err(Error::Refused(_)) => Ok(()),
        Err(error) => Err(error),
    }
}

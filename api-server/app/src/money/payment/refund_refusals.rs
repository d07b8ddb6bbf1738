//! Remembers that a provider has refused a refund, so that staff see the reason and all servers wait before they ask again.
//!
//! A refusal is an attribute of its booking. It only delays a request, and never permits a payment: before staff pay in
//! the provider's place, the provider is asked once more. The code handles these cases:
//! - Another server takes the shard over, or this one restarts: it reads the refusal, and waits for the rest of the hour.
//! - The provider refuses again for the same reason: only the time changes, and no further error is logged.
//! - Another refund is decided, as when a won dispute gives back what it had cut: all are requested at once.
//! - The provider accepts the refund later: the refusal is removed. That of a settled refund is ignored.
//! - The refusal can't be stored: the reconciler still waits, but its successor asks at once.

use std::collections::BTreeMap;
use std::time::Duration;

use api_domain::movements;
use futures_util::future::try_join_all;
use rowlock_client::key::request_key;
use rowlock_client::life::{LATE_REFUND, RefundLine};
use rowlock_client::types::{Booking, BookingId};
use rowlock_client::{CLUSTER, Error};
use rowlock_facts::attributes::Patch;
use rowlock_facts::attributes::keys::booking::REFUND_REFUSALS;
pub use rowlock_facts::attributes::values::{RefundRefusal, RefusalKind};

use super::ownership::is_foreign;
use super::shares::provider_refunds;
use crate::access::{self, Permission};
use crate::app::App;
use crate::identity::caller::Caller;

/// Pause after a refusal. Stripe would repeat its answer sooner, and a dispute lasts for weeks.
pub(super) const RETRY_AFTER: Duration = Duration::from_secs(3_600);
/// The providers' codes are shorter, and a booking has little room for attributes.
const REASON_BYTES_MAX: usize = 64;

/// Refusals by the number of their refund.
pub type Refusals = BTreeMap<u32, RefundRefusal>;

pub(crate) async fn read(app: &App, booking: BookingId) -> Result<Refusals, Error> {
    let entries = app.fresh_attributes(booking).await?.entries(REFUND_REFUSALS)?;
    Ok(Refusals::from_iter(entries))
}

fn owed_numbers(booking: &Booking) -> Vec<u32> {
    let owed = provider_refunds(booking).filter(|refund| refund.is_owed());
    owed.map(|refund| refund.number).chain(booking.owes_late().then_some(LATE_REFUND)).collect()
}

/// False if the refund was settled after the refusal.
fn still_applies(booking: &Booking, number: u32, refusal: &RefundRefusal) -> bool {
    refusal.kind == RefusalKind::Returned
        || movements::refund(booking, number).is_none_or(|refund| refund.is_owed())
}

/// Stores a refusal, and logs it unless it repeats the last one.
pub(super) async fn record(
    app: &App,
    booking: &Booking,
    number: u32,
    kind: RefusalKind,
    reason: &str,
) -> Result<(), Error> {
    let reason = &reason[..reason.floor_char_boundary(REASON_BYTES_MAX)];
    let known = read(app, booking.id).await.unwrap_or_default();
    if known.get(&number).is_none_or(|last| last.kind != kind || last.reason != reason) {
        let is_final = kind != RefusalKind::Temporary;
        let message = match kind {
            RefusalKind::Temporary | RefusalKind::Final => "the payment provider refused a refund",
            RefusalKind::Returned => "a settled refund has failed, and must be paid in another way",
        };
        tracing::error!(booking = %booking.id, number, reason, is_final, "{message}");
    }

    let mut patch = Patch::default();
    for (other, refusal) in &known {
        if !still_applies(booking, *other, refusal) {
            patch = patch.remove(REFUND_REFUSALS.of(other));
        }
    }
    let refusal = RefundRefusal { at_ms: app.index.now().ms(), kind, reason: reason.to_owned() };
    write(app, booking.id, patch.set(REFUND_REFUSALS.of(&number), refusal)).await
}

/// Removes the refusal of a refund that the provider has accepted since.
pub(super) async fn forget(app: &App, booking: BookingId, number: u32) -> Result<(), Error> {
    if !read(app, booking).await?.contains_key(&number) {
        return Ok(());
    }
    write(app, booking, Patch::default().remove(REFUND_REFUSALS.of(&number))).await
}

async fn write(app: &App, booking: BookingId, patch: Patch<BookingId>) -> Result<(), Error> {
    // A refusal belongs to no request, so the journal must neither skip it nor count it as an effect.
    let app = app.for_attempt(None);
    Box::pin(app.set_attributes(booking, patch, CLUSTER, request_key())).await
}

/// Returns the time of the oldest refusal, if each refund that the booking owes has one.
pub(super) async fn all_refused_at_ms(app: &App, booking: &Booking) -> Option<u64> {
    let owed = owed_numbers(booking);
    if owed.is_empty() {
        return None;
    }

    let refusals = read(app, booking.id).await.ok()?;
    let times = owed.iter().map(|number| refusals.get(number).map(|refusal| refusal.at_ms));
    times.collect::<Option<Vec<u64>>>()?.into_iter().min()
}

/// Returns the time for which the reconciler must not ask for the booking's refunds; `None` if it may ask now.
pub(super) async fn time_to_wait(app: &App, booking: &Booking, now_ms: u64) -> Option<Duration> {
    let refused_ms = all_refused_at_ms(app, booking).await?;
    RETRY_AFTER.checked_sub(Duration::from_millis(now_ms.saturating_sub(refused_ms)))
}

/// Returns the refusals that a caller may see: none, unless they manage the event. A failed read counts as none, since
/// the request itself may have succeeded already.
pub async fn visible_to(app: &App, caller: &Caller, booking: &Booking) -> Refusals {
    if provider_refunds(booking).next().is_none()
        || is_foreign(app, booking)
        || !access::is_allowed_best_effort(app, caller, Permission::Manage, booking.event).await
    {
        return Refusals::new();
    }

    let attributes = app.attributes_or_empty(booking.id).await;
    let entries = attributes.entries(REFUND_REFUSALS).unwrap_or_default().into_iter();
    entries.filter(|(number, refusal)| still_applies(booking, *number, refusal)).collect()
}

/// Returns the refusal of each line that is owed, in the order of `lines`.
pub async fn of_lines(
    app: &App,
    lines: &[RefundLine],
) -> Result<Vec<Option<RefundRefusal>>, Error> {
    let reads = Vec::from_iter(lines.iter().map(|line| Box::pin(of_line(app, line))));
    try_join_all(reads).await
}

async fn of_line(app: &App, line: &RefundLine) -> Result<Option<RefundRefusal>, Error> {
    if !line.reference.is_empty() || line.intent.is_empty() {
        return Ok(None);
    }
    Ok(read(app, line.booking).await?.remove(&line.refund.unwrap_or(LATE_REFUND)))
}

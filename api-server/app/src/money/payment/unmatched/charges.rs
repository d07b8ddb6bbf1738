//! Lists the charges that have bought nothing, with their refunds and disputes.
//!
//! The code handles these cases:
//! - A server has refunded such a charge by itself: it is listed as refunded, since no booking records either.
//! - That refund fails later: the entry is open again, and `rowctl lost-sale refund` requests a new one.
//! - Another cluster uses the same provider account: its charges name neither a booking nor an event of this one.
//! - A search is checking the moves: only the comparison, which waits for that, lists the charge of an unknown booking.

use api_base::problem::Problem;
use api_base::time;
use api_payments::provider::{Charge, Dispute, Entry, Intent, IntentState, with_timeout};
use rowlock_client::key::request_key;
use rowlock_client::restores::LostSaleState::{Open, Refunded, Resolved};
use rowlock_client::restores::{LostSale, MoneyKind};
use rowlock_client::types::{BookingId, EventId};
use rowlock_client::{CLUSTER, Error};
use rowlock_facts::attributes::Patch;
use rowlock_facts::attributes::keys::lost_charge::PAID_EVENT;
use rowlock_facts::attributes::names::LostCharge;

use super::{List, NO_ROOM_NOTE, Source, none_if_missing, store};
use crate::access::find;
use crate::app::App;
use crate::money::payment::paid::{is_in_payment, is_paid};

const EVENTS_PER_PAGE: u32 = 500;
const UNKNOWN_BOOKING_NOTE: &str = "its booking is unknown; if the cluster has lost data, run `rowctl lost-sale \
    search` before you refund it";
const UNEXPECTED_NOTE: &str = "it has not paid for its booking";
const FAILED_NOTE: &str = "a refund of it has failed; check whether staff have paid the buyer";

/// Brings the list up to date with a charge, unless its booking has it. Returns false if it is not this cluster's.
pub(in crate::money::payment) async fn compare(
    app: &App,
    intent: &Intent,
    source: Source,
) -> Result<bool, Problem> {
    let Some(entry) = entry_of(intent, intent.amount) else { return Ok(false) };
    let booking = find::optional(app.inventory.booking(entry.booking).await)?.map(|it| it.value);
    let is_taken = booking
        .as_ref()
        .is_some_and(|it| it.intent == intent.id && (is_paid(it) || is_in_payment(it)));
    if is_taken || intent.state != IntentState::Succeeded {
        return Ok(booking.is_some());
    }

    let mut list = List::default();
    let known = list.find(app, &entry).await?;
    let is_own = booking.is_some()
        || known.is_some()
        || (source != Source::Webhook && has_event_of(app, &entry).await?);
    if !is_own {
        return Ok(false);
    }

    let charge = none_if_missing(with_timeout(app.provider.charge_of(&intent.id)).await)?;
    let Some(charge) = charge else { return Ok(true) };

    record_event(app, intent).await?;
    match known {
        Some(known) => Box::pin(update(app, &mut list, known, &charge)).await?,
        None => list.add(app, first_entry(entry, &charge, booking.is_some())).await?,
    }
    Ok(true)
}

/// Lists a dispute about a charge of this cluster that no booking can record.
pub(in crate::money::payment) async fn list_dispute(
    app: &App,
    intent: &Intent,
    dispute: &Dispute,
) -> Result<(), Error> {
    let Some(entry) = entry_of(intent, dispute.taken) else { return Ok(()) };
    List::default().follow(app, entry.about(MoneyKind::Dispute, &dispute.id), NO_ROOM_NOTE).await
}

/// Stores the event that the provider names for a charge, so that reports can tell whose it is without its booking.
///
/// Even a booking that exists may go: if a restore has lost its payment, it is collected like any expired hold.
pub(in crate::money::payment) async fn record_event(
    app: &App,
    intent: &Intent,
) -> Result<(), Error> {
    let Ok(event) = intent.event.parse::<EventId>() else { return Ok(()) };
    let patch = Patch::default().set(PAID_EVENT, event);
    app.set_attributes(LostCharge::of(&intent.id), patch, CLUSTER, request_key()).await
}

/// Returns `None` if another program has made the intent.
fn entry_of(intent: &Intent, amount: u64) -> Option<LostSale> {
    let booking: BookingId = intent.booking.parse().ok()?;
    Some(LostSale::open(&intent.id, booking, amount, &intent.currency, time::now_ms()))
}

fn failures(charge: &Charge) -> impl Iterator<Item = &Entry> {
    charge.refunds.iter().filter(|refund| !refund.is_effective)
}

fn first_entry(mut entry: LostSale, charge: &Charge, has_booking: bool) -> LostSale {
    let left = charge.amount.saturating_sub(charge.refunded());
    if left == 0 {
        let paid = charge.refunds.iter().filter(|refund| refund.is_effective);
        let ids = Vec::from_iter(paid.map(|refund| refund.id.as_str()));
        return entry.changed(Refunded, &ids.join(" "), entry.changed_ms);
    }

    let note = match (failures(charge).next(), has_booking) {
        (Some(_), _) => FAILED_NOTE,
        (None, true) => UNEXPECTED_NOTE,
        (None, false) => UNKNOWN_BOOKING_NOTE,
    };
    entry.amount = left;
    entry.changed(Open, note, entry.changed_ms)
}

async fn update(app: &App, list: &mut List, known: LostSale, charge: &Charge) -> Result<(), Error> {
    let left = charge.amount.saturating_sub(charge.refunded());
    let has_failure = failures(charge).next().is_some();

    if known.state == Open && left == 0 {
        store(app, &known, Refunded, "refunded earlier").await?;
    } else if known.state == Refunded && left > 0 && has_failure {
        let mut reopened = known.changed(Open, FAILED_NOTE, time::now_ms());
        reopened.amount = left;
        // If this is refused, another server has reopened it.
        app.inventory.put_lost_sale(Some(&known), &reopened).await?;
    } else if known.state == Resolved && left > 0 {
        // The decision may have counted on a refund from the provider's dashboard.
        let by_staff =
            failures(charge).filter(|it| !it.name.starts_with(&known.booking.to_string()));
        for failed in Vec::from_iter(by_staff) {
            let now_ms = time::now_ms();
            let entry = LostSale::open(
                &known.payment,
                known.booking,
                failed.amount,
                &known.currency,
                now_ms,
            );
            let entry = entry.about(MoneyKind::FailedRefund, &failed.id);
            list.add(app, entry.changed(Open, FAILED_NOTE, now_ms)).await?;
        }
    }
    Ok(())
}

/// True if this cluster has an event that fits the entry's booking, whose id contains the slot and number of its event.
///
/// The match is only likely, so use it for operators, and never to show data to an organisation.
async fn has_event_of(app: &App, entry: &LostSale) -> Result<bool, Error> {
    let locator = entry.booking.locator();
    let shard = app.inventory.shard_of(locator.slot());

    let mut after = None;
    loop {
        let page = app.inventory.event_ids_of(shard, after, EVENTS_PER_PAGE).await?.value;
        after = page.items.last().copied();

        for id in page.items {
            if id.slot() != locator.slot() {
                continue;
            }
            let Some(event) = find::optional(app.inventory.event(id).await)? else { continue };
            if event.value.event_no == locator.event_no() {
                return Ok(event.value.spec.currency.eq_ignore_ascii_case(&entry.currency));
            }
        }
        if !page.more || after.is_none() {
            return Ok(false);
        }
    }
}

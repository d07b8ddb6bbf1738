//! The messages for shops with their own customers and provider: expired holds, unresolved payments and owed refunds.

use api_domain::movements;
use rowlock_client::Error;
use rowlock_client::life::LATE_REFUND;
use rowlock_client::types::{
    Booking, BookingId, BookingState, Change, ChangeDetail, ChangeKind, EXTERNAL_INTENT_PREFIX,
    EventId, MoneyChange, SeatsReturned,
};
use serde_json::{Value, json};

use crate::access::{find, shop};
use crate::app::App;
use crate::delivery::webhook_sender::message::{
    HOLD_EXPIRED, HoldExpired, PAYMENT_UNRESOLVED, PaymentUnresolved, REFUND_OWED, RefundOwed,
};
use crate::money::payment::ownership::is_foreign;
use crate::money::payment::refunds::{payable, refund_key};

/// Returns the type and booking of each message of a change. Ids depend on their order.
pub(super) fn of(change: &Change) -> Vec<(&'static str, BookingId)> {
    let expired = |it: &SeatsReturned| {
        (it.state == BookingState::Expired).then_some((HOLD_EXPIRED, it.booking))
    };
    match (&change.kind, change.detail()) {
        (ChangeKind::SeatsReturned(hold), _) => expired(hold).into_iter().collect(),
        (ChangeKind::HoldsExpired(holds), _) => holds.iter().filter_map(expired).collect(),
        (
            ChangeKind::RefundOwed { booking, .. } | ChangeKind::PlacesRefunded { booking, .. },
            _,
        ) => {
            vec![(REFUND_OWED, *booking)]
        }
        (_, Some(ChangeDetail::RefundFailed { booking, .. })) => vec![(REFUND_OWED, booking)],
        (_, Some(ChangeDetail::PaymentUnresolved { booking, .. })) => {
            vec![(PAYMENT_UNRESOLVED, booking)]
        }
        _ => Vec::new(),
    }
}

/// Returns the data of a change's message about a booking. `None`: the shop has no refund to pay now.
pub(super) async fn data(
    app: &App,
    change: &Change,
    event: EventId,
    id: BookingId,
) -> Result<Option<Value>, Error> {
    let order = find::optional(app.inventory.order(id).await)?.map(|it| it.value);
    // A lapsed renewal is reported once, by its first date.
    let is_expiry =
        matches!(change.kind, ChangeKind::SeatsReturned(_) | ChangeKind::HoldsExpired(_));
    let record = order.as_ref().and_then(|it| it.ledger.season.as_deref());
    if is_expiry && record.is_some_and(|it| it.renewal && it.lead.is_some()) {
        return Ok(None);
    }

    let facts = match &order {
        Some(order) => shop::order_facts(app, order).await?,
        // Ended holds are deleted after a day.
        None => None,
    };
    let (customer, reference) = facts.map_or((None, None), |it| (Some(it.customer), it.reference));
    let (booking_id, event_id) = (id.to_string(), event.to_string());
    let first = match &change.kind {
        ChangeKind::RefundOwed { .. } => LATE_REFUND,
        ChangeKind::PlacesRefunded { refund, .. }
        | ChangeKind::Money { change: MoneyChange::RefundCut { refund, .. }, .. } => *refund,
        &ChangeKind::IntentAttached { attempt, ref intent, .. } => {
            let (provider, intent) = split_intent(intent);
            let data = PaymentUnresolved {
                booking_id,
                event_id,
                customer,
                reference,
                attempt,
                provider,
                intent,
            };
            return Ok(Some(json!(data)));
        }
        _ => return Ok(Some(json!(HoldExpired { booking_id, event_id, customer, reference }))),
    };
    let Some(order) = order.filter(|it| is_foreign(app, it)) else { return Ok(None) };
    let to_pay = |booking: &Booking| {
        // The provider has a pending refund already.
        let owed = owed_refund(booking, first);
        owed.filter(|&(number, _)| order.ledger.pending_refund(number).is_none())
    };
    if to_pay(&order.booking).is_none() {
        return Ok(None);
    }
    let Some(booking) = payable(app, &order).await? else { return Ok(None) };
    let Some((number, amount_minor)) = to_pay(&booking) else { return Ok(None) };
    let key = refund_key(&order, number);
    let ((provider, intent), currency) = (split_intent(&booking.intent), booking.currency);
    let data = RefundOwed {
        booking_id,
        event_id,
        customer,
        reference,
        number,
        key,
        provider,
        intent,
        amount_minor,
        currency,
    };
    Ok(Some(json!(data)))
}

/// Adds the shop's own ids to a message about one of its bookings.
pub(super) async fn add_customer(app: &App, id: BookingId, data: &mut Value) -> Result<(), Error> {
    if let Some(booking) = find::optional(app.inventory.booking(id).await)?
        && let Some(facts) = shop::order_facts(app, &booking.value).await?
    {
        data["customer"] = json!(facts.customer);
        if let Some(reference) = facts.reference {
            data["reference"] = json!(reference);
        }
    }
    Ok(())
}

/// Returns the number and amount of the provider's part of a refund, whose first part has the number `first`.
fn owed_refund(booking: &Booking, first: u32) -> Option<(u32, u64)> {
    if booking.owes_late() {
        return Some((LATE_REFUND, booking.total));
    }
    let first = movements::refund(booking, first)?;
    let mut parts = movements::refunds(booking)
        .filter(|it| it.number >= first.number && it.was_decided_with(&first));
    parts
        .find(|it| it.is_owed() && !it.is_at_desk() && it.amount > 0)
        .map(|it| (it.number, it.amount))
}

/// Returns the provider's name and id in `ext:NAME:ID`. Programs on the client crate may store any other text.
fn split_intent(stored: &str) -> (Option<String>, String) {
    match stored.strip_prefix(EXTERNAL_INTENT_PREFIX).and_then(|it| it.split_once(':')) {
        Some((provider, id)) => (Some(shop::provider_name(provider)), id.to_owned()),
        None => (None, stored.to_owned()),
    }
}

//! The one email that a person gets for a change to several dates of a purchase.
//!
//! The request sends it, and the feed's consumers skip the change's parts. `holders` writes to the friends of a buyer whose
//! dates are refunded or reseated. Only chargebacks are announced from the feed, because programs record them too. Each
//! person hears of one from the first booking in which they have tickets, and of its reversal from the last, when the
//! tickets of all dates are valid again.

use std::collections::BTreeSet;

use api_base::email::Email;
use api_base::i18n::t;
use api_base::problem::Problem;
use api_base::{money, time};
use api_domain::movements::{
    Refund, chargebacks, is_voided_by, is_voided_by_chargeback, lifted_at, standing_chargebacks,
    voids_tickets,
};
use api_domain::owner::{Owner, StoredOrder};
use api_domain::purchase::{Purchase, has_links};
use api_domain::ticket::Ticket;
use rowlock_client::Error;
use rowlock_client::types::{
    Booking, BookingId, BookingState, Event, EventState, RequestKey, UserId,
};
use rowlock_proto::shard::hash64;

use super::notice::address_of;
use super::people::{Person, PersonsDate};
use super::ticket_change::TicketChange;
use super::trigger::Trigger;
use super::{NOBODY, Notifier};
use crate::access::{moves, purchases, sold_by};
use crate::app::App;
use crate::auth::{emails, orders};
use crate::brand::email_body::{self, Block};
use crate::brand::language::order_language;
use crate::delivery::email_budget::seller_of;
use crate::money::payment::chargeback_shifts;
use crate::operations;

/// Sends the buyer the tickets of all dates after new codes. `date` is any of them that has a valid ticket.
pub(crate) async fn send_new_codes(
    app: &App,
    date: &Booking,
    key: RequestKey,
) -> Result<(), Problem> {
    let (id, holder) = (date.id, date.user);
    let change = TicketChange::Renewed { holder, version: 0, request: hash64(&key.to_bytes()) };
    emails::deliver(app, move |app| notify_now(app, id, Trigger::Changed(change), holder)).await
}

/// Sends the buyer the tickets of all dates after a correction or a review. `is_recall` is true if staff have recalled them.
pub(crate) async fn send_tickets(
    app: &App,
    date: BookingId,
    key: RequestKey,
    is_recall: bool,
) -> Result<(), Problem> {
    let trigger = Trigger::Resent { nonce: hash64(&key.to_bytes()), is_recall };
    emails::deliver(app, move |app| notify_now(app, date, trigger, NOBODY)).await
}

async fn notify_now(
    app: App,
    date: BookingId,
    trigger: Trigger,
    by: UserId,
) -> Result<(), Problem> {
    Ok(Box::pin(Notifier::without_feed(&app).notify(date, trigger, by)).await?)
}

/// Sends the buyer the tickets of all dates after they were reseated.
pub(crate) async fn send_new_seats(
    app: &App,
    date: BookingId,
    by: UserId,
    key: RequestKey,
) -> Result<(), Problem> {
    let index = hash64(&key.to_bytes());
    let trigger = Trigger::Changed(TicketChange::Exchanged { index, refund: None });
    emails::deliver(app, move |app| notify_now(app, date, trigger, by)).await
}

/// One date's part of a refund.
#[derive(Clone, Debug)]
pub(crate) struct RefundedDate {
    pub(crate) booking: Booking,
    pub(crate) by_provider: u64,
    pub(crate) at_desk: u64,
    /// True if the chargebacks of other dates may still lower the amounts.
    pub(crate) is_amount_open: bool,
}

pub(crate) async fn send_refund(
    app: &App,
    dates: Vec<RefundedDate>,
    keeps_tickets: bool,
    key: RequestKey,
) -> Result<(), Problem> {
    let job = move |app: App| async move {
        Box::pin(email_refund(&app, &dates, keeps_tickets, key)).await
    };
    emails::deliver(app, job).await
}

async fn email_refund(
    app: &App,
    dates: &[RefundedDate],
    keeps_tickets: bool,
    key: RequestKey,
) -> Result<(), Problem> {
    let Some(first) = dates.first() else { return Ok(()) };
    let order = app.inventory.order(first.booking.id).await?.value;
    let address = moves::address_of(app, Owner::of(&order), &order).await?;
    let Some(to) = address.filter(|address| !address.is_empty()) else { return Ok(()) };
    if !sold_by::notifies(app, &order).await? {
        return Ok(());
    }

    let mut events = Vec::new();
    for date in dates {
        events.push(Event::clone(&*app.cached_event(date.booking.event).await?));
    }
    let event = &events[0];
    let brand = app.brand(event.spec.organisation).await;
    let link = match orders::current_token(app, &order) {
        Some(token) => format!("{}/orders/{token}", brand.base_url),
        None => format!("{}/bookings/{}", brand.base_url, order.id),
    };

    let email = order_language(app, event, &order, None).await.sync_scope(|| {
        let mut blocks = refund_blocks(dates, &events, keeps_tickets, &order);
        blocks.push(Block::Button(t!("View your order"), link));

        let subject = t!("Your refund for {0}", event.spec.name);
        let dedup_key = Some(format!("refund-{:016x}-{}", hash64(&key.to_bytes()), dates.len()));
        email_body::write(
            Email { to, subject, dedup_key, ..Email::default() },
            &blocks,
            ("", &brand, None),
        )
    });
    app.email_queue.submit_for(&app.inventory, Some(seller_of(event)), email).await
}

fn refund_blocks(
    dates: &[RefundedDate],
    events: &[Event],
    keeps_tickets: bool,
    order: &Booking,
) -> Vec<Block> {
    let amount = |minor: u64| money::display(minor, &order.currency);
    let by_provider: u64 = dates.iter().map(|date| date.by_provider).sum();
    let at_desk: u64 = dates.iter().map(|date| date.at_desk).sum();

    let validity = if keeps_tickets {
        t!("Your tickets stay valid.")
    } else if dates.iter().all(|date| date.booking.state == BookingState::Refunded) {
        t!("Your tickets for these dates are no longer valid.")
    } else {
        t!(
            "The refunded tickets for these dates are no longer valid. Your order shows those that you keep."
        )
    };
    let heading = Block::Heading(t!("Your refund").to_owned());
    if dates.iter().any(|date| date.is_amount_open) {
        let text = format!("{validity} {}", open_amount_sentence());
        return vec![
            heading,
            Block::Text(text),
            Block::List(events.iter().map(date_line).collect()),
        ];
    }

    let mut sentences = vec![validity.to_owned()];
    if by_provider > 0 {
        sentences.push(t!(
            "You get {0} back, to the payment method that you used.",
            amount(by_provider)
        ));
    }
    if at_desk > 0 {
        sentences.push(t!("You get {0} back from the organiser.", amount(at_desk)));
    }

    let row = |(date, event): (&RefundedDate, _)| {
        (date_line(event), amount(date.by_provider + date.at_desk))
    };
    let bill = Block::Bill {
        title: t!("Order {0}", order.id.reference()),
        items: dates.iter().zip(events).map(row).collect(),
        total: (t!("Total").to_owned(), amount(by_provider + at_desk)),
        taxes: Vec::new(),
    };
    vec![heading, Block::Text(sentences.join(" ")), bill]
}

/// Stands in for the amount of a refund that is not certain yet.
pub(super) fn open_amount_sentence() -> &'static str {
    t!("Your order shows what you get back.")
}

/// The effect of other dates' chargebacks on the refund that an email promises.
#[derive(Debug, Default)]
pub(super) struct Deduction {
    /// The order as it is now, if it has taken parts of them.
    pub(super) order: Option<Box<StoredOrder>>,
    /// True if they may still lower the refund, so that the email must name no amount.
    pub(super) is_amount_open: bool,
}

impl Deduction {
    /// Deducts the chargebacks of other dates. A cancellation decides its refunds inside the cluster, so nobody may have
    /// done that yet. The news does not wait for a date that can't be reached.
    pub(super) async fn make(app: &App, order: &StoredOrder, trigger: Trigger) -> Self {
        // The order's own chargebacks prove nothing, since one may have reached only the other dates so far.
        let owes = trigger.refund_parts(order).iter().any(Refund::is_owed);
        if !owes || !has_links(order, &order.ledger) {
            return Self::default();
        }

        let Ok(Some(purchase)) = Box::pin(shifted_purchase(app, order)).await else {
            return Self { order: None, is_amount_open: true };
        };
        let named = purchase.named();
        let has_shifts = !named.ledger.chargeback_shifts.is_empty();
        Self {
            order: has_shifts.then(|| Box::new(named.clone())),
            is_amount_open: is_amount_open(&purchase, named, trigger.refund_parts(named)),
        }
    }
}

/// Returns `None` while an operation may be spreading a chargeback over the dates.
async fn shifted_purchase(app: &App, order: &StoredOrder) -> Result<Option<Purchase>, Error> {
    let purchase = purchases::unless_silent(app, order.clone()).await?;

    let is_disputed = purchase.bookings().any(|date| chargebacks(date).next().is_some());
    if is_disputed {
        let open = operations::open_for(app, purchase.root().id.into()).await?;
        if open.iter().any(|operation| operation.is_exclusive) {
            return Ok(None);
        }
    }
    Box::pin(chargeback_shifts::shift(app, purchase)).await.map(Some)
}

/// True if one of an order's refunds is withheld for the chargebacks of other dates.
pub(crate) fn is_amount_open<'a>(
    purchase: &Purchase,
    order: &Booking,
    refunds: impl IntoIterator<Item = Refund<'a>>,
) -> bool {
    refunds.into_iter().any(|refund| refund.is_owed() && refund.amount > 0)
        && purchase.must_withhold_refunds(order.id)
}

pub(super) fn date_line(event: &Event) -> String {
    let date = time::display_at_venue(event.spec.date_ms, &event.spec.time_zone);
    format!("{date} · {}", event.spec.name)
}

/// The other dates in which a chargeback concerns the recipient of an email about it.
#[derive(Debug, Default)]
pub(super) struct DisputedDates {
    /// True if another booking sends the email.
    pub(super) is_announced: bool,
    pub(super) others: Vec<PersonsDate>,
}

impl DisputedDates {
    /// Returns no dates for any other trigger.
    pub(super) async fn read(
        app: &App,
        order: &StoredOrder,
        trigger: Trigger,
        address: &str,
    ) -> Result<Self, Error> {
        let mut dates = Self::default();
        let reference = reference_of(order, trigger).filter(|_| has_links(order, &order.ledger));
        let Some(reference) = reference else { return Ok(dates) };

        // Parts are recorded and reversed in this order, so the earlier bookings are done by now.
        let purchase = purchases::unless_silent(app, order.clone()).await?;
        let mut is_earlier = true;
        for other in purchase.holding_payment().collect::<Vec<_>>() {
            is_earlier &= other.id != order.id;
            if other.id == order.id || other.state != BookingState::Confirmed {
                continue;
            }

            let event = app.cached_event(other.event).await?;
            if event.state == EventState::Cancelled {
                continue;
            }

            let is_reversal = matches!(trigger, Trigger::Reinstated { .. });
            let users = match is_reversal {
                true => holders_after_reversal(other, reference),
                false => {
                    Ticket::as_stored(other).map(|it| it.holder()).chain([other.user]).collect()
                }
            };
            let Some((person, can_sign_in)) = person_at(app, other, users, address).await? else {
                continue;
            };

            dates.is_announced |= match is_reversal {
                true => !is_earlier,
                false => is_earlier && has_part(other, reference) && is_voided_by_chargeback(other),
            };
            if !is_reversal || !is_voided_by_chargeback(other) {
                let (order, event) = (other.clone(), Event::clone(&event));
                dates.others.push(PersonsDate { order, event, trigger, person, can_sign_in });
            }
        }
        Ok(dates)
    }
}

fn reference_of(order: &Booking, trigger: Trigger) -> Option<&str> {
    let meant = match trigger {
        Trigger::Disputed { .. } => {
            chargebacks(order).filter(|part| voids_tickets(order, part)).last()
        }
        Trigger::Reinstated { at_ms, .. } => lifted_at(order, at_ms),
        _ => None,
    };
    Some(&meant?.order.reference)
}

fn has_part(order: &Booking, reference: &str) -> bool {
    chargebacks(order).any(|part| part.order.reference == reference)
}

/// Returns those whose tickets become valid when the booking's part of a chargeback is reversed.
fn holders_after_reversal(order: &Booking, reference: &str) -> BTreeSet<UserId> {
    let others = standing_chargebacks(order).filter(|part| part.order.reference != reference);
    if is_voided_by(order, others) || !has_part(order, reference) {
        return BTreeSet::new();
    }
    Ticket::as_stored(order).filter(Ticket::has_code).map(|ticket| ticket.holder()).collect()
}

/// Returns those of a booking's `users` who have this address, and whether they can sign in. A friend is another user
/// for each ticket, so the users of two bookings can't be compared.
async fn person_at(
    app: &App,
    order: &StoredOrder,
    users: BTreeSet<UserId>,
    address: &str,
) -> Result<Option<(Person, bool)>, Error> {
    let mut found = Vec::new();
    for user in users {
        let (own, can_sign_in) = address_of(app, order, user).await?;
        if own == address {
            found.push((user, can_sign_in));
        }
    }

    // If the buyer is among them, the email speaks to the buyer.
    found.sort_by_key(|&(user, _)| user != order.user);
    let can_sign_in = found.first().map(|&(_, can_sign_in)| can_sign_in);
    Ok(Person::of_users(found.into_iter().map(|(user, _)| user)).zip(can_sign_in))
}

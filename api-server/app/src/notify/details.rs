//! The facts outside its order that an email names.

use api_base::time;
use api_domain::movements;
use api_domain::moves::{RefundKind, moved_from};
use api_domain::owner::{Owner, StoredOrder, buyer_email};
use api_domain::purchase::has_links;
use api_domain::ticket::{Action, Ticket};
use rowlock_client::Error;
use rowlock_client::people::UserKind;
use rowlock_client::types::{BookingReference, BookingState, Event, EventState, UserId};

use super::none_if_missing;
use super::ticket_change::TicketChange;
use super::trigger::Trigger;
use crate::access::{find, load, purchases};
use crate::app::App;
use crate::auth::orders;
use crate::seasons::cards;

#[derive(Debug, Default)]
pub struct Details {
    /// The name and address of whoever sent the ticket.
    pub(super) sender: Option<String>,
    pub(super) moved_to: Option<OtherOrder>,
    pub(super) moved_from: Option<OtherOrder>,
    /// The recipient's other dates that a chargeback concerns.
    pub(super) other_dates: Vec<Event>,
    /// The further users of a friend who has several tickets.
    pub(super) other_users: Vec<UserId>,
    /// Says whether the buyer of a cancelled or refunded date keeps valid access to the coming dates.
    pub(super) kept: Option<Kept>,
    /// True if the chargebacks of other dates may still lower the refund.
    pub(super) is_amount_open: bool,
    /// The places that transfers could not give new codes, because their visitors have stepped out.
    pub(super) stepped_out: Vec<u32>,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Kept {
    SeasonCard,
    Tickets,
}

/// The other order of a move.
#[derive(Debug)]
pub(super) struct OtherOrder {
    pub(super) reference: BookingReference,
    pub(super) event: Event,
    /// The amount for which it was sold.
    pub(super) price: u64,
    /// The path of its page, if it is the recipient's.
    pub(super) path: Option<String>,
    /// False once it is refunded, or its event is cancelled.
    pub(super) has_tickets: bool,
}

impl Details {
    /// `by` has caused the trigger, and `to` is the address of `recipient`.
    pub(super) async fn read(
        app: &App,
        (order, event): (&StoredOrder, &Event),
        (trigger, by): (Trigger, UserId),
        (recipient, to): (UserId, &str),
    ) -> Result<Self, Error> {
        let (mut details, ledger) = (Self::default(), &order.ledger);
        if let Trigger::Received { .. } = trigger {
            details.sender = sender(app, order, by).await?;
        } else if let Trigger::Changed(TicketChange::Renewed { version: 1.., .. }) = trigger {
            details.stepped_out = Box::pin(stepped_out(app, order)).await?;
        } else if let Trigger::Sold | Trigger::Resent { .. } = trigger
            && let Some(old) = moved_from(order, ledger)
        {
            details.moved_from = other_order(app, (order, event), old.order, to).await?;
        } else if trigger.is_cancellation(order, ledger, event) && recipient == order.user {
            // The news must not wait for the shard of another date. The words for tickets are true of a card too.
            details.kept = Box::pin(kept(app, order)).await.unwrap_or(Some(Kept::Tickets));
        } else if let Some(refund) = trigger.refund(order)
            && matches!(refund.kind(ledger), RefundKind::Move | RefundKind::MoveSurplus)
            && let Some(new) = refund.counterpart(ledger)
        {
            details.moved_to = other_order(app, (order, event), new, to).await?;
        } else if trigger.refund(order).is_some()
            && order.state == BookingState::Refunded
            && has_links(order, ledger)
        {
            // Other dates may have been refunded with this one, so nothing is said of dates that can't be read.
            details.kept = Box::pin(kept(app, order)).await.unwrap_or(None);
        }
        Ok(details)
    }
}

async fn stepped_out(app: &App, order: &StoredOrder) -> Result<Vec<u32>, Error> {
    let context = load::context(app, std::slice::from_ref(&order.booking)).await?;

    let has_left = |ticket: &Ticket<'_>| ticket.left_ms().is_some() && !ticket.allows(Action::Send);
    let places = Ticket::all(order, &context).filter(has_left).map(|ticket| ticket.place.number);
    Ok(places.collect())
}

async fn kept(app: &App, cancelled: &StoredOrder) -> Result<Option<Kept>, Error> {
    let purchase = purchases::unless_silent(app, cancelled.clone()).await?;

    let mut kept = None;
    for order in purchase.buyers_dates().collect::<Vec<_>>() {
        let event = find::event_with(app, order).await?;
        if event.state == EventState::Cancelled || event.spec.date_ms <= time::now_ms() {
            continue;
        }
        if cards::admit_to(order) {
            return Ok(Some(Kept::SeasonCard));
        }
        kept = Some(Kept::Tickets);
    }
    Ok(kept)
}

async fn sender(app: &App, order: &StoredOrder, by: UserId) -> Result<Option<String>, Error> {
    let is_buyer = by == order.user;
    let buyer = order.extras.buyer.as_deref().filter(|_| is_buyer);
    let (name, address) = match buyer {
        Some(buyer) if !buyer.email.is_empty() => (buyer.name.clone(), buyer.email.clone()),
        // The user of a desk sale is only the clerk.
        _ if is_buyer && Owner::of(order).is_organiser() => {
            (buyer.map(|it| it.name.clone()).unwrap_or_default(), String::new())
        }
        _ => {
            let Some(person) = none_if_missing(app.inventory.person(by).await)? else {
                return Ok(None);
            };
            // A friend can't send a ticket on, so its sender has taken it back.
            if matches!(person.kind, UserKind::Friend { .. }) {
                return Ok(None);
            }
            let user = &person.entry.user;
            (format!("{} {}", user.first_name, user.last_name), person.address().to_owned())
        }
    };
    Ok(match (name.trim(), address.as_str()) {
        ("", "") => None,
        (only, "") | ("", only) => Some(only.to_owned()),
        (name, address) => Some(format!("{name} ({address})")),
    })
}

async fn other_order(
    app: &App,
    (order, own_event): (&StoredOrder, &Event),
    reference: BookingReference,
    to: &str,
) -> Result<Option<OtherOrder>, Error> {
    let Some(other) = none_if_missing(app.inventory.order_by_locator(reference.0).await)? else {
        return Ok(None);
    };
    // In a move that was stored under cluster version 1 or 2, only a text names the order, and people write texts too.
    let event = none_if_missing(app.inventory.event(other.event).await)?
        .filter(|it| it.spec.organisation == own_event.spec.organisation);
    let path = if buyer_email(&other) == Some(to) {
        Some(format!("/orders/{}", orders::token(app, other.id, to)))
    } else {
        let is_own = Owner::of(&other).customer() == Some(order.user);
        is_own.then(|| format!("/bookings/{}", other.id))
    };
    let price = movements::direct_sale(&other).map_or(other.total, |sale| sale.amount);
    Ok(event.map(|event| {
        let has_tickets =
            other.state == BookingState::Confirmed && event.state != EventState::Cancelled;
        OtherOrder { reference, event, price, path, has_tickets }
    }))
}

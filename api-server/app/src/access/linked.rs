//! Reads the orders that moves or one payment have linked to an order. Permissions are checked in `access`, not here.
//!
//! Before cluster version 3, only texts name the other order. People write texts too, so both orders must agree.

use std::sync::Arc;

use api_domain::movements::{direct_sale, refunds};
use api_domain::moves::{Link, moved_from, moved_to};
use api_domain::owner::{Contact, Owner, StoredOrder};
use futures_util::future::try_join_all;
use rowlock_client::Error;
use rowlock_client::ledger::Ledger;
use rowlock_client::types::{Booking, BookingState, Event, Tender};

use super::find::{optional, organiser_of_event};
use crate::app::App;

/// Limit of the orders that are read by following moves from one order.
pub const ORDERS_MAX: usize = 1_024;
/// A sale without money names no origin. It counts as a move's if the return followed within this time.
const FREE_MOVE_MS_MAX: u64 = 60_000;

/// The other order of a move.
#[derive(Debug)]
pub struct Linked {
    pub link: Link,
    pub order: StoredOrder,
}

/// Returns `None` if the order does not exist, or is another organiser's.
async fn read(app: &App, of: &Booking, link: Link) -> Result<Option<Linked>, Error> {
    let found = optional(Box::pin(app.inventory.order_by_locator(link.order.0)).await)?;
    let Some(order) = found.map(|it| it.value) else { return Ok(None) };
    let is_meant = match link.id {
        Some(id) => id == order.id,
        None => {
            order.event != of.event
                && Box::pin(organiser_of_event(app, order.event)).await?
                    == Box::pin(organiser_of_event(app, of.event)).await?
        }
    };
    Ok(is_meant.then_some(Linked { link, order }))
}

/// Returns the orders that replace places of `old`.
pub async fn successors(app: &App, old: &Booking, ledger: &Ledger) -> Result<Vec<Linked>, Error> {
    let agrees = |Linked { link, order: new }: &Linked| {
        let is_free_move = direct_sale(new).is_some_and(|sale| {
            let mut returns = refunds(old).filter(|it| it.counterpart(ledger) == Some(link.order));
            sale.tender == Tender::Free
                && returns.any(|it| it.decided_ms.abs_diff(sale.at_ms) <= FREE_MOVE_MS_MAX)
        });
        let origin = moved_from(new, &new.ledger).filter(|it| it.id.is_none());
        link.id.is_some() || is_free_move || origin.is_some_and(|it| it.order == old.id.reference())
    };
    let mut found = Vec::new();
    for link in moved_to(old, ledger) {
        found.extend(read(app, old, link).await?.filter(agrees));
    }
    Ok(found)
}

/// Returns the order whose places `new` replaces.
pub async fn predecessor(
    app: &App,
    new: &Booking,
    ledger: &Ledger,
) -> Result<Option<Linked>, Error> {
    let Some(link) = moved_from(new, ledger) else { return Ok(None) };
    Ok(read(app, new, link).await?.and_then(|Linked { link, order }| {
        let back = moved_to(&order, &order.ledger)
            .into_iter()
            .find(|it| it.order == new.id.reference())?;
        Some(Linked { link: Link { order: link.order, id: link.id, ..back }, order })
    }))
}

/// Returns all orders that are reached from `first` by moves that are `followed`, each after its predecessor.
pub async fn descendants(
    app: &App,
    first: &StoredOrder,
    followed: fn(&Link) -> bool,
) -> Result<Vec<Linked>, Error> {
    let mut found: Vec<Linked> = Vec::new();
    for at in 0..ORDERS_MAX {
        let order = at.checked_sub(1).map_or(Some(first), |at| Some(&found.get(at)?.order));
        let Some(order) = order else { break };
        let mut next = successors(app, order, &order.ledger).await?;
        let is_new = |id| id != first.id && found.iter().all(|known| known.order.id != id);
        next.retain(|it| followed(&it.link) && is_new(it.order.id));
        found.extend(next);
    }
    Ok(found)
}

/// Returns all other orders that moves link to `order`, in either direction and over any number of steps. The dates of a
/// season ticket are linked too.
pub async fn relatives(app: &App, order: &StoredOrder) -> Result<Vec<StoredOrder>, Error> {
    let mut first = order.clone();
    for _ in 0..ORDERS_MAX {
        let Some(earlier) = predecessor(app, &first, &first.ledger).await? else { break };
        first = earlier.order;
    }
    let dates = Box::pin(season_dates(app, first)).await?;
    let mut all = Vec::new();
    for date in dates {
        let later = descendants(app, &date, |_| true).await?.into_iter().map(|it| it.order);
        all.extend(std::iter::once(date).chain(later).filter(|it| it.id != order.id));
    }
    Ok(all)
}

/// Returns all dates of the season ticket of `order`, paid or not. That is only itself for any other order.
pub async fn season_dates(app: &App, order: StoredOrder) -> Result<Vec<StoredOrder>, Error> {
    let mut all = vec![order];
    // A part names the lead, which names all parts.
    for at in 0..2 {
        let Some(date) = all.get(at).and_then(|it| it.ledger.season.clone()) else { break };
        for id in date.lead.into_iter().chain(date.parts) {
            if all.iter().all(|it| it.id != id) {
                all.extend(optional(app.inventory.order(id).await)?.map(|it| it.value));
            }
        }
    }
    Ok(all)
}

/// Returns all bookings that are paid together with `order`, the lead first. That is only itself for most orders.
pub async fn paid_together(app: &App, order: StoredOrder) -> Result<Vec<StoredOrder>, Error> {
    let read = |id| async move {
        optional(Box::pin(app.inventory.order(id)).await).map(|it| it.map(|it| it.value))
    };
    let lead = match order.as_part() {
        Some(combined) => read(combined.lead).await?,
        None => order.as_lead().map(|_| order.clone()),
    };
    let Some(combined) = lead.as_ref().and_then(StoredOrder::as_lead).cloned() else {
        return Ok(vec![order]);
    };
    let reads = Vec::from_iter(combined.parts().map(|it| read(it.booking)));
    let parts = try_join_all(reads).await?.into_iter().flatten();
    let parts = parts.filter(|it| {
        it.as_part().is_some_and(|it| (it.lead, it.attempt) == (combined.lead, combined.attempt))
    });
    let all = Vec::from_iter(lead.into_iter().chain(parts));
    // After a restore, the lead may have been paid without it.
    Ok(if all.iter().any(|it| it.id == order.id) { all } else { vec![order] })
}

/// Like [`paid_together`], once all parts have followed their lead.
pub async fn sold_together(app: &App, order: StoredOrder) -> Result<Vec<StoredOrder>, Error> {
    let mut all = paid_together(app, order).await?;
    for order in &mut all {
        if let Some(combined) = order.as_open_part() {
            Box::pin(app.inventory.settle_parts(combined)).await?;
            *order = app.inventory.order(order.id).await?.value;
        }
    }
    Ok(all)
}

/// The order and the date at which moved places are now.
#[derive(Debug)]
pub struct Destination {
    /// Their numbers in the old order; empty if they are unknown.
    pub places: Vec<u32>,
    pub order: StoredOrder,
    pub event: Arc<Event>,
    /// True if this order, or one on the way to it, has ended its first link.
    pub has_ended_link: bool,
}

/// Like [`successors`], but skips orders that were moved on as a whole.
pub async fn destinations(
    app: &App,
    old: &Booking,
    ledger: &Ledger,
) -> Result<Vec<Destination>, Error> {
    let mut found = Vec::new();
    for Linked { link, mut order } in successors(app, old, ledger).await? {
        let mut has_ended_link = false;
        for _ in 0..ORDERS_MAX {
            has_ended_link |= order.access.link_version > 0;
            match <[Linked; 1]>::try_from(successors(app, &order, &order.ledger).await?) {
                Ok([next]) if order.state == BookingState::Refunded => order = next.order,
                Ok(_) | Err(_) => break,
            }
        }
        let event = Box::pin(app.cached_event(order.event)).await?;
        found.push(Destination { places: link.places, order, event, has_ended_link });
    }
    Ok(found)
}

/// Returns the email address that an order's tickets are sent to.
pub async fn address_of(
    app: &App,
    owner: Owner,
    booking: &Booking,
) -> Result<Option<String>, Error> {
    Ok(match owner.contact(booking, booking.user) {
        Contact::Address(address) => Some(address.to_owned()),
        Contact::User(user) => {
            optional(app.inventory.user(user).await)?.map(|it| it.value.user.email)
        }
        Contact::Nobody => None,
    })
}

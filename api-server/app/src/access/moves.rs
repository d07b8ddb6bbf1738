//! Reads the other side of an order's moves, to show it. A page or a door then needs no shard of the purchase's other dates.
//! Whatever changes a purchase reads all of it, through `purchases`. Permissions are checked in `access`, not here.

use std::sync::Arc;

use api_domain::moves::{Link, confirms_move_from, move_onto, moved_from, moved_to};
use api_domain::owner::{Contact, Owner, StoredOrder};
use api_domain::purchase::{MOVED_BOOKINGS_MAX, Wanted};
use rowlock_client::Error;
use rowlock_client::ledger::Ledger;
use rowlock_client::types::{Booking, BookingState, Event};

use super::find::optional;
use super::purchases::read_member;
use crate::app::App;

/// The other order of a move.
#[derive(Debug)]
pub struct Linked {
    pub link: Link,
    pub order: StoredOrder,
}

/// Returns `None` if the order does not exist, or is another organiser's.
async fn read(app: &App, of: &Booking, link: Link) -> Result<Option<Linked>, Error> {
    let found = Box::pin(read_member(app, Wanted::of_link(&link, of.event), false)).await?;
    Ok(found.map(|order| Linked { link, order }))
}

/// Returns the orders that replace places of `old`.
pub async fn successors(app: &App, old: &Booking, ledger: &Ledger) -> Result<Vec<Linked>, Error> {
    let agrees = |new: &Linked| confirms_move_from(&new.order, (old, ledger), &new.link);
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
        let back = move_onto(&order, new.id)?;
        Some(Linked { link: Link { order: link.order, id: link.id, ..back }, order })
    }))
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
        for _ in 0..MOVED_BOOKINGS_MAX {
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

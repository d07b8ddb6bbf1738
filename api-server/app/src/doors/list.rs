//! The door list: lets door staff find visitors by name and recognise used tickets while offline.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use api_base::problem::Problem;
use api_domain::ticket::{Context, Ticket};
use futures_util::{StreamExt, TryStreamExt, stream};
use rowlock_client::Error;
use rowlock_client::terms::EventTerms;
use rowlock_client::types::{Booking, BookingId, EventId, UserId};

use crate::access::shop::{self, ShopOrder};
use crate::access::{find, load};
use crate::app::App;
use crate::doors::old_barcodes::OldBarcodes;
use crate::layout::Layout;

/// Maximum concurrent reads of ticket holders.
const CONCURRENT_READS_MAX: usize = 16;

#[derive(Debug)]
pub struct DoorList {
    bookings: Vec<Booking>,
    context: Context,
    names: BTreeMap<UserId, String>,
    of_shop: BTreeMap<BookingId, ShopOrder>,
    pub old_barcodes: OldBarcodes,
    pub layout: Arc<Layout>,
    pub terms: EventTerms,
    pub accepts_test_tickets: bool,
}

impl DoorList {
    /// Completes a page of an event's confirmed bookings.
    pub async fn read(app: &App, event: EventId, bookings: Vec<Booking>) -> Result<Self, Problem> {
        let tickets = bookings.iter().flat_map(Ticket::as_stored);
        // The name of a guest or a desk buyer is in the booking.
        let tickets = tickets.filter(|it| it.booking.extras.buyer.is_none() || !it.is_with_buyer());
        let holders: BTreeSet<UserId> = tickets.map(|it| it.holder()).collect();
        let names = stream::iter(holders).map(|user| read_name(app, user));
        Ok(Self {
            names: names.buffered(CONCURRENT_READS_MAX).try_collect().await?,
            of_shop: shop::facts_of_all(app, &bookings).await?,
            context: load::context(app, &bookings).await?,
            old_barcodes: OldBarcodes::of(app, event, &bookings).await?,
            layout: find::layout_of(app, event).await?,
            terms: app.inventory.terms(event, 0, 0).await?.value,
            accepts_test_tickets: app.provider.is_test(),
            bookings,
        })
    }

    pub fn tickets(&self) -> impl Iterator<Item = Ticket<'_>> {
        self.bookings.iter().flat_map(|booking| Ticket::all(booking, &self.context))
    }

    /// Returns the name of a ticket's holder. For guests and desk buyers it is stored in the booking. A shop's
    /// customer without a name is found by the shop's order number.
    pub fn holder_name(&self, ticket: Ticket<'_>) -> String {
        match ticket.booking.extras.buyer.as_deref().filter(|_| ticket.is_with_buyer()) {
            Some(buyer) => display_name([&buyer.name, ""], &buyer.email),
            None => match self.of_shop.get(&ticket.booking.id).filter(|_| ticket.is_with_buyer()) {
                Some(order) => order.reference.clone().unwrap_or_default(),
                None => self.names.get(&ticket.holder()).cloned().unwrap_or_default(),
            },
        }
    }
}

async fn read_name(app: &App, id: UserId) -> Result<(UserId, String), Error> {
    let person = match app.inventory.person(id).await {
        Err(Error::Refused(_)) => return Ok((id, String::new())),
        found => found?.value,
    };
    let user = &person.entry.user;
    Ok((id, display_name([&user.first_name, &user.last_name], person.address())))
}

/// Returns the full name, or else the local part of the email address. The list is copied to many
/// phones, so it omits complete addresses.
fn display_name(names: [&str; 2], email: &str) -> String {
    let names = names.into_iter().map(str::trim).filter(|name| !name.is_empty());
    let names: Vec<&str> = names.collect();
    if !names.is_empty() {
        return names.join(" ");
    }
    let local_part = email.rsplit_once('@');
    local_part.map(|(local_part, _)| format!("{local_part}@…")).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn display_name_falls_back_to_local_part_of_email() {
        let anna = "anna@example.org";
        assert_eq!(display_name(["Anna", " Ek "], anna), "Anna Ek");
        assert_eq!(display_name(["", "Ek"], anna), "Ek");
        assert_eq!(display_name([" ", ""], anna), "anna@…");
        assert_eq!(display_name(["", ""], ""), "");
    }
}

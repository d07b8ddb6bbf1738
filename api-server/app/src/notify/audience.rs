//! Finds the recipients of an organiser's message, and records who has got it.
//!
//! A message to all dates of a run reaches each person once. The first order of theirs that it comes to sends the email,
//! which names their other orders. Those get a mark for that person alone, since others may hold tickets there too.
//!
//! The code handles these failures:
//! - The server dies in between: marks are written only after the email is queued, so a repeat may send it again, with
//!   the same Message-ID, but never skips it.
//! - A person's list lacks an order, or they buy another meanwhile: that order sends an email of its own.

use std::collections::{BTreeMap, BTreeSet};

use api_base::problem::Problem;
use api_base::time;
use api_domain::ticket::Ticket;
use rowlock_client::money::Paper;
use rowlock_client::types::{BookingId, EventId, UserId};
use serde_json::json;
use sha2::{Digest, Sha256};

use super::notice::address_of;
use crate::access::{find, sold_by};
use crate::app::App;
use crate::auth::orders;
use crate::delivery::email_queue::Recipient;
use crate::tickets::{friends, links};

/// The hashes of sent messages are recorded among a booking's stored documents, from this slot
/// upwards. Receipts and credit notes use the lower slots.
const FIRST_SLOT: u32 = 1 << 31;
/// Limit of the other orders that one email names. A person with more gets a further email.
const OTHER_ORDERS_MAX: usize = 100;
/// Only this many of a person's newest orders are looked at.
const LISTED_ORDERS_MAX: u32 = 1_000;

/// A person who has valid tickets in a booking, and has not got the message.
pub(super) struct Holder {
    pub(super) booking: BookingId,
    pub(super) event: EventId,
    pub(super) address: String,
    /// The record whose deletion erases the email.
    pub(super) owner: Recipient,
    /// The link to their tickets.
    pub(super) link: String,
    /// A friend is another user for each ticket, and this is the first.
    user: UserId,
}

#[derive(Clone, Copy)]
enum Role {
    /// With an account, which can also be sent tickets, or without one.
    Buyer,
    Friend,
}

pub(super) struct Audience<'a> {
    pub(super) app: &'a App,
    /// The hash of the message.
    pub(super) hash: [u8; 32],
    /// The dates that the message goes to, in the order in which it does.
    pub(super) dates: Vec<EventId>,
}

fn slot_of([a, b, c, d, ..]: [u8; 32]) -> u32 {
    FIRST_SLOT | u32::from_be_bytes([a, b, c, d])
}

impl Audience<'_> {
    /// Returns the slot of the document that marks a booking as having received this message.
    fn booking_slot(&self) -> u32 {
        slot_of(self.hash)
    }

    /// Returns the slot of the document that marks one holder as having received it.
    fn holder_slot(&self, user: UserId) -> u32 {
        let hash = Sha256::new().chain_update(self.hash).chain_update(user.0.to_be_bytes());
        slot_of(hash.finalize().into())
    }

    /// Returns the holders of a booking's valid tickets who have an address, and have not got the message.
    pub(super) async fn holders(&self, id: BookingId) -> Result<Vec<Holder>, Problem> {
        let app = self.app;
        let documents = app.inventory.papers(id).await?.value;
        let marks: BTreeSet<u32> = documents.iter().map(|document| document.place).collect();
        if marks.contains(&self.booking_slot()) {
            return Ok(Vec::new());
        }

        // The link and its address must come from one read.
        let order = app.inventory.order(id).await?.value;
        if !sold_by::notifies(app, &order).await? {
            return Ok(Vec::new());
        }

        let mut by_address = BTreeMap::<String, Vec<Ticket<'_>>>::new();
        for ticket in Vec::from_iter(Ticket::as_stored(&order).filter(|it| !it.is_void())) {
            // Users of an external identity provider have no stored address.
            let (address, _) = address_of(app, &order, ticket.holder()).await?;
            if !address.is_empty() {
                by_address.entry(address).or_default().push(ticket);
            }
        }

        let mut holders = Vec::new();
        for (address, tickets) in by_address {
            if tickets.iter().any(|ticket| marks.contains(&self.holder_slot(ticket.holder()))) {
                continue;
            }

            let user = tickets[0].holder();
            let is_buyer = tickets.iter().any(Ticket::is_with_buyer);
            let (owner, link) = match orders::link(app, &order).filter(|_| is_buyer) {
                Some(link) => (Recipient::Buyer(id), link),
                None => {
                    let token = links::token(app, id, &tickets);
                    (Recipient::User(user), format!("{}/t/{token}", app.public_url))
                }
            };
            holders.push(Holder { booking: id, event: order.event, address, owner, link, user });
        }
        Ok(holders)
    }

    /// Returns the same person in their other orders, as far as they have not got the message for those.
    pub(super) async fn other_orders(&self, holder: &Holder) -> Result<Vec<Holder>, Problem> {
        let mut listed = BTreeMap::new();
        for role in self.roles() {
            listed.extend(self.listed_orders(holder, *role).await?);
        }

        let mut found = Vec::new();
        for id in listed.into_values() {
            found.extend(self.same_person(holder, id).await?);
            if found.len() == OTHER_ORDERS_MAX {
                break;
            }
        }
        Ok(found)
    }

    /// True if an order that comes earlier would send this person's email. A dry run leaves no marks that tell.
    pub(super) async fn has_earlier_order(&self, holder: &Holder) -> Result<bool, Problem> {
        let own = self.position(holder.event, holder.booking);
        for role in self.roles() {
            for (position, id) in self.listed_orders(holder, *role).await? {
                if Some(position) < own && self.same_person(holder, id).await?.is_some() {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }

    /// Returns the roles in which a person's other orders count. Friends come last, since finding them takes many reads.
    fn roles(&self) -> &'static [Role] {
        if self.dates.len() > 1 { &[Role::Buyer, Role::Friend] } else { &[] }
    }

    async fn same_person(&self, holder: &Holder, id: BookingId) -> Result<Option<Holder>, Problem> {
        // A list can name a booking that a restore has lost.
        if find::optional(self.app.inventory.booking(id).await)?.is_none() {
            return Ok(None);
        }
        let holders = self.holders(id).await?;
        Ok(holders.into_iter().find(|other| other.address == holder.address))
    }

    /// Returns when the message comes to a booking; `None` if it never does.
    fn position(&self, event: EventId, booking: BookingId) -> Option<(usize, u32)> {
        Some((self.dates.iter().position(|&date| date == event)?, booking.locator().seq()))
    }

    /// Returns the other orders for these dates that are listed for the holder's address, by their position.
    async fn listed_orders(
        &self,
        holder: &Holder,
        role: Role,
    ) -> Result<BTreeMap<(usize, u32), BookingId>, Problem> {
        let (app, address) = (self.app, &holder.address);
        let users = match role {
            Role::Buyer => {
                let account = find::optional(app.inventory.user_by_email(address).await)?;
                let guest = app.inventory.guest(address).await?;
                account.map(|found| found.value.id).into_iter().chain(guest).collect()
            }
            Role::Friend => friends::with_address(app, address).await?,
        };

        let mut orders = BTreeMap::new();
        for user in users {
            for listing in
                app.inventory.user_list(user, None, 0, LISTED_ORDERS_MAX).await?.value.items
            {
                let position = self.position(listing.event, listing.booking);
                if let Some(position) = position.filter(|_| listing.booking != holder.booking) {
                    orders.insert(position, listing.booking);
                }
            }
        }
        Ok(orders)
    }

    /// Records that all holders of a booking have got the message.
    pub(super) async fn mark_booking(&self, id: BookingId, subject: &str) -> Result<(), Problem> {
        self.mark(id, self.booking_slot(), subject).await
    }

    /// Records that the email of another order has named this holder's tickets.
    pub(super) async fn mark_holder(&self, holder: &Holder, subject: &str) -> Result<(), Problem> {
        self.mark(holder.booking, self.holder_slot(holder.user), subject).await
    }

    async fn mark(&self, id: BookingId, slot: u32, subject: &str) -> Result<(), Problem> {
        let content = json!({"message": subject, "issuedMs": time::now_ms()}).to_string();
        let document = Paper { place: slot, content: content.into_bytes() };
        self.app.inventory.keep_paper(id, document).await?;
        Ok(())
    }
}

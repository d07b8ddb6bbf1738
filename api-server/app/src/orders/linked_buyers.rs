//! Finds the orders that a change of the buyer also applies to, because a move copied the buyer to or from them.
//!
//! They lie in several shards, so they change one by one. The code handles these failures:
//! - One of them is over a limit, or has transfers off: all are checked before the first changes.
//! - The server dies between two: the named order changes last, so a repeat finds the rest by its old address.
//! - A move is under way: it is finished first. One that begins meanwhile is found by a second search at the end.
//! - The desk has moved tickets to another buyer: that order stays as it is.
//! - The caller has a link that new codes on another order were meant to lock out: orders with tickets stay as they are.

use api_base::problem::Problem;
use api_domain::owner::{Owner, StoredOrder, buyer_email};
use rowlock_client::types::{BookingId, BookingState, Buyer};

use crate::access::{self, Permission, linked};
use crate::app::Call;
use crate::money::payment::shares;

/// A search from the order that a request names.
pub(super) struct LinkedBuyers<'a> {
    call: &'a Call,
    /// The order before the change.
    named: &'a StoredOrder,
    /// `None` if the buyer is deleted.
    new: Option<&'a Buyer>,
    found: Vec<BookingId>,
}

impl<'a> LinkedBuyers<'a> {
    pub(super) const fn new(
        call: &'a Call,
        named: &'a StoredOrder,
        new: Option<&'a Buyer>,
    ) -> Self {
        Self { call, named, new, found: Vec::new() }
    }

    /// Returns the orders that no earlier call has returned, each with whether the caller is its staff.
    pub(super) async fn find(&mut self) -> Result<Vec<(StoredOrder, bool)>, Problem> {
        let Call { app, caller, .. } = self.call;
        let mut orders = Vec::new();
        // The dates of an unpaid season ticket get a changed buyer when they are paid.
        let erases_season = self.new.is_none() && self.named.ledger.season.is_some();
        if !self.named.state.was_sold() && !erases_season {
            return Ok(orders);
        }
        let now = app.inventory.order(self.named.id).await?.value;
        let all = Box::pin(linked::relatives(app, &now)).await?;
        let is_locked_out =
            caller.order.is_some() && all.iter().any(|it| it.access.link_key.is_some());
        for order in all {
            let order = shares::after_move(app, order).await?;
            if self.found.contains(&order.id) || !self.has_same_buyer(&order) {
                continue;
            }
            let is_staff =
                access::is_allowed_for_event(app, caller, Permission::Sell, order.event).await?;
            // Before cluster version 3, a move makes a desk sale, which only its address ties to the customer.
            let is_buyer =
                caller.order.is_some() || Owner::of(self.named).customer() == Some(caller.user);
            if is_staff || (is_buyer && !(is_locked_out && order.state == BookingState::Confirmed))
            {
                self.found.push(order.id);
                orders.push((order, is_staff));
            }
        }
        Ok(orders)
    }

    fn has_same_buyer(&self, order: &StoredOrder) -> bool {
        match buyer_email(order) {
            // An order with the new address may be one that an interrupted request has changed.
            Some(email) => {
                Some(email) == buyer_email(self.named)
                    || self.new.is_some_and(|new| new.email == email)
            }
            None => {
                order.extras.buyer == self.named.extras.buyer
                    && Owner::of(order).customer() == Owner::of(self.named).customer()
            }
        }
    }
}

/// Returns the buyer of `linked` when that of `named` becomes `new`. A detail in which the two differ stays.
pub(super) fn changed_buyer(linked: &StoredOrder, named: &StoredOrder, new: &Buyer) -> Buyer {
    let [own, old] =
        [linked, named].map(|it| it.extras.buyer.as_deref().cloned().unwrap_or_default());
    let pick = |own: String, old: &str, new: &str| if own == old { new.to_owned() } else { own };
    Buyer {
        name: pick(own.name, &old.name, &new.name),
        email: new.email.clone(),
        phone: pick(own.phone, &old.phone, &new.phone),
        address: pick(own.address, &old.address, &new.address),
    }
}

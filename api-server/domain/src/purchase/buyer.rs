//! Finds the bookings of a purchase that have one buyer, and decides how that buyer is changed or erased.
//!
//! `pending.rs` turns that into the plan of an operation. The code handles these failures:
//! - The desk has moved tickets to another buyer: that booking stays as it is.
//! - Stored data has a correction that stopped halfway: its repeat finds the bookings that have the new address already.
//! - The caller has a link that new codes were meant to end: it opens no other booking with tickets.

use std::collections::BTreeSet;

use rowlock_client::buyers::{Correction, ReplacementCause};
use rowlock_client::purchases::ChangeAction;
use rowlock_client::types::{Booking, BookingId, BookingState, Buyer, EventId, UserId};

use super::{Command, Purchase, PurchaseChange, Step, is_part_key};
use crate::movements::direct_sale;
use crate::moves::move_onto;
use crate::owner::{Owner, StoredOrder, buyer_email};
use crate::ticket::Ticket;

/// A caller who has a right to the named booking.
#[derive(Clone, Debug)]
pub struct Actor {
    pub user: UserId,
    /// True if the caller came with the booking's secret link.
    pub by_link: bool,
    /// The purchase's events for which the caller has the staff's permission that the request needs.
    pub staff_of: BTreeSet<EventId>,
}

impl Actor {
    pub fn is_staff_of(&self, order: &Booking) -> bool {
        self.staff_of.contains(&order.event)
    }
}

/// A request to change or erase the buyer.
#[derive(Clone, Copy, Debug)]
pub struct BuyerRequest<'a> {
    /// The named booking as it was before the request changed anything.
    pub before: &'a StoredOrder,
    /// `None` erases the buyer.
    pub buyer: Option<&'a Buyer>,
    pub correction: Option<Correction>,
    /// The address of the buyer's account, if the tickets went there because the named booking has no address.
    pub account_address: Option<&'a str>,
}

/// The part of a [`BuyerRequest`] that concerns one booking.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct BuyerChange {
    pub before: StoredOrder,
    pub buyer: Option<Buyer>,
    pub correction: Option<Correction>,
    /// Like [`BuyerRequest::account_address`], for this booking.
    pub account_address: Option<String>,
    pub is_by_staff: bool,
    pub is_named: bool,
}

impl BuyerChange {
    pub fn action(&self) -> ChangeAction {
        match (&self.buyer, self.correction) {
            (None, _) => ChangeAction::Erase,
            (Some(_), None) => ChangeAction::SetBuyer,
            (Some(_), Some(Correction::RecallTickets)) => ChangeAction::SetBuyerAndRecall,
            (Some(_), Some(_)) => ChangeAction::SetBuyerKeepingCodes,
        }
    }

    /// True if the change recalls the tickets to the buyer's account, and names no address.
    pub fn recalls_to_account(&self) -> bool {
        self.action() == ChangeAction::SetBuyerAndRecall
            && self.account_address.is_some()
            && self.buyer.as_ref().is_some_and(|buyer| buyer.email.is_empty())
    }

    /// Returns the address of the buyer's account, if the tickets go to another one after the change.
    pub(super) fn replaced_account_address(&self) -> Option<&str> {
        let new = self.buyer.as_ref()?.email.as_str();
        self.account_address.as_deref().filter(|&old| !new.is_empty() && new != old)
    }

    /// A recall has to name a buyer. True if they are removed again, so that the booking shows its account as before.
    pub(super) fn ends_without_buyer(&self) -> bool {
        let is_unwanted =
            self.before.extras.buyer.is_none() || self.buyer == Some(Buyer::default());
        self.recalls_to_account() && is_unwanted
    }

    /// Returns the other people who hold tickets of the booking, if the change recalls them.
    pub fn holders_to_recall(&self) -> Vec<UserId> {
        let recalls = self.action() == ChangeAction::SetBuyerAndRecall;
        let sent =
            Ticket::as_stored(&self.before).filter(|ticket| recalls && !ticket.is_with_buyer());

        let holders: BTreeSet<UserId> = sent.map(|ticket| ticket.holder()).collect();
        holders.into_iter().collect()
    }
}

impl Purchase {
    /// Returns the bookings that have the same buyer as the named one, which is among them.
    pub fn buyers_bookings(&self) -> impl Iterator<Item = &StoredOrder> {
        self.bookings().filter(|order| self.have_same_buyer(order, self.named()))
    }

    /// Returns those of the buyer's bookings whose personal data the actor may read and change.
    pub fn open_to(&self, actor: &Actor) -> impl Iterator<Item = &StoredOrder> {
        self.buyers_bookings().filter(|order| self.is_open_to(actor, self.named(), order))
    }

    /// True if the actor's link may be one that new codes were meant to end, and so does not open all of the buyer's
    /// bookings.
    pub fn is_link_outdated(&self, actor: &Actor) -> bool {
        actor.by_link && self.open_to(actor).count() < self.buyers_bookings().count()
    }

    /// True if bookings that were paid together have different email addresses.
    pub fn is_divided(&self) -> bool {
        let addresses = self.paid_together().filter_map(|order| buyer_email(order));
        addresses.collect::<BTreeSet<_>>().len() > 1
    }

    /// True if the desk was paid for a renewal whose subscriber has no email address. Such a purchase belongs to a guest
    /// who has no link, so only the desk can hand out its tickets.
    pub fn is_served_by_desk(&self) -> bool {
        let original = self.original();
        let is_renewal = original.ledger.season.as_ref().is_some_and(|date| date.renewal);
        is_renewal && direct_sale(original).is_some() && buyer_email(self.named()).is_none()
    }

    /// Returns the bookings that a change of the buyer reaches, the named one last.
    pub fn parts_of(&self, actor: &Actor, request: BuyerRequest<'_>) -> Vec<BuyerChange> {
        let named = request.before;

        // The dates of an unpaid season ticket get a changed buyer when they are paid. A renewal may never be paid, so
        // those of its dates that have the buyer change at once.
        let reaches_all =
            named.state.was_sold() || (request.buyer.is_none() && named.ledger.season.is_some());
        // In stored data, an interrupted attempt may have given a booking the new address already, or the account's on the
        // way there.
        let new_address =
            request.buyer.map(|buyer| buyer.email.as_str()).filter(|address| !address.is_empty());
        let was_reached = |order: &StoredOrder| {
            let address = buyer_email(order);
            new_address.is_some()
                && address.is_some()
                && (address == new_address || address == request.account_address)
        };
        let others = self
            .bookings()
            .filter(|order| order.id != named.id)
            .filter(|order| reaches_all || is_offered_with_buyer(order))
            .filter(|&order| self.have_same_buyer(order, named) || was_reached(order))
            .filter(|order| self.is_open_to(actor, named, order));

        others.chain([named]).map(|order| request.part_for(order, actor)).collect()
    }

    /// Erases the buyer as a part of other work that is repeated until it is done, such as the daily deletion of old data.
    /// The named booking is last, so that a repeat finds the others by its buyer.
    pub fn forget_buyer(&self) -> PurchaseChange {
        let named = self.named();
        let others = self.buyers_bookings().filter(|order| order.id != named.id);

        let erase =
            |order: &StoredOrder| Step::new(order.id, order.user.into(), Command::SetBuyer(None));
        PurchaseChange::in_parts(others.chain([named]).map(erase).collect())
    }

    /// True if an address was deleted from this booking or the named one, or from one that they were moved from. That one
    /// may have got the `new` address already.
    pub(super) fn had_address(&self, order: &StoredOrder, new: &str) -> bool {
        let mut history = self.history_of(order.id).chain(self.history_of(self.named().id));
        history.any(|earlier| earlier.access.address_deleted || buyer_email(earlier) == Some(new))
    }

    pub(super) fn have_same_buyer(&self, one: &StoredOrder, other: &StoredOrder) -> bool {
        // Stored data has renewals whose buyer was corrected on only one date.
        if is_offered_with_buyer(one) && is_offered_with_buyer(other) {
            return true;
        }
        if buyer_email(one).is_some() || buyer_email(other).is_some() {
            return buyer_email(one) == buyer_email(other);
        }

        let has_same_details = one.extras.buyer == other.extras.buyer;
        let was_erased = |order: &StoredOrder| {
            self.history_of(order.id).any(|earlier| earlier.access.address_deleted)
        };
        match (Owner::of(one).customer(), Owner::of(other).customer()) {
            (Some(user), Some(other_user)) if user == other_user => true,
            // Each hold of a guest has its own user, and only their address showed that they were one person.
            (Some(_), Some(_)) => has_same_details && (was_erased(one) || was_erased(other)),
            // One person has paid, whatever the clerk typed into each hold.
            (None, None) => {
                (has_same_details && one.extras.buyer.is_some())
                    || self.last_handover(one) == self.last_handover(other)
            }
            (Some(_), None) | (None, Some(_)) => false,
        }
    }

    /// Returns the booking by which the desk last moved these tickets to another person; `None` if the payer has them.
    fn last_handover(&self, order: &StoredOrder) -> Option<BookingId> {
        let mut moves = self.history_of(order.id).zip(self.history_of(order.id).skip(1));
        let is_handover = |(new, old): &(&StoredOrder, &StoredOrder)| {
            !names_same_person(new, old) || self.erased_in(new) != self.erased_in(old)
        };
        moves.find(is_handover).map(|(new, _)| new.id)
    }

    /// Returns the epoch of the change that erased a booking's buyer, here or before a move; 0 if none did. Once the names
    /// are gone, only this tells two buyers apart.
    fn erased_in(&self, order: &StoredOrder) -> u32 {
        if order.extras.buyer.is_some() {
            return 0;
        }

        let mut new = order;
        for old in self.history_of(order.id).skip(1) {
            let left_in = old.purchase.departure_of(new.id).map_or(0, |departure| departure.epoch);
            if new.purchase.erased_in != 0 || old.purchase.erased_in > left_in {
                break;
            }
            new = old;
        }
        new.purchase.erased_in
    }

    fn is_open_to(&self, actor: &Actor, named: &StoredOrder, order: &StoredOrder) -> bool {
        if order.id == named.id || actor.is_staff_of(order) {
            true
        } else if actor.by_link {
            order.state != BookingState::Confirmed || !self.has_newer_links_than(named)
        } else {
            Owner::of(named).customer() == Some(actor.user)
        }
    }

    /// True if new codes have ended the link of another booking, and may have missed that of `named`.
    fn has_newer_links_than(&self, named: &StoredOrder) -> bool {
        // A change with an epoch reaches all of the buyer's bookings, so only older changes can have missed one.
        let epoch = self.epoch_of_booking(named.id);
        let was_renewed_with_named = |order: &StoredOrder| {
            let is_whole = |key| is_part_key(key) && (1..=epoch).contains(&order.purchase.epoch);
            order.access.link_key.is_none_or(is_whole)
        };
        let buyers = || self.bookings().filter(|order| self.have_same_buyer(order, named));
        if buyers().filter(|order| order.id != named.id).all(was_renewed_with_named) {
            return false;
        }

        // A move begins at version 0 again, but its link is no older than the one that it came from.
        let mut lineage = vec![named];
        for (new, old) in self.history_of(named.id).zip(self.history_of(named.id).skip(1)) {
            if may_have_kept_link(new) || was_renewed_alone_after_move(old, new) {
                break;
            }
            lineage.push(old);
        }

        let is_other = |order: &&StoredOrder| lineage.iter().all(|own| own.id != order.id);
        buyers().filter(is_other).any(|order| {
            // New codes for the whole purchase raise all versions alike.
            let is_ahead =
                lineage.iter().all(|own| order.access.link_version > own.access.link_version);
            order.access.link_key.is_some_and(|key| is_ahead || !is_part_key(key))
        })
    }
}

/// True for a date of an unpaid renewal that stores its subscriber.
fn is_offered_with_buyer(order: &StoredOrder) -> bool {
    let is_renewal = order.ledger.season.as_ref().is_some_and(|date| date.renewal);
    is_renewal && !order.state.was_paid() && order.extras.buyer.is_some()
}

/// Compares two buyers without an email address: by name, or by phone number if neither has a name.
fn names_same_person(one: &Booking, other: &Booking) -> bool {
    let [one, other] =
        [one, other].map(|order| order.extras.buyer.as_deref().cloned().unwrap_or_default());
    one.name == other.name && (!one.name.is_empty() || one.phone == other.phone)
}

/// True if all unused tickets may have been with friends at some time. New codes can leave the link of such a booking.
fn may_have_kept_link(order: &StoredOrder) -> bool {
    let transfers =
        order.access.replacements.iter().filter(|code| code.cause == ReplacementCause::Transferred);
    let sent: BTreeSet<u32> = transfers.map(|code| code.place).collect();

    let mut unused = Ticket::as_stored(order).filter(|ticket| !ticket.is_used());
    !sent.is_empty() && unused.all(|ticket| sent.contains(&ticket.place.number))
}

/// True if `old` got new codes by itself when the tickets of `new` had left it already. Stored data has such purchases.
fn was_renewed_alone_after_move(old: &StoredOrder, new: &StoredOrder) -> bool {
    if old.access.link_key.is_none_or(is_part_key) {
        return false;
    }

    // A ticket that has left keeps the version that it had then.
    let moved = move_onto(old, new.id).map(|link| link.places).unwrap_or_default();
    let mut tickets = old.extras.tickets.iter().filter(|ticket| moved.contains(&ticket.place));
    tickets.all(|ticket| ticket.version < old.access.link_version)
}

impl BuyerRequest<'_> {
    fn part_for(self, order: &StoredOrder, actor: &Actor) -> BuyerChange {
        let is_named = order.id == self.before.id;
        let is_by_staff = actor.is_staff_of(order);

        let fits = |correction: &Correction| {
            is_by_staff && (*correction != Correction::KeepCodes || Owner::of(order).is_organiser())
        };
        let correction = self.correction.filter(|correction| is_named || fits(correction));

        let buyer =
            self.buyer.map(|new| changed_buyer(order, self.before.extras.buyer.as_deref(), new));

        let goes_to_account =
            buyer_email(order).is_none() && Owner::of(order) == Owner::of(self.before);
        let account_address = self.account_address.filter(|_| goes_to_account).map(str::to_owned);

        let before = order.clone();
        BuyerChange { before, buyer, correction, account_address, is_by_staff, is_named }
    }
}

/// Returns the buyer of `order` when that of the named booking changes from `old` to `new`. A detail in which the two
/// differ stays.
pub(super) fn changed_buyer(order: &StoredOrder, old: Option<&Buyer>, new: &Buyer) -> Buyer {
    let own = order.extras.buyer.as_deref().cloned().unwrap_or_default();
    let old = old.cloned().unwrap_or_default();

    let pick = |own: String, old: &str, new: &str| if own == old { new.to_owned() } else { own };
    Buyer {
        name: pick(own.name, &old.name, &new.name),
        email: new.email.clone(),
        phone: pick(own.phone, &old.phone, &new.phone),
        address: pick(own.address, &old.address, &new.address),
    }
}

impl PurchaseChange {
    /// Gives its buyer to a hold that was just made, and so is linked to nothing.
    pub fn first_buyer(hold: &Booking, buyer: Buyer) -> Self {
        let set = Command::SetBuyer(Some(buyer));
        Self::under_one_key(vec![Step::new(hold.id, hold.user.into(), set)])
    }

    /// Deletes the buyer of a renewal that could not be offered. Nobody has heard of it, so nobody is told.
    pub fn forget_failed_offer(lead: &Booking) -> Self {
        Self::under_one_key(vec![Step::new(lead.id, lead.user.into(), Command::SetBuyer(None))])
    }
}

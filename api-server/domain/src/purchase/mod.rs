//! A purchase: all bookings that one payment, one season ticket and moves to other dates connect.
//!
//! ```text
//!   lead ─── paid together ─── part ─── part          the lead is the root
//!     │                          │
//!   moved                      moved ─── moved on
//! ```
//!
//! Nothing stores a purchase. A [`Walk`] derives it from the links in its bookings, and is the only way to get one.
//! Exchanges, and tickets that were sent to friends, stay inside their booking.
//!
//! Owns: the members of a purchase, and the commands that a change needs. Each decision returns a [`PurchaseChange`].
//! Must not: grant a right by membership alone. Each guest hold has its own user, and the desk can move tickets to
//! another buyer.

mod buyer;
mod change;
mod chargeback_shifts;
mod chargebacks;
mod codes;
mod disputes;
mod division;
mod pending;
mod remaining;
mod walk;

use rowlock_client::ledger::Ledger;
use rowlock_client::types::{Booking, BookingId, BookingState, EventId};

pub use self::buyer::{Actor, BuyerChange, BuyerRequest};
pub use self::change::{Command, DateCommand, PurchaseChange, Step, is_part_key, part_key};
pub use self::chargebacks::Disputable;
pub use self::codes::Code;
pub use self::pending::{Decision, Plan};
pub use self::remaining::{
    DateRefusal, Dates, RefundShare, RemainingDate, Reseating, has_exchange_part, refund_part,
};
pub use self::walk::{Progress, Walk, Wanted};
use crate::moves::{Link, moved_from, moved_to};
use crate::owner::StoredOrder;

/// Limit of the bookings that are reached by moves from one paid booking.
pub const MOVED_BOOKINGS_MAX: usize = 1_024;

/// False if the booking is a whole purchase, so that no other needs to be read.
pub fn has_links(booking: &Booking, ledger: &Ledger) -> bool {
    ledger.combined.is_some()
        || ledger.season.is_some()
        || moved_from(booking, ledger).is_some()
        || !moved_to(booking, ledger).is_empty()
}

#[derive(Clone, Debug)]
pub struct Purchase {
    /// Begins with the root. A booking comes after the one that it was moved from.
    members: Vec<Member>,
    /// Index of the booking with which the walk began.
    named: usize,
}

#[derive(Clone, Debug)]
struct Member {
    order: StoredOrder,
    origin: Option<Origin>,
}

/// The move that brought a booking into the purchase.
#[derive(Clone, Debug)]
struct Origin {
    /// Index of the old booking.
    member: usize,
    /// As the old booking records it.
    link: Link,
}

impl Purchase {
    /// Returns the booking through which the purchase was found.
    pub fn named(&self) -> &StoredOrder {
        &self.members[self.named].order
    }

    /// Returns the lead of the first payment. If a restore has lost that, another booking stands in.
    pub fn root(&self) -> &StoredOrder {
        &self.members[0].order
    }

    /// Returns all bookings, whoever their buyers are.
    pub fn bookings(&self) -> impl Iterator<Item = &StoredOrder> {
        self.members.iter().map(|member| &member.order)
    }

    pub fn booking(&self, id: BookingId) -> Option<&StoredOrder> {
        self.bookings().find(|order| order.id == id)
    }

    /// Returns the bookings of the first payment, the lead first.
    pub fn paid_together(&self) -> impl Iterator<Item = &StoredOrder> {
        let paid = self.members.iter().filter(|member| self.is_of_first_payment(member));
        paid.map(|member| &member.order)
    }

    /// Returns the booking from which the named one was moved, over any number of steps, or else the named one.
    pub fn original(&self) -> &StoredOrder {
        self.history_of(self.named().id).last().unwrap_or(self.named())
    }

    /// Returns the bookings to which places of [`Self::original`] were moved, each with its last move.
    pub fn moves_of_original(&self) -> impl Iterator<Item = (&StoredOrder, &Link)> {
        let original = self.original().id;
        let later = self.members.iter().skip_while(move |member| member.order.id != original);
        later.skip(1).map_while(|member| Some((&member.order, &member.origin.as_ref()?.link)))
    }

    /// Returns the bookings that have or had a share of the named booking's charge at the provider.
    pub fn sharing_charge(&self) -> impl Iterator<Item = &StoredOrder> {
        let members =
            self.reached_by_payment(&self.members[self.named], |link| link.carried.provider > 0);
        members.into_iter().map(|member| &member.order)
    }

    /// Returns the buyer's bookings that have tickets.
    pub fn buyers_dates(&self) -> impl Iterator<Item = &StoredOrder> {
        self.buyers_bookings().filter(|order| order.state == BookingState::Confirmed)
    }

    /// Returns the buyer's oldest booking of an event that has tickets, or else the newest that had some.
    pub fn buyers_booking_of(&self, event: EventId) -> Option<&StoredOrder> {
        let mut sold: Vec<_> = self
            .buyers_bookings()
            .filter(|order| order.event == event && order.state.was_sold())
            .collect();
        sold.sort_by_key(|order| order.id.locator().seq());

        let confirmed = sold.iter().find(|order| order.state == BookingState::Confirmed);
        confirmed.or(sold.last()).copied()
    }

    fn is_of_first_payment(&self, member: &Member) -> bool {
        let root = self.root();
        member.order.id == root.id || walk::is_paid_with(&member.order, root)
    }

    /// Returns a booking, and then those that it was moved from, the latest first.
    fn history_of(&self, id: BookingId) -> impl Iterator<Item = &StoredOrder> {
        let last = self.members.iter().find(|member| member.order.id == id);
        let earlier = |member: &&Member| Some(&self.members[member.origin.as_ref()?.member]);
        std::iter::successors(last, earlier).map(|member| &member.order)
    }

    /// Returns the bookings that a member's payment has paid, and those that moves lead to which are `followed`.
    fn reached_by_payment<'a>(
        &'a self,
        of: &'a Member,
        followed: fn(&Link) -> bool,
    ) -> Vec<&'a Member> {
        // The payment was made for the earliest booking that such moves lead back to.
        let mut paid = of;
        while let Some(origin) = paid.origin.as_ref().filter(|origin| followed(&origin.link)) {
            paid = &self.members[origin.member];
        }
        let is_first_payment = self.is_of_first_payment(paid);

        let mut reached: Vec<Option<&Member>> = Vec::new();
        for member in &self.members {
            let is_paid = member.order.id == paid.order.id
                || (is_first_payment && self.is_of_first_payment(member));
            let is_moved =
                |origin: &Origin| reached[origin.member].is_some() && followed(&origin.link);
            let is_reached = is_paid || member.origin.as_ref().is_some_and(is_moved);
            reached.push(is_reached.then_some(member));
        }
        reached.into_iter().flatten().collect()
    }
}

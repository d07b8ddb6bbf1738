//! Tracks the tickets of a purchase, and their later changes.

use std::collections::{BTreeMap, BTreeSet};

use crate::money::{Cents, Money};
use crate::people::{People, Person};
use crate::seat::{Night, Seat};

/// The right to a seat.
#[derive(Debug)]
pub struct Ticket {
    pub holder: Person,
    pub is_used: bool,
    price: Cents,
    /// Its price, less its part of any goodwill.
    value: Cents,
}

/// The seat numbers that next year's list must offer; none once the subscription has ended.
pub type Subscription = BTreeSet<usize>;

#[derive(Debug, Default)]
pub struct Oracle {
    pub people: People,
    pub money: Money,
    /// `None` unless a season ticket was paid for.
    pub subscription: Option<Subscription>,
    /// True while a chargeback voids all tickets.
    pub is_void: bool,
    pub is_erased: bool,
    /// All earlier nights are over.
    pub next_night: Night,
    /// Every night that was ever part of the purchase.
    pub(crate) nights: BTreeSet<Night>,
    tickets: BTreeMap<Seat, Ticket>,
}

impl Oracle {
    pub fn buy(&mut self, seat: Seat, price: Cents) {
        self.tickets
            .insert(seat, Ticket { holder: Person::Buyer, is_used: false, price, value: price });
        self.nights.insert(seat.night);
        self.money.agreed += price;
    }

    pub fn nights(&self) -> Vec<Night> {
        self.nights.iter().copied().collect()
    }

    pub fn ticket(&mut self, seat: Seat) -> &mut Ticket {
        self.tickets.get_mut(&seat).expect("tests name only seats of the purchase")
    }

    /// Ends a ticket without a refund.
    pub fn revoke(&mut self, seat: Seat) -> Ticket {
        self.tickets.remove(&seat).expect("tests name only seats of the purchase")
    }

    /// Returns all seats of a night, used or not.
    pub fn seats_on(&self, night: Night) -> Vec<Seat> {
        self.tickets.keys().copied().filter(|seat| seat.night == night).collect()
    }

    /// Returns the unused seats of the nights to come.
    pub fn remaining_seats(&self) -> Vec<Seat> {
        let coming = self.tickets.iter().filter(|(seat, _)| seat.night >= self.next_night);
        coming.filter(|(_, ticket)| !ticket.is_used).map(|(seat, _)| *seat).collect()
    }

    /// Returns the seats to which the door must admit somebody.
    pub fn seats_of(&self, person: Person) -> Vec<Seat> {
        let mut seats = self.remaining_seats();
        seats.retain(|seat| !self.is_void && self.tickets[seat].holder == person);
        seats
    }

    /// An exchange or a move to an equal seat. It costs nothing, and the ticket keeps its value.
    pub fn reseat(&mut self, old: Seat, new: Seat) {
        let ticket = self.revoke(old);
        self.tickets.insert(new, ticket);
        self.nights.insert(new.night);
    }

    pub fn refund(&mut self, seats: &[Seat]) {
        for &seat in seats {
            let mut ticket = self.revoke(seat);

            // Goodwill stays with the night's other tickets, as far as they are worth it.
            for other in self.seats_on(seat.night) {
                let kept = self.ticket(other);
                let moved = (ticket.price - ticket.value).min(kept.value);
                kept.value -= moved;
                ticket.value += moved;
            }
            self.money.refund(ticket.value);
        }
    }

    /// Goodwill lowers the tickets' value, so that a later refund does not pay it again.
    pub fn refund_goodwill(&mut self, seats: &[Seat], amount: Cents) {
        let count = Cents::try_from(seats.len()).expect("a purchase has few seats");
        for &seat in seats {
            self.ticket(seat).value -= amount / count;
        }
        self.money.refund(amount);
    }

    /// The retention period of all past nights has ended. It counts from the purchase's last night.
    pub fn end_retention(&mut self) {
        self.is_erased |= self.nights.iter().all(|night| *night < self.next_night);
    }
}

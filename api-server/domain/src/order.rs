//! An order with its owner and its tickets.

use std::ops::Deref;

use rowlock_client::ledger::Ledger;
use rowlock_client::types::{
    AreaLine, Booking, BookingExtras, BookingMoney, BookingState, TicketId, UserId,
};

use crate::movements::standing_chargebacks;
use crate::owner::{Owner, StoredOrder};
use crate::places::{PlaceKind, places};
use crate::ticket::{Action, Context, Refusal, Ticket};

/// A booking, with everything that decides what may be done with its tickets.
#[derive(Clone, Debug)]
pub struct Order {
    pub booking: Booking,
    pub ledger: Box<Ledger>,
    pub owner: Owner,
    pub context: Context,
}

impl Deref for Order {
    type Target = Booking;

    fn deref(&self) -> &Booking {
        &self.booking
    }
}

impl Order {
    pub fn new(stored: StoredOrder, context: Context) -> Self {
        Self { owner: Owner::of(&stored), booking: stored.booking, ledger: stored.ledger, context }
    }

    /// Returns a ticket for each place. They are void unless the order is confirmed.
    pub fn tickets(&self) -> impl Iterator<Item = Ticket<'_>> {
        Ticket::all(&self.booking, &self.context)
    }

    pub fn tickets_of(&self, holder: UserId) -> impl Iterator<Item = Ticket<'_>> {
        self.tickets().filter(move |ticket| ticket.holder() == holder)
    }

    /// Returns a ticket of a confirmed order.
    pub fn ticket(&self, id: TicketId) -> Option<Ticket<'_>> {
        self.tickets().find(|ticket| ticket.is_issued() && ticket.id() == id)
    }

    /// Returns a ticket if `holder` has it, and it allows the action.
    pub fn ticket_for(
        &self,
        action: Action,
        id: TicketId,
        holder: UserId,
    ) -> Result<Ticket<'_>, Refusal> {
        let ticket = self.ticket(id).filter(|ticket| ticket.holder() == holder);
        let ticket = ticket.ok_or(Refusal::NotHeld)?;
        ticket.can(action).map(|()| ticket)
    }
}

/// Returns the seconds until the hold expires, as of `now_ms`.
pub fn remaining_s(booking: &Booking, now_ms: u64) -> u64 {
    match booking.state {
        BookingState::Held => booking.expires_ms.saturating_sub(now_ms).div_ceil(1_000),
        // The seats stay held until the payment's deadline.
        BookingState::Paying => {
            let until_ms = booking.payment_deadline_ms.max(booking.expires_ms);
            until_ms.saturating_sub(now_ms).div_ceil(1_000)
        }
        BookingState::Capturing
        | BookingState::Confirmed
        | BookingState::Released
        | BookingState::Expired
        | BookingState::RefundDue
        | BookingState::Refunded => 0,
    }
}

/// Returns the places of somebody else's booking whose tickets `user` holds, as a booking without prices or a buyer.
pub fn part_given_to(booking: &Booking, user: UserId) -> Option<Booking> {
    let is_given = booking.state == BookingState::Confirmed && booking.user != user;
    // These decide whether the tickets are valid. Only managers are shown chargebacks and risks.
    let chargebacks = standing_chargebacks(booking).cloned().collect();
    let mut extras = BookingExtras::default();
    extras.voids = booking.extras.voids.clone();
    extras.risk = booking.extras.risk.clone();
    extras.money = Some(Box::new(BookingMoney { chargebacks, ..BookingMoney::default() }));

    let mut part = Booking {
        user,
        seats: Vec::new(),
        prices: Vec::new(),
        total: 0,
        extras,
        ..booking.clone()
    };
    for place in places(booking).filter(|place| is_given && place.holder(booking) == user) {
        match place.kind {
            PlaceKind::Seat(seat) => {
                part.seats.push(seat);
                part.prices.push(0);
            }
            PlaceKind::Area(area) => part.extras.areas.push(AreaLine { area, count: 1, price: 0 }),
        }
        part.extras.numbers.push(place.number);
        part.extras.types.push(place.ticket_type.to_owned());
        part.extras.tickets.extend(place.ticket.cloned());
    }
    (!part.extras.numbers.is_empty()).then_some(part)
}

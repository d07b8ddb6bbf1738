//! Decides refunds and exchanges of all dates that a buyer still has.
//!
//! A booking keeps the key of each refund and exchange for good. A request's part in it has a [`part_key`], so a reading
//! shows which dates the request has changed, and none is changed twice.

use std::collections::{BTreeMap, BTreeSet};

use rowlock_client::ledger::Ledger;
use rowlock_client::refunds::BookingRefund;
use rowlock_client::types::BookingState::Confirmed;
use rowlock_client::types::{Booking, BookingId, Cart, EventId, ExchangeOrder, RequestKey, Tender};
use rowlock_proto::currency::split;
use rowlock_types::ledger::AMOUNT_REFUNDS_MAX;
use serde::{Deserialize, Serialize};

use super::{Purchase, part_key};
use crate::movements::{self, Decision, standing_chargebacks};
use crate::order::Order;
use crate::owner::StoredOrder;
use crate::places::PlaceKind;
use crate::ticket::Ticket;

/// The dates of a purchase that a refund or an exchange concerns. Every caller has to choose, so there is no default.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Dates {
    /// The named booking.
    One,
    /// The buyer's bookings whose events have not begun, and are not cancelled.
    Remaining,
}

/// One of [`Dates::Remaining`].
#[derive(Clone, Debug)]
pub struct RemainingDate {
    pub order: Order,
    /// The smallest coin at its venue, in minor units.
    pub cash_step: u64,
    /// The seats that the request gives up, as this date's plan numbers them. `None` stands for all places.
    pub seats: Option<Vec<u32>>,
}

impl RemainingDate {
    fn chosen_tickets(&self) -> impl Iterator<Item = Ticket<'_>> {
        self.order.tickets().filter(Ticket::is_issued).filter(|ticket| {
            match (&self.seats, ticket.place.kind) {
                (None, _) => true,
                (Some(seats), PlaceKind::Seat(seat)) => seats.contains(&seat),
                (Some(_), PlaceKind::Area(_)) => false,
            }
        })
    }

    fn tickets_to_refund(&self, request: &BookingRefund) -> impl Iterator<Item = Ticket<'_>> {
        let include_used = request.include_used;
        self.chosen_tickets().filter(move |ticket| include_used || !ticket.is_used())
    }

    /// True if `request` would refund a ticket other than those of `refunded_seats`, which the buyer may have got back.
    pub fn has_more_to_refund(&self, request: &BookingRefund, refunded_seats: &[u32]) -> bool {
        self.tickets_to_refund(request)
            .any(|ticket| seat_of(&ticket).is_none_or(|seat| !refunded_seats.contains(&seat)))
    }

    /// Returns the command for this date's share of `request`; `None` if it has no ticket left to refund.
    pub fn refund(&self, request: &BookingRefund, share: RefundShare) -> Option<BookingRefund> {
        let mut refund = request.clone();
        refund.seats.clear();
        match share {
            RefundShare::Amount(amount) => refund.amount = amount,
            RefundShare::Tickets(_) => {
                refund.places = self.tickets_to_refund(request).map(|it| it.place.number).collect();
            }
        }

        // The cluster would take a command without places or an amount for one of all places.
        (refund.amount > 0 || !refund.places.is_empty()).then_some(refund)
    }

    /// True if a ticket that the request names was used.
    pub fn has_used_ticket(&self) -> bool {
        self.chosen_tickets().any(|ticket| ticket.is_used())
    }

    fn check_undisputed(&self) -> Result<(), DateRefusal> {
        match standing_chargebacks(&self.order).next() {
            Some(_) => Err(DateRefusal::Disputed(self.order.event)),
            None => Ok(()),
        }
    }
}

/// One date's share of a refund. Operations store it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
pub enum RefundShare {
    /// The date had so many tickets to refund when the refund was decided.
    Tickets(usize),
    Amount(u64),
}

/// A remaining date, and the seats that it is to get.
#[derive(Clone, Debug)]
pub struct Reseating {
    pub date: RemainingDate,
    /// `None` if the date's plan lacks one of them.
    pub new_seats: Option<Vec<u32>>,
    /// The price category of each old and new seat.
    pub categories: BTreeMap<u32, u32>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DateRefusal {
    NoTickets,
    TooMuch {
        limit: u64,
    },
    Disputed(EventId),
    /// The booking has had as many refunds of an amount as it may.
    RefundLimit(EventId),
    Void(EventId),
    SeatTaken(EventId),
    /// The old and the new places differ in number or category, so the price would change.
    Unequal(EventId),
}

/// Returns the refund that the request with `key` has made of one booking.
pub fn refund_part<'a>(
    booking: &'a Booking,
    ledger: &'a Ledger,
    key: RequestKey,
) -> Option<Decision<'a>> {
    let own_key = part_key(key, booking.id);
    let (number, _) = (0..).zip(&ledger.refund_keys).find(|(_, known)| **known == own_key)?;
    movements::decisions(booking, ledger).into_iter().find(|decision| decision.has_refund(number))
}

/// True if the request with `key` has exchanged places of a booking.
pub fn has_exchange_part(booking: BookingId, ledger: &Ledger, key: RequestKey) -> bool {
    ledger.exchange_keys.contains(&part_key(key, booking))
}

impl Purchase {
    /// Returns the refunds that the request with `key` has made.
    pub fn refund_parts(&self, key: RequestKey) -> Vec<(&StoredOrder, Decision<'_>)> {
        let with_part = |order| Some((order, part_of(order, key)?));
        self.bookings().filter_map(with_part).collect()
    }

    /// Divides a refund among the dates that the request with `key` has not refunded yet.
    pub fn divide_refund(
        &self,
        dates: &[RemainingDate],
        request: &BookingRefund,
        key: RequestKey,
    ) -> Result<Vec<(BookingId, RefundShare)>, DateRefusal> {
        let made = self.refund_parts(key);
        let is_open = |date: &&RemainingDate| made.iter().all(|(it, _)| it.id != date.order.id);
        let open: Vec<_> = dates.iter().filter(is_open).collect();

        let shares = if request.amount == 0 {
            let share_of = |date: &&RemainingDate| {
                let count = date.tickets_to_refund(request).count();
                (count > 0).then_some((date.order.id, RefundShare::Tickets(count)))
            };
            open.iter().filter_map(share_of).collect()
        } else {
            let refunded = made.iter().map(|(_, refund)| refund.amount()).sum();
            divide_amount(&open, request.amount.saturating_sub(refunded), request)?
        };

        if shares.is_empty() && made.is_empty() {
            return Err(DateRefusal::NoTickets);
        }
        Ok(shares)
    }

    /// Returns an exchange for each date that has any of the old seats unused, and that the request with `key` has not
    /// changed yet.
    pub fn reseat_remaining(
        dates: &[Reseating],
        key: RequestKey,
    ) -> Result<Vec<(&Reseating, ExchangeOrder)>, DateRefusal> {
        // Tickets may have been moved onto a date that the buyer has already. Only one booking can get the seats.
        let finished = dates.iter().filter(|reseating| {
            let order = &reseating.date.order;
            reseating.is_finished() || has_exchange_part(order.id, &order.ledger, key)
        });
        let mut reseated: BTreeSet<_> =
            finished.map(|reseating| reseating.date.order.event).collect();

        let mut exchanges = Vec::new();
        for reseating in dates {
            if !reseating.old_tickets().is_empty() && reseated.insert(reseating.date.order.event) {
                exchanges.push((reseating, reseating.exchange()?));
            }
        }

        if reseated.is_empty() {
            return Err(DateRefusal::NoTickets);
        }
        Ok(exchanges)
    }
}

fn part_of(order: &StoredOrder, key: RequestKey) -> Option<Decision<'_>> {
    refund_part(order, &order.ledger, key)
}

/// Divides an amount in proportion to what is left of each date's payment.
fn divide_amount(
    dates: &[&RemainingDate],
    amount: u64,
    request: &BookingRefund,
) -> Result<Vec<(BookingId, RefundShare)>, DateRefusal> {
    if amount == 0 {
        return Ok(Vec::new());
    }

    let dates: Vec<_> = dates.iter().filter(|date| date.order.state == Confirmed).collect();
    for date in &dates {
        date.check_undisputed()?;
        if date.order.ledger.amount_refunds.len() >= AMOUNT_REFUNDS_MAX {
            return Err(DateRefusal::RefundLimit(date.order.event));
        }
    }

    let left: Vec<u64> =
        dates.iter().map(|date| date.order.total + movements::return_fees(&date.order)).collect();
    let limit = left.iter().sum();
    if amount > limit {
        return Err(DateRefusal::TooMuch { limit });
    }

    let is_cash = matches!(request.paid, Some((Tender::Cash, _)));
    let coin = dates.iter().filter(|_| is_cash).map(|date| date.cash_step).fold(1, u64::max);

    let parts = dates.iter().zip(split_in_coins(amount, &left, coin)).filter(|&(_, part)| part > 0);
    Ok(parts.map(|(date, part)| (date.order.id, RefundShare::Amount(part))).collect())
}

/// The till rounds each date's refund, so the parts are whole coins as far as their limits allow.
fn split_in_coins(amount: u64, limits: &[u64], coin: u64) -> Vec<u64> {
    let mut parts: Vec<u64> =
        split(amount, limits).into_iter().map(|part| part - part % coin).collect();

    let mut rest = amount - parts.iter().sum::<u64>();
    for (part, limit) in parts.iter_mut().zip(limits) {
        let more = rest.min(limit.saturating_sub(*part));
        *part += more;
        rest -= more;
    }
    parts
}

impl Reseating {
    /// True if the booking has all new seats, and no other place that was to be given up.
    fn is_finished(&self) -> bool {
        let Some(new_seats) = &self.new_seats else { return false };
        let is_new =
            |ticket: &Ticket<'_>| seat_of(ticket).is_some_and(|seat| new_seats.contains(&seat));

        self.date.order.tickets().filter(is_new).count() == new_seats.len()
            && self.date.chosen_tickets().all(|ticket| is_new(&ticket))
    }

    fn old_tickets(&self) -> Vec<Ticket<'_>> {
        self.date.chosen_tickets().filter(|ticket| !ticket.is_used()).collect()
    }

    /// Returns the exchange that gives the date its new seats at the old prices. The cluster checks that they are free.
    pub fn exchange(&self) -> Result<ExchangeOrder, DateRefusal> {
        let event = self.date.order.event;
        let mut old = self.old_tickets();
        self.date.check_undisputed()?;
        if old.iter().any(Ticket::is_void) {
            return Err(DateRefusal::Void(event));
        }
        let seats = self.new_seats.clone().ok_or(DateRefusal::SeatTaken(event))?;

        // A new seat keeps the price of an old one that has the same category and ticket type. A seat that is taken
        // again replaces itself, so that it keeps its type and its holder.
        let mut give = Vec::new();
        let mut types = Vec::new();
        for seat in &seats {
            let category = self.categories.get(seat);
            let is_equal = |ticket: &Ticket<'_>| {
                let leaving = seat_of(ticket).filter(|old| !seats.contains(old));
                leaving.is_some_and(|old| self.categories.get(&old) == category)
            };
            let same = old.iter().position(|ticket| seat_of(ticket) == Some(*seat));
            let position = same.or_else(|| old.iter().position(is_equal));

            let replaced = old.remove(position.ok_or(DateRefusal::Unequal(event))?);
            give.push(replaced.place.number);
            types.push(replaced.place.ticket_type.to_owned());
        }
        if !old.is_empty() {
            return Err(DateRefusal::Unequal(event));
        }

        let take = Cart { seats, types, ..Cart::default() };
        Ok(ExchangeOrder { give, take, ..ExchangeOrder::default() })
    }
}

const fn seat_of(ticket: &Ticket<'_>) -> Option<u32> {
    match ticket.place.kind {
        PlaceKind::Seat(seat) => Some(seat),
        PlaceKind::Area(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::split_in_coins;

    #[test]
    fn cash_is_divided_into_whole_coins_within_the_limits() {
        let limits = [3_334, 3_333, 3_333];
        assert_eq!(split_in_coins(1_000, &limits, 5), [340, 330, 330]);
        assert_eq!(split_in_coins(10_000, &limits, 5), limits);
    }
}

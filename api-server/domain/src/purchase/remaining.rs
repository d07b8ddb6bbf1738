//! Decides refunds and exchanges of all dates that a buyer still has.
//!
//! The code handles these failures:
//! - One date can't take the change: all are checked before the first command.
//! - The server dies between two refunds: the repeat first learns which were made, and divides only the rest.
//! - It dies between two exchanges: the repeat leaves out the dates that have the new seats.

use std::collections::{BTreeMap, BTreeSet};

use rowlock_client::Principal;
use rowlock_client::refunds::BookingRefund;
use rowlock_client::types::{BookingId, Cart, EventId, ExchangeOrder, Tender};
use rowlock_proto::currency::split;
use rowlock_types::{PRICE_MAX, SEATS_PER_HOLD_MAX};

use super::{Command, DateCommand, Purchase, PurchaseChange, Step};
use crate::movements::{self, standing_chargebacks};
use crate::order::Order;
use crate::places::PlaceKind;
use crate::ticket::Ticket;

/// The largest amount that a command may name.
const AMOUNT_MAX: u64 = PRICE_MAX * SEATS_PER_HOLD_MAX as u64;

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
    /// Returns the sales channel whose kept seats an exchange may take. By the cluster's rule, that is the booking's own.
    pub fn channel_for_exchange(&self) -> Option<&str> {
        let channel = self.order.extras.channel.as_str();
        (!channel.is_empty()).then_some(channel)
    }

    fn chosen_tickets(&self) -> impl Iterator<Item = Ticket<'_>> {
        self.order.tickets().filter(|ticket| match (&self.seats, ticket.place.kind) {
            (None, _) => true,
            (Some(seats), PlaceKind::Seat(seat)) => seats.contains(&seat),
            (Some(_), PlaceKind::Area(_)) => false,
        })
    }

    /// True if `request` would refund a ticket other than those of `refunded_seats`, which the buyer may have got back.
    pub fn has_more_to_refund(&self, request: &BookingRefund, refunded_seats: &[u32]) -> bool {
        self.chosen_tickets()
            .filter(|ticket| request.include_used || !ticket.is_used())
            .any(|ticket| seat_of(&ticket).is_none_or(|seat| !refunded_seats.contains(&seat)))
    }

    fn check_undisputed(&self) -> Result<(), DateRefusal> {
        match standing_chargebacks(&self.order).next() {
            Some(_) => Err(DateRefusal::Disputed(self.order.event)),
            None => Ok(()),
        }
    }
}

/// A remaining date, and the seats that it is to get.
#[derive(Clone, Debug)]
pub struct Reseating {
    pub date: RemainingDate,
    /// `None` if the date's plan lacks one of them.
    pub new_seats: Option<Vec<u32>>,
    /// The new seats that are on sale, or kept for [`RemainingDate::channel_for_exchange`] or a shared channel.
    pub free: BTreeSet<u32>,
    /// Channels of other seasons, whose kept seats the date may take too.
    pub shared_channels: Vec<String>,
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
    Void(EventId),
    SeatTaken(EventId),
    /// The old and the new places differ in number or category, so the price would change.
    Unequal(EventId),
}

impl Purchase {
    /// Finds the refunds that an earlier attempt of a request has made, without making any. The cluster answers a repeated
    /// step with its first refund, whatever it asks for now, and refuses these amounts otherwise.
    pub fn find_earlier_refunds(&self, reason: &str, by: Principal) -> PurchaseChange {
        let impossible = impossible_refund(reason);
        let steps = self
            .bookings()
            .filter(|order| movements::refunds(order).any(|refund| refund.reason == reason))
            .map(|order| refund_step(order.id, by, impossible.clone()).optional());
        PurchaseChange::in_parts(steps.collect())
    }

    /// Refunds tickets or an amount. `earlier` has the amounts that [`Self::find_earlier_refunds`] has found.
    pub fn refund_remaining(
        dates: &[RemainingDate],
        request: &BookingRefund,
        by: Principal,
        earlier: &BTreeMap<BookingId, u64>,
    ) -> Result<PurchaseChange, DateRefusal> {
        let open: Vec<_> =
            dates.iter().filter(|date| !earlier.contains_key(&date.order.id)).collect();

        let steps = if request.amount == 0 {
            open.iter().filter_map(|date| refund_tickets(date, request, by)).collect()
        } else {
            let rest = request.amount.saturating_sub(earlier.values().sum());
            refund_amount(&open, rest, request, by)?
        };

        if steps.is_empty() && earlier.is_empty() {
            return Err(DateRefusal::NoTickets);
        }
        Ok(PurchaseChange::in_parts(steps))
    }

    /// Exchanges seats on each date that has any of the old ones unused.
    pub fn reseat_remaining(
        dates: &[Reseating],
        by: Principal,
    ) -> Result<PurchaseChange, DateRefusal> {
        // Tickets may have been moved onto a date that the buyer has already. Only one booking can get the seats.
        let finished = dates.iter().filter(|reseating| reseating.is_finished());
        let mut reseated: BTreeSet<_> =
            finished.map(|reseating| reseating.date.order.event).collect();

        let mut steps = Vec::new();
        for reseating in dates {
            let order = &reseating.date.order;
            let old: Vec<_> =
                reseating.date.chosen_tickets().filter(|ticket| !ticket.is_used()).collect();
            if !old.is_empty() && reseated.insert(order.event) {
                let exchange = DateCommand::Exchange {
                    event: order.event,
                    order: Box::new(reseating.exchange_of(old)?),
                    shared_channels: reseating.shared_channels.clone(),
                };
                steps.push(Step::new(order.id, by, Command::Date(exchange)));
            }
        }

        if reseated.is_empty() {
            return Err(DateRefusal::NoTickets);
        }
        Ok(PurchaseChange::in_parts(steps))
    }
}

/// Returns a refund of more than any booking has. It only tells whether its key was used.
pub fn impossible_refund(reason: &str) -> BookingRefund {
    let mut impossible = BookingRefund::default();
    impossible.amount = AMOUNT_MAX;
    reason.clone_into(&mut impossible.reason);
    impossible
}

const fn refund_step(booking: BookingId, by: Principal, refund: BookingRefund) -> Step {
    Step::new(booking, by, Command::Date(DateCommand::Refund(refund)))
}

fn refund_tickets(date: &RemainingDate, request: &BookingRefund, by: Principal) -> Option<Step> {
    let tickets = date.chosen_tickets().filter(|ticket| request.include_used || !ticket.is_used());

    let mut refund = request.clone();
    refund.seats.clear();
    refund.places = tickets.map(|ticket| ticket.place.number).collect();

    // The cluster would take an empty list for all places.
    (!refund.places.is_empty()).then(|| refund_step(date.order.id, by, refund))
}

/// Divides an amount in proportion to what is left of each date's payment.
fn refund_amount(
    dates: &[&RemainingDate],
    amount: u64,
    request: &BookingRefund,
    by: Principal,
) -> Result<Vec<Step>, DateRefusal> {
    dates.iter().try_for_each(|date| date.check_undisputed())?;

    let left: Vec<u64> =
        dates.iter().map(|date| date.order.total + movements::return_fees(&date.order)).collect();
    let limit = left.iter().sum();
    if amount > limit {
        return Err(DateRefusal::TooMuch { limit });
    }

    let is_cash = matches!(request.paid, Some((Tender::Cash, _)));
    let coin = dates.iter().filter(|_| is_cash).map(|date| date.cash_step).fold(1, u64::max);

    // The cluster would take an amount of 0 for all places.
    let parts = dates.iter().zip(split_in_coins(amount, &left, coin)).filter(|&(_, part)| part > 0);
    let steps = parts.map(|(date, part)| {
        let mut refund = request.clone();
        refund.amount = part;
        refund_step(date.order.id, by, refund)
    });
    Ok(steps.collect())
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
    pub fn is_finished(&self) -> bool {
        let Some(new_seats) = &self.new_seats else { return false };
        let is_new =
            |ticket: &Ticket<'_>| seat_of(ticket).is_some_and(|seat| new_seats.contains(&seat));

        self.date.order.tickets().filter(is_new).count() == new_seats.len()
            && self.date.chosen_tickets().all(|ticket| is_new(&ticket))
    }

    fn exchange_of(&self, mut old: Vec<Ticket<'_>>) -> Result<ExchangeOrder, DateRefusal> {
        let event = self.date.order.event;
        self.date.check_undisputed()?;
        if old.iter().any(Ticket::is_void) {
            return Err(DateRefusal::Void(event));
        }

        let can_be_taken = |seat: &u32| {
            self.free.contains(seat) || old.iter().any(|ticket| seat_of(ticket) == Some(*seat))
        };
        let new_seats = self.new_seats.clone().filter(|seats| seats.iter().all(can_be_taken));
        let seats = new_seats.ok_or(DateRefusal::SeatTaken(event))?;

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

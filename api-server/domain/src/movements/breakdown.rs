//! Splits the movements of an order among its ticket types, or its categories.
//!
//! A refund counts with the places that it records. Stored data has refunds without any, and each is matched with
//! former tickets by its amount. Either way the parts of a movement add up, and tickets sold less tickets given up are
//! the valid ones.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use rowlock_client::ledger::Ledger;
use rowlock_client::moves::RefundKind;
use rowlock_client::types::{Booking, BookingState};
use rowlock_proto::currency::split;

use super::{Decision, Movement, Totals, decisions, movements, return_fees};
use crate::places::{PlaceKind, places};

/// Amounts by the name of their group.
pub type Amounts<'a> = BTreeMap<&'a str, u64>;

/// The name of a ticket's group, and its value with discounts, fees and taxes.
type Ticket<'a> = (&'a str, u64);

/// The category of a place, for a caller who has the seat map.
#[derive(Clone, Copy, Debug)]
pub enum Category {
    Index(u32),
    Of(PlaceKind),
}

#[derive(Debug)]
pub struct Breakdown<'a> {
    /// In the order of [`movements`].
    pub entries: Vec<Entry<'a>>,
    /// The price of the places that are still sold.
    pub still_sold: Amounts<'a>,
    pub return_fees: Amounts<'a>,
}

#[derive(Debug)]
pub struct Entry<'a> {
    pub movement: Movement<'a>,
    pub amounts: Amounts<'a>,
    /// The group of each ticket that was sold, returned or moved away.
    pub tickets: Vec<&'a str>,
}

/// A decision, with the tickets that were given up for it.
struct GivenUp<'a> {
    decision: Decision<'a>,
    tickets: Vec<Ticket<'a>>,
}

impl GivenUp<'_> {
    /// True if the order has fewer tickets since.
    fn is_return(&self) -> bool {
        self.decision.is_for_places() && self.decision.kind != RefundKind::Exchange
    }
}

/// Splits each movement among groups of places. `name` gives the group of a category and a ticket type.
pub fn breakdown<'a>(
    booking: &'a Booking,
    ledger: &'a Ledger,
    name: &dyn Fn(Category, &'a str) -> &'a str,
) -> Breakdown<'a> {
    let is_valid = booking.state == BookingState::Confirmed;
    let listed = Vec::from_iter(
        places(booking).map(|it| (name(Category::Of(it.kind), it.ticket_type), it.price)),
    );
    let shares = ledger.shares.iter().filter(|it| it.kept > 0);
    let kept = Vec::from_iter(
        shares.map(|it| (name(Category::Index(it.category), &it.ticket_type), it.kept)),
    );
    let totals = Totals::of(booking);
    let price = if is_valid { booking.total } else { 0 };
    // Return fees, and refunds that a chargeback replaced.
    let withheld = totals.paid.saturating_sub(price + totals.refunded);
    let given_up = given_up(booking, ledger, name, &listed, withheld);
    let returns = || given_up.iter().filter(|it| it.is_return());
    let last_return = returns().next_back().filter(|_| !is_valid).map_or(&[][..], |it| &it.tickets);
    let share = |amount, own: &[Ticket<'a>]| {
        let among = [own, &kept, last_return].into_iter().find(|it| !it.is_empty());
        share_out(amount, among.unwrap_or(&listed).iter().copied())
    };
    let not_refunded = not_refunded(&given_up);

    let mut entries: Vec<Entry<'a>> = Vec::new();
    for movement in movements(booking) {
        let mut tickets = Vec::new();
        let amounts = match movement {
            Movement::Payment(_) => Amounts::new(),
            Movement::Refund(refund) => {
                let Some(it) = given_up.iter().find(|it| it.decision.has_refund(refund.number))
                else {
                    continue;
                };
                if it.is_return() && it.decision.first.number == refund.number {
                    tickets.extend(it.tickets.iter().map(|it| it.0));
                }
                let is_won = it.decision.kind == RefundKind::ChargebackWon;
                share(refund.amount, if is_won { &not_refunded } else { &it.tickets })
            }
            // It stays with the tickets that the order had at the time.
            Movement::Chargeback(taken) => {
                let later = returns().filter(|it| it.decision.first.decided_ms > taken.at_ms);
                share(
                    taken.order.amount,
                    &Vec::from_iter(later.flat_map(|it| &it.tickets).chain(&kept).copied()),
                )
            }
            Movement::Reversal { .. } => {
                entries.last().map(|it| it.amounts.clone()).unwrap_or_default()
            }
            Movement::LatePayment { amount, .. } => share(amount, &listed),
        };
        entries.push(Entry { movement, amounts, tickets });
    }

    // Payments are split by what became of their money, so that a returned ticket leaves only its fee.
    let still_sold = share(price, &[]);
    let refunded = entries.iter().filter(|it| matches!(it.movement, Movement::Refund(_)));
    let refunded = refunded.flat_map(|it| it.amounts.clone());
    let mut unpaid =
        add_up(refunded.chain(still_sold.clone()).chain(share(withheld, &not_refunded)));
    for entry in &mut entries {
        let Movement::Payment(payment) = entry.movement else { break };
        entry.amounts = share_out(payment.amount, unpaid.clone());
        for (left, part) in unpaid.values_mut().zip(entry.amounts.values()) {
            *left = left.saturating_sub(*part);
        }
        if payment.difference.is_none() {
            let sold =
                listed.iter().filter(|_| is_valid).chain(returns().flat_map(|it| &it.tickets));
            entry.tickets = sold.map(|it| it.0).collect();
        }
    }
    Breakdown { entries, still_sold, return_fees: share(return_fees(booking), &not_refunded) }
}

/// Returns the value by which returned tickets exceed their refunds, or else all tickets that were given up.
fn not_refunded<'a>(given_up: &[GivenUp<'a>]) -> Vec<Ticket<'a>> {
    let excess = given_up.iter().filter(|it| it.is_return()).flat_map(|it| {
        share_out(value(&it.tickets).saturating_sub(it.decision.amount()), it.tickets.clone())
    });
    let excess = Vec::from_iter(excess.filter(|it| it.1 > 0));
    if excess.is_empty() {
        given_up.iter().flat_map(|it| it.tickets.clone()).collect()
    } else {
        excess
    }
}

fn given_up<'a>(
    booking: &'a Booking,
    ledger: &'a Ledger,
    name: &dyn Fn(Category, &'a str) -> &'a str,
    listed: &[Ticket<'a>],
    withheld: u64,
) -> Vec<GivenUp<'a>> {
    let mut all = Vec::from_iter(decisions(booking, ledger).into_iter().map(|decision| {
        let recorded = decision.places.iter().flatten();
        let tickets =
            recorded.map(|it| (name(Category::Index(it.category), &it.ticket_type), it.value));
        GivenUp { tickets: tickets.collect(), decision }
    }));
    if all.iter().any(|it| it.decision.places.is_none()) {
        let former = ledger.shares.iter().flat_map(|it| {
            let name = name(Category::Index(it.category), &it.ticket_type);
            split(it.returned, &vec![1; it.returned_places as usize])
                .into_iter()
                .map(move |it| (name, it))
        });
        // A refunded booking still lists the tickets of its last return.
        let last = if booking.state == BookingState::Confirmed { &[] } else { listed };
        match_by_amount(&mut all, former.collect(), last, withheld);
    }
    all
}

/// Finds tickets for the refunds that record none. `former` also has those that were released before the sale.
fn match_by_amount<'a>(
    all: &mut [GivenUp<'a>],
    mut former: Vec<Ticket<'a>>,
    last: &[Ticket<'a>],
    withheld: u64,
) {
    former.sort_by_key(|it| Reverse(it.1));
    let (mut returns, others): (Vec<_>, Vec<_>) = all.iter_mut().partition(|it| it.is_return());
    if let Some(it) = returns.last_mut().filter(|it| it.decision.places.is_none()) {
        it.tickets = last.to_vec();
    }
    for it in &mut returns {
        for known in &mut it.tickets {
            let same = former.iter().enumerate().filter(|(_, it)| it.0 == known.0);
            let nearest = same.min_by_key(|(_, it)| it.1.abs_diff(known.1)).map(|(at, _)| at);
            *known = nearest.map_or(*known, |at| former.remove(at));
        }
    }
    let withheld = split(withheld, &Vec::from_iter(returns.iter().map(|it| it.decision.amount())));
    for (it, withheld) in
        returns.into_iter().zip(withheld).filter(|it| it.0.decision.places.is_none())
    {
        it.tickets = take_worth(
            &mut former,
            it.decision.amount() + withheld,
            std::mem::take(&mut it.tickets),
        );
    }
    for exchange in
        others.into_iter().filter(|it| it.decision.is_for_places() && it.tickets.is_empty())
    {
        exchange.tickets.clone_from(&former);
    }
}

/// Moves tickets from `gone` to `taken` until these are worth about `amount`. A return has at least one ticket.
fn take_worth<'a>(
    gone: &mut Vec<Ticket<'a>>,
    amount: u64,
    mut taken: Vec<Ticket<'a>>,
) -> Vec<Ticket<'a>> {
    let mut left = amount.saturating_sub(value(&taken));
    // Fees and discounts for a whole order make values inexact.
    let slack = gone.iter().map(|it| it.1).filter(|&value| value > 0).min().unwrap_or(0) / 2;
    while let Some(at) = gone.iter().position(|it| it.1 == 0 || it.1 < left + slack) {
        let ticket = gone.remove(at);
        left = left.saturating_sub(ticket.1);
        taken.push(ticket);
    }
    if taken.is_empty() {
        taken.extend(gone.pop());
    }
    taken
}

fn value(tickets: &[Ticket<'_>]) -> u64 {
    tickets.iter().map(|it| it.1).sum()
}

fn add_up<'a>(parts: impl IntoIterator<Item = Ticket<'a>>) -> Amounts<'a> {
    let mut sums = Amounts::new();
    for (name, part) in parts {
        *sums.entry(name).or_default() += part;
    }
    sums
}

/// Splits an amount among groups in proportion to their values.
pub fn share_out<'a>(amount: u64, among: impl IntoIterator<Item = (&'a str, u64)>) -> Amounts<'a> {
    let (names, values): (Vec<_>, Vec<_>) = add_up(among).into_iter().unzip();
    names.into_iter().zip(split(amount, &values)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn returns_are_matched_with_tickets_of_their_value() {
        let mut gone = vec![("Adult", 2_550), ("Adult", 2_550), ("Child", 1_350)];
        assert_eq!(take_worth(&mut gone, 1_200, Vec::new()), [("Child", 1_350)]);
        // The other adult's ticket was dropped before the sale.
        assert_eq!(take_worth(&mut gone, 2_550, Vec::new()), [("Adult", 2_550)]);
        assert_eq!(take_worth(&mut gone, 900, vec![("Child", 900)]), [("Child", 900)]);
        // A guest gets no money back.
        assert_eq!(take_worth(&mut gone, 0, Vec::new()), [("Adult", 2_550)]);
    }
}

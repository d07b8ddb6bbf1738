//! Turns the amounts of an order list into the prices of its tickets.
//!
//! An amount is for one ticket, one line or one order. The mapping or the header says which. Where neither does, the
//! amounts decide for the whole file, with a warning, or its lines of several tickets are refused. Totals are divided so that they add up exactly.

use std::collections::{BTreeMap, BTreeSet};

use csv::StringRecord;
use rowlock_proto::ErrorCode;

use super::{Column, Order, OrderList, Target, Ticket};
use crate::money;
use crate::table::{Mapping, shown};
use crate::unread::mentions;

/// The fields that name the price's column, and also say what its amounts are for.
pub(super) const FIELDS: [(&str, Basis); 3] =
    [("unitprice", Basis::Ticket), ("total", Basis::Line), ("ordertotal", Basis::Order)];

const PRICE: &str = "price|preis|prix|precio|prezzo|prijs";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Basis {
    Ticket,
    Line,
    Order,
    /// A header such as `Amount`.
    TicketOrLine,
    /// A header such as `Total`.
    LineOrOrder,
    /// A header such as `Amount paid`.
    Any,
}

impl Basis {
    pub(super) fn of(column: &Column, mapping: &Mapping, headers: &StringRecord) -> Self {
        if let Some((_, stated)) = FIELDS.iter().find(|(field, _)| mapping.names_column(field)) {
            return *stated;
        }
        let has = |words| mentions(&column.header, words);
        let is_total = has("total|totaal|sum|summe|gesamt|sales|revenue|umsatz");
        let is_price = has(PRICE);
        // Eventbrite's `Total Paid` is what was paid for one attendee.
        let is_by_attendee = headers.iter().any(|it| mentions(it, "attendee|teilnehmer"))
            && has("totalpaid|gesamtzahlungsbetrag");
        if has(
            "each|unit|unitprice|perticket|perseat|perperson|einzel|stückpreis|proticket|prokarte",
        ) {
            Self::Ticket
        } else if has("line|linetotal|item|position") || is_by_attendee {
            if is_price && !is_total && !has("line") { Self::Ticket } else { Self::Line }
        } else if has("order|booking|bestell|auftrag|invoice|rechnung|grand") {
            if is_price && !is_total { Self::Any } else { Self::Order }
        } else if is_total {
            Self::LineOrOrder
        } else if !is_price && has("paid|amountpaid|bezahlt|gezahlt") {
            Self::Any
        } else if is_price && !has("paid|pricepaid") {
            Self::Ticket
        } else {
            Self::TicketOrLine
        }
    }

    pub(super) const fn is_total(self) -> bool {
        matches!(self, Self::Line | Self::Order | Self::LineOrOrder)
    }
}

fn divide(total: u64, tickets: &mut [Ticket]) {
    let count = tickets.len() as u64;
    for (at, ticket) in (0..).zip(tickets) {
        ticket.price = total / count + u64::from(at < total % count);
    }
}

pub(super) struct Amounts<'a> {
    pub(super) basis: Basis,
    pub(super) column: Column,
    /// True if the mapping names the column as `price`.
    pub(super) is_mapped: bool,
    pub(super) currency: &'a str,
    pub(super) target: Option<&'a Target>,
    /// Indexes of the orders of which a line was left out.
    pub(super) partial: BTreeSet<usize>,
}

/// A line, and what is wrong with it.
type Refusal = (u64, String);

impl Amounts<'_> {
    /// Sets the price of each ticket, which until then is the amount of its line.
    pub(super) fn apply(&self, list: &mut OrderList) {
        let mut orders = std::mem::take(&mut list.orders);
        let mut assumptions = BTreeSet::new();
        let is_total = self.has_line_totals(&orders);
        for (at, order) in orders.iter_mut().enumerate().filter(|(_, it)| !it.tickets.is_empty()) {
            let priced = if self.basis == Basis::Order {
                self.price_order(&mut order.tickets, self.partial.contains(&at))
            } else {
                self.price_lines(&mut order.tickets, is_total, &mut assumptions)
            };
            if let Err((line, reason)) = priced {
                list.refuse(line, "price", ErrorCode::Invalid, reason);
                order.has_problem = true;
            }
        }
        list.orders = orders;
        if self.basis == Basis::Order {
            list.notes.push(format!(
                "{} is read as the total of an order, and divided evenly among its tickets.",
                self.column
            ));
        }
        for (read_as, other, field) in assumptions {
            let Self { column, .. } = self;
            let text = format!(
                "{column} is read as {read_as}. If it is {other}, map {field}={}.",
                shown(&column.header)
            );
            if matches!(self.basis, Basis::Ticket | Basis::Line) {
                list.notes.push(text)
            } else {
                list.warn(text)
            }
        }
    }

    /// Returns true if a line's amount is for all its tickets together, and `None` if the file leaves that open.
    ///
    /// Earlier releases took every amount for the price of one ticket. Under an unclear header that reading stays, unless
    /// the amounts speak against it, or are unlike the event's prices and nothing in the file explains them.
    fn has_line_totals(&self, orders: &[Order]) -> Option<bool> {
        if !matches!(self.basis, Basis::TicketOrLine | Basis::Any) {
            return Some(self.basis.is_total());
        }
        let lines = orders.iter().flat_map(|it| it.tickets.chunk_by(|a, b| a.line == b.line));
        let lines = lines.map(|it| (&it[0], it.len() as u64)).filter(|it| it.0.price > 0);
        // The price of one ticket under a reading. The right one gives the same prices for lines of different sizes.
        let unit = |it: &Ticket, count: u64, is_total: bool| {
            let price = if is_total { it.price / count } else { it.price };
            (is_total, it.place.category, price)
        };
        let mut counts: BTreeMap<_, BTreeSet<u64>> = BTreeMap::new();
        for (ticket, count) in lines.clone() {
            for is_total in [false, true] {
                counts.entry(unit(ticket, count, is_total)).or_default().insert(count);
            }
        }
        let is_called_price = mentions(&self.column.header, PRICE)
            || (self.is_mapped && self.basis == Basis::TicketOrLine);
        let [mut for_each, mut for_total, mut is_above_list, mut is_near_list] = [false; 4];
        for (ticket, count) in lines.filter(|it| it.1 > 1) {
            let listed = self.list_price(ticket);
            let [fits_each, fits_total] = [false, true].map(|is_total| {
                let key @ (.., price) = unit(ticket, count, is_total);
                listed == Some(price) || (counts[&key].len() > 1 && !(is_total && is_called_price))
            });
            // Fees and taxes don't add half to a price.
            let is_too_high =
                listed.is_some_and(|it| it > 0 && ticket.price >= it.saturating_add(it / 2));
            for_each |= fits_each && !fits_total;
            for_total |= !fits_each && (fits_total || (is_too_high && !is_called_price));
            is_above_list |= listed.is_some_and(|it| ticket.price > it);
            is_near_list |= listed.is_none_or(|it| ticket.price >= it / 2);
        }
        match (for_each, for_total) {
            (false, true) => Some(true),
            (true, false) => Some(false),
            (false, false) => {
                (is_called_price || (is_near_list && !is_above_list)).then_some(false)
            }
            (true, true) => is_called_price.then_some(false),
        }
    }

    fn price_order(&self, tickets: &mut [Ticket], is_partial: bool) -> Result<(), Refusal> {
        // The total is repeated on each line, or stands on only one.
        let mut filled = tickets.iter().filter(|it| it.price > 0);
        let Some(&Ticket { line, price, .. }) = filled.next() else { return Ok(()) };
        if let Some(other) = filled.find(|it| it.price != price) {
            let header = shown(&self.column.header);
            return Err((
                other.line,
                format!(
                    "line {line} has another total for this order; correct it, or map total={header} if each line has its own"
                ),
            ));
        }
        if is_partial {
            return Err((line, "the order's total may include lines that are left out; export the price of each ticket".to_owned()));
        }
        divide(price, tickets);
        Ok(())
    }

    fn price_lines(
        &self,
        tickets: &mut [Ticket],
        is_total: Option<bool>,
        assumptions: &mut BTreeSet<(&'static str, &'static str, &'static str)>,
    ) -> Result<(), Refusal> {
        const EACH: &str = "the price of one ticket";
        const LINE: &str = "the total of its line";
        let (header, amount) = (shown(&self.column.header), |it| money::format(it, self.currency));
        if let [first, .., last] = &*tickets
            && matches!(self.basis, Basis::LineOrOrder | Basis::Any)
            && first.line != last.line
            && tickets.iter().all(|it| it.price == first.price && it.price > 0)
        {
            if self.column.is_inferred && self.list_price(first) != Some(first.price) {
                return Err((
                    last.line,
                    format!(
                        "each line of this order has {}; map total={header} if that is for the line, or ordertotal={header} if it is for the whole order",
                        amount(first.price)
                    ),
                ));
            }
            let read_as = if is_total == Some(true) { LINE } else { EACH };
            assumptions.insert((read_as, "the order's total, repeated on each line", "ordertotal"));
        }
        for line in tickets
            .chunk_by_mut(|a, b| a.line == b.line)
            .filter(|it| it.len() > 1 && it[0].price > 0)
        {
            let (price, count) = (line[0].price, line.len());
            let Some(is_total) = is_total else {
                let reason = format!(
                    "{} may be for each of the {count} tickets or for all together; map unitprice={header} or total={header}",
                    amount(price)
                );
                return Err((line[0].line, reason));
            };
            if is_total {
                divide(price, line);
            }
            assumptions.insert(if is_total {
                (LINE, EACH, "unitprice")
            } else {
                (EACH, LINE, "total")
            });
        }
        Ok(())
    }

    /// Returns the event's own price for a ticket's place.
    fn list_price(&self, ticket: &Ticket) -> Option<u64> {
        self.target?.prices.get(usize::from(ticket.place.category)).copied()
    }
}

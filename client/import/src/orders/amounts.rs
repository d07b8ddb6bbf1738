//! Turns the amounts of an order list into the prices of its tickets.
//!
//! `basis` decides what an amount is for. A guess gets a warning, and totals are divided so that they add up exactly.

use std::collections::BTreeSet;

use rowlock_proto::ErrorCode;

use super::basis::{Basis, Evidence};
use super::{Column, OrderList, Target, Ticket};
use crate::money;
use crate::table::shown;

const EACH: &str = "the price of one ticket";
const LINE: &str = "the total of its line";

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
    /// True if an order has its amount on only some of its lines.
    pub(super) has_blanks: bool,
    pub(super) currency: &'a str,
    pub(super) target: Option<&'a Target>,
    /// Indexes of the orders of which a line was left out.
    pub(super) partial: BTreeSet<usize>,
}

/// A line, and what is wrong with it.
type Refusal = (u64, String);

impl Amounts<'_> {
    /// Sets the price of each ticket, which until then is the amount of its line.
    pub(super) fn apply(mut self, list: &mut OrderList) {
        let mut orders = std::mem::take(&mut list.orders);
        let evidence = Evidence {
            header: &self.column.header,
            is_mapped: self.is_mapped,
            has_blanks: self.has_blanks,
            orders: &orders,
            target: self.target,
        };
        self.basis = evidence.correct(self.basis);
        let is_total = evidence.has_line_totals(self.basis);

        let mut assumptions = BTreeSet::new();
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

        if self.basis == Basis::Order && self.is_mapped {
            assumptions.insert(("the total of an order", EACH, "unitprice"));
        } else if self.basis == Basis::Order {
            list.notes.push(format!(
                "{} is read as the total of an order, and divided evenly among its tickets.",
                self.column
            ));
        }
        for (read_as, other, field) in assumptions {
            let column = &self.column;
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
        let (header, amount) = (shown(&self.column.header), |it| money::format(it, self.currency));
        if let [first, .., last] = &*tickets
            && matches!(self.basis, Basis::LineOrOrder | Basis::Any)
            && first.line != last.line
            && tickets.iter().all(|it| it.price == first.price && it.price > 0)
        {
            let list_price = self.target.and_then(|target| target.list_price(first));
            if self.column.is_inferred && list_price != Some(first.price) {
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
}

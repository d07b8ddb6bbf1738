//! Decides whether the amounts of an order list are for one ticket, one line or one order.
//!
//! `unitprice=`, `total=` and `ordertotal=` state it. Otherwise the header suggests it, and the amounts of the whole
//! file confirm or correct that. A column that is mapped as `price=` leans towards one ticket.

use std::collections::{BTreeMap, BTreeSet};

use csv::StringRecord;

use super::{Order, Target, Ticket};
use crate::table::{Mapping, is_among, plain};
use crate::unread::mentions;

/// The fields that name the price's column, and also say what its amounts are for.
pub(super) const FIELDS: [(&str, Basis); 3] =
    [("unitprice", Basis::Ticket), ("total", Basis::Line), ("ordertotal", Basis::Order)];

const PRICE: &str = "price|preis|prix|precio|prezzo|prijs";
const EACH: &str =
    "each|unit|unitprice|perticket|perseat|perperson|einzel|stückpreis|proticket|prokarte";
const TOTAL: &str = "total|totaal|sum|summe|gesamt";
const REVENUE: &str = "sales|revenue|umsatz";
const LINE: &str = "line|linetotal";
const ORDER: &str = "order|booking|bestell|auftrag|invoice|rechnung|grand";
/// Words after which a header lists the parts of its amount.
const INCLUDING: &str =
    "inc|incl|including|includes|with|plus|excl|excluding|after|inkl|inklusive|mit|zzgl";
const SURCHARGE: &str = "fee|fees|charge|charges|tax";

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
    /// Returns what the mapping states, or else what the header suggests.
    pub(super) fn of(header: &str, mapping: &Mapping, headers: &StringRecord) -> Self {
        if let Some((_, stated)) = FIELDS.iter().find(|(field, _)| mapping.names_column(field)) {
            return *stated;
        }

        let has = |words| mentions(header, words);
        let is_total = has(TOTAL) || has(REVENUE);
        let is_price = has(PRICE);
        // Eventbrite's `Total Paid` is what was paid for one attendee.
        let is_by_attendee = headers.iter().any(|other| mentions(other, "attendee|teilnehmer"))
            && has("totalpaid|gesamtzahlungsbetrag");

        if has(EACH) {
            Self::Ticket
        } else if has(LINE) || has("item|position") || is_by_attendee {
            if is_price && !is_total && !has("line") { Self::Ticket } else { Self::Line }
        } else if has(ORDER) {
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

/// Returns the words that name the amount itself: `amount` for `Amount incl. booking fee`.
fn subject_of(header: &str) -> String {
    let words = header.split(|letter: char| !letter.is_alphanumeric()).map(plain);
    let mut subject = Vec::new();
    for word in words.filter(|word| !word.is_empty()) {
        if is_among(INCLUDING, &word) {
            break;
        } else if is_among(SURCHARGE, &word) {
            subject.pop_if(|kind: &mut String| mentions(kind, ORDER) || mentions(kind, REVENUE));
        } else {
            subject.push(word);
        }
    }
    subject.join(" ")
}

/// An amount that stands beside several tickets, compared with the event's prices and the rest of the file.
struct Sample {
    amount: u64,
    /// The amount divided among the tickets.
    share: u64,
    /// The tickets' average price in the event.
    list_price: Option<u64>,
    /// True if the file has the same amount beside another number of such tickets.
    amount_recurs: bool,
    /// Likewise for the share.
    share_recurs: bool,
}

impl Sample {
    fn fits_one_ticket(&self) -> bool {
        self.list_price == Some(self.amount) || self.amount_recurs
    }

    fn fits_total(&self) -> bool {
        self.list_price == Some(self.share) || self.share_recurs
    }

    fn reaches_percent_of_list(&self, percent: u64) -> bool {
        self.list_price
            .is_some_and(|price| price > 0 && self.amount >= price.saturating_mul(percent) / 100)
    }
}

// Amounts in percent of the list price.
/// Usual fees and taxes stay below this.
const WITH_FEES_PERCENT: u64 = 120;
/// From here on, an amount is nearer to the price of two tickets than to that of one.
const LIKELY_TOTAL_PERCENT: u64 = 150;
/// Only this overrules a mapping.
const CLEAR_TOTAL_PERCENT: u64 = 200;

/// A file whose tickets still have the amounts of their lines as prices.
pub(super) struct Evidence<'a> {
    pub(super) header: &'a str,
    /// True if the mapping names the column as `price`.
    pub(super) is_mapped: bool,
    /// True if an order has its amount on only some of its lines.
    pub(super) has_blanks: bool,
    pub(super) orders: &'a [Order],
    pub(super) target: Option<&'a Target>,
}

impl Evidence<'_> {
    /// Returns the basis to use. A mapped header may have a word such as `booking` or `sales` without being a total.
    pub(super) fn correct(&self, suggested: Basis) -> Basis {
        if !self.is_mapped || !suggested.is_total() {
            return suggested;
        }

        let subject = subject_of(self.header);
        let has = |words| mentions(&subject, words);
        let names_total = has(TOTAL) || (has(REVENUE) && !has(PRICE));
        if has(LINE)
            || (suggested == Basis::Order && self.has_order_totals(has(ORDER), names_total))
        {
            return suggested;
        }

        // A `Total` may also be the sum of one ticket's price and fees.
        let is_one_ticket = |line: &Sample| {
            let is_list_with_fees = line.reaches_percent_of_list(100)
                && !line.reaches_percent_of_list(WITH_FEES_PERCENT);
            (line.fits_one_ticket() || is_list_with_fees) && !line.fits_total()
        };
        let lines = self.lines();
        if !names_total || (!lines.is_empty() && lines.iter().all(is_one_ticket)) {
            Basis::Any
        } else if suggested == Basis::Order {
            Basis::LineOrOrder
        } else {
            suggested
        }
    }

    fn has_order_totals(&self, names_order: bool, names_total: bool) -> bool {
        let has_two_amounts = |order: &Order| {
            let amounts = order.tickets.iter().map(|ticket| ticket.price);
            BTreeSet::from_iter(amounts.filter(|&amount| amount > 0)).len() > 1
        };
        if self.has_blanks {
            return true;
        }

        let orders = self.orders.iter().filter(|order| !has_two_amounts(order));
        let orders = self.samples(orders.map(|order| &order.tickets[..]));
        let for_ticket = orders.iter().any(|order| order.fits_one_ticket() && !order.fits_total());
        let for_total = orders.iter().any(|order| order.fits_total() && !order.fits_one_ticket());
        if for_total && !for_ticket {
            return true;
        }
        if self.orders.iter().any(has_two_amounts) {
            return false;
        }

        let may_be_total = |order: &Sample| {
            !order.fits_one_ticket()
                && (order.list_price.is_none() || order.reaches_percent_of_list(WITH_FEES_PERCENT))
        };
        match (names_order, names_total) {
            (true, true) => true,
            (false, false) => false,
            (true, false) | (false, true) => orders.iter().any(may_be_total),
        }
    }

    /// Returns true if a line's amount is for all its tickets together, and `None` if the lines contradict each other.
    /// Under an unclear header it is for one ticket, unless the amounts speak against that.
    pub(super) fn has_line_totals(&self, basis: Basis) -> Option<bool> {
        if !matches!(basis, Basis::TicketOrLine | Basis::Any) {
            return Some(basis.is_total());
        }

        let is_called_price =
            mentions(self.header, PRICE) || (self.is_mapped && basis == Basis::TicketOrLine);
        let total_percent = if self.is_mapped { CLEAR_TOTAL_PERCENT } else { LIKELY_TOTAL_PERCENT };

        let (mut for_ticket, mut for_total) = (false, false);
        let mut has_exact_total = false;
        for mut line in self.lines() {
            // Among prices, one that is twice another is a full price beside a concession.
            line.share_recurs &= !is_called_price;
            let is_too_high = !is_called_price && line.reaches_percent_of_list(total_percent);
            for_ticket |= line.fits_one_ticket() && !line.fits_total();
            for_total |= !line.fits_one_ticket() && (line.fits_total() || is_too_high);
            has_exact_total |= !line.fits_one_ticket() && line.fits_total();
        }

        if for_ticket && for_total {
            // A mapping outweighs an amount that is merely high, but not a multiple of a known price.
            return (is_called_price || (self.is_mapped && !has_exact_total)).then_some(false);
        }
        Some(for_total)
    }

    fn lines(&self) -> Vec<Sample> {
        let orders = self.orders.iter();
        self.samples(orders.flat_map(|order| order.tickets.chunk_by(|a, b| a.line == b.line)))
    }

    /// Returns a sample for each group of several tickets that is not free.
    fn samples<'t>(&self, groups: impl Iterator<Item = &'t [Ticket]>) -> Vec<Sample> {
        let groups = Vec::from_iter(groups.filter_map(|tickets| {
            let paid = tickets.iter().find(|ticket| ticket.price > 0)?;
            Some((tickets, tickets.len() as u64, paid.place.category, paid.price))
        }));

        // The right reading gives the same price of a ticket for groups of different sizes.
        let mut sizes_by_amount: BTreeMap<_, BTreeSet<u64>> = BTreeMap::new();
        let mut sizes_by_share: BTreeMap<_, BTreeSet<u64>> = BTreeMap::new();
        for &(_, size, category, amount) in &groups {
            sizes_by_amount.entry((category, amount)).or_default().insert(size);
            sizes_by_share.entry((category, amount / size)).or_default().insert(size);
        }

        let several = groups.into_iter().filter(|&(_, size, ..)| size > 1);
        let samples = several.map(|(tickets, size, category, amount)| {
            let list_total = tickets
                .iter()
                .try_fold(0_u64, |sum, ticket| sum.checked_add(self.target?.list_price(ticket)?));
            Sample {
                amount,
                share: amount / size,
                list_price: list_total.map(|total| total / size),
                amount_recurs: sizes_by_amount[&(category, amount)].len() > 1,
                share_recurs: sizes_by_share[&(category, amount / size)].len() > 1,
            }
        });
        samples.collect()
    }
}

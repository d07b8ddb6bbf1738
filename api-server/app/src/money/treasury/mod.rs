//! The treasurer's report: the money of many events in one period, by tender, rate of tax, ticket type, event and day.
//!
//! ```text
//!   events.rs --each event's bookings, a page at a time--> movements.rs --> Report
//! ```
//!
//! Invariants:
//! - A payment, refund or chargeback counts on its own day, so adjacent periods add up to the longer one.
//! - In each currency, the amounts of every table add up to the total.
//! - Amounts and taxes are those of the receipts and credit notes, and desk tenders those of the shifts.
//! - Money that a move carries is taken off the sales of one event and added to those of another, in its first tender.
//! - Memory grows with the rows of the report, not with the bookings.

pub mod events;
mod movements;
pub mod unmatched;

use std::collections::{BTreeMap, BTreeSet};

use api_base::problem::Problem;
use api_base::time;
use rowlock_client::buyers::Order as StoredOrder;
use rowlock_client::types::EventId;

use self::events::EventSummary;
pub use self::movements::Means;
use self::movements::Posting;
use crate::app::App;

const PAGE_BOOKINGS: u32 = 1_000;
const HOUR_MS: u64 = 3_600_000;

/// The days that a report covers, such as `2027-03-01`. Both ends are included, and either may be open.
#[derive(Clone, Debug, Default)]
pub struct Period {
    pub from: Option<String>,
    pub to: Option<String>,
    pub time_zone: String,
}

impl Period {
    /// Returns the day of a time, if it lies in the period.
    pub fn day_of(&self, at_ms: u64) -> Option<String> {
        let day = time::day(at_ms, &self.time_zone);
        let is_inside = self.from.as_ref().is_none_or(|from| *from <= day)
            && self.to.as_ref().is_none_or(|to| day <= *to);
        is_inside.then_some(day)
    }

    /// False if the event is known to have no movement in the period.
    fn may_cover(&self, event: &EventSummary) -> bool {
        let Some(hours) = &event.active_hours_ms else {
            return !self.ends_before(event.created_ms);
        };
        let earlier = hours.partition_point(|start_ms| self.begins_after(start_ms + HOUR_MS - 1));
        hours.get(earlier).is_some_and(|&start_ms| !self.ends_before(start_ms))
    }

    fn begins_after(&self, at_ms: u64) -> bool {
        self.from.as_ref().is_some_and(|from| *from > time::day(at_ms, &self.time_zone))
    }

    fn ends_before(&self, at_ms: u64) -> bool {
        self.to.as_ref().is_some_and(|to| *to < time::day(at_ms, &self.time_zone))
    }
}

/// One row of a table. Amounts are in minor units, and include their taxes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Line {
    /// Tickets that were sold and returned, without those of guests.
    pub sold: i64,
    pub returned: i64,
    /// Complimentary tickets that were issued, less those that were withdrawn.
    pub guests: i64,
    pub sales: i128,
    pub refunds: i128,
    /// Chargebacks, less those that were reversed.
    pub chargebacks: i128,
    pub sales_tax: i128,
    pub refunds_tax: i128,
    /// Money that moves have carried. `sales` includes the first, and is net of the second.
    pub moved_in: i128,
    pub moved_out: i128,
}

impl Line {
    fn add(&mut self, other: &Self) {
        self.sold += other.sold;
        self.returned += other.returned;
        self.guests += other.guests;
        self.sales += other.sales;
        self.refunds += other.refunds;
        self.chargebacks += other.chargebacks;
        self.sales_tax += other.sales_tax;
        self.refunds_tax += other.refunds_tax;
        self.moved_in += other.moved_in;
        self.moved_out += other.moved_out;
    }

    pub const fn total(&self) -> i128 {
        self.sales - self.refunds - self.chargebacks
    }

    /// Returns the tax in the total.
    pub const fn tax(&self) -> i128 {
        self.sales_tax - self.refunds_tax
    }
}

/// A row of the table of taxes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum TaxGroup {
    /// A rate in thousandths of a percent, and its name.
    Rate(u32, String),
    /// Amounts to which no rate applies, such as return fees, cash rounding and chargebacks.
    Untaxed,
    /// Takes back what several rates count, so that the rows add up.
    Overlap,
    /// Orders that another system has sold and taxed.
    Imported,
}

/// The report's tables for one currency.
#[derive(Debug, Default)]
pub struct Tables {
    pub total: Line,
    pub tenders: BTreeMap<Means, Line>,
    pub taxes: BTreeMap<TaxGroup, Line>,
    /// The name is empty for events without ticket types.
    pub ticket_types: BTreeMap<String, Line>,
    /// Keyed by date and id.
    pub events: BTreeMap<(u64, EventId), Line>,
    pub days: BTreeMap<String, Line>,
}

fn add_to<K: Ord>(table: &mut BTreeMap<K, Line>, key: K, line: &Line) {
    if *line != Line::default() {
        table.entry(key).or_default().add(line);
    }
}

impl Tables {
    fn add_booking(
        &mut self,
        event: &EventSummary,
        StoredOrder { booking, ledger, .. }: &StoredOrder,
        movements: &[Posting<'_>],
        period: &Period,
    ) {
        for movement in movements {
            let Some(day) = period.day_of(movement.at_ms) else { continue };
            let (kind, amount) = (movement.kind, i128::from(movement.amount()));
            for &(means, part) in &movement.tenders {
                add_to(&mut self.tenders, means, &kind.line(part.into(), 0));
            }
            let (mut whole, mut untaxed) = (Line::default(), amount);
            for ((rate, name), &(gross, tax)) in &movement.taxes {
                let [gross, tax] = [gross, tax].map(i128::from);
                let group = TaxGroup::Rate(*rate, name.clone());
                add_to(&mut self.taxes, group, &kind.line(gross, tax));
                whole.add(&kind.line(0, tax));
                untaxed -= gross;
            }
            let rest = if booking.old_order_number().is_some() {
                TaxGroup::Imported
            } else if ledger.tax_overlap != 0 {
                TaxGroup::Overlap
            } else {
                TaxGroup::Untaxed
            };
            add_to(&mut self.taxes, rest, &kind.line(untaxed, 0));
            for (name, line) in movement.by_ticket_type(booking) {
                add_to(&mut self.ticket_types, name.to_owned(), &line);
                whole.add(&line);
            }
            self.total.add(&whole);
            add_to(&mut self.events, (event.date_ms, event.id), &whole);
            add_to(&mut self.days, day, &whole);
        }
    }
}

/// Returns the tables for each currency in which something happened in the period.
pub async fn report(
    app: &App,
    events: &[EventSummary],
    period: &Period,
) -> Result<BTreeMap<String, Tables>, Problem> {
    let mut report = BTreeMap::<String, Tables>::new();
    for event in events.iter().filter(|event| period.may_cover(event)) {
        let tables = report.entry(event.currency.clone()).or_default();
        let mut after = 0;
        let mut hours = BTreeSet::new();
        loop {
            let page = app.inventory.orders(event.id, after, PAGE_BOOKINGS).await?;
            for item @ StoredOrder { booking, ledger, .. } in &page.value.items {
                after = after.max(booking.id.locator().seq());
                let movements = movements::of(app, booking, ledger).await?;
                hours.extend(movements.iter().map(|it| it.at_ms - it.at_ms % HOUR_MS));
                tables.add_booking(event, item, &movements, period);
            }
            if !page.value.more || page.value.items.is_empty() {
                break;
            }
        }
        let summary =
            EventSummary { active_hours_ms: Some(hours.into_iter().collect()), ..event.clone() };
        app.report_index.with(app.inventory.shard_of(event.id.slot()), |it| it.store(summary));
    }
    report.retain(|_, tables| !tables.days.is_empty());
    for tables in report.values_mut() {
        // A chargeback, the refund that it replaced, and their reversal cancel out here.
        tables.taxes.retain(|_, line| *line != Line::default());
    }
    Ok(report)
}

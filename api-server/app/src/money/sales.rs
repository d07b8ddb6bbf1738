//! Sales reports by event, day, channel, category of seats, ticket type, or rate of tax.
//!
//! Money is what was really moved, as the cluster records it for each booking: charges by providers and payments at
//! the desk, refunds that were decided, and chargebacks. So the sums are those of the event (`GET
//! /events/{id}/money`). Tickets are those that are valid now. By day, a booking counts on the day of its sale, a
//! refund or chargeback on the day on which it came, by the clock of the venue. By category and by ticket type, a
//! booking's money is split by the value of its places, with their discounts, fees and taxes. By rate of tax, money is
//! the price of the bookings that are sold now; untaxed amounts and return fees have a line without a name.
//!
//! Except by tax, the rows add up to the total. In rows by category and ticket type, releases have
//! published the price of the places that are still sold as `gross`, so all income is named `income` there.

use std::collections::BTreeMap;

use api_base::money::{decimal, signed};
use api_base::problem::Problem;
use api_base::time;
use api_domain::movements::{self, Category, Movement, Totals};
use api_domain::moves::{moved_from, moved_to};
use api_domain::places::places;
use api_domain::ticket::Ticket;
use rowlock_client::ledger::Ledger;
use rowlock_client::types::{Booking, BookingState, Event};

use crate::access::{self, Permission};
use crate::app::{Call, Unchecked};
use crate::layout::Layout;
use crate::money::csv::Csv;

const PAGE_BOOKINGS: u32 = 1_000;

/// Grouping of a report's rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GroupBy {
    Event,
    Day,
    Channel,
    Category,
    TicketType,
    Tax,
}

/// A rate of tax: its name, thousandths of a percent, and whether prices include it.
pub type Rate = (String, u32, bool);

/// Name of the negative line that takes back what several rates count, so that the lines add up.
const OVERLAP_NAME: &str = "(taxed more than once)";
/// Name of the line for orders that another system has sold and taxed.
const IMPORTED_NAME: &str = "(imported)";

/// Amount paid at a rate, including the tax, and the tax.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Taxed {
    pub gross: i128,
    pub tax: i128,
}

/// Amounts in minor units.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Sums {
    /// Number of bookings that were sold, including those refunded later.
    pub bookings: u64,
    pub complimentary: u64,
    pub tickets: u64,
    /// All income.
    pub gross: u64,
    /// Amount paid for the places that are still sold. Only rows by category or ticket type have it.
    pub still_sold: u64,
    /// Price of those places before discounts, fees and added taxes, unless their booking paid nothing.
    pub list_price: u64,
    pub refunded: u64,
    /// Chargebacks that were not reversed.
    pub charged_back: u64,
    /// Fees that were withheld from the refunds of returned places. They are part of `net`.
    pub return_fees: u64,
    /// Amount that another system took for imported orders. It is part of `gross`.
    pub imported: u64,
    /// Money that moves have carried. `gross` includes the first, and is net of the second.
    pub moved_in: u64,
    pub moved_out: u64,
}

impl Sums {
    fn add(&mut self, other: Self) {
        self.bookings += other.bookings;
        self.complimentary += other.complimentary;
        self.tickets += other.tickets;
        self.gross += other.gross;
        self.still_sold += other.still_sold;
        self.list_price += other.list_price;
        self.refunded += other.refunded;
        self.charged_back += other.charged_back;
        self.return_fees += other.return_fees;
        self.imported += other.imported;
        self.moved_in += other.moved_in;
        self.moved_out += other.moved_out;
    }

    /// Adds a part of a movement. The movements of a booking must come in their order.
    fn add_movement(&mut self, movement: Movement<'_>, ledger: &Ledger, amount: u64) {
        match movement {
            Movement::Payment(payment) => {
                self.gross += amount;
                self.moved_in += if payment.is_carried(ledger) { amount } else { 0 };
            }
            Movement::Refund(refund) if refund.is_carried(ledger) => {
                self.gross -= amount;
                self.moved_out += amount;
            }
            Movement::Refund(_) => self.refunded += amount,
            Movement::Chargeback(_) => self.charged_back += amount,
            Movement::Reversal { .. } => self.charged_back -= amount,
            Movement::LatePayment { .. } => {
                self.gross += amount;
                self.refunded += amount;
            }
        }
    }

    /// Returns the net revenue. It can be negative, since a day's refunds may be for earlier sales.
    pub fn net(&self) -> i128 {
        i128::from(self.gross) - i128::from(self.refunded) - i128::from(self.charged_back)
    }
}

/// Sales report of one event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Report {
    pub event: String,
    pub name: String,
    pub currency: String,
    /// Sums by name, in order; a report by event or tax has one row, with the event's id.
    pub rows: Vec<(String, Sums)>,
    pub total: Sums,
    pub taxes: Vec<(Rate, Taxed)>,
}

/// Builds a report from bookings that are added one at a time.
#[derive(Debug)]
pub struct ReportBuilder<'a> {
    event: &'a Event,
    layout: &'a Layout,
    by: GroupBy,
    rows: BTreeMap<String, Sums>,
    total: Sums,
    taxes: BTreeMap<Rate, Taxed>,
}

impl<'a> ReportBuilder<'a> {
    pub fn new(event: &'a Event, layout: &'a Layout, by: GroupBy) -> Self {
        let (rows, taxes) = (BTreeMap::new(), BTreeMap::new());
        Self { event, layout, by, rows, total: Sums::default(), taxes }
    }

    pub fn add(&mut self, booking: &Booking, ledger: &Ledger) {
        let its = booking_sums(booking, ledger);
        if its == Sums::default() {
            return;
        }
        self.total.add(its);
        self.add_taxes(booking, ledger, its);
        match self.by {
            GroupBy::Event | GroupBy::Tax => {}
            GroupBy::Channel => self.row_mut(booking.extras.channel.clone()).add(its),
            // The booking was charged but never sold: its income and refund count on the same day, and cancel out.
            GroupBy::Day if its.bookings == 0 => {
                self.row_mut(self.day(booking.created_ms)).add(its)
            }
            GroupBy::Day => {
                let sold = Sums { refunded: 0, charged_back: 0, ..its };
                self.row_mut(self.day(booking.confirmed_ms)).add(sold);
                for refund in movements::refunds(booking).filter(|it| !it.is_carried(ledger)) {
                    self.row_mut(self.day(refund.decided_ms)).refunded += refund.amount;
                }
                for taken in movements::standing_chargebacks(booking) {
                    self.row_mut(self.day(taken.at_ms)).charged_back += taken.order.amount;
                }
            }
            GroupBy::Category | GroupBy::TicketType => self.add_by_place(booking, ledger, its),
        }
    }

    /// Splits the money of a booking among the categories or ticket types of its places.
    fn add_by_place(&mut self, booking: &Booking, ledger: &Ledger, its: Sums) {
        let Self { layout, by, .. } = *self;
        let name = |category, ticket_type| match category {
            _ if by == GroupBy::TicketType => ticket_type,
            Category::Index(index) => layout.category_name(index),
            Category::Of(place) => {
                layout.category_of(place).map_or("", |it| layout.category_name(it))
            }
        };
        let mut rows = BTreeMap::<&str, Sums>::new();
        for place in places(booking).filter(|_| booking.state == BookingState::Confirmed) {
            let row = rows.entry(name(Category::Of(place.kind), place.ticket_type)).or_default();
            row.tickets += 1;
            row.list_price += if its.gross == 0 { 0 } else { place.price };
        }
        let parts = movements::breakdown(booking, ledger, &name);
        for entry in parts.entries {
            for (name, amount) in entry.amounts {
                rows.entry(name).or_default().add_movement(entry.movement, ledger, amount);
            }
        }
        let imported =
            movements::share_out(its.imported, rows.iter().map(|(&name, it)| (name, it.gross)));
        for (name, mut sums) in rows {
            [sums.still_sold, sums.return_fees, sums.imported] =
                [&parts.still_sold, &parts.return_fees, &imported]
                    .map(|it| it.get(name).copied().unwrap_or(0));
            if sums != Sums::default() {
                self.row_mut(name.to_owned()).add(sums);
            }
        }
    }

    /// Adds the amounts at each rate that the booking pays for the places it still has, and its return fees.
    fn add_taxes(&mut self, booking: &Booking, ledger: &Ledger, its: Sums) {
        let mut add = |rate: Rate, gross: i128, tax: i128| {
            let sums = self.taxes.entry(rate).or_default();
            (sums.gross, sums.tax) = (sums.gross + gross, sums.tax + tax);
        };
        let mut rest = i128::from(its.return_fees);
        if booking.state == BookingState::Confirmed {
            rest += i128::from(booking.total);
            for line in &booking.extras.taxes {
                add(
                    (line.name.clone(), line.rate, line.included),
                    line.gross.into(),
                    line.tax.into(),
                );
                rest -= i128::from(line.gross);
            }
            if ledger.tax_overlap != 0 {
                add((OVERLAP_NAME.to_owned(), 0, true), -i128::from(ledger.tax_overlap), 0);
                rest += i128::from(ledger.tax_overlap);
            }
        }
        if rest != 0 {
            let name = if its.imported == 0 || its.moved_in != 0 { "" } else { IMPORTED_NAME };
            add((name.to_owned(), 0, true), rest, 0);
        }
    }

    /// Returns the day of `ms` in the time zone of the event's venue.
    fn day(&self, ms: u64) -> String {
        time::day(ms, &self.event.spec.time_zone)
    }

    fn row_mut(&mut self, name: String) -> &mut Sums {
        self.rows.entry(name).or_default()
    }

    pub fn build(self) -> Report {
        let (event, spec) = (self.event.id.to_string(), &self.event.spec);
        let rows = match self.by {
            GroupBy::Event | GroupBy::Tax => vec![(event.clone(), self.total)],
            GroupBy::Day | GroupBy::Channel | GroupBy::Category | GroupBy::TicketType => {
                self.rows.into_iter().collect()
            }
        };
        let (name, currency) = (spec.name.clone(), spec.currency.clone());
        let taxes = self.taxes.into_iter().collect();
        Report { event, name, currency, rows, total: self.total, taxes }
    }
}

/// Returns one booking's contribution to the sums of a report.
fn booking_sums(booking: &Booking, ledger: &Ledger) -> Sums {
    let Totals { paid, imported, refunded, charged_back } = Totals::of(booking);
    let came = moved_from(booking, ledger).map(|it| it.carried).unwrap_or_default();
    let went = moved_to(booking, ledger);
    let moved_out: u64 = went.iter().map(|it| it.carried.total()).sum();
    Sums {
        bookings: booking.state.was_sold().into(),
        complimentary: movements::is_complimentary(booking).into(),
        tickets: Ticket::as_stored(booking).filter(Ticket::is_issued).count() as u64,
        gross: paid - moved_out,
        refunded: refunded - moved_out,
        moved_in: came.total(),
        moved_out,
        charged_back,
        return_fees: movements::return_fees(booking),
        imported: (imported + came.imported)
            .saturating_sub(went.iter().map(|it| it.carried.imported).sum()),
        ..Sums::default()
    }
}

/// Returns a table with a line for each rate of tax.
fn taxes_to_csv(csv: Csv, reports: &[Report]) -> String {
    let mut out = csv
        .header(&["event", "name", "tax_name", "percent", "included", "currency", "gross", "tax"]);
    for report in reports {
        for ((name, rate, included), sums) in &report.taxes {
            let money = |minor| csv.amount(signed(minor, &report.currency));
            out.push_str(&csv.line(&[
                csv.text(&report.event),
                csv.text(&report.name),
                csv.text(name),
                csv.amount(api_base::money::rate(*rate)),
                included.to_string(),
                report.currency.clone(),
                money(sums.gross),
                money(sums.tax),
            ]));
        }
    }
    out
}

/// Returns all reports as one table, with a header line.
pub fn to_csv(csv: Csv, reports: &[Report], by: GroupBy) -> String {
    let by_place = matches!(by, GroupBy::Category | GroupBy::TicketType);
    let mut names = vec!["event", "name"];
    match by {
        GroupBy::Event => {}
        GroupBy::Day => names.push("day"),
        GroupBy::Channel => names.push("channel"),
        GroupBy::Category => names.push("category"),
        GroupBy::TicketType => names.push("ticket_type"),
        GroupBy::Tax => return taxes_to_csv(csv, reports),
    }
    names.push("currency");
    if !by_place {
        names.extend(["bookings", "complimentary"]);
    }
    names.extend(["tickets", "gross"]);
    names.extend(by_place.then_some("income"));
    names.extend(["refunded", "charged_back", "net", "return_fees"]);
    let has_imports = reports.iter().any(|report| report.total.imported != 0);
    names.extend(has_imports.then_some("imported"));
    names.extend(by_place.then_some("list_price"));
    let has_moves = reports.iter().any(|it| it.total.moved_in != 0 || it.total.moved_out != 0);
    if has_moves {
        names.extend(["moved_in", "moved_out"]);
    }
    let mut out = csv.header(&names);
    for report in reports {
        for (name, sums) in &report.rows {
            let money = |minor| csv.amount(decimal(minor, &report.currency));
            let mut cells = vec![csv.text(&report.event), csv.text(&report.name)];
            if by != GroupBy::Event {
                cells.push(csv.text(name));
            }
            cells.push(report.currency.clone());
            if !by_place {
                cells.extend([sums.bookings.to_string(), sums.complimentary.to_string()]);
            }
            cells.push(sums.tickets.to_string());
            cells.extend(by_place.then(|| money(sums.still_sold)));
            cells.push(money(sums.gross));
            cells.extend([money(sums.refunded), money(sums.charged_back)]);
            let net = csv.amount(signed(sums.net(), &report.currency));
            cells.extend([net, money(sums.return_fees)]);
            cells.extend(has_imports.then(|| money(sums.imported)));
            cells.extend(by_place.then(|| money(sums.list_price)));
            if has_moves {
                cells.extend([sums.moved_in, sums.moved_out].map(money));
            }
            out.push_str(&csv.line(&cells));
        }
    }
    out
}

/// Returns the report of an event, if the caller manages it.
pub async fn report(call: &Call<Unchecked>, id: &str, by: GroupBy) -> Result<Report, Problem> {
    let Call { app, caller, .. } = &call.to_check();
    let event = access::event(app, id, caller, Permission::Manage).await?.value;
    let layout = app.layout_of(&event).await?;
    let mut counter = ReportBuilder::new(&event, &layout, by);
    let mut after = 0;
    loop {
        let page = app.inventory.orders(event.id, after, PAGE_BOOKINGS).await?.value;
        for order in &page.items {
            after = after.max(order.id.locator().seq());
            counter.add(&order.booking, &order.ledger);
        }
        if !page.more || page.items.is_empty() {
            return Ok(counter.build());
        }
    }
}

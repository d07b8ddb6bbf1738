//! The bill of a booking: its places, the discount of a promotion, the fees by name, and the taxes. The lines always
//! add up to the cluster's total.

use api_base::i18n::{decimal, t};
use api_base::money;
use api_domain::movements;
use api_domain::places::{BookedPlace, PlaceKind, places};
use rowlock_client::Client;
use rowlock_client::terms::{Fee, Sum};
use rowlock_client::types::{Booking, Event, EventId, TaxLine, Tender};
use rowlock_proto::currency::{cash_step, steps};

use crate::app::App;
use crate::events::prices::PriceList;
use crate::layout::Layout;
use crate::tickets::printed::Printer;

const WHOLE: u128 = 10_000;

/// Line of a bill that is not a place.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Line {
    pub name: String,
    /// In minor units; negative for deductions.
    pub minor: i128,
}

impl Line {
    pub fn amount(&self, currency: &str) -> String {
        money::display(self.minor, currency)
    }
}

/// A bill as buyers read it, before and after paying. Each ticket has its full price, as on the event's page. If those
/// prices don't lead to the total, tickets have their face values, and fees and taxes have lines of their own.
#[derive(Debug, Default)]
pub struct Bill {
    full_prices: Option<PriceList>,
    /// The lines that lead from the tickets' prices to the total.
    pub lines: Vec<Line>,
    /// The fees and taxes that the tickets' prices include.
    pub included: Vec<Line>,
}

impl Bill {
    pub fn new(booking: &Booking, layout: &Layout, prices: PriceList, fees: &[Fee]) -> Self {
        let priced: Vec<_> = places(booking).map(|place| priced(layout, place)).collect();
        let mut included = included_taxes(booking);
        let Some(lines) = lines_after_full_prices(booking, &prices, &priced) else {
            return Self { full_prices: None, lines: lines(booking, layout, fees), included };
        };
        let charges = charges(booking, layout, fees).into_iter();
        let charges = charges.filter(|it| lines.iter().all(|line| line.name != it.name));
        included.splice(..0, charges.map(|it| Line { name: t!("Includes {0}", it.name), ..it }));
        Self { full_prices: Some(prices), lines, included }
    }

    /// Reads the event's terms, if the booking has fees or added taxes. Without them the bill still adds up.
    pub async fn read(app: &App, event: &Event, booking: &Booking, layout: &Layout) -> Self {
        if needs_terms(booking)
            && let Ok(found) = app.inventory.terms_summary(event.id).await
        {
            let terms = found.value;
            return Self::new(booking, layout, PriceList::of(event, &terms), &terms.fees);
        }
        Self {
            full_prices: None,
            lines: lines(booking, layout, &[]),
            included: included_taxes(booking),
        }
    }

    /// Like [`Self::read`], for the printer's booking. It uses the printer's terms, if there are any.
    pub async fn of_printer(app: &App, printer: &Printer) -> Self {
        let Printer { event, booking, layout, terms, .. } = printer;
        match terms.as_deref() {
            Some(terms) if needs_terms(booking) => {
                Self::new(booking, layout, PriceList::of(event, terms), &terms.fees)
            }
            Some(_) | None => Self::read(app, event, booking, layout).await,
        }
    }

    /// Returns the amount in the line of a place.
    pub fn price_of(&self, layout: &Layout, place: BookedPlace<'_>) -> u64 {
        let full = |prices: &PriceList| prices.without_order_fees(&[priced(layout, place)]);
        self.full_prices.as_ref().map_or(place.price, full)
    }
}

/// True if the booking has fees or added taxes.
fn needs_terms(booking: &Booking) -> bool {
    booking.extras.fees != 0 || booking.extras.taxes.iter().any(|tax| !tax.included)
}

/// Returns the category and the face value of a place.
fn priced(layout: &Layout, place: BookedPlace<'_>) -> (usize, u64) {
    (layout.category_of(place.kind).unwrap_or(0) as usize, place.price)
}

/// Returns the lines that lead from the tickets' prices with fees and taxes to the total. Returns `None` if more than
/// rounding is left over: then a discount has changed fees or taxes, or the event's terms have changed since the hold.
fn lines_after_full_prices(
    booking: &Booking,
    prices: &PriceList,
    places: &[(usize, u64)],
) -> Option<Vec<Line>> {
    let (names, order_fees) = prices.order_fees(places);
    let tickets = places.iter().map(|&place| i128::from(prices.without_order_fees(&[place])));
    let mut lines = vec![Line { name: names.join(", "), minor: order_fees.into() }];
    lines.extend(discount_line(booking));
    let sum: i128 = tickets.chain(lines.iter().map(|line| line.minor)).sum();
    let rest = i128::from(booking.total) - sum;
    let step = if prices.adds_up() { 0 } else { steps(booking.currency.as_bytes()).charged };
    let rounding_max = u128::from(step) * places.len() as u128;
    lines.push(Line { name: t!("Rounding").to_owned(), minor: rest });
    lines.retain(|line| line.minor != 0);
    (rest.unsigned_abs() <= rounding_max).then_some(lines)
}

/// Returns the event's current fees. If they can't be read, the list is empty, and the bill shows one combined fee
/// line.
async fn current_fees(inventory: &Client, event: EventId) -> Vec<Fee> {
    inventory.terms_summary(event).await.map(|found| found.value.fees).unwrap_or_default()
}

/// Returns the event's fees, which give the fee lines of a bill their names. Skips the read if the booking has no
/// fees.
pub async fn load_fees_for_bill(app: &App, booking: &Booking) -> Vec<Fee> {
    if booking.extras.fees == 0 {
        Vec::new()
    } else {
        current_fees(&app.inventory, booking.event).await
    }
}

/// Returns the discount, fee and tax lines that, added to the prices of the booking's places, give its total.
pub fn lines(booking: &Booking, layout: &Layout, fees: &[Fee]) -> Vec<Line> {
    let mut lines = Vec::from_iter(discount_line(booking));
    lines.extend(charges(booking, layout, fees));
    let prices: i128 = places(booking).map(|place| i128::from(place.price)).sum();
    let sum = prices + lines.iter().map(|line| line.minor).sum::<i128>();
    let rest = i128::from(booking.total) - sum;
    if rest != 0 {
        lines.push(Line { name: name_of_rest(booking, rest).to_owned(), minor: rest });
    }
    lines
}

pub fn discount_line(booking: &Booking) -> Option<Line> {
    let extras = &booking.extras;
    let name = t!("Discount {0}", extras.promotion).trim_end().to_owned();
    (extras.discount != 0).then(|| Line { name, minor: -i128::from(extras.discount) })
}

/// Returns the fees, and the taxes that are added.
pub fn charges(booking: &Booking, layout: &Layout, fees: &[Fee]) -> Vec<Line> {
    let mut lines = fee_lines(booking, layout, fees);
    let on_top = booking.extras.taxes.iter().filter(|tax| !tax.included);
    lines.extend(on_top.map(|tax| Line { name: tax_name(tax), minor: tax.tax.into() }));
    lines
}

/// Names the difference between a booking's total and its prices, discount, fees and taxes.
fn name_of_rest(booking: &Booking, rest: i128) -> &'static str {
    let in_cash = movements::desk_payments(booking).filter(|it| it.tender == Tender::Cash).count();
    // The euro is rounded to five cents in some countries, whatever `cash_step` says without a time zone.
    let coin = cash_step(booking.currency.as_bytes(), "").max(5);
    let has_refunds = movements::refunds(booking).any(|refund| refund.amount != 0);
    // A booking without refunds can be reduced too, by a move. Each of its cash payments was rounded by less than a coin.
    let coins = if has_refunds { 1 } else { in_cash as i128 };

    if movements::is_complimentary(booking) {
        t!("Complimentary")
    } else if in_cash > 0 && rest > -i128::from(coin) * coins {
        t!("Cash rounding")
    } else if rest < 0 && movements::refunds(booking).next().is_none() {
        // A move has carried a discount, or a refunded amount.
        t!("Deduction from the earlier order")
    } else if booking.extras.taxes.iter().any(|tax| !tax.included) {
        // The lines of these taxes are net of the refund already.
        t!("Refunded amount, before added taxes")
    } else {
        t!("Refunded amount")
    }
}

/// Formats a tax with its rate, such as `VAT 10 %`.
pub(crate) fn tax_name(tax: &TaxLine) -> String {
    format!("{} {} %", tax.name, decimal(&money::rate(tax.rate)))
}

/// Returns the taxes that the total already includes.
pub fn included_taxes(booking: &Booking) -> Vec<Line> {
    let taxes = booking.extras.taxes.iter().filter(|tax| tax.included);
    let line = |tax: &TaxLine| {
        let name = t!("Includes {0}", tax_name(tax));
        Line { name, minor: tax.tax.into() }
    };
    taxes.map(line).collect()
}

/// Returns a line for each fee, or one combined line if the single amounts can't be reconstructed: the event's fees may
/// have changed since the booking was made.
fn fee_lines(booking: &Booking, layout: &Layout, fees: &[Fee]) -> Vec<Line> {
    let charged = i128::from(booking.extras.fees);
    if charged == 0 {
        return Vec::new();
    }
    let named = |are_waived: bool| {
        let line = |fee: &Fee| {
            let minor = i128::from(fee_amount(fee, booking, layout, are_waived)?);
            Some(Line { name: fee.name.clone(), minor })
        };
        let all: Option<Vec<Line>> = fees.iter().map(line).collect();
        all.filter(|all| all.iter().map(|line| line.minor).sum::<i128>() == charged)
    };
    let named = named(false).or_else(|| named(true));
    let lines = named.unwrap_or_else(|| vec![Line { name: t!("Fees").to_owned(), minor: charged }]);
    lines.into_iter().filter(|line| line.minor != 0).collect()
}

/// Returns the amount that the cluster charges this booking for a fee. Returns `None` if the amount depends on how a
/// discount is split between categories. If the fee `is_waived`, places without a price don't pay it.
fn fee_amount(fee: &Fee, booking: &Booking, layout: &Layout, is_waived: bool) -> Option<u64> {
    let is_for = |kind: PlaceKind| {
        let category = layout.category_of(kind);
        fee.categories.is_empty() || category.is_some_and(|it| fee.categories.contains(&it))
    };
    let prices = places(booking).filter(|place| is_for(place.kind)).map(|place| place.price);
    let prices = prices.filter(|&price| price > 0 || !is_waived);
    let (count, sum) = prices.fold((0_u64, 0_u64), |(count, sum), price| (count + 1, sum + price));
    match fee.sum {
        _ if count == 0 => Some(0),
        Sum::PerPlace(minor) => minor.checked_mul(count),
        Sum::PerBooking(minor) => Some(minor),
        Sum::Share(_) | Sum::RoundedShare(_)
            if booking.extras.discount != 0 && !fee.categories.is_empty() =>
        {
            None
        }
        Sum::Share(hundredths) | Sum::RoundedShare(hundredths) => {
            let exact = matches!(fee.sum, Sum::Share(_));
            let step = if exact { 1 } else { steps(booking.currency.as_bytes()).charged };
            let (step, whole) = (u128::from(step), WHOLE * u128::from(step));
            let base = u128::from(sum.saturating_sub(booking.extras.discount));
            u64::try_from((base * u128::from(hundredths) + whole / 2) / whole * step).ok()
        }
    }
}

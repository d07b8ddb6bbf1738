//! The stored content of a receipt or credit note. New fields need a default, since older receipts lack them.

use api_base::i18n::{Language, t};
use api_base::places::places;
use api_base::problem::Problem;
use api_base::time;
use api_payments::test_mode::is_test_payment;
use rowlock_client::Error;
use rowlock_client::organisations::Organisation;
use rowlock_client::terms::Fee;
use rowlock_client::types::{Booking, BookingState, Event, TaxLine, Tender};
use serde::{Deserialize, Serialize};

use crate::app::App;
use crate::layout::{Layout, SeatLabel};
use crate::{bill, find};

/// The payment or refund that a receipt is for. Each has exactly one receipt; that of a refund is a credit note.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Subject {
    Sale,
    /// A desk payment for an exchange into more expensive places. The number is its index among the booking's desk
    /// payments.
    Payment(u16),
    /// A refund, by its number among the booking's refunds.
    Refund(u16),
}

impl Subject {
    /// Returns the key under which the cluster stores the receipt in its booking (`place` in the client).
    pub fn key(self) -> u32 {
        match self {
            Self::Sale => 0,
            Self::Payment(number) => 1 << 16 | u32::from(number),
            Self::Refund(number) => 2 << 16 | u32::from(number),
        }
    }

    /// Returns the URL of the receipt's PDF, relative to the booking's.
    pub fn pdf_path(self) -> String {
        match self {
            Self::Sale => "receipt.pdf".to_owned(),
            Self::Payment(number) => format!("receipt.pdf?payment={number}"),
            Self::Refund(number) => format!("receipt.pdf?refund={number}"),
        }
    }

    pub fn from_key(place: u32) -> Option<Self> {
        let number = u16::try_from(place & 0xffff).ok()?;
        let all = [Self::Sale, Self::Payment(number), Self::Refund(number)];
        all.into_iter().find(|it| it.key() == place)
    }
}

/// A receipt that a booking has to have, for a payment or a refund.
pub(super) struct Due {
    pub(super) subject: Subject,
    amount: u64,
    at_ms: u64,
    /// Means of payment at the desk; `None` if the money went through a payment provider.
    tender: Option<Tender>,
    reason: String,
}

/// Returns the receipts that a booking has to have, in the order of their keys.
pub(super) fn due_receipts(booking: &Booking) -> Vec<Due> {
    if !booking.state.was_sold() {
        return Vec::new();
    }
    let money = booking.extras.money.as_deref();
    let is_direct = money.is_some_and(|money| money.direct);
    let mut all = Vec::new();
    if !is_direct {
        let (subject, amount, at_ms) =
            (Subject::Sale, booking.extras.charged, booking.confirmed_ms);
        all.push(Due { subject, amount, at_ms, tender: None, reason: String::new() });
    }
    let payments = money.map_or(&[][..], |money| &money.receipts);
    all.extend((0..).zip(payments).map(|(number, it)| {
        let is_sale = is_direct && number == 0;
        let subject = if is_sale { Subject::Sale } else { Subject::Payment(number) };
        let (amount, at_ms, reason) = (it.amount, it.at_ms, String::new());
        Due { subject, amount, at_ms, tender: Some(it.tender), reason }
    }));
    let at_desk = money.map_or(&[][..], |money| &money.desk_refunds);
    all.extend((0..).zip(&booking.extras.refunds).map(|(number, it)| {
        let subject = Subject::Refund(number);
        let tender = at_desk.contains(&number.into()).then_some(Tender::Cash);
        let (amount, at_ms, reason) = (it.amount, it.decided_ms, it.reason.clone());
        Due { subject, amount, at_ms, tender, reason }
    }));
    all.retain(|due| due.amount != 0);
    all
}

/// A line of a receipt. Amounts are in minor units, and negative if they are deducted.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Line {
    pub description: String,
    pub quantity: u32,
    pub amount: i64,
}

/// Amount that was paid at one rate of tax.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Tax {
    pub name: String,
    /// The tax rate, in thousandths of a percent.
    pub rate: u32,
    /// The amount including the tax.
    pub gross: i64,
    pub tax: i64,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Content {
    pub issued_ms: u64,
    /// The event's time zone. `event`, `date` and `venue` also describe the event.
    time_zone: String,
    pub event: String,
    pub date: String,
    pub venue: String,
    /// The seller's name, address and other details, one entry per printed line.
    pub seller: Vec<String>,
    pub buyer: Vec<String>,
    /// The booking's reference: `BKG-…`.
    pub booking: String,
    pub currency: String,
    pub lines: Vec<Line>,
    pub taxes: Vec<Tax>,
    pub total: i64,
    /// Method and time of the payment.
    pub payment: String,
    /// True if the booking was paid in test mode.
    pub test: bool,
    /// Language of all texts. Older receipts have none, and are in English.
    pub language: String,
    /// Number of restores that the cluster had been through when the receipt was stored.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) restores: u8,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

impl Content {
    /// Returns the day of issue in the event's time zone, such as `2026-11-24`.
    pub fn day(&self) -> String {
        time::day(self.issued_ms, &self.time_zone)
    }

    pub(super) fn year(&self) -> u32 {
        self.day().split('-').next().and_then(|year| year.parse().ok()).unwrap_or(0)
    }
}

/// Input for new receipts of a booking.
pub(super) struct Inputs<'a> {
    pub(super) event: &'a Event,
    pub(super) layout: &'a Layout,
    pub(super) fees: &'a [Fee],
    pub(super) seller: Vec<String>,
    pub(super) buyer: Vec<String>,
    pub(super) language: Language,
    pub(super) now_ms: u64,
}

impl Inputs<'_> {
    /// Returns the content of a receipt that is `due`. `before` holds the taxes on the receipts of the booking's other
    /// payments, or is `None` if several payments have no receipt yet.
    pub(super) fn content(&self, booking: &Booking, due: &Due, before: Option<&[Tax]>) -> Content {
        let (spec, amount) = (&self.event.spec, to_signed(due.amount));
        let language = self.language;
        let lines = language.sync_scope(|| match due.subject {
            Subject::Sale => self.sale_lines(booking, amount),
            Subject::Payment(_) => vec![line(t!("Difference to dearer places"), 1, amount)],
            Subject::Refund(_) if due.reason.is_empty() => {
                vec![line(t!("Refunded amount"), 1, amount)]
            }
            Subject::Refund(_) => vec![line(&t!("Refund: {0}", due.reason), 1, amount)],
        });
        let payment = language.sync_scope(|| {
            let method = match (due.subject, due.tender) {
                (Subject::Refund(_), None) => t!("Refunded the way it was paid"),
                (Subject::Refund(_), Some(_)) => t!("Refunded at the desk"),
                (_, None) => t!("Paid online"),
                (_, Some(Tender::Cash)) => t!("Paid in cash"),
                (_, Some(Tender::Card)) => t!("Paid by card"),
                (_, Some(Tender::Invoice)) => t!("Paid on invoice"),
                (_, Some(Tender::Free | Tender::Complimentary)) => t!("Paid with a free ticket"),
            };
            format!("{method}, {}", time::display_date(due.at_ms, &spec.time_zone))
        });
        Content {
            issued_ms: self.now_ms,
            time_zone: spec.time_zone.clone(),
            event: spec.name.clone(),
            date: language.sync_scope(|| time::display_long(spec.date_ms, &spec.time_zone)),
            venue: format!("{}, {}", spec.venue_name, spec.city),
            seller: self.seller.clone(),
            buyer: self.buyer.clone(),
            booking: booking.id.reference().to_string(),
            currency: booking.currency.clone(),
            lines,
            taxes: taxes_of(booking, due.subject, amount, before),
            total: amount,
            payment,
            test: is_test_payment(&booking.intent),
            language: language.tag().to_owned(),
            restores: 0,
        }
    }

    /// Returns lines for the places, discounts and fees that make up the price. Places that were returned or exchanged
    /// before the receipt was issued are combined into one line.
    fn sale_lines(&self, booking: &Booking, paid: i64) -> Vec<Line> {
        let mut lines: Vec<Line> = Vec::new();
        for place in places(booking) {
            let label = SeatLabel::of_place(self.layout, place.kind);
            // Isolates each name, so that a right-to-left one doesn't reorder the text around it.
            let name = |name: &str| format!("\u{2068}{name}\u{2069}");
            let (section, row, seat) =
                (name(&label.section), name(&label.row), name(&label.seat_number));
            let label_text = if label.row.is_empty() {
                label.section
            } else {
                t!("{0}, row {1}, seat {2}", section, row, seat)
            };
            let label_text = match place.ticket_type {
                "" => label_text,
                it => format!("{label_text}, {}", name(it)),
            };
            let amount = to_signed(place.price);
            match lines.last_mut().filter(|it| it.description == label_text) {
                Some(line) => {
                    line.quantity += 1;
                    line.amount += amount;
                }
                None => lines.push(line(&label_text, 1, amount)),
            }
        }
        let rest = bill::lines(booking, self.layout, self.fees);
        lines.extend(rest.into_iter().map(|it| {
            let amount = i64::try_from(it.minor).unwrap_or(0);
            line(&it.name, 1, amount)
        }));
        let gone = paid - lines.iter().map(|line| line.amount).sum::<i64>();
        if gone != 0 {
            lines.push(line(t!("Places that were returned or exchanged since"), 1, gone));
        }
        lines
    }
}

/// Returns the taxes contained in a payment or refund; empty if they are unknown. A payment's taxes are the booking's
/// current taxes, plus the refunded ones, minus those on the receipts of its other payments (`before`).
fn taxes_of(booking: &Booking, subject: Subject, amount: i64, before: Option<&[Tax]>) -> Vec<Tax> {
    let refunds = &booking.extras.refunds;
    let mut taxes: Vec<Tax> = Vec::new();
    let mut add = |name: &str, rate: u32, gross: i64, tax: i64| match taxes
        .iter_mut()
        .find(|it| (it.name.as_str(), it.rate) == (name, rate))
    {
        Some(known) => (known.gross, known.tax) = (known.gross + gross, known.tax + tax),
        None => taxes.push(Tax { name: name.to_owned(), rate, gross, tax }),
    };
    let mut line = |it: &TaxLine| add(&it.name, it.rate, it.gross, it.tax);
    if let Subject::Refund(number) = subject {
        refunds.iter().skip(number.into()).take(1).flat_map(|it| &it.taxes).for_each(line);
        return taxes;
    }
    let has_places = booking.state == BookingState::Confirmed;
    booking.extras.taxes.iter().filter(|_| has_places).for_each(&mut line);
    refunds.iter().flat_map(|it| &it.taxes).for_each(&mut line);
    let Some(before) = before else { return Vec::new() };
    before.iter().for_each(|it| add(&it.name, it.rate, -it.gross, -it.tax));
    taxes.retain(|it| (it.gross, it.tax) != (0, 0));
    let is_known = taxes.iter().map(|it| it.gross).sum::<i64>() <= amount;
    if is_known { taxes } else { Vec::new() }
}

fn line(description: &str, quantity: u32, amount: i64) -> Line {
    Line { description: description.to_owned(), quantity, amount }
}

fn to_signed(minor: u64) -> i64 {
    i64::try_from(minor).unwrap_or(i64::MAX)
}

fn non_empty_lines<'a>(lines: impl IntoIterator<Item = &'a str>) -> Vec<String> {
    let lines = lines.into_iter().map(str::trim).filter(|line| !line.is_empty());
    lines.map(str::to_owned).collect()
}

/// Returns the event's seller (its organisation, or the operator of this server), and the language of its receipts.
pub(super) async fn seller(app: &App, event: &Event) -> Result<(Vec<String>, Language), Problem> {
    let of_place = Language::of_venue(event);
    let Some(id) = event.spec.organisation else {
        return Ok((non_empty_lines(app.seller.lines()), of_place));
    };
    let Organisation { name, legal, language, .. } = find::organisation(app, id).await?.value;
    let language = Language::parse(&language).unwrap_or(of_place);
    let tax_id = if legal.tax_id.is_empty() {
        legal.tax_id
    } else {
        language.sync_scope(|| t!("Tax ID {0}", legal.tax_id))
    };
    let name = if legal.name.is_empty() { name } else { legal.name };
    let rest = [tax_id.as_str(), &legal.email];
    let lines = std::iter::once(name.as_str()).chain(legal.address.lines()).chain(rest);
    Ok((non_empty_lines(lines), language))
}

/// Returns the buyer's name and email address. Empty for a sale at the desk, since that booking belongs to the clerk's
/// account.
pub(super) async fn buyer(app: &App, booking: &Booking) -> Result<Vec<String>, Problem> {
    if booking.extras.money.as_ref().is_some_and(|money| money.direct) {
        return Ok(Vec::new());
    }
    match app.inventory.user(booking.user).await {
        Ok(found) => {
            let user = found.value.user;
            let name = format!("{} {}", user.first_name, user.last_name);
            Ok(non_empty_lines([name.as_str(), &user.email]))
        }
        Err(Error::Refused(_)) => Ok(Vec::new()),
        Err(error) => Err(error.into()),
    }
}

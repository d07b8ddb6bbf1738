//! The stored content of a receipt or credit note. New fields need a default, since older receipts lack them.

use api_base::i18n::{Language, t};
use api_base::problem::Problem;
use api_base::ticket_days::{DaysByType, TicketDays};
use api_base::time;
use api_domain::movements::{
    Decision, Movement, Payment, Refund, chargebacks, movements, paid_taxes, portion, sale_amounts,
};
use api_domain::moves::RefundKind;
use api_domain::owner::{Owner, StoredOrder};
use api_domain::places::places;
use api_payments::test_mode::is_test_payment;
use rowlock_client::Error;
use rowlock_client::ledger::Ledger;
use rowlock_client::organisations::Organisation;
use rowlock_client::types::{Booking, BookingState, Event, TaxLine, Tender};
use rowlock_proto::currency::cash_step;
use serde::{Deserialize, Serialize};

use super::lines::{History, Line, line, push, reason_text, to_signed};
use crate::access::find;
use crate::app::App;

/// Edition of new receipts. A receipt is always printed in its own edition, so that it never changes. Edition 1 added
/// net amounts, and renamed the German credit note. Edition 2 added the logo, and writes all dates in words.
const EDITION: u8 = 2;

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
    pub(crate) fn of(payment: &Payment<'_>) -> Self {
        payment.difference.map_or(Self::Sale, Self::Payment)
    }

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
    /// Means of a payment at the desk; `None` for other payments, and for refunds.
    tender: Option<Tender>,
}

/// Returns the receipts that a booking has to have, in the order of their keys.
pub(super) fn due_receipts(booking: &Booking, ledger: &Ledger) -> Vec<Due> {
    let due = |movement| match movement {
        Movement::Payment(it) => {
            let tender = it.receipt.map(|receipt| receipt.tender);
            Some(Due { subject: Subject::of(&it), amount: it.amount, at_ms: it.at_ms, tender })
        }
        Movement::Refund(it) => {
            let subject = Subject::Refund(it.number.try_into().ok()?);
            Some(Due { subject, amount: it.amount, at_ms: it.decided_ms, tender: None })
        }
        Movement::Chargeback(_) | Movement::Reversal { .. } | Movement::LatePayment { .. } => None,
    };
    // The sale has one receipt. It names the tender of the last payment, since a move has carried any others.
    let sale = sale_amounts(booking, ledger);
    let mut all: Vec<_> =
        movements(booking).skip(sale.len().saturating_sub(1)).filter_map(due).collect();
    if let Some(first) = all.first_mut() {
        first.subject = Subject::Sale;
        first.amount = sale.iter().sum();
    }
    all.retain(|it| it.amount != 0);
    if booking.old_order_number().is_some() {
        // The other system has issued the receipt of the sale. A credit note needs a receipt that it can correct.
        all.retain(|due| due.subject != Subject::Sale);
        if all.iter().all(|due| matches!(due.subject, Subject::Refund(_))) {
            all.clear();
        }
    }
    all
}

/// Amount that was paid at one rate of tax.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Tax {
    pub name: String,
    /// The tax rate, in thousandths of a percent.
    pub rate: u32,
    /// The amount including this tax. Several taxes may apply to one amount, so these don't add up.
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
    #[serde(skip_serializing_if = "is_default")]
    pub moved: Option<Moved>,
    /// The reason of a refund.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) reason: String,
    /// True if the refund was not yet paid when its credit note was issued.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) owed: bool,
    #[serde(skip_serializing_if = "is_default")]
    pub(super) edition: u8,
    /// True if the booking was paid in test mode.
    pub test: bool,
    /// Language of all texts. Older receipts have none, and are in English.
    pub language: String,
    /// Number of restores that the cluster had been through when the receipt was stored.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) restores: u8,
}

/// The other order of a move to another date.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(default)]
pub struct Moved {
    /// Its reference.
    pub order: String,
    /// The part of the total that was set against it. Only the rest changed hands.
    pub amount: i64,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

impl Content {
    /// Returns the day of issue in the event's time zone, such as `2026-11-24`.
    pub fn day(&self) -> String {
        time::day(self.issued_ms, &self.time_zone)
    }

    /// Returns the day of issue as it is printed.
    pub(super) fn printed_day(&self) -> String {
        match self.edition {
            0 | 1 => self.day(),
            _ => time::display_date(self.issued_ms, &self.time_zone),
        }
    }

    pub(super) fn year(&self) -> u32 {
        self.day().split('-').next().and_then(|year| year.parse().ok()).unwrap_or(0)
    }
}

/// Input for new receipts of a booking.
pub(super) struct Inputs<'a> {
    pub(super) event: &'a Event,
    pub(super) days: TicketDays,
    pub(super) history: History<'a>,
    pub(super) seller: Vec<String>,
    pub(super) buyer: Vec<String>,
    pub(super) language: Language,
    pub(super) now_ms: u64,
    /// The receipts and credit notes so far.
    pub(super) issued: Vec<(Subject, Content)>,
}

impl Inputs<'_> {
    /// Returns the content of a receipt that is `due`. `before` holds the taxes on the receipts of the booking's other
    /// payments, or is `None` if several payments have no receipt yet.
    pub(super) fn content(&self, due: &Due, before: Option<&[Tax]>) -> Content {
        let (spec, booking) = (&self.event.spec, self.history.booking);
        self.language.sync_scope(|| {
            let money = match due.subject {
                Subject::Sale | Subject::Payment(_) => self.payment(due, before),
                Subject::Refund(number) => self.refund(number),
            };
            Content {
                issued_ms: self.now_ms,
                time_zone: spec.time_zone.clone(),
                event: spec.name.clone(),
                date: self.days.display_long(self.event),
                venue: format!("{}, {}", spec.venue_name, spec.city),
                seller: self.seller.clone(),
                buyer: self.buyer.clone(),
                booking: booking.id.reference().to_string(),
                currency: booking.currency.clone(),
                test: is_test_payment(&booking.intent),
                language: self.language.tag().to_owned(),
                edition: EDITION,
                ..money
            }
        })
    }

    /// Returns the parts of a receipt that are about money.
    fn payment(&self, due: &Due, before: Option<&[Tax]>) -> Content {
        let total = to_signed(due.amount);
        let lines = if due.subject == Subject::Sale {
            self.history.sale(total)
        } else {
            vec![line(t!("Difference for exchanged tickets"), total)]
        };
        let method = match due.tender {
            None => t!("Paid online"),
            Some(Tender::Cash) => t!("Paid in cash"),
            Some(Tender::Card) => t!("Paid by card"),
            // Nobody here knows whether the invoice was paid.
            Some(Tender::Invoice) => t!("On invoice"),
            Some(Tender::Free | Tender::Complimentary) => t!("Paid with a free ticket"),
        };
        let day = time::display_date(due.at_ms, &self.event.spec.time_zone);
        let taxes = before.map(|before| payment_taxes(self.history.booking, total, before));
        let (taxes, payment) = (taxes.unwrap_or_default(), format!("{method}, {day}"));
        Content { lines, taxes, total, payment, ..Content::default() }
    }

    /// Returns the parts of a credit note that are about money. It names no day of payment, which is not recorded.
    fn refund(&self, number: u16) -> Content {
        let history = &self.history;
        let decision = history.decisions.iter().find(|it| it.has_refund(number.into()));
        let Some((refund, decision)) = history.refunds.get(usize::from(number)).zip(decision)
        else {
            return Content::default();
        };
        let payout = history.ledger.payout(number.into());
        let mut total = to_signed(payout.map_or(refund.amount, |payout| payout.amount));
        let mut lines = history.refund(decision, refund);
        push(&mut lines, t!("Cash rounding"), total - to_signed(refund.amount));
        let owed = refund.is_owed();
        let payment = match (payout.map(|it| it.tender), refund.is_at_desk(), owed) {
            (Some(Tender::Cash), ..) => t!("Refunded in cash"),
            (Some(Tender::Card), ..) => t!("Refunded to a card"),
            (Some(_), ..) => t!("Refunded by bank transfer or as a credit"),
            (None, true, true) => t!("To be refunded at the desk"),
            (None, true, false) => t!("Refunded at the desk"),
            (None, false, true) => t!("To be refunded the way it was paid"),
            (None, false, false) => t!("Refunded the way it was paid"),
        };
        let (payment, reason) = (payment.to_owned(), reason_text(refund, decision.kind).to_owned());
        let mut taxes = Vec::new();
        for it in decision.taxes_of(refund.number) {
            add_tax(&mut taxes, &it.name, it.rate, (it.gross, it.tax));
        }
        if decision.kind == RefundKind::ChargebackWon {
            let credited = self.credited_in_excess().clamp(0, total);
            push(&mut lines, t!("Refunded with another credit note"), -credited);
            total -= credited;
            taxes = self.taxes_after_reversal(decision, refund, total);
        }
        Content { lines, taxes, total, payment, reason, owed, ..Content::default() }
    }

    fn credit_notes(&self) -> impl Iterator<Item = (&Refund<'_>, &Content)> {
        self.issued.iter().filter_map(|(subject, content)| match subject {
            Subject::Refund(number) => {
                Some((self.history.refunds.get(usize::from(*number))?, content))
            }
            Subject::Sale | Subject::Payment(_) => None,
        })
    }

    /// Returns the amount by which chargebacks have cut refunds after their credit notes were issued.
    fn credited_in_excess(&self) -> i64 {
        let excess = self.credit_notes().map(|(refund, note)| {
            let handed_over =
                self.history.ledger.payout(refund.number).map(|it| to_signed(it.amount));
            if handed_over == Some(note.total) { 0 } else { note.total - to_signed(refund.amount) }
        });
        excess.sum()
    }

    /// A refund that a chargeback replaced in full has no credit note. Its taxes go on those that follow the reversal.
    fn taxes_after_reversal(
        &self,
        decision: &Decision<'_>,
        refund: &Refund<'_>,
        total: i64,
    ) -> Vec<Tax> {
        let mut open = Vec::new();
        for it in self.history.refunds.iter().take(refund.number as usize).flat_map(|it| &it.taxes)
        {
            add_tax(&mut open, &it.name, it.rate, (it.gross, it.tax));
        }
        for it in
            self.credit_notes().filter(|it| it.0.number < refund.number).flat_map(|it| &it.1.taxes)
        {
            add_tax(&mut open, &it.name, it.rate, (-it.gross, -it.tax));
        }
        let another_stands = chargebacks(self.history.booking)
            .any(|it| (it.at_ms..it.reversed_ms.unwrap_or(u64::MAX)).contains(&refund.decided_ms));
        if another_stands || decision.has_refund(refund.number + 1) {
            let later = open.iter().map(|it| it.gross).sum::<i64>() - total;
            let weights = [total, later.max(0)].map(i64::unsigned_abs);
            for it in &mut open {
                [it.gross, it.tax] = [it.gross, it.tax].map(|whole| portion(whole, &weights, 0));
            }
        }
        open.retain(|it| (it.gross, it.tax) != (0, 0));
        open
    }
}

fn add_tax(taxes: &mut Vec<Tax>, name: &str, rate: u32, (gross, tax): (i64, i64)) {
    match taxes.iter_mut().find(|it| (it.name.as_str(), it.rate) == (name, rate)) {
        Some(known) => (known.gross, known.tax) = (known.gross + gross, known.tax + tax),
        None => taxes.push(Tax { name: name.to_owned(), rate, gross, tax }),
    }
}

/// Returns the taxes in a payment; empty if they are unknown. They are the booking's current taxes, plus the refunded
/// ones, minus those on the receipts of its other payments (`before`).
fn payment_taxes(booking: &Booking, amount: i64, before: &[Tax]) -> Vec<Tax> {
    let mut taxes = Vec::new();
    for TaxLine { name, rate, gross, tax, .. } in paid_taxes(booking) {
        add_tax(&mut taxes, name, *rate, (*gross, *tax));
    }
    before.iter().for_each(|it| add_tax(&mut taxes, &it.name, it.rate, (-it.gross, -it.tax)));
    taxes.retain(|it| (it.gross, it.tax) != (0, 0));
    // Cash may have been rounded down. The euro is rounded to five cents in some countries.
    let most = amount + to_signed(cash_step(booking.currency.as_bytes(), "").max(5));
    let is_known = taxes.iter().map(|it| it.gross).sum::<i64>() <= most
        || taxes.iter().all(|it| it.gross <= most);
    if is_known { taxes } else { Vec::new() }
}

fn non_empty_lines<'a>(lines: impl IntoIterator<Item = &'a str>) -> Vec<String> {
    let lines = lines.into_iter().map(str::trim).filter(|line| !line.is_empty());
    lines.map(str::to_owned).collect()
}

/// Returns the days that the booking's receipts name. After a partial refund they name the event's start, since the
/// booking no longer says which days were returned.
pub(super) async fn days(app: &App, booking: &Booking) -> Result<TicketDays, Problem> {
    if booking.extras.refunds.len() > usize::from(booking.state == BookingState::Refunded) {
        return Ok(TicketDays::default());
    }
    Ok(DaysByType::read(&app.inventory, booking).await?.of(places(booking)))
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

/// Returns the buyer's name, postal address and email address. The account of the booking's user stands in for a buyer
/// without a name, unless it is that of the clerk who made the sale.
pub(super) async fn buyer(app: &App, booking: &StoredOrder) -> Result<Vec<String>, Problem> {
    let mut buyer = booking.extras.buyer.as_deref().cloned().unwrap_or_default();
    if buyer.name.is_empty() && !Owner::of(booking).is_organiser() {
        match app.inventory.user(booking.user).await {
            Ok(found) => {
                let user = found.value.user;
                buyer.name = format!("{} {}", user.first_name, user.last_name);
                if buyer.email.is_empty() {
                    buyer.email = user.email;
                }
            }
            // Guests have no account.
            Err(Error::Refused(_)) => {}
            Err(error) => return Err(error.into()),
        }
    }
    let lines = std::iter::once(buyer.name.as_str()).chain(buyer.address.lines());
    Ok(non_empty_lines(lines.chain([buyer.email.as_str()])))
}

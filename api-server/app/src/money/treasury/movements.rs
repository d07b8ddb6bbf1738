//! Turns the movements of one booking into postings, each with its tenders, taxes and ticket types.

use std::collections::BTreeMap;

use api_base::problem::Problem;
use api_domain::movements::{
    Amounts, Entry, Movement, Payment, Refund, breakdown, chargebacks, decisions, desk_payments,
    is_complimentary, paid_taxes, payments, portion, refunds, sale_amounts, share_out,
};
use api_domain::moves::{Funds, moved_from, moved_to};
use api_domain::status::RefundStatus;
use rowlock_client::ledger::Ledger;
use rowlock_client::types::{Booking, TaxLine, Tender};

use super::Line;
use crate::app::App;
use crate::money::receipts::{self, Subject};

/// The way in which money moved.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Means {
    Online,
    Cash,
    Card,
    Invoice,
    /// Through the system from which the order was imported.
    Imported,
    /// A refund that is decided, and not paid yet.
    Owed,
}

impl Means {
    pub const ALL: [Self; 6] =
        [Self::Online, Self::Cash, Self::Card, Self::Invoice, Self::Imported, Self::Owed];

    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Online => "online",
            Self::Cash => "cash",
            Self::Card => "card",
            Self::Invoice => "invoice",
            Self::Imported => "imported",
            Self::Owed => "owed",
        }
    }

    const fn of(tender: Tender) -> Self {
        match tender {
            Tender::Card => Self::Card,
            Tender::Invoice => Self::Invoice,
            // Sales without money have the amount 0, which no table shows.
            Tender::Cash | Tender::Free | Tender::Complimentary => Self::Cash,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Payment,
    Refund,
    /// Money that a move has carried.
    MovedIn,
    MovedOut,
    Chargeback,
    /// The reversal of a chargeback.
    Reversal,
}

impl Kind {
    /// Returns a line that has an amount and its tax in the columns of this kind.
    pub(super) fn line(self, amount: i128, tax: i128) -> Line {
        let none = Line::default();
        match self {
            Self::Payment => Line { sales: amount, sales_tax: tax, ..none },
            Self::MovedIn => Line { moved_in: amount, ..Self::Payment.line(amount, tax) },
            Self::MovedOut => Line { moved_out: amount, ..Self::Payment.line(-amount, -tax) },
            Self::Refund => Line { refunds: amount, refunds_tax: tax, ..none },
            Self::Chargeback => Line { chargebacks: amount, ..none },
            Self::Reversal => Line { chargebacks: -amount, ..none },
        }
    }
}

/// The taxed amount and its tax, by rate and name.
type Taxes = BTreeMap<(u32, String), (i64, i64)>;

fn add_tax(taxes: &mut Taxes, rate: u32, name: &str, gross: i64, tax: i64) {
    let sums = taxes.entry((rate, name.to_owned())).or_default();
    *sums = (sums.0 + gross, sums.1 + tax);
}

fn sum_taxes<'a>(lines: impl IntoIterator<Item = &'a TaxLine>) -> Taxes {
    let mut taxes = Taxes::new();
    for line in lines {
        add_tax(&mut taxes, line.rate, &line.name, line.gross, line.tax);
    }
    taxes
}

#[derive(Clone, Debug)]
pub(super) struct Posting<'a> {
    pub(super) kind: Kind,
    pub(super) at_ms: u64,
    pub(super) tenders: Vec<(Means, u64)>,
    pub(super) taxes: Taxes,
    /// By ticket type, before cash was rounded.
    amounts: Amounts<'a>,
    tickets: Vec<&'a str>,
}

impl Posting<'_> {
    pub(super) fn amount(&self) -> u64 {
        self.tenders.iter().map(|it| it.1).sum()
    }

    /// A type may have several lines.
    pub(super) fn by_ticket_type(&self, booking: &Booking) -> impl Iterator<Item = (&str, Line)> {
        let none = Line::default();
        let change = if matches!(self.kind, Kind::Payment | Kind::MovedIn) { 1 } else { -1 };
        let ticket = if is_complimentary(booking) {
            Line { guests: change, ..none }
        } else if self.kind == Kind::Refund {
            Line { returned: 1, ..none }
        } else {
            Line { sold: change, ..none }
        };
        let amounts = share_out(self.amount(), self.amounts.clone()).into_iter();
        let amounts = amounts.map(|(name, part)| (name, self.kind.line(part.into(), 0)));
        amounts.chain(self.tickets.iter().map(move |&name| (name, ticket)))
    }
}

/// Returns the postings of a booking. The first is its sale, even if that was for nothing.
pub(super) async fn of<'a>(
    app: &App,
    booking: &'a Booking,
    ledger: &'a Ledger,
) -> Result<Vec<Posting<'a>>, Problem> {
    let mut payment_taxes = payment_taxes(app, booking, ledger).await?.into_iter();
    let decisions = decisions(booking, ledger);
    // The new order of a move lists money that was imported among its invoices.
    let mut imported = moved_from(booking, ledger).map_or(0, |it| it.carried.imported);
    let mut all = Vec::new();
    for Entry { movement, amounts, tickets } in breakdown(booking, ledger, &|_, name| name).entries
    {
        let mut post = |kind, at_ms, tenders, taxes| {
            all.push(Posting {
                kind,
                at_ms,
                tenders,
                taxes,
                amounts: amounts.clone(),
                tickets: tickets.clone(),
            });
        };
        let disputed = |amount| vec![(disputed_means(booking, ledger), amount)];
        match movement {
            Movement::Payment(paid) => {
                let kind = if paid.is_carried(ledger) { Kind::MovedIn } else { Kind::Payment };
                let means = payment_means(paid);
                let part = if means == Means::Invoice { imported.min(paid.amount) } else { 0 };
                imported -= part;
                let tenders = vec![(means, paid.amount - part), (Means::Imported, part)];
                post(kind, paid.at_ms, tenders, payment_taxes.next().unwrap_or_default());
            }
            // A refund counts when it was decided, as on its credit note: the day of its payment is not recorded.
            Movement::Refund(refund) => {
                let kind = if refund.is_carried(ledger) { Kind::MovedOut } else { Kind::Refund };
                // A refund of nothing takes back no tax, unless the bank has paid in its place.
                let is_paid = refund.amount != 0
                    || chargebacks(booking).next().is_some()
                    || !ledger.chargeback_shifts.is_empty();
                let decision =
                    decisions.iter().filter(|it| is_paid && it.has_refund(refund.number));
                let taxes = Vec::from_iter(decision.flat_map(|it| it.taxes_of(refund.number)));
                post(
                    kind,
                    refund.decided_ms,
                    refund_tenders(booking, ledger, refund),
                    sum_taxes(&taxes),
                );
            }
            Movement::Chargeback(it) => {
                post(Kind::Chargeback, it.at_ms, disputed(it.order.amount), Taxes::new())
            }
            Movement::Reversal { amount, at_ms } => {
                post(Kind::Reversal, at_ms, disputed(amount), Taxes::new())
            }
            // The payment and its refund count on one day, and cancel out.
            Movement::LatePayment { amount, refund } => {
                let back = if refund == RefundStatus::Paid { Means::Online } else { Means::Owed };
                post(
                    Kind::Payment,
                    booking.created_ms,
                    vec![(Means::Online, amount)],
                    Taxes::new(),
                );
                post(Kind::Refund, booking.created_ms, vec![(back, amount)], Taxes::new());
            }
        }
    }
    Ok(all)
}

const fn payment_means(paid: Payment<'_>) -> Means {
    match paid.receipt {
        _ if paid.is_imported => Means::Imported,
        Some(receipt) => Means::of(receipt.tender),
        None => Means::Online,
    }
}

/// Returns the means of the first payment that a bank can take back. A move that carried nothing has hidden it.
fn disputed_means(booking: &Booking, ledger: &Ledger) -> Means {
    let is_known = moved_from(booking, ledger).is_none_or(|it| it.carried.total() > 0);
    payments(booking)
        .map(payment_means)
        .find(|&it| is_known && it != Means::Cash)
        .unwrap_or(Means::Online)
}

/// Returns the taxes of each payment. A booking knows only those of all together. After an exchange, its stored receipts
/// say how they were divided.
async fn payment_taxes(
    app: &App,
    booking: &Booking,
    ledger: &Ledger,
) -> Result<Vec<Taxes>, Problem> {
    let mut rest = sum_taxes(paid_taxes(booking));
    if rest.is_empty() {
        return Ok(Vec::new());
    }
    let sale = sale_amounts(booking, ledger);
    let mut all = vec![(Subject::Sale, sale.iter().sum(), Taxes::new())];
    all.extend(
        payments(booking).skip(sale.len()).map(|it| (Subject::of(&it), it.amount, Taxes::new())),
    );
    if all.len() > 1 {
        for (subject, content) in receipts::stored(app, booking).await? {
            let Some((.., taxes)) = all.iter_mut().find(|it| it.0 == subject) else { continue };
            for line in &content.taxes {
                add_tax(taxes, line.rate, &line.name, line.gross, line.tax);
                add_tax(&mut rest, line.rate, &line.name, -line.gross, -line.tax);
            }
        }
    }
    if let Some((.., taxes)) =
        all.iter_mut().find(|(_, amount, taxes)| *amount != 0 && taxes.is_empty())
    {
        *taxes = rest;
    }
    let mut all = all.into_iter().map(|it| it.2);
    let of_sale = all.next().unwrap_or_default();
    let part = |at| {
        let of = |whole| portion(whole, &sale, at);
        of_sale.iter().map(|(rate, &(gross, tax))| (rate.clone(), (of(gross), of(tax)))).collect()
    };
    Ok((0..sale.len()).map(part).chain(all).collect())
}

fn refund_tenders(booking: &Booking, ledger: &Ledger, refund: Refund<'_>) -> Vec<(Means, u64)> {
    match ledger.payout(refund.number) {
        Some(payout) => vec![(Means::of(payout.tender), payout.amount)],
        None if refund.is_carried(ledger) => {
            let link = moved_to(booking, ledger)
                .into_iter()
                .find(|it| Some(it.order) == refund.counterpart(ledger));
            let Funds { provider, cash, card, invoice, imported, .. } =
                link.map(|it| it.carried).unwrap_or_default();
            vec![
                (Means::Online, provider),
                (Means::Cash, cash),
                (Means::Card, card),
                (Means::Invoice, invoice),
                (Means::Imported, imported),
            ]
        }
        None if refund.is_owed() || refund.amount == 0 => vec![(Means::Owed, refund.amount)],
        None if refund.is_at_desk() => original_tenders(booking, refund),
        None => vec![(Means::Online, refund.amount)],
    }
}

/// Splits a desk refund that names no tender as the tills do: the latest payment goes back first.
fn original_tenders(booking: &Booking, refund: Refund<'_>) -> Vec<(Means, u64)> {
    let earlier = refunds(booking).take_while(|it| it.number < refund.number);
    let mut gone: u64 =
        earlier.filter(|it| it.is_at_desk() && !it.is_owed()).map(|it| it.amount).sum();
    let mut left = refund.amount;
    let payments: Vec<_> = desk_payments(booking).collect();
    let mut parts = Vec::new();
    let is_imported = booking.old_order_number().is_some();
    for paid in payments.iter().rev() {
        let part = paid.amount.saturating_sub(gone).min(left);
        gone = gone.saturating_sub(paid.amount);
        left -= part;
        parts.push((Means::of(paid.tender), part));
    }
    // No till has counted the rest, and no provider has paid it.
    parts.push((if is_imported { Means::Imported } else { Means::Invoice }, left));
    parts.retain(|&(_, part)| part > 0);
    parts
}

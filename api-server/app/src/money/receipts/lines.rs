//! The lines of receipts and credit notes. They always add up to the document's total.
//!
//! A refund records its places, but not their fees and discounts by name. So whoever makes one stores a `RefundNote`. It
//! is missing if the refund was made over gRPC, the server died, or the stored refund is older than such notes: the lines
//! then say only what follows from the booking. They never name places that were matched by value, since a credit note
//! can't change.

use std::collections::BTreeMap;

use api_base::i18n::t;
use api_domain::movements::{self, Decision, Refund};
use api_domain::moves::RefundKind;
use api_domain::places::{PlaceKind, places};
use api_domain::stored_texts::RefundCause;
use rowlock_client::ledger::Ledger;
use rowlock_client::terms::Fee;
use rowlock_client::types::{Booking, BookingState};
use serde::{Deserialize, Serialize};

use crate::layout::{Layout, SeatLabel};
use crate::money::bill;

/// A line of a receipt. Amounts are in minor units, and negative if they are deducted.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Line {
    pub description: String,
    pub quantity: u32,
    pub amount: i64,
}

pub(super) fn line(description: &str, amount: i64) -> Line {
    Line { description: description.to_owned(), quantity: 1, amount }
}

pub(super) fn to_signed(minor: u64) -> i64 {
    i64::try_from(minor).unwrap_or(i64::MAX)
}

fn sum(lines: &[Line]) -> i64 {
    lines.iter().map(|line| line.amount).sum()
}

/// Adds a line, unless its amount is 0.
pub(super) fn push(lines: &mut Vec<Line>, description: &str, amount: i64) {
    if amount != 0 {
        lines.push(line(description, amount));
    }
}

fn return_fees(booking: &Booking) -> i64 {
    to_signed(movements::return_fees(booking))
}

/// Returns the places, discounts, fees and added taxes that make up the booking's total.
pub(super) fn itemise(booking: &Booking, layout: &Layout, fees: &[Fee]) -> Vec<Line> {
    let mut lines =
        place_lines(layout, places(booking).map(|it| (it.kind, it.ticket_type, it.price)));
    let rest = bill::lines(booking, layout, fees).into_iter();
    lines.extend(rest.map(|it| line(&it.name, i64::try_from(it.minor).unwrap_or(0))));
    lines
}

fn place_lines<'a>(
    layout: &Layout,
    places: impl Iterator<Item = (PlaceKind, &'a str, u64)>,
) -> Vec<Line> {
    let mut lines: Vec<Line> = Vec::new();
    for (kind, ticket_type, price) in places {
        let label = SeatLabel::of_place(layout, kind);
        // Isolates each name, so that a right-to-left one doesn't reorder the text around it.
        let name = |name: &str| format!("\u{2068}{name}\u{2069}");
        let (section, row, seat) =
            (name(&label.section), name(&label.row), name(&label.seat_number));
        let label_text = if label.row.is_empty() {
            label.section
        } else {
            t!("{0}, row {1}, seat {2}", section, row, seat)
        };
        let label_text = match ticket_type {
            "" => label_text,
            it => format!("{label_text}, {}", name(it)),
        };
        let amount = to_signed(price);
        match lines.iter_mut().find(|it| it.description == label_text) {
            Some(line) => {
                line.quantity += 1;
                line.amount += amount;
            }
            None => lines.push(line(&label_text, amount)),
        }
    }
    lines
}

/// The effect of one refund on its booking. It is stored beside the receipts, and names nobody.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct RefundNote {
    /// The booking's lines before its first refund; empty in later notes.
    sold: Vec<Line>,
    /// The lines that left the booking. Those that came in exchange are negative.
    returned: Vec<Line>,
    /// The fee that the seller kept under the refund policy.
    kept: i64,
}

/// Notes by the number of their refund.
pub(super) type Notes = BTreeMap<usize, RefundNote>;

impl RefundNote {
    pub(super) fn new(before: &Booking, after: &Booking, layout: &Layout, fees: &[Fee]) -> Self {
        // A refunded booking still lists its last places.
        let owned = |booking: &Booking| match booking.state {
            BookingState::Confirmed => itemise(booking, layout, fees),
            _ => Vec::new(),
        };
        let (was, mut left) = (owned(before), owned(after));
        let mut returned = Vec::new();
        for old in &was {
            let same = left.iter().position(|new| new.description == old.description);
            let new = same.map(|at| left.remove(at)).unwrap_or_default();
            let (quantity, amount) = (old.quantity.abs_diff(new.quantity), old.amount - new.amount);
            if quantity != 0 || amount != 0 {
                returned.push(Line { quantity: quantity.max(1), ..line(&old.description, amount) });
            }
        }
        returned.extend(left.into_iter().map(|new| Line { amount: -new.amount, ..new }));
        let sold = if before.extras.refunds.is_empty() { was } else { Vec::new() };
        Self { sold, returned, kept: return_fees(after) - return_fees(before) }
    }
}

/// Everything that is known about the money of a booking.
pub(super) struct History<'a> {
    pub(super) booking: &'a Booking,
    pub(super) refunds: Vec<Refund<'a>>,
    pub(super) decisions: Vec<Decision<'a>>,
    pub(super) layout: &'a Layout,
    pub(super) ledger: &'a Ledger,
    pub(super) notes: &'a Notes,
    /// The booking's lines now.
    pub(super) current: Vec<Line>,
}

impl History<'_> {
    /// Returns the lines of the sale, for which `paid` was paid.
    pub(super) fn sale(&self, paid: i64) -> Vec<Line> {
        let sold = self.notes.get(&0).map(|note| &note.sold).filter(|sold| sum(sold) == paid);
        let mut lines = sold.unwrap_or(&self.current).clone();
        let gone = paid - sum(&lines);
        push(&mut lines, t!("Tickets that were returned or exchanged since"), gone);
        lines
    }

    /// Returns the lines of the places that a refund records, unless they were exchanged for others.
    fn returned_places(&self, decision: &Decision<'_>) -> Vec<Line> {
        let places =
            decision.places.iter().flatten().filter(|_| decision.kind != RefundKind::Exchange);
        let places = places.map(|it| {
            let kind =
                if it.is_seat { PlaceKind::Seat(it.index) } else { PlaceKind::Area(it.index) };
            (kind, it.ticket_type.as_str(), it.price)
        });
        place_lines(self.layout, places)
    }

    fn note(&self, decision: &Decision<'_>) -> Option<&RefundNote> {
        self.notes.get(&(decision.first.number as usize))
    }

    /// Returns the lines of the credit note for one part of a decision.
    pub(super) fn refund(&self, decision: &Decision<'_>, part: &Refund<'_>) -> Vec<Line> {
        let whole = to_signed(decision.amount());
        let mut lines = if decision.is_for_places() {
            let places = self.returned_places(decision);
            let note = self.note(decision).filter(|note| {
                self.explains(note, whole) && places.iter().all(|it| note.returned.contains(it))
            });
            let RefundNote { returned: mut lines, kept, .. } =
                note.cloned().unwrap_or_else(|| self.reconstruct(decision, places));
            push(&mut lines, t!("Return fee that is kept"), -kept);
            let rest = whole - sum(&lines);
            push(&mut lines, t!("Already paid back by the bank (chargeback)"), rest);
            lines
        } else {
            vec![line(t!("Refunded amount"), whole)]
        };
        if part.number != decision.first.number && decision.first.is_carried(self.ledger) {
            push(&mut lines, t!("Set against the new order"), -to_signed(decision.first.amount));
        }
        let elsewhere = sum(&lines) - to_signed(part.amount);
        push(&mut lines, t!("Refunded with another credit note"), -elsewhere);
        lines
    }

    fn has_chargebacks(&self) -> bool {
        movements::chargebacks(self.booking).next().is_some()
            || !self.ledger.chargeback_shifts.is_empty()
    }

    /// Returns true if a note leads to the amount. Another command may have come between its reads of the booking.
    fn explains(&self, note: &RefundNote, amount: i64) -> bool {
        let due = sum(&note.returned) - note.kept;
        note.kept >= 0 && (due == amount || (due > amount && self.has_chargebacks()))
    }

    /// Returns what follows from the booking about a refund of places that has no note.
    fn reconstruct(&self, decision: &Decision<'_>, mut places: Vec<Line>) -> RefundNote {
        let refund = &decision.first;
        let amount = to_signed(decision.amount());
        let may_have_fee = |it: &Decision<'_>| {
            let is_by_seller =
                matches!(it.kind, RefundKind::Cancellation | RefundKind::Places | RefundKind::Move);
            it.is_for_places() && !is_by_seller && self.note(it).is_none()
        };
        let candidates = self.decisions.iter().filter(|it| may_have_fee(it)).count();
        let noted: i64 = self.notes.values().map(|note| note.kept).sum();
        let fees = (return_fees(self.booking) - noted).max(0);
        // The taxes of a refund are those of its places, before anything is deducted.
        let taxed = refund.taxes.iter().map(|tax| tax.gross).max().unwrap_or(0);
        let kept = match candidates {
            _ if !may_have_fee(decision) => 0,
            1 => fees,
            _ => (taxed - amount).clamp(0, fees),
        };
        let is_last =
            !self.decisions.iter().any(|it| it.first.number > refund.number && it.is_for_places());
        if is_last && self.booking.state == BookingState::Refunded {
            let returned = self.current.clone();
            let kept = if self.has_chargebacks() { kept } else { sum(&returned) - amount };
            let note = RefundNote { sold: Vec::new(), returned, kept };
            if kept <= fees && self.explains(&note, amount) {
                return note;
            }
        }
        let value = (amount + kept).max(if self.has_chargebacks() { taxed } else { 0 });
        if !places.is_empty() {
            let recorded = decision.places.iter().flatten().map(|it| to_signed(it.value)).sum();
            let rest =
                if self.has_chargebacks() { value.max(recorded) } else { value } - sum(&places);
            push(&mut places, t!("Fees, discounts and added taxes"), rest);
            return RefundNote { sold: Vec::new(), returned: places, kept };
        }
        let is_exchange = decision.kind == RefundKind::Exchange;
        let name =
            if is_exchange { t!("Difference to cheaper tickets") } else { t!("Returned tickets") };
        RefundNote { sold: Vec::new(), returned: vec![line(name, value)], kept }
    }
}

/// Translates the reason of a refund, unless a person wrote it. People can write the same words, so the kind must agree.
pub(super) fn reason_text<'a>(refund: &'a Refund<'_>, kind: RefundKind) -> &'a str {
    match (refund.cause(), kind) {
        (RefundCause::EventCancelled, RefundKind::Cancellation) => t!("The event was cancelled"),
        (RefundCause::Returned, RefundKind::Return) => t!("Returned by the customer"),
        (RefundCause::Exchanged, RefundKind::Exchange) => t!("Exchanged for cheaper tickets"),
        (RefundCause::ChargebackWon, RefundKind::ChargebackWon) => t!("A chargeback was reversed"),
        // These are the reason's own words, and the credit note may be issued before the verdict gives the kind.
        (RefundCause::Rejected, _) => t!("The order was not accepted"),
        // The cluster's own history, and the provider's ids that follow, mean nothing to the buyer.
        (RefundCause::Restored { .. }, RefundKind::Restored) => "",
        _ => &refund.reason,
    }
}

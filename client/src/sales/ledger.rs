//! Details of a sold booking's money: cash rounding, refunds of an amount, tenders of refunds, and the value of its
//! places.

use rowlock_proto::{BookingId, RequestKey, UserId};
use rowlock_types::ledger::RefundDetail;
use rowlock_types::money::combined::CombinedOrder;
use rowlock_types::money::seasons::SeasonDate;
pub use rowlock_types::money::{ChargebackShift, RefundReport};
use rowlock_types::moves::Move;

use crate::sales::money::Tender;
use crate::transport::wire::FromWire;

/// Details of a booking's money. They are empty if it paid just the prices of its places, or nothing yet.
#[derive(Clone, Debug, Default, PartialEq, Eq, FromWire)]
#[wire(message = Ledger, or_default)]
#[non_exhaustive]
pub struct Ledger {
    /// Part of the booking's total that comes from rounding cash.
    pub cash_rounding: i64,
    /// Refunded amounts that the booking's total and taxes are net of.
    pub reduction: u64,
    /// Numbers of the refunds of an amount, for which no places went back.
    pub amount_refunds: Vec<u32>,
    pub payouts: Vec<Payout>,
    /// Empty if the booking has no refund, unless it is a date of a season ticket and has an exchange.
    pub former_places: Vec<FormerPlace>,
    /// Amount that the booking's tax lines count more than once, since several taxes apply to it.
    pub tax_overlap: u64,
    pub shares: Vec<Share>,
    /// One for each refund, except for those that were stored without it.
    pub refund_details: Vec<RefundDetail>,
    /// The move onto this booking, and those away from it.
    pub moves: Vec<Move>,
    /// If present, what the booking was charged is a share of the charge that was made for this other booking.
    pub charged_for: Option<BookingId>,
    /// The clerk who held the booking at the desk, if it was given to a customer since.
    pub held_by: Option<UserId>,
    /// Present while the booking is being paid together with others, and once it was.
    pub combined: Option<Box<CombinedOrder>>,
    /// Present if the booking is a date of a season ticket.
    pub season: Option<Box<SeasonDate>>,
    /// The parts of chargebacks that the booking has given to others, or taken from them.
    pub chargeback_shifts: Vec<ChargebackShift>,
    /// The failed and pending attempts to pay refunds, oldest first. The refund of a late payment has them too.
    pub refund_reports: Vec<RefundReport>,
    /// The key of the command that decided each refund. Nodes of 0.3.0 send none.
    pub refund_keys: Vec<RequestKey>,
    /// The key of each exchange, oldest first. Nodes of 0.3.0 send none.
    pub exchange_keys: Vec<RequestKey>,
    /// True if the text of the booking's direct sale only reads like that of a move.
    pub is_no_move: bool,
}

/// A refund that was paid at the desk with a named tender.
#[derive(Clone, Copy, Debug, PartialEq, Eq, FromWire)]
#[wire(message = Payout)]
#[non_exhaustive]
pub struct Payout {
    /// Number of the refund in its booking.
    pub refund: u32,
    pub tender: Tender,
    /// Amount that was handed over. It differs from the refund's if cash was rounded.
    pub amount: u64,
}

/// A place that a booking no longer has: it was refunded, exchanged, or released before the sale.
#[derive(Clone, Debug, PartialEq, Eq, FromWire)]
#[wire(message = FormerPlace)]
#[non_exhaustive]
pub struct FormerPlace {
    pub number: u32,
    pub is_seat: bool,
    /// Index of the seat, or of the area.
    pub index: u32,
    pub category: u32,
    pub ticket_type: String,
    pub price: u64,
    /// The price with its discounts, fees and taxes. It is a proportion, like the values of a [`Share`].
    pub value: u64,
}

/// Value of a booking's places of one category and ticket type, with their discounts, fees and taxes. The values are
/// proportions: rounding keeps them from adding up to the total.
#[derive(Clone, Debug, PartialEq, Eq, FromWire)]
#[wire(message = LedgerShare)]
#[non_exhaustive]
pub struct Share {
    /// Index into the map's categories.
    pub category: u32,
    pub ticket_type: String,
    /// Value of the places that the booking still has.
    pub kept: u64,
    /// Value of the places that were refunded.
    pub returned: u64,
    /// Number of the places whose value is `returned`.
    pub returned_places: u32,
}

impl Ledger {
    /// Returns how the refund with this number was paid, if the desk named a tender.
    pub fn payout(&self, refund: u32) -> Option<Payout> {
        self.payouts.iter().find(|it| it.refund == refund).copied()
    }

    /// Returns the provider's id of the refund with this number, while it is pending there.
    pub fn pending_refund(&self, refund: u32) -> Option<&str> {
        let mut reports = self.refund_reports.iter();
        let pending = reports.find(|report| report.refund == refund && !report.is_failed)?;
        Some(&pending.reference)
    }

    /// Returns how many attempts to pay the refund with this number have failed.
    pub fn refund_failures(&self, refund: u32) -> usize {
        let reports = self.refund_reports.iter();
        reports.filter(|report| report.refund == refund && report.is_failed).count()
    }

    /// Returns the idempotency key under which a shop asks its provider for a refund of this ledger's booking. It
    /// changes with each failure, since the provider would answer the old key with the failed attempt.
    pub fn refund_key(&self, booking: BookingId, refund: u32) -> String {
        match self.refund_failures(refund) {
            0 => format!("{booking}:refund:{refund}"),
            failures => format!("{booking}:refund:{refund}:{failures}"),
        }
    }
}

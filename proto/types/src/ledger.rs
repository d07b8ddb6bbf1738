//! Details of the money of a sold booking, as readers see them.

use bincode::{Decode, Encode};
use rowlock_proto::ids::{BookingId, RequestKey, UserId};

use crate::money::combined::CombinedOrder;
use crate::money::moves::Move;
use crate::money::seasons::SeasonDate;
use crate::money::{ChargebackShift, RefundReport, Tender};
use crate::wire::{FromWire, IntoWire};

#[derive(Clone, Debug, PartialEq, Eq, Default, IntoWire)]
#[wire(message = Ledger)]
pub struct LedgerView {
    /// Part of the booking's total that comes from rounding cash.
    pub cash_rounding: i64,
    /// Refunded amounts that the booking's total is net of.
    pub reduction: u64,
    /// Numbers of the refunds of an amount.
    pub amount_refunds: Vec<u32>,
    pub payouts: Vec<Payout>,
    /// Empty if the booking has no refund, unless it is a date of a season ticket and has an exchange.
    pub former_places: Vec<FormerPlace>,
    /// Amount that the booking's tax lines count more than once.
    pub tax_overlap: u64,
    pub shares: Vec<Share>,
    pub refund_details: Vec<RefundDetail>,
    pub moves: Vec<Move>,
    pub charged_for: Option<BookingId>,
    pub held_by: Option<UserId>,
    pub combined: Option<CombinedOrder>,
    pub season: Option<SeasonDate>,
    pub chargeback_shifts: Vec<ChargebackShift>,
    pub refund_reports: Vec<RefundReport>,
    pub refund_keys: Vec<RequestKey>,
    pub exchange_keys: Vec<RequestKey>,
    pub is_no_move: bool,
}

/// Most refunds of an amount that one booking may have.
pub const AMOUNT_REFUNDS_MAX: usize = 32;

/// A refund that was paid at the desk with a named tender.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode, IntoWire)]
#[wire(message = Payout)]
pub struct Payout {
    pub refund: u32,
    pub tender: Tender,
    /// Amount that was handed over. It differs from the refund's if cash was rounded.
    pub amount: u64,
}

/// A place that a booking no longer has: it was refunded, exchanged, or released before the sale.
#[derive(Clone, Debug, PartialEq, Eq, IntoWire)]
#[wire(message = FormerPlace)]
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

/// Value of a booking's places of one category and ticket type, with their discounts, fees and taxes.
#[derive(Clone, Debug, PartialEq, Eq, IntoWire)]
#[wire(message = LedgerShare)]
pub struct Share {
    pub category: u32,
    pub ticket_type: String,
    /// Value of the places that the booking still has, and of those that were refunded.
    pub kept: u64,
    pub returned: u64,
    /// Number of the places whose value is `returned`.
    pub returned_places: u32,
}

/// The cause of a refund.
// The order of the variants is the stored format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode, FromWire, IntoWire)]
#[wire(enumeration = RefundKind)]
#[non_exhaustive]
pub enum RefundKind {
    /// Not recorded, or unknown to this release.
    #[wire(other)]
    Other,
    /// The organiser refunded places.
    Places,
    /// The organiser refunded an amount, and the booking kept its places.
    Amount,
    /// The customer returned places.
    Return,
    /// The difference to cheaper places of the same event.
    Exchange,
    Cancellation,
    /// A refund is owed again, because the chargeback that had replaced it was reversed.
    ChargebackWon,
    /// A fraud review rejected the order.
    Rejection,
    /// The provider had paid it before a restore lost it.
    Restored,
    /// The payment came after the places had gone.
    LatePayment,
    /// The places were replaced by those of a booking for another date.
    Move,
    /// The part of moved places' value that the other date did not use.
    MoveSurplus,
}

/// The facts of a refund that was decided under cluster version 3 or later.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode, FromWire, IntoWire)]
#[wire(message = RefundDetail)]
#[non_exhaustive]
pub struct RefundDetail {
    /// Number of the refund in its booking.
    pub refund: u32,
    pub kind: RefundKind,
    /// Numbers of the places that were given up. If a refund has several parts, the first lists them.
    pub places: Vec<u32>,
    /// The new booking of a move.
    pub counterpart: Option<BookingId>,
}

impl RefundDetail {
    #[doc(hidden)]
    pub const fn new(
        refund: u32,
        kind: RefundKind,
        places: Vec<u32>,
        counterpart: Option<BookingId>,
    ) -> Self {
        Self { refund, kind, places, counterpart }
    }
}

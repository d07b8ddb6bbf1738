//! Money outside the payment fence: desk sales, captures, chargebacks, exchanges, returns and receipts.

mod chargeback_shift;
pub mod combined;
pub mod moves;
pub mod purchases;
mod refund_report;
pub mod reservations;
pub mod season_records;
pub mod seasons;

use bincode::{Decode, Encode};
use rowlock_proto::ids::{BookingId, RequestKey, UserId};

pub use self::chargeback_shift::ChargebackShift;
use self::combined::{OrderPayment, OrderShare, check_part, check_shares};
use self::moves::{Handover, MovePlan, check_owner};
pub use self::refund_report::RefundReport;
use crate::cart::{Cart, check_cart, check_places, check_places_and_seats};
use crate::limits::{
    NAME_BYTES_MAX, PRICE_MAX, SEATS_PER_HOLD_MAX, TEXT_BYTES_MAX, required, text,
};
use crate::refusal::{Refusal, invalid};
use crate::wire::{FromWire, IntoWire};

/// Highest possible price of one booking.
pub(crate) const AMOUNT_MAX: u64 = PRICE_MAX * SEATS_PER_HOLD_MAX as u64;

pub const PAPER_BYTES_MAX: usize = 64 << 10;

#[derive(Clone, Debug, PartialEq, Eq, FromWire)]
#[wire(message = MoneyCommand, shared(booking))]
pub enum MoneyCommand {
    /// Sells a hold without using a payment provider.
    ConfirmDirect {
        booking: BookingId,
        #[wire(flatten)]
        sale: Box<DirectSale>,
    },
    /// Records that the provider has authorised the payment attempt. The server requests the capture next.
    CommitAuthorized { booking: BookingId, attempt: u32, intent: String },
    /// Exchanges some places of a hold, or of a sold booking, for others: all or nothing.
    Exchange {
        booking: BookingId,
        #[wire(flatten)]
        order: Box<ExchangeOrder>,
    },
    /// Returns sold places at the customer's request, under the refund policy that applied at the sale.
    ReturnPlaces {
        booking: BookingId,
        #[wire(flatten)]
        order: Box<ReturnOrder>,
    },
    /// Records a chargeback: a bank took money back.
    MarkChargeback {
        booking: BookingId,
        #[wire(flatten)]
        order: Box<ChargebackOrder>,
    },
    /// Reverses a chargeback: its money was returned.
    ReverseChargeback {
        booking: BookingId,
        #[wire(flatten)]
        reference: String,
    },
    /// Stores a receipt or a credit note as it was issued.
    KeepPaper {
        booking: BookingId,
        #[wire(flatten)]
        paper: Box<Paper>,
    },
    /// Records a refund that the provider paid and a restore lost.
    RecordRefund {
        booking: BookingId,
        #[wire(flatten)]
        refund: Box<LostRefund>,
    },
    /// Refunds places or an amount, on behalf of the organiser.
    RefundBooking {
        booking: BookingId,
        #[wire(flatten)]
        order: Box<BookingRefund>,
    },
    /// Records that a refund was paid at the desk, and with which tender.
    SettleAtDesk { booking: BookingId, refund: u32, paid: Box<DeskPayment> },
    /// Reserves a desk hold for a move from another date.
    BeginMove {
        booking: BookingId,
        #[wire(flatten)]
        plan: Box<MovePlan>,
    },
    /// Commits a move: the old booking gives up its places and the carried money.
    MoveOut {
        booking: BookingId,
        #[wire(flatten)]
        plan: Box<MovePlan>,
    },
    /// Makes the old booking refuse a move for good, unless it has committed it.
    AbandonMove {
        booking: BookingId,
        #[wire(flatten)]
        plan: Box<MovePlan>,
    },
    /// Sells the hold of a committed move, or ends the wait of an abandoned one.
    SettleMove { booking: BookingId, attempt: u32, handover: Option<Box<Handover>> },
    /// Refunds the money that was carried to a booking which a restore has lost.
    RefundMove {
        booking: BookingId,
        #[wire(flatten)]
        plan: Box<MovePlan>,
    },
    /// Gives a desk sale to a customer.
    SetOwner {
        booking: BookingId,
        #[wire(flatten)]
        owner: UserId,
    },
    /// Reports in the feed that nobody has finished a payment attempt.
    ReportUnresolved {
        booking: BookingId,
        #[wire(flatten)]
        attempt: u32,
    },
    /// Begins a payment attempt for several bookings, of which this is the lead.
    BeginOrder { booking: BookingId, shares: Vec<OrderShare> },
    /// Reserves a hold for the lead's attempt.
    JoinOrder { booking: BookingId, lead: BookingId, attempt: u32, amount: u64 },
    /// Records that all parts have joined.
    PrepareOrder {
        booking: BookingId,
        #[wire(flatten)]
        attempt: u32,
    },
    /// Commits a prepared order without a provider.
    SellOrder { booking: BookingId, attempt: u32, sale: Box<DirectSale> },
    /// Sells a part of a committed order, or makes that of a failed one a hold again.
    SettlePart {
        booking: BookingId,
        lead: BookingId,
        attempt: u32,
        payment: Option<Box<OrderPayment>>,
    },
    /// Refunds the share of a part that a restore has lost.
    RefundPart {
        booking: BookingId,
        #[wire(flatten)]
        part: BookingId,
    },
    /// Gives a part of a chargeback to another booking, or takes it from one.
    ShiftChargeback {
        booking: BookingId,
        #[wire(flatten)]
        shift: Box<ChargebackShift>,
    },
    /// Like `BeginMove`, and lowers the hold's price by what refunds of an amount have taken off the old places.
    BeginReducedMove { booking: BookingId, plan: Box<MovePlan>, reduction: u64 },
    /// Records that a refund is pending at the provider, or has failed there.
    ReportRefund {
        booking: BookingId,
        #[wire(flatten)]
        report: Box<RefundReport>,
    },
}

/// An organiser's refund: of places, or of an amount.
#[derive(Clone, Debug, PartialEq, Eq, Default, Encode, Decode, FromWire)]
#[wire(message = RefundBooking)]
pub struct BookingRefund {
    /// Places to refund, by number and by seat. If both lists are empty and there is no amount, all remaining places
    /// are refunded.
    pub places: Vec<u32>,
    pub seats: Vec<u32>,
    pub reason: String,
    /// If true, the places are blocked instead of going back on sale.
    pub block: bool,
    /// If true, tickets that were used are refunded too.
    pub include_used: bool,
    /// If not 0, this amount is refunded, and the booking keeps its places.
    pub amount: u64,
    /// If present, the refund is paid at the desk now, however the booking was paid.
    pub paid: Option<DeskPayment>,
}

/// Payment of a refund at the desk.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode, FromWire, IntoWire)]
#[wire(message = DeskPayment)]
pub struct DeskPayment {
    pub tender: Tender,
    /// Reference in the seller's own ledger.
    pub reference: String,
}

impl BookingRefund {
    fn check(&self) -> Result<(), Refusal> {
        text("reason", &self.reason, NAME_BYTES_MAX)?;
        let is_about_places =
            !self.places.is_empty() || !self.seats.is_empty() || self.block || self.include_used;
        if self.amount != 0 && is_about_places {
            return Err(invalid("specify either places or an amount to refund, not both"));
        }
        self.paid.as_ref().map_or(Ok(()), DeskPayment::check)?;
        check_places_and_seats(&self.places, &self.seats)
    }
}

impl DeskPayment {
    pub(crate) fn check(&self) -> Result<(), Refusal> {
        match self.tender {
            Tender::Free | Tender::Complimentary => {
                Err(invalid("a refund must be paid in cash, by card or on invoice"))
            }
            Tender::Cash | Tender::Card | Tender::Invoice => {
                required("reference", &self.reference)?;
                text("reference", &self.reference, NAME_BYTES_MAX)
            }
        }
    }
}

/// A refund that the provider paid and a restore lost.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode, FromWire)]
#[wire(message = LostRefund)]
pub struct LostRefund {
    pub places: Vec<u32>,
    /// Amount that the provider paid. Under a refund policy, the rest of the price is a return fee.
    pub amount: u64,
    pub reason: String,
}

/// Money that a bank took back.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode, FromWire, IntoWire)]
#[wire(message = Chargeback, except(at_ms, reversed_ms))]
pub struct ChargebackOrder {
    /// The provider's ID for the chargeback.
    pub reference: String,
    pub amount: u64,
    pub reason: String,
    /// If true, the booking's tickets are invalid until the chargeback is reversed.
    pub void: bool,
}

/// The places that an exchange gives up, and the cart of new places that replace them.
#[derive(Clone, Debug, PartialEq, Eq, Default, FromWire)]
#[wire(message = ExchangePlaces)]
pub struct ExchangeOrder {
    /// Places to give up, by number and by seat. If both lists are empty, all remaining places are given up.
    /// Transferred tickets move to the new places in order: the first old place to the first new one, and so on.
    pub give: Vec<u32>,
    pub give_seats: Vec<u32>,
    pub take: Cart,
    /// Payment of the price difference at the desk, if the new places cost more.
    pub paid: Option<Box<DirectSale>>,
}

/// Sold places that a customer gives back.
#[derive(Clone, Debug, PartialEq, Eq, Default, FromWire)]
#[wire(message = ReturnPlaces)]
pub struct ReturnOrder {
    /// Places to return, by their number in the booking or by seat. If both lists are empty, all remaining places are
    /// returned.
    pub places: Vec<u32>,
    pub seats: Vec<u32>,
    /// The customer's reason; may be empty.
    pub reason: String,
}

/// Sale of a hold without a payment provider.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode, FromWire, IntoWire)]
#[wire(message = DirectSale)]
pub struct DirectSale {
    pub tender: Tender,
    /// Amount taken: the price, or 0 for a free or complimentary sale.
    pub amount: u64,
    /// Reference in the seller's own ledger.
    pub reference: String,
    /// Reason for the sale; required for complimentary tickets.
    pub reason: String,
}

impl MoneyCommand {
    pub fn check(&self) -> Result<(), Refusal> {
        match self {
            Self::ConfirmDirect { sale, .. } | Self::SellOrder { sale, .. } => sale.check(),
            Self::Exchange { order, .. } => order.check(),
            Self::ReturnPlaces { order, .. } => {
                text("reason", &order.reason, NAME_BYTES_MAX)?;
                check_places_and_seats(&order.places, &order.seats)
            }
            Self::CommitAuthorized { intent, .. } => text("intent", intent, TEXT_BYTES_MAX),
            Self::MarkChargeback { order, .. } => {
                required("reference", &order.reference)?;
                text("reason", &order.reason, NAME_BYTES_MAX)?;
                if order.amount == 0 {
                    return Err(invalid("the chargeback amount must be greater than 0"));
                }
                Ok(())
            }
            Self::ReverseChargeback { reference, .. } => required("reference", reference),
            Self::KeepPaper { paper, .. } => paper.check(),
            Self::RefundBooking { order, .. } => order.check(),
            Self::SettleAtDesk { paid, .. } => paid.check(),
            Self::ShiftChargeback { booking, shift } => shift.check(*booking),
            Self::ReportRefund { report, .. } => report.check(),
            Self::BeginMove { booking, plan } => plan.check(*booking, plan.new),
            Self::BeginReducedMove { reduction, .. } if *reduction > AMOUNT_MAX => {
                Err(invalid(format!("reduction {reduction} is over {AMOUNT_MAX} minor units")))
            }
            Self::BeginReducedMove { booking, plan, .. } => plan.check(*booking, plan.new),
            Self::MoveOut { booking, plan }
            | Self::AbandonMove { booking, plan }
            | Self::RefundMove { booking, plan } => plan.check(*booking, plan.old),
            Self::SettleMove { handover, .. } => {
                handover.as_deref().map_or(Ok(()), Handover::check)
            }
            Self::SetOwner { owner, .. } => check_owner(*owner),
            Self::ReportUnresolved { .. } | Self::PrepareOrder { .. } => Ok(()),
            Self::BeginOrder { booking, shares } => check_shares(*booking, shares),
            Self::JoinOrder { booking: part, lead, .. }
            | Self::RefundPart { booking: lead, part } => check_part(*part, *lead),
            Self::SettlePart { booking, lead, payment, .. } => {
                check_part(*booking, *lead)?;
                payment.as_deref().map_or(Ok(()), OrderPayment::check)
            }
            Self::RecordRefund { refund, .. } => {
                text("reason", &refund.reason, NAME_BYTES_MAX)?;
                check_places(&refund.places)
            }
        }
    }
}

impl ExchangeOrder {
    pub fn check(&self) -> Result<(), Refusal> {
        check_places_and_seats(&self.give, &self.give_seats)?;
        check_cart(&self.take)?;
        match &self.paid {
            None => Ok(()),
            Some(sale) => match sale.tender {
                Tender::Free | Tender::Complimentary => {
                    Err(invalid("a difference is paid in cash, by card or on invoice"))
                }
                Tender::Cash | Tender::Card | Tender::Invoice => sale.check(),
            },
        }
    }
}

impl DirectSale {
    pub(crate) fn check(&self) -> Result<(), Refusal> {
        text("reference", &self.reference, NAME_BYTES_MAX)?;
        text("reason", &self.reason, NAME_BYTES_MAX)?;
        if self.amount > AMOUNT_MAX {
            return Err(invalid(format!(
                "amount {} is over {AMOUNT_MAX} minor units",
                self.amount
            )));
        }
        match self.tender {
            Tender::Free | Tender::Complimentary if self.amount != 0 => {
                Err(invalid("the amount of a free or complimentary sale must be 0"))
            }
            Tender::Free => Ok(()),
            // Tickets are not given away without a reason.
            Tender::Complimentary => required("reason", &self.reason),
            // Payments at the desk need a reference, by which the desk's ledger can be searched.
            Tender::Cash | Tender::Card | Tender::Invoice => required("reference", &self.reference),
        }
    }
}

/// Payment method of a booking that was paid for without a payment provider.
// The order of the variants is the stored format.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Encode, Decode, FromWire, IntoWire,
)]
#[wire(enumeration = Tender)]
pub enum Tender {
    /// The booking costs nothing.
    Free,
    /// Given away, whatever the price.
    Complimentary,
    Cash,
    Card,
    Invoice,
}

/// Money that was taken without a payment provider.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode, IntoWire)]
#[wire(message = Receipt)]
pub struct Receipt {
    /// Key of the request that recorded the payment, to recognise retries (P4).
    #[wire(skip)]
    pub key: RequestKey,
    pub tender: Tender,
    pub amount: u64,
    /// Reference in the seller's own ledger.
    pub reference: String,
    pub reason: String,
    pub at_ms: u64,
}

/// Money that a bank took back from the seller.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode, IntoWire)]
#[wire(message = Chargeback)]
pub struct Chargeback {
    /// The provider's ID for the chargeback, unique within the booking.
    pub reference: String,
    pub amount: u64,
    pub reason: String,
    /// If true, the booking's tickets are invalid until the chargeback is reversed.
    pub void: bool,
    pub at_ms: u64,
    /// Time at which the chargeback was reversed, or `None` if it was not reversed.
    pub reversed_ms: Option<u64>,
}

// The order of the variants and of their fields is the stored format.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode, IntoWire)]
#[wire(message = MoneyChanged, shared(booking))]
pub enum MoneyChange {
    /// A hold was sold without a payment provider.
    #[wire(message = DirectSale)]
    SoldDirect {
        booking: BookingId,
        tender: Tender,
        amount: u64,
        reference: String,
        reason: String,
    },
    /// Refund number `refund` is to be paid at the desk, where the money was taken.
    #[wire(message = RefundPart)]
    DeskRefundOwed { booking: BookingId, refund: u32, amount: u64 },
    /// The payment is authorised, and about to be captured: the seats now belong to the booking.
    #[wire(message = CommitAuthorized)]
    PaymentCommitted { booking: BookingId, attempt: u32, intent: String },
    #[wire(message = Chargeback, except(at_ms, reversed_ms))]
    ChargedBack { booking: BookingId, reference: String, amount: u64, reason: String, void: bool },
    ChargebackReversed {
        booking: BookingId,
        #[wire(flatten)]
        reference: String,
    },
    /// A chargeback reduced a refund that was still owed, or an attempt to pay a refund failed. `amount` is left to pay.
    #[wire(message = RefundPart)]
    RefundCut { booking: BookingId, refund: u32, amount: u64 },
    /// Places of a booking were exchanged. `gone` and `came` are the numbers of the old and the new places. In the
    /// feed, the changes to the seats precede this change, and the change for a refund, if any, follows it.
    PlacesExchanged {
        booking: BookingId,
        gone: Vec<u32>,
        came: Vec<u32>,
        /// Additional amount that the customer paid at the desk.
        amount: u64,
    },
}

/// A receipt or a credit note as it was first issued. The caller defines the format of its content.
#[derive(Clone, PartialEq, Eq, Encode, Decode, FromWire, IntoWire)]
#[wire(message = Paper)]
pub struct Paper {
    /// Position among the booking's receipts, chosen by the API servers.
    pub place: u32,
    /// The opaque content of the receipt, at most 64 KiB.
    pub content: Vec<u8>,
}

impl std::fmt::Debug for Paper {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        // Names and addresses stay out of logs.
        f.debug_struct("Paper").field("place", &self.place).finish_non_exhaustive()
    }
}

impl Paper {
    #[doc(hidden)]
    pub fn check(&self) -> Result<(), Refusal> {
        if (1..=PAPER_BYTES_MAX).contains(&self.content.len()) {
            return Ok(());
        }
        Err(invalid(format!("a receipt or credit note must have 1 to {PAPER_BYTES_MAX} bytes")))
    }
}

/// A refund, owed or paid.
#[derive(Clone, Debug, PartialEq, Eq, FromWire, IntoWire)]
#[wire(message = RefundLine)]
pub struct RefundLine {
    pub booking: BookingId,
    pub user: UserId,
    /// Number of the refund in its booking; `None` for the full refund of a payment that came too late.
    pub refund: Option<u32>,
    pub amount: u64,
    pub decided_ms: u64,
    pub reason: String,
    /// The provider's ID for the refund; empty while the refund is owed.
    pub reference: String,
    /// The payment that is refunded; empty if the refund is paid at the desk.
    pub intent: String,
}

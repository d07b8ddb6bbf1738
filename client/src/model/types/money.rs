//! The money of bookings and events.

use rowlock_proto::wire::{Error as Malformed, FromWire};
use rowlock_types::money::{ChargebackOrder, DirectSale, RefundLine, Tender};

/// Record of money that was taken without a payment provider, or of a sale without money.
#[derive(Clone, Debug, PartialEq, Eq, FromWire)]
#[wire(message = Receipt)]
pub struct Receipt {
    pub tender: Tender,
    pub amount: u64,
    pub reference: String,
    pub reason: String,
    pub at_ms: u64,
}

/// A chargeback, and whether it was reversed.
#[derive(Clone, Debug, PartialEq, Eq, FromWire)]
#[wire(message = Chargeback)]
#[non_exhaustive]
pub struct Chargeback {
    #[wire(flatten)]
    pub order: ChargebackOrder,
    pub at_ms: u64,
    /// When the money came back; `None`: the chargeback stands.
    pub reversed_ms: Option<u64>,
}

/// Money movements of a booking, besides its one payment.
#[derive(Clone, Debug, Default, PartialEq, Eq, FromWire)]
#[wire(message = BookingMoney)]
pub struct BookingMoney {
    /// It was sold without a payment provider: the first receipt says how.
    pub direct: bool,
    pub receipts: Vec<Receipt>,
    /// Numbers of the refunds that are paid at the desk, not by a provider.
    pub desk_refunds: Vec<u32>,
    pub chargebacks: Vec<Chargeback>,
    /// Fees kept from the price of places that the customer gave back.
    pub return_fees: u64,
}

/// The sums of an event, in minor units of its currency.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, FromWire)]
#[wire(message = EventMoney)]
#[non_exhaustive]
pub struct EventMoney {
    /// Sum charged through payment providers.
    pub provider: u64,
    pub cash: u64,
    pub card: u64,
    pub invoice: u64,
    /// Sum that another system took for the imported orders.
    pub imported: u64,
    /// Refunds that were decided, paid or not.
    pub refunded: u64,
    /// Refunds that are not paid yet.
    pub owed: u64,
    /// Chargebacks that stand, and how many.
    pub charged_back: u64,
    pub chargebacks: u64,
    /// Bookings that were sold, whatever became of them, and those that were given away.
    pub sold: u64,
    pub complimentary: u64,
}

/// Change of a booking's money.
#[derive(Clone, Debug, PartialEq, Eq, FromWire)]
#[wire(message = MoneyChanged, except(booking))]
pub enum MoneyChange {
    SoldDirect(DirectSale),
    /// A refund of money that was taken at the desk, and is owed there.
    #[wire(message = RefundPart)]
    DeskRefundOwed {
        refund: u32,
        amount: u64,
    },
    /// The payment is authorised, and about to be captured.
    #[wire(message = CommitAuthorized)]
    PaymentCommitted {
        attempt: u32,
        intent: String,
    },
    ChargedBack(ChargebackOrder),
    ChargebackReversed {
        #[wire(flatten)]
        reference: String,
    },
    /// A bank had paid back a part of a refund that was still owed: only this amount is left of it. Also says
    /// that a refund is [owed again](crate::types::ChangeDetail::RefundFailed).
    #[wire(message = RefundPart)]
    RefundCut {
        refund: u32,
        amount: u64,
    },
    /// Places were exchanged for others, by their numbers; `amount` was paid on top, at the desk.
    PlacesExchanged {
        gone: Vec<u32>,
        came: Vec<u32>,
        amount: u64,
    },
}

/// Amount that is paid or refunded at one rate.
#[derive(Clone, Debug, PartialEq, Eq, FromWire)]
#[wire(message = TaxLine)]
pub struct TaxLine {
    pub name: String,
    /// Thousandths of a percent.
    pub rate: u32,
    pub included: bool,
    /// Amount with the tax, in minor units. Negative in a refund where an exchange brought dearer places at this rate.
    pub gross: i64,
    pub tax: i64,
}

/// A page of refunds.
#[derive(Clone, Debug, PartialEq, Eq, FromWire)]
#[wire(message = RefundList)]
#[non_exhaustive]
pub struct RefundPage {
    /// May be empty on a page that is not the last.
    #[wire(name = refunds)]
    pub lines: Vec<RefundLine>,
    /// The booking number to go on from; `None`: that was the last page.
    #[wire(from = unless_zero)]
    pub next_seq: Option<u32>,
}

fn unless_zero(number: u32) -> Result<Option<u32>, Malformed> {
    Ok((number != 0).then_some(number))
}

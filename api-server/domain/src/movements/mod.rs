//! The money of an order as one list: its payments, refunds and chargebacks. Amounts are in minor units.
//!
//! Views, receipts, reports and exports all read this list. Reading it allocates nothing. [`breakdown()`] splits it by
//! ticket type or category.

mod breakdown;
mod decision;
mod voiding;

use std::ops::Deref;

use rowlock_client::ledger::Ledger;
use rowlock_client::moves::RefundKind;
use rowlock_client::types::{
    self, Booking, BookingReference, BookingState, Chargeback, Receipt, TaxLine, Tender,
};

pub use self::breakdown::{Amounts, Breakdown, Category, Entry, breakdown, share_out};
pub use self::decision::{Decision, decisions, portion};
pub use self::voiding::{is_voided_by, is_voided_by_chargeback, lifted_at, voids_tickets};
use crate::status::{RefundPayer, RefundStatus};
use crate::stored_texts::{self, RefundCause};

#[derive(Clone, Copy, Debug)]
pub enum Movement<'a> {
    Payment(Payment<'a>),
    Refund(Refund<'a>),
    Chargeback(&'a Chargeback),
    /// The money of a chargeback came back.
    Reversal {
        amount: u64,
        at_ms: u64,
    },
    /// A payment that came after the places had gone, and so is refunded in full. Nothing was sold.
    LatePayment {
        amount: u64,
        refund: RefundStatus,
    },
}

/// Returns the payments, then the refunds, then the chargebacks. The first is the sale, even if that was for nothing.
pub fn movements(booking: &Booking) -> impl Iterator<Item = Movement<'_>> {
    let is_late = booking.state == BookingState::RefundDue;
    let late = is_late.then(|| Movement::LatePayment {
        amount: booking.extras.charged,
        refund: refunds(booking).next().map_or(RefundStatus::Owed, |it| it.status),
    });
    let disputes = chargebacks(booking).flat_map(|it| {
        let reversal = |at_ms| Movement::Reversal { amount: it.order.amount, at_ms };
        std::iter::once(Movement::Chargeback(it)).chain(it.reversed_ms.map(reversal))
    });
    let refunds = refunds(booking).filter(move |_| !is_late).map(Movement::Refund);
    payments(booking).map(Movement::Payment).chain(refunds).chain(disputes).chain(late)
}

/// The sums of an order's movements.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Totals {
    pub paid: u64,
    /// The part of `paid` that another system took.
    pub imported: u64,
    /// Refunds, paid or still owed.
    pub refunded: u64,
    /// Chargebacks that were not reversed.
    pub charged_back: u64,
}

impl Totals {
    pub fn of(booking: &Booking) -> Self {
        let mut totals = Self::default();
        for movement in movements(booking) {
            match movement {
                Movement::Payment(payment) => {
                    totals.paid += payment.amount;
                    totals.imported += if payment.is_imported { payment.amount } else { 0 };
                }
                Movement::Refund(refund) => totals.refunded += refund.amount,
                Movement::Chargeback(taken) => totals.charged_back += taken.order.amount,
                Movement::Reversal { amount, .. } => totals.charged_back -= amount,
                Movement::LatePayment { amount, .. } => {
                    totals.paid += amount;
                    totals.refunded += amount;
                }
            }
        }
        totals
    }
}

#[derive(Clone, Copy, Debug)]
pub struct Payment<'a> {
    /// `None` for the sale. The difference of an exchange has its index among the payments without a provider.
    pub difference: Option<u16>,
    pub amount: u64,
    pub at_ms: u64,
    /// The record of a payment without a provider.
    pub receipt: Option<&'a Receipt>,
    /// True if another system took the money, so that it was never in a till.
    pub is_imported: bool,
}

/// Returns the payments of an order that was sold.
pub fn payments(booking: &Booking) -> impl Iterator<Item = Payment<'_>> {
    let is_direct = direct_sale(booking).is_some();
    let online = (booking.state.was_sold() && !is_direct).then_some(Payment {
        difference: None,
        amount: booking.extras.charged,
        at_ms: booking.confirmed_ms,
        receipt: None,
        is_imported: false,
    });
    let receipts = booking.extras.money.iter().flat_map(|money| &money.receipts);
    online.into_iter().chain((0..).zip(receipts).map(move |(number, receipt)| {
        let is_sale = is_direct && number == 0;
        Payment {
            difference: (!is_sale).then_some(number),
            amount: receipt.amount,
            at_ms: receipt.at_ms,
            receipt: Some(receipt),
            is_imported: is_sale && booking.old_order_number().is_some(),
        }
    }))
}

/// Returns the amounts of the first payments, which make up the sale. A move that carries money may have several.
pub fn sale_amounts(booking: &Booking, ledger: &Ledger) -> Vec<u64> {
    let carried = payments(booking).filter(|it| it.is_carried(ledger)).count();
    let pays_more =
        ledger.moves.iter().any(|it| it.plan.new == booking.id && it.plan.sale.is_some());
    payments(booking).take((carried + usize::from(pays_more)).max(1)).map(|it| it.amount).collect()
}

/// Returns the payments that were taken here without a provider.
pub fn desk_payments(booking: &Booking) -> impl Iterator<Item = &Receipt> {
    payments(booking).filter(|it| !it.is_imported).filter_map(|it| it.receipt)
}

/// Returns the sale of a booking that was sold without a payment provider.
pub fn direct_sale(booking: &Booking) -> Option<&Receipt> {
    booking.extras.money.as_deref().filter(|money| money.direct)?.receipts.first()
}

/// True if the tickets were given away.
pub fn is_complimentary(booking: &Booking) -> bool {
    direct_sale(booking).is_some_and(|sale| sale.tender == Tender::Complimentary)
}

/// Returns the taxes of all payments together: those of the places that are still sold, and those that were refunded.
pub fn paid_taxes(booking: &Booking) -> impl Iterator<Item = &TaxLine> {
    let current = booking.extras.taxes.iter().filter(|_| booking.state == BookingState::Confirmed);
    current.chain(booking.extras.refunds.iter().flat_map(|refund| &refund.taxes))
}

#[derive(Clone, Copy, Debug)]
pub struct Refund<'a> {
    /// The number of the refund in its booking.
    pub number: u32,
    pub status: RefundStatus,
    pub payer: RefundPayer,
    stored: &'a types::Refund,
}

impl Deref for Refund<'_> {
    type Target = types::Refund;

    fn deref(&self) -> &types::Refund {
        self.stored
    }
}

impl<'a> Refund<'a> {
    pub fn is_owed(&self) -> bool {
        self.status == RefundStatus::Owed
    }

    /// True if the organiser pays it, perhaps in another way than the order was paid.
    pub fn is_at_desk(&self) -> bool {
        self.payer == RefundPayer::Desk
    }

    pub fn cause(&self) -> RefundCause<'a> {
        RefundCause::of(&self.stored.reason)
    }

    /// Returns the order that the refund paid for, in a move to another date.
    pub fn credited_order(&self) -> Option<BookingReference> {
        stored_texts::credited_order(&self.reference)
    }

    /// Returns the ids of the provider's refunds that are known to have paid this one.
    pub fn provider_ids(self, ledger: &Ledger) -> impl Iterator<Item = &'a str> + use<'a> {
        // People can write the reason of a restored refund too, so its kind must agree.
        let restored = match (self.cause(), self.kind(ledger)) {
            (RefundCause::Restored { provider_ids }, RefundKind::Restored) => provider_ids,
            _ => Vec::new(),
        };
        stored_texts::provider_ids(&self.stored.reference).chain(restored)
    }

    /// True if one request may have caused both, as when the provider and the desk each pay a part.
    pub fn was_decided_with(&self, other: &Self) -> bool {
        self.decided_ms == other.decided_ms && self.reason == other.reason
    }
}

pub fn refunds(booking: &Booking) -> impl Iterator<Item = Refund<'_>> {
    (0..).map_while(|number| refund(booking, number))
}

pub fn refund(booking: &Booking, number: u32) -> Option<Refund<'_>> {
    let stored = booking.extras.refunds.get(number as usize)?;
    let is_at_desk =
        booking.extras.money.as_ref().is_some_and(|it| it.desk_refunds.contains(&number));
    let payer = if is_at_desk { RefundPayer::Desk } else { RefundPayer::Provider };
    Some(Refund { number, status: RefundStatus::of(&stored.reference), payer, stored })
}

/// The refunds of an order that are not paid yet.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Owed {
    pub total: u64,
    /// The part of `total` that no payment provider will pay.
    pub at_desk: u64,
}

impl Owed {
    pub fn of(booking: &Booking) -> Self {
        // The refund of a late payment has no record until it is paid.
        let late = if booking.owes_late() { booking.total } else { 0 };
        let mut owed = Self { total: late, at_desk: 0 };

        for refund in refunds(booking).filter(Refund::is_owed) {
            owed.total += refund.amount;
            owed.at_desk += if refund.is_at_desk() { refund.amount } else { 0 };
        }
        owed
    }
}

/// Returns the fees that were withheld from the refunds of returned places.
pub fn return_fees(booking: &Booking) -> u64 {
    booking.extras.money.as_ref().map_or(0, |money| money.return_fees)
}

pub fn chargebacks(booking: &Booking) -> impl Iterator<Item = &Chargeback> {
    booking.extras.money.iter().flat_map(|money| &money.chargebacks)
}

/// Returns the chargebacks that were not reversed.
pub fn standing_chargebacks(booking: &Booking) -> impl Iterator<Item = &Chargeback> {
    chargebacks(booking).filter(|it| it.reversed_ms.is_none())
}

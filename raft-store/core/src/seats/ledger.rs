//! Money of a booking besides its one payment through the fence.
//!
//! Most bookings have none of it. Invariants, of a booking that was paid:
//! - *conserved*: what was charged, less the refunds that were decided, less what was charged back for
//!   places that are gone, less what was kept of places that were given back, is the price of what it owns.
//! - A provider is never asked to pay back more than it charged; the rest is paid at the desk.

use rowlock_proto::BookingState;
use rowlock_proto::ids::RequestKey;
use rowlock_types::money::{Chargeback, Paper, Receipt};
use rowlock_types::{Refund, Tender};

use crate::fault_injection::{RuleBug, injected};
use crate::seats::booking::{Booking, Place};

/// An exchange that was done, for the repeats of its request (P4).
#[derive(Clone, Copy, Debug, PartialEq, Eq, bincode::Encode, bincode::Decode)]
pub struct Exchanged {
    pub key: RequestKey,
    pub fingerprint: u64,
    /// Number of the refund that it led to.
    pub refund: Option<u32>,
}

#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Money {
    /// Receipts in the order of payment. If the booking was sold directly, the first is the sale.
    pub receipts: Vec<Receipt>,
    /// It was sold without a payment provider.
    pub direct: bool,
    /// Amount that the provider charged; known once an exchange changed the price.
    pub charged: Option<u64>,
    /// Numbers of the refunds that are paid at the desk; in order.
    pub desk_refunds: Vec<u32>,
    pub chargebacks: Vec<Chargeback>,
    /// Part of the standing chargebacks that was for places that are gone.
    pub absorbed: u64,
    /// Amount that the refund policy kept of the price of places that the customer gave back.
    pub return_fees: u64,
    /// Places that came by an exchange, with their prices; numbered after the granted ones. Both together are at most
    /// `PLACES_EVER_MAX`.
    pub added: Vec<(Place, u64)>,
    /// At most `EXCHANGES_MAX`.
    pub exchanges: Vec<Exchanged>,
    /// At most `PAPERS_MAX`, each with a place of its own.
    pub papers: Vec<Paper>,
}

impl Money {
    /// Returns true if nothing happened except that papers were issued.
    pub(crate) fn has_only_papers(&self) -> bool {
        *self == Self { papers: self.papers.clone(), ..Self::default() }
    }

    /// Returns the receipt, if it was sold without a provider.
    pub fn sale(&self) -> Option<&Receipt> {
        self.receipts.first().filter(|_| self.direct)
    }

    /// Returns the sum of the chargebacks that were not reversed.
    pub fn standing(&self) -> u64 {
        let standing = self.chargebacks.iter().filter(|it| it.reversed_ms.is_none());
        sum(standing.map(|it| it.amount))
    }
}

fn sum(amounts: impl Iterator<Item = u64>) -> u64 {
    amounts.fold(0, u64::saturating_add)
}

impl Booking {
    pub fn money_mut(&mut self) -> &mut Money {
        self.money.get_or_insert_default()
    }

    /// Returns the receipt, if it was sold without a provider.
    pub fn direct_sale(&self) -> Option<&Receipt> {
        self.money.as_ref()?.sale()
    }

    pub fn is_complimentary(&self) -> bool {
        self.direct_sale().is_some_and(|sale| sale.tender == Tender::Complimentary)
    }

    pub(crate) fn refunds(&self) -> &[Refund] {
        self.extras.as_ref().map_or(&[][..], |extras| &extras.refunds)
    }

    /// Returns the amount a provider charged for it, if its remaining places cost `total`.
    pub fn by_provider(&self, total: u64) -> u64 {
        let money = self.money.as_deref();
        if !self.was_charged() || money.is_some_and(|money| money.direct) {
            return 0;
        }
        if let Some(charged) = money.and_then(|money| money.charged) {
            return charged;
        }
        match self.extras.as_deref().filter(|extras| !extras.refunds.is_empty()) {
            Some(extras) => extras.charged,
            None => total,
        }
    }

    /// Returns a provider's charge less its refunds, paid or owed, and chargebacks.
    pub fn left_at_provider(&self, total: u64) -> u64 {
        let desk = self.money.as_deref().map_or(&[][..], |money| &money.desk_refunds);
        let by_provider =
            (0_u32..).zip(self.refunds()).filter(|(number, _)| !desk.contains(number));
        let gone = sum(by_provider.map(|(_, refund)| refund.amount));
        let charged_back = self.money.as_ref().map_or(0, |money| money.standing());
        self.by_provider(total).saturating_sub(gone).saturating_sub(charged_back)
    }

    /// Returns the charged amount that was neither paid back nor charged back.
    pub(crate) fn kept(&self, total: u64) -> u64 {
        let tally = Takings::of(self, total);
        let gone = tally.refunded.saturating_sub(tally.owed).saturating_add(tally.charged_back);
        u64::try_from(tally.charged().saturating_sub(gone)).unwrap_or(u64::MAX)
    }

    /// Returns the charged-back amount that is not yet set off against anything.
    pub(crate) fn absorbable(&self) -> u64 {
        self.money.as_ref().map_or(0, |money| money.standing().saturating_sub(money.absorbed))
    }

    /// Returns true if no ticket is valid until a chargeback is resolved.
    pub fn is_voided(&self) -> bool {
        let all = self.money.iter().flat_map(|money| &money.chargebacks);
        all.into_iter().any(|it| it.void && it.reversed_ms.is_none())
            && !injected(RuleBug::ChargedBackLetIn)
    }

    /// Returns true if it was paid for, whatever became of the money since.
    const fn was_charged(&self) -> bool {
        match self.state {
            BookingState::Confirmed | BookingState::Refunded | BookingState::RefundDue => true,
            BookingState::Held
            | BookingState::Paying
            | BookingState::Capturing
            | BookingState::Released
            | BookingState::Expired => false,
        }
    }

    /// Returns the price of the places that the booking owns for good.
    const fn worth(&self, total: u64) -> u64 {
        match self.state {
            BookingState::Confirmed => total,
            BookingState::Held
            | BookingState::Paying
            | BookingState::Capturing
            | BookingState::Released
            | BookingState::Expired
            | BookingState::RefundDue
            | BookingState::Refunded => 0,
        }
    }

    /// Returns true if the money that came in equals the money that went out plus the price of what is owned.
    pub fn is_balanced(&self, total: u64) -> bool {
        let tally = Takings::of(self, total);
        let money = self.money.as_deref();
        let absorbed = money.map_or(0, |money| money.absorbed);
        let fees = money.map_or(0, |money| money.return_fees);
        let gone = tally.refunded + u128::from(absorbed) + u128::from(fees);
        tally.charged() == gone + u128::from(self.worth(total))
            && u128::from(absorbed) <= tally.charged_back
            && tally.charged_back <= tally.charged()
    }
}

/// Sums of money, of one booking or of all those of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct Takings {
    /// Amount that payment providers charged.
    pub provider: u128,
    pub cash: u128,
    pub card: u128,
    pub invoice: u128,
    /// Refunds that were decided, paid or not.
    pub refunded: u128,
    /// Refunds that are not paid yet.
    pub owed: u128,
    /// Sum and number of the chargebacks that stand.
    pub charged_back: u128,
    pub chargebacks: u64,
    /// Number of bookings that were sold, whatever became of them since, and of those that were given away.
    pub sold: u64,
    pub complimentary: u64,
}

impl Takings {
    /// Returns the sums for one booking, whose remaining places cost `total`.
    pub fn of(booking: &Booking, total: u64) -> Self {
        let mut takings = Self::default();
        if !booking.was_charged() {
            return takings;
        }
        takings.provider = booking.by_provider(total).into();
        if booking.state == BookingState::RefundDue {
            // The payment came too late, and all of it goes back.
            takings.refunded = takings.provider;
            takings.owed = if booking.owes_late() { takings.provider } else { 0 };
            return takings;
        }
        takings.sold = 1;
        for refund in booking.refunds() {
            takings.refunded += u128::from(refund.amount);
            if refund.reference.is_empty() {
                takings.owed += u128::from(refund.amount);
            }
        }
        let Some(money) = &booking.money else { return takings };
        for receipt in &money.receipts {
            let amount = u128::from(receipt.amount);
            match receipt.tender {
                Tender::Cash => takings.cash += amount,
                Tender::Card => takings.card += amount,
                Tender::Invoice => takings.invoice += amount,
                Tender::Free | Tender::Complimentary => {}
            }
        }
        takings.charged_back = money.standing().into();
        let standing = money.chargebacks.iter().filter(|it| it.reversed_ms.is_none());
        takings.chargebacks = standing.count() as u64;
        takings.complimentary = u64::from(booking.is_complimentary());
        takings
    }

    pub const fn charged(&self) -> u128 {
        self.provider + self.cash + self.card + self.invoice
    }

    fn each(&self, other: &Self, with: fn(u128, u128) -> u128) -> Self {
        let count = |a: u64, b: u64| u64::try_from(with(a.into(), b.into())).unwrap_or(u64::MAX);
        Self {
            provider: with(self.provider, other.provider),
            cash: with(self.cash, other.cash),
            card: with(self.card, other.card),
            invoice: with(self.invoice, other.invoice),
            refunded: with(self.refunded, other.refunded),
            owed: with(self.owed, other.owed),
            charged_back: with(self.charged_back, other.charged_back),
            chargebacks: count(self.chargebacks, other.chargebacks),
            sold: count(self.sold, other.sold),
            complimentary: count(self.complimentary, other.complimentary),
        }
    }

    /// One booking more.
    pub fn add(&mut self, booking: &Self) {
        *self = self.each(booking, u128::saturating_add);
    }

    /// Subtracts a booking that was added before.
    pub fn remove(&mut self, booking: &Self) {
        *self = self.each(booking, u128::saturating_sub);
    }
}

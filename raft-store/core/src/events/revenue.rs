//! Revenue: the sums of money of a booking, and of all bookings of an event.
//!
//! Invariant: an event's revenue is the sum of its bookings'.

use rowlock_proto::BookingState;
use rowlock_types::Tender;

use crate::seats::booking::Booking;

/// Sums of money, of one booking or of all those of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct Revenue {
    /// Amount that payment providers charged.
    pub provider: u128,
    pub cash: u128,
    pub card: u128,
    pub invoice: u128,
    /// Amount that another system took for imported bookings.
    pub imported: u128,
    /// Total of all recorded refunds, whether or not they have been paid.
    pub refunded: u128,
    /// Refunds that are not paid yet.
    pub owed: u128,
    /// Sum and number of the chargebacks that were not reversed.
    pub charged_back: u128,
    pub chargebacks: u64,
    /// Number of bookings that were ever sold, and of the complimentary ones among them.
    pub sold: u64,
    pub complimentary: u64,
}

impl Revenue {
    /// Returns the sums for one booking, whose remaining places cost `total`.
    pub fn of(booking: &Booking, total: u64) -> Self {
        let mut revenue = Self::default();
        if !booking.was_charged() {
            return revenue;
        }
        revenue.provider = booking.charged_by_provider(total).into();
        if booking.state() == BookingState::RefundDue {
            // The payment succeeded after the seats were lost, so it is refunded in full.
            revenue.refunded = revenue.provider;
            revenue.owed = if booking.owes_late_refund() { revenue.provider } else { 0 };
            return revenue;
        }
        revenue.sold = 1;
        for refund in booking.refunds() {
            revenue.refunded += u128::from(refund.amount);
            if refund.reference.is_empty() {
                revenue.owed += u128::from(refund.amount);
            }
        }
        let Some(money) = &booking.money else { return revenue };
        let mut receipts = money.receipts.iter();
        if booking.is_imported() {
            revenue.imported = receipts.next().map_or(0, |sale| sale.amount.into());
        }
        for receipt in receipts {
            let amount = u128::from(receipt.amount);
            match receipt.tender {
                Tender::Cash => revenue.cash += amount,
                Tender::Card => revenue.card += amount,
                Tender::Invoice => revenue.invoice += amount,
                Tender::Free | Tender::Complimentary => {}
            }
        }
        // Money that a move carried counts in the new booking alone, as it was first paid.
        let imported = booking.incoming_move().map_or(0, |it| u128::from(it.funds.imported));
        revenue.invoice = revenue.invoice.saturating_sub(imported);
        revenue.imported += imported;
        for funds in booking.carried_away() {
            revenue.remove(&Self {
                provider: funds.provider.into(),
                cash: funds.cash.into(),
                card: funds.card.into(),
                invoice: funds.invoice.into(),
                imported: funds.imported.into(),
                refunded: funds.total().into(),
                ..Self::default()
            });
        }
        revenue.charged_back = money.standing_chargebacks().into();
        let standing = money.chargebacks.iter().filter(|it| it.reversed_ms.is_none());
        revenue.chargebacks = standing.count() as u64;
        revenue.complimentary = u64::from(booking.is_complimentary());
        revenue
    }

    pub const fn charged(&self) -> u128 {
        self.provider + self.cash + self.card + self.invoice + self.imported
    }

    fn combine(&self, other: &Self, with: fn(u128, u128) -> u128) -> Self {
        let count = |a: u64, b: u64| u64::try_from(with(a.into(), b.into())).unwrap_or(u64::MAX);
        Self {
            provider: with(self.provider, other.provider),
            cash: with(self.cash, other.cash),
            card: with(self.card, other.card),
            invoice: with(self.invoice, other.invoice),
            imported: with(self.imported, other.imported),
            refunded: with(self.refunded, other.refunded),
            owed: with(self.owed, other.owed),
            charged_back: with(self.charged_back, other.charged_back),
            chargebacks: count(self.chargebacks, other.chargebacks),
            sold: count(self.sold, other.sold),
            complimentary: count(self.complimentary, other.complimentary),
        }
    }

    /// Adds the sums of one booking.
    pub fn add(&mut self, booking: &Self) {
        *self = self.combine(booking, u128::saturating_add);
    }

    /// Subtracts a booking that was added before.
    pub fn remove(&mut self, booking: &Self) {
        *self = self.combine(booking, u128::saturating_sub);
    }
}

impl Booking {
    /// Returns the charged amount that was neither paid back nor charged back.
    pub(crate) fn net_charged(&self, total: u64) -> u64 {
        let revenue = Revenue::of(self, total);
        let gone =
            revenue.refunded.saturating_sub(revenue.owed).saturating_add(revenue.charged_back);
        u64::try_from(revenue.charged().saturating_sub(gone)).unwrap_or(u64::MAX)
    }

    /// Returns true if the amount charged equals the price of the owned places, plus refunds, return fees and the
    /// chargebacks that were set off against returned places.
    pub fn is_balanced(&self, total: u64) -> bool {
        let revenue = Revenue::of(self, total);
        let money = self.money.as_deref();
        let absorbed = money.map_or(0, |money| money.absorbed);
        let fees = money.map_or(0, |money| money.return_fees);
        let gone = revenue.refunded + u128::from(absorbed) + u128::from(fees);
        revenue.charged() == gone + u128::from(self.price_of_owned_places(total))
            && absorbed <= self.deductible_chargebacks()
            && revenue.charged_back <= revenue.charged()
    }
}

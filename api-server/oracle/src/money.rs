//! The money of one charge.

pub type Cents = u32;

#[derive(Debug, Default)]
pub struct Money {
    pub(crate) agreed: Cents,
    refunds_due: Cents,
    pub(crate) charged_back: Cents,
    /// The seller must have paid this sum back by now. It never falls, since a paid refund can't be recalled.
    pub(crate) payout: Cents,
}

impl Money {
    /// Returns the part of the charge that has not gone back to the buyer in any way.
    pub fn disputable(&self) -> Cents {
        self.agreed - self.payout - self.charged_back
    }

    pub fn charge_back(&mut self, amount: Cents) {
        self.charged_back += amount;
    }

    pub fn reverse_chargeback(&mut self, amount: Cents) {
        self.charged_back -= amount;
        self.settle();
    }

    pub(crate) fn refund(&mut self, amount: Cents) {
        self.refunds_due += amount;
        self.settle();
    }

    /// A standing chargeback reduces any refund of the same charge, whichever night it is for.
    fn settle(&mut self) {
        let uncovered = self.refunds_due.saturating_sub(self.charged_back);
        self.payout = self.payout.max(uncovered);
    }
}

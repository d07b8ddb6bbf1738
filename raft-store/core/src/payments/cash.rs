//! Cash rounding, for currencies whose smallest coin is worth more than their minor unit.
//!
//! A total in cash may be paid exactly or rounded. The code handles these failures:
//! - A total that was rounded down is refunded: the rounding is part of the price, so no more goes back than was paid.
//! - Places are refunded one by one: the price of the rest is rounded too, so coins can pay each refund, and the
//!   refunds add up to the payment.
//! - A return fee would leave an amount that coins can't pay: the fee is rounded as well.

use rowlock_proto::currency::{cash_step, round_cash};
use rowlock_types::Tender;
use rowlock_types::money::DirectSale;
use rowlock_types::terms::RefundPolicy;

use crate::events::context::Context;
use crate::events::event::Event;
use crate::seats::booking::Booking;

impl Event {
    pub(super) fn cash_step(&self) -> u64 {
        cash_step(&self.spec.currency, &self.spec.time_zone)
    }

    /// Returns the fee for returning `places` places of the booking, whose price is `price`.
    pub(crate) fn return_fee(
        &self,
        booking: &Booking,
        policy: RefundPolicy,
        price: u64,
        places: usize,
    ) -> u64 {
        let step = booking.adjustments().map_or(0, |it| it.cash_step);
        round_cash(policy.fee_of(price, places, self.spec.currency), step).min(price)
    }
}

impl Context<'_> {
    /// Returns true if `sale` pays what is `due`: exactly, or in cash and rounded.
    pub(super) fn pays(&self, sale: &DirectSale, due: u64) -> bool {
        let may_round = sale.tender == Tender::Cash && self.outbox.rules().cash_may_be_rounded();
        sale.amount == due || (may_round && sale.amount == round_cash(due, self.event.cash_step()))
    }
}

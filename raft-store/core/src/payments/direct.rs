//! Sales without a payment provider: places that are free of charge, tickets that are given away, and money at the
//! desk.

use rowlock_proto::BookingState;
use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{BookingId, RequestKey, UserId};
use rowlock_types::money::{DirectSale, Receipt};
use rowlock_types::stored_texts::origin_of_move;
use rowlock_types::{Answer, ChangeKind, MoneyChange, Refusal, SYSTEM, Tender};

use crate::events::context::Context;
use crate::request::{check_seller, refuse};
use crate::sales::buyers::Step;
use crate::seats::booking::Booking;

impl Context<'_> {
    /// Sells a live hold. The holder may confirm a free booking; any other tender needs a seller.
    pub(crate) fn confirm_direct(
        &mut self,
        principal: UserId,
        key: RequestKey,
        id: BookingId,
        sale: &DirectSale,
    ) -> Answer {
        let booking = self.event.owned_booking(principal, id)?;

        // A retry is answered before the checks, which would refuse the booking as sold. The comparison uses the time
        // of the stored receipt, since a retry arrives later.
        if let Some(receipt) = booking.direct_sale().filter(|receipt| receipt.key == key) {
            return if *receipt == receipt_for_sale(sale, key, receipt.at_ms) {
                self.booking_answer(id)
            } else {
                refuse(ErrorCode::IdempotencyKeyReused)
            };
        }

        if sale.tender != Tender::Free {
            check_seller(principal)?;
        }
        self.check_unsold(booking)?;
        booking.check_no_season()?;
        let at_desk = booking.terms.desk || check_seller(principal).is_ok();
        self.check_sale_continues(booking, at_desk)?;
        self.event.check_no_grace_period()?;

        let is_complimentary = sale.tender == Tender::Complimentary;
        let due = if is_complimentary { 0 } else { self.event.total_of(booking) };
        if !self.pays(sale, due) {
            return Err(Refusal { limit: due, ..Refusal::of(ErrorCode::AmountMismatch) });
        }

        // A seller may sell beyond the limits per user, as at the desk.
        if principal != SYSTEM {
            self.check_address_limits(booking, Step::Pay)?;
        }

        // Only rounded cash can differ from the amount due. The booking keeps the rounding step, so that the fees of
        // later returns are rounded too.
        let seq = booking.seq();
        if sale.amount != due {
            let step = self.event.cash_step();
            self.change_money(seq, |money| money.adjustments.cash_step = step);
        }

        self.sell_directly(id, key, sale)
    }

    /// Sells a booking for a sale that was checked.
    pub(super) fn sell_directly(
        &mut self,
        id: BookingId,
        key: RequestKey,
        sale: &DirectSale,
    ) -> Answer {
        let receipt = receipt_for_sale(sale, key, self.outbox.clock.now_ms);
        self.record_direct_sale(id.locator().seq(), receipt);
        self.record_till_sale(sale.tender, sale.amount);

        // Old moves are recorded only in these texts, so readers would take this sale for one.
        let texts = [&sale.reference, &sale.reason];
        if self.outbox.rules().sale_text_names_no_move()
            && texts.iter().any(|text| origin_of_move(text).is_some())
        {
            self.change_money(id.locator().seq(), |money| money.is_no_move = true);
        }

        let DirectSale { tender, amount, reference, reason } = sale.clone();
        let change = MoneyChange::SoldDirect { booking: id, tender, amount, reference, reason };
        self.outbox.note(ChangeKind::Money(change));
        self.booking_answer(id)
    }

    /// Refuses unless the booking is a live hold with no payment in progress.
    pub(super) fn check_unsold(&self, booking: &Booking) -> Result<(), Refusal> {
        let code = match booking.state() {
            BookingState::Held if !booking.is_due(self.outbox.clock) => return Ok(()),
            BookingState::Held | BookingState::Expired => ErrorCode::BookingExpired,
            BookingState::Paying | BookingState::Capturing => ErrorCode::PaymentInProgress,
            BookingState::Confirmed
            | BookingState::Released
            | BookingState::RefundDue
            | BookingState::Refunded => ErrorCode::BookingStateConflict,
        };
        Err(Refusal::of(code))
    }

    fn record_direct_sale(&mut self, seq: u32, receipt: Receipt) {
        self.change_money(seq, |money| {
            money.direct = true;
            money.receipts.push(receipt);
        });

        // The booking is now paid, so an earlier online attempt that succeeds late must not pay for it again.
        self.change_booking(seq, Booking::clear_intent);
        self.sell(seq, "");
    }
}

pub(super) fn receipt_for_sale(sale: &DirectSale, key: RequestKey, at_ms: u64) -> Receipt {
    let DirectSale { tender, amount, reference, reason } = sale.clone();
    Receipt { key, tender, amount, reference, reason, at_ms }
}

//! Shifts of a chargeback, by which one booking's refunds deduct what other bookings of the same payment record.
//!
//! ```text
//! from  ShiftChargeback    gives what it has not deducted, up to the amount, and records the sum that it has given
//! to    ShiftChargeback    takes that sum, which cuts the refunds that it owes
//! ```
//!
//! A shift moves only the deduction. The chargeback stays where it was recorded, with its date and its void tickets, so
//! revenue, past reports and readers of the feed see nothing but a refund that is cut.
//!
//! The code handles these failures:
//! - The server crashes between the two: the refund is still owed, and whoever pays it first finds the difference.
//! - A command arrives twice, or from two servers: it names the sum, and not an increase.
//! - The giver is refunded meanwhile: it gives only what that refund has left, perhaps nothing.
//! - The taker gets more than it owes: the rest counts as its own undeducted part, which it can give on.
//! - The chargeback is reversed: a giver gives no more. Its record says so, and reverses the taker's part when it is taken.
//! - A delayed command arrives after that: the taker's record stays reversed.
//!
//! Invariant: once all shifts are taken, the bookings' deductible amounts add up to their standing chargebacks.

use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{BookingId, RequestKey, UserId};
use rowlock_types::money::ChargebackShift;
use rowlock_types::{Answer, Refusal};

use crate::events::context::Context;
use crate::request::{check_seller, require};
use crate::seats::booking::Booking;

/// Limit of the shifts of one booking. Eight chargebacks can go both ways between 32 dates.
const SHIFTS_MAX: usize = 512;

impl Booking {
    fn knows_reversal_of(&self, reference: &str) -> bool {
        let mut own = self.money.iter().flat_map(|money| &money.chargebacks);
        let mut shifts = self.chargeback_shifts().iter();
        own.any(|part| part.reference == reference && part.reversed_ms.is_some())
            || shifts.any(|shift| shift.reference == reference && shift.is_reversed)
    }
}

impl Context<'_> {
    pub(crate) fn shift_chargeback(
        &mut self,
        principal: UserId,
        key: RequestKey,
        id: BookingId,
        shift: &ChargebackShift,
    ) -> Answer {
        let booking = self.event.owned_booking(principal, id)?;
        check_seller(principal)?;
        require(booking.state().was_sold(), ErrorCode::BookingStateConflict)?;

        let known = booking.chargeback_shifts().iter().find(|known| known.is_same(shift));
        if known.is_none() && booking.chargeback_shifts().len() >= SHIFTS_MAX {
            let limit = SHIFTS_MAX as u64;
            return Err(Refusal { limit, ..Refusal::of(ErrorCode::ChargebackLimitReached) });
        }

        let seq = booking.seq();
        let so_far = known.map_or(0, |known| known.amount);
        let is_reversed = booking.knows_reversal_of(&shift.reference);

        if id == shift.from {
            let of_chargeback = booking.deductible_of(|reference| reference == shift.reference);
            let undeducted = of_chargeback.min(booking.chargeback_to_offset());
            let more = shift.amount.saturating_sub(so_far).min(undeducted);
            if more > 0 && !is_reversed {
                self.record_shift(seq, shift, so_far + more);
            }
        } else if is_reversed || shift.is_reversed {
            self.record_shift(seq, shift, so_far.max(shift.amount));
            self.apply_reversal(key, id, &shift.reference)?;
        } else if shift.amount > so_far {
            let old_revenue = self.revenue_of(seq);
            self.record_shift(seq, shift, shift.amount);
            self.reduce_unpaid_refunds(seq);
            self.update_revenue(seq, &old_revenue);
        }
        self.booking_answer(id)
    }

    fn record_shift(&mut self, seq: u32, shift: &ChargebackShift, amount: u64) {
        self.change_money(seq, |money| {
            let shifts = &mut money.chargeback_shifts;
            match shifts.iter_mut().find(|known| known.is_same(shift)) {
                Some(known) => known.amount = amount,
                None => {
                    shifts.push(ChargebackShift::new(
                        &shift.reference,
                        shift.from,
                        shift.to,
                        amount,
                    ));
                }
            }
        });
    }
}

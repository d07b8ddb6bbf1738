//! Refunds that the desk pays with a tender of its choice, also in a provider's place.

use rowlock_proto::error_code::ErrorCode;

use crate::data::{Booking, Tender};

impl Booking {
    pub(crate) fn is_paid_out(&self, refund: u32) -> bool {
        self.ledger.payouts.iter().any(|(number, _)| *number == refund)
    }

    pub(crate) fn settle_at_desk(
        &mut self,
        refund: u32,
        tender: Tender,
        name: &str,
    ) -> Result<(), ErrorCode> {
        let Some((_, _, reference)) = self.refunds.get_mut(refund as usize) else {
            return Err(ErrorCode::RefundNotFound);
        };

        // A settled refund accepts only a retry, or it would be paid twice.
        if !reference.is_empty() {
            let is_retry = *reference == name && self.ledger.payouts.contains(&(refund, tender));
            return if is_retry { Ok(()) } else { Err(ErrorCode::BookingStateConflict) };
        }

        name.clone_into(reference);
        self.ledger.pending_refunds.remove(&refund);
        self.ledger.payouts.push((refund, tender));
        Ok(())
    }
}

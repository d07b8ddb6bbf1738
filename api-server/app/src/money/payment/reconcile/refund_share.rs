//! Keeps open payments from starving refunds: they are checked first, but every fourth check is a refund.
//!
//! A round ends after a fixed time, which at a low quota allows fewer than four checks. So the count goes on in the next
//! round. A refund whose turn has come gets a round to itself, because the checks of a round don't reach the quota in order.
//!
//! Foreign bookings usually need no quota, so they neither count nor get a turn. A turn that one of them got would never end.

use rowlock_client::types::BookingId;

const PAYMENTS_PER_REFUND: usize = 3;

#[derive(Debug, Default)]
pub(super) struct RefundShare {
    /// Number of payments that were checked since the last refund; `None` while no refund of our own is due.
    payments_in_a_row: Option<usize>,
}

impl RefundShare {
    /// Returns the order of a round's checks. Both lists have the most urgent booking first.
    pub(super) fn arrange(
        &mut self,
        payments: &[BookingId],
        refunds: &[BookingId],
        is_foreign: impl Fn(BookingId) -> bool,
    ) -> Vec<BookingId> {
        match refunds.iter().find(|&&refund| !is_foreign(refund)) {
            Some(&first_own) if self.is_turn_of_refund() => return vec![first_own],
            Some(_) => _ = self.payments_in_a_row.get_or_insert(0),
            None => self.payments_in_a_row = None,
        }

        let mut refunds = refunds.iter();
        let mut order: Vec<BookingId> = Vec::new();
        for group in payments.chunks(PAYMENTS_PER_REFUND) {
            order.extend_from_slice(group);
            order.extend(refunds.next());
        }
        order.extend(refunds);
        order
    }

    pub(super) fn is_turn_of_refund(&self) -> bool {
        self.payments_in_a_row.is_some_and(|count| count >= PAYMENTS_PER_REFUND)
    }

    pub(super) fn note_check(&mut self, is_refund: bool) {
        if let Some(count) = &mut self.payments_in_a_row {
            *count = if is_refund { 0 } else { *count + 1 };
        }
    }
}

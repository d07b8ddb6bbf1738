//! Applies the client's rules for shifts of chargebacks to a purchase. Programs without an API server need them too.

use rowlock_client::types::BookingId;
use rowlock_client::{CLUSTER, chargebacks};

use super::{Command, Purchase, PurchaseChange, Step};

impl Purchase {
    /// True if the buyer has got money back from their bank that another booking records, and that no refund was reduced
    /// by. The refunds of booking `id` would pay that money a second time.
    pub fn must_withhold_refunds(&self, id: BookingId) -> bool {
        chargebacks::must_withhold_refunds(&self.holding_payment_of(id), id)
    }

    /// Returns the commands that finish the shifts which have begun, or else begin those that the named booking's owed
    /// refunds need. Apply each under a key of its own, read the purchase again, and repeat until there are none.
    pub fn next_shifts(&self) -> Vec<PurchaseChange> {
        let holders = self.holding_payment_of(self.named().id);
        let change = |(booking, shift)| {
            let step = Step::new(booking, CLUSTER.into(), Command::ShiftChargeback(shift));
            PurchaseChange::under_one_key(vec![step])
        };
        chargebacks::next_shifts(&holders, self.named()).into_iter().map(change).collect()
    }
}

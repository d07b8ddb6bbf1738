//! Contact details of buyers who don't own their booking, as in a desk sale. The command is in `sales/buyers.rs`.

use std::collections::BTreeMap;

use rowlock_types::Buyer;

use crate::record_key::BOOKINGS_PER_BLOCK;

/// An event's buyers, by booking number.
pub(crate) type Buyers = BTreeMap<u32, Buyer>;

/// Returns the number of the block that stores the buyer of booking `seq`.
pub(crate) const fn block(seq: u32) -> u32 {
    seq.saturating_sub(1) / BOOKINGS_PER_BLOCK
}

/// Returns the buyers in one block, with their booking numbers.
pub(crate) fn of_block(buyers: &Buyers, block: u32) -> impl Iterator<Item = (u32, &Buyer)> {
    let first = block.saturating_mul(BOOKINGS_PER_BLOCK).saturating_add(1);
    let its = buyers.range(first..first.saturating_add(BOOKINGS_PER_BLOCK));
    its.map(|(&seq, buyer)| (seq, buyer))
}

//! Risk notes on an event's orders. The commands are in `sales/risk.rs`.

use std::collections::BTreeMap;

use rowlock_types::risk::{RiskLimits, RiskNote};

use crate::record_key::BOOKINGS_PER_BLOCK;

/// Block that stores an event's risk thresholds. Later blocks store notes.
pub(crate) const LIMITS_BLOCK: u32 = 0;

/// Risk assessment of an event's orders.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Risk {
    pub limits: RiskLimits,
    /// Risk notes, by booking number.
    pub notes: BTreeMap<u32, RiskNote>,
}

/// Returns the number of the block that stores the note on booking `seq`.
pub(crate) const fn block(seq: u32) -> u32 {
    seq.saturating_sub(1) / BOOKINGS_PER_BLOCK + 1
}

impl Risk {
    /// Returns the notes in one block, with their booking numbers.
    pub(crate) fn of_block(&self, block: u32) -> impl Iterator<Item = (u32, &RiskNote)> {
        let first = block.saturating_sub(1).saturating_mul(BOOKINGS_PER_BLOCK).saturating_add(1);
        let its = self.notes.range(first..first.saturating_add(BOOKINGS_PER_BLOCK));
        its.map(|(&seq, note)| (seq, note))
    }
}

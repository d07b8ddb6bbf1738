//! Commands that set the terms of sale, and the checks of a hold against them. The data is in `events/terms/`.

pub(crate) mod allocation;
pub(crate) mod apply;
pub(crate) mod audit;
pub(crate) mod capacity;
pub(crate) mod channel;
pub(crate) mod closing;
pub(crate) mod orphan_seats;
pub(crate) mod search;
mod seasons;
pub(crate) mod ticket_type;
pub(crate) mod validate;

/// Maximum number of fee versions of one event. This limit and those below include items that are no longer in force.
pub const FEES_MAX: usize = 1_000;
pub const POLICIES_MAX: usize = 1_000;
pub const PROMOTIONS_MAX: usize = 10_000;
pub const CHANNELS_MAX: usize = 100;
pub const CODES_MAX: usize = 10_000;

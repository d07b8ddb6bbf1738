//! The state of one shard.

pub(crate) mod invariants;
pub(crate) mod query;
pub(crate) mod stored;

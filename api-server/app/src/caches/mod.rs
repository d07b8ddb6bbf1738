//! Caches of the cluster's data. Each is bounded, and may be lost at any time.

pub(crate) mod attributes;
pub(crate) mod events;
pub(crate) mod expiry_tracker;
pub mod idempotency;
pub mod key_quotas;
pub(crate) mod members;
pub mod report_index;
pub mod seat_maps;
pub mod seats;
pub(crate) mod sessions;
pub mod silent_shards;
pub mod single_flight;
pub(crate) mod values;

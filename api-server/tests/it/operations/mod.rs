//! A server in operation: monitoring, caches, outages, restores and upgrades.

mod attributes;
mod deploy;
mod fleet;
mod full_disk;
pub(crate) mod logs;
mod lost_sales;
mod metrics;
mod progress;
mod request_log;
mod restores;
mod stale_reads;
mod traces;
mod unavailable;
mod upgrades;
mod version_gate;

//! HTTP rules that hold for every route.

mod bad_input;
mod caching;
mod compression;
mod connections;
mod conventions;
mod crash_walk;
pub(crate) mod declarations;
mod edits;
mod fields;
mod hang_ups;
mod idempotency;
mod late_repeats;
mod lists;
mod middleware;
mod minor_units;
mod rate_limits;
mod retry_walk;
mod script;
mod uploads;

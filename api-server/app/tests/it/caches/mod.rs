//! Tests of `src/caches`.

mod idempotency;
mod key_quotas;
mod report_index;
mod seat_maps;
mod seats;
mod silent_shards;
mod single_flight;

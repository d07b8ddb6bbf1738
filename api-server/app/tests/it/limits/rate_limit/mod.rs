//! Tests of `src/limits/rate_limit`.

mod buckets;
mod counts;
mod policy;
mod store;

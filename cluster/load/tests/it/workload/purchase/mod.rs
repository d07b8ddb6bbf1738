//! Tests of `src/workload/purchase`.

mod browser;
mod cost;

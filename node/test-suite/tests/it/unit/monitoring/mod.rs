//! Tests of `src/monitoring`.

mod http;

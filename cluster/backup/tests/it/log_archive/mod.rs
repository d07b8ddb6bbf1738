//! Tests of `src/log_archive`.

mod inspect;
mod pending;
mod recipients;

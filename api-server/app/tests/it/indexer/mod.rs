//! Tests of `src/indexer`.

mod pending;

//! Tests of `src/source`.

mod scratch;

//! Tests of `src/doors`.

mod list;

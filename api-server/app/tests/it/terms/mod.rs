//! Tests of `src/terms`.

mod codes;

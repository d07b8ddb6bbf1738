//! Tests of `src/doors`.

mod names;

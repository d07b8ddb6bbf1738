//! Tests of `src/analytics`.

mod journal;
mod steps;
mod table;

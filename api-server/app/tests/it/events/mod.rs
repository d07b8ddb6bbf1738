//! Tests of `src/events`.

mod search;

//! Tests of `src/crowd`.

mod check;
mod order;

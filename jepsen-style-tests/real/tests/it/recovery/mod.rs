//! Tests of `src/recovery`.

mod restore;
mod turn;

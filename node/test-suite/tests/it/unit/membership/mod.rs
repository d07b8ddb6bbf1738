//! Tests of `src/membership`.

mod join;
mod moves;
mod rebuild;
mod record;

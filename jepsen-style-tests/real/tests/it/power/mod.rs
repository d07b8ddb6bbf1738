//! Tests of `src/power`.

mod durability;
mod flips;
mod report;
mod story;

//! Tests of `src/service`.

mod schedule;
mod tasks;
mod wait;

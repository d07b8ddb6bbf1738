//! Tests of `src/workload`.

mod audit;
mod connections;
mod cpu;
mod ending;
mod path;
mod purchase;
mod schedule;
mod seats;
mod setup;
mod worst;

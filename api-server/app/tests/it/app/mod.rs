//! Tests of `src/app`.

mod fleet;
mod supervisor;

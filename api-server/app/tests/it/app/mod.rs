//! Tests of `src/app`.

mod supervisor;

//! Tests of `src/telemetry`.

mod visits;

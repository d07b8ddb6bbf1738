//! Tests of `src/risk`.

mod holds;
mod rules;
mod throwaway;
mod watch;

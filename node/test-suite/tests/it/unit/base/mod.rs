//! Tests of `src/base`.

mod args;
pub(crate) mod change_bytes;
mod clock;
mod cores;
mod log;
mod meta;
mod open_files;
mod panics;

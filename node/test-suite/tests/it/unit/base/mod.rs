//! Tests of `src/base`.

mod args;
pub(crate) mod change_bytes;
mod clock;
mod cores;
mod log;
pub(crate) mod memory;
mod meta;
mod open_files;
mod panics;

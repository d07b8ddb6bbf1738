//! Test helpers for this crate and others, behind the feature `testing`.

mod memory_rows;

pub use self::memory_rows::MemoryRows;

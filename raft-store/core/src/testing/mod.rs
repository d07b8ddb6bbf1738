//! Test helpers for this crate and others, behind the feature `testing`.

pub mod model;

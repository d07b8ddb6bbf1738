//! Tests of `src/brand`.

mod colour;
mod names;

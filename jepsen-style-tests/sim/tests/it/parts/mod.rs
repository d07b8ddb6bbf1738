//! Tests of `src/parts`.

mod script;

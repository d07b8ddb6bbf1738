//! Tests of `src/notify`.

mod notice;
mod templates;
mod trigger;

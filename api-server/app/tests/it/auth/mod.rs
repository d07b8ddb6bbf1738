//! Tests of `src/auth`.

mod orders;
mod person;
mod phones;
mod secrets;

//! Tests of `src/cmd`.

mod clock;
#[path = "../../../admin/tests/it/fixture.rs"]
mod fixture;
mod help;
mod node;

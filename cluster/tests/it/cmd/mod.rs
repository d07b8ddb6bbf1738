//! Tests of `src/cmd`.

mod cert;
mod clock;
#[path = "../../../admin/tests/it/fixture.rs"]
mod fixture;
mod guesses;
mod help;
mod node;

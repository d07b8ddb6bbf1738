//! Tests of `src/cmd`.

mod cert;
mod clock;
#[path = "../../../admin/tests/it/fixture.rs"]
mod fixture;
mod help;
mod node;

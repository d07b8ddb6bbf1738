//! `rowlock-jepsen`: calls [`rowlock_jepsen::cli`].

use std::process::ExitCode;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    rowlock_proto::name_commit!();
    rowlock_jepsen::cli::main()
}

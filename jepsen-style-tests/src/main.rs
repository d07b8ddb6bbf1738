//! `rowlock-jepsen`: calls [`rowlock_jepsen::cli`].

use std::process::ExitCode;

fn main() -> ExitCode {
    rowlock_jepsen::cli::main()
}

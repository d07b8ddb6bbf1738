//! `rowctl`: runs a command, and exits with its result.

use std::process::ExitCode;

use clap::FromArgMatches as _;
use rowlock_cluster::cmd::help::guesses::{self, Refusal};
use rowlock_cluster::cmd::output::Output;
use rowlock_cluster::cmd::{self, Cli, help};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    rowlock_proto::name_commit!();

    // Set by scripts/build/package.
    if let Some(dir) = std::env::var_os("ROWLOCK_MAN_PAGES") {
        return ExitCode::from(u8::from(clap_mangen::generate_to(help::command(), dir).is_err()));
    }

    let arguments: Vec<_> = std::env::args_os().collect();
    let cli = match guesses::parse(&arguments) {
        Ok(matches) => Cli::from_arg_matches(&matches),
        Err(Refusal::Parser(error)) => Err(error),
        Err(Refusal::Advice(advice)) => {
            Output::Table.note(&advice);
            return ExitCode::from(2);
        }
    };
    cmd::main(cli.unwrap_or_else(|error| error.exit()))
}

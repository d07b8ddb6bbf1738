//! `rowlock-api`: arguments and log; all else is in the library.

use std::process::ExitCode;

use anyhow::Context;
use clap::CommandFactory;
use rowlock_api_server::config::Config;
use rowlock_api_server::signals::serve_until_signal;
use rowlock_process::{hangup, log, open_files, stderr};
use tracing_subscriber::layer::Identity;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    rowlock_proto::name_commit!();

    let _flush = stderr::start_queue();
    let Err(error) = start() else { return ExitCode::SUCCESS };

    // An error that `main` returned would bypass the queue, and could block the exit.
    stderr::write_line(&format!("Error: {error:?}"));
    ExitCode::FAILURE
}

fn start() -> anyhow::Result<()> {
    // Set by scripts/build/package.
    if let Some(dir) = std::env::var_os("ROWLOCK_MAN_PAGES") {
        return clap_mangen::generate_to(Config::command(), dir).context("write the man page");
    }
    let config = Config::read();
    if config.check_config {
        return Ok(());
    }

    let level = log::start("audit=info", Identity::new());
    hangup::ignore();
    open_files::raise_limit(open_files::SERVER_LIMIT_MIN);

    serve_until_signal(config, level)
}

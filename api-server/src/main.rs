//! `rowlock-api`: arguments, log and signals; all else is in the library.

use std::process::ExitCode;
use std::time::Duration;

use anyhow::Context;
use clap::CommandFactory;
use rowlock_api_server::config::Config;
use rowlock_api_server::run::run;
use rowlock_process::log::{self, Level};
use rowlock_process::{hangup, open_files, stderr};
use tokio::signal::unix::{SignalKind, signal};
use tokio_util::sync::CancellationToken;
use tracing_subscriber::layer::Identity;

/// Duration of the debug log after SIGUSR1.
const DEBUG_LOG_TIME: Duration = Duration::from_secs(15 * 60);

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    let _flush = stderr::start_queue();
    let Err(error) = start() else { return ExitCode::SUCCESS };

    // An error that `main` returned would bypass the queue, and could block the exit.
    stderr::write_line(&format!("Error: {error:?}"));
    ExitCode::FAILURE
}

fn start() -> anyhow::Result<()> {
    // Set by scripts/package.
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

#[tokio::main]
async fn serve_until_signal(config: Config, level: Level) -> anyhow::Result<()> {
    tokio::spawn(follow_log_signals(level).context("watch for SIGUSR1 and SIGUSR2")?);
    let stop = CancellationToken::new();
    let mut term = signal(SignalKind::terminate()).context("watch for SIGTERM")?;
    let mut interrupt = signal(SignalKind::interrupt()).context("watch for SIGINT")?;
    let trigger = stop.clone();
    tokio::spawn(async move {
        tokio::select! {
            _ = term.recv() => {}
            _ = interrupt.recv() => {}
        }
        trigger.cancel();
    });
    run(config, stop).await
}

/// Returns the task that turns the debug log on at SIGUSR1 and off at SIGUSR2. Only the server's own user can send
/// signals, whereas a route would be open to all who reach the metrics port.
fn follow_log_signals(level: Level) -> std::io::Result<impl Future<Output = ()>> {
    let mut on = signal(SignalKind::user_defined1())?;
    let mut off = signal(SignalKind::user_defined2())?;
    Ok(async move {
        loop {
            tokio::select! {
                Some(()) = on.recv() => {
                    level.set("debug".parse().expect("it is a level"), Some(DEBUG_LOG_TIME));
                }
                Some(()) = off.recv() => level.reset(),
                else => return,
            }
        }
    })
}

//! `rowlock-api`: arguments, log and signals; all else is in the library.

use std::io::IsTerminal;

use anyhow::Context;
use clap::CommandFactory;
use rowlock_api_server::config::Config;
use rowlock_api_server::run::run;
use rowlock_proto::log;
use tokio::signal::unix::{SignalKind, signal};
use tokio_util::sync::CancellationToken;
use tracing_subscriber::EnvFilter;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    // Set by scripts/package.
    if let Some(dir) = std::env::var_os("ROWLOCK_MAN_PAGES") {
        return clap_mangen::generate_to(Config::command(), dir).context("write the man page");
    }
    let config = Config::read();
    let directives = log::filter(|name| std::env::var(name).ok());
    let filter = directives.and_then(|directives| EnvFilter::try_new(directives).ok());
    let filter = filter.unwrap_or_else(|| EnvFilter::new("info"));
    tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_writer(std::io::stderr)
        .with_ansi(std::io::stderr().is_terminal())
        .init();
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

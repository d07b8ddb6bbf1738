//! Runs the server as a process: on a runtime of its own, and with signals that stop it or change its log.
//!
//! Async code is compiled in the crate that runs it. In `main.rs`, which has the commit's name, the server's start and
//! its background tasks would be compiled again for each commit.

use std::time::Duration;

use anyhow::Context;
use rowlock_process::log::Level;
use tokio::signal::unix::{SignalKind, signal};
use tokio_util::sync::CancellationToken;

use crate::config::Config;
use crate::run::run;

/// Duration of the debug log after SIGUSR1.
const DEBUG_LOG_TIME: Duration = Duration::from_secs(15 * 60);

/// Serves until SIGTERM or SIGINT.
#[tokio::main]
pub async fn serve_until_signal(config: Config, level: Level) -> anyhow::Result<()> {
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

//! Stops long operations at SIGINT or SIGTERM, and those with temporary files also at SIGHUP.

use anyhow::Context as _;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::watch;

/// Catches the signals from its creation on, so that none is lost between two steps.
#[derive(Debug)]
pub struct Signals {
    interrupt: Signal,
    terminate: Signal,
    hangup: Option<Signal>,
}

impl Signals {
    pub fn catch() -> std::io::Result<Self> {
        Ok(Self {
            interrupt: signal(SignalKind::interrupt())?,
            terminate: signal(SignalKind::terminate())?,
            hangup: None,
        })
    }

    /// Also catches the end of the terminal, unless that is ignored, as under `nohup`.
    pub fn catch_with_hangup() -> std::io::Result<Self> {
        let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
        let ignored = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
        let ignored = ignored.and_then(|mask| u128::from_str_radix(mask.trim(), 16).ok());
        // SIGHUP is the lowest bit.
        let hangup =
            ignored.is_some_and(|mask| mask & 1 == 0).then(|| signal(SignalKind::hangup()));
        Ok(Self { hangup: hangup.transpose()?, ..Self::catch()? })
    }

    /// Runs `work`. At a signal, drops it and returns `None`.
    pub fn cancel<T>(&mut self, work: impl Future<Output = T>) -> impl Future<Output = Option<T>> {
        // Callers' futures would otherwise hold two copies of a large one.
        let work = Box::pin(work);
        async move {
            tokio::select! {
                done = work => Some(done),
                _ = self.interrupt.recv() => None,
                _ = self.terminate.recv() => None,
                Some(()) = async { self.hangup.as_mut()?.recv().await } => None,
            }
        }
    }

    /// Runs `work`. At a signal, tells it to stop, and waits until it has.
    pub async fn stop_gracefully<T>(
        &mut self,
        work: impl AsyncFnOnce(&watch::Sender<bool>) -> T,
    ) -> T {
        let (stop, _) = watch::channel(false);
        let mut work = Box::pin(work(&stop));
        if let Some(done) = self.cancel(&mut work).await {
            return done;
        }
        stop.send_replace(true);
        work.await
    }
}

/// Drops `work` at a signal, which removes a partial backup and decrypted files.
pub fn until_signal<T>(
    work: impl Future<Output = anyhow::Result<T>>,
    outcome: &str,
) -> impl Future<Output = anyhow::Result<T>> {
    let work = Box::pin(work);
    async move {
        Signals::catch_with_hangup()?
            .cancel(work)
            .await
            .with_context(|| format!("interrupted; {outcome}"))?
    }
}

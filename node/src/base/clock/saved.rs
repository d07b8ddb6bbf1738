//! Saves the node's time estimate in its data directory, so that it survives a restart of the process.
//!
//! The file is only valid until the machine is restarted, since the time that has passed is measured by the machine's
//! uptime. A node that can't write or read the file works without it.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use nix::time::clock_gettime;
use serde::{Deserialize, Serialize};
use tokio_util::sync::CancellationToken;

use super::{Clock, SINCE_BOOT, micros};

const FILE: &str = "clock.json";
const BOOT_ID: &str = "/proc/sys/kernel/random/boot_id";
const INTERVAL: Duration = Duration::from_secs(10);
/// Polling interval until there is a time to save.
const FIRST_INTERVAL: Duration = Duration::from_millis(200);
/// Longest interval that is measured by the uptime. Beyond it, drift makes the estimate useless.
pub const ELAPSED_MAX: Duration = Duration::from_secs(30 * 24 * 60 * 60);

/// A known time, with the machine's uptime at that moment.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct SavedTime {
    /// Id of the machine's last boot.
    pub boot: String,
    pub since_boot_us: u64,
    pub unix_us: u64,
}

impl SavedTime {
    fn now(unix_us: u64) -> Option<Self> {
        let boot = std::fs::read_to_string(BOOT_ID).ok()?.trim().to_owned();
        let since_boot = Duration::from(clock_gettime(SINCE_BOOT).ok()?);
        let since_boot_us = u64::try_from(since_boot.as_micros()).ok()?;
        Some(Self { boot, since_boot_us, unix_us })
    }

    /// Returns the time at `now`, by the uptime that has passed. `None` if the machine was restarted since, or if it
    /// was too long ago.
    pub fn at(&self, now: &Self) -> Option<u64> {
        let elapsed_us = now.since_boot_us.checked_sub(self.since_boot_us)?;
        let is_valid = self.boot == now.boot && elapsed_us <= micros(ELAPSED_MAX);
        is_valid.then(|| self.unix_us.saturating_add(elapsed_us))
    }
}

/// Returns the current time, if the node knew it before it was restarted.
pub fn read(dir: &Path) -> Option<u64> {
    let saved: SavedTime = serde_json::from_slice(&std::fs::read(dir.join(FILE)).ok()?).ok()?;
    saved.at(&SavedTime::now(0)?)
}

pub fn write(dir: &Path, unix_us: u64) -> std::io::Result<()> {
    let Some(saved) = SavedTime::now(unix_us) else { return Ok(()) };
    let temporary = dir.join(FILE).with_extension("new");
    std::fs::write(&temporary, serde_json::to_vec(&saved)?)?;
    std::fs::rename(temporary, dir.join(FILE))
}

/// Periodically writes the known time to the file.
pub(crate) async fn save_periodically(
    dir: PathBuf,
    clock: Arc<Clock>,
    shutdown: CancellationToken,
) {
    let dir: Arc<Path> = dir.into();
    let mut warned = false;
    loop {
        let known = clock.known_us(clock.now());
        if let Some(unix_us) = known {
            let dir = Arc::clone(&dir);
            // Not on the thread that serves requests: the disk may hang.
            let written = tokio::task::spawn_blocking(move || write(&dir, unix_us)).await;
            if let Ok(Err(error)) = written
                && !std::mem::replace(&mut warned, true)
            {
                tracing::warn!(%error, "failed to save the clock file");
            }
        }
        tokio::select! {
            biased;
            () = tokio::time::sleep(if known.is_some() { INTERVAL } else { FIRST_INTERVAL }) => {}
            () = shutdown.cancelled() => return,
        }
    }
}

//! Limit of this process's open files: RocksDB's, and one for each connection.

use std::time::Duration;

use futures_util::{Stream, StreamExt as _};
use nix::errno::Errno;
use rowlock_process::open_files::{SERVER_LIMIT_MIN, limit};
use rowlock_raft_store::engine::OPEN_FILES_MAX;

/// Pause after a failed accept, so that other connections can close.
pub const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// Returns how many files the store may keep open: half of the limit. The rest is for connections and logs.
pub(crate) fn for_store() -> u32 {
    store_share(limit().unwrap_or(SERVER_LIMIT_MIN))
}

pub fn store_share(limit: u64) -> u32 {
    u32::try_from(limit / 2).unwrap_or(OPEN_FILES_MAX).min(OPEN_FILES_MAX)
}

/// Returns the number of open files of this process, and the limit.
pub fn count() -> std::io::Result<(u64, u64)> {
    let open = std::fs::read_dir("/proc/self/fd")?.count();
    Ok((open as u64, limit()?))
}

/// Pauses a listener when file descriptors or memory run out. Otherwise `accept` would fail again at once, in a busy
/// loop.
pub fn with_accept_backoff<T>(
    connections: impl Stream<Item = std::io::Result<T>>,
) -> impl Stream<Item = std::io::Result<T>> {
    connections.then(async |connection| {
        let full = connection.as_ref().err().and_then(std::io::Error::raw_os_error);
        if let Some(Errno::EMFILE | Errno::ENFILE | Errno::ENOBUFS | Errno::ENOMEM) =
            full.map(Errno::from_raw)
        {
            tracing::warn!("can't accept connections: too many files are open");
            tokio::time::sleep(ACCEPT_PAUSE).await;
        }
        connection
    })
}

//! Limit of this process's open files: RocksDB's, and one for each connection.

use std::time::Duration;

use futures_util::{Stream, StreamExt as _};
use nix::errno::Errno;
use rowlock_process::open_files::{SERVER_LIMIT_MIN, limit};
use rowlock_raft_store::engine::OPEN_FILES_MAX;

/// Pause after a failed accept, so that other connections can close.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// Returns how many files the store may keep open: half of the limit. The rest is for connections and logs.
pub(crate) fn for_store() -> u32 {
    store_share(limit().unwrap_or(SERVER_LIMIT_MIN))
}

fn store_share(limit: u64) -> u32 {
    u32::try_from(limit / 2).unwrap_or(OPEN_FILES_MAX).min(OPEN_FILES_MAX)
}

/// Returns the number of open files of this process, and the limit.
pub(crate) fn count() -> std::io::Result<(u64, u64)> {
    let open = std::fs::read_dir("/proc/self/fd")?.count();
    Ok((open as u64, limit()?))
}

/// Pauses a listener when file descriptors or memory run out. Otherwise `accept` would fail again at once, in a busy
/// loop.
pub(crate) fn with_accept_backoff<T>(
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

#[cfg(test)]
mod tests {
    use futures_util::stream;
    use tokio::time::Instant;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn listener_backs_off_when_descriptors_run_out() {
        let began = Instant::now();
        let error = |errno: Errno| Err(std::io::Error::from_raw_os_error(errno as i32));
        let tries = [error(Errno::EMFILE), error(Errno::EMFILE), error(Errno::ECONNABORTED), Ok(7)];
        let taken: Vec<_> = with_accept_backoff(stream::iter(tries)).collect().await;
        assert_eq!(taken.iter().flatten().collect::<Vec<_>>(), [&7]);
        assert_eq!(began.elapsed(), 2 * ACCEPT_PAUSE);
    }

    #[test]
    fn the_store_leaves_files_for_others() {
        assert_eq!([1_024, 4_000, 1 << 20, u64::MAX].map(store_share), [512, 2_000, 5_000, 5_000]);
        let (open, limit) = count().unwrap();
        assert!(open > 0 && open < limit, "{open} of {limit}");
    }
}

//! Compacts the store at an operator's request, which frees the space of deleted and overwritten rows.
//!
//! The code handles these failures:
//! - The new files are written before the old ones are deleted: without room for a copy, nothing is started.
//! - A compaction that reads a damaged block stops the node: a node that knows of damage refuses.
//! - The caller hangs up: the compaction goes on, and the next request waits for it.
//! - The node stops: the compaction is abandoned, and the old files stay in use.

use std::path::PathBuf;
use std::sync::Arc;

use anyhow::{Context as _, ensure};
use rowlock_proto::v1;
use rowlock_raft_store::reserve::{Level, Usage};
use rowlock_raft_store::store::Store;
use tokio::sync::Mutex;

use super::mib;
use crate::group::Groups;

/// See the module.
#[derive(Clone, Debug)]
pub(crate) struct Compaction {
    pub(crate) store: Arc<Store>,
    pub(crate) groups: Arc<Groups>,
    /// The store's directory.
    pub(crate) dir: PathBuf,
    pub(crate) running: Arc<Mutex<()>>,
}

impl Compaction {
    pub(crate) async fn run(self) -> anyhow::Result<v1::CompactReply> {
        let turn = Arc::clone(&self.running).lock_owned().await;
        ensure!(
            self.groups.iter().all(|group| !group.condition().is_damaged()),
            "the store is damaged: run `rowctl node repair` instead"
        );
        let compact = move || {
            let _turn = turn;
            let bytes_before = self.bytes();
            check_room(self.store.disk_usage(), bytes_before)?;
            self.store.engine().compact()?;
            let bytes_after = self.bytes();
            tracing::info!(bytes_before, bytes_after, "compacted the store");
            Ok(v1::CompactReply { bytes_before, bytes_after })
        };
        tokio::task::spawn_blocking(compact).await.context("wait for the compaction")?
    }

    /// Abandons a running compaction, which would delay the end of the process. The store must be closed.
    pub(crate) fn abandon(&self) {
        if self.running.try_lock().is_err() {
            self.store.engine().stop_compactions();
        }
    }

    /// Returns the size of the tables and the write-ahead logs.
    fn bytes(&self) -> u64 {
        let files = self.dir.read_dir().into_iter().flatten().flatten().map(|it| it.path());
        let files = files.filter(|it| it.extension().is_some_and(|it| it == "sst" || it == "log"));
        files.filter_map(|it| it.metadata().ok()).map(|it| it.len()).sum()
    }
}

pub fn check_room(usage: Usage, store_bytes: u64) -> anyhow::Result<()> {
    let missing = match usage.level {
        Level::Normal => store_bytes.saturating_sub(usage.spare_bytes),
        Level::Low | Level::Exhausted => store_bytes + usage.missing_bytes,
    };
    ensure!(
        missing == 0,
        "a compaction needs room for a copy of the store ({}): free {} MiB more, or enlarge the disk",
        mib(store_bytes),
        missing.div_ceil(1 << 20)
    );
    Ok(())
}

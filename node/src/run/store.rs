//! Opens a node's store, or suspends the node if the store is in doubt.

use std::collections::BTreeMap;
use std::fs::{File, TryLockError};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use rowlock_raft_store::engine::mark::Marking;
use rowlock_raft_store::engine::memory::MemEngine;
use rowlock_raft_store::reserve::{self, Volume, is_no_space};
use rowlock_raft_store::store::{self, Identity, Store, Tuning};
use tokio_util::sync::CancellationToken;

use crate::base::clock::Clock;
use crate::base::config::Config;
use crate::base::meta::Map;
use crate::base::open_files;
use crate::health::integrity::{Starts, Suspension};
use crate::membership::host;

const ROOM_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The store that a node runs on.
pub(super) struct Opened {
    pub(super) store: Arc<Store>,
    pub(super) starts: Starts,
    /// If this is set, `store` is an empty one in memory.
    pub(super) suspension: Option<Suspension>,
}

pub(super) fn now_ms() -> u64 {
    Clock::default().wall_us() / 1_000
}

/// Keeps other nodes out of the data directory until the result is dropped. RocksDB's own lock would not do: a store is
/// judged before it is opened, and one that is in use could look incomplete.
pub(super) fn lock_directory(data: &Path) -> anyhow::Result<File> {
    let directory = File::open(data).with_context(|| format!("open {}", data.display()))?;

    // Some network file systems can't lock a directory at all.
    let is_taken = matches!(directory.try_lock(), Err(TryLockError::WouldBlock));
    ensure!(!is_taken, "another node is running on {}", data.display());
    Ok(directory)
}

/// Opens the store. If not even the reserve is enough for that, waits until there is room.
pub(super) async fn open_when_room(
    config: &Config,
    map: &Map,
    stop: &CancellationToken,
) -> anyhow::Result<Opened> {
    loop {
        let error = match open(config, map) {
            Err(error) if is_no_space(error.as_ref()) => error,
            opened => return opened,
        };

        let data = config.data.display();
        tracing::error!(%data, error = format!("{error:#}"), "the disk is full: the node starts once there is room");
        let room = async {
            loop {
                tokio::time::sleep(ROOM_POLL_INTERVAL).await;
                if Volume::of(&config.data).is_ok_and(|disk| disk.free_bytes >= reserve::OPEN_BYTES)
                {
                    return;
                }
            }
        };
        stop.run_until_cancelled(room).await.ok_or(error)?;
    }
}

/// Delays a stop for as long as it would lose acknowledged writes.
pub(super) async fn await_saved_log(store: &Store) {
    let has_failed = || store.faults().borrow().is_some();

    while store.has_writes_only_in_memory() && !has_failed() {
        tracing::error!(
            "a write-ahead log is lost, and the disk is full: the node stops once there is room to save it"
        );
        tokio::time::sleep(ROOM_POLL_INTERVAL).await;
    }
}

fn open(config: &Config, map: &Map) -> anyhow::Result<Opened> {
    let recorded = Suspension::load(&config.data).context("read the file `store.doubt`")?;
    let is_accepted = recorded.as_ref().is_some_and(|recorded| recorded.is_accepted);

    let tuning = Tuning {
        open_files_max: open_files::for_store(),
        marking: if is_accepted { Marking::Accepted } else { Marking::Checked },
        ..host::tuning(config, map.expected_replicas(config.node))
    };
    let on_disk = store::Config {
        dir: config.data.join("store"),
        identity: host::identity(config, map),
        tuning,
    };

    if let Some(recorded) = &recorded
        && !is_accepted
        && !was_replaced(recorded, &on_disk)
    {
        return suspend(on_disk, recorded.clone());
    }

    let store = match Store::open(on_disk.clone()) {
        Err(store::Error::InDoubt(doubt)) => return suspend(on_disk, Suspension::of(&doubt, None)),
        opened => opened.context("open the store")?,
    };
    let starts = Starts::record(&store, is_accepted.then(now_ms)).context("record the start")?;
    if recorded.is_some() {
        Suspension::delete(&config.data).context("delete the file `store.doubt`")?;
    }

    Ok(Opened { store: Arc::new(store), starts, suspension: None })
}

/// Returns true if the record is about a store that has been replaced since.
fn was_replaced(recorded: &Suspension, on_disk: &store::Config) -> bool {
    let found = Store::check(on_disk).ok().flatten();
    found.zip(recorded.incarnation).is_some_and(|(found, doubted)| found.0 != doubted)
}

fn suspend(mut on_disk: store::Config, mut suspension: Suspension) -> anyhow::Result<Opened> {
    on_disk.tuning.marking = Marking::Accepted;
    suspension.is_unusable = Store::check(&on_disk).is_err();

    let identity = Identity { replicas: BTreeMap::new(), ..on_disk.identity };
    let store = Store::open_on(Arc::new(MemEngine::new()), identity, Tuning::default())?;
    // A repair, an accepted loss and a backup all need room.
    let store = store.with_disk_of(&on_disk)?;

    Ok(Opened { store: Arc::new(store), starts: Starts::default(), suspension: Some(suspension) })
}

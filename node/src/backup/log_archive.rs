//! The progress of the cluster's log archives, which `rowctl backup archive` reports to each node. It pins the logs.
//! It is stored in the data directory, so that a restart neither purges what an archive needs nor ends its alerts.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use openraft::EntryPayload as Payload;
use rowlock_core::codec;
use rowlock_proto::ShardId;
use rowlock_raft_store::log::{Needed, Pins};
use rowlock_raft_store::types::Entry;
use rowlock_types::{Batch, CommandKind, ConsumerCommand};
use serde::{Deserialize, Serialize};

const FILE: &str = "log-archives.json";
pub(crate) const ARCHIVES_MAX: usize = 16;

/// The last report of one archive.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Report {
    /// Last archived index of each shard, by number.
    pub archived: Vec<u64>,
    pub covered_unix_ms: u64,
    pub is_broken: bool,
    #[serde(default)]
    pub restorable_unix_ms: Option<u64>,
    /// The archiver's tasks by name, each with true if it is failing.
    #[serde(default)]
    pub tasks: BTreeMap<String, bool>,
    /// Arrival of the report, by this node's clock.
    #[serde(default)]
    pub received_unix_ms: Option<u64>,
    /// Expiry of the certificate with which the archiver sent the report.
    #[serde(default)]
    pub certificate_expires_unix_s: Option<u64>,
}

/// Reports by location.
pub(crate) type Reports = BTreeMap<String, Report>;

/// Returns the stored reports. A file that a power cut has damaged counts as empty: archivers report again.
pub fn read(data: &Path) -> Reports {
    let text = std::fs::read(data.join(FILE)).unwrap_or_default();
    serde_json::from_slice(&text).unwrap_or_default()
}

#[derive(Debug)]
pub struct Archives {
    data: PathBuf,
    pins: Arc<Pins>,
    pub(crate) pinned_bytes_max: u64,
    reports: Mutex<Reports>,
}

impl Archives {
    /// Pins the logs as they were before the restart. Call this before any group runs.
    pub fn open(data: &Path, pins: Arc<Pins>, pinned_bytes_max: u64) -> Self {
        let reports = read(data);
        pins.set(needed(&reports, pinned_bytes_max));
        Self { data: data.to_owned(), pins, pinned_bytes_max, reports: Mutex::new(reports) }
    }

    /// Changes the reports. The pins follow even if the file can't be written, as on a full disk.
    pub fn change<T>(&self, change: impl FnOnce(&mut Reports) -> T) -> std::io::Result<T> {
        let mut reports = self.reports.lock().unwrap_or_else(PoisonError::into_inner);
        let result = change(&mut reports);
        self.pins.set(needed(&reports, self.pinned_bytes_max));
        let temporary = self.data.join(FILE).with_extension("new");
        std::fs::write(&temporary, serde_json::to_vec(&*reports)?)?;
        std::fs::rename(temporary, self.data.join(FILE))?;
        Ok(result)
    }
}

/// Returns true if an archive can do without this entry until another follows, provided that it left the revision as it
/// was: any command may set off work that is due.
pub(crate) fn is_housekeeping(entry: &Entry) -> bool {
    match &entry.payload {
        Payload::Blank => true,
        // The replicas that have the earlier entries may be about to leave.
        Payload::Membership(_) => false,
        Payload::Normal(payload) => {
            codec::decode_batch(payload.bytes()).is_ok_and(|it| has_only_housekeeping(&it))
        }
    }
}

/// Acknowledgements are no housekeeping: they tell a restored cluster which messages were sent.
pub(crate) fn has_only_housekeeping(batch: &Batch) -> bool {
    use ConsumerCommand::{Lease, Yield};
    batch.commands.iter().all(|it| {
        matches!(
            it.kind,
            CommandKind::Consumer(Lease { .. } | Yield { .. }) | CommandKind::Checksum { .. }
        )
    })
}

pub fn needed(reports: &Reports, bytes_max: u64) -> Needed {
    let mut archived = BTreeMap::new();
    for (shard, &index) in reports.values().flat_map(|report| (0..).zip(&report.archived)) {
        let least = archived.entry(ShardId(shard)).or_insert(index);
        *least = index.min(*least);
    }
    Needed { archived, bytes_max }
}

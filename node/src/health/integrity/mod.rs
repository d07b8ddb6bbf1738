//! Finds damage and loss in this node's store, keeps them from spreading, and replaces the store.
//!
//! Owns: the findings and their alarms, and the condition of each group. Must not: change the members of a shard
//! (`moves` does), or add anything to a log.
//!
//! ```text
//!   check.rs     files against their checksums ──┐
//!   compare.rs   states against one another ─────┴─> findings ──> alarms; quarantine.rs: hand over, don't campaign
//!   the store's mark ────────────────────────────┐
//!   witness.rs   peers' marks and histories ─────┴─> suspension.rs: take no part ──> suspended.rs: order the repair
//!   rowctl node repair ──> repair.rs: the record discards the store ──> leaders remove its replicas
//!                      ──> kept_stores.rs sets it aside, and the node starts again ──> leaders add new replicas
//! ```
//!
//! Invariants:
//! - A finding outlasts a restart, and ends only with the store or with a later check that finds nothing. For
//!   files, that check must come after a restart.
//! - A damaged replica keeps its vote and its log until a committed entry removes it (P3).
//! - A store that may lack acknowledged writes has no vote, unless an operator accepts the loss (P3).

pub mod check;
pub mod compare;
pub mod kept_stores;
mod quarantine;
pub mod repair;
pub mod starts;
mod suspended;
pub mod suspension;
pub mod witness;

use std::collections::{BTreeMap, BTreeSet};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use rowlock_proto::{NodeId, v1};
use rowlock_raft_store::store::Store;
use serde::{Deserialize, Serialize};
use tokio_util::sync::CancellationToken;

pub(crate) use self::starts::Starts;
pub(crate) use self::suspension::Suspension;
pub(crate) use self::witness::Witness;
use crate::base::clock::Clock;
use crate::base::config::CheckPace;
use crate::base::meta::{self, CurrentMap};
use crate::base::metrics::{KindLabel, Metrics};
use crate::group::{Condition, Group, Groups};
use crate::net::Peers;
use crate::net::handshake::Evidence as _;

const FILE: &str = "damage.json";
const DAMAGED: &str = "replica-damaged";
const DIFFER: &str = "replicas-differ";

/// Results of the checks that found something.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
struct Findings {
    files: Option<String>,
    /// By replica id, so that a new replica of the shard inherits nothing.
    replicas: BTreeMap<u64, Difference>,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
struct Difference {
    /// True if a majority agreed on another state.
    outvoted: bool,
    detail: String,
}

impl Findings {
    fn load(data: &Path) -> Self {
        let read = std::fs::read(data.join(FILE));
        match read.and_then(|bytes| Ok(serde_json::from_slice(&bytes)?)) {
            Ok(findings) => findings,
            Err(error) if error.kind() == ErrorKind::NotFound => Self::default(),
            Err(error) => Self { files: Some(format!("read {FILE}: {error}")), ..Self::default() },
        }
    }

    /// A failure is only logged: the disk may be the cause, and the next check finds the damage again.
    fn save(&self, data: &Path) {
        let path = data.join(FILE);
        let saved = if *self == Self::default() {
            std::fs::remove_file(&path)
        } else {
            let bytes = serde_json::to_vec_pretty(self).map_err(std::io::Error::from);
            bytes.and_then(|bytes| meta::write_synced(data, &path, &bytes))
        };
        if let Err(error) = saved
            && error.kind() != ErrorKind::NotFound
        {
            tracing::warn!(%error, "failed to save the result of an integrity check");
        }
    }
}

/// Everything that [`Integrity`] works with.
#[derive(Debug)]
pub(crate) struct Parts {
    pub(crate) here: NodeId,
    pub(crate) data: PathBuf,
    pub(crate) pace: CheckPace,
    pub(crate) repairs_automatically: bool,
    pub(crate) store: Arc<Store>,
    pub(crate) witness: Arc<Witness>,
    pub(crate) read_histories: kept_stores::ReadHistories,
    pub(crate) groups: Arc<Groups>,
    pub(crate) peers: Arc<Peers>,
    pub(crate) clock: Arc<Clock>,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) map: CurrentMap,
    /// Cancelled here once the store is discarded and no shard needs it any more.
    pub(crate) released: CancellationToken,
    /// Cancelled here once an operator has accepted the store, so that the node starts again on it.
    pub(crate) reopen: CancellationToken,
    pub(crate) shutdown: CancellationToken,
}

/// See the module.
#[derive(Debug)]
pub(crate) struct Integrity {
    parts: Parts,
    findings: Mutex<Findings>,
    checks: check::Checks,
    /// If this is set, the store of `parts` is an empty one in memory.
    suspension: Mutex<Option<Suspension>>,
    /// Locked while an operator's decision about the suspension is carried out.
    deciding: tokio::sync::Mutex<()>,
    /// Replicas whose state has agreed with a majority since the node started.
    agreed: Mutex<BTreeSet<u64>>,
    /// Earlier stores that only an operator deletes.
    kept_stores: Mutex<Vec<PathBuf>>,
}

impl Integrity {
    /// Quarantines what was found damaged before the node started. Call this before any group can campaign.
    pub(crate) fn open(parts: Parts, suspension: Option<Suspension>) -> Arc<Self> {
        let raised = suspension.as_ref().map(|suspension| suspension.alarm(parts.here).kind);
        for kind in [suspension::IN_DOUBT, suspension::FORKED] {
            parts
                .metrics
                .alarm
                .get_or_create(&KindLabel { kind })
                .set((raised.as_deref() == Some(kind)).into());
        }

        let findings = Mutex::new(Findings::load(&parts.data));
        let checks = check::Checks::new(parts.pace);
        let integrity = Arc::new(Self {
            parts,
            findings,
            checks,
            suspension: Mutex::new(suspension),
            deciding: tokio::sync::Mutex::default(),
            agreed: Mutex::default(),
            kept_stores: Mutex::default(),
        });
        integrity.set_conditions();
        integrity.log_alarms(&[]);
        integrity
    }

    /// Runs the background checks and the quarantine until the node stops.
    pub(crate) async fn run(self: Arc<Self>) {
        let is_suspended = self.suspension().is_some();
        let guard_store = async {
            if is_suspended {
                Box::pin(self.await_repair()).await;
            } else {
                tokio::join!(
                    self.check_periodically(),
                    self.quarantine(),
                    self.exchange_marks_periodically()
                );
            }
        };

        let both = async { tokio::join!(guard_store, self.sweep_kept_stores_periodically()) };
        self.parts.shutdown.run_until_cancelled(Box::pin(both)).await;
    }

    fn now_ms(&self) -> u64 {
        self.parts.clock.wall_us() / 1_000
    }

    /// Returns the state of this node's store and replicas, as its peers need it.
    pub(crate) fn store_health(&self) -> v1::StoreHealth {
        let shards = |applies: fn(&Group) -> bool| {
            self.parts
                .groups
                .iter()
                .filter(|group| applies(group))
                .map(|group| group.shard().0)
                .collect()
        };

        v1::StoreHealth {
            incarnation: self.parts.store.incarnation().0,
            damaged_shards: shards(|group| group.condition().is_damaged()),
            doubtful_shards: shards(|group| {
                group.condition() == Condition::Disputed || group.state().progress().halted
            }),
            release: rowlock_proto::build::VERSION.to_owned(),
            suspension: self.reported_suspension(),
            accepted_loss_ms: self.last_accepted_loss_ms(),
            empty_shards: self.empty_shards(),
        }
    }

    /// Returns the shards that are placed on this node, but of which it has no log entry.
    fn empty_shards(&self) -> Vec<u32> {
        let Parts { groups, map, here, .. } = &self.parts;
        let map = Arc::clone(&map.borrow());

        let shards = map.shards.iter().map(|shard| shard.id);
        shards
            .filter(|&shard| map.wanted(shard).contains(&here.0))
            .filter(|&shard| {
                groups.get(shard).is_none_or(|group| group.state().last_log_id().is_none())
            })
            .map(|shard| shard.0)
            .collect()
    }

    /// A sound node that lagged can lead on without the writes that a peer has lost, so peers' losses count too.
    fn last_accepted_loss_ms(&self) -> u64 {
        let Parts { witness, map, here, .. } = &self.parts;
        let map = Arc::clone(&map.borrow());

        let of_peers = map.others(*here).filter_map(|(peer, _)| witness.remembered(peer));
        of_peers
            .map(|mark| mark.accepted_loss_ms)
            .fold(witness.own_mark().accepted_loss_ms, u64::max)
    }

    fn findings(&self) -> MutexGuard<'_, Findings> {
        self.findings.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn update(&self, change: impl FnOnce(&mut Findings)) {
        let (alarms, mut findings) = (self.alarms(), self.findings().clone());
        change(&mut findings);
        if findings == *self.findings() {
            return;
        }
        *self.findings() = findings.clone();
        self.set_conditions();
        self.log_alarms(&alarms);
        findings.save(&self.parts.data);
    }

    fn is_discarded(&self) -> bool {
        let Parts { here, store, map, .. } = &self.parts;
        map.borrow().discarded_stores(*here).contains(&store.incarnation().0)
    }

    fn set_conditions(&self) {
        let (is_discarded, findings) = (self.is_discarded(), self.findings());
        for group in self.parts.groups.iter() {
            let outvoted = findings.replicas.get(&group.replica().0).map(|it| it.outvoted);
            group.set_condition(match outvoted {
                Some(true) => Condition::Diverged,
                Some(false) | None if is_discarded => Condition::Discarded,
                Some(false) | None if findings.files.is_some() => Condition::DamagedFiles,
                Some(false) => Condition::Disputed,
                None => Condition::Sound,
            });
        }
    }

    pub(crate) fn alarms(&self) -> Vec<v1::Alarm> {
        if let Some(suspension) = &*self.suspension() {
            return vec![suspension.alarm(self.parts.here)];
        }

        let (node, is_discarded) = (self.parts.here, self.is_discarded());
        let findings = self.findings();
        let alarm = |kind: &str, shard, detail| v1::Alarm { kind: kind.to_owned(), detail, shard };
        let repair = format!("Run `{}`", repair::command(node));
        let store = match &findings.files {
            _ if is_discarded => Some(format!("the store is being replaced. {repair} to follow")),
            Some(what) => Some(format!("the store is damaged: {what}. {repair}")),
            None => None,
        };
        let of_group = |group: Arc<Group>| {
            let Difference { outvoted, detail } = findings.replicas.get(&group.replica().0)?;
            let shard = Some(group.shard().0);
            Some(match outvoted {
                true => alarm(DAMAGED, shard, format!("{detail}. {repair}")),
                false => {
                    let advice = "Start the shard's other nodes, and run `rowctl verify`";
                    alarm(DIFFER, shard, format!("{detail}. {advice}"))
                }
            })
        };
        let store = store.map(|detail| alarm(DAMAGED, None, detail));
        store.into_iter().chain(self.parts.groups.iter().filter_map(of_group)).collect()
    }

    /// Logs the alarms that were raised or cleared since `before`.
    fn log_alarms(&self, before: &[v1::Alarm]) {
        let now = self.alarms();
        let is_among = |alarms: &[v1::Alarm], alarm: &v1::Alarm| {
            alarms.iter().any(|it| (&it.kind, it.shard) == (&alarm.kind, alarm.shard))
        };
        for v1::Alarm { kind, shard, detail } in now.iter().filter(|it| !is_among(before, it)) {
            tracing::error!(alarm = kind, shard, detail, "a check of the stored data failed");
        }
        for v1::Alarm { kind, shard, .. } in before.iter().filter(|it| !is_among(&now, it)) {
            tracing::info!(alarm = kind, shard, "alarm cleared");
        }
    }
}

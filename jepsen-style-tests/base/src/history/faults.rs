//! Faults that happened, and their times.
//!
//! Owns: the record beside a history file (`*.faults.jsonl`), by which checkers know the times without faults. Must
//! not: cause a fault.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::named::named_enum;

named_enum! {
    /// A kind of fault. Its text is the key in a run's verdict.
    pub enum Kind {
        /// SIGKILL to the node that leads most shards, then a start on its data.
        KillLeader = "kill-leader",
        /// The same to any node, or to any two of five: a majority of nodes stays.
        KillRandom = "kill-random",
        /// The same to a majority at once.
        KillMajority = "kill-majority",
        /// SIGKILL to all nodes, then all start again.
        KillAll = "kill-all",
        /// SIGTERM to one node after another; each is back before the next goes.
        RollingRestart = "rolling-restart",
        /// The leadership of each shard is transferred to another node, as an operator would do it.
        LeaderTransfer = "leader-transfer",
        /// SIGSTOP to a node, then SIGCONT.
        Pause = "pause",
        /// The same to the node that leads most shards: it wakes up as an old leader.
        PauseLeader = "pause-leader",
        /// The leading node is cut off from its peers; the clients on its side still reach it.
        IsolateLeader = "isolate-leader",
        /// The nodes fall into two halves, with clients on both sides.
        PartitionHalves = "partition-halves",
        /// Traffic from one node to another is cut; the way back is open.
        PartitionOneWay = "partition-one-way",
        /// Two nodes lose one another; a third reaches both.
        PartitionBridge = "partition-bridge",
        /// Each node reaches a majority, and no two reach the same. Of three, each reaches the next alone.
        PartitionRing = "partition-ring",
        /// Three of ten packets to and from a node are dropped by the kernel.
        PacketLoss = "packet-loss",
        /// Traffic on different connections is reordered: each chunk waits a time of its own.
        Reorder = "reorder",
        /// Packets to and from all nodes are delayed in the kernel, each by its own time, and overtake one another.
        PacketReorder = "packet-reorder",
        /// All paths of a node are slow.
        SlowLink = "slow-link",
        /// Connections of a node are reset and refused.
        ResetLinks = "reset-links",
        /// The wall clock of one node jumps, by up to two minutes.
        ClockJump = "clock-jump",
        /// The wall clock of one node runs too fast or too slow, by up to a tenth.
        ClockRate = "clock-rate",
        /// A sync of one node fails, and it must stop; what was not synced is lost with it.
        DiskError = "disk-error",
        /// Each sync of a node takes long.
        SlowDisk = "slow-disk",
        /// Syncs of a node report success without being done, and the node is killed. Data that the kernel has is not
        /// lost.
        LyingDisk = "lying-disk",
        /// The disk of a node has no space left; it is killed and started on the full disk, too.
        DiskFull = "disk-full",
        /// A node and its disk lose power: what was not synced is gone.
        PowerCut = "power-cut",
        /// All nodes and disks lose power at once.
        PowerCutAll = "power-cut-all",
        /// One bit of the write-ahead log of a stopped node is wrong. The node must not start.
        BitFlipWal = "bit-flip-wal",
        /// The write-ahead log of a stopped node has lost a part in its middle. The node must not start.
        TruncateWal = "truncate-wal",
        /// One bit of a table file of a stopped node is wrong. The node must stop, or answer rightly.
        BitFlipSst = "bit-flip-sst",
        /// One bit of the list of table files is wrong. The node must not start.
        BitFlipManifest = "bit-flip-manifest",
        /// A table file of a stopped node is cut short. The node must not start.
        TruncateSst = "truncate-sst",
        /// The newest write-ahead log of a node is cut short, zeroed at its end or deleted, while all other replicas that
        /// have its last sale are down. The node must take no part until it is repaired.
        LostWal = "lost-wal",
        /// The same with a manifest that is cut short, or without the file `CURRENT`.
        LostManifest = "lost-manifest",
        /// The same with an old copy of the store, or of the node's whole folder.
        OldCopy = "old-copy",
        /// A node is started on an empty disk, as if its own were lost. It must take no part.
        WipedDisk = "wiped-disk",
        /// The cluster is sealed, and a new one takes over from its log archive.
        TakeOver = "take-over",
        /// One bit of a running node's files is wrong. `rowctl` must find it, and rebuild the node.
        Repair = "repair",
        /// All nodes of a zone are lost with their disks, and replaced.
        LostZone = "lost-zone",
        /// A node joins, and gets its part of the replicas.
        AddNode = "add-node",
        /// A replica moves to another node. The leader of its shard is killed meanwhile.
        ShardMove = "shard-move",
        /// A node is drained, taken out, and stopped.
        RemoveNode = "remove-node",
        /// A node is killed and its disk lost for good; another one takes its place.
        LostDisk = "lost-disk",
        /// A majority is lost with its disks, and a new cluster is restored from the survivors. It ends a run.
        LostMajority = "lost-majority",
        /// The previous release is upgraded node by node, rolled back, upgraded again, and finalised.
        RollingUpgrade = "rolling-upgrade",
        /// An API server is killed, at any step of a payment, and started again.
        KillApi = "kill-api",
        /// SIGSTOP to an API server, then SIGCONT: it carries out requests that were repeated elsewhere meanwhile.
        PauseApi = "pause-api",
        /// `rowctl backup create` is killed at any step, and repeated.
        Backup = "backup",
        /// The same to the archiver of the log, and to pruning, merging and verifying.
        Archive = "archive",
        /// The same to the restore of a backup, or of an archive in which one shard ends early.
        Restore = "restore",
        /// The same to the restore of a point in time.
        RestoreToTime = "restore-to-time",
        /// An API server is started on a restored cluster. It must sell only free seats, and repair divided orders.
        SellRestored = "sell-restored",
        /// During a [`Self::Repair`], the node under repair or another leader is killed, and perhaps `rowctl` too.
        KillInRepair = "kill-in-repair",
        /// During a [`Self::TakeOver`], a new node or an old leader is killed.
        KillInTakeOver = "kill-in-take-over",
        /// All certificates are renewed during another fault. The servers must then use the new ones.
        RenewCertificates = "renew-certificates",
    }
}

impl Kind {
    /// Returns true if it hits an API server, and leaves the nodes alone.
    pub const fn hits_api(self) -> bool {
        matches!(self, Self::KillApi | Self::PauseApi)
    }

    /// Returns true if it hits backups or restores. These run beside the other faults, and must not disturb sales.
    pub const fn is_backup(self) -> bool {
        matches!(
            self,
            Self::Backup | Self::Archive | Self::Restore | Self::RestoreToTime | Self::SellRestored
        )
    }

    /// Returns the fault during which this one strikes, if it is a second fault.
    pub const fn first_fault(self) -> Option<Self> {
        match self {
            Self::KillInRepair => Some(Self::Repair),
            Self::KillInTakeOver => Some(Self::TakeOver),
            _ => None,
        }
    }
}

/// Returns the directions to cut, so that each node reaches only its neighbours on the ring. Of three, where all are
/// neighbours, each reaches the next and hears the one before.
pub fn ring_cuts<N: Copy>(ring: &[N]) -> Vec<(N, N)> {
    let count = ring.len();
    let mut ways = Vec::new();
    for (place, &one) in ring.iter().enumerate() {
        for (other_place, &other) in ring.iter().enumerate() {
            let apart = place.abs_diff(other_place);
            let across = count > 3 && apart > 1 && apart < count - 1;
            if across || (count == 3 && (place + 2) % count == other_place) {
                ways.push((one, other));
            }
        }
    }
    ways
}

/// One fault, from its beginning to the end of its healing, in the time of the history.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Fault {
    pub kind: Kind,
    pub target: String,
    pub start_ns: u64,
    pub end_ns: u64,
}

/// The faults of a run, and the kinds that were scheduled.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct FaultLog {
    pub scheduled: Vec<Kind>,
    pub faults: Vec<Fault>,
    /// False: there is no record, so no time is known to have been without faults.
    pub recorded: bool,
    /// Time at which callers left, if it is known: nobody notices later faults.
    pub until_ns: Option<u64>,
    /// Start and end of other disturbances, in the time of the history: the faults of a simulation.
    pub unrest: Vec<(u64, u64)>,
    /// The kind of fault in each period of `unrest`. Stored histories may lack it.
    pub unrest_kinds: Vec<String>,
    /// The clocks of a majority of machines were wrong at some time, so nothing is promised about the end of holds.
    pub clocks_wrong: bool,
}

#[derive(Serialize, Deserialize)]
#[serde(untagged)]
enum Line {
    Scheduled {
        scheduled: Vec<Kind>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        until_ns: Option<u64>,
    },
    Unrest {
        unrest: Vec<(u64, u64)>,
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        kinds: Vec<String>,
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        clocks_wrong: bool,
    },
    Fault(Fault),
}

impl FaultLog {
    /// Returns the path of a history's fault record, which lies beside it.
    pub fn path_of(history: &Path) -> PathBuf {
        history.with_extension("faults.jsonl")
    }

    /// True if no fault of the cluster overlaps the time between `from_ns` and `to_ns`.
    pub fn quiet(&self, from_ns: u64, to_ns: u64) -> bool {
        let disturbs =
            |kind: Kind| !kind.hits_api() && !kind.is_backup() && kind != Kind::RenewCertificates;
        let mut faults = self.faults.iter().filter(|fault| disturbs(fault.kind));
        self.recorded
            && faults.all(|fault| fault.end_ns < from_ns || fault.start_ns > to_ns)
            && self.unrest.iter().all(|&(start_ns, end_ns)| end_ns < from_ns || start_ns > to_ns)
    }

    /// True if an API server may have been killed between `from_ns` and `to_ns`.
    pub fn may_kill_api(&self, from_ns: u64, to_ns: u64) -> bool {
        !self.recorded
            || self.faults.iter().any(|fault| {
                matches!(fault.kind, Kind::KillApi | Kind::TakeOver | Kind::RollingUpgrade)
                    && fault.end_ns >= from_ns
                    && fault.start_ns <= to_ns
            })
    }

    /// Returns how often each kind happened while there were callers.
    pub fn counts(&self) -> BTreeMap<Kind, u64> {
        let mut counts = BTreeMap::new();
        let in_time = |fault: &&Fault| {
            // A lost majority has callers of its own.
            fault.kind == Kind::LostMajority
                || self.until_ns.is_none_or(|until_ns| fault.start_ns < until_ns)
        };
        for fault in self.faults.iter().filter(in_time) {
            *counts.entry(fault.kind).or_insert(0) += 1;
        }
        counts
    }

    /// Removes kinds from the schedule whose turn came only after callers had left. Returns them.
    pub fn drop_late(&mut self) -> Vec<Kind> {
        let mut late = self.missing();
        late.retain(|kind| self.faults.iter().any(|fault| fault.kind == *kind));
        self.scheduled.retain(|kind| !late.contains(kind));
        late
    }

    /// Kinds that were scheduled and never happened.
    pub fn missing(&self) -> Vec<Kind> {
        let counts = self.counts();
        let mut missing: Vec<Kind> =
            self.scheduled.iter().copied().filter(|kind| !counts.contains_key(kind)).collect();
        missing.sort_unstable();
        missing.dedup();
        missing
    }

    pub fn write(&self, path: &Path) -> std::io::Result<()> {
        let (scheduled, until_ns) = (self.scheduled.clone(), self.until_ns);
        let mut lines = vec![Line::Scheduled { scheduled, until_ns }];
        if !self.unrest.is_empty() {
            let (unrest, clocks_wrong) = (self.unrest.clone(), self.clocks_wrong);
            lines.push(Line::Unrest { unrest, kinds: self.unrest_kinds.clone(), clocks_wrong });
        }
        lines.extend(self.faults.iter().cloned().map(Line::Fault));
        crate::history::write(path, &lines)
    }

    /// The record at `path`; an empty one if there is none.
    pub fn read(path: &Path) -> std::io::Result<Self> {
        let Some(lines) = crate::history::lines(path)? else { return Ok(Self::default()) };
        let mut log = Self { recorded: true, ..Self::default() };
        for line in lines {
            match line {
                Line::Scheduled { scheduled, until_ns } => {
                    (log.scheduled, log.until_ns) = (scheduled, until_ns);
                }
                Line::Unrest { unrest, kinds, clocks_wrong } => {
                    (log.unrest, log.unrest_kinds, log.clocks_wrong) =
                        (unrest, kinds, clocks_wrong);
                }
                Line::Fault(fault) => log.faults.push(fault),
            }
        }
        Ok(log)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_record_survives_its_file() {
        let dir = tempfile::tempdir().unwrap();
        let path = FaultLog::path_of(&dir.path().join("run-1.jsonl"));
        assert!(path.ends_with("run-1.faults.jsonl"));
        assert!(!FaultLog::read(&path).unwrap().recorded);
        let fault =
            Fault { kind: Kind::KillAll, target: "1,2,3".to_owned(), start_ns: 5, end_ns: 9 };
        let log = FaultLog {
            scheduled: vec![Kind::KillAll, Kind::Pause],
            faults: vec![fault],
            recorded: true,
            until_ns: Some(100),
            ..FaultLog::default()
        };
        log.write(&path).unwrap();
        let read = FaultLog::read(&path).unwrap();
        assert_eq!(read, log);
        assert_eq!(read.missing(), [Kind::Pause]);
        assert!(read.quiet(0, 4) && read.quiet(10, 20) && !read.quiet(6, 7) && !read.quiet(0, 5));
    }

    #[test]
    fn the_record_of_a_simulation_says_when_it_was_not_calm() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("seed-1.faults.jsonl");
        let log = FaultLog {
            recorded: true,
            unrest: vec![(5, 9), (20, 30)],
            clocks_wrong: true,
            ..FaultLog::default()
        };
        log.write(&path).unwrap();
        let read = FaultLog::read(&path).unwrap();
        assert_eq!(read, log);
        assert!(read.quiet(10, 19) && !read.quiet(6, 7) && !read.quiet(10, 20));
    }

    #[test]
    fn fault_after_the_workload_is_dropped() {
        let fault = |kind, start_ns| {
            let (target, end_ns) = ("1".to_owned(), start_ns + 5);
            Fault { kind, target, start_ns, end_ns }
        };
        let mut log = FaultLog {
            scheduled: vec![Kind::KillAll, Kind::Pause, Kind::PowerCut],
            faults: vec![fault(Kind::KillAll, 5), fault(Kind::KillAll, 10), fault(Kind::Pause, 10)],
            recorded: true,
            until_ns: Some(10),
            ..FaultLog::default()
        };
        assert_eq!(log.counts(), BTreeMap::from([(Kind::KillAll, 1)]));
        assert!(!log.quiet(11, 12), "it was not calm either");
        assert_eq!(log.drop_late(), [Kind::Pause]);
        assert_eq!(log.missing(), [Kind::PowerCut]);
    }

    #[test]
    fn a_kind_is_written_as_it_is_read() {
        for &kind in Kind::ALL {
            assert_eq!(serde_json::to_string(&kind).unwrap(), format!("\"{kind}\""));
        }
    }
}

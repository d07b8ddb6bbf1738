//! Available tools for faults: found out by using each once, before the run.
//!
//! Owns: probes, and which kind of fault needs which tool. Must not: install anything.
//!
//! Invariant: a tool counts only if it did its work here; one that is installed may still be
//! forbidden.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use rowlock_jepsen_base::history::faults::Kind;

use crate::disk::Disk;
use crate::overtaking::Overtaking;
use crate::packets::Loss;

/// Paths at which distributions install libfaketime, which shows processes another time.
const FAKETIME: &[&str] = &[
    "/usr/lib/x86_64-linux-gnu/faketime/libfaketime.so.1",
    "/usr/lib/aarch64-linux-gnu/faketime/libfaketime.so.1",
    "/usr/lib64/faketime/libfaketime.so.1",
    "/usr/lib/faketime/libfaketime.so.1",
];

/// Tools that a kind of fault may need.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Tool {
    /// Private file systems on disk images, and simulated power cuts of them.
    Images,
    /// Packets dropped by the kernel, in a private network namespace.
    Packets,
    /// Packets reordered through a queue of the kernel, in a private network namespace.
    Queues,
    /// System calls of a running process that fail or take long, by strace.
    Calls,
    /// Wall clocks that are wrong, by libfaketime.
    Clocks,
}

impl Tool {
    pub const ALL: &[Self] =
        &[Self::Images, Self::Packets, Self::Queues, Self::Calls, Self::Clocks];
}

impl std::fmt::Display for Tool {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Images => "disks on images (root, mkfs.ext4, perl)",
            Self::Packets => "lost packets (root, nft)",
            Self::Queues => "packets that overtake (root, iptables, NFQUEUE in the kernel)",
            Self::Calls => "system calls that fail (strace)",
            Self::Clocks => "wrong clocks (libfaketime)",
        })
    }
}

/// Available tools, and why the rest is missing.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Tools {
    missing: BTreeMap<Tool, String>,
    faketime: Option<PathBuf>,
}

impl Tools {
    /// Tries each tool, with files below `dir`. `spaces` is the result of entering private network and mount
    /// namespaces: without them nothing is mounted or dropped.
    pub fn probe(dir: &Path, spaces: &Result<(), String>) -> Self {
        let mut tools = Self::default();
        // Runs only in private namespaces: the machine's own network and mounts are never touched.
        let own = |tool: &dyn Fn() -> Result<(), String>| spaces.clone().and_then(|()| tool());
        let mut tell = |tool, found: Result<(), String>| {
            if let Err(why) = found {
                tools.missing.insert(tool, why);
            }
        };
        tell(Tool::Images, own(&|| images(dir)));
        tell(Tool::Packets, own(&Loss::probe));
        tell(Tool::Queues, own(&Overtaking::probe));
        tell(Tool::Calls, calls());
        let faketime = FAKETIME.iter().map(PathBuf::from).find(|path| path.is_file());
        match faketime.ok_or_else(|| "libfaketime is not installed".to_owned()) {
            Ok(library) => {
                tell(Tool::Clocks, clocks(&library));
                tools.faketime = Some(library);
            }
            Err(why) => tell(Tool::Clocks, Err(why)),
        }
        tools
    }

    /// Returns a set without tools, for clusters in which only processes and network paths fail.
    pub fn none() -> Self {
        let why = || "not asked for".to_owned();
        let all = Tool::ALL.iter().copied();
        Self { missing: all.map(|tool| (tool, why())).collect(), faketime: None }
    }

    pub fn has(&self, tool: Tool) -> bool {
        !self.missing.contains_key(&tool)
    }

    /// The library that fakes wall clocks.
    pub fn faketime(&self) -> Option<&Path> {
        self.faketime.as_deref().filter(|_| self.has(Tool::Clocks))
    }

    /// Why a kind of fault can't be caused here; `None` if it can.
    pub fn why_not(&self, kind: Kind) -> Option<&str> {
        needs(kind).tools.iter().find_map(|tool| self.missing.get(tool)).map(String::as_str)
    }
}

/// What a kind of fault needs.
#[derive(Clone, Copy, Debug)]
pub struct Needs {
    pub tools: &'static [Tool],
    /// The smallest number of nodes for which the kind differs from other kinds.
    pub nodes: u64,
    /// For nodes that start, or are watched while they refuse to, and for replicas that move.
    pub extra_time: Duration,
}

pub const fn needs(kind: Kind) -> Needs {
    let (tools, nodes, extra_seconds): (&[Tool], u64, u64) = match kind {
        Kind::KillLeader | Kind::KillRandom | Kind::Pause | Kind::KillApi | Kind::PauseApi => {
            (&[], 1, 0)
        }
        Kind::Reorder | Kind::SlowLink | Kind::ResetLinks | Kind::RollingUpgrade => (&[], 1, 0),
        Kind::RenewCertificates => (&[], 1, 0),
        Kind::KillAll | Kind::PauseLeader => (&[], 1, 1),
        Kind::BitFlipWal | Kind::TruncateWal | Kind::BitFlipManifest | Kind::TruncateSst => {
            (&[], 3, 5)
        }
        Kind::RollingRestart => (&[], 1, 4),
        Kind::BitFlipSst | Kind::Repair | Kind::LostZone => (&[], 3, 8),
        Kind::TakeOver => (&[], 1, 40),
        Kind::LostMajority | Kind::KillInRepair | Kind::KillInTakeOver => (&[], 3, 0),
        Kind::LeaderTransfer
        | Kind::IsolateLeader
        | Kind::PartitionHalves
        | Kind::PartitionOneWay => (&[], 2, 0),
        Kind::LostWal | Kind::LostManifest | Kind::OldCopy => (&[], 3, 8),
        Kind::WipedDisk => (&[], 3, 5),
        Kind::PartitionBridge | Kind::PartitionRing | Kind::KillMajority => (&[], 3, 0),
        Kind::AddNode | Kind::ShardMove | Kind::RemoveNode | Kind::LostDisk => (&[], 3, 8),
        // Their bounds need a majority of right clocks, and a log that outlives a replica.
        Kind::Backup | Kind::Archive | Kind::Restore | Kind::RestoreToTime | Kind::SellRestored => {
            (&[], 3, 0)
        }
        Kind::PacketLoss => (&[Tool::Packets], 1, 0),
        Kind::PacketReorder => (&[Tool::Queues], 1, 0),
        Kind::ClockJump | Kind::ClockRate => (&[Tool::Clocks], 1, 0),
        Kind::SlowDisk | Kind::LyingDisk => (&[Tool::Calls], 1, 0),
        // Data that a failed sync left unwritten must be lost, or the fault would be harmless.
        Kind::DiskError => (&[Tool::Calls, Tool::Images], 1, 2),
        Kind::DiskFull => (&[Tool::Images], 1, 4),
        Kind::PowerCut => (&[Tool::Images], 1, 0),
        Kind::PowerCutAll => (&[Tool::Images], 1, 1),
    };
    Needs { tools, nodes, extra_time: Duration::from_secs(extra_seconds) }
}

/// Checks that a synced file survives a power cut, and that an unsynced one is lost.
pub(crate) fn images(dir: &Path) -> Result<(), String> {
    let folder = dir.join("probe-disk");
    let tried = try_image(&folder).map_err(|error| error.to_string());
    std::fs::remove_file(folder.with_extension("img")).ok();
    std::fs::remove_dir(folder).ok();
    tried
}

fn try_image(folder: &Path) -> Result<(), Box<dyn std::error::Error>> {
    let mut disk = Disk::image(folder.to_owned())?;
    let (kept, lost) = (folder.join("kept"), folder.join("lost"));
    std::fs::write(&kept, b"synced")?;
    std::fs::File::open(&kept)?.sync_all()?;
    std::fs::File::open(folder)?.sync_all()?;
    std::fs::write(&lost, b"not synced")?;
    disk.power_off()?;
    disk.power_on()?;
    if std::fs::read(&kept)? != b"synced" || lost.exists() {
        return Err("the test power cut kept unsynced data or lost synced data".into());
    }
    Ok(())
}

fn calls() -> Result<(), String> {
    let inject = ["-qq", "-o", "/dev/null", "-f", "-e", "trace=fdatasync,fsync", "-e"];
    let tried = Command::new("strace")
        .env("LC_ALL", "C")
        .args(inject)
        .args(["inject=fdatasync,fsync:error=EIO", "sync", "-d", "/"])
        .output()
        .map_err(|error| format!("strace: {error}"))?;
    // `sync` must have seen the injected error.
    if tried.status.success() {
        return Err("strace could not make a sync fail".to_owned());
    }
    let said = String::from_utf8_lossy(&tried.stderr);
    if said.contains("Input/output error") {
        return Ok(());
    }
    Err(format!("strace: {}", said.trim()))
}

fn clocks(library: &Path) -> Result<(), String> {
    let reported = Command::new("date")
        .arg("+%Y")
        .env("LD_PRELOAD", library)
        .env("FAKETIME", "+4000d")
        .output()
        .map_err(|error| format!("date: {error}"))?;
    let there = Command::new("date").arg("+%Y").output().map_err(|error| error.to_string())?;
    if reported.status.success() && reported.stdout != there.stdout {
        return Ok(());
    }
    Err(format!("libfaketime: {}", String::from_utf8_lossy(&reported.stderr).trim()))
}

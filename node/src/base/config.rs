//! A node's settings: its identity, its addresses and its peers.
//!
//! Owns: their types and limits; `args.rs` reads them. Must not: bind or connect anything, or write.
//!
//! Invariant: a [`Config`] that exists is consistent: the node is among the peers, and no shard
//! wants more replicas than there are nodes.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::num::NonZeroU16;
use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

use rowlock_proto::NodeId;
use rowlock_proto::placement::parse_zone;
use rowlock_proto::shard::SLOTS;
use rowlock_proto::version::ClusterVersion;
use rowlock_raft_store::reserve;
use rowlock_tls::Files;

use super::memory::Budget;

/// Maximum number of nodes in a cluster. Replica ids leave three digits for the node.
pub const NODES_MAX: u64 = 999;
/// Shards of one cluster: at most one per slot.
pub const SHARDS_MAX: u32 = SLOTS as u32;
/// Upper limit of `--event-cache-mib`: 16 TiB.
pub const EVENT_CACHE_MIB_MAX: u64 = 16 << 20;
/// Upper limit of `--feed-pinned-mib`: 16 TiB.
pub const FEED_PINNED_MIB_MAX: u64 = 16 << 20;
/// Upper limit of `--disk-reserve-mib` and `--disk-free-min-mib`: 16 TiB.
const DISK_MIB_MAX: u64 = 16 << 20;
const DISK_SLOW_MS: u64 = 25;
const DISK_SLOW_MS_MAX: u64 = 3_600_000;
/// Replicas of one shard.
pub const REPLICAS_MAX: u32 = 7;

/// Limits at which a disk counts as almost full, or as slow.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::Args)]
pub struct DiskLimits {
    /// Size of the file `store.reserve`, in MiB, whose space keeps releases, refunds and doors working on a full disk
    /// [default: 8 plus the size of the store; at most 1024, and a sixteenth of the disk].
    #[arg(long, value_parser = clap::value_parser!(u64).range(..=DISK_MIB_MAX))]
    pub disk_reserve_mib: Option<u64>,
    /// With less free disk space, in MiB, the node raises the alarm `disk-low` and begins no new sales. It resumes at
    /// one and a half times as much [default: 1024; at most a sixteenth of the disk].
    #[arg(long, value_parser = clap::value_parser!(u64).range(..=DISK_MIB_MAX))]
    pub disk_free_min_mib: Option<u64>,
    /// If syncs take this long for three seconds, and four times as long as on another node, the node raises the alarm
    /// `disk-slow` and transfers its leaderships.
    #[arg(long, default_value_t = DISK_SLOW_MS, value_parser = clap::value_parser!(u64).range(1..=DISK_SLOW_MS_MAX))]
    pub disk_slow_ms: u64,
}

impl Default for DiskLimits {
    fn default() -> Self {
        Self { disk_reserve_mib: None, disk_free_min_mib: None, disk_slow_ms: DISK_SLOW_MS }
    }
}

impl DiskLimits {
    pub(crate) fn reserve(self) -> reserve::Limits {
        reserve::Limits {
            ballast_bytes: self.disk_reserve_mib.map(|mib| mib << 20),
            free_bytes_min: self.disk_free_min_mib.map(|mib| mib << 20),
        }
    }

    pub(crate) const fn slow_sync(self) -> Duration {
        Duration::from_millis(self.disk_slow_ms)
    }
}

/// Pace of the background checks for damaged data.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::Args)]
pub struct CheckPace {
    /// Pause between integrity checks, which verify files and compare replicas. After a long check the pause is nine
    /// times its duration.
    #[arg(long, default_value_t = Self::default().check_interval_seconds, value_parser = clap::value_parser!(u64).range(1..=31_536_000))]
    pub check_interval_seconds: u64,
    /// Rate at which integrity checks read, in MiB per second.
    #[arg(long, default_value_t = Self::default().check_mib_per_second, value_parser = clap::value_parser!(u64).range(1..=65_536))]
    pub check_mib_per_second: u64,
}

impl Default for CheckPace {
    fn default() -> Self {
        Self { check_interval_seconds: 60, check_mib_per_second: 8 }
    }
}

/// Lower values of internal limits, so that the fault suite reaches them on the shipped program. They are not for
/// operators, and may change in any release.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::Args)]
pub struct TestLimits {
    /// Entries between two snapshots. Half as many are kept behind a snapshot.
    #[arg(long, hide = true, env = "ROWLOCK_TEST_SNAPSHOT_ENTRIES")]
    pub test_snapshot_entries: Option<NonZeroU16>,
    /// Commands in one entry.
    #[arg(long, hide = true, env = "ROWLOCK_TEST_BATCH_COMMANDS")]
    pub test_batch_commands: Option<NonZeroU16>,
    /// Entries in one message to a follower.
    #[arg(long, hide = true, env = "ROWLOCK_TEST_APPEND_ENTRIES")]
    pub test_append_entries: Option<NonZeroU16>,
    /// Capacity of a shard's queues of commands and queries.
    #[arg(long, hide = true, env = "ROWLOCK_TEST_QUEUED_CALLS")]
    pub test_queued_calls: Option<NonZeroU16>,
    /// Replaces `--event-cache-mib`, whose minimum has room for hundreds of small events.
    #[arg(long, hide = true, env = "ROWLOCK_TEST_EVENT_CACHE_KIB")]
    pub test_event_cache_kib: Option<u16>,
}

/// Settings for the placement of replicas.
#[derive(Clone, Debug, Default, PartialEq, Eq, clap::Args)]
pub struct Placement {
    /// The availability zone or rack of this node, such as eu-west-1a. The replicas of a shard are kept in different
    /// zones. It may be given or changed at any start; `rowctl cluster rebalance` then moves the replicas.
    #[arg(long, env = "ROWLOCK_ZONE", value_name = "NAME", value_parser = parse_zone)]
    pub zone: Option<String>,
    /// Rebuild the replicas of a node elsewhere once it has been unreachable for this long, such as 1800. Give all
    /// nodes the same value [default: never].
    #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u64).range(1..=31_536_000))]
    pub rebuild_after_seconds: Option<u64>,
    /// If this node's store has lost writes, wait for `rowctl node repair` instead of getting a new copy from the other
    /// nodes.
    #[arg(long)]
    pub no_automatic_repair: bool,
    /// Keep the leaders of all shards on as few nodes as possible. This saves CPU time, but one node's failure then
    /// interrupts all shards. It has an effect only while all nodes that answer have it.
    #[arg(long)]
    pub leaders_together: bool,
}

/// Certificate files, and whether callers without TLS are accepted too.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TlsConfig {
    pub files: Files,
    pub is_optional: bool,
}

/// A cluster's id, as given when the cluster began.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ClusterId(pub [u8; 16]);

impl FromStr for ClusterId {
    type Err = Error;
    fn from_str(text: &str) -> Result<Self, Error> {
        if text.len() != 32 || !text.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            return Err(Error::ClusterId);
        }
        u128::from_str_radix(text, 16)
            .map(|bits| Self(bits.to_be_bytes()))
            .map_err(|_| Error::ClusterId)
    }
}

impl std::fmt::Display for ClusterId {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{:032x}", u128::from_be_bytes(self.0))
    }
}

/// Every node of the cluster with its address, in the order of ids.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Peers(pub BTreeMap<NodeId, String>);

impl FromStr for Peers {
    type Err = Error;
    fn from_str(text: &str) -> Result<Self, Error> {
        let mut peers = BTreeMap::new();
        for part in text.split(',').map(str::trim).filter(|part| !part.is_empty()) {
            let (node, addr) = part.split_once('=').ok_or_else(|| Error::Peer(part.to_owned()))?;
            let node = node.parse().map_err(|_| Error::Peer(part.to_owned()))?;
            if !addr.contains(':') {
                return Err(Error::Peer(part.to_owned()));
            }
            if peers.insert(NodeId(node), addr.to_owned()).is_some() {
                return Err(Error::PeerRepeated(node));
            }
        }
        Ok(Self(peers))
    }
}

/// Reason why a command line is not valid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error("a cluster id must be 32 hexadecimal digits")]
    ClusterId,
    #[error("{0:?} is not ID=HOST:PORT")]
    Peer(String),
    #[error("--peers lists node {0} twice")]
    PeerRepeated(u64),
    #[error("node id {0} is invalid: it must be between 1 and {NODES_MAX}")]
    NodeId(u64),
    #[error("--peers must include this node (--node {0})")]
    NotAPeer(u64),
    #[error("--shards must be between 1 and {SHARDS_MAX}, not {0}")]
    Shards(u32),
    #[error(
        "--replicas must be between 1 and {REPLICAS_MAX} and at most the number of nodes ({nodes}), not \
     {replicas}"
    )]
    Replicas { replicas: u32, nodes: usize },
    #[error("--event-cache-mib must be between 1 and {EVENT_CACHE_MIB_MAX}, not {0}")]
    EventCache(u64),
    #[error("--feed-pinned-mib must be at most {FEED_PINNED_MIB_MAX}, not {0}")]
    FeedPinned(u64),
    #[error("--feed-changes must be at least 1")]
    FeedChanges,
    #[error("--node, --cluster, --listen and --peers are all required")]
    MissingIdentity,
    #[error("--clock-bound-ms must be between 1 and 10000, not {0}")]
    ClockBound(u64),
    #[error(
        "--listen {0} is reachable from other machines, so it requires TLS. Set --tls-ca, --tls-cert and \
         --tls-key (see `rowctl cert --help`), or --let-anybody-in to allow unauthenticated access to all \
         data"
    )]
    Unprotected(SocketAddr),
}

/// A checked command line.
#[derive(Clone, Debug)]
pub struct Config {
    pub data: PathBuf,
    pub node: NodeId,
    pub cluster: ClusterId,
    pub listen: SocketAddr,
    pub metrics_listen: SocketAddr,
    pub peers: Peers,
    pub shards: u32,
    pub replicas: u32,
    pub bootstrap: bool,
    pub initial_version: ClusterVersion,
    pub clock_bound: Duration,
    pub disk: DiskLimits,
    /// `None`: the node shares its process, so its memory is neither measured nor limited.
    pub memory: Option<Budget>,
    pub event_cache_mib: u64,
    pub user_cache_bytes: u64,
    pub feed_pinned_mib: u64,
    pub feed_changes: u64,
    pub archive_pinned_mib: u32,
    /// 0: the Raft thread serves the clients. A simulated node has no threads, and ignores this.
    pub client_threads: u16,
    pub check: CheckPace,
    pub test_limits: TestLimits,
    pub placement: Placement,
    /// `None`: there is no TLS.
    pub tls: Option<TlsConfig>,
}

impl Config {
    pub(crate) fn clock_bound_ms(&self) -> u64 {
        u64::try_from(self.clock_bound.as_millis()).unwrap_or(u64::MAX)
    }
}

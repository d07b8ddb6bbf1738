//! The table of this node's metrics. `monitoring/` samples the gauges, and serves them.
//!
//! Owns: metric names and labels. Must not: make anything wait; all counters are atomics.

use std::sync::atomic::AtomicU64;

use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
use prometheus_client::registry::Registry;
use rowlock_proto::build;
use rowlock_proto::version::ClusterVersion;

/// Declares label sets.
macro_rules! labels {
    ($($name:ident { $($label:ident: $type:ty),+ })*) => {$(
        #[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
        pub struct $name { $(pub $label: $type),+ }
    )*};
}

/// Declares [`Metrics`]. Each field is registered under its own name, with its comment as the help text.
macro_rules! metrics {
    (@new) => { Default::default() };
    (@new $new:expr) => { $new };
    ($($(#[doc = $help:literal])+ $name:ident: $type:ty $(= $new:expr)?,)*) => {
        /// Every metric of the process.
        #[derive(Debug)]
        pub struct Metrics {
            pub(crate) registry: Registry,
            $(pub(crate) $name: $type,)*
        }

        impl Metrics {
            fn registered() -> Self {
                let mut registry = Registry::with_prefix("rowlock");
                $(
                    let $name: $type = metrics!(@new $($new)?);
                    registry.register(stringify!($name), concat!($($help),+).trim(), $name.clone());
                )*
                Self { registry, $($name,)* }
            }
        }
    };
}

labels! {
    BackupTaskLabel { location: String, task: String }
    BuildLabels { version: &'static str, commit: &'static str }
    CacheLabel { shard: u32, what: &'static str }
    CertificateLabel { certificate: &'static str }
    ConsumerLabel { shard: u32, consumer: String }
    FollowerLabel { shard: u32, node: u64 }
    KindLabel { kind: &'static str }
    LocationLabel { location: String }
    OutcomeLabel { shard: u32, outcome: &'static str }
    ShardLabel { shard: u32 }
    TaskLabel { task: &'static str }
    ThreadLabel { thread: String }
    WhatLabel { what: &'static str }
    ZoneLabel { zone: String }
}

// The names are public: renaming a field breaks dashboards and alerts.
metrics! {
    /// Commands by outcome: done, refused, or one of the retries
    commands: Family<OutcomeLabel, Counter>,
    /// Queries answered
    queries: Family<ShardLabel, Counter>,
    /// Queries that were answered from the scan of an equal query, such as reads of one event's seats
    shared_scans: Family<ShardLabel, Counter>,
    /// Queries whose callers were told to retry, later or at another node
    query_retries: Family<OutcomeLabel, Counter>,
    /// Commands in one log entry
    batch_commands: Histogram = histogram(1.0, 2.0, 12),
    /// Time from proposing an entry to its answers: replication, fsync and apply
    entry_seconds: Histogram = histogram(0.000_25, 2.0, 14),
    /// Time from the arrival of an entry's first command to its proposal
    queue_wait_seconds: Histogram = histogram(0.000_25, 2.0, 16),
    /// Accounts that this node, as leader, searched for expired sessions and links
    accounts_scanned: Family<ShardLabel, Counter>,
    /// Expired sessions and links that this node, as leader, had deleted
    sessions_and_links_collected: Family<ShardLabel, Counter>,
    /// Log entries of commands that this node proposed and answered
    shard_entries: Family<ShardLabel, Counter>,
    /// Sum of the times that the first command of each proposed entry waited in the queue
    shard_queue_wait_seconds: Family<ShardLabel, Counter<f64, AtomicU64>>,
    /// Commands waiting
    queue_length: Family<ShardLabel, Gauge>,
    /// Last applied log index
    applied_index: Family<ShardLabel, Gauge>,
    /// Last log index that the state on disk includes
    persisted_index: Family<ShardLabel, Gauge>,
    /// 1 where this node leads the shard
    leader: Family<ShardLabel, Gauge>,
    /// 1 where an assertion failed while an entry was applied: the replica is halted
    halted: Family<ShardLabel, Gauge>,
    /// 1 where a file of the store fails its checksums, or the state differs from that of a majority
    replica_damaged: Family<ShardLabel, Gauge>,
    /// 1 where the replicas of the shard differ, and no majority agrees
    replicas_differ: Family<ShardLabel, Gauge>,
    /// When the last check of the store's files ended; 0: there was none since the start
    store_checked_timestamp_seconds: Gauge,
    /// Always 1: the labels name the program
    build_info: Family<BuildLabels, Gauge>,
    /// Always 1: the label is the node's zone, or empty
    zone_info: Family<ZoneLabel, Gauge>,
    /// Dead nodes whose replicas this node had rebuilt elsewhere
    node_rebuilds: Counter,
    /// The cluster version in force in this node's replica of the shard
    cluster_version: Family<ShardLabel, Gauge>,
    /// The newest cluster version that this program supports
    cluster_version_max: Gauge,
    /// Seats and bookings in memory: bytes, cold events, and since the start hits, loads, evictions
    event_cache: Family<CacheLabel, Gauge>,
    /// Users and other rows that are read on demand: bytes, bytes_max and entries in memory, users in all, and since
    /// the start loads, blocking_loads (other commands waited), evictions
    user_cache: Family<CacheLabel, Gauge>,
    /// The change feed on disk: floor, bytes, pinned_bytes (kept for consumers that are behind), pins_broken (consumers
    /// left behind since the start)
    feed: Family<CacheLabel, Gauge>,
    /// Open streams of the change feed
    feed_streams: Family<ShardLabel, Gauge>,
    /// Changes that a named consumer has not acknowledged, as the shard's leader knows it
    consumer_lag: Family<ConsumerLabel, Gauge>,
    /// Age of the oldest change that a named consumer has not acknowledged, by log time
    consumer_lag_seconds: Family<ConsumerLabel, Gauge<f64, AtomicU64>>,
    /// Charges, refunds and disputes that fit no booking, and are not settled; 0 unless this node leads shard 0
    lost_sales: Gauge,
    /// 1 if the cluster has had API servers, and no operator has said that they are gone on purpose; only the leader of
    /// one shard knows it
    api_servers_expected: Gauge,
    /// Correction to this node's clock, according to a majority
    clock_offset_seconds: Gauge<f64, AtomicU64>,
    /// 1 while a majority has recently confirmed the clock
    clock_checked: Gauge,
    /// How far the clocks of a majority jumped ahead of the time that passed; 0: they did not
    clock_jump_seconds: Gauge<f64, AtomicU64>,
    /// Syncs of the log since the start
    log_syncs: Gauge,
    /// Appends and votes that syncs of the log made durable
    log_sync_waiters: Gauge,
    /// Duration of each sync of the log, including the write of its entries
    log_sync_seconds: Histogram = histogram(0.000_25, 2.0, 16),
    /// How long the sync that is under way has taken; 0 if none is
    log_sync_running_seconds: Gauge<f64, AtomicU64>,
    /// Entries of the Raft log that are not purged yet
    log_entries: Family<ShardLabel, Gauge>,
    /// Raft's term: each election begins another
    term: Family<ShardLabel, Gauge>,
    /// Entries of the log that a follower lacks, as the shard's leader knows it
    follower_lag_entries: Family<FollowerLabel, Gauge>,
    /// Replicas that have not answered the shard's leader for ten seconds
    replicas_missing: Family<ShardLabel, Gauge>,
    /// Snapshots since the start: sent, failed (sent again later), installed
    snapshots: Family<WhatLabel, Gauge>,
    /// When the last complete backup began; 0: there was none
    last_backup_timestamp_seconds: Gauge<f64, AtomicU64>,
    /// Time up to which a log archive has the entries of all shards
    log_archive_covered_timestamp_seconds: Family<LocationLabel, Gauge>,
    /// Time since the archiver of a location last reported to this node
    log_archive_report_age_seconds: Family<LocationLabel, Gauge>,
    /// When the certificate expires with which the archiver of a location last reported, in seconds since 1970
    backup_certificate_expiration_timestamp_seconds: Family<LocationLabel, Gauge>,
    /// 1 while a log archive has a gap after the newest backup, or no backup
    log_archive_broken: Family<LocationLabel, Gauge>,
    /// Time up to which the files in a location restore all shards; 0: they restore nothing
    backup_restorable_timestamp_seconds: Family<LocationLabel, Gauge>,
    /// 1 if the last attempt at a task of `rowctl backup run` failed
    backup_task_failing: Family<BackupTaskLabel, Gauge>,
    /// How far the replicated clock is ahead of this node's: it never goes back after a wrong time
    shard_clock_ahead_seconds: Family<ShardLabel, Gauge>,
    /// Files that the process has open
    open_files: Gauge,
    /// Files that the process may open
    open_files_max: Gauge,
    /// Size of the file system of the data directory
    disk_bytes: Gauge,
    /// Bytes that the node may still write to its data directory
    disk_free_bytes: Gauge,
    /// Size of the store's table files: state, meta (mostly the index of users), log, feed
    store_bytes: Family<WhatLabel, Gauge>,
    /// 1 while the node has this alarm
    alarm: Family<KindLabel, Gauge>,
    /// Space that the node holds in reserve for a full disk
    disk_reserve_bytes: Gauge,
    /// The node's memory: budget, resident, and used, which leaves out memory that is free for new work
    memory_bytes: Family<WhatLabel, Gauge>,
    /// Time in which the process did not run: it was stopped, throttled or waiting for a CPU
    stalled_seconds: Counter<f64, AtomicU64>,
    /// CPU time of the Raft thread (raft), of the client threads, and of the one that accepts their connections
    thread_cpu_seconds: Family<ThreadLabel, Counter<f64, AtomicU64>>,
    /// Connections that were given to a thread, on a node with client threads
    thread_connections: Family<ThreadLabel, Counter>,
    /// Transfers of leadership that the node began because of an alarm
    handovers: Counter,
    /// Panics of background tasks, which are then restarted
    task_panics: Family<TaskLabel, Counter>,
    /// When the certificate of this process (own) and that of its CA (ca) expire, in seconds since 1970
    certificate_expiration_timestamp_seconds: Family<CertificateLabel, Gauge>,
    /// Open connections to this node without TLS
    plain_connections: Gauge,
    /// Connections that this node passes on to other nodes, because their callers can't reach those
    relayed_connections: Gauge,
}

impl Metrics {
    #[expect(clippy::new_without_default, reason = "a process has one registry")]
    pub fn new() -> Self {
        let metrics = Self::registered();
        let labels = BuildLabels { version: build::VERSION, commit: build::commit() };
        metrics.build_info.get_or_create(&labels).set(1);
        metrics.cluster_version_max.set(ClusterVersion::NEWEST.number().into());
        metrics
    }

    pub(crate) fn set_zone(&self, zone: &str) {
        self.zone_info.get_or_create(&ZoneLabel { zone: zone.to_owned() }).set(1);
    }
}

fn histogram(first_bound: f64, factor: f64, buckets: u16) -> Histogram {
    Histogram::new(exponential_buckets(first_bound, factor, buckets))
}

/// Converts an unsigned number to a gauge's value, saturating.
pub(crate) fn gauge_value(number: impl TryInto<i64>) -> i64 {
    number.try_into().unwrap_or(i64::MAX)
}

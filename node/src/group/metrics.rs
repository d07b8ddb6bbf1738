//! The metrics of one group.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::histogram::Histogram;

use crate::base::metrics::{Metrics, OutcomeLabel, ShardLabel};
use crate::base::panics::Panics;
use crate::group::{Busiest, Retry};

/// Metrics of one group. Handles, not look-ups: the hot path touches atomics alone.
#[derive(Clone, Debug)]
pub struct GroupMetrics {
    pub(crate) done: Counter,
    pub(crate) refused: Counter,
    pub retries: Retries,
    pub(crate) queries: Counter,
    pub(crate) shared_scans: Counter,
    pub(crate) query_retries: Retries,
    pub(crate) batch_commands: Histogram,
    pub(crate) entry_seconds: Histogram,
    pub(crate) queue_wait_seconds: Histogram,
    pub(crate) accounts_scanned: Counter,
    pub(crate) accounts_collected: Counter,
    pub(crate) entries: Counter,
    pub(crate) waited_seconds: Counter<f64, AtomicU64>,
    pub(crate) busiest: Arc<Busiest>,
    pub(crate) panics: Panics,
}

/// Calls of one kind that were answered by a retry.
#[derive(Clone, Debug)]
pub struct Retries {
    not_leader: Counter,
    overloaded: Counter,
    unavailable: Counter,
    disk_low: Counter,
    memory_low: Counter,
    unknown: Counter,
}

impl GroupMetrics {
    pub fn new(all: &Metrics, shard: u32) -> Self {
        let commands =
            |outcome| all.commands.get_or_create(&OutcomeLabel { shard, outcome }).clone();
        let queries =
            |outcome| all.query_retries.get_or_create(&OutcomeLabel { shard, outcome }).clone();
        Self {
            done: commands("done"),
            refused: commands("refused"),
            retries: Retries::new(commands),
            queries: all.queries.get_or_create(&ShardLabel { shard }).clone(),
            shared_scans: all.shared_scans.get_or_create_owned(&ShardLabel { shard }),
            query_retries: Retries::new(queries),
            batch_commands: all.batch_commands.clone(),
            entry_seconds: all.entry_seconds.clone(),
            queue_wait_seconds: all.queue_wait_seconds.clone(),
            accounts_scanned: all.accounts_scanned.get_or_create_owned(&ShardLabel { shard }),
            accounts_collected: all
                .sessions_and_links_collected
                .get_or_create_owned(&ShardLabel { shard }),
            entries: all.shard_entries.get_or_create_owned(&ShardLabel { shard }),
            waited_seconds: all.shard_queue_wait_seconds.get_or_create_owned(&ShardLabel { shard }),
            busiest: Arc::new(Busiest::new(tokio::time::Instant::now())),
            panics: Panics(all.task_panics.clone()),
        }
    }
}

impl Retries {
    fn new(counter: impl Fn(&'static str) -> Counter) -> Self {
        Self {
            not_leader: counter("not_leader"),
            overloaded: counter("overloaded"),
            unavailable: counter("unavailable"),
            disk_low: counter("disk_low"),
            memory_low: counter("memory_low"),
            unknown: counter("unknown"),
        }
    }

    pub(crate) fn count(&self, retry: Retry, calls: u64) {
        let counter = match retry {
            Retry::NotLeader { .. } | Retry::WrongNode => &self.not_leader,
            Retry::Overloaded { .. } => &self.overloaded,
            Retry::Unavailable { .. } | Retry::Down | Retry::Sealed => &self.unavailable,
            Retry::DiskLow => &self.disk_low,
            Retry::MemoryLow => &self.memory_low,
            Retry::UnknownOutcome => &self.unknown,
        };
        counter.inc_by(calls);
    }
}

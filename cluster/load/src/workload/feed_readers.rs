//! Readers of the change feed during a load, and the CPU time of the nodes' Raft threads meanwhile.
//!
//! Each reader has a connection to one node, and follows all its shards, as an API server would. Readers take the nodes
//! in turns, so that the nodes of any release get the same work.

use std::fs;
use std::time::Duration;

use anyhow::Context as _;
use rowlock_cluster_admin::feed_reader::{Feed, FeedReader};
use rowlock_cluster_base::context::state::NodeProcess;
use rowlock_cluster_base::context::{Context, state};
use serde::Serialize;
use tokio::sync::watch;
use tokio::task::JoinSet;

use crate::workload::cpu;

/// Longest wait after the load, until the readers have all its changes.
const CATCH_UP_MAX: Duration = Duration::from_secs(60);

/// Cost of a load with readers, from its beginning until they had all its changes.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct RaftCost {
    pub feed_readers: usize,
    /// CPU time of the Raft threads of all nodes, for each hold.
    pub raft_us_per_hold: f64,
    /// The part of the busiest node, whose thread limits the rate of holds.
    pub busiest_raft_us_per_hold: f64,
}

/// Progress of one reader in one shard.
#[derive(Debug)]
struct Position {
    node: usize,
    shard: u32,
    revision: watch::Receiver<u64>,
}

/// Readers that run until this is dropped.
#[derive(Debug)]
pub struct Readers {
    count: usize,
    nodes: Vec<NodeProcess>,
    positions: Vec<Position>,
    tasks: JoinSet<anyhow::Result<()>>,
    /// CPU time of each node's Raft thread before the load.
    used_before: Vec<Duration>,
}

impl Readers {
    /// Opens the feeds at a playground's nodes. Call this just before the load.
    pub async fn start(context: &Context, count: usize) -> anyhow::Result<Self> {
        let running = state::read(&context.directory())?;
        let nodes = running.context("the playground was stopped")?.nodes;
        let revisions = revisions(&nodes).await?;

        let mut positions = Vec::new();
        let mut tasks = JoinSet::new();
        for node in (0..nodes.len()).cycle().take(count) {
            let reader = FeedReader::connect(&nodes[node].grpc).await?;
            for &(shard, after) in &revisions[node] {
                let (progress, revision) = watch::channel(after);
                tasks.spawn(read(reader.watch(shard, after).await?, progress));
                positions.push(Position { node, shard, revision });
            }
        }

        let used_before = raft_threads_used(&nodes)?;
        Ok(Self { count, nodes, positions, tasks, used_before })
    }

    /// Call this when the load has ended. Fails unless every reader gets every change.
    pub async fn stop(mut self, holds: u64) -> anyhow::Result<RaftCost> {
        let revisions = revisions(&self.nodes).await?;
        let caught_up = tokio::time::timeout(CATCH_UP_MAX, self.catch_up(&revisions)).await;
        caught_up.context("the feed readers did not catch up")??;

        let used_after = raft_threads_used(&self.nodes)?;
        let both = used_after.iter().zip(&self.used_before);
        let used: Vec<_> = both.map(|(after, before)| after.saturating_sub(*before)).collect();

        let per_hold = |used: Duration| {
            let us = used.as_secs_f64() * 1e6 / holds.max(1) as f64;
            (us * 100.0).round() / 100.0
        };
        Ok(RaftCost {
            feed_readers: self.count,
            raft_us_per_hold: per_hold(used.iter().sum()),
            busiest_raft_us_per_hold: per_hold(used.iter().copied().max().unwrap_or_default()),
        })
    }

    async fn catch_up(&mut self, revisions: &[Vec<(u32, u64)>]) -> anyhow::Result<()> {
        for position in &mut self.positions {
            let last = revisions[position.node].iter().find(|(shard, _)| *shard == position.shard);
            let &(_, last) = last.context("a replica was moved during the load")?;

            // A reader's task ends only with an error.
            let has_failed = position.revision.wait_for(|&seen| seen >= last).await.is_err();
            if has_failed && let Some(ended) = self.tasks.join_next().await {
                return ended?.context("read a feed");
            }
        }
        Ok(())
    }
}

async fn read(mut feed: Feed, progress: watch::Sender<u64>) -> anyhow::Result<()> {
    loop {
        // Revisions have no gaps.
        let changes = feed.count_next().await?;
        progress.send_modify(|revision| *revision += changes);
    }
}

/// Returns the shards of each node, with their revisions there.
async fn revisions(nodes: &[NodeProcess]) -> anyhow::Result<Vec<Vec<(u32, u64)>>> {
    let mut all = Vec::new();
    for node in nodes {
        let status = rowlock_cluster_admin::status(&node.grpc).await?;
        all.push(status.replicas.iter().map(|replica| (replica.shard, replica.revision)).collect());
    }
    Ok(all)
}

fn raft_threads_used(nodes: &[NodeProcess]) -> anyhow::Result<Vec<Duration>> {
    nodes.iter().map(|node| raft_thread_used(node.pid)).collect()
}

/// Reads `/proc`, so that the previous release is measured in the same way.
fn raft_thread_used(pid: u32) -> anyhow::Result<Duration> {
    let threads = fs::read_dir(format!("/proc/{pid}/task"))
        .with_context(|| format!("list the threads of process {pid}"))?;
    let stats =
        threads.filter_map(|thread| fs::read_to_string(thread.ok()?.path().join("stat")).ok());

    // Unnamed threads of RocksDB inherit the name from the thread that opens the store, and do next to nothing.
    let named = stats.filter(|stat| stat.contains(" (raft) "));
    let used = named.filter_map(|stat| cpu::process(&stat)).map(|thread| thread.used).max();
    used.with_context(|| format!("process {pid} has no Raft thread"))
}

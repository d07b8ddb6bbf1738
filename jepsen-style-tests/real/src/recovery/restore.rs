//! One restore into a new cluster, which must then verify and sell. The cluster is deleted afterwards.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use rand::RngExt as _;
use rand::rngs::StdRng;
use rowlock_client::Client;
use rowlock_client::types::Booking;
use rowlock_cluster_backup::time;
use rowlock_jepsen_base::history::faults::Kind;
use rowlock_jepsen_checker::restore::Bounds;
use serde_json::Value;

use super::location;
use super::markers::Markers;
use super::tool::Rowctl;
use crate::admin;
use crate::supervisor::{Cluster, Layout};

const SETTLE_MAX: Duration = Duration::from_secs(120);
/// The refusal of a restore whose killed predecessor had done everything.
pub(crate) const DONE_ALREADY: &str = "the cluster has this backup already";

/// The material of a restore.
#[derive(Debug)]
pub(super) struct Source {
    pub kind: Kind,
    pub name: String,
    /// A copy of the location, so that it does not grow and the old cluster learns of no successor.
    pub dir: PathBuf,
    /// By old shard.
    pub bounds: Vec<Bounds>,
    /// True if an API server is to sell from it even if it has divided no order.
    pub always_sells: bool,
    /// The lead and the part of an order of which it has only the lead.
    pub divided: Option<[Booking; 2]>,
}

/// A restored cluster.
#[derive(Debug)]
pub(super) struct Restored {
    pub cluster: Cluster,
    pub rowctl: Rowctl,
    pub client: Client,
    report: Value,
}

impl Restored {
    /// Restores into a cluster like the `old` one, perhaps with one node, or with more shards. Kills the tool, and
    /// perhaps a node with it, and finally all nodes.
    pub(super) async fn start(
        source: &Source,
        old: &Layout,
        rowctl: &Rowctl,
        random: &mut StdRng,
    ) -> anyhow::Result<Self> {
        location::remove_addresses(&source.dir).context("hide the old cluster")?;

        let nodes = if random.random_ratio(1, 3) { 1 } else { 3 };
        let mut layout = Layout {
            data: source.dir.with_extension("restored"),
            nodes: nodes.into(),
            replicas: nodes,
            shards: old.shards + u32::from(random.random_ratio(1, 3)),
            bootstrap: false,
            images: false,
            clocks: false,
            ..old.clone()
        };
        layout.setup.zones = 0;
        let mut cluster = Cluster::start(layout, random.random()).await?;
        let (rowctl, dir) = (rowctl.at(&cluster), source.dir.display().to_string());
        let at = source.bounds[0].at_ms.map(|at_ms| format!("--at={}", time::from_ms(at_ms)));
        let args: Vec<_> =
            ["backup", "restore", "--yes", &dir].into_iter().chain(at.as_deref()).collect();
        let (kills, node) = (rowctl.kills(), random.random_range(1..=2 * u64::from(nodes)));
        // Otherwise most kills would hit a tool that waits for the nodes.
        admin::settled(&cluster.direct_addresses(), 0, SETTLE_MAX).await?;
        let exit = match rowctl.interrupt(&args, random).await? {
            Some(exit) => exit,
            None => {
                if cluster.ids().contains(&node) {
                    restart(&mut cluster, &[node]).await?;
                }
                rowctl.run_interrupted(&args, random).await?
            }
        };
        let was_done = rowctl.kills() > kills && exit.stderr.contains(DONE_ALREADY);
        let report = if was_done { Value::Null } else { exit.ok()? };
        let all = cluster.ids();
        restart(&mut cluster, &all).await?;
        admin::settled(&cluster.direct_addresses(), cluster.shards(), SETTLE_MAX).await?;
        Ok(Self { client: cluster.client(0).await?, cluster, rowctl, report })
    }

    /// Returns the time up to which the restore says that it has everything of an old shard.
    pub(super) fn promised_ms(&self, shard: usize) -> Option<u64> {
        Some(time::to_ms(self.report["ends"][shard]["until"].as_str()?.parse().ok()?))
    }

    /// Sells in old and new events of every shard, and verifies the replicas.
    pub(super) async fn finish(
        mut self,
        old: &[Markers],
        random: &mut StdRng,
    ) -> anyhow::Result<()> {
        for markers in old {
            markers.sell(&self.client).await?;
        }
        Markers::open_all(&self.client, random).await.context("sell a new event")?;
        let verified = self.rowctl.run(&["verify"]).await?;
        if !has_only_divided_moves(&verified.json) {
            verified.ok()?;
        }
        let all = self.cluster.ids();
        kill(&mut self.cluster, &all).await?;
        Ok(std::fs::remove_dir_all(&self.cluster.layout().data)?)
    }
}

/// Each shard is restored to its own end, so a move between two or a change of a purchase may keep only one half. That is
/// for API servers and operators to repair, and `sale.rs` tests the servers' part. `verify` looks for those only if it
/// has found nothing else.
pub fn has_only_divided_moves(report: &Value) -> bool {
    let counts = [&report["unmatched_shares"], &report["divided_purchases"]];
    counts.iter().any(|count| count.as_u64().is_some_and(|count| count > 0))
}

/// Kills nodes. Fails if any has crashed before.
async fn kill(cluster: &mut Cluster, nodes: &[u64]) -> anyhow::Result<()> {
    let findings = [cluster.crashed(), cluster.panics()].concat();
    ensure!(findings.is_empty(), findings.join("; "));
    for &node in nodes {
        cluster.kill(node).await?;
    }
    Ok(())
}

async fn restart(cluster: &mut Cluster, nodes: &[u64]) -> anyhow::Result<()> {
    kill(cluster, nodes).await?;
    Ok(nodes.iter().try_for_each(|&node| cluster.restart(node))?)
}

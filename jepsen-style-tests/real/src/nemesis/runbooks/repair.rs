//! "A damaged replica" of docs/operate/disasters.md.

use std::path::Path;

use rand::RngExt as _;
use rowlock_jepsen_base::history::faults::Kind;
use rowlock_jepsen_workload::retry::PAUSE;
use rowlock_proto::v1::SetAddress;
use rowlock_proto::v1::change_request::Change;
use tokio::time::Instant;

use super::{Operator, STEP_MAX, Site, busiest_leader, eventually, found, succeeded};
use crate::admin;
use crate::nemesis::Error;
use crate::recovery::tool::{Rowctl, Running};
use crate::supervisor::Cluster;

const STEPS: &[&str] = &["checking the data", "removing the old", "its store aside", "copying"];
/// The steps at which the repair is under way. The command announces only those that it happens to see.
const PROGRESS: &[&str] = STEPS.split_at(1).1;
/// A node has this file once it has ordered its own repair, which it does only once a day.
const LAST_AUTOMATIC_REPAIR: &str = "last-automatic-repair";

/// Waits until the cluster has recovered from earlier faults: a repair is refused without a healthy majority.
pub(crate) async fn await_peers(cluster: &Cluster) -> Result<admin::Places, Error> {
    let nodes = cluster.direct_addresses();
    admin::settled(&nodes, cluster.shards(), STEP_MAX).await.map_err(found)?;
    admin::moved(&nodes, 0, STEP_MAX).await.map_err(found)
}

/// Returns true if the node with this data folder will order its own repair once its store is in doubt.
pub(super) fn is_automatic(data: &Path) -> bool {
    !data.join(LAST_AUTOMATIC_REPAIR).exists()
}

/// Waits until a node whose store is in doubt has got new replicas without an operator.
pub(super) async fn await_automatic(cluster: &Cluster, node: u64) -> Result<(), Error> {
    let address = cluster.direct_address(node)?;
    let has_replicas =
        async || admin::status(&address).await.is_ok_and(|status| !status.replicas.is_empty());

    if !eventually(has_replicas).await {
        return Err(found(format!("node {node} did not repair itself in {STEP_MAX:?}")));
    }
    await_peers(cluster).await.map(drop)
}

/// Rebuilds nodes that are stopped, or run on an empty disk or with a store in doubt.
pub(crate) async fn rebuild(
    cluster: &mut Cluster,
    site: &Site,
    nodes: &[u64],
    seed: u64,
) -> Result<(), Error> {
    let mut operator = Operator::new(site, seed);
    operator.expect_sales("without its damaged replicas").await;
    for &node in nodes {
        operator.repair(cluster, node, &[]).await?;
    }
    // A cluster's first repair records the proxies of one node for all, and partitions would then cut the wrong paths.
    let (recorded, direct) = (await_peers(cluster).await?.record.nodes, cluster.direct_addresses());
    for (node, addr) in cluster.client_addresses() {
        let addr = addr.to_string();
        if recorded.iter().all(|it| it.addr != addr) {
            let change = Change::SetAddress(SetAddress { node, addr });
            admin::change(&direct, change, STEP_MAX).await.map_err(found)?;
        }
    }
    Ok(())
}

/// Finds the damage in a file of a running node, and rebuilds that node.
pub(crate) async fn find_and_rebuild(
    cluster: &mut Cluster,
    site: &Site,
    (node, file): (u64, &Path),
    seed: u64,
) -> Result<(), Error> {
    let (mut operator, rowctl) = (Operator::new(site, seed), Rowctl::of(cluster)?);
    let report = rowctl.run(&["verify"]).await.map_err(found)?;
    let alarm = format!("node {node}: replica-damaged");
    let is_named = !report.is_success && report.json["problems"].to_string().contains(&alarm);
    // A flush may have replaced the file by a sound one.
    let is_missed = !is_named && file.exists();
    operator.expect_sales("with a damaged replica").await;

    let flags: &[&str] = if is_named { &[] } else { &["--force"] };
    if site.accompanying.contains(&Kind::KillInRepair) {
        Box::pin(operator.repair_with_second_fault(cluster, node, flags)).await?;
    } else {
        operator.repair(cluster, node, flags).await?;
    }
    if is_missed {
        return Err(found(format!("`rowctl verify` missed the damage in {}", file.display())));
    }
    succeeded(rowctl.run(&["verify"]).await).map(drop)
}

impl Operator<'_> {
    async fn repair(
        &mut self,
        cluster: &mut Cluster,
        node: u64,
        flags: &[&str],
    ) -> Result<(), Error> {
        let (rowctl, id) = (Rowctl::of(cluster)?, node.to_string());
        let command = ["node", "repair", &id, "--yes"];
        let mut result = self.run(&rowctl, &[&command[..], flags].concat(), STEPS).await?;
        if result["outcome"] == "waiting-for-start" {
            cluster.restart(node)?;
            let alone = [(node, cluster.direct_address(node)?)].into();
            admin::settled(&alone, 0, STEP_MAX).await.map_err(found)?;
            result = succeeded(rowctl.run(&command).await)?;
        }
        // The repair may have ended between two runs of the command.
        if result["outcome"] != "repaired" && result["outcome"] != "not-damaged" {
            return Err(found(format!("the repair of node {node} ended with {result}")));
        }
        Ok(())
    }

    /// Kills the node under repair or another leader, and perhaps the command too. The repair must go on.
    async fn repair_with_second_fault(
        &mut self,
        cluster: &mut Cluster,
        node: u64,
        flags: &[&str],
    ) -> Result<(), Error> {
        let (rowctl, id) = (Rowctl::of(cluster)?, node.to_string());
        let command = ["node", "repair", &id, "--yes"];
        let (kills_repaired, kills_command): (bool, bool) = self.random.random();
        let first_step = self.random.random_range(0..PROGRESS.len());
        let victim =
            if kills_repaired { node } else { busiest_leader(cluster, Some(node)).await? };

        let mut running = rowctl.spawn(&[&command[..], flags].concat())?;
        if !self.reaches(&mut running, &PROGRESS[first_step..]).await {
            // The repair ended before that step, so a second one is struck at its beginning.
            succeeded(running.ended(STEP_MAX).await)?;
            running = rowctl.spawn(&["node", "repair", &id, "--force", "--yes"])?;
            if !self.reaches(&mut running, PROGRESS).await {
                return succeeded(running.ended(STEP_MAX).await).map(drop);
            }
        }

        let mut target = format!("{victim} during the repair of {node}");
        let surviving = if kills_command {
            target.push_str(", and rowctl");
            running.kill().await;
            None
        } else {
            Some(running)
        };
        self.strike(cluster, victim, Kind::KillInRepair, target).await?;

        let mut running = surviving.map_or_else(|| rowctl.spawn(&command), Ok)?;
        if kills_repaired {
            keep_starting(cluster, node, &mut running).await?;
        }
        let exit = running.ended(STEP_MAX).await.map_err(found)?;
        if exit.json["outcome"] != "repaired" {
            // The command may have given up on a node that was down, and is then repeated.
            self.repair(cluster, node, &[]).await?;
        }

        await_peers(cluster).await?;
        self.expect_sales("after a second fault in a repair").await;
        Ok(())
    }
}

/// Restarts a node whenever it exits, as systemd does, until the command ends. A node that has not yet learned of its
/// repair rightly refuses to run on its damaged store.
async fn keep_starting(
    cluster: &mut Cluster,
    node: u64,
    running: &mut Running,
) -> Result<(), Error> {
    let deadline = Instant::now() + STEP_MAX;
    while !running.has_ended() && Instant::now() < deadline {
        if cluster.ends(node, PAUSE).await?.is_some() {
            cluster.restart(node)?;
        }
    }
    Ok(())
}

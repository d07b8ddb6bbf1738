//! "A damaged replica" of docs/operate/disasters.md.

use std::path::Path;

use rowlock_proto::v1::SetAddress;
use rowlock_proto::v1::change_request::Change;

use super::{Operator, STEP_MAX, Site, found, succeeded};
use crate::real::admin;
use crate::real::nemesis::Error;
use crate::real::recovery::tool::Rowctl;
use crate::real::supervisor::Cluster;

const STEPS: &[&str] = &["checking the data", "removing the old", "deleting its store", "copying"];

/// Waits until the cluster has recovered from earlier faults: a repair is refused without a healthy majority.
pub(crate) async fn await_peers(cluster: &Cluster) -> Result<admin::Places, Error> {
    let nodes = cluster.direct_addresses();
    admin::settled(&nodes, cluster.shards(), STEP_MAX).await.map_err(found)?;
    admin::moved(&nodes, 0, STEP_MAX).await.map_err(found)
}

/// Rebuilds nodes that are stopped, or run on an empty disk.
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
    operator.repair(cluster, node, if is_named { &[] } else { &["--force"] }).await?;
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
        let command = ["node", "repair", &id];
        let mut result = self.run(&rowctl, &[&command, flags].concat(), STEPS).await?;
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
}

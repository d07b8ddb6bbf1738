//! All nodes of a zone are lost with their disks, and replaced as docs/operate/cluster.md says.

use std::collections::BTreeSet;

use rand::RngExt as _;
use rand::seq::IndexedRandom as _;

use super::{Operator, STEP_MAX, Site, found, succeeded};
use crate::admin;
use crate::nemesis::{Error, Targets};
use crate::recovery::tool::Rowctl;
use crate::supervisor::Cluster;

/// Returns the nodes of each zone. A node without a zone is its own.
fn zones(cluster: &Cluster) -> BTreeSet<Vec<u64>> {
    let zone_of = |node| match cluster.zone(node) {
        None => vec![node],
        zone => cluster.ids().into_iter().filter(|&other| cluster.zone(other) == zone).collect(),
    };
    cluster.ids().into_iter().map(zone_of).collect()
}

pub(crate) async fn lose(cluster: &mut Cluster, site: &Site, seed: u64) -> Targets {
    let (mut operator, may_go) = (Operator::new(site, seed), cluster.may_go());
    let mut eligible = Vec::from_iter(zones(cluster));
    eligible.retain(|zone| zone.iter().all(|node| may_go.contains(node)));
    let lost = eligible.choose(&mut operator.random).cloned();
    let lost = lost.ok_or_else(|| Error::Tool("no zone is eligible for this fault".to_owned()))?;
    admin::moved(&cluster.direct_addresses(), 0, STEP_MAX).await.map_err(found)?;
    for &node in &lost {
        cluster.lose(node).await?;
    }
    operator.expect_sales("with a zone lost").await;

    let rowctl = Rowctl::of(cluster)?;
    let certs = format!("--certs={}", cluster.layout().data.join("certs").display());
    for node in &lost {
        let listen = cluster.free_address(operator.random.random())?;
        let command = ["node", "replace", &node.to_string(), &listen.to_string(), &certs, "--yes"];
        let expected = operator.run(&rowctl, &command, &[]).await?;
        let new = expected["node"].as_u64();
        cluster.join(new.ok_or_else(|| found(format!("no node in {expected}")))?, listen)?;
    }
    succeeded(rowctl.run(&["shard", "list", "--wait"]).await)?;

    // The cluster must be able to lose the next zone.
    let places = admin::moved(&cluster.direct_addresses(), 0, STEP_MAX).await.map_err(found)?;
    for zone in zones(cluster) {
        for (shard, led) in &places.led {
            if zone.iter().filter(|node| led.nodes.contains(node)).count() * 2 > led.nodes.len() {
                return Err(found(format!("shard {shard} has a majority in the zone of {zone:?}")));
            }
        }
    }
    Ok(lost)
}

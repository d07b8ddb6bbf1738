//! Faults of processes: killed, paused, stopped gracefully, and leadership transferred.

use std::time::Duration;

use super::{Aim, Error, Targets};
use crate::admin;
use crate::supervisor::Cluster;

/// Longest time until every shard has a leader that all replicas name, after a node was restarted gracefully.
const SETTLE_MAX: Duration = Duration::from_secs(20);
const TRANSFER_ATTEMPTS: u32 = 10;

/// Kills all these nodes with SIGKILL. They stay away for a while.
pub(super) async fn kill(cluster: &mut Cluster, aim: &Aim, nodes: Vec<u64>) -> Targets {
    for &node in &nodes {
        cluster.kill(node).await?;
    }
    aim.wait().await;
    Ok(nodes)
}

/// Pauses the node with SIGSTOP. It resumes when the fault is mended.
pub(super) async fn pause(cluster: &Cluster, aim: &Aim, node: u64) -> Targets {
    cluster.pause(node, true)?;
    aim.wait().await;
    Ok(vec![node])
}

/// Stops each node gracefully, as an operator would, and starts it again. The next one follows when all serve again.
pub(super) async fn restart_in_turn(cluster: &mut Cluster, aim: &Aim) -> Targets {
    let nodes = aim.some(aim.ids.len() as u64);
    for &node in &nodes {
        cluster.stop(node).await?;
        cluster.restart(node)?;
        let settled =
            admin::settled(&cluster.direct_addresses(), cluster.shards(), SETTLE_MAX).await;
        settled.map_err(|error| {
            Error::Found(format!("no recovery after restarting node {node}: {error}"))
        })?;
    }
    Ok(nodes)
}

/// Transfers each shard that has a leader to another of its replicas.
pub(super) async fn transfer_leaders(cluster: &Cluster, aim: &Aim) -> Targets {
    // A node refuses leadership until its alarm of the last fault has cleared.
    for _ in 1..TRANSFER_ATTEMPTS {
        if let Ok(nodes) = try_transfers(cluster, aim).await {
            return Ok(nodes);
        }
        tokio::time::sleep(SETTLE_MAX / TRANSFER_ATTEMPTS).await;
    }
    try_transfers(cluster, aim).await
}

async fn try_transfers(cluster: &Cluster, aim: &Aim) -> Targets {
    let addresses = cluster.direct_addresses();
    let leaders = admin::leaders(&addresses).await;
    let places = leaders.iter().flat_map(|(&node, led)| led.iter().map(move |&it| (it, node)));
    let mut nodes = Vec::new();
    let mut refused = Vec::new();
    for (shard, from) in places.collect::<Vec<_>>() {
        // The one that the schedule picked takes over, or the next if it leads already.
        let Some(to) = aim.some(aim.ids.len() as u64).into_iter().find(|&node| node != from) else {
            continue;
        };
        match admin::transfer(&addresses[&from], shard, to).await {
            Ok(()) => nodes.push(from),
            Err(error) => refused.push(format!("shard {shard} from {from} to {to}: {error}")),
        }
    }
    if nodes.is_empty() {
        return Err(Error::Found(format!("no leadership could be handed over: {refused:?}")));
    }
    nodes.sort_unstable();
    nodes.dedup();
    aim.wait().await;
    Ok(nodes)
}

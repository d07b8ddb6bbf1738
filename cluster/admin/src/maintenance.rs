//! Work on one node that keeps its replicas: draining its leaders, compacting its store, and reading its settings.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::error::usage;
use rowlock_proto::v1;
use serde::Serialize;
use tonic::Status;

use crate::majority::named;
use crate::members::{View, wait};

/// Longer than a passing alarm of slowness, during which a node takes no leaderships.
const TRANSFERS_WAIT_MAX: Duration = Duration::from_secs(60);

#[derive(Debug, Serialize)]
pub struct Compacted {
    pub node: u64,
    pub bytes_before: u64,
    pub bytes_after: u64,
}

/// Moves all leaderships off a node until that is undone. The node itself keeps the drain and makes the transfers.
pub async fn drain_leaders(
    context: &Context,
    node: u64,
    undo: bool,
    no_wait: bool,
) -> anyhow::Result<()> {
    let endpoints = context.endpoints()?;
    let before = View::read(&endpoints).await?;
    let addr = address(&before, node)?;
    let alone = without_other_leader(&before, node);
    ensure!(
        undo || alone.is_empty(),
        "no other node can lead {}, so nothing was changed: each needs a replica on a node that is up and not \
         drained. See rowctl node list",
        named("shard", &alone)
    );
    let asked = crate::node(addr).await?.drain_leaders(v1::DrainLeadersRequest { undo }).await;
    asked.map_err(|status| refusal(status, node, "drain its leaders"))?;
    if no_wait || (undo && !before.leaders_drained.contains(&node)) {
        return Ok(());
    }
    let has_moved = |view: &View, shard| match (undo, view.leader(shard)) {
        (true, leader) => leader == Some(node) || view.wanted_leader(shard) != Some(node),
        (false, Some(leader)) => leader != node,
        (false, None) => before.leader(shard) != Some(node),
    };
    let deadline = Instant::now() + TRANSFERS_WAIT_MAX;
    let is_over = |view: &View, shard| has_moved(view, shard) || Instant::now() > deadline;
    let view = wait(&endpoints, "moving leaders", is_over, context.reporter).await?;
    let left: Vec<u32> = view.all().filter(|&shard| !has_moved(&view, shard)).collect();
    ensure!(
        left.is_empty(),
        "the change is in force, but the leadership of {} has not moved yet. It moves once the next leader has caught \
         up and has no alarm: see rowctl doctor",
        named("shard", &left)
    );
    Ok(())
}

/// Returns the shards of `node` that no other node could lead.
pub fn without_other_leader(view: &View, node: u64) -> Vec<u32> {
    let can_lead =
        |it: &u64| *it != node && view.up.contains(it) && !view.leaders_drained.contains(it);
    let is_alone = |voters: Vec<u64>| voters.contains(&node) && !voters.iter().any(can_lead);
    view.all().filter(|&shard| is_alone(view.voters(shard))).collect()
}

pub async fn compact(context: &Context, node: u64) -> anyhow::Result<Compacted> {
    let view = View::read(&context.endpoints()?).await?;
    let mut client = crate::node(address(&view, node)?).await?;
    context.reporter.note(&format!("compacting the store of node {node}"));
    let asked = client.compact(v1::CompactRequest {}).await;
    let v1::CompactReply { bytes_before, bytes_after } =
        asked.map_err(|status| refusal(status, node, "compact its store"))?.into_inner();
    Ok(Compacted { node, bytes_before, bytes_after })
}

/// Returns the settings that a node runs with, by the names of their flags.
pub async fn settings(context: &Context, node: u64) -> anyhow::Result<BTreeMap<String, String>> {
    let view = View::read(&context.endpoints()?).await?;
    let asked = crate::diagnosis(address(&view, node)?).await?.collect(v1::CollectRequest {}).await;
    let reply = asked.map_err(|status| refusal(status, node, "report its settings"))?;
    Ok(reply.into_inner().settings.into_iter().map(|it| (it.name, it.value)).collect())
}

fn address(view: &View, node: u64) -> anyhow::Result<&str> {
    let Some(known) = view.record.nodes.iter().find(|it| it.node == node) else {
        usage!("the cluster has no node {node}: see rowctl node list");
    };
    let addr = view.up.contains(&node).then_some(known.addr.as_str());
    addr.with_context(|| format!("node {node} ({}) does not answer: start it first", known.addr))
}

fn refusal(status: Status, node: u64, task: &str) -> anyhow::Error {
    crate::status_error(status).context(format!("node {node} can't {task}"))
}

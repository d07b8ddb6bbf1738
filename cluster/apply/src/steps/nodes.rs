//! The steps that change the cluster's members, leaders and version, and the waits for its replicas.

use std::time::Duration;

use anyhow::{Context as _, bail};
use rowlock_cluster_admin as admin;
use rowlock_cluster_admin::majority::named;
use rowlock_cluster_admin::upgrade::minimum;
use rowlock_proto::v1;
use rowlock_proto::v1::change_request::Change;
use tokio::time::{Instant, sleep, timeout};

use crate::cluster::{Cluster, NodeState, Shard};
use crate::kill_points;
use crate::wait::{BRIEF, LONG, Obstacle, Wait};
use crate::workspace::Workspace;

/// The nodes take some seconds to notice that one has stopped, or that a replica has moved.
const CHANGE_RETRY_TIME: Duration = Duration::from_secs(15);
/// A node that stops hands over the shards that it still leads.
const HANDOVER_WAIT_MAX: Duration = Duration::from_secs(15);
const PAUSE: Duration = Duration::from_millis(200);

/// The cluster takes each of these changes only once, however often it is asked.
async fn change(workspace: &Workspace, change: Change) -> anyhow::Result<()> {
    // A node that has moved answers only at its address in the file.
    let mut endpoints = workspace.live_context().endpoints;
    endpoints.extend(workspace.context.endpoints.iter().cloned());

    let began = Instant::now();
    loop {
        match Box::pin(admin::change(&endpoints, change.clone())).await {
            Err(_) if began.elapsed() < CHANGE_RETRY_TIME => sleep(PAUSE).await,
            outcome => return outcome.map(drop),
        }
    }
}

pub(super) async fn add(workspace: &Workspace, endpoint: &str) -> anyhow::Result<()> {
    change(workspace, Change::Add(v1::AddNode { addr: endpoint.to_owned() })).await
}

pub(super) async fn replace(
    workspace: &Workspace,
    node: u64,
    endpoint: &str,
) -> anyhow::Result<()> {
    change(workspace, Change::Replace(v1::ReplaceNode { node, addr: endpoint.to_owned() })).await
}

pub(super) async fn set_address(
    workspace: &Workspace,
    node: u64,
    endpoint: &str,
) -> anyhow::Result<()> {
    change(workspace, Change::SetAddress(v1::SetAddress { node, addr: endpoint.to_owned() })).await
}

pub(super) async fn raise_version(workspace: &Workspace) -> anyhow::Result<()> {
    minimum::raise(&workspace.live_context().endpoints, workspace.reporter()).await.map(drop)
}

/// Drains all before it waits, so that no replica moves to a node that leaves too.
pub(super) async fn remove(workspace: &Workspace, nodes: &[u64]) -> anyhow::Result<()> {
    for &node in nodes {
        change(workspace, Change::Drain(v1::DrainNode { node, undo: false })).await?;
    }
    kill_points::pass("the nodes are draining");

    let has_left = |_: &Cluster, shard: &Shard| {
        shard.leader.is_some()
            && nodes.iter().all(|it| !shard.voters.contains(it) && !shard.learners.contains(it))
    };
    await_shards(workspace, has_left).await?;

    for &node in nodes {
        change(workspace, Change::Remove(v1::RemoveNode { node })).await?;
    }
    Ok(())
}

pub(super) async fn await_replicas(workspace: &Workspace, nodes: &[u64]) -> anyhow::Result<()> {
    let is_done = |cluster: &Cluster, shard: &Shard| {
        let has_share = |node: &u64| cluster.nodes.get(node).is_some_and(|it| !it.is_awaited);
        let own: Vec<&u64> = nodes.iter().filter(|it| shard.wanted.contains(*it)).collect();

        // A shard can't finish a move to a node that is down, and that need not hold up these.
        let is_placed = shard.voters == shard.wanted && shard.learners.is_empty();
        let is_filled = own.iter().all(|it| shard.caught_up.contains(*it))
            && (is_placed || !down_places(cluster, shard).is_empty());
        nodes.iter().all(has_share) && (own.is_empty() || is_filled)
    };
    await_shards(workspace, is_done).await
}

fn down_places(cluster: &Cluster, shard: &Shard) -> Vec<u64> {
    shard.wanted.iter().copied().filter(|it| cluster.state_of(*it) != NodeState::Up).collect()
}

async fn await_shards(
    workspace: &Workspace,
    is_done: impl Fn(&Cluster, &Shard) -> bool,
) -> anyhow::Result<()> {
    let mut wait = Wait::new(workspace.reporter(), "moving replicas");
    loop {
        let Some(cluster) = Box::pin(workspace.ask_cluster()).await? else {
            wait.pause(Obstacle::new("no node answers".to_owned(), BRIEF)).await?;
            continue;
        };
        let left: Vec<&Shard> = cluster.shards.iter().filter(|it| !is_done(&cluster, it)).collect();
        if left.is_empty() {
            return Ok(());
        }

        let progress = format!(
            "the replicas of {} of {} shards have yet to move",
            left.len(),
            cluster.shards.len()
        );
        let down: Vec<u64> = left.iter().flat_map(|it| down_places(&cluster, it)).collect();
        let (why, patience) = match down.is_empty() {
            true => (progress, LONG),
            false => (format!("{progress}, and can't go to {}", named("node", down)), BRIEF),
        };
        wait.pause(Obstacle { why, left: left.len() as u64, patience }).await?;
    }
}

/// Returns the reason why a node that was started does not count yet. Fails if waiting can't help.
pub(super) fn obstacle_of(
    cluster: Option<&Cluster>,
    id: u64,
    machine: &str,
) -> anyhow::Result<Option<Obstacle>> {
    let Some((cluster, node)) = cluster.and_then(|it| Some((it, it.nodes.get(&id)?))) else {
        return Ok(Some(Obstacle::new(format!("node {id} does not answer"), LONG)));
    };

    Ok(match node.state {
        NodeState::Silent if node.is_reached => Some(Obstacle::new(
            format!("node {id} answers the other nodes, but not this computer"),
            BRIEF,
        )),
        NodeState::Silent => Some(Obstacle::new(format!("node {id} does not answer"), LONG)),
        NodeState::Wiped if !node.was_repaired => bail!(
            "node {id} has lost its data. Mount its disk, or run `rowctl node repair {id}`, or add `--replace {machine}`"
        ),
        NodeState::Wiped | NodeState::Suspended => {
            Some(Obstacle::new(format!("node {id} takes no part because of its data"), BRIEF))
        }
        NodeState::Up => lag_of(cluster, id, node.is_reached),
    })
}

fn lag_of(cluster: &Cluster, id: u64, is_reached: bool) -> Option<Obstacle> {
    let is_behind = |it: &&Shard| it.voters.contains(&id) && !it.caught_up.contains(&id);
    let behind: Vec<&Shard> = cluster.shards.iter().filter(is_behind).collect();
    if behind.is_empty() {
        return None;
    }

    if !is_reached || behind.iter().all(|it| it.leader.is_none()) {
        return Some(Obstacle::new(
            format!("node {id} hears from no leader of {} shards", behind.len()),
            BRIEF,
        ));
    }
    let left: u64 = behind.iter().filter_map(|it| it.lag.get(&id)).sum();
    Some(Obstacle { why: format!("node {id} is {left} log entries behind"), left, patience: LONG })
}

/// Moves the leaders off a node before its restart. An operator's own drain stays theirs to undo.
pub(super) async fn drain_leaders(workspace: &mut Workspace, id: u64) -> anyhow::Result<()> {
    let cluster = Box::pin(workspace.ask_cluster()).await?;
    let node = cluster.as_ref().and_then(|it| it.nodes.get(&id));
    let Some(node) = node.filter(|it| it.state == NodeState::Up && workspace.facts.replicas > 1)
    else {
        return Ok(());
    };

    if !node.has_drained_leaders {
        workspace.facts.pending.drained.insert(id);
        workspace.save_pending()?;
        // A node that can't be drained may need the restart most, and hands its shards over when it stops.
        if set_drain(&node.address, false).await.is_err() {
            return Ok(());
        }
    }

    let _moving = workspace.reporter().spinner("moving leaders");
    let began = Instant::now();
    while began.elapsed() < HANDOVER_WAIT_MAX {
        let cluster = Box::pin(workspace.ask_cluster()).await?;
        if cluster.iter().flat_map(|it| &it.shards).all(|it| it.leader != Some(id)) {
            break;
        }
        sleep(PAUSE).await;
    }
    Ok(())
}

pub(super) async fn undo_drain(workspace: &mut Workspace, id: u64) -> anyhow::Result<()> {
    let cluster = Box::pin(workspace.ask_cluster()).await?;
    let node = cluster
        .as_ref()
        .and_then(|it| it.nodes.get(&id))
        .filter(|it| it.state != NodeState::Silent);
    let node = node.with_context(|| format!("node {id} does not answer"))?;

    if node.has_drained_leaders {
        set_drain(&node.address, true).await?;
    }
    workspace.facts.pending.drained.remove(&id);
    workspace.save_pending()
}

/// Tries to undo all drains after a failure. The next run undoes those of nodes that are down now.
pub(crate) async fn undo_drains(workspace: &mut Workspace) {
    let drained = workspace.facts.pending.drained.clone();
    for node in drained {
        Box::pin(undo_drain(workspace, node)).await.ok();
    }
}

async fn set_drain(address: &str, undo: bool) -> anyhow::Result<()> {
    let call = async {
        let mut node = admin::node(address).await?;
        node.drain_leaders(v1::DrainLeadersRequest { undo })
            .await
            .map(drop)
            .map_err(admin::status_error)
    };
    timeout(HANDOVER_WAIT_MAX, Box::pin(call))
        .await
        .with_context(|| format!("{address} does not answer"))?
}

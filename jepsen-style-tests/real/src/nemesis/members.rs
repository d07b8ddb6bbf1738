//! Nodes that join, leave and are lost, in the way of an operator.
//!
//! Each fault ends when all replicas are where the cluster's record wants them. If every node has a replica of every
//! shard, a node has to join before another can leave.

use std::time::Duration;

use rowlock_proto::v1;
use rowlock_proto::v1::change_request::Change;

use super::{Aim, Error, Targets};
use crate::admin::{self, Places};
use crate::supervisor::Cluster;

/// Longest time for a change to be accepted: a node that was just killed counts as alive for a moment.
const CHANGE_MAX: Duration = Duration::from_secs(20);
/// Longest time for all replicas to get where they should be, even on a slow and busy machine.
const MOVED_MAX: Duration = Duration::from_secs(60);
/// A leader is killed within this time after a move has begun: at any of its steps.
const MOVE_MS: u64 = 1_500;

async fn change(cluster: &Cluster, change: Change) -> Result<v1::ChangeReply, Error> {
    let asked = format!("{change:?}");
    let changed = admin::change(&cluster.direct_addresses(), change, CHANGE_MAX).await;
    changed.map_err(|error| Error::Found(format!("{asked}: {error}")))
}

/// Waits until replicas are where a change wants them.
async fn moved(cluster: &Cluster, changed: &v1::ChangeReply) -> Result<Places, Error> {
    let epoch = changed.record.as_ref().map_or(0, |record| record.epoch);
    let moved = admin::moved(&cluster.direct_addresses(), epoch, MOVED_MAX).await;
    moved.map_err(|error| Error::Found(format!("replicas did not move: {error}")))
}

/// Adds a node if every node has a replica of each shard: otherwise none could leave.
async fn make_room(cluster: &mut Cluster, aim: &Aim) -> Result<(), Error> {
    if cluster.ids().len() as u64 <= u64::from(cluster.replicas()) {
        add(cluster, aim).await?;
    }
    Ok(())
}

fn one_of(nodes: &[u64], pick: u64) -> Result<u64, Error> {
    let place = usize::try_from(pick % nodes.len().max(1) as u64).unwrap_or(0);
    nodes
        .get(place)
        .copied()
        .ok_or_else(|| Error::Tool("no node is eligible for this fault".to_owned()))
}

/// A node joins, and gets its share of all replicas.
pub(super) async fn add(cluster: &mut Cluster, aim: &Aim) -> Targets {
    let listen = cluster.free_address(aim.pick)?;
    let added = change(cluster, Change::Add(v1::AddNode { addr: listen.to_string() })).await?;
    cluster.join(added.node, listen)?;
    moved(cluster, &added).await?;
    Ok(vec![added.node])
}

/// A replica moves to another node, and its shard's leader is killed meanwhile: the next leader continues the move.
pub(super) async fn move_replica(cluster: &mut Cluster, aim: &Aim) -> Targets {
    make_room(cluster, aim).await?;
    let Places { record, led } = moved(cluster, &v1::ChangeReply::default()).await?;
    let shard = u32::try_from(aim.pick % u64::from(cluster.shards())).unwrap_or(0);
    let Some(led) = led.get(&shard) else {
        return Err(Error::Found(format!("shard {shard} has no leader")));
    };
    let has: Vec<u64> = led.nodes.iter().copied().collect();
    let lacks: Vec<u64> =
        record.nodes.iter().map(|node| node.node).filter(|node| !has.contains(node)).collect();
    let (from, to) = (one_of(&has, aim.pick >> 16)?, one_of(&lacks, aim.pick >> 24)?);
    let asked = change(cluster, Change::Move(v1::MoveReplica { shard, from, to })).await?;
    // The seed picks the moment of the kill: waiting for a certain step would always hit the same one.
    tokio::time::sleep(Duration::from_millis((aim.pick >> 32) % MOVE_MS)).await;
    cluster.kill(led.leader).await?;
    cluster.restart(led.leader)?;
    moved(cluster, &asked).await?;
    Ok(vec![from, to])
}

/// A node is drained, taken out and stopped, and its data deleted.
pub(super) async fn remove(cluster: &mut Cluster, aim: &Aim) -> Targets {
    make_room(cluster, aim).await?;
    let node = one_of(&cluster.may_go(), aim.pick)?;
    let drained = change(cluster, Change::Drain(v1::DrainNode { node, undo: false })).await?;
    moved(cluster, &drained).await?;
    change(cluster, Change::Remove(v1::RemoveNode { node })).await?;
    cluster.stop(node).await?;
    cluster.lose(node).await?;
    Ok(vec![node])
}

/// A node is killed, and its disk is lost for good. Another one takes its place.
pub(super) async fn replace(cluster: &mut Cluster, aim: &Aim) -> Targets {
    let (lost, listen) = (one_of(&cluster.may_go(), aim.pick)?, cluster.free_address(aim.pick)?);
    cluster.lose(lost).await?;
    let replace = v1::ReplaceNode { node: lost, addr: listen.to_string() };
    let replaced = change(cluster, Change::Replace(replace)).await?;
    cluster.join(replaced.node, listen)?;
    moved(cluster, &replaced).await?;
    Ok(vec![lost, replaced.node])
}

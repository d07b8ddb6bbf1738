//! The replicas of each shard: where they are, and moving them and their leaders.

use std::time::{Duration, Instant};

use anyhow::Context as _;
use rowlock_cluster_base::context::Context;
use rowlock_proto::v1;
use rowlock_proto::v1::change_request::Change;
use serde::Serialize;

use crate::diagnosis::stalled_archives;
use crate::majority;
use crate::members::{Standing, View, transfer, wait, warn_of_zones};

/// Time for a new cluster to record its zones. Below the minimum version it may never do so.
const FIRST_RECORD_WAIT: Duration = Duration::from_secs(5);

#[derive(Debug, Serialize)]
pub struct Shard {
    pub id: u32,
    pub leader: Option<u64>,
    /// Nodes that have a replica with a vote.
    pub nodes: Vec<u64>,
    /// Nodes that should have a replica with a vote.
    pub wanted: Vec<u64>,
    pub sound: bool,
    /// The problem, or the change under way.
    pub state: String,
}

#[derive(Debug, Serialize)]
pub struct Replica {
    pub replica: u64,
    pub node: u64,
    pub role: &'static str,
    /// Entries of the log that it lacks.
    pub missing: u64,
}

#[derive(Debug)]
pub struct Listed {
    pub shards: Vec<Shard>,
    /// What to do, if a shard has lost its majority.
    pub advice: Option<String>,
}

impl Listed {
    fn of(view: &View) -> Self {
        Self { shards: shards(view), advice: majority::advice(&view.lost) }
    }
}

#[derive(Debug)]
pub struct Shown {
    pub replicas: Vec<Replica>,
    pub is_sound: bool,
}

pub async fn list(context: &Context) -> anyhow::Result<Listed> {
    Ok(Listed::of(&View::read(&context.endpoints()?).await?))
}

pub async fn show(context: &Context, shard: u32) -> anyhow::Result<Shown> {
    let view = View::read(&context.endpoints()?).await?;
    Ok(Shown { replicas: replicas(&view, shard)?, is_sound: view.is_sound(shard) })
}

pub async fn move_replica(
    context: &Context,
    shard: u32,
    from: u64,
    to: u64,
    no_wait: bool,
) -> anyhow::Result<Listed> {
    let endpoints = context.endpoints()?;
    stalled_archives::warn(&endpoints, context.reporter).await;
    let moved = Change::Move(v1::MoveReplica { shard, from, to });
    let before = View::read(&endpoints).await?;
    warn_of_zones(&before, &crate::change(&endpoints, moved).await?, context.reporter);
    if no_wait {
        return list(context).await;
    }
    let is_there = |view: &View, other| other != shard || view.is_sound(shard);
    Ok(Listed::of(&wait(&endpoints, "moving replicas", is_there, context.reporter).await?))
}

pub async fn transfer_leader(context: &Context, shard: u32, to: u64) -> anyhow::Result<Listed> {
    transfer(&View::read(&context.endpoints()?).await?, shard, to).await?;
    list(context).await
}

/// Waits for all moves, also for those that are planned only once the zone of a new node or cluster is known.
pub async fn settled(context: &Context) -> anyhow::Result<Listed> {
    let endpoints = context.endpoints()?;
    let what = "moving replicas";
    let is_done = |view: &View, shard| view.is_sound(shard) && view.awaited().next().is_none();
    let view = wait(&endpoints, what, is_done, context.reporter).await?;
    if view.record.epoch > 0 || view.record.nodes.iter().all(|node| node.zone.is_empty()) {
        return Ok(Listed::of(&view));
    }
    let began = Instant::now();
    let is_recorded = |view: &View| view.record.epoch > 0 || began.elapsed() > FIRST_RECORD_WAIT;
    let is_done = |view: &View, shard| is_recorded(view) && is_done(view, shard);
    Ok(Listed::of(&wait(&endpoints, what, is_done, context.reporter).await?))
}

fn state(standing: Standing) -> String {
    match standing {
        Standing::Sound => "ok".to_owned(),
        Standing::Moving(None) => "moving".to_owned(),
        Standing::Moving(Some(missing)) => format!("moving: {missing} entries left"),
        Standing::NodeDown(node) => format!("node {node} is down"),
        Standing::NoLeader => "no leader, or its members are changing".to_owned(),
    }
}

pub fn shards(view: &View) -> Vec<Shard> {
    let shard = |id| {
        let standing = view.standing(id);
        Shard {
            id,
            leader: view.leader(id),
            nodes: view.voters(id),
            wanted: view.wanted(id).to_vec(),
            sound: standing == Standing::Sound,
            state: state(standing),
        }
    };
    view.all().map(shard).collect()
}

pub fn replicas(view: &View, shard: u32) -> anyhow::Result<Vec<Replica>> {
    let known = view.shards.get(&shard);
    let (leader, members) = known.with_context(|| {
        format!("shard {shard} has no leader or does not exist: see `rowctl shard list`")
    })?;
    let replica = |member: &v1::ShardMember| Replica {
        replica: member.replica,
        node: member.node,
        role: match (member.node == *leader, member.votes) {
            (true, _) => "leader",
            (false, true) => "follower",
            (false, false) => "learner",
        },
        missing: member.missing,
    };
    Ok(members.members.iter().map(replica).collect())
}

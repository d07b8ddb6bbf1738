//! Reads the log of a shard, and gets halted replicas past an entry: by a copy of a replica that has applied it
//! (`rebuild.rs`), or, if none has, by skipping it.
//!
//! An applied entry must never be skipped, so a skip asks every node. The map lists only voters, but a replica that is
//! joining or leaving applies entries too, and may have led the shard. The code handles these cases:
//! - A replica has applied the entry, or a voter is silent: the skip is refused.
//! - A replica has crashed or is empty, and may have forgotten the entry: the skip needs `--accept-loss`.
//! - Any other node is silent, and may have a replica: the same, or a dead node would keep the shard halted for good.
//! - A different node answers at a node's address: the node counts as silent.
//!
//! Those answers are stale at once, so every replica promises to halt at the entry before any empties it
//! (`raft-store/src/state/repair.rs`). Waiting for all to halt would not do: a restart ends a halt, and without a
//! leader a replica may never reach the entry. The code handles these failures:
//! - A replica applies the entry before its promise: it refuses, nothing is emptied, and the others can be rebuilt.
//! - It also crashes, and forgets the entry: it refuses without `--accept-loss`.
//! - This process or a node dies in either phase: both can be repeated.
//! - Nodes restart when only some have promised: the rest may apply the original, and no blank entry exists.
//! - Nodes restart when only some have emptied it: those apply the blank entry, and the rest halt and can be rebuilt.
//!
//! No promise binds a silent non-voter, or a replica that is created during an unfinished skip.

pub mod rebuild;

use anyhow::{Context as _, anyhow, bail, ensure};
use futures_util::future::join_all;
use jiff::Timestamp;
use rowlock_client::types::{RequestKey, UserId};
use rowlock_cluster_base::context::Context;
use rowlock_proto::v1;
use serde::Serialize;

use crate::majority::{has_begun, named};

/// Reads entries from `node`, or from the replica that is furthest along.
pub async fn read(
    context: &Context,
    shard: u32,
    from: Option<u64>,
    count: u32,
    node: Option<u64>,
    details: bool,
) -> anyhow::Result<Vec<Entry>> {
    let map = crate::map(&context.endpoints()?).await?;
    let (replicas, silent): (Vec<_>, Vec<_>) =
        ask(&map, shard, node).await?.replicas.into_iter().partition(Result::is_ok);
    let mut silent = silent.into_iter().filter_map(Result::err);
    let furthest = replicas.into_iter().flatten().max_by_key(|it| it.status.last_log_index);
    let Some(replica) = furthest else {
        let none = || anyhow!("that node has no replica of shard {shard}");
        return Err(silent.next().unwrap_or_else(none));
    };
    for error in silent {
        context.reporter.note(&format!("{error:#}; this is the log of node {}", replica.node));
    }
    let last = replica.status.last_log_index.max(replica.status.applied_index);
    let around = match replica.status.role.as_str() {
        "halted" => replica.status.applied_index + 1,
        _ => (last + 1).saturating_sub(count.into()),
    };
    let request = v1::ReadLogRequest {
        shard,
        from: from.unwrap_or(around),
        count,
        details,
        truncated: false,
    };
    let mut client = crate::repair(&replica.addr).await?;
    let found = client.read_log(request).await.map_err(crate::status_error)?.into_inner();
    Ok(found.entries.into_iter().map(Entry::of).collect())
}

/// Reads the entries that later leaders have replaced on `node`.
pub async fn read_truncated(
    context: &Context,
    node: u64,
    shard: u32,
    from: u64,
    count: u32,
    details: bool,
) -> anyhow::Result<Vec<Entry>> {
    let map = crate::map(&context.endpoints()?).await?;
    let entry = map.nodes.iter().find(|entry| entry.node == node);
    let addr =
        &entry.with_context(|| format!("there is no node {node}: see `rowctl node list`"))?.addr;

    let request = v1::ReadLogRequest { shard, from, count, details, truncated: true };
    let found = crate::repair(addr)
        .await?
        .read_log(request)
        .await
        .map_err(crate::status_error)?
        .into_inner();
    Ok(found.entries.into_iter().map(Entry::of).collect())
}

/// Empties an entry in every replica of its shard.
pub async fn skip(
    context: &Context,
    shard: u32,
    index: u64,
    accept_loss: bool,
) -> anyhow::Result<Skipped> {
    let map = crate::map(&context.endpoints()?).await?;
    let Answers { replicas, silent_others } = ask(&map, shard, None).await?;
    let replicas: anyhow::Result<Vec<_>> = replicas.into_iter().collect();
    let mut replicas = replicas.context(
        "every replica of the shard must answer, since any may have applied the entry (start the node, and run \
         this again)",
    )?;
    check(&replicas, &silent_others, shard, index, accept_loss)?;
    for node in silent_others {
        context.reporter.note(&format!(
            "node {node} does not answer, and may keep the entry: run `rowctl verify` if it returns"
        ));
    }
    let nodes = replicas.iter().map(|replica| replica.node).collect();
    // A running replica refuses if it has applied the entry by now. The halted ones are then left unchanged.
    replicas.sort_by_key(Replica::is_halted);
    for replica in &replicas {
        let request = v1::PrepareSkipRequest { shard, index, accept_loss };
        prepare(replica, request).await.with_context(|| {
            format!("prepare the skip on node {} (run this again)", replica.node)
        })?;
    }
    for replica in &replicas {
        let mut node = crate::repair(&replica.addr).await?;
        let emptied = node.empty_entry(v1::EmptyEntryRequest { shard, index }).await;
        let what = || {
            format!(
                "skip the entry on node {} (run this again when the node is available)",
                replica.node
            )
        };
        emptied.map_err(crate::status_error).with_context(what)?;
    }
    Ok(Skipped { shard, index, nodes })
}

async fn prepare(replica: &Replica, request: v1::PrepareSkipRequest) -> anyhow::Result<()> {
    let mut node = crate::repair(&replica.addr).await?;
    node.prepare_skip(request).await.map(drop).map_err(crate::status_error)
}

#[derive(Debug, Serialize)]
pub struct Skipped {
    pub shard: u32,
    pub index: u64,
    /// To be started again.
    pub nodes: Vec<u64>,
}

#[derive(Debug)]
pub struct Replica {
    pub node: u64,
    pub addr: String,
    /// False for a replica that is joining or leaving.
    pub votes: bool,
    pub status: v1::ReplicaStatus,
}

impl Replica {
    fn is_halted(&self) -> bool {
        self.status.role == "halted"
    }

    /// Returns the reason why the replica may have applied an entry beyond its applied index.
    fn doubt(&self, index: u64) -> Option<&'static str> {
        if !has_begun(&self.status) {
            Some("is empty, as after the loss of a disk")
        } else if self.status.unapplied_from > index {
            Some("got the entry before a crash or an upgrade")
        } else {
            None
        }
    }
}

/// The nodes' answers about one shard.
#[derive(Debug, Default)]
pub struct Answers {
    /// Has an error for each voter that is silent or lacks the shard.
    pub replicas: Vec<anyhow::Result<Replica>>,
    /// Silent nodes that are not voters. Each may have a replica that is joining or leaving.
    pub silent_others: Vec<u64>,
}

impl Answers {
    pub fn add(
        &mut self,
        map: &v1::ClusterMap,
        entry: &v1::ShardEntry,
        node: u64,
        reply: anyhow::Result<v1::StatusReply>,
    ) {
        let votes = entry.replicas.iter().any(|it| it.node == node);
        let addr = addr_of(map, node).to_owned();
        let found = reply.and_then(|reply| {
            ensure!(
                reply.node == node && reply.cluster == map.cluster,
                "a different node answers at {addr}"
            );
            Ok(reply.replicas.into_iter().find(|it| it.shard == entry.shard))
        });
        match found {
            Ok(Some(status)) => self.replicas.push(Ok(Replica { node, addr, votes, status })),
            Ok(None) if votes => self.replicas.push(Err(anyhow!("node {node} lacks the shard"))),
            Ok(None) => {}
            Err(error) if votes => self.replicas.push(Err(error.context(format!("node {node}")))),
            Err(_) => self.silent_others.push(node),
        }
    }
}

fn addr_of(map: &v1::ClusterMap, node: u64) -> &str {
    map.nodes.iter().find(|it| it.node == node).map_or("", |it| it.addr.as_str())
}

/// Asks all nodes, or the node `only`, for their replicas of a shard.
async fn ask(map: &v1::ClusterMap, shard: u32, only: Option<u64>) -> anyhow::Result<Answers> {
    let entry = map.shards.iter().find(|entry| entry.shard == shard);
    let entry = entry.with_context(|| format!("there is no shard {shard}"))?;
    let voters = || entry.replicas.iter().map(|it| it.node);
    let others = map.nodes.iter().map(|it| it.node).filter(|&node| voters().all(|it| it != node));
    let nodes = voters().chain(others).filter(|&node| only.is_none_or(|only| node == only));
    let asked = nodes.map(|node| async move { (node, crate::status(addr_of(map, node)).await) });
    let mut answers = Answers::default();
    for (node, reply) in join_all(asked).await {
        answers.add(map, entry, node, reply);
    }
    Ok(answers)
}

/// Refuses an entry that does not halt a majority, or that a node has applied or may have applied.
pub fn check(
    replicas: &[Replica],
    silent: &[u64],
    shard: u32,
    index: u64,
    accept_loss: bool,
) -> anyhow::Result<()> {
    if let Some(ahead) = replicas.iter().find(|it| it.status.applied_index >= index) {
        bail!(
            "node {} has applied entry {index}, so it must not be skipped. To rebuild halted replicas from one \
             that has, run `rowctl shard rebuild {shard}`",
            ahead.node
        );
    }
    // Only a halt in apply proves that the entry is committed, and so that no other entry can take its index.
    let halts = |it: &Replica| it.status.halted_index == Some(index);
    ensure!(
        replicas.iter().any(halts),
        "no replica of shard {shard} is halted at entry {index}; see `rowctl status`"
    );
    let voters = || replicas.iter().filter(|it| it.votes);
    let (all, running) = (voters().count(), voters().filter(|it| !it.is_halted()).count());
    ensure!(
        running * 2 <= all,
        "{running} of {all} replicas of shard {shard} are not halted, and may be able to apply \
         entry {index}. See `rowctl status` in a minute: if most are halted by then, run this \
         again; if not, look at the memory and disk of the node whose replica is halted"
    );
    // One flag overrides all doubts, so the error lists them all.
    let silent = silent.iter().map(|&node| (node, "does not answer: start it, and run this again"));
    let doubts = replicas.iter().filter_map(|it| Some((it.node, it.doubt(index)?))).chain(silent);
    let (unsure, reasons): (Vec<u64>, Vec<String>) =
        doubts.map(|(node, reason)| (node, format!("node {node} {reason}"))).unzip();
    ensure!(
        unsure.is_empty() || accept_loss,
        "{} may have applied and acknowledged entry {index} ({}). A fixed version loses nothing. If you can't wait \
         for one, read the entry with `rowctl log show {shard} --from {index} --details`, and give up its commands \
         with --accept-loss",
        named("node", &unsure),
        reasons.join("; ")
    );
    Ok(())
}

#[derive(Debug, Serialize)]
pub struct Entry {
    pub term: u64,
    pub index: u64,
    pub kind: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub time: Option<Timestamp>,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub error: String,
    pub commands: Vec<Command>,
}

#[derive(Debug, Serialize)]
pub struct Command {
    pub name: String,
    pub user: Option<String>,
    pub key: Option<String>,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub details: String,
}

impl Entry {
    fn of(entry: v1::LogEntry) -> Self {
        let v1::LogEntry { term, index, kind, stamp_ms, commands, error } = entry;
        let time = i64::try_from(stamp_ms).ok().filter(|&ms| ms > 0);
        let time = time.and_then(|ms| Timestamp::from_millisecond(ms).ok());
        let commands = commands.into_iter().map(|command| Command {
            name: command.name,
            user: UserId::from_slice(&command.principal).map(|user| user.to_string()),
            key: RequestKey::from_slice(&command.key).map(|key| key.to_string()),
            details: command.details,
        });
        Self { term, index, kind, time, error, commands: commands.collect() }
    }
}

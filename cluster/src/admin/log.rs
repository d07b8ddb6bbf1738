//! Reads the log of a shard, and gets halted replicas past an entry: by a copy of a replica that has applied it
//! (`rebuild.rs`), or, if none has, by skipping it.

pub(crate) mod rebuild;

use anyhow::{Context as _, bail, ensure};
use futures_util::future::join_all;
use jiff::Timestamp;
use rowlock_client::types::{RequestKey, UserId};
use rowlock_proto::v1;
use serde::Serialize;

use crate::admin;
use crate::admin::majority::{has_begun, named};
use crate::context::Context;

/// Reads entries from `node`, or from the replica that is furthest along.
pub(crate) async fn read(
    context: &Context,
    shard: u32,
    from: Option<u64>,
    count: u32,
    node: Option<u64>,
    details: bool,
) -> anyhow::Result<Vec<Entry>> {
    let map = admin::map(&context.endpoints()?).await?;
    let (replicas, silent): (Vec<_>, Vec<_>) =
        replicas(&map, shard, node).await?.into_iter().partition(Result::is_ok);
    let mut silent = silent.into_iter().filter_map(Result::err);
    let furthest = replicas.into_iter().flatten().max_by_key(|it| it.status.last_log_index);
    let Some(replica) = furthest else {
        let none = || anyhow::anyhow!("that node has no replica of shard {shard}");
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
    let request = v1::ReadLogRequest { shard, from: from.unwrap_or(around), count, details };
    let mut client = admin::repair(&replica.addr).await?;
    let found = client.read_log(request).await.map_err(admin::status_error)?.into_inner();
    Ok(found.entries.into_iter().map(Entry::of).collect())
}

/// Empties an entry in every replica of its shard.
pub(crate) async fn skip(
    context: &Context,
    shard: u32,
    index: u64,
    accept_loss: bool,
) -> anyhow::Result<Skipped> {
    let map = admin::map(&context.endpoints()?).await?;
    let replicas: anyhow::Result<Vec<_>> = replicas(&map, shard, None).await?.into_iter().collect();
    let mut replicas = replicas
        .context("every replica of the shard must answer, since any may have applied the entry")?;
    check(&replicas, shard, index, accept_loss)?;
    let nodes = replicas.iter().map(|replica| replica.node).collect();
    // A running replica refuses if it has applied the entry by now. The halted ones must then still have it.
    replicas.sort_by_key(Replica::is_halted);
    for replica in &replicas {
        let mut node = admin::repair(&replica.addr).await?;
        let emptied = node.empty_entry(v1::EmptyEntryRequest { shard, index }).await;
        let what = || {
            format!(
                "skip the entry on node {} (run this again when the node is available)",
                replica.node
            )
        };
        emptied.map_err(admin::status_error).with_context(what)?;
    }
    Ok(Skipped { shard, index, nodes })
}

#[derive(Serialize)]
pub(crate) struct Skipped {
    pub(crate) shard: u32,
    pub(crate) index: u64,
    /// To be started again.
    pub(crate) nodes: Vec<u64>,
}

struct Replica {
    node: u64,
    addr: String,
    /// False for a replica that is joining or leaving.
    votes: bool,
    status: v1::ReplicaStatus,
}

impl Replica {
    fn is_halted(&self) -> bool {
        self.status.role == "halted"
    }
}

/// Asks all replicas of a shard, or the one on the node `only`. Only a voter's silence is an error.
async fn replicas(
    map: &v1::ClusterMap,
    shard: u32,
    only: Option<u64>,
) -> anyhow::Result<Vec<anyhow::Result<Replica>>> {
    let entry = map.shards.iter().find(|entry| entry.shard == shard);
    let entry = entry.with_context(|| format!("there is no shard {shard}"))?;
    let voters = || entry.replicas.iter().map(|it| it.node);
    let others = map.nodes.iter().map(|it| it.node).filter(|&node| voters().all(|it| it != node));
    let nodes = voters().chain(others).filter(|&node| only.is_none_or(|only| node == only));
    let asked = nodes.map(|node| async move {
        let votes = voters().any(|it| it == node);
        let addr = map.nodes.iter().find(|it| it.node == node).map(|it| it.addr.clone());
        let addr = addr.unwrap_or_default();
        let status = admin::status(&addr).await.with_context(|| format!("node {node}"));
        let replica = status.and_then(|status| {
            let status = status.replicas.into_iter().find(|it| it.shard == shard);
            let status = status.with_context(|| format!("node {node} lacks the shard"))?;
            Ok(Replica { node, addr, votes, status })
        });
        (votes || replica.is_ok()).then_some(replica)
    });
    Ok(join_all(asked).await.into_iter().flatten().collect())
}

/// Refuses an entry that does not halt a majority, or that a replica has applied, or may have applied before it lost
/// its memory or its disk.
fn check(replicas: &[Replica], shard: u32, index: u64, accept_loss: bool) -> anyhow::Result<()> {
    if let Some(ahead) = replicas.iter().find(|it| it.status.applied_index >= index) {
        bail!(
            "node {} has applied entry {index}, so it must not be skipped. To rebuild halted replicas from one \
             that has, run `rowctl shard rebuild {shard}`",
            ahead.node
        );
    }
    let halts = |it: &Replica| it.is_halted() && it.status.applied_index + 1 == index;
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
    let is_unsure = |it: &&Replica| it.status.unapplied_from > index || !has_begun(&it.status);
    let unsure: Vec<u64> = voters().filter(is_unsure).map(|it| it.node).collect();
    ensure!(
        unsure.is_empty() || accept_loss,
        "{} may have applied and acknowledged entry {index} before a crash or the loss of a disk. Install a fixed \
         version, which loses nothing. If you can't wait, read the entry with `rowctl log show {shard} --details`, \
         and give up its commands with --accept-loss",
        named("node", &unsure)
    );
    Ok(())
}

#[derive(Serialize)]
pub(crate) struct Entry {
    pub(crate) term: u64,
    pub(crate) index: u64,
    pub(crate) kind: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) time: Option<Timestamp>,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub(crate) error: String,
    pub(crate) commands: Vec<Command>,
}

#[derive(Serialize)]
pub(crate) struct Command {
    pub(crate) name: String,
    pub(crate) user: Option<String>,
    pub(crate) key: Option<String>,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub(crate) details: String,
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

#[cfg(test)]
mod tests {
    use super::*;

    pub(super) fn replica(node: u64, role: &str, applied_index: u64) -> Replica {
        let status = v1::ReplicaStatus {
            role: role.to_owned(),
            applied_index,
            last_log_index: applied_index,
            unapplied_from: applied_index + 1,
            halted_index: (role == "halted").then_some(applied_index + 1),
            ..v1::ReplicaStatus::default()
        };
        Replica { node, addr: String::new(), votes: true, status }
    }

    #[test]
    fn p3_entry_that_may_have_been_applied_is_skipped_only_if_its_loss_is_accepted() {
        let mut crashed = replica(3, "halted", 8);
        crashed.status.unapplied_from = 10;
        for third in [crashed, replica(3, "learner", 0)] {
            let replicas = [replica(1, "halted", 8), replica(2, "halted", 8), third];
            let refused = check(&replicas, 0, 9, false).unwrap_err().to_string();
            assert!(refused.contains("node 3 may have applied"), "{refused}");
            check(&replicas, 0, 9, true).unwrap();
        }
    }

    #[test]
    fn p3_entry_that_a_learner_has_applied_is_never_skipped() {
        let learner = Replica { votes: false, ..replica(2, "learner", 9) };
        let refused = check(&[replica(1, "halted", 8), learner], 0, 9, true).unwrap_err();
        assert!(refused.to_string().contains("rowctl shard rebuild 0"), "{refused}");
    }

    #[test]
    fn only_an_entry_that_halts_the_shard_may_be_skipped() {
        let halted = [replica(1, "halted", 8), replica(2, "halted", 8), replica(3, "follower", 7)];
        assert!(check(&halted, 0, 9, false).is_ok());
        assert!(check(&halted, 0, 10, false).is_err());
        let one = [replica(1, "halted", 8), replica(2, "leader", 9)];
        let refused = check(&one, 0, 9, false).unwrap_err().to_string();
        assert!(refused.contains("node 2 has applied entry 9"), "{refused}");
        // These two were just started, and may have acknowledged the entry before.
        let started = [replica(1, "halted", 8), replica(2, "leader", 5), replica(3, "follower", 5)];
        let refused = check(&started, 0, 9, false).unwrap_err().to_string();
        assert!(refused.contains("2 of 3 replicas of shard 0 are not halted"), "{refused}");
    }
}

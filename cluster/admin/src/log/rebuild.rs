//! Rebuilds the halted replicas of a shard from one that has applied the entry. It needs no leader and no majority.
//!
//! The state streams through this process, and the receiving node switches to it in one write
//! (`raft-store/src/snapshot/rebuild.rs`). The code handles these failures:
//! - This process or either node dies during a copy: the replica drops the partial state, and stays halted.
//! - This process dies after a copy: the node starts its replica by itself, and a second run does the others.
//! - A source is damaged, and refuses: the next attempt takes another.
//! - A replica has just restarted, and has yet to reach the entry: the command waits until it has passed it, or halts.
//! - A rebuilt replica halts at a later entry: it is rebuilt again, a few times.
//! - No running replica has applied the entry: nothing changes.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail, ensure};
use futures_util::stream;
use rowlock_cluster_base::context::Context;
use rowlock_proto::v1;
use serde::Serialize;
use tokio::sync::mpsc;

use super::{Replica, ask};
use crate::majority::{leader_rank, named};

const PAUSE: Duration = Duration::from_millis(250);
/// Time for the replicas to elect a leader and to catch up.
const CATCH_UP_MAX: Duration = Duration::from_secs(60);
/// Copies for one replica.
const ATTEMPTS_MAX: usize = 4;

#[derive(Debug, Serialize)]
pub struct Rebuilt {
    pub shard: u32,
    pub rebuilt: Vec<Copied>,
}

#[derive(Debug, Serialize)]
pub struct Copied {
    pub node: u64,
    pub from_node: u64,
    pub applied_index: u64,
}

pub async fn rebuild(context: &Context, shard: u32) -> anyhow::Result<Rebuilt> {
    let map = crate::map(&context.endpoints()?).await?;
    let (mut rebuilt, mut attempts) = (Vec::new(), BTreeMap::<u64, usize>::new());
    let (mut goal, mut since) = (None, Instant::now());
    loop {
        let (found, silent): (Vec<_>, Vec<_>) =
            ask(&map, shard, None).await?.replicas.into_iter().partition(Result::is_ok);
        let found: Vec<Replica> = found.into_iter().flatten().collect();
        if let Some((halted, sources)) = next_copy(&found) {
            let (node, attempt) = (halted.node, attempts.entry(halted.node).or_default());
            ensure!(
                *attempt < ATTEMPTS_MAX,
                "the replica on node {node} keeps halting: stop the requests that `rowctl log show {shard} --node \
                 {node}` shows, or install a fixed version"
            );
            let source = sources[*attempt % sources.len()];
            *attempt += 1;
            let what = format!("shard {shard} from node {} to node {node}", source.node);
            context.reporter.note(&format!("copying {what}"));
            match copy(context, shard, source, halted).await.context(format!("copy {what}")) {
                Ok(copied) => rebuilt.push(copied),
                Err(error) if *attempt == ATTEMPTS_MAX => return Err(error),
                Err(error) => context.reporter.note(&format!("{error:#}")),
            }
            (goal, since) = (None, Instant::now());
        } else if let Some(error) = silent.into_iter().find_map(Result::err) {
            return Err(
                error.context("a replica does not answer: start its node, and run this again")
            );
        } else {
            check_none_halted(&found, shard)?;
            // A replica may still halt at any entry that a leader has now.
            let leaders = found.iter().filter(|it| it.status.role == "leader");
            let leader = leaders.max_by_key(|it| leader_rank(&it.status));
            goal = goal.or(leader.map(|it| it.status.last_log_index));
            let lags = |it: &&Replica| {
                it.votes
                    && (it.is_halted() || goal.is_none_or(|goal| it.status.applied_index < goal))
            };
            let lagging: Vec<u64> = found.iter().filter(lags).map(|it| it.node).collect();
            if lagging.is_empty() {
                return Ok(Rebuilt { shard, rebuilt });
            }
            ensure!(
                since.elapsed() < CATCH_UP_MAX,
                "no entry halts shard {shard}, but it does not catch up on {}: see `rowctl doctor`",
                named("node", lagging)
            );
        }
        tokio::time::sleep(PAUSE).await;
    }
}

/// Returns a halted replica, and the running ones that have applied its entry, furthest first.
pub fn next_copy(replicas: &[Replica]) -> Option<(&Replica, Vec<&Replica>)> {
    replicas.iter().find_map(|halted| {
        let entry = halted.status.halted_index?;
        let running = replicas.iter().filter(|it| it.status.halted_index.is_none());
        let mut sources: Vec<_> = running.filter(|it| it.status.applied_index >= entry).collect();
        sources.sort_by_key(|it| Reverse(it.status.applied_index));
        (!sources.is_empty()).then_some((halted, sources))
    })
}

fn check_none_halted(replicas: &[Replica], shard: u32) -> anyhow::Result<()> {
    if let Some(entry) = replicas.iter().filter_map(|it| it.status.halted_index).max() {
        bail!(
            "no running replica of shard {shard} has applied entry {entry}, so there is nothing to copy. Install a \
             fixed version, or else run `rowctl log skip {shard} {entry}`"
        );
    }
    Ok(())
}

async fn copy(
    context: &Context,
    shard: u32,
    from: &Replica,
    to: &Replica,
) -> anyhow::Result<Copied> {
    let (mut source, mut target) =
        (crate::backup(&from.addr).await?, crate::repair(&to.addr).await?);
    let request = v1::SaveShardRequest { shard, min_index: from.status.applied_index };
    let mut saved = source.save(request).await.map_err(crate::status_error)?.into_inner();
    let (sender, mut parts) = mpsc::channel(1);
    let progress = context.reporter.count_of_bytes();
    let read = async move {
        // The first part has no chunk in either stream. A target that stops reading gives its own reason.
        while let Some(v1::SavedPart { chunk, .. }) =
            saved.message().await.map_err(crate::status_error)?
        {
            progress.inc(chunk.len() as u64);
            if sender.send(v1::RebuildPart { shard, chunk }).await.is_err() {
                break;
            }
        }
        anyhow::Ok(())
    };
    let write = async {
        let reply = target.rebuild_replica(stream::poll_fn(move |cx| parts.poll_recv(cx))).await;
        reply.map_err(crate::status_error)
    };
    let ((), reply) = tokio::try_join!(read, write)?;
    Ok(Copied { node: to.node, from_node: from.node, applied_index: reply.get_ref().applied_index })
}

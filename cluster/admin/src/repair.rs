//! Has a node replace its store, and follows the progress.
//!
//! The command only records the order. Leaders and the node carry it out (`node/src/health/integrity/repair.rs`), so it may
//! be interrupted at any time, and a second run finds the same repair and follows it.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use anyhow::Context as _;
use rowlock_cluster_base::context::Context;
use rowlock_proto::v1;
use rowlock_proto::v1::change_request::Change;
use serde::Serialize;

use crate::diagnosis::stalled_archives;
use crate::integrity;
use crate::majority::named;
use crate::members::View;

const PAUSE: Duration = Duration::from_millis(250);
/// Shortest time between two lines about the same step.
const NOTE_INTERVAL: Duration = Duration::from_secs(2);
/// Time for which a node may be silent while it replaces its store and starts again.
const SILENCE_MAX: Duration = Duration::from_secs(60);
/// Time for which a repeated command waits for a silent node, which may be restarting by itself.
const RESTART_WAIT: Duration = Duration::from_secs(10);
/// Time for all shards to report their members, as after the election that a stopped node causes.
const LEADERS_WAIT: Duration = Duration::from_secs(5);

#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    /// The node's id, as `rowctl node list` shows it.
    pub node: u64,
    /// Rebuild a running node even if the check finds no damage.
    #[arg(long)]
    pub force: bool,
    /// Rebuild a node whose history has forked. The cluster gives up the sales that only this node has, so save them
    /// first, as `rowctl doctor` says. The node keeps its old store until you delete it.
    #[arg(long)]
    pub discard_fork: bool,
    /// Return as soon as the repair has begun.
    #[arg(long)]
    pub no_wait: bool,
    /// Do not ask before discarding a fork, or log entries that an archive lacks. Required for these without a terminal.
    #[arg(long, short)]
    pub yes: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Outcome {
    NotDamaged,
    Begun,
    WaitingForStart,
    Repaired,
}

/// Repairs a node. If it is stopped, `start` is called once its store is no longer needed, and returns whether it could
/// start the node.
pub async fn repair(
    args: &Args,
    context: &Context,
    start: impl AsyncFn() -> anyhow::Result<bool>,
) -> anyhow::Result<Outcome> {
    let (node, endpoints) = (args.node, context.endpoints()?);
    let nodes = crate::map(&endpoints).await?.nodes;
    let addr = nodes.iter().find(|it| it.node == node).map(|it| it.addr.clone());
    let addr = addr.with_context(|| format!("there is no node {node}: see `rowctl node list`"))?;
    // The peers are checked too, since theirs will be the only copies.
    context.reporter.note("checking the data of all nodes");
    if let Some(failed) = integrity::check_now(&nodes).await.first() {
        context.reporter.note(failed);
    }
    integrity::findings(&nodes).await.iter().for_each(|line| context.reporter.note(line));
    let view = settled_view(&endpoints).await?;
    // In this order, a node that restarts on its new store meanwhile is not taken for damaged.
    let store = store_of(&addr, &view, node).await;
    let status = crate::status(&addr).await.ok();

    let fork = status.as_ref().and_then(|status| status.suspension.as_ref()?.fork);
    if let Some(fork) = fork.filter(|fork| !fork.is_discarded) {
        discard_fork(args, context, &addr, fork).await?;
    }

    let is_damaged = status.as_ref().is_some_and(|status| {
        status.suspension.is_some()
            || status.alarms.iter().any(|alarm| alarm.kind == integrity::DAMAGED)
            || status.replicas.iter().any(|replica| replica.role == "halted")
    });
    let stores = to_discard(&view, node, store, is_damaged || args.force);
    let is_under_way = !discarded(&view, node).is_empty() && step(&view, node, store) != Step::Done;
    let mut epoch = view.record.epoch;
    if !stores.is_empty() || (store.is_none() && !is_under_way) {
        if let Some(warning) = stalled_archives::warning(&endpoints).await {
            context.reporter.confirm(&warning, &format!("Repair node {node} now?"), args.yes)?;
        }
        let order = Change::Repair(v1::RepairNode { node, stores });
        let reply = crate::change(&endpoints, order).await?;
        epoch = reply.record.map_or(epoch, |record| record.epoch);
    } else if !is_under_way {
        let mut alarms = status.iter().flat_map(|status| &status.alarms);
        anyhow::ensure!(
            !alarms.any(|alarm| alarm.kind == integrity::DIFFER),
            "replicas differ, but no majority says that node {node} is the wrong one. Nothing was changed: see \
             \"A damaged replica\" in docs/operate/disasters.md"
        );
        check_has_data(&view, node)?;
        return Ok(Outcome::NotDamaged);
    }
    if args.no_wait {
        return Ok(Outcome::Begun);
    }
    let restart_wait = if is_under_way { RESTART_WAIT } else { Duration::ZERO };
    let stopped_from = store.is_none().then(|| Instant::now() + restart_wait);
    follow(context, node, &addr, epoch, stopped_from, start).await
}

/// Fails if the node has no data of a shard without a leader. Only a leader can name the store that the node has lost,
/// so [`to_discard`] finds nothing.
pub fn check_has_data(view: &View, node: u64) -> anyhow::Result<()> {
    let has_data =
        |shard: u32| view.leaderless.get(&shard).is_some_and(|nodes| nodes.contains(&node));
    let missing: Vec<u32> = view
        .all()
        .filter(|&shard| view.wanted(shard).contains(&node))
        .filter(|&shard| !view.shards.contains_key(&shard) && !has_data(shard))
        .collect();

    anyhow::ensure!(
        missing.is_empty(),
        "node {node} has no data of {}, and there is no leader to rebuild it from. Nothing was changed. Run `rowctl doctor`",
        named("shard", &missing)
    );
    Ok(())
}

async fn discard_fork(
    args: &Args,
    context: &Context,
    addr: &str,
    fork: v1::Fork,
) -> anyhow::Result<()> {
    let node = args.node;
    let danger = format!(
        "node {node} has another history of shard {}, and may have the only record of some sales",
        fork.shard
    );
    anyhow::ensure!(
        args.discard_fork,
        "{danger}. Nothing was changed. Save it first, as `rowctl doctor` says. Then add --discard-fork"
    );
    context.reporter.confirm(&danger, "Discard that history?", args.yes)?;

    let request = v1::DiscardForkRequest { node };
    crate::repair(addr).await?.discard_fork(request).await.map_err(crate::status_error)?;
    Ok(())
}

/// Returns a view in which every shard has a leader, or the last one if that takes too long.
async fn settled_view(endpoints: &[String]) -> anyhow::Result<View> {
    let deadline = Instant::now() + LEADERS_WAIT;
    loop {
        let view = View::read(endpoints).await?;
        if view.all().all(|shard| view.shards.contains_key(&shard)) || Instant::now() >= deadline {
            return Ok(view);
        }
        tokio::time::sleep(PAUSE).await;
    }
}

/// Returns the incarnation of the store that the node runs on, or `None` if it does not say.
async fn store_of(addr: &str, view: &View, node: u64) -> Option<u64> {
    let reply = crate::look(addr).await.ok()?;
    let is_it = reply.node == node && hex::encode(&reply.cluster) == view.cluster;
    reply.store.filter(|_| is_it).map(|store| store.incarnation)
}

fn discarded(view: &View, node: u64) -> &[u64] {
    let known = view.record.nodes.iter().find(|it| it.node == node);
    known.map_or(&[], |it| &it.discarded_stores)
}

fn members(view: &View, shard: u32, node: u64) -> impl Iterator<Item = &v1::ShardMember> {
    let all = view.shards.get(&shard).into_iter().flat_map(|(_, led)| &led.members);
    all.filter(move |member| member.node == node)
}

/// Returns the stores of `node` that must go and are not discarded yet: the running one if it is damaged, and any
/// other that has members, since it is lost or can't be opened.
pub fn to_discard(view: &View, node: u64, running: Option<u64>, is_damaged: bool) -> Vec<u64> {
    let named = view.all().flat_map(|shard| members(view, shard, node)).map(|it| it.incarnation);
    let mut stores: BTreeSet<u64> = named.filter(|&store| Some(store) != running).collect();
    stores.extend(running.filter(|_| is_damaged));
    stores.into_iter().filter(|store| !discarded(view, node).contains(store)).collect()
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    /// This number of shards still has a replica in the old store, or no leader to say so.
    Removing {
        left: usize,
    },
    /// The node does not run on a new store yet.
    Starting,
    Copying {
        done: usize,
        all: usize,
        entries_missing: u64,
    },
    Done,
}

pub fn step(view: &View, node: u64, running: Option<u64>) -> Step {
    let discarded = discarded(view, node);
    let is_old = |store: u64| discarded.contains(&store);
    let has_old = |shard: u32| members(view, shard, node).any(|it| is_old(it.incarnation));
    if running.is_none_or(is_old) || view.all().any(has_old) {
        let left = view.all().filter(|&it| has_old(it) || !view.shards.contains_key(&it)).count();
        return if left > 0 { Step::Removing { left } } else { Step::Starting };
    }
    let wanted: Vec<u32> = view.all().filter(|&it| view.wanted(it).contains(&node)).collect();
    let new = || wanted.iter().flat_map(|&shard| members(view, shard, node));
    let (done, all) = (new().filter(|it| it.votes).count(), wanted.len());
    let entries_missing = new().filter(|it| !it.votes).map(|it| it.missing).sum();
    if done == all { Step::Done } else { Step::Copying { done, all, entries_missing } }
}

/// Shows the progress until the repair is done, or needs the operator to start the node. A node that has not answered yet
/// has `stopped_from`, the time from which it counts as stopped.
async fn follow(
    context: &Context,
    node: u64,
    addr: &str,
    epoch: u64,
    stopped_from: Option<Instant>,
    start: impl AsyncFn() -> anyhow::Result<bool>,
) -> anyhow::Result<Outcome> {
    let endpoints = context.endpoints()?;
    let mut heard = stopped_from.is_none().then(Instant::now);
    let (mut noted, mut noted_at) = (String::new(), Instant::now());
    let mut last_step = None;
    loop {
        tokio::time::sleep(PAUSE).await;
        // The only endpoint may be the node that is starting again.
        let view = View::read(&endpoints).await;
        let is_silent = heard.is_some_and(|heard| heard.elapsed() > SILENCE_MAX);
        let view = match view {
            Ok(view) if view.record.epoch >= epoch => view,
            Err(error) if is_silent => return Err(error),
            Ok(_) | Err(_) => continue,
        };
        let running = store_of(addr, &view, node).await;
        heard = running.map(|_| Instant::now()).or(heard);
        let step = step(&view, node, running);

        // A node that was stopped learns of a fork only when it starts.
        if step != Step::Done
            && let Ok(v1::StatusReply { suspension: Some(suspension), .. }) =
                crate::status(addr).await
            && suspension.fork.is_some_and(|fork| !fork.is_discarded)
        {
            anyhow::bail!(
                "node {node} keeps its store, because {}. Run `rowctl doctor`",
                suspension.reason
            );
        }

        let mut note = match step {
            Step::Done => return Ok(Outcome::Repaired),
            Step::Removing { left } => format!("removing the old replicas: {left} shards to go"),
            Step::Starting if heard.is_none() && stopped_from > Some(Instant::now()) => {
                format!("waiting for node {node} to answer")
            }
            Step::Starting if heard.is_none() => {
                if !start().await? {
                    return Ok(Outcome::WaitingForStart);
                }
                heard = Some(Instant::now());
                format!("started node {node}")
            }
            Step::Starting => format!("node {node} is setting its store aside and restarting"),
            Step::Copying { done, all, entries_missing } => {
                format!(
                    "copying: {done} of {all} replicas are rebuilt, {entries_missing} log entries remain"
                )
            }
        };
        anyhow::ensure!(
            !is_silent || running.is_some(),
            "node {node} stopped responding: check its log and restart it. The repair then resumes automatically"
        );
        let others = view.record.nodes.iter().map(|it| it.node).filter(|&it| it != node);
        for down in others.filter(|it| !view.up.contains(it)) {
            note = format!("{note}; node {down} does not answer");
        }
        let kind = Some(std::mem::discriminant(&step));
        if note != noted && (kind != last_step || noted_at.elapsed() >= NOTE_INTERVAL) {
            context.reporter.note(&note);
            (noted, noted_at, last_step) = (note, Instant::now(), kind);
        }
    }
}

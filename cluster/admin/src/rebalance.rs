//! Spreads replicas over zones and nodes, and leaders over nodes, as `rowlock_proto::placement` plans it. In a cluster
//! that keeps its leaders together, it gathers them instead.
//!
//! It changes the cluster record for a few shards at a time, and their leaders move the replicas as in a drain. The code
//! handles these failures:
//! - This process ends: the moves that have begun go on, and the next run waits for them and plans the rest.
//! - Somebody else changes a placement: each change names the one that it is based on, and a refusal ends in a new plan.
//! - A node goes down: there is a new plan, which leaves its shards alone. An old replica votes until the new one does.
//! - A shard has no majority, or no leader: nothing is changed.
//! - A node can't lead, as with an alarm: the other moves are made, and this one is reported.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use anyhow::{bail, ensure};
use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::reporter::Reporter;
use rowlock_proto::failure::FailureCode;
use rowlock_proto::placement::{self, majority_zone};
use rowlock_proto::v1::change_request::Change;
use rowlock_proto::v1::{self, PlaceShard, PlaceShards};
use serde::Serialize;

use crate::diagnosis::stalled_archives;
use crate::majority::{self, named};
use crate::members::{self, View};

/// Number of shards that move at a time, unless the operator says otherwise.
pub const PARALLEL: u16 = 2;
/// Number of plans after which the cluster counts as changing too often.
const PLANS_MAX: usize = 20;
/// Time for all shards to report their members, as after an election.
const LEADERS_WAIT_MAX: Duration = Duration::from_secs(30);
const TRANSFER_WAIT_MAX: Duration = Duration::from_secs(15);
const PAUSE: Duration = Duration::from_millis(200);

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Kind {
    Replica,
    Leader,
}

/// The move of a replica or a leadership from one node to another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Move {
    pub shard: u32,
    pub kind: Kind,
    pub from: u64,
    pub to: u64,
}

impl std::fmt::Display for Move {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { shard, kind, from, to } = self;
        let what = if *kind == Kind::Replica { "replica" } else { "leader" };
        write!(f, "shard {shard}: {what} from node {from} to node {to}")
    }
}

/// The change of one shard.
#[derive(Clone, Debug)]
pub struct Step {
    place: PlaceShard,
    moves: Vec<Move>,
}

/// The changes that balance a cluster.
#[derive(Clone, Debug)]
pub struct Rebalancing {
    /// The cluster as it was seen, with the planned placements in its record.
    pub view: View,
    pub steps: Vec<Step>,
    /// Reasons why shards can't get to their placements.
    pub problems: BTreeMap<u32, String>,
}

impl Rebalancing {
    /// Plans for the cluster at `endpoints`, once all its shards have a leader.
    pub async fn read(endpoints: &[String]) -> anyhow::Result<Self> {
        let deadline = Instant::now() + LEADERS_WAIT_MAX;
        loop {
            let view = View::read(endpoints).await?;
            if let Some(advice) = majority::advice(&view.lost) {
                bail!("can't rebalance while a shard has no majority: {advice}");
            }

            let leaderless: Vec<u32> =
                view.all().filter(|shard| !view.shards.contains_key(shard)).collect();
            if leaderless.is_empty() {
                return Ok(Self::of(view));
            }

            let shards = named("shard", &leaderless);
            ensure!(
                Instant::now() < deadline,
                "no leader is elected for {shards}: run rowctl doctor"
            );
            tokio::time::sleep(PAUSE).await;
        }
    }

    pub fn of(mut view: View) -> Self {
        let down = view.down();
        let planned = placement::plan(&view.record, &down);
        let leaders = view.wanted_leaders(&planned);

        let mut steps = Vec::new();
        let mut problems = BTreeMap::new();
        for (shard, target) in (0..).zip(&planned) {
            let before = view.wanted(shard).to_vec();
            let after = target.nodes.clone();
            let voters = view.voters(shard);

            if let Some(node) =
                after.iter().find(|node| down.contains(node) && !voters.contains(node))
            {
                let reason = format!("its replica is moving to node {node}, which does not answer");
                problems.insert(shard, reason);
                continue;
            }

            let replica_moves = placement::moves(&view.record, &voters, &after)
                .into_iter()
                .map(|(from, to)| Move { shard, kind: Kind::Replica, from, to });

            let leader_move = view
                .leader(shard)
                .zip(leaders.get(&shard).copied())
                .filter(|(from, to)| from != to && !down.contains(to))
                .filter(|(_, to)| !view.leaders_drained.contains(to))
                .map(|(from, to)| Move { shard, kind: Kind::Leader, from, to });

            let moves: Vec<Move> = replica_moves.chain(leader_move).collect();
            if !moves.is_empty() || before != after {
                steps.push(Step { place: PlaceShard { shard, before, after }, moves });
            }
        }

        // Moves that are under way come first, and then the shards that one zone's failure would stop.
        steps.sort_by_key(|Step { place, .. }| {
            let is_safe = majority_zone(&view.record, &place.before).is_none();
            (view.is_placed(place.shard), is_safe)
        });

        // The placements are replaced last, since the steps and their order depend on the old ones.
        view.record.placements = planned;
        Self { view, steps, problems }
    }

    pub fn moves(&self) -> Vec<Move> {
        self.steps.iter().flat_map(|step| &step.moves).copied().collect()
    }
}

/// A rebalance in progress.
struct Run<'a> {
    endpoints: &'a [String],
    parallel: usize,
    reporter: Reporter,
    /// True if each move is reported.
    is_verbose: bool,
    made: Vec<Move>,
    /// Reasons why leaderships were not transferred.
    refused: BTreeMap<u32, String>,
}

/// Carries out `plan`, and further ones until nothing is left to do. Returns the moves that were made, and the last
/// plan, which has the result.
pub async fn run(
    endpoints: &[String],
    mut plan: Rebalancing,
    parallel: u16,
    reporter: Reporter,
    is_verbose: bool,
) -> anyhow::Result<(Vec<Move>, Rebalancing)> {
    let mut run = Run {
        endpoints,
        parallel: usize::from(parallel.max(1)),
        reporter,
        is_verbose,
        made: Vec::new(),
        refused: BTreeMap::new(),
    };

    for _ in 0..PLANS_MAX {
        // A shard whose leadership transfer failed is skipped, or every new plan would try it again. The failure is
        // forgotten once the shard needs no step.
        run.refused.retain(|&shard, _| plan.steps.iter().any(|step| step.place.shard == shard));
        plan.steps.retain(|step| !run.refused.contains_key(&step.place.shard));
        if plan.steps.is_empty() {
            plan.problems.extend(run.refused);
            return Ok((run.made, plan));
        }

        run.follow(&plan).await?;
        plan = Rebalancing::read(endpoints).await?;
    }
    bail!("nodes or leaders keep changing, so the rebalance does not end: run rowctl doctor")
}

/// Balances a cluster that has just begun, and returns it. It serves either way, so a failure is only noted.
pub async fn finish_placement(endpoints: &[String], reporter: Reporter) -> Option<View> {
    let balanced = async {
        let plan = Rebalancing::read(endpoints).await?;
        // Leaders find their preferred nodes by themselves.
        if plan.steps.iter().flat_map(|step| &step.moves).all(|next| next.kind == Kind::Leader) {
            return Ok::<_, anyhow::Error>(plan.view);
        }

        reporter.note("the cluster is ready; spreading its replicas over the zones and nodes");
        let (_, last_plan) = run(endpoints, plan, u16::MAX, reporter, false).await?;
        Ok(last_plan.view)
    };

    let note_failure = |error: anyhow::Error| {
        reporter.note(&format!(
            "the replicas are not spread yet: {error:#}. Run rowctl cluster rebalance"
        ));
    };
    Box::pin(balanced).await.map_err(note_failure).ok()
}

impl Run<'_> {
    /// Takes the steps of a plan. Returns early if the plan is outdated.
    async fn follow(&mut self, plan: &Rebalancing) -> anyhow::Result<()> {
        let total = self.made.len() + plan.moves().len();
        for steps in plan.steps.chunks(self.parallel) {
            let Some(epoch) = self.submit(steps).await? else { return Ok(()) };

            // The plan is outdated if a node has gone down, or somebody else has changed one of these placements. A
            // record from before `epoch` may lack our own change, so its placements prove nothing.
            let is_outdated = |view: &View| {
                let is_changed = |step: &Step| view.wanted(step.place.shard) != step.place.after;
                !plan.view.up.is_subset(&view.up)
                    || (view.record.epoch >= epoch && steps.iter().any(is_changed))
            };
            let shards: BTreeSet<u32> = steps.iter().map(|step| step.place.shard).collect();
            let is_done = |view: &View, shard: u32| {
                let has_arrived = view.record.epoch >= epoch && view.is_placed(shard);
                !shards.contains(&shard) || has_arrived || is_outdated(view)
            };

            let view =
                members::wait(self.endpoints, "moving replicas", is_done, self.reporter).await?;
            if is_outdated(&view) {
                return Ok(());
            }

            // The replicas have moved by now, so only the leadership transfers are left to do.
            for &next in steps.iter().flat_map(|step| &step.moves) {
                if next.kind == Kind::Leader
                    && let Err(error) = self.transfer(next).await
                {
                    let reason =
                        format!("could not transfer leadership to node {}: {error:#}", next.to);
                    self.refused.insert(next.shard, reason);
                    continue;
                }

                self.made.push(next);
                if self.is_verbose {
                    self.reporter.note(&format!("{}/{total} {next}", self.made.len()));
                }
            }
        }
        Ok(())
    }

    /// Writes the placements of `steps`, and returns the epoch that has them, or `None` if one has changed meanwhile.
    async fn submit(&self, steps: &[Step]) -> anyhow::Result<Option<u64>> {
        let places = steps.iter().map(|step| &step.place);
        let shards: Vec<PlaceShard> =
            places.filter(|place| place.before != place.after).cloned().collect();
        if shards.is_empty() {
            // The record has these placements already, so the caller need not wait for a new epoch.
            return Ok(Some(0));
        }

        match crate::change(self.endpoints, Change::Place(PlaceShards { shards })).await {
            Ok(reply) => Ok(Some(reply.record.map_or(0, |record| record.epoch))),
            Err(error) if FailureCode::PlacementChanged.matches(&*error) => {
                tokio::time::sleep(PAUSE).await;
                Ok(None)
            }
            Err(error) => Err(error),
        }
    }

    /// Transfers a shard's leadership, with retries. The preferred leader asks for its shard by itself, but not after
    /// an operator's transfer.
    async fn transfer(&self, Move { shard, to, .. }: Move) -> anyhow::Result<()> {
        let deadline = Instant::now() + TRANSFER_WAIT_MAX;
        loop {
            let view = View::read(self.endpoints).await?;
            match members::transfer(&view, shard, to).await {
                Err(_) if Instant::now() < deadline => tokio::time::sleep(PAUSE).await,
                result => return result,
            }
        }
    }
}

#[derive(Debug, Serialize)]
pub struct Report {
    pub dry_run: bool,
    pub moves: Vec<Move>,
    /// The nodes after the moves.
    pub nodes: Vec<Node>,
    /// Nodes that do not answer, whose shards were left alone.
    pub down: BTreeSet<u64>,
    /// Shards that the failure of one zone would still stop.
    pub majority_in_one_zone: Vec<u32>,
    pub problems: Vec<String>,
}

#[derive(Debug, Serialize)]
pub struct Node {
    pub id: u64,
    pub zone: Option<String>,
    pub replicas: usize,
    pub leads: usize,
}

/// Plans a rebalance, passes its moves to `announce`, and makes them unless this is a dry run.
pub async fn rebalance(
    context: &Context,
    dry_run: bool,
    parallel: u16,
    announce: impl FnOnce(&[Move]) -> anyhow::Result<()>,
) -> anyhow::Result<Report> {
    let endpoints = context.endpoints()?;
    let plan = Rebalancing::read(&endpoints).await?;
    let planned = plan.moves();
    announce(&planned)?;

    // A moved replica begins with a snapshot, so it lacks the entries that were kept for a stalled log archive.
    if planned.iter().any(|next| next.kind != Kind::Leader) {
        stalled_archives::warn(&endpoints, context.reporter).await;
    }

    let (moves, plan) = match dry_run {
        true => (planned, plan),
        false => run(&endpoints, plan, parallel, context.reporter, true).await?,
    };

    let Rebalancing { view, problems, .. } = &plan;
    let is_exposed = |shard: &u32| majority_zone(&view.record, view.wanted(*shard)).is_some();
    let leaders = view.wanted_leaders(&view.record.placements);
    Ok(Report {
        dry_run,
        moves,
        nodes: view.record.nodes.iter().map(|node| node_report(view, &leaders, node)).collect(),
        down: view.down(),
        majority_in_one_zone: view.all().filter(is_exposed).collect(),
        problems: problems.iter().map(|(shard, why)| format!("shard {shard}: {why}")).collect(),
    })
}

fn node_report(view: &View, leaders: &BTreeMap<u32, u64>, node: &v1::ClusterNode) -> Node {
    let id = node.node;
    let placements = &view.record.placements;

    Node {
        id,
        zone: view.zone(id),
        replicas: placements.iter().filter(|placement| placement.nodes.contains(&id)).count(),
        leads: leaders.values().filter(|&&leader| leader == id).count(),
    }
}

//! The state of every node, and of every shard's replicas.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::table::{or_dash, row, table, yes_or_no};
use rowlock_proto::v1;
use serde::Serialize;

use crate::diagnosis::facts::{Facts, Round};
use crate::diagnosis::findings::Summary;
use crate::diagnosis::span;
use crate::diagnosis::target::Target;
use crate::majority::{self, leader_rank, named};
use crate::members::View;
use crate::upgrade;

/// The status of each node, or `None` if it does not answer.
pub(crate) type Known = BTreeMap<u64, Option<v1::StatusReply>>;

#[derive(Debug, Serialize)]
pub struct Status {
    pub nodes: Vec<Node>,
    pub shards: Vec<Shard>,
    /// Problems of the nodes and shards. Only these decide the exit code, on which rolling restarts rely.
    pub problems: Vec<String>,
    /// The API servers, and the faults that a quick look finds.
    #[serde(flatten)]
    pub summary: Option<Summary>,
}

#[derive(Debug, Serialize)]
pub struct Node {
    pub id: u64,
    pub addr: String,
    alive: bool,
    version: Option<String>,
    commit: Option<String>,
    cluster_version_max: Option<u32>,
    uptime_ms: Option<u64>,
    clock_offset_us: Option<i64>,
    clock_error_us: Option<u64>,
    pub clock_checked: Option<bool>,
    pub leads: usize,
    zone: Option<String>,
    /// Kinds of its alarms.
    pub alarms: BTreeSet<String>,
}

#[derive(Debug, Serialize)]
pub struct Shard {
    pub id: u32,
    /// Node of the leader, if one is known.
    pub leader: Option<u64>,
    revision: Option<u64>,
    pub replicas: Vec<Replica>,
    cluster_version: Option<u32>,
}

impl Shard {
    /// Returns a node whose running replica has applied an entry that halts another.
    pub(crate) fn rebuild_source(&self) -> Option<u64> {
        let entry = self.replicas.iter().filter_map(|it| it.halted_entry).min()?;
        let mut running = self.replicas.iter().filter(|it| it.halted_entry.is_none());
        running.find(|it| it.applied_index >= Some(entry)).map(|it| it.node)
    }
}

#[derive(Debug, Serialize)]
pub struct Replica {
    pub node: u64,
    replica: u64,
    pub role: String,
    term: Option<u64>,
    revision: Option<u64>,
    /// Revisions behind the most advanced replica, as that was just before this one was asked.
    pub lag: Option<u64>,
    pub applied_index: Option<u64>,
    pub queue: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fault: Option<String>,
    #[serde(skip)]
    pub halted_entry: Option<u64>,
}

pub async fn read(context: &Context) -> anyhow::Result<Status> {
    let map = crate::map(&context.endpoints()?).await?;
    let quick_look = Box::pin(Facts::after(Round::default(), Target::of(context)?, map.clone()));
    let (status, facts) = tokio::join!(Box::pin(read_nodes(&map)), quick_look);
    Ok(Status { summary: Some(Summary::of(&facts)), ..status })
}

async fn read_nodes(map: &v1::ClusterMap) -> Status {
    let known = crate::statuses(map).await;
    let again = map.nodes.iter().map(|node| async {
        let Some(Some(first)) = known.get(&node.node) else { return (node.node, None) };
        (node.node, Some(crate::status(&node.addr).await.unwrap_or_else(|_| first.clone())))
    });
    let alive = map.nodes.iter().filter(|node| matches!(known.get(&node.node), Some(Some(_))));
    let looks = futures_util::future::join_all(alive.map(|node| crate::look(&node.addr)));
    let (later, looks) = tokio::join!(futures_util::future::join_all(again), looks);
    let view = View::of(map, looks.into_iter().flatten().collect());
    build(map, &later.into_iter().collect()).with_lag_behind(&known).with_zones(&view)
}

impl Status {
    pub(crate) fn with_zones(mut self, view: &View) -> Self {
        for node in &mut self.nodes {
            node.zone = view.zone(node.id);
        }
        self
    }

    /// Measures lag against the revisions of an earlier round. Within one round, a slow leader answers last and so with
    /// the highest revision, and its healthy followers would seem to be behind.
    pub(crate) fn with_lag_behind(mut self, earlier: &Known) -> Self {
        let mut highest = BTreeMap::new();
        for replica in earlier.values().flatten().flat_map(|status| &status.replicas) {
            let revision = highest.entry(replica.shard).or_insert(0);
            *revision = replica.revision.max(*revision);
        }
        for shard in &mut self.shards {
            let highest = highest.get(&shard.id).copied().unwrap_or(0);
            for replica in &mut shard.replicas {
                replica.lag = replica.revision.map(|own| highest.saturating_sub(own));
            }
        }
        self
    }
}

/// Returns the reasons why the whole cluster does not sell, or must not. Other alarms are no problems, since shards move
/// away from their nodes.
fn cluster_problems(known: &Known) -> Vec<String> {
    let mut nodes = BTreeMap::<_, Vec<u64>>::new();
    for status in known.values().flatten() {
        for alarm in status.alarms.iter().filter(|it| matches!(&*it.kind, "sealed" | "superseded"))
        {
            nodes.entry((&alarm.kind, &alarm.detail)).or_default().push(status.node);
        }
    }
    let alarms = nodes.iter().map(|((kind, detail), nodes)| {
        format!("the cluster is {kind} on {}: {detail}; see rowctl doctor", named("node", nodes))
    });
    let statuses = || known.values().flatten();
    let replicas = || statuses().flat_map(|it| &it.replicas);
    let begun: BTreeSet<u32> =
        replicas().filter(|it| majority::has_begun(it)).map(|it| it.shard).collect();
    let is_waiting = known.values().all(Option::is_some)
        && statuses().any(|it| it.take_over.is_some())
        && replicas().any(|it| !begun.contains(&it.shard));
    let take_over = "a take-over into this cluster is not finished; see rowctl doctor";
    alarms.chain(is_waiting.then(|| take_over.to_owned())).collect()
}

/// Returns the problems that somebody has to look at.
fn problems(known: &Known, shards: &[Shard]) -> Vec<String> {
    let is_suspended =
        |node| matches!(known.get(&node), Some(Some(status)) if status.suspension.is_some());

    let mut found = cluster_problems(known);
    for (node, status) in known {
        let Some(status) = status else {
            found.push(format!("node {node} does not answer"));
            continue;
        };
        if let Some(suspension) = &status.suspension {
            found.push(format!(
                "node {node} takes no part, because {}; see rowctl doctor",
                suspension.reason
            ));
            continue;
        }
        if status.clock_jump_us > 0 {
            let ahead_s = status.clock_jump_us / 1_000_000;
            found.push(format!(
                "node {node}: its clocks jumped {ahead_s} seconds ahead: see rowctl clock"
            ));
        } else if !status.clock_checked {
            found.push(format!("node {node}: no majority confirms its clock"));
        }
        let refused = status.refused_nodes.iter().filter(|refused| !is_suspended(refused.node));
        found.extend(refused.map(|it| format!("nodes {node} and {}: {}", it.node, it.reason)));
    }
    for shard in shards {
        if shard.leader.is_none() {
            found.push(format!("shard {} has no leader", shard.id));
        }
        for replica in &shard.replicas {
            if let Some(fault) = &replica.fault {
                found.push(format!("shard {} on node {}: {fault}", shard.id, replica.node));
            }
        }
        if let Some(node) = shard.rebuild_source() {
            let id = shard.id;
            found.push(format!(
                "shard {id}: node {node} has applied that entry: run rowctl shard rebuild {id}"
            ));
        }
    }
    found
}

pub fn build(map: &v1::ClusterMap, known: &Known) -> Status {
    let of = |node: u64| known.get(&node).and_then(Option::as_ref);
    let nodes = map.nodes.iter().map(|entry| {
        let status = of(entry.node);
        Node {
            id: entry.node,
            addr: entry.addr.clone(),
            alive: status.is_some(),
            version: status.map(|status| status.version.clone()),
            commit: status.map(|status| status.commit.clone()).filter(|it| !it.is_empty()),
            cluster_version_max: status.map(|status| upgrade::number(status.cluster_version_max)),
            uptime_ms: status.map(|status| status.uptime_ms),
            clock_offset_us: status.map(|status| status.clock_offset_us),
            clock_error_us: status.map(|status| status.clock_error_us),
            clock_checked: status.map(|status| status.clock_checked),
            leads: status.map_or(0, |status| {
                status.replicas.iter().filter(|replica| replica.role == "leader").count()
            }),
            zone: None,
            alarms: status.iter().flat_map(|it| &it.alarms).map(|it| it.kind.clone()).collect(),
        }
    });
    let shards = map.shards.iter().map(|entry| {
        let replicas: Vec<_> = entry
            .replicas
            .iter()
            .map(|place| {
                let status = of(place.node);
                let own = status.and_then(|status| {
                    status.replicas.iter().find(|replica| replica.shard == entry.shard)
                });
                (place, own)
            })
            .collect();
        let revision = replicas.iter().filter_map(|(_, own)| Some((*own)?.revision)).max();
        let leader = replicas
            .iter()
            .filter_map(|(place, own)| {
                own.filter(|own| own.role == "leader").map(|own| (leader_rank(own), place.node))
            })
            .max();
        Shard {
            id: entry.shard,
            leader: leader.map(|(_, node)| node),
            revision,
            cluster_version: replicas
                .iter()
                .filter_map(|(_, own)| Some(upgrade::number((*own)?.cluster_version)))
                .max(),
            replicas: replicas
                .into_iter()
                .map(|(place, own)| Replica {
                    node: place.node,
                    replica: place.replica,
                    role: own.map_or_else(|| "unreachable".to_owned(), |own| own.role.clone()),
                    term: own.map(|own| own.term),
                    revision: own.map(|own| own.revision),
                    lag: own.and_then(|own| revision.map(|most| most - own.revision)),
                    applied_index: own.map(|own| own.applied_index),
                    queue: own.map(|own| own.queue_len),
                    fault: own.filter(|own| !own.fault.is_empty()).map(|own| own.fault.clone()),
                    halted_entry: own.and_then(|it| it.halted_index),
                })
                .collect(),
        }
    });
    let shards: Vec<Shard> = shards.collect();
    let mut problems = problems(known, &shards);
    problems.extend(majority::advice(&majority::lost(map, known)));
    Status { nodes: nodes.collect(), shards, problems, summary: None }
}

/// Formats the status, for the terminal and for a debug bundle.
pub fn text(status: &Status) -> String {
    let nodes = table(
        &[
            "NODE",
            "ADDRESS",
            "ALIVE",
            "LEADS",
            "UPTIME",
            "CLOCK CHECKED",
            "VERSION",
            "COMMIT",
            "ZONE",
            "ALARMS",
        ],
        status.nodes.iter().map(|node| {
            row![
                node.id,
                node.addr,
                yes_or_no(node.alive),
                node.leads,
                or_dash(node.uptime_ms.map(|ms| span(Duration::from_millis(ms).as_secs_f64()))),
                or_dash(node.clock_checked.map(yes_or_no)),
                or_dash(node.version.as_ref()),
                or_dash(node.commit.as_ref()),
                or_dash(node.zone.as_ref()),
                or_dash(node.alarms.iter().cloned().reduce(|all, it| all + "," + &it))
            ]
        }),
    );
    let shards = table(
        &["SHARD", "LEADER", "REVISION", "REPLICAS (node:role:lag)", "CLUSTER VERSION"],
        status.shards.iter().map(|shard| {
            let replicas = shard.replicas.iter().map(|replica| {
                format!("{}:{}:{}", replica.node, replica.role, or_dash(replica.lag))
            });
            row![
                shard.id,
                or_dash(shard.leader),
                or_dash(shard.revision),
                replicas.collect::<Vec<_>>().join(" "),
                or_dash(shard.cluster_version.map(u64::from))
            ]
        }),
    );

    let summary = status.summary.as_ref();
    let api_servers = summary.map(|it| it.api_servers_text(usize::MAX)).unwrap_or_default();
    let problems: String = status.problems.iter().map(|it| format!("{it}\n")).collect();
    let verdict = summary.map(|it| it.verdict(!problems.is_empty())).unwrap_or_default();
    format!("{nodes}\n\n{shards}\n\n{api_servers}{problems}{verdict}")
}

//! The stage of an upgrade, and its finalisation.
//!
//! Finalising raises the cluster version of one shard after the other. The nodes are checked here only to give a
//! complete answer before anything changes: each leader checks them again (`node/src/base/version.rs`). An interrupted
//! run leaves some shards raised. Both kinds serve, and the next run skips the raised ones.
//!
//! The raise to the [`minimum`] version comes first. It can also be done alone, since it leaves the way back open.

pub mod desk_ends;
pub mod minimum;
pub mod release;

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use anyhow::Context as _;
use futures_util::future::{join, join_all};
use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::reporter::Reporter;
use rowlock_proto::v1;
use rowlock_proto::version::ClusterVersion;
use rowlock_registry::presence;
use serde::Serialize;
use tonic::Code;

use self::release::Release;
use crate::diagnosis::printable;
use crate::majority::{has_begun, leader_rank};

/// Time for a shard to have a leader that raises it, and for all replicas to follow.
const WAIT_MAX: Duration = Duration::from_secs(30);
/// Timeout of one call. A leader answers within seven seconds, unless it hangs.
const CALL_TIMEOUT: Duration = Duration::from_secs(10);
const PAUSE: Duration = Duration::from_millis(100);

/// Stage of an upgrade.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Stage {
    /// Some shard has not begun, or none of its replicas answers.
    Unknown,
    /// A node does not answer, or a node or API server runs an earlier program.
    Upgrading,
    /// All nodes support a later version than the one in force.
    Ready,
    /// Finalising has begun, and is not complete.
    Finalizing,
    /// The newest version is in force in every shard.
    Finalized,
}

/// The versions of all nodes and shards.
#[derive(Debug, Serialize)]
pub struct Survey {
    pub stage: Stage,
    /// The lowest version in force in any shard. `None` if that of some shard is unknown.
    pub cluster_version: Option<u32>,
    /// The newest version that this rowctl or any node supports.
    pub target_version: u32,
    /// The lowest version under which this release's API servers work.
    pub minimum_version: u32,
    /// True if a shard is known to have a lower version than that.
    pub below_minimum: bool,
    /// True if a raise from version 1 has yet to give the desks their ends of sale. Only [`status`] finds this out.
    pub desk_ends_due: bool,
    /// True if all nodes answer, none is suspended, and the previous release would start on each.
    pub can_go_back: bool,
    /// True if a node is sealed for a successor.
    #[serde(skip)]
    pub is_sealed: bool,
    pub nodes: Vec<Node>,
    pub shards: Vec<Shard>,
    /// Reasons why finalising would be refused.
    pub obstacles: Vec<String>,
}

/// A node. All but its id and address are unknown if it does not answer.
#[derive(Debug, Serialize)]
pub struct Node {
    pub id: u64,
    pub addr: String,
    pub alive: bool,
    pub version: Option<String>,
    pub commit: Option<String>,
    pub cluster_version_max: Option<u32>,
    pub cluster_version_required: Option<u32>,
}

#[derive(Debug, Serialize)]
pub struct Shard {
    pub id: u32,
    pub leader: Option<u64>,
    /// The highest version that a replica has applied. `None` if no replica that answers has begun.
    pub cluster_version: Option<u32>,
    /// Nodes whose replicas have not applied it yet.
    pub behind: Vec<u64>,
}

/// Returns the number of the version that a field names.
pub fn number(field: u32) -> u32 {
    ClusterVersion::of(field).number()
}

/// Names the API servers that support an earlier cluster version than a node that they are connected to.
pub(crate) fn earlier_api_servers<'a>(
    nodes: impl Iterator<Item = &'a v1::StatusReply>,
) -> BTreeSet<String> {
    let servers = nodes.flat_map(|status| &status.earlier_api_servers);
    servers.map(|server| format!("{} (pid {})", server.address, server.pid)).collect()
}

/// Names the running API servers that announce a release without this cluster version.
///
/// Nodes notice a server only when it asks for a lease. A server leaves most leases to others, so it may never ask.
pub(crate) fn announced_without(version: u32, announced: &[v1::ApiServer]) -> BTreeSet<String> {
    let is_running = |server: &&v1::ApiServer| !server.stopped && presence::is_running(server);
    let lacks_version = |server: &&v1::ApiServer| {
        Release::parse(&server.build).is_some_and(|release| release.cluster_version_max() < version)
    };

    let earlier = announced.iter().filter(is_running).filter(lacks_version);
    earlier.map(|server| printable(&server.name)).collect()
}

impl Survey {
    /// Asks all nodes.
    pub async fn take(endpoints: &[String]) -> anyhow::Result<Self> {
        let map = crate::map(endpoints).await?;
        let asked = map.nodes.iter().map(|node| async {
            let status = crate::status(&node.addr).await;
            (node.node, status.map_err(|error| tracing::debug!("{error:#}")).ok())
        });
        let lists = map.nodes.iter().map(|node| crate::api_servers(&node.addr));
        let (known, lists) = Box::pin(join(join_all(asked), join_all(lists))).await;

        let announced = presence::newest(lists.into_iter().flatten());
        Ok(Self::of(&map, &known.into_iter().collect(), &announced))
    }

    pub fn of(
        map: &v1::ClusterMap,
        known: &BTreeMap<u64, Option<v1::StatusReply>>,
        announced: &[v1::ApiServer],
    ) -> Self {
        let status_of = |node| known.get(&node).and_then(Option::as_ref);
        let nodes: Vec<Node> =
            map.nodes.iter().map(|it| Node::of(it, status_of(it.node))).collect();
        // The nodes' own lists have the learners too.
        let mut replicas: BTreeMap<u32, Vec<(u64, &v1::ReplicaStatus)>> = BTreeMap::new();
        for (&node, status) in known {
            for replica in status.iter().flat_map(|status| &status.replicas) {
                replicas.entry(replica.shard).or_default().push((node, replica));
            }
        }
        let shard = |entry: &v1::ShardEntry| {
            Shard::of(entry, replicas.get(&entry.shard).map_or(&[], Vec::as_slice))
        };
        let shards: Vec<Shard> = map.shards.iter().map(shard).collect();
        let supported = nodes.iter().filter_map(|node| node.cluster_version_max);
        let target_version = supported.fold(ClusterVersion::NEWEST.number(), u32::max);
        let mut obstacles: Vec<String> =
            nodes.iter().filter_map(|node| node.obstacle(target_version)).collect();
        for (node, replica) in replicas.values().flatten().filter(|(_, it)| it.role == "halted") {
            obstacles.push(format!(
                "shard {} is halted on node {node}: see rowctl status",
                replica.shard
            ));
        }
        let mut earlier_api_servers = earlier_api_servers(known.values().flatten());
        earlier_api_servers.extend(announced_without(target_version, announced));
        obstacles.extend(earlier_api_servers.iter().map(|server| {
            format!("the API server at {server} runs an earlier program: upgrade or stop it")
        }));
        let cluster_version = shards.iter().map(|shard| shard.cluster_version).min().flatten();
        let is_target = |version: Option<u32>| version == Some(target_version);
        let minimum_version = ClusterVersion::MINIMUM.number();
        // Every node requires the minimum from its start, so only a higher version shows that finalising has begun.
        let requires_target = |node: &Node| {
            target_version > minimum_version && is_target(node.cluster_version_required)
        };
        let stage = if cluster_version.is_none() {
            Stage::Unknown
        } else if is_target(cluster_version) {
            Stage::Finalized
        } else if nodes.iter().any(requires_target) {
            Stage::Finalizing
        } else if earlier_api_servers.is_empty()
            && nodes.iter().all(|node| is_target(node.cluster_version_max))
        {
            Stage::Ready
        } else {
            Stage::Upgrading
        };

        // The previous release does not know every doubt about a store, and may vote with it.
        let suspended: Vec<u64> = known
            .values()
            .flatten()
            .filter(|status| status.suspension.is_some())
            .map(|status| status.node)
            .collect();
        obstacles.extend(suspended.iter().map(|node| {
            format!("node {node} takes no part because of its store: see rowctl doctor, and don't roll back before its repair")
        }));

        let can_go_back = matches!(stage, Stage::Upgrading | Stage::Ready)
            && nodes.iter().all(|node| node.alive)
            && suspended.is_empty();
        let mut versions = shards.iter().filter_map(|shard| shard.cluster_version);
        let below_minimum = versions.any(|version| version < minimum_version);
        let mut alarms = known.values().flatten().flat_map(|status| &status.alarms);
        let is_sealed = alarms.any(|alarm| matches!(alarm.kind.as_str(), "sealed" | "superseded"));

        Self {
            stage,
            cluster_version,
            target_version,
            minimum_version,
            below_minimum,
            desk_ends_due: false,
            can_go_back,
            is_sealed,
            nodes,
            shards,
            obstacles,
        }
    }

    /// Returns the stage in words, with the next step.
    pub fn advice(&self) -> String {
        if self.is_sealed && self.stage != Stage::Finalized {
            return "The cluster is sealed, so it sells nothing, and its version can't be raised: see rowctl doctor."
                .to_owned();
        }

        let minimum = self.minimum_version;
        let fault = if self.below_minimum {
            format!(
                "API servers of this release wait until every shard has cluster version {minimum}"
            )
        } else if self.desk_ends_due {
            format!(
                "The raise to cluster version {minimum} is not complete, so desks may sell after an event's end of sale"
            )
        } else {
            return self.stage_advice();
        };
        format!("{fault}. Run: {}\n{}", minimum::COMMAND, self.stage_advice())
    }

    fn stage_advice(&self) -> String {
        let target = self.target_version;
        let in_force =
            format!("Cluster version {} is in force.", self.cluster_version.unwrap_or(0));
        let back = if self.can_go_back { " Until then you can roll back." } else { "" };
        match self.stage {
            Stage::Unknown => {
                "The cluster version is unknown, because a shard does not answer, or has not begun."
                    .to_owned()
            }
            Stage::Finalized => {
                format!("{in_force} It is the newest: there is nothing to finalise.")
            }
            Stage::Finalizing => format!(
                "Finalising version {target} has begun, so there is no way back. To complete it, run: rowctl upgrade finalize"
            ),
            Stage::Ready => format!(
                "{in_force} All nodes support version {target}. To enable its features, run: rowctl upgrade finalize.{back}"
            ),
            Stage::Upgrading => format!(
                "{in_force} Version {target} can be finalised once all nodes are up and support it, and no earlier API server runs.{back}"
            ),
        }
    }

    /// Returns the nodes that have not followed the shards to `version` yet.
    fn stragglers(&self, version: u32) -> Vec<u64> {
        let is_behind = |node: &&Node| {
            node.cluster_version_required < Some(version)
                || self.shards.iter().any(|shard| shard.behind.contains(&node.id))
        };
        self.nodes.iter().filter(is_behind).map(|node| node.id).collect()
    }

    fn leader_addr(&self, shard: u32) -> Option<&str> {
        let leader = self.shards.iter().find(|it| it.id == shard)?.leader?;
        Some(&self.nodes.iter().find(|node| node.id == leader)?.addr)
    }
}

impl Node {
    fn of(entry: &v1::NodeEntry, status: Option<&v1::StatusReply>) -> Self {
        Self {
            id: entry.node,
            addr: entry.addr.clone(),
            alive: status.is_some(),
            version: status.map(|it| it.version.clone()),
            commit: status.map(|it| it.commit.clone()).filter(|commit| !commit.is_empty()),
            cluster_version_max: status.map(|it| number(it.cluster_version_max)),
            cluster_version_required: status.map(|it| number(it.cluster_version_required)),
        }
    }

    fn obstacle(&self, target: u32) -> Option<String> {
        let id = self.id;
        match self.cluster_version_max {
            None => Some(format!("node {id} does not answer: start it, or replace or remove it")),
            Some(supported) if supported < target => Some(format!(
                "node {id} runs a program that supports only cluster version {supported}: install the new one, and restart it"
            )),
            Some(_) => None,
        }
    }
}

impl Shard {
    fn of(entry: &v1::ShardEntry, replicas: &[(u64, &v1::ReplicaStatus)]) -> Self {
        let version = |replica: &v1::ReplicaStatus| number(replica.cluster_version);
        // An empty replica reports the first version, whichever its shard has.
        let begun = replicas.iter().filter(|(_, it)| has_begun(it));
        let cluster_version = begun.map(|(_, it)| version(it)).max();
        let leaders = replicas.iter().filter(|(_, it)| it.role == "leader");
        // A replica that was removed stays open for a while, and gets no more entries.
        let members = replicas
            .iter()
            .filter(|(_, it)| entry.replicas.iter().any(|member| member.replica == it.replica));
        let behind = members.filter(|(_, it)| Some(version(it)) < cluster_version);
        Self {
            id: entry.shard,
            leader: leaders.max_by_key(|(_, it)| leader_rank(it)).map(|&(node, _)| node),
            cluster_version,
            behind: behind.map(|&(node, _)| node).collect(),
        }
    }
}

/// Raises every shard of `survey` to `version`, and waits for the nodes to follow. Returns the survey afterwards.
pub async fn raise_all(
    endpoints: &[String],
    survey: Survey,
    version: u32,
    reporter: Reporter,
) -> anyhow::Result<Survey> {
    let open = survey.shards.iter().filter(|shard| shard.cluster_version < Some(version));
    let open: Vec<u32> = open.map(|shard| shard.id).collect();
    raise_shards(endpoints, survey, &open, version, reporter).await?;

    let deadline = Instant::now() + WAIT_MAX;
    loop {
        let survey = Survey::take(endpoints).await?;
        let stragglers = survey.stragglers(version);
        if stragglers.is_empty() {
            return Ok(survey);
        }
        if Instant::now() >= deadline {
            reporter.note(&format!(
                "nodes {stragglers:?} are behind, and will adopt the new version when they catch up"
            ));
            return Ok(survey);
        }
        tokio::time::sleep(PAUSE).await;
    }
}

/// Has the leader of each of `shards` raise it. `survey` says where to look for the leaders first.
async fn raise_shards(
    endpoints: &[String],
    mut survey: Survey,
    shards: &[u32],
    version: u32,
    reporter: Reporter,
) -> anyhow::Result<()> {
    let progress = reporter.progress("upgrading shards");
    progress.set_length(shards.len() as u64);
    for &shard in shards {
        let deadline = Instant::now() + WAIT_MAX;
        while let Err(Failure { reason, is_final }) = raise(&survey, shard, version).await {
            anyhow::ensure!(
                !is_final && Instant::now() < deadline,
                "shard {shard} was not raised to cluster version {version}: {reason}"
            );
            tokio::time::sleep(PAUSE).await;
            survey = Survey::take(endpoints).await.unwrap_or(survey);
        }
        progress.inc(1);
    }
    progress.finish_and_clear();
    Ok(())
}

struct Failure {
    reason: String,
    /// True if the leader refused, so that another attempt needs an operator.
    is_final: bool,
}

async fn raise(survey: &Survey, shard: u32, version: u32) -> Result<(), Failure> {
    let passing = |reason: String| Failure { reason, is_final: false };
    let addr = survey.leader_addr(shard).ok_or_else(|| passing("it has no leader".to_owned()))?;
    let mut leader = crate::node(addr).await.map_err(|error| passing(format!("{error:#}")))?;
    let call = leader.raise_version(v1::RaiseVersionRequest { shard, version });
    let answer = tokio::time::timeout(CALL_TIMEOUT, call).await;
    let answer = answer.map_err(|_| passing(format!("{addr} does not answer")))?;
    answer.map(drop).map_err(|status| Failure {
        is_final: matches!(
            status.code(),
            Code::FailedPrecondition | Code::PermissionDenied | Code::Unauthenticated
        ),
        reason: format!("{:#}", crate::status_error(status)),
    })
}

/// Returns how far an upgrade is.
pub async fn status(context: &Context) -> anyhow::Result<Survey> {
    let endpoints = context.endpoints()?;
    let survey = Survey::take(&endpoints).await?;
    // A read-only certificate can't ask, and still gets the rest of the status.
    let desk_ends_due = minimum::are_desk_ends_due(&endpoints).await.unwrap_or(false);
    Ok(Survey { desk_ends_due, ..survey })
}

#[derive(Debug)]
pub enum Finalized {
    Already(Survey),
    Now(Survey),
}

/// Puts the newest cluster version in force. Without `yes`, asks before the first step that can't be undone.
pub async fn finalize(context: &Context, yes: bool) -> anyhow::Result<Finalized> {
    let endpoints = context.endpoints()?;
    let survey = Survey::take(&endpoints).await?;
    if survey.stage == Stage::Finalized {
        // A restore may have brought back a copy of the desks' ends that was under way.
        return finalize_minimum(context).await;
    }

    let target = survey.target_version;
    anyhow::ensure!(!survey.is_sealed, "can't finalise a sealed cluster: see rowctl doctor");
    anyhow::ensure!(
        survey.obstacles.is_empty(),
        "can't finalise cluster version {target}; nothing was changed:\n  {}",
        survey.obstacles.join("\n  ")
    );
    context.reporter.note(&format!(
        "Finalising cluster version {target}. There is no way back: earlier programs will no longer start on this \
         cluster's data, nor restore its later backups."
    ));
    if survey.stage == Stage::Ready && !yes {
        context.reporter.agree("Finalise it?")?;
    }

    let raised = async {
        minimum::raise(&endpoints, context.reporter).await?;
        raise_all(&endpoints, survey, target, context.reporter).await
    };
    let unfinished = "finalising is not complete, and the cluster keeps serving. Fix the cause, then run \
                      rowctl upgrade finalize again";
    Ok(Finalized::Now(Box::pin(raised).await.context(unfinished)?))
}

/// Puts the minimum cluster version in force, unless a later one is. It asks nothing, since the way back stays open.
pub async fn finalize_minimum(context: &Context) -> anyhow::Result<Finalized> {
    let endpoints = context.endpoints()?;
    let has_changed = Box::pin(minimum::raise(&endpoints, context.reporter)).await?;

    let survey = Survey::take(&endpoints).await?;
    Ok(if has_changed { Finalized::Now(survey) } else { Finalized::Already(survey) })
}

//! The fault `rolling-upgrade`: a cluster of the previous release is upgraded, raised to the minimum cluster version,
//! rolled back, upgraded again and finalised, while the workloads run.
//!
//! The cluster has to begin with the old programs, so this fault has a run of its own. One API server keeps the old
//! program until just before the upgrade is finalised, beside one that changes.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use rowlock_client::Client;
use rowlock_cluster_admin::integrity::{DAMAGED, DIFFER};
use rowlock_jepsen_base::history::faults::{Fault, Kind};
use rowlock_jepsen_base::history::recorder::Clock;
use rowlock_jepsen_workload::retry::insist;
use rowlock_proto::version::ClusterVersion;
use rowlock_proto::{ShardId, v1};
use tokio::process::Command;
use tokio::time::Instant;

use super::{Error, Played};
use crate::admin;
use crate::api_tier::ApiTier;
use crate::supervisor::{self, Cluster};

/// Shortest run in which callers see every step.
pub const LENGTH_MIN: Duration = Duration::from_secs(60);
/// The steps are spread over this share of the run, in hundredths. The rest is for steps that take long.
const SPREAD_PERCENT: u32 = 60;
/// Longest time for a restarted node to catch up, and for the old program to refuse the data.
const SETTLE_MAX: Duration = Duration::from_secs(60);
/// The cluster versions at which an upgrade may begin: the minimum, and one that must be raised to it.
pub const START_VERSIONS: [ClusterVersion; 2] = [ClusterVersion::MINIMUM, ClusterVersion::V3];

/// The servers of one build.
#[derive(Clone, Debug)]
pub struct Programs {
    pub node: PathBuf,
    pub api: PathBuf,
}

impl Programs {
    /// Returns the programs in `dir`, if both are there.
    pub fn in_folder(dir: &Path) -> Option<Self> {
        let (node, api) = (dir.join("rowlock-node"), dir.join("rowlock-api"));
        (node.is_file() && api.is_file()).then_some(Self { node, api })
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Build {
    Old,
    New,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Step {
    Node(u64, Build),
    Api(usize, Build),
    /// `rowctl upgrade finalize` must refuse, since a node runs the old program.
    FinalizeTooEarly,
    /// This cluster version must be in force in every shard.
    InForce(ClusterVersion),
    RaiseToMinimum,
    Finalize,
    /// The old program must refuse this node's data.
    OldProgramRefuses(u64),
}

/// Returns the steps for a cluster whose shards began at version `from`.
pub fn steps(nodes: &[u64], from: ClusterVersion) -> Vec<Step> {
    let roll = |build, nodes: &[u64]| Vec::from_iter(nodes.iter().map(|&it| Step::Node(it, build)));
    let (first, others) = nodes.split_at(1);
    let (all_but_last, last) = nodes.split_at(nodes.len() - 1);

    [
        // The old program must start on a directory that the new one has opened, even before any raise.
        roll(Build::New, first),
        roll(Build::Old, first),
        // The new API servers need the minimum version, so they come after the nodes and the raise.
        roll(Build::New, all_but_last),
        vec![Step::FinalizeTooEarly],
        roll(Build::New, last),
        vec![Step::InForce(from), Step::RaiseToMinimum, Step::InForce(ClusterVersion::MINIMUM)],
        vec![Step::Api(0, Build::New)],
        // The raise has left the way back open. For one step, a new API server meets an old node.
        roll(Build::Old, first),
        vec![Step::Api(0, Build::Old)],
        roll(Build::Old, others),
        // The second upgrade is final.
        roll(Build::New, nodes),
        vec![Step::Api(0, Build::New), Step::Api(1, Build::New), Step::Finalize],
        vec![Step::InForce(ClusterVersion::NEWEST), Step::OldProgramRefuses(nodes[0])],
    ]
    .concat()
}

/// A cluster that runs the old programs, and everything that is needed to upgrade it.
#[derive(Debug)]
pub struct Upgrade<'a> {
    pub cluster: &'a mut Cluster,
    /// `None` if no workload uses HTTP.
    pub api_tier: Option<Arc<ApiTier>>,
    pub client: &'a Client,
    pub old: &'a Programs,
    pub new: Programs,
    /// The cluster version at which the shards began.
    pub from: ClusterVersion,
}

fn found(error: impl std::fmt::Display) -> Error {
    Error::Found(error.to_string())
}

impl Upgrade<'_> {
    /// Carries out all steps, spread over a run of `length`. Ends at the first that fails.
    pub async fn play(mut self, clock: Clock, length: Duration) -> Played {
        let nodes = self.cluster.ids();
        let steps = steps(&nodes, self.from);
        let count = u32::try_from(steps.len()).unwrap_or(u32::MAX);
        let pause = length * SPREAD_PERCENT / 100 / count;
        let mut played = Played::default();
        let start_ns = clock.now_ns();
        for (number, step) in (1..).zip(steps) {
            tokio::time::sleep_until(clock.at(pause * number)).await;
            let taken = self.take(step).await;
            played.findings.extend(self.cluster.crashed());
            tracing::info!(?step, at = ?clock.elapsed(), ok = taken.is_ok(), "rolling upgrade");
            if let Err(error) = taken {
                let is_finding = matches!(error, Error::Found(_));
                let list = if is_finding { &mut played.findings } else { &mut played.missed };
                list.push(format!("rolling upgrade, {step:?}: {error}"));
                break;
            }
        }
        if clock.elapsed() > length {
            played.missed.push("the workload ended before the upgrade: raise --seconds".into());
        }
        if let Err(error) = super::mend(self.cluster) {
            played.findings.push(format!("failed to heal the rolling upgrade: {error}"));
        }
        let target = nodes.iter().map(u64::to_string).collect::<Vec<_>>().join(",");
        let (kind, end_ns) = (Kind::RollingUpgrade, clock.now_ns());
        played.faults.push(Fault { kind, target, start_ns, end_ns });
        played
    }

    fn programs(&self, build: Build) -> &Programs {
        match build {
            Build::Old => self.old,
            Build::New => &self.new,
        }
    }

    async fn take(&mut self, step: Step) -> Result<(), Error> {
        match step {
            Step::Node(node, build) => {
                self.restart(node, build).await?;
                self.await_catch_up(node, build).await?;
            }
            Step::Api(number, build) => {
                let Some(api_tier) = &self.api_tier else { return Ok(()) };
                api_tier.replace(number, &self.programs(build).api).await.map_err(found)?;
            }
            Step::FinalizeTooEarly => {
                if self.finalize("--yes").await?.is_ok() {
                    return Err(found("finalising succeeded although a node runs the old program"));
                }
                for shard in (0..self.cluster.shards()).map(ShardId) {
                    if self.version(shard).await? == ClusterVersion::NEWEST {
                        return Err(found(format!(
                            "finalising failed, but upgraded shard {shard}"
                        )));
                    }
                }
            }
            Step::InForce(version) => self.check_version(version).await?,
            Step::RaiseToMinimum => self.finalize("--minimum").await?.map_err(found)?,
            Step::Finalize => self.finalize("--yes").await?.map_err(found)?,
            Step::OldProgramRefuses(node) => {
                self.restart(node, Build::Old).await?;
                let ended = self.cluster.ends(node, SETTLE_MAX).await?;
                let log = self.cluster.last_log_lines(node);
                self.restart(node, Build::New).await?;
                let gives_reason = log.contains("the data is of cluster version");
                if ended.is_none_or(|status| status.success()) || !gives_reason {
                    return Err(found(format!(
                        "the old node did not refuse newer data: {ended:?}, {log}"
                    )));
                }
                self.await_catch_up(node, Build::New).await?;
            }
        }
        self.check_replicas().await
    }

    async fn version(&self, shard: ShardId) -> Result<ClusterVersion, Error> {
        let deadline = Instant::now() + SETTLE_MAX;
        insist(deadline, || self.client.cluster_version(shard)).await.map_err(found)
    }

    async fn check_version(&self, expected: ClusterVersion) -> Result<(), Error> {
        for shard in (0..self.cluster.shards()).map(ShardId) {
            let version = self.version(shard).await?;
            if version != expected {
                return Err(found(format!("shard {shard} has cluster version {version}")));
            }
        }
        Ok(())
    }

    async fn restart(&mut self, node: u64, build: Build) -> Result<(), Error> {
        let program = self.programs(build).node.clone();
        self.cluster.stop(node).await?;
        self.cluster.process(node)?.program = program;
        Ok(self.cluster.restart(node)?)
    }

    /// Waits as the manual says: until all shards have leaders, and the node has what the others had.
    async fn await_catch_up(&self, node: u64, build: Build) -> Result<(), Error> {
        let addresses = self.cluster.direct_addresses();
        admin::settled(&addresses, self.cluster.shards(), SETTLE_MAX).await.map_err(found)?;
        let (goal, deadline) = (admin::revisions(&addresses).await, Instant::now() + SETTLE_MAX);
        let address = self.cluster.direct_address(node)?;
        let has_caught_up = |it: &v1::ReplicaStatus| goal.get(&it.shard) <= Some(&it.revision);
        loop {
            match admin::status(&address).await {
                Ok(status) if status.replicas.iter().all(has_caught_up) => {
                    let is_new =
                        ClusterVersion::of(status.cluster_version_max) == ClusterVersion::NEWEST;
                    return match is_new == (build == Build::New) {
                        true => Ok(()),
                        false => Err(Error::Tool(
                            "the old and new programs have the same cluster version".into(),
                        )),
                    };
                }
                status if Instant::now() >= deadline => {
                    return Err(found(format!(
                        "the node did not catch up with {goal:?}: {status:?}"
                    )));
                }
                _ => tokio::time::sleep(Duration::from_millis(100)).await,
            }
        }
    }

    /// Has the new programs compare their replicas, and fails if any is damaged or halted.
    async fn check_replicas(&self) -> Result<(), Error> {
        let addresses = self.cluster.direct_addresses();
        let checks = addresses.iter().map(|(node, address)| async move {
            Some(format!("node {node} could not check its store: {}", admin::check(address).await?))
        });
        let mut wrong: Vec<String> = join_all(checks).await.into_iter().flatten().collect();
        for (node, address) in addresses {
            let Ok(status) = admin::status(&address).await else { continue };
            let is_damage = |it: &&v1::Alarm| [DAMAGED, DIFFER].contains(&it.kind.as_str());
            let alarms = status.alarms.iter().filter(is_damage);
            wrong.extend(alarms.map(|it| format!("node {node}: {}: {}", it.kind, it.detail)));
            let halted = status.replicas.iter().filter(|replica| replica.role == "halted");
            wrong.extend(halted.map(|it| format!("node {node}, shard {}: {}", it.shard, it.fault)));
        }
        if wrong.is_empty() { Ok(()) } else { Err(found(wrong.join("; "))) }
    }

    /// Runs `rowctl upgrade finalize` with a flag. The inner error is what it printed when it failed.
    async fn finalize(&self, flag: &str) -> Result<Result<(), String>, Error> {
        let mut rowctl = Command::new(supervisor::sibling("rowctl")?);
        rowctl.args(["upgrade", "finalize", flag]).env_clear().envs(self.cluster.rowctl_env());
        let output = rowctl.kill_on_drop(true).output().await?;
        let said = String::from_utf8_lossy(&output.stderr).into_owned();
        Ok(if output.status.success() { Ok(()) } else { Err(said) })
    }
}

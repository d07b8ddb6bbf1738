//! The fault `rolling-upgrade`: a cluster of the previous release is upgraded, rolled back, upgraded again and
//! finalised, while the workloads run.
//!
//! The cluster has to begin with the old programs, so this fault has a run of its own. One API server keeps the old
//! program until just before the upgrade is finalised, beside one that changes.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use rowlock_client::{Client, key};
use rowlock_cluster_admin::integrity::{DAMAGED, DIFFER};
use rowlock_jepsen_base::history::faults::{Fault, Kind};
use rowlock_jepsen_base::history::recorder::Clock;
use rowlock_jepsen_workload::retry::insist;
use rowlock_jepsen_workload::stage;
use rowlock_proto::version::ClusterVersion;
use rowlock_proto::{ErrorCode, ShardId, UserId, v1};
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
const GRACE_MS: u64 = 3_600_000;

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
    /// The cluster version of this build must be in force, with its features and no later ones.
    VersionOf(Build),
    Finalize,
    /// The old program must refuse this node's data.
    OldProgramRefuses(u64),
}

pub fn steps(nodes: &[u64]) -> Vec<Step> {
    let roll = |build| nodes.iter().map(move |&node| Step::Node(node, build));
    let mut steps: Vec<Step> = roll(Build::New).collect();
    steps.insert(nodes.len() - 1, Step::FinalizeTooEarly);
    // The manual changes API servers after the nodes. Once, a new one meets old nodes too.
    steps.insert(1, Step::Api(0, Build::New));
    // If a refused command had entered a log, the old programs would halt at it.
    steps.extend([Step::VersionOf(Build::Old), Step::Api(0, Build::Old)]);
    steps.extend(roll(Build::Old).chain(roll(Build::New)));
    steps.extend([Step::Api(0, Build::New), Step::Api(1, Build::New), Step::Finalize]);
    steps.extend([Step::VersionOf(Build::New), Step::OldProgramRefuses(nodes[0])]);
    steps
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
}

fn found(error: impl std::fmt::Display) -> Error {
    Error::Found(error.to_string())
}

impl Upgrade<'_> {
    /// Carries out all steps, spread over a run of `length`. Ends at the first that fails.
    pub async fn play(mut self, clock: Clock, length: Duration) -> Played {
        let nodes = self.cluster.ids();
        let steps = steps(&nodes);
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
                if self.finalize().await?.is_ok() {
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
            Step::VersionOf(build) => self.check_version(build).await?,
            Step::Finalize => self.finalize().await?.map_err(found)?,
            Step::OldProgramRefuses(node) => {
                self.restart(node, Build::Old).await?;
                let ended = self.cluster.ends(node, SETTLE_MAX).await?;
                let log = self.cluster.last_log_lines(node);
                self.restart(node, Build::New).await?;
                let gives_reason = super::legacy::refuses_newer_data(&log);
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

    async fn check_version(&self, build: Build) -> Result<(), Error> {
        let version = self.version(ShardId(0)).await?;
        if (version == ClusterVersion::NEWEST) != (build == Build::New) {
            return Err(found(format!("unexpected cluster version {version}")));
        }
        match (version >= ClusterVersion::V2, self.use_feature().await) {
            (true, Ok(true)) => Ok(()),
            (false, Err(error)) if error.code() == Some(ErrorCode::UpgradeNotFinalized) => Ok(()),
            (_, other) => Err(found(format!(
                "wrong answer to a cancellation at version {version}: {other:?}"
            ))),
        }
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

    /// Runs `rowctl upgrade finalize`. The inner error is what it printed when it failed.
    async fn finalize(&self) -> Result<Result<(), String>, Error> {
        let mut rowctl = Command::new(supervisor::sibling("rowctl")?);
        rowctl.args(["upgrade", "finalize", "--yes"]).env_clear().envs(self.cluster.rowctl_env());
        let output = rowctl.kill_on_drop(true).output().await?;
        let said = String::from_utf8_lossy(&output.stderr).into_owned();
        Ok(if output.status.success() { Ok(()) } else { Err(said) })
    }

    /// Schedules the cancellation of a new event, which needs cluster version 2, and takes it back. Returns true if it
    /// was pending in between.
    async fn use_feature(&self) -> Result<bool, rowlock_client::Error> {
        let client = self.client;
        let event = stage::publish(client, &stage::plain_map(10), rand::random()).await?;
        let owner = UserId(event.0 ^ 1);
        let deadline = Instant::now() + SETTLE_MAX;
        let (first, second) = (key::request_key(), key::request_key());
        insist(deadline, || client.schedule_cancellation(event, GRACE_MS, owner, first)).await?;
        let (_, pending) = insist(deadline, || client.event_with_cancellation(event)).await?.value;
        insist(deadline, || client.revoke_cancellation(event, owner, second)).await?;
        Ok(pending.is_some())
    }
}

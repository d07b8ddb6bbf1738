//! Carries out the schedule: breaks what a step says, and mends it.
//!
//! Owns: what each fault does to processes, paths, clocks and disks. Must not: break anything that
//! is not the run's own, or leave anything broken when it ends.
//!
//! Invariants:
//! - A fault is one function that breaks something, waits, and repairs what only it can. After it, even if it failed,
//!   paths are open, clocks right and all nodes started.
//! - A node may end by itself only where the fault says that it has to, or may.

mod clocks;
pub mod damage;
pub(crate) mod disks;
mod loss;
mod members;
mod paths;
mod processes;
mod refusal;
pub mod runbooks;
pub mod schedule;
pub mod upgrade;

use std::time::Duration;

use rowlock_jepsen_base::history::faults::{Fault, Kind};
use rowlock_jepsen_base::history::recorder::Clock;

use crate::supervisor::{self, Cluster};
use crate::{admin, disk};
use loss::Loss;
use runbooks::renewal::Renewal;
use runbooks::{Site, lost_writes, lost_zone, take_over};
use schedule::Step;

/// Reason why a fault could not be caused, or sign that the cluster reacted wrongly.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Cluster(#[from] supervisor::Error),
    #[error(transparent)]
    Disk(#[from] disk::Error),
    #[error("access a node's files")]
    Io(#[from] std::io::Error),
    #[error("signal a tool")]
    Signal(#[from] nix::Error),
    #[error("{0}")]
    Tool(String),
    /// A finding, not a failure of this program.
    #[error("{0}")]
    Found(String),
}

/// The nodes that a fault was aimed at, or why it failed.
type Targets = Result<Vec<u64>, Error>;

/// Target of a fault.
#[derive(Debug)]
pub struct Aim {
    pub ids: Vec<u64>,
    /// Of each shard.
    pub replicas: u32,
    pub pick: u64,
    pub lasts: Duration,
}

impl Aim {
    /// Returns the node that is `offset` places after the one that the schedule picked.
    fn at(&self, offset: u64) -> u64 {
        let place = self.pick.wrapping_add(offset) % self.ids.len() as u64;
        self.ids[usize::try_from(place).unwrap_or(0)]
    }

    fn some(&self, count: u64) -> Vec<u64> {
        (0..count).map(|offset| self.at(offset)).collect()
    }

    /// Returns as many nodes as can be gone while each shard has a majority of its replicas, but at least one.
    pub fn minority(&self) -> Vec<u64> {
        self.some((u64::from(self.replicas).saturating_sub(1) / 2).max(1))
    }

    async fn wait(&self) {
        tokio::time::sleep(self.lasts).await;
    }
}

/// Result of the steps.
#[derive(Debug, Default)]
pub struct Played {
    pub faults: Vec<Fault>,
    /// Misbehaviour of the cluster.
    pub findings: Vec<String>,
    /// Faults that could not be caused. They say nothing about the cluster, but the run shows less than it should.
    pub missed: Vec<String>,
    /// A take-over failed, so the clients may be left with a sealed cluster. All else would only wait for its limit.
    pub is_abandoned: bool,
}

impl Played {
    /// Adds the result of a fault that has just ended.
    pub fn add(&mut self, kind: Kind, start_ns: u64, clock: Clock, acted: Targets) {
        let end_ns = clock.now_ns();
        let target = match acted {
            Ok(nodes) => nodes.iter().map(u64::to_string).collect::<Vec<_>>().join(","),
            Err(error) => {
                let what = format!("fault {kind} at {start_ns} ns: {error}");
                tracing::warn!(what, "a fault did not go as planned");
                // A finding means that the fault did happen.
                if !matches!(error, Error::Found(_)) {
                    return self.missed.push(what);
                }
                self.findings.push(what);
                String::new()
            }
        };
        tracing::info!(%kind, target, start_ns, end_ns, "fault healed");
        self.faults.push(Fault { kind, target, start_ns, end_ns });
    }
}

/// Plays the steps, one after the other. Removes those that would delay the run's last faults, since earlier ones took
/// longer than they should, and those after a failed take-over.
pub async fn play(
    cluster: &mut Cluster,
    site: &Site,
    steps: &mut Vec<Step>,
    clock: Clock,
) -> Played {
    let mut played = Played::default();
    let last_at = steps.iter().find(|step| step.is_last()).map(|step| step.at);
    for (number, step) in std::mem::take(steps).into_iter().enumerate() {
        if !step.is_last() && last_at.is_some_and(|at| clock.elapsed() >= at) {
            continue;
        }
        steps.push(step);

        // `rowctl` runs in the pause before the fault, so that the files can be installed in the middle of it.
        let mut renewal = None;
        if site.accompanying.contains(&Kind::RenewCertificates)
            && schedule::has_renewal(number, &step)
        {
            let start_ns = clock.now_ns();
            match Box::pin(Renewal::issue(cluster, site, number, step.pick)).await {
                Ok(issued) => renewal = Some(issued),
                Err(error) => played.add(Kind::RenewCertificates, start_ns, clock, Err(error)),
            }
        }

        tokio::time::sleep_until(clock.at(step.at)).await;
        if step.kind == Kind::TakeOver {
            drop(site.backup_turn.lock().await);
        }
        played.findings.extend(cluster.crashed());
        let (ids, replicas) = (cluster.ids(), cluster.replicas());
        let aim = Aim { ids, replicas, pick: step.pick, lasts: step.lasts };
        let start_ns = clock.now_ns();
        let install = async {
            let renewal = renewal.as_ref()?;
            tokio::time::sleep(step.lasts / 4).await;
            Some((clock.now_ns(), renewal.install()))
        };
        let (acted, installed) =
            tokio::join!(Box::pin(act(cluster, site, step.kind, &aim)), install);
        played.findings.extend(cluster.crashed());
        if let Err(error) = mend(cluster) {
            played.findings.push(format!("failed to heal fault {}: {error}", step.kind));
        }
        played.is_abandoned = step.kind == Kind::TakeOver && acted.is_err();
        played.add(step.kind, start_ns, clock, acted);
        played.faults.extend(site.take_second_faults());

        if let Some((renewal, (installed_ns, installed))) = renewal.zip(installed) {
            let renewed = match installed {
                Ok(()) => Box::pin(renewal.observe(cluster, site, step.kind)).await,
                Err(error) => Err(error.into()),
            };
            played.add(Kind::RenewCertificates, installed_ns, clock, renewed);
        }
        if played.is_abandoned {
            break;
        }
    }
    played
}

/// Carries out one fault. Returns the nodes that it was aimed at.
async fn act(cluster: &mut Cluster, site: &Site, kind: Kind, aim: &Aim) -> Targets {
    match kind {
        Kind::KillLeader => {
            let nodes = vec![leader(cluster, aim.at(0)).await];
            processes::kill(cluster, aim, nodes).await
        }
        Kind::KillRandom => processes::kill(cluster, aim, aim.minority()).await,
        Kind::KillMajority => {
            processes::kill(cluster, aim, aim.some(aim.ids.len() as u64 / 2 + 1)).await
        }
        Kind::KillAll => processes::kill(cluster, aim, aim.ids.clone()).await,
        Kind::RollingRestart => processes::restart_in_turn(cluster, aim).await,
        Kind::LeaderTransfer => processes::transfer_leaders(cluster, aim).await,
        Kind::Pause => processes::pause(cluster, aim, aim.at(0)).await,
        Kind::PauseLeader => {
            let node = leader(cluster, aim.at(0)).await;
            processes::pause(cluster, aim, node).await
        }
        Kind::IsolateLeader => {
            let node = leader(cluster, aim.at(0)).await;
            paths::isolate(cluster, aim, node).await
        }
        Kind::PartitionHalves => paths::halves(cluster, aim).await,
        Kind::PartitionOneWay => paths::one_way(cluster, aim).await,
        Kind::PartitionBridge => paths::bridge(cluster, aim).await,
        Kind::PartitionRing => paths::ring(cluster, aim).await,
        Kind::PacketLoss => paths::lose_packets(cluster, aim).await,
        Kind::Reorder => paths::reorder(cluster, aim).await,
        Kind::PacketReorder => paths::overtake(cluster, aim).await,
        Kind::SlowLink => paths::slow(cluster, aim).await,
        Kind::ResetLinks => paths::reset(cluster, aim).await,
        Kind::ClockJump => clocks::jump(cluster, aim).await,
        Kind::ClockRate => clocks::drift(cluster, aim).await,
        Kind::DiskError => disks::fail(cluster, aim).await,
        Kind::SlowDisk => disks::slow(cluster, aim).await,
        Kind::LyingDisk => disks::lie(cluster, aim).await,
        Kind::DiskFull => disks::fill(cluster, aim).await,
        Kind::WipedDisk => disks::wipe(cluster, site, aim).await,
        Kind::PowerCut => disks::cut_power(cluster, aim, aim.some(1)).await,
        Kind::PowerCutAll => disks::cut_power(cluster, aim, aim.ids.clone()).await,
        Kind::BitFlipWal
        | Kind::TruncateWal
        | Kind::BitFlipSst
        | Kind::BitFlipManifest
        | Kind::TruncateSst => damage::damage(cluster, site, aim, kind).await,
        Kind::LostWal | Kind::LostManifest | Kind::OldCopy => {
            Box::pin(lost_writes::lose(cluster, site, aim, Loss::of(kind, aim.pick))).await
        }
        Kind::Repair => damage::damage_running(cluster, site, aim).await,
        Kind::LostZone => lost_zone::lose(cluster, site, aim.pick).await,
        Kind::TakeOver => Box::pin(take_over::take_over(cluster, site, aim.pick)).await,
        Kind::LostMajority => Err(Error::Tool("a lost majority ends a run".to_owned())),
        Kind::AddNode => members::add(cluster, aim).await,
        Kind::ShardMove => members::move_replica(cluster, aim).await,
        Kind::RemoveNode => members::remove(cluster, aim).await,
        Kind::LostDisk => members::replace(cluster, aim).await,
        Kind::RollingUpgrade => Err(Error::Tool("an upgrade has a run of its own".to_owned())),
        Kind::Backup | Kind::Archive | Kind::Restore | Kind::RestoreToTime | Kind::SellRestored => {
            Err(Error::Tool(format!("{kind} runs beside the schedule")))
        }
        Kind::KillInRepair | Kind::KillInTakeOver | Kind::RenewCertificates => {
            Err(Error::Tool(format!("{kind} comes only during another fault")))
        }
        // API servers have their faults all the time, beside the schedule.
        Kind::KillApi | Kind::PauseApi => {
            Err(Error::Tool(format!("{kind} is not a fault of nodes")))
        }
    }
}

/// Opens paths, sets clocks right, and starts what does not run.
fn mend(cluster: &mut Cluster) -> Result<(), Error> {
    cluster.network.heal();
    cluster.set_clock(0.0)?;
    for node in cluster.ids() {
        cluster.pause(node, false)?;
        cluster.restart(node)?;
    }
    Ok(())
}

/// The node that leads most shards, or `otherwise` if none says that it leads any.
async fn leader(cluster: &Cluster, otherwise: u64) -> u64 {
    let leaders = admin::leaders(&cluster.direct_addresses()).await;
    let most = leaders.into_iter().rev().max_by_key(|(_, led)| led.len());
    most.filter(|(_, led)| !led.is_empty()).map_or(otherwise, |(node, _)| node)
}

//! Faults of disks: syncs that fail or take long, no space, and no power.

use std::fs;
use std::process::Stdio;
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::process::{Child, Command};

use super::runbooks::{Site, repair};
use super::{Aim, Error, Targets};
use crate::admin;
use crate::supervisor::Cluster;

/// Longest time for a node to stop after a failed sync.
const STOP_MAX: Duration = Duration::from_secs(10);
/// Longest time for a node to report a change of its free space, a start included.
const ALARM_MAX: Duration = Duration::from_secs(20);
/// Time that a node has to start on an empty disk, even on a busy machine.
const START_MAX: Duration = Duration::from_secs(30);
const ATTACH_MAX: Duration = Duration::from_secs(5);
const POLL: Duration = Duration::from_millis(100);
/// Delay of each sync, as on a disk that is about to die.
const SLOW_SYNC_US: u32 = 30_000;

/// Tampers with system calls of a running node, until it is ended.
pub(crate) struct Tampering(Child);

impl Tampering {
    pub(crate) async fn begin(pid: u32, with: &str) -> Result<Self, Error> {
        let mut child = Command::new("strace")
            .args(["-f", "-o", "/dev/null", "-e", "trace=fdatasync,fsync", "-e"])
            .arg(format!("inject=fdatasync,fsync:{with}"))
            .args(["-p", &pid.to_string()])
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::piped())
            .kill_on_drop(true)
            .spawn()?;
        let said = child.stderr.take();
        let said = said.ok_or_else(|| Error::Tool("can't read strace's output".to_owned()))?;
        let mut said = BufReader::new(said);
        let mut line = String::new();
        let attached = tokio::time::timeout(ATTACH_MAX, said.read_line(&mut line)).await;
        if !matches!(attached, Ok(Ok(_))) || !line.contains("attached") {
            return Err(Error::Tool(format!("strace: {}", line.trim())));
        }
        // The tool writes more later, and needs a reader.
        tokio::spawn(async move { while matches!(said.read_line(&mut line).await, Ok(1..)) {} });
        Ok(Self(child))
    }

    /// Detaches the tool from the node. If it were killed outright, it could leave a thread stopped.
    pub(crate) async fn end(mut self) -> Result<(), Error> {
        if let Some(pid) = self.0.id().and_then(|pid| i32::try_from(pid).ok()) {
            kill(Pid::from_raw(pid), Signal::SIGINT)?;
        }
        self.0.wait().await?;
        Ok(())
    }
}

fn pid(cluster: &Cluster, node: u64) -> Result<u32, Error> {
    cluster.pid(node).ok_or_else(|| Error::Found(format!("node {node} does not run")))
}

pub(super) async fn slow(cluster: &Cluster, aim: &Aim) -> Targets {
    let node = aim.at(0);
    let with = format!("delay_enter={SLOW_SYNC_US}");
    let tampering = Tampering::begin(pid(cluster, node)?, &with).await?;
    aim.wait().await;
    tampering.end().await?;
    Ok(vec![node])
}

/// A node that goes on after a failed sync may have acknowledged data that the kernel has thrown away. So it must
/// stop, and starts on what a power cut leaves it.
pub(super) async fn fail(cluster: &mut Cluster, aim: &Aim) -> Targets {
    let node = aim.at(0);
    let tampering = Tampering::begin(pid(cluster, node)?, "error=EIO").await?;
    let ended = cluster.ends(node, STOP_MAX).await?;
    if ended.is_none() {
        tampering.end().await?;
        return Err(Error::Found(format!("node {node} kept running after fsync failed")));
    }
    drop(tampering);
    let disk = cluster.disk(node)?;
    disk.power_off()?;
    disk.power_on()?;
    aim.wait().await;
    Ok(vec![node])
}

/// A killed node finds all that it wrote, synced or not: only a power cut loses data that the kernel has. So nothing
/// may be missing. The skipped syncs are done before power may be cut again.
pub(super) async fn lie(cluster: &mut Cluster, aim: &Aim) -> Targets {
    let node = aim.at(0);
    let tampering = Tampering::begin(pid(cluster, node)?, "retval=0").await?;
    aim.wait().await;
    cluster.kill(node).await?;
    drop(tampering);
    cluster.disk(node)?.sync()?;
    Ok(vec![node])
}

/// Waits until the node has the alarm `disk-low`, or no longer has it.
async fn await_disk_low(
    cluster: &Cluster,
    node: u64,
    is_low: bool,
    when: &str,
) -> Result<(), Error> {
    let address = cluster.direct_address(node)?;
    let reported = async {
        loop {
            let alarms = admin::status(&address).await.map(|status| status.alarms);
            if alarms.is_ok_and(|all| all.iter().any(|it| it.kind == "disk-low") == is_low) {
                return;
            }
            tokio::time::sleep(POLL).await;
        }
    };
    let state = if is_low { "full" } else { "free" };
    let silent =
        |_| Error::Found(format!("node {node} does not report its disk as {state} {when}"));
    tokio::time::timeout(ALARM_MAX, reported).await.map_err(silent)
}

/// The node must go on and raise its alarm, also after a start on the full disk, and recover by itself.
pub(super) async fn fill(cluster: &mut Cluster, aim: &Aim) -> Targets {
    let node = aim.at(0);
    // The fault before may have just restarted it. A node whose disk fills while it starts may wait for room instead.
    await_disk_low(cluster, node, false, "before it is filled").await?;

    let survived = async {
        // If this fails halfway, the space must be given back too.
        cluster.disk(node)?.fill()?;
        if let Some(status) = cluster.ends(node, aim.lasts).await? {
            return Err(Error::Found(format!("node {node} ended on a full disk: {status}")));
        }
        await_disk_low(cluster, node, true, "while it runs").await?;
        cluster.kill(node).await?;
        cluster.disk(node)?.fill()?;
        cluster.restart(node)?;
        await_disk_low(cluster, node, true, "after a start").await
    };
    let survived = survived.await;
    cluster.disk(node)?.free()?;
    survived?;
    await_disk_low(cluster, node, false, "again without a restart").await?;
    Ok(vec![node])
}

/// The node is started without its data, under its old id. No other node may accept it as the old one, so it learns
/// nothing. Then `rowctl node repair` rebuilds it.
pub(super) async fn wipe(cluster: &mut Cluster, site: &Site, aim: &Aim) -> Targets {
    repair::await_peers(cluster).await?;
    let node = aim.at(0);
    cluster.kill(node).await?;
    fs::remove_dir_all(cluster.disk(node)?.data())?;
    cluster.restart(node)?;
    aim.wait().await;
    let address = cluster.direct_address(node)?;
    let answers = async {
        loop {
            match admin::status(&address).await {
                Ok(status) => return status,
                Err(_) => tokio::time::sleep(POLL).await,
            }
        }
    };
    let status = tokio::time::timeout(START_MAX, answers).await;
    let rebuilt = repair::rebuild(cluster, site, &[node], aim.pick).await;
    let silent = || Error::Found(format!("node {node} does not answer on an empty disk"));
    let status = status.map_err(|_| silent())?;
    match status.replicas.iter().find(|replica| replica.term > 0) {
        Some(taken) => {
            let shard = taken.shard;
            Err(Error::Found(format!("node {node} takes part in shard {shard} without its data")))
        }
        None => rebuilt.map(|()| vec![node]),
    }
}

/// Nodes are paused before their disks lose power, or a sync could seem to succeed on a disk that is already gone.
/// They are killed only after it: a process that ends could still write.
pub(super) async fn cut_power(cluster: &mut Cluster, aim: &Aim, nodes: Vec<u64>) -> Targets {
    for &node in &nodes {
        cluster.pause(node, true)?;
    }
    for &node in &nodes {
        cluster.disk(node)?.power_off()?;
    }
    for &node in &nodes {
        cluster.kill(node).await?;
    }
    aim.wait().await;
    for &node in &nodes {
        cluster.disk(node)?.power_on()?;
    }
    Ok(nodes)
}

//! Faults of clocks. Only one node ever has a wrong clock, so that a majority is right and P5 can be checked.

use std::time::Duration;

use super::{Aim, Error, Targets};
use crate::supervisor::Cluster;

const JUMP_MAX_MS: u64 = 120_000;
/// Smallest and greatest error of a clock's speed, in thousandths.
const DRIFT_MIN: u64 = 20;
const DRIFT_MAX: u64 = 100;
/// Time between the steps of a drifting clock, which are much smaller than the clock bound.
const TICK: Duration = Duration::from_millis(50);

fn node(cluster: &Cluster) -> Targets {
    let node = cluster.wrong_clock();
    node.map(|node| vec![node])
        .ok_or_else(|| Error::Tool("no node runs with libfaketime".to_owned()))
}

fn sign(aim: &Aim) -> f64 {
    if aim.pick.is_multiple_of(2) { 1.0 } else { -1.0 }
}

pub(super) async fn jump(cluster: &Cluster, aim: &Aim) -> Targets {
    let nodes = node(cluster)?;
    let apart = Duration::from_millis(1_000 + aim.pick / 2 % (JUMP_MAX_MS - 1_000));
    cluster.set_clock(sign(aim) * apart.as_secs_f64())?;
    aim.wait().await;
    Ok(nodes)
}

/// Sets the clock in many small steps: the library's own rates count from the start of the process.
pub(super) async fn drift(cluster: &Cluster, aim: &Aim) -> Targets {
    let nodes = node(cluster)?;
    let thousandths = u32::try_from(DRIFT_MIN + aim.pick / 2 % (DRIFT_MAX - DRIFT_MIN));
    let rate = sign(aim) * f64::from(thousandths.unwrap_or(0)) / 1_000.0;
    let start = tokio::time::Instant::now();
    while start.elapsed() < aim.lasts {
        cluster.set_clock(rate * start.elapsed().as_secs_f64())?;
        tokio::time::sleep(TICK).await;
    }
    Ok(nodes)
}

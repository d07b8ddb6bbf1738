//! Asks the other nodes for their time once a second.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use rowlock_proto::NodeId;
use tokio_util::sync::CancellationToken;

use super::{Clock, Replicas, Sample, estimate_offset};

const INTERVAL: Duration = Duration::from_secs(1);
/// Nothing can be proposed before the first successful check, so checks are more frequent until then.
const FIRST_INTERVAL: Duration = Duration::from_millis(50);
/// A slower response gives too imprecise a sample.
const RESPONSE_TIMEOUT: Duration = Duration::from_millis(400);

/// The time at another node, in microseconds since 1970.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct PeerTime {
    pub wall_us: u64,
    /// The node's own estimate: the time that it last accepted, plus the time elapsed since.
    pub known_us: Option<u64>,
}

/// Another node, which can be asked for its time.
pub trait TimeSource: Clone + Send {
    fn node(&self) -> NodeId;
    fn read_time(self) -> impl Future<Output = Option<PeerTime>> + Send;
}

/// Periodically checks a [`Clock`] against the other nodes.
#[derive(Clone)]
#[expect(missing_debug_implementations, reason = "it holds closures")]
pub struct Checker<A> {
    pub clock: Arc<Clock>,
    /// Returns the other nodes. It is called in each round, since nodes come and go.
    pub others: Arc<dyn Fn() -> Vec<A> + Send + Sync>,
    /// The nodes of each shard that has a replica here.
    pub shards: Arc<dyn Fn() -> BTreeSet<Replicas> + Send + Sync>,
    pub bound: Duration,
}

impl<A: TimeSource> Checker<A> {
    pub(crate) async fn run(self, shutdown: CancellationToken) {
        let (mut was_checked, mut had_jumped) = (true, false);
        loop {
            let confirmed = self.round().await;
            let reading = self.clock.reading(self.clock.now());
            if was_checked && !confirmed {
                tracing::warn!(
                    "clock not confirmed by a majority within --clock-bound-ms: check the other nodes and time \
                 synchronisation"
                );
            }
            let jumped = reading.jump_us > 0;
            if jumped && !had_jumped {
                tracing::error!(
                    ahead_s = reading.jump_us / 1_000_000,
                    "the clocks of a majority jumped ahead, so sales are stopped: correct the clocks, or \
                     confirm the new time with `rowctl clock accept`"
                );
            }
            (was_checked, had_jumped) = (confirmed, jumped);
            let pause = if reading.checked { INTERVAL } else { FIRST_INTERVAL };
            tokio::select! {
                biased;
                () = tokio::time::sleep(pause) => {}
                () = shutdown.cancelled() => return,
            }
        }
    }

    /// Samples all nodes once. Returns true if a majority of all nodes, or of some shard's nodes, agrees on the time.
    pub async fn round(&self) -> bool {
        let (at, wall, slept) = (self.clock.now(), self.clock.wall_us(), self.clock.time.slept());
        let others = (self.others)();
        let nodes = others.len() + 1;
        let asked = join_all(others.into_iter().map(|node| self.sample_node(node))).await;
        if self.clock.has_slept(slept) {
            // Some of these times are from before the sleep, and some from after it.
            return false;
        }
        let asked: Vec<(NodeId, Sample, Option<u64>)> = asked.into_iter().flatten().collect();
        let known: Vec<u64> = asked.iter().filter_map(|&(.., known_us)| known_us).collect();
        let samples: Vec<Sample> = asked.iter().map(|&(_, sample, _)| sample).collect();
        if let Some(estimate) = estimate_offset(&samples, nodes, self.bound) {
            self.clock.adopt_unless_jump(at, wall, estimate, &known, None);
            return true;
        }
        let mut agrees = false;
        for nodes in &(self.shards)() {
            let among = asked.iter().filter(|(node, ..)| nodes.contains(node));
            let samples: Vec<Sample> = among.map(|&(_, sample, _)| sample).collect();
            if let Some(estimate) = estimate_offset(&samples, nodes.len(), self.bound) {
                self.clock.adopt_unless_jump(at, wall, estimate, &known, Some(nodes));
                agrees = true;
            }
        }
        agrees
    }

    async fn sample_node(&self, node: A) -> Option<(NodeId, Sample, Option<u64>)> {
        let id = node.node();
        let (asked, sent_us) = (self.clock.now(), self.clock.wall_us());
        let time = tokio::time::timeout(RESPONSE_TIMEOUT, node.read_time()).await.ok()??;
        let round_trip = self.clock.now().saturating_duration_since(asked);
        Some((id, Sample::of_round_trip(sent_us, time.wall_us, round_trip), time.known_us))
    }
}

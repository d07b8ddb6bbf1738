//! Compares the states of a shard's replicas. The leader collects their digests at one cut (`raft_store::state::cut`), and
//! tells each replica the result.
//!
//! The code handles these cases:
//! - A replica is down, halted, or runs a program without these calls: it is left out.
//! - A replica lags, and answers for another index: the comparison is repeated with a later cut, then it is left out.
//! - The leader is the odd one: its digest counts no more than any other.
//! - The replicas that answered differ, and no digest has a majority of all voters: none is called damaged.

use std::sync::{Arc, PoisonError};
use std::time::Duration;

use anyhow::Context as _;
use futures_util::StreamExt as _;
use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;
use rowlock_proto::v1::comparison::Outcome;
use rowlock_proto::{NodeId, ShardId, v1};
use tokio::time::{Instant, timeout, timeout_at};

use super::check::Speed;
use super::{Difference, Integrity};

/// Distance of the cut from now, in each attempt. All replicas must have the request before the cut.
const LEADS_MS: [u32; 3] = [100, 400, 1_600];
const WAIT_MS_MAX: u32 = 10_000;
/// After the first digest, the others may take this many times as long, plus [`SLOWER_BY_MAX`].
const SLOWER_FACTOR: u32 = 4;
const SLOWER_BY_MAX: Duration = Duration::from_secs(10);
const REPORT_WAIT_MAX: Duration = Duration::from_secs(2);

type Digests = Vec<(NodeId, v1::CutDigest)>;

impl Integrity {
    pub(super) async fn compare(self: &Arc<Self>, shard: ShardId, speed: Speed) {
        let (mut digests, mut voters) = (Vec::new(), 0);
        for lead_ms in LEADS_MS {
            let Some(group) = self.parts.groups.get(shard) else { return };
            let (nodes, clock_ms) = (group.nodes(), group.state().progress().clock_ms);
            drop(group);
            if nodes.len() < 2 {
                return;
            }
            let request = v1::CutRequest {
                from: None,
                shard: shard.0,
                clock_ms: clock_ms.max(self.parts.clock.wall_us() / 1_000) + u64::from(lead_ms),
                wait_ms: lead_ms * 2,
                paced: speed == Speed::Paced,
            };
            voters = nodes.len();
            digests = self.collect(nodes.into_iter().collect(), &request).await;
            if digests.windows(2).all(|pair| pair[0].1.index == pair[1].1.index) {
                break;
            }
        }
        let results = judge(shard, digests, voters);
        join_all(results.into_iter().map(|(node, result)| self.report(node, result))).await;
    }

    async fn collect(self: &Arc<Self>, nodes: Vec<NodeId>, request: &v1::CutRequest) -> Digests {
        let mut asked = FuturesUnordered::new();
        for node in nodes {
            asked.push(self.ask(node, request.clone()));
        }
        let (began, mut digests) = (Instant::now(), Vec::new());
        while digests.is_empty()
            && let Some(answer) = asked.next().await
        {
            digests.extend(answer);
        }
        let deadline = Instant::now() + began.elapsed() * SLOWER_FACTOR + SLOWER_BY_MAX;
        while let Ok(Some(answer)) = timeout_at(deadline, asked.next()).await {
            digests.extend(answer);
        }
        digests
    }

    async fn ask(
        self: &Arc<Self>,
        node: NodeId,
        request: v1::CutRequest,
    ) -> Option<(NodeId, v1::CutDigest)> {
        if node == self.parts.here {
            return Some((node, self.digest(&request).await.ok()?));
        }
        // A node that lost its disk answers calls too, but its handshake is refused.
        let peers = &self.parts.peers;
        let mut there = peers.repair(node).filter(|_| peers.is_up(node))?;
        let request = v1::CutRequest { from: Some(peers.hello(node)), ..request };
        Some((node, there.digest_at_cut(request).await.ok()?.into_inner()))
    }

    /// Returns the digest of this node's replica at a cut.
    pub(crate) async fn digest(
        self: &Arc<Self>,
        request: &v1::CutRequest,
    ) -> anyhow::Result<v1::CutDigest> {
        let group = self.parts.groups.get(ShardId(request.shard));
        let group = group.context("this node has no replica of the shard")?;
        let (replica, state) = (group.replica().0, group.state().clone());
        drop(group);
        let (clock_ms, wait_ms) = (request.clock_ms, request.wait_ms.min(WAIT_MS_MAX));
        let wait = Duration::from_millis(wait_ms.into());
        let speed = if request.paced { Speed::Paced } else { Speed::Full };
        let found = self.read(speed, move |pace| state.digest_at(clock_ms, wait, pace)).await??;
        let index = found.applied_index.context("the replica has applied nothing")?;
        Ok(v1::CutDigest { replica, index, digest: found.of_all().to_vec().into() })
    }

    /// A result that does not arrive is made up for by the next comparison.
    async fn report(&self, node: NodeId, result: v1::Comparison) {
        if node == self.parts.here {
            self.record(result);
        } else if let Some(mut there) = self.parts.peers.repair(node) {
            let result = v1::Comparison { from: Some(self.parts.peers.hello(node)), ..result };
            drop(timeout(REPORT_WAIT_MAX, there.report_comparison(result)).await);
        }
    }

    /// Records the result of a comparison for one of this node's replicas.
    pub(crate) fn record(&self, result: v1::Comparison) {
        let (outcome, v1::Comparison { replica, detail, .. }) = (result.outcome(), result);
        let own = self.parts.store.identity().replicas;
        if outcome == Outcome::Agrees && own.values().any(|own| own.0 == replica) {
            self.agreed.lock().unwrap_or_else(PoisonError::into_inner).insert(replica);
        }

        self.update(|findings| {
            let was_outvoted = findings.replicas.get(&replica).is_some_and(|it| it.outvoted);
            match outcome {
                Outcome::Agrees => drop(findings.replicas.remove(&replica)),
                // Only a majority can clear a replica that a majority has outvoted.
                Outcome::Undecided if was_outvoted => {}
                Outcome::Undecided | Outcome::Outvoted => {
                    let outvoted = outcome == Outcome::Outvoted;
                    findings.replicas.insert(replica, Difference { outvoted, detail });
                }
                Outcome::Unspecified => {}
            }
            findings.replicas.retain(|id, _| own.values().any(|own| own.0 == *id));
        });
    }
}

/// Returns the result for each replica that can be compared: those at the index that most of them answered for.
pub fn judge(shard: ShardId, mut digests: Digests, voters: usize) -> Vec<(NodeId, v1::Comparison)> {
    let at = |index| digests.iter().filter(|(_, it)| it.index == index).count();
    let Some(index) = digests.iter().map(|(_, it)| it.index).max_by_key(|&index| at(index)) else {
        return Vec::new();
    };
    digests.retain(|(_, it)| it.index == index);
    digests.sort_by_key(|(node, _)| *node);
    let with = |own: &v1::CutDigest| -> Vec<String> {
        let same = digests.iter().filter(|(_, it)| it.digest == own.digest);
        same.map(|(node, _)| node.to_string()).collect()
    };
    let majority = digests.iter().map(|(_, it)| it).find(|it| with(it).len() * 2 > voters);
    let mut results = Vec::new();
    for (node, own) in &digests {
        let (outcome, detail) = match majority {
            Some(majority) if majority.digest == own.digest => (Outcome::Agrees, String::new()),
            Some(majority) => {
                let nodes = with(majority).join(", ");
                let what = format!("the state of shard {shard} at log index {index}");
                (Outcome::Outvoted, format!("{what} differs from that on nodes {nodes}"))
            }
            // Too few have answered to confirm anything, and they don't differ.
            None if with(own).len() == digests.len() => continue,
            None => {
                let nodes: Vec<String> = digests.iter().map(|(node, _)| node.to_string()).collect();
                let what = format!("the replicas of shard {shard} on nodes {}", nodes.join(", "));
                let why = format!("no majority of its {voters} replicas agrees");
                (Outcome::Undecided, format!("{what} differ at log index {index}, and {why}"))
            }
        };
        let (replica, outcome) = (own.replica, outcome.into());
        results.push((*node, v1::Comparison { from: None, replica, outcome, detail }));
    }
    results
}

//! Reads with bounded staleness at every replica, checked against their bound and their reported age (P9).
//!
//! A reader is beside its node, so it reaches a partitioned replica too. It bypasses the client library, which would
//! hide an old answer by asking another replica.
//!
//! Invariant: a revision that any voter has applied is committed, so an answer that claims a later time must have it.

use std::sync::Arc;
use std::time::Duration;

use rand::RngExt as _;
use rowlock_client::transport::Transport as _;
use rowlock_jepsen_checker::Violation;
use rowlock_jepsen_checker::analysis::Analysis;
use rowlock_proto::{EventId, NodeId, ShardId, v1};
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::nanos;
use super::network::ClientNet;
use super::world::World;

const CHECK: &str = "staleness";
const INTERVAL: Duration = Duration::from_millis(150);
const TIMEOUT_MS: u32 = 2_000;
/// Shorter than most faults. `None` accepts any age.
const BOUNDS_MS: [Option<u32>; 5] = [Some(0), Some(100), Some(400), Some(1_500), None];

/// A revision that was committed at or before `at`.
#[derive(Clone, Copy, Debug)]
pub struct Commit {
    pub shard: u32,
    pub revision: u64,
    pub at: Instant,
}

/// An answered read.
#[derive(Clone, Copy, Debug)]
pub struct Read {
    pub node: NodeId,
    pub shard: u32,
    pub revision: u64,
    pub sent: Instant,
    pub bound_ms: Option<u32>,
    pub age_ms: Option<u32>,
}

impl Read {
    /// Returns a violation if the answer is older than its bound or its age. `commits` are in order of time.
    pub fn check(&self, commits: &[Commit], start: Instant) -> Option<Violation> {
        let Self { node, shard, revision, sent, bound_ms, age_ms } = *self;
        let claimed_ms = bound_ms.into_iter().chain(age_ms).min()?;
        let missed = commits.iter().find(|it| it.shard == shard && it.revision > revision)?;
        // Rounded down, as the reported age is.
        let stale_ms = sent.saturating_duration_since(missed.at).as_millis();
        (stale_ms > u128::from(claimed_ms)).then(|| {
            let what = format!(
                "node {node}: shard {shard}: P9: a read with bound {bound_ms:?} and reported age {age_ms:?} ms got \
                 revision {revision}, but revision {} was committed {stale_ms} ms before it",
                missed.revision
            );
            Violation::new(CHECK, what)
                .at(nanos(sent.saturating_duration_since(start)))
                .with("first revision missed", &missed.revision)
                .with("committed by", &missed.at.saturating_duration_since(start))
        })
    }
}

/// Reads the shards of `events` at all nodes from `start` to `end`, and reports the first answer that was too old.
pub(super) async fn run(
    world: Arc<World>,
    events: Vec<(ShardId, EventId)>,
    start: Instant,
    end: Instant,
) -> Analysis {
    let (mut commits, mut pending) = (Vec::new(), JoinSet::new());
    while Instant::now() < end {
        for (shard, revision) in world.revisions() {
            commits.push(Commit { shard, revision, at: Instant::now() });
        }
        for beside in world.nodes() {
            for &(_, event) in &events {
                let bound_ms = BOUNDS_MS[world.random().random_range(0..BOUNDS_MS.len())];
                let net = ClientNet { world: Arc::clone(&world), beside };
                pending.spawn(read(net, event, bound_ms));
            }
        }
        tokio::time::sleep(INTERVAL).await;
    }
    let reads: Vec<Read> = pending.join_all().await.into_iter().flatten().collect();
    let mut found = Analysis::default();
    found.cases.count(CHECK, "reads", reads.len());
    found.violations.extend(reads.iter().find_map(|it| it.check(&commits, start)));
    found
}

async fn read(net: ClientNet, event: EventId, bound_ms: Option<u32>) -> Option<Read> {
    let get = v1::GetSeats { event: event.to_bytes().to_vec().into() };
    let kind = Some(v1::query::Kind::GetSeats(get));
    let body = Some(v1::call::Body::Query(v1::Query { stale: true, age_max_ms: bound_ms, kind }));
    let slot = event.slot().number().into();
    let call = v1::Call { id: 1, slot, timeout_ms: TIMEOUT_MS, trace: None, body };
    let (node, sent) = (net.beside, Instant::now());
    let addr = format!("node-{node}:1");
    let deadline = sent + Duration::from_millis(TIMEOUT_MS.into());
    // An answer that asks for a retry has no position.
    let at = net.call(&addr, call, deadline).await.ok()?.at?;
    Some(Read { node, shard: at.shard, revision: at.revision, sent, bound_ms, age_ms: at.age_ms })
}

//! Followers of the change feed: for each shard one that stays and, in runs that test the feed, one that comes and
//! goes.
//!
//! Owns: the record of what followers received, in `history.feed.jsonl`. Must not: check it.
//!
//! Invariant: followers stay until they have received the last revision, or their time is up.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use rand::RngExt as _;
use rand::rngs::StdRng;
use rowlock_client::types::{BookingState, ChangeKind, ShardId};
use rowlock_client::{Client, WatchError};
use rowlock_jepsen_checker::feed::Line;
use rowlock_raft_store::watch;
use sha2::{Digest as _, Sha256};
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::driver::WorkloadEnv;
use super::record::Record;

/// Most changes that a returning follower goes back.
pub const BACK_MAX: u64 = 300;
/// A follower that comes too late goes on this many changes after the oldest that is kept, which moves on meanwhile.
const LEEWAY: u64 = 500;
/// Length of stay of a follower that comes and goes.
const STAY_MS: std::ops::Range<u64> = 1_500..6_000;
/// Pause before a follower whose feed ended asks again.
const PAUSE: Duration = Duration::from_millis(100);
const DIGEST_BYTES: usize = 8;

/// Followers at work.
#[derive(Debug)]
pub struct Followers {
    out: Arc<Record>,
    tasks: JoinSet<()>,
    /// Last revision of each shard; empty until it is known.
    ends: watch::Sender<BTreeMap<u32, u64>>,
}

impl Followers {
    /// Starts one follower per shard, which stays: the feed has the outcome of requests that got no answer. With
    /// `back_max`, a second one at another node comes and goes, and returns up to so many changes further back.
    pub fn start(env: &WorkloadEnv, back_max: Option<u64>) -> std::io::Result<Self> {
        let out = Arc::new(env.record("feed")?);
        let kinds: &[bool] = if back_max.is_some() { &[false, true] } else { &[false] };
        let ends = watch::Sender::new(BTreeMap::new());
        let shards = env.client(0).shard_count();
        let mut tasks = JoinSet::new();
        let turns = env.clients.iter().cycle();
        let watchers = (0..shards).flat_map(|shard| kinds.iter().map(move |&kind| (shard, kind)));
        for (number, ((shard, leaves), client)) in (0..).zip(watchers.zip(turns)) {
            let follower = Follower {
                client: client.clone(),
                number,
                shard,
                leaves,
                back_max: back_max.unwrap_or(BACK_MAX),
                gone_to: None,
                random: env.random(number << 40),
                out: Arc::clone(&out),
                ends: ends.subscribe(),
            };
            tasks.spawn(follower.run());
        }
        Ok(Self { out, tasks, ends })
    }

    /// Waits until all followers have received the last revisions, for `limit` at most, and closes the record.
    pub async fn finish(
        mut self,
        ends: &BTreeMap<u32, u64>,
        limit: Duration,
    ) -> std::io::Result<Arc<Record>> {
        self.ends.send_replace(ends.clone());
        let all = async { while self.tasks.join_next().await.is_some() {} };
        // The checker reports followers that are still not there: their record ends early.
        let in_time = tokio::time::timeout(limit, all).await.is_ok();
        self.tasks.shutdown().await;
        tracing::debug!(in_time, "followers are done");
        self.out.close()?;
        Ok(self.out)
    }
}

/// Names a command within its request. New codes take one for each ticket, and a chargeback one for each order.
fn part(command: &str, change: &ChangeKind) -> String {
    match change {
        ChangeKind::TicketTransferred { booking, place, .. } => {
            format!("{command} {booking} {place}")
        }
        ChangeKind::Money { booking, .. } if command.ends_with("-chargeback") => {
            format!("{command} {booking}")
        }
        _ => command.to_owned(),
    }
}

/// Returns true if the change retires expired holds. Any command that meets one may do so.
fn expires(change: &ChangeKind) -> bool {
    let into = match change {
        ChangeKind::HoldsExpired(_) => return true,
        ChangeKind::SeatsReturned(returned) => returned.state,
        ChangeKind::PlacesChanged { state, .. } => *state,
        _ => return false,
    };
    into == BookingState::Expired
}

struct Follower {
    client: Client,
    number: u64,
    shard: u32,
    /// Comes and goes.
    leaves: bool,
    back_max: u64,
    /// Set if the next change was gone: the feed can be had from after this revision on.
    gone_to: Option<u64>,
    random: StdRng,
    out: Arc<Record>,
    ends: watch::Receiver<BTreeMap<u32, u64>>,
}

impl Follower {
    fn end(&self) -> Option<u64> {
        self.ends.borrow().get(&self.shard).copied()
    }

    async fn run(mut self) {
        let mut after = 0;
        for session in 0.. {
            let from = match self.gone_to.take() {
                Some(oldest) if self.leaves => oldest + LEEWAY,
                Some(oldest) => oldest,
                None if session == 0 => 0,
                None => after - self.back(after),
            };
            after = after.max(self.follow(session, from).await);
            if self.end().is_some_and(|end| after >= end) {
                return;
            }
        }
    }

    fn back(&mut self, after: u64) -> u64 {
        self.random.random_range(0..=after.min(self.back_max))
    }

    /// One session. Returns the last revision that was shown.
    async fn follow(&mut self, session: u64, from: u64) -> u64 {
        let mut feed = self.client.watch(ShardId(self.shard), from).with_encoded();
        let stay = Duration::from_millis(self.random.random_range(STAY_MS));
        let until = Instant::now() + stay;
        let mut last = from;
        loop {
            if self.end().is_some_and(|end| last >= end) || (self.leaves && Instant::now() >= until)
            {
                return last;
            }
            let next = tokio::select! {
                biased;
                next = feed.next() => next,
                // The last revision is known now, and may have been received already.
                changed = self.ends.changed() => {
                    if changed.is_err() { return last; }
                    continue;
                }
                () = tokio::time::sleep_until(until), if self.leaves => return last,
            };
            let batch = match next {
                Ok(batch) => batch,
                Err(error) => {
                    tracing::warn!(shard = self.shard, %error, "the feed ended");
                    if let WatchError::Compacted { oldest } = error {
                        self.gone_to = oldest;
                    }
                    tokio::time::sleep(PAUSE).await;
                    return last;
                }
            };
            for change in batch.changes {
                last = change.revision;
                let digest = Sha256::digest(change.encoded.as_deref().unwrap_or_default());
                self.out.write(&Line {
                    watcher: self.number,
                    session,
                    shard: self.shard,
                    after: from,
                    revision: change.revision,
                    index: change.index,
                    time_ms: change.time_ms,
                    expired: expires(&change.kind),
                    key: change.key.map(|key| key.to_string()),
                    part: part(&change.command, &change.kind),
                    digest: hex::encode(&digest[..DIGEST_BYTES]),
                });
            }
        }
    }
}

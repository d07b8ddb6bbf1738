//! Shares the leases of background work among the running API servers.
//!
//! Each server announces the consumers that it runs, and computes from all announcements which server is preferred for
//! each lease (`assignment`). A preferred server that finds its lease taken announces that it waits. The holder gives
//! the lease back only if its own roster prefers that server too.
//!
//! So a lease stays where it is if two rosters differ, or if the preferred server can't reach the shard. Without a
//! roster, a server takes every free lease.

pub mod assignment;
mod renewals;
pub(crate) mod standing;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use rowlock_client::consume::{Consumer, Handle, Job, LeaseStatus, Preference};
use rowlock_client::types::ShardId;
use rowlock_proto::v1;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use self::assignment::{Assignment, Assignments, Roster, assign};
use self::standing::Standing;
use crate::app::App;

/// An older roster is ignored: the server that it prefers may be gone.
const ROSTER_AGE_MAX: Duration = Duration::from_secs(10);
/// Keeps an announcement within the nodes' limit. Further shards are announced once these are handed over.
const AWAITED_SHARDS_MAX: usize = 64;
/// A larger fleet spaces out the reads that each server makes for itself, so that it makes no more than this many servers.
const FULL_RATE_SERVERS_MAX: u32 = 20;

/// Returns the factor by which a fleet of `servers` lengthens the interval of such reads.
pub(crate) const fn slowdown(servers: u32) -> u32 {
    servers.div_ceil(FULL_RATE_SERVERS_MAX)
}

/// This server's knowledge of the running API servers, and the leases that it competes for.
#[derive(Debug, Default)]
pub struct Fleet(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    view: Option<View>,
    /// The leases of this server's running loops, by the numbers of their [`Claim`]s.
    leases: BTreeMap<u64, OwnLease>,
    next_claim: u64,
    standings: BTreeMap<String, Standing>,
}

#[derive(Debug)]
struct View {
    roster: Arc<Roster>,
    assignments: Assignments,
    heard: Instant,
}

#[derive(Debug)]
struct OwnLease {
    consumer: String,
    shard: ShardId,
    status: LeaseStatus,
}

impl Fleet {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the number of running API servers as last heard, at least 1.
    pub fn size(&self) -> u32 {
        let listed = self.lock().view.as_ref().map_or(0, |view| view.roster.len());
        u32::try_from(listed).unwrap_or(u32::MAX).max(1)
    }

    /// Returns the interval of a read that every server makes, and that has the interval `usual` in a small fleet.
    pub(crate) fn poll_interval(&self, usual: Duration) -> Duration {
        usual * slowdown(self.size())
    }

    /// Returns true if this server holds the consumer's lease in `shard`.
    pub(crate) fn holds(&self, consumer: &str, shard: ShardId) -> bool {
        self.lock().leases.values().any(|lease| {
            lease.status == LeaseStatus::Holding
                && lease.shard == shard
                && lease.consumer == consumer
        })
    }

    /// Returns the consumers that this server has to announce.
    pub fn own_consumers(&self) -> Vec<v1::ApiServerConsumer> {
        let mut consumers: BTreeMap<String, v1::ApiServerConsumer> = BTreeMap::new();
        let state = self.lock();
        for OwnLease { consumer: name, shard, status } in state.leases.values() {
            let consumer = consumers.entry(name.clone()).or_default();
            consumer.name.clone_from(name);
            if state.standings.get(name).is_some_and(|standing| !standing.is_candidate()) {
                continue;
            }

            consumer.shards = consumer.shards.max(shard.0 + 1);

            let has_room = consumer.awaited_shards.len() < AWAITED_SHARDS_MAX;
            if *status == LeaseStatus::Waiting && has_room {
                consumer.awaited_shards.push(shard.0);
            }
        }
        consumers.into_values().collect()
    }

    /// Takes the roster that a node has just confirmed. This server has the name `own_name` in it.
    pub fn set_roster(&self, roster: Arc<Roster>, own_name: &str, shard_count: u32) {
        let heard = Instant::now();
        if let Some(view) = &mut self.lock().view
            && Arc::ptr_eq(&view.roster, &roster)
        {
            view.heard = heard;
            return;
        }

        let assignments = assign(&roster, own_name, shard_count);
        self.lock().view = Some(View { roster, assignments, heard });
    }

    /// Returns the assignment of a lease; `None` without a recent roster in which a server runs the consumer.
    pub fn assignment(&self, consumer: &str, shard: ShardId) -> Option<Assignment> {
        let state = self.lock();
        let view = state.view.as_ref().filter(|view| view.heard.elapsed() <= ROSTER_AGE_MAX)?;
        view.assignments.get(consumer)?.get(&shard).cloned()
    }
}

/// Follows `shard` as the named consumer, whenever this server holds its lease. Leases are shared out over the running
/// servers.
pub async fn consume<H: Handle>(
    app: &App,
    shard: ShardId,
    consumer: &Consumer,
    handler: &mut H,
    stop: &CancellationToken,
) {
    let claim = Claim::new(app, &consumer.name, shard);
    let (client, stop) = (&app.inventory, stop.cancelled());
    Box::pin(client.consume_with_preference(shard, consumer, &claim, handler, stop)).await;
}

/// Like [`consume`], for a job that does not follow the feed.
pub async fn run_job<J: Job>(
    app: &App,
    shard: ShardId,
    consumer: &Consumer,
    job: &mut J,
    stop: &CancellationToken,
) {
    let claim = Claim::new(app, &consumer.name, shard);
    Box::pin(app.inventory.run_leased(shard, consumer, &claim, job, stop.cancelled())).await;
}

/// Makes this server a candidate for one lease, until it is dropped.
struct Claim {
    app: App,
    number: u64,
    consumer: String,
    shard: ShardId,
}

impl Claim {
    fn new(app: &App, consumer: &str, shard: ShardId) -> Self {
        // The gauge starts at 0, so that a server without leases shows too.
        app.metrics.add_leases_held(consumer, 0);

        let mut state = app.fleet.lock();
        let number = state.next_claim;
        state.next_claim += 1;
        let lease = OwnLease { consumer: consumer.to_owned(), shard, status: LeaseStatus::Idle };
        state.leases.insert(number, lease);

        Self { app: app.clone(), number, consumer: consumer.to_owned(), shard }
    }

    fn assignment(&self) -> Option<Assignment> {
        self.app.fleet.assignment(&self.consumer, self.shard)
    }
}

impl Preference for Claim {
    fn rank(&self) -> Option<u32> {
        self.assignment().map(|assignment| assignment.rank)
    }

    fn is_awaited(&self) -> bool {
        self.assignment().is_some_and(|assignment| assignment.is_awaited)
            && self.app.fleet.standing(&self.consumer).hands_over()
    }

    fn renewal_time(&self, due: Instant, interval: Duration) -> Instant {
        renewals::align(due, interval)
    }

    fn report(&self, status: LeaseStatus) {
        let mut state = self.app.fleet.lock();
        let Some(lease) = state.leases.get_mut(&self.number) else { return };
        let before = std::mem::replace(&mut lease.status, status);

        if status != before {
            let held = |status: LeaseStatus| i64::from(status == LeaseStatus::Holding);
            self.app.metrics.add_leases_held(&self.consumer, held(status) - held(before));
        }
    }
}

impl Drop for Claim {
    fn drop(&mut self) {
        self.report(LeaseStatus::Idle);
        self.app.fleet.lock().leases.remove(&self.number);
    }
}

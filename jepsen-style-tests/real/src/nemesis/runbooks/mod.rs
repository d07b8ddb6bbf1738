//! Faults that end by a runbook of the manual, with the real `rowctl`, which is killed at drawn steps and run again.
//!
//! Owns: the steps, and the record `history.recovery.jsonl`. Must not: mend anything in a way that an operator can't.
//!
//! Invariants:
//! - A command of a runbook that fails is a finding, unless the manual says to repeat it.
//! - A second fault is counted only if it struck while the runbook's command was running.

pub mod lost_majority;
pub(super) mod lost_writes;
pub(super) mod lost_zone;
pub(super) mod renewal;
pub(super) mod repair;
pub(super) mod take_over;

use std::collections::BTreeSet;
use std::io;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use rowlock_client::Client;
use rowlock_client::tls::Files;
use rowlock_client::types::BookingState;
use rowlock_jepsen_base::history::faults::{Fault, Kind};
use rowlock_jepsen_base::history::recorder::{Clock, Recorder};
use rowlock_jepsen_base::sync::lock;
use rowlock_jepsen_checker::recovery::{self, Line};
use rowlock_jepsen_workload::retry::{PAUSE, insist};
use rowlock_jepsen_workload::{pay, stage};
use rowlock_proto::{BookingId, EventId, RequestKey, ShardId, UserId};
use serde_json::Value;
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep};

use super::Error;
use crate::admin;
use crate::api_tier::ApiTier;
use crate::recovery::tool::{Exit, Rowctl, Running};
use crate::supervisor::{Cluster, Layout};

/// Start of the name of the next cluster's folder, within that of the one before.
pub const SUCCESSOR: &str = "successor-";
/// Longest time for one step, even on a slow and busy machine.
const STEP_MAX: Duration = Duration::from_secs(120);
/// A command is killed within this time after it has announced a step.
const KILL_DELAY_MS: u64 = 80;
/// Time for which a node stays down after a second fault.
const DOWN_MS: Range<u64> = 100..2_000;
/// No hold ends before its payment, however long that is repeated.
const HOLD_TTL_MS: u64 = 600_000;

/// The parts of a run that an operator deals with, besides the nodes.
#[derive(Debug)]
pub struct Site {
    pub api_tier: Option<Arc<ApiTier>>,
    /// True if the updaters of users' lists die all the time, so that no seal can wait for them.
    pub lists_lag: bool,
    /// Held while backups need the cluster.
    pub backup_turn: Arc<Mutex<()>>,
    pub record: Recorder<Line>,
    /// The kinds of fault that are to come during others.
    pub accompanying: Vec<Kind>,
    second_faults: std::sync::Mutex<Vec<Fault>>,
    /// The workloads' clients, and their certificates.
    clients: Vec<Client>,
    files: Option<Files>,
}

impl Site {
    pub fn new(
        cluster: &Cluster,
        clients: Vec<Client>,
        history: &Path,
        clock: Clock,
    ) -> io::Result<Self> {
        let record = Recorder::create(&recovery::path_of(history), clock)?;
        let files = cluster.credentials().api_files();
        Ok(Self {
            api_tier: None,
            lists_lag: false,
            backup_turn: Arc::default(),
            record,
            accompanying: Vec::new(),
            second_faults: std::sync::Mutex::default(),
            clients,
            files,
        })
    }

    /// Returns the second faults that have struck since the last call.
    pub(super) fn take_second_faults(&self) -> Vec<Fault> {
        std::mem::take(&mut *lock(&self.second_faults))
    }
}

/// Follows one runbook.
struct Operator<'a> {
    site: &'a Site,
    random: StdRng,
}

fn found(error: impl ToString) -> Error {
    Error::Found(error.to_string())
}

fn succeeded(exit: io::Result<Exit>) -> Result<Value, Error> {
    exit.and_then(Exit::ok).map_err(found)
}

impl<'a> Operator<'a> {
    fn new(site: &'a Site, seed: u64) -> Self {
        Self { site, random: StdRng::seed_from_u64(seed) }
    }

    /// Kills a command just after it has announced one of `steps`. Returns its result if it ended before that.
    async fn kill_at(&mut self, mut running: Running, steps: &[&str]) -> io::Result<Option<Exit>> {
        let step = steps.choose(&mut self.random).copied().unwrap_or_default();
        let delay = Duration::from_millis(self.random.random_range(0..KILL_DELAY_MS));
        running.says(step, 2 * STEP_MAX).await;
        sleep(delay).await;
        if running.has_ended() {
            return running.ended(STEP_MAX).await.map(Some);
        }
        running.kill().await;
        Ok(None)
    }

    /// Waits until just after a command has announced any of `steps`. Returns true if it still runs then.
    async fn reaches(&mut self, running: &mut Running, steps: &[&str]) -> bool {
        let delay = Duration::from_millis(self.random.random_range(0..KILL_DELAY_MS));
        let has_announced = running.says_any(steps, 2 * STEP_MAX).await;
        sleep(delay).await;
        has_announced && !running.has_ended()
    }

    /// Kills a node as a second fault, and starts it again after a while. `target` describes the node and the moment.
    async fn strike(
        &mut self,
        cluster: &mut Cluster,
        node: u64,
        kind: Kind,
        target: String,
    ) -> Result<(), Error> {
        // Killing would hide that a node has ended by itself.
        if let Some(finding) = cluster.crashed().pop() {
            return Err(Error::Found(finding));
        }

        let clock = self.site.record.clock();
        let start_ns = clock.now_ns();
        let down_for = Duration::from_millis(self.random.random_range(DOWN_MS));
        cluster.kill(node).await?;
        sleep(down_for).await;
        cluster.restart(node)?;

        let end_ns = clock.now_ns();
        tracing::info!(%kind, target, start_ns, end_ns, "fault healed");
        lock(&self.site.second_faults).push(Fault { kind, target, start_ns, end_ns });
        Ok(())
    }

    /// Kills a command early, and then at one of `steps`: a command that waits reaches them too late for a timer.
    async fn interrupt(
        &mut self,
        rowctl: &Rowctl,
        args: &[&str],
        steps: &[&str],
    ) -> io::Result<Option<Exit>> {
        match rowctl.interrupt(args, &mut self.random).await? {
            None if !steps.is_empty() => self.kill_at(rowctl.spawn(args)?, steps).await,
            exit => Ok(exit),
        }
    }

    /// Interrupts a command, and then runs it to its end, which must be a success.
    async fn run(
        &mut self,
        rowctl: &Rowctl,
        args: &[&str],
        steps: &[&str],
    ) -> Result<Value, Error> {
        match self.interrupt(rowctl, args, steps).await.transpose() {
            Some(exit) => succeeded(exit),
            None => succeeded(rowctl.run(args).await),
        }
    }

    /// Starts empty nodes with a CA of their own, and waits until they answer.
    async fn start_successor(&mut self, old: &Cluster) -> Result<Cluster, Error> {
        let seed: u64 = self.random.random();
        let data = old.layout().data.join(format!("{SUCCESSOR}{seed:x}"));
        let layout =
            Layout { data, bootstrap: false, images: false, clocks: false, ..old.layout().clone() };
        let new = Cluster::start(layout, seed).await?;
        admin::settled(&new.direct_addresses(), 0, STEP_MAX).await.map_err(found)?;
        Ok(new)
    }

    /// Returns the id for a new event in each shard.
    fn events(&mut self, client: &Client) -> Vec<EventId> {
        let id_in = |shard| stage::id_in(client, ShardId(shard), || self.random.random());
        (0..client.shard_count()).map(id_in).collect()
    }

    /// Records whether each shard sells to the workloads' clients.
    async fn expect_sales(&mut self, when: &str) {
        let site = self.site;
        let client = site.clients.choose(&mut self.random).expect("a cluster has nodes");
        self.expect_sales_to(client, when).await;
    }

    async fn expect_sales_to(&mut self, client: &Client, when: &str) {
        let sales = self.events(client).into_iter().map(|event| async move {
            open(client, event, 1).await?;
            buy(client, event, 0).await
        });
        for (shard, sale) in (0..).zip(join_all(sales).await) {
            let (when, error) = (when.to_owned(), sale.err().map(|error| error.to_string()));
            self.site.record.append(|at_ns| Line::Sale { shard, at_ns, when, error });
        }
    }
}

/// Returns the node that leads most shards, apart from `spared`.
async fn busiest_leader(cluster: &Cluster, spared: Option<u64>) -> Result<u64, Error> {
    let mut leaders = admin::leaders(&cluster.direct_addresses()).await;
    leaders.retain(|&node, _| Some(node) != spared);

    let busiest = leaders.into_iter().max_by_key(|(_, shards)| shards.len());
    busiest.map(|(node, _)| node).ok_or_else(|| Error::Tool("no node answers".to_owned()))
}

async fn open(client: &Client, event: EventId, seats: u32) -> Result<(), rowlock_client::Error> {
    stage::publish_with_ttl(client, &stage::plain_map(seats), HOLD_TTL_MS, event.0).await.map(drop)
}

/// Holds a seat and pays for it, with repeats.
async fn buy(
    client: &Client,
    event: EventId,
    seat: u32,
) -> Result<BookingId, rowlock_client::Error> {
    buy_as(client, event, seat, UserId(event.0 ^ (u128::from(seat + 1) << 64))).await
}

/// The same for a user who buys nothing else.
async fn buy_as(
    client: &Client,
    event: EventId,
    seat: u32,
    user: UserId,
) -> Result<BookingId, rowlock_client::Error> {
    let (key, seats) = (RequestKey(user.0), [seat]);
    let deadline = Instant::now() + STEP_MAX;
    let held = insist(deadline, || client.hold(event, &seats, user, key)).await?.value;
    insist(deadline, || pay::buy_or_find(client, &held, user, key)).await?;
    Ok(held.id)
}

/// Returns the paid bookings of an event.
async fn paid(client: &Client, event: EventId) -> Result<BTreeSet<String>, Error> {
    let all = insist(Instant::now() + STEP_MAX, || client.all_bookings(event)).await;
    let all = all.map_err(|error| found(format!("read the bookings of event {event}: {error}")))?;
    let paid = all.iter().filter(|it| it.state == BookingState::Confirmed);
    Ok(paid.map(|it| it.id.to_string()).collect())
}

/// Returns false if the condition does not come true in time.
async fn eventually(condition: impl AsyncFn() -> bool) -> bool {
    let deadline = Instant::now() + STEP_MAX;
    while !condition().await {
        if Instant::now() >= deadline {
            return false;
        }
        sleep(PAUSE).await;
    }
    true
}

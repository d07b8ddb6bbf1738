//! The driver of all workloads besides the carts, on real and simulated clusters.
//!
//! Owns: a workload's callers, their pace, its events, its follower of the feed, and its end. Must not: know what is
//! asked, or check it.
//!
//! Invariants:
//! - The order of random draws, spawns and waits is part of a simulated run. Changing it changes what every seed does.
//! - Followers stay until they have received the last revision, or their time is up.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use futures_util::future::BoxFuture;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use rowlock_client::types::{Change, ShardId};
use rowlock_client::{Answered, Client, Error, WatchError};
use rowlock_jepsen_base::history::recorder::{Clock, Recorder};
use rowlock_jepsen_base::sync::lock;
use rowlock_jepsen_checker::record::{Line, Seen, path_of};
use rowlock_proto::backup::restores;
use rowlock_proto::{EventId, RequestKey};
use serde::Serialize;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::record::Record;
use super::shop::Shop;
use super::stage;
use super::web::Web;

/// Revision that stands for an end that is not known yet.
const OPEN_END: u64 = u64::MAX;

/// Why a workload could not begin or end.
#[derive(Debug, thiserror::Error)]
pub enum Failed {
    #[error("write a workload's record")]
    Io(#[from] std::io::Error),
    #[error("request to the cluster failed: {0}")]
    Client(#[from] Error),
    /// No replica has the changes that a follower needs next: each has installed a snapshot since.
    #[error("the change feed was compacted before it was read")]
    FeedGone,
    #[error("{0}")]
    Other(String),
}

/// Everything that a workload is started with.
#[derive(Clone, Debug)]
pub struct WorkloadEnv {
    /// One per node, which connects to that node first. Never empty.
    pub clients: Vec<Client>,
    pub seed: u64,
    pub clock: Clock,
    /// Callers stop at this time.
    pub until: Duration,
    /// Path of the history. Records are written beside it, or kept in memory if there is none.
    pub history: Option<PathBuf>,
    /// API servers, if some callers are to use them.
    pub web: Option<Arc<Web>>,
}

impl WorkloadEnv {
    pub fn record(&self, name: &str) -> std::io::Result<Record> {
        self.recorder(name).map(Record::new)
    }

    /// Like [`Self::record`], for lines that all have one type.
    pub fn recorder<T: Serialize + Clone>(&self, name: &str) -> std::io::Result<Recorder<T>> {
        match &self.history {
            Some(history) => Recorder::create(&path_of(history, name), self.clock),
            None => Ok(Recorder::in_memory(self.clock)),
        }
    }

    /// Returns random numbers of the run's seed. Each use needs its own `salt`, or its ids would repeat another's.
    pub fn random(&self, salt: u64) -> StdRng {
        StdRng::seed_from_u64(self.seed ^ salt)
    }

    /// Returns the client of the caller with this number.
    pub fn client(&self, number: usize) -> &Client {
        &self.clients[number % self.clients.len()]
    }

    pub fn any_client(&self, random: &mut StdRng) -> Client {
        self.clients.choose(random).expect("a cluster has nodes").clone()
    }

    /// Returns the time after which no new request starts.
    pub fn end(&self) -> Instant {
        self.clock.at(self.until)
    }
}

/// What the callers of one workload share. Each workload has its own type `S`, and adds its methods for it.
#[derive(Debug)]
pub struct Shared<S> {
    pub env: WorkloadEnv,
    pub record: Arc<Record>,
    pub events: Events,
    pub state: S,
    followed: OnceLock<ShardId>,
}

impl<S> Shared<S> {
    /// Returns the id for a new event in the followed shard. Its changes are recorded from now on.
    pub(crate) fn announce(&self, random: &mut StdRng) -> EventId {
        let shard = *self.followed.get().expect("the workload follows a shard");
        let event = stage::id_in(self.env.client(0), shard, || random.random());
        lock(&self.events.known).insert(event);
        event
    }
}

/// Pause between a caller's steps.
#[derive(Debug, Clone)]
pub enum Pace {
    /// A random number of milliseconds, before or after each step.
    Before(Range<u64>),
    After(Range<u64>),
    /// This long on average, after each step.
    Around(Duration),
}

/// One caller, who takes one step at a time. `L` is the state that it does not share.
#[derive(Debug)]
pub struct Caller<S, L = ()> {
    pub shared: Arc<Shared<S>>,
    pub local: L,
    /// Opens events and makes payments, also for callers over HTTP.
    pub client: Client,
    pub(super) shop: Shop,
    pub random: StdRng,
}

impl<S, L> Caller<S, L> {
    pub fn is_over(&self) -> bool {
        Instant::now() >= self.shared.env.end()
    }

    pub fn key(&mut self) -> RequestKey {
        RequestKey(self.random.random())
    }

    /// Returns a new name, for a user or an idempotency key.
    pub fn name(&mut self) -> String {
        format!("{:032x}", self.random.random::<u128>())
    }

    /// Pauses for a random time of `ms`.
    pub async fn rest(&mut self, ms: Range<u64>) {
        tokio::time::sleep(Duration::from_millis(self.random.random_range(ms))).await;
    }

    /// Like [`Record::call`], for a request to the caller's shop.
    pub async fn call<A: Serialize, T: Serialize, V>(
        &self,
        event: EventId,
        ask: A,
        answer: impl Future<Output = Result<Answered<V>, Error>>,
        shows: impl FnOnce(&V) -> T,
    ) -> Result<V, Error> {
        self.shared.record.call_by(self.shop.way(), event, ask, answer, shows).await
    }

    /// Takes steps until the time is over. Faults make many steps fail; the checkers judge the record.
    pub async fn run<R: Debug>(mut self, pace: Pace, step: impl Fn(&mut Self) -> BoxFuture<'_, R>) {
        while !self.is_over() {
            if let Pace::Before(ms) = &pace {
                self.rest(ms.clone()).await;
            }
            let outcome = step(&mut self).await;
            tracing::trace!(?outcome, "caller finished a step");
            match &pace {
                Pace::Before(_) => {}
                Pace::After(ms) => self.rest(ms.clone()).await,
                Pace::Around(mean) => {
                    tokio::time::sleep(mean.mul_f64(self.random.random_range(0.2..1.8))).await;
                }
            }
        }
    }
}

/// A workload that is being started.
#[expect(missing_debug_implementations, reason = "its record shows what it did")]
pub struct Driver<S> {
    pub shared: Arc<Shared<S>>,
    pub random: StdRng,
    pub callers: JoinSet<()>,
    follower: Option<Follower>,
}

impl<S: Send + Sync + 'static> Driver<S> {
    pub fn new(env: &WorkloadEnv, record: Record, salt: u64, state: S) -> Self {
        let shared = Arc::new(Shared {
            env: env.clone(),
            record: Arc::new(record),
            events: Events::default(),
            state,
            followed: OnceLock::new(),
        });
        Self { shared, random: env.random(salt), callers: JoinSet::new(), follower: None }
    }

    /// Follows a random shard with a random client, which it returns. `pick` returns what to record of a change, and for
    /// which event.
    pub(crate) fn follow<C: Serialize + Send + 'static>(
        &mut self,
        pick: impl Fn(&Change) -> Vec<(EventId, C)> + Send + Sync + 'static,
    ) -> Client {
        let client = self.shared.env.any_client(&mut self.random);
        let any_shard = || ShardId(self.random.random_range(0..client.shard_count()));
        let shard = *self.shared.followed.get_or_init(any_shard);
        let end = watch::Sender::new(OPEN_END);
        let mut task = JoinSet::new();
        task.spawn(follow(client.clone(), shard, Arc::clone(&self.shared), pick, end.subscribe()));
        self.follower = Some(Follower { shard, end, task });
        client
    }

    /// Makes a caller. Its number decides its node, and whether it uses HTTP.
    pub fn caller<L>(&mut self, number: usize, local: L) -> Caller<S, L> {
        let client = self.shared.env.client(number).clone();
        let shop = Shop::of(number, &client, self.shared.env.web.as_ref());
        let random = StdRng::seed_from_u64(self.random.random());
        Caller { shared: Arc::clone(&self.shared), local, client, shop, random }
    }

    /// Starts `count` callers, who repeat `step`.
    pub fn spawn<R: Debug + Send + 'static>(
        &mut self,
        count: usize,
        pace: &Pace,
        step: fn(&mut Caller<S>) -> BoxFuture<'_, R>,
    ) {
        for number in 0..count {
            let caller = self.caller(number, ());
            self.callers.spawn(caller.run(pace.clone(), step));
        }
    }

    /// Returns the running workload. `read` reads its final state after all callers have finished, by a deadline.
    pub fn ending_with<F: Future<Output = Result<(), Failed>> + Send + 'static>(
        self,
        read: impl FnOnce(Arc<Shared<S>>, Client, Instant) -> F + Send + 'static,
    ) -> RunningWorkload {
        let Self { shared, callers, follower, .. } = self;
        let record = Arc::clone(&shared.record);
        let last: Last = Box::new(move |client, deadline| Box::pin(read(shared, client, deadline)));
        RunningWorkload { record, callers, follower, last: Some(last) }
    }
}

/// Events that are opened one after the other.
#[derive(Debug, Default)]
pub struct Events {
    /// Includes events that are about to be opened: the feed has them first.
    known: Mutex<BTreeSet<EventId>>,
    all: Mutex<Vec<EventId>>,
    /// Uses of the last event.
    used: AtomicU32,
}

impl Events {
    pub fn all(&self) -> Vec<EventId> {
        lock(&self.all).clone()
    }

    pub fn last(&self) -> Option<EventId> {
        lock(&self.all).last().copied()
    }

    pub fn add(&self, event: EventId) {
        lock(&self.all).push(event);
        self.renew();
    }

    pub fn use_up(&self, by: u32) {
        self.used.fetch_add(by, Ordering::Relaxed);
    }

    /// Resets the uses of the last event, which can be used further.
    pub fn renew(&self) {
        self.used.store(0, Ordering::Relaxed);
    }

    /// Returns true to one caller only, once the last event has had `enough` uses: this caller opens the next event.
    pub fn is_used_up(&self, enough: u32) -> bool {
        let full = |used: u32| (used >= enough).then_some(0);
        self.used.fetch_update(Ordering::Relaxed, Ordering::Relaxed, full).is_ok()
    }
}

type Last = Box<dyn FnOnce(Client, Instant) -> BoxFuture<'static, Result<(), Failed>> + Send>;

/// A running workload.
pub struct RunningWorkload {
    record: Arc<Record>,
    callers: JoinSet<()>,
    follower: Option<Follower>,
    last: Option<Last>,
}

impl Debug for RunningWorkload {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("RunningWorkload").finish_non_exhaustive()
    }
}

impl RunningWorkload {
    /// Waits until all callers have gone.
    pub async fn leave(&mut self) -> Result<(), tokio::task::JoinError> {
        while let Some(ended) = self.callers.join_next().await {
            ended?;
        }
        Ok(())
    }

    pub async fn read_last(&mut self, client: &Client, deadline: Instant) -> Result<(), Failed> {
        match self.last.take() {
            Some(last) => last(client.clone(), deadline).await,
            None => Ok(()),
        }
    }

    /// Waits until the follower has received the last revisions, for `limit` at most, and closes the record.
    pub async fn close(
        self,
        ends: &BTreeMap<u32, u64>,
        limit: Duration,
    ) -> Result<Arc<Record>, Failed> {
        if let Some(follower) = self.follower {
            follower.finish(ends, limit).await?;
        }
        self.record.close()?;
        Ok(self.record)
    }
}

/// Follows one shard, and records the changes that concern a workload.
struct Follower {
    shard: ShardId,
    end: watch::Sender<u64>,
    task: JoinSet<Result<(), Failed>>,
}

impl Follower {
    async fn finish(mut self, ends: &BTreeMap<u32, u64>, limit: Duration) -> Result<(), Failed> {
        let shard = self.shard.0;
        let end = ends.get(&shard);
        let end = end.ok_or_else(|| {
            Failed::Other(format!("the last revision of shard {shard} is unknown"))
        })?;
        self.end.send_replace(*end);
        let followed = match tokio::time::timeout(limit, self.task.join_next()).await {
            Ok(Some(Ok(followed))) => followed,
            Ok(Some(Err(error))) => Err(Failed::Other(error.to_string())),
            Ok(None) => Ok(()),
            Err(_) => Err(Failed::Other(format!("did not reach revision {end} within {limit:?}"))),
        };
        followed.map_err(|error| match error {
            Failed::FeedGone => error,
            error => Failed::Other(format!("following shard {shard}: {error}")),
        })
    }
}

async fn follow<S, C: Serialize>(
    client: Client,
    shard: ShardId,
    shared: Arc<Shared<S>>,
    pick: impl Fn(&Change) -> Vec<(EventId, C)>,
    mut end: watch::Receiver<u64>,
) -> Result<(), Failed> {
    let mut feed = client.watch(shard, 0);
    while feed.after() < *end.borrow() {
        let batch = tokio::select! {
            biased;
            batch = feed.next() => batch,
            // The last revision is known now, and may have been received already.
            changed = end.changed() => {
                changed.map_err(|error| Failed::Other(error.to_string()))?;
                continue;
            }
        };
        let batch = match batch {
            Ok(batch) => batch,
            // The feed continues in a cluster that has taken over.
            Err(WatchError::Compacted { oldest: Some(oldest) })
                if restores(oldest) > restores(feed.after()) =>
            {
                feed = client.watch(shard, oldest);
                continue;
            }
            Err(WatchError::Compacted { .. }) => return Err(Failed::FeedGone),
            Err(error) => return Err(Failed::Other(error.to_string())),
        };
        for change in batch.changes {
            let (index, time_ms) = (change.index, change.time_ms);
            for (event, change) in pick(&change) {
                if lock(&shared.events.known).contains(&event) {
                    let seen = Seen { of: event.to_string(), index, time_ms, change };
                    shared.record.write(&Line::<(), (), C>::Seen(seen));
                }
            }
        }
    }
    Ok(())
}

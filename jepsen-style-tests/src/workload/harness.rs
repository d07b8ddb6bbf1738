//! Common parts of the workloads besides the carts: callers on events that are opened one after the other, a record
//! that all of them write to, and a follower of the feed.
//!
//! Owns: starting and ending callers and followers, and writing records. Must not: know what is asked, or check it.
//!
//! Invariants:
//! - A call is recorded with its start and end; failed writes are reported at the end.
//! - Followers stay until they have received the last revision, or their time is up.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::fs::File;
use std::future::Future;
use std::io::{BufWriter, Write as _};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use futures_util::future::BoxFuture;
use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rowlock_client::types::{Change, ShardId};
use rowlock_client::{Answered, Client, Error, WatchError};
use rowlock_proto::EventId;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::checker::deadline::Way;
use crate::checker::record::{Call, End, Line, Seen, path_of};
use crate::faults::Fault;
use crate::history::Position;
use crate::recorder::Clock;

/// Pause before a request without an answer, or a feed that ended, is tried again.
pub const PAUSE: Duration = Duration::from_millis(50);
/// Revision that stands for an end that is not known yet.
const OPEN_END: u64 = u64::MAX;

/// Why a workload could not begin or end.
#[derive(Debug, thiserror::Error)]
pub enum Failed {
    #[error("record of a workload")]
    Io(#[from] std::io::Error),
    #[error("the cluster: {0}")]
    Client(#[from] Error),
    /// No replica has the changes that a follower needs next: each has installed a snapshot since.
    #[error("a change feed was gone before it was followed")]
    FeedGone,
    #[error("{0}")]
    Other(String),
}

/// Everything that a workload is started with.
#[derive(Clone, Debug)]
pub struct WorkloadEnv {
    /// One per node, which connects to that node first.
    pub clients: Vec<Client>,
    pub seed: u64,
    pub clock: Clock,
    /// Callers stop at this time.
    pub until: Duration,
    /// Path of the history. Records are written beside it.
    pub history: PathBuf,
    /// Addresses at which clients dial the nodes.
    pub endpoints: Vec<String>,
    /// True if nodes keep all of the change feed for as long as the run is.
    pub keeps_feed: bool,
    /// True if API servers are to be killed; `faults` records it.
    pub kill_apis: bool,
    /// The program that API servers begin with, if it is not today's.
    pub api_program: Option<PathBuf>,
    pub faults: Arc<Mutex<Vec<Fault>>>,
}

impl WorkloadEnv {
    pub fn record(&self, name: &str) -> std::io::Result<Arc<Record>> {
        Ok(Arc::new(Record::create(&path_of(&self.history, name), self.clock)?))
    }

    /// Returns a random client, and a random shard for the workload.
    pub fn somewhere(&self, random: &mut StdRng) -> Result<(&Client, ShardId), Failed> {
        let client = self.clients.choose(random);
        let client = client.ok_or_else(|| Failed::Other("there is no node".to_owned()))?;
        Ok((client, ShardId(random.random_range(0..client.shard_count()))))
    }
}

/// Pauses a caller between two actions, for a random time of `ms`.
pub async fn rest(random: &mut StdRng, ms: Range<u64>) {
    tokio::time::sleep(Duration::from_millis(random.random_range(ms))).await;
}

#[derive(Debug)]
enum Sheet {
    File(BufWriter<File>),
    Memory(Vec<u8>),
}

/// Record that many write to, one JSON object a line: a file, or memory.
#[derive(Debug)]
pub struct Record {
    clock: Clock,
    out: Mutex<(Sheet, Option<std::io::Error>)>,
}

impl Record {
    pub fn create(path: &Path, clock: Clock) -> std::io::Result<Self> {
        let file = BufWriter::new(File::create(path)?);
        Ok(Self { clock, out: Mutex::new((Sheet::File(file), None)) })
    }

    pub fn in_memory(clock: Clock) -> Self {
        Self { clock, out: Mutex::new((Sheet::Memory(Vec::new()), None)) }
    }

    pub fn clock(&self) -> Clock {
        self.clock
    }

    pub fn write(&self, line: &impl Serialize) {
        let text = serde_json::to_vec(line).map_err(std::io::Error::from);
        let mut out = self.out.lock().unwrap_or_else(PoisonError::into_inner);
        let written = text.and_then(|mut text| {
            text.push(b'\n');
            match &mut out.0 {
                Sheet::File(file) => file.write_all(&text),
                Sheet::Memory(lines) => lines.write_all(&text),
            }
        });
        if let Err(error) = written {
            out.1.get_or_insert(error);
        }
    }

    /// Returns the lines that were kept in memory.
    pub fn lines<T: DeserializeOwned>(&self) -> std::io::Result<Vec<T>> {
        match &self.out.lock().unwrap_or_else(PoisonError::into_inner).0 {
            Sheet::File(_) => Ok(Vec::new()),
            Sheet::Memory(lines) => {
                let lines = serde_json::Deserializer::from_slice(lines).into_iter();
                Ok(lines.collect::<Result<_, _>>()?)
            }
        }
    }

    /// Closes the record. Fails if any line could not be written.
    pub fn close(&self) -> std::io::Result<()> {
        let mut out = self.out.lock().unwrap_or_else(PoisonError::into_inner);
        match (out.1.take(), &mut out.0) {
            (Some(error), _) => Err(error),
            (None, Sheet::File(file)) => file.flush(),
            (None, Sheet::Memory(_)) => Ok(()),
        }
    }

    /// Waits for the cluster's answer, records what `shows` extracts from it, and returns it.
    pub fn call<A: Serialize, T: Serialize, V>(
        &self,
        of: impl Display,
        ask: A,
        answer: impl Future<Output = Result<Answered<V>, Error>>,
        shows: impl FnOnce(&V) -> T,
    ) -> impl Future<Output = Result<V, Error>> {
        self.call_by(Way::Cluster, of, ask, answer, shows)
    }

    /// Like [`Self::call`], for a request that was sent by `way`.
    pub async fn call_by<A: Serialize, T: Serialize, V>(
        &self,
        way: Way,
        of: impl Display,
        ask: A,
        answer: impl Future<Output = Result<Answered<V>, Error>>,
        shows: impl FnOnce(&V) -> T,
    ) -> Result<V, Error> {
        let start_ns = self.clock.now_ns();
        let answer = answer.await;
        let end = match &answer {
            Ok(answered) => End::Done(shows(&answered.value)),
            Err(Error::Refused(refusal)) => End::Refused(refusal.code.as_str().to_owned()),
            Err(Error::Unavailable { .. }) => End::Undecided,
            Err(Error::Unknown) => End::Unknown,
        };
        let end_ns = self.clock.now_ns();
        let at = place_of(&answer);
        let call = Call { of: of.to_string(), ask, end, start_ns, end_ns, at, way };
        self.write(&Line::<A, T, ()>::Call(call));
        answer.map(|answered| answered.value)
    }
}

/// Returns the position of an answer in its shard's history, if it decided anything.
pub fn place_of<T>(answer: &Result<Answered<T>, Error>) -> Option<Position> {
    match answer {
        Ok(answered) => Some(answered.at.into()),
        Err(Error::Refused(refusal)) => refusal.at.as_deref().map(|at| Position::from(*at)),
        Err(Error::Unavailable { .. } | Error::Unknown) => None,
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
    pub fn announce(&self, event: EventId) {
        self.known.lock().unwrap_or_else(PoisonError::into_inner).insert(event);
    }

    pub fn knows(&self, event: EventId) -> bool {
        self.known.lock().unwrap_or_else(PoisonError::into_inner).contains(&event)
    }

    pub fn all(&self) -> Vec<EventId> {
        self.all.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub fn last(&self) -> Option<EventId> {
        self.all.lock().unwrap_or_else(PoisonError::into_inner).last().copied()
    }

    pub fn add(&self, event: EventId) {
        self.all.lock().unwrap_or_else(PoisonError::into_inner).push(event);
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

/// Reads the final state after all callers have finished, by a deadline.
pub type Last = Box<dyn FnOnce(Client, Instant) -> BoxFuture<'static, Result<(), Failed>> + Send>;

/// Boxed.
pub fn last<F>(read: impl FnOnce(Client, Instant) -> F + Send + 'static) -> Last
where
    F: Future<Output = Result<(), Failed>> + Send + 'static,
{
    Box::new(move |client, deadline| -> BoxFuture<'static, _> { Box::pin(read(client, deadline)) })
}

/// A running workload.
pub struct RunningWorkload {
    /// `None` if the workload writes a record in another format.
    pub record: Option<Arc<Record>>,
    pub callers: JoinSet<()>,
    pub follower: Option<Follower>,
    pub last: Option<Last>,
}

impl std::fmt::Debug for RunningWorkload {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Party").field("record", &self.record).finish_non_exhaustive()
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
    pub async fn close(self, ends: &BTreeMap<u32, u64>, limit: Duration) -> Result<(), Failed> {
        if let Some(follower) = self.follower {
            follower.finish(ends, limit).await?;
        }
        Ok(self.record.map_or(Ok(()), |record| record.close())?)
    }
}

/// Follows one shard, and records the changes that concern a workload.
#[derive(Debug)]
pub struct Follower {
    shard: ShardId,
    end: watch::Sender<u64>,
    task: JoinSet<Result<(), Failed>>,
}

impl Follower {
    /// `pick` returns what to record of a change, and for which event.
    pub fn start<C: Serialize + Send + Sync + 'static>(
        client: &Client,
        shard: ShardId,
        record: &Arc<Record>,
        pick: impl Fn(&Change) -> Vec<(EventId, C)> + Send + Sync + 'static,
    ) -> Self {
        let end = watch::Sender::new(OPEN_END);
        let mut task = JoinSet::new();
        task.spawn(follow(client.clone(), shard, Arc::clone(record), pick, end.subscribe()));
        Self { shard, end, task }
    }

    async fn finish(mut self, ends: &BTreeMap<u32, u64>, limit: Duration) -> Result<(), Failed> {
        let shard = self.shard.0;
        let end = ends.get(&shard);
        let end = end.ok_or_else(|| Failed::Other(format!("no end of shard {shard} is known")))?;
        self.end.send_replace(*end);
        let followed = match tokio::time::timeout(limit, self.task.join_next()).await {
            Ok(Some(Ok(followed))) => followed,
            Ok(Some(Err(error))) => Err(Failed::Other(error.to_string())),
            Ok(None) => Ok(()),
            Err(_) => Err(Failed::Other(format!("not at revision {end} within {limit:?}"))),
        };
        followed.map_err(|error| match error {
            Failed::FeedGone => error,
            error => Failed::Other(format!("following shard {shard}: {error}")),
        })
    }
}

async fn follow<C: Serialize>(
    client: Client,
    shard: ShardId,
    record: Arc<Record>,
    pick: impl Fn(&Change) -> Vec<(EventId, C)>,
    mut end: watch::Receiver<u64>,
) -> Result<(), Failed> {
    let mut feed = client.watch(shard, 0);
    while feed.after() < *end.borrow() {
        let batch = tokio::select! {
            biased;
            batch = feed.next() => batch.map_err(|error| match error {
                WatchError::Compacted { .. } => Failed::FeedGone,
                error => Failed::Other(error.to_string()),
            })?,
            // The last revision is known now, and may have been received already.
            changed = end.changed() => {
                changed.map_err(|error| Failed::Other(error.to_string()))?;
                continue;
            }
        };
        for change in batch.changes {
            let (index, time_ms) = (change.index, change.time_ms);
            for (event, change) in pick(&change) {
                let seen = Seen { of: event.to_string(), index, time_ms, change };
                record.write(&Line::<(), (), C>::Seen(seen));
            }
        }
    }
    Ok(())
}

/// Asks until there is an answer, or `deadline` is past.
pub async fn insist<T, F: Future<Output = Result<Answered<T>, Error>>>(
    deadline: Instant,
    mut ask: impl FnMut() -> F,
) -> Result<Answered<T>, Error> {
    loop {
        match ask().await {
            Ok(answered) => return Ok(answered),
            Err(error @ Error::Refused(_)) => return Err(error),
            Err(error) if Instant::now() >= deadline => return Err(error),
            Err(_) => tokio::time::sleep(PAUSE).await,
        }
    }
}

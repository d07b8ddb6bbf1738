//! The client itself: the cached shard map, and the loop that carries out the decisions of [`route`].
//!
//! [`route`]: crate::transport::route

use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex, PoisonError, RwLock};
use std::time::Duration;

use bytes::Bytes;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use rowlock_proto::v1::inventory_client::InventoryClient;
use rowlock_proto::{ErrorCode, NodeId, Slot, v1};
use rowlock_tls::{Dialer, Expiry, Files, Role, Tls};
use tokio::time::Instant;
use tonic::Code;
use tonic::transport::Endpoint;

use crate::model::error::{ConnectError, Error};
use crate::model::types::{ClusterMap, NodeEntry, Position, ReplicaId, ShardEntry, ShardId};
use crate::timing::{Service, wait_for};
use crate::trace::{Called, followed};
use crate::transport::connection::{Connection, EncodedCall, endpoint};
use crate::transport::freshness::Freshness;
use crate::transport::link::{Broken, Link, Transport};
use crate::transport::requests::Attempt;
use crate::transport::route::{Outcome, Route, Step};
use crate::transport::shard_map::ShardMap;
use crate::transport::shared_feed::SharedFeeds;
use crate::transport::{probe, wire};

/// Timeout of an attempt, which is then repeated elsewhere.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(2);
/// Time after which an attempt without an answer looks for another leader.
const LEADER_PATIENCE: Duration = Duration::from_millis(500);
/// Timeout of an attempt at a follower, whose queries the leader can answer too.
const FOLLOWER_TIMEOUT: Duration = Duration::from_millis(500);
/// Timeout for getting the map from one node.
const MAP_TIMEOUT: Duration = Duration::from_secs(2);
const CONNECT_PAUSE: Duration = Duration::from_millis(50);
/// Pause between two searches for a shard that can't be reached.
const SEARCH_PAUSE: Duration = Duration::from_secs(1);
/// Shortest time between two checks for replicas that have moved.
const UPDATE_INTERVAL: Duration = Duration::from_secs(30);

/// An answer that is a reply to a command, or the result of a query.
pub(crate) type Decided = Box<v1::Answer>;

/// A call, encoded once for all its attempts.
struct Request {
    slot: Slot,
    body: Bytes,
    is_command: bool,
    /// True for a query that any replica may answer.
    read_by_any: bool,
}

impl Request {
    fn new(slot: Slot, body: &v1::call::Body, reads: Reads) -> Self {
        let mut encoded = Vec::with_capacity(body.encoded_len());
        body.encode(&mut encoded);

        let is_command = matches!(body, v1::call::Body::Command(_));
        let is_stale = matches!(body, v1::call::Body::Query(query) if query.stale);
        // A follower would seldom have applied an entry that was answered a moment ago.
        let read_by_any = is_stale && !matches!(reads, Reads::NotBefore { .. });
        Self { slot, body: encoded.into(), is_command, read_by_any }
    }
}

/// Settings for connecting to a cluster.
#[derive(Clone, Debug)]
pub struct Config {
    /// `host:port` of some nodes; the others are learned. A node that can't be reached at its own address is reached
    /// through another, so one forwarded or balanced port is enough.
    pub endpoints: Vec<String>,
    /// Time limit of each call, with all its attempts.
    pub call_timeout: Duration,
    /// Timeout of [`Client::connect`], which looks for a node that answers.
    pub connect_timeout: Duration,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            endpoints: Vec::new(),
            call_timeout: Duration::from_secs(10),
            connect_timeout: Duration::from_secs(5),
        }
    }
}

/// Transport to the nodes.
#[derive(Debug)]
enum Way {
    /// Streams of the client's own.
    Streams(Dialer),
    Carried(Arc<dyn Transport>),
}

impl Way {
    fn streams(dialer: &Dialer) -> Self {
        Self::Streams(dialer.returning_to_direct())
    }

    const fn dialer(&self) -> Option<&Dialer> {
        match self {
            Self::Streams(dialer) => Some(dialer),
            Self::Carried(_) => None,
        }
    }
}

#[derive(Debug)]
struct Inner {
    endpoints: Vec<String>,
    way: Way,
    /// Varies the pauses between attempts, so that callers that were refused together don't come back together.
    jitter: AtomicU32,
    /// Chooses this client's replicas for feeds and stale reads.
    fleet_position: AtomicU32,
    map: RwLock<Arc<ShardMap>>,
    /// Time before which `update_replicas` does nothing.
    update_at: Mutex<Instant>,
    /// One caller fetches the map; callers that come meanwhile use the result.
    fetching: tokio::sync::Mutex<()>,
    /// Held during a search for a shard, and the pause after it.
    searching: Arc<tokio::sync::Mutex<()>>,
    feeds: SharedFeeds,
    freshness: Freshness,
}

/// The state from which a client's queries are answered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Reads {
    Linearizable,
    /// Queries go to any replica, and their answers may be this old.
    FromReplicas(Duration),
    /// Queries go to the leader, and their answers include this entry of the log.
    NotBefore {
        shard: u32,
        index: u64,
    },
}

/// A connected client. Cloning is cheap; all clones share their streams.
///
/// Nodes trust it. Queries check no rights, and each command says which it checks of its `principal`.
///
/// A command goes on when its future is dropped. [`Retry`](crate::retry::Retry) learns its outcome.
#[derive(Clone, Debug)]
pub struct Client {
    inner: Arc<Inner>,
    call_timeout: Duration,
    reads: Reads,
    /// If set, commands are sent as its steps.
    attempt: Option<Attempt>,
}

impl Client {
    /// Fetches the map from any endpoint and opens the streams. Must be called within a tokio
    /// runtime, which then carries the streams.
    ///
    /// It uses TLS if the environment variables `ROWLOCK_TLS_CA`, `ROWLOCK_TLS_CERT` and `ROWLOCK_TLS_KEY` name
    /// the files of [`tls::Files`](crate::tls::Files).
    ///
    /// A missing or refused certificate fails at once. One with the wrong role connects, and each call then fails
    /// [permanently](Error::is_permanent); [`Self::connect_checked`] refuses it.
    pub async fn connect(config: Config) -> Result<Self, Error> {
        let files = Files::from_env(|name| std::env::var_os(name));
        let tls = files.and_then(|files| files.map(Tls::open).transpose());
        let tls = tls.map_err(|error| ConnectError::Files(error).into_error())?;
        Self::connect_with(config, tls).await
    }

    /// Like [`Self::connect`], with these certificates or without TLS.
    pub async fn connect_with(config: Config, tls: Option<Tls>) -> Result<Self, Error> {
        Self::connect_by(config, &Dialer::default().with_tls(tls)).await
    }

    /// Like [`Self::connect_with`], and shares what `dialer` knows about the ways to the nodes.
    #[doc(hidden)]
    pub async fn connect_by(config: Config, dialer: &Dialer) -> Result<Self, Error> {
        let connected = Self::reach(config, Way::streams(dialer), rand::random()).await;
        connected.map_err(ConnectError::into_error)
    }

    /// Like [`Self::connect_with`], but also checks the certificate's role, and tells mistakes from outages.
    ///
    /// # Errors
    ///
    /// [`ConnectError::Unreachable`] after [`Config::connect_timeout`], and the others at once.
    pub async fn connect_checked(config: Config, tls: Option<Tls>) -> Result<Self, ConnectError> {
        match tls.as_ref().map(|tls| tls.identity().role()) {
            Some(role @ (Role::Node | Role::ReadOnly)) => Err(ConnectError::Role(role)),
            Some(Role::Api | Role::Operator) | None => {
                let way = Way::streams(&Dialer::default().with_tls(tls));
                Self::reach(config, way, rand::random()).await
            }
        }
    }

    /// Reaches nodes by `transport`. All random choices of the client follow from `seed`.
    #[doc(hidden)]
    pub async fn over(
        transport: Arc<dyn Transport>,
        config: Config,
        seed: u32,
    ) -> Result<Self, Error> {
        Self::reach(config, Way::Carried(transport), seed).await.map_err(ConnectError::into_error)
    }

    async fn reach(config: Config, way: Way, seed: u32) -> Result<Self, ConnectError> {
        let deadline = Instant::now() + config.connect_timeout;
        let map = loop {
            match fetch(&config.endpoints, &config.endpoints, &way, None).await {
                Ok(map) => break map,
                Err(ConnectError::Unreachable(_)) if Instant::now() + CONNECT_PAUSE < deadline => {
                    tokio::time::sleep(CONNECT_PAUSE).await;
                }
                Err(error) => return Err(error),
            }
        };

        let inner = Inner {
            endpoints: config.endpoints,
            way,
            jitter: AtomicU32::new(seed),
            fleet_position: AtomicU32::new(seed),
            map: RwLock::new(Arc::new(map)),
            update_at: Mutex::new(Instant::now() + UPDATE_INTERVAL),
            fetching: tokio::sync::Mutex::new(()),
            searching: Arc::default(),
            feeds: SharedFeeds::default(),
            freshness: Freshness::new(),
        };
        Ok(Self {
            inner: Arc::new(inner),
            call_timeout: config.call_timeout,
            reads: Reads::Linearizable,
            attempt: None,
        })
    }

    /// The same client with another limit on the length of its calls.
    #[must_use]
    pub fn with_call_timeout(&self, call_timeout: Duration) -> Self {
        Self { call_timeout, ..self.clone() }
    }

    /// The same client with queries that followers answer, so that they cost the leaders next to nothing. An answer has
    /// everything that was acknowledged `age_max` before the query; with zero it is as current as the leader's.
    /// [`Position::age_ms`] says how old it is. While the shard has a leader, no answer is older than the one before.
    /// Commands still go to the leader.
    #[must_use]
    pub fn from_replicas(&self, age_max: Duration) -> Self {
        Self { reads: Reads::FromReplicas(age_max), ..self.clone() }
    }

    /// The same client with queries whose answers are no older than an earlier answer, which was given `at` this
    /// position. That saves the round among the replicas, so it suits a read that follows a command or a linearizable
    /// read. Queries about another shard are linearizable, and cost one call more.
    #[must_use]
    pub fn not_before(&self, at: Position) -> Self {
        Self { reads: Reads::NotBefore { shard: at.shard, index: at.index }, ..self.clone() }
    }

    /// The same client with commands that are steps of `attempt`, or with `None` of no request. Its clones keep the
    /// attempt, so give work that outlives the request a client without one.
    #[must_use]
    #[doc(hidden)]
    pub fn for_attempt(&self, attempt: Option<Attempt>) -> Self {
        Self { attempt, ..self.clone() }
    }

    /// Returns the attempt that [`Self::for_attempt`] gave this client.
    #[doc(hidden)]
    pub const fn attempt(&self) -> Option<&Attempt> {
        self.attempt.as_ref()
    }

    /// Returns the time since this client, or a clone of it, last changed something in `slot`; `None`: never. An
    /// answer from [`Self::from_replicas`] that is no older includes that change.
    #[doc(hidden)]
    pub fn since_write(&self, slot: Slot) -> Option<Duration> {
        self.inner.freshness.since_write(slot)
    }

    /// Sets the position of this client and its clones among the processes that use the cluster. The position chooses
    /// the replicas that serve its feeds and its stale reads. By default it is random, which spreads many processes
    /// well. Processes that number themselves from 0 are spread evenly, however few they are.
    pub fn set_fleet_position(&self, position: u32) {
        self.inner.fleet_position.store(position, Ordering::Relaxed);
    }

    pub(crate) fn fleet_position(&self) -> u32 {
        self.inner.fleet_position.load(Ordering::Relaxed)
    }

    pub(crate) const fn reads(&self) -> Reads {
        self.reads
    }

    pub(crate) fn freshness(&self) -> &Freshness {
        &self.inner.freshness
    }

    /// The map as it is cached here.
    #[doc(hidden)]
    pub fn map(&self) -> ClusterMap {
        let map = self.shard_map();
        let mut cluster = [0; 16];
        if map.wire.cluster.len() == cluster.len() {
            cluster.copy_from_slice(&map.wire.cluster);
        }
        let nodes = map.wire.nodes.iter().map(|node| NodeEntry {
            id: NodeId(node.node),
            addr: node.addr.clone(),
            metrics_addr: node.metrics_addr.clone(),
        });
        let shards = map.wire.shards.iter().map(|shard| ShardEntry {
            id: ShardId(shard.shard),
            replicas: shard
                .replicas
                .iter()
                .map(|replica| (ReplicaId(replica.replica), NodeId(replica.node)))
                .collect(),
        });
        ClusterMap {
            cluster,
            epoch: map.wire.epoch,
            nodes: nodes.collect(),
            shards: shards.collect(),
        }
    }

    /// Returns when the certificates expire that this client shows and trusts. `None`: it has no TLS.
    #[doc(hidden)]
    pub fn certificate_expiry(&self) -> Option<Expiry> {
        self.inner.way.dialer()?.tls().map(Tls::expiry)
    }

    /// Returns the dialer of this client, for further connections to its nodes.
    #[doc(hidden)]
    pub fn dialer(&self) -> Dialer {
        self.inner.way.dialer().cloned().unwrap_or_default()
    }

    /// Returns the number of shards, whose ids count from 0.
    pub fn shard_count(&self) -> u32 {
        self.shard_map().shard_count()
    }

    /// The shard that `slot` belongs to.
    pub fn shard_of(&self, slot: Slot) -> ShardId {
        ShardId(u32::try_from(self.shard_map().shard_of(slot)).unwrap_or(u32::MAX))
    }

    pub(crate) fn shard_map(&self) -> Arc<ShardMap> {
        Arc::clone(&self.inner.map.read().unwrap_or_else(PoisonError::into_inner))
    }

    /// Replaces the map `stale` by the one that a node has now. Without an answer the old map stays.
    pub(crate) async fn refetch(&self, stale: &Arc<ShardMap>) {
        let _fetching = self.inner.fetching.lock().await;
        // Another caller may have replaced the map while this one waited for the lock.
        if !Arc::ptr_eq(stale, &self.shard_map()) {
            return;
        }

        let known = stale.nodes.iter().map(|node| node.addr.clone());
        let endpoints: Vec<String> = known.chain(self.inner.endpoints.iter().cloned()).collect();
        match fetch(&endpoints, &self.inner.endpoints, &self.inner.way, Some(stale)).await {
            Ok(map) => {
                *self.inner.map.write().unwrap_or_else(PoisonError::into_inner) = Arc::new(map);
            }
            Err(error) => tracing::debug!(%error, "the map can't be fetched"),
        }
    }

    /// Fetches the map if the shard's nodes can't be reached: they may all have been replaced, and then none says so. It
    /// runs in the background, because asking dead nodes can take longer than any call.
    pub(crate) fn search_if_unreachable(&self, map: &Arc<ShardMap>, shard: usize) {
        if map.reaches_majority(shard) {
            return;
        }

        let Ok(turn) = Arc::clone(&self.inner.searching).try_lock_owned() else { return };
        let client = self.clone();
        let stale = Arc::clone(map);
        tokio::spawn(async move {
            client.refetch(&stale).await;
            tokio::time::sleep(SEARCH_PAUSE).await;
            drop(turn);
        });
    }

    /// Takes over the map of the node `from` if replicas have moved. Calls notice only the moves that affect a leader,
    /// so a new follower would otherwise stay unused.
    pub(crate) async fn update_replicas(&self, from: NodeId) {
        {
            let now = Instant::now();
            let mut update_at = self.inner.update_at.lock().unwrap_or_else(PoisonError::into_inner);
            if now < *update_at {
                return;
            }
            *update_at = now + UPDATE_INTERVAL;
        }

        let known = self.shard_map();
        let Some(node) = known.nodes.iter().find(|node| node.id == from) else { return };
        let Ok(Some(wire)) = tokio::time::timeout(MAP_TIMEOUT, node.connection.map()).await else {
            return;
        };
        if !is_update(&wire, &known.wire) {
            return;
        }

        let _fetching = self.inner.fetching.lock().await;
        if Arc::ptr_eq(&known, &self.shard_map())
            && let Ok(map) = build(wire, &self.inner.way, Some(&known))
        {
            *self.inner.map.write().unwrap_or_else(PoisonError::into_inner) = Arc::new(map);
        }
    }

    pub(crate) fn shared_feeds(&self) -> &SharedFeeds {
        &self.inner.feeds
    }

    /// Repeats a call until it is decided or its time is up.
    ///
    /// Boxed, so that the futures of callers stay small, and quick to compile: API servers have hundreds.
    pub(crate) fn call(
        &self,
        slot: Slot,
        body: &v1::call::Body,
    ) -> BoxFuture<'_, Result<(Decided, Position), Error>> {
        let request = Request::new(slot, body, self.reads);
        // Boxed, because it is larger than the rest of the future, and few calls have it.
        let mut traced = followed().map(|followed| Box::new((followed.begin(body), followed)));

        Box::pin(async move {
            let _wait = wait_for(Service::Cluster);
            let called = traced.as_mut().map(|traced| &mut traced.0);
            let answer = self.repeat(&request, called).await;

            // A command with an unknown outcome may have changed the slot too, so the answer is not checked.
            if request.is_command {
                self.inner.freshness.record_write(slot);
            }
            if let Some((called, followed)) = traced.map(|boxed| *boxed) {
                followed.end(called, answer.as_ref().err());
            }
            answer
        })
    }

    /// Sends one attempt after another, as `Route` directs. `called` is the call's trace, if it has one.
    async fn repeat(
        &self,
        request: &Request,
        mut called: Option<&mut Called>,
    ) -> Result<(Decided, Position), Error> {
        let &Request { slot, ref body, is_command, mut read_by_any } = request;
        let mut route = if is_command { Route::of_command() } else { Route::of_query() };
        let mut now = Instant::now();
        let deadline = now + self.call_timeout;

        loop {
            if now >= deadline {
                return Err(self.give_up(&route));
            }

            let map = self.shard_map();
            let shard = map.shard_of(slot);
            // If a follower could not answer, no other is asked: the leader can answer.
            let follower = match std::mem::take(&mut read_by_any) {
                true => map.follower(shard, slot, self.fleet_position()),
                false => None,
            };

            let timeout = if follower.is_some() { FOLLOWER_TIMEOUT } else { ATTEMPT_TIMEOUT };
            let until = deadline.min(now + timeout);
            let timeout_ms = u32::try_from((until - now).as_millis()).unwrap_or(u32::MAX).max(1);

            let node = follower.unwrap_or_else(|| map.guess(shard));
            let attempt = EncodedCall {
                slot: u32::from(slot.number()),
                timeout_ms,
                trace: called.as_deref_mut().map(Called::attempt),
                body: body.clone(),
            };
            let answer = if follower.is_some() {
                Ok(node.connection.call(attempt, until).await)
            } else {
                let successor = || probe::successor(&map, slot, node.id, now).boxed();
                node.connection.call_unless(attempt, until, now + LEADER_PATIENCE, successor).await
            };
            if let (Some(called), Ok(Ok(answer))) = (called.as_deref_mut(), &answer) {
                called.hear(answer);
            }

            // A reply, a result or a refusal decides the call. `Route` judges everything else.
            let outcome = match answer {
                Ok(Ok(mut answer)) => match &mut answer.body {
                    Some(v1::answer::Body::Retry(retry)) => outcome(retry),
                    Some(v1::answer::Body::Refusal(refusal)) => {
                        let refusal = wire::refusal(std::mem::take(refusal), answer.at);
                        // A shard does not remember this refusal, so the attempt in doubt may still take effect.
                        if refusal.code == ErrorCode::Overloaded && route.is_in_doubt() {
                            Outcome::Overloaded { after: Duration::ZERO }
                        } else {
                            return Err(Error::Refused(refusal));
                        }
                    }
                    Some(v1::answer::Body::Reply(_) | v1::answer::Body::Result(_)) => {
                        let at = wire::position(answer.at);
                        return Ok((answer, at));
                    }
                    // An answer of an unknown kind does not tell the command's outcome.
                    None => Outcome::FateUnknown,
                },
                Ok(Err(broken)) => Outcome::Lost { sent: broken == Broken::Sent },
                Err(leader) => Outcome::Replaced { leader },
            };

            if let Some(follower) = follower {
                follower.rest();
            }

            // The route must see the outcome before a denial ends the call: this attempt may have left it in doubt.
            let step = route.next(node.id, &outcome, self.jitter());
            if let Some(cause) = map.denial(shard) {
                return Err(route.end_denied(&cause));
            }

            let pause = match step {
                Step::Leader { node: leader, pause } => {
                    // If the leader has no replica in the cached map, a replica may have moved since it was fetched.
                    if !map.learn(shard, leader) {
                        self.refetch_by(&map, deadline).await;
                    }
                    pause
                }
                Step::NextReplica { pause } => {
                    map.pass_on(shard, node.id);
                    self.search_if_unreachable(&map, shard);
                    pause
                }
                Step::Same { pause } => pause,
                Step::GiveUp => return Err(self.give_up(&route)),
                Step::Refetch { pause } => {
                    self.refetch_by(&map, deadline).await;
                    pause
                }
            };

            if Instant::now() + pause >= deadline {
                return Err(self.give_up(&route));
            }
            if !pause.is_zero() {
                tokio::time::sleep(pause).await;
            }
            now = Instant::now();
        }
    }

    /// Returns the error of a call that gives up, with the node and the address that its reason is about.
    fn give_up(&self, route: &Route) -> Error {
        let error = route.end(false);
        let map = self.shard_map();
        let node = map.nodes.iter().find(|node| Some(node.id) == route.blamed_node());

        // A reason with a code is about the whole shard.
        let (Error::Unavailable { reason }, None, Some(node)) =
            (&error, error.unavailable_code(), node)
        else {
            return error;
        };

        let failure = self.inner.way.dialer().and_then(|dialer| dialer.failure(&node.addr));
        let failure = failure.map(|failure| format!(": {failure}")).unwrap_or_default();
        Error::unavailable(format!("{reason} (node {} at {}{failure})", node.id.0, node.addr))
    }

    /// Returns a pseudo-random byte: the hash of a counter that starts at the client's seed.
    fn jitter(&self) -> u8 {
        let turn = self.inner.jitter.fetch_add(1, Ordering::Relaxed);
        turn.wrapping_mul(0x9e37_79b9).to_be_bytes()[0]
    }

    async fn refetch_by(&self, stale: &Arc<ShardMap>, deadline: Instant) {
        // Boxed, or the future of every call would have room for a whole handshake.
        if Box::pin(tokio::time::timeout_at(deadline, self.refetch(stale))).await.is_err() {
            tracing::debug!("timed out fetching the cluster map");
        }
    }
}

fn outcome(retry: &v1::Retry) -> Outcome {
    use v1::retry::Kind;
    let after = Duration::from_millis(u64::from(retry.retry_after_ms));
    match retry.kind() {
        Kind::NotLeader => Outcome::NotLeader {
            leader: (retry.leader_node != 0).then_some(NodeId(retry.leader_node)),
        },
        Kind::WrongNode => Outcome::WrongNode,
        Kind::Overloaded => Outcome::Overloaded { after },
        Kind::Unavailable if retry.memory_low => Outcome::MemoryLow,
        Kind::Unavailable if retry.disk_low => Outcome::DiskLow,
        Kind::Unavailable if retry.sealed => Outcome::Sealed,
        Kind::Unavailable if retry.down => Outcome::Down,
        Kind::Unavailable => Outcome::Unavailable { after },
        // A kind that we don't know promises nothing about the command's fate.
        Kind::UnknownOutcome | Kind::Unspecified => Outcome::FateUnknown,
    }
}

/// Fetches the map from the first of `sources` that has a usable one. Keeps the connections of `old` whose addresses are
/// still in use. `endpoints` are the configured addresses.
async fn fetch(
    sources: &[String],
    endpoints: &[String],
    way: &Way,
    old: Option<&ShardMap>,
) -> Result<ShardMap, ConnectError> {
    let mut outages = Vec::new();
    let mut mistakes = Vec::new();
    for addr in sources {
        let map = async {
            match way {
                Way::Streams(dialer) => fetch_one(addr, dialer).await,
                Way::Carried(transport) => {
                    transport.map(addr).await.ok_or_else(|| outage(addr, "no answer"))
                }
            }
        };
        let map = tokio::time::timeout(MAP_TIMEOUT, map).await;

        match map.unwrap_or_else(|_| Err(outage(addr, "no answer in time"))) {
            // A node that was removed or away may not know the latest map.
            Ok(map) if old.is_some_and(|old| is_older(&map, &old.wire)) => {
                outages.push(outage(addr, "the node's cluster map is outdated"));
            }
            Ok(map) => {
                if let Some(dialer) = way.dialer() {
                    dialer.add_endpoints(&map.cluster, endpoints);
                    dialer.confirm(addr);
                }
                return build(map, way, old).map_err(ConnectError::Unreachable);
            }
            Err(error @ ConnectError::Unreachable(_)) => outages.push(error),
            Err(error) => mistakes.push(error),
        }
    }

    // One misconfigured node must not end the wait for the others: only `Unreachable` is retried.
    Err(match (outages.pop(), mistakes.pop()) {
        (Some(outage), Some(mistake)) if mistakes.len() <= outages.len() => {
            ConnectError::Unreachable(format!("{outage}; {mistake}"))
        }
        (_, Some(error)) | (Some(error), None) => error,
        (None, None) => ConnectError::Endpoint("no endpoints were given".to_owned()),
    })
}

fn outage(addr: &str, why: &str) -> ConnectError {
    ConnectError::Unreachable(format!("{addr}: {why}"))
}

fn is_older(map: &v1::ClusterMap, than: &v1::ClusterMap) -> bool {
    map.cluster == than.cluster && map.epoch < than.epoch
}

/// Returns true if `map` has the shards of `known`, but in a later epoch or on other replicas.
fn is_update(map: &v1::ClusterMap, known: &v1::ClusterMap) -> bool {
    let has_same_shards = map.cluster == known.cluster && map.shards.len() == known.shards.len();
    let mut shards = map.shards.iter().zip(&known.shards);
    let has_moved = shards.any(|(shard, known)| shard.replicas != known.replicas);

    has_same_shards && !is_older(map, known) && (has_moved || map.epoch > known.epoch)
}

async fn fetch_one(addr: &str, dialer: &Dialer) -> Result<v1::ClusterMap, ConnectError> {
    let tls = dialer.tls();
    let malformed =
        || ConnectError::Endpoint(format!("{addr}: not an address of the form HOST:PORT"));
    // Without TLS, the port defaults to 80.
    let has_port = |endpoint: &Endpoint| {
        endpoint.uri().port().is_some() || (tls.is_none() && !addr.contains(':'))
    };
    let endpoint = endpoint(addr).ok().filter(has_port).ok_or_else(malformed)?;

    let denied = |why: &str| ConnectError::Tls(format!("{addr}: {why}"));
    let failure = match dialer.connect(&endpoint).await {
        Err(error) => cause(&error),
        Ok(channel) => match InventoryClient::new(channel).get_map(v1::GetMapRequest {}).await {
            Ok(map) => return Ok(map.into_inner()),
            Err(status) => match std::error::Error::source(&status) {
                Some(source) => cause(source),
                None if status.code() == Code::PermissionDenied => {
                    return Err(denied(status.message()));
                }
                None => return Err(outage(addr, status.message())),
            },
        },
    };

    let mistake = Box::pin(rowlock_tls::diagnose(addr, tls)).await;
    Err(mistake.map_or_else(|| outage(addr, &failure), |why| denied(&why)))
}

/// The innermost cause: "connection refused" says more than "transport error".
fn cause(error: &dyn std::error::Error) -> String {
    let mut innermost = error;
    while let Some(source) = innermost.source() {
        innermost = source;
    }
    innermost.to_string()
}

fn build(wire: v1::ClusterMap, way: &Way, old: Option<&ShardMap>) -> Result<ShardMap, String> {
    let kept = |addr: &str| {
        let node = old?.nodes.iter().find(|node| node.addr == addr)?;
        Some(Arc::clone(&node.connection))
    };

    if let Some(dialer) = way.dialer() {
        dialer.set_nodes(&wire.cluster, wire.nodes.iter().map(|node| (&*node.addr, node.node)));
    }

    // Opened first, so that a wrong address is an error and not a hole in the map.
    let mut connections = Vec::with_capacity(wire.nodes.len());
    for node in &wire.nodes {
        let connection = match kept(&node.addr) {
            Some(connection) => connection,
            None => Arc::new(match way {
                Way::Carried(transport) => Link::Carried(Arc::clone(transport), node.addr.clone()),
                Way::Streams(dialer) => {
                    let connection = Connection::open(&node.addr, dialer);
                    Link::Stream(connection.map_err(|_| format!("{}: not an address", node.addr))?)
                }
            }),
        };
        connections.push(connection);
    }

    ShardMap::new(wire, connections).map_err(|error| error.to_string())
}

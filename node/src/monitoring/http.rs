//! The metrics port: /metrics, /healthz, /readyz.
//!
//! Runs on a thread of its own, so that a scrape never holds up a command, and a busy or stuck
//! Raft thread can still be seen from outside. It answers from the start, also while the node loads its data,
//! which may take minutes: a process that is alive must not be killed for it.

use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use axum::Router;
use axum::extract::{RawQuery, State};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use futures_util::future::join_all;
use rowlock_proto::NodeId;
use rowlock_raft_store::store::Store;
use tokio::net::TcpListener;
use tokio::sync::{Mutex, OwnedMutexGuard};
use tokio_util::sync::CancellationToken;

use crate::base::clock::Clock;
use crate::base::meta::{CurrentMap, Map};
use crate::base::metrics::Metrics;
use crate::group::{Group, Groups};
use crate::net::access::Access;

/// A thread that has done nothing for this long is stuck.
pub const SILENCE_MAX: Duration = Duration::from_secs(60);
pub const BEAT_INTERVAL: Duration = Duration::from_secs(1);
/// The parameter of /readyz that also waits for the replicas.
const CAUGHT_UP: &str = "caught-up";
const CATCH_UP_WAIT_MAX: Duration = Duration::from_millis(800);

/// State that the metrics port reports on.
#[derive(Clone, Debug)]
pub struct NodeState {
    pub(crate) here: NodeId,
    pub(crate) map: CurrentMap,
    pub(crate) groups: Arc<Groups>,
    pub(crate) clock: Arc<Clock>,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) store: Arc<Store>,
    /// The reason, if the node takes no part because of its store.
    pub(crate) suspended: Option<String>,
    /// The data directory.
    pub(crate) data: PathBuf,
    pub(crate) access: Arc<Access>,
    pub(crate) watchdog: Arc<Watchdog>,
    /// Watchdogs of the client threads, and of the thread that accepts connections.
    pub(crate) client_watchdogs: Vec<Arc<Watchdog>>,
    /// True once all replicas have caught up. It stays true, so that load or a move does not make a pod unready.
    pub(crate) has_caught_up: Arc<AtomicBool>,
    /// Rendering clears and refills some metrics, so this port and the `Diagnosis` service take turns.
    pub(crate) rendering: Arc<Mutex<()>>,
}

impl NodeState {
    /// Returns the text of /metrics. The caller holds [`Self::rendering`].
    pub(crate) fn metrics_text(&self, _turn: &OwnedMutexGuard<()>) -> String {
        self.metrics.set_access(&self.access);
        self.metrics.set_store(self.store.engine());

        let map = Arc::clone(&self.map.borrow());
        self.metrics.render(&map, &self.groups, &self.clock, self.store.sync_totals(), &self.data)
    }

    /// Returns a line for each replica that can't yet stand in for another node's.
    async fn replicas_behind(&self, map: &Map) -> Vec<String> {
        let lines = map.shards.iter().map(|shard| async move {
            let is_wanted = map.wanted(shard.id).contains(&self.here.0);
            let votes =
                |group: &Arc<Group>| !group.has_left() && group.voter_on(self.here).is_some();
            let is_behind = match self.groups.get(shard.id).filter(votes) {
                Some(group) => !group.has_caught_up(CATCH_UP_WAIT_MAX).await,
                None => is_wanted,
            };
            is_behind.then(|| format!("the replica of shard {} has not caught up", shard.id))
        });
        join_all(lines).await.into_iter().flatten().collect()
    }
}

/// Set once the node has loaded its data.
pub type Loaded = Arc<OnceLock<NodeState>>;

/// Detects that the thread on which it runs is stuck.
#[derive(Debug)]
pub struct Watchdog {
    pub began: Instant,
    last_ms: AtomicU64,
}

impl Watchdog {
    pub fn start() -> Self {
        Self { began: Instant::now(), last_ms: AtomicU64::new(0) }
    }

    pub fn beat(&self, now: Instant) {
        let ms = now.duration_since(self.began).as_millis();
        self.last_ms.store(u64::try_from(ms).unwrap_or(u64::MAX), Ordering::Relaxed);
    }

    pub fn is_alive(&self, now: Instant) -> bool {
        let last = Duration::from_millis(self.last_ms.load(Ordering::Relaxed));
        now.duration_since(self.began).saturating_sub(last) <= SILENCE_MAX
    }
}

/// Serves until `shutdown`.
pub(crate) async fn serve(
    loaded: Loaded,
    listener: TcpListener,
    shutdown: CancellationToken,
) -> std::io::Result<()> {
    let router = Router::new()
        .route("/healthz", get(healthy))
        .route("/readyz", get(ready))
        .route("/metrics", get(metrics))
        .with_state(loaded);
    axum::serve(listener, router).with_graceful_shutdown(shutdown.cancelled_owned()).await
}

pub async fn healthy(State(loaded): State<Loaded>) -> (StatusCode, &'static str) {
    let now = Instant::now();
    match loaded.get() {
        Some(port) if !port.watchdog.is_alive(now) => {
            (StatusCode::SERVICE_UNAVAILABLE, "the Raft thread is not responding\n")
        }
        Some(port) if port.client_watchdogs.iter().any(|watchdog| !watchdog.is_alive(now)) => {
            (StatusCode::SERVICE_UNAVAILABLE, "a thread that serves clients is not responding\n")
        }
        Some(_) | None => (StatusCode::OK, "alive\n"),
    }
}

fn loading() -> Response {
    (StatusCode::SERVICE_UNAVAILABLE, "the node is loading its data\n").into_response()
}

/// Ready: every group here knows its leader, and the clock is checked. A node that joined later has no groups after the
/// loss of its disk. If it passed for ready, a rolling restart would go on to stop a second replica of its shards.
pub async fn ready(State(loaded): State<Loaded>, RawQuery(query): RawQuery) -> Response {
    let Some(port) = loaded.get() else { return loading() };
    if let Some(reason) = &port.suspended {
        return (StatusCode::SERVICE_UNAVAILABLE, format!("{reason}\n")).into_response();
    }

    let mut missing: Vec<String> = port
        .groups
        .iter()
        .filter(|group| group.leader().is_none())
        .map(|group| format!("shard {} has no known leader", group.shard()))
        .collect();
    let map = Arc::clone(&port.map.borrow());
    let is_wanted = map.shards.iter().any(|shard| map.wanted(shard.id).contains(&port.here.0));
    if is_wanted && port.groups.iter().next().is_none() {
        missing.push("the node has none of the replicas that are placed on it".to_owned());
    }
    let reading = port.clock.reading(port.clock.now());
    if !reading.checked && reading.jump_us > 0 {
        let ahead_s = reading.jump_us / 1_000_000;
        missing.push(format!("the clocks of a majority jumped {ahead_s} seconds ahead"));
    } else if !reading.checked {
        missing.push("the clock is not confirmed by a majority".to_owned());
    }
    let is_strict = query.is_some_and(|query| query.split('&').any(|it| it == CAUGHT_UP));
    if is_strict && missing.is_empty() && !port.has_caught_up.load(Ordering::Relaxed) {
        missing = port.replicas_behind(&map).await;
        port.has_caught_up.fetch_or(missing.is_empty(), Ordering::Relaxed);
    }
    if missing.is_empty() {
        // A sealed node stays ready: the seal is finished or undone through it.
        let is_sealed = port.groups.iter().any(|group| group.admission().seal().is_set());
        let text = if is_sealed { "ready\nthe cluster is sealed\n" } else { "ready\n" };
        (StatusCode::OK, text).into_response()
    } else {
        (StatusCode::SERVICE_UNAVAILABLE, missing.join("\n") + "\n").into_response()
    }
}

pub async fn metrics(State(loaded): State<Loaded>) -> Response {
    let Some(port) = loaded.get() else { return loading() };
    let text = port.metrics_text(&Arc::clone(&port.rendering).lock_owned().await);
    let kind = "application/openmetrics-text; version=1.0.0; charset=utf-8";
    ([(header::CONTENT_TYPE, kind)], text).into_response()
}

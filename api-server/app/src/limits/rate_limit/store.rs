//! The store in which API servers share their counts: Valkey or Redis.
//!
//! One thread owns the connection, so that a server whose CPUs are busy does not take the store for slow. It has one
//! call under way at a time, which carries all requests that began to wait meanwhile.
//!
//! ```text
//!   request --> `Counts` decides ----------> a report, within 250 ms
//!           `-> or the request waits ------> a report, at once
//!   every second: a heartbeat, which returns the number of servers and the counts that were announced
//! ```
//!
//! The code handles these failures:
//! - The store is down, frozen, full or read-only, or refuses the password: the first failed call ends the connection,
//!   and its waiting requests get no answer. No request waits from then on, until a new connection has passed a trial.
//! - The store restarts empty: the scripts are loaded again, and its counts replace those in memory.
//! - A call times out, but is carried out: it is not repeated, so nothing counts twice.
//! - Clocks differ: only the store's clock ends a window.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, LazyLock, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use api_base::fault_log::{Fault, FaultLog};
use api_base::secret::Secret;
use futures_util::future::try_join_all;
use redis::aio::MultiplexedConnection;
use redis::io::tcp::TcpSettings;
use redis::{
    AsyncConnectionConfig, Client, ClientTlsConfig, FromRedisValue, IntoConnectionInfo as _,
    RedisResult, Script, ScriptInvocation, TlsCertificates, Value,
};
use sha2::{Digest as _, Sha256};
use tokio::sync::{Notify, oneshot};
use tokio::time::MissedTickBehavior;
use tokio_util::sync::{CancellationToken, DropGuard};

use super::buckets::Taken;
use super::counts::{Counts, Key, Limit, Report, Stored};
use super::policy::Quota;
use crate::telemetry::metrics::StoreMetrics;

const STORE_DOWN: Fault = Fault::warning(
    "the rate limit store is down; falling back to local counters",
    "the rate limit store is back",
);

/// Timeout of a call, and so the longest delay that a frozen store causes.
const CALL_TIME_MAX: Duration = Duration::from_millis(200);
const CONNECT_TIME_MAX: Duration = Duration::from_secs(2);
const RECONNECT_PAUSE: Duration = Duration::from_secs(1);
const REPORT_PERIOD: Duration = Duration::from_millis(250);
const REPORTS_PER_HEARTBEAT: u64 = 4;
/// Number of report periods after which a store counts as recovered, so that one that flaps is logged once.
const STABLE_PERIODS: u64 = 8;
/// Limit of counters in one call that no request waits for.
const BATCH_MAX: usize = 256;

static COUNT: LazyLock<Script> = LazyLock::new(|| Script::new(include_str!("count.lua")));
static HEARTBEAT: LazyLock<Script> = LazyLock::new(|| Script::new(include_str!("heartbeat.lua")));

/// Address and password of a store. Its `Debug` output and its errors contain no password.
#[derive(Clone, Debug)]
pub struct StoreConfig {
    client: Client,
    ca: Option<PathBuf>,
    /// The files of the client certificate and of its key.
    identity: Option<(PathBuf, PathBuf)>,
    pub call_time_max: Duration,
}

/// Error for a store's URL. It does not repeat the URL, which may contain a password.
#[derive(Debug, thiserror::Error)]
#[error(
    "must be redis://[user[:password]@]host[:port][/database], or rediss://… for TLS, with special characters \
     percent-encoded"
)]
pub struct InvalidUrl;

impl StoreConfig {
    /// Parses a URL. `password` replaces the one in it.
    pub fn new(url: &Secret, password: Option<&Secret>) -> Result<Self, InvalidUrl> {
        let url = url.reveal();
        // A password with `?` or `#` would be cut there, and its start taken for the port.
        if !(url.starts_with("redis://") || url.starts_with("rediss://"))
            || url.contains(['?', '#'])
        {
            return Err(InvalidUrl);
        }
        let info = url.into_connection_info().map_err(|_| InvalidUrl)?;
        let mut login = info.redis_settings().clone().set_skip_set_lib_name();
        if let Some(password) = password {
            login = login.set_password(password.reveal());
        }
        let tcp = TcpSettings::default().set_nodelay(true);
        let client = Client::open(info.set_redis_settings(login).set_tcp_settings(tcp));
        Ok(Self {
            client: client.map_err(|_| InvalidUrl)?,
            ca: None,
            identity: None,
            call_time_max: CALL_TIME_MAX,
        })
    }

    /// Sets the PEM files of the store's CA, and of a client certificate and its key. Fails if one can't be read.
    pub fn with_tls(
        self,
        ca: Option<PathBuf>,
        identity: Option<(PathBuf, PathBuf)>,
    ) -> RedisResult<Self> {
        let config = Self { ca, identity, ..self };
        config.current_client().map(|_| config)
    }

    /// Reads the files anew, so that a renewed certificate needs no restart.
    fn current_client(&self) -> RedisResult<Client> {
        if self.ca.is_none() && self.identity.is_none() {
            return Ok(self.client.clone());
        }
        let root_cert = self.ca.as_ref().map(|ca| read_pem(ca, "CERTIFICATE")).transpose()?;
        let client_tls = match &self.identity {
            Some((cert, key)) => Some(ClientTlsConfig {
                client_cert: read_pem(cert, "CERTIFICATE")?,
                client_key: read_pem(key, "PRIVATE KEY")?,
            }),
            None => None,
        };
        Client::build_with_tls(
            self.client.get_connection_info().clone(),
            TlsCertificates { client_tls, root_cert },
        )
    }

    /// Returns the text of an error. A store that does not know a command repeats its arguments, also those of `AUTH`.
    pub fn redact(&self, error: &impl ToString) -> String {
        match self.client.get_connection_info().redis_settings().password() {
            Some(password) if !password.is_empty() => {
                error.to_string().replace(password, "(secret)")
            }
            Some(_) | None => error.to_string(),
        }
    }
}

/// The store's library would take a file without certificates for an empty list.
fn read_pem(file: &Path, label: &str) -> io::Result<Vec<u8>> {
    let fault = match std::fs::read_to_string(file) {
        Ok(text) if text.contains(&format!("{label}-----")) => return Ok(text.into_bytes()),
        Ok(_) => format!("it has no {label} in PEM format"),
        Err(error) => error.to_string(),
    };
    Err(io::Error::other(format!("{}: {fault}", file.display())))
}

/// The handle of the store's thread, which ends when this is dropped.
pub(crate) struct Store {
    shared: Arc<Shared>,
    /// Hasher that has read the secret, without which nobody can tell whom a counter is for.
    hasher: Sha256,
    _stop: DropGuard,
}

impl std::fmt::Debug for Store {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("Store").field("prefix", &self.shared.prefix).finish_non_exhaustive()
    }
}

struct Shared {
    /// Start of all keys. Its braces keep them in one slot of a store in cluster mode.
    prefix: String,
    started: Instant,
    state: Mutex<State>,
    wake: Notify,
    metrics: StoreMetrics,
}

type Waiters = Vec<oneshot::Sender<Taken>>;

/// While the store is down, `asks` and `scripts` are empty. Otherwise the requests in flight bound them.
struct State {
    is_up: bool,
    counts: Counts,
    /// Counters to report at once, with the requests that wait for them.
    asks: BTreeMap<Key, (Quota, Waiters)>,
    scripts: Vec<(ScriptInvocation<'static>, oneshot::Sender<Value>)>,
}

impl Store {
    /// Starts the thread that connects to the store. All servers of a cluster must pass the same `secret`.
    pub(crate) fn start(
        config: StoreConfig,
        cluster: [u8; 16],
        secret: [u8; 32],
        metrics: StoreMetrics,
    ) -> Self {
        let state = State {
            is_up: false,
            counts: Counts::default(),
            asks: BTreeMap::new(),
            scripts: Vec::new(),
        };
        let shared = Arc::new(Shared {
            prefix: format!("rowlock:{{{}}}:", hex::encode(cluster)),
            started: Instant::now(),
            state: Mutex::new(state),
            wake: Notify::new(),
            metrics,
        });
        let stop = CancellationToken::new();
        let (own, stopped) = (Arc::clone(&shared), stop.clone());
        let work = move || match tokio::runtime::Builder::new_current_thread().enable_all().build()
        {
            Ok(runtime) => {
                runtime.block_on(stopped.run_until_cancelled(own.run(&config)));
            }
            Err(error) => tracing::error!(%error, "starting the rate limit store's runtime failed"),
        };
        if let Err(error) = std::thread::Builder::new().name("rate-limits".to_owned()).spawn(work) {
            tracing::error!(%error, "starting the rate limit store's thread failed");
        }
        Self { shared, hasher: Sha256::new_with_prefix(secret), _stop: stop.drop_guard() }
    }

    /// Returns a name for `parts` that reveals nothing about them. Only one part may vary in length.
    pub(crate) fn digest(&self, parts: &[&[u8]]) -> [u8; 16] {
        let hasher = parts.iter().fold(self.hasher.clone(), Sha256::chain_update);
        hasher.finalize().first_chunk().copied().unwrap_or_default()
    }

    /// Counts a request. Returns `None` if the store is down.
    pub(super) async fn take(&self, key: Key, limit: Limit) -> Option<Taken> {
        let answer = {
            let mut state = self.shared.lock();
            if !state.is_up {
                return None;
            }
            if let Some(taken) = state.counts.take(key, limit, self.shared.now_ms()) {
                return Some(taken);
            }
            let (waiter, answer) = oneshot::channel();
            state.asks.entry(key).or_insert((limit.quota, Vec::new())).1.push(waiter);
            answer
        };
        self.shared.metrics.store_waits.inc();
        self.shared.wake.notify_one();
        answer.await.ok()
    }

    /// Undoes `take`.
    pub(super) fn refund(&self, key: Key, limit: Limit) {
        let mut state = self.shared.lock();
        if !state.is_up {
            return;
        }
        state.counts.refund(key, limit.quota, self.shared.now_ms());
        if limit.is_exact {
            state.asks.entry(key).or_insert((limit.quota, Vec::new()));
            self.shared.wake.notify_one();
        }
    }

    /// Queues a script whose one key is named by `digest`. It runs also if the result is not awaited.
    pub(crate) fn submit(
        &self,
        mut script: ScriptInvocation<'static>,
        digest: &[u8; 16],
    ) -> oneshot::Receiver<Value> {
        script.key(self.shared.name(digest));
        let (waiter, answer) = oneshot::channel();
        let mut state = self.shared.lock();
        if state.is_up {
            state.scripts.push((script, waiter));
            self.shared.wake.notify_one();
        }
        answer
    }

    /// Like `submit`, but waits for the result. Returns `None` if the store is down.
    pub(crate) async fn run<T: FromRedisValue>(
        &self,
        script: ScriptInvocation<'static>,
        digest: &[u8; 16],
    ) -> Option<T> {
        let value = self.submit(script, digest).await.ok()?;
        self.shared.metrics.store_waits.inc();
        T::from_redis_value(value).ok()
    }
}

/// Marks the store as up until it is dropped, also by a panic, so that no request waits for a thread that has ended.
struct Up<'a>(&'a Shared);

impl<'a> Up<'a> {
    fn new(shared: &'a Shared) -> Self {
        shared.lock().is_up = true;
        shared.metrics.store_up.set(1);
        Self(shared)
    }
}

impl Drop for Up<'_> {
    fn drop(&mut self) {
        self.0.mark_down();
    }
}

impl Shared {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn mark_down(&self) {
        let mut state = self.lock();
        state.is_up = false;
        state.asks.clear();
        state.scripts.clear();
        self.metrics.store_up.set(0);
    }

    fn now_ms(&self) -> u64 {
        u64::try_from(self.started.elapsed().as_millis()).unwrap_or(u64::MAX)
    }

    fn name(&self, key: &Key) -> String {
        format!("{}{}", self.prefix, hex::encode(key))
    }

    fn announcements(&self) -> String {
        format!("{}announcements", self.prefix)
    }

    async fn run(&self, config: &StoreConfig) {
        let (id, faults) = (rand::random(), FaultLog::default());
        let store = config.client.get_connection_info().addr().to_string();

        loop {
            let Err(error) = self.serve(config, id, || faults.succeeded(STORE_DOWN, &store)).await;
            faults.failed(STORE_DOWN, &store, config.redact(&error));
            tokio::time::sleep(RECONNECT_PAUSE).await;
        }
    }

    /// Connects, and makes calls until one fails. Calls `on_stable` once the connection has lasted, so that a store which
    /// fails again and again is one fault in the log.
    async fn serve(
        &self,
        config: &StoreConfig,
        id: u64,
        on_stable: impl Fn(),
    ) -> RedisResult<Infallible> {
        let timeouts = AsyncConnectionConfig::new()
            .set_connection_timeout(Some(CONNECT_TIME_MAX))
            .set_response_timeout(Some(config.call_time_max));
        let link = config
            .current_client()?
            .get_multiplexed_async_connection_with_config(&timeouts)
            .await?;
        // The trial makes both kinds of call, so that no request waits for a store that would refuse it.
        let mut heard_ms = self.heartbeat(&link, id, 0).await?;
        let quota = Quota::new(1, 1);
        let trial = Report { key: Key::default(), quota, spent: 0, wanted: 1, life_ms: 1, step: 0 };
        self.count(&link, vec![(trial, Vec::new())]).await?;
        let _up = Up::new(self);
        let mut ticks = tokio::time::interval(REPORT_PERIOD);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let (mut periods, mut backlog) = (0, 0);
        loop {
            tokio::select! {
                biased;
                _ = ticks.tick() => {
                    periods += 1;
                    backlog = self.lock().counts.queued();
                    if periods % REPORTS_PER_HEARTBEAT == 0 {
                        heard_ms = self.heartbeat(&link, id, heard_ms).await?;
                    }
                    if periods == STABLE_PERIODS {
                        on_stable();
                    }
                }
                () = self.wake.notified() => {}
                () = std::future::ready(()), if backlog > 0 => {}
            }
            let batch = backlog.min(BATCH_MAX);
            backlog -= batch;
            self.exchange(&link, batch).await?;
        }
    }

    /// Sends all that requests wait for, and up to `queued` other reports.
    async fn exchange(&self, link: &MultiplexedConnection, queued: usize) -> RedisResult<()> {
        let mut reports = Vec::new();
        let scripts = {
            let (mut state, now_ms) = (self.lock(), self.now_ms());
            for (key, (quota, waiters)) in std::mem::take(&mut state.asks) {
                let wanted = u32::try_from(waiters.len()).unwrap_or(u32::MAX);
                reports.push((state.counts.report(key, quota, wanted, now_ms), waiters));
            }
            let others = state.counts.queued_reports(queued, now_ms);
            reports.extend(others.into_iter().map(|report| (report, Vec::new())));
            std::mem::take(&mut state.scripts)
        };
        let scripts = scripts.into_iter().map(|(script, waiter)| async move {
            let value: Value = self.call(link, &script).await?;
            // The request may have ended meanwhile.
            drop(waiter.send(value));
            RedisResult::Ok(())
        });
        tokio::try_join!(self.count(link, reports), try_join_all(scripts))?;
        Ok(())
    }

    async fn call<T: FromRedisValue>(
        &self,
        link: &MultiplexedConnection,
        script: &ScriptInvocation<'_>,
    ) -> RedisResult<T> {
        self.metrics.store_calls.inc();
        // This loads the script if the store does not have it.
        let answer = script.invoke_async(&mut link.clone()).await;

        // The store must be down before the waiting requests wake, or their next counters would wait for it too.
        answer.inspect_err(|_| self.mark_down())
    }

    async fn count(
        &self,
        link: &MultiplexedConnection,
        reports: Vec<(Report, Waiters)>,
    ) -> RedisResult<()> {
        if reports.is_empty() {
            return Ok(());
        }
        let mut script = COUNT.key(self.announcements());
        for (Report { key, quota, spent, wanted, life_ms, step }, _) in &reports {
            script.key(self.name(key)).arg(quota.requests).arg(*spent).arg(*wanted);
            script.arg(*life_ms).arg(*step);
        }
        let answers: Vec<(u32, u32, u64)> = self.call(link, &script).await?;
        let (mut state, now_ms) = (self.lock(), self.now_ms());
        for ((report, waiters), (granted, used, life_ms)) in reports.into_iter().zip(answers) {
            let decisions =
                state.counts.confirm(&report, granted, Stored { used, life_ms }, now_ms);
            for (waiter, taken) in waiters.into_iter().zip(decisions) {
                // The request may have ended meanwhile.
                waiter.send(taken).unwrap_or_default();
            }
        }
        Ok(())
    }

    /// Registers this server, and reads the announcements since `since_ms`. Both that and the result are times of the
    /// store's clock.
    async fn heartbeat(
        &self,
        link: &MultiplexedConnection,
        id: u64,
        since_ms: u64,
    ) -> RedisResult<u64> {
        let mut script = HEARTBEAT.key(format!("{}servers", self.prefix));
        script.key(self.announcements()).arg(id).arg(since_ms);
        let (store_ms, servers, announced): (u64, u32, Vec<String>) =
            self.call(link, &script).await?;
        let (mut state, now_ms) = (self.lock(), self.now_ms());
        state.counts.set_servers(servers);
        for (key, stored) in announced.iter().filter_map(|it| parse_announcement(it, store_ms)) {
            state.counts.learn(key, stored, now_ms);
        }
        Ok(store_ms)
    }
}

/// Parses a counter's digest, its count and the end of its window. Returns `None` if the window is over.
fn parse_announcement(text: &str, store_ms: u64) -> Option<(Key, Stored)> {
    let mut words = text.split(' ');
    let key = u128::from_str_radix(words.next()?, 16).ok()?.to_be_bytes();
    let used = words.next()?.parse().ok()?;
    let life_ms = words.next()?.parse::<u64>().ok()?.checked_sub(store_ms)?;
    Some((key, Stored { used, life_ms }))
}

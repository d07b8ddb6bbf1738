//! Keeps this server away from shards below [`ClusterVersion::MINIMUM`]. All other code relies on that version's rules.
//!
//! The code handles these cases:
//! - A shard is below the minimum at the start: the server waits. It answers `/healthz`, so that it is not restarted,
//!   and refuses everything else, so that it gets no traffic.
//! - No shard answers: the server waits too, since it could sell nothing.
//! - Some shards are silent: the server serves the others, and keeps asking. If the first answer is below the minimum,
//!   it stops, and waits after its restart. Calls that reach the shard just before that answer are not held back.
//!
//! A shard's version never falls, so a shard that has reached the minimum is not asked again.

use std::collections::BTreeMap;
use std::io;
use std::os::fd::AsFd as _;
use std::time::Duration;

use api_base::problem::Problem;
use api_http::serve::{Limits, serve};
use axum::Router;
use axum::response::IntoResponse as _;
use axum::routing::get;
use futures_util::future::{join_all, try_join_all};
use rowlock_client::Client;
use rowlock_proto::version::ClusterVersion;
use rowlock_proto::{ErrorCode, ShardId};
use tokio::net::TcpListener;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

/// Time for which a silent shard delays the start. An election takes about a second.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(2);
const WAITING_PAUSE: Duration = Duration::from_millis(500);
/// Short, since a server that serves must learn the version of a shard as soon as it is back.
const SILENT_PAUSE: Duration = Duration::from_millis(50);
const LOG_INTERVAL: Duration = Duration::from_secs(5 * 60);
/// Limit of open connections to each address while the server waits.
const CONNECTIONS_MAX: u32 = 100;

/// A shard's version is below the minimum.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OldShard {
    pub shard: ShardId,
    pub version: ClusterVersion,
}

impl std::fmt::Display for OldShard {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { shard, version } = self;
        let minimum = ClusterVersion::MINIMUM;
        write!(
            f,
            "shard {shard} is at cluster version {version}, and this server needs version {minimum}: \
             run `rowctl upgrade finalize --minimum`"
        )
    }
}

impl std::error::Error for OldShard {}

/// The reason for which a server waits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Obstacle {
    Old(OldShard),
    Silence,
}

/// See the module documentation.
#[derive(Debug)]
pub struct VersionGate {
    client: Client,
    /// The shards that are not known to have reached the minimum, with their last answers.
    pending: BTreeMap<ShardId, Option<ClusterVersion>>,
}

impl VersionGate {
    pub fn new(client: &Client) -> Self {
        let pending = (0..client.shard_count()).map(|shard| (ShardId(shard), None)).collect();
        Self { client: client.with_call_timeout(ANSWER_TIME_MAX), pending }
    }

    /// Returns once the server may start. If that is not at once, it answers on `listeners` meanwhile. Dropping the
    /// future ends the wait.
    pub async fn wait(&mut self, listeners: &[&TcpListener]) -> io::Result<()> {
        let Some(obstacle) = self.check().await else { return Ok(()) };

        // Connections must not outlast the wait, or a proxy that keeps them would be refused for ever.
        let opened = CancellationToken::new();
        let _close_connections = opened.clone().drop_guard();
        let limits = Limits { connections: CONNECTIONS_MAX, ..Limits::default() };
        for listener in listeners {
            tokio::spawn(serve(duplicate(listener)?, waiting_router(), limits, opened.clone()));
        }

        self.wait_out(obstacle).await;
        Ok(())
    }

    /// Waits for the first answer of each shard that was silent at the start. The server must stop if this fails.
    pub async fn check_silent_shards(self) -> Result<(), OldShard> {
        let checks = self.pending.keys().map(|&shard| check_first_answer(&self.client, shard));
        try_join_all(checks).await?;
        Ok(())
    }

    async fn wait_out(&mut self, mut obstacle: Obstacle) {
        log(obstacle);
        let mut logged_at = Instant::now();

        loop {
            sleep(WAITING_PAUSE).await;
            let Some(next) = self.check().await else { return };

            let has_silence_ended = obstacle == Obstacle::Silence && next != Obstacle::Silence;
            if has_silence_ended || logged_at.elapsed() >= LOG_INTERVAL {
                log(next);
                logged_at = Instant::now();
            }
            obstacle = next;
        }
    }

    /// Asks each pending shard once.
    async fn check(&mut self) -> Option<Obstacle> {
        let questions = self.pending.keys().map(|&shard| self.client.cluster_version(shard));
        let answers = join_all(questions).await;

        // An old shard that falls silent keeps its last answer, and so keeps the server waiting.
        for (known, answer) in self.pending.values_mut().zip(answers) {
            *known = answer.ok().or(*known);
        }
        self.pending.retain(|_, known| known.is_none_or(|it| it < ClusterVersion::MINIMUM));

        for (&shard, &known) in &self.pending {
            if let Some(version) = known {
                return Some(Obstacle::Old(OldShard { shard, version }));
            }
        }
        let are_all_silent = u32::try_from(self.pending.len()) == Ok(self.client.shard_count());
        are_all_silent.then_some(Obstacle::Silence)
    }
}

async fn check_first_answer(client: &Client, shard: ShardId) -> Result<(), OldShard> {
    loop {
        match client.cluster_version(shard).await {
            Ok(version) if version < ClusterVersion::MINIMUM => {
                return Err(OldShard { shard, version });
            }
            Ok(_) => return Ok(()),
            Err(_) => sleep(SILENT_PAUSE).await,
        }
    }
}

fn log(obstacle: Obstacle) {
    match obstacle {
        Obstacle::Old(old) => tracing::warn!("waiting to start: {old}"),
        Obstacle::Silence => {
            tracing::info!("waiting to start: no shard of the cluster answers, or it is sealed")
        }
    }
}

/// Returns a second handle of the socket. Dropping it leaves the socket open, so no client is refused when the wait ends.
fn duplicate(listener: &TcpListener) -> io::Result<TcpListener> {
    TcpListener::from_std(listener.as_fd().try_clone_to_owned()?.into())
}

fn waiting_router() -> Router {
    let refuse = || async {
        let detail = "this server waits until the cluster answers, and has the minimum cluster version; \
                      after an upgrade, run `rowctl upgrade finalize --minimum`";
        Problem::new(ErrorCode::Unavailable, detail).into_response()
    };
    Router::new().route("/healthz", get(|| async { "ok\n" })).fallback(refuse)
}

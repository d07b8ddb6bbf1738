//! Administration of a running cluster: its nodes, replicas, clocks, versions and certificates, and their diagnosis.
//!
//! This file owns the calls to single nodes, which a routing client must not make.

pub mod accept_loss;
pub mod api_record;
pub mod bookings;
pub mod certs;
pub mod clock;
pub mod diagnosis;
pub mod events;
pub mod feed_reader;
pub mod integrity;
pub mod keys;
pub mod log;
pub mod log_level;
pub mod lost_sales;
pub mod maintenance;
pub mod majority;
pub mod members;
pub mod nodes;
pub mod operations;
pub mod rebalance;
pub mod repair;
pub mod shards;
pub mod status;
pub mod token;
pub mod upgrade;
pub mod verify;

use std::collections::BTreeMap;
use std::error::Error as _;
use std::sync::OnceLock;
use std::time::{Duration, Instant};

use anyhow::Context as _;
use futures_util::future::join_all;
use rowlock_client::{Client, Config};
use rowlock_cluster_base::context::{self, WITHOUT_TLS};
use rowlock_proto::failure::Failure;
use rowlock_proto::v1;
use rowlock_proto::v1::backup_client::BackupClient;
use rowlock_proto::v1::cluster_client::ClusterClient;
use rowlock_proto::v1::diagnosis_client::DiagnosisClient;
use rowlock_proto::v1::inventory_client::InventoryClient;
use rowlock_proto::v1::log_archive_client::LogArchiveClient;
use rowlock_proto::v1::members_client::MembersClient;
use rowlock_proto::v1::presence_client::PresenceClient;
use rowlock_proto::v1::repair_client::RepairClient;
use rowlock_tls::{Dialer, Tls};
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, Status};

/// For answers that a node has at hand. A node that hangs still accepts connections.
const ASK_TIMEOUT: Duration = Duration::from_secs(2);
/// For changes of the cluster. Each is a command like any other, and may have to find the shard that keeps the
/// cluster's record.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(30);
const CHANGE_WAIT: Duration = Duration::from_secs(15);
/// A change is given up after this time if the shard that keeps the record has no majority.
const CHANGE_WAIT_WITHOUT_MAJORITY: Duration = Duration::from_secs(3);
const CHANGE_PAUSE: Duration = Duration::from_millis(250);
/// For calls that read a whole replica, which may be large. Pings notice a hanging node sooner.
const WORK_TIMEOUT: Duration = Duration::from_secs(60 * 60);
const PING_INTERVAL: Duration = Duration::from_secs(5);
const PING_TIMEOUT: Duration = Duration::from_secs(10);
/// Largest message. A chunk of a snapshot has one row at least, and rows may be large. So may log entries.
const CHUNK_BYTES_MAX: usize = 64 << 20;

/// The operator's certificate.
static TLS: OnceLock<Tls> = OnceLock::new();

/// Sets the certificate that is shown to nodes from now on.
pub fn act_as(tls: Tls) {
    // Only the first call counts, and there is only one.
    TLS.set(tls).ok();
}

fn dialer() -> Dialer {
    context::dialer(TLS.get().cloned())
}

/// Lets later connections reach the nodes of `map` through one another, and through `endpoints`.
fn learn_routes(map: &v1::ClusterMap, endpoints: &[String]) {
    let dialer = dialer();
    dialer.set_nodes(&map.cluster, map.nodes.iter().map(|node| (&*node.addr, node.node)));
    dialer.add_endpoints(&map.cluster, endpoints);
}

async fn channel(addr: &str, timeout: Duration) -> anyhow::Result<Channel> {
    let endpoint = Endpoint::from_shared(format!("http://{addr}"))
        .with_context(|| format!("invalid address {addr}: expected HOST:PORT"))?
        .http2_keep_alive_interval(PING_INTERVAL)
        .keep_alive_timeout(PING_TIMEOUT)
        .timeout(timeout);
    let channel = dialer().connect(&endpoint).await;
    channel.with_context(|| format!("reach {addr}{}", hint()))
}

/// Connects a routing client whose calls give up after `timeout`.
pub async fn client(endpoints: Vec<String>, timeout: Duration) -> anyhow::Result<Client> {
    let config = Config { endpoints, call_timeout: timeout, connect_timeout: timeout };
    Ok(Client::connect_by(config, &dialer()).await?)
}

pub async fn node(addr: &str) -> anyhow::Result<ClusterClient<Channel>> {
    Ok(ClusterClient::new(channel(addr, WORK_TIMEOUT).await?))
}

/// Client for metrics, logs and log levels. The caller sets the deadline.
pub async fn diagnosis(addr: &str) -> anyhow::Result<DiagnosisClient<Channel>> {
    let client = DiagnosisClient::new(channel(addr, WORK_TIMEOUT).await?);
    Ok(client.max_decoding_message_size(CHUNK_BYTES_MAX))
}

/// Returns the API servers that have announced themselves to a node.
pub async fn api_servers(addr: &str) -> anyhow::Result<v1::ApiServers> {
    let mut client = PresenceClient::new(channel(addr, ASK_TIMEOUT).await?);
    Ok(client.list_api_servers(v1::ListApiServersRequest {}).await?.into_inner())
}

/// Client for saving and restoring shards. Each client has a connection of its own.
pub async fn backup(addr: &str) -> anyhow::Result<BackupClient<Channel>> {
    let client = BackupClient::new(channel(addr, WORK_TIMEOUT).await?);
    Ok(client.max_decoding_message_size(CHUNK_BYTES_MAX))
}

/// Client for following logs, and for reporting how far they are archived.
pub async fn log_archive(addr: &str) -> anyhow::Result<LogArchiveClient<Channel>> {
    let client = LogArchiveClient::new(channel(addr, WORK_TIMEOUT).await?);
    Ok(client.max_decoding_message_size(CHUNK_BYTES_MAX))
}

/// Client for repairing shards that are halted.
pub async fn repair(addr: &str) -> anyhow::Result<RepairClient<Channel>> {
    let client = RepairClient::new(channel(addr, WORK_TIMEOUT).await?);
    Ok(client.max_decoding_message_size(CHUNK_BYTES_MAX))
}

/// A node's message, or the innermost cause of a failed connection, without the terms of the protocol.
pub fn status_error(status: Status) -> anyhow::Error {
    if let Some(failure) = Failure::of(&status) {
        return failure.into();
    }
    let cause = std::iter::successors(status.source(), |&error| error.source()).last();
    let text = cause.map_or_else(|| status.message().to_owned(), ToString::to_string);
    if text.is_empty() { status.into() } else { anyhow::Error::msg(text) }
}

/// Explains a failure of a connection's first call. A node refuses a certificate only after the client's side of the
/// handshake is over, and the connection may close before the reason is read.
fn first_call_error(status: Status) -> anyhow::Error {
    let mut causes = std::iter::successors(status.source(), |&error| error.source());
    let is_closed = status.source().is_some() && !causes.any(|it| it.is::<tonic::TimeoutExpired>());
    let error = status_error(status);
    if !is_closed || TLS.get().is_none() {
        return error;
    }
    anyhow::anyhow!(
        "{error}. If the node refuses this certificate, as after a revocation, its log says `caller refused`"
    )
}

/// The map, from the first node that gives it. From then on, its nodes can also be reached through one another.
pub async fn map(endpoints: &[String]) -> anyhow::Result<v1::ClusterMap> {
    let mut last = anyhow::anyhow!("no node addresses were given: use --endpoints");
    for addr in endpoints {
        let map = async {
            let mut client = InventoryClient::new(channel(addr, ASK_TIMEOUT).await?);
            let reply = client.get_map(v1::GetMapRequest {}).await;
            anyhow::Ok(
                reply
                    .map_err(first_call_error)
                    .with_context(|| asked(addr, "the cluster map"))?
                    .into_inner(),
            )
        };
        match map.await {
            Ok(map) => {
                learn_routes(&map, endpoints);
                return Ok(map);
            }
            Err(error) => last = error,
        }
    }
    Err(last)
}

pub async fn status(addr: &str) -> anyhow::Result<v1::StatusReply> {
    let mut node = ClusterClient::new(channel(addr, ASK_TIMEOUT).await?);
    let reply = node.status(v1::StatusRequest {}).await;
    Ok(reply.map_err(status_error).with_context(|| asked(addr, "its status"))?.into_inner())
}

/// Returns the ends of a node's logs. The inner error is the node's own.
pub async fn survey(
    addr: &str,
    request: v1::SurveyRequest,
) -> anyhow::Result<Result<v1::SurveyReply, Status>> {
    let mut node = BackupClient::new(channel(addr, CHANGE_TIMEOUT).await?);
    Ok(node.survey(request).await.map(tonic::Response::into_inner))
}

/// Returns the status of every node of the map, or `None` for one that does not answer.
pub async fn statuses(map: &v1::ClusterMap) -> BTreeMap<u64, Option<v1::StatusReply>> {
    let asked = map.nodes.iter().map(|node| async {
        let status = status(&node.addr).await;
        (node.node, status.map_err(|error| tracing::debug!("{error:#}")).ok())
    });
    join_all(asked).await.into_iter().collect()
}

fn hint() -> &'static str {
    if TLS.get().is_none() { WITHOUT_TLS } else { "" }
}

fn asked(addr: &str, what: &str) -> String {
    format!("ask {addr} for {what}{}", hint())
}

/// Returns a node's view of the cluster, and the shards that it leads.
pub async fn look(addr: &str) -> anyhow::Result<v1::LookReply> {
    let mut node = MembersClient::new(channel(addr, ASK_TIMEOUT).await?);
    let reply = node.look(v1::LookRequest { epoch: None }).await;
    Ok(reply
        .map_err(status_error)
        .with_context(|| asked(addr, "the cluster's members"))?
        .into_inner())
}

/// Changes the cluster's own record, by the first node that can. Waits while the shard that keeps it elects a leader.
pub async fn change(
    endpoints: &[String],
    change: v1::change_request::Change,
) -> anyhow::Result<v1::ChangeReply> {
    let began = Instant::now();
    loop {
        let mut last = anyhow::anyhow!("no node addresses were given: use --endpoints");
        for addr in endpoints {
            let asked = async {
                let mut node = MembersClient::new(channel(addr, CHANGE_TIMEOUT).await?);
                let change = Some(change.clone());
                let request = v1::ChangeRequest { change, from: None };
                Ok::<_, anyhow::Error>(node.change(request).await)
            };
            match asked.await {
                Ok(Ok(reply)) => return Ok(reply.into_inner()),
                Ok(Err(status)) if status.code() == Code::Unavailable => {
                    last = anyhow::anyhow!("{addr}: {}", status.message());
                }
                // The reason is for the caller, and any other node would say the same.
                Ok(Err(status)) => return Err(status_error(status)),
                Err(error) => last = error,
            }
        }
        let is_hopeless = began.elapsed() > CHANGE_WAIT_WITHOUT_MAJORITY
            && majority::find(endpoints).await.iter().any(|lost| lost.shard == 0);
        if is_hopeless || began.elapsed() > CHANGE_WAIT {
            return Err(last);
        }
        tokio::time::sleep(CHANGE_PAUSE).await;
    }
}

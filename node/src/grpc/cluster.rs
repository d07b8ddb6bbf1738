//! The `Cluster` service: for administrators, and for the clocks of other nodes.

use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use openraft::ServerState;
use openraft::async_runtime::WatchReceiver as _;
use rowlock_proto::version::ClusterVersion;
use rowlock_proto::{NodeId, v1};
use rowlock_raft_store::residency::{self, StateDigest};
use rowlock_raft_store::state_machine::StateHandle;
use tokio_util::sync::CancellationToken;
use tonic::{Request, Response, Status};

use super::earlier_api_servers::EarlierApiServers;
use super::service::serve;
use super::status::{blocking, replica};
use crate::base::clock::Clock;
use crate::base::meta::{CurrentMap, Marker};
use crate::base::version::Versions;
use crate::group::{Group, Groups};
use crate::health::Health;
use crate::health::audit::{audit, shares};
use crate::health::compaction::Compaction;
use crate::health::integrity::Integrity;
use crate::membership::upgrade;
use crate::net::{Peers, Transports};

/// Default and largest timeout of a digest that waits for its replica.
const DIGEST_WAIT_DEFAULT: Duration = Duration::from_secs(5);
const DIGEST_WAIT_MAX: Duration = Duration::from_secs(60);
const TRANSFER_WAIT_MAX: Duration = Duration::from_secs(5);

/// Answers about this node and its replicas.
#[derive(Clone, Debug)]
pub(crate) struct Service {
    pub(crate) map: CurrentMap,
    pub(crate) here: NodeId,
    pub(crate) versions: Arc<Versions>,
    pub(crate) transports: Arc<Transports>,
    pub(crate) groups: Arc<Groups>,
    pub(crate) earlier_api_servers: EarlierApiServers,
    pub(crate) clock: Arc<Clock>,
    pub(crate) health: Arc<Health>,
    pub(crate) compaction: Compaction,
    pub(crate) take_over: Arc<Marker<v1::TakeOver>>,
    /// The data directory.
    pub(crate) data: Arc<Path>,
    pub(crate) peers: Arc<Peers>,
    pub(crate) integrity: Arc<Integrity>,
    pub(crate) started: Instant,
    /// Cancelled to stop the process, as after a signal.
    pub(crate) stop: CancellationToken,
}

serve! {
    v1::cluster_server::Cluster;

    status(v1::StatusRequest) -> v1::StatusReply;
    replica_digest(v1::DigestRequest) -> v1::DigestReply;
    audit(v1::AuditRequest) -> v1::AuditReply;
    list_shares(v1::SharesRequest) -> v1::SharesReply;
    transfer_leader(v1::TransferLeaderRequest) -> v1::TransferLeaderReply;
    drain_leaders(v1::DrainLeadersRequest) -> v1::DrainLeadersReply;
    compact(v1::CompactRequest) -> v1::CompactReply;
    set_take_over(v1::SetTakeOverRequest) -> v1::SetTakeOverReply;
    clock(v1::ClockRequest) -> v1::ClockReply;
    accept_time(v1::AcceptTimeRequest) -> v1::AcceptTimeReply;
    raise_version(v1::RaiseVersionRequest) -> v1::RaiseVersionReply;
    stop(v1::StopRequest) -> v1::StopReply;
}

impl Service {
    async fn status(
        &self,
        _request: Request<v1::StatusRequest>,
    ) -> Result<Response<v1::StatusReply>, Status> {
        let reading = self.clock.reading(self.clock.now());
        let disk = self.health.disk_usage();
        let superseded = self.health.seal.successor().unwrap_or_default();
        Ok(Response::new(v1::StatusReply {
            node: self.here.0,
            cluster: Bytes::copy_from_slice(&self.map.borrow().layout.cluster.0),
            version: rowlock_proto::build::VERSION.to_owned(),
            uptime_ms: u64::try_from(self.started.elapsed().as_millis()).unwrap_or(u64::MAX),
            clock_offset_us: reading.offset_us,
            clock_error_us: reading.error_us,
            clock_checked: reading.checked,
            replicas: self.groups.iter().map(|group| replica_status(&group)).collect(),
            clock_jump_us: reading.jump_us,
            refused_nodes: self.peers.refused(),
            suspension: self.integrity.reported_suspension(),
            kept_stores: self.integrity.kept_stores(),
            take_over: self.take_over.get(),
            successor: superseded.successor,
            successor_location: superseded.location,
            commit: rowlock_proto::build::commit().to_owned(),
            is_development_build: rowlock_proto::build::IS_DEVELOPMENT,
            cluster_version_max: self.versions.supported.number(),
            cluster_version_required: self.versions.required().number(),
            earlier_api_servers: self.earlier_api_servers.list(),
            alarms: [self.integrity.alarms(), self.health.alarms()].concat(),
            disk_free_bytes: disk.free_bytes,
            disk_total_bytes: disk.total_bytes,
        }))
    }

    async fn replica_digest(
        &self,
        request: Request<v1::DigestRequest>,
    ) -> Result<Response<v1::DigestReply>, Status> {
        let v1::DigestRequest { shard, min_index, timeout_ms } = request.into_inner();
        let group = replica(&self.groups, shard)?;
        let wait = match timeout_ms {
            0 => DIGEST_WAIT_DEFAULT,
            ms => Duration::from_millis(ms.into()).min(DIGEST_WAIT_MAX),
        };
        // Index 0 asks for any state, even that of a replica without entries.
        let reached = group.state().await_applied(min_index);
        if min_index > 0 && tokio::time::timeout(wait, reached).await.is_err() {
            let applied = group.state().applied_index().unwrap_or(0);
            return Err(Status::deadline_exceeded(format!(
                "timed out waiting for the replica, which has applied up to index {applied}"
            )));
        }
        let state = group.state().clone();
        let reply = blocking(move || digest(&state)).await?.map_err(|error| unreadable(&error))?;
        Ok(Response::new(reply))
    }

    async fn audit(
        &self,
        request: Request<v1::AuditRequest>,
    ) -> Result<Response<v1::AuditReply>, Status> {
        let state = replica(&self.groups, request.into_inner().shard)?.state().clone();
        let reply = blocking(move || audit(&state)).await?.map_err(|error| unreadable(&error))?;
        Ok(Response::new(reply))
    }

    async fn list_shares(
        &self,
        request: Request<v1::SharesRequest>,
    ) -> Result<Response<v1::SharesReply>, Status> {
        let state = replica(&self.groups, request.into_inner().shard)?.state().clone();
        let reply = blocking(move || shares(&state)).await?.map_err(|error| unreadable(&error))?;
        Ok(Response::new(reply))
    }

    async fn transfer_leader(
        &self,
        request: Request<v1::TransferLeaderRequest>,
    ) -> Result<Response<v1::TransferLeaderReply>, Status> {
        let v1::TransferLeaderRequest { shard, to_node } = request.into_inner();
        let group = replica(&self.groups, shard)?;
        let to = group
            .voter_on(NodeId(to_node))
            .ok_or_else(|| Status::invalid_argument("that node has no replica of the shard"))?;
        if !group.is_leader() {
            return Err(Status::failed_precondition("this node does not lead the shard"));
        }
        let term = group.term();
        // A leader that has begun to hand over takes no more commands: if the successor were not ready, no node would
        // take any for seconds.
        if !group.ready().contains(&to) {
            return Err(Status::failed_precondition(format!(
                "node {to_node} can't lead the shard now: it does not answer, has to catch up first, or is damaged"
            )));
        }
        if group.admission().is_peer_drained(NodeId(to_node)) {
            return Err(Status::failed_precondition(format!(
                "the leaders of node {to_node} are drained: first run `rowctl node drain {to_node} --leaders-only --undo`"
            )));
        }
        if self.health.is_worse(NodeId(to_node)) {
            return Err(Status::failed_precondition(format!(
                "node {to_node} has an alarm, and would hand the shard back: run `rowctl doctor`"
            )));
        }
        let sent = group.raft().trigger().transfer_leader(to.0).await;
        sent.map_err(|error| Status::unavailable(error.to_string()))?;
        group.set_transferred_term(Some(term));
        let wait = group.raft().wait(Some(TRANSFER_WAIT_MAX));
        let done = wait.current_leader(to.0, "transfer of leadership").await;
        let done = done.inspect_err(|_| group.set_transferred_term(None));
        done.map_err(|error| Status::deadline_exceeded(error.to_string()))?;
        Ok(Response::new(v1::TransferLeaderReply { leader_node: to_node }))
    }

    async fn drain_leaders(
        &self,
        request: Request<v1::DrainLeadersRequest>,
    ) -> Result<Response<v1::DrainLeadersReply>, Status> {
        let drain = (!request.into_inner().undo).then_some(());
        let (health, data) = (Arc::clone(&self.health), Arc::clone(&self.data));
        let set = blocking(move || health.leader_drain.set(&data, drain)).await?;
        set.map_err(|error| Status::internal(format!("record the drain: {error}")))?;
        Ok(Response::new(v1::DrainLeadersReply {}))
    }

    async fn compact(
        &self,
        _request: Request<v1::CompactRequest>,
    ) -> Result<Response<v1::CompactReply>, Status> {
        let ended = self.stop.run_until_cancelled(self.compaction.clone().run()).await;
        let ended = ended.ok_or_else(|| Status::unavailable("the node is stopping"))?;
        ended.map(Response::new).map_err(|error| Status::failed_precondition(format!("{error:#}")))
    }

    async fn set_take_over(
        &self,
        request: Request<v1::SetTakeOverRequest>,
    ) -> Result<Response<v1::SetTakeOverReply>, Status> {
        let (marker, data) = (Arc::clone(&self.take_over), Arc::clone(&self.data));
        let set = blocking(move || marker.set(&data, request.into_inner().take_over)).await?;
        set.map_err(|error| Status::internal(format!("record the take-over: {error}")))?;
        Ok(Response::new(v1::SetTakeOverReply {}))
    }

    async fn clock(
        &self,
        _request: Request<v1::ClockRequest>,
    ) -> Result<Response<v1::ClockReply>, Status> {
        let expected_unix_us = self.clock.known_us(self.clock.now()).unwrap_or(0);
        let (unix_us, health) = (self.clock.wall_us(), Some(self.health.report()));
        Ok(Response::new(v1::ClockReply { unix_us, expected_unix_us, health }))
    }

    async fn accept_time(
        &self,
        request: Request<v1::AcceptTimeRequest>,
    ) -> Result<Response<v1::AcceptTimeReply>, Status> {
        let v1::AcceptTimeRequest { unix_us } = request.into_inner();
        let accepted = self.clock.accept(unix_us);
        let accepted = accepted
            .map_err(|disagreement| Status::failed_precondition(disagreement.to_string()))?;
        if accepted {
            tracing::warn!(unix_us, "an operator accepted the time that the clocks jumped to");
        }
        Ok(Response::new(v1::AcceptTimeReply { accepted }))
    }

    async fn raise_version(
        &self,
        request: Request<v1::RaiseVersionRequest>,
    ) -> Result<Response<v1::RaiseVersionReply>, Status> {
        let v1::RaiseVersionRequest { shard, version } = request.into_inner();
        let (group, map) = (replica(&self.groups, shard)?, Arc::clone(&self.map.borrow()));
        let version = ClusterVersion::of(version);
        let raised =
            upgrade::raise(&self.versions, self.here, &map, &self.transports, &group, version);
        raised.await.map_err(|error| match error {
            upgrade::Error::NotReady(_) | upgrade::Error::Save(_) => {
                Status::failed_precondition(error.to_string())
            }
            upgrade::Error::NotLeader(_) | upgrade::Error::Unknown(_) => {
                Status::unavailable(error.to_string())
            }
        })?;
        Ok(Response::new(v1::RaiseVersionReply {}))
    }

    async fn stop(
        &self,
        _request: Request<v1::StopRequest>,
    ) -> Result<Response<v1::StopReply>, Status> {
        self.stop.cancel();
        Ok(Response::new(v1::StopReply {}))
    }
}

fn replica_status(group: &Group) -> v1::ReplicaStatus {
    let watch = group.raft().metrics();
    let metrics = watch.borrow_watched();
    let role = match (&metrics.running_state, metrics.state) {
        (Err(_), _) | (Ok(()), ServerState::Shutdown) => "halted",
        (Ok(()), ServerState::Leader) if group.is_leader() => "leader",
        (Ok(()), ServerState::Follower) => "follower",
        // A leader that gets no answers from a majority is shown as a candidate.
        (Ok(()), ServerState::Leader | ServerState::Candidate) => "candidate",
        (Ok(()), ServerState::Learner) => "learner",
    };
    let state = group.state();
    let fault = match (state.halted(), &metrics.running_state) {
        (Some(halted), _) => halted.to_string(),
        (None, Err(fatal)) => fatal.to_string(),
        (None, Ok(())) => String::new(),
    };
    let progress = state.progress();
    v1::ReplicaStatus {
        shard: group.shard().0,
        replica: group.replica().0,
        role: role.to_owned(),
        term: metrics.current_term,
        leader_node: group.leader().map_or(0, |node| node.0),
        last_log_index: metrics.last_log_index.unwrap_or(0),
        applied_index: state.applied_index().unwrap_or(0),
        persisted_index: state.persisted_index().unwrap_or(0),
        revision: progress.revision,
        log_time_ms: progress.clock_ms,
        queue_len: group.queue_len() as u64,
        fault,
        halted_index: state.halted().map(|halted| halted.index),
        unapplied_from: state.unapplied_from(),
        cluster_version: state.version().number(),
    }
}

fn unreadable(error: &residency::Error) -> Status {
    Status::failed_precondition(error.to_string())
}

/// Returns the digest that replicas are compared by, of state and audit chains: equal indexes mean equal digests.
fn digest(handle: &StateHandle) -> Result<v1::DigestReply, residency::Error> {
    let found = handle.digest()?;
    let StateDigest { applied_index, revision, clock_ms, .. } = found;
    Ok(v1::DigestReply {
        revision,
        applied_index: applied_index.unwrap_or(0),
        digest: Bytes::copy_from_slice(&found.of_all()),
        log_time_ms: clock_ms,
    })
}

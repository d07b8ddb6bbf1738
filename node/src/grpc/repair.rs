//! The `Repair` service: checks for damage, reads logs, and gets a shard past an entry that halts it.

use std::sync::Arc;

use bytes::Bytes;
use openraft::EntryPayload as Payload;
use rowlock_core::codec;
use rowlock_proto::{NodeId, v1};
use rowlock_raft_store::reserve::Level;
use rowlock_raft_store::state_machine::StateHandle;
use rowlock_raft_store::types::{Entry, Snapshot};
use rowlock_types::Command;
use tonic::{Request, Response, Status, Streaming};

use super::backup::{damaged, next, push};
use super::service::serve;
use super::status::{blocking, check_addressee, replica};
use crate::base::meta::{CurrentMap, Map};
use crate::group::Groups;
use crate::health::integrity::{Integrity, Witness};
use crate::membership::map_sync::poll_peers;
use crate::membership::moves::Replicas;
use crate::net::{LocalNode, Peers};

/// Entries of one answer.
const ENTRIES_MAX: u32 = 1_000;

/// Reads and repairs logs.
#[derive(Clone, Debug)]
pub(crate) struct Service {
    pub(crate) groups: Arc<Groups>,
    pub(crate) here: LocalNode,
    pub(crate) map: CurrentMap,
    pub(crate) peers: Arc<Peers>,
    pub(crate) integrity: Arc<Integrity>,
    pub(crate) witness: Arc<Witness>,
    pub(crate) replicas: Arc<Replicas>,
}

impl Service {
    fn state(&self, shard: u32) -> Result<StateHandle, Status> {
        let group = replica(&self.groups, shard)?;
        Ok(group.state().clone())
    }

    /// Returns the map with only the leaders that answer now.
    async fn poll_leaders(&self) -> Map {
        let mut map = Map::clone(&self.map.borrow());
        map.shards.iter_mut().for_each(|shard| shard.index = None);
        poll_peers(&map, &self.groups, &self.peers).await
    }

    fn check_node(&self, node: u64) -> Result<(), Status> {
        let here = self.here.node;
        if here.0 == node {
            return Ok(());
        }
        Err(Status::failed_precondition(format!("meant for node {node}, this is {here}")))
    }
}

serve! {
    v1::repair_server::Repair;

    read_log(v1::ReadLogRequest) -> v1::ReadLogReply;
    prepare_skip(v1::PrepareSkipRequest) -> v1::PrepareSkipReply;
    empty_entry(v1::EmptyEntryRequest) -> v1::EmptyEntryReply;
    rebuild_replica(Streaming<v1::RebuildPart>) -> v1::RebuildReply;
    check(v1::CheckRequest) -> v1::CheckReply;
    digest_at_cut(v1::CutRequest) -> v1::CutDigest;
    report_comparison(v1::Comparison) -> v1::ComparisonReply;
    exchange_marks(v1::Hello) -> v1::Hello;
    accept_loss(v1::AcceptLossRequest) -> v1::AcceptLossReply;
    discard_fork(v1::DiscardForkRequest) -> v1::DiscardForkReply;
}

impl Service {
    async fn read_log(
        &self,
        request: Request<v1::ReadLogRequest>,
    ) -> Result<Response<v1::ReadLogReply>, Status> {
        let v1::ReadLogRequest { shard, from, count, details, truncated } = request.into_inner();
        let state = self.state(shard)?;
        let count = count.min(ENTRIES_MAX);

        let read = move || match truncated {
            true => state.truncated_entries(from),
            false => state.log_entries(from, from.saturating_add(count.into())),
        };
        let entries = blocking(read).await?;
        let entries = entries.map_err(|fault| Status::internal(fault.to_string()))?;

        let entries =
            entries.iter().take(count as usize).map(|entry| shown(entry, details)).collect();
        Ok(Response::new(v1::ReadLogReply { entries, truncated }))
    }

    async fn prepare_skip(
        &self,
        request: Request<v1::PrepareSkipRequest>,
    ) -> Result<Response<v1::PrepareSkipReply>, Status> {
        let v1::PrepareSkipRequest { shard, index, accept_loss } = request.into_inner();
        let state = self.state(shard)?;
        let prepared = blocking(move || state.prepare_skip(index, accept_loss)).await?;
        prepared.map_err(|error| Status::failed_precondition(error.to_string()))?;
        tracing::warn!(shard, index, "an operator prepared to skip a log entry");
        Ok(Response::new(v1::PrepareSkipReply {}))
    }

    async fn empty_entry(
        &self,
        request: Request<v1::EmptyEntryRequest>,
    ) -> Result<Response<v1::EmptyEntryReply>, Status> {
        let v1::EmptyEntryRequest { shard, index } = request.into_inner();
        let state = self.state(shard)?;
        let emptied = blocking(move || state.empty_entry(index)).await?;
        emptied.map_err(|error| Status::failed_precondition(error.to_string()))?;
        tracing::warn!(shard, index, "an operator skipped a log entry");
        Ok(Response::new(v1::EmptyEntryReply {}))
    }

    async fn rebuild_replica(
        &self,
        request: Request<Streaming<v1::RebuildPart>>,
    ) -> Result<Response<v1::RebuildReply>, Status> {
        let mut parts = request.into_inner();
        let head = next(&mut parts).await?.filter(|head| head.chunk.is_empty());
        let head = head.ok_or_else(|| {
            Status::invalid_argument("the stream must start with the shard alone")
        })?;
        let group = replica(&self.groups, head.shard)?;
        if group.state().halted().is_none() {
            return Err(Status::failed_precondition("the replica is not halted at an entry"));
        }
        let mut receiver = group.state().receive_snapshot();
        while let Some(part) = next(&mut parts).await? {
            if group.admission().level() != Level::Normal {
                return Err(Status::resource_exhausted(
                    "the disk is almost full: make room for a second copy of the shard",
                ));
            }
            (receiver, _) = push(receiver, part.chunk).await?;
        }
        let (meta, snapshot) = receiver.finish().map_err(|error| damaged(&error))?;
        let applied_index = meta.last_log_id.map_or(0, |last| last.index);
        let replicas = Arc::clone(&self.replicas);
        // A task of its own starts the replica again even if the caller goes away.
        let rebuilt =
            tokio::spawn(
                async move { replicas.rebuild(&group, Snapshot { meta, snapshot }).await },
            );
        let rebuilt = rebuilt.await.map_err(|error| Status::internal(error.to_string()))?;
        rebuilt.map_err(|error| Status::failed_precondition(format!("{error:#}")))?;
        Ok(Response::new(v1::RebuildReply { applied_index }))
    }

    async fn check(
        &self,
        _request: Request<v1::CheckRequest>,
    ) -> Result<Response<v1::CheckReply>, Status> {
        let checked = self.integrity.check_now().await;
        checked.map_err(|error| Status::aborted(format!("{error:#}")))?;
        Ok(Response::new(v1::CheckReply {}))
    }

    async fn digest_at_cut(
        &self,
        request: Request<v1::CutRequest>,
    ) -> Result<Response<v1::CutDigest>, Status> {
        check_addressee(&self.here, request.get_ref().from.as_ref())?;
        let digest = self.integrity.digest(request.get_ref()).await;
        digest.map(Response::new).map_err(|error| Status::unavailable(format!("{error:#}")))
    }

    async fn report_comparison(
        &self,
        request: Request<v1::Comparison>,
    ) -> Result<Response<v1::ComparisonReply>, Status> {
        check_addressee(&self.here, request.get_ref().from.as_ref())?;
        self.integrity.record(request.into_inner());
        Ok(Response::new(v1::ComparisonReply {}))
    }

    async fn exchange_marks(
        &self,
        request: Request<v1::Hello>,
    ) -> Result<Response<v1::Hello>, Status> {
        let theirs = request.into_inner();
        check_addressee(&self.here, Some(&theirs))?;
        self.witness.check(&theirs).map_err(Status::failed_precondition)?;

        let mut ours = self.here.hello(NodeId(theirs.from_node));
        self.witness.add_marks(&mut ours);
        Ok(Response::new(ours))
    }

    async fn accept_loss(
        &self,
        request: Request<v1::AcceptLossRequest>,
    ) -> Result<Response<v1::AcceptLossReply>, Status> {
        self.check_node(request.get_ref().node)?;
        let accepted = self.integrity.accept_loss(&self.poll_leaders().await).await;
        accepted.map_err(|error| Status::failed_precondition(format!("{error:#}")))?;
        Ok(Response::new(v1::AcceptLossReply {}))
    }

    async fn discard_fork(
        &self,
        request: Request<v1::DiscardForkRequest>,
    ) -> Result<Response<v1::DiscardForkReply>, Status> {
        self.check_node(request.get_ref().node)?;
        let discarded = self.integrity.discard_fork(&self.poll_leaders().await).await;
        discarded.map_err(|error| Status::failed_precondition(format!("{error:#}")))?;
        Ok(Response::new(v1::DiscardForkReply {}))
    }
}

fn shown(entry: &Entry, details: bool) -> v1::LogEntry {
    let mut found = v1::LogEntry {
        term: entry.log_id.leader_id.term,
        index: entry.log_id.index,
        ..v1::LogEntry::default()
    };
    found.kind = match &entry.payload {
        Payload::Blank => "empty",
        Payload::Membership(_) => "members",
        Payload::Normal(payload) => match codec::decode_batch(payload.bytes()) {
            Ok(batch) => {
                found.stamp_ms = batch.stamp_ms;
                found.commands = batch.commands.iter().map(|it| command(it, details)).collect();
                "commands"
            }
            Err(error) => {
                found.error = error.to_string();
                "unreadable"
            }
        },
    }
    .to_owned();
    found
}

fn command(command: &Command, details: bool) -> v1::LoggedCommand {
    v1::LoggedCommand {
        name: command.kind.code().name().to_owned(),
        principal: Bytes::copy_from_slice(&command.principal.to_bytes()),
        key: Bytes::copy_from_slice(&command.key.to_bytes()),
        details: if details { format!("{:?}", command.kind) } else { String::new() },
    }
}

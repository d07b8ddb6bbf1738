//! The `Backup` service: saves the states of shards, and creates shards from them.
//!
//! The code handles these failures:
//! - A backup must not hold up sales: chunks are read from a view of the engine when they are asked for, beside the
//!   thread that serves.
//! - The shard is there already: nothing that has ever had an entry, or a vote, is begun again.
//! - Two begin it: only the node that is first in the shard does, one shard at a time. `staging.rs` has the other way.
//! - The shards come from different backups: the node is bound to one (`restored_from.rs`), and refuses any other.
//! - This node lost its disk, and the shard lives on elsewhere: those who have it refuse this node, so it never meets
//!   them.
//! - The stream breaks off: what came is deleted, and the shard has still never been.

mod staging;

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::stream::{self, BoxStream, StreamExt as _};
use openraft::async_runtime::WatchReceiver as _;
use rowlock_proto::backup::REVISIONS_SKIPPED;
use rowlock_proto::version::ClusterVersion;
use rowlock_proto::{NodeId, ShardId, v1};
use rowlock_raft_store::snapshot::{self, Restore, SnapshotReader, SnapshotReceiver};
use rowlock_raft_store::store::Store;
use rowlock_raft_store::types::{Incarnation, ReplicaLocation};
use tokio::sync::Mutex;
use tonic::{Request, Response, Status, Streaming};

use self::staging::Staging;
use super::service::serve;
use super::status::{blocking, replica};
use crate::backup::survivor::{self, Checkpoint, Saved, saved_moment};
use crate::backup::{last_backup, restored_from};
use crate::base::clock::Clock;
use crate::base::meta::CurrentMap;
use crate::base::version::Versions;
use crate::group::seal::Seal;
use crate::group::{Group, Groups};
use crate::health::integrity::Suspension;
use crate::membership::host::{await_founders, founders};
use crate::membership::upgrade;
use crate::net::Transports;

/// Time for a replica to apply the log up to the index that is asked for.
const APPLIED_WAIT_MAX: Duration = Duration::from_secs(5);
/// Time for the nodes of a shard to accept one another.
const MEET_WAIT_MAX: Duration = Duration::from_secs(10);
/// A stream on which nothing comes for this long is dead.
const CHUNK_WAIT_MAX: Duration = Duration::from_secs(60);
const REPORT_BYTES_MAX: usize = 2_048;
/// The metadata of a report that may set or lift a seal.
const SEALS_KEY: &str = "rowlock-seals";

/// Implements the `Backup` service.
#[derive(Clone, Debug)]
pub(crate) struct Service {
    pub(crate) map: CurrentMap,
    pub(crate) here: NodeId,
    pub(crate) incarnation: Incarnation,
    /// The reason, if the node is suspended. Survivors are then read from a copy of its closed store.
    pub(crate) suspended: Option<String>,
    pub(crate) groups: Arc<Groups>,
    pub(crate) clock: Arc<Clock>,
    pub(crate) transports: Arc<Transports>,
    pub(crate) versions: Arc<Versions>,
    /// True if the node creates its shards by itself, without data.
    pub(crate) bootstrap: bool,
    pub(crate) data: Arc<Path>,
    /// Locked while a shard is created from a backup.
    pub(crate) restoring: Arc<Mutex<()>>,
    pub(crate) staging: Arc<Staging>,
    pub(crate) store: Arc<Store>,
    /// Locked while a checkpoint of the store exists.
    pub(crate) checkpointing: Arc<Mutex<()>>,
    pub(crate) seal: Arc<Seal>,
}

type Parts = BoxStream<'static, Result<v1::SavedPart, Status>>;

serve! {
    v1::backup_server::Backup
    where SaveStream = Parts, SaveSurvivorStream = Parts;

    save(v1::SaveShardRequest) -> Parts;
    survey(v1::SurveyRequest) -> v1::SurveyReply;
    save_survivor(v1::SaveSurvivorRequest) -> Parts;
    claim_restore(v1::ClaimRestoreRequest) -> v1::ClaimRestoreReply;
    restore(Streaming<v1::RestorePart>) -> v1::RestoreReply;
    stage(Streaming<v1::StagePart>) -> v1::StageReply;
    begin(v1::BeginRequest) -> v1::RestoreReply;
    finished(v1::BackupFinished) -> v1::BackupFinishedReply;
    report_successor(v1::SuccessorReport) -> v1::SuccessorReportReply;
}

impl Service {
    async fn save(
        &self,
        request: Request<v1::SaveShardRequest>,
    ) -> Result<Response<Parts>, Status> {
        let v1::SaveShardRequest { shard, min_index } = request.into_inner();
        if replica(&self.groups, shard)?.condition().is_damaged() {
            return Err(Status::failed_precondition("the replica is damaged: see `rowctl doctor`"));
        }
        let state = replica(&self.groups, shard)?.state().clone();
        if tokio::time::timeout(APPLIED_WAIT_MAX, state.await_applied(min_index)).await.is_err() {
            return Err(Status::deadline_exceeded("timed out waiting for the replica to catch up"));
        }
        let (moment, reader) = blocking(move || state.save()).await?.map_err(|it| unsaved(&it))?;
        tracing::info!(shard, index = moment.index, "reading this replica for a backup");
        let first = v1::SavedPart { moment: Some(saved_moment(moment)), ..Default::default() };
        Ok(Response::new(parts(first, reader, ())))
    }

    async fn survey(
        &self,
        request: Request<v1::SurveyRequest>,
    ) -> Result<Response<v1::SurveyReply>, Status> {
        let entry_indexes = request.into_inner().entry_indexes;
        let survey = if self.suspended.is_some() {
            let copy = self.copy_closed_store().await?;
            let survey = blocking(move || copy.survey(&entry_indexes)).await?;
            survey.map_err(|error| Status::failed_precondition(format!("{error:#}")))?
        } else {
            let service = self.clone();
            blocking(move || service.survey_open_store(&entry_indexes)).await?
        };

        let data = Arc::clone(&self.data);
        let (suspension, discarded_stores) = blocking(move || {
            (Suspension::load(&data).ok().flatten(), survivor::discarded_stores(&data))
        })
        .await?;
        let has_fork = suspension.is_some_and(|suspension| suspension.fork.is_some());
        Ok(Response::new(v1::SurveyReply {
            doubt: self.suspended.clone().unwrap_or_default(),
            is_forked: self.suspended.is_some() && has_fork,
            discarded_stores,
            ..survey
        }))
    }

    fn survey_open_store(&self, entry_indexes: &[u64]) -> v1::SurveyReply {
        let layout = self.map.borrow().layout;
        let histories = self.store.histories();
        let surviving = |group: Arc<Group>| {
            let (shard, state) = (group.shard(), group.state());
            let committed = histories.get(&shard).map_or(&[][..], Vec::as_slice);
            Some(survivor::surviving(shard, committed, state.last_log_id()?, state, entry_indexes))
        };

        v1::SurveyReply {
            node: self.here.0,
            cluster: layout.cluster.0.to_vec().into(),
            shards: layout.shards,
            replicas: self.groups.iter().filter_map(surviving).collect(),
            incarnation: self.incarnation.0,
            ..v1::SurveyReply::default()
        }
    }

    async fn copy_closed_store(&self) -> Result<Checkpoint, Status> {
        let turn = Arc::clone(&self.checkpointing).lock_owned().await;
        let data = Arc::clone(&self.data);
        let here = self.here;
        let layout = self.map.borrow().layout;

        let copied = blocking(move || Checkpoint::of_closed(&data, here, layout, turn)).await?;
        copied.map_err(|error| Status::failed_precondition(format!("{error:#}")))
    }

    async fn save_survivor(
        &self,
        request: Request<v1::SaveSurvivorRequest>,
    ) -> Result<Response<Parts>, Status> {
        let shard = ShardId(request.into_inner().shard);
        let saved = if self.suspended.is_some() {
            let copy = self.copy_closed_store().await?;
            blocking(move || copy.into_saved(shard)).await?
        } else {
            replica(&self.groups, shard.0)?;
            let turn = Arc::clone(&self.checkpointing).lock_owned().await;
            let (store, data) = (Arc::clone(&self.store), Arc::clone(&self.data));
            let layout = self.map.borrow().layout;
            blocking(move || Checkpoint::save(&store, &data, layout, shard, turn)).await?
        };

        let (Saved { first, reader }, checkpoint) =
            saved.map_err(|error| Status::failed_precondition(format!("{error:#}")))?;
        tracing::info!(%shard, "reading this replica and its whole log for a backup");
        Ok(Response::new(parts(first, reader, checkpoint)))
    }

    async fn claim_restore(
        &self,
        request: Request<v1::ClaimRestoreRequest>,
    ) -> Result<Response<v1::ClaimRestoreReply>, Status> {
        let wanted = request.into_inner().backup;
        if wanted.is_some() {
            self.check_not_bootstrapping()?;
        }
        Ok(Response::new(v1::ClaimRestoreReply { backup: self.claim(wanted).await? }))
    }

    async fn restore(
        &self,
        request: Request<Streaming<v1::RestorePart>>,
    ) -> Result<Response<v1::RestoreReply>, Status> {
        let mut parts = request.into_inner();
        let head = next(&mut parts).await?.and_then(|part| part.head);
        let head = head.ok_or_else(|| {
            Status::invalid_argument("the restore stream must start with a header")
        })?;
        let group = replica(&self.groups, head.shard)?;
        let _alone = self.restoring.try_lock().map_err(|_| {
            Status::failed_precondition("another shard is being restored at this node")
        })?;
        self.check_unbegun(&group)?;
        self.check_first(&group)?;
        self.check_claim(head.backup.as_ref()).await?;
        let members = self.members(&group).await?;
        let mut receiver = group.state().receive_snapshot();
        while let Some(part) = next(&mut parts).await? {
            let (back, is_last) = push(receiver, part.chunk).await?;
            receiver = back;
            if is_last {
                break;
            }
        }
        // Checked again, since receiving the state took a while.
        self.check_unbegun(&group)?;
        self.require_version(receiver.version()).await?;
        let (moment_ms, now_ms) = (head.moment_unix_ms, self.clock.wall_us() / 1_000);
        let old_cluster = cluster_of(head.backup.as_ref());
        let restore = Restore { moment_ms, now_ms, is_lossless: false, old_cluster };
        let revision = install(&group, receiver, members, restore).await?;
        Ok(Response::new(v1::RestoreReply { revision }))
    }

    async fn stage(
        &self,
        request: Request<Streaming<v1::StagePart>>,
    ) -> Result<Response<v1::StageReply>, Status> {
        self.stage_round(request.into_inner()).await?;
        Ok(Response::new(v1::StageReply {}))
    }

    async fn begin(
        &self,
        request: Request<v1::BeginRequest>,
    ) -> Result<Response<v1::RestoreReply>, Status> {
        // A task of its own keeps the shard locked to the end, even if the caller goes away.
        let begun = tokio::spawn(self.clone().begin_staged(request.into_inner())).await;
        let revision = begun.map_err(|error| Status::internal(error.to_string()))??;
        Ok(Response::new(v1::RestoreReply { revision }))
    }

    async fn finished(
        &self,
        request: Request<v1::BackupFinished>,
    ) -> Result<Response<v1::BackupFinishedReply>, Status> {
        let (data, began_ms) = (Arc::clone(&self.data), request.into_inner().began_unix_ms);
        let written = blocking(move || last_backup::write(&data, began_ms)).await?;
        written.map_err(|error| Status::internal(error.to_string()))?;
        Ok(Response::new(v1::BackupFinishedReply {}))
    }

    async fn report_successor(
        &self,
        request: Request<v1::SuccessorReport>,
    ) -> Result<Response<v1::SuccessorReportReply>, Status> {
        // Releases before 0.4.0 report playgrounds too, and take an emptied location for one without a successor.
        if !request.metadata().contains_key(SEALS_KEY) {
            return Ok(Response::new(v1::SuccessorReportReply {}));
        }

        let report = request.into_inner();
        if report.location.len() + report.successor.len() > REPORT_BYTES_MAX {
            return Err(Status::invalid_argument("the report is too long"));
        }
        let stored = self.seal.report_successor(&self.data, report).await;
        stored.map_err(|error| Status::internal(format!("store the seal: {error}")))?;
        Ok(Response::new(v1::SuccessorReportReply {}))
    }
}

impl Service {
    fn check_unbegun(&self, group: &Group) -> Result<(), Status> {
        let shard = group.shard();
        if self.map.borrow().record.epoch > 0 {
            return Err(Status::failed_precondition(
                "nodes were added or removed already: restore a backup before the new cluster is changed",
            ));
        }
        let is_uninitialized = {
            let watch = group.raft().metrics();
            let metrics = watch.borrow_watched();
            snapshot::is_uninitialized(&metrics.vote, metrics.last_log_index)
        };
        if !is_uninitialized {
            return Err(Status::failed_precondition(format!(
                "shard {shard} is already initialised: restore into a new cluster"
            )));
        }
        self.check_not_bootstrapping()
    }

    fn check_first(&self, group: &Group) -> Result<(), Status> {
        let shard = group.shard();
        if self.map.borrow().preferred_leader(shard) != Some(self.here) {
            return Err(Status::failed_precondition(format!(
                "shard {shard} must be restored through its preferred leader, which is another node"
            )));
        }
        Ok(())
    }

    /// Binds this node to `backup`, and refuses if it is bound to another.
    async fn check_claim(&self, backup: Option<&v1::BackupOrigin>) -> Result<(), Status> {
        let claimed = self.claim(backup.cloned()).await?;
        if claimed.as_ref().map(|it| &it.id) != backup.map(|it| &it.id) {
            return Err(Status::failed_precondition(
                "this cluster is being restored from another backup, or by a later version of rowctl",
            ));
        }
        Ok(())
    }

    /// Refuses a cluster version above the minimum unless all nodes support it.
    async fn require_version(&self, version: ClusterVersion) -> Result<(), Status> {
        // A restore often follows the start of the nodes at once, and they may still be connecting.
        const CONNECT_WAIT_MAX: Duration = Duration::from_secs(20);
        let map = Arc::clone(&self.map.borrow());
        let others = map.others(self.here).map(|(node, _)| node).collect();
        let required = upgrade::require_of(
            &self.versions,
            &self.transports,
            others,
            version,
            CONNECT_WAIT_MAX,
        );
        required.await.map_err(|error| Status::failed_precondition(error.to_string()))
    }

    fn check_not_bootstrapping(&self) -> Result<(), Status> {
        if self.bootstrap {
            return Err(Status::failed_precondition(
                "can't restore into a node that was started with --bootstrap: start it on an empty data \
                 directory without that flag",
            ));
        }
        Ok(())
    }

    /// Binds this node to `backup`, if one is given, and returns the backup that it is bound to.
    async fn claim(
        &self,
        backup: Option<v1::BackupOrigin>,
    ) -> Result<Option<v1::BackupOrigin>, Status> {
        let data = Arc::clone(&self.data);
        let claimed = blocking(move || match backup {
            Some(backup) => restored_from::claim(&data, backup).map(Some),
            None => restored_from::read(&data),
        });
        claimed.await?.map_err(|error| Status::internal(format!("record the backup: {error}")))
    }

    /// Returns the founders of the shard, each with its current disk.
    async fn members(&self, group: &Group) -> Result<BTreeMap<u64, ReplicaLocation>, Status> {
        let shard = group.shard();
        let map = Arc::clone(&self.map.borrow());
        let known = map.shards.iter().find(|known| known.id == shard);
        let founders = known.map(|known| founders(known, &map)).unwrap_or_default();
        let nodes: Vec<u64> = founders.values().map(|place| place.node).collect();
        let met = await_founders(&self.transports, self.here, self.incarnation, founders);
        tokio::time::timeout(MEET_WAIT_MAX, met).await.ok().flatten().ok_or_else(|| {
            Status::unavailable(format!(
                "the nodes of shard {shard} are not all connected to each other: check nodes {nodes:?}"
            ))
        })
    }
}

/// Returns the id of the cluster that a backup was taken of.
fn cluster_of(backup: Option<&v1::BackupOrigin>) -> Option<[u8; 16]> {
    backup?.cluster[..].try_into().ok()
}

/// Begins a replica with the rows that it has received, and returns its revision.
async fn install(
    group: &Group,
    receiver: SnapshotReceiver,
    members: BTreeMap<u64, ReplicaLocation>,
    restore: Restore,
) -> Result<u64, Status> {
    let beginning = blocking(move || receiver.finish_as_bootstrap(members, restore)).await?;
    let (vote, snapshot) = beginning.map_err(|error| damaged(&error))?;
    let installed = group.raft().install_full_snapshot(vote, snapshot).await;
    installed.map_err(|error| Status::internal(error.to_string()))?;
    let revision = group.state().progress().revision;
    // Raft ignores the state if this replica has voted meanwhile.
    if revision < REVISIONS_SKIPPED {
        return Err(Status::aborted(
            "another replica was restored first, and will send its state to this one",
        ));
    }
    tracing::info!(shard = group.shard().0, revision, "shard restored from a backup");
    Ok(revision)
}

/// Returns the parts of a saved state. Each is read only when the one before was taken. `source` is dropped after the
/// reader.
fn parts(first: v1::SavedPart, reader: SnapshotReader, source: impl Send + 'static) -> Parts {
    let rest = stream::unfold(Some((reader, source)), |open| async move {
        let mut open = open?;
        let read = blocking(move || {
            let chunk = open.0.next_chunk()?;
            Ok(chunk.map(|chunk| (chunk, open)))
        });
        match read.await {
            Ok(Ok(Some((chunk, open)))) => {
                Some((Ok(v1::SavedPart { chunk, ..v1::SavedPart::default() }), Some(open)))
            }
            Ok(Ok(None)) => None,
            Ok(Err(error)) => Some((Err(damaged(&error)), None)),
            Err(status) => Some((Err(status), None)),
        }
    });
    stream::once(async move { Ok(first) }).chain(rest).boxed()
}

pub(super) async fn next<T>(parts: &mut Streaming<T>) -> Result<Option<T>, Status> {
    let next = tokio::time::timeout(CHUNK_WAIT_MAX, parts.message()).await;
    next.map_err(|_| Status::deadline_exceeded("timed out waiting for the next chunk"))?
}

pub(super) async fn push(
    mut receiver: SnapshotReceiver,
    chunk: Bytes,
) -> Result<(SnapshotReceiver, bool), Status> {
    let pushed = blocking(move || {
        let pushed = receiver.push(&chunk);
        (receiver, pushed)
    });
    let (receiver, pushed) = pushed.await?;
    Ok((receiver, pushed.map_err(|error| damaged(&error))?))
}

fn unsaved(error: &snapshot::Error) -> Status {
    Status::failed_precondition(described(error))
}

pub(super) fn damaged(error: &snapshot::Error) -> Status {
    match error {
        snapshot::Error::TooNew(_) => Status::failed_precondition(described(error)),
        _ => Status::data_loss(described(error)),
    }
}

/// Returns the error with its causes.
fn described(error: &snapshot::Error) -> String {
    let mut text = error.to_string();
    let mut cause = std::error::Error::source(error);
    while let Some(next) = cause {
        text = format!("{text}: {next}");
        cause = next.source();
    }
    text
}

//! The `LogArchive` service: sends log entries to an archiver, takes its reports, and seals the log.
//!
//! The code handles these failures:
//! - An entry is replaced by a new leader, or emptied by `rowctl log skip`: only applied entries are sent, and neither
//!   can happen to those.
//! - A deposed leader takes its shard for idle: a time is vouched for only after a majority has confirmed the leader.
//! - An entry with an earlier stamp is still in flight: the leader waits until its whole log is applied.
//! - The next leader's clock is behind: the time that is vouched for is two clock bounds in the past.
//! - The archiver stalls: a part is read only when the one before was taken, and no replica is held meanwhile.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::{self, BoxStream, StreamExt as _};
use openraft::EntryPayload as Payload;
use rowlock_core::codec;
use rowlock_proto::v1;
use rowlock_raft_store::raft_bytes;
use rowlock_raft_store::types::Entry;
use rowlock_tls::Caller;
use tokio_util::sync::CancellationToken;
use tonic::{Request, Response, Status};

use super::service::serve;
use super::status::{blocking, replica};
use crate::backup::log_archive::{ARCHIVES_MAX, Archives, Report, Reports, is_housekeeping};
use crate::base::clock::Clock;
use crate::base::config::SHARDS_MAX;
use crate::group::seal::Seal;
use crate::group::{Group, Groups};

/// Time for a leader to apply the entries that it has proposed.
const APPLIED_WAIT_MAX: Duration = Duration::from_secs(2);
const PAUSE_MS_MIN: u32 = 50;
const LOCATION_BYTES_MAX: usize = 1_024;
const TASKS_MAX: usize = 16;
const TASK_BYTES_MAX: usize = 32;

/// Implements the `LogArchive` service.
#[derive(Clone, Debug)]
pub(crate) struct Service {
    pub(crate) cluster: [u8; 16],
    pub(crate) clock_bound_ms: u64,
    pub(crate) groups: Arc<Groups>,
    pub(crate) clock: Arc<Clock>,
    pub(crate) archives: Arc<Archives>,
    pub(crate) seal: Arc<Seal>,
    pub(crate) data: Arc<Path>,
    pub(crate) shutdown: CancellationToken,
}

type LogParts = BoxStream<'static, Result<v1::LogPart, Status>>;

serve! {
    v1::log_archive_server::LogArchive
    where FollowStream = LogParts;

    follow(v1::FollowLogRequest) -> LogParts;
    report(v1::ArchiveReport) -> v1::ArchiveReportReply;
    forget(v1::ForgetArchiveRequest) -> v1::ForgetArchiveReply;
    set_seal(v1::SetSealRequest) -> v1::Seal;
}

impl Service {
    async fn follow(
        &self,
        request: Request<v1::FollowLogRequest>,
    ) -> Result<Response<LogParts>, Status> {
        let v1::FollowLogRequest { cluster, shard, from, pause_ms } = request.into_inner();
        if cluster[..] != self.cluster {
            return Err(Status::failed_precondition("this node belongs to another cluster"));
        }
        if from == 0 {
            return Err(Status::invalid_argument("`from` must be at least 1"));
        }
        let pause = Duration::from_millis(pause_ms.max(PAUSE_MS_MIN).into());
        let service = self.clone();
        let parts = stream::unfold(Some((from, Duration::ZERO)), move |next| {
            let service = service.clone();
            async move {
                let (from, wait) = next?;
                tokio::time::sleep(wait).await;
                let (part, goes_on) = match service.part(shard, from).await {
                    Ok(found) => found,
                    Err(status) => return Some((Err(status), None)),
                };
                let wait = if part.is_current { pause } else { Duration::ZERO };
                let next = goes_on.then_some((from + part.entries.len() as u64, wait));
                Some((Ok(part), next))
            }
        });
        Ok(Response::new(parts.take_until(self.shutdown.clone().cancelled_owned()).boxed()))
    }

    async fn report(
        &self,
        request: Request<v1::ArchiveReport>,
    ) -> Result<Response<v1::ArchiveReportReply>, Status> {
        let certificate_expires_unix_s =
            request.extensions().get::<Caller>().and_then(Caller::expires_unix_s);
        let v1::ArchiveReport {
            location,
            archived,
            covered_unix_ms,
            is_broken,
            restorable_unix_ms,
            tasks,
        } = request.into_inner();
        if location.len() > LOCATION_BYTES_MAX || archived.len() > SHARDS_MAX as usize {
            return Err(Status::invalid_argument("the report is too long"));
        }
        // The names become labels of metrics.
        let is_name = |name: &str| {
            name.len() <= TASK_BYTES_MAX && name.bytes().all(|it| it.is_ascii_lowercase())
        };
        if tasks.len() > TASKS_MAX || !tasks.iter().all(|task| is_name(&task.name)) {
            return Err(Status::invalid_argument(format!(
                "a report may have {TASKS_MAX} tasks, each named by up to {TASK_BYTES_MAX} lower-case letters"
            )));
        }
        let tasks = tasks.into_iter().map(|task| (task.name, task.is_failing)).collect();
        let report = Report {
            archived,
            covered_unix_ms,
            is_broken,
            restorable_unix_ms,
            tasks,
            received_unix_ms: Some(self.clock.wall_us() / 1_000),
            certificate_expires_unix_s,
        };

        let taken = self.change(move |reports| {
            let fits = reports.len() < ARCHIVES_MAX || reports.contains_key(&location);
            if fits {
                reports.insert(location, report);
            }
            fits
        });
        if !taken.await? {
            return Err(Status::resource_exhausted(format!(
                "the limit of {ARCHIVES_MAX} log archives is reached: remove one with `rowctl backup archive \
                 --forget`"
            )));
        }
        Ok(Response::new(v1::ArchiveReportReply {}))
    }

    async fn forget(
        &self,
        request: Request<v1::ForgetArchiveRequest>,
    ) -> Result<Response<v1::ForgetArchiveReply>, Status> {
        let location = request.into_inner().location;
        let reply = self.change(move |reports| {
            let was_known = reports.remove(&location).is_some();
            v1::ForgetArchiveReply { was_known, others: reports.keys().cloned().collect() }
        });
        Ok(Response::new(reply.await?))
    }

    async fn set_seal(
        &self,
        request: Request<v1::SetSealRequest>,
    ) -> Result<Response<v1::Seal>, Status> {
        let v1::SetSealRequest { cluster, seal } = request.into_inner();
        if cluster[..] != self.cluster {
            return Err(Status::failed_precondition("this node belongs to another cluster"));
        }
        if seal.as_ref().is_some_and(|it| v1::seal::Stage::try_from(it.stage).is_err()) {
            return Err(Status::invalid_argument("the seal has an unknown stage"));
        }
        let changed = self.seal.change(&self.data, seal).await;
        changed
            .map(Response::new)
            .map_err(|error| Status::internal(format!("store the seal: {error}")))
    }
}

impl Service {
    async fn change<T: Send + 'static>(
        &self,
        change: impl FnOnce(&mut Reports) -> T + Send + 'static,
    ) -> Result<T, Status> {
        let archives = Arc::clone(&self.archives);
        let changed = blocking(move || archives.change(change)).await?;
        changed.map_err(|error| Status::internal(format!("store the archives' progress: {error}")))
    }

    /// Returns the part that begins at `from`, and true if this replica may have another after it.
    async fn part(&self, shard: u32, from: u64) -> Result<(v1::LogPart, bool), Status> {
        let group = replica(&self.groups, shard)?;
        let complete_until = self.complete_until(&group).await;
        let progress = group.state().progress();
        let end = progress.applied.map_or(0, |applied| applied.index + 1);
        if from >= end && complete_until.is_none() {
            return Err(Status::unavailable(match progress.halted {
                true => "the replica is halted",
                false => "the replica does not lead the shard with a majority",
            }));
        }
        if from > end {
            return Err(Status::out_of_range(format!(
                "the archive continues at entry {from}, but the shard has only {end} entries"
            )));
        }
        let state = group.state().clone();
        let entries = blocking(move || state.log_entries(from, end)).await?;
        let entries = entries.map_err(|fault| Status::internal(fault.to_string()))?;
        let mut part = v1::LogPart {
            cluster: self.cluster.to_vec().into(),
            shard,
            first: from,
            clock_bound_ms: self.clock_bound_ms,
            pinned_bytes_max: self.archives.pinned_bytes_max,
            ..v1::LogPart::default()
        };
        if from < end && entries.first().is_none_or(|first| first.log_id.index != from) {
            part.first = group.state().log_indexes().start;
            return Ok((part, false));
        }
        let is_last = from + entries.len() as u64 == end;
        let current = complete_until.filter(|_| is_last);
        part.is_current = current.is_some();
        // A replay stops before the first stamp that is too late, so it needs nothing after such an entry.
        let before_last = || last_stamp_ms(&entries).saturating_sub(1);
        part.until_ms = current.unwrap_or_else(|| before_last().min(self.clock.wall_us() / 1_000));
        part.revision = is_last.then_some(progress.revision);
        part.is_housekeeping = entries.iter().all(is_housekeeping);
        part.entries = entries.iter().map(raft_bytes::encode_entry).collect();
        Ok((part, !is_last || current.is_some()))
    }

    /// Returns a time up to which every entry is applied here; `None` unless this replica leads.
    async fn complete_until(&self, group: &Group) -> Option<u64> {
        if !group.is_leader() {
            return None;
        }
        let now_ms = self.clock.stamp_ms(self.clock.now(), &group.nodes())?;
        let committed = group.read_index().await?;
        let last = committed.max(group.state().log_indexes().end.saturating_sub(1));
        tokio::time::timeout(APPLIED_WAIT_MAX, group.state().await_applied(last)).await.ok()?;
        Some(now_ms.saturating_sub(2 * self.clock_bound_ms))
    }
}

/// Returns the stamp of the last entry with commands; 0 if there is none.
fn last_stamp_ms(entries: &[Entry]) -> u64 {
    let stamp = |entry: &Entry| match &entry.payload {
        Payload::Normal(payload) => Some(codec::decode_batch(payload.bytes()).ok()?.stamp_ms),
        Payload::Blank | Payload::Membership(_) => None,
    };
    entries.iter().rev().find_map(stamp).unwrap_or(0)
}

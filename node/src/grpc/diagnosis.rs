//! The `Diagnosis` service: metrics, busy events, the node's part of a debug bundle, and the log level.

use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use rowlock_process::log::{Current, Level};
use rowlock_proto::log::{Filter, SECONDS_MAX};
use rowlock_proto::v1;
use tonic::{Request, Response, Status};

use super::service::serve;
use super::status::blocking;
use crate::base::config::Config;
use crate::base::{log, meta};
use crate::monitoring::http::NodeState;

/// Events of one answer.
const EVENTS_MAX: u32 = 100;

/// Implements the `Diagnosis` service.
#[derive(Clone, Debug)]
pub(crate) struct Service {
    pub(crate) node: NodeState,
    pub(crate) config: Arc<Config>,
    pub(crate) started: Instant,
}

serve! {
    v1::diagnosis_server::Diagnosis;

    metrics(v1::MetricsRequest) -> v1::MetricsReply;
    busiest_events(v1::BusiestEventsRequest) -> v1::BusiestEventsReply;
    collect(v1::CollectRequest) -> v1::CollectReply;
    get_log_level(v1::GetLogLevelRequest) -> v1::LogLevel;
    set_log_level(v1::SetLogLevelRequest) -> v1::LogLevel;
}

impl Service {
    async fn metrics(
        &self,
        _request: Request<v1::MetricsRequest>,
    ) -> Result<Response<v1::MetricsReply>, Status> {
        let (node, started) = (self.node.clone(), self.started);
        let turn = Arc::clone(&node.rendering).lock_owned().await;
        // Reading the disk's size may hang, which must not stop the thread that runs Raft.
        let reply = blocking(move || {
            let age = meta::record_age(&node.data).unwrap_or_default();
            v1::MetricsReply {
                uptime_us: u64::try_from(started.elapsed().as_micros()).unwrap_or(u64::MAX),
                text: node.metrics_text(&turn),
                record_age_ms: u64::try_from(age.as_millis()).unwrap_or(u64::MAX),
                store_bytes: bytes_in(&node.data.join("store")),
            }
        });
        Ok(Response::new(reply.await?))
    }

    async fn busiest_events(
        &self,
        request: Request<v1::BusiestEventsRequest>,
    ) -> Result<Response<v1::BusiestEventsReply>, Status> {
        let limit = request.into_inner().limit.min(EVENTS_MAX) as usize;
        let groups = Arc::clone(&self.node.groups);
        let reply = blocking(move || {
            let mut events = Vec::new();
            for group in groups.iter() {
                events.extend(group.busiest_events(limit).into_iter().map(|busy| v1::BusyEvent {
                    event: Bytes::copy_from_slice(&busy.event.to_bytes()),
                    shard: group.shard().0,
                    name: busy.name,
                    commands_per_s: busy.commands_per_s,
                }));
            }
            events.sort_by(|one, other| other.commands_per_s.total_cmp(&one.commands_per_s));
            events.truncate(limit);
            v1::BusiestEventsReply { events }
        });
        Ok(Response::new(reply.await?))
    }

    async fn collect(
        &self,
        _request: Request<v1::CollectRequest>,
    ) -> Result<Response<v1::CollectReply>, Status> {
        let log_lines = blocking(log::recent_lines).await?;
        Ok(Response::new(v1::CollectReply { settings: settings(&self.config), log_lines }))
    }

    async fn get_log_level(
        &self,
        _request: Request<v1::GetLogLevelRequest>,
    ) -> Result<Response<v1::LogLevel>, Status> {
        Ok(Response::new(current(level()?)))
    }

    async fn set_log_level(
        &self,
        request: Request<v1::SetLogLevelRequest>,
    ) -> Result<Response<v1::LogLevel>, Status> {
        let v1::SetLogLevelRequest { filter, seconds } = request.into_inner();
        if seconds > SECONDS_MAX {
            return Err(Status::invalid_argument(format!(
                "the duration must be at most {SECONDS_MAX} seconds"
            )));
        }
        let level = level()?;
        if filter.is_empty() {
            level.reset();
        } else {
            let filter = filter.parse::<Filter>();
            let filter = filter.map_err(|error| Status::invalid_argument(error.to_string()))?;
            level.set(filter, (seconds > 0).then(|| Duration::from_secs(seconds)));
        }
        Ok(Response::new(current(level)))
    }
}

/// Returns the size of the files in a directory. A compaction may delete some meanwhile.
fn bytes_in(dir: &Path) -> u64 {
    let entries = dir.read_dir().into_iter().flatten().flatten();
    entries.filter_map(|entry| entry.metadata().ok()).map(|file| file.len()).sum()
}

fn level() -> Result<&'static Level, Status> {
    log::level().ok_or_else(|| {
        Status::failed_precondition("the log level is not available in an embedded node")
    })
}

fn current(level: &Level) -> v1::LogLevel {
    let Current { filter, configured, left } = level.current();
    let seconds_left = left.map(|left| left.as_secs() + u64::from(left.subsec_nanos() > 0));
    v1::LogLevel { filter, configured, seconds_left }
}

/// Returns the settings that a debug bundle may contain. Paths are left out, since they often name a person.
fn settings(config: &Config) -> Vec<v1::NodeSetting> {
    let tls = config.tls.as_ref().map(|tls| if tls.is_optional { "optional" } else { "required" });
    let peers = config.peers.0.iter().map(|(node, addr)| format!("{node}={addr}"));
    let or_default =
        |mib: Option<u64>| mib.map_or_else(|| "default".to_owned(), |it| it.to_string());
    let settings = [
        ("node", config.node.to_string()),
        ("cluster", config.cluster.to_string()),
        ("listen", config.listen.to_string()),
        ("metrics-listen", config.metrics_listen.to_string()),
        ("peers", peers.collect::<Vec<_>>().join(",")),
        ("shards", config.shards.to_string()),
        ("replicas", config.replicas.to_string()),
        ("zone", config.placement.zone.clone().unwrap_or_default()),
        ("no-automatic-repair", config.placement.no_automatic_repair.to_string()),
        ("leaders-together", config.placement.leaders_together.to_string()),
        ("rebuild-after-seconds", or_default(config.placement.rebuild_after_seconds)),
        ("bootstrap", config.bootstrap.to_string()),
        ("clock-bound-ms", config.clock_bound_ms().to_string()),
        ("disk-reserve-mib", or_default(config.disk.disk_reserve_mib)),
        ("disk-free-min-mib", or_default(config.disk.disk_free_min_mib)),
        ("disk-slow-ms", config.disk.disk_slow_ms.to_string()),
        ("check-interval-seconds", config.check.check_interval_seconds.to_string()),
        ("check-mib-per-second", config.check.check_mib_per_second.to_string()),
        ("memory", or_default(config.memory.map(|budget| budget.bytes))),
        ("event-cache-mib", config.event_cache_mib.to_string()),
        ("user-cache-mib", (config.user_cache_bytes >> 20).to_string()),
        ("feed-pinned-mib", config.feed_pinned_mib.to_string()),
        ("feed-changes", config.feed_changes.to_string()),
        ("archive-pinned-mib", config.archive_pinned_mib.to_string()),
        ("client-threads", config.client_threads.to_string()),
        ("initial-cluster-version", config.initial_version.to_string()),
        ("tls", tls.unwrap_or("off").to_owned()),
    ];
    settings.map(|(name, value)| v1::NodeSetting { name: name.to_owned(), value }).into()
}

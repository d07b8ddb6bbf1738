//! Samples the gauges from the node's parts, and renders all metrics.

use std::fmt::Write as _;
use std::path::Path;

use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use rowlock_raft_store::engine::Engine;
use rowlock_raft_store::keys::Space;
use rowlock_raft_store::log_writer::Totals;
use rowlock_raft_store::reserve::Volume;
use rowlock_raft_store::residency::Residency;
use rowlock_raft_store::{feed, row_cache};

use crate::backup::{last_backup, log_archive};
use crate::base::clock::Clock;
use crate::base::meta::Map;
use crate::base::metrics::{
    BackupTaskLabel, CacheLabel, CertificateLabel, ConsumerLabel, FollowerLabel, LocationLabel,
    Metrics, ShardLabel, WhatLabel, gauge_value,
};
use crate::base::open_files;
use crate::group::{Condition, ConsumerLag, Follower, Groups};
use crate::net::access::Access;
use crate::net::snapshot_counts;

fn set(gauge: &Gauge, value: u64) {
    gauge.set(gauge_value(value));
}

fn set_all(family: &Family<CacheLabel, Gauge>, shard: u32, values: &[(&'static str, u64)]) {
    for &(what, value) in values {
        set(&family.get_or_create(&CacheLabel { shard, what }), value);
    }
}

impl Metrics {
    fn set_event_cache(&self, shard: u32, residency: Residency) {
        let Residency { bytes, cold_events, hits, loads, evictions } = residency;
        let values = [
            ("bytes", bytes),
            ("cold_events", cold_events),
            ("hits", hits),
            ("loads", loads),
            ("evictions", evictions),
        ];
        set_all(&self.event_cache, shard, &values);
    }

    fn set_user_cache(&self, shard: u32, usage: row_cache::Usage) {
        let values = [
            ("bytes", usage.bytes),
            ("bytes_max", usage.bytes_max),
            ("entries", usage.entries),
            ("users", usage.users),
            ("loads", usage.loads),
            ("blocking_loads", usage.blocking_loads),
            ("evictions", usage.evictions),
        ];
        set_all(&self.user_cache, shard, &values);
    }

    fn set_feed(&self, shard: u32, usage: feed::Usage) {
        let feed::Usage { floor, bytes, pinned_bytes, pins_broken } = usage;
        let values = [
            ("floor", floor),
            ("bytes", bytes),
            ("pinned_bytes", pinned_bytes),
            ("pins_broken", pins_broken),
        ];
        set_all(&self.feed, shard, &values);
    }

    fn set_consumer(&self, shard: u32, lag: ConsumerLag) {
        let label = ConsumerLabel { shard, consumer: lag.name };
        self.consumer_lag.get_or_create(&label).set(gauge_value(lag.changes));
        #[expect(clippy::cast_precision_loss, reason = "a lag is far below 2^52 ms")]
        self.consumer_lag_seconds.get_or_create(&label).set(lag.ms as f64 / 1e3);
    }

    fn set_followers(&self, shard: u32, followers: &[Follower]) {
        for follower in followers {
            let label = FollowerLabel { shard, node: follower.node };
            let lag = gauge_value(follower.lag);
            self.follower_lag_entries.get_or_create(&label).set(lag);
        }
        let missing = followers.iter().filter(|follower| !follower.answers).count();
        let missing = gauge_value(missing);
        self.replicas_missing.get_or_create(&ShardLabel { shard }).set(missing);
    }

    fn set_log_archives(&self, data: &Path, wall_ms: u64) {
        self.log_archive_report_age_seconds.clear();
        self.backup_certificate_expiration_timestamp_seconds.clear();
        self.log_archive_covered_timestamp_seconds.clear();
        self.log_archive_broken.clear();
        self.backup_restorable_timestamp_seconds.clear();
        self.backup_task_failing.clear();
        for (location, report) in log_archive::read(data) {
            let label = LocationLabel { location };
            let covered = gauge_value(report.covered_unix_ms / 1_000);
            self.log_archive_covered_timestamp_seconds.get_or_create(&label).set(covered);
            self.log_archive_broken.get_or_create(&label).set(i64::from(report.is_broken));
            if let Some(ms) = report.restorable_unix_ms {
                set(&self.backup_restorable_timestamp_seconds.get_or_create(&label), ms / 1_000);
            }
            if let Some(received_ms) = report.received_unix_ms {
                let age_s = wall_ms.saturating_sub(received_ms) / 1_000;
                set(&self.log_archive_report_age_seconds.get_or_create(&label), age_s);
            }
            if let Some(expires_s) = report.certificate_expires_unix_s {
                let expiries = &self.backup_certificate_expiration_timestamp_seconds;
                set(&expiries.get_or_create(&label), expires_s);
            }
            for (task, is_failing) in report.tasks {
                let label = BackupTaskLabel { location: label.location.clone(), task };
                set(&self.backup_task_failing.get_or_create(&label), is_failing.into());
            }
        }
    }

    fn set_snapshots(&self) {
        for (what, count) in snapshot_counts() {
            let gauge = self.snapshots.get_or_create(&WhatLabel { what });
            gauge.set(gauge_value(count));
        }
    }

    /// Values that can't be read stay as they were, except the time of the last backup: it becomes 0.
    fn set_resources(&self, data: &Path) {
        #[expect(clippy::cast_precision_loss, reason = "a time is far below 2^52 ms")]
        self.last_backup_timestamp_seconds.set(last_backup::read(data) as f64 / 1e3);
        if let Ok((open, limit)) = open_files::count() {
            set(&self.open_files, open);
            set(&self.open_files_max, limit);
        }
        if let Ok(disk) = Volume::of(data) {
            set(&self.disk_bytes, disk.total_bytes);
            set(&self.disk_free_bytes, disk.free_bytes);
        }
    }

    pub(super) fn set_store(&self, engine: &dyn Engine) {
        for space in Space::ALL {
            let gauge = self.store_bytes.get_or_create(&WhatLabel { what: space.name() });
            gauge.set(gauge_value(engine.space_bytes(space)));
        }
    }

    pub(super) fn set_access(&self, access: &Access) {
        if let Some(expiry) = access.expiry() {
            for (certificate, at) in [("own", expiry.own_unix_s), ("ca", expiry.ca_unix_s)] {
                let label = CertificateLabel { certificate };
                set(&self.certificate_expiration_timestamp_seconds.get_or_create(&label), at);
            }
        }
        set(&self.plain_connections, access.plain_connections() as u64);
    }

    /// Renders the text of /metrics. Gauges are sampled from the groups now.
    pub(super) fn render(
        &self,
        map: &Map,
        groups: &Groups,
        clock: &Clock,
        syncs: Totals,
        data: &Path,
    ) -> String {
        // Drop the series of consumers that were deleted, or whose shard another node leads now.
        self.consumer_lag.clear();
        self.consumer_lag_seconds.clear();
        self.follower_lag_entries.clear();
        self.replicas_missing.clear();
        self.cluster_version.clear();
        self.feed_streams.clear();
        self.replica_damaged.clear();
        self.replicas_differ.clear();
        let wall_ms = clock.wall_us() / 1_000;
        for group in groups.iter() {
            let label = ShardLabel { shard: group.shard().0 };
            let set = |family: &Family<ShardLabel, Gauge>, value: u64| {
                family.get_or_create(&label).set(gauge_value(value));
            };
            set(&self.queue_length, group.queue_len() as u64);
            set(&self.applied_index, group.state().applied_index().unwrap_or(0));
            set(&self.persisted_index, group.state().persisted_index().unwrap_or(0));
            set(&self.leader, u64::from(group.is_leader()));
            set(&self.log_entries, group.log_entries());
            set(&self.term, group.term());
            set(&self.feed_streams, group.feed_streams().into());
            if group.is_leader() {
                self.set_followers(label.shard, &group.followers());
            }
            let clock_ms = group.state().progress().clock_ms;
            set(&self.shard_clock_ahead_seconds, clock_ms.saturating_sub(wall_ms) / 1_000);
            set(&self.halted, u64::from(group.state().halted().is_some()));
            // A replica that waits for its first snapshot has no version yet.
            if group.state().applied_index().is_some() {
                set(&self.cluster_version, group.state().version().number().into());
            }
            set(&self.replica_damaged, u64::from(group.condition().is_damaged()));
            set(&self.replicas_differ, u64::from(group.condition() == Condition::Disputed));
            self.set_event_cache(label.shard, group.state().residency());
            self.set_user_cache(label.shard, group.state().user_cache());
            self.set_feed(label.shard, group.state().feed_usage());
            for lag in group.consumer_lags() {
                self.set_consumer(label.shard, lag);
            }
        }

        // These two load rows. They come after the caches were sampled, which would otherwise count those rows.
        let lost: usize = groups.iter().map(|group| super::lost_sales::unsettled(&group)).sum();
        self.lost_sales.set(gauge_value(lost));
        self.api_servers_expected.set(i64::from(super::api_servers::are_expected(map, groups)));

        let clock = clock.reading(clock.now());
        #[expect(clippy::cast_precision_loss, reason = "offsets are far below 2^52 us")]
        self.clock_offset_seconds.set(clock.offset_us as f64 / 1e6);
        self.clock_checked.set(i64::from(clock.checked));
        #[expect(clippy::cast_precision_loss, reason = "a jump is far below 2^52 us")]
        self.clock_jump_seconds.set(clock.jump_us as f64 / 1e6);
        self.log_syncs.set(gauge_value(syncs.syncs));
        self.log_sync_waiters.set(gauge_value(syncs.waiters));
        self.log_sync_running_seconds.set(syncs.syncing.as_secs_f64());
        self.set_snapshots();
        self.set_log_archives(data, wall_ms);
        self.set_resources(data);
        let mut text = rowlock_process::metrics::text();
        if prometheus_client::encoding::text::encode(&mut text, &self.registry).is_err() {
            // Writing to a string fails only if a metric's own encoding does.
            write!(text, "# metrics could not be encoded").expect("writing to a string can't fail");
        }
        text
    }
}

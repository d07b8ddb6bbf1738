//! Runs the checks: paced in the background, or at full speed for an operator.

use std::ops::ControlFlow;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use anyhow::Context as _;
use futures_util::{StreamExt as _, stream};
use rowlock_raft_store::engine::Pace;
use rowlock_raft_store::reserve::Level;

use super::Integrity;
use crate::base::config::CheckPace;
use crate::base::metrics::gauge_value;

/// The pause after a check is at least this many times its duration, so a large store is read a tenth of the time.
const PAUSE_FACTOR: u32 = 9;
/// A node that applies more changes than this in `LOAD_SAMPLE` is busy. A check would slow its sale by a fifth.
pub const BUSY_CHANGES: u64 = 1_000;
const LOAD_SAMPLE: Duration = Duration::from_secs(1);
/// A busy node postpones a check by at most this many intervals.
const POSTPONED_INTERVALS_MAX: u32 = 10;
/// Longest sleep of a paced reader before it notices that it should end.
const SLEEP_MAX: Duration = Duration::from_millis(50);
/// Shards that an operator's check compares at once.
const SHARDS_AT_ONCE: usize = 4;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Speed {
    Paced,
    Full,
}

/// State that the checks of a node share.
#[derive(Debug)]
pub struct Checks {
    bytes_per_second: u64,
    /// The time at which all that was read so far is paid for.
    paid_until: Mutex<Instant>,
    /// True if a check has found damaged files since the node started.
    failed: AtomicBool,
    /// Locked during an operator's check.
    requested: Arc<tokio::sync::Mutex<()>>,
}

impl Checks {
    pub fn new(pace: CheckPace) -> Self {
        Self {
            bytes_per_second: pace.check_mib_per_second << 20,
            paid_until: Mutex::new(Instant::now()),
            failed: AtomicBool::new(false),
            requested: Arc::default(),
        }
    }

    /// Accounts for bytes that were read, and returns when their reader may go on.
    pub fn pay(&self, now: Instant, bytes: usize) -> Instant {
        let cost_ns = (bytes as u64).saturating_mul(1_000_000_000) / self.bytes_per_second;
        let mut paid_until = self.paid_until.lock().unwrap_or_else(PoisonError::into_inner);
        *paid_until = now.max(*paid_until) + Duration::from_nanos(cost_ns);
        *paid_until
    }
}

/// Waits for `pause`, and then for at most `more_max` while the count of `changes` shows that the node is busy.
pub async fn pause_until_quiet(pause: Duration, more_max: Duration, changes: impl Fn() -> u64) {
    let Some(before_sample) = pause.checked_sub(LOAD_SAMPLE) else { return };
    let deadline = tokio::time::Instant::now() + pause + more_max;
    tokio::time::sleep(before_sample).await;
    loop {
        let before = changes();
        tokio::time::sleep(LOAD_SAMPLE).await;
        let is_busy = changes().saturating_sub(before) > BUSY_CHANGES;
        if !is_busy || tokio::time::Instant::now() >= deadline {
            return;
        }
    }
}

impl Integrity {
    pub(super) async fn check_periodically(self: &Arc<Self>) {
        let interval = Duration::from_secs(self.parts.pace.check_interval_seconds);
        // Damage from before a restart may be gone, for instance with a write-ahead log.
        let mut pause = if self.findings().files.is_some() { Duration::ZERO } else { interval };
        loop {
            let revisions = || {
                self.parts
                    .groups
                    .iter()
                    .map(|it| it.state().progress().revision)
                    .fold(0, u64::wrapping_add)
            };
            pause_until_quiet(pause, interval * POSTPONED_INTERVALS_MAX, revisions).await;
            let began = Instant::now();
            if let Err(error) = self.check(Speed::Paced).await {
                tracing::warn!(error = format!("{error:#}"), "the store could not be checked");
            }
            pause = interval.max(began.elapsed() * PAUSE_FACTOR);

            if self.parts.store.disk_usage().level == Level::Normal {
                for group in
                    self.parts.groups.iter().filter(|group| !group.condition().is_damaged())
                {
                    // A failure stops the node by itself.
                    group.state().expire_truncated(self.now_ms()).ok();
                }
            }
        }
    }

    /// Checks at full speed. Once begun, the check is finished even if its caller leaves.
    pub(crate) async fn check_now(self: &Arc<Self>) -> anyhow::Result<()> {
        // The store in memory would pass, and clear the findings about the real one.
        if self.suspension().is_some() {
            return Ok(());
        }

        let alone = Arc::clone(&self.checks.requested).lock_owned().await;
        let this = Arc::clone(self);
        let checking = tokio::spawn(async move {
            let _alone = alone;
            this.parts.shutdown.run_until_cancelled(this.check(Speed::Full)).await
        });
        checking.await?.context("the node is stopping")?
    }

    /// Checks this node's files, and compares the replicas of the shards that it leads.
    async fn check(self: &Arc<Self>, speed: Speed) -> anyhow::Result<()> {
        // Before the files: a damaged node hands its shards over, and they would be left out.
        let led: Vec<_> = self.parts.groups.iter().filter(|group| group.is_leader()).collect();
        let shards: Vec<_> =
            led.into_iter().map(|group| self.compare(group.shard(), speed)).collect();
        let at_once = if speed == Speed::Full { SHARDS_AT_ONCE } else { 1 };
        let compared = stream::iter(shards).buffer_unordered(at_once).collect::<()>();
        tokio::join!(self.check_files(speed), compared).0
    }

    async fn check_files(self: &Arc<Self>, speed: Speed) -> anyhow::Result<()> {
        let store = Arc::clone(&self.parts.store);
        let checked = self.read(speed, move |pace| store.engine().check_files(pace)).await?;
        match checked {
            // RocksDB may have rewritten the file from its caches, but the operator must still hear of the disk.
            Ok(()) if self.checks.failed.load(Ordering::Relaxed) => {}
            Ok(()) => self.update(|findings| findings.files = None),
            Err(error) if error.is_unreadable() => {
                self.checks.failed.store(true, Ordering::Relaxed);
                let what = format!("{:#}", anyhow::Error::new(error));
                self.update(|findings| findings.files = Some(what));
            }
            Err(error) => return Err(error.into()),
        }
        let now_s = self.parts.clock.wall_us() / 1_000_000;
        self.parts.metrics.store_checked_timestamp_seconds.set(gauge_value(now_s));
        Ok(())
    }

    /// Runs a reader on a thread for blocking work. Its pace breaks when the node stops or this future is dropped.
    pub(super) async fn read<T: Send + 'static>(
        self: &Arc<Self>,
        speed: Speed,
        reader: impl FnOnce(&mut Pace<'_>) -> T + Send + 'static,
    ) -> anyhow::Result<T> {
        let (this, stop) = (Arc::clone(self), self.parts.shutdown.child_token());
        let _stop_on_drop = stop.clone().drop_guard();
        let reading = tokio::task::spawn_blocking(move || {
            let read = reader(&mut |bytes| {
                let now = Instant::now();
                let due = if speed == Speed::Paced { this.checks.pay(now, bytes) } else { now };
                while !stop.is_cancelled() {
                    match due.checked_duration_since(Instant::now()) {
                        Some(left) => std::thread::sleep(left.min(SLEEP_MAX)),
                        None => return ControlFlow::Continue(()),
                    }
                }
                ControlFlow::Break(())
            });
            // A reader that was stopped has not seen everything.
            (!stop.is_cancelled()).then_some(read)
        });
        reading.await?.context("the node is stopping")
    }
}

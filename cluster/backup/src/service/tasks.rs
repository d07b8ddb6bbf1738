//! The loops beside the archiver: backup, verification and retention.

use std::cell::{Cell, RefCell};
use std::convert::Infallible;
use std::time::Duration;

use anyhow::ensure;
use jiff::Timestamp;
use rowlock_cluster_admin::diagnosis::archive_reports::task;
use rowlock_cluster_base::context::Context;
use rowlock_location::Location;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, timeout};

use super::schedule::backoff;
use super::{Args, checks};
use crate::log_archive::follow::Archiver;
use crate::log_archive::inspect::{Inspection, Names};
use crate::prune::{Policy, prune};
use crate::save::{CreateArgs, save};
use crate::{destination, mib, survivor};

const KEEP_DAYS: u16 = 14;
/// Interval at which the schedule is compared with the archiver's last inspection, which is in memory.
const TICK: Duration = Duration::from_millis(250);
const HOUR: Duration = Duration::from_hours(1);
const RETRY_PAUSE_MAX: Duration = Duration::from_mins(2);
const JITTER_MAX: Duration = Duration::from_mins(1);

pub(super) struct Tasks<'a> {
    args: &'a Args,
    context: &'a Context,
    location: &'a Location,
    archiver: &'a Archiver,
    /// True if verification goes beyond checksums.
    reads_state: bool,
    /// Start of the newest backup that has passed verification.
    verified: Cell<Option<Timestamp>>,
    /// Name of the newest backup that verification was told of.
    newest: RefCell<Option<String>>,
    /// True once this process has made a backup.
    has_backed_up: Cell<bool>,
    verify_now: Notify,
    prune_now: Notify,
}

impl<'a> Tasks<'a> {
    pub(super) fn new(
        args: &'a Args,
        context: &'a Context,
        location: &'a Location,
        archiver: &'a Archiver,
        reads_state: bool,
    ) -> Self {
        archiver.set_task(task::BACKUP, false);
        Self {
            args,
            context,
            location,
            archiver,
            reads_state,
            verified: Cell::default(),
            newest: RefCell::new(archiver.inspection().backups.pop().map(|(name, _)| name)),
            has_backed_up: Cell::new(false),
            verify_now: Notify::new(),
            prune_now: Notify::new(),
        }
    }

    pub(super) async fn run(&self) -> Infallible {
        tokio::select! {
            never = Box::pin(self.keep_backing_up()) => never,
            never = Box::pin(self.keep_verifying()) => never,
            never = Box::pin(self.repeat(task::PRUNE, &self.prune_now, HOUR, async || self.prune().await)) => never,
        }
    }

    /// Repeats `attempt` after the pause that it returns, or when woken.
    async fn repeat(
        &self,
        task: &'static str,
        wake: &Notify,
        retry_max: Duration,
        mut attempt: impl AsyncFnMut() -> anyhow::Result<Duration>,
    ) -> Infallible {
        let mut failures = 0;
        loop {
            let result = Box::pin(attempt()).await;
            failures = if result.is_ok() { 0 } else { failures + 1 };
            // An election, or another service's pruning, can fail one attempt.
            self.archiver.set_task(task, failures > 1);
            let pause = result.unwrap_or_else(|error| {
                let pause = backoff(failures, retry_max);
                tracing::warn!(task, error = format!("{error:#}"), retry_in = ?pause, "a task failed");
                pause
            });
            timeout(pause, wake.notified()).await.ok();
        }
    }

    /// Returns the reason for a backup now.
    fn reason(&self, found: Inspection, jitter: Duration) -> Option<String> {
        let now = Timestamp::now();
        let began = found.backups.iter().map(|(_, began)| *began);
        let is_due = self.args.schedule.next(began, found.unfinished, now) + jitter <= now;
        // Changed recipients cause only one backup. Otherwise two services with different keys would alternate.
        let has_new_recipients =
            found.needs_earlier_key || (found.has_new_recipients && !self.has_backed_up.get());

        match found.fault {
            Some(fault) => Some(fault.to_string()),
            None if has_new_recipients => Some("the recipients have changed".to_owned()),
            None if self.archiver.has_unproven_start && !self.has_backed_up.get() => {
                Some("the log may not continue the archive".to_owned())
            }
            None => is_due.then(|| "it is due".to_owned()),
        }
    }

    /// Has a new backup verified, whichever process made it.
    fn notice(&self, found: &Inspection) {
        let newest = found.backups.last().map(|(name, _)| name.clone());
        if self.newest.replace(newest.clone()) != newest {
            self.verify_now.notify_one();
        }
    }

    async fn keep_backing_up(&self) -> Infallible {
        let every = self.args.schedule.backup_every;
        // Lets one of two services go first.
        let jitter = (every / 20).min(JITTER_MAX).mul_f64(rand::random());
        let (mut repairs, mut repaired) = (0, Instant::now());
        let attempt = async || {
            let known = self.archiver.inspection();
            self.notice(&known);
            if self.reason(known, jitter).is_none() {
                return Ok(TICK);
            }
            // Backups are named by their millisecond, and two services may have started together.
            sleep(TICK.mul_f64(rand::random())).await;
            let found = self.archiver.inspect().await?;
            let is_repair = found.fault.is_some() || found.needs_earlier_key;
            let Some(reason) = self.reason(found, jitter) else { return Ok(TICK) };
            self.context.reporter.note(&format!("making a backup, since {reason}"));
            self.back_up().await?;
            self.notice(&self.archiver.inspect().await?);
            if !is_repair {
                return Ok(TICK);
            }
            // A store that loses all it gets must not be sent one backup after another.
            repairs = if repaired.elapsed() > 2 * HOUR { 1 } else { repairs + 1 };
            repaired = Instant::now();
            Ok(backoff(repairs, every.min(HOUR)))
        };
        self.repeat(task::BACKUP, &Notify::new(), every.min(RETRY_PAUSE_MAX), attempt).await
    }

    async fn back_up(&self) -> anyhow::Result<()> {
        let Args { location, recipients, api_files, mib_per_second, .. } = self.args.clone();
        let create = CreateArgs {
            destination: destination::Args { location: Some(location), add: true, recipients },
            mib_per_second,
            api_files,
            yes: false,
            survivor: survivor::Args::default(),
        };
        let made = Box::pin(save(&create, self.context)).await?;
        self.has_backed_up.set(true);

        let (name, size) = (made.dir.display(), mib(made.bytes));
        self.context
            .reporter
            .note(&format!("made a backup: {name} ({size}, {:.1} s)", made.seconds));
        Ok(())
    }

    async fn keep_verifying(&self) -> Infallible {
        let every = self.args.verify_every;
        let (mut intact, mut since) = (Names::new(), Instant::now());
        let attempt = async || {
            if since.elapsed() >= every {
                (intact, since) = (Names::new(), Instant::now());
                self.verified.set(None);
            }
            self.verify(&mut intact).await?;
            Ok(every.saturating_sub(since.elapsed()))
        };
        self.repeat(task::VERIFY, &self.verify_now, every.min(HOUR), attempt).await
    }

    async fn verify(&self, intact: &mut Names) -> anyhow::Result<()> {
        let checks::Faults { damaged, problems } = checks::files(self.location, intact).await?;
        problems.iter().for_each(|problem| tracing::error!("{problem}"));
        self.archiver.set_damaged(damaged);
        let found = self.archiver.inspect().await?;
        let newest = found.backups.iter().rfind(|(name, _)| intact.contains(name));
        if let Some((name, began)) =
            newest.filter(|_| found.fault.is_none() && !found.needs_earlier_key)
            && self.verified.get() != Some(*began)
        {
            self.context
                .reporter
                .note(&format!("verified the checksums of backup {name} and its log"));
            if self.reads_state {
                checks::state(self.args, self.archiver.history()).await?;
                self.context.reporter.note("verified the latest state: every invariant holds");
            }
            self.verified.set(Some(*began));
            self.prune_now.notify_one();
        }
        ensure!(
            problems.is_empty(),
            "{} has damaged files: move them away once a newer backup exists",
            self.location
        );
        Ok(())
    }

    async fn prune(&self) -> anyhow::Result<Duration> {
        let Some(verified) = self.verified.get() else { return Ok(HOUR) };
        let began: Vec<_> =
            self.archiver.inspect().await?.backups.into_iter().map(|it| it.1).collect();
        let wanted = Policy { keep_days: self.args.keep_days, keep_last: self.args.keep_last };
        let Some(policy) = protecting(wanted, verified, &began, Timestamp::now()) else {
            return Ok(HOUR);
        };
        let pruned = prune(&self.args.location, policy, false).await?;
        for name in &pruned.summary.deleted {
            self.context.reporter.note(&format!("pruned {name}"));
        }
        ensure!(pruned.problems.is_empty(), pruned.problems.join("; "));
        Ok(HOUR)
    }
}

/// Widens a policy so that it keeps the verified backup and the one that restores the start of the kept days, among those
/// that began at these times. Returns `None` if the verified one is gone.
pub fn protecting(
    wanted: Policy,
    verified: Timestamp,
    began: &[Timestamp],
    now: Timestamp,
) -> Option<Policy> {
    let keep_days = wanted.keep_days.or(wanted.keep_last.is_none().then_some(KEEP_DAYS));
    let is_before = |&time: &Timestamp| {
        keep_days.is_some_and(|days| now.duration_since(time).as_hours() >= 24 * i64::from(days))
    };
    let verified = began.iter().rev().position(|&it| it == verified)?;
    let needed = verified.max(began.iter().rev().position(is_before).unwrap_or(0)) + 1;
    Some(Policy { keep_days, keep_last: wanted.keep_last.max(u32::try_from(needed).ok()) })
}

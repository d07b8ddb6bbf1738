//! The archiver's view of what its location would restore: the last inspection, plus what it has written since.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use jiff::Timestamp;
use rowlock_cluster_admin::diagnosis::archive_reports::task;
use rowlock_proto::v1;
use tokio::sync::{Mutex, Notify};
use tokio::time::sleep;

use super::Archiver;
use crate::log_archive::Segment;
use crate::log_archive::inspect::{Fault, Inspection, Known, Names};
use crate::log_archive::recipients::ArchiveRecipients;

const DIRECTORY_PAUSE: Duration = Duration::from_secs(2);
/// Requests to a bucket cost money.
const BUCKET_PAUSE: Duration = Duration::from_secs(30);
/// In a large location, a pause is this many times as long as an inspection, up to the limit.
const PAUSE_FACTOR: u32 = 10;
const PAUSE_MAX: Duration = Duration::from_mins(2);

#[derive(Debug, Default)]
pub(super) struct Health {
    last: RefCell<Inspection>,
    /// Held during an inspection, so that an earlier one can't replace a later one.
    known: Mutex<Known>,
    damaged: RefCell<Names>,
    /// The segments that were stored since the last inspection began.
    pub(super) written: RefCell<Vec<Segment>>,
    /// Each with true if it is failing.
    tasks: RefCell<BTreeMap<&'static str, bool>>,
    /// Notified when the nodes should get a report early.
    pub(super) changed: Notify,
}

impl Archiver {
    pub(crate) fn history(&self) -> &str {
        self.member.name()
    }

    /// Returns the last inspection, with any entries that the nodes have purged since.
    pub(crate) fn inspection(&self) -> Inspection {
        let (mut found, shards) = (self.health.last.borrow().clone(), self.shards.borrow());
        if let Some((it, _)) =
            shards.iter().zip(&found.indexes).find(|(it, index)| it.purged > **index)
        {
            found.fault.get_or_insert(Fault::Gap(it.shard));
            found.is_continuous = false;
        }
        found
    }

    /// Looks at the location now.
    pub(crate) async fn inspect(&self) -> anyhow::Result<Inspection> {
        let mut known = self.health.known.lock().await;
        // Another archiver may have recorded other keys meanwhile.
        ArchiveRecipients::record(&self.files, self.recipients.names(), Timestamp::now()).await?;

        known.stored = self.stored();
        known.damaged = self.health.damaged.borrow().clone();
        known.sizes.extend(self.health.written.take().iter().map(|it| (it.hash, it.bytes)));

        let found = Inspection::of(&self.location, self.history(), &mut known).await?;
        if let Some(&(_, began)) = found.backups.last() {
            self.record_after_backup(began);
        }
        self.set_task(task::HISTORY, found.is_contested);
        self.set_task(task::RECIPIENTS, found.needs_earlier_key);
        if self.health.last.replace(found.clone()).fault != found.fault {
            self.health.changed.notify_one();
        }
        Ok(self.inspection())
    }

    pub(super) async fn keep_inspecting(&self) {
        let pause_min = if self.location.dir().is_some() { DIRECTORY_PAUSE } else { BUCKET_PAUSE };
        let (mut took, mut has_failed) = (Duration::ZERO, false);
        loop {
            sleep((took * PAUSE_FACTOR).clamp(pause_min, PAUSE_MAX)).await;
            let began = Instant::now();
            let error = self.inspect().await.err();
            if let Some(error) = error.as_ref().filter(|_| !has_failed) {
                tracing::warn!(error = format!("{error:#}"), "could not inspect the location");
            }
            if error.is_some() {
                // Later writes count only once the location is seen again.
                self.health.last.borrow_mut().is_continuous = false;
            }
            self.set_task("inspect", has_failed && error.is_some());
            (took, has_failed) = (began.elapsed(), error.is_some());
        }
    }

    /// Notes the files that a verification found damaged, for the next inspection.
    pub(crate) fn set_damaged(&self, damaged: Names) {
        self.health.damaged.replace(damaged);
    }

    pub(crate) fn set_task(&self, task: &'static str, is_failing: bool) {
        if self.health.tasks.borrow_mut().insert(task, is_failing).unwrap_or(false) != is_failing {
            self.health.changed.notify_one();
        }
    }

    /// With `None`, takes the task out of the reports.
    pub(crate) fn set_or_end_task(&self, task: &'static str, is_failing: Option<bool>) {
        let mut tasks = self.health.tasks.borrow_mut();
        let before = match is_failing {
            Some(is_failing) => tasks.insert(task, is_failing),
            None => tasks.remove(task),
        };
        if before != is_failing {
            self.health.changed.notify_one();
        }
    }

    /// Returns true if this process mends a fault itself.
    pub(super) fn makes_backups(&self) -> bool {
        self.health.tasks.borrow().contains_key(task::BACKUP)
    }

    /// Returns true if entries are lost that no backup makes up for.
    pub fn has_gap(&self) -> bool {
        matches!(self.inspection().fault, Some(Fault::Gap(_)))
    }

    pub(super) fn problem(&self) -> Option<String> {
        let fault = self.inspection().fault?;
        Some(format!("{fault}: run `rowctl backup create {}`", self.location))
    }

    /// Returns the last stored index of each shard.
    fn stored(&self) -> Vec<u64> {
        self.shards.borrow().iter().map(|shard| shard.next - 1).collect()
    }

    pub(super) fn current_report(&self) -> v1::ArchiveReport {
        let (found, covered_ms, tasks) =
            (self.inspection(), self.covered_ms.get(), self.health.tasks.borrow());
        let written_ms = if found.is_continuous { covered_ms } else { 0 };
        v1::ArchiveReport {
            location: self.location.to_string(),
            archived: self.stored(),
            covered_unix_ms: covered_ms,
            is_broken: found.fault.is_some(),
            restorable_unix_ms: Some(found.until_ms.max(written_ms)),
            tasks: tasks
                .iter()
                .map(|(&name, &is_failing)| v1::BackupTask { name: name.to_owned(), is_failing })
                .collect(),
        }
    }
}

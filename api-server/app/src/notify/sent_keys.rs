//! The memory of a notifier, which keeps it from sending one notification twice.

use std::collections::{BTreeMap, BTreeSet};

use rowlock_client::types::UserId;

/// Deduplication keys of sent notifications. A batch is delivered again after a failure, and a sale of both seats and
/// area places appears as two changes.
#[derive(Debug, Default)]
pub(super) struct SentKeys {
    current: BTreeSet<String>,
    previous: BTreeSet<String>,
    /// Emails that failed after their budget was charged. Their retries are free.
    pub(super) admitted: BTreeSet<String>,
    /// Number of emails that were over their budget.
    pub(super) delayed: u64,
    /// The addresses of the holders that this batch has read; `None` for those who are no friends.
    pub(super) friends: BTreeMap<UserId, Option<String>>,
    /// The first revision of each part of the last batch that may not be done.
    pub(super) unfinished: Vec<u64>,
}

impl SentKeys {
    pub(super) fn contains(&self, key: &str) -> bool {
        self.current.contains(key) || self.previous.contains(key)
    }

    pub(super) fn insert(&mut self, key: String) {
        self.current.insert(key);
    }

    /// Records that one part of the batch is done. Several can have the same revision.
    pub(super) fn finish(&mut self, revision: u64) {
        if let Some(at) = self.unfinished.iter().position(|&it| it == revision) {
            self.unfinished.swap_remove(at);
        }
    }

    /// Starts the next batch of changes. The keys of the last one are kept for one more, because a sale can consist of two
    /// changes that fall into consecutive batches.
    pub(super) fn start_next_batch(&mut self) {
        self.previous = std::mem::take(&mut self.current);
        self.admitted.clear();
        self.friends.clear();
    }
}

//! Cache of the newest changes in their wire encoding, so that each is encoded once for all watchers.

use std::collections::VecDeque;

use bytes::Bytes;

/// Capacity of the cache. Watchers read five to twenty times a second, so it can be small.
const CHANGES_MAX: usize = 8_192;

/// Changes without a gap, the newest last.
#[derive(Debug, Default)]
pub(crate) struct Encoded {
    changes: VecDeque<Bytes>,
    last: u64,
}

impl Encoded {
    /// Returns an empty list, to be filled with the changes after `revision`.
    pub(crate) fn at(revision: u64) -> Self {
        Self { changes: VecDeque::new(), last: revision }
    }

    /// Earliest revision after which changes can be read.
    pub(crate) fn first(&self) -> u64 {
        self.last - self.changes.len() as u64
    }

    /// The revision of the newest change here.
    pub(crate) const fn last(&self) -> u64 {
        self.last
    }

    /// Up to `max` changes after `revision`, which lies between the first and the last.
    pub(crate) fn after(&self, revision: u64, max: usize) -> Vec<Bytes> {
        let known = usize::try_from(revision - self.first()).unwrap_or(usize::MAX);
        self.changes.iter().skip(known).take(max).cloned().collect()
    }

    /// Appends the changes that follow the last one.
    pub(crate) fn extend(&mut self, changes: impl ExactSizeIterator<Item = Bytes>) {
        self.last += changes.len() as u64;
        self.changes.extend(changes);
        let surplus = self.changes.len().saturating_sub(CHANGES_MAX);
        self.changes.drain(..surplus);
    }
}

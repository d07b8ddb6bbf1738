//! Decides when an archiver writes, so that an idle cluster adds few objects. Times are those of the leaders.
//!
//! Housekeeping entries, such as the leases of consumers, wait in memory and go with the next segment:
//! - The archiver dies: the nodes still have them, since they are told only of stored entries, and far fewer wait than
//!   the nodes keep.
//! - The cluster is lost: a restore does not need them, so their time counts as covered.
//! - One of them sets off work that was due, such as a cancellation: the revision changes, so it does not wait.
//! - A node's version does not mark them: they do not wait.

use rowlock_proto::v1;

use super::{Covered, IDLE_INTERVAL_MS};

/// Limit of a shard's waiting entries, which is the housekeeping of many hours.
const BYTES_MAX: u64 = 8 << 20;
/// `covered` stays current for this long after an entry that is no housekeeping.
const ACTIVE_MS: u64 = 10_000;

/// The entries of a shard that were received, and are not stored yet.
#[derive(Clone, Debug, Default)]
pub struct Pending {
    pub part: v1::LogPart,
    bytes: u64,
    /// True if the entries must be stored before their time counts as covered.
    pub is_due: bool,
    /// `covered` must be written until it has this time for all shards.
    pub record_until_ms: u64,
}

impl Pending {
    /// Appends the part that follows.
    pub fn push(&mut self, part: &v1::LogPart) {
        let is_idle = (part.is_housekeeping || part.entries.is_empty())
            && part.revision.is_some()
            && part.revision == self.part.revision;
        let until_ms = part.until_ms.max(self.part.until_ms);
        if !is_idle {
            self.record_until_ms = until_ms + 2 * part.clock_bound_ms + ACTIVE_MS;
        }
        self.bytes += part.entries.iter().map(|entry| entry.len() as u64).sum::<u64>();
        self.is_due |= !is_idle || self.bytes > BYTES_MAX.min(part.pinned_bytes_max / 2);
        let mut entries = std::mem::take(&mut self.part.entries);
        let first = part.first - entries.len() as u64;
        // A copy, since a slice would keep the connection's whole buffer alive.
        entries.extend(part.entries.iter().map(|entry| bytes::Bytes::copy_from_slice(entry)));
        self.part = v1::LogPart {
            first,
            entries,
            until_ms,
            is_housekeeping: false,
            pinned_bytes_max: 0,
            cluster: part.cluster.clone(),
            ..*part
        };
    }

    pub fn count(&self) -> u64 {
        self.part.entries.len() as u64
    }

    /// Drops the entries once they are stored.
    pub fn clear(&mut self) {
        (self.part.entries, self.bytes, self.is_due) = (Vec::new(), 0, false);
    }

    /// Has the time that is known now recorded, although the shard is idle.
    pub(super) fn record_now(&mut self) {
        self.record_until_ms = self.record_until_ms.max(self.part.until_ms);
    }
}

/// Returns true if `covered` must be written for a shard. A bucket with versions keeps every write as an object.
pub fn is_record_due(known: Covered, recorded: Covered, record_until_ms: u64) -> bool {
    let behind_ms = known.until_ms.saturating_sub(recorded.until_ms);
    behind_ms >= IDLE_INTERVAL_MS || (behind_ms > 0 && recorded.until_ms < record_until_ms)
}

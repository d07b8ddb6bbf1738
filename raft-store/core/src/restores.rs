//! Tells the restores that may have lost changes from those that lost none, and keeps the codes of tickets
//! apart from those that a restore has lost.

use rowlock_proto::backup::restores;

/// The latest run of restores that lost nothing: those after the `after`th, up to the `until`th. Any other restore
/// leaves this record as it is, and so ends the run.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, bincode::Encode, bincode::Decode,
)]
pub struct LosslessRestores {
    until: u64,
    after: u64,
}

impl LosslessRestores {
    /// Returns the number of the last restore of a shard at `revision` that may have lost changes, or 0.
    pub const fn last_lossy(self, revision: u64) -> u64 {
        if restores(revision) == self.until { self.after } else { restores(revision) }
    }

    /// Returns the record after one more restore, which has every change of a shard that ended at `revision`.
    #[must_use]
    pub const fn extended(self, revision: u64) -> Self {
        Self { until: restores(revision) + 1, after: self.last_lossy(revision) }
    }
}

/// The version to which an event's tickets skip when their codes are next replaced after a restore.
///
/// A code is made of its ticket and version, so a lost transfer's version must never be issued again. The new one must
/// also be higher, because offline doors refuse only lower versions. The code handles these failures:
/// - Nobody knows how many transfers were lost: the floor is the time in seconds, which no count of transfers reaches.
/// - The same backup is restored twice: the later restore has a later time, and so a higher floor.
/// - The clock has hardly moved since the last floor: the new one is still [`VERSIONS_SKIPPED`] higher.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, bincode::Encode, bincode::Decode)]
pub(crate) struct VersionFloor {
    /// The number of the shard's restore for which the floor was set; 0 if there is none.
    restore: u64,
    pub version: u32,
}

const VERSIONS_SKIPPED: u32 = 1_000;
/// The floor counts from 2020, so that it fits a scanner's signed 32-bit number until 2088.
const FLOOR_EPOCH_MS: u64 = 1_577_836_800_000;

impl VersionFloor {
    /// Sets the floor for a restore. Returns false if that restore has its floor already.
    pub(crate) fn raise(&mut self, restore: u64, now_ms: u64) -> bool {
        if restore <= self.restore {
            return false;
        }

        let seconds = now_ms.saturating_sub(FLOOR_EPOCH_MS) / 1_000;
        let seconds = u32::try_from(seconds).unwrap_or(0);
        let version = self.version.max(seconds).saturating_add(VERSIONS_SKIPPED);
        *self = Self { restore, version };
        true
    }
}

#[cfg(test)]
mod tests {
    use rowlock_proto::backup::REVISIONS_SKIPPED;

    use super::*;

    #[test]
    fn ordinary_restore_ends_a_run_of_lossless_ones() {
        let after = |restores: u64| restores * REVISIONS_SKIPPED + 7;
        let twice = LosslessRestores::default().extended(after(0)).extended(after(1));
        assert_eq!([2, 3].map(|it| twice.last_lossy(after(it))), [0, 3]);
        assert_eq!(twice.extended(after(3)).last_lossy(after(4)), 3);
    }
}

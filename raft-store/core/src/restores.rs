//! Tells the restores that may have lost changes from those that lost none.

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

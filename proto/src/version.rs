//! The cluster version: which commands, records and rules are in force in a shard.
//!
//! It is part of the replicated state, and only a log entry raises it. So every entry is applied under the same version
//! on every replica, and in every replay.

use std::fmt;

/// A cluster version. One that was read from a disk or a message may be later than [`Self::NEWEST`].
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct ClusterVersion(u32);

impl ClusterVersion {
    /// The commands, records and rules of the release `ea85dc10`.
    pub const V1: Self = Self(1);
    /// The commands, records and rules of Rowlock 0.1.0.
    pub const V2: Self = Self(2);
    /// The commands, records and rules of Rowlock 0.2.0.
    pub const V3: Self = Self(3);
    /// The commands, records and rules of Rowlock 0.3.0.
    pub const V4: Self = Self(4);
    /// The commands, records and rules of Rowlock 0.4.0. Earlier versions are released, and never change.
    pub const V5: Self = Self(5);
    /// The newest version that this build supports.
    pub const NEWEST: Self = Self::V5;
    /// The oldest version under which this build's API server, client and tools work. Nodes open every version.
    ///
    /// The previous release supports it, so raising a shard to it never closes the way back.
    pub const MINIMUM: Self = Self::V4;

    /// Returns the version with this number. 0 is version 1, whose stored data has no number.
    pub const fn of(number: u32) -> Self {
        if number == 0 { Self::V1 } else { Self(number) }
    }

    pub const fn number(self) -> u32 {
        self.0
    }

    /// Returns true if this build supports the version.
    pub const fn is_supported(self) -> bool {
        self.0 <= Self::NEWEST.0
    }

    /// Refuses this version if it is later than `supported`.
    pub const fn check(self, supported: Self) -> Result<Self, TooNew> {
        if self.0 <= supported.0 { Ok(self) } else { Err(TooNew { found: self, supported }) }
    }
}

impl Default for ClusterVersion {
    fn default() -> Self {
        Self::V1
    }
}

impl fmt::Display for ClusterVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// Data was written under a later cluster version than the program supports.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error(
    "the data is of cluster version {found}, and this program supports at most version {supported}: install a later release"
)]
pub struct TooNew {
    pub found: ClusterVersion,
    pub supported: ClusterVersion,
}

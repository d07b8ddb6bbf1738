//! A node's failures as typed values, so that no caller reads their messages.
//!
//! Owns: the codes that travel in the metadata of a gRPC status.

use std::error::Error;

use tonic::Status;
use tonic::metadata::MetadataValue;

const CODE_KEY: &str = "rowlock-failure";
/// Metadata key for the oldest revision that a compacted feed still has.
pub const OLDEST_REVISION_KEY: &str = "rowlock-oldest-revision";
/// Metadata key that is present if no change is missing before that revision, because a restore has skipped to it.
pub const RESTORE_GAP_KEY: &str = "rowlock-restore-gap";
/// Metadata key for the revision of a shard whose feed is compacted. It tells whether the oldest is from before a restore.
pub const NEWEST_REVISION_KEY: &str = "rowlock-newest-revision";

/// A reason for a failed call on which its caller acts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum FailureCode {
    /// The replica no longer has the requested changes.
    FeedCompacted,
    /// The node's program does not know the requested change of the cluster.
    UnknownChange,
    /// A shard's placement is no longer the one that the change was based on.
    PlacementChanged,
    /// The calling node has lost the data that it joined with.
    NodeWiped,
}

impl FailureCode {
    const ALL: [Self; 4] =
        [Self::FeedCompacted, Self::UnknownChange, Self::PlacementChanged, Self::NodeWiped];

    const fn as_str(self) -> &'static str {
        match self {
            Self::FeedCompacted => "feed-compacted",
            Self::UnknownChange => "unknown-change",
            Self::PlacementChanged => "placement-changed",
            Self::NodeWiped => "node-wiped",
        }
    }

    /// Adds this code to a status.
    pub fn attach(self, mut status: Status) -> Status {
        status.metadata_mut().insert(CODE_KEY, MetadataValue::from_static(self.as_str()));
        status
    }

    /// Returns the code of a status, if it has one that this program knows.
    pub fn of(status: &Status) -> Option<Self> {
        let sent = status.metadata().get(CODE_KEY)?;
        Self::ALL.into_iter().find(|code| sent == code.as_str())
    }

    /// Returns true if `error` is a [`Failure`] with this code.
    pub fn matches(self, error: &(dyn Error + 'static)) -> bool {
        error.downcast_ref::<Failure>().is_some_and(|failure| failure.code == self)
    }
}

/// A status with a code, as an error that prints only the node's message.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub struct Failure {
    code: FailureCode,
    message: String,
}

impl Failure {
    pub fn of(status: &Status) -> Option<Self> {
        Some(Self { code: FailureCode::of(status)?, message: status.message().to_owned() })
    }
}

#[cfg(test)]
mod tests;

//! Evidence that a store must take no part in its shards, although all its checksums are right.

use rowlock_proto::ids::NodeId;
use rowlock_proto::shard::ShardId;

/// Reason why a store must neither vote nor answer.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Doubt {
    #[error("the store ends at write {found}, but it had synced {marked} writes")]
    BelowMark { found: u64, marked: u64 },
    #[error(
        "the file store.mark is missing, damaged or of another store, so the store can't prove that it is complete"
    )]
    MarkLost,
    #[error("the store's file {name} is missing, or shorter than it was")]
    FileLost { name: String },
    #[error(
        "the store has a gap before its latest writes, since its file {name} is missing or shorter than it was"
    )]
    Gap { name: String },
    #[error(
        "an old copy seems to be unpacked over the store: to go on with the newer files, write the line {newest} into \
         the file CURRENT, and restart the node"
    )]
    OldCurrent { newest: String },
    #[error(
        "the store may have a gap: it has lost the file store.mark, and has tables that its manifest does not name"
    )]
    PossibleGap,
    #[error("the store is missing or empty, but it had data before")]
    Emptied,
    #[error("the store is an old copy: node {witness} has seen a later state of it")]
    OldCopy { witness: NodeId },
    #[error(
        "shard {shard} has two histories: this node has committed an entry at log index {index}, where node {other} \
         has a different one"
    )]
    Forked { shard: ShardId, index: u64, other: NodeId },
    #[error(
        "the store is an old copy, of which node {other} has seen a later state, and shard {shard} has two histories: \
         this node has committed an entry at log index {index}, where node {other} has a different one"
    )]
    ForkedOldCopy { shard: ShardId, index: u64, other: NodeId },
}

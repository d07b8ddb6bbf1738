//! The node's starts on its store, by which it judges the mark that a peer remembers.
//!
//! An old copy of a data directory brings its own mark, so only a peer can tell. The sequence alone would not do, since
//! the copy reaches it again by writing. So each start has a random id, and a store is complete only if it knows the
//! remembered start, and got at least as far in it.
//!
//! The list is a row of the store, and goes back with it.

use anyhow::Context as _;
use prost::Message;
use rowlock_proto::v1::StoreMark;
use rowlock_raft_store::keys::NodeRow;
use rowlock_raft_store::store::{Store, random_id};

/// A peer that has missed more starts than this is no longer a witness.
const STARTS_MAX: usize = 1_024;

#[derive(Clone, PartialEq, Message)]
pub struct Starts {
    /// The mark at the beginning of each start, oldest first.
    #[prost(message, repeated, tag = "1")]
    pub marks: Vec<StoreMark>,
}

impl Starts {
    /// Records a new start durably. Call this before anything else writes to the store.
    pub fn record(store: &Store, accepted_loss_ms: Option<u64>) -> anyhow::Result<Self> {
        let stored = store.read_row(NodeRow::Starts)?.unwrap_or_default();
        let mut starts = Self::decode(&stored[..]).context("read the list of starts")?;

        let previous = starts.mark_at(0);
        starts.marks.push(StoreMark {
            incarnation: store.incarnation().0,
            accepted_loss_ms: accepted_loss_ms.map_or(previous.accepted_loss_ms, |now_ms| {
                now_ms.max(previous.accepted_loss_ms + 1)
            }),
            start: previous.start + 1,
            start_id: random_id(),
            sequence: store.synced_sequence(),
        });
        if starts.marks.len() > STARTS_MAX {
            starts.marks.remove(0);
        }

        store.write_row(NodeRow::Starts, &starts.encode_to_vec())?;
        store.sync()?;
        Ok(starts)
    }

    /// Returns the mark of the current start at this sequence.
    pub(super) fn mark_at(&self, sequence: u64) -> StoreMark {
        StoreMark { sequence, ..self.marks.last().copied().unwrap_or_default() }
    }

    /// Returns true if the store, which is now at `sequence`, has all that a peer has seen of it.
    pub fn include(&self, remembered: &StoreMark, sequence: u64) -> bool {
        let now = self.mark_at(sequence);
        let is_superseded = remembered.incarnation != now.incarnation
            || remembered.accepted_loss_ms < now.accepted_loss_ms;
        let is_forgotten = self.marks.first().is_some_and(|oldest| remembered.start < oldest.start);
        if is_superseded || is_forgotten {
            return true;
        }

        // A start ended where the next one began.
        let ends = self.marks.iter().skip(1).chain([&now]);
        self.marks.iter().zip(ends).any(|(start, end)| {
            start.start_id == remembered.start_id && end.sequence >= remembered.sequence
        })
    }
}

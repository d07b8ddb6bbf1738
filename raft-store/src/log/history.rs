//! What a replica knows to be committed, kept so that it can tell when its shard has two histories.
//!
//! Raft trusts that a new leader has every committed entry, and overwrites whatever differs. That trust fails if a
//! voter lost writes unnoticed, and the overwritten entries may be the only record of a sale.
//!
//! Leader ids never decrease along a log. So two entries can't be of one log if the later leader wrote the earlier
//! index. The first entry of each leader shows where it took over, and is remembered after the log is purged. A node
//! that forgot its vote can also lead the same term twice, which only the checksum of its first commands reveals.
//!
//! A replica that installs a snapshot has not applied the entries before it, and takes over what the sender remembers.
//!
//! Invariant: all that is recorded here was committed. The rows may lag without ever becoming wrong.

use openraft::EntryPayload as Payload;
use rowlock_proto::shard::ShardId;

use super::{VERSION, read_meta};
use crate::engine::fault::{Disk, Fault};
use crate::engine::keys::{self, Meta, Space};
use crate::engine::{Batch, checksum};
use crate::raft::raft_bytes;
use crate::raft::types::{Entry, LogId};

/// Remembered first entries, of which a leader has up to two: its blank entry, and its first commands.
pub const LEADER_STARTS_MAX: usize = 64;
/// A log id and a checksum.
const STORED_BYTES: usize = 28;

/// An entry that is known to be committed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Committed {
    pub id: LogId,
    /// CRC-32 of its commands. 0: it has none, or the checksum is not known.
    pub checksum: u32,
}

impl Committed {
    /// Returns true if no log can have both entries.
    fn contradicts(&self, other: &Self) -> bool {
        if self.id == other.id {
            return self.checksum != 0 && other.checksum != 0 && self.checksum != other.checksum;
        }
        contradict(self.id, other.id)
    }
}

/// Returns true if no log can have both ids.
pub fn contradict(one: LogId, other: LogId) -> bool {
    let overwrites =
        |new: LogId, old: LogId| new.leader_id > old.leader_id && new.index <= old.index;
    overwrites(one, other) || overwrites(other, one)
}

/// Returns the earliest index at which two histories are known to differ.
pub fn fork_index(ours: &[Committed], theirs: &[Committed]) -> Option<u64> {
    let pairs = ours.iter().flat_map(|own| theirs.iter().map(move |other| (own, other)));
    let contradictions = pairs.filter(|(own, other)| own.contradicts(other));
    contradictions.map(|(own, other)| own.id.index.min(other.id.index)).min()
}

#[derive(Debug, Default)]
pub(super) struct History {
    last: Option<LogId>,
    leader_starts: Vec<Committed>,
    is_last_unsaved: bool,
    are_starts_unsaved: bool,
}

impl History {
    pub(super) fn read(disk: &Disk, group: ShardId) -> Result<Self, Fault> {
        let last =
            read_meta(disk, group, Meta::Committed, "last commit", raft_bytes::decode_log_id)?;
        let starts = read_meta(disk, group, Meta::LeaderStarts, "leaders' first entries", decode)?;
        Ok(Self { last, leader_starts: starts.unwrap_or_default(), ..Self::default() })
    }

    pub(super) const fn last(&self) -> Option<LogId> {
        self.last
    }

    /// Returns the remembered entries, in the order of the log.
    pub(super) fn entries(&self) -> Vec<Committed> {
        let last = self.last.map(|id| Committed { id, checksum: 0 });
        self.leader_starts.iter().copied().chain(last).collect()
    }

    pub(super) fn advance_to(&mut self, id: Option<LogId>) {
        if id > self.last {
            self.last = id;
            self.is_last_unsaved = true;
        }
    }

    pub(super) fn record(&mut self, entry: &Entry) {
        // A restart applies entries again.
        let id = entry.log_id;
        if Some(id) <= self.last {
            return;
        }
        self.advance_to(Some(id));

        let commands = match &entry.payload {
            Payload::Normal(commands) => Some(commands),
            Payload::Blank | Payload::Membership(_) => None,
        };
        if self.is_leader_start(id, commands.is_some()) {
            let checksum = commands.map_or(0, |commands| crc32fast::hash(commands.bytes()));
            self.add_leader_start(Committed { id, checksum });
        }
    }

    /// Adds what the sender of an installed snapshot remembers, as far as this replica has got.
    pub(super) fn inherit(&mut self, of_sender: &[Committed]) {
        // Entries of another history would make this replica contradict its own side.
        if fork_index(&self.entries(), of_sender).is_some() {
            return;
        }

        let mut known = std::mem::take(&mut self.leader_starts);
        known.extend(of_sender.iter().filter(|entry| Some(entry.id) <= self.last));
        known.sort_by_key(|entry| entry.id);
        for entry in known {
            if self.is_leader_start(entry.id, entry.checksum != 0) {
                self.add_leader_start(entry);
            }
        }
    }

    /// Returns true if an entry after all remembered ones is the first of its leader, or its first with commands.
    fn is_leader_start(&self, id: LogId, has_commands: bool) -> bool {
        let of_this_leader =
            self.leader_starts.last().filter(|known| known.id.leader_id == id.leader_id);
        of_this_leader.is_none_or(|known| has_commands && known.checksum == 0)
    }

    fn add_leader_start(&mut self, entry: Committed) {
        if self.leader_starts.len() >= LEADER_STARTS_MAX {
            self.leader_starts.remove(0);
        }
        self.leader_starts.push(entry);
        self.are_starts_unsaved = true;
    }

    /// Adds what has changed to a batch that is written anyway.
    pub(super) fn save(&mut self, group: ShardId, batch: &mut Batch) {
        if std::mem::take(&mut self.is_last_unsaved)
            && let Some(last) = &self.last
        {
            batch.put_with(Space::Meta, &keys::meta(group, Meta::Committed), |out| {
                checksum::wrap(VERSION, out, |out| raft_bytes::put_log_id(last, out));
            });
        }

        if std::mem::take(&mut self.are_starts_unsaved) {
            batch.put_with(Space::Meta, &keys::meta(group, Meta::LeaderStarts), |out| {
                checksum::wrap(VERSION, out, |out| encode(&self.leader_starts, out));
            });
        }
    }
}

fn encode(entries: &[Committed], out: &mut Vec<u8>) {
    for entry in entries {
        raft_bytes::put_log_id(&entry.id, out);
        out.extend_from_slice(&entry.checksum.to_be_bytes());
    }
}

fn decode(body: &[u8]) -> Result<Vec<Committed>, raft_bytes::Error> {
    let decode_one = |stored: &[u8]| {
        let (id, checksum) =
            stored.split_last_chunk().ok_or(raft_bytes::Error::Short("checksum"))?;
        Ok(Committed {
            id: raft_bytes::decode_log_id(id)?,
            checksum: u32::from_be_bytes(*checksum),
        })
    };
    body.chunks(STORED_BYTES).map(decode_one).collect()
}

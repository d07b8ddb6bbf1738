//! Every column family, prefix and key, byte by byte.
//!
//! A group's rows begin with its number in big endian, so a group is one key range in each column family, and no
//! operation on a group can touch its neighbour. Groups have no column families of their own: creating one syncs the
//! manifest.
//!
//! ```text
//! family  key                                             value
//! log     group:4  index:8                                checksummed entry (raft_bytes::put_entry)
//! meta    group:4  1                                      checksummed vote
//!         group:4  2                                      checksummed log id: all up to it is purged
//!         group:4  3                                      checksummed applied record (applied.rs)
//!         group:4  4  generation:4  index key             row that is derived from the state (index.rs)
//!         group:4  5                                      checksummed position of the state that those rows reflect
//!         group:4  6                                      checksummed index: no entry from it on was applied (unapplied.rs)
//!         group:4  7                                      checksummed indexes of prepared skips (repair.rs)
//!         group:4  8                                      checksummed log id: the last committed entry (history.rs)
//!         group:4  9                                      checksummed first entries of recent leaders (history.rs)
//!         group:4  10  index:8  term:8  leader:8          checksummed entry that was truncated (truncated.rs)
//!         ffffffff 1                                      checksummed identity and incarnation of the store (store.rs)
//!         ffffffff 2                                      checksummed list of the node's starts
//!         ffffffff 3  node:8                              checksummed mark of another node's store
//! state   group:4  generation:4  record key               record (codec: State::encode_record)
//! feed    group:4  generation:4  last revision:8          checksummed changes (codec::encode_row), or a restore's gap
//! ```
//!
//! A *checksummed* value is `crc:4 version:1 body`, with a CRC-32 over version and body (checksum.rs). Numbers in keys
//! are big endian, so that they sort numerically. Installing a snapshot starts a new *generation* of a group's state,
//! and the applied record says which one is current.

use rowlock_proto::ids::NodeId;
use rowlock_proto::shard::ShardId;

/// A column family.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Space {
    Log,
    Meta,
    State,
    Feed,
}

impl Space {
    pub const ALL: [Self; 4] = [Self::Log, Self::Meta, Self::State, Self::Feed];

    /// The column family's name on disk.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Log => "log",
            Self::Meta => "meta",
            Self::State => "state",
            Self::Feed => "feed",
        }
    }

    pub(crate) const fn number(self) -> u8 {
        match self {
            Self::Log => 0,
            Self::Meta => 1,
            Self::State => 2,
            Self::Feed => 3,
        }
    }
}

/// No shard has this number: it marks rows of the whole store.
pub const STORE: ShardId = ShardId(u32::MAX);

/// Rows of a group in `meta`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[repr(u8)]
pub enum Meta {
    Vote = 1,
    Purged = 2,
    Applied = 3,
    /// Prefix of many rows: see [`index`].
    Index = 4,
    IndexStamp = 5,
    Unapplied = 6,
    Skips = 7,
    Committed = 8,
    LeaderStarts = 9,
    /// Prefix of many rows.
    Truncated = 10,
}

/// A row of the whole store whose content the node defines.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum NodeRow {
    Starts,
    PeerMark(NodeId),
}

impl NodeRow {
    pub(crate) fn key(self) -> Vec<u8> {
        match self {
            Self::Starts => meta_row(STORE, 2).to_vec(),
            Self::PeerMark(node) => [&meta_row(STORE, 3)[..], &node.0.to_be_bytes()].concat(),
        }
    }
}

/// Generation of a group's state, counted from 1. Installing a snapshot starts a new one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Generation(pub u32);

impl Generation {
    pub const FIRST: Self = Self(1);
}

/// Keys from `from` up to, not including, `to`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct KeyRange {
    pub from: Vec<u8>,
    pub to: Vec<u8>,
}

impl KeyRange {
    /// All keys that begin with `prefix`.
    pub fn prefix(prefix: &[u8]) -> Self {
        let mut to = prefix.to_vec();
        while let Some(last) = to.pop() {
            if last < u8::MAX {
                to.push(last + 1);
                return Self { from: prefix.to_vec(), to };
            }
        }
        // All bytes are 0xff: no key is longer than this bound, so none is greater.
        Self { from: prefix.to_vec(), to: vec![u8::MAX; prefix.len() + 64] }
    }
}

pub fn log(group: ShardId, index: u64) -> [u8; 12] {
    let mut key = [0; 12];
    key[..4].copy_from_slice(&group.0.to_be_bytes());
    key[4..].copy_from_slice(&index.to_be_bytes());
    key
}

/// Returns the index in a log key, if the key belongs to `group`.
pub fn log_index(group: ShardId, key: &[u8]) -> Option<u64> {
    let index = key.strip_prefix(&group.0.to_be_bytes()[..])?;
    Some(u64::from_be_bytes(index.try_into().ok()?))
}

/// Entries from `from` up to, not including, `to`. Never leaves the group.
pub fn log_range(group: ShardId, from: u64, to: u64) -> KeyRange {
    KeyRange { from: log(group, from).to_vec(), to: log(group, to).to_vec() }
}

pub fn meta(group: ShardId, what: Meta) -> [u8; 5] {
    meta_row(group, what as u8)
}

/// Key of the row with the store's identity.
pub fn identity() -> [u8; 5] {
    meta_row(STORE, 1)
}

fn meta_row(group: ShardId, what: u8) -> [u8; 5] {
    let mut key = [0; 5];
    key[..4].copy_from_slice(&group.0.to_be_bytes());
    key[4] = what;
    key
}

/// Returns the prefix of the record key in a row of `state` and of the revision in one of `feed`.
pub fn generation(group: ShardId, generation: Generation) -> [u8; 8] {
    let mut key = [0; 8];
    key[..4].copy_from_slice(&group.0.to_be_bytes());
    key[4..].copy_from_slice(&generation.0.to_be_bytes());
    key
}

/// Rows of `feed` that end after `revision`.
pub fn feed_after(group: ShardId, of: Generation, revision: u64) -> KeyRange {
    let from = feed(group, of, revision.saturating_add(1)).to_vec();
    KeyRange { from, to: KeyRange::prefix(&generation(group, of)).to }
}

/// Rows of `state` or `feed` of every generation before `generation`.
pub fn generations_before(group: ShardId, before: Generation) -> KeyRange {
    KeyRange { from: group.0.to_be_bytes().to_vec(), to: generation(group, before).to_vec() }
}

/// Rows of `state` or `feed` of every generation after `generation`.
pub fn generations_after(group: ShardId, after: Generation) -> KeyRange {
    KeyRange {
        from: generation(group, Generation(after.0.saturating_add(1))).to_vec(),
        to: KeyRange::prefix(&group.0.to_be_bytes()).to,
    }
}

/// Returns the prefix of the rows in `meta` that are derived from a generation of the state.
pub fn index(group: ShardId, generation: Generation) -> [u8; 9] {
    let mut key = [0; 9];
    key[..5].copy_from_slice(&meta(group, Meta::Index));
    key[5..].copy_from_slice(&generation.0.to_be_bytes());
    key
}

/// Derived rows of every generation before `current`, and those of every generation after it.
pub fn other_indexes(group: ShardId, current: Generation) -> [KeyRange; 2] {
    let all = KeyRange::prefix(&meta(group, Meta::Index));
    let own = KeyRange::prefix(&index(group, current));
    [KeyRange { from: all.from, to: own.from }, KeyRange { from: own.to, to: all.to }]
}

pub fn feed(group: ShardId, generation: Generation, last_revision: u64) -> [u8; 16] {
    let mut key = [0; 16];
    key[..8].copy_from_slice(&self::generation(group, generation));
    key[8..].copy_from_slice(&last_revision.to_be_bytes());
    key
}

/// The last revision that a row of the feed covers.
pub fn feed_revision(key: &[u8]) -> Option<u64> {
    Some(u64::from_be_bytes(key.get(8..)?.try_into().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_groups_keys_stay_in_its_range() {
        let group = ShardId(7);
        let range = KeyRange::prefix(&group.0.to_be_bytes());
        for key in [log(group, 0).to_vec(), log(group, u64::MAX).to_vec()] {
            assert!(key >= range.from && key < range.to);
        }
        assert!(log(ShardId(8), 0).to_vec() >= range.to);
        assert!(log(ShardId(6), u64::MAX).to_vec() < range.from);
        assert_eq!(log_index(group, &log(group, 9)), Some(9));
        assert_eq!(log_index(ShardId(8), &log(group, 9)), None);
    }

    #[test]
    fn ranges_before_and_after_exclude_the_current_generation() {
        let group = ShardId(1);
        let row = feed(group, Generation(5), 3).to_vec();
        let before = generations_before(group, Generation(5));
        let after = generations_after(group, Generation(5));
        assert!(row >= before.to && row < after.from);
        let next = feed(group, Generation(6), 0).to_vec();
        assert!(next >= after.from && next < after.to);
    }

    #[test]
    fn a_prefix_of_all_ones_has_a_range() {
        let range = KeyRange::prefix(&STORE.0.to_be_bytes());
        assert!(identity().to_vec() >= range.from && identity().to_vec() < range.to);
    }
}

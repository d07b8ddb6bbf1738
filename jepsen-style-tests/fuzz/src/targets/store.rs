//! Decoders of data on a node's disk. Checksums are left out or made to fit: the code behind them must be safe by
//! itself.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Arc, Mutex, OnceLock};

use bytes::Bytes;
use rowlock_core::{RecordKey, State, codec};
use rowlock_jepsen_base::sync::lock;
use rowlock_jepsen_workload::stage;
use rowlock_proto::seat_map::SeatMap;
use rowlock_proto::{NodeId, ReplicaId, ShardId};
use rowlock_raft_store::engine::memory::MemEngine;
use rowlock_raft_store::engine::wal;
use rowlock_raft_store::snapshot::SnapshotReceiver;
use rowlock_raft_store::state_machine::StateHandle;
use rowlock_raft_store::store::{Identity, Store, Tuning};
use rowlock_raft_store::types::{LeaderId, LogId, SnapshotMeta, Vote};
use rowlock_raft_store::{checksum, raft_bytes};
use rowlock_types::CommandKind;

use super::{Checked, must};
use crate::corpus::{self, Rows};

const ID: LogId = LogId { leader_id: LeaderId { term: 3, node_id: 1_002 }, index: 700 };
/// A membership of two voters as `raft_bytes` writes it, after the log id that set it.
const MEMBERS: &str = "0001000200000000000003e900000000000003ea0002\
    00000000000003e900000000000000010003613a3100000000000003ea00000000000000020003623a32";

/// Records of a write-ahead log as RocksDB writes them: one that is whole, and one in two parts.
const RECORDS: &str = "85d96f240500016669727374 81fab26a060002626567696e73 7024bf33040004656e6473";
/// Header of a part that fills the block after the first of these records, and the number of `x` in the part.
const FILLING: (&str, usize) = ("4d9d68c3ed7f02", 32_749);

/// Every batch of the golden files as an entry, and one with members.
pub(super) fn entries() -> Vec<Vec<u8>> {
    let mut head = Vec::new();
    raft_bytes::put_log_id(&ID, &mut head);
    let mut entries = vec![[head.as_slice(), &[0]].concat()];
    entries.push([head.as_slice(), &[2], &hex::decode(MEMBERS).unwrap_or_default()].concat());
    for batch in corpus::named("command ") {
        entries.push([head.as_slice(), &[1, 0, 0, 0, 1], &batch].concat());
    }
    entries
}

pub(super) fn entry(input: &[u8]) -> Checked {
    let bytes = Bytes::copy_from_slice(input);
    let Ok(entry) = raft_bytes::decode_entry(&bytes) else { return Ok(false) };
    must(raft_bytes::encode_entry(&entry) == bytes, "an entry has two encodings")?;
    must(raft_bytes::entry_log_id(input) == Ok(entry.log_id), "an entry has two log ids")?;
    Ok(true)
}

pub(super) fn raft_values() -> Vec<Vec<u8>> {
    let vote = Vote::new_committed(9, 1_001);
    let (mut id, mut written, mut meta) = (Vec::new(), Vec::new(), Vec::new());
    raft_bytes::put_log_id(&ID, &mut id);
    raft_bytes::put_vote(&vote, &mut written);
    raft_bytes::put_snapshot_meta(&SnapshotMeta::default(), &mut meta);
    let members = hex::decode(MEMBERS).unwrap_or_default();
    let whole = [[1].as_slice(), &id, &[1], &id, &members].concat();
    vec![id, written, meta, whole]
}

/// Reads the input as each of the three kinds in turn.
pub(super) fn raft_value(input: &[u8]) -> Checked {
    let mut again = Vec::new();
    let mut sound = false;
    if let Ok(id) = raft_bytes::decode_log_id(input) {
        raft_bytes::put_log_id(&id, &mut again);
        must(again == input, "a log id has two encodings")?;
        sound = true;
    }
    if let Ok(vote) = raft_bytes::decode_vote(input) {
        again.clear();
        raft_bytes::put_vote(&vote, &mut again);
        must(again == input, "a vote has two encodings")?;
        sound = true;
    }
    if let Ok(meta) = raft_bytes::decode_snapshot_meta(input) {
        again.clear();
        raft_bytes::put_snapshot_meta(&meta, &mut again);
        must(again == input, "a snapshot's meta has two encodings")?;
        sound = true;
    }
    Ok(sound)
}

/// One batch of each kind, and batches of client calls that refer to things in [`world`].
pub(super) fn batches() -> Vec<Vec<u8>> {
    let mut batches = corpus::named("command ");
    batches.extend(corpus::named("batch"));
    batches.extend(corpus::values(corpus::EVERY_COMMAND));
    let calls = super::wire::commands();
    let commands = calls.iter().filter_map(|call| rowlock_node::fuzz::command(call));
    let stamp_ms = world().clock_ms();
    batches.extend(
        commands.map(|command| codec::encode_batch(stamp_ms, std::iter::once(&command)).to_vec()),
    );
    batches
}

/// The state with the highest revision in the golden files.
pub(super) fn world() -> &'static State {
    static WORLD: OnceLock<State> = OnceLock::new();
    WORLD.get_or_init(|| {
        let states = corpus::states();
        let loaded = states.iter().filter_map(|rows| corpus::load(rows).ok());
        loaded.max_by_key(|state| state.revision()).unwrap_or_default()
    })
}

/// Checks that every batch that can be decoded can be applied: what is in a log stays there.
pub(super) fn batch(input: &[u8]) -> Checked {
    let Ok(batch) = codec::decode_batch(input) else { return Ok(false) };
    let again = codec::encode_batch(batch.stamp_ms, batch.commands.iter());
    let again = codec::decode_batch(&again).map_err(|error| error.to_string())?;
    must(again == batch, "a batch changed after encoding and decoding")?;
    let mut state = world().clone();
    for command in &batch.commands {
        state.apply(batch.stamp_ms, u64::MAX >> 1, command);
    }
    let wrong = state.audit();
    must(wrong.is_empty(), &format!("after {:?}: {wrong:?}", batch.commands))?;
    Ok(true)
}

pub(super) fn feeds() -> Vec<Vec<u8>> {
    let mut feeds = corpus::named("change ");
    feeds.extend(corpus::named("feed"));
    feeds.extend(corpus::values(corpus::EVERY_CHANGE));
    let rows: Vec<Vec<u8>> = feeds
        .iter()
        .filter_map(|feed| {
            let mut row = Vec::new();
            codec::encode_row(codec::decode_changes(feed).ok()?.iter(), &mut row);
            Some(row)
        })
        .collect();
    feeds.extend(rows);
    feeds
}

/// Reads the input as changes, and as a row of the feed.
pub(super) fn changes(input: &[u8]) -> Checked {
    let plain = codec::decode_changes(input);
    if let Ok(changes) = &plain {
        let again = codec::decode_changes(&codec::encode_changes(changes.iter()));
        must(again.ok().as_ref() == Some(changes), "changes differ after encoding and decoding")?;
    }
    let row = codec::decode_row(input);
    if let Ok(changes) = &row {
        let mut again = Vec::new();
        codec::encode_row(changes.iter(), &mut again);
        let again = codec::decode_row(&again);
        must(again.ok().as_ref() == Some(changes), "a row changed after encoding and decoding")?;
    }
    Ok(plain.is_ok() || row.is_ok())
}

/// Rows as a snapshot carries them: lengths of key and value, key, value.
fn put_rows(rows: &Rows) -> Vec<u8> {
    let mut out = Vec::new();
    for (key, value) in rows {
        for part in [key, value] {
            out.extend_from_slice(&u32::try_from(part.len()).unwrap_or(u32::MAX).to_be_bytes());
        }
        out.extend_from_slice(key);
        out.extend_from_slice(value);
    }
    out
}

fn take_rows(mut rest: &[u8]) -> Option<Rows> {
    let mut rows = BTreeMap::new();
    while !rest.is_empty() {
        let (key, after) = rest.split_first_chunk::<4>()?;
        let (value, after) = after.split_first_chunk::<4>()?;
        let length = |length: &[u8; 4]| usize::try_from(u32::from_be_bytes(*length)).ok();
        let (key, after) = after.split_at_checked(length(key)?)?;
        let (value, after) = after.split_at_checked(length(value)?)?;
        rows.insert(key.to_vec(), value.to_vec());
        rest = after;
    }
    Some(rows.into_iter().collect())
}

pub(super) fn states() -> Vec<Vec<u8>> {
    corpus::states().iter().map(put_rows).collect()
}

/// A state that loads must be written to records that load to the same state.
pub(super) fn state(input: &[u8]) -> Checked {
    let Some(rows) = take_rows(input) else { return Ok(false) };
    let Ok(state) = corpus::load(&rows) else { return Ok(false) };
    let written = state
        .record_keys()
        .into_iter()
        .filter_map(|key: RecordKey| Some((key.to_bytes(), state.encode_record(key)?)));
    let again = corpus::load(&written.collect())?;
    must(again.digest() == state.digest(), "a state changed after encoding and decoding")?;
    Ok(true)
}

/// Returns a group in memory that receives snapshots.
fn receiver() -> SnapshotReceiver {
    static GROUP: OnceLock<Mutex<Option<(StateHandle, Store)>>> = OnceLock::new();
    let shard = ShardId(0);
    let open = || {
        let replicas = BTreeMap::from([(shard, ReplicaId(1))]);
        let identity = Identity { cluster: [1; 16], node: NodeId(1), replicas };
        let tuning = Tuning { flush_interval_ms: None, ..Tuning::default() };
        let store = Store::open_on(Arc::new(MemEngine::new()), identity, tuning).ok()?;
        let state = store.group(shard, ReplicaId(1)).ok()?.state;
        Some((state, store))
    };
    let group = GROUP.get_or_init(|| Mutex::new(open()));
    let group = lock(group);
    let (state, _) = group.as_ref().expect("a store in memory opens");
    state.receive_snapshot()
}

/// Kind and body of a snapshot's first part.
fn head() -> Vec<u8> {
    let mut head = vec![0];
    head.extend_from_slice(&7_u64.to_be_bytes());
    raft_bytes::put_snapshot_meta(&SnapshotMeta::default(), &mut head);
    head
}

pub(super) fn chunks() -> Vec<Vec<u8>> {
    let mut chunks = vec![head()];
    for rows in corpus::states() {
        chunks.push([[1].as_slice(), &put_rows(&rows)].concat());
    }
    chunks
}

/// Reads the input as a part alone, and after a valid first part.
pub(super) fn chunk(input: &[u8]) -> Checked {
    let sealed = |body: &[u8]| {
        let mut out = Vec::new();
        checksum::wrap(1, &mut out, |out| out.extend_from_slice(body));
        out
    };
    let part = sealed(input);
    let alone = receiver().push(&part).is_ok();
    let mut receiver = receiver();
    receiver.push(&sealed(&head())).map_err(|error| error.to_string())?;
    let behind = receiver.push(&part).is_ok();
    let bare = receiver.push(input).is_ok();
    must(!bare, "a part without its checksum was accepted")?;
    Ok(alone || behind)
}

pub(super) fn maps() -> Vec<Vec<u8>> {
    let batches = corpus::named("command ").into_iter().chain(corpus::named("batch"));
    let commands = batches.filter_map(|batch| codec::decode_batch(&batch).ok());
    let mut maps: Vec<Vec<u8>> = commands
        .flat_map(|batch| batch.commands)
        .filter_map(|command| match command.kind {
            CommandKind::PutSeatMapPart { data, .. } => Some(data),
            _ => None,
        })
        .collect();
    let mut map = stage::plain_map(stage::SEATS);
    maps.extend(map.encode());
    map.focus_mm = Some((1, -1));
    maps.extend(map.encode());
    maps
}

pub(super) fn map(input: &[u8]) -> Checked {
    let Ok(map) = SeatMap::decode(input) else { return Ok(false) };
    must(map.encode().ok().as_deref() == Some(input), "a seat map has two encodings")?;
    Ok(true)
}

/// A log, one with unwritten space at its end, one that is torn, and one of two blocks.
pub(super) fn logs() -> Vec<Vec<u8>> {
    let records: Vec<Vec<u8>> =
        RECORDS.split(' ').filter_map(|record| hex::decode(record).ok()).collect();
    let log = records.concat();
    let unwritten = [log.as_slice(), &[0; 100]].concat();
    let torn = log[..log.len() - 2].to_vec();
    let head = hex::decode(FILLING.0).unwrap_or_default();
    let filling = [head, vec![b'x'; FILLING.1]].concat();
    let long = [records[0].as_slice(), &filling, &records[2]].concat();
    vec![log, unwritten, torn, long]
}

/// Nodes refuse to start on an invalid log. The check must neither crash nor run forever.
pub(super) fn log(input: &[u8]) -> Checked {
    Ok(wal::check_log(Path::new("input"), input).is_ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Found by this driver: more seats in bookings than the event has.
    #[test]
    fn a_state_in_which_too_much_is_sold_is_refused() {
        assert_eq!(state(include_bytes!("oversold.state")), Ok(false));
    }
}

//! Converts a waiting room to records, and back.

use crate::codec::{BlockOfEntries, BlockOfLeft, BlockOfPasses, Error, WaitingRoomRecord};
use crate::events::event::Event;
use crate::events::waiting_room::{
    ENTRIES_PER_BLOCK, LEFT_PER_BLOCK, PASSES_PER_BLOCK, WaitingRoom,
};
use crate::record_key::{EventNo, RecordKey};
use crate::state::State;

const WORDS_PER_BLOCK: usize = (LEFT_PER_BLOCK / u64::BITS) as usize;

/// Returns block number `block` of `items`, where each block has `size` items.
fn block_of<T>(items: &[T], block: u32, size: usize) -> &[T] {
    let start = (block as usize).saturating_mul(size).min(items.len());
    let end = start.saturating_add(size).min(items.len());
    items.get(start..end).unwrap_or(&[])
}

impl State {
    fn waiting_room_at(&self, no: EventNo) -> Option<&WaitingRoom> {
        self.event_at(no)?.waiting_room.as_deref()
    }

    fn waiting_room_being_loaded(&mut self, no: EventNo) -> Result<&mut WaitingRoom, Error> {
        self.event_being_loaded(no)?.waiting_room.as_deref_mut().ok_or(Error::Orphan)
    }

    pub(crate) fn encode_waiting_room(&self, key: RecordKey) -> Option<Vec<u8>> {
        #[expect(
            clippy::wildcard_enum_match_arm,
            reason = "the keys of a waiting room, and no others"
        )]
        match key {
            RecordKey::WaitingRoom(no) => {
                Some(WaitingRoomRecord::encode(self.waiting_room_at(no)?))
            }
            RecordKey::WaitingRoomEntries(no, block) => {
                let entries =
                    block_of(&self.waiting_room_at(no)?.entries, block, ENTRIES_PER_BLOCK as usize);
                (!entries.is_empty()).then(|| BlockOfEntries::encode(entries))
            }
            RecordKey::WaitingRoomLeft(no, block) => {
                let left = block_of(&self.waiting_room_at(no)?.left, block, WORDS_PER_BLOCK);
                // Trim trailing zero words: their number varies in memory, and equal states must encode equally.
                let used = left.iter().rposition(|&word| word != 0)? + 1;
                Some(BlockOfLeft::encode(left.get(..used)?))
            }
            RecordKey::WaitingRoomPasses(no, block) => {
                let first = block.checked_mul(PASSES_PER_BLOCK)?;
                let last = first.saturating_add(PASSES_PER_BLOCK - 1);
                let mut passes = self.waiting_room_at(no)?.passes.range(first..=last).peekable();
                passes.peek()?;
                Some(BlockOfPasses::encode(passes))
            }
            _ => None,
        }
    }

    pub(crate) fn load_waiting_room(&mut self, key: RecordKey, bytes: &[u8]) -> Result<(), Error> {
        #[expect(
            clippy::wildcard_enum_match_arm,
            reason = "the keys of a waiting room, and no others"
        )]
        match key {
            RecordKey::WaitingRoom(no) => {
                let loaded = WaitingRoomRecord::decode(bytes)?;
                self.event_being_loaded(no)?.waiting_room = Some(Box::new(loaded));
            }
            RecordKey::WaitingRoomEntries(no, block) => {
                let room = self.waiting_room_being_loaded(no)?;
                if room.entries.len() != block as usize * ENTRIES_PER_BLOCK as usize {
                    return Err(Error::Orphan);
                }
                room.entries.extend(BlockOfEntries::decode(bytes)?);
            }
            RecordKey::WaitingRoomLeft(no, block) => {
                let room = self.waiting_room_being_loaded(no)?;
                let first = block as usize * WORDS_PER_BLOCK;
                if first < room.left.len() || first / 2 > room.entries.len() {
                    return Err(Error::Orphan);
                }
                room.left.resize(first, 0);
                room.left.extend(BlockOfLeft::decode(bytes)?);
            }
            RecordKey::WaitingRoomPasses(no, _) => {
                self.waiting_room_being_loaded(no)?.passes.extend(BlockOfPasses::decode(bytes)?);
            }
            _ => return Err(Error::Meaning),
        }
        Ok(())
    }
}

impl Event {
    /// Rebuilds the derived fields of the waiting room, once its records are loaded.
    pub(crate) fn rebuild_waiting_room(&mut self) -> Result<(), Error> {
        let is_consistent = self.waiting_room.as_deref_mut().is_none_or(|room| room.rebuild());
        if is_consistent { Ok(()) } else { Err(Error::Meaning) }
    }
}

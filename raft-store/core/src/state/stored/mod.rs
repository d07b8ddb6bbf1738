//! Converts the state to records and back, as `record_key/table.rs` says.
//!
//! Encoding does not change the state, so records can be written between any two commands. The records encoded at one
//! log index are the state at that index.

mod blocks;
pub(crate) mod captured;
mod refusals;
mod seats;
mod waiting;

use std::collections::BTreeSet;
use std::fmt::Debug;
use std::mem::take;

use rowlock_proto::ids::BookingId;
use rowlock_types::waiting_room::Phase;
use sha2::{Digest as _, Sha256};

use self::blocks::{append_block, block_of, blocks};
use self::captured::{Captured, Part};
use super::State;
use super::rows::load_list_record;
use crate::codec::{self, Error, decode, decode_numbered, encode_list, encode_value};
use crate::directory::user_lists::UserList;
use crate::events::door_log::DoorLog;
use crate::events::event::Event;
use crate::events::eviction::{self, ENTRY_BYTES};
use crate::events::imports::Imports;
use crate::events::waiting_room::{ENTRIES_PER_BLOCK, LEFT_PER_BLOCK, PASSES_PER_BLOCK};
use crate::events::waitlist::WAITERS_PER_BLOCK;
use crate::events::{buyers, risk, settings};
use crate::record_key::table::record_table;
use crate::record_key::{EventNo, RecordKey, Residence, SEATS_PER_BLOCK};

/// Derives saving, loading and eviction from the table of records.
macro_rules! storage {
    (
        ($state:ident, $event:ident, $bytes:ident)
        shard { $($(#[$doc:meta])* $tag:literal $name:ident $(($($part:ident: $type:ty),*))?:
            $residence:ident, Owner::$owner:ident $(($of:expr))? {
            keys: $keys:expr, save: $save:expr, load: $load:expr,
        })* }
        events { $($(#[$e_doc:meta])* $e_tag:literal $e_name:ident $(($block:ident: $e_type:ty))?: $e_residence:ident {
            $(blocks: $blocks:expr,)? save: $e_save:expr, load: $e_load:expr, $(evict: $field:ident, $size:expr,)?
        })* }
    ) => {
        #[expect(unused_variables, reason = "an entry may ignore a part of its key")]
        impl State {
            /// Returns the record with this key as it is now, to be encoded after the state has moved on. Blocks of
            /// seats and of bookings, which are most of what a sale writes, cost next to nothing here.
            pub fn capture_record(&self, key: RecordKey) -> Option<Captured> {
                let $state = self;
                match key {
                    $(RecordKey::$name $(($($part),*))? => $save.map(Captured::from),)*
                    $(RecordKey::$e_name(no $(, $block)?) => {
                        let $event = self.event_with(no, Residence::$e_residence)?;
                        $e_save.map(Captured::from)
                    })*
                }
            }

            /// Loads one record into a new state. Records must come in the order of their keys, each once;
            /// [`State::finish_load`] completes the state. If its rows are on disk, read an event's seat map before its
            /// record.
            pub fn load_record(&mut self, key: RecordKey, $bytes: &[u8]) -> Result<(), Error> {
                let $state = self;
                match key {
                    $(RecordKey::$name $(($($part),*))? => { $load; })*
                    $(RecordKey::$e_name(no $(, $block)?) => {
                        let $event = $state.event_being_loaded(no)?;
                        $e_load;
                    })*
                }
                Ok(())
            }
        }

        fn add_shard_keys($state: &State, keys: &mut BTreeSet<RecordKey>) {
            $(keys.extend($keys);)*
        }

        fn add_event_keys($event: &Event, keys: &mut BTreeSet<RecordKey>) {
            $($(for $block in $blocks)? {
                keys.insert(RecordKey::$e_name($event.no() $(, $block)?));
            })*
        }

        /// Estimates the memory of the fields that [`take_evictable`] takes.
        pub(super) fn evictable_bytes($event: &Event) -> u64 {
            [$($($size,)?)*].iter().sum::<usize>() as u64
        }

        /// Takes the fields that a cold event lacks, apart from its seats and bookings.
        pub(super) fn take_evictable($event: &mut Event) -> Vec<Box<dyn Debug + Send>> {
            vec![$($(Box::new(take(&mut $event.$field)),)?)*]
        }
    };
}

record_table!(storage);

/// A value that equals its default is not stored, so that equal states have equal records.
fn unless_default<T: Default + PartialEq>(value: &T) -> Option<&T> {
    (*value != T::default()).then_some(value)
}

fn unless_empty<T>(items: impl Iterator<Item = T>) -> Option<impl Iterator<Item = T>> {
    let mut items = items.peekable();
    items.peek()?;
    Some(items)
}

/// Returns a part of an event that an earlier record must have loaded.
fn loaded<T>(part: &mut Option<Box<T>>) -> Result<&mut T, Error> {
    part.as_deref_mut().ok_or(Error::Orphan)
}

fn encode_list_record(list: &UserList, row: Option<BookingId>) -> Option<Vec<u8>> {
    if let Some(booking) = row {
        return list.row(booking).map(codec::UserRowRecord::encode);
    }
    let &UserList { dropped, forgotten, .. } = list;
    (dropped.is_some() || forgotten).then(|| codec::UserListRecord { dropped, forgotten }.encode())
}

impl State {
    pub(crate) fn event_at(&self, no: EventNo) -> Option<&Event> {
        self.events.numbered(no)
    }

    pub(crate) fn whole_event_at(&self, no: EventNo) -> Option<&Event> {
        let event = self.event_at(no)?;
        event.assert_whole();
        Some(event)
    }

    /// Returns an event whose records of this residence must be in memory.
    fn event_with(&self, no: EventNo, residence: Residence) -> Option<&Event> {
        if residence == Residence::Body { self.whole_event_at(no) } else { self.event_at(no) }
    }

    fn shard_record(&self) -> codec::ShardRecord {
        codec::ShardRecord {
            clock_ms: self.outbox.clock.now_ms,
            revision: self.outbox.revision,
            events_created: self
                .events_created
                .iter()
                .map(|(&slot, &count)| (slot, count))
                .collect(),
        }
    }

    fn load_shard_record(&mut self, record: codec::ShardRecord) {
        self.outbox.clock.now_ms = record.clock_ms;
        self.outbox.revision = record.revision;
        self.events_created = record.events_created.into_iter().collect();
    }

    /// Encodes the record with this key. Returns `None` if there is nothing to store, and the row should be deleted.
    pub fn encode_record(&self, key: RecordKey) -> Option<Vec<u8>> {
        self.capture_record(key)?.encode()
    }

    pub(crate) fn event_being_loaded(&mut self, no: EventNo) -> Result<&mut Event, Error> {
        self.events.numbered_mut(no).ok_or(Error::Orphan)
    }

    fn load_event(&mut self, no: EventNo, bytes: &[u8]) -> Result<(), Error> {
        let record = codec::EventRecord::decode(bytes)?;
        let layout = self.layout(record.spec.map).ok_or(Error::Orphan)?;
        let mut event = Event::new(record.event, no.1, record.spec, layout);
        if event.no() != no {
            return Err(Error::Meaning);
        }

        event.state = record.state;
        event.created_ms = record.created_ms;
        event.revision = record.revision;
        event.refusals_from = record.refusals_from;
        self.events.insert(event);
        Ok(())
    }

    /// Adds an event to the indexes by which the state finds a user's bookings, and work that is due.
    pub(crate) fn index_event(&mut self, no: EventNo) -> Result<(), Error> {
        let id = self.event_at(no).ok_or(Error::Orphan)?.id;
        let mut context = self.context(id).ok_or(Error::Orphan)?;
        context.indexes.by_user.add_event(context.event);

        context.rebuild_lifecycle();
        context.index_grace_period();
        context.index_unfinished_money();

        context.event.rebuild_waiting_room()?;
        if context.event.waiting_room.as_deref().is_some_and(|queue| queue.phase != Phase::Closed) {
            context.indexes.waiting_rooms.insert(id);
        }

        context.event.rebuild_waitlist()?;
        context.schedule_waitlist();
        context.rebuild_retention();
        Ok(())
    }

    /// Completes a loaded state. Cold events are complete already.
    pub fn finish_load(&mut self) -> Result<(), Error> {
        self.finish_load_without(0)
    }

    /// Completes a loaded state whose `archived` events were skipped.
    pub fn finish_load_without(&mut self, archived: u64) -> Result<(), Error> {
        let is_counted = self.events.values().all(|event| self.exists(event.no()));
        if !is_counted || self.archived_on_disk() != archived {
            return Err(Error::Orphan);
        }

        for id in self.events.ids() {
            let mut context = self.context(id).ok_or(Error::Orphan)?;
            if !context.event.residency.is_cold() {
                context.event.rebuild_checked()?;
                context.rebuild_deadlines();
                let no = context.event.no();
                self.index_event(no)?;
            }
        }

        // Loading changes nothing, so it must leave nothing to flush or to publish.
        drop(self.take_dirty());
        self.outbox.changes.clear();
        Ok(())
    }

    /// Returns the keys of all records that may exist, in order. All events and rows must be in memory.
    pub fn record_keys(&self) -> BTreeSet<RecordKey> {
        assert_eq!(self.archived_on_disk(), 0, "archived events must be loaded first");
        let mut keys = BTreeSet::new();
        add_shard_keys(self, &mut keys);
        self.with_event_keys(keys)
    }

    /// Adds the keys of the records of all events in memory.
    fn with_event_keys(&self, mut keys: BTreeSet<RecordKey>) -> BTreeSet<RecordKey> {
        for event in self.events.values() {
            event.assert_whole();
            keys.insert(RecordKey::Event(event.no()));
            add_event_keys(event, &mut keys);
        }
        keys
    }

    /// Returns a hash of all records, equal on replicas that applied the same log or loaded its state. All events and
    /// rows must be in memory. If some are not, hash the rows on disk instead: the result is the same.
    pub fn digest(&self) -> [u8; 32] {
        self.digest_of(self.record_keys())
    }

    /// Like [`Self::digest`], but only of the events and of the shard's own records, so other rows may be on disk.
    pub fn events_digest(&self) -> [u8; 32] {
        let own = [RecordKey::Shard, RecordKey::Consumers, RecordKey::Cluster, RecordKey::Version];
        self.digest_of(self.with_event_keys(own.into()))
    }

    fn digest_of(&self, keys: BTreeSet<RecordKey>) -> [u8; 32] {
        let mut hash = Sha256::new();
        for key in keys {
            if let Some(bytes) = self.encode_record(key) {
                let key = key.to_bytes();
                hash.update((key.len() as u64).to_le_bytes());
                hash.update(&key);
                hash.update((bytes.len() as u64).to_le_bytes());
                hash.update(&bytes);
            }
        }
        hash.finalize().into()
    }
}

impl Event {
    /// Rebuilds the values derived from the event's records. Fails if the records are inconsistent, for example if
    /// seats and bookings were written at different log indexes.
    pub(crate) fn rebuild_checked(&mut self) -> Result<(), Error> {
        if self.rebuild() { Ok(()) } else { Err(Error::Meaning) }
    }
}

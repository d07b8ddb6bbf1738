//! The state of one shard: applies commands, answers queries, and converts itself to records and back.
//!
//! This is the top layer, and the only one that looks events up (`events.rs`). [`State::apply`] carries out due
//! cancellations, serves the waitlists, dispatches the command (`dispatch.rs`), and serves the waitlists again. Work
//! that spans events is in `sweeps.rs`. Only in tests can an injected bug intercept a command (`fault_injection/`).

mod archive;
mod attributes;
pub(crate) mod dispatch;
mod events;
pub(crate) mod eviction;
pub(crate) mod fault_injection;
pub(crate) mod invariants;
pub(crate) mod query;
mod request_keys;
pub(crate) mod requests;
pub mod rows;
mod seasons;
pub(crate) mod stored;
pub(crate) mod sweeps;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{BookingLocator, EVENTS_PER_SLOT_MAX, EventId, RequestKey, SeatMapHash};
use rowlock_proto::version::ClusterVersion;
use rowlock_types::attributes::Attributes;
use rowlock_types::money::season_records::SeasonFacts;
use rowlock_types::{Answer, Applied, Change, Command, EventSpec, Reply, Subject};

use self::events::{Events, Handle};
use self::rows::RowEviction;
use crate::cached::Cached;
use crate::clock::Config;
use crate::cluster::ClusterRecord;
use crate::directory::Directory;
use crate::events::catalogue::price_count_mismatch;
use crate::events::context::{Context, Indexes};
use crate::events::event::Event;
use crate::events::venues::Venues;
use crate::fault_injection::hooks;
use crate::feed::consumers::Consumers;
use crate::outbox::Outbox;
use crate::record_key::{EventNo, RecordKey};
use crate::request::refuse;
use crate::seats::layout::Layout;

/// The state of one shard.
#[derive(Clone, Debug, Default)]
pub struct State {
    outbox: Outbox,
    events: Events,
    /// Events created so far in each slot.
    events_created: BTreeMap<u16, u32>,
    /// Numbers of all events in their slots, to find those that are not in memory: see `archive.rs`.
    event_numbers: Cached<EventId, u32>,
    /// Estimated size of the seats and bookings in memory.
    resident_bytes: u64,
    indexes: Indexes,
    venues: Venues,
    /// Idempotency keys by the ID of a venue, an event or a ticket: see `request_keys.rs`.
    request_keys: Cached<u128, RequestKey>,
    journal: requests::Journal,
    /// Attributes of the holders that belong to no event, by their kind and ID: see `attributes.rs`. None is empty.
    attributes: Cached<(u8, u128), Attributes>,
    /// Records of seasons, by the ID of the holder of their attributes: see `seasons.rs`.
    seasons: Cached<u128, SeasonFacts>,
    directory: Directory,
    consumers: Consumers,
    consumer_requests: VecDeque<u64>,
    cluster: ClusterRecord,
    row_eviction: RowEviction,
    /// See [`Self::check_declarations`].
    checks_declarations: bool,
}

impl State {
    pub fn new(config: Config) -> Self {
        let mut state = Self::default();
        state.outbox.clock.config = config;
        state
    }

    pub const fn revision(&self) -> u64 {
        self.outbox.revision
    }

    /// Returns the cluster version, which says which commands, records and rules are in force.
    pub const fn version(&self) -> ClusterVersion {
        self.outbox.version
    }

    /// The replicated clock, milliseconds since 1970.
    pub const fn clock_ms(&self) -> u64 {
        self.outbox.clock.now_ms
    }

    /// Applies one command of the entry at `index`, stamped `stamp_ms`. Can't fail. The command's event must not be
    /// cold, and none of its rows may be missing ([`Self::missing_for`]).
    pub fn apply(&mut self, stamp_ms: u64, index: u64, command: &Command) -> Applied {
        self.outbox.wants_answer = true;
        let found = command.kind.subject().and_then(|subject| self.find(subject));
        self.apply_to(found, stamp_ms, index, command)
    }

    /// Applies a command as [`Self::apply`] does, but builds its answer only if `wants_answer`. If the command's event
    /// is cold, changes nothing and returns the event's number: load it, and call again.
    pub fn apply_unless_cold(
        &mut self,
        stamp_ms: u64,
        index: u64,
        command: &Command,
        wants_answer: bool,
    ) -> Result<Option<Applied>, EventNo> {
        let found = match command.kind.subject() {
            Some(subject) => self.find_unless_cold(subject)?,
            None => None,
        };

        self.outbox.wants_answer = wants_answer;
        let applied = self.apply_to(found, stamp_ms, index, command);
        Ok(wants_answer.then_some(applied))
    }

    /// Applies a command. `found` is the event of its subject.
    fn apply_to(
        &mut self,
        found: Option<Handle>,
        stamp_ms: u64,
        index: u64,
        command: &Command,
    ) -> Applied {
        let is_checked = hooks::checks_declarations(self.checks_declarations);
        if is_checked {
            self.begin_check(&command.kind);
        }

        self.outbox.begin(stamp_ms, index, command);
        self.cancel_due_events();
        let answer = self.intercept(found, command).unwrap_or_else(|| self.run(found, command));
        // Places that the command gave back go to the waitlist before the next command can take them.
        self.serve_waitlists();

        if is_checked {
            self.end_check(&command.kind);
        }
        Applied { answer, first_index: self.outbox.first_index, revision: self.outbox.revision }
    }

    fn run(&mut self, found: Option<Handle>, command: &Command) -> Answer {
        // Leaders keep such a command out of the log. If one is there anyway, it must still write nothing new.
        command.kind.check_version(self.version())?;

        self.catch_up(found);
        self.dispatch_and_store_key(found, command)
    }

    /// Does the work that is due by the clock and must come before a command.
    fn catch_up(&mut self, found: Option<Handle>) {
        self.close_channels_for(found);
        self.serve_waitlists();
    }

    /// Takes the feed changes made since the last call, in revision order.
    pub fn take_changes(&mut self) -> Vec<Change> {
        // The feed keeps the list for seconds, so it gets one without spare room. The outbox reuses its own, which is
        // in the cache and seldom has to grow.
        const ROOM_MAX: usize = 1_024;

        let mut changes = Vec::with_capacity(self.outbox.changes.len());
        changes.append(&mut self.outbox.changes);
        self.outbox.changes.shrink_to(ROOM_MAX);
        changes
    }

    /// Returns the number of records that [`Self::take_dirty`] would return.
    pub fn dirty_records(&self) -> usize {
        self.outbox.dirty.len()
    }

    /// Takes the keys of the records that changed since the last call.
    pub fn take_dirty(&mut self) -> BTreeSet<RecordKey> {
        self.unpin_rows();

        let events = self.outbox.dirty.events();
        let mut keys = self.outbox.dirty.take();
        for no in events {
            if let Some(event) = self.events.numbered_mut(no) {
                event.marks.drain_into(no, &mut keys);
            }
            self.update_memory_estimate(no);
        }
        keys.into_iter().collect()
    }

    /// Finds the event that `subject` is or belongs to, if it is in memory.
    fn find(&self, subject: Subject) -> Option<Handle> {
        match subject {
            Subject::Event(id) | Subject::EventAlone(id) => self.events.find(id),
            Subject::Booking(locator) => self.events.find_no(event_no_of(locator)),
        }
    }

    /// Looks an event up for the rules that change it.
    fn context(&mut self, id: EventId) -> Option<Context<'_>> {
        self.context_at(self.events.find(id))
    }

    fn context_at(&mut self, found: Option<Handle>) -> Option<Context<'_>> {
        Some(Context {
            event: self.events.at_mut(found?)?,
            outbox: &mut self.outbox,
            indexes: &mut self.indexes,
            tills: &mut self.directory.tills,
        })
    }

    /// Returns the ID of the event that a booking belongs to, if that event is in memory.
    pub fn event_of(&self, locator: BookingLocator) -> Option<EventId> {
        self.events.numbered(event_no_of(locator)).map(|event| event.id)
    }

    /// Returns the layout of a sealed map. All events of a map share one, even if the map was read more than once.
    fn layout(&self, map: SeatMapHash) -> Option<Arc<Layout>> {
        self.venues.maps.assert_declared(&map);
        let used = self.events.layouts().get(&map).map(|(layout, _)| layout);
        used.or_else(|| self.venues.layout(map)).cloned()
    }

    fn create_event(&mut self, id: EventId, spec: &EventSpec) -> Answer {
        if let Some(event) = self.events.get(&id) {
            // IDs are derived from the request, so the same ID and content mean a retry.
            let same = event.spec == *spec;
            return if same { Ok(Reply::Done) } else { refuse(ErrorCode::EventExists) };
        }

        let Some(layout) = self.layout(spec.map) else {
            return refuse(ErrorCode::SeatMapNotFound);
        };
        if spec.prices.len() != layout.category_count {
            return price_count_mismatch(layout.category_count, spec.prices.len());
        }

        let slot = id.slot();
        let created = self.events_created.get(&slot.number()).copied().unwrap_or(0);
        if created + 1 >= EVENTS_PER_SLOT_MAX {
            return refuse(ErrorCode::EventLimitReached);
        }

        let event_no = created + 1;
        self.events_created.insert(slot.number(), event_no);
        let mut event = Event::new(id, event_no, spec.clone(), layout);
        event.created_ms = self.outbox.clock.now_ms;
        self.index_event_number(id, event_no);
        self.events.insert(event);
        if let Some(mut context) = self.context(id) {
            context.event_changed();
        }
        Ok(Reply::Done)
    }
}

const fn event_no_of(locator: BookingLocator) -> EventNo {
    (locator.slot().number(), locator.event_no())
}

//! Converts the state to records, and back.
//!
//! Encoding does not change the state, so records can be written between any two commands. The records encoded at one
//! log index are the state at that index.

pub(crate) mod captured;
pub(crate) mod money;
pub(crate) mod waiting_room;
pub(crate) mod waitlist;

use std::collections::BTreeSet;

use rowlock_types::BuyerRules;
use rowlock_types::risk::RiskLimits;
use rowlock_types::waiting_room::Phase;
use sha2::{Digest as _, Sha256};

use self::captured::{Captured, Part};
use self::waitlist::waitlist_keys;
use super::State;
use super::rows::load_list_record;
use crate::codec::{
    AccountRecord, AttributesRecord, BlockOfAddressNotes, BlockOfAttributes, BlockOfBarcodes,
    BlockOfBookings, BlockOfBuyers, BlockOfExtras, BlockOfNotes, BlockOfRefusals, BlockOfRisk,
    BlockOfSeats, BlockOfTerms, BlockedRecord, BudgetRecord, BuyerRulesRecord, ClusterRow,
    ConsumersRecord, Error, EventRecord, GracePeriodRecord, LifecycleRecord,
    LosslessRestoresRecord, MapPartRecord, MembershipsRecord, OrganisationRecord,
    ReceiptNumberRecord, RequestKeyRecord, RequestsRecord, RetentionRecord, RiskLimitsRecord,
    ShardRecord, ShiftRecord, TermsRecord, TillRecord, UserListRecord, UserRecord, UserRowRecord,
    VenueRecord, VersionRecord,
};
use crate::directory::accounts::Account;
use crate::directory::user_lists::UserList;
use crate::events::door_log::DoorLog;
use crate::events::event::{Event, REFUSALS_PER_BLOCK};
use crate::events::imports::Imports;
use crate::events::risk::LIMITS_BLOCK;
use crate::events::waiting_room::close::waiting_room_keys;
use crate::events::{buyers, risk};
use crate::feed::consumers::Consumers;
use crate::record_key::{BOOKINGS_PER_BLOCK, EventNo, RecordKey, SEATS_PER_BLOCK};
use crate::restores::LosslessRestores;
use crate::seats::blocked::Blocked;
use crate::seats::ownership::StoredSeats;

impl State {
    pub(crate) fn event_at(&self, no: EventNo) -> Option<&Event> {
        self.events.numbered(no)
    }

    pub(crate) fn whole_event_at(&self, no: EventNo) -> Option<&Event> {
        let event = self.event_at(no)?;
        event.assert_whole();
        Some(event)
    }

    /// Encodes the record with this key. Returns `None` if there is nothing to store, and the row should be deleted.
    pub fn encode_record(&self, key: RecordKey) -> Option<Vec<u8>> {
        self.capture_record(key)?.encode()
    }

    /// Returns the record with this key as it is now, to be encoded after the state has moved on. Blocks of seats and
    /// of bookings, which are most of what a sale writes, cost next to nothing here.
    pub fn capture_record(&self, key: RecordKey) -> Option<Captured> {
        let bookings = |no, block, part| {
            Some(Captured::bookings(self.whole_event_at(no)?.bookings().block(block)?, part))
        };
        Some(Captured::encoded(match key {
            RecordKey::Shard => ShardRecord {
                clock_ms: self.outbox.clock.now_ms,
                revision: self.outbox.revision,
                events_created: self.events_created.iter().map(|(&s, &n)| (s, n)).collect(),
            }
            .encode(),
            // Audit chains are not part of the state: the code that stores the changes writes them.
            RecordKey::Chain(_) => return None,
            RecordKey::Consumers => {
                if self.consumers == Consumers::default() {
                    return None;
                }
                ConsumersRecord::encode(&self.consumers)
            }
            RecordKey::Cluster => {
                if self.cluster.epoch == 0 {
                    return None;
                }
                ClusterRow::encode(&self.cluster)
            }
            RecordKey::Version => VersionRecord::encode(self.outbox.version)?,
            RecordKey::LosslessRestores => {
                let run = self.outbox.lossless;
                (run != LosslessRestores::default()).then(|| LosslessRestoresRecord::encode(run))?
            }
            RecordKey::MapPart(map, part) => {
                let (parts, data) = self.venues.stored_part(map, part)?;
                MapPartRecord::encode(parts, data)
            }
            RecordKey::Venue(venue) => VenueRecord::encode(self.venues.by_id.get(&venue)?),
            RecordKey::User(user) => UserRecord::encode(self.directory.users.stored(&user)?),
            RecordKey::Account(user) => {
                let account = self.directory.accounts.stored(&user)?;
                if *account == Account::default() {
                    return None;
                }
                AccountRecord::encode(account)
            }
            RecordKey::Organisation(id) => {
                OrganisationRecord::encode(self.directory.organisations.get(&id)?)
            }
            RecordKey::Memberships(user) => {
                MembershipsRecord::encode(self.directory.memberships.stored(&user)?)
            }
            RecordKey::ReceiptNumber(seller, booking, place) => ReceiptNumberRecord::encode(
                *self.directory.receipt_numbers.stored(&(seller, booking))?.get(&place)?,
            ),
            RecordKey::RequestKey(subject) => {
                RequestKeyRecord::encode(*self.request_keys.stored(&subject)?)
            }
            RecordKey::Till(seller, clerk, currency) => {
                TillRecord::encode(self.directory.tills.get(&(seller, clerk, currency))?)
            }
            RecordKey::Budget(day, seller, counter) => {
                BudgetRecord::encode(self.directory.budgets.get(&(day, seller, counter))?)
            }
            RecordKey::Shift(seller, key) => {
                ShiftRecord::encode(self.directory.shifts.stored(&seller)?.get(&key)?)
            }
            RecordKey::UserList(user, None) => {
                let &UserList { dropped, forgotten, .. } =
                    self.directory.user_lists.stored(&user)?;
                if dropped.is_none() && !forgotten {
                    return None;
                }
                UserListRecord { dropped, forgotten }.encode()
            }
            RecordKey::UserList(user, Some(booking)) => {
                UserRowRecord::encode(self.directory.user_lists.stored(&user)?.row(booking)?)
            }
            RecordKey::Event(no) => EventRecord::encode(self.event_at(no)?),
            RecordKey::Seats(no, block) => {
                let start = (block as usize).saturating_mul(SEATS_PER_BLOCK as usize);
                let end = start.saturating_add(SEATS_PER_BLOCK as usize);
                let owners = self.event_at(no)?.seats().stored_owners();
                return Some(Captured::owners(owners.copy_of(start..end)));
            }
            RecordKey::Bookings(no, block) => return bookings(no, block, Part::Bookings),
            RecordKey::BookingTerms(no, block) => return bookings(no, block, Part::Terms),
            RecordKey::Extras(no, block) => return bookings(no, block, Part::Extras),
            RecordKey::Money(no, block) => return bookings(no, block, Part::Money),
            RecordKey::Blocked(no) => {
                let blocked = self.whole_event_at(no)?.blocked();
                if *blocked == Blocked::default() {
                    return None;
                }
                BlockedRecord::encode(blocked)
            }
            RecordKey::Lifecycle(no) => LifecycleRecord::encode(&self.event_at(no)?.lifecycle)?,
            RecordKey::GracePeriod(no) => {
                GracePeriodRecord::encode(self.event_at(no)?.grace_period?)
            }
            RecordKey::Retention(no) => RetentionRecord::encode(&self.event_at(no)?.retention)?,
            RecordKey::Requests(no) => RequestsRecord::encode(&self.whole_event_at(no)?.requests)?,
            RecordKey::Terms(no) => TermsRecord::encode(self.whole_event_at(no)?.terms.as_deref()?),
            RecordKey::Buyers(no, block) => {
                let event = self.whole_event_at(no)?;
                let mut buyers = event.buyers.of_block(block).peekable();
                buyers.peek()?;
                BlockOfBuyers::encode(buyers)
            }
            RecordKey::AddressNotes(no, buyers::RULES_BLOCK) => {
                let rules = self.whole_event_at(no)?.buyers.rules;
                (rules != BuyerRules::default()).then(|| BuyerRulesRecord::encode(rules))?
            }
            RecordKey::AddressNotes(no, block) => {
                let notes = self.whole_event_at(no)?.buyers.notes_of_block(block);
                (!notes.is_empty()).then(|| BlockOfAddressNotes::encode(&notes))?
            }
            RecordKey::Attributes(kind, id) => {
                AttributesRecord::encode(self.attributes.stored(&(kind, id))?)
            }
            RecordKey::EventAttributes(no) => {
                let attributes = &self.event_at(no)?.attributes;
                (!attributes.is_empty()).then(|| AttributesRecord::encode(attributes))?
            }
            RecordKey::BookingAttributes(no, block) => {
                let bookings = self.whole_event_at(no)?.booking_attributes.of_block(block);
                (!bookings.is_empty()).then(|| BlockOfAttributes::encode(&bookings))?
            }
            RecordKey::Risk(no, LIMITS_BLOCK) => {
                let limits = self.whole_event_at(no)?.risk.limits;
                (limits != RiskLimits::default()).then(|| RiskLimitsRecord::encode(limits))?
            }
            RecordKey::Risk(no, block) => {
                let mut notes = self.whole_event_at(no)?.risk.of_block(block).peekable();
                notes.peek()?;
                BlockOfRisk::encode(notes)
            }
            RecordKey::Doors(no, block) => {
                let mut notes = self.whole_event_at(no)?.doors.notes_in(block).peekable();
                notes.peek()?;
                BlockOfNotes::encode(notes)
            }
            RecordKey::Imports(no, block) => {
                let mut imported = self.whole_event_at(no)?.imports.of_block(block).peekable();
                imported.peek()?;
                BlockOfBarcodes::encode(imported)
            }
            RecordKey::WaitingRoom(_)
            | RecordKey::WaitingRoomEntries(..)
            | RecordKey::WaitingRoomLeft(..)
            | RecordKey::WaitingRoomPasses(..) => self.encode_waiting_room(key)?,
            RecordKey::Waitlist(_) | RecordKey::Waiters(..) => self.encode_waitlist(key)?,
            RecordKey::Refusals(no, block) => {
                let event = self.whole_event_at(no)?;
                let start = (block * REFUSALS_PER_BLOCK).max(event.refusals_from);
                let end = (block + 1) * REFUSALS_PER_BLOCK;
                let skip = usize::try_from(start - event.refusals_from).ok()?;
                let take = usize::try_from(end.checked_sub(start)?).ok()?;
                let mut refusals = event.refusals.iter().skip(skip).take(take).peekable();
                refusals.peek()?;
                BlockOfRefusals::encode(start, refusals)
            }
        }))
    }

    /// Loads one record into a new state. Records must come in the order of their keys, each once;
    /// [`State::finish_load`] completes the state. If its rows are on disk, read an event's seat map before its record.
    pub fn load_record(&mut self, key: RecordKey, bytes: &[u8]) -> Result<(), Error> {
        match key {
            RecordKey::Shard => {
                let record = ShardRecord::decode(bytes)?;
                self.outbox.clock.now_ms = record.clock_ms;
                self.outbox.revision = record.revision;
                self.events_created = record.events_created.into_iter().collect();
            }
            RecordKey::Chain(_) => {}
            RecordKey::Consumers => self.consumers = ConsumersRecord::decode(bytes)?,
            RecordKey::Cluster => self.cluster = ClusterRow::decode(bytes)?,
            RecordKey::Version => self.outbox.version = VersionRecord::decode(bytes)?,
            RecordKey::LosslessRestores => {
                self.outbox.lossless = LosslessRestoresRecord::decode(bytes)?;
            }
            RecordKey::MapPart(hash, part) => {
                let content = MapPartRecord::decode(bytes)?.into();
                self.venues.load_map_part((hash, part), content).map_err(Error::SeatMap)?;
            }
            RecordKey::Venue(venue) => {
                self.venues.by_id.insert(venue, VenueRecord::decode(bytes)?);
            }
            RecordKey::User(user) => self.directory.load_user(user, UserRecord::decode(bytes)?),
            RecordKey::Account(user) => {
                self.directory.accounts.load(user, Some(AccountRecord::decode(bytes)?));
            }
            RecordKey::Organisation(id) => {
                self.directory.organisations.insert(id, OrganisationRecord::decode(bytes)?);
            }
            RecordKey::Memberships(user) => {
                self.directory.memberships.load(user, Some(MembershipsRecord::decode(bytes)?));
            }
            RecordKey::ReceiptNumber(seller, booking, place) => {
                let number = ReceiptNumberRecord::decode(bytes)?;
                self.directory.load_receipt_number(seller, (booking, place), number);
            }
            RecordKey::RequestKey(subject) => {
                self.request_keys.load(subject, Some(RequestKeyRecord::decode(bytes)?));
            }
            RecordKey::Till(seller, clerk, currency) => {
                self.directory.tills.insert((seller, clerk, currency), TillRecord::decode(bytes)?);
            }
            RecordKey::Budget(day, seller, counter) => {
                self.directory.budgets.insert((day, seller, counter), BudgetRecord::decode(bytes)?);
            }
            RecordKey::Shift(seller, key) => {
                let shift = ShiftRecord::decode(bytes)?;
                self.directory.shifts.or_default(seller).insert(key, shift);
            }
            RecordKey::UserList(user, row) => {
                load_list_record(self.directory.user_lists.or_default(user), row, bytes)?;
            }
            RecordKey::Event(no) => self.load_event(no, bytes)?,
            RecordKey::Seats(no, block) => {
                let event = self.event_being_loaded(no)?;
                let start = block as usize * SEATS_PER_BLOCK as usize;
                let owners = BlockOfSeats::decode(bytes)?;
                let seats = event.layout.categories.len();
                if !event.loading.get_or_insert_default().owners.load(seats, start, &owners) {
                    return Err(Error::Meaning);
                }
            }
            RecordKey::Bookings(no, block) => {
                let stored = self.seats_being_loaded(no)?;
                if stored.bookings.len() != block as usize * BOOKINGS_PER_BLOCK as usize {
                    return Err(Error::Orphan);
                }
                stored.bookings.extend(BlockOfBookings::decode(bytes)?);
            }
            RecordKey::Refusals(no, _) => {
                let event = self.event_being_loaded(no)?;
                let (first, refusals) = BlockOfRefusals::decode(bytes)?;
                if event.refusals_from + event.refusals.len() as u64 != first {
                    return Err(Error::Orphan);
                }
                event.refusals.extend(refusals);
            }
            RecordKey::WaitingRoom(_)
            | RecordKey::WaitingRoomEntries(..)
            | RecordKey::WaitingRoomLeft(..)
            | RecordKey::WaitingRoomPasses(..) => self.load_waiting_room(key, bytes)?,
            RecordKey::Waitlist(_) | RecordKey::Waiters(..) => self.load_waitlist(key, bytes)?,
            RecordKey::Blocked(no) => {
                self.seats_being_loaded(no)?.blocked = BlockedRecord::decode(bytes)?
            }
            RecordKey::Lifecycle(no) => {
                self.event_being_loaded(no)?.lifecycle = LifecycleRecord::decode(bytes)?
            }
            RecordKey::GracePeriod(no) => {
                self.event_being_loaded(no)?.grace_period = Some(GracePeriodRecord::decode(bytes)?);
            }
            RecordKey::Retention(no) => {
                self.event_being_loaded(no)?.retention = RetentionRecord::decode(bytes)?;
            }
            RecordKey::Requests(no) => {
                self.event_being_loaded(no)?.requests = RequestsRecord::decode(bytes)?;
            }
            RecordKey::Terms(no) => {
                self.event_being_loaded(no)?.terms = Some(Box::new(TermsRecord::decode(bytes)?));
            }
            RecordKey::BookingTerms(no, block) => {
                let stored = self.seats_being_loaded(no)?;
                let first = block as usize * BOOKINGS_PER_BLOCK as usize;
                for (place, terms) in BlockOfTerms::decode(bytes)? {
                    let at = first.checked_add(usize::from(place)).ok_or(Error::Meaning)?;
                    stored.bookings.get_mut(at).ok_or(Error::Orphan)?.terms = terms;
                }
            }
            RecordKey::Extras(no, block) => {
                let stored = self.seats_being_loaded(no)?;
                let first = block as usize * BOOKINGS_PER_BLOCK as usize;
                for (place, extras) in BlockOfExtras::decode(bytes)? {
                    let at = first.checked_add(usize::from(place)).ok_or(Error::Meaning)?;
                    let booking = stored.bookings.get_mut(at).ok_or(Error::Orphan)?;
                    booking.extras = Some(Box::new(extras));
                }
            }
            RecordKey::Imports(no, _) => {
                let imports = &mut self.event_being_loaded(no)?.imports;
                for (seq, barcodes) in BlockOfBarcodes::decode(bytes)? {
                    imports.insert(seq, barcodes);
                }
            }
            RecordKey::Money(no, block) => self.load_money(no, block, bytes)?,
            RecordKey::Buyers(no, _) => {
                let event = self.event_being_loaded(no)?;
                for (seq, buyer) in BlockOfBuyers::decode(bytes)? {
                    event.buyers.put(seq, Some(&buyer));
                }
            }
            RecordKey::AddressNotes(no, buyers::RULES_BLOCK) => {
                self.event_being_loaded(no)?.buyers.rules = BuyerRulesRecord::decode(bytes)?;
            }
            RecordKey::AddressNotes(no, _) => {
                let event = self.event_being_loaded(no)?;
                for (seq, note) in BlockOfAddressNotes::decode(bytes)? {
                    event.buyers.put_note(seq, Some(note));
                }
            }
            RecordKey::Attributes(kind, id) => {
                self.attributes.load((kind, id), Some(AttributesRecord::decode(bytes)?));
            }
            RecordKey::EventAttributes(no) => {
                self.event_being_loaded(no)?.attributes = AttributesRecord::decode(bytes)?;
            }
            RecordKey::BookingAttributes(no, _) => {
                self.event_being_loaded(no)?
                    .booking_attributes
                    .load(BlockOfAttributes::decode(bytes)?);
            }
            RecordKey::Risk(no, LIMITS_BLOCK) => {
                self.event_being_loaded(no)?.risk.limits = RiskLimitsRecord::decode(bytes)?;
            }
            RecordKey::Risk(no, _) => {
                self.event_being_loaded(no)?.risk.notes.extend(BlockOfRisk::decode(bytes)?);
            }
            RecordKey::Doors(no, _) => {
                self.event_being_loaded(no)?.doors.load(BlockOfNotes::decode(bytes)?);
            }
        }
        Ok(())
    }

    pub(crate) fn event_being_loaded(&mut self, no: EventNo) -> Result<&mut Event, Error> {
        self.events.numbered_mut(no).ok_or(Error::Orphan)
    }

    /// Returns the records of an event's seats that were loaded so far.
    fn seats_being_loaded(&mut self, no: EventNo) -> Result<&mut StoredSeats, Error> {
        Ok(self.event_being_loaded(no)?.loading.get_or_insert_default())
    }

    fn load_event(&mut self, no: EventNo, bytes: &[u8]) -> Result<(), Error> {
        let record = EventRecord::decode(bytes)?;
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

    /// Adds an event to the indexes by which the state finds work that is due.
    pub(crate) fn index_event(&mut self, no: EventNo) -> Result<(), Error> {
        let id = self.event_at(no).ok_or(Error::Orphan)?.id;
        let mut context = self.context(id).ok_or(Error::Orphan)?;
        if !context.event.bookings().is_empty() {
            context.indexes.booked.insert(id);
        }
        context.rebuild_lifecycle();
        context.index_grace_period();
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
        drop(self.take_dirty());
        self.outbox.changes.clear();
        Ok(())
    }

    /// Returns the keys of all records, in order. All events and rows must be in memory.
    pub fn record_keys(&self) -> BTreeSet<RecordKey> {
        self.events.values().for_each(Event::assert_whole);
        assert_eq!(self.archived_on_disk(), 0, "an event in the archive is read back before");
        let mut keys = BTreeSet::from([RecordKey::Shard, RecordKey::Consumers, RecordKey::Cluster]);
        keys.extend([RecordKey::Version, RecordKey::LosslessRestores]);
        keys.extend(self.venues.part_keys());
        keys.extend(self.venues.by_id.keys().map(|&venue| RecordKey::Venue(venue)));
        keys.extend(self.directory.users.all().map(|(&user, _)| RecordKey::User(user)));
        keys.extend(self.directory.accounts.all().map(|(&user, _)| RecordKey::Account(user)));
        keys.extend(self.directory.user_list_keys());
        keys.extend(self.directory.organisations.keys().map(|&id| RecordKey::Organisation(id)));
        keys.extend(
            self.directory.memberships.all().map(|(&user, _)| RecordKey::Memberships(user)),
        );
        keys.extend(self.request_keys.all().map(|(&subject, _)| RecordKey::RequestKey(subject)));
        keys.extend(self.attributes.all().map(|(&(kind, id), _)| RecordKey::Attributes(kind, id)));
        for (&(seller, id), numbers) in self.directory.receipt_numbers.all() {
            keys.extend(numbers.iter().map(|(&at, _)| RecordKey::ReceiptNumber(seller, id, at)));
        }
        keys.extend(
            self.directory
                .tills
                .keys()
                .map(|&(seller, clerk, it)| RecordKey::Till(seller, clerk, it)),
        );
        let counters = self.directory.budgets.keys();
        keys.extend(counters.map(|&(day, seller, it)| RecordKey::Budget(day, seller, it)));
        for (&seller, shifts) in self.directory.shifts.all() {
            keys.extend(shifts.keys().map(|&key| RecordKey::Shift(seller, key)));
        }
        self.with_event_keys(keys)
    }

    /// Adds the keys of the records of all events in memory.
    fn with_event_keys(&self, mut keys: BTreeSet<RecordKey>) -> BTreeSet<RecordKey> {
        let blocks = |items: usize, size: u32| {
            u32::try_from(items.div_ceil(size as usize)).unwrap_or(u32::MAX)
        };
        for event in self.events.values() {
            let no = event.no();
            keys.insert(RecordKey::Event(no));
            let seats = blocks(event.seats().stored_owners().len(), SEATS_PER_BLOCK);
            keys.extend((0..seats).map(|block| RecordKey::Seats(no, block)));
            let bookings = blocks(event.bookings().len(), BOOKINGS_PER_BLOCK);
            keys.extend((0..bookings).map(|block| RecordKey::Bookings(no, block)));
            keys.extend((0..bookings).map(|block| RecordKey::Extras(no, block)));
            keys.extend((0..bookings).map(|block| RecordKey::Money(no, block)));
            keys.insert(RecordKey::Blocked(no));
            keys.extend(event.waiting_room.iter().flat_map(|queue| waiting_room_keys(no, queue)));
            keys.insert(RecordKey::Lifecycle(no));
            keys.insert(RecordKey::GracePeriod(no));
            keys.insert(RecordKey::Retention(no));
            keys.insert(RecordKey::Requests(no));
            keys.insert(RecordKey::EventAttributes(no));
            let described = event.booking_attributes.blocks();
            keys.extend(described.map(|block| RecordKey::BookingAttributes(no, block)));
            keys.extend(waitlist_keys(event));
            keys.insert(RecordKey::Terms(no));
            keys.extend((0..bookings).map(|block| RecordKey::BookingTerms(no, block)));
            let noted = event.doors.notes().map(|(&(seq, _), _)| DoorLog::block(seq));
            keys.extend(noted.map(|block| RecordKey::Doors(no, block)));
            let named = event.buyers.named().map(buyers::block);
            keys.extend(named.map(|block| RecordKey::Buyers(no, block)));
            let noted = event.buyers.noted().map(buyers::note_block).chain([buyers::RULES_BLOCK]);
            keys.extend(noted.map(|block| RecordKey::AddressNotes(no, block)));
            let imported = event.imports.after(0).map(|(seq, _)| Imports::block(seq));
            keys.extend(imported.map(|block| RecordKey::Imports(no, block)));
            keys.insert(RecordKey::Risk(no, LIMITS_BLOCK));
            let noted = event.risk.notes.keys().map(|&seq| risk::block(seq));
            keys.extend(noted.map(|block| RecordKey::Risk(no, block)));
            if !event.refusals.is_empty() {
                let first = event.refusals_from / REFUSALS_PER_BLOCK;
                let last = event.refusals_from + event.refusals.len() as u64 - 1;
                let refusals = first..=last / REFUSALS_PER_BLOCK;
                keys.extend(refusals.map(|block| RecordKey::Refusals(no, block)));
            }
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
        self.events.values().for_each(Event::assert_whole);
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

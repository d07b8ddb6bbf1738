//! The seat inventory: one deterministic state machine a shard.
//!
//! Owns: what a seat is and who has it. `apply(stamp, index, command) -> answer`, and the changes and
//! records that follow from it. Must not: do I/O, wait, read a clock, be random, use floats or
//! unordered maps, log, or fail: a refusal is an answer.
//!
//! Why a seat can't be sold twice (P1): [`event::Event::take`] is the only place that gives a
//! seat to a booking; it asserts that the seat has no owner; and all replicas run the same commands
//! in the order of one log. Why a group is granted whole (P2): [`hold`] judges every seat before it
//! takes the first.
//!
//! Invariants (checked in full by [`State::audit`]):
//! - The clock never goes back; it is the greatest stamp seen.
//! - Revisions are dense: every change has the next one.
//! - `deadlines` holds exactly the `Held` bookings. A hold whose deadline is not after the clock is
//!   *due*: it counts as ended for every reader, and for every command that touches its seats.
//! - What is derived (counts, indexes, deadlines) follows from the records alone.
//! - An event that is cold (`cold.rs`) is read back before a command or a reader wants it.

#![deny(clippy::float_arithmetic, clippy::indexing_slicing, clippy::wildcard_enum_match_arm)]

mod cluster;
pub mod codec;
pub mod directory;
mod dirty;
pub mod events;
pub mod fault_injection;
pub mod feed;
pub mod payments;
pub mod record_key;
pub mod sales;
pub mod seats;
mod state;
mod table;
#[cfg(any(test, feature = "testing"))]
#[expect(clippy::indexing_slicing, clippy::wildcard_enum_match_arm, reason = "a naive model")]
pub mod testing;
pub mod tickets;

use std::collections::{BTreeMap, BTreeSet};

use rowlock_proto::BookingState;
use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{
    BookingId, EventId, OrganisationId, RequestKey, SeatMapHash, UserId, VenueId,
};
use rowlock_proto::shard::hash64;
use rowlock_types::shifts::Till;
use rowlock_types::{
    Answer, Applied, Change, ChangeKind, Command, CommandCode, CommandKind, Refusal, Reply, SYSTEM,
    User, Venue,
};

pub use self::cluster::ClusterRecord;
use self::directory::accounts::Account;
use self::directory::organisations::Organisation;
use self::directory::organisations::receipt_numbers::Series;
use self::directory::organisations::shifts::{Shifts, TillKey};
use self::directory::user_lists::UserList;
use self::dirty::Dirty;
use self::events::deadlines::Deadlines;
use self::events::event::{Event, SEATS_PER_BLOCK};
pub use self::events::expiry::RETIRED_PER_ENTRY_MAX;
use self::events::expiry::Spent;
pub use self::events::lifecycle::Life;
pub use self::events::retention::{ARCHIVE_AFTER_MS, KEPT_MS, Retention};
use self::events::seat_maps::StoredMap;
pub use self::events::terms::price::Price;
use self::fault_injection::{RuleBug, injected};
use self::feed::consumers::Consumers;
pub use self::payments::cancellation::RefundLine;
use self::record_key::EventNo;
pub use self::record_key::RecordKey;
pub use self::sales::blocking::Blocked;
pub use self::seats::booking::{Booking, Extras, Payment, Place, Places};
use self::seats::bookings::BOOKINGS_PER_BLOCK;
pub use self::seats::ledger::Takings;
pub use self::state::invariants::AUDIT_EVERY;
pub use self::state::query::seat_state;

/// Settings that never change in the life of a shard, and must be the same on all its replicas.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Config {
    /// Greatest error of a node's clock against true time (P5).
    pub clock_bound_ms: u64,
}

impl Default for Config {
    fn default() -> Self {
        Self { clock_bound_ms: 250 }
    }
}

impl Config {
    /// Returns the time at which a hold is due: the promised end, plus twice the clock bound.
    fn due_at(self, expires_ms: u64) -> u64 {
        if injected(RuleBug::DueTooEarly) {
            return expires_ms;
        }
        expires_ms.saturating_add(2 * self.clock_bound_ms)
    }
}

/// The state of one shard.
#[derive(Clone, Debug, Default)]
pub struct State {
    config: Config,
    log: Outbox,
    events: BTreeMap<EventId, Event>,
    /// Events by slot and number, as bookings name them.
    by_no: BTreeMap<EventNo, EventId>,
    /// Events created so far in each slot.
    events_created: BTreeMap<u16, u32>,
    /// Deadline, event and number of every `Held` booking.
    deadlines: Deadlines,
    /// Estimated size of the seats and bookings in memory.
    resident_bytes: u64,
    /// Events that have bookings in memory.
    booked: BTreeSet<EventId>,
    maps: BTreeMap<SeatMapHash, StoredMap>,
    venues: BTreeMap<VenueId, Venue>,
    users: BTreeMap<UserId, User>,
    by_email: BTreeMap<String, UserId>,
    accounts: BTreeMap<UserId, Account>,
    user_lists: BTreeMap<UserId, UserList>,
    organisations: BTreeMap<OrganisationId, Organisation>,
    /// Organisations that a user of this shard may be a member of, each as of a revision of its own shard.
    memberships: BTreeMap<UserId, BTreeMap<OrganisationId, u64>>,
    /// Running numbers of papers, by seller; 0: no organisation.
    series: BTreeMap<OrganisationId, Series>,
    tills: BTreeMap<TillKey, Till>,
    shifts: BTreeMap<OrganisationId, Shifts>,
    /// Events with a queue that is not closed.
    queues: BTreeSet<EventId>,
    /// Times at which events have work for `Tend`: see `life`.
    tending: BTreeSet<(u64, EventId)>,
    consumers: Consumers,
    cluster: ClusterRecord,
    /// Times at which waitlists of events are to be served: see `waitlist`.
    offers_due: BTreeSet<(u64, EventId)>,
    /// Times at which events have data to collect: see `retention`.
    collecting: BTreeSet<(u64, EventId)>,
    /// Events in the archive that are in memory, and those that are not.
    archived_here: BTreeSet<EventId>,
    archived: BTreeMap<EventId, EventNo>,
}

/// State and output of the apply in progress: apart from the rest, so that an event can be changed while a change is
/// noted.
#[derive(Clone, Debug)]
pub(crate) struct Outbox {
    clock_ms: u64,
    revision: u64,
    /// Log index of the entry that is being applied.
    index: u64,
    principal: UserId,
    /// The command that is being applied, and its key.
    command: CommandCode,
    key: RequestKey,
    /// Limits that the entry at `index` has used up so far.
    spent: Spent,
    changes: Vec<Change>,
    dirty: Dirty,
}

impl Default for Outbox {
    fn default() -> Self {
        Self {
            clock_ms: 0,
            revision: 0,
            index: 0,
            principal: SYSTEM,
            command: CommandCode::default(),
            key: RequestKey(0),
            spent: Spent::default(),
            changes: Vec::new(),
            dirty: Dirty::default(),
        }
    }
}

impl Outbox {
    /// Attributes changes from now on to nobody. Returns who asked for the earlier ones.
    const fn act_alone(&mut self) -> (UserId, RequestKey) {
        let asked = (self.principal, self.key);
        (self.principal, self.key) = (SYSTEM, RequestKey(0));
        asked
    }
    const fn act_for(&mut self, asked: (UserId, RequestKey)) {
        (self.principal, self.key) = asked;
    }
    fn note(&mut self, kind: ChangeKind) {
        self.revision += 1;
        self.changes.push(Change {
            revision: self.revision,
            index: self.index,
            time_ms: self.clock_ms,
            principal: self.principal,
            command: self.command,
            key: self.key,
            kind,
        });
    }
    fn touch(&mut self, key: RecordKey) {
        self.dirty.insert(key);
    }
    fn touch_seats(&mut self, no: EventNo, seats: &[u32]) {
        let mut last = None;
        for seat in seats {
            let block = seat / SEATS_PER_BLOCK;
            if last != Some(block) {
                self.touch(RecordKey::Seats(no, block));
                last = Some(block);
            }
        }
    }
    fn touch_booking(&mut self, no: EventNo, seq: u32) {
        self.touch(RecordKey::Bookings(no, (seq - 1) / BOOKINGS_PER_BLOCK));
    }
    fn touch_terms(&mut self, no: EventNo, seq: u32) {
        if !injected(RuleBug::TermsNotWritten) {
            self.touch(RecordKey::BookingTerms(no, (seq - 1) / BOOKINGS_PER_BLOCK));
        }
    }
    fn touch_extras(&mut self, no: EventNo, seq: u32) {
        if !injected(RuleBug::ExtrasNotWritten) {
            self.touch(RecordKey::Extras(no, (seq - 1) / BOOKINGS_PER_BLOCK));
        }
    }
}

pub(crate) fn refuse(code: ErrorCode) -> Answer {
    Err(Refusal::of(code))
}

impl State {
    pub fn new(config: Config) -> Self {
        Self { config, ..Self::default() }
    }

    pub const fn revision(&self) -> u64 {
        self.log.revision
    }
    /// The replicated clock, milliseconds since 1970.
    pub const fn clock_ms(&self) -> u64 {
        self.log.clock_ms
    }

    /// Applies one command of the entry at `index`, stamped `stamp_ms`. Can't fail.
    pub fn apply(&mut self, stamp_ms: u64, index: u64, command: &Command) -> Applied {
        // P5: the clock is the greatest stamp seen, so that a leader whose clock is behind can't
        // bring a hold back to life.
        self.log.clock_ms = self.log.clock_ms.max(stamp_ms);
        if self.log.index != index {
            (self.log.index, self.log.spent) = (index, Spent::default());
        }
        self.log.principal = command.by.unwrap_or(command.principal);
        (self.log.command, self.log.key) = (command.kind.code(), command.key);
        self.log.touch(RecordKey::Shard);
        self.close_channels_for(&command.kind);
        // The waitlist is served before this command, and before the next.
        if !injected(RuleBug::BuyerFirst) {
            self.settle();
        }
        let (answer, first_index) = self.decide(command);
        self.settle();
        Applied { answer, first_index, revision: self.log.revision }
    }

    /// Runs `does` as the shard's own doing, whoever's command it comes with: the feed names no request for its
    /// changes, else they would seem to be those of somebody whom they do not concern.
    fn by_itself<T>(&mut self, does: impl FnOnce(&mut Self) -> T) -> T {
        let asked = self.log.act_alone();
        let done = does(self);
        self.log.act_for(asked);
        done
    }

    fn perform(&mut self, command: &Command) -> (Answer, u64) {
        let principal = command.principal;
        let fresh = |answer: Answer| (answer, 0);
        match &command.kind {
            CommandKind::HoldSeats { event, seats } => self.hold(command, *event, seats),
            CommandKind::ReleaseHold { booking } => fresh(self.release(principal, *booking)),
            CommandKind::BeginPayment { booking, amount } => {
                self.begin_payment(principal, command.key, *booking, *amount)
            }
            CommandKind::AttachIntent { booking, attempt, intent } => {
                fresh(self.attach_intent(principal, *booking, *attempt, intent))
            }
            CommandKind::ConfirmPayment { booking, attempt, intent } => {
                fresh(self.confirm_payment(principal, *booking, *attempt, intent))
            }
            CommandKind::FailPayment { booking, attempt, reason } => {
                fresh(self.fail_payment(principal, *booking, *attempt, reason))
            }
            CommandKind::ExpireDue { max } => fresh(self.expire_due(*max)),
            CommandKind::PutSeatMapPart { map, part, parts, data } => {
                fresh(self.put_map_part(*map, *part, *parts, data))
            }
            CommandKind::PutVenue { venue, doc } => fresh(self.put_venue(*venue, doc)),
            CommandKind::CreateEvent { event, spec } => fresh(self.create_event(*event, spec)),
            CommandKind::UpdateEvent { event, patch } => fresh(self.update_event(*event, patch)),
            CommandKind::PublishEvent { event } => fresh(self.publish_event(*event)),
            CommandKind::CancelEvent { event } => fresh(self.cancel_event(*event)),
            CommandKind::RegisterUser { user, doc } => fresh(self.register_user(*user, doc)),
            CommandKind::UpdateUser { user, patch } => fresh(self.update_user(*user, patch)),
            CommandKind::HoldCart { event, cart } => self.hold_cart(command, *event, cart),
            CommandKind::ExtendHold { booking } => {
                fresh(self.extend_hold(principal, command.key, *booking))
            }
            CommandKind::ReleasePlaces { booking, places } => {
                fresh(self.release_places(principal, command.key, *booking, places))
            }
            CommandKind::BlockSeats { event, seats, reason } => {
                fresh(self.block_seats(*event, seats, reason))
            }
            CommandKind::UnblockSeats { event, seats } => fresh(self.unblock_seats(*event, seats)),
            CommandKind::BlockPlaces { event, area, count, reason } => {
                fresh(self.block_places(*event, *area, *count, reason))
            }
            CommandKind::RefundPlaces { booking, refund } => {
                fresh(self.refund_places(principal, command.key, *booking, refund))
            }
            CommandKind::SettleRefund { booking, refund, reference } => {
                fresh(self.settle_refund(principal, *booking, *refund, reference))
            }
            CommandKind::TransferTicket { booking, place, version, to } => {
                fresh(self.transfer_ticket(principal, *booking, *place, *version, *to))
            }
            CommandKind::RedeemTicket { booking, place, version, door } => {
                fresh(self.redeem_ticket(command.key, *booking, *place, *version, door))
            }
            CommandKind::UnredeemTicket { booking, place } => {
                fresh(self.unredeem_ticket(command.key, *booking, *place))
            }
            CommandKind::SetBuyer { booking, buyer } => {
                fresh(self.set_buyer(principal, *booking, buyer.as_deref()))
            }
            CommandKind::Queue(queue) => fresh(self.queue_command(principal, queue)),
            CommandKind::Life(life) => fresh(self.life(life)),
            CommandKind::Door(door) => fresh(self.at_door(command.key, door)),
            CommandKind::Money(money) => fresh(self.money(command, money)),
            CommandKind::Consumer(command) => fresh(self.consumer_command(command)),
            CommandKind::Waitlist(waitlist) => {
                fresh(self.waitlist_command(principal, command.key, waitlist))
            }
            CommandKind::Terms(terms) => self.terms_command(command, terms),
            CommandKind::Account(account) => fresh(self.account_command(principal, account)),
            CommandKind::Organisation(organisation) => {
                fresh(self.organisation_command(principal, organisation))
            }
            CommandKind::Risk(risk) => fresh(self.risk_command(principal, risk)),
            CommandKind::UserList(list) => fresh(self.user_list_command(principal, list)),
            CommandKind::SetClusterRecord { epoch, record } => {
                fresh(self.set_cluster_record(*epoch, record))
            }
            // Replicas hash their state at this index; the state itself is not touched.
            CommandKind::Checksum { nonce: _ } => fresh(Ok(Reply::Done)),
        }
    }

    /// The changes since they were last taken, in the order of their revisions.
    pub fn take_changes(&mut self) -> Vec<Change> {
        // The next entry will probably make about as many changes.
        let next = Vec::with_capacity(self.log.changes.len());
        std::mem::replace(&mut self.log.changes, next)
    }

    /// Returns the number of records that [`Self::take_dirty`] would return.
    pub fn dirty_records(&self) -> usize {
        self.log.dirty.len()
    }

    /// The records that changed since they were last taken.
    pub fn take_dirty(&mut self) -> BTreeSet<RecordKey> {
        let dirty = self.log.dirty.take();
        self.reckon(&dirty);
        dirty
    }

    /// Returns the event and the booking of an ID, if every bit of it matches.
    fn find_booking(&self, id: BookingId) -> Option<(&Event, &Booking)> {
        let locator = id.locator();
        let event = self.by_no.get(&(locator.slot().number(), locator.event_no()))?;
        let event = self.events.get(event)?;
        let booking = event.booking(locator.seq())?;
        (booking.id == id).then_some((event, booking))
    }

    fn due_at(&self, expires_ms: u64) -> u64 {
        self.config.due_at(expires_ms)
    }

    fn is_due(&self, booking: &Booking) -> bool {
        booking.state == BookingState::Held && self.due_at(booking.expires_ms) <= self.log.clock_ms
    }
}

/// Returns a hash of a request's content, to tell a repeat from another request with the same key.
pub(crate) fn fingerprint(tag: u8, numbers: impl Iterator<Item = u64>) -> u64 {
    numbers.fold(hash64(&[tag]), |hash, number| {
        rowlock_proto::shard::mix64(hash ^ number.wrapping_mul(0x9e37_79b9_7f4a_7c15))
    })
}

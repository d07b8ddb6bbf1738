//! The table of queries. A new query needs its messages and one entry here:
//!
//! ```text
//! Request if condition => Variant(argument: Type = decoder, …), source,
//!     reader(…) => Reply;
//! ```
//!
//! - `Request` and `Reply` are the cases of `Query.kind` and `QueryReply.kind`. A request without an entry does not
//!   compile. One that stands for several queries has an entry for each, and the first true condition wins.
//! - An argument is decoded from the field of the same name, unless it has a decoder, which may limit its size.
//! - The [`Source`] says what must be read from disk first, and so in which queue the query waits.
//! - The reader is a method of [`Replica`]. It returns a not-found code if the object does not exist.
//! - The result is converted with `IntoWire`. `Reply(Message { fields })` converts each part of a tuple to a field, and
//!   `Reply(function)` calls the function.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::identity;
use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
use rowlock_core::directory::user_lists::{Age, RowKey};
use rowlock_core::rows::{Missing, Wanted, old_listings};
use rowlock_core::{Blocked, MoneyFilter, Revenue, SeasonHolds, State};
use rowlock_proto::ErrorCode::{
    self, BookingNotFound, EventNotFound, OrganisationNotFound, QueueNotFound, QueueNotJoined,
    SeatMapNotFound, UserNotFound, VenueNotFound, WaitlistNotJoined,
};
use rowlock_proto::wire::{FromWire, IntoWire};
use rowlock_proto::{
    BookingId, BookingLocator, EventId, OperationId, OrganisationId, RequestKey, SeatMapHash,
    UserId, VenueId, v1,
};
use rowlock_raft_store::residency;
use rowlock_raft_store::state_machine::StateHandle;
use rowlock_types::attributes::{Attributes, Holder};
use rowlock_types::imports::{BATCH_TICKETS_MAX, BarcodeHash, ImportedTicket, ROOM_TICKETS_MAX};
use rowlock_types::money::ExchangeOrder;
use rowlock_types::money::season_records::{SeasonHoldFilter, SeasonRecords, Subscription};
use rowlock_types::operations::OperationFilter;
use rowlock_types::requests::RequestId;
use rowlock_types::{BookingView, Cart, EventView, Refusal, Subject, field, malformed};

use super::cold_queue::Needs;

/// Most items of one page.
const PAGE_MAX: usize = 1000;
/// Most bytes of an email address in a query.
const EMAIL_BYTES_MAX: usize = 320;
/// Most bookings in one query.
const BOOKINGS_MAX: usize = 256;
/// Most bookings that a query can leave out of a list.
const KNOWN_MAX: usize = 1_000;

macro_rules! argument {
    ($wire:ident.$name:ident) => {
        field(stringify!($name), $wire.$name)?
    };
    ($wire:ident.$name:ident = $decoder:expr) => {
        $decoder
    };
}

macro_rules! reply {
    ($found:ident) => { $found.into_wire() };
    ($found:ident, $function:ident) => { $function($found) };
    ($found:ident, $message:ident { $field:ident }) => { v1::$message { $field: $found.into_wire() } };
    ($found:ident, $message:ident { $($field:ident),* }) => {{
        let ($($field),*) = $found;
        v1::$message { $($field: $field.into_wire()),* }
    }};
}

macro_rules! queries {
    (($wire:ident) $(
        $(#[$doc:meta])* $request:ident $(if $condition:expr)? =>
            $name:ident $(($($argument:ident: $type:ty $(= $decoder:expr)?),*))?, $source:expr,
            $reader:ident($read:expr) => $reply:ident $(($($form:tt)*))?;
    )*) => {
        /// A query of one shard's state.
        #[derive(Clone, PartialEq, Eq, Debug)]
        pub enum Query {
            $($(#[$doc])* $name $(($($type),*))?,)*
        }

        #[expect(unused_variables, reason = "a column uses only some arguments")]
        impl Query {
            /// Decodes the query of a call, or returns why it makes no sense.
            pub(crate) fn decode(query: v1::Query) -> Result<Self, Refusal> {
                Ok(match query.kind.ok_or_else(|| malformed("missing or unknown query type"))? {
                    $(v1::query::Kind::$request($wire) $(if $condition)? => {
                        Self::$name $(($(argument!($wire.$argument $(= $decoder)?)),*))?
                    })*
                })
            }

            pub(super) fn source(&self) -> Source {
                use Source::{Booking, Event, Flush, Index, Memory, Rows, Scan, Summary};
                match self {
                    $(Self::$name $(($($argument),*))? => $source,)*
                }
            }

            /// Runs the query. Blocks if its source has to be read from disk.
            pub(super) fn run(self, handle: &StateHandle) -> Result<Read<Found>, residency::Error> {
                let replica = Replica { handle, source: self.source() };
                Ok(match self {
                    $(Self::$name $(($($argument),*))? => replica.$reader($read)?.encoded_by(|found| {
                        v1::query_reply::Kind::$reply(reply!(found $(, $($form)*)?))
                    }),)*
                })
            }
        }
    };
}

queries! {
    (wire)

    // Events.
    GetEvent => Event(event: EventId), Summary(*event),
        state(|it| it.event(event).ok_or(EventNotFound)) => Event;
    ListEvents if wire.unfinished_money.is_some() => UnfinishedMoney(
        filter: MoneyFilter = money_filter(wire.unfinished_money.unwrap_or_default())?,
        after: Option<EventId>,
        limit: usize = page(wire.limit)
    ), Scan(None),
        state(|it| Ok(it.events_with_unfinished_money(filter, after, limit))) => Events(EventList { events, more });
    ListEvents => Events(after: Option<EventId>, limit: usize = page(wire.limit)), Scan(None),
        state(|it| Ok(it.events_after(after, limit))) => Events(EventList { events, more });
    /// API servers probe the shards with this query, so it must not wait behind cold events.
    ListEventIds => EventIds(after: Option<EventId>, limit: usize = page(wire.limit)), Index,
        disk(|it| it.event_ids_after(after, limit)) => EventIds(EventIds { events, more });
    GetSeats => Seats(event: EventId), Scan(Some(*event)),
        state(|it| it.seats(event).zip(it.event(event)).ok_or(EventNotFound)) => Seats(seats);
    GetChannelSeats => ChannelSeats(event: EventId, channel: String), Scan(Some(*event)),
        state(|it| it.channel_seats(event, &channel).zip(it.event(event)).ok_or(EventNotFound)) => Seats(seats);
    GetBlocked => Blocked(event: EventId), Scan(Some(*event)),
        state(|it| it.blocked(event).cloned().ok_or(EventNotFound)) => Blocked(blocked);
    GetTerms if wire.summary => TermsSummary(event: EventId), Event(*event),
        state(|it| it.terms_summary(event).ok_or(EventNotFound)) => EventTerms;
    GetTerms => Terms(event: EventId, after_code: u32, limit: u32), Event(*event),
        state(|it| it.terms_of(event, after_code, limit as usize).ok_or(EventNotFound)) => EventTerms;
    GetBuyerRules => BuyerRules(event: EventId), Event(*event),
        state(|it| it.buyer_rules(event).ok_or(EventNotFound)) => BuyerRules;
    GetSettingsHistory => SettingsHistory(event: EventId), Event(*event),
        state(|it| it.settings_history(event).ok_or(EventNotFound)) => SettingsHistory;
    GetAuditHead => AuditHead(event: EventId), Flush,
        audit_head(event) => AuditHead(identity);

    // Venues and seat maps.
    GetVenue => Venue(venue: VenueId), Memory,
        state(|it| Ok((venue, it.venue(venue).ok_or(VenueNotFound)?.clone()))) => Venue;
    ListVenues => Venues(after: Option<VenueId>, limit: usize = page(wire.limit)), Scan(None),
        state(|it| {
            let (venues, more) = it.venues_after(after, limit);
            Ok((Vec::from_iter(venues.into_iter().map(|(id, venue)| (id, venue.clone()))), more))
        }) => Venues(VenueList { venues, more });
    GetSeatMap => SeatMap(map: SeatMapHash, part: u32), Rows(Wanted::MapPart(*map, *part)),
        state(|it| {
            let (data, parts) = it.seat_map_part(map, part).ok_or(SeatMapNotFound)?;
            Ok(v1::SeatMapPart { data: Bytes::copy_from_slice(data), part, parts })
        }) => SeatMap(identity);
    HasSeatMap => HasSeatMap(map: SeatMapHash), Rows(Wanted::SeatMap(*map)),
        state(|it| Ok(it.has_seat_map(map))) => Flag(Flag { value });

    // Bookings and their money.
    GetBooking if wire.booking.is_empty() =>
        BookingByLocator(locator: BookingLocator = BookingLocator::from_bits(wire.locator)), Booking(*locator),
        state(|it| it.booking_by_locator(locator).ok_or(BookingNotFound)) => Booking;
    GetBooking if wire.with_event => BookingWithEvent(booking: BookingId), Booking(booking.locator()),
        state(|it| {
            let found = it.booking(booking).ok_or(BookingNotFound)?;
            let event = it.event(found.event).ok_or(BookingNotFound)?;
            Ok((found, it.attributes(booking.into()), event))
        }) => BookingWithEvent(booking_with_event);
    GetBooking => Booking(booking: BookingId), Booking(booking.locator()),
        state(|it| it.booking(booking).ok_or(BookingNotFound)) => Booking;
    GetBookings => BookingsById(ids: Vec<BookingId> = bookings_of_one_event(wire.bookings)?),
        ids.first().map_or(Memory, |id| Booking(id.locator())),
        state(|it| Ok((Vec::from_iter(ids.iter().filter_map(|&id| it.booking(id))), false)))
        => Bookings(BookingList { bookings, more });
    ListBookings if wire.season_holds.is_some() => SeasonHolds(
        event: EventId,
        filter: SeasonHoldFilter = season_filter(wire.season_holds)?,
        after_seq: u32,
        limit: usize = page(wire.limit)
    ), Scan(Some(*event)),
        state(|it| it.season_holds(event, &filter, after_seq, limit).ok_or(EventNotFound)) => SeasonHolds(season_holds);
    ListBookings => Bookings(event: EventId, after_seq: u32, limit: usize = page(wire.limit)), Scan(Some(*event)),
        state(|it| it.bookings_of(event, after_seq, limit).ok_or(EventNotFound))
        => Bookings(BookingList { bookings, more });
    GetSeatHistory => SeatHistory(event: EventId, seats: Vec<u32>, after_seq: u32), Scan(Some(*event)),
        state(|it| it.seat_history(event, &seats, after_seq).ok_or(EventNotFound)) => SeatHistory;
    /// Only bookings of events that are in memory.
    ListUserBookings => UserBookings(user: UserId, limit: usize = page(wire.limit)), Scan(None),
        state(|it| Ok((it.user_bookings(user, limit), false))) => Bookings(BookingList { bookings, more });
    HasHold => HasHold(event: EventId, user: UserId, key: RequestKey), Event(*event),
        state(|it| it.has_hold(event, user, key).ok_or(EventNotFound)) => Flag(Flag { value });
    QuoteReturn => ReturnQuote(booking: BookingId, places: Vec<u32> = list("places", wire.places, PAGE_MAX)?),
        Booking(booking.locator()),
        state(|it| it.quote_return(booking, &places)) => ReturnQuote(ReturnQuote { amount, fee, reduction });
    QuoteChange => ChangeQuote(
        booking: BookingId,
        give: Vec<u32> = list("give", wire.give, PAGE_MAX)?,
        give_seats: Vec<u32> = list("give_seats", wire.give_seats, PAGE_MAX)?,
        take: Cart,
        by_customer: bool
    ), Booking(booking.locator()),
        state(|it| {
            let order = ExchangeOrder { give, give_seats, take, paid: None };
            let quote = it.quote_change(booking, &order, by_customer)?;
            Ok((quote.to_pay, quote.by_provider, quote.at_desk, quote.fee, quote.cash_step))
        }) => ChangeQuote(ChangeQuote { to_pay, by_provider, at_desk, fee, cash_step });
    ListRefunds => Refunds(event: EventId, after_seq: u32, limit: usize = page(wire.limit), owed_only: bool),
        Scan(Some(*event)),
        state(|it| it.refunds_of(event, after_seq, limit, owed_only)) => Refunds(RefundList { refunds, next_seq });
    GetEventMoney => Revenue(event: EventId), Summary(*event),
        state(|it| it.revenue(event).ok_or(EventNotFound)) => EventMoney(revenue);
    /// Receipts and credit notes of a booking.
    GetPapers => Receipts(booking: BookingId), Booking(booking.locator()),
        state(|it| it.receipts(booking).ok_or(BookingNotFound)) => Papers(Papers { papers });
    GetRisk => Risk(event: EventId, after_seq: u32, limit: usize = page(wire.limit)), Scan(Some(*event)),
        state(|it| it.risk_of(event, after_seq, limit).ok_or(EventNotFound)) => Risk;

    // Doors.
    GetDoors => Doors(event: EventId), Event(*event),
        state(|it| it.doors(event).ok_or(EventNotFound)) => Doors;
    GetAttendance => Attendance(event: EventId, now_ms: u64), Scan(Some(*event)),
        state(|it| it.attendance(event, now_ms).ok_or(EventNotFound)) => Attendance;
    ListVisits => Visits(event: EventId, ids: Vec<BookingId> = list("bookings", wire.bookings, PAGE_MAX)?),
        Scan(Some(*event)),
        state(|it| it.visits(event, &ids).ok_or(EventNotFound)) => Visits(TicketVisits { visits });
    FindScans => Scans(booking: BookingId, key: RequestKey), Booking(booking.locator()),
        state(|it| it.scans(booking, key).ok_or(BookingNotFound)) => Scans(RecordedScans { scans });

    // Imported orders.
    ListImportedOrders => ImportedOrders(event: EventId, after_seq: u32, until_seq: u32), Scan(Some(*event)),
        state(|it| it.imported_orders(event, after_seq, until_seq).ok_or(EventNotFound))
        => ImportedOrders(EarlierImports { orders, more });
    FindBarcodes =>
        Barcodes(event: EventId, barcodes: Vec<BarcodeHash> = list("barcodes", wire.barcodes, BATCH_TICKETS_MAX)?),
        Scan(Some(*event)),
        state(|it| Ok((it.orders_with_barcodes(event, &barcodes).ok_or(EventNotFound)?, false)))
        => ImportedOrders(EarlierImports { orders, more });
    FindCards =>
        Cards(event: EventId, cards: Vec<BarcodeHash> = list("cards", wire.cards, BATCH_TICKETS_MAX)?),
        Scan(Some(*event)),
        state(|it| Ok((it.bookings_with_cards(event, &cards).ok_or(EventNotFound)?, false)))
        => Bookings(BookingList { bookings, more });
    ListPendingChanges => PendingChanges, Memory,
        state(|it| Ok(it.pending_changes())) => PendingChanges(PendingChanges { roots });
    CheckImportRoom =>
        ImportRoom(event: EventId, tickets: Vec<ImportedTicket> = list("tickets", wire.tickets, ROOM_TICKETS_MAX)?),
        Scan(Some(*event)),
        state(|it| it.import_room(event, &tickets).ok_or(EventNotFound)) => ImportRoom;

    // Waiting rooms and waitlists.
    GetQueue => Queue(event: EventId), Summary(*event),
        state(|it| it.queue(event).ok_or(QueueNotFound)) => Queue;
    GetQueuePlace => QueuePlace(event: EventId, user: UserId), Summary(*event),
        state(|it| it.queue_place(event, user).ok_or(QueueNotJoined)) => QueuePlace;
    GetWaitlist => Waitlist(event: EventId), Event(*event),
        state(|it| it.waitlist(event).ok_or(EventNotFound)) => Waitlist;
    GetWaiter => Waiter(event: EventId, user: UserId), Event(*event),
        state(|it| it.waiter_of(event, user).ok_or(WaitlistNotJoined)) => Waiter;
    ListWaiters => Waiters(event: EventId, from: u32, limit: usize = page(wire.limit), live_only: bool), Scan(Some(*event)),
        state(|it| it.waiters_of(event, from, limit, live_only).ok_or(EventNotFound)) => Waiters;

    // Users and their lists.
    GetUser => User(user: UserId), Rows(Wanted::User(*user)),
        state(|it| it.user_with_kind(user).ok_or(UserNotFound)) => User;
    FindUser => UserByEmail(email: String = email_address(wire.email)?), Rows(Wanted::email(email)),
        state(|it| it.user_by_email(&email).and_then(|(id, _)| it.user_with_kind(id)).ok_or(UserNotFound)) => User;
    GetAccount => Account(user: UserId), Rows(Wanted::Account(*user)),
        state(|it| Ok(it.account(user))) => Account;
    GetMemberships => Memberships(user: UserId), Rows(Wanted::Memberships(*user)),
        state(|it| Ok(it.memberships(user))) => Memberships(Memberships { organisations });
    GetUserList if wire.with_hidden => AllListings(user: UserId, after: Option<Age>, limit: usize = page(wire.limit)),
        Rows(Wanted::UserList(*user)),
        state(|it| Ok(it.all_listings(user, after, limit))) => UserList;
    GetUserList if wire.paid_only => PaidList(
            user: UserId, after: Option<Age>, skip: u32, limit: usize = page(wire.limit),
            known: BTreeSet<BookingId> = BTreeSet::from_iter(list("known", wire.known, KNOWN_MAX)?)
        ),
        Rows(Wanted::UserList(*user)),
        state(|it| Ok(it.paid_list(user, after, skip as usize, limit, &known))) => UserList;
    GetUserList => UserList(user: UserId, after: Option<Age>, skip: u32, limit: usize = page(wire.limit)),
        Rows(Wanted::UserList(*user)),
        state(|it| Ok(it.user_list(user, after, skip as usize, limit))) => UserList;
    ListOldListings => OldListings(source: u32, revision: u64, after: Option<RowKey>, limit: usize = page(wire.limit)),
        Flush,
        disk(|it| it.scan_rows(|rows| old_listings(rows, source, revision, after, limit))) => OldListings;

    // Organisations.
    GetOrganisation => Organisation(organisation: OrganisationId), Memory,
        state(|it| it.organisation(organisation).ok_or(OrganisationNotFound)) => Organisation;
    GetGrants => Grants(organisation: OrganisationId), Memory,
        state(|it| it.grants(organisation).ok_or(OrganisationNotFound)) => Grants(Grants { grants });
    ListOrganisations => Organisations(after: Option<OrganisationId>, limit: usize = page(wire.limit)), Scan(None),
        state(|it| Ok(it.organisations_after(after, limit))) => Organisations(OrganisationList { organisations, more });
    /// Without `all_series`, only the numbers from before the first restore.
    GetPaperNumbers => ReceiptNumbers(organisation: OrganisationId, booking: BookingId, all_series: bool),
        Rows(Wanted::ReceiptNumbers(*organisation, *booking)),
        state(|it| {
            let mut numbers = it.receipt_numbers(organisation, booking);
            numbers.retain(|(_, number)| all_series || number.series == 0);
            Ok(numbers)
        }) => PaperNumbers(PaperNumbers { numbers });
    /// Tills of a seller in this shard.
    GetTills => Tills(organisation: OrganisationId), Memory,
        state(|it| Ok(it.tills(organisation))) => Tills(Tills { tills });
    /// Shifts that were opened between these times, of one clerk or of all.
    ListShifts => Shifts(organisation: OrganisationId, clerk: Option<UserId>, from_ms: u64, until_ms: u64),
        Rows(Wanted::Shifts(*organisation)),
        state(|it| Ok(it.shifts(organisation, clerk, (from_ms, until_ms)))) => Shifts(ShiftList { shifts });

    // The shard, and data of several kinds of objects.
    GetAttributes if wire.season_records => SeasonRecords(holder: Holder),
        match holder {
            Holder::Event(event) => Summary(*event),
            Holder::Booking(booking) => Booking(booking.locator()),
            Holder::Name(name) => Rows(Wanted::Season(u128::from_be_bytes(*name))),
            Holder::Venue(_) | Holder::Organisation(_) => Memory,
        },
        state(|it| Ok(it.season_records(holder))) => SeasonRecords(season_records);
    GetAttributes => Attributes(holder: Holder),
        match holder {
            Holder::Event(event) => Summary(*event),
            Holder::Booking(booking) => Booking(booking.locator()),
            Holder::Venue(_) | Holder::Organisation(_) | Holder::Name(_) => holder.wanted().map_or(Memory, Rows),
        },
        state(|it| Ok(it.attributes(holder))) => Attributes;
    /// By the id of a venue, an event or a ticket.
    GetRequestKey => RequestKey(subject: u128), Rows(Wanted::RequestKey(*subject)),
        state(|it| Ok(it.request_key(subject))) => RequestKey;
    GetRequest => Request(request: RequestId), Rows(Wanted::Journal(*request)),
        state(|it| it.request_progress(request).ok_or(ErrorCode::UpgradeNotFinalized)) => Request;
    ListConsumers => Consumers, Memory,
        state(|it| Ok(it.consumers())) => Consumers(ConsumerList { consumers });
    GetEmailQueue => EmailQueue(now_ms: u64, limit: usize = page(wire.limit)), Memory,
        state(|it| Ok(it.email_queue(now_ms, limit))) => EmailQueue;
    GetOperation => Operation(id: OperationId), Memory,
        state(|it| Ok(it.operation(id))) => Operations;
    ListOperations => Operations(
        filter: OperationFilter, after: Option<OperationId>, limit: usize = page(wire.limit)
    ), Memory,
        state(|it| Ok(it.operations(&filter, after, limit))) => Operations;
    ShardStats => Stats, Memory,
        state(|it| Ok(it.stats())) => Stats;
    GetClusterVersion => ClusterVersion, Memory,
        state(|it| Ok(it.version().number())) => ClusterVersion;
}

/// The data that a query reads.
#[derive(Clone, Copy, Debug)]
pub(super) enum Source {
    /// Only what is always in memory.
    Memory,
    /// What stays in memory when an event's seats are evicted.
    Summary(EventId),
    /// A whole event, which may have to be read back from disk.
    Event(EventId),
    /// All seats or bookings of an event, or a long page of anything. The query waits in the queue of scans.
    Scan(Option<EventId>),
    /// The whole event of a booking.
    Booking(BookingLocator),
    /// Rows that are read on demand.
    Rows(Wanted),
    /// The node's index on disk. The query waits in the quick queue.
    Index,
    /// The state on disk. The query waits in the slow queue, since its flush would stall Raft's thread.
    Flush,
}

impl Source {
    const fn subject(self) -> Option<Subject> {
        match self {
            Self::Summary(event) => Some(Subject::EventAlone(event)),
            Self::Event(event) | Self::Scan(Some(event)) => Some(Subject::Event(event)),
            Self::Booking(locator) => Some(Subject::Booking(locator)),
            Self::Memory | Self::Scan(None) | Self::Rows(_) | Self::Index | Self::Flush => None,
        }
    }

    fn missing(self, state: &State) -> Option<Missing> {
        if let Self::Rows(wanted) = self { state.missing(wanted) } else { None }
    }
}

impl Query {
    /// Returns the event that the query needs in memory.
    pub(super) fn subject(&self) -> Option<Subject> {
        self.source().subject()
    }
}

impl Needs for Query {
    fn subject(&self) -> Option<Subject> {
        Self::subject(self)
    }

    fn missing(&self, state: &State) -> Vec<Missing> {
        let source = self.source();
        let event = source.subject().and_then(|subject| state.missing_for_subject(subject));
        source.missing(state).into_iter().chain(event).collect()
    }
}

/// Result of a query. The task that sends it converts it, so that this delays neither the state's lock nor other reads.
pub struct Found(Box<dyn FnOnce() -> v1::query_reply::Kind + Send + Sync>);

impl Found {
    pub(crate) fn encode(self) -> v1::QueryReply {
        v1::QueryReply { kind: Some(self.0()) }
    }
}

/// Result of a query that several calls have asked. It is converted once, and its copies share their byte strings.
pub(super) struct SharedFound(Arc<v1::query_reply::Kind>);

impl SharedFound {
    pub(super) fn new(found: Found) -> Self {
        Self(Arc::new(found.0()))
    }

    /// Returns the result for one more call.
    pub(super) fn share(&self) -> Found {
        let kind = Arc::clone(&self.0);
        Found(Box::new(move || Arc::unwrap_or_clone(kind)))
    }
}

impl fmt::Debug for Found {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Found").finish_non_exhaustive()
    }
}

/// A result, with the revision and the clock of the state that it was read from.
pub(super) struct Read<T> {
    pub(super) revision: u64,
    pub(super) log_time_ms: u64,
    pub(super) found: Result<T, ErrorCode>,
}

impl<T: Send + Sync + 'static> Read<T> {
    fn encoded_by(self, encode: fn(T) -> v1::query_reply::Kind) -> Read<Found> {
        let found = self.found.map(|found| Found(Box::new(move || encode(found))));
        Read { revision: self.revision, log_time_ms: self.log_time_ms, found }
    }
}

/// The ways in which a query reads a replica.
struct Replica<'a> {
    handle: &'a StateHandle,
    source: Source,
}

impl Replica<'_> {
    /// Reads the state, once the query's source is in memory.
    fn state<T>(
        &self,
        find: impl FnOnce(&State) -> Result<T, ErrorCode>,
    ) -> Result<Read<T>, residency::Error> {
        let missing = |state: &State| Vec::from_iter(self.source.missing(state));
        self.handle.read_with(self.source.subject(), missing, |state| Read {
            revision: state.revision(),
            log_time_ms: state.clock_ms(),
            found: find(state),
        })
    }

    fn disk<T>(
        &self,
        scan: impl FnOnce(&StateHandle) -> Result<T, residency::Error>,
    ) -> Result<Read<T>, residency::Error> {
        let at = self.handle.progress();
        Ok(Read { revision: at.revision, log_time_ms: at.clock_ms, found: Ok(scan(self.handle)?) })
    }

    /// Returns the head of an event's audit chain. It includes at least everything applied before the call.
    fn audit_head(&self, event: EventId) -> Result<Read<v1::AuditHead>, residency::Error> {
        let handle = self.handle;
        let log_time_ms = handle.read(State::clock_ms)?;
        let Some((no, head)) = handle.event_number(event)?.zip(handle.audit_head(event)?) else {
            let revision = handle.progress().revision;
            return Ok(Read { revision, log_time_ms, found: Err(EventNotFound) });
        };
        let restores = handle.restores(no)?;
        let clusters = restores.backup_clusters.iter();
        let backup_clusters =
            clusters.map(|id| id.map_or_else(Vec::new, Vec::from).into()).collect();
        let found = Ok(v1::AuditHead {
            head: head.head.into_wire(),
            changes: head.changes,
            revision: head.revision,
            event_no: no.1,
            restored_head: restores.chain.head.into_wire(),
            restored_changes: restores.chain.changes,
            backup_revisions: restores.backup_revisions,
            origin_revisions: restores.origin_revisions,
            backup_clusters,
        });
        Ok(Read { revision: head.revision, log_time_ms, found })
    }
}

/// Returns the size of a page: the largest if `asked` is 0.
fn page(asked: u32) -> usize {
    if asked == 0 { PAGE_MAX } else { PAGE_MAX.min(asked as usize) }
}

fn list<T: FromWire<W>, W>(
    name: &'static str,
    wire: Vec<W>,
    items_max: usize,
) -> Result<Vec<T>, Refusal> {
    if wire.len() > items_max {
        return Err(malformed(format!("{name} must have at most {items_max} items")));
    }
    field(name, wire)
}

fn money_filter(wire: v1::MoneyFilter) -> Result<MoneyFilter, Refusal> {
    Ok(MoneyFilter {
        open_attempts: wire.open_attempts,
        owed_refunds: wire.owed_refunds,
        organisation: field("organisation", wire.organisation)?,
    })
}

fn season_filter(wire: Option<v1::SeasonHoldFilter>) -> Result<SeasonHoldFilter, Refusal> {
    let filter: SeasonHoldFilter = field("season_holds", wire)?;
    filter.check()?;
    Ok(filter)
}

fn email_address(email: String) -> Result<String, Refusal> {
    if email.len() > EMAIL_BYTES_MAX {
        return Err(malformed("email address is too long"));
    }
    Ok(email)
}

/// Decodes the IDs of bookings. All must be of one event, which may have to be read back from disk as a whole.
fn bookings_of_one_event(wire: Vec<Bytes>) -> Result<Vec<BookingId>, Refusal> {
    let ids: Vec<BookingId> = field("bookings", wire)?;
    if ids.is_empty() || ids.len() > BOOKINGS_MAX {
        return Err(malformed(format!("bookings must have 1 to {BOOKINGS_MAX} items")));
    }
    let event = |id: &BookingId| (id.slot(), id.locator().event_no());
    if ids.windows(2).any(|pair| matches!(pair, [a, b] if event(a) != event(b))) {
        return Err(malformed("all bookings must belong to the same event"));
    }
    Ok(ids)
}

fn seats(found: (Vec<u8>, EventView)) -> v1::Seats {
    v1::Seats { states: found.0.into(), event: Some(found.1.into_wire()) }
}

fn booking_with_event(found: (BookingView, Attributes, EventView)) -> Box<v1::BookingWithEvent> {
    Box::new(v1::BookingWithEvent {
        booking: Some(found.0.into_wire()),
        attributes: Some(found.1.into_wire()),
        event: Some(found.2.into_wire()),
    })
}

fn season_records(records: SeasonRecords) -> Box<v1::SeasonRecords> {
    Box::new(records.into_wire())
}

fn season_holds(page: SeasonHolds) -> v1::SeasonHolds {
    let encode = |(booking, subscription): (BookingView, Option<Subscription>)| v1::SeasonBooking {
        booking: Some(booking.into_wire()),
        subscription: subscription.map(IntoWire::into_wire),
    };
    v1::SeasonHolds { bookings: page.bookings.into_iter().map(encode).collect(), next: page.next }
}

/// Groups the seats by reason.
fn blocked(blocked: Blocked) -> v1::Blocked {
    let mut by_reason: BTreeMap<&str, Vec<u32>> = BTreeMap::new();
    for (&seat, reason) in &blocked.seats {
        by_reason.entry(reason).or_default().push(seat);
    }
    let seats = by_reason.into_iter();
    let seats = seats.map(|(reason, seats)| v1::BlockedSeats { reason: reason.to_owned(), seats });
    let places = blocked.places.iter().map(|((area, reason), &count)| {
        let (area, reason) = (u32::from(*area), String::from(&**reason));
        v1::BlockedPlaces { reason, area, count }
    });
    let removed = Some(v1::RemovedSeats { seats: blocked.removed.iter().copied().collect() });
    v1::Blocked { seats: seats.collect(), places: places.collect(), removed }
}

fn revenue(sums: Revenue) -> v1::EventMoney {
    // No real sum of money exceeds this.
    let minor = |sum: u128| u64::try_from(sum).unwrap_or(u64::MAX);
    v1::EventMoney {
        provider: minor(sums.provider),
        cash: minor(sums.cash),
        card: minor(sums.card),
        invoice: minor(sums.invoice),
        imported: minor(sums.imported),
        refunded: minor(sums.refunded),
        owed: minor(sums.owed),
        charged_back: minor(sums.charged_back),
        chargebacks: sums.chargebacks,
        sold: sums.sold,
        complimentary: sums.complimentary,
    }
}

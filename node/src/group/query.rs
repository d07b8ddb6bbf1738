//! Queries of a shard's state, and their results.

use std::collections::BTreeSet;

use rowlock_core::directory::organisations::receipt_numbers::RunningNumber;
use rowlock_core::directory::organisations::shifts::Shift;
use rowlock_core::directory::user_lists::{Age, RowKey};
use rowlock_core::rows::{Missing, Wanted};
use rowlock_core::{Blocked, RefundLine, Revenue, State};
use rowlock_proto::{
    BookingId, BookingLocator, ErrorCode, EventId, OrganisationId, RequestKey, SeatMapHash, UserId,
    VenueId,
};
use rowlock_raft_store::audit;
use rowlock_types::attributes::{Attributes, Holder};
use rowlock_types::doors::{Attendance, TicketVisit};
use rowlock_types::imports::{BarcodeHash, EarlierImport, ImportOutcome, ImportedTicket};
use rowlock_types::money::Paper;
use rowlock_types::risk::RiskView;
use rowlock_types::shifts::Till;
use rowlock_types::waiting_room::{QueuePlace, QueueView};
use rowlock_types::waitlist::{WaiterView, WaitlistView};
use rowlock_types::{
    AccountView, BookingView, BuyerRules, ConsumerView, DoorCounts, EventView, OrganisationView,
    ShardStats, Subject, TermsView, User, UserListView, Venue,
};

use super::cold_queue::Needs;

/// A query of one shard's state.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Query {
    Event(EventId),
    Events {
        after: Option<EventId>,
        limit: usize,
    },
    EventIds {
        after: Option<EventId>,
        limit: usize,
    },
    Seats(EventId),
    Blocked(EventId),
    SeatMap {
        map: SeatMapHash,
        part: u32,
    },
    HasSeatMap(SeatMapHash),
    Booking(BookingId),
    BookingByLocator(BookingLocator),
    ReturnQuote(BookingId, Vec<u32>),
    Bookings {
        event: EventId,
        after_seq: u32,
        limit: usize,
    },
    Venue(VenueId),
    Venues {
        after: Option<VenueId>,
        limit: usize,
    },
    User(UserId),
    UserByEmail(String),
    Account(UserId),
    Organisation(OrganisationId),
    Organisations {
        after: Option<OrganisationId>,
        limit: usize,
    },
    /// Organisations of a user.
    Memberships(UserId),
    /// Receipts and credit notes of a booking.
    Receipts(BookingId),
    ReceiptNumbers {
        seller: OrganisationId,
        booking: BookingId,
        /// False: only those from before the first restore.
        all_series: bool,
    },
    /// By the id of a venue, an event or a ticket.
    RequestKey(u128),
    /// Tills of a seller in this shard.
    Tills(OrganisationId),
    Shifts {
        seller: OrganisationId,
        /// `None`: all.
        clerk: Option<UserId>,
        /// Shifts that were opened between these times.
        opened_ms: (u64, u64),
    },
    Doors(EventId),
    Attendance {
        event: EventId,
        now_ms: u64,
    },
    Visits(EventId, Vec<BookingId>),
    Revenue(EventId),
    ImportedOrders {
        event: EventId,
        after_seq: u32,
        until_seq: u32,
    },
    Barcodes(EventId, Vec<BarcodeHash>),
    ImportRoom(EventId, Vec<ImportedTicket>),
    Consumers,
    /// Answered from disk: see `reads.rs`.
    AuditHead(EventId),
    Stats,
    ClusterVersion,
    Queue(EventId),
    QueuePlace {
        event: EventId,
        user: UserId,
    },
    Refunds {
        event: EventId,
        after_seq: u32,
        limit: usize,
        owed_only: bool,
    },
    BuyerRules(EventId),
    Attributes(Holder),
    Risk {
        event: EventId,
        after_seq: u32,
        limit: usize,
    },
    Waitlist(EventId),
    Terms {
        event: EventId,
        after_code: u32,
        limit: usize,
    },
    Waiter {
        event: EventId,
        user: UserId,
    },
    Waiters {
        event: EventId,
        from: u32,
        limit: usize,
        live_only: bool,
    },
    /// All of one event; never empty.
    BookingsById(Vec<BookingId>),
    UserList {
        user: UserId,
        after: Option<Age>,
        skip: usize,
        limit: usize,
    },
    AllListings {
        user: UserId,
        after: Option<Age>,
        limit: usize,
    },
    PaidList {
        user: UserId,
        after: Option<Age>,
        skip: usize,
        limit: usize,
        known: BTreeSet<BookingId>,
    },
    /// Only bookings of events that are in memory.
    UserBookings {
        user: UserId,
        limit: usize,
    },
    /// Answered from disk: see `reads.rs`.
    OldListings {
        source: u32,
        revision: u64,
        after: Option<RowKey>,
        limit: usize,
    },
}

/// Result of a query.
#[derive(Debug)]
pub(crate) enum Found {
    Event(Box<EventView>),
    Events {
        events: Vec<EventView>,
        more: bool,
    },
    EventIds {
        events: Vec<EventId>,
        more: bool,
    },
    Seats {
        states: Vec<u8>,
        event: Box<EventView>,
    },
    Blocked(Blocked),
    SeatMap {
        data: Vec<u8>,
        part: u32,
        parts: u32,
    },
    Booking(Box<BookingView>),
    Bookings {
        bookings: Vec<BookingView>,
        more: bool,
    },
    Venue(VenueId, Box<Venue>),
    Venues {
        venues: Vec<(VenueId, Venue)>,
        more: bool,
    },
    User(UserId, Box<User>),
    Doors(DoorCounts),
    Attendance(Attendance),
    Visits(Vec<TicketVisit>),
    Revenue(Box<Revenue>),
    /// A page of imported orders, and whether there are more.
    ImportedOrders(Vec<EarlierImport>, bool),
    ImportRoom(ImportOutcome),
    Consumers(Vec<ConsumerView>),
    /// Head of the audit chain, and the number of the event in its slot.
    AuditHead(audit::Head, u32, Box<audit::Restores>),
    RequestKey(Option<RequestKey>),
    Stats(ShardStats),
    ClusterVersion(u32),
    Flag(bool),
    Queue(Box<QueueView>),
    QueuePlace(Box<QueuePlace>),
    Refunds {
        lines: Vec<RefundLine>,
        next_seq: u32,
    },
    Waitlist(WaitlistView),
    Terms(Box<TermsView>),
    Waiter(Box<WaiterView>),
    Waiters((Vec<WaiterView>, Option<u32>)),
    Account(AccountView),
    Organisation(Box<OrganisationView>),
    Organisations {
        organisations: Vec<OrganisationView>,
        more: bool,
    },
    Memberships(Vec<OrganisationId>),
    Receipts(Vec<Paper>),
    ReturnQuote {
        amount: u64,
        fee: u64,
    },
    BuyerRules(BuyerRules),
    Attributes(Attributes),
    Risk(Box<RiskView>),
    /// Each number with the position of its receipt in the booking.
    ReceiptNumbers(Vec<(u32, RunningNumber)>),
    Tills(Vec<(UserId, [u8; 3], Till)>),
    Shifts(Vec<(RequestKey, Shift)>),
    UserList(UserListView),
    OldListings((Vec<RowKey>, Option<RowKey>)),
}

impl Needs for Query {
    fn subject(&self) -> Option<Subject> {
        Self::subject(self)
    }

    fn missing(&self, state: &State) -> Vec<Missing> {
        let event = Self::subject(self).and_then(|subject| state.missing_for_subject(subject));
        self.wanted().and_then(|wanted| state.missing(wanted)).into_iter().chain(event).collect()
    }
}

impl Query {
    /// Returns the rows that the query reads, if they are of a kind that may be on disk.
    pub(super) fn wanted(&self) -> Option<Wanted> {
        Some(match self {
            Self::User(user) => Wanted::User(*user),
            Self::UserByEmail(email) => Wanted::email(email),
            Self::Account(user) => Wanted::Account(*user),
            Self::Memberships(user) => Wanted::Memberships(*user),
            Self::UserList { user, .. }
            | Self::AllListings { user, .. }
            | Self::PaidList { user, .. } => Wanted::UserList(*user),
            Self::ReceiptNumbers { seller, booking, .. } => {
                Wanted::ReceiptNumbers(*seller, *booking)
            }
            Self::Shifts { seller, .. } => Wanted::Shifts(*seller),
            Self::RequestKey(subject) => Wanted::RequestKey(*subject),
            Self::Attributes(holder) => Wanted::attributes(*holder)?,
            Self::SeatMap { map, part } => Wanted::MapPart(*map, *part),
            Self::HasSeatMap(map) => Wanted::SeatMap(*map),
            _ => return None,
        })
    }

    /// Returns the event whose seats or bookings the query needs: they may have to be read back from disk. All other
    /// data of an event is always in memory.
    pub(super) const fn subject(&self) -> Option<Subject> {
        match self {
            Self::Seats(event)
            | Self::Blocked(event)
            | Self::Bookings { event, .. }
            | Self::Refunds { event, .. }
            | Self::BuyerRules(event)
            | Self::ImportedOrders { event, .. }
            | Self::Barcodes(event, _)
            | Self::ImportRoom(event, _)
            | Self::Risk { event, .. }
            | Self::Doors(event)
            | Self::Attendance { event, .. }
            | Self::Visits(event, _)
            | Self::Waitlist(event)
            | Self::Terms { event, .. }
            | Self::Waiter { event, .. }
            | Self::Waiters { event, .. } => Some(Subject::Event(*event)),
            Self::Booking(booking) | Self::Receipts(booking) | Self::ReturnQuote(booking, _) => {
                Some(Subject::Booking(booking.locator()))
            }
            Self::BookingByLocator(locator) => Some(Subject::Booking(*locator)),
            Self::BookingsById(ids) => match ids.as_slice() {
                [booking, ..] => Some(Subject::Booking(booking.locator())),
                [] => None,
            },
            // These read only data that stays in memory when an event's seats are evicted.
            Self::Event(event)
            | Self::Attributes(Holder::Event(event))
            | Self::Revenue(event)
            | Self::Queue(event)
            | Self::QueuePlace { event, .. } => Some(Subject::EventAlone(*event)),
            Self::Attributes(holder) => holder.subject(),
            Self::Events { .. }
            | Self::EventIds { .. }
            | Self::SeatMap { .. }
            | Self::HasSeatMap(_)
            | Self::Venue(_)
            | Self::Venues { .. }
            | Self::User(_)
            | Self::UserByEmail(_)
            | Self::Consumers
            | Self::AuditHead(_)
            | Self::Account(_)
            | Self::Organisation(_)
            | Self::Organisations { .. }
            | Self::Memberships(_)
            | Self::ReceiptNumbers { .. }
            | Self::RequestKey(_)
            | Self::Tills(_)
            | Self::Shifts { .. }
            | Self::UserList { .. }
            | Self::AllListings { .. }
            | Self::PaidList { .. }
            | Self::UserBookings { .. }
            | Self::OldListings { .. }
            | Self::ClusterVersion
            | Self::Stats => None,
        }
    }

    /// Runs the query. Returns a not-found code if the object does not exist.
    pub(super) fn find(self, state: &State) -> Result<Found, ErrorCode> {
        match self {
            Self::Event(id) => {
                let event = state.event(id).ok_or(ErrorCode::EventNotFound)?;
                Ok(Found::Event(Box::new(event)))
            }
            Self::Events { after, limit } => {
                let (events, more) = state.events_after(after, limit);
                Ok(Found::Events { events, more })
            }
            Self::Seats(id) => {
                let event = state.event(id).ok_or(ErrorCode::EventNotFound)?;
                let states = state.seats(id).ok_or(ErrorCode::EventNotFound)?;
                Ok(Found::Seats { states, event: Box::new(event) })
            }
            Self::Blocked(id) => {
                let blocked = state.blocked(id).ok_or(ErrorCode::EventNotFound)?;
                Ok(Found::Blocked(blocked.clone()))
            }
            Self::SeatMap { map, part } => {
                let found = state.seat_map_part(map, part).ok_or(ErrorCode::SeatMapNotFound)?;
                Ok(Found::SeatMap { data: found.0.to_vec(), part, parts: found.1 })
            }
            Self::HasSeatMap(map) => Ok(Found::Flag(state.has_seat_map(map))),
            Self::Booking(id) => booking(state.booking(id)),
            Self::BookingByLocator(locator) => booking(state.booking_by_locator(locator)),
            Self::Bookings { event, after_seq, limit } => {
                let found = state.bookings_of(event, after_seq, limit);
                let (bookings, more) = found.ok_or(ErrorCode::EventNotFound)?;
                Ok(Found::Bookings { bookings, more })
            }
            Self::BookingsById(ids) => {
                let bookings = ids.iter().filter_map(|&id| state.booking(id)).collect();
                Ok(Found::Bookings { bookings, more: false })
            }
            Self::ReturnQuote(id, places) => {
                let (amount, fee) = state.quote_return(id, &places)?;
                Ok(Found::ReturnQuote { amount, fee })
            }
            Self::Account(user) => Ok(Found::Account(state.account(user))),
            Self::Organisation(id) => {
                let view = state.organisation(id).ok_or(ErrorCode::OrganisationNotFound)?;
                Ok(Found::Organisation(Box::new(view)))
            }
            Self::Organisations { after, limit } => {
                let (organisations, more) = state.organisations_after(after, limit);
                Ok(Found::Organisations { organisations, more })
            }
            Self::Memberships(user) => Ok(Found::Memberships(state.memberships(user))),
            Self::Receipts(id) => {
                Ok(Found::Receipts(state.receipts(id).ok_or(ErrorCode::BookingNotFound)?))
            }
            Self::ReceiptNumbers { seller, booking, all_series } => {
                let mut numbers = state.receipt_numbers(seller, booking);
                numbers.retain(|(_, number)| all_series || number.series == 0);
                Ok(Found::ReceiptNumbers(numbers))
            }
            Self::RequestKey(subject) => Ok(Found::RequestKey(state.request_key(subject))),
            Self::Tills(seller) => Ok(Found::Tills(state.tills(seller))),
            Self::Shifts { seller, clerk, opened_ms } => {
                Ok(Found::Shifts(state.shifts(seller, clerk, opened_ms)))
            }
            Self::UserList { user, after, skip, limit } => {
                Ok(Found::UserList(state.user_list(user, after, skip, limit)))
            }
            Self::AllListings { user, after, limit } => {
                Ok(Found::UserList(state.all_listings(user, after, limit)))
            }
            Self::PaidList { user, after, skip, limit, known } => {
                Ok(Found::UserList(state.paid_list(user, after, skip, limit, &known)))
            }
            Self::UserBookings { user, limit } => {
                let bookings = state.user_bookings(user, limit);
                Ok(Found::Bookings { bookings, more: false })
            }
            Self::Venue(id) => {
                let venue = state.venue(id).ok_or(ErrorCode::VenueNotFound)?;
                Ok(Found::Venue(id, Box::new(venue.clone())))
            }
            Self::Venues { after, limit } => {
                let (venues, more) = state.venues_after(after, limit);
                let venues = venues.into_iter().map(|(id, venue)| (id, venue.clone())).collect();
                Ok(Found::Venues { venues, more })
            }
            Self::User(id) => {
                let user = state.user(id).ok_or(ErrorCode::UserNotFound)?;
                Ok(Found::User(id, Box::new(user.clone())))
            }
            Self::UserByEmail(email) => {
                let (id, user) = state.user_by_email(&email).ok_or(ErrorCode::UserNotFound)?;
                Ok(Found::User(id, Box::new(user.clone())))
            }
            Self::Refunds { event, after_seq, limit, owed_only } => {
                let (lines, next_seq) = state.refunds_of(event, after_seq, limit, owed_only)?;
                Ok(Found::Refunds { lines, next_seq })
            }
            Self::Attributes(holder) => Ok(Found::Attributes(state.attributes(holder))),
            Self::BuyerRules(event) => {
                Ok(Found::BuyerRules(state.buyer_rules(event).ok_or(ErrorCode::EventNotFound)?))
            }
            Self::Risk { event, after_seq, limit } => {
                let view = state.risk_of(event, after_seq, limit);
                Ok(Found::Risk(Box::new(view.ok_or(ErrorCode::EventNotFound)?)))
            }
            Self::Attendance { event, now_ms } => {
                let counts = state.attendance(event, now_ms);
                Ok(Found::Attendance(counts.ok_or(ErrorCode::EventNotFound)?))
            }
            Self::Visits(id, bookings) => {
                Ok(Found::Visits(state.visits(id, &bookings).ok_or(ErrorCode::EventNotFound)?))
            }
            Self::Doors(id) => Ok(Found::Doors(state.doors(id).ok_or(ErrorCode::EventNotFound)?)),
            Self::Terms { event, after_code, limit } => {
                let view = state.terms_of(event, after_code, limit);
                let view = view.ok_or(ErrorCode::EventNotFound)?;
                Ok(Found::Terms(Box::new(view)))
            }
            Self::Revenue(id) => {
                let sums = state.revenue(id).ok_or(ErrorCode::EventNotFound)?;
                Ok(Found::Revenue(Box::new(sums)))
            }
            Self::ImportedOrders { event, after_seq, until_seq } => {
                let page = state.imported_orders(event, after_seq, until_seq);
                let (orders, more) = page.ok_or(ErrorCode::EventNotFound)?;
                Ok(Found::ImportedOrders(orders, more))
            }
            Self::Barcodes(event, barcodes) => {
                let orders = state.orders_with_barcodes(event, &barcodes);
                Ok(Found::ImportedOrders(orders.ok_or(ErrorCode::EventNotFound)?, false))
            }
            Self::ImportRoom(event, tickets) => {
                let outcome = state.import_room(event, &tickets);
                Ok(Found::ImportRoom(outcome.ok_or(ErrorCode::EventNotFound)?))
            }
            // These are answered from disk.
            Self::AuditHead(_) | Self::OldListings { .. } | Self::EventIds { .. } => {
                Err(ErrorCode::Unavailable)
            }
            Self::Consumers => Ok(Found::Consumers(state.consumers())),
            Self::Waitlist(id) => {
                Ok(Found::Waitlist(state.waitlist(id).ok_or(ErrorCode::EventNotFound)?))
            }
            Self::Waiter { event, user } => {
                let waiter = state.waiter_of(event, user).ok_or(ErrorCode::WaitlistNotJoined)?;
                Ok(Found::Waiter(Box::new(waiter)))
            }
            Self::Waiters { event, from, limit, live_only } => {
                let page = state.waiters_of(event, from, limit, live_only);
                Ok(Found::Waiters(page.ok_or(ErrorCode::EventNotFound)?))
            }
            Self::Stats => Ok(Found::Stats(state.stats())),
            Self::ClusterVersion => Ok(Found::ClusterVersion(state.version().number())),
            Self::Queue(id) => {
                let queue = state.queue(id).ok_or(ErrorCode::QueueNotFound)?;
                Ok(Found::Queue(Box::new(queue)))
            }
            Self::QueuePlace { event, user } => {
                let place = state.queue_place(event, user).ok_or(ErrorCode::QueueNotJoined)?;
                Ok(Found::QueuePlace(Box::new(place)))
            }
        }
    }
}

fn booking(found: Option<BookingView>) -> Result<Found, ErrorCode> {
    Ok(Found::Booking(Box::new(found.ok_or(ErrorCode::BookingNotFound)?)))
}

//! A naive reference implementation of the inventory. It uses lists and scans, without indexes or cached counts.
//!
//! The model shares only ids and error codes with the real rules, so a bug has to be made twice to go unnoticed. It
//! expires holds exactly at their deadline, while the real inventory expires them lazily. Every observable result must
//! still be the same.
//!
//! Many types share a name with their real counterpart, which the tests import with the prefix `Real`.
#![cfg(test)]

pub mod accounts;
mod blocking;
mod booking;
mod brute_force;
pub mod consumers;
mod exchange;
mod hold;
mod idempotency;
mod lifecycle;
pub mod organisations;
mod payments;
mod refunds;
pub mod retention;
mod terms;
mod tickets;
pub mod user_lists;
pub mod waiting_room;
pub mod waitlist;
pub mod webhooks;

use std::collections::{BTreeMap, BTreeSet};

use rowlock_proto::error_code::ErrorCode;

use self::accounts::{Account, AccountRequest, UserApiKey};
use self::booking::{PastRequests, Place};
pub use self::brute_force::{Adjacency, Party, SeatInfo, SeatKind};
use self::consumers::{Consumer, ConsumerRequest, Consumers};
pub use self::exchange::{Exchange, Exchanges};
pub use self::hold::Cart;
use self::idempotency::IdempotencyRecord;
pub use self::lifecycle::{EventUpdate, LifecycleAction};
use self::organisations::{Membership, Organisation, OrganisationRequest};
pub use self::payments::{Ledger, PaymentRequest, Tender};
pub use self::refunds::RefundPolicy;
use self::retention::Retention;
pub use self::terms::{
    Amount, BookingTerms, Capacity, Channel, Fee, Promotion, Tax, TaxLine, TaxScope, Terms,
    TermsRequest, TicketType,
};
pub use self::tickets::{CheckIns, DoorRequest, OfflineScan, ScanOutcome};
use self::user_lists::{UserListRequest, UserLists};
use self::waiting_room::{WaitingRoom, WaitingRoomRequest};
use self::waitlist::{EntryView, Waitlist, WaitlistRequest};

/// Durations and limits, taken from the documented promises instead of the real constants.
const REFUSAL_TTL_MS: u64 = 600_000;
const REFUSALS_PER_USER_MAX: usize = 32;
const PAYMENT_EXTRA_MS: u64 = 300_000;
const SEATS_PER_HOLD_MAX: usize = 100;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EventState {
    Draft,
    OnSale,
    Cancelled,
    Paused,
    Ended,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BookingState {
    Held,
    Paying,
    Confirmed,
    Released,
    Expired,
    RefundDue,
    Refunded,
    Capturing,
}

/// An event. Its seats are numbered from 0.
#[derive(Clone, Debug)]
pub struct Event {
    pub state: EventState,
    pub opens_ms: u64,
    pub date_ms: u64,
    pub ttl_ms: u64,
    /// Places per user; 0 means no limit.
    pub limit: u32,
    /// Price of each category, and the category of each seat.
    pub prices: Vec<u64>,
    pub seats: Vec<usize>,
    /// Position of each seat. The best seats are those nearest to `focus_mm`.
    pub seat_info: Vec<SeatInfo>,
    pub focus_mm: (i32, i32),
    /// Category and capacity of each general admission area.
    pub areas: Vec<(usize, u32)>,
    pub blocked: BTreeSet<u32>,
    /// Number of blocked places, by area and reason.
    pub blocked_places: BTreeMap<(u16, String), u32>,
    pub bookings: Vec<Booking>,
    /// Reason for a pause, end of the sale (0: never), and whether that end has yet to be announced.
    pub pause_reason: String,
    pub ends_ms: u64,
    end_unannounced: bool,
    /// The state before the clock ended the sale; `None` if it has not ended, or was ended by hand.
    before_end: Option<EventState>,
    /// End of the desk's sale; 0 means when the event is over.
    pub desk_ends_ms: u64,
    /// Length and end of the grace period of a pending cancellation.
    pub grace: Option<(u64, u64)>,
    /// Number of bookings that were processed since the cancellation.
    refund_cursor: usize,
    pub retention: Retention,
    /// Cached refusals of holds: user, key, cart, time and response.
    refusals: Vec<(u64, u64, Cart, u64, Response)>,
    pub waiting_room: Option<WaitingRoom>,
    pub waitlist: Waitlist,
    pub terms: Terms,
    idempotency_records: Vec<IdempotencyRecord>,
}

/// A refund: request key, amount, and the provider's reference (empty until it is paid).
pub type Refund = (u64, u64, String);

/// A ticket: holder, version, and the door, time and request key of its scan.
pub type Ticket = (Option<u64>, u32, Option<(String, u64, u64)>);

/// A hold, and its payment, tickets and refunds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Booking {
    pub user: u64,
    pub key: u64,
    pub state: BookingState,
    pub seats: Vec<u32>,
    pub prices: Vec<u64>,
    pub created_ms: u64,
    pub expires_ms: u64,
    pub payment_until_ms: u64,
    pub attempt: u32,
    pub intent: String,
    pub confirmed_ms: u64,
    pub decline_reason: String,
    /// General admission places, as granted: area, count and unit price.
    pub areas: Vec<(u16, u32, u64)>,
    /// Numbers of the places that were released, refunded or exchanged. Seats are numbered before area places.
    pub removed: BTreeSet<u32>,
    /// Deadline before the hold was extended; 0 if it was not extended.
    pub extended_from_ms: u64,
    pub refunds: Vec<Refund>,
    pub tickets: BTreeMap<u32, Ticket>,
    pub check_ins: CheckIns,
    pub ledger: Ledger,
    pub terms: BookingTerms,
    pub exchanges: Exchanges,
    /// The booking ended unpaid and was garbage collected. It reads as if it had never existed.
    pub collected: bool,
    cart: Cart,
    past_requests: PastRequests,
}

/// A booking in a response: event number, booking number (from 1), and the booking.
pub type BookingSnapshot = (usize, u32, Booking);

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Response {
    Done,
    Booking(BookingSnapshot),
    PaymentBegun(BookingSnapshot, u32),
    RefundDue(BookingSnapshot),
    Refund(BookingSnapshot, u32),
    QueuePosition(waiting_room::PositionView),
    /// Number of users who were admitted from the waiting room.
    Admitted(u32),
    /// Number of background steps that were taken, and whether more are due.
    Processed(u32, bool),
    Scans(Vec<ScanOutcome>),
    Consumer(Consumer),
    WaitlistEntry(EntryView),
    LoginAlive(bool),
    /// Error code, the seats concerned, and the limit or other number that the refusal reports.
    Refused(ErrorCode, Vec<u32>, u64),
}

/// A request. It names a booking by event number and booking number, which may not exist.
#[derive(Clone, Debug)]
pub enum Request {
    Door(DoorRequest),
    Payment(PaymentRequest),
    Terms { event_no: usize, request: TermsRequest },
    Idempotent { key: u64, request: Box<Request> },
    Publish { event_no: usize },
    Cancel { event_no: usize },
    Lifecycle { event_no: usize, action: LifecycleAction },
    ProcessLifecycle { max: u32 },
    CollectGarbage { event_no: usize, max: u32 },
    Reprice { event_no: usize, prices: Vec<u64> },
    UpdateEvent { event_no: usize, to: EventUpdate },
    Hold { event_no: usize, user: u64, key: u64, cart: Cart },
    Block { event_no: usize, seats: Vec<u32> },
    Unblock { event_no: usize, seats: Vec<u32> },
    BlockPlaces { event_no: usize, area: u16, count: u32, reason: String },
    Extend { event_no: usize, number: u32, user: u64, key: u64 },
    ReleasePlaces { event_no: usize, number: u32, user: u64, key: u64, places: Vec<u32> },
    Refund { event_no: usize, number: u32, user: u64, key: u64, places: Vec<u32>, block: bool },
    SettleRefund { event_no: usize, number: u32, user: u64, refund: u32, name: String },
    Transfer { event_no: usize, number: u32, user: u64, place: u32, version: u32, to: u64 },
    Scan { event_no: usize, number: u32, key: u64, place: u32, version: u32, door: String },
    Unscan { event_no: usize, number: u32, key: u64, place: u32 },
    Release { event_no: usize, number: u32, user: u64 },
    BeginPayment { event_no: usize, number: u32, user: u64, key: u64, amount: u64 },
    AttachIntent { event_no: usize, number: u32, user: u64, attempt: u32, intent: String },
    ConfirmPayment { event_no: usize, number: u32, user: u64, attempt: u32, intent: String },
    FailPayment { event_no: usize, number: u32, user: u64, attempt: u32, reason: String },
    WaitingRoom { event_no: usize, request: WaitingRoomRequest },
    Consumer(ConsumerRequest),
    UserList(UserListRequest),
    Account(AccountRequest),
    Organisation(OrganisationRequest),
    Waitlist { event_no: usize, request: WaitlistRequest },
}

#[derive(Clone, Debug, Default)]
pub struct Model {
    pub clock_ms: u64,
    pub bound_ms: u64,
    pub events: Vec<Event>,
    pub consumers: Consumers,
    pub user_lists: UserLists,
    pub accounts: Vec<Account>,
    pub api_keys: Vec<UserApiKey>,
    /// User and number of each revoked API key.
    pub revoked_api_keys: Vec<(u64, u8)>,
    pub organisations: Vec<Organisation>,
    pub memberships: Vec<Membership>,
}

fn refuse(code: ErrorCode) -> Response {
    Response::Refused(code, Vec::new(), 0)
}

impl Event {
    pub fn draft(prices: Vec<u64>, seats: Vec<usize>, seat_info: Vec<SeatInfo>) -> Self {
        Self {
            state: EventState::Draft,
            opens_ms: 0,
            date_ms: u64::MAX,
            ttl_ms: 10_000,
            limit: 0,
            prices,
            seats,
            seat_info,
            focus_mm: (0, 0),
            areas: Vec::new(),
            blocked: BTreeSet::new(),
            blocked_places: BTreeMap::new(),
            bookings: Vec::new(),
            pause_reason: String::new(),
            ends_ms: 0,
            end_unannounced: false,
            before_end: None,
            desk_ends_ms: 0,
            grace: None,
            refund_cursor: 0,
            retention: Retention::default(),
            refusals: Vec::new(),
            waiting_room: None,
            waitlist: Waitlist::default(),
            terms: Terms::default(),
            idempotency_records: Vec::new(),
        }
    }

    /// Returns the index of the booking that owns the seat.
    pub fn owner(&self, seat: u32) -> Option<usize> {
        self.bookings.iter().position(|booking| {
            booking.is_live()
                && booking.places().iter().any(|(_, place, _)| *place == Place::Seat(seat))
        })
    }

    /// Counts the user's places. Desk sales don't count towards the seller.
    fn places_owned_by(&self, user: u64) -> usize {
        let own = self.bookings.iter().filter(|booking| booking.user == user && !booking.cart.desk);
        let live = own.filter(|booking| booking.is_live());
        live.map(|booking| booking.places().len()).sum()
    }

    /// Counts the places of an area that are owned or blocked.
    pub fn taken(&self, area: u16) -> u32 {
        let live = self.bookings.iter().filter(|booking| booking.is_live());
        let places =
            live.flat_map(Booking::places).filter(|(_, place, _)| *place == Place::Area(area));
        let blocked = self.blocked_places.iter().filter(|((of, _), _)| *of == area);
        let blocked: u32 = blocked.map(|(_, count)| count).sum();
        u32::try_from(places.count()).unwrap_or(u32::MAX) + blocked
    }

    fn is_free(&self, place: Place, count: u32) -> bool {
        match place {
            Place::Seat(seat) => self.owner(seat).is_none() && !self.blocked.contains(&seat),
            Place::Area(area) => {
                let room = self.areas.get(usize::from(area)).map_or(0, |&(_, room)| room);
                self.taken(area) + count <= room
            }
        }
    }
}

impl Model {
    pub fn new(bound_ms: u64, events: Vec<Event>) -> Self {
        Self { bound_ms, events, ..Self::default() }
    }

    /// Advances the clock, and expires every hold whose deadline has passed.
    pub fn tick(&mut self, stamp_ms: u64) {
        self.clock_ms = self.clock_ms.max(stamp_ms);
        let (now, grace_ms) = (self.clock_ms, 2 * self.bound_ms);
        self.events.iter_mut().for_each(|event| event.end_passes(now, grace_ms));
        self.events.iter_mut().for_each(|event| event.end_sale_if_due(now));
        for booking in self.events.iter_mut().flat_map(|event| &mut event.bookings) {
            if booking.state == BookingState::Held && booking.expires_ms + grace_ms <= now {
                booking.state = BookingState::Expired;
            }
        }
        let is_due = |event: &&mut Event| event.grace.is_some_and(|(_, end_ms)| end_ms <= now);
        self.events.iter_mut().filter(is_due).for_each(Event::cancel);
        self.serve_waitlists();
    }

    pub fn apply(&mut self, stamp_ms: u64, request: &Request) -> Response {
        self.tick(stamp_ms);
        let response = self.dispatch(request);
        self.unarchive_events_with_refunds_owed();
        self.serve_waitlists();
        response
    }

    fn dispatch(&mut self, request: &Request) -> Response {
        match request {
            Request::Door(request) => self.apply_door(request),
            Request::Payment(request) => self.apply_payment(request),
            Request::Terms { event_no, request } => self.apply_terms(*event_no, request),
            Request::Idempotent { key, request } => self.apply_idempotent(*key, request),
            Request::Publish { event_no } => self.publish(*event_no),
            Request::Cancel { event_no } => match self.events.get_mut(*event_no) {
                None => refuse(ErrorCode::EventNotFound),
                Some(event) => {
                    event.cancel();
                    Response::Done
                }
            },
            Request::Lifecycle { event_no, action } => self.apply_lifecycle(*event_no, action),
            Request::ProcessLifecycle { max } => self.process_lifecycle(*max),
            Request::CollectGarbage { event_no, max } => self.collect_garbage(*event_no, *max),
            Request::Reprice { event_no, prices } => self.reprice(*event_no, prices),
            Request::UpdateEvent { event_no, to } => self.update_event(*event_no, to),
            Request::Hold { event_no, user, key, cart } => self.hold(*event_no, *user, *key, cart),
            Request::Block { event_no, seats } => self.block(*event_no, seats),
            Request::Unblock { event_no, seats } => self.unblock(*event_no, seats),
            Request::BlockPlaces { event_no, area, count, reason } => {
                self.block_places(*event_no, *area, *count, reason)
            }
            Request::Extend { event_no, number, user, key } => {
                self.extend(*event_no, *number, *user, *key)
            }
            Request::ReleasePlaces { event_no, number, user, key, places } => {
                self.release_places((*event_no, *number), *user, *key, places)
            }
            Request::Refund { event_no, number, user, key, places, block } => {
                self.refund(*event_no, *number, *user, *key, places, *block)
            }
            Request::SettleRefund { event_no, number, user, refund, name } => {
                self.settle_refund(*event_no, *number, *user, *refund, name)
            }
            Request::Transfer { event_no, number, user, place, version, to } => {
                self.transfer(*event_no, *number, *user, *place, *version, *to)
            }
            Request::Scan { event_no, number, key, place, version, door } => {
                self.scan(*event_no, *number, *key, *place, *version, door)
            }
            Request::Unscan { event_no, number, key, place } => {
                self.unscan(*event_no, *number, *key, *place)
            }
            Request::Release { event_no, number, user } => {
                match self.find_booking(*event_no, *number, *user) {
                    None => refuse(ErrorCode::BookingNotFound),
                    Some(booking) => match booking.state {
                        BookingState::Held | BookingState::Released => {
                            booking.state = BookingState::Released;
                            Response::Done
                        }
                        BookingState::Expired => refuse(ErrorCode::BookingExpired),
                        BookingState::Paying
                        | BookingState::Capturing
                        | BookingState::Confirmed
                        | BookingState::RefundDue
                        | BookingState::Refunded => refuse(ErrorCode::BookingStateConflict),
                    },
                }
            }
            Request::BeginPayment { event_no, number, user, key, amount } => {
                self.begin_payment(*event_no, *number, *user, *key, *amount)
            }
            Request::AttachIntent { event_no, number, user, attempt, intent } => {
                match self.find_booking(*event_no, *number, *user) {
                    None => refuse(ErrorCode::BookingNotFound),
                    Some(booking)
                        if matches!(
                            booking.state,
                            BookingState::Paying | BookingState::Capturing
                        ) && booking.attempt == *attempt
                            && (booking.intent.is_empty() || booking.intent == *intent) =>
                    {
                        booking.intent.clone_from(intent);
                        Response::Done
                    }
                    Some(_) => refuse(ErrorCode::PaymentFenced),
                }
            }
            Request::ConfirmPayment { event_no, number, user, attempt, intent } => {
                self.confirm_payment(*event_no, *number, *user, *attempt, intent)
            }
            Request::WaitingRoom { event_no, request } => {
                self.apply_waiting_room(*event_no, request)
            }
            Request::Consumer(request) => self.apply_consumer(request),
            Request::UserList(request) => self.apply_user_list(request),
            Request::Account(request) => self.apply_account(request),
            Request::Organisation(request) => self.apply_organisation(request),
            Request::Waitlist { event_no, request } => self.apply_waitlist(*event_no, request),
            Request::FailPayment { event_no, number, user, attempt, reason } => {
                self.fail_payment(*event_no, *number, *user, *attempt, reason)
            }
        }
    }

    fn find_booking(&mut self, event_no: usize, number: u32, user: u64) -> Option<&mut Booking> {
        let index = usize::try_from(number).ok()?.checked_sub(1)?;
        // User 0 is the cluster itself and may act for anyone.
        let booking = self.events.get_mut(event_no)?.bookings.get_mut(index)?;
        (!booking.collected && (booking.user == user || user == 0)).then_some(booking)
    }

    fn snapshot(&mut self, event_no: usize, number: u32) -> BookingSnapshot {
        let booking = self.find_booking(event_no, number, 0).expect("was found before").clone();
        (event_no, number, booking)
    }
}

mod tests;

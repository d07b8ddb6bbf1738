//! Types that callers of the client see: plain Rust, with ids as types.
//!
//! Times are milliseconds since 1970 by a shard's replicated clock, amounts are integers in the minor unit of the
//! event's currency, and seats are dense indexes into the event's seat map.

pub(crate) mod change_detail;
pub(crate) mod changes;
pub(crate) mod money;
pub(crate) mod places;

use bytes::Bytes;
pub use rowlock_proto::ids::ParseIdError;
pub use rowlock_proto::version::{ClusterVersion, TooNew};
use rowlock_proto::wire::{Error as Malformed, FromWire, IntoWire};
pub use rowlock_proto::{
    BookingId, BookingLocator, BookingReference, BookingState, ErrorCode, EventId, NodeId,
    OrganisationId, ReplicaId, RequestKey, SeatId, SeatMapHash, ShardId, Slot, TicketId, UserId,
    VenueId,
};
use rowlock_types::lifecycle::PendingCancellation;
pub use rowlock_types::money::{ChargebackOrder, DirectSale, RefundLine, Tender};
pub use rowlock_types::terms::RefundPolicy;
pub use rowlock_types::{
    Buyer, EventLife, EventPatch, EventPlace, EventState, SeatCounts, SeatsReturned, ShardStats,
    Together, User, UserPatch, Venue,
};

#[doc(hidden)]
pub use self::change_detail::ChangeDetail;
pub use self::money::{
    BookingMoney, Chargeback, EventMoney, MoneyChange, Receipt, RefundPage, TaxLine,
};
pub use self::places::{AreaCounts, ExchangeOrder, Exchanged, Named};

/// Begins the intent of a payment at a shop's own provider. API servers never look up, fail or refund such a payment.
pub const EXTERNAL_INTENT_PREFIX: &str = "ext:";

/// Position in a shard's history at which an answer was made.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, FromWire)]
#[wire(message = Position, except(queued_us, applied_us), or_default)]
pub struct Position {
    pub shard: u32,
    pub term: u64,
    pub index: u64,
    /// Place of the command in its log entry.
    pub offset: u32,
    pub revision: u64,
    pub log_time_ms: u64,
    /// If not 0, the answer repeats an earlier one for the same key, which was applied at this index.
    pub first_index: u64,
    /// Age of an answer that any replica could give: changes that were acknowledged within this time may be missing.
    /// `None`: nothing is missing, or the replica does not know how old its state is.
    pub age_ms: Option<u32>,
}

/// A value, and where in its shard's history it was true.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Answered<T> {
    pub value: T,
    pub at: Position,
}

impl<T> Answered<T> {
    /// Changes the value and keeps its position.
    pub fn map<U>(self, f: impl FnOnce(T) -> U) -> Answered<U> {
        Answered { value: f(self.value), at: self.at }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, FromWire)]
#[wire(message = VenueEntry)]
pub struct VenueEntry {
    #[wire(name = venue)]
    pub id: VenueId,
    #[wire(name = doc)]
    pub venue: Venue,
}

/// Definition of an event.
#[derive(Clone, Debug, PartialEq, Eq, FromWire, IntoWire)]
#[wire(message = EventSpec)]
pub struct EventSpec {
    pub name: String,
    pub description: String,
    pub category: String,
    pub venue: VenueId,
    /// Copied from the venue, as city, country and position are.
    pub venue_name: String,
    pub city: String,
    pub country: String,
    pub date_ms: u64,
    pub sale_start_ms: u64,
    /// ISO 4217: three capital letters.
    pub currency: String,
    /// One price for each category of the seat map, in its order.
    pub prices: Vec<u64>,
    pub image_url: String,
    pub hold_ttl_ms: u64,
    /// 0: no limit.
    pub max_seats_per_user: u32,
    pub map: SeatMapHash,
    #[wire(fields(latitude_e6, longitude_e6))]
    pub position_e6: Option<(i64, i64)>,
    /// Copied from the venue.
    pub time_zone: String,
    /// Its seller; that never changes.
    pub organisation: Option<OrganisationId>,
}

#[derive(Clone, Debug, PartialEq, Eq, FromWire)]
#[wire(message = Event)]
#[non_exhaustive]
pub struct Event {
    #[wire(name = event)]
    pub id: EventId,
    pub spec: EventSpec,
    pub state: EventState,
    pub counts: SeatCounts,
    /// Number of the event in its slot; part of its bookings' ids.
    pub event_no: u32,
    pub created_ms: u64,
    /// Revision of the shard at the last change of the event itself (not of its seats).
    pub revision: u64,
    /// In the order of the map's areas.
    pub areas: Vec<AreaCounts>,
    /// Number of free places, seats and in areas together, that are allocated to channels; `None`: no place is
    /// allocated, free or not.
    pub kept: Option<u32>,
    pub life: EventLife,
    /// The cancellation, if it is in its grace period.
    pub cancellation: Option<PendingCancellation>,
    /// Time at which the desk stops selling; 0 if that is when the event is over.
    pub desk_ends_ms: u64,
    /// True if the sale has ended, and a later end of sale can reopen it.
    pub can_reopen: bool,
}

impl Event {
    /// Returns an event without places or history, for tests and benchmarks that have no cluster.
    #[doc(hidden)]
    pub fn new(id: EventId, spec: EventSpec, state: EventState) -> Self {
        Self {
            id,
            spec,
            state,
            counts: SeatCounts::default(),
            event_no: 0,
            created_ms: 0,
            revision: 0,
            areas: Vec::new(),
            kept: None,
            life: EventLife::default(),
            cancellation: None,
            desk_ends_ms: 0,
            can_reopen: false,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SeatState {
    Available,
    Held,
    Sold,
    Blocked,
}

/// Decodes one byte for each seat.
fn seat_states(bytes: Bytes) -> Result<Vec<SeatState>, Malformed> {
    // Two loops without an early exit handle many seats with each instruction.
    if bytes.iter().fold(0, |max, &byte| byte.max(max)) > 4 {
        return Err(Malformed::new("unknown seat state"));
    }
    let state = |byte: &u8| match byte {
        0 => SeatState::Available,
        1 => SeatState::Held,
        2 => SeatState::Sold,
        // Seats that are allocated to a channel are not for sale, either.
        _ => SeatState::Blocked,
    };
    Ok(bytes.iter().map(state).collect())
}

/// The state of every seat of an event, and the event, at one revision.
#[derive(Clone, Debug, PartialEq, Eq, FromWire)]
#[wire(message = Seats)]
pub struct Seats {
    /// In map order.
    #[wire(from = seat_states)]
    pub states: Vec<SeatState>,
    pub event: Event,
}

/// A booking as its shard knows it.
#[derive(Clone, Debug, PartialEq, Eq, FromWire)]
#[wire(message = Booking)]
pub struct Booking {
    #[wire(name = booking)]
    pub id: BookingId,
    pub event: EventId,
    pub user: UserId,
    pub state: BookingState,
    pub seats: Vec<u32>,
    /// Price of each seat, as it was when held.
    pub prices: Vec<u64>,
    pub total: u64,
    pub currency: String,
    pub created_ms: u64,
    /// Expiry that the customer was told.
    pub expires_ms: u64,
    /// Payment deadline of a booking that is being paid for: until then, its seats are kept whatever happens.
    pub payment_deadline_ms: u64,
    /// Number of the last payment attempt; 0: none yet.
    pub attempt: u32,
    /// The provider's id of the last attached intent; empty: none.
    pub intent: String,
    pub confirmed_ms: u64,
    /// Why the last attempt failed; empty if it did not.
    pub decline_reason: String,
    #[wire(flatten, from = booking_extras)]
    pub extras: BookingExtras,
}

/// Skips the conversion for a booking without extras, such as a plain hold: it costs as much for empty fields.
#[inline]
fn booking_extras(booking: rowlock_proto::v1::Booking) -> Result<BookingExtras, Malformed> {
    // Without `..`, so that a new field can't be forgotten.
    let is_plain = matches!(&booking, rowlock_proto::v1::Booking {
        booking: _, event: _, user: _, state: _, seats: _, prices: _, total: _, currency: _,
        created_ms: _, expires_ms: _, payment_deadline_ms: _, attempt: _, intent: _,
        confirmed_ms: _, decline_reason: _, desk: _, ledger: _, access: _, purchase: _, pending_change: _,
        extended: false, discount: 0, fees: 0, charged: 0,
        money: None, waiter: None, refund_policy: None, buyer: None, risk: None,
        areas, gone, numbers, refunds, tickets, voids, promotion, channel, types, taxes,
    } if areas.is_empty() && gone.is_empty() && numbers.is_empty() && refunds.is_empty()
        && tickets.is_empty() && voids.is_empty() && promotion.is_empty() && channel.is_empty()
        && types.is_empty() && taxes.is_empty());
    if is_plain { Ok(BookingExtras::default()) } else { BookingExtras::from_wire(booking) }
}

/// Fields that only some bookings have. Places are numbered from 0: the seats of the grant in order, then the places
/// in areas, then those that came by exchange.
#[derive(Clone, Debug, Default, PartialEq, Eq, FromWire)]
#[wire(message = Booking,
    except(booking, event, user, state, seats, prices, total, currency, created_ms, expires_ms),
    except(desk, access, purchase, pending_change),
    except(ledger),
    except(payment_deadline_ms, attempt, intent, confirmed_ms, decline_reason))]
#[non_exhaustive]
pub struct BookingExtras {
    /// Places in areas without seats.
    pub areas: Vec<AreaLine>,
    /// Numbers of the places that were given back while the rest stayed.
    pub gone: Vec<u32>,
    /// Numbers of the places: first of the seats, then of the places in areas, in their order here. Empty: they are
    /// counted from 0, without those in `gone`.
    pub numbers: Vec<u32>,
    pub extended: bool,
    pub refunds: Vec<Refund>,
    /// Tickets that were changed, for example passed on or redeemed.
    pub tickets: Vec<Ticket>,
    /// Tickets that are void for good.
    pub voids: Vec<VoidedTicket>,
    /// Movements of its money besides its one payment.
    pub money: Option<Box<BookingMoney>>,
    /// The waitlist entry that the booking was offered to.
    pub waiter: Option<u32>,
    /// Discount of its promotion, and fees on top of the places: both are in the total.
    pub discount: u64,
    pub fees: u64,
    /// Code of its promotion; empty: it has none.
    pub promotion: String,
    /// The channel that it was made through; empty: none.
    pub channel: String,
    /// Policy by which the customer may give places back; `None`: not at all.
    pub refund_policy: Option<RefundPolicy>,
    /// Amount that a payment provider charged for it, whatever became of that since.
    pub charged: u64,
    /// Names of the ticket types of the places, in the order of `numbers`. Empty: they have no types.
    pub types: Vec<String>,
    /// Tax in the total, by rate.
    ///
    /// These and the taxes of all refunds add up to the taxes of the sale. If the booking is refunded whole, the taxes
    /// of its refunds alone do.
    pub taxes: Vec<TaxLine>,
    /// Its buyer, if it belongs to somebody else: to the clerk at the desk, or to a guest without an account.
    pub buyer: Option<Box<Buyer>>,
    /// Risk assessment, if anything speaks against it.
    pub risk: Option<Box<rowlock_types::risk::RiskNote>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, FromWire)]
#[wire(message = AreaLine)]
pub struct AreaLine {
    /// Index into the map's areas.
    pub area: u32,
    pub count: u32,
    /// Of one place.
    pub price: u64,
}

/// A refund; still owed while `reference` is empty.
#[derive(Clone, Debug, PartialEq, Eq, FromWire)]
#[wire(message = Refund)]
pub struct Refund {
    pub amount: u64,
    pub decided_ms: u64,
    pub reason: String,
    /// The provider's reference for the refund.
    pub reference: String,
    /// Taxes of what went back with the places, by rate: of the amount, and of what a refund policy or a bank kept of
    /// it. If a refund is paid in two parts, the first has them all.
    pub taxes: Vec<TaxLine>,
}

#[derive(Clone, Debug, PartialEq, Eq, FromWire)]
#[wire(message = Ticket)]
pub struct Ticket {
    pub place: u32,
    /// Its holder, if not the buyer.
    pub holder: Option<UserId>,
    /// Number of times that it changed hands.
    pub version: u32,
    /// Time and door at which the ticket was redeemed.
    #[wire(fields(redeemed_ms, door), from = redeemed)]
    pub redeemed: Option<(u64, String)>,
}

fn redeemed((at_ms, door): (u64, String)) -> Result<Option<(u64, String)>, Malformed> {
    Ok((at_ms != 0).then_some((at_ms, door)))
}

#[derive(Clone, Debug, PartialEq, Eq, FromWire)]
#[wire(message = VoidedTicket)]
#[non_exhaustive]
pub struct VoidedTicket {
    pub place: u32,
    pub at_ms: u64,
    pub reason: String,
}

/// Seats and places that one hold takes, all or nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq, IntoWire)]
#[wire(message = HoldCart, except(event))]
pub struct Cart {
    pub seats: Vec<u32>,
    pub best: Option<Best>,
    /// Places in areas without seats: area and count.
    pub areas: Vec<(u32, u32)>,
    /// Names of the ticket types of all these places in this order, one for each. An empty name, or no names at all:
    /// the event's first type.
    pub types: Vec<String>,
}

/// A request for the best available seats.
#[derive(Clone, Debug, Default, PartialEq, Eq, IntoWire)]
#[wire(message = BestAvailable)]
pub struct Best {
    pub quantity: u32,
    /// Indexes into the map's categories; none: any.
    pub categories: Vec<u32>,
    /// Indexes into the map's sections; none: any.
    pub sections: Vec<u32>,
    pub price_max: Option<u64>,
    pub together: Together,
    /// At least one wheelchair place.
    pub accessible: bool,
}

/// The outcome of [`crate::Client::refund_places`].
#[derive(Clone, Debug, PartialEq, Eq, FromWire)]
#[wire(message = RefundDecided)]
#[non_exhaustive]
pub struct RefundDecided {
    pub booking: Booking,
    /// Index of the refund in `booking.extras.refunds`.
    pub refund: u32,
}

/// The outcome of [`crate::Client::confirm_payment`].
#[derive(Clone, Debug, PartialEq, Eq, FromWire)]
#[wire(oneof = reply::Kind, partial)]
pub enum Confirmed {
    /// The payment bought the seats. In the answer to a repeat, the booking may be `Refunded` by now.
    #[wire(name = Booking)]
    Sold(Booking),
    /// The seats are gone: the money must go back.
    RefundDue(#[wire(name = booking)] Booking),
}

/// The outcome of [`crate::Client::begin_payment`].
#[derive(Clone, Debug, PartialEq, Eq, FromWire)]
#[wire(message = PaymentBegun)]
#[non_exhaustive]
pub struct PaymentBegun {
    /// `Paying`, or `Confirmed` if the booking was already paid for: then it must not be charged again. `Held` if the
    /// key is that of an attempt that has failed.
    pub booking: Booking,
    pub attempt: u32,
}

#[derive(Clone, Debug, PartialEq, Eq, FromWire)]
#[wire(message = UserEntry, except(kind))]
pub struct UserEntry {
    #[wire(name = user)]
    pub id: UserId,
    #[wire(name = doc)]
    pub user: User,
}

/// A page of a list in the order of ids.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Page<T> {
    pub items: Vec<T>,
    /// True if there are more after these.
    pub more: bool,
}

/// One applied command that changed something. A shard's revisions are dense.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    pub revision: u64,
    pub index: u64,
    pub time_ms: u64,
    pub principal: Option<UserId>,
    /// Name of the command, such as `hold-seats`; empty: not kept.
    pub command: String,
    /// Key of the request.
    pub key: Option<RequestKey>,
    /// The encoded change as received (`rowlock.v1.Change`), if the watch was told to keep it. Audit chains are
    /// computed over these bytes.
    pub encoded: Option<Vec<u8>>,
    pub kind: ChangeKind,
}

#[derive(Clone, Debug, PartialEq, Eq, FromWire)]
#[wire(oneof = change::Kind)]
#[non_exhaustive]
pub enum ChangeKind {
    EventChanged {
        event: EventId,
        state: EventState,
    },
    SeatsHeld {
        event: EventId,
        booking: BookingId,
        user: UserId,
        seats: Vec<u32>,
        expires_ms: u64,
    },
    SeatsReturned(SeatsReturned),
    HoldsExpired(#[wire(name = holds)] Vec<SeatsReturned>),
    PaymentStarted {
        booking: BookingId,
        attempt: u32,
        amount: u64,
    },
    IntentAttached {
        booking: BookingId,
        attempt: u32,
        intent: String,
    },
    PaymentFailed {
        booking: BookingId,
        attempt: u32,
        reason: String,
    },
    SeatsSold {
        event: EventId,
        booking: BookingId,
        user: UserId,
        seats: Vec<u32>,
        amount: u64,
        intent: String,
    },
    RefundOwed {
        booking: BookingId,
        intent: String,
        amount: u64,
    },
    VenuePut {
        venue: VenueId,
    },
    UserChanged {
        user: UserId,
    },
    SeatMapSealed {
        map: SeatMapHash,
        seats: u32,
    },
    /// Places in areas were held, sold or given back: `state` is the new state of their booking.
    PlacesChanged {
        event: EventId,
        booking: BookingId,
        areas: Vec<(u32, u32)>,
        state: BookingState,
    },
    HoldExtended {
        booking: BookingId,
        expires_ms: u64,
    },
    SeatsBlocked {
        event: EventId,
        seats: Vec<u32>,
        reason: String,
    },
    SeatsUnblocked {
        event: EventId,
        seats: Vec<u32>,
    },
    /// Number of an area's places that are blocked for this reason now; 0: none any more.
    PlacesBlocked {
        event: EventId,
        area: u32,
        count: u32,
        reason: String,
    },
    PlacesRefunded {
        booking: BookingId,
        refund: u32,
        places: Vec<u32>,
        amount: u64,
    },
    RefundSettled {
        booking: BookingId,
        refund: u32,
        reference: String,
    },
    TicketTransferred {
        booking: BookingId,
        place: u32,
        to: UserId,
        version: u32,
    },
    TicketRedeemed {
        booking: BookingId,
        place: u32,
        door: String,
    },
    TicketUnredeemed {
        booking: BookingId,
        place: u32,
    },
    /// Change of a waiting room.
    #[wire(name = QueueChanged)]
    Queue {
        event: EventId,
        #[wire(flatten)]
        change: changes::QueueChange,
    },
    #[wire(name = WaitlistChanged)]
    Waitlist {
        event: EventId,
        #[wire(flatten)]
        change: changes::WaitlistChange,
    },
    #[wire(name = TermsChanged)]
    Terms {
        event: EventId,
        #[wire(flatten)]
        change: changes::TermsChange,
    },
    TicketVoided {
        booking: BookingId,
        place: u32,
        reason: String,
    },
    /// An offline door admitted a ticket that had already been admitted at the first door. If there is no first door,
    /// the ticket was void by then, or had another code.
    ScanConflict {
        booking: BookingId,
        place: u32,
        door: String,
        seen_ms: u64,
        first_door: String,
        first_ms: u64,
    },
    #[wire(name = MoneyChanged)]
    Money {
        booking: BookingId,
        #[wire(flatten)]
        change: MoneyChange,
    },
    /// New position of a named consumer of the feed; `None`: the feed is no longer kept for it.
    #[wire(name = ConsumerChanged)]
    Consumer {
        name: String,
        position: Option<u64>,
    },
    #[wire(name = OrganisationChanged)]
    Organisation(rowlock_types::organisations::OrganisationChange),
    /// A kind that this client is too old to know.
    #[wire(skip)]
    Other,
}

/// Changes that arrived together; an empty batch is a heartbeat.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct WatchBatch {
    pub changes: Vec<Change>,
    /// The shard's revision when this was sent.
    pub revision: u64,
    pub log_time_ms: u64,
}

/// The cluster as the client's cached map has it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ClusterMap {
    pub cluster: [u8; 16],
    pub epoch: u64,
    pub nodes: Vec<NodeEntry>,
    pub shards: Vec<ShardEntry>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct NodeEntry {
    pub id: NodeId,
    pub addr: String,
    pub metrics_addr: String,
}

#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ShardEntry {
    pub id: ShardId,
    /// Each replica with the node that it is on.
    pub replicas: Vec<(ReplicaId, NodeId)>,
}

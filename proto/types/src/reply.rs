//! Replies of the inventory: what a command did, or why it was refused.

use rowlock_proto::ids::{BookingId, EventId, UserId};
use rowlock_proto::{BookingState, stored_as_number};

use crate::booking::{AreaLine, Buyer, Refund, Ticket};
use crate::consumers::ConsumerView;
use crate::documents::EventSpec;
use crate::doors::Void;
use crate::imports::ImportOutcome;
use crate::money::{Chargeback, Receipt};
use crate::refusal::Refusal;
use crate::risk::RiskNote;
use crate::terms::{KeptPlaces, RefundPolicy, TaxLine};
use crate::waiting_room::QueueReply;
use crate::waitlist::WaiterView;
use crate::wire::{FromWire, IntoWire};

/// The outcome of one applied command. A refusal is replicated like any other outcome.
pub type Answer = Result<Reply, Refusal>;

/// Result of applying one command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Applied {
    pub answer: Answer,
    /// If the command is a retry, the log index at which this answer was first given. Otherwise 0.
    pub first_index: u64,
    /// The shard's revision after the command.
    pub revision: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, IntoWire)]
#[wire(oneof = reply::Kind)]
pub enum Reply {
    Done,
    Booking(Box<BookingView>),
    PaymentBegun {
        booking: Box<BookingView>,
        attempt: u32,
    },
    /// The payment succeeded, but the booking has lost its seats, so the payment must be refunded.
    RefundDue(#[wire(name = booking)] Box<BookingView>),
    /// A refund to the customer was recorded. `refund` is its number within the booking.
    #[wire(message = RefundDecided)]
    Refund {
        booking: Box<BookingView>,
        refund: u32,
    },
    Expired {
        retired: u32,
        more: bool,
    },
    #[wire(cases(QueuePlace, Done))]
    Queue(QueueReply),
    /// Result of one `Tend` or `Collect`: the steps done, and whether more work is due now.
    Tended {
        steps: u32,
        more: bool,
    },
    /// Outcome of each scan of a batch, in its order.
    #[wire(message = ScanOutcomes)]
    Scans(#[wire(name = outcomes)] Vec<ScanOutcome>),
    /// Outcome of each order of an import, in its order.
    #[wire(message = ImportOutcomes)]
    Imported(#[wire(name = outcomes)] Vec<ImportOutcome>),
    Consumer(Box<ConsumerView>),
    /// An entry of a waitlist.
    Waiter(Box<WaiterView>),
    /// The result of rotating a session's secret. `alive` is false if the session has ended.
    #[wire(message = SessionAnswer)]
    Session {
        alive: bool,
    },
}

/// Outcome of a scan that a door made offline.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ScanOutcome {
    Taken,
    /// The scan is a duplicate of an earlier one, and changed nothing.
    Repeat,
    /// The ticket was already admitted, at this door and time.
    Conflict {
        door: String,
        at_ms: u64,
    },
    /// The ticket was transferred, and this is its old code.
    Replaced,
    /// The ticket is invalid, because its place is unpaid, returned or refunded, or the ticket was voided.
    Void,
    /// The event has no such ticket.
    Unknown,
}

/// Tickets that were admitted.
#[derive(Clone, Debug, PartialEq, Eq, Default, FromWire, IntoWire)]
#[wire(message = DoorCounts)]
pub struct DoorCounts {
    pub total: u32,
    /// Tickets per door, for the first thousand doors by name.
    pub doors: Vec<(String, u32)>,
}

/// A booking as readers see it.
#[derive(Clone, Debug, PartialEq, Eq, IntoWire)]
#[wire(message = Booking)]
pub struct BookingView {
    pub booking: BookingId,
    pub event: EventId,
    pub user: UserId,
    pub state: BookingState,
    pub seats: Vec<u32>,
    /// Price of each seat in minor units, as it was when the seat was held.
    pub prices: Vec<u64>,
    pub total: u64,
    pub currency: [u8; 3],
    pub created_ms: u64,
    /// Expiry time of the hold, as shown to the customer.
    pub expires_ms: u64,
    pub payment_deadline_ms: u64,
    pub attempt: u32,
    pub intent: String,
    pub confirmed_ms: u64,
    pub decline_reason: String,
    /// Places in areas, without those that were given back.
    pub areas: Vec<AreaLine>,
    /// Numbers of the places that were removed from the booking while it kept the others.
    pub gone: Vec<u32>,
    /// The number of each place: first those of `seats`, then those of `areas`. If the list is empty, the places are
    /// numbered from 0, skipping the numbers in `gone`.
    pub numbers: Vec<u32>,
    /// Ticket type of each place, in the order of `numbers`; empty if no place has a type.
    pub types: Vec<String>,
    pub extended: bool,
    pub refunds: Vec<Refund>,
    /// Tickets that were transferred or scanned, by the number of their place.
    pub tickets: Vec<(u32, Ticket)>,
    /// Tickets that were voided, by the number of their place.
    pub voids: Vec<(u32, Void)>,
    /// Desk payments, chargebacks and return fees; `None` for most bookings.
    pub money: Option<Box<MoneyView>>,
    /// Details of a sold booking's money; `None` if the prices of its places say it all.
    pub ledger: Option<Box<crate::ledger::LedgerView>>,
    /// Waitlist entry to which this booking was offered.
    pub waiter: Option<u32>,
    /// The promotion's discount and the booking's fees. `total` already includes both.
    pub discount: u64,
    pub fees: u64,
    /// Tax in `total`, by rate.
    pub taxes: Vec<TaxLine>,
    /// Code of the booking's promotion; empty if it has none.
    pub promotion: String,
    /// The channel that the booking was made through; empty if there was none.
    pub channel: String,
    /// The refund policy for places that the customer returns. `None` means that returns are not allowed.
    pub refund_policy: Option<RefundPolicy>,
    /// Amount that a payment provider charged, before any refunds and chargebacks.
    pub charged: u64,
    /// Contact details of the buyer, if the booking belongs to another user, as in a desk sale.
    pub buyer: Option<Box<Buyer>>,
    /// True if the booking was held at the desk. It then belongs to the organiser, and `user` is only the clerk.
    pub desk: bool,
    /// `None` unless a link or a code has ended.
    pub access: Option<Box<crate::access::BookingAccess>>,
    /// `None` until a change of the purchase or a season card is recorded.
    #[wire(into = boxed_wire)]
    pub purchase: Option<Box<crate::money::purchases::PurchaseRecord>>,
    #[wire(into = boxed_wire)]
    pub pending_change: Option<Box<crate::money::purchases::PendingChange>>,
    /// Signs of fraud, if there are any.
    pub risk: Option<Box<RiskNote>>,
}

/// A booking's desk payments, chargebacks and return fees, as readers see them.
#[derive(Clone, Debug, PartialEq, Eq, Default, IntoWire)]
#[wire(message = BookingMoney)]
pub struct MoneyView {
    /// True if the booking was sold without a payment provider. The first receipt has the payment method.
    pub direct: bool,
    pub receipts: Vec<Receipt>,
    /// Numbers of the refunds that are paid at the desk.
    pub desk_refunds: Vec<u32>,
    pub chargebacks: Vec<Chargeback>,
    /// Fees that the seller kept when the customer returned places.
    pub return_fees: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, FromWire, IntoWire)]
#[wire(enumeration = EventState)]
pub enum EventState {
    Draft,
    Published,
    Cancelled,
    /// New holds are refused until the sale is resumed.
    Paused,
    /// New holds are refused permanently.
    Ended,
}

stored_as_number!(EventState { Draft = 1, Published = 2, Cancelled = 3, Paused = 4, Ended = 5 });

#[derive(Clone, Copy, Debug, PartialEq, Eq, Default, FromWire, IntoWire)]
#[wire(message = SeatCounts, or_default)]
pub struct SeatCounts {
    pub total: u32,
    pub available: u32,
    pub held: u32,
    pub sold: u32,
    pub blocked: u32,
}

/// Places of one area without seats.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default, IntoWire)]
#[wire(message = AreaCounts, except(kept))]
pub struct AreaCounts {
    pub capacity: u32,
    pub held: u32,
    pub sold: u32,
    pub blocked: u32,
}

impl AreaCounts {
    pub const fn available(&self) -> u32 {
        let taken = self.held.saturating_add(self.sold).saturating_add(self.blocked);
        self.capacity.saturating_sub(taken)
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EventView {
    pub event: EventId,
    pub spec: EventSpec,
    pub state: EventState,
    pub counts: SeatCounts,
    /// Counts of each area, in the order of the map's areas.
    pub areas: Vec<AreaCounts>,
    /// Free places that are allocated to channels; `None` if the event has no allocated places at all.
    pub kept: Option<KeptPlaces>,
    pub event_no: u32,
    pub created_ms: u64,
    /// Revision at the last change of the event itself.
    pub revision: u64,
    pub life: EventLife,
    pub cancellation: Option<crate::lifecycle::PendingCancellation>,
    /// Time at which the desk stops selling; 0 if that is when the event is over.
    pub desk_ends_ms: u64,
    /// True if the sale has ended, and a later end would reopen it.
    pub can_reopen: bool,
}

/// Life cycle data of an event besides its state.
#[derive(Clone, Debug, PartialEq, Eq, Default, FromWire, IntoWire)]
#[wire(message = EventLife, or_default)]
pub struct EventLife {
    /// Why the sale is paused; empty if it is not.
    pub pause_reason: String,
    /// Time at which the sale ends; 0 if none is set.
    pub sale_ends_ms: u64,
    /// True if the event is on sale, but all its free places are allocated to channels.
    pub sold_out: bool,
    /// True if the event was cancelled, and some of its refunds are not recorded yet.
    pub refunding: bool,
    /// When the event was archived, which removes it from all lists; 0 if it is not archived.
    pub archived_ms: u64,
    /// Time from the opening of the doors to the start, and duration of the event. Each is 0 if it is not set.
    pub doors_before_ms: u64,
    pub lasts_ms: u64,
}

/// Statistics of one shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default, FromWire, IntoWire)]
#[wire(message = ShardStatsReply)]
pub struct ShardStats {
    pub events: u64,
    pub bookings: u64,
    pub holds_live: u64,
    pub holds_due: u64,
    /// Time of the next deadline; 0 if there is none.
    pub next_deadline_ms: u64,
    pub users: u64,
    pub venues: u64,
    /// Events in the archive, which are not among `events`.
    pub archived: u64,
}

#[cfg(feature = "grpc")]
fn boxed_wire<T: IntoWire<W>, W>(value: Option<Box<T>>) -> Option<Box<W>> {
    value.map(|value| Box::new(T::into_wire(*value)))
}

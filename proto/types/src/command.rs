//! Commands of the inventory, and the checks that need no state.
//!
//! Commands are named with verbs. [`CommandKind::check`] validates a command once, when a node receives it. `apply`
//! must still handle invalid commands, since an entry can't be removed from the log.

use bincode::{Decode, Encode};
use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{
    BookingId, BookingLocator, EventId, RequestKey, SeatMapHash, UserId, VenueId,
};
use rowlock_proto::seat_map;
use rowlock_proto::version::ClusterVersion;

use crate::accounts::AccountCommand;
use crate::attributes::{AttributePatch, Holder};
use crate::booking::{Buyer, BuyerRules};
use crate::consumers::ConsumerCommand;
use crate::documents::{EventPatch, EventSpec, User, UserPatch, Venue};
use crate::doors::DoorCommand;
use crate::imports::{ImportedOrder, check_batch};
use crate::lifecycle::LifeCommand;
use crate::money::MoneyCommand;
use crate::organisations::OrganisationCommand;
use crate::reply::Refusal;
use crate::risk::RiskCommand;
use crate::terms::{TYPE_BYTES_MAX, TermsCommand};
use crate::user_lists::UserListCommand;
use crate::waiting_room::QueueCommand;
use crate::waitlist::WaitlistCommand;
use crate::wire::{FromWire, IntoWire};

/// Most seats in one hold.
pub const SEATS_PER_HOLD_MAX: usize = 100;
/// Most seats that one command blocks or unblocks.
pub const SEATS_PER_BLOCKING_MAX: usize = 10_000;
/// Longest name, city or similar short text, in bytes.
pub const NAME_BYTES_MAX: usize = 255;
/// Longest description, in bytes.
pub const DESCRIPTION_BYTES_MAX: usize = 16_384;
/// Longest URL, payment intent, reason or password hash, in bytes.
pub const TEXT_BYTES_MAX: usize = 1_024;
/// Highest price of a seat, in minor units. The sum of a hundred such prices still can't overflow.
pub const PRICE_MAX: u64 = 100_000_000_000;
pub const HOLD_TTL_MS_MIN: u64 = 1_000;
pub const HOLD_TTL_MS_MAX: u64 = 2 * 60 * 60 * 1_000;
/// Largest part of a seat map upload, in bytes.
pub const MAP_PART_BYTES_MAX: usize = 1 << 20;
/// Most parts in one seat map upload.
pub const MAP_PARTS_MAX: u32 = 64;
/// Most holds that one `ExpireDue` retires, so that it blocks the shard only briefly.
pub const EXPIRE_MAX: u32 = 1_000;
/// Largest cluster record, in bytes: enough for thousands of nodes and shards.
pub const CLUSTER_RECORD_BYTES_MAX: usize = 1 << 20;

const _: () = assert!(seat_map::BYTES_MAX <= MAP_PART_BYTES_MAX * MAP_PARTS_MAX as usize);
const _: () = assert!(PRICE_MAX as u128 * (SEATS_PER_HOLD_MAX as u128) < u64::MAX as u128);

/// The principal of commands that the cluster itself sends, rather than a user.
pub const SYSTEM: UserId = UserId(0);

/// Content of one log entry: commands that a leader proposed together, with one timestamp.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Batch {
    /// The leader's time in milliseconds since 1970, from a clock that was checked against a majority.
    pub stamp_ms: u64,
    pub commands: Vec<Command>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Command {
    /// The caller. [`SYSTEM`] is the cluster itself.
    pub principal: UserId,
    /// The user on whose behalf a [`SYSTEM`] command is sent. The feed and the audit name this user.
    pub by: Option<UserId>,
    /// Idempotency key of the request, unique for each principal and event.
    pub key: RequestKey,
    pub kind: CommandKind,
}

#[derive(Clone, Debug, PartialEq, Eq, FromWire)]
#[wire(oneof = command::Kind)]
pub enum CommandKind {
    PutSeatMapPart {
        map: SeatMapHash,
        part: u32,
        parts: u32,
        data: Vec<u8>,
    },
    PutVenue {
        venue: VenueId,
        #[wire(from = crate::wire::checked_venue)]
        doc: Box<Venue>,
    },
    CreateEvent {
        event: EventId,
        spec: Box<EventSpec>,
    },
    UpdateEvent {
        event: EventId,
        #[wire(flatten)]
        patch: Box<EventPatch>,
    },
    PublishEvent {
        event: EventId,
    },
    CancelEvent {
        event: EventId,
    },
    HoldSeats {
        event: EventId,
        seats: Vec<u32>,
    },
    ReleaseHold {
        booking: BookingId,
    },
    BeginPayment {
        booking: BookingId,
        amount: u64,
    },
    AttachIntent {
        booking: BookingId,
        attempt: u32,
        intent: String,
    },
    ConfirmPayment {
        booking: BookingId,
        attempt: u32,
        intent: String,
    },
    FailPayment {
        booking: BookingId,
        attempt: u32,
        reason: String,
    },
    RegisterUser {
        user: UserId,
        #[wire(from = crate::wire::new_user)]
        doc: Box<User>,
    },
    UpdateUser {
        user: UserId,
        #[wire(flatten)]
        patch: Box<UserPatch>,
    },
    ExpireDue {
        max: u32,
    },
    Checksum {
        nonce: u64,
    },
    /// Holds several kinds of places at once, all or nothing.
    HoldCart {
        event: EventId,
        #[wire(flatten)]
        cart: Box<Cart>,
    },
    /// Extends a hold to its full duration, counted from now. A hold can be extended only once.
    ExtendHold {
        booking: BookingId,
    },
    /// Gives some places of a hold back, by their numbers in the booking.
    ReleasePlaces {
        booking: BookingId,
        places: Vec<u32>,
    },
    /// Takes free seats out of sale.
    BlockSeats {
        event: EventId,
        seats: Vec<u32>,
        reason: String,
    },
    UnblockSeats {
        event: EventId,
        seats: Vec<u32>,
    },
    /// Sets the number of an area's places that are blocked for this reason. A count of 0 puts them back on sale.
    BlockPlaces {
        event: EventId,
        #[wire(invalid)]
        area: u16,
        count: u32,
        reason: String,
    },
    /// Frees sold places and records a refund of their price. If no places are named, all remaining ones are refunded.
    RefundPlaces {
        booking: BookingId,
        #[wire(flatten)]
        refund: Box<RefundOrder>,
    },
    /// Records that the provider has paid a booking's refund number `refund`, counted from 0. The refund of a payment
    /// that arrived after its seats were gone is number 0.
    SettleRefund {
        booking: BookingId,
        refund: u32,
        reference: String,
    },
    /// Passes a ticket on to another user; codes printed earlier become invalid.
    TransferTicket {
        booking: BookingId,
        place: u32,
        version: u32,
        to: UserId,
    },
    /// Admits a ticket at a door.
    RedeemTicket {
        booking: BookingId,
        place: u32,
        version: u32,
        door: String,
    },
    /// Undoes a redemption that was a mistake.
    UnredeemTicket {
        booking: BookingId,
        place: u32,
    },
    /// Sets the buyer's contact details on a booking that another user owns, as in a desk sale. `None` deletes them.
    SetBuyer {
        booking: BookingId,
        buyer: Option<Box<Buyer>>,
    },
    SetBuyerRules {
        event: EventId,
        rules: BuyerRules,
    },
    /// Counts a user's hold together with the purchases of guests who gave the user's email address.
    NoteAccountAddress {
        booking: BookingId,
        email: String,
    },
    /// Takes over orders that another system sold. Each is imported whole or not at all, and only once.
    ImportOrders {
        event: EventId,
        orders: Vec<ImportedOrder>,
    },
    /// Changes descriptive data, which no rule reads.
    SetAttributes {
        holder: Holder,
        patch: Box<AttributePatch>,
    },
    /// The waiting room of an event.
    Queue(QueueCommand),
    /// Lifecycle of events: pausing, ending and scheduled work.
    #[wire(cases(
        PauseSales,
        ResumeSales,
        EndSales,
        SetSaleEnd,
        SetEventTimes,
        RescheduleEvent,
        SetDeskSaleEnd,
        TendEvents,
        ScheduleCancellation,
        RevokeCancellation
    ))]
    Life(LifeCommand),
    #[wire(cases(VoidTicket, CheckOutTicket, MergeScans))]
    Door(DoorCommand),
    /// Sales without a payment provider, and other commands about money.
    Money(MoneyCommand),
    /// Named consumers of the feed.
    Consumer(ConsumerCommand),
    /// Waitlist of an event.
    Waitlist(WaitlistCommand),
    /// Terms on which an event is sold.
    Terms(TermsCommand),
    /// Users' lists of their bookings in all shards.
    UserList(UserListCommand),
    Account(AccountCommand),
    /// Drops the expired sessions and links of these accounts.
    #[wire(skip)]
    CollectAccounts {
        users: Vec<UserId>,
    },
    /// Organisations: people who sell together.
    Organisation(OrganisationCommand),
    /// Replaces the cluster record, if its epoch is still `epoch`.
    #[wire(skip)]
    SetClusterRecord {
        epoch: u64,
        record: Vec<u8>,
    },
    /// Raises the shard's cluster version to this number, unless it is as high already.
    #[wire(skip)]
    RaiseVersion {
        version: u32,
    },
    /// Fraud review of orders.
    Risk(RiskCommand),
}

/// Places that one hold takes.
#[derive(Clone, Debug, PartialEq, Eq, Default, FromWire)]
#[wire(message = HoldCart, except(event), or_default)]
pub struct Cart {
    /// Seats that the buyer chose.
    pub seats: Vec<u32>,
    /// The best available seats.
    #[wire(invalid)]
    pub best: Option<Wanted>,
    /// Places in areas without seats: area and count.
    #[wire(invalid)]
    pub areas: Vec<(u16, u32)>,
    /// One ticket type name per place: `seats`, then `best`, then `areas`. An empty name or list means the event's
    /// first type.
    pub types: Vec<String>,
}

impl Cart {
    /// Returns the number of places in the cart.
    pub fn count(&self) -> u32 {
        let seats = u32::try_from(self.seats.len()).unwrap_or(u32::MAX);
        let best = self.best.as_ref().map_or(0, |best| best.quantity);
        let areas = self.areas.iter().fold(0_u32, |sum, (_, count)| sum.saturating_add(*count));
        seats.saturating_add(best).saturating_add(areas)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Default, FromWire)]
#[wire(message = RefundPlaces, except(booking))]
pub struct RefundOrder {
    /// Places to refund, by their number in the booking or by seat. If both lists are empty, all remaining places are
    /// refunded.
    pub places: Vec<u32>,
    pub seats: Vec<u32>,
    pub reason: String,
    /// If true, the places are blocked instead of going back on sale.
    pub block: bool,
}

pub fn invalid(detail: impl Into<String>) -> Refusal {
    Refusal { detail: detail.into(), ..Refusal::of(ErrorCode::Invalid) }
}

pub fn text(what: &str, text: &str, bytes_max: usize) -> Result<(), Refusal> {
    if text.len() > bytes_max {
        return Err(invalid(format!("{what} is longer than {bytes_max} bytes")));
    }
    Ok(())
}

pub fn required(what: &str, value: &str) -> Result<(), Refusal> {
    if value.trim().is_empty() {
        return Err(invalid(format!("{what} is empty")));
    }
    text(what, value, NAME_BYTES_MAX)
}

fn check_cluster_record(bytes: &[u8]) -> Result<(), Refusal> {
    if bytes.is_empty() || bytes.len() > CLUSTER_RECORD_BYTES_MAX {
        return Err(invalid(format!(
            "a cluster's record has 1 to {CLUSTER_RECORD_BYTES_MAX} bytes"
        )));
    }
    Ok(())
}

fn check_hold_ttl(ttl_ms: u64) -> Result<(), Refusal> {
    if !(HOLD_TTL_MS_MIN..=HOLD_TTL_MS_MAX).contains(&ttl_ms) {
        return Err(invalid(format!(
            "a hold lasts {} to {} seconds",
            HOLD_TTL_MS_MIN / 1_000,
            HOLD_TTL_MS_MAX / 1_000
        )));
    }
    Ok(())
}

pub fn prices(prices: &[u64]) -> Result<(), Refusal> {
    match prices.iter().find(|&&price| price > PRICE_MAX) {
        Some(price) => Err(invalid(format!("price {price} is over {PRICE_MAX} minor units"))),
        None => Ok(()),
    }
}

/// The event that a command or a query needs in memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Subject {
    /// The command needs only the event's summary, which stays in memory until the event is archived.
    EventAlone(EventId),
    Event(EventId),
    /// The event that the booking belongs to.
    Booking(BookingLocator),
}

impl CommandKind {
    /// Returns the event that the command needs in memory. Returns `None` if it needs no event, or only events with
    /// live holds, which are always in memory.
    pub const fn subject(&self) -> Option<Subject> {
        match self {
            Self::CreateEvent { event, .. }
            | Self::UpdateEvent { event, .. }
            | Self::PublishEvent { event }
            | Self::CancelEvent { event }
            | Self::HoldSeats { event, .. }
            | Self::HoldCart { event, .. }
            | Self::ImportOrders { event, .. }
            | Self::BlockSeats { event, .. }
            | Self::UnblockSeats { event, .. }
            | Self::BlockPlaces { event, .. } => Some(Subject::Event(*event)),
            Self::ReleaseHold { booking }
            | Self::BeginPayment { booking, .. }
            | Self::AttachIntent { booking, .. }
            | Self::ConfirmPayment { booking, .. }
            | Self::FailPayment { booking, .. }
            | Self::ExtendHold { booking }
            | Self::ReleasePlaces { booking, .. }
            | Self::RefundPlaces { booking, .. }
            | Self::SettleRefund { booking, .. }
            | Self::TransferTicket { booking, .. }
            | Self::RedeemTicket { booking, .. }
            | Self::UnredeemTicket { booking, .. }
            | Self::NoteAccountAddress { booking, .. }
            | Self::SetBuyer { booking, .. } => Some(Subject::Booking(booking.locator())),
            Self::SetBuyerRules { event, .. } => Some(Subject::Event(*event)),
            Self::SetAttributes { holder, .. } => holder.subject(),
            Self::Door(
                DoorCommand::Void { booking, .. } | DoorCommand::CheckOut { booking, .. },
            ) => Some(Subject::Booking(booking.locator())),
            Self::Door(DoorCommand::Merge { event, .. }) => Some(Subject::Event(*event)),
            Self::Money(money) => Some(Subject::Booking(money.booking().locator())),
            // An event with scheduled work is already in memory, or needs nothing from disk for that work.
            Self::Life(LifeCommand::Tend { .. }) => None,
            Self::Life(
                LifeCommand::Pause { event, .. }
                | LifeCommand::Resume { event }
                | LifeCommand::End { event }
                | LifeCommand::SetEnd { event, .. }
                | LifeCommand::SetTimes { event, .. }
                | LifeCommand::Reschedule { event, .. }
                | LifeCommand::SetDeskEnd { event, .. }
                | LifeCommand::ScheduleCancellation { event, .. }
                | LifeCommand::RevokeCancellation { event }
                | LifeCommand::Collect { event, .. },
            ) => Some(Subject::Event(*event)),
            Self::Queue(queue) => Some(Subject::Event(queue.event())),
            Self::Waitlist(waitlist) => Some(Subject::Event(waitlist.event())),
            Self::Terms(terms) => Some(terms.subject()),
            Self::Risk(risk) => Some(risk.subject()),
            Self::Consumer(_)
            | Self::UserList(_)
            | Self::Account(_)
            | Self::CollectAccounts { .. }
            | Self::Organisation(_)
            | Self::PutSeatMapPart { .. }
            | Self::PutVenue { .. }
            | Self::RegisterUser { .. }
            | Self::UpdateUser { .. }
            | Self::ExpireDue { .. }
            | Self::SetClusterRecord { .. }
            | Self::RaiseVersion { .. }
            | Self::Checksum { .. } => None,
        }
    }

    /// Refuses a command that needs a later cluster version than the one in force.
    pub fn check_version(&self, in_force: ClusterVersion) -> Result<(), Refusal> {
        let since = self.since();
        // Only the entry that raises the version precedes it. Its proposer makes sure that all replicas can read it.
        if since <= in_force || matches!(self, Self::RaiseVersion { .. }) {
            return Ok(());
        }
        let detail = format!(
            "{} needs cluster version {since}, and version {in_force} is in force: an operator has to run `rowctl upgrade finalize`",
            self.code().name()
        );
        Err(Refusal { detail, ..Refusal::of(ErrorCode::UpgradeNotFinalized) })
    }

    /// Refuses a command that is invalid regardless of the state.
    pub fn check(&self) -> Result<(), Refusal> {
        match self {
            Self::PutSeatMapPart { part, parts, data, .. } => {
                if *parts == 0 || *parts > MAP_PARTS_MAX || part >= parts {
                    return Err(invalid(format!("part {part} of {parts} is not allowed")));
                }
                if data.is_empty() || data.len() > MAP_PART_BYTES_MAX {
                    return Err(invalid(format!("a part has 1 to {MAP_PART_BYTES_MAX} bytes")));
                }
                Ok(())
            }
            Self::PutVenue { doc, .. } => {
                required("name", &doc.name)?;
                text("city", &doc.city, NAME_BYTES_MAX)?;
                text("country", &doc.country, NAME_BYTES_MAX)?;
                text("timeZone", &doc.time_zone, NAME_BYTES_MAX)?;
                text("address", &doc.address, TEXT_BYTES_MAX)
            }
            Self::CreateEvent { spec, .. } => {
                required("name", &spec.name)?;
                text("description", &spec.description, DESCRIPTION_BYTES_MAX)?;
                text("category", &spec.category, NAME_BYTES_MAX)?;
                text("imageUrl", &spec.image_url, TEXT_BYTES_MAX)?;
                text("timeZone", &spec.time_zone, NAME_BYTES_MAX)?;
                if !spec.currency.iter().all(u8::is_ascii_uppercase) {
                    return Err(invalid("currency is not three capital letters"));
                }
                prices(&spec.prices)?;
                check_hold_ttl(spec.hold_ttl_ms)
            }
            Self::UpdateEvent { patch, .. } => {
                if let Some(name) = &patch.name {
                    required("name", name)?;
                }
                text(
                    "description",
                    patch.description.as_deref().unwrap_or(""),
                    DESCRIPTION_BYTES_MAX,
                )?;
                text("category", patch.category.as_deref().unwrap_or(""), NAME_BYTES_MAX)?;
                text("imageUrl", patch.image_url.as_deref().unwrap_or(""), TEXT_BYTES_MAX)?;
                if let Some(place) = &patch.place {
                    required("venueName", &place.venue_name)?;
                    text("city", &place.city, NAME_BYTES_MAX)?;
                    text("country", &place.country, NAME_BYTES_MAX)?;
                    text("timeZone", &place.time_zone, NAME_BYTES_MAX)?;
                }
                prices(&patch.prices)?;
                patch.hold_ttl_ms.map_or(Ok(()), check_hold_ttl)
            }
            Self::HoldSeats { seats, .. } => check_seats(seats),
            Self::AttachIntent { intent, .. } | Self::ConfirmPayment { intent, .. } => {
                required("intent", intent)
            }
            Self::FailPayment { reason, .. } => text("reason", reason, TEXT_BYTES_MAX),
            Self::RegisterUser { doc, .. } => {
                required("email", &doc.email)?;
                text("password hash", &doc.password_hash, TEXT_BYTES_MAX)?;
                text("first name", &doc.first_name, NAME_BYTES_MAX)?;
                text("last name", &doc.last_name, NAME_BYTES_MAX)?;
                text("phone", &doc.phone, NAME_BYTES_MAX)
            }
            Self::UpdateUser { patch, .. } => {
                text("first name", patch.first_name.as_deref().unwrap_or(""), NAME_BYTES_MAX)?;
                text("last name", patch.last_name.as_deref().unwrap_or(""), NAME_BYTES_MAX)?;
                text("phone", patch.phone.as_deref().unwrap_or(""), NAME_BYTES_MAX)?;
                text("password hash", patch.password_hash.as_deref().unwrap_or(""), TEXT_BYTES_MAX)
            }
            Self::ExpireDue { max } => {
                if *max == 0 || *max > EXPIRE_MAX {
                    return Err(invalid(format!("1 to {EXPIRE_MAX} holds are retired at once")));
                }
                Ok(())
            }
            Self::HoldCart { cart, .. } => check_cart(cart),
            Self::ImportOrders { orders, .. } => check_batch(orders),
            Self::Life(life) => life.check(),
            Self::ReleasePlaces { places, .. } => check_places(places),
            Self::BlockSeats { seats, reason, .. } => {
                text("reason", reason, NAME_BYTES_MAX)?;
                check_seat_list(seats, SEATS_PER_BLOCKING_MAX)
            }
            Self::UnblockSeats { seats, .. } => check_seat_list(seats, SEATS_PER_BLOCKING_MAX),
            Self::BlockPlaces { reason, .. } => text("reason", reason, NAME_BYTES_MAX),
            Self::RefundPlaces { refund, .. } => {
                text("reason", &refund.reason, NAME_BYTES_MAX)?;
                check_places_and_seats(&refund.places, &refund.seats)
            }
            Self::SettleRefund { reference, .. } => {
                required("reference", reference)?;
                text("reference", reference, NAME_BYTES_MAX)
            }
            Self::Risk(risk) => risk.check(),
            Self::SetBuyer { buyer, .. } => buyer.as_ref().map_or(Ok(()), |buyer| buyer.check()),
            Self::SetBuyerRules { .. } => Ok(()),
            Self::SetAttributes { patch, .. } => patch.check(),
            Self::NoteAccountAddress { email, .. } => required("email", email),
            Self::Queue(queue) => queue.check(),
            Self::Door(command) => command.check(),
            Self::Money(money) => money.check(),
            Self::Consumer(command) => command.check(),
            Self::Waitlist(waitlist) => waitlist.check(),
            Self::Terms(terms) => terms.check(),
            Self::UserList(list) => list.check(),
            Self::Account(account) => account.check(),
            Self::CollectAccounts { users } => crate::accounts::check_collection(users),
            Self::Organisation(organisation) => organisation.check(),
            Self::SetClusterRecord { record, .. } => check_cluster_record(record),
            Self::RedeemTicket { door, .. } => text("door", door, NAME_BYTES_MAX),
            Self::ExtendHold { .. }
            | Self::TransferTicket { .. }
            | Self::UnredeemTicket { .. }
            | Self::PublishEvent { .. }
            | Self::CancelEvent { .. }
            | Self::ReleaseHold { .. }
            | Self::BeginPayment { .. }
            | Self::Checksum { .. }
            | Self::RaiseVersion { .. } => Ok(()),
        }
    }
}

/// Requires at least one seat, no duplicates, and no more seats than a booking may have.
pub fn check_seats(seats: &[u32]) -> Result<(), Refusal> {
    check_seat_list(seats, SEATS_PER_HOLD_MAX)
}

pub fn check_seat_list(seats: &[u32], most: usize) -> Result<(), Refusal> {
    if seats.is_empty() {
        return Err(Refusal::of(ErrorCode::NoSeats));
    }
    check_seat_count(seats.len(), most)?;
    let repeated = duplicates(seats);
    if repeated.is_empty() {
        Ok(())
    } else {
        Err(Refusal { seats: repeated, ..Refusal::of(ErrorCode::SeatRepeated) })
    }
}

fn check_seat_count(count: usize, most: usize) -> Result<(), Refusal> {
    if count > most {
        return Err(Refusal { limit: most as u64, ..Refusal::of(ErrorCode::TooManySeats) });
    }
    Ok(())
}

/// Returns the duplicates in a list: in order of appearance if the list is short, otherwise sorted.
pub fn duplicates(list: &[u32]) -> Vec<u32> {
    // A hold has only a few seats, so a linear search is quicker than sorting.
    if list.len() <= SEATS_PER_HOLD_MAX {
        let mut repeated: Vec<u32> = Vec::new();
        let mut rest = list;
        while let Some((item, tail)) = rest.split_first() {
            if tail.contains(item) && !repeated.contains(item) {
                repeated.push(*item);
            }
            rest = tail;
        }
        return repeated;
    }
    let mut sorted = list.to_vec();
    sorted.sort_unstable();
    let twice = sorted.chunk_by(|a, b| a == b).filter(|same| same.len() > 1);
    twice.filter_map(|same| same.first().copied()).collect()
}

/// Requires at least one place of a booking, by number, and no duplicates.
pub fn check_places(places: &[u32]) -> Result<(), Refusal> {
    if places.is_empty() {
        return Err(Refusal::of(ErrorCode::NoSeats));
    }
    check_seat_count(places.len(), SEATS_PER_HOLD_MAX)?;
    match duplicates(places).first() {
        None => Ok(()),
        Some(place) => Err(invalid(format!("place {place} is named twice"))),
    }
}

/// Checks places of a booking, given by number and by seat. Both lists may be empty.
pub fn check_places_and_seats(places: &[u32], seats: &[u32]) -> Result<(), Refusal> {
    if !places.is_empty() {
        check_places(places)?;
    }
    if seats.is_empty() { Ok(()) } else { check_seats(seats) }
}

/// Requires at least one place, no duplicates, and no more places than a booking may have.
pub fn check_cart(cart: &Cart) -> Result<(), Refusal> {
    let count = usize::try_from(cart.count()).unwrap_or(usize::MAX);
    if count == 0 {
        return Err(Refusal::of(ErrorCode::NoSeats));
    }
    check_seat_count(count, SEATS_PER_HOLD_MAX)?;
    if !cart.seats.is_empty() {
        check_seats(&cart.seats)?;
    }
    if cart.best.as_ref().is_some_and(|best| best.quantity == 0) {
        return Err(invalid("the quantity of best available seats is 0"));
    }
    if let Some(best) = &cart.best {
        let sections: Vec<u32> = best.sections.iter().map(|&section| section.into()).collect();
        let categories: Vec<u32> = best.categories.iter().map(|&it| it.into()).collect();
        for (what, named) in [("section", sections), ("category", categories)] {
            if let Some(number) = duplicates(&named).first() {
                return Err(invalid(format!("{what} {number} is named twice")));
            }
        }
    }
    if !cart.types.is_empty() && cart.types.len() != count {
        let what = format!("{} ticket types are named for {count} places", cart.types.len());
        return Err(invalid(what));
    }
    cart.types.iter().try_for_each(|name| text("ticket type", name, TYPE_BYTES_MAX))?;
    let areas: Vec<u32> = cart.areas.iter().map(|&(area, _)| area.into()).collect();
    if let Some(area) = duplicates(&areas).first() {
        return Err(invalid(format!("area {area} is named twice")));
    }
    if let Some((area, _)) = cart.areas.iter().find(|(_, count)| *count == 0) {
        return Err(invalid(format!("no places are asked for in area {area}")));
    }
    Ok(())
}

/// Required closeness of a party's seats.
// The order of the variants is the stored format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default, Encode, Decode, FromWire, IntoWire)]
#[wire(enumeration = Together)]
pub enum Together {
    /// As near to one another as possible.
    #[default]
    #[wire(other)]
    Preferred,
    /// All in one row.
    SameRow,
    /// All side by side.
    Adjacent,
}

/// Seats that a party asks for.
#[derive(Clone, Debug, PartialEq, Eq, Default, Encode, Decode, FromWire)]
#[wire(message = BestAvailable)]
pub struct Wanted {
    pub quantity: u32,
    /// Indexes into the map's categories; empty means any category.
    pub categories: Vec<u8>,
    /// Indexes into the map's sections; empty means any section.
    pub sections: Vec<u16>,
    /// Highest price of a seat, in minor units.
    pub price_max: Option<u64>,
    pub together: Together,
    /// Asks for at least one wheelchair place, and for companion seats for the rest of the party where available.
    pub accessible: bool,
}

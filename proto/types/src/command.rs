//! Commands of the inventory, their table, and the checks that need no state.
//!
//! Commands are named with verbs. [`CommandKind::check`] validates a command once, when a node receives it. `apply`
//! must still handle invalid commands, since an entry can't be removed from the log.

use bincode::de::Decoder;
use bincode::enc::Encoder;
use bincode::error::{DecodeError, EncodeError};
use bincode::{Decode, Encode};
use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{BookingId, EventId, RequestKey, SeatMapHash, UserId, VenueId};
use rowlock_proto::version::ClusterVersion;

use crate::access::{Correction, UserKind};
use crate::attributes::{AttributePatch, Holder};
use crate::booking::{Buyer, BuyerRules, HoldContents};
use crate::cart::{
    Cart, check_cart, check_places, check_places_and_seats, check_seat_list, check_seats,
};
use crate::command_code::{
    CommandCode, Growth, IF_HELD_TAG, Raw, SHARED_SEATS_TAG, STEP_TAG, commands, since,
};
use crate::consumers::ConsumerCommand;
use crate::directory::accounts::AccountCommand;
use crate::directory::email_queue::EmailCommand;
use crate::directory::operations::OperationCommand;
use crate::directory::organisations::OrganisationCommand;
use crate::directory::user_lists::{UserListCommand, rows_of_listing};
use crate::documents::{EventPatch, EventSpec, MapChange, User, UserPatch, Venue};
use crate::doors::DoorCommand;
use crate::imports::{BarcodeHash, ImportedOrder, check_batch};
use crate::lifecycle::LifeCommand;
use crate::limits::{
    CLUSTER_RECORD_BYTES_MAX, DESCRIPTION_BYTES_MAX, EXPIRE_MAX, HOLD_TTL_MS_MAX, HOLD_TTL_MS_MIN,
    MAP_PART_BYTES_MAX, MAP_PARTS_MAX, NAME_BYTES_MAX, SEATS_PER_BLOCKING_MAX, TEXT_BYTES_MAX,
    prices, required, text,
};
use crate::money::MoneyCommand;
use crate::money::purchases::PurchaseCommand;
use crate::money::reservations::{Reservation, WantedPlaces};
use crate::money::season_records::SeasonCommand;
use crate::money::seasons::{
    SeasonAmendment, SeasonHold, SeasonOptions, TypedPrice, check_link, check_typed_prices,
};
use crate::refusal::{Refusal, invalid};
use crate::requests::{RequestId, StepOrigin, check_outcome};
use crate::risk::RiskCommand;
use crate::rows::{Subject, Wanted};
use crate::terms::TermsCommand;
use crate::waiting_room::QueueCommand;
use crate::waitlist::WaitlistCommand;
use crate::wire::FromWire;

/// Content of one log entry: commands that a leader proposed together, with one timestamp.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Batch {
    /// The leader's time in milliseconds since 1970, from a clock that was checked against a majority.
    pub stamp_ms: u64,
    pub commands: Vec<Command>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Command {
    /// The caller. [`crate::SYSTEM`] is the cluster itself.
    pub principal: UserId,
    /// The user on whose behalf a [`crate::SYSTEM`] command is sent. The feed and the audit name this user.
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
        #[wire(from = crate::documents::checked_venue)]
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
        #[wire(from = crate::documents::new_user)]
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
    /// Gives an event the seat map `to` if it still has `from`, and blocks the `removed` seats.
    ReplaceMap {
        event: EventId,
        #[wire(flatten)]
        change: Box<MapChange>,
    },
    /// Holds one date of a season ticket with ticket types, or on seats that are kept for another season.
    HoldForSeasonWith {
        event: EventId,
        hold: Box<SeasonHold>,
        options: Box<SeasonOptions>,
    },
    /// Gives each place of an unpaid date of a season ticket a ticket type and a price.
    SetSeasonTypes {
        booking: BookingId,
        types: Vec<TypedPrice>,
    },
    /// Checks a change of a booking's places, and keeps those that it would gain for that booking.
    ReservePlaces {
        booking: BookingId,
        reservation: Reservation,
        wanted: Box<WantedPlaces>,
    },
    /// Frees the reserved places that the booking has not taken.
    EndReservation {
        booking: BookingId,
        reservation: Reservation,
    },
    /// Holds one date of a season ticket.
    HoldForSeason {
        event: EventId,
        #[wire(flatten)]
        hold: Box<SeasonHold>,
    },
    /// Tells the lead of a season ticket the holds that it must be paid with.
    LinkSeason {
        booking: BookingId,
        parts: Vec<BookingId>,
        cards: Vec<BarcodeHash>,
    },
    /// Changes the places, prices or deadline of one date of an unpaid renewal.
    AmendSeasonHold {
        booking: BookingId,
        #[wire(flatten)]
        amendment: Box<SeasonAmendment>,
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
    /// Like `SetBuyer`, for sellers, with a choice for the tickets.
    CorrectBuyer {
        booking: BookingId,
        buyer: Box<Buyer>,
        correction: Correction,
    },
    /// Creates a guest or a friend. The name is unique, like an account's email address.
    AddUser {
        user: UserId,
        name: String,
        kind: Box<UserKind>,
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
    #[wire(cases(VoidTicket, CheckOutTicket, UndoAdmission, MergeScans))]
    Door(DoorCommand),
    /// Sales without a payment provider, and other commands about money.
    Money(MoneyCommand),
    /// Named consumers of the feed.
    Consumer(ConsumerCommand),
    /// The queue of emails.
    Email(EmailCommand),
    /// The table of operations.
    Operation(OperationCommand),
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
    /// Applies `kind`, unless another attempt of the same request has done so.
    #[wire(from = step_from_wire)]
    RequestStep {
        origin: StepOrigin,
        kind: Box<Self>,
    },
    /// Applies `kind` only to a live hold that is not in payment, and has these `contents` if they are given.
    #[wire(from = if_held_from_wire)]
    IfHeld {
        contents: Option<Box<HoldContents>>,
        kind: Box<Self>,
    },
    /// Applies the exchange `kind`, which may give a date of a paid season ticket seats that these channels keep.
    #[wire(from = with_shared_seats_from_wire)]
    WithSharedSeats {
        channels: Vec<String>,
        kind: Box<Self>,
    },
    /// Stores the outcome of a request, and refuses its further steps.
    FinishRequest {
        request: RequestId,
        outcome: Vec<u8>,
    },
    /// Fraud review of orders.
    Risk(RiskCommand),
    /// Changes to all bookings of a purchase, and season cards.
    Purchase(PurchaseCommand),
    /// The records of seasons and their subscribers.
    #[wire(from = season_from_wire)]
    Season(SeasonCommand),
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

#[cfg(feature = "grpc")]
#[allow(clippy::allow_attributes, clippy::boxed_local, reason = "prost boxes a recursive message")]
fn step_from_wire(
    step: Box<rowlock_proto::v1::RequestStep>,
) -> Result<CommandKind, crate::wire::Error> {
    use crate::wire::field;
    let rowlock_proto::v1::RequestStep { request, attempt, is_replay, command } = *step;
    let origin = StepOrigin { request: field("request", request)?, attempt, is_replay };
    Ok(CommandKind::RequestStep { origin, kind: field("command", command.and_then(|it| it.kind))? })
}

#[cfg(feature = "grpc")]
#[allow(clippy::allow_attributes, clippy::boxed_local, reason = "prost boxes a recursive message")]
fn if_held_from_wire(
    wire: Box<rowlock_proto::v1::IfHeld>,
) -> Result<CommandKind, crate::wire::Error> {
    use crate::wire::field;
    let rowlock_proto::v1::IfHeld { contents, command } = *wire;
    let kind = field("command", command.and_then(|it| it.kind))?;
    Ok(CommandKind::IfHeld { contents: field("contents", contents)?, kind })
}

#[allow(clippy::allow_attributes, clippy::boxed_local, reason = "prost boxes a recursive message")]
fn with_shared_seats_from_wire(
    wire: Box<rowlock_proto::v1::WithSharedSeats>,
) -> Result<CommandKind, crate::wire::Error> {
    let rowlock_proto::v1::WithSharedSeats { channels, command } = *wire;
    let kind = crate::wire::field("command", command.and_then(|it| it.kind))?;
    Ok(CommandKind::WithSharedSeats { channels, kind })
}

#[cfg(feature = "grpc")]
#[allow(clippy::allow_attributes, clippy::boxed_local, reason = "prost boxes this large message")]
fn season_from_wire(
    wire: Box<rowlock_proto::v1::SeasonCommand>,
) -> Result<CommandKind, crate::wire::Error> {
    SeasonCommand::from_wire(*wire).map(CommandKind::Season)
}

fn check_with_shared_seats(channels: &[String], kind: &CommandKind) -> Result<(), Refusal> {
    if !matches!(kind, CommandKind::Money(MoneyCommand::Exchange { .. })) {
        return Err(invalid("with_shared_seats takes only exchange-places"));
    }
    if channels.len() > usize::from(u8::MAX) {
        return Err(invalid("an exchange can share at most 255 channels"));
    }
    channels.iter().try_for_each(|name| required("channel", name))?;
    kind.check()
}

fn check_if_held(contents: Option<&HoldContents>, kind: &CommandKind) -> Result<(), Refusal> {
    use MoneyCommand::{ConfirmDirect, Exchange};
    /// A ticket's id has eight bits for the number of its place.
    const GONE_MAX: usize = 256;
    if !matches!(
        kind,
        CommandKind::SetBuyer { .. } | CommandKind::Money(ConfirmDirect { .. } | Exchange { .. })
    ) {
        return Err(invalid("if_held takes only set-buyer, confirm-direct and exchange-places"));
    }
    if contents.is_some_and(|it| it.gone.len() > GONE_MAX) {
        return Err(invalid(format!("gone must have at most {GONE_MAX} places")));
    }
    contents.and_then(|it| it.buyer.as_deref()).map_or(Ok(()), Buyer::check)?;
    kind.check()
}

fn check_cluster_record(bytes: &[u8]) -> Result<(), Refusal> {
    if bytes.is_empty() || bytes.len() > CLUSTER_RECORD_BYTES_MAX {
        return Err(invalid(format!(
            "the cluster record must have 1 to {CLUSTER_RECORD_BYTES_MAX} bytes"
        )));
    }
    Ok(())
}

fn check_hold_ttl(ttl_ms: u64) -> Result<(), Refusal> {
    if !(HOLD_TTL_MS_MIN..=HOLD_TTL_MS_MAX).contains(&ttl_ms) {
        return Err(invalid(format!(
            "a hold must last {} to {} seconds",
            HOLD_TTL_MS_MIN / 1_000,
            HOLD_TTL_MS_MAX / 1_000
        )));
    }
    Ok(())
}

// The table of commands. `command_code.rs` explains the columns.
commands! {
    1 "hold-seats" 0 => HoldSeats { event, seats }, Grows, of_event(event), [];
    2 "release-hold" 1 => ReleaseHold { booking }, Upkeep, of_booking(booking), [];
    3 "begin-payment" 2 => BeginPayment { booking, amount }, Grows, of_booking(booking), [];
    4 "attach-intent" 3 => AttachIntent { booking, attempt, intent }, Upkeep, of_booking(booking), [];
    5 "confirm-payment" 4 => ConfirmPayment { booking, attempt, intent }, Upkeep, of_booking(booking), [];
    6 "fail-payment" 5 => FailPayment { booking, attempt, reason }, Upkeep, of_booking(booking), [];
    7 "expire-due" 6 => ExpireDue { max }, Upkeep, None, [];
    8 "put-seat-map-part" 7 => PutSeatMapPart { map, part, parts, data }, Grows, None, [Wanted::SeatMap(*map)];
    12 "publish-event" 11 => PublishEvent { event }, Upkeep, of_event(event), [];
    13 "cancel-event" 12 => CancelEvent { event }, Upkeep, of_event(event), [];
    14 "register-user" 13 => RegisterUser { user, doc },
        Grows, None, [Wanted::email(&doc.email), Wanted::User(*user), Wanted::Account(*user)];
    15 "update-user" 14 => UpdateUser { user, patch }, Upkeep, None, [Wanted::User(*user)];
    16 "checksum" 15 => Checksum { nonce }, Upkeep, None, [];
    18 "extend-hold" 17 => ExtendHold { booking }, Upkeep, of_booking(booking), [];
    19 "release-places" 18 => ReleasePlaces { booking, places }, Upkeep, of_booking(booking), [];
    20 "block-seats" 19 => BlockSeats { event, seats, reason }, Upkeep, of_event(event), [];
    21 "unblock-seats" 20 => UnblockSeats { event, seats }, Upkeep, of_event(event), [];
    23 "settle-refund" 22 => SettleRefund { booking, refund, reference }, Upkeep, of_booking(booking), [];
    24 "transfer-ticket" 23 => TransferTicket { booking, place, version, to }, Upkeep, of_booking(booking), [];
    25 "redeem-ticket" 24 => RedeemTicket { booking, place, version, door }, Upkeep, of_booking(booking), [];
    26 "unredeem-ticket" 25 => UnredeemTicket { booking, place }, Upkeep, of_booking(booking), [];
    27 "block-places" 38 => BlockPlaces { event, area, count, reason }, Upkeep, of_event(event), [];
    420 "replace-map" 96 => ReplaceMap { event, change } since V3, Grows, of_event(event), [Wanted::SeatMap(change.to)];
    484 "hold-for-season-with" 110 => HoldForSeasonWith { event, hold, options } since V4, Grows, of_event(event), [];
    485 "set-season-types" 111 => SetSeasonTypes { booking, types } since V4, Upkeep, of_booking(booking), [];
    440 "hold-for-season" 97 => HoldForSeason { event, hold } since V3, Grows, of_event(event), [];
    441 "link-season" 98 => LinkSeason { booking, parts, cards } since V3, Upkeep, of_booking(booking), [];
    442 "amend-season-hold" 120 => AmendSeasonHold { booking, amendment } since V4, Grows, of_booking(booking), [];
    520 "reserve-places" 144 => ReservePlaces { booking, reservation, wanted } since V5, Upkeep, of_booking(booking), [];
    521 "end-reservation" 145 => EndReservation { booking, reservation } since V5, Upkeep, of_booking(booking), [];
    28 "set-buyer" 45 => SetBuyer { booking, buyer }, Upkeep, of_booking(booking), [];
    400 "correct-buyer" 94 => CorrectBuyer { booking, buyer, correction } since V3, Upkeep, of_booking(booking), [];
    // Guests and friends only finish a sale or a transfer.
    401 "add-user" 95 => AddUser { user, name, kind } since V3,
        Upkeep, None, [Wanted::email(name), Wanted::User(*user), Wanted::Account(*user)];
    301 "set-buyer-rules" 56 => SetBuyerRules { event, rules } since V2, Upkeep, of_event(event), [];
    302 "note-account-address" 57 => NoteAccountAddress { booking, email } since V2, Upkeep, of_booking(booking), [];
    330 "import-orders" 66 => ImportOrders { event, orders } since V2, Grows, of_event(event), [];
    350 "set-attributes" 70 => SetAttributes { holder, patch } since V2, Upkeep, holder.subject(), holder.wanted();
    370 "collect-accounts" 80 => CollectAccounts { users } since V2,
        Upkeep, None, users.iter().copied().map(Wanted::Account);
    380 "finish-request" 82 => FinishRequest { request, outcome } since V3, Upkeep, None, [Wanted::Journal(*request)];
    236 "set-cluster-record" 46 => SetClusterRecord { epoch, record }, Upkeep, None, [];
    270 "raise-version" 48 => RaiseVersion { version } since V2, Upkeep, None, [];

    group 26 => Queue(QueueCommand) {
        100 "open-queue" 0 => Open { event, rules }, Grows, of_event(event), [];
        101 "set-admission" 1 => SetAdmission { event, admission }, Upkeep, of_event(event), [];
        102 "join-queue" 2 => Join { event }, Grows, of_event(event), [];
        103 "leave-queue" 3 => Leave { event }, Upkeep, of_event(event), [];
        104 "fix-public-value" 4 => FixPublicValue { event, value }, Upkeep, of_event(event), [];
        105 "reveal-secret" 5 => Reveal { event, secret }, Upkeep, of_event(event), [];
        106 "step-queue" 6 => Step { event }, Upkeep, of_event(event), [];
        107 "close-queue" 7 => Close { event }, Upkeep, of_event(event), [];
    }

    group 27 => Life(LifeCommand) {
        120 "pause-sales" 0 => Pause { event, reason }, Upkeep, of_event(event), [];
        121 "resume-sales" 1 => Resume { event }, Upkeep, of_event(event), [];
        122 "end-sales" 2 => End { event }, Upkeep, of_event(event), [];
        123 "set-sale-end" 3 => SetEnd { event, ends_ms }, Upkeep, of_event(event), [];
        // An event with scheduled work is already in memory, or needs nothing from disk for that work.
        124 "tend-events" 4 => Tend { max }, Upkeep, None, [];
        125 "collect" 5 => Collect { event, max }, Upkeep, of_event(event), [];
        207 "set-times" 6 => SetTimes { event, doors_before_ms, lasts_ms }, Upkeep, of_event(event), [];
        280 "schedule-cancellation" 7 => ScheduleCancellation { event, grace_ms } since V2, Upkeep, of_event(event), [];
        281 "revoke-cancellation" 8 => RevokeCancellation { event } since V2, Upkeep, of_event(event), [];
        290 "reschedule-event" 20 => Reschedule { event, from_ms, to_ms, days } since V2, Upkeep, of_event(event), [];
        291 "set-desk-sale-end" 21 => SetDeskEnd { event, ends_ms } since V2, Upkeep, of_event(event), [];
    }

    group 28 => Door(DoorCommand) {
        140 "void-ticket" 0 => Void { booking, place, reason }, Upkeep, of_booking(booking), [];
        141 "merge-scans" 1 => Merge { event, scans }, Upkeep, of_event(event), [];
        320 "check-out-ticket" 36 => CheckOut { booking, place, seen_ms } since V2, Upkeep, of_booking(booking), [];
        510 "undo-admission" 141 => Undo { booking, place, scan } since V5, Upkeep, of_booking(booking), [];
    }

    group 29 => Money(MoneyCommand) {
        150 "confirm-direct" 0 => ConfirmDirect { booking, sale }, Upkeep, of_booking(booking), [];
        151 "commit-authorized" 1 => CommitAuthorized { booking, attempt, intent }, Upkeep, of_booking(booking), [];
        152 "mark-chargeback" 2 => MarkChargeback { booking, order }, Upkeep, of_booking(booking), [];
        153 "reverse-chargeback" 3 => ReverseChargeback { booking, reference }, Upkeep, of_booking(booking), [];
        230 "keep-paper" 7 => KeepPaper { booking, paper }, Upkeep, of_booking(booking), [];
        275 "record-refund" 9 => RecordRefund { booking, refund } since V2, Upkeep, of_booking(booking), [];
        310 "refund-booking" 30 => RefundBooking { booking, order } since V2, Upkeep, of_booking(booking), [];
        311 "settle-at-desk" 31 => SettleAtDesk { booking, refund, paid } since V2, Upkeep, of_booking(booking), [];
        390 "begin-move" 160 => BeginMove { booking, plan } since V3, Upkeep, of_booking(booking), [];
        391 "settle-move" 161 => SettleMove { booking, attempt, handover } since V3, Upkeep, of_booking(booking), [];
        392 "move-out" 162 => MoveOut { booking, plan } since V3, Upkeep, of_booking(booking), [];
        393 "abandon-move" 163 => AbandonMove { booking, plan } since V3, Upkeep, of_booking(booking), [];
        394 "refund-move" 164 => RefundMove { booking, plan } since V3, Upkeep, of_booking(booking), [];
        395 "set-owner" 165 => SetOwner { booking, owner } since V3, Upkeep, of_booking(booking), [];
        399 "report-unresolved-payment" 169 => ReportUnresolved { booking, attempt } since V3, Upkeep, of_booking(booking), [];
        430 "begin-order" 170 => BeginOrder { booking, shares } since V3, Grows, of_booking(booking), [];
        431 "join-order" 171 => JoinOrder { booking, lead, attempt, amount } since V3, Grows, of_booking(booking), [];
        432 "prepare-order" 172 => PrepareOrder { booking, attempt } since V3, Upkeep, of_booking(booking), [];
        433 "sell-order" 173 => SellOrder { booking, attempt, sale } since V3, Upkeep, of_booking(booking), [];
        434 "settle-part" 174 => SettlePart { booking, lead, attempt, payment } since V3, Upkeep, of_booking(booking), [];
        435 "refund-part" 175 => RefundPart { booking, part } since V3, Upkeep, of_booking(booking), [];
        470 "shift-chargeback" 180 => ShiftChargeback { booking, shift } since V4, Upkeep, of_booking(booking), [];
        471 "begin-reduced-move" 181 => BeginReducedMove { booking, plan, reduction } since V4, Upkeep, of_booking(booking), [];
        472 "report-refund" 182 => ReportRefund { booking, report } since V4, Upkeep, of_booking(booking), [];
    }

    group 30 => Consumer(ConsumerCommand) {
        160 "register-consumer" 0 => Register { name, after }, Upkeep, None, [];
        161 "lease-consumer" 1 => Lease { name, holder, ttl_ms }, Upkeep, None, [];
        162 "acknowledge-changes" 2 => Acknowledge { name, holder, lease, revision }, Upkeep, None, [];
        163 "yield-consumer" 3 => Yield { name, holder, lease }, Upkeep, None, [];
        164 "unregister-consumer" 4 => Unregister { name }, Upkeep, None, [];
    }

    group 102 => Email(EmailCommand) {
        410 "queue-email" 0 => Queue { email, bytes_max } since V3, Grows, None, [];
        411 "postpone-email" 1 => Postpone { recipient, id, expected, token, due_ms, content } since V3, Upkeep, None, [];
        412 "remove-email" 2 => Remove { recipient, id, expected } since V3, Upkeep, None, [];
        413 "erase-emails" 3 => Erase { recipient } since V3, Upkeep, None, [];
    }

    // Refunds and chargebacks are operations too, so a shard that is short of space still takes one.
    group 140 => Operation(OperationCommand) {
        500 "begin-operation" 0 => Begin { operation } since V5, Upkeep, None, [];
        501 "save-operation" 1 => Save { id, expected, standing } since V5, Upkeep, None, [];
    }

    group 31 => Waitlist(WaitlistCommand) {
        145 "set-waitlist" 0 => Set { event, rules }, Upkeep, of_event(event), [];
        146 "join-waitlist" 1 => Join { event, wish }, Grows, of_event(event), [];
        147 "leave-waitlist" 2 => Leave { event, entry }, Upkeep, of_event(event), [];
        148 "accept-offer" 3 => Accept { event, entry }, Upkeep, of_event(event), [];
    }

    group 32 => Terms(TermsCommand) {
        170 "set-limits" 0 => SetLimits { event, limits }, Upkeep, of_event(event), [];
        171 "set-fees" 1 => SetFees { event, fees }, Upkeep, of_event(event), [];
        172 "reprice" 2 => Reprice { event, prices }, Upkeep, of_event(event), [];
        173 "put-channel" 3 => PutChannel { event, channel }, Upkeep, of_event(event), [];
        174 "keep-seats" 4 => KeepSeats { event, channel, seats }, Upkeep, of_event(event), [];
        175 "free-seats" 5 => FreeSeats { event, seats }, Upkeep, of_event(event), [];
        176 "release-channel" 6 => ReleaseChannel { event, channel }, Upkeep, of_event(event), [];
        177 "add-codes" 7 => AddCodes { event, channel, uses_max, codes }, Grows, of_event(event), [];
        178 "revoke-codes" 8 => RevokeCodes { event, codes }, Upkeep, of_event(event), [];
        179 "add-promotion" 9 => AddPromotion { event, promotion }, Grows, of_event(event), [];
        180 "close-promotion" 10 => ClosePromotion { event, code }, Upkeep, of_event(event), [];
        181 "apply-promotion" 11 => ApplyPromotion { booking, code }, Upkeep, of_booking(booking), [];
        156 "set-refund-policy" 13 => SetRefundPolicy { event, policy }, Upkeep, of_event(event), [];
        205 "set-ticket-types" 15 => SetTicketTypes { event, types }, Upkeep, of_event(event), [];
        206 "set-taxes" 16 => SetTaxes { event, taxes }, Upkeep, of_event(event), [];
        312 "set-additional-taxes" 30 => SetAdditionalTaxes { event, taxes, additional } since V2,
            Upkeep, of_event(event), [];
        313 "set-waivable-fees" 31 => SetWaivableFees { event, fees, waived } since V2, Upkeep, of_event(event), [];
        314 "waive-fees" 32 => WaiveFees { booking } since V2, Upkeep, of_booking(booking), [];
        208 "set-capacities" 17 => SetCapacities { event, capacities }, Upkeep, of_event(event), [];
    }

    group 33 => UserList(UserListCommand) {
        184 "forget-user-list" 1 => Forget { user }, Upkeep, None, [Wanted::UserList(*user)];
    }

    group 34 => Account(AccountCommand) {
        185 "start-session" 0 => StartSession { user, session as Raw, secret, ttl_ms, passwords },
            Upkeep, None, [Wanted::Account(*user), Wanted::User(*user)];
        186 "rotate-session" 1 => RotateSession { user, session as Raw, from, to, ttl_ms, keyed },
            Upkeep, None, [Wanted::Account(*user)];
        187 "end-sessions" 2 => EndSessions { user, session as Raw }, Upkeep, None, [Wanted::Account(*user)];
        188 "set-password" 3 => SetPassword { user, password_hash, proof },
            Upkeep, None, [Wanted::Account(*user), Wanted::User(*user)];
        189 "issue-link" 4 => IssueLink { user, purpose, secret, ttl_ms },
            Upkeep, None, [Wanted::Account(*user), Wanted::User(*user)];
        190 "verify-email" 5 => VerifyEmail { user, secret }, Upkeep, None, [Wanted::Account(*user)];
        191 "delete-user" 6 => DeleteUser { user },
            Upkeep, None, [Wanted::Account(*user), Wanted::User(*user), Wanted::Memberships(*user)];
        192 "set-api-key" 7 => SetApiKey { user, key as Raw, grant }, Upkeep, None, [Wanted::Account(*user)];
        157 "set-texts" 8 => SetTexts { user, wanted }, Upkeep, None, [Wanted::Account(*user), Wanted::User(*user)];
    }

    group 35 => Organisation(OrganisationCommand) {
        193 "create-organisation" 0 => Create { organisation, owner, name }, Grows, None, [];
        194 "rename-organisation" 1 => Rename { organisation, name }, Upkeep, None, [];
        195 "invite-member" 2 => Invite { organisation, invitation as Raw, invite }, Upkeep, None, [];
        196 "withdraw-invitation" 3 => Withdraw { organisation, invitation as Raw }, Upkeep, None, [];
        197 "accept-invitation" 4 => Accept { organisation, invitation as Raw, secret, user }, Upkeep, None, [];
        198 "set-member-role" 5 => SetRole { organisation, user, role }, Upkeep, None, [];
        199 "remove-member" 6 => Remove { organisation, user }, Upkeep, None, [];
        200 "set-organisation-key" 7 => SetApiKey { organisation, key as Raw, grant }, Upkeep, None, [];
        203 "report-webhook" 10 => ReportWebhook { organisation, webhook as Raw, report }, Upkeep, None, [];
        232 "set-legal-details" 11 => SetLegal { organisation, legal }, Upkeep, None, [];
        231 "number-paper" 12 => NumberPaper { organisation, booking, paper, year },
            Upkeep, None, [Wanted::ReceiptNumbers(*organisation, *booking), Wanted::LastNumbers(*organisation)];
        340 "spend-budget" 44 => SpendBudget { organisation, charges } since V2, Upkeep, None, [];
        233 "open-till" 13 => OpenTill { organisation, clerk, currency }, Upkeep, None, [];
        234 "open-shift" 14 => OpenShift { organisation, opening }, Upkeep, None, [Wanted::Shifts(*organisation)];
        235 "close-shift" 15 => CloseShift { organisation, shift, after, counted },
            Upkeep, None, [Wanted::Shifts(*organisation)];
        237 "set-language" 16 => SetLanguage { organisation, language }, Upkeep, None, [];
    }

    group 47 => Risk(RiskCommand) {
        260 "set-risk-limits" 0 => SetLimits { event, limits }, Upkeep, of_event(event), [];
        261 "note-risk" 1 => Note { booking, reasons, look }, Upkeep, of_booking(booking), [];
        262 "judge-order" 2 => Judge { booking, fine }, Upkeep, of_booking(booking), [];
    }

    group 103 => Purchase(PurchaseCommand) {
        460 "begin-change" 0 => BeginChange { booking, seen, change } since V4, Upkeep, of_booking(booking), [];
        461 "follow-change" 1 => FollowChange { booking, epoch, action, buyer, cards } since V4,
            Upkeep, of_booking(booking), [];
        462 "finish-change" 2 => FinishChange { booking, epoch } since V4, Upkeep, of_booking(booking), [];
        463 "carry-cards" 3 => CarryCards { booking, cards } since V4, Upkeep, of_booking(booking), [];
    }

    // The migration of older seasons sends these, so a shard that is short of space refuses only the hold.
    group 150 => Season(SeasonCommand) {
        530 "put-season" 0 => Put { season as Raw, seen, new } since V5, Upkeep, None, [Wanted::Season(*season)];
        531 "put-date-season" 1 => PutDate { event, season, channel } since V5, Upkeep, of_event(event), [];
        532 "remove-date-season" 2 => RemoveDate { event, season } since V5, Upkeep, of_event(event), [];
        533 "hold-subscription" 3 => Hold { event, hold, options, subscription } since V5, Grows, of_event(event), [];
        534 "put-subscription" 4 => PutSubscription { booking, seen, new } since V5, Upkeep, of_booking(booking), [];
    }

    // The layouts of these commands are in the core's `codec/legacy`. Each line reserves a pair of tags: the tag of the
    // command or its group, and the tag within the group.
    legacy {
        9 "put-venue" (8 | 36 | 41, _) => Self::PutVenue { doc, .. }, Grows, None, [Wanted::SeatMap(doc.map)];
        10 "create-event" (9 | 37 | 42, _) => Self::CreateEvent { event, spec },
            Grows, of_event(event), [Wanted::SeatMap(spec.map)];
        11 "update-event" (10 | 39 | 43, _) => Self::UpdateEvent { event, .. }, Upkeep, of_event(event), [];
        17 "hold-cart" (16 | 44, _) => Self::HoldCart { event, .. }, Grows, of_event(event), [];
        22 "refund-places" (21 | 40, _) => Self::RefundPlaces { booking, .. }, Upkeep, of_booking(booking), [];
        154 "exchange-places" (29, 4 | 8) => Self::Money(MoneyCommand::Exchange { booking, .. }),
            Grows, of_booking(booking), [];
        155 "return-places" (29, 5 | 6) => Self::Money(MoneyCommand::ReturnPlaces { booking, .. }),
            Upkeep, of_booking(booking), [];
        182 "hold-with-code" (32, 12) => Self::Terms(TermsCommand::Hold { event, .. }), Grows, of_event(event), [];
        183 "apply-user-list" (33, 0) => Self::UserList(UserListCommand::Apply { listings, .. }),
            Upkeep, None, listings.iter().map(rows_of_listing);
        201 "note-membership" (35, 8) => Self::Organisation(OrganisationCommand::Note { 0: note }),
            Upkeep, None, [Wanted::Account(note.user), Wanted::Memberships(note.user)];
        202 "set-webhook" (35, 9) => Self::Organisation(OrganisationCommand::SetWebhook { .. }), Upkeep, None, [];
        204 "hold-at-desk" (32, 14) => Self::Terms(TermsCommand::HoldAtDesk { event, .. }), Grows, of_event(event), [];
    }
}

const fn of_event(event: &EventId) -> Option<Subject> {
    Some(Subject::Event(*event))
}

const fn of_booking(booking: &BookingId) -> Option<Subject> {
    Some(Subject::Booking(booking.locator()))
}

impl CommandKind {
    /// Refuses a command that needs a later cluster version than the one in force.
    pub fn check_version(&self, in_force: ClusterVersion) -> Result<(), Refusal> {
        let since = self.since();
        // Only the entry that raises the version precedes it. Its proposer makes sure that all replicas can read it.
        if since <= in_force || matches!(self, Self::RaiseVersion { .. }) {
            return Ok(());
        }

        // Raising a cluster to the minimum leaves the way back to the previous release open, so it is the better advice.
        let flag = if since <= ClusterVersion::MINIMUM { " --minimum" } else { "" };
        let detail = format!(
            "{} needs cluster version {since}, and version {in_force} is in force: an operator has to run `rowctl upgrade finalize{flag}`",
            self.code().name()
        );
        Err(Refusal { detail, ..Refusal::of(ErrorCode::UpgradeNotFinalized) })
    }

    /// Refuses a command that is invalid regardless of the state.
    pub fn check(&self) -> Result<(), Refusal> {
        match self {
            Self::PutSeatMapPart { part, parts, data, .. } => {
                if *parts == 0 || *parts > MAP_PARTS_MAX || part >= parts {
                    return Err(invalid(format!(
                        "invalid seat map part {part} of {parts}: a map has 1 to {MAP_PARTS_MAX} parts, numbered from 0"
                    )));
                }
                if data.is_empty() || data.len() > MAP_PART_BYTES_MAX {
                    return Err(invalid(format!(
                        "a seat map part must have 1 to {MAP_PART_BYTES_MAX} bytes"
                    )));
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
                // Stored events have long texts here, so these get more room than a venue's own fields.
                text("venueName", &spec.venue_name, TEXT_BYTES_MAX)?;
                text("city", &spec.city, TEXT_BYTES_MAX)?;
                text("country", &spec.country, TEXT_BYTES_MAX)?;
                if !spec.currency.iter().all(u8::is_ascii_uppercase) {
                    return Err(invalid("currency must be three capital letters, such as EUR"));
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
            Self::RequestStep { kind, .. } if matches!(**kind, Self::RequestStep { .. }) => {
                Err(invalid("a step must not contain another step"))
            }
            Self::RequestStep { kind, .. } => kind.check(),
            Self::IfHeld { contents, kind } => check_if_held(contents.as_deref(), kind),
            Self::WithSharedSeats { channels, kind } => check_with_shared_seats(channels, kind),
            Self::FinishRequest { outcome, .. } => check_outcome(outcome),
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
                    return Err(invalid(format!("max must be between 1 and {EXPIRE_MAX} holds")));
                }
                Ok(())
            }
            Self::HoldCart { cart, .. } => check_cart(cart),
            Self::ImportOrders { orders, .. } => check_batch(orders),
            Self::HoldForSeasonWith { hold, options, .. } => options.check(hold),
            Self::SetSeasonTypes { types, .. } => {
                check_typed_prices(types, types.len().min(crate::limits::SEATS_PER_HOLD_MAX))
            }
            Self::HoldForSeason { hold, .. } => hold.check(),
            Self::ReservePlaces { wanted, .. } => wanted.check(),
            Self::AmendSeasonHold { amendment, .. } => amendment.check(),
            Self::LinkSeason { booking, parts, cards } => check_link(*booking, parts, cards),
            Self::Life(life) => life.check(),
            Self::ReleasePlaces { places, .. } => check_places(places),
            Self::BlockSeats { seats, reason, .. } => {
                text("reason", reason, NAME_BYTES_MAX)?;
                check_seat_list(seats, SEATS_PER_BLOCKING_MAX)
            }
            Self::UnblockSeats { seats, .. } => check_seat_list(seats, SEATS_PER_BLOCKING_MAX),
            Self::ReplaceMap { change, .. } if change.removed.is_empty() => Ok(()),
            Self::ReplaceMap { change, .. } => {
                check_seat_list(&change.removed, SEATS_PER_BLOCKING_MAX)
            }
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
            Self::Purchase(purchase) => purchase.check(),
            Self::Season(season) => season.check(),
            Self::SetBuyer { buyer, .. } => buyer.as_ref().map_or(Ok(()), |buyer| buyer.check()),
            Self::CorrectBuyer { buyer, .. } => buyer.check(),
            Self::AddUser { name, kind, .. } => kind.check_added(name),
            Self::SetBuyerRules { .. } => Ok(()),
            Self::SetAttributes { patch, .. } => patch.check(),
            Self::NoteAccountAddress { email, .. } => required("email", email),
            Self::Queue(queue) => queue.check(),
            Self::Door(command) => command.check(),
            Self::Money(money) => money.check(),
            Self::Consumer(command) => command.check(),
            Self::Email(command) => command.check(),
            Self::Operation(command) => command.check(),
            Self::Waitlist(waitlist) => waitlist.check(),
            Self::Terms(terms) => terms.check(),
            Self::UserList(list) => list.check(),
            Self::Account(account) => account.check(),
            Self::CollectAccounts { users } => crate::directory::accounts::check_collection(users),
            Self::Organisation(organisation) => organisation.check(),
            Self::SetClusterRecord { record, .. } => check_cluster_record(record),
            Self::RedeemTicket { door, .. } => text("door", door, NAME_BYTES_MAX),
            Self::ExtendHold { .. }
            | Self::TransferTicket { .. }
            | Self::UnredeemTicket { .. }
            | Self::EndReservation { .. }
            | Self::PublishEvent { .. }
            | Self::CancelEvent { .. }
            | Self::ReleaseHold { .. }
            | Self::BeginPayment { .. }
            | Self::Checksum { .. }
            | Self::RaiseVersion { .. } => Ok(()),
        }
    }
}

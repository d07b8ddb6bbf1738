//! Batches of commands, as log entries carry them.

use bincode::{Decode, Encode};
use bytes::Bytes;
use rowlock_proto::ids::{
    BookingId, EventId, OrganisationId, RequestKey, SeatMapHash, UserId, VenueId,
};
use rowlock_types::{
    Batch, Command, CommandKind, EventPatch, EventPlace, EventSpec, RefundOrder, Venue,
};

use super::accounts::AccountCommandV1;
use super::buyers::BuyerV1;
use super::cart::{CartV1, TypedHoldV1};
use super::consumers::ConsumerCommandV1;
use super::door::DoorCommandV1;
use super::life::LifeCommandV1;
use super::money::MoneyCommandV1;
use super::organisations::OrganisationCommandV1;
use super::queue::QueueCommandV1;
use super::risk::RiskCommandV1;
use super::terms::TermsCommandV1;
use super::text::{EventPatchV1, EventSpecV1, PlaceV1, UserPatchV1, UserV1, VenueV1};
use super::user_lists::UserListCommandV1;
use super::waitlist::WaitlistCommandV1;
use super::{Error, FORMAT_VERSION, body, decode_front, encode_onto};

/// Bytes of an average command: a two-seat hold.
const COMMAND_BYTES: usize = 64;

#[derive(Encode, Decode)]
struct CommandV1 {
    principal: [u8; 16],
    key: [u8; 16],
    kind: KindV1,
}

/// The order of the variants is the format.
#[derive(Encode, Decode)]
enum KindV1 {
    HoldSeats {
        event: [u8; 16],
        seats: Vec<u32>,
    },
    ReleaseHold {
        booking: [u8; 16],
    },
    BeginPayment {
        booking: [u8; 16],
        amount: u64,
    },
    AttachIntent {
        booking: [u8; 16],
        attempt: u32,
        intent: String,
    },
    ConfirmPayment {
        booking: [u8; 16],
        attempt: u32,
        intent: String,
    },
    FailPayment {
        booking: [u8; 16],
        attempt: u32,
        reason: String,
    },
    ExpireDue {
        max: u32,
    },
    PutSeatMapPart {
        map: [u8; 32],
        part: u32,
        parts: u32,
        data: Vec<u8>,
    },
    PutVenue {
        venue: [u8; 16],
        doc: VenueV1,
    },
    CreateEvent {
        event: [u8; 16],
        spec: EventSpecV1,
    },
    UpdateEvent {
        event: [u8; 16],
        patch: EventPatchV1,
    },
    PublishEvent {
        event: [u8; 16],
    },
    CancelEvent {
        event: [u8; 16],
    },
    RegisterUser {
        user: [u8; 16],
        doc: UserV1,
    },
    UpdateUser {
        user: [u8; 16],
        patch: UserPatchV1,
    },
    Checksum {
        nonce: u64,
    },
    HoldCart {
        event: [u8; 16],
        cart: CartV1,
    },
    ExtendHold {
        booking: [u8; 16],
    },
    ReleasePlaces {
        booking: [u8; 16],
        places: Vec<u32>,
    },
    BlockSeats {
        event: [u8; 16],
        seats: Vec<u32>,
        reason: String,
    },
    UnblockSeats {
        event: [u8; 16],
        seats: Vec<u32>,
    },
    RefundPlaces {
        booking: [u8; 16],
        places: Vec<u32>,
        reason: String,
        block: bool,
    },
    SettleRefund {
        booking: [u8; 16],
        refund: u32,
        reference: String,
    },
    TransferTicket {
        booking: [u8; 16],
        place: u32,
        version: u32,
        to: [u8; 16],
    },
    RedeemTicket {
        booking: [u8; 16],
        place: u32,
        version: u32,
        door: String,
    },
    UnredeemTicket {
        booking: [u8; 16],
        place: u32,
    },
    Queue(QueueCommandV1),
    Life(LifeCommandV1),
    Door(DoorCommandV1),
    Money(MoneyCommandV1),
    Consumer(ConsumerCommandV1),
    Waitlist(WaitlistCommandV1),
    Terms(TermsCommandV1),
    UserList(UserListCommandV1),
    Account(AccountCommandV1),
    Organisation(OrganisationCommandV1),
    /// `PutVenue` with an organisation. Commands without one are still written in the older form.
    PutVenueOf {
        organisation: [u8; 16],
        venue: [u8; 16],
        doc: VenueV1,
    },
    CreateEventOf {
        organisation: [u8; 16],
        event: [u8; 16],
        spec: EventSpecV1,
    },
    BlockPlaces {
        event: [u8; 16],
        area: u16,
        count: u32,
        reason: String,
    },
    /// `UpdateEvent` with a place. Commands without one are still written in the older form.
    UpdateEventAt {
        place: PlaceV1,
        event: [u8; 16],
        patch: EventPatchV1,
    },
    /// `RefundPlaces` with seats by name. Commands without any are still written in the older form.
    RefundSeats {
        booking: [u8; 16],
        places: Vec<u32>,
        seats: Vec<u32>,
        reason: String,
        block: bool,
    },
    /// This variant and the next two have a time zone. Commands without one are still written in the older form.
    PutVenueIn {
        time_zone: String,
        organisation: Option<[u8; 16]>,
        venue: [u8; 16],
        doc: VenueV1,
    },
    CreateEventIn {
        time_zone: String,
        organisation: Option<[u8; 16]>,
        event: [u8; 16],
        spec: EventSpecV1,
    },
    UpdateEventIn {
        time_zone: String,
        place: PlaceV1,
        event: [u8; 16],
        patch: EventPatchV1,
    },
    HoldTyped(TypedHoldV1),
    SetBuyer {
        booking: [u8; 16],
        buyer: Option<BuyerV1>,
    },
    SetClusterRecord {
        epoch: u64,
        record: Vec<u8>,
    },
    Risk(RiskCommandV1),
}

impl From<&CommandKind> for KindV1 {
    fn from(kind: &CommandKind) -> Self {
        if let Some(hold) = TypedHoldV1::of(kind) {
            return Self::HoldTyped(hold);
        }
        match kind {
            CommandKind::HoldSeats { event, seats } => {
                Self::HoldSeats { event: event.to_bytes(), seats: seats.clone() }
            }
            CommandKind::ReleaseHold { booking } => {
                Self::ReleaseHold { booking: booking.to_bytes() }
            }
            CommandKind::BeginPayment { booking, amount } => {
                Self::BeginPayment { booking: booking.to_bytes(), amount: *amount }
            }
            CommandKind::AttachIntent { booking, attempt, intent } => Self::AttachIntent {
                booking: booking.to_bytes(),
                attempt: *attempt,
                intent: intent.clone(),
            },
            CommandKind::ConfirmPayment { booking, attempt, intent } => Self::ConfirmPayment {
                booking: booking.to_bytes(),
                attempt: *attempt,
                intent: intent.clone(),
            },
            CommandKind::FailPayment { booking, attempt, reason } => Self::FailPayment {
                booking: booking.to_bytes(),
                attempt: *attempt,
                reason: reason.clone(),
            },
            CommandKind::ExpireDue { max } => Self::ExpireDue { max: *max },
            CommandKind::PutSeatMapPart { map, part, parts, data } => {
                Self::PutSeatMapPart { map: map.0, part: *part, parts: *parts, data: data.clone() }
            }
            CommandKind::PutVenue { venue, doc } => {
                let (venue, time_zone) = (venue.to_bytes(), doc.time_zone.clone());
                let organisation = doc.organisation.map(OrganisationId::to_bytes);
                let doc = doc.as_ref().into();
                match organisation {
                    _ if !time_zone.is_empty() => {
                        Self::PutVenueIn { time_zone, organisation, venue, doc }
                    }
                    None => Self::PutVenue { venue, doc },
                    Some(organisation) => Self::PutVenueOf { organisation, venue, doc },
                }
            }
            CommandKind::CreateEvent { event, spec } => {
                let (event, time_zone) = (event.to_bytes(), spec.time_zone.clone());
                let organisation = spec.organisation.map(OrganisationId::to_bytes);
                let spec = spec.as_ref().into();
                match organisation {
                    _ if !time_zone.is_empty() => {
                        Self::CreateEventIn { time_zone, organisation, event, spec }
                    }
                    None => Self::CreateEvent { event, spec },
                    Some(organisation) => Self::CreateEventOf { organisation, event, spec },
                }
            }
            CommandKind::UpdateEvent { event, patch } => {
                let (event, place) = (event.to_bytes(), patch.place.as_ref());
                let place = place.map(|place| (PlaceV1::from(place), place.time_zone.clone()));
                let patch = patch.as_ref().into();
                match place {
                    None => Self::UpdateEvent { event, patch },
                    Some((place, time_zone)) if time_zone.is_empty() => {
                        Self::UpdateEventAt { place, event, patch }
                    }
                    Some((place, time_zone)) => {
                        Self::UpdateEventIn { time_zone, place, event, patch }
                    }
                }
            }
            CommandKind::PublishEvent { event } => Self::PublishEvent { event: event.to_bytes() },
            CommandKind::CancelEvent { event } => Self::CancelEvent { event: event.to_bytes() },
            CommandKind::RegisterUser { user, doc } => {
                Self::RegisterUser { user: user.to_bytes(), doc: doc.as_ref().into() }
            }
            CommandKind::UpdateUser { user, patch } => {
                Self::UpdateUser { user: user.to_bytes(), patch: patch.as_ref().into() }
            }
            CommandKind::Checksum { nonce } => Self::Checksum { nonce: *nonce },
            CommandKind::HoldCart { event, cart } => {
                Self::HoldCart { event: event.to_bytes(), cart: cart.as_ref().into() }
            }
            CommandKind::ExtendHold { booking } => Self::ExtendHold { booking: booking.to_bytes() },
            CommandKind::ReleasePlaces { booking, places } => {
                Self::ReleasePlaces { booking: booking.to_bytes(), places: places.clone() }
            }
            CommandKind::BlockSeats { event, seats, reason } => Self::BlockSeats {
                event: event.to_bytes(),
                seats: seats.clone(),
                reason: reason.clone(),
            },
            CommandKind::UnblockSeats { event, seats } => {
                Self::UnblockSeats { event: event.to_bytes(), seats: seats.clone() }
            }
            CommandKind::BlockPlaces { event, area, count, reason } => Self::BlockPlaces {
                event: event.to_bytes(),
                area: *area,
                count: *count,
                reason: reason.clone(),
            },
            CommandKind::RefundPlaces { booking, refund } => {
                let RefundOrder { places, seats, reason, block } = refund.as_ref().clone();
                let booking = booking.to_bytes();
                if seats.is_empty() {
                    Self::RefundPlaces { booking, places, reason, block }
                } else {
                    Self::RefundSeats { booking, places, seats, reason, block }
                }
            }
            CommandKind::SettleRefund { booking, refund, reference } => Self::SettleRefund {
                booking: booking.to_bytes(),
                refund: *refund,
                reference: reference.clone(),
            },
            CommandKind::TransferTicket { booking, place, version, to } => Self::TransferTicket {
                booking: booking.to_bytes(),
                place: *place,
                version: *version,
                to: to.to_bytes(),
            },
            CommandKind::RedeemTicket { booking, place, version, door } => Self::RedeemTicket {
                booking: booking.to_bytes(),
                place: *place,
                version: *version,
                door: door.clone(),
            },
            CommandKind::UnredeemTicket { booking, place } => {
                Self::UnredeemTicket { booking: booking.to_bytes(), place: *place }
            }
            CommandKind::SetBuyer { booking, buyer } => Self::SetBuyer {
                booking: booking.to_bytes(),
                buyer: buyer.as_deref().map(Into::into),
            },
            CommandKind::Queue(queue) => Self::Queue(queue.into()),
            CommandKind::Life(life) => Self::Life(life.into()),
            CommandKind::Door(command) => Self::Door(command.into()),
            CommandKind::Money(money) => Self::Money(money.into()),
            CommandKind::Consumer(command) => Self::Consumer(command.into()),
            CommandKind::Waitlist(command) => Self::Waitlist(command.into()),
            CommandKind::Terms(command) => Self::Terms(command.into()),
            CommandKind::UserList(command) => Self::UserList(command.into()),
            CommandKind::Account(command) => Self::Account(command.into()),
            CommandKind::Organisation(command) => Self::Organisation(command.into()),
            CommandKind::SetClusterRecord { epoch, record } => {
                Self::SetClusterRecord { epoch: *epoch, record: record.clone() }
            }
            CommandKind::Risk(command) => Self::Risk(command.into()),
        }
    }
}

impl From<KindV1> for CommandKind {
    fn from(kind: KindV1) -> Self {
        match kind {
            KindV1::HoldSeats { event, seats } => {
                Self::HoldSeats { event: EventId::from_bytes(event), seats }
            }
            KindV1::ReleaseHold { booking } => {
                Self::ReleaseHold { booking: BookingId::from_bytes(booking) }
            }
            KindV1::BeginPayment { booking, amount } => {
                Self::BeginPayment { booking: BookingId::from_bytes(booking), amount }
            }
            KindV1::AttachIntent { booking, attempt, intent } => {
                Self::AttachIntent { booking: BookingId::from_bytes(booking), attempt, intent }
            }
            KindV1::ConfirmPayment { booking, attempt, intent } => {
                Self::ConfirmPayment { booking: BookingId::from_bytes(booking), attempt, intent }
            }
            KindV1::FailPayment { booking, attempt, reason } => {
                Self::FailPayment { booking: BookingId::from_bytes(booking), attempt, reason }
            }
            KindV1::ExpireDue { max } => Self::ExpireDue { max },
            KindV1::PutSeatMapPart { map, part, parts, data } => {
                Self::PutSeatMapPart { map: SeatMapHash(map), part, parts, data }
            }
            KindV1::PutVenue { venue, doc } => {
                Self::PutVenue { venue: VenueId::from_bytes(venue), doc: Box::new(doc.into()) }
            }
            KindV1::CreateEvent { event, spec } => {
                Self::CreateEvent { event: EventId::from_bytes(event), spec: Box::new(spec.into()) }
            }
            KindV1::UpdateEvent { event, patch } => Self::UpdateEvent {
                event: EventId::from_bytes(event),
                patch: Box::new(patch.into()),
            },
            KindV1::PublishEvent { event } => {
                Self::PublishEvent { event: EventId::from_bytes(event) }
            }
            KindV1::CancelEvent { event } => {
                Self::CancelEvent { event: EventId::from_bytes(event) }
            }
            KindV1::RegisterUser { user, doc } => {
                Self::RegisterUser { user: UserId::from_bytes(user), doc: Box::new(doc.into()) }
            }
            KindV1::UpdateUser { user, patch } => {
                Self::UpdateUser { user: UserId::from_bytes(user), patch: Box::new(patch.into()) }
            }
            KindV1::Checksum { nonce } => Self::Checksum { nonce },
            KindV1::HoldCart { event, cart } => {
                Self::HoldCart { event: EventId::from_bytes(event), cart: Box::new(cart.into()) }
            }
            KindV1::ExtendHold { booking } => {
                Self::ExtendHold { booking: BookingId::from_bytes(booking) }
            }
            KindV1::ReleasePlaces { booking, places } => {
                Self::ReleasePlaces { booking: BookingId::from_bytes(booking), places }
            }
            KindV1::BlockSeats { event, seats, reason } => {
                Self::BlockSeats { event: EventId::from_bytes(event), seats, reason }
            }
            KindV1::UnblockSeats { event, seats } => {
                Self::UnblockSeats { event: EventId::from_bytes(event), seats }
            }
            KindV1::BlockPlaces { event, area, count, reason } => {
                Self::BlockPlaces { event: EventId::from_bytes(event), area, count, reason }
            }
            KindV1::RefundPlaces { booking, places, reason, block } => Self::RefundPlaces {
                booking: BookingId::from_bytes(booking),
                refund: Box::new(RefundOrder { places, seats: Vec::new(), reason, block }),
            },
            KindV1::RefundSeats { booking, places, seats, reason, block } => Self::RefundPlaces {
                booking: BookingId::from_bytes(booking),
                refund: Box::new(RefundOrder { places, seats, reason, block }),
            },
            KindV1::SettleRefund { booking, refund, reference } => {
                Self::SettleRefund { booking: BookingId::from_bytes(booking), refund, reference }
            }
            KindV1::TransferTicket { booking, place, version, to } => Self::TransferTicket {
                booking: BookingId::from_bytes(booking),
                place,
                version,
                to: UserId::from_bytes(to),
            },
            KindV1::RedeemTicket { booking, place, version, door } => {
                Self::RedeemTicket { booking: BookingId::from_bytes(booking), place, version, door }
            }
            KindV1::UnredeemTicket { booking, place } => {
                Self::UnredeemTicket { booking: BookingId::from_bytes(booking), place }
            }
            KindV1::SetBuyer { booking, buyer } => {
                let buyer = buyer.map(|buyer| Box::new(buyer.into()));
                Self::SetBuyer { booking: BookingId::from_bytes(booking), buyer }
            }
            KindV1::Queue(queue) => Self::Queue(queue.into()),
            KindV1::Life(life) => Self::Life(life.into()),
            KindV1::Door(command) => Self::Door(command.into()),
            KindV1::Money(money) => Self::Money(money.into()),
            KindV1::Consumer(command) => Self::Consumer(command.into()),
            KindV1::Waitlist(command) => Self::Waitlist(command.into()),
            KindV1::Terms(command) => Self::Terms(command.into()),
            KindV1::UserList(command) => Self::UserList(command.into()),
            KindV1::Account(command) => Self::Account(command.into()),
            KindV1::Organisation(command) => Self::Organisation(command.into()),
            KindV1::SetClusterRecord { epoch, record } => Self::SetClusterRecord { epoch, record },
            KindV1::Risk(command) => Self::Risk(command.into()),
            KindV1::PutVenueOf { organisation, venue, doc } => {
                let organisation = Some(OrganisationId::from_bytes(organisation));
                let doc = Box::new(Venue { organisation, ..doc.into() });
                Self::PutVenue { venue: VenueId::from_bytes(venue), doc }
            }
            KindV1::CreateEventOf { organisation, event, spec } => {
                let organisation = Some(OrganisationId::from_bytes(organisation));
                let spec = Box::new(EventSpec { organisation, ..spec.into() });
                Self::CreateEvent { event: EventId::from_bytes(event), spec }
            }
            KindV1::PutVenueIn { time_zone, organisation, venue, doc } => {
                let organisation = organisation.map(OrganisationId::from_bytes);
                let doc = Box::new(Venue { organisation, time_zone, ..doc.into() });
                Self::PutVenue { venue: VenueId::from_bytes(venue), doc }
            }
            KindV1::CreateEventIn { time_zone, organisation, event, spec } => {
                let organisation = organisation.map(OrganisationId::from_bytes);
                let spec = Box::new(EventSpec { organisation, time_zone, ..spec.into() });
                Self::CreateEvent { event: EventId::from_bytes(event), spec }
            }
            KindV1::UpdateEventIn { time_zone, place, event, patch } => {
                let place = Some(EventPlace { time_zone, ..place.into() });
                let patch = Box::new(EventPatch { place, ..patch.into() });
                Self::UpdateEvent { event: EventId::from_bytes(event), patch }
            }
            KindV1::UpdateEventAt { place, event, patch } => {
                let patch = Box::new(EventPatch { place: Some(place.into()), ..patch.into() });
                Self::UpdateEvent { event: EventId::from_bytes(event), patch }
            }
            KindV1::HoldTyped(hold) => hold.into(),
        }
    }
}

/// Version of a batch in which some commands name the user who asked. All other batches keep version 1, which older
/// nodes can read.
const NAMED_VERSION: u8 = 2;

/// `version:u8 stamp_ms count`, then the commands. If any command has a `by`, the version is 2, and the users follow
/// the commands: `count (place, user)*`.
pub fn encode_batch<'a>(
    stamp_ms: u64,
    commands: impl ExactSizeIterator<Item = &'a Command>,
) -> Bytes {
    let mut out = Vec::with_capacity(16 + commands.len() * COMMAND_BYTES);
    let mut named: Vec<(u64, [u8; 16])> = Vec::new();
    out.push(FORMAT_VERSION);
    encode_onto(&mut out, stamp_ms);
    encode_onto(&mut out, commands.len() as u64);
    for (place, command) in (0..).zip(commands) {
        named.extend(command.by.map(|by| (place, by.to_bytes())));
        let stored = CommandV1 {
            principal: command.principal.to_bytes(),
            key: command.key.to_bytes(),
            kind: (&command.kind).into(),
        };
        encode_onto(&mut out, stored);
    }
    if !named.is_empty() {
        out.splice(..1, [NAMED_VERSION]);
        encode_onto(&mut out, named);
    }
    out.into()
}

/// Decodes a batch. No bytes at all are an empty batch.
pub fn decode_batch(bytes: &[u8]) -> Result<Batch, Error> {
    if bytes.is_empty() {
        return Ok(Batch::default());
    }
    let named = bytes.first() == Some(&NAMED_VERSION);
    let mut rest = if named { bytes.get(1..).unwrap_or_default() } else { body(bytes)? };
    let stamp_ms = decode_front(&mut rest)?;
    let count: u64 = decode_front(&mut rest)?;
    // A count greater than the number of bytes is damaged, and must not allocate.
    let count = usize::try_from(count).ok().filter(|&count| count <= rest.len());
    let mut commands = Vec::with_capacity(count.ok_or(Error::Meaning)?);
    while commands.len() < commands.capacity() && !rest.is_empty() {
        let stored: CommandV1 = decode_front(&mut rest)?;
        commands.push(Command {
            principal: UserId::from_bytes(stored.principal),
            by: None,
            key: RequestKey::from_bytes(stored.key),
            kind: stored.kind.into(),
        });
    }
    if named {
        name(&mut commands, decode_front(&mut rest)?)?;
    }
    if !rest.is_empty() || count != Some(commands.len()) {
        return Err(Error::TrailingBytes);
    }
    Ok(Batch { stamp_ms, commands })
}

/// Sets the users who asked for commands. The list must be sorted, without duplicates and not empty, so that each
/// batch has only one encoding.
fn name(commands: &mut [Command], named: Vec<(u64, [u8; 16])>) -> Result<(), Error> {
    let ordered = named.is_sorted_by(|(one, _), (next, _)| one < next);
    if named.is_empty() || !ordered {
        return Err(Error::Meaning);
    }
    for (place, by) in named {
        let place = usize::try_from(place).map_err(|_| Error::Meaning)?;
        commands.get_mut(place).ok_or(Error::Meaning)?.by = Some(UserId::from_bytes(by));
    }
    Ok(())
}

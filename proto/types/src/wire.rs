//! The protobuf conversions that can't be derived, either because the Rust type and its message differ in shape, or
//! because a value must be validated. All other conversions are derived where the types are defined.

use bytes::Bytes;
use rowlock_proto::wire::Error;
pub(crate) use rowlock_proto::wire::{FromWire, IntoWire};
use rowlock_proto::{ErrorCode, EventId, v1};

use crate::attributes::Holder;
use crate::consumers::Lease;
use crate::organisations::Membership;
use crate::webhooks::Progress;
use crate::{
    AccountCommand, AreaCounts, Cart, CommandCode, ConsumerChange, EventView, OrganisationChange,
    OrganisationCommand, Redeemed, ScanOutcome, TermsCommand, User, Venue,
};

pub(crate) fn code_number(code: ErrorCode) -> u32 {
    code.number().into()
}

pub(crate) fn command_name(code: CommandCode) -> String {
    code.name().to_owned()
}

pub(crate) fn redemption(redeemed: Option<Redeemed>) -> (u64, String) {
    redeemed.map(|it| (it.at_ms, it.door)).unwrap_or_default()
}

pub(crate) fn lease(lease: Option<Lease>) -> (u64, String, u64) {
    lease.map(|it| (it.number, it.holder, it.until_ms)).unwrap_or_default()
}

pub(crate) fn verdict((fine, at_ms): (bool, u64)) -> Result<Option<(bool, u64)>, Error> {
    Ok((at_ms != 0).then_some((fine, at_ms)))
}

pub(crate) fn checked_position(
    position: (Option<i64>, Option<i64>),
) -> Result<Option<(i64, i64)>, Error> {
    const LATITUDE_E6_MAX: u64 = 90_000_000;
    const LONGITUDE_E6_MAX: u64 = 180_000_000;
    match position {
        (None, None) => Ok(None),
        (Some(latitude), Some(longitude))
            if latitude.unsigned_abs() <= LATITUDE_E6_MAX
                && longitude.unsigned_abs() <= LONGITUDE_E6_MAX =>
        {
            Ok(Some((latitude, longitude)))
        }
        (Some(_), Some(_)) => Err(Error::new("position is out of range").into_invalid()),
        (Some(_), None) | (None, Some(_)) => {
            Err(Error::new("position needs both latitude and longitude").into_invalid())
        }
    }
}

/// Converts a venue and validates its position. Only commands use this, since a client must read whatever is stored.
pub(crate) fn checked_venue(wire: Option<v1::Venue>) -> Result<Box<Venue>, Error> {
    if let Some(venue) = &wire {
        checked_position((venue.latitude_e6, venue.longitude_e6))?;
    }
    FromWire::from_wire(wire)
}

/// Drops the caller's time of creation, since `apply` sets it.
pub(crate) fn new_user(wire: Option<v1::User>) -> Result<Box<User>, Error> {
    Ok(Box::new(User { created_ms: 0, ..User::from_wire(wire)? }))
}

/// Converts both cases of the oneof, for a single session and for all sessions, into one command.
pub(crate) fn end_sessions(
    user: Bytes,
    kind: v1::account_command::Kind,
) -> Result<AccountCommand, Error> {
    let session = if let v1::account_command::Kind::EndSession(session) = kind {
        Some(field("end_session", session)?)
    } else {
        None
    };
    Ok(AccountCommand::EndSessions { user: field("user", user)?, session })
}

/// Builds a `Membership`, whose organisation is a field of the outer protobuf message.
pub(crate) fn membership_note(
    organisation: Bytes,
    v1::MembershipNote { user, revision, member }: v1::MembershipNote,
) -> Result<OrganisationCommand, Error> {
    let (organisation, user) = (field("organisation", organisation)?, field("user", user)?);
    Ok(OrganisationCommand::Note(Membership { user, organisation, revision, member }))
}

/// Splits the protobuf cart into its event and the cart itself.
fn event_and_cart(wire: Option<v1::HoldCart>) -> Result<(EventId, Box<Cart>), Error> {
    let mut cart = wire.ok_or(Error::new("missing").in_field("cart"))?;
    Ok((field("event", std::mem::take(&mut cart.event))?, field("cart", cart)?))
}

pub(crate) fn hold_with_code(wire: v1::HoldWithCode) -> Result<TermsCommand, Error> {
    let v1::HoldWithCode { cart, code } = wire;
    let (event, cart) = event_and_cart(cart)?;
    Ok(TermsCommand::Hold { event, cart, code })
}

pub(crate) fn hold_at_desk(wire: v1::HoldAtDesk) -> Result<TermsCommand, Error> {
    let v1::HoldAtDesk { cart, code, seller } = wire;
    let (seller, (event, cart)) = (field("seller", seller)?, event_and_cart(cart)?);
    Ok(TermsCommand::HoldAtDesk { event, seller, cart, code })
}

fn field<T: FromWire<W>, W>(name: &'static str, wire: W) -> Result<T, Error> {
    T::from_wire(wire).map_err(|error| error.in_field(name))
}

/// Written by hand, since the message lists each area's allocated places together with its other counts.
impl IntoWire<v1::Event> for EventView {
    fn into_wire(self) -> v1::Event {
        let Self {
            event,
            spec,
            state,
            counts,
            areas,
            kept,
            event_no,
            created_ms,
            revision,
            life,
            cancellation,
            desk_ends_ms,
            can_reopen,
        } = self;
        let (kept, by_area) = kept.map(|it| (it.total, it.areas)).unzip();
        let by_area = by_area.into_iter().flatten().chain(std::iter::repeat(0));
        let area =
            |(counts, kept): (AreaCounts, u32)| v1::AreaCounts { kept, ..counts.into_wire() };
        v1::Event {
            event: event.into_wire(),
            spec: spec.into_wire(),
            state: state.into_wire(),
            counts: counts.into_wire(),
            areas: areas.into_iter().zip(by_area).map(area).collect(),
            kept,
            event_no,
            created_ms,
            revision,
            life: life.into_wire(),
            cancellation: cancellation.map(IntoWire::into_wire),
            desk_ends_ms,
            can_reopen,
        }
    }
}

/// The cases of the oneof are ids instead of messages.
#[doc(hidden)]
impl FromWire<Option<v1::AttributeHolder>> for Holder {
    fn from_wire(wire: Option<v1::AttributeHolder>) -> Result<Self, Error> {
        use v1::attribute_holder::Kind;
        Ok(match wire.and_then(|holder| holder.kind).ok_or(Error::new("missing"))? {
            Kind::Event(id) => Self::Event(field("event", id)?),
            Kind::Venue(id) => Self::Venue(field("venue", id)?),
            Kind::Organisation(id) => Self::Organisation(field("organisation", id)?),
            Kind::Booking(id) => Self::Booking(field("booking", id)?),
            Kind::Name(hash) => Self::Name(field("name", hash)?),
        })
    }
}

#[doc(hidden)]
impl IntoWire<Option<v1::AttributeHolder>> for Holder {
    fn into_wire(self) -> Option<v1::AttributeHolder> {
        use v1::attribute_holder::Kind;
        let kind = match self {
            Self::Event(id) => Kind::Event(id.into_wire()),
            Self::Venue(id) => Kind::Venue(id.into_wire()),
            Self::Organisation(id) => Kind::Organisation(id.into_wire()),
            Self::Booking(id) => Kind::Booking(id.into_wire()),
            Self::Name(hash) => Kind::Name(hash.into_wire()),
        };
        Some(v1::AttributeHolder { kind: Some(kind) })
    }
}

/// The message has an optional field where the type has two variants.
impl IntoWire<v1::ConsumerChanged> for ConsumerChange {
    fn into_wire(self) -> v1::ConsumerChanged {
        match self {
            Self::Registered { name, position } => {
                v1::ConsumerChanged { name, position: Some(position) }
            }
            Self::Unregistered { name } => v1::ConsumerChanged { name, position: None },
        }
    }
}

/// The message has no oneof: a change is `MemberSet` if the message names a user, and `Changed` otherwise.
#[doc(hidden)]
impl IntoWire<v1::OrganisationChanged> for OrganisationChange {
    fn into_wire(self) -> v1::OrganisationChanged {
        let (organisation, user, role) = match self {
            Self::Changed { organisation } => (organisation, None, None),
            Self::MemberSet { organisation, user, role } => (organisation, Some(user), role),
        };
        let organisation = organisation.into_wire();
        v1::OrganisationChanged { organisation, user: user.into_wire(), role: role.into_wire() }
    }
}

#[doc(hidden)]
impl FromWire<v1::OrganisationChanged> for OrganisationChange {
    fn from_wire(wire: v1::OrganisationChanged) -> Result<Self, Error> {
        let v1::OrganisationChanged { organisation, user, role } = wire;
        let organisation = FromWire::from_wire(organisation)?;
        Ok(match FromWire::from_wire(user)? {
            Some(user) => Self::MemberSet { organisation, user, role: FromWire::from_wire(role)? },
            None => Self::Changed { organisation },
        })
    }
}

/// The message has an enum where the type has variants.
#[doc(hidden)]
impl IntoWire<v1::ScanOutcome> for ScanOutcome {
    fn into_wire(self) -> v1::ScanOutcome {
        use v1::scan_outcome::Kind;
        let plain = |kind: Kind| v1::ScanOutcome { kind: kind.into(), ..Default::default() };
        match self {
            Self::Taken => plain(Kind::Taken),
            Self::Repeat => plain(Kind::Repeat),
            Self::Conflict { door, at_ms } => {
                v1::ScanOutcome { door, at_ms, ..plain(Kind::Conflict) }
            }
            Self::Replaced => plain(Kind::Replaced),
            Self::Void => plain(Kind::Void),
            Self::Unknown => plain(Kind::Unknown),
        }
    }
}

#[doc(hidden)]
impl FromWire<v1::ScanOutcome> for ScanOutcome {
    fn from_wire(wire: v1::ScanOutcome) -> Result<Self, Error> {
        use v1::scan_outcome::Kind;
        match wire.kind() {
            Kind::Taken => Ok(Self::Taken),
            Kind::Repeat => Ok(Self::Repeat),
            Kind::Conflict => Ok(Self::Conflict { door: wire.door, at_ms: wire.at_ms }),
            Kind::Replaced => Ok(Self::Replaced),
            Kind::Void => Ok(Self::Void),
            Kind::Unknown => Ok(Self::Unknown),
            Kind::Unspecified => Err(Error::new("unknown outcome of a scan")),
        }
    }
}

/// An absent oneof means `Taken`.
#[doc(hidden)]
impl FromWire<Option<v1::report_webhook::Progress>> for Progress {
    fn from_wire(wire: Option<v1::report_webhook::Progress>) -> Result<Self, Error> {
        use v1::report_webhook::Progress as Kind;
        Ok(match wire {
            None => Self::Taken,
            Some(Kind::Missed(v1::WebhookMissed { after, until })) => Self::Missed { after, until },
            Some(Kind::CaughtUp(to)) => Self::CaughtUp { to },
        })
    }
}

#[doc(hidden)]
impl IntoWire<Option<v1::report_webhook::Progress>> for Progress {
    fn into_wire(self) -> Option<v1::report_webhook::Progress> {
        use v1::report_webhook::Progress as Kind;
        match self {
            Self::Taken => None,
            Self::Missed { after, until } => Some(Kind::Missed(v1::WebhookMissed { after, until })),
            Self::CaughtUp { to } => Some(Kind::CaughtUp(to)),
        }
    }
}

//! Reads nodes' answers. The types derive their conversions; see `rowlock_proto::wire`.
//!
//! Types that are the same in the core come from `rowlock_types`. The others are defined in this crate, because their
//! fields differ: a number is wider, a currency or a name is a `String`, fields have other names or another
//! order, or the core's type has fields that are never sent. `AuditHead` mirrors a record of the store.
//!
//! A node's message that this client can't read is an [`Unreadable`]: the node speaks another version, and guessing
//! could show a sold seat as free.

use rowlock_proto::v1::reply::Kind as Reply;
pub(crate) use rowlock_proto::wire::{Error as Malformed, FromWire, IntoWire};
use rowlock_proto::{ErrorCode, EventId, RequestKey, v1};

use crate::model::error::Refusal;
use crate::model::principal::Principal;
use crate::model::types::{Cart, Page, Position};

/// A message with a missing field, or with a value that this client does not know.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a node's answer can't be read: {0}")]
pub(crate) struct Unreadable(Malformed);

impl Unreadable {
    pub(crate) const fn new(fault: &'static str) -> Self {
        Self(Malformed::new(fault))
    }
}

pub(crate) const UNEXPECTED: Unreadable = Unreadable::new("reply of an unexpected kind");

pub(crate) fn decode<T: FromWire<W>, W>(wire: W) -> Result<T, Unreadable> {
    T::from_wire(wire).map_err(Unreadable)
}

/// Makes a function that decodes one case of a oneof, or a part of it, and refuses all others.
macro_rules! case {
    ($oneof:ident::$case:ident) => {
        $crate::transport::wire::case!($oneof::$case(message) => message)
    };
    ($oneof:ident::$case:ident($message:pat) => $part:expr) => {
        |kind| match kind {
            $oneof::$case($message) => $crate::transport::wire::decode($part),
            _ => Err($crate::transport::wire::UNEXPECTED),
        }
    };
}
pub(crate) use case;

pub(crate) fn command(
    principal: Principal,
    key: RequestKey,
    kind: v1::command::Kind,
) -> v1::Command {
    v1::Command {
        principal: principal.rights_of.into_wire(),
        by: principal.by.into_wire(),
        key: key.into_wire(),
        kind: Some(kind),
    }
}

impl Cart {
    pub(crate) fn in_event(self, event: EventId) -> v1::HoldCart {
        v1::HoldCart { event: event.into_wire(), ..self.into_wire() }
    }
}

pub(crate) fn position(at: Option<v1::Position>) -> Position {
    Position::from_wire(at).expect("a position has only plain numbers")
}

/// Written by hand, because an unknown code changes the detail text.
pub(crate) fn refusal(wire: v1::Refusal, at: Option<v1::Position>) -> Refusal {
    let v1::Refusal { code: number, seats, limit, detail } = wire;
    let (code, detail) = match ErrorCode::from_number(number) {
        Some(code) => (code, detail),
        // A reason that only newer nodes know: still a refusal, and it must not be taken for another one.
        None => (ErrorCode::Internal, format!("code {number}: {detail}")),
    };
    let at = at.map(|at| Box::new(position(Some(at))));
    Refusal { code, seats, limit, detail, at }
}

/// Each list message has its own name for the items, so callers pass them with the flag `more`.
#[doc(hidden)]
impl<T: FromWire<W>, W> FromWire<(Vec<W>, bool)> for Page<T> {
    fn from_wire((items, more): (Vec<W>, bool)) -> Result<Self, Malformed> {
        Ok(Self { items: Vec::from_wire(items)?, more })
    }
}

#[expect(clippy::unnecessary_wraps, reason = "one of the ways to read a reply")]
pub(crate) fn done(_reply: Reply) -> Result<(), Unreadable> {
    Ok(())
}

/// Reads the booking of any reply that has one.
pub(crate) fn booking<T: FromWire<v1::Booking>>(reply: Reply) -> Result<T, Unreadable> {
    match reply {
        Reply::Booking(booking) => decode(booking),
        Reply::PaymentBegun(v1::PaymentBegun { booking, .. })
        | Reply::RefundDue(v1::RefundDue { booking })
        | Reply::Refund(v1::RefundDecided { booking, .. }) => decode(booking.ok_or(UNEXPECTED)?),
        _ => Err(UNEXPECTED),
    }
}

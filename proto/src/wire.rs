//! Conversions between Rust types and the messages of [`v1`].
//!
//! Owns: the two traits, and their implementations for the types that fields are made of. Structs and enums derive
//! them; `rowlock_derive` describes the attributes. Must not: check business rules.
//!
//! | Rust | protobuf |
//! |---|---|
//! | an id, `u128`, `[u8; N]` | `bytes` of exactly that length |
//! | `[u8; 3]` | a currency, as a `string` |
//! | `u8`, `u16` | `uint32` in range |
//! | `Option<T>` | a message, an `optional` field, or `bytes` or an enum that is `None` if it is empty or 0 |
//! | `Vec<T>`, `Box<T>` | a `repeated` field; whatever `T` is |
//! | a tuple | a message that only joins its parts, such as a key and a value |
//!
//! ```
//! use rowlock_proto::wire::{FromWire, IntoWire};
//! use rowlock_proto::{EventId, v1};
//!
//! #[derive(FromWire, IntoWire)]
//! #[wire(message = HoldSeats)]
//! struct Hold {
//!     event: EventId,
//!     #[wire(name = seats)]
//!     wanted: Vec<u32>,
//! }
//!
//! let message: v1::HoldSeats = Hold { event: EventId(7), wanted: vec![11, 12] }.into_wire();
//! assert_eq!(message.seats, [11, 12]);
//! // An empty id is not valid.
//! assert!(Hold::from_wire(v1::HoldSeats::default()).is_err());
//! ```

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
pub use rowlock_derive::{FromWire, IntoWire};

use crate::error_code::ErrorCode;
use crate::ids::{BookingId, EventId, OrganisationId, RequestKey, SeatMapHash, UserId, VenueId};
use crate::v1;

/// Checked conversion from the protobuf value `W`.
pub trait FromWire<W>: Sized {
    fn from_wire(wire: W) -> Result<Self, Error>;

    /// Converts a repeated field. Types that are the same on both sides return the vector as it is.
    fn from_repeated(wire: Vec<W>) -> Result<Vec<Self>, Error> {
        wire.into_iter().map(Self::from_wire).collect()
    }
}

/// Conversion into the protobuf value `W`.
pub trait IntoWire<W>: Sized {
    fn into_wire(self) -> W;

    /// Converts to a repeated field. Types that are the same on both sides return the vector as it is.
    fn into_repeated(values: Vec<Self>) -> Vec<W> {
        values.into_iter().map(Self::into_wire).collect()
    }
}

/// A field of a message is missing, or has a value that its Rust type can't hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Error {
    code: ErrorCode,
    /// The innermost field that is known; may be empty.
    field: &'static str,
    fault: &'static str,
}

impl Error {
    pub const fn new(fault: &'static str) -> Self {
        Self { code: ErrorCode::Malformed, field: "", fault }
    }

    /// Names the field, unless a field inside it was named.
    #[must_use]
    pub const fn in_field(self, field: &'static str) -> Self {
        if self.field.is_empty() { Self { field, ..self } } else { self }
    }

    /// Changes the code from `malformed` to `invalid`.
    #[must_use]
    pub const fn into_invalid(self) -> Self {
        Self { code: ErrorCode::Invalid, ..self }
    }

    /// Returns the code with which a node refuses the call.
    pub const fn code(self) -> ErrorCode {
        self.code
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.field {
            "" => f.write_str(self.fault),
            field => write!(f, "{field}: {}", self.fault),
        }
    }
}

impl std::error::Error for Error {}

const WRONG_LENGTH: Error = Error::new("wrong length");
const OUT_OF_RANGE: Error = Error::new("out of range");

macro_rules! unchanged {
    ($($type:ty),*) => {$(
        impl FromWire<Self> for $type {
            #[inline]
            fn from_wire(wire: Self) -> Result<Self, Error> {
                Ok(wire)
            }

            #[inline]
            fn from_repeated(wire: Vec<Self>) -> Result<Vec<Self>, Error> {
                Ok(wire)
            }
        }

        impl IntoWire<Self> for $type {
            #[inline]
            fn into_wire(self) -> Self {
                self
            }

            #[inline]
            fn into_repeated(values: Vec<Self>) -> Vec<Self> {
                values
            }
        }
    )*};
}

unchanged!(bool, u32, u64, i64, String);

/// `Rust as Wire: decode, encode;`
macro_rules! scalars {
    ($($type:ty as $wire:ty: |$input:ident| $decode:expr, |$value:ident| $encode:expr;)*) => {$(
        #[doc(hidden)]
        impl FromWire<$wire> for $type {
            #[inline]
            fn from_wire($input: $wire) -> Result<Self, Error> {
                $decode
            }
        }

        #[doc(hidden)]
        impl IntoWire<$wire> for $type {
            #[inline]
            fn into_wire(self) -> $wire {
                let $value = self;
                $encode
            }
        }
    )*};
}

scalars! {
    u8 as u32: |wire| wire.try_into().or(Err(OUT_OF_RANGE)), |number| number.into();
    u16 as u32: |wire| wire.try_into().or(Err(OUT_OF_RANGE)), |number| number.into();
    u128 as Bytes: |wire| FromWire::from_wire(wire).map(Self::from_be_bytes),
        |number| number.to_be_bytes().into_wire();
    Vec<u8> as Bytes: |wire| Ok(wire.into()), |bytes| bytes.into();
    Arc<str> as String: |wire| Ok(wire.into()), |text| String::from(&*text);
    // Commands are checked for capital letters, so nothing is lost.
    [u8; 3] as String: |wire| wire.as_bytes().try_into().or(Err(WRONG_LENGTH)),
        |currency| String::from_utf8_lossy(&currency).into_owned();
    // Latitude and longitude. A position with only one of them decodes to `None`.
    Option<(i64, i64)> as (Option<i64>, Option<i64>): |wire| Ok(wire.0.zip(wire.1)),
        |position| position.unzip();
}

macro_rules! ids {
    ($($id:ty),*) => {
        scalars! { $($id as Bytes: |wire| FromWire::from_wire(wire).map(Self), |id| id.0.into_wire();)* }
    };
}

ids!(
    BookingId,
    EventId,
    crate::ids::OperationId,
    OrganisationId,
    RequestKey,
    SeatMapHash,
    UserId,
    VenueId
);

impl<const N: usize> FromWire<Bytes> for [u8; N] {
    fn from_wire(wire: Bytes) -> Result<Self, Error> {
        wire[..].try_into().or(Err(WRONG_LENGTH))
    }
}

impl<const N: usize> IntoWire<Bytes> for [u8; N] {
    fn into_wire(self) -> Bytes {
        Bytes::copy_from_slice(&self)
    }
}

impl<T: FromWire<W>, W> FromWire<Option<W>> for Option<T> {
    fn from_wire(wire: Option<W>) -> Result<Self, Error> {
        wire.map(T::from_wire).transpose()
    }
}

impl<T: IntoWire<W>, W> IntoWire<Option<W>> for Option<T> {
    fn into_wire(self) -> Option<W> {
        self.map(T::into_wire)
    }
}

macro_rules! default_is_none {
    ($($wire:ty),*) => {$(
        impl<T: FromWire<$wire>> FromWire<$wire> for Option<T> {
            fn from_wire(wire: $wire) -> Result<Self, Error> {
                if wire == <$wire>::default() { Ok(None) } else { T::from_wire(wire).map(Some) }
            }
        }

        impl<T: IntoWire<$wire>> IntoWire<$wire> for Option<T> {
            fn into_wire(self) -> $wire {
                self.map(T::into_wire).unwrap_or_default()
            }
        }
    )*};
}

default_is_none!(Bytes, i32);

impl<T: FromWire<W>, W> FromWire<Vec<W>> for Vec<T> {
    fn from_wire(wire: Vec<W>) -> Result<Self, Error> {
        T::from_repeated(wire)
    }
}

impl<T: IntoWire<W>, W> IntoWire<Vec<W>> for Vec<T> {
    fn into_wire(self) -> Vec<W> {
        T::into_repeated(self)
    }
}

impl<K, V, W> IntoWire<Vec<W>> for BTreeMap<K, V>
where
    (K, V): IntoWire<W>,
{
    fn into_wire(self) -> Vec<W> {
        self.into_iter().map(IntoWire::into_wire).collect()
    }
}

impl<T: FromWire<W>, W> FromWire<W> for Box<T> {
    fn from_wire(wire: W) -> Result<Self, Error> {
        T::from_wire(wire).map(Self::new)
    }
}

impl<T: IntoWire<W>, W> IntoWire<W> for Box<T> {
    fn into_wire(self) -> W {
        (*self).into_wire()
    }
}

/// Converts messages from and to tuples of their fields. Only this crate may implement its traits for tuples.
macro_rules! tuples {
    ($($message:ident { $($field:ident: $wire:ty as $part:ident),* })*) => {$(
        impl<$($part: FromWire<$wire>),*> FromWire<v1::$message> for ($($part,)*) {
            fn from_wire(v1::$message { $($field),* }: v1::$message) -> Result<Self, Error> {
                Ok(($($part::from_wire($field).map_err(|it| it.in_field(stringify!($field)))?,)*))
            }
        }

        impl<$($part: IntoWire<$wire>),*> IntoWire<v1::$message> for ($($part,)*) {
            fn into_wire(self) -> v1::$message {
                let ($($field,)*) = self;
                v1::$message { $($field: $field.into_wire()),* }
            }
        }
    )*};
}

tuples! {
    ApiKeyEntry { key: Bytes as A, grant: Option<v1::ApiKey> as B }
    AreaPlaces { area: u32 as A, count: u32 as B }
    Attribute { key: String as A, value: String as B }
    CapacityUse { capacity: Option<v1::Capacity> as A, tickets: u32 as B }
    ChannelUse { channel: Option<v1::Channel> as A, places: u32 as B, kept: Vec<u32> as C }
    ClerkTill { clerk: Bytes as A, currency: String as B, sums: Option<v1::Till> as C }
    DoorCount { door: String as A, count: u32 as B }
    ListingAge { created_ms: u64 as A, booking: Bytes as B }
    ListingKey { user: Bytes as A, booking: Bytes as B }
    Member { user: Bytes as A, role: i32 as B }
    OldListings { listings: Vec<v1::ListingKey> as A, next: Option<v1::ListingKey> as B }
    PromotionUse { promotion: Option<v1::Promotion> as A, uses: u32 as B }
    QueueEntry { user: Bytes as A, entry: u32 as B }
    Quota { category: u32 as A, count: u32 as B }
    RiskOrder { booking: Bytes as A, note: Option<v1::RiskNote> as B }
    TicketTypeOffer { r#type: Option<v1::TicketType> as A, prices: Vec<u64> as B }
    UserEntry { user: Bytes as A, doc: Option<v1::User> as B, kind: Option<v1::UserKind> as C }
    VenueEntry { venue: Bytes as A, doc: Option<v1::Venue> as B }
    WaiterList { waiters: Vec<v1::Waiter> as A, next: Option<u32> as B }
    WebhookSecret { number: Bytes as A, until_ms: u64 as B }
}

/// Converts messages from and to pairs of a key, which is one field, and a value, which is all other fields.
macro_rules! keyed {
    ($($message:ident { $key:ident: $wire:ty, .. })*) => {$(
        impl<K: FromWire<$wire>, V: FromWire<v1::$message>> FromWire<v1::$message> for (K, V) {
            fn from_wire(mut wire: v1::$message) -> Result<Self, Error> {
                let key = K::from_wire(std::mem::take(&mut wire.$key));
                Ok((key.map_err(|it| it.in_field(stringify!($key)))?, V::from_wire(wire)?))
            }
        }

        impl<K: IntoWire<$wire>, V: IntoWire<v1::$message>> IntoWire<v1::$message> for (K, V) {
            fn into_wire(self) -> v1::$message {
                v1::$message { $key: self.0.into_wire(), ..self.1.into_wire() }
            }
        }
    )*};
}

keyed! {
    Invitation { invitation: Bytes, .. }
    PaperNumber { place: u32, .. }
    Shift { shift: Bytes, .. }
    Ticket { place: u32, .. }
    VoidedTicket { place: u32, .. }
    Webhook { webhook: Bytes, .. }
    WebhookLate { shard: u32, .. }
}

#[cfg(test)]
mod tests;

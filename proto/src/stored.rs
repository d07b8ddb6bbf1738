//! The stored bytes of ids, error codes and booking states, for the types that derive bincode's traits.
//!
//! These bytes are in logs and backups, so they never change.

use bincode::de::Decoder;
use bincode::enc::Encoder;
use bincode::error::{DecodeError, EncodeError};
use bincode::{Decode, Encode, impl_borrow_decode};

use crate::booking_state::BookingState;
use crate::error_code::ErrorCode;
use crate::ids::{
    BookingId, EventId, OperationId, OrganisationId, RequestKey, SeatMapHash, UserId, VenueId,
};

/// Stores ids as their raw bytes. A derive would write a `u128` as a variable-length integer.
macro_rules! stored_as_bytes {
    ($($id:ty: $to_bytes:expr, $from_bytes:expr;)*) => {$(
        impl Encode for $id {
            fn encode<E: Encoder>(&self, encoder: &mut E) -> Result<(), EncodeError> {
                $to_bytes(*self).encode(encoder)
            }
        }

        impl<Context> Decode<Context> for $id {
            fn decode<D: Decoder<Context = Context>>(decoder: &mut D) -> Result<Self, DecodeError> {
                Decode::decode(decoder).map($from_bytes)
            }
        }

        impl_borrow_decode!($id);
    )*};
}

stored_as_bytes! {
    BookingId: Self::to_bytes, Self::from_bytes;
    EventId: Self::to_bytes, Self::from_bytes;
    OperationId: Self::to_bytes, Self::from_bytes;
    OrganisationId: Self::to_bytes, Self::from_bytes;
    RequestKey: Self::to_bytes, Self::from_bytes;
    UserId: Self::to_bytes, Self::from_bytes;
    VenueId: Self::to_bytes, Self::from_bytes;
    SeatMapHash: |Self(bytes)| bytes, Self;
}

/// Stores an enum without fields as one byte with the given numbers. A derive would count from 0.
#[macro_export]
macro_rules! stored_as_number {
    ($name:ident { $($variant:ident = $number:literal),* $(,)? }) => {
        impl bincode::Encode for $name {
            fn encode<E: bincode::enc::Encoder>(
                &self,
                encoder: &mut E,
            ) -> Result<(), bincode::error::EncodeError> {
                let number: u8 = match self { $(Self::$variant => $number,)* };
                bincode::Encode::encode(&number, encoder)
            }
        }

        impl<Context> bincode::Decode<Context> for $name {
            fn decode<D: bincode::de::Decoder<Context = Context>>(
                decoder: &mut D,
            ) -> Result<Self, bincode::error::DecodeError> {
                match <u8 as bincode::Decode<Context>>::decode(decoder)? {
                    $($number => Ok(Self::$variant),)*
                    _ => Err(bincode::error::DecodeError::Other(concat!("unknown ", stringify!($name)))),
                }
            }
        }

        bincode::impl_borrow_decode!($name);
    };
}

stored_as_number!(BookingState {
    Held = 1,
    Paying = 2,
    Confirmed = 3,
    Released = 4,
    Expired = 5,
    RefundDue = 6,
    Refunded = 7,
    Capturing = 8,
});

impl Encode for ErrorCode {
    fn encode<E: Encoder>(&self, encoder: &mut E) -> Result<(), EncodeError> {
        self.number().encode(encoder)
    }
}

impl<Context> Decode<Context> for ErrorCode {
    fn decode<D: Decoder<Context = Context>>(decoder: &mut D) -> Result<Self, DecodeError> {
        let number = u16::decode(decoder)?;
        Self::from_number(number.into()).ok_or(DecodeError::Other("unknown ErrorCode"))
    }
}

impl_borrow_decode!(ErrorCode);

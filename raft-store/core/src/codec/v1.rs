//! The first layouts of types that a derive cannot write. Their bytes never change: a new field is listed as absent,
//! and stored elsewhere. Add a layout only when the fields of its type change, and not in advance.

use std::collections::BTreeMap;

use bincode::de::Decoder;
use bincode::enc::Encoder;
use bincode::error::{DecodeError, EncodeError};
use bincode::{Decode, Encode};
use rowlock_proto::BookingState;
use rowlock_types::webhooks::{Endpoint, Webhook};
use rowlock_types::{Cart, EventPatch, EventPlace, EventSpec, Listing, Raw, Refund, Venue};

use crate::directory::accounts::Account;
use crate::directory::organisations::shifts::Shift;
use crate::directory::user_lists::Row;
use crate::events::door_log::Note;
use crate::seats::booking::{Booking, Extras, Grant};
use crate::seats::ledger::Money;
use crate::seats::priced_seats::PricedSeats;
use crate::small_map::SmallMap;

/// Encodes a `&T`, or decodes a `T`, in its first layout. The caller stores the fields that the layout lacks.
pub(super) struct V1<T>(pub(super) T);

pub(super) trait Layout: Sized {
    fn write<E: Encoder>(&self, encoder: &mut E) -> Result<(), EncodeError>;
    fn read<D: Decoder<Context = ()>>(decoder: &mut D) -> Result<Self, DecodeError>;
}

impl<T: Layout> Encode for V1<&T> {
    fn encode<E: Encoder>(&self, encoder: &mut E) -> Result<(), EncodeError> {
        self.0.write(encoder)
    }
}

impl<T: Layout> Decode<()> for V1<T> {
    fn decode<D: Decoder<Context = ()>>(decoder: &mut D) -> Result<Self, DecodeError> {
        T::read(decoder).map(Self)
    }
}

/// Lists the stored fields in order, and then those that decode to their default. Every field must be named, so a new
/// one does not compile until somebody decides where it is stored.
macro_rules! layouts {
    ($($type:ident { $($field:ident $(as $form:ident)?),* } $(without { $($absent:ident),* })?;)*) => {$(
        impl Layout for $type {
            fn write<E: Encoder>(&self, encoder: &mut E) -> Result<(), EncodeError> {
                let Self { $($field,)* $($($absent: _,)*)? } = self;
                $($($form)?($field).encode(encoder)?;)*
                Ok(())
            }

            #[expect(unused_parens, reason = "they belong to the optional form")]
            fn read<D: Decoder<Context = ()>>(decoder: &mut D) -> Result<Self, DecodeError> {
                $(let $($form)?($field) = Decode::decode(decoder)?;)*
                Ok(Self { $($field,)* $($($absent: Default::default(),)*)? })
            }
        }
    )*};
}

layouts! {
    // Later fields are in newer variants of a command, or appended to a record.
    Venue { name, city, country, address, position_e6, map, capacity } without { time_zone, organisation };
    EventSpec {
        name, description, category, venue, venue_name, city, country, position_e6, date_ms, sale_start_ms, currency,
        prices, image_url, hold_ttl_ms, max_seats_per_user, map
    } without { time_zone, organisation };
    EventPatch {
        name, description, category, date_ms, sale_start_ms, prices, image_url, hold_ttl_ms, max_seats_per_user
    } without { place };
    EventPlace { venue_name, city, country, position_e6 } without { time_zone };
    Cart { seats, best, areas } without { types };
    Extras { areas, gone, extended_from_ms, charged, refunds as V1, tickets } without { types, requests, prints };
    Refund { key, amount, decided_ms, reason, reference } without { taxes };
    Money {
        receipts, direct, charged, desk_refunds, chargebacks, absorbed, added, exchanges
    } without { return_fees, adjustments, documents, links, chargeback_shifts, refund_reports, is_no_move };
    Note { void, merged, conflicts } without { undone, visit, entry_version };
    Account {
        passwords, verified_ms, sessions as Numbered, links, deleted, api_keys as Numbered
    } without { texts, ended };

    // The fields are stored in another order.
    Shift { clerk, currency, float, before, opened_ms, end };

    // The number of each secret is stored as 16 raw bytes.
    Endpoint { edition, url, kinds, enabled, secrets as Numbered };
    Webhook { endpoint as V1, late, taken_ms, deliveries };

    // User lists count booking states from 0.
    Listing { user, booking, event, revision, created_ms, state as V1, buyer, places, total, currency, tickets };
    Row { source, revision, event, created_ms, state as V1, buyer, places, total, currency, tickets };
}

/// Written by hand, since a booking's state and seats are private. Few bookings have terms, extras or money, so these
/// are in records of their own.
impl Layout for Booking {
    fn write<E: Encoder>(&self, encoder: &mut E) -> Result<(), EncodeError> {
        (self.id, self.user, self.state(), self.granted_seats(), self.prices()).encode(encoder)?;
        (self.key, self.fingerprint, self.index, self.created_ms, self.expires_ms)
            .encode(encoder)?;
        self.payment.encode(encoder)
    }

    fn read<D: Decoder<Context = ()>>(decoder: &mut D) -> Result<Self, DecodeError> {
        let (id, user, state) = Decode::decode(decoder)?;
        let (seats, prices): (Vec<u32>, Vec<u64>) = Decode::decode(decoder)?;
        if seats.len() != prices.len() {
            return Err(DecodeError::Other("seats and prices differ in number"));
        }
        let seats = PricedSeats::new(&seats, prices);
        let (key, fingerprint, index, created_ms, expires_ms) = Decode::decode(decoder)?;
        let grant = Grant { id, user, seats, key, fingerprint, index, created_ms, expires_ms };
        Ok(Self::load(grant, state, Decode::decode(decoder)?))
    }
}

impl<T: Layout> Layout for Vec<T> {
    fn write<E: Encoder>(&self, encoder: &mut E) -> Result<(), EncodeError> {
        self.len().encode(encoder)?;
        self.iter().try_for_each(|item| item.write(encoder))
    }

    fn read<D: Decoder<Context = ()>>(decoder: &mut D) -> Result<Self, DecodeError> {
        Ok(Vec::decode(decoder)?.into_iter().map(|V1(item)| item).collect())
    }
}

/// User lists store booking states as numbers counted from 0. All other records count them from 1.
impl Layout for BookingState {
    fn write<E: Encoder>(&self, encoder: &mut E) -> Result<(), EncodeError> {
        let number: u32 = match self {
            Self::Held => 0,
            Self::Paying => 1,
            Self::Confirmed => 2,
            Self::Released => 3,
            Self::Expired => 4,
            Self::RefundDue => 5,
            Self::Refunded => 6,
            Self::Capturing => 7,
        };
        number.encode(encoder)
    }

    fn read<D: Decoder<Context = ()>>(decoder: &mut D) -> Result<Self, DecodeError> {
        Ok(match u32::decode(decoder)? {
            0 => Self::Held,
            1 => Self::Paying,
            2 => Self::Confirmed,
            3 => Self::Released,
            4 => Self::Expired,
            5 => Self::RefundDue,
            6 => Self::Refunded,
            7 => Self::Capturing,
            other => {
                return Err(DecodeError::OtherString(format!("unknown booking state {other}")));
            }
        })
    }
}

/// Encodes a collection that is keyed by 128-bit numbers. The keys are stored as [`Raw`] bytes.
pub(super) struct Numbered<T>(pub(super) T);

impl<V: Encode> Encode for Numbered<&BTreeMap<u128, V>> {
    fn encode<E: Encoder>(&self, encoder: &mut E) -> Result<(), EncodeError> {
        self.0.len().encode(encoder)?;
        self.0.iter().try_for_each(|(number, value)| (Raw(number), value).encode(encoder))
    }
}

impl<V: Encode> Encode for Numbered<&SmallMap<u128, V>> {
    fn encode<E: Encoder>(&self, encoder: &mut E) -> Result<(), EncodeError> {
        self.0.len().encode(encoder)?;
        self.0.iter().try_for_each(|(number, value)| (Raw(number), value).encode(encoder))
    }
}

impl<V: Decode<()>> Decode<()> for Numbered<SmallMap<u128, V>> {
    fn decode<D: Decoder<Context = ()>>(decoder: &mut D) -> Result<Self, DecodeError> {
        Ok(Self(Numbered::<BTreeMap<u128, V>>::decode(decoder)?.0.into()))
    }
}

impl<V: Encode> Encode for Numbered<&Vec<(u128, V)>> {
    fn encode<E: Encoder>(&self, encoder: &mut E) -> Result<(), EncodeError> {
        self.0.len().encode(encoder)?;
        self.0.iter().try_for_each(|(number, value)| (Raw(number), value).encode(encoder))
    }
}

impl<V: Decode<()>> Decode<()> for Numbered<Vec<(u128, V)>> {
    fn decode<D: Decoder<Context = ()>>(decoder: &mut D) -> Result<Self, DecodeError> {
        let pairs = Vec::<(Raw<u128>, V)>::decode(decoder)?;
        Ok(Self(pairs.into_iter().map(|(Raw(number), value)| (number, value)).collect()))
    }
}

impl<V: Decode<()>> Decode<()> for Numbered<BTreeMap<u128, V>> {
    fn decode<D: Decoder<Context = ()>>(decoder: &mut D) -> Result<Self, DecodeError> {
        Ok(Self(Numbered::<Vec<_>>::decode(decoder)?.0.into_iter().collect()))
    }
}

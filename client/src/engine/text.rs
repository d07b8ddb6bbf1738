//! Serialises ids, states and times as text.

use std::fmt::{Debug, Display};
use std::str::FromStr;
use std::sync::Arc;
use std::time::SystemTime;

use serde::{Deserialize as _, Deserializer, Serializer, de, ser};

use super::labels::Seat;
use crate::model::types::{BookingId, SeatState};

pub(super) fn serialize<S: Serializer>(id: &impl Display, to: S) -> Result<S::Ok, S::Error> {
    to.collect_str(id)
}

pub(super) fn deserialize<'de, T: FromStr<Err: Display>, D: Deserializer<'de>>(
    from: D,
) -> Result<T, D::Error> {
    String::deserialize(from)?.parse().map_err(de::Error::custom)
}

pub(super) fn ids<S: Serializer>(ids: &[BookingId], to: S) -> Result<S::Ok, S::Error> {
    to.collect_seq(ids.iter().map(BookingId::to_string))
}

pub(super) fn variant<S: Serializer>(state: &impl Debug, to: S) -> Result<S::Ok, S::Error> {
    to.collect_str(&format_args!("{state:?}"))
}

pub(super) fn states<S: Serializer>(
    seats: &[(Arc<Seat>, SeatState)],
    to: S,
) -> Result<S::Ok, S::Error> {
    to.collect_seq(seats.iter().map(|(seat, state)| (seat, format!("{state:?}"))))
}

pub(super) fn time<S: Serializer>(time: &SystemTime, to: S) -> Result<S::Ok, S::Error> {
    to.collect_str(&jiff::Timestamp::try_from(*time).map_err(ser::Error::custom)?)
}

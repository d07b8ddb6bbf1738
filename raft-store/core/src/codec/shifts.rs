//! Tills and shifts: records, and the parts of commands.

use bincode::{Decode, Encode};
use rowlock_proto::ids::{RequestKey, UserId};
use rowlock_types::shifts::{Opening, Till};

use super::{Error, decode, encode};
use crate::directory::organisations::shifts::{Shift, ShiftEnd};

/// Sums of a till, in the order of [`Till::sums`].
pub(super) type TillV1 = [u64; 6];

#[derive(Encode, Decode)]
pub(super) struct OpeningV1 {
    clerk: [u8; 16],
    currency: [u8; 3],
    float: u64,
    before: TillV1,
}

impl From<&Opening> for OpeningV1 {
    fn from(opening: &Opening) -> Self {
        let Opening { clerk, currency, float, before } = *opening;
        Self { clerk: clerk.to_bytes(), currency, float, before: before.sums() }
    }
}

impl From<OpeningV1> for Opening {
    fn from(stored: OpeningV1) -> Self {
        let OpeningV1 { clerk, currency, float, before } = stored;
        let (clerk, before) = (UserId::from_bytes(clerk), Till::of_sums(before));
        Self { clerk, currency, float, before }
    }
}

#[derive(Debug)]
pub struct TillRecord;

impl TillRecord {
    pub fn encode(till: &Till) -> Vec<u8> {
        encode(till.sums(), 32)
    }

    pub fn decode(bytes: &[u8]) -> Result<Till, Error> {
        Ok(Till::of_sums(decode(bytes)?))
    }
}

/// Opening of a shift, its time, and its end: key, time, sums, count.
type ShiftV1 = (OpeningV1, u64, Option<([u8; 16], u64, TillV1, u64)>);

#[derive(Debug)]
pub struct ShiftRecord;

impl ShiftRecord {
    pub fn encode(shift: &Shift) -> Vec<u8> {
        let Shift { clerk, currency, opened_ms, float, before, end } = *shift;
        let end = end.map(|ShiftEnd { key, at_ms, after, counted }| {
            (key.to_bytes(), at_ms, after.sums(), counted)
        });
        let opening = OpeningV1::from(&Opening { clerk, currency, float, before });
        let stored: ShiftV1 = (opening, opened_ms, end);
        encode(stored, 128)
    }

    pub fn decode(bytes: &[u8]) -> Result<Shift, Error> {
        let (opening, opened_ms, end): ShiftV1 = decode(bytes)?;
        let Opening { clerk, currency, float, before } = opening.into();
        let end = end.map(|(key, at_ms, after, counted)| {
            let (key, after) = (RequestKey::from_bytes(key), Till::of_sums(after));
            ShiftEnd { key, at_ms, after, counted }
        });
        Ok(Shift { clerk, currency, opened_ms, float, before, end })
    }
}

//! Reasons to suspect an order of fraud.

use bincode::{Decode, Encode};
use rowlock_proto::ids::{BookingId, EventId};
use rowlock_types::risk::{Reason, RiskCommand, RiskLimits, RiskNote};

use super::{Error, decode, encode};

#[derive(Encode, Decode)]
pub(super) enum RiskCommandV1 {
    SetLimits([u8; 16], LimitsV1),
    Note([u8; 16], Vec<ReasonV1>, bool),
    Judge([u8; 16], bool),
}

/// Points from which an order is reviewed, and from which it is refused.
type LimitsV1 = (u32, u32);
/// Rule and points.
type ReasonV1 = (String, u32);
/// Reasons, whether somebody must review the order, and the verdict with its time.
type NoteV1 = (Vec<ReasonV1>, bool, Option<(bool, u64)>);

const fn limits_v1(limits: RiskLimits) -> LimitsV1 {
    (limits.look_from, limits.refuse_from)
}

const fn limits((look_from, refuse_from): LimitsV1) -> RiskLimits {
    RiskLimits { look_from, refuse_from }
}

fn reasons_v1(reasons: &[Reason]) -> Vec<ReasonV1> {
    reasons.iter().map(|reason| (reason.rule.clone(), reason.points)).collect()
}

fn reasons(stored: Vec<ReasonV1>) -> Vec<Reason> {
    stored.into_iter().map(|(rule, points)| Reason { rule, points }).collect()
}

impl From<&RiskCommand> for RiskCommandV1 {
    fn from(command: &RiskCommand) -> Self {
        match command {
            RiskCommand::SetLimits { event, limits } => {
                Self::SetLimits(event.to_bytes(), limits_v1(*limits))
            }
            RiskCommand::Note { booking, reasons, look } => {
                Self::Note(booking.to_bytes(), reasons_v1(reasons), *look)
            }
            RiskCommand::Judge { booking, fine } => Self::Judge(booking.to_bytes(), *fine),
        }
    }
}

impl From<RiskCommandV1> for RiskCommand {
    fn from(stored: RiskCommandV1) -> Self {
        match stored {
            RiskCommandV1::SetLimits(event, stored) => {
                Self::SetLimits { event: EventId::from_bytes(event), limits: limits(stored) }
            }
            RiskCommandV1::Note(booking, stored, look) => {
                let booking = BookingId::from_bytes(booking);
                Self::Note { booking, reasons: reasons(stored), look }
            }
            RiskCommandV1::Judge(booking, fine) => {
                Self::Judge { booking: BookingId::from_bytes(booking), fine }
            }
        }
    }
}

/// Limits of an event.
#[derive(Debug)]
pub struct RiskLimitsRecord;

impl RiskLimitsRecord {
    pub fn encode(limits: RiskLimits) -> Vec<u8> {
        encode(limits_v1(limits), 12)
    }
    pub fn decode(bytes: &[u8]) -> Result<RiskLimits, Error> {
        decode(bytes).map(limits)
    }
}

/// Notes on bookings with neighbouring numbers, by these numbers.
#[derive(Debug)]
pub struct BlockOfRisk;

impl BlockOfRisk {
    pub fn encode<'a>(notes: impl Iterator<Item = (u32, &'a RiskNote)>) -> Vec<u8> {
        let stored =
            notes.map(|(seq, note)| (seq, (reasons_v1(&note.reasons), note.look, note.judged)));
        let stored: Vec<(u32, NoteV1)> = stored.collect();
        let size = stored.len() * 48 + 8;
        encode(stored, size)
    }
    pub fn decode(bytes: &[u8]) -> Result<Vec<(u32, RiskNote)>, Error> {
        let stored: Vec<(u32, NoteV1)> = decode(bytes)?;
        let note = |(seq, (stored, look, judged))| {
            (seq, RiskNote { reasons: reasons(stored), look, judged })
        };
        Ok(stored.into_iter().map(note).collect())
    }
}

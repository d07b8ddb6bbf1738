//! Converts orders that may be fraud from and to wire messages.

use bytes::Bytes;
use rowlock_proto::v1;
use rowlock_types::Refusal;
use rowlock_types::risk::{Reason, RiskCommand, RiskLimits, RiskNote, RiskView};

use super::command::{booking, event, malformed};

pub(super) fn command(wire: v1::RiskCommand) -> Result<RiskCommand, Refusal> {
    use v1::risk_command::Kind;
    Ok(match wire.kind.ok_or_else(|| malformed("a command of no kind"))? {
        Kind::SetLimits(v1::SetRiskLimits { event: id, limits }) => {
            let v1::RiskLimits { look_from, refuse_from } = limits.unwrap_or_default();
            let limits = RiskLimits { look_from, refuse_from };
            RiskCommand::SetLimits { event: event(&id)?, limits }
        }
        Kind::Note(v1::NoteRisk { booking: id, reasons, look }) => {
            let reason = |v1::RiskReason { rule, points }| Reason { rule, points };
            let reasons = reasons.into_iter().map(reason).collect();
            RiskCommand::Note { booking: booking(&id)?, reasons, look }
        }
        Kind::Judge(v1::JudgeOrder { booking: id, fine }) => {
            RiskCommand::Judge { booking: booking(&id)?, fine }
        }
    })
}

pub(super) fn note(note: RiskNote) -> v1::RiskNote {
    let reason = |Reason { rule, points }| v1::RiskReason { rule, points };
    let (fine, judged_ms) = note.judged.unwrap_or_default();
    let reasons = note.reasons.into_iter().map(reason).collect();
    v1::RiskNote { reasons, look: note.look, fine, judged_ms }
}

pub(super) fn view(view: RiskView) -> v1::RiskReply {
    let RiskLimits { look_from, refuse_from } = view.limits;
    let order = |(id, its): (rowlock_proto::BookingId, RiskNote)| v1::RiskOrder {
        booking: Bytes::copy_from_slice(&id.to_bytes()),
        note: Some(note(its)),
    };
    v1::RiskReply {
        limits: Some(v1::RiskLimits { look_from, refuse_from }),
        orders: view.notes.into_iter().map(order).collect(),
        next_seq: view.next_seq,
    }
}

//! Orders that may be fraud: the reasons, and the verdicts of reviewers.

use rowlock_proto::v1::command::Kind;
use rowlock_proto::v1::query::Kind as Ask;
use rowlock_proto::v1::query_reply::Kind as Found;
use rowlock_proto::v1::risk_command::Kind as Risk;
use rowlock_proto::{BookingId, EventId, v1};
pub use rowlock_types::risk::{Reason, RiskLimits, RiskNote};

use crate::model::error::Error;
use crate::model::principal::Principal;
use crate::model::types::{Answered, Booking};
use crate::transport::calls::commands;
use crate::transport::client::Client;
use crate::transport::wire::{FromWire, IntoWire, booking, case, done};

/// A page of suspicious orders.
#[derive(Clone, Debug, Default, PartialEq, Eq, FromWire)]
#[wire(message = RiskReply)]
pub struct RiskPage {
    pub limits: RiskLimits,
    pub orders: Vec<(BookingId, RiskNote)>,
    /// Start of the next page; 0: there is none.
    pub next_seq: u32,
}

fn command(kind: Risk) -> Kind {
    Kind::Risk(v1::RiskCommand { kind: Some(kind) })
}

#[doc(hidden)]
impl Client {
    commands! {
        principal: impl Into<Principal>;

        /// Sets which orders of an event are reviewed, and which are refused. Like all calls here, only for sellers.
        ///
        /// Rights: the cluster accepts only `CLUSTER`; the caller checks who is asking.
        pub async fn set_risk_limits(event: EventId, limits: RiskLimits) -> () {
            let limits = limits.into_wire();
            let set = v1::SetRiskLimits { event: event.into_wire(), limits };
            command(Risk::SetLimits(set))
        } => done;

        /// Records the verdict on an order. Safe to repeat, and can be reversed.
        ///
        /// To reject an order, refund it first under the same key. That gives its refund the
        /// kind `Rejection`.
        ///
        /// Rights: the cluster accepts only `CLUSTER`; the caller checks who is asking.
        pub async fn judge_order(id: BookingId, fine: bool) -> Booking {
            let judge = v1::JudgeOrder { booking: id.into_wire(), fine };
            command(Risk::Judge(judge))
        } => booking;
    }

    /// Records the reasons to suspect a hold that is about to be paid for or was just paid, in place of earlier ones.
    /// With `look`, its tickets are valid only after a review.
    ///
    /// Rights: the cluster accepts only `CLUSTER`; the caller checks who is asking.
    pub async fn note_risk(
        &self,
        id: BookingId,
        reasons: Vec<Reason>,
        look: bool,
        principal: impl Into<Principal>,
    ) -> Result<Answered<Booking>, Error> {
        let reasons = reasons.into_wire();
        let note = v1::NoteRisk { booking: id.into_wire(), reasons, look };
        let key = crate::model::key::request_key();
        self.write(id.slot(), principal, key, command(Risk::Note(note)), booking).await
    }

    /// Returns suspicious orders of an event, after `after_seq` (0: from the first).
    pub async fn risk(
        &self,
        event: EventId,
        after_seq: u32,
        limit: u32,
    ) -> Result<Answered<RiskPage>, Error> {
        let ask = v1::GetRisk { event: event.into_wire(), after_seq, limit };
        self.read(event.slot(), Ask::GetRisk(ask), case!(Found::Risk)).await
    }
}

//! The commands that change access or money, as data.
//!
//! A [`DateCommand`] concerns one booking by its nature. Any other [`Command`] gets into a change only through a decision
//! in this folder, so no caller can correct the address of one date and forget the others.

use rowlock_client::Principal;
use rowlock_client::buyers::Correction;
pub use rowlock_client::key::{is_part_key, part_key};
use rowlock_client::ledger::ChargebackShift;
use rowlock_client::moves::{Handover, MovePlan};
use rowlock_client::purchases::{ChangePart, NewCard};
use rowlock_client::refunds::BookingRefund;
use rowlock_client::types::{
    BookingId, Buyer, ChargebackOrder, EventId, ExchangeOrder, RequestKey, Tender, UserId,
};

#[derive(Clone, Debug)]
pub enum DateCommand {
    Transfer {
        place: u32,
        version: u32,
        to: UserId,
    },
    Void {
        place: u32,
        reason: String,
    },
    /// Records the verdict of a fraud review.
    Judge {
        is_fine: bool,
    },
    /// An organiser's refund of places, without further options.
    RefundPlaces {
        places: Vec<u32>,
        seats: Vec<u32>,
        reason: String,
        block: bool,
    },
    /// An organiser's refund with any options.
    Refund(BookingRefund),
    /// A customer's return, under the refund policy.
    Return {
        places: Vec<u32>,
        seats: Vec<u32>,
        reason: String,
    },
    /// Records that a refund was paid.
    Settle {
        refund: u32,
        reference: String,
        tender: Option<Tender>,
    },
    Exchange {
        event: EventId,
        order: Box<ExchangeOrder>,
        /// Channels of other seasons, whose kept seats the booking may take too.
        shared_channels: Vec<String>,
    },
    /// Commits a move, before its cards are read.
    MoveOut(Box<MovePlan>),
    /// Gives season cards to the hold of a committed move.
    CarryCards(Vec<NewCard>),
    /// Makes the old booking refuse a move for good, unless it has committed it.
    AbandonMove(Box<MovePlan>),
    /// Sells the hold of a committed move, once it has its cards.
    SettleMove {
        attempt: u32,
        handover: Box<Handover>,
    },
}

#[derive(Clone, Debug)]
pub enum Command {
    Date(DateCommand),
    /// Sets the buyer, or deletes them.
    SetBuyer(Option<Buyer>),
    CorrectBuyer(Buyer, Correction),
    Chargeback(ChargebackOrder),
    ReverseChargeback(String),
    ShiftChargeback(ChargebackShift),
    Follow(ChangePart),
    Finish {
        epoch: u32,
    },
}

#[derive(Clone, Debug)]
pub struct Step {
    pub booking: BookingId,
    pub by: Principal,
    pub command: Command,
    /// True if the change goes on when the cluster refuses this step.
    pub is_optional: bool,
}

impl Step {
    pub(super) const fn new(booking: BookingId, by: Principal, command: Command) -> Self {
        Self { booking, by, command, is_optional: false }
    }

    pub(super) fn optional(self) -> Self {
        Self { is_optional: true, ..self }
    }
}

/// The commands that carry out one decision, in the order in which they must be sent.
#[derive(Clone, Debug)]
#[must_use = "nothing changes until it is applied"]
pub struct PurchaseChange {
    steps: Vec<Step>,
    /// True if each booking's commands have a [`part_key`].
    has_parts: bool,
}

impl PurchaseChange {
    pub(super) const fn under_one_key(steps: Vec<Step>) -> Self {
        Self { steps, has_parts: false }
    }

    pub(super) const fn in_parts(steps: Vec<Step>) -> Self {
        Self { steps, has_parts: true }
    }

    /// Returns the steps with their idempotency keys, given that of the request.
    pub fn into_steps(self, key: RequestKey) -> Vec<(Step, RequestKey)> {
        let with_key = |step: Step| {
            let own_key = if self.has_parts { part_key(key, step.booking) } else { key };
            (step, own_key)
        };
        self.steps.into_iter().map(with_key).collect()
    }
}

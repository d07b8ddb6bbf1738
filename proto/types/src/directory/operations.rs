//! Operations: changes of several records that any API server can finish. They are stored from cluster version 5 on.
//!
//! The cluster reads neither an operation's goal nor its state. The core's `directory/operations.rs` has the rules.

use bincode::{Decode, Encode};
use rowlock_proto::ids::{OperationId, OrganisationId, RequestKey, UserId};

use crate::limits::{TEXT_BYTES_MAX, TYPE_BYTES_MAX, required, text};
use crate::refusal::{Refusal, invalid};
use crate::wire::{FromWire, IntoWire};

/// Largest goal of one operation.
pub const GOAL_BYTES_MAX: usize = 1 << 20;
/// Largest state or outcome of one operation.
pub const STATE_BYTES_MAX: usize = 256 << 10;
/// An open operation is overdue if it has made no progress for this long.
pub const OVERDUE_AFTER_MS: u64 = 120_000;

#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode, FromWire, IntoWire)]
#[wire(message = Operation)]
pub struct Operation {
    /// It follows from the subject and the key, and has the subject's slot.
    pub id: OperationId,
    /// The id of the booking, event, venue, user or organisation that is changed.
    pub subject: u128,
    /// The key of the request.
    pub key: RequestKey,
    /// A random number. It tells this operation from an earlier one under the same key, which was refused.
    pub nonce: u128,
    /// The name of the code that can read the goal, such as `refund-dates`.
    pub kind: String,
    /// A subject has at most one open operation that is exclusive.
    pub is_exclusive: bool,
    pub by: UserId,
    /// The organisation whose desk shows the operation.
    pub organisation: Option<OrganisationId>,
    /// The language of the request, for the texts that the operation writes.
    pub language: String,
    /// A hash of the caller's input, which shows that a key was reused for another request.
    pub fingerprint: u64,
    pub begun_ms: u64,
    /// The shard's clock when the operation ended, or 0.
    pub finished_ms: u64,
    /// It never changes, and is deleted at the end, since it may have personal data.
    pub goal: Vec<u8>,
    pub standing: Standing,
}

/// The part of an operation that its runner writes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode, FromWire, IntoWire)]
#[wire(message = OperationStanding)]
pub struct Standing {
    /// A random number of the last write. The next must name it, so only one of several runners can record a step.
    pub token: u64,
    /// A random number of the program that runs the operation, or 0 if none does.
    pub holder: u64,
    /// The end of the holder's lease, or else the time of the next attempt.
    pub due_ms: u64,
    /// The time of the last progress, or the end of a deliberate wait.
    pub progressed_ms: u64,
    pub done: u32,
    pub total: u32,
    /// The reason why the last attempt failed, or empty. At the end, it is the reason why the operation was refused or has
    /// skipped a part. It has no personal data.
    pub failure: String,
    pub is_finished: bool,
    /// True if the operation has ended without a change.
    pub is_refused: bool,
    /// The phase and the cursor, and at the end the outcome.
    pub state: Vec<u8>,
    /// True if only emails and the like are left. The operation is then not exclusive for the rest of its life.
    pub frees_subject: bool,
}

impl Operation {
    pub const fn is_open(&self) -> bool {
        !self.standing.is_finished
    }

    pub const fn is_overdue(&self, now_ms: u64) -> bool {
        self.is_open() && self.standing.progressed_ms.saturating_add(OVERDUE_AFTER_MS) < now_ms
    }
}

/// Selects operations of one shard. The default selects all that are open.
#[derive(Clone, Debug, Default, PartialEq, Eq, FromWire, IntoWire)]
#[wire(message = OperationFilter)]
pub struct OperationFilter {
    pub subject: Option<u128>,
    pub organisation: Option<OrganisationId>,
    pub with_finished: bool,
    /// Unless it is 0, also selects those that have ended with a `failure` since this time.
    pub failed_since_ms: u64,
}

/// A page of operations in the order of their ids. Their goals and states are left out.
#[derive(Clone, Debug, Default, PartialEq, Eq, FromWire, IntoWire)]
#[wire(message = OperationList)]
pub struct OperationList {
    pub operations: Vec<Operation>,
    pub more: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, FromWire)]
#[wire(message = OperationCommand)]
pub enum OperationCommand {
    /// Stores an operation, unless its id is taken or its subject is busy.
    #[wire(message = BeginOperation)]
    Begin { operation: Box<Operation> },
    /// Replaces the standing of an open operation, if that has the token `expected`.
    #[wire(message = SaveOperation)]
    Save { id: OperationId, expected: u64, standing: Box<Standing> },
}

impl OperationCommand {
    pub(crate) fn check(&self) -> Result<(), Refusal> {
        match self {
            Self::Begin { operation } => operation.check(),
            Self::Save { standing, .. } => standing.check(),
        }
    }
}

impl Operation {
    fn check(&self) -> Result<(), Refusal> {
        required("kind", &self.kind)?;
        text("language", &self.language, TYPE_BYTES_MAX)?;
        if self.goal.len() > GOAL_BYTES_MAX {
            return Err(invalid(format!("a goal must have at most {GOAL_BYTES_MAX} bytes")));
        }
        if !self.is_open() || self.finished_ms != 0 {
            return Err(invalid("a new operation must be open"));
        }
        self.standing.check()
    }
}

impl Standing {
    fn check(&self) -> Result<(), Refusal> {
        if self.state.len() > STATE_BYTES_MAX {
            return Err(invalid(format!("a state must have at most {STATE_BYTES_MAX} bytes")));
        }
        if self.is_refused && !self.is_finished {
            return Err(invalid("a refused operation must be finished"));
        }
        text("failure", &self.failure, TEXT_BYTES_MAX)
    }
}

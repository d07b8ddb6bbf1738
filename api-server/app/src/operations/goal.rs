//! The interface between a kind of operation and the code that runs it.

use api_base::problem::Problem;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use rowlock_client::operations::OperationId;
use rowlock_proto::shard::hash64;
use rowlock_proto::{BookingId, EventId, OrganisationId, RequestKey, Slot, UserId, VenueId};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::app::{App, Call};
use crate::request::Request;

/// The goal of one kind of operation. It is stored as JSON without encryption, so it must have no token, link or code.
pub(crate) trait Goal: Serialize + DeserializeOwned + Send + Sync + 'static {
    /// The stored name of the kind, which `operation_kinds.rs` must list.
    const KIND: &'static str;
    /// The phase and the cursor.
    type State: Default + Serialize + DeserializeOwned + Send;
    /// It is kept for 30 days, so it must have no personal data.
    type Outcome: Serialize + DeserializeOwned + Send;

    fn subject(&self) -> Subject;

    /// Returns the organisation whose desk shows the operation.
    fn organisation(&self) -> Option<OrganisationId> {
        None
    }

    /// True if the operation runs only while no other exclusive one has its subject.
    fn is_exclusive(&self) -> bool {
        true
    }

    /// Returns the [`fingerprint`] of the caller's input. A repeat with another one is refused.
    fn fingerprint(&self) -> u64 {
        0
    }

    /// False if the change must also work before the upgrade is finalised. Its steps then run within the request, and
    /// only the caller's repeat finishes them.
    fn waits_for_upgrade(&self) -> bool {
        true
    }

    /// False if no repeat of a request asks for the outcome, which must be `()`. It is not stored then, so that thousands
    /// of such operations don't displace the outcomes of others.
    fn answers_repeats(&self) -> bool {
        true
    }

    /// Returns the outcome if a stored state shows that only emails and the like are left. The caller then gets a
    /// success even if those have to wait. If they fail, the operation frees its subject, so they must be right after a
    /// later change too.
    fn early_outcome(&self, _state: &Self::State) -> Option<Self::Outcome> {
        None
    }

    /// Returns the error code of the first part that was left out. The desk then asks staff to check the operation, since
    /// its caller may have gone.
    fn skipped(_outcome: &Self::Outcome) -> Option<String> {
        None
    }

    /// Takes the next step, from a fresh reading. It must be safe to repeat, also by a runner that has lost its lease.
    /// After an error, `state` is discarded and the step is tried again, without end.
    fn advance<'a>(
        &'a self,
        state: &'a mut Self::State,
        run: &'a Run,
    ) -> BoxFuture<'a, Result<Next<Self::Outcome>, Problem>>;
}

/// The result of a step.
#[derive(Debug)]
pub(crate) enum Next<T> {
    /// The state is stored, and only then does the next step begin. So this commits a decision.
    Continue {
        done: u32,
        total: u32,
    },
    /// The state is stored, and some server goes on at this time.
    WaitUntil {
        due_ms: u64,
    },
    Finished(T),
    /// Ends an operation that has changed nothing.
    Refused(Problem),
}

impl<T> Next<T> {
    /// Sorts a problem from before the decision: an outage is retried, and any other ends the operation.
    pub(crate) fn refused_unless_outage(problem: Problem) -> Result<Self, Problem> {
        if problem.status().is_server_error() { Err(problem) } else { Ok(Self::Refused(problem)) }
    }
}

/// The context of a step.
#[derive(Debug)]
pub(crate) struct Run {
    /// Its commands are recorded in the journal of requests, so one that an earlier runner has applied is skipped.
    pub(crate) app: App,
    /// The key of the request that began the operation.
    pub(crate) key: RequestKey,
    pub(crate) by: UserId,
    /// Derives keys that all runners share. They are new if the request begins again after a refusal.
    pub(crate) request: Request,
    /// True if an earlier runner may have sent commands.
    pub(crate) is_resumed: bool,
}

/// The record that an operation changes. The operation is stored in its shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Subject {
    pub(crate) slot: Slot,
    pub(crate) id: u128,
}

impl Subject {
    pub(crate) const fn new(slot: Slot, id: u128) -> Self {
        Self { slot, id }
    }

    /// Returns the id of the operation that a request begins for this subject.
    pub(crate) fn operation_of(self, key: RequestKey) -> OperationId {
        OperationId::new(self.slot, self.id, key)
    }
}

macro_rules! subjects {
    ($($id:ty),*) => {$(
        impl From<$id> for Subject {
            fn from(id: $id) -> Self {
                Self::new(id.slot(), id.0)
            }
        }
    )*};
}

subjects!(BookingId, EventId, OrganisationId, UserId, VenueId);

/// The request that begins an operation, and its author.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Origin {
    pub(crate) key: RequestKey,
    pub(crate) by: UserId,
}

impl Origin {
    pub(crate) fn of(call: &Call) -> Self {
        Self { key: call.request.key(), by: call.caller.user }
    }
}

/// Returns a hash of a caller's input.
pub(crate) fn fingerprint(input: &impl Serialize) -> u64 {
    hash64(&encode(input))
}

/// A [`Goal`] type, for the code that knows only its name.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Kind {
    pub(crate) name: &'static str,
    pub(super) read: ReadGoal,
}

type ReadGoal = fn(&[u8]) -> Result<Box<dyn Steps>, Problem>;

impl Kind {
    pub(crate) const fn of<G: Goal>() -> Self {
        Self { name: G::KIND, read: |goal| Ok(Box::new(decode::<G>(goal)?)) }
    }
}

/// A step's result, and the state after it.
pub(super) type Stepped = (Next<Vec<u8>>, Vec<u8>);

/// A goal whose state and outcome are bytes, so that the code that runs operations is compiled once.
pub(super) trait Steps: Send + Sync {
    fn step<'a>(&'a self, state: Vec<u8>, run: &'a Run) -> BoxFuture<'a, Result<Stepped, Problem>>;

    fn outcome_at(&self, state: &[u8]) -> Option<Vec<u8>>;

    fn skipped_in(&self, outcome: &[u8]) -> Option<String>;
}

impl<G: Goal> Steps for G {
    fn step<'a>(&'a self, state: Vec<u8>, run: &'a Run) -> BoxFuture<'a, Result<Stepped, Problem>> {
        let step = async move {
            let mut state = decode_state::<G>(&state)?;
            let next = match self.advance(&mut state, run).await? {
                Next::Continue { done, total } => Next::Continue { done, total },
                Next::WaitUntil { due_ms } => Next::WaitUntil { due_ms },
                Next::Finished(_) if !self.answers_repeats() => Next::Finished(Vec::new()),
                Next::Finished(outcome) => Next::Finished(encode(&outcome)),
                Next::Refused(problem) => Next::Refused(problem),
            };
            Ok((next, encode(&state)))
        };
        step.boxed()
    }

    fn skipped_in(&self, outcome: &[u8]) -> Option<String> {
        G::skipped(&decode(outcome).ok()?)
    }

    fn outcome_at(&self, state: &[u8]) -> Option<Vec<u8>> {
        let outcome = self.early_outcome(&decode_state::<G>(state).ok()?)?;
        Some(encode(&outcome))
    }
}

fn decode_state<G: Goal>(stored: &[u8]) -> Result<G::State, Problem> {
    if stored.is_empty() { Ok(G::State::default()) } else { decode(stored) }
}

pub(super) fn encode(value: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(value).expect("the maps of an operation have texts or numbers as keys")
}

/// Reads nothing as `()`, which is the outcome of an operation that has stored none.
pub(super) fn decode<T: DeserializeOwned>(stored: &[u8]) -> Result<T, Problem> {
    let stored: &[u8] = if stored.is_empty() { b"null" } else { stored };
    serde_json::from_slice(stored).map_err(|error| {
        // The error's text may quote personal data.
        let (name, column) = (std::any::type_name::<T>(), error.column());
        tracing::error!(name, column, "a stored operation can't be read");
        Problem::internal()
    })
}

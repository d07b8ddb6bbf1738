//! Recent requests of organisers to an event, remembered so that each has one effect (P4).
//!
//! These requests set a state, for example by blocking seats, pausing the sale or changing a price. An immediate retry
//! is harmless. But a delayed duplicate could arrive after somebody has undone the request, and would apply it again.
//! So the event stores each request's user, key, fingerprint and answer.
//!
//! The code handles these failures:
//! - A different request reuses the key: it is refused, as with holds. Keys are scoped to their user.
//! - A request was refused, and the cause is gone when its retry arrives: the retry gets the same refusal, for as long
//!   as that of a hold is remembered. A refusal as overloaded is not remembered.
//! - The event does not exist yet: nothing is stored, so a retry is evaluated again.
//! - There are more than [`REQUESTS_MAX`] requests: the oldest are dropped.
//! - A replica restarts, or installs a snapshot: the requests are in a stored record.
//! - The event is cold: the command names the event, so it is read back first.
//! - The command is internal, with key 0: nothing is remembered.
//! - Requests accumulate: those older than a day are dropped by the next request, or by garbage collection, which
//!   always runs before archiving.
//!
//! Creating, publishing and cancelling at once are not covered. They can't be undone, so a duplicate has no effect.
//!
//! Invariants: requests are in the order of their times; no user has two with the same key; there are at most
//! [`REQUESTS_MAX`].

use std::collections::{BTreeSet, VecDeque};

use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{RequestKey, UserId};
use rowlock_types::{Answer, Refusal, Reply, SEATS_PER_HOLD_MAX};

use super::context::Context;
use super::event::{Event, REFUSAL_MEMORY_MS};
use super::retention::KEPT_MS;
use crate::record_key::RecordKey;
use crate::request::refuse;

/// Most requests that one event remembers. A client retries for ten seconds by default, so this allows a hundred
/// requests a second. That is enough, since one command can block ten thousand seats.
pub const REQUESTS_MAX: usize = 1_000;

/// A request, and how it was answered.
#[derive(Clone, Debug, PartialEq, Eq, bincode::Encode, bincode::Decode)]
pub struct Answered {
    pub user: UserId,
    pub key: RequestKey,
    /// Hash of the whole request.
    pub fingerprint: u64,
    /// Log index of its entry.
    pub index: u64,
    pub at_ms: u64,
    /// The refusal, or `None` if the request succeeded. Its list of seats is cut to the size of the largest hold.
    pub refusal: Option<Box<Refusal>>,
}

/// The remembered requests of an event, oldest first.
pub type Requests = VecDeque<Answered>;

impl Answered {
    fn is_from_request(&self, (user, key): (UserId, RequestKey)) -> bool {
        (self.user, self.key) == (user, key)
    }

    const fn is_remembered(&self, now_ms: u64) -> bool {
        let kept_ms = if self.refusal.is_some() { REFUSAL_MEMORY_MS } else { KEPT_MS };
        self.at_ms.saturating_add(kept_ms) >= now_ms
    }

    fn answer(&self) -> Answer {
        self.refusal.as_deref().map_or(Ok(Reply::Done), |refusal| Err(refusal.clone()))
    }
}

impl Context<'_> {
    /// Runs `rule`, unless a request with this key and fingerprint was answered before. A retry gets the stored answer.
    pub(crate) fn run_once(
        &mut self,
        fingerprint: u64,
        rule: impl FnOnce(&mut Self) -> Answer,
    ) -> Answer {
        let request_id = (self.outbox.principal, self.outbox.key);
        if let Some(known) = self.event.find_request(request_id, self.outbox.clock.now_ms) {
            if known.fingerprint != fingerprint {
                return refuse(ErrorCode::IdempotencyKeyReused);
            }
            self.outbox.first_index = known.index;
            return known.answer();
        }

        let answer = rule(self);
        self.remember(request_id, fingerprint, &answer);
        answer
    }

    fn remember(&mut self, request_id: (UserId, RequestKey), fingerprint: u64, answer: &Answer) {
        let index = self.outbox.index;
        let now_ms = self.outbox.clock.now_ms;
        let refusal = match answer {
            Err(refusal) if refusal.code == ErrorCode::Overloaded => return,
            Err(refusal) => {
                let mut refusal = refusal.clone();
                refusal.seats.truncate(SEATS_PER_HOLD_MAX);
                Some(Box::new(refusal))
            }
            Ok(_) => None,
        };

        self.event.requests.retain(|request| {
            request.is_remembered(now_ms) && !request.is_from_request(request_id)
        });
        if self.event.requests.len() >= REQUESTS_MAX {
            self.event.requests.pop_front();
        }

        let (user, key) = request_id;
        let at_ms = now_ms;
        self.event.requests.push_back(Answered { user, key, fingerprint, index, at_ms, refusal });
        self.outbox.touch(RecordKey::Requests(self.event.no()));
    }

    /// Drops the stored requests whose retention time has passed.
    pub(crate) fn forget_requests(&mut self) {
        let now_ms = self.outbox.clock.now_ms;
        let before = self.event.requests.len();
        self.event.requests.retain(|request| request.is_remembered(now_ms));
        if self.event.requests.len() != before {
            self.outbox.touch(RecordKey::Requests(self.event.no()));
        }
    }
}

impl Event {
    fn find_request(&self, request_id: (UserId, RequestKey), now_ms: u64) -> Option<&Answered> {
        self.assert_whole();
        self.requests
            .iter()
            .find(|request| request.is_from_request(request_id) && request.is_remembered(now_ms))
    }
}

/// Checks the requests that are remembered.
pub(crate) fn audit(event: &Event, found: &mut Vec<String>) {
    let requests = &event.requests;
    let keys: BTreeSet<_> = requests.iter().map(|request| (request.user, request.key)).collect();
    let ordered = requests.iter().is_sorted_by_key(|request| (request.at_ms, request.index));
    if requests.len() > REQUESTS_MAX || keys.len() < requests.len() || !ordered {
        found.push(format!(
            "{}: its idempotency records are out of order, duplicated or too many",
            event.id
        ));
    }
}

//! Cancellations with a grace period, during which the organiser can take them back.
//!
//! ```text
//! any state --schedule--> pending --deadline, or cancel--> Cancelled
//!     '<------revoke---------'
//! ```
//!
//! A pending cancellation is a record beside the event's state, which it does not change. So revoking has nothing to
//! restore, and whatever fell due meanwhile, such as the start or the end of the sale, is in force afterwards.
//!
//! While one is pending, a published event reads as paused. No place is held, offered, exchanged or returned, no
//! payment begins, and the waiting room admits nobody. Everything else goes on: holds expire, and tickets are valid.
//!
//! Invariants:
//! - `State::apply` carries out due cancellations before anything else. Only commands advance the clock, so no command
//!   or reader finds one that is overdue.
//! - `Indexes::cancellations` lists every pending cancellation by its deadline.
//! - An event with a pending cancellation is neither cancelled, cold nor archived.
//!
//! The code handles these failures:
//! - A payment is under way: it ends as usual (P6), and is refunded with all others if the event is cancelled.
//! - The revocation arrives after the deadline, before the leader's `Tend`: its own stamp makes the cancellation due.
//! - The leader changes, or all nodes are down at the deadline: the next command of the shard cancels the event.
//! - A duplicate of the request arrives after the revocation, or the reverse: it gets its first answer (`requests.rs`).
//! - The request is repeated without its key: the deadline stays.
//! - The request is repeated with its key, but without the grace period: it is refused, and does not cancel at once.
//! - A consumer that knows no grace periods follows the feed: it finds only `EventChanged`, and the command
//!   `cancel-event` at the end.

use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{RequestKey, UserId};
use rowlock_types::{Answer, CommandKind, EventState, PendingCancellation, Refusal, Reply};

use super::context::Context;
use super::event::Event;
use crate::record_key::RecordKey;
use crate::request::{refuse, require};

/// A pending cancellation, and the request that scheduled it.
// The order of the fields is the stored format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, bincode::Encode, bincode::Decode)]
pub struct GracePeriod {
    pub user: UserId,
    pub key: RequestKey,
    pub began_ms: u64,
    /// Always later than the replicated clock.
    pub deadline_ms: u64,
}

impl GracePeriod {
    pub(crate) const fn view(&self) -> PendingCancellation {
        PendingCancellation::new(self.user, self.began_ms, self.deadline_ms)
    }
}

impl Event {
    /// Refuses a sale, exchange or return during a grace period. Buyers read the refusal, so it gives no reason.
    pub(crate) fn check_no_grace_period(&self) -> Result<(), Refusal> {
        require(self.grace_period.is_none(), ErrorCode::SalePaused)
    }

    /// Refuses to start the sale during a grace period.
    pub(crate) fn check_sale_may_start(&self) -> Result<(), Refusal> {
        if self.grace_period.is_none() {
            return Ok(());
        }
        let detail = "the event is about to be cancelled: take the cancellation back first";
        Err(Refusal { detail: detail.to_owned(), ..Refusal::of(ErrorCode::EventStateConflict) })
    }
}

impl Context<'_> {
    pub(crate) fn schedule_cancellation(&mut self, grace_ms: u64) -> Answer {
        if self.event.state == EventState::Cancelled {
            return Ok(Reply::Done);
        }
        if let Some(GracePeriod { began_ms, deadline_ms, .. }) = self.event.grace_period {
            if deadline_ms == began_ms.saturating_add(grace_ms) {
                return Ok(Reply::Done);
            }
            return Err(Refusal {
                limit: deadline_ms,
                ..Refusal::of(ErrorCode::CancellationPending)
            });
        }
        let (user, key) = (self.outbox.principal, self.outbox.key);
        let began_ms = self.outbox.clock.now_ms;
        let deadline_ms = began_ms.saturating_add(grace_ms);
        self.event.grace_period = Some(GracePeriod { user, key, began_ms, deadline_ms });
        self.index_grace_period();
        self.outbox.touch(RecordKey::GracePeriod(self.event.no()));
        // A restart does not read archived events, so it would miss the deadline.
        self.leave_archive();
        self.event_changed();
        Ok(Reply::Done)
    }

    pub(crate) fn revoke_cancellation(&mut self) -> Answer {
        if self.event.state == EventState::Cancelled {
            return refuse(ErrorCode::CancellationFinal);
        }
        if self.end_grace_period().is_some() {
            self.event_changed();
        }
        Ok(Reply::Done)
    }

    /// Cancels the event without a grace period, or cuts its grace period short.
    pub(crate) fn cancel_at_once(&mut self) -> Answer {
        let (user, key) = (self.outbox.principal, self.outbox.key);
        let is_reused = |it: GracePeriod| key != RequestKey(0) && (it.user, it.key) == (user, key);
        if self.event.grace_period.is_some_and(is_reused) {
            return refuse(ErrorCode::IdempotencyKeyReused);
        }
        self.end_grace_period();
        self.cancel_event();
        Ok(Reply::Done)
    }

    /// Cancels the event at its deadline. The feed attributes this to the user who asked for it, and to the command
    /// `cancel-event`, by which watchers recognise a cancellation.
    pub(crate) fn cancel_at_deadline(&mut self) {
        let ended = self.end_grace_period().expect("an indexed cancellation is pending");
        let command = CommandKind::CancelEvent { event: self.event.id }.code();
        let current = self.outbox.replace_origin((ended.user, RequestKey(0), command));
        self.cancel_event();
        self.outbox.replace_origin(current);
    }

    /// Adds the event to `Indexes::cancellations`, if its cancellation is pending.
    pub(crate) fn index_grace_period(&mut self) {
        let entry = self.event.grace_period.map(|it| (it.deadline_ms, self.event.id));
        self.indexes.cancellations.extend(entry);
    }

    fn end_grace_period(&mut self) -> Option<GracePeriod> {
        let ended = self.event.grace_period.take()?;
        self.indexes.cancellations.remove(&(ended.deadline_ms, self.event.id));
        self.outbox.touch(RecordKey::GracePeriod(self.event.no()));
        Some(ended)
    }
}

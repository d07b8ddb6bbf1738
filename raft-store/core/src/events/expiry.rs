//! The end of holds.
//!
//! P5: expiry reads the replicated clock, never a node's. The sweeper that proposes `ExpireDue` only
//! bounds how long dead holds stay in the records; a command that touches their seats does not wait
//! for it.
//!
//! Ten thousand holds that end together must not stall a shard, so one log entry retires a bounded number,
//! whatever its commands are. What a command touches comes on top of that: the seats that it names, and what
//! its user holds. If a command could only be granted once more are retired, nothing is decided: it is
//! refused as *overloaded*, which is not remembered, and the same request is good a moment later.

use rowlock_proto::BookingState;
use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{EventId, UserId};
use rowlock_types::{Answer, ChangeKind, EXPIRE_MAX, Refusal, Reply};

use super::deadlines::Deadline;
use crate::State;
use crate::fault_injection::{RuleBug, injected};

/// Due holds that one entry retires: about as many as it has commands, so that each of them finds places.
pub const RETIRED_PER_ENTRY_MAX: u32 = 2 * EXPIRE_MAX;
/// Due holds that one entry looks at to find those of its users.
const LOOKED_AT_PER_ENTRY_MAX: u32 = 500 * EXPIRE_MAX;

/// Due holds handled so far by the entry being applied. An entry is the same on all replicas, and so is this.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Spent {
    retired: u32,
    looked_at: u32,
}

/// Refusal while too many holds that ended together are still to be retired.
fn too_many_due() -> Refusal {
    let detail = "many holds ended at the same time; try again in a moment".to_owned();
    Refusal { detail, ..Refusal::of(ErrorCode::Overloaded) }
}

/// True if the reason may be gone once due holds are retired: they keep places, tickets, and uses of codes.
const fn may_pass(code: ErrorCode) -> bool {
    matches!(
        code,
        ErrorCode::NotEnoughSeats
            | ErrorCode::NotTogether
            | ErrorCode::QuotaKept
            | ErrorCode::ChannelFull
            | ErrorCode::AccessCodeUsedUp
            | ErrorCode::PromotionUsedUp
            | ErrorCode::CapacityReached
            | ErrorCode::CapacityInUse
    )
}

impl State {
    /// The holds that are due, oldest deadline first.
    pub(crate) fn due(&self) -> impl Iterator<Item = Deadline> {
        self.deadlines.iter().take_while(|deadline| {
            deadline.at_ms <= self.log.clock_ms || injected(RuleBug::DueUnchecked)
        })
    }

    /// Returns true if any hold of the shard is due: most commands ask this first, and need not look further.
    pub(crate) fn is_any_due(&self) -> bool {
        self.deadlines.first_ms().is_some_and(|first_ms| first_ms <= self.log.clock_ms)
    }

    /// Returns the due holds of one event: those of other events cost nothing here.
    pub(crate) fn due_of(&self, event: EventId) -> impl Iterator<Item = Deadline> {
        self.deadlines.of(event).take_while(|deadline| deadline.at_ms <= self.log.clock_ms)
    }

    pub(crate) fn expire_due(&mut self, max: u32) -> Answer {
        let retired = self.retire_due(max.min(EXPIRE_MAX));
        let more = self.due().next().is_some();
        Ok(Reply::Expired { retired, more })
    }

    /// Due holds that this entry may still retire.
    pub(crate) const fn may_retire(&self) -> u32 {
        RETIRED_PER_ENTRY_MAX.saturating_sub(self.log.spent.retired)
    }

    /// Retires the oldest due holds, at most `max`, and returns how many.
    fn retire_due(&mut self, max: u32) -> u32 {
        let max = usize::try_from(max.min(self.may_retire())).unwrap_or(usize::MAX);
        let due: Vec<Deadline> = self.due().take(max).collect();
        self.retire(due)
    }

    /// Retires the oldest due holds of one event, at most `max`, and returns how many.
    pub(crate) fn retire_due_of(&mut self, event: EventId, max: u32) -> u32 {
        self.retire_first_of(event, max.min(self.may_retire()))
    }

    /// Retires some due holds of this event only: a command must not pay for those of other events. Returns false if
    /// none was due, or if the entry has reached its limit.
    pub(crate) fn retire_some_due(&mut self, event: EventId) -> bool {
        self.retire_due_of(event, EXPIRE_MAX) > 0
    }

    /// Does the same for somebody who has paid, even past the entry's limit: no money may be sent back while places
    /// are in fact free. Returns false if none was due.
    pub(crate) fn retire_some_for_payment(&mut self, event: EventId) -> bool {
        self.retire_first_of(event, EXPIRE_MAX) > 0
    }

    /// Retires this hold. Returns false if it is not due.
    pub(crate) fn retire_if_due(&mut self, deadline: Deadline) -> bool {
        deadline.at_ms <= self.log.clock_ms && self.retire(vec![deadline]) > 0
    }

    fn retire_first_of(&mut self, event: EventId, max: u32) -> u32 {
        let max = usize::try_from(max).unwrap_or(usize::MAX);
        let due: Vec<Deadline> = self.due_of(event).take(max).collect();
        self.retire(due)
    }

    /// Retires the due holds of one user in one event. Refuses if the entry has looked at too many others to find
    /// them.
    pub(crate) fn retire_due_of_user(&mut self, id: EventId, user: UserId) -> Result<(), Refusal> {
        let Some(event) = self.events.get(&id) else { return Ok(()) };
        if event.per_user.get(user).is_none_or(|counts| counts.held == 0) {
            return Ok(());
        }
        let left = LOOKED_AT_PER_ENTRY_MAX.saturating_sub(self.log.spent.looked_at);
        let mut looked_at = 0;
        let mut own = Vec::new();
        for (deadline, number) in self.due_of(id).zip(1..=left) {
            looked_at = number;
            if event.booking(deadline.seq).is_some_and(|held| held.user == user) {
                own.push(deadline.seq);
            }
        }
        self.log.spent.looked_at += looked_at;
        for seq in own {
            self.end_hold_alone(id, seq, BookingState::Expired);
        }
        if looked_at == left { Err(too_many_due()) } else { Ok(()) }
    }

    /// Refuses if holds of the event are still due, after all were retired that may be.
    pub(crate) fn judge_retired(&self, event: EventId) -> Result<(), Refusal> {
        if self.due_of(event).next().is_some() { Err(too_many_due()) } else { Ok(()) }
    }

    /// Returns the refusal, after as many due holds were retired as allowed. If more are due and may be the reason,
    /// the refusal is that too many are due.
    pub(crate) fn unless_more_is_due(&self, event: EventId, refusal: Refusal) -> Refusal {
        let retired = if may_pass(refusal.code) { self.judge_retired(event) } else { Ok(()) };
        retired.err().unwrap_or(refusal)
    }

    fn retire(&mut self, due: Vec<Deadline>) -> u32 {
        self.by_itself(|state| {
            let end =
                |Deadline { event, seq, .. }| state.end_hold(event, seq, BookingState::Expired);
            let holds: Vec<_> = due.into_iter().filter_map(end).collect();
            let retired = u32::try_from(holds.len()).unwrap_or(u32::MAX);
            state.log.spent.retired = state.log.spent.retired.saturating_add(retired);
            if retired > 0 {
                state.log.note(ChangeKind::HoldsExpired { holds });
            }
            retired
        })
    }
}

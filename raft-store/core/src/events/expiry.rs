//! Expiry of holds. To *retire* a due hold is to mark it as expired and free its places.
//!
//! P5: expiry reads the replicated clock, never a node's clock. The sweeper that proposes `ExpireDue` only limits how
//! long expired holds stay in the records. A command that needs their seats retires them itself.
//!
//! Ten thousand holds that expire together must not stall a shard, so one log entry retires a bounded number. In
//! addition, a command retires the holds on the seats that it names, and those of its user. If a command could only
//! succeed after more are retired, it is refused as *overloaded*. That refusal is not remembered, so a retry can
//! succeed.

use rowlock_proto::BookingState;
use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::UserId;
use rowlock_types::{ChangeKind, EXPIRE_MAX, Refusal, SeatsReturned};

use super::context::Context;
use super::deadlines::Deadline;
use crate::outbox::Outbox;
use crate::seats::booking::Places;

/// Most due holds that one log entry retires. An entry has at most about this many commands, so each command can retire
/// a hold to find places.
pub const RETIRED_PER_ENTRY_MAX: u32 = 2 * EXPIRE_MAX;
/// Most due holds that one log entry scans when it searches for the holds of particular users.
const SCANNED_PER_ENTRY_MAX: u32 = 500 * EXPIRE_MAX;

/// Returns the refusal that is given while a backlog of expired holds is still being retired.
fn too_many_due() -> Refusal {
    let detail = "many holds ended at the same time; try again in a moment".to_owned();
    Refusal { detail, ..Refusal::of(ErrorCode::Overloaded) }
}

/// Returns true if due holds can cause this refusal: they still occupy places, capacities and uses of codes.
const fn may_be_caused_by_due_holds(code: ErrorCode) -> bool {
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

impl Context<'_> {
    /// Returns true if any hold in the shard is due. This cheap check lets most commands skip the search for due holds.
    pub(crate) fn is_any_due(&self) -> bool {
        self.indexes
            .deadlines
            .first_ms()
            .is_some_and(|first_ms| first_ms <= self.outbox.clock.now_ms)
    }

    /// Returns the due holds of this event, without scanning those of other events.
    pub(crate) fn due_holds(&self) -> impl Iterator<Item = Deadline> {
        self.event.due_holds(self.outbox.clock.now_ms)
    }

    /// Retires the oldest due holds of one event, at most `max`, and returns how many.
    pub(crate) fn retire_due_within_budget(&mut self, max: u32) -> u32 {
        self.retire_oldest_due(max.min(self.outbox.retire_budget()))
    }

    /// Retires a batch of this event's due holds. Other events are left alone, so that they don't slow the command
    /// down. Returns false if no hold was due, or if the log entry has reached its limit.
    pub(crate) fn retire_some_due(&mut self) -> bool {
        self.retire_due_within_budget(EXPIRE_MAX) > 0
    }

    /// Retires some due holds for a late payment, even beyond the entry's limit: a payment must not be refunded while
    /// its places are in fact free. Returns false if none was due.
    pub(crate) fn retire_some_for_payment(&mut self) -> bool {
        self.retire_oldest_due(EXPIRE_MAX) > 0
    }

    /// Retires this hold. Returns false if it is not due.
    pub(crate) fn retire_if_due(&mut self, deadline: Deadline) -> bool {
        deadline.at_ms <= self.outbox.clock.now_ms && self.retire(&[deadline]) > 0
    }

    fn retire_oldest_due(&mut self, max: u32) -> u32 {
        let max = usize::try_from(max).unwrap_or(usize::MAX);
        let due: Vec<Deadline> = self.due_holds().take(max).collect();
        self.retire(&due)
    }

    /// Retires one user's due holds in this event. Refuses as overloaded if the log entry reaches its scan limit first.
    pub(crate) fn retire_due_of_user(&mut self, user: UserId) -> Result<(), Refusal> {
        if self.event.per_user.get(user).is_none_or(|counts| counts.held == 0) {
            return Ok(());
        }

        let scan_budget = SCANNED_PER_ENTRY_MAX.saturating_sub(self.outbox.spent.scanned);
        let mut scanned = 0;
        let mut own = Vec::new();
        for (deadline, number) in self.due_holds().zip(1..=scan_budget) {
            scanned = number;
            if self.event.booking(deadline.seq).is_some_and(|held| held.user == user) {
                own.push(deadline.seq);
            }
        }
        self.outbox.spent.scanned += scanned;

        for seq in own {
            self.end_single_hold(seq, BookingState::Expired);
        }
        if scanned == scan_budget { Err(too_many_due()) } else { Ok(()) }
    }

    /// Refuses as overloaded if the event still has due holds.
    pub(crate) fn check_no_due_holds(&self) -> Result<(), Refusal> {
        if self.due_holds().next().is_some() { Err(too_many_due()) } else { Ok(()) }
    }

    /// Returns `refusal`, or *overloaded* if due holds that are not retired yet may have caused it.
    pub(crate) fn overloaded_if_holds_due(&self, refusal: Refusal) -> Refusal {
        let retired = if may_be_caused_by_due_holds(refusal.code) {
            self.check_no_due_holds()
        } else {
            Ok(())
        };
        retired.err().unwrap_or(refusal)
    }

    fn retire(&mut self, due: &[Deadline]) -> u32 {
        let holds = self.expire(due);
        self.outbox.note_expired(holds)
    }

    /// Ends due holds of the event. The caller passes the result to [`Outbox::note_expired`].
    pub(crate) fn expire(&mut self, due: &[Deadline]) -> Vec<SeatsReturned> {
        self.as_system(|context| {
            due.iter()
                .filter_map(|deadline| context.end_hold(deadline.seq, BookingState::Expired))
                .collect()
        })
    }

    /// Ends a `Held` booking and gives its seats back.
    pub(crate) fn end_hold(&mut self, seq: u32, into: BookingState) -> Option<SeatsReturned> {
        let booking =
            self.event.booking(seq).filter(|booking| booking.state() == BookingState::Held)?;
        let event = self.event.id;
        let booking = booking.id;

        let (Places { seats, areas, .. }, _) = self.transition(seq, into);
        if !areas.is_empty() {
            self.outbox.note(ChangeKind::PlacesChanged { event, booking, areas, state: into });
        }

        self.offer_closed(seq);
        self.schedule_cleanup(seq);
        self.mark_waitlist_dirty();
        Some(SeatsReturned { event, booking, seats, state: into })
    }

    /// Ends one hold, and adds a change to the feed. An expiry is attributed to the system, not to the current request.
    pub(crate) fn end_single_hold(&mut self, seq: u32, into: BookingState) {
        let end = |context: &mut Self| {
            if let Some(returned) = context.end_hold(seq, into) {
                context.outbox.note(ChangeKind::SeatsReturned(returned));
            }
        };
        if into == BookingState::Expired { self.as_system(end) } else { end(self) }
    }

    /// Retires the due holds that own any of `seats`.
    pub(crate) fn retire_due_owners(&mut self, seats: &[u32]) {
        if !self.is_any_due() {
            return;
        }

        let mut due: Vec<u32> = seats
            .iter()
            .filter_map(|&seat| self.event.owner(seat).filter(|&owner| owner != 0))
            .filter(|&owner| {
                self.event.booking(owner).is_some_and(|booking| booking.is_due(self.outbox.clock))
            })
            .collect();
        due.sort_unstable();
        due.dedup();

        for seq in due {
            self.end_single_hold(seq, BookingState::Expired);
        }
    }
}

impl Outbox {
    /// Returns the number of due holds that this entry may still retire.
    pub(crate) const fn retire_budget(&self) -> u32 {
        RETIRED_PER_ENTRY_MAX.saturating_sub(self.spent.retired)
    }

    /// Records the retired holds in one change, which is attributed to the system. Returns the number of holds.
    pub(crate) fn note_expired(&mut self, holds: Vec<SeatsReturned>) -> u32 {
        let retired = u32::try_from(holds.len()).unwrap_or(u32::MAX);
        self.spent.retired = self.spent.retired.saturating_add(retired);
        if retired > 0 {
            let request = self.act_as_system();
            self.note(ChangeKind::HoldsExpired { holds });
            self.restore_request(request);
        }
        retired
    }
}

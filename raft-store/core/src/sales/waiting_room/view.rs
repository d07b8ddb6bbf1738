//! Waiting rooms as readers see them. An expired pass reads as ended, even before a `Step` command ends it.

use rowlock_proto::ids::{EventId, UserId};
use rowlock_types::waiting_room::{Phase, QueuePlace, Standing};

use crate::events::waiting_room;
use crate::events::waiting_room::{MINUTE_MS, WaitingRoom};

impl WaitingRoom {
    /// Returns true if the entry is still waiting: its user has neither left nor been admitted.
    pub(crate) fn is_waiting(&self, entry: u32) -> bool {
        let passed = || {
            let position = self.position(entry).filter(|_| self.phase == Phase::Admitting);
            position.is_some_and(|position| position < self.counters.head)
        };
        !self.has_left(entry) && !passed()
    }

    pub(crate) fn phase_at(&self, now_ms: u64) -> Phase {
        match self.phase {
            Phase::Entering if now_ms < self.rules.opens_ms => Phase::Entering,
            Phase::Entering if self.entries.is_empty() => Phase::Admitting,
            Phase::Entering => Phase::Drawing,
            Phase::Drawing | Phase::Admitting | Phase::Closed => self.phase,
        }
    }

    /// Returns how many shoppers have passes that have not expired.
    pub(crate) fn count_shoppers(&self, now_ms: u64, grace_ms: u64) -> u32 {
        let over = self.ends.iter();
        let over = over.take_while(|(until_ms, _)| until_ms.saturating_add(grace_ms) <= now_ms);
        waiting_room::count(self.passes.len() - over.count())
    }

    /// Estimates the wait from the admission rate and from the turnover of passes, whichever is slower.
    fn estimate_wait_ms(&self, ahead: u32) -> Option<u64> {
        let admission = self.rules.admission;
        if admission.paused {
            return None;
        }
        let before = u64::from(ahead) + 1;
        let by_rate = before * MINUTE_MS / u64::from(admission.rate_per_minute.max(1));
        let turns = u64::from(ahead) / u64::from(admission.shopping_max.max(1));
        let by_turns = turns * admission.pass_ms;
        Some(match (admission.rate_per_minute, admission.shopping_max) {
            (0, _) => by_turns,
            (_, 0) => by_rate,
            _ => by_rate.max(by_turns),
        })
    }

    /// Returns true if a `Step` command would change the waiting room.
    pub(crate) fn is_step_due(&self, now_ms: u64, grace_ms: u64, may_admit: bool) -> bool {
        let over = self.ends.first();
        if over.is_some_and(|(until_ms, _)| until_ms.saturating_add(grace_ms) <= now_ms) {
            return true;
        }
        match self.phase {
            Phase::Entering => now_ms >= self.rules.opens_ms,
            Phase::Drawing => self.drawn.seed.is_some() || now_ms >= self.rules.reveal_by_ms,
            Phase::Admitting => {
                may_admit && self.waiting > 0 && self.count_admissible(self.credit_at(now_ms)) > 0
            }
            Phase::Closed => false,
        }
    }

    pub(crate) fn position_view(
        &self,
        event: EventId,
        user: UserId,
        now_ms: u64,
        grace_ms: u64,
    ) -> Option<QueuePlace> {
        let entry = self.by_user.get(&user)?.entry;
        let mut view = QueuePlace {
            event,
            user,
            entry,
            standing: Standing::InDraw,
            position: 0,
            ahead: 0,
            wait_ms: None,
            admitted_until_ms: 0,
        };
        let pass = self.pass_of(entry).map(|(_, pass)| pass);
        let pass = pass.filter(|pass| pass.until_ms.saturating_add(grace_ms) > now_ms);
        if let Some(pass) = pass {
            view.standing = Standing::Admitted;
            view.admitted_until_ms = pass.until_ms;
        } else if self.has_left(entry) {
            view.standing = Standing::Left;
        } else if !self.is_waiting(entry) {
            view.standing = Standing::Over;
        } else if self.phase == Phase::Admitting {
            view.standing = Standing::Waiting;
            view.ahead = self.count_ahead(self.position(entry)?);
            view.position = view.ahead + 1;
            view.wait_ms = self.estimate_wait_ms(view.ahead);
        }
        Some(view)
    }
}

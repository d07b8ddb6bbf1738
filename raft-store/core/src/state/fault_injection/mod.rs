//! Faults that hit a whole state. Only tests ask for them.

use super::State;
use crate::events::deadlines::Deadline;

impl State {
    /// Restarts the full time of every hold.
    pub fn renew_holds(&mut self) {
        let (clock, held) = (self.outbox.clock, self.indexes.deadlines.iter().collect::<Vec<_>>());
        for deadline in held {
            let Some(mut context) = self.context(deadline.event) else { continue };
            let Some(booking) = context.event.booking(deadline.seq) else { continue };
            let whole_ms = booking.expires_ms.saturating_sub(booking.created_ms);
            let expires_ms = clock.now_ms.saturating_add(whole_ms);
            context.indexes.deadlines.remove(&deadline);
            context
                .indexes
                .deadlines
                .insert(Deadline { at_ms: clock.due_at(expires_ms), ..deadline });
            context.change_booking(deadline.seq, |booking| booking.expires_ms = expires_ms);
        }
    }

    /// Clears the index of request keys, so that no granted request is found.
    pub fn forget_keys(&mut self) {
        self.events.values_mut().for_each(|event| event.by_key.clear());
    }
}

//! Injected bugs that need the whole [`State`]. `crate::fault_injection` selects the bug, and lists all hooks.
//!
//! Each bug is one function that wraps a command: it changes the command or the state, runs the rule, and then
//! restores or corrupts the state. The rules themselves know nothing of it.

mod commands;

use super::State;
use crate::events::context::Context;

impl State {
    /// Restarts the full time of every hold, for `Bug::HoldsRenewed`.
    pub fn renew_holds(&mut self) {
        let now_ms = self.outbox.clock.now_ms;
        for deadline in self.due_holds(u64::MAX).collect::<Vec<_>>() {
            let Some(mut context) = self.context(deadline.event) else { continue };
            let Some(booking) = context.event.booking(deadline.seq) else { continue };
            let ttl_ms = booking.expires_ms.saturating_sub(booking.created_ms);
            set_expiry(&mut context, deadline.seq, now_ms.saturating_add(ttl_ms));
        }
    }

    /// Clears the index of idempotency keys, for `Bug::SnapshotKeysLost`.
    pub fn forget_keys(&mut self) {
        for id in self.events.ids() {
            if let Some(event) = self.events.get_mut(&id) {
                event.by_key.clear();
            }
        }
    }
}

/// Moves the end of a hold, and its deadline.
fn set_expiry(context: &mut Context<'_>, seq: u32, expires_ms: u64) {
    let Some(booking) = context.event.booking(seq) else { return };
    let mut deadline = context.deadline_of(booking);
    context.remove_deadline(deadline);
    deadline.at_ms = context.outbox.clock.due_at(expires_ms);
    context.add_deadline(deadline);
    context.change_booking(seq, |booking| booking.expires_ms = expires_ms);
}

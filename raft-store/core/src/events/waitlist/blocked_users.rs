//! Temporary blocking of waitlist entries whose users are at a limit because of unpaid holds.
//!
//! Whether a user is blocked depends on their counts and on the limits, so code that changes either must call this
//! module. Only users with unpaid holds can be blocked, so only they are rechecked when the limits change.

use rowlock_proto::ids::UserId;

use super::WaiterStatus;
use crate::events::event::Event;

impl Event {
    /// Returns true if `places` more places would exceed the user's limits only because of their unpaid holds. Users
    /// who are over a limit for another reason are not blocked: they are passed over when their turn comes.
    pub(crate) fn is_user_blocked(&self, user: UserId, places: u32) -> bool {
        let counts = self.per_user.get(user).unwrap_or_default();
        let over = |max: u32, owned: u32| max != 0 && owned.saturating_add(places) > max;
        let seats_max = self.spec.max_seats_per_user;
        let held_max = self.terms.as_deref().map_or(0, |terms| terms.limits.held_places_max);
        (over(seats_max, counts.seats) || over(held_max, counts.held))
            && !over(seats_max, counts.seats - counts.held)
            && self.check_waitlist_limits(user, places).is_ok()
    }

    /// Updates whether `user` is blocked, after their counts changed. Returns true if they are waiting and were just
    /// unblocked.
    pub(crate) fn refresh_blocked_user(&mut self, user: UserId) -> bool {
        let waiting = self.waitlist.as_deref().and_then(|list| list.waiting_entry_of(user));
        let Some((entry, waiter)) = waiting else { return false };
        let blocked = self.is_user_blocked(user, waiter.wish.quantity);
        let holds = self.has_unpaid_holds(user);
        self.waitlist.as_deref_mut().is_some_and(|list| list.set_blocked(entry, holds, blocked))
    }

    pub(crate) fn has_unpaid_holds(&self, user: UserId) -> bool {
        self.per_user.get(user).is_some_and(|counts| counts.held > 0)
    }

    /// Updates who is blocked after the limits have changed.
    pub(crate) fn refresh_blocked_users(&mut self) {
        let Some(list) = self.waitlist.as_deref() else { return };
        let holders = list.holders.iter().filter_map(|&entry| Some(list.entry(entry)?.user));
        for user in holders.collect::<Vec<_>>() {
            self.refresh_blocked_user(user);
        }
    }

    /// Computes who is blocked, after the waitlist was loaded.
    pub(crate) fn rebuild_blocked_users(&mut self) {
        let Some(list) = self.waitlist.as_deref() else { return };
        let waiting = list.entries.iter().filter(|waiter| waiter.status == WaiterStatus::Waiting);
        let holders = waiting.map(|waiter| waiter.user).filter(|&user| self.has_unpaid_holds(user));
        for user in holders.collect::<Vec<_>>() {
            self.refresh_blocked_user(user);
        }
    }
}

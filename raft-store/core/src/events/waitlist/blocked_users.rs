//! Blocking of waiting users for the time being, because of what they hold and have not paid for.
//!
//! Blocking follows from the users' counts and the limits, so code that changes either must update it here. Only users
//! who hold something can be blocked, so after a change of the limits only waiting users with holds are checked.

use rowlock_proto::ids::UserId;

use super::WaiterStatus;
use crate::events::event::Event;

impl Event {
    /// Returns true if `user` may not have so many places more now, but might if they held none. Users who may not
    /// have them for another reason get their turn, and are told.
    pub(crate) fn is_user_blocked(&self, user: UserId, places: u32) -> bool {
        let counts = self.per_user.get(user).unwrap_or_default();
        let over = |max: u32, owned: u32| max != 0 && owned.saturating_add(places) > max;
        let seats_max = self.spec.max_seats_per_user;
        let held_max = self.terms.as_deref().map_or(0, |terms| terms.limits.held_places_max);
        (over(seats_max, counts.seats) || over(held_max, counts.held))
            && !over(seats_max, counts.seats - counts.held)
            && self.check_waiting(user, places).is_ok()
    }

    /// Updates whether `user` is blocked, after a change of what they have or hold. True: they wait, and are blocked no
    /// more.
    pub(crate) fn refresh_blocked_user(&mut self, user: UserId) -> bool {
        let waiting = self.waitlist.as_deref().and_then(|list| list.waiting_of(user));
        let Some((entry, waiter)) = waiting else { return false };
        let blocked = self.is_user_blocked(user, waiter.wish.quantity);
        let holds = self.holds_unpaid(user);
        self.waitlist.as_deref_mut().is_some_and(|list| list.set_blocked(entry, holds, blocked))
    }

    pub(crate) fn holds_unpaid(&self, user: UserId) -> bool {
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
        let holders = waiting.map(|waiter| waiter.user).filter(|&user| self.holds_unpaid(user));
        for user in holders.collect::<Vec<_>>() {
            self.refresh_blocked_user(user);
        }
    }
}

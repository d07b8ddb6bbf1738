//! Users who wait for places of an event, and users who were served.
//!
//! Trusts: that the event has no areas, and that each wish is for a number of seats anywhere. So a wish fits if enough
//! seats are free.

use std::collections::BTreeMap;

use rowlock_proto::{BookingId, UserId};
use rowlock_types::{Change, ChangeKind, WaitlistChange};

#[derive(Debug, Default)]
pub(super) struct Waitlist {
    /// User and seats, by entry.
    waiting: BTreeMap<u32, (UserId, usize)>,
}

impl Waitlist {
    /// Checks a hold that was made while `free` seats were free. It is an offer if the next change says so.
    pub(super) fn held(
        &self,
        booking: BookingId,
        free: usize,
        next: Option<&Change>,
        tell: &mut impl FnMut(String),
    ) {
        let offered =
            match next.map(|next| &next.kind) {
                Some(ChangeKind::Waitlist(WaitlistChange::Offered {
                    booking: of, entry, ..
                })) if *of == booking => Some(*entry),
                _ => None,
            };
        let before = self.waiting.range(..offered.unwrap_or(u32::MAX));
        if let Some((entry, (_, count))) = before.into_iter().find(|(_, (_, count))| *count <= free)
        {
            let who =
                offered.map_or_else(|| "a buyer".to_owned(), |entry| format!("entry {entry}"));
            tell(format!(
                "{who} is served before entry {entry}, which wants {count} of {free} free seats"
            ));
        }
    }

    pub(super) fn enter(&mut self, change: &WaitlistChange, tell: &mut impl FnMut(String)) {
        match change {
            WaitlistChange::RulesSet { .. } => {}
            WaitlistChange::Joined { user, entry, wish, .. } => {
                if let Some((other, _)) = self.waiting.iter().find(|(_, (who, _))| who == user) {
                    tell(format!("user {user} waits as entry {other} and as entry {entry}"));
                }
                self.waiting.insert(*entry, (*user, wish.quantity as usize));
            }
            WaitlistChange::Left { user, entry, .. }
            | WaitlistChange::Offered { user, entry, .. } => {
                let waited = self.waiting.remove(entry);
                if waited.is_none_or(|(who, _)| who != *user) {
                    tell(format!("entry {entry} of {user} ended, but the waitlist had {waited:?}"));
                }
            }
            WaitlistChange::PassedOver { user, entry, .. } => {
                self.waiting.remove(entry);
                tell(format!("entry {entry} of {user} is passed over without a reason"));
            }
        }
    }

    /// Checks the end of the feed: nobody may still wait for seats if `free` seats are enough.
    pub(super) fn end(&self, free: usize, tell: &mut impl FnMut(String)) {
        for (entry, (_, count)) in self.waiting.iter().filter(|(_, (_, count))| *count <= free) {
            tell(format!("entry {entry} still waits for {count} seats although {free} are free"));
        }
    }
}

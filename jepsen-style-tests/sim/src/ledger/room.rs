//! Users who wait and shop at an event with a waiting room (P8).

use std::collections::{BTreeMap, BTreeSet};

use rowlock_proto::UserId;
use rowlock_types::QueueChange;
use rowlock_types::waiting_room::Admission;

const MINUTE_MS: u64 = 60_000;
/// Unused admissions can be made up for within this time.
const BURST_MS: u64 = 5_000;

#[derive(Debug, Default)]
pub(super) struct Room {
    /// `None`: everybody may buy.
    admission: Option<Admission>,
    /// By entry.
    waiting: BTreeMap<u32, UserId>,
    shopping: BTreeSet<(UserId, u32)>,
    /// Entries below this number are drawn, and come before all others.
    drawn: u32,
    /// Times of admissions, and the number of users admitted.
    admitted: Vec<(u64, u64)>,
}

impl Room {
    /// Checks that a user who holds places of the event was admitted.
    pub(super) fn held(&self, user: UserId, tell: &mut impl FnMut(String)) {
        let shops = self.shopping.iter().any(|(who, _)| *who == user);
        if self.admission.is_some() && !shops {
            tell(format!("P8: user {user} holds seats without being admitted"));
        }
    }

    pub(super) fn enter(
        &mut self,
        change: &QueueChange,
        now_ms: u64,
        tell: &mut impl FnMut(String),
    ) {
        match change {
            QueueChange::Opened { rules } => self.admission = Some(rules.admission),
            QueueChange::AdmissionSet { admission } => self.admission = Some(*admission),
            QueueChange::Closed => *self = Self::default(),
            QueueChange::Joined { user, entry } => {
                let waits = self.waiting.iter().find(|(_, who)| *who == user).map(|(it, _)| *it);
                let shops = self.shopping.iter().find(|(who, _)| who == user).map(|(_, it)| *it);
                if let Some(other) = waits.or(shops) {
                    tell(format!("P8: user {user} has entry {other}, and gets entry {entry}"));
                }
                self.waiting.insert(*entry, *user);
            }
            QueueChange::Left { entry, .. } => drop(self.waiting.remove(entry)),
            QueueChange::EntriesClosed { entries } => self.drawn = *entries,
            QueueChange::PublicValueFixed { .. } | QueueChange::Drawn { .. } => {}
            QueueChange::Admitted { users, .. } => self.admit(users, now_ms, tell),
            QueueChange::PassesEnded { users, .. } => {
                self.shopping.retain(|pass| !users.contains(pass));
            }
        }
    }

    fn admit(&mut self, users: &[(UserId, u32)], now_ms: u64, tell: &mut impl FnMut(String)) {
        for &(user, entry) in users {
            if self.waiting.remove(&entry) != Some(user) {
                tell(format!("P8: entry {entry} of {user} is admitted but did not wait"));
            }
            // Behind the draw, first in is first out.
            let first = self.waiting.keys().next().copied().filter(|first| *first < entry);
            if let Some(first) = first.filter(|_| entry >= self.drawn) {
                tell(format!("P8: entry {entry} is admitted before entry {first}"));
            }
            self.shopping.insert((user, entry));
        }
        let Some(admission) = self.admission else { return };
        let (shopping, room) = (self.shopping.len(), admission.shopping_max as usize);
        if room > 0 && shopping > room {
            tell(format!("P8: {shopping} users are shopping; the limit is {room}"));
        }
        self.admitted.push((now_ms, users.len() as u64));
        let rate = u64::from(admission.rate_per_minute);
        let mut count = 0;
        for &(from_ms, more) in self.admitted.iter().rev().filter(|_| rate > 0) {
            count += more;
            let due = (rate * (now_ms.saturating_sub(from_ms) + BURST_MS)).max(MINUTE_MS);
            if count * MINUTE_MS > due + MINUTE_MS {
                let span_ms = now_ms.saturating_sub(from_ms);
                return tell(format!(
                    "P8: {count} users were admitted in {span_ms} ms, too many at {rate} a minute"
                ));
            }
        }
    }
}

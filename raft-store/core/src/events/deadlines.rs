//! Deadlines of holds, in order: of all events together, and of each event.
//!
//! Ten thousand holds of one event may be due at once, and that must not slow down reads of other events. So each event
//! has its own sorted set, and the shared set contains only each event's earliest deadline.
//!
//! Invariants: `first` contains the earliest deadline of each event that has one. No event has an empty set.
//! `first_watched` is the subset of `first` for watched events (those with a waitlist), so that their due holds are
//! found without scanning other events.

use std::collections::{BTreeMap, BTreeSet, btree_set};

use rowlock_proto::ids::EventId;

/// When a `Held` booking is due.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Deadline {
    pub at_ms: u64,
    pub event: EventId,
    pub seq: u32,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Deadlines {
    first: BTreeSet<(u64, EventId)>,
    of_event: BTreeMap<EventId, BTreeSet<(u64, u32)>>,
    watched: BTreeSet<EventId>,
    first_watched: BTreeSet<(u64, EventId)>,
    len: usize,
}

impl Deadlines {
    pub(crate) fn insert(&mut self, deadline: Deadline) {
        let Deadline { at_ms, event, seq } = deadline;
        let own = self.of_event.entry(event).or_default();
        let was = own.first().map(|&(at_ms, _)| at_ms);
        if !own.insert((at_ms, seq)) {
            return;
        }
        self.len += 1;
        if was.is_none_or(|was| at_ms < was) {
            self.change_first(event, was, Some(at_ms));
        }
    }

    fn change_first(&mut self, event: EventId, was: Option<u64>, now: Option<u64>) {
        let change = |first: &mut BTreeSet<(u64, EventId)>| {
            was.map(|was| first.remove(&(was, event)));
            first.extend(now.map(|now| (now, event)));
        };
        change(&mut self.first);
        if self.watched.contains(&event) {
            change(&mut self.first_watched);
        }
    }

    /// Adds the event to, or removes it from, the events that [`Self::first_watched`] considers.
    pub(crate) fn watch(&mut self, event: EventId, on: bool) {
        if on == self.watched.contains(&event) {
            return;
        }
        let first = self.of(event).next().map(|deadline| (deadline.at_ms, event));
        if on {
            self.watched.insert(event);
            self.first_watched.extend(first);
        } else {
            self.watched.remove(&event);
            first.map(|first| self.first_watched.remove(&first));
        }
    }

    pub(crate) fn is_watched(&self, event: EventId) -> bool {
        self.watched.contains(&event)
    }

    /// Returns the watched event with the earliest deadline, if that deadline is due at `now_ms`.
    pub(crate) fn first_watched(&self, now_ms: u64) -> Option<EventId> {
        let first = self.first_watched.first().copied();
        first.filter(|&(at_ms, _)| at_ms <= now_ms).map(|(_, event)| event)
    }

    pub(crate) fn remove(&mut self, deadline: &Deadline) {
        let &Deadline { at_ms, event, seq } = deadline;
        let Some(own) = self.of_event.get_mut(&event) else { return };
        if !own.remove(&(at_ms, seq)) {
            return;
        }
        self.len -= 1;
        let next = own.first().map(|&(at_ms, _)| at_ms);
        if next.is_none() {
            self.of_event.remove(&event);
        }
        if next.is_none_or(|next| next > at_ms) && self.first.contains(&(at_ms, event)) {
            self.change_first(event, Some(at_ms), next);
        }
    }

    pub(crate) const fn len(&self) -> usize {
        self.len
    }

    /// Returns the earliest deadline of all events.
    pub(crate) fn first_ms(&self) -> Option<u64> {
        self.first.first().map(|&(at_ms, _)| at_ms)
    }

    /// Returns the deadlines of one event, in order.
    pub(crate) fn of(&self, event: EventId) -> impl Iterator<Item = Deadline> {
        let own = self.of_event.get(&event).into_iter().flatten();
        own.map(move |&(at_ms, seq)| Deadline { at_ms, event, seq })
    }

    /// Returns the deadlines of one event that are due at `now_ms`, in order.
    pub(crate) fn due_of(&self, event: EventId, now_ms: u64) -> impl Iterator<Item = Deadline> {
        self.of(event).take_while(move |deadline| deadline.at_ms <= now_ms)
    }

    /// Returns all deadlines in order. Each event's set is read lazily, when the iterator reaches its first deadline.
    pub(crate) fn iter(&self) -> Iter<'_> {
        Iter { all: self, events: self.first.iter(), begun: BTreeMap::new() }
    }
}

impl FromIterator<Deadline> for Deadlines {
    fn from_iter<I: IntoIterator<Item = Deadline>>(deadlines: I) -> Self {
        let mut all = Self::default();
        for deadline in deadlines {
            all.insert(deadline);
        }
        all
    }
}

/// The deadlines of all events, merged.
#[derive(Debug)]
pub(crate) struct Iter<'a> {
    all: &'a Deadlines,
    /// Events of which no deadline was returned yet, the earliest first.
    events: btree_set::Iter<'a, (u64, EventId)>,
    /// For each event that the iterator has reached: its next deadline, and an iterator over its later deadlines.
    begun: BTreeMap<Deadline, btree_set::Iter<'a, (u64, u32)>>,
}

impl Iterator for Iter<'_> {
    type Item = Deadline;

    fn next(&mut self) -> Option<Deadline> {
        let begun = self.begun.first_key_value().map(|(next, _)| (next.at_ms, next.event));
        let fresh = self.events.clone().next().copied();
        if fresh.is_some_and(|fresh| begun.is_none_or(|begun| fresh < begun)) {
            self.events.next();
            let (_, event) = fresh?;
            let mut rest = self.all.of_event.get(&event)?.iter();
            let &(at_ms, seq) = rest.next()?;
            self.advance(event, rest);
            return Some(Deadline { at_ms, event, seq });
        }
        let (next, rest) = self.begun.pop_first()?;
        self.advance(next.event, rest);
        Some(next)
    }
}

impl<'a> Iter<'a> {
    fn advance(&mut self, event: EventId, mut rest: btree_set::Iter<'a, (u64, u32)>) {
        if let Some(&(at_ms, seq)) = rest.next() {
            self.begun.insert(Deadline { at_ms, event, seq }, rest);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Compares random insertions and removals with a plain sorted set.
    #[test]
    fn merged_order_matches_one_sorted_set() {
        let (mut all, mut plain) = (Deadlines::default(), BTreeSet::new());
        let mut dice = 7_u64;
        for _ in 0..4_000 {
            dice = rowlock_proto::shard::mix64(dice);
            let deadline = Deadline {
                at_ms: dice % 13,
                event: EventId(u128::from(dice >> 8 & 3)),
                seq: u32::try_from(dice >> 16 & 15).unwrap(),
            };
            if dice >> 32 & 3 == 0 {
                all.remove(&deadline);
                plain.remove(&deadline);
            } else if dice >> 40 & 1 == 0 || plain.len() < 40 {
                all.insert(deadline);
                plain.insert(deadline);
            } else {
                all.remove(&deadline);
                plain.remove(&deadline);
            }
            assert!(all.iter().eq(plain.iter().copied()));
            assert_eq!(all.len(), plain.len());
            assert_eq!(all.first_ms(), plain.first().map(|first| first.at_ms));
            for event in (0..4).map(EventId) {
                let own = plain.iter().copied().filter(|deadline| deadline.event == event);
                assert!(all.of(event).eq(own));
            }
        }
    }
}

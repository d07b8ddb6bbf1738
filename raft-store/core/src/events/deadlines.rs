//! Deadlines of holds, in order: of each event, and of all events together.
//!
//! Ten thousand holds of one event may be due at once, and that must not slow down reads of other events. So each event
//! has its own [`Deadlines`], and the shard's [`DeadlineIndex`] contains only each event's earliest deadline. A new hold
//! nearly always has its event's latest deadline: it is appended, and the index stays as it is.
//!
//! Invariants: `first` contains the earliest deadline of each event that has one. `first_watched` is the subset of
//! `first` for watched events (those with a waitlist), so that their due holds are found without scanning other events.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use rowlock_proto::ids::EventId;

/// A run is split when it reaches this length. It bounds the bytes that one insertion or removal moves within a run.
const RUN_MAX: usize = 128;

/// The time at which a `Held` booking is due.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Deadline {
    pub at_ms: u64,
    pub event: EventId,
    pub seq: u32,
}

/// A deadline within its event: the time, and the number of the booking.
type Entry = (u64, u32);

/// The deadlines of one event: a sorted queue. It is cut into short runs, because a payment or a release removes a
/// deadline from the middle, and a declined card puts one back.
#[derive(Clone, Debug, Default)]
pub(crate) struct Deadlines {
    /// No run is empty.
    earlier: VecDeque<Vec<Entry>>,
    /// The run that is appended to. It is empty only if there is no deadline.
    last: Vec<Entry>,
    /// A copy of the earliest time, so that an append reads no other run.
    first_ms: Option<u64>,
}

impl Deadlines {
    /// Returns the run in which an entry belongs, and its position. `last` comes after those of `earlier`.
    fn run_for(&mut self, entry: Entry) -> (usize, &mut Vec<Entry>) {
        let run_index =
            self.earlier.partition_point(|run| run.last().is_some_and(|&latest| latest < entry));
        (run_index, self.earlier.get_mut(run_index).unwrap_or(&mut self.last))
    }

    /// Returns false if the entry was there already.
    fn insert(&mut self, entry: Entry) -> bool {
        let (run_index, run) = if self.last.last().is_none_or(|&latest| latest < entry) {
            self.last.push(entry);
            (self.earlier.len(), &mut self.last)
        } else {
            let (run_index, run) = self.run_for(entry);
            let Err(position) = run.binary_search(&entry) else { return false };
            run.insert(position, entry);
            (run_index, run)
        };

        if run.len() >= RUN_MAX {
            let front = run.drain(..RUN_MAX / 2).collect();
            self.earlier.insert(run_index, front);
        }

        self.first_ms = Some(self.first_ms.map_or(entry.0, |first_ms| first_ms.min(entry.0)));
        true
    }

    /// Returns false if the entry was not there.
    fn remove(&mut self, entry: Entry) -> bool {
        let (run_index, run) = self.run_for(entry);
        let Ok(position) = run.binary_search(&entry) else { return false };
        run.remove(position);

        // An empty run is dropped. If it was `last`, the run before it takes its place.
        if run.is_empty() && self.earlier.remove(run_index).is_none() {
            self.last = self.earlier.pop_back().unwrap_or_default();
        }

        if (run_index, position) == (0, 0) {
            let run = self.earlier.front().unwrap_or(&self.last);
            self.first_ms = run.first().map(|&(at_ms, _)| at_ms);
        }
        true
    }

    /// Returns the earliest deadline.
    pub(crate) const fn first_ms(&self) -> Option<u64> {
        self.first_ms
    }

    /// Returns the deadlines in order. `event` is their owner.
    pub(super) fn iter(&self, event: EventId) -> impl Iterator<Item = Deadline> {
        let all = self.earlier.iter().flatten().chain(&self.last);
        all.map(move |&(at_ms, seq)| Deadline { at_ms, event, seq })
    }
}

/// The earliest deadline of each event of a shard. An event's [`Deadlines`] change only through it.
#[derive(Clone, Debug, Default)]
pub(crate) struct DeadlineIndex {
    first: BTreeSet<(u64, EventId)>,
    /// A copy of the earliest time in `first`, which every hold reads.
    first_ms: Option<u64>,
    watched: BTreeSet<EventId>,
    first_watched: BTreeSet<(u64, EventId)>,
    len: usize,
}

impl DeadlineIndex {
    /// Adds a deadline to `own`, the deadlines of its event.
    pub(crate) fn insert(&mut self, own: &mut Deadlines, deadline: Deadline) {
        let was = own.first_ms;
        self.len += usize::from(own.insert((deadline.at_ms, deadline.seq)));
        self.change_first(deadline.event, was, own.first_ms);
    }

    /// Removes a deadline from `own`, the deadlines of its event.
    pub(crate) fn remove(&mut self, own: &mut Deadlines, deadline: Deadline) {
        let was = own.first_ms;
        self.len -= usize::from(own.remove((deadline.at_ms, deadline.seq)));
        self.change_first(deadline.event, was, own.first_ms);
    }

    fn change_first(&mut self, event: EventId, old_ms: Option<u64>, new_ms: Option<u64>) {
        if old_ms == new_ms {
            return;
        }

        let change = |first: &mut BTreeSet<(u64, EventId)>| {
            old_ms.map(|old_ms| first.remove(&(old_ms, event)));
            first.extend(new_ms.map(|new_ms| (new_ms, event)));
        };
        change(&mut self.first);
        self.first_ms = self.first.first().map(|&(at_ms, _)| at_ms);
        if self.watched.contains(&event) {
            change(&mut self.first_watched);
        }
    }

    /// Adds the event to, or removes it from, the events that [`Self::first_watched`] considers.
    pub(crate) fn watch(&mut self, event: EventId, own: &Deadlines, on: bool) {
        if on == self.watched.contains(&event) {
            return;
        }

        let first = own.first_ms.map(|at_ms| (at_ms, event));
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

    /// Returns the number of deadlines of all events.
    pub(crate) const fn len(&self) -> usize {
        self.len
    }

    /// Returns the earliest deadline of all events.
    pub(crate) const fn first_ms(&self) -> Option<u64> {
        self.first_ms
    }

    /// Returns the earliest deadline of each event, for audits.
    pub(crate) const fn earliest(&self) -> &BTreeSet<(u64, EventId)> {
        &self.first
    }

    /// Returns the deadlines of all events in order. `of` returns those of one event, and is called only when the
    /// iterator reaches that event's first deadline.
    pub(crate) fn merged<I: Iterator<Item = Deadline>>(
        &self,
        of: impl Fn(EventId) -> I,
    ) -> impl Iterator<Item = Deadline> {
        let mut events = self.first.iter().copied().peekable();
        // Each event that was reached has its next deadline here, with an iterator over its later ones.
        let mut begun: BTreeMap<Deadline, I> = BTreeMap::new();

        std::iter::from_fn(move || {
            let next = begun.first_key_value().map(|(next, _)| (next.at_ms, next.event));
            let fresh = events.next_if(|&fresh| next.is_none_or(|next| fresh < next));
            let (deadline, mut rest) = match fresh {
                Some((_, event)) => {
                    let mut all = of(event);
                    (all.next()?, all)
                }
                None => begun.pop_first()?,
            };

            if let Some(later) = rest.next() {
                begun.insert(later, rest);
            }
            Some(deadline)
        })
    }
}

#[cfg(test)]
mod tests {
    use rowlock_proto::shard::mix64;

    use super::*;

    /// The queues grow to several runs by appends and by insertions in the middle, and then shrink to nothing from the
    /// front, the back and the middle.
    #[test]
    fn merged_order_matches_one_sorted_set() {
        let (mut index, mut plain) = (DeadlineIndex::default(), BTreeSet::<Deadline>::new());
        let events = [0, 1, 2].map(EventId);
        let mut own = BTreeMap::from(events.map(|event| (event, Deadlines::default())));
        let mut runs_max = 0;
        for round in 0..5_000_u32 {
            let dice = mix64(u64::from(round) + 7);
            let pick = usize::try_from(dice >> 40).unwrap() % plain.len().max(1);
            let known = [plain.first(), plain.last(), plain.iter().nth(pick)];
            let known = known.get(pick % 3).copied().flatten().copied();
            let now_ms = u64::from(round / 16);
            let at_ms = if dice >> 16 & 3 == 0 { (dice >> 24) % (now_ms + 1) } else { now_ms };
            let fresh = Deadline { at_ms, event: EventId(u128::from(dice % 3)), seq: round };
            // One step in eight repeats an insertion, or removes a deadline that is not there.
            let is_idle = dice >> 8 & 7 == 0;
            let grows = round < 2_000;
            let deadline = if grows == is_idle { known.unwrap_or(fresh) } else { fresh };
            let queue = own.get_mut(&deadline.event).unwrap();
            if grows {
                index.insert(queue, deadline);
                plain.insert(deadline);
            } else {
                index.remove(queue, deadline);
                plain.remove(&deadline);
            }
            runs_max = runs_max.max(queue.earlier.len());
            assert_eq!(index.len(), plain.len());
            assert_eq!(index.first_ms(), plain.first().map(|first| first.at_ms));
            if round % 50 == 0 {
                let merged = index.merged(|event| own.get(&event).unwrap().iter(event));
                assert!(merged.eq(plain.iter().copied()));
            }
        }
        assert!(runs_max > 3 && plain.is_empty(), "{runs_max} runs, {} left", plain.len());
        assert!(index.earliest().is_empty());
    }
}

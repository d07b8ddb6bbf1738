//! The number of places left of each event. It changes thousands of times a second, so it is kept outside the index.
//!
//! Documents hold the rest of an event's data. The counts are added when a search is answered, so that a hold updates a
//! number in memory instead of rewriting a document.

use std::collections::{HashMap, HashSet};

use api_base::place_counts::PlaceCounts;
use rowlock_client::types::EventId;

use crate::runs::Runs;
use crate::words::name_keys;

/// Number of events that count as hot: those whose seats changed most recently.
const HOT_MAX: usize = 100;
/// 100%, in hundredths of a percent.
const WHOLE: u64 = 10_000;

/// Coarse level of an event's availability.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Availability {
    High,
    Medium,
    Low,
    SoldOut,
}

impl Availability {
    /// Returns the availability if `left` of `total` places are left: under a tenth is low, under a half medium.
    pub fn of(left: u32, total: u32) -> Self {
        let (left, total) = (u64::from(left), u64::from(total));
        if left == 0 {
            Self::SoldOut
        } else if left * 10 < total {
            Self::Low
        } else if left * 2 < total {
            Self::Medium
        } else {
            Self::High
        }
    }

    pub const fn as_str(self) -> &'static str {
        match self {
            Self::High => "HIGH",
            Self::Medium => "MEDIUM",
            Self::Low => "LOW",
            Self::SoldOut => "SOLD_OUT",
        }
    }
}

/// The live counts of one event.
#[derive(Clone, Debug)]
pub(crate) struct Entry {
    id: EventId,
    pub(crate) counts: PlaceCounts,
    /// Revision of the shard at which the counts were read.
    revision: u64,
    /// Sequence number of the last change to this event's seats, counted across all events.
    touched: u64,
    /// Numbers of the event's city and category in [`Names`]; `None` if the event is not in public searches.
    listed: Option<(u32, u32)>,
}

impl Entry {
    /// Returns the share of places taken, in hundredths of a percent: events that sell fast are popular.
    pub(crate) fn popularity(&self) -> u64 {
        let taken = u64::from(self.counts.held) + u64::from(self.counts.sold);
        (taken * WHOLE).checked_div(u64::from(self.counts.sellable())).unwrap_or(0).min(WHOLE)
    }
}

#[derive(Debug, Default)]
pub(crate) struct LiveCounts {
    entries: Vec<Entry>,
    numbers: HashMap<EventId, u32>,
    touches: u64,
    pub(crate) cities: Names,
    pub(crate) categories: Names,
    /// Organisations, with their ids as names.
    pub(crate) organisations: Names,
    pub(crate) runs: Runs,
    /// Events that only an organiser's own shop sells.
    pub(crate) sold_by_api: HashSet<EventId>,
}

impl LiveCounts {
    pub(crate) fn number(&self, event: EventId) -> Option<u32> {
        self.numbers.get(&event).copied()
    }

    pub(crate) fn get(&self, number: u32) -> Option<&Entry> {
        self.entries.get(usize::try_from(number).ok()?)
    }

    /// Stores the event as it was at `revision`. Returns false if a newer version is stored already.
    pub(crate) fn put(
        &mut self,
        event: EventId,
        revision: u64,
        counts: PlaceCounts,
        listed: Option<(&str, &str)>,
    ) -> bool {
        let listed = listed
            .map(|(city, category)| (self.cities.intern(city), self.categories.intern(category)));
        let number = match self.numbers.get(&event) {
            Some(&number) => number,
            None => self.add(event),
        };
        let Some(entry) = self.entries.get_mut(to_index(number)) else { return false };
        if entry.revision > revision {
            return false;
        }
        let before = std::mem::replace(&mut entry.listed, listed);
        (entry.revision, entry.counts) = (revision, counts);
        self.update_listing(before, listed);
        true
    }

    /// Stores the counts of the event at `revision`, unless newer counts are stored already. Returns false if the
    /// event is unknown.
    pub(crate) fn update_counts(
        &mut self,
        event: EventId,
        revision: u64,
        counts: PlaceCounts,
    ) -> bool {
        let Some(number) = self.number(event) else { return false };
        let Some(entry) = self.entries.get_mut(to_index(number)) else { return false };
        if revision >= entry.revision {
            (entry.revision, entry.counts) = (revision, counts);
        }
        true
    }

    /// Adds an event from a document on disk.
    pub(crate) fn restore(
        &mut self,
        event: EventId,
        revision: u64,
        counts: PlaceCounts,
        listed: Option<(u32, u32)>,
    ) -> u32 {
        let number = self.add(event);
        if let Some(entry) = self.entries.get_mut(to_index(number)) {
            (entry.revision, entry.counts, entry.listed) = (revision, counts, listed);
        }
        self.update_listing(None, listed);
        number
    }

    fn add(&mut self, id: EventId) -> u32 {
        let number = u32::try_from(self.entries.len()).unwrap_or(u32::MAX);
        let counts = PlaceCounts::default();
        self.entries.push(Entry { id, counts, revision: 0, touched: 0, listed: None });
        self.numbers.insert(id, number);
        number
    }

    fn update_listing(&mut self, before: Option<(u32, u32)>, after: Option<(u32, u32)>) {
        if let Some((city, category)) = after {
            self.cities.adjust_event_count(city, 1);
            self.categories.adjust_event_count(category, 1);
        }
        if let Some((city, category)) = before {
            self.cities.adjust_event_count(city, -1);
            self.categories.adjust_event_count(category, -1);
        }
    }

    /// Applies `change` to the counts of an event whose places changed at `revision`. Returns false if the event has
    /// to be read from the cluster: either it is unknown, or it has places allocated to channels, whose count can't be
    /// derived from the feed.
    pub(crate) fn adjust(
        &mut self,
        event: EventId,
        revision: u64,
        change: impl FnOnce(&mut PlaceCounts),
    ) -> bool {
        self.touches += 1;
        let touched = self.touches;
        let Some(number) = self.number(event) else { return false };
        let Some(entry) = self.entries.get_mut(to_index(number)) else { return false };
        entry.touched = touched;
        if revision > entry.revision {
            entry.revision = revision;
            change(&mut entry.counts);
        }
        entry.counts.allocated.is_none()
    }

    /// Returns the events whose seats changed last, each with the number of places left.
    pub(crate) fn hot_events(&self) -> Vec<(EventId, u32)> {
        let touched = self.entries.iter().filter(|entry| entry.touched > 0);
        let mut hot: Vec<_> = touched.collect();
        hot.sort_unstable_by_key(|entry| u64::MAX - entry.touched);
        hot.truncate(HOT_MAX);
        hot.into_iter().map(|entry| (entry.id, entry.counts.on_public_sale())).collect()
    }
}

fn to_index(number: u32) -> usize {
    usize::try_from(number).unwrap_or(usize::MAX)
}

/// Interns names: gives each a number, ignoring accents, case and hyphens. Numbers are never reused, so the table keeps
/// every name that organisers have written.
#[derive(Debug, Default)]
pub(crate) struct Names {
    by_key: HashMap<String, u32>,
    /// Each name as it was written first, with the number of events that have it.
    all: Vec<(String, u32)>,
}

impl Names {
    pub(crate) fn intern(&mut self, name: &str) -> u32 {
        let mut keys = name_keys(name);
        if keys.is_empty() {
            keys.push(String::new());
        }
        let known = keys.iter().find_map(|key| self.find_normalised(key));
        let number = known.unwrap_or_else(|| {
            self.all.push((name.to_owned(), 0));
            u32::try_from(self.all.len() - 1).unwrap_or(u32::MAX)
        });
        for key in keys {
            self.by_key.entry(key).or_insert(number);
        }
        number
    }

    /// Finds the number of a name by any of its spellings.
    pub(crate) fn find(&self, name: &str) -> Option<u32> {
        name_keys(name).iter().find_map(|key| self.find_normalised(key))
    }

    /// Returns the number of a name that `name_key` has normalised already.
    pub(crate) fn find_normalised(&self, key: &str) -> Option<u32> {
        self.by_key.get(key).copied()
    }

    pub(crate) fn name(&self, number: u32) -> &str {
        self.all.get(to_index(number)).map_or("", |(name, _)| name)
    }

    pub(crate) fn len(&self) -> usize {
        self.all.len()
    }

    fn adjust_event_count(&mut self, number: u32, change: i32) {
        if let Some((_, events)) = self.all.get_mut(to_index(number)) {
            *events = events.saturating_add_signed(change);
        }
    }

    /// Returns the names that at least one public event has.
    pub(crate) fn names_in_use(&self) -> impl Iterator<Item = &str> {
        self.all.iter().filter(|(_, events)| *events > 0).map(|(name, _)| name.as_str())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HALF: PlaceCounts = PlaceCounts { total: 10, free: 5, held: 2, sold: 3, allocated: None };

    #[test]
    fn older_revisions_are_ignored() {
        let (mut live, event) = (LiveCounts::default(), EventId(7));
        assert!(live.put(event, 5, HALF, Some(("New York", "music"))));
        assert!(!live.put(event, 4, PlaceCounts::default(), None));
        // A redelivered change is not counted again.
        assert!(live.adjust(event, 5, |counts| counts.free = 0));
        let entry = live.get(live.number(event).unwrap()).unwrap();
        assert_eq!((entry.counts, entry.popularity()), (HALF, 5_000));
        assert!(live.adjust(event, 6, |counts| counts.free = 0));
        assert_eq!(live.hot_events(), [(event, 0)]);
        assert!(!live.adjust(EventId(8), 9, |_| {}));
        // The feed doesn't say if allocated places were taken, so the event has to be read.
        live.put(event, 7, PlaceCounts { allocated: Some(5), ..HALF }, None);
        assert!(!live.adjust(event, 8, |counts| counts.free = 4));
        assert_eq!(live.hot_events(), [(event, 0)]);
    }

    #[test]
    fn names_are_in_use_as_long_as_some_event_has_them() {
        let (mut live, event) = (LiveCounts::default(), EventId(7));
        live.put(event, 1, HALF, Some(("São Paulo", "music")));
        live.put(event, 2, HALF, Some(("sao-paulo", "Sports")));
        assert_eq!(live.cities.names_in_use().collect::<Vec<_>>(), ["São Paulo"]);
        assert_eq!(live.categories.names_in_use().collect::<Vec<_>>(), ["Sports"]);
        live.put(event, 3, HALF, None);
        assert_eq!(live.cities.names_in_use().count(), 0);
    }

    #[test]
    fn names_match_when_typed_without_umlauts() {
        for (written, typed) in [("München", "Muenchen"), ("Zuerich", "Zürich"), ("Malmö", "malmo")]
        {
            let mut names = Names::default();
            let number = names.intern(written);
            assert_eq!((names.find(typed), names.intern(typed)), (Some(number), number), "{typed}");
            assert_eq!(names.find("???"), None);
        }
    }

    #[test]
    fn availability_level_follows_the_share_of_places_left() {
        let word = |left| Availability::of(left, 100);
        assert_eq!(word(0), Availability::SoldOut);
        assert_eq!(word(9), Availability::Low);
        assert_eq!(word(10), Availability::Medium);
        assert_eq!(word(50), Availability::High);
    }
}

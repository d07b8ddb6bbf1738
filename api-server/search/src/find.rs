//! Runs one search: goes through the segments, filters and counts the documents, and keeps the best.

use std::collections::{BTreeMap, BinaryHeap};
use std::ops::Range;

use rowlock_client::types::EventId;
use tantivy::{DocId, SegmentReader};

use crate::availability::{LiveCounts, Names};
use crate::columns::Columns;
use crate::geo::Near;
use crate::matcher::{self, Word};
use crate::order::{Key, Sort};
use crate::query::SearchQuery;
use crate::ranked;
use crate::runs::RunHit;
use crate::schema::{Fields, organisation_key};
use crate::staff::StaffFilter;
use crate::view::{Part, View};
use crate::words::name_key;

/// Limit of names in a facet.
const FACET_MAX: usize = 50;

/// Number of events that were found for each name, the most frequent first.
#[derive(Debug, PartialEq, Eq)]
pub struct Facets {
    pub cities: Vec<(String, usize)>,
    pub categories: Vec<(String, usize)>,
}

/// Filter on all properties of a document except its words and its date.
#[derive(Debug)]
pub(crate) struct Filter {
    city: Option<u32>,
    category: Option<u32>,
    organisation: Option<u32>,
    price_min: u64,
    price_max: u64,
    near: Option<Near>,
    /// True if documents without coordinates are excluded, because the search sorts or filters by distance.
    needs_distance: bool,
    /// Filter of a staff search; `None` for a public search.
    pub(crate) staff: Option<StaffFilter>,
}

impl Filter {
    /// Returns the filter; `None` if nothing can pass, since no event has such a city, category or organisation.
    pub(crate) fn of(query: &SearchQuery, live: &LiveCounts) -> Option<Self> {
        let number = |name: &str, names: &Names| match name {
            "" => Some(None),
            name => names.find(name).map(Some),
        };
        let organisation = match query.organisation {
            None => None,
            id => Some(live.organisations.find_normalised(&name_key(&organisation_key(id)))?),
        };
        let near = query.near;
        Some(Self {
            city: number(&query.city, &live.cities)?,
            category: number(&query.category, &live.categories)?,
            organisation,
            price_min: query.price_min,
            price_max: query.price_max,
            near,
            needs_distance: query.sort == Sort::Distance
                || near.is_some_and(|near| near.radius_m.is_some()),
            staff: query.staff.as_ref().map(|staff| StaffFilter::of(staff, live)),
        })
    }

    fn is_empty(&self) -> bool {
        self.city.is_none()
            && self.category.is_none()
            && self.organisation.is_none()
            && self.price_min == 0
            && self.price_max == u64::MAX
            && !self.needs_distance
            && self.staff.is_none()
    }

    /// Returns true if the document passes. Reads as few columns as possible, since memory access takes most of the
    /// time.
    #[inline]
    fn matches(&self, columns: &Columns, index: usize) -> bool {
        self.city.is_none_or(|city| columns.cities.get(index) == Some(&city))
            && self.category.is_none_or(|category| columns.categories.get(index) == Some(&category))
            && self.organisation.is_none_or(|it| columns.organisations.get(index) == Some(&it))
            && (self.price_max == u64::MAX
                || columns.min_prices.get(index).is_some_and(|price| *price <= self.price_max))
            && (self.price_min == 0
                || columns.max_prices.get(index).is_some_and(|price| *price >= self.price_min))
            && self.matches_price(columns, index)
            && (!self.needs_distance || self.is_near(columns, index))
    }

    /// Returns true if the document has a price within the bounds. The caller has already checked that the document's
    /// price range overlaps them.
    fn matches_price(&self, columns: &Columns, index: usize) -> bool {
        if self.price_min == 0 || self.price_max == u64::MAX {
            return true;
        }
        let at = |column: &[u64]| column.get(index).copied().unwrap_or(0);
        at(&columns.min_prices) >= self.price_min
            || at(&columns.max_prices) <= self.price_max
            || columns.has_price_between(index, self.price_min, self.price_max)
    }

    fn is_near(&self, columns: &Columns, index: usize) -> bool {
        let place = columns.positions.get(index).copied().flatten();
        if place.zip(self.near).is_none_or(|(place, near)| near.is_out_of_reach(place)) {
            return false;
        }
        let metres = self.distance(columns, index);
        let radius = self.near.and_then(|near| near.radius_m).unwrap_or(u64::MAX);
        metres.is_some_and(|metres| metres <= radius)
    }

    pub(crate) fn distance(&self, columns: &Columns, index: usize) -> Option<u64> {
        let place = columns.positions.get(index).copied().flatten()?;
        self.near.map(|near| near.metres_to(place))
    }
}

/// A document that may be on the page, and its location.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Candidate {
    pub(crate) key: Key,
    pub(crate) part: u32,
    pub(crate) doc: DocId,
}

/// Result of a search.
#[derive(Debug, Default)]
pub(crate) struct Matches {
    /// Documents of the page, in order.
    pub(crate) page: Vec<Candidate>,
    /// True if more results follow this page.
    pub(crate) more: bool,
    pub(crate) total: usize,
    /// In a search by run: the best date of each run that was found, and its other dates.
    pub(crate) runs: BTreeMap<EventId, (Candidate, RunHit)>,
    /// Number of events found in each city, indexed by the city's number. `categories` is the same for categories.
    cities: Vec<usize>,
    categories: Vec<usize>,
}

impl Matches {
    pub(crate) fn facets(&self, live: &LiveCounts) -> Facets {
        Facets {
            cities: most_frequent_names(&self.cities, &live.cities),
            categories: most_frequent_names(&self.categories, &live.categories),
        }
    }
}

fn most_frequent_names(counts: &[usize], names: &Names) -> Vec<(String, usize)> {
    let some = (0..).zip(counts).filter(|(_, count)| **count > 0);
    let mut facet: Vec<_> =
        some.map(|(number, &count)| (names.name(number).to_owned(), count)).collect();
    facet.sort_unstable_by(|a, b| b.1.cmp(&a.1).then_with(|| a.0.cmp(&b.0)));
    facet.truncate(FACET_MAX);
    facet
}

/// The state of a search.
struct Search<'a> {
    query: &'a SearchQuery,
    filter: &'a Filter,
    /// True if the search filters only by words and dates.
    is_unfiltered: bool,
    /// True if dates are compared with the local time of each venue.
    by_local_time: bool,
    /// The live counts. They are locked only if the search sorts or filters by them, since holding the lock blocks
    /// count updates.
    live: Option<&'a LiveCounts>,
    /// Number of candidates to keep: those before the page, and those on it.
    keep: usize,
    after: Option<Key>,
    best: BinaryHeap<Candidate>,
    /// Number of documents after the cursor.
    after_cursor: usize,
    matches: Matches,
}

/// Returns the events that contain all of `words` and pass the filter. An empty `words` matches all events.
pub(crate) fn find(
    view: &View,
    fields: &Fields,
    query: &SearchQuery,
    filter: &Filter,
    words: &[Word],
    live: Option<&LiveCounts>,
    names: (usize, usize),
) -> tantivy::Result<Matches> {
    let keep = query.skip() + query.limit;
    let after = query.cursor.map(|cursor| cursor.after);
    let mut matches = Matches::default();
    if query.facets {
        (matches.cities, matches.categories) = (vec![0; names.0], vec![0; names.1]);
    }
    let best = BinaryHeap::new();
    let has_no_filter = filter.is_empty();
    let (is_unfiltered, by_local_time, after_cursor) = (has_no_filter, false, 0);
    let mut search = Search {
        query,
        filter,
        is_unfiltered,
        by_local_time,
        live,
        keep,
        after,
        best,
        after_cursor,
        matches,
    };
    let parts = view.parts().flat_map(|(number, segment, part)| {
        query.dates.ranges(&part.columns).map(|range| (number, segment, part, range))
    });
    for (number, segment, part, (range, by_local_time)) in parts {
        (search.is_unfiltered, search.by_local_time) =
            (has_no_filter && !by_local_time, by_local_time);
        if range.is_empty() {
            continue;
        }
        // The fast paths count documents without visiting them, and would count each date of a run.
        let visits_all = query.by_run && part.columns.has_runs();
        if !words.is_empty() {
            let bound = |index: usize| DocId::try_from(index).unwrap_or(DocId::MAX);
            let hidden = part.hidden_documents_in(&range);
            let range = bound(range.start)..bound(range.end);
            if let [word] = words
                && !visits_all
                && search.is_plain_score_order()
            {
                let after_cursor = search.after_cursor;
                let offer = |doc, score| search.keep_ranked_if_among_best(number, part, doc, score);
                let total =
                    ranked::count_and_visit_best(segment, fields, word, range, hidden, offer)?;
                search.matches.total += total;
                search.after_cursor = after_cursor + total;
                continue;
            }
            for (doc, score) in matcher::matches(segment, fields, words, range)? {
                if let Ok(index) = usize::try_from(doc) {
                    search.visit(number, segment, part, index, score);
                }
            }
        } else if !visits_all && search.is_plain_date_order() {
            search.collect_by_date(number, segment, part, range);
        } else {
            search.scan(number, segment, part, range);
        }
    }
    let best_dates: Vec<Candidate> = search.matches.runs.values().map(|(best, _)| *best).collect();
    for candidate in best_dates {
        search.offer(candidate);
    }
    let mut matches = search.matches;
    matches.page = search.best.into_sorted_vec();
    matches.page.drain(..query.skip().min(matches.page.len()));
    matches.more = search.after_cursor > keep;
    Ok(matches)
}

impl Search<'_> {
    fn is_plain_date_order(&self) -> bool {
        let sorted = matches!(self.query.sort, Sort::Date | Sort::Relevance);
        sorted && self.is_unfiltered && !self.query.facets
    }

    /// Returns true if the search only has to rank by score: it has no filter, facets or cursor.
    fn is_plain_score_order(&self) -> bool {
        self.query.sort == Sort::Relevance
            && self.is_unfiltered
            && !self.query.facets
            && self.after.is_none()
    }

    /// Keeps the document if it is among the best results so far. Returns false otherwise; the caller can then stop,
    /// since no document with a lower score, or the same score and a later date, can qualify.
    fn keep_ranked_if_among_best(
        &mut self,
        number: u32,
        part: &Part,
        doc: DocId,
        score: u16,
    ) -> bool {
        let Ok(index) = usize::try_from(doc) else { return false };
        let date_ms = part.columns.dates.get(index).copied().unwrap_or(u64::MAX);
        let worst = self.best.peek().filter(|_| self.best.len() >= self.keep);
        let first = score_sort_key(score);
        if worst.is_some_and(|worst| (first, date_ms) > (worst.key.first, worst.key.date_ms)) {
            return false;
        }
        self.keep_if_among_best(number, &part.columns, index, doc, score);
        true
    }

    /// Collects an unfiltered range. It is sorted by date already, so only its first documents are visited, and the
    /// total follows from its length.
    fn collect_by_date(
        &mut self,
        number: u32,
        segment: &SegmentReader,
        part: &Part,
        range: Range<usize>,
    ) {
        self.matches.total += range.len() - part.hidden_documents_in(&range).len();
        let start = match self.after {
            Some(after) => part.columns.between(after.date_ms, u64::MAX).start.max(range.start),
            None => range.start,
        };
        let rest = start..range.end.max(start);
        let mut visited = 0;
        for index in rest.clone() {
            let worst = self.best.peek().filter(|_| self.best.len() >= self.keep);
            if let (Some(worst), Some(&date)) = (worst, part.columns.dates.get(index))
                && date > worst.key.date_ms
            {
                break;
            }
            visited += 1;
            let Ok(doc) = DocId::try_from(index) else { break };
            if !part.has_hidden() || self.is_visible(segment, part, index, doc) {
                self.keep_if_among_best(number, &part.columns, index, doc, 0);
            }
        }
        let unseen = start + visited..rest.end;
        self.after_cursor += unseen.len() - part.hidden_documents_in(&unseen).len();
    }

    /// Checks every document of the range. The city or category is checked first, since that one column rules out most
    /// documents.
    fn scan(&mut self, number: u32, segment: &SegmentReader, part: &Part, range: Range<usize>) {
        let columns = &*part.columns;
        let named = match (self.filter.city, self.filter.category) {
            (Some(city), _) => columns.cities.get(range.clone()).zip(Some(city)),
            (None, Some(category)) => columns.categories.get(range.clone()).zip(Some(category)),
            (None, None) => None,
        };
        if let Some((names, required)) = named {
            let named = range.zip(names).filter(|(_, name)| **name == required);
            for (index, _) in named {
                self.visit(number, segment, part, index, 0);
            }
        } else {
            for index in range {
                self.visit(number, segment, part, index, 0);
            }
        }
    }

    /// Checks one document against the filter, and counts it if it passes. Inlined, since most documents don't pass.
    #[inline]
    fn visit(
        &mut self,
        number: u32,
        segment: &SegmentReader,
        part: &Part,
        index: usize,
        score: u16,
    ) {
        let passes = self.is_unfiltered
            || (self.filter.matches(&part.columns, index)
                && (!self.by_local_time || self.query.dates.contains(&part.columns, index)));
        if passes && let Ok(doc) = DocId::try_from(index) {
            self.count_if_visible(number, segment, part, (doc, index), score);
        }
    }

    /// Returns true if the document exists and the searcher may see it.
    fn is_visible(&self, segment: &SegmentReader, part: &Part, index: usize, doc: DocId) -> bool {
        let columns = &*part.columns;
        !segment.is_deleted(doc)
            && match &self.filter.staff {
                None => columns.is_public(index),
                Some(staff) => staff.matches(columns, index, self.live),
            }
    }

    /// Counts a document that has passed the filter and considers it for the page, if the searcher may see it.
    fn count_if_visible(
        &mut self,
        number: u32,
        segment: &SegmentReader,
        part: &Part,
        (doc, index): (DocId, usize),
        score: u16,
    ) {
        let all_are_shown = self.filter.staff.is_none() && !part.has_hidden();
        if !all_are_shown && !self.is_visible(segment, part, index, doc) {
            return;
        }
        let columns = &*part.columns;
        let run = if self.query.by_run { columns.run(index) } else { None };
        if run.is_none_or(|run| !self.matches.runs.contains_key(&run)) {
            self.matches.total += 1;
            if self.query.facets {
                increment_count(&mut self.matches.cities, columns.cities.get(index));
                increment_count(&mut self.matches.categories, columns.categories.get(index));
            }
        }
        let Some(run) = run else {
            return self.keep_if_among_best(number, columns, index, doc, score);
        };
        let Some((&date_ms, &event)) = columns.dates.get(index).zip(columns.ids.get(index)) else {
            return;
        };
        let key = Key { first: self.sort_value(columns, index, score), date_ms, event };
        let candidate = Candidate { key, part: number, doc };
        let none = RunHit { dates: 0, first_ms: date_ms, last_ms: date_ms };
        let (best, found) = self.matches.runs.entry(run).or_insert((candidate, none));
        *best = candidate.min(*best);
        found.dates += 1;
        found.first_ms = found.first_ms.min(date_ms);
        found.last_ms = found.last_ms.max(date_ms);
    }

    #[inline]
    fn sort_value(&self, columns: &Columns, index: usize, score: u16) -> u64 {
        let at = |column: &[u64]| column.get(index).copied().unwrap_or(u64::MAX);
        match self.query.sort {
            Sort::Relevance => score_sort_key(score),
            Sort::Date => at(&columns.dates),
            Sort::Price => at(&columns.min_prices),
            Sort::Popularity => u64::MAX - self.popularity(columns, index),
            Sort::Distance => self.filter.distance(columns, index).unwrap_or(u64::MAX),
        }
    }

    /// Keeps the document if it is among the best results so far.
    fn keep_if_among_best(
        &mut self,
        part: u32,
        columns: &Columns,
        index: usize,
        doc: DocId,
        score: u16,
    ) {
        let first = self.sort_value(columns, index, score);
        let is_full = self.best.len() >= self.keep;
        let worst = self.best.peek().filter(|_| is_full && self.after.is_none());
        let worst = worst.map(|worst| worst.key);
        // Most documents rank below all kept candidates, which comparing the primary sort value `first` usually shows.
        if worst.is_some_and(|worst| first > worst.first) {
            self.after_cursor += 1;
            return;
        }
        let date_ms = columns.dates.get(index).copied().unwrap_or(u64::MAX);
        if worst.is_some_and(|worst| (first, date_ms) > (worst.first, worst.date_ms)) {
            self.after_cursor += 1;
            return;
        }
        let Some(&event) = columns.ids.get(index) else { return };
        self.offer(Candidate { key: Key { first, date_ms, event }, part, doc });
    }

    /// Counts a candidate that comes after the cursor, and keeps it if it is among the best.
    #[inline]
    fn offer(&mut self, candidate: Candidate) {
        if self.after.is_some_and(|after| candidate.key <= after) {
            return;
        }
        self.after_cursor += 1;
        if self.best.len() < self.keep {
            self.best.push(candidate);
        } else if let Some(mut worst) = self.best.peek_mut()
            && candidate < *worst
        {
            *worst = candidate;
        }
    }

    fn popularity(&self, columns: &Columns, index: usize) -> u64 {
        let entry = self.live.zip(columns.live.get(index)).and_then(|(live, &it)| live.get(it));
        entry.map_or(0, crate::availability::Entry::popularity)
    }
}

/// Converts a score to a sort key, so that the highest score comes first.
fn score_sort_key(score: u16) -> u64 {
    u64::from(u16::MAX - score)
}

fn increment_count(counts: &mut [usize], number: Option<&u32>) {
    let place = number.and_then(|&number| counts.get_mut(usize::try_from(number).ok()?));
    if let Some(count) = place {
        *count += 1;
    }
}

//! The columns of one segment as plain arrays, read once, because a search accesses them millions of times.
//!
//! A segment never changes, so neither do its columns; documents that were deleted since are in the view (`view.rs`).
//! Documents are sorted by date, so a range of dates is a slice.

use std::ops::Range;
use std::sync::{PoisonError, RwLock};

use api_base::place_counts::PlaceCounts;
use rowlock_client::types::{EventId, EventState};
use tantivy::{DocId, SegmentReader};

use crate::availability::{LiveCounts, Names};
use crate::cards::Cards;
use crate::runs::Member;
use crate::schema::{
    CATEGORY, CITY, ORGANISATION, PRICES, SOLD_BY_API_BIT, decode_allocated, decode_position,
    decode_state, decode_utc_offset, join_id, number,
};

/// Value in `Columns::live` for a deleted document whose event is not in [`LiveCounts`].
const GONE: u32 = u32::MAX;

#[derive(Debug)]
pub(crate) struct Columns {
    pub(crate) dates: Vec<u64>,
    pub(crate) ids: Vec<EventId>,
    /// Number of each document's event in [`LiveCounts`].
    pub(crate) live: Vec<u32>,
    pub(crate) cities: Vec<u32>,
    pub(crate) categories: Vec<u32>,
    pub(crate) min_prices: Vec<u64>,
    pub(crate) max_prices: Vec<u64>,
    /// All prices of each event. They are not copied into an array, since few events need them.
    prices: tantivy::columnar::Column<u64>,
    /// UTC offset of each venue in minutes; `None` if all offsets are zero.
    utc_offsets: Option<Vec<i32>>,
    pub(crate) positions: Vec<Option<(i32, i32)>>,
    pub(crate) states: Vec<EventState>,
    sold_by_api: Vec<bool>,
    /// Number of each event's organisation. Events without one have a number too.
    pub(crate) organisations: Vec<u32>,
    pub(crate) sale_starts: Vec<u64>,
    /// Pairs of document index and end of sale, for the few events that are still on sale after they have started.
    sold_late: Vec<(usize, u64)>,
    /// Pairs of document index and end time, for events that searches still find after they have started.
    found_late: Vec<(usize, u64)>,
    /// Pairs of document index and run, for the events that are in one.
    runs: Vec<(usize, EventId)>,
    pub(crate) cards: Cards,
}

impl Columns {
    /// Reads the columns of a segment, and adds its events to `live` if they are missing there, as after a restart.
    /// The slow work is done before `live` is locked.
    pub(crate) fn read(
        segment: &SegmentReader,
        live: &RwLock<LiveCounts>,
    ) -> tantivy::Result<Self> {
        let numbers = |name| read_u64_column(segment, name);
        let ids = numbers(number::ID_HIGH)?.into_iter().zip(numbers(number::ID_LOW)?);
        let ids: Vec<EventId> = ids.map(|(high, low)| join_id(high, low)).collect();
        let (cities, categories) = (Column::read(segment, CITY)?, Column::read(segment, CATEGORY)?);
        let organisations = Column::read(segment, ORGANISATION)?;
        let revisions = numbers(number::REVISION)?;
        let counts = [number::TOTAL, number::FREE, number::HELD, number::SOLD].map(numbers);
        let [total, free, held, sold] = counts;
        let (total, free, held, sold) = (total?, free?, held?, sold?);
        let allocated = numbers(number::ALLOCATED)?;
        let positions = numbers(number::POSITION)?.into_iter().map(|position| {
            let (latitude, longitude) = decode_position(position)?;
            Some((i32::try_from(latitude).ok()?, i32::try_from(longitude).ok()?))
        });
        let runs = numbers(number::RUN_HIGH)?.into_iter().zip(numbers(number::RUN_LOW)?);
        let runs = runs.map(|(high, low)| join_id(high, low)).enumerate();
        let states = numbers(number::STATE)?;
        let mut columns = Self {
            dates: numbers(number::DATE)?,
            live: Vec::with_capacity(ids.len()),
            ids,
            cities: Vec::new(),
            categories: Vec::new(),
            min_prices: numbers(number::MIN_PRICE)?,
            max_prices: numbers(number::MAX_PRICE)?,
            prices: segment.fast_fields().u64(PRICES)?,
            utc_offsets: Some(
                numbers(number::UTC_OFFSET)?.into_iter().map(decode_utc_offset).collect(),
            )
            .filter(|ahead: &Vec<i32>| ahead.iter().any(|&minutes| minutes != 0)),
            positions: positions.collect(),
            sold_by_api: states.iter().map(|it| it & SOLD_BY_API_BIT != 0).collect(),
            states: states.into_iter().map(decode_state).collect(),
            organisations: Vec::new(),
            sale_starts: numbers(number::SALE_START)?,
            sold_late: nonzero_times(numbers(number::SOLD_UNTIL)?),
            found_late: nonzero_times(numbers(number::FOUND_UNTIL)?),
            runs: runs.filter(|(_, run)| run.0 != 0).collect(),
            cards: Cards::read(segment)?,
        };
        let mut live = live.write().unwrap_or_else(PoisonError::into_inner);
        columns.cities = cities.intern_names(&mut live.cities);
        columns.categories = categories.intern_names(&mut live.categories);
        columns.organisations = organisations.intern_names(&mut live.organisations);
        let at = |column: &[u64], doc: usize| {
            u32::try_from(column.get(doc).copied().unwrap_or(0)).unwrap_or(u32::MAX)
        };
        let places = columns.cities.iter().copied().zip(columns.categories.iter().copied());
        let documents = (0..).zip(columns.ids.iter().zip(revisions).zip(places)).enumerate();
        for (index, (doc, ((&id, revision), place))) in documents {
            let number = match live.number(id) {
                Some(number) => number,
                None if segment.is_deleted(doc) => GONE,
                None => {
                    let counts = PlaceCounts {
                        total: at(&total, index),
                        free: at(&free, index),
                        held: at(&held, index),
                        sold: at(&sold, index),
                        allocated: allocated.get(index).copied().and_then(decode_allocated),
                    };
                    let listed = columns.is_public(index).then_some(place);
                    live.runs.put(id, columns.member(index));
                    live.sold_by_api.extend(columns.is_sold_by_api(index).then_some(id));
                    live.restore(id, revision, counts, listed)
                }
            };
            columns.live.push(number);
        }
        Ok(columns)
    }

    /// Returns true if the document appears in public searches.
    pub(crate) fn is_public(&self, index: usize) -> bool {
        self.states.get(index).is_some_and(|state| is_public(*state)) && !self.is_sold_by_api(index)
    }

    fn is_sold_by_api(&self, index: usize) -> bool {
        self.sold_by_api.get(index) == Some(&true)
    }

    pub(crate) const fn has_runs(&self) -> bool {
        !self.runs.is_empty()
    }

    pub(crate) fn run(&self, index: usize) -> Option<EventId> {
        value_of_document(&self.runs, index)
    }

    fn member(&self, index: usize) -> Option<Member> {
        Some(Member {
            run: self.run(index)?,
            date_ms: *self.dates.get(index)?,
            state: *self.states.get(index)?,
            sale_start_ms: *self.sale_starts.get(index)?,
            ends_ms: self.sale_end_ms(index)?,
        })
    }

    /// Returns the documents whose dates are from `from_ms` to `to_ms`, inclusive.
    pub(crate) fn between(&self, from_ms: u64, to_ms: u64) -> Range<usize> {
        let start = self.dates.partition_point(|&date| date < from_ms);
        start..self.dates.partition_point(|&date| date <= to_ms).max(start)
    }

    /// Returns a range of documents dated before `at_ms` that includes all events still running at `at_ms`. The range
    /// may include events that are over, and is empty if no event is running.
    pub(crate) fn range_running_at(&self, at_ms: u64) -> Range<usize> {
        let end = self.between(at_ms, u64::MAX).start;
        let first = self.found_late.iter().find(|&&(_, until_ms)| until_ms > at_ms);
        first.map_or(end, |&(index, _)| index.min(end))..end
    }

    /// Returns true if searches still find a document's event at `at_ms`, although it may have begun earlier.
    pub(crate) fn is_running_at(&self, index: usize, at_ms: u64) -> bool {
        value_of_document(&self.found_late, index).is_some_and(|until_ms| until_ms > at_ms)
    }

    /// Returns the end of a document's sale: when the event begins, or later if the sale ends after that.
    pub(crate) fn sale_end_ms(&self, index: usize) -> Option<u64> {
        value_of_document(&self.sold_late, index).or_else(|| self.dates.get(index).copied())
    }

    /// Returns true if the time zone of some venue differs from UTC.
    pub(crate) const fn has_utc_offsets(&self) -> bool {
        self.utc_offsets.is_some()
    }

    /// Returns a document's date twice: in UTC, and shifted by its venue's UTC offset.
    pub(crate) fn utc_and_local_date(&self, index: usize) -> Option<(u64, u64)> {
        let date_ms = *self.dates.get(index)?;
        let ahead_min = self.utc_offsets.as_ref().and_then(|ahead| ahead.get(index)).copied();
        let ahead_ms = i64::from(ahead_min.unwrap_or(0)) * 60_000;
        Some((date_ms, date_ms.saturating_add_signed(ahead_ms)))
    }

    /// Returns true if the document has a price from `min` to `max`, inclusive.
    pub(crate) fn has_price_between(&self, index: usize, min: u64, max: u64) -> bool {
        let doc = DocId::try_from(index).unwrap_or(DocId::MAX);
        doc < self.prices.num_docs()
            && self.prices.values_for_doc(doc).any(|price| (min..=max).contains(&price))
    }
}

/// Returns (document, time) for each document whose time in the column is not 0, in document order.
fn nonzero_times(column: Vec<u64>) -> Vec<(usize, u64)> {
    column.into_iter().enumerate().filter(|&(_, until_ms)| until_ms != 0).collect()
}

fn value_of_document<T: Copy>(sparse: &[(usize, T)], index: usize) -> Option<T> {
    let at = sparse.binary_search_by_key(&index, |&(index, _)| index).ok()?;
    sparse.get(at).map(|&(_, value)| value)
}

fn read_u64_column(segment: &SegmentReader, name: &str) -> tantivy::Result<Vec<u64>> {
    let column = segment.fast_fields().u64(name)?.first_or_default_col(0);
    Ok((0..segment.max_doc()).map(|doc| column.get_val(doc)).collect())
}

/// A column of names: the distinct names, and the index of each document's name.
struct Column {
    names: Vec<String>,
    documents: Vec<usize>,
}

impl Column {
    fn read(segment: &SegmentReader, field: &str) -> tantivy::Result<Self> {
        let size = segment.max_doc();
        let Some(column) = segment.fast_fields().str(field)? else {
            return Ok(Self { names: Vec::new(), documents: (0..size).map(|_| 0).collect() });
        };
        let mut names = Vec::with_capacity(column.num_terms());
        for (_, ord) in (0..column.num_terms()).zip(0..) {
            let mut name = String::new();
            column.ord_to_str(ord, &mut name)?;
            names.push(name);
        }
        let ord = |doc| column.ords().first(doc).and_then(|ord| usize::try_from(ord).ok());
        let documents = (0..size).map(|doc| ord(doc).unwrap_or(usize::MAX)).collect();
        Ok(Self { names, documents })
    }

    /// Returns the number in `names` of each document's name.
    fn intern_names(&self, names: &mut Names) -> Vec<u32> {
        let numbers: Vec<u32> = self.names.iter().map(|name| names.intern(name)).collect();
        let nameless = names.intern("");
        let number = |ord: &usize| numbers.get(*ord).copied().unwrap_or(nameless);
        self.documents.iter().map(number).collect()
    }
}

/// Returns true if everybody may see an event in this state.
pub(crate) const fn is_public(state: EventState) -> bool {
    match state {
        EventState::Published | EventState::Paused | EventState::Ended => true,
        EventState::Draft | EventState::Cancelled => false,
    }
}

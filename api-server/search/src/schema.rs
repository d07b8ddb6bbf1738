//! Schema of an event's document in tantivy: words to find it by, numbers to filter and sort by, and its card for
//! lists.

use api_base::events::{PriceRange, price_range};
use api_base::place_counts::count_places;
use api_base::{money, time};
use rowlock_client::types::{Event, EventId, EventState, OrganisationId, VenueId};
use serde::{Deserialize, Serialize};
use tantivy::schema::document::{DeserializeError, DocumentDeserialize, DocumentDeserializer};
use tantivy::schema::{
    FAST, Field, INDEXED, IndexRecordOption, STORED, Schema, TextFieldIndexing, TextOptions,
};
use tantivy::{DocId, DocSet as _, SegmentReader, TERMINATED, TantivyDocument, Term};

use crate::words::{description_terms, name_terms};

/// Version of the index format. Increase it with any change of the index's contents: an index of another version is
/// built again.
pub(crate) const VERSION: u32 = 11;

/// Columns of numbers. Their names are stored in the index, so some differ from the constants.
pub(crate) mod number {
    pub(crate) const ID_HIGH: &str = "id_high";
    pub(crate) const ID_LOW: &str = "id_low";
    /// Documents of a segment are sorted by this.
    pub(crate) const DATE: &str = "date";
    /// Prices in thousandths of the event's currency.
    pub(crate) const MIN_PRICE: &str = "cheapest";
    pub(crate) const MAX_PRICE: &str = "dearest";
    /// See [`super::encode_position`].
    pub(crate) const POSITION: &str = "position";
    /// Revision of the shard at which the counts were read.
    pub(crate) const REVISION: &str = "revision";
    pub(crate) const TOTAL: &str = "total";
    pub(crate) const FREE: &str = "free";
    pub(crate) const HELD: &str = "held";
    pub(crate) const SOLD: &str = "sold";
    /// See [`super::encode_allocated`].
    pub(crate) const ALLOCATED: &str = "kept";
    /// See [`super::decode_state`].
    pub(crate) const STATE: &str = "state";
    pub(crate) const SALE_START: &str = "sale_start";
    /// See [`super::decode_utc_offset`].
    pub(crate) const UTC_OFFSET: &str = "ahead";

    /// See [`super::sold_until`].
    pub(crate) const SOLD_UNTIL: &str = "sold_until";

    /// See [`super::found_until`].
    pub(crate) const FOUND_UNTIL: &str = "found_until";

    /// The id of the event's run; 0 if it is in none.
    pub(crate) const RUN_HIGH: &str = "run_high";
    pub(crate) const RUN_LOW: &str = "run_low";

    pub(crate) const ALL: [&str; 19] = [
        ID_HIGH,
        ID_LOW,
        DATE,
        MIN_PRICE,
        MAX_PRICE,
        POSITION,
        REVISION,
        TOTAL,
        FREE,
        HELD,
        SOLD,
        ALLOCATED,
        STATE,
        SALE_START,
        UTC_OFFSET,
        SOLD_UNTIL,
        FOUND_UNTIL,
        RUN_HIGH,
        RUN_LOW,
    ];
}
/// Column with all prices of an event, in thousandths of its currency.
pub(crate) const PRICES: &str = "prices";
pub(crate) const CITY: &str = "city";
pub(crate) const CATEGORY: &str = "category";
/// Column with the event's organisation; see [`organisation_key`].
pub(crate) const ORGANISATION: &str = "organisation";

/// Number of text fields, which are in order of their weight.
pub(crate) const TEXTS: usize = 3;

/// Data of an event for lists, besides the columns: in the format of the API, so that a reply can copy the text
/// unchanged.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Card {
    pub name: String,
    pub venue: String,
    pub city: String,
    pub category: String,
    pub date: String,
    pub local_date: String,
    pub time_zone: String,
    pub price_range: PriceRange,
    pub currency: String,
    pub image_url: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub run_id: Option<String>,
}

/// The text of a [`Card`], as it is stored.
#[derive(Clone, Debug)]
pub struct CardText(pub String);

impl CardText {
    /// Parses the JSON that [`Fields::document`] wrote.
    pub fn parse(&self) -> Card {
        serde_json::from_str(&self.0).expect("the index keeps what was written, under checksums")
    }
}

impl DocumentDeserialize for CardText {
    /// Reads the card, which is the only stored field of a document.
    fn deserialize<'de, D: DocumentDeserializer<'de>>(
        mut document: D,
    ) -> Result<Self, DeserializeError> {
        let card = document.next_field::<String>()?;
        card.map(|(_, text)| Self(text)).ok_or_else(|| DeserializeError::custom("no card"))
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Fields {
    id: Field,
    venue: Field,
    /// The text fields: the name, the place and category, and the description.
    pub(crate) texts: [Field; TEXTS],
    numbers: [Field; number::ALL.len()],
    prices: Field,
    city: Field,
    category: Field,
    organisation: Field,
    card: Field,
}

impl Fields {
    pub(crate) fn new() -> (Schema, Self) {
        let mut schema = Schema::builder();
        // Term frequencies and field lengths are not indexed, since a hit's score does not use them.
        let indexing = TextFieldIndexing::default()
            .set_tokenizer("whitespace")
            .set_index_option(IndexRecordOption::Basic)
            .set_fieldnorms(false);
        let text = TextOptions::default().set_indexing_options(indexing);
        let name = TextOptions::default().set_fast("raw");
        let fields = Self {
            id: schema.add_bytes_field("id", INDEXED),
            venue: schema.add_bytes_field("venue", INDEXED),
            texts: ["name", "place", "about"]
                .map(|field| schema.add_text_field(field, text.clone())),
            numbers: number::ALL.map(|field| schema.add_u64_field(field, FAST)),
            prices: schema.add_u64_field(PRICES, FAST),
            city: schema.add_text_field(CITY, name.clone()),
            category: schema.add_text_field(CATEGORY, name.clone()),
            organisation: schema.add_text_field(ORGANISATION, name),
            card: schema.add_text_field("card", STORED),
        };
        (schema.build(), fields)
    }

    /// Returns the term that identifies the document of an event.
    pub(crate) fn key(&self, event: EventId) -> Term {
        Term::from_field_bytes(self.id, &event.0.to_be_bytes())
    }

    /// Returns the documents of a segment whose events are at a venue, including deleted ones.
    pub(crate) fn documents_at_venue(
        &self,
        segment: &SegmentReader,
        venue: VenueId,
    ) -> tantivy::Result<Vec<DocId>> {
        let term = Term::from_field_bytes(self.venue, &venue.to_bytes());
        let words = segment.inverted_index(self.venue)?;
        let mut found = Vec::new();
        if let Some(mut postings) = words.read_postings(&term, IndexRecordOption::Basic)? {
            while postings.doc() != TERMINATED {
                found.push(postings.doc());
                postings.advance();
            }
        }
        Ok(found)
    }

    pub(crate) fn document(
        &self,
        event: &Event,
        run: Option<EventId>,
        is_sold_by_api: bool,
        revision: u64,
    ) -> TantivyDocument {
        let spec = &event.spec;
        let counts = count_places(event);
        let (min, max) = price_range(&spec.prices);
        let [high, low] = split_id(event.id);
        let [run_high, run_low] = run.map_or([0, 0], split_id);
        let numbers = [
            high,
            low,
            spec.date_ms,
            price_in_thousandths(min, &spec.currency),
            price_in_thousandths(max, &spec.currency),
            encode_position(spec.position_e6),
            revision,
            u64::from(counts.total),
            u64::from(counts.free),
            u64::from(counts.held),
            u64::from(counts.sold),
            encode_allocated(counts.allocated),
            encode_state(event.state) | if is_sold_by_api { SOLD_BY_API_BIT } else { 0 },
            spec.sale_start_ms,
            encode_utc_offset(time::utc_offset_min(spec.date_ms, &spec.time_zone)),
            sold_until(event),
            found_until(event),
            run_high,
            run_low,
        ];
        let place = [&spec.venue_name, &spec.city, &spec.country, &spec.category];
        let texts = [
            name_terms(&spec.name).join(" "),
            place.map(|text| name_terms(text).join(" ")).join(" "),
            description_terms(&spec.description).join(" "),
        ];
        let card = Card {
            name: spec.name.clone(),
            venue: spec.venue_name.clone(),
            city: spec.city.clone(),
            category: spec.category.clone(),
            date: time::rfc3339(spec.date_ms),
            local_date: time::local_rfc3339(spec.date_ms, &spec.time_zone),
            time_zone: time::zone_name(&spec.time_zone),
            price_range: PriceRange::between((min, max), &spec.currency),
            currency: spec.currency.clone(),
            image_url: Some(spec.image_url.clone()).filter(|url| !url.is_empty()),
            run_id: run.map(|run| run.to_string()),
        };
        let mut document = TantivyDocument::new();
        document.add_bytes(self.id, &event.id.0.to_be_bytes());
        document.add_bytes(self.venue, &spec.venue.to_bytes());
        for (field, text) in self.texts.into_iter().zip(&texts) {
            document.add_text(field, text);
        }
        for (field, number) in self.numbers.into_iter().zip(numbers) {
            document.add_u64(field, number);
        }
        for &price in &spec.prices {
            document.add_u64(self.prices, price_in_thousandths(price, &spec.currency));
        }
        document.add_text(self.city, &spec.city);
        document.add_text(self.category, &spec.category);
        document.add_text(self.organisation, organisation_key(spec.organisation));
        let card = serde_json::to_string(&card).expect("texts and numbers are JSON");
        document.add_text(self.card, card);
        document
    }
}

/// Returns the indexed form of an event's organisation: its id, or an empty string if there is none.
pub(crate) fn organisation_key(organisation: Option<OrganisationId>) -> String {
    organisation.map_or_else(String::new, |id| id.to_string())
}

/// Returns the end of sale of an event that is still sold after it has begun; 0 for all others.
const fn sold_until(event: &Event) -> u64 {
    let ends_ms = event.life.sale_ends_ms;
    match event.state {
        EventState::Published | EventState::Paused if ends_ms > event.spec.date_ms => ends_ms,
        _ => 0,
    }
}

/// Returns the time until which searches find an event that has started: the later of its end and the end of its sale.
/// Returns 0 if its duration is unknown and its sale ends when it starts.
fn found_until(event: &Event) -> u64 {
    let lasts_ms = event.life.lasts_ms;
    let ends_ms = match event.state {
        EventState::Published | EventState::Paused | EventState::Ended if lasts_ms != 0 => {
            event.spec.date_ms.saturating_add(lasts_ms)
        }
        _ => 0,
    };
    ends_ms.max(sold_until(event))
}

/// Marks an event that only the API sells. It shares the column of states, so that stored indexes stay valid.
pub(crate) const SOLD_BY_API_BIT: u64 = 1 << 3;

const fn encode_state(state: EventState) -> u64 {
    match state {
        EventState::Draft => 0,
        EventState::Published => 1,
        EventState::Paused => 2,
        EventState::Ended => 3,
        EventState::Cancelled => 4,
    }
}

/// The inverse of [`encode_state`]. Unknown numbers become drafts, the state with the least visibility.
pub(crate) const fn decode_state(number: u64) -> EventState {
    match number & !SOLD_BY_API_BIT {
        1 => EventState::Published,
        2 => EventState::Paused,
        3 => EventState::Ended,
        4 => EventState::Cancelled,
        _ => EventState::Draft,
    }
}

const DAY_MIN: i32 = 24 * 60;

/// Encodes a UTC offset in minutes, which is always less than a day, as a number without a sign.
fn encode_utc_offset(minutes: i32) -> u64 {
    u64::try_from(minutes + DAY_MIN).unwrap_or(0)
}

/// The inverse of [`encode_utc_offset`].
pub(crate) fn decode_utc_offset(number: u64) -> i32 {
    i32::try_from(number).map_or(0, |number| number - DAY_MIN)
}

/// Encodes the number of free places that are allocated to channels: 0 if no place is allocated, otherwise one more
/// than the number.
fn encode_allocated(allocated: Option<u32>) -> u64 {
    allocated.map_or(0, |allocated| u64::from(allocated) + 1)
}

/// The inverse of [`encode_allocated`].
pub(crate) fn decode_allocated(number: u64) -> Option<u32> {
    number.checked_sub(1).and_then(|allocated| u32::try_from(allocated).ok())
}

pub(crate) fn split_id(event: EventId) -> [u64; 2] {
    let [high, low] = [event.0 >> 64, event.0 & u128::from(u64::MAX)];
    [high, low].map(|half| u64::try_from(half).unwrap_or(u64::MAX))
}

pub(crate) fn join_id(high: u64, low: u64) -> EventId {
    EventId(u128::from(high) << 64 | u128::from(low))
}

/// Returns a price in thousandths: no currency has more than three decimal places.
fn price_in_thousandths(minor: u64, currency: &str) -> u64 {
    match money::decimal_places(currency).unwrap_or(2) {
        0 => minor.saturating_mul(1_000),
        2 => minor.saturating_mul(10),
        _ => minor,
    }
}

const LATITUDE_MAX_E6: i64 = 90_000_000;
const LONGITUDE_MAX_E6: i64 = 180_000_000;
const NOWHERE: u64 = u64::MAX;

/// Packs latitude and longitude into one number; [`NOWHERE`] if the position is missing or out of range.
fn encode_position(position_e6: Option<(i64, i64)>) -> u64 {
    let from_zero = |e6: i64, max: i64| u32::try_from(e6.saturating_add(max)).ok();
    let both = position_e6.and_then(|(latitude, longitude)| {
        let latitude = from_zero(latitude, LATITUDE_MAX_E6)?;
        Some((latitude, from_zero(longitude, LONGITUDE_MAX_E6)?))
    });
    both.map_or(NOWHERE, |(latitude, longitude)| u64::from(latitude) << 32 | u64::from(longitude))
}

/// The inverse of [`encode_position`].
pub(crate) fn decode_position(position: u64) -> Option<(i64, i64)> {
    if position == NOWHERE {
        return None;
    }
    let part = |part: u64, max: i64| i64::try_from(part).ok().map(|part| part - max);
    let latitude = part(position >> 32, LATITUDE_MAX_E6)?;
    Some((latitude, part(position & u64::from(u32::MAX), LONGITUDE_MAX_E6)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn positions_round_trip() {
        for position in
            [None, Some((0, 0)), Some((-90_000_000, 180_000_000)), Some((40_750_500, -73_993_400))]
        {
            assert_eq!(decode_position(encode_position(position)), position);
        }
        assert_eq!(encode_position(Some((-90_000_001, 0))), NOWHERE);
    }

    #[test]
    fn id_round_trips_through_two_columns() {
        let event = EventId(0x0123_4567_89ab_cdef_0011_2233_4455_6677);
        let [high, low] = split_id(event);
        assert_eq!(join_id(high, low), event);
    }

    #[test]
    fn state_round_trips() {
        use EventState::{Cancelled, Draft, Ended, Paused, Published};
        for state in [Draft, Published, Paused, Ended, Cancelled] {
            assert_eq!(decode_state(encode_state(state)), state);
        }
    }

    #[test]
    fn allocated_count_round_trips() {
        for allocated in [None, Some(0), Some(u32::MAX)] {
            assert_eq!(decode_allocated(encode_allocated(allocated)), allocated);
        }
    }

    #[test]
    fn utc_offset_round_trips() {
        for minutes in [-12 * 60, 0, 5 * 60 + 45, 14 * 60] {
            assert_eq!(decode_utc_offset(encode_utc_offset(minutes)), minutes);
        }
    }

    #[test]
    fn prices_are_compared_in_thousandths() {
        assert_eq!(price_in_thousandths(5, "JPY"), 5_000);
        assert_eq!(price_in_thousandths(5, "EUR"), 50);
        assert_eq!(price_in_thousandths(5, "KWD"), 5);
    }
}

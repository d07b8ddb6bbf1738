//! Parameters of a search, from its query string.

use std::ops::Range;

use api_base::money::Decimal;
use api_base::problem::Problem;
use api_base::query::Query;
use api_base::time;
use rowlock_client::types::OrganisationId;

use crate::columns::Columns;
use crate::geo::Near;
use crate::order::{Cursor, Sort};
use crate::staff::StaffSearch;
use crate::words::{QueryWord, query_words};

pub(crate) const LIMIT_MAX: usize = 100;
const LIMIT: usize = 20;
const TEXT_CHARS_MAX: usize = 200;
/// Number of results that can be reached by page number.
const DEPTH_MAX: usize = 10_000;
const RADIUS_KM_MAX: f64 = 20_000.0;
/// Upper bound of any time zone's offset from UTC.
const DAY_MS: u64 = 24 * 60 * 60 * 1_000;

#[derive(Clone, Debug)]
pub struct SearchQuery {
    pub words: Vec<QueryWord>,
    pub city: String,
    pub category: String,
    pub organisation: Option<OrganisationId>,
    /// True if the dates of a run count as one result.
    pub by_run: bool,
    pub dates: Dates,
    /// Lower price bound, in thousandths of the event's currency. `price_max` has the same unit.
    pub(crate) price_min: u64,
    pub price_max: u64,
    pub(crate) near: Option<Near>,
    pub sort: Sort,
    pub facets: bool,
    /// Page number, starting at 1.
    pub page: usize,
    pub limit: usize,
    pub cursor: Option<Cursor>,
    /// Filter of a staff search; `None` for a public search.
    pub(crate) staff: Option<StaffSearch>,
}

/// The date range of a search. A bound without a time of day refers to each venue's local time.
#[derive(Clone, Copy, Debug)]
pub struct Dates {
    from_ms: u64,
    to_ms: u64,
    from_is_day: bool,
    to_is_day: bool,
    /// True if an event that began before `from_ms` matches too, unless it was over by then.
    includes_running: bool,
}

impl Dates {
    /// Returns the ranges of a segment's documents that may match the dates. Each range comes with a flag that is true
    /// if its documents still have to be checked one by one.
    pub(crate) fn ranges(&self, columns: &Columns) -> [(Range<usize>, bool); 2] {
        let (dated, needs_check) = self.range(columns);
        let mut begun =
            if self.includes_running { columns.range_running_at(self.from_ms) } else { 0..0 };

        // The range of a day begins earlier for the time zones' sake, and no document may be in both ranges.
        if self.from_is_day {
            begun = begun.start.min(dated.start)..begun.end.min(dated.start);
        }
        [(dated, needs_check), (begun, true)]
    }

    fn range(&self, columns: &Columns) -> (Range<usize>, bool) {
        let (from_ms, to_ms) = (self.from_ms, self.to_ms);
        if !(self.from_is_day || self.to_is_day) || !columns.has_utc_offsets() {
            return (columns.between(from_ms, to_ms), false);
        }
        let from_ms = if self.from_is_day { from_ms.saturating_sub(DAY_MS) } else { from_ms };
        let to_ms = if self.to_is_day { to_ms.saturating_add(DAY_MS) } else { to_ms };
        (columns.between(from_ms, to_ms), true)
    }

    pub(crate) fn contains(&self, columns: &Columns, index: usize) -> bool {
        columns.utc_and_local_date(index).is_some_and(|(date_ms, there_ms)| {
            let from_ms = if self.from_is_day { there_ms } else { date_ms };
            let to_ms = if self.to_is_day { there_ms } else { date_ms };
            let is_on = || self.includes_running && columns.is_running_at(index, self.from_ms);
            (from_ms >= self.from_ms || is_on()) && to_ms <= self.to_ms
        })
    }
}

impl SearchQuery {
    /// Reads the API's query string. Events before `from_ms` are only found if the query asks for them.
    pub fn parse(query: &Query, from_ms: u64) -> Result<Self, Problem> {
        let text = query.get("q").unwrap_or("");
        if text.chars().count() > TEXT_CHARS_MAX {
            return Err(Problem::field(
                "q",
                format!("must be at most {TEXT_CHARS_MAX} characters long"),
            ));
        }
        let near = parse_near(query)?;
        let dates = parse_dates(query, from_ms)?;
        let sort = match query.get("sort") {
            None => Sort::Relevance,
            Some(word) => Sort::parse(word).ok_or_else(|| {
                let known = "must be relevance, date, price, popularity or distance";
                Problem::field("sort", known)
            })?,
        };
        if sort == Sort::Distance && near.is_none() {
            return Err(Problem::field("sort", "distance requires near"));
        }
        let limit = query.limit(LIMIT, LIMIT_MAX)?;
        let page: Option<usize> = query.number("page")?;
        let cursor = parse_cursor(query, sort)?;
        if cursor.is_some() && page.is_some() {
            return Err(Problem::field("page", "can't be combined with cursor"));
        }
        let page = page.unwrap_or(1);
        if page == 0 {
            return Err(Problem::field("page", "must be at least 1"));
        }
        if page.saturating_mul(limit) > DEPTH_MAX {
            let what = format!("is beyond the first {DEPTH_MAX} results; use cursor instead");
            return Err(Problem::field("page", what));
        }
        Ok(Self {
            words: distinct_words(query_words(text)),
            city: query.get("city").unwrap_or("").to_owned(),
            category: query.get("category").unwrap_or("").to_owned(),
            organisation: parse_organisation(query)?,
            by_run: parse_group(query)?,
            dates,
            price_min: parse_price(query, "price_min")?.unwrap_or(0),
            price_max: parse_price(query, "price_max")?.unwrap_or(u64::MAX),
            near,
            sort,
            facets: query.flag("facets")?,
            page,
            limit,
            cursor,
            staff: None,
        })
    }

    /// Returns the same search as a staff search.
    pub fn for_staff(self, staff: StaffSearch) -> Self {
        Self { staff: Some(staff), ..self }
    }

    pub const fn is_by_cursor(&self) -> bool {
        self.cursor.is_some()
    }

    /// Returns the number of results before the page.
    pub fn skip(&self) -> usize {
        self.page.saturating_sub(1).saturating_mul(self.limit)
    }
}

fn parse_dates(query: &Query, usual_from_ms: u64) -> Result<Dates, Problem> {
    let bound = |name: &str, end: bool| {
        query
            .get(name)
            .map(|text| {
                time::parse_bound(text, end)
                    .ok_or_else(|| Problem::field(name, "must be a date such as 2026-12-31"))
            })
            .transpose()
    };
    let from_ms = bound("date_from", false)?;
    let to_ms = bound("date_to", true)?.unwrap_or(u64::MAX);
    if from_ms.is_some_and(|from_ms| from_ms > to_ms) {
        return Err(Problem::field("date_to", "must not be before date_from"));
    }
    let is_day = |name: &str| query.get(name).is_some_and(time::is_day);
    let (from_is_day, to_is_day) = (is_day("date_from"), is_day("date_to"));
    let includes_running = query.flag("running")? || from_ms.is_none();
    let from_ms = from_ms.unwrap_or(usual_from_ms);
    Ok(Dates { from_ms, to_ms, from_is_day, to_is_day, includes_running })
}

fn parse_organisation(query: &Query) -> Result<Option<OrganisationId>, Problem> {
    let wrong = |_| Problem::field("organisationId", "is not the id of an organisation");
    query.get("organisationId").map(|id| id.parse().map_err(wrong)).transpose()
}

fn parse_group(query: &Query) -> Result<bool, Problem> {
    match query.get("group") {
        None => Ok(false),
        Some("run") => Ok(true),
        Some(_) => Err(Problem::field("group", "must be `run` or omitted")),
    }
}

fn parse_price(query: &Query, name: &str) -> Result<Option<u64>, Problem> {
    // KWD is used as the currency because it has three decimal places. No currency has more, so no bound is rounded.
    let minor = |text: &str| Decimal::from_text(text).minor("KWD");
    query.get(name).map(|text| minor(text).map_err(|error| Problem::field(name, error))).transpose()
}

fn parse_cursor(query: &Query, sort: Sort) -> Result<Option<Cursor>, Problem> {
    let Some(text) = query.get("cursor") else { return Ok(None) };
    let cursor = Cursor::decode(text)
        .ok_or_else(|| Problem::field("cursor", "must be the nextCursor of an earlier answer"))?;
    if cursor.sort != sort {
        return Err(Problem::field("cursor", "is from a search with another sort order"));
    }
    Ok(Some(cursor))
}

fn parse_near(query: &Query) -> Result<Option<Near>, Problem> {
    let number = |text: &str| text.trim().parse::<f64>().ok().filter(|number| number.is_finite());
    let radius = match query.get("radius_km") {
        None => None,
        Some(text) => {
            let known = number(text).filter(|km| *km > 0.0 && *km <= RADIUS_KM_MAX);
            let wrong = format!("must be more than 0 and at most {RADIUS_KM_MAX}");
            Some(known.ok_or_else(|| Problem::field("radius_km", wrong))?)
        }
    };
    let Some(text) = query.get("near") else {
        return match radius {
            None => Ok(None),
            Some(_) => Err(Problem::field("radius_km", "requires near")),
        };
    };
    let read = || {
        let (latitude, longitude) = text.split_once(',')?;
        Some((number(latitude)?, number(longitude)?))
    };
    let (latitude, longitude) = read().ok_or_else(|| {
        Problem::field("near", "must be a latitude and a longitude such as 40.75,-73.99")
    })?;
    if latitude.abs() > 90.0 {
        return Err(Problem::field("near", "must have a latitude between -90 and 90"));
    }
    if longitude.abs() > 180.0 {
        return Err(Problem::field("near", "must have a longitude between -180 and 180"));
    }
    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "between 0 and 20 million"
    )]
    let radius_m = radius.map(|km| (km * 1_000.0).round() as u64);
    Ok(Some(Near { latitude, longitude, radius_m }))
}

/// Removes duplicate words, and keeps at most ten, required ones first, since each word costs a lookup.
fn distinct_words(mut words: Vec<QueryWord>) -> Vec<QueryWord> {
    const WORDS_MAX: usize = 10;
    words.sort_by_key(|word| !word.is_required);
    let mut unique = Vec::new();
    for word in words {
        if unique.len() < WORDS_MAX && !unique.contains(&word) {
            unique.push(word);
        }
    }
    unique
}

//! Imports events from a CSV table, which `rowlock_client::plan::season` reads as it does for `rowctl event import`.
//! Query parameters supply the values that the file lacks.
//!
//! The caller's rights and all parameters are checked before the body is read. An event's id is derived from its line,
//! so no repeat creates it twice.

use std::sync::Arc;

use api_base::problem::Problem;
use api_base::query::Query;
use api_base::time;
use bytes::Bytes;
use futures_util::{StreamExt as _, stream};
use rowlock_client::plan::season::{self, Hall, Import, Options, Refusal};
use rowlock_client::plan::table::likely_headers;
use rowlock_client::plan::text::{self, Encoding};
use rowlock_client::types::{EventSpec, EventState, OrganisationId, VenueEntry};
use rowlock_proto::ErrorCode;
use serde_json::json;
use sha2::{Digest as _, Sha256};

use super::job::{CONCURRENT_CREATES_MAX, EVENTS_MAX, Job};
use super::results::{EventImportResult, ImportedEvent};
use crate::access::{self, find};
use crate::app::Call;
use crate::events::details;
use crate::fields;
use crate::layout::{Layout, encode_map};

/// Maximum bytes of a mapping of columns, or of a rule for prices.
const RULE_BYTES_MAX: usize = 16_384;

/// The values that all events of a table share.
struct Shared {
    venue: VenueEntry,
    layout: Arc<Layout>,
    organisation: Option<OrganisationId>,
    category: String,
    sale_start_ms: u64,
    publish: bool,
    options: Options,
}

/// Imports the table in `body`.
pub async fn import(
    job: Job<'_>,
    query: &Query,
    encoding: Option<Encoding>,
    body: impl Future<Output = Result<Bytes, Problem>>,
) -> Result<EventImportResult, Problem> {
    let shared = Arc::new(check_query(job, query).await?);
    let bytes = body.await?;
    let (hash, for_parser) = (hash_query(query), Arc::clone(&shared));
    let parsing = job.call.app.parse_import(move || {
        let table = parse(&bytes, encoding, &for_parser)?;
        let map = encode_map(&for_parser.layout.map)?;
        Ok((table, map, <[u8; 32]>::from(hash.chain_update(&bytes).finalize())))
    });
    let (table, map, fingerprint) = parsing.await?;
    job.check_key(fingerprint)?;
    let writer = &Writer { job, shared: &shared, map: &map, fingerprint };
    let work =
        (0_usize..).zip(table.events).map(|(number, event)| writer.write_line(number, event));
    let results = stream::iter(work).buffered(CONCURRENT_CREATES_MAX).collect().await;
    let mut result = EventImportResult::of(results, job).await;
    result.existing.get_or_insert(0);
    result.left_out = Some(table.left_out);
    (result.headers, result.columns) = (Some(table.headers), Some(table.columns));
    result.notes = Some(table.notes);
    Ok(result)
}

async fn check_query(job: Job<'_>, query: &Query) -> Result<Shared, Problem> {
    let Call { app, caller, .. } = job.call;
    let organisation = access::authorise_owner(app, caller, query.get("organisationId")).await?;
    let required = |name: &str| {
        query.get(name).ok_or_else(|| Problem::field(name, "is required when the body is CSV"))
    };
    let (currency, category) = (required("currency")?, required("category")?);
    details::check_currency(currency)?;
    fields::check_name("category", category)?;
    let venue = find::venue(app, required("venueId")?).await?.value;
    details::check_venue_owner(&venue.venue, organisation)?;
    let sale_start = query.get("saleStartDate").map(|it| fields::parse_time("saleStartDate", it));
    let mut options = Options::new(currency);
    options.columns = parameter(query, "columns", season::parse_columns)?.unwrap_or_default();
    options.date_order = parameter(query, "dateOrder", str::parse)?.unwrap_or_default();
    options.prices = parameter(query, "prices", str::parse)?;
    options.venue = Some(venue.venue.name.clone());
    options.hall = query.get("hall").map(str::to_owned);
    options.lines_max = EVENTS_MAX;
    Ok(Shared {
        layout: app.layout(venue.id.slot(), venue.venue.map).await?,
        venue,
        organisation,
        category: category.to_owned(),
        sale_start_ms: sale_start.transpose()?.unwrap_or_else(time::now_ms),
        publish: query.flag("publish")?,
        options,
    })
}

fn parameter<T>(
    query: &Query,
    name: &str,
    parse: impl FnOnce(&str) -> Result<T, String>,
) -> Result<Option<T>, Problem> {
    let Some(text) = query.get(name) else { return Ok(None) };
    fields::check_text(name, text, RULE_BYTES_MAX)?;
    parse(text).map(Some).map_err(|error| Problem::field(name, format!("is invalid: {error}")))
}

/// Begins the fingerprint of a request. It omits `publish`, so a retry can publish events that were imported as drafts.
fn hash_query(query: &Query) -> Sha256 {
    const NAMES: &str = "venueId currency category saleStartDate organisationId columns dateOrder hall prices encoding";
    let mut hash = Sha256::new();
    for name in NAMES.split(' ') {
        hash.update(query.get(name).unwrap_or(""));
        hash.update([0_u8]);
    }
    hash
}

fn parse(bytes: &[u8], encoding: Option<Encoding>, shared: &Shared) -> Result<Import, Problem> {
    let text =
        text::decode(bytes, encoding).map_err(|errors| Problem::malformed(errors.to_string()))?;
    let zone = rowlock_client::zones::of_venue(&shared.venue.venue.time_zone)
        .map_err(|error| Problem::field("venueId", format!("has an {error}")))?;
    let hall = Hall::new(&shared.layout.map, zone);
    season::import(&text, &shared.options, |_| Ok(hall.clone())).map_err(|errors| {
        let headers = likely_headers(&text);
        Problem::invalid(errors.to_string()).with("headers", headers.iter().collect())
    })
}

fn start_ms(event: &season::Event) -> u64 {
    u64::try_from(event.begins.as_millisecond()).unwrap_or(0)
}

/// Creates the events of a table.
struct Writer<'a> {
    job: Job<'a>,
    shared: &'a Shared,
    /// The encoded seat map.
    map: &'a [u8],
    fingerprint: [u8; 32],
}

impl Writer<'_> {
    async fn write_line(
        &self,
        number: usize,
        event: Result<season::Event, Refusal>,
    ) -> ImportedEvent {
        let (line, outcome) = match event {
            Ok(event) => (event.line, self.write(number, event).await),
            Err(refusal) => {
                let problem = Problem::invalid(refusal.to_string());
                let problem = match refusal.column {
                    Some(column) => problem.with("column", json!(column)),
                    None => problem,
                };
                (refusal.line, Err(problem))
            }
        };
        let mut result = outcome
            .unwrap_or_else(|problem| ImportedEvent::refused(&problem.with("line", json!(line))));
        result.line = Some(line);
        result
    }

    async fn write(&self, number: usize, event: season::Event) -> Result<ImportedEvent, Problem> {
        let Job { call: Call { app, caller, .. }, is_dry_run } = self.job;
        let shared = self.shared;
        let id = event.id(shared.venue.id, shared.organisation);
        let request = self.job.call.request.for_part(number);
        let key = request.with_body(&self.fingerprint).key();
        let found = match app.inventory.event(id).await {
            Ok(found) => found,
            Err(error) if error.code() == Some(ErrorCode::EventNotFound) => {
                let spec = self.spec(&event)?;
                if is_dry_run {
                    return Ok(ImportedEvent::preview(&spec, &shared.layout));
                }
                app.inventory.put_seat_map(id.slot(), self.map, caller.user).await?;
                match app.inventory.create_event(id, spec, caller.user, key).await {
                    Ok(_) => {
                        return Ok(ImportedEvent::of(
                            id,
                            self.job.publish(id, shared.publish).await,
                        ));
                    }
                    // Another import of the same line was faster.
                    Err(error) if error.code() == Some(ErrorCode::EventExists) => {
                        app.inventory.event(id).await?
                    }
                    Err(error) => return Err(error.into()),
                }
            }
            Err(error) => return Err(error.into()),
        };
        // A retry gets the answer of the request that it repeats.
        let cache = &app.idempotency_cache;
        let is_retry = request.repeatable
            && !is_dry_run
            && cache.is_request_of(&app.inventory, (id.slot(), id.0), key, found.at).await?
                == Some(true);
        let mut result = if is_dry_run {
            let currency = shared.options.currency.clone();
            let listed = EventSpec {
                date_ms: start_ms(&event),
                name: event.name,
                currency,
                prices: event.prices,
                ..found.value.spec
            };
            ImportedEvent::preview(&listed, &shared.layout).with_id(id)
        } else {
            let is_wanted = shared.publish && found.value.state == EventState::Draft;
            ImportedEvent::of(id, self.job.publish(id, is_wanted).await)
        };
        result.existing = (!is_retry).then_some(true);
        Ok(result)
    }

    fn spec(&self, event: &season::Event) -> Result<EventSpec, Problem> {
        let Shared { venue: VenueEntry { id, venue }, sale_start_ms, .. } = self.shared;
        let date_ms = start_ms(event);
        if *sale_start_ms >= date_ms {
            let (line, day) = (event.line, event.day);
            let detail = format!(
                "line {line}: the event on {day} begins before its sale; correct the date, or give an \
                 earlier saleStartDate"
            );
            return Err(Problem::invalid(detail).with("field", json!("saleStartDate")));
        }
        Ok(EventSpec {
            name: event.name.clone(),
            description: String::new(),
            category: self.shared.category.clone(),
            venue: *id,
            venue_name: venue.name.clone(),
            city: venue.city.clone(),
            country: venue.country.clone(),
            date_ms,
            sale_start_ms: *sale_start_ms,
            currency: self.shared.options.currency.clone(),
            prices: event.prices.clone(),
            image_url: String::new(),
            hold_ttl_ms: details::HOLD_SECONDS * 1_000,
            max_seats_per_user: 0,
            map: venue.map,
            position_e6: venue.position_e6,
            time_zone: venue.time_zone.clone(),
            organisation: self.shared.organisation,
        })
    }
}

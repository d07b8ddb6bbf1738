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
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use rowlock_client::plan::season::{self, Hall, Import, Options, Refusal};
use rowlock_client::plan::table::likely_headers;
use rowlock_client::plan::text::{self, Encoding};
use rowlock_client::types::{EventSpec, OrganisationId, VenueEntry};
use rowlock_proto::ErrorCode;
use serde_json::json;
use sha2::{Digest as _, Sha256};

use super::job::{self, CONCURRENT_CHECKS_MAX, Checked, EVENTS_MAX, Job};
use super::results::{EventImportResult, ImportedEvent};
use crate::access::{self, find};
use crate::app::Call;
use crate::events::details;
use crate::events::drafts::Draft;
use crate::fields;
use crate::layout::Layout;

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
        Ok((table, <[u8; 32]>::from(hash.chain_update(&bytes).finalize())))
    });
    let (table, fingerprint) = parsing.await?;
    job.check_key(fingerprint)?;

    let line_of = |event: &Result<season::Event, Refusal>| match event {
        Ok(event) => event.line,
        Err(refusal) => refusal.line,
    };
    let lines = Vec::from_iter(table.events.iter().map(line_of));
    let reader = &Reader { job, shared: &shared, fingerprint };
    let checks =
        (0_usize..).zip(table.events).map(|(number, event)| reader.check_line(number, event));
    let checked = stream::iter(checks).buffered(CONCURRENT_CHECKS_MAX).try_collect().await?;

    let options = job::Options { publishes: shared.publish, is_table: true };
    let mut results = Box::pin(job.create(checked, options, fingerprint)).await?;
    results.iter_mut().zip(lines).for_each(|(result, line)| result.set_line(line));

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

/// Turns the lines of a table into events.
struct Reader<'a> {
    job: Job<'a>,
    shared: &'a Shared,
    fingerprint: [u8; 32],
}

impl Reader<'_> {
    async fn check_line(
        &self,
        number: usize,
        event: Result<season::Event, Refusal>,
    ) -> Result<Checked, Problem> {
        let checked = match event {
            Ok(event) => self.check(number, event).await,
            Err(refusal) => {
                let problem = Problem::invalid(refusal.to_string());
                Err(match refusal.column {
                    Some(column) => problem.with("column", json!(column)),
                    None => problem,
                })
            }
        };
        checked.or_else(|problem| self.job.refuse(problem))
    }

    async fn check(&self, number: usize, event: season::Event) -> Result<Checked, Problem> {
        let Job { call: Call { app, request, .. }, is_dry_run } = self.job;
        let shared = self.shared;
        let id = event.id(shared.venue.id, shared.organisation);

        // The line of an event that exists is not checked again, since its date may have passed by now.
        let existing = match app.inventory.event(id).await {
            Ok(found) => Some(found.value.spec),
            Err(error) if error.code() == Some(ErrorCode::EventNotFound) => None,
            Err(error) => return Err(error.into()),
        };
        let is_existing = existing.is_some();
        let spec = match existing {
            None => self.spec(&event)?,
            Some(spec) => EventSpec {
                date_ms: start_ms(&event),
                name: event.name,
                currency: shared.options.currency.clone(),
                prices: event.prices,
                ..spec
            },
        };

        if is_dry_run {
            let preview = ImportedEvent::preview(&spec, &shared.layout);
            return Ok(Checked::answered(if is_existing {
                preview.existing_as(id)
            } else {
                preview
            }));
        }
        let key = request.for_part(number).with_body(&self.fingerprint).key();
        Ok(Checked::Accepted(Box::new(Draft::new(id, key, spec, None))))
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

//! Imports the events of a schedule from a table.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use anyhow::{Context as _, bail};
use jiff::Timestamp;
use jiff::civil::Date;
use jiff::tz::TimeZone;
use rowlock_client::Client;
use rowlock_client::plan::dates::Order;
use rowlock_client::plan::prices::PriceRule;
use rowlock_client::plan::season::{self, Hall, Import};
use rowlock_client::plan::table::Mapping;
use rowlock_client::plan::text::Encoding;
use rowlock_client::types::EventSpec;
use rowlock_client::zones;
use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::hall_clock::HallClock;
use rowlock_cluster_base::reporter::Reporter;
use rowlock_proto::VenueId;
use rowlock_proto::seat_map::SeatMap;
use serde::Serialize;

use super::preview::Preview;
use crate::currency::Currency;
use crate::draft::VenueDraft;
use crate::load::{Loaded, find_events, load};
use crate::sale::SaleRule;
use crate::schedule::{self, Drafts, Terms};
use crate::venue_rule::{Seating, VenueRule};
use crate::{Refused, clashes, hall, preview, text};

const FILE_BYTES_MAX: u64 = 256 << 20;

#[derive(Clone, Debug, clap::Args)]
#[command(group = clap::ArgGroup::new("seats").required(true))]
pub struct ImportArgs {
    /// A table of events as CSV, xlsx or ods.
    file: PathBuf,
    /// The encoding of files that are not UTF-8 and have no byte order mark, such as windows-1252.
    #[arg(long, value_name = "NAME")]
    encoding: Option<Encoding>,
    /// The sheet of a workbook that has several.
    #[arg(long, value_name = "NAME")]
    sheet: Option<String>,
    /// Column mapping, as date=HEADER,time=HEADER,name=HEADER and further home, away, hall, price and
    /// "price CATEGORY". #3 is the third column, - is none, and ignore=HEADER skips one. Known headers need not be named.
    #[arg(long, value_parser = season::parse_columns)]
    columns: Option<Mapping>,
    /// Sets the order of day and month in dates such as 03/04/2027: day-first or month-first.
    #[arg(long, value_name = "ORDER")]
    date_order: Option<Order>,
    /// Import only the lines that name this hall, and leave out the others, such as away games.
    #[arg(long, value_name = "NAME")]
    hall: Option<String>,
    /// Sell every event in this venue. Lines of a table that name another hall are refused: see --hall.
    #[arg(long, group = "seats")]
    venue: Option<VenueId>,
    /// Seats for each hall of the table, as "NAME=SEATS;NAME=ID;*=SEATS": a number draws a hall of that size, an
    /// id is an existing venue.
    #[arg(long, group = "seats", value_name = "RULE")]
    map_by_venue: Option<VenueRule>,
    /// Prices, as "Stalls=120,Balcony=60,*=40", or "base=80,step=-15" for the categories in their order. Only events
    /// that have prices in the table need none.
    #[arg(long, value_name = "RULE")]
    prices: Option<PriceRule>,
    /// Currency of the prices, as an ISO 4217 code.
    #[arg(long, default_value = "USD")]
    currency: Currency,
    /// Start of sales: 90d-before, 12h-before, 2027-01-15 (midnight at the venue), 2027-01-15T10:00:00Z or now.
    #[arg(long, value_name = "RULE", default_value = "90d-before")]
    sale_start: SaleRule,
    /// Import only events on or after this day, in local time.
    #[arg(long)]
    from: Option<Date>,
    /// Import only events on or before this day, likewise.
    #[arg(long)]
    to: Option<Date>,
    /// Import at most this number of events, in the file's order.
    #[arg(long)]
    limit: Option<usize>,
    /// Time zone of the halls that --map-by-venue draws, such as Europe/Vienna.
    #[arg(long, value_parser = zone)]
    time_zone: Option<TimeZone>,
    /// Duration of a hold, in seconds.
    #[arg(long, default_value_t = 600, value_parser = clap::value_parser!(u64).range(1..=7_200))]
    hold_seconds: u64,
    /// Seats that one user may have of an event; 0: no limit.
    #[arg(long, default_value_t = 0)]
    max_seats_per_user: u32,
    /// Category of the events in search.
    #[arg(long, default_value = "concert")]
    category: String,
    /// Publish the events, so that they are shown and sold.
    #[arg(long)]
    publish: bool,
    /// Read and check, print each event's local time and prices, and change nothing.
    #[arg(long)]
    dry_run: bool,
}

fn zone(name: &str) -> Result<TimeZone, String> {
    zones::find(name).map_err(|error| error.to_string())
}

/// Result of an import of events.
#[derive(Clone, Debug, Serialize)]
pub struct Report {
    /// Events in the file.
    pub concerts: usize,
    /// Of these, left out by --hall, --from, --to and --limit.
    pub left_out: usize,
    pub venues_created: usize,
    pub venues_already_there: usize,
    pub events_created: usize,
    pub events_already_there: usize,
    pub published: usize,
    pub refused: Vec<String>,
    pub notes: Vec<String>,
    /// Pairs of events that overlap in one hall.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub clashes: Vec<[String; 2]>,
    /// Meanings of a table's columns, as `date=Datum`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub columns: Vec<String>,
    /// In a dry run, the events as they were understood.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub events: Option<Vec<Preview>>,
    pub dry_run: bool,
}

pub async fn import(args: &ImportArgs, context: &Context) -> anyhow::Result<Report> {
    let text = read_file(args)?;
    let terms = Terms {
        venues: match (args.venue, &args.map_by_venue) {
            (Some(venue), _) => VenueRule::all(venue),
            (None, Some(rule)) => rule.clone(),
            (None, None) => bail!("one of --venue and --map-by-venue is needed"),
        },
        currency: args.currency.clone(),
        sale_start: args.sale_start,
        hold_ttl_ms: args.hold_seconds * 1_000,
        seats_per_user_max: args.max_seats_per_user,
        category: args.category.clone(),
    };
    let needs_cluster = !args.dry_run || terms.venues.existing().next().is_some();
    let client = if needs_cluster { Some(context.connect().await?) } else { None };
    let existing = existing(client.as_ref(), &terms.venues).await?;

    let Import { events: lines, left_out: elsewhere, columns, mut notes, .. } =
        read_season(&text, args, &terms.venues, &existing)?;
    let total = lines.len() + elsewhere;
    let (events, refused) = choose(lines, args);
    let left_out = total - events.len() - refused.len();

    let now = Timestamp::now();
    let now_ms = u64::try_from(now.as_millisecond()).context("read the clock")?;
    let mut drafts = schedule::drafts(&events, &terms, &existing, now_ms);
    drafts.refused.splice(0..0, refused);

    let past = events.iter().filter(|event| event.begins < now).count();
    if past > 0 {
        notes.push(format!("{past} events lie in the past and can't be sold; check their dates"));
    }

    let stored = match &client {
        // A warning must not stop the import, so a shard that is down only shortens the list.
        Some(client) if !existing.is_empty() => client.events().await.unwrap_or_default(),
        Some(_) | None => Vec::new(),
    };
    let named = |spec: &EventSpec| {
        let begins = HallClock::of(spec).format(spec.date_ms, preview::START_FORMAT);
        format!("'{}' on {begins}", spec.name.escape_debug())
    };
    let clashes =
        clashes::find(&drafts.events, &stored).into_iter().map(|it| it.map(named)).collect();
    let mut are_there = vec![false; drafts.events.len()];
    let loaded = match &client {
        Some(client) if !args.dry_run => {
            put(client, &drafts, args.publish, context.reporter).await?
        }
        client => {
            if let Some(client) = client {
                are_there = find_events(client, &drafts.events)
                    .await
                    .context("check which events already exist")?;
            }
            let events_there = are_there.iter().filter(|&&is_there| is_there).count();
            let events_created = drafts.events.len() - events_there;
            Loaded {
                venues_created: drafts.venues.len(),
                events_created,
                events_there,
                ..Loaded::default()
            }
        }
    };
    let venues = drafts.venues.iter().chain(&existing);
    let categories: BTreeMap<_, Arc<[_]>> =
        venues.map(|(id, venue)| (id, venue.map.categories.as_slice().into())).collect();
    let previews = drafts.events.into_iter().zip(are_there).filter_map(|(draft, is_there)| {
        let categories = Arc::clone(categories.get(&draft.spec.venue)?);
        Some(Preview::new(draft.spec, categories, is_there))
    });
    let refused = drafts.refused.iter().chain(&loaded.refused).map(Refused::to_string).collect();
    Ok(Report {
        concerts: total,
        left_out,
        venues_created: loaded.venues_created,
        venues_already_there: loaded.venues_there,
        events_created: loaded.events_created,
        events_already_there: loaded.events_there,
        published: loaded.published,
        refused,
        notes,
        clashes,
        columns,
        events: args.dry_run.then(|| previews.collect()),
        dry_run: args.dry_run,
    })
}

fn read_file(args: &ImportArgs) -> anyhow::Result<String> {
    let sheet = args.sheet.as_deref();
    let text = text::read_table(&args.file, FILE_BYTES_MAX, args.encoding, sheet)?;
    if text.len() as u64 > FILE_BYTES_MAX {
        bail!("{} is larger than {FILE_BYTES_MAX} bytes", args.file.display());
    }

    // The table's parser would take JSON for headers, and ask for a date column. A bracket alone doesn't
    // tell, because a table's title may be in square brackets too.
    let start = text.trim_start_matches(|letter: char| letter == '[' || letter.is_whitespace());
    if start.starts_with(['{', ']']) {
        bail!(
            "{} is JSON, but a schedule must be a table; save it as CSV, xlsx or ods, with the \
             columns date, time and name",
            args.file.display()
        );
    }
    Ok(text)
}

fn read_season(
    text: &str,
    args: &ImportArgs,
    rule: &VenueRule,
    existing: &BTreeMap<VenueId, VenueDraft>,
) -> anyhow::Result<Import> {
    let mut options = season::Options::new(args.currency.as_str());
    options.columns = args.columns.clone().unwrap_or_default();
    options.date_order = args.date_order.unwrap_or_default();
    options.prices = args.prices.clone();
    options.venue = args.venue.and_then(|id| existing.get(&id)).map(|venue| venue.doc.name.clone());
    options.hall = args.hall.clone();
    season::import(text, &options, |name| hall_of(name, args, rule, existing))
        .with_context(|| format!("{} is refused, nothing changed", args.file.display()))
}

/// Returns the seats and the time zone of the hall that a table calls `name`.
fn hall_of(
    name: &str,
    args: &ImportArgs,
    rule: &VenueRule,
    existing: &BTreeMap<VenueId, VenueDraft>,
) -> Result<Hall, String> {
    match rule.seating(name) {
        Some(Seating::Existing(id)) => {
            let venue = existing.get(&id).ok_or_else(|| format!("there is no venue {id}"))?;
            let zone = zones::of_venue(&venue.doc.time_zone).map_err(|error| error.to_string())?;
            Ok(Hall::new(&venue.map, zone))
        }
        Some(Seating::Drawn { seats }) => {
            let unknown =
                || format!("the time zone of '{name}' is unknown: set it with --time-zone");
            let zone = args.time_zone.clone().ok_or_else(unknown)?;
            let map = hall::draw(seats)
                .ok_or_else(|| format!("can't generate a hall of {seats} seats"))?;
            Ok(Hall::new(&map, zone))
        }
        None => Err(format!("--map-by-venue has no entry for '{name}'")),
    }
}

/// Returns the events that the arguments select, and the lines that can't be imported.
fn choose(
    lines: Vec<Result<season::Event, season::Refusal>>,
    args: &ImportArgs,
) -> (Vec<season::Event>, Vec<Refused>) {
    let mut refused = Vec::new();
    let mut events = Vec::new();
    for line in lines {
        match line {
            Ok(event) => events.push(event),
            Err(refusal) => refused.push(Refused { what: refusal.place, reason: refusal.reason }),
        }
    }

    events.retain(|event| {
        args.from.is_none_or(|from| event.day >= from) && args.to.is_none_or(|to| event.day <= to)
    });
    events.truncate(args.limit.unwrap_or(usize::MAX));
    (events, refused)
}

/// Returns the existing venues that the rule names, with their maps.
async fn existing(
    client: Option<&Client>,
    rule: &VenueRule,
) -> anyhow::Result<BTreeMap<VenueId, VenueDraft>> {
    let mut venues = BTreeMap::new();
    let Some(client) = client else { return Ok(venues) };
    for id in rule.existing() {
        let doc = client.venue(id).await.with_context(|| format!("find venue {id}"))?.value.venue;
        let bytes = client
            .seat_map(id.slot(), doc.map)
            .await
            .with_context(|| format!("fetch the seat map of venue {id}"))?;
        let map = SeatMap::decode(&bytes).context("decode the seat map")?;
        venues.insert(id, VenueDraft { id, doc, map, map_bytes: bytes.into() });
    }
    Ok(venues)
}

async fn put(
    client: &Client,
    drafts: &Drafts,
    publish: bool,
    reporter: Reporter,
) -> anyhow::Result<Loaded> {
    let progress = reporter.progress("importing events");
    let loading = load(client, drafts.venues.values(), &drafts.events, publish, &progress);
    let loaded = Box::pin(loading).await;
    progress.finish_and_clear();
    loaded.context("create the events")
}

//! Makes the events to load, on sale and untouched, and ends them afterwards.

use std::time::Duration;

use anyhow::Context as _;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use indicatif::ProgressBar;
use rowlock_client::retry::Retry;
use rowlock_client::types::{EventId, EventSpec, Venue};
use rowlock_client::{Client, Error, key, load_test, subject};
use rowlock_cluster_import::hall;

/// Events that are made at once.
const IN_FLIGHT_MAX: usize = 32;
/// Time since the start of the sale: nodes' clocks may be behind ours.
const SALE_BEGAN_MS: u64 = 3_600_000;
const DAY_MS: u64 = 24 * 3_600_000;
const PRICE: u64 = 8_000;
/// Nothing expires while it is measured or read back.
const HOLD_TTL_MS: u64 = 3_600_000;
const SUBJECT: &str = "workload";
const OUTAGE_WAIT_MAX: Duration = Duration::from_secs(30);

/// Repeats a call while its shard is unavailable. A plain call gives up once a leader has been silent for two seconds,
/// which the load itself can cause on a small machine. A command must have the same key each time.
pub(super) async fn patiently<T, F>(call: impl FnMut() -> F) -> Result<T, Error>
where
    F: Future<Output = Result<T, Error>>,
{
    Retry::new().run(OUTAGE_WAIT_MAX, call).await
}

/// Makes `count` events of `seats` seats each.
pub async fn events(
    client: &Client,
    count: usize,
    seats: u32,
    progress: &ProgressBar,
) -> anyhow::Result<Vec<EventId>> {
    events_holding(client, count, seats, HOLD_TTL_MS, progress).await
}

/// Makes events whose holds last for `hold_ttl_ms`.
pub async fn events_holding(
    client: &Client,
    count: usize,
    seats: u32,
    hold_ttl_ms: u64,
    progress: &ProgressBar,
) -> anyhow::Result<Vec<EventId>> {
    let map = hall::draw_for_load(seats)
        .with_context(|| format!("can't generate a hall of {seats} seats"))?;
    let (bytes, categories) = (map.encode()?, map.categories.len());
    let principal = subject::user_id(SUBJECT);
    let venue = key::venue_id();
    let hash = patiently(|| client.put_seat_map(venue.slot(), &bytes, principal)).await?;
    let name = format!("Workload hall of {seats}");
    let doc = Venue {
        name: name.clone(),
        city: "Loadville".to_owned(),
        country: load_test::COUNTRY.to_owned(),
        address: String::new(),
        position_e6: None,
        map: hash,
        capacity: seats,
        time_zone: String::new(),
        organisation: None,
    };
    let venue_key = key::request_key();
    patiently(|| client.put_venue(venue, doc.clone(), principal, venue_key)).await?;

    let now_ms = u64::try_from(jiff::Timestamp::now().as_millisecond()).unwrap_or(0);
    let spec = EventSpec {
        name: "Workload".to_owned(),
        description: String::new(),
        category: load_test::CATEGORY.to_owned(),
        venue,
        venue_name: name,
        city: "Loadville".to_owned(),
        country: load_test::COUNTRY.to_owned(),
        date_ms: now_ms + 30 * DAY_MS,
        sale_start_ms: now_ms - SALE_BEGAN_MS,
        currency: "USD".to_owned(),
        prices: vec![PRICE; categories],
        image_url: String::new(),
        hold_ttl_ms,
        max_seats_per_user: 0,
        map: hash,
        position_e6: None,
        time_zone: String::new(),
        organisation: None,
    };
    progress.set_length(count as u64);
    stream::iter(0..count)
        .map(|_| one(client, &bytes, &spec, progress))
        .buffered(IN_FLIGHT_MAX)
        .try_collect()
        .await
}

/// Ends the sale of events that were loaded. Their bookings stay.
pub async fn end(client: &Client, events: &[EventId]) -> anyhow::Result<()> {
    let principal = subject::user_id(SUBJECT);
    let ended = stream::iter(events)
        .map(|&event| client.end_sales(event, principal, key::request_key()))
        .buffer_unordered(IN_FLIGHT_MAX)
        .try_for_each(|_| std::future::ready(Ok(())));
    ended.await.context("end sales for the test events")
}

async fn one(
    client: &Client,
    bytes: &[u8],
    spec: &EventSpec,
    progress: &ProgressBar,
) -> anyhow::Result<EventId> {
    let (event, principal) = (key::event_id(), subject::user_id(SUBJECT));
    let upload = || client.put_seat_map(event.slot(), bytes, principal);
    patiently(upload).await.context("upload the seat map")?;

    let create_key = key::request_key();
    let create = || client.create_event(event, spec.clone(), principal, create_key);
    patiently(create).await.context("make an event")?;

    let publish_key = key::request_key();
    let publish = || client.publish_event(event, principal, publish_key);
    patiently(publish).await.context("publish an event")?;

    progress.inc(1);
    Ok(event)
}

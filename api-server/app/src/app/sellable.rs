//! Finds the price categories of an event that have a place to sell. Only those count in the prices that buyers see and
//! search by.
//!
//! A category has none if the plan has no place in it, or if all its places are blocked, which includes those that a
//! change of the plan has removed. Held and sold places count, so that prices don't change while an event sells out.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use rowlock_client::types::{ChangeKind, Event, EventId, SeatMapHash};
use rowlock_client::{Client, Error};
use tokio::time::timeout;

use crate::app::App;
use crate::caches::values::ValueCache;
use crate::layout::Layout;

/// Longest wait for a read. The event must be shown even while its shard has no leader.
const READ_TIME_MAX: Duration = Duration::from_secs(1);
/// A seat map never changes, so even a replica without a leader can send it.
const MAP_AGE_MAX: Duration = Duration::from_hours(1);

/// Indexes of price categories.
pub type Categories = BTreeSet<u8>;

/// The categories of a seat map's places. It is far smaller than the map, so that the cache can hold it for every hall.
#[derive(Debug)]
struct MapSummary {
    /// The number of seats in each category that has any.
    seat_counts: BTreeMap<u8, u32>,
    /// The category of each standing area.
    areas: Vec<u8>,
}

impl MapSummary {
    fn of(layout: &Layout) -> Self {
        let mut seat_counts = BTreeMap::new();
        for &category in layout.seat_categories() {
            *seat_counts.entry(category).or_default() += 1;
        }
        Self { seat_counts, areas: layout.map.areas.iter().map(|area| area.category).collect() }
    }
}

#[derive(Debug, Default)]
pub(crate) struct SellableCache {
    summaries: ValueCache<SeatMapHash, Arc<MapSummary>>,
    /// The categories with a seat that is not blocked. The key has the event's map and its number of blocked seats, so
    /// most changes show before the feed has delivered them.
    unblocked: ValueCache<(EventId, SeatMapHash, u32), Categories>,
}

impl SellableCache {
    pub(crate) fn observe(&self, change: &ChangeKind) {
        if let ChangeKind::SeatsBlocked { event, .. } | ChangeKind::SeatsUnblocked { event, .. } =
            change
        {
            self.unblocked.invalidate_where(|(id, ..)| id == event);
        }
    }
}

/// Returns the categories that have a place to sell, or all that have a price if the cluster does not answer in time.
pub async fn categories(app: &App, event: &Event) -> Categories {
    match timeout(READ_TIME_MAX, Box::pin(read(app, &app.replicas, event))).await {
        Ok(Ok(categories)) => categories,
        Ok(Err(_)) | Err(_) => (0..=u8::MAX).take(event.spec.prices.len()).collect(),
    }
}

/// Returns the event's prices in these categories.
pub fn prices_in(event: &Event, categories: &Categories) -> Vec<u64> {
    categories.iter().filter_map(|&it| event.spec.prices.get(usize::from(it)).copied()).collect()
}

/// Returns the categories that have a place to sell. If everything is blocked, as before a sale is released, all
/// categories of the plan count, since the event must still show some price.
pub(crate) async fn read(app: &App, client: &Client, event: &Event) -> Result<Categories, Error> {
    let (map, blocked_count) = (event.spec.map, event.counts.blocked);
    let read_summary = || async {
        let layout = layout_of(app, client, event).await?;
        Ok::<_, Error>(Arc::new(MapSummary::of(&layout)))
    };
    let summary = app.sellable.summaries.get(map, read_summary).await?;

    // Reading the blocked seats loads a cold event into a node's memory. A few house seats can't fill a category, so most
    // events are spared that.
    let mut sellable = if summary.seat_counts.values().any(|&count| count <= blocked_count) {
        let key = (event.id, map, blocked_count);
        app.sellable.unblocked.get(key, || with_unblocked_seats(app, client, event)).await?
    } else {
        summary.seat_counts.keys().copied().collect()
    };

    let areas = summary.areas.iter().zip(&event.areas);
    let open_areas = areas.filter(|(_, counts)| counts.blocked < counts.capacity);
    sellable.extend(open_areas.map(|(&category, _)| category));

    if sellable.is_empty() {
        sellable.extend(summary.seat_counts.keys().chain(&summary.areas));
    }
    Ok(sellable)
}

async fn with_unblocked_seats(
    app: &App,
    client: &Client,
    event: &Event,
) -> Result<Categories, Error> {
    let layout = layout_of(app, client, event).await?;
    let groups = client.blocked(event.id).await?.value.seats;
    let blocked: BTreeSet<u32> = groups.into_iter().flat_map(|group| group.seats).collect();

    let seats = (0_u32..).zip(layout.seat_categories());
    Ok(seats.filter(|(seat, _)| !blocked.contains(seat)).map(|(_, &category)| category).collect())
}

async fn layout_of(app: &App, client: &Client, event: &Event) -> Result<Arc<Layout>, Error> {
    let (slot, map) = (event.id.slot(), event.spec.map);
    let any_replica = client.from_replicas(MAP_AGE_MAX);
    match app.layouts.get_without_caching(&any_replica, slot, map).await {
        // The map may be so new that this replica lacks it.
        Err(Error::Refused(_)) => app.layouts.get_without_caching(client, slot, map).await,
        found => found,
    }
}

//! Finds out how the plan of an event differs from its hall's, for the event's figures and links.

use std::time::Duration;

use api_base::events;
use futures_util::future::join;
use rowlock_client::Error;
use rowlock_client::types::Event;
use tokio::time::timeout;

use crate::app::App;
use crate::app::sellable;

/// Longest wait for a read. The event must be shown even while its shard has no leader, or the hall's is down.
const READ_TIME_MAX: Duration = Duration::from_millis(250);

/// A field has its default if it can't be read in time.
#[derive(Clone, Copy, Debug)]
pub struct OwnPlan {
    /// True if the event's map is not the one that its hall has.
    pub has_own_map: bool,
    /// Seats that a change of the plan has removed. The cluster counts them as blocked.
    pub removed_seats: u32,
    /// The lowest and the highest price of the places that can be sold.
    pub price_range: (u64, u64),
}

pub async fn of(app: &App, event: &Event) -> OwnPlan {
    let (venue, map, blocked) = (event.spec.venue, event.spec.map, event.counts.blocked);
    let read_map = || async { app.replicas.venue(venue).await.map(|it| it.value.venue.map) };
    let of_hall = timeout(READ_TIME_MAX, app.venue_maps.get(venue, read_map));
    let (of_hall, categories) = join(of_hall, sellable::categories(app, event)).await;
    let price_range = events::price_range(&sellable::prices_in(event, &categories));
    let has_own_map = matches!(of_hall, Ok(Ok(other)) if other != map);
    if blocked == 0 {
        return OwnPlan { has_own_map, removed_seats: 0, price_range };
    }

    let read_count = || async {
        let removed = app.inventory.removed_seats(event.id).await?;
        Ok::<_, Error>(u32::try_from(removed.len()).unwrap_or(u32::MAX))
    };
    let count = app.removed_seat_counts.get((event.id, map, blocked), read_count);
    let count = timeout(READ_TIME_MAX, count).await.ok().and_then(Result::ok);
    OwnPlan { has_own_map, removed_seats: count.unwrap_or(0).min(blocked), price_range }
}

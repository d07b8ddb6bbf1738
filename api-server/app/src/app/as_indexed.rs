//! Takes the places that can't be sold out of an event, before it enters the search index.

use rowlock_client::types::Event;
use rowlock_client::{Client, Error};

use crate::app::App;
use crate::app::sellable;

/// Returns the event without its removed seats, and with only the prices that can be paid.
///
/// Those prices are not in the order of the categories any more, so the result is only good for the index.
pub(crate) async fn as_indexed(
    app: &App,
    client: &Client,
    mut event: Event,
) -> Result<Event, Error> {
    if event.life.archived_ms != 0 {
        return Ok(event);
    }

    if event.spec.prices.windows(2).any(|pair| pair[0] != pair[1]) {
        match Box::pin(sellable::read(app, client, &event)).await {
            Ok(categories) => event.spec.prices = sellable::prices_in(&event, &categories),
            // A refusal would come again, and keep the shard's other events out of the index too.
            Err(Error::Refused(_)) => {}
            Err(error) => return Err(error),
        }
    }

    // The cluster counts removed seats as blocked.
    if event.counts.blocked > 0 {
        // If seats were blocked or unblocked since the event was read, the feed has the event read again.
        let removed = Box::pin(client.removed_seats(event.id)).await?.len();
        let removed = u32::try_from(removed).unwrap_or(u32::MAX).min(event.counts.blocked);
        event.counts.blocked -= removed;
        event.counts.total = event.counts.total.saturating_sub(removed);
    }
    Ok(event)
}

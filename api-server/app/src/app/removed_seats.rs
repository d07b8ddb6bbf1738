//! Corrects the counts of an event whose plan has lost seats. The cluster counts those as blocked.

use rowlock_client::types::{Event, EventId};
use rowlock_client::{Client, Error};
use rowlock_facts::attributes::AttributesOf;
use rowlock_facts::attributes::keys::event::ANNOUNCED_MAP;

/// Takes the removed seats out of an event's counts, for the search index.
///
/// Reading them loads a cold event into a node's memory, so only events whose plan has changed are asked.
pub(crate) async fn without_removed_seats(
    client: &Client,
    mut event: Event,
    attributes: &AttributesOf<EventId>,
) -> Result<Event, Error> {
    if event.counts.blocked == 0 || event.life.archived_ms != 0 || !attributes.has(ANNOUNCED_MAP) {
        return Ok(event);
    }

    // If seats were blocked or unblocked since the event was read, the feed has the event read again.
    let removed = Box::pin(client.removed_seats(event.id)).await?.len();
    let removed = u32::try_from(removed).unwrap_or(u32::MAX).min(event.counts.blocked);
    event.counts.blocked -= removed;
    event.counts.total = event.counts.total.saturating_sub(removed);
    Ok(event)
}

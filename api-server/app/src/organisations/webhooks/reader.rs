//! Converts changes of a feed to messages: finds the organisation of each event, and the data that a change lacks.

use std::sync::Arc;

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use rowlock_client::Error;
use rowlock_client::messages::{self, About, of_sale};
use rowlock_client::organisations::Organisation;
use rowlock_client::types::{BookingId, Change, ChangeKind, EventId, OrganisationId, ShardId};
use serde_json::Value;
use tokio::time::Instant;

use super::delivery::is_subscribed;
use super::shop_messages;
use crate::app::App;
use crate::app::restores::RestoreTimes;
use crate::delivery::webhook_sender::message::{Message, body};

/// One change can end a thousand holds. Buyers must not wait behind the reads of all of them.
const CONCURRENT_READS_MAX: usize = 64;

type Addressed = (OrganisationId, Arc<Message>);

/// Converts changes to messages, each for the organisation that owns the event.
#[derive(Debug)]
pub(super) struct Reader {
    app: App,
    changes: messages::Reader,
    /// The time at which the latest changes came in.
    received: Option<Instant>,
}

impl Reader {
    pub(super) fn new(app: App) -> Self {
        Self { changes: messages::Reader::new(app.inventory.clone()), app, received: None }
    }

    /// Returns an organisation as it was after the latest changes. An older copy could lack an endpoint that another
    /// server has added, whose messages would then be lost.
    pub(super) async fn organisation(
        &self,
        id: OrganisationId,
    ) -> Result<Option<Arc<Organisation>>, Error> {
        self.app.members.get_since(&self.app.inventory, id, self.received).await
    }

    async fn owner_of(&self, event: EventId) -> Result<Option<OrganisationId>, Error> {
        match self.app.cached_event(event).await {
            Ok(event) => Ok(event.spec.organisation),
            Err(Error::Refused(_)) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Returns the messages for the changes, in their order.
    pub(super) async fn read(
        &mut self,
        shard: ShardId,
        changes: &[Change],
    ) -> Result<Vec<Addressed>, Error> {
        self.received = Some(Instant::now());
        let mut converted = Vec::new();
        for change in changes {
            converted.extend(self.of_sale(shard, change).await?);
            converted.extend(self.for_shops(shard, change).await?);
        }
        Ok(converted)
    }

    /// Returns the event of a message, and its organisation.
    async fn locate(
        &mut self,
        change: &Change,
        about: About,
    ) -> Result<Option<(EventId, OrganisationId)>, Error> {
        let Some(event) = self.changes.event_of(change, about).await? else { return Ok(None) };
        Ok(self.owner_of(event).await?.map(|owner| (event, owner)))
    }

    async fn is_wanted(&self, owner: OrganisationId, kind: &str) -> Result<bool, Error> {
        let organisation = self.organisation(owner).await?;
        let mut webhooks = organisation.iter().flat_map(|it| it.webhooks.iter());
        Ok(webhooks.any(|(_, it)| it.endpoint.enabled && is_subscribed(&it.endpoint.kinds, kind)))
    }

    async fn of_sale(
        &mut self,
        shard: ShardId,
        change: &Change,
    ) -> Result<Option<Addressed>, Error> {
        let Some(sale) = of_sale(change) else { return Ok(None) };
        let Some((event, owner)) = self.locate(change, sale.about).await? else { return Ok(None) };
        let (kind, about) = (sale.kind, sale.about);
        let Some(mut data) = self.changes.data(change, sale, event).await? else { return Ok(None) };
        let booking = match about {
            About::Booking(booking) | About::Exchange(booking) => Some(booking),
            About::Event(_) => None,
        };
        if let Some(booking) = booking
            && kind.starts_with("booking.")
            && self.is_wanted(owner, kind).await?
        {
            Box::pin(shop_messages::add_customer(&self.app, booking, &mut data)).await?;
        }
        let restores = self.app.restore_times(change.revision).await?;
        Ok(Some((owner, message(restores, shard, change, (0, kind), booking, &data))))
    }

    async fn for_shops(
        &mut self,
        shard: ShardId,
        change: &Change,
    ) -> Result<Vec<Addressed>, Error> {
        let mut reads = Vec::new();
        // A refund's first message is `booking.refunded`.
        let first = usize::from(matches!(change.kind, ChangeKind::PlacesRefunded { .. }));
        for (nth, (kind, booking)) in (first..).zip(shop_messages::of(change)) {
            let Some((event, owner)) = self.locate(change, About::Booking(booking)).await? else {
                continue;
            };
            // Thousands of holds expire at an on-sale, so they are read only for an endpoint that wants them.
            if self.is_wanted(owner, kind).await? {
                let app = self.app.clone();
                reads.push(async move {
                    let data = shop_messages::data(&app, change, event, booking).await?;
                    let restores = app.restore_times(change.revision).await?;
                    Ok::<_, Error>(data.map(|data| {
                        (owner, message(restores, shard, change, (nth, kind), Some(booking), &data))
                    }))
                });
            }
        }
        let found: Vec<_> =
            stream::iter(reads).buffered(CONCURRENT_READS_MAX).try_collect().await?;
        Ok(found.into_iter().flatten().collect())
    }
}

fn message(
    restores: &RestoreTimes,
    shard: ShardId,
    change: &Change,
    (nth, kind): (usize, &'static str),
    booking: Option<BookingId>,
    data: &Value,
) -> Arc<Message> {
    let (revision, id) = (change.revision, restores.message_id(shard.0, change.revision, nth));
    Arc::new(Message { revision, nth, booking, kind, id, body: body(kind, change.time_ms, data) })
}

//! Publishes the events of the feeds.

use std::sync::Arc;

use rowlock_client::Client;
use rowlock_client::types::{Change, ShardId};
use rowlock_proto::backup::changes_between;
use serde::Serialize;
use tokio::sync::watch;

use super::{Broker, DeadLetters, Metrics, Writer};
use crate::follow::{self, Followed, Work, follow};

/// Settings for publishing events.
#[derive(Clone, Debug)]
pub struct PublishSettings {
    /// Name of the consumer for which shards keep their feeds.
    pub name: String,
    /// Ends once all events from before the start are published.
    pub once: bool,
    pub dead_letters: DeadLetters,
    pub metrics: Arc<Metrics>,
}

/// Published events of a shard.
#[derive(Clone, Debug, Serialize)]
pub struct Published {
    pub shard: u32,
    /// Events that the broker stored.
    pub events: u64,
    /// Revision of the newest change that was processed.
    pub revision: u64,
}

/// Publishes the events of all shards until `stop` is set, each over a connection of its own from `connect`. A new
/// consumer begins with the next change.
pub async fn publish(
    client: &Client,
    settings: &PublishSettings,
    connect: impl Fn() -> Box<dyn Broker>,
    stop: &watch::Sender<bool>,
) -> anyhow::Result<Vec<Published>> {
    let feeds = follow::Subscription { name: &settings.name, begin: None, once: settings.once };
    let begin = |_| {
        let (broker, writer) = (connect(), Writer::new(client));
        let (dead_letters, metrics) =
            (settings.dead_letters.clone(), Arc::clone(&settings.metrics));
        Ok(Publisher { broker, writer, dead_letters, metrics, events: 0 })
    };
    let all = follow(client, feeds, stop, begin).await?;
    let summarize = |Followed { shard, revision, work }: Followed<Publisher>| Published {
        shard: shard.0,
        events: work.events,
        revision,
    };
    Ok(all.into_iter().map(summarize).collect())
}

/// Publishes the events of one shard.
struct Publisher {
    broker: Box<dyn Broker>,
    writer: Writer,
    dead_letters: DeadLetters,
    metrics: Arc<Metrics>,
    events: u64,
}

impl Work for Publisher {
    async fn changes(&mut self, shard: ShardId, changes: &[Change]) -> anyhow::Result<()> {
        let events = self.writer.events(shard, changes).await?;
        if events.is_empty() {
            return Ok(());
        }
        let refused = self.broker.store(&events).await;
        let refused = refused.inspect_err(|_| self.metrics.failed())?;
        self.dead_letters.add(&refused)?;
        for letter in &refused {
            let (id, reason) = (&letter.event.id, &letter.reason);
            tracing::error!(id, reason, "the broker rejected an event");
        }
        let stored = (events.len() - refused.len()) as u64;
        self.metrics.stored(stored, refused.len() as u64);
        self.events += stored;
        Ok(())
    }

    fn missed(&mut self, shard: ShardId, after: u64, until: u64) {
        self.metrics.missed(changes_between(after, until));
        tracing::error!(
            shard = shard.0,
            after,
            until,
            "changes were compacted from the feed before they could be published"
        );
    }
}

//! Events as brokers store them: CloudEvents 1.0, written as JSON.

use rowlock_client::messages::{self, Reader, all, id};
use rowlock_client::restores::Restores;
use rowlock_client::types::{Change, EventId, ShardId};
use rowlock_client::{Client, Error};
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The media type of an event in JSON.
pub(super) const MEDIA_TYPE: &str = "application/cloudevents+json";

/// An event as it is published. Fields are named as CloudEvents names them.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Event {
    specversion: String,
    /// The same however often it is sent.
    pub id: String,
    /// The shard that it happened in. Ids are unique within it.
    source: String,
    #[serde(rename = "type")]
    pub kind: String,
    /// The booking or event that it is about. Events of one subject are in order.
    pub subject: String,
    time: String,
    datacontenttype: String,
    /// Grows with each event of a source, also when compared as text.
    sequence: String,
    data: Value,
}

impl Event {
    /// The id of the concert, match or play that it belongs to.
    pub(super) fn event_id(&self) -> &str {
        self.data["eventId"].as_str().unwrap_or_default()
    }

    /// Returns a name that no event of another shard or cluster has.
    pub(super) fn unique_id(&self) -> String {
        format!("{}/{}", self.source, self.id)
    }

    /// Returns the event in the binary mode of CloudEvents: its attributes, and its data with names in snake case.
    pub(super) fn to_flat(&self) -> ([(&'static str, &str); 8], Vec<u8>) {
        let headers = [
            ("content-type", self.datacontenttype.as_str()),
            ("ce_specversion", &self.specversion),
            ("ce_id", &self.id),
            ("ce_source", &self.source),
            ("ce_type", &self.kind),
            ("ce_subject", &self.subject),
            ("ce_time", &self.time),
            ("ce_sequence", &self.sequence),
        ];
        (headers, snake_case(&self.data).to_string().into_bytes())
    }

    /// Returns true if its names are words, as ours are: brokers take them apart. For events read from a file.
    pub(super) fn is_sound(&self) -> bool {
        let fits = |it: char| it.is_ascii_alphanumeric() || "-._".contains(it);
        let names = [&self.id, &self.kind, &self.subject, self.event_id()];
        names.iter().all(|name| !name.is_empty() && name.chars().all(fits))
            && self.source.chars().all(|it| it == '/' || fits(it))
    }

    pub(super) fn to_json(&self) -> serde_json::Result<Vec<u8>> {
        serde_json::to_vec(self)
    }
}

fn snake_case(value: &Value) -> Value {
    let rename = |name: &str| {
        let mut renamed = String::new();
        for letter in name.chars() {
            renamed.extend(letter.is_ascii_uppercase().then_some('_'));
            renamed.push(letter.to_ascii_lowercase());
        }
        renamed
    };
    match value {
        Value::Object(fields) => {
            fields.iter().map(|(name, value)| (rename(name), snake_case(value))).collect()
        }
        Value::Array(items) => items.iter().map(snake_case).collect(),
        other => other.clone(),
    }
}

/// Converts changes of a cluster to events.
#[derive(Debug)]
pub struct Writer {
    client: Client,
    cluster: String,
    /// All shards have the same earlier clusters, so they are read once, with the first event.
    restores: Option<Restores>,
    reader: Reader,
}

impl Writer {
    pub fn new(client: &Client) -> Self {
        let cluster = hex::encode(client.map().cluster);
        let reader = Reader::new(client.clone());
        Self { client: client.clone(), cluster, restores: None, reader }
    }

    /// Returns the id of the cluster that made a change. That cluster may have published the change before a restore,
    /// and receivers recognise a duplicate only by the same source.
    async fn cluster_of(&mut self, change: &Change, event: EventId) -> Result<String, Error> {
        if self.restores.is_none() {
            match self.client.restores(event).await {
                Ok(found) => self.restores = Some(found.value),
                // An archive may have events that a restore has lost.
                Err(Error::Refused(_)) => {}
                Err(error) => return Err(error),
            }
        }

        let earlier = self.restores.as_ref().and_then(|it| it.earlier_cluster(change.revision));
        Ok(earlier.map_or_else(|| self.cluster.clone(), hex::encode))
    }

    /// Returns the events of the changes, in their order.
    pub async fn events(
        &mut self,
        shard: ShardId,
        changes: &[Change],
    ) -> Result<Vec<Event>, Error> {
        let mut events = Vec::new();
        for change in changes {
            for (nth, message) in all(change).into_iter().enumerate() {
                let (kind, about) = (message.kind, message.about);
                let Some(event) = self.reader.event_of(change, about).await? else { continue };
                let Some(data) = self.reader.data(change, message, event).await? else { continue };
                let cluster = self.cluster_of(change, event).await?;
                events.push(Event {
                    specversion: "1.0".to_owned(),
                    id: id(shard.0, change.revision, nth),
                    source: format!("/rowlock/{cluster}/{}", shard.0),
                    kind: kind.to_owned(),
                    subject: data["bookingId"]
                        .as_str()
                        .map_or_else(|| event.to_string(), str::to_owned),
                    time: messages::time(change.time_ms),
                    datacontenttype: "application/json".to_owned(),
                    sequence: format!("{:020}", change.revision),
                    data,
                });
            }
        }
        Ok(events)
    }
}

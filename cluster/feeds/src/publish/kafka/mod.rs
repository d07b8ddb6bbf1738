//! Kafka, and all brokers that speak its protocol. A topic's partitions keep their records in order. The subject of an
//! event decides its partition: the one that Kafka's Java client chooses for this key.
//!
//! Owns: the choice of topics and partitions; `connection` talks to one server, and `scram` logs in with a password. Invariant:
//! each partition has one batch in flight, and the next one only follows when all in-sync replicas have it.

mod connection;
pub mod scram;

use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::time::Duration;

use anyhow::{Context as _, anyhow, bail};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::MetadataResponse;
use rowlock_cluster_base::socket::Server;
use tokio::time::sleep;

use self::connection::Connection;
pub use self::scram::Mechanism;
use super::event::MEDIA_TYPE;
use super::{Access, DeadLetter, Event, Protocol};

/// Default port of Kafka.
pub const PORT: u16 = 9092;
/// Largest batch. By default, a partition takes 1 MiB at once.
const BATCH_BYTES: usize = 512 << 10;
/// Number of partitions of a topic that we make.
const PARTITIONS: i32 = 12;
/// Number of times that a new topic is checked for leaders.
const TRIES_MAX: usize = 50;
const PAUSE: Duration = Duration::from_millis(200);

/// A Kafka cluster, and the form that events have in it.
#[derive(Clone, Debug)]
pub struct Kafka {
    pub access: Access,
    /// Mechanism for a login with a password.
    pub mechanism: Mechanism,
    pub topics: Topics,
    /// A record's value is the event's data alone, and its attributes are headers.
    pub flat: bool,
}

#[derive(Clone, Debug)]
pub enum Topics {
    One(String),
    /// Each type of event has a topic, which is named by the prefix and the type.
    PerType {
        prefix: String,
    },
}

/// The known servers and topics of a cluster, and the connections to it.
pub struct Cluster {
    /// The connection to the server that was named, which is asked for metadata.
    bootstrap: Connection,
    servers: BTreeMap<i32, Server>,
    /// By topic and partition.
    leaders: BTreeMap<String, Vec<i32>>,
    connections: BTreeMap<i32, Connection>,
}

impl fmt::Debug for Cluster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Cluster").field("leaders", &self.leaders).finish_non_exhaustive()
    }
}

/// An event as a record.
struct Message<'a> {
    event: &'a Event,
    headers: Vec<(&'static str, &'a str)>,
    body: Vec<u8>,
}

impl Message<'_> {
    fn bytes(&self) -> usize {
        let headers = self.headers.iter().map(|(name, value)| name.len() + value.len());
        self.event.subject.len() + self.body.len() + headers.sum::<usize>()
    }
}

/// Events that go to one partition together.
type Batch<'a> = Vec<Message<'a>>;

impl Protocol for Kafka {
    type Connection = Cluster;

    async fn connect(&self, server: &Server) -> anyhow::Result<Cluster> {
        let mut bootstrap = self.open(server).await?;
        // The kernel accepts connections for a frozen server too, so only an answer shows that it works.
        bootstrap.metadata(None).await?;
        let (servers, leaders, connections) = Default::default();
        Ok(Cluster { bootstrap, servers, leaders, connections })
    }

    async fn store(
        &self,
        cluster: &mut Cluster,
        events: &[Event],
    ) -> anyhow::Result<Vec<DeadLetter>> {
        let mut by_topic: BTreeMap<String, Vec<Message<'_>>> = BTreeMap::new();
        for event in events {
            let topic = match &self.topics {
                Topics::One(topic) => topic.clone(),
                Topics::PerType { prefix } => format!("{prefix}{}", event.kind),
            };
            by_topic.entry(topic).or_default().push(self.message(event)?);
        }
        let mut refused = Vec::new();
        for (topic, messages) in by_topic {
            refused.extend(self.store_in(cluster, &topic, messages).await?);
        }
        Ok(refused)
    }
}

impl Kafka {
    fn message<'a>(&self, event: &'a Event) -> anyhow::Result<Message<'a>> {
        if self.flat {
            let (headers, body) = event.to_flat();
            return Ok(Message { event, headers: headers.into(), body });
        }
        Ok(Message { event, headers: vec![("content-type", MEDIA_TYPE)], body: event.to_json()? })
    }

    async fn open(&self, server: &Server) -> anyhow::Result<Connection> {
        Connection::open(server, &self.access, self.mechanism).await
    }

    /// Returns the leaders of the topic's partitions, and makes the topic if there is none.
    async fn find_topic(&self, cluster: &mut Cluster, name: &str) -> anyhow::Result<Vec<i32>> {
        if let Some(leaders) = cluster.leaders.get(name) {
            return Ok(leaders.clone());
        }
        for _ in 0..TRIES_MAX {
            let found = cluster.bootstrap.metadata(Some(name)).await?;
            for broker in &found.brokers {
                cluster.servers.insert(broker.node_id.0, server(&broker.host, broker.port)?);
            }
            let topic =
                found.topics.first().context("the topic is missing from Kafka's metadata")?;
            match ResponseError::try_from_code(topic.error_code) {
                None if topic.partitions.iter().all(|it| it.leader_id.0 >= 0) => {
                    let leaders = leaders(&found)?;
                    cluster.leaders.insert(name.to_owned(), leaders.clone());
                    return Ok(leaders);
                }
                None | Some(ResponseError::LeaderNotAvailable) => {}
                Some(ResponseError::UnknownTopicOrPartition) => {
                    let controller = cluster.servers.get(&found.controller_id.0);
                    let controller = controller.context("the Kafka cluster has no controller")?;
                    self.open(controller).await?.create_topic(name, PARTITIONS).await?;
                }
                Some(error) => bail!("Kafka returned an error for the topic {name}: {error}"),
            }
            sleep(PAUSE).await;
        }
        bail!("the topic {name} has no leaders")
    }

    async fn store_in(
        &self,
        cluster: &mut Cluster,
        topic: &str,
        messages: Vec<Message<'_>>,
    ) -> anyhow::Result<Vec<DeadLetter>> {
        let leaders = self.find_topic(cluster, topic).await?;
        let mut queues = batches(messages, leaders.len())?;
        let mut refused = Vec::new();
        loop {
            // The next batch of each partition, by the server that leads it.
            let mut next: BTreeMap<i32, BTreeMap<i32, Batch<'_>>> = BTreeMap::new();
            for (&partition, queue) in &mut queues {
                if let Some(batch) = queue.pop_front() {
                    let leader = usize::try_from(partition).ok().and_then(|it| leaders.get(it));
                    let leader = *leader.context("a Kafka partition has no leader")?;
                    next.entry(leader).or_default().insert(partition, batch);
                }
            }
            if next.is_empty() {
                break;
            }
            for (leader, batches) in next {
                if !cluster.connections.contains_key(&leader) {
                    let server = cluster
                        .servers
                        .get(&leader)
                        .context("Kafka's metadata has no address for a partition's leader")?;
                    let connection = self.open(server).await?;
                    cluster.connections.insert(leader, connection);
                }
                let connection = cluster
                    .connections
                    .get_mut(&leader)
                    .context("no connection to the partition's leader")?;
                let outcomes = connection.produce(topic, &batches).await?;
                for (partition, batch) in batches {
                    let outcome = outcomes
                        .get(&partition)
                        .context("a partition is missing from Kafka's response")?;
                    match ResponseError::try_from_code(*outcome) {
                        None => {}
                        Some(error) if !is_about_records(error) => {
                            bail!(
                                "Kafka rejected events for {topic}, partition {partition}: {error}"
                            );
                        }
                        Some(error) if batch.len() == 1 => {
                            let letter = |Message { event, .. }: Message<'_>| DeadLetter {
                                reason: error.to_string(),
                                event: event.clone(),
                            };
                            refused.extend(batch.into_iter().map(letter));
                        }
                        // One of the events is to blame, so they are sent again one by one.
                        Some(_) => {
                            let queue = queues.entry(partition).or_default();
                            batch.into_iter().rev().for_each(|it| queue.push_front(vec![it]));
                        }
                    }
                }
            }
        }
        Ok(refused)
    }
}

/// Returns true if the server will never take records because of what they are.
const fn is_about_records(error: ResponseError) -> bool {
    matches!(
        error,
        ResponseError::MessageTooLarge
            | ResponseError::RecordListTooLarge
            | ResponseError::InvalidRecord
    )
}

fn server(host: &str, port: i32) -> anyhow::Result<Server> {
    Ok(Server {
        host: host.to_owned(),
        port: u16::try_from(port).context("parse the broker's port")?,
    })
}

fn leaders(found: &MetadataResponse) -> anyhow::Result<Vec<i32>> {
    let partitions = found.topics.iter().flat_map(|topic| &topic.partitions);
    let leaders: BTreeMap<i32, i32> =
        partitions.map(|it| (it.partition_index, it.leader_id.0)).collect();
    if leaders.is_empty() || !leaders.keys().copied().eq((0..).take(leaders.len())) {
        bail!("the topic lacks partitions");
    }
    Ok(leaders.into_values().collect())
}

/// Returns the batches of each partition, in order and of a size that a server takes.
fn batches(
    messages: Vec<Message<'_>>,
    partitions: usize,
) -> anyhow::Result<BTreeMap<i32, VecDeque<Batch<'_>>>> {
    let partitions = u32::try_from(partitions)?;
    let mut queues: BTreeMap<i32, VecDeque<Batch<'_>>> = BTreeMap::new();
    let mut filled: BTreeMap<i32, usize> = BTreeMap::new();
    for message in messages {
        let partition = i32::try_from(hash(message.event.subject.as_bytes()) % partitions)
            .map_err(|_| anyhow!("too many partitions"))?;
        let (queue, bytes) =
            (queues.entry(partition).or_default(), filled.entry(partition).or_default());
        if *bytes + message.bytes() > BATCH_BYTES || queue.is_empty() {
            queue.push_back(Vec::new());
            *bytes = 0;
        }
        *bytes += message.bytes();
        if let Some(batch) = queue.back_mut() {
            batch.push(message);
        }
    }
    Ok(queues)
}

/// Returns the hash of a key as Kafka's Java client computes it: murmur2 without the sign.
pub fn hash(key: &[u8]) -> u32 {
    const M: u32 = 0x5bd1_e995;
    let len = u32::try_from(key.len()).unwrap_or(u32::MAX);
    let mut hash = 0x9747_b28c ^ len;
    let (words, rest) = key.as_chunks::<4>();
    for word in words {
        let mixed = u32::from_le_bytes(*word).wrapping_mul(M);
        hash = hash.wrapping_mul(M) ^ (mixed ^ (mixed >> 24)).wrapping_mul(M);
    }
    if !rest.is_empty() {
        let last = rest.iter().rev().fold(0, |last, &byte| (last << 8) | u32::from(byte));
        hash = (hash ^ last).wrapping_mul(M);
    }
    hash = (hash ^ (hash >> 13)).wrapping_mul(M);
    (hash ^ (hash >> 15)) & 0x7fff_ffff
}

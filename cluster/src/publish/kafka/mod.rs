//! Kafka, and all brokers that speak its protocol. A topic's partitions keep their records in order. The subject of an
//! event decides its partition: the one that Kafka's own clients choose for this key.
//!
//! Owns: the choice of partitions; `connection` talks to one server, and `scram` logs in with a password. Invariant:
//! each partition has one batch in flight, and the next one only follows when all in-sync replicas have it.

mod connection;
mod scram;

use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::time::Duration;

use anyhow::{Context as _, anyhow, bail};
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::MetadataResponse;
use tokio::time::{Instant, sleep, timeout};

use self::connection::Connection;
pub use self::scram::Mechanism;
use super::{Access, Broker, DeadLetter, Event};
use crate::socket::Server;

/// Default port of Kafka.
pub const PORT: u16 = 9092;
/// Timeout for storing events.
const TIME_MAX: Duration = Duration::from_secs(60);
/// Age from which an idle connection is opened again: servers close those that are silent for some minutes.
const IDLE_MAX: Duration = Duration::from_secs(60);
/// Largest batch. By default, a partition takes 1 MiB at once.
const BATCH_BYTES: usize = 512 << 10;
/// Number of partitions of a topic that we make.
const PARTITIONS: i32 = 12;
/// Number of times that a new topic is checked for leaders.
const TRIES_MAX: usize = 50;
const PAUSE: Duration = Duration::from_millis(200);

/// A topic of a Kafka cluster.
#[derive(Debug)]
pub struct Kafka {
    servers: Vec<Server>,
    access: Access,
    mechanism: Mechanism,
    topic: String,
    cluster: Option<Cluster>,
}

/// The servers that lead the topic's partitions.
struct Cluster {
    servers: BTreeMap<i32, Server>,
    /// By partition.
    leaders: Vec<i32>,
    connections: BTreeMap<i32, Connection>,
    used: Instant,
}

impl fmt::Debug for Cluster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Cluster").field("leaders", &self.leaders).finish_non_exhaustive()
    }
}

/// Events that go to one partition together.
type Batch<'a> = Vec<(&'a Event, Vec<u8>)>;

impl Kafka {
    pub const fn new(
        servers: Vec<Server>,
        access: Access,
        mechanism: Mechanism,
        topic: String,
    ) -> Self {
        Self { servers, access, mechanism, topic, cluster: None }
    }

    async fn open(&self, server: &Server) -> anyhow::Result<Connection> {
        Connection::open(server, &self.access, self.mechanism).await
    }

    /// Asks the servers in turn for the metadata of the whole cluster.
    async fn connect(&self) -> anyhow::Result<Cluster> {
        let mut last = None;
        for server in &self.servers {
            match self.open(server).await {
                Ok(connection) => return self.find_topic(connection).await,
                Err(error) => last = Some(error),
            }
        }
        Err(last.context("no server is named")?)
    }

    /// Finds the servers of the topic, and makes the topic if there is none.
    async fn find_topic(&self, mut connection: Connection) -> anyhow::Result<Cluster> {
        for _ in 0..TRIES_MAX {
            let found = connection.metadata(&self.topic).await?;
            let topic = found.topics.first().context("an answer without the topic")?;
            match ResponseError::try_from_code(topic.error_code) {
                None if topic.partitions.iter().all(|it| it.leader_id.0 >= 0) => {
                    return read(&found);
                }
                None | Some(ResponseError::LeaderNotAvailable) => {}
                Some(ResponseError::UnknownTopicOrPartition) => {
                    let controller =
                        found.brokers.iter().find(|it| it.node_id == found.controller_id);
                    let controller = controller.context("the cluster has no controller")?;
                    let mut controller =
                        self.open(&server(&controller.host, controller.port)?).await?;
                    controller.create_topic(&self.topic, PARTITIONS).await?;
                }
                Some(error) => bail!("Kafka says of the topic {}: {error}", self.topic),
            }
            sleep(PAUSE).await;
        }
        bail!("the topic {} has no leaders", self.topic)
    }

    async fn store_all(&mut self, events: &[Event]) -> anyhow::Result<Vec<DeadLetter>> {
        // The connections are put back only after success: after an error or a cancelled call, one may be in the
        // middle of a request.
        let mut cluster = match self.cluster.take() {
            Some(cluster) if cluster.used.elapsed() < IDLE_MAX => cluster,
            Some(_) | None => self.connect().await?,
        };
        let mut queues = batches(events, cluster.leaders.len())?;
        let mut refused = Vec::new();
        loop {
            // The next batch of each partition, by the server that leads it.
            let mut next: BTreeMap<i32, BTreeMap<i32, Batch<'_>>> = BTreeMap::new();
            for (&partition, queue) in &mut queues {
                if let Some(batch) = queue.pop_front() {
                    let leader =
                        usize::try_from(partition).ok().and_then(|it| cluster.leaders.get(it));
                    let leader = *leader.context("a partition without a leader")?;
                    next.entry(leader).or_default().insert(partition, batch);
                }
            }
            if next.is_empty() {
                break;
            }
            for (leader, batches) in next {
                if !cluster.connections.contains_key(&leader) {
                    let server =
                        cluster.servers.get(&leader).context("a leader without an address")?;
                    let connection = self.open(server).await?;
                    cluster.connections.insert(leader, connection);
                }
                let connection = cluster.connections.get_mut(&leader).context("no connection")?;
                let outcomes = connection.produce(&self.topic, &batches).await?;
                for (partition, batch) in batches {
                    let outcome =
                        outcomes.get(&partition).context("a partition is missing in the answer")?;
                    match ResponseError::try_from_code(*outcome) {
                        None => {}
                        Some(error) if !is_about_records(error) => {
                            bail!("Kafka does not store events in partition {partition}: {error}");
                        }
                        Some(error) if batch.len() == 1 => {
                            let letter = |(event, _): (&Event, _)| DeadLetter {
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
        cluster.used = Instant::now();
        self.cluster = Some(cluster);
        Ok(refused)
    }
}

impl Broker for Kafka {
    fn store<'a>(
        &'a mut self,
        events: &'a [Event],
    ) -> BoxFuture<'a, anyhow::Result<Vec<DeadLetter>>> {
        async { timeout(TIME_MAX, self.store_all(events)).await.context("Kafka does not answer")? }
            .boxed()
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
    Ok(Server { host: host.to_owned(), port: u16::try_from(port).context("read a port")? })
}

fn read(found: &MetadataResponse) -> anyhow::Result<Cluster> {
    let mut servers = BTreeMap::new();
    for broker in &found.brokers {
        servers.insert(broker.node_id.0, server(&broker.host, broker.port)?);
    }
    let partitions = found.topics.iter().flat_map(|topic| &topic.partitions);
    let leaders: BTreeMap<i32, i32> =
        partitions.map(|it| (it.partition_index, it.leader_id.0)).collect();
    if leaders.is_empty() || !leaders.keys().copied().eq((0..).take(leaders.len())) {
        bail!("the topic lacks partitions");
    }
    let leaders = leaders.into_values().collect();
    Ok(Cluster { servers, leaders, connections: BTreeMap::new(), used: Instant::now() })
}

/// Returns the batches of each partition, in order and of a size that a server takes.
fn batches(
    events: &[Event],
    partitions: usize,
) -> anyhow::Result<BTreeMap<i32, VecDeque<Batch<'_>>>> {
    let partitions = u32::try_from(partitions)?;
    let mut queues: BTreeMap<i32, VecDeque<Batch<'_>>> = BTreeMap::new();
    let mut filled: BTreeMap<i32, usize> = BTreeMap::new();
    for event in events {
        let partition = i32::try_from(hash(event.subject.as_bytes()) % partitions)
            .map_err(|_| anyhow!("too many partitions"))?;
        let body = event.to_json()?;
        let (queue, bytes) =
            (queues.entry(partition).or_default(), filled.entry(partition).or_default());
        if *bytes + body.len() > BATCH_BYTES || queue.is_empty() {
            queue.push_back(Vec::new());
            *bytes = 0;
        }
        *bytes += body.len();
        if let Some(batch) = queue.back_mut() {
            batch.push((event, body));
        }
    }
    Ok(queues)
}

/// Returns the hash of a key as Kafka's clients compute it: murmur2 without the sign.
fn hash(key: &[u8]) -> u32 {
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

#[cfg(test)]
mod tests {
    use super::*;

    /// The values of Kafka's own tests.
    #[test]
    fn partitioning_matches_other_kafka_clients() {
        for (key, expected) in [
            ("21", -973_932_308),
            ("foobar", -790_332_482),
            ("a-little-bit-long-string", -985_981_536),
            ("a-little-bit-longer-string", -1_486_304_829),
            ("lkjh234lh9fiuh90y23oiuhsafujhadof229phr9h19h89h8", -58_897_971),
            ("abc", 479_470_107),
        ] {
            assert_eq!(hash(key.as_bytes()), i32::cast_unsigned(expected) & 0x7fff_ffff, "{key}");
        }
    }
}

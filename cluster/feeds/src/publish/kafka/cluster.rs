//! The brokers of a Kafka cluster, the leaders of its partitions, and the connections to them.
//!
//! Any broker has the metadata. The bootstrap servers, which the user named, are needed only until one has answered, and
//! again when no known broker does. Connections are kept by address, so a broker that moves gets a new one.

use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::time::Duration;

use anyhow::{Context as _, anyhow, bail};
use bytes::Bytes;
use futures_util::future::join_all;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::MetadataResponse;
use rowlock_cluster_base::socket::Server;
use tokio::time::Instant;

use super::super::Access;
use super::connection::Connection;
use super::failure::Failure;
use super::scram::Mechanism;

/// Number of partitions of a topic that we make.
const PARTITIONS: i32 = 12;
/// Age from which metadata is read again although nothing has failed. No error announces new brokers or partitions.
const METADATA_AGE_MAX: Duration = Duration::from_secs(60);
const OTHER_CLUSTER: &str = "the server belongs to another Kafka cluster";

/// The leaders of a topic's partitions.
#[derive(Clone, Debug)]
pub(super) struct Leaders {
    pub(super) partitions: u32,
    /// A partition is missing while it has no leader, or while its leader has no address.
    pub(super) by_partition: BTreeMap<i32, Server>,
    read_at: Instant,
}

/// A Produce request for one leader.
#[derive(Debug)]
pub(super) struct Request {
    pub(super) leader: Server,
    /// An encoded batch for each partition.
    pub(super) batches: BTreeMap<i32, Bytes>,
}

pub(super) struct Cluster {
    connector: Connector,
    bootstrap: Vec<Server>,
    /// Addresses by broker id, from the latest metadata.
    brokers: BTreeMap<i32, Server>,
    /// Position in `brokers` of the one that is asked for metadata first.
    first_asked: usize,
    topics: BTreeMap<String, Leaders>,
    /// A connection is taken out for each request, and put back only after its answer.
    idle: BTreeMap<Server, Connection>,
}

impl fmt::Debug for Cluster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Cluster").field("brokers", &self.brokers).finish_non_exhaustive()
    }
}

impl Cluster {
    pub(super) fn new(access: Access, mechanism: Mechanism, bootstrap: Vec<Server>) -> Self {
        Self {
            connector: Connector { access, mechanism, cluster_id: None },
            bootstrap,
            brokers: BTreeMap::new(),
            first_asked: 0,
            topics: BTreeMap::new(),
            idle: BTreeMap::new(),
        }
    }

    /// Returns the leaders of a topic's partitions, and makes the topic if there is none.
    pub(super) async fn leaders(&mut self, topic: &str) -> Result<Leaders, Failure> {
        if let Some(leaders) = self.topics.get(topic)
            && leaders.read_at.elapsed() < METADATA_AGE_MAX
        {
            return Ok(leaders.clone());
        }

        let mut metadata = self.metadata(topic).await.map_err(Failure::GiveUp)?;
        let unknown = ResponseError::UnknownTopicOrPartition.code();
        if metadata.topics.first().is_some_and(|it| it.error_code == unknown) {
            self.create_topic(topic, metadata.controller_id.0).await?;
            metadata = self.metadata(topic).await.map_err(Failure::GiveUp)?;
        }

        let leaders = self.leaders_in(&metadata, topic)?;
        self.topics.insert(topic.to_owned(), leaders.clone());
        Ok(leaders)
    }

    /// Makes the next request read the metadata again, from another broker. One that is cut off from its controller
    /// goes on naming the old leaders.
    pub(super) fn forget_leaders(&mut self) {
        self.topics.clear();
        self.first_asked = self.first_asked.wrapping_add(1);
    }

    /// Sends requests to their leaders at the same time. Returns the partitions' error codes for each request.
    pub(super) async fn produce(
        &mut self,
        topic: &str,
        requests: &[Request],
    ) -> Vec<anyhow::Result<BTreeMap<i32, i16>>> {
        self.close_expired();
        let mut calls = Vec::with_capacity(requests.len());
        for request in requests {
            let idle = self.idle.remove(&request.leader);
            calls.push(self.connector.produce(idle, topic, request));
        }
        let outcomes = join_all(calls).await;

        let mut answers = Vec::with_capacity(requests.len());
        for (Request { leader, .. }, outcome) in requests.iter().zip(outcomes) {
            match outcome {
                Ok((connection, codes)) => {
                    self.idle.insert(leader.clone(), connection);
                    answers.push(Ok(codes));
                }
                Err(error) => answers.push(Err(error.context(format!("send events to {leader}")))),
            }
        }
        answers
    }

    fn close_expired(&mut self) {
        self.idle.retain(|_, connection| !connection.is_expired());
    }

    /// Returns the servers in the order in which they are asked for metadata.
    fn metadata_sources(&self) -> VecDeque<Server> {
        let mut sources: VecDeque<Server> = self.brokers.values().cloned().collect();
        sources.rotate_left(self.first_asked.checked_rem(self.brokers.len()).unwrap_or(0));
        for server in &self.bootstrap {
            if !sources.contains(server) {
                sources.push_back(server.clone());
            }
        }
        sources
    }

    /// Returns a topic's metadata from the first server that answers, and notes the brokers that it names.
    async fn metadata(&mut self, topic: &str) -> anyhow::Result<MetadataResponse> {
        self.close_expired();
        let mut untried = self.metadata_sources();
        let mut failures = Vec::new();
        let mut other_cluster = None;
        while let Some(server) = untried.pop_front() {
            let idle = self.idle.remove(&server);
            let was_idle = idle.is_some();
            let answer = self.connector.metadata(idle, &server, topic).await;
            match answer {
                Ok((connection, metadata)) if self.connector.is_same_cluster(&connection) => {
                    if !failures.is_empty() {
                        let failed = failures.join("; ");
                        tracing::warn!(%server, failed, "another Kafka broker had to be asked");
                    }
                    self.note_brokers(server, connection, &metadata)?;
                    return Ok(metadata);
                }
                Ok((connection, metadata)) => {
                    failures.push(format!("{server}: {OTHER_CLUSTER}"));
                    if other_cluster.is_none() && self.bootstrap.contains(&server) {
                        other_cluster = Some((server, connection, metadata));
                    }
                }
                Err(error) => {
                    failures.push(format!("{server}: {error:#}"));
                    // An old connection may fail although its server is well, so that server gets a second try.
                    if was_idle {
                        untried.push_back(server);
                    }
                }
            }
        }

        // The known cluster is gone. If the user's addresses lead to another, it has been replaced.
        let Some((server, connection, metadata)) = other_cluster else {
            bail!("no server accepted the events: {}", failures.join("; "));
        };
        let cluster_id = connection.cluster_id();
        tracing::warn!(%server, cluster_id, "publishing to a new Kafka cluster");
        self.topics.clear();
        self.idle.clear();
        self.note_brokers(server, connection, &metadata)?;
        Ok(metadata)
    }

    fn note_brokers(
        &mut self,
        source: Server,
        connection: Connection,
        metadata: &MetadataResponse,
    ) -> anyhow::Result<()> {
        let mut brokers = BTreeMap::new();
        for broker in &metadata.brokers {
            let port = u16::try_from(broker.port).context("parse the broker's port")?;
            let host = broker.host.as_str().to_owned();
            brokers.insert(broker.node_id.0, Server { host, port });
        }
        // A bootstrap server may be known to the cluster by another address.
        if let Some(position) = brokers.values().position(|server| *server == source) {
            self.first_asked = position;
        }
        self.brokers = brokers;

        if let Some(id) = connection.cluster_id() {
            self.connector.cluster_id = Some(id.to_owned());
        }
        self.idle.insert(source, connection);
        Ok(())
    }

    async fn create_topic(&self, topic: &str, controller: i32) -> Result<(), Failure> {
        let Some(controller) = self.brokers.get(&controller) else {
            let error = anyhow!("create the topic {topic}: the Kafka cluster has no controller");
            return Err(Failure::Retry(error));
        };
        let mut connection = self.connector.open_member(controller).await.map_err(|error| {
            Failure::Retry(error.context(format!("create the topic {topic} at {controller}")))
        })?;
        connection.create_topic(topic, PARTITIONS).await
    }

    fn leaders_in(&self, metadata: &MetadataResponse, name: &str) -> Result<Leaders, Failure> {
        let incomplete = || Failure::Retry(anyhow!("Kafka's metadata lacks partitions of {name}"));
        let topic = metadata.topics.first().ok_or_else(incomplete)?;
        if let Some(error) = ResponseError::try_from_code(topic.error_code) {
            let message = format!("Kafka returned an error for the topic {name}: {error}");
            return Err(Failure::of(error, message));
        }

        // With a wrong number of partitions, keys would go to other partitions than before.
        let leader_ids: BTreeMap<i32, i32> =
            topic.partitions.iter().map(|it| (it.partition_index, it.leader_id.0)).collect();
        if leader_ids.is_empty() || !leader_ids.keys().copied().eq((0..).take(leader_ids.len())) {
            return Err(incomplete());
        }
        let partitions = u32::try_from(leader_ids.len()).map_err(|_| incomplete())?;

        let by_partition = leader_ids
            .into_iter()
            .filter_map(|(partition, id)| Some((partition, self.brokers.get(&id)?.clone())))
            .collect();
        Ok(Leaders { partitions, by_partition, read_at: Instant::now() })
    }
}

/// Opens connections, and makes single requests. Each takes the server's idle connection if there is one, and returns
/// the connection with the answer.
struct Connector {
    access: Access,
    mechanism: Mechanism,
    /// A broker's old address may be given to a broker of another cluster, where no consumer would look for our events.
    cluster_id: Option<String>,
}

impl Connector {
    fn is_same_cluster(&self, connection: &Connection) -> bool {
        let ids = self.cluster_id.as_deref().zip(connection.cluster_id());
        ids.is_none_or(|(ours, theirs)| ours == theirs)
    }

    /// Connects to a broker, which must belong to the known cluster.
    async fn open_member(&self, server: &Server) -> anyhow::Result<Connection> {
        let connection = Connection::open(server, &self.access, self.mechanism).await?;
        if !self.is_same_cluster(&connection) {
            bail!(OTHER_CLUSTER);
        }
        Ok(connection)
    }

    async fn metadata(
        &self,
        idle: Option<Connection>,
        server: &Server,
        topic: &str,
    ) -> anyhow::Result<(Connection, MetadataResponse)> {
        let mut connection = match idle {
            Some(connection) => connection,
            None => Connection::open(server, &self.access, self.mechanism).await?,
        };
        let metadata = connection.metadata(Some(topic)).await?;
        if metadata.brokers.is_empty() {
            bail!("the server knows no brokers yet");
        }
        Ok((connection, metadata))
    }

    async fn produce(
        &self,
        idle: Option<Connection>,
        topic: &str,
        request: &Request,
    ) -> anyhow::Result<(Connection, BTreeMap<i32, i16>)> {
        let mut connection = match idle {
            Some(connection) => connection,
            None => self.open_member(&request.leader).await?,
        };
        let codes = connection.produce(topic, &request.batches).await?;
        Ok((connection, codes))
    }
}

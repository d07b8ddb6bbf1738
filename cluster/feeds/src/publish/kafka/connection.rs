//! A connection to one server. Requests are answered one after the other.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context as _, bail};
use bytes::{Bytes, BytesMut};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::create_topics_request::{CreatableTopic, CreateTopicsRequest};
use kafka_protocol::messages::metadata_request::{MetadataRequest, MetadataRequestTopic};
use kafka_protocol::messages::produce_request::{
    PartitionProduceData, ProduceRequest, TopicProduceData,
};
use kafka_protocol::messages::{
    ApiKey, CreateTopicsResponse, MetadataResponse, ProduceResponse, RequestHeader, ResponseHeader,
    SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeRequest, SaslHandshakeResponse,
    TopicName,
};
use kafka_protocol::protocol::{Decodable, Encodable, StrBytes, encode_request_header_into_buffer};
use kafka_protocol::records::{
    Compression, NO_PARTITION_LEADER_EPOCH, NO_PRODUCER_EPOCH, NO_PRODUCER_ID, NO_SEQUENCE, Record,
    RecordBatchEncoder, RecordEncodeOptions, TimestampType,
};
use rowlock_cluster_base::socket::{Duplex, Server, Socket};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, BufStream};
use tokio::time::{Instant, sleep_until, timeout};

use super::super::failover::{CONNECT_TIME_MAX, IDLE_MAX};
use super::super::{Access, Login};
use super::failure::Failure;
use super::queues::Message;
use super::scram::{Mechanism, Scram};

/// Protocol versions that Kafka supports from 2.4 to 4, as do other brokers.
const PRODUCE: i16 = 7;
const METADATA: i16 = 4;
const CREATE_TOPICS: i16 = 4;
const SASL: i16 = 1;
/// Waits until all in-sync replicas have the records.
const ACKS_ALL: i16 = -1;
/// Time in which a server is to store records or create a topic.
const TIME_MS: i32 = 15_000;
/// Timeout of those two requests. It is longer, so that the server can say what it waited for.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(20);
const ANSWER_BYTES_MAX: usize = 64 << 20;
/// Longest pause that a broker's quota can impose.
const THROTTLE_MAX: Duration = Duration::from_secs(5 * 60);

/// After an error or a cancelled call, a connection may be in the middle of a request, and must be dropped.
pub(super) struct Connection {
    socket: Socket,
    next: i32,
    /// True once the server has accepted the login and answered a request.
    is_established: bool,
    cluster_id: Option<String>,
    /// Time of the last answer, or the end of the pause that it asked for.
    ready_at: Instant,
}

fn text(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}

impl Connection {
    pub(super) async fn open(
        server: &Server,
        access: &Access,
        mechanism: Mechanism,
    ) -> anyhow::Result<Self> {
        let open = async {
            let plain = server.connect().await?;
            let socket: Box<dyn Duplex> = match &access.tls {
                Some(tls) => server.secure(plain, tls.config()?).await?,
                None => Box::new(plain),
            };
            let mut connection = Self {
                socket: BufStream::new(socket),
                next: 0,
                is_established: false,
                cluster_id: None,
                ready_at: Instant::now(),
            };
            if let Some(login) = &access.login {
                connection.log_in(login, mechanism).await.context("log in to Kafka")?;
            }

            // The kernel accepts connections for a frozen server too, so only an answer shows that it works.
            let metadata = connection.metadata(None).await?;
            connection.cluster_id = metadata.cluster_id.map(|id| id.as_str().to_owned());
            connection.is_established = true;
            anyhow::Ok(connection)
        };
        let opened = timeout(CONNECT_TIME_MAX, Box::pin(open)).await;
        opened.ok().context("no answer while connecting: check the TLS options")?
    }

    pub(super) fn cluster_id(&self) -> Option<&str> {
        self.cluster_id.as_deref()
    }

    /// Returns true if the connection has been idle for so long that a broker or a firewall may have dropped it.
    pub(super) fn is_expired(&self) -> bool {
        self.ready_at.elapsed() >= IDLE_MAX
    }

    async fn ask<A: Decodable>(
        &mut self,
        api: (ApiKey, i16),
        request: &(impl Encodable + Sync),
    ) -> anyhow::Result<A> {
        // A broker reads nothing from a client that it throttles, so an earlier request could time out.
        if self.ready_at > Instant::now() {
            sleep_until(self.ready_at).await;
        }

        let waits_for_replicas = matches!(api.0, ApiKey::Produce | ApiKey::CreateTopics);
        let time_max = if waits_for_replicas { ANSWER_TIME_MAX } else { CONNECT_TIME_MAX };
        let answer = timeout(time_max, self.exchange(api, request)).await;
        self.ready_at = Instant::now();
        answer.ok().with_context(|| format!("no answer to the request {:?}", api.0))?
    }

    async fn exchange<A: Decodable>(
        &mut self,
        (key, version): (ApiKey, i16),
        request: &(impl Encodable + Sync),
    ) -> anyhow::Result<A> {
        let number = self.next;
        self.next = self.next.wrapping_add(1);
        let header = RequestHeader::default()
            .with_request_api_key(key as i16)
            .with_request_api_version(version)
            .with_correlation_id(number)
            .with_client_id(Some(StrBytes::from_static_str("rowlock")));
        let mut frame = BytesMut::new();
        encode_request_header_into_buffer(&mut frame, &header)?;
        request.encode(&mut frame, version)?;
        self.socket.write_i32(i32::try_from(frame.len()).context("a request is too long")?).await?;
        self.socket.write_all(&frame).await?;
        self.socket.flush().await?;

        let len = self.socket.read_i32().await;
        let len = len.context(if self.is_established {
            "the connection was closed"
        } else {
            "the connection was closed (Kafka may require --tls, --broker-cert or another login)"
        })?;
        let len = usize::try_from(len).unwrap_or(usize::MAX);
        if len > ANSWER_BYTES_MAX {
            bail!("the server is not a Kafka broker, or requires --tls");
        }
        let mut answer = vec![0; len];
        self.socket.read_exact(&mut answer).await?;
        let mut answer = Bytes::from(answer);
        let header = ResponseHeader::decode(&mut answer, key.response_header_version(version))?;
        if header.correlation_id != number {
            bail!("Kafka's response has the wrong correlation id");
        }
        A::decode(&mut answer, version)
    }

    async fn log_in(&mut self, login: &Login, mechanism: Mechanism) -> anyhow::Result<()> {
        let secret = login.secret()?;
        match login {
            Login::Password { user, .. } => self.send_password(mechanism, user, &secret).await,
            Login::Token(_) => self.send_token(&secret).await,
            Login::NKey(_) | Login::Credentials(_) => {
                bail!("Kafka does not support --nkey-file or --credentials-file")
            }
        }
    }

    async fn choose(&mut self, mechanism: &str) -> anyhow::Result<()> {
        let request = SaslHandshakeRequest::default().with_mechanism(text(mechanism));
        let answer: SaslHandshakeResponse =
            self.ask((ApiKey::SaslHandshake, SASL), &request).await?;
        if answer.error_code != 0 {
            let known: Vec<&str> = answer.mechanisms.iter().map(|it| it.as_str()).collect();
            bail!("the server refuses {mechanism}, and offers [{}]", known.join(", "));
        }
        Ok(())
    }

    /// OAUTHBEARER, RFC 7628. A server answers a good token with nothing, and a bad one with the reason.
    async fn send_token(&mut self, token: &str) -> anyhow::Result<()> {
        self.choose("OAUTHBEARER").await?;
        let reason = self.authenticate(format!("n,,\x01auth=Bearer {token}\x01\x01")).await?;
        if !reason.is_empty() {
            bail!("the server refuses the token: {reason}");
        }
        Ok(())
    }

    async fn send_password(
        &mut self,
        mechanism: Mechanism,
        name: &str,
        password: &str,
    ) -> anyhow::Result<()> {
        self.choose(mechanism.name()).await?;
        let Some(hash) = mechanism.hash() else {
            let response = self.authenticate(format!("\0{name}\0{password}")).await;
            return response.map(|_| ());
        };
        let mut scram =
            Scram::new(hash, name, password, &format!("{:032x}", rand::random::<u128>()));
        let challenge = self.authenticate(scram.first()).await?;
        let proof = scram.proof(&challenge)?;
        let response = self.authenticate(proof).await?;
        scram.check(&response)
    }

    async fn authenticate(&mut self, said: String) -> anyhow::Result<String> {
        let request = SaslAuthenticateRequest::default().with_auth_bytes(Bytes::from(said));
        let response: SaslAuthenticateResponse =
            self.ask((ApiKey::SaslAuthenticate, SASL), &request).await?;
        if let Some(error) = ResponseError::try_from_code(response.error_code) {
            bail!(
                "{}",
                response.error_message.map_or_else(|| error.to_string(), |it| it.to_string())
            );
        }
        Ok(String::from_utf8(response.auth_bytes.to_vec())?)
    }

    /// Returns the cluster's servers, and the partitions of `topic` if one is named.
    pub(super) async fn metadata(
        &mut self,
        topic: Option<&str>,
    ) -> anyhow::Result<MetadataResponse> {
        let named = |topic| MetadataRequestTopic::default().with_name(Some(TopicName(text(topic))));
        let request = MetadataRequest::default()
            .with_topics(Some(topic.map(named).into_iter().collect()))
            .with_allow_auto_topic_creation(false);
        self.ask((ApiKey::Metadata, METADATA), &request).await
    }

    /// Creates a topic with the cluster's default number of replicas.
    pub(super) async fn create_topic(
        &mut self,
        name: &str,
        partitions: i32,
    ) -> Result<(), Failure> {
        let topic = CreatableTopic::default()
            .with_name(TopicName(text(name)))
            .with_num_partitions(partitions)
            .with_replication_factor(-1);
        let request =
            CreateTopicsRequest::default().with_topics(vec![topic]).with_timeout_ms(TIME_MS);
        let made: CreateTopicsResponse = self
            .ask((ApiKey::CreateTopics, CREATE_TOPICS), &request)
            .await
            .with_context(|| format!("create the topic {name}"))
            .map_err(Failure::Retry)?;

        for topic in made.topics {
            match ResponseError::try_from_code(topic.error_code) {
                // The topic may exist already, because another shard's connection was quicker.
                None | Some(ResponseError::TopicAlreadyExists) => {}
                Some(error) => {
                    let more =
                        topic.error_message.map_or_else(String::new, |it| format!(" ({it})"));
                    let message = format!("create the topic {name}: {error}{more}");
                    return Err(Failure::of(error, message));
                }
            }
        }
        Ok(())
    }

    /// Stores an encoded batch in each partition. Returns the result for each: 0, or one of Kafka's error codes.
    pub(super) async fn produce(
        &mut self,
        topic: &str,
        batches: &BTreeMap<i32, Bytes>,
    ) -> anyhow::Result<BTreeMap<i32, i16>> {
        let mut partitions = Vec::with_capacity(batches.len());
        for (&partition, batch) in batches {
            let data = PartitionProduceData::default().with_index(partition);
            partitions.push(data.with_records(Some(batch.clone())));
        }
        let data = TopicProduceData::default()
            .with_name(TopicName(text(topic)))
            .with_partition_data(partitions);
        let request = ProduceRequest::default()
            .with_acks(ACKS_ALL)
            .with_timeout_ms(TIME_MS)
            .with_topic_data(vec![data]);
        let stored: ProduceResponse = self.ask((ApiKey::Produce, PRODUCE), &request).await?;

        let throttle_ms = u64::try_from(stored.throttle_time_ms).unwrap_or(0);
        self.ready_at += Duration::from_millis(throttle_ms).min(THROTTLE_MAX);

        let partitions = stored.responses.into_iter().flat_map(|topic| topic.partition_responses);
        Ok(partitions.map(|it| (it.index, it.error_code)).collect())
    }
}

pub(super) fn encode(batch: &[Message<'_>]) -> anyhow::Result<Bytes> {
    let now_ms = jiff::Timestamp::now().as_millisecond();
    let header = |&(name, value): &(&'static str, &str)| {
        (StrBytes::from_static_str(name), Some(Bytes::copy_from_slice(value.as_bytes())))
    };
    let records = (0..).zip(batch).map(|(offset, Message { event, headers, body })| Record {
        transactional: false,
        control: false,
        delete_horizon: false,
        partition_leader_epoch: NO_PARTITION_LEADER_EPOCH,
        producer_id: NO_PRODUCER_ID,
        producer_epoch: NO_PRODUCER_EPOCH,
        timestamp_type: TimestampType::Creation,
        offset: i64::from(offset),
        // A batch has one sequence, which is that of its first record.
        sequence: NO_SEQUENCE + offset,
        timestamp: now_ms,
        key: Some(Bytes::copy_from_slice(event.subject.as_bytes())),
        value: Some(Bytes::copy_from_slice(body)),
        headers: headers.iter().map(header).collect(),
    });
    let records: Vec<Record> = records.collect();
    let mut encoded = BytesMut::new();
    let options = RecordEncodeOptions { version: 2, compression: Compression::None };
    RecordBatchEncoder::encode(&mut encoded, &records, &options)?;
    Ok(encoded.freeze())
}

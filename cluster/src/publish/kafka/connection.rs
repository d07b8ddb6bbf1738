//! A connection to one server. Requests are answered one after the other.

use std::collections::BTreeMap;

use anyhow::{Context as _, bail};
use bytes::{Bytes, BytesMut};
use kafka_protocol::ResponseError;
use kafka_protocol::indexmap::IndexMap;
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
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, BufStream};

use super::super::Access;
use super::super::event::MEDIA_TYPE;
use super::Batch;
use super::scram::{Mechanism, Scram};
use crate::socket::{Duplex, Server, Socket};

/// Protocol versions that Kafka supports from 2.1 to 4, as do other brokers.
const PRODUCE: i16 = 7;
const METADATA: i16 = 4;
const CREATE_TOPICS: i16 = 4;
const SASL: i16 = 1;
/// Waits until all in-sync replicas have the records.
const ACKS_ALL: i16 = -1;
const TIME_MS: i32 = 30_000;
const ANSWER_BYTES_MAX: usize = 64 << 20;

pub(super) struct Connection {
    socket: Socket,
    next: i32,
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
        let plain = server.connect().await?;
        let socket: Box<dyn Duplex> =
            if access.tls { server.secure(plain).await? } else { Box::new(plain) };
        let mut connection = Self { socket: BufStream::new(socket), next: 0 };
        if let Some((name, password)) = &access.login {
            connection.log_in(mechanism, name, password).await.context("log in to Kafka")?;
        }
        Ok(connection)
    }

    async fn ask<A: Decodable>(
        &mut self,
        (key, version): (ApiKey, i16),
        request: &impl Encodable,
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
        let len = len.context("no answer from Kafka (does it want --tls, or --user?)")?;
        let len = usize::try_from(len).unwrap_or(usize::MAX);
        if len > ANSWER_BYTES_MAX {
            bail!("this is no Kafka server");
        }
        let mut answer = vec![0; len];
        self.socket.read_exact(&mut answer).await?;
        let mut answer = Bytes::from(answer);
        let header = ResponseHeader::decode(&mut answer, key.response_header_version(version))?;
        if header.correlation_id != number {
            bail!("an answer to another request");
        }
        A::decode(&mut answer, version)
    }

    async fn log_in(
        &mut self,
        mechanism: Mechanism,
        name: &str,
        password: &str,
    ) -> anyhow::Result<()> {
        let client_first = SaslHandshakeRequest::default().with_mechanism(text(mechanism.name()));
        let client_first: SaslHandshakeResponse =
            self.ask((ApiKey::SaslHandshake, SASL), &client_first).await?;
        if client_first.error_code != 0 {
            let known: Vec<&str> = client_first.mechanisms.iter().map(|it| it.as_str()).collect();
            bail!("the server knows {} and not {}", known.join(", "), mechanism.name());
        }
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

    pub(super) async fn metadata(&mut self, topic: &str) -> anyhow::Result<MetadataResponse> {
        let topic = MetadataRequestTopic::default().with_name(Some(TopicName(text(topic))));
        let request = MetadataRequest::default()
            .with_topics(Some(vec![topic]))
            .with_allow_auto_topic_creation(false);
        self.ask((ApiKey::Metadata, METADATA), &request).await
    }

    /// Creates a topic with the cluster's default number of replicas.
    pub(super) async fn create_topic(&mut self, name: &str, partitions: i32) -> anyhow::Result<()> {
        let topic = CreatableTopic::default()
            .with_name(TopicName(text(name)))
            .with_num_partitions(partitions)
            .with_replication_factor(-1);
        let request =
            CreateTopicsRequest::default().with_topics(vec![topic]).with_timeout_ms(TIME_MS);
        let made: CreateTopicsResponse =
            self.ask((ApiKey::CreateTopics, CREATE_TOPICS), &request).await?;
        for topic in made.topics {
            match ResponseError::try_from_code(topic.error_code) {
                // The topic may exist already, because another shard's connection was quicker.
                None | Some(ResponseError::TopicAlreadyExists) => {}
                Some(error) => {
                    let more =
                        topic.error_message.map_or_else(String::new, |it| format!(" ({it})"));
                    bail!("create the topic {name}: {error}{more}");
                }
            }
        }
        Ok(())
    }

    /// Stores a batch in each partition. Returns the result for each: 0, or one of Kafka's error codes.
    pub(super) async fn produce(
        &mut self,
        topic: &str,
        batches: &BTreeMap<i32, Batch<'_>>,
    ) -> anyhow::Result<BTreeMap<i32, i16>> {
        let mut partitions = Vec::with_capacity(batches.len());
        for (&partition, batch) in batches {
            let data = PartitionProduceData::default().with_index(partition);
            partitions.push(data.with_records(Some(encode(batch)?)));
        }
        let data = TopicProduceData::default()
            .with_name(TopicName(text(topic)))
            .with_partition_data(partitions);
        let request = ProduceRequest::default()
            .with_acks(ACKS_ALL)
            .with_timeout_ms(TIME_MS)
            .with_topic_data(vec![data]);
        let stored: ProduceResponse = self.ask((ApiKey::Produce, PRODUCE), &request).await?;
        let partitions = stored.responses.into_iter().flat_map(|topic| topic.partition_responses);
        Ok(partitions.map(|it| (it.index, it.error_code)).collect())
    }
}

fn encode(batch: &Batch<'_>) -> anyhow::Result<Bytes> {
    let now_ms = jiff::Timestamp::now().as_millisecond();
    let content_type = (
        StrBytes::from_static_str("content-type"),
        Some(Bytes::from_static(MEDIA_TYPE.as_bytes())),
    );
    let records = (0..).zip(batch).map(|(offset, (event, body))| Record {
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
        headers: IndexMap::from([content_type.clone()]),
    });
    let records: Vec<Record> = records.collect();
    let mut encoded = BytesMut::new();
    let options = RecordEncodeOptions { version: 2, compression: Compression::None };
    RecordBatchEncoder::encode(&mut encoded, &records, &options)?;
    Ok(encoded.freeze())
}

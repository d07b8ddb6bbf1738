//! Stores events in rounds. Each round sends the first batch of each partition to its leader, and a batch stays first
//! until the leader has answered that it is stored, or that it never will be.

use std::collections::{BTreeMap, BTreeSet};
use std::mem;
use std::time::Duration;

use anyhow::anyhow;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use kafka_protocol::ResponseError;
use rowlock_cluster_base::socket::Server;
use tokio::time::{Instant, sleep};

use super::super::{Broker, DeadLetter, Event};
use super::cluster::{Cluster, Leaders, Request};
use super::connection::encode;
use super::failure::{Failure, is_about_records};
use super::queues::{Message, Queues, REQUEST_BYTES_MAX};
use super::{Kafka, Topics};

/// Kafka needs about ten seconds to notice that a broker has died, and to elect other leaders.
const RETRY_TIME_MAX: Duration = Duration::from_secs(30);
const PAUSE_MIN: Duration = Duration::from_millis(50);
const PAUSE_MAX: Duration = Duration::from_secs(1);

/// Publishes events to a Kafka cluster.
#[derive(Debug)]
pub struct Producer {
    cluster: Cluster,
    topics: Topics,
    flat: bool,
    retry_time_max: Duration,
    /// Kafka's answers by the events' unique ids. They outlast a failed call, whose events all come again: while one
    /// partition is down, the others would otherwise get another copy at each attempt.
    outcomes: BTreeMap<String, Outcome>,
}

#[derive(Clone, Copy, Debug)]
enum Outcome {
    Stored,
    Refused(ResponseError),
}

impl Broker for Producer {
    fn store<'a>(
        &'a mut self,
        events: &'a [Event],
    ) -> BoxFuture<'a, anyhow::Result<Vec<DeadLetter>>> {
        self.produce_all(events).boxed()
    }
}

impl Producer {
    /// Makes a producer that learns the cluster's brokers from one of the `bootstrap` servers.
    pub fn new(kafka: Kafka, bootstrap: Vec<Server>) -> Self {
        let Kafka { access, mechanism, topics, flat } = kafka;
        Self {
            cluster: Cluster::new(access, mechanism, bootstrap),
            topics,
            flat,
            retry_time_max: RETRY_TIME_MAX,
            outcomes: BTreeMap::new(),
        }
    }

    /// Sets the time for which a call retries without progress before it fails.
    #[must_use]
    pub fn with_retry_time(mut self, retry_time_max: Duration) -> Self {
        self.retry_time_max = retry_time_max;
        self
    }

    async fn produce_all(&mut self, events: &[Event]) -> anyhow::Result<Vec<DeadLetter>> {
        // Another publisher may have taken over the events of an earlier call, which then never come again.
        let ids: BTreeSet<String> = events.iter().map(Event::unique_id).collect();
        self.outcomes.retain(|id, _| ids.contains(id));

        let mut by_topic: BTreeMap<String, Vec<Message<'_>>> = BTreeMap::new();
        for event in events {
            if self.outcomes.contains_key(&event.unique_id()) {
                continue;
            }
            let topic = match &self.topics {
                Topics::One(topic) => topic.clone(),
                Topics::PerType { prefix } => format!("{prefix}{}", event.kind),
            };
            by_topic.entry(topic).or_default().push(Message::new(event, self.flat)?);
        }
        for (topic, messages) in by_topic {
            self.store_in(&topic, messages).await?;
        }

        let outcomes = mem::take(&mut self.outcomes);
        let mut refused = Vec::new();
        for event in events {
            if let Some(Outcome::Refused(error)) = outcomes.get(&event.unique_id()) {
                refused.push(DeadLetter { reason: error.to_string(), event: event.clone() });
            }
        }
        Ok(refused)
    }

    async fn store_in(&mut self, topic: &str, messages: Vec<Message<'_>>) -> anyhow::Result<()> {
        let mut backoff = None;
        let partitions = loop {
            let found = self.cluster.leaders(topic).await;
            match found {
                Ok(leaders) => break leaders.partitions,
                Err(failure) => self.prepare_retry(failure, &mut backoff).await?,
            }
        };

        let mut queues = Queues::new(messages, partitions)?;
        while queues.records() > 0 {
            let waiting = queues.records();
            let sent = self.send_round(topic, &mut queues).await;
            if queues.records() < waiting {
                backoff = None;
            }
            if let Err(failure) = sent {
                self.prepare_retry(failure, &mut backoff).await?;
            }
        }
        Ok(())
    }

    /// Pauses before the next attempt, or returns the failure if there is to be none.
    async fn prepare_retry(
        &mut self,
        failure: Failure,
        backoff: &mut Option<Backoff>,
    ) -> anyhow::Result<()> {
        self.cluster.forget_leaders();
        let error = match failure {
            Failure::Retry(error) => error,
            Failure::GiveUp(error) => return Err(error),
        };

        let is_first = backoff.is_none();
        let backoff = backoff.get_or_insert(Backoff { since: Instant::now(), pause: PAUSE_MIN });
        if backoff.since.elapsed() >= self.retry_time_max {
            return Err(error);
        }
        if is_first {
            let error = format!("{error:#}");
            tracing::warn!(error, "Kafka did not store some events; retrying");
        }

        sleep(backoff.pause).await;
        backoff.pause = (backoff.pause * 2).min(PAUSE_MAX);
        Ok(())
    }

    /// Sends one request to each leader. All answers are recorded, also if some are failures.
    async fn send_round(&mut self, topic: &str, queues: &mut Queues<'_>) -> Result<(), Failure> {
        let leaders = self.cluster.leaders(topic).await?;
        let mut failures = Vec::new();
        let requests = next_requests(topic, queues, &leaders, &mut failures)?;
        let answers = self.cluster.produce(topic, &requests).await;

        for (request, answer) in requests.iter().zip(answers) {
            match answer {
                Ok(codes) => {
                    for &partition in request.batches.keys() {
                        let code = codes.get(&partition).copied();
                        failures.extend(self.record(topic, queues, partition, code).err());
                    }
                }
                // The batches may be stored or not, so they are sent again.
                Err(error) => failures.push(Failure::Retry(error)),
            }
        }

        // A failure that no retry mends is reported before the others.
        let worst = failures.into_iter().min_by_key(|it| matches!(it, Failure::Retry(_)));
        worst.map_or(Ok(()), Err)
    }

    /// Applies a leader's answer to a partition's first batch.
    fn record(
        &mut self,
        topic: &str,
        queues: &mut Queues<'_>,
        partition: i32,
        code: Option<i16>,
    ) -> Result<(), Failure> {
        let Some(code) = code else {
            let error = anyhow!("Kafka's response lacks partition {partition} of {topic}");
            return Err(Failure::Retry(error));
        };
        match ResponseError::try_from_code(code) {
            None => {
                for message in queues.pop(partition) {
                    // A file of dead letters may have an id twice, and one refusal must then keep it there.
                    self.outcomes.entry(message.event.unique_id()).or_insert(Outcome::Stored);
                }
            }
            Some(error) if is_about_records(error) => {
                let batch = queues.pop(partition);
                if let [message] = batch.as_slice() {
                    self.outcomes.insert(message.event.unique_id(), Outcome::Refused(error));
                } else {
                    // Halving finds a size that the partition takes, or else the record that is to blame.
                    queues.put_back_halves(partition, batch);
                }
            }
            Some(error) => {
                let message =
                    format!("Kafka rejected events for {topic}, partition {partition}: {error}");
                return Err(Failure::of(error, message));
            }
        }
        Ok(())
    }
}

/// Failures that have followed one another without progress.
struct Backoff {
    since: Instant,
    pause: Duration,
}

/// Returns a request for each leader, with as many first batches as fit. Partitions without a leader are added to
/// `failures`, and don't hold up the others.
fn next_requests(
    topic: &str,
    queues: &Queues<'_>,
    leaders: &Leaders,
    failures: &mut Vec<Failure>,
) -> Result<Vec<Request>, Failure> {
    let mut by_leader: BTreeMap<&Server, (Request, usize)> = BTreeMap::new();
    for (partition, batch) in queues.first_batches() {
        let Some(leader) = leaders.by_partition.get(&partition) else {
            let error = anyhow!("partition {partition} of {topic} has no leader");
            failures.push(Failure::Retry(error));
            continue;
        };
        let empty = || (Request { leader: leader.clone(), batches: BTreeMap::new() }, 0);
        let (request, filled) = by_leader.entry(leader).or_insert_with(empty);

        let bytes: usize = batch.iter().map(Message::bytes).sum();
        if request.batches.is_empty() || *filled + bytes <= REQUEST_BYTES_MAX {
            request.batches.insert(partition, encode(batch).map_err(Failure::GiveUp)?);
            *filled += bytes;
        }
    }
    Ok(by_leader.into_values().map(|(request, _)| request).collect())
}

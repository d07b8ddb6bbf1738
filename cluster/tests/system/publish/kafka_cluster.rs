//! The Kafka producer at a cluster of three brokers, which move their partitions and fail.
//!
//! Most tests call the producer themselves, so that each fault meets a known request. librdkafka's names for errors are
//! used: `NOT_LEADER_FOR_PARTITION` is Kafka's `NOT_LEADER_OR_FOLLOWER`.

mod mock;
mod proxy;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use rowlock_cluster_base::socket::Server;
use rowlock_cluster_feeds::publish::kafka::{Kafka, Mechanism, Producer, Topics};
use rowlock_cluster_feeds::publish::{Access, Broker as _, Event};
use rowlock_testing::Signal;
use serde_json::json;

use self::mock::{MockCluster, TOPIC};
use self::proxy::Proxy;
use super::{caught_up, in_order, trade};
use crate::support::playground::Playground;
use crate::support::sale::make_events;

/// So many bookings have events in each of six partitions.
const BOOKINGS: usize = 24;
/// A booking in partition 0.
const FIRST_BOOKING: &str = "bkg-0";

fn event(revision: usize, booking: &str, padding: usize) -> Event {
    let event = json!({"specversion": "1.0", "id": format!("msg_0_{revision}"),
        "source": "/rowlock/a/0", "type": "seats.held", "subject": booking,
        "time": "2026-12-17T10:15:01Z", "datacontenttype": "application/json",
        "sequence": format!("{revision:020}"),
        "data": {"bookingId": booking, "eventId": "evt-1", "padding": "x".repeat(padding)}});
    serde_json::from_value(event).unwrap()
}

fn producer(bootstrap: Vec<Server>, flat: bool) -> Producer {
    let topics = Topics::One(TOPIC.to_owned());
    let kafka = Kafka { access: Access::default(), mechanism: Mechanism::Plain, topics, flat };
    Producer::new(kafka, bootstrap)
}

/// A cluster, and a producer that was told only of broker 1.
struct Scenario {
    cluster: MockCluster,
    producer: Producer,
    /// Events that the cluster must have in the end, in order.
    expected: Vec<Event>,
}

impl Scenario {
    fn start() -> Self {
        let cluster = MockCluster::start();
        let producer = producer(vec![cluster.broker(1)], false);
        Self { cluster, producer, expected: Vec::new() }
    }

    /// Like `start`, but each failure ends its call, as one that lasts does.
    fn without_retries() -> Self {
        let Self { cluster, producer, expected } = Self::start();
        Self { cluster, producer: producer.with_retry_time(Duration::ZERO), expected }
    }

    /// Returns two new events for each booking.
    fn next_events(&mut self, padding: usize) -> Vec<Event> {
        let first = self.expected.len();
        let revisions = first..first + 2 * BOOKINGS;
        let events: Vec<Event> = revisions
            .map(|revision| event(revision, &format!("bkg-{}", revision % BOOKINGS), padding))
            .collect();
        self.expected.extend_from_slice(&events);
        events
    }

    async fn store(&mut self, events: &[Event]) {
        assert_eq!(self.producer.store(events).await.unwrap(), []);
    }

    async fn store_next(&mut self) {
        let events = self.next_events(0);
        self.store(&events).await;
    }

    async fn assert_fails(&mut self, events: &[Event], reason: &str) {
        let error = format!("{:#}", self.producer.store(events).await.unwrap_err());
        assert!(error.contains(reason), "{error}");
    }

    /// Asserts that the first copies of each key's records are its expected events, in order. Returns the partitions
    /// that have further copies.
    #[track_caller]
    fn assert_stored(&mut self) -> BTreeSet<u64> {
        let mut expected: BTreeMap<String, Vec<Event>> = BTreeMap::new();
        for event in &self.expected {
            expected.entry(event.subject.clone()).or_default().push(event.clone());
        }

        let mut stored: BTreeMap<String, Vec<Event>> = BTreeMap::new();
        let mut with_duplicates = BTreeSet::new();
        for record in self.cluster.read() {
            assert_eq!(record["headers"], json!({"content-type": "application/cloudevents+json"}));
            let event: Event = serde_json::from_value(record["event"].clone()).unwrap();
            let of_key = stored.entry(record["key"].as_str().unwrap().to_owned()).or_default();
            if of_key.contains(&event) {
                with_duplicates.insert(record["partition"].as_u64().unwrap());
            } else {
                of_key.push(event);
            }
        }
        assert_eq!(stored, expected);
        with_duplicates
    }

    #[track_caller]
    fn assert_stored_once(&mut self) {
        assert_eq!(self.assert_stored(), BTreeSet::new(), "these partitions have duplicates");
    }
}

#[tokio::test]
async fn sales_are_published_in_order_while_leaders_change_and_the_bootstrap_broker_fails() {
    let playground = Playground::start("--nodes 1 --apis 0 --shards 2");
    let client = playground.client().await;
    let event = make_events(&client, 1, 100).await[0];
    let mut cluster = MockCluster::start();
    let publisher = playground.spawn(&format!("feed publish --kafka {}", cluster.broker(1)));
    caught_up(&client, "events-kafka").await;
    trade(&client, event, 0).await;
    caught_up(&client, "events-kafka").await;

    // Slow answers keep requests in flight while the leaders change.
    for broker in 1..=3 {
        cluster.run(&format!("delay {broker} 20"));
    }
    for round in 1..=6 {
        trade(&client, event, 2 * round).await;
        cluster.move_leaders(2 + round % 2);
        if round == 3 {
            cluster.run("down 1");
        }
    }
    caught_up(&client, "events-kafka").await;
    publisher.signal(Signal::SIGTERM);
    publisher.finish().exits(0);

    cluster.run("up 1");
    let expected = [("booking.confirmed", 7), ("seats.held", 14), ("seats.released", 7)];
    let expected = expected.map(|(kind, count)| (kind.to_owned(), count));
    assert_eq!(in_order(&cluster.read()), BTreeMap::from(expected));
}

#[tokio::test]
async fn moved_partitions_get_each_event_once() {
    let mut scenario = Scenario::start();
    scenario.store_next().await;

    // Broker 1 still takes partition 3 from the same request.
    scenario.cluster.run("leader rowlock 0 2");
    scenario.store_next().await;

    // The metadata lags: it names the old leader, then none, and then a broker that it has no address for.
    scenario.cluster.move_leaders(3);
    scenario.cluster.run("stale_leaders rowlock 0 2 -1 9");
    scenario.store_next().await;

    scenario.assert_stored_once();
}

#[tokio::test]
async fn any_broker_can_stand_in_for_the_bootstrap_broker() {
    let mut scenario = Scenario::start();
    scenario.store_next().await;

    scenario.cluster.run("down 1");
    scenario.cluster.move_leaders(2);
    scenario.store_next().await;

    // The last metadata did not list broker 1.
    for command in ["up 1", "down 2", "down 3"] {
        scenario.cluster.run(command);
    }
    scenario.cluster.move_leaders(1);
    scenario.store_next().await;

    // A broker closes connections when it restarts, and also when they are idle or their login has expired.
    scenario.cluster.run("down 1");
    scenario.cluster.run("up 1");
    scenario.store_next().await;

    scenario.cluster.run("down 1");
    let events = scenario.next_events(0);
    scenario.assert_fails(&events, "no server accepted the events").await;
    for command in ["up 1", "up 2", "up 3"] {
        scenario.cluster.run(command);
    }
    scenario.store(&events).await;

    scenario.assert_stored_once();
}

#[tokio::test]
async fn retriable_errors_repeat_only_the_rejected_batches() {
    let mut scenario = Scenario::start();
    for error in [
        "NOT_LEADER_FOR_PARTITION",
        "LEADER_NOT_AVAILABLE",
        "NOT_ENOUGH_REPLICAS",
        "NOT_ENOUGH_REPLICAS_AFTER_APPEND",
        "REQUEST_TIMED_OUT",
        "KAFKA_STORAGE_ERROR",
        "UNKNOWN_TOPIC_OR_PART",
    ] {
        // One request fails as a whole, and another in one of its two partitions.
        scenario.cluster.run(&format!("broker_errors 2 {error}"));
        scenario.cluster.run(&format!("partition_errors rowlock 5 {error}"));
        scenario.store_next().await;
    }
    scenario.cluster.run("broker_errors 3 _TRANSPORT");
    scenario.store_next().await;

    scenario.assert_stored_once();
}

#[tokio::test]
async fn partition_without_a_leader_neither_holds_up_nor_repeats_the_others() {
    let mut scenario = Scenario::without_retries();
    scenario.cluster.run("leader rowlock 0 -1");
    let events = scenario.next_events(0);
    for _ in 0..3 {
        scenario.assert_fails(&events, "partition 0 of rowlock has no leader").await;
    }

    scenario.cluster.run("leader rowlock 0 2");
    let records = scenario.cluster.read();
    let partitions: BTreeSet<u64> =
        records.iter().map(|record| record["partition"].as_u64().unwrap()).collect();
    assert_eq!(partitions, BTreeSet::from([1, 2, 3, 4, 5]));

    // The feed has grown by the next attempt.
    let events = [events, scenario.next_events(0)].concat();
    scenario.store(&events).await;
    scenario.assert_stored_once();
}

#[tokio::test]
async fn missing_permission_is_reported_at_once_and_loses_nothing() {
    let mut scenario = Scenario::start();
    let events = scenario.next_events(0);
    scenario.cluster.run("topic_error rowlock TOPIC_AUTHORIZATION_FAILED");
    scenario.assert_fails(&events, "the topic rowlock: TopicAuthorizationFailed").await;
    scenario.cluster.run("topic_error rowlock NO_ERROR");

    // A retry within the call would succeed.
    scenario.cluster.run("partition_errors rowlock 0 NOT_ENOUGH_REPLICAS");
    scenario.cluster.run("partition_errors rowlock 4 TOPIC_AUTHORIZATION_FAILED");
    scenario.assert_fails(&events, "partition 4: TopicAuthorizationFailed").await;

    scenario.store(&events).await;
    scenario.assert_stored_once();
}

#[tokio::test]
async fn refused_record_is_a_dead_letter_also_if_its_call_fails_afterwards() {
    let mut scenario = Scenario::start();
    let events: Vec<Event> = (0..4).map(|revision| event(revision, FIRST_BOOKING, 0)).collect();
    // The batches have four records, two, and then one. The fourth error meets the second record.
    let errors =
        "MSG_SIZE_TOO_LARGE RECORD_LIST_TOO_LARGE INVALID_RECORD TOPIC_AUTHORIZATION_FAILED";
    scenario.cluster.run(&format!("partition_errors rowlock 0 {errors}"));
    scenario.assert_fails(&events, "TopicAuthorizationFailed").await;

    let refused = scenario.producer.store(&events).await.unwrap();
    let [letter] = refused.as_slice() else { panic!("{refused:?}") };
    assert_eq!((&letter.event, letter.reason.as_str()), (&events[0], "InvalidRecord"));

    // An operator republishes it.
    scenario.store(&events[..1]).await;
    scenario.expected = [&events[1..], &events[..1]].concat();
    scenario.assert_stored_once();
}

#[tokio::test]
async fn lost_acknowledgement_repeats_only_the_batches_of_that_request() {
    let mut scenario = Scenario::start();
    let proxy = Proxy::start(&mut scenario.cluster);
    proxy.lock().unwrap().loses_next_answer = true;
    scenario.store_next().await;
    scenario.store_next().await;

    assert_eq!(scenario.assert_stored(), BTreeSet::from([0, 3]));
}

#[tokio::test]
async fn large_backlog_keeps_its_order_and_the_brokers_limits() {
    const THROTTLE: Duration = Duration::from_millis(100);
    let mut scenario = Scenario::start();
    let proxy = Proxy::start(&mut scenario.cluster);
    proxy.lock().unwrap().throttle = THROTTLE;
    scenario.cluster.move_leaders(1);

    // Partition 5 gets two batches, and the second must wait for the retry of the first.
    scenario.cluster.run("partition_errors rowlock 5 NOT_ENOUGH_REPLICAS");
    let events = scenario.next_events(40_000);
    scenario.store(&events).await;

    let requests = proxy.lock().unwrap().requests.clone();
    assert!(requests.iter().all(|&(_, bytes)| bytes < 1_000_000), "{requests:?}");
    let pauses_are_kept = requests.windows(2).all(|pair| pair[1].0 - pair[0].0 >= THROTTLE);
    assert!(pauses_are_kept, "{requests:?}");
    scenario.assert_stored_once();
}

#[tokio::test]
async fn idle_connections_and_old_metadata_are_renewed_after_a_minute() {
    let mut scenario = Scenario::start();
    let proxy = Proxy::start(&mut scenario.cluster);
    scenario.store_next().await;
    scenario.store_next().await;
    assert_eq!(proxy.lock().unwrap().connections, 1);

    // The mock cluster can't add partitions to a topic. The first six keep their leaders, so no request fails.
    scenario.cluster.run("delete_topic rowlock");
    scenario.cluster.create_topic(12);
    scenario.expected.clear();
    tokio::time::pause();
    tokio::time::advance(Duration::from_secs(60)).await;
    tokio::time::resume();
    scenario.store_next().await;

    assert_eq!(proxy.lock().unwrap().connections, 2);
    scenario.assert_stored_once();
}

#[tokio::test]
async fn broker_of_another_cluster_at_an_advertised_address_gets_no_events() {
    let mut scenario = Scenario::without_retries();
    let mut other = MockCluster::start();
    scenario.cluster.run(&format!("advertise 2 {}", other.broker(2).port));
    let events = scenario.next_events(0);
    for _ in 0..3 {
        scenario.assert_fails(&events, "belongs to another Kafka cluster").await;
    }

    let new_port = scenario.cluster.broker(2).port;
    scenario.cluster.run(&format!("advertise 2 {new_port}"));
    scenario.store(&events).await;

    scenario.assert_stored_once();
    assert_eq!(other.read().len(), 0);
}

#[tokio::test]
async fn new_cluster_at_a_bootstrap_address_is_used_once_the_old_one_is_gone() {
    let (mut old, mut scenario) = (MockCluster::start(), Scenario::start());
    scenario.producer = producer(vec![old.broker(1), scenario.cluster.broker(1)], false);
    scenario.store(&[event(0, "bkg-old", 0)]).await;

    for command in ["down 1", "down 2", "down 3"] {
        old.run(command);
    }
    scenario.store_next().await;

    scenario.assert_stored_once();
}

#[tokio::test]
async fn flat_record_has_the_attributes_as_headers() {
    let mut cluster = MockCluster::start();
    let mut flat = producer(vec![cluster.broker(3)], true);
    assert_eq!(flat.store(&[event(7, FIRST_BOOKING, 0)]).await.unwrap(), []);

    let headers = json!({"content-type": "application/json", "ce_specversion": "1.0",
        "ce_id": "msg_0_7", "ce_source": "/rowlock/a/0", "ce_type": "seats.held",
        "ce_subject": "bkg-0", "ce_time": "2026-12-17T10:15:01Z",
        "ce_sequence": "00000000000000000007"});
    let data = json!({"booking_id": "bkg-0", "event_id": "evt-1", "padding": ""});
    let record = json!({"key": "bkg-0", "partition": 0, "headers": headers, "event": data});
    assert_eq!(cluster.read(), [record]);
}

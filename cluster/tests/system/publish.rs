//! Events at third-party message brokers, read by third-party clients.

mod kafka;
mod kafka_cluster;
mod nats;

use std::collections::{BTreeMap, BTreeSet};
use std::net::TcpStream;
use std::path::PathBuf;
use std::process::Command;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rowlock_client::types::{EventId, ShardId};
use rowlock_client::{CLUSTER, Client, key, subject};
use rowlock_testing::{Process, Signal, ports, run, until};
use serde_json::{Value, json};

use crate::support::playground::Playground;
use crate::support::sale::make_events;
use crate::support::{Rowctl, scrape};

/// Starts a message broker, and waits until it listens at `port`.
fn start_broker(args: &[&str], port: u16) -> Process {
    let mut broker = Process::start(Command::new("../.ci/servers/message-broker").args(args));
    broker.ready(|_| TcpStream::connect(("127.0.0.1", port)).is_ok());
    broker
}

/// A broker that keeps its data when it is killed.
struct Nats {
    dir: PathBuf,
    port: u16,
}

impl Nats {
    fn url(&self) -> String {
        format!("nats://127.0.0.1:{}", self.port)
    }

    /// Starts a broker that accepts messages of up to `max_payload` bytes.
    fn start(&self, max_payload: u32) -> Process {
        let config = self.dir.join("nats.conf");
        let (port, store) = (self.port, self.dir.join("jetstream"));
        let text = format!(
            "listen: \"127.0.0.1:{port}\"\nmax_payload: {max_payload}\njetstream {{ store_dir: {store:?} }}\n"
        );
        std::fs::write(&config, text).unwrap();
        start_broker(&["nats", "-c", config.to_str().unwrap()], port)
    }

    /// All messages in the order of the stream.
    fn read(&self) -> Vec<Value> {
        read_back(&["nats", &self.url(), "rowlock"])
    }
}

fn read_back(args: &[&str]) -> Vec<Value> {
    run(Command::new("../.ci/servers/message-consumer").args(args)).exits(0).json_lines()
}

/// Files for `rowctl feed republish`, which needs no cluster: events, secrets and certificates.
struct Files(tempfile::TempDir);

impl Files {
    /// Makes a CA, and `server` and `client` certificates from it, as `NAME.crt` and `NAME.key`.
    fn new() -> Self {
        let files = Self(tempfile::tempdir().unwrap());
        let mut ca = rcgen::CertificateParams::default();
        ca.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
        ca.distinguished_name.push(rcgen::DnType::CommonName, "Brokers");
        let key = rcgen::KeyPair::generate().unwrap();
        files.write("ca.crt", &pem("CERTIFICATE", ca.self_signed(&key).unwrap().der()));
        let issuer = rcgen::Issuer::new(ca, key);
        for name in ["server", "client"] {
            let key = rcgen::KeyPair::generate().unwrap();
            let params = rcgen::CertificateParams::new(["127.0.0.1".to_owned()]).unwrap();
            let cert = params.signed_by(&key, &issuer).unwrap();
            files.write(&format!("{name}.crt"), &pem("CERTIFICATE", cert.der()));
            files.write(&format!("{name}.key"), &pem("PRIVATE KEY", &key.serialize_der()));
        }
        files
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn write(&self, name: &str, text: &str) {
        std::fs::write(self.path(name), text).unwrap();
    }

    /// Publishes a `booking.confirmed` and a `seats.released` of a cluster, and returns the error if that fails. Files
    /// in `options` are named relative to this folder.
    fn publish(&self, cluster: &str, options: &str) -> Result<(), String> {
        let letter = |(revision, kind): (u64, &str)| {
            let event = json!({"specversion": "1.0", "id": format!("msg_0_{revision}"),
                "source": format!("/rowlock/{cluster}/0"), "type": kind, "subject": "bkg-1",
                "time": "2026-12-17T10:15:01Z", "datacontenttype": "application/json",
                "sequence": format!("{revision:020}"),
                "data": {"bookingId": "bkg-1", "eventId": "evt-1", "areas": [{"areaId": "a"}]}});
            format!("{}\n", json!({"reason": "", "event": event}))
        };
        self.write(
            "events",
            &[(1, "booking.confirmed"), (2, "seats.released")].map(letter).concat(),
        );
        let line = format!("feed republish --dead-letters events {options}");
        let output = Rowctl::on(&self.path("no-cluster")).run(&line);
        if !output.is_success() {
            return Err(output.stderr);
        }
        assert_eq!(output.stdout, "2 events published again, 0 refused\n");
        Ok(())
    }

    #[track_caller]
    fn assert_refused(&self, options: &str, reason: &str) {
        let error = self.publish("refused", options).unwrap_err();
        assert!(error.contains(reason), "{options}: {error}");
    }
}

fn pem(label: &str, der: &[u8]) -> String {
    format!("-----BEGIN {label}-----\n{}\n-----END {label}-----\n", STANDARD.encode(der))
}

#[test]
fn unusable_options_and_files_are_refused_before_connecting() {
    let files = Files::new();
    files.write("words", "two words");
    let closed = format!("127.0.0.1:{}", ports::reserve(1));
    for (broker, options, reason) in [
        ("nats", "--token-file words --nkey-file words", "cannot be used with"),
        ("nats", "--topic-per-type", "cannot be used with"),
        ("kafka", "--credentials-file words", "cannot be used with"),
        ("kafka", "--topic x --topic-per-type", "cannot be used with"),
        ("kafka", "--broker-cert client.crt", "--broker-key"),
        ("nats", "--token-file missing", "read missing"),
        ("nats", "--token-file words", "words must contain the token"),
        ("nats", "--nkey-file words", "words has no NKey user seed"),
        ("nats", "--credentials-file words", "read words as a credentials file"),
        ("kafka", "--broker-ca client.key", "client.key has no PEM certificate"),
        ("kafka", "--broker-cert client.crt --broker-key server.key", "with the key server.key"),
    ] {
        files.assert_refused(&format!("--{broker} {closed} {options}"), reason);
    }
}

/// Waits until the consumer `name` has processed everything that has happened so far.
async fn caught_up(client: &Client, name: &str) {
    for shard in (0..client.shard_count()).map(ShardId) {
        let newest = client.consumers(shard).await.unwrap().at.revision;
        let has_caught_up = async || {
            let all = client.consumers(shard).await.unwrap().value;
            all.iter().any(|it| it.name == name && it.position >= newest)
        };
        until(&format!("{name} reaches revision {newest}"), has_caught_up).await;
    }
}

/// Sells one seat, and releases another.
async fn trade(client: &Client, event: EventId, seat: u32) {
    let user = subject::user_id("alice");
    let given_up = client.hold(event, &[seat + 1], user, key::request_key()).await.unwrap().value;
    let sold = client.hold(event, &[seat], user, key::request_key()).await.unwrap().value;
    client.release(given_up.id, user, key::request_key()).await.unwrap();
    let key = key::request_key;
    let begun = client.begin_payment(sold.id, sold.total, user, key()).await.unwrap().value;
    client.attach_intent(sold.id, begun.attempt, "test", CLUSTER, key()).await.unwrap();
    client.confirm_payment(sold.id, begun.attempt, "test", CLUSTER, key()).await.unwrap();
}

/// Checks that each booking's events are in order, without repeats. Returns the number of events of each kind.
fn in_order(messages: &[Value]) -> BTreeMap<String, usize> {
    let mut seen = BTreeSet::new();
    let mut last: BTreeMap<&str, &str> = BTreeMap::new();
    let mut kinds = BTreeMap::new();
    for message in messages {
        let event = &message["event"];
        let text = |name: &str| event[name].as_str().unwrap();
        assert_eq!((text("specversion"), event["data"].get("userName")), ("1.0", None));
        if !seen.insert(text("id")) {
            continue;
        }
        let before = last.insert(text("subject"), text("sequence"));
        assert!(before < Some(text("sequence")), "{event} came after {before:?}");
        *kinds.entry(text("type").to_owned()).or_default() += 1;
    }
    kinds
}

#[tokio::test]
async fn events_that_were_owed_at_a_restore_into_more_shards_come_first_with_their_id_and_source() {
    let old = Playground::start("--nodes 1 --apis 0 --shards 2");
    let client = old.client().await;
    let events = make_events(&client, 4, 10).await;
    for shard in [0, 1].map(ShardId) {
        client.register_consumer(shard, "events-nats", None).await.unwrap();
    }
    for &event in &events {
        trade(&client, event, 0).await;
    }
    old.json("backup create backup");

    // Each cluster has a broker of its own, since one broker would drop the repeats.
    let publish = async |cluster: &Playground, name: &str| {
        let nats = Nats { dir: cluster.dir.join(name), port: ports::reserve(1) };
        std::fs::create_dir(&nats.dir).unwrap();
        let _broker = nats.start(100_000);
        let line = format!("feed publish --dead-letters {name}/letters --nats {}", nats.url());
        let _publisher = cluster.spawn(&line);
        caught_up(&cluster.client().await, "events-nats").await;
        Vec::from_iter(nats.read().iter().map(|message| message["event"].to_string()))
    };
    let original = publish(&old, "old-broker").await;
    assert_eq!(original.len(), 4 * events.len());

    let new = old.sibling("new");
    new.up("--nodes 1 --apis 0 --restore backup --shards 3 --allow-outbound").exits(0);
    let client = new.client().await;
    for &event in &events {
        trade(&client, event, 2).await;
    }
    let published = publish(&new, "new-broker").await;

    let id = client.map().cluster.map(|byte| format!("{byte:02x}")).concat();
    let own_source = format!("/rowlock/{id}/");
    let (owed, later) = published.split_at(original.len());
    assert_eq!(BTreeSet::from_iter(owed), BTreeSet::from_iter(&original));
    assert!(later.len() == 4 * events.len() && later.iter().all(|it| it.contains(&own_source)));
}

#[tokio::test]
async fn events_survive_broker_downtime_and_oversized_ones_are_dead_lettered() {
    let cluster = Playground::start("--nodes 1 --apis 0 --shards 2");
    let port = ports::reserve(4);
    let client = cluster.client().await;
    let event = make_events(&client, 1, 500).await[0];

    let nats = Nats { dir: cluster.dir.clone(), port: port + 1 };
    let url = nats.url();
    let metrics = format!("127.0.0.1:{}", port + 2);
    let publish = |to: &str| cluster.spawn(&format!("feed publish --dead-letters letters {to}"));
    let publisher = publish(&format!("--nats {url} --metrics-listen {metrics}"));
    let kafka = format!("127.0.0.1:{}", port + 3);
    let _kafka_publisher = publish(&format!("--kafka {kafka}"));
    // The consumers begin with the changes after their registration.
    caught_up(&client, "events-nats").await;
    caught_up(&client, "events-kafka").await;
    // No broker is running yet to take these.
    trade(&client, event, 0).await;
    let broker = nats.start(1_000);
    caught_up(&client, "events-nats").await;
    drop(broker);
    trade(&client, event, 2).await;
    let seats: Vec<u32> = (100..130).collect();
    client.hold(event, &seats, subject::user_id("bert"), key::request_key()).await.unwrap();
    let broker = nats.start(1_000);
    caught_up(&client, "events-nats").await;

    let counted = scrape(&metrics).await;
    for line in ["rowlock_published_events_total 8\n", "rowlock_dead_letters_total 1\n"] {
        assert!(counted.contains(line), "{line} is not in {counted}");
    }
    publisher.signal(Signal::SIGTERM);
    publisher.finish().exits(0);

    // The event that was too long is taken once there is room, and only once.
    let again = format!("feed republish --nats {url} --dead-letters letters");
    assert_eq!(cluster.run(&again).exits(1).stdout, "0 events published again, 1 refused\n");
    drop(broker);
    let _broker = nats.start(1_000_000);
    assert_eq!(cluster.json(&again)["published"], 1);
    assert_eq!(cluster.json(&again)["published"], 0);
    // An event that is published again keeps its id, by which the broker recognises it.
    let before = nats.read();
    let shard = client.event(event).await.unwrap().at.shard.to_string();
    let newest = client.consumers(ShardId(shard.parse().unwrap())).await.unwrap().at.revision;
    let range = format!("feed republish --nats {url} --shard {shard} --from 1 --to {newest}");
    assert!(cluster.json(&range)["published"].as_u64().unwrap() > 9);
    let after = nats.read();
    let ids = |all: &[Value]| {
        all.iter().map(|it| it["event"]["id"].as_str().unwrap().to_owned()).collect::<BTreeSet<_>>()
    };
    assert!(ids(&before).is_subset(&ids(&after)));
    let kinds = in_order(&before);
    let expected = [("booking.confirmed", 2), ("seats.held", 5), ("seats.released", 2)];
    assert_eq!(kinds, expected.map(|(kind, count)| (kind.to_owned(), count)).into());
    let key = before[0]["key"].as_str().unwrap();
    assert_eq!(key, format!("rowlock.seats.held.{event}"));

    // Kafka gets the same events, although its broker starts only now.
    let _broker = start_broker(&["kafka", &(port + 3).to_string()], port + 3);
    caught_up(&client, "events-kafka").await;
    let kafka = read_back(&["kafka", &kafka, "rowlock"]);
    assert_eq!((in_order(&kafka), ids(&kafka)), (kinds, ids(&before)));
    assert_eq!(kafka[0]["key"], kafka[0]["event"]["subject"]);
}

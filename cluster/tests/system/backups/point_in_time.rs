//! Restores to a point in time: from an S3 server that others wrote, and from an archive that has lived through faults.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use futures_util::TryStreamExt as _;
use jiff::{SignedDuration, Timestamp};
use object_store::aws::{AmazonS3, AmazonS3Builder};
use object_store::path::Path as Key;
use object_store::{ObjectStore as _, ObjectStoreExt as _};
use rowlock_client::money::Paper;
use rowlock_client::types::{Booking, BookingId, ShardId};
use rowlock_testing::{Process, eventually, ports, run};
use serde_json::{Value, json};

use crate::backups::backup::{bookings, sum};
use crate::backups::restore;
use crate::money::Caller;
use crate::support::http_client;
use crate::support::playground::{Playground, free_ports};
use crate::support::shop::{Shop, event_with, text};

const POLL: Duration = Duration::from_millis(100);

/// Runs rowctl with the variables of an S3 server, or without any.
#[derive(Default)]
pub(super) struct Operator(pub(super) BTreeMap<String, String>);

impl Operator {
    pub(super) fn with_s3_server(dir: &Path) -> (Self, Process) {
        let mut command = Command::new("../.ci/servers/s3-server");
        let mut server = Process::start(command.arg(dir).arg(ports::reserve(2).to_string()));
        let printed = server.ready(|it| it.stdout.ends_with("\n\n")).stdout;
        let pair = |line: &str| line.split_once('=').map(|(a, b)| (a.to_owned(), b.to_owned()));
        let variables: BTreeMap<_, _> = printed.lines().map_while(pair).collect();
        assert_eq!(variables.len(), 4, ".ci/servers/s3-server did not start");
        (Self(variables), server)
    }

    fn bucket(&self) -> AmazonS3 {
        // Installs the TLS provider.
        drop(http_client());
        let builder = AmazonS3Builder::new().with_bucket_name("backups").with_allow_http(true);
        let builder = builder
            .with_endpoint(&self.0["AWS_ENDPOINT_URL"])
            .with_region(&self.0["AWS_REGION"])
            .with_access_key_id(&self.0["AWS_ACCESS_KEY_ID"])
            .with_secret_access_key(&self.0["AWS_SECRET_ACCESS_KEY"]);
        builder.build().unwrap()
    }

    pub(super) fn command(&self, args: &[&str]) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_rowctl"));
        command.env_remove("AWS_ENDPOINT_URL_S3").env_remove("AWS_SESSION_TOKEN");
        command.envs(&self.0).args(args).args(["--output", "json"]);
        command
    }

    pub(super) fn spawn(&self, args: &[&str]) -> Process {
        Process::start(&mut self.command(args))
    }

    pub(super) fn json(&self, args: &[&str]) -> Value {
        run(&mut self.command(args)).exits(0).json()
    }

    /// Expects a failure that mentions all of `words`.
    pub(super) fn refused(&self, args: &[&str], words: &[&str]) {
        let said = run(&mut self.command(args)).exits(1).text();
        assert!(words.iter().all(|word| said.contains(word)), "{words:?}: {said}");
    }

    pub(super) fn await_covered(&self, location: &str, time: Timestamp) {
        let covers = |listed: &Value| {
            let until = listed["restorable"][0]["until"].as_str();
            until.is_some_and(|until| until.parse::<Timestamp>().unwrap() >= time)
        };
        eventually(|| self.json(&["backup", "list", location]), covers);
    }
}

/// Returns a time that is after all that was acknowledged, and before all that follows, even if stamps are a little off.
pub(super) async fn quiet_moment() -> Timestamp {
    tokio::time::sleep(POLL).await;
    let moment = Timestamp::now();
    tokio::time::sleep(POLL).await;
    moment
}

type Sales = BTreeMap<BookingId, (Booking, Vec<Paper>)>;

/// Returns all bookings with their buyers and receipts.
async fn sales(cluster: &Playground) -> Sales {
    let (client, mut sales) = (cluster.client().await, Sales::new());
    for (id, booking) in bookings(&client).await {
        sales.insert(id, (booking, client.papers(id).await.unwrap().value));
    }
    sales
}

async fn keys(bucket: &AmazonS3, prefix: &str) -> Vec<Key> {
    bucket.list(Some(&prefix.into())).map_ok(|it| it.location).try_collect().await.unwrap()
}

#[tokio::test]
async fn encrypted_bucket_restores_the_second_before_a_cancellation() {
    let cluster = Playground::named("old");
    let path = |name: &str| cluster.dir.join(name).to_str().unwrap().to_owned();
    let (operator, _server) = Operator::with_s3_server(&cluster.dir.join("s3"));
    let (bucket, location) = (operator.bucket(), "s3://backups/shop");
    let (old, new, key, other_key) = (path("old"), path("new"), path("key"), path("other-key"));
    operator.json(&["backup", "keygen", &key]);
    operator.json(&["backup", "keygen", &other_key]);
    let to_bucket = [location, "--data", &old, "--recipient", &format!("{key}.pub")];

    cluster.up("--shards 2").exits(0);
    let http = cluster.http;
    let shop = Shop::at([http; 2]);
    let organiser = cluster.token("organiser", "organiser");
    let event = event_with(&shop, &organiser, 16).await;
    let seats = shop.seats(&event).await;
    let sell = async |number: usize| {
        let buyer = json!({"name": format!("Ada Buyer {number}"), "email": "ada@example.com"});
        let wanted = json!({"eventId": event, "seatIds": seats[2 * number..][..2], "buyer": buyer});
        let booked = shop.post("/bookings", "", wanted, 201).await;
        let booking = text(&booked, "/bookingId");
        let customer = Caller::with_token(text(&booked, "/orderToken").to_owned());
        assert!(customer.pay(http, booking).await.unwrap().is_success());
        shop.get(&format!("/bookings/{booking}/receipts"), text(&booked, "/orderToken")).await;
    };
    sell(0).await;
    let created = operator.json(&[&["backup", "create"], &to_bucket[..]].concat());
    assert_eq!(created["format"], 2);
    operator
        .refused(&["backup", "create", location, "--data", &old], &["would add unencrypted data"]);
    let archiver = operator.spawn(&[&["backup", "archive"], &to_bucket[..]].concat());
    sell(1).await;
    operator.await_covered(location, Timestamp::now());
    sell(2).await;
    let expected = sales(&cluster).await;
    assert_eq!(expected.len(), 3);
    assert!(expected.values().all(|(it, papers)| it.extras.buyer.is_some() && !papers.is_empty()));
    let slot = expected.keys().next().unwrap().slot();
    let shard = cluster.client().await.shard_of(slot).0 as usize;
    let at = quiet_moment().await;
    sell(3).await;
    // The archive is half a second behind, so a second has passed then.
    operator.await_covered(location, at + SignedDuration::from_millis(500));
    shop.post(&format!("/events/{event}/cancel"), &organiser, Value::Null, 200).await;
    operator.await_covered(location, Timestamp::now());

    // The export for analytics writes to buckets in the same way.
    let export = ["feed", "export", &path("export"), "--once", "--copy-to", "s3://backups/tables"];
    operator.json(&[&export[..], &["--data", &old]].concat());
    assert!(keys(&bucket, "tables").await.iter().any(|key| key.as_ref().contains("/day=")));
    drop(archiver);
    cluster.stop();
    fs::remove_dir_all(&old).unwrap();

    let stored = async |key: &Key| bucket.get(key).await.unwrap().bytes().await.unwrap();
    let all = keys(&bucket, "shop").await;
    for key in &all {
        assert!(!stored(key).await.windows(9).any(|it| it == b"Ada Buyer"), "{key}");
    }
    let (at, grpc) = (at.to_string(), free_ports().to_string());
    let start = ["playground", "--nodes", "1", "--apis", "0", "--grpc-port", &grpc, "--detach"];
    let start = [&start[..], &["--data", &new, "--restore", location]].concat();
    let restore = [&start[..], &["--at", &at, "--identity", &key, "--shards", "5"]].concat();
    let mut merged = operator.command(&[&start[..], &["--shards", "1"]].concat());
    run(&mut merged).exits(2).notes("--shards 2 or more");
    assert!(!Path::new(&new).exists());
    let restored = cluster.sibling("new");
    operator.refused(&[&start[..], &["--at", &at]].concat(), &["is encrypted", "--identity"]);
    let wrong_key = [&start[..], &["--at", &at, "--identity", &other_key]].concat();
    operator.refused(&wrong_key, &["wrong key", &other_key, "shard-0000.snapshot.age"]);
    let too_late = [&start[..], &["--at", "2099-01-01T00:00:00Z"]].concat();
    operator.refused(&too_late, &["can't be restored", "covers the times from"]);

    // The first segment after the backup, of the shard with the event.
    let cluster = text(&created, "/cluster");
    let mut segments = keys(&bucket, &format!("shop/log-archive/{cluster}/{shard:04}")).await;
    segments.sort();
    let snapshot = all.iter().find(|key| key.as_ref().ends_with("0001.snapshot.age")).unwrap();
    let verify = ["backup", "verify", location, "--files-only"];
    for file in [&segments[0], snapshot] {
        let (whole, name) = (stored(file).await, format!("{file} is damaged"));
        let mut flipped = whole.to_vec();
        flipped[whole.len() / 2] ^= 1;
        bucket.put(file, flipped.into()).await.unwrap();
        operator.refused(&restore, &[&name]);
        operator.refused(&verify, &[&name]);
        bucket.put(file, whole.into()).await.unwrap();
    }
    let whole = stored(&segments[0]).await;
    bucket.delete(&segments[0]).await.unwrap();
    let first = created["shards"][shard]["index"].as_u64().unwrap() + 1;
    let gap =
        [&*format!("has a gap: entries {first} to "), &*format!("of shard {shard} are missing")];
    for command in [&restore[..], &verify, &["backup", "list", location]] {
        operator.refused(command, &gap);
    }
    bucket.put(&segments[0], whole.into()).await.unwrap();

    operator.json(&restore);
    assert_eq!(sales(&restored).await, expected);
    assert_eq!(restored.json("verify")["ok"], true);

    // The new cluster uses the same location, but a playground replaces no history by itself.
    let to_bucket = [location, "--data", &new, "--recipient", &format!("{key}.pub")];
    operator.json(&[&["backup", "create"], &to_bucket[..]].concat());
    let prune = || operator.json(&["backup", "prune", location, "--keep-last", "1", "--yes"]);
    assert_eq!(prune()["deleted"], json!([]));
    operator.json(&["backup", "abandon", location, cluster, "--yes"]);
    let kept = format!("shop/{}/", text(&prune(), "/kept/0"));
    let mut left = keys(&bucket, "shop").await;
    // The lineage and the API servers' keys outlive the backup.
    let outlives = ["shop/.lineage/", "shop/api-files/"];
    left.retain(|key| !outlives.iter().any(|it| key.as_ref().starts_with(it)));
    assert!(left.iter().all(|key| key.as_ref().starts_with(&kept)), "{left:?}");
    assert_eq!(left.iter().filter(|key| key.as_ref().contains(".snapshot")).count(), 5);
}

#[tokio::test]
async fn take_over_from_a_bucket_needs_the_last_entries_and_continues_after_an_interruption() {
    let dir = tempfile::tempdir().unwrap();
    let (operator, _server) = Operator::with_s3_server(&dir.path().join("s3"));
    let (bucket, location) = (operator.bucket(), "s3://backups/shop");
    let key = dir.path().join("key").display().to_string();
    operator.json(&["backup", "keygen", &key]);
    let old = Playground::start("--nodes 1 --apis 0");
    let to_bucket =
        [location, "--data", old.data.to_str().unwrap(), "--recipient", &format!("{key}.pub")];
    let at_old = |args: &[&'static str]| [&["backup"], args, &to_bucket[..]].concat();
    let created = operator.json(&at_old(&["create"]));
    old.json("workload hotseats --clients 4 --seconds 300");
    let sold = bookings(&old.client().await).await.len() as u64;
    // Nobody follows this feed any more.
    old.client().await.register_consumer(ShardId(0), "gone", Some(0)).await.unwrap();
    let seal = at_old(&["seal", "--no-standby", "--drain-seconds", "1", "--yes"]);
    operator.refused(&seal, &["gone lacks", "is still selling"]);
    let sealed = operator.json(&[&seal[..], &["--abandon", "gone"]].concat());
    assert!(sealed["unhandled"]["gone"].as_u64().unwrap() > 250, "{sealed}");

    let port = free_ports();
    let (nodes, endpoint) = (restore::start(dir.path(), port), format!("127.0.0.1:{port}"));
    let take_over = [
        "backup",
        "restore",
        "--take-over",
        location,
        "--identity",
        &key,
        "--endpoints",
        &endpoint,
    ];
    let archive = format!("shop/log-archive/{}", text(&created, "/cluster"));
    let last = keys(&bucket, &format!("{archive}/0000")).await.into_iter().max().unwrap();
    // Without `covered`, only the seal shows that the end is missing.
    for lost in [last, format!("{archive}/covered").into()] {
        bucket.delete(&lost).await.unwrap();
    }
    operator.refused(&take_over, &["of shard 0", "archive --once"]);
    operator.json(&at_old(&["archive", "--once"]));
    let taken = operator.json(&take_over);
    assert_eq!(taken["old_shards"], sealed["shards"]);

    // The nodes restart as if rowctl had been killed before it began the second shard.
    drop(nodes);
    fs::remove_dir_all(dir.path().join("node-1/store")).unwrap();
    fs::remove_file(dir.path().join("node-1/store.mark")).unwrap();
    let nodes = restore::start(dir.path(), port);
    operator.refused(&take_over, &["has taken over before"]);
    let successor: Key = format!("{archive}/switch/successor-{}", text(&taken, "/cluster")).into();
    let record = bucket.get(&successor).await.unwrap().bytes().await.unwrap();
    let mut record: Value = serde_json::from_slice(&record).unwrap();
    record["served"] = Value::Null;
    bucket.put(&successor, record.to_string().into()).await.unwrap();
    operator.json(&take_over);
    let verified = operator.json(&["verify", "--endpoints", &endpoint]);
    assert_eq!(sum(&verified, "bookings"), sold);

    // The operator goes back before any API server has seen the successor.
    let undo = at_old(&["seal", "--undo"]);
    operator.refused(&undo, &["has taken over", "--discard"]);
    let discard = [&undo[..], &["--yes", "--discard", text(&taken, "/cluster")]].concat();
    operator.refused(&discard, &["still listens"]);
    drop(nodes);
    assert_eq!(operator.json(&discard)["unsealed_nodes"], json!([1]));
    old.client().await.unregister_consumer(ShardId(0), "gone").await.unwrap();
}

#[tokio::test]
async fn archive_outlives_killed_archivers_and_leaders() {
    let cluster = Playground::start("--apis 0 --shards 2");
    let operator = Operator::default();
    let kept = cluster.dir.join("kept");
    let [name, location] = [&cluster.data, &kept].map(|path| path.to_str().unwrap());
    let archive = ["backup", "archive", location, "--data", name];
    operator.json(&["backup", "create", location, "--add", "--data", name]);
    let (first, second) = (operator.spawn(&archive), operator.spawn(&archive));
    let sell = || cluster.json("workload besta --clients 2 --seconds 1");
    sell();
    drop(first);
    // Not node 1, which `client` asks first.
    let leader = cluster.json("status")["shards"][1]["leader"].as_u64().unwrap().max(2);
    cluster.kill(leader);
    sell();
    let at = quiet_moment().await;
    let count = bookings(&cluster.client().await).await.len() as u64;
    operator.await_covered(location, at);
    let verified = |at: &str| operator.json(&["backup", "verify", location, "--at", at]);
    let before = verified(&at.to_string());
    assert_eq!(sum(&before, "bookings"), count);

    // Nobody archives while the node returns, and while more is sold.
    drop(second);
    cluster.json(&format!("playground restart-node --node {leader}"));
    sell();
    let end = Timestamp::now();
    operator.json(&[&archive[..], &["--once"]].concat());
    let listed = operator.json(&["backup", "list", location]);
    assert!(text(&listed, "/restorable/0/until").parse::<Timestamp>().unwrap() >= end, "{listed}");
    assert!(before["shards"][0]["sha256"].is_string());
    assert_eq!(verified(&at.to_string()), before, "a longer archive changes no byte");
    let count = bookings(&cluster.client().await).await.len() as u64;
    assert_eq!(sum(&verified("latest"), "bookings"), count);

    operator.json(&[&archive[..], &["--forget", "--yes"]].concat());
    operator.refused(&[&archive[..], &["--forget", "--yes"]].concat(), &["no node keeps its log"]);
}

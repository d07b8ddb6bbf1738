//! All disks are filled during an on-sale, and the cluster recovers as "A full disk" in docs/operate/disasters.md says.

use std::fs::{self, OpenOptions};
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use nix::mount::{MntFlags, MsFlags, mount, umount2};
use reqwest::Method;
use rowlock_client::key::request_key;
use rowlock_client::{Client, Config};
use rowlock_proto::{EventId, UserId};
use rowlock_testing::{PATIENCE, run, until};
use serde_json::{Value, json};

use crate::slow_node::{SetOnDrop, alarms_of};
use crate::support::playground::{Playground, free_ports};
use crate::support::shop::{Shop, event, signed_in, text};
use crate::support::{Rowctl, http_client, require_servers, start_node};

const NODES: [u64; 3] = [1, 2, 3];
/// Set in the copy of the test that has mounts of its own.
const INSIDE: &str = "ROWLOCK_TEST_OWN_MOUNTS";
const RESERVE_BYTES: u64 = 4 << 20;

/// Returns true if this process may mount. Otherwise it runs the test again in namespaces of its own, where it may.
fn has_own_mounts(test: &str) -> bool {
    if std::env::var_os(INSIDE).is_some() {
        return true;
    }
    let mut refusals = String::new();
    for flags in [&["--mount"][..], &["--mount", "--map-root-user"]] {
        let probe = ["mount", "-t", "tmpfs", "tmpfs", "/tmp"];
        let probe = run(Command::new("unshare").args(flags).args(probe).env("LC_ALL", "C"));
        if !probe.is_success() {
            refusals += &probe.stderr.to_lowercase();
            continue;
        }
        let mut again = Command::new("unshare");
        again.args(flags).arg(std::env::current_exe().unwrap()).args(["--exact", test]);
        run(again.env(INSIDE, "1")).exits(0).says(" 1 passed");
        return false;
    }
    panic!("{test} mounts file systems: run it as root, or allow user namespaces: {refusals}");
}

/// A file system of 64 MiB for each node.
struct Disks([PathBuf; 3]);

impl Disks {
    fn mount(data: &Path) -> Self {
        Self(NODES.map(|node| {
            let dir = data.join(format!("node-{node}"));
            fs::create_dir_all(&dir).unwrap();
            mount(Some("tmpfs"), &dir, Some("tmpfs"), MsFlags::empty(), Some("size=64m")).unwrap();
            dir
        }))
    }
}

impl Drop for Disks {
    fn drop(&mut self) {
        self.0.iter().for_each(|dir| umount2(dir, MntFlags::MNT_DETACH).unwrap_or_default());
    }
}

/// Takes the last byte, as `dd` does.
fn fill(disk: &Path) {
    let mut file = OpenOptions::new().create(true).append(true).open(disk.join("filler")).unwrap();
    let zeros = vec![0; 1 << 20];
    while file.write_all(&zeros).is_ok() {}
}

async fn all_low(cluster: &Playground, is_low: bool) {
    let matches = |alarms: Vec<String>| alarms.contains(&"disk-low".to_owned()) == is_low;
    for node in NODES {
        let what = format!("node {node} has disk-low: {is_low}");
        until(&what, async || alarms_of(cluster, node).await.is_some_and(matches)).await;
    }
}

/// Holds a seat under an idempotency key of its own.
async fn hold(cluster: &Playground, event: &str, seat: &str, buyer: &str) -> reqwest::Response {
    let url = format!("http://127.0.0.1:{}/api/v1/bookings", cluster.http);
    let request = http_client().post(url).bearer_auth(buyer).header("Idempotency-Key", seat);
    request.json(&json!({"eventId": event, "seatIds": [seat]})).send().await.unwrap()
}

#[tokio::test]
async fn p3_p6_cluster_survives_full_disks_during_an_onsale() {
    static IS_OVER: AtomicBool = AtomicBool::new(false);
    if !has_own_mounts("full_disk::p3_p6_cluster_survives_full_disks_during_an_onsale") {
        return;
    }
    let cluster = &Playground::named("playground");
    let disks = Disks::mount(&cluster.data);
    cluster.up("--apis 2 --shards 2").exits(0);
    let shop = Shop::at([cluster.http, cluster.http + 1]);
    let [organiser, door] = ["organiser", "door"].map(|role| cluster.token(role, role));
    let event = event(&shop, &organiser).await;
    let seats = shop.seats(&event).await;
    let anna = signed_in(&shop, "anna@example.org").await;
    let mut bookings = Vec::new();
    for seat in &seats[..3] {
        let booked: Value = hold(cluster, &event, seat, &anna).await.json().await.unwrap();
        bookings.push(format!("/bookings/{}", text(&booked, "/bookingId")));
    }
    let [held, sold, paying] = &bookings[..] else { unreachable!() };
    let card = |name: &str| json!({"paymentMethodId": name, "amount": 80});
    let bought = shop.post(&format!("{sold}/payment"), &anna, card("pm_card_visa"), 200).await;
    let (pay, secure) = (format!("{paying}/payment"), card("pm_card_threeDSecure2Required"));
    let asked = shop.post(&pay, &anna, secure.clone(), 202).await;

    // Another program fills the disks, and goes on taking all space that the nodes release.
    let pids = NODES.map(|node| cluster.pid(node));
    let mut onsale = cluster.spawn("workload onsale --rate 200 --seconds 3");
    onsale.ready(|it| it.stderr.contains("measuring"));
    let revision = || cluster.json("status")["shards"].to_string();
    let before = revision();
    until("the on-sale has begun", async || revision() != before).await;
    let (over, dirs) = (SetOnDrop(&IS_OVER), disks.0.clone());
    let filler = std::thread::spawn(move || {
        while !IS_OVER.load(Ordering::Relaxed) {
            dirs.iter().for_each(|dir| fill(dir));
            std::thread::sleep(Duration::from_millis(20));
        }
    });
    all_low(cluster, true).await;
    let report = onsale.finish().json();
    assert!(report["holds_ok"].as_u64() > Some(0) && report["double_sales"] == 0, "{report}");

    let cause = cluster.await_diagnosis(Some("disk-low"));
    assert!(cause["nodes"] == json!(NODES) && text(&cause, "/why").contains("MiB more"), "{cause}");

    // Nothing new is begun.
    let refused = hold(cluster, &event, &seats[3], &anna).await;
    assert_eq!(refused.status(), 503);
    assert_eq!(refused.headers()["retry-after"], "10");
    assert_eq!(refused.json::<Value>().await.unwrap()["code"], "disk-low");
    let refused = shop.post(&format!("{held}/payment"), &anna, card("pm_card_visa"), 503).await;
    assert_eq!(refused["code"], "disk-low");

    // The payment that had begun ends, its ticket is admitted, another is sent to a friend, and people sign in.
    let bank = format!("/payments/{}/authenticate", text(&asked, "/paymentId"));
    let yes = json!({"clientSecret": text(&asked, "/action/clientSecret"), "success": true});
    shop.post(&bank, &anna, yes, 200).await;
    let paid = shop.post(&pay, &anna, secure, 200).await;
    let scan = json!({"code": text(&paid, "/tickets/0/code"), "door": "North"});
    shop.post("/tickets/redeem", &door, scan, 200).await;
    let send = format!("/tickets/{}/send", text(&bought, "/tickets/0/ticketId"));
    shop.post(&send, &anna, json!({"email": "ben@example.org"}), 200).await;
    let account = json!({"email": "anna@example.org", "password": "correct horse battery"});
    shop.post("/auth/login", "", account, 200).await;
    assert_eq!(shop.call(Method::DELETE, held, &anna, Value::Null).await.0, 204);
    for (node, pid) in NODES.into_iter().zip(pids) {
        assert_eq!(cluster.pid(node), pid);
        let log = cluster.log(node);
        assert!(log.contains("disk-low") && !log.contains("storage fault"), "{log}");
    }

    // The nodes also start on the full disks, and refund.
    drop(over);
    filler.join().unwrap();
    for (node, disk) in NODES.into_iter().zip(&disks.0) {
        cluster.kill(node);
        fill(disk);
        cluster.json(&format!("playground restart-node --node {node}"));
    }
    all_low(cluster, true).await;
    let is_read = async || shop.call(Method::GET, paying, &anna, Value::Null).await.0 == 200;
    until("the shard has a leader", is_read).await;
    let refund = json!({"reason": "ill"});
    let refunded = shop.post(&format!("{sold}/refund"), &organiser, refund, 200).await;
    assert_eq!(refunded["refunds"][0]["status"], "PAID");
    assert_eq!(shop.get(paying, &anna).await["status"], "CONFIRMED");

    // The manual: make room, wait for the alarms to end, and verify.
    disks.0.iter().for_each(|dir| fs::remove_file(dir.join("filler")).unwrap());
    all_low(cluster, false).await;
    let is_held = async || hold(cluster, &event, &seats[3], &anna).await.status() == 201;
    until("the refused request succeeds with its key", is_held).await;
    assert_eq!(cluster.json("verify")["ok"], true);
    cluster.await_diagnosis(None);
    for dir in &disks.0 {
        assert_eq!(fs::metadata(dir.join("store.reserve")).unwrap().len(), RESERVE_BYTES);
    }
}

#[tokio::test]
async fn node_whose_write_meets_a_full_disk_starts_again_and_waits_for_room() {
    require_servers();
    if !has_own_mounts(
        "full_disk::node_whose_write_meets_a_full_disk_starts_again_and_waits_for_room",
    ) {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    let disks = Disks::mount(dir.path());
    let disk = &disks.0[0];
    let addr = format!("127.0.0.1:{}", free_ports());
    let flags = format!(
        "--node 1 --cluster {} --replicas 1 --bootstrap --listen {addr} --peers 1={addr} \
         --disk-reserve-mib 0 --disk-free-min-mib 0",
        "c1".repeat(16)
    );
    let mut node = start_node(&flags, disk);
    let cluster = Rowctl::at(dir.path(), &addr);
    cluster.retry("status");

    let (endpoints, timeout) = (vec![addr.clone()], Duration::from_secs(1));
    let config = Config { endpoints, call_timeout: timeout, connect_timeout: PATIENCE };
    let client = Client::connect(config).await.unwrap();
    fill(disk);
    // Each refusal takes a little space in the log.
    let seats: Vec<u32> = (0..100).map(|seat| seat * 1_000).collect();
    let waits = async || {
        client.hold(EventId(1), &seats, UserId(1), request_key()).await.unwrap_err();
        node.running().stderr.contains("starts once there is room")
    };
    until("the node waits for room", waits).await;

    fs::remove_file(disk.join("filler")).unwrap();
    cluster.retry("status");
    node.running();
    cluster.run("verify").exits(0);
}

#[tokio::test]
async fn suspended_node_on_a_full_disk_asks_for_room() {
    require_servers();
    if !has_own_mounts("full_disk::suspended_node_on_a_full_disk_asks_for_room") {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    let disks = Disks::mount(dir.path());
    let disk = &disks.0[0];
    let addr = format!("127.0.0.1:{}", free_ports());
    let flags = format!(
        "--node 1 --cluster {} --replicas 1 --bootstrap --listen {addr} --peers 1={addr}",
        "c1".repeat(16)
    );
    let _node = start_node(&flags, disk);
    let cluster = Rowctl::at(dir.path(), &addr);
    cluster.retry("status");

    // The node writes a lost identity again, and needs it for the start with which its suspension begins.
    let identity = disk.join("node.json");
    fs::remove_file(&identity).unwrap();
    until("the identity is written again", async || identity.exists()).await;

    let finds = |kind: &str| {
        let findings = cluster.run("doctor").stdout;
        findings.contains("store-in-doubt") && findings.contains(kind)
    };
    fs::remove_file(disk.join("store/CURRENT")).unwrap();
    until("the node is suspended", async || finds("CURRENT")).await;

    let is_full = async || {
        fill(disk);
        finds("disk-low")
    };
    until("doctor reports the full disk", is_full).await;
    let refused = cluster.run("backup create --from-survivor rescue");
    assert!(refused.stderr.contains("Make room"), "{}", refused.stderr);
}

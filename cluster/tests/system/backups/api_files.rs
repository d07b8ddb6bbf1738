//! Keys and pictures of API servers, when only a backup is left.

use std::fs;
use std::process::Command;

use reqwest::Method;
use rowlock_testing::{Process, Signal, logged, until};
use serde_json::{Value, json};

use crate::support::playground::Playground;
use crate::support::shop::{Shop, event, text};
use crate::support::{beside, http_client, is_ready};

/// A guest's order of three seats.
struct Order {
    path: String,
    token: String,
    codes: Vec<Value>,
}

async fn sell(playground: &Playground) -> Order {
    let shop = Shop::at([playground.http; 2]);
    let event = event(&shop, &playground.token("organiser", "olga")).await;
    let seats = shop.seats(&event).await;
    let cart =
        json!({"eventId": event, "seatIds": &seats[..3], "buyer": {"email": "bea@example.org"}});
    let held = shop.post("/bookings", "", cart, 201).await;
    let path = format!("/bookings/{}", text(&held, "/bookingId"));
    let token = text(&held, "/orderToken").to_owned();
    let card = json!({"paymentMethodId": "pm_card_visa", "amount": held["totalAmount"]});
    let paid = shop.post(&format!("{path}/payment"), &token, card, 200).await;
    let mut codes = Vec::new();
    for ticket in paid["tickets"].as_array().unwrap() {
        let ticket = shop.get(&format!("/tickets/{}", text(ticket, "/ticketId")), &token).await;
        codes.push(json!({"code": ticket["code"], "door": "West"}));
    }
    Order { path, token, codes }
}

async fn scan(playground: &Playground, code: &Value) -> u16 {
    let (shop, olga) = (Shop::at([playground.http; 2]), playground.token("organiser", "olga"));
    shop.call(Method::POST, "/tickets/redeem", &olga, code.clone()).await.0.as_u16()
}

/// Uploads a poster of one shade of grey, and returns its path.
async fn upload(playground: &Playground, shade: u8) -> String {
    let mut file = Vec::new();
    let encoder = png::Encoder::new(&mut file, 320, 180);
    encoder.write_header().unwrap().write_image_data(&vec![shade; 320 * 180]).unwrap();
    let request =
        http_client().post(format!("http://127.0.0.1:{}/api/v1/pictures", playground.http));
    let request = request.bearer_auth(playground.token("organiser", "olga"));
    let reply = request.header("content-type", "image/png").body(file).send().await.unwrap();
    let reply: Value = reply.json().await.unwrap();
    format!("/pictures/{}", text(&reply, "/url").rsplit('/').next().unwrap())
}

async fn get(playground: &Playground, path: &str) -> reqwest::Response {
    http_client().get(format!("http://127.0.0.1:{}{path}", playground.http)).send().await.unwrap()
}

/// Returns the ids of the keys with which doors check tickets offline.
async fn door_keys(playground: &Playground) -> Vec<String> {
    let set: Value = get(playground, "/.well-known/ticket-keys.json").await.json().await.unwrap();
    set["keys"].as_array().unwrap().iter().map(|key| text(key, "/kid").to_owned()).collect()
}

/// Destroys a playground, and returns another that is not started yet.
fn replace(old: &Playground, name: &str) -> Playground {
    old.stop();
    fs::remove_dir_all(&old.data).unwrap();
    old.sibling(name)
}

#[tokio::test]
async fn encrypted_location_alone_restores_tickets_links_posters_and_the_webhook_key() {
    let old = Playground::start("--nodes 1");
    let (order, early) = (sell(&old).await, upload(&old, 10).await);
    let keys = |it: &Playground| {
        ["token", "ticket", "webhook"]
            .map(|kind| fs::read_to_string(it.data.join(format!("secrets/{kind}.key"))).unwrap())
    };
    let original = keys(&old);
    old.json("backup keygen key");
    old.json("backup create all --add --recipient key.pub");
    let late = upload(&old, 200).await;
    old.json("backup archive all --once --recipient key.pub");

    let new = replace(&old, "new");
    new.up("--nodes 1 --restore all --identity key").exits(0);
    assert_eq!(scan(&new, &order.codes[0]).await, 200);
    Shop::at([new.http; 2]).get(&order.path, &order.token).await;
    for poster in [early, late] {
        assert_eq!(get(&new, &poster).await.status(), 200);
    }
    let report = new.json("doctor");
    assert_eq!(report["api_servers"].as_array().unwrap().len(), 1, "{report}");

    // The copy signs with keys of its own, and has only the one secret that guests' links need.
    let sign = || [0, 1, 2].map(|kind| keys(&new)[kind].starts_with(&original[kind]));
    assert_eq!(sign(), [false; 3]);
    let is_on_disk = |key: &String| {
        let mut search = Command::new("grep");
        rowlock_testing::run(search.args(["-rqF", key.trim()]).arg(&new.data)).is_success()
    };
    assert_eq!(original.each_ref().map(is_on_disk), [true, false, false]);

    new.stop();
    new.up("--nodes 1 --allow-outbound").exits(0);
    assert_eq!(sign(), [true; 3]);
    assert_eq!(scan(&new, &order.codes[1]).await, 200);
    new.await_diagnosis(None);
}

#[tokio::test]
async fn tickets_are_admitted_after_two_restores_without_secrets_until_their_key_is_retired() {
    let old = Playground::start("--nodes 1");
    let (order, poster) = (sell(&old).await, upload(&old, 10).await);
    let key = door_keys(&old).await.remove(0);
    let created = old.run("backup create first").exits(0);

    let second = replace(&old, "second");
    second.up("--nodes 1 --restore first").exits(0);
    assert_eq!(scan(&second, &order.codes[0]).await, 200);
    created.notes("only encrypted backups");
    logged(&second.data.join("api-1.log"), &["WARN", "keys don't fit", "token"]);
    second.await_diagnosis(Some("api-keys-differ"));
    second.json("backup create again");

    let third = replace(&second, "third");
    third.up("--nodes 1 --shards 2 --restore again").exits(0);
    assert_eq!(scan(&third, &order.codes[1]).await, 200);
    assert_eq!(get(&third, &poster).await.status(), 200);
    assert!(door_keys(&third).await.contains(&key));
    third.run("keys list").exits(0).says(&key);
    third.json(&format!("keys retire {key} --yes"));
    until("doors lose the key", async || !door_keys(&third).await.contains(&key)).await;
    assert_eq!(scan(&third, &order.codes[2]).await, 404);
}

/// Starts an API server whose ticket keys repeat these digits. Their files are then deleted, so that `rowctl` can't
/// read them, as on another machine.
async fn remote_server(playground: &Playground, digits: &[&str], flags: &str) -> Process {
    let (dir, http, node) = (&playground.dir, playground.http, playground.addr(1));
    for digit in digits {
        fs::write(dir.join(digit), digit.repeat(64)).unwrap();
    }
    let flags = format!(
        "--listen 127.0.0.1:{http} --cluster-endpoints {node} --payment sandbox --sandbox-ledger ledger \
         --token-key playground/secrets/token.key --ticket-key {} {flags}",
        digits.join(",")
    );
    let mut command = Command::new(beside("rowlock-api"));
    let mut server = Process::start(command.args(flags.split_whitespace()).current_dir(dir));
    server.until(async |_| is_ready(http).await).await;
    for digit in digits {
        fs::remove_file(dir.join(digit)).unwrap();
    }
    server
}

fn stop(server: Process) {
    server.signal(Signal::SIGTERM);
    server.finish();
}

#[tokio::test]
async fn keys_of_another_machine_are_archived_as_they_rotate_and_a_dropped_one_stays_dropped() {
    let old = Playground::start("--nodes 1 --apis 0 --without-tls");
    old.json("backup keygen key");
    let server = remote_server(&old, &["a"], "").await;
    let (dropped, first_key) = (sell(&old).await, door_keys(&old).await.remove(0));
    old.run("backup create all --add --recipient key.pub").exits(0).notes("--backup-recipient");
    stop(server);

    let server = remote_server(&old, &["b", "a"], "--backup-recipient key.pub").await;
    let archiver = old.spawn("backup archive all --recipient key.pub");
    let kept = sell(&old).await;
    old.retry("backup unpack all --identity key --keys-to rotated");
    let both = format!("{}\n{}\n", "b".repeat(64), "a".repeat(64));
    assert_eq!(fs::read_to_string(old.dir.join("rotated/ticket.key")).unwrap(), both);
    stop(server);

    let server = remote_server(&old, &["b"], "--backup-recipient key.pub").await;
    assert_eq!(scan(&old, &dropped.codes[0]).await, 404);
    stop(server);
    stop(archiver);
    old.json(&format!("backup unpack all --identity key --keys-to earlier --with-key {first_key}"));
    assert_eq!(fs::read_to_string(old.dir.join("earlier/ticket.key")).unwrap(), both);

    let new = replace(&old, "new");
    new.up("--nodes 1 --restore all --identity key").exits(0);
    assert_eq!(scan(&new, &kept.codes[0]).await, 200);
    assert_eq!(scan(&new, &dropped.codes[0]).await, 404);
}

//! A restored cluster sends the emails that the old one still owed.

use std::collections::BTreeMap;
use std::fs;

use reqwest::Method;
use rowlock_testing::{ports, until};
use serde_json::{Value, json};

use crate::support::playground::Playground;
use crate::support::shop::{Shop, event, text};

const ERASED: &str = "erased@example.org";

/// Returns the flags of a playground whose mail server is down.
fn without_mail() -> String {
    format!("--nodes 1 --smtp-port {}", ports::reserve(1))
}

/// Sells a ticket of a new event to a guest, so that the sales are spread over the shards. Returns the hold.
async fn sell(cluster: &Playground, address: &str) -> Value {
    let shop = Shop::at([cluster.http; 2]);
    let event = event(&shop, &cluster.token("organiser", "olga")).await;
    let (seats, buyer) = (shop.seats(&event).await, json!({"name": "Ada", "email": address}));
    let wanted = json!({"eventId": event, "seatIds": [seats[0]], "buyer": buyer});
    let held = shop.post("/bookings", "", wanted, 201).await;

    let path = format!("/bookings/{}/payment", text(&held, "/bookingId"));
    let card = json!({"paymentMethodId": "pm_card_visa", "amount": held["totalAmount"]});
    shop.post(&path, text(&held, "/orderToken"), card, 200).await;
    held
}

/// Returns the Message-ID of each recipient, once there are emails to so many.
async fn message_ids(cluster: &Playground, recipients: usize) -> BTreeMap<String, String> {
    let read = || {
        let files = fs::read_dir(cluster.data.join("mail")).into_iter().flatten();
        let files = files.map(|file| file.unwrap().path());

        let mut ids = BTreeMap::new();
        for file in files.filter(|it| it.extension().is_some_and(|it| it == "eml")) {
            let email = fs::read_to_string(file).unwrap().replace("\r\n ", " ");
            let header = |name| email.lines().find_map(|it| it.strip_prefix(name)).unwrap().trim();
            ids.insert(header("To:").to_owned(), header("Message-ID:").to_owned());
        }
        ids
    };
    until("the owed emails", async || read().len() >= recipients).await;
    read()
}

#[tokio::test]
async fn buyers_get_their_emails_with_the_old_ids_after_a_replay_a_division_and_a_second_restore() {
    let old = Playground::start(&format!("--shards 2 {}", without_mail()));
    let addresses: Vec<_> = (0..5).map(|number| format!("buyer-{number}@example.org")).collect();
    let erased = sell(&old, ERASED).await;
    for address in &addresses[..2] {
        sell(&old, address).await;
    }
    old.json("backup create first");

    // Only the log archive has these sales, and the erasure.
    old.json("backup archive first --once");
    for address in &addresses[2..4] {
        sell(&old, address).await;
    }
    let path = format!("/bookings/{}/buyer", text(&erased, "/bookingId"));
    let shop = Shop::at([old.http; 2]);
    let answer = shop.call(Method::DELETE, &path, text(&erased, "/orderToken"), Value::Null).await;
    assert_eq!(answer.0, 204);
    old.json("backup archive first --once");
    old.stop();

    let replayed = old.sibling("replayed");
    replayed.up("--nodes 1 --restore first").exits(0);
    let after_replay = message_ids(&replayed, 4).await;
    replayed.stop();

    // The mail server is still down in the divided cluster, which sells once more.
    let divided = old.sibling("divided");
    divided.up(&format!("--restore first --shards 3 --allow-outbound {}", without_mail())).exits(0);
    sell(&divided, &addresses[4]).await;
    divided.json("backup create second");
    divided.stop();

    let last = old.sibling("last");
    last.up("--nodes 3 --restore second").exits(0);
    let mut after_both = message_ids(&last, 5).await;
    assert!(after_both.keys().cloned().eq(addresses.iter().map(|it| format!("<{it}>"))));
    last.stop();

    old.up("--nodes 1").exits(0);
    let original = message_ids(&old, 4).await;
    after_both.pop_last();
    assert_eq!([&after_replay, &after_both], [&original; 2]);
}

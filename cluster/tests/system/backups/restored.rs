//! A restored playground, as customers and auditors find it.

use std::net::TcpListener;

use reqwest::Method;
use rowlock_testing::{eventually, until};
use serde_json::{Value, json};

use crate::support::playground::Playground;
use crate::support::shop::{Shop, event, text};

async fn buy(shop: &Shop, buyer: &str, event: &str, seats: &[String]) -> Value {
    let booked =
        shop.post("/bookings", buyer, json!({"eventId": event, "seatIds": seats}), 201).await;
    pay(shop, buyer, &booked).await
}

async fn pay(shop: &Shop, buyer: &str, booked: &Value) -> Value {
    let card = json!({"paymentMethodId": "pm_card_visa", "amount": booked["totalAmount"]});
    shop.post(&format!("/bookings/{}/payment", text(booked, "/bookingId")), buyer, card, 200).await
}

async fn receipt_number(shop: &Shop, buyer: &str, paid: &Value) -> String {
    let all = shop.get(&format!("/bookings/{}/receipts", text(paid, "/bookingId")), buyer).await;
    text(&all, "/receipts/0/number").to_owned()
}

#[tokio::test]
async fn restored_playground_refuses_refunded_tickets_repeats_no_number_and_audits_old_events() {
    let old = Playground::start("--nodes 1 --shards 2");
    let shop = Shop::at([old.http; 2]);
    let (organiser, anna) = (old.token("organiser", "olga"), old.token("customer", "anna"));
    let event = event(&shop, &organiser).await;
    let seats = shop.seats(&event).await;
    old.json(&format!("audit verify {event} --keep early"));
    let paid = buy(&shop, &anna, &event, &seats[..2]).await;
    let mut codes = Vec::new();
    for ticket in paid["tickets"].as_array().unwrap() {
        let ticket = shop.get(&format!("/tickets/{}", text(ticket, "/ticketId")), &anna).await;
        codes.push(json!({"code": ticket["code"], "door": "West"}));
    }
    let held =
        shop.post("/bookings", &anna, json!({"eventId": event, "seatIds": [seats[3]]}), 201).await;
    let saved = old.json(&format!("audit verify {event}"));
    old.json("backup create backup");

    let lost = buy(&shop, &anna, &event, &seats[2..3]).await;
    let rebooked = pay(&shop, &anna, &held).await;
    let lost_number = receipt_number(&shop, &anna, &lost).await;
    let refund = format!("/bookings/{}/refund", text(&paid, "/bookingId"));
    shop.post(&refund, &organiser, json!({"places": [1], "reason": "ill"}), 200).await;
    old.json(&format!("audit verify {event} --keep late"));
    old.json("feed archive feed --once");
    old.stop();

    let new = old.sibling("new");
    new.up("--nodes 1 --restore backup").exits(0);
    let shop = Shop::at([new.http; 2]);
    let (status, refused) =
        shop.call(Method::POST, "/tickets/redeem", &organiser, codes[1].clone()).await;
    assert_eq!((status.as_u16(), text(&refused, "/code")), (409, "ticket-void"));
    shop.post("/tickets/redeem", &organiser, codes[0].clone(), 200).await;
    let number = receipt_number(&shop, &anna, &paid).await;
    assert!(number != lost_number && number.ends_with("-00001"), "{number}");

    let audit = |more: &str| new.json(&format!("audit {more} {event}"));
    let partly = audit("show");
    assert_eq!((&partly["matches"], &partly["unchecked"]), (&json!(true), &saved["changes"]));
    assert!(partly["trail"].to_string().contains("record-refund"), "{partly}");
    for more in ["verify --from feed", "verify --from feed --since early"] {
        assert_eq!(audit(more)["unchecked"], 0);
    }
    let past = audit("show --from feed --at 2099-01-01T00:00:00Z");
    assert_eq!(
        (past["bookings"].as_array().unwrap().len(), &past["seats"][0]["state"]),
        (2, &json!("sold"))
    );
    for (head, advice) in [("early", "--from"), ("late", "saved after the moment")] {
        new.run(&format!("audit verify {event} --since {head}")).exits(1).notes(advice);
    }

    let next = buy(&shop, &anna, &event, &seats[2..3]).await;
    new.await_diagnosis(Some("lost-sales"));
    assert_ne!(next["bookingReference"], lost["bookingReference"]);
    eventually(|| new.run("lost-sale list --output json").json(), |it| it["complete"] == true);
    let (payment, other) = (text(&lost, "/paymentId"), text(&rebooked, "/bookingReference"));
    new.run("lost-sale list").exits(1).says(payment).says(other).says(", seat ");
    let listed = new.run("lost-sale list --output json").json();
    assert_eq!([&listed["sales"][0]["event"], &listed["sales"][1]["event"]], [&json!(event); 2]);
    new.run(&format!("lost-sale refund {payment} pi_unknown")).exits(2).notes("pi_unknown");
    new.run("lost-sale resolve --all").exits(1).notes("add --yes");
    new.run(&format!("lost-sale resolve {other} --note rebooked")).exits(0);
    assert_eq!(shop.get(&format!("/bookings/{other}"), &anna).await["status"], "CANCELLED");
    new.run(&format!("lost-sale refund {other}")).exits(1).notes("reopen");
    for names in ["--all", payment] {
        assert_eq!(
            new.json(&format!("lost-sale refund {names} --yes"))["sales"][0]["state"],
            "refunded"
        );
    }
    new.run("lost-sale list --all").exits(0).says("rebooked");
    new.await_diagnosis(None);
    assert_eq!(new.json("verify")["ok"], true);
}

#[tokio::test]
async fn restored_playground_calls_nobody_unless_it_is_told_to() {
    let outside = TcpListener::bind("127.0.0.1:0").unwrap();
    outside.set_nonblocking(true).unwrap();
    let addr = outside.local_addr().unwrap();
    let old = Playground::start("--nodes 1");
    let (shop, olga) = (Shop::at([old.http; 2]), old.token("organiser", "olga"));
    let seller = shop.post("/organisations", &olga, json!({"name": "Anvil"}), 201).await;
    let path = format!("/organisations/{}/webhooks", text(&seller, "/id"));
    let webhook = shop.post(&path, &olga, json!({"url": format!("http://{addr}/")}), 201).await;
    let test = format!("{path}/{}/test", text(&webhook, "/id"));
    old.json("backup create backup");
    old.stop();

    let new = old.sibling("new");
    let ports = format!("--grpc-port {} --http-port {}", new.grpc, new.http);
    for (files, flags) in [(1, "--restore backup"), (2, "")] {
        let mut start = new.command(&format!("playground --detach --nodes 1 {ports} {flags}"));
        start
            .env("ROWLOCK_API_OTLP_URL", format!("http://{addr}"))
            .env("ROWLOCK_API_OTLP_PERCENT", "100");
        let started = rowlock_testing::run(&mut start).exits(0);
        Shop::at([new.http; 2]).call(Method::POST, &test, &olga, json!({})).await;
        new.stop();
        assert!(outside.accept().is_err(), "the copy has called the outside");
        started.notes("ROWLOCK_API_OTLP_URL");
        assert_eq!(std::fs::read_dir(new.data.join("webhooks")).unwrap().count(), files);
    }

    // The copy has accepted the original's token above, but the original refuses the copy's.
    old.up("--nodes 1").exits(0);
    let of_copy = new.token("organiser", "olga");
    assert_eq!(shop.call(Method::POST, &test, &of_copy, json!({})).await.0, 401);
    old.stop();

    new.up("--nodes 1 --allow-outbound").exits(0);
    let shop = Shop::at([new.http; 2]);
    tokio::join!(
        shop.call(Method::POST, &test, &olga, json!({})),
        until("a call of the webhook", async || outside.accept().is_ok()),
    );
    new.stop();

    // A recovery has the flag from its first start, and needs it at no later one.
    let recovered = old.sibling("recovered");
    recovered.up("--nodes 1 --restore backup --allow-outbound").exits(0);
    recovered.stop();
    let restarted = recovered.up("--nodes 1").exits(0);
    assert!(!restarted.stderr.contains("sends nothing to the outside"), "{restarted}");
}

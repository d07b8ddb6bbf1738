//! A season whose dates a restore spreads over several shards.

use serde_json::{Value, json};

use crate::support::playground::Playground;
use crate::support::shop::{Shop, event_at, signed_in, text, venue};

#[tokio::test]
async fn p11_season_tickets_and_a_changed_plan_outlast_a_division() {
    let old = Playground::start("--nodes 1 --shards 1");
    let (shop, organiser) = (Shop::at([old.http; 2]), &old.token("organiser", "organiser"));
    let (venue, mut events) = (venue(&shop, organiser, 4).await, Vec::new());
    for _ in 0..4 {
        events.push(event_at(&shop, organiser, &venue).await);
    }
    let season = json!({"name": "Sundays", "eventIds": events, "prices": {"Stalls": 100}});
    let season = shop.post("/seasons", organiser, season, 201).await;
    let (anna, mut bookings) = (&signed_in(&shop, "anna@example.org").await, Vec::new());
    for seat in &shop.seats(text(&season, "/dates/0/eventId")).await[..2] {
        let path = format!("/seasons/{}/bookings", text(&season, "/id"));
        let held = shop.post(&path, anna, json!({"seatIds": [seat]}), 201).await;
        bookings.push(format!("/bookings/{}", text(&held, "/bookingId")));
    }
    let pay = async |shop: &Shop, booking: &str| -> Value {
        let card = json!({"paymentMethodId": "pm_card_visa", "amount": 100});
        shop.post(&format!("{booking}/payment"), anna, card, 200).await;
        shop.get(&format!("{booking}/season"), anna).await
    };
    let before = pay(&shop, &bookings[0]).await;
    let plan = json!({"seatList": "section,row,seat,last-seat,category\nSTALLS,A,1,5,Stalls"});
    shop.put(&format!("/events/{}/seat-map", events[0]), organiser, plan).await;
    old.json("backup keygen key");
    old.json("backup create all --add --recipient key.pub");
    old.stop();

    let new = old.sibling("new");
    new.up("--nodes 1 --shards 4 --restore all --identity key --allow-outbound").exits(0);
    let shop = Shop::at([new.http; 2]);
    assert_eq!(shop.seats(&events[0]).await.len(), 5);
    for ticket in [before, pay(&shop, &bookings[1]).await] {
        for event in &events {
            let scan =
                json!({"code": text(&ticket, "/cards/0/code"), "eventId": event, "door": "A"});
            shop.post("/tickets/redeem", organiser, scan, 200).await;
        }
    }
    new.run("verify").exits(0);
}

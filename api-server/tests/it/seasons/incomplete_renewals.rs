//! A renewal that holds only its first date keeps its seat on the others, also before the background work has run.

use std::time::Duration;

use api_app::app::duties::Duty;
use api_app::orders::renewals::upkeep;
use rowlock_client::types::EventId;
use serde_json::json;
use tokio_util::sync::CancellationToken;

use super::renewals::hold_first_date;
use crate::harness::{Server, cash};
use crate::support::seasons::{Season, subscriber};

#[tokio::test]
async fn block_of_a_later_date_is_refused() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let (lead, last) = (hold_first_date(&season).await, &season.events[2]);
    let seats = &server.seats(last).await[..1];

    http!(server, "organiser" POST "/events/{last}/block-seats" {"seatIds": seats, "reason": "camera"} => 409 "seat-taken");
    assert_eq!(season.states().await, ["RARAA"; 3]);
    http!(server, "organiser" POST "/bookings/{lead}/confirm-direct" with cash(100) => 200);
}

#[tokio::test]
async fn plan_without_the_seat_is_refused() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let (lead, last) = (hold_first_date(&season).await, &season.events[2]);

    let plan = "section,row,seat,last-seat,category\nBALCONY,A,2,3,Balcony\nFLOOR,B,1,2,Floor";
    http!(server, "organiser" PUT "/events/{last}/seat-map" {"seatList": plan} => 409 "seat-taken");
    http!(server, "organiser" POST "/bookings/{lead}/confirm-direct" with cash(100) => 200);
}

#[tokio::test]
async fn seat_that_is_freed_stays_held() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let (lead, last) = (hold_first_date(&season).await, &season.events[2]);
    let seats = &server.seats(last).await[..1];

    http!(server, "organiser" POST "/events/{last}/free-seats" {"seatIds": seats} => success);
    http!(server, "cy" POST "/bookings" {"eventId": last, "seatIds": seats} => 409 "seat-taken");
    http!(server, "organiser" POST "/bookings/{lead}/confirm-direct" with cash(100) => 200);
}

#[tokio::test]
async fn offer_that_follows_an_earlier_request_is_found() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let last = &season.events[2];
    let seats = server.seats(last).await;
    check!(season.offer(&json!([subscriber("cy", &[2])])).await => .kept == 1);
    http!(server, "organiser" POST "/events/{last}/block-seats" {"seatIds": [seats[4]], "reason": "pillar"} => success);

    hold_first_date(&season).await;
    http!(server, "organiser" POST "/events/{last}/block-seats" {"seatIds": [seats[0]], "reason": "camera"} => 409 "seat-taken");
}

#[tokio::test]
async fn background_work_begins_when_the_server_gets_the_shard() {
    let server = &Server::new();
    let season = Season::open(server).await;
    hold_first_date(&season).await;
    let first: EventId = season.events[0].parse().unwrap();
    let shard = server.app.inventory.shard_of(first.slot());

    server.app.reconciled_shards.set(shard, Duty::Off);
    let stop = CancellationToken::new();
    let running = tokio::spawn(upkeep::run(&server.app, &stop));
    tokio::task::yield_now().await;
    assert_eq!(season.states().await, ["RARAA", "AARAA", "AARAA"]);

    server.app.reconciled_shards.set(shard, Duty::Alone);
    let completed = async {
        while season.states().await != ["RARAA"; 3] {
            tokio::task::yield_now().await;
        }
    };
    // The pause between two rounds is twice as long.
    tokio::time::timeout(Duration::from_secs(30), completed).await.unwrap();

    stop.cancel();
    running.await.unwrap();
}

//! A season whose first date stops selling before the deadline of its renewals.

use rowlock_client::CLUSTER;
use rowlock_client::key::request_key;
use rowlock_client::types::EventId;
use serde_json::json;

use super::renewals::pay;
use crate::harness::Server;
use crate::support::seasons::{DAY_MS, Season, in_days, renewal_tokens, subscriber};

#[derive(Clone, Copy)]
enum Ending {
    Hand,
    Clock,
    EarlierDate,
}

const ENDINGS: [Ending; 3] = [Ending::Hand, Ending::Clock, Ending::EarlierDate];

/// Returns a season whose only renewal is paid, and whose first date has stopped selling before the deadline.
async fn season_without_first_date(server: &Server, ending: Ending) -> Season<'_> {
    let season = Season::open(server).await;
    check!(season.offer(&json!([subscriber("ann", &[1])])).await => .kept == 1);
    check!(pay(server, &renewal_tokens(server, "ann").await[0], 100.0).await => 200);

    let first = format!("/events/{}", season.events[0]);
    match ending {
        Ending::Hand => http!(server, "organiser" POST "{first}/end" => success),
        Ending::Clock => http!(server, "organiser" PUT "{first}/sale-end"
            {"saleEndDate": in_days(server, 1), "deskSaleEndDate": in_days(server, 1)} => 200),
        Ending::EarlierDate => {
            http!(server, "organiser" PATCH first {"date": in_days(server, 1)} => 200)
        }
    };
    server.cluster.advance(2 * DAY_MS);
    season
}

#[tokio::test]
async fn shop_and_desk_sell_the_other_dates() {
    for ending in ENDINGS {
        let server = &Server::new();
        let season = season_without_first_date(server, ending).await;

        http!(server, anyone GET ("/seasons/{}", season.id) => .status == "ON_SALE");
        check!(season.buy("alice", &[1]).await => .totalMinor == 6_666, .dates len 2);

        let seats = server.seats(&season.events[1]).await;
        http!(server, "organiser" POST ("/seasons/{}/desk-bookings", season.id)
            {"seatIds": [seats[2]]} => 201, .dates len 2);
    }
}

#[tokio::test]
async fn further_offer_does_not_pause_the_season() {
    for ending in ENDINGS {
        let server = &Server::new();
        let season = season_without_first_date(server, ending).await;

        let list = json!([subscriber("ann", &[1]), subscriber("bo", &[2])]);
        check!(season.offer(&list).await => .kept == 1, .repeated == 1, .refused len 0);
        http!(server, anyone GET ("/seasons/{}", season.id) => .status == "ON_SALE");
    }
}

#[tokio::test]
async fn cancellation_of_the_following_date_does_not_stop_the_season() {
    let server = &Server::new();
    let season = Season::of_dates(server, 4).await;
    check!(season.offer(&json!([subscriber("ann", &[1])])).await => .kept == 1);
    check!(pay(server, &renewal_tokens(server, "ann").await[0], 100.0).await => 200);

    http!(server, "organiser" POST ("/events/{}/end", season.events[0]) => success);
    season.cancel(1).await;
    http!(server, anyone GET ("/seasons/{}", season.id) => .status == "ON_SALE");
}

#[tokio::test]
async fn open_renewal_keeps_its_seats_if_a_program_ends_the_sale() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let list = json!([subscriber("ann", &[1])]);
    check!(season.offer(&list).await => .kept == 1);
    let renewal = http!(server, "organiser" GET ("/seasons/{}/subscriptions", season.id) => 200);

    let first: EventId = season.events[0].parse().unwrap();
    server.app.inventory.end_sales(first, CLUSTER, request_key()).await.unwrap();
    check!(season.offer(&json!([subscriber("bo", &[2])])).await => .kept == 1);
    assert_eq!(season.states().await[1..], ["RRAAA"; 2]);

    // Staff can give it the dates that remain.
    http!(server, "organiser" DELETE ("/bookings/{}/season", renewal.text_at("/subscriptions/0/bookingId")) => 204);
    http!(server, "organiser" POST ("/seasons/{}/renewals", season.id)
        {"renewUntil": in_days(server, 10), "subscribers": list, "again": true} => .kept == 1);
}

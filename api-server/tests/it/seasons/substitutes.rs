//! A substitute goes with the seat that it stands for, when the remaining dates are refunded or reseated.

use api_app::auth::orders::booking_of_token;
use serde_json::{Value, json};

use super::renewals::pay;
use crate::harness::Server;
use crate::support::seasons::{Season, in_days, renewal_tokens, subscriber};

fn balcony(number: u32) -> Value {
    json!({"section": "BALCONY", "row": "A", "seatNumber": number.to_string()})
}

/// Returns the states of each date's seats. A kept seat counts as available.
async fn sold(season: &Season<'_>) -> Vec<String> {
    season.states().await.iter().map(|states| states.replace('B', "A")).collect()
}

/// Lets Ann renew these seats of the balcony, with a substitute for seat 1 on one date. Returns the path of her first date.
async fn renew(season: &Season<'_>, seats: &[u32], date: usize, substitute: Value) -> String {
    let server = season.server;
    let substitutes =
        json!([{"eventId": season.events[date], "seat": balcony(1), "substitute": substitute}]);
    http!(server, "organiser" POST ("/seasons/{}/renewals", season.id)
        {"renewUntil": in_days(server, 10), "subscribers": [subscriber("ann", seats)], "substitutes": substitutes} => .kept == 1);

    let token = renewal_tokens(server, "ann").await.remove(0);
    check!(pay(server, &token, seats.iter().map(|_| 100.0).sum()).await => 200);
    format!("/bookings/{}", booking_of_token(&token).unwrap())
}

#[tokio::test]
async fn refund_of_a_seat_takes_its_substitute_whichever_of_the_two_is_named() {
    for (date, named) in [(1, 0), (0, 0), (0, 2)] {
        let server = &Server::new();
        let season = Season::open(server).await;
        let path = renew(&season, &[1, 2], date, balcony(3)).await;
        let seats = server.seats(&season.events[0]).await;

        http!(server, "organiser" POST "{path}/refund" {"dates": "remaining", "seatIds": [seats[named]], "reason": "alone"} => 200);

        assert_eq!(sold(&season).await, ["ASAAA"; 3]);
        http!(server, "organiser" GET "{path}/subscription" => .places[*].seatNumber == ["2"]);
    }
}

#[tokio::test]
async fn exchange_of_a_seat_takes_its_substitute() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let path = renew(&season, &[1], 1, balcony(3)).await;
    let seats = server.seats(&season.events[0]).await;

    http!(server, "organiser" POST "{path}/exchange" {"dates": "remaining", "give": [seats[0]], "seatIds": [seats[1]]} => 200);

    assert_eq!(sold(&season).await, ["ASAAA"; 3]);
    http!(server, "organiser" GET "{path}/subscription" => .places[*].seatNumber == ["2"]);
}

#[tokio::test]
async fn substitute_of_another_category_is_exchanged_at_the_price_of_its_seat() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let floor = json!({"section": "FLOOR", "row": "B", "seatNumber": "1"});
    let path = renew(&season, &[1], 1, floor).await;
    let seats = server.seats(&season.events[0]).await;

    http!(server, "organiser" POST "{path}/exchange" {"dates": "remaining", "seatIds": [seats[1]]} => 200);

    assert_eq!(sold(&season).await, ["ASAAA"; 3]);
    http!(server, "organiser" GET "{path}/season" => .totalMinor == 10_000);
}

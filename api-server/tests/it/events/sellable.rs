//! Prices, badges and searches count only places that can be sold.

use serde_json::{Value, json};

use crate::harness::{Server, changed};

const HEADER: &str = "section,row,seat,last-seat,category";

/// Checks all that shows the lowest and the highest price of the usual event, whose balcony costs 80 and its floor 250.
async fn check_prices(server: &Server, event: &str, min: f64, max: f64) {
    let range = json!({"min": min, "max": max});
    http!(server, "alice" GET "/events/{event}" => .priceRange == range);
    let prices = http!(server, "alice" GET "/events/{event}/prices" => .fullPriceRange == range);
    server.until("/events/search", |it| *it.at("/events/0/priceRange") == range).await;

    let home = http!(server, anyone GET root "/" => 200);
    let page = http!(server, "alice" GET root "/events/{event}" => 200);
    for (category, price, offer) in [("Balcony", 80.0, 0), ("Floor", 250.0, 1)] {
        let is_sold = (min..=max).contains(&price);
        let found = http!(server, anyone GET "/events/search?price_min={price}&price_max={price}");
        assert_eq!(found.list("/events").len(), usize::from(is_sold), "{category}");
        assert_eq!(prices.at("/fullPrices").get(category).is_some(), is_sold, "{category}");
        assert_eq!(
            page.text.contains(&format!("data-category=\"{offer}\"")),
            is_sold,
            "{category}"
        );
    }
    assert!(home.text.contains(&format!("${min}")), "{}", home.text);
    assert_eq!(page.text.contains("from $"), min < max);
}

fn plan(rows: &str) -> Value {
    json!({"seatList": format!("{HEADER}\n{rows}")})
}

#[tokio::test]
async fn category_whose_seats_are_removed_has_no_price_until_one_comes_back() {
    let (server, event, seats) = Server::with_seats().await;
    check_prices(&server, &event, 80.0, 250.0).await;

    http!(server, "organiser" PUT "/events/{event}/seat-map" with plan("FLOOR,B,1,2,Floor") => 204);
    check_prices(&server, &event, 250.0, 250.0).await;
    // Staff send these back when they change one, and each category of the map needs a price.
    http!(server, "organiser" GET "/events/{event}/prices" => .prices == {"Balcony": 80.0, "Floor": 250.0});

    http!(server, "organiser" POST "/events/{event}/unblock-seats?includeRemoved=true" {"seatIds": [seats[0]]} => 204);
    check_prices(&server, &event, 80.0, 250.0).await;
}

#[tokio::test]
async fn category_whose_seats_all_get_another_has_no_price() {
    let (server, event) = Server::with_event().await;
    let all_cheap = plan("BALCONY,A,1,3,Balcony\nFLOOR,B,1,2,Balcony");
    http!(server, "organiser" PUT "/events/{event}/seat-map" with all_cheap => 204);
    check_prices(&server, &event, 80.0, 80.0).await;
}

#[tokio::test]
async fn blocked_category_has_no_price_but_a_sold_one_and_a_wholly_blocked_hall_keep_theirs() {
    let (server, event, seats) = Server::with_seats().await;
    let block = |seats: &[String]| json!({"seatIds": seats, "reason": "closed"});
    http!(server, "organiser" POST "/events/{event}/block-seats" with block(&seats[..3]) => 204);
    check_prices(&server, &event, 250.0, 250.0).await;

    http!(server, "organiser" POST "/events/{event}/block-seats" with block(&seats[3..]) => 204);
    check_prices(&server, &event, 80.0, 250.0).await;

    http!(server, "organiser" POST "/events/{event}/unblock-seats" {"seatIds": [seats[0], seats[1], seats[3]]} => 204);
    server.buy(&event, "bob").await;
    check_prices(&server, &event, 80.0, 250.0).await;
}

#[tokio::test]
async fn standing_area_counts_until_it_is_removed() {
    let (server, event, _) = Server::with_floor().await;
    let seats = server.seats(&event).await;
    http!(server, "organiser" POST "/events/{event}/block-seats" {"seatIds": seats[3..], "reason": "stage"} => 204);
    http!(server, "alice" GET "/events/{event}" => .priceRange.max == 250.0);

    http!(server, "organiser" PUT "/events/{event}/seat-map" with plan("BALCONY,A,1,3,Balcony") => 204);
    check_prices(&server, &event, 80.0, 80.0).await;
    http!(server, "alice" GET root "/events/{event}" => lacks ">Pit<");
}

#[tokio::test]
async fn list_of_sections_has_only_the_prices_of_seats_that_are_left_in_each() {
    let server = Server::new();
    let stalls = String::from_iter((1..=13).map(|row| format!("Stalls,{row},1,100,Floor\n")));
    let hall = plan(&format!("{stalls}Stalls,Z,1,2,Balcony\nGallery,A,1,2,Balcony"));
    let hall = changed(hall, &json!({"name": "Arena", "city": "Lyon", "country": "FR"}));
    let venue = http!(server, "organiser" POST "/venues" with hall => 201).id();
    let event = server.event_with(&venue, json!({})).await;
    http!(server, "alice" GET root "/events/{event}" => has "$80.00 – $250.00");

    let smaller = plan(&format!("{stalls}Gallery,A,1,2,Balcony"));
    http!(server, "organiser" PUT "/events/{event}/seat-map" with smaller => 204);
    http!(server, "alice" GET root "/events/{event}" => 200, lacks "$80.00 – $250.00");
}

#[tokio::test]
async fn seat_that_a_program_has_removed_is_not_counted() {
    use rowlock_client::CLUSTER;
    use rowlock_client::key::request_key;

    let (server, event) = Server::with_event().await;
    let id = event.parse().unwrap();
    let map = server.cluster.event(id).await.unwrap().value.spec.map;
    server.cluster.replace_map(id, map, map, &[0], CLUSTER, request_key()).await.unwrap();

    let stored = server.cluster.event(id).await.unwrap().value;
    server.until("/events/search", |_| server.app.index.places_of(&stored).total == 4).await;
}

#[tokio::test]
async fn blocked_seats_are_no_sign_of_demand() {
    let (server, event, seats) = Server::with_seats().await;
    http!(server, "organiser" POST "/events/{event}/block-seats" {"seatIds": seats[..4], "reason": "closed"} => 204);

    http!(server, "alice" GET "/events/{event}" => .availability == "HIGH", .totalSeats == 5, .availableSeats == 1);
    http!(server, "alice" GET "/events/{event}/dates" => .dates[0].availability == "HIGH");
    server.until_as("/events", "organiser", |it| it.at("/events/0/places/available") == 1).await;
    http!(server, anyone GET "/events/search" => .events[0].availability == "HIGH");
    http!(server, anyone GET root "/" => 200, lacks "Selling fast");
    http!(server, "alice" GET root "/events/{event}" => 200, lacks "tickets left");
}

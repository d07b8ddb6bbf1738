//! Tests that a subscription changes only on purpose, and the lists that come from it.

use std::sync::Arc;

use rowlock_client::CLUSTER;
use rowlock_client::combined::OrderPayment;
use rowlock_client::key::request_key;
use rowlock_client::types::BookingId;
use rowlock_proto::version::ClusterVersion;
use serde_json::{Value, json};

use super::concessions::season_with_concession;
use crate::cluster::Cluster;
use crate::events::plan_changes::plan;
use crate::harness::{Reply, Server, cash};
use crate::support::seasons::{DAY_MS, Season, Subscriber, dates, in_days, subscriber};

async fn next_year(season: &Season<'_>) -> Reply {
    http!(season.server, "organiser" GET ("/seasons/{}/subscribers", season.id) => 200)
}

fn places(seats: &[u32]) -> Value {
    json!({"places": subscriber("anybody", seats)["places"]})
}

#[tokio::test]
async fn subscriber_who_was_ill_on_the_last_two_dates_keeps_the_seat() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let alice = Subscriber::new(&season, &[0]).await;
    alice.refund(1).await;
    alice.refund(2).await;
    check!(next_year(&season).await
        => .subscribers len 1, .subscribers[0].places[0].seatNumber == "1", .doubts[0].reasons[0] == "REFUNDED");

    // Staff confirm the seat.
    http!(server, "organiser" PUT ("/bookings/{}/subscription", alice.booking(2)) with places(&[1])
        => 200, .status == "PAID", .doubts len 0);
}

#[tokio::test]
async fn subscriber_who_was_reseated_for_good_has_the_new_seat_whatever_the_last_night_has() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let alice = Subscriber::new(&season, &[0]).await;
    let seats = server.seats(&season.events[0]).await;
    http!(server, "organiser" POST ("/bookings/{}/exchange", alice.booking(0)) {"seatIds": [seats[1]], "dates": "remaining"} => 200);
    alice.exchange(2, 2).await;
    check!(next_year(&season).await => .subscribers[0].places len 1, .subscribers[0].places[0].seatNumber == "2");
}

#[tokio::test]
async fn refund_of_the_remaining_dates_removes_a_seat_and_then_ends_the_subscription() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let alice = Subscriber::new(&season, &[0, 1]).await;
    let path = format!("/bookings/{}", alice.booking(0));
    let seats = server.seats(&season.events[0]).await;

    http!(server, "organiser" POST "{path}/refund" {"amount": 3, "reason": "noise", "dates": "remaining"} => 200);
    check!(next_year(&season).await => .subscribers[0].places len 2);

    http!(server, "organiser" POST "{path}/refund" {"seatIds": [seats[0]], "reason": "alone", "dates": "remaining"} => 200);
    check!(next_year(&season).await => .subscribers[0].places len 1, .subscribers[0].places[0].seatNumber == "2");

    http!(server, "organiser" POST "{path}/refund" {"reason": "moved away", "dates": "remaining"} => 200);
    check!(next_year(&season).await => .subscribers len 0);
    http!(server, "organiser" GET "{path}/subscription" => .status == "ENDED");
}

#[tokio::test]
async fn late_buyer_is_listed_although_the_last_date_was_played_early() {
    let server = &Server::new();
    let season = Season::open(server).await;
    http!(server, "organiser" PATCH ("/events/{}", season.events[2]) {"date": in_days(server, 1)} => 200);
    server.cluster.advance(2 * DAY_MS);
    season.buy("bob", &[0]).await;
    check!(next_year(&season).await => .subscribers len 1);
}

#[tokio::test]
async fn late_buyer_is_listed_although_the_latest_dates_had_passed_at_the_sale() {
    let server = &Server::new();
    let season = Season::of_dates(server, 6).await;
    let move_date = async |date: usize, days: u64| {
        http!(server, "organiser" PATCH ("/events/{}", season.events[date]) {"date": in_days(server, days)} => 200);
    };
    for (date, days) in [(0, 1), (4, 2), (5, 3)] {
        move_date(date, days).await;
    }
    server.cluster.advance(4 * DAY_MS);
    let alice = Subscriber::new(&season, &[0]).await;
    for (date, days) in [(4, 80), (5, 81)] {
        move_date(date, days).await;
    }
    check!(next_year(&season).await => .subscribers len 1, lacks "doubts");

    // Her own last date decides whether she is to be checked.
    alice.refund(2).await;
    check!(next_year(&season).await => .subscribers len 1, .doubts[0].reasons == ["REFUNDED"]);
}

#[tokio::test]
async fn table_needs_no_more_queries_for_more_subscribers() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let seats = server.seats(&season.events[0]).await;
    let table = format!("/seasons/{}/subscriptions", season.id);

    let mut query_counts = Vec::new();
    for (count, sold, price, offered) in [(1, 0, 100, 3), (2, 3, 300, 2)] {
        let held = http!(server, "organiser" POST ("/seasons/{}/desk-bookings", season.id)
            {"seatIds": [seats[sold]], "buyer": {"name": format!("Buyer {sold}")}} => 201);
        http!(server, "organiser" POST "/bookings/{held}/confirm-direct" with cash(price) => 200);
        let mut without_address = subscriber(&format!("fan{offered}"), &[offered]);
        without_address["email"] = json!("");
        check!(season.offer(&json!([without_address])).await => .kept == 1);

        // The first reading fills the caches of plans.
        http!(server, "organiser" GET "{table}" => .counts.paid == count, .counts.open == count);
        server.cluster.faults.record_calls();
        http!(server, "organiser" GET "{table}" => 200);
        query_counts.push(server.cluster.faults.recorded_calls().len());
    }
    assert_eq!(query_counts[0], query_counts[1]);
}

#[tokio::test]
async fn next_years_list_has_pages_of_the_size_that_is_asked_for() {
    let server = &Server::new();
    let season = Season::open(server).await;
    season.buy("alice", &[0]).await;
    season.buy("bob", &[1]).await;
    let list = format!("/seasons/{}/subscribers", season.id);

    let first = http!(server, "organiser" GET "{list}?limit=1" => .subscribers len 1);
    http!(server, "organiser" GET ("{list}?limit=1&cursor={}", first.text_at("/nextCursor"))
        => .subscribers len 1, .subscribers[0].places[0].seatNumber == "2", lacks "nextCursor");
    http!(server, "organiser" GET "{list}?limit=25000" => .subscribers len 2);
    http!(server, "organiser" GET "{list}?limit=25001" => 422);
}

#[tokio::test]
async fn table_has_a_new_subscriber_at_once() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let table = format!("/seasons/{}/subscriptions?cached=true&q=ann", season.id);
    http!(server, "organiser" GET "{table}" => .total == 0, .counts.open == 0);

    check!(season.offer(&json!([subscriber("ann", &[1])])).await => .kept == 1);
    http!(server, "organiser" GET "{table}" => .total == 1, .counts.open == 1);
}

#[tokio::test]
async fn list_has_its_subscribers_after_all_dates_are_archived() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let alice = Subscriber::new(&season, &[0]).await;
    check!(season.offer(&json!([subscriber("ann", &[3])])).await => .kept == 1);
    let path = format!("/bookings/{}/subscription", alice.booking(0));
    http!(server, "organiser" PUT path with places(&[2]) => 200);

    // Each collection of an event is a day after the one before.
    for days in [100, 2, 2] {
        server.cluster.advance(days * DAY_MS);
        check!(next_year(&season).await => .subscribers[*].places == json!([places(&[2])["places"]]));
    }
    let first = server.cluster.event(season.events[0].parse().unwrap()).await.unwrap().value;
    assert_ne!(first.life.archived_ms, 0);

    http!(server, "organiser" PUT path with places(&[]) => 200, .status == "ENDED");
    check!(next_year(&season).await => .subscribers len 0);
}

#[tokio::test]
async fn seats_that_were_set_before_the_upgrade_are_listed_and_changed_after_it() {
    let server = &Server::of_cluster(&Cluster::at_version(ClusterVersion::V4), |_| {});
    let season = Season::open(server).await;
    let alice = Subscriber::new(&season, &[0]).await;
    let path = format!("/bookings/{}/subscription", alice.booking(0));
    http!(server, "organiser" PUT path with places(&[2]) => 200);
    check!(next_year(&season).await => .subscribers[0].places[*].seatNumber == ["2"]);

    server.cluster.finalize().await;
    check!(next_year(&season).await => .subscribers[0].places[*].seatNumber == ["2"]);
    http!(server, "organiser" PUT path with places(&[3]) => 200);
    check!(next_year(&season).await => .subscribers[0].places[*].seatNumber == ["3"]);
}

#[tokio::test]
async fn last_date_stands_in_for_a_lead_whose_sale_a_restore_has_lost() {
    let old = &Server::new();
    let season = Season::open(old).await;
    old.add_user("alice").await;
    let held = check!(season.hold("alice", &[0]).await => 201);
    let lead: BookingId = held.id().parse().unwrap();
    let ticket = http!(old, "alice" GET "/bookings/{held}/season" => 200);
    let last: BookingId = ticket.text_at("/dates/2/bookingId").parse().unwrap();

    // Only the shard of the last date has the payment.
    let restored = old.cluster.restored().await;
    let total = restored.booking_now(last).await.total;
    let mut payment = OrderPayment::default();
    payment.intent.push_str("pi_1");
    restored.join_order(last, lead, 1, total, CLUSTER, request_key()).await.unwrap();
    restored.settle_part(last, lead, 1, Some(payment), CLUSTER, request_key()).await.unwrap();

    let new = &Server::over(restored, Arc::clone(&old.app.provider));
    check!(next_year(&season.on(new)).await
        => .subscribers[*].reference == [last.reference().to_string()], .subscribers[0].places[0].seatNumber == "1");
}

#[tokio::test]
async fn seat_that_a_late_buyer_takes_after_a_move_is_a_double_claim() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let alice = Subscriber::new(&season, &[0]).await;
    let others = dates(server, &server.venue().await, 2).await;
    alice.move_to(1, &others[0], 0).await;
    alice.move_to(2, &others[1], 0).await;
    season.cancel(0).await;
    server.add_user("bob").await;
    season.buy("bob", &[0]).await;
    check!(next_year(&season).await
        => .subscribers len 2, .doubts len 2, .doubts[0].reasons len 1, .doubts[0].reasons[0] == "DOUBLE_CLAIM");

    http!(server, "organiser" PUT ("/bookings/{}/subscription", alice.booking(0)) with places(&[2]) => 200);
    http!(server, "organiser" GET ("/seasons/{}/subscriptions", season.id) => .counts.paid == 2, .counts.doubtful == 0);
}

#[tokio::test]
async fn subscriber_whose_account_is_deleted_is_flagged() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let account = json!({"email": "ann@example.org", "password": "correct horse"});
    let session = http!(server, anyone POST "/auth/register" with account => 201);
    season.buy(session.text_at("/user/id"), &[0]).await;
    http!(server, token_in(session) DELETE "/users/me" {"password": "correct horse"} => 204);
    check!(next_year(&season).await => .subscribers len 1, .doubts[0].reasons[0] == "NO_HOLDER");
}

#[tokio::test]
async fn staff_end_and_resume_a_subscription_without_changing_tickets() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let alice = Subscriber::new(&season, &[0]).await;
    let path = format!("/bookings/{}/subscription", alice.booking(1));

    http!(server, "organiser" PUT path with places(&[9]) => 422 "seat-unknown");
    http!(server, "organiser" PUT path with places(&[2, 2]) => 422 "invalid", .field == "places");
    http!(server, "organiser" PUT path with places(&[]) => 200, .status == "ENDED");
    check!(next_year(&season).await => .subscribers len 0);

    http!(server, "organiser" PUT path with places(&[2, 3]) => 200, .status == "PAID");
    check!(next_year(&season).await => .subscribers[0].places len 2);
    assert_eq!(season.states().await, ["SAAAA"; 3]);

    let held = season.hold("bob", &[4]).await;
    http!(server, "organiser" PUT "/bookings/{held}/subscription" with places(&[1]) => 409 "booking-state-conflict");
}

#[tokio::test]
async fn row_that_is_renamed_for_the_rest_of_the_season_has_its_new_name_on_card_and_list() {
    let server = &Server::new();
    let season = Season::of_dates(server, 5).await;
    let alice = Subscriber::new(&season, &[0]).await;
    for event in &season.events[3..] {
        http!(server, "organiser" PUT "/events/{event}/seat-map" with plan("AA", "1,3") => 204);
    }
    check!(next_year(&season).await => .subscribers[0].places[0].row == "AA");
    check!(alice.view().await => .cards[0].seat.row == "A");

    // The row has two names on the remaining dates.
    check!(season.free().await => .availableSeatIds len 4, .renamedSeatCount == 3);
    check!(season.hold("bob", &[1]).await => 201);

    // The card follows the next date.
    for event in &season.events[..3] {
        http!(server, "organiser" PUT "/events/{event}/seat-map" with plan("AA", "1,3") => 204);
        check!(alice.view().await => .cards[0].seat.row == "AA");
    }
    check!(season.free().await => .availableSeatIds len 3, lacks "renamedSeatCount");
}

#[tokio::test]
async fn table_has_each_person_once_and_is_filtered_paged_and_downloaded() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let mut formula = subscriber("cy", &[3]);
    formula["name"] = json!("=cy");
    check!(season.offer(&json!([subscriber("ann", &[1]), subscriber("bo", &[2]), formula])).await => .kept == 3);
    let path = format!("/seasons/{}/subscriptions", season.id);

    let ann = http!(server, "organiser" GET "{path}?q=ann" => .total == 1, .subscriptions[0].status == "OPEN");
    http!(server, "organiser" DELETE ("/bookings/{}/season", ann.text_at("/subscriptions/0/bookingId")) => 204);
    http!(server, "organiser" GET "{path}?status=DECLINED" => .total == 1, .counts.open == 2);

    http!(server, "organiser" POST ("/seasons/{}/renewals", season.id)
        {"renewUntil": in_days(server, 10), "subscribers": [subscriber("ann", &[1])], "again": true} => .kept == 1);
    let first = http!(server, "organiser" GET "{path}?limit=2" => .total == 3, .counts.declined == 0, .subscriptions len 2);
    http!(server, "organiser" GET ("{path}?limit=2&cursor={}", first.text_at("/nextCursor")) => .subscriptions len 1);

    http!(server, "organiser" GET "{path}?format=csv" => has ["'=cy,cy@example.org,,,BALCONY,A,3,OPEN,"]);
    http!(server, "organiser" GET "{path}?status=GONE" => 422 "invalid", .field == "status");
}

#[tokio::test]
async fn list_continues_after_the_number_of_a_booking_on_the_last_date() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let alice = Subscriber::new(&season, &[0]).await;
    season.buy("bob", &[1]).await;

    let last: BookingId = alice.booking(2).parse().unwrap();
    http!(server, "organiser" GET ("/seasons/{}/subscribers?cursor={}", season.id, last.locator().seq())
        => .subscribers len 1, .subscribers[0].places[0].seatNumber == "2");
}

#[tokio::test]
async fn table_that_was_offered_without_its_customer_numbers_was_offered_before() {
    let server = &Server::new();
    let season = Season::open(server).await;
    check!(season.offer(&json!([subscriber("ann", &[1])])).await => .kept == 1);

    let table = "Customer number,name,email,section,row,seat\n17,ann,ann@example.org,BALCONY,A,1";
    let read = http!(server, "organiser" POST ("/seasons/{}/read-subscribers", season.id) {"table": table} => 200);
    check!(season.offer(read.at("/subscribers")).await => .repeated == 1, .refused len 0);
}

#[tokio::test]
async fn table_shows_a_changed_subscription_at_once() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let alice = Subscriber::new(&season, &[0]).await;
    let table = format!("/seasons/{}/subscriptions", season.id);
    let path = format!("/bookings/{}/subscription", alice.booking(0));
    http!(server, "organiser" GET "{table}" => .counts.paid == 1, .counts.doubtful == 0);

    alice.refund(2).await;
    http!(server, "organiser" GET "{table}" => .subscriptions[0].doubts == ["REFUNDED"]);
    http!(server, "organiser" PUT path with places(&[2]) => 200);
    http!(server, "organiser" GET "{table}" => .subscriptions[0].places[0].seatNumber == "2");

    http!(server, "organiser" PUT path with places(&[]) => 200);
    http!(server, "organiser" GET "{table}" => .subscriptions[0].status == "ENDED", .counts.paid == 0);
}

#[tokio::test]
async fn table_neither_shows_nor_finds_an_erased_holder() {
    for query in ["", "&q=ann@example.org", "&format=csv"] {
        let server = &Server::new();
        let season = Season::open(server).await;
        let account = json!({"email": "ann@example.org", "password": "correct horse"});
        let session = http!(server, anyone POST "/auth/register" with account => 201);
        season.buy(session.text_at("/user/id"), &[0]).await;
        let table = format!("/seasons/{}/subscriptions?limit=10{query}", season.id);
        http!(server, "organiser" GET "{table}" => 200, has "ann@example.org");

        http!(server, token_in(session) DELETE "/users/me" {"password": "correct horse"} => 204);
        let after = http!(server, "organiser" GET "{table}" => 200, lacks "ann@example.org");
        if query.starts_with("&q=") {
            check!(after => .total == 0);
        }
    }
}

/// Sells Ann a seat at the full price and a reduced one. Returns the id of her booking.
async fn sell_with_concession(season: &Season<'_>) -> String {
    let server = season.server;
    let seats = server.seats(&season.events[0]).await;
    let held = http!(server, "organiser" POST ("/seasons/{}/desk-bookings", season.id)
        {"seatIds": [seats[0], seats[1]], "ticketTypes": ["Adult", "Reduced"]} => 201);
    http!(server, "organiser" PUT "/bookings/{held}/buyer" {"name": "ann", "email": "ann@example.org"} => success);
    http!(server, "organiser" POST "/bookings/{held}/confirm-direct" with cash(160) => 200);
    held.id()
}

async fn download(season: &Season<'_>) -> String {
    let file = http!(season.server, "organiser" GET ("/seasons/{}/subscriptions?format=csv", season.id) => 200);
    file.text
}

async fn read_table(season: &Season<'_>, table: &str) -> Reply {
    http!(season.server, "organiser" POST ("/seasons/{}/read-subscribers", season.id) {"table": table} => 200)
}

#[tokio::test]
async fn subscription_names_the_concession_of_each_place() {
    let server = &Server::new();
    let season = season_with_concession(server).await;
    let booking = sell_with_concession(&season).await;

    http!(server, "organiser" GET "/bookings/{booking}/subscription"
        => .places[1].seatNumber == "2", .places[1].ticketType == "Reduced", lacks "Adult");
    http!(server, "organiser" GET ("/seasons/{}/subscriptions", season.id)
        => .subscriptions[0].places[1].ticketType == "Reduced", lacks "Adult");
}

#[tokio::test]
async fn downloaded_concession_is_refused_by_a_season_that_lacks_it() {
    let server = &Server::new();
    let last = season_with_concession(server).await;
    sell_with_concession(&last).await;

    let next = Season::open(server).await;
    let read = read_table(&next, &download(&last).await).await;
    check!(next.offer(read.at("/subscribers")).await => .kept == 0, .refused[0].code == "ticket-type-unknown");
}

#[tokio::test]
async fn spreadsheet_warns_of_each_type_that_gets_the_full_price() {
    let server = &Server::new();
    let table = "name,section,row,seat,ticketType\nann,BALCONY,A,1,Adult\nbo,BALCONY,A,2,Child\ncy,BALCONY,A,3,Senior";
    for season in [season_with_concession(server).await, Season::open(server).await] {
        let read = read_table(&season, table).await;
        let warnings = read.texts("/warnings/*").join(" ");
        assert!(warnings.contains("'Child' in line 3"), "{warnings}");
        assert!(warnings.contains("'Senior' in line 4"), "{warnings}");
        check!(season.offer(read.at("/subscribers")).await => .kept == 3);
    }
}

#[tokio::test]
async fn downloaded_table_in_any_order_is_the_same_offer_as_next_years_list() {
    let server = &Server::new();
    let last = season_with_concession(server).await;
    sell_with_concession(&last).await;
    let next = season_with_concession(server).await;
    check!(next.offer(next_year(&last).await.at("/subscribers")).await => .kept == 1);

    let table = download(&last).await;
    let mut lines = Vec::from_iter(table.lines());
    lines[1..].reverse();
    let lists = [read_table(&next, &table).await, read_table(&next, &lines.join("\n")).await];
    for list in &lists {
        check!(next.offer(list.at("/subscribers")).await => .kept == 0, .repeated == 1);
    }

    let offered = http!(server, "organiser" GET ("/seasons/{}/subscriptions", next.id) => 200);
    http!(server, "organiser" DELETE ("/bookings/{}/season", offered.text_at("/subscriptions/0/bookingId")) => 204);
    for list in &lists {
        check!(next.offer(list.at("/subscribers")).await => .kept == 0, .refused[0].code == "booking-expired");
    }
}

#[tokio::test]
async fn spreadsheet_that_only_resembles_a_download_was_offered_before() {
    let server = &Server::new();
    let season = Season::open(server).await;
    // Stored data has offers from tables whose references were not read.
    check!(season.offer(&json!([subscriber("ann", &[1])])).await => .kept == 1);

    for (header, cell) in [("subscriberId", "17"), ("Customer number", "BKG-0123456789AB")] {
        let table =
            format!("{header},name,email,section,row,seat\n{cell},ann,ann@example.org,BALCONY,A,1");
        let read = read_table(&season, &table).await;
        check!(season.offer(read.at("/subscribers")).await => .repeated == 1, .refused len 0);
    }
}

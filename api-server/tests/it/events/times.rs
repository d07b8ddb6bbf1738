//! The times of an event: the ends of its sale, a new date, and the days that its tickets show.

use rowlock_client::CLUSTER;
use rowlock_client::key::request_key;
use rowlock_proto::version::ClusterVersion;
use serde_json::json;

use crate::cluster::Cluster;
use crate::harness::{Server, changed};
use crate::money::old_records;
use crate::pdf;
use crate::shop::pages;
use crate::support::event_times::Show;

const HOUR_MS: u64 = 3_600_000;
const DAY_MS: u64 = 24 * HOUR_MS;

#[tokio::test]
async fn ends_of_sale_follow_the_date_and_reopen_the_sale() {
    let show = Show::new().await;
    let ends =
        json!({"saleEndDate": "2099-01-02T16:00:00Z", "deskSaleEndDate": "2099-01-02T18:00:00Z"});
    show.put("sale-end", ends).await;
    show.advance_to("2099-01-03T12:00:00Z");
    check!(show.online(&[]).await => 409 "sale-closed");
    check!(show.move_to("2099-07-03T18:00:00+02:00").await
        => .status == "ON_SALE", .saleEndDate == "2099-07-03T15:00:00Z", .deskSaleEndDate == "2099-07-03T17:00:00Z");
    check!(show.online(&[]).await => 201);
    check!(show.move_to("2099-02-01T18:00:00+01:00").await => .saleEndDate == "2099-02-01T16:00:00Z");
}

#[tokio::test]
async fn only_channels_and_promotions_that_last_until_the_start_follow_the_date() {
    let show = Show::new().await;
    show.put("channels/members", json!({"closesAt": "2098-12-01T00:00:00Z"})).await;
    let evening = json!({"opensAt": "2099-01-02T16:00:00Z", "closesAt": "2099-01-02T18:00:00Z"});
    show.put("channels/evening", evening).await;
    for (code, until) in [("EARLY", "2098-12-02T00:00:00Z"), ("ALWAYS", "2099-01-02T17:00:00Z")] {
        let promotion = json!({"code": code, "percent": 10, "until": until});
        http!(show.server, "organiser" POST (show.path("/promotions")) with promotion => 201);
    }
    show.move_to("2099-01-09T18:00:00+01:00").await;
    http!(show.server, "organiser" GET (show.path("/terms")) => .channels[0].closesAt == "2098-12-01T00:00:00Z",
        .channels[1].opensAt == "2099-01-09T16:00:00Z", .channels[1].closesAt == "2099-01-09T18:00:00Z",
        .promotions[*].until == ["2098-12-02T00:00:00Z", "2099-01-09T17:00:00Z"]);
}

#[tokio::test]
async fn end_in_the_past_can_be_corrected_but_an_end_by_hand_cannot() {
    let show = Show::new().await;
    let held = show.online(&[]).await;
    check!(show.put("sale-end", json!({"saleEndDate": "2019-01-02T16:00:00Z"})).await
        => .status == "ENDED", .saleEndIsFinal == null);
    check!(show.put("sale-end", json!({"saleEndDate": "2099-01-02T16:00:00Z"})).await => .status == "ON_SALE");
    show.server.pay(&held, "anna").await;

    http!(show.server, "organiser" POST (show.path("/end"))
        => .saleEndIsFinal == true, .availability == "HIGH", .availableSeats == 8);
    check!(show.at_desk(&[]).await => 409 "sale-closed");
    show.advance_to("2099-01-02T16:30:00Z");
    check!(show.move_to("2099-03-01T18:00:00Z").await => .status == "ENDED");
    check!(show.try_put("sale-end", json!({"saleEndDate": null})).await => 409 "event-state-conflict");
}

#[tokio::test]
async fn stored_sale_that_ended_under_version_1_can_be_reopened() {
    let cluster = Cluster::at_version(ClusterVersion::V1);
    let event = old_records::publish_event(&cluster, json!({})).await;
    cluster
        .set_sale_end(event, cluster.clock_ms() + HOUR_MS, CLUSTER, request_key())
        .await
        .unwrap();
    cluster.advance(2 * HOUR_MS);
    cluster.finalize().await;

    let server = Server::resumed(cluster, "");
    http!(server, "organiser" GET "/events/{event}" => .status == "ENDED");

    let path = format!("/events/{event}/sale-end");
    http!(server, "organiser" PUT path {"saleEndDate": "2098-01-01T10:00:00Z"} => .status == "ON_SALE");
    http!(server, "organiser" PUT path {"deskSaleEndDate": "2098-01-01T12:00:00Z"}
        => .status == "ON_SALE", .deskSaleEndDate == "2098-01-01T12:00:00Z");

    let seat = &server.seats(&event.to_string()).await[0];
    http!(server, "alice" POST "/bookings" {"eventId": event.to_string(), "seatIds": [seat]} => 201);
}

#[tokio::test]
async fn desk_sells_to_latecomers_until_the_event_is_over() {
    let show = Show::new().await;
    show.advance_to("2099-01-02T18:00:06+01:00");
    check!(show.online(&[]).await => 409 "sale-closed");
    let held = check!(show.at_desk(&[]).await => 201);
    check!(show.confirm(&held, json!({"tender": "cash", "amount": 250, "reference": "R1"})).await => 200);
    show.put("times", json!({"endDate": "2099-01-02T20:00:00+01:00"})).await;
    show.advance_to("2099-01-02T20:00:01+01:00");
    check!(show.at_desk(&[]).await => 409 "sale-closed", .closedAt == "2099-01-02T19:00:00Z");
}

#[tokio::test]
async fn desk_sells_after_the_online_end_until_its_own() {
    let show = Show::new().await;
    let online_end = show.put("sale-end", json!({"saleEndDate": show.in_ms(HOUR_MS)})).await;
    check!(show.put("sale-end", json!({"deskSaleEndDate": show.in_ms(DAY_MS)})).await
        => .saleEndDate == online_end.at("/saleEndDate"));
    show.server.cluster.advance(2 * HOUR_MS);
    check!(show.online(&[]).await => 409 "sale-closed");
    let guest = check!(show.at_desk(&[]).await => 201);
    check!(show.confirm(&guest, json!({"tender": "complimentary", "reason": "press"})).await => 200);
    show.put("prices", json!({"prices": {"Balcony": 80, "Floor": 260}})).await;
    let seat = json!({"seatIds": [show.server.seats(&show.event).await[1]]});
    http!(show.server, "organiser" POST "/bookings/{guest}/exchange" with seat => 200);
    show.server.cluster.advance(DAY_MS);
    check!(show.at_desk(&[]).await => 409 "sale-closed");
    show.put("sale-end", json!({"deskSaleEndDate": null})).await;
    check!(show.at_desk(&[]).await => .totalAmount == 260.0);
}

#[tokio::test]
async fn desk_keeps_its_end_when_an_equal_online_end_moves() {
    let show = Show::new().await;
    let [first, second] = [HOUR_MS, DAY_MS].map(|ms| show.in_ms(ms));
    show.put("sale-end", json!({"saleEndDate": first, "deskSaleEndDate": first})).await;

    check!(show.put("sale-end", json!({"saleEndDate": second})).await
        => .saleEndDate == second, .deskSaleEndDate == first);

    show.server.cluster.advance(2 * HOUR_MS);
    check!(show.online(&[]).await => 201);
    check!(show.at_desk(&[]).await => 409 "sale-closed");
}

#[tokio::test]
async fn moved_festival_admits_and_sells_on_its_new_days() {
    let show = Show::festival().await;
    show.server.add_user("anna").await;
    let paid = show.buy(&["Day 2"]).await;
    let before = show.download(&paid, "ics").await;
    // The clocks change in the night after the new first day.
    show.move_to("2099-03-28T18:00:00+01:00").await;
    http!(show.server, "door" GET (show.path("/door-list"))
        => .tickets[0].days == [{"from": "2099-03-29T04:00:00Z", "until": "2099-03-30T04:00:00Z"}]);
    check!(show.email(2, "New date").await => has ["Sunday, 29 March 2099", "Pit · Day 2"]);
    let after = show.download(&paid, "ics").await;
    let value = |text: &str, name: &str| {
        text.lines().find_map(|line| line.strip_prefix(name)).unwrap().to_owned()
    };
    let sequence = |text: &str| value(text, "SEQUENCE:").parse::<u32>().unwrap();
    assert_eq!(value(&before, "UID:"), value(&after, "UID:"));
    assert!(sequence(&before) < sequence(&after), "{after}");

    show.advance_to("2099-03-29T06:30:00+02:00");
    let scan = json!({"ticketId": paid.text_at("/tickets/0/ticketId"), "door": "North"});
    http!(show.server, "door" POST "/tickets/redeem" with scan => 200);
    check!(show.online(&["Day 2"]).await => 201);
}

#[tokio::test]
async fn ticket_type_is_neither_offered_nor_sold_after_its_last_day() {
    let show = Show::festival().await;
    show.advance_to("2099-01-03T06:00:01+01:00");
    check!(show.online(&["Day 1"]).await => 409 "ticket-type-expired", .name == "Day 1");
    check!(show.at_desk(&["Pass", "Day 1"]).await => 409 "ticket-type-expired");
    check!(show.buy(&[]).await => .tickets[0].ticketType == "Day 2");
    http!(show.server, "organiser" GET (show.path("/prices")) => .ticketTypes[*].name == ["Day 2", "Pass"]);
    let mut shop = pages::Browser::new(&show.server);
    let page = http!(shop, GET(show.path("")));
    let held = http!(shop, POST (show.path("/hold")) from page with ("{}=1", show.pit));
    http!(shop, GET (pages::location(&held)) => has "Day 2", lacks "Day 1");
}

#[tokio::test]
async fn day_ticket_shows_its_own_day_everywhere() {
    let show = Show::festival().await;
    show.server.add_user("anna").await;
    let paid = show.buy(&["Day 2"]).await;
    check!(show.email(1, "Your tickets").await => has ["Saturday, 3 January 2099", "Pit · Day 2"], lacks "Friday");
    check!(pdf::text(&show.download(&paid, "pdf").await) => has "Sat 3 Jan 2099", lacks "Fri 2");
    check!(show.download(&paid, "html").await => has "Sat 3 Jan 2099", lacks "Fri 2");
    check!(show.download(&paid, "ics").await => has ["DTSTART:20990103T050000Z", "DTEND:20990103T220000Z"]);
    let receipt = format!("/bookings/{paid}/receipt.pdf");
    check!(pdf::text(&http!(show.server, "anna" GET receipt => 200).text) => has "Saturday, 3 January 2099");

    let pass = show.buy(&["Pass"]).await;
    check!(pdf::text(&show.download(&pass, "pdf").await) => has "Fri 2 Jan 2099, 18:00 CET – Sat 3 Jan 2099");
    check!(show.download(&pass, "ics").await => has ["DTSTART:20990102T170000Z", "DTEND:20990103T220000Z"]);
}

#[tokio::test]
async fn my_tickets_lists_a_day_ticket_with_its_own_day() {
    let show = Show::festival().await;
    let mut shop = pages::Browser::new(&show.server);
    pages::sign_up(&mut shop, "ann", "/").await;
    let login = json!({"email": "ann@example.org", "password": "correct horse"});
    let signed_in = http!(show.server, anyone POST "/auth/login" with login => 200);
    let user = signed_in.text_at("/user/id");
    let cart = changed(show.cart(&["Day 2"]), &json!({"eventId": show.event}));
    show.server.pay(&http!(show.server, user POST "/bookings" with cart => 201), user).await;
    check!(shop.open("/bookings").await => has "Sat 3 Jan 2099", lacks "Fri 2");
}

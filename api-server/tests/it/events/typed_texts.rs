//! Names and reasons that the server writes too. When a user types them, they are ordinary text.

use std::sync::atomic::Ordering;

use api_base::time::rfc3339;
use rowlock_client::terms::Channel;
use rowlock_client::{key, subject};
use serde_json::json;

use super::plan_changes::plan;
use crate::harness::Server;

const HOUR_MS: u64 = 3_600_000;
const REMOVED: &str = "removed from the plan";

/// An event that begins in an hour.
struct Festival {
    server: Server,
    event: String,
    seats: Vec<String>,
    begins_ms: u64,
}

impl Festival {
    async fn new() -> Self {
        let server = Server::new();
        let venue = server.venue().await;
        let begins_ms = server.cluster.clock_ms().next_multiple_of(1_000) + HOUR_MS;
        let event = server.event_with(&venue, json!({"date": rfc3339(begins_ms)})).await;
        let seats = server.seats(&event).await;
        Self { server, event, seats, begins_ms }
    }

    /// Keeps the first seat in the organiser's channel "Late sale".
    async fn keep_first_seat(&self, code: &str) {
        let Self { server, event, seats, .. } = self;
        let channel = format!("/events/{event}/channels/Late%20sale");
        http!(server, "organiser" PUT "{channel}" {} => 200);
        http!(server, "organiser" POST "{channel}/seats" {"seatIds": [seats[0]]} => success);
        http!(server, "organiser" POST "{channel}/codes" {"codes": [code]} => success);
    }

    fn end_after(&self, hours: u64) -> String {
        rfc3339(self.begins_ms + hours * HOUR_MS)
    }

    async fn sell_for(&self, hours: u64) {
        let Self { server, event, .. } = self;
        http!(server, "organiser" PUT "/events/{event}/sale-end" {"saleEndDate": self.end_after(hours)} => 200);
    }

    /// Lets the event begin, and checks that late buyers get any seat but the first.
    async fn check_late_buyers(&self) {
        let Self { server, event, seats, .. } = self;
        server.cluster.advance(HOUR_MS + HOUR_MS / 2);
        http!(server, "alice" POST "/bookings" {"eventId": event, "seatIds": [seats[0]]} => 409);
        http!(server, "bob" POST "/bookings" {"eventId": event, "seatIds": [seats[1]]} => 201);
    }
}

#[tokio::test]
async fn own_channel_named_like_the_late_sale_keeps_its_seats_and_times() {
    for code in ["crew", "late-sale"] {
        let festival = Festival::new().await;
        let Festival { server, event, seats, .. } = &festival;
        festival.keep_first_seat(code).await;
        http!(server, "crew" POST "/bookings" {"eventId": event, "seatIds": [seats[2]], "accessCode": code} => 201);
        let before = http!(server, "organiser" GET "/events/{event}/terms" => 200);

        festival.sell_for(2).await;

        http!(server, "organiser" GET "/events/{event}/terms" => .channels[0] == before.at("/channels/0"));
        festival.check_late_buyers().await;
    }
}

#[tokio::test]
async fn own_channel_that_is_named_after_the_late_end_was_set_keeps_its_seats() {
    let festival = Festival::new().await;
    festival.sell_for(2).await;
    festival.keep_first_seat("late-sale").await;
    festival.sell_for(3).await;

    festival.check_late_buyers().await;
}

#[tokio::test]
async fn own_code_named_like_the_late_sale_is_not_given_to_late_buyers() {
    let festival = Festival::new().await;
    let Festival { server, event, seats, .. } = &festival;
    festival.keep_first_seat("late-sale").await;
    http!(server, "organiser" PUT "/events/{event}/channels/Late%20sale" {"closesAt": festival.end_after(2)} => 200);

    server.cluster.advance(2 * HOUR_MS);
    http!(server, "alice" POST "/bookings" {"eventId": event, "seatIds": [seats[0]]} => 409 "sale-closed");
    http!(server, "crew" POST "/bookings" {"eventId": event, "seatIds": [seats[0]], "accessCode": "late-sale"} => 201);
}

#[tokio::test]
async fn late_end_that_is_interrupted_after_any_command_is_finished_by_its_repeat() {
    // The attributes, the end, the channel and its code are one command each.
    for commands in 1..4 {
        let festival = Festival::new().await;
        let Festival { server, event, .. } = &festival;
        festival.keep_first_seat("late-sale").await;
        let end = json!({"saleEndDate": festival.end_after(2)});

        server.cluster.faults.commands_left.store(commands, Ordering::SeqCst);
        http!(server, "organiser" PUT "/events/{event}/sale-end" key "k" with end => 503 "unknown-outcome");
        server.cluster.faults.commands_left.store(u64::MAX, Ordering::SeqCst);
        http!(server, "organiser" PUT "/events/{event}/sale-end" key "k" with end => 200);

        festival.check_late_buyers().await;
    }
}

#[tokio::test]
async fn closed_channel_of_a_late_sale_refuses_a_late_end_whole_and_allows_an_early_one() {
    let festival = Festival::new().await;
    let Festival { server, event, .. } = &festival;
    festival.sell_for(2).await;

    let terms = http!(server, "organiser" GET "/events/{event}/terms" => 200);
    let channel = terms.text_at("/channels/0/name").replace(' ', "%20");
    http!(server, "organiser" DELETE "/events/{event}/channels/{channel}" => 204);
    let before = http!(server, "organiser" GET "/events/{event}" => 200);

    http!(server, "organiser" PUT "/events/{event}/sale-end" {"saleEndDate": festival.end_after(3)} => 409 "channel-closed");
    http!(server, "organiser" GET "/events/{event}" => .saleEndDate == before.at("/saleEndDate"));

    festival.sell_for(0).await;
}

#[tokio::test]
async fn late_sale_stored_under_the_fixed_names_goes_on_and_can_be_changed() {
    let festival = Festival::new().await;
    let Festival { server, event, seats, .. } = &festival;

    // Before cluster version 4, a late sale was stored as these three records, without attributes.
    let (cluster, id, user) =
        (&server.cluster, event.parse().unwrap(), subject::user_id("organiser"));
    let closes_ms = festival.begins_ms + HOUR_MS;
    let channel = Channel { name: "Late sale".to_owned(), closes_ms, ..Channel::default() };
    cluster.set_sale_end(id, closes_ms, user, key::request_key()).await.unwrap();
    cluster.put_channel(id, channel, user, key::request_key()).await.unwrap();
    let codes = vec!["late-sale".to_owned()];
    cluster.add_codes(id, "Late sale", 0, codes, user, key::request_key()).await.unwrap();

    festival.sell_for(3).await;
    http!(server, "organiser" GET "/events/{event}/terms" => .channels len 1, .channels[0].name == "Late sale");
    server.cluster.advance(3 * HOUR_MS);
    http!(server, "alice" POST "/bookings" {"eventId": event, "seatIds": [seats[0]]} => 201);
}

#[tokio::test]
async fn new_date_gets_the_own_channel_and_a_late_sale_of_its_own() {
    let festival = Festival::new().await;
    let Festival { server, event, .. } = &festival;
    festival.keep_first_seat("late-sale").await;
    festival.sell_for(2).await;

    let added = http!(server, "organiser" POST "/events/{event}/dates" {"dates": [festival.end_after(48)], "publish": true}
        => success);
    let date = added.text_at("/dates/0/eventId");
    http!(server, "organiser" GET "/events/{date}/terms" => .channels len 2);

    let seats = server.seats(date).await;
    server.cluster.advance(49 * HOUR_MS + HOUR_MS / 2);
    http!(server, "alice" POST "/bookings" {"eventId": date, "seatIds": [seats[0]]} => 409);
    http!(server, "bob" POST "/bookings" {"eventId": date, "seatIds": [seats[1]]} => 201);
}

#[tokio::test]
async fn seats_blocked_with_the_reason_of_removed_seats_stay_blocked_when_the_plan_grows() {
    let (server, event, seats) = Server::with_seats().await;
    let held =
        http!(server, "alice" POST "/bookings" {"eventId": event, "seatIds": [seats[1]]} => 201);
    server.pay(&held, "alice").await;
    http!(server, "organiser" POST "/events/{event}/block-seats" {"seatIds": [seats[0]], "reason": REMOVED} => 204);
    http!(server, "organiser" POST "/bookings/{held}/refund" {"reason": REMOVED, "block": true} => 200);

    http!(server, "organiser" PUT "/events/{event}/seat-map" with plan("A", "1,4") => 204);

    http!(server, "organiser" GET "/events/{event}/blocked"
        => .seats == [{"reason": REMOVED, "seatIds": [seats[0], seats[1]]}]);
}

#[tokio::test]
async fn removed_seat_stays_removed_under_another_reason_and_on_a_new_date() {
    let (server, event, seats) = Server::with_seats().await;
    http!(server, "organiser" PUT "/events/{event}/seat-map" with plan("A", "2,3") => 204);
    http!(server, "organiser" POST "/events/{event}/block-seats" {"seatIds": [seats[0]], "reason": "camera"} => 204);
    http!(server, "organiser" POST "/events/{event}/block-seats" {"seatIds": [seats[1]], "reason": REMOVED} => 204);
    let added = http!(server, "organiser" POST "/events/{event}/dates" {"dates": ["2099-12-16T19:00:00Z"], "publish": true}
        => success);

    for date in [event.as_str(), added.text_at("/dates/0/eventId")] {
        let seats = server.seats(date).await;
        let typed = json!({"reason": REMOVED, "seatIds": [seats[1]]});
        http!(server, "organiser" GET "/events/{date}/blocked"
            => .seats == [{"reason": REMOVED, "seatIds": [seats[0]], "removed": true}, typed]);

        http!(server, "organiser" PUT "/events/{date}/seat-map" with plan("A", "1,3") => 204);
        http!(server, "organiser" GET "/events/{date}/blocked" => .seats == [typed]);
    }
}

#[tokio::test]
async fn refund_of_a_flagged_order_is_a_rejection_only_by_its_verdict() {
    let (server, event, seats) = Server::with_seats().await;
    http!(server, "organiser" PUT "/events/{event}/risk" {"lookFrom": 40} => 200);
    let flagged = async |who: &str, seat: &str| {
        let held = http!(server, who POST "/bookings" {"eventId": event, "seatIds": [seat]} => 201);
        let card = json!({"paymentMethodId": "pm_card_riskLevelElevated", "amount": held.at("/totalAmount")});
        http!(server, who POST "/bookings/{held}/payment" with card => 200, .tickets[0].status == "UNDER_REVIEW");
        held
    };

    let typed = flagged("alice", &seats[0]).await;
    http!(server, "organiser" POST "/bookings/{typed}/refund" {"reason": "The order was not accepted"} => 200);
    http!(server, "organiser" GET "/bookings/{typed}" => .refunds[0].kind == "PLACES");

    let rejected = flagged("mallory", &seats[1]).await;
    http!(server, "organiser" POST "/bookings/{rejected}/judgement" {"fine": false} => 200);
    http!(server, "organiser" GET "/bookings/{rejected}" => .refunds[0].kind == "REJECTION");
}

#[tokio::test]
async fn refund_whose_reason_names_an_earlier_one_as_restored_is_still_paid() {
    let (server, event) = Server::with_event().await;
    let sold = server.buy(&event, "alice").await;
    let first = http!(server, "organiser" POST "/bookings/{sold}/refund" {"places": [0], "reason": "ill"} => 200);
    let booking = server.cluster.booking_now(first.id().parse().unwrap()).await;

    let reason = format!("paid before a restore: {}", booking.extras.refunds[0].reference);
    http!(server, "organiser" POST "/bookings/{sold}/refund" {"places": [1], "reason": reason} => 200);

    assert_eq!(server.ledger_lines("refund"), 2);
    http!(server, "organiser" GET "/bookings/{sold}" => .refunds[1].kind == "PLACES");
}

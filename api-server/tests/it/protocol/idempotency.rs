//! A request that is sent again, to another server of the same cluster (P4).

use std::sync::atomic::Ordering;

use axum::http::Method;
use serde_json::{Value, json};

use crate::crash_points::CrashPoint;
use crate::harness::{Server, changed, event_body, until, visa};
use crate::route_cases::{Audience, RouteCase, route_cases};
use crate::support::transfers::emails_to;
use crate::world::{PASSWORD, World};

#[tokio::test]
async fn p4_extend_retry_succeeds_on_any_server() {
    let (first, event) = Server::with_event().await;
    let second = first.sibling();
    let booked = first.book(&event, "alice").await;
    first.cluster.advance(60_000);
    let path = format!("/bookings/{booked}/extend");
    let extended = http!(first, "alice" POST path key "more" => 200);
    // Servers that were there, and one that was started later.
    for server in [&first, &second, &first.sibling()] {
        http!(server, "alice" POST path key "more" => 200, .expiresAt == extended.text_at("/expiresAt"));
        http!(server, "alice" POST path key "even more" => 409 "hold-already-extended");
    }
    // A repeat of an extension succeeds, whatever became of the hold.
    first.cluster.advance(3_600_000);
    http!(second, "alice" POST path key "more" => 200, .status == "EXPIRED");
    http!(second, "alice" POST path key "other" => 409 "booking-expired");
}

#[tokio::test]
async fn p4_unredeem_retry_does_not_undo_later_admission() {
    let (first, event) = Server::with_event().await;
    let second = first.sibling();
    let paid = first.buy(&event, "alice").await;
    let ticket = paid.at("/tickets/0");
    let scan = json!({"code": ticket["code"], "door": "North"});
    let undo = format!("/tickets/{}/unredeem", ticket["ticketId"].as_str().unwrap());
    http!(first, "door" POST "/tickets/redeem" key "one" with scan => 200);
    for server in [&first, &second, &first.sibling()] {
        http!(server, "admin" POST undo key "mistake" => 200, .status == "VALID");
        http!(server, "admin" POST undo key "other" => 409 "ticket-not-redeemed");
    }
    http!(first, "door" POST "/tickets/redeem" key "two" with scan => 200);
    http!(first, "admin" POST undo key "mistake" => 200, .status == "REDEEMED");
    http!(second, "admin" POST undo key "mistake" => 200, .status == "REDEEMED");
}

#[tokio::test]
async fn p4_create_event_retry_succeeds_after_event_was_edited() {
    let first = Server::new();
    let second = first.sibling();
    let body = event_body(&first.venue().await);
    let made = http!(first, "organiser" POST "/events" key "gala" with body => 201);
    let season = json!({"events": [body.clone()]});
    let imported = http!(first, "organiser" POST "/events/import" key "gala" with season);
    let id = imported.at("/results/0/id").clone();
    http!(first, "organiser" PATCH "/events/{made}" {"name": "Gala"} => 200);
    http!(first, "organiser" PATCH ("/events/{}", id.as_str().unwrap()) {"name": "Gala"} => 200);
    let other = changed(body.clone(), &json!({"description": "Another one"}));
    // A server that has not seen the key before.
    let fresh = first.sibling();
    http!(fresh, "organiser" POST "/events" key "gala" with other => 422 "idempotency-key-reused");
    for server in [&first, &second, &first.sibling()] {
        http!(server, "organiser" POST "/events" key "gala" with body => 201, .id == made.at("/id"), .name == "Gala");
        http!(server, "organiser" POST "/events/import" key "gala" with season => .results[0].id == id);
        http!(server, "organiser" POST "/events" key "gala" with other => 422 "idempotency-key-reused");
    }
}

#[tokio::test]
async fn p4_import_for_another_venue_is_a_different_request() {
    let server = Server::new();
    let (here, there) = (server.venue().await, server.venue().await);
    let send = async |venue: &str, more: &str| {
        let query = format!("venueId={venue}&currency=EUR&category=music{more}");
        let table = "date,time,name,price\n2099-03-12,19:30,Tosca,45\n";
        http!(server, "organiser" POST "/events/import?{query}" key "season" ["content-type": "text/csv"] raw table)
    };
    let made = check!(send(&here, "").await => .created == 1);
    check!(send(&there, "").await => 422 "idempotency-key-reused");
    // The same request can publish what it has made.
    check!(send(&here, "&publish=true").await => .results == made.at("/results"));
}

#[tokio::test]
async fn p4_refund_of_another_seat_is_not_mistaken_for_retry() {
    let (first, event) = Server::with_event().await;
    let booked = first.book(&event, "alice").await;
    first.pay(&booked, "alice").await;
    let path = format!("/bookings/{booked}/refund");
    let body =
        |seat: usize| json!({"seatIds": [booked.json["seats"][seat]["id"]], "reason": "ill"});
    let refunded = http!(first, "organiser" POST path key "k" with body(0) => 200);
    // A server that has not seen the key before.
    let fresh = first.sibling();
    http!(fresh, "organiser" POST path key "k" with body(1) => 422 "idempotency-key-reused");
    let fresh = first.sibling();
    http!(fresh, "organiser" POST path key "k" with body(0)
        => 200, .refunds == refunded.at("/refunds"), .tickets len 1);
}

#[tokio::test]
async fn p4_transfer_retry_succeeds_on_any_server() {
    let (first, event) = Server::with_event().await;
    let paid = first.buy(&event, "alice").await;
    first.add_user("bob").await;
    let path = format!("/tickets/{}/transfer", paid.text_at("/tickets/0/ticketId"));
    let to_bob = json!({"userId": "bob"});
    http!(first, "alice" POST path key "k" with to_bob => 200);
    let fresh = first.sibling();
    http!(fresh, "alice" POST path key "k" with to_bob => 200);
    let fresh = first.sibling();
    http!(fresh, "alice" POST path key "another" with to_bob => 404 "ticket-not-found");
}

#[tokio::test]
async fn p4_copy_is_not_refused_for_the_effect_of_an_unfinished_attempt() {
    let (first, event) = Server::with_event().await;
    let paid = first.buy(&event, "alice").await;
    first.add_user("bob").await;
    let path = format!("/tickets/{}/transfer", paid.text_at("/tickets/0/ticketId"));
    let (slow, gate, faults) = (first.sibling(), CrashPoint::new(0), &first.cluster.faults);
    *faults.after_begin.lock().unwrap() = Some(gate.clone());
    faults.lose_outcomes.store(true, Ordering::SeqCst);
    let copy = async {
        http!(slow, "alice" POST path key "k" {"userId": "bob"} => 503 "unknown-outcome");
    };
    tokio::join!(copy, async {
        gate.stopped().await;
        http!(first, "alice" POST path key "k" {"userId": "bob"} => 200);
        http!(first, "organiser" POST ("/bookings/{}/refund", paid.id()) {"reason": "Illness"} => 200);
        gate.open();
    });
    http!(slow, "alice" POST path key "k" {"userId": "bob"} => 200);
    http!(slow, "alice" POST path key "another" {"userId": "bob"} => 404 "ticket-not-found");
}

/// A route, and another valid body for it.
type Other = (&'static str, fn(&World) -> Value);

/// Routes by which places and money move.
const MOVES: [Other; 6] = [
    ("/bookings", |world| json!({"eventId": world.event, "seatIds": [world.seats[1]]})),
    ("/bookings/{bookingId}/release", |_| json!({"places": [1]})),
    ("/bookings/{bookingId}/refund", |_| json!({"reason": "snow"})),
    ("/bookings/{bookingId}/exchange", |world| json!({"seatIds": [world.seats[1]]})),
    (
        "/bookings/{bookingId}/confirm-direct",
        |_| json!({"tender": "complimentary", "reason": "press"}),
    ),
    (
        "/bookings/{bookingId}/chargebacks",
        |_| json!({"reference": "arn-7", "amount": 40, "reason": "fraudulent"}),
    ),
];

#[tokio::test]
async fn p4_idempotency_key_is_bound_to_one_order_on_every_server() {
    for (path, other) in MOVES {
        let world = World::new().await;
        let all = route_cases();
        let ask = all.iter().find(|ask| ask.method == Method::POST && ask.path == path).unwrap();
        let (path, body) = (ask.path_in(&world), ask.body_in(&world));
        let who = if ask.audience == Audience::Owner { "alice" } else { "organiser" };
        let ask =
            async |server: &Server, body| server.call(Method::POST, &path, who, "k", body).await;
        let first = check!(ask(&world.server, body.clone()).await => success);
        // Neither of these servers has seen the key before.
        check!(ask(&world.server.sibling(), Some(other(&world))).await => .code == "idempotency-key-reused");
        check!(ask(&world.server.sibling(), body).await => status first.status, .bookingId == first.at("/bookingId"));
    }
}

/// Routes that tell requests apart by the secrets in them; a wrong password is corrected under the same key.
const BY_THEIR_SECRETS: [&str; 2] = ["/auth/login", "/auth/refresh"];

#[tokio::test]
async fn p4_idempotency_key_is_bound_to_one_body_on_every_route() {
    let takes_keys = |ask: &&RouteCase| {
        let is_from_outside = ask.path.starts_with("/webhooks/");
        // This server has no issuer.
        let is_off = ask.path.starts_with("/auth/oidc/");
        ask.method == Method::POST
            && !is_from_outside
            && !is_off
            && !BY_THEIR_SECRETS.contains(&ask.path)
    };
    for ask in route_cases().iter().filter(takes_keys) {
        let world = World::new().await;
        let Some(body) = ask.body_in(&world) else { continue };
        let (path, who) = (ask.path_in(&world), ask.audience.sample_caller());
        let first = http!(world.server, who POST path key "k" with body);
        assert!(ask.ends.contains(&first.status.as_u16()), "{}: {}", ask.path, first.text);
        // Bodies are compared by their bytes. A cancellation ignores all of its body but the grace period.
        let other = match ask.path {
            "/events/{eventId}/cancel" => json!({"graceSeconds": 61}).to_string(),
            // The file in the body counts, not the JSON around it.
            "/events/{eventId}/bookings/import" => body.to_string().replace(",77", ",78"),
            // These two are compared by their meaning.
            "/events/{eventId}/holds" => body.to_string().replace("order-3", "order-4"),
            "/bookings/{bookingId}/attempts" => json!({"amountMinor": 8001}).to_string(),
            _ => format!("{body} "),
        };
        let token = world.server.token_of(who);
        check!(world.server.call_with_text(Method::POST, &path, &token, "k", Some(other)).await
            => .code == "idempotency-key-reused");
    }
}

#[tokio::test]
async fn p4_late_repeats_of_prices_dates_and_transfers_change_nothing() {
    let first = Server::new();
    let event = first.event().await;
    let paid = first.buy(&event, "alice").await;
    let [one, two] = [0, 1].map(|at| paid.text_at(&format!("/tickets/{at}/ticketId")).to_owned());
    first.add_user("bob").await;
    let requests = async |server: &Server| {
        http!(server, "organiser" PUT "/events/{event}/prices" key "k" {"prices": {"Balcony": 10, "Floor": 10}} => 200);
        http!(server, "organiser" PATCH "/events/{event}" key "k" {"date": "2099-12-20T19:00:00Z"} => 200);
        http!(server, "alice" POST "/tickets/{one}/transfer" key "k" {"userId": "bob"} => 200);
        http!(server, "alice" POST "/tickets/{two}/send" key "k" {"email": "typo@example.org"} => 200);
    };
    requests(&first).await;
    // On these routes, the same key with another body is a new request.
    http!(first, "organiser" PUT "/events/{event}/prices" key "k" {"prices": {"Balcony": 100, "Floor": 100}} => 200);
    http!(first, "organiser" PATCH "/events/{event}" key "k" {"date": "2099-12-21T19:00:00Z"}
        => 200, .date starts "2099-12-21", .prices.Floor == 100.0);
    http!(first, "bob" POST "/tickets/{one}/transfer" {"userId": "alice"} => 200);
    http!(first, "alice" POST "/tickets/{two}/take-back" => 200);
    let before = first.cluster.records().await;
    requests(&first.sibling()).await;
    assert_eq!(first.cluster.changed_since(&before).await, []);
}

#[tokio::test]
async fn p4_repeat_after_a_restore_succeeds_and_shows_the_current_state() {
    let world = World::new().await;
    let (server, held, ticket) = (&world.server, &world.held, &world.ticket);
    http!(server, "alice" POST "/bookings/{held}/promotion" key "k" {"code": "HALF"} => 200, .totalAmount == 80.0);
    http!(server, "alice" DELETE "/bookings/{held}/promotion" => 200);
    http!(server, "alice" POST "/tickets/{ticket}/transfer" key "k" {"userId": "zoe"} => 200);
    http!(server, "zoe" POST "/tickets/{ticket}/transfer" {"userId": "mallory"} => 200);
    let server = Server::resumed(server.cluster.restored().await, "");
    http!(server, "alice" POST "/bookings/{held}/promotion" key "k" {"code": "HALF"} => 200, .totalAmount == 160.0);
    http!(server, "alice" POST "/tickets/{ticket}/transfer" key "k" {"userId": "zoe"} => 200);
    // The key is Alice's alone.
    http!(server, "zoe" POST "/bookings/{held}/promotion" key "k" {"code": "HALF"} => 404);
}

#[tokio::test]
async fn p4_request_that_changed_nothing_changes_nothing_when_repeated() {
    let (server, event) = Server::with_event().await;
    for allowed in [true, false, true] {
        http!(server, "organiser" PUT "/events/{event}/transfers" key "k" {"allowed": allowed} => 200);
    }
    http!(server, anyone GET "/events/{event}/transfers" => .allowed == false);
}

#[tokio::test]
async fn p4_payment_repeated_after_refunds_shows_the_order() {
    let world = World::new().await;
    let server = &world.server;
    for (id, amount, places) in [(&world.held, 160, 2), (&world.free, 0, 1)] {
        let pay = async |key: &str| http!(server, "alice" POST "/bookings/{id}/payment" key key with visa(amount));
        check!(pay("k").await => 200);
        for place in 0..places {
            http!(server, "organiser" POST "/bookings/{id}/refund" {"places": [place], "reason": "ill"} => 200);
            check!(pay("k").await => 200);
        }
        check!(pay("k").await => .status == "REFUNDED");
        assert!(pay("other").await.status.is_client_error());
    }
}

#[tokio::test]
async fn logout_with_the_key_of_another_session_ends_this_one() {
    let world = World::new().await;
    for _ in 0..2 {
        let session = http!(world.server, anyone POST "/auth/login"
            {"email": "alice@example.org", "password": PASSWORD} => 200);
        http!(world.server, token_in(session) POST "/auth/logout" key "k" => 204);
        http!(world.server, token_in(session) GET "/users/me" => 401);
    }
}

#[tokio::test]
async fn p4_repeated_invitation_sends_no_second_email() {
    let world = World::new().await;
    let (server, path) =
        (&world.server, format!("/organisations/{}/invitations", world.organisation));
    for name in ["eve", "eve", "eve", "last"] {
        http!(server, "admin" POST path key name {"email": format!("{name}@example.org"), "role": "seller"} => 201);
    }
    let count = |address| emails_to(server, address).len();
    until("both emails", async || count("last@example.org") > 0 && count("eve@example.org") > 0)
        .await;
    assert_eq!(count("eve@example.org"), 1);
}

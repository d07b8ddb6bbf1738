//! A change of the buyer reaches the orders that moves have linked.

use std::sync::atomic::Ordering;

use api_app::auth::orders;
use rowlock_proto::version::ClusterVersion;
use serde_json::{Value, json};

use super::moves::{carry, hold, moved};
use crate::cluster::Cluster;
use crate::crash_points::CrashPoint;
use crate::harness::{Reply, Server, cash};
use crate::support::guests;

const WRONG: &str = "bae@example.org";
const RIGHT: &str = "bea@example.org";

async fn bought(server: &Server) -> Reply {
    let event = server.event().await;
    let seats = server.seats(&event).await;
    let held = guests::holds(server, &event, &[&seats[0], &seats[1]], WRONG, "").await;
    check!(guests::pays(server, &held).await => 200)
}

async fn sold_at_desk(server: &Server, seats: &[usize]) -> Reply {
    let held = hold(server, seats).await;
    http!(server, "organiser" PUT "/bookings/{held}/buyer" {"email": WRONG} => 200);
    http!(server, "organiser" POST "/bookings/{held}/confirm-direct" with cash(held.at("/totalAmount")) => 200)
}

/// Returns a guest's order, and the two that it was moved to in turn.
async fn chain(server: &Server, carries: bool) -> [Reply; 3] {
    let first = bought(server).await;
    let second = moved(server, &first, carries).await;
    let third = moved(server, &second, carries).await;
    [first, second, third]
}

async fn token(server: &Server, order: &Reply) -> String {
    let stored = server.cluster.order(order.id().parse().unwrap()).await.unwrap();
    orders::current_token(&server.app, &stored.value).unwrap()
}

async fn code(server: &Server, order: &Reply) -> Value {
    let token = token(server, order).await;
    http!(server, bearer(&token) GET "/bookings/{order}" => .tickets[0].code is "string")
        .at("/tickets/0/code")
        .clone()
}

#[tokio::test]
async fn corrected_address_ends_the_links_and_codes_of_the_whole_chain() {
    for (carries, named) in [false, true].into_iter().flat_map(|it| [(it, 0), (it, 1), (it, 2)]) {
        let server = Server::new();
        let all = chain(&server, carries).await;
        let code = code(&server, &all[2]).await;
        http!(server, "organiser" PUT ("/bookings/{}/buyer", all[named]) {"email": RIGHT} => 200);
        for order in &all {
            http!(server, "organiser" GET "/bookings/{order}" => .buyer.email == RIGHT);
            let old = orders::token(&server.app, order.id().parse().unwrap(), WRONG);
            http!(server, bearer(&old) GET "/bookings/{order}" => 401);
        }
        http!(server, "door" POST "/tickets/redeem" {"code": code, "door": "West"} => 409 "ticket-replaced");
    }
}

#[tokio::test]
async fn deleted_buyer_leaves_the_whole_chain_and_a_new_one_reaches_it() {
    for (carries, named) in [false, true].into_iter().flat_map(|it| [(it, 0), (it, 2)]) {
        let server = Server::new();
        let all = chain(&server, carries).await;
        let token = token(&server, &all[named]).await;
        http!(server, bearer(&token) DELETE ("/bookings/{}/buyer", all[named]) => 204);
        for order in &all {
            http!(server, "organiser" GET "/bookings/{order}" => lacks [WRONG, "Berg"]);
        }
        http!(server, "organiser" PUT ("/bookings/{}/buyer", all[1]) {"email": RIGHT} => 200);
        http!(server, "organiser" GET ("/bookings/{}", all[2]) => .buyer.email == RIGHT);
    }
}

#[tokio::test]
async fn recall_reaches_an_order_that_was_moved_after_its_buyer_was_deleted() {
    for (carries, named) in [(false, 0), (false, 1), (true, 0), (true, 1)] {
        let server = Server::new();
        let first = bought(&server).await;
        http!(server, "organiser" DELETE "/bookings/{first}/buyer" => 204);
        let all = [&first, &moved(&server, &first, carries).await];
        let mut codes = Vec::new();
        for _ in 0..2 {
            let body = json!({"email": RIGHT, "recallTickets": true});
            http!(server, "organiser" PUT ("/bookings/{}/buyer", all[named]) key "k" with body => 200);
            http!(server, "organiser" GET ("/bookings/{}", all[1]) => .buyer.email == RIGHT);
            codes.push(code(&server, all[1]).await);
        }
        assert_eq!(codes[0], codes[1]);
    }
}

#[tokio::test]
async fn old_link_does_not_delete_the_buyer_of_tickets_with_new_codes() {
    let server = Server::of_cluster(&Cluster::at_version(ClusterVersion::V4), |_| {});
    let [first, _, last] = chain(&server, true).await;
    let old = token(&server, &first).await;
    server.cluster.renew_first_code(&last.to_string()).await;
    server.cluster.finalize().await;
    http!(server, bearer(&old) DELETE "/bookings/{first}/buyer" => 401);
    http!(server, "organiser" GET "/bookings/{last}" => .buyer.email == WRONG);
}

#[tokio::test]
async fn correction_reaches_a_sibling_with_its_choice_but_no_other_buyer() {
    let server = Server::new();
    let first = sold_at_desk(&server, &[0, 1, 2]).await;
    let named = carry(&server, &first, &[0], json!({"places": [0]})).await;
    let sibling = carry(&server, &first, &[0], json!({"places": [1]})).await;
    let other = hold(&server, &[0]).await;
    http!(server, "organiser" PUT "/bookings/{other}/buyer" {"email": "cy@example.org"} => 200);
    http!(server, "organiser" POST "/bookings/{first}/move" {"toBookingId": other.id()} => 200);
    let printed = code(&server, &sibling).await;
    for (choice, keeps) in [("keepCodes", true), ("recallTickets", false)] {
        let body = json!({"email": RIGHT, choice: true});
        http!(server, "organiser" PUT "/bookings/{named}/buyer" key choice with body => 200);
        http!(server, "organiser" GET "/bookings/{sibling}" => .buyer.email == RIGHT);
        assert_eq!(code(&server, &sibling).await == printed, keeps);
    }
    http!(server, "organiser" GET "/bookings/{other}" => .buyer.email == "cy@example.org");
}

#[tokio::test]
async fn p4_correction_that_stops_at_any_call_is_completed_by_its_repeat() {
    let server = Server::new();
    for calls in 0..100 {
        let old = sold_at_desk(&server, &[0, 1]).await;
        let all = [&old, &moved(&server, &old, true).await];
        let correct = async || http!(server, "organiser" PUT ("/bookings/{}/buyer", all[0]) key "k" {"email": RIGHT});
        server.cluster.faults.calls_left.store(calls, Ordering::SeqCst);
        let first = correct().await;
        server.cluster.faults.calls_left.store(u64::MAX, Ordering::SeqCst);
        check!(correct().await => 200);
        for order in &all {
            http!(server, "organiser" GET "/bookings/{order}" => .buyer.email == RIGHT);
        }
        if first.status == 200 {
            return;
        }
    }
    panic!("the correction never succeeded at once");
}

#[tokio::test]
async fn order_that_is_moved_during_a_correction_gets_the_new_address() {
    let (server, gate) = (Server::new(), CrashPoint::new(0));
    let old = bought(&server).await;
    *server.cluster.faults.before_order_change.lock().unwrap() = Some(gate.clone());
    let correct =
        async { http!(server, "organiser" PUT "/bookings/{old}/buyer" {"email": RIGHT} => 200) };
    let (_, new) = tokio::join!(correct, async {
        gate.stopped().await;
        let new = moved(&server, &old, true).await;
        gate.open();
        new
    });
    http!(server, "organiser" GET "/bookings/{new}" => .buyer.email == RIGHT);
}

#[tokio::test]
async fn owner_of_an_order_does_not_depend_on_its_address() {
    let server = Server::new();
    let order = server.buy(&server.event().await, "alice").await;
    let owner = async || {
        let stored = server.cluster.order(order.id().parse().unwrap()).await.unwrap();
        api_domain::owner::Owner::of(&stored.value)
    };
    let before = owner().await;
    http!(server, "alice" PUT "/bookings/{order}/buyer" {"email": RIGHT} => 200);
    assert_eq!(owner().await, before);
}

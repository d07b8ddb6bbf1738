//! Which bookings of a purchase have one buyer, and which of them a secret link may erase.

use api_app::auth::orders;
use rowlock_proto::version::ClusterVersion;
use serde_json::{Value, json};

use super::moves::{carry, hold};
use crate::cluster::Cluster;
use crate::harness::{Reply, Server, cash, visa};
use crate::support::guests;

const BEA: &str = "bea@example.org";

async fn desk_hold(server: &Server, buyer: Value) -> Reply {
    let held = hold(server, &[0]).await;
    http!(server, "organiser" PUT "/bookings/{held}/buyer" with buyer => 200);
    held
}

/// Sells three dates for one cash payment. The clerk has taken down the buyer differently each time.
async fn paid_together_at_desk(server: &Server) -> [Reply; 3] {
    let dates = [
        desk_hold(server, json!({"name": "Bea Berg", "phone": "+46 70 123 45 67"})).await,
        desk_hold(server, json!({"name": "B. Berg"})).await,
        hold(server, &[0]).await,
    ];
    http!(server, "organiser" POST ("/bookings/{}/confirm-direct", dates[0])
        {..cash(240), "withBookingIds": [dates[1].id(), dates[2].id()]} => 200);
    dates
}

async fn codes(server: &Server, dates: &[Reply]) -> Vec<String> {
    let mut codes = Vec::new();
    for date in dates {
        let order =
            http!(server, "organiser" GET "/bookings/{date}" => .tickets[0].code is "string");
        codes.push(order.text_at("/tickets/0/code").to_owned());
    }
    codes
}

#[tokio::test]
async fn address_reaches_desk_dates_with_different_names() {
    for named in 0..3 {
        let server = &Server::new();
        let dates = paid_together_at_desk(server).await;

        http!(server, "organiser" PUT ("/bookings/{}/buyer", dates[named]) {"name": "Bea Berg", "email": BEA} => 200);

        for date in &dates {
            http!(server, "organiser" GET "/bookings/{date}" => .buyer.email == BEA);
        }
    }
}

#[tokio::test]
async fn new_codes_reach_desk_dates_with_different_names() {
    let server = &Server::new();
    let dates = paid_together_at_desk(server).await;
    let lost = codes(server, &dates).await;

    http!(server, "organiser" POST ("/bookings/{}/new-codes", dates[1]) => success);

    for code in lost {
        http!(server, "door" POST "/tickets/redeem" {"code": code, "door": "West"} => 409 "ticket-replaced");
    }
}

#[tokio::test]
async fn erasure_reaches_desk_dates_with_different_names_but_not_tickets_moved_to_somebody_else() {
    let server = &Server::new();
    let [first, second, third] = paid_together_at_desk(server).await;
    let own = carry(server, &second, &[0], json!({})).await;
    let given = desk_hold(server, json!({"name": "Cy Lund"})).await;
    http!(server, "organiser" POST "/bookings/{third}/move" {"toBookingId": given.id(), "carryPayment": true} => 200);
    let given_on = carry(server, &given, &[0], json!({})).await;

    http!(server, "organiser" DELETE "/bookings/{first}/buyer" => 204);

    for date in [first, second, own] {
        http!(server, "organiser" GET "/bookings/{date}" => lacks "Berg");
    }
    for date in [given, given_on] {
        http!(server, "organiser" GET "/bookings/{date}" => .buyer.name == "Cy Lund");
    }
}

/// Sells a guest two seats on each of `count` dates, for one payment.
async fn bought(server: &Server, count: usize) -> Vec<Reply> {
    let mut dates = Vec::new();
    for _ in 0..count {
        let event = server.event().await;
        let seats = server.seats(&event).await;
        dates.push(guests::holds(server, &event, &[&seats[0], &seats[1]], BEA, "").await);
    }

    let others = Vec::from_iter(dates[1..].iter().map(Reply::id));
    let tokens = Vec::from_iter(dates[1..].iter().map(Reply::token));
    http!(server, bearer(dates[0].token()) POST ("/bookings/{}/payment", dates[0])
        {..visa(160 * count), "withBookingIds": others, "withOrderTokens": tokens} => 200);
    dates
}

async fn link(server: &Server, order: &Reply) -> String {
    let stored = server.cluster.order(order.id().parse().unwrap()).await.unwrap();
    orders::current_token(&server.app, &stored.value).unwrap()
}

async fn renew_codes(server: &Server, order: &Reply) {
    let link = link(server, order).await;
    http!(server, bearer(&link) POST "/bookings/{order}/new-codes" => success);
}

async fn erase_by_link(server: &Server, order: &Reply) {
    let link = link(server, order).await;
    http!(server, bearer(&link) DELETE "/bookings/{order}/buyer" => 204);
}

#[tokio::test]
async fn link_of_a_date_that_was_moved_after_new_codes_erases_the_whole_purchase() {
    for (count, renews_again) in [(1, false), (1, true), (3, false), (3, true)] {
        let server = &Server::new();
        let dates = bought(server, count).await;
        renew_codes(server, &dates[0]).await;
        let moved = carry(server, &dates[0], &[0], json!({"places": [0]})).await;
        if renews_again {
            renew_codes(server, &dates[0]).await;
        }

        erase_by_link(server, &moved).await;

        for date in dates.iter().chain([&moved]) {
            http!(server, "organiser" GET "/bookings/{date}" => lacks [BEA, "Berg"]);
        }
    }
}

#[tokio::test]
async fn link_that_new_codes_have_missed_exports_and_erases_nothing() {
    let server = &Server::of_cluster(&Cluster::at_version(ClusterVersion::V4), |_| {});
    let old = bought(server, 1).await.remove(0);
    let moved = carry(server, &old, &[0], json!({"places": [1]})).await;
    // Stored data has purchases in which only one booking got new codes.
    server.cluster.renew_first_code(&old.id()).await;
    server.cluster.finalize().await;

    let outdated = link(server, &moved).await;
    http!(server, bearer(&outdated) GET "/users/me/export" => 401);
    http!(server, bearer(&outdated) DELETE "/bookings/{moved}/buyer" => 401);
    http!(server, "organiser" GET "/bookings/{moved}" => .buyer.email == BEA);

    // It can ask for new codes, but only the email has the link that reaches the whole purchase.
    http!(server, bearer(&outdated) POST "/bookings/{moved}/new-codes" => 200, json omits "orderToken");
    erase_by_link(server, &moved).await;
    http!(server, "organiser" GET "/bookings/{old}" => lacks BEA);
}

//! Moves that cluster version 2 has stored: a sale and then a return, which name each other only in their texts.

use api_app::auth::orders;
use api_app::orders::moves::repair;
use api_domain::stored_texts::{credit_reference, move_origin, moved_reason};
use rowlock_client::key::request_key;
use rowlock_client::refunds::BookingRefund;
use rowlock_client::types::{BookingId, Buyer, Cart, DirectSale, Tender};
use rowlock_client::{Principal, subject};
use rowlock_proto::version::ClusterVersion;
use serde_json::json;
use tokio_util::sync::CancellationToken;

use super::moves::{check_chargeback_reaches, refund};
use crate::cluster::Cluster;
use crate::harness::{Reply, Server};
use crate::money::old_records::{publish_event, sell_online};
use crate::shop::pages::Browser;
use crate::support::transfers::{ANN, scan};

const BEA: &str = "bea@example.org";

/// A cluster before its upgrade, which only the client writes to. Every order has two seats at 80.00.
struct Stored(Cluster);

impl Stored {
    fn new() -> Self {
        Self(Cluster::at_version(ClusterVersion::V2))
    }

    /// Returns Alice's order, whose tickets go to Ann's address.
    async fn bought(&self) -> BookingId {
        let event = publish_event(&self.0, json!({})).await;
        sell_online(&self.0, event, &[0, 1]).await
    }

    /// Sells another date at the desk, to Ann's address.
    async fn sell(&self, reference: String) -> BookingId {
        let (cluster, clerk) = (&self.0, subject::user_id("organiser"));
        let event = publish_event(cluster, json!({})).await;
        let cart = Cart { seats: vec![0, 1], ..Cart::default() };
        let hold = cluster.hold_at_desk(event, cart, "", clerk, request_key()).await.unwrap().value;
        self.set_address(hold.id, ANN).await;

        let (tender, amount) = (Tender::Invoice, hold.total);
        let sale = DirectSale { tender, amount, reference, reason: String::new() };
        let seller = Principal::seller(clerk);
        cluster.confirm_direct(hold.id, sale, seller, request_key()).await.unwrap();
        hold.id
    }

    async fn set_address(&self, desk_order: BookingId, address: &str) {
        let buyer = Buyer { email: address.to_owned(), ..Buyer::default() };
        self.0.set_buyer(desk_order, Some(buyer), subject::user_id("organiser")).await.unwrap();
    }

    /// Makes the first half of a move, and returns the new order.
    async fn sell_for(&self, old: BookingId) -> BookingId {
        self.sell(move_origin(None, old.reference())).await
    }

    /// Makes the second half of a move.
    async fn return_for(&self, old: BookingId, new: BookingId) {
        let mut refund = BookingRefund::default();
        refund.reason = moved_reason("en", "Fri 3 Apr 2099", new.reference());
        refund.paid = Some((Tender::Invoice, credit_reference(new.reference())));

        let seller = Principal::seller(subject::user_id("organiser"));
        self.0.refund_booking(old, refund, seller, request_key()).await.unwrap();
    }

    async fn moved(&self, old: BookingId) -> BookingId {
        let new = self.sell_for(old).await;
        self.return_for(old, new).await;
        new
    }

    /// Returns Alice's order, and the two that it was moved to in turn.
    async fn chain(&self) -> [BookingId; 3] {
        let first = self.bought().await;
        let second = self.moved(first).await;
        [first, second, self.moved(second).await]
    }

    /// Raises the cluster, and starts a server.
    async fn upgrade(self) -> Server {
        self.0.finalize().await;
        Server::resumed(self.0, "")
    }
}

async fn read(server: &Server, order: BookingId) -> Reply {
    http!(server, "organiser" GET "/bookings/{order}" => 200)
}

#[tokio::test]
async fn orders_of_stored_moves_go_to_their_owner() {
    let stored = Stored::new();
    let [_, _, new] = stored.chain().await;
    let given_away = stored.moved(stored.bought().await).await;
    stored.set_address(given_away, BEA).await;
    let server = &stored.upgrade().await;
    server.add_user("alice").await;
    let before = read(server, new).await;
    http!(server, "alice" GET "/bookings/{new}" => 404);

    repair::run(server.app.clone(), CancellationToken::new()).await;

    http!(server, "alice" GET "/bookings/{new}" => 200, .tickets == before.at("/tickets"), .receipts == before.at("/receipts"));
    http!(server, "alice" GET "/bookings/{given_away}" => 404);
    check!(refund(server, &before).await => .refunds[*].paidBy == ["DESK"]);
}

#[tokio::test]
async fn chargeback_after_stored_moves_reaches_the_new_tickets() {
    let stored = Stored::new();
    let [old, _, new] = stored.chain().await;
    let server = &stored.upgrade().await;

    check_chargeback_reaches(server, &read(server, old).await, &read(server, new).await).await;
}

#[tokio::test]
async fn pages_and_door_name_the_new_order_of_a_stored_move() {
    let stored = Stored::new();
    let old = stored.bought().await;
    let new = stored.moved(old).await;
    let server = &stored.upgrade().await;

    let order = server.cluster.order(old).await.unwrap().value;
    http!(server, "organiser" GET ("/events/{}/bookings", order.event) => .bookings[0].moved == true);

    let mut browser = Browser::new(server);
    browser.open(&format!("/orders/{}", orders::current_token(&server.app, &order).unwrap())).await;
    http!(browser, GET "/bookings/{old}" => lacks "refunded", has "Moved to ");

    let [from, to] = [old, new].map(|id| id.reference().to_string());
    http!(server, "door" POST "/tickets/redeem" {"bookingReference": from, "door": "West"}
        => 409 "ticket-void", .movedTo.bookingReference == to);
}

#[tokio::test]
async fn correction_and_erasure_reach_all_orders_of_stored_moves() {
    for named in 0..3 {
        let stored = Stored::new();
        let all = stored.chain().await;
        let server = &stored.upgrade().await;
        let last = read(server, all[2]).await;

        http!(server, "organiser" PUT ("/bookings/{}/buyer", all[named]) {"email": BEA} => 200);
        for order in all {
            check!(read(server, order).await => .buyer.email == BEA);
        }
        check!(scan(server, last.text_at("/tickets/0/code")).await => 409 "ticket-replaced");

        http!(server, "organiser" DELETE ("/bookings/{}/buyer", all[named]) => 204);
        for order in all {
            check!(read(server, order).await => lacks [ANN, BEA]);
        }
    }
}

#[tokio::test]
async fn stored_reason_that_imitates_a_move_links_no_order() {
    let stored = Stored::new();
    let old = stored.bought().await;
    let other = stored.sell("invoice 7".to_owned()).await;
    stored.return_for(old, other).await;
    let server = &stored.upgrade().await;

    check!(read(server, old).await => .movedTo == null);
}

#[tokio::test]
async fn repeat_of_a_stored_move_says_how_far_it_got_and_changes_nothing() {
    for (is_finished, detail) in [(true, "moved to this booking already"), (false, "refund one")] {
        let stored = Stored::new();
        let old = stored.bought().await;
        let new = stored.sell_for(old).await;
        if is_finished {
            stored.return_for(old, new).await;
        }
        let server = &stored.upgrade().await;
        let before = server.cluster.records().await;

        for is_dry_run in [true, false] {
            http!(server, "organiser" POST "/bookings/{old}/move" {"toBookingId": new.to_string(), "dryRun": is_dry_run}
                => 409 "booking-state-conflict", .detail has detail);
        }

        assert_eq!(server.cluster.changed_since(&before).await, []);
    }
}

/// The order names another that does not confirm the link, so it has no root that could decide the change.
#[tokio::test]
async fn new_codes_reach_a_visitor_who_has_stepped_out_after_an_interrupted_stored_move() {
    let stored = Stored::new();
    let new = stored.sell_for(stored.bought().await).await;
    let server = &stored.upgrade().await;
    let lost = read(server, new).await.texts("/tickets/*/code");
    check!(scan(server, &lost[0]).await => 200);
    http!(server, "door" POST "/tickets/leave" {"code": lost[0], "door": "North"} => 200);

    let renewed =
        http!(server, "organiser" POST "/bookings/{new}/new-codes" => 200, .tickets len 2);

    for (old_code, new_code) in lost.iter().zip(renewed.texts("/tickets/*/code")) {
        check!(scan(server, old_code).await => 409 "ticket-replaced");
        check!(scan(server, &new_code).await => 200);
    }
}

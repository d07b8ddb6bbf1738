//! Who holds a ticket when one person has several roles, or an order has several addresses.

use serde_json::json;

use super::buyers::{redeem, sell, until_email, verified_account, verify};
use crate::harness::{Reply, Server};
use crate::shop::pages::{Browser, location};
use crate::support::guests::{holds, pays, settle};
use crate::support::seasons::{Season, Subscriber};
use crate::support::transfers::{BEN, Order, code_behind, emailed_link, emails_to};
use crate::world::World;

const ALICE: &str = "alice@example.com";
const DINA: &str = "dina@example.org";
const RIGHT: &str = "right@example.org";
const SAM: &str = "sam@example.com";

fn ticket(order: &Reply, place: usize) -> String {
    format!("/tickets/{}", order.text_at(&format!("/tickets/{place}/ticketId")))
}

/// Sam sells Dina two seats at the desk.
async fn desk_sale(world: &World) -> Reply {
    let server = &world.server;
    let event = server.event_by("admin", &world.venue, world.owned(json!({}))).await;
    let seats = server.seats(&event).await;
    sell(server, &event, "sam", json!({"seatIds": &seats[..2], "buyer": {"email": DINA}})).await
}

/// Like [`desk_sale`]. The second ticket then goes to Ida, who sells too.
async fn desk_sale_shared_with_a_seller(world: &World) -> Reply {
    world.server.add_user("sam").await;
    world.server.add_user("ida").await;

    let sold = desk_sale(world).await;
    http!(world.server, "sam" POST ("{}/transfer", ticket(&sold, 1)) {"userId": "ida"} => 200);
    sold
}

#[tokio::test]
async fn seller_who_holds_a_ticket_of_a_desk_sale_renews_the_buyers_codes_at_the_desk() {
    let world = World::of_organisation().await;
    let (server, sold) = (&world.server, desk_sale_shared_with_a_seller(&world).await);
    let (dinas, idas) = (ticket(&sold, 0), ticket(&sold, 1));

    // Away from the desk, she is a holder like any other.
    let first = http!(server, "ida" GET idas => 200);
    http!(server, "ida" POST "/bookings/{sold}/new-codes" => 200);
    let second = http!(server, "ida" GET idas => 200, .code != first.at("/code"));
    http!(server, "sam" GET dinas => .code == sold.at("/tickets/0/code"));

    http!(server, "ida" POST "/bookings/{sold}/new-codes?atDesk=true" => 200);

    check!(redeem(server, sold.text_at("/tickets/0/code")).await => 409 "ticket-replaced");
    let third = http!(server, "ida" GET idas => 200, .code != second.at("/code"));
    check!(redeem(server, third.text_at("/code")).await => 200);
}

#[tokio::test]
async fn seller_who_holds_a_ticket_of_a_desk_sale_prints_the_buyers_at_the_desk() {
    let world = World::of_organisation().await;
    let (server, sold) = (&world.server, desk_sale_shared_with_a_seller(&world).await);
    let dinas = ticket(&sold, 0);

    http!(server, "ida" GET dinas => 200, .code == sold.at("/tickets/0/code"));
    http!(server, "ida" GET "/bookings/{sold}/download?atDesk=true" => 200);

    // Only her own ticket is left to print once the buyer's is void.
    http!(server, "admin" POST "{dinas}/void" {"reason": "resold"} => 200);
    http!(server, "ida" GET "/bookings/{sold}/download" => 200);
    http!(server, "ida" GET "/bookings/{sold}/download?atDesk=true" => 409);
}

#[tokio::test]
async fn holder_who_does_not_sell_cannot_act_for_the_desk() {
    let world = World::of_organisation().await;
    let (server, sold) = (&world.server, desk_sale(&world).await);
    http!(server, "sam" POST ("{}/transfer", ticket(&sold, 1)) {"userId": "alice"} => 200);
    let dinas = ticket(&sold, 0);

    http!(server, "alice" POST "/bookings/{sold}/new-codes?atDesk=true" => 404 "booking-not-found");
    http!(server, "alice" GET "/bookings/{sold}/download?atDesk=true" => 404 "booking-not-found");
    http!(server, "alice" GET dinas => 404 "ticket-not-found");
}

#[tokio::test]
async fn seller_takes_back_her_own_ticket_of_a_desk_sale() {
    let world = World::of_organisation().await;
    let (server, sold) = (&world.server, desk_sale_shared_with_a_seller(&world).await);
    let idas = ticket(&sold, 1);
    http!(server, "ida" POST "{idas}/send" {"email": BEN} => 200, .canTakeBack == true);

    http!(server, "olga" POST "{idas}/take-back" => 404 "ticket-not-found");
    let back = http!(server, "ida" POST "{idas}/take-back" => 200);
    check!(redeem(server, back.text_at("/code")).await => 200);
}

#[tokio::test]
async fn ticket_sent_to_the_clerk_who_sold_it_reaches_the_clerk() {
    let world = World::of_organisation().await;
    let (server, sold) = (&world.server, desk_sale_shared_with_a_seller(&world).await);
    http!(server, "sam" POST "/users/me/verification" => success);
    verify(server, SAM).await;
    let idas = ticket(&sold, 1);

    // In his account, the ticket would be Dina's.
    http!(server, "ida" POST "{idas}/transfer" {"userId": "sam"} => 404 "user-not-found");
    http!(server, "ida" POST "{idas}/send" {"email": SAM} => 200, .canTakeBack == true);

    let code = code_behind(server, &emailed_link(server, SAM).await).await;
    check!(redeem(server, &code).await => 200);
    assert!(!emails_to(server, DINA).concat().contains("yours again"));
}

#[tokio::test]
async fn manager_recalls_tickets_to_the_buyers_account() {
    let bodies = [
        json!({"email": ALICE, "recallTickets": true}),
        json!({"name": "Alice", "recallTickets": true}),
    ];
    for body in bodies {
        let (server, event) = Server::with_event().await;
        server.add_user("alice").await;
        server.add_user("bob").await;
        let paid = server.buy(&event, "alice").await;
        let sent = ticket(&paid, 0);
        http!(server, "alice" POST "{sent}/transfer" {"userId": "bob"} => 200);
        let bobs = http!(server, "bob" GET sent => 200);

        let buyer = format!("/bookings/{paid}/buyer");
        http!(server, "organiser" PUT buyer {"email": RIGHT, "recallTickets": true} => 403 "not-allowed");
        http!(server, "organiser" PUT buyer with body => 200, .buyer.email == ALICE);

        until_email(&server, ALICE, "Your tickets").await;
        check!(redeem(&server, bobs.text_at("/code")).await => 409 "ticket-replaced");
        let back = http!(server, "alice" GET sent => 200);
        check!(redeem(&server, back.text_at("/code")).await => 200);

        // The recall gives staff no way to redirect the account's tickets.
        http!(server, "organiser" PUT buyer {"email": RIGHT} => 403 "not-allowed");
    }
}

#[tokio::test]
async fn recall_to_an_account_reaches_all_dates() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let alice = Subscriber::new(&season, &[0]).await;
    server.add_user("bob").await;
    let sent = ticket(&http!(server, "alice" GET ("/bookings/{}", alice.booking(2)) => 200), 0);
    http!(server, "alice" POST "{sent}/transfer" {"userId": "bob"} => 200);

    let buyer = format!("/bookings/{}/buyer", alice.booking(0));
    http!(server, "organiser" PUT buyer {"email": ALICE, "recallTickets": true} => 200, .buyer.email == ALICE);

    http!(server, "bob" GET sent => 404);
    check!(alice.scan(&alice.card().await, 2).await => 200);
    http!(server, "organiser" PUT buyer {"email": RIGHT} => 403 "not-allowed");
}

#[tokio::test]
async fn another_address_than_the_accounts_replaces_the_codes() {
    let server = Server::new();
    server.add_user("alice").await;
    let paid = server.buy(&server.event().await, "alice").await;
    let link = emailed_link(&server, ALICE).await;

    let corrected = http!(server, "alice" PUT "/bookings/{paid}/buyer" {"email": RIGHT} => 200);

    check!(redeem(&server, paid.text_at("/tickets/0/code")).await => 409 "ticket-replaced");
    http!(server, anyone GET "/ticket-links/{link}" => lacks paid.text_at("/tickets/0/code"));
    check!(redeem(&server, corrected.text_at("/tickets/0/code")).await => 200);
}

#[tokio::test]
async fn another_address_than_the_accounts_replaces_the_season_card() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let alice = Subscriber::new(&season, &[0]).await;
    let old_card = alice.card().await;

    http!(server, "alice" PUT ("/bookings/{}/buyer", alice.booking(0)) {"email": RIGHT} => 200);

    check!(alice.scan(&old_card, 2).await => 409 "ticket-replaced");
    check!(alice.scan(&alice.card().await, 2).await => 200);
}

#[tokio::test]
async fn another_address_than_a_verified_one_keeps_the_codes() {
    let (server, event) = Server::with_event().await;
    server.add_user("alice").await;
    http!(server, "alice" POST "/users/me/verification" => success);
    verify(&server, ALICE).await;
    let paid = server.buy(&event, "alice").await;

    http!(server, "alice" PUT "/bookings/{paid}/buyer" {"email": RIGHT} => 200);

    check!(redeem(&server, paid.text_at("/tickets/0/code")).await => 200);
}

#[tokio::test]
async fn verified_account_hears_that_its_tickets_go_to_another_address() {
    let (server, event) = Server::with_event().await;
    server.add_user("alice").await;
    http!(server, "alice" POST "/users/me/verification" => success);
    verify(&server, ALICE).await;
    let paid = server.buy(&event, "alice").await;

    http!(server, "alice" PUT "/bookings/{paid}/buyer" {"email": RIGHT} => 200);

    until_email(&server, ALICE, "Your account has changed").await;
    let alert =
        emails_to(&server, ALICE).into_iter().find(|it| it.contains("has changed")).unwrap();
    let alert = alert.replace("=\r\n", "").replace("=\n", "");
    assert!(alert.contains(RIGHT) && alert.contains(paid.text_at("/bookingReference")), "{alert}");
}

#[tokio::test]
async fn sellers_print_an_accounts_tickets_only_once_it_is_deleted() {
    let (server, event, seats) = Server::with_seats().await;
    let dina = verified_account(&server, DINA).await;
    let held = http!(server, bearer(dina) POST "/bookings" {"eventId": event, "seatIds": [seats[0]]} => 201);
    let paid = server.pay_as(&held, &dina).await;
    settle(&server).await;
    let (download, purchase) =
        (format!("/bookings/{paid}/download?atDesk=true"), format!("/bookings/{paid}/purchase"));
    http!(server, "organiser" GET download => 404);
    http!(server, "organiser" GET purchase => .servedByDesk == false);

    http!(server, bearer(dina) DELETE "/users/me" {"password": "correct horse"} => 204);
    let exchange = json!({"givePlaces": [0], "seatIds": [seats[1]]});
    http!(server, "organiser" POST "/bookings/{paid}/exchange" with exchange => 200);

    http!(server, "organiser" GET purchase => .servedByDesk == true);
    http!(server, "organiser" GET download => 200);
    http!(server, "alice" GET download => 404);
    http!(server, "organiser" PUT "/bookings/{paid}/buyer" {"email": RIGHT} => 403 "not-allowed");
}

#[tokio::test]
async fn accounts_own_address_keeps_the_codes() {
    let (server, event) = Server::with_event().await;
    server.add_user("alice").await;
    let paid = server.buy(&event, "alice").await;

    http!(server, "alice" PUT "/bookings/{paid}/buyer" {"name": "Alice Ltd", "email": ALICE} => 200);

    check!(redeem(&server, paid.text_at("/tickets/0/code")).await => 200);
}

#[tokio::test]
async fn address_entered_on_a_refunded_order_is_exported_and_erased() {
    let (server, event, seats) = Server::with_seats().await;
    let held = holds(&server, &event, &[&seats[0]], DINA, "").await;
    pays(&server, &held).await;
    http!(server, "organiser" POST "/bookings/{held}/refund" {"reason": "ill"} => 200);
    settle(&server).await;

    http!(server, "organiser" PUT "/bookings/{held}/buyer" {"name": "Rita", "email": RIGHT} => 200);

    let rita = verified_account(&server, RIGHT).await;
    http!(server, bearer(rita) GET "/users/me/export" => .bookings len 1);
    http!(server, bearer(rita) DELETE "/users/me" {"password": "correct horse"} => 204);
    http!(server, "organiser" GET "/bookings/{held}" => 200, lacks "Rita", lacks RIGHT);
}

#[tokio::test]
async fn cash_buyer_finds_a_refunded_order_while_money_is_owed() {
    let (server, event, seats) = Server::with_seats().await;
    let sold = sell(&server, &event, "organiser", json!({"seatIds": [seats[0]]})).await;
    http!(server, "organiser" POST "/bookings/{sold}/refund" {"reason": "ill"} => 200);
    settle(&server).await;
    http!(server, "organiser" PUT "/bookings/{sold}/buyer" {"email": DINA} => 200);

    http!(server, anyone POST "/auth/booking-links" {"email": DINA} => 202);

    until_email(&server, DINA, "Your orders").await;
}

#[tokio::test]
async fn sender_takes_back_a_ticket_after_the_friend_has_deleted_their_account() {
    let server = Server::new();
    let order = Order::new(&server).await;
    server.add_user("bob").await;
    check!(order.send(0, BEN).await => 200);
    http!(server, bearer(order.token) POST ("{}/transfer", order.ticket(1)) {"userId": "bob"} => 200);
    http!(server, "bob" POST ("{}/send", order.ticket(1)) {"email": BEN} => 200);

    let ben = verified_account(&server, BEN).await;
    http!(server, bearer(ben) DELETE "/users/me" {"password": "correct horse"} => 204);

    let mut browser = Browser::new(&server);
    let page = location(&browser.open(&format!("/orders/{}", order.token)).await);
    http!(browser, GET page => has "Take the ticket back", lacks BEN);
    let back = check!(order.take_back(0).await => 200);
    check!(redeem(&server, back.text_at("/code")).await => 200);

    check!(order.take_back(1).await => 404 "ticket-not-found");
    http!(server, "bob" POST ("{}/take-back", order.ticket(1)) => 200, .status == "VALID");
}

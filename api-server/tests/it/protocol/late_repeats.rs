//! Routes that recognise their own repeats still do so once a new request would be refused (P4).

use serde_json::json;

use crate::harness::{Server, event_body};
use crate::world::World;

#[tokio::test]
async fn p4_scan_repeated_after_its_ticket_has_ended_succeeds_and_admits_nobody() {
    for is_cancelled in [false, true] {
        for field in ["code", "ticketId", "bookingReference"] {
            let (server, event, seats) = Server::with_seats().await;
            let held = http!(server, "alice" POST "/bookings" {"eventId": event, "seatIds": [seats[0]]} => 201);
            let paid = http!(server, "alice" POST "/bookings/{held}/payment"
                {"paymentMethodId": "pm_card_visa", "amount": held.at("/totalAmount")} => 200);
            let name = paid.at("/tickets/0").get(field).unwrap_or(held.at("/bookingReference"));
            let scan = json!({field: name, "door": "North"});
            let first = http!(server, "organiser" POST "/tickets/redeem" key "in" with scan => 200, json omits "laterRefusal");
            if is_cancelled {
                http!(server, "organiser" POST "/events/{event}/cancel" => 200);
            } else {
                http!(server, "organiser" POST "/bookings/{held}/refund" {"reason": "ill", "includeUsed": true} => 200);
            }
            let (other, mut expected) = (server.sibling(), first.json);
            expected["laterRefusal"] = json!("ticket-void");
            http!(other, "organiser" POST "/tickets/redeem" key "in" with scan => 200, json == expected);
            http!(other, "organiser" POST "/tickets/redeem" key "again" with scan => 409 "ticket-void");
            http!(other, "door" POST "/tickets/redeem" key "in" with scan => 409 "ticket-void");
        }
    }
}

#[tokio::test]
async fn p7_key_of_a_scan_does_not_admit_a_void_ticket_of_the_same_order() {
    let (server, event, seats) = Server::with_seats().await;
    let held =
        http!(server, "alice" POST "/bookings" {"eventId": event, "seatIds": seats[..2]} => 201);
    let paid = http!(server, "alice" POST "/bookings/{held}/payment"
        {"paymentMethodId": "pm_card_visa", "amount": held.at("/totalAmount")} => 200);
    http!(server, "door" POST "/tickets/redeem" key "in" {"code": paid.at("/tickets/0/code"), "door": "North"} => 200);
    http!(server, "organiser" POST ("/tickets/{}/void", paid.text_at("/tickets/1/ticketId")) {"reason": "stolen"} => success);
    let (second, third) = (server.sibling(), server.sibling());
    http!(second, "door" POST "/tickets/redeem" key "in" {"code": paid.at("/tickets/1/code"), "door": "North"}
        => 409 "ticket-void");
    http!(third, "door" POST "/tickets/redeem" key "in" {"bookingReference": held.at("/bookingReference"), "door": "North"}
        => 422 "invalid");
}

#[tokio::test]
async fn p4_scans_repeated_after_many_visits_and_a_refund_succeed_and_change_nothing() {
    let world = World::new().await;
    let (server, scan) = (&world.server, json!({"code": world.code, "door": "North"}));
    for visit in (0..12).map(|it| it.to_string()) {
        http!(server, "door" POST "/tickets/redeem" key visit with scan => 200);
        http!(server, "door" POST "/tickets/leave" key visit with scan => 200);
    }
    http!(server, "door" POST "/tickets/redeem" key "0" with scan => 200, .status == "VALID");
    http!(server, "organiser" POST ("/bookings/{}/refund", world.paid) {"reason": "ill", "includeUsed": true} => 200);
    for path in ["/tickets/redeem", "/tickets/leave"] {
        http!(server, "door" POST path key "0" with scan => 200, .laterRefusal == "ticket-void", json omits "redeemedAt");
    }
}

#[tokio::test]
async fn p4_guest_hold_repeated_after_guests_were_excluded_succeeds() {
    let (server, event, seats) = Server::with_seats().await;
    let cart = |at: usize| json!({"eventId": event, "seatIds": [seats[at]], "buyer": {"name": "Gus", "email": "gus@example.org"}});
    let key = "a-key-that-nobody-can-guess";
    let held = http!(server, anyone POST "/bookings" key key with cart(0) => 201);
    http!(server, "organiser" PUT "/events/{event}/limits" {"accountsOnly": true} => 200);
    http!(server, anyone POST "/bookings" key key with cart(0) => 201, .bookingId == held.id());
    let other = server.sibling();
    http!(other, anyone POST "/bookings" key key with cart(1) => 422 "idempotency-key-reused");
    http!(other, anyone POST "/bookings" key "another-key-that-nobody-can-guess" with cart(1) => 401);
}

#[tokio::test]
async fn p4_import_of_orders_repeated_after_a_cancellation_succeeds() {
    let (server, event, _) = Server::with_seats().await;
    let path = format!("/events/{event}/bookings/import?limit=1");
    let table = "order,section,row,seat,price,barcode\n1,Balcony,A,1,5,OLD-CODE-1\n2,Balcony,A,2,5,OLD-CODE-2\n";
    // One key serves all parts of a file.
    http!(server, "organiser" POST path key "k" {"orderList": table} => 200, .remaining == 1);
    let last =
        http!(server, "organiser" POST path key "k" {"orderList": table} => 200, .remaining == 0);
    http!(server, "organiser" POST "/events/{event}/cancel" => 200);
    http!(server, "organiser" POST path key "k" {"orderList": table} => 200, json == last.json);
    http!(server, "organiser" POST path key "new" {"orderList": table} => 409 "event-state-conflict");
    let other = server.sibling();
    http!(other, "organiser" POST path key "k" {"orderList": table.replace("OLD", "NEW")} => 409 "event-state-conflict");
}

#[tokio::test]
async fn p4_import_of_events_repeated_after_a_cancellation_reports_no_problem() {
    let (server, venue) = Server::with_venue().await;
    let season = json!({"events": [event_body(&venue)], "publish": true});
    let first =
        http!(server, "organiser" POST "/events/import" key "k" with season => 200, .created == 1);
    http!(server, "organiser" POST ("/events/{}/cancel", first.text_at("/results/0/id")) => 200);
    http!(server, "organiser" POST "/events/import" key "k" with season => 200, json == first.json);
}

#[tokio::test]
async fn p4_repeated_message_does_not_reach_a_later_buyer() {
    let world = World::new().await;
    let (server, event) = (&world.server, &world.event);
    let message = json!({"subject": "Rain", "text": "Bring a coat."});
    http!(server, "organiser" POST "/events/{event}/messages" key "k" with message => 200);
    let held = http!(server, "organiser" POST "/events/{event}/bookings"
        {"seatIds": [world.seats[2]], "buyer": {"name": "Dee", "email": "dee@example.org"}} => 201);
    http!(server, "organiser" POST "/bookings/{held}/confirm-direct"
        {"tender": "cash", "amount": held.at("/totalAmount"), "reference": "till"} => 200);
    http!(server, "organiser" POST "/events/{event}/messages" key "k" with message => 200);
    http!(server, "organiser" POST "/events/{event}/messages" key "new" with message => 200, .sent == 1);
}

#[tokio::test]
async fn p4_scan_by_reference_repeated_after_an_exchange_does_not_use_the_new_ticket() {
    let (server, event, seats) = Server::with_seats().await;
    let held =
        http!(server, "alice" POST "/bookings" {"eventId": event, "seatIds": [seats[0]]} => 201);
    http!(server, "alice" POST "/bookings/{held}/payment" {"paymentMethodId": "pm_card_visa", "amount": held.at("/totalAmount")} => 200);
    let scan = json!({"bookingReference": held.at("/bookingReference"), "door": "North"});
    let first = http!(server, "door" POST "/tickets/redeem" key "in" with scan => 200);
    http!(server, "door" POST ("/tickets/{}/unredeem", first.text_at("/ticketId")) => 200);
    http!(server, "organiser" POST "/bookings/{held}/exchange" {"seatIds": [seats[1]]} => 200);
    http!(server, "door" POST "/tickets/redeem" key "in" with scan => 200, .seat == first.at("/seat"), .laterRefusal == "ticket-replaced");
    http!(server, "door" POST "/tickets/redeem" key "new" with scan => 200, .status == "REDEEMED");
}

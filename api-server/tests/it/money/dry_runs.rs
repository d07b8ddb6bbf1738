//! Dry runs of refunds and exchanges name the sums that are recorded afterwards.

use serde_json::{Value, json};

use crate::harness::{Server, cash, changed};
use crate::mime::Part;
use crate::support::box_office::{BUYER, BoxOffice};
use crate::support::transfers::emails_to;

fn dry(body: &Value) -> Value {
    changed(body.clone(), &json!({"dryRun": true}))
}

#[tokio::test]
async fn exchange_for_fewer_seats_names_its_refund_beforehand_and_in_the_email() {
    let office = BoxOffice::open().await;
    let (server, seats) = (office.server(), &office.seats);
    let sold = office.sell("max", &seats[..3], "cash", json!({"email": BUYER})).await;
    let path = format!("/bookings/{sold}/exchange");

    // 3 × 27.50 less 11.50.
    let exchange = json!({"seatIds": [seats[3]]});
    http!(server, "max" POST path with dry(&exchange) => 200, .seats len 3, .refunds == null,
        .quote == json!({"toPay": 0.0, "toRefund": 71.0, "byProvider": 0.0, "atDesk": 71.0, "returnFee": 0.0}));
    http!(server, "max" POST path with exchange => 200, .quote == null,
        .refunds[0].amount == 71.0, .refunds[0].status == "OWED");

    server.send_emails().await;
    let emails = Vec::from_iter(emails_to(server, BUYER).iter().map(|email| Part::parse(email)));
    let new_seats =
        emails.iter().find(|it| it.header("Subject").starts_with("Your seats have changed"));
    check!(new_seats.unwrap().text("text/plain") => has "$71.00 back");
}

#[tokio::test]
async fn seller_is_quoted_the_return_fee_and_refused_as_in_the_exchange() {
    let office = BoxOffice::open().await;
    let (server, seats) = (office.server(), &office.seats);
    let fewer = json!({"seatIds": [seats[3]]});

    let final_sale = office.sell("sam", &seats[..2], "cash", json!({"name": "Bo"})).await;
    for body in [dry(&fewer), fewer.clone()] {
        http!(server, "sam" POST "/bookings/{final_sale}/exchange" with body => 409 "not-returnable");
    }
    http!(server, "max" POST "/bookings/{final_sale}/refund" {"reason": "Ill"} => 200);

    http!(server, "max" PUT ("/events/{}/refund-policy", office.event) {"hoursBefore": 1, "perPlace": 2} => 200);
    let of_max = office.sell("max", &seats[..2], "cash", json!({"name": "Bo"})).await;
    http!(server, "sam" POST "/bookings/{of_max}/exchange" with dry(&fewer) => 403 "not-allowed");
    http!(server, "max" POST "/bookings/{of_max}/refund" {"reason": "Ill"} => 200);

    // 2 × 27.50, less 11.50, less 2 × 2.00.
    let own = office.sell("sam", &seats[..2], "cash", json!({"name": "Bo"})).await;
    http!(server, "sam" POST "/bookings/{own}/exchange" with dry(&fewer)
        => 200, .quote.atDesk == 39.5, .quote.returnFee == 4.0);
    http!(server, "sam" POST "/bookings/{own}/exchange" with fewer => 200, .refunds[0].amount == 39.5);
}

#[tokio::test]
async fn quotes_keep_the_terms_of_the_sale_and_divide_a_refund_between_provider_and_desk() {
    let (server, event, seats) = Server::with_seats().await;
    server.set(&event, "fees", json!({"fees": [{"name": "Service", "percent": 10}]})).await;
    let paid = check!(server.buy(&event, "alice").await => .totalAmount == 176.0).id();
    server.set(&event, "fees", json!({"fees": []})).await;
    server.set(&event, "prices", json!({"prices": {"Balcony": 99, "Floor": 250}})).await;
    let (exchange, refund) =
        (format!("/bookings/{paid}/exchange"), format!("/bookings/{paid}/refund"));

    let alike = json!({"seatIds": [seats[2]], "givePlaces": [0]});
    http!(server, "organiser" POST exchange with dry(&alike) => 200, .quote.toPay == 0.0, .quote.toRefund == 0.0);

    // 275.00 less 88.00.
    let dearer = json!({"seatIds": [seats[3]], "givePlaces": [0]});
    http!(server, "organiser" POST exchange with dry(&dearer) => 200, .quote.toPay == 187.0);
    http!(server, "organiser" POST exchange with changed(dearer, &json!({"paid": cash(187)})) => 200);

    let floor = json!({"reason": "Ill", "seatIds": [seats[3]]});
    http!(server, "organiser" POST refund with dry(&changed(floor.clone(), &json!({"tender": "cash"})))
        => 200, .quote.byProvider == 0.0, .quote.atDesk == 275.0);
    http!(server, "organiser" POST refund with dry(&floor) => 200, .quote.byProvider == 176.0, .quote.atDesk == 99.0);
    assert_eq!(server.ledger_lines("refund"), 0);
    http!(server, "organiser" POST refund with floor
        => 200, .refunds[*].amount == [176.0, 99.0], .refunds[*].paidBy == ["PROVIDER", "DESK"]);
}

#[tokio::test]
async fn dry_run_that_has_no_exact_sum_is_refused_and_changes_nothing() {
    let (server, event, seats) = Server::with_seats().await;
    let paid = server.buy(&event, "alice").await.id();
    let refused = [
        ("exchange", json!({"bestAvailable": {"quantity": 1}}), "invalid"),
        ("exchange", json!({"seatIds": [seats[3]], "dates": "remaining"}), "invalid"),
        ("exchange", json!({"seatIds": []}), "no-seats"),
        ("exchange", json!({"seatIds": [seats[3]], "givePlaces": [9]}), "place-unknown"),
        ("refund", json!({"reason": "Ill", "amount": 5}), "invalid"),
        ("refund", json!({"reason": "Ill", "dates": "remaining"}), "invalid"),
    ];
    for (action, body, code) in refused {
        http!(server, "organiser" POST "/bookings/{paid}/{action}" with dry(&body) => problem(422, code));
    }

    http!(server, "bob" POST "/bookings/{paid}/refund" {"reason": "Ill", "dryRun": true} => 404 "booking-not-found");
    http!(server, "alice" GET "/bookings/{paid}" => .seats len 2, .refunds == null);
}

//! The whole lifecycle of a booking over HTTP, through two API servers in turn and three nodes: found, chosen, held,
//! paid at the third try, transferred, admitted once, and refunded in two parts.

use rowlock_client::key::request_key;
use rowlock_client::moves::MovePlan;
use rowlock_client::operations::{Lease, OVERDUE_AFTER_MS, Runner, draft};
use rowlock_client::purchases::{ChangeAction, ChangePart};
use rowlock_client::types::{BookingId, ChargebackOrder};
use rowlock_client::{CLUSTER, subject};
use rowlock_facts::hall_changes::{History, record_followed};
use rowlock_testing::Deadline;
use serde_json::{Value, json};

use crate::support::shop::{Shop, event, signed_in, text};

/// Finds the event by a misspelt name, on both servers.
async fn found(shop: &Shop, event: &str) {
    let deadline = Deadline::default();
    let mut in_a_row = 0;
    while in_a_row < 2 {
        let path = "/events/search?q=ariadnne&city=new-york";
        let results = shop.get(path, "").await;
        let hits = results["events"].as_array().unwrap();
        in_a_row = if hits.iter().any(|hit| hit["id"] == event) { in_a_row + 1 } else { 0 };
        deadline.pause("the event is not found").await;
    }
}

/// Anna holds two seats, and pays with the third card. Returns the booking with its tickets.
async fn bought(shop: &Shop, event: &str, seats: &[String], anna: &str) -> Value {
    let wanted = json!({"eventId": event, "seatIds": &seats[..2]});
    let booked = shop.post("/bookings", anna, wanted.clone(), 201).await;
    let taken = shop.post("/bookings", anna, wanted, 409).await;
    assert_eq!((text(&taken, "/code"), &taken["seatIds"]), ("seat-taken", &json!(&seats[..2])));
    let id = text(&booked, "/bookingId").to_owned();
    let pay = format!("/bookings/{id}/payment");
    let with = |card: &str| json!({"paymentMethodId": card, "amount": 160});
    let declined = shop.post(&pay, anna, with("pm_card_visa_chargeDeclined"), 402).await;
    assert_eq!(text(&declined, "/code"), "card-declined");
    let still = shop.get(&format!("/bookings/{id}"), anna).await;
    assert_eq!(text(&still, "/status"), "PENDING");
    let secure = with("pm_card_threeDSecure2Required");
    let asked = shop.post(&pay, anna, secure.clone(), 202).await;
    let bank = format!("/payments/{}/authenticate", text(&asked, "/paymentId"));
    let yes = json!({"clientSecret": text(&asked, "/action/clientSecret"), "success": true});
    assert_eq!(text(&shop.post(&bank, anna, yes, 200).await, "/status"), "SUCCEEDED");
    let paid = shop.post(&pay, anna, secure, 200).await;
    assert_eq!(
        (text(&paid, "/status"), paid["tickets"].as_array().unwrap().len()),
        ("CONFIRMED", 2)
    );
    paid
}

#[tokio::test]
async fn p6_booking_lifecycle_works_over_two_servers_and_three_nodes() {
    let (cluster, shop) = Shop::open();
    let [organiser, door] = ["organiser", "door"].map(|role| cluster.token(role, role));

    let event = event(&shop, &organiser).await;
    found(&shop, &event).await;
    let seats = shop.seats(&event).await;
    assert_eq!(seats.len(), 4);
    let (anna, ben) =
        (signed_in(&shop, "anna@example.org").await, signed_in(&shop, "ben@example.org").await);
    let paid = bought(&shop, &event, &seats, &anna).await;
    let booking = text(&paid, "/bookingId").to_owned();

    // Ben gets the second ticket, and Anna's code for it is no longer valid.
    let second = format!("/tickets/{}", text(&paid, "/tickets/1/ticketId"));
    let old = text(&paid, "/tickets/1/code").to_owned();
    let to = json!({"userId": text(&shop.get("/users/me", &ben).await, "/id")});
    shop.post(&format!("{second}/transfer"), &anna, to, 200).await;
    let code = text(&shop.get(&second, &ben).await, "/code").to_owned();
    let scan = |code: String| json!({"code": code, "door": "North"});
    let replaced = shop.post("/tickets/redeem", &door, scan(old), 409).await;
    assert_eq!(text(&replaced, "/code"), "ticket-replaced");
    shop.post("/tickets/redeem", &door, scan(code.clone()), 200).await;
    let again = shop.post("/tickets/redeem", &door, scan(code), 409).await;
    assert_eq!((text(&again, "/code"), text(&again, "/door")), ("ticket-redeemed", "North"));

    // The first seat is refunded. The second was used, and is refunded once its admission is undone.
    let refund = format!("/bookings/{booking}/refund");
    let one = json!({"seatIds": [seats[0]], "reason": "ill"});
    let part = shop.post(&refund, &organiser, one, 200).await;
    assert_eq!(
        (text(&part, "/status"), &part["refunds"][0]["amount"]),
        ("CONFIRMED", &json!(80.0))
    );
    let rest = json!({"reason": "the singer too"});
    let used = shop.post(&refund, &organiser, rest.clone(), 409).await;
    assert_eq!(text(&used, "/code"), "ticket-redeemed");
    shop.post(&format!("{second}/unredeem"), &organiser, Value::Null, 200).await;
    let whole = shop.post(&refund, &organiser, rest, 200).await;
    assert_eq!(
        (text(&whole, "/status"), &whole["refunds"][1]["status"]),
        ("REFUNDED", &json!("PAID"))
    );
    let state = shop.get(&format!("/events/{event}/seats/state"), "").await;
    assert_eq!((text(&state, "/seats"), text(&state, "/status")), ("AAAA", "ON_SALE"));
    let money = shop.get(&format!("/events/{event}/money"), &organiser).await;
    let sums = [&money["provider"], &money["refunded"], &money["owed"]];
    assert_eq!(sums, [&json!(160.0), &json!(160.0), &json!(0.0)]);
    assert_eq!(cluster.json("verify")["ok"], true);
}

#[tokio::test]
async fn verify_accepts_each_step_of_a_move_and_names_a_share_that_does_not_add_up() {
    let (cluster, shop) = Shop::open();
    let organiser = cluster.token("organiser", "organiser");
    let (first, second) = (event(&shop, &organiser).await, event(&shop, &organiser).await);
    let anna = signed_in(&shop, "anna@example.org").await;
    let paid = bought(&shop, &first, &shop.seats(&first).await, &anna).await;
    let wanted = json!({"seatIds": [shop.seats(&second).await[0]]});
    let held = shop.post(&format!("/events/{second}/bookings"), &organiser, wanted, 201).await;
    let [old, new] = [paid, held].map(|it| text(&it, "/bookingId").parse().unwrap());
    let client = cluster.client().await;
    let mut plan = MovePlan::new(old, new, 1, subject::user_id("organiser"));
    (plan.places, plan.value, plan.carried) = (vec![0], 8_000, 8_000);

    let hold = client.begin_move(new, plan.clone(), CLUSTER, request_key()).await.unwrap();
    cluster.run("verify").exits(0);
    client.move_out(old, plan.clone(), CLUSTER, request_key()).await.unwrap();
    cluster.run("verify").exits(0);
    assert!(client.finish_move(&hold.value).await.unwrap().is_none());
    assert_eq!(cluster.run("verify --output json").exits(0).json()["unmatched_shares"], 0);

    // Now both bookings could refund the same money.
    client.refund_move(old, plan, CLUSTER, request_key()).await.unwrap();
    let verify = cluster.run("verify").exits(1);
    let problem = format!("from booking {old} to {new} was received but not given up: 8000");
    assert!(verify.stdout.contains(&problem), "{verify}");
    assert_eq!(cluster.run("verify --output json").exits(1).json()["unmatched_shares"], 1);
}

/// Buys a seat at each of two new events with one payment. Returns the lead and the part.
pub(crate) async fn two_dates(shop: &Shop, organiser: &str, buyer: &str) -> [BookingId; 2] {
    let mut holds = Vec::new();
    for _ in 0..2 {
        let event = event(shop, organiser).await;
        let wanted = json!({"eventId": event, "seatIds": [shop.seats(&event).await[0]]});
        holds
            .push(text(&shop.post("/bookings", buyer, wanted, 201).await, "/bookingId").to_owned());
    }

    let payment =
        json!({"paymentMethodId": "pm_card_visa", "amount": 160, "withBookingIds": [holds[1]]});
    shop.post(&format!("/bookings/{}/payment", holds[0]), buyer, payment, 200).await;
    [0, 1].map(|at| holds[at].parse().unwrap())
}

#[tokio::test]
async fn p11_verify_accepts_a_whole_order_and_names_a_divided_one() {
    let (cluster, shop) = Shop::open();
    let anna = signed_in(&shop, "anna@example.org").await;
    let [lead, part] = two_dates(&shop, &cluster.token("organiser", "organiser"), &anna).await;
    cluster.run("verify").exits(0);

    // The lead no longer knows its part, as if a restore had cut its shard earlier.
    cluster.client().await.refund_part(lead, part, CLUSTER, request_key()).await.unwrap();
    let verify = cluster.run("verify").exits(1);
    let problem = format!("from booking {lead} to {part} was received but not given up: 8000");
    assert!(verify.stdout.contains(&problem), "{verify}");
}

#[tokio::test]
async fn verify_names_a_divided_purchase_until_a_correction_has_reached_all_dates() {
    let (cluster, shop) = Shop::open();
    let organiser = cluster.token("organiser", "organiser");
    let anna = signed_in(&shop, "anna@example.org").await;
    let [lead, part] = two_dates(&shop, &organiser, &anna).await;
    shop.put(&format!("/bookings/{lead}/buyer"), &anna, json!({"email": "bea@example.org"})).await;
    cluster.run("verify").exits(0);

    // Only the lead has the change, as if a restore had cut the part's shard earlier.
    let client = cluster.client().await;
    let epoch = client.order(lead).await.unwrap().value.purchase.epoch;
    let new_codes = ChangePart::new(epoch + 1, ChangeAction::NewCodes);
    client.follow_change(lead, new_codes, CLUSTER, request_key()).await.unwrap();
    let verify = cluster.run("verify").exits(1);
    let problem = format!("booking {part} has missed a change of its purchase");
    assert!(
        verify.stdout.contains(&problem) && verify.stdout.contains("recallTickets"),
        "{verify}"
    );
    assert_eq!(cluster.run("verify --output json").exits(1).json()["divided_purchases"], 1);

    let correction = json!({"email": "bea@example.org", "recallTickets": true});
    shop.put(&format!("/bookings/{part}/buyer"), &organiser, correction).await;
    assert_eq!(cluster.run("verify --output json").exits(0).json()["divided_purchases"], 0);
}

#[tokio::test]
async fn verify_names_a_divided_chargeback_until_it_is_sent_again() {
    let (cluster, shop) = Shop::open();
    let organiser = cluster.token("organiser", "organiser");
    let anna = signed_in(&shop, "anna@example.org").await;
    let [lead, part] = two_dates(&shop, &organiser, &anna).await;

    // Only the lead has its half, as if the server of an earlier release had died.
    let (reference, reason) = ("arn-1".to_owned(), "fraudulent".to_owned());
    let half = ChargebackOrder { reference, amount: 8_000, reason, void: true };
    cluster.client().await.mark_chargeback(lead, half, CLUSTER, request_key()).await.unwrap();
    let problem = format!("chargeback arn-1 of booking {lead} has not reached {part}");
    cluster.run("verify").exits(1).says(&problem);

    let whole =
        json!({"reference": "arn-1", "amount": 160, "reason": "fraudulent", "voidTickets": true});
    shop.post(&format!("/bookings/{lead}/chargebacks"), &organiser, whole, 200).await;
    assert_eq!(cluster.run("verify --output json").exits(0).json()["divided_chargebacks"], 0);
}

#[tokio::test]
async fn doctor_and_verify_name_an_operation_only_while_it_is_overdue() {
    let (cluster, shop) = Shop::open();
    let organiser = cluster.token("organiser", "organiser");
    let anna = signed_in(&shop, "anna@example.org").await;
    let [lead, _] = two_dates(&shop, &organiser, &anna).await;

    // No server takes over an operation before it is due, so this one stays as it is stored.
    let client = cluster.client().await;
    let now_ms = u64::try_from(jiff::Timestamp::now().as_millisecond()).unwrap();
    let mut stuck = draft((lead.slot(), lead.0), request_key(), CLUSTER, "test", Vec::new());
    stuck.begun_ms = now_ms - 2 * OVERDUE_AFTER_MS;
    (stuck.standing.progressed_ms, stuck.standing.due_ms) = (stuck.begun_ms, now_ms + 3_600_000);
    stuck.standing.failure = "unavailable".to_owned();
    client.begin_operation(&stuck).await.unwrap();

    let named = format!("operation {} (test of {lead})", stuck.id);
    cluster.run("doctor").exits(1).says(&named).says("`unavailable`");
    cluster.run("verify").exits(1).says(&named).says("`unavailable`");

    let mut lease = Lease::take(&client, stuck, Runner { holder: 1, now_ms }).await.unwrap();
    lease.pause(Vec::new(), now_ms + 3_600_000).await.unwrap();
    assert_eq!(cluster.run("verify --output json").exits(0).json()["overdue_operations"], 0);
    assert!(!cluster.run("doctor").stdout.contains("operation-overdue"));
}

#[tokio::test]
async fn verify_names_a_hall_whose_change_has_reached_only_a_date() {
    let (cluster, shop) = Shop::open();
    let event = event(&shop, &cluster.token("organiser", "organiser")).await;
    let client = cluster.client().await;
    let date = client.event(event.parse().unwrap()).await.unwrap().value;
    let (hall, map) = (date.spec.venue, date.spec.map);

    // The date records the change before the hall does, so this is what a crash between the two has left.
    let ahead = History::read(&client, hall).await.unwrap().with_next(map, map);
    record_followed(&client, date.id, ahead, CLUSTER.into(), request_key()).await.unwrap();

    let problem = format!("a change of the plan of hall {hall} has reached only {event}");
    cluster.run("verify").exits(1).says(&problem).says("rowctl venue change-plan");
}

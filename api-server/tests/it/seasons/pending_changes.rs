//! Changes of a subscriber's address or codes that are interrupted, or that meet each other.

use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;
use std::time::Duration;

use api_app::auth::orders::current_token;
use api_app::orders::pending_changes;
use serde_json::json;

use crate::crash_points::CrashPoint;
use crate::harness::wait_for;
use crate::harness::{Reply, Server};
use crate::mime::Part;
use crate::support::seasons::{Season, Subscriber};
use crate::support::transfers::emails_to;

const FIRST: &str = "first@example.org";
const SECOND: &str = "second@example.org";
const THIRD: &str = "third@example.org";

/// Returns the three bookings of a season ticket that was sent to the first address.
async fn subscription(server: &Server) -> Vec<String> {
    server.add_user("alice").await;
    let season = Season::open(server).await;
    let ticket = season.buy("alice", &[0]).await;
    http!(server, "alice" PUT "/bookings/{ticket}/buyer" {"email": FIRST} => 200);
    (0..3).map(|date| ticket.text_at(&format!("/dates/{date}/bookingId")).to_owned()).collect()
}

async fn correct(server: &Server, booking: &str, address: &str, key: &str) -> Reply {
    http!(server, "organiser" PUT "/bookings/{booking}/buyer" key key {"email": address})
}

async fn addresses(server: &Server, dates: &[String]) -> Vec<String> {
    let mut addresses = Vec::new();
    for date in dates {
        let booking = server.cluster.booking_now(date.parse().unwrap()).await;
        addresses.push(booking.extras.buyer.unwrap().email);
    }
    addresses
}

/// Lets a correction to the second address reach the root alone.
async fn interrupt_correction(server: &Server, dates: &[String]) {
    let faults = &server.cluster.faults;
    for commands in 1..10 {
        // Once the change is decided, a repeat's first command is for the root.
        let root = server.app.inventory.order(dates[0].parse().unwrap()).await.unwrap().value;
        faults
            .commands_left
            .store(if root.pending_change.is_some() { 1 } else { commands }, SeqCst);
        let reply = correct(server, &dates[2], SECOND, "interrupted").await;
        faults.commands_left.store(u64::MAX, SeqCst);

        assert!(reply.status.is_server_error(), "{}", reply.json);
        if addresses(server, dates).await[0] == SECOND {
            break;
        }
    }
    assert_eq!(addresses(server, dates).await, [SECOND, FIRST, FIRST]);
}

#[tokio::test]
async fn server_that_starts_later_finishes_an_abandoned_correction() {
    let crashed = &Server::new();
    let dates = subscription(crashed).await;
    interrupt_correction(crashed, &dates).await;

    let server = &Server::resumed(crashed.cluster.copy(), "");
    wait_for("the correction", async || {
        pending_changes::round(&server.app, Duration::from_secs(60)).await;
        (addresses(server, &dates).await == [SECOND; 3]).then_some(())
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn server_that_starts_later_does_not_wait_again_for_an_old_correction() {
    let crashed = &Server::new();
    let dates = subscription(crashed).await;
    interrupt_correction(crashed, &dates).await;
    crashed.cluster.advance(30_000);
    // The cluster's time advances only with a change.
    crashed.venue().await;

    let server = &Server::resumed(crashed.cluster.copy(), "");
    for _ in 0..5 {
        tokio::time::sleep(Duration::from_secs(1)).await;
        pending_changes::round(&server.app, Duration::ZERO).await;
    }
    assert_eq!(addresses(server, &dates).await, [SECOND; 3]);
}

#[tokio::test]
async fn p4_repeat_of_an_interrupted_correction_does_not_undo_a_later_one() {
    let server = &Server::new();
    let dates = subscription(server).await;
    interrupt_correction(server, &dates).await;

    check!(correct(server, &dates[1], THIRD, "later").await => 200);
    assert_eq!(addresses(server, &dates).await, [THIRD; 3]);

    check!(correct(server, &dates[2], SECOND, "interrupted").await => 200);
    assert_eq!(addresses(server, &dates).await, [THIRD; 3]);
}

#[tokio::test]
async fn correction_that_was_overtaken_changes_nothing_and_can_be_repeated() {
    let server = &Server::new();
    let dates = subscription(server).await;
    let gate = CrashPoint::new(0);
    *server.cluster.faults.before_order_change.lock().unwrap() = Some(gate.clone());

    let (slow, ()) = tokio::join!(correct(server, &dates[0], SECOND, "slow"), async {
        gate.stopped().await;
        check!(correct(server, &dates[2], THIRD, "quick").await => 200);
        gate.open();
    });

    check!(slow => 503);
    assert_eq!(addresses(server, &dates).await, [THIRD; 3]);
    check!(correct(server, &dates[0], SECOND, "slow").await => 200);
    assert_eq!(addresses(server, &dates).await, [SECOND; 3]);
}

/// Sends a request by which staff change the last date of a season ticket, or all that remain.
async fn change_last_date(server: &Server, booking: &str, change: &str) {
    let order = http!(server, "organiser" GET "/bookings/{booking}" => 200);
    let seats = server.seats(order.text_at("/eventId")).await;

    let (route, body) = match change {
        "move" => {
            let event = server.event().await;
            let seats = server.seats(&event).await;
            let hold = http!(server, "organiser" POST "/events/{event}/bookings" {"seatIds": [seats[0]]} => 201);
            ("move", json!({"toBookingId": hold.id(), "carryPayment": true, "tender": "cash"}))
        }
        "refund" => ("refund", json!({"reason": "ill"})),
        "refund remaining" => ("refund", json!({"dates": "remaining", "reason": "ill"})),
        "exchange" => ("exchange", json!({"seatIds": [seats[1]]})),
        "reseat" => ("exchange", json!({"dates": "remaining", "seatIds": [seats[1]]})),
        "resend" => {
            http!(server, "organiser" POST "/bookings/{booking}/resend" => 202);
            return;
        }
        other => panic!("unknown change {other}"),
    };
    http!(server, "organiser" POST "/bookings/{booking}/{route}" with body => 200);
}

#[tokio::test]
async fn change_during_a_pending_correction_tells_the_old_address_only_of_the_correction() {
    for change in ["move", "refund", "refund remaining", "exchange", "reseat", "resend"] {
        let server = &Server::new();
        let dates = subscription(server).await;
        interrupt_correction(server, &dates).await;
        let (earlier, revision) = (emails_to(server, FIRST), server.cluster.revision().await);

        change_last_date(server, &dates[2], change).await;

        assert_eq!(addresses(server, &dates).await, [SECOND; 3], "{change}");
        server.send_emails_after(revision).await;

        let new = emails_to(server, FIRST).into_iter().filter(|email| !earlier.contains(email));
        let subjects: Vec<_> =
            new.map(|email| Part::parse(&email).header("Subject").to_owned()).collect();
        assert_eq!(subjects, ["Another address"], "{change}");
        assert_eq!(emails_to(server, SECOND).len(), 2, "the correction and the {change}");
    }
}

#[tokio::test]
async fn link_that_a_pending_correction_ends_cannot_send_a_ticket() {
    let server = &Server::new();
    let dates = subscription(server).await;
    interrupt_correction(server, &dates).await;

    let last = server.app.inventory.order(dates[2].parse().unwrap()).await.unwrap().value;
    let link = current_token(&server.app, &last).unwrap();
    let order = http!(server, bearer(link) GET ("/bookings/{}", dates[2]) => 200);
    let ticket = order.text_at("/tickets/0/ticketId");

    http!(server, bearer(link) POST "/tickets/{ticket}/send" {"email": THIRD} => 401);

    assert_eq!(addresses(server, &dates).await, [SECOND; 3]);
    http!(server, "alice" GET ("/bookings/{}", dates[2]) => .tickets[*].status == ["VALID"]);
}

#[tokio::test]
async fn recall_tells_a_friend_of_all_their_dates_in_one_email() {
    const FRIEND: &str = "friend@example.org";
    let server = &Server::new();
    let dates = subscription(server).await;
    for date in &dates[1..] {
        let order = http!(server, "alice" GET "/bookings/{date}");
        http!(server, "alice" POST ("/tickets/{}/send", order.text_at("/tickets/0/ticketId")) {"email": FRIEND} => success);
    }

    http!(server, "organiser" PUT ("/bookings/{}/buyer", dates[0]) {"email": FIRST, "recallTickets": true} => 200);

    let recalls = wait_for("the recall", async || {
        let mut emails = emails_to(server, FRIEND);
        emails.retain(|email| email.contains("was taken back"));
        (!emails.is_empty()).then_some(emails)
    })
    .await;
    assert_eq!(recalls.len(), 1);
    assert!(recalls[0].contains("for these dates"), "{}", recalls[0]);
}

/// Returns a gate at which the next command on an order stops.
fn stop_next_command(server: &Server) -> Arc<CrashPoint> {
    let gate = CrashPoint::new(0);
    *server.cluster.faults.before_order_change.lock().unwrap() = Some(gate.clone());
    gate
}

#[tokio::test]
async fn correction_during_any_step_of_a_move_replaces_the_card_on_the_new_date() {
    // A move begins, frees the old seat, carries the card, and sells the hold.
    for steps_done in 0..4 {
        let server = &Server::new();
        let season = Season::open(server).await;
        let alice = Subscriber::new(&season, &[0]).await;
        http!(server, "alice" PUT ("/bookings/{}/buyer", alice.booking(0)) {"email": FIRST} => 200);
        let (old_card, new_date) = (alice.card().await, server.event().await);

        // The correction has read the purchase before the move begins.
        let correction_gate = stop_next_command(server);
        let finished = tokio::sync::Notify::new();
        let correction = async {
            check!(correct(server, alice.booking(0), SECOND, "correction").await => 200);
            finished.notify_one();
        };
        let paused_move = async {
            correction_gate.stopped().await;
            let mut gate = stop_next_command(server);
            let pause = async {
                for _ in 0..steps_done {
                    gate.stopped().await;
                    std::mem::replace(&mut gate, stop_next_command(server)).open();
                }
                gate.stopped().await;
                correction_gate.open();
                finished.notified().await;
                gate.open();
            };
            tokio::join!(alice.move_to(1, &new_date, 1), pause).0
        };
        let ((), moved) = tokio::join!(correction, paused_move);

        assert_eq!(addresses(server, &[moved]).await, [SECOND], "after {steps_done} steps");
        check!(alice.scan_at(&alice.card().await, &new_date).await => 200);
        let old_scan = alice.scan_at(&old_card, &new_date).await;
        assert!(old_scan.status.is_client_error(), "after {steps_done} steps");
    }
}

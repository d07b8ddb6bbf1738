//! Changes of a subscriber's address or codes that are interrupted, or that meet each other.

use std::sync::Arc;
use std::time::Duration;

use api_app::auth::orders::current_token;
use api_app::operations;
use api_app::orders::moves::repair;
use rowlock_client::CLUSTER;
use rowlock_client::buyers::Correction;
use rowlock_client::key::request_key;
use rowlock_client::purchases::{ChangeAction, ChangePart, ChangeTarget, PendingChange};
use rowlock_client::types::{BookingId, Buyer, UserId};
use rowlock_proto::ErrorCode;
use rowlock_proto::version::ClusterVersion;
use serde_json::json;

use crate::cluster::Cluster;
use crate::crash_points::CrashPoint;
use crate::harness::wait_for;
use crate::harness::{Reply, Server};
use crate::mime::Part;
use crate::support::seasons::{Season, Subscriber};
use crate::support::transfers::{Order, emails_to, scan};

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
    // The email is counted, the operation is stored and decided, and then the root follows.
    server.stop_after(4);
    let reply = correct(server, &dates[2], SECOND, "interrupted").await;
    server.stop_after(u64::MAX);

    assert!(reply.status.is_server_error(), "{}", reply.json);
    assert_eq!(addresses(server, dates).await, [SECOND, FIRST, FIRST]);
}

fn subjects(server: &Server, address: &str) -> Vec<String> {
    let emails = emails_to(server, address).into_iter();
    emails.map(|email| Part::parse(&email).header("Subject").to_owned()).collect()
}

#[tokio::test]
async fn another_server_finishes_an_abandoned_correction_with_its_emails() {
    let server = &Server::new();
    let dates = subscription(server).await;
    server.skip_feeds().await;
    interrupt_correction(server, &dates).await;

    server.recover().await;

    assert_eq!(addresses(server, &dates).await, [SECOND; 3]);
    assert_eq!(subjects(server, SECOND).len(), 1);
    assert!(subjects(server, FIRST).contains(&"Another address".to_owned()));
}

fn buyer(email: &str) -> Buyer {
    Buyer { email: email.to_owned(), ..Buyer::default() }
}

fn ids(dates: &[String]) -> Vec<BookingId> {
    dates.iter().map(|date| date.parse().unwrap()).collect()
}

/// Like [`subscription`], but the address is entered before the sale, so the purchase has had no change.
async fn addressed_subscription(server: &Server) -> Vec<String> {
    server.add_user("alice").await;
    let season = Season::open(server).await;
    let held = check!(season.hold("alice", &[0]).await => 201);
    http!(server, "alice" PUT "/bookings/{held}/buyer" {"email": FIRST} => 200);
    server.pay(&held, "alice").await;

    let ticket = http!(server, "alice" GET "/bookings/{held}/season" => 200);
    ticket.texts("/dates/*/bookingId")
}

#[tokio::test]
async fn correction_that_an_earlier_release_has_left_is_finished_before_and_after_finalising() {
    for is_finalised in [false, true] {
        let old = &Server::of_cluster(&Cluster::at_version(ClusterVersion::V4), |_| {});
        let dates = addressed_subscription(old).await;
        let ids = ids(&dates);

        let mut change = PendingChange::new(ids[0], 7, request_key(), ids[2], UserId(9));
        (change.old_buyer, change.new_buyer) = (Some(buyer(FIRST)), Some(buyer(SECOND)));
        change.targets =
            ids.iter().map(|&id| ChangeTarget::new(id, ChangeAction::SetBuyer)).collect();
        old.cluster.begin_change(ids[0], 0, change, CLUSTER, request_key()).await.unwrap();
        if is_finalised {
            old.cluster.finalize().await;
        }

        let server = &Server::resumed(old.cluster.copy(), "");
        wait_for("the correction", async || {
            operations::round(&server.app, Duration::ZERO).await;
            let root = server.cluster.order(ids[0]).await.unwrap().value;
            root.pending_change.is_none().then_some(())
        })
        .await;

        assert_eq!(addresses(server, &dates).await, [SECOND; 3]);
        assert_eq!(subjects(server, SECOND).len(), 1);
    }
}

#[tokio::test]
async fn only_the_buyer_of_one_booking_changes_before_finalising() {
    let server = &Server::of_cluster(&Cluster::at_version(ClusterVersion::V4), |_| {});
    let dates = addressed_subscription(server).await;
    check!(correct(server, &dates[1], SECOND, "several").await => .code == "upgrade-not-finalized");
    assert_eq!(addresses(server, &dates).await, [FIRST; 3]);

    let order = Order::new(server).await;
    let id = order.paid.id();
    let renewed = http!(server, bearer(order.token) POST "/bookings/{id}/new-codes" => 200);
    check!(correct(server, &id, SECOND, "one").await => 200);

    check!(scan(server, renewed.text_at("/tickets/0/code")).await => 409 "ticket-replaced");
    assert_eq!(subjects(server, SECOND).len(), 1);
}

#[tokio::test]
async fn program_cannot_change_the_buyer_or_the_card_of_one_date() {
    let server = &Server::new();
    let dates = subscription(server).await;
    let (client, id) = (&server.cluster, ids(&dates)[1]);
    let order = client.booking_now(id).await;
    let version = order.extras.tickets.first().map_or(0, |ticket| ticket.version);

    let recall = Correction::RecallTickets;
    let answers = [
        client.set_buyer(id, Some(buyer(SECOND)), CLUSTER).await.map(drop),
        client.set_buyer(id, None, order.user).await.map(drop),
        client.correct_buyer(id, buyer(FIRST), recall, CLUSTER, request_key()).await.map(drop),
        client
            .transfer_ticket(id, 0, version, order.user, order.user, request_key())
            .await
            .map(drop),
    ];

    for answer in answers {
        assert_eq!(answer.unwrap_err().code(), Some(ErrorCode::NotAllowed));
    }
    assert_eq!(client.booking_now(id).await, order);
}

/// Leaves a change on one date alone, as a restore does whose shards end at different times.
async fn divide(server: &Server, date: BookingId, action: ChangeAction, buyer: Option<Buyer>) {
    let epoch = server.cluster.order(date).await.unwrap().value.purchase.epoch + 1;
    let mut part = ChangePart::new(epoch, action);
    part.buyer = buyer;
    server.cluster.follow_change(date, part, CLUSTER, request_key()).await.unwrap();
}

/// Runs the check that follows a restore.
async fn repair(server: &Server) {
    repair::check_for_search(&server.app, "test").await.unwrap();
}

#[tokio::test]
async fn dates_follow_the_correction_that_a_restore_has_kept_on_one() {
    for kept_on in [0, 2] {
        let server = &Server::new();
        let dates = addressed_subscription(server).await;
        let codes = async |date: usize| {
            let order = http!(server, "alice" GET ("/bookings/{}", dates[date]) => 200);
            order.text_at("/tickets/0/code").to_owned()
        };
        let stolen = codes(1).await;
        divide(server, ids(&dates)[kept_on], ChangeAction::SetBuyer, Some(buyer(SECOND))).await;
        let kept = codes(kept_on).await;

        repair(server).await;

        assert_eq!(addresses(server, &dates).await, [SECOND; 3]);
        check!(scan(server, &stolen).await => 409 "ticket-replaced");
        check!(scan(server, &kept).await => 200);
        assert_eq!(subjects(server, SECOND).len(), 1);
    }
}

#[tokio::test]
async fn repair_of_a_corrected_name_or_an_erasure_keeps_the_codes() {
    let renamed = Buyer { name: "Alice Berg".to_owned(), ..buyer(FIRST) };
    for (action, wanted) in [(ChangeAction::SetBuyer, Some(renamed)), (ChangeAction::Erase, None)] {
        let server = &Server::new();
        let dates = addressed_subscription(server).await;
        let order = http!(server, "alice" GET ("/bookings/{}", dates[1]) => 200);
        divide(server, ids(&dates)[2], action, wanted.clone()).await;

        repair(server).await;

        for id in ids(&dates) {
            assert_eq!(
                server.cluster.booking_now(id).await.extras.buyer.as_deref(),
                wanted.as_ref()
            );
        }
        check!(scan(server, order.text_at("/tickets/0/code")).await => 200);
    }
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
    *server.cluster.faults.before_command.lock().unwrap() = Some(gate.clone());

    let (slow, ()) = tokio::join!(correct(server, &dates[0], SECOND, "slow"), async {
        gate.stopped().await;
        *server.cluster.faults.before_command.lock().unwrap() = None;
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
        let correction_gate = CrashPoint::new(0);
        *server.cluster.faults.before_command.lock().unwrap() = Some(correction_gate.clone());
        let finished = tokio::sync::Notify::new();
        let correction = async {
            check!(correct(server, alice.booking(0), SECOND, "correction").await => 200);
            finished.notify_one();
        };
        let paused_move = async {
            correction_gate.stopped().await;
            *server.cluster.faults.before_command.lock().unwrap() = None;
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

//! A refund, an exchange or a review of several dates ends whole, with one email, whatever happens between its commands.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{BoxFuture, FutureExt as _};
use rowlock_client::CLUSTER;
use rowlock_client::key::request_key;
use rowlock_client::refunds::BookingRefund;
use rowlock_client::types::{BookingId, RequestKey};
use rowlock_proto::version::ClusterVersion;
use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::crash_points::CrashPoint;
use crate::harness::{Reply, Server};
use crate::support::seasons::{DAY_MS, Season, Subscriber, dates};
use crate::support::transfers::{BEN, Order, emails_to};

const ALICE: &str = "alice@example.com";
const FRIEND: &str = "bo@example.org";
const HOUR: Duration = Duration::from_secs(3_600);
/// More commands than any of these requests sends.
const COMMANDS_MAX: u32 = 60;

/// Alice's season ticket for seat 0 on three dates. She has sent the second date's ticket to a friend.
struct Sold {
    first: Server,
    season: String,
    events: Vec<String>,
    bookings: Vec<String>,
    /// The seats of the first date, and of the last.
    seats: Vec<String>,
    last_seats: Vec<String>,
}

impl Sold {
    async fn new() -> Self {
        let first = Server::new();
        let season = Season::open(&first).await;
        let alice = Subscriber::new(&season, &[0]).await;
        alice.send(1).await;

        let bookings = alice.ticket.texts("/dates/*/bookingId");
        let (seats, last_seats) =
            (first.seats(&season.events[0]).await, first.seats(&season.events[2]).await);
        let (id, events) = (season.id.clone(), season.events.clone());
        Self { first, season: id, events, bookings, seats, last_seats }
    }

    /// Returns a server with its own copy of the cluster.
    async fn copy(&self) -> Server {
        let server = Server::over(self.first.cluster.copy(), Arc::clone(&self.first.app.provider));
        server.skip_feeds().await;
        server
    }

    async fn states(&self, server: &Server) -> Vec<String> {
        Season { server, id: self.season.clone(), events: self.events.clone() }.states().await
    }

    fn refund(&self) -> (String, Value) {
        let body = json!({"dates": "remaining", "reason": "ill"});
        (format!("/bookings/{}/refund", self.bookings[0]), body)
    }

    fn exchange(&self) -> (String, Value) {
        let body = json!({"dates": "remaining", "seatIds": [self.seats[1]]});
        (format!("/bookings/{}/exchange", self.bookings[0]), body)
    }
}

/// Sends a request, and runs `meanwhile` before its command with this number. Returns `None` if it has no such command.
async fn interleave<T>(
    server: &Server,
    (path, body): &(String, Value),
    command: u32,
    meanwhile: BoxFuture<'_, T>,
) -> Option<(Reply, T)> {
    let gate = CrashPoint::new(command);
    *server.cluster.faults.before_command.lock().unwrap() = Some(Arc::clone(&gate));

    let mut request = Box::pin(server.post(path, "organiser", body.clone()));
    tokio::select! {
        _ = &mut request => return None,
        () = gate.stopped() => {}
    }
    let result = meanwhile.await;
    gate.open();
    Some((request.await, result))
}

#[tokio::test]
async fn change_of_remaining_dates_is_whole_without_a_repeat_after_a_crash_at_any_command() {
    let sold = Sold::new().await;
    for ((path, body), after) in [(sold.refund(), "AAAAA"), (sold.exchange(), "ASAAA")] {
        for commands in 0..=COMMANDS_MAX {
            let server = &sold.copy().await;
            server.stop_after(commands.into());
            server.post(&path, "organiser", body.clone()).await;
            let was_interrupted = server.was_interrupted();

            server.recover().await;

            // The first command stores the operation.
            let (states, emails) = if commands == 0 { ("SAAAA", 0) } else { (after, 1) };
            assert_eq!(sold.states(server).await, [states; 3], "{path}, {commands} commands");
            for person in [ALICE, FRIEND] {
                assert_eq!(
                    emails_to(server, person).len(),
                    emails,
                    "{person}, {commands} commands"
                );
            }
            if !was_interrupted {
                break;
            }
            assert!(commands < COMMANDS_MAX);
        }
    }
}

#[tokio::test]
async fn new_seat_goes_to_the_subscriber_on_all_dates_or_to_a_rival() {
    let sold = Sold::new().await;
    let cart = json!({"eventId": sold.events[2], "seatIds": [sold.last_seats[1]]});
    let mut winners = Vec::new();

    // In the second pass, another server takes over while the first is paused, which then sends its command late.
    for is_taken_over in [false, true] {
        for command in 0..COMMANDS_MAX {
            let server = &sold.copy().await;
            let other = server.sibling();
            let rival = async {
                let held = other.post("/bookings", "bob", cart.clone()).await;
                if is_taken_over {
                    Box::pin(api_app::operations::round(&other.app, HOUR)).await;
                }
                held.status.is_success()
            };
            let Some((reply, rival_won)) =
                interleave(server, &sold.exchange(), command, rival.boxed()).await
            else {
                break;
            };

            let states = sold.states(server).await;
            if rival_won {
                check!(reply => 409 "seat-taken", .eventId == sold.events[2]);
                assert_eq!(states[..2], ["SAAAA"; 2], "command {command}");
            } else {
                check!(reply => 200, json omits "skippedDates");
                assert_eq!(states, ["ASAAA"; 3], "command {command}");
            }
            winners.push(rival_won);
        }
    }
    assert!(winners.contains(&true) && winners.contains(&false));
}

#[tokio::test]
async fn ticket_that_is_used_during_the_change_is_left_as_it_is_and_named() {
    let sold = Sold::new().await;
    let last = &sold.bookings[2];
    let order = http!(sold.first, "alice" GET "/bookings/{last}" => 200);
    let scan = json!({"code": order.at("/tickets/0/code"), "door": "North"});

    // The request stores its operation, an exchange reserves three seats, and then comes the decision.
    for (request, decision, after) in [(sold.refund(), 1, "AAAAA"), (sold.exchange(), 4, "ASAAA")] {
        let server = &sold.copy().await;
        let door = server.sibling();
        let entering = door.post("/tickets/redeem", "organiser", scan.clone()).boxed();

        let (reply, scanned) = interleave(server, &request, decision + 1, entering).await.unwrap();

        check!(scanned => 200);
        check!(reply => 200, .skippedDates == [{"bookingId": last, "code": "ticket-redeemed"}]);
        http!(door, "organiser" GET "/operations?includeFailed=true"
            => .operations[*].reason == ["ticket-redeemed"], .operations[0].status == "FINISHED");
        assert_eq!(sold.states(server).await, [after, after, "SAAAA"]);
        assert_eq!(emails_to(server, ALICE).len(), 1);
    }
}

async fn refund_key(server: &Server, booking: BookingId) -> RequestKey {
    server.cluster.order(booking).await.unwrap().value.ledger.refund_keys[0]
}

/// Returns a server on whose cluster an earlier release has refunded 10.00 of so many dates, for the request with the key "k".
async fn after_earlier_release(sold: &Sold, goodwill: &Value, dates: usize) -> Server {
    let (rehearsal, server) = (sold.copy().await, sold.copy().await);
    http!(rehearsal, "organiser" POST ("{}", sold.refund().0) key "k" with goodwill.clone() => 200);

    for booking in &sold.bookings[..dates] {
        let id = booking.parse().unwrap();
        let mut part = BookingRefund::default();
        (part.reason, part.amount) = ("noise".to_owned(), 1_000);
        let key = refund_key(&rehearsal, id).await;
        server.cluster.refund_booking(id, part, CLUSTER, key).await.unwrap();
    }
    server
}

#[tokio::test]
async fn p4_repeat_of_a_refund_that_has_no_operation_refunds_nothing_twice() {
    let sold = Sold::new().await;
    let path = sold.refund().0;
    let goodwill = json!({"dates": "remaining", "reason": "noise", "amount": 30});

    for (dates, days, status, total) in
        [(1, 0, 200, 7_000), (3, 0, 200, 7_000), (3, 2, 200, 7_000), (1, 2, 422, 9_000)]
    {
        let server = &after_earlier_release(&sold, &goodwill, dates).await;
        server.cluster.advance(days * DAY_MS);
        // A shard's clock advances with its commands.
        server.venue().await;

        let reply = http!(server, "organiser" POST path key "k" with goodwill.clone());

        assert_eq!(reply.status.as_u16(), status, "{dates} dates, {days} days");
        http!(server, "alice" GET ("/bookings/{}/season", sold.bookings[0]) => .totalMinor == total);
    }
}

#[tokio::test]
async fn change_of_remaining_dates_waits_for_the_upgrade_and_that_of_one_date_does_not() {
    let server = &Server::resumed(Cluster::at_version(ClusterVersion::V4), "");
    let season = Season::open(server).await;
    let alice = Subscriber::new(&season, &[0]).await;
    let path = format!("/bookings/{}/refund", alice.booking(0));

    http!(server, "organiser" POST path {"dates": "remaining", "reason": "ill"} => 409 "upgrade-not-finalized");
    alice.refund(0).await;
    let ticket = alice.send(1).await;
    http!(server, "alice" POST "/tickets/{ticket}/take-back" => success);

    assert_eq!(season.states().await, ["AAAAA", "SAAAA", "SAAAA"]);
    assert_eq!(
        emails_to(server, FRIEND).concat().matches("Subject: Your ticket was taken").count(),
        1
    );
}

/// Returns the orders of three dates that one payment has bought, and that await a review.
async fn flagged_dates(first: &Server) -> Vec<String> {
    first.add_user("alice").await;
    let mut holds = Vec::new();
    for event in dates(first, &first.venue().await, 3).await {
        http!(first, "organiser" PUT "/events/{event}/risk" {"lookFrom": 40} => 200);
        let seats = first.seats(&event).await;
        holds.push(
            http!(first, "alice" POST "/bookings" {"eventId": event, "seatIds": [seats[0]]} => 201)
                .id(),
        );
    }
    http!(first, "alice" POST ("/bookings/{}/payment", holds[0])
        {"paymentMethodId": "pm_card_riskLevelElevated", "amount": 240, "withBookingIds": holds[1..]} => 200);
    holds
}

#[tokio::test]
async fn rejection_has_its_email_even_if_the_last_verdict_is_refused() {
    let server = &Server::new();
    let holds = flagged_dates(server).await;
    server.skip_feeds().await;
    *server.cluster.faults.refused_verdict.lock().unwrap() = Some(holds[0].parse().unwrap());

    let path = format!("/bookings/{}/judgement", holds[0]);
    http!(server, "organiser" POST path {"fine": false} => 200, .status == "REFUNDED", .risk.status == "WAITING");
    server.recover().await;

    assert_eq!(emails_to(server, ALICE).len(), 1);
}

#[tokio::test]
async fn verdict_on_several_dates_is_whole_and_has_one_email_after_a_crash_at_any_command() {
    let first = &Server::new();
    let holds = flagged_dates(first).await;

    for fine in [true, false] {
        for commands in 1..=COMMANDS_MAX {
            let server = &Server::over(first.cluster.copy(), Arc::clone(&first.app.provider));
            server.skip_feeds().await;
            server.stop_after(commands.into());
            http!(server, "organiser" POST ("/bookings/{}/judgement", holds[0]) {"fine": fine});
            let was_interrupted = server.was_interrupted();

            server.recover().await;

            for booking in &holds {
                let order = http!(server, "organiser" GET "/bookings/{booking}" => 200);
                let (field, status) =
                    if fine { ("/tickets/0/status", "VALID") } else { ("/status", "REFUNDED") };
                assert_eq!(order.text_at(field), status, "{commands} commands");
            }
            assert_eq!(emails_to(server, ALICE).len(), 1, "{fine}, {commands} commands");
            if !was_interrupted {
                break;
            }
        }
    }
}

#[tokio::test]
async fn friend_hears_of_a_ticket_that_was_taken_back_after_a_crash_at_any_command() {
    for commands in 1..=COMMANDS_MAX {
        let server = &Server::new();
        let order = Order::new(server).await;
        check!(order.send(0, BEN).await => success);
        let friend = order.holder(0).await;
        server.skip_feeds().await;

        server.stop_after(commands.into());
        order.take_back(0).await;
        let was_interrupted = server.was_interrupted();
        server.recover().await;

        assert_ne!(order.holder(0).await, friend);
        assert_eq!(emails_to(server, BEN).len(), 1, "{commands} commands");
        assert!(server.cluster.person(friend).await.is_err(), "the address is deleted");
        if !was_interrupted {
            break;
        }
    }
}

#[tokio::test]
async fn refund_of_one_date_is_announced_once_although_it_is_paid_after_its_email() {
    let server = &Server::new();
    server.add_user("alice").await;
    let event = server.event().await;
    let id: BookingId = server.buy(&event, "alice").await.id().parse().unwrap();
    let mut refund = BookingRefund::default();
    "ill".clone_into(&mut refund.reason);

    server.cluster.refund_booking(id, refund, CLUSTER, request_key()).await.unwrap();
    server.send_emails().await;
    let revision = server.cluster.revision().await;
    server.cluster.settle_refund(id, 0, "re_1", CLUSTER, request_key()).await.unwrap();
    server.send_emails_after(revision).await;

    assert_eq!(emails_to(server, ALICE).concat().matches("Subject: Your refund").count(), 1);
}

#[tokio::test]
async fn desk_sale_whose_reference_reads_like_a_move_is_no_move() {
    let server = &Server::new();
    let old = server.buy(&server.event().await, "alice").await;
    let event = server.event().await;
    let seats = server.seats(&event).await;
    let held =
        http!(server, "organiser" POST "/events/{event}/bookings" {"seatIds": [seats[0]]} => 201);
    let reference = format!("moved from {}", old.text_at("/bookingReference"));

    http!(server, "organiser" POST "/bookings/{held}/confirm-direct"
        {"tender": "cash", "amount": held.at("/totalAmount"), "reference": reference} => 200);

    http!(server, "organiser" GET "/bookings/{held}" => 200, json omits "movedFrom");
    let restored = server.cluster.copy().order(held.id().parse().unwrap()).await.unwrap().value;
    assert!(restored.ledger.is_no_move);
}

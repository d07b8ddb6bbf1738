//! Whole lists, which the servers offer in the background.

use std::ops::RangeInclusive;
use std::sync::atomic::Ordering;

use rowlock_client::operations::OperationFilter;
use rowlock_client::types::ShardId;
use rowlock_proto::version::ClusterVersion;
use serde_json::{Value, json};

use super::interruptions::copy_of;
use super::renewals::pay;
use crate::cluster::Cluster;
use crate::harness::{Reply, Server, cash};
use crate::support::seasons::{Season, dates, in_days, renewal_tokens, subscriber};

/// Returns the subscribers of these seats. They have no address, so that nobody writes their emails.
fn fans(seats: RangeInclusive<u32>) -> Vec<Value> {
    let fan = |seat: u32| {
        let places = subscriber("fan", &[seat])["places"].take();
        json!({"name": format!("Fan {seat}"), "places": places})
    };
    seats.map(fan).collect()
}

/// Returns rows that are refused without a command, since the plan lacks their seat.
fn strangers(count: usize) -> Vec<Value> {
    vec![
        json!({"name": "Nemo", "places": [{"section": "Nemo", "row": "A", "seatNumber": "1"}]});
        count
    ]
}

async fn send_list(season: &Season<'_>, key: &str, subscribers: &[Value]) -> Reply {
    let body = json!({"renewUntil": in_days(season.server, 10), "subscribers": subscribers});
    http!(season.server, "organiser" POST ("/seasons/{}/renewal-lists", season.id) key key with body)
}

/// Returns the operation of the season's latest list, as somebody finds it who did not send it.
async fn latest_list(season: &Season<'_>) -> Reply {
    let server = season.server;
    let lists = http!(server, "organiser" GET ("/seasons/{}/renewal-lists", season.id) => 200);
    http!(server, "organiser" GET ("/operations/{}", lists.text_at("/lists/0/operationId")) => 200)
}

async fn offer_list(season: &Season<'_>, key: &str, subscribers: &[Value]) -> Reply {
    check!(send_list(season, key, subscribers).await => 202);
    season.server.until_idle().await;
    check!(latest_list(season).await => .status == "FINISHED")
}

async fn open_operation_count(server: &Server) -> usize {
    let open = server.app.inventory.operations(ShardId(0), &OperationFilter::default()).await;
    open.unwrap().len()
}

#[tokio::test]
async fn list_of_several_batches_is_offered_once_and_its_refused_rows_name_nobody() {
    let server = &Server::new();
    let plan = "section,row,seat,last-seat,category\nBALCONY,A,1,520,Balcony\nFLOOR,B,1,2,Floor";
    let venue = http!(server, "organiser" POST "/venues"
        {"name": "Stadium", "city": "Kiel", "country": "DE", "seatList": plan} => 201);
    let season = Season::of(server, dates(server, &venue.id(), 2).await, json!({})).await;

    let mut list = fans(1..=504);
    list.push(subscriber("latecomer", &[1]));
    list.extend(strangers(1));
    check!(season.offer(&json!(list)).await => 422 "invalid", .field == "subscribers");

    check!(offer_list(&season, "k1", &list).await
        => .progress.done == 506, .outcome.kept == 504, .outcome.refused len 2,
        .outcome.refused[0].index == 504, .outcome.refused[0].code == "seat-taken",
        .outcome.refused[0].place.seatNumber == "1", .outcome.refused[1].code == "seat-unknown",
        lacks "latecomer", lacks "Nemo");
    for states in season.states().await {
        assert_eq!(states.matches('R').count(), 504);
    }
    assert_eq!(open_operation_count(server).await, 0);

    // The repeat of the request is the same list, and another request finds everybody offered.
    check!(offer_list(&season, "k1", &list).await => .outcome.kept == 504);
    let again = check!(send_list(&season, "k2", &list).await => 202);
    server.until_idle().await;
    http!(server, "organiser" GET ("/operations/{}", again.text_at("/operationId"))
        => .outcome.kept == 0, .outcome.repeated == 504);
}

#[tokio::test]
async fn longest_list_keeps_the_position_of_every_refused_row() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let mut list = strangers(24_999);
    list.push(subscriber("ann", &[1]));

    let finished = check!(offer_list(&season, "k1", &list).await => .outcome.kept == 1);
    let detailed = finished.list("/outcome/refused").iter().map(|row| &row["index"]);
    let all = detailed.chain(finished.list("/outcome/furtherRefused/seat-unknown"));
    assert!(all.map(|index| index.as_u64().unwrap()).eq(0..24_999));

    list.push(subscriber("bo", &[2]));
    check!(send_list(&season, "k2", &list).await => 422 "invalid", .field == "subscribers");
}

#[tokio::test]
async fn person_gets_all_their_subscriptions_although_the_rows_are_in_different_batches() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let list = [vec![subscriber("office", &[1])], strangers(500), vec![subscriber("office", &[2])]];

    check!(offer_list(&season, "k1", &list.concat()).await => .outcome.kept == 2);
    assert_eq!(season.states().await, ["RRAAA"; 3]);
}

#[tokio::test]
async fn corrected_row_in_a_later_batch_names_its_renewal() {
    let server = &Server::new();
    let season = Season::open(server).await;
    check!(season.offer(&json!([subscriber("ann", &[1])])).await => .kept == 1);
    let open = http!(server, "organiser" GET ("/seasons/{}/subscriptions", season.id) => 200);

    let list = [subscriber("bo", &[3]), subscriber("ann", &[2])];
    let finished = check!(offer_list(&season, "k1", &list).await => .outcome.kept == 1);
    assert_eq!(finished.at("/outcome/refused/0/bookingId"), open.at("/subscriptions/0/bookingId"));

    let list = [strangers(500), vec![subscriber("ann", &[2])]].concat();
    check!(send_list(&season, "k2", &list).await => 202);
    server.until_idle().await;
    assert_eq!(season.states().await, ["RARAA"; 3]);
}

#[tokio::test]
async fn subscriber_who_was_erased_after_the_list_was_read_gets_no_offer() {
    let server = &Server::new();
    let (old, next) = (Season::open(server).await, Season::open(server).await);
    let seats = server.seats(&old.events[0]).await;

    let mut tickets = Vec::new();
    for (seat, name) in seats.iter().zip(["Ann", "Bo"]) {
        let held = http!(server, "organiser" POST ("/seasons/{}/desk-bookings", old.id)
            {"seatIds": [seat], "buyer": {"name": name}} => 201);
        http!(server, "organiser" POST "/bookings/{held}/confirm-direct" with cash(100) => 200);
        tickets.push(held.id());
    }
    let list =
        http!(server, "organiser" GET ("/seasons/{}/subscribers", old.id) => .subscribers len 2);
    let erased = http!(server, "organiser" DELETE ("/bookings/{}/buyer", tickets[0]));
    assert!(erased.status.is_success());

    check!(offer_list(&next, "k1", list.list("/subscribers")).await
        => .outcome.kept == 1, .outcome.refused[*].index == [0]);
    assert_eq!(next.states().await, ["ARAAA"; 3]);
}

/// The list takes two parts and two batches, with one subscriber in each.
#[tokio::test]
async fn list_whose_server_stops_offers_all_or_nothing() {
    let original = &Server::new();
    let season = Season::of_dates(original, 2).await;
    let large = json!({"name": "x".repeat(300_000)});
    let list = [subscriber("ann", &[1]), large.clone(), large, subscriber("bo", &[2])];

    for commands in 0.. {
        let server = &copy_of(original);
        let season = season.on(server);
        server.skip_feeds().await;

        server.stop_after(commands);
        let reply = send_list(&season, "k1", &list).await;
        server.until_idle().await;
        let was_interrupted = server.was_interrupted();
        Box::pin(server.recover()).await;
        assert_eq!(open_operation_count(server).await, 0, "after {commands}");

        if season.states().await == ["AAAAA"; 2] {
            assert!(!reply.status.is_success(), "after {commands}");
            assert!(server.emails().is_empty(), "after {commands}");
            check!(send_list(&season, "k1", &list).await => 202);
            Box::pin(server.recover()).await;
        }

        assert_eq!(season.states().await, ["RRAAA"; 2], "after {commands}");
        assert_eq!(server.emails().len(), 2, "after {commands}");
        check!(latest_list(&season).await => .outcome.kept == 2, .outcome.repeated == 0, .outcome.refused len 2);
        if !was_interrupted {
            return;
        }
    }
}

#[tokio::test]
async fn repeat_stores_a_list_anew_that_its_first_attempt_has_left_incomplete() {
    let original = &Server::new();
    let season = Season::open(original).await;
    let list = [subscriber("ann", &[1])];

    for commands in 0.. {
        let server = &copy_of(original);
        let season = season.on(server);
        server.stop_after(commands);
        let was_accepted = send_list(&season, "k1", &list).await.status.is_success();
        server.until_idle().await;
        if was_accepted {
            return;
        }

        server.stop_after(u64::MAX);
        check!(send_list(&season, "k1", &list).await => 202);
        Box::pin(server.recover()).await;
        check!(latest_list(&season).await => .outcome.kept == 1);
        http!(server, "organiser" GET ("/seasons/{}/renewal-lists", season.id) => .lists len 1);
    }
}

#[tokio::test]
async fn list_waits_for_the_upgrade_while_batches_recognise_a_corrected_row() {
    let server = &Server::resumed(Cluster::at_version(ClusterVersion::V4), "");
    let season = Season::open(server).await;
    let (mut offered, mut corrected) = (subscriber("typo", &[1]), subscriber("ann", &[2]));
    (offered["reference"], corrected["reference"]) = (json!("K7"), json!("K7"));

    check!(send_list(&season, "k1", &fans(1..=1)).await => .code == "upgrade-not-finalized");
    http!(server, "organiser" GET ("/seasons/{}/renewal-lists", season.id) => .lists len 0);
    check!(season.offer(&json!([offered])).await => .kept == 1);
    check!(season.offer(&json!([corrected])).await => .kept == 0, .refused[0].code == "already-exists");
}

/// A stadium keeps a seat for each subscriber, so reading them for each would cost the square of their number.
#[tokio::test]
async fn emails_and_payment_of_a_renewal_do_not_read_the_kept_seats() {
    let server = &Server::new();
    let season = Season::kept(server).await;
    let kept_seats_read = || server.cluster.faults.kept_seats_read.swap(0, Ordering::SeqCst);
    kept_seats_read();

    check!(season.offer(&json!([subscriber("ann", &[1])])).await => .kept == 1);
    let token = renewal_tokens(server, "ann").await.remove(0);
    check!(pay(server, &token, 100.0).await => 200);
    server.send_emails().await;
    assert_eq!(kept_seats_read(), 0);

    // The organiser's view does list them.
    http!(server, "organiser" GET ("/events/{}/terms", season.events[0]) => 200);
    assert!(kept_seats_read() > 0);
}

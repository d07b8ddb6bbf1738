//! Callers that only read are answered by a follower that is a moment behind, but always see their own changes.

use std::time::{Duration, Instant};

use serde_json::json;

use crate::cluster::BEHIND_MS;
use crate::harness::{Reply, Server, TIMEOUT};
use crate::shop::pages::{Browser, location, sign_up};

const AGE: &str = "rowlock-age-ms";

fn is_behind(reply: &Reply) -> bool {
    reply.headers.get(AGE).is_some_and(|age| *age == BEHIND_MS.to_string())
}

async fn rename(server: &Server, event: &str, name: &str) {
    http!(server, "organiser" PATCH "/events/{event}" {"name": name} => .name == name);
}

#[tokio::test]
async fn p9_anonymous_reads_may_be_stale_but_buyers_and_organisers_read_current_state() {
    let server = Server::new();
    let event = server.event_with(&server.venue().await, json!({"name": "Before"})).await;
    let path = format!("/events/{event}");
    let seats = server.seats(&event).await;
    *server.cluster.faults.follower.lock().unwrap() = Some(server.cluster.copy());
    let behind = BEHIND_MS.to_string();
    server.until(&path, is_behind).await;

    // These changes are made through another server.
    let other = server.sibling();
    rename(&other, &event, "After").await;
    check!(other.book(&event, "bob").await => 201);
    let new = other.event().await;

    http!(server, anyone GET path => .name == "Before", header[AGE] == behind);
    http!(server, anyone GET "{path}/prices" => header[AGE] == behind);
    http!(server, "bob" GET path => .name == "After", header[AGE] == null);
    http!(server, "organiser" GET path => .name == "After", header[AGE] == null);
    // Programs rely on the list of seats: it is never stale unless they allow it.
    http!(server, anyone GET "{path}/seats" => .seats[0].status == "RESERVED", header[AGE] == null);
    http!(server, anyone GET "{path}/seats?maxAge=5" => .seats[0].status == "AVAILABLE", header[AGE] == behind);
    // A follower may not know a new event yet: the leader says if there is none.
    http!(server, anyone GET "/events/{new}" => 200);

    // A stale page offers a seat that is gone: the request is refused, and the answer shows the current state.
    let mut ann = Browser::new(&server);
    let page = http!(ann, GET path => has "Before", header[AGE] == behind);
    http!(ann, POST "{path}/hold" from page with ("seat={}", seats[0]) => 409, has ["has just gone", "After"]);
    sign_up(&mut ann, "ann", &path).await;
    http!(ann, GET path => has "After", header[AGE] == null);
}

#[tokio::test]
async fn p9_anonymous_read_sees_changes_made_through_same_server() {
    let (server, event) = Server::with_event().await;
    let path = format!("/events/{event}");
    *server.cluster.faults.follower.lock().unwrap() = Some(server.cluster.copy());
    server.until(&path, is_behind).await;
    let seen = async {
        for turn in 0.. {
            let (name, began) = (format!("Name {turn}"), Instant::now());
            rename(&server, &event, &name).await;
            let found = http!(server, anyone GET path);
            // On a slow machine the change may be older by now than what the follower has.
            if began.elapsed() < Duration::from_millis(BEHIND_MS.into()) {
                check!(found => .name == name);
                return;
            }
        }
    };
    tokio::time::timeout(TIMEOUT, seen).await.expect("a quick answer");

    // First the follower fails, then the leader too: only then is the event unavailable.
    let follower = server.cluster.faults.follower.lock().unwrap().take();
    http!(server, anyone GET path => 200);
    server.cluster.faults.down.store(true, std::sync::atomic::Ordering::SeqCst);
    http!(server, anyone GET path => 503 "unavailable");
    drop(follower);
}

#[tokio::test]
async fn stream_opens_for_event_that_follower_lacks_but_not_while_cluster_is_down() {
    let (server, venue) = Server::with_venue().await;
    *server.cluster.faults.follower.lock().unwrap() = Some(server.cluster.copy());
    let event = server.event_with(&venue, json!({"name": "New"})).await;
    http!(server, anyone GET "/events/{event}/seats/stream?max=1" => text counts {"event: state": 1});

    server.cluster.faults.down.store(true, std::sync::atomic::Ordering::SeqCst);
    http!(server, anyone GET "/events/{event}/seats/stream?max=1" => 503 "unavailable");
}

#[tokio::test]
async fn receipt_is_issued_once_while_follower_lacks_it() {
    let (server, event) = Server::with_event().await;
    let id = server.buy(&event, "alice").await.id();
    *server.cluster.faults.follower.lock().unwrap() = Some(server.cluster.copy());

    let path = format!("/bookings/{id}/receipt.pdf");
    let first = http!(server, "alice" GET path => 200);
    rename(&server, &event, "Another name").await;
    http!(server, "alice" GET path => text == first.text);
}

/// Returns the number of recorded queries of a kind, and of those among them that need a round among the replicas.
fn count_queries(server: &Server, kind: &str) -> (usize, usize) {
    let faults = &server.cluster.faults;
    let count = |calls: Vec<String>| calls.iter().filter(|it| it.as_str() == kind).count();
    (count(faults.recorded_calls()), count(faults.recorded_calls_with_a_round()))
}

#[tokio::test]
async fn first_receipt_is_read_back_without_a_round() {
    let (server, event) = Server::with_event().await;
    let id = server.buy(&event, "alice").await.id();

    server.cluster.faults.record_calls();
    http!(server, "alice" GET "/bookings/{id}/receipt.pdf" => 200);
    assert_eq!(count_queries(&server, "GetPapers"), (2, 0));
    assert_eq!(count_queries(&server, "GetPaperNumbers"), (1, 0));
}

#[tokio::test]
async fn checkout_reads_the_terms_without_a_round() {
    let (server, event, seats) = Server::with_seats().await;
    server.stop_indexer();
    let path = format!("/events/{event}");
    let mut ann = Browser::new(&server);
    let page = http!(ann, GET path);
    let booking = location(&http!(ann, POST "{path}/hold" from page with ("seat={}", seats[0])));

    server.cluster.faults.record_calls();
    http!(ann, GET booking => has "Pay $80.00");
    assert_eq!(count_queries(&server, "GetTerms"), (1, 0));
}

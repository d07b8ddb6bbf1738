//! Large bodies: who may send them, what they may contain, and their budget of memory.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use api_app::limits::body_budget::{BodyBudget, Sender};
use api_app::tokens::Role;
use axum::body::Body;
use axum::http::{Method, Request};
use futures_util::{future, stream};
use image::ImageFormat;
use rowlock_client::subject::user_id;
use serde_json::json;
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

use super::declarations::declared;
use crate::harness::{Reply, Server};
use crate::route_cases::{Audience, RouteCase, route_cases};
use crate::support::brands::{found, halves};
use crate::world::World;

/// Counts the bodies that the server has begun to read.
#[derive(Default)]
struct Reading {
    count: AtomicUsize,
    begun: Notify,
    hung_up: CancellationToken,
}

/// Announces a body of `mib` MiB, and never sends it.
async fn stall(server: &Server, path: &str, mib: usize, reading: &Arc<Reading>) -> Reply {
    let reading = Arc::clone(reading);
    let body = stream::once(async move {
        reading.count.fetch_add(1, Ordering::Relaxed);
        reading.begun.notify_one();
        reading.hung_up.cancelled().await;
        Err::<Vec<u8>, _>(std::io::Error::from(std::io::ErrorKind::UnexpectedEof))
    });
    let request = Request::post(format!("/api/v1{path}"))
        .header("authorization", format!("Bearer {}", server.token_of("organiser")))
        .header("content-type", "application/json")
        .header("content-length", mib << 20);
    server.raw(request.body(Body::from_stream(body)).unwrap()).await
}

/// Begins twenty uploads, and checks that only `expected` are read, while another organisation uploads a poster.
async fn check_share(path: &str, mib: usize, expected: usize) {
    let server = Server::new();
    let (quay, apex) = (found(&server, "Quay").await, found(&server, "Apex").await);
    let venue = server.venue_with(json!({"organisationId": quay})).await;
    let event = server.event_with(&venue, json!({"organisationId": quay})).await;
    let (path, reading) = (path.replace("EVENT", &event).replace("QUAY", &quay), Arc::default());
    let stalled = future::join_all((0..20).map(|_| stall(&server, &path, mib, &reading)));
    let poster = async |owner: &str| {
        http!(server, "organiser" POST "/pictures?organisationId={owner}" raw halves(8, 8, ImageFormat::Png) => 201);
    };
    let other = async {
        while reading.count.load(Ordering::Relaxed) < expected {
            reading.begun.notified().await;
        }
        poster(&apex).await;
        assert_eq!(reading.count.load(Ordering::Relaxed), expected, "{path}");
    };
    tokio::select! {
        _ = stalled => panic!("the unfinished uploads ended first"),
        () = other => {}
    }
    // Abandoned uploads give their share back.
    reading.hung_up.cancel();
    poster(&quay).await;
}

#[tokio::test]
async fn unfinished_imports_are_read_only_within_the_share_of_their_organisation() {
    Box::pin(check_share("/events/EVENT/bookings/import", 30, 1)).await;
    Box::pin(check_share("/venues", 30, 1)).await;
    Box::pin(check_share("/events/import", 4, 10)).await;
}

#[tokio::test]
async fn unfinished_pictures_do_not_keep_another_organisation_out() {
    Box::pin(check_share("/pictures?organisationId=QUAY", 4, 10)).await;
}

#[tokio::test(start_paused = true)]
async fn many_senders_leave_room_for_another_organiser() {
    for (sender, mib, admitted) in [(Sender::Organiser as fn(_) -> _, 30, 3), (Sender::User, 1, 40)]
    {
        let budget = Arc::new(BodyBudget::default());
        let all = (0..50).map(|user| budget.reserve(sender(user_id(&user.to_string())), mib << 20));
        let all = future::join_all(all).await;
        assert_eq!(all.iter().flatten().count(), admitted);
        budget.reserve(Sender::Organiser(user_id("olga")), 16 << 20).await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn waiting_body_is_admitted_when_an_earlier_one_ends() {
    let (budget, olga) = (Arc::new(BodyBudget::default()), Sender::Organiser(user_id("olga")));
    let first = budget.reserve(olga, 32 << 20).await.unwrap();
    let (second, ()) = future::join(budget.reserve(olga, 32 << 20), async { drop(first) }).await;
    second.unwrap();
}

/// Most clients read the response only after they have sent everything.
#[tokio::test]
async fn body_of_a_refused_request_is_drained() {
    let server = Server::new();
    for (token, status) in [(server.token_of("alice"), 403), ("expired".to_owned(), 401)] {
        let (sent, received) = tokio::sync::oneshot::channel();
        let body =
            stream::once(async { sent.send(()).map(|()| "{}").map_err(|()| "the test has ended") });
        let request =
            Request::post("/api/v1/venues").header("authorization", format!("Bearer {token}"));
        assert_eq!(server.raw(request.body(Body::from_stream(body)).unwrap()).await.status, status);
        received.await.expect("the body is read");
    }
}

/// Returns the routes that take more than the usual 64 KiB, with their limits.
fn large_routes() -> impl Iterator<Item = (RouteCase, usize)> {
    routes_with_limits().filter(|(_, limit)| *limit > 64 << 10)
}

fn routes_with_limits() -> impl Iterator<Item = (RouteCase, usize)> {
    route_cases().into_iter().map(|case| {
        let limit = declared(&format!("{} /api/v1{}", case.method, case.path)).rules.body.bytes();
        (case, limit)
    })
}

async fn send(world: &World, case: &RouteCase, caller: &str, body: Body) -> Reply {
    let request = Request::builder()
        .method(case.method.clone())
        .uri(format!("/api/v1{}", case.path_in(world)))
        .header("authorization", format!("Bearer {}", world.server.token_of(caller)))
        .header("content-type", "application/json");
    world.server.raw(request.body(body).unwrap()).await
}

/// Returns a body that states no length.
fn chunked(bytes: Vec<u8>) -> Body {
    Body::from_stream(stream::iter([std::io::Result::Ok(bytes)]))
}

/// The bodies are not UTF-8, which is noticed as soon as they are read. `scripts/system/extremes` sends valid ones.
#[tokio::test]
async fn every_route_reads_a_body_of_its_declared_limit() {
    let world = World::new().await;
    let routes = routes_with_limits().filter(|(_, limit)| *limit > 0);

    for (case, limit) in routes {
        let caller = case.audience.sample_caller();
        let small = send(&world, &case, caller, Body::from(vec![0xff_u8; 100])).await;
        for body in [Body::from(vec![0xff_u8; limit]), chunked(vec![0xff; limit])] {
            let large = send(&world, &case, caller, body).await;
            assert_eq!(large.status, small.status, "{}: {}", case.path, large.text);
        }
    }
}

#[tokio::test]
async fn stranger_is_refused_before_a_large_body_is_parsed() {
    let world = World::new().await;
    let is_open = |case: &RouteCase| matches!(case.audience, Audience::All | Audience::SignedIn);

    for (case, _) in large_routes().filter(|(case, _)| !is_open(case)) {
        for body in [Body::from(vec![b'['; 100_000]), chunked(vec![b'['; 100])] {
            let reply = send(&world, &case, "mallory", body).await;
            assert!(matches!(reply.status.as_u16(), 403 | 404), "{}: {}", case.path, reply.text);
        }
    }
}

#[tokio::test]
async fn p4_repeat_of_a_large_body_succeeds_after_its_caller_has_lost_the_right() {
    let (server, event, seats) = Server::with_seats().await;
    let path = format!("/events/{event}/block-seats");
    let block = async |role: Role, reason: &str| {
        let body =
            format!("{}{}", json!({"seatIds": [seats[0]], "reason": reason}), " ".repeat(100_000));
        server
            .call_with_text(Method::POST, &path, &server.token("olga", role), "k", Some(body))
            .await
    };

    check!(block(Role::Organiser, "camera").await => 204);
    check!(block(Role::Customer, "camera").await => 204);
    check!(block(Role::Customer, "another").await => 403);
}

#[tokio::test]
async fn body_with_more_values_than_any_valid_one_is_too_large() {
    let world = World::new().await;
    let path = format!("/seasons/{}/renewals?dryRun=true", world.season);
    let token = world.server.token_of("organiser");
    let offer = async |subscribers: usize, places: usize| {
        let places = vec![r#"{"section":"A","row":"1","seatNumber":"1"}"#; places].join(",");
        let list = vec![format!(r#"{{"places":[{places}]}}"#); subscribers].join(",");
        let body = format!(r#"{{"renewUntil":"never","subscribers":[{list}]}}"#);
        world.server.call_with_text(Method::POST, &path, &token, "", Some(body)).await
    };

    check!(offer(500, 100).await => .field == "renewUntil");
    check!(offer(40_000, 0).await => 413 "too-large");
    check!(offer(700, 100).await => 413 "too-large");
}

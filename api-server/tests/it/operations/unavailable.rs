//! Errors while the cluster is unavailable say whether the request may have been carried out.

use std::sync::atomic::Ordering;

use axum::http::Method;
use rowlock_core::RecordKey;
use rowlock_facts::attributes::Holder as _;
use rowlock_facts::attributes::names::EditLock;

use crate::harness::Server;
use crate::route_cases::route_cases;
use crate::world::World;

/// More calls than any request makes. A change of a venue's plan makes the most, since it changes each of its events.
const CALLS_MAX: u64 = 250;

fn edit_lock(object: &str) -> RecordKey {
    let (kind, id) = EditLock::of(object).stored().row().unwrap();
    RecordKey::Attributes(kind, id)
}

#[tokio::test]
async fn p4_unavailable_response_means_nothing_was_done() {
    // Payments are left out, since they go on by themselves: `saga.rs` stops them at every step.
    let changes =
        |method: &Method, path: &str| method != Method::GET && !path.ends_with("/payment");
    for case in route_cases().iter().filter(|case| changes(&case.method, case.path)) {
        let what = format!("{} {}", case.method, case.path);
        let mut ended = false;
        for calls in 0..CALLS_MAX {
            let world = World::new().await;
            let cluster = &world.server.cluster;
            let before = cluster.records().await;
            cluster.faults.calls_left.store(calls, Ordering::SeqCst);
            let (path, body) = (case.path_in(&world), case.body_in(&world));
            let who = case.audience.sample_caller();
            let reply = world.server.call(case.method.clone(), &path, who, "k", body).await;
            ended = case.ends.contains(&reply.status.as_u16());
            if ended {
                break;
            }
            check!(reply => 503);
            let known = reply.text_at("/code") != "unknown-outcome";
            if known {
                let mut changed = cluster.changed_since(&before).await;
                // The lock of an edit stays until the cluster answers again.
                let locks =
                    [&world.organisation, &world.venue, &world.event].map(|id| edit_lock(id));
                changed.retain(|key| !locks.contains(key));
                assert_eq!(changed, Vec::new(), "{what} after {calls} calls: {}", reply.text);
            }
        }
        assert!(ended, "{what} never came to its end");
    }
}

#[tokio::test]
async fn p4_outage_in_a_request_without_a_key_is_unknown_only_after_a_command() {
    let server = Server::new();
    let made = http!(server, "organiser" POST "/organisations" {"name": "Apex"} => 201);
    let path = format!("/organisations/{}", made.text_at("/id"));
    let commands_left = &server.cluster.faults.commands_left;

    // The first command locks the edit, and the second stores the operation, which another server finishes.
    for (commands, code, name) in [(0, "unavailable", "Apex"), (2, "unknown-outcome", "Zenith")] {
        commands_left.store(commands, Ordering::SeqCst);
        http!(server, "organiser" PATCH path {"name": "Zenith", "language": "de"} => 503, .code == code);

        commands_left.store(u64::MAX, Ordering::SeqCst);
        server.recover().await;
        http!(server, "organiser" GET path => 200, .name == name);
    }
}

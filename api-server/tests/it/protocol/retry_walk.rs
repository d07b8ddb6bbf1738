//! Every changing operation of the OpenAPI document is done, undone, and repeated under its key (P4).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering;

use rowlock_core::RecordKey;

use super::script::{Lines, Script, retry_cases};
use crate::crash_points::CrashPoint;
use crate::route_cases::route_cases;
use crate::world::World;

#[test]
fn every_changing_operation_has_a_retry_case_or_a_reason() {
    let mut cases = BTreeMap::from_iter(retry_cases());
    let mut missing = BTreeSet::new();
    for (path, operations) in api_routes::openapi()["paths"].as_object().unwrap() {
        for (method, operation) in operations.as_object().unwrap().iter().filter(|it| it.0 != "get")
        {
            let name = format!("{} {path}", method.to_uppercase());
            let lines = cases.remove(name.as_str()).unwrap_or_default();
            match lines.last() {
                Some(("exempt", _)) => {}
                Some(("undo" | "final", _)) => {
                    let takes_key = operation["parameters"].to_string().contains("Idempotency-Key");
                    assert!(takes_key, "{name} takes no key");
                }
                _ => _ = missing.insert(name),
            }
        }
    }
    assert!(missing.is_empty(), "add these to retry_cases.txt: {missing:?}");
    assert!(cases.is_empty(), "these are no operations: {:?}", cases.keys());
}

async fn check(
    world: &World,
    mut script: Script,
    lines: &Lines,
    timing: Timing,
) -> Result<(), String> {
    let server = &world.server;
    let (cluster, other) = (&server.cluster, server.sibling());
    script.run_lines(server, lines, "first").await?;

    let request = script.request(lines);
    let mut copy = Box::pin(request.send(&other, "k"));
    let gate = CrashPoint::new(0);
    if timing == Timing::Slow {
        *cluster.faults.before_step.lock().unwrap() = Some(gate.clone());
        tokio::select! {
            () = gate.stopped() => Box::pin(server.end_leases()).await,
            // This route sends no steps: its commands recognise their repeats themselves.
            _ = &mut copy => return Ok(()),
        }
    }

    cluster.faults.lose_outcomes.store(timing == Timing::Unfinished, Ordering::SeqCst);
    let first = script.succeed(server, &request, "k").await?;
    // The lookup of an address, and long work, go on after their response.
    server.until_idle().await;
    other.app.email_queue.until_finished().await;
    let done = cluster.records().await;

    script.run_lines(server, lines, "undo").await?;
    server.until_idle().await;
    let (undone, ledger) = (cluster.records().await, std::fs::read(server.ledger()).unwrap());
    if undone == done && lines.iter().any(|it| it.0 == "undo") {
        return Err("the undo changes nothing".to_owned());
    }

    gate.open();
    let repeat = copy.await;
    other.until_idle().await;
    let mut changed = cluster.changed_since(&undone).await;
    // An email that is sent again counts again.
    changed.retain(|key| timing != Timing::Unfinished || !matches!(key, RecordKey::Budget(..)));
    if !changed.is_empty() || std::fs::read(server.ledger()).unwrap() != ledger {
        return Err(format!("the repeat acts again: {changed:?}"));
    }
    if timing != Timing::Unfinished && repeat.status != first.status {
        return Err(format!("{} becomes {}: {}", first.status, repeat.status, repeat.text));
    }
    Ok(())
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Timing {
    /// The repeat arrives after the undo.
    Late,
    /// A copy arrives first, and its server pauses before its first command until after the undo.
    Slow,
    /// Like `Late`, but the first server never stores the outcome, as if it had died.
    Unfinished,
}

async fn walk(timing: Timing) {
    let (routes, mut wrong) = (route_cases(), Vec::new());
    for (name, lines) in retry_cases().iter().filter(|(_, lines)| lines[0].0 != "exempt") {
        // Nobody knows whether the email of an unfinished request went out, so it is sent again, with a new link.
        if timing == Timing::Unfinished && lines[0] == ("final", "it sends an email") {
            continue;
        }
        let route = routes.iter().find(|it| format!("{} {}", it.method, it.path) == *name);
        let world = World::new().await;
        let script = Script::in_world(&world, route.expect(name), lines).await;

        let checked = Box::pin(check(&world, script, lines, timing)).await;
        wrong.extend(checked.err().map(|fault| format!("{name}: {fault}")));
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[tokio::test]
async fn p4_repeat_after_an_undo_succeeds_and_changes_nothing() {
    walk(Timing::Late).await;
}

#[tokio::test]
async fn p4_copy_at_a_paused_server_succeeds_and_changes_nothing() {
    walk(Timing::Slow).await;
}

#[tokio::test]
async fn p4_repeat_of_a_request_without_a_stored_outcome_changes_nothing() {
    walk(Timing::Unfinished).await;
}

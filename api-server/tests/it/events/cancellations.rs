//! Cancelling with a grace period.

use rowlock_client::audit::{AuditHead, Chain};
use rowlock_client::types::{Change, ChangeDetail, ChangeKind, EventId, ShardId};
use rowlock_client::{messages, subject};
use serde_json::json;

use crate::harness::{Reply, Server};
use crate::support::cancellations::Sale;

const MINUTE: &str = r#"{"graceSeconds": 60}"#;

fn webhook_types(changes: &[Change]) -> Vec<&'static str> {
    changes.iter().filter_map(messages::of_sale).map(|message| message.kind).collect()
}

#[tokio::test]
async fn cancellation_taken_back_leaves_event_and_bookings_as_they_were() {
    let sale = Sale::on(Server::new()).await;
    let (server, before) = (&sale.server, sale.seen_by("organiser").await);
    assert_eq!(before["maxGraceSeconds"], 86_400);
    let revision = server.cluster.revision().await;
    let cancelled = check!(sale.send("cancel", "", MINUTE).await => .status == "PAUSED");
    assert!(cancelled.at("/pendingCancellation/timeRemaining").as_u64().unwrap() <= 60);
    assert!(sale.seen_by("organiser").await["pendingCancellation"].is_object());
    for buyer in ["", "alice"] {
        let seen = check!(sale.seen_by(buyer).await => .status == "PAUSED");
        assert!(!seen.to_string().to_lowercase().contains("cancel"), "{seen}");
    }
    sale.until_index_shows("PAUSED").await;
    let best = json!({"eventId": sale.event, "bestAvailable": {"quantity": 1}});
    http!(server, "bob" POST "/bookings" with best => 409 "sale-paused");
    check!(sale.send("resume", "", "").await => 409 "event-state-conflict");

    server.cluster.advance(59_000);
    check!(sale.send("uncancel", "", "").await => json == before);
    server.cluster.advance(120_000);
    sale.until_index_shows("ON_SALE").await;
    assert_eq!(sale.booking_status().await, "CONFIRMED");
    assert_eq!(sale.cancellation_emails().await, 0);
    let changes = server.cluster.changes(revision).await;
    assert_eq!(webhook_types(&changes), ["event.paused", "event.resumed"]);
    let details: Vec<_> = changes.iter().filter_map(Change::detail).collect();
    assert!(matches!(
        details[..],
        [ChangeDetail::CancellationScheduled { .. }, ChangeDetail::CancellationRevoked { .. }]
    ));
    http!(server, "bob" POST "/bookings" with best => 201);
}

#[tokio::test]
async fn p6_event_is_cancelled_at_the_deadline_after_a_restart() {
    let mut sale = Sale::on(Server::new()).await;
    check!(sale.send("cancel", "", MINUTE).await => 200);
    let revision = sale.server.cluster.revision().await;
    let ledger = std::fs::read_to_string(sale.server.ledger()).unwrap();
    sale.server = Server::resumed(sale.server.cluster.copy(), &ledger);
    sale.server.cluster.advance(60_000);
    assert_eq!(sale.seen_by("organiser").await["status"], "CANCELLED");
    check!(sale.send("uncancel", "", "").await => 409 "cancellation-final");
    assert_eq!(sale.booking_status().await, "REFUNDED");
    assert_eq!(sale.cancellation_emails().await, 1);
    let changes = sale.server.cluster.changes(revision).await;
    assert_eq!(webhook_types(&changes), ["event.cancelled", "booking.refunded"]);
    let cancellation = changes.iter().find(|change| change.command == "cancel-event").unwrap();
    assert_eq!(cancellation.principal, Some(subject::user_id("organiser")));
}

/// A released auditor gives up at any change that it reads as `Other`, whichever event it is about.
#[tokio::test]
async fn audit_chain_of_grace_periods_verifies_with_released_kinds_of_change() {
    let sale = Sale::on(Server::new()).await;
    for (action, body) in [("cancel", MINUTE), ("uncancel", ""), ("cancel", MINUTE)] {
        check!(sale.send(action, "", body).await => 200);
    }
    let (cluster, event): (_, EventId) = (&sale.server.cluster, sale.event.parse().unwrap());
    cluster.advance(60_000);
    let (head, event_no) = cluster.audit_head(event).await.unwrap().value;
    let mut chain = Chain::from(event, event_no, AuditHead::default());
    let mut watch = cluster.watch(ShardId(0), 0).with_encoded();
    while chain.head().revision < head.revision {
        let batch = watch.next().await.unwrap();
        for change in batch.changes.iter().filter(|change| change.revision <= head.revision) {
            assert_ne!(change.kind, ChangeKind::Other);
            chain.take(change).unwrap();
        }
    }
    assert_eq!(chain.head(), head);
    assert!(head.changes >= 10, "the chain ends before the cancellation: {head:?}");
}

#[tokio::test]
async fn p4_repeated_requests_neither_move_the_deadline_nor_undo_later_ones() {
    let sale = Sale::on(Server::new()).await;
    let deadline = |reply: Reply| reply.at("/pendingCancellation/cancelsAt").clone();
    let first = deadline(sale.send("cancel", "a", MINUTE).await);
    sale.server.cluster.advance(10_000);
    assert_eq!(deadline(sale.send("cancel", "a", MINUTE).await), first);
    assert_eq!(deadline(sale.send("cancel", "", MINUTE).await), first);
    check!(sale.send("cancel", "a", "").await => 422 "idempotency-key-reused");
    check!(sale.send("cancel", "", r#"{"graceSeconds": 90}"#).await => 409 "cancellation-pending", .cancelsAt == first);

    check!(sale.send("uncancel", "b", "").await => .status == "ON_SALE");
    check!(sale.send("cancel", "a", MINUTE).await => .status == "ON_SALE");
    check!(sale.send("cancel", "c", MINUTE).await => .status == "PAUSED");
    check!(sale.send("uncancel", "b", "").await => .status == "PAUSED");
}

#[tokio::test]
async fn request_without_a_grace_period_cancels_at_once() {
    for body in ["", "{}", "null", r#"{"graceSeconds": null}"#, r#"{"graceSeconds": 0}"#] {
        let sale = Sale::on(Server::new()).await;
        check!(sale.send("cancel", "", MINUTE).await => 200);
        check!(sale.send("cancel", "", body).await => .status == "CANCELLED", json omits "pendingCancellation");
        assert_eq!(sale.booking_status().await, "REFUNDED");
    }
}

#[tokio::test]
async fn restore_leaves_a_day_to_take_the_cancellation_back() {
    let mut sale = Sale::on(Server::new()).await;
    check!(sale.send("cancel", "", MINUTE).await => 200);
    let ledger = std::fs::read_to_string(sale.server.ledger()).unwrap();
    sale.server = Server::resumed(sale.server.cluster.restored().await, &ledger);
    // The first request starts the restored node.
    assert_eq!(sale.seen_by("organiser").await["status"], "PAUSED");
    sale.server.cluster.advance(23 * 60 * 60 * 1_000);
    assert_eq!(sale.seen_by("organiser").await["status"], "PAUSED");
    check!(sale.send("uncancel", "", "").await => .status == "ON_SALE");
    assert_eq!(sale.booking_status().await, "CONFIRMED");
}

#[tokio::test]
async fn mistaken_request_for_a_grace_period_is_refused_and_cancels_nothing() {
    let sale = Sale::on(Server::new()).await;
    for (body, status) in [
        (r#"{"graceSeconds": 86401}"#, 422),
        (r#"{"graceSeconds": -1}"#, 400),
        (r#"{"graceSeconds": 0.5}"#, 400),
        (r#"{"graceSeconds": "soon"}"#, 400),
        (r#"{"graceSeconds": 60"#, 400),
        (r#"[{"graceSeconds": 60}]"#, 400),
        (r#"{"options": [{"graceSeconds": 60}]}"#, 400),
        (r#"{"grace_seconds": 60}"#, 400),
        (r#"{"gracePeriod": "PT1M"}"#, 400),
        (r#"{"graseSeconds": 60}"#, 400),
        (r#"{"delay": 60}"#, 400),
        (r#"{"graceSeconds": 60, "graceSeconds": 0}"#, 400),
        (r#"{} {"graceSeconds": 60}"#, 400),
        (r#""{\"graceSeconds\": 60}""#, 400),
        ("'{graceSeconds: 60}'", 400),
        ("@body.json", 400),
        ("60", 400),
    ] {
        check!(sale.send("cancel", "", body).await => status status);
    }
    for action in ["cancel?graceSeconds=60", "cancel?delay=60"] {
        check!(sale.send(action, "", "").await => 400 "malformed", .detail has "in the JSON body");
    }
    check!(sale.send("cancel", "", r#"{"reason": "storm"}"#).await
        => 400 "malformed", .field == "reason", .detail has "known fields: graceSeconds");
    assert_eq!(sale.seen_by("organiser").await["status"], "ON_SALE");
}

#[tokio::test]
async fn grace_period_from_a_shell_or_an_editor_is_granted_or_refused_with_the_cause() {
    let sale = Sale::on(Server::new()).await;
    let (server, path) = (&sale.server, format!("/events/{}/cancel", sale.event));

    // `curl -d` declares a form, whatever it sends.
    for body in [MINUTE, "graceSeconds=60"] {
        http!(server, "organiser" POST path ["content-type": "application/x-www-form-urlencoded"] raw body
            => 415 "unsupported-media-type", .detail has "application/json");
    }
    http!(server, "organiser" POST path raw MINUTE => 415 "unsupported-media-type");

    // Windows PowerShell writes files in UTF-16.
    let marked = format!("\u{feff}{MINUTE}\r\n");
    let utf16: Vec<u8> = marked.encode_utf16().flat_map(u16::to_le_bytes).collect();
    http!(server, "organiser" POST path ["content-type": "application/json"] raw utf16
        => 400 "malformed", .detail has "not UTF-8");
    assert_eq!(sale.seen_by("organiser").await["status"], "ON_SALE");

    check!(sale.send("cancel", "", &marked).await => .status == "PAUSED");
}

//! Compares the verdicts of the door page without a network with the server's.
//!
//! Each case has a fresh door list, something that a visitor shows, and the server's answer to it. `verdicts.mjs`
//! runs the page's scripts on them.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

use api_testing::order_model::{DoorCase, Theatre};
use rowlock_proto::version::ClusterVersion;
use rowlock_testing::slices;
use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::harness::Server;
use crate::support::multi_day_events::Festival;
use crate::support::order_model::InProcess;
use crate::support::seasons::{Season, Subscriber};

/// Together, these histories have every change and every answer that the test asks for.
const SEEDS: [u64; 3] = [0, 1, 7];
/// Each takes seconds, and a test is ended after ten minutes.
const HISTORIES_LONG: u64 = 30;

/// Returns the beginnings of the page's verdicts that agree with the server's answer.
fn agreeing_verdicts(case: &DoorCase) -> &'static [&'static str] {
    const OLD_CODE: &str = "refused: This is an old code";
    let reason = if case.card_reason.is_empty() { &case.refusal } else { &case.card_reason };
    match reason.as_str() {
        "REPLACED" => &["refused: This season card was replaced"],
        "ENDED" => &["refused: This season card no longer works"],
        "TRANSFERRED" => &["refused: This season card's ticket for this date went to somebody"],
        "REFUNDED" => &["refused: This season card's ticket for this date was refunded"],
        "MOVED" => &["refused: This season card's ticket was moved"],
        "EXCHANGED" => &["refused: This season card's seat was exchanged"],
        "CHARGEBACK" => &["refused: The bank took back the payment for this season card"],
        "" => &["welcome"],
        // For an old code of a used ticket, both reasons are true.
        "ticket-redeemed" => &["again", OLD_CODE],
        "ticket-replaced" => &[OLD_CODE],
        "ticket-void" => &["refused: This ticket is no longer valid"],
        "ticket-not-found" => {
            &["refused: This isn't one of our tickets", "refused: This season card is not on this"]
        }
        "order-under-review" => &["refused: This order is under review"],
        "ticket-not-today" => {
            &["refused: This ticket is valid from", "refused: This ticket was for another day"]
        }
        other => panic!("the server answered {other}"),
    }
}

async fn check_page_agrees(server: &Server, cases: &[DoorCase]) {
    let keys = http!(server, anyone GET root "/.well-known/ticket-keys.json" => 200).json;
    let input = |case: &DoorCase| json!({"eventId": case.event, "list": case.list, "now": case.now_ms, "shown": case.shown});
    let inputs: Vec<Value> = cases.iter().map(input).collect();
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("cases.json");
    std::fs::write(&file, json!({"keys": keys, "cases": inputs}).to_string()).unwrap();

    let mut node = Command::new(Path::new(env!("CARGO_MANIFEST_DIR")).join("../.ci/tool"));
    node.args(["node", "tests/system/door_page/verdicts.mjs", "shop/web"])
        .arg(dir.path())
        .arg(file);
    let verdicts = rowlock_testing::run(&mut node).exits(0).json();

    for (index, case) in cases.iter().enumerate() {
        let verdict = verdicts[index].as_str().unwrap();
        let agrees = agreeing_verdicts(case).iter().any(|start| verdict.starts_with(start));
        assert!(
            agrees,
            "the page says {verdict:?}, and the server {:?}: {}",
            case.refusal,
            input(case)
        );
    }
}

#[tokio::test]
async fn p7_offline_door_agrees_with_the_server_after_each_step_of_an_order() {
    let seeds = slices::with_usual(0..HISTORIES_LONG, &SEEDS);
    let servers = InProcess::new(None);
    let theatre = Theatre::open(&servers, "example.com").await.unwrap();

    let mut covered = BTreeSet::new();
    for seed in seeds {
        let report = theatre.run(seed, false).await;
        assert_eq!(report.stop, None, "seed {seed}");

        let routes = report.accepted.iter().copied();
        let refusals = report.door_cases.iter().map(|case| case.refusal.as_str());
        let seen: BTreeSet<String> = routes.chain(refusals).map(str::to_owned).collect();
        eprintln!("seed {seed}, {} cases: {seen:?}", report.door_cases.len());
        covered.extend(seen);

        check_page_agrees(&servers.server, &report.door_cases).await;
    }

    for wanted in [
        "POST /bookings/{}/refund",
        "POST /bookings/{}/exchange",
        "POST /bookings/{}/move",
        "ticket-void",
        "ticket-replaced",
        "order-under-review",
    ] {
        assert!(
            covered.contains(wanted),
            "no history has {wanted}: choose SEEDS from a run with SLICE=1/1"
        );
    }
}

#[tokio::test]
async fn p7_offline_door_agrees_with_the_server_on_each_day_of_a_festival() {
    let festival = Festival::new().await;
    let Festival { server, event, .. } = &festival;
    let mut codes = Vec::new();
    for ticket_type in ["Friday", "Saturday", "Weekend pass"] {
        let paid = server.pay(&festival.hold("anna", 1, ticket_type).await, "anna").await;
        codes.push(paid.text_at("/tickets/0/code").to_owned());
    }

    let list = http!(server, "door" GET "/events/{event}/door-list" => 200);
    let mut cases = Vec::new();
    for next_day in list.texts("/tickets/2/days/*/until") {
        // Each visitor tries twice.
        for code in codes.iter().chain(&codes) {
            let list = http!(server, "door" GET "/events/{event}/door-list" => 200).json;
            let answer =
                http!(server, "door" POST "/tickets/redeem" {"code": code, "door": "North"});
            let (shown, now_ms) = (json!({"code": code}), server.cluster.clock_ms());
            cases.push(DoorCase::new(event, list, now_ms, shown, &answer));
        }

        let next_day_ms =
            next_day.parse::<jiff::Timestamp>().unwrap().as_millisecond().unsigned_abs();
        server.cluster.advance(next_day_ms.saturating_sub(server.cluster.clock_ms()));
    }

    assert_eq!(cases.len(), 12);
    check_page_agrees(server, &cases).await;
}

#[tokio::test]
async fn offline_door_names_the_chargeback_of_a_season_card() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let alice = Subscriber::new(&season, &[0]).await;
    let (card, event) = (alice.card().await, &season.events[1]);
    http!(server, "organiser" POST ("/bookings/{}/chargebacks", alice.booking(0))
        {"reference": "case", "amount": 100, "reason": "fraud", "voidTickets": true} => 200);

    let list = http!(server, "organiser" GET "/events/{event}/door-list").json;
    let answer = alice.scan_at(&card, event).await;
    let case =
        DoorCase::new(event, list, server.cluster.clock_ms(), json!({"code": card}), &answer);

    assert_eq!(case.card_reason, "CHARGEBACK");
    check_page_agrees(server, &[case]).await;
}

#[tokio::test]
async fn p7_offline_door_agrees_with_the_server_on_season_cards() {
    let mut reasons = BTreeSet::new();
    // Stored cards that ended under version 3 have reasons of their own.
    for version in [ClusterVersion::V3, ClusterVersion::NEWEST] {
        let server = &Server::of_cluster(&Cluster::at_version(version), |_| {});
        let season = Season::of_dates(server, 5).await;
        let alice = Subscriber::new(&season, &[0]).await;
        let mut cards = vec![alice.card().await];
        let other = server.event().await;
        alice.exchange(0, 2).await;
        alice.send(1).await;

        if version < ClusterVersion::MINIMUM {
            server.cluster.renew_first_code(alice.booking(4)).await;
            server.cluster.finalize().await;
        }
        alice.refund(2).await;
        alice.move_to(3, &other, 0).await;

        let mut cases = Vec::new();
        for is_lost in [false, true] {
            if is_lost {
                cards.extend(alice.report_loss(4).await);
            }
            for event in season.events.iter().chain([&other]) {
                for card in &cards {
                    let list = http!(server, "organiser" GET "/events/{event}/door-list").json;
                    let answer = alice.scan_at(card, event).await;
                    let (shown, now_ms) = (json!({"code": card}), server.cluster.clock_ms());
                    cases.push(DoorCase::new(event, list, now_ms, shown, &answer));
                }
            }
        }

        reasons.extend(cases.iter().map(|case| case.card_reason.clone()));
        check_page_agrees(server, &cases).await;
    }

    let all = ["", "ENDED", "EXCHANGED", "MOVED", "REFUNDED", "REPLACED", "TRANSFERRED"];
    assert_eq!(Vec::from_iter(reasons), all);
}

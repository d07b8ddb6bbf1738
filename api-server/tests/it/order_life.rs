//! Runs the histories of `api_testing::order_model` on a server in this process.
//!
//! `HISTORIES` sets the number of histories, and `FIRST_SEED` the first seed. A failure prints its seed and requests.

use std::collections::BTreeMap;
use std::time::Duration;

use api_testing::order_model::{Stop, Theatre};
use tokio::time::Instant;

use crate::support::order_model::{Doctored, Faults, InProcess};

const HISTORIES: u64 = 24;
/// A server is reused, since it costs more than a history. It is replaced before its reports get slow.
const HISTORIES_PER_SERVER: usize = 25;
const FAILURES_MAX: usize = 20;

/// Operations that concern only people who have no order yet, and the checkout, whose single steps are drawn.
const NOT_DRAWN: [&str; 5] = [
    "/events/{}/queue",
    "/events/{}/read-guests",
    "/events/{}/waitlist",
    "/bookings/{}/checkout",
    "/bookings/{}/subscription",
];

fn variable(name: &str, default: u64) -> u64 {
    std::env::var(name).map_or(default, |text| text.parse().expect(name))
}

async fn run(count: u64, issues_receipts_late: bool) {
    let first = variable("FIRST_SEED", 0);
    let mut seeds = first..first + count;
    let mut failed = Vec::new();
    let mut accepted = BTreeMap::<&str, u64>::new();
    while !seeds.is_empty() && failed.len() < FAILURES_MAX {
        let servers = InProcess::new(None);
        let theatre = Theatre::open(&servers, "example.com").await.unwrap();
        for seed in seeds.by_ref().take(HISTORIES_PER_SERVER) {
            let report = theatre.run(seed, !issues_receipts_late).await;
            report.accepted.iter().for_each(|route| *accepted.entry(route).or_default() += 1);
            if let Some(stop) = report.stop {
                let log = report.log.join("\n  ");
                eprintln!("{stop:?}\nReplay with FIRST_SEED={seed} HISTORIES=1:\n  {log}\n");
                failed.push(seed);
                break;
            }
        }
    }
    eprintln!("{count} histories; accepted requests: {accepted:?}");
    assert!(failed.is_empty(), "failed seeds: {failed:?}");
}

#[tokio::test]
async fn p4_all_views_of_an_order_agree_after_each_step() {
    run(variable("HISTORIES", HISTORIES), false).await;
}

/// A receipt is written when it is first requested, from what the order says then.
#[tokio::test]
async fn receipts_that_are_first_requested_at_the_end_agree_too() {
    run(variable("HISTORIES", HISTORIES / 4), true).await;
}

/// The times are from a run of real faults, in which API servers were killed faster than their leases expired.
#[tokio::test(start_paused = true)]
async fn model_counts_the_time_for_a_refund_from_the_last_fault() {
    for (resumed_after_s, is_in_time) in [(40, true), (130, false)] {
        let end = Instant::now() + Duration::from_secs(114);
        let refunds_resume = end + Duration::from_secs(resumed_after_s);
        let mut servers = InProcess::new(None);
        servers.faults = Some(Faults { end, lag_max: Duration::from_secs(120), refunds_resume });
        let theatre = Theatre::open(&servers, "example.com").await.unwrap();

        // The clock advances only in a history that waits for a refund.
        let mut stop = None;
        for seed in (0..HISTORIES).take_while(|_| Instant::now() < end) {
            stop = stop.or(theatre.run(seed, false).await.stop);
        }

        assert!(Instant::now() >= end, "no history waited for a refund");
        assert_eq!(stop.is_none(), is_in_time, "{stop:?}");
    }
}

#[tokio::test]
async fn model_under_faults_rejects_doctored_servers() {
    'cases: for (doctored, words) in [
        (Doctored::KeysIgnored, "repeat"),
        (Doctored::EmailsLost, "did not get the new code"),
        (Doctored::EmailsToStranger, "an email to a stranger"),
        (Doctored::RefundsUnpaid, "the provider's ledger"),
    ] {
        let servers = InProcess::new(Some(doctored));
        let theatre = Theatre::open(&servers, "example.com").await.unwrap();
        for seed in 0..HISTORIES {
            if matches!(theatre.run(seed, false).await.stop, Some(Stop::Failed(it)) if it.contains(words))
            {
                continue 'cases;
            }
        }
        panic!("no history noticed {doctored:?}");
    }
}

#[test]
fn every_operation_on_an_order_or_its_event_is_drawn() {
    let sources = [
        include_str!("../../testing/src/order_model/start.rs"),
        include_str!("../../testing/src/order_model/steps.rs"),
    ]
    .concat();
    let document = serde_json::to_value(api_routes::openapi()).unwrap();
    let mut missing = Vec::new();
    for (path, operations) in document["paths"].as_object().unwrap() {
        let parts = path.trim_start_matches("/api/v1").split('/');
        let path =
            Vec::from_iter(parts.map(|it| if it.starts_with('{') { "{}" } else { it })).join("/");
        let is_below = |roots: &[&str]| roots.iter().any(|root| path.starts_with(root));
        if is_below(&["/bookings", "/tickets", "/events/{}"]) && !is_below(&NOT_DRAWN) {
            let methods = ["post", "put", "patch", "delete"].into_iter();
            let routes = methods.filter(|it| operations.get(it).is_some());
            missing.extend(routes.map(|it| format!("\"{} {path}\"", it.to_uppercase())));
        }
    }
    missing.retain(|route| !sources.contains(route));
    assert!(missing.is_empty(), "add steps for {}", missing.join(", "));
}

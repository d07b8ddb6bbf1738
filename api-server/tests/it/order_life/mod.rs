//! Seeded histories of one order over HTTP, compared with a model after each step.
//!
//! ```text
//! start.rs    a run of two dates, and a guest's, account's, shop's, desk or imported order
//! steps.rs    draws an operation, predicts whether it is accepted, and applies it to model.rs
//! tickets.rs  compares the API, the order page, the emails just sent, the door list and the door's answer
//! money.rs    compares the API, receipts with tax, both reports and the provider's ledger
//! ```
//!
//! `HISTORIES` sets the number of histories, and `FIRST_SEED` the first seed. A failure prints its seed and requests.

mod history;
mod model;
mod money;
mod start;
mod steps;
mod tickets;

use std::collections::BTreeMap;
use std::panic::AssertUnwindSafe;

use futures_util::FutureExt as _;

use self::history::{History, Theatre};

const HISTORIES: u64 = 24;
const STEPS: usize = 12;
/// A server is reused, since it costs more than a history. It is replaced before its reports get slow.
const HISTORIES_PER_SERVER: u64 = 25;
const FAILURES_MAX: usize = 20;

/// Operations that concern only people who have no order yet.
const NOT_DRAWN: [&str; 2] = ["/events/{}/queue", "/events/{}/waitlist"];

fn variable(name: &str, default: u64) -> u64 {
    std::env::var(name).map_or(default, |text| text.parse().expect(name))
}

async fn check(history: &mut History<'_>, with_receipts: bool) {
    Box::pin(history.check_tickets()).await;
    Box::pin(history.check_money(with_receipts)).await;
}

async fn run(count: u64, issues_receipts_late: bool) {
    let first = variable("FIRST_SEED", 0);
    let mut theatre = Theatre::open().await;
    let mut failed = Vec::new();
    let mut accepted = BTreeMap::<&str, u64>::new();
    for seed in first..first + count {
        let mut history = History::new(&theatre, seed).await;
        let life = Box::pin(async {
            Box::pin(history.start()).await;
            for _ in 0..STEPS {
                check(&mut history, !issues_receipts_late).await;
                Box::pin(history.step()).await;
            }
            check(&mut history, true).await;
            history.finish().await;
        });
        let has_failed = AssertUnwindSafe(life).catch_unwind().await.is_err();
        history.accepted.iter().for_each(|it| *accepted.entry(it.route).or_default() += 1);
        if has_failed {
            eprintln!(
                "Replay with FIRST_SEED={seed} HISTORIES=1:\n  {}\n",
                history.log.join("\n  ")
            );
            failed.push(seed);
            assert!(failed.len() < FAILURES_MAX, "failed seeds: {failed:?}");
        }
        if has_failed || (seed + 1 - first).is_multiple_of(HISTORIES_PER_SERVER) {
            theatre = Theatre::open().await;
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

#[test]
fn every_operation_on_an_order_or_its_event_is_drawn() {
    let sources = [include_str!("start.rs"), include_str!("steps.rs")].concat();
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

//! The workloads over HTTP find an injected bug, and report what the order model found.

use std::sync::Arc;
use std::time::Duration;

use api_app::tokens::Tokens;
use api_testing::injected_bugs::{Bug, serve};
use api_testing::stripe_double::Psp;
use ed25519_dalek::SigningKey;
use rowlock_jepsen_base::history::faults::{FaultLog, Kind};
use rowlock_jepsen_base::history::recorder::Clock;
use rowlock_jepsen_checker::cases::Cases;
use rowlock_jepsen_checker::orders::{self, Ask, Ended, Response};
use rowlock_jepsen_checker::record::{Call, End};
use rowlock_jepsen_checker::{Violation, tickets};
use rowlock_jepsen_workload::driver::WorkloadEnv;
use rowlock_jepsen_workload::tickets::run_in_sequence;
use rowlock_jepsen_workload::web::Web;
use rowlock_testkit::TestCluster;
use rowlock_testkit::node::CLUSTER_ID;

use crate::delivery_histories::fault_log;

async fn tickets_with(bug: Option<Bug>) -> Vec<Violation> {
    let (node, psp) = (TestCluster::start().await, Psp::start().await.unwrap());
    let key = SigningKey::from_bytes(&[1; 32]);
    let server =
        serve(rowlock_api_server::router, bug, (node.client(), CLUSTER_ID), &psp, &key).await;
    let web = Arc::new(Web::new(Tokens::new(&key), vec![server]).unwrap());
    let env = WorkloadEnv {
        clients: vec![node.client()],
        seed: 1,
        clock: Clock::start(),
        until: Duration::from_secs(120),
        history: None,
        web: None,
    };
    let lines = Box::pin(run_in_sequence(&env, &web)).await.unwrap();
    assert!(env.clock.elapsed() < env.until, "a request got no definite answer");
    let dir = tempfile::tempdir().unwrap();
    tickets::check(&lines, &dir.path().join("history.jsonl"), tickets::SEARCH_MAX)
}

#[tokio::test]
async fn p4_injected_transfer_that_ignores_its_key_is_caught() {
    assert_eq!(tickets_with(None).await, []);
    let found = tickets_with(Some(Bug::TransferIgnoresKey)).await;
    let [Violation { check: tickets::CHECK, undecided: false, what, .. }] = &found[..] else {
        panic!("{found:?}")
    };
    // The ticket was given back to this user, and the late repeat took it again.
    assert!(what.contains("ReadTicket") && what.contains("ticket-not-found"), "{what}");
}

#[test]
fn order_histories_that_differ_or_decide_too_little_are_rejected() {
    let failed_checks = |histories: Vec<Ended>| {
        let call = |ended| Call::new("history 1", Ask::History, End::Done(Response::Ended(ended)));
        let mut cases = Cases::default();
        let found = orders::check(
            &Vec::from_iter(histories.into_iter().map(call)),
            &FaultLog::default(),
            &mut cases,
        );
        Vec::from_iter(found.into_iter().chain(cases.over_limit()).map(|it| it.check))
    };
    let right = Ended { checked: 3, ..Ended::default() };
    let wrong = Ended { failed: Some("the door list".to_owned()), ..right.clone() };
    let open =
        Ended { undecided: Some("no score".to_owned()), provider_fails: true, ..right.clone() };
    assert!(failed_checks(vec![right.clone(), open.clone()]).is_empty());
    assert_eq!(failed_checks(vec![right, wrong]), ["orders"]);
    assert_eq!(failed_checks(vec![open; 3]), ["coverage"]);
    assert_eq!(failed_checks(Vec::new()), ["coverage"]);
}

#[test]
fn lost_risk_score_is_rejected_unless_a_fault_explains_it() {
    let passes = |ended: &Ended, faults: &[(Kind, u64)]| {
        let (line, key) = ("POST /api/v1/bookings/b/payment".to_owned(), String::new());
        let calls = [
            Call::new("h", Ask::Request { server: 0, line, key }, End::Done(Response::Nothing)),
            Call::new("h", Ask::History, End::Done(Response::Ended(ended.clone()))),
        ];
        let calls = calls.map(|it| Call { start_ns: 60_000_000_000, end_ns: 61_000_000_000, ..it });
        orders::check(&calls, &fault_log(faults), &mut Cases::default()).is_empty()
    };
    let score = Ended { checked: 1, undecided: Some("lost".to_owned()), ..Ended::default() };
    assert!(passes(&score, &[(Kind::KillAll, 60)]));
    assert!(!passes(&score, &[(Kind::KillAll, 30), (Kind::KillApi, 30), (Kind::Backup, 60)]));
    assert!(passes(&Ended { provider_fails: true, ..score }, &[]));
}

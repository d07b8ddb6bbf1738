//! Runs the histories of `api_testing::order_model` on a server in this process.
//!
//! `HISTORIES` sets the number of histories, and `FIRST_SEED` the first seed. A failure prints its seed and requests.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use api_app::money::payment::reconcile::reconcile_booking;
use api_app::notify::{Notifier, Transport};
use api_app::tokens::Role;
use api_base::email::{Email, Failure, Mailer};
use api_testing::order_model::{Servers, Stop, Theatre};
use axum::body::{Body, Bytes};
use axum::http::{Request, Response};
use futures_util::future::{BoxFuture, LocalBoxFuture};
use rowlock_client::consume::Handle as _;
use rowlock_client::types::{BookingId, ShardId, UserId};
use serde_json::Value;

use crate::harness::Server;

const HISTORIES: u64 = 24;
/// A server is reused, since it costs more than a history. It is replaced before its reports get slow.
const HISTORIES_PER_SERVER: usize = 25;
const FAILURES_MAX: usize = 20;

/// Operations that concern only people who have no order yet.
const NOT_DRAWN: [&str; 2] = ["/events/{}/queue", "/events/{}/waitlist"];

fn variable(name: &str, default: u64) -> u64 {
    std::env::var(name).map_or(default, |text| text.parse().expect(name))
}

#[derive(Debug, Default)]
struct Inbox(Mutex<Vec<Email>>);

impl Mailer for Inbox {
    fn send(&self, email: Email) -> BoxFuture<'_, Result<(), Failure>> {
        self.0.lock().unwrap().push(email);
        Box::pin(async { Ok(()) })
    }
}

/// A wrong behaviour that the model must notice.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Doctored {
    KeysIgnored,
    EmailsLost,
    EmailsToStranger,
    RefundsUnpaid,
}

struct InProcess {
    server: Server,
    inbox: Arc<Inbox>,
    email_permits: u32,
    emailed_revision: Cell<u64>,
    /// If set, the model is also told that there are faults, since it then demands the least.
    doctored: Option<Doctored>,
}

impl InProcess {
    fn new(doctored: Option<Doctored>) -> Self {
        let inbox = Arc::new(Inbox::default());
        let server = Server::with(|it| it.mailer = Arc::<Inbox>::clone(&inbox)).without_search();
        let email_permits = server.app.email_permits.available_permits().try_into().unwrap();
        Self { server, inbox, email_permits, emailed_revision: Cell::new(0), doctored }
    }
}

impl Servers for InProcess {
    fn token(&self, subject: &str, role: Role) -> String {
        self.server.token(subject, role)
    }

    fn register(&self, user: UserId, email: String) -> LocalBoxFuture<'_, ()> {
        Box::pin(async move { _ = self.server.add_account(user, email).await })
    }

    fn exchange(&self, mut request: Request<Bytes>) -> LocalBoxFuture<'_, Response<Bytes>> {
        if self.doctored == Some(Doctored::KeysIgnored) {
            let key = format!("{:032x}", rand::random::<u128>());
            request.headers_mut().insert("idempotency-key", key.parse().unwrap());
        }
        Box::pin(async move {
            let reply = self.server.raw(request.map(Body::from)).await;
            let mut response = Response::new(reply.text.into());
            *response.status_mut() = reply.status;
            *response.headers_mut() = reply.headers;
            response
        })
    }

    fn reconcile<'a>(&'a self, orders: &'a [BookingId]) -> LocalBoxFuture<'a, ()> {
        Box::pin(async move {
            for &id in orders {
                let paying =
                    reconcile_booking(&self.server.app, id, |_| panic!("a payment is open"));
                assert!(Box::pin(paying).await);
            }
        })
    }

    fn take_emails(&self) -> LocalBoxFuture<'_, Vec<Email>> {
        let Self { server, inbox, email_permits, emailed_revision, doctored } = self;
        Box::pin(async move {
            let changes = server.cluster.changes(emailed_revision.get()).await;
            emailed_revision.set(changes.last().map_or(emailed_revision.get(), |it| it.revision));
            let mut notifier = Notifier::new(server.app.clone(), Transport::Email);
            notifier.changes(ShardId(0), &changes).await.unwrap();
            drop(server.app.email_permits.acquire_many(*email_permits).await.unwrap());
            let mut emails = std::mem::take(&mut *inbox.0.lock().unwrap());
            if *doctored == Some(Doctored::EmailsLost) {
                emails.clear();
            } else if *doctored == Some(Doctored::EmailsToStranger) {
                emails.push(Email { to: "eve@example.com".to_owned(), ..Email::default() });
            }
            emails
        })
    }

    fn card_balance(&self, _: &[BookingId]) -> i64 {
        let ledger = std::fs::read_to_string(self.server.ledger()).unwrap();
        let lines: Vec<Value> = ledger.lines().filter_map(|it| it.parse().ok()).collect();
        let total = |op: &str| -> i64 {
            lines.iter().filter(|it| it["op"] == op).filter_map(|it| it["amount"].as_i64()).sum()
        };
        total("succeed")
            - if self.doctored == Some(Doctored::RefundsUnpaid) { 0 } else { total("refund") }
    }

    fn now_ms(&self) -> u64 {
        self.server.cluster.clock_ms()
    }

    fn advance(&self, ms: u64) {
        self.server.cluster.advance(ms);
    }

    fn lag_max(&self) -> Duration {
        Duration::from_nanos(self.doctored.is_some().into())
    }

    fn is_over(&self) -> bool {
        false
    }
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

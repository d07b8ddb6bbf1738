//! A server in this process, for the histories of `api_testing::order_model`.

use std::cell::Cell;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use api_app::money::payment::reconcile::reconcile_booking;
use api_app::notify::{Notifier, Transport};
use api_app::tokens::Role;
use api_base::email::{Email, Failure, Mailer};
use api_testing::order_model::Servers;
use axum::body::{Body, Bytes};
use axum::http::{Request, Response};
use futures_util::future::{BoxFuture, LocalBoxFuture};
use rowlock_client::consume::Handle as _;
use rowlock_client::types::{BookingId, ShardId, UserId};
use serde_json::Value;
use tokio::time::Instant;

use crate::harness::Server;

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
pub(crate) enum Doctored {
    KeysIgnored,
    EmailsLost,
    EmailsToStranger,
    RefundsUnpaid,
}

/// Faults that hold up the refunds which are paid in the background.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Faults {
    pub(crate) end: Instant,
    /// The time after their end within which refunds are promised.
    pub(crate) lag_max: Duration,
    pub(crate) refunds_resume: Instant,
}

pub(crate) struct InProcess {
    pub(crate) faults: Option<Faults>,
    pub(crate) server: Server,
    inbox: Arc<Inbox>,
    emailed_revision: Cell<u64>,
    /// If set, the model is also told that there are faults, since it then demands the least.
    doctored: Option<Doctored>,
}

impl InProcess {
    pub(crate) fn new(doctored: Option<Doctored>) -> Self {
        let inbox = Arc::new(Inbox::default());
        let server = Server::with(|it| it.mailer = Arc::<Inbox>::clone(&inbox)).without_search();
        Self { faults: None, server, inbox, emailed_revision: Cell::new(0), doctored }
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
            if self.faults.is_some_and(|faults| Instant::now() < faults.refunds_resume) {
                return;
            }

            for &id in orders {
                let paying =
                    reconcile_booking(&self.server.app, id, |_| panic!("a payment is open"));
                assert!(Box::pin(paying).await);
            }
        })
    }

    fn take_emails(&self) -> LocalBoxFuture<'_, Vec<Email>> {
        let Self { server, inbox, emailed_revision, doctored, .. } = self;
        Box::pin(async move {
            let changes = server.cluster.changes(emailed_revision.get()).await;
            emailed_revision.set(changes.last().map_or(emailed_revision.get(), |it| it.revision));
            let mut notifier = Notifier::new(server.app.clone(), Transport::Email);
            notifier.changes(ShardId(0), &changes).await.unwrap();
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
        match self.faults {
            Some(faults) => faults.end.saturating_duration_since(Instant::now()) + faults.lag_max,
            None => Duration::from_nanos(self.doctored.is_some().into()),
        }
    }

    fn is_over(&self) -> bool {
        false
    }
}

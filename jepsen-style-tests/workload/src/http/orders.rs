//! Histories of [`api_testing::order_model`] on the real API servers: an order is sold, and then moved, exchanged,
//! refunded, disputed, passed on and scanned. After each step, all its views are compared with the model.
//!
//! Owns: repeating the model's requests, and `history.orders.jsonl`. Must not: know the steps, or judge an answer.
//!
//! Invariants:
//! - Each history has its own organiser, customers and events, so its next step has one right answer.
//! - Each change is repeated under its key, at the servers in turn, until it succeeds or is refused.
//! - A slow copy of a success stays open during later steps. Copies of a refusal are awaited, since they may yet act.

use std::cell::{Cell, RefCell};
use std::sync::Arc;
use std::time::Duration;

use api_app::tokens::Role;
use api_base::email::{Attachment, Email};
use api_testing::mime::Part;
use api_testing::order_model::{Report, Servers, Stop, Theatre};
use bytes::Bytes;
use futures_util::future::LocalBoxFuture;
use hyper::header::HeaderValue;
use hyper::{Method, Request};
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use rowlock_client::Client;
use rowlock_jepsen_checker::deadline::Way;
pub(super) use rowlock_jepsen_checker::orders::check;
use rowlock_jepsen_checker::orders::{Ask, Ended, Response};
use rowlock_jepsen_checker::record::{Call, End};
use rowlock_proto::{BookingId, UserId};
use tokio::runtime::Handle;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout_at};

use super::Services;
use crate::driver::{self, Driver, Failed, RunningWorkload, WorkloadEnv};
use crate::tickets::register;

pub(super) const ABOUT: &str =
    "orders that are moved, exchanged, refunded and disputed, and compared with a model";

/// Histories at a time. Most of them are waiting for an email whose server was killed.
const CALLERS: usize = 4;
/// Pause before each request, which leaves the machine to the other workloads.
const PAUSE: Duration = Duration::from_millis(10);
/// Wait for an answer before a copy goes to another server.
const WAIT_MAX: Duration = Duration::from_millis(500);
/// Time for answers, refunds and emails after the run's last fault. Before that, nothing is promised.
const LAG_MAX: Duration = Duration::from_secs(120);
const KEY: &str = "idempotency-key";

struct Orders(Services);

type Shared = driver::Shared<Orders>;
type Caller = driver::Caller<Orders>;
type Reply = hyper::Response<Bytes>;
/// Open copies of a request. Each returns its answer if that was definite.
type Copies = JoinSet<Option<Reply>>;

pub(super) async fn start(
    env: &WorkloadEnv,
    services: &Services,
) -> Result<RunningWorkload, Failed> {
    let mut driver =
        Driver::new(env, env.record("orders")?, 0x6f72_6465_7273, Orders(services.clone()));
    for number in 0..CALLERS {
        let caller = driver.caller(number, ());
        // The model's futures can't move between threads.
        driver.callers.spawn_blocking(|| Handle::current().block_on(Box::pin(caller.work())));
    }
    Ok(driver.ending_with(|_, _, _| async { Ok(()) }))
}

impl Caller {
    /// Runs at least one history, and none after a failure.
    async fn work(mut self) {
        loop {
            let history = History {
                shared: Arc::clone(&self.shared),
                client: self.client.clone(),
                seed: self.random.random_range(1 << 40..1 << 41),
                random: RefCell::new(StdRng::seed_from_u64(self.random.random())),
                late: RefCell::default(),
                emails_taken: Cell::new(0),
            };
            if !history.run().await || self.is_over() {
                return;
            }
        }
    }
}

/// The servers as one history sees them.
struct History {
    shared: Arc<Shared>,
    client: Client,
    seed: u64,
    random: RefCell<StdRng>,
    late: RefCell<Vec<Copies>>,
    emails_taken: Cell<usize>,
}

impl History {
    fn name(&self) -> String {
        format!("history {}", self.seed)
    }

    fn domain(&self) -> String {
        format!("h{}.example.com", self.seed)
    }

    fn one_in(&self, count: u32) -> bool {
        self.random.borrow_mut().random_ratio(1, count)
    }

    /// Records the result, and returns false if it is a failure.
    async fn run(&self) -> bool {
        let start_ns = self.shared.env.clock.now_ns();
        let reads_receipts = !self.one_in(4);
        let Report { checked, log, state, stop, .. } =
            match Theatre::open(self, &self.domain()).await {
                Ok(theatre) => theatre.run(self.seed, reads_receipts).await,
                Err(stop) => Report { stop: Some(stop), ..Report::default() },
            };
        let ended = Ended { checked, log, ..Ended::default() };
        let ended = match stop {
            None => ended,
            Some(Stop::Failed(why)) => Ended { failed: Some(why), state, ..ended },
            Some(Stop::Undecided(why)) => Ended {
                undecided: Some(why),
                provider_fails: self.shared.state.0.psp.fails_randomly(),
                state,
                ..ended
            },
        };
        let has_passed = ended.failed.is_none();
        let call = Call::new(self.name(), Ask::History, End::Done(Response::Ended(ended)));
        self.shared.record.ended(Call { start_ns, ..call });
        for copies in self.late.take() {
            copies.join_all().await;
        }
        has_passed
    }

    /// Sends copies of a request until one has a definite answer. If `races` is set, two start at once.
    async fn repeat(&self, request: &Request<Bytes>, mut races: bool) -> Reply {
        let deadline = Instant::now() + self.lag_max();
        let servers = self.shared.state.0.web.servers();
        let mut server = self.random.borrow_mut().random_range(0..servers);
        let mut copies = Copies::new();
        while Instant::now() < deadline {
            if copies.len() < servers {
                server = (server + 1) % servers;
                copies.spawn(Arc::clone(&self.shared).send(self.name(), server, request.clone()));
            }
            if std::mem::take(&mut races) {
                continue;
            }
            let next = Instant::now() + WAIT_MAX;
            while let Ok(Some(ended)) = timeout_at(next, copies.join_next()).await {
                let Some(reply) = ended.expect("sending a request does not panic") else {
                    continue;
                };
                if reply.status().is_success() || request.method() == Method::GET {
                    self.late.borrow_mut().push(copies);
                } else {
                    copies.join_all().await;
                }
                return reply;
            }
        }
        panic!("no definite answer to {} {} after the last fault", request.method(), request.uri());
    }
}

impl Shared {
    /// Sends and records one copy. Returns a definite answer, and otherwise `None` after a pause.
    async fn send(
        self: Arc<Self>,
        of: String,
        server: usize,
        request: Request<Bytes>,
    ) -> Option<Reply> {
        let line = format!("{} {}", request.method(), request.uri());
        let key =
            request.headers().get(KEY).and_then(|it| it.to_str().ok()).unwrap_or("").to_owned();
        let start_ns = self.env.clock.now_ns();
        let (answer, reply) = self.state.0.web.exchange(server, request).await;
        // Another copy is still paying.
        let end =
            if answer.end.is_refused_as("payment-in-progress") { End::Unknown } else { answer.end };
        if line == "POST /api/v1/events"
            && let Some(event) = end.done().and_then(|it| it["id"].as_str()?.parse().ok())
        {
            self.state.0.foreign.add(event);
        }
        let is_definite = matches!(end, End::Done(_) | End::Refused(_));
        let call = Call::new(
            of,
            Ask::Request { server, line, key },
            end.and_then(|_| Some(Response::Nothing)),
        );
        self.record.ended(Call { start_ns, way: Way::Http, ..call });
        if !is_definite {
            sleep(10 * PAUSE).await;
        }
        reply.filter(|_| is_definite)
    }
}

impl Servers for History {
    fn token(&self, subject: &str, role: Role) -> String {
        self.shared.state.0.web.token(subject, role)
    }

    fn register(&self, user: UserId, email: String) -> LocalBoxFuture<'_, ()> {
        let registering = register(&self.client, user, email, Instant::now() + self.lag_max());
        Box::pin(async { registering.await.expect("the cluster registers a new user") })
    }

    fn exchange(&self, mut request: Request<Bytes>) -> LocalBoxFuture<'_, Reply> {
        Box::pin(async move {
            sleep(PAUSE).await;
            if request.method() == Method::GET {
                return self.repeat(&request, false).await;
            }
            let key = HeaderValue::from(self.random.borrow_mut().random::<u64>());
            request.headers_mut().entry(KEY).or_insert(key);
            // Few faults strike within a change. So some copies race, and some successes are treated as lost.
            let reply = self.repeat(&request, self.one_in(5)).await;
            if reply.status().is_success() && self.one_in(5) {
                self.repeat(&request, false).await
            } else {
                reply
            }
        })
    }

    fn reconcile<'a>(&'a self, _: &'a [BookingId]) -> LocalBoxFuture<'a, ()> {
        Box::pin(async {})
    }

    fn take_emails(&self) -> LocalBoxFuture<'_, Vec<Email>> {
        let domain = self.domain();
        let all = self.shared.state.0.mail.emails_to(|to| to.ends_with(&domain));
        let taken = self.emails_taken.replace(all.len());
        Box::pin(
            async move { all.into_iter().skip(taken).map(|it| parse(it.to, &it.text)).collect() },
        )
    }

    fn card_balance(&self, orders: &[BookingId]) -> i64 {
        let accounts = self.shared.state.0.psp.accounts();
        let own = orders.iter().filter_map(|id| accounts.get(&id.to_string()));
        own.map(|it| it.charged.cast_signed() - it.refunded.cast_signed()).sum()
    }

    fn now_ms(&self) -> u64 {
        api_base::time::now_ms()
    }

    fn advance(&self, _: u64) {}

    fn lag_max(&self) -> Duration {
        self.shared.env.end().saturating_duration_since(Instant::now()) + LAG_MAX
    }

    fn is_over(&self) -> bool {
        Instant::now() >= self.shared.env.end()
    }
}

/// Returns the parts of an email that the model reads.
fn parse(to: String, text: &str) -> Email {
    let message = Part::parse(text);
    let attachment = |part: &&Part| Attachment {
        name: part.header("Content-Disposition").split('"').nth(1).unwrap_or("").to_owned(),
        media_type: part.header("Content-Type").to_owned(),
        content_id: None,
        bytes: part.bytes.clone(),
    };
    Email {
        to,
        subject: message.header("Subject").to_owned(),
        text: message.text("text/plain").replace("\r\n", "\n"),
        attachments: message.all("image/").iter().map(attachment).collect(),
        ..Email::default()
    }
}

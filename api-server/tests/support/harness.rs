//! A server over the inventory in memory, and helpers for requests to it.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use api_app::app::{App, Options};
use api_app::delivery::email_budget::EmailLimits;
use api_app::delivery::webhook_sender::Sender;
use api_app::indexer;
use api_app::money::payment::reconcile::{Reconciler, run_round_ahead};
use api_app::notify::{Notifier, Transport};
use api_app::tokens::{Role, Tokens};
use api_base::email::{Mailer, Spool};
use api_base::outbound::Outbound;
use api_documents::tickets::Signer;
use api_payments::provider::Provider;
use api_payments::sandbox::Sandbox;
use api_search::{Identity, Index};
pub(crate) use api_testing::bodies::{changed, event_body, plan, venue_body, venue_with_floor};
use api_testing::transcript::Call;
pub(crate) use api_testing::transcript::Reply;
use axum::Router;
use axum::body::Body;
use axum::http::{Method, Request};
use ed25519_dalek::SigningKey;
use rowlock_client::consume::Handle as _;
use rowlock_client::types::{BookingId, BookingState, ShardId, User, UserId};
use rowlock_client::{key, subject};
use rowlock_proto::version::ClusterVersion;
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;
use tower::ServiceExt;

use crate::cluster::Cluster;
use crate::cluster::recovery::Switch;
use crate::psp::Psp;

pub(crate) const TOKEN_SEED: [u8; 32] = [1; 32];
pub(crate) const TICKET_SEED: [u8; 32] = [2; 32];
pub(crate) const IDENTITY: Identity =
    Identity { cluster: rowlock_testkit::node::CLUSTER_ID, shards: 1 };
const WEBHOOK_SEED: [u8; 32] = [3; 32];
const LEDGER: &str = "ledger.jsonl";
/// Timeout for everything that must happen. It is only reached if something is broken, even on a slow and busy
/// machine.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(120);

pub(crate) struct Server {
    pub(crate) cluster: Cluster,
    pub(crate) app: App,
    pub(crate) reconciler: Reconciler,
    pub(super) switch: Arc<Switch>,
    /// The app's mailer without the switch.
    mailer: Arc<dyn Mailer>,
    /// Built for the first request: that takes longer than the rest of a server, and many servers get none.
    router: OnceLock<Router>,
    email_limits: EmailLimits,
    tokens: Tokens,
    dir: tempfile::TempDir,
    stop: CancellationToken,
    /// Commits to the search index. Its threads cost more than the rest of a server, so it starts only when a test may
    /// search. `None` if it must not start.
    committer: Option<OnceLock<JoinHandle<()>>>,
}

impl Server {
    pub(crate) fn new() -> Self {
        Self::with(|_| {})
    }

    /// A new server, and the result of [`Self::venue`].
    pub(crate) async fn with_venue() -> (Self, String) {
        let server = Self::new();
        let venue = server.venue().await;
        (server, venue)
    }

    /// A new server, and the result of [`Self::event`].
    pub(crate) async fn with_event() -> (Self, String) {
        let server = Self::new();
        let event = server.event().await;
        (server, event)
    }

    /// A new server, and the result of [`Self::booking`].
    pub(crate) async fn with_booking() -> (Self, String) {
        let server = Self::new();
        let booking = server.booking().await;
        (server, booking)
    }

    /// A new server, an event on sale, and its seats.
    pub(crate) async fn with_seats() -> (Self, String, Vec<String>) {
        let (server, event) = Self::with_event().await;
        let seats = server.seats(&event).await;
        (server, event, seats)
    }

    /// A new server, and the results of [`Self::event_with_floor`].
    pub(crate) async fn with_floor() -> (Self, String, String) {
        let server = Self::new();
        let (event, floor) = server.event_with_floor().await;
        (server, event, floor)
    }

    /// Another server of the same inventory, or the same one after a restart: its index is in `dir`.
    pub(crate) fn on_disk(cluster: &Cluster, dir: &Path) -> Self {
        Self::build(cluster.clone(), Index::in_directory(dir, IDENTITY).unwrap(), |_| {})
    }

    /// Keeps a new server from ever committing to its search index in memory, whatever it is asked.
    pub(crate) fn without_search(mut self) -> Self {
        self.committer = None;
        self
    }

    /// Makes all events searchable that the server knows, and those that it learns of later.
    fn start_search(&self) {
        let Some(committer) = &self.committer else { return };
        committer.get_or_init(|| {
            // Otherwise a test that expects an event to be hidden would pass on an empty index.
            self.app.index.commit().unwrap();
            indexer::start_commits(&self.app, &self.stop)
        });
    }

    /// For tests that count reads: the indexer reads an event again some time after each sale.
    pub(crate) fn stop_indexer(&self) {
        self.stop.cancel();
    }

    /// Ends the server as a signal does.
    pub(crate) async fn end(mut self) {
        self.stop.cancel();
        if let Some(committer) = self.committer.take().and_then(OnceLock::into_inner) {
            committer.await.unwrap();
        }
    }

    /// Another server of the same inventory, with the same provider.
    pub(crate) fn sibling(&self) -> Self {
        Self::over(self.cluster.clone(), Arc::clone(&self.app.provider))
    }

    /// Like [`Self::sibling`], but it also has this server's mailer.
    pub(super) fn successor(&self) -> Self {
        let identity = Identity { shards: self.cluster.shard_count(), ..IDENTITY };
        let (index, dir) = (Index::in_memory(identity).unwrap(), tempfile::tempdir().unwrap());
        let provider = Arc::clone(&self.app.provider);
        Self::assemble(self.cluster.clone(), index, provider, dir, |options| {
            options.mailer = Arc::clone(&self.mailer);
            options.email_limits = self.email_limits;
        })
    }

    /// A server that pays through a fake Stripe. With `apart`, it authorises and captures in two steps.
    pub(crate) async fn with_stripe(apart: bool) -> (Psp, Self) {
        let psp = Psp::start().await.unwrap();
        let server = Self::with_provider(Arc::new(psp.client(apart)));
        (psp, server)
    }

    pub(crate) fn rate_limited() -> Self {
        Self::with(|options| options.rate_limit = Some(vec!["10.0.0.0/8".parse().unwrap()]))
    }

    /// A server whose options differ from the usual ones by `change`.
    pub(crate) fn with(change: impl FnOnce(&mut Options)) -> Self {
        Self::build(Cluster::new(), Index::in_memory(IDENTITY).unwrap(), change)
    }

    /// Another server of the same inventory, whose options differ from the usual ones by `change`.
    pub(crate) fn of_cluster(cluster: &Cluster, change: impl FnOnce(&mut Options)) -> Self {
        Self::build(cluster.clone(), Index::in_memory(IDENTITY).unwrap(), change)
    }

    /// A server with another payment provider.
    pub(crate) fn with_provider(provider: Arc<dyn Provider>) -> Self {
        Self::over(Cluster::new(), provider)
    }

    /// Another server of the same inventory.
    pub(crate) fn over(cluster: Cluster, provider: Arc<dyn Provider>) -> Self {
        let index =
            Index::in_memory(Identity { shards: cluster.shard_count(), ..IDENTITY }).unwrap();
        Self::assemble(cluster, index, provider, tempfile::tempdir().unwrap(), |_| {})
    }

    /// A server with this payment provider, whose options differ from the usual ones by `change`.
    pub(crate) fn with_options(
        provider: Arc<dyn Provider>,
        change: impl FnOnce(&mut Options),
    ) -> Self {
        let (index, dir) = (Index::in_memory(IDENTITY).unwrap(), tempfile::tempdir().unwrap());
        Self::assemble(Cluster::new(), index, provider, dir, change)
    }

    /// Another server of the same inventory, with its index in `dir`.
    pub(crate) fn over_on_disk(cluster: Cluster, provider: Arc<dyn Provider>, dir: &Path) -> Self {
        let index = Index::in_directory(dir, IDENTITY).unwrap();
        Self::assemble(cluster, index, provider, tempfile::tempdir().unwrap(), |_| {})
    }

    /// A server that begins with this inventory, and with this ledger of its payment provider.
    pub(crate) fn resumed(cluster: Cluster, ledger: &str) -> Self {
        let dir = tempfile::tempdir().unwrap();
        std::fs::write(dir.path().join(LEDGER), ledger).unwrap();
        let identity = Identity { shards: cluster.shard_count(), ..IDENTITY };
        Self::beside(dir, cluster, Index::in_memory(identity).unwrap(), |_| {})
    }

    fn build(cluster: Cluster, index: Index, change: impl FnOnce(&mut Options)) -> Self {
        Self::beside(tempfile::tempdir().unwrap(), cluster, index, change)
    }

    /// A server whose payment provider has its ledger in `dir`.
    fn beside(
        dir: tempfile::TempDir,
        cluster: Cluster,
        index: Index,
        change: impl FnOnce(&mut Options),
    ) -> Self {
        let provider = Arc::new(Sandbox::open(&dir.path().join(LEDGER)).unwrap());
        Self::assemble(cluster, index, provider, dir, change)
    }

    fn assemble(
        cluster: Cluster,
        index: Index,
        provider: Arc<dyn Provider>,
        dir: tempfile::TempDir,
        change: impl FnOnce(&mut Options),
    ) -> Self {
        let mut options = Options {
            mailer: Arc::new(Spool::open(dir.path().join("mail"), "shop".to_owned()).unwrap()),
            public_url: "https://shop.example".to_owned(),
            seller: "Town Hall Ltd\n1 Main Street\nNew York".to_owned(),
            issuers: Some(crate::support::external_users::issuers()),
            webhooks: Some(Arc::new(Sender::new(
                &[SigningKey::from_bytes(&WEBHOOK_SEED)],
                Outbound::new(false).unwrap(),
                true,
            ))),
            ..Options::default()
        };
        change(&mut options);

        let (mailer, email_limits) = (Arc::clone(&options.mailer), options.email_limits);
        let switch = Arc::new(Switch::default());
        options.mailer = switch.guard(Arc::clone(&mailer));

        let key = SigningKey::from_bytes(&TOKEN_SEED);
        let app = App::new(
            cluster.switched_client(Arc::clone(&switch)),
            provider,
            index,
            Tokens::new(&key),
            Signer::new(SigningKey::from_bytes(&TICKET_SEED)),
            options,
        );
        let (stop, reconciler) = (CancellationToken::new(), Reconciler::default());
        indexer::start_feeds(&app, &stop);
        reconciler.follow_all_shards(&app, &stop);
        // Tests must not wait for the provider's quota.
        app.payment_quota.set_per_second(u16::MAX);
        let committer = match app.index.is_persistent() {
            true => OnceLock::from(indexer::start_commits(&app, &stop)),
            false => OnceLock::new(),
        };

        Self {
            router: OnceLock::new(),
            tokens: Tokens::new(&key),
            cluster,
            app,
            reconciler,
            switch,
            mailer,
            email_limits,
            dir,
            stop,
            committer: Some(committer),
        }
    }

    fn router(&self) -> Router {
        self.router.get_or_init(|| rowlock_api_server::router(self.app.clone())).clone()
    }

    /// Serves on a real socket as well, and returns its address.
    pub(crate) async fn serve(&self) -> String {
        self.serve_on(listen().await.0)
    }

    /// The same, for a server that had to know its address before it was made.
    pub(crate) fn serve_on(&self, listener: TcpListener) -> String {
        self.start_search();

        let url = format!("http://{}", listener.local_addr().unwrap());
        let (router, stop) = (self.router(), self.stop.clone());
        tokio::spawn(async move {
            let served = axum::serve(listener, router);
            served.with_graceful_shutdown(stop.cancelled_owned()).await.unwrap();
        });
        url
    }

    pub(crate) fn provider(&self) -> &dyn Provider {
        &*self.app.provider
    }

    pub(crate) fn ledger(&self) -> PathBuf {
        self.dir.path().join(LEDGER)
    }

    /// Emails that were sent, in no order.
    pub(crate) fn emails(&self) -> Vec<String> {
        let files = std::fs::read_dir(self.dir.path().join("mail")).unwrap();
        let paths = files.map(|file| file.unwrap().path());
        let whole = paths.filter(|path| path.extension().is_some_and(|it| it == "eml"));
        whole.map(|path| std::fs::read_to_string(path).unwrap()).collect()
    }

    /// Waits until there are `count` emails.
    pub(crate) async fn until_emails(&self, count: usize) -> Vec<String> {
        wait_for("emails", async || {
            let emails = self.emails();
            (emails.len() >= count).then_some(emails)
        })
        .await
    }

    /// Lines of the ledger that are of this kind.
    pub(crate) fn ledger_lines(&self, op: &str) -> usize {
        let text = std::fs::read_to_string(self.ledger()).unwrap();
        text.lines().filter(|line| line.contains(&format!("\"op\":\"{op}\""))).count()
    }

    pub(crate) fn token(&self, subject: &str, role: Role) -> String {
        self.tokens.access_token(subject, role)
    }

    pub(crate) async fn raw(&self, request: Request<Body>) -> Reply {
        if reads_search_index(&request) {
            self.start_search();
        }

        let line = format!("{} {}", request.method(), request.uri());
        let response = self.router().oneshot(request).await.unwrap();
        let (parts, body) = response.into_parts();
        let bytes = axum::body::to_bytes(body, usize::MAX).await.unwrap();
        Reply::new(line, parts, &bytes)
    }

    pub(crate) async fn send_call(&self, call: Call) -> Reply {
        let (request, line) = call.into_request();
        Reply { request: line, ..self.raw(request).await }
    }

    /// A call as `who` (empty: nobody), with an idempotency key (empty: none).
    pub(crate) async fn call(
        &self,
        method: Method,
        path: &str,
        who: &str,
        key: &str,
        body: Option<Value>,
    ) -> Reply {
        self.call_with(method, path, &self.token_of(who), key, body).await
    }

    pub(crate) fn token_of(&self, who: &str) -> String {
        let role = match who {
            "" => return String::new(),
            "shop" => return super::own_shop::KEY.get().expect("a shop was opened").clone(),
            "organiser" => Role::Organiser,
            "admin" => Role::Admin,
            "door" => Role::Door,
            _ => Role::Customer,
        };
        self.token(who, role)
    }

    /// A call with a bearer token (empty: none).
    pub(crate) async fn call_with(
        &self,
        method: Method,
        path: &str,
        token: &str,
        key: &str,
        body: Option<Value>,
    ) -> Reply {
        self.call_with_text(method, path, token, key, body.map(|body| body.to_string())).await
    }

    /// The same, with a body that is text already.
    pub(crate) async fn call_with_text(
        &self,
        method: Method,
        path: &str,
        token: &str,
        key: &str,
        body: Option<String>,
    ) -> Reply {
        let call = Call::new(method, "/api/v1", path, token).key(key);
        match body {
            Some(body) => self.send_call(call.json_text(body)).await,
            None => self.send_call(call).await,
        }
    }

    pub(crate) async fn get(&self, path: &str, who: &str) -> Reply {
        http!(self, who GET path)
    }

    pub(crate) async fn post(&self, path: &str, who: &str, body: Value) -> Reply {
        http!(self, who POST path with body)
    }

    /// Creates an account for `who`: tokens that are made by the tests have none.
    pub(crate) async fn add_user(&self, who: &str) -> UserId {
        self.add_account(subject::user_id(who), format!("{who}@example.com")).await
    }

    pub(crate) async fn add_account(&self, id: UserId, email: String) -> UserId {
        let doc = User {
            email,
            password_hash: "x".to_owned(),
            first_name: String::new(),
            last_name: String::new(),
            phone: String::new(),
            created_ms: 0,
        };
        self.cluster.register_user(id, doc, id, key::request_key()).await.unwrap();
        id
    }

    pub(crate) async fn venue(&self) -> String {
        self.venue_with(json!({})).await
    }

    /// A venue that differs from the usual one in `changes`.
    pub(crate) async fn venue_with(&self, changes: Value) -> String {
        http!(self, "organiser" POST "/venues" with changed(venue_body(), &changes) => 201).id()
    }

    /// A published event on sale, in a hall with a floor to stand on; and the floor's id.
    pub(crate) async fn event_with_floor(&self) -> (String, String) {
        let venue = http!(self, "organiser" POST "/venues" with venue_with_floor() => 201);
        let event = self.event_with(venue.text_at("/id"), json!({})).await;
        let seats = http!(self, anyone GET "/events/{event}/seats");
        (event, seats.text_at("/areas/0/id").to_owned())
    }

    /// Pays for a booking in full.
    pub(crate) async fn pay(&self, booked: &Reply, who: &str) -> Reply {
        self.pay_as(booked, &self.token_of(who)).await
    }

    /// The same, with a bearer token.
    pub(crate) async fn pay_as(&self, booked: &Reply, token: &str) -> Reply {
        http!(self, bearer(token) POST "/bookings/{booked}/payment" with visa(booked.at("/totalAmount")) => 200)
    }

    /// A published event on sale.
    pub(crate) async fn event(&self) -> String {
        let venue = self.venue().await;
        self.event_with(&venue, json!({})).await
    }

    /// A published event that differs from the usual one in `changes`.
    pub(crate) async fn event_with(&self, venue: &str, changes: Value) -> String {
        self.event_by("organiser", venue, changes).await
    }

    /// The same, made by `who`.
    pub(crate) async fn event_by(&self, who: &str, venue: &str, changes: Value) -> String {
        let made = http!(self, who POST "/events" with changed(event_body(venue), &changes) => 201);
        let id = made.id();
        http!(self, who POST "/events/{id}/publish" => 200);
        id
    }

    /// Ids of the event's seats, in the order of the map.
    pub(crate) async fn seats(&self, event: &str) -> Vec<String> {
        http!(self, anyone GET "/events/{event}/seats").texts("/seats/*/id")
    }

    /// A booking of the first two seats by `who`.
    pub(crate) async fn book(&self, event: &str, who: &str) -> Reply {
        let seats = self.seats(event).await;
        http!(self, who POST "/bookings" {"eventId": event, "seatIds": seats[..2]})
    }

    /// Books the first two seats, and pays for them.
    pub(crate) async fn buy(&self, event: &str, who: &str) -> Reply {
        self.pay(&self.book(event, who).await, who).await
    }

    /// Creates an event, and returns the id of Alice's unpaid booking of 160.00.
    pub(crate) async fn booking(&self) -> String {
        self.book(&self.event().await, "alice").await.id()
    }

    /// Alice tries to pay 160.00 with this payment method.
    pub(crate) async fn pay_with(&self, booking: &str, method: &str, key: &str) -> Reply {
        http!(self, "alice" POST "/bookings/{booking}/payment" key key {"paymentMethodId": method, "amount": 160.0})
    }

    /// Replaces a part of an event's terms, such as `fees`.
    pub(crate) async fn set(&self, event: &str, part: &str, body: Value) {
        http!(self, "organiser" PUT "/events/{event}/{part}" with body => 200);
    }

    /// Sends the emails for the whole feed.
    pub(crate) async fn send_emails(&self) {
        self.send_emails_after(0).await;
    }

    /// Sends the emails for the changes after a revision. The feed of a restored cluster has no earlier ones.
    pub(crate) async fn send_emails_after(&self, revision: u64) {
        let mut notifier = Notifier::new(self.app.clone(), Transport::Email);
        notifier.changes(ShardId(0), &self.cluster.changes(revision).await).await.unwrap();
    }

    /// Runs one round of the reconciler, with its clock `ahead`.
    pub(crate) async fn reconcile(&self, ahead: Duration) {
        run_round_ahead(&self.reconciler, &self.app, ahead).await;
    }

    /// Runs the reconciler until `done`.
    pub(crate) async fn reconcile_until(&self, ahead: Duration, done: impl AsyncFn() -> bool) {
        let (what, began) = ("the reconciler's result", Instant::now());
        let rounds = async {
            while !done().await {
                self.reconcile(ahead).await;
                yield_or_time_out(what, began).await;
            }
        };
        tokio::time::timeout(TIMEOUT, rounds).await.expect(what);
    }

    /// Runs the reconciler until the booking is in this state.
    pub(crate) async fn reconcile_to(&self, id: BookingId, state: BookingState, ahead: Duration) {
        self.reconcile_until(ahead, async || self.state(id).await == state).await;
    }

    pub(crate) async fn state(&self, id: BookingId) -> BookingState {
        self.cluster.booking_now(id).await.state
    }

    /// Returns the metrics, as scraped from this machine.
    pub(crate) async fn metrics(&self) -> String {
        let peer: SocketAddr = "127.0.0.1:9".parse().unwrap();
        let reply = http!(self, anyone GET root "/metrics" peer "{peer}" => 200);
        reply.text
    }

    /// Waits until a scrape has `line`.
    pub(crate) async fn until_metrics(&self, line: &str) -> String {
        wait_for(line, async || {
            let text = self.metrics().await;
            text.lines().any(|it| it == line).then_some(text)
        })
        .await
    }

    /// Returns every page of a list. `path` must have a query.
    pub(crate) async fn pages(&self, path: &str, who: &str) -> Vec<Reply> {
        let mut pages = vec![http!(self, who GET path => 200)];
        loop {
            let last = &pages[pages.len() - 1];
            let Some(cursor) = last.at("/nextCursor").as_str() else { return pages };
            pages.push(http!(self, who GET "{path}&cursor={cursor}" => 200));
        }
    }

    /// Waits until the search finds `total` events.
    pub(crate) async fn until_found(&self, query: &str, total: u32) {
        let path = format!("/events/search?{query}");
        self.until(&path, |it| it.at("/pagination/total") == total).await;
    }

    pub(crate) async fn until_ready(&self) {
        until("a server that is ready", async || {
            http!(self, anyone GET root "/readyz").status == 200
        })
        .await;
    }

    /// Waits until `done` is true of what `path` answers.
    pub(crate) async fn until(&self, path: &str, done: impl Fn(&Reply) -> bool) -> Reply {
        self.until_as(path, "", done).await
    }

    /// Waits until `done` is true of what `path` answers to `who`.
    pub(crate) async fn until_as(
        &self,
        path: &str,
        who: &str,
        done: impl Fn(&Reply) -> bool,
    ) -> Reply {
        wait_for("what was waited for", async || {
            let reply = http!(self, who GET path);
            done(&reply).then_some(reply)
        })
        .await
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.stop.cancel();
    }
}

/// Returns true if the response depends on the commits to the search index.
fn reads_search_index(request: &Request<Body>) -> bool {
    let path = request.uri().path();
    let ends = ["/", "/events", "/search", "/readyz", "/metrics"];
    request.method().is_safe()
        && (path.starts_with("/o/") || ends.iter().any(|end| path.ends_with(end)))
}

/// Lets other tasks run, or fails the test if it `began` to wait too long ago. A task that only yields keeps a paused clock
/// from moving, so tokio's timeouts would never end its loop.
async fn yield_or_time_out(what: &str, began: Instant) {
    assert!(began.elapsed() < TIMEOUT, "timed out: {what}");
    tokio::task::yield_now().await;
}

/// Polls until there is a value. `what` names it if the time runs out.
///
/// On a paused clock, `poll` has to sleep, or no timer of another task fires.
pub(crate) async fn wait_for<T>(what: &str, mut poll: impl AsyncFnMut() -> Option<T>) -> T {
    let began = Instant::now();
    let waiting = async {
        loop {
            if let Some(value) = poll().await {
                return value;
            }
            yield_or_time_out(what, began).await;
        }
    };
    tokio::time::timeout(TIMEOUT, waiting).await.expect(what)
}

pub(crate) async fn until(what: &str, done: impl AsyncFn() -> bool) {
    wait_for(what, async || done().await.then_some(())).await;
}

/// Binds a free port on loopback, and returns its URL as well.
pub(crate) async fn listen() -> (TcpListener, String) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    (listener, url)
}

/// Moves tokio's clock forward for all tasks that wait.
pub(crate) async fn pass(time: Duration) {
    tokio::time::pause();
    tokio::time::advance(time).await;
    tokio::time::resume();
}

/// The body of a payment with a card that is accepted.
pub(crate) fn visa(amount: impl serde::Serialize) -> Value {
    json!({"paymentMethodId": "pm_card_visa", "amount": amount})
}

/// The body of a sale for cash at the desk.
pub(crate) fn cash(amount: impl serde::Serialize) -> Value {
    json!({"tender": "cash", "amount": amount, "reference": "till-1"})
}

//! An API server on a node in memory, with one organisation and its hall. Emails are sent when a test asks for them.

use std::collections::HashSet;
use std::fs::File;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use api_app::app::{App, Options};
use api_app::notify::{self, Notifier};
use api_app::tokens::{Role, Tokens};
use api_app::{indexer, operations};
use api_base::email::{Email, Failure, Mailer};
use api_documents::tickets::Signer;
use api_payments::sandbox::Sandbox;
use api_search::{Identity, Index};
use api_testing::bodies::{plan, venue_body};
use api_testing::transcript::{Call, Reply};
use argon2::{Argon2, Params, PasswordHasher as _};
use axum::Router;
use ed25519_dalek::SigningKey;
use futures_util::future::BoxFuture;
use rowlock_client::consume::Handle as _;
use rowlock_client::operations::OperationFilter;
use rowlock_client::types::{EventId, ShardId, User};
use rowlock_client::user_lists::UserLists;
use rowlock_client::{Client, Config, key, subject};
use rowlock_core::State;
use rowlock_proto::version::ClusterVersion;
use rowlock_testkit::node::{ADDRESS, CLUSTER_ID, LocalNode};
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio_util::sync::CancellationToken;
use tower::ServiceExt as _;

use crate::interruption::FailingTransport;

pub(crate) const PASSWORD: &str = "correct horse";
const BALCONY_SEATS: [u32; 4] = [1, 2, 3, 4];
/// With a longer timeout, the client would wait and retry a failed command.
const CALL_TIMEOUT: Duration = Duration::from_secs(2);
/// Background work runs as if this much time had passed, so that the leases of an interrupted request have ended.
const AHEAD: Duration = Duration::from_secs(3_600);

/// Returns the plan of a hall whose balcony has the seats with these numbers.
pub(crate) fn seat_map(numbers: &[u32]) -> Value {
    let seat = |number: u32| {
        json!({"seat_number": number.to_string(), "seat_guid": format!("b{number}"),
            "position": {"x": number * 50, "y": 0}, "category": "Balcony"})
    };

    let mut map = plan();
    map["zones"][0]["rows"][0]["seats"] = numbers.iter().copied().map(seat).collect();
    map
}

/// A request to the API. Sending it again is a repeat, since it keeps its key.
pub(crate) struct Request {
    /// The method and the path, with `{}` for each id.
    pub(crate) route: &'static str,
    line: String,
    token: String,
    pub(crate) key: String,
    body: Option<Value>,
}

impl Request {
    pub(crate) fn new(token: &str, route: &'static str, ids: &[&str]) -> Self {
        let line = ids.iter().fold(route.to_owned(), |line, id| line.replacen("{}", id, 1));
        Self { route, line, token: token.to_owned(), key: String::new(), body: None }
    }

    pub(crate) fn with(self, body: Value) -> Self {
        Self { body: Some(body), ..self }
    }
}

#[derive(Debug, Default)]
struct Inbox(Mutex<Vec<Email>>);

impl Mailer for Inbox {
    fn send(&self, email: Email) -> BoxFuture<'_, Result<(), Failure>> {
        self.0.lock().unwrap().push(email);
        Box::pin(async { Ok(()) })
    }
}

#[derive(Default)]
pub(crate) struct Theatre {
    pub(crate) organisation: String,
    pub(crate) venue: String,
    pub(crate) staff_token: String,
    pub(crate) shop_key: String,
}

pub(crate) struct Server {
    pub(crate) app: App,
    pub(crate) node: Arc<LocalNode>,
    pub(crate) transport: Arc<FailingTransport>,
    pub(crate) theatre: Theatre,
    /// The events of finished scenarios, which the retention job can skip.
    pub(crate) old_events: HashSet<EventId>,
    router: Router,
    inbox: Arc<Inbox>,
    /// For each shard, the revision up to which emails were sent.
    revisions: Vec<u64>,
    last_number: u64,
    provider_ledger: File,
    _folder: TempDir,
}

impl Server {
    pub(crate) async fn start(shard_count: u16) -> Self {
        let now_ms = api_base::time::now_ms();
        let node = Arc::new(LocalNode::with_shards(now_ms, ClusterVersion::NEWEST, shard_count));
        // Opening the node must not count towards the first call's timeout.
        node.state().await;

        let transport = Arc::new(FailingTransport::new(Arc::clone(&node)));
        let config = Config {
            endpoints: vec![ADDRESS.to_owned()],
            call_timeout: CALL_TIMEOUT,
            ..Config::default()
        };
        let client =
            Client::over(Arc::<FailingTransport>::clone(&transport), config, 1).await.unwrap();

        let folder = tempfile::tempdir().unwrap();
        let ledger = folder.path().join("ledger.jsonl");
        let inbox = Arc::new(Inbox::default());
        let app = App::new(
            client,
            Arc::new(Sandbox::open(&ledger).unwrap()),
            Index::in_memory(Identity { cluster: CLUSTER_ID, shards: shard_count.into() }).unwrap(),
            Tokens::new(&SigningKey::from_bytes(&[1; 32])),
            Signer::new(SigningKey::from_bytes(&[2; 32])),
            Options { mailer: Arc::<Inbox>::clone(&inbox), ..Options::default() },
        );
        indexer::start_feeds(&app, &CancellationToken::new());

        let mut server = Self {
            router: rowlock_api_server::router(app.clone()),
            app,
            node,
            transport,
            inbox,
            theatre: Theatre::default(),
            old_events: HashSet::new(),
            revisions: vec![0; shard_count.into()],
            last_number: 0,
            provider_ledger: File::open(ledger).unwrap(),
            _folder: folder,
        };
        server.theatre = server.create_theatre().await;
        server.theatre.venue = server.create_hall().await;
        server
    }

    async fn create_theatre(&self) -> Theatre {
        let staff_token = self.register("staff@theatre.example", Role::Organiser).await;
        let create = Request::new(&staff_token, "POST /organisations", &[]);
        let organisation = self.require(create.with(json!({"name": "Apex"}))).await.id();
        let describe = Request::new(&staff_token, "PATCH /organisations/{}", &[&organisation]);
        self.require(describe.with(json!({"legalName": "Apex Ltd", "address": "1 Road"}))).await;

        let admin_token = self.app.tokens.access_token("admin", Role::Admin);
        let key = json!({"name": "Shop", "role": "seller", "scopes": ["customers:act", "payments:write"]});
        let create =
            Request::new(&admin_token, "POST /organisations/{}/api-keys", &[&organisation]);
        let shop_key = self.require(create.with(key)).await.token().to_owned();

        Theatre { organisation, venue: String::new(), staff_token, shop_key }
    }

    pub(crate) async fn create_hall(&self) -> String {
        let mut hall = venue_body();
        hall["organisationId"] = json!(self.theatre.organisation);
        hall["seatMap"] = seat_map(&BALCONY_SEATS);

        let create = Request::new(&self.theatre.staff_token, "POST /venues", &[]);
        self.require(create.with(hall)).await.id()
    }

    /// Creates an account, and returns its access token.
    pub(crate) async fn register(&self, address: &str, role: Role) -> String {
        // A hash carries its cost, so the server checks this one in microseconds.
        let cheapest = Argon2::from(Params::new(8, 1, 1, None).unwrap());
        let hash = cheapest.hash_password_with_salt(PASSWORD.as_bytes(), &[0; 16]).unwrap();
        let user = User {
            email: address.to_owned(),
            password_hash: hash.to_string(),
            first_name: String::new(),
            last_name: String::new(),
            phone: String::new(),
            created_ms: 0,
        };

        let id = subject::user_id(address);
        self.app.inventory.register_user(id, user, id, key::request_key()).await.unwrap();
        self.app.tokens.access_token(address, role)
    }

    pub(crate) fn unique_number(&mut self) -> u64 {
        self.last_number += 1;
        self.last_number
    }

    pub(crate) async fn send(&self, request: &Request) -> Reply {
        let (method, path) = request.line.split_once(' ').unwrap();
        let mut call =
            Call::new(method.parse().unwrap(), "/api/v1", path, &request.token).key(&request.key);
        if let Some(body) = &request.body {
            call = call.json(body);
        }
        let reply = self.call(call).await;

        operations::until_idle(&self.app).await;
        reply
    }

    /// Runs the background work that finishes abandoned operations, and adopts the changes of earlier releases.
    pub(crate) async fn finish_operations(&self) {
        Box::pin(operations::round(&self.app, AHEAD)).await;
        operations::until_idle(&self.app).await;

        let inventory = &self.app.inventory;
        for shard in (0..inventory.shard_count()).map(ShardId) {
            let open = inventory.operations(shard, &OperationFilter::default()).await.unwrap();
            let stuck = Vec::from_iter(open.iter().map(|it| (&it.kind, &it.standing.failure)));
            assert!(stuck.is_empty(), "these operations stay open: {stuck:?}");
        }
    }

    /// Sends a request that is not under test, and must succeed.
    pub(crate) async fn require(&self, request: Request) -> Reply {
        let reply = self.send(&request).await;
        reply.expect_status(reply.status.is_success(), &"2xx");
        reply
    }

    /// Opens a page in a browser that has followed this link to an order.
    pub(crate) async fn page(&self, path: &str, link: &str) -> Reply {
        let call = Call::new(axum::http::Method::GET, "", path, "");
        self.call(call.header("cookie", &format!("rowlock_order={link}"))).await
    }

    async fn call(&self, call: Call) -> Reply {
        let (request, line) = call.into_request();
        let (head, body) = self.router.clone().oneshot(request).await.unwrap().into_parts();
        Reply::new(line, head, &axum::body::to_bytes(body, usize::MAX).await.unwrap())
    }

    /// Runs the consumers of the feeds and the queue until nothing is left, and returns the emails since the last call.
    pub(crate) async fn take_emails(&mut self) -> Vec<Email> {
        loop {
            self.app.email_queue.until_finished().await;

            let before = (self.revisions.clone(), self.transport.commands_left());
            self.consume_feeds(true).await;
            Box::pin(notify::send_queued(&self.app, AHEAD)).await;
            if (self.revisions.clone(), self.transport.commands_left()) == before {
                return std::mem::take(&mut self.inbox.0.lock().unwrap());
            }
        }
    }

    /// Passes over the changes since the last call, as if another server had sent their emails.
    pub(crate) async fn skip_emails(&mut self) {
        self.consume_feeds(false).await;
    }

    async fn consume_feeds(&mut self, sends_emails: bool) {
        let mut notifier = Notifier::new(self.app.clone(), notify::Transport::Email);
        let mut lists = UserLists::new(self.app.inventory.clone());

        for (shard, revision) in (0..).map(ShardId).zip(&mut self.revisions) {
            let newest = self.node.state_of(shard).await.read(State::revision).unwrap();
            let mut feed = self.app.inventory.watch(shard, *revision);
            while feed.after() < newest {
                let changes = feed.next().await.unwrap().changes;
                if sends_emails {
                    Box::pin(notifier.changes(shard, &changes)).await.unwrap();
                }
                Box::pin(lists.changes(shard, &changes)).await.unwrap();
            }
            *revision = feed.after();
        }
    }

    /// Returns the lines that the payment provider has written since the last call.
    pub(crate) fn take_ledger_lines(&mut self) -> Vec<Value> {
        let text = std::io::read_to_string(&mut self.provider_ledger).unwrap();
        text.lines().filter_map(|line| line.parse().ok()).collect()
    }
}

//! The background loops of several servers in one process, and their announcements. Time is paused, so the sleeps take
//! none.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use api_app::app::{App, Options};
use api_app::delivery::webhook_sender::Sender;
use api_app::notify;
use api_app::organisations::webhooks::retries::ROUND_PAUSE_MAX;
use api_app::tokens::Tokens;
use api_base::email::Spool;
use api_base::outbound::Outbound;
use api_documents::tickets::Signer;
use api_payments::provider::Provider;
use api_payments::sandbox::Sandbox;
use api_search::{Identity, Index};
use ed25519_dalek::SigningKey;
use futures_util::future::BoxFuture;
use rowlock_api_server::background::{self, Registrant};
use rowlock_client::transport::{Broken, Carried, Feed, Status, Transport};
use rowlock_client::types::ShardId;
use rowlock_client::{Client, Config};
use rowlock_node::grpc::presence::{Service, WARM_UP};
use rowlock_proto::v1;
use rowlock_proto::version::ClusterVersion;
use rowlock_registry::Setup;
use rowlock_registry::presence::{self, Announcer, Heard};
use rowlock_testkit::node::{ADDRESS, CLUSTER_ID, LocalNode};
use tokio::time::{Instant, advance, sleep};
use tokio_util::sync::CancellationToken;

const SHARDS: u16 = 4;
const CONSUMERS: [&str; 3] = ["letters", "user-lists", "webhooks"];
/// Longer than the nodes' warm-up and a handover together.
const SETTLING: Duration = Duration::from_secs(20);

/// The `Presence` services of the nodes that are up, by address.
#[derive(Clone, Debug, Default)]
struct Nodes {
    services: Arc<Mutex<BTreeMap<String, Service>>>,
    /// True if the nodes drop the fields that 0.2.0 lacks.
    are_earlier: bool,
    /// Addresses of the nodes that were asked for their roster.
    asked: Arc<Mutex<Vec<String>>>,
}

impl Nodes {
    fn at(addrs: &[&str]) -> Self {
        let services = addrs.iter().map(|&addr| (addr.to_owned(), Service::default())).collect();
        Self { services: Arc::new(Mutex::new(services)), ..Self::default() }
    }

    fn announcer(&self) -> Announcer {
        Announcer::over(Box::new(self.clone()))
    }

    fn take_asked(&self) -> Vec<String> {
        std::mem::take(&mut *self.asked.lock().unwrap())
    }
}

impl presence::Transport for Nodes {
    fn announce(
        &mut self,
        requests: Vec<(String, v1::ApiServer)>,
    ) -> BoxFuture<'_, Vec<(String, v1::ApiServers)>> {
        let mut answers = Vec::new();
        for (addr, mut server) in requests {
            if self.are_earlier {
                server.fleet = None;
            }
            if server.fleet.as_ref().is_some_and(|fleet| fleet.known_roster.is_some()) {
                self.asked.lock().unwrap().push(addr.clone());
            }
            if let Some(service) = self.services.lock().unwrap().get(&addr) {
                answers.push((addr, service.answer(server, Instant::now())));
            }
        }
        Box::pin(std::future::ready(answers))
    }
}

/// A node that counts the commands in its logs.
#[derive(Debug)]
struct CountingNode {
    node: LocalNode,
    logged: AtomicU64,
}

impl Transport for CountingNode {
    fn call(&self, _: &str, call: v1::Call, _: Instant) -> Carried<'_, Result<v1::Answer, Broken>> {
        let is_command = matches!(call.body, Some(v1::call::Body::Command(_)));
        Box::pin(async move {
            let answer = Box::pin(self.node.serve(call)).await?;
            self.logged.fetch_add(u64::from(is_command && answer.at.is_some()), Ordering::Relaxed);
            Ok(answer)
        })
    }

    fn map(&self, addr: &str) -> Carried<'_, Option<v1::ClusterMap>> {
        self.node.map(addr)
    }

    fn watch(&self, addr: &str, request: v1::WatchRequest) -> Carried<'_, Result<Feed, Status>> {
        self.node.watch(addr, request)
    }
}

/// One node with several shards, and the servers that run their loops on it.
struct Installation {
    node: Arc<CountingNode>,
    presence: Nodes,
    provider: Arc<dyn Provider>,
    dir: tempfile::TempDir,
    servers: Vec<(App, CancellationToken)>,
}

impl Installation {
    fn new() -> Self {
        let now_ms = u64::try_from(jiff::Timestamp::now().as_millisecond()).unwrap();
        let node = LocalNode::with_shards(now_ms, ClusterVersion::NEWEST, SHARDS);
        let dir = tempfile::tempdir().unwrap();
        Self {
            node: Arc::new(CountingNode { node, logged: AtomicU64::new(0) }),
            presence: Nodes::at(&[ADDRESS]),
            provider: Arc::new(Sandbox::open(&dir.path().join("ledger.jsonl")).unwrap()),
            dir,
            servers: Vec::new(),
        }
    }

    async fn client(&self) -> Client {
        let config = Config { endpoints: vec![ADDRESS.to_owned()], ..Config::default() };
        Box::pin(Client::over(Arc::<CountingNode>::clone(&self.node), config, 1)).await.unwrap()
    }

    async fn start_server(&mut self) {
        let key = SigningKey::from_bytes(&[1; 32]);
        let sender = Sender::new(std::slice::from_ref(&key), Outbound::new(false).unwrap(), true);
        let options = Options {
            mailer: Arc::new(Spool::open(self.dir.path().join("mail"), "shop".to_owned()).unwrap()),
            webhooks: Some(Arc::new(sender)),
            ..Options::default()
        };
        let identity = Identity { cluster: CLUSTER_ID, shards: SHARDS.into() };
        let (client, index) = (self.client().await, Index::in_memory(identity).unwrap());
        let (tokens, tickets) = (Tokens::new(&key), Signer::new(key.clone()));
        let app = App::new(client, Arc::clone(&self.provider), index, tokens, tickets, options);

        let registrant = Registrant {
            name: format!("api-{}", self.servers.len()),
            setup: Setup::default(),
            announcer: self.presence.announcer(),
        };
        let config = background::Config { payment_quota: 10, keep_buyers_days: None };
        let (transports, stop) = (vec![notify::Transport::Email], CancellationToken::new());
        Box::pin(background::start(app.clone(), config, transports, registrant, stop.clone()))
            .await;
        self.servers.push((app, stop));
    }

    /// Returns the number and holder of a consumer's lease in each shard.
    async fn leases(&self, name: &str) -> Vec<(u64, String)> {
        let (client, mut leases) = (self.client().await, Vec::new());
        for shard in (0..SHARDS.into()).map(ShardId) {
            let consumers = client.consumers(shard).await.unwrap().value;
            let consumer = consumers.into_iter().find(|it| it.name == name).expect(name);
            let lease = consumer.lease.expect(name);
            leases.push((lease.number, lease.holder));
        }
        leases
    }

    async fn assert_holders(&self, count: usize) {
        for name in CONSUMERS {
            let holders = BTreeSet::from_iter(self.leases(name).await.into_iter().map(|it| it.1));
            assert_eq!(holders.len(), count, "{name}: {holders:?}");
        }
    }

    /// Returns the number of commands that enter the logs in the duration of a lease.
    async fn idle_commands(&self) -> u64 {
        let before = self.node.logged.load(Ordering::Relaxed);
        sleep(Duration::from_secs(20)).await;
        self.node.logged.load(Ordering::Relaxed) - before
    }
}

#[tokio::test(start_paused = true)]
async fn servers_share_the_leases_and_write_no_more_than_one_does() {
    let mut installation = Installation::new();
    installation.start_server().await;
    sleep(Duration::from_secs(1)).await;
    installation.assert_holders(1).await;
    let of_one = installation.idle_commands().await;

    for _ in 1..4 {
        installation.start_server().await;
    }
    sleep(SETTLING).await;
    installation.assert_holders(4).await;
    assert!(installation.servers.iter().all(|(app, _)| app.fleet.size() == 4));

    // The retries of webhooks acknowledge the first changes in their second round.
    sleep(ROUND_PAUSE_MAX).await;
    let settled = installation.leases("letters").await;
    let of_four = installation.idle_commands().await;
    assert!(of_four <= of_one + of_one / 5, "{of_four} commands instead of {of_one}");
    assert_eq!(installation.leases("letters").await, settled);

    installation.servers[0].1.cancel();
    sleep(SETTLING).await;
    installation.assert_holders(3).await;
}

const ADDRS: [&str; 3] = ["node-1", "node-2", "node-3"];

async fn announce(announcer: &mut Announcer, to: &[&str], name: &str) -> Heard {
    let setup = format!("setup of {name}");
    let server = v1::ApiServer { name: name.to_owned(), setup, ..Default::default() };
    let nodes = to.iter().map(|&addr| addr.to_owned()).collect();
    announcer.announce(nodes, &server, &[]).await.unwrap()
}

fn names(heard: Heard) -> Option<Vec<String>> {
    heard.roster.map(|roster| roster.keys().cloned().collect())
}

#[tokio::test(start_paused = true)]
async fn roster_comes_from_one_node_and_from_another_if_that_fails() {
    let nodes = Nodes::at(&ADDRS);
    let mut announcer = nodes.announcer();
    announce(&mut nodes.announcer(), &ADDRS, "b").await;
    advance(WARM_UP).await;
    nodes.take_asked();

    let first = announce(&mut announcer, &ADDRS, "a").await.roster.unwrap();
    let second = announce(&mut announcer, &ADDRS, "a").await.roster.unwrap();
    assert!(Arc::ptr_eq(&first, &second));
    let asked = nodes.take_asked();
    assert!(asked.len() == 2 && asked[0] == asked[1], "{asked:?}");

    // The node restarts, and does not know all servers yet.
    nodes.services.lock().unwrap().insert(asked[0].clone(), Service::default());
    assert_eq!(names(announce(&mut announcer, &ADDRS, "a").await), None);
    assert_eq!(names(announce(&mut announcer, &ADDRS, "a").await).unwrap(), ["a", "b"]);

    advance(Duration::from_secs(11)).await;
    assert_eq!(names(announce(&mut announcer, &ADDRS, "a").await).unwrap(), ["a"]);
}

#[tokio::test(start_paused = true)]
async fn setup_counts_as_running_if_any_node_has_heard_of_it() {
    for addr in ADDRS {
        let nodes = Nodes::at(&ADDRS);
        announce(&mut nodes.announcer(), &[addr], "b").await;
        let heard = announce(&mut nodes.announcer(), &ADDRS, "a").await;
        assert_eq!(Vec::from_iter(heard.setups), ["setup of a", "setup of b"]);
    }
}

#[tokio::test(start_paused = true)]
async fn nodes_of_the_previous_release_give_the_servers_and_their_setups() {
    let nodes = Nodes { are_earlier: true, ..Nodes::at(&ADDRS) };
    announce(&mut nodes.announcer(), &ADDRS, "silent").await;
    advance(Duration::from_secs(11)).await;
    announce(&mut nodes.announcer(), &ADDRS, "b").await;

    let heard = announce(&mut nodes.announcer(), &ADDRS, "a").await;
    assert_eq!(Vec::from_iter(heard.setups.clone()), ["setup of a", "setup of b"]);
    assert_eq!(names(heard).unwrap(), ["a", "b"]);
}

//! One node with several shards, and the servers that run their loops on it.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use api_app::app::{App, Options};
use api_app::delivery::webhook_sender::Sender;
use api_app::notify;
use api_app::tokens::Tokens;
use api_base::outbound::Outbound;
use api_base::time;
use api_documents::tickets::Signer;
use api_payments::provider::Provider;
use api_payments::sandbox::Sandbox;
use api_search::{Identity, Index};
use ed25519_dalek::SigningKey;
use rowlock_api_server::background::{self, Registrant};
use rowlock_client::transport::Transport;
use rowlock_client::types::ShardId;
use rowlock_client::{Client, Config};
use rowlock_proto::v1::api_server_health::Readiness;
use rowlock_proto::version::ClusterVersion;
use rowlock_registry::Setup;
use rowlock_testkit::node::{ADDRESS, CLUSTER_ID, LocalNode};
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use super::doubles::{
    CountingNode, CountingProvider, Counts, MailServer, Nodes, SHARDS, SharedCounts,
};
use crate::harness::TOKEN_SEED;

const LEDGER: &str = "ledger.jsonl";
const CONSUMERS: [&str; 3] = ["letters", "user-lists", "webhooks"];
/// The node's clock barely moves, whereas servers also judge holds by the wall clock. With this lead, no hold expires in a
/// slow run.
const CLOCK_LEAD_MS: u64 = 60 * 60 * 1_000;
/// Together with the interval of renewals, this is shorter than a lease.
const CLOCK_STEP_INTERVAL: Duration = Duration::from_secs(10);

pub(super) struct Installation {
    pub(super) node: Arc<CountingNode>,
    presence: Nodes,
    provider: Arc<dyn Provider>,
    pub(super) mail_server: Arc<MailServer>,
    dir: tempfile::TempDir,
    pub(super) servers: Vec<(App, CancellationToken)>,
}

async fn client_over(transport: Arc<dyn Transport>, seed: u32) -> Client {
    let config = Config { endpoints: vec![ADDRESS.to_owned()], ..Config::default() };
    Box::pin(Client::over(transport, config, seed)).await.unwrap()
}

/// Moves the node's clock by single milliseconds, so that nothing expires. On a clock that stands still, a renewal would
/// not change its lease, and standbys would take the holder for dead.
async fn nudge_clock(node: Arc<LocalNode>) {
    loop {
        sleep(CLOCK_STEP_INTERVAL).await;
        node.advance(1);

        // The next call brings the time into the logs. Calls of the servers would be delayed by that, and share fewer entries.
        Box::pin(node.state()).await;
    }
}

/// Returns a server's metrics, as a scrape shows them.
pub(super) fn metrics(app: &App) -> String {
    app.metrics.render(&app.index.hot_events(), &app.index.lag())
}

impl Installation {
    pub(super) fn new() -> Self {
        let (counts, dir) = (SharedCounts::default(), tempfile::tempdir().unwrap());

        let sandbox = Sandbox::open(&dir.path().join(LEDGER)).unwrap();
        let provider = CountingProvider { sandbox, counts: Arc::clone(&counts) };

        let clock_ms = time::now_ms() + CLOCK_LEAD_MS;
        let node = Arc::new(LocalNode::with_shards(clock_ms, ClusterVersion::NEWEST, SHARDS));
        tokio::spawn(nudge_clock(Arc::clone(&node)));

        Self {
            node: Arc::new(CountingNode { node, counts, unreachable: Mutex::default() }),
            presence: Nodes::at(&[ADDRESS]),
            provider: Arc::new(provider),
            mail_server: Arc::default(),
            dir,
            servers: Vec::new(),
        }
    }

    /// Returns a client for the test itself, whose calls are not counted and take no time.
    pub(super) async fn own_client(&self) -> Client {
        client_over(Arc::<LocalNode>::clone(&self.node.node), u32::MAX).await
    }

    /// Returns the folder into which all servers write their webhooks, instead of calling an endpoint.
    pub(super) fn webhook_dir(&self) -> PathBuf {
        self.dir.path().join("webhooks")
    }

    /// Returns the next server, without its loops.
    pub(super) async fn new_app(&self) -> App {
        let key = SigningKey::from_bytes(&TOKEN_SEED);
        let sender = Sender::new(std::slice::from_ref(&key), Outbound::new(false).unwrap(), true);
        let options = Options {
            mailer: Arc::<MailServer>::clone(&self.mail_server),
            webhooks: Some(Arc::new(sender.writing_to(self.webhook_dir()).unwrap())),
            ..Options::default()
        };

        let seed = u32::try_from(self.servers.len()).unwrap();
        let client = client_over(Arc::<CountingNode>::clone(&self.node), seed).await;
        let index = Index::in_memory(Identity { cluster: CLUSTER_ID, shards: SHARDS.into() });
        let (tokens, tickets) = (Tokens::new(&key), Signer::new(key.clone()));
        App::new(client, Arc::clone(&self.provider), index.unwrap(), tokens, tickets, options)
    }

    pub(super) async fn start_server(&mut self) {
        let app = Box::pin(self.new_app()).await;
        let registrant = Registrant {
            name: format!("api-{}", self.servers.len()),
            certificate_name: String::new(),
            setup: Setup::default(),
            announcer: self.presence.announcer(),
        };

        let config = background::Config { payment_quota: 10, keep_buyers_days: None };
        let (transports, stop) = (vec![notify::Transport::Email], CancellationToken::new());
        Box::pin(background::start(app.clone(), config, transports, registrant, stop.clone()))
            .await;
        self.servers.push((app, stop));
    }

    /// Returns the readiness that the first server has announced.
    pub(super) fn announced_readiness(&self) -> Readiness {
        let listed = self.presence.services.lock().unwrap()[ADDRESS].list(Instant::now());
        listed.servers[0].health.as_ref().unwrap().readiness()
    }

    /// Returns the number and holder of a consumer's lease in each shard.
    pub(super) async fn leases(&self, name: &str) -> Vec<(u64, String)> {
        let (client, mut leases) = (self.own_client().await, Vec::new());
        for shard in (0..SHARDS.into()).map(ShardId) {
            let consumers = client.consumers(shard).await.unwrap().value;
            let consumer = consumers.into_iter().find(|it| it.name == name).expect(name);
            let lease = consumer.lease.expect(name);
            leases.push((lease.number, lease.holder));
        }
        leases
    }

    pub(super) async fn assert_holders(&self, count: usize) {
        for name in CONSUMERS {
            let holders = BTreeSet::from_iter(self.leases(name).await.into_iter().map(|it| it.1));
            assert_eq!(holders.len(), count, "{name}: {holders:?}");
        }
    }

    /// The queue goes by the wall clock, which the paused time does not move.
    pub(super) async fn make_deferred_emails_due(&self) {
        // An email that a server is sending is due only after a minute, and is left alone.
        let (client, soon_ms) = (self.own_client().await, time::now_ms() + 10_000);

        for shard in (0..SHARDS.into()).map(ShardId) {
            for email in client.email_queue(shard, soon_ms, 32).await.unwrap().value.due {
                // The command is refused if a server has taken the email meanwhile.
                client.postpone_email(&email, time::now_ms(), None).await.ok();
            }
        }
    }

    pub(super) fn refunds_paid(&self) -> usize {
        let ledger = std::fs::read_to_string(self.dir.path().join(LEDGER)).unwrap();
        ledger.matches(r#""op":"refund""#).count()
    }

    /// Returns the load since the last call.
    pub(super) fn take_counts(&self) -> Counts {
        std::mem::take(&mut *self.node.counts.lock().unwrap())
    }

    /// Returns the load of the next `period`.
    pub(super) async fn count_for(&self, period: Duration) -> Counts {
        self.take_counts();
        sleep(period).await;
        self.take_counts()
    }
}

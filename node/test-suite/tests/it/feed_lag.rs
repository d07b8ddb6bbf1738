//! A replica that applies entries, but can't show that it is up to date, ends its feeds. The nodes are simulated, so that
//! the test can lose single messages between them. Time is paused.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::future::BoxFuture;
use futures_util::stream::BoxStream;
use rowlock_node::clock::Time;
use rowlock_node::config::Config;
use rowlock_node::host::{Limits, LogLength};
use rowlock_node::simulated::{Node, Reply, Request, RequiredVersion, SimulatedNetwork, World};
use rowlock_proto::version::ClusterVersion;
use rowlock_proto::{NodeId, ShardId, v1};
use rowlock_raft_store::engine::memory::MemEngine;
use rowlock_types::{CommandKind, ConsumerCommand};
use tokio::time::{Instant, sleep};

use crate::cluster::{Cluster, until};

const SHARD: ShardId = ShardId(0);
const LATENCY: Duration = Duration::from_millis(1);
/// Changes come so often that no feed is ever idle, since an idle one has a check of its own.
const CHANGE_INTERVAL: Duration = Duration::from_millis(250);
/// These changes take three times as long as the interval of the check.
const CHANGES: usize = 12;

type Feed = BoxStream<'static, Result<v1::WatchBatch, tonic::Status>>;

/// Clocks that follow tokio's.
#[derive(Debug)]
struct PausedTime(Instant);

impl Time for PausedTime {
    fn now(&self) -> std::time::Instant {
        Instant::now().into_std()
    }

    fn wall_us(&self) -> u64 {
        1_800_000_000_000_000 + u64::try_from(self.0.elapsed().as_micros()).unwrap()
    }
}

#[derive(Debug, Default)]
struct Network {
    nodes: Mutex<BTreeMap<NodeId, Arc<Node>>>,
    /// While set, a follower's read-index round fails, as it does if the follower is too far behind to finish it in time.
    loses_read_indexes: AtomicBool,
}

impl SimulatedNetwork for Network {
    fn ask(&self, to: NodeId, request: Request) -> BoxFuture<'_, Option<Reply>> {
        let is_read_index = matches!(
            &request,
            Request::Frame { frame, .. } if frame.kind() == v1::frame::Kind::ReadIndex
        );
        let is_lost = is_read_index && self.loses_read_indexes.load(Ordering::SeqCst);
        let node = self.nodes.lock().unwrap().get(&to).cloned().filter(|_| !is_lost);

        Box::pin(async move {
            sleep(LATENCY).await;
            let node = node?;
            Box::pin(node.serve(request)).await
        })
    }
}

/// Three nodes with one shard.
struct Scene {
    network: Arc<Network>,
    changes: u32,
}

impl Scene {
    async fn start() -> Self {
        // This cluster starts no node, and only provides their settings.
        let settings = Cluster::start_first(3, 0);
        let network = Arc::new(Network::default());
        let time = Arc::new(PausedTime(Instant::now()));

        for id in 1..=3 {
            let world = World {
                engine: Arc::new(MemEngine::new()),
                time: Arc::<PausedTime>::clone(&time),
                network: Arc::<Network>::clone(&network),
                log_length: LogLength::default(),
                limits: Limits::default(),
                event_cache_bytes: None,
                placements: None,
                spares: 0,
                version_max: ClusterVersion::NEWEST,
                required: RequiredVersion::default(),
            };
            let config = Config { shards: 1, ..settings.config(id) };
            let node = Box::pin(Node::open(&config, world)).await.unwrap();

            let rounds = node.rounds();
            tokio::spawn(async move {
                loop {
                    rounds.next().await.sync();
                }
            });
            network.nodes.lock().unwrap().insert(NodeId(id), Arc::new(node));
        }
        Self { network, changes: 0 }
    }

    /// Returns the leader, or a follower.
    fn find_node(&self, leads: bool) -> Option<Arc<Node>> {
        let nodes = self.network.nodes.lock().unwrap();
        nodes.values().find(|node| node.replica_statuses()[0].leads == leads).cloned()
    }

    /// Makes one change, by registering a consumer, and lets the followers apply it.
    async fn change(&mut self) {
        self.changes += 1;
        let name = format!("reader-{}", self.changes);

        let is_registered = async || {
            let Some(leader) = self.find_node(true) else { return false };
            let register = ConsumerCommand::Register { name: name.clone(), after: None };
            let timeout = Duration::from_secs(2);
            let answer = leader.propose(SHARD, CommandKind::Consumer(register), timeout);
            matches!(Box::pin(answer).await, Some(Ok(_)))
        };
        Box::pin(until("a leader that takes a command", is_registered)).await;
        sleep(CHANGE_INTERVAL).await;
    }

    /// Makes changes, and returns how many of them the feed delivers before it ends.
    async fn count_delivered(&mut self, feed: &mut Feed) -> usize {
        for delivered in 0..CHANGES {
            self.change().await;
            if !delivers_change(feed).await {
                return delivered;
            }
        }
        CHANGES
    }
}

async fn open_feed(node: &Node) -> Feed {
    node.watch(v1::WatchRequest { shard: SHARD.0, after: 0 }).await.unwrap()
}

/// Waits for the next changes. Returns false if the feed ends instead.
async fn delivers_change(feed: &mut Feed) -> bool {
    while let Some(batch) = feed.next().await {
        if !batch.unwrap().changes.is_empty() {
            return true;
        }
    }
    false
}

#[tokio::test(start_paused = true)]
async fn busy_follower_ends_its_feeds_while_it_cannot_show_that_it_is_current() {
    let mut scene = Box::pin(Scene::start()).await;
    scene.change().await;
    let follower = scene.find_node(false).unwrap();

    let mut feed = open_feed(&follower).await;
    assert!(delivers_change(&mut feed).await);
    assert_eq!(scene.count_delivered(&mut feed).await, CHANGES);

    // The last check counts for a second, in which at most four changes come.
    scene.network.loses_read_indexes.store(true, Ordering::SeqCst);
    let delivered = scene.count_delivered(&mut feed).await;
    assert!(delivered <= 4, "{delivered} changes");

    // A new feed still gets what the replica has, so that a shard without a majority can be read out.
    let mut feed = open_feed(&follower).await;
    assert!(delivers_change(&mut feed).await);

    scene.network.loses_read_indexes.store(false, Ordering::SeqCst);
    assert_eq!(scene.count_delivered(&mut feed).await, CHANGES);
}

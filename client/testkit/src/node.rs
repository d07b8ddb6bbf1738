//! The node itself, opened when it is first asked, and its clock.
//!
//! Rowlock's own tests use it directly, to copy, restore and upgrade a node. It is not part of the public API.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream::BoxStream;
use rowlock_client::transport::{Broken, Carried, Feed, Status, Transport};
use rowlock_client::{CLUSTER, key};
use rowlock_node::clock::Time;
use rowlock_node::config::{ClusterId, Config, Peers};
use rowlock_node::host::{Limits, LogLength};
use rowlock_node::simulated::{Node, Reply, Request, RequiredVersion, SimulatedNetwork, World};
use rowlock_proto::shard::SLOTS;
use rowlock_proto::version::ClusterVersion;
use rowlock_proto::{NodeId, ShardId, v1};
use rowlock_raft_store::engine::memory::MemEngine;
use rowlock_raft_store::state_machine::StateHandle;
use tokio::sync::OnceCell;
use tokio::task::JoinSet;

pub const ADDRESS: &str = "node-1:1";
pub const CLUSTER_ID: [u8; 16] = [9; 16];
const NODE: NodeId = NodeId(1);
const SHARD: ShardId = ShardId(0);
/// Call timeout at the node. The client may give up earlier; the node works on.
const CALL_TIMEOUT_MS: u32 = 60_000;

/// Clock that stands still until a test moves it.
#[derive(Debug)]
struct ManualClock {
    base: Instant,
    start_ms: u64,
    passed_ms: AtomicU64,
}

impl ManualClock {
    fn new(start_ms: u64) -> Self {
        Self { base: Instant::now(), start_ms, passed_ms: AtomicU64::new(0) }
    }

    fn ms(&self) -> u64 {
        self.start_ms + self.passed_ms.load(Ordering::SeqCst)
    }
}

impl Time for ManualClock {
    fn now(&self) -> Instant {
        self.base + Duration::from_millis(self.passed_ms.load(Ordering::SeqCst))
    }
    fn wall_us(&self) -> u64 {
        self.ms() * 1_000
    }
}

/// There is no other node to ask.
#[derive(Clone, Debug)]
struct NoPeers;

impl SimulatedNetwork for NoPeers {
    fn ask(&self, _: NodeId, _: Request) -> BoxFuture<'_, Option<Reply>> {
        Box::pin(async { None })
    }
}

#[derive(Debug)]
struct Running {
    node: Node,
    // The log writer ends with the node.
    _log_writer: JoinSet<()>,
}

/// One node, normally with one shard. Everything that is due by its clock is done before a call is served, and after
/// each command.
#[derive(Debug)]
pub struct LocalNode {
    engine: MemEngine,
    time: Arc<ManualClock>,
    initial_version: ClusterVersion,
    shard_count: u16,
    /// The chunks of the backup that the node begins with; empty if it begins without data.
    backup: Vec<Bytes>,
    /// True if the disk is a copy on which the shard already exists.
    has_shard: bool,
    /// Clock time of the last command that advanced the log's time.
    ticked_ms: AtomicU64,
    running: OnceCell<Running>,
}

impl LocalNode {
    pub fn new(now_ms: u64, version: ClusterVersion) -> Self {
        Self::on(MemEngine::new(), now_ms, version)
    }

    /// Creates a node with several shards. It can't be restored.
    pub fn with_shards(now_ms: u64, version: ClusterVersion, shard_count: u16) -> Self {
        Self { shard_count, ..Self::new(now_ms, version) }
    }

    fn on(engine: MemEngine, now_ms: u64, initial_version: ClusterVersion) -> Self {
        let (time, ticked_ms) = (Arc::new(ManualClock::new(now_ms)), AtomicU64::new(0));
        Self {
            engine,
            time,
            initial_version,
            shard_count: 1,
            backup: Vec::new(),
            has_shard: false,
            ticked_ms,
            running: OnceCell::new(),
        }
    }

    /// Creates another node, on a copy of the disk.
    pub fn copy(&self) -> Self {
        if let Some(running) = self.running.get() {
            // Flushed, so that the copy has less to replay from the log.
            running.node.flush().expect("memory does not fail");
        }

        let has_shard = self.has_shard || self.running.initialized();
        Self {
            has_shard,
            shard_count: self.shard_count,
            ..Self::on(self.engine.copy(), self.clock_ms(), self.initial_version)
        }
    }

    /// Creates the node of a new cluster, which begins with a backup of this one as it is now.
    pub async fn restored(&self) -> Self {
        assert_eq!(self.shard_count, 1, "the backup covers only one shard");

        let (_, mut reader) = self.state().await.save().expect("memory does not fail");
        let backup =
            std::iter::from_fn(|| reader.next_chunk().expect("memory does not fail")).collect();
        Self { backup, ..Self::new(self.clock_ms(), self.initial_version) }
    }

    pub(crate) fn shard_of(&self, slot: u32) -> ShardId {
        ShardId(slot % u32::from(self.shard_count))
    }

    pub fn clock_ms(&self) -> u64 {
        self.time.ms()
    }

    pub fn advance(&self, ms: u64) {
        self.time.passed_ms.fetch_add(ms, Ordering::SeqCst);
    }

    async fn open(&self) -> Running {
        let given = World {
            engine: Arc::new(self.engine.clone()),
            time: Arc::clone(&self.time) as Arc<dyn Time>,
            network: Arc::new(NoPeers),
            log_length: LogLength::default(),
            limits: Limits::default(),
            event_cache_bytes: None,
            placements: None,
            spares: 0,
            version_max: ClusterVersion::NEWEST,
            required: RequiredVersion::default(),
        };

        // Bootstrapping waits for an answer from Raft. On an existing shard, Raft at once votes for itself, and answers
        // only when that vote is synced. But nothing is synced before the node is open.
        let bootstrap = self.backup.is_empty() && !self.has_shard;
        let config =
            Config { bootstrap, shards: self.shard_count.into(), ..config(self.initial_version) };
        let node = Node::open(&config, given).await.expect("the configuration is valid");
        let (rounds, mut log_writer) = (node.rounds(), JoinSet::new());
        log_writer.spawn(async move {
            loop {
                rounds.next().await.sync();
            }
        });

        if !self.backup.is_empty() {
            node.restore(SHARD, &self.backup, self.time.start_ms)
                .await
                .expect("this build made the backup");
        }
        node.lead().await.expect("a single node wins its election");
        Running { node, _log_writer: log_writer }
    }

    /// Returns the node once everything that is due by now is done. Reads go by the time of the log, which any command
    /// advances: the one that is sent here does nothing else.
    async fn node(&self) -> &Node {
        let node = &self.running.get_or_init(|| Box::pin(self.open())).await.node;
        let now_ms = self.clock_ms();
        node.catch_up().await;
        if self.ticked_ms.load(Ordering::SeqCst) < now_ms {
            for shard in shards(self.shard_count) {
                drop(node.serve(Request::Call(Box::new(tick(shard)))).await);
            }
            node.catch_up().await;
            // Only now, or a concurrent call would read by the old time.
            self.ticked_ms.fetch_max(now_ms, Ordering::SeqCst);
        }
        node
    }

    pub(crate) async fn catch_up(&self) {
        Box::pin(self.node()).await;
    }

    pub async fn finalize(&self) {
        let node = self.node().await;
        for shard in shards(self.shard_count) {
            node.raise_version(shard, ClusterVersion::NEWEST)
                .await
                .expect("no other node has to agree");
        }
    }

    pub async fn collect_accounts(&self) {
        let node = self.node().await;
        node.flush().expect("memory does not fail");
        node.collect_accounts().await;
    }

    /// Returns the first shard's state, with everything done that is due by now.
    pub async fn state(&self) -> StateHandle {
        self.state_of(SHARD).await
    }

    pub async fn state_of(&self, shard: ShardId) -> StateHandle {
        self.node().await.state(shard).expect("the node has the shard")
    }

    pub async fn serve(&self, mut call: v1::Call) -> Result<v1::Answer, Broken> {
        call.timeout_ms = CALL_TIMEOUT_MS;
        let changes = matches!(call.body, Some(v1::call::Body::Command(_)));
        let node = self.node().await;
        let reply = node.serve(Request::Call(Box::new(call))).await;
        if changes {
            node.catch_up().await;
        }
        match reply {
            Some(Reply::Answer(answer)) => Ok(*answer),
            _ => Err(Broken::Sent),
        }
    }

    /// The change feed, as the node gives it.
    pub async fn follow(
        &self,
        request: v1::WatchRequest,
    ) -> Result<BoxStream<'static, Result<v1::WatchBatch, Status>>, Status> {
        self.node().await.watch(request).await
    }
}

impl Transport for LocalNode {
    fn call(
        &self,
        _: &str,
        call: v1::Call,
        _: tokio::time::Instant,
    ) -> Carried<'_, Result<v1::Answer, Broken>> {
        Box::pin(self.serve(call))
    }
    fn map(&self, _: &str) -> Carried<'_, Option<v1::ClusterMap>> {
        Box::pin(async { Some(map_with_shards(self.shard_count)) })
    }
    fn watch(&self, _: &str, request: v1::WatchRequest) -> Carried<'_, Result<Feed, Status>> {
        Box::pin(async move { Ok(Feed::new(self.follow(request).await?)) })
    }
}

fn shards(count: u16) -> impl Iterator<Item = ShardId> {
    (0..count.into()).map(ShardId)
}

/// Returns a command without effect: it yields the lease of a consumer that does not exist.
fn tick(shard: ShardId) -> v1::Call {
    let lease = v1::YieldConsumer { holder: "nobody".to_owned(), lease: 1 };
    let kind = Some(v1::consumer_command::Kind::Yield(lease));
    let consumer = v1::ConsumerCommand { name: "nobody".to_owned(), kind };
    let command = v1::Command {
        principal: CLUSTER.to_bytes().to_vec().into(),
        key: key::request_key().to_bytes().to_vec().into(),
        kind: Some(v1::command::Kind::Consumer(consumer)),
        ..v1::Command::default()
    };
    let body = Some(v1::call::Body::Command(command));
    // Slots are dealt out in turn, so a shard has the slot of its own number.
    v1::Call { slot: shard.0, timeout_ms: CALL_TIMEOUT_MS, body, ..v1::Call::default() }
}

/// Returns the node's cluster map, for callers that ask before the node is open.
pub fn map() -> v1::ClusterMap {
    map_with_shards(1)
}

fn map_with_shards(count: u16) -> v1::ClusterMap {
    let replicas = vec![v1::ReplicaEntry { replica: NODE.0, node: NODE.0 }];
    let entry = |shard: ShardId| v1::ShardEntry {
        shard: shard.0,
        replicas: replicas.clone(),
        leader_node: NODE.0,
    };

    v1::ClusterMap {
        cluster: CLUSTER_ID.to_vec().into(),
        epoch: 1,
        nodes: vec![v1::NodeEntry {
            node: NODE.0,
            addr: ADDRESS.to_owned(),
            metrics_addr: String::new(),
        }],
        shards: shards(count).map(entry).collect(),
        slots: (0..SLOTS).flat_map(|slot| (slot % count).to_le_bytes()).collect(),
    }
}

fn config(initial_version: ClusterVersion) -> Config {
    Config {
        data: "memory".into(),
        node: NODE,
        cluster: ClusterId(CLUSTER_ID),
        listen: ([127, 0, 0, 1], 1).into(),
        metrics_listen: ([127, 0, 0, 1], 2).into(),
        peers: Peers([(NODE, ADDRESS.to_owned())].into()),
        shards: 1,
        replicas: 1,
        bootstrap: true,
        initial_version,
        clock_bound: Duration::from_millis(250),
        disk: rowlock_node::config::DiskLimits::default(),
        memory: None,
        event_cache_mib: 64,
        user_cache_bytes: 64 << 20,
        archive_pinned_mib: 64,
        client_threads: 0,
        feed_pinned_mib: 64,
        feed_changes: 500_000,
        check: rowlock_node::config::CheckPace::default(),
        test_limits: rowlock_node::config::TestLimits::default(),
        placement: rowlock_node::config::Placement::default(),
        tls: None,
    }
}

//! The choice of replicas for feeds, stale reads and slow calls, on a model of a cluster and in paused time.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use futures_util::future::join_all;
use rowlock_client::transport::{Broken, Carried, Feed, Status, Transport};
use rowlock_client::types::{EventId, SeatMapHash, ShardId, UserId};
use rowlock_client::{Client, Config, key};
use rowlock_proto::shard::mix64;
use rowlock_proto::v1;
use rowlock_proto::v1::retry::Kind;
use tokio::time::{Instant, sleep, sleep_until};

use crate::fake::{grant, is_probe, retry};

const SHARDS: u32 = 3;
const HEARTBEAT: Duration = Duration::from_secs(2);
/// The manual promises that feeds are spread again within this time.
const SETTLED: Duration = Duration::from_secs(60);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fault {
    /// The node's port is closed.
    Stopped,
    /// The node has lost power, and answers nothing.
    Silent,
    /// The node is behind the leader, and ends its feeds.
    Lagging,
    /// The node takes this other node for the leader.
    Misled(u64),
}

#[derive(Debug, Default)]
struct State {
    /// Each has a replica of every shard.
    nodes: Vec<u64>,
    leader: u64,
    faults: BTreeMap<u64, Fault>,
    command_time: Duration,
    /// By node and shard. Each open feed holds a clone.
    feeds: BTreeMap<(u64, u32), Arc<()>>,
    feeds_opened: usize,
    /// Commands and queries by node, without probes.
    calls: BTreeMap<u64, usize>,
    probes: usize,
}

#[derive(Clone, Debug)]
struct Cluster(Arc<Mutex<State>>);

impl Cluster {
    fn new() -> Self {
        Self(Arc::new(Mutex::new(State { nodes: vec![1, 2, 3], leader: 1, ..State::default() })))
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap()
    }

    fn fault(&self, node: u64) -> Option<Fault> {
        self.state().faults.get(&node).copied()
    }

    async fn client(&self, seed: u32) -> Client {
        let config = Config { endpoints: vec!["2".to_owned()], ..Config::default() };
        Client::over(Arc::new(self.clone()), config, seed).await.unwrap()
    }

    /// Starts a client that follows every shard with two watchers, as an API server does.
    async fn server(&self, seed: u32) -> Client {
        let client = self.client(seed).await;
        for shard in (0..SHARDS).chain(0..SHARDS) {
            let mut watch = client.watch(ShardId(shard), 0);
            tokio::spawn(async move { while watch.next_shared().await.is_ok() {} });
        }
        client
    }

    async fn start_numbered_servers(&self, count: u32) {
        for position in 0..count {
            self.server(0).await.set_fleet_position(position);
        }
    }

    /// Asserts that each server has one feed of each shard, and that none of `nodes` has over 1.5 times its share.
    #[track_caller]
    fn assert_spread(&self, servers: u32, nodes: &[u64]) {
        let (state, servers) = (self.state(), servers as usize);
        for shard in 0..SHARDS {
            let open = |&node: &u64| {
                state.feeds.get(&(node, shard)).map_or(0, |feed| Arc::strong_count(feed) - 1)
            };
            let counts: Vec<usize> = nodes.iter().map(open).collect();
            let most = counts.iter().copied().max().unwrap();

            assert_eq!(counts.iter().sum::<usize>(), servers, "shard {shard}: {counts:?}");
            assert!(2 * most * nodes.len() <= 3 * servers, "shard {shard}: {counts:?}");
        }
    }

    fn calls(&self) -> Vec<(u64, usize)> {
        self.state().calls.iter().map(|(&node, &count)| (node, count)).collect()
    }

    async fn answer(
        &self,
        node: u64,
        call: v1::Call,
        deadline: Instant,
    ) -> Result<v1::Answer, Broken> {
        let (leader, command_time) = {
            let mut state = self.state();
            if is_probe(&call) {
                state.probes += 1;
            } else {
                *state.calls.entry(node).or_default() += 1;
            }
            (state.leader, state.command_time)
        };

        match self.fault(node) {
            Some(Fault::Stopped) => return Err(Broken::Unsent),
            Some(Fault::Silent | Fault::Lagging) => {
                sleep_until(deadline).await;
                return Err(Broken::Sent);
            }
            Some(Fault::Misled(other)) => return Ok(retry(&call, Kind::NotLeader, other)),
            None => {}
        }

        let is_stale = matches!(&call.body, Some(v1::call::Body::Query(query)) if query.stale);
        if node != leader && !is_stale {
            return Ok(retry(&call, Kind::NotLeader, leader));
        }
        if matches!(call.body, Some(v1::call::Body::Command(_))) {
            sleep(command_time).await;
            return Ok(grant(&call));
        }

        let found = v1::query_reply::Kind::Flag(v1::Flag { value: true });
        let reply = v1::QueryReply { kind: Some(found) };
        Ok(v1::Answer { id: call.id, at: None, body: Some(v1::answer::Body::Result(reply)) })
    }

    async fn feed(&self, node: u64, shard: u32) -> Result<Feed, Status> {
        match self.fault(node) {
            Some(Fault::Stopped) => return Err(Status::unavailable("connection refused")),
            Some(Fault::Silent) => std::future::pending::<()>().await,
            Some(Fault::Lagging | Fault::Misled(_)) | None => {}
        }

        let open = {
            let mut state = self.state();
            state.feeds_opened += 1;
            Arc::clone(state.feeds.entry((node, shard)).or_default())
        };
        let heartbeats =
            futures_util::stream::unfold((self.clone(), open), move |feed| async move {
                sleep(HEARTBEAT).await;
                match feed.0.fault(node) {
                    Some(Fault::Stopped | Fault::Lagging) => None,
                    Some(Fault::Silent) => std::future::pending().await,
                    Some(Fault::Misled(_)) | None => Some((Ok(v1::WatchBatch::default()), feed)),
                }
            });
        Ok(Feed::new(heartbeats))
    }
}

impl Transport for Cluster {
    fn call(
        &self,
        addr: &str,
        call: v1::Call,
        deadline: Instant,
    ) -> Carried<'_, Result<v1::Answer, Broken>> {
        Box::pin(self.answer(addr.parse().unwrap(), call, deadline))
    }

    fn map(&self, _: &str) -> Carried<'_, Option<v1::ClusterMap>> {
        let state = self.state();
        let entry = |&node: &u64| v1::NodeEntry {
            node,
            addr: node.to_string(),
            metrics_addr: String::new(),
        };
        let shard = |shard| {
            let replicas = state.nodes.iter().map(|&node| v1::ReplicaEntry { replica: node, node });
            v1::ShardEntry { shard, replicas: replicas.collect(), leader_node: state.leader }
        };
        let slots: Vec<u8> = (0..4096_u16).flat_map(|slot| (slot % 3).to_le_bytes()).collect();

        // Replicas move within an epoch.
        let map = v1::ClusterMap {
            cluster: vec![1; 16].into(),
            epoch: 1,
            nodes: state.nodes.iter().map(entry).collect(),
            shards: (0..SHARDS).map(shard).collect(),
            slots: slots.into(),
        };
        Box::pin(std::future::ready(Some(map)))
    }

    fn watch(&self, addr: &str, request: v1::WatchRequest) -> Carried<'_, Result<Feed, Status>> {
        Box::pin(self.feed(addr.parse().unwrap(), request.shard))
    }
}

#[tokio::test(start_paused = true)]
async fn feeds_of_two_hundred_servers_are_spread_without_numbers() {
    let cluster = Cluster::new();
    for server in 0..200 {
        cluster.server(u32::try_from(mix64(server) >> 32).unwrap()).await;
    }

    sleep(HEARTBEAT).await;
    cluster.assert_spread(200, &[1, 2, 3]);
}

#[tokio::test(start_paused = true)]
async fn feeds_leave_a_failed_node_and_return_once_it_is_current() {
    for (servers, fault) in [(4, Fault::Stopped), (4, Fault::Silent), (20, Fault::Stopped)] {
        let cluster = Cluster::new();
        cluster.start_numbered_servers(servers).await;
        sleep(SETTLED).await;
        cluster.assert_spread(servers, &[1, 2, 3]);

        cluster.state().faults.insert(3, fault);
        sleep(Duration::from_secs(10)).await;
        cluster.assert_spread(servers, &[1, 2]);

        // The node is back, but would delay its readers.
        cluster.state().faults.insert(3, Fault::Lagging);
        let opened = cluster.state().feeds_opened;
        sleep(SETTLED).await;
        assert_eq!(cluster.state().feeds_opened, opened, "no feed tries a replica that lags");

        cluster.state().faults.clear();
        sleep(SETTLED).await;
        cluster.assert_spread(servers, &[1, 2, 3]);
        assert!(Arc::strong_count(&cluster.state().feeds[&(3, 0)]) > 1, "node 3 serves again");
    }
}

#[tokio::test(start_paused = true)]
async fn feeds_find_the_node_that_replaces_another_without_any_call() {
    let cluster = Cluster::new();
    cluster.state().leader = 2;
    cluster.start_numbered_servers(9).await;
    sleep(HEARTBEAT).await;

    cluster.state().faults.insert(1, Fault::Stopped);
    cluster.state().nodes = vec![2, 3, 4];
    sleep(SETTLED).await;
    cluster.assert_spread(9, &[2, 3, 4]);
}

#[tokio::test(start_paused = true)]
async fn feeds_at_their_preferred_replicas_stay_open_and_cost_no_probes() {
    let cluster = Cluster::new();
    cluster.start_numbered_servers(1).await;
    sleep(SETTLED).await;

    let state = cluster.state();
    assert_eq!((state.feeds_opened, state.probes), (3, 0));
    let nodes: Vec<u64> = state.feeds.keys().map(|&(node, _)| node).collect();
    assert_eq!(nodes, [1, 2, 3], "one server's shards are on different nodes");
}

#[tokio::test(start_paused = true)]
async fn stale_reads_of_one_event_are_spread_over_the_followers() {
    let cluster = Cluster::new();
    for position in 0..10 {
        let reader = cluster.client(position).await.from_replicas(Duration::from_secs(1));
        reader.has_seat_map(EventId(1).slot(), SeatMapHash([1; 32])).await.unwrap();
    }
    assert_eq!(cluster.calls(), [(2, 5), (3, 5)]);
}

/// Makes a hundred holds at once.
async fn hold_all(client: &Client) {
    let hold = |seat: u32| async move {
        client.hold(EventId(1), &[seat], UserId(1), key::request_key()).await.unwrap();
    };
    join_all((0..100).map(hold)).await;
}

#[tokio::test(start_paused = true)]
async fn calls_to_a_silent_leader_go_to_its_successor_soon_after_the_election() {
    let (cluster, election) = (Cluster::new(), Duration::from_millis(800));
    let client = cluster.client(0).await;
    cluster.state().faults.insert(1, Fault::Silent);

    let began = Instant::now();
    let elect = async {
        sleep(election).await;
        cluster.state().leader = 2;
    };
    tokio::join!(hold_all(&client), elect);

    assert!(began.elapsed() <= election + Duration::from_millis(200), "{:?}", began.elapsed());
    assert_eq!(cluster.calls(), [(1, 100), (2, 100)]);
    assert!(cluster.state().probes <= 4, "the calls share their probes");
}

#[tokio::test(start_paused = true)]
async fn slow_leader_gets_each_call_once_even_if_a_follower_names_another() {
    let cluster = Cluster::new();
    let client = cluster.client(0).await;
    cluster.state().command_time = Duration::from_millis(400);
    hold_all(&client).await;
    assert_eq!(cluster.state().probes, 0);

    cluster.state().command_time = Duration::from_millis(1_800);
    cluster.state().faults.insert(3, Fault::Misled(2));
    hold_all(&client).await;

    assert_eq!(cluster.calls(), [(1, 200)]);
    assert!(cluster.state().probes <= 14, "the calls share their probes");
}

//! A cluster of nodes in this process, and a client that follows their redirects.

use std::collections::BTreeMap;
use std::net::{SocketAddr, TcpListener};
use std::path::PathBuf;
use std::time::Duration;

use bytes::Bytes;
use rowlock_node::config::{CheckPace, ClusterId, Config, Peers};
use rowlock_node::run::Node;
use rowlock_proto::seat_map::{Area, Category, Row, Seat, SeatMap, Section, Shape};
use rowlock_proto::v1::cluster_client::ClusterClient;
use rowlock_proto::v1::inventory_client::InventoryClient;
use rowlock_proto::v1::{answer, call, command, query, query_reply, reply, retry};
use rowlock_proto::version::ClusterVersion;
use rowlock_proto::{EventId, NodeId, Slot, v1};
use sha2::{Digest as _, Sha256};
use tempfile::TempDir;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tonic::transport::Channel;

pub(crate) use rowlock_testing::until;
use rowlock_testing::{Deadline, ports};

pub(crate) const CLUSTER: ClusterId = ClusterId([0xc1; 16]);
pub(crate) const SHARDS: u32 = 4;

/// Running nodes, and everything that is needed to start them again.
pub(crate) struct Cluster {
    nodes: BTreeMap<u64, Node>,
    addrs: BTreeMap<u64, SocketAddr>,
    dir: TempDir,
    event_cache_mib: u64,
    bootstrap: bool,
    /// Nodes that agree only to shards that begin at a lower cluster version than the newest.
    pub(crate) initial_versions: BTreeMap<u64, ClusterVersion>,
    /// Nodes that start with `--leaders-together`.
    pub(crate) leaders_together: Vec<u64>,
}

impl Cluster {
    pub(crate) fn start(nodes: u64) -> Self {
        Self::start_first(nodes, nodes)
    }

    /// Starts nodes with caches of size 0, which evict events and users as soon as they can.
    pub(crate) fn start_without_cache(nodes: u64) -> Self {
        Self::start_with(nodes, nodes, 0, true)
    }

    /// Starts the first `running` of `nodes` nodes. A shard is bootstrapped only once all its founding members run.
    pub(crate) fn start_first(nodes: u64, running: u64) -> Self {
        Self::start_with(nodes, running, 64, true)
    }

    /// Starts nodes whose shards wait for a backup.
    pub(crate) fn start_for_restore(nodes: u64) -> Self {
        Self::start_with(nodes, nodes, 64, false)
    }

    fn start_with(nodes: u64, running: u64, event_cache_mib: u64, bootstrap: bool) -> Self {
        let listeners: BTreeMap<u64, TcpListener> =
            (1..=nodes).map(|id| (id, listener())).collect();
        let addrs =
            listeners.iter().map(|(&id, listener)| (id, listener.local_addr().unwrap())).collect();
        let (nodes, dir) = (BTreeMap::new(), TempDir::new().unwrap());
        let mut cluster = Self {
            nodes,
            addrs,
            dir,
            event_cache_mib,
            bootstrap,
            initial_versions: BTreeMap::new(),
            leaders_together: Vec::new(),
        };
        for (id, listener) in listeners.into_iter().filter(|&(id, _)| id <= running) {
            let node = Node::start_on(cluster.config(id), listener).unwrap();
            cluster.nodes.insert(id, node);
        }
        cluster
    }

    pub(crate) fn config(&self, id: u64) -> Config {
        let peers = self.addrs.iter().map(|(&id, addr)| (NodeId(id), addr.to_string()));
        Config {
            data: self.data(id),
            node: NodeId(id),
            cluster: CLUSTER,
            listen: self.addrs[&id],
            metrics_listen: ([127, 0, 0, 1], 0).into(),
            peers: Peers(peers.collect()),
            shards: SHARDS,
            replicas: u32::try_from(self.addrs.len().min(3)).unwrap(),
            bootstrap: self.bootstrap,
            initial_version: *self.initial_versions.get(&id).unwrap_or(&ClusterVersion::NEWEST),
            clock_bound: Duration::from_millis(250),
            disk: rowlock_node::config::DiskLimits::default(),
            memory: None,
            event_cache_mib: self.event_cache_mib,
            user_cache_bytes: self.event_cache_mib << 20,
            archive_pinned_mib: 64,
            // So that each test of several nodes meets both ways of serving clients.
            client_threads: if id == 2 { 0 } else { 2 },
            feed_pinned_mib: 64,
            feed_changes: 500_000,
            check: CheckPace { check_interval_seconds: 1, ..CheckPace::default() },
            test_limits: rowlock_node::config::TestLimits::default(),
            placement: rowlock_node::config::Placement {
                leaders_together: self.leaders_together.contains(&id),
                ..Default::default()
            },
            tls: None,
        }
    }

    /// Returns the data directory of a node.
    pub(crate) fn data(&self, id: u64) -> PathBuf {
        self.dir.path().join(format!("node-{id}"))
    }

    pub(crate) fn stop(&mut self, id: u64) {
        self.nodes.remove(&id).unwrap().stop().unwrap();
    }

    pub(crate) fn restart(&mut self, id: u64) {
        let node = Node::start(self.config(id)).unwrap();
        self.nodes.insert(id, node);
    }

    /// Starts a node again on another port, which the others do not know.
    pub(crate) fn restart_on_new_port(&mut self, id: u64) {
        let listener = listener();
        self.addrs.insert(id, listener.local_addr().unwrap());
        let node = Node::start_on(self.config(id), listener).unwrap();
        self.nodes.insert(id, node);
    }

    pub(crate) fn running(&self) -> Vec<u64> {
        self.nodes.keys().copied().collect()
    }

    pub(crate) fn addr(&self, id: u64) -> SocketAddr {
        self.addrs[&id]
    }

    pub(crate) fn client(&self) -> Client {
        let channels =
            self.nodes.keys().map(|&id| (id, channel(self.addrs[&id]))).collect::<BTreeMap<_, _>>();
        Client { channels, next_key: 0 }
    }

    /// Returns a client that passes for a node, so that the Raft threads serve its connections.
    pub(crate) fn client_as_peer(&self) -> Client {
        let channels = self.nodes.keys().map(|&id| (id, peer_channel(self.addrs[&id]))).collect();
        Client { channels, next_key: 1 << 32 }
    }

    /// Returns the runtimes of all nodes' client threads.
    pub(crate) fn client_runtimes(&self) -> Vec<tokio::runtime::Handle> {
        self.nodes.values().flat_map(Node::client_runtimes).collect()
    }

    /// Returns the sum of a node's metrics that begin with `name` and have this label.
    pub(crate) async fn metric(&self, id: u64, name: &str, label: &str) -> u64 {
        let mut stream = TcpStream::connect(self.nodes[&id].metrics_addr()).await.unwrap();
        let get = b"GET /metrics HTTP/1.1\r\nhost: node\r\nconnection: close\r\n\r\n";
        stream.write_all(get).await.unwrap();
        let mut text = String::new();
        stream.read_to_string(&mut text).await.unwrap();
        let lines = text.lines().filter(|line| line.starts_with(name) && line.contains(label));
        lines.map(|line| line.rsplit(' ').next().unwrap().parse::<u64>().unwrap()).sum()
    }

    pub(crate) async fn status(&self, id: u64) -> v1::StatusReply {
        let mut admin = ClusterClient::new(channel(self.addrs[&id]));
        admin.status(v1::StatusRequest {}).await.unwrap().into_inner()
    }

    /// Waits until a node leads the shard, and returns it.
    pub(crate) async fn leader(&self, shard: u32) -> u64 {
        let mut found = None;
        until("a leader", async || {
            for id in self.running() {
                let status = self.status(id).await;
                let leads = |r: &&v1::ReplicaStatus| r.shard == shard && r.role == "leader";
                if status.replicas.iter().find(leads).is_some() {
                    found = Some(id);
                    return true;
                }
            }
            false
        })
        .await;
        found.unwrap()
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        // All at once: a node that stops alone would wait for others to take over its shards.
        let nodes = std::mem::take(&mut self.nodes);
        let stops: Vec<_> =
            nodes.into_values().map(|node| std::thread::spawn(move || node.stop())).collect();
        for stop in stops {
            drop(stop.join());
        }
    }
}

/// Listens on a reserved port: a node that starts again must find its port free.
fn listener() -> TcpListener {
    TcpListener::bind(("127.0.0.1", ports::reserve(1))).expect("a reserved port is free")
}

pub(crate) fn channel(addr: SocketAddr) -> Channel {
    Channel::from_shared(format!("http://{addr}")).unwrap().connect_lazy()
}

/// Returns a channel as one node opens it to another.
pub(crate) fn peer_channel(addr: SocketAddr) -> Channel {
    rowlock_node::net::peer::channel(&addr.to_string(), None).unwrap()
}

/// A client that tries the nodes in turn until a call gets a final answer.
pub(crate) struct Client {
    channels: BTreeMap<u64, Channel>,
    next_key: u64,
}

/// Final answer to a call: anything but a retry.
#[derive(Debug)]
pub(crate) enum Decided {
    Reply(reply::Kind),
    Found(query_reply::Kind),
    Refusal(v1::Refusal),
}

impl Client {
    pub(crate) fn key(&mut self) -> Bytes {
        self.next_key += 1;
        Bytes::copy_from_slice(&u128::from(self.next_key).to_be_bytes())
    }

    pub(crate) async fn execute(
        &mut self,
        slot: Slot,
        body: call::Body,
    ) -> (v1::Position, Decided) {
        let deadline = Deadline::default();
        loop {
            for channel in self.channels.values() {
                let call = v1::Call {
                    id: 7,
                    slot: slot.number().into(),
                    timeout_ms: 2000,
                    trace: None,
                    body: Some(body.clone()),
                };
                let Ok(answer) = InventoryClient::new(channel.clone()).execute(call).await else {
                    continue;
                };
                let answer = answer.into_inner();
                assert_eq!(answer.id, 7);
                let at = answer.at.unwrap_or_default();
                match answer.body.unwrap() {
                    answer::Body::Reply(reply) => return (at, Decided::Reply(reply.kind.unwrap())),
                    answer::Body::Result(found) => {
                        return (at, Decided::Found(found.kind.unwrap()));
                    }
                    answer::Body::Refusal(refusal) => return (at, Decided::Refusal(refusal)),
                    answer::Body::Retry(retry) => {
                        assert_ne!(retry.kind(), retry::Kind::Unspecified);
                        assert_ne!(retry.kind(), retry::Kind::WrongNode);
                    }
                }
            }
            deadline.pause("no node decides the call").await;
        }
    }

    pub(crate) async fn command(
        &mut self,
        slot: Slot,
        key: Bytes,
        kind: command::Kind,
    ) -> (v1::Position, Decided) {
        let command = v1::Command { principal: user(1), by: Bytes::new(), key, kind: Some(kind) };
        self.execute(slot, call::Body::Command(command)).await
    }

    /// Sends a command that must succeed.
    pub(crate) async fn done(&mut self, slot: Slot, kind: command::Kind) -> reply::Kind {
        let key = self.key();
        match self.command(slot, key, kind).await.1 {
            Decided::Reply(reply) => reply,
            other => panic!("{other:?}"),
        }
    }

    pub(crate) async fn query(&mut self, slot: Slot, kind: query::Kind) -> query_reply::Kind {
        let query = v1::Query { kind: Some(kind), ..v1::Query::default() };
        match self.execute(slot, call::Body::Query(query)).await.1 {
            Decided::Found(found) => found,
            other => panic!("{other:?}"),
        }
    }

    /// Stores the map of a hall with a hundred seats and a floor for five, and returns its hash.
    pub(crate) async fn hall(&mut self, slot: Slot) -> Bytes {
        let bytes = hall();
        let map = Bytes::copy_from_slice(&Sha256::digest(&bytes));
        let part = v1::PutSeatMapPart { map: map.clone(), part: 0, parts: 1, data: bytes.into() };
        self.done(slot, command::Kind::PutSeatMapPart(part)).await;
        map
    }

    /// Creates an event in that hall, and puts it on sale.
    pub(crate) async fn event_on_sale(&mut self, number: u128, hold_ttl_ms: u64) -> EventId {
        let event = EventId(number);
        let map = self.hall(event.slot()).await;
        let spec = v1::EventSpec {
            name: "An evening".into(),
            venue: Bytes::copy_from_slice(&[9; 16]),
            venue_name: "The hall".into(),
            date_ms: 4_000_000_000_000,
            sale_start_ms: 1,
            currency: "EUR".into(),
            prices: vec![4000],
            hold_ttl_ms,
            map,
            ..v1::EventSpec::default()
        };
        let id = Bytes::copy_from_slice(&event.to_bytes());
        let create = v1::CreateEvent { event: id.clone(), spec: Some(spec) };
        self.done(event.slot(), command::Kind::CreateEvent(create)).await;
        let publish = v1::PublishEvent { event: id };
        self.done(event.slot(), command::Kind::PublishEvent(publish)).await;
        event
    }

    pub(crate) async fn hold(&mut self, event: EventId, seats: &[u32]) -> v1::Booking {
        match self.done(event.slot(), hold(event, seats)).await {
            reply::Kind::Booking(booking) => booking,
            other => panic!("{other:?}"),
        }
    }

    /// The states of the event's seats, one byte a seat.
    pub(crate) async fn seats(&mut self, event: EventId) -> Bytes {
        let event_id = Bytes::copy_from_slice(&event.to_bytes());
        let get = query::Kind::GetSeats(v1::GetSeats { event: event_id });
        match self.query(event.slot(), get).await {
            query_reply::Kind::Seats(seats) => seats.states,
            other => panic!("{other:?}"),
        }
    }
}

pub(crate) fn user(number: u128) -> Bytes {
    Bytes::copy_from_slice(&number.to_be_bytes())
}

pub(crate) fn hold(event: EventId, seats: &[u32]) -> command::Kind {
    let event = Bytes::copy_from_slice(&event.to_bytes());
    command::Kind::HoldSeats(v1::HoldSeats { event, seats: seats.to_vec() })
}

fn hall() -> Vec<u8> {
    let seat = |number: i32| Seat {
        label: number.to_string(),
        x_mm: number * 500,
        y_mm: 0,
        category: 0,
        flags: 0,
    };
    let row = Row { label: "A".into(), shape: Shape::Line, seats: (0..100).map(seat).collect() };
    let floor = Area {
        name: "Floor".into(),
        category: 0,
        capacity: 5,
        x_mm: 0,
        y_mm: 500,
        width_mm: 2_000,
        height_mm: 500,
    };
    let map = SeatMap {
        width_mm: 50_000,
        height_mm: 1_000,
        focus_mm: None,
        categories: vec![Category { name: "All".into(), colour: 0 }],
        sections: vec![Section { name: "Stalls".into(), rows: vec![row] }],
        areas: vec![floor],
    };
    map.encode().unwrap()
}

//! The start of a server on a cluster below the minimum version, or with silent shards.

use std::sync::{Arc, Mutex};

use futures_util::FutureExt as _;
use rowlock_api_server::version_gate::{OldShard, VersionGate};
use rowlock_client::transport::{Broken, Carried, Feed, Status, Transport};
use rowlock_client::{Client, Config};
use rowlock_proto::version::ClusterVersion;
use rowlock_proto::{ShardId, v1};
use rowlock_testkit::node::{ADDRESS, LocalNode};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};

use crate::cluster::Cluster;
use crate::harness::listen;

const OLD: ClusterVersion = ClusterVersion::V3;

/// Two shards, each of which is silent or answers at a version of its own.
#[derive(Debug, Default)]
struct TwoShards {
    nodes: Mutex<[Option<Arc<LocalNode>>; 2]>,
}

fn node_at(version: ClusterVersion) -> LocalNode {
    let now_ms = u64::try_from(jiff::Timestamp::now().as_millisecond()).unwrap();
    LocalNode::with_shards(now_ms, version, 2)
}

impl TwoShards {
    async fn silent() -> (Arc<Self>, VersionGate) {
        let shards = Arc::new(Self::default());
        let config = Config { endpoints: vec![ADDRESS.to_owned()], ..Config::default() };
        let transport = Arc::clone(&shards) as Arc<dyn Transport>;
        let client = Client::over(transport, config, 1).await.unwrap();
        (shards, VersionGate::new(&client))
    }

    fn answer_at(&self, shard: usize, version: ClusterVersion) {
        self.nodes.lock().unwrap()[shard] = Some(Arc::new(node_at(version)));
    }
}

impl Transport for TwoShards {
    fn call(
        &self,
        _: &str,
        call: v1::Call,
        _: tokio::time::Instant,
    ) -> Carried<'_, Result<v1::Answer, Broken>> {
        let shard = usize::try_from(call.slot % 2).unwrap();
        let node = self.nodes.lock().unwrap()[shard].clone();
        Box::pin(async move { node.ok_or(Broken::Unsent)?.serve(call).await })
    }

    fn map(&self, _: &str) -> Carried<'_, Option<v1::ClusterMap>> {
        Box::pin(async { Transport::map(&node_at(ClusterVersion::NEWEST), ADDRESS).await })
    }

    fn watch(&self, _: &str, _: v1::WatchRequest) -> Carried<'_, Result<Feed, Status>> {
        unreachable!("the gate follows no feed")
    }
}

/// Returns the whole response. It comes only from a gate that has decided to wait.
async fn get(listener: &TcpListener, path: &str) -> String {
    let mut stream = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
    let request = format!("GET {path} HTTP/1.1\r\nhost: shop\r\nconnection: close\r\n\r\n");
    stream.write_all(request.as_bytes()).await.unwrap();

    let mut response = String::new();
    stream.read_to_string(&mut response).await.unwrap();
    response
}

/// Checks that the server is alive but not ready, and that it starts after `remedy`.
async fn check_waits_for(gate: &mut VersionGate, remedy: impl Future<Output = ()>) {
    let (listener, _) = listen().await;
    let listeners = [&listener];
    let mut waiting = Box::pin(gate.wait(&listeners));

    let probes = async {
        assert!(get(&listener, "/healthz").await.starts_with("HTTP/1.1 200"));
        for path in ["/readyz", "/"] {
            let response = get(&listener, path).await;
            assert!(response.starts_with("HTTP/1.1 503"), "{response}");
            assert!(response.contains("rowctl upgrade finalize --minimum"), "{response}");
        }
    };
    tokio::select! {
        _ = &mut waiting => panic!("the server has started"),
        () = probes => {}
    }

    let (started, ()) = tokio::join!(waiting, remedy);
    started.unwrap();

    // The socket is still open for the server.
    TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
}

#[tokio::test]
async fn server_waits_below_the_minimum_and_starts_after_the_raise() {
    let cluster = Cluster::at_version(OLD);
    let mut gate = VersionGate::new(&cluster);

    Box::pin(check_waits_for(&mut gate, cluster.finalize())).await;

    assert_eq!(gate.check_silent_shards().await, Ok(()));
}

#[tokio::test]
async fn server_waits_while_one_shard_is_below_the_minimum() {
    let (shards, mut gate) = TwoShards::silent().await;
    shards.answer_at(0, ClusterVersion::NEWEST);
    shards.answer_at(1, OLD);

    check_waits_for(&mut gate, async { shards.answer_at(1, ClusterVersion::MINIMUM) }).await;
}

#[tokio::test]
async fn server_waits_until_some_shard_answers() {
    let (shards, mut gate) = TwoShards::silent().await;

    check_waits_for(&mut gate, async { shards.answer_at(0, ClusterVersion::MINIMUM) }).await;
}

#[tokio::test]
async fn silent_shard_lets_the_server_start_and_is_checked_at_its_first_answer() {
    let old = OldShard { shard: ShardId(1), version: OLD };
    assert!(old.to_string().contains("rowctl upgrade finalize --minimum"));

    for (version, expected) in [(ClusterVersion::MINIMUM, Ok(())), (OLD, Err(old))] {
        let (shards, mut gate) = TwoShards::silent().await;
        shards.answer_at(0, ClusterVersion::MINIMUM);
        gate.wait(&[]).await.unwrap();

        let mut checking = Box::pin(gate.check_silent_shards());
        assert!(checking.as_mut().now_or_never().is_none());

        shards.answer_at(1, version);
        assert_eq!(checking.await, expected);
    }
}

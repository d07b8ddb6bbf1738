//! The limits of tunnels, the errors without one, and the pings that free connections.

use std::time::Duration;

use rowlock_client::{Client, Config};
use rowlock_cluster_admin::certs::{Authority, Issued};
use rowlock_proto::v1;
use rowlock_proto::v1::cluster_client::ClusterClient;
use rowlock_proto::v1::inventory_client::InventoryClient;
use rowlock_testing::{PATIENCE, ports, until};
use rowlock_tls::tunnel::{self, Answer, Target};
use rowlock_tls::{Dialer, Files, Role, Tls};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tonic::Code;
use tonic::transport::{Channel, Endpoint};

use crate::support::playground::Playground;

/// The preface of HTTP/2, and an empty SETTINGS frame.
const GREETING: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0";

fn endpoint(addr: &str) -> Endpoint {
    Endpoint::from_shared(format!("http://{addr}")).unwrap()
}

async fn cluster_id(cluster: &Playground, tls: Option<&Tls>) -> [u8; 16] {
    let channel = rowlock_tls::connect(&endpoint(&cluster.addr(1)), tls).await.unwrap();
    let map = InventoryClient::new(channel).get_map(v1::GetMapRequest {}).await.unwrap();
    map.into_inner().cluster[..].try_into().unwrap()
}

/// Returns a channel to `node`, which the caller knows at a closed port, and so reaches only through node 1.
async fn through_first(
    cluster: &Playground,
    tls: Option<Tls>,
    node: u64,
) -> ClusterClient<Channel> {
    let id = cluster_id(cluster, tls.as_ref()).await;
    let closed = format!("127.0.0.1:{}", ports::reserve(1));

    let dialer = Dialer::default().with_tls(tls);
    dialer.set_nodes(&id, [(closed.as_str(), node)].into_iter());
    dialer.add_endpoints(&id, &[cluster.addr(1)]);
    ClusterClient::new(dialer.channel(&endpoint(&closed)))
}

#[tokio::test]
async fn relayed_call_keeps_its_callers_role_audit_and_revocation() {
    let cluster = Playground::start("--apis 0");
    let certs = cluster.data.join("certs");
    let authority = Authority::open(&certs).unwrap();
    let tls = |role, name| {
        let issued = authority.issue(&authority.identity(role, name).unwrap(), &[], 1);
        let Issued { cert, key, .. } = issued.unwrap();
        Some(Tls::open(Files { ca: certs.join("ca.crt"), cert, key }).unwrap())
    };

    // The relaying node could make this call itself.
    let mut shop = through_first(&cluster, tls(Role::Api, "shop"), 2).await;
    let refused = shop.status(v1::StatusRequest {}).await.unwrap_err();
    assert_eq!(refused.code(), Code::PermissionDenied, "{refused}");
    cluster.logged(2, &["call refused", "api/shop", "Cluster/Status"]);

    let mut ann = through_first(&cluster, tls(Role::Operator, "ann"), 2).await;
    assert_eq!(ann.status(v1::StatusRequest {}).await.unwrap().into_inner().node, 2);
    ann.compact(v1::CompactRequest {}).await.unwrap();

    // The address in the target's audit log leads to the relay's line, which has the caller's own.
    cluster.logged(1, &["audit", "relaying a connection", "operator/ann", "node=2"]);
    let relay_log = cluster.log(1);
    let relayed_as = relay_log.split("relayed_as=").last().unwrap().split_whitespace().next();
    cluster.logged(2, &["audit", "operator/ann", "Cluster/Compact", relayed_as.unwrap()]);

    cluster.json("cert revoke operator ann --yes");
    until("ann is refused", async || ann.status(v1::StatusRequest {}).await.is_err()).await;
}

#[tokio::test]
async fn tunnel_leads_only_to_members_and_carries_only_grpc_with_tls() {
    let cluster = Playground::start("--apis 0");
    let tls = cluster.tls();
    let id = cluster_id(&cluster, Some(&tls)).await;
    let request = async |cluster_id, node| {
        let mut relay = tls.connect_to_relay(&cluster.addr(1)).await.unwrap();
        let answer = tunnel::request(&mut relay, Target { cluster: cluster_id, node }).await;
        (answer.unwrap().unwrap(), relay)
    };

    assert_eq!(request(id, 4).await.0, Answer::NotMember);
    assert_eq!(request([7; 16], 2).await.0, Answer::NotMember);
    assert_eq!(request([7; 16], 1).await.0, Answer::NotMember);

    // A node answers each of these hellos, so only the relay can end the connection in silence.
    for (protocol, passes) in [("h2", true), ("rowlock-relay/1", false), ("rowlock-raft/1", false)]
    {
        let (answer, mut relay) = request(id, 2).await;
        assert_eq!(answer, Answer::Open);
        relay.write_all(&client_hello(protocol)).await.unwrap();
        relay.flush().await.unwrap();
        assert_eq!(relay.read_u8().await.is_ok(), passes, "{protocol}");
    }

    let (_, mut relay) = request(id, 2).await;
    relay.write_all(GREETING).await.unwrap();
    relay.flush().await.unwrap();
    assert!(relay.read_u8().await.is_err());
    assert!(!cluster.log(2).contains("does not use TLS"), "the bytes have reached node 2");
}

fn client_hello(protocol: &str) -> Vec<u8> {
    #[expect(deprecated, reason = "only for its lack of post-quantum key exchange")]
    let provider = rustls::crypto::ring::default_provider();
    let mut config = rustls::ClientConfig::builder_with_provider(provider.into())
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_root_certificates(rustls::RootCertStore::empty())
        .with_no_client_auth();
    config.alpn_protocols = vec![protocol.into()];

    let name = "node.invalid".try_into().unwrap();
    let mut hello = Vec::new();
    rustls::ClientConnection::new(config.into(), name).unwrap().write_tls(&mut hello).unwrap();
    hello
}

#[tokio::test]
async fn nodes_without_tls_relay_too_and_errors_name_the_addresses() {
    let cluster = Playground::start("--apis 0 --without-tls");
    for node in [1, 3] {
        let status = through_first(&cluster, None, node).await.status(v1::StatusRequest {}).await;
        assert_eq!(status.unwrap().into_inner().node, node);
    }

    let config = Config { endpoints: vec![cluster.addr(1)], ..Config::default() };
    let client = Client::connect_with(config, None).await.unwrap();

    cluster.kill(3);
    let status = through_first(&cluster, None, 3).await.status(v1::StatusRequest {}).await;
    let error = rowlock_cluster_admin::status_error(status.unwrap_err()).to_string();
    assert!(
        error.ends_with(&format!("through {}: connection refused", cluster.addr(1))),
        "{error}"
    );

    cluster.kill(2);
    cluster.kill(1);
    let error = client.with_call_timeout(Duration::from_secs(1)).events().await.unwrap_err();
    let is_named =
        |node| error.to_string().contains(&format!("node {node} at {}", cluster.addr(node)));
    assert!((1..=3).any(is_named), "{error}");
}

#[tokio::test]
async fn node_drops_a_client_that_answers_no_ping() {
    let cluster = Playground::start("--nodes 1 --apis 0 --without-tls");
    let mut vanished = TcpStream::connect(cluster.addr(1)).await.unwrap();
    vanished.write_all(GREETING).await.unwrap();

    let mut heard = Vec::new();
    timeout(PATIENCE, vanished.read_to_end(&mut heard)).await.unwrap().unwrap();
    let ping_header = [0, 0, 8, 6, 0, 0, 0, 0, 0];
    assert!(heard.windows(ping_header.len()).any(|bytes| bytes == ping_header), "{heard:?}");
}

//! The set-up of real runs: its draw, the evidence for it, and paths between nodes that share their addresses.

use std::collections::BTreeSet;
use std::net::SocketAddr;

use rowlock_jepsen_base::history::setup::{EVENT_CACHE_KIB, Setup};
use rowlock_jepsen_checker::setup::{Node, check};
use rowlock_jepsen_real::proxy::{End, Gate, Network};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};

const LOG: &str = "WARN test=TestLimits { test_event_cache_kib: Some(0) }
INFO serving groups=3 client_threads=2
INFO connection up node=2 framed=true";
const METRICS: &str = r#"rowlock_certificate_expiration_timestamp_seconds{certificate="own"} 9
rowlock_plain_connections 0
rowlock_user_cache{shard="0",what="loads"} 11
rowlock_user_cache{shard="0",what="evictions"} 12
rowlock_event_cache{shard="0",what="loads"} 13
rowlock_event_cache{shard="0",what="evictions"} 14"#;

#[test]
fn doctored_evidence_is_rejected() {
    let limits = [(EVENT_CACHE_KIB, 0)].into();
    let setup = Setup { zones: 3, user_cache_mib: Some(0), limits, ..Setup::default() };
    let setup = Setup { client_threads: Some(2), ..setup };
    let found = |from: &str, to: &str| {
        let [log, metrics, zone] = [LOG, METRICS, "zone-1"].map(|text| text.replace(from, to));
        let node = Node { id: 1, log, metrics, zone };
        check(&setup, &[node.clone(), node])
    };
    assert_eq!(found("", ""), []);
    for (from, to, said) in [
        ("framed=true", "framed=false", "0 framed and 1 gRPC"),
        ("connection up", "connection down", "0 framed and 0 gRPC"),
        ("connections 0", "connections 1", "TLS"),
        ("rowlock_certificate", "# HELP rowlock_certificate", "TLS"),
        (METRICS, "", "TLS"),
        ("zone-1", "", "no zone"),
        ("threads=2", "threads=0", "2 client threads"),
        ("Some(0)", "None", EVENT_CACHE_KIB),
        ("11", "0", "user cache had 0 loads"),
        ("13", "0", "event cache had 0 loads"),
        ("14", "0", "0 evictions"),
    ] {
        assert!(found(from, to).iter().any(|it| it.what.contains(said)), "{from} as {to}");
    }
    assert_ne!(check(&Setup::default(), &[]), []);
}

#[test]
fn seeds_always_draw_tls_and_soon_every_value() {
    let drawn: Vec<Setup> = (0..32).map(|seed| Setup::of(seed, 3)).collect();
    assert_eq!(drawn[7], Setup::of(7, 3));
    assert!(drawn.iter().all(|setup| setup.tls));
    for four in drawn.windows(4) {
        let kinds: BTreeSet<_> =
            four.iter().map(|it| (it.zones, it.has_tiny_user_cache())).collect();
        assert_eq!(kinds.len(), 4);
    }
    for name in drawn.iter().flat_map(|setup| setup.limits.keys()) {
        let values: BTreeSet<_> = drawn.iter().map(|setup| setup.limits.get(name)).collect();
        assert_eq!(values.len(), 3, "{name}");
    }
    let threads: BTreeSet<_> = drawn.iter().filter_map(|setup| setup.client_threads).collect();
    assert_eq!(threads, BTreeSet::from([0, 2, 4]));
    assert_eq!(Setup::of(0, 2).zones, 0);
}

#[test]
fn replacement_gets_the_zone_of_the_lost_node() {
    let setup = Setup { zones: 3, ..Setup::default() };
    assert_eq!(setup.next_zone(&["zone-1", "zone-3"]).unwrap(), "zone-2");
    assert_eq!(Setup::default().next_zone(&[]), None);
}

async fn is_greeted(address: SocketAddr) -> bool {
    TcpStream::connect(address).await.unwrap().read_u8().await.is_ok()
}

#[tokio::test]
async fn node_that_dials_the_address_for_clients_obeys_its_own_gate() {
    let server = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let target = server.local_addr().unwrap();
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = server.accept().await {
            stream.write_u8(1).await.unwrap();
        }
    });
    let (mut network, one, two) = (Network::default(), End::Node(1), End::Node(2));
    let shared = network.open(End::Clients, two, target).await.unwrap();
    network.open(one, two, target).await.unwrap();
    network.set(one, two, Gate::Refuse);
    network.identify(1, u32::MAX);
    assert!(is_greeted(shared).await, "another process is node 1");
    network.identify(1, std::process::id());
    assert!(!is_greeted(shared).await);
    network.heal();
    network.set(End::Clients, two, Gate::Refuse);
    assert!(is_greeted(shared).await);
}

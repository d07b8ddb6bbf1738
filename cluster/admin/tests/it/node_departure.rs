//! Tests of `src/nodes/departure.rs`.

use rowlock_cluster_admin::certs::Authority;
use rowlock_cluster_admin::certs::machine::Machine;
use rowlock_cluster_admin::nodes::departure::{
    Ended, end_certificates, host_answers, may_be_announced,
};
use rowlock_cluster_base::context::inventory::{self, ApiServer, Inventory};
use rowlock_proto::v1;
use tokio::net::TcpSocket;

use crate::certs::CLUSTER;

#[test]
fn only_a_lost_machine_loses_more_than_the_certificate_of_its_node() {
    let dir = tempfile::tempdir().unwrap();
    let (authority, _) = Authority::create(dir.path(), CLUSTER, 10).unwrap();
    let machine = Machine { name: "c".to_owned(), node: Some(3) };
    let all = machine.identities(&authority).unwrap();
    for identity in &all {
        authority.provide(identity).unwrap();
    }

    let kept = end_certificates(&authority, 3, Some(&machine), false).unwrap();
    assert_eq!(kept, Ended { revoked: all[..1].to_vec(), valid: all[1..].to_vec() });

    let lost = end_certificates(&authority, 3, Some(&machine), true).unwrap();
    assert_eq!(lost, Ended { revoked: all, valid: Vec::new() });
}

#[tokio::test]
async fn host_that_refuses_a_connection_is_alive() {
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let address = socket.local_addr().unwrap().to_string();
    assert!(host_answers(&address).await);

    let _listener = socket.listen(1).unwrap();
    assert!(host_answers(&address).await);
}

#[test]
fn running_api_server_counts_as_the_machines_unless_it_is_anothers() {
    let machine = |name: &str, address: &str| inventory::Machine {
        name: name.to_owned(),
        address: address.to_owned(),
        api: Some(ApiServer { url: format!("http://{address}:8080"), ..Default::default() }),
        ..Default::default()
    };
    let machines =
        vec![machine("a", "192.0.2.1"), machine("b", "web2.example"), machine("c", "192.0.2.3")];
    let inventory = Inventory { machines, ..Default::default() };

    for (name, age_ms, expected) in [
        ("web1/192.0.2.1:8080", 0, false),
        ("web2/0.0.0.0:8080", 0, false),
        ("web3/192.0.2.3:8080", 0, true),
        ("web3/192.0.2.3:8080", 60_000, false),
        ("unknown/0.0.0.0:8080", 0, true),
    ] {
        let server = v1::ApiServer { name: name.to_owned(), age_ms, ..Default::default() };
        let found = may_be_announced(&inventory, &inventory.machines[2], &[server]);
        assert_eq!(found, expected, "{name}, {age_ms}");
    }
}

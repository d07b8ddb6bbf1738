//! Access to nodes: real processes, with certificates as operators make them.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use rowlock_client::types::{ErrorCode, ShardId};
use rowlock_client::{CLUSTER, Client, Config, ConnectError, key};
use rowlock_cluster_admin::certs::{Authority, Issued};
use rowlock_proto::v1;
use rowlock_proto::v1::backup_client::BackupClient;
use rowlock_proto::v1::change_request::Change;
use rowlock_proto::v1::cluster_client::ClusterClient;
use rowlock_proto::v1::members_client::MembersClient;
use rowlock_testing::{logged, run};
use rowlock_tls::{Files, Identity, Role, Tls};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tonic::Code;
use tonic::transport::{Channel, Endpoint};

use crate::support::playground::{Playground, free_ports};
use crate::support::{Rowctl, require_servers, rowctl, start_node};

/// A playground of one node.
struct Place {
    cluster: Playground,
    certs: PathBuf,
    grpc: String,
}

impl Place {
    fn logged(&self, parts: &[&str]) {
        self.cluster.logged(1, parts);
    }

    /// Connects with a certificate through a program that is not ours. Returns the node's answer to HTTP/2.
    fn shown(&self, certificate: Option<&Issued>) -> Vec<u8> {
        let mut client = Command::new("openssl");
        client.args(["s_client", "-quiet", "-alpn", "h2", "-connect", &self.grpc]);
        if let Some(Issued { cert, key, .. }) = certificate {
            client.arg("-cert").arg(cert).arg("-key").arg(key);
        }
        // A node that accepts the caller sends a greeting, and then ends the connection since this is no HTTP/2.
        let nonsense = self.cluster.data.join("nonsense");
        std::fs::write(&nonsense, "x".repeat(100)).unwrap();
        run(client.stdin(File::open(nonsense).unwrap())).stdout.into_bytes()
    }

    fn tls(&self, issued: &Issued) -> Tls {
        let Issued { cert, key, .. } = issued.clone();
        Tls::open(Files { ca: self.certs.join("ca.crt"), cert, key }).unwrap()
    }

    /// Connects as nodes do for Raft's frames, and returns true if the node answers a ping.
    async fn answers_frames(&self, issued: &Issued) -> bool {
        let mut framed = self.tls(issued).connect_framed(&self.grpc).await.unwrap().unwrap();
        framed.write_u32(0).await.is_ok() && framed.read_u32().await.is_ok()
    }

    async fn channel(&self, issued: &Issued) -> Channel {
        let tls = self.tls(issued);
        let endpoint = Endpoint::from_shared(format!("http://{}", self.grpc)).unwrap();
        rowlock_tls::connect(&endpoint, Some(&tls)).await.unwrap()
    }
}

fn start() -> Place {
    let cluster = Playground::start("--nodes 1 --apis 0");
    Place { certs: cluster.data.join("certs"), grpc: cluster.addr(1), cluster }
}

#[tokio::test]
async fn unauthenticated_callers_are_refused_and_roles_are_enforced() {
    let place = start();
    let authority = Authority::open(&place.certs).unwrap();
    let identity = |role, name| authority.identity(role, name).unwrap();

    // Without TLS.
    rowctl(&["status", "--endpoints", &place.grpc]).exits(1).notes("--tls-cert");
    place.logged(&["caller refused", "somebody without a certificate", "does not use TLS"]);
    // With TLS, and no certificate.
    assert_eq!(place.shown(None), b"");
    place.logged(&["caller refused", "presented no certificate"]);
    // An expired one.
    let late = authority.issue(&identity(Role::Operator, "late"), &[], 0).unwrap();
    assert_eq!(place.shown(Some(&late)), b"");
    place.logged(&["caller refused", "operator/late", "expired"]);
    // A certificate of another cluster, by the same CA.
    let other = Identity::new(&"f".repeat(32), Role::Node, "7").unwrap();
    let other = authority.issue(&other, &[], 1).unwrap();
    assert_eq!(place.shown(Some(&other)), b"");
    place.logged(&["caller refused", "node/7", "another cluster", &"f".repeat(32)]);
    // One that is good: the node begins to speak HTTP/2.
    let shop = authority.issue(&identity(Role::Api, "shop"), &[], 1).unwrap();
    assert_ne!(place.shown(Some(&shop)), b"");

    let mut node = ClusterClient::new(place.channel(&shop).await);
    let refused = node.stop(v1::StopRequest {}).await.unwrap_err();
    assert_eq!(refused.code(), Code::PermissionDenied, "{refused}");
    place.logged(&["call refused", "api/shop", "Cluster/Stop"]);
    assert!(!place.answers_frames(&shop).await);
    place.logged(&["call refused", "api/shop", "Raft/Frames"]);
    let read_only = authority.issue(&identity(Role::ReadOnly, "screen"), &[], 1).unwrap();
    let mut node = ClusterClient::new(place.channel(&read_only).await);
    assert!(node.status(v1::StatusRequest {}).await.is_ok());
    assert!(node.stop(v1::StopRequest {}).await.is_err());
}

#[tokio::test]
async fn backup_certificate_makes_backups_and_changes_nothing() {
    let place = start();
    let cluster = &place.cluster;
    cluster.json("cert issue operator saver --scope backup");
    let saver = Rowctl::at(&cluster.dir, &place.grpc)
        .with_certificate("playground/certs", "operator-saver");

    // Some of these calls may fail without failing their command, so the node's log is the judge.
    saver.spawn("backup run saved").ready(|it| it.stderr.contains("made a backup"));
    for line in [
        "create saved --add",
        "archive saved --once",
        "merge saved",
        "prune saved --keep-last 1 --yes",
        "archive saved --forget --yes",
        "create survivor --from-survivor",
    ] {
        saver.json(&format!("backup {line}"));
    }
    place.logged(&["audit", "operator/saver", "Backup/SaveSurvivor", "done"]);
    assert!(!cluster.log(1).contains("call refused"), "{}", cluster.log(1));

    for line in ["node drain 1", "node remove 1 --yes", "node compact 1"] {
        saver.run(line).exits(1).notes("scope backup");
    }

    let authority = Authority::open(&place.certs).unwrap();
    let identity = authority.identity(Role::Operator, "saver").unwrap();
    let issued = authority.current(&identity).unwrap().unwrap();

    // The backups of a restored cluster ask where it came from, with the call that begins a restore.
    let claim = v1::ClaimRestoreRequest { backup: Some(v1::BackupOrigin::default()) };
    let mut node = BackupClient::new(place.channel(&issued).await);
    assert_eq!(node.claim_restore(claim).await.unwrap_err().code(), Code::PermissionDenied);
    let asked = node.claim_restore(v1::ClaimRestoreRequest::default()).await;
    assert_eq!(asked.unwrap().into_inner().backup, None);

    let config = Config { endpoints: vec![place.grpc.clone()], ..Config::default() };
    let client = Client::connect_with(config, Some(place.tls(&issued))).await.unwrap();
    let held = client.hold(key::event_id(), &[0], CLUSTER, key::request_key()).await;
    assert_eq!(held.unwrap_err().code(), Some(ErrorCode::NotAllowed));
    assert_eq!(client.events().await.unwrap_err().code(), Some(ErrorCode::NotAllowed));
}

#[tokio::test]
async fn operators_are_logged_until_their_certificate_is_revoked() {
    let place = start();
    let cluster = &place.cluster;

    cluster.json("cert issue operator mallory");
    let issued = cluster.json("cert issue operator mallory");
    assert_eq!((&issued["new"], &issued["state"]), (&false.into(), &"good".into()));
    let file = |name: &str| issued[name].as_str().unwrap().to_owned();
    let (cert, key, ca) = (file("certificate"), file("key"), place.certs.join("ca.crt"));
    let mallory =
        |certs| Rowctl::at(&cluster.dir, &place.grpc).with_certificate(certs, "operator-mallory");
    let operator = mallory("playground/certs");
    let accept = format!("clock accept {}", jiff::Timestamp::now());
    operator.run(&accept).exits(1).notes("add --yes");
    operator.run(&format!("{accept} --yes")).exits(0);
    place.logged(&["audit", "operator/mallory", "Cluster/AcceptTime", "unix_us", "done"]);
    operator.run("workload hotseats --clients 2 --seconds 1").exits(0);
    place.logged(&["audit", "operator/mallory", "CreateEvent", "HoldSeats"]);

    let steal = |file: &str| {
        let copy = cluster.dir.join(Path::new(file).file_name().unwrap());
        std::fs::copy(file, &copy).unwrap();
        copy.to_str().unwrap().to_owned()
    };
    let [old_ca, stolen_cert, stolen_key] = [ca.to_str().unwrap(), &cert, &key].map(steal);
    cluster.json("cert renew operator mallory");
    // Earlier versions kept no copy of a certificate that they renewed.
    std::fs::remove_dir_all(place.certs.join("issued")).unwrap();
    let (cert, key) = ((&stolen_cert).into(), (&stolen_key).into());
    let tls = Tls::open(Files { ca: (&old_ca).into(), cert, key }).unwrap();
    let endpoint = Endpoint::from_shared(format!("http://{}", place.grpc)).unwrap();
    let mut node = ClusterClient::new(rowlock_tls::connect(&endpoint, Some(&tls)).await.unwrap());
    assert!(node.status(v1::StatusRequest {}).await.is_ok());
    // The node reads the list of revoked certificates by itself, and ends the open connection.
    cluster.json("cert revoke operator mallory --yes");
    place.logged(&["closing a connection", "operator/mallory", "revoked"]);
    assert!(node.status(v1::StatusRequest {}).await.is_err());
    assert!(cluster.run("status").is_success(), "others are still let in");
    let said = mallory(".").run("status").stderr;
    // The connection may also close before the first call is sent.
    let is_explained = said.contains("refuses this certificate") || said.contains("rowctl: reach ");
    assert!(is_explained && !said.contains("tonic::"), "{said}");
}

#[test]
fn renewed_certificate_under_the_wrong_name_is_reported() {
    require_servers();
    let dir = tempfile::tempdir().unwrap();
    let (certs, data) = (dir.path().join("certs"), dir.path().join("data"));
    let cluster = "0".repeat(32);
    let (authority, _) = Authority::create(&certs, &cluster, 1).unwrap();
    let identity = authority.identity(Role::Node, "1").unwrap();
    let Issued { cert, key, .. } = authority.issue(&identity, &[], 1).unwrap();
    std::fs::copy(cert, dir.path().join("node.crt")).unwrap();
    std::fs::copy(key, dir.path().join("node.key")).unwrap();
    let renewed = authority.renew(&identity, None, 1).unwrap();
    std::fs::copy(renewed.cert, dir.path().join("node-1.crt")).unwrap();
    let grpc = format!("127.0.0.1:{}", free_ports());
    let flags = format!(
        "--cluster {cluster} --node 1 --listen {grpc} --peers 1={grpc} --replicas 1 \
         --tls-ca certs/ca.crt --tls-cert node.crt --tls-key node.key"
    );
    let _node = start_node(&flags, &data);
    logged(&data.with_extension("log"), &["a renewed certificate is not used", "node-1.crt"]);
}

#[tokio::test]
async fn removed_node_can_do_nothing_and_changes_by_nodes_are_logged() {
    let place = start();
    let cluster = &place.cluster;
    let (second, third) = (free_ports(), free_ports());
    cluster.json(&format!("node add 127.0.0.1:{second}"));
    let authority = Authority::open(&place.certs).unwrap();
    let issued = authority.issue(&authority.identity(Role::Node, "2").unwrap(), &[], 1).unwrap();
    let mut members = MembersClient::new(place.channel(&issued).await);
    let add = Change::Add(v1::AddNode { addr: format!("127.0.0.1:{third}") });
    let add = v1::ChangeRequest { change: Some(add), from: None };
    members.change(add.clone()).await.unwrap();
    place.logged(&["audit", "a node's call", "node/2", "Members/Change", "done"]);
    assert!(place.answers_frames(&issued).await);

    // Without the CA at hand, the certificate stays valid, and the nodes refuse it all the same.
    cluster.run("node remove 2 --yes --certs elsewhere").notes("cert revoke node 2");
    place.logged(&["closing a connection", "node/2", "removed"]);
    let mut members = MembersClient::new(place.channel(&issued).await);
    assert_eq!(members.change(add).await.unwrap_err().code(), Code::PermissionDenied);
    let looked = members.look(v1::LookRequest { epoch: None }).await;
    assert_eq!(looked.unwrap_err().code(), Code::PermissionDenied);
    assert!(!place.answers_frames(&issued).await);

    cluster.run("node remove 2 --yes").exits(0);
    let listed = cluster.json("cert list");
    let its = listed.as_array().unwrap().iter().filter(|it| it["name"] == "2");
    assert_eq!(its.map(|it| it["state"].as_str().unwrap()).collect::<Vec<_>>(), ["revoked"]);
}

#[tokio::test]
async fn client_with_a_wrong_certificate_fails_at_once_with_the_cause() {
    let place = start();
    let authority = Authority::open(&place.certs).unwrap();
    let issue =
        |role, name| authority.issue(&authority.identity(role, name).unwrap(), &[], 1).unwrap();
    // A mistake that counted as an outage would end with another error, after these timeouts.
    let config = || Config { endpoints: vec![place.grpc.clone()], ..Config::default() };
    let refused = async |tls, cause: &str| {
        let error = Client::connect_checked(config(), tls).await.unwrap_err();
        assert!(
            !matches!(error, ConnectError::Unreachable(_)) && error.to_string().contains(cause),
            "{error:?}"
        );
    };
    let hold = async |client: &Client| {
        client.hold(key::event_id(), &[0], CLUSTER, key::request_key()).await.unwrap_err()
    };

    refused(None, "no certificate").await;
    let other = Identity::new(&"f".repeat(32), Role::Api, "other").unwrap();
    refused(Some(place.tls(&authority.issue(&other, &[], 1).unwrap())), "another cluster").await;
    for role in [Role::ReadOnly, Role::Node] {
        let tls = place.tls(&issue(role, "9"));
        refused(Some(tls.clone()), role.as_str()).await;
        let client = Client::connect_with(config(), Some(tls)).await.unwrap();
        for error in [hold(&client).await, client.events().await.unwrap_err()] {
            assert!(error.is_permanent() && error.to_string().contains(role.as_str()), "{error}");
        }
        let error = client.watch(ShardId(0), 0).next().await.unwrap_err();
        assert!(error.to_string().contains("not permitted"), "{error}");
    }

    let Issued { cert, key, .. } = issue(Role::Api, "shop");
    let [ca, cert, key] = [place.certs.join("ca.crt"), cert, key].map(|file| {
        let copy = place.cluster.dir.join(file.file_name().unwrap());
        std::fs::copy(file, &copy).unwrap();
        copy
    });
    let files = Files { ca, cert, key };
    let missing = Tls::open(Files { key: "lost.key".into(), ..files.clone() }).unwrap_err();
    assert!(ConnectError::from(missing).to_string().starts_with("read lost.key: No such file"));
    let tls = Tls::open(files.clone()).unwrap();
    let client = Client::connect_checked(config(), Some(tls.clone())).await.unwrap();
    client.events().await.unwrap();
    place.cluster.json("cert revoke api shop --yes");
    place.logged(&["closing a connection", "api/shop"]);
    refused(Some(tls), "refuses this certificate").await;
    assert!(client.events().await.unwrap_err().is_permanent());

    // New files end the denial without a new client.
    let Issued { cert, key, .. } = issue(Role::Api, "successor");
    std::fs::copy(cert, files.cert).unwrap();
    std::fs::copy(key, files.key).unwrap();
    let mut polls = tokio::time::interval(Duration::from_millis(50));
    let accepted = async {
        while client.events().await.is_err() {
            polls.tick().await;
        }
    };
    tokio::time::timeout(Duration::from_secs(30), accepted).await.unwrap();
}

//! Access to nodes: real processes, with certificates as operators make them.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use rowlock_cluster::certs::{Authority, Issued};
use rowlock_proto::v1;
use rowlock_proto::v1::cluster_client::ClusterClient;
use rowlock_tls::{Files, Identity, Role, Tls};
use tonic::Code;
use tonic::transport::{Channel, Endpoint};

use crate::playground::{PATIENCE, Running, free_ports, json};
use crate::{require_servers, rowctl};

/// A playground of one node.
struct Place {
    data: PathBuf,
    certs: PathBuf,
    grpc: String,
}

impl Place {
    fn log(&self) -> String {
        std::fs::read_to_string(self.data.join("node-1.log")).unwrap()
    }

    /// Waits for a line of the node's log that has all of `parts`.
    fn logged(&self, parts: &[&str]) {
        let began = Instant::now();
        while !self.log().lines().any(|line| parts.iter().all(|part| line.contains(part))) {
            assert!(began.elapsed() < PATIENCE, "{parts:?} is not in the log: {}", self.log());
            std::thread::sleep(Duration::from_millis(20));
        }
    }

    /// Connects with a certificate through a program that is not ours. Returns the node's answer to HTTP/2.
    fn shown(&self, certificate: Option<&Issued>) -> Vec<u8> {
        let mut client = Command::new("openssl");
        client.args(["s_client", "-quiet", "-alpn", "h2", "-connect", &self.grpc]);
        if let Some(Issued { cert, key, .. }) = certificate {
            client.arg("-cert").arg(cert).arg("-key").arg(key);
        }
        // A node that accepts the caller sends a greeting, and then ends the connection since this is no HTTP/2.
        let nonsense = self.data.join("nonsense");
        std::fs::write(&nonsense, "x".repeat(100)).unwrap();
        client.stdin(File::open(nonsense).unwrap()).stderr(Stdio::null());
        client.output().expect("run openssl; install the package openssl").stdout
    }

    async fn channel(&self, issued: &Issued) -> Channel {
        let Issued { cert, key, .. } = issued.clone();
        let tls = Tls::open(Files { ca: self.certs.join("ca.crt"), cert, key }).unwrap();
        let endpoint = Endpoint::from_shared(format!("http://{}", self.grpc)).unwrap();
        rowlock_tls::connect(&endpoint, Some(&tls)).await.unwrap()
    }
}

fn start(data: &Path) -> Place {
    let port = free_ports().to_string();
    let start = ["playground", "--nodes", "1", "--apis", "0", "--detach", "--grpc-port", &port];
    json(&start, data);
    Place { data: data.to_owned(), certs: data.join("certs"), grpc: format!("127.0.0.1:{port}") }
}

#[tokio::test]
async fn unauthenticated_callers_are_refused_and_roles_are_enforced() {
    require_servers();
    let dir = tempfile::tempdir().unwrap();
    let _running = Running(dir.path());
    let place = start(dir.path());
    let authority = Authority::open(&place.certs).unwrap();
    let identity = |role, name| authority.identity(role, name).unwrap();

    // Without TLS.
    let status = rowctl(&["status", "--endpoints", &place.grpc]);
    assert_eq!(status.status.code(), Some(1));
    assert!(String::from_utf8_lossy(&status.stderr).contains("--tls-cert"), "{status:?}");
    place.logged(&["caller refused", "somebody without a certificate", "does not use TLS"]);
    // With TLS, and no certificate.
    assert_eq!(place.shown(None), b"");
    place.logged(&["caller refused", "shows no certificate"]);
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
    let read_only = authority.issue(&identity(Role::ReadOnly, "screen"), &[], 1).unwrap();
    let mut node = ClusterClient::new(place.channel(&read_only).await);
    assert!(node.status(v1::StatusRequest {}).await.is_ok());
    assert!(node.stop(v1::StopRequest {}).await.is_err());
}

#[tokio::test]
async fn operators_are_logged_until_their_certificate_is_revoked() {
    require_servers();
    let dir = tempfile::tempdir().unwrap();
    let _running = Running(dir.path());
    let place = start(dir.path());
    let data = dir.path().to_str().unwrap();

    json(&["cert", "issue", "operator", "mallory"], dir.path());
    let issued = json(&["cert", "issue", "operator", "mallory"], dir.path());
    assert_eq!((&issued["new"], &issued["state"]), (&false.into(), &"good".into()));
    let file = |name: &str| issued[name].as_str().unwrap().to_owned();
    let (cert, key, ca) = (file("certificate"), file("key"), place.certs.join("ca.crt"));
    let act = |command: &[&str]| {
        let ca = ca.to_str().unwrap();
        let who =
            ["--endpoints", &place.grpc, "--tls-ca", ca, "--tls-cert", &cert, "--tls-key", &key];
        rowctl(&[command, &who[..]].concat())
    };
    let now = jiff::Timestamp::now().to_string();
    assert!(act(&["clock", "accept", &now]).status.success());
    place.logged(&["audit", "operator/mallory", "Cluster/AcceptTime", "unix_us", "done"]);
    assert!(act(&["workload", "hotseats", "--clients", "2", "--seconds", "1"]).status.success());
    place.logged(&["audit", "operator/mallory", "CreateEvent", "HoldSeats"]);

    let tls = Tls::open(Files { ca: ca.clone(), cert: cert.into(), key: key.into() }).unwrap();
    let endpoint = Endpoint::from_shared(format!("http://{}", place.grpc)).unwrap();
    let mut node = ClusterClient::new(rowlock_tls::connect(&endpoint, Some(&tls)).await.unwrap());
    assert!(node.status(v1::StatusRequest {}).await.is_ok());
    // The node reads the list of revoked certificates by itself, and ends the open connection.
    json(&["cert", "revoke", "operator", "mallory"], dir.path());
    place.logged(&["a connection ends", "operator/mallory", "revoked"]);
    assert!(node.status(v1::StatusRequest {}).await.is_err());
    assert!(rowctl(&["status", "--data", data]).status.success(), "others are still let in");
}

//! Migrates a cluster to TLS while it sells, by the steps in docs/operate/upgrades.md.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::time::{Duration, Instant};

use serde_json::Value;

use crate::support::playground::{PATIENCE, free_ports};
use crate::{beside, require_servers, rowctl};

const CLUSTER: &str = "000102030405060708090a0b0c0d0e0f";

struct Nodes {
    dir: PathBuf,
    port: u16,
    running: BTreeMap<u16, Child>,
}

impl Drop for Nodes {
    fn drop(&mut self) {
        for child in self.running.values_mut() {
            child.kill().unwrap();
            child.wait().unwrap();
        }
    }
}

fn certificate(dir: &Path, name: &str) -> Vec<String> {
    let file = |file: &str| dir.join("certs").join(file).display().to_string();
    let (cert, key) = (file(&format!("{name}.crt")), file(&format!("{name}.key")));
    ["--tls-ca", &file("ca.crt"), "--tls-cert", &cert, "--tls-key", &key].map(str::to_owned).into()
}

impl Nodes {
    fn addr(&self, id: u16) -> String {
        format!("127.0.0.1:{}", self.port + id - 1)
    }

    /// Starts a node, or restarts a running one gracefully with other flags.
    fn restart(&mut self, id: u16, flags: &[String]) {
        if let Some(mut child) = self.running.remove(&id) {
            let pid = nix::unistd::Pid::from_raw(i32::try_from(child.id()).unwrap());
            nix::sys::signal::kill(pid, nix::sys::signal::Signal::SIGTERM).unwrap();
            assert!(child.wait().unwrap().success());
        }
        let peers: Vec<_> = (1..=3).map(|id| format!("{id}={}", self.addr(id))).collect();
        let log = self.dir.join(format!("{id}.log"));
        let log = std::fs::File::options().create(true).append(true).open(log).unwrap();
        let mut node = Command::new(beside("rowlock-node"));
        node.arg("--data").arg(self.dir.join(id.to_string())).args(["--cluster", CLUSTER]);
        node.args(["--node", &id.to_string(), "--listen", &self.addr(id), "--bootstrap"]);
        node.args(["--peers", &peers.join(",")]).args(flags).stderr(log).stdout(Stdio::null());
        self.running.insert(id, node.spawn().unwrap());
    }

    /// Runs `rowctl` on this cluster.
    fn ask(&self, command: &[&str], who: &[String]) -> Output {
        let endpoints = (1..=3).map(|id| self.addr(id)).collect::<Vec<_>>().join(",");
        let who: Vec<&str> = who.iter().map(String::as_str).collect();
        rowctl(&[command, &["--output", "json", "--endpoints", &endpoints], &who[..]].concat())
    }

    /// Waits until `rowctl status` succeeds, which allows the next step.
    fn settle(&self, who: &[String]) {
        let began = Instant::now();
        loop {
            let status = self.ask(&["status"], who);
            if status.status.success() {
                return;
            }
            assert!(began.elapsed() < PATIENCE, "{status:?}");
            std::thread::sleep(Duration::from_millis(100));
        }
    }

    /// Sells with the client flags `who` while the nodes are restarted one by one with `flags`.
    fn roll(&mut self, who: &[String], flags: impl Fn(u16) -> Vec<String>) {
        let endpoints = (1..=3).map(|id| self.addr(id)).collect::<Vec<_>>().join(",");
        let load = Command::new(env!("CARGO_BIN_EXE_rowctl"))
            .args(["workload", "spread", "--clients", "2", "--seconds", "12", "--output", "json"])
            .args(["--endpoints", &endpoints])
            .args(who)
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        for id in 1..=3 {
            self.restart(id, &flags(id));
            self.settle(who);
        }
        let sold = load.wait_with_output().unwrap();
        let sold: Value = serde_json::from_slice(&sold.stdout).unwrap();
        assert!(sold["holds_ok"].as_u64().unwrap() > 0, "{sold}");
        assert_eq!((&sold["unknown"], &sold["double_sales"]), (&0.into(), &0.into()), "{sold}");
    }
}

#[test]
fn cluster_migrates_to_tls_while_it_sells() {
    require_servers();
    let dir = tempfile::tempdir().unwrap();
    let (dir, port) = (dir.path().to_owned(), free_ports());
    let mut nodes = Nodes { dir: dir.clone(), port, running: BTreeMap::new() };
    (1..=3).for_each(|id| nodes.restart(id, &[]));
    nodes.settle(&[]);

    // 1. Certificates.
    let certs = dir.join("certs").display().to_string();
    let cert = |command: &[&str]| {
        let done = rowctl(&[&["cert", "--dir", &certs], command].concat());
        assert!(done.status.success(), "{done:?}");
    };
    cert(&["create-ca", "--cluster", CLUSTER]);
    ["1", "2", "3"].iter().for_each(|node| cert(&["issue", "node", node]));
    cert(&["issue", "operator", "alice"]);
    let alice = certificate(&dir, "operator-alice");
    let own = |id: u16| certificate(&dir, &format!("node-{id}"));
    // 2. Nodes that answer with and without TLS.
    nodes.roll(&[], |id| [own(id), vec!["--tls=optional".to_owned()]].concat());
    // 3. and 4. Callers have certificates. 5. Nodes require them.
    nodes.roll(&alice, own);
    assert!(!nodes.ask(&["status"], &[]).status.success(), "somebody without a certificate");
    assert!(nodes.ask(&["verify"], &alice).status.success());
}

//! Two of three machines are deleted, and the cluster is recovered with the commands of docs/operate/by-hand.md.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::SystemTime;

use rowlock_client::key;
use rowlock_client::tls::{Files, Tls};
use rowlock_client::types::UserId;
use rowlock_cluster_backup::Manifest;
use rowlock_testing::{Process, eventually};
use serde_json::Value;

use crate::support::playground::{Playground, connect, free_ports};
use crate::support::sale::{make_events, stored_bookings};
use crate::support::{Rowctl, beside, start_node};

/// Returns the shell blocks of the manual's section, with its paths below `dir` and its new machines on loopback.
fn manual(dir: &Path, port: u16) -> Vec<String> {
    let text = include_str!("../../../../docs/operate/by-hand.md");
    let section = text.split("\n## ").find(|it| it.starts_with("A lost majority")).unwrap();
    let mut section = section.replace("/backup/", &format!("{}/backup/", dir.display()));
    section = section.replace("/var/lib/rowlock/node", dir.join("old/node-1").to_str().unwrap());
    for node in 1..=3 {
        section = section
            .replace(&format!("10.0.1.{node}:6800"), &format!("127.0.0.1:{}", port + node - 1));
    }
    section.split("```sh").skip(1).map(|it| it.split("```").next().unwrap().to_owned()).collect()
}

/// Runs a block of the manual in a shell that points at the old cluster. Returns all that it printed.
fn run(block: &str, dir: &Path, old: &Value) -> String {
    let programs = beside("rowctl");
    let path =
        format!("{}:{}", programs.parent().unwrap().display(), std::env::var("PATH").unwrap());
    let nodes = old["nodes"].as_array().unwrap().iter();
    let endpoints: Vec<_> = nodes.map(|node| node["grpc"].as_str().unwrap()).collect();
    let mut shell = Command::new("sh");
    shell.args(["-ec", block]).current_dir(dir).env("PATH", path);
    shell.env("ROWLOCK_ENDPOINTS", endpoints.join(","));
    for name in ["ca", "cert", "key"] {
        shell.env(
            format!("ROWLOCK_TLS_{}", name.to_uppercase()),
            old["tls"][name].as_str().unwrap(),
        );
    }
    rowlock_testing::run(&mut shell).exits(0).text()
}

/// Returns the contents and modification time of every file below `dir`.
pub(crate) fn files(dir: &Path) -> BTreeMap<PathBuf, (Vec<u8>, SystemTime)> {
    let mut found = BTreeMap::new();
    for path in std::fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path()) {
        if path.is_dir() {
            found.extend(files(&path));
        } else {
            let modified = path.metadata().unwrap().modified().unwrap();
            found.insert(path.clone(), (std::fs::read(path).unwrap(), modified));
        }
    }
    found
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sales_survive_the_deletion_of_two_of_three_machines() {
    let cluster = Playground::named("old");
    cluster.up("--apis 0").exits(0);
    let dir = &cluster.dir;
    let data = &cluster.data;
    let old = cluster.state();
    let buyers = cluster.client().await;
    let events = make_events(&buyers, 6, 500).await;

    // Without node 3, every acknowledged hold is in the log of node 1. It then crashes with node 2, before it has
    // written the last holds into its state, and can't learn after its restart that they were committed.
    cluster.kill(3);
    let mut held = BTreeSet::new();
    for (seat, &event) in (0..60).zip(events.iter().cycle()) {
        let booking = buyers.hold(event, &[seat], UserId(7), key::request_key()).await;
        held.insert(booking.unwrap().value.id);
    }
    cluster.kill(1);
    cluster.kill(2);
    for lost in ["node-2", "node-3"] {
        std::fs::remove_dir_all(data.join(lost)).unwrap();
    }
    cluster.json("playground restart-node --node 1");

    let commands = [
        "node replace 2 --yes",
        "node remove 2 --yes",
        "backup create refused",
        "verify",
        "group transfer-leader 0 --to 1",
    ];
    let is_explained = |said: &str| {
        let parts = [
            "majority of shards 0, 1, 2 is lost without nodes 2, 3",
            "--from-survivor",
            "never run again",
        ];
        parts.iter().all(|part| said.contains(part))
    };
    eventually(|| cluster.run("status").exits(1).text(), |said| is_explained(said));
    let cause = cluster.await_diagnosis(Some("majority-lost"));
    assert_eq!(cause["nodes"], serde_json::json!([2, 3]));
    assert!(cause["steps"].to_string().contains("rowctl backup create --from-survivor"), "{cause}");
    for process in commands.map(|line| Process::start(&mut cluster.command(line))) {
        let output = process.finish().exits(1);
        assert!(is_explained(&output.text()), "{output}");
    }
    let listed = cluster.run("node list --output json").exits(1).text();
    assert!(
        is_explained(&listed) && listed.contains(r#""up":true,"draining":false,"replicas":3"#),
        "{listed}"
    );

    let port = free_ports();
    let [from_running, from_stopped, certificates, node, restore] =
        manual(dir, port).try_into().expect("the section has five blocks");
    let said = run(&from_running, dir, &old);
    assert!(said.contains("MAY LACK ACKNOWLEDGED WRITES"), "{said}");
    let survivor = data.join("node-1");
    let in_use = cluster.run("backup create refused --from-survivor --node-data old/node-1");
    in_use.exits(1).says("its node is running");

    // The other way, from the directory of the node after a crash, gives the same state.
    cluster.kill(1);
    cluster.stop();
    let (backup, first) = (dir.join("backup/survivor"), dir.join("backup/first"));
    std::fs::rename(&backup, &first).unwrap();
    let before = files(&survivor);
    run(&from_stopped, dir, &old);
    assert!(before == files(&survivor), "the directory was changed");
    let [first, second] = [first, backup].map(|it| Manifest::read(&it).unwrap());
    assert_eq!((first.shards, first.survivor.unwrap()), (second.shards, second.survivor.unwrap()));

    let said = run(&certificates, dir, &old);
    let cluster = &said.split_once("--cluster ").unwrap().1[..32];
    let _nodes = [1, 2, 3].map(|id: u16| {
        let flags = node
            .replace("NEW-ID", cluster)
            .replace("--node 1", &format!("--node {id}"))
            .replace("node-1.", &format!("node-{id}."))
            .replace(
                &format!("--listen 127.0.0.1:{port}"),
                &format!("--listen 127.0.0.1:{}", port + id - 1),
            )
            .replace("--data /var/lib/rowlock/new", "");
        let flags = flags.split_whitespace().filter(|word| !["rowlock-node", "\\"].contains(word));
        start_node(&flags.collect::<Vec<_>>().join(" "), &dir.join(format!("new-{id}")))
    });
    let said = run(&restore, dir, &old);
    assert!(
        said.contains("MAY LACK ACKNOWLEDGED WRITES") && said.contains("All replicas agree"),
        "{said}"
    );

    let file = |name: &str| dir.join("new-certs").join(name);
    let files = Files { ca: file("ca.crt"), cert: file("api-shop.crt"), key: file("api-shop.key") };
    let addr = format!("127.0.0.1:{port}");
    Rowctl::at(dir, &addr).with_certificate("new-certs", "operator-alice").await_diagnosis(None);
    let buyers = connect(addr, Some(Tls::open(files).unwrap())).await;
    assert_eq!(stored_bookings(&buyers, &events).await, held);
    assert!(buyers.hold(events[0], &[0], UserId(8), key::request_key()).await.is_err());
    buyers.hold(events[0], &[499], UserId(8), key::request_key()).await.unwrap();
}

use std::io::{BufRead as _, BufReader};
use std::process::{Command, Stdio};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use rowlock_client::load_test;
use rowlock_client::types::{EventState, ShardId};
use serde_json::Value;

use crate::node::logged;
use crate::support::playground::{Running, client, free_ports, json};
use crate::{require_servers, rowctl};

#[test]
fn a_playground_in_the_foreground_ends_when_it_is_stopped_elsewhere() {
    require_servers();
    let dir = tempfile::tempdir().unwrap();
    let data = dir.path();
    let _running = Running(data);
    let port = free_ports().to_string();
    let start =
        ["playground", "--nodes", "1", "--apis", "0", "--shards", "1", "--grpc-port", &port];
    let mut playground = Command::new(env!("CARGO_BIN_EXE_rowctl"))
        .args([&start[..], &["--data", data.to_str().unwrap()]].concat())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let mut said = BufReader::new(playground.stderr.take().unwrap()).lines();
    assert!(said.any(|line| line.unwrap().contains("Ctrl-C ends it")));
    assert_eq!(json(&["playground", "stop"], data)["stopped"], true);
    assert!(playground.wait().unwrap().success());
}

#[tokio::test]
async fn workload_ends_its_events_unless_they_are_kept() {
    require_servers();
    let dir = tempfile::tempdir().unwrap();
    let data = dir.path();
    let _running = Running(data);
    let port = free_ports().to_string();
    json(&["playground", "--nodes", "1", "--apis", "0", "--grpc-port", &port, "--detach"], data);
    let workload = ["workload", "hotseats", "--clients", "4", "--seconds", "300"];
    json(&workload, data);
    json(&[&workload[..], &["--keep"]].concat(), data);
    let client = client(data).await;
    let mut states = Vec::new();
    for id in client.event_ids_of(ShardId(0), None, 10).await.unwrap().value.items {
        let event = client.event(id).await.unwrap().value;
        assert!(load_test::is_load_test(&event.spec));
        states.push((event.created_ms, event.state));
    }
    states.sort_by_key(|(created_ms, _)| *created_ms);
    assert!(
        matches!(states[..], [(_, EventState::Ended), (_, EventState::Published)]),
        "{states:?}"
    );
}

#[test]
fn a_playground_sells_each_seat_once_and_outlives_a_killed_leader() {
    require_servers();
    let dir = tempfile::tempdir().unwrap();
    let data = dir.path();
    let _running = Running(data);
    let port = free_ports().to_string();
    let start = ["playground", "--apis", "0", "--shards", "4", "--grpc-port", &port, "--detach"];
    let started = json(&start, data);
    assert_eq!(started["nodes"].as_array().unwrap().len(), 3);
    logged(&data.join("node-1.log"), &["connection up", "node=2", "framed=true"]);
    let again = rowctl(&[&start[..], &["--data", data.to_str().unwrap()]].concat());
    assert_eq!(again.status.code(), Some(2));

    // The workload ends as soon as all seats are sold.
    let workload = ["workload", "hotseats", "--clients", "16", "--seconds", "300"];
    let sold = json(&workload, data);
    assert_eq!((&sold["holds_ok"], &sold["double_sales"]), (&250.into(), &0.into()));
    let sold = rowctl(&[&workload[..], &["--data", data.to_str().unwrap()]].concat());
    assert!(String::from_utf8_lossy(&sold.stderr).contains("sold out after"), "{sold:?}");
    let best = ["workload", "besta", "--clients", "4", "--seconds", "1", "--until-idle"];
    let best = json(&best, data);
    assert!(best["cpu_us_per_hold"].as_f64().unwrap() > 0.0, "{best}");
    assert!(best["generator_us_per_hold"].as_f64().unwrap() > 0.0, "{best}");
    assert!(best["holds_ok"].as_u64().unwrap() > 0, "{best}");
    assert_eq!(best["double_sales"], 0);
    let open = json(&["workload", "onsale", "--rate", "300", "--seconds", "1"], data);
    let ends = ["holds_ok", "holds_refused", "unknown", "unavailable", "not_sent"];
    let ended: u64 = ends.iter().map(|end| open[end].as_u64().unwrap()).sum();
    assert_eq!((ended, &open["offered_per_s"]), (300, &300.into()), "{open}");
    assert_eq!(json(&["verify"], data)["ok"], true);

    // The node that leads the shard with the sold seats.
    let status = json(&["status"], data);
    let hot = status["shards"].as_array().unwrap().iter().max_by_key(|s| s["revision"].as_u64());
    let leader = hot.unwrap()["leader"].as_u64().unwrap();
    let pid = |of: &Value| {
        let node = of["nodes"].as_array().unwrap().iter().find(|node| node["id"] == leader);
        i32::try_from(node.unwrap()["pid"].as_i64().unwrap()).unwrap()
    };
    kill(Pid::from_raw(pid(&started)), Signal::SIGKILL).unwrap();
    let sold = json(&workload, data);
    assert_eq!((&sold["holds_ok"], &sold["double_sales"]), (&250.into(), &0.into()));
    for output in ["table", "json"] {
        let status = rowctl(&["status", "--data", data.to_str().unwrap(), "--output", output]);
        assert_eq!(status.status.code(), Some(1), "a node is dead: {status:?}");
    }
    let verify = rowctl(&["verify", "--data", data.to_str().unwrap()]);
    assert_eq!(verify.status.code(), Some(1));
    let named =
        String::from_utf8_lossy(&verify.stdout).matches(&format!("on node {leader}")).count();
    assert_eq!(named, 4, "once for each shard: {verify:?}");
    assert!(!json(&["log", "show", "0"], data).as_array().unwrap().is_empty());

    json(&["playground", "restart-node", "--node", &leader.to_string()], data);
    assert_eq!(json(&["verify"], data)["ok"], true);
    assert_eq!(json(&["playground", "stop"], data)["stopped"], true);
    assert_eq!(json(&["playground", "stop"], data)["stopped"], false);
}

use rowlock_client::load_test;
use rowlock_client::types::{EventState, ShardId};

use crate::support::SELL_OUT;
use crate::support::playground::Playground;

#[test]
fn a_playground_in_the_foreground_ends_when_it_is_stopped_elsewhere() {
    let cluster = Playground::named("playground");
    let mut playground = cluster
        .spawn(&format!("playground --nodes 1 --apis 0 --shards 1 --grpc-port {}", cluster.grpc));
    playground.ready(|it| it.stderr.contains("Ctrl-C"));
    assert_eq!(cluster.json("playground stop")["stopped"], true);
    playground.finish().exits(0);
}

#[test]
fn playground_starts_beside_a_shops_key_and_says_why_a_server_exits() {
    let cluster = Playground::named("playground");
    let ports = format!("--grpc-port {} --http-port {}", cluster.grpc, cluster.http);
    let start_with = |variable: &str| {
        let mut command = cluster.command(&format!("playground --detach --nodes 1 {ports}"));
        rowlock_testing::run(command.env(variable, "1"))
    };

    start_with("ROWLOCK_API_LISTN")
        .exits(1)
        .notes("unknown environment variable ROWLOCK_API_LISTN");
    start_with("ROWLOCK_API_KEY").exits(0);
}

#[tokio::test]
async fn workload_ends_its_events_unless_they_are_kept() {
    let cluster = Playground::start("--nodes 1 --apis 0");
    cluster.json(SELL_OUT);
    cluster.json(&format!("{SELL_OUT} --keep"));
    let client = cluster.client().await;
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
    let cluster = Playground::named("playground");
    let started = cluster.up("--apis 0 --shards 4").exits(0).json();
    assert_eq!(started["nodes"].as_array().unwrap().len(), 3);
    cluster.logged(1, &["connection up", "node=2", "framed=true"]);
    cluster.up("--apis 0 --shards 4").exits(2);

    // The workload ends as soon as all seats are sold.
    let workload = "workload hotseats --clients 16 --seconds 300";
    let sold = cluster.json(workload);
    assert_eq!((&sold["holds_ok"], &sold["double_sales"]), (&250.into(), &0.into()));
    let notes = cluster.run(workload).notes("sold out after").stderr;
    let is_development_build = env!("CARGO_BIN_EXE_rowctl").ends_with("/debug/rowctl");
    let warning = "this measures a development build (node 1, node 2, node 3, rowctl)";
    assert_eq!(notes.contains(warning), is_development_build, "{notes}");
    let best = cluster.json("workload besta --clients 4 --seconds 1 --until-idle");
    assert!(best["cpu_us_per_hold"].as_f64().unwrap() > 0.0, "{best}");
    assert!(best["generator_us_per_hold"].as_f64().unwrap() > 0.0, "{best}");
    assert!(best["holds_ok"].as_u64().unwrap() > 0, "{best}");
    assert_eq!(best["double_sales"], 0);
    let open = cluster.json("workload onsale --rate 300 --seconds 1");
    let ends = ["holds_ok", "holds_refused", "unknown", "unavailable", "not_sent"];
    let ended: u64 = ends.iter().map(|end| open[end].as_u64().unwrap()).sum();
    assert_eq!((ended, &open["offered_per_s"]), (300, &300.into()), "{open}");
    assert_eq!(cluster.json("verify")["ok"], true);

    // The node that leads the shard with the sold seats.
    let status = cluster.json("status");
    let hot = status["shards"].as_array().unwrap().iter().max_by_key(|s| s["revision"].as_u64());
    let leader = hot.unwrap()["leader"].as_u64().unwrap();
    cluster.kill(leader);
    let sold = cluster.json(workload);
    assert_eq!((&sold["holds_ok"], &sold["double_sales"]), (&250.into(), &0.into()));
    for output in ["table", "json"] {
        cluster.run(&format!("status --output {output}")).exits(1);
    }
    let verify = cluster.run("verify").exits(1);
    let named = verify.stdout.matches(&format!("on node {leader}")).count();
    assert_eq!(named, 4, "once for each shard: {verify:?}");
    assert!(!cluster.json("log show 0").as_array().unwrap().is_empty());

    cluster.json(&format!("playground restart-node --node {leader}"));
    assert_eq!(cluster.json("verify")["ok"], true);
    assert_eq!(cluster.json("playground stop")["stopped"], true);
    assert_eq!(cluster.json("playground stop")["stopped"], false);
}

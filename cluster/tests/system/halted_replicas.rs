//! "A halted shard" of docs/operate/cluster.md, on nodes whose `update-user` does not declare the user's row.

use std::time::Duration;

use futures_util::{StreamExt as _, stream};
use rowlock_client::types::{User, UserId, UserPatch};
use rowlock_client::{Client, key};
use rowlock_proto::v1;
use rowlock_proto::v1::backup_client::BackupClient;
use rowlock_proto::v1::inventory_client::InventoryClient;
use rowlock_proto::v1::repair_client::RepairClient;
use rowlock_testing::{eventually, run, until};
use serde_json::Value;
use tonic::transport::{Channel, Endpoint};

use crate::support::playground::Playground;
use crate::support::sale::Sale;

fn with_bug(cluster: &Playground, line: &str) {
    run(cluster.command(line).env("ROWLOCK_INJECTED_BUG", "row-undeclared")).exits(0);
}

fn start() -> Playground {
    let cluster = Playground::named("playground");
    let ports = format!("--grpc-port {} --http-port {}", cluster.grpc, cluster.http);
    with_bug(&cluster, &format!("playground --detach --apis 0 --shards 1 {ports}"));
    cluster
}

fn restart(cluster: &Playground, node: u64) {
    cluster.kill(node);
    with_bug(cluster, &format!("playground restart-node --node {node}"));
}

/// Waits until `count` replicas are halted, and returns the entry and their nodes.
fn await_halt(cluster: &Playground, count: usize) -> (u64, Vec<u64>) {
    let halted = || -> Value {
        let status = cluster.run("status --output json").json();
        let replicas = status["shards"][0]["replicas"].as_array().unwrap().iter();
        replicas.filter(|it| it["role"] == "halted").cloned().collect()
    };
    let halted = eventually(halted, |it| it.as_array().unwrap().len() >= count);
    let nodes = halted.as_array().unwrap().iter().map(|it| it["node"].as_u64().unwrap());
    (halted[0]["applied_index"].as_u64().unwrap() + 1, nodes.collect())
}

async fn register(client: &Client, email: &str) -> UserId {
    let user = key::user_id_for_email(email);
    client.register_user(user, User::named(email), user, key::request_key()).await.unwrap();
    user
}

async fn channel(cluster: &Playground, node: u64) -> Channel {
    let endpoint = Endpoint::from_shared(format!("http://{}", cluster.addr(node))).unwrap();
    rowlock_tls::connect(&endpoint, Some(&cluster.tls())).await.unwrap()
}

/// Does the first steps of `rowctl shard rebuild`, as a run that is killed would.
async fn copy_from_1(cluster: &Playground, to: u64, parts: usize) -> Result<(), String> {
    let saved =
        BackupClient::new(channel(cluster, 1).await).save(v1::SaveShardRequest::default()).await;
    let saved = saved.unwrap().into_inner().take(parts);
    let parts: Vec<_> =
        saved.map(|it| v1::RebuildPart { shard: 0, chunk: it.unwrap().chunk }).collect().await;
    let reply =
        RepairClient::new(channel(cluster, to).await).rebuild_replica(stream::iter(parts)).await;
    reply.map(drop).map_err(|status| status.message().to_owned())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn p3_entry_that_only_the_leader_applied_is_not_skipped_and_the_followers_are_rebuilt() {
    let cluster = start();
    let client = cluster.client().await;
    let anna = register(&client, "anna@example.com").await;
    let sale = Sale::start(client.clone(), 1, Duration::from_millis(50)).await;
    // This flushes every replica, so Anna stays on disk at the nodes that restart.
    cluster.json("verify");
    for node in [2, 3] {
        restart(&cluster, node);
    }
    cluster.retry("verify");
    cluster.retry("shard transfer-leader 0 --to 1");
    let patch = UserPatch { first_name: Some("Anna".to_owned()), ..UserPatch::default() };
    client.update_user(anna, patch, anna, key::request_key()).await.unwrap();

    let (entry, halted) = await_halt(&cluster, 2);
    assert_eq!(halted, [2, 3]);
    let skip = format!("log skip 0 {entry} --yes --accept-loss");
    for line in ["status", "doctor", &skip] {
        cluster.run(line).exits(1).says("rowctl shard rebuild 0");
    }
    cluster.run(&format!("log show 0 --from {entry}")).exits(0).says("update-user");
    for parts in 1..=3 {
        let refused = copy_from_1(&cluster, 2, parts).await.unwrap_err();
        assert!(refused.contains("chunk is missing"), "{refused}");
    }
    let refused = copy_from_1(&cluster, 1, 1).await.unwrap_err();
    assert!(refused.contains("not halted"), "{refused}");
    // A skip that checked before node 1 applied the entry gets this far, and must not hinder the rebuild.
    for (node, promises) in [(2, true), (1, false)] {
        let request = v1::PrepareSkipRequest { shard: 0, index: entry, accept_loss: true };
        let reply = RepairClient::new(channel(&cluster, node).await).prepare_skip(request).await;
        assert_eq!(reply.is_ok(), promises, "{reply:?}");
    }

    let status = cluster.run("status --output json").json();
    let applied = &status["shards"][0]["replicas"][0]["applied_index"];
    cluster.logged(1, &["synced the state", &format!("index={applied}")]);
    cluster.kill(1);
    cluster.run(&skip).exits(1).says("every replica of the shard must answer");
    cluster.run("shard rebuild 0").exits(1).says("start its node");
    with_bug(&cluster, "playground restart-node --node 1");
    eventually(|| cluster.run(&skip).exits(1), |it| it.text().contains("node 1 has applied"));

    // A node that has just started looks healthy until it reaches the entry again.
    restart(&cluster, 3);
    eventually(|| cluster.run("status --output json").json(), |it| it["nodes"][2]["alive"] == true);
    let rebuilt = cluster.json("shard rebuild 0")["rebuilt"].take();
    assert_eq!((&rebuilt[0]["node"], &rebuilt[0]["from_node"]), (&2.into(), &1.into()));
    cluster.run("shard rebuild 0").exits(0).says("No replica of shard 0 is halted");
    assert_eq!(cluster.json("verify")["ok"], true);

    // The rebuilt replicas alone have all that was acknowledged, also after a crash.
    let sold = sale.finish().await;
    cluster.kill(1);
    restart(&cluster, 2);
    // A client gives up on a shard that has been without a leader for some seconds.
    // The first read to succeed may have been waiting since before the leader reported that, and the leader takes up to
    // half a second to notice that its majority is back. Only the next success shows that it has.
    for _ in 0..2 {
        until("a leader with a majority", async || client.user(anna).await.is_ok()).await;
    }
    assert_eq!(client.user(anna).await.unwrap().value.user.first_name, "Anna");
    register(&client, "ben@example.com").await;
    for hold in sold.held {
        client.booking(hold).await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn entry_that_no_replica_applied_cannot_be_copied_and_is_skipped() {
    let cluster = start();
    // The client would repeat the command, and each repeat is another entry that halts.
    let user = bytes::Bytes::from_static(&[7; 16]);
    let update = v1::UpdateUser { user: user.clone(), ..Default::default() };
    let kind = Some(v1::command::Kind::UpdateUser(update));
    let command = v1::Command { principal: user.clone(), key: user, kind, ..Default::default() };
    let (slot, body) = (
        UserId::from_bytes([7; 16]).slot().number().into(),
        Some(v1::call::Body::Command(command)),
    );
    let call = v1::Call { slot, body, timeout_ms: 10_000, ..Default::default() };
    until("the leader takes the command", async || {
        InventoryClient::new(channel(&cluster, 1).await).execute(call.clone()).await.ok();
        cluster.log(1).contains("group halted")
    })
    .await;
    let (entry, _) = await_halt(&cluster, 2);
    let skip = format!("log skip 0 {entry}");
    cluster.run("shard rebuild 0").exits(1).says(&skip);
    cluster.json(&format!("{skip} --yes"));
    for node in 1..=3 {
        cluster.logged(node, &["prepared to skip", &format!("index={entry}")]);
        restart(&cluster, node);
    }
    cluster.retry("verify");
    register(&cluster.client().await, "anna@example.com").await;
    cluster.retry("verify");
}

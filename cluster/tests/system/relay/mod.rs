//! Clients that can't reach a node at its recorded address, and get there through another node.

mod fenced;
mod tunnels;

use std::process::Command;

use rowlock_client::types::{EventId, ShardId, UserId};
use rowlock_client::{Client, key};
use rowlock_testing::{PATIENCE, Process, eventually, ports, until};
use rowlock_tls::Role;
use tokio::time::timeout;

use self::fenced::Fenced;
use crate::support::playground::connect;
use crate::support::sale::{make_events, stored_bookings};
use crate::support::shop::{Shop, buy_two};
use crate::support::{beside, is_ready, tls_flags};

async fn hold(client: &Client, event: EventId, seat: u32) {
    client.hold(event, &[seat], UserId(7), key::request_key()).await.unwrap();
}

/// Returns a cluster whose nodes answer clients only at the balanced port.
async fn behind_one_port() -> Fenced {
    let cluster = Fenced::start().await;
    cluster.rowctl(&cluster.recorded(1)).retry("status");
    (1..=3).for_each(|node| cluster.set_cut(node, true));
    cluster
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn client_that_is_cut_off_from_the_leader_sells_and_returns_to_the_direct_way() {
    let cluster = Fenced::start().await;
    let rowctl = cluster.rowctl(&cluster.recorded(2));
    rowctl.retry("status");
    let leader = || rowctl.run("status --output json").json()["shards"][0]["leader"].take();
    eventually(leader, |leader| *leader == 1);

    let client = connect(cluster.recorded(1), Some(cluster.tls())).await;
    let events = make_events(&client, 1, 10).await;
    hold(&client, events[0], 0).await;

    cluster.set_cut(1, true);
    hold(&client, events[0], 1).await;
    assert!(cluster.has_tunnels().await);

    cluster.set_cut(1, false);
    until("the tunnels are closed", async || !cluster.has_tunnels().await).await;
    hold(&client, events[0], 2).await;
    assert_eq!(stored_bookings(&client, &events).await.len(), 3);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rowctl_and_client_work_through_one_balanced_port() {
    let cluster = behind_one_port().await;
    let client = connect(cluster.balanced(), Some(cluster.tls())).await;
    let event = make_events(&client, 1, 10).await[0];
    hold(&client, event, 0).await;
    timeout(PATIENCE, client.watch(ShardId(0), 0).next()).await.unwrap().unwrap();

    let rowctl = cluster.rowctl(&cluster.balanced());
    rowctl.retry("status");
    rowctl.run(&format!("booking list {event} --output json")).exits(0).says("bkg-");
    rowctl.json("backup create saved");
    rowctl.json("verify");
    rowctl.await_diagnosis(None);

    // The client learns that this is no outage, although it reaches no node that could say so at its own address.
    cluster.authority.revoke(&cluster.authority.identity(Role::Api, "shop").unwrap()).unwrap();
    let is_denied = async || client.events().await.is_err_and(|error| error.is_permanent());
    until("the revoked client is denied", is_denied).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn api_server_sells_through_one_balanced_port_and_all_nodes_hear_it() {
    let cluster = behind_one_port().await;
    std::fs::write(cluster.dir().join("token.key"), "1a".repeat(32)).unwrap();
    std::fs::write(cluster.dir().join("ticket.key"), "2b".repeat(32)).unwrap();

    let port = ports::reserve(1);
    let flags = format!(
        "{} --listen 127.0.0.1:{port} --cluster-endpoints {} --payment sandbox --token-key token.key \
         --ticket-key ticket.key --sandbox-ledger ledger.jsonl",
        tls_flags("certs", "api-shop"),
        cluster.balanced()
    );
    let mut command = Command::new(beside("rowlock-api"));
    let mut api = Process::start(command.args(flags.split(' ')).current_dir(cluster.dir()));
    timeout(PATIENCE, api.until(async |_| is_ready(port).await)).await.unwrap();

    let rowctl = cluster.rowctl(&cluster.balanced());
    let token = rowctl.run("token --role organiser --subject olga --key token.key").exits(0);
    buy_two(&Shop::at([port; 2]), token.stdout.trim()).await;

    let server = || rowctl.run("doctor --output json").json()["api_servers"][0].clone();
    eventually(server, |server| server["state"] == "ready");
}

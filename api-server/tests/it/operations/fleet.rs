//! The background loops of several servers in one process, and their announcements. Time is paused, so the sleeps take
//! none.

mod doubles;
mod installation;
mod sizes;

use std::sync::Arc;
use std::time::Duration;

use api_app::delivery::email_queue::Priority;
use api_app::organisations::webhooks::retries::ROUND_PAUSE_MAX;
use api_base::email::Email;
use rowlock_client::types::ShardId;
use rowlock_node::grpc::presence::{Service, WARM_UP};
use rowlock_proto::v1;
use rowlock_proto::v1::api_server_health::Readiness;
use rowlock_registry::presence::{Announcer, Heard};
use tokio::time::{advance, sleep};

use self::doubles::{GREYLISTING_DOMAIN, Nodes, SHARDS};
use self::installation::{Installation, metrics};

const LEASE: Duration = Duration::from_secs(20);
/// Longer than the nodes' warm-up and a handover together.
const SETTLING: Duration = Duration::from_secs(20);

#[tokio::test(start_paused = true)]
async fn servers_share_the_leases_and_write_no_more_than_one_does() {
    let mut installation = Installation::new();
    installation.start_server().await;
    sleep(Duration::from_secs(1)).await;
    installation.assert_holders(1).await;
    let of_one = installation.count_for(LEASE).await.commands;

    for _ in 1..4 {
        installation.start_server().await;
    }
    sleep(SETTLING).await;
    installation.assert_holders(4).await;
    assert!(installation.servers.iter().all(|(app, _)| app.fleet.size() == 4));

    // The retries of webhooks acknowledge the first changes in their second round.
    sleep(ROUND_PAUSE_MAX).await;
    let settled = installation.leases("letters").await;
    let of_four = installation.count_for(LEASE).await.commands;
    assert!(of_four <= of_one + of_one / 5, "{of_four} commands instead of {of_one}");
    assert_eq!(installation.leases("letters").await, settled);

    installation.servers[0].1.cancel();
    sleep(SETTLING).await;
    installation.assert_holders(3).await;
}

#[tokio::test(start_paused = true)]
async fn queued_email_is_sent_although_the_holder_of_its_shard_does_nothing() {
    // The node's clock barely moves, so these leases never expire.
    let mut installation = Installation::new();
    let client = installation.own_client().await;
    for shard in (0..SHARDS.into()).map(ShardId) {
        client.register_consumer(shard, "letters", None).await.unwrap();
        client.lease_consumer(shard, "letters", "api-stuck", LEASE).await.unwrap();
    }
    for _ in 0..3 {
        installation.start_server().await;
    }
    sleep(SETTLING / 2).await;

    let (app, stop) = &installation.servers[0];
    let email = Email { to: format!("ann@{GREYLISTING_DOMAIN}"), ..Email::default() };
    Box::pin(app.email_queue.submit(&app.inventory, email, Priority::Personal)).await.unwrap();
    assert_eq!(installation.mail_server.deferred.lock().unwrap().len(), 1);
    stop.cancel();

    Box::pin(installation.make_deferred_emails_due()).await;
    sleep(SETTLING / 2).await;
    assert_eq!(installation.mail_server.accepted.lock().unwrap().len(), 1);
}

#[tokio::test(start_paused = true)]
async fn readiness_check_of_a_large_fleet_asks_the_shards_in_turn() {
    let installation = Installation::new();
    let app = Box::pin(installation.new_app()).await;
    app.inventory.consumers(ShardId(0)).await.unwrap();

    // Returns the shards that are reported as unavailable, and the number of those that answered.
    let check = async |servers: u32, unreachable: &[u32]| {
        *installation.node.unreachable.lock().unwrap() = unreachable.to_vec();
        sleep(Duration::from_secs(2)).await;
        installation.take_counts();

        let reported = Box::pin(app.quorum_check.unavailable_shards(&app.inventory, servers)).await;
        let reported: Vec<u32> = reported.into_iter().map(|shard| shard.0).collect();
        (reported, installation.take_counts().queries)
    };

    assert_eq!(check(500, &[]).await, (vec![], 1));
    // It is this shard's turn, so the others have to show that the server is ready.
    assert_eq!(check(500, &[1]).await, (vec![1], 3));
    assert_eq!(check(500, &[]).await, (vec![], 2));
    assert_eq!(check(500, &[0, 1, 2, 3]).await, (vec![0, 1, 2, 3], 0));
    assert_eq!(check(500, &[]).await, (vec![], 4));
    assert_eq!(check(20, &[3]).await, (vec![3], 3));
}

#[tokio::test(start_paused = true)]
async fn server_learns_of_a_search_from_the_feed_and_leaves_it_to_its_holder() {
    let mut installation = Installation::new();
    installation.start_server().await;
    // The server has just polled for searches, and does so again in four seconds.
    sleep(Duration::from_secs(6)).await;

    let (client, search) = (installation.own_client().await, "restore-1-2");
    client.register_consumer(ShardId(0), search, None).await.unwrap();
    client.lease_consumer(ShardId(0), search, "api-other 0/0/0 provider:", LEASE).await.unwrap();
    sleep(Duration::from_secs(1)).await;
    assert!(metrics(&installation.servers[0].0).contains("\nrowlock_restore_pending 1\n"));

    // A request could take the lease at one of the holder's checkpoints.
    assert_eq!(installation.count_for(LEASE / 2).await.refused_requests, 0);
}

#[tokio::test(start_paused = true)]
async fn server_announces_why_it_is_not_ready() {
    let mut installation = Installation::new();
    installation.start_server().await;
    assert_eq!(installation.announced_readiness(), Readiness::IndexBuilding);

    // The index is built on threads that the paused time does not wait for.
    let app = installation.servers[0].0.clone();
    while !app.index.is_ready() {
        sleep(Duration::from_millis(10)).await;
    }
    sleep(Duration::from_millis(500)).await;
    assert_eq!(installation.announced_readiness(), Readiness::Ready);

    *installation.node.unreachable.lock().unwrap() = (0..u32::from(SHARDS)).collect();
    sleep(SETTLING).await;
    assert_eq!(installation.announced_readiness(), Readiness::NoShard);

    installation.node.unreachable.lock().unwrap().clear();
    sleep(SETTLING).await;
    assert_eq!(installation.announced_readiness(), Readiness::Ready);

    app.index.mark_failed();
    sleep(SETTLING).await;
    assert_eq!(installation.announced_readiness(), Readiness::IndexLost);
}

const ADDRS: [&str; 3] = ["node-1", "node-2", "node-3"];

async fn announce(announcer: &mut Announcer, to: &[&str], name: &str) -> Heard {
    let setup = format!("setup of {name}");
    let server = v1::ApiServer { name: name.to_owned(), setup, ..Default::default() };
    let nodes = to.iter().map(|&addr| addr.to_owned()).collect();
    announcer.announce(nodes, &server, &[]).await.unwrap()
}

fn names(heard: Heard) -> Option<Vec<String>> {
    heard.roster.map(|roster| roster.keys().cloned().collect())
}

#[tokio::test(start_paused = true)]
async fn roster_comes_from_one_node_and_from_another_if_that_fails() {
    let nodes = Nodes::at(&ADDRS);
    let mut announcer = nodes.announcer();
    announce(&mut nodes.announcer(), &ADDRS, "b").await;
    advance(WARM_UP).await;
    nodes.take_asked();

    let first = announce(&mut announcer, &ADDRS, "a").await.roster.unwrap();
    let second = announce(&mut announcer, &ADDRS, "a").await.roster.unwrap();
    assert!(Arc::ptr_eq(&first, &second));
    let asked = nodes.take_asked();
    assert!(asked.len() == 2 && asked[0] == asked[1], "{asked:?}");

    // The node restarts, and does not know all servers yet.
    nodes.services.lock().unwrap().insert(asked[0].clone(), Service::default());
    assert_eq!(names(announce(&mut announcer, &ADDRS, "a").await), None);
    assert_eq!(names(announce(&mut announcer, &ADDRS, "a").await).unwrap(), ["a", "b"]);

    advance(Duration::from_secs(11)).await;
    assert_eq!(names(announce(&mut announcer, &ADDRS, "a").await).unwrap(), ["a"]);
}

#[tokio::test(start_paused = true)]
async fn setup_counts_as_running_if_any_node_has_heard_of_it() {
    for addr in ADDRS {
        let nodes = Nodes::at(&ADDRS);
        announce(&mut nodes.announcer(), &[addr], "b").await;
        let heard = announce(&mut nodes.announcer(), &ADDRS, "a").await;
        assert_eq!(Vec::from_iter(heard.setups), ["setup of a", "setup of b"]);
    }
}

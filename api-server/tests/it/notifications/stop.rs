//! A server that stops begins no further email, and another one sends each of those once.

use std::time::Duration;

use api_app::delivery::email_queue::Priority;
use api_app::delivery::email_queue::connections::Connection;
use api_app::notify::{self, Lanes, Transport};
use api_base::email::Email;
use rowlock_client::consume::Handle as _;
use rowlock_client::types::ShardId;
use tokio_util::sync::CancellationToken;

use super::promised::fill_queue;
use crate::cluster::Cluster;
use crate::harness::{Server, pass, until};
use crate::support::transfers::{ANN, Order};

const SHARD: ShardId = ShardId(0);

async fn new_server(cluster: &Cluster) -> Server {
    cluster.register_consumer(SHARD, "letters", None).await.unwrap();
    Server::of_cluster(cluster, |_| {})
}

async fn take_all_connections(server: &Server) -> Vec<Connection> {
    let mut taken = Vec::new();
    for _ in 0..server.app.mailer.concurrency() {
        taken.push(server.app.email_queue.connections().acquire(Priority::Bulk).await);
    }
    taken
}

async fn until_an_email_waits(server: &Server) {
    let connections = server.app.email_queue.connections();
    until("a waiting email", async || connections.waiting(Priority::Personal) == 1).await;
}

/// Runs the server's loops until `meanwhile` has ended, and then stops them.
async fn stop_after(server: &Server, meanwhile: impl Future<Output = ()>) {
    let stop = CancellationToken::new();
    let loops = notify::start(&server.app, &[Transport::Email], &stop);
    meanwhile.await;

    stop.cancel();
    loops.join_all().await;
    server.app.email_queue.until_finished().await;
}

async fn submit(server: &Server) {
    let email = Email { to: ANN.to_owned(), ..Email::default() };
    let submit = server.app.email_queue.submit(&server.app.inventory, email, Priority::Personal);
    Box::pin(submit).await.unwrap();
}

async fn queued(cluster: &Cluster) -> usize {
    cluster.email_queue(SHARD, u64::MAX, 10).await.unwrap().value.due.len()
}

/// Returns the number of emails that another server sends at once, from the feed and from the queue.
async fn sent_by_successor(cluster: &Cluster) -> usize {
    let consumers = Box::pin(cluster.consumers(SHARD)).await.unwrap().value;
    let letters = consumers.iter().find(|consumer| consumer.name == "letters").unwrap();
    let changes = cluster.changes(letters.position).await;

    let next = Server::of_cluster(cluster, |_| {});
    let mut lanes = Lanes::new(next.app.clone(), Transport::Email, SHARD, CancellationToken::new());
    Box::pin(lanes.changes(SHARD, &changes)).await.unwrap();
    Box::pin(notify::send_queued(&next.app, Duration::ZERO)).await;
    next.emails().len()
}

#[tokio::test]
async fn ticket_without_a_connection_goes_to_the_queue_or_else_stays_in_the_feed() {
    for has_room in [true, false] {
        let cluster = Cluster::new();
        if !has_room {
            fill_queue(&cluster).await;
        }
        let server = new_server(&cluster).await;
        Order::new(&server).await;

        let _taken = take_all_connections(&server).await;
        Box::pin(stop_after(&server, until_an_email_waits(&server))).await;

        if has_room {
            assert_eq!(queued(&cluster).await, 1);
        }
        assert_eq!(Box::pin(sent_by_successor(&cluster)).await, 1);
    }
}

#[tokio::test]
async fn email_of_a_request_without_a_connection_is_due_at_once_for_the_next_server() {
    for is_leased in [false, true] {
        let cluster = Cluster::new();
        let server = new_server(&cluster).await;
        let _taken = take_all_connections(&server).await;

        let wait = async {
            until_an_email_waits(&server).await;
            if is_leased {
                pass(Duration::from_secs(2)).await;
                until("the email's lease", async || queued(&cluster).await == 1).await;
            }
        };
        tokio::join!(Box::pin(submit(&server)), Box::pin(stop_after(&server, Box::pin(wait))));

        assert_eq!(Box::pin(sent_by_successor(&cluster)).await, 1);
    }
}

#[tokio::test]
async fn email_of_a_request_after_the_stop_is_sent_only_if_the_cluster_does_not_take_it() {
    for (has_room, sent) in [(true, (0, 1)), (false, (1, 0))] {
        let cluster = Cluster::new();
        if !has_room {
            fill_queue(&cluster).await;
        }
        let server = new_server(&cluster).await;
        Box::pin(stop_after(&server, std::future::ready(()))).await;

        submit(&server).await;
        server.app.email_queue.until_finished().await;

        let by_successor = Box::pin(sent_by_successor(&cluster)).await;
        assert_eq!((server.emails().len(), by_successor), sent);
    }
}

#[tokio::test]
async fn retry_without_a_connection_gives_back_its_lease() {
    let cluster = Cluster::new();
    let first = new_server(&cluster).await;
    Box::pin(stop_after(&first, std::future::ready(()))).await;
    submit(&first).await;

    let second = Server::of_cluster(&cluster, |_| {});
    let _taken = take_all_connections(&second).await;
    Box::pin(stop_after(&second, until_an_email_waits(&second))).await;

    assert_eq!(Box::pin(sent_by_successor(&cluster)).await, 1);
}

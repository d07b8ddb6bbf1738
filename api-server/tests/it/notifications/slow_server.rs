//! A mail server that is slow to confirm an email, never does, or allows few connections.

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::SeqCst;
use std::time::Duration;

use api_app::delivery::email_queue::Priority;
use api_app::notify;
use api_base::email::smtp::Smtp;
use api_base::email::{Email, Failure, Fault, Mailer};
use api_testing::smtp_double::{self, CLOSE, END, Step};
use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, join_all};
use rowlock_client::budgets::DAY_MS;
use rowlock_client::email_queue::QueuedEmail;
use rowlock_client::types::ShardId;
use tokio_util::sync::CancellationToken;

use crate::harness::{Server, pass, until};
use crate::support::guests::{holds, pays};
use crate::support::transfers::{ANN, BEN, Order};

const DAY: Duration = Duration::from_millis(DAY_MS);

/// A mail server that stores every email at once, and has trouble confirming those to Ann.
#[derive(Debug, Default)]
struct Post {
    to_ann: AtomicUsize,
    to_others: AtomicUsize,
    answers_ann: CancellationToken,
}

impl Post {
    /// Starts it, and an API server that uses it. Ann's emails get `reply`, once `answers_ann` is cancelled.
    async fn start(reply: &'static str) -> (Arc<Self>, Server) {
        let post = Arc::new(Self::default());
        let own = Arc::clone(&post);
        let (url, serve) =
            smtp_double::bind_slow(move |step| own.reply(step, reply)).await.unwrap();
        tokio::spawn(serve);

        let smtp = Smtp::new(&url, None, "Shop <shop@example.org>").unwrap();
        (post, Server::with(|options| options.mailer = Arc::new(smtp)))
    }

    fn reply(&self, step: &Step<'_>, for_ann: &'static str) -> BoxFuture<'static, &'static str> {
        if step.verb == END && step.address == ANN {
            self.to_ann.fetch_add(1, SeqCst);
            return self.answers_ann.clone().cancelled_owned().map(move |()| for_ann).boxed();
        }
        self.to_others.fetch_add(usize::from(step.verb == END), SeqCst);
        std::future::ready(step.accept()).boxed()
    }

    /// Runs `sending`, and lets 25 seconds pass once the server has so many copies of Ann's email.
    async fn delay(&self, copies: usize, sending: impl Future<Output = ()>) {
        let wait = async {
            until("Ann's email", async || self.to_ann.load(SeqCst) == copies).await;
            pass(Duration::from_secs(25)).await;
        };
        tokio::join!(Box::pin(sending), wait);
    }
}

async fn queued(server: &Server) -> Vec<QueuedEmail> {
    server.cluster.email_queue(ShardId(0), u64::MAX, 10).await.unwrap().value.due
}

#[tokio::test]
async fn server_that_takes_minutes_to_confirm_gets_one_copy_and_holds_up_no_other_buyer() {
    let (post, server) = Post::start("250 ok").await;
    let order = Order::new(&server).await;
    post.delay(1, server.send_emails()).await;

    let before = server.cluster.revision().await;
    let seats = server.seats(&order.event).await;
    pays(&server, &holds(&server, &order.event, &[&seats[3]], BEN, "").await).await;
    server.send_emails_after(before).await;
    assert_eq!(post.to_others.load(SeqCst), 1);

    // The email's lease is renewed, so no server repeats it.
    for _ in 0..3 {
        let token = queued(&server).await[0].token;
        pass(Duration::from_secs(60)).await;
        until("a renewal", async || queued(&server).await[0].token != token).await;
        notify::send_queued(&server.app, Duration::ZERO).await;
    }

    post.answers_ann.cancel();
    until("an empty queue", async || queued(&server).await.is_empty()).await;
    assert_eq!(post.to_ann.load(SeqCst), 1);
}

#[tokio::test]
async fn stopping_server_waits_until_a_slow_confirmation_is_recorded() {
    let (post, server) = Post::start("250 ok").await;
    Order::new(&server).await;
    post.delay(1, server.send_emails()).await;

    let queue = &server.app.email_queue;
    assert!(queue.until_finished().now_or_never().is_none());

    post.answers_ann.cancel();
    queue.until_finished().await;
    assert!(queued(&server).await.is_empty());
}

#[tokio::test]
async fn slow_email_stays_in_the_feed_if_the_cluster_does_not_queue_it() {
    let (post, server) = Post::start("250 ok").await;
    Order::new(&server).await;
    server.cluster.faults.commands_left.store(0, SeqCst);

    let send = async {
        server.send_emails().await;
        assert!(post.answers_ann.is_cancelled(), "the feed has moved on without a confirmation");
    };
    let confirm = async {
        until("Ann's email", async || post.to_ann.load(SeqCst) == 1).await;
        for _ in 0..10 {
            pass(Duration::from_secs(5)).await;
        }
        post.answers_ann.cancel();
    };
    tokio::join!(Box::pin(send), Box::pin(confirm));
    assert_eq!(post.to_ann.load(SeqCst), 1);
}

#[tokio::test]
async fn email_that_a_slow_server_refuses_in_the_end_is_sent_again() {
    let (post, server) = Post::start("451 4.3.0 try again").await;
    Order::new(&server).await;
    post.delay(1, server.send_emails()).await;

    let leased_until_ms = queued(&server).await[0].due_ms;
    post.answers_ann.cancel();
    until("the end of the lease", async || queued(&server).await[0].due_ms < leased_until_ms).await;

    let next = server.sibling();
    notify::send_queued(&next.app, DAY).await;
    assert_eq!((next.emails().len(), queued(&server).await.len()), (1, 0));
}

#[tokio::test]
async fn server_that_never_confirms_gets_five_copies() {
    let (post, server) = Post::start(CLOSE).await;
    post.answers_ann.cancel();
    Order::new(&server).await;
    server.send_emails().await;

    until("an empty queue", async || {
        notify::send_queued(&server.app, DAY).await;
        queued(&server).await.is_empty()
    })
    .await;
    assert_eq!(post.to_ann.load(SeqCst), 5);
    server.until_metrics("rowlock_emails_total{outcome=\"dropped\"} 1").await;
}

/// Allows three connections.
#[derive(Debug, Default)]
struct Narrow {
    open: AtomicUsize,
    refused: AtomicUsize,
    accepted: AtomicUsize,
}

impl Mailer for Narrow {
    fn send(&self, _: Email) -> BoxFuture<'_, Result<(), Failure>> {
        Box::pin(async {
            if self.open.load(SeqCst) == 3 {
                self.refused.fetch_add(1, SeqCst);
                return Err(Fault::ConnectionRefused.because("status 421"));
            }

            self.open.fetch_add(1, SeqCst);
            tokio::task::yield_now().await;
            self.open.fetch_sub(1, SeqCst);
            self.accepted.fetch_add(1, SeqCst);
            Ok(())
        })
    }
}

#[tokio::test]
async fn server_that_allows_three_of_ten_connections_refuses_at_most_seven() {
    let post = Arc::new(Narrow::default());
    let mailer = Arc::clone(&post);
    let server = Server::with(|options| options.mailer = mailer);
    let (queue, inventory) = (&server.app.email_queue, &server.app.inventory);

    for _ in 0..10 {
        let submit = |_| queue.submit(inventory, Email::default(), Priority::Bulk);
        for submitted in join_all((0..10).map(submit)).await {
            submitted.unwrap();
        }
    }

    until("all emails", async || post.accepted.load(SeqCst) == 100).await;
    let refused = post.refused.load(SeqCst);
    assert!((1..=7).contains(&refused), "{refused}");
}

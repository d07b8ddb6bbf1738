//! Tickets overtake mass mailings, and a server that takes over loses none of either.

use std::collections::BTreeSet;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use api_app::delivery::email_queue::Priority;
use api_app::notify::{self, Lanes, Transport};
use api_base::email::{Email, Failure, Fault, Mailer};
use futures_util::future::{BoxFuture, select};
use rowlock_client::CLUSTER;
use rowlock_client::consume::Handle as _;
use rowlock_client::key::request_key;
use rowlock_client::types::ShardId;
use rowlock_facts::attributes;
use rowlock_facts::attributes::keys::notified::PERSONAL;
use rowlock_facts::attributes::names::Notified;
use rowlock_testing::slices;
use serde_json::json;
use tokio::sync::Semaphore;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use crate::cluster::Cluster;
use crate::harness::{Server, pass, until, venue_with_floor};
use crate::support::seasons::{Season, subscriber};
use crate::support::transfers::{ANN, Order};
use crate::support::waiting::sold_out;
use crate::waiting::waitlist::give_back;

const SHARD: ShardId = ShardId(0);
/// The default of every mailer.
const CONNECTIONS: usize = 10;

/// A mail server that holds some emails back, each on its connection, and accepts all others at once.
#[derive(Debug)]
struct Post {
    holds: fn(&Email) -> bool,
    /// Each permit lets one held email pass. Once it is closed, all do.
    gate: Semaphore,
    held: AtomicUsize,
    accepted: Mutex<Vec<Email>>,
}

impl Mailer for Post {
    fn send(&self, email: Email) -> BoxFuture<'_, Result<(), Failure>> {
        Box::pin(async move {
            if email.to.starts_with("failing") {
                self.held.fetch_add(1, SeqCst);
                return Err(Fault::Unavailable.because("status 451"));
            }
            if (self.holds)(&email) {
                self.held.fetch_add(1, SeqCst);
                if let Ok(permit) = self.gate.acquire().await {
                    permit.forget();
                }
            }
            self.accepted.lock().unwrap().push(email.into_text_only());
            Ok(())
        })
    }
}

impl Post {
    fn holding(holds: fn(&Email) -> bool) -> Arc<Self> {
        let (held, accepted) = Default::default();
        Arc::new(Self { holds, gate: Semaphore::new(0), held, accepted })
    }

    fn holding_fans() -> Arc<Self> {
        Self::holding(|email| email.to.starts_with("fan"))
    }

    /// Starts an API server that sends its emails here.
    fn server(self: &Arc<Self>, cluster: &Cluster) -> Server {
        let mailer = Arc::clone(self);
        Server::of_cluster(cluster, |options| options.mailer = mailer)
    }

    /// Returns the recipient of each accepted email, oldest first.
    fn recipients(&self) -> Vec<String> {
        self.accepted.lock().unwrap().iter().map(|email| email.to.clone()).collect()
    }

    fn count(&self, prefix: &str) -> usize {
        self.recipients().iter().filter(|to| to.starts_with(prefix)).count()
    }

    async fn until_held(&self, count: usize) {
        until("held emails", async || self.held.load(SeqCst) >= count).await;
    }

    async fn until_accepted(&self, prefix: &str, count: usize) {
        until(prefix, async || self.count(prefix) >= count).await;
    }
}

/// Returns an event with an imported order for each address. An empty address stands for a buyer without one.
async fn event_with_buyers(server: &Server, addresses: &[String]) -> String {
    let mut venue = venue_with_floor();
    venue["seatMapCompanion"]["areas"][0]["capacity"] = json!(addresses.len());
    let event = server.event_with(&server.venue_with(venue).await, json!({})).await;

    let line =
        |(number, address): (usize, &String)| format!("A{number},Pit,1,B{number:08},{address}\n");
    let lines: Vec<String> = addresses.iter().enumerate().map(line).collect();
    for part in lines.chunks(1_000) {
        let csv = "Order,Area,Price,Barcode,Email\n".to_owned() + &part.concat();
        http!(server, "organiser" POST "/events/{event}/bookings/import" ["content-type": "text/csv"] raw csv.into_bytes()
            => .imported == part.len());
    }
    event
}

fn fans(count: usize) -> Vec<String> {
    (0..count).map(|number| format!("fan{number}@example.org")).collect()
}

async fn cancel(server: &Server, event: &str) {
    http!(server, "organiser" POST "/events/{event}/cancel" => 200);
}

async fn reschedule(server: &Server, event: &str) {
    http!(server, "organiser" PATCH "/events/{event}" {"date": "2099-12-22T19:00:00Z"} => 200);
}

/// Puts Bob on the waitlist of a sold-out event. Returns the event, and the booking that has all its seats.
async fn bob_waits(server: &Server) -> (String, String) {
    let (event, all) = sold_out(server).await;
    server.add_user("bob").await;
    http!(server, "bob" POST "/events/{event}/waitlist" {"quantity": 1} => 201);
    (event, all)
}

/// Takes the consumer over at the revision `after`, and handles all changes so far.
async fn take_over(server: &Server, after: u64) {
    let mut lanes =
        Lanes::new(server.app.clone(), Transport::Email, SHARD, CancellationToken::new());
    let changes = server.cluster.changes(after).await;
    Box::pin(lanes.changes(SHARD, &changes)).await.unwrap();
}

/// Like [`take_over`], but the server dies once `meanwhile` has ended, and acknowledges nothing.
async fn die_after(server: &Server, after: u64, meanwhile: impl Future<Output = ()>) {
    let follow = async {
        take_over(server, after).await;
        std::future::pending::<()>().await;
    };
    drop(select(Box::pin(follow), Box::pin(meanwhile)).await);
}

/// Starts a server's loops, and tells them to stop once the mail server holds so many emails.
async fn stop_while_sending(post: &Post, server: &Server, held: usize) -> JoinSet<()> {
    let stop = CancellationToken::new();
    let loops = notify::start(&server.app, &[Transport::Email], &stop);
    post.until_held(held).await;
    stop.cancel();

    // The loops have time to drop their emails, if nothing stops them.
    server.venue().await;
    loops
}

/// Lets another server go on where a stopped one has left the consumer.
async fn take_over_from(post: &Arc<Post>, stopped: &Server) {
    let consumers = Box::pin(stopped.cluster.consumers(SHARD)).await.unwrap().value;
    let letters = consumers.iter().find(|consumer| consumer.name == "letters").unwrap();
    let next = post.server(&stopped.cluster);
    Box::pin(take_over(&next, letters.position)).await;
    Box::pin(notify::send_queued(&next.app, Duration::ZERO)).await;
}

async fn until_bookmark_is_written(server: &Server) {
    let holder = Notified::of("letters", SHARD, |_| SHARD);
    until("the bookmark", async || {
        attributes::read(&server.cluster, holder).await.unwrap().has(PERSONAL)
    })
    .await;
}

/// Lets Ann's ticket overtake a cancellation that goes to three fans, and then stops the server. Returns the consumer's
/// position.
async fn die_in_a_mailing(post: &Post, server: &Server) -> u64 {
    let event = event_with_buyers(server, &fans(3)).await;
    let position = server.cluster.revision().await;
    cancel(server, &event).await;

    let overtake = async {
        post.until_held(3).await;
        Order::new(server).await;
        until_bookmark_is_written(server).await;
    };
    die_after(server, position, Box::pin(overtake)).await;

    assert_eq!(post.recipients(), [ANN]);
    post.gate.close();
    position
}

#[tokio::test]
async fn ticket_gets_the_first_free_connection_while_a_mailing_waits() {
    // 600 cancelled orders are more than one batch of changes.
    let waiting = if slices::has_long_case(0) { 20_000 } else { 600 };

    for is_cancelled in [true, false] {
        let post = Post::holding_fans();
        let server = post.server(&Cluster::new());
        let other_event = server.event().await;
        let event = event_with_buyers(&server, &fans(waiting)).await;

        server.cluster.register_consumer(SHARD, "letters", None).await.unwrap();
        match is_cancelled {
            true => cancel(&server, &event).await,
            false => reschedule(&server, &event).await,
        }
        let _loops = notify::start(&server.app, &[Transport::Email], &CancellationToken::new());
        post.until_held(CONNECTIONS).await;

        Order::of(&server, other_event).await;
        let connections = server.app.email_queue.connections();
        until("the ticket's email", async || connections.waiting(Priority::Personal) == 1).await;
        post.gate.add_permits(1);

        post.until_accepted(ANN, 1).await;
        assert_eq!(post.count("fan"), 1, "only the email that made room has left before it");
    }
}

#[tokio::test]
async fn ticket_and_waitlist_offer_overtake_renewals_and_the_ticket_also_the_offer() {
    let post = Post::holding(|email| email.to != ANN);
    let server = &post.server(&Cluster::new());
    let season = Season::kept(server).await;
    let (_, all) = bob_waits(server).await;

    let position = server.cluster.revision().await;
    check!(season.offer(&json!([subscriber("fan", &[1])])).await => .kept == 1);

    let overtake = async {
        post.until_held(1).await;
        give_back(server, &all, &[0]).await;
        post.until_held(2).await;

        Order::new(server).await;
        post.until_accepted(ANN, 1).await;
        assert_eq!(post.recipients(), [ANN]);

        post.gate.close();
        post.until_accepted("", 3).await;
    };
    die_after(server, position, Box::pin(overtake)).await;
    assert_eq!([ANN, "bob", "fan"].map(|to| post.count(to)), [1, 1, 1]);
}

#[tokio::test]
async fn waitlist_offer_overtakes_a_ticket_of_the_same_batch_or_an_earlier_one() {
    for is_same_batch in [true, false] {
        let post = Post::holding(|email| email.to == ANN);
        let server = &post.server(&Cluster::new());
        let (_, all) = bob_waits(server).await;

        let position = server.cluster.revision().await;
        Order::new(server).await;
        if is_same_batch {
            give_back(server, &all, &[0]).await;
        }

        let overtake = async {
            post.until_held(1).await;
            if !is_same_batch {
                give_back(server, &all, &[0]).await;
                pass(Duration::from_secs(1)).await;
            }
            post.until_accepted("bob", 1).await;
        };
        die_after(server, position, Box::pin(overtake)).await;
        assert_eq!((post.count("bob"), post.count(ANN)), (1, 0));
    }
}

#[tokio::test]
async fn offers_stop_reading_ahead_half_a_minute_after_their_batch() {
    let post = Post::holding(|_| true);
    let server = &post.server(&Cluster::new());
    let (event, all) = bob_waits(server).await;
    server.add_user("dora").await;
    http!(server, "dora" POST "/events/{event}/waitlist" {"quantity": 1} => 201);
    let position = server.cluster.revision().await;
    give_back(server, &all, &[0]).await;

    let overlap = async {
        post.until_held(1).await;
        Order::new(server).await;
        post.until_held(2).await;
        post.gate.add_permits(1);
        post.until_accepted("bob", 1).await;

        pass(Duration::from_secs(30)).await;
        give_back(server, &all, &[1]).await;
        // The lane has time to write its email, if nothing stops it.
        server.event().await;
        post.gate.close();
    };
    tokio::join!(Box::pin(take_over(server, position)), Box::pin(overlap));
    assert_eq!([ANN, "bob", "dora"].map(|to| post.count(to)), [1, 1, 0]);

    take_over(server, position).await;
    assert_eq!(post.count("dora"), 1);
}

#[tokio::test]
async fn offer_that_waited_for_a_connection_is_sent_unless_it_has_expired() {
    for has_expired in [false, true] {
        let post = Post::holding_fans();
        let server = &post.server(&Cluster::new());
        let (event, all) = bob_waits(server).await;
        let position = server.cluster.revision().await;
        give_back(server, &all, &[0]).await;

        let connections = server.app.email_queue.connections();
        let mut taken = Vec::new();
        for _ in 0..CONNECTIONS {
            taken.push(connections.acquire(Priority::Bulk).await);
        }

        let wait = async {
            until("the offer's email", async || connections.waiting(Priority::Bulk) == 1).await;
            if has_expired {
                server.cluster.advance(1_801_000);
                http!(server, "bob" GET "/events/{event}/waitlist" => .status == "EXPIRED");
            }
            pass(Duration::from_secs(2)).await;
            drop(taken);
        };
        tokio::join!(Box::pin(take_over(server, position)), Box::pin(wait));
        assert_eq!(post.count("bob"), usize::from(!has_expired));
    }
}

#[tokio::test]
async fn mailing_that_keeps_failing_holds_up_no_ticket() {
    let post = Post::holding_fans();
    let server = &post.server(&Cluster::new());
    let event = event_with_buyers(server, &["failing@example.org".to_owned()]).await;
    let position = server.cluster.revision().await;
    cancel(server, &event).await;

    let overtake = async {
        post.until_held(2).await;
        Order::new(server).await;
        post.until_accepted(ANN, 1).await;
    };
    die_after(server, position, Box::pin(overtake)).await;
}

#[tokio::test]
async fn buyer_gets_tickets_then_the_new_date_then_news_that_overtook_its_mailing() {
    let post = Post::holding(|email| email.subject.starts_with("New date"));
    let server = &post.server(&Cluster::new());
    let order = Order::new(server).await;
    reschedule(server, &order.event).await;

    let overtake = async {
        post.until_held(1).await;
        http!(server, "organiser" POST ("{}/void", order.ticket(0)) {"reason": "lost"} => success);
        // The lane has time to write its email, if nothing stops it.
        server.event().await;

        post.gate.close();
        post.until_accepted(ANN, 3).await;
    };
    die_after(server, 0, Box::pin(overtake)).await;

    let accepted = post.accepted.lock().unwrap();
    let subjects = accepted.iter().map(|email| email.subject.split(':').next().unwrap());
    assert_eq!(
        Vec::from_iter(subjects),
        ["Your tickets", "New date", "A ticket is no longer valid"]
    );
}

#[tokio::test]
async fn lagging_feed_sends_a_cancellation_and_no_tickets_after_it() {
    let post = Post::holding_fans();
    let server = post.server(&Cluster::new());
    let order = Order::new(&server).await;
    cancel(&server, &order.event).await;

    take_over(&server, 0).await;

    let accepted = post.accepted.lock().unwrap();
    assert!(matches!(accepted.as_slice(), [only] if only.subject.starts_with("Cancelled")));
}

#[tokio::test]
async fn server_that_takes_over_sends_the_mailing_but_not_what_overtook_it() {
    let post = Post::holding_fans();
    let first = post.server(&Cluster::new());
    let position = Box::pin(die_in_a_mailing(&post, &first)).await;

    take_over(&post.server(&first.cluster), position).await;

    assert_eq!((post.count(ANN), post.count("fan")), (1, 3));
}

#[tokio::test]
async fn stopping_server_finishes_its_open_ticket_and_the_next_does_not_repeat_it() {
    let post = Post::holding(|email| email.to == ANN);
    let server = &post.server(&Cluster::new());
    server.cluster.register_consumer(SHARD, "letters", None).await.unwrap();
    Order::new(server).await;

    let loops = stop_while_sending(&post, server, 1).await;
    post.gate.close();
    loops.join_all().await;
    assert_eq!(post.recipients(), [ANN]);

    take_over_from(&post, server).await;
    assert_eq!(post.recipients(), [ANN]);
}

#[tokio::test]
async fn stopping_server_leaves_the_rest_of_its_batch_to_the_next() {
    let post = Post::holding_fans();
    let server = &post.server(&Cluster::new());
    let event = event_with_buyers(server, &fans(24)).await;
    server.cluster.register_consumer(SHARD, "letters", None).await.unwrap();
    cancel(server, &event).await;

    let loops = stop_while_sending(&post, server, CONNECTIONS).await;
    post.gate.close();
    loops.join_all().await;
    assert_eq!(post.count("fan"), CONNECTIONS, "no email has begun after the stop");

    take_over_from(&post, server).await;
    assert_eq!((post.count("fan"), BTreeSet::from_iter(post.recipients()).len()), (24, 24));
}

#[tokio::test]
async fn stopping_server_leaves_a_ticket_to_the_next_if_the_mail_server_hangs() {
    let post = Post::holding(|email| email.to == ANN);
    let server = &post.server(&Cluster::new());
    server.cluster.register_consumer(SHARD, "letters", None).await.unwrap();
    Order::new(server).await;

    let loops = stop_while_sending(&post, server, 1).await;
    pass(notify::FINISH_TIME_MAX).await;
    loops.join_all().await;

    post.gate.close();
    take_over_from(&post, server).await;
    assert_eq!(post.recipients(), [ANN]);
}

#[tokio::test]
async fn handover_after_a_mailing_repeats_no_ticket_even_without_bookmarks() {
    let post = Post::holding_fans();
    let server = &post.server(&Cluster::new());
    let event = event_with_buyers(server, &fans(3)).await;
    let position = server.cluster.revision().await;
    cancel(server, &event).await;

    let mut lanes =
        Lanes::new(server.app.clone(), Transport::Email, SHARD, CancellationToken::new());
    let mailing = server.cluster.changes(position).await;
    let overtake = async {
        post.until_held(3).await;
        Order::new(server).await;
        post.until_accepted(ANN, 1).await;
        post.gate.close();
    };
    tokio::join!(Box::pin(lanes.changes(SHARD, &mailing)), Box::pin(overtake)).0.unwrap();

    // The consumer acknowledges this revision before it hands over, and without bookmarks everything after it is sent.
    server.send_emails_after(lanes.furthest_revision(SHARD).unwrap()).await;
    assert_eq!((post.count(ANN), post.count("fan")), (1, 3));
}

#[tokio::test]
async fn bookmark_whose_write_failed_is_written_after_the_next_change() {
    let post = Post::holding_fans();
    let server = &post.server(&Cluster::new());
    let event = event_with_buyers(server, &fans(3)).await;
    let position = server.cluster.revision().await;
    cancel(server, &event).await;
    Order::new(server).await;

    let faults = &server.cluster.faults;
    faults.commands_left.store(0, SeqCst);
    faults.record_calls();
    let recover = async {
        let has_failed = async || faults.recorded_calls().iter().any(|it| it == "SetAttributes");
        until("the failed write", has_failed).await;
        faults.commands_left.store(u64::MAX, SeqCst);

        server.venue().await;
        until_bookmark_is_written(server).await;
    };
    die_after(server, position, Box::pin(recover)).await;
}

#[tokio::test]
async fn take_over_without_bookmarks_loses_nothing_and_the_next_one_repeats_nothing() {
    let post = Post::holding_fans();
    let server = post.server(&Cluster::new());
    let position = Box::pin(die_in_a_mailing(&post, &server)).await;

    // Without bookmarks, everything after the consumer's position is sent.
    server.send_emails_after(position).await;
    assert_eq!((post.count(ANN), post.count("fan")), (2, 3));
    let ids =
        BTreeSet::from_iter(post.accepted.lock().unwrap().iter().map(|it| it.dedup_key.clone()));
    assert_eq!(ids.len(), 4, "both copies of the ticket have the same Message-ID");

    let position = server.cluster.revision().await;
    Order::new(&server).await;
    take_over(&server, position).await;
    assert_eq!((post.count(ANN), post.count("fan")), (3, 3));
}

#[tokio::test]
async fn server_that_takes_over_continues_a_new_date_at_its_page() {
    let post = Post::holding_fans();
    let first = post.server(&Cluster::new());
    let mut addresses = vec![String::new(); 300];
    addresses[0] = "early@example.org".to_owned();
    addresses[299] = "fan@example.org".to_owned();
    let event = event_with_buyers(&first, &addresses).await;
    reschedule(&first, &event).await;

    die_after(&first, 0, post.until_held(1)).await;
    post.gate.close();

    // The third server finds the mailing done, although nobody has acknowledged it.
    for _ in 0..2 {
        take_over(&post.server(&first.cluster), 0).await;
        assert_eq!(post.recipients(), ["early@example.org", "fan@example.org"]);
    }
}

#[tokio::test]
async fn restored_cluster_finishes_a_mailing_and_lets_new_tickets_overtake_it() {
    let post = Post::holding_fans();
    let old = post.server(&Cluster::new());
    let event = event_with_buyers(&old, &fans(30)).await;
    old.cluster.register_consumer(SHARD, "letters", None).await.unwrap();
    cancel(&old, &event).await;

    let restored = post.server(&old.cluster.restored().await);
    let _loops = notify::start(&restored.app, &[Transport::Email], &CancellationToken::new());
    post.until_held(1).await;
    Order::new(&restored).await;
    post.until_accepted(ANN, 1).await;

    post.gate.close();
    until("all fans", async || BTreeSet::from_iter(post.recipients()).len() == 31).await;
}

#[tokio::test]
async fn bookmark_from_before_a_restore_skips_no_ticket() {
    let post = Post::holding_fans();
    let old = post.server(&Cluster::new());
    old.cluster.register_consumer(SHARD, "letters", None).await.unwrap();
    Order::new(&old).await;

    // The lane has left the email in the queue of a shard that was saved a moment earlier.
    let client = &old.app.inventory;
    let holder = Notified::of("letters", SHARD, |slot| client.shard_of(slot));
    let patch = attributes::Patch::default().set(PERSONAL, old.cluster.revision().await);
    attributes::write(client, holder, patch, CLUSTER, request_key()).await.unwrap();

    let restored = post.server(&old.cluster.restored().await);
    let _loops = notify::start(&restored.app, &[Transport::Email], &CancellationToken::new());
    post.until_accepted(ANN, 1).await;
}

#[tokio::test]
async fn restored_cluster_sends_new_tickets_in_spite_of_old_bookmarks() {
    let post = Post::holding_fans();
    let first = post.server(&Cluster::new());
    first.cluster.register_consumer(SHARD, "letters", None).await.unwrap();
    Box::pin(die_in_a_mailing(&post, &first)).await;

    let restored = post.server(&first.cluster.restored().await);
    let _loops = notify::start(&restored.app, &[Transport::Email], &CancellationToken::new());
    Order::new(&restored).await;

    post.until_accepted(ANN, 2).await;
}

//! An organiser's message is one operation: it reaches each booking once, whoever repeats it or stops.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use api_base::email::{Email, Failure, Mailer};
use futures_util::future::BoxFuture;
use rowlock_client::budgets::DAY_MS;
use rowlock_client::operations::OperationFilter;
use rowlock_client::types::ShardId;
use rowlock_proto::version::ClusterVersion;
use serde_json::{Value, json};
use tokio::sync::Semaphore;

use crate::cluster::Cluster;
use crate::harness::{Server, pass, until, venue_with_floor};

/// Records the recipient of every copy, and accepts one for each permit.
#[derive(Debug)]
struct Post {
    recipients: Mutex<Vec<String>>,
    permits: Semaphore,
}

impl Mailer for Post {
    fn send(&self, email: Email) -> BoxFuture<'_, Result<(), Failure>> {
        Box::pin(async move {
            self.recipients.lock().unwrap().push(email.to);
            self.permits.acquire().await.unwrap().forget();
            Ok(())
        })
    }
}

impl Post {
    fn new(permits: usize) -> Arc<Self> {
        Arc::new(Self { recipients: Mutex::default(), permits: Semaphore::new(permits) })
    }

    fn server(self: &Arc<Self>, cluster: &Cluster) -> Server {
        let mailer = Arc::clone(self);
        Server::of_cluster(cluster, |options| options.mailer = mailer)
    }

    fn copies(&self) -> usize {
        self.recipients.lock().unwrap().len()
    }

    #[track_caller]
    fn assert_each_has_one(&self, holders: usize) {
        let mut recipients = self.recipients.lock().unwrap().clone();
        recipients.sort();
        assert_eq!(recipients, Vec::from_iter((0..holders).map(address)));
    }
}

fn address(number: usize) -> String {
    format!("{number:03}@example.org")
}

/// Returns the path of the messages of an event with so many orders.
async fn path_for_holders(server: &Server, holders: usize) -> String {
    let mut venue = venue_with_floor();
    venue["seatMapCompanion"]["areas"][0]["capacity"] = json!(300);
    let event = server.event_with(&server.venue_with(venue).await, json!({})).await;

    let line = |number| format!("A{number},Pit,1,B{number:08},{}\n", address(number));
    let lines: String = (0..holders).map(line).collect();
    let csv = format!("Order,Area,Price,Barcode,Email\n{lines}");
    http!(server, "organiser" POST "/events/{event}/bookings/import" ["content-type": "text/csv"] raw csv.into_bytes()
        => .imported == holders);
    format!("/events/{event}/messages")
}

fn message() -> Value {
    json!({"subject": "Rain", "text": "Bring a coat."})
}

/// Follows the cursor from `body` on, and returns the sum of the bookings that were sent to.
async fn follow(server: &Server, path: &str, mut body: Value) -> u64 {
    let mut sent = 0;
    loop {
        let page = http!(server, "organiser" POST "{path}" with body.clone() => 200);
        sent += page.at("/sent").as_u64().unwrap();
        body["cursor"] = page.at("/nextCursor").clone();
        if body["cursor"].is_null() {
            return sent;
        }
    }
}

async fn is_idle(cluster: &Cluster) -> bool {
    cluster.operations(ShardId(0), &OperationFilter::default()).await.unwrap().is_empty()
}

#[tokio::test]
async fn overlapping_requests_at_two_servers_send_each_booking_one_email() {
    let (cluster, post) = (Cluster::new(), Post::new(0));
    let (one, other) = (post.server(&cluster), post.server(&cluster));
    let path = path_for_holders(&one, 60).await;

    let repeats = async {
        until("the first email", async || post.copies() > 0).await;
        let release = async { post.permits.add_permits(1_000) };
        tokio::join!(
            Box::pin(follow(&other, &path, message())),
            Box::pin(follow(&one, &path, message())),
            release
        );
    };
    let (sent, ()) = tokio::join!(Box::pin(follow(&one, &path, message())), Box::pin(repeats));

    assert_eq!(sent, 60);
    post.assert_each_has_one(60);
}

#[tokio::test]
async fn message_goes_on_without_its_caller_and_the_cursor_reports_the_rest() {
    let (cluster, post) = (Cluster::new(), Post::new(50));
    let server = post.server(&cluster);
    let path = path_for_holders(&server, 60).await;

    let hold_up_second_page = async {
        until("the second page", async || post.copies() > 50).await;
        pass(Duration::from_secs(5)).await;
    };
    let first = async { http!(server, "organiser" POST "{path}" with message() => 200) };
    let (first, ()) = tokio::join!(Box::pin(first), hold_up_second_page);

    post.permits.add_permits(1_000);
    until("the end of the message", async || is_idle(&cluster).await && post.copies() >= 60).await;
    post.assert_each_has_one(60);

    let id = first.text_at("/operationId");
    http!(server, "organiser" GET "/operations/{id}" => .status == "FINISHED", .outcome.sent == 60, .progress.done == 60);

    let mut body = message();
    body["cursor"] = json!(first.text_at("/nextCursor"));
    let rest = follow(&post.server(&cluster), &path, body.clone()).await;
    assert_eq!(first.at("/sent").as_u64().unwrap() + rest, 60);

    body["text"] = json!("Another text.");
    http!(server, "organiser" POST "{path}" with body => 422 "invalid");
}

#[tokio::test]
async fn message_reaches_everybody_or_nobody_wherever_its_server_stops() {
    for commands in 0.. {
        let server = Server::new();
        let path = path_for_holders(&server, 2).await;
        server.stop_after(commands);
        http!(server, "organiser" POST "{path}" with message());
        let has_begun = !is_idle(&server.cluster).await || !server.emails().is_empty();
        let was_interrupted = server.was_interrupted();

        Box::pin(server.recover()).await;

        assert_eq!(
            server.emails().len(),
            if has_begun { 2 } else { 0 },
            "after {commands} commands"
        );
        if !was_interrupted {
            assert!(has_begun);
            break;
        }
    }
}

#[tokio::test]
async fn message_that_reaches_the_daily_limit_goes_on_the_next_day() {
    let post = Post::new(1_000);
    let mailer = Arc::clone(&post);
    let server = Server::with(|options| {
        options.mailer = mailer;
        options.email_limits.seller_emails = 2;
    });
    let path = path_for_holders(&server, 5).await;

    http!(server, "organiser" POST "{path}" with message() => 200, .sent == 2, .delayed == true, lacks "nextCursor");
    http!(server, "organiser" GET (path.trim_end_matches("/messages")) => has "emailsDelayedUntil");

    for copies in [4, 5] {
        server.cluster.advance(DAY_MS);
        Box::pin(api_app::operations::round(&server.app, Duration::from_millis(DAY_MS))).await;
        assert_eq!(post.copies(), copies);
    }
    post.assert_each_has_one(5);
    assert!(is_idle(&server.cluster).await);
}

#[tokio::test]
async fn message_waits_for_the_upgrade_but_its_preview_does_not() {
    let server = Server::of_cluster(&Cluster::at_version(ClusterVersion::V4), |_| {});
    let path = path_for_holders(&server, 1).await;

    http!(server, "organiser" POST "{path}" with message() => 409 "upgrade-not-finalized");
    http!(server, "organiser" POST "{path}" {"subject": "A", "text": "B", "dryRun": true} => .sent == 1);
    assert!(server.emails().is_empty());
}

//! Emails that wait: for the mail server, or for their organisation's budget.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use api_app::app::App;
use api_app::delivery::email_queue::Priority;
use api_app::notify;
use api_app::tokens::Tokens;
use api_app::tokens::cipher::Cipher;
use api_base::email::{Email, Failure, Fault, Mailer};
use ed25519_dalek::SigningKey;
use futures_util::future::BoxFuture;
use rowlock_client::budgets::DAY_MS;
use rowlock_client::consume::Handle as _;
use rowlock_client::email_queue::QueuedEmail;
use rowlock_client::types::ShardId;
use serde_json::json;
use tokio_util::sync::CancellationToken;

use crate::cluster::Cluster;
use crate::harness::{IDENTITY, Server, TOKEN_SEED, cash, venue_with_floor};
use crate::mime::Part;
use crate::orders::moves;
use crate::support::transfers::{ANN, BEN, Order, emails_to};

const DAY: Duration = Duration::from_millis(DAY_MS);
const LINK: &str = "https://shop.example/reset-password?token=secret";

/// A mail server that accepts nothing. Without a fault, it never answers.
#[derive(Debug)]
pub(super) struct Refusing(pub(super) Option<Fault>);

impl Mailer for Refusing {
    fn send(&self, _: Email) -> BoxFuture<'_, Result<(), Failure>> {
        match self.0 {
            Some(fault) => Box::pin(async move { Err(fault.because("451 4.7.1")) }),
            None => Box::pin(std::future::pending()),
        }
    }
}

/// Starts a server whose emails are all deferred.
fn deferring(cluster: &Cluster) -> Server {
    let mailer = Arc::new(Refusing(Some(Fault::Deferred)));
    Server::of_cluster(cluster, |options| options.mailer = mailer)
}

/// Starts a server with a working mailer, and lets it send what is due within a day.
async fn successor(cluster: &Cluster) -> Server {
    let server = Server::of_cluster(cluster, |_| {});
    notify::send_queued(&server.app, DAY).await;
    server
}

async fn submit(server: &Server, to: &str) {
    let email = Email { to: to.to_owned(), text: LINK.to_owned(), ..Email::default() };
    server.app.email_queue.submit(&server.app.inventory, email, Priority::Personal).await.unwrap();
}

async fn queued(cluster: &Cluster) -> u64 {
    cluster.email_queue(ShardId(0), 0, 1).await.unwrap().value.counts.iter().sum()
}

#[tokio::test]
async fn deferred_emails_all_arrive_after_their_server_is_deleted() {
    let cluster = Cluster::new();
    let first = deferring(&cluster);
    let order = Order::new(&first).await;
    first.send_emails().await;
    http!(first, anyone POST "/auth/register" {"email": BEN, "password": "correct horse"} => 201);
    http!(first, anyone POST "/auth/password-reset" {"email": BEN} => 202);
    http!(first, "organiser" POST ("/events/{}/messages", order.event) {"subject": "North entrance", "text": "A"} => 200);
    http!(first, "organiser" POST ("{}/resend", order.path()) => 202);
    first.app.email_queue.until_finished().await;
    drop(first);
    for bytes in cluster.records().await.into_values() {
        check!(String::from_utf8_lossy(&bytes).into_owned() => lacks "https://shop.example");
    }
    // Two servers take over at once.
    let (second, third) = tokio::join!(successor(&cluster), successor(&cluster));
    check!([second.emails(), third.emails()].concat().concat() => text counts {"Subject: Your tickets": 2,
        "Subject: North entrance": 1, "Subject: Confirm your": 1, "Subject: Reset your": 1, "application/pdf": 2});
    assert_eq!(queued(&cluster).await, 0);
}

#[tokio::test]
async fn email_whose_server_dies_during_the_attempt_is_sent_after_its_lease() {
    let first = Server::with(|options| options.mailer = Arc::new(Refusing(None)));
    submit(&first, ANN).await;
    let second = first.sibling();
    notify::send_queued(&second.app, Duration::ZERO).await;
    assert!(second.emails().is_empty());
    assert_eq!(successor(&first.cluster).await.emails().len(), 1);
}

#[tokio::test]
async fn files_of_earlier_releases_stay_until_the_cluster_has_taken_their_emails() {
    let (cluster, disk) = (Cluster::new(), tempfile::tempdir().unwrap());
    let write = |name: &str, bytes: &[u8]| std::fs::write(disk.path().join(name), bytes).unwrap();
    let now_ms = api_base::time::now_ms();

    let plain = json!({"email": {"dedupKey": "a", "to": ANN, "text": LINK}, "priority": "personal", "queuedMs": now_ms});
    write("1-a.json", plain.to_string().as_bytes());
    write("torn.json", b"{\"email\":");
    write("0000000000000003-0000000000000004.part", b"\0");

    let content =
        json!({"email": {"email": {"dedupKey": "b", "to": BEN, "text": LINK}, "seller": null}});
    let cipher =
        Cipher::new(&Tokens::new(&SigningKey::from_bytes(&TOKEN_SEED)), "email queue", &[]);
    let encrypted = cipher.encrypt(content.to_string().into_bytes());
    let file = [&[0][..], &now_ms.to_be_bytes(), &encrypted].concat();
    write("0000000000000001-0000000000000002.queued", &file);

    let folder = Some(disk.path().to_owned());
    let server = Server::of_cluster(&cluster, |options| options.email_queue_dir = folder);
    let files = || std::fs::read_dir(disk.path()).unwrap().count();

    cluster.faults.commands_left.store(0, Ordering::SeqCst);
    notify::send_queued(&server.app, Duration::ZERO).await;
    assert_eq!(files(), 2);
    check!(server.metrics().await => has "rowlock_emails_queued 2");

    // The server's own loops import the folder when they start.
    cluster.faults.commands_left.store(u64::MAX, Ordering::SeqCst);
    let _loops = notify::start(&server.app, &[], &CancellationToken::new());
    check!(server.until_emails(2).await.concat() => has [ANN, BEN, LINK]);
    server.until_metrics("rowlock_emails_queued 0").await;
    assert_eq!(files(), 0);
}

#[tokio::test]
async fn deferred_ticket_stays_in_the_feed_while_the_cluster_does_not_queue_it() {
    let server = deferring(&Cluster::new());
    Order::new(&server).await;
    let changes = server.cluster.changes(0).await;
    let mut notifier = notify::Notifier::new(server.app.clone(), notify::Transport::Email);

    server.cluster.faults.commands_left.store(0, Ordering::SeqCst);
    notifier.changes(ShardId(0), &changes).await.unwrap_err();

    server.cluster.faults.commands_left.store(u64::MAX, Ordering::SeqCst);
    notifier.changes(ShardId(0), &changes).await.unwrap();
    check!(successor(&server.cluster).await.emails().concat() => has "Subject: Your tickets");
}

#[tokio::test]
async fn queued_email_survives_a_rotation_of_the_key_and_a_server_that_lacks_it() {
    let first = deferring(&Cluster::new());
    submit(&first, ANN).await;
    let inbox = first.sibling();
    let [old, new] = [TOKEN_SEED, [9; 32]].map(|seed| SigningKey::from_bytes(&seed));
    for (older, like, sent) in [(vec![], &inbox, 0), (vec![old], &first, 0), (vec![], &inbox, 1)] {
        let app = App::new(
            first.cluster.server_client(),
            Arc::clone(&like.app.provider),
            api_search::Index::in_memory(IDENTITY).unwrap(),
            Tokens::with_older(&new, &older),
            api_documents::tickets::Signer::new(new.clone()),
            api_app::app::Options { mailer: Arc::clone(&like.app.mailer), ..Default::default() },
        );
        notify::send_queued(&app, DAY).await;
        assert_eq!(inbox.emails().len(), sent);
    }
}

#[tokio::test]
async fn waiting_email_about_a_hall_reaches_both_addresses_once_one_purchase_has_another() {
    let first = Server::new();
    let seat_list = |row: &str| {
        format!("section,row,seat,last-seat,category\nBALCONY,{row},1,2,Balcony\nFLOOR,F,1,2,Floor")
    };
    let hall = http!(first, "organiser" POST "/venues" {"name": "Hall", "city": "Cork", "country": "IE", "seatList": seat_list("A")}
        => 201).id();

    let mut orders = Vec::new();
    for date in ["2100-01-01T19:00:00Z", "2100-01-02T19:00:00Z"] {
        let event = first.event_with(&hall, json!({"date": date})).await;
        let seats = first.seats(&event).await;
        let hold =
            http!(first, "alice" POST "/bookings" {"eventId": event, "seatIds": [seats[0]]} => 201);
        http!(first, "alice" PUT "/bookings/{hold}/buyer" {"email": ANN} => success);
        http!(first, "alice" POST "/bookings/{hold}/payment" {"paymentMethodId": "pm_card_visa", "amount": 80} => 200);
        orders.push(hold.id());
    }

    let (cluster, server) = (&first.cluster, deferring(&first.cluster));
    server.until_found("", 2).await;
    let renames = [json!({"old": ["BALCONY", "A"], "new": ["BALCONY", "AA"]})];
    http!(server, "organiser" PUT "/venues/{hall}/seat-map" {"seatList": seat_list("AA"), "renames": renames} => success);
    crate::harness::wait_for("the email to wait", async || {
        (queued(cluster).await > 0).then_some(())
    })
    .await;
    server.until_idle().await;
    http!(server, "organiser" PUT ("/bookings/{}/buyer", orders[0]) {"email": BEN} => success);
    server.until_idle().await;

    // The notice that is queued again must not be queued once more by the next attempt of the first email.
    notify::send_queued(&server.app, Duration::from_hours(2)).await;
    let working = successor(cluster).await;
    notify::send_queued(&working.app, 2 * DAY).await;

    for address in [ANN, BEN] {
        let sent = emails_to(&working, address).into_iter().map(|email| Part::parse(&email));
        assert_eq!(
            sent.filter(|it| it.header("Subject").contains("new names")).count(),
            1,
            "{address}"
        );
    }
}

#[tokio::test]
async fn restore_sends_queued_emails_unless_the_backup_is_old() {
    let server = deferring(&Cluster::new());
    submit(&server, ANN).await;
    assert_eq!(successor(&server.cluster.restored().await).await.emails().len(), 1);
    let late = Server::of_cluster(&server.cluster.restored().await, |_| {});
    notify::send_queued(&late.app, 6 * DAY).await;
    assert_eq!((late.emails().len(), queued(&late.cluster).await), (0, 0));
}

#[tokio::test]
async fn deleted_account_loses_its_queued_emails() {
    let server = deferring(&Cluster::new());
    let made = http!(server, anyone POST "/auth/register" {"email": BEN, "password": "correct horse"} => 201);
    submit(&server, ANN).await;
    submit(&server, BEN).await;
    assert_eq!(queued(&server.cluster).await, 3);

    http!(server, token_in(made) DELETE "/users/me" {"password": "correct horse"} => 204);
    notify::send_queued(&server.app, Duration::ZERO).await;
    check!(successor(&server.cluster).await.emails().concat() => has ANN, lacks BEN);
}

#[tokio::test]
async fn deferred_ticket_that_was_made_void_is_not_sent() {
    let server = deferring(&Cluster::new());
    let order = Order::new(&server).await;
    check!(order.send(0, BEN).await => success);
    server.send_emails().await;
    http!(server, "organiser" POST ("{}/void", order.ticket(0)) {"reason": "lost"} => success);
    let next = successor(&server.cluster).await;
    assert_eq!([ANN, BEN].map(|to| emails_to(&next, to).len()), [1, 0]);
}

#[tokio::test]
async fn deferred_email_to_a_friend_outlasts_any_of_their_tickets() {
    for taken_back in [0, 1] {
        let server = deferring(&Cluster::new());
        let order = Order::new(&server).await;
        for place in [0, 1] {
            check!(order.send(place, BEN).await => success);
        }
        http!(server, "organiser" PATCH ("/events/{}", order.event) {"date": "2099-12-22T19:00:00Z"} => 200);
        server.send_emails().await;

        check!(order.take_back(taken_back).await => success);

        let emails = emails_to(&successor(&server.cluster).await, BEN);
        assert_eq!(emails.iter().filter(|it| it.contains("Subject: New date")).count(), 1);
    }
}

#[tokio::test]
async fn deferred_email_of_a_move_is_sent_although_the_new_tickets_have_ended() {
    let server = deferring(&Cluster::new());
    let new = moves::carry(&server, &Order::new(&server).await.paid, &[0, 1], json!({})).await;
    server.send_emails().await;

    moves::refund(&server, &new).await;

    let emails = emails_to(&successor(&server.cluster).await, ANN);
    assert_eq!(emails.len(), 1);
    check!(Part::parse(&emails[0]).text("text/plain")
        => has ["have been moved", "You get $80.00 back"], lacks "separate email");
}

#[tokio::test]
async fn email_that_is_too_large_for_the_queue_keeps_its_text() {
    let server = deferring(&Cluster::new());
    let (to, text, html) = (ANN.to_owned(), LINK.to_owned(), Some("x".repeat(1 << 20)));
    let email = Email { to, text, html, ..Email::default() };
    server.app.email_queue.submit(&server.app.inventory, email, Priority::Personal).await.unwrap();
    check!(successor(&server.cluster).await.emails().concat() => has LINK, lacks "text/html");
}

/// Does something, and sends the emails of the changes that it made.
async fn notified(server: &Server, action: impl AsyncFnOnce()) {
    let before = server.cluster.revision().await;
    action().await;
    let mut notifier = notify::Notifier::new(server.app.clone(), notify::Transport::Email);
    notifier.changes(ShardId(0), &server.cluster.changes(before).await).await.unwrap();
}

async fn sell_at_desk(server: &Server, event: &str, seat: &str, email: &str) {
    let held = http!(server, "organiser" POST "/events/{event}/bookings"
        {"seatIds": [seat], "buyer": {"name": "A", "email": email}} => 201);
    http!(server, "organiser" POST "/bookings/{held}/confirm-direct" with cash(held.at("/totalAmount")) => success);
}

async fn pass_a_day(server: &Server) {
    server.cluster.advance(DAY_MS);
    // The second round sends what the first has queued.
    for _ in 0..2 {
        notify::send_queued(&server.app, DAY).await;
    }
}

#[tokio::test]
async fn new_dates_beyond_the_budget_are_merged_and_sent_the_next_day() {
    let server = Server::with(|options| options.email_limits.seller_emails = 4);
    let event = server.event().await;
    for (number, seat) in server.seats(&event).await[..3].iter().enumerate() {
        sell_at_desk(&server, &event, seat, &format!("{number}@example.org")).await;
    }
    for day in [21, 22, 23, 22, 23] {
        let date = format!("2099-12-{day}T19:00:00Z");
        notified(&server, async || {
            http!(server, "organiser" PATCH "/events/{event}" {"date": date} => 200);
        })
        .await;
    }
    notify::send_queued(&server.app, DAY).await;
    assert_eq!(server.emails().len(), 4);
    pass_a_day(&server).await;
    let emails = server.emails();
    let last = emails.iter().filter(|it| it.contains("moved to Wednesday, 23 December"));
    assert_eq!((emails.len(), last.count()), (7, 3));
}

#[tokio::test]
async fn used_up_budget_delays_what_staff_cause_but_not_what_customers_do() {
    let server = Server::with(|options| options.email_limits.seller_emails = 1);
    notified(&server, async || {
        let order = Order::new(&server).await;
        let seats = server.seats(&order.event).await;
        sell_at_desk(&server, &order.event, &seats[3], BEN).await;
        http!(server, "organiser" POST ("{}/void", order.ticket(0)) {"reason": "lost"} => success);
        http!(server, "organiser" POST ("{}/refund", order.path()) {"amount": 1, "reason": "a"} => success);
    })
    .await;
    check!(emails_to(&server, ANN).concat() => has "Subject: Your tickets");
    for sent in [2, 3, 4] {
        assert_eq!(server.emails().len(), sent);
        pass_a_day(&server).await;
    }
}

#[tokio::test]
async fn invitations_beyond_the_budget_are_sent_the_next_day() {
    let server = Server::with(|options| options.email_limits.seller_emails = 1);
    server.add_user("organiser").await;
    let made = http!(server, "organiser" POST "/organisations" {"name": "Quay"} => 201);
    for email in [ANN, BEN] {
        http!(server, "organiser" POST "/organisations/{made}/invitations" {"email": email, "role": "door"} => 201);
    }
    assert_eq!(server.emails().len(), 1);
    pass_a_day(&server).await;
    assert_eq!(server.emails().len(), 2);
}

#[tokio::test]
async fn new_date_for_many_imported_orders_is_spread_over_days_and_reaches_each_once() {
    let server = Server::with(|options| options.email_limits.seller_emails = 2);
    let mut venue = venue_with_floor();
    venue["seatMapCompanion"]["areas"][0]["capacity"] = json!(300);
    let event = server.event_with(&server.venue_with(venue).await, json!({})).await;
    let named = [0, 1, 2, 260, 261, 299];
    let line = |number| {
        let email =
            if named.contains(&number) { format!("{number}@example.org") } else { String::new() };
        format!("A{number},Pit,1,B{number:08},{email}\n")
    };
    let csv =
        "Order,Area,Price,Barcode,Email\n".to_owned() + &(0..300).map(line).collect::<String>();
    http!(server, "organiser" POST "/events/{event}/bookings/import" ["content-type": "text/csv"] raw csv.into_bytes()
        => .imported == 300);
    notified(&server, async || {
        http!(server, "organiser" PATCH "/events/{event}" {"date": "2099-12-22T19:00:00Z"} => 200);
    })
    .await;
    for sent in [2, 4, 6] {
        assert_eq!(server.emails().len(), sent);
        pass_a_day(&server).await;
    }
    check!(server.metrics().await => has ["{outcome=\"sent\"} 6", "rowlock_shared_emails_delayed 0"]);
}

async fn fill_three_quarters(server: &Server) {
    let mut filler = QueuedEmail::default();
    (filler.content, filler.due_ms) = (vec![0; 1 << 19], u64::MAX);
    for id in 0..96 {
        filler.id = id;
        server.cluster.queue_email(&filler, u64::MAX).await.unwrap();
    }
}

#[tokio::test]
async fn messages_are_refused_before_they_fill_the_queue() {
    let server = deferring(&Cluster::new());
    fill_three_quarters(&server).await;
    server
        .app
        .email_queue
        .submit(&server.app.inventory, Email::default(), Priority::Bulk)
        .await
        .unwrap_err();
    submit(&server, ANN).await;
    assert_eq!(queued(&server.cluster).await, 97);
}

#[tokio::test]
async fn deleted_guest_loses_the_queued_emails_of_their_order_and_no_others() {
    let server = deferring(&Cluster::new());
    let order = Order::new(&server).await;
    check!(order.send(0, BEN).await => success);
    server.send_emails().await;
    http!(server, "organiser" POST ("/events/{}/messages", order.event) {"subject": "Parking", "text": "None"} => success);
    submit(&server, ANN).await;
    check!(order.take_back(0).await => success);
    http!(server, "organiser" DELETE ("{}/buyer", order.path()) => success);
    check!(successor(&server.cluster).await.emails().concat()
        => has [LINK, "Your address was removed"], lacks ["Parking", "Subject: Your tickets"]);
}

#[tokio::test]
async fn organiser_sees_that_emails_are_delayed_or_dropped() {
    let server = Server::with(|options| options.email_limits.seller_emails = 1);
    let (event, other) = (server.event().await, server.event().await);
    let seats = server.seats(&event).await;
    notified(&server, async || sell_at_desk(&server, &event, &seats[0], ANN).await).await;
    http!(server, "organiser" GET "/events/{event}" => 200, lacks "emailsD");

    notified(&server, async || sell_at_desk(&server, &event, &seats[1], BEN).await).await;
    http!(server, "organiser" GET "/events/{event}" => has "emailsDelayedUntil", lacks "emailsDroppedAt");

    // No server has tried the email for weeks, as after the restore of an old backup.
    notify::send_queued(&server.app, 31 * DAY).await;
    http!(server.sibling(), "organiser" GET "/events/{event}" => has "emailsDroppedAt");
    http!(server, "organiser" GET "/events/{other}" => 200, lacks "emailsD");
    http!(server, "alice" GET "/events/{event}" => 200, lacks "emailsD");
}

#[tokio::test]
async fn ticket_over_the_budget_is_sent_if_the_queue_has_no_room_for_it() {
    let server = Server::with(|options| options.email_limits.seller_emails = 0);
    let event = server.event().await;
    let seats = server.seats(&event).await;
    fill_three_quarters(&server).await;

    notified(&server, async || sell_at_desk(&server, &event, &seats[0], BEN).await).await;

    assert_eq!(emails_to(&server, BEN).len(), 1);
    http!(server, "organiser" GET "/events/{event}" => 200, lacks "emailsD");
}

#[tokio::test]
async fn anonymous_requests_have_a_share_of_the_queue_and_take_no_more() {
    let server = deferring(&Cluster::new());
    let reset = async || http!(server, anyone POST "/auth/password-reset" {"email": ANN});
    fill_three_quarters(&server).await;
    check!(reset().await => 202);
    server.app.email_queue.until_finished().await;

    let mut lookup = QueuedEmail::default();
    (lookup.recipient, lookup.priority, lookup.due_ms) = (1, Priority::Anonymous as u8, u64::MAX);
    for id in 0..4_096 {
        lookup.id = id;
        server.cluster.queue_email(&lookup, u64::MAX).await.unwrap();
    }

    check!(reset().await => 503 "unavailable");
    submit(&server, ANN).await;
}

//! A request that promises an email succeeds only when that email is sent, queued, or owed by a stored operation.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use api_app::delivery::email_queue::Priority;
use api_app::notify;
use api_base::email::{Email, Fault};
use rowlock_client::budgets::DAY_MS;
use rowlock_client::email_queue::QueuedEmail;
use rowlock_client::organisations::MemberRole;
use rowlock_client::types::ShardId;
use rowlock_proto::version::ClusterVersion;
use serde_json::{Value, json};

use super::queue::Refusing;
use crate::cluster::Cluster;
use crate::harness::Server;
use crate::support::seasons::{Season, Subscriber};
use crate::support::transfers::{ANN, BEN, Order, emails_to};

const RESET: &str = "/auth/password-reset";

fn without_mail_server(cluster: &Cluster) -> Server {
    let mailer = Arc::new(Refusing(Some(Fault::Unavailable)));
    Server::of_cluster(cluster, |options| options.mailer = mailer)
}

/// Returns the emails that a new server sends from the cluster's queue.
async fn sent_by_successor(cluster: &Cluster) -> String {
    let next = Server::of_cluster(cluster, |_| {});
    Box::pin(notify::send_queued(&next.app, Duration::from_secs(3_600))).await;
    next.emails().concat()
}

/// Adds ever smaller entries, until not even one byte fits. They are not due, so no server removes them.
pub(super) async fn fill_queue(cluster: &Cluster) {
    let mut filler = QueuedEmail::default();
    filler.due_ms = cluster.clock_ms() + DAY_MS;
    for bytes in (0..20).rev().map(|power| 1 << power) {
        filler.content = vec![0; bytes];
        while cluster.queue_email(&filler, u64::MAX).await.is_ok() {
            filler.id += 1;
        }
    }
}

/// Sends a request while its email can be neither sent nor queued, and checks that another server sends it unasked.
async fn check_email_follows(
    server: &Server,
    (method, path): (&str, &str),
    (token, body): (&str, Option<Value>),
    expected: &str,
) {
    let failing = without_mail_server(&server.cluster);
    fill_queue(&server.cluster).await;
    let answer = failing.call_with(method.parse().unwrap(), path, token, "k", body.clone()).await;

    // The alert about a new phone number comes before its change, so that is refused instead, and its caller tries again.
    let next = server.sibling();
    if method == "PATCH" {
        check!(answer => 503);
        check!(next.call_with(method.parse().unwrap(), path, token, "k", body).await => success);
    }
    Box::pin(api_app::operations::round(&next.app, Duration::from_secs(3_600))).await;
    check!(next.emails().concat() => has expected);
}

#[tokio::test]
async fn reset_and_links_are_refused_while_the_cluster_is_down() {
    let server = Server::new();
    server.add_user("ann").await;
    server.cluster.faults.down.store(true, Ordering::SeqCst);

    for path in [RESET, "/auth/booking-links"] {
        for email in ["ann@example.com", "nobody@example.com"] {
            http!(server, anyone POST path {"email": email} => 503 "unavailable");
        }
    }
}

#[tokio::test]
async fn accepted_reset_is_sent_in_its_language_although_its_server_stops() {
    let server = Server::new();
    http!(server, anyone POST "/auth/register" {"email": ANN, "password": "correct horse"} => 201);
    let stop = tokio_util::sync::CancellationToken::new();
    stop.cancel();
    notify::start(&server.app, &[], &stop).join_all().await;

    http!(server, anyone POST RESET ["accept-language": "de"] {"email": ANN} => 202);

    check!(sent_by_successor(&server.cluster).await => has "/reset-password?token=", lacks "Reset your password");
    assert!(
        server.cluster.email_queue(ShardId(0), u64::MAX, 1).await.unwrap().value.due.is_empty()
    );
}

#[tokio::test]
async fn reset_makes_the_same_calls_and_fails_alike_for_known_and_unknown_addresses() {
    let server = Server::new();
    http!(server, anyone POST "/auth/register" {"email": ANN, "password": "correct horse"} => 201);
    server.stop_indexer();

    for email in [ANN, BEN] {
        server.cluster.faults.record_calls();
        http!(server, anyone POST RESET {"email": email} => 202);
        let calls = server.cluster.faults.recorded_calls();
        assert!(calls.iter().all(|call| !call.contains("User")), "{calls:?}");
        server.app.email_queue.until_finished().await;
    }

    fill_queue(&server.cluster).await;
    for email in [ANN, BEN] {
        http!(server, anyone POST RESET {"email": email} => 503 "unavailable");
    }
}

#[tokio::test]
async fn reset_before_version_5_takes_the_same_time_for_any_address_and_stores_a_plain_email() {
    let server = without_mail_server(&Cluster::at_version(ClusterVersion::MINIMUM));
    http!(server, anyone POST "/auth/register" {"email": ANN, "password": "correct horse"} => 201);

    tokio::time::pause();
    for email in [ANN, BEN] {
        let began = tokio::time::Instant::now();
        http!(server, anyone POST RESET {"email": email} => 202);
        assert_eq!(began.elapsed().as_secs(), 3);
    }
    tokio::time::resume();

    check!(sent_by_successor(&server.cluster).await => has "Subject: Reset your password", lacks BEN);
}

#[tokio::test]
async fn email_that_is_neither_sent_nor_stored_is_refused() {
    let server = without_mail_server(&Cluster::new());
    server.cluster.faults.commands_left.store(0, Ordering::SeqCst);

    let email = Email { to: ANN.to_owned(), ..Email::default() };
    let submit = server.app.email_queue.submit(&server.app.inventory, email, Priority::Personal);

    assert_eq!(Box::pin(submit).await.unwrap_err().status(), 503);
}

#[tokio::test]
async fn registration_gets_its_email_after_an_outage() {
    let body = json!({"email": ANN, "password": "correct horse"});
    let (request, text) = (("POST", "/auth/register"), "Subject: Confirm your email address");
    check_email_follows(&Server::new(), request, ("", Some(body)), text).await;
}

#[tokio::test]
async fn change_of_an_account_gets_its_alert_after_an_outage() {
    let password = json!({"currentPassword": "correct horse", "password": "battery staple"});
    for (request, body, text) in [
        (("POST", "/users/me/password"), password, "The password of your account"),
        (("PATCH", "/users/me"), json!({"phone": "+46 70 123 45 67"}), "The phone number"),
        (
            ("POST", "/users/me/api-keys"),
            json!({"name": "till", "scopes": ["bookings:read"]}),
            "An API key was created",
        ),
    ] {
        let server = Server::new();
        let made = http!(server, anyone POST "/auth/register" {"email": ANN, "password": "correct horse"} => 201);
        let token = made.text_at("/accessToken");
        check_email_follows(&server, request, (token, Some(body)), text).await;
    }
}

#[tokio::test]
async fn change_of_remaining_dates_gets_its_emails_after_an_outage() {
    for is_refund in [true, false] {
        let server = &Server::new();
        let season = Season::open(server).await;
        let alice = Subscriber::new(&season, &[0]).await;
        let seats = server.seats(&season.events[0]).await;
        let (route, body, text) = if is_refund {
            ("refund", json!({"dates": "remaining", "reason": "ill"}), "Subject: Your refund")
        } else {
            (
                "exchange",
                json!({"dates": "remaining", "seatIds": [seats[1]]}),
                "Subject: Your seats",
            )
        };

        let path = format!("/bookings/{}/{route}", alice.booking(0));
        let token = server.token_of("organiser");
        check_email_follows(server, ("POST", &path), (&token, Some(body)), text).await;
    }
}

#[tokio::test]
async fn emails_that_cannot_be_queued_hold_up_no_later_change_of_the_purchase() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let alice = Subscriber::new(&season, &[0]).await;
    let (booking, seats) = (alice.booking(0), server.seats(&season.events[0]).await);
    let failing = &without_mail_server(&server.cluster);
    fill_queue(&server.cluster).await;

    http!(failing, "alice" POST "/bookings/{booking}/new-codes" => 200);
    http!(failing, "organiser" POST "/bookings/{booking}/exchange" {"dates": "remaining", "seatIds": [seats[1]]} => 200);
    http!(failing, "organiser" POST "/bookings/{booking}/refund" {"dates": "remaining", "reason": "noise", "amount": 30} => 200);
    http!(failing, "alice" PUT "/bookings/{booking}/buyer" {"email": BEN} => 200);

    let next = server.sibling();
    Box::pin(api_app::operations::round(&next.app, Duration::from_secs(3_600))).await;
    check!(emails_to(&next, BEN).concat() => has ["Subject: Your seats", "Subject: Your refund"]);
    check!(emails_to(&next, "alice@example.com").concat() => lacks ["/orders/", "/t/", "image/png"]);
}

#[tokio::test]
async fn owners_hear_of_a_removed_members_keys_after_an_outage() {
    let server = &Server::new();
    server.add_user("organiser").await;
    let bob = server.add_user("bob").await;
    let quay = http!(server, "organiser" POST "/organisations" {"name": "Quay"} => 201);
    http!(server, "organiser" POST "/organisations/{quay}/invitations" {"email": "bob@example.com", "role": "owner"} => 201);
    let invitation = crate::accounts::emails::token(&server.emails(), "join");
    http!(server, "bob" POST "/invitations/accept" {"token": invitation} => success);
    let key = http!(server, "bob" POST "/organisations/{quay}/api-keys"
        {"name": "bobs-till", "role": "seller", "scopes": ["bookings:read"]} => 201);

    let path = format!("/organisations/{quay}/members/{bob}");
    let token = server.token_of("organiser");
    check_email_follows(server, ("DELETE", &path), (&token, None), "bobs-till").await;

    http!(server, token_in(key) GET "/users/me/bookings" => 200);
}

#[tokio::test]
async fn invitation_and_resent_tickets_are_sent_after_an_outage() {
    let server = &Server::new();
    server.add_user("organiser").await;
    let quay = http!(server, "organiser" POST "/organisations" {"name": "Quay"} => 201);
    let order = Order::new(server).await;
    let token = server.token_of("organiser");

    let path = format!("/organisations/{quay}/invitations");
    let body = json!({"email": BEN, "role": "door"});
    check_email_follows(server, ("POST", &path), (&token, Some(body)), "/join?token=").await;

    let path = format!("{}/resend", order.path());
    check_email_follows(server, ("POST", &path), (&token, None), "Subject: Your tickets").await;
}

#[tokio::test]
async fn registration_is_whole_with_a_working_link_wherever_its_server_stops() {
    for commands in 0.. {
        let server = Server::new();
        server.stop_after(commands);
        http!(server, anyone POST "/auth/register" {"email": ANN, "password": "correct horse"});
        let was_interrupted = server.was_interrupted();
        Box::pin(server.recover()).await;

        let has_account = server.cluster.user_by_email(ANN).await.is_ok();
        assert_eq!(server.emails().len(), usize::from(has_account), "after {commands} commands");
        if has_account {
            let token = crate::accounts::emails::token(&server.emails(), "verify-email");
            http!(server, anyone POST "/auth/verify-email" {"token": token} => success);
        }
        if !was_interrupted {
            break;
        }
    }
}

#[tokio::test]
async fn abandoned_promotion_does_not_replace_a_later_role() {
    let server = &Server::new();
    server.add_user("organiser").await;
    let bob = server.add_user("bob").await;
    let quay = http!(server, "organiser" POST "/organisations" {"name": "Quay"} => 201);
    http!(server, "organiser" POST "/organisations/{quay}/invitations" {"email": "bob@example.com", "role": "seller"} => 201);
    let invitation = crate::accounts::emails::token(&server.emails(), "join");
    http!(server, "bob" POST "/invitations/accept" {"token": invitation} => success);
    let path = format!("/organisations/{quay}/members/{bob}");

    server.stop_after(1);
    http!(server, "organiser" PUT "{path}" {"role": "owner"} => 503);
    http!(server.sibling(), "organiser" PUT "{path}" {"role": "door"} => success);
    Box::pin(server.recover()).await;

    let organisation = server.cluster.organisation(quay.id().parse().unwrap()).await.unwrap().value;
    assert_eq!(organisation.role_of(bob), Some(MemberRole::Door));
}

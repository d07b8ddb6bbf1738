//! Users hear of their tickets, and of places that they waited for: once, and in the way that they chose.

use std::collections::BTreeMap;
use std::panic::AssertUnwindSafe;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use api_app::notify::{Notifier, Transport};
use api_base::email::{Email, Failure, Mailer};
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use rowlock_client::budgets::DAY_MS;
use rowlock_client::consume::Handle;
use rowlock_client::life::LATE_REFUND;
use rowlock_client::types::{BookingId, ChangeKind, ShardId};
use rowlock_client::waitlist::WaitlistChange;
use rowlock_client::{CLUSTER, key, subject};
use serde_json::json;
use tokio_util::sync::CancellationToken;

use crate::harness::{Reply, Server, until};
use crate::notifications::twilio::{Fault, Phones};
use crate::support::waiting::sold_out;
use crate::waiting::waitlist::give_back;

/// Registers a user with a telephone, who wants text messages or not. Returns the user's token.
async fn user(server: &Server, name: &str, texts: bool) -> String {
    let made = http!(server, anyone POST "/auth/register"
        {"email": format!("{name}@example.org"), "password": "correct horse", "phone": "+46 70 123 45 67"} => 201);
    let token = made.text_at("/accessToken").to_owned();
    let me = http!(server, bearer(token) GET "/users/me");
    server.cluster.set_texts(subject::user_id(me.text_at("/id")), texts).await.unwrap();
    token
}

async fn buys(server: &Server, event: &str, token: &str, seat: usize) -> Reply {
    let cart = json!({"eventId": event, "seatIds": [server.seats(event).await[seat]]});
    server.pay_as(&http!(server, bearer(token) POST "/bookings" with cart), token).await
}

/// Emails with this subject, by recipient.
fn emails_with_subject(server: &Server, subject: &str) -> BTreeMap<String, String> {
    let subject = format!("Subject: {subject}");
    let emails = server.emails().into_iter().filter(|message| message.contains(&subject));
    let to = |message: &String| {
        let (_, rest) = message.split_once("To: <").unwrap();
        rest.split_once('@').unwrap().0.to_owned()
    };
    emails.map(|message| (to(&message), message)).collect()
}

#[tokio::test]
async fn buyer_gets_email_and_sms_if_opted_in() {
    let (server, event) = Server::with_event().await;
    let ann = user(&server, "ann", true).await;
    let bob = user(&server, "bob", false).await;
    let (anns, bobs) = (buys(&server, &event, &ann, 0).await, buys(&server, &event, &bob, 1).await);
    // Carol comes from another issuer, so her address is not known.
    check!(server.book(&event, "carol").await => 409);
    let changes = server.cluster.changes(0).await;
    let before = server.until_emails(2).await.len();

    let phones = Phones::start().await;
    phones.fail_next(&[Fault::DoneBroken]);
    // The same changes again, to another server, and a third time.
    for _ in 0..3 {
        let texts = Transport::Sms(Arc::new(phones.client("+46700000000")));
        for carrier in [Transport::Email, texts] {
            let mut notifier = Notifier::new(server.app.clone(), carrier);
            notifier.changes(ShardId(0), &changes).await.unwrap();
        }
    }
    let emails = server.emails();
    assert_eq!(emails.len(), before + 2, "two have tickets, and one letter each");
    for (to, bought) in [("ann", &anns), ("bob", &bobs)] {
        let link = format!("https://shop.example/bookings/{}", bought.text_at("/bookingId"));
        check!(emails.iter().find(|message| message.contains(&link)).unwrap()
            => has [format!("To: <{to}@example.org>"), "Your tickets: =?utf-8?b?RHZvxZnDoWs6?= New World"],
               has ["BALCONY, row A, seat", "$80.00"]);
    }
    let sent = phones.sent();
    let link = format!("https://shop.example/bookings/{}", anns.text_at("/bookingId"));
    let words = format!("Your tickets for Dvořák: New World: {link}");
    assert_eq!(sent, [("+46701234567".to_owned(), words)]);
}

#[tokio::test]
async fn restored_cluster_sends_the_owed_email_and_sms_except_to_a_deleted_account() {
    let (old, event) = Server::with_event().await;
    let (ann, bob) = (user(&old, "ann", true).await, user(&old, "bob", true).await);
    for consumer in ["letters", "texts"] {
        old.cluster.register_consumer(ShardId(0), consumer, None).await.unwrap();
    }
    buys(&old, &event, &bob, 0).await;
    let paid = buys(&old, &event, &ann, 1).await;
    http!(old, bearer(bob) DELETE "/users/me" {"password": "correct horse"} => 204);
    old.until_emails(2).await;

    let new = Server::over(old.cluster.restored().await, Arc::clone(&old.app.provider));
    let phones = Phones::start().await;
    let transports = [Transport::Email, Transport::Sms(Arc::new(phones.client("Rowlock")))];
    let stop = CancellationToken::new();
    let _loops = api_app::notify::start(&new.app, &transports, &stop);
    let began = new.cluster.revision().await;
    until("both consumers to pass the restore", async || {
        let consumers = new.cluster.consumers(ShardId(0)).await.unwrap().value;
        consumers.iter().all(|it| it.position >= began)
    })
    .await;

    let (emails, sent) = (new.emails(), phones.sent());
    assert_eq!((emails.len(), sent.len()), (1, 1), "{emails:?} {sent:?}");
    check!(&emails[0] => has ["To: <ann@example.org>", paid.id()]);
    assert!(sent[0].1.ends_with(&paid.id()), "{sent:?}");
}

#[tokio::test]
async fn waitlisted_user_is_notified_while_offer_is_held() {
    let (server, event, seats) = Server::with_seats().await;
    let ann = user(&server, "ann", true).await;
    let held =
        http!(server, bearer(ann) POST "/bookings" {"eventId": event, "seatIds": [seats[0]]});
    let booking: BookingId = held.id().parse().unwrap();
    let mut change = server.cluster.changes(0).await.pop().unwrap();
    let user = server.cluster.booking_now(booking).await.user;
    let offered = WaitlistChange::Offered { user, entry: 0, booking, until_ms: 0 };
    change.kind = ChangeKind::Waitlist { event: event.parse().unwrap(), change: offered };

    let phones = Phones::start().await;
    let tell = async |phones: &Phones| {
        let carrier = Transport::Sms(Arc::new(phones.client("Rowlock")));
        let mut notifier = Notifier::new(server.app.clone(), carrier);
        notifier.changes(ShardId(0), std::slice::from_ref(&change)).await
    };
    // The carrier is down for longer than the retries last: the change is not done, and comes again.
    phones.fail_next(&[Fault::Busy; 4]);
    tell(&phones).await.unwrap_err();
    tell(&phones).await.unwrap();
    let sent = phones.sent();
    assert_eq!(sent.len(), 1);
    assert!(sent[0].1.ends_with(&format!("/bookings/{booking}?offer")), "{sent:?}");
    http!(server, bearer(ann) DELETE "/bookings/{booking}" => 204);
    let phones = Phones::start().await;
    tell(&phones).await.unwrap();
    assert_eq!(phones.sent().len(), 0, "it is no longer so");
}

#[tokio::test]
async fn waitlisted_user_over_limit_is_notified() {
    let server = Server::new();
    let (event, all) = sold_out(&server).await;
    let ann = user(&server, "ann", true).await;
    http!(server, bearer(ann) POST "/events/{event}/waitlist" {"quantity": 2} => 201);
    // Two places come back when nobody may have that many.
    http!(server, "organiser" PUT "/events/{event}/limits" {"maxPlacesPerOrder": 1} => 200);
    give_back(&server, &all, &[0, 1]).await;
    server.send_emails().await;
    let emails = emails_with_subject(&server, "You have left the waitlist");
    let page = format!("https://shop.example/events/{event}");
    assert!(emails["ann"].contains(&page), "{emails:?}");
    // A user who joins the waitlist again has been told already.
    http!(server, "organiser" PUT "/events/{event}/limits" {} => 200);
    check!(server.book(&event, "bob").await => 201);
    http!(server, bearer(ann) POST "/events/{event}/waitlist" {"quantity": 2} => 201);
    let before = server.emails().len();
    server.send_emails().await;
    assert_eq!(server.emails().len(), before);
}

#[tokio::test]
async fn sms_about_a_new_date_names_the_day_of_a_day_ticket() {
    let server = Server::new();
    let path = format!("/events/{}", server.event().await);
    let day = json!({"name": "Day 2", "places": 9, "ticketTypes": ["Day 2"], "date": "2099-12-16"});
    http!(server, "organiser" PUT "{path}/ticket-types" {"ticketTypes": [{"name": "Day 2"}]} => 200);
    http!(server, "organiser" PUT "{path}/capacities" {"capacities": [day]} => 200);
    let ann = user(&server, "ann", true).await;
    buys(&server, path.trim_start_matches("/events/"), &ann, 0).await;
    http!(server, "organiser" PATCH path {"date": "2099-12-22T19:00:00Z"} => 200);
    let phones = Phones::start().await;
    let texts = Transport::Sms(Arc::new(phones.client("+46700000000")));
    let mut notifier = Notifier::new(server.app.clone(), texts);
    notifier.changes(ShardId(0), &server.cluster.changes(0).await).await.unwrap();
    let sent = phones.sent();
    assert!(sent.iter().any(|(_, text)| text.contains("date, Wed 23 Dec 2099:")), "{sent:?}");
}

#[tokio::test]
async fn sms_is_sent_only_to_verified_number() {
    let phones = Phones::start().await;
    let server =
        Server::with(|options| options.sms_sender = Some(Arc::new(phones.client("Rowlock"))));
    let token = user(&server, "ann", false).await;
    http!(server, bearer(token) PATCH "/users/me" {"phone": "070 123 45 67"} => 200);
    http!(server, bearer(token) PATCH "/users/me" {"textMessages": true} => 422 "invalid", .field == "phone");
    http!(server, bearer(token) POST "/users/me/phone-code" => 422 "invalid", .field == "phone");
    http!(server, bearer(token) PATCH "/users/me" {"phone": "+46 70 123 45 67"} => 200);
    http!(server, bearer(token) PATCH "/users/me" {"textMessages": true} => 422 "invalid", .field == "phoneCode");
    http!(server, bearer(token) POST "/users/me/phone-code" => 202);
    let (to, words) = phones.sent().pop().unwrap();
    assert_eq!(to, "+46701234567");
    let code = words.rsplit(' ').next().unwrap().to_lowercase();
    http!(server, bearer(token) PATCH "/users/me" {"textMessages": true, "phoneCode": "7777-7777"}
        => 422 "invalid", .field == "phoneCode");
    let with_code =
        json!({"textMessages": true, "phoneCode": format!("{}-{}", &code[..4], &code[4..])});
    http!(server, bearer(token) PATCH "/users/me" with with_code => .textMessages == true);
    http!(server, bearer(token) PATCH "/users/me" {"textMessages": true} => 200); // they are on
    // A new number is not verified: it may be anybody's.
    http!(server, bearer(token) PATCH "/users/me" {"phone": "+46 70 765 43 21"} => .textMessages == false);
    http!(server, bearer(token) PATCH "/users/me" with with_code => 422 "invalid", .field == "phoneCode");
}

#[tokio::test]
async fn sending_and_guessing_phone_codes_is_rate_limited() {
    let phones = Phones::start().await;
    let server = Server::with(|options| {
        options.rate_limit = Some(Vec::new());
        options.sms_sender = Some(Arc::new(phones.client("Rowlock")));
    });
    let token = user(&server, "ann", false).await;
    for _ in 0..5 {
        http!(server, bearer(token) POST "/users/me/phone-code" => 202);
    }
    http!(server, bearer(token) POST "/users/me/phone-code" => 429 "rate-limited");
    let mut guesses = 0;
    // A slow machine leaves time for one more now and then.
    loop {
        let reply = http!(server, bearer(token) PATCH "/users/me" {"textMessages": true, "phoneCode": "7777-7777"});
        if reply.status == 429 {
            check!(reply => .violatedPolicies[0] == "code-account");
            break;
        }
        check!(reply => 422 "invalid");
        guesses += 1;
    }
    assert!((20..40).contains(&guesses), "{guesses}");
}

#[tokio::test]
async fn ticket_holders_are_notified_once_of_date_change() {
    let (server, event) = Server::with_event().await;
    let (ann, bob) = (user(&server, "ann", false).await, user(&server, "bob", false).await);
    buys(&server, &event, &ann, 0).await;
    buys(&server, &event, &bob, 1).await;
    http!(server, "organiser" PATCH "/events/{event}" {"description": "Longer"} => 200);
    http!(server, "organiser" PATCH "/events/{event}" {"date": "2099-12-16T20:00:00Z"} => 200);
    server.cluster.advance(1_000);
    buys(&server, &event, &user(&server, "carol", false).await, 2).await;
    for _ in 0..2 {
        server.send_emails().await;
    }
    let emails = emails_with_subject(&server, "New date");
    assert_eq!(emails.keys().collect::<Vec<_>>(), ["ann", "bob"], "carol knew");
    let dates =
        "from Tuesday, 15 December 2099, 19:00 UTC to Wednesday, 16 December 2099, 20:00 UTC.";
    assert!(emails["ann"].contains(dates), "{emails:?}");
    assert_eq!(emails_with_subject(&server, "Your tickets").len(), 3);
}

#[tokio::test]
async fn ticket_holders_are_notified_of_cancellation_and_of_a_late_refund() {
    let (server, event) = Server::with_event().await;
    let (ann, bob) = (user(&server, "ann", false).await, user(&server, "bob", false).await);
    let paid = buys(&server, &event, &ann, 0).await;
    let me = http!(server, bearer(bob) GET "/users/me");
    http!(server, bearer(ann) POST ("/tickets/{}/transfer", paid.text_at("/tickets/0/ticketId"))
        {"userId": me.text_at("/id")} => 200);
    server.send_emails().await;
    let emails = emails_with_subject(&server, "A ticket for you");
    let page = format!("https://shop.example/tickets/{}", paid.text_at("/tickets/0/ticketId"));
    assert!(emails.len() == 1 && emails["bob"].contains(&page), "{emails:?}");

    http!(server, "organiser" POST "/events/{event}/cancel" => 200);
    let booking: BookingId = paid.id().parse().unwrap();
    server.send_emails().await;
    let emails = emails_with_subject(&server, "Cancelled");
    assert_eq!(emails.keys().collect::<Vec<_>>(), ["ann", "bob"]);
    assert!(emails["ann"].contains("You get $80.00 back"), "{emails:?}");
    assert!(!emails["bob"].contains("80.00"), "{emails:?}");
    assert!(emails_with_subject(&server, "Your refund for").is_empty());

    // The provider takes days, so the buyer hears when it has paid.
    server.cluster.advance(2 * DAY_MS);
    let settled = server.cluster.settle_refund(booking, 0, "re_1", CLUSTER, key::request_key());
    settled.await.unwrap();
    server.send_emails().await;
    let emails = emails_with_subject(&server, "Your refund for");
    assert!(emails["ann"].contains("We have refunded $80.00"), "{emails:?}");
    assert_eq!(emails.len(), 1);
}

#[tokio::test]
async fn late_payer_is_notified_of_refund() {
    let (server, event, seats) = Server::with_seats().await;
    let ann = user(&server, "ann", false).await;
    let held =
        http!(server, bearer(ann) POST "/bookings" {"eventId": event, "seatIds": [seats[0]]});
    let booking: BookingId = held.id().parse().unwrap();
    let (cluster, key) = (&server.cluster, key::request_key);
    let begun = cluster.begin_payment(booking, 8_000, CLUSTER, key()).await.unwrap().value.attempt;
    cluster.attach_intent(booking, begun, "pi_1", CLUSTER, key()).await.unwrap();
    cluster.fail_payment(booking, begun, "silent", CLUSTER, key()).await.unwrap();
    cluster.advance(3_600_000);
    http!(server, "bob" POST "/bookings" {"eventId": event, "seatIds": [seats[0]]} => 201);
    cluster.confirm_payment(booking, begun, "pi_1", CLUSTER, key()).await.unwrap();
    server.send_emails().await;
    let emails = emails_with_subject(&server, "Your payment came too late");
    assert!(emails["ann"].contains("You get a full refund of $80.00"), "{emails:?}");
    cluster.settle_refund(booking, LATE_REFUND, "re_1", CLUSTER, key()).await.unwrap();
    server.send_emails().await;
    let emails = emails_with_subject(&server, "Your refund for");
    assert!(emails.is_empty(), "the first email has promised the refund: {emails:?}");
}

/// Panics on Bob's first ticket, and accepts everything else.
#[derive(Debug, Default)]
struct Odd {
    has_panicked: AtomicBool,
    taken: Mutex<Vec<String>>,
}

impl Mailer for Odd {
    fn send(&self, message: Email) -> BoxFuture<'_, Result<(), Failure>> {
        if message.subject.starts_with("Your tickets") {
            let is_odd = message.to.starts_with("bob@");
            assert!(!is_odd || self.has_panicked.swap(true, Ordering::SeqCst), "an odd letter");
            self.taken.lock().unwrap().push(message.to);
        }
        // If the sender is cut off here, the email is out and nobody knows of it.
        Box::pin(async {
            tokio::task::yield_now().await;
            Ok(())
        })
    }
}

#[tokio::test]
async fn panic_on_one_email_does_not_duplicate_others() {
    let post = Arc::new(Odd::default());
    let mailer = Arc::clone(&post);
    let server = Server::with(|options| options.mailer = mailer);
    let event = server.event().await;
    let names = ["ann", "bob", "carol"];
    for (seat, name) in names.iter().enumerate() {
        buys(&server, &event, &user(&server, name, false).await, seat).await;
    }
    let changes = server.cluster.changes(0).await;
    let mut next = Notifier::new(server.app.clone(), Transport::Email);
    let mut first = next.clone();
    let panicked = AssertUnwindSafe(first.changes(ShardId(0), &changes)).catch_unwind().await;
    assert!(panicked.is_err());
    // As after a restart of the consumer.
    next.changes(ShardId(0), &changes).await.unwrap();
    let mut taken = post.taken.lock().unwrap().clone();
    taken.sort();
    assert_eq!(taken, names.map(|name| format!("{name}@example.org")));
}

/// Accepts ticket emails only once it has a whole window of them.
#[derive(Debug)]
struct Wide(tokio::sync::Barrier);

impl Mailer for Wide {
    fn send(&self, _: Email) -> BoxFuture<'_, Result<(), Failure>> {
        Box::pin(self.0.wait().map(|_| Ok(())))
    }

    fn concurrency(&self) -> usize {
        WIDE
    }
}

/// More than the default window.
const WIDE: usize = 20;

#[tokio::test]
async fn ticket_emails_use_all_connections_of_the_mailer() {
    let server =
        Server::with(|options| options.mailer = Arc::new(Wide(tokio::sync::Barrier::new(WIDE))));
    let venue = server.venue().await;
    server.add_user("ann").await;
    for _ in 0..WIDE {
        server.buy(&server.event_with(&venue, json!({})).await, "ann").await;
    }
    let changes = server.cluster.changes(0).await;
    let mut notifier = Notifier::new(server.app.clone(), Transport::Email);
    let sent =
        tokio::time::timeout(crate::harness::TIMEOUT, notifier.changes(ShardId(0), &changes));
    sent.await.expect("fewer emails were under way at once").unwrap();
}

#[tokio::test]
async fn abandoned_change_of_a_profile_does_not_undo_a_later_one() {
    for later in
        [json!({"firstName": "Anne", "phone": "+46701234569"}), json!({"firstName": "Anne"})]
    {
        let server = &Server::new();
        let ann = user(server, "ann", true).await;
        server.stop_after(1);
        http!(server, bearer(ann) PATCH "/users/me" {"firstName": "Ann", "phone": "+46701234568"} => 503);

        let other = &server.sibling();
        other.end_leases().await;
        http!(other, bearer(ann) PATCH "/users/me" with later.clone() => 200);
        Box::pin(server.recover()).await;

        let phone = later["phone"].as_str().unwrap_or("+46701234568");
        let me =
            http!(server, bearer(ann) GET "/users/me" => .firstName == "Anne", .phone == phone);
        let account = server.cluster.account(subject::user_id(me.text_at("/id"))).await.unwrap();
        assert!(!account.value.texts, "the new number is not verified");
    }
}

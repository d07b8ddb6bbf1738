//! Webhooks to an organisation's endpoints: signed, in order, and at least once.

use std::collections::VecDeque;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use api_app::delivery::webhook_sender::Sender;
use api_app::organisations::webhooks::{self, Dispatcher, Retries};
use api_base::outbound::Outbound;
use api_testing::webhook_double::{self, Call};
use axum::http::{Method, Request, StatusCode};
use ed25519_dalek::SigningKey;
use http_body_util::Full;
use rowlock_client::CLUSTER;
use rowlock_client::consume::Handle as _;
use rowlock_client::key::request_key;
use rowlock_client::types::{Change, ChangeKind, OrganisationId, ShardId};
use rowlock_facts::attributes::keys::organisation::WEBHOOK_CONCURRENCY;
use serde_json::{Value, json};
use tokio_util::sync::CancellationToken;

use crate::harness::{Reply, Server, pass, until};
use crate::payments::foreign;
use crate::support::own_shop::{OwnShop, seat};
use crate::world::World;

fn body_of(call: &Call) -> Value {
    crate::schemas::checked("WebhookMessage", serde_json::from_str(&call.body).unwrap())
}

/// An endpoint of a webhook.
#[derive(Clone, Debug, Default)]
struct Receiver {
    calls: Arc<Mutex<Vec<Call>>>,
    answers: Arc<Mutex<VecDeque<StatusCode>>>,
    /// Keeps the receiver from answering while it is locked.
    busy: Arc<tokio::sync::Mutex<()>>,
    url: String,
}

async fn take(receiver: Receiver, call: Call) -> StatusCode {
    receiver.calls.lock().unwrap().push(call);
    drop(receiver.busy.lock().await);
    receiver.answers.lock().unwrap().pop_front().unwrap_or(StatusCode::NO_CONTENT)
}

impl Receiver {
    /// Serves on a free port until the test ends.
    async fn start() -> Self {
        let receiver = Self::default();
        let shared = receiver.clone();
        let (url, serve) =
            webhook_double::bind(move |call| take(shared.clone(), call)).await.unwrap();
        tokio::spawn(serve);
        Self { url, ..receiver }
    }

    /// Refuses the next `times` messages.
    fn refuse_next(&self, times: usize) {
        let refusals = std::iter::repeat_n(StatusCode::INTERNAL_SERVER_ERROR, times);
        self.answers.lock().unwrap().extend(refusals);
    }

    fn calls(&self) -> Vec<Call> {
        self.calls.lock().unwrap().clone()
    }

    /// Returns the bookings that it heard of.
    fn bookings(&self) -> Vec<String> {
        let booking = |call: &Call| body_of(call)["data"]["bookingId"].as_str().unwrap().to_owned();
        self.calls().iter().map(booking).collect()
    }
}

/// An organisation that has only the webhooks of the test, and the revision up to which its feed was sent.
struct Hall {
    world: World,
    told: u64,
}

impl Hall {
    async fn open() -> Self {
        let world = World::of_organisation().await;
        let hall = Self { told: world.server.cluster.revision().await, world };
        check!(hall.ask(Method::DELETE, &format!("/{}", hall.world.webhook), "", Value::Null).await => 204);
        hall
    }

    fn server(&self) -> &Server {
        &self.world.server
    }

    /// Sends a request about webhooks as a manager.
    async fn ask(&self, method: Method, path: &str, key: &str, body: Value) -> Reply {
        let path = format!("/organisations/{}/webhooks{path}", self.world.organisation);
        let body = Some(body).filter(|body| !body.is_null());
        self.server().call(method, &path, "max", key, body).await
    }

    /// Registers the receiver as an endpoint. Returns its path below the others, and its secret.
    async fn call(&self, receiver: &Receiver, types: Value) -> (String, String) {
        let made = check!(self.ask(Method::POST, "", "", json!({"url": receiver.url, "types": types})).await => 201);
        (format!("/{made}"), made.text_at("/secret").to_owned())
    }

    /// Holds a free seat for a customer.
    async fn hold(&self, seat: usize) -> Reply {
        let body = json!({"eventId": self.world.event, "seatIds": [self.world.seats[seat]]});
        self.server().post("/bookings", "zoe", body).await
    }

    /// Sells a free seat to a customer. Returns the booking.
    async fn sell(&self, seat: usize) -> String {
        self.server().pay(&self.hold(seat).await, "zoe").await.id()
    }

    async fn news(&self, after: u64) -> Vec<Change> {
        self.server().cluster.changes(after).await
    }

    /// Sends the changes after `after`, as if `by` was the server that follows the feed.
    async fn tell(&self, by: &Server, after: u64) {
        let changes = self.news(after).await;
        Dispatcher::new(by.app.clone()).changes(ShardId(0), &changes).await.unwrap();
    }

    async fn tell_news(&mut self) {
        self.tell_news_by(&mut Dispatcher::new(self.server().app.clone())).await;
    }

    /// Sends the new changes with a dispatcher that has sent others before.
    async fn tell_news_by(&mut self, dispatcher: &mut Dispatcher) {
        let changes = self.news(self.told).await;
        dispatcher.changes(ShardId(0), &changes).await.unwrap();
        self.told = self.server().cluster.revision().await;
    }

    /// Retries messages that were not accepted, two hours later.
    async fn try_again(&self) {
        self.server().cluster.advance(2 * 3_600_000);
        let retries = Retries::new(self.server().app.clone());
        retries.retry_due(retries.backlog().await.unwrap()).await;
    }

    /// Runs the server's loops, and tells them to stop once the receiver has so many calls.
    async fn stop_at_call(&self, receiver: &Receiver, calls: usize) -> webhooks::Loops {
        let stop = CancellationToken::new();
        let loops = webhooks::start(&self.server().app, &stop);
        until("the open call", async || receiver.calls().len() == calls).await;
        stop.cancel();

        // The loops have time to drop their calls, if nothing stops them.
        self.server().venue().await;
        loops
    }

    /// Goes on in a cluster that is restored from a backup of this moment.
    async fn restore(&mut self) {
        let cluster = self.server().cluster.restored().await;
        let new = Server::over(cluster, Arc::clone(&self.server().app.provider));
        self.told = new.cluster.revision().await;
        self.world.server = new;
    }

    /// Sells three seats, and lets the receiver refuse the first message. Returns the bookings once their retry is due.
    async fn sell_while_lagging(&mut self, receiver: &Receiver) -> [String; 3] {
        self.call(receiver, json!(["booking.confirmed"])).await;
        receiver.refuse_next(1);
        let sold = [self.sell(0).await, self.sell(1).await, self.sell(2).await];
        self.tell_news().await;
        self.server().cluster.advance(60_000);
        sold
    }
}

#[tokio::test]
async fn messages_are_delivered_in_order_and_identically_by_any_server() {
    let (hall, receiver) = (Hall::open().await, Receiver::start().await);
    let (_, secret) = hall.call(&receiver, json!(null)).await;
    let booking = hall.sell(0).await;
    http!(hall.server(), "olga" PATCH ("/events/{}", hall.world.event) {"date": "2099-12-16T20:00:00Z"} => 200);
    hall.tell(hall.server(), hall.told).await;
    let calls = receiver.calls();
    let kinds: Vec<_> = calls.iter().map(|call| body_of(call)["type"].clone()).collect();
    assert_eq!(kinds, ["booking.confirmed", "event.moved"]);
    assert!(calls.iter().all(|call| call.is_signed_with(&secret)));
    check!(&body_of(&calls[0])["data"] => .bookingId == booking, .eventId == hall.world.event);
    assert!(!calls[0].body.contains('@') && !calls[0].body.contains("zoe"), "{}", calls[0].body);
    check!(body_of(&calls[1]) => .data.date == "2099-12-16T20:00:00Z");

    // Another server takes over, and does not know how far the first one came.
    let other = hall.server().sibling();
    hall.tell(&other, hall.told).await;
    let words = |calls: &[Call]| -> Vec<_> {
        calls.iter().map(|call| (call.id.clone(), call.body.clone())).collect()
    };
    assert_eq!(words(&receiver.calls()[2..]), words(&calls));
}

#[tokio::test]
async fn two_restores_of_one_backup_give_their_messages_different_ids() {
    let (hall, receiver) = (Hall::open().await, Receiver::start().await);
    hall.call(&receiver, json!(null)).await;
    let old = hall.server();
    let mut revisions = Vec::new();
    for later_ms in [0, 1] {
        let new = Server::over(old.cluster.restored().await, Arc::clone(&old.app.provider));
        new.cluster.advance(later_ms);
        let before = new.cluster.revision().await;
        http!(new, "olga" PATCH ("/events/{}", hall.world.event) {"date": "2099-12-16T20:00:00Z"} => 200);
        let changes = new.cluster.changes(before).await;
        revisions.push(before);
        for by in [&new, &new.sibling()] {
            Dispatcher::new(by.app.clone()).changes(ShardId(0), &changes).await.unwrap();
            let check_moves = api_app::orders::moves::repair::check_for_search;
            Box::pin(api_app::money::payment::after_restore::reconcile(&by.app, check_moves)).await;
        }
        let id = receiver.calls().pop().unwrap().id;
        http!(new.sibling(), "max" GET ("/organisations/{}/webhooks", hall.world.organisation) =>
            .webhooks[0].deliveries[0].id == id);
    }
    assert_eq!(revisions[0], revisions[1]);
    let ids: Vec<_> = receiver.calls().into_iter().map(|it| it.id).collect();
    assert!(ids[0] == ids[1] && ids[2] == ids[3] && ids[0] != ids[2], "{ids:?}");
}

fn ids(calls: &[Call]) -> Vec<String> {
    calls.iter().map(|call| call.id.clone()).collect()
}

#[tokio::test]
async fn owed_messages_keep_their_ids_through_two_restores_and_new_ones_follow() {
    let (mut hall, receiver) = (Hall::open().await, Receiver::start().await);
    hall.call(&receiver, json!(["booking.confirmed"])).await;
    hall.server().cluster.register_consumer(ShardId(0), "webhooks", None).await.unwrap();

    // Each cluster sends its message, but no backup has the acknowledgement.
    let mut sold = Vec::new();
    for seat in 0..2 {
        sold.push(hall.sell(seat).await);
        hall.tell_news().await;
        hall.restore().await;
    }
    sold.push(hall.sell(2).await);

    let _loops = webhooks::start(&hall.server().app, &CancellationToken::new());
    until("all messages", async || receiver.calls().len() >= 5).await;
    assert_eq!(receiver.bookings()[2..], sold);
    let ids = ids(&receiver.calls());
    assert_eq!(ids[..2], ids[2..4]);
    assert!(ids[4].contains('r'), "a new id has the time of the last restore: {ids:?}");
}

#[tokio::test]
async fn lagging_endpoint_gets_its_messages_from_before_and_after_a_restore_in_order() {
    let (mut hall, receiver) = (Hall::open().await, Receiver::start().await);
    hall.server().cluster.register_consumer(ShardId(0), "webhook-retries", None).await.unwrap();
    let mut sold = hall.sell_while_lagging(&receiver).await.to_vec();

    hall.restore().await;
    let free =
        http!(hall.server(), "zoe" GET ("/events/{}/seats?status=AVAILABLE", hall.world.event));
    let seat = hall.world.seats.iter().position(|it| it == free.text_at("/seats/0/id"));
    sold.push(hall.sell(seat.unwrap()).await);
    hall.tell_news().await;
    hall.try_again().await;

    assert_eq!(receiver.bookings()[1..], sold);
    let ids = ids(&receiver.calls());
    assert_eq!(ids[0], ids[1], "the refused message comes again under its id");
    let backlog = Retries::new(hall.server().app.clone()).backlog().await.unwrap();
    assert!(backlog.endpoints.is_empty(), "{backlog:?}");
}

#[tokio::test]
async fn endpoint_catches_up_if_the_restore_has_lost_the_last_changes_that_it_missed() {
    let (mut hall, receiver) = (Hall::open().await, Receiver::start().await);
    hall.server().cluster.register_consumer(ShardId(0), "webhook-retries", None).await.unwrap();
    let sold = hall.sell_while_lagging(&receiver).await;
    let ended = hall.server().cluster.revision().await;
    hall.restore().await;
    hall.server().cluster.advance(2 * 3_600_000);

    // The organisation's shard was saved later than the event's.
    let retries = Retries::new(hall.server().app.clone());
    let mut backlog = retries.backlog().await.unwrap();
    backlog.endpoints[0].lag.until = ended + 5;
    retries.retry_due(backlog).await;

    assert_eq!(receiver.bookings()[1..], sold);
    assert!(retries.backlog().await.unwrap().endpoints.is_empty());
}

#[tokio::test]
async fn endpoint_that_another_server_has_just_added_gets_the_next_message() {
    let (hall, receiver) = (Hall::open().await, Receiver::start().await);
    let other = hall.server().sibling();
    hall.sell(0).await;
    hall.tell(&other, hall.told).await;
    hall.call(&receiver, json!(["booking.confirmed"])).await;
    let added = hall.server().cluster.revision().await;
    let booking = hall.sell(1).await;
    hall.tell(&other, added).await;
    assert_eq!(receiver.bookings(), [booking]);
}

#[tokio::test]
async fn rejected_messages_are_retried_in_order_without_blocking_other_endpoints() {
    let (mut hall, late, good) =
        (Hall::open().await, Receiver::start().await, Receiver::start().await);
    let (path, _) = hall.call(&late, json!(["booking.confirmed"])).await;
    hall.call(&good, json!(["booking.confirmed"])).await;
    late.refuse_next(1);
    let first = hall.sell(0).await;
    hall.tell_news().await;
    let second = hall.sell(1).await;
    hall.tell_news().await;
    assert_eq!(good.bookings(), [first.clone(), second.clone()]);
    assert_eq!(late.bookings(), [first.as_str()], "the second must not come before the first");
    check!(hall.ask(Method::GET, &path, "", Value::Null).await => .deliveries[0].status == 500, .lateSince is "string");

    hall.try_again().await;
    assert_eq!(late.bookings(), [first.clone(), first, second]);
    assert_eq!(late.calls()[0].id, late.calls()[1].id);
    assert_eq!(good.calls().len(), 2);
    check!(hall.ask(Method::GET, &path, "", Value::Null).await => .lateSince == null);
    hall.try_again().await;
    assert_eq!(late.calls().len(), 3);
}

#[tokio::test]
async fn pause_that_one_server_was_asked_for_delays_the_retry_by_another() {
    let calls = Arc::new(Mutex::new(0));
    let counter = Arc::clone(&calls);
    let ask_for_three_hours = move || {
        *counter.lock().unwrap() += 1;
        std::future::ready((StatusCode::TOO_MANY_REQUESTS, [("retry-after", "10800")]))
    };
    let router = axum::Router::new().route("/", axum::routing::post(ask_for_three_hours));
    let (listener, url) = crate::harness::listen().await;
    tokio::spawn(async move { axum::serve(listener, router).await.unwrap() });

    let hall = Hall::open().await;
    hall.call(&Receiver { url, ..Receiver::default() }, json!(["booking.confirmed"])).await;
    hall.sell(0).await;
    hall.tell(&hall.server().sibling(), hall.told).await;

    hall.try_again().await;
    assert_eq!(*calls.lock().unwrap(), 1);
    hall.try_again().await;
    assert_eq!(*calls.lock().unwrap(), 2);
}

#[tokio::test]
async fn slow_endpoint_delays_others_once_and_is_then_served_separately() {
    let (mut hall, slow) = (Hall::open().await, Receiver::start().await);
    hall.call(&slow, json!(["booking.confirmed"])).await;
    let mut dispatcher = Dispatcher::new(hall.server().app.clone());
    let first = hall.sell(0).await;
    let busy = slow.busy.lock().await;
    let time_passes = async {
        until("the first call", async || !slow.calls().is_empty()).await;
        // Less than an endpoint may take, but too long for the others.
        pass(Duration::from_secs(3)).await;
    };
    futures_util::future::join(hall.tell_news_by(&mut dispatcher), time_passes).await;
    drop(busy);
    hall.try_again().await;
    assert_eq!(slow.bookings(), [first.as_str(), first.as_str()]);

    // The slow endpoint has caught up, but the others still don't wait for it.
    let second = hall.sell(1).await;
    hall.tell_news_by(&mut dispatcher).await;
    assert_eq!(slow.calls().len(), 2);
    hall.try_again().await;
    assert_eq!(slow.bookings().last(), Some(&second));
    pass(Duration::from_secs(600)).await;
    let third = hall.sell(2).await;
    hall.tell_news_by(&mut dispatcher).await;
    assert_eq!(slow.bookings().last(), Some(&third));
}

#[tokio::test]
async fn stopping_server_finishes_its_batch_and_the_next_repeats_nothing() {
    let (hall, receiver) = (Hall::open().await, Receiver::start().await);
    hall.call(&receiver, json!(["booking.confirmed"])).await;
    let cluster = &hall.server().cluster;
    cluster.register_consumer(ShardId(0), "webhooks", None).await.unwrap();
    let sold = [hall.sell(0).await, hall.sell(1).await];

    let busy = receiver.busy.lock().await;
    let loops = hall.stop_at_call(&receiver, 1).await;
    drop(busy);
    loops.leases.join_all().await;

    let consumers = Box::pin(cluster.consumers(ShardId(0))).await.unwrap().value;
    let consumer = consumers.iter().find(|consumer| consumer.name == "webhooks").unwrap();
    hall.tell(&hall.server().sibling(), consumer.position).await;
    hall.try_again().await;
    assert_eq!(receiver.bookings(), sold);
}

#[tokio::test]
async fn stopping_server_records_its_open_retry_and_begins_no_other() {
    let (mut hall, receiver) = (Hall::open().await, Receiver::start().await);
    let sold = Box::pin(hall.sell_while_lagging(&receiver)).await;

    let busy = receiver.busy.lock().await;
    let loops = hall.stop_at_call(&receiver, 2).await;
    drop(busy);
    loops.leases.join_all().await;
    assert_eq!(receiver.calls().len(), 2);

    hall.try_again().await;
    assert_eq!(receiver.bookings(), [0, 0, 1, 2].map(|nth| sold[nth].as_str()));
}

#[tokio::test]
async fn retry_that_hangs_at_a_stop_is_repeated_without_those_before_it() {
    let (mut hall, receiver) = (Hall::open().await, Receiver::start().await);
    let sold = Box::pin(hall.sell_while_lagging(&receiver)).await;

    // The lock is fair, so the first retry gets it before this test takes it again.
    let busy = receiver.busy.lock().await;
    let answer_one = async {
        until("the first retry", async || receiver.calls().len() == 2).await;
        drop(busy);
        receiver.busy.lock().await
    };
    let (loops, busy) = tokio::join!(Box::pin(hall.stop_at_call(&receiver, 3)), answer_one);
    pass(webhooks::ANSWER_TIME_MAX).await;
    loops.leases.join_all().await;
    drop(busy);

    hall.try_again().await;
    assert_eq!(receiver.bookings(), [0, 0, 1, 1, 2].map(|nth| sold[nth].as_str()));
}

#[tokio::test]
async fn permanently_rejected_message_does_not_block_later_ones_for_ever() {
    let (mut hall, receiver) = (Hall::open().await, Receiver::start().await);
    hall.call(&receiver, json!(["booking.confirmed"])).await;
    // Refuses the dispatcher's call, eight retries, and one more.
    receiver.refuse_next(10);
    let (first, second) = (hall.sell(0).await, hall.sell(1).await);
    hall.tell_news().await;
    // As if so much had been sold elsewhere between the two sales that they are not read together.
    hall.server().cluster.faults.changes_at_once.store(1, Ordering::SeqCst);
    for _ in 0..9 {
        assert!(!receiver.bookings().contains(&second));
        hall.try_again().await;
    }
    let heard = receiver.bookings();
    assert_eq!((heard.len(), &heard[9], &heard[10]), (11, &first, &second));
    hall.try_again().await;
    assert_eq!(receiver.calls().len(), 11);
}

#[tokio::test]
async fn exchange_of_paid_booking_sends_one_message() {
    let (mut hall, receiver) = (Hall::open().await, Receiver::start().await);
    hall.call(&receiver, json!(["booking.exchanged"])).await;
    let (sold, held) = (hall.sell(0).await, hall.hold(1).await);
    http!(hall.server(), "zoe" POST "/bookings/{sold}/exchange" {"seatIds": [hall.world.seats[2]]} => 200);
    http!(hall.server(), "zoe" POST "/bookings/{held}/exchange" {"seatIds": [hall.world.seats[0]]} => 200);
    // Paid only now, which does not change what the earlier changes mean.
    hall.server().cluster.advance(1);
    hall.server().pay(&held, "zoe").await;

    // If only places in areas came, no change says that seats were sold.
    let mut changes = hall.news(hall.told).await;
    changes.retain(|change| !matches!(change.kind, ChangeKind::SeatsSold { .. }));
    let mut dispatcher = Dispatcher::new(hall.server().app.clone());
    dispatcher.changes(ShardId(0), &changes).await.unwrap();
    assert_eq!(receiver.bookings(), [sold.as_str()]);
    check!(body_of(&receiver.calls()[0]) => .data.userId is "string");
    hall.tell_news().await;
    assert_eq!(receiver.bookings(), [sold.as_str(), sold.as_str()]);
}

#[tokio::test]
async fn both_secrets_sign_for_a_day_after_rotation() {
    let (hall, receiver) = (Hall::open().await, Receiver::start().await);
    let (path, old) = hall.call(&receiver, json!([])).await;
    let rotate = async || {
        let path = format!("{path}/rotate-secret");
        hall.ask(Method::POST, &path, "once", Value::Null).await.text_at("/secret").to_owned()
    };
    let new = rotate().await;
    assert_eq!(rotate().await, new, "P4");
    assert_ne!(new, old);
    check!(hall.ask(Method::POST, &format!("{path}/test"), "", Value::Null).await
        => json == {"status": 204, "taken": true});
    let call = receiver.calls().remove(0);
    check!(body_of(&call) => .type == "webhook.test");
    assert!(call.is_signed_with(&new) && call.is_signed_with(&old));
    check!(hall.ask(Method::GET, "", "", Value::Null).await => lacks "whsec_");
}

#[tokio::test]
async fn disabled_or_unsubscribed_endpoint_is_not_called() {
    let (mut hall, off, other) =
        (Hall::open().await, Receiver::start().await, Receiver::start().await);
    let (path, _) = hall.call(&off, json!([])).await;
    hall.call(&other, json!(["event.moved"])).await;
    let disable = |enabled: bool| json!({"enabled": enabled});
    check!(hall.ask(Method::PATCH, &path, "", disable(false)).await => .enabled == false);
    hall.sell(0).await;
    hall.tell_news().await;
    check!(hall.ask(Method::PATCH, &path, "", disable(true)).await => 200);
    hall.try_again().await;
    assert_eq!((off.calls().len(), other.calls().len()), (0, 0));
    let second = hall.sell(1).await;
    hall.tell_news().await;
    assert_eq!(off.bookings(), [second]);
}

#[tokio::test]
async fn gone_endpoint_is_disabled_and_owners_are_notified() {
    let (mut hall, gone) = (Hall::open().await, Receiver::start().await);
    hall.server().add_user("olga").await;
    let (path, _) = hall.call(&gone, json!(["booking.confirmed"])).await;
    gone.answers.lock().unwrap().push_back(StatusCode::GONE);
    hall.sell(0).await;
    hall.tell_news().await;
    check!(hall.ask(Method::GET, &path, "", Value::Null).await
        => .enabled == false, .deliveries[0].status == 410, .lateSince == null);
    hall.sell(1).await;
    hall.tell_news().await;
    hall.try_again().await;
    assert_eq!(gone.calls().len(), 1);
    let is_told = |message: &String| {
        message.contains("Subject: A webhook is disabled") && message.contains("127.0.0.1")
    };
    until("a letter to the owner", async || hall.server().emails().iter().any(is_told)).await;
}

#[tokio::test]
async fn owners_hear_of_a_disabled_endpoint_wherever_its_server_stops() {
    for commands in 0.. {
        let (hall, gone) = (Hall::open().await, Receiver::start().await);
        let server = hall.server();
        server.add_user("olga").await;
        let (path, _) = hall.call(&gone, json!(["booking.confirmed"])).await;
        gone.answers.lock().unwrap().push_back(StatusCode::GONE);
        hall.sell(0).await;
        let changes = hall.news(hall.told).await;

        server.stop_after(commands);
        let mut dispatcher = Dispatcher::new(server.app.clone());
        let is_done = Box::pin(dispatcher.changes(ShardId(0), &changes)).await.is_ok();
        let was_interrupted = server.was_interrupted();
        Box::pin(server.recover()).await;

        let is_disabled =
            hall.ask(Method::GET, &path, "", Value::Null).await.at("/enabled") == false;
        let emails = server.emails().concat().matches("Subject: A webhook is disabled").count();
        assert_eq!(emails, usize::from(is_disabled), "after {commands} commands");
        if !was_interrupted {
            assert!(is_done && is_disabled);
            break;
        }
    }
}

#[tokio::test]
async fn url_change_loses_no_message_sent_to_old_url() {
    let (mut hall, old, new) =
        (Hall::open().await, Receiver::start().await, Receiver::start().await);
    let (path, _) = hall.call(&old, json!(["booking.confirmed"])).await;
    let other = hall.server().sibling();
    let mut dispatcher = Dispatcher::new(other.app.clone());
    let first = hall.sell(0).await;
    hall.tell_news_by(&mut dispatcher).await;
    old.answers.lock().unwrap().push_back(StatusCode::GONE);
    let second = hall.sell(1).await;
    let busy = old.busy.lock().await;
    let url_changes = async {
        until("the second call", async || old.calls().len() == 2).await;
        check!(hall.ask(Method::PATCH, &path, "", json!({"url": new.url})).await => 200);
        drop(busy);
    };
    futures_util::future::join(hall.tell(&other, hall.told), url_changes).await;
    assert_eq!(old.bookings(), [first, second.clone()]);
    hall.try_again().await;
    assert_eq!(new.bookings(), [second]);
    check!(hall.ask(Method::GET, &path, "", Value::Null).await => .enabled == true);
}

#[tokio::test]
async fn private_network_urls_are_never_called() {
    let receiver = Receiver::start().await;
    let outbound = Outbound::public_only(false).unwrap();
    // By its address, and by a name that resolves to it.
    for url in [receiver.url.clone(), receiver.url.replace("127.0.0.1", "localhost")] {
        let request = Request::post(&url).body(Full::default()).unwrap();
        outbound.send(request, Duration::from_secs(60)).await.unwrap_err();
    }
    assert!(receiver.calls().is_empty());
    let strict = Sender::new(&[SigningKey::from_bytes(&[3; 32])], outbound, false);
    let server = Server::with(|options| options.webhooks = Some(Arc::new(strict)));
    let made = http!(server, "organiser" POST "/organisations" {"name": "Hall"});
    let path = format!("/organisations/{made}/webhooks");
    http!(server, "organiser" POST path {"url": receiver.url} => 422 "invalid", .field == "url");
    http!(server, "organiser" POST path {"url": "https://127.0.0.1/hook"} => 422 "invalid", .field == "url");
    http!(server, "organiser" POST path {"url": "https://[::1]/hook"} => 422 "invalid", .field == "url");
    http!(server, "organiser" POST path {"url": "hall.example"} => 422 "invalid", .field == "url");
    http!(server, "organiser" POST path {"url": "https://hall.example/hook"} => 201);
}

#[tokio::test]
async fn open_payment_and_owed_refund_go_once_to_endpoints_that_name_them() {
    let (mut hall, named, all) =
        (Hall::open().await, Receiver::start().await, Receiver::start().await);
    hall.call(&named, json!(["payment.unresolved", "refund.owed"])).await;
    hall.call(&all, json!([])).await;
    let (server, id) = (hall.server(), hall.hold(0).await.id().parse().unwrap());
    foreign::begin(server, id, "ext:bank:7").await;
    foreign::reconciled(server, id).await;
    foreign::reconciled(&server.sibling(), id).await;
    server.cluster.confirm_payment(id, 1, "ext:bank:7", CLUSTER, request_key()).await.unwrap();
    let total = server.cluster.booking_now(id).await.total;
    for booking in [id.to_string(), hall.sell(1).await] {
        http!(server, "olga" POST "/bookings/{booking}/refund" {"reason": "ill"} => 200);
    }
    hall.tell_news().await;
    let bodies = |it: &Receiver| json!({"all": it.calls().iter().map(body_of).collect::<Vec<_>>()});
    check!(bodies(&named) => .all[*].type == ["payment.unresolved", "refund.owed"], .all[0].data.attempt == 1,
        .all[*].data.intent == ["7", "7"], .all[*].data.provider == ["bank", "bank"],
        .all[1].data.key == format!("{id}:refund:0"),
        .all[1].data.number == 0, .all[1].data.amountMinor == total, .all[1].data.bookingId == id.to_string());
    check!(bodies(&all).to_string() => has "booking.refunded", lacks ["payment.unresolved", "refund.owed"]);
}

#[tokio::test]
async fn failed_refund_is_announced_again_under_its_next_key() {
    let (mut hall, receiver) = (Hall::open().await, Receiver::start().await);
    hall.call(&receiver, json!(["refund.owed"])).await;
    let id = hall.hold(0).await.id().parse().unwrap();
    foreign::begin(hall.server(), id, "ext:bank:7").await;
    let cluster = hall.server().cluster.clone();
    cluster.confirm_payment(id, 1, "ext:bank:7", CLUSTER, request_key()).await.unwrap();
    let total = cluster.booking_now(id).await.total;
    http!(hall.server(), "olga" POST "/bookings/{id}/refund" {"reason": "ill"} => 200);
    hall.tell_news().await;

    cluster.settle_refund(id, 0, "re_1", CLUSTER, request_key()).await.unwrap();
    for _ in 0..2 {
        cluster.report_refund(id, 0, "re_1", true, CLUSTER, request_key()).await.unwrap();
    }
    hall.tell_news().await;

    let bodies = json!({"all": receiver.calls().iter().map(body_of).collect::<Vec<_>>()});
    check!(bodies => .all[*].data.key == [format!("{id}:refund:0"), format!("{id}:refund:0:1")],
        .all[*].data.amountMinor == [total, total]);
}

#[tokio::test]
async fn holds_that_expire_together_are_retried_from_the_refused_message() {
    let (mut hall, named, all) =
        (Hall::open().await, Receiver::start().await, Receiver::start().await);
    hall.call(&named, json!(["hold.expired"])).await;
    hall.call(&all, json!(null)).await;
    let (first, second) = (hall.hold(0).await.id(), hall.hold(1).await.id());
    let released = hall.hold(2).await.id();
    http!(hall.server(), "zoe" DELETE "/bookings/{released}" => 204);
    hall.server().cluster.advance(3_600_000);
    let has_expired = async || {
        hall.news(hall.told).await.iter().any(|it| matches!(it.kind, ChangeKind::HoldsExpired(_)))
    };
    until("the expiry", has_expired).await;
    // The endpoint accepts only one message in each round.
    let answers = [StatusCode::BAD_GATEWAY, StatusCode::OK];
    named.answers.lock().unwrap().extend(answers.into_iter().cycle().take(20));
    hall.tell_news().await;
    let retries = Retries::new(hall.server().app.clone());
    for _ in 0..8 {
        hall.server().cluster.advance(2 * 3_600_000);
        retries.retry_due(retries.backlog().await.unwrap()).await;
    }
    let calls_about = |id: &String| named.bookings().iter().filter(|it| *it == id).count();
    assert_eq!([&first, &second, &released].map(calls_about), [2, 2, 0]);
    let ids: std::collections::BTreeSet<_> = named.calls().into_iter().map(|it| it.id).collect();
    assert_eq!((2 * ids.len(), all.calls().len()), (named.calls().len(), 0));
}

#[tokio::test]
async fn messages_for_a_shop_name_its_customer_and_reference() {
    let (server, receiver) = (Server::new(), Receiver::start().await);
    let shop = OwnShop::open(&server, json!({"soldBy": "api"})).await;
    let types = ["payment.unresolved", "hold.expired", "refund.owed"];
    http!(server, "sue" POST ("/organisations/{}/webhooks", shop.organisation)
        {"url": receiver.url, "types": types} => 201);
    let held = shop.charging(&server, 1).await;
    foreign::reconciled(&server, held.id().parse().unwrap()).await;
    server.cluster.advance(3_600_000);
    http!(server, "shop" POST "/bookings/{held}/attempts/1/fail" => 200);
    http!(server, "shop" POST ("/events/{}/holds", shop.event) {"customer": "other", "seats": [seat(1)]} => 201);
    http!(server, "shop" POST "/bookings/{held}/attempts/1/confirm" => 200, .state == "REFUND_DUE");
    let changes = server.cluster.changes(0).await;
    Dispatcher::new(server.app.clone()).changes(ShardId(0), &changes).await.unwrap();
    assert_eq!(receiver.calls().len(), types.len());
    for (call, kind) in receiver.calls().iter().zip(types) {
        check!(body_of(call) => .type == kind, .data.customer == "c-1", .data.reference == "order-1");
    }
}

#[tokio::test]
async fn p6_shop_is_told_to_pay_only_what_a_chargeback_of_other_dates_has_left() {
    // One of two dates at 80.00 is refunded after a chargeback of 60.00, which is then reversed.
    let server = Server::new();
    let receiver = Receiver::start().await;
    let shop = OwnShop::open(&server, json!({})).await;
    http!(server, "sue" POST ("/organisations/{}/webhooks", shop.organisation)
        {"url": receiver.url, "types": ["refund.owed"]} => 201);

    let event =
        server.event_by("sue", &shop.venue, json!({"organisationId": shop.organisation})).await;
    let part = http!(server, "shop" POST "/events/{event}/holds" {"customer": "c-1", "seats": [seat(1)]} => 201);
    let lead = shop.hold(&server, 1).await;
    http!(server, "shop" POST "/bookings/{lead}/attempts" {"amountMinor": 16_000, "withBookingIds": [part.id()]} => 201);
    http!(server, "shop" PUT "/bookings/{lead}/attempts/1/intent" {"intent": "pay-1"} => 200);
    http!(server, "shop" POST "/bookings/{lead}/attempts/1/confirm" => 200);

    http!(server, "sue" POST "/bookings/{part}/chargebacks" {"reference": "c", "amount": 60, "reason": "r"} => 200);
    let refunded = http!(server, "sue" POST "/bookings/{part}/refund" {"reason": "ill"} => 200);
    let others = refunded.at("/otherOwedRefunds").as_array().into_iter().flatten();
    assert_eq!(others.count(), 0);
    let changes = server.cluster.changes(0).await;
    Dispatcher::new(server.app.clone()).changes(ShardId(0), &changes).await.unwrap();
    let calls = receiver.calls();
    let amounts = calls.iter().map(|call| body_of(call)["data"]["amountMinor"].as_u64().unwrap());
    assert_eq!(Vec::from_iter(amounts), [2_000]);

    http!(server, "sue" POST "/bookings/{part}/chargebacks/c/reverse" => 200);
    http!(server, "shop" GET "/bookings/{part}" => .owedRefunds[*].amountMinor == [2_000, 6_000]);
}

#[tokio::test]
async fn sale_and_refund_of_a_shop_name_its_customer_and_reference() {
    let (server, receiver) = (Server::new(), Receiver::start().await);
    let shop = OwnShop::open(&server, json!({})).await;
    http!(server, "sue" POST ("/organisations/{}/webhooks", shop.organisation)
        {"url": receiver.url, "types": ["booking.confirmed", "booking.refunded"]} => 201);
    let sold = shop.sell(&server, 1).await;
    http!(server, "sue" POST "/bookings/{sold}/refund" {"reason": "ill"} => 200);
    let changes = server.cluster.changes(0).await;
    Dispatcher::new(server.app.clone()).changes(ShardId(0), &changes).await.unwrap();
    assert_eq!(receiver.calls().len(), 2);
    for call in receiver.calls() {
        check!(body_of(&call) => .data.customer == "c-1", .data.reference == "order-1");
    }
}

#[tokio::test]
async fn endpoint_with_concurrency_gets_bookings_at_once_and_each_in_order() {
    let (mut hall, receiver) = (Hall::open().await, Receiver::start().await);
    let (path, _) = hall.call(&receiver, json!(null)).await;
    check!(hall.ask(Method::GET, &path, "", Value::Null).await => .concurrency == 1);
    for wrong in [0, 33] {
        check!(hall.ask(Method::PATCH, &path, "", json!({"concurrency": wrong})).await => 422 "invalid");
    }
    check!(hall.ask(Method::PATCH, &path, "", json!({"concurrency": 2})).await => .concurrency == 2);
    let first = hall.sell(0).await;
    http!(hall.server(), "olga" POST "/bookings/{first}/refund" {"places": [0], "reason": "ill"} => success);
    let (second, third) = (hall.sell(1).await, hall.sell(0).await);

    let busy = receiver.busy.lock().await;
    let watch = async {
        until("two calls at once", async || receiver.calls().len() == 2).await;
        let mut asked = receiver.bookings();
        asked.sort_by_key(|it| *it != first);
        assert_eq!(asked, [first.clone(), second.clone()], "the refund waits for its sale");
        receiver.refuse_next(2);
        drop(busy);
    };
    tokio::join!(hall.tell_news(), watch);
    assert_eq!(receiver.calls().len(), 2, "nothing follows a failure");

    hall.try_again().await;
    let again = receiver.calls().split_off(2);
    let kinds_of = |booking: &str| {
        let bodies = again.iter().map(body_of).filter(|it| it["data"]["bookingId"] == booking);
        Vec::from_iter(bodies.map(|it| it["type"].clone()))
    };
    assert_eq!(kinds_of(&first), ["booking.confirmed", "booking.refunded"]);
    assert_eq!([kinds_of(&second), kinds_of(&third)], [["booking.confirmed"]; 2]);
    check!(hall.ask(Method::GET, &path, "", Value::Null).await => .concurrency == 2, .lateSince == null);

    check!(hall.ask(Method::DELETE, &path, "", Value::Null).await => 204);
    let organisation: OrganisationId = hall.world.organisation.parse().unwrap();
    let attributes = hall.server().app.fresh_attributes(organisation).await.unwrap();
    assert_eq!(attributes.ids(WEBHOOK_CONCURRENCY), Ok(Vec::new()));
}

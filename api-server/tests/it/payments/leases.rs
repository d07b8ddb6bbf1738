//! One server reconciles each shard, and another takes over from it. Tokio's clock is paused, and the cluster's moves only
//! when a test says so.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::Duration;

use api_app::app::duties::Duty;
use api_app::app::fleet::assignment::Roster;
use api_app::money::payment::reconcile::{Reconciler, STALE_AFTER};
use api_app::money::payment::{after_restore, lost_sales};
use api_app::orders::moves::repair;
use api_app::orders::personal_data;
use api_payments::circuit_breaker::CircuitBreaker;
use api_payments::provider::{Activity, Answer, Error, Intent, NewIntent, NewRefund, Provider};
use api_payments::routed::Routed;
use api_payments::saga::ResumeReason;
use futures_util::future::join_all;
use rowlock_client::CLUSTER;
use rowlock_client::combined::OrderShare;
use rowlock_client::key::request_key;
use rowlock_client::types::{BookingId, BookingState, EventId, ShardId};
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use super::foreign::begin;
use super::reconcile::{card_intent, left_behind};
use crate::cluster::Cluster;
use crate::harness::Server;
use crate::psp::Psp;

const SHARD: ShardId = ShardId(0);
const CHALLENGED: &str = "pm_card_threeDSecure2Required";
/// Longer than a lease, on the cluster's clock.
const PAST_LEASE_MS: u64 = 60_000;
/// Long enough for a server to load its index, or to scan a small shard.
const SETTLING: Duration = Duration::from_secs(5);

/// A server's connection to the sandbox, which counts look-ups and can fail.
#[derive(Debug)]
struct Line {
    sandbox: Arc<dyn Provider>,
    look_ups: AtomicU32,
    is_down: AtomicBool,
}

impl Line {
    fn of(server: &Server) -> Arc<Self> {
        let sandbox = Arc::clone(&server.app.provider);
        Arc::new(Self { sandbox, look_ups: AtomicU32::new(0), is_down: AtomicBool::new(false) })
    }

    /// Returns another server of the same cluster, which uses this line.
    fn server(self: &Arc<Self>, like: &Server) -> Server {
        Server::over(like.cluster.clone(), Arc::clone(self) as Arc<dyn Provider>)
    }

    fn unless_down<'a, T: Send + 'a>(&self, call: impl FnOnce() -> Answer<'a, T>) -> Answer<'a, T> {
        match self.is_down.load(Ordering::SeqCst) {
            true => Box::pin(async { Err(Error::no_response("the line is down".to_owned())) }),
            false => call(),
        }
    }
}

impl Provider for Line {
    fn name(&self) -> &'static str {
        self.sandbox.name()
    }
    fn is_test(&self) -> bool {
        true
    }
    fn supports_method(&self, method: &str) -> bool {
        self.sandbox.supports_method(method)
    }
    fn offered_methods(&self) -> &[(&'static str, &'static str)] {
        &[]
    }
    fn create(&self, new: NewIntent) -> Answer<'_, Intent> {
        self.sandbox.create(new)
    }
    fn confirm<'a>(&'a self, intent: &'a str) -> Answer<'a, Intent> {
        self.sandbox.confirm(intent)
    }
    fn cancel<'a>(&'a self, intent: &'a str) -> Answer<'a, Intent> {
        self.sandbox.cancel(intent)
    }
    fn retrieve<'a>(&'a self, intent: &'a str) -> Answer<'a, Intent> {
        self.look_ups.fetch_add(1, Ordering::SeqCst);
        self.unless_down(|| self.sandbox.retrieve(intent))
    }
    fn find_intents<'a>(&'a self, request: &'a str, last: &'a str) -> Answer<'a, Vec<Intent>> {
        self.sandbox.find_intents(request, last)
    }
    fn refund(&self, new: NewRefund) -> Answer<'_, String> {
        self.unless_down(|| self.sandbox.refund(new))
    }
    fn activity<'a>(&'a self, since_ms: u64, cursor: &'a str) -> Answer<'a, Activity> {
        self.unless_down(|| self.sandbox.activity(since_ms, cursor))
    }
}

/// The reconciler's loops on one server.
struct Running {
    loops: JoinHandle<()>,
    stop: CancellationToken,
}

impl Running {
    fn start(server: &Server) -> Self {
        let stop = CancellationToken::new();
        Self { loops: tokio::spawn(Reconciler::default().start(&server.app, &stop)), stop }
    }

    /// Starts the loops, and waits until they have the lease and have scanned the shard.
    async fn as_holder(server: &Server) -> Self {
        let running = Self::start(server);
        eventually("the lease", async || duty(server) == Duty::Alone).await;
        sleep(SETTLING).await;
        running
    }

    async fn stop(self) {
        self.stop.cancel();
        self.loops.await.unwrap();
    }

    fn kill(self) {
        self.loops.abort();
    }
}

/// Two servers that know of each other, and whose lines to the provider are down.
struct Pair {
    lines: [Arc<Line>; 2],
    servers: [Server; 2],
    _running: [Running; 2],
}

impl Pair {
    /// Returns once the preferred server has the lease, and before it has checked any payment.
    async fn start(shop: &Server) -> Self {
        let lines = [Line::of(shop), Line::of(shop)];
        let servers = lines.each_ref().map(|line| {
            line.is_down.store(true, Ordering::SeqCst);
            let breaker = CircuitBreaker::new(Arc::clone(line) as Arc<dyn Provider>);
            Server::over(shop.cluster.clone(), Arc::new(breaker))
        });

        let apps = [("a", servers[0].app.clone()), ("b", servers[1].app.clone())];
        tokio::spawn(async move {
            loop {
                let announced =
                    apps.iter().map(|(name, app)| ((*name).to_owned(), app.fleet.own_consumers()));
                let roster = Arc::new(Roster::from_iter(announced));
                for (name, app) in &apps {
                    app.fleet.set_roster(Arc::clone(&roster), name, 1);
                }
                sleep(Duration::from_secs(2)).await;
            }
        });

        let running = servers.each_ref().map(Running::start);
        sleep(4 * SETTLING).await;
        Self { lines, servers, _running: running }
    }

    fn index_of(&self, wanted: Duty) -> usize {
        self.servers.iter().position(|server| duty(server) == wanted).unwrap()
    }
}

fn duty(server: &Server) -> Duty {
    server.app.reconciled_shards.of(SHARD)
}

/// Lets the paused clock run until `done`, for at most three minutes.
async fn eventually(what: &str, done: impl AsyncFn() -> bool) {
    let deadline = Instant::now() + Duration::from_secs(180);
    while !done().await {
        assert!(Instant::now() < deadline, "{what}");
        sleep(Duration::from_millis(500)).await;
    }
}

async fn until_confirmed(server: &Server, id: BookingId) {
    eventually("the sale", async || server.state(id).await == BookingState::Confirmed).await;
}

async fn consumer_names(server: &Server) -> Vec<String> {
    let consumers = server.cluster.consumers(SHARD).await.unwrap().value;
    consumers.into_iter().map(|consumer| consumer.name).collect()
}

async fn lease_number(server: &Server) -> u64 {
    server.cluster.consumers(SHARD).await.unwrap().value.remove(0).lease.unwrap().number
}

fn calls_of_kind(server: &Server, kinds: &[&str]) -> usize {
    let calls = server.cluster.faults.recorded_calls();
    calls.iter().filter(|call| kinds.contains(&call.as_str())).count()
}

#[tokio::test(start_paused = true)]
async fn further_servers_neither_scan_nor_ask_the_provider() {
    for further in [0, 3] {
        let (shop, booking) = Server::with_booking().await;
        let line = Line::of(&shop);
        let holder = line.server(&shop);
        let others = Vec::from_iter((0..further).map(|_| line.server(&shop)));
        let _holding = Running::as_holder(&holder).await;

        shop.cluster.faults.record_calls();
        let _waiting = Vec::from_iter(others.iter().map(Running::start));
        check!(shop.pay_with(&booking, CHALLENGED, "k").await => 202);
        sleep(Duration::from_secs(55)).await;

        // The payment is checked after 30 and 40 seconds, and next after 60.
        assert_eq!(line.look_ups.load(Ordering::SeqCst), 2, "{further} further servers");
        assert_eq!(calls_of_kind(&shop, &["ListEvents", "ListBookings"]), 0);
        assert!(others.iter().all(|server| duty(server) == Duty::Off));
    }
}

#[tokio::test(start_paused = true)]
async fn p6_successor_of_a_dead_holder_finishes_its_payments_and_refunds() {
    let (shop, charged, _) = left_behind(2).await;
    let cancelled = shop.event().await;
    shop.buy(&cancelled, "bob").await;

    // The holder reads and acknowledges these changes, so its successor has to find them by a scan.
    let line = Line::of(&shop);
    line.is_down.store(true, Ordering::SeqCst);
    let (holder, successor) = (line.server(&shop), shop.sibling());
    let holding = Running::as_holder(&holder).await;
    let _waiting = Running::start(&successor);
    http!(shop, "organiser" POST "/events/{cancelled}/cancel" {} => 200);
    sleep(SETTLING).await;
    assert_eq!((shop.ledger_lines("refund"), duty(&successor)), (0, Duty::Off));

    holding.kill();
    shop.cluster.advance(PAST_LEASE_MS);
    until_confirmed(&shop, charged).await;
    sleep(SETTLING).await;
    assert_eq!(shop.ledger_lines("refund"), 1);
}

#[tokio::test(start_paused = true)]
async fn p6_abandoned_payment_ends_although_no_server_keeps_the_lease_for_long() {
    for steps in [0, 1] {
        let (shop, id, _) = left_behind(steps).await;
        Running::as_holder(&shop.sibling()).await.kill();
        assert_eq!(shop.state(id).await, BookingState::Paying, "the payment is still young");

        shop.cluster.advance(PAST_LEASE_MS);
        let _holding = Running::as_holder(&shop.sibling()).await;
        assert_eq!(shop.state(id).await, BookingState::Held, "{steps} steps");
        assert_eq!(shop.ledger_lines("succeed"), 0);
    }
}

#[tokio::test(start_paused = true)]
async fn p6_payment_in_a_backup_is_at_least_as_old_as_the_restored_feed() {
    let (old, id, _) = left_behind(0).await;
    let first = Server::over(old.cluster.restored().await, Arc::clone(&old.app.provider));
    Running::as_holder(&first).await.kill();
    assert_eq!(first.state(id).await, BookingState::Paying);

    first.cluster.advance(PAST_LEASE_MS);
    let _holding = Running::as_holder(&first.sibling()).await;
    assert_eq!(first.state(id).await, BookingState::Held);
}

#[tokio::test(start_paused = true)]
async fn p6_new_holder_leaves_a_recent_capture_to_its_server() {
    let (shop, id, intent) = left_behind(2).await;
    shop.cluster.advance(PAST_LEASE_MS);
    shop.cluster.commit_authorized(id, 1, &intent, CLUSTER, request_key()).await.unwrap();

    let _holding = Running::as_holder(&shop.sibling()).await;
    assert_eq!(shop.state(id).await, BookingState::Capturing);
    until_confirmed(&shop, id).await;
}

#[tokio::test(start_paused = true)]
async fn p6_new_holder_leaves_each_payment_the_rest_of_its_time_also_on_a_busy_shard() {
    let (shop, old, _) = left_behind(0).await;
    let [young, repeated] = [shop.booking().await, shop.booking().await]
        .map(|booking| booking.parse::<BookingId>().unwrap());
    let begin = async |id: BookingId| {
        shop.cluster.begin_payment(id, 16_000, CLUSTER, request_key()).await.unwrap();
    };
    begin(repeated).await;

    shop.cluster.advance(25_000);
    begin(young).await;
    shop.cluster.fail_payment(repeated, 1, "declined", CLUSTER, request_key()).await.unwrap();
    begin(repeated).await;
    for _ in 0..300 {
        shop.cluster.register_consumer(SHARD, "busy", None).await.unwrap();
        shop.cluster.unregister_consumer(SHARD, "busy").await.unwrap();
    }

    // The payments are 35 and 10 seconds old when the server starts.
    shop.cluster.advance(10_000);
    let states = async || join_all([old, young, repeated].map(|id| shop.state(id))).await;
    let _holding = Running::as_holder(&shop.sibling()).await;
    sleep(Duration::from_secs(12)).await;
    assert_eq!(states().await, [BookingState::Held, BookingState::Paying, BookingState::Paying]);

    sleep(Duration::from_secs(10)).await;
    assert_eq!(states().await, [BookingState::Held; 3]);
}

#[tokio::test(start_paused = true)]
async fn lease_passes_on_at_a_stop_and_the_last_server_leaves_no_consumer() {
    let first = Server::new();
    let second = first.sibling();
    let holding = Running::as_holder(&first).await;
    let waiting = Running::start(&second);

    holding.stop().await;
    eventually("the handover", async || duty(&second) == Duty::Alone).await;
    assert_eq!(duty(&first), Duty::Off);
    assert_eq!(consumer_names(&first).await, ["api-reconciler.sandbox.test"]);

    Running::start(&first).stop().await;
    assert_eq!(consumer_names(&first).await, ["api-reconciler.sandbox.test"]);
    waiting.stop().await;
    assert_eq!(consumer_names(&first).await, Vec::<String>::new());
}

#[tokio::test(start_paused = true)]
async fn p6_server_without_the_provider_does_not_keep_a_payment_from_one_that_has_it() {
    let (shop, charged, _) = left_behind(2).await;
    let without = Server::over(shop.cluster.clone(), Arc::new(Routed::new(Vec::new(), Vec::new())));

    let _first = Running::as_holder(&without).await;
    let _second = Running::start(&shop);
    until_confirmed(&shop, charged).await;
}

#[tokio::test(start_paused = true)]
async fn p6_server_that_cannot_use_its_provider_leaves_the_shard_to_one_that_can() {
    let (shop, charged, _) = left_behind(2).await;
    let pair = Pair::start(&shop).await;
    let standby = pair.index_of(Duty::Off);

    pair.lines[standby].is_down.store(false, Ordering::SeqCst);
    until_confirmed(&shop, charged).await;
    assert_eq!(pair.index_of(Duty::Alone), standby);
}

#[tokio::test(start_paused = true)]
async fn p6_outage_of_the_provider_for_all_servers_moves_no_lease() {
    let (shop, charged, intent) = left_behind(2).await;
    let pair = Pair::start(&shop).await;
    let lease = lease_number(&shop).await;

    // Buyers keep both servers calling the provider.
    for server in &pair.servers {
        let (provider, intent) = (Arc::clone(&server.app.provider), intent.clone());
        tokio::spawn(async move {
            loop {
                provider.retrieve(&intent).await.ok();
                sleep(SETTLING).await;
            }
        });
    }
    sleep(Duration::from_secs(180)).await;

    // The standby is the first to get an answer, and the holder follows after its breaker's next pause.
    let (standby, holder) = (pair.index_of(Duty::Off), pair.index_of(Duty::Alone));
    pair.lines[standby].is_down.store(false, Ordering::SeqCst);
    let has_answer = async || pair.servers[standby].app.provider.failing_for().is_zero();
    eventually("an answer", has_answer).await;
    pair.lines[holder].is_down.store(false, Ordering::SeqCst);

    until_confirmed(&shop, charged).await;
    sleep(Duration::from_secs(100)).await;
    assert_eq!(lease_number(&shop).await, lease);
}

#[tokio::test(start_paused = true)]
async fn failing_comparison_after_a_restore_is_left_to_the_next_reconciler() {
    let (old, _) = Server::with_booking().await;
    let line = Line::of(&old);
    line.is_down.store(true, Ordering::SeqCst);
    let server = Server::over(old.cluster.restored().await, line);

    let mut comparing = Box::pin(after_restore::reconcile(&server.app, repair::check_for_search));
    assert!(tokio::time::timeout(SETTLING, &mut comparing).await.is_err());
    server.app.reconciled_shards.set(SHARD, Duty::Off);
    tokio::time::timeout(SETTLING, comparing).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn consumers_of_jobs_that_no_server_does_are_removed_and_others_stay() {
    let server = Server::new();
    let cluster = &server.cluster;
    let (killed, running) = ("api-reconciler.stripe", "api-reconciler.paypal");
    for name in [killed, running, "api-buyer-expiry.30", "letters"] {
        cluster.register_consumer(SHARD, name, None).await.unwrap();
    }
    cluster.lease_consumer(SHARD, killed, "a", Duration::from_secs(20)).await.unwrap();
    cluster.advance(3 * PAST_LEASE_MS);
    cluster.lease_consumer(SHARD, running, "b", Duration::from_secs(20)).await.unwrap();

    let _running = Running::as_holder(&server).await;
    let expected = [running, "api-reconciler.sandbox.test", "letters"];
    eventually("the removal", async || consumer_names(&server).await == expected).await;
}

#[tokio::test(start_paused = true)]
async fn p6_shard_without_room_for_a_consumer_is_reconciled_without_a_lease() {
    let (shop, charged, _) = left_behind(2).await;
    for number in 0..64 {
        shop.cluster.register_consumer(SHARD, &format!("reader-{number}"), None).await.unwrap();
    }

    let _running = Running::start(&shop);
    until_confirmed(&shop, charged).await;
    assert_eq!(duty(&shop), Duty::Shared);

    shop.cluster.unregister_consumer(SHARD, "reader-0").await.unwrap();
    eventually("the lease", async || duty(&shop) == Duty::Alone).await;
}

#[tokio::test(start_paused = true)]
async fn p6_restored_cluster_is_reconciled_despite_the_old_lease_and_the_gap_in_its_feed() {
    let (old, charged, _) = left_behind(2).await;
    Running::as_holder(&old).await.kill();

    let new = Server::over(old.cluster.restored().await, Arc::clone(&old.app.provider));
    new.cluster.advance(PAST_LEASE_MS);
    let _running = Running::start(&new);
    until_confirmed(&new, charged).await;

    // The feed is followed again, too.
    let event = new.event().await;
    new.buy(&event, "bob").await;
    http!(new, "organiser" POST "/events/{event}/cancel" {} => 200);
    eventually("the refund", async || old.ledger_lines("refund") == 1).await;
}

#[tokio::test]
async fn server_that_has_lost_a_lease_drops_the_backlog_and_its_counts() {
    let (psp, server) = Server::with_stripe(false).await;
    let booked = server.buy(&server.event().await, "alice").await;
    psp.set_down(true);
    http!(server, "organiser" POST "/bookings/{booked}/refund" {"reason": "ill"} => .refunds[0].status == "OWED");
    let is_counted = async || server.metrics().await.contains("\nrefunds_owed 1\n");
    server.reconcile_until(Duration::from_secs(60), is_counted).await;

    server.app.reconciled_shards.set(SHARD, Duty::Off);
    let calls = psp.calls();
    server.reconcile(Duration::from_secs(60)).await;
    assert_eq!(psp.calls(), calls);
    check!(server.metrics().await => has "\nrefunds_owed 0\n");
}

/// Leaves a payment open and a refund owed, which only the shop that began them can finish. Returns their bookings.
async fn foreign_payment_and_refund(shop: &Server) -> [BookingId; 2] {
    let open: BookingId = shop.booking().await.parse().unwrap();
    let refunded: BookingId = shop.booking().await.parse().unwrap();
    begin(shop, open, "ext:open").await;
    begin(shop, refunded, "ext:paid").await;

    shop.cluster.confirm_payment(refunded, 1, "ext:paid", CLUSTER, request_key()).await.unwrap();
    http!(shop, "organiser" POST "/bookings/{refunded}/refund" {"reason": "ill"} => .refunds[0].status == "OWED");
    [open, refunded]
}

async fn finish_foreign(shop: &Server, [open, refunded]: [BookingId; 2]) {
    shop.cluster.confirm_payment(open, 1, "ext:open", CLUSTER, request_key()).await.unwrap();
    shop.cluster.settle_refund(refunded, 0, "re_1", CLUSTER, request_key()).await.unwrap();
}

async fn gauge(server: &Server, name: &str) -> u64 {
    let text = server.metrics().await;
    let value = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
    value.unwrap().parse().unwrap()
}

/// Returns the numbers of owed refunds and unresolved payments.
async fn gauges(server: &Server) -> [u64; 2] {
    [gauge(server, "refunds_owed").await, gauge(server, "payments_unresolved").await]
}

#[tokio::test(start_paused = true)]
async fn server_without_a_lease_reports_the_backlog_also_through_its_take_over() {
    let holder = Server::new();
    let standby = holder.sibling();
    let holding = Running::as_holder(&holder).await;
    let _waiting = Running::start(&standby);
    let bookings = foreign_payment_and_refund(&holder).await;
    eventually("the counts", async || gauges(&standby).await == [1, 1]).await;
    assert_eq!((duty(&standby), gauges(&holder).await), (Duty::Off, [1, 1]));

    holder.cluster.faults.record_calls();
    sleep(3 * SETTLING).await;
    assert_eq!(calls_of_kind(&holder, &["SetAttributes"]), 0, "nothing has changed");

    holding.kill();
    holder.cluster.advance(3 * PAST_LEASE_MS);
    // Servers learn the cluster's time from its changes.
    standby.venue().await;
    for second in 0..75 {
        sleep(Duration::from_secs(1)).await;
        assert_eq!(gauges(&standby).await, [1, 1], "after {second} seconds");
    }
    assert_eq!(duty(&standby), Duty::Alone);
    assert!(gauge(&standby, "payments_unresolved_age_seconds").await >= 60);

    finish_foreign(&standby, bookings).await;
    eventually("the end", async || gauges(&standby).await == [0, 0]).await;
    assert_eq!(gauge(&standby, "payments_unresolved_age_seconds").await, 0);
}

#[tokio::test(start_paused = true)]
async fn outdated_counts_in_a_backup_are_corrected_for_all_servers() {
    let old = Server::new();
    let holding = Running::as_holder(&old).await;
    let bookings = foreign_payment_and_refund(&old).await;
    eventually("the counts", async || gauges(&old).await == [1, 1]).await;
    sleep(2 * SETTLING).await;
    holding.kill();
    finish_foreign(&old, bookings).await;

    let first = Server::over(old.cluster.restored().await, Arc::clone(&old.app.provider));
    let second = first.sibling();
    let _running = [&first, &second].map(Running::start);
    eventually("the stored counts", async || gauges(&second).await == [1, 1]).await;

    first.cluster.advance(PAST_LEASE_MS);
    for server in [&first, &second] {
        eventually("the correction", async || gauges(server).await == [0, 0]).await;
    }
}

#[tokio::test]
async fn holder_learns_that_a_refund_of_another_server_is_pending() {
    let (psp, holder) = Server::with_stripe(false).await;
    let other = holder.sibling();
    let booked = other.buy(&other.event().await, "alice").await;
    let id: BookingId = booked.id().parse().unwrap();
    psp.set_insufficient_funds();
    http!(other, "organiser" POST "/bookings/{id}/refund" {"reason": "ill"} => .refunds[0].status == "OWED");

    let much_later = Instant::now() + Duration::from_secs(3_000);
    let next_check = || holder.reconciler.lock_backlog().payments.get(&id).copied();
    let is_put_off = async || next_check().is_some_and(|at| at > much_later);
    holder.reconcile_until(Duration::from_secs(60), is_put_off).await;
    check!(holder.metrics().await => has "\nrefunds_owed 0\n");
}

#[tokio::test(start_paused = true)]
async fn p6_new_attempt_of_another_server_is_not_abandoned_while_the_feed_is_late() {
    let (server, id, _) = left_behind(0).await;
    let reconciler = Reconciler::default();
    let reason = async || {
        let found = server.cluster.booking(id).await.unwrap();
        reconciler.resume_reason(&found, Instant::now())
    };
    assert_eq!(reason().await, ResumeReason::Poll);
    tokio::time::advance(STALE_AFTER).await;
    assert_eq!(reason().await, ResumeReason::Stale);

    server.cluster.fail_payment(id, 1, "declined", CLUSTER, request_key()).await.unwrap();
    server.cluster.begin_payment(id, 16_000, CLUSTER, request_key()).await.unwrap();
    assert_eq!(reason().await, ResumeReason::Poll);
}

#[tokio::test(start_paused = true)]
async fn buyer_at_the_bank_is_checked_with_growing_pauses_and_expires_on_time() {
    let (server, booking) = Server::with_booking().await;
    let id: BookingId = booking.parse().unwrap();
    check!(server.pay_with(&booking, CHALLENGED, "k").await => 202);
    let deadline_ms = server.cluster.booking_now(id).await.payment_deadline_ms;
    server.cluster.advance(deadline_ms - server.cluster.clock_ms() - 205_000);

    // The scan finds the payment. The feed reports its start only after the first check, which must not change the pauses.
    let next_check = || server.reconciler.lock_backlog().payments.get(&id).copied();
    server.reconcile_until(Duration::ZERO, async || next_check().is_some()).await;
    let mut checks = Vec::new();
    while server.state(id).await == BookingState::Paying {
        let due = next_check().unwrap();
        tokio::time::advance(due.saturating_duration_since(Instant::now())).await;
        server.reconcile(Duration::ZERO).await;
        checks.push(due);
        assert!(checks.len() < 10, "the payment stays open");
    }

    let pauses = checks.windows(2).map(|pair| ((pair[1] - pair[0]).as_millis() + 500) / 1_000);
    assert_eq!(Vec::from_iter(pauses), [10, 20, 40, 60, 60, 15]);
}

#[tokio::test(start_paused = true)]
async fn work_after_a_restore_is_left_to_the_server_that_reconciles_the_first_shard() {
    let (old, _) = Server::with_booking().await;
    let server = Server::over(old.cluster.restored().await, Arc::clone(&old.app.provider));
    server.app.reconciled_shards.set(SHARD, Duty::Off);
    sleep(SETTLING).await;

    server.cluster.faults.record_calls();
    let (app, stop) = (&server.app, CancellationToken::new());
    tokio::spawn(lost_sales::run(app.clone(), stop.clone()));
    tokio::spawn(after_restore::run(app.clone(), repair::check_for_search, stop.clone()));
    tokio::spawn(api_app::operations::run(app, &stop));
    let repairing = tokio::spawn(repair::run(app.clone(), stop.clone()));
    sleep(SETTLING).await;

    // The server only reads the markers and the time of the restore, which its doors and webhooks need.
    let needed = calls_of_kind(&server, &["ListConsumers", "GetAttributes", "SetAttributes"]);
    let calls = server.cluster.faults.recorded_calls();
    assert_eq!(calls.len(), needed, "{calls:?}");

    server.app.reconciled_shards.set(SHARD, Duty::Alone);
    eventually("the comparison", async || consumer_names(&server).await.is_empty()).await;
    repairing.await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn p6_server_without_the_provider_leaves_the_comparison_after_a_restore_to_one_that_has_it() {
    let (old, event) = Server::with_event().await;
    Running::as_holder(&old).await.kill();
    let restored = old.cluster.restored().await;
    old.buy(&event, "alice").await;

    let stop = CancellationToken::new();
    let compare = |server: &Server| {
        tokio::spawn(after_restore::run(server.app.clone(), repair::check_for_search, stop.clone()))
    };
    let without = Server::over(restored.clone(), Arc::new(Routed::new(Vec::new(), Vec::new())));
    let is_pending =
        async || consumer_names(&without).await.iter().any(|name| name.starts_with("restore-"));
    let _waiting = (compare(&without), Running::as_holder(&without).await);

    // The consumer that names the missing provider outlasts the clean stop of its last server.
    let stopped = Server::over(restored.clone(), Arc::clone(&old.app.provider));
    restored.advance(PAST_LEASE_MS);
    Running::as_holder(&stopped).await.stop().await;

    // It also outlasts the time after which unused consumers are removed.
    restored.advance(3 * PAST_LEASE_MS);
    sleep(Duration::from_secs(70)).await;
    assert!(is_pending().await);

    let with = Server::over(restored.clone(), Arc::clone(&old.app.provider));
    let _comparing = compare(&with);
    eventually("the comparison", async || !is_pending().await).await;
    assert_eq!(restored.lost_sales(0).await.unwrap().len(), 1);
}

#[tokio::test(start_paused = true)]
async fn fleet_without_providers_ends_the_comparison_after_a_restore() {
    let none = || -> Arc<dyn Provider> { Arc::new(Routed::new(Vec::new(), Vec::new())) };
    let old = Server::with_provider(none());
    Running::as_holder(&old).await.kill();

    let new = Server::over(old.cluster.restored().await, none());
    tokio::spawn(after_restore::run(
        new.app.clone(),
        repair::check_for_search,
        CancellationToken::new(),
    ));
    eventually("the comparison", async || consumer_names(&new).await == ["api-reconciler"]).await;
}

/// Returns an event on sale in `shard`.
async fn event_in(server: &Server, venue: &str, shard: ShardId) -> String {
    loop {
        let event = server.event_with(venue, serde_json::json!({})).await;
        if server.cluster.shard_of(event.parse::<EventId>().unwrap().slot()) == shard {
            return event;
        }
    }
}

/// Holds one seat of each event, and pays for them up to the attached intent. Returns the bookings and that intent.
async fn begin_order(
    server: &Server,
    events: &[String; 2],
    seat: usize,
) -> ([BookingId; 2], String) {
    let (cluster, mut shares) = (&server.cluster, Vec::new());
    for event in events {
        let seats = server.seats(event).await;
        let held = http!(server, "alice" POST "/bookings" {"eventId": event, "seatIds": [seats[seat]]} => 201);
        let hold = cluster.booking_now(held.id().parse().unwrap()).await;
        shares.push(OrderShare::new(hold.id, hold.total));
    }

    let lead = shares[0].booking;
    let begun = cluster.begin_order(lead, &shares, CLUSTER, request_key()).await.unwrap().value;
    cluster.join_parts(begun.as_lead().unwrap()).await.unwrap();

    let (key, booking, amount) = (format!("{lead}:1"), lead.to_string(), begun.amount_due());
    let intent = server.provider().create(NewIntent { key, booking, amount, ..card_intent() });
    let intent = intent.await.unwrap().id;
    cluster.attach_intent(lead, 1, &intent, CLUSTER, request_key()).await.unwrap();
    ([lead, shares[1].booking], intent)
}

#[tokio::test]
async fn p11_order_whose_shards_have_different_holders_is_sold_whole_or_not_at_all() {
    let psp = Psp::start().await.unwrap();
    let of_lead = Server::over(Cluster::with_shards(2), Arc::new(psp.client(false)));
    let of_part = of_lead.sibling();
    of_lead.app.reconciled_shards.set(ShardId(1), Duty::Off);
    of_part.app.reconciled_shards.set(ShardId(0), Duty::Off);

    let (cluster, venue, later) = (&of_lead.cluster, of_lead.venue().await, 2 * STALE_AFTER);
    let events = [
        event_in(&of_lead, &venue, ShardId(0)).await,
        event_in(&of_lead, &venue, ShardId(1)).await,
    ];
    let cases = [(true, true), (true, false), (false, true), (false, false)];
    for (seat, (is_charged, is_decided)) in cases.into_iter().enumerate() {
        let ([lead, part], intent) = begin_order(&of_lead, &events, seat).await;
        if is_charged {
            of_lead.provider().confirm(&intent).await.unwrap();
        }

        // The holder of the part's shard neither asks the provider nor decides the order.
        let calls = psp.calls();
        let knows_part = async || of_part.reconciler.lock_backlog().payments.contains_key(&part);
        of_part.reconcile_until(Duration::ZERO, knows_part).await;
        of_part.reconcile(later).await;
        assert_eq!(
            [of_part.state(lead).await, of_part.state(part).await],
            [BookingState::Paying; 2]
        );
        assert_eq!(psp.calls(), calls);

        // Either the paying server has died just after the decision, or the lead's holder makes it.
        let expected = if is_charged { BookingState::Confirmed } else { BookingState::Held };
        if !is_decided {
            of_lead.reconcile_to(lead, expected, later).await;
        } else if is_charged {
            cluster.confirm_payment(lead, 1, &intent, CLUSTER, request_key()).await.unwrap();
        } else {
            cluster.fail_payment(lead, 1, "declined", CLUSTER, request_key()).await.unwrap();
        }
        of_part.reconcile_to(part, expected, later).await;
        assert_eq!(psp.account(&lead.to_string()).charges, u32::from(is_charged));
    }
}

#[tokio::test(start_paused = true)]
async fn old_buyers_are_deleted_by_one_server_for_each_retention_period() {
    let first = Server::new();
    let servers = [first.sibling(), first.sibling(), first];
    servers[0].cluster.faults.record_calls();

    let stop = CancellationToken::new();
    for (server, days) in servers.iter().zip([365, 365, 30]) {
        tokio::spawn(personal_data::expire_daily(&server.app, days, &stop));
    }
    sleep(3 * SETTLING).await;
    assert_eq!(calls_of_kind(&servers[0], &["ListEventIds"]), 2);
}

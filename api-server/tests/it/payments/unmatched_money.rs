//! Money that no booking takes is listed, and the daily comparison finds what no webhook has told.

use std::sync::Arc;
use std::time::Duration;

use api_app::money::payment::lost_sales::Worker;
use api_app::operations;
use api_app::orders::moves::repair;
use api_base::time;
use rowlock_client::operations::{Operation, OperationFilter};
use rowlock_client::restores::LostSaleState::{self, Booked, Open, Refunded, Refunding, Resolved};
use rowlock_client::restores::MoneyKind::{self, Charge, Dispute, FailedRefund, Refund};
use rowlock_client::types::ShardId;
use rowlock_proto::version::ClusterVersion;
use serde_json::json;
use tokio_util::sync::CancellationToken;

use super::paypal;
use super::provider_webhooks::tell;
use crate::cluster::Cluster;
use crate::harness::{Server, wait_for};
use crate::psp::{Fault, Psp};
use crate::support::saga::Bank as _;

const PRICE: u64 = 16_000;
const NEXT_DAY: Duration = Duration::from_hours(25);

async fn listed(server: &Server) -> Vec<(MoneyKind, u64, LostSaleState)> {
    let entries = server.cluster.lost_sales(0).await.unwrap();
    entries.iter().map(|entry| (entry.kind, entry.amount, entry.state)).collect()
}

async fn decide(server: &Server, number: u32, to: LostSaleState) {
    let old = server.cluster.lost_sales(number).await.unwrap().remove(0);
    assert!(server.cluster.put_lost_sale(Some(&old), &old.changed(to, "", 0)).await.unwrap());
}

async fn work_on_list(server: &Server) {
    repair::run(server.app.clone(), CancellationToken::new()).await;
    Worker::default().poll(&server.app).await.unwrap();
}

/// Begins the daily comparison, and returns it once no server is running it.
async fn idle_comparison(server: &Server) -> Operation {
    operations::round(&server.app, Duration::ZERO).await;
    wait_for("the comparison to wait", async || {
        let open = server.cluster.operations(ShardId(0), &OperationFilter::default()).await;
        let mut open = open.unwrap().into_iter();
        open.find(|it| it.kind == "compare-payments" && it.standing.holder == 0)
    })
    .await
}

async fn compare(server: &Server) {
    let before = idle_comparison(server).await.standing.token;
    wait_for("the comparison to run", async || {
        operations::round(&server.app, NEXT_DAY).await;
        (idle_comparison(server).await.standing.token != before).then_some(())
    })
    .await;
}

/// Alice's order of two seats, which `pi_0` has paid after the comparison began.
struct Order {
    psp: Psp,
    server: Server,
    id: String,
}

impl Order {
    async fn paid() -> Self {
        Self::paid_in(Cluster::new()).await
    }

    async fn paid_in(cluster: Cluster) -> Self {
        let psp = Psp::start().await.unwrap();
        let server = Server::over(cluster, Arc::new(psp.client(false)));
        operations::round(&server.app, Duration::ZERO).await;
        let id = server.buy(&server.event().await, "alice").await.id();
        Self { psp, server, id }
    }

    async fn refund(&self, place: u32) {
        http!(self.server, "organiser" POST ("/bookings/{}/refund", self.id) {"places": [place], "reason": "ill"} => 200);
    }

    async fn deliver_last_webhook(&self) {
        check!(tell(&self.server, &self.psp.events().pop().unwrap()).await => 200);
    }

    fn refunded(&self) -> u64 {
        self.psp.account(&self.id).refunded
    }
}

#[tokio::test]
async fn refund_from_the_dashboard_is_listed_until_the_bookings_refunds_have_deducted_it() {
    let order = Order::paid().await;
    order.psp.refund_manually("pi_0", 10_000);
    for _ in 0..2 {
        order.deliver_last_webhook().await;
        assert_eq!(listed(&order.server).await, [(Refund, 10_000, Open)]);
    }

    order.refund(0).await;
    work_on_list(&order.server).await;
    assert_eq!(listed(&order.server).await, [(Refund, 2_000, Open)]);

    order.refund(1).await;
    work_on_list(&order.server).await;
    assert_eq!(listed(&order.server).await, [(Refund, 2_000, Booked)]);
    assert_eq!(order.refunded(), PRICE);
}

#[tokio::test]
async fn refund_from_the_dashboard_that_fails_is_listed_with_what_the_buyer_lacks() {
    for (manual, lacking) in [(5_000, 5_000), (10_000, 8_000)] {
        let order = Order::paid().await;
        order.psp.refund_manually("pi_0", manual);
        order.refund(0).await;

        let failure = order.psp.fail_refund("re_0");
        for _ in 0..2 {
            check!(tell(&order.server, &failure).await => 200);
            assert_eq!(listed(&order.server).await, [(FailedRefund, lacking, Open)]);
        }
    }
}

#[tokio::test]
async fn p6_unexpected_charge_is_on_record_and_open_again_when_its_refund_fails() {
    let order = Order::paid().await;
    let Order { psp, server, id } = &order;
    psp.charge_manually(id, 7_000);
    order.deliver_last_webhook().await;
    assert_eq!(listed(server).await, [(Charge, 7_000, Refunded)]);

    check!(tell(server, &psp.fail_refund("re_0")).await => 200);
    assert_eq!((listed(server).await, order.refunded()), (vec![(Charge, 7_000, Open)], 0));

    decide(server, 0, Refunding).await;
    work_on_list(server).await;
    assert_eq!((listed(server).await, order.refunded()), (vec![(Charge, 7_000, Refunded)], 7_000));
    http!(server, "alice" GET "/bookings/{id}" => .status == "CONFIRMED");
}

#[tokio::test]
async fn dispute_that_no_booking_can_record_is_listed_and_follows_its_amount() {
    let order = Order::paid().await;
    let Order { psp, server, id } = &order;
    let stray = psp.charge_manually(id, 7_000);
    order.deliver_last_webhook().await;

    let report = async |moved: &[i64]| {
        psp.dispute_moving("dp_1", &stray, 7_000, "lost", moved);
        order.deliver_last_webhook().await;
        listed(server).await[1]
    };
    assert_eq!(report(&[-3_000]).await, (Dispute, 3_000, Open));
    decide(server, 1, Resolved).await;
    assert_eq!(report(&[-3_000]).await, (Dispute, 3_000, Resolved));
    assert_eq!(report(&[-7_000]).await, (Dispute, 7_000, Open));
    assert_eq!(report(&[-7_000, 7_000]).await, (Dispute, 7_000, Booked));
}

#[tokio::test]
async fn part_of_a_dispute_beyond_the_charge_is_listed() {
    let order = Order::paid().await;
    order.psp.dispute("dp_1", "pi_0", PRICE + 300, "lost");
    order.deliver_last_webhook().await;

    http!(order.server, "organiser" GET ("/bookings/{}", order.id) => .chargebacks[*].amount == [160.0]);
    assert_eq!(listed(&order.server).await, [(Dispute, 300, Open)]);
}

#[tokio::test]
async fn p6_comparison_does_the_work_of_webhooks_that_never_came() {
    let order = Order::paid().await;
    let Order { psp, server, id } = &order;
    let disputed = server.buy(&server.event().await, "bob").await;
    order.refund(0).await;

    psp.fail_refund("re_0");
    psp.dispute("dp_1", "pi_1", PRICE, "lost");
    psp.charge_manually(id, 7_000);

    // A page fails, and the next days see the same changes again.
    psp.fail_next("events", Fault::Broken);
    for _ in 0..3 {
        compare(server).await;
    }

    http!(server, "bob" GET "/bookings/{disputed}" => .tickets[*].status == ["VOID", "VOID"]);
    assert_eq!((order.refunded(), psp.refund_count()), (8_000, 2));
    assert_eq!(listed(server).await, [(Charge, 7_000, Open)]);

    let waiting = idle_comparison(server).await;
    assert!(
        !waiting.is_overdue(time::now_ms() + 23 * 3_600_000) && waiting.standing.failure.is_empty()
    );
}

#[tokio::test]
async fn comparison_lists_the_lost_sale_of_an_own_event_and_not_that_of_another_cluster() {
    let (psp, old) = Server::with_stripe(false).await;
    let event = old.event().await;
    let provider = || Arc::clone(&old.app.provider);
    let (forked, other) =
        (Server::over(old.cluster.copy(), provider()), Server::with_provider(provider()));
    old.buy(&event, "alice").await;

    for (server, expected) in [(&forked, vec![(Charge, PRICE, Open)]), (&other, Vec::new())] {
        compare(server).await;
        assert_eq!(listed(server).await, expected);
    }
    assert_eq!(psp.refund_count(), 0);
}

#[tokio::test]
async fn p6_first_comparison_completes_what_had_to_wait_and_pays_no_old_failure_again() {
    let order = Order::paid_in(Cluster::at_version(ClusterVersion::MINIMUM)).await;
    let Order { psp, server, id } = &order;
    order.refund(0).await;
    psp.dispute("dp_1", "pi_0", PRICE, "lost");
    order.deliver_last_webhook().await;
    http!(server, "organiser" GET "/bookings/{id}" => .chargebacks[*].amount == [80.0]);

    // Staff may have paid this refund, whose webhook never came.
    let other = server.buy(&server.event().await, "bob").await;
    http!(server, "organiser" POST "/bookings/{other}/refund" {"reason": "ill"} => 200);
    let failure = psp.fail_refund("re_1");
    assert_eq!(listed(server).await, []);

    psp.age_events(Duration::from_hours(48));
    server.cluster.finalize().await;
    compare(server).await;
    check!(tell(server, &failure).await => 200);

    http!(server, "organiser" GET "/bookings/{id}" => .chargebacks[*].amount == [80.0, 80.0]);
    assert_eq!((listed(server).await, psp.refund_count()), (vec![(FailedRefund, PRICE, Open)], 2));
}

#[tokio::test]
async fn p6_comparison_does_not_count_a_dispute_that_staff_have_recorded_a_second_time() {
    let order = Order::paid().await;
    let Order { psp, server, id } = &order;
    psp.dispute("dp_1", "pi_0", 5_000, "lost");
    http!(server, "organiser" POST "/bookings/{id}/chargebacks" {"reference": "letter", "amount": 50, "reason": "fraud"} => 200);

    compare(server).await;

    http!(server, "organiser" GET "/bookings/{id}" => .chargebacks[*].amount == [50.0]);
    assert_eq!(listed(server).await, [(Dispute, 5_000, Open)]);
}

#[tokio::test]
async fn comparison_that_lacks_a_permission_covers_the_same_days_once_it_has_it() {
    let order = Order::paid().await;
    let Order { psp, server, id } = &order;
    psp.dispute("dp_1", "pi_0", PRICE, "lost");
    psp.age_events(Duration::from_hours(48));

    for (is_forbidden, status) in [(true, "VALID"), (false, "VOID")] {
        psp.forbid_events(is_forbidden);
        compare(server).await;
        http!(server, "alice" GET "/bookings/{id}" => .tickets[0].status == status);
    }
}

#[tokio::test]
async fn comparison_reads_all_pages_of_paypals_disputes_and_transactions() {
    let (fake, server, booking) = paypal::paid().await;
    fake.refund_by_hand("20.00");
    fake.forbid_disputes(true);
    compare(&server).await;
    assert_eq!(listed(&server).await, [(Refund, 2_000, Open)]);

    fake.forbid_disputes(false);
    fake.set_dispute(
        "50.00",
        json!({"status": "UNDER_REVIEW", "dispute_life_cycle_stage": "CHARGEBACK"}),
    );
    compare(&server).await;
    http!(server, "organiser" GET "/bookings/{booking}" => .chargebacks len 1);
    assert_eq!(fake.account(&booking).await.refunded, 2_000);
}

#[tokio::test]
async fn change_that_keeps_failing_does_not_stop_the_comparison_and_is_retried_by_itself() {
    let order = Order::paid().await;
    let Order { psp, server, id } = &order;
    let other = server.buy(&server.event().await, "bob").await;
    let last = server.buy(&server.event().await, "cy").await;
    for (dispute, intent) in [("dp_0", "pi_0"), ("dp_1", "pi_1"), ("dp_2", "pi_2")] {
        psp.dispute(dispute, intent, PRICE, "lost");
    }

    let unreadable = &server.cluster.faults.unreadable_booking;
    *unreadable.lock().unwrap() = Some(other.id().parse().unwrap());
    compare(server).await;
    for booking in [id.clone(), last.id()] {
        http!(server, "organiser" GET "/bookings/{booking}" => .tickets[0].status == "VOID");
    }

    // The next comparison is not due yet.
    operations::until_idle(&server.app).await;
    *unreadable.lock().unwrap() = None;
    operations::round(&server.app, Duration::from_secs(60)).await;
    http!(server, "organiser" GET "/bookings/{other}" => .tickets[0].status == "VOID");
}

#[tokio::test]
async fn report_has_its_totals_and_says_so_while_the_list_cannot_be_read() {
    let (server, event) = Server::with_event().await;
    server.buy(&event, "alice").await;
    let path = format!("/reports/treasurer?event={event}");
    http!(server, "organiser" GET "{path}" => 200, .unmatchedIncomplete == null);

    server.cluster.faults.lost_sales_down.store(true, std::sync::atomic::Ordering::SeqCst);

    http!(server, "organiser" GET "{path}" => 200, .unmatchedIncomplete == true, .currencies len 1);
    http!(server, "organiser" GET "{path}&format=csv&unmatched=true" => has "Unmatched money,This list is incomplete.");
}

#[tokio::test]
async fn report_lists_the_unmatched_money_of_its_events_beside_the_totals() {
    let order = Order::paid().await;
    let Order { psp, server, id } = &order;
    let event = http!(server, "alice" GET "/bookings/{id}").text_at("/eventId").to_owned();
    let other = server.event().await;
    psp.refund_manually("pi_0", 10_000);
    order.deliver_last_webhook().await;

    let row = json!({"kind": "refund", "resolved": false, "eventId": event, "reference": "re_0",
        "currency": "USD", "amount": -100.0});
    let (path, long_ago) = (format!("/reports/treasurer?event={event}"), "to=2001-01-01");
    http!(server, "organiser" GET "{path}" => .unmatched == [row], .currencies[0].total.total == 160.0);
    http!(server, "organiser" GET "{path}&{long_ago}" => .unmatched len 1);
    http!(server, "organiser" GET "{path}&format=csv" => lacks "Unmatched money");
    http!(server, "organiser" GET "{path}&format=csv&unmatched=true" => has "Unmatched money,re_0,USD,,,,,,,-100.00,,,,");
    http!(server, "organiser" GET "/reports/treasurer?event={other}" => .unmatched == null);

    decide(server, 0, Resolved).await;
    http!(server, "organiser" GET "{path}" => .unmatched[0].resolved == true);
    http!(server, "organiser" GET "{path}&{long_ago}" => .unmatched == null);
}

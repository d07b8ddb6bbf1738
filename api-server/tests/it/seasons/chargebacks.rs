//! Refunds of one date, while the other dates of its payment record parts of a chargeback.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use api_app::money::payment::refunds::pay_owed;
use rowlock_client::CLUSTER;
use rowlock_client::key::request_key;
use rowlock_client::ledger::ChargebackShift;
use rowlock_client::refunds::BookingRefund;
use rowlock_client::types::{Booking, BookingId, ChargebackOrder};
use rowlock_proto::version::ClusterVersion;
use serde_json::json;

use super::renewal_holders::inbox;
use crate::cluster::Cluster;
use crate::harness::{Server, cash};
use crate::psp::Psp;
use crate::support::seasons::Season;

/// Alice's season ticket of three dates at 100.00 each. Her bank has taken back 60.00, which is 20.00 of each.
struct Disputed {
    psp: Psp,
    server: Server,
    dates: Vec<BookingId>,
}

impl Disputed {
    async fn new() -> Self {
        let (psp, server) = Server::with_stripe(false).await;
        let ticket = Season::open(&server).await.buy("alice", &[3]).await;
        let dates =
            ticket.texts("/dates/*/bookingId").iter().map(|id| id.parse().unwrap()).collect();

        let disputed = Self { psp, server, dates };
        disputed.record_chargeback().await;
        disputed
    }

    async fn record_chargeback(&self) {
        http!(self.server, "organiser" POST ("/bookings/{}/chargebacks", self.dates[0])
            {"reference": "case", "amount": 60, "reason": "fraud", "voidTickets": true} => 200);
    }

    async fn reverse(&self) {
        http!(self.server, "organiser" POST ("/bookings/{}/chargebacks/case/reverse", self.dates[0]) => 200);
    }

    async fn refund(&self, date: usize) {
        http!(self.server, "organiser" POST ("/bookings/{}/refund", self.dates[date]) {"reason": "ill"} => 200);
    }

    /// Decides a refund without paying it, as a cancellation does.
    async fn decide_refund(&self, date: usize) -> Booking {
        let (cluster, all) = (&self.server.cluster, BookingRefund::default());
        let decided = cluster.refund_booking(self.dates[date], all, CLUSTER, request_key()).await;
        decided.unwrap().value.booking
    }

    fn refunded(&self) -> u64 {
        self.psp.account(&self.dates[0].to_string()).refunded
    }
}

#[tokio::test]
async fn p6_refund_deducts_the_whole_chargeback_once_and_pays_the_rest() {
    let disputed = Disputed::new().await;
    let Disputed { server, dates, .. } = &disputed;

    http!(server, "organiser" POST ("/bookings/{}/refund", dates[2]) {"reason": "ill"} => 200,
        .refunds[*].amountMinor == [4_000], .refunds[*].status == ["PAID"]);
    assert_eq!(disputed.refunded(), 4_000);

    // The other dates keep their parts, so a repeated report adds nothing.
    disputed.record_chargeback().await;
    http!(server, "organiser" GET ("/bookings/{}", dates[1])
        => .chargebacks[*].amount == [20.0], .tickets[*].status == ["VOID"]);

    disputed.refund(1).await;
    assert_eq!(disputed.refunded(), 14_000);
    http!(server, "organiser" POST ("/bookings/{}/chargebacks", dates[0]) {"reference": "more", "amount": 241, "reason": "fraud"}
        => 422 "chargeback-too-much", .disputable == 240.0);

    disputed.reverse().await;
    assert_eq!(disputed.refunded(), 20_000);
}

#[tokio::test]
async fn p6_interrupted_shift_ends_right_whatever_happens_next() {
    for commands in 0..5 {
        // Alice is due the refunded dates, less the chargeback while it stands.
        for (next, due) in [("nothing", 4_000), ("refund", 14_000), ("reversal", 10_000)] {
            let disputed = Disputed::new().await;
            let (server, owing) = (&disputed.server, disputed.decide_refund(2).await);

            server.cluster.faults.commands_left.store(commands, Ordering::SeqCst);
            assert!(pay_owed(&server.app, &owing).await.is_none());
            server.cluster.faults.commands_left.store(u64::MAX, Ordering::SeqCst);

            disputed.record_chargeback().await;
            match next {
                "refund" => disputed.refund(0).await,
                "reversal" => disputed.reverse().await,
                _ => {}
            }
            assert!(pay_owed(&server.app, &owing).await.is_some());
            assert_eq!(disputed.refunded(), due, "{next} after {commands} commands");
        }
    }
}

#[tokio::test]
async fn chargeback_and_its_reversal_reach_all_dates_or_none_without_a_repeat() {
    for commands in 0.. {
        let (_psp, server) = Server::with_stripe(false).await;
        let ticket = Season::open(&server).await.buy("alice", &[3]).await;
        let dates = ticket.texts("/dates/*/bookingId");

        server.stop_after(commands);
        http!(server, "organiser" POST ("/bookings/{}/chargebacks", dates[1])
            {"reference": "case", "amount": 60, "reason": "fraud", "voidTickets": true});
        let was_interrupted = server.was_interrupted();
        server.recover().await;

        let status = if commands == 0 { "VALID" } else { "VOID" };
        for date in &dates {
            http!(server, "organiser" GET "/bookings/{date}" => .tickets[*].status == [status]);
        }
        if !was_interrupted {
            break;
        }
    }

    for commands in 0.. {
        let disputed = Disputed::new().await;
        let Disputed { server, dates, .. } = &disputed;
        disputed.refund(2).await;

        server.stop_after(commands);
        http!(server, "organiser" POST ("/bookings/{}/chargebacks/case/reverse", dates[0]));
        let was_interrupted = server.was_interrupted();
        server.recover().await;

        // The refunded date had deducted the whole chargeback, which is owed again.
        let (status, due) = if commands == 0 { ("VOID", 4_000) } else { ("VALID", 10_000) };
        for date in &dates[..2] {
            http!(server, "organiser" GET "/bookings/{date}" => .tickets[*].status == [status]);
        }
        assert_eq!(disputed.refunded(), due, "after {commands} commands");
        if !was_interrupted {
            break;
        }
    }
}

#[tokio::test]
async fn chargeback_of_several_dates_and_its_deduction_work_before_the_upgrade_is_finalised() {
    let psp = Psp::start().await.unwrap();
    let cluster = Cluster::at_version(ClusterVersion::MINIMUM);
    let server = Server::over(cluster, Arc::new(psp.client(false)));
    let ticket = Season::open(&server).await.buy("alice", &[3]).await;
    let dates = ticket.texts("/dates/*/bookingId").iter().map(|id| id.parse().unwrap()).collect();
    let disputed = Disputed { psp, server, dates };

    disputed.record_chargeback().await;
    disputed.refund(2).await;
    assert_eq!(disputed.refunded(), 4_000);

    disputed.reverse().await;
    assert_eq!(disputed.refunded(), 10_000);
}

#[tokio::test]
async fn date_that_has_no_room_for_another_chargeback_refuses_it_before_any_date_changes() {
    let disputed = Disputed::new().await;
    let Disputed { server, dates, .. } = &disputed;
    for number in 1..8 {
        let reference = format!("cent-{number}");
        let order = ChargebackOrder { reference, amount: 1, reason: "fee".to_owned(), void: false };
        server.cluster.mark_chargeback(dates[2], order, CLUSTER, request_key()).await.unwrap();
    }

    http!(server, "organiser" POST ("/bookings/{}/chargebacks", dates[0]) {"reference": "rest", "amount": 200, "reason": "fraud"}
        => 409 "chargeback-limit-reached");
    http!(server, "organiser" GET ("/bookings/{}", dates[0]) => .chargebacks len 1);
}

#[tokio::test]
async fn p6_refunds_that_are_paid_at_once_deduct_the_chargeback_once() {
    let disputed = Disputed::new().await;
    let app = &disputed.server.app;
    let (one, other) = (disputed.decide_refund(1).await, disputed.decide_refund(2).await);

    let payers = [&one, &other, &one].map(|owing| Box::pin(pay_owed(app, owing)));
    futures_util::future::join_all(payers).await;

    assert_eq!(disputed.refunded(), 14_000);
}

#[tokio::test]
async fn p6_delayed_shift_after_the_reversal_cuts_nothing() {
    let disputed = Disputed::new().await;
    let Disputed { server, dates, .. } = &disputed;
    let shift = ChargebackShift::new("case", dates[0], dates[2], 2_000);
    let send = |id| server.cluster.shift_chargeback(id, shift.clone(), CLUSTER, request_key());

    send(dates[0]).await.unwrap();
    disputed.reverse().await;
    send(dates[2]).await.unwrap();

    disputed.refund(2).await;
    assert_eq!(disputed.refunded(), 10_000);
}

#[tokio::test]
async fn desk_pays_only_what_the_chargeback_has_left() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let seats = server.seats(&season.events[0]).await;
    let held = http!(server, "organiser" POST ("/seasons/{}/desk-bookings", season.id) {"seatIds": [seats[3]]} => 201);
    http!(server, "organiser" POST "/bookings/{held}/confirm-direct" with cash(300) => 200);
    http!(server, "organiser" POST "/bookings/{held}/chargebacks" {"reference": "case", "amount": 60, "reason": "fraud"} => 200);
    for dates in [None, Some("remaining")] {
        http!(server, "organiser" POST "/bookings/{held}/refund" {"dates": dates, "reason": "ill", "tender": "cash"} => 409 "booking-disputed");
    }

    // The clerk has seen a refund of 80.00.
    let (id, all) = (held.id().parse().unwrap(), BookingRefund::default());
    server.cluster.refund_booking(id, all, CLUSTER, request_key()).await.unwrap();
    let payment = json!({"reference": "till", "tender": "cash"});
    http!(server, "organiser" POST "/bookings/{held}/refunds/0/settle" with payment.clone() => 409 "booking-disputed");

    http!(server, "organiser" POST "/bookings/{held}/refunds/0/settle" with payment => 200, .refunds[*].amountMinor == [4_000]);
}

#[tokio::test]
async fn email_of_a_cancellation_says_that_a_chargeback_has_lowered_or_absorbed_the_refund() {
    // Each of the three dates costs 100.00, and the whole chargeback counts against the first refund.
    for (taken, owed) in [(60, "You get $40.00 back"), (150, "There is nothing left to refund")] {
        let (_psp, server) = Server::with_stripe(false).await;
        let season = Season::open(&server).await;
        let seats = server.seats(&season.events[0]).await;
        let ticket = http!(server, anyone POST ("/seasons/{}/bookings", season.id)
            {"seatIds": [seats[3]], "buyer": {"email": "ann@example.org"}} => 201);
        server.pay_as(&ticket, ticket.token()).await;
        http!(server, "organiser" POST "/bookings/{ticket}/chargebacks"
            {"reference": "case", "amount": taken, "reason": "fraud"} => 200);
        let before = inbox(&server, "ann").await;

        season.cancel(2).await;
        let mut emails = inbox(&server, "ann").await;
        emails.retain(|email| !before.contains(email));
        assert_eq!(emails.len(), 1, "{emails:#?}");
        for text in ["has been cancelled", "Your bank has already returned money", owed] {
            assert!(emails[0].contains(text), "{emails:#?}");
        }
    }
}

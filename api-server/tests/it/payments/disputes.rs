//! A booking's chargebacks follow the money that disputes at Stripe have taken.

use std::sync::atomic::Ordering;

use api_app::money::payment::refunds::pay_owed;
use serde_json::Value;

use super::provider_webhooks::tell;
use crate::harness::Server;
use crate::psp::Psp;
use crate::support::seasons::Season;

/// Alice's purchase, which the intent `pi_0` has paid.
struct Paid {
    psp: Psp,
    server: Server,
    bookings: Vec<String>,
}

impl Paid {
    /// Two tickets at 80.00.
    async fn order() -> Self {
        let (psp, server) = Server::with_stripe(false).await;
        let bookings = vec![server.buy(&server.event().await, "alice").await.id()];
        Self { psp, server, bookings }
    }

    /// Three dates at 100.00.
    async fn season() -> Self {
        let (psp, server) = Server::with_stripe(false).await;
        let ticket = Season::open(&server).await.buy("alice", &[3]).await;
        Self { psp, server, bookings: ticket.texts("/dates/*/bookingId") }
    }

    /// Changes a dispute at Stripe, and returns its webhook.
    fn change(&self, id: &str, moved: &[i64]) -> Value {
        self.psp.dispute_moving(id, "pi_0", moved[0].unsigned_abs(), "lost", moved);
        self.psp.events().pop().unwrap()
    }

    async fn report(&self, id: &str, moved: &[i64]) {
        check!(tell(&self.server, &self.change(id, moved)).await => 200);
    }

    async fn refund_all(&self) {
        for booking in &self.bookings {
            http!(self.server, "organiser" POST "/bookings/{booking}/refund" {"reason": "ill"} => 200);
        }
    }

    async fn pay_what_is_owed(&self) {
        for booking in &self.bookings {
            let booking = self.server.cluster.booking_now(booking.parse().unwrap()).await;
            pay_owed(&self.server.app, &booking).await;
        }
    }

    fn refunded(&self) -> u64 {
        self.psp.account(&self.bookings[0]).refunded
    }

    async fn charged_back(&self) -> u64 {
        let mut sum = 0;
        for booking in &self.bookings {
            let booking = self.server.cluster.booking_now(booking.parse().unwrap()).await;
            let all = booking.extras.money.iter().flat_map(|money| &money.chargebacks);
            sum += all.filter(|it| it.reversed_ms.is_none()).map(|it| it.order.amount).sum::<u64>();
        }
        sum
    }

    async fn expect(&self, charged_back: u64, status: &str) {
        assert_eq!(self.charged_back().await, charged_back);
        for booking in &self.bookings {
            http!(self.server, "organiser" GET "/bookings/{booking}" => .tickets[0].status == status);
        }
    }
}

#[tokio::test]
async fn prevented_dispute_is_a_chargeback_only_if_it_took_money() {
    for (moved, taken, status) in [(&[][..], 0, "VALID"), (&[-16_000][..], 16_000, "VOID")] {
        let paid = Paid::order().await;
        paid.psp.dispute_moving("dp_1", "pi_0", 16_000, "prevented", moved);

        check!(tell(&paid.server, &paid.psp.events().pop().unwrap()).await => 200);

        paid.expect(taken, status).await;
    }
}

#[tokio::test]
async fn record_and_tickets_follow_a_dispute_that_rises_and_falls() {
    for (paid, price) in [(Paid::order().await, 16_000_i64), (Paid::season().await, 30_000)] {
        let mut webhooks = Vec::new();
        for (moved, taken, status) in [
            (vec![-3_000], 3_000, "VALID"),
            (vec![-price], price, "VOID"),
            (vec![-price, price - 1_500], 1_500, "VALID"),
            (vec![-price, price], 0, "VALID"),
            (vec![-price, price, -price], price, "VOID"),
        ] {
            // All earlier webhooks come again, the oldest last.
            webhooks.push(paid.change("dp_1", &moved));
            for webhook in webhooks.iter().rev() {
                check!(tell(&paid.server, webhook).await => 200);
                paid.expect(taken.unsigned_abs(), status).await;
            }
        }
    }
}

#[tokio::test]
async fn partial_disputes_void_the_tickets_while_they_add_up_to_the_price() {
    let paid = Paid::order().await;

    paid.report("dp_1", &[-10_000]).await;
    paid.expect(10_000, "VALID").await;

    paid.report("dp_2", &[-6_000]).await;
    paid.expect(16_000, "VOID").await;

    paid.report("dp_1", &[-10_000, 10_000]).await;
    paid.expect(6_000, "VALID").await;
}

#[tokio::test]
async fn dispute_that_replaces_another_is_recorded_even_if_its_webhook_comes_first() {
    let paid = Paid::order().await;
    paid.report("dp_1", &[-16_000]).await;
    let end_of_first = paid.change("dp_1", &[-16_000, 16_000]);

    paid.report("dp_2", &[-16_000]).await;
    check!(tell(&paid.server, &end_of_first).await => 200);

    paid.expect(16_000, "VOID").await;
}

#[tokio::test]
async fn dispute_of_a_partly_refunded_charge_voids_the_rest_even_if_it_is_partly_won() {
    let paid = Paid::order().await;
    http!(paid.server, "organiser" POST ("/bookings/{}/refund", paid.bookings[0]) {"places": [0], "reason": "ill"} => 200);

    for (moved, taken) in
        [(&[-16_000][..], 16_000), (&[-16_000], 16_000), (&[-16_000, 8_000], 8_000)]
    {
        paid.report("dp_1", moved).await;
        paid.expect(taken, "VOID").await;
    }
}

#[tokio::test]
async fn p6_dispute_of_a_refunded_charge_is_in_the_reports_and_pays_a_refund_that_fails() {
    for (paid, price) in [(Paid::order().await, 16_000_i64), (Paid::season().await, 30_000)] {
        let Paid { psp, server, bookings } = &paid;
        paid.refund_all().await;

        paid.report("dp_1", &[-price]).await;
        let mut reported = 0;
        for booking in bookings {
            let event = server.cluster.booking_now(booking.parse().unwrap()).await.event;
            reported += server.cluster.event_money(event).await.unwrap().value.charged_back;
        }
        assert_eq!(reported, price.unsigned_abs());

        check!(tell(server, &psp.fail_refund("re_0")).await => 200);
        http!(server, "organiser" GET ("/bookings/{}", bookings[0]) => lacks "OWED");
        assert_eq!(psp.refund_count(), bookings.len());

        // Once the dispute is won, the buyer is due the failed refund after all.
        paid.report("dp_1", &[-price, price]).await;
        assert_eq!(paid.refunded(), price.unsigned_abs());
    }
}

#[tokio::test]
async fn dispute_reaches_all_dates_or_none_without_another_webhook() {
    for (moved, taken) in [(&[-30_000][..], 30_000), (&[-12_000, 3_000], 9_000)] {
        for commands in 0.. {
            let paid = Paid::season().await;
            paid.report("dp_1", &[-12_000]).await;
            let webhook = paid.change("dp_1", moved);

            paid.server.stop_after(commands);
            tell(&paid.server, &webhook).await;
            let was_interrupted = paid.server.was_interrupted();
            paid.server.recover().await;

            let expected = if commands == 0 { 12_000 } else { taken };
            assert_eq!(paid.charged_back().await, expected, "after {commands} commands");
            if !was_interrupted {
                break;
            }
        }
    }
}

#[tokio::test]
async fn simultaneous_webhooks_record_a_dispute_once() {
    let paid = Paid::season().await;
    for (moved, taken) in [(&[-9_000][..], 9_000), (&[-9_000, 6_000], 3_000)] {
        let webhook = paid.change("dp_1", moved);

        let deliveries = [(); 3].map(|()| Box::pin(tell(&paid.server, &webhook)));
        futures_util::future::join_all(deliveries).await;

        paid.expect(taken, "VALID").await;
    }
}

#[tokio::test]
async fn p6_buyer_gets_the_price_once_if_the_record_of_a_lower_amount_is_interrupted() {
    for commands in 0..8 {
        for (paid, price) in [(Paid::order().await, 16_000_i64), (Paid::season().await, 30_000)] {
            paid.report("dp_1", &[-12_000]).await;
            paid.refund_all().await;
            let webhook = paid.change("dp_1", &[-12_000, 3_000]);
            let due = price.unsigned_abs() - 9_000;

            let commands_left = &paid.server.cluster.faults.commands_left;
            commands_left.store(commands, Ordering::SeqCst);
            tell(&paid.server, &webhook).await;
            commands_left.store(u64::MAX, Ordering::SeqCst);

            // The reconciler comes before the provider's next try.
            paid.pay_what_is_owed().await;
            assert!(paid.refunded() <= due, "{} after {commands} commands", paid.refunded());

            check!(tell(&paid.server, &webhook).await => 200);
            paid.pay_what_is_owed().await;
            let outcome = (paid.charged_back().await, paid.refunded());
            assert_eq!(outcome, (9_000, due), "{price} after {commands} commands");
        }
    }
}

#[tokio::test]
async fn interrupted_record_reaches_all_dates_when_its_webhook_is_repeated() {
    for commands in 0..3 {
        let paid = Paid::season().await;
        let webhook = paid.change("dp_1", &[-30_000]);

        let commands_left = &paid.server.cluster.faults.commands_left;
        commands_left.store(commands, Ordering::SeqCst);
        check!(tell(&paid.server, &webhook).await => 503);
        commands_left.store(u64::MAX, Ordering::SeqCst);

        check!(tell(&paid.server, &webhook).await => 200);
        paid.expect(30_000, "VOID").await;
    }
}

#[tokio::test]
async fn abandoned_record_does_not_bring_back_a_dispute_that_was_won_meanwhile() {
    for (commands, has_webhook) in [(1, false), (1, true), (2, true), (3, true)] {
        let paid = Paid::season().await;
        let lost = paid.change("dp_1", &[-30_000]);
        paid.server.stop_after(commands);
        check!(tell(&paid.server, &lost).await => 503);

        let won = paid.change("dp_1", &[-30_000, 30_000]);
        paid.server.stop_after(u64::MAX);
        if has_webhook {
            check!(tell(&paid.server, &won).await => 200);
        }
        paid.server.recover().await;

        paid.expect(0, "VALID").await;
    }
}

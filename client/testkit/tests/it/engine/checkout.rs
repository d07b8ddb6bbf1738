//! Return pages, webhooks, a change of mind, and refunds that are pending or fail.

use rowlock_client::checkout::{Call, CallResult, Checkout, Goal, LateCharges, Next, Progress};
use rowlock_client::dependencies::futures_util::future::join_all;
use rowlock_client::restores::LostSaleState::{self, Open, Refunded};
use rowlock_client::restores::MoneyKind;

use super::checkout_provider::Hosted;
use super::payments::told;
use super::*;

const TOTAL: u64 = 2 * PRICE;

/// A customer who was sent to the bank to pay `p1`.
struct Buyer {
    shop: Shop,
    order: Order,
    bank: Hosted,
}

impl Buyer {
    async fn at_the_bank() -> Self {
        let (shop, order) = Shop::with_hold().await;
        let bank = Hosted::default();
        assert_eq!(told(order.pay(&bank).await), "action");
        Self { shop, order, bank }
    }

    /// Like [`Self::at_the_bank`], with one more seat on another date, which it returns.
    async fn with_two_dates() -> (Self, Order) {
        let (shop, order) = Shop::with_hold().await;
        let event = shop.engine.create_event(shop.hall, Key::of("other"), hamlet(&shop.cluster));
        let other = event.await.unwrap().hold(alice(), Key::of("second")).best(1).await.unwrap();

        let bank = Hosted::default();
        assert_eq!(told(order.pay_with(std::slice::from_ref(&other), &bank).await), "action");
        (Self { shop, order, bank }, other)
    }

    async fn with_tickets() -> Self {
        let buyer = Self::at_the_bank().await;
        assert_eq!(buyer.completes("p1").await, "sold");
        buyer
    }

    async fn after_a_decline() -> Self {
        let buyer = Self::at_the_bank().await;
        buyer.bank.set("p1", Status::Declined("no_funds".to_owned()));
        assert_eq!(buyer.resume("p1").await, "declined");
        buyer
    }

    async fn resume(&self, payment: &str) -> &'static str {
        told(self.shop.engine.resume(self.order.id, payment, &self.bank).await)
    }

    async fn completes(&self, payment: &str) -> &'static str {
        self.bank.set(payment, Status::Charged);
        self.resume(payment).await
    }

    async fn abandon(&self) -> &'static str {
        told(self.order.abandon(&self.bank).await)
    }

    async fn pay(&self) -> &'static str {
        told(self.order.pay(&self.bank).await)
    }

    async fn now(&self) -> Order {
        self.shop.engine.order(alice(), self.order.id).await.unwrap()
    }

    async fn recover(&self) -> Recovered {
        self.shop.engine.recover(&self.bank).await.unwrap()
    }

    async fn owed(&self) -> Vec<RefundState> {
        self.now().await.owed.iter().map(|refund| refund.state).collect()
    }

    async fn unmatched(&self) -> Vec<(LostSaleState, u64)> {
        let listed = self.shop.engine.client().lost_sales(0).await.unwrap();
        listed.iter().map(|entry| (entry.state, entry.amount)).collect()
    }

    fn refunds(&self) -> usize {
        self.bank.books().payments.iter().map(|payment| payment.refunds.len()).sum()
    }
}

#[tokio::test]
async fn return_after_the_webhook_has_ended_the_attempt_gives_the_reason_and_begins_nothing() {
    let buyer = Buyer::after_a_decline().await;

    assert_eq!((buyer.resume("p1").await, buyer.abandon().await), ("declined", "declined"));
    let attempt = buyer.now().await.attempt.unwrap();
    assert_eq!((attempt.number, attempt.decline_reason.as_deref()), (1, Some("no_funds")));
    assert_eq!(buyer.bank.kept(), [0]);
}

#[tokio::test]
async fn resume_of_an_undecided_payment_changes_nothing() {
    let buyer = Buyer::at_the_bank().await;
    assert_eq!(buyer.resume("p1").await, "action");

    for status in [Status::Created, Status::Processing] {
        buyer.bank.set("p1", status);
        assert_eq!((buyer.resume("p1").await, buyer.now().await.state), ("open", State::Paying));
    }
}

#[tokio::test]
async fn p6_charge_after_a_decline_buys_the_order_if_it_still_can() {
    for is_released in [false, true] {
        let buyer = Buyer::after_a_decline().await;
        if is_released {
            buyer.order.release().await.unwrap();
        }
        assert_eq!((buyer.completes("p1").await, buyer.pay().await), ("sold", "sold"));
        assert_eq!(buyer.bank.kept(), [TOTAL]);
    }
}

#[tokio::test]
async fn p6_charge_for_seats_that_are_gone_is_refunded_once() {
    let buyer = Buyer::after_a_decline().await;
    buyer.order.release().await.unwrap();
    buyer.shop.pair("rival").await.unwrap();

    assert_eq!(buyer.completes("p1").await, "refunded");
    buyer.bank.books().refund_keys.clear();
    assert_eq!((buyer.resume("p1").await, buyer.refunds()), ("refunded", 1));
    assert_eq!(buyer.bank.kept(), [0]);
}

#[tokio::test]
async fn p6_charge_of_an_earlier_attempt_is_refunded_once_and_the_later_one_sells() {
    for [first, second] in [["p1", "p2"], ["p2", "p1"]] {
        let buyer = Buyer::after_a_decline().await;
        assert_eq!(buyer.pay().await, "action");

        let early = if first == "p1" { "refunded" } else { "sold" };
        assert_eq!((buyer.completes(first).await, buyer.completes(second).await), (early, "sold"));

        buyer.bank.books().refund_keys.clear();
        assert_eq!((buyer.resume("p1").await, buyer.resume("p2").await), ("sold", "sold"));
        assert_eq!((buyer.bank.kept(), buyer.refunds()), (vec![0, TOTAL], 1));
    }
}

#[tokio::test]
async fn p6_late_authorisation_is_cancelled() {
    let buyer = Buyer::after_a_decline().await;
    buyer.bank.set("p1", Status::Authorized);
    assert_eq!((buyer.resume("p1").await, buyer.bank.kept()), ("declined", vec![0]));
}

#[tokio::test]
async fn p6_late_charge_for_another_total_or_with_a_refund_never_buys_the_order() {
    let smaller = Buyer::after_a_decline().await;
    let client = smaller.shop.engine.client();
    client.release_places(smaller.order.id, &[0], CLUSTER, request_key()).await.unwrap();

    let refunded = Buyer::after_a_decline().await;
    refunded.bank.refund_in_dashboard("p1", 1_000, RefundStatus::Paid);

    for buyer in [smaller, refunded] {
        assert_eq!(buyer.completes("p1").await, "refunded");
        assert_eq!((buyer.now().await.state, buyer.bank.kept()), (State::Held, vec![0]));
    }
}

#[tokio::test]
async fn p11_late_charge_for_two_dates_is_refunded_whole() {
    let (buyer, _) = Buyer::with_two_dates().await;
    assert_eq!(buyer.abandon().await, "declined");

    assert_eq!(buyer.completes("p1").await, "refunded");
    assert_eq!((buyer.now().await.state, buyer.bank.kept()), (State::Held, vec![0]));
}

#[tokio::test]
async fn p6_late_charge_whose_refund_fails_is_unfinished_until_it_is_paid() {
    let buyer = Buyer::after_a_decline().await;
    assert_eq!(buyer.pay().await, "action");

    for method in ["describe", "refund"] {
        buyer.bank.books().down = Some(method);
        assert_eq!(buyer.completes("p1").await, "unfinished");
    }
    buyer.bank.books().down = None;
    assert_eq!(buyer.resume("p1").await, "refunded");

    buyer.bank.set_refund("p1", 0, RefundStatus::Failed);
    assert_eq!((buyer.resume("p1").await, buyer.bank.kept()), ("refunded", vec![0, 0]));

    buyer.bank.set_refund("p1", 1, RefundStatus::Failed);
    buyer.bank.books().new_refunds = Some(RefundStatus::Failed);
    assert_eq!((buyer.resume("p1").await, buyer.refunds()), ("unfinished", 3));
}

#[tokio::test]
async fn payment_that_is_unknown_or_another_orders_changes_nothing() {
    let buyer = Buyer::at_the_bank().await;
    let other = buyer.shop.request("other").seat("Stalls", "B", "1").seat("Stalls", "B", "2");
    let other = other.await.unwrap();
    assert_eq!(told(other.pay(&buyer.bank).await), "action");
    buyer.bank.set("p2", Status::Charged);

    for id in ["p2", "p3", "", &"p".repeat(256)] {
        assert_eq!(buyer.resume(id).await, "payment-not-found", "{id}");
    }
    assert_eq!((buyer.now().await.state, buyer.bank.kept()), (State::Paying, vec![0, TOTAL]));
}

#[tokio::test]
async fn p6_another_spelling_of_the_payment_that_sold_is_not_refunded() {
    let buyer = Buyer::with_tickets().await;
    assert_eq!((buyer.resume("p1 ").await, buyer.bank.kept()), ("payment-not-found", vec![TOTAL]));
}

#[tokio::test]
async fn p6_charge_of_another_sum_or_currency_is_refunded_whoever_finds_it() {
    for (amount, currency) in [(TOTAL - 1, "EUR"), (TOTAL, "HUF")] {
        for finder in ["resume", "pay", "abandon", "recover"] {
            let buyer = Buyer::at_the_bank().await;
            buyer.bank.books().payments[0].amount = amount;
            buyer.bank.books().payments[0].currency = currency.to_owned();
            buyer.bank.set("p1", Status::Charged);

            match finder {
                "resume" => assert_eq!(buyer.resume("p1").await, "refunded"),
                "pay" => assert_eq!(buyer.pay().await, "refunded"),
                "abandon" => assert_eq!(buyer.abandon().await, "refunded"),
                _ => assert_eq!(buyer.recover().await.refunded, [buyer.order.id]),
            }
            assert_eq!((buyer.now().await.state, buyer.bank.kept()), (State::Held, vec![0]));
        }
    }
}

#[tokio::test]
async fn return_from_an_earlier_payment_is_open_while_a_later_one_is() {
    let buyer = Buyer::after_a_decline().await;
    assert_eq!((buyer.pay().await, buyer.resume("p1").await), ("action", "open"));
}

#[tokio::test]
async fn resume_needs_describe_payment() {
    let (shop, order) = Shop::with_hold().await;
    let resumed = shop.engine.resume(order.id, "0", &Bank::new(Status::Charged)).await;
    assert_eq!(told(resumed), "invalid");
}

#[tokio::test]
async fn abandoned_payment_makes_way_for_another_card_or_a_release() {
    let buyer = Buyer::at_the_bank().await;
    assert_eq!((buyer.abandon().await, buyer.pay().await), ("declined", "action"));
    assert_eq!(buyer.bank.books().payments[0].status, Status::Canceled);

    assert_eq!(buyer.abandon().await, "declined");
    assert_eq!(buyer.order.release().await.unwrap().state, State::Released);
}

#[tokio::test]
async fn p6_abandon_keeps_the_seats_of_a_payment_that_is_or_may_be_charged() {
    let buyer = Buyer::at_the_bank().await;
    buyer.bank.books().down = Some("cancel");
    assert_eq!(buyer.abandon().await, "open");

    buyer.bank.books().down = None;
    buyer.bank.set("p1", Status::Processing);
    assert_eq!(buyer.abandon().await, "open");

    buyer.bank.set("p1", Status::Charged);
    assert_eq!((buyer.abandon().await, buyer.abandon().await), ("sold", "sold"));
}

#[tokio::test]
async fn p6_abandoned_payment_that_cannot_be_cancelled_is_refunded_if_both_are_paid() {
    let buyer = Buyer::at_the_bank().await;
    buyer.bank.books().cannot_cancel = true;
    assert_eq!((buyer.abandon().await, buyer.pay().await), ("declined", "action"));

    assert_eq!((buyer.completes("p2").await, buyer.completes("p1").await), ("sold", "sold"));
    assert_eq!(buyer.bank.kept(), [0, TOTAL]);
}

#[tokio::test]
async fn abandon_closes_an_attempt_without_a_payment_and_refuses_a_second_date() {
    let (_shop, order) = Shop::with_hold().await;
    let bank = Bank::new(Status::Charged);
    let slow = bank.run_until("after create", order.pay(&bank)).await;
    assert_eq!(told(order.abandon(&bank).await), "declined");
    assert_eq!((told(slow.await), bank.balance()), ("declined", 0));

    let (buyer, other) = Buyer::with_two_dates().await;
    assert_eq!(told(other.abandon(&buyer.bank).await), "payment-in-progress");
}

#[tokio::test(start_paused = true)]
async fn provider_that_never_creates_a_payment_declines_it() {
    let (_shop, order) = Shop::with_hold().await;
    let bank = Hosted::default();
    bank.books().down = Some("create");

    let Ok(Paid::Declined(held)) = order.pay(&bank).await else { panic!("not declined") };
    assert_eq!(held.attempt.unwrap().decline_reason.as_deref(), Some("provider_down"));
}

#[tokio::test]
async fn customer_is_not_sent_to_the_bank_once_any_date_is_cancelled() {
    let (buyer, other) = Buyer::with_two_dates().await;
    buyer.shop.engine.client().cancel_event(other.event, CLUSTER, request_key()).await.unwrap();

    assert_eq!(buyer.resume("p1").await, "declined");
    let attempt = buyer.now().await.attempt.unwrap();
    assert_eq!(attempt.decline_reason.as_deref(), Some("event_cancelled"));
}

#[tokio::test]
async fn recover_returns_the_orders_of_all_dates() {
    let (buyer, other) = Buyer::with_two_dates().await;
    buyer.bank.set("p1", Status::Charged);

    let recovered = buyer.recover().await;
    let mut sold: Vec<_> = recovered.orders.iter().map(|it| (it.seats.len(), it.id)).collect();
    sold.sort_unstable();
    assert_eq!((sold, recovered.sold.len()), (vec![(1, other.id), (2, buyer.order.id)], 2));
}

#[tokio::test]
async fn p6_pending_refund_stays_owed_and_is_not_requested_again() {
    for by_webhook in [false, true] {
        let buyer = Buyer::with_tickets().await;
        buyer.bank.books().new_refunds = Some(RefundStatus::Pending);
        buyer.order.refund(&buyer.bank).await.unwrap();

        buyer.bank.books().refund_keys.clear();
        assert_eq!(buyer.recover().await.open, [buyer.order.id]);
        assert_eq!(buyer.resume("p1").await, "refunded");
        assert_eq!((buyer.owed().await, buyer.refunds()), (vec![RefundState::Pending], 1));

        buyer.bank.set_refund("p1", 0, RefundStatus::Paid);
        if by_webhook {
            assert_eq!(buyer.resume("p1").await, "refunded");
        } else {
            assert_eq!(buyer.recover().await.refunded, [buyer.order.id]);
        }
        assert_eq!((buyer.owed().await, buyer.bank.kept()), (vec![], vec![0]));
    }
}

#[tokio::test]
async fn p6_refund_that_fails_after_it_was_paid_is_paid_again() {
    let buyer = Buyer::with_tickets().await;
    let seat = &buyer.order.seats[..1];
    buyer.order.refund_seats(&buyer.bank, Key::of("one"), seat).await.unwrap();
    buyer.bank.set_refund("p1", 0, RefundStatus::Failed);

    // The webhook only records the debt, since the provider refuses the new refund.
    buyer.bank.books().down = Some("refund");
    assert_eq!((buyer.resume("p1").await, buyer.owed().await), ("sold", vec![RefundState::Owed]));

    buyer.bank.books().down = None;
    assert_eq!(buyer.recover().await.refunded, [buyer.order.id]);
    assert_eq!((buyer.resume("p1").await, buyer.bank.kept()), ("sold", vec![PRICE]));
}

#[tokio::test]
async fn p6_failed_refund_of_a_second_date_or_a_late_charge_is_paid_again() {
    let (two_dates, other) = Buyer::with_two_dates().await;
    assert_eq!(two_dates.completes("p1").await, "sold");
    other.refund(&two_dates.bank).await.unwrap();

    let late = Buyer::after_a_decline().await;
    late.order.release().await.unwrap();
    late.shop.pair("rival").await.unwrap();
    assert_eq!(late.completes("p1").await, "refunded");

    for (buyer, kept) in [(two_dates, TOTAL), (late, 0)] {
        buyer.bank.set_refund("p1", 0, RefundStatus::Failed);
        buyer.resume("p1").await;
        assert_eq!((buyer.bank.kept(), buyer.refunds()), (vec![kept], 2));
    }
}

#[tokio::test]
async fn refund_that_has_failed_three_times_is_left_to_the_staff() {
    let buyer = Buyer::with_tickets().await;
    buyer.bank.books().new_refunds = Some(RefundStatus::Failed);
    buyer.order.refund(&buyer.bank).await.unwrap();

    for _ in 0..4 {
        assert_eq!(buyer.recover().await.open, [buyer.order.id]);
    }
    assert_eq!((buyer.owed().await, buyer.refunds()), (vec![RefundState::Failed], 3));
}

#[tokio::test]
async fn p6_open_payment_that_was_refunded_in_the_dashboard_buys_nothing() {
    for amount in [1_000, TOTAL] {
        let buyer = Buyer::at_the_bank().await;
        buyer.bank.set("p1", Status::Charged);
        buyer.bank.refund_in_dashboard("p1", amount, RefundStatus::Paid);

        assert_eq!(buyer.recover().await.refunded, [buyer.order.id]);
        assert_eq!(buyer.resume("p1").await, "refunded");
        assert_eq!((buyer.now().await.state, buyer.bank.kept()), (State::Held, vec![0]));
    }
}

#[tokio::test]
async fn p6_refund_from_the_dashboard_is_deducted_once() {
    for by_hand in [500, PRICE, PRICE + 500] {
        let buyer = Buyer::with_tickets().await;
        buyer.bank.refund_in_dashboard("p1", by_hand, RefundStatus::Paid);

        let seat = &buyer.order.seats[..1];
        let rest = buyer.order.refund_seats(&buyer.bank, Key::of("one"), seat).await.unwrap();
        assert_eq!((rest.owed, buyer.bank.kept()), (vec![], vec![TOTAL - by_hand.max(PRICE)]));

        let none = buyer.order.refund(&buyer.bank).await.unwrap();
        assert_eq!((none.owed, buyer.bank.kept()), (vec![], vec![0]));
    }
}

#[tokio::test]
async fn p6_dates_of_one_payment_share_a_refund_from_the_dashboard_once_it_is_paid() {
    let (buyer, other) = Buyer::with_two_dates().await;
    assert_eq!(buyer.completes("p1").await, "sold");
    buyer.bank.refund_in_dashboard("p1", 500, RefundStatus::Pending);
    assert_eq!((other.refund(&buyer.bank).await.unwrap().owed.len(), buyer.refunds()), (1, 1));

    buyer.bank.set_refund("p1", 0, RefundStatus::Paid);
    assert_eq!((buyer.recover().await.refunded, buyer.bank.kept()), (vec![other.id], vec![TOTAL]));
    buyer.order.refund(&buyer.bank).await.unwrap();
    assert_eq!(buyer.bank.kept(), [0]);
}

#[tokio::test]
async fn p6_recover_finishes_the_refund_of_a_late_charge_without_a_webhook() {
    let buyer = Buyer::after_a_decline().await;
    assert_eq!((buyer.pay().await, buyer.completes("p2").await), ("action", "sold"));
    buyer.bank.books().new_refunds = Some(RefundStatus::Pending);
    assert_eq!(buyer.completes("p1").await, "sold");
    assert_eq!(buyer.recover().await.open, [buyer.order.id]);

    buyer.bank.set_refund("p1", 0, RefundStatus::Failed);
    buyer.bank.books().new_refunds = None;
    assert_eq!(buyer.recover().await.refunded, [buyer.order.id]);
    assert_eq!((buyer.recover().await, buyer.bank.kept()), (Recovered::default(), vec![0, TOTAL]));
}

#[tokio::test]
async fn late_charge_has_one_entry_of_unmatched_money_that_follows_its_refund() {
    let buyer = Buyer::after_a_decline().await;
    assert_eq!((buyer.pay().await, buyer.completes("p2").await), ("action", "sold"));
    buyer.bank.books().down = Some("refund");
    assert_eq!(buyer.completes("p1").await, "unfinished");
    assert_eq!(buyer.resume(" p1").await, "unfinished");
    assert_eq!(buyer.unmatched().await, [(Open, TOTAL)]);

    buyer.bank.books().down = None;
    buyer.recover().await;
    assert_eq!(buyer.unmatched().await, [(Refunded, TOTAL)]);

    buyer.bank.set_refund("p1", 0, RefundStatus::Failed);
    buyer.bank.refund_in_dashboard("p1", 500, RefundStatus::Paid);
    buyer.bank.books().down = Some("refund");
    buyer.resume("p1").await;
    assert_eq!(buyer.unmatched().await, [(Open, TOTAL - 500)]);
}

#[tokio::test]
async fn p6_recover_refunds_more_late_charges_than_one_page_holds() {
    const CHARGES: usize = 130;

    // The order has ended, so each of these payments is late.
    let buyer = Buyer::after_a_decline().await;
    buyer.order.release().await.unwrap();
    let ids = Vec::from_iter((2..2 + CHARGES).map(|attempt| {
        let (id, key) = (format!("p{attempt}"), format!("{}:{attempt}", buyer.order.id));
        let charged = PaymentDetails::new(&id, key, TOTAL, "eur", Status::Charged);
        buyer.bank.books().payments.push(charged);
        id
    }));

    buyer.bank.books().down = Some("refund");
    for webhooks in ids.chunks(10) {
        let outcomes = join_all(webhooks.iter().map(|id| buyer.resume(id))).await;
        assert_eq!(outcomes, ["unfinished"; 10]);
    }
    // The order never had these attempts, so a shop could make up any number of them.
    assert_eq!(buyer.unmatched().await, [(Open, TOTAL)]);

    buyer.bank.books().down = None;
    assert_eq!(buyer.recover().await.refunded, [buyer.order.id]);
    assert_eq!(buyer.bank.kept(), [0; CHARGES + 1]);
    assert_eq!(buyer.unmatched().await, [(Refunded, TOTAL)]);
    assert_eq!(buyer.recover().await, Recovered::default());
}

#[tokio::test]
async fn late_charge_is_refunded_if_its_reference_has_passed_to_another_order() {
    for (is_reused, outcome, kept) in [(false, "sold", TOTAL), (true, "refunded", 0)] {
        let (shop, bank) = (Shop::open().await, Hosted::default());
        let order = shop.pair("first").reference("order-88").await.unwrap();
        let buyer = Buyer { shop, order, bank };
        assert_eq!((buyer.pay().await, buyer.abandon().await), ("action", "declined"));
        buyer.order.release().await.unwrap();

        if is_reused {
            let next = buyer.shop.request("next").seat("Stalls", "B", "1");
            next.reference("order-88").await.unwrap();
        }
        assert_eq!((buyer.completes("p1").await, buyer.bank.kept()), (outcome, vec![kept]));
    }
}

#[tokio::test]
async fn recover_frees_the_seats_of_an_overdue_payment_that_cannot_be_cancelled() {
    let buyer = Buyer::at_the_bank().await;
    buyer.bank.books().cannot_cancel = true;
    buyer.shop.cluster.advance(2 * PAST_HOLD).await;

    assert_eq!(buyer.recover().await.failed, [buyer.order.id]);
    assert_eq!(buyer.now().await.state, State::Expired);
}

#[tokio::test]
async fn p6_dashboard_refund_that_staff_have_named_for_one_seat_still_covers_the_other() {
    let buyer = Buyer::with_tickets().await;
    buyer.bank.refund_in_dashboard("p1", PRICE + 500, RefundStatus::Paid);
    buyer.bank.books().down = Some("describe");
    let seat = &buyer.order.seats[..1];
    buyer.order.refund_seats(&buyer.bank, Key::of("one"), seat).await.unwrap();

    let by_staff = Step::Settle { refund: 0, reference: format!("manual-{}", PRICE + 500) };
    buyer.order.step("hosted", by_staff).await.unwrap();
    buyer.bank.books().down = None;
    buyer.order.refund(&buyer.bank).await.unwrap();
    assert_eq!(buyer.bank.kept(), [0]);
}

#[tokio::test]
async fn refund_that_was_left_to_the_staff_is_settled_by_theirs_in_the_dashboard() {
    let buyer = Buyer::with_tickets().await;
    buyer.bank.books().new_refunds = Some(RefundStatus::Failed);
    for _ in 0..3 {
        buyer.order.refund(&buyer.bank).await.unwrap();
    }
    assert_eq!(buyer.owed().await, [RefundState::Failed]);

    buyer.bank.refund_in_dashboard("p1", TOTAL, RefundStatus::Paid);
    assert_eq!(
        (buyer.recover().await.refunded, buyer.owed().await),
        (vec![buyer.order.id], vec![])
    );
}

#[tokio::test]
async fn abandoned_approval_that_cannot_be_cancelled_is_never_captured() {
    let buyer = Buyer::at_the_bank().await;
    buyer.bank.books().cannot_cancel = true;
    buyer.bank.set("p1", Status::Authorized);

    assert_eq!((buyer.abandon().await, buyer.resume("p1").await), ("declined", "declined"));
    assert_eq!(
        (buyer.recover().await, buyer.now().await.state),
        (Recovered::default(), State::Held)
    );
}

#[tokio::test]
async fn p11_authorisation_for_two_dates_is_cancelled_if_the_second_is() {
    let (buyer, other) = Buyer::with_two_dates().await;
    buyer.shop.engine.client().cancel_event(other.event, CLUSTER, request_key()).await.unwrap();
    buyer.bank.set("p1", Status::Authorized);

    assert_eq!((buyer.resume("p1").await, buyer.bank.kept()), ("declined", vec![0]));
}

#[tokio::test]
async fn payment_from_before_the_adapter_stored_keys_is_sold_and_refunded() {
    let buyer = Buyer::at_the_bank().await;
    buyer.bank.books().payments[0].key.clear();
    assert_eq!(buyer.completes("p1").await, "payment-not-found");

    assert_eq!(buyer.recover().await.sold, [buyer.order.id]);
    let refunded = buyer.order.refund(&buyer.bank).await.unwrap();
    assert_eq!((refunded.owed, buyer.bank.kept()), (vec![], vec![0]));
}

#[tokio::test]
async fn p6_refund_that_staff_have_settled_by_another_name_uses_up_no_dashboard_refund() {
    let buyer = Buyer::with_tickets().await;
    buyer.bank.books().new_refunds = Some(RefundStatus::Pending);
    let seat = &buyer.order.seats[..1];
    buyer.order.refund_seats(&buyer.bank, Key::of("one"), seat).await.unwrap();
    let by_staff = Step::Settle { refund: 0, reference: "receipt 7".to_owned() };
    buyer.order.step("hosted", by_staff).await.unwrap();

    buyer.bank.refund_in_dashboard("p1", PRICE, RefundStatus::Paid);
    let none = buyer.order.refund(&buyer.bank).await.unwrap();
    assert_eq!((none.owed, buyer.refunds()), (vec![], 2));
}

#[tokio::test]
async fn p6_dashboard_refund_that_fails_after_it_was_deducted_is_listed_once() {
    // The order's own refund is reduced by the first amount, and replaced by the second.
    for by_hand in [500, TOTAL] {
        let buyer = Buyer::with_tickets().await;
        buyer.bank.refund_in_dashboard("p1", by_hand, RefundStatus::Paid);
        buyer.order.refund(&buyer.bank).await.unwrap();
        buyer.bank.set_refund("p1", 0, RefundStatus::Failed);

        for _ in 0..2 {
            buyer.resume("p1").await;
        }
        let listed = buyer.shop.engine.client().lost_sales(0).await.unwrap();
        let listed = Vec::from_iter(listed.iter().map(|it| (it.kind, it.booking, it.amount)));
        assert_eq!(listed, [(MoneyKind::FailedRefund, buyer.order.id, by_hand)]);
    }
}

#[tokio::test]
async fn dashboard_refund_that_fails_before_it_is_deducted_is_not_listed() {
    let buyer = Buyer::with_tickets().await;
    buyer.bank.refund_in_dashboard("p1", 500, RefundStatus::Failed);
    buyer.order.refund(&buyer.bank).await.unwrap();

    buyer.resume("p1").await;
    assert_eq!(buyer.bank.kept(), [0]);
    assert_eq!(buyer.shop.engine.client().lost_sales(0).await.unwrap(), []);
}

#[tokio::test]
async fn p6_two_dates_that_are_refunded_at_once_deduct_a_dashboard_refund_once() {
    let (buyer, other) = Buyer::with_two_dates().await;
    assert_eq!(buyer.completes("p1").await, "sold");
    let bank = &buyer.bank;
    bank.refund_in_dashboard("p1", 500, RefundStatus::Paid);

    // At the same time on the clock, the lower id deducts first, although its refund is decided second.
    let mut dates = [buyer.order.clone(), other];
    dates.sort_by_key(|order| order.id);
    let [second, first] = dates;

    // The first date's checkout has planned a reduced refund, and is paused before it asks for it.
    bank.books().down = Some("refund");
    let order = first.refund(bank).await.unwrap();
    bank.books().down = None;
    let late_charges = LateCharges::of_organisation(rowlock_client::types::OrganisationId(1));
    let (provider, goal, progress) = ("hosted".to_owned(), Goal::Refund, Progress::default());
    let mut paused = Checkout { order, provider, late_charges, goal, progress };
    paused.advance(None).await.unwrap();
    let payment = bank.describe_payment("p1").await.unwrap().unwrap();
    let planned = paused.advance(Some(CallResult::Payment(payment))).await.unwrap();
    let Next::Call(Call::Refund(reduced)) = planned else { panic!("{planned:?}") };

    second.refund(bank).await.unwrap();
    bank.refund(&reduced).await.unwrap();
    buyer.recover().await;
    assert_eq!(bank.kept(), [0]);
}

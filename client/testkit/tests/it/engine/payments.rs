//! Each test ends with charges less refunds equal to the seats sold.

use rowlock_client::types::{Cart, DirectSale, ExchangeOrder, Tender};

use super::*;

fn declined() -> Status {
    Status::Declined("no_funds".to_owned())
}

/// Each point of a payment with each kind of card, and the seats that are sold if nobody pays after that point.
fn points() -> [(Status, &'static str, u32); 10] {
    [
        (Status::Charged, "before create", 0),
        (Status::Charged, "after create", 0),
        (Status::Charged, "before charge", 0),
        (Status::Charged, "after charge", 2),
        (Status::Authorized, "after charge", 2),
        (Status::Authorized, "before capture", 2),
        (Status::Authorized, "after capture", 2),
        (declined(), "after charge", 0),
        (declined(), "before cancel", 0),
        (declined(), "after cancel", 0),
    ]
}

pub(super) fn told(paid: Result<Paid, Error>) -> &'static str {
    match paid {
        Ok(Paid::Sold(_)) => "sold",
        Ok(Paid::Declined(_)) => "declined",
        Ok(Paid::Action(..)) => "action",
        Ok(Paid::Refunded(_)) => "refunded",
        Ok(Paid::Cancelled(_)) => "cancelled",
        Ok(Paid::Moved(_)) => "moved",
        Ok(_) => "open",
        Err(Error::Unfinished(_)) => "unfinished",
        Err(error) => error.code().map_or("not done", Code::as_str),
    }
}

fn undisturbed(card: &Status) -> (&'static str, u32) {
    if *card == declined() { ("declined", 0) } else { ("sold", 2) }
}

async fn prepare(card: &Status) -> (Shop, Order, Bank) {
    let (shop, order) = Shop::with_hold().await;
    (shop, order, Bank::new(card.clone()))
}

async fn sold() -> (Shop, Order, Bank) {
    let (shop, order, bank) = prepare(&Status::Charged).await;
    assert_eq!(told(order.pay(&bank).await), "sold");
    (shop, order, bank)
}

#[tokio::test]
async fn p6_crash_at_any_point_is_finished_by_recover() {
    for (card, point, sold) in points() {
        let (shop, order, bank) = prepare(&card).await;
        drop(bank.run_until(point, order.pay(&bank)).await);
        assert_eq!(shop.recover(&bank).await.sold.contains(&order.id), sold > 0, "{point}");
        assert_eq!(shop.balance(&bank).await, sold, "{card:?} {point}");
    }
}

#[tokio::test]
async fn p6_second_pay_at_any_point_continues_the_first_and_charges_once() {
    for (card, point, _) in points() {
        let (shop, order, bank) = prepare(&card).await;
        let first = bank.run_until(point, order.pay(&bank)).await;
        let second = told(shop.pair("first").await.unwrap().pay(&bank).await);
        assert_eq!(told(first.await), second, "{card:?} {point}");
        assert_eq!((second, shop.balance(&bank).await), undisturbed(&card), "{point}");
    }
}

#[tokio::test]
async fn p6_recover_beside_a_live_payment_does_not_disturb_it() {
    for (card, point, _) in points() {
        let (shop, order, bank) = prepare(&card).await;
        let live = bank.run_until(point, order.pay(&bank)).await;
        shop.cluster.advance(Duration::from_secs(620)).await;
        shop.recover(&bank).await;
        assert_eq!((told(live.await), shop.balance(&bank).await), undisturbed(&card), "{point}");
    }
}

#[tokio::test]
async fn p6_payment_that_wakes_after_recover_gave_it_up_charges_nothing() {
    for (card, point, sold) in points() {
        let (shop, order, bank) = prepare(&card).await;
        let slow = bank.run_until(point, order.pay(&bank)).await;
        shop.balance(&bank).await;
        assert_eq!(told(slow.await), if sold > 0 { "sold" } else { "declined" }, "{point}");
        assert_eq!(shop.balance(&bank).await, sold, "{card:?} {point}");
    }
}

#[tokio::test]
async fn p6_charge_between_recovers_check_and_its_cancel_is_sold() {
    let (shop, order, bank) = prepare(&Status::Charged).await;
    drop(bank.run_until("before charge", order.pay(&bank)).await);
    shop.cluster.advance(PAST_HOLD).await;
    let recovery = bank.run_until("before cancel", shop.recover(&bank)).await;
    bank.charge("0").await.unwrap();
    assert_eq!((recovery.await.sold, shop.balance(&bank).await), (vec![order.id], 2));
}

#[tokio::test]
async fn p6_hold_that_ends_during_the_payment_keeps_its_seats() {
    for (card, point, _) in points() {
        let (shop, order, bank) = prepare(&card).await;
        let slow = bank.run_until(point, order.pay(&bank)).await;
        shop.cluster.advance(6 * PAST_HOLD).await;
        assert_eq!(code(shop.pair("rival").await), Code::SeatTaken);
        assert_eq!((told(slow.await), shop.balance(&bank).await), undisturbed(&card), "{point}");
    }
}

#[tokio::test]
async fn p6_outage_at_any_point_leaves_the_payment_open_until_it_ends() {
    for (card, point, _) in points() {
        for is_applied in [false, true] {
            let (shop, order, bank) = prepare(&card).await;
            let live = bank.run_until(point, order.pay(&bank)).await;
            if is_applied {
                shop.cluster.lose_next_answer();
            }
            shop.cluster.set_reachable(false);
            assert_eq!(
                (told(live.await), told(order.pay(&bank).await)),
                ("open", "open"),
                "{point}"
            );
            shop.cluster.set_reachable(true);
            let end = told(order.pay(&bank).await);
            assert_eq!((end, shop.balance(&bank).await), undisturbed(&card), "{point}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn p6_provider_error_leaves_an_attached_payment_open_and_create_is_repeated() {
    for (card, point, sold) in points() {
        let (shop, order, bank) = prepare(&card).await;
        bank.ledger().fail_at = Some(point);
        let expected = if point.ends_with("create") { ("sold", 2) } else { ("open", sold) };
        assert_eq!((told(order.pay(&bank).await), shop.balance(&bank).await), expected, "{point}");
    }
}

#[tokio::test(start_paused = true)]
async fn p6_failed_create_joins_the_payment_that_another_call_has_charged() {
    let (shop, order, bank) = prepare(&Status::Charged).await;
    let unlucky = bank.run_until("before create", order.pay(&bank)).await;
    drop(bank.run_until("after charge", order.pay(&bank)).await);
    bank.ledger().fail_at = Some("before create");
    assert_eq!((told(unlucky.await), shop.balance(&bank).await), ("sold", 2));
}

#[tokio::test]
async fn p6_another_provider_touches_neither_payment_nor_refund() {
    // Its ledger is empty, so it panics if it is asked about a payment.
    let mut other = Bank::new(Status::Charged);
    other.name = "bank.2";
    for point in ["before create", "before charge", "after charge"] {
        let (shop, order, bank) = prepare(&Status::Charged).await;
        let live = bank.run_until(point, order.pay(&bank)).await;
        assert_eq!(told(order.pay(&other).await), "payment-in-progress");
        if point != "before create" {
            shop.cluster.advance(2 * PAST_HOLD).await;
            assert_eq!(shop.recover(&other).await, Recovered::default());
            for payment in [None, Some("0".to_owned())] {
                let fail = Step::Fail { attempt: 1, payment, reason: String::new() };
                assert_eq!(code(order.step(other.name, fail).await), Code::PaymentFenced);
            }
        }
        assert_eq!(told(live.await), "sold");
        assert_eq!(code(order.refund(&other).await), Code::NotAllowed);
        drop(bank.run_until("before refund", order.refund(&bank)).await);
        assert_eq!(shop.recover(&other).await, Recovered::default());
        let settle = Step::Settle { refund: 0, reference: "x".to_owned() };
        assert_eq!(code(order.step(other.name, settle).await), Code::PaymentFenced);
        assert_eq!((shop.balance(&bank).await, other.balance()), (0, 0));
    }
}

#[tokio::test]
async fn p6_charge_after_its_attempt_was_failed_by_hand_is_refunded() {
    for (is_replaced, fail_at) in [(false, None), (false, Some("before refund")), (true, None)] {
        let (shop, order, bank) = prepare(&Status::Charged).await;
        let late = bank.run_until("after charge", order.pay(&bank)).await;
        shop.engine.client().fail_payment(order.id, 1, "", CLUSTER, request_key()).await.unwrap();
        if !is_replaced {
            order.release().await.unwrap();
        }
        let winner = shop.pair(if is_replaced { "first" } else { "rival" }).await.unwrap();
        assert_eq!(told(winner.pay(&bank).await), "sold");
        bank.ledger().fail_at = fail_at;
        assert_eq!(told(late.await), if is_replaced { "sold" } else { "refunded" });
        assert_eq!(shop.balance(&bank).await, 2);
    }
}

#[tokio::test]
async fn p6_event_that_is_cancelled_during_the_payment_keeps_no_money() {
    for (card, point, _) in points() {
        let (shop, order, bank) = prepare(&card).await;
        let live = bank.run_until(point, order.pay(&bank)).await;
        shop.engine.client().cancel_event(order.event, CLUSTER, request_key()).await.unwrap();
        let outcome = told(live.await);
        assert!(["declined", "cancelled", "refunded"].contains(&outcome), "{point}: {outcome}");
        if point.ends_with("create") {
            assert_eq!(bank.ledger().payments, [(2 * PRICE, Status::Canceled)], "{point}");
        }
        assert_eq!(shop.balance(&bank).await, 0, "{card:?} {point}");
    }
}

#[tokio::test]
async fn declined_card_gives_its_reason_and_another_can_pay() {
    let (shop, order, bank) = prepare(&Status::Declined("€".repeat(999))).await;
    let Ok(Paid::Declined(held)) = order.pay(&bank).await else { panic!("not declined") };
    assert_eq!(
        (held.state, held.attempt.unwrap().decline_reason),
        (State::Held, Some("€".repeat(341)))
    );
    bank.ledger().card = Status::Charged;
    assert_eq!((told(order.pay(&bank).await), told(order.pay(&bank).await)), ("sold", "sold"));
    assert_eq!(shop.balance(&bank).await, 2);
}

#[tokio::test]
async fn authentication_is_awaited_until_the_payment_deadline() {
    for sold in [0, 2] {
        let (shop, order, bank) =
            prepare(&Status::Action("https://bank.example/3ds".to_owned())).await;
        assert_eq!(told(order.pay(&bank).await), "action");
        shop.cluster.advance(PAST_HOLD).await;
        assert_eq!(shop.recover(&bank).await.open, [order.id]);
        if sold > 0 {
            bank.ledger().payments[0].1 = Status::Charged;
            assert_eq!(told(order.pay(&bank).await), "sold");
        }
        assert_eq!(shop.balance(&bank).await, sold);
    }
}

#[tokio::test]
async fn undecided_bank_keeps_the_seats_past_every_deadline() {
    let (shop, order, bank) = prepare(&Status::Processing).await;
    assert_eq!(told(order.pay(&bank).await), "open");
    shop.cluster.advance(9 * PAST_HOLD).await;
    assert_eq!(shop.recover(&bank).await.open, [order.id]);
    bank.ledger().payments[0].1 = Status::Charged;
    assert_eq!(shop.balance(&bank).await, 2);
}

#[tokio::test]
async fn order_that_is_free_or_not_payable_never_reaches_the_provider() {
    let (shop, order, mut bank) = prepare(&Status::Charged).await;
    let free = shop.request("free").area("Pit", 2).await.unwrap();
    assert_eq!((told(free.pay(&bank).await), told(free.pay(&bank).await)), ("sold", "sold"));
    assert_eq!(free.refund(&bank).await.unwrap().state, State::Refunded);
    assert_eq!(code(order.refund(&bank).await), Code::BookingStateConflict);
    shop.engine.client().release_places(order.id, &[0], CLUSTER, request_key()).await.unwrap();
    assert_eq!(told(order.pay(&bank).await), "amount-mismatch");
    shop.cluster.advance(PAST_HOLD).await;
    assert_eq!(told(order.pay(&bank).await), "booking-expired");
    shop.cluster.set_reachable(false);
    assert_eq!(told(order.pay(&bank).await), "not done");
    bank.name = "a:b";
    assert_eq!(told(order.pay(&bank).await), "invalid");
    assert_eq!(bank.ledger().payments, []);
}

#[tokio::test]
async fn refund_that_is_repeated_pays_once_and_the_order_is_no_longer_sold() {
    let (shop, order, bank) = sold().await;
    assert_eq!(code(order.refund_seats(&bank, Key::of("none"), &[]).await), Code::NoSeats);
    for _ in 0..2 {
        let rest = order.refund_seats(&bank, Key::of("one"), &order.seats[..1]).await.unwrap();
        assert_eq!((&rest.seats[..], bank.balance()), (&order.seats[1..], PRICE));
    }
    assert_eq!(
        code(order.refund_seats(&bank, Key::of("two"), &order.seats[..1]).await),
        Code::SeatUnknown
    );
    for _ in 0..2 {
        assert_eq!(order.refund(&bank).await.unwrap().owed, []);
    }
    assert_eq!((told(order.pay(&bank).await), shop.balance(&bank).await), ("refunded", 0));
}

#[tokio::test]
async fn refund_leaves_what_the_desk_took_in_owed_and_recover_ignores_it() {
    let (shop, bank) = (Shop::open().await, Bank::new(Status::Charged));
    let order = shop.request("first").seat("Stalls", "A", "1").area("Pit", 1).await.unwrap();
    assert_eq!(told(order.pay(&bank).await), "sold");

    // The free standing place becomes a seat, for cash.
    let (reference, reason) = ("till-1".to_owned(), String::new());
    let paid = Some(DirectSale { tender: Tender::Cash, amount: PRICE, reference, reason });
    let take = Cart { seats: vec![1], ..Cart::default() };
    let exchange = ExchangeOrder { give: vec![1], take, paid, ..ExchangeOrder::default() };
    let client = shop.engine.client();
    client.exchange_places(order.id, order.event, exchange, CLUSTER, request_key()).await.unwrap();

    for _ in 0..2 {
        let owed = order.refund(&bank).await.unwrap().owed;
        let owed = Vec::from_iter(owed.iter().map(|it| (it.state, it.amount, it.payment.as_str())));
        assert_eq!((owed, bank.balance()), (vec![(RefundState::Desk, PRICE, "")], 0));
    }
    assert_eq!(shop.recover(&bank).await, Recovered::default());
}

#[tokio::test]
async fn interrupted_refund_is_paid_once_by_recover() {
    for point in ["before refund", "after refund"] {
        let (shop, order, bank) = sold().await;
        bank.ledger().fail_at = Some(point);
        assert_eq!(order.refund(&bank).await.unwrap().owed[0].amount, 2 * PRICE);
        let slow = bank.run_until(point, shop.recover(&bank)).await;
        assert_eq!(shop.recover(&bank).await.refunded, [order.id]);
        assert_eq!((slow.await.open, shop.balance(&bank).await), (vec![], 0));
    }
    let (shop, order, bank) = sold().await;
    shop.fail_after_next_command();
    for _ in 0..2 {
        assert!(matches!(order.refund(&bank).await, Err(Error::InDoubt(_))));
    }
    assert_eq!(shop.balance(&bank).await, 0);
}

#[tokio::test]
async fn steps_of_a_failed_attempt_are_fenced() {
    let (_shop, order) = Shop::with_hold().await;
    let begin = Step::Begin { key: Key::of("card"), amount: order.total };
    let fail = Step::Fail { attempt: 1, payment: None, reason: "left".to_owned() };
    for (step, state) in [
        (&begin, State::Paying),
        (&begin, State::Paying),
        (&fail, State::Held),
        (&fail, State::Held),
    ] {
        assert_eq!(order.step("bank", step.clone()).await.unwrap().state, state);
    }
    let attach = |payment: &str| Step::Attach { attempt: 1, payment: payment.to_owned() };
    assert_eq!(code(order.step("bank", begin).await), Code::PaymentFenced);
    assert_eq!(code(order.step("bank", attach("1")).await), Code::PaymentFenced);
    assert_eq!(code(order.step("bank", attach("")).await), Code::Invalid);
}

#[tokio::test(start_paused = true)]
async fn provider_that_never_answers_leaves_the_payment_open() {
    let (shop, order, bank) = prepare(&Status::Charged).await;
    bank.ledger().stop_at = Some("after charge");
    assert_eq!((told(order.pay(&bank).await), shop.balance(&bank).await), ("open", 2));
}

#[tokio::test]
async fn recover_finds_standing_places_beyond_the_first_page() {
    let (shop, bank) = (Shop::open().await, Bank::new(Status::Charged));
    let field = shop.engine.create_venue(Key::of("field"), hall().area("Lawn", 501)).await.unwrap();
    let new = hamlet(&shop.cluster).price("Lawn", PRICE);
    let show = shop.engine.create_event(field, Key::of("show"), new).await.unwrap();
    let hold = |_| show.hold(alice(), request_key().into()).area("Lawn", 1).into_future();
    futures_util::future::try_join_all((0..500).map(hold)).await.unwrap();
    let last = hold(500).await.unwrap();
    drop(bank.run_until("after charge", last.pay(&bank)).await);
    assert_eq!(shop.recover(&bank).await.sold, [last.id]);
}

#[tokio::test]
async fn p11_crash_at_any_point_of_an_order_sells_both_dates_or_none() {
    for ((card, point, _), is_repeated) in
        points().into_iter().flat_map(|it| [(it.clone(), false), (it, true)])
    {
        let (shop, order, bank) = prepare(&card).await;
        let other = shop
            .engine
            .create_event(shop.hall, Key::of("other"), hamlet(&shop.cluster))
            .await
            .unwrap();
        let others = [other.hold(alice(), Key::of("second")).best(1).await.unwrap()];
        drop(bank.run_until(point, order.pay_with(&others, &bank)).await);
        assert_eq!(told(others[0].pay(&bank).await), "payment-in-progress");
        if is_repeated {
            assert_eq!(told(order.pay_with(&others, &bank).await), undisturbed(&card).0, "{point}");
        }
        shop.cluster.advance(2 * PAST_HOLD).await;
        shop.recover(&bank).await;
        let mut seats = Vec::new();
        for event in [shop.show.id, other.id] {
            let counts = shop.engine.client().event(event).await.unwrap().value.counts;
            seats.push((counts.held, counts.sold));
        }
        let expected = if bank.balance() == 0 { [(0, 0); 2] } else { [(0, 2), (0, 1)] };
        assert_eq!(seats, expected, "{card:?} {point}");
        if bank.balance() > 0 {
            others[0].refund(&bank).await.unwrap();
            assert_eq!(bank.balance(), 2 * PRICE);
        }
    }
}

#[tokio::test]
async fn pay_for_one_order_records_a_payment_for_two_but_never_leads_to_it() {
    let (shop, order, bank) = prepare(&Status::Action("https://bank.example".to_owned())).await;
    let event = shop.engine.create_event(shop.hall, Key::of("other"), hamlet(&shop.cluster));
    let event = event.await.unwrap();
    let others = [event.hold(alice(), Key::of("second")).best(1).await.unwrap()];

    for point in ["before create", "before charge", "after charge"] {
        drop(bank.run_until(point, order.pay_with(&others, &bank)).await);
        assert_eq!(told(order.pay(&bank).await), "payment-in-progress", "{point}");
    }

    bank.ledger().payments[0].1 = Status::Charged;
    assert_eq!(told(order.pay(&bank).await), "sold");
    assert_eq!(bank.balance(), order.total + others[0].total);
}

#[tokio::test]
async fn pay_for_an_earlier_total_does_not_continue_the_open_payment() {
    for point in ["before create", "before charge"] {
        let (_shop, order, bank) = prepare(&Status::Charged).await;
        let mut earlier = order.clone();
        earlier.total -= 1;

        drop(bank.run_until(point, order.pay(&bank)).await);
        assert_eq!((told(earlier.pay(&bank).await), bank.balance()), ("amount-mismatch", 0));
    }
}

//! One order for several dates (P11), and how it meets the other operations.

use std::sync::Arc;
use std::time::Duration;

use api_app::orders::moves::repair;
use rowlock_client::CLUSTER;
use rowlock_client::combined::OrderShare;
use rowlock_client::key::request_key;
use rowlock_client::types::{BookingId, BookingState};
use serde_json::{Value, json};
use tokio_util::sync::CancellationToken;

use crate::crash_points::CrashPoint;
use crate::harness::{Reply, Server, cash, until, visa};
use crate::support::guests;
use crate::support::own_shop::OwnShop;

const LATER: Duration = Duration::from_secs(3_600);
const CHALLENGED_CARD: &str = "pm_card_threeDSecure2Required";

/// Alice's holds for three dates, of 160.00 each.
struct Cart {
    server: Server,
    events: Vec<String>,
    holds: Vec<String>,
}

impl Cart {
    async fn on(server: Server) -> Self {
        let (venue, mut events, mut holds) = (server.venue().await, Vec::new(), Vec::new());
        server.add_user("alice").await;
        for day in [15, 16, 17] {
            let event = server
                .event_with(&venue, json!({"date": format!("2099-12-{day}T19:00:00Z")}))
                .await;
            holds.push(server.book(&event, "alice").await.id());
            events.push(event);
        }
        Self { server, events, holds }
    }

    async fn new() -> Self {
        Self::on(Server::new()).await
    }

    async fn sold() -> Self {
        let cart = Self::new().await;
        check!(cart.pay("pm_card_visa", "k").await => 200);
        cart
    }

    fn id(&self, date: usize) -> BookingId {
        self.holds[date].parse().unwrap()
    }

    async fn pay_at(&self, server: &Server, method: &str, key: &str) -> Reply {
        http!(server, "alice" POST ("/bookings/{}/payment", self.holds[0]) key key
            {"paymentMethodId": method, "amount": 480, "withBookingIds": self.holds[1..]})
    }

    async fn pay(&self, method: &str, key: &str) -> Reply {
        self.pay_at(&self.server, method, key).await
    }

    /// The first of `dates` leads.
    async fn pay_for(&self, dates: &[usize], method: &str) -> Reply {
        let others = Vec::from_iter(dates[1..].iter().map(|&date| &self.holds[date]));
        http!(self.server, "alice" POST ("/bookings/{}/payment", self.holds[dates[0]])
            {"paymentMethodId": method, "amount": 160 * dates.len(), "withBookingIds": others})
    }

    async fn states(&self) -> Vec<BookingState> {
        futures_util::future::join_all([0, 1, 2].map(|date| self.server.state(self.id(date)))).await
    }

    /// Returns what the provider has charged and refunded.
    async fn charge(&self) -> (u64, u64) {
        let intent = self.server.cluster.booking_now(self.id(0)).await.intent;
        let charge = self.server.provider().charge_of(&intent).await.unwrap();
        (charge.amount, charge.refunded())
    }

    async fn cancel(&self, date: usize) {
        http!(self.server, "organiser" POST ("/events/{}/cancel", self.events[date]) => success);
    }

    async fn until_refunded(&self, amount: u64) {
        self.server.reconcile_until(LATER, async || self.charge().await.1 >= amount).await;
        assert_eq!(self.charge().await, (48_000, amount));
    }

    async fn ticket_emails(&self) -> Vec<String> {
        self.server.send_emails().await;
        let all = self.server.emails().into_iter().map(|it| api_testing::mime::Part::parse(&it));
        all.filter(|it| it.header("Subject").starts_with("Your tickets"))
            .map(|it| it.text("text/plain"))
            .collect()
    }
}

#[tokio::test]
async fn p11_three_dates_get_one_charge_and_one_email() {
    let cart = Cart::sold().await;
    assert_eq!(
        (cart.states().await, cart.charge().await),
        (vec![BookingState::Confirmed; 3], (48_000, 0))
    );
    let lead =
        http!(cart.server, "alice" GET ("/bookings/{}", cart.holds[0]) => .combined.shares len 3);
    http!(cart.server, "alice" GET ("/bookings/{}", cart.holds[2])
        => .tickets len 2, .totalMinor == 16_000, .combined.leadBookingId == lead.id(), .paymentId == lead.at("/paymentId"));
    for event in &cart.events {
        http!(cart.server, "organiser" GET "/events/{event}/money" => .provider == 160.0);
    }
    let [email] = &cart.ticket_emails().await[..] else { panic!("not one email") };
    for words in ["$480.00", "15 December", "16 December", "17 December"] {
        assert!(email.contains(words), "{words} in {email}");
    }
    http!(cart.server, "organiser" POST ("/bookings/{}/refund", cart.holds[1]) {"places": [0], "reason": "ill"} => 200);
    check!(cart.pay("pm_card_visa", "k").await => 200);
    assert_eq!((cart.server.ledger_lines("succeed"), cart.charge().await.1), (1, 8_000));
}

#[tokio::test]
async fn declined_order_keeps_its_holds_and_a_challenged_one_sells_them_all() {
    let cart = Cart::new().await;
    for _ in 0..2 {
        check!(cart.pay("pm_card_visa_chargeDeclined", "a").await => 402 "card-declined");
    }
    assert_eq!(
        (cart.states().await, cart.server.ledger_lines("create")),
        (vec![BookingState::Held; 3], 1)
    );
    let asked = check!(cart.pay("pm_card_threeDSecure2Required", "b").await => 202);
    cart.server.reconcile(Duration::from_secs(60)).await;
    assert_eq!(cart.states().await, [BookingState::Paying; 3]);
    http!(cart.server, "alice" DELETE ("/bookings/{}", cart.holds[1]) => 409);
    // A date that is cancelled meanwhile is sold, and refunded.
    cart.cancel(2).await;
    http!(cart.server, "alice" POST ("/payments/{}/authenticate", asked.text_at("/paymentId"))
        {"clientSecret": asked.at("/action/clientSecret"), "success": true} => 200);
    assert_eq!(cart.states().await[..2], [BookingState::Confirmed; 2]);
    cart.until_refunded(16_000).await;
}

#[tokio::test]
async fn request_for_other_dates_does_not_get_the_challenge_of_a_running_payment() {
    let choices: [&[usize]; 6] = [&[0], &[0, 1], &[0, 2], &[0, 1, 2], &[1], &[1, 0]];
    for running in [choices[0], choices[1], choices[3]] {
        let cart = Cart::new().await;
        let challenge = check!(cart.pay_for(running, CHALLENGED_CARD).await => 202);

        for dates in
            choices.into_iter().filter(|dates| *dates != running && running.contains(&dates[0]))
        {
            check!(cart.pay_for(dates, CHALLENGED_CARD).await => 409 "payment-in-progress");
        }
        check!(cart.pay_for(running, CHALLENGED_CARD).await => 202, .paymentId == challenge.at("/paymentId"));
    }
}

#[tokio::test(start_paused = true)]
async fn p11_cart_that_is_paid_twice_at_once_with_opposite_leads_is_sold_once() {
    let cart = Cart::new().await;
    let (first, second) = tokio::join!(
        cart.pay_for(&[0, 1, 2], "pm_card_visa"),
        cart.pay_for(&[2, 1, 0], "pm_card_visa")
    );

    let mut statuses = [first.status.as_u16(), second.status.as_u16()];
    statuses.sort_unstable();
    assert_eq!(statuses, [200, 409], "{} {}", first.text, second.text);
    assert_eq!(cart.states().await, [BookingState::Confirmed; 3]);
    assert_eq!((cart.server.ledger_lines("succeed"), cart.charge().await), (1, (48_000, 0)));
}

#[tokio::test(start_paused = true)]
async fn payment_or_desk_sale_begins_again_only_if_the_colliding_order_gives_up() {
    for (is_at_desk, gives_up, status) in
        [(false, true, 200), (true, true, 200), (false, false, 409)]
    {
        let cart = Cart::new().await;
        let (server, lead, part) = (&cart.server, cart.id(0), cart.id(1));
        let shares = [part, lead].map(|id| OrderShare::new(id, 16_000));
        let rival =
            server.cluster.begin_order(part, &shares, CLUSTER, request_key()).await.unwrap().value;

        let request = async {
            if !is_at_desk {
                return cart.pay_for(&[0, 1], "pm_card_visa").await;
            }
            http!(server, "organiser" POST "/bookings/{lead}/confirm-direct" {..cash(320), "withBookingIds": [cart.holds[1]]})
        };
        let collision = async {
            let has_failed = async || {
                // The paused clock moves only while all tasks sleep, and the request has timers.
                tokio::time::sleep(Duration::from_millis(10)).await;
                let booking = server.cluster.booking_now(lead).await;
                (booking.attempt, booking.state) == (1, BookingState::Held)
            };
            until("the first attempt", has_failed).await;
            if gives_up {
                server.cluster.abort_order(rival.as_lead().unwrap()).await.unwrap();
            }
        };

        let (reply, ()) = tokio::join!(request, collision);
        check!(reply => status status);
        assert_eq!(server.cluster.booking_now(lead).await.attempt, 1 + u32::from(gives_up));
    }
}

#[tokio::test]
async fn p11_lead_that_is_cancelled_during_a_challenge_fails_the_whole_order() {
    let (stripe, server) = Server::with_stripe(true).await;
    let cart = Cart::on(server).await;
    check!(cart.pay(CHALLENGED_CARD, "k").await => 202);
    cart.cancel(0).await;
    stripe.authenticate_all(true);

    let has_ended = async || !cart.states().await.contains(&BookingState::Paying);
    cart.server.reconcile_until(LATER, has_ended).await;
    assert_eq!(cart.states().await[1..], [BookingState::Held; 2]);
    assert_eq!(stripe.account(&cart.holds[0]).charged, 0);
}

#[tokio::test]
async fn another_card_for_one_date_replaces_the_payment_for_all() {
    let cart = Cart::new().await;
    check!(cart.pay_for(&[0, 1, 2], CHALLENGED_CARD).await => 202);
    check!(cart.pay_for(&[0], "pm_card_visa").await => 200);

    assert_eq!(cart.charge().await, (16_000, 0));
    assert_eq!(cart.states().await[1..], [BookingState::Held; 2]);
}

#[tokio::test]
async fn request_for_one_date_follows_the_answered_challenge_for_all() {
    for (is_approved, status, charged) in [(true, 200, 48_000), (false, 202, 0)] {
        let (stripe, server) = Server::with_stripe(true).await;
        let cart = Cart::on(server).await;
        check!(cart.pay_for(&[0, 1, 2], CHALLENGED_CARD).await => 202);
        stripe.authenticate_all(is_approved);

        check!(cart.pay_for(&[0], CHALLENGED_CARD).await => status status);
        assert_eq!(stripe.account(&cart.holds[0]).charged, charged);
        let others = if is_approved { BookingState::Confirmed } else { BookingState::Held };
        assert_eq!(cart.states().await[1..], [others; 2]);
    }
}

#[tokio::test]
async fn date_that_cannot_join_is_named_and_nothing_is_charged() {
    let cart = Cart::new().await;
    http!(cart.server, "alice" DELETE ("/bookings/{}", cart.holds[2]) => success);
    check!(cart.pay("pm_card_visa", "a").await => 409 "booking-state-conflict", .bookingId == cart.holds[2]);
    assert_eq!(
        (&cart.states().await[..2], cart.server.ledger_lines("create")),
        (&[BookingState::Held; 2][..], 0)
    );
    // The lead is sold alone, which is no success of the order.
    check!(cart.server.pay_with(&cart.holds[0], "pm_card_visa", "b").await => 200);
    check!(cart.pay("pm_card_visa", "c").await => 409 "booking-state-conflict");
    assert_eq!(cart.states().await[1], BookingState::Held);
}

#[tokio::test]
async fn holds_of_another_buyer_seller_or_currency_are_refused() {
    let cart = Cart::new().await;
    let (server, path) = (&cart.server, format!("/bookings/{}/payment", cart.holds[0]));
    let euros = server.event_with(&server.venue().await, json!({"currency": "EUR"})).await;
    let shop = OwnShop::open(server, json!({})).await;
    for other in [
        server.book(&euros, "alice").await.id(),
        server.book(&shop.event, "alice").await.id(),
        cart.holds[0].clone(),
    ] {
        http!(server, "alice" POST path {..visa(320), "withBookingIds": [other]} => 422 "invalid", .bookingId == other);
    }
    let bobs = server.book(&server.event().await, "bob").await.id();
    http!(server, "alice" POST path {..visa(320), "withBookingIds": [bobs]} => 404 "booking-not-found");
    http!(server, "alice" POST path {..visa(320), "withBookingIds": vec![bobs; 32]} => 422 "invalid");
    http!(server, "alice" POST path {..visa(160), "withBookingIds": [cart.holds[1]]} => 422 "amount-mismatch", .totalMinor == 32_000);
    assert_eq!(server.cluster.booking_now(cart.id(0)).await.attempt, 0);
}

#[tokio::test]
async fn guest_pays_for_the_holds_whose_tokens_they_have() {
    let cart = Cart::new().await;
    let (server, mut holds) = (&cart.server, Vec::new());
    for (event, email) in
        cart.events.iter().zip(["bea@example.org", "bea@example.org", "cy@example.org"])
    {
        holds.push(
            guests::holds(server, event, &[&server.seats(event).await[2]], email, event).await,
        );
    }
    let pay = async |other: &Reply, tokens: Value| {
        http!(server, bearer(holds[0].token()) POST ("/bookings/{}/payment", holds[0])
            {..visa(160), "withBookingIds": [other.id()], "withOrderTokens": tokens})
    };
    check!(pay(&holds[1], json!([])).await => 404 "booking-not-found");
    check!(pay(&holds[2], json!([holds[2].token()])).await => 422 "invalid");
    check!(pay(&holds[1], json!([holds[1].token()])).await => 200);
    let [email] = &cart.ticket_emails().await[..] else { panic!("not one email") };
    assert!(holds[..2].iter().all(|it| email.contains(it.token())), "{email}");
}

#[tokio::test]
async fn p11_server_that_dies_at_any_call_sells_all_dates_or_none() {
    let (first, mut outcomes) = (Cart::new().await, [0, 0]);
    for point in 1..200 {
        let server = Server::of_cluster(&first.server.cluster.copy(), |_| {});
        let cart = Cart { server, events: first.events.clone(), holds: first.holds.clone() };
        let gate = CrashPoint::new(point);
        let dying = Server::over(
            cart.server.cluster.crashing_at(&gate),
            Arc::clone(&cart.server.app.provider),
        );
        dying.stop_indexer();
        tokio::select! {
            paid = cart.pay_at(&dying, "pm_card_visa", "k") => {
                check!(paid => 200);
                return assert!(outcomes.iter().all(|&it| it >= 3), "{outcomes:?}");
            }
            () = gate.stopped() => {}
        }
        let server = &cart.server;
        cart.events
            .iter()
            .for_each(|it| server.reconciler.schedule_event_scan(it.parse().unwrap()));
        server
            .reconcile_until(LATER, async || !cart.states().await.contains(&BookingState::Paying))
            .await;
        let charges = server.ledger_lines("succeed");
        assert_eq!(
            cart.states().await,
            [[BookingState::Held, BookingState::Confirmed][charges]; 3],
            "{point}"
        );
        outcomes[charges] += 1;
        check!(cart.pay("pm_card_visa", "k").await => 200);
        assert_eq!(
            (cart.states().await, server.ledger_lines("succeed")),
            (vec![BookingState::Confirmed; 3], 1),
            "{point}"
        );
    }
    panic!("the payment never ended");
}

#[tokio::test]
async fn cancelled_dates_of_equal_price_each_refund_their_share_at_stripe() {
    for is_captured_apart in [false, true] {
        let (_psp, server) = Server::with_stripe(is_captured_apart).await;
        let cart = Cart::on(server).await;
        check!(cart.pay("pm_card_visa", "k").await => 200);
        for (date, refunded) in [(0, 16_000), (2, 32_000)] {
            cart.cancel(date).await;
            cart.until_refunded(refunded).await;
        }
        assert_eq!(cart.states().await[1], BookingState::Confirmed);
        let [email] = &cart.ticket_emails().await[..] else { panic!("not one email") };
        assert!(email.contains("16 December") && !email.contains("15 December"), "{email}");
    }
}

#[tokio::test]
async fn part_that_is_moved_or_exchanged_still_refunds_to_the_card() {
    let cart = Cart::sold().await;
    let (server, other) = (&cart.server, cart.server.event().await);
    let new = http!(server, "organiser" POST "/events/{other}/bookings" {"seatIds": server.seats(&other).await[..2]} => 201);
    http!(server, "organiser" POST ("/bookings/{}/move", cart.holds[1]) {"toBookingId": new.id(), "carryPayment": true} => 200);
    let free = &server.seats(&cart.events[2]).await[2];
    http!(server, "organiser" POST ("/bookings/{}/exchange", cart.holds[2]) {"seatIds": [free]} => 200);
    cart.until_refunded(8_000).await;
    for booking in [&new.id(), &cart.holds[0], &cart.holds[2]] {
        http!(server, "organiser" POST "/bookings/{booking}/refund" {"reason": "ill"} => 200);
    }
    cart.until_refunded(48_000).await;
}

#[tokio::test]
async fn pages_state_the_refund_of_all_dates_also_of_one_that_was_moved() {
    let cart = Cart::sold().await;
    let (server, other) = (&cart.server, cart.server.event().await);
    let new = http!(server, "organiser" POST "/events/{other}/bookings" {"seatIds": server.seats(&other).await[..2]} => 201);
    http!(server, "organiser" POST ("/bookings/{}/move", cart.holds[1]) {"toBookingId": new.id(), "carryPayment": true} => 200);
    let token = server.token_of("alice");
    let cookie = format!("__Host-rowlock_session={token}; rowlock_session={token}");
    let open = async |date: usize| http!(server, anyone GET root ("/bookings/{}", cart.holds[date]) ["cookie": cookie] => 200);
    check!(open(1).await => has ["The tickets for this date were replaced", "2 other dates stay valid"]);

    http!(server, "organiser" POST ("/bookings/{}/refund", cart.holds[0]) {"dates": "remaining", "reason": "ill"} => 200);
    for date in 0..3 {
        check!(open(date).await => has "$480.00 was refunded to you.");
    }
}

#[tokio::test]
async fn chargeback_is_spread_over_all_dates_and_its_reversal_too() {
    let cart = Cart::sold().await;
    let path = format!("/bookings/{}/chargebacks", cart.holds[1]);
    http!(cart.server, "organiser" POST path {"reference": "arn", "amount": 300, "reason": "fraud", "voidTickets": true} => success);
    for booking in &cart.holds {
        http!(cart.server, "organiser" GET "/bookings/{booking}" => .chargebacks[0].amount == 100.0, .tickets[0].status == "VOID");
    }
    http!(cart.server, "organiser" POST "{path}/arn/reverse" => success);
    for booking in &cart.holds {
        http!(cart.server, "organiser" GET "/bookings/{booking}" => .tickets[0].status == "VALID");
    }
}

#[tokio::test]
async fn desk_sells_all_dates_for_their_sum_once() {
    let cart = Cart::new().await;
    let (server, path, others) =
        (&cart.server, format!("/bookings/{}/confirm-direct", cart.holds[0]), &cart.holds[1..]);
    http!(server, "alice" POST path {"tender": "free", "withBookingIds": others} => 422 "amount-mismatch");
    http!(server, "alice" POST path {..cash(480), "withBookingIds": others} => 403 "not-allowed");
    http!(server, "organiser" POST path {..cash(160), "withBookingIds": others} => 422 "amount-mismatch");
    for _ in 0..2 {
        http!(server, "organiser" POST path key "k" {..cash(480), "withBookingIds": others} => 200, .status == "CONFIRMED");
    }
    for event in &cart.events {
        http!(server, "organiser" GET "/events/{event}/money" => .cash == 160.0);
    }
}

#[tokio::test]
async fn free_dates_are_sold_with_paid_ones_or_without_a_provider() {
    for price in [0, 80] {
        let (server, venue) = Server::with_venue().await;
        let hold = async |price: u32| {
            let event =
                server.event_with(&venue, json!({"prices": {"Balcony": price, "Floor": 0}})).await;
            server.book(&event, "alice").await
        };
        let (lead, part) = (hold(0).await, hold(price).await);
        http!(server, "alice" POST "/bookings/{lead}/payment" {..visa(2 * price), "withBookingIds": [part.id()]} => 200);
        for booking in [lead, part] {
            http!(server, "organiser" POST "/bookings/{booking}/refund" {"reason": "ill"} => 200, .status == "REFUNDED");
        }
        assert_eq!(
            ["succeed", "refund"].map(|it| server.ledger_lines(it)),
            [usize::from(price > 0); 2]
        );
    }
}

#[tokio::test]
async fn own_shop_charges_the_sum_and_a_late_charge_buys_nothing() {
    let server = Server::new();
    let shop = OwnShop::open(&server, json!({})).await;
    let event =
        server.event_by("sue", &shop.venue, json!({"organisationId": shop.organisation})).await;
    let (lead, strangers) = (
        shop.hold(&server, 1).await,
        OwnShop { event: event.clone(), ..shop }.hold(&server, 2).await,
    );
    let part = http!(server, "shop" POST "/events/{event}/holds" {..crate::support::own_shop::order(1), "reference": "other"} => 201);
    let path = format!("/bookings/{lead}/attempts");
    http!(server, "shop" POST path {"amountMinor": 16_000, "withBookingIds": [strangers.id()]} => 404);
    let begin = json!({"amountMinor": 16_000, "withBookingIds": [part.id()]});
    http!(server, "shop" POST path with begin => 201, .amountMinor == 16_000);
    http!(server, "shop" POST "/bookings/{part}/attempts/1/fail" {"reason": "abandoned"} => 409 "payment-fenced");
    http!(server, "shop" PUT "{path}/1/intent" {"intent": "pay-1"} => 200);
    http!(server, "shop" POST "{path}/1/fail" {"reason": "declined"} => 200);
    http!(server, "shop" POST "{path}/1/confirm" {"intent": "pay-1"} => 409 "payment-fenced");
    http!(server, "shop" POST path with begin => 201);
    http!(server, "shop" PUT "{path}/2/intent" {"intent": "pay-2"} => 200);
    http!(server, "shop" POST "{path}/2/confirm" => 200, .state == "SOLD");
    http!(server, "sue" POST "/bookings/{part}/refund" {"reason": "ill"} => 200);
    http!(server, "shop" GET "/bookings/{part}" => .owedRefunds[0].amountMinor == 8_000, .owedRefunds[0].intent == "pay-2");
}

#[tokio::test]
async fn order_that_a_restore_divided_sells_the_joined_part_and_refunds_the_lost_one() {
    let cart = Cart::new().await;
    let (server, lead) = (&cart.server, cart.id(0));
    // Only the lead's shard has all of the payment.
    let restored = server.cluster.restored().await;
    check!(cart.pay("pm_card_visa", "k").await => 200);
    let intent = server.cluster.booking_now(lead).await.intent;
    let shares = [0, 1, 2].map(|date| OrderShare::new(cart.id(date), 16_000));
    restored.begin_order(lead, &shares, CLUSTER, request_key()).await.unwrap();
    restored.join_order(cart.id(1), lead, 1, 16_000, CLUSTER, request_key()).await.unwrap();
    restored.prepare_order(lead, 1, CLUSTER, request_key()).await.unwrap();
    restored.attach_intent(lead, 1, &intent, CLUSTER, request_key()).await.unwrap();
    restored.confirm_payment(lead, 1, &intent, CLUSTER, request_key()).await.unwrap();

    let new = Server::over(restored, Arc::clone(&server.app.provider));
    let cart = Cart { server: new, events: cart.events.clone(), holds: cart.holds.clone() };
    repair::run(cart.server.app.clone(), CancellationToken::new()).await;
    assert_eq!(
        cart.states().await,
        [BookingState::Confirmed, BookingState::Confirmed, BookingState::Held]
    );
    cart.until_refunded(16_000).await;
    cart.cancel(0).await;
    cart.until_refunded(32_000).await;
}

#[tokio::test]
async fn booking_list_of_each_date_names_the_whole_order() {
    let cart = Cart::sold().await;
    let number = cart.id(0).reference().to_string();
    for event in &cart.events {
        http!(cart.server, "organiser" GET "/events/{event}/bookings" => .bookings[0].leadBookingReference == number);
        let last_cell = format!(",{number}\r\n");
        http!(cart.server, "organiser" GET "/events/{event}/bookings?format=csv&leadReference=true" => has last_cell);
    }
}

#[tokio::test]
async fn offer_of_a_waitlist_can_be_paid_with_another_date() {
    let (server, event, seats) = Server::with_seats().await;
    let all = http!(server, "bob" POST "/bookings" {"eventId": event, "seatIds": seats} => 201);
    let waitlist = format!("/events/{event}/waitlist");
    http!(server, "organiser" PUT waitlist {"open": true, "offerSeconds": 1800} => success);
    http!(server, "alice" POST waitlist {"quantity": 1} => success);
    http!(server, "bob" POST "/bookings/{all}/release" {"places": [0]} => success);
    let waiter = http!(server, "alice" GET waitlist => 200);
    let (offer, lead) =
        (waiter.text_at("/offer/bookingId"), server.book(&server.event().await, "alice").await);
    http!(server, "alice" POST "/bookings/{lead}/payment" {..visa(240), "withBookingIds": [offer]} => 200);
    http!(server, "alice" GET "/bookings/{offer}" => .status == "CONFIRMED");
}

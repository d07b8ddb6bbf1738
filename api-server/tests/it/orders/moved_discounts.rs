//! The discount of a promotion in a move: it counts once, and is never lost without a word.

use serde_json::{Value, json};

use super::moves::{self, refund};
use crate::harness::{Reply, Server, changed};

/// Alice's order of two seats at 80.00, bought with the code `GIFT`.
struct Discounted {
    server: Server,
    promotion: Value,
    order: Reply,
}

impl Discounted {
    async fn with(discount: Value) -> Self {
        Self::on(Server::new(), discount).await
    }

    async fn on(server: Server, discount: Value) -> Self {
        let promotion = changed(json!({"code": "GIFT"}), &discount);
        let event = server.event().await;
        http!(server, "organiser" POST "/events/{event}/promotions" with promotion => 201);

        let held = server.book(&event, "alice").await;
        let held = http!(server, "alice" POST "/bookings/{held}/promotion" {"code": "GIFT"} => 200);
        let order = server.pay(&held, "alice").await;
        Self { server, promotion, order }
    }

    /// Holds seats of a new date at the desk. Seats 0 to 2 cost 80.00, and the others 250.00.
    async fn hold(&self, seats: &[usize]) -> Reply {
        moves::hold(&self.server, seats).await
    }

    /// Like `hold`, and applies the order's code, as the desk does.
    async fn hold_with_code(&self, seats: &[usize]) -> Reply {
        let held = self.hold(seats).await;
        let (server, event) = (&self.server, held.text_at("/eventId"));
        http!(server, "organiser" POST "/events/{event}/promotions" with self.promotion => 201);
        http!(server, "organiser" POST "/bookings/{held}/promotion" {"code": "GIFT"} => 200)
    }

    /// Without a tender, a move that leaves something to pay is refused.
    async fn send_move(&self, old: &Reply, new: &Reply, more: Value) -> Reply {
        let body = changed(json!({"toBookingId": new.id(), "carryPayment": true}), &more);
        http!(self.server, "organiser" POST "/bookings/{old}/move" with body)
    }

    async fn read(&self, order: &Reply) -> Reply {
        http!(self.server, "organiser" GET "/bookings/{order}" => 200)
    }
}

#[tokio::test]
async fn fixed_discount_stays_with_the_tickets_that_are_not_moved() {
    let (psp, server) = Server::with_stripe(false).await;
    server.add_user("alice").await;
    let it = Discounted::on(server, json!({"perBooking": 80})).await;
    let new = it.hold_with_code(&[0]).await;

    let one = json!({"places": [0]});
    let dry_run = changed(one.clone(), &json!({"dryRun": true}));
    check!(it.send_move(&it.order, &new, dry_run).await => 200, .newAmount == 80.0, .toRefund == 0.0);
    check!(it.read(&new).await => .totalAmount == 0.0);

    for _ in 0..2 {
        check!(it.send_move(&it.order, &new, one.clone()).await
            => 200, .newAmount == 80.0, .toPay == 0.0, .toPayOut == 0.0, .toRefund == 0.0);
    }
    check!(it.read(&new).await => .totalAmount == 80.0, .promotion == null);
    assert_eq!(psp.account(&it.order.id()).refunded, 0);
}

#[tokio::test]
async fn fixed_discount_counts_once_for_tickets_that_move_one_by_one_and_again() {
    for (discount, totals) in [(30, [80.0, 50.0]), (80, [80.0, 0.0]), (120, [40.0, 0.0])] {
        for carries_payment in [true, false] {
            let it = Discounted::with(json!({"perBooking": discount})).await;

            for (place, total) in totals.into_iter().enumerate() {
                let new = it.hold_with_code(&[0]).await;
                let one = json!({"places": [place], "carryPayment": carries_payment});
                check!(it.send_move(&it.order, &new, one).await
                    => 200, .newAmount == total, .toPay == 0.0, .toPayOut == 0.0, .toRefund == 0.0);

                let third = it.hold(&[0]).await;
                check!(it.send_move(&new, &third, json!({})).await
                    => 200, .newAmount == total, .toPay == 0.0, .toRefund == 0.0);
            }
        }
    }
}

#[tokio::test]
async fn exchange_does_not_regain_the_part_of_a_fixed_discount_that_was_moved() {
    let it = Discounted::with(json!({"perBooking": 120})).await;
    let (server, order) = (&it.server, &it.order);
    let new = it.hold(&[0]).await;
    check!(it.send_move(order, &new, json!({"places": [0], "tender": "card"})).await => 200);

    // Two seats would cost 40.00, with all of the discount once more.
    let seats = server.seats(it.read(order).await.text_at("/eventId")).await;
    let paid = json!({"tender": "card", "amount": 40, "reference": "till"});
    http!(server, "organiser" POST "/bookings/{order}/exchange" {"seatIds": [seats[0], seats[2]], "paid": paid}
        => 422 "invalid");
    http!(server, "organiser" POST "/bookings/{order}/exchange" {"seatIds": [seats[2]]} => 200, .totalAmount == 0.0);
}

#[tokio::test]
async fn whole_order_keeps_its_code() {
    for discount in [json!({"perBooking": 40}), json!({"percent": 25}), json!({"perPlace": 20})] {
        let it = Discounted::with(discount).await;
        let new = it.hold_with_code(&[0, 1]).await;

        check!(it.send_move(&it.order, &new, json!({})).await => 200, .toPay == 0.0, .toRefund == 0.0);
        check!(it.read(&new).await => .totalAmount == 120.0, .discount == 40.0, .promotion == "GIFT");
    }
}

#[tokio::test]
async fn fixed_discount_is_carried_to_a_date_without_its_code() {
    let it = Discounted::with(json!({"perBooking": 40})).await;
    let new = it.hold(&[0, 1]).await;

    check!(it.send_move(&it.order, &new, json!({})).await => 200, .newAmount == 120.0, .toPay == 0.0);
    check!(refund(&it.server, &new).await => .refunds[*].amount == [120.0]);
}

#[tokio::test]
async fn one_ticket_of_a_group_keeps_its_discount() {
    let it = Discounted::with(json!({"percent": 25, "minPlaces": 2})).await;

    let equal = it.hold(&[0]).await;
    check!(it.send_move(&it.order, &equal, json!({"places": [0]})).await
        => 200, .newAmount == 60.0, .toPay == 0.0, .toRefund == 0.0);

    // The code does not apply on the new date, so a dearer seat gets no more than was granted.
    let dearer = it.hold(&[3]).await;
    check!(it.send_move(&it.order, &dearer, json!({"tender": "card"})).await
        => 200, .newAmount == 230.0, .toPay == 170.0);
}

/// As one amount it would stay with the last ticket, and a return of the other would pay its full price.
#[tokio::test]
async fn dry_run_names_a_discount_per_ticket_that_several_tickets_lose() {
    let it = Discounted::with(json!({"percent": 25})).await;
    let dry_run = json!({"dryRun": true, "tender": "card"});

    let without_code = it.hold(&[0, 1]).await;
    check!(it.send_move(&it.order, &without_code, dry_run.clone()).await
        => 200, .toPay == 40.0, .discountLost == 40.0);

    let with_code = it.hold_with_code(&[0, 1]).await;
    check!(it.send_move(&it.order, &with_code, dry_run).await => 200, .toPay == 0.0, .discountLost == null);
}

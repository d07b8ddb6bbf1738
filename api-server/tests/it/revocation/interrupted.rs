//! Changes of one date, and the deletion of an account, whose server dies. Nobody repeats the request.

use serde_json::json;

use super::account;
use crate::harness::{Server, visa};
use crate::mime::Part;
use crate::support::guests::{holds, pays, settle};
use crate::support::transfers::{ANN, BEN, Order, emails_to, scan};

fn count_emails(server: &Server, to: &str, subject: &str) -> usize {
    let emails = emails_to(server, to).into_iter().map(|email| Part::parse(&email));
    emails.filter(|email| email.header("Subject").starts_with(subject)).count()
}

/// Runs a case with each number of commands after which its server can die.
async fn at_each_command(case: impl AsyncFn(&Server, u64)) {
    for commands in 1.. {
        let server = Server::new();
        case(&server, commands).await;
        if !server.was_interrupted() {
            return;
        }
    }
}

#[tokio::test]
async fn correction_of_one_date_sends_its_emails_or_changes_nothing() {
    at_each_command(async |server, commands| {
        let order = Order::new(server).await;
        server.skip_feeds().await;

        server.stop_after(commands);
        http!(server, "organiser" PUT ("{}/buyer", order.path()) {"email": BEN});
        server.recover().await;

        let expected = usize::from(scan(server, order.first_code(0)).await.status == 409);
        assert_eq!(count_emails(server, ANN, "Another address"), expected, "{commands}");
        assert_eq!(count_emails(server, BEN, ""), expected, "{commands}");
    })
    .await;
}

#[tokio::test]
async fn new_codes_of_one_date_end_all_codes_and_send_one_email() {
    at_each_command(async |server, commands| {
        let order = Order::new(server).await;
        server.skip_feeds().await;

        server.stop_after(commands);
        http!(server, bearer(order.token) POST ("{}/new-codes", order.path()));
        server.recover().await;

        for place in 0..3 {
            check!(scan(server, order.first_code(place)).await => 409 "ticket-replaced");
        }
        assert_eq!(count_emails(server, ANN, "New ticket codes"), 1, "{commands}");
    })
    .await;
}

#[tokio::test]
async fn friend_whose_ticket_is_taken_back_is_told_and_forgotten() {
    at_each_command(async |server, commands| {
        let order = Order::new(server).await;
        check!(order.send(0, BEN).await => 200);
        let friend = order.holder(0).await;
        server.skip_feeds().await;

        server.stop_after(commands);
        order.take_back(0).await;
        server.recover().await;

        assert_eq!(count_emails(server, BEN, "Your ticket was taken back"), 1, "{commands}");
        assert!(server.cluster.person(friend).await.is_err(), "{commands}");
    })
    .await;
}

#[tokio::test]
async fn deletion_of_an_account_reaches_all_of_its_data() {
    at_each_command(async |server, commands| {
        let order = Order::new(server).await;
        let ann = account(server, ANN).await;
        settle(server).await;
        server.skip_feeds().await;

        server.stop_after(commands);
        http!(server, token_in(ann) DELETE "/users/me" {"password": "correct horse"});
        server.recover().await;

        http!(server, "organiser" GET (order.path()) => lacks ["Bea", ANN]);
        assert!(server.cluster.user_by_email(ANN).await.is_err(), "{commands}");
        assert_eq!(server.cluster.guest(ANN).await, Ok(None), "{commands}");
    })
    .await;
}

#[tokio::test]
async fn deletion_of_an_account_reaches_a_declined_hold_that_no_list_shows() {
    let (server, event, seats) = Server::with_seats().await;
    let server = &server;
    let declined = holds(server, &event, &[&seats[0]], ANN, "").await;
    let mut payment = visa(80);
    payment["paymentMethodId"] = json!("pm_card_visa_chargeDeclined");
    http!(server, token_in(declined) POST "/bookings/{declined}/payment" with payment => 402);

    // The erasure of another order must not delete the only record of that hold.
    let other = holds(server, &event, &[&seats[1]], ANN, "").await;
    pays(server, &other).await;
    settle(server).await;
    http!(server, token_in(other) DELETE "/bookings/{other}/buyer" => 204);

    let ann = account(server, ANN).await;
    http!(server, token_in(ann) GET "/users/me/guest-bookings" => .bookings len 0);
    http!(server, token_in(ann) GET "/users/me/export" => .bookings len 1);
    http!(server, token_in(ann) DELETE "/users/me" {"password": "correct horse"} => 204);

    let hold = server.cluster.booking_now(declined.id().parse().unwrap()).await;
    assert_eq!(hold.extras.buyer, None);
}

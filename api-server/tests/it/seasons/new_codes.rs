//! New codes for several dates reach every ticket, and cause one email for each person.

use crate::harness::Server;
use crate::mime::Part;
use crate::support::seasons::{Season, Subscriber};
use crate::support::transfers::emails_to;

#[tokio::test]
async fn new_codes_through_a_used_date_bring_one_email_with_the_other_dates() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let alice = Subscriber::new(&season, &[0]).await;
    let used = http!(server, "alice" GET ("/bookings/{}", alice.booking(0)) => 200);
    http!(server, "door" POST "/tickets/redeem" {"code": used.text_at("/tickets/0/code"), "door": "North"} => 200);

    http!(server, "alice" POST ("/bookings/{}/new-codes", alice.booking(0)) => 200);

    let emails = emails_to(server, "alice@example.com");
    assert_eq!(emails.len(), 1);
    let text = Part::parse(&emails[0]).text("text/plain");
    check!(text => has [alice.booking(1), alice.booking(2)]);
}

#[tokio::test]
async fn friend_who_holds_all_dates_gets_their_new_codes_in_one_email() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let alice = Subscriber::new(&season, &[0]).await;
    for date in 0..3 {
        alice.send(date).await;
    }

    http!(server, "alice" POST ("/bookings/{}/new-codes", alice.booking(0)) => 200);

    let emails = emails_to(server, "bo@example.org");
    assert_eq!(emails.len(), 1);
    assert_eq!(Part::parse(&emails[0]).all("application/pdf").len(), 3);
}

#[tokio::test]
async fn subscriber_leaves_with_the_card_that_was_replaced_while_they_were_inside() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let alice = Subscriber::new(&season, &[0]).await;
    let (old, event) = (alice.card().await, &season.events[0]);
    http!(server, "organiser" POST "/tickets/redeem" {"code": old, "eventId": event, "door": "North"} => 200);
    let new = alice.report_loss(0).await.remove(0);

    http!(server, "organiser" POST "/tickets/leave" {"code": old, "eventId": event, "door": "North"} => 200);

    check!(alice.scan(&old, 0).await => 409 "ticket-replaced");
    check!(alice.scan(&new, 0).await => 200);
}

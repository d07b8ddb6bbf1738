//! New codes for several dates follow the same rules, whether or not the root decides them.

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
async fn new_codes_are_refused_and_change_nothing_if_friends_hold_all_tickets() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let alice = Subscriber::new(&season, &[0]).await;
    for date in 0..3 {
        alice.send(date).await;
    }
    let before = server.cluster.records().await;

    http!(server, "alice" POST ("/bookings/{}/new-codes", alice.booking(0)) => 409 "booking-state-conflict");

    assert_eq!(server.cluster.changed_since(&before).await, []);
}

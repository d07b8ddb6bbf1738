//! Lists that are offered in batches, to a season whose first date has more than a page of bookings.

use std::ops::RangeInclusive;
use std::sync::atomic::Ordering;

use serde_json::{Value, json};

use super::renewals::pay;
use crate::harness::{Reply, Server, cash};
use crate::support::seasons::{Season, dates, in_days, renewal_tokens, subscriber};

/// A page of bookings has 500.
const OFFERED: u32 = 504;

/// Returns the subscribers of these seats. They have no address, so that nobody writes their emails.
fn fans(seats: RangeInclusive<u32>) -> Value {
    let fan = |seat: u32| {
        let places = subscriber("fan", &[seat])["places"].take();
        json!({"name": format!("Fan {seat}"), "places": places})
    };
    seats.map(fan).collect()
}

/// Returns a season whose first [`OFFERED`] seats have renewals, and whose server has read them.
async fn large_season(server: &Server, date_count: u64) -> Season<'_> {
    let plan = "section,row,seat,last-seat,category\nBALCONY,A,1,520,Balcony\nFLOOR,B,1,2,Floor";
    let venue = http!(server, "organiser" POST "/venues"
        {"name": "Stadium", "city": "Kiel", "country": "DE", "seatList": plan} => 201);
    let season = Season::of(server, dates(server, &venue.id(), date_count).await, json!({})).await;

    for seats in [1..=250, 251..=500, 501..=OFFERED] {
        check!(season.offer(&fans(seats)).await => 200, .refused len 0);
    }
    season
}

/// Returns the number of times that a server has begun to read all bookings of a date.
fn scan_count(server: &Server) -> u64 {
    server.cluster.faults.scans_begun.load(Ordering::SeqCst)
}

async fn check_list(season: &Season<'_>, subscribers: &Value) -> Reply {
    http!(season.server, "organiser" POST ("/seasons/{}/renewals?dryRun=true", season.id)
        {"renewUntil": in_days(season.server, 10), "subscribers": subscribers})
}

#[tokio::test]
async fn further_batches_do_not_read_the_earlier_renewals_again() {
    let server = &Server::new();
    let season = large_season(server, 2).await;

    let before = scan_count(server);
    for first in [505, 507, 509, 511] {
        check!(season.offer(&fans(first..=first + 1)).await => .kept == 2);
    }
    // On a slow machine, the server may forget what it has read.
    assert!(scan_count(server) - before <= 1);
}

/// A stadium keeps a seat for each subscriber, so reading them for each would cost the square of their number.
#[tokio::test]
async fn emails_and_payment_of_a_renewal_do_not_read_the_kept_seats() {
    let server = &Server::new();
    let season = Season::kept(server).await;
    let kept_seats_read = || server.cluster.faults.kept_seats_read.swap(0, Ordering::SeqCst);
    kept_seats_read();

    check!(season.offer(&json!([subscriber("ann", &[1])])).await => .kept == 1);
    let token = renewal_tokens(server, "ann").await.remove(0);
    check!(pay(server, &token, 100.0).await => 200);
    server.send_emails().await;
    assert_eq!(kept_seats_read(), 0);

    // The organiser's view does list them.
    http!(server, "organiser" GET ("/events/{}/terms", season.events[0]) => 200);
    assert!(kept_seats_read() > 0);
}

#[tokio::test]
async fn batch_sees_what_another_server_has_offered_sold_and_withdrawn() {
    let server = &Server::new();
    let season = large_season(server, 2).await;
    let other = &server.sibling();
    let elsewhere = Season { server: other, id: season.id.clone(), events: season.events.clone() };

    check!(elsewhere.offer(&json!([subscriber("ann", &[505])])).await => .kept == 1);
    let seats = other.seats(&season.events[0]).await;
    let held = http!(other, "organiser" POST ("/seasons/{}/desk-bookings", season.id)
        {"seatIds": [seats[509]], "buyer": {"name": "Bo", "email": "bo@example.org"}} => 201);
    check!(season.offer(&json!([subscriber("ann", &[505])])).await => .kept == 0, .repeated == 1);

    let list = json!([subscriber("ann", &[515]), subscriber("bo", &[516])]);
    let checked =
        check!(check_list(&season, &list).await => .duplicates len 1, .duplicates[0].index == 0);

    http!(other, "organiser" POST "/bookings/{held}/confirm-direct" with cash(100) => 200);
    http!(other, "organiser" DELETE ("/bookings/{}/season", checked.text_at("/duplicates/0/bookingId")) => 204);
    check!(check_list(&season, &list).await => .duplicates len 1, .duplicates[0].index == 1);
}

#[tokio::test]
async fn batches_after_a_cancellation_do_not_read_the_moved_renewals_again() {
    let server = &Server::new();
    let season = large_season(server, 3).await;
    check!(season.offer(&fans(505..=512)).await => .kept == 8);
    season.cancel(0).await;
    for seats in [1..=250, 251..=500] {
        check!(season.offer(&fans(seats)).await => 200, .refused len 0);
    }

    let before = scan_count(server);
    for first in [501, 503, 505, 507] {
        check!(season.offer(&fans(first..=first + 1)).await => .kept == 2);
    }
    assert!(scan_count(server) - before <= 1);
    http!(server, anyone GET ("/seasons/{}", season.id) => .status == "INTERRUPTED");
}

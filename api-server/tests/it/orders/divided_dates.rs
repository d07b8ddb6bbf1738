//! A restore has kept a refund or an exchange of the remaining dates on only some of them, and has lost its operation.

use std::sync::Arc;
use std::time::Duration;

use api_app::orders::moves::repair;
use rowlock_client::operations::{Lease, OperationFilter, Runner};
use rowlock_client::types::{BookingId, ShardId};
use rowlock_facts::dates_change::{Date, divided, suspected};
use serde_json::{Value, json};

use crate::crash_points::CrashPoint;
use crate::harness::Server;
use crate::support::seasons::{Season, Subscriber, subscriber};

/// Alice's season ticket for seat 0 on three dates.
struct Sold {
    server: Server,
    season: String,
    events: Vec<String>,
    bookings: Vec<String>,
}

impl Sold {
    async fn new() -> Self {
        Self::with_seats(&[0]).await
    }

    async fn with_seats(seats: &[usize]) -> Self {
        let server = Server::new();
        let season = Season::open(&server).await;
        let bookings = Subscriber::new(&season, seats).await.ticket.texts("/dates/*/bookingId");
        let (season, events) = (season.id.clone(), season.events.clone());
        Self { server, season, events, bookings }
    }

    /// Returns a copy in which only the first date has a change, and which has no operation for it.
    async fn divided_by(&self, action: &str, body: &Value) -> Self {
        self.cut_after(0, action, body).await
    }

    fn copy(&self) -> Self {
        Self {
            server: Server::over(self.server.cluster.copy(), Arc::clone(&self.server.app.provider)),
            season: self.season.clone(),
            events: self.events.clone(),
            bookings: self.bookings.clone(),
        }
    }

    /// Returns a copy in which a change ends with its part on this date, and which has no operation for it.
    async fn cut_after(&self, date: usize, action: &str, body: &Value) -> Self {
        let changes = async |sold: &Self| {
            let ledger = &sold.dates().await[date].order.ledger;
            ledger.refund_keys.len() + ledger.exchange_keys.len()
        };
        let before = changes(self).await;

        for commands in 1..60 {
            let copy = self.copy();
            copy.server.stop_after(commands);
            let path = format!("/bookings/{}/{action}", self.bookings[0]);
            copy.server.post(&path, "organiser", body.clone()).await;
            copy.server.until_idle().await;
            copy.server.stop_after(u64::MAX);

            if changes(&copy).await > before {
                copy.lose_operations().await;
                return copy;
            }
        }
        panic!("the change never reached the date");
    }

    async fn subscribed_seats(&self) -> Vec<String> {
        let path = format!("/bookings/{}/subscription", self.bookings[0]);
        http!(self.server, "organiser" GET path => 200).texts("/places/*/seatNumber")
    }

    async fn refund_of(&self, seat: usize) -> Value {
        let seats = self.server.seats(&self.events[0]).await;
        json!({"dates": "remaining", "reason": "ill", "seatIds": [seats[seat]]})
    }

    async fn admit(&self, date: usize, place: usize) {
        let order = http!(self.server, "organiser" GET ("/bookings/{}", self.bookings[date]));
        let ticket = order.text_at(&format!("/tickets/{place}/ticketId"));
        self.server
            .post("/tickets/redeem", "organiser", json!({"ticketId": ticket, "door": "North"}))
            .await;
    }

    async fn lose_operations(&self) {
        let client = &self.server.cluster;
        for listed in client.operations(ShardId(0), &OperationFilter::default()).await.unwrap() {
            let open = client.operation(listed.id).await.unwrap().value.unwrap();
            let runner = Runner { holder: 1, now_ms: client.clock_ms() };
            let mut lease = Lease::take(client, open, runner).await.unwrap();
            lease.finish(br#"{"skippedDates":[]}"#.to_vec()).await.unwrap();
        }
    }

    async fn dates(&self) -> Vec<Date> {
        let mut dates = Vec::new();
        for id in &self.bookings {
            dates.push(Date::read(&self.server.cluster, id.parse().unwrap()).await.unwrap());
        }
        dates
    }

    /// Returns the amounts of each date's refunds.
    async fn refunds(&self) -> Vec<Vec<u64>> {
        let amounts = |date: &Date| date.order.extras.refunds.iter().map(|it| it.amount).collect();
        self.dates().await.iter().map(amounts).collect()
    }

    /// Returns the positions of the dates that the marks show as missed.
    async fn missed(&self) -> Vec<usize> {
        self.positions(divided(&self.dates().await).into_iter().flat_map(|it| it.missed))
    }

    /// The same for data without marks, as an earlier release has stored it.
    async fn suspected(&self) -> Vec<usize> {
        let dates = self.dates().await.into_iter().map(|date| Date { mark: None, ..date });
        let found = suspected(&Vec::from_iter(dates), |_| true);
        self.positions(found.into_iter().map(|it| it.missed))
    }

    fn positions(&self, bookings: impl Iterator<Item = BookingId>) -> Vec<usize> {
        bookings
            .map(|id| self.bookings.iter().position(|it| *it == id.to_string()).unwrap())
            .collect()
    }

    async fn repair(&self) {
        repair::check_for_search(&self.server.app, "search").await.unwrap();
    }

    async fn states(&self) -> Vec<String> {
        let (id, events) = (self.season.clone(), self.events.clone());
        Season { server: &self.server, id, events }.states().await
    }

    async fn exchange(&self) -> Value {
        json!({"dates": "remaining", "seatIds": [self.server.seats(&self.events[0]).await[1]]})
    }
}

fn refund() -> Value {
    json!({"dates": "remaining", "reason": "ill"})
}

#[tokio::test]
async fn missed_dates_get_the_refund_or_the_exchange_that_the_first_has_kept() {
    let sold = Sold::new().await;
    for (action, body, after) in
        [("refund", refund(), "AAAAA"), ("exchange", sold.exchange().await, "ASAAA")]
    {
        let restored = sold.divided_by(action, &body).await;
        assert_eq!(restored.missed().await, [1, 2], "{action}");
        assert_eq!(restored.suspected().await, [1, 2], "{action}");

        restored.repair().await;

        assert_eq!(restored.states().await, [after; 3], "{action}");
        assert!(restored.missed().await.is_empty(), "{action}");
        assert!(restored.suspected().await.is_empty(), "{action}");
    }
}

#[tokio::test]
async fn missed_dates_get_their_shares_of_an_amount_unless_staff_have_refunded_them() {
    let goodwill = json!({"dates": "remaining", "reason": "noise", "amount": 30});
    let sold = Sold::new().await.divided_by("refund", &goodwill).await;
    assert_eq!((sold.missed().await, sold.suspected().await), (vec![1, 2], vec![1, 2]));

    let by_staff = sold.copy();
    http!(by_staff.server, "organiser" POST ("/bookings/{}/refund", sold.bookings[1]) {"reason": "noise", "amount": 7} => 200);
    assert_eq!(by_staff.missed().await, [2]);

    for (restored, second) in [(sold, 1_000), (by_staff, 700)] {
        restored.repair().await;
        restored.repair().await;

        assert_eq!(restored.refunds().await, [[1_000], [second], [1_000]]);
        assert!(restored.missed().await.is_empty() && restored.suspected().await.is_empty());
    }
}

#[tokio::test]
async fn amount_that_the_desk_has_paid_is_left_to_staff() {
    let in_cash = json!({"dates": "remaining", "reason": "noise", "amount": 30, "tender": "cash"});
    let sold = Sold::new().await.divided_by("refund", &in_cash).await;

    sold.repair().await;

    assert_eq!(sold.missed().await, [1, 2]);
}

#[tokio::test]
async fn date_that_staff_have_reseated_since_the_restore_keeps_its_seat() {
    let sold = Sold::new().await;
    let sold = sold.divided_by("refund", &refund()).await;
    let seats = sold.server.seats(&sold.events[2]).await;
    http!(sold.server, "organiser" POST ("/bookings/{}/exchange", sold.bookings[2]) {"seatIds": [seats[1]]} => 200);

    sold.repair().await;

    assert_eq!(sold.states().await, ["AAAAA", "AAAAA", "ASAAA"]);
}

#[tokio::test]
async fn subscription_follows_a_change_whether_or_not_a_date_has_missed_it() {
    let sold = Sold::with_seats(&[0, 1]).await;
    for last_reached in [0, 2] {
        let restored = sold.cut_after(last_reached, "refund", &sold.refund_of(0).await).await;
        assert_eq!(restored.subscribed_seats().await, ["1", "2"]);

        restored.repair().await;

        assert_eq!(restored.subscribed_seats().await, ["2"], "{last_reached}");
    }
}

#[tokio::test]
async fn repair_keeps_the_places_that_staff_have_set_since_the_change() {
    let sold = Sold::with_seats(&[0, 1]).await;
    for last_reached in [0, 2] {
        let restored = sold.cut_after(last_reached, "refund", &sold.refund_of(0).await).await;
        let path = format!("/bookings/{}/subscription", restored.bookings[0]);
        let places = json!({"places": subscriber("anybody", &[1])["places"]});
        http!(restored.server, "organiser" PUT path with places => 200);

        restored.repair().await;

        assert_eq!(restored.states().await, ["ASAAA"; 3]);
        assert_eq!(restored.subscribed_seats().await, ["1"], "{last_reached}");
    }
}

#[tokio::test]
async fn date_that_has_lost_two_changes_is_reported() {
    let sold = Sold::with_seats(&[0, 1]).await;
    let backup = sold.dates().await.remove(2);
    let path = format!("/bookings/{}/refund", sold.bookings[0]);
    for seat in [0, 1] {
        let body = sold.refund_of(seat).await;
        http!(sold.server, "organiser" POST path with body => 200);

        let mut dates = sold.dates().await;
        assert!(divided(&dates).is_empty() && suspected(&dates, |_| true).is_empty());

        dates[2] = backup.clone();
        let proven = divided(&dates).into_iter().flat_map(|it| it.missed);
        let all = proven.chain(suspected(&dates, |_| true).into_iter().map(|it| it.missed));
        assert_eq!(sold.positions(all), [2], "reported once after the refund of seat {seat}");
    }
}

#[tokio::test]
async fn used_ticket_keeps_a_missed_date_only_if_the_refund_has_named_its_seat() {
    let sold = Sold::with_seats(&[0, 1]).await;
    let sold = sold.divided_by("refund", &sold.refund_of(0).await).await;
    sold.admit(1, 0).await;
    sold.admit(2, 1).await;
    assert_eq!(sold.missed().await, [2]);

    sold.repair().await;

    assert_eq!(sold.states().await, ["ASAAA", "SSAAA", "ASAAA"]);
}

#[tokio::test]
async fn paused_runner_leaves_the_mark_of_a_skipped_date() {
    let sold = Sold::new().await;
    let path = format!("/bookings/{}/refund", sold.bookings[0]);
    let mut skips = 0;

    for command in 0..60 {
        let copy = sold.copy();
        let gate = CrashPoint::new(command);
        *copy.server.cluster.faults.before_command.lock().unwrap() = Some(Arc::clone(&gate));
        let mut request = Box::pin(copy.server.post(&path, "organiser", refund()));
        tokio::select! {
            _ = &mut request => break,
            () = gate.stopped() => {}
        }

        // The successor skips the last date if its ticket is still there to be used.
        copy.admit(2, 0).await;
        let successor = copy.server.sibling();
        Box::pin(api_app::operations::round(&successor.app, Duration::from_hours(1))).await;
        successor.until_idle().await;
        let is_skipped = async || copy.dates().await.remove(2).mark.is_some_and(|it| it.is_skipped);
        let was_skipped = is_skipped().await;

        gate.open();
        request.await;
        copy.server.until_idle().await;

        assert!(!was_skipped || is_skipped().await, "command {command}");
        assert!(suspected(&copy.dates().await, |_| true).is_empty(), "command {command}");
        skips += usize::from(was_skipped);
    }
    assert!(skips > 0);
}

#[tokio::test]
async fn dates_that_staff_change_one_by_one_are_not_divided() {
    let sold = Sold::new().await;
    let seats = sold.server.seats(&sold.events[1]).await;
    http!(sold.server, "organiser" POST ("/bookings/{}/refund", sold.bookings[0]) {"reason": "ill"} => 200);
    http!(sold.server, "organiser" POST ("/bookings/{}/exchange", sold.bookings[1]) {"seatIds": [seats[1]]} => 200);

    assert!(sold.missed().await.is_empty() && sold.suspected().await.is_empty());
    sold.repair().await;
    assert_eq!(sold.states().await, ["AAAAA", "ASAAA", "SAAAA"]);
}

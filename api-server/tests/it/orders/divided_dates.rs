//! A restore has kept a refund or an exchange of the remaining dates on only some of them, and has lost its operation.

use std::sync::Arc;

use api_app::orders::moves::repair;
use rowlock_client::operations::{Lease, OperationFilter, Runner};
use rowlock_client::types::{BookingId, ShardId};
use rowlock_facts::dates_change::{Date, divided, suspected};
use serde_json::{Value, json};

use crate::harness::Server;
use crate::support::seasons::{Season, Subscriber};

/// Alice's season ticket for seat 0 on three dates.
struct Sold {
    server: Server,
    season: String,
    events: Vec<String>,
    bookings: Vec<String>,
}

impl Sold {
    async fn new() -> Self {
        let server = Server::new();
        let season = Season::open(&server).await;
        let bookings = Subscriber::new(&season, &[0]).await.ticket.texts("/dates/*/bookingId");
        let (season, events) = (season.id.clone(), season.events.clone());
        Self { server, season, events, bookings }
    }

    /// Returns a copy in which only the first date has a change, and which has no operation for it.
    async fn divided_by(&self, action: &str, body: &Value) -> Self {
        for commands in 1..30 {
            let provider = Arc::clone(&self.server.app.provider);
            let copy = Self {
                server: Server::over(self.server.cluster.copy(), provider),
                season: self.season.clone(),
                events: self.events.clone(),
                bookings: self.bookings.clone(),
            };
            copy.server.stop_after(commands);
            let path = format!("/bookings/{}/{action}", self.bookings[0]);
            copy.server.post(&path, "organiser", body.clone()).await;
            copy.server.until_idle().await;
            copy.server.stop_after(u64::MAX);

            let ledger = &copy.dates().await[0].order.ledger;
            if !ledger.refund_keys.is_empty() || !ledger.exchange_keys.is_empty() {
                copy.lose_operations().await;
                return copy;
            }
        }
        panic!("the change never reached the first date");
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
async fn amount_is_left_to_staff_and_reported_until_they_have_refunded_each_date() {
    let goodwill = json!({"dates": "remaining", "reason": "noise", "amount": 30});
    let sold = Sold::new().await.divided_by("refund", &goodwill).await;

    sold.repair().await;
    assert_eq!((sold.missed().await, sold.suspected().await), (vec![1, 2], vec![1, 2]));

    http!(sold.server, "organiser" POST ("/bookings/{}/refund", sold.bookings[1]) {"reason": "noise", "amount": 10} => 200);
    assert_eq!((sold.missed().await, sold.suspected().await), (vec![2], vec![2]));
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
async fn dates_that_staff_change_one_by_one_are_not_divided() {
    let sold = Sold::new().await;
    let seats = sold.server.seats(&sold.events[1]).await;
    http!(sold.server, "organiser" POST ("/bookings/{}/refund", sold.bookings[0]) {"reason": "ill"} => 200);
    http!(sold.server, "organiser" POST ("/bookings/{}/exchange", sold.bookings[1]) {"seatIds": [seats[1]]} => 200);

    assert!(sold.missed().await.is_empty() && sold.suspected().await.is_empty());
    sold.repair().await;
    assert_eq!(sold.states().await, ["AAAAA", "ASAAA", "SAAAA"]);
}

//! Steps that change the seating plan. The oracle learns nothing of them, since everybody must keep their seats.

use std::time::Duration;

use serde_json::json;

use crate::scenario::{Scenario, Step, Stop};
use crate::server::seat_map;

const HALL_ROUTE: &str = "PUT /venues/{}/seat-map";
const INDEX_TIMEOUT: Duration = Duration::from_secs(60);

impl Scenario<'_> {
    /// Removes seat 4, which nobody has, and adds seat 5.
    pub(crate) async fn change_plan(&mut self) -> Step {
        self.wait_until_hall_has_dates().await;
        let plan = json!({"seatMap": seat_map(&[1, 2, 3, 5])});
        self.change(self.staff(HALL_ROUTE, &[&self.venue]).with(plan)).await?;

        for event in self.events.values() {
            let hall = self.server.require(self.staff("GET /events/{}/seats", &[&event.id])).await;
            let numbers = hall.texts("/seats/*/seatNumber");
            assert!(numbers.iter().any(|number| number == "5"), "{} has the old plan", event.id);
        }
        self.finish_step().await;
        Ok(())
    }

    /// Tries to remove seat 1 from the hall, and then from the last night that was bought or offered.
    pub(crate) async fn remove_seat(&mut self) -> Step {
        self.wait_until_hall_has_dates().await;
        let plan = json!({"seatMap": seat_map(&[2, 3, 4])});
        let last_night = if self.cell.is_single() { 0 } else { 2 };

        let of_hall = self.staff(HALL_ROUTE, &[&self.venue]);
        let of_night = self.staff("PUT /events/{}/seat-map", &[&self.events[&last_night].id]);
        for request in [of_hall, of_night] {
            if let Err(failed @ Stop::Failed(_)) = self.change(request.with(plan.clone())).await {
                return Err(failed);
            }
        }
        self.finish_step().await;
        Ok(())
    }

    /// The server finds a hall's dates in the search index, which follows the feed in the background.
    async fn wait_until_hall_has_dates(&self) {
        let has_all = || {
            let index = &self.server.app.index;
            let found = index.events_at_venue(self.venue.parse().unwrap(), 0..u64::MAX).unwrap();
            self.events.values().all(|event| found.keys().any(|id| id.to_string() == event.id))
        };
        let waiting = async {
            while !has_all() {
                tokio::task::yield_now().await;
            }
        };
        tokio::time::timeout(INDEX_TIMEOUT, waiting).await.expect("the index lacks a date");
    }
}

//! A festival of two days.

use axum::http::Method;
use jiff::tz::TimeZone;
use jiff::{Timestamp, ToSpan as _};
use serde_json::{Value, json};

use crate::harness::{Reply, Server};

pub(crate) struct Festival {
    pub(crate) server: Server,
    pub(crate) event: String,
    pub(crate) pit: String,
}

impl Festival {
    /// The hall takes three people a day. One day is today, the other tomorrow.
    pub(crate) async fn new() -> Self {
        let server = Server::new();
        let (event, pit) = server.event_with_floor().await;
        let festival = Self { server, event, pit };
        let types = ["Friday", "Saturday", "Weekend pass"].map(|name| json!({"name": name}));
        let set = festival.put("ticket-types", json!({"ticketTypes": types})).await;
        assert_eq!(set.status, 200, "{}", set.text);
        let set = festival.put("capacities", festival.days(3).await).await;
        assert_eq!(set.status, 200, "{}", set.text);
        assert_eq!(set.at("/capacities/1/available"), 3);
        festival
    }

    pub(crate) async fn put(&self, name: &str, body: Value) -> Reply {
        let path = format!("/events/{}/{name}", self.event);
        self.server.call(Method::PUT, &path, "organiser", "", Some(body)).await
    }

    pub(crate) async fn days(&self, places: u32) -> Value {
        let event = self.server.get(&format!("/events/{}", self.event), "").await;
        let zone = TimeZone::get(event.text_at("/timeZone")).unwrap();
        let now = i64::try_from(self.server.cluster.clock_ms()).unwrap();
        let now = Timestamp::from_millisecond(now).unwrap().to_zoned_datetime(zone).datetime();
        // A night belongs to the day before.
        let today = now.checked_sub(6.hours()).unwrap().date();
        let day = |name: &str, date: jiff::civil::Date| {
            let types = [name, "Weekend pass"];
            json!({"name": name, "places": places, "ticketTypes": types, "date": date.to_string()})
        };
        let days = [day("Friday", today), day("Saturday", today.tomorrow().unwrap())];
        json!({"capacities": days})
    }

    pub(crate) async fn hold(&self, who: &str, quantity: usize, ticket_type: &str) -> Reply {
        let types = vec![ticket_type; quantity];
        let areas = json!([{"areaId": self.pit, "quantity": quantity, "ticketTypes": types}]);
        let body = json!({"eventId": self.event, "areas": areas});
        self.server.post("/bookings", who, body).await
    }

    /// Tickets that are left of each type.
    pub(crate) async fn left(&self) -> Vec<u64> {
        let prices = self.server.get(&format!("/events/{}/prices", self.event), "").await;
        let types = prices.at("/ticketTypes").as_array().unwrap().iter();
        types.map(|it| it["available"].as_u64().unwrap()).collect()
    }

    pub(crate) async fn scan(&self, paid: &Reply, ticket: usize) -> Reply {
        let ticket = paid.text_at(&format!("/tickets/{ticket}/ticketId"));
        let body = json!({"ticketId": ticket, "door": "North"});
        self.server.post("/tickets/redeem", "door", body).await
    }
}

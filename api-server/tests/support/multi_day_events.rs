//! A festival of two days.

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
        let (server, event, pit) = Server::with_floor().await;
        let festival = Self { server, event, pit };
        let types = ["Friday", "Saturday", "Weekend pass"].map(|name| json!({"name": name}));
        check!(festival.put("ticket-types", json!({"ticketTypes": types})).await => 200);
        check!(festival.put("capacities", festival.days(3).await).await => 200, .capacities[1].available == 3);
        festival
    }

    pub(crate) async fn put(&self, name: &str, body: Value) -> Reply {
        http!(self.server, "organiser" PUT ("/events/{}/{name}", self.event) with body)
    }

    pub(crate) async fn days(&self, places: u32) -> Value {
        let event = http!(self.server, anyone GET ("/events/{}", self.event));
        let zone = rowlock_client::zones::find(event.text_at("/timeZone")).unwrap();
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
        http!(self.server, who POST "/bookings" {"eventId": self.event, "areas": areas})
    }

    /// Tickets that are left of each type.
    pub(crate) async fn left(&self) -> Vec<u64> {
        let prices = http!(self.server, anyone GET ("/events/{}/prices", self.event));
        let types = prices.list("/ticketTypes").iter();
        types.map(|it| it["available"].as_u64().unwrap()).collect()
    }

    pub(crate) async fn scan(&self, paid: &Reply, ticket: usize) -> Reply {
        let ticket = paid.text_at(&format!("/tickets/{ticket}/ticketId"));
        http!(self.server, "door" POST "/tickets/redeem" {"ticketId": ticket, "door": "North"})
    }
}

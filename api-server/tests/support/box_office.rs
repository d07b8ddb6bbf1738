//! An organisation's event with a fee, for tests of what its seller Sam and its manager Max are shown.

use serde_json::{Value, json};

use crate::harness::{Reply, Server};
use crate::world::World;

pub(crate) const BUYER: &str = "bo@example.org";

/// Three seats in the balcony at 26.00, and two on the floor at 10.00. Each ticket has a fee of 1.50.
pub(crate) struct BoxOffice {
    pub(crate) world: World,
    pub(crate) event: String,
    pub(crate) seats: Vec<String>,
}

impl BoxOffice {
    pub(crate) async fn open() -> Self {
        let world = World::of_organisation().await;
        let server = &world.server;

        let venue = world.owned(api_testing::bodies::venue_body());
        let venue = http!(server, "admin" POST "/venues" with venue => 201).id();
        let prices = json!({"prices": {"Balcony": 26, "Floor": 10}});
        let event = server.event_by("admin", &venue, world.owned(prices)).await;
        http!(server, "max" PUT "/events/{event}/fees" {"fees": [{"name": "Booking fee", "perPlace": 1.5}]} => 200);

        let seats = server.seats(&event).await;
        Self { world, event, seats }
    }

    pub(crate) const fn server(&self) -> &Server {
        &self.world.server
    }

    /// Sells seats at the desk, with their fees.
    pub(crate) async fn sell(
        &self,
        clerk: &str,
        seats: &[String],
        tender: &str,
        buyer: Value,
    ) -> Reply {
        let (server, event) = (self.server(), &self.event);
        let held = http!(server, clerk POST "/events/{event}/bookings" {"seatIds": seats, "buyer": buyer} => 201);
        let sale =
            json!({"tender": tender, "amount": held.at("/totalAmount"), "reference": "till-1"});
        http!(server, clerk POST "/bookings/{held}/confirm-direct" with sale => 200)
    }

    pub(crate) async fn open_shift(&self, clerk: &str) {
        let opening = self.world.owned(json!({"currency": "USD", "cashFloat": 100}));
        http!(self.server(), clerk POST "/shifts" with opening => 201);
    }

    /// Returns the cash that the clerk's drawer should have.
    pub(crate) async fn expected_cash(&self, clerk: &str) -> Value {
        let listed =
            http!(self.server(), clerk GET ("/shifts?organisationId={}", self.world.organisation));
        let shifts = listed.list("/shifts");
        shifts.iter().find(|shift| shift["mine"] == true).unwrap()["expected"].clone()
    }
}

//! An organisation with a shop of its own. The caller `"shop"` is its API key, a seller's with only the shop's scopes.

use std::sync::OnceLock;

pub(crate) use api_testing::bodies::seat;
use rowlock_client::organisations::MemberRole;
use rowlock_client::subject;
use serde_json::{Value, json};

use crate::harness::{Reply, Server, changed, venue_with_floor};

/// The key is derived from its request, and so is the same in every test.
pub(crate) static KEY: OnceLock<String> = OnceLock::new();
pub(crate) const SCOPES: [&str; 2] = ["customers:act", "payments:write"];

#[derive(Clone, Default)]
pub(crate) struct OwnShop {
    pub(crate) organisation: String,
    pub(crate) venue: String,
    pub(crate) event: String,
}

impl OwnShop {
    /// Creates the organisation, whose owner is Sue, and an event that differs from the usual one in `changes`.
    pub(crate) async fn open(server: &Server, changes: Value) -> Self {
        let organisation = Self::organisation(server, "sue").await;
        let owner = json!({"organisationId": organisation});
        let venue =
            http!(server, "sue" POST "/venues" with changed(venue_with_floor(), &owner) => 201)
                .id();
        let event = server.event_by("sue", &venue, changed(owner, &changes)).await;
        Self { organisation, venue, event }
    }

    pub(crate) async fn organisation(server: &Server, owner: &str) -> String {
        let id = server
            .cluster
            .add_organisation(86, &[(subject::user_id(owner), MemberRole::Owner)])
            .await;
        let key = http!(server, "admin" POST "/organisations/{id}/api-keys" key "k"
            {"name": "Shop", "role": "seller", "scopes": SCOPES} => 201);
        assert_eq!(KEY.get_or_init(|| key.token().to_owned()), key.token());
        id.to_string()
    }

    pub(crate) async fn key(&self, server: &Server, role: &str, scopes: &[&str]) -> Reply {
        http!(server, "admin" POST ("/organisations/{}/api-keys", self.organisation)
            {"name": "Other", "role": role, "scopes": scopes} => 201)
    }

    pub(crate) async fn hold(&self, server: &Server, seat: u32) -> Reply {
        http!(server, "shop" POST ("/events/{}/holds", self.event) with order(seat) => 201)
    }

    /// Holds a seat, and goes as far as the charge of the intent `pay-1`.
    pub(crate) async fn charging(&self, server: &Server, seat: u32) -> Reply {
        let held = self.hold(server, seat).await;
        http!(server, "shop" POST "/bookings/{held}/attempts" {"amountMinor": 8000} => 201);
        http!(server, "shop" PUT "/bookings/{held}/attempts/1/intent" {"intent": "pay-1"} => 200)
    }

    pub(crate) async fn sell(&self, server: &Server, seat: u32) -> Reply {
        let held = self.charging(server, seat).await;
        http!(server, "shop" POST "/bookings/{held}/attempts/1/confirm" => 200, .state == "SOLD")
    }
}

pub(crate) fn order(number: u32) -> Value {
    json!({"customer": format!("c-{number}"), "seats": [seat(number)], "reference": format!("order-{number}")})
}

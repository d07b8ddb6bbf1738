//! A shop reaches its own customers' orders, and nothing else.

use api_app::identity::scopes::Scope;
use api_http::rules::Shops;
use rowlock_api_server::declarations;
use rowlock_client::engine::{BoxError, Engine, Payment, Provider, Recovered, Refund, Status};
use rowlock_client::key::request_key;
use rowlock_client::{CLUSTER, Client, subject};
use serde_json::{Value, json};

use super::open;
use crate::harness::{event_body, venue_body};
use crate::protocol::declarations::declared;
use crate::route_cases::{Audience, route_cases};
use crate::schemas;
use crate::support::own_shop::{OwnShop, SCOPES, order};
use crate::world::World;

#[tokio::test]
async fn routes_for_shops_refuse_other_keys_and_answer_as_documented() {
    for case in route_cases().iter().filter(|it| it.audience == Audience::Shop) {
        let world = World::new().await;
        let (server, path, body) = (&world.server, case.path_in(&world), case.body_in(&world));
        let send = async |token: &str| {
            server.call_with(case.method.clone(), &path, token, "", body.clone()).await
        };
        let rival = OwnShop { organisation: world.organisation.clone(), ..OwnShop::default() };
        let rival = rival.key(server, "manager", &Scope::ALL.map(Scope::as_str)).await;
        let door = world.shop.key(server, "door", &SCOPES).await;
        let personal = http!(server, "admin" POST "/users/me/api-keys" {"name": "Own", "scopes": SCOPES} => 201);
        let before = server.cluster.records().await;
        check!(send(rival.token()).await => 404);
        for token in [door.token(), personal.token(), &server.token_of("sue")] {
            check!(send(token).await => 403 "not-allowed");
        }
        assert_eq!(server.cluster.changed_since(&before).await, []);
        schemas::check(
            case,
            body.as_ref(),
            &check!(send(&server.token_of("shop")).await => success),
        );
    }
}

#[tokio::test]
async fn shared_routes_give_a_shop_nothing_of_other_buyers_or_organisations() {
    let world = World::of_organisation().await;
    let server = &world.server;
    let own = OwnShop { organisation: world.organisation.clone(), ..OwnShop::default() };
    let own = own.key(server, "manager", &SCOPES).await;
    let before = server.cluster.records().await;
    for case in route_cases().iter().filter(|it| it.audience != Audience::Shop) {
        if declarations().iter().any(|it| {
            it.method == case.method && it.api_path() == case.path && it.rules.shops != Shops::Never
        }) {
            let (path, body) = (case.path_in(&world).replace("?max=1", ""), case.body_in(&world));
            let named = format!("{path}?customer={}", subject::user_id("alice"));
            check!(server.call(case.method.clone(), &named, "shop", "", body.clone()).await => 404);
            check!(server.call_with(case.method.clone(), &path, own.token(), "", body.clone()).await => 403);
            if !path.starts_with("/events") {
                check!(server.call_with(case.method.clone(), &named, own.token(), "", body).await => 404);
            }
        }
    }
    assert_eq!(server.cluster.changed_since(&before).await, []);
}

#[tokio::test]
async fn empty_customer_is_refused_on_every_route_of_shops() {
    let world = World::of_organisation().await;
    let server = &world.server;
    let own = OwnShop { organisation: world.organisation.clone(), ..OwnShop::default() };
    let key = own.key(server, "manager", &Scope::ALL.map(Scope::as_str)).await;
    let before = server.cluster.records().await;

    for case in route_cases() {
        if declared(&format!("{} /api/v1{}", case.method, case.path)).rules.shops == Shops::Never {
            continue;
        }
        let path = case.path_in(&world).replace("?max=1", "");
        let send = async |query: &str, body: Option<Value>| {
            server
                .call_with(case.method.clone(), &format!("{path}{query}"), key.token(), "", body)
                .await
        };

        for query in ["?customer=", "?customer", "?customer=%20", "?customer=c-1&customer="] {
            check!(send(query, case.body_in(&world)).await => 422 "invalid", .field == "customer");
        }
        for customer in [json!(""), json!(" "), Value::Null] {
            check!(send("", Some(json!({"customer": customer}))).await => 422 "invalid", .field == "customer");
        }
    }
    assert_eq!(server.cluster.changed_since(&before).await, []);
}

#[tokio::test]
async fn named_customer_also_restricts_the_routes_on_which_a_key_has_its_own_rights() {
    let (server, shop, _) = open().await;
    let sold = shop.sell(&server, 1).await;
    let key = shop.key(&server, "manager", &Scope::ALL.map(Scope::as_str)).await;

    for path in
        [format!("/bookings/{sold}/receipts"), "/organisations/me/orders/order-1".to_owned()]
    {
        http!(server, token_in(key) GET "{path}" => 200);
        http!(server, token_in(key) GET "{path}?customer=c-1" => 200);
        http!(server, token_in(key) GET "{path}?customer=c-2" => 404 "booking-not-found");
        http!(server, token_in(key) GET "{path}?customer=" => 422 "invalid", .field == "customer");
    }
    http!(server, token_in(key) POST "/bookings/{sold}/exchange?customer=c-2" {"givePlaces": [0]} => 404);
}

#[tokio::test]
async fn empty_restriction_of_a_new_key_is_refused() {
    let (server, shop, _) = open().await;
    for (field, empty) in [
        ("eventId", json!("")),
        ("expiresAt", json!("")),
        ("role", json!("")),
        ("scopes", json!([])),
    ] {
        let mut key = json!({"name": "North", "role": "door", "scopes": ["tickets:redeem"]});
        key[field] = empty;
        for owner in ["/users/me".to_owned(), format!("/organisations/{}", shop.organisation)] {
            let reply = http!(server, "admin" POST "{owner}/api-keys" with key.clone());
            assert!(matches!(reply.status.as_u16(), 400 | 422), "{field}: {}", reply.text);
        }
    }
}

#[tokio::test]
async fn customer_with_the_id_of_a_user_is_somebody_else() {
    let (server, _, event) = open().await;
    for (seat, user) in [(1, CLUSTER), (2, subject::user_id("alice"))] {
        http!(server, "shop" POST "{event}/holds" {..order(seat), "customer": user.to_string()}
            => 201, .userId != user.to_string());
    }
}

#[tokio::test]
async fn key_without_the_new_scopes_gains_nothing() {
    let (server, shop, event) = open().await;
    let sold = shop.sell(&server, 1).await;
    let old =
        shop.key(&server, "manager", &["events:write", "bookings:read", "bookings:write"]).await;
    http!(server, token_in(old) GET "/bookings/{sold}" => 200, .tickets[0] omits "code");
    http!(server, token_in(old) GET "/bookings/{sold}?customer=c-1" => 403 "not-allowed");
    http!(server, token_in(old) POST "{event}/holds" with order(2) => 403 "not-allowed");
}

#[tokio::test]
async fn key_creates_events_in_its_organisation_without_naming_it() {
    let (server, shop, _) = open().await;
    let key = shop.key(&server, "manager", &["events:edit"]).await;
    let venue = http!(server, token_in(key) POST "/venues" with venue_body() => 201);
    http!(server, token_in(key) POST "/events" with event_body(&venue.id()) => 201, .organisationId == shop.organisation);
}

#[tokio::test]
async fn p6_shop_cannot_touch_a_payment_of_the_servers_provider() {
    let (server, shop, event) = open().await;
    let ordinary = server.book(&shop.event, "alice").await;
    http!(server, "shop" POST "/bookings/{ordinary}/attempts" {"amountMinor": 16000} => 403 "not-allowed");
    check!(server.pay_with(&ordinary.id(), "pm_card_threeDSecure2Required", "").await => success);
    let own = shop.hold(&server, 3).await;
    let id = own.id().parse().unwrap();
    server.cluster.begin_payment(id, 8000, CLUSTER, request_key()).await.unwrap();
    server.cluster.attach_intent(id, 1, "pi_1", CLUSTER, request_key()).await.unwrap();
    for held in [ordinary, own] {
        http!(server, "shop" PUT "/bookings/{held}/attempts/1/intent" {"intent": "pi_1"} => 403 "not-allowed");
        for step in ["authorize", "confirm", "fail"] {
            http!(server, "shop" POST "/bookings/{held}/attempts/1/{step}" with json!({}) => 403 "not-allowed");
        }
        http!(server, "shop" POST "/bookings/{held}/refunds/0/settle" {"reference": "re-1"} => 403 "not-allowed");
    }
    http!(server, "shop" GET "{event}/attempts" => .attempts len 0);
}

/// The provider of a program on the client crate. It has the name that providers get over HTTP by default.
pub(super) struct Namesake;

impl Provider for Namesake {
    fn name(&self) -> &'static str {
        "shop"
    }
    async fn create(&self, payment: &Payment) -> Result<String, BoxError> {
        Ok(payment.key.clone())
    }
    async fn charge(&self, _: &str) -> Result<Status, BoxError> {
        Ok(Status::Charged)
    }
    async fn status(&self, _: &str) -> Result<Status, BoxError> {
        Ok(Status::Charged)
    }
    async fn cancel(&self, _: &str) -> Result<Status, BoxError> {
        Ok(Status::Charged)
    }
    async fn refund(&self, refund: &Refund) -> Result<String, BoxError> {
        Ok(refund.key.clone())
    }
}

#[tokio::test]
async fn p6_shop_cannot_name_the_provider_of_another_program() {
    let (server, shop, _) = open().await;
    let charging = shop.charging(&server, 1).await;
    let sold = shop.sell(&server, 2).await;
    http!(server, "sue" POST "/bookings/{sold}/refund" {"reason": "ill"} => 200);
    let engine = Engine::from(Client::clone(&server.cluster));
    assert_eq!(Box::pin(engine.recover(&Namesake)).await.unwrap(), Recovered::default());
    http!(server, "shop" POST "/bookings/{charging}/attempts/1/confirm" => 200, .provider == "shop");
}

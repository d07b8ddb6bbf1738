//! Each route and page declares its rules, and the router enforces them.

use api_app::identity::scopes::Scope;
use api_http::incoming::{Declaration, Token};
use api_http::path::BASE;
use api_http::rules::{BodyLimit, Idempotency, Keys, SessionCheck};
use axum::http::Method;
use rowlock_api_server::declarations;
use serde_json::json;

use crate::route_cases::route_cases;
use crate::world::World;

/// Returns the declaration of a route such as `GET /api/v1/events`.
pub(crate) fn declared(route: &str) -> &'static Declaration {
    let found = declarations().iter().find(|it| format!("{} {}", it.method, it.path) == route);
    found.unwrap_or_else(|| panic!("there is no route {route}"))
}

fn in_api(route: &str) -> &'static Declaration {
    declared(&route.replacen(' ', &format!(" {BASE}"), 1))
}

#[test]
fn declarations_fit_their_methods_and_the_openapi_document() {
    for route in declarations() {
        let Declaration { method, path, rules, .. } = route;
        // Issuers and payment providers can only redirect, so their callbacks sign in and pay with a GET.
        let is_callback =
            ["/sign-in/oidc/callback", api_shop::RETURN_PATH].contains(&path.as_str());
        assert_eq!(
            rules.idempotency == Idempotency::Safe,
            method == Method::GET && !is_callback,
            "{method} {path}"
        );
        if !path.starts_with(BASE) {
            assert_eq!(rules.keys, Keys::NoKeys, "{path}");
            continue;
        }
        let operation =
            &api_routes::openapi()["paths"][route.api_path()][method.as_str().to_lowercase()];
        let has_body = operation.get("requestBody").is_some();
        assert_eq!(has_body, rules.body != BodyLimit::NoBody, "{method} {path}");
    }
    let refund = &api_routes::openapi()["paths"]["/bookings/{bookingId}/refund"]["post"];
    assert_eq!(
        refund["security"],
        json!([{"bearer": ["refunds:write"]}, {"bearer": ["customers:act"]}])
    );
}

#[tokio::test]
async fn body_one_byte_over_the_declared_limit_is_refused() {
    let world = World::new().await;
    for case in route_cases() {
        let limit = in_api(&format!("{} {}", case.method, case.path)).rules.body.bytes();
        if limit > 0 {
            let token = world.server.token_of(case.audience.sample_caller());
            let path = case.path_in(&world);
            http!(world.server, bearer(token) (case.method.clone()) "{path}"
                ["content-type": "application/json", "stripe-signature": "t=1"] raw vec![b' '; limit + 1]
                => 413 "too-large", .maxBytes == limit);
        }
    }
}

#[tokio::test]
async fn api_key_without_the_declared_scope_is_refused() {
    let world = World::new().await;
    for missing in Scope::ALL {
        // A shop's scopes stand in for others, which `own_shops` tests.
        let is_of_shop = |scope| matches!(scope, Scope::CustomersAct | Scope::PaymentsWrite);
        let others: Vec<_> = Scope::ALL
            .iter()
            .filter(|it| is_of_shop(missing) || !is_of_shop(**it))
            .filter(|it| missing.granted_by().all(|by| by != **it))
            .map(|it| it.as_str())
            .collect();
        let key = http!(world.server, "admin" POST ("/organisations/{}/api-keys", world.organisation)
            {"name": "Till", "role": "manager", "scopes": others} => 201);
        let key = key.json["key"].as_str().unwrap();
        for case in route_cases() {
            let route = in_api(&format!("{} {}", case.method, case.path));
            if route.token != Token::Optional
                && [Keys::NoKeys, Keys::Scope(missing)].contains(&route.rules.keys)
            {
                let path = case.path_in(&world);
                http!(world.server, bearer(key) (case.method.clone()) "{path}" => 403 "not-allowed", .detail has "API key");
            }
        }
    }
}

#[tokio::test]
async fn every_form_without_its_csrf_token_is_refused() {
    let world = World::new().await;
    let forms = declarations()
        .iter()
        .filter(|it| !it.path.starts_with(BASE) && it.rules.body != BodyLimit::NoBody);
    // The embed and an issuer's form take no cookies, so they need no such token.
    for route in
        forms.filter(|it| !it.path.ends_with("/embed") && !it.path.ends_with("/oidc/callback"))
    {
        let path = route.path.replace(['{', '}'], "");
        http!(world.server, anyone POST root "{path}" ["content-type": "application/x-www-form-urlencoded"] raw "a=b"
            => 403 "not-allowed");
    }
}

#[tokio::test]
async fn key_sent_with_a_booking_reference_is_the_key_sent_with_its_id() {
    let world = World::new().await;
    let (server, id) = (&world.server, &world.paid);
    let booking = http!(server, "alice" GET "/bookings/{id}" => 200);
    let reference = booking.json["bookingReference"].as_str().unwrap();
    for name in [id, reference] {
        http!(server, "organiser" POST "/bookings/{name}/refund" key "k" {"amount": 1, "reason": "Goodwill"} => success);
    }
    http!(server, "alice" GET "/bookings/{id}" => 200, .refunds len 1);
}

#[test]
fn only_routes_for_crowds_accept_a_cached_session() {
    for route in [
        "POST /bookings/{bookingId}/payment",
        "POST /tickets/{ticketId}/transfer",
        "POST /events/{eventId}/queue",
        "PATCH /events/{eventId}",
        "PATCH /users/me",
        "GET /bookings/{bookingId}",
        "GET /events/{eventId}/bookings",
        "GET /events/{eventId}/door-list",
    ] {
        assert_eq!(in_api(route).rules.session, SessionCheck::Fresh, "{route}");
    }
    for route in [
        "POST /bookings",
        "POST /events/{eventId}/queue/place",
        "POST /tickets/redeem",
        "GET /events/{eventId}/seats",
        "GET /events/search",
    ] {
        assert_eq!(in_api(route).rules.session, SessionCheck::Cached, "{route}");
    }
}

#[test]
fn account_routes_refuse_api_keys() {
    for route in [
        "POST /users/me/api-keys",
        "GET /users/me/api-keys",
        "PATCH /users/me",
        "DELETE /users/me",
        "POST /auth/logout",
    ] {
        assert_eq!(in_api(route).rules.keys, Keys::NoKeys, "{route}");
    }
    assert_eq!(in_api("GET /events/{eventId}/seats").rules.keys, Keys::AnyKey);
}

#[test]
fn overload_refuses_holds_but_accepts_payments() {
    for route in ["POST /api/v1/bookings", "GET /events/{eventId}"] {
        assert!(!declared(route).rules.is_essential, "{route}");
    }
    for route in
        ["POST /api/v1/bookings/{bookingId}/payment", "POST /api/v1/tickets/redeem", "GET /healthz"]
    {
        assert!(declared(route).rules.is_essential, "{route}");
    }
}

//! Keys with which programs act for a user, within scopes.

use api_app::tokens::Role;
use axum::http::Method;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use rowlock_client::subject;
use serde_json::json;
use sha2::{Digest as _, Sha256};

use crate::harness::{Reply, Server, TOKEN_SEED, event_body};
use crate::route_cases::{Audience, RouteCase, route_cases};
use crate::world::World;

const PATH: &str = "/users/me/api-keys";
const SCOPES: [&str; 6] = [
    "events:read",
    "events:write",
    "bookings:read",
    "bookings:write",
    "refunds:write",
    "tickets:redeem",
];

/// The text of a key with these scopes.
async fn key(server: &Server, who: &str, scopes: &[&str]) -> String {
    let made = http!(server, who POST PATH {"name": "till", "scopes": scopes} => 201);
    made.text_at("/key").to_owned()
}

#[tokio::test]
async fn api_key_is_shown_once_and_can_be_revoked() {
    let server = Server::new();
    let body = json!({"name": "till", "scopes": ["bookings:read", "bookings:read"],
        "expiresAt": "2099-01-01T00:00:00Z"});
    let made = http!(server, "alice" POST PATH key "k" with body => 201);
    http!(server, "alice" POST PATH key "k" with body => json == made.json); // P4
    check!(made => .role == "customer", .scopes == ["bookings:read"]);
    let other = json!({"name": "desk", "scopes": ["bookings:read"]});
    http!(server, "alice" POST PATH key "k" with other => 422 "idempotency-key-reused");
    let text = made.text_at("/key");
    assert!(text.starts_with("rwk1."));
    http!(server, "alice" GET PATH => .apiKeys[0].id == made.text_at("/id"), .apiKeys len 1, lacks [text, "secret"]);
    http!(server, bearer(text) GET "/users/me/bookings" => 200);
    http!(server, "bob" DELETE "{PATH}/{made}" => 404 "api-key-not-found");
    http!(server, bearer(text) GET "/users/me/bookings" => 200);
    http!(server, "alice" DELETE "{PATH}/{made}" => 204);
    http!(server, bearer(text) GET "/users/me/bookings" => 401 "not-signed-in");
    http!(server, "alice" DELETE "{PATH}/{made}" => 404 "api-key-not-found");
}

/// A thief of the servers' key sees the numbers of all keys, and must not be able to make their secrets from them.
#[tokio::test]
async fn api_key_secret_cannot_be_derived_from_its_id() {
    let (one, two) = (Server::new(), Server::new());
    let body = json!({"name": "till", "scopes": ["bookings:read"]});
    // Two servers with the same signing keys get the same request: only the Idempotency-Key makes them agree.
    let first = http!(one, "alice" POST PATH key "k" with body);
    http!(two, "alice" POST PATH key "k" with body => .key == first.text_at("/key"));
    let user = subject::user_id("alice").to_bytes();
    let number = u128::from_str_radix(first.text_at("/id"), 16).unwrap().to_be_bytes();
    // The stolen key, from which the thief tries to derive the secret.
    let stolen = Sha256::new().chain_update(b"rowlock form secret:").chain_update(TOKEN_SEED);
    let stolen = stolen.finalize();
    let mut inner = Sha256::new().chain_update(stolen).chain_update("api key");
    for part in [user, number] {
        inner.update(16_u64.to_be_bytes());
        inner.update(part);
    }
    let secret = Sha256::new().chain_update(stolen).chain_update(inner.finalize()).finalize();
    let guessed = [user.as_slice(), &number, &secret].concat();
    let guessed = format!("rwk1.{}", URL_SAFE_NO_PAD.encode(guessed));
    let mine = async |key: &str| http!(one, bearer(key) GET "/users/me/bookings").status.as_u16();
    assert_eq!((mine(first.text_at("/key")).await, mine(&guessed).await), (200, 401));
}

#[tokio::test]
async fn api_key_cannot_exceed_rights_of_its_creator() {
    let server = Server::new();
    for (who, role, status) in [
        ("alice", "organiser", 403),
        ("alice", "door", 403),
        ("alice", "customer", 201),
        ("door", "organiser", 403),
        ("door", "door", 201),
        ("organiser", "admin", 403),
        ("organiser", "door", 201),
        ("admin", "admin", 201),
        ("admin", "king", 422),
    ] {
        http!(server, who POST PATH {"name": "till", "scopes": ["tickets:redeem"], "role": role} => status status);
    }
    http!(server, "alice" POST PATH {"name": "", "scopes": ["events:read"]} => 422 "invalid", .field == "name");
    http!(server, "alice" POST PATH {"name": "a", "scopes": []} => 422 "invalid", .field == "scopes");
    http!(server, "alice" POST PATH {"name": "a", "scopes": ["everything"]} => 422 "invalid", .field == "scopes");
    http!(server, "alice" POST PATH {"name": "a", "scopes": ["events:read"], "expiresAt": "soon"}
        => 422 "invalid", .field == "expiresAt");
    for _ in 0..15 {
        key(&server, "alice", &["events:read"]).await;
    }
    http!(server, "alice" POST PATH {"name": "one too many", "scopes": ["events:read"]} => 409 "api-key-limit-reached");
}

#[tokio::test]
async fn api_key_expires_at_its_expiry_time() {
    let server = Server::new();
    let at = jiff::Timestamp::now() + jiff::SignedDuration::from_secs(3_600);
    let body = json!({"name": "till", "scopes": ["bookings:read"], "expiresAt": at.to_string()});
    let made = http!(server, "alice" POST PATH with body);
    http!(server, token_in(made) GET "/users/me/bookings" => 200);
    server.cluster.advance(3_700_000);
    http!(server, token_in(made) GET "/users/me/bookings" => 401 "not-signed-in");
}

async fn send(world: &World, ask: &RouteCase, token: &str) -> Reply {
    let (path, body) = (ask.path_in(world), ask.body_in(world));
    world.server.call_with(ask.method.clone(), &path, token, "", body).await
}

/// Each route that needs a token is opened by exactly one scope, or by none.
#[tokio::test]
async fn each_route_needs_its_scope() {
    for ask in
        route_cases().iter().filter(|ask| !matches!(ask.audience, Audience::All | Audience::Shop))
    {
        let what = format!("{} {}", ask.method, ask.path);
        let who = ask.audience.sample_caller();
        let (mut opened, mut passed) = (Vec::new(), World::new().await);
        for scope in SCOPES {
            let token = key(&passed.server, who, &[scope]).await;
            let reply = send(&passed, ask, &token).await;
            if ask.ends.contains(&reply.status.as_u16()) && reply.status != 403 {
                opened.push(scope);
                if ask.method != Method::GET {
                    passed = World::new().await;
                }
            } else {
                check!(reply => 403 "not-allowed");
            }
        }
        let people = ["/auth/", "/users/", "/organisations", "/invitations"];
        let account = people.iter().any(|start| ask.path.starts_with(start));
        let expected = match (account, ask.path) {
            (
                _,
                "/users/me/bookings"
                | "/organisations/{organisationId}/events"
                | "/organisations/{organisationId}/operations",
            ) => 1,
            (_, "/users/me") if ask.method == Method::GET => SCOPES.len(),
            (true, _) => 0,
            (false, _) => 1,
        };
        assert_eq!(opened.len(), expected, "{what} is opened by {opened:?}");
    }
}

#[tokio::test]
async fn a_key_acts_for_its_user_and_within_its_role() {
    let world = World::new().await;
    let server = &world.server;
    let all = key(server, "alice", &SCOPES).await;
    let one = |path: &'static str, method: Method| {
        let cases = route_cases();
        cases.into_iter().find(|ask| ask.path == path && ask.method == method).unwrap()
    };
    let booking = one("/bookings/{bookingId}", Method::GET);
    check!(send(&world, &booking, &all).await => 200);
    // Scopes don't make an organiser of a customer, nor one user of another.
    check!(send(&world, &one("/events", Method::POST), &all).await => 403 "not-allowed");
    let mallory = key(server, "mallory", &SCOPES).await;
    check!(send(&world, &booking, &mallory).await => 404 "booking-not-found");
    // A key with one wrong letter belongs to nobody.
    let mut emails: Vec<char> = all.chars().collect();
    emails[40] = if emails[40] == 'A' { 'B' } else { 'A' };
    let forged: String = emails.into_iter().collect();
    check!(send(&world, &booking, &forged).await => 401 "not-signed-in");
    assert!(!server.token("alice", Role::Customer).starts_with("rwk1."));
}

#[tokio::test]
async fn api_key_needs_event_scope_to_see_drafts() {
    let (server, venue) = Server::with_venue().await;
    let draft = http!(server, "organiser" POST "/events" with event_body(&venue));
    for (scope, sees) in [("events:read", true), ("events:write", true), ("bookings:write", false)]
    {
        let key = key(&server, "organiser", &[scope]).await;
        http!(server, bearer(key) GET "/events/{draft}" => status if sees { 200 } else { 404 });
    }
}

//! Rate limits, and what replies say of them.

use std::time::{Duration, Instant};

use api_app::limits::rate_limit::Quotas;
use api_app::tokens::Role;
use axum::http::Method;
use serde_json::json;

use crate::harness::{Reply, Server};
use crate::support::own_shop::{OwnShop, SCOPES};
use crate::support::rate_limits::left;

/// Sends a request from an address, with or without a token.
async fn ask(server: &Server, method: Method, path: &str, from: &str, token: &str) -> Reply {
    let body = if method == Method::POST { r#"{"refreshToken":"x","email":"a@b.c"}"# } else { "" };
    http!(server, bearer(token) (method) root path peer "{from}:4711" ["content-type": "application/json"] raw body)
}

/// Sends requests until one is refused; returns how many were not.
async fn exhaust(server: &Server, method: Method, path: &str, from: &str, token: &str) -> u32 {
    let mut taken = 0;
    // A slow machine leaves the bucket time to fill again, but never as fast as it is emptied.
    loop {
        let reply = ask(server, method.clone(), path, from, token).await;
        if reply.status == 429 {
            check!(reply => 429 "rate-limited");
            let wait: u64 = reply.headers["retry-after"].to_str().unwrap().parse().unwrap();
            assert!((1..=3_600).contains(&wait), "{wait}");
            check!(reply => .violatedPolicies len 1);
            let policy = reply.text_at("/violatedPolicies/0");
            // Nobody is told what is left of an account's limit.
            if !policy.ends_with("-account") {
                assert_eq!(left(&reply, policy), 0, "{:?}", reply.headers);
            }
            return taken;
        }
        taken += 1;
        assert!(taken < 20_000, "nothing is limited");
    }
}

const SEARCH: &str = "/api/v1/events/search";

#[tokio::test]
async fn responses_report_remaining_quota() {
    let server = Server::rate_limited();
    check!(ask(&server, Method::GET, SEARCH, "198.51.100.1", &server.token("alice", Role::Customer)).await
        => header["ratelimit-policy"] == "\"user\";q=100;w=60, \"address\";q=1000;w=60",
           header["ratelimit"] == "\"user\";r=99;t=1, \"address\";r=999;t=1");
    check!(ask(&server, Method::GET, SEARCH, "198.51.100.1", "").await
        => header["ratelimit-policy"] == "\"anonymous\";q=100;w=60");
    check!(ask(&server, Method::POST, "/api/v1/auth/login", "198.51.100.1", "").await
        => header["ratelimit-policy"] == "\"anonymous\";q=100;w=60, \"sign-in\";q=20;w=600");
    let unlimited = Server::new();
    check!(ask(&unlimited, Method::GET, SEARCH, "198.51.100.1", "").await => header["ratelimit"] == null);
}

#[tokio::test]
async fn each_user_and_ip_address_has_its_own_quota() {
    let server = Server::rate_limited();
    let tokens = ["alice", "bob"].map(|name| server.token(name, Role::Customer));
    let from = "198.51.100.1";
    assert!(exhaust(&server, Method::GET, SEARCH, from, &tokens[0]).await >= 100);
    // A user's limit is the same from every address.
    let moved = ask(&server, Method::GET, SEARCH, "198.51.100.2", &tokens[0]).await;
    assert!(left(&moved, "user") < 50, "{:?}", moved.headers);
    assert_eq!(left(&ask(&server, Method::GET, SEARCH, from, &tokens[1]).await, "user"), 99);
    assert!(exhaust(&server, Method::GET, SEARCH, from, "").await >= 100);
    let elsewhere = ask(&server, Method::GET, SEARCH, "198.51.100.2", "").await;
    assert_eq!(left(&elsewhere, "anonymous"), 99);
    // An invalid token does not get a bucket of its own.
    let forged = ask(&server, Method::GET, SEARCH, from, "x").await;
    assert!(left(&forged, "anonymous") < 50, "{:?}", forged.headers);
}

/// Otherwise they would seem to be offline, and each phone would admit alone.
#[tokio::test]
async fn door_devices_sharing_a_key_get_higher_quota() {
    let server = Server::rate_limited();
    let event = server.event().await;
    let token = server.token_of("door");
    let from = "198.51.100.1";
    let counts = format!("/api/v1/events/{event}/admissions");
    let seen = ask(&server, Method::GET, &counts, from, &token).await;
    assert_eq!((seen.status.as_u16(), left(&seen, "door")), (200, 999), "{}", seen.text);
    let redeemed = ask(&server, Method::POST, "/api/v1/tickets/redeem", from, &token).await;
    assert!(left(&redeemed, "door") > 900, "{:?}", redeemed.headers);
    assert_eq!(left(&ask(&server, Method::GET, SEARCH, from, &token).await, "user"), 99);
}

#[tokio::test]
async fn users_behind_one_ip_address_share_higher_quota() {
    let server = Server::rate_limited();
    // The bucket of an address gets one request back in 60 ms, so a round counts only if the burst had no time to
    // come back.
    for round in 1..=250 {
        let from = format!("198.51.100.{round}");
        let [alice, bob] =
            ["alice", "bob"].map(|name| server.token(&format!("{name}-{round}"), Role::Customer));
        let began = Instant::now();
        let first = ask(&server, Method::GET, SEARCH, &from, &alice).await;
        assert_eq!((left(&first, "user"), left(&first, "address")), (99, 999));
        let burst = (0..50).map(|_| ask(&server, Method::GET, SEARCH, &from, &alice));
        futures_util::future::join_all(burst).await;
        let last = ask(&server, Method::GET, SEARCH, &from, &bob).await;
        assert_eq!(left(&last, "user"), 99);
        if began.elapsed() < Duration::from_secs(3) {
            return assert!(left(&last, "address") < 999, "{:?}", last.headers);
        }
    }
    panic!("no round was quick enough");
}

#[tokio::test]
async fn password_guessing_is_rate_limited() {
    let server = Server::rate_limited();
    let login = "/api/v1/auth/login";
    // Requests that can't be parsed count too, and cost nothing.
    let guesses = exhaust(&server, Method::POST, login, "198.51.100.1", "").await;
    assert!((20..100).contains(&guesses), "{guesses}");
    // The address can still use other routes.
    check!(ask(&server, Method::GET, SEARCH, "198.51.100.1", "").await => 200);
    // Nor are others.
    let other = ask(&server, Method::POST, login, "198.51.100.3", "").await;
    assert_eq!(left(&other, "sign-in"), 19);
    let emails = "/api/v1/auth/password-reset";
    let asked = exhaust(&server, Method::POST, emails, "198.51.100.2", "").await;
    // One account gets five, from wherever they are asked for.
    assert_eq!(asked, 5);
    check!(ask(&server, Method::POST, emails, "198.51.100.77", "").await => 429);
}

#[tokio::test]
async fn holds_of_the_embed_count_as_a_guests_also_with_a_session() {
    let server = Server::rate_limited();
    let event = server.event().await;
    let session = format!("__Host-rowlock_session={}", server.token_of("alice"));
    for (cookie, expected) in [("", 59), (session.as_str(), 58)] {
        let reply = http!(server, anyone POST root "/events/{event}/embed" peer "198.51.100.1:80" ["cookie": cookie]);
        assert!((expected..60).contains(&left(&reply, "guest")), "{:?}", reply.headers);
    }
}

#[tokio::test]
async fn client_address_is_used_behind_trusted_proxies() {
    let server = Server::rate_limited();
    let ask = async |client: &str| http!(server, anyone GET root SEARCH peer "10.1.2.3:80" ["x-forwarded-for": client]);
    let left = |reply: Reply| left(&reply, "anonymous");
    let mut burst = [99; 10];
    for left_to in &mut burst {
        *left_to = left(ask("198.51.100.1").await);
    }
    assert_eq!(burst[0], 99);
    assert!(burst.iter().any(|it| *it < 99), "{burst:?}");
    assert_eq!(left(ask("198.51.100.2").await), 99);
    // Addresses that the client wrote itself are not believed: all of these are one client.
    let many: Vec<String> =
        (0..20).map(|number| format!("203.0.113.{number}, 198.51.100.3")).collect();
    let mut least = 99;
    for forwarded in &many {
        least = least.min(left(ask(forwarded).await));
    }
    assert!(least < 99, "each had a bucket of its own");
}

/// Each of these requests asks the cluster whether the session is still valid.
#[tokio::test]
async fn requests_of_an_ended_session_count_too() {
    let server = Server::rate_limited();
    let session = http!(server, anyone POST "/auth/register" {"email": "ann@example.org", "password": "correct horse"});
    let token = session.text_at("/accessToken");
    http!(server, bearer(token) POST "/auth/logout?everywhere=true" => 204);
    let path = "/api/v1/users/me/bookings";
    check!(ask(&server, Method::GET, path, "198.51.100.1", token).await => 401 "session-ended");
    assert!(exhaust(&server, Method::GET, path, "198.51.100.1", token).await < 1_000);
}

#[tokio::test]
async fn code_guessing_is_rate_limited_and_valid_codes_are_not_counted() {
    let (server, event) = Server::with_event().await;
    http!(server, "organiser" POST "/events/{event}/promotions" {"code": "FAN2027", "percent": 50} => success);
    let held = server.book(&event, "alice").await;
    let show =
        async |code: &str| http!(server, "alice" POST "/bookings/{held}/promotion" {"code": code});
    for _ in 0..25 {
        check!(show("FAN2027").await => 200);
    }
    let mut guesses = 0;
    while show(&format!("FAN{guesses}")).await.status == 422 {
        guesses += 1;
    }
    assert!((20..25).contains(&guesses), "{guesses}");
    check!(show("FAN2027").await => 429 "rate-limited");
    let seats = server.seats(&event).await;
    let guess = json!({"eventId": event, "seatIds": &seats[2..3], "accessCode": "x"});
    http!(server, "alice" POST "/bookings" with guess => 429 "rate-limited");
    http!(server, "bob" POST "/bookings" with guess => 403 "access-code-unknown");
}

#[tokio::test]
async fn requests_that_need_a_limit_by_address_are_refused_behind_an_unnamed_proxy() {
    for (named, peer, forwarded) in [
        (None, "10.1.2.3:80", "198.51.100.1"),
        (None, "100.64.0.3:80", "198.51.100.1"),
        (Some("10.0.0.9"), "10.1.2.3:80", "198.51.100.1"),
        (Some("10.0.0.9"), "10.0.0.9:80", "198.51.100.1, 10.1.2.3"),
    ] {
        let proxies = named.iter().map(|it| it.parse().unwrap()).collect();
        let server = Server::with(|options| options.rate_limit = Some(proxies));
        let hold = json!({"eventId": server.event().await, "bestAvailable": {"quantity": 1}});
        let before = server.cluster.records().await;

        for path in ["/auth/login", "/auth/register", "/auth/password-reset", "/bookings"] {
            http!(server, anyone POST path peer "{peer}" ["x-forwarded-for": forwarded] with hold
                => 503 "unavailable", has "--trusted-proxies");
        }
        assert_eq!(server.cluster.changed_since(&before).await, []);

        // A user has a limit of their own, and the proxy's address counts for nobody.
        let held = http!(server, "alice" POST "/bookings" peer "{peer}" ["x-forwarded-for": forwarded] with hold => 201);
        check!(held => header["ratelimit-policy"] == "\"user\";q=100;w=60");
    }
}

#[tokio::test]
async fn buyers_behind_a_proxy_that_names_no_client_are_not_limited_as_one() {
    let login = json!({"email": "ann@example.org", "password": "correct horse"});
    for named in [None, Some("127.0.0.1")] {
        let proxies = named.iter().map(|it| it.parse().unwrap()).collect();
        let server = Server::with(|options| options.rate_limit = Some(proxies));

        http!(server, anyone POST "/auth/login" peer "127.0.0.1:80" ["x-forwarded-proto": "https"] with login
            => 503 "unavailable", has "X-Forwarded-For");
        http!(server, anyone POST "/auth/login" peer "127.0.0.1:80" ["x-real-ip": "198.51.100.1"] with login => 503);
        http!(server, anyone POST "/auth/login" peer "127.0.0.1:80" ["x-forwarded-for": "unknown"] with login => 503);

        // A program on the proxy's machine is a client like any other.
        http!(server, anyone POST "/auth/login" peer "127.0.0.1:80" with login => 401);
    }
}

#[tokio::test]
async fn client_in_a_private_network_is_not_taken_for_a_proxy() {
    let server = Server::rate_limited();
    let login = json!({"email": "ann@example.org", "password": "correct horse"});

    let direct = http!(server, anyone POST "/auth/login" peer "192.168.0.7:80" with login => 401);
    let proxied = http!(server, anyone POST "/auth/login" peer "10.1.2.3:80"
        ["x-forwarded-for": "192.168.0.7", "via": "1.1 proxy"] with login => 401);

    assert_eq!([left(&direct, "sign-in"), left(&proxied, "sign-in")], [19, 18]);
}

/// Attackers who guess have many addresses.
#[tokio::test]
async fn account_limits_apply_even_if_rate_limiting_is_off() {
    let server = Server::new();
    let guesses = exhaust(&server, Method::POST, "/api/v1/auth/password-reset", "198.51.100.1", "");
    assert_eq!(guesses.await, 5);
}

/// All users would seem to come from the proxy's address, and use up one another's limit.
#[tokio::test]
async fn readers_behind_an_unnamed_proxy_are_not_limited_as_one() {
    let server = Server::with(|options| options.rate_limit = Some(Vec::new()));
    for _ in 0..150 {
        http!(server, anyone GET root SEARCH peer "10.1.2.3:80" ["x-forwarded-for": "198.51.100.1"] => 200);
    }
    // A caller with a public address is no proxy of ours, whatever its headers say.
    let public = http!(server, anyone GET root SEARCH peer "203.0.113.1:80" ["x-forwarded-for": "198.51.100.1"]);
    assert_eq!(left(&public, "anonymous"), 99);
}

/// Each webhook makes us call PayPal, which stops answering callers that ask too often: then nobody can pay.
#[tokio::test]
async fn unauthenticated_provider_webhooks_are_rate_limited() {
    let server = Server::rate_limited();
    let from = "198.51.100.1";
    let path = "/api/v1/webhooks/paypal";
    assert!(exhaust(&server, Method::POST, path, from, "").await >= 600);
    check!(ask(&server, Method::POST, path, "198.51.100.2", "").await => 404);
    // Unknown webhook paths are no way around the limits.
    assert!(exhaust(&server, Method::GET, "/api/v1/webhooks/x", from, "").await >= 100);
    // Webhooks that are signed are recognised by that, and not limited.
    for _ in 0..150 {
        check!(ask(&server, Method::POST, "/api/v1/webhooks/stripe", from, "").await => 400 "malformed");
    }
}

#[tokio::test]
async fn lookups_of_unknown_api_keys_are_rate_limited() {
    let server = Server::rate_limited();
    let key = format!("rwk1.{}", "A".repeat(86));
    let mut policies = Vec::new();
    while policies.last().is_none_or(|policy| policy != "key") {
        let reply = ask(&server, Method::GET, SEARCH, "198.51.100.1", &key).await;
        policies.push(reply.text_at("/violatedPolicies/0").to_owned());
        assert!(policies.len() < 20_000, "all are looked up");
    }
    assert!(policies.len() > 1_000, "{}", policies.len());
    check!(ask(&server, Method::GET, SEARCH, "198.51.100.2", &key).await => 200);
}

#[tokio::test]
async fn own_quota_of_a_key_replaces_those_of_its_user_and_address() {
    let server = Server::with(|options| {
        options.rate_limit = Some(Vec::new());
        options.quotas = Quotas::new(
            &["user=20/1d", "address=20/1d", "key=20/1d"].map(|it| it.parse().unwrap()),
        );
    });
    let organisation = http!(server, "organiser" POST "/organisations" {"name": "Hall"});
    let of_organisation = format!("/organisations/{organisation}/api-keys");
    for (own, of_admin, from) in [
        ("/users/me/api-keys", "/users/organiser/api-keys", "198.51.100.1"),
        (of_organisation.as_str(), of_organisation.as_str(), "198.51.100.2"),
    ] {
        let role = if own == of_admin { "seller" } else { "customer" };
        let made = http!(server, "organiser" POST own {"name": "till", "role": role, "scopes": ["events:read"]});
        let key = made.text_at("/key");
        let path = format!("{of_admin}/{}/quota", made.text_at("/id"));
        http!(server, "organiser" PUT path {"requests": 30, "seconds": 86_400} => 403 "not-allowed");
        http!(server, "admin" PUT path {"requests": 0, "seconds": 60} => .field == "requests");
        http!(server, "admin" PUT path {"requests": 30, "seconds": 86_401} => .field == "seconds");
        let quota = json!({"requests": 30, "seconds": 86_400});
        http!(server, "admin" PUT path {"requests": 30, "seconds": 86_400} => .quota == quota);
        http!(server, "organiser" GET own => .apiKeys[0].quota == quota);
        assert_eq!(exhaust(&server, Method::GET, SEARCH, from, key).await, 30);
        check!(ask(&server, Method::GET, SEARCH, from, key).await
            => header["ratelimit-policy"] == "\"api-key\";q=30;w=86400");

        http!(server, "admin" DELETE path => 204);
        http!(server, "organiser" GET own => .apiKeys[0].quota == null);
        assert!(left(&ask(&server, Method::GET, SEARCH, from, key).await, "user") < 20);
    }
}

#[tokio::test]
async fn revoked_key_that_is_created_again_has_no_quota() {
    let server = Server::new();
    let till = json!({"name": "till", "scopes": ["events:read"]});
    let made = http!(server, "alice" POST "/users/me/api-keys" key "k" with till);
    http!(server, "admin" PUT "/users/alice/api-keys/{made}/quota" {"requests": 5_000, "seconds": 60} => 200);
    http!(server, "admin" DELETE "/users/alice/api-keys/{made}" => 204);
    http!(server, "alice" POST "/users/me/api-keys" key "k" with till);
    http!(server, "alice" GET "/users/me/api-keys" => lacks "quota");
}

#[tokio::test]
async fn password_guessing_from_one_address_does_not_lock_out_owner() {
    let server = Server::rate_limited();
    http!(server, anyone POST "/auth/register" {"email": "ann@example.org", "password": "correct horse"} => 201);
    let login = async |from: &str, password: &str| {
        let body = json!({"email": "ann@example.org", "password": password});
        http!(server, anyone POST "/auth/login" peer "{from}:4711" with body)
    };
    while login("198.51.100.1", "wrong horse").await.status != 429 {}
    check!(login("198.51.100.2", "correct horse").await => 200);
}

const SHOP_ADDRESS: &str = "198.51.100.1";

/// Returns a server without rate limits that has a shop, and the path of its event.
async fn open_shop() -> (Server, OwnShop, String) {
    let server = Server::new();
    let shop = OwnShop::open(&server, json!({})).await;
    let event = format!("/api/v1/events/{}", shop.event);
    (server, shop, event)
}

/// Returns another server of the same cluster, with rate limits and these settings of `--quota`.
fn limited_sibling(server: &Server, settings: &[&str]) -> Server {
    Server::of_cluster(&server.cluster, |options| {
        options.rate_limit = Some(Vec::new());
        options.quotas =
            Quotas::new(&Vec::from_iter(settings.iter().map(|it| it.parse().unwrap())));
    })
}

#[tokio::test]
async fn shop_is_served_beyond_the_default_limits_of_users_addresses_and_lookups() {
    let (server, _, event) = open_shop().await;
    let (limited, key) = (limited_sibling(&server, &[]), server.token_of("shop"));
    for _ in 0..1_500 {
        check!(ask(&limited, Method::GET, &event, SHOP_ADDRESS, &key).await
            => 200, header["ratelimit-policy"] == "\"shop\";q=20000;w=60");
    }

    // The shop has used up nothing of its neighbours' quota.
    let neighbour =
        ask(&limited, Method::GET, &event, SHOP_ADDRESS, &server.token_of("alice")).await;
    assert_eq!(left(&neighbour, "address"), 999);
}

#[tokio::test]
async fn either_scope_of_a_shop_gives_its_quota_except_at_the_door() {
    let (server, shop, event) = open_shop().await;
    let limited = limited_sibling(&server, &[]);
    let admissions = format!("{event}/admissions");
    for (scope, path, policy) in [
        ("customers:act", &event, "\"shop\""),
        ("payments:write", &event, "\"shop\""),
        ("bookings:write", &event, "\"user\""),
        ("customers:act", &admissions, "\"door\""),
    ] {
        let key = shop.key(&server, "manager", &[scope, "tickets:redeem"]).await;
        check!(ask(&limited, Method::GET, path, SHOP_ADDRESS, key.token()).await
            => 200, header["ratelimit-policy"] starts policy);
    }
}

#[tokio::test]
async fn quotas_that_the_operator_has_set_apply_to_shops() {
    let (server, _, event) = open_shop().await;
    let key = server.token_of("shop");
    let cases: [(&[&str], u32, &str); 4] = [
        (&["user=7/1d"], 7, "user"),
        (&["address=7/1d"], 7, "address"),
        (&["key=7/1d"], 7, "key"),
        (&["user=7/1d", "address=7/1d", "key=7/1d", "shop=30/1d"], 30, "shop"),
    ];
    for (settings, admitted, policy) in cases {
        let limited = limited_sibling(&server, settings);
        for _ in 0..admitted {
            check!(ask(&limited, Method::GET, &event, SHOP_ADDRESS, &key).await => 200);
        }
        check!(ask(&limited, Method::GET, &event, SHOP_ADDRESS, &key).await
            => 429 "rate-limited", .violatedPolicies == [policy]);
    }
}

#[tokio::test]
async fn own_quota_of_a_shops_key_replaces_those_of_shops_and_their_customers() {
    let (server, shop, _) = open_shop().await;
    let booking = format!("/api/v1/bookings/{}", shop.hold(&server, 1).await);
    let key = shop.key(&server, "seller", &SCOPES).await;
    let quota = format!("/organisations/{}/api-keys/{key}/quota", shop.organisation);
    http!(server, "admin" PUT quota {"requests": 5, "seconds": 18_000} => 200);

    let limited = limited_sibling(&server, &["shop-customer=2/1d"]);
    assert_eq!(exhaust(&limited, Method::GET, &booking, SHOP_ADDRESS, key.token()).await, 5);
}

#[tokio::test]
async fn customer_over_their_quota_does_not_stop_the_shops_others() {
    let (server, shop, _) = open_shop().await;
    let (eager, other) = (shop.hold(&server, 1).await, shop.hold(&server, 2).await);

    let limited = limited_sibling(&server, &["shop-customer=2/1d"]);
    for _ in 0..2 {
        http!(limited, "shop" GET "/bookings/{eager}" => 200);
    }
    http!(limited, "shop" GET "/bookings/{eager}" => 429 "rate-limited", .violatedPolicies == ["shop-customer"]);
    http!(limited, "shop" GET "/bookings/{other}" => 200);

    // A `user` quota that the operator has set replaces the shop's quotas.
    let as_user = limited_sibling(&server, &["shop-customer=2/1d", "user=100/1d"]);
    for _ in 0..3 {
        http!(as_user, "shop" GET "/bookings/{eager}" => 200);
    }
}

//! Account emails: address verification and password reset.

use serde_json::json;

use crate::crash_points::CrashPoint;
use crate::harness::{Reply, Server};

async fn register(server: &Server) -> Reply {
    http!(server, anyone POST "/auth/register" {"email": "ann@example.org", "password": "correct horse"} => 201)
}

/// The token of the email whose link goes to `path`.
pub(crate) fn token(emails: &[String], path: &str) -> String {
    let start = format!("https://shop.example/{path}?token=");
    let found = emails.iter().filter_map(|message| message.split_once(&start)).next_back();
    let (_, rest) = found.unwrap_or_else(|| panic!("no letter about {path}"));
    rest.split_whitespace().next().unwrap().to_owned()
}

#[tokio::test]
async fn email_of_a_request_with_a_key_is_written_after_the_request_has_finished() {
    let server = Server::new().without_search();
    register(&server).await;

    // The task that stores the link stops before it sends that command.
    let gate = CrashPoint::new(0);
    *server.cluster.faults.before_link.lock().unwrap() = Some(gate.clone());
    http!(server, anyone POST "/auth/password-reset" key "k" {"email": "ann@example.org"} => 202);
    gate.stopped().await;
    gate.open();

    server.app.email_queue.until_finished().await;
    let token = token(&server.emails(), "reset-password");
    http!(server, anyone POST "/auth/password-reset/confirm" {"token": token, "password": "battery staple"} => 204);
}

#[tokio::test]
async fn address_is_verified_by_emailed_token() {
    let server = Server::new();
    let made = register(&server).await;
    http!(server, token_in(made) GET "/users/me" => .emailVerified == false);
    let emails = server.until_emails(1).await;
    assert!(emails[0].contains("To: <ann@example.org>\r\n"), "{}", emails[0]);
    let first = token(&emails, "verify-email");
    // A second email replaces the first.
    http!(server, token_in(made) POST "/users/me/verification" => 202);
    let emails = server.until_emails(2).await;
    let mut tokens = emails.iter().map(|it| token(std::slice::from_ref(it), "verify-email"));
    let second = tokens.find(|it| *it != first).unwrap();
    http!(server, anyone POST "/auth/verify-email" {"token": first} => 422 "link-unknown");
    for wrong in ["", "rwl1.AAAA", &second[..second.len() - 2]] {
        http!(server, anyone POST "/auth/verify-email" {"token": wrong} => 422 "link-unknown");
    }
    for _ in 0..2 {
        http!(server, anyone POST "/auth/verify-email" {"token": second} => 204);
    }
    http!(server, token_in(made) GET "/users/me" => .emailVerified == true);
}

#[tokio::test]
async fn password_reset_email_works_once() {
    let server = Server::new();
    let made = register(&server).await;
    server.until_emails(1).await;
    let known = http!(server, anyone POST "/auth/password-reset" {"email": "Ann@example.org"}
        => 202);
    http!(server, anyone POST "/auth/password-reset" {"email": "nobody@example.org"} => 202, text == known.text);
    let emails = server.until_emails(2).await;
    assert_eq!(emails.len(), 2, "nobody got a letter");
    let token = token(&emails, "reset-password");
    let path = "/auth/password-reset/confirm";
    http!(server, anyone POST path {"token": token, "password": "short"} => 422 "invalid");
    http!(server, anyone POST path {"token": format!("{}AA", &token[..token.len() - 2]), "password": "battery staple"}
        => 422 "link-unknown");
    for _ in 0..2 {
        http!(server, anyone POST path key "k" {"token": token, "password": "battery staple"} => 204);
    }
    http!(server, anyone POST path {"token": token, "password": "another staple"} => 422 "link-unknown");
    let login = |password: &'static str| {
        let body = json!({"email": "ann@example.org", "password": password});
        server.post("/auth/login", "", body)
    };
    check!(login("correct horse").await => 401 "wrong-credentials");
    check!(login("battery staple").await => 200);
    http!(server, anyone POST "/auth/refresh" {"refreshToken": made.text_at("/refreshToken")} => 401 "session-ended");
}

#[tokio::test]
async fn emailed_token_expires() {
    let server = Server::new();
    register(&server).await;
    server.until_emails(1).await;
    http!(server, anyone POST "/auth/password-reset" {"email": "ann@example.org"} => 202);
    let token = token(&server.until_emails(2).await, "reset-password");
    server.cluster.advance(60 * 60 * 1_000);
    let body = json!({"token": token, "password": "battery staple"});
    http!(server, anyone POST "/auth/password-reset/confirm" with body => 422 "link-unknown");
}

/// Somebody at an unlocked laptop makes a key that lasts, and its owner has to hear of it.
#[tokio::test]
async fn password_change_notifies_user_and_can_revoke_api_keys() {
    let server = Server::new();
    let made = register(&server).await;
    let key = json!({"name": "visit evil.example", "scopes": ["bookings:read"]});
    let key = http!(server, token_in(made) POST "/users/me/api-keys" with key => 201);
    let change = async |bearer: &str, old: &str, new: &str, revoke: bool| {
        let changed = http!(server, bearer(bearer) POST "/users/me/password"
            {"currentPassword": old, "password": new, "revokeApiKeys": revoke} => 200);
        changed.text_at("/accessToken").to_owned()
    };
    let bearer =
        change(made.text_at("/accessToken"), "correct horse", "battery staple", false).await;
    http!(server, token_in(key) GET "/users/me/bookings" => 200);
    change(&bearer, "battery staple", "another staple", true).await;
    http!(server, token_in(key) GET "/users/me/bookings" => 401 "not-signed-in");
    let emails = server.until_emails(4).await;
    for told in [
        "An API key was created",
        "still work: 1.",
        "The password of your account was changed.\r\n",
    ] {
        let its = emails.iter().filter(|message| message.contains(told));
        assert_eq!(its.count(), 1, "{told}: {emails:?}");
    }
    assert!(!emails.iter().any(|message| message.contains("evil")), "{emails:?}");
}

/// Somebody who opened an account with another's address must not stay in it.
#[tokio::test]
async fn password_reset_locks_out_previous_account_holder() {
    let server = Server::new();
    let made = register(&server).await;
    let (bearer, path) = (made.text_at("/accessToken"), "/users/me/api-keys");
    let given = http!(server, bearer(bearer) POST path {"name": "till", "scopes": ["bookings:read"]} => 201);
    http!(server, token_in(given) GET "/users/me/bookings" => 200);
    server.until_emails(1).await;
    http!(server, bearer(bearer) PATCH "/users/me" {"phone": "+46 70 123 45 67"} => 200);
    http!(server, anyone POST "/auth/password-reset" {"email": "ann@example.org"});
    // Two emails tell of the key and of the number.
    let token = token(&server.until_emails(4).await, "reset-password");
    http!(server, anyone POST "/auth/password-reset/confirm" {"token": token, "password": "battery staple"} => 204);
    http!(server, token_in(given) GET "/users/me/bookings" => 401 "not-signed-in");
    // The thief's access token is valid for an hour, but can neither make another key nor redirect text messages.
    http!(server, bearer(bearer) POST path {"name": "till", "scopes": ["bookings:read"]} => 401 "session-ended");
    http!(server, bearer(bearer) PATCH "/users/me" {"phone": "+46 70 765 43 21"} => 401 "session-ended");
    http!(server, (made.text_at("/user/id")) GET path => .apiKeys == []);
    assert_eq!(http!(server, (made.text_at("/user/id")) GET "/users/me").text_at("/phone"), "");
}

/// Otherwise one person could open accounts with invented addresses, and enter a draw many times.
#[tokio::test]
async fn buyer_must_verify_address_if_shop_requires_it() {
    let server = Server::with(|options| options.verified_buyers = true);
    let (made, event) = (register(&server).await, server.event().await);
    let body = json!({"eventId": event, "seatIds": &server.seats(&event).await[..1]});
    http!(server, "organiser" POST "/events/{event}/queue" {} => 201);
    http!(server, token_in(made) POST "/bookings" with body => 403 "not-allowed");
    http!(server, token_in(made) POST "/events/{event}/queue/place" => 403 "not-allowed");
    let token = token(&server.until_emails(1).await, "verify-email");
    http!(server, anyone POST "/auth/verify-email" {"token": token} => 204);
    http!(server, token_in(made) POST "/events/{event}/queue/place" => 201);
}

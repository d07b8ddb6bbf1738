//! Sign-in at an OpenID Connect issuer, which runs on this machine.

use api_base::query::encode;
use axum::http::Method;
use rowlock_facts::attributes::keys::identity_link::{UNVERIFIED, USER};
use rowlock_facts::attributes::names::{IdentityLink, IdentityList};
use serde_json::{Value, json};

use crate::accounts::emails;
use crate::harness::{Reply, Server};
use crate::shop::pages::{Browser, location};
use crate::support::issuer_sign_in::{ANN, CALLBACK, Issuer};

#[track_caller]
fn user_of(session: &Reply) -> &str {
    check!(session => success);
    session.text_at("/user/id")
}

async fn is_verified(server: &Server, session: &Reply) -> bool {
    let me = server.call_with(Method::GET, "/users/me", session.text_at("/accessToken"), "", None);
    me.await.at("/emailVerified") == true
}

#[tokio::test]
async fn visitor_signs_in_at_the_issuer_and_deletes_the_account_without_a_password() {
    let (issuer, server) = Issuer::start("client_secret_basic").await;
    let mut browser = Browser::new(&server);
    let start = "/sign-in/oidc?next=%2Faccount";
    http!(browser, GET "/sign-in?next=/account" => has start);
    let callback = async |browser: &mut Browser<'_>| {
        let url = location(&browser.open(start).await);
        assert!(url.contains(&encode(CALLBACK)), "{url}");
        let (state, code) = issuer.authorize(&url, &json!({}));
        format!("/sign-in/oidc/callback?state={state}&code={code}")
    };
    let back = callback(&mut browser).await;
    // The link signs nobody in who did not start this attempt.
    let mut other = Browser::new(&server);
    http!(other, GET back => 401);
    callback(&mut other).await;
    http!(other, GET back => 401);
    http!(other, GET "/sign-in/oidc/callback?error=access_denied" => has "cancelled or refused");

    http!(browser, GET back => redirects "/account");
    let page = http!(browser, GET "/account" => has ANN, lacks "type=\"password\"");
    http!(server, anyone POST "/auth/login" {"email": ANN, "password": ""} => 401 "wrong-credentials");

    server.cluster.advance(11 * 60 * 1_000);
    http!(browser, POST "/account/delete" from page => 403, has "Sign in again");
    let first = issuer.sign_in(&server, json!({})).await;
    let back = callback(&mut browser).await;
    http!(browser, GET back => redirects "/account");
    http!(browser, POST "/account/delete" from page => 200);
    assert_ne!(user_of(&issuer.sign_in(&server, json!({})).await), user_of(&first));
}

#[tokio::test]
async fn link_of_a_deleted_account_opens_neither_it_nor_the_next_account_of_its_address() {
    let (issuer, server) = Issuer::start("client_secret_basic").await;
    let first = issuer.sign_in(&server, json!({})).await;
    http!(server, token_in(first) DELETE "/users/me" {"password": ""} => 204);
    server.cluster.advance(400 * 24 * 60 * 60 * 1_000);
    let next =
        http!(server, anyone POST "/auth/register" {"email": ANN, "password": "correct horse"});
    check!(issuer.sign_in(&server, json!({})).await => 409 "email-taken");
    let fresh = issuer.sign_in(&server, json!({"email": "ann@elsewhere.example"})).await;
    assert!(![user_of(&first), user_of(&next)].contains(&user_of(&fresh)));
}

#[tokio::test]
async fn deleting_an_account_deletes_its_links_but_not_one_that_moved_to_another_account() {
    let (issuer, server) = Issuer::start("client_secret_basic").await;
    let moving = json!({"sub": "moving", "email_verified": false});
    issuer.sign_in(&server, moving).await;
    http!(server, anyone POST "/auth/password-reset" {"email": ANN} => 202);
    let token = emails::token(&server.until_emails(2).await, "reset-password");
    http!(server, anyone POST "/auth/password-reset/confirm" {"token": token, "password": "correct horse"} => 204);
    let moved = issuer.sign_in(&server, json!({"sub": "moving", "email": "bo@example.org"})).await;
    let ann = issuer.sign_in(&server, json!({})).await;
    assert_eq!(user_of(&issuer.sign_in(&server, json!({"sub": "work"})).await), user_of(&ann));
    let linked = async |sub: &str| {
        let id = IdentityLink::id_of(&format!("{}#{sub}", issuer.url));
        let link = server.app.fresh_attributes(IdentityLink::of(id)).await.unwrap();
        assert!(!link.has(UNVERIFIED));
        Vec::from_iter(link.get(USER).unwrap().map(|user| user.to_string()))
    };
    assert_eq!(linked("work").await, [user_of(&ann)]);

    http!(server, token_in(ann) DELETE "/users/me" {"password": "correct horse"} => 204);
    assert!(linked("ann").await.is_empty() && linked("work").await.is_empty());
    assert_eq!(linked("moving").await, [user_of(&moved)]);
    let listed = server.app.fresh_attributes(IdentityList::of(user_of(&ann).parse().unwrap()));
    assert!(listed.await.unwrap().is_empty());
}

#[tokio::test]
async fn wrong_id_token_or_code_starts_no_session() {
    let (issuer, server) = Issuer::start("client_secret_post").await;
    check!(issuer.sign_in(&server, json!({"nonce": "another"})).await => 401 "not-signed-in");
    check!(issuer.sign_in(&server, json!({"nonce": null})).await => 401 "not-signed-in");
    check!(issuer.sign_in(&server, json!({"aud": "another"})).await => 401 "not-signed-in");
    check!(issuer.sign_in(&server, json!({"aud": ["shop", "another"], "azp": "another"})).await => 401 "not-signed-in");
    check!(issuer.sign_in(&server, json!({"iss": "https://id.example"})).await => 401 "not-signed-in");
    check!(issuer.sign_in(&server, json!({"exp": 1})).await => 401 "not-signed-in");
    // A code of another attempt fails for lack of its verifier.
    let mut own = issuer.answer(&server, &json!({})).await;
    let other = issuer.answer(&server, &json!({})).await;
    own["code"] = other["code"].clone();
    http!(server, anyone POST "/auth/oidc/finish" with own => 401 "not-signed-in");
    assert_eq!(server.cluster.sizes().await[2], 0);

    let answer = issuer.answer(&server, &json!({})).await;
    let session = http!(server, anyone POST "/auth/oidc/finish" with answer);
    assert!(is_verified(&server, &session).await, "{}", session.text);
    http!(server, anyone POST "/auth/oidc/finish" with answer => 401 "not-signed-in");
    let renamed = issuer.sign_in(&server, json!({"email": "ann@elsewhere.example"})).await;
    assert_eq!(user_of(&renamed), user_of(&session));
}

#[tokio::test]
async fn existing_account_is_joined_only_if_both_sides_verified_the_address() {
    let (issuer, server) = Issuer::start("client_secret_basic").await;
    let registered =
        http!(server, anyone POST "/auth/register" {"email": ANN, "password": "correct horse"});
    check!(issuer.sign_in(&server, json!({})).await => 409 "email-taken");
    let token = emails::token(&server.until_emails(1).await, "verify-email");
    http!(server, anyone POST "/auth/verify-email" {"token": token} => 204);
    for verified in [json!(false), json!("false"), Value::Null] {
        check!(issuer.sign_in(&server, json!({"email_verified": verified})).await => 409 "email-taken");
    }
    let joined = issuer
        .sign_in(&server, json!({"email": "Ann@Example.org", "email_verified": "true"}))
        .await;
    assert_eq!(user_of(&joined), user_of(&registered));
}

#[tokio::test]
async fn owner_of_an_address_locks_out_whoever_claimed_it_at_the_issuer() {
    let (issuer, server) = Issuer::start("client_secret_basic").await;
    let claim = json!({"sub": "mallory", "email_verified": false});
    let session = issuer.sign_in(&server, claim.clone()).await;
    assert_eq!(user_of(&issuer.sign_in(&server, claim.clone()).await), user_of(&session));
    assert!(!is_verified(&server, &session).await);
    check!(issuer.sign_in(&server, json!({})).await => 409 "email-taken");

    http!(server, anyone POST "/auth/password-reset" {"email": ANN} => 202);
    let token = emails::token(&server.until_emails(2).await, "reset-password");
    http!(server, anyone POST "/auth/password-reset/confirm" {"token": token, "password": "correct horse"} => 204);
    check!(issuer.sign_in(&server, claim).await => 409 "email-taken");
    assert_eq!(user_of(&issuer.sign_in(&server, json!({})).await), user_of(&session));
}

#[tokio::test]
async fn address_is_read_from_user_info_of_the_same_subject() {
    let (issuer, server) = Issuer::start("client_secret_basic").await;
    let bare = json!({"email": null, "email_verified": null});
    *issuer.user_info.lock().unwrap() =
        json!({"sub": "bert", "email": ANN, "email_verified": true});
    check!(issuer.sign_in(&server, bare.clone()).await => 422 "invalid");
    issuer.user_info.lock().unwrap()["sub"] = json!("ann");
    let session = check!(issuer.sign_in(&server, bare).await => .user.email == ANN);
    assert!(is_verified(&server, &session).await);
}

#[tokio::test]
async fn shop_without_an_issuer_offers_none() {
    let server = Server::new();
    let mut browser = Browser::new(&server);
    http!(browser, GET "/sign-in" => lacks "/sign-in/oidc");
    http!(browser, GET "/sign-in/oidc" => 404);
    http!(browser, GET "/sign-in/oidc/callback?state=a&code=b" => 404);
}

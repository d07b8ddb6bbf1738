//! Tests of `src/tokens/mod.rs`.

mod oidc;
mod passes;
mod verified;

use api_base::signing_keys;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ed25519_dalek::SigningKey;
use rowlock_api_server_app::tokens::verified::digest;
use rowlock_api_server_app::tokens::{
    ACCESS, AccessToken, Claims, ISSUER, Invalid, Purpose, Role, Tokens,
};

fn key(seed: u8) -> SigningKey {
    SigningKey::from_bytes(&[seed; 32])
}

fn tokens(seed: u8) -> Tokens {
    Tokens::new(&key(seed))
}

#[test]
fn own_tokens_pass_and_others_do_not() {
    let ours = tokens(1);
    let claims = ours.verify(&ours.access_token("alice", Role::Organiser)).unwrap();
    assert_eq!((claims.subject.as_str(), claims.role), ("alice", Role::Organiser));
    assert_eq!(claims.session, None);
    let signed_in = ours.session_access_token("alice", Role::Customer, Some(7));
    assert_eq!(ours.verify(&signed_in).unwrap().session, Some(7));
    let foreign = tokens(2).access_token("alice", Role::Admin);
    assert_eq!(ours.verify(&foreign).unwrap_err(), Invalid::Forged);
    assert_eq!(ours.verify("a.b.c").unwrap_err(), Invalid::Forged);
    assert_eq!(ours.verify("").unwrap_err(), Invalid::Forged);
}

#[test]
fn tokens_of_an_older_key_stay_valid_during_rotation() {
    let (old, both) = (tokens(1), Tokens::with_older(&key(2), &[key(1)]));
    let before = old.access_token("alice", Role::Customer);
    assert!(both.verify(&before).is_ok());
    let after = both.access_token("alice", Role::Customer);
    assert!(both.verify(&after).is_ok());
    assert!(tokens(2).verify(&after).is_ok(), "the first key signs");
    assert!(tokens(2).verify(&before).is_err(), "the old key was removed");
    let jwks = both.jwks();
    let published = jwks["keys"].as_array().unwrap();
    let kids: Vec<_> = published.iter().map(|key| key["kid"].as_str().unwrap()).collect();
    assert_eq!(kids, [signing_keys::id_hex(&key(2)), signing_keys::id_hex(&key(1))]);
    let x = URL_SAFE_NO_PAD.decode(published[1]["x"].as_str().unwrap()).unwrap();
    assert_eq!(x, key(1).verifying_key().to_bytes());
    for private in ["\"d\"", &hex::encode([1; 32]), &URL_SAFE_NO_PAD.encode([1; 32])] {
        assert!(!jwks.to_string().contains(private), "{jwks}");
    }
}

#[test]
fn foreign_key_with_our_kid_is_rejected() {
    let ours = tokens(1);
    let mut theirs = tokens(2);
    theirs.kid = signing_keys::id_hex(&key(1));
    assert_eq!(ours.verify(&theirs.access_token("a", Role::Admin)).unwrap_err(), Invalid::Forged);
}

#[test]
fn expired_and_tampered_tokens_fail() {
    let ours = tokens(1);
    let old = Claims {
        sub: "alice".to_owned(),
        role: Role::Customer,
        sid: None,
        iss: ISSUER.to_owned(),
        aud: ACCESS.audience.to_owned(),
        iat: 1,
        exp: 2,
    };
    assert_eq!(ours.verify(&ours.sign(ACCESS, &old)).unwrap_err(), Invalid::Expired);
    let good = ours.access_token("alice", Role::Customer);
    assert!(ours.verify(&good).is_ok());
    let mut parts: Vec<_> = good.split('.').map(str::to_owned).collect();
    parts[1] = ours.access_token("bob", Role::Admin).split('.').nth(1).unwrap().to_owned();
    assert_eq!(ours.verify(&parts.join(".")).unwrap_err(), Invalid::Forged);
    let none = format!("eyJhbGciOiJub25lIn0.{}.", parts[1]);
    assert_eq!(ours.verify(&none).unwrap_err(), Invalid::Forged);
}

/// The second time, the token is only looked up by its digest.
#[test]
fn cached_token_is_still_checked_for_purpose_and_expiry() {
    let ours = tokens(1);
    let token = ours.access_token("alice", Role::Customer);
    for _ in 0..2 {
        assert_eq!(ours.verify(&token).unwrap().subject, "alice");
    }
    let other = Purpose { typ: "pass+jwt", audience: "rowlock-pass", checks_expiry: true };
    assert_eq!(ours.read::<Claims>(other, &token).unwrap_err(), Invalid::Forged);
    assert_eq!(tokens(2).verify(&token).unwrap_err(), Invalid::Forged);
    let expired = AccessToken { expires_s: 1, ..ours.verify(&token).unwrap() };
    ours.accesses.add(digest(ACCESS.typ, &token), expired);
    assert_eq!(ours.verify(&token).unwrap_err(), Invalid::Expired);
}

#[test]
fn derived_secret_depends_on_key_purpose_and_parts() {
    let ours = tokens(1);
    let one = ours.derive_secret("a", &[b"bc", b"d"]);
    assert_eq!(one, ours.derive_secret("a", &[b"bc", b"d"]));
    for other in [
        ours.derive_secret("a", &[b"b", b"cd"]),
        ours.derive_secret("b", &[b"bc", b"d"]),
        tokens(2).derive_secret("a", &[b"bc", b"d"]),
    ] {
        assert_ne!(one, other);
    }
    let next = Tokens::with_older(&key(2), &[key(1)]);
    assert!(next.is_derived_secret(&one, "a", &[b"bc", b"d"]));
    assert!(!next.is_derived_secret(&one, "a", &[b"bc", b"e"]));
    assert!(!tokens(2).is_derived_secret(&one, "a", &[b"bc", b"d"]));
}

#[test]
fn derived_secrets_and_form_tokens_are_those_of_earlier_releases() {
    let parts: [&[u8]; 2] = [b"bc", b"d"];
    let secret = tokens(1).derive_secret("a", &parts);
    assert_eq!(
        hex::encode(secret),
        "af80ad2929d4493aa5b59d2508f9b8379e670a42ee2a2783a179ef160ceec41f"
    );
    assert_eq!(tokens(1).form_token("cookie"), "1669cc02c9f1bc8bd88cf30fc1eb7c37");
}

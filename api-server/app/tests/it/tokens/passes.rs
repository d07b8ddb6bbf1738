//! Tests of `src/tokens/passes.rs`.

use api_base::time;
use ed25519_dalek::SigningKey;
use rowlock_api_server_app::tokens::{Invalid, Role, Tokens};
use rowlock_proto::{EventId, UserId};

#[test]
fn token_is_valid_only_for_its_user_event_and_purpose() {
    let ours = Tokens::new(&SigningKey::from_bytes(&[1; 32]));
    let theirs = Tokens::new(&SigningKey::from_bytes(&[2; 32]));
    let (event, other) = (EventId(7), EventId(8));
    let (alice, bob) = (UserId(1), UserId(2));
    let later = time::now_ms() + 60_000;
    let (token, pass) = (ours.queue_token(event, alice, later), ours.pass(event, alice, later));
    assert_eq!(ours.queue_user(event, &token), Ok(alice));
    assert!(ours.is_pass_of(alice, event, &pass));
    assert!(!ours.is_pass_of(bob, event, &pass) && !ours.is_pass_of(alice, other, &pass));
    assert_eq!(ours.queue_user(other, &token), Err(Invalid::Forged));
    assert_eq!(theirs.queue_user(event, &token), Err(Invalid::Forged));
    // Queue tokens and passes are not interchangeable, and neither signs anybody in.
    assert_eq!(ours.queue_user(event, &pass), Err(Invalid::Forged));
    assert!(!ours.is_pass_of(alice, event, &token));
    for text in [&token, &pass] {
        assert_eq!(ours.verify(text).unwrap_err(), Invalid::Forged);
    }
    let access = ours.access_token(&alice.to_string(), Role::Admin);
    assert!(ours.queue_user(event, &access).is_err() && !ours.is_pass_of(alice, event, &access));
}

#[test]
fn expiry_is_checked_locally_for_queue_tokens_but_not_for_passes() {
    let ours = Tokens::new(&SigningKey::from_bytes(&[1; 32]));
    let (event, alice) = (EventId(7), UserId(1));
    let before = time::now_ms() - 5_000;
    let token = ours.queue_token(event, alice, before);
    assert_eq!(ours.queue_user(event, &token), Err(Invalid::Expired));
    assert!(ours.is_pass_of(alice, event, &ours.pass(event, alice, before)));
}

//! Tests of `src/request.rs`.

use rowlock_api_server_app::request::{RecentRequests, Request, digest};
use rowlock_proto::RequestKey;

fn keyed(subject: &str, scope: &str) -> Request {
    Request::from_router(subject, scope.to_owned(), Some("k".to_owned()))
}

#[test]
fn derived_requests_have_the_released_digests() {
    let request = keyed("a", "POST /x");
    assert_eq!(request.key(), RequestKey(0x6584_45f4_fed8_2bf5_d074_7aa5_aa29_3b50));
    assert_eq!(request.for_subject("b").digest, digest(&["b", "POST /x", "k"]));
    assert_eq!(request.for_part(7).digest, digest(&["a", "POST /x/7", "k"]));
    assert_eq!(request.for_choice("card").digest, digest(&["a", "POST /x", "k-card"]));
}

#[test]
fn step_keys_differ_between_steps_clones_and_repeats() {
    let request = keyed("a", "r");
    let keys = [
        request.key(),
        request.step_key(),
        request.with_body(&[0; 32]).step_key(),
        keyed("a", "r").step_key(),
    ];
    assert_eq!(std::collections::BTreeSet::from(keys).len(), keys.len());
}

#[test]
fn a_key_is_scoped_to_subject_and_route() {
    let name = |subject, route| keyed(subject, route).key();
    assert_eq!(name("a", "POST /x"), name("a", "POST /x"));
    assert_ne!(name("a", "POST /x"), name("b", "POST /x"));
    assert_ne!(name("a", "POST /x"), name("a", "POST /y"));
    let none = || Request::from_router("a", "r".to_owned(), None);
    assert_ne!(none().key(), none().key());
}

#[test]
fn salt_differs_between_users_with_the_same_key() {
    let request = keyed("", "POST /auth/register");
    assert_eq!(request.salt(b"ann@example.org"), request.salt(b"ann@example.org"));
    assert_ne!(request.salt(b"ann@example.org"), request.salt(b"bea@example.org"));
}

#[test]
fn reused_key_with_another_body_is_refused() {
    let recent = RecentRequests::default();
    let request = keyed("a", "r");
    assert!(recent.check(&request, [1; 32]).is_ok());
    assert!(recent.check(&request, [1; 32]).is_ok());
    assert!(recent.check(&request, [2; 32]).is_err());
}

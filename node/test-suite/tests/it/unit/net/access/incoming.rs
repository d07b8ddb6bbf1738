//! Tests of `src/net/access/incoming.rs`.

use std::net::IpAddr;
use std::time::Duration;

use rowlock_node::net::access::incoming::LoggedRefusals;
use rowlock_tls::Refused;
use tokio::time::Instant;

#[test]
fn repeated_refusal_is_logged_once_a_minute() {
    let (logged, began) = (LoggedRefusals::default(), Instant::now());
    let refused = |why: &str| Refused { who: Some("api/shop".into()), why: why.into() };
    let at = |seconds| began + Duration::from_secs(seconds);
    let from = IpAddr::from([10, 0, 0, 1]);
    assert!(logged.is_new(from, &refused("expired"), began));
    assert!(!logged.is_new(from, &refused("expired"), at(59)));
    assert!(logged.is_new(from, &refused("revoked"), at(59)));
    assert!(logged.is_new(from, &refused("expired"), at(60)));
}

//! Tests of `src/limits/address.rs`.

use std::net::{IpAddr, SocketAddr};

use http::HeaderMap;
use rowlock_api_server_app::limits::address::{
    Network, NotANetwork, Origin, client_prefix, is_local_request, resolve_forwarded,
};

fn ip(text: &str) -> IpAddr {
    text.parse().unwrap()
}

#[test]
fn network_contains_only_addresses_with_its_prefix() {
    let within = |network: &str, address| network.parse::<Network>().unwrap().contains(ip(address));
    assert!(within("10.0.0.0/8", "10.255.1.2"));
    assert!(!within("10.0.0.0/8", "11.0.0.1"));
    assert!(within("127.0.0.1", "::ffff:127.0.0.1"));
    assert!(within("fd00::/8", "fd12::1"));
    assert!(!within("0.0.0.0/0", "fd12::1"));
    assert!(within("::/0", "1.2.3.4"));
    for wrong in ["", "10.0.0.0/33", "10.0.0/8", "x", "10.0.0.0/x", "::1/129"] {
        assert_eq!(wrong.parse::<Network>(), Err(NotANetwork), "{wrong}");
    }
}

#[test]
fn forwarding_header_is_trusted_only_from_configured_proxies() {
    let proxies = ["10.0.0.0/8".parse().unwrap()];
    let seen = |peer, forwarded: &str| {
        let mut headers = HeaderMap::new();
        headers.insert("x-forwarded-for", forwarded.parse().unwrap());
        resolve_forwarded(ip(peer), &headers, &proxies).to_string()
    };
    assert_eq!(seen("203.0.113.9", "198.51.100.1"), "203.0.113.9");
    assert_eq!(seen("10.0.0.1", "198.51.100.1"), "198.51.100.1");
    // The client wrote the first address itself; our outer proxy saw the second.
    assert_eq!(seen("10.0.0.1", "192.0.2.7, 198.51.100.1, 10.0.0.2"), "198.51.100.1");
    assert_eq!(seen("10.0.0.1", "nonsense"), "10.0.0.1");
    assert_eq!(seen("10.0.0.1", "198.51.100.1:4711"), "198.51.100.1");
    assert_eq!(seen("10.0.0.1", "[2001:db8::1]"), "2001:db8::1");
    assert_eq!(resolve_forwarded(ip("10.0.0.1"), &HeaderMap::new(), &proxies), ip("10.0.0.1"));
}

#[test]
fn forwarded_request_is_not_local() {
    let from = |peer: &str, header: &str| {
        let peer = peer.parse::<SocketAddr>().ok().map(|it| it.ip().to_canonical());
        let headers = HeaderMap::from_iter([(header.parse().unwrap(), "1.2.3.4".parse().unwrap())]);
        is_local_request(Origin { peer, headers: &headers })
    };
    assert!(from("127.0.0.1:9", "accept"));
    assert!(from("[::1]:9", "accept"));
    assert!(from("[::ffff:127.0.0.1]:9", "accept"));
    assert!(!from("10.0.0.1:9", "accept"));
    assert!(!from("127.0.0.1:9", "x-forwarded-for"));
    assert!(!from("127.0.0.1:9", "via"));
    assert!(!from("", "accept"));
}

#[test]
fn addresses_in_one_ipv6_prefix_count_as_one_client() {
    assert_eq!(client_prefix(ip("2001:db8::1")), client_prefix(ip("2001:db8::ffff:1")));
    assert_ne!(client_prefix(ip("2001:db8:0:1::1")), client_prefix(ip("2001:db8::1")));
    assert_ne!(client_prefix(ip("1.2.3.4")), client_prefix(ip("1.2.3.5")));
    assert_eq!(client_prefix(ip("::ffff:1.2.3.4")), client_prefix(ip("1.2.3.4")));
}

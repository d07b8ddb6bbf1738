//! The client address of a request. Forwarding headers are trusted only from the configured proxies.

use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::str::FromStr;

use http::HeaderMap;

/// Largest number of addresses that are read from one forwarding header.
const FORWARDS_MAX: usize = 32;

/// Headers that only proxies add, apart from those that begin with `x-forwarded-`.
const PROXY_HEADERS: [&str; 13] = [
    "cf-connecting-ip",
    "fastly-client-ip",
    "forwarded",
    "front-end-https",
    "true-client-ip",
    "via",
    "x-client-ip",
    "x-cluster-client-ip",
    "x-envoy-external-address",
    "x-original-forwarded-for",
    "x-real-ip",
    "x-scheme",
    "x-url-scheme",
];

/// An IP network: the addresses whose first `bits` bits equal those of `address`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Network {
    address: u128,
    bits: u32,
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("must be an IP address such as 10.0.0.1 or a network such as 10.0.0.0/8")]
pub struct NotANetwork;

impl FromStr for Network {
    type Err = NotANetwork;

    fn from_str(text: &str) -> Result<Self, NotANetwork> {
        let (address, bits) = match text.split_once('/') {
            Some((address, bits)) => (address, Some(bits.parse::<u32>().map_err(|_| NotANetwork)?)),
            None => (text, None),
        };
        let address: IpAddr = address.parse().map_err(|_| NotANetwork)?;
        let bits_max = if address.is_ipv4() { 32 } else { 128 };
        let bits = bits.unwrap_or(bits_max);
        if bits > bits_max {
            return Err(NotANetwork);
        }
        // All addresses are compared as IPv6, which has a range for IPv4.
        Ok(Self { address: to_bits(address), bits: 128 - bits_max + bits })
    }
}

impl Network {
    pub fn contains(self, address: IpAddr) -> bool {
        let differ = self.address ^ to_bits(address);
        differ.leading_zeros() >= self.bits
    }
}

fn to_bits(address: IpAddr) -> u128 {
    match address {
        IpAddr::V4(v4) => v4.to_ipv6_mapped().to_bits(),
        IpAddr::V6(v6) => v6.to_bits(),
    }
}

/// Returns the part of an address that identifies one caller: all of an IPv4 address, or the first 64 bits of an IPv6
/// address, since one subscriber can choose the rest freely.
pub fn client_prefix(address: IpAddr) -> u128 {
    match address.to_canonical() {
        IpAddr::V4(v4) => v4.to_ipv6_mapped().to_bits(),
        IpAddr::V6(v6) => v6.to_bits() & !u128::from(u64::MAX),
    }
}

/// The peer of a request's connection, and the headers in which proxies name their client.
#[derive(Clone, Copy, Debug)]
pub struct Origin<'a> {
    /// `None` only in tests, which have no sockets.
    pub peer: Option<IpAddr>,
    pub headers: &'a HeaderMap,
}

/// True if the request comes from this machine. Requests through a local proxy don't count; they are recognised by
/// their forwarding headers.
pub fn is_local_request(origin: Origin<'_>) -> bool {
    origin.peer.is_some_and(|peer| peer.is_loopback()) && !is_forwarded(origin)
}

/// Returns the proxy that has passed the request on, if the client's address is unknown behind it. That is one of `proxies`
/// that has not named its client, or any other on this machine or in a private network. A client on the Internet can forge
/// the forwarding headers, but not a private address.
pub(crate) fn opaque_proxy(origin: Origin<'_>, proxies: &[Network]) -> Option<IpAddr> {
    let peer = origin.peer?;
    let is_named = |address: IpAddr| proxies.iter().any(|network| network.contains(address));
    if is_named(peer) && is_forwarded(origin) && !names_client(origin.headers) {
        return Some(peer);
    }

    let (last_known, has_earlier) = follow_forwarded(peer, origin.headers, proxies);
    if !is_private(last_known) || is_named(last_known) {
        return None;
    }

    // Behind a named proxy, the other forwarding headers may be that proxy's own.
    let has_forwarded = if last_known == peer { is_forwarded(origin) } else { has_earlier };
    has_forwarded.then_some(last_known)
}

const fn is_private(address: IpAddr) -> bool {
    match address {
        IpAddr::V4(v4) => {
            // 100.64.0.0/10 (RFC 6598) is common for the pods of Kubernetes.
            let is_shared = matches!(v4.octets(), [100, 64..=127, ..]);
            v4.is_loopback() || v4.is_private() || v4.is_link_local() || is_shared
        }
        IpAddr::V6(v6) => v6.is_loopback() || v6.is_unique_local() || v6.is_unicast_link_local(),
    }
}

fn is_forwarded(origin: Origin<'_>) -> bool {
    origin.headers.keys().any(|name| {
        name.as_str().starts_with("x-forwarded-") || PROXY_HEADERS.contains(&name.as_str())
    })
}

/// True if `X-Forwarded-For` ends with an address. Only the end is read, since the client can spoil the rest.
fn names_client(headers: &HeaderMap) -> bool {
    let Some(line) = headers.get_all("x-forwarded-for").iter().next_back() else { return false };
    let text = String::from_utf8_lossy(line.as_bytes());
    let last = text.rsplit(',').next().unwrap_or_default();
    parse_forwarded_address(last.trim()).is_some()
}

/// Follows the forwarding header back from the peer, through our own proxies. Returns the first address that is not one
/// of them: earlier entries were written by the client.
pub fn resolve_forwarded(peer: IpAddr, headers: &HeaderMap, proxies: &[Network]) -> IpAddr {
    follow_forwarded(peer, headers, proxies).0
}

/// Like [`resolve_forwarded`]. Also returns true if the header has entries before that address.
fn follow_forwarded(peer: IpAddr, headers: &HeaderMap, proxies: &[Network]) -> (IpAddr, bool) {
    let ours = |address: IpAddr| proxies.iter().any(|network| network.contains(address));
    let mut seen = peer;
    let lines = headers.get_all("x-forwarded-for").iter().filter_map(|line| line.to_str().ok());
    let named: Vec<&str> = lines.flat_map(|line| line.split(',')).collect();
    let mut unread = named.len();
    for name in named.iter().rev().take(FORWARDS_MAX) {
        if !ours(seen) {
            break;
        }
        let Some(address) = parse_forwarded_address(name.trim()) else { break };
        seen = address;
        unread -= 1;
    }
    (seen, unread > 0)
}

/// Parses an address of a forwarding header. Some proxies add a port or brackets.
fn parse_forwarded_address(text: &str) -> Option<IpAddr> {
    let bare = text.parse::<IpAddr>().ok();
    let with_port = || text.parse::<SocketAddr>().ok().map(|address| address.ip());
    let in_brackets = || {
        let inner = text.strip_prefix('[')?.strip_suffix(']')?;
        inner.parse::<Ipv6Addr>().ok().map(IpAddr::V6)
    };
    bare.or_else(with_port).or_else(in_brackets).map(|address| address.to_canonical())
}

//! Restricts calls to user-supplied URLs to public addresses, against server-side request forgery. A name is looked up
//! once, and the address that is checked is the one that is connected to.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::task::{Context, Poll};

use futures_util::future::BoxFuture;
use hyper_util::client::legacy::connect::dns::{GaiResolver, Name};
use tower::Service;

/// Returns true if the address belongs to the public Internet.
fn is_public(address: IpAddr) -> bool {
    match address.to_canonical() {
        IpAddr::V4(it) => {
            let [a, b, c, _] = it.octets();
            let is_local = it.is_private() || it.is_loopback() || it.is_link_local() || a == 0;
            // Carrier-grade NAT, IETF protocol assignments, and benchmarking.
            let is_special = (a == 100 && b & 0xc0 == 64)
                || (a, b, c) == (192, 0, 0)
                || (a == 198 && b & 0xfe == 18);
            !is_local && !is_special && !it.is_documentation() && a < 224
        }
        IpAddr::V6(it) => {
            let [a, b, ..] = it.segments();
            // 6to4, protocol assignments such as Teredo (both can tunnel to IPv4), and documentation ranges.
            let is_special =
                a == 0x2002 || a == 0x3fff || (a == 0x2001 && (b < 0x200 || b == 0xdb8));
            a & 0xe000 == 0x2000 && !is_special
        }
    }
}

/// Returns false if the host is a non-public IP address. Host names pass here; [`Resolver`] checks them.
pub(super) fn is_name_or_public_address(host: &str) -> bool {
    let host = host.trim_matches(['[', ']']);
    host.parse().ok().is_none_or(is_public)
}

/// A DNS resolver that drops non-public addresses if `public_only` is set.
#[derive(Clone, Debug)]
pub(super) struct Resolver {
    system: GaiResolver,
    public_only: bool,
}

impl Resolver {
    pub(super) fn new(public_only: bool) -> Self {
        Self { system: GaiResolver::new(), public_only }
    }
}

impl Service<Name> for Resolver {
    type Response = std::vec::IntoIter<SocketAddr>;
    type Error = io::Error;
    type Future = BoxFuture<'static, io::Result<Self::Response>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.system.poll_ready(context)
    }

    fn call(&mut self, name: Name) -> Self::Future {
        let (looking, public_only) = (self.system.call(name), self.public_only);
        Box::pin(async move {
            let all = looking.await?;
            let may: Vec<_> = all.filter(|it| !public_only || is_public(it.ip())).collect();
            if may.is_empty() {
                return Err(io::Error::other("the name has no address that may be called"));
            }
            Ok(may.into_iter())
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn private_network_addresses_are_not_public() {
        for private in [
            "127.0.0.1",
            "10.1.2.3",
            "172.16.0.1",
            "192.168.1.1",
            "169.254.169.254",
            "100.64.0.1",
            "0.0.0.0",
            "198.18.0.1",
            "224.0.0.1",
            "255.255.255.255",
            "[::1]",
            "[::ffff:127.0.0.1]",
            "[::ffff:a9fe:a9fe]",
            "[fe80::1]",
            "[fd00::1]",
            "[64:ff9b::7f00:1]",
            "[2002:7f00:1::]",
            "[::]",
        ] {
            assert!(!is_name_or_public_address(private), "{private}");
        }
        for open in ["1.1.1.1", "100.128.0.1", "172.32.0.1", "[2606:4700::1111]", "example.org"] {
            assert!(is_name_or_public_address(open), "{open}");
        }
    }
}

//! Recognises hosts on this machine. HTTP clients call them directly, because a proxy would reach its own machine.

use std::net::IpAddr;

/// Returns true if the host of a URL is a loopback address, `localhost`, or a name below it (RFC 6761).
pub fn is_loopback(host: &str) -> bool {
    let host = host.trim_matches(['[', ']']).trim_end_matches('.');
    match host.parse::<IpAddr>() {
        Ok(address) => address.to_canonical().is_loopback(),
        Err(_) => host.rsplit('.').next().is_some_and(|it| it.eq_ignore_ascii_case("localhost")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_hosts_of_this_machine_are_loopback() {
        for host in
            ["127.0.0.1", "127.8.0.2", "[::1]", "[::ffff:127.0.0.1]", "LocalHost.", "a.localhost"]
        {
            assert!(is_loopback(host), "{host}");
        }
        for host in ["", "192.0.2.1", "localhost.example", "notlocalhost", "127.0.0.1.example"] {
            assert!(!is_loopback(host), "{host}");
        }
    }
}

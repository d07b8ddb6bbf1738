//! The addresses of machines: for the services, and for `ssh`.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, ToSocketAddrs as _};
use std::sync::mpsc;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::ensure;

pub(super) const LOOPBACK: &str = "localhost";
/// Longest wait for the name servers, which a computer without a network never reaches.
const RESOLVE_TIME_MAX: Duration = Duration::from_secs(3);

/// Returns the IP addresses of a host name, or none if it can't be resolved.
pub type Resolver = fn(&str) -> Vec<IpAddr>;

pub fn system_resolver(name: &str) -> Vec<IpAddr> {
    let found = (name, 0_u16).to_socket_addrs();
    found.map(|all| all.map(|it| it.ip()).collect()).unwrap_or_default()
}

/// Resolves names in parallel. The result lacks those that have no address, or take too long.
pub(super) fn resolve(
    names: BTreeSet<String>,
    resolver: Resolver,
) -> BTreeMap<String, Vec<IpAddr>> {
    let (sender, receiver) = mpsc::channel();
    for name in names {
        let sender = sender.clone();
        thread::spawn(move || {
            let addresses = resolver(&name);
            // Nobody waits for a late answer.
            sender.send((name, addresses)).ok();
        });
    }
    drop(sender);

    let started = Instant::now();
    let next_answer =
        || receiver.recv_timeout(RESOLVE_TIME_MAX.saturating_sub(started.elapsed())).ok();
    std::iter::from_fn(next_answer).filter(|(_, addresses)| !addresses.is_empty()).collect()
}

/// Returns an address as it stands before a port, and its IP address unless a name server decides that.
pub(super) fn parse(text: &str) -> anyhow::Result<(String, Option<IpAddr>)> {
    if let Ok(ip) = text.parse().map(|ip: IpAddr| ip.to_canonical()) {
        ensure!(
            !ip.is_unspecified() && !ip.is_multicast(),
            "other machines can't connect to {ip}: give this machine's own address"
        );
        return Ok((if ip.is_ipv6() { format!("[{ip}]") } else { ip.to_string() }, Some(ip)));
    }

    let is_label = |label: &str| {
        label.starts_with(|it: char| it.is_ascii_alphanumeric())
            && label.chars().all(|it| it.is_ascii_alphanumeric() || it == '-')
    };
    ensure!(
        text.split('.').all(is_label) && text.contains(|it: char| it.is_ascii_alphabetic()),
        "{text:?} is not an IP address or a host name; a port belongs in `node-port` or `api-port`"
    );

    let name = text.to_ascii_lowercase();
    let ip = (name == LOOPBACK).then_some(IpAddr::V4(Ipv4Addr::LOCALHOST));
    Ok((name, ip))
}

/// Returns true for a word that neither `ssh` takes for an option, nor a shell for more than a word.
fn is_plain(word: &str) -> bool {
    word.starts_with(|it: char| it.is_ascii_alphanumeric() || it == '_')
        && word.chars().all(|it| it.is_ascii_alphanumeric() || "-_.".contains(it))
}

pub(super) fn check_ssh_user(user: &str) -> anyhow::Result<()> {
    ensure!(
        is_plain(user),
        "{user:?} is not a user name: use letters, digits, '-', '_' and '.', and begin with no '-' or '.'"
    );
    Ok(())
}

/// Checks `HOST` or `USER@HOST`, and adds the default user to the former.
pub(super) fn ssh_destination(given: &str, default_user: Option<&str>) -> anyhow::Result<String> {
    let (user, host) = match given.split_once('@') {
        Some((user, host)) => (Some(user), host),
        None => (default_user, given),
    };
    ensure!(
        user.is_none_or(is_plain) && (is_plain(host) || host.parse::<IpAddr>().is_ok()),
        "{given:?} is not a destination for ssh: write HOST or USER@HOST. A port or another option belongs in \
         ~/.ssh/config"
    );
    Ok(user.map_or_else(|| host.to_owned(), |user| format!("{user}@{host}")))
}

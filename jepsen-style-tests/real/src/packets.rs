//! Packets that the kernel drops, in a network of the run's own.
//!
//! Owns: the table of rules, and the number of packets that they dropped. Must not: know nodes or paths.
//!
//! ```text
//! sender --sends--> kernel --rule on the way in: dropped--X--> receiver
//! ```
//!
//! Invariants:
//! - Packets are lost silently: the sender's call succeeds, and there is no answer, as with a cut cable.
//! - However it ends, all packets pass again.

use std::collections::BTreeSet;
use std::io;
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::time::Duration;

use crate::namespaces::{command, reported};

/// Any name is free, since the run has a network of its own.
const TABLE: &str = "inet rowlock";
pub const BEGIN: &str = "add table inet rowlock; \
    add chain inet rowlock lost { type filter hook input priority 0 ; }; ";
/// Precedes the number of dropped packets in each rule.
const COUNTER: &str = "counter packets ";
/// Longest time to try a connection. One that is possible takes much less.
const PROBE_MAX: Duration = Duration::from_millis(200);

/// TCP packets by the port of one end.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Packets {
    To(u16),
    From(u16),
}

/// Share of the packets that is lost.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Share {
    All,
    /// Three of ten packets, at random.
    ThreeOfTen,
}

/// See the module.
#[derive(Debug)]
pub struct Loss {
    is_over: bool,
}

fn rule(side: &str, ports: &BTreeSet<u16>, share: Share) -> String {
    if ports.is_empty() {
        return String::new();
    }
    let ports: Vec<String> = ports.iter().map(u16::to_string).collect();
    let luck = match share {
        Share::All => "",
        Share::ThreeOfTen => "numgen random mod 10 < 3 ",
    };
    format!("add rule {TABLE} lost tcp {side} {{ {} }} {luck}counter drop; ", ports.join(", "))
}

/// Returns all rules in one text: the kernel applies them at once, or none.
pub fn rules(packets: &[Packets], share: Share) -> String {
    let (mut to, mut from) = (BTreeSet::new(), BTreeSet::new());
    for packet in packets {
        match packet {
            Packets::To(port) => to.insert(*port),
            Packets::From(port) => from.insert(*port),
        };
    }
    [BEGIN, &rule("dport", &to, share), &rule("sport", &from, share)].concat()
}

/// Returns the number of packets that all rules dropped, as listed by `nft`.
pub fn taken(listed: &str) -> u64 {
    let counts = listed.split(COUNTER).skip(1).filter_map(|rest| rest.split(' ').next());
    counts.filter_map(|count| count.parse::<u64>().ok()).sum()
}

impl Loss {
    /// Starts to drop these packets.
    pub fn begin(packets: &[Packets], share: Share) -> Result<Self, String> {
        command("nft", &[&rules(packets, share)])?;
        Ok(Self { is_over: false })
    }

    /// Lets all packets pass again. Returns the number that were lost.
    pub fn end(mut self) -> Result<u64, String> {
        let listed = reported("nft", &["list", "table", "inet", "rowlock"]);
        self.close()?;
        Ok(taken(&listed?))
    }

    fn close(&mut self) -> Result<(), String> {
        self.is_over = true;
        command("nft", &["delete", "table", "inet", "rowlock"])
    }

    /// Checks that packets can be dropped here: a connection must not come about.
    pub fn probe() -> Result<(), String> {
        let text = |error: io::Error| error.to_string();
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).map_err(text)?;
        let address = listener.local_addr().map_err(text)?;
        // Partial loss can't be seen by connecting: lost packets are sent again.
        Self::begin(&[Packets::From(address.port())], Share::ThreeOfTen)?.end()?;
        let loss = Self::begin(&[Packets::To(address.port())], Share::All)?;
        let connected = TcpStream::connect_timeout(&address, PROBE_MAX);
        let lost = loss.end()?;
        if connected.is_ok() || lost == 0 {
            return Err("packets came through although all were to be dropped".to_owned());
        }
        Ok(())
    }
}

impl Drop for Loss {
    fn drop(&mut self) {
        if !self.is_over
            && let Err(error) = self.close()
        {
            tracing::warn!(error, "failed to remove the rules that drop packets");
        }
    }
}

//! Remembers how each node was last reached, and chooses the relays to ask. No I/O: time is an argument.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::io::ErrorKind;
use std::time::Duration;

use tokio::time::Instant;

use crate::tunnel::Target;

/// Time limit of a direct connection, with its handshake.
pub(super) const DIRECT_WAIT: Duration = Duration::from_secs(1);
/// A direct connection that takes longer than this has to race the relays.
const HEAD_START: Duration = Duration::from_millis(400);
/// Relays that are asked for one connection.
const RELAYS_MAX: usize = 3;
/// Relays that have failed are left alone for a pause that doubles between these bounds. All clients keep dialling a
/// dead node, and would otherwise load the surviving ones with handshakes.
const PAUSE_MIN: Duration = Duration::from_millis(250);
const PAUSE_MAX: Duration = Duration::from_secs(4);

/// The cause of a relay's failure. A later variant says more about the target.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Cause {
    /// The relay can't be reached, or does not relay.
    Relay,
    /// An endpoint that stands in for the nodes refuses this process, or the other way round.
    Certificate,
    /// The relay works, and the target does not answer it either.
    Target,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct RelayFailure {
    pub(super) cause: Cause,
    pub(super) kind: ErrorKind,
    /// Names the relay's address.
    pub(super) text: String,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Relay {
    pub(super) address: String,
    /// True if this is no recorded address, as with a forwarded or balanced port, and has served the cluster before. An
    /// endpoint that never has may belong to anybody by now.
    pub(super) is_stand_in: bool,
}

/// The ways to try besides the direct one.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Plan {
    pub(super) target: Target,
    pub(super) head_start: Duration,
    /// The most promising comes first. Empty during a pause.
    pub(super) relays: Vec<Relay>,
}

#[derive(Debug)]
struct Node {
    target: Target,
    head_start: Duration,
    is_relayed: bool,
    /// `None` since the last connection that succeeded.
    outage: Option<Outage>,
}

#[derive(Debug)]
struct Outage {
    /// The error of the latest attempt.
    text: String,
    /// The most telling failure of the relays that were asked last.
    relayed: Option<RelayFailure>,
    pause: Duration,
    paused_until: Instant,
}

#[derive(Debug, Default)]
pub(super) struct Paths {
    /// By recorded address.
    nodes: BTreeMap<String, Node>,
    /// The cluster of each address that the user gave.
    endpoints: BTreeMap<String, [u8; 16]>,
    /// Addresses that have given a cluster's map, or have relayed to one of its nodes.
    confirmed: BTreeSet<String>,
    /// For each address, the number of its latest direct connection. It is negative if that failed, so relays that
    /// fail take turns.
    ranks: BTreeMap<String, i64>,
    connections: i64,
}

impl Paths {
    pub(super) fn set_nodes(&mut self, cluster: [u8; 16], nodes: &BTreeMap<&str, u64>) {
        self.nodes.retain(|address, node| {
            let target = nodes.get(address.as_str()).map(|&node| Target { cluster, node });
            target.map_or(node.target.cluster != cluster, |target| target == node.target)
        });

        for (&address, &node) in nodes {
            let target = Target { cluster, node };
            let node = Node { target, head_start: HEAD_START, is_relayed: false, outage: None };
            self.nodes.entry(address.to_owned()).or_insert(node);
        }
    }

    pub(super) fn add_endpoints(&mut self, cluster: [u8; 16], endpoints: &[String]) {
        self.endpoints.extend(endpoints.iter().map(|address| (address.clone(), cluster)));
    }

    pub(super) fn confirm(&mut self, address: &str) {
        self.confirmed.insert(address.to_owned());
    }

    /// Returns `None` if `address` is no node's recorded address.
    pub(super) fn plan(&self, address: &str, now: Instant) -> Option<Plan> {
        let Node { target, head_start, outage, .. } = self.nodes.get(address)?;
        let is_paused = outage.as_ref().is_some_and(|outage| now < outage.paused_until);

        let endpoints = self.endpoints.iter().filter(|(address, cluster)| {
            **cluster == target.cluster && !self.nodes.contains_key(*address)
        });
        let others = self.nodes.iter().filter(|(_, other)| {
            other.target.cluster == target.cluster && other.target.node != target.node
        });
        let mut relays: Vec<Relay> = endpoints
            .map(|(address, _)| Relay {
                address: address.clone(),
                is_stand_in: self.confirmed.contains(address),
            })
            .chain(
                others.map(|(address, _)| Relay { address: address.clone(), is_stand_in: false }),
            )
            .collect();

        relays.sort_by_key(|relay| Reverse(self.ranks.get(&relay.address).copied().unwrap_or(0)));
        relays.truncate(if is_paused { 0 } else { RELAYS_MAX });
        Some(Plan { target: *target, head_start: *head_start, relays })
    }

    /// Records whether `address` has served a direct connection, as a target or as a relay.
    pub(super) fn rank(&mut self, address: &str, has_served: bool) {
        self.connections += 1;
        let rank = if has_served { self.connections } else { -self.connections };
        self.ranks.insert(address.to_owned(), rank);
    }

    /// Records a connection to a node. Returns true if the previous one took the other way.
    pub(super) fn connected(&mut self, address: &str, is_relayed: bool) -> bool {
        let Some(node) = self.nodes.get_mut(address) else { return false };
        node.outage = None;
        node.head_start = if is_relayed { Duration::ZERO } else { node.head_start.max(HEAD_START) };
        std::mem::replace(&mut node.is_relayed, is_relayed) != is_relayed
    }

    /// Records that the direct way works again. It gets all its time from now on: a slow one would otherwise lose each
    /// race, and the tunnel that won would be ended again and again.
    pub(super) fn recovered(&mut self, address: &str) {
        if let Some(node) = self.nodes.get_mut(address) {
            node.head_start = DIRECT_WAIT;
        }
    }

    /// Records that no way led to a node, and returns the error to report. `relayed` is `None` if no relay was asked.
    pub(super) fn failed(
        &mut self,
        address: &str,
        direct: &std::io::Error,
        relayed: Option<RelayFailure>,
        now: Instant,
    ) -> (ErrorKind, String) {
        let Some(node) = self.nodes.get_mut(address) else {
            return (direct.kind(), direct.to_string());
        };
        if direct.kind() == ErrorKind::TimedOut {
            node.head_start = Duration::ZERO;
        }

        let outage = node.outage.get_or_insert_with(|| Outage {
            text: String::new(),
            relayed: None,
            pause: Duration::ZERO,
            paused_until: now,
        });
        // Connections that failed together lengthen the pause only once.
        if relayed.is_some() && now >= outage.paused_until {
            outage.pause = (outage.pause * 2).clamp(PAUSE_MIN, PAUSE_MAX);
            outage.paused_until = now + outage.pause;
        }
        outage.relayed = relayed.or_else(|| outage.relayed.take());

        // A relay is nearer to the node, so it knows better whether that is down or hangs. A bad certificate at the
        // recorded address is a fact in any case.
        let is_certificate = direct.kind() == ErrorKind::InvalidData;
        let (kind, text) = match outage.relayed.as_ref().filter(|_| !is_certificate) {
            None => (direct.kind(), direct.to_string()),
            Some(RelayFailure { cause, kind, text }) => {
                let kind = if *cause == Cause::Relay { direct.kind() } else { *kind };
                (kind, format!("{direct}; {text}"))
            }
        };
        outage.text.clone_from(&text);
        (kind, text)
    }

    pub(super) fn failure(&self, address: &str) -> Option<&str> {
        Some(&self.nodes.get(address)?.outage.as_ref()?.text)
    }

    pub(super) fn denial(&self, address: &str) -> Option<&str> {
        let relayed = self.nodes.get(address)?.outage.as_ref()?.relayed.as_ref()?;
        (relayed.cause == Cause::Certificate).then_some(relayed.text.as_str())
    }

    pub(super) fn has_relayed_node(&self) -> bool {
        self.nodes.values().any(|node| node.is_relayed)
    }
}

#[cfg(test)]
mod tests;

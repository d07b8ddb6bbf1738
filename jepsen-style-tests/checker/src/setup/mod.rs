//! Checks by the nodes' own logs, metrics and record that a run had the set-up that it states.
//!
//! Nodes fall back from the framed transport to gRPC without an error, and ignore variables that they don't know. A run
//! could therefore pass without the code that it is meant to test.

use std::collections::BTreeSet;
use std::fmt;

use rowlock_jepsen_base::history::setup::{EVENT_CACHE_KIB, Setup};
use serde::Serialize;

use crate::Violation;
use crate::user_cache::Counts;

pub const CHECK: &str = "setup";

/// A node's account of itself at the end of a run.
#[derive(Clone, Debug, Default)]
pub struct Node {
    pub id: u64,
    /// Of all its starts.
    pub log: String,
    /// Empty if it did not answer.
    pub metrics: String,
    /// Its zone in the cluster's record, or empty.
    pub zone: String,
}

impl Node {
    fn connections(&self, is_framed: bool) -> usize {
        let field = format!("framed={is_framed}");
        self.log.lines().filter(|it| it.contains("connection up") && it.contains(&field)).count()
    }

    fn has_only_tls(&self) -> bool {
        let has = |start: &str| self.metrics.lines().any(|line| line.starts_with(start));
        has("rowlock_certificate_expiration_timestamp_seconds{")
            && has("rowlock_plain_connections 0")
    }
}

/// Sums over the nodes, for the verdict.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize)]
pub struct Evidence {
    /// Nodes with a certificate, and with no connection without TLS.
    pub tls_nodes: usize,
    /// Connections that nodes opened for Raft's messages.
    pub framed_connections: usize,
    pub grpc_connections: usize,
    pub zones: usize,
    /// Since the last start of each node, like the next.
    pub user_cache: Counts,
    pub event_cache: Counts,
}

impl Evidence {
    pub fn of(nodes: &[Node]) -> Self {
        let zones: BTreeSet<_> =
            nodes.iter().map(|it| &it.zone).filter(|it| !it.is_empty()).collect();
        let mut sum = Self { zones: zones.len(), ..Self::default() };
        for node in nodes {
            sum.tls_nodes += usize::from(node.has_only_tls());
            sum.framed_connections += node.connections(true);
            sum.grpc_connections += node.connections(false);
            sum.user_cache += Counts::of_metrics(&node.metrics, "rowlock_user_cache");
            sum.event_cache += Counts::of_metrics(&node.metrics, "rowlock_event_cache");
        }
        sum
    }
}

impl fmt::Display for Evidence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { tls_nodes, framed_connections, grpc_connections, zones, .. } = self;
        write!(
            f,
            "{tls_nodes} nodes with TLS, {framed_connections} framed and {grpc_connections} gRPC connections, \
             {zones} zones, {} loads of user rows and {} of cold events",
            self.user_cache.loads, self.event_cache.loads
        )
    }
}

pub fn check(setup: &Setup, nodes: &[Node]) -> Vec<Violation> {
    let mut found = Vec::new();
    if nodes.is_empty() {
        found.push("no node reported its set-up".to_owned());
    }
    for node in nodes {
        let Node { id, zone, log, .. } = node;
        if setup.tls && !node.has_only_tls() {
            found.push(format!("the metrics of node {id} don't show that all connections use TLS"));
        }
        // A connection that a fault resets during its handshake is rightly followed by one with gRPC.
        let (framed, grpc) = (node.connections(true), node.connections(false));
        if setup.tls && nodes.len() > 1 && framed <= grpc {
            found.push(format!("node {id} opened {framed} framed and {grpc} gRPC connections"));
        }
        if setup.zones > 0 && zone.is_empty() {
            found.push(format!("the cluster's record has no zone for node {id}"));
        }
        if let Some(threads) = setup.client_threads
            && !log.contains(&format!("client_threads={threads}"))
        {
            found.push(format!("node {id} did not log that it has {threads} client threads"));
        }
        for (name, value) in &setup.limits {
            if !log.contains(&format!("test_{name}: Some({value})")) {
                found.push(format!("node {id} did not log that {name} is {value}"));
            }
        }
    }
    let mut found: Vec<_> = found.into_iter().map(|what| Violation::new(CHECK, what)).collect();
    let Evidence { user_cache, event_cache: Counts { loads, evictions }, .. } = Evidence::of(nodes);
    found.extend(user_cache.idle().filter(|_| setup.has_tiny_user_cache()));
    if setup.limits.get(EVENT_CACHE_KIB) == Some(&0) && (loads == 0 || evictions == 0) {
        let what = format!("the tiny event cache had {loads} loads and {evictions} evictions");
        found.push(Violation::new("coverage", what));
    }
    found
}

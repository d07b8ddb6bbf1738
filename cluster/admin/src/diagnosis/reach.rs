//! Finds the nodes that a running API server can't reach.
//!
//! A server announces itself to every node, through a relay if need be. So if one node lacks the announcements that others
//! get, every way to it is blocked. The server is ready while any shard answers it, but only a shard's leader takes its
//! commands.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use rowlock_proto::v1;

use super::facts::{Facts, Reading};

/// A node that has missed the announcements of this time has lost more than one connection.
const MISSED_MS_MAX: u64 = 10_000;
/// A server learns of a new node or address within this time.
const DISCOVERY_TIME_MAX: Duration = Duration::from_secs(30);

/// The age of each server's last announcement at one node in milliseconds, by the server's name.
pub type Ages = BTreeMap<String, u64>;

pub(super) fn ages(list: &v1::ApiServers) -> Ages {
    list.servers.iter().map(|server| (server.name.clone(), server.age_ms)).collect()
}

/// Returns the nodes with replicas that answer rowctl, but don't hear from a server. `newest` is its newest announcement.
pub(super) fn unreached_nodes(facts: &Facts, newest: &v1::ApiServer) -> BTreeSet<u64> {
    let mut unreached = BTreeSet::new();
    for (node, reading) in facts.later.readings() {
        let Some(ages) = facts.announcement_ages.get(&node) else { continue };
        let has_missed = match ages.get(&newest.name) {
            Some(age_ms) => age_ms.saturating_sub(newest.age_ms) > MISSED_MS_MAX,
            None => is_known_to_servers(reading),
        };

        if has_missed && !reading.status.replicas.is_empty() {
            unreached.insert(node);
        }
    }
    unreached
}

fn is_known_to_servers(node: &Reading) -> bool {
    // The age is zero if the cluster's members have never changed.
    let has_just_changed = !node.record_age.is_zero() && node.record_age <= DISCOVERY_TIME_MAX;
    !has_just_changed && Duration::from_millis(node.status.uptime_ms) > DISCOVERY_TIME_MAX
}

pub(super) fn shards_led_by(facts: &Facts, node: u64) -> BTreeSet<u32> {
    facts.view.all().filter(|&shard| facts.view.leader(shard) == Some(node)).collect()
}

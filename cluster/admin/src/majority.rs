//! Finds shards that have lost the majority of their replicas, and words the way out.
//!
//! Nobody can tell a machine that is gone from one that is only down, so the advice covers both.

use std::collections::BTreeMap;

use rowlock_proto::v1;
use serde::Serialize;

use crate::admin;
use crate::context::Context;
use crate::error::causes;

/// Advice for an operator whose cluster has lost a majority.
pub const WAY_OUT: &str = "If the missing nodes are stopped and still have their data, start them: nothing is lost. If they run, see `rowctl doctor`. \
    If their disks are permanently lost, save what is left with `rowctl backup create --from-survivor DIR`, and restore that into a new cluster. \
    The old nodes must then never run again. See \"A lost majority\" in docs/operate/disasters.md";

/// A shard that can't elect a leader, since half of its replicas or more are missing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Lost {
    pub shard: u32,
    /// Nodes that answer, and have the shard's data.
    pub left: Vec<u64>,
    /// Nodes that do not answer, or came back without their data.
    pub gone: Vec<u64>,
}

/// Returns true if a replica has ever had a log entry or a snapshot.
pub const fn has_begun(replica: &v1::ReplicaStatus) -> bool {
    replica.last_log_index > 0 || replica.applied_index > 0
}

/// Returns the shards without a majority. `known` has the status of each node, or `None` if it does not answer.
pub fn lost(map: &v1::ClusterMap, known: &BTreeMap<u64, Option<v1::StatusReply>>) -> Vec<Lost> {
    // An address may belong to a node of another cluster by now.
    let status = |node: u64| known.get(&node)?.as_ref().filter(|it| it.cluster == map.cluster);
    let answers = || known.keys().filter_map(|&node| status(node));
    // A new cluster waits for all its nodes, and has nothing to lose.
    if !answers().flat_map(|status| &status.replicas).any(has_begun) {
        return Vec::new();
    }
    let is_refused = |node| answers().flat_map(|it| &it.refused_nodes).any(|it| it.node == node);
    let lost = |entry: &v1::ShardEntry| {
        let replica = |node| status(node)?.replicas.iter().find(|it| it.shard == entry.shard);
        let nodes = || entry.replicas.iter().map(|place| place.node);
        let has_data = |node: &u64| replica(*node).is_some_and(has_begun);
        let is_gone =
            |node: &u64| status(*node).is_none() || (is_refused(*node) && !has_data(node));
        let gone: Vec<u64> = nodes().filter(is_gone).collect();
        let has_leader = nodes().filter_map(replica).any(|it| it.role == "leader");
        let is_lost = !gone.is_empty() && gone.len() * 2 >= entry.replicas.len() && !has_leader;
        is_lost.then(|| Lost { shard: entry.shard, left: nodes().filter(has_data).collect(), gone })
    };
    map.shards.iter().filter_map(lost).collect()
}

/// Asks the cluster for its shards without a majority. Finds none if no node answers.
pub async fn find(endpoints: &[String]) -> Vec<Lost> {
    match admin::map(endpoints).await {
        Ok(map) => lost(&map, &admin::statuses(&map).await),
        Err(_) => Vec::new(),
    }
}

/// Formats numbers after their noun: `node 2`, or `nodes 2, 3`.
pub fn named<T: Ord + ToString>(noun: &str, numbers: impl IntoIterator<Item = T>) -> String {
    let sorted: std::collections::BTreeSet<T> = numbers.into_iter().collect();
    let numbers: Vec<String> = sorted.iter().map(T::to_string).collect();
    let plural = if numbers.len() == 1 { "" } else { "s" };
    format!("{noun}{plural} {}", numbers.join(", "))
}

/// Describes the loss in one line.
pub fn summary(lost: &[Lost]) -> String {
    let shards = named("shard", lost.iter().map(|it| it.shard));
    let nodes = named("node", lost.iter().flat_map(|it| &it.gone));
    let mut text = format!("the majority of {shards} is lost without {nodes}");
    let bare: Vec<u32> = lost.iter().filter(|it| it.left.is_empty()).map(|it| it.shard).collect();
    if !bare.is_empty() {
        text += &format!(", and no replica of {} answers", named("shard", bare));
    }
    text
}

/// Returns the loss and the way out, or `None` if nothing is lost.
pub fn advice(lost: &[Lost]) -> Option<String> {
    (!lost.is_empty()).then(|| format!("{}. {WAY_OUT}", summary(lost)))
}

/// Adds the way out to an error if the cluster has lost a majority, which makes most commands fail with a timeout.
pub(crate) async fn explain(error: anyhow::Error, context: &Context) -> anyhow::Error {
    let lost = find(&context.endpoints().unwrap_or_default()).await;
    match advice(&lost) {
        Some(advice) => anyhow::anyhow!("{}\nrowctl: {advice}", causes(&error)),
        None => error,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Clone, Copy)]
    enum Node {
        Down,
        Empty,
        HasData,
        /// Has data, and refuses the nodes that are empty.
        Refuses,
    }
    use Node::{Down, Empty, HasData, Refuses};

    /// Returns the summary for five nodes, with shard 0 on the first three and shard 1 on the last three.
    fn check(nodes: [Node; 5]) -> Option<String> {
        let entry = |shard, nodes: [u64; 3]| v1::ShardEntry {
            shard,
            replicas: nodes.map(|node| v1::ReplicaEntry { replica: node, node }).to_vec(),
            leader_node: 0,
        };
        let shards = vec![entry(0, [1, 2, 3]), entry(1, [3, 4, 5])];
        let map = v1::ClusterMap { shards, ..v1::ClusterMap::default() };
        let empty = (1..).zip(nodes).filter(|(_, it)| matches!(it, Empty));
        let empty: Vec<_> = empty
            .map(|(node, _)| v1::RefusedNode { node, reason: String::new(), wiped_node: None })
            .collect();
        let status = |node: Node| {
            let (last_log_index, refused_nodes) = match node {
                Down => return None,
                Empty => (0, Vec::new()),
                HasData => (9, Vec::new()),
                Refuses => (9, empty.clone()),
            };
            let replica = |shard| v1::ReplicaStatus { shard, last_log_index, ..Default::default() };
            let replicas = vec![replica(0), replica(1)];
            Some(v1::StatusReply { replicas, refused_nodes, ..Default::default() })
        };
        let lost = lost(&map, &(1..).zip(nodes.map(status)).collect());
        (!lost.is_empty()).then(|| summary(&lost))
    }

    #[test]
    fn shard_is_lost_when_half_of_its_replicas_are_down_or_wiped() {
        assert_eq!(check([Down, HasData, HasData, Down, HasData]), None);
        assert_eq!(check([Empty, Down, Down, Down, Down]), None, "the cluster has not begun");
        assert_eq!(check([HasData, Empty, Empty, Empty, Empty]), None, "a restore is under way");
        let first = "the majority of shard 0 is lost without nodes 1, 2";
        assert_eq!(check([Down, Down, HasData, HasData, HasData]).unwrap(), first);
        assert_eq!(check([Empty, Down, Refuses, HasData, HasData]).unwrap(), first);
        assert_eq!(
            check([Down, Down, Down, Down, HasData]).unwrap(),
            "the majority of shards 0, 1 is lost without nodes 1, 2, 3, 4, and no replica of shard 0 answers"
        );
    }
}

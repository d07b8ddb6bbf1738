//! Finds shards that have lost the majority of their replicas, and words the way out.
//!
//! Nobody can tell a machine that is gone from one that is only down, so the advice covers both.

use std::collections::BTreeMap;

use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::error::causes;
use rowlock_proto::v1;
use serde::Serialize;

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

/// Orders replicas that call themselves leader, as a deposed one may do for a moment: the greatest is the latest. Two
/// replicas can win the same term, and the one with the higher id then deposes the other.
pub const fn leader_rank(replica: &v1::ReplicaStatus) -> (u64, u64) {
    (replica.term, replica.replica)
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
    match crate::map(endpoints).await {
        Ok(map) => lost(&map, &crate::statuses(&map).await),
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
pub async fn explain(error: anyhow::Error, context: &Context) -> anyhow::Error {
    let lost = find(&context.endpoints().unwrap_or_default()).await;
    match advice(&lost) {
        Some(advice) => anyhow::anyhow!("{}\nrowctl: {advice}", causes(&error)),
        None => error,
    }
}

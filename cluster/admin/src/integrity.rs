//! Has nodes check their data now, instead of at their next interval.

use futures_util::future::join_all;
use rowlock_proto::v1;
use tonic::Code;

pub const DAMAGED: &str = "replica-damaged";
pub const DIFFER: &str = "replicas-differ";
pub const IN_DOUBT: &str = "store-in-doubt";
pub const FORKED: &str = "history-forked";

/// Has all nodes check their files and compare their replicas. Afterwards their alarms are current. Returns the checks
/// that could not be done, except those of nodes that are down.
pub async fn check_now(nodes: &[v1::NodeEntry]) -> Vec<String> {
    let checks = nodes.iter().map(|node| async move {
        // A node that hangs accepts connections, and a check may take long.
        crate::status(&node.addr).await.ok()?;
        let mut repair = crate::repair(&node.addr).await.ok()?;
        let status = repair.check(v1::CheckRequest {}).await.err()?;
        (status.code() == Code::Aborted)
            .then(|| format!("node {} could not check its store: {}", node.node, status.message()))
    });
    join_all(checks).await.into_iter().flatten().collect()
}

/// Returns a line for each alarm about the nodes' data.
pub async fn findings(nodes: &[v1::NodeEntry]) -> Vec<String> {
    let statuses = join_all(nodes.iter().map(|node| crate::status(&node.addr))).await;
    let mut lines = Vec::new();
    for status in statuses.into_iter().flatten() {
        let alarms = status
            .alarms
            .iter()
            .filter(|alarm| [DAMAGED, DIFFER, IN_DOUBT, FORKED].contains(&&*alarm.kind));
        lines.extend(alarms.map(|it| format!("node {}: {}: {}", status.node, it.kind, it.detail)));
    }
    lines
}

//! Reads and changes the log levels of running nodes.

use futures_util::future::join_all;
use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::error::usage;
use rowlock_proto::log::Filter;
use rowlock_proto::v1;
use serde::Serialize;

use crate::diagnosis::{facts, printable};

#[derive(Debug, Default, Serialize)]
pub struct Node {
    pub id: u64,
    pub filter: Option<String>,
    pub configured: Option<String>,
    pub seconds_left: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

/// A new log level.
#[derive(Debug)]
pub struct Change {
    /// `None`: the configured level.
    pub filter: Option<Filter>,
    /// `None`: until the next restart.
    pub seconds: Option<u64>,
}

/// Returns the levels of the nodes in `only`, or of all if it is empty, after making `change`.
pub async fn apply(
    context: &Context,
    only: &[u64],
    change: Option<&Change>,
) -> anyhow::Result<Vec<Node>> {
    let map = facts::map(&context.endpoints()?).await;
    let mut nodes = map.map_err(|silent| facts::no_answer(&silent))?.nodes;
    if let Some(id) = only.iter().find(|id| nodes.iter().all(|node| node.node != **id)) {
        usage!("the cluster has no node {id}: see rowctl node list");
    }
    nodes.retain(|node| only.is_empty() || only.contains(&node.node));
    let asked = nodes.iter().map(|node| async {
        let id = node.node;
        match facts::ask(call(&node.addr, change)).await {
            Ok(v1::LogLevel { filter, configured, seconds_left }) => {
                let [filter, configured] = [filter, configured].map(|it| Some(printable(&it)));
                Node { id, filter, configured, seconds_left, error: None }
            }
            Err(why) => Node { id, error: Some(why.to_string()), ..Node::default() },
        }
    });
    Ok(join_all(asked).await)
}

async fn call(addr: &str, change: Option<&Change>) -> anyhow::Result<v1::LogLevel> {
    let mut client = crate::diagnosis(addr).await?;
    let Some(change) = change else {
        return Ok(client.get_log_level(v1::GetLogLevelRequest {}).await?.into_inner());
    };
    let filter = change.filter.as_ref().map(Filter::to_string).unwrap_or_default();
    let request = v1::SetLogLevelRequest { filter, seconds: change.seconds.unwrap_or(0) };
    Ok(client.set_log_level(request).await?.into_inner())
}

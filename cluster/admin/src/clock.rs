//! Reads the nodes' clocks, and has nodes accept a time that they refuse.

use anyhow::Context as _;
use jiff::Timestamp;
use rowlock_cluster_base::context::Context;
use rowlock_proto::v1;
use serde::Serialize;

#[derive(Debug, Default, Serialize)]
pub struct Node {
    pub id: u64,
    pub addr: String,
    /// The wall clock.
    pub time: Option<String>,
    pub checked: Option<bool>,
    /// Seconds by which the clocks of a majority jumped ahead.
    pub jump_seconds: Option<u64>,
    /// True if the operator's confirmation was needed, and accepted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub accepted: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

impl Node {
    pub fn is_sound(&self) -> bool {
        self.error.is_none() && (self.accepted.is_some() || self.jump_seconds == Some(0))
    }
}

/// Returns every node's clock. With `time`, in microseconds since 1970, the nodes accept that time first.
pub async fn read(context: &Context, time: Option<u64>) -> anyhow::Result<Vec<Node>> {
    let map = crate::map(&context.endpoints()?).await?;
    let asked = map.nodes.iter().map(|entry| async move {
        let mut node = Node { id: entry.node, addr: entry.addr.clone(), ..Node::default() };
        node.error = ask(&mut node, time).await.err().map(|error| format!("{error:#}"));
        node
    });
    Ok(futures_util::future::join_all(asked).await)
}

async fn ask(node: &mut Node, accept: Option<u64>) -> anyhow::Result<()> {
    let mut client = crate::node(&node.addr).await?;
    if let Some(unix_us) = accept {
        let accepted = client.accept_time(v1::AcceptTimeRequest { unix_us }).await;
        let accepted = accepted.map_err(|status| anyhow::anyhow!(status.message().to_owned()));
        node.accepted = Some(accepted.context("accept the time")?.into_inner().accepted);
    }
    let status = crate::status(&node.addr).await?;
    let unix_us =
        client.clock(v1::ClockRequest {}).await.map_err(crate::status_error)?.into_inner().unix_us;
    let time =
        i64::try_from(unix_us / 1_000_000).ok().and_then(|it| Timestamp::from_second(it).ok());
    node.time = time.map(|time| time.to_string());
    node.checked = Some(status.clock_checked);
    node.jump_seconds = Some(status.clock_jump_us / 1_000_000);
    Ok(())
}

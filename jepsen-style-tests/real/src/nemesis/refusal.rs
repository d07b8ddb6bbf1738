//! Recognises a node's refusal of its store. The node exits on corrupt data, and raises an alarm on missing data.

use std::process::ExitStatus;
use std::time::Duration;

use tokio::time::Instant;

use super::Error;
use crate::admin;
use crate::supervisor::Cluster;

const IN_DOUBT: &str = "store-in-doubt";
const POLL: Duration = Duration::from_millis(50);

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Refusal {
    Exited(ExitStatus),
    /// The node runs without replicas.
    InDoubt,
}

/// Waits until a node refuses its store, for `limit` at most.
pub(super) async fn await_refusal(
    cluster: &mut Cluster,
    node: u64,
    limit: Duration,
) -> Result<Option<Refusal>, Error> {
    let address = cluster.direct_address(node)?;
    let deadline = Instant::now() + limit;

    loop {
        if let Some(status) = cluster.ends(node, POLL).await? {
            return Ok(Some(Refusal::Exited(status)));
        }

        let status = admin::status(&address).await.unwrap_or_default();
        if status.alarms.iter().any(|alarm| alarm.kind == IN_DOUBT) {
            return Ok(Some(Refusal::InDoubt));
        }
        if Instant::now() >= deadline {
            return Ok(None);
        }
    }
}

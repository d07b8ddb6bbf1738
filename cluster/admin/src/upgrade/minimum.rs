//! Raises a cluster to [`ClusterVersion::MINIMUM`], below which this release's API servers don't start.
//!
//! The previous release supports that version. So the raise leaves the way back open, and needs neither a confirmation
//! nor more than a majority of each shard. The code handles these failures:
//! - A node is down, halted or suspended, or an API server of the previous release runs: the raise goes ahead.
//! - A shard has no majority: its version can't be read, so nothing is changed.
//! - A replica lags, and reports a version that its shard has left: the versions come from linearizable reads.
//!   Otherwise the desks' ends would be copied a second time.
//! - A node does not support the version: nothing is changed.
//! - The cluster is sealed: nothing is changed, because its successor must find the log as the seal left it.
//! - A leader changes: the call goes to the next one.
//! - The run is interrupted: the next one skips the raised shards, and finishes the copy of the [`desk_ends`].
//! - A restore has brought only some shards back at version 1: the ends are copied in all shards. A desk whose end
//!   was removed since the first copy then closes with the online sale again.

use std::time::Duration;

use anyhow::{Context as _, ensure};
use futures_util::future::try_join_all;
use rowlock_client::Client;
use rowlock_client::types::ShardId;
use rowlock_cluster_base::reporter::Reporter;
use rowlock_proto::version::ClusterVersion;

use super::{Survey, desk_ends, raise_shards};

/// The command that does the raise by hand.
pub const COMMAND: &str = "rowctl upgrade finalize --minimum";

/// Timeout of one call, which may have to wait for an election.
const CALL_TIMEOUT: Duration = Duration::from_secs(20);
/// A caller that only reports the state must not wait for a shard without a majority.
const LOOK_WAIT_MAX: Duration = Duration::from_secs(2);

/// Raises the shards that are below the minimum. Returns false if there was nothing to do.
pub async fn raise(endpoints: &[String], reporter: Reporter) -> anyhow::Result<bool> {
    let client = Box::pin(crate::client(endpoints.to_vec(), CALL_TIMEOUT)).await?;
    let survey = Box::pin(Survey::take(endpoints)).await?;
    let is_copy_due = desk_ends::is_due(&client).await?;

    let minimum = survey.minimum_version;
    if let Some(obstacle) = obstacle(&survey) {
        // A sealed cluster refuses to be asked for its versions, so the nodes' reports must do.
        ensure!(
            survey.cluster_version >= Some(minimum) && !is_copy_due,
            "can't raise the cluster to version {minimum}, so nothing was changed: {obstacle}"
        );
        return Ok(false);
    }

    let low = Box::pin(shards_below_minimum(&client)).await?;
    if low.is_empty() && !is_copy_due {
        return Ok(false);
    }

    if low.iter().any(|&(_, version)| version == ClusterVersion::V1) {
        desk_ends::begin(&client).await?;
    }
    let shards: Vec<u32> = low.iter().map(|(shard, _)| shard.0).collect();
    Box::pin(raise_shards(endpoints, survey, &shards, minimum, reporter)).await?;

    let unfinished =
        || format!("desks may sell after an event's end of sale until you run {COMMAND}");
    Box::pin(desk_ends::complete(&client)).await.with_context(unfinished)?;
    Ok(true)
}

async fn shards_below_minimum(client: &Client) -> anyhow::Result<Vec<(ShardId, ClusterVersion)>> {
    let reads = (0..client.shard_count()).map(ShardId).map(|shard| async move {
        let version = client.cluster_version(shard).await;
        let version = version.with_context(|| format!("read the version of shard {shard}"))?;
        anyhow::Ok((shard, version))
    });

    let mut versions = try_join_all(reads).await?;
    versions.retain(|&(_, version)| version < ClusterVersion::MINIMUM);
    Ok(versions)
}

/// Returns the reason why a cluster must not be raised, whatever its majorities.
pub fn obstacle(survey: &Survey) -> Option<String> {
    if survey.is_sealed {
        return Some("it is sealed: see rowctl doctor".to_owned());
    }

    let lacks_minimum = |supported: u32| supported < survey.minimum_version;
    let node = survey.nodes.iter().find(|it| it.cluster_version_max.is_some_and(lacks_minimum))?;
    Some(format!(
        "node {} runs a program without that version. Stop all of Rowlock's programs, install this release, and start \
         the nodes",
        node.id
    ))
}

/// Returns true if a raise has yet to copy the desks' ends, or `None` if the cluster does not say so at once.
pub async fn are_desk_ends_due(endpoints: &[String]) -> Option<bool> {
    let is_due = async {
        let client = crate::client(endpoints.to_vec(), LOOK_WAIT_MAX).await?;
        desk_ends::is_due(&client).await
    };
    tokio::time::timeout(LOOK_WAIT_MAX, Box::pin(is_due)).await.ok()?.ok()
}

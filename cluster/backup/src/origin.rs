//! Binds a new cluster to one backup, so that its shards can't come from several.
//!
//! Each node records the first backup that claims it, on disk and for good. A restore claims all nodes in the order of
//! their ids before it sends anything, so of two restores that run at once, the second loses at the first node.

use anyhow::{Context as _, bail};
use futures_util::future::join_all;
use jiff::Timestamp;
use rowlock_cluster_admin as admin;
use rowlock_cluster_admin::diagnosis::facts;
use rowlock_proto::v1;
use sha2::{Digest as _, Sha256};

use super::Manifest;

/// Bytes of a backup's id that messages show.
const SHOWN_ID_BYTES: usize = 6;
/// The end of the id to which a playground or a rehearsal is bound. So no real restore can continue in such a copy, and
/// its backups say what it is.
const COPY_SUFFIX: &[u8] = b" for a copy";

pub(super) fn unix_ms(time: Timestamp) -> u64 {
    u64::try_from(time.as_millisecond()).unwrap_or(0)
}

/// Returns the identity of a backup. It does not depend on where the backup is stored, or on its encryption.
pub(super) fn of(manifest: &Manifest) -> v1::BackupOrigin {
    let mut hash = Sha256::new().chain_update(&manifest.cluster);
    hash.update(manifest.began.as_nanosecond().to_be_bytes());
    for number in manifest.shards.iter().flat_map(|it| [it.term, it.index, it.revision]) {
        hash.update(number.to_be_bytes());
    }
    v1::BackupOrigin {
        id: hash.finalize().to_vec().into(),
        cluster: hex::decode(&manifest.cluster).unwrap_or_default().into(),
        began_unix_ms: unix_ms(manifest.began),
    }
}

/// Like [`of`], for a playground or a rehearsal.
pub(super) fn of_copy(manifest: &Manifest) -> v1::BackupOrigin {
    let original = of(manifest);
    v1::BackupOrigin { id: [&original.id[..], COPY_SUFFIX].concat().into(), ..original }
}

pub(super) fn is_copy(backup: &v1::BackupOrigin) -> bool {
    backup.id.ends_with(COPY_SUFFIX)
}

/// Returns the identity of the state at which `cluster` got the seal with this id.
pub(super) fn of_seal(cluster: &str, seal: &str, paused: Timestamp) -> v1::BackupOrigin {
    v1::BackupOrigin {
        id: Sha256::new().chain_update(cluster).chain_update(seal).finalize().to_vec().into(),
        cluster: hex::decode(cluster).unwrap_or_default().into(),
        began_unix_ms: unix_ms(paused),
    }
}

fn describe(backup: &v1::BackupOrigin) -> String {
    let began = Timestamp::from_millisecond(backup.began_unix_ms.cast_signed()).unwrap_or_default();
    let id = hex::encode(backup.id.get(..SHOWN_ID_BYTES).unwrap_or_default());
    let kind = if is_copy(backup) { "a trial copy of backup" } else { "backup" };
    format!("{kind} {id} of cluster {}, from {began}", hex::encode(&backup.cluster))
}

/// Fails if a node has recorded another backup. Returns true if one has recorded this backup.
pub(super) async fn check(map: &v1::ClusterMap, backup: &v1::BackupOrigin) -> anyhow::Result<bool> {
    ask_all(map, Some(backup), &v1::ClaimRestoreRequest { backup: None }).await
}

/// Fails if a node has recorded any backup.
pub(super) async fn check_unclaimed(map: &v1::ClusterMap) -> anyhow::Result<()> {
    ask_all(map, None, &v1::ClaimRestoreRequest { backup: None }).await.map(drop)
}

/// Records the backup on all nodes, and fails at the first that has recorded another.
pub(super) async fn claim(map: &v1::ClusterMap, backup: &v1::BackupOrigin) -> anyhow::Result<()> {
    ask_all(map, Some(backup), &v1::ClaimRestoreRequest { backup: Some(backup.clone()) }).await?;
    Ok(())
}

/// Tells the nodes of a take-over, or that there is none any more. Only `doctor` and `status` read it, so a failure stops
/// nothing.
pub(super) async fn record_take_over(map: &v1::ClusterMap, take_over: Option<v1::TakeOver>) {
    let request = v1::SetTakeOverRequest { take_over };
    let told = map.nodes.iter().map(async |node| {
        let call =
            async { Ok(admin::node(&node.addr).await?.set_take_over(request.clone()).await?) };
        if let Err(error) = facts::ask(call).await {
            tracing::debug!(node = node.node, %error, "record the take-over");
        }
    });
    join_all(told).await;
}

async fn ask_all(
    map: &v1::ClusterMap,
    backup: Option<&v1::BackupOrigin>,
    request: &v1::ClaimRestoreRequest,
) -> anyhow::Result<bool> {
    let mut nodes: Vec<_> = map.nodes.iter().collect();
    nodes.sort_by_key(|node| node.node);
    let mut is_recorded = false;
    for node in nodes {
        let reply = admin::backup(&node.addr).await?.claim_restore(request.clone()).await;
        let reply =
            reply.map_err(admin::status_error).with_context(|| format!("node {}", node.node))?;
        let recorded = reply.into_inner().backup;
        match recorded {
            Some(other) if backup.is_none_or(|backup| other.id != backup.id) => bail!(
                "the cluster is bound to another backup, and nothing was changed: node {} has {}, and this is {}. \
                 Finish the restore with that backup. Only if the cluster has sold nothing, you can instead stop all \
                 nodes and empty their data directories",
                node.node,
                describe(&other),
                backup.map_or_else(|| "a take-over".to_owned(), describe),
            ),
            Some(_) => is_recorded = true,
            None => {}
        }
    }
    Ok(is_recorded)
}

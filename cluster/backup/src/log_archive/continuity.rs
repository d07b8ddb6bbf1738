//! Checks that a shard's log still has the entry at which its archive ends.
//!
//! A cluster whose disks were all reset to snapshots has the same stores, and soon has as many entries as before. Only
//! their content shows that it has another history. An archive with parts of both could not be replayed.

use std::time::Duration;

use anyhow::Context as _;
use futures_util::future::join_all;
use prost::Message as _;
use rowlock_cluster_admin as admin;
use rowlock_proto::v1;
use sha2::{Digest as _, Sha256};

use super::{Archive, Covered, Segment};
use crate::catalog::Catalog;
use crate::create::addresses;
use crate::keys::Identities;
use crate::lineage::cluster_of;

const ANSWER_WAIT_MAX: Duration = Duration::from_secs(5);

/// Returns the checksum that `covered` has of an entry. An archiver can't read its own encrypted segments.
pub(super) fn checksum(entry: &[u8]) -> u32 {
    let hash = Sha256::digest(entry);
    u32::from_be_bytes([hash[0], hash[1], hash[2], hash[3]])
}

impl Catalog {
    /// Takes the ends of a cluster's archives from their last segments, where `covered` is missing or damaged.
    pub(crate) async fn recover_ends(
        &mut self,
        cluster: &str,
        shard_count: u32,
    ) -> anyhow::Result<()> {
        for archive in self.archives.values_mut() {
            if cluster_of(&archive.cluster) == cluster && archive.covered.is_empty() {
                Box::pin(archive.recover_ends(shard_count)).await?;
            }
        }
        Ok(())
    }
}

impl Archive {
    async fn recover_ends(&mut self, shard_count: u32) -> anyhow::Result<()> {
        let mut ends = Vec::new();
        for shard in 0..shard_count {
            // A folder that several histories share is listed and divided already.
            let last = match self.segments.get(&shard) {
                Some(listed) => listed.iter().copied().max_by_key(|it| it.last),
                None => self.list_shard(shard, 0).await?.into_iter().max_by_key(|it| it.last),
            };
            ends.push(match last {
                Some(segment) => Covered {
                    index: segment.last,
                    until_ms: segment.until_ms,
                    checksum: self.last_checksum(&segment).await,
                },
                None => Covered::default(),
            });
        }

        if ends.iter().any(|end| end.index > 0) {
            self.covered = ends;
        }
        Ok(())
    }

    /// Returns `None` if the segment is encrypted or can't be read.
    async fn last_checksum(&self, segment: &Segment) -> Option<u32> {
        let last_part = self.parts(segment, &Identities::default()).await.ok()?.pop()?;
        let entries = v1::LogPart::decode(&*last_part).ok()?.entries;
        entries.last().map(|entry| checksum(entry))
    }
}

/// Returns true if the replica at `addr` has another entry where the archive ends.
pub(super) async fn differs(
    addr: &str,
    map: &v1::ClusterMap,
    shard: u32,
    end: Covered,
) -> anyhow::Result<bool> {
    let Some(archived) = end.checksum else { return Ok(false) };

    let request =
        v1::FollowLogRequest { cluster: map.cluster.clone(), shard, from: end.index, pause_ms: 0 };
    let first_part = Box::pin(async {
        let mut parts = admin::log_archive(addr).await?.follow(request).await?.into_inner();
        parts.message().await?.context("the node sent nothing")
    });
    let part = tokio::time::timeout(ANSWER_WAIT_MAX, first_part)
        .await
        .context("the node does not answer")??;

    // The part is empty if the replica has purged that entry.
    Ok(part.entries.first().is_some_and(|entry| checksum(entry) != archived))
}

/// Returns true if any of these shards is known to have another entry where its archive ends.
pub(crate) async fn any_differs(map: &v1::ClusterMap, ends: Vec<(u32, Covered)>) -> bool {
    let replicas = addresses(map);
    let ask_shard = async |(shard, end): (u32, Covered)| {
        // The leader is listed last.
        for addr in replicas[shard as usize].iter().rev() {
            if let Ok(answer) = differs(addr, map, shard, end).await {
                return answer;
            }
        }
        false
    };
    join_all(ends.into_iter().map(ask_shard)).await.contains(&true)
}

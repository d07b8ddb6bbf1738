//! Reads the files of an archive's segments, also while they are being merged.

use std::collections::BTreeMap;

use anyhow::{Context as _, ensure};
use bytes::Bytes;
use prost::Message as _;
use rowlock_proto::v1;

use super::merged::{self, File};
use super::{Archive, MAGIC, Segment, end_of, hash_of};
use crate::keys::Identities;
use crate::{lineage, time};

/// Number of listings in search of one segment. Its replacement may be merged meanwhile too.
const SEARCHES_MAX: usize = 3;

/// Results of the last search for a segment that was gone. Its neighbours are read next, and are gone too.
#[derive(Debug, Default)]
pub(crate) struct Search {
    shard: Option<u32>,
    listed: Vec<Segment>,
    files: BTreeMap<Segment, Bytes>,
}

impl Archive {
    /// Returns the stored bytes of a segment, if they have the hash in its name.
    pub async fn stored(&self, segment: &Segment) -> anyhow::Result<Bytes> {
        let stored = self.download(segment).await?;
        self.check_hash(segment, &stored)?;
        Ok(stored)
    }

    /// Returns the encoded `LogPart`s of a segment, in the order of a replay.
    pub async fn parts(
        &self,
        segment: &Segment,
        keys: &Identities,
    ) -> anyhow::Result<Vec<Vec<u8>>> {
        let stored = self.download(segment).await?;
        let mut files = Vec::new();
        match self.check_hash(segment, &stored) {
            Ok(()) => files = merged::unpack((*segment, stored))?,
            Err(damage) => {
                for original in self.originals(segment).ok_or(damage)? {
                    files.extend(merged::unpack((original, self.stored(&original).await?))?);
                }
            }
        }
        let (mut parts, mut last) = (Vec::new(), 0);
        for file in files {
            if !merged::is_merged(&file.1) && file.0.last > last {
                last = file.0.last;
                parts.push(self.decode(&file, keys)?);
                // Decrypting thousands at once would hold up signals and the other downloads.
                tokio::task::yield_now().await;
            }
        }
        Ok(parts)
    }

    /// Returns smaller segments with the same entries, as a merge leaves them if its result is damaged.
    fn originals(&self, segment: &Segment) -> Option<Vec<Segment>> {
        let within: Vec<_> =
            self.of(segment.shard).iter().filter(|it| segment.may_contain(it)).copied().collect();
        (end_of(segment.first, &within)? > segment.last).then_some(within)
    }

    pub(super) fn check_hash(&self, segment: &Segment, stored: &[u8]) -> anyhow::Result<()> {
        ensure!(
            hash_of(stored) == segment.hash,
            "{}/{} is damaged: its SHA-256 does not match its file name. It has entries {} to {} of shard {}, from \
             before {}. To go on without them, move the file out of the location; a restore may then need --allow-partial",
            self.files,
            segment.path(),
            segment.first,
            segment.last,
            segment.shard,
            time::shown(time::from_ms(segment.until_ms)),
        );
        Ok(())
    }

    async fn download(&self, segment: &Segment) -> anyhow::Result<Bytes> {
        let stored = match self.files.get(&segment.path()).await? {
            Some(stored) => Some(stored.into()),
            None => Box::pin(self.find_merged(segment)).await?,
        };
        stored.with_context(|| format!("{}/{} is missing", self.files, segment.path()))
    }

    /// Finds a segment in the one that has replaced it since the archive was listed.
    async fn find_merged(&self, segment: &Segment) -> anyhow::Result<Option<Bytes>> {
        let mut search = self.search.lock().await;
        let Search { shard, listed, files } = &mut *search;
        if let Some(stored) = files.get(segment) {
            return Ok(Some(stored.clone()));
        }
        for _ in 0..SEARCHES_MAX {
            if *shard != Some(segment.shard) || listed.binary_search(segment).is_ok() {
                (*listed, *shard) = (self.list_shard(segment.shard, 0).await?, Some(segment.shard));
            }
            for larger in listed.iter().filter(|it| it.may_contain(segment)) {
                let Some(stored) = self.files.get(&larger.path()).await? else {
                    *shard = None;
                    continue;
                };
                self.check_hash(larger, &stored)?;
                *files = merged::unpack((*larger, stored.into()))?.into_iter().collect();
                if let Some(stored) = files.get(segment) {
                    return Ok(Some(stored.clone()));
                }
            }
        }
        Ok(None)
    }

    fn decode(&self, (segment, stored): &File, keys: &Identities) -> anyhow::Result<Vec<u8>> {
        let name = format!("{}/{}", self.files, segment.path());
        let (mut plain, mut decrypted) = (&stored[..], Vec::new());
        if segment.is_encrypted {
            keys.decrypt(&name, plain, &mut decrypted)?;
            plain = &decrypted;
        }
        let unknown = || format!("{name} has an unknown format: use a newer rowctl");
        let encoded = plain.strip_prefix(MAGIC).with_context(unknown)?;
        let part = v1::LogPart::decode(encoded).with_context(unknown)?;
        let named =
            (segment.shard, segment.first, segment.last - segment.first + 1, segment.until_ms);
        ensure!(
            hex::encode(&part.cluster) == lineage::cluster_of(&self.cluster)
                && (part.shard, part.first, part.entries.len() as u64, part.until_ms) == named,
            "{name} does not match its file name: it was renamed, or belongs to another cluster or shard"
        );
        Ok(encoded.to_vec())
    }
}

//! A download from a bucket, which resumes where it broke off or stalled, however long it has run.

use std::fmt;
use std::sync::Arc;

use anyhow::ensure;
use bytes::Bytes;
use futures_util::StreamExt as _;
use futures_util::stream::{self, BoxStream};
use object_store::{GetOptions, GetRange, GetResult, ObjectMeta, ObjectStore};
use tokio::time::{Instant, timeout};

use crate::failure::{Failure, described};
use crate::retry::Backoff;

/// The rest of a download would be from another version of the file.
#[derive(Debug)]
pub(crate) struct Replaced;

impl fmt::Display for Replaced {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the file was replaced during its download")
    }
}

struct Download {
    store: Arc<dyn ObjectStore>,
    backoff: Arc<Backoff>,
    file: ObjectMeta,
    received: u64,
    pieces: BoxStream<'static, object_store::Result<Bytes>>,
}

pub(crate) fn resuming(
    store: Arc<dyn ObjectStore>,
    backoff: Arc<Backoff>,
    found: GetResult,
) -> BoxStream<'static, anyhow::Result<Bytes>> {
    let file = found.meta.clone();
    let download = Download { store, backoff, file, received: 0, pieces: found.into_stream() };
    let next = |mut download: Download| async move {
        Ok(download.next_piece().await?.map(|piece| (piece, download)))
    };
    stream::try_unfold(download, next).boxed()
}

impl Download {
    async fn next_piece(&mut self) -> anyhow::Result<Option<Bytes>> {
        let mut since = None;
        loop {
            let failure = match timeout(self.backoff.retry.read_timeout, self.pieces.next()).await {
                Ok(Some(Ok(piece))) => {
                    self.received += piece.len() as u64;
                    return Ok(Some(piece));
                }
                _ if self.received >= self.file.size => return Ok(None),
                Ok(Some(Err(error))) => Failure::of_connection(&error),
                Ok(None) | Err(_) => Failure::silence(),
            };
            let (key, since) = (&self.file.location, *since.get_or_insert_with(Instant::now));
            self.backoff.pause(&format!("the rest of {key}"), since, failure).await?;
            let range = (self.received > 0).then_some(GetRange::Offset(self.received));
            let rest = self.store.get_opts(key, GetOptions::new().with_range(range)).await;
            let rest = rest.map_err(described)?;
            ensure!(
                (&rest.meta.e_tag, rest.meta.size) == (&self.file.e_tag, self.file.size),
                Replaced
            );
            self.pieces = rest.into_stream();
        }
    }
}

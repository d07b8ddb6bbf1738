//! Publishes events again: dead letters, or the events of past changes.

use std::path::Path;

use anyhow::{Context as _, bail};
use rowlock_client::types::{Change, ShardId};
use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::error::usage;
use serde::Serialize;

use crate::archive::Archive;
use crate::publish::{Broker, DeadLetter, DeadLetters, Event, Writer};

/// Changes that are read and sent again together.
const STEP_MAX: usize = 512;

#[derive(Debug, Default, Serialize)]
pub struct Again {
    pub published: usize,
    pub refused: usize,
}

pub async fn dead_letters(broker: &mut dyn Broker, file: &DeadLetters) -> anyhow::Result<Again> {
    let letters = file.read()?;
    let mut done = Again::default();
    for step in letters.chunks(STEP_MAX) {
        let events: Vec<Event> = step.iter().map(|letter| letter.event.clone()).collect();
        let left = broker.store(&events).await?;
        done.published += events.len() - left.len();
        done.refused += left.len();
        // This step's dead letters are the first in the file. Those that are refused again are appended at the end.
        file.settle(step.len(), &left)?;
    }
    Ok(done)
}

/// Sends the events of a range of changes again, whether or not they were stored before.
pub async fn range(
    context: &Context,
    broker: &mut dyn Broker,
    archive: Option<&Path>,
    shard: u32,
    from: u64,
    to: u64,
) -> anyhow::Result<Again> {
    let client = context.connect().await?;
    if shard >= client.shard_count() {
        let last = client.shard_count() - 1;
        usage!("there is no shard {shard}, only 0 to {last}");
    }
    let shard = ShardId(shard);
    let archive = archive.map(Archive::open).transpose()?;
    let mut writer = Writer::new(&client);
    let mut done = Again::default();
    let mut step = Vec::new();
    let mut next = from;
    let mut archived =
        archive.as_ref().map(|archive| archive.changes(shard, from - 1)).transpose()?;
    let mut feed = client.watch(shard, from - 1);
    let newest = client.consumers(shard).await?.at.revision;
    if archive.is_none() && to > newest {
        bail!("--to is too high: the latest revision of shard {} is {newest}", shard.0);
    }
    while next <= to {
        let found: Vec<Change> = match &mut archived {
            Some(archived) => {
                archived.take(STEP_MAX).collect::<Result<_, _>>().context("read the archive")?
            }
            None => {
                let batch = feed.next().await;
                batch.context("read the feed (for compacted changes, use --archive)")?.changes
            }
        };
        match found.first() {
            Some(first) if first.revision != next => {
                bail!("changes {next} to {} are missing in the archive", first.revision - 1);
            }
            None if archived.is_some() => bail!("the archive ends before change {next}"),
            Some(_) | None => {}
        }
        next += found.len() as u64;
        step.extend(found.into_iter().filter(|change| change.revision <= to));
        if step.len() >= STEP_MAX || next > to {
            let events = writer.events(shard, &step).await?;
            let left: Vec<DeadLetter> = broker.store(&events).await?;
            done.published += events.len() - left.len();
            done.refused += left.len();
            step.clear();
        }
    }
    Ok(done)
}

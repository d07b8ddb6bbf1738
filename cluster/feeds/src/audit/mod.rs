//! Checks that an event's history is complete and unchanged, and puts it into words.
//!
//! The cluster keeps a hash over all changes of an event. It is computed again from the feed, from the
//! event's beginning or from a head that was saved by somebody who does not trust the cluster.
//!
//! A restored cluster has no changes from before its backup, but it has each event's head at the restore. The check
//! begins there, unless an archive of the old cluster has the earlier changes; the result says what was left out.

mod sentences;
pub mod settings;
mod words;

use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail};
use rowlock_client::audit::{AuditHead, Chain};
use rowlock_client::restores::Restores;
use rowlock_client::settings_history::SettingsHistory;
use rowlock_client::types::{Change, EventId};
use rowlock_client::{Client, WatchError};
use rowlock_cluster_base::context::Context;
use serde::{Deserialize, Serialize};

pub use self::words::Words;
use crate::archive::Archive;

#[derive(Clone, Debug, clap::Args)]
pub struct Which {
    /// The event's id.
    pub event: EventId,
    /// Start from the head that was saved in this file, instead of from the event's beginning.
    #[arg(long)]
    pub(crate) since: Option<PathBuf>,
    /// Save the resulting head in this file.
    #[arg(long)]
    pub(crate) keep: Option<PathBuf>,
    /// Read changes from this archive, and only those that it lacks from the cluster. After a restore, name the old
    /// cluster's archive first, and repeat the flag for the new one's.
    #[arg(long, value_name = "DIR")]
    pub from: Vec<PathBuf>,
}

/// A head, as it is kept in a file.
#[derive(Debug, Serialize, Deserialize)]
pub struct SavedHead {
    pub event: String,
    pub head: String,
    pub changes: u64,
    pub revision: u64,
}

#[derive(Debug, Serialize)]
pub struct Verified {
    #[serde(flatten)]
    pub head: SavedHead,
    /// Changes that were looked at.
    pub looked_at: u64,
    pub matches: bool,
    /// Changes of the event from before a restore that were not available, and so were not checked.
    pub unchecked: u64,
    pub trail: Vec<Line>,
    /// Number of old edits whose values the cluster no longer has. It is 0 without a trail.
    pub dropped_edits: u64,
}

#[derive(Debug, Serialize)]
pub struct Line {
    pub revision: u64,
    pub(crate) index: u64,
    pub time_ms: u64,
    pub principal: String,
    pub command: String,
    pub(crate) key: String,
    /// Sentences for people, with the old and new values of settings.
    pub change: String,
}

/// Checks an event's chain, and saves its head if that is asked for. With `with_trail`, also lists the changes.
pub async fn verify(
    context: &Context,
    which: &Which,
    with_trail: bool,
) -> anyhow::Result<Verified> {
    let verified = follow(&context.connect().await?, which, with_trail).await?;
    if let Some(keep) = &which.keep {
        let text = serde_json::to_string(&verified.head).context("encode the audit head")?;
        std::fs::write(keep, text).with_context(|| format!("write {}", keep.display()))?;
    }
    Ok(verified)
}

fn read_saved_head(file: &Path, event: EventId) -> anyhow::Result<AuditHead> {
    let text = std::fs::read_to_string(file).with_context(|| format!("read {}", file.display()))?;
    let saved: SavedHead = serde_json::from_str(&text).context("parse the saved audit head")?;
    if saved.event != event.to_string() {
        bail!("the audit head in {} belongs to another event, {}", file.display(), saved.event);
    }
    let mut head = [0; 32];
    hex::decode_to_slice(&saved.head, &mut head).context("parse the saved audit head")?;
    Ok(AuditHead { head, changes: saved.changes, revision: saved.revision })
}

/// Follows the feed up to the cluster's head.
async fn follow(client: &Client, which: &Which, shown: bool) -> anyhow::Result<Verified> {
    let event = which.event;
    let from = which.since.as_deref().map(|file| read_saved_head(file, event)).transpose()?;
    let (expected, event_no) =
        client.audit_head(event).await.context("read the event's audit head")?.value;
    let restores = client.restores(event).await.context("read the event's restore history")?.value;
    let chain = Chain::from(event, event_no, from.unwrap_or_default());
    let shard = client.shard_of(event.slot());
    // The settings are read after the head, so that they cover every change up to it.
    let trail = if shown { Some(Trail::begin(client, event).await?) } else { None };
    let mut walk = Walk {
        event,
        event_no,
        chain,
        restores,
        looked_at: 0,
        unchecked: 0,
        is_linked: true,
        trail,
    };
    walk.begin(which.since.as_deref())?;
    for dir in &which.from {
        let archive = Archive::open(dir)?;
        let archived = archive.shard_of(event.slot(), client.map().cluster, shard)?;
        for change in archive.changes(archived, walk.revision())? {
            let change =
                change.with_context(|| format!("read the archive in {}", dir.display()))?;
            if change.revision > expected.revision || walk.restores.is_lost(change.revision) {
                break;
            }
            walk.take(&change)?;
        }
    }
    walk.skip_to_restore();
    if let (Some(file), 1..) = (&which.since, walk.unchecked) {
        bail!(
            "{} changes of the event between the head in {} and the restore are not in this cluster: name the old \
             cluster's archive with --from, or verify without --since",
            walk.unchecked,
            file.display()
        );
    }
    let mut feed = client.watch(shard, walk.revision()).with_encoded();
    while walk.revision() < expected.revision {
        let batch = match feed.next().await {
            Ok(batch) => batch,
            Err(WatchError::Compacted { oldest }) => bail!(
                "changes after revision {} were compacted, and the feed begins at {}: verify from a later saved \
                 head (--since), or with an archive (--from)",
                walk.revision(),
                oldest.unwrap_or(0)
            ),
            Err(error) => return Err(error).context("follow the feed"),
        };
        for change in &batch.changes {
            if change.revision > expected.revision {
                break;
            }
            walk.take(change)?;
        }
    }
    let AuditHead { head, changes, revision } = walk.chain.head();
    let matches = walk.is_linked && (head, changes) == (expected.head, expected.changes);
    let head = SavedHead { event: event.to_string(), head: hex::encode(head), changes, revision };
    let Walk { looked_at, unchecked, trail, .. } = walk;
    let (trail, dropped_edits) = trail.map(|it| (it.lines, it.history.dropped)).unwrap_or_default();
    Ok(Verified { head, looked_at, matches, unchecked, trail, dropped_edits })
}

/// An event's chain, computed across the restores of its shard.
struct Walk {
    event: EventId,
    event_no: u32,
    chain: Chain,
    restores: Restores,
    looked_at: u64,
    unchecked: u64,
    /// False if the changes before the last restore contradict the head that it recorded.
    is_linked: bool,
    trail: Option<Trail>,
}

impl Walk {
    const fn revision(&self) -> u64 {
        self.chain.head().revision
    }

    /// Refuses a saved head that covers changes which a restore lost.
    fn begin(&mut self, file: Option<&Path>) -> anyhow::Result<()> {
        let head = self.chain.head();
        // The revision at which a restored cluster began is no change, so a head may have it.
        let is_lost =
            self.restores.is_lost(head.revision) && self.restores.is_lost(head.revision + 1);
        if let Some(file) = file.filter(|_| is_lost)
            && self.restores.head.is_none_or(|restored| restored.head != head.head)
        {
            bail!(
                "the head in {} was saved after the moment that the cluster was restored to, and is not the event's \
                 head at the restore: verify from an earlier head, or without --since",
                file.display()
            );
        }
        self.cross_restore();
        Ok(())
    }

    fn take(&mut self, change: &Change) -> anyhow::Result<()> {
        if self.restores.head.is_some_and(|restored| change.revision > restored.revision) {
            self.skip_to_restore();
        }
        if self.chain.take(change)?
            && let Some(trail) = &mut self.trail
        {
            trail.add(change);
        }
        self.looked_at += 1;
        self.cross_restore();
        Ok(())
    }

    /// Continues in the restored cluster, if the chain has reached the end of a backup.
    fn cross_restore(&mut self) {
        let head = self.chain.head();
        let revision = self.restores.continues_after(head.revision);
        if revision != head.revision {
            self.chain = Chain::from(self.event, self.event_no, AuditHead { revision, ..head });
        }
    }

    /// Continues at the head of the last restore, unless the chain has reached it.
    fn skip_to_restore(&mut self) {
        let head = self.chain.head();
        let Some(restored) = self.restores.head.filter(|it| it.revision > head.revision) else {
            return;
        };
        self.unchecked = restored.changes.saturating_sub(head.changes);
        self.is_linked = self.unchecked > 0 || restored.head == head.head;
        self.chain = Chain::from(self.event, self.event_no, restored);
    }
}

/// The changes of an event in words.
struct Trail {
    words: Words,
    history: SettingsHistory,
    lines: Vec<Line>,
}

impl Trail {
    async fn begin(client: &Client, event: EventId) -> anyhow::Result<Self> {
        let (words, history) = settings::read_with_words(client, event).await?;
        Ok(Self { words, history, lines: Vec::new() })
    }

    fn add(&mut self, change: &Change) {
        let edit = self.history.edits.iter().find(|edit| edit.revision == change.revision);
        let settings = edit.into_iter().flat_map(|edit| &edit.changes);

        let mut sentences = vec![self.words.sentence(change)];
        sentences.extend(settings.map(|setting| self.words.setting_sentence(setting)));

        let key = change.key.map(|key| hex::encode(key.to_bytes()));
        self.lines.push(Line {
            revision: change.revision,
            index: change.index,
            time_ms: change.time_ms,
            principal: change.principal.map(|user| user.to_string()).unwrap_or_default(),
            command: change.command.clone(),
            key: key.unwrap_or_default(),
            change: sentences.join(" "),
        });
    }
}

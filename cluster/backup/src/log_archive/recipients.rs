//! The public keys for which an archive's segments are encrypted, now and earlier.
//!
//! After a change of keys, the newest backup needs the old secret key and the log needs the new one. The segments don't
//! name their keys, so archivers record them here. Anybody can then see the mismatch without a secret key.
//!
//! Invariant: an archiver records its keys before it writes a segment. A stored archive may lack the record.

use std::collections::BTreeSet;

use jiff::Timestamp;
use rowlock_location::Location;
use serde::{Deserialize, Serialize};

use crate::Manifest;
use crate::catalog::{Backup, Catalog};
use crate::source::Choice;

const FILE: &str = "recipients";

/// Short forms of public keys.
type Names = BTreeSet<String>;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ArchiveRecipients {
    /// Empty if the archive is not encrypted, or no archiver has recorded its keys.
    current: Names,
    /// Each set of keys is listed once.
    earlier: Vec<Earlier>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Earlier {
    recipients: Names,
    until: Timestamp,
}

impl ArchiveRecipients {
    /// Reads the record in an archive's folder. A damaged one counts as missing, so that the archiver replaces it.
    pub async fn read(files: &Location) -> anyhow::Result<Self> {
        let text = files.get(FILE).await?.unwrap_or_default();
        Ok(serde_json::from_slice(&text).unwrap_or_default())
    }

    /// Records that segments are encrypted for `names` from `now` on. Writes only after a change.
    pub async fn record(
        files: &Location,
        names: Vec<String>,
        now: Timestamp,
    ) -> anyhow::Result<()> {
        let current = Names::from_iter(names);
        let Self { current: replaced, mut earlier } = Self::read(files).await?;
        if replaced == current {
            return Ok(());
        }

        if !replaced.is_empty() {
            earlier.retain(|it| it.recipients != replaced);
            earlier.push(Earlier { recipients: replaced, until: now });
        }
        files.put(FILE, serde_json::to_vec(&Self { current, earlier })?).await
    }

    /// Returns the keys of a backup, and the earlier keys of the log that follows it.
    fn used_since(&self, backup: &Manifest) -> Vec<Names> {
        let later = self.earlier.iter().filter(|it| it.until >= backup.began);
        let of_backup: Names = backup.recipients.iter().cloned().collect();
        later.map(|it| it.recipients.clone()).chain([of_backup]).collect()
    }

    /// Returns true if a key was added or removed since the backup.
    pub fn have_changed_since(&self, backup: &Manifest) -> bool {
        !self.current.is_empty() && self.used_since(backup).iter().any(|it| *it != self.current)
    }

    /// Returns true if one of the current keys can't decrypt the backup, or a part of the log that follows it.
    pub fn need_earlier_key(&self, backup: &Manifest) -> bool {
        self.used_since(backup).iter().any(|it| !it.is_empty() && !self.current.is_subset(it))
    }
}

/// Returns the keys that were last in use in the history of `backup`, or in one that was restored from it.
pub async fn newest(catalog: &Catalog, backup: &Backup) -> anyhow::Result<Vec<String>> {
    let successors = catalog.lineage.descendants(&backup.history).map(|(it, _)| &it.name);
    let last_backups = successors.chain([&backup.history]).filter_map(|it| catalog.newest_of(it));
    let last = last_backups.max_by_key(|it| it.manifest.began).unwrap_or(backup);

    // The archiver has new keys before the first backup for them is complete.
    if let Some(archive) = catalog.archives.get(&last.history) {
        let ArchiveRecipients { current, .. } = ArchiveRecipients::read(&archive.files).await?;
        if !current.is_empty() {
            return Ok(Vec::from_iter(current));
        }
    }
    Ok(last.manifest.recipients.clone())
}

/// Returns a warning if the latest state needs an earlier key.
pub async fn warning(catalog: &Catalog, choice: &Choice<'_>) -> anyhow::Result<Option<String>> {
    let backup = choice.reach.backup;
    let replays_log = choice.estimates().any(|plan| !plan.segments.is_empty());
    let archive = catalog.archives.get(&backup.history);
    let Some(archive) = archive.filter(|_| replays_log && choice.at.is_none()) else {
        return Ok(None);
    };

    let recipients = ArchiveRecipients::read(&archive.files).await?;
    Ok(recipients.need_earlier_key(&backup.manifest).then(|| {
        format!(
            "the keys have changed since backup {}. Until the next backup is complete, give --identity one file with \
             the old and the new secret key",
            backup.name
        )
    }))
}

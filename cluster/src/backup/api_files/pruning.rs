//! Deletes the sets of expired backups, and the additions before the oldest backup that stays.
//!
//! Invariant: the last copy of a picture stays, and so does that of the keys which a remaining set names.

use std::collections::BTreeSet;

use jiff::Timestamp;
use rowlock_location::Location;

use super::set::{Folder, Set, Sets, Writer, new_addition};
use crate::backup::catalog::{Catalog, UNFINISHED_AGE};

/// The sets to delete.
#[derive(Debug)]
pub struct Pruning {
    location: Location,
    /// Sets of expired backups, with the pictures that no other has, and true if the same holds for the keys.
    moved: Vec<(Set, BTreeSet<String>, bool)>,
    deleted: Vec<Folder>,
    pub bytes: u64,
}

impl Pruning {
    /// `expired` has the names of the backups that will be deleted.
    pub async fn of(catalog: &Catalog, expired: &[String], now: Timestamp) -> anyhow::Result<Self> {
        let kept = catalog.backups.iter().filter(|it| !expired.contains(&it.name));
        // A backup whose manifest can't be read may need any addition.
        let oldest =
            kept.map(|it| it.manifest.began).min().filter(|_| catalog.unreadable.is_empty());
        let is_expired = |folder: &Folder| match &folder.backup {
            Some(name) => expired.contains(name),
            None => Some(folder.began) < oldest,
        };
        let Sets { intact, damaged, unfinished } = Sets::read(Folder::all(catalog).await?).await?;
        let broken =
            unfinished.into_iter().filter(|it| now.duration_since(it.began) > UNFINISHED_AGE);
        let deleted = damaged.into_iter().filter(is_expired).chain(broken).collect();
        let mut plan =
            Self { location: catalog.location.clone(), moved: Vec::new(), deleted, bytes: 0 };

        let (old, young): (Vec<_>, Vec<_>) =
            intact.into_iter().partition(|it| is_expired(&it.folder));
        let mut pictures: BTreeSet<_> =
            young.iter().flat_map(|it| it.index.picture_names()).collect();
        let mut lacking: BTreeSet<_> =
            young.iter().filter_map(|it| it.index.public_keys().cloned()).collect();
        lacking.retain(|keys| !young.iter().any(|it| it.index.saved_keys() == Some(keys)));
        // Backups by earlier releases name no keys, so the newest known ones count.
        if young.iter().all(|it| it.index.keys.is_none()) {
            lacking.extend(old.iter().find_map(|it| it.index.public_keys().cloned()));
        }
        for set in old {
            let last: BTreeSet<_> =
                set.index.picture_names().filter(|it| pictures.insert(it.clone())).collect();
            let has_last_keys = set.index.saved_keys().is_some_and(|it| lacking.remove(it));
            if last.is_empty() && !has_last_keys {
                plan.bytes += set.index.bytes();
                plan.deleted.push(set.folder);
            } else if set.folder.backup.is_some() {
                plan.deleted.push(set.folder.clone());
                plan.moved.push((set, last, has_last_keys));
            }
        }
        Ok(plan)
    }

    /// Must precede the deletion of the backups' manifests.
    pub async fn carry_out(&self) -> anyhow::Result<()> {
        for (set, names, with_keys) in &self.moved {
            let Set { folder, index } = set;
            let to = new_addition(&self.location, &folder.history, Timestamp::now())?;
            let keys = index.keys.clone().filter(|_| *with_keys);
            let mut writer = Writer::new(to, index.time, index.recipients.clone(), keys)?;
            let mut pictures = set.pictures().await?;
            while let Some((name, stored)) = pictures.read().await? {
                if let Some(stored) = stored.filter(|_| names.contains(name)) {
                    writer.add_picture(name, stored).await?;
                }
            }
            writer.finish(set.secrets().await?.filter(|_| *with_keys)).await?;
        }
        for folder in &self.deleted {
            folder.delete().await?;
        }
        Ok(())
    }
}

//! Deletes the sets of expired backups, and the additions before the oldest backup that stays.
//!
//! Invariant: the last copy of a picture stays, and so does that of all keys ever saved. They are small, and a key
//! that was dropped by mistake may be missed only at the door, months later.

use std::collections::BTreeSet;

use jiff::Timestamp;
use rowlock_location::Location;
use rowlock_registry::PublicKeys;

use super::set::{Folder, Set, Sets, Writer, new_addition};
use crate::catalog::{Catalog, UNFINISHED_AGE};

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

        // Copies are read before others go. That is worth it once for each backup, not at every run.
        if expired.is_empty() {
            return Ok(plan);
        }
        let (old, young): (Vec<_>, Vec<_>) =
            intact.into_iter().partition(|it| is_expired(&it.folder));
        let mut pictures: BTreeSet<_> =
            old.iter().flat_map(|it| it.index.picture_names()).collect();
        let mut keys = BTreeSet::new();
        for set in &young {
            adds_keys(set, &mut keys).await?;
            remove_intact(set, &mut pictures).await?;
        }
        for set in old {
            let last = remove_intact(&set, &mut pictures).await?;
            let has_last_keys = adds_keys(&set, &mut keys).await?;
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
            let secrets = set.secrets().await?.filter(|_| *with_keys);
            writer.finish(secrets, index.secret_recipients().to_vec()).await?;
        }
        for folder in &self.deleted {
            folder.delete().await?;
        }
        Ok(())
    }
}

/// Adds the keys of a set to `kept`, if its copy is intact. Returns true if they are new there.
async fn adds_keys(set: &Set, kept: &mut BTreeSet<PublicKeys>) -> anyhow::Result<bool> {
    let Some(keys) = set.index.saved_keys().filter(|it| !kept.contains(*it)) else {
        return Ok(false);
    };
    Ok(set.secrets().await?.is_some() && kept.insert(keys.clone()))
}

/// Removes and returns the wanted pictures of which a set has an intact copy.
async fn remove_intact(
    set: &Set,
    wanted: &mut BTreeSet<String>,
) -> anyhow::Result<BTreeSet<String>> {
    let mut found = BTreeSet::new();
    if set.index.pictures.iter().any(|it| wanted.contains(&it.name)) {
        let mut pictures = set.pictures().await?;
        while let Some((name, stored)) = pictures.read().await? {
            found.extend(stored.and_then(|_| wanted.take(name)));
        }
    }
    Ok(found)
}

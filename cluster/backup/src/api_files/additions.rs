//! Counts the keys and pictures of a backup together with those that were added after it.
//!
//! A cluster's first backup is often made before any API server runs, so its manifest alone says too little.

use std::collections::{BTreeMap, BTreeSet};

use super::set::{Folder, Set, Sets};
use super::{Part, Summary};
use crate::catalog::{Backup, Catalog};

/// Returns what each backup has with the additions up to the next one, by name. Needs no key.
pub async fn with_additions(catalog: &Catalog) -> anyhow::Result<BTreeMap<String, Summary>> {
    let sets = Sets::read(Folder::all(catalog).await?).await?.intact;
    let named = |backup: &Backup| Some((backup.name.clone(), summary(catalog, backup, &sets)?));
    Ok(catalog.backups.iter().filter_map(named).collect())
}

/// `sets` has all sets of the location, newest first.
fn summary(catalog: &Catalog, backup: &Backup, sets: &[Set]) -> Option<Summary> {
    let manifest = &backup.manifest;
    let mut starts = catalog.bases(&backup.history).map(|it| it.manifest.began);
    let next = starts.find(|began| *began > manifest.began);

    let belongs = |set: &&Set| match &set.folder.backup {
        Some(name) => *name == backup.name,
        None => {
            set.folder.history == backup.history
                && set.index.time >= manifest.began
                && next.is_none_or(|next| set.index.time < next)
        }
    };
    let own: Vec<&Set> = sets.iter().filter(belongs).collect();
    if own.iter().all(|set| set.folder.backup.is_some()) {
        return manifest.api_files.clone();
    }

    // As in a restore, only the last keys count, and any set's copy of them will do.
    let last_keys = own.iter().find_map(|set| set.index.public_keys());
    let copies =
        sets.iter().filter(|set| last_keys.is_some() && set.index.saved_keys() == last_keys);
    let readers: BTreeSet<&String> = copies.flat_map(|set| set.index.secret_recipients()).collect();

    let mut missing = manifest.api_files.clone().unwrap_or_default().missing;
    if manifest.recipients.iter().all(|name| readers.contains(name)) {
        missing.retain(|it| it.what != Part::Keys);
    }
    let pictures: BTreeSet<String> = own.iter().flat_map(|set| set.index.picture_names()).collect();
    Some(Summary {
        pictures: pictures.len(),
        has_keys: !readers.is_empty(),
        bytes: own.iter().map(|set| set.index.bytes()).sum(),
        missing,
    })
}

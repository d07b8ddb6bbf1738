//! The backups of a location, and the times that can be restored.

use std::path::Path;

use jiff::Timestamp;
use rowlock_location::Location;
use serde::Serialize;

use crate::catalog::{Catalog, Window};
use crate::keys::Identities;
use crate::log_archive::{Gap, recipients};
use crate::source::{Choice, ShardEnd};
use crate::{api_files, lineage};

#[derive(Debug, Serialize)]
pub struct Listed {
    #[serde(skip)]
    pub location: String,
    /// Clusters that have a log archive, but no backup.
    #[serde(skip)]
    pub without_backup: Vec<String>,
    /// The parts that the default backup lacks.
    #[serde(skip)]
    pub missing: Vec<api_files::Missing>,
    pub backups: Vec<ListedBackup>,
    pub histories: Vec<lineage::Summary>,
    /// Set if a restore could not be sure which history is the real one.
    pub lineage_warning: Option<String>,
    /// Set if the newest key does not restore the latest state by itself.
    pub key_warning: Option<String>,
    /// The end of each shard in a restore without a time.
    pub ends: Vec<ShardEnd>,
    pub restorable: Vec<Window>,
    pub gaps: Vec<ListedGap>,
    pub unfinished: Vec<String>,
    pub problems: Vec<String>,
}

#[derive(Debug, Serialize)]
pub struct ListedBackup {
    pub name: String,
    pub location: String,
    pub cluster: String,
    pub history: String,
    pub began: Timestamp,
    pub shards: usize,
    pub bytes: u64,
    pub encrypted: bool,
    pub version: String,
    pub(crate) commit: String,
    pub(crate) cluster_version: u32,
    pub api_files: Option<api_files::Summary>,
    /// Like `api_files`, with the keys and pictures that were added before the next backup.
    pub api_files_with_additions: Option<api_files::Summary>,
}

#[derive(Debug, Serialize)]
pub struct ListedGap {
    #[serde(flatten)]
    pub gap: Gap,
    /// A later backup makes up for it.
    pub healed: bool,
}

pub async fn list(location: &Path) -> anyhow::Result<Listed> {
    let mut catalog = Catalog::read(&Location::open(location)?).await?;
    catalog.check_sizes().await?;
    let added = Box::pin(api_files::with_additions(&catalog)).await?;

    let chosen = catalog.choose_history(None).ok();
    let key_warning = match chosen {
        Some(newest) => recipients::warning(&catalog, &Choice::most(&catalog, newest)).await?,
        None => None,
    };
    let chosen_files = chosen.and_then(|it| added.get(&it.name));

    let backups = catalog.backups.iter().map(|backup| ListedBackup {
        name: backup.name.clone(),
        location: backup.files.to_string(),
        cluster: backup.manifest.cluster.clone(),
        history: backup.history.clone(),
        began: backup.manifest.began,
        shards: backup.manifest.shards.len(),
        bytes: backup.manifest.bytes(),
        encrypted: backup.manifest.is_encrypted(),
        version: backup.manifest.version.clone(),
        commit: backup.manifest.commit.clone(),
        cluster_version: backup.manifest.cluster_version().number(),
        api_files: backup.manifest.api_files.clone(),
        api_files_with_additions: added.get(&backup.name).cloned(),
    });
    let baseless = catalog.archives.keys().filter(|it| catalog.bases(it).next().is_none());
    Ok(Listed {
        location: catalog.location.to_string(),
        without_backup: baseless.map(ToString::to_string).collect(),
        missing: chosen_files.map(|it| it.missing.clone()).unwrap_or_default(),
        backups: backups.collect(),
        histories: catalog.histories(),
        lineage_warning: catalog.default_doubt(),
        key_warning,
        ends: Box::pin(ends(&catalog)).await,
        restorable: catalog.windows(),
        gaps: catalog.gaps().into_iter().map(|(gap, healed)| ListedGap { gap, healed }).collect(),
        unfinished: catalog.unfinished.clone(),
        problems: catalog.problems(),
    })
}

async fn ends(catalog: &Catalog) -> Vec<ShardEnd> {
    let Ok(newest) = catalog.choose_history(None) else { return Vec::new() };
    let choice = Choice::most(catalog, newest);
    if choice.estimates().any(|plan| plan.backup.damage.is_some()) {
        return Vec::new();
    }
    // Encrypted segments can't be read here.
    let plans = choice.plans(&Identities::default()).await;
    plans.map_or_else(|_| choice.ends(), |plans| plans.into_iter().map(|plan| plan.end).collect())
}

//! Reads a cluster's backup location from this computer. On a computer without contexts, only the location shows that a
//! new cluster exists already, or that a stopped one was replaced.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use rowlock_cluster_admin::diagnosis::printable;
use rowlock_cluster_admin::diagnosis::succession::Succession;
use rowlock_cluster_backup::catalog::Catalog;
use rowlock_cluster_backup::lineage::succession_of;
use rowlock_cluster_base::context::inventory;
use rowlock_cluster_base::error::causes;
use rowlock_cluster_base::reporter::Reporter;
use rowlock_location::Location;

use super::file::{Backup, Variables};
use super::plan::{is_bucket, open_bucket};
use super::variables::{self, ACCESS_KEY};

/// Longest wait for the store's first answer.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(5);
/// Longest wait for the whole lineage, so that a slow store does not hold up a repair.
const LINEAGE_TIME_MAX: Duration = Duration::from_secs(20);

/// Refuses a location that has backups, unless the new cluster `is_deliberate`. One that can't be read gets a warning,
/// so that a cluster can be set up offline.
pub(super) async fn check_none(
    backup: &Backup,
    is_deliberate: bool,
    warnings: &mut Vec<String>,
    reporter: Reporter,
) -> anyhow::Result<()> {
    let location = &backup.location;
    let _looking = reporter.spinner("looking for earlier backups");

    match Box::pin(newest_cluster(backup)).await {
        Ok(None) => {}
        Ok(Some(cluster)) if is_deliberate => warnings.push(format!(
            "{location} has backups of cluster {cluster}: give each cluster a location of its own"
        )),
        Ok(Some(cluster)) => bail!(
            "{location} has backups of cluster {cluster}, and this would begin an empty cluster. Nothing was written. \
             To update that cluster, name its folder with --dir. To recover it, add --restore. For a second cluster, \
             choose another backup.location, or add --new-cluster"
        ),
        Err(error) => warnings.push(format!(
            "could not check whether {location} has backups of an earlier cluster: {}",
            causes(&error)
        )),
    }
    Ok(())
}

/// Returns the id of the cluster that made the location's newest backup.
async fn newest_cluster(backup: &Backup) -> anyhow::Result<Option<String>> {
    let Some(location) = open(&backup.location, &backup.env)? else { return Ok(None) };
    if list_folders(&location).await?.is_empty() {
        return Ok(None);
    }

    let catalog = Box::pin(Catalog::of_backups(&location)).await?;
    Ok(catalog.backups.last().map(|it| printable(&it.manifest.cluster)))
}

/// Reads from a location whether the cluster with this id was replaced, sealed or abandoned.
pub async fn read_succession(
    backup: &inventory::Backup,
    cluster: &str,
) -> anyhow::Result<Succession> {
    // A rehearsal has no location.
    if backup.location.is_empty() {
        return Ok(Succession::default());
    }

    let read = async {
        let location = open(&backup.location, &backup.env)?;
        let location = location.context("this computer lacks the directory")?;
        list_folders(&location).await?;

        let catalog = Box::pin(Catalog::of_backups(&location)).await?;
        succession_of(&catalog, cluster)
    };
    let outcome = tokio::time::timeout(LINEAGE_TIME_MAX, Box::pin(read)).await;
    outcome
        .context("the store is too slow")
        .flatten()
        .with_context(|| format!("read {}", backup.location))
}

async fn list_folders(location: &Location) -> anyhow::Result<Vec<String>> {
    let listed = tokio::time::timeout(ANSWER_TIME_MAX, location.folders()).await;
    listed.ok().context("the store does not answer")?
}

/// Returns `None` for a directory that this computer does not have.
fn open(place: &str, given: &Variables) -> anyhow::Result<Option<Location>> {
    if !is_bucket(place) {
        let dir = Path::new(place);
        return dir.is_dir().then(|| Location::open(dir)).transpose();
    }

    // A role belongs to the machines, so this computer's metadata service is not asked for one.
    let mut env = variables::for_this_computer(given);
    let has_key = env.get(ACCESS_KEY).is_some_and(|it| !it.is_empty());
    ensure!(has_key, "neither [backup.env] nor this session has {ACCESS_KEY}");

    env.insert("ROWLOCK_STORE_RETRY_SECONDS".to_owned(), "0".to_owned());
    open_bucket(place, &env).map(Some)
}

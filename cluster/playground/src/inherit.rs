//! Gives a restored playground the API servers' keys and pictures, and the sandbox provider's ledger.
//!
//! The old playground supplies what the backup lacks. No backup has the ledger, without which later refunds are unknown.

use std::fs;
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _};
use std::path::Path;

use anyhow::{Context as _, ensure};
use rowlock_cluster_backup::api_files::{self, Targets, rehearsal};
use rowlock_cluster_backup::{Manifest, source};
use rowlock_cluster_base::context::{Directory, state};
use rowlock_cluster_base::error::causes;
use rowlock_cluster_base::reporter::Reporter;

/// Returns the playground that `cluster` ran in, if it belongs to the same user and lies beside `new` or the backup.
fn find(new: &Directory, backup: &Path, cluster: &str) -> Option<Directory> {
    let owner = |dir: &Path| fs::metadata(dir).ok().map(|it| it.uid());
    let backup = Directory::new(backup);
    let parents = [new.root().parent(), backup.root().parent()].into_iter().flatten();
    let beside = parents.filter_map(|parent| fs::read_dir(parent).ok()).flatten().flatten();
    let mut candidates = beside.map(|entry| entry.path()).chain(["data/playground".into()]);
    let is_old = |dir: &Path| {
        owner(dir) == owner(new.root())
            && state::read_plan(&Directory::new(dir))
                .ok()
                .flatten()
                .is_some_and(|it| it.cluster == cluster)
    };
    candidates.find(|dir| is_old(dir)).map(|dir| Directory::new(&dir))
}

/// Copies the files that `new` lacks from `old`.
fn copy(old: &Directory, new: &Directory) -> anyhow::Result<()> {
    ensure!(
        old.ticket_key().is_file(),
        "no playground keys found in {}: check --old-data",
        old.root().display()
    );
    let made = fs::DirBuilder::new().recursive(true).mode(0o700).create(new.secrets());
    made.with_context(|| format!("make {}", new.secrets().display()))?;
    for file in
        [Directory::token_key, Directory::ticket_key, Directory::webhook_key, Directory::ledger]
    {
        let (from, to) = (file(old), file(new));
        if from.is_file() && !to.exists() {
            fs::copy(&from, to).with_context(|| format!("copy {}", from.display()))?;
        }
    }
    if old.pictures().is_dir() {
        copy_folder(&old.pictures(), &new.pictures()).context("copy the pictures")?;
    }
    Ok(())
}

fn copy_folder(from: &Path, to: &Path) -> std::io::Result<()> {
    fs::DirBuilder::new().recursive(true).mode(0o700).create(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let (from, to) = (entry.path(), to.join(entry.file_name()));
        if entry.file_type()?.is_dir() {
            copy_folder(&from, &to)?;
        } else if !to.exists() {
            fs::copy(from, to)?;
        }
    }
    Ok(())
}

/// Fills the directory of a playground that begins with the plain `backup`, which was built from `location`. An
/// isolated one gets only those of the backup's secrets that it needs.
pub(super) async fn all(
    new: &Directory,
    named: Option<&Path>,
    backup: &Path,
    location: &Path,
    source: &source::Args,
    is_isolated: bool,
    reporter: Reporter,
) -> anyhow::Result<()> {
    let manifest = Manifest::read(backup)?;
    let targets = Targets {
        keys_to: (named.is_none() && !is_isolated).then(|| new.secrets()),
        pictures_to: Some(new.pictures()),
    };
    reporter.note(
        &api_files::restore(location, &manifest, source, &targets, reporter).await.to_string(),
    );

    if named.is_none() && is_isolated {
        let secrets = new.secrets();
        let unpacked = Box::pin(rehearsal::unpack_needed(location, &manifest, source, &secrets));
        if let Err(error) = unpacked.await {
            reporter.note(&format!("warning: the keys were not restored: {}", causes(&error)));
        }
    }

    if let Some(old) = named.map(Directory::new).or_else(|| find(new, backup, &manifest.cluster)) {
        copy(&old, new)?;
        reporter.note(&format!(
            "using copies of the sandbox ledger, and of any further keys and pictures, of {}",
            old.root().display()
        ));
    } else if !new.ledger().exists() {
        reporter.note(
            "the playground of this backup was not found (--old-data): without its sandbox ledger, tickets that were \
             refunded since stay valid",
        );
    }
    Ok(())
}

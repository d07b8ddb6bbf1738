//! Restores a location into a new cluster: checks that the two fit, builds the state, and begins the cluster with it.
//!
//! Invariant: a restore into a rehearsal writes nothing to the location, and calls no node of the old cluster.

pub mod isolated;
pub mod preview;

use std::path::Path;

use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::error::causes;

use crate::api_files::rehearsal::KeyDirs;
use crate::api_files::{self, Targets};
use crate::restore::{self, Restored};
use crate::{Manifest, lineage, source, take_over};

pub async fn restore(
    location: &Path,
    source: &source::Args,
    targets: &Targets,
    abandon_take_over: bool,
    context: &Context,
) -> anyhow::Result<Restored> {
    let endpoints = context.endpoints()?;
    targets.check()?;
    let rehearsal = context.rehearsal_dir();
    if rehearsal.is_none() {
        context.reporter.note(
            "WARNING: keep the old cluster stopped, or both can sell the same seats. To replace one that still sells, \
             use --take-over.",
        );
    }

    let repeats_into = Box::pin(bound_cluster(&endpoints)).await;
    let source = &source::Args { repeats_into, ..source.clone() };
    let mut chosen = None;
    let fits = async |manifest: &Manifest| {
        let map = restore::map(&endpoints).await?;
        if !abandon_take_over {
            take_over::check_none_started(location, manifest.history(), &map).await?;
        }
        restore::check_fit(&map, manifest)?;
        Box::pin(lineage::later_sales::confirm(location, manifest, source, &map, context)).await?;
        if rehearsal.is_none()
            && let Some(warning) =
                Box::pin(lineage::still_runs(location, manifest, Some(&map))).await
        {
            let warning = take_over::with_reminder(context, warning);
            context.reporter.confirm(&warning, "Restore anyway?", !source.asks)?;
        }
        chosen = Some((manifest.clone(), map));
        Ok(())
    };
    let plain = source::prepare_if(location, source, context.reporter, fits).await?;
    let mut ends = Manifest::read(plain.dir())?.shard_ends();
    if let Some((manifest, _)) = &chosen {
        Box::pin(preview::count_beside(location, manifest, &mut ends, context.reporter)).await;
    }
    let restored =
        restore::begin(&endpoints, plain.dir(), &source.scratch(), context.reporter).await?;
    let mut api_files = None;
    if let Some((manifest, map)) = &chosen {
        match rehearsal {
            Some(dir) => Box::pin(finish_rehearsal(dir, context)).await,
            None => lineage::record_restore(location, manifest, &ends, map, context.reporter).await,
        }
        api_files =
            Some(api_files::restore(location, manifest, source, targets, context.reporter).await);
    }
    if restored.is_unchanged {
        // An earlier run may have broken off before the record and the files.
        api_files.iter().for_each(|files| files.note(context));
        anyhow::bail!(
            "the cluster has this backup already, and nothing was changed. {}",
            restore::reconcile::text(&restored.reconciled)
        );
    }
    Ok(Restored { ends, api_files, ..restored })
}

/// The copy serves even if this fails.
async fn finish_rehearsal(dir: &Path, context: &Context) {
    let keys = KeyDirs::in_folder(dir);
    let finish = async { isolated::forget_original(&context.connect().await?, &keys).await };

    if let Err(error) = Box::pin(finish).await {
        context.reporter.note(&format!(
            "warning: the rehearsal may miss the real cluster's webhook key and providers: {}",
            causes(&error)
        ));
    }
}

/// Returns the id of the cluster if its nodes are bound to a backup, and so refuse every other. Empty nodes with the id
/// of a lost cluster are not: they would get that one's predecessor.
async fn bound_cluster(endpoints: &[String]) -> Option<String> {
    let map = rowlock_cluster_admin::map(endpoints).await.ok()?;
    lineage::origin_of(&map).await.map(|_| hex::encode(&map.cluster))
}

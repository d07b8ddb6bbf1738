//! Keeps a restore from dropping the sales that were made since an earlier one.
//!
//! The script of a restored cluster's folder names the predecessor's history for ever, and so does a line in a shell's
//! history. Run again after a loss of all disks, either would begin the cluster without its own sales.

use std::path::Path;

use anyhow::{bail, ensure};
use rowlock_cluster_base::context::Context;
use rowlock_proto::v1;

use super::succession::{catalog_around, history_of};
use super::{History, cluster_of, origin_of};
use crate::catalog::Catalog;
use crate::{Manifest, source};

/// A folder has this file once its cluster has had data.
const RESTORE_DONE: &str = "restore.done";
const NEW_CLUSTER: &str = "Nothing was changed. If the nodes' disks are not mounted, mount them. Otherwise restore into a \
    cluster with a new id: `rowctl cluster init --restore` with another --dir makes one";

/// Shows the warning of [`check`] even with `--yes`, which an earlier run may have needed for another question.
pub async fn confirm(
    place: &Path,
    chosen: &Manifest,
    args: &source::Args,
    map: &v1::ClusterMap,
    context: &Context,
) -> anyhow::Result<()> {
    let Some(warning) = Box::pin(check(place, chosen, args, map, context)).await? else {
        return Ok(());
    };
    if args.asks {
        return context.reporter.confirm(&warning, "Restore anyway?", false);
    }
    context.reporter.note(&format!("warning: {warning}"));
    Ok(())
}

/// Refuses empty nodes whose cluster has served before. Returns a warning if there are other signs of later sales.
pub async fn check(
    place: &Path,
    chosen: &Manifest,
    args: &source::Args,
    map: &v1::ClusterMap,
    context: &Context,
) -> anyhow::Result<Option<String>> {
    // A rehearsal has no real sales, and a restore that continues has passed this check.
    if context.rehearsal_dir().is_some() || origin_of(map).await.is_some() {
        return Ok(None);
    }

    // The cluster's own backups may be in another location than the one that it was restored from.
    let folder = context.folder().ok().flatten();
    ensure!(
        folder.is_none_or(|it| !it.dir.join(RESTORE_DONE).exists()),
        "this cluster was restored before, and a second restore would drop the sales that it has made since. \
         {NEW_CLUSTER}"
    );

    match Box::pin(catalog_around(place)).await {
        Ok(catalog) => judge(&catalog, chosen, args, &hex::encode(&map.cluster)),
        Err(_) if source::is_single(place, args) => Ok(None),
        Err(error) => Err(error),
    }
}

fn judge(
    catalog: &Catalog,
    chosen: &Manifest,
    args: &source::Args,
    target: &str,
) -> anyhow::Result<Option<String>> {
    let has_backup = |it: &History| catalog.newest_of(&it.name).is_some();
    let may_have_sold = |it: &&History| !it.is_abandoned && !catalog.is_empty(it);

    let all = catalog.lineage.histories.iter().filter(may_have_sold);
    let own: Vec<&History> = all.filter(|it| cluster_of(&it.name) == target).collect();
    if let Some(history) = own.iter().find(|it| has_backup(it)) {
        bail!(
            "this cluster has served before, and {} has its history {}. A restore of cluster {} would drop those \
             sales. {NEW_CLUSTER}",
            catalog.location,
            history.name,
            chosen.cluster
        );
    }
    if own.iter().any(|it| it.restore.is_some()) {
        return Ok(Some(
            "this cluster was restored before, and has no backup of its own. Any sales that it has made since are only \
             on its earlier disks"
                .to_owned(),
        ));
    }

    // Without --from-cluster, the choice of the history has considered the successors.
    let Some(named) = history_of(catalog, chosen).filter(|_| args.from_cluster.is_some()) else {
        return Ok(None);
    };
    let successors = catalog.lineage.descendants(&named.name).map(|(it, _)| it);
    let successor = successors.filter(may_have_sold).find(|it| has_backup(it));
    Ok(successor.map(|it| {
        format!(
            "cluster {} was restored from {} already, and this restore lacks its sales. To keep them, choose it with \
             --from-cluster, in a new folder if you use `rowctl cluster init --restore`",
            it.name, named.name
        )
    }))
}

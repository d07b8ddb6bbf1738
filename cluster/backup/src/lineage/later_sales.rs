//! Keeps a restore from dropping the sales that were made since an earlier one.
//!
//! The script of a restored cluster's folder names the predecessor's history for ever. Run again after a loss of
//! all disks, it would begin the cluster without its own sales, so it is refused. An operator who names a time, a history
//! or a backup has chosen to go back, and gets a warning.

use std::path::Path;

use anyhow::ensure;
use rowlock_cluster_base::context::Context;
use rowlock_proto::v1;

use super::succession::{catalog_around, history_of, parent_of_backup};
use super::{History, cluster_of, origin_of};
use crate::catalog::Catalog;
use crate::{MANIFEST, Manifest, destination, source};

/// A folder has this file once its cluster has had data.
const RESTORE_DONE: &str = "restore.done";
const NEW_CLUSTER: &str = "Nothing was changed. If the nodes' disks are not mounted, mount them. Otherwise restore into a \
    cluster with a new id: `rowctl cluster init --restore` with another --dir makes one. To give up those \
    sales, add --drop-later-sales";
/// The scripts of all releases export this variable, whose value is their folder.
const SCRIPT_FOLDER_VARIABLE: &str = "here";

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
    if args.asks && !args.drops_later_sales {
        return context.reporter.confirm(&warning, "Restore anyway?", false);
    }
    context.reporter.note(&format!("warning: {warning}"));
    Ok(())
}

/// Refuses empty nodes whose cluster has served before, unless the operator has chosen to go back. Returns a warning in
/// that case, and if there are other signs of later sales.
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

    let goes_back = args.drops_later_sales || (!is_run_by_script() && names_state(place, args));

    // The cluster's own backups may be in another location than the one that it was restored from.
    let folder = context.folder().ok().flatten();
    if folder.is_some_and(|it| it.dir.join(RESTORE_DONE).exists()) {
        let loss = "this cluster was restored before, and a second restore would drop the sales that it has made since";
        return warn_or_refuse(loss.to_owned(), goes_back);
    }

    match Box::pin(catalog_around(place)).await {
        Ok(catalog) => judge(&catalog, chosen, args, &hex::encode(&map.cluster), goes_back),
        Err(_) if source::is_single(place, args) => Ok(None),
        Err(error) => Err(error),
    }
}

/// A script passes `--at` and `--from-cluster` as they were chosen for the first restore, so they show no new decision.
fn is_run_by_script() -> bool {
    std::env::var_os(SCRIPT_FOLDER_VARIABLE)
        .is_some_and(|dir| Path::new(&dir).join("restore").is_file())
}

/// Returns true if the request names a time, a history or a single backup.
fn names_state(place: &Path, args: &source::Args) -> bool {
    let is_local_backup = place.join(MANIFEST).exists() && !destination::holds_many(place);
    let is_in_location =
        rowlock_location::name_of(place).is_ok_and(|name| parent_of_backup(&name).is_some());

    args.at.is_some() || args.from_cluster.is_some() || is_local_backup || is_in_location
}

fn warn_or_refuse(loss: String, goes_back: bool) -> anyhow::Result<Option<String>> {
    ensure!(goes_back, "{loss}. {NEW_CLUSTER}");
    Ok(Some(loss))
}

fn judge(
    catalog: &Catalog,
    chosen: &Manifest,
    args: &source::Args,
    target: &str,
    goes_back: bool,
) -> anyhow::Result<Option<String>> {
    let has_backup = |it: &History| catalog.newest_of(&it.name).is_some();
    let may_have_sold = |it: &&History| !it.is_abandoned && !catalog.is_empty(it);

    let all = catalog.lineage.histories.iter().filter(may_have_sold);
    let own: Vec<&History> = all.filter(|it| cluster_of(&it.name) == target).collect();
    if let Some(history) = own.iter().find(|it| has_backup(it)) {
        let loss = format!(
            "this cluster has served before, and {} has its history {}. A restore of cluster {} would drop those \
             sales",
            catalog.location, history.name, chosen.cluster
        );
        return warn_or_refuse(loss, goes_back);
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

//! Restores a location into a new cluster: checks that the two fit, builds the state, and begins the cluster with it.
//!
//! Invariants:
//! - No cluster begins while the one that it replaces answers, and no flag overrides that.
//! - A restore into a rehearsal writes nothing to the location, and calls no node of the old cluster.

pub mod isolated;
pub mod preview;

use std::path::Path;

use anyhow::{Context as _, bail};
use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::error::causes;
use rowlock_proto::v1;

use crate::api_files::rehearsal::KeyDirs;
use crate::api_files::{self, Targets};
use crate::restore::{self, Restored, Role};
use crate::{Manifest, lineage, source, take_over};

/// The operator's statements about the old cluster and its location.
#[derive(Clone, Debug, clap::Args)]
#[group(skip)]
pub struct Args {
    /// Restore although a take-over into this cluster has started. Only if the old cluster is permanently lost.
    #[arg(long, conflicts_with = "take_over")]
    abandon_take_over: bool,
    /// Don't record the restore in the location, which can't be written. If the old cluster returns, it then sells the
    /// same seats, so keep it stopped.
    #[arg(long, conflicts_with = "take_over")]
    read_only_location: bool,
    /// Restore although this address of an old node accepts connections, since it belongs to something else by now.
    /// Repeatable.
    #[arg(long, value_name = "HOST:PORT", conflicts_with = "take_over")]
    ignore_address: Vec<String>,
}

pub async fn restore(
    location: &Path,
    source: &source::Args,
    targets: &Targets,
    args: &Args,
    context: &Context,
) -> anyhow::Result<Restored> {
    let endpoints = context.endpoints()?;
    targets.check()?;
    let rehearsal = context.rehearsal_dir();

    let repeats_into = Box::pin(bound_cluster(&endpoints)).await;
    let asks = source.asks && rehearsal.is_none();
    let source = &source::Args { asks, repeats_into, ..source.clone() };
    let mut chosen = None;
    let fits = async |manifest: &Manifest| {
        let map = restore::map(&endpoints).await?;
        if !args.abandon_take_over {
            take_over::check_none_started(location, manifest.history(), &map).await?;
        }
        restore::check_fit(&map, manifest)?;
        Box::pin(lineage::later_sales::confirm(location, manifest, source, &map, context)).await?;
        Box::pin(check_stopped(location, manifest, Some(&map), args, context)).await?;
        chosen = Some(manifest.clone());
        Ok(())
    };
    let plain = source::prepare_if(location, source, context.reporter, fits).await?;
    let chosen = &chosen.context("no backup was chosen")?;

    let mut ends = Manifest::read(plain.dir())?.shard_ends();
    Box::pin(preview::count_beside(location, chosen, &mut ends, context.reporter)).await;

    let role = match rehearsal {
        Some(_) => Role::Copy,
        None if args.read_only_location => Role::UnrecordedSuccessor,
        None => Role::Successor { location, chosen, ends: &ends },
    };
    let scratch = source.scratch();
    let restored = restore::begin(&endpoints, plain.dir(), &scratch, role, context.reporter);
    let restored = Box::pin(restored).await?;

    if let Some(dir) = rehearsal {
        Box::pin(finish_rehearsal(dir, context)).await;
    }
    let api_files =
        Some(api_files::restore(location, chosen, source, targets, context.reporter).await);
    if restored.is_unchanged {
        // An earlier run may have broken off before the files.
        api_files.iter().for_each(|files| files.note(context));
        bail!(
            "the cluster has this backup already, and nothing was changed. {}",
            restore::reconcile::text(&restored.reconciled)
        );
    }
    Ok(Restored { ends, api_files, ..restored })
}

/// Fails if the old cluster still runs, unless the new one is a rehearsal.
async fn check_stopped(
    location: &Path,
    chosen: &Manifest,
    new: Option<&v1::ClusterMap>,
    args: &Args,
    context: &Context,
) -> anyhow::Result<()> {
    if context.rehearsal_dir().is_some() {
        return Ok(());
    }

    let signs = Box::pin(lineage::still_runs(location, chosen, new, &args.ignore_address)).await;
    match signs.context("check whether the old cluster still runs")? {
        Some(signs) => bail!(
            "{}. Nothing was restored: see docs/operate/backups.md#one-cluster-sells",
            take_over::with_reminder(context, signs)
        ),
        None => Ok(()),
    }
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

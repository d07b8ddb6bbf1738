//! `rowctl backup restore --dry-run`: the result of a restore, without a change to the location or a cluster.

use std::collections::BTreeMap;
use std::path::Path;

use futures_util::future::OptionFuture;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::reporter::Reporter;
use rowlock_location::Location;
use serde::Serialize;

use crate::api_files::{self, Saved, Targets};
use crate::catalog::{self, Catalog};
use crate::defaults::Defaults;
use crate::keys::Identities;
use crate::log_archive::recipients::{self, ArchiveRecipients};
use crate::source::{self, Choice, ShardEnd};
use crate::{Manifest, lineage, restore, take_over};

const SEGMENTS_IN_FLIGHT: usize = 16;

#[derive(Debug, Serialize)]
pub struct Preview {
    /// The old cluster's id.
    pub cluster: String,
    pub backup: String,
    /// Size of the shards' files and segments.
    pub bytes: u64,
    pub ends: Vec<ShardEnd>,
    /// False if no new cluster was named.
    pub target_checked: bool,
    pub warnings: Vec<String>,
    /// Reasons why the restore would be refused.
    pub problems: Vec<String>,
}

pub async fn dry_run(
    place: &Path,
    args: &source::Args,
    recovery: &super::Args,
    context: &Context,
) -> anyhow::Result<Preview> {
    let reporter = context.reporter;
    source::sweep(&args.scratch(), reporter);
    let catalog = source::read_catalog(place, args, reporter).await?;
    // The ends are of most use when the restore would be refused.
    let partial = source::Args { allow_partial: true, ..args.clone() };
    let (choice, mut refusal) = match source::choose(&catalog, args) {
        Ok(choice) => (choice, None),
        Err(refusal) => (source::choose(&catalog, &partial)?, Some(refusal)),
    };
    let (backup, manifest) = (choice.reach.backup, &choice.reach.backup.manifest);
    let mut warnings =
        Vec::from_iter(catalog.doubt(&backup.history, args.from_cluster.as_deref(), choice.at));
    let used: BTreeMap<_, _> =
        choice.estimates().map(|plan| (&plan.backup.name, plan.backup)).collect();
    for backup in used.into_values() {
        refusal = backup.lacking_file().await?.map(anyhow::Error::msg).or(refusal);
    }
    let is_encrypted = manifest.is_encrypted()
        || catalog.archives.get(&backup.history).is_some_and(|it| it.is_encrypted());
    let mut ends = if is_encrypted && args.identity.is_none() {
        warnings.push(
            "the restore needs --identity, with which a dry run also checks the key".to_owned(),
        );
        warnings.extend(recipients::warning(&catalog, &choice).await?);
        choice.ends()
    } else if choice.at.is_some() {
        // Only a replay finds the last entry before a time.
        Manifest::read(Box::pin(source::build(&catalog, &choice, &partial, reporter)).await?.dir())?
            .shard_ends()
    } else {
        let keys = Identities::read(args.identity.as_deref())?;
        if let Some(smallest) =
            manifest.shards.iter().min_by_key(|it| it.bytes).filter(|_| is_encrypted)
        {
            let work = source::private_dir(&args.scratch())?;
            source::fetch(
                backup,
                smallest,
                &keys,
                work.path(),
                &reporter.spinner("checking the key"),
            )
            .await?;
        }
        if is_encrypted {
            let checked = Box::pin(check_log_key(&catalog, &choice, &keys, reporter)).await;
            refusal = refusal.or_else(|| checked.err());
        }
        let plans = choice.plans(&keys).await?;
        refusal = refusal.or_else(|| source::check_gaps(&catalog, &plans, args).err());
        plans.into_iter().map(|plan| plan.end).collect()
    };
    Box::pin(count_beside(place, manifest, &mut ends, reporter)).await;
    let target_checked = context.data.is_some() || !context.endpoints.is_empty();
    let mut map = None;
    let check_target = async {
        let map = map.insert(rowlock_cluster_admin::map(&context.endpoints()?).await?);
        if !recovery.abandon_take_over {
            take_over::check_none_started(place, manifest.history(), map).await?;
        }
        restore::check_new(map, manifest).await?;
        let later_sales = lineage::later_sales::check(place, manifest, args, map, context);
        warnings.extend(Box::pin(later_sales).await?);
        anyhow::Ok(())
    };
    let unfit = OptionFuture::from(target_checked.then(|| Box::pin(check_target)))
        .await
        .and_then(Result::err);
    let new = map.as_ref().filter(|_| unfit.is_none());
    let running =
        Box::pin(super::check_stopped(place, manifest, new, recovery, context)).await.err();
    let saved = api_files::restore(place, manifest, args, &Targets::default(), reporter).await;
    // The restore itself will copy the pictures to this bucket.
    let pictures_to = Defaults::read(context).ok().and_then(|it| it.pictures_bucket());
    api_files::Unpacked { pictures_to, ..saved.clone() }.note(context);
    if saved.has_keys && args.identity.is_some() {
        let read = async { Saved::of_restore(place, manifest, args).await?.keys().await };
        let unread = Box::pin(read).await.err();
        warnings.extend(unread.map(|it| format!("the API servers' keys can't be read: {it:#}")));
    }
    Ok(Preview {
        cluster: manifest.cluster.clone(),
        backup: backup.files.to_string(),
        bytes: choice.estimates().map(|plan| plan.bytes()).sum(),
        ends,
        target_checked,
        warnings,
        problems: [refusal, unfit, running]
            .iter()
            .flatten()
            .map(|error| format!("{error:#}"))
            .collect(),
    })
}

/// Fails unless `keys` decrypt the log that the restore replays.
async fn check_log_key(
    catalog: &Catalog,
    choice: &Choice<'_>,
    keys: &Identities,
    reporter: Reporter,
) -> anyhow::Result<()> {
    let backup = choice.reach.backup;
    let Some(archive) = catalog.archives.get(&backup.history) else { return Ok(()) };
    let recipients = ArchiveRecipients::read(&archive.files).await?;
    let have_changed = recipients.have_changed_since(&backup.manifest);

    // Without a recorded change, the last segment stands for all. It shows a change that a stored archive has not recorded.
    let mut segments = Vec::new();
    for plan in choice.estimates() {
        let first = if have_changed { 0 } else { plan.segments.len().saturating_sub(1) };
        segments.extend_from_slice(&plan.segments[first..]);
    }

    let progress = reporter.progress("checking the key of the log");
    progress.set_length(segments.len() as u64);
    let reads = segments.into_iter().map(|segment| archive.parts(segment, keys));
    let mut reads = stream::iter(reads).buffered(SEGMENTS_IN_FLIGHT);
    while reads.try_next().await?.is_some() {
        progress.inc(1);
    }
    progress.finish_and_clear();
    Ok(())
}

/// If `place` is one backup's folder in a location, counts that location's later entries as left behind.
pub(super) async fn count_beside(
    place: &Path,
    manifest: &Manifest,
    ends: &mut [ShardEnd],
    reporter: Reporter,
) {
    let most = async {
        catalog::time_of(place.file_name()?.to_str()?)?;
        let parent = place.canonicalize().unwrap_or_else(|_| place.to_owned());
        // The parent need not be readable.
        let catalog =
            Catalog::read_from(&Location::open(parent.parent()?).ok()?, None).await.ok()?;
        let backup = catalog.backups.iter().find(|it| it.manifest.shards == manifest.shards)?;
        Some(Choice::most(&catalog, backup).ends())
    };
    let Some(most) = most.await else { return };
    for (end, most) in ends.iter_mut().zip(most) {
        end.left_behind = (most.index + most.left_behind).saturating_sub(end.index);
    }
    ShardEnd::note_left_behind(ends, reporter);
}

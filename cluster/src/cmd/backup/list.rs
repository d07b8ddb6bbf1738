//! `rowctl backup list`.

use std::path::PathBuf;

use rowlock_cluster_backup::defaults::Defaults;
use rowlock_cluster_backup::lineage;
use rowlock_cluster_backup::list::{Listed, list};
use rowlock_cluster_backup::source::ShardEnd;
use rowlock_cluster_backup::time::shown;
use rowlock_cluster_base::table::{or_dash, row, table};
use rowlock_cluster_base::units::size;

use crate::cmd::output::Output;

#[derive(Clone, Debug, clap::Args)]
pub(super) struct Args {
    /// A directory or s3://bucket/prefix [default: the location in the cluster's folder].
    #[arg(env = "ROWLOCK_BACKUP_LOCATION")]
    location: Option<PathBuf>,
}

pub(super) async fn run(args: &Args, defaults: &Defaults, output: Output) -> anyhow::Result<bool> {
    let location = defaults.location(args.location.as_deref())?;
    let listed = list(&location).await?;
    output.show(&listed, text)?;
    Ok(listed.problems.is_empty())
}

fn text(listed: &Listed) -> String {
    let backups = listed.backups.iter().map(|it| {
        let files = it.api_files_with_additions.as_ref();
        row![
            it.name,
            shown(it.began),
            it.history,
            it.shards,
            size(it.bytes),
            if it.encrypted { "yes" } else { "no" },
            it.version,
            if files.is_some_and(|it| it.has_keys) { "yes" } else { "no" },
            or_dash(files.map(|it| it.pictures))
        ]
    });
    let head = [
        "BACKUP",
        "BEGAN",
        "CLUSTER",
        "SHARDS",
        "SIZE",
        "ENCRYPTED",
        "VERSION",
        "KEYS",
        "PICTURES",
    ];
    let mut parts = vec![match listed.backups.is_empty() {
        true => format!("{} holds no backup.", listed.location),
        false => table(&head, backups),
    }];
    let windows = listed.restorable.iter();
    let windows = windows.map(|it| vec![shown(it.from), shown(it.until), it.history.clone()]);
    parts.push(match listed.restorable.is_empty() {
        true => "No backup has a log archive, so --at can't be used.".to_owned(),
        false => table(&["RESTORABLE FROM", "UNTIL", "CLUSTER"], windows),
    });
    if !listed.ends.is_empty() {
        parts.push(format!("Without --at, a restore takes:\n{}", ShardEnd::table(&listed.ends)));
    }
    parts.extend((!listed.histories.is_empty()).then(|| lineage::text(&listed.histories)));
    let warnings = listed.lineage_warning.iter().chain(&listed.key_warning);
    parts.extend(warnings.map(|warning| format!("Warning: {warning}.")));
    parts.extend(listed.missing.iter().map(|it| format!("Warning: in the newest backup, {it}.")));
    let baseless = listed.without_backup.iter();
    let baseless = baseless.map(|it| format!("Cluster {it} has a log archive, but no backup."));
    let healed = listed.gaps.iter().filter(|it| it.healed);
    let healed = healed.map(|it| format!("Before the newest backup, {}.", it.gap));
    let unfinished = listed.unfinished.iter().map(|name| format!("{name} is unfinished."));
    let problems = listed.problems.iter().map(|problem| format!("Problem: {problem}."));
    let notes: Vec<_> = baseless.chain(healed).chain(unfinished).chain(problems).collect();
    parts.extend((!notes.is_empty()).then(|| notes.join("\n")));
    parts.join("\n\n")
}

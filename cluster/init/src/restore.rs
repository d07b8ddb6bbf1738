//! Prepares a cluster for a restore: takes the number of shards, the keys and the pictures from the backups.
//!
//! Invariant: the script restores the history that all of these come from.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};
use rowlock_cluster_admin::diagnosis::facts::quoted;
use rowlock_cluster_admin::diagnosis::target::TAKE_OVER_MARK;
use rowlock_cluster_backup::api_files::rehearsal::{self as copied_keys, KeyDirs};
use rowlock_cluster_backup::api_files::{Saved, Targets};
use rowlock_cluster_backup::catalog::{Backup, Catalog};
use rowlock_cluster_backup::keys::{Identities, Inherited};
use rowlock_cluster_backup::time::At;
use rowlock_cluster_backup::{lineage, log_archive, source};
use rowlock_cluster_base::reporter::Reporter;
use rowlock_location::{Location, make_private};

use super::file::Service;
use super::plan::{ClusterPlan, is_bucket, open_bucket};
use super::settings::RECIPIENTS;
use super::setup::Setup;
use super::variables::{self, ACCESS_KEY};
use super::{contexts, folder, rehearsal};

pub(super) const SCRIPT: &str = "restore";
/// This file shows that the cluster has had data. The script would then lead to the state before all later sales.
const DONE: &str = "restore.done";
const NO_KEYS: &str = "the backup lacks the API servers' keys, so new ones were made. If you have the old ones, put them \
    into the folder `keys` before you install, and run this again without --restore. Otherwise guests' links and webhook \
    secrets end, and so do tickets whose key the cluster has not recorded";
const NO_KEYS_IN_REHEARSAL: &str = "the backup lacks the API servers' keys. After a real restore, guests' links and \
    webhook secrets would end, unless you have kept the keys yourself";
const PICTURES: &str = "pictures";

/// The part of a rehearsal's script that lets only harmless flags through.
const LIMIT_FLAGS: &str = r#"for word; do
    case "${word%%=*}" in
    --dry-run | --yes | -y | --help | -h | --output | --scratch | --from-cluster | --allow-partial) ;;
    -*)
        echo "restore: a rehearsal does not take ${word%%=*}. For a real restore, run" \
            "rowctl cluster init --restore again, without --rehearsal and with a new --dir" >&2
        exit 2
        ;;
    esac
done
"#;

/// The part of the script that holds the restore to `$history_id`. The caller may name the same history, but no other.
const KEEP_HISTORY: &str = r#"given='' previous=''
for word; do
    case "$word" in --from-cluster=*) given="${word#*=}" ;; esac
    [ "$previous" != --from-cluster ] || given="$word"
    previous="$word"
done
if [ -z "$given" ]; then
    set -- "--from-cluster=$history_id" "$@"
elif [ "$given" != "$history_id" ] && [ "${history_name#"$given"}" = "$history_name" ]; then
    echo "restore: this folder has the keys and shards of cluster $history_name. For another one, run" \
        "rowctl cluster init --restore again, with --from-cluster and a new --dir" >&2
    exit 1
fi
"#;

#[derive(Clone, Debug, clap::Args)]
#[group(skip)]
pub(super) struct Args {
    /// Prepare a restore: take the API servers' keys from the backups, and let the nodes wait for the script `restore`
    /// in the folder.
    #[arg(long)]
    pub(super) restore: bool,
    /// With --restore: make a copy that can't touch the real cluster, its backups, its providers or its customers. Use
    /// the real cluster's file with other machines.
    #[arg(long, requires = "restore")]
    pub(super) rehearsal: bool,
    /// With --restore: file with the secret key of the backups. New backups are encrypted for it too.
    #[arg(long, value_name = "FILE", requires = "restore")]
    identity: Option<PathBuf>,
    /// With --restore: the backup or location to restore [default: the file's location].
    #[arg(long, value_name = "LOCATION", requires = "restore")]
    from: Option<PathBuf>,
    /// With --restore: the time to restore, such as 2026-12-21T14:02:00Z [default: latest].
    #[arg(long, value_name = "TIME", requires = "restore")]
    at: Option<At>,
    /// With --restore: id of the old cluster, or its first digits, if the location has backups of several.
    #[arg(long, value_name = "ID", requires = "restore")]
    from_cluster: Option<String>,
    /// With --restore: as for `rowctl backup restore`, accept a location from which only a part can be restored.
    #[arg(long, requires = "restore")]
    allow_partial: bool,
    /// With --restore: do not ask before a doubtful choice of history. Required for that without a terminal.
    #[arg(long, requires = "restore")]
    yes: bool,
}

/// Returns the script of a folder whose cluster still waits for its restore.
pub fn pending_restore(dir: &Path) -> Option<PathBuf> {
    Some(dir.join(SCRIPT)).filter(|it| it.is_file() && !dir.join(DONE).exists())
}

/// Records that a folder's cluster has data. The script in a stored folder may not do that itself.
pub fn note_restored(dir: &Path) -> anyhow::Result<()> {
    match pending_restore(dir) {
        Some(_) => folder::write(&dir.join(DONE), ""),
        None => Ok(()),
    }
}

/// Puts the old keys and the script into a new folder, and completes its record from the backup.
pub(super) async fn prepare(
    args: &Args,
    setup: &mut Setup,
    warnings: &mut Vec<String>,
    reporter: Reporter,
) -> anyhow::Result<()> {
    let (plan, dir) = (&setup.plan, setup.dir.as_path());
    let identity =
        args.identity.clone().or_else(|| Some(std::env::var_os("ROWLOCK_BACKUP_IDENTITY")?.into()));
    let identities = Identities::read(identity.as_deref())?;
    let source = source::Args {
        at: args.at,
        allow_partial: args.allow_partial,
        identity: identity.map(std::path::absolute).transpose()?,
        from_cluster: args.from_cluster.clone(),
        asks: !args.yes && !args.rehearsal,
        ..source::Args::default()
    };

    let place = args.from.as_deref().unwrap_or(Path::new(&plan.file.backup.location));
    let place = rowlock_location::name_of(place)?;
    let location = if is_bucket(&place) {
        open_bucket(&place, &variables::for_this_computer(&plan.file.backup.env))?
    } else {
        Location::open(Path::new(&place)).context("open the backups; --from names a copy")?
    };

    // The script names the history, so the restore itself won't doubt this choice.
    let catalog = source::catalog_of(location, &source, reporter).await?;
    let backup = source::choose(&catalog, &source)?.reach.backup;
    source.confirm(&catalog, backup, reporter)?;

    if plan.is_rehearsal() {
        let history = catalog.lineage.get(&backup.history);
        let nodes = history.into_iter().flat_map(|it| &it.identity.nodes);
        setup.record.original_machines.extend(nodes.map(|it| rehearsal::place_of_node(it)));
        rehearsal::check_machines(plan, &setup.record.original_machines)?;
    }

    let shards = backup.manifest.shards.len();
    ensure!(
        plan.file.shards.is_none_or(|wanted| wanted >= shards),
        "the backup has {shards} shards, and shards can't be merged: raise `shards` in the file, or remove it"
    );
    setup.record.shards = plan.file.shards.unwrap_or(shards);

    if backup.manifest.is_encrypted() {
        identities.require("the backup")?;
    }

    let recipients = &backup.manifest.recipients;
    if recipients.len() > 1 && plan.file.backup.recipients.is_empty() && !plan.is_rehearsal() {
        warnings.push(
            "new backups are encrypted for this key alone: list all keys in backup.recipients"
                .to_owned(),
        );
    }
    if let Some(identity) = &source.identity {
        let newest = log_archive::recipients::newest(&catalog, backup).await?;
        let inherited = Inherited::choose(identity, recipients, &newest)?;
        folder::write(&dir.join(RECIPIENTS), &inherited.text)?;

        if plan.file.backup.recipients.is_empty() && plan.running(Service::Backup).next().is_some()
        {
            let advised = |it: &String| format!("{it}: to choose the keys, set backup.recipients");
            warnings.extend(inherited.warnings.iter().map(advised));
        }
    }

    let saved = Saved::read(&catalog, backup, source.identity.as_deref(), time(&source)).await?;
    warnings.extend(saved.missing_keys().warning());

    let lacks_keys = if plan.is_rehearsal() {
        let dirs = KeyDirs::in_folder(dir);
        let written = copied_keys::write_needed(
            &saved,
            Path::new(&place),
            &backup.manifest,
            &source,
            &dirs.used,
        );
        let has_keys = Box::pin(written).await?;
        copied_keys::isolate(&dirs)?;
        (!has_keys).then_some(NO_KEYS_IN_REHEARSAL)
    } else {
        let has_keys = Box::pin(unpack_keys(&saved, dir)).await?;
        (!has_keys).then_some(NO_KEYS)
    };
    let has_api = plan.running(Service::Api).next().is_some();
    warnings.extend(lacks_keys.filter(|_| has_api).map(str::to_owned));

    Box::pin(unpack_pictures(&saved, plan, dir, warnings, reporter)).await?;

    if !plan.is_rehearsal()
        && let Some(warning) =
            Box::pin(lineage::still_runs_in(&catalog, &backup.manifest, None, &[])).await
    {
        warnings.push(warning);
        setup.takes_over = can_take_over(plan, &catalog, backup, &source);
    }
    if !plan.is_rehearsal() && Box::pin(lineage::awaits_take_over(&catalog, &backup.history)).await
    {
        setup.takes_over = can_take_over(plan, &catalog, backup, &source);
    }
    if setup.takes_over {
        folder::write(&dir.join(TAKE_OVER_MARK), "")?;
    }

    let command = restore_command(plan, &place, &source)?;
    folder::write_script(&dir.join(SCRIPT), &script(plan, &catalog, backup, &command))
}

/// A take-over ends at the old cluster's last entry, and needs that cluster to run beside the new one.
fn can_take_over(
    plan: &ClusterPlan,
    catalog: &Catalog,
    backup: &Backup,
    source: &source::Args,
) -> bool {
    let endpoints = plan.endpoints();
    let mut old_nodes =
        catalog.lineage.get(&backup.history).into_iter().flat_map(|it| &it.identity.nodes);

    let wants_all =
        time(source).is_none() && !source.allow_partial && backup.manifest.is_committed();
    wants_all && !old_nodes.any(|it| endpoints.contains(it))
}

const fn time(source: &source::Args) -> Option<jiff::Timestamp> {
    if let Some(At::Time(at)) = source.at { Some(at) } else { None }
}

/// Returns false if the backup has no keys.
async fn unpack_keys(saved: &Saved, dir: &Path) -> anyhow::Result<bool> {
    let Some(secrets) = saved.keys().await? else { return Ok(false) };
    for (name, text) in secrets.files() {
        folder::write(&dir.join("keys").join(name), &text)?;
    }
    Ok(true)
}

/// Only a machine can write to its directories, so its `install` puts such pictures there.
async fn unpack_pictures(
    saved: &Saved,
    plan: &ClusterPlan,
    dir: &Path,
    warnings: &mut Vec<String>,
    reporter: Reporter,
) -> anyhow::Result<()> {
    let in_directory = plan.pictures.as_deref().is_some_and(|it| !is_bucket(it));
    let places: Vec<_> = plan
        .running(Service::Api)
        .map(|machine| folder::of_machine(dir, &machine.name).join(PICTURES))
        .collect();
    let Some((first, others)) = places.split_first().filter(|_| in_directory) else {
        return Ok(());
    };

    let targets = Targets { keys_to: None, pictures_to: Some(first.clone()) };
    warnings.extend(saved.unpack(&targets, reporter).await.problems);

    // The machines of a rehearsal share no directory.
    if plan.is_rehearsal() && first.is_dir() {
        for other in others {
            link_files(first, other).with_context(|| format!("write {}", other.display()))?;
        }
    }
    Ok(())
}

fn link_files(from: &Path, to: &Path) -> anyhow::Result<()> {
    make_private(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let (file, link) = (entry.path(), to.join(entry.file_name()));
        // Some file systems have no links.
        fs::hard_link(&file, &link).or_else(|_| fs::copy(&file, &link).map(drop))?;
    }
    Ok(())
}

/// Returns the call of `rowctl backup restore`, for a script in which `$here` is the cluster's folder.
fn restore_command(
    plan: &ClusterPlan,
    place: &str,
    source: &source::Args,
) -> anyhow::Result<String> {
    let text_of = |path: &Path| path.to_string_lossy().into_owned();
    let rowctl = text_of(&std::env::current_exe()?);
    let mut words = vec![format!("{} backup restore {}", quoted(&rowctl), quoted(place))];

    let context = contexts::entry(Path::new("$here"), plan);
    for (flag, file) in
        [("ca", context.tls_ca), ("cert", context.tls_cert), ("key", context.tls_key)]
    {
        words.extend(file.map(|file| format!("--tls-{flag} \"{}\"", file.display())));
    }

    for (flag, value) in [
        ("endpoints", Some(context.endpoints.join(","))),
        ("identity", source.identity.as_deref().map(text_of)),
        ("at", time(source).map(|it| it.to_string())),
        ("pictures-to", plan.pictures.clone().filter(|it| is_bucket(it))),
    ] {
        words.extend(value.map(|value| format!("--{flag}={}", quoted(&value))));
    }
    words.extend(source.allow_partial.then(|| "--allow-partial".to_owned()));
    Ok(words.join(" \\\n    "))
}

/// The script must export `here`: `rowctl backup restore` recognises a script by it, and refuses to drop later sales.
fn script(plan: &ClusterPlan, catalog: &Catalog, backup: &Backup, command: &str) -> String {
    let env = &plan.file.backup.env;
    let unset = "unset AWS_SESSION_TOKEN AWS_REGION AWS_DEFAULT_REGION AWS_ENDPOINT_URL AWS_ENDPOINT_URL_S3\n";

    // The name of a history is also the start of the names of later ones with the same cluster id.
    let name = &backup.history;
    let id = catalog.lineage.get(name).map(|it| &it.identity.id).filter(|id| !id.is_empty());

    format!(
        "#!/bin/sh\n\
         # Restores the backups into this cluster, once its machines are installed. Further flags go to\n\
         # `rowctl backup restore`, such as --dry-run.\n\
         set -aeu\n{}{}{}\
         here=\"$(dirname -- \"$0\")\"\n\
         history_name={}\n\
         history_id={}\n\
         {KEEP_HISTORY}\
         {command} \"$@\"\n\
         for word; do case \"$word\" in --dry-run | --help | -h) exit ;; esac; done\n\
         touch \"$here/{DONE}\"\n",
        if plan.is_rehearsal() { LIMIT_FLAGS } else { "" },
        if env.contains_key(ACCESS_KEY) { unset } else { "" },
        variables::to_text(env),
        quoted(name),
        quoted(id.unwrap_or(name)),
    )
}

//! Prepares a cluster for a restore: takes the number of shards, the keys and the pictures from the backups.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};
use rowlock_cluster_admin::diagnosis::facts::quoted;
use rowlock_cluster_backup::api_files::{Saved, Targets};
use rowlock_cluster_backup::keys::{Identities, public_keys};
use rowlock_cluster_backup::source;
use rowlock_cluster_backup::time::At;
use rowlock_cluster_base::reporter::Reporter;
use rowlock_location::Location;

use super::file::{Service, Variables};
use super::folder;
use super::plan::{ClusterPlan, is_bucket, open_bucket};
use super::settings::{RECIPIENTS, variables};

pub(super) const SCRIPT: &str = "restore";
const NO_KEYS: &str = "the backup lacks the API servers' keys, so new ones were made. If you have the old ones, put them \
    into the folder `keys` before you install, and run this again without --restore. Otherwise guests' links and webhook \
    secrets end, and so do tickets whose key the cluster has not recorded";
const ACCESS_KEY: &str = "AWS_ACCESS_KEY_ID";

#[derive(Clone, Debug, clap::Args)]
#[group(skip)]
pub(super) struct Args {
    /// Prepare a restore: take the API servers' keys from the backups, and let the nodes wait for the script `restore`
    /// in the folder.
    #[arg(long)]
    pub(super) restore: bool,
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
}

/// Puts the old keys and the script into `dir`, and returns the number of shards that the backup has.
pub(super) async fn prepare(
    args: &Args,
    plan: &ClusterPlan,
    dir: &Path,
    warnings: &mut Vec<String>,
    reporter: Reporter,
) -> anyhow::Result<usize> {
    let identity =
        args.identity.clone().or_else(|| Some(std::env::var_os("ROWLOCK_BACKUP_IDENTITY")?.into()));
    let identities = Identities::read(identity.as_deref())?;
    let identity = identity.map(std::path::absolute).transpose()?;
    let source = source::Args {
        at: args.at,
        allow_partial: args.allow_partial,
        identity,
        from_cluster: args.from_cluster.clone(),
        ..source::Args::default()
    };
    let place = args.from.as_deref().unwrap_or(Path::new(&plan.file.backup.location));
    let place = rowlock_location::name_of(place)?;
    let location = match is_bucket(&place) {
        true => open_bucket(&place, &credentials(plan))?,
        false => {
            Location::open(Path::new(&place)).context("open the backups; --from names a copy")?
        }
    };
    let catalog = source::catalog_of(location, &source, reporter).await?;
    let choice = source::choose(&catalog, &source)?;
    let backup = choice.reach.backup;
    let shards = backup.manifest.shards.len();
    ensure!(
        plan.file.shards.is_none_or(|wanted| wanted >= shards),
        "the backup has {shards} shards, and shards can't be merged: raise `shards` in the file, or remove it"
    );
    let recipients = &backup.manifest.recipients;
    if backup.manifest.is_encrypted() {
        identities.require("the backup")?;
    }
    if recipients.len() > 1 && plan.file.backup.recipients.is_empty() {
        warnings.push(
            "new backups are encrypted for this key alone: list all keys in backup.recipients"
                .to_owned(),
        );
    }
    if let Some(identity) = &source.identity {
        folder::write(&dir.join(RECIPIENTS), &public_keys(identity, recipients)?)?;
    }
    let saved = Saved::read(&catalog, backup, source.identity.as_deref(), time(&source)).await?;
    warnings.extend(saved.missing_keys().warning());
    match saved.keys().await? {
        Some(secrets) => {
            for (name, text) in secrets.files() {
                folder::write(&dir.join("keys").join(name), &text)?;
            }
        }
        None => warnings.extend(plan.running(Service::Api).next().map(|_| NO_KEYS.to_owned())),
    }
    // Only a machine can write to its directories, so its `install` puts these pictures there.
    let in_directory = plan.pictures.as_deref().is_some_and(|it| !is_bucket(it));
    if let Some(machine) = plan.running(Service::Api).next().filter(|_| in_directory) {
        let pictures_to = Some(folder::of_machine(dir, machine).join("pictures"));
        warnings
            .extend(saved.unpack(&Targets { keys_to: None, pictures_to }, reporter).await.problems);
    }
    folder::write_script(&dir.join(SCRIPT), &script(plan, &place, &source)?)?;
    Ok(shards)
}

const fn time(source: &source::Args) -> Option<jiff::Timestamp> {
    if let Some(At::Time(at)) = source.at { Some(at) } else { None }
}

/// Machines that have a role need no access key in the file. The operator's own then opens the bucket.
fn credentials(plan: &ClusterPlan) -> Variables {
    let given = &plan.file.backup.env;
    let own = std::env::vars_os().filter(|_| !given.contains_key(ACCESS_KEY));
    let own = own.filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok()));
    own.chain(given.clone()).collect()
}

fn script(plan: &ClusterPlan, place: &str, source: &source::Args) -> anyhow::Result<String> {
    let path = |path: &Path| path.to_string_lossy().into_owned();
    let context = folder::context(Path::new("$here"), plan);
    let mut words = vec![format!(
        "{} backup restore {}",
        quoted(&path(&std::env::current_exe()?)),
        quoted(place)
    )];
    for (flag, file) in
        [("ca", context.tls_ca), ("cert", context.tls_cert), ("key", context.tls_key)]
    {
        words.extend(file.map(|file| format!("--tls-{flag} \"{}\"", file.display())));
    }
    for (flag, value) in [
        ("endpoints", Some(context.endpoints.join(","))),
        ("identity", source.identity.as_deref().map(path)),
        ("at", time(source).map(|it| it.to_string())),
        ("from-cluster", source.from_cluster.clone()),
        ("pictures-to", plan.pictures.clone().filter(|it| is_bucket(it))),
    ] {
        words.extend(value.map(|value| format!("--{flag}={}", quoted(&value))));
    }
    words.extend(source.allow_partial.then(|| "--allow-partial".to_owned()));
    let env = &plan.file.backup.env;
    let unset = "unset AWS_SESSION_TOKEN AWS_REGION AWS_DEFAULT_REGION AWS_ENDPOINT_URL AWS_ENDPOINT_URL_S3\n";
    Ok(format!(
        "#!/bin/sh\n\
         # Restores the backups into this cluster, once its machines are installed. Further flags go to\n\
         # `rowctl backup restore`, such as --dry-run.\n\
         set -aeu\n{}{}\
         here=\"$(dirname -- \"$0\")\"\n\
         exec {} \"$@\"\n",
        if env.contains_key(ACCESS_KEY) { unset } else { "" },
        variables(env),
        words.join(" \\\n    ")
    ))
}

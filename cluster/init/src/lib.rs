//! `rowctl cluster init`: turns one file into a folder for each machine of a new cluster.
//!
//! ```text
//! DIR/certs/                       the CA and all certificates, as `rowctl cert` keeps them
//! DIR/keys/                        the API servers' keys
//! DIR/backup.key, backup.key.pub   the key of the backups
//! DIR/cluster.json                 the facts that can't change
//! DIR/restore                      for a restore: the script that carries it out
//! DIR/machines/NAME/               install, config/ and systemd/; for a restore, perhaps pictures/
//! ```
//!
//! Must not: contact a machine or write to the backup location.
//!
//! These could lose data, and are prevented:
//! - The first run breaks off: the folder appears whole or not at all.
//! - It is run again: no key is replaced, and a missing one is an error. Nodes keep their ids, and a revoked
//!   certificate is not issued again.
//! - A machine is stolen: its folder has only the keys of its own services, never those of the CA or the backups.
//! - A folder is installed on the wrong host, or over other keys: `install` refuses. `--replace` deletes nothing.
//! - Nodes lose their data, or wait for a restore: they have no `--bootstrap`, so no empty cluster begins. Only the
//!   first installation from a folder gives it.

mod file;
mod folder;
mod plan;
mod restore;
mod settings;
mod units;

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};
use rowlock_cluster_backup::keys::Recipients;
use rowlock_cluster_base::context::overriding_variable;
use rowlock_cluster_base::context::saved::Contexts;
use rowlock_cluster_base::error::{Usage, causes};
use rowlock_cluster_base::reporter::Reporter;
use serde::Serialize;

use self::file::{File, Service};
use self::folder::{Attached, BACKUP_KEY, RECORD, Record};
use self::plan::ClusterPlan;

pub const EXAMPLE: &str = include_str!("example.toml");

#[derive(Clone, Debug, clap::Args)]
#[group(skip)]
pub struct Args {
    /// TOML file with the machines, their zones and the backup location.
    #[arg(default_value = "cluster.toml")]
    file: PathBuf,
    /// Folder to write [default: the cluster's name].
    #[arg(long)]
    dir: Option<PathBuf>,
    /// Do not create a context for the cluster.
    #[arg(long)]
    no_context: bool,
    #[command(flatten)]
    restore: restore::Args,
}

#[derive(Debug, Serialize)]
pub struct Written {
    pub name: String,
    pub cluster: String,
    pub dir: PathBuf,
    /// False if the folder existed, and was updated.
    pub new: bool,
    pub shards: usize,
    pub machines: Vec<WrittenMachine>,
    /// The secret key of the backups, if it is in the folder.
    pub backup_key: Option<PathBuf>,
    /// The script that is still to be run.
    pub restore: Option<PathBuf>,
    /// The context that was created.
    pub context: Option<String>,
    pub warnings: Vec<String>,
}

#[derive(Debug, Serialize)]
pub struct WrittenMachine {
    pub name: String,
    pub address: String,
    pub zone: Option<String>,
    pub runs: Vec<Service>,
    pub node: Option<String>,
    pub api: Option<String>,
    pub folder: PathBuf,
    #[serde(skip)]
    pub is_local: bool,
}

pub async fn init(args: &Args, reporter: Reporter) -> anyhow::Result<Written> {
    let path = args.file.display();
    let text = fs::read_to_string(&args.file).with_context(|| {
        format!("read {path} (`rowctl cluster init --example` prints such a file)")
    })?;
    let (mut plan, attached) = check(&text, args.file.parent().unwrap_or(Path::new("")), reporter)
        .map_err(|error| Usage(format!("{path}: {}", causes(&error))))?;
    let name = plan.file.name.clone();
    let dir = args.dir.clone().unwrap_or_else(|| name.clone().into());
    let (new, mut warnings) = (!dir.join(RECORD).exists(), plan.warnings());
    let record = if new {
        create(args, &dir, (&plan, &attached), &mut warnings, reporter).await?
    } else {
        ensure!(
            !args.restore.restore,
            "{} has a cluster already, and a restore needs a new one: choose another --dir. To update this folder, \
             leave out --restore",
            dir.display()
        );
        let record = Record::read(&dir, &mut plan, &mut warnings)?;
        folder::write_machines(&dir, &plan, &record, &attached)?;
        record
    };
    let mut context = None;
    if !args.no_context {
        match add_context(&dir, &plan, new, &mut warnings) {
            Ok(is_added) => context = is_added.then(|| name.clone()),
            Err(error) => warnings.push(format!("no context was saved: {}", causes(&error))),
        }
    }
    let machines = plan.machines.iter().map(|it| WrittenMachine {
        name: it.name.clone(),
        address: it.address.trim_matches(['[', ']']).to_owned(),
        zone: it.zone.clone(),
        runs: it.runs.iter().copied().collect(),
        node: it.runs.contains(&Service::Node).then(|| it.endpoint()),
        api: it
            .runs
            .contains(&Service::Api)
            .then(|| format!("http://{}:{}", it.address, it.api_listen.port())),
        folder: folder::of_machine(&dir, it),
        is_local: it.is_local(),
    });
    Ok(Written {
        machines: machines.collect(),
        backup_key: Some(dir.join(BACKUP_KEY)).filter(|it| it.exists()),
        restore: args.restore.restore.then(|| dir.join(restore::SCRIPT)),
        cluster: record.cluster,
        shards: record.shards,
        name,
        dir,
        new,
        context,
        warnings,
    })
}

/// Checks a cluster file, and reads the files that it names relative to `base`.
fn check(text: &str, base: &Path, reporter: Reporter) -> anyhow::Result<(ClusterPlan, Attached)> {
    let plan = ClusterPlan::new(File::parse(text)?)?;
    settings::check(&plan, reporter)?;
    let api_files = settings::attachments(&plan, base)?;
    let given = &plan.file.backup.recipients;
    let recipients = (!given.is_empty()).then(|| Recipients::file_of(given, base));
    let recipients = recipients.transpose().context("backup.recipients")?;
    Ok((plan, Attached { api_files, recipients }))
}

/// Writes a new folder beside its place, and then moves it there.
async fn create(
    args: &Args,
    dir: &Path,
    (plan, attached): (&ClusterPlan, &Attached),
    warnings: &mut Vec<String>,
    reporter: Reporter,
) -> anyhow::Result<Record> {
    let is_free = !dir.exists() || dir.read_dir().is_ok_and(|mut it| it.next().is_none());
    ensure!(
        is_free,
        "{} exists, and is not a cluster's folder: choose another --dir",
        dir.display()
    );
    let what = || format!("create {}", dir.display());
    let target = fs::canonicalize(dir).or_else(|_| std::path::absolute(dir)).with_context(what)?;
    let parent = target.parent().with_context(what)?;
    fs::create_dir_all(parent).with_context(what)?;
    let mut builder = tempfile::Builder::new();
    builder.prefix(".rowlock-init-").permissions(Permissions::from_mode(0o700));
    let draft = builder.tempdir_in(parent).with_context(what)?;
    let shards = match args.restore.restore {
        true => {
            Box::pin(restore::prepare(&args.restore, plan, draft.path(), warnings, reporter))
                .await?
        }
        false => plan.running(Service::Node).count(),
    };
    let record = Record::new(plan, shards)?;
    for machine in plan.running(Service::Node).filter(|_| !args.restore.restore) {
        folder::write(&folder::of_machine(draft.path(), machine).join(folder::BOOTSTRAP), "")?;
    }
    folder::create(draft.path(), plan, &record)?;
    folder::write_machines(draft.path(), plan, &record, attached)?;
    // This fails if another run has filled the folder meanwhile.
    fs::rename(draft.path(), &target).with_context(what)?;
    Ok(record)
}

/// Adds the cluster's context and selects it. Returns false if the folder is not new, and the context exists.
fn add_context(
    dir: &Path,
    plan: &ClusterPlan,
    is_new: bool,
    warnings: &mut Vec<String>,
) -> anyhow::Result<bool> {
    let (name, entry) = (&plan.file.name, folder::context(&fs::canonicalize(dir)?, plan));
    Contexts::change(|saved| {
        let all = &mut saved.contexts;
        for known in all.values_mut().filter(|it| it.tls_ca == entry.tls_ca) {
            known.endpoints.clone_from(&entry.endpoints);
        }
        if !is_new && all.iter().any(|(it, known)| it == name || known.tls_ca == entry.tls_ca) {
            return Ok(false);
        }
        // A take-over still needs the old cluster's context, unless this folder has taken the place of its own.
        if let Some(old) =
            all.insert(name.clone(), entry.clone()).filter(|it| it.tls_ca != entry.tls_ca)
        {
            let mut aside = format!("{name}-old");
            while all.contains_key(&aside) {
                aside += "-old";
            }
            warnings.push(format!("the earlier context {name} is now named {aside}"));
            all.insert(aside, old);
        }
        warnings.extend(overriding_variable());
        saved.select(name).map(|()| true)
    })
}

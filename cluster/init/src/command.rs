//! The command `rowctl cluster init`: chooses the folder, creates or updates it, and saves its context.

use std::path::{Path, PathBuf};

use anyhow::bail;
use rowlock_cluster_base::error::causes;
use rowlock_cluster_base::reporter::Reporter;
use serde::Serialize;

use super::file::{ClusterFile, Isolation, Service};
use super::folder::{self, BACKUP_KEY, BOOTSTRAP, Draft, PROMETHEUS};
use super::plan::{Machine, system_resolver};
use super::record::Record;
use super::setup::Setup;
use super::{contexts, earlier_backups, rehearsal, restore};

#[derive(Clone, Debug, clap::Args)]
#[group(skip)]
pub struct Args {
    /// TOML file with the machines, their zones and the backup location.
    #[arg(default_value = "cluster.toml")]
    file: PathBuf,
    /// Folder to write [default: that of the cluster's context, or else the cluster's name].
    #[arg(long)]
    dir: Option<PathBuf>,
    /// Do not create a context for the cluster. With --dir, do not look for an earlier cluster either.
    #[arg(long)]
    no_context: bool,
    /// Begin an empty cluster even if a context has its name, or its location has backups.
    #[arg(long, conflicts_with = "restore")]
    new_cluster: bool,
    /// Accept another place for the uploaded pictures, to which you have copied them.
    #[arg(long)]
    pictures_moved: bool,
    #[command(flatten)]
    restore: restore::Args,
}

impl Args {
    /// Returns the flag that asks for a new folder, if one is given.
    const fn new_folder_flag(&self) -> Option<&'static str> {
        match (self.restore.restore, self.new_cluster) {
            (true, _) if self.restore.rehearsal => Some("--restore --rehearsal"),
            (true, _) => Some("--restore"),
            (false, true) => Some("--new-cluster"),
            (false, false) => None,
        }
    }

    /// Returns true if the run only shows what a file leads to: it takes the place of no known folder or context.
    const fn is_trial(&self) -> bool {
        self.no_context && self.dir.is_some()
    }
}

#[derive(Debug, Serialize)]
pub struct Written {
    pub name: String,
    pub cluster: String,
    #[serde(skip)]
    pub file: PathBuf,
    pub dir: PathBuf,
    /// False if the folder existed, and was updated.
    pub new: bool,
    pub shards: usize,
    pub machines: Vec<WrittenMachine>,
    /// The secret key of the backups, if it is in the folder.
    pub backup_key: Option<PathBuf>,
    /// The folder with the settings for Prometheus.
    pub prometheus: PathBuf,
    /// The script that is still to be run.
    pub restore: Option<PathBuf>,
    /// True if that script needs `--take-over`, because the old cluster still runs.
    pub take_over: bool,
    /// The context that was created.
    pub context: Option<String>,
    /// A context that leads to the folder, be it new or not.
    #[serde(skip)]
    pub known_as: Option<String>,
    /// `None` for a real cluster.
    pub rehearsal: Option<Isolation>,
    pub warnings: Vec<String>,
}

#[derive(Debug, Serialize)]
pub struct WrittenMachine {
    pub name: String,
    pub address: String,
    /// The destination for `ssh`. `None` if the machine is this computer.
    pub ssh: Option<String>,
    pub zone: Option<String>,
    pub runs: Vec<Service>,
    pub node: Option<String>,
    pub api: Option<String>,
    pub folder: PathBuf,
}

impl WrittenMachine {
    fn new(dir: &Path, machine: &Machine) -> Self {
        Self {
            name: machine.name.clone(),
            address: machine.bare_address().to_owned(),
            ssh: machine.ssh.clone(),
            zone: machine.zone.clone(),
            runs: machine.runs.iter().copied().collect(),
            node: machine.runs.contains(&Service::Node).then(|| machine.endpoint()),
            api: machine.runs.contains(&Service::Api).then(|| machine.api_url()),
            folder: folder::of_machine(dir, &machine.name),
        }
    }
}

pub async fn init(args: &Args, reporter: Reporter) -> anyhow::Result<Written> {
    let file = ClusterFile::read(&args.file)?;
    let dir = choose_folder(args, &file)?;

    let is_new = !Record::exists_in(&dir);
    let (setup, mut warnings) = if is_new {
        Box::pin(create(args, file, &dir, reporter)).await?
    } else {
        update(args, file, &dir, reporter)?
    };

    let mut context = None;
    if !args.no_context {
        match contexts::save(&dir, &setup.plan, is_new, &mut warnings) {
            Ok(saved) => context = saved,
            Err(error) => warnings.push(format!("no context was saved: {}", causes(&error))),
        }
    }

    Ok(Written {
        machines: setup.plan.machines.iter().map(|it| WrittenMachine::new(&dir, it)).collect(),
        rehearsal: setup.plan.file.isolation.clone(),
        name: setup.record.name,
        cluster: setup.record.cluster,
        file: args.file.clone(),
        new: is_new,
        shards: setup.record.shards,
        backup_key: Some(dir.join(BACKUP_KEY))
            .filter(|it| it.exists() && !setup.record.is_rehearsal),
        prometheus: dir.join(PROMETHEUS),
        restore: args.restore.restore.then(|| dir.join(restore::SCRIPT)),
        take_over: setup.takes_over,
        context: context.as_ref().filter(|it| it.is_new).map(|it| it.name.clone()),
        known_as: context.map(|it| it.name),
        dir,
        warnings,
    })
}

fn choose_folder(args: &Args, file: &ClusterFile) -> anyhow::Result<PathBuf> {
    if let Some(dir) = &args.dir {
        return Ok(dir.clone());
    }

    if args.restore.rehearsal {
        return Ok(rehearsal::name_of(&file.content.name).into());
    }

    let known = if args.new_folder_flag().is_some() { None } else { contexts::find_folder(file)? };
    if let Some(dir) = known {
        return Ok(dir);
    }

    let dir = PathBuf::from(&file.content.name);
    if args.new_folder_flag().is_none() {
        contexts::check_is_folder_of(file, &dir)?;
    }
    Ok(dir)
}

/// Writes the folder of a new cluster. Returns its set-up, and the warnings.
async fn create(
    args: &Args,
    file: ClusterFile,
    dir: &Path,
    reporter: Reporter,
) -> anyhow::Result<(Setup, Vec<String>)> {
    let mut setup = match args.restore.rehearsal {
        true => Setup::new_rehearsal(file, dir, system_resolver, reporter)?,
        false => Setup::new(file, dir, None, system_resolver, reporter)?,
    };
    let mut warnings = Vec::new();

    Draft::check_place(dir)?;
    if args.restore.rehearsal && !args.no_context {
        contexts::check_rehearsal_name(&setup.record.name)?;
    }
    if !args.restore.restore && !args.is_trial() {
        if !args.new_cluster {
            contexts::check_name_is_free(&setup.record.name)?;
        }
        let backup = &setup.plan.file.backup;
        earlier_backups::check_none(backup, args.new_cluster, &mut warnings, reporter).await?;
    }

    let draft = Draft::begin(dir)?;
    draft.path().clone_into(&mut setup.dir);

    if args.restore.restore {
        Box::pin(restore::prepare(&args.restore, &mut setup, &mut warnings, reporter)).await?;
    } else {
        for machine in setup.plan.running(Service::Node) {
            folder::write(&folder::of_machine(draft.path(), &machine.name).join(BOOTSTRAP), "")?;
        }
    }

    folder::create_keys(draft.path(), &setup.plan, &setup.record.cluster)?;
    let rendered = setup.write()?;
    draft.finish()?;
    dir.clone_into(&mut setup.dir);

    Ok((setup, [rendered.warnings, warnings].concat()))
}

/// Updates the folder of an existing cluster. Returns its set-up, and the warnings.
fn update(
    args: &Args,
    file: ClusterFile,
    dir: &Path,
    reporter: Reporter,
) -> anyhow::Result<(Setup, Vec<String>)> {
    if let Some(flag) = args.new_folder_flag() {
        bail!(
            "{} has a cluster already, and {flag} needs a new folder: choose another --dir. To update this folder, \
             leave out {flag}",
            dir.display()
        );
    }

    let _lock = folder::lock(dir)?;
    let mut setup = Setup::open(file, dir, system_resolver, reporter)?;

    // Unlike `apply`, this command follows a changed `api.pictures` without a flag.
    let old_place = setup.record.pictures.as_ref().map(|it| it.place.as_str());
    let places = old_place.zip(setup.plan.file.api.pictures.as_deref());
    let places =
        places.filter(|(old, new)| !args.pictures_moved && Path::new(old) != Path::new(new));
    let reminder = places.map(|(old, new)| {
        format!("api.pictures has changed: unless you have copied all files of {old} to {new}, the shop loses its posters")
    });
    setup.pictures_moved = args.pictures_moved || reminder.is_some();

    let rendered = setup.write()?;
    Ok((setup, reminder.into_iter().chain(rendered.warnings).collect()))
}

//! The location, credentials and keys that a command takes from its cluster's folder, unless it is given others.
//!
//! Invariants:
//! - Arguments and the environment's credentials come first.
//! - A bucket's endpoint and region come together from the folder or from the environment, and are never mixed.
//! - The folder's credentials go only to the folder's store.
//! - The folder's keys are used only for the folder's location. A backup to another place is encrypted only on request.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::context::inventory::{Backup, Folder};
use rowlock_cluster_base::error::usage;
use rowlock_location::Location;

use crate::keys::RecipientArgs;
use crate::source;

const IDENTITY: &str = "backup.key";
const RECIPIENTS: &str = "backup.key.pub";
const SERVICE_SETTINGS: &str = "backup.conf";
const LOCATION_VARIABLE: &str = "ROWLOCK_BACKUP_LOCATION";
const ALL_BUCKETS: &str = "s3://";
const ENDPOINT_VARIABLES: [&str; 2] = ["AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3"];
const REGION_VARIABLES: [&str; 2] = ["AWS_REGION", "AWS_DEFAULT_REGION"];
const KEY_VARIABLES: [&str; 3] =
    ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"];
/// The environment may override each of these variables separately.
const OPTION_VARIABLES: [&str; 2] = ["AWS_DISABLE_BULK_DELETE", "ROWLOCK_STORE_RETRY_SECONDS"];

/// Empty for a cluster without a folder.
#[derive(Clone, Debug, Default)]
pub struct Defaults {
    backup: Option<Backup>,
    recipients: Option<PathBuf>,
    identity: Option<PathBuf>,
    pictures: Option<String>,
}

impl Defaults {
    /// Reads the folder of `context`, and lets this process open buckets with its credentials if the environment has
    /// none. A folder that can't be read causes a warning, since a command may have all its arguments.
    pub fn load(context: &Context) -> Self {
        let defaults = Self::read(context).unwrap_or_else(|error| {
            context.reporter.note(&format!("warning: the cluster's folder is not used: {error:#}"));
            Self::default()
        });

        let Some(backup) = &defaults.backup else { return defaults };
        if !rowlock_location::environment_has_credentials() {
            // A role belongs to the cluster's machines, so this computer does not ask for one.
            let mut variables = store_variables(backup);
            variables.extend(KEY_VARIABLES.map(|name| pair(backup, name)));
            rowlock_location::set_variables(ALL_BUCKETS, variables);
        } else if !ENDPOINT_VARIABLES.into_iter().any(is_in_environment) {
            defaults.use_own_store(&backup.location);
        }
        defaults
    }

    /// Lets this process look for `place` in the folder's store, whichever store the environment names.
    fn use_own_store(&self, place: &str) {
        if let Some(backup) = &self.backup {
            rowlock_location::set_variables(place, store_variables(backup));
        }
    }

    pub fn read(context: &Context) -> anyhow::Result<Self> {
        context.folder()?.map_or_else(|| Ok(Self::default()), Self::of_folder)
    }

    pub fn of_folder(Folder { dir, inventory }: Folder) -> anyhow::Result<Self> {
        let service = service_config(&dir);
        let pictures = inventory.as_ref().and_then(|it| it.pictures.clone());
        let backup = match (inventory, &service) {
            (Some(inventory), _) => Some(inventory.backup),
            (None, Some(config)) => Some(read_settings(&config.join(SERVICE_SETTINGS))?),
            (None, None) => None,
        };

        // The service's copy comes first, since the cluster file may name other recipients than the folder's key.
        let mut recipients = service.iter().chain([&dir]).map(|it| it.join(RECIPIENTS));
        Ok(Self {
            backup: backup.filter(|it| !it.location.is_empty()),
            recipients: recipients.find(|it| it.is_file()),
            identity: Some(dir.join(IDENTITY)).filter(|it| it.is_file()),
            pictures,
        })
    }

    /// Returns the given location, or else the folder's as the backup service spells it.
    pub fn location_name(&self, given: Option<&Path>) -> anyhow::Result<String> {
        match (given, &self.backup) {
            (Some(given), _) => rowlock_location::name_of(given),
            (None, Some(backup)) => rowlock_location::name_of(Path::new(&backup.location)),
            (None, None) => usage!(
                "the location is missing: name a directory or s3://bucket/prefix, or use the context of a cluster \
                 that `rowctl cluster init` has set up"
            ),
        }
    }

    /// Returns the given location, or else the folder's.
    pub fn location(&self, given: Option<&Path>) -> anyhow::Result<PathBuf> {
        if let Some(given) = given {
            return Ok(given.to_owned());
        }

        let place = PathBuf::from(self.location_name(None)?);
        // A command that writes would create the directory, and begin a second location on this computer.
        if rowlock_location::url(&place).is_none() && !place.is_dir() {
            usage!(
                "the backups are in the directory {}, which this computer lacks: run this on the machine with the \
                 backup service, or name a mounted copy",
                place.display()
            );
        }

        // The operator's own credentials are then meant for the folder's store.
        self.use_own_store(&place.to_string_lossy());
        Ok(place)
    }

    /// Returns true if `place` is the folder's location, or lies in it as one backup does.
    pub fn covers(&self, place: &Path) -> bool {
        let names = self.location_name(None).ok().zip(rowlock_location::name_of(place).ok());
        names.is_some_and(|(own, other)| Path::new(&other).starts_with(own))
    }

    /// Returns the bucket to which a restore copies the pictures, if the cluster has one that this computer can open.
    pub fn pictures_bucket(&self) -> Option<PathBuf> {
        let bucket = rowlock_location::url(Path::new(self.pictures.as_ref()?))?;
        self.use_own_store(bucket);

        // A restore from a copy on this computer must work without credentials.
        Location::bucket(bucket).is_ok().then(|| bucket.into())
    }

    pub fn recipients_file(&self) -> Option<&Path> {
        self.recipients.as_deref()
    }

    pub fn recipients(&self, place: &Path, given: &RecipientArgs) -> RecipientArgs {
        match &self.recipients {
            Some(file) if given.recipient.is_empty() && self.covers(place) => {
                RecipientArgs { recipient: vec![file.display().to_string()] }
            }
            Some(_) | None => given.clone(),
        }
    }

    pub fn identity(&self, place: &Path) -> Option<PathBuf> {
        self.identity.clone().filter(|_| self.covers(place))
    }

    /// Returns the location to read, and `source` with the secret key for it.
    pub fn source(
        &self,
        given: Option<&Path>,
        mut source: source::Args,
    ) -> anyhow::Result<(PathBuf, source::Args)> {
        let place = self.location(given)?;
        source.identity = source.identity.or_else(|| self.identity(&place));
        Ok((place, source))
    }
}

/// Returns the variables that say where the folder's store is, and not who may use it.
fn store_variables(backup: &Backup) -> BTreeMap<String, String> {
    let options = OPTION_VARIABLES.into_iter().filter(|name| !is_in_environment(name));
    let names = ENDPOINT_VARIABLES.into_iter().chain(REGION_VARIABLES).chain(options);
    names.map(|name| pair(backup, name)).collect()
}

/// A variable that the folder lacks is empty, which hides that of the environment.
fn pair(backup: &Backup, name: &str) -> (String, String) {
    (name.to_owned(), backup.env.get(name).cloned().unwrap_or_default())
}

fn is_in_environment(name: &str) -> bool {
    std::env::var_os(name).is_some_and(|value| !value.is_empty())
}

/// Returns the directory with the backup service's settings. A machine that was removed may have left an older one.
fn service_config(dir: &Path) -> Option<PathBuf> {
    let machines = fs::read_dir(dir.join("machines")).ok()?.flatten();
    let dated = machines.filter_map(|machine| {
        let config = machine.path().join("config");
        let modified = config.join(SERVICE_SETTINGS).metadata().ok()?.modified().ok()?;
        Some((modified, config))
    });
    dated.max().map(|(_, config)| config)
}

/// Reads the lines `NAME="VALUE"` of the service's settings, for a stored folder that has no inventory.
fn read_settings(file: &Path) -> anyhow::Result<Backup> {
    let text = fs::read_to_string(file).with_context(|| format!("read {}", file.display()))?;
    let pairs = text.lines().filter_map(|line| line.strip_suffix('"')?.split_once("=\""));
    let mut env: BTreeMap<String, String> =
        pairs.map(|(name, value)| (name.to_owned(), unescaped(value))).collect();

    let location = env.remove(LOCATION_VARIABLE).unwrap_or_default();
    Ok(Backup { location, env })
}

fn unescaped(value: &str) -> String {
    let (mut plain, mut chars) = (String::new(), value.chars());
    while let Some(next) = chars.next() {
        plain.extend(if next == '\\' { chars.next() } else { Some(next) });
    }
    plain
}

//! Finds the keys and pictures that the cluster's record names, and writes them as a set.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use indicatif::ProgressBar;
use jiff::Timestamp;
use rowlock_cluster_admin::diagnosis::printable;
use rowlock_cluster_base::context::{Context, state};
use rowlock_location::Location;
use rowlock_registry::{KeyFiles, Kind, Record, Secrets, Setup, Stored};

use super::set::{KeysInUse, READS_IN_FLIGHT, Writer, is_picture};
use super::{Args, FOLDER, Missing, Part, Summary};
use crate::keys::Recipients;
use crate::{Manifest, time};

const KEY_FILE_BYTES_MAX: u64 = 64 << 10;

/// The way to a cluster's keys and pictures.
#[derive(Clone, Debug)]
pub struct Source {
    pub(super) context: Context,
    pub(super) pictures: Option<PathBuf>,
}

impl Source {
    pub fn new(context: &Context, args: &Args) -> Self {
        Self { context: context.clone(), pictures: args.pictures.clone() }
    }

    /// Writes the set of a backup. Its shards are saved already, so every picture that they name exists.
    pub async fn save(
        &self,
        backup: &Location,
        manifest: &Manifest,
        recipients: &Recipients,
    ) -> anyhow::Result<Option<Summary>> {
        let read = async {
            anyhow::ensure!(
                manifest.is_committed(),
                "survivors can't be asked for them. A restore from the cluster's backup location takes them from an \
                 earlier backup there. Only one from another place needs `rowctl backup unpack`"
            );
            Ok(Stored::read(&self.context.connect().await?).await?.record)
        };
        let (record, unknown) = match Box::pin(read).await {
            Ok(record) => (record, None),
            Err(error) => (Record::default(), Some(format!("{error:#}"))),
        };
        let record = self.or_playground(record, &manifest.cluster);
        let mut found = Found::search(&record, self.pictures.as_deref(), recipients).await?;
        if record.setups.is_empty() {
            if unknown.is_none() && self.pictures.is_none() {
                return Ok(None);
            }
            let why = unknown.as_deref().unwrap_or("no API server has registered with the cluster");
            if !recipients.is_empty() {
                found.lacks(Part::Keys, why);
            }
            if self.pictures.is_none() {
                found.lacks(Part::Pictures, why);
            }
        }
        let progress = self.context.reporter.progress("pictures");
        found.write(backup.folder(FOLDER)?, recipients, &progress).await.map(Some)
    }

    /// Fills an empty record from the playground's directory, as for survivors, and before an API server has registered.
    pub(super) fn or_playground(&self, mut record: Record, cluster: &str) -> Record {
        let directory = self.context.directory();
        let is_playground =
            || state::read_plan(&directory).ok().flatten().is_some_and(|it| it.cluster == cluster);
        if record.setups.is_empty() && is_playground() {
            let key_files = KeyFiles::from([
                (Kind::Token, vec![directory.token_key()]),
                (Kind::Ticket, vec![directory.ticket_key()]),
                (Kind::Webhook, vec![directory.webhook_key()]),
            ]);
            let pictures = Some(directory.pictures().display().to_string());
            let secrets = Secrets::read(&key_files);
            record
                .setups
                .extend(secrets.and_then(|it| Setup::new(&it, key_files, pictures, &[], 0)).ok());
        }
        record
    }
}

/// The keys and pictures within reach.
#[derive(Debug, Default)]
pub struct Found {
    pub time: Timestamp,
    pub keys: Option<KeysInUse>,
    pub encrypted_keys: Option<Vec<u8>>,
    /// The keys that `encrypted_keys` is encrypted for.
    pub key_recipients: Vec<String>,
    /// Each with its store.
    pub pictures: BTreeMap<String, Location>,
    pub missing: Vec<Missing>,
}

impl Found {
    /// `pictures` replaces the stores in the record.
    pub async fn search(
        record: &Record,
        pictures: Option<&Path>,
        recipients: &Recipients,
    ) -> anyhow::Result<Self> {
        let mut found = Self { time: Timestamp::now(), ..Self::default() };
        if let Some(current) = record.current() {
            let missing = record.expected.iter().filter(|(kind, key)| {
                let is_restored = **kind == Kind::Ticket && record.restored.contains(key);
                !is_restored && !current.keys_of(**kind).contains(key)
            });
            found.keys = Some(KeysInUse {
                public: current.keys.clone(),
                since: time::from_ms(current.since_ms),
                missing: missing.map(|(kind, key)| (*kind, key.id())).collect(),
            });
            if !recipients.is_empty() {
                let alike: Vec<_> =
                    record.setups.iter().filter(|it| it.keys == current.keys).collect();
                found.search_keys(&alike, recipients)?;
            }
        }
        found.search_pictures(record, pictures).await;
        Ok(found)
    }

    fn lacks(&mut self, what: Part, why: &str) {
        self.missing.push(Missing { what, why: printable(why) });
    }

    fn search_keys(&mut self, setups: &[&Setup], recipients: &Recipients) -> anyhow::Result<()> {
        if let Some(secrets) = setups.iter().find_map(|it| on_this_machine(it)) {
            self.encrypted_keys = Some(recipients.encode(&secrets.encode()?)?);
            self.key_recipients = recipients.names();
            return Ok(());
        }
        let names = recipients.names();
        let left_out = |setup: &Setup| -> Vec<&str> {
            names.iter().filter(|it| !setup.recipients.contains(it)).map(String::as_str).collect()
        };
        let Some(best) = setups.iter().min_by_key(|it| left_out(it).len()) else { return Ok(()) };
        let left_out = left_out(best);
        if left_out.len() < names.len() {
            self.encrypted_keys = STANDARD.decode(&best.encrypted_keys).ok();
            self.key_recipients.clone_from(&best.recipients);
        }
        if !left_out.is_empty() {
            let why = format!(
                "their files can't be read here, and the servers don't encrypt them for {}. Give rowlock-api the \
                 backups' public keys as --backup-recipient",
                left_out.join(", ")
            );
            self.lacks(Part::Keys, &why);
        }
        Ok(())
    }

    async fn search_pictures(&mut self, record: &Record, given: Option<&Path>) {
        let mut uploads: BTreeMap<&Path, BTreeSet<&String>> =
            given.map(|it| (it, BTreeSet::new())).into_iter().collect();
        for setup in &record.setups {
            if let Some(place) = given.or(setup.pictures.as_deref().map(Path::new)) {
                uploads.entry(place).or_default().extend(&setup.latest_picture);
            }
        }
        for (place, uploads) in uploads {
            let why = match self.list(place).await {
                // Nothing was ever uploaded there.
                Err(_) if uploads.is_empty() && given.is_none() => None,
                Err(error) => Some(format!("{error:#}")),
                Ok(()) => uploads.iter().find(|it| !self.pictures.contains_key(**it)).map(|name| {
                    format!("{} lacks {name}, which an API server has stored", place.display())
                }),
            };
            if let Some(why) = why {
                let advice = "Keep them in a bucket or a shared directory, and name it with --pictures if it has another name here";
                self.lacks(Part::Pictures, &format!("{why}. {advice}"));
            }
        }
    }

    async fn list(&mut self, place: &Path) -> anyhow::Result<()> {
        let store = Location::open(place)?;
        let mut files = store.files();
        while let Some((name, _)) = files.try_next().await? {
            if is_picture(&name) {
                self.pictures.insert(name, store.clone());
            }
        }
        Ok(())
    }

    pub async fn write(
        mut self,
        to: Location,
        recipients: &Recipients,
        progress: &ProgressBar,
    ) -> anyhow::Result<Summary> {
        let mut writer = Writer::new(to, self.time, recipients.names(), self.keys.take())?;
        progress.set_length(self.pictures.len() as u64);
        let reads = std::mem::take(&mut self.pictures)
            .into_iter()
            .map(|(name, store)| async move { (store.get(&name).await, name) });
        let mut reads = stream::iter(reads).buffered(READS_IN_FLIGHT);
        while let Some((file, name)) = reads.next().await {
            match file {
                Ok(Some(file)) => {
                    writer.add_picture(&name, recipients.encode(&file)?.into()).await?
                }
                Ok(None) => {}
                // Each further one could take minutes to fail, and hold up the backup of the sales.
                Err(error) => {
                    self.lacks(Part::Pictures, &format!("{error:#}"));
                    break;
                }
            }
            progress.inc(1);
        }
        progress.finish_and_clear();
        let index = writer.finish(self.encrypted_keys, self.key_recipients).await?;
        Ok(Summary {
            pictures: index.pictures.len(),
            has_keys: index.secrets.is_some(),
            bytes: index.bytes(),
            missing: self.missing,
        })
    }
}

/// Reads a setup's key files. The paths come from another program, so only the keys that it has named are taken.
fn on_this_machine(setup: &Setup) -> Option<Secrets> {
    let is_small_file = |path: &PathBuf| {
        path.metadata().is_ok_and(|it| it.is_file() && (1..=KEY_FILE_BYTES_MAX).contains(&it.len()))
    };
    if !setup.key_files.values().flatten().all(is_small_file) {
        return None;
    }
    Secrets::read(&setup.key_files).ok().filter(|it| it.public() == setup.keys)
}

//! Gets keys and pictures out of a location, and checks them. Writes nothing to it.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::{fmt, fs};

use anyhow::{Context as _, ensure};
use futures_util::TryStreamExt as _;
use jiff::Timestamp;
use rowlock_cluster_admin::diagnosis::printable;
use rowlock_cluster_base::context::{Context, inventory};
use rowlock_cluster_base::reporter::Reporter;
use rowlock_location::{Location, url};
use rowlock_registry::{Kind, PublicKeys, Secrets};
use serde::Serialize;

use super::set::{Folder, KEYS, PICTURES, Set, Sets};
use super::{Missing, Part};
use crate::catalog::{Backup, Catalog};
use crate::keys::Identities;
use crate::time::At;
use crate::{Manifest, source};

const UNPACK: &str = "if they are lost, run `rowctl backup unpack` with";
/// Only the folder of a restored cluster has this file.
const RESTORE_SCRIPT: &str = "restore";

#[derive(Clone, Debug, Default, clap::Args)]
#[group(id = "targets")]
pub struct Targets {
    /// Write the API servers' token.key, ticket.key and webhook.key into this directory. No key is overwritten.
    #[arg(long, value_name = "DIR")]
    pub keys_to: Option<PathBuf>,
    /// Copy the pictures to this directory or s3://bucket/prefix: the new API servers' --pictures. A restore defaults to the
    /// bucket in the cluster's folder.
    #[arg(long, value_name = "PLACE")]
    pub pictures_to: Option<PathBuf>,
}

impl Targets {
    pub const fn is_empty(&self) -> bool {
        self.keys_to.is_none() && self.pictures_to.is_none()
    }

    /// Refuses places that can never be written, before anything has changed.
    pub fn check(&self) -> anyhow::Result<()> {
        ensure!(
            self.keys_to.as_deref().and_then(url).is_none(),
            "--keys-to must be a directory of this machine"
        );
        for place in self.keys_to.iter().chain(&self.pictures_to) {
            ensure!(!place.is_file(), "{} is a file: name a directory", place.display());
            if url(place).is_some() {
                Location::open(place)?;
            }
        }
        Ok(())
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Unpacked {
    /// True if the location has the keys that were in use.
    pub has_keys: bool,
    /// The directory that has them now.
    pub keys_to: Option<PathBuf>,
    /// Number of picture files in the location.
    pub pictures: usize,
    pub pictures_to: Option<PathBuf>,
    pub missing_keys: MissingKeys,
    /// The backup's reasons for having no keys, or no pictures.
    pub not_saved: Vec<Missing>,
    pub problems: Vec<String>,
}

/// Keys that the cluster expects, and that its last API servers lacked.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct MissingKeys(Vec<MissingKey>);

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
struct MissingKey {
    kind: Kind,
    id: String,
    /// True if the location has its secret.
    is_saved: bool,
}

impl MissingKeys {
    pub fn warning(&self) -> Option<String> {
        let mut lines = vec![
            "the last API servers lacked keys that the cluster expects, so these are not restored."
                .to_owned(),
        ];
        let mut flags = Vec::new();
        for MissingKey { kind, id, is_saved } in &self.0 {
            let lost = if *is_saved { "" } else { " No backup here has it." };
            lines.push(format!("Without {kind} key {id}, {}.{lost}", kind.loss()));
            flags.extend(is_saved.then(|| format!("--with-key {id}")));
        }
        if !flags.is_empty() {
            lines.push(format!(
                "If that was a mistake, give the servers the files from `rowctl backup unpack LOCATION --identity FILE \
                 --keys-to NEW_DIR {}`.",
                flags.join(" ")
            ));
        }
        lines.push(
            "Give up a key that is lost, or was dropped on purpose, with `rowctl keys retire ID`."
                .to_owned(),
        );
        (!self.0.is_empty()).then(|| lines.join("\n  "))
    }
}

impl Unpacked {
    fn warnings(&self) -> impl Iterator<Item = String> {
        let not_saved = self.not_saved.iter().map(ToString::to_string);
        not_saved.chain(self.missing_keys.warning()).chain(self.problems.iter().cloned())
    }

    /// Reports the result of a restore into the cluster of `context`.
    pub fn note(&self, context: &Context) {
        match context.folder() {
            Ok(Some(folder)) if self.keys_to.is_none() => {
                self.notes_for(&folder).iter().for_each(|it| context.reporter.note(it));
            }
            Ok(_) | Err(_) => context.reporter.note(&self.to_string()),
        }
    }

    /// Returns the notes for a cluster with a folder. They leave out what `rowctl cluster init --restore` has given to its
    /// API servers: the keys, and pictures that are kept in a directory.
    pub fn notes_for(&self, folder: &inventory::Folder) -> Vec<String> {
        let place = folder.inventory.as_ref().and_then(|it| it.pictures.as_deref());
        let is_directory = place.is_some_and(|it| url(Path::new(it)).is_none());
        let are_installed = is_directory && folder.dir.join(RESTORE_SCRIPT).is_file();

        let mut notes = Vec::new();
        if self.pictures > 0 && self.pictures_to.is_none() && !are_installed {
            notes.push(left_pictures(self.pictures));
        }
        notes.extend(self.warnings().map(|it| format!("warning: {it}")));
        notes
    }
}

fn left_pictures(count: usize) -> String {
    format!("The backup has {count} picture files: {UNPACK} --pictures-to.")
}

impl fmt::Display for Unpacked {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (&self.keys_to, self.has_keys) {
            (Some(dir), _) => writeln!(f, "The API servers' keys are in {}.", dir.display())?,
            (None, true) => {
                writeln!(f, "The backup has the API servers' keys: {UNPACK} --keys-to.")?
            }
            (None, false) => writeln!(f, "The API servers' keys were not found in the backup.")?,
        }
        match (&self.pictures_to, self.pictures) {
            (_, 0) => write!(f, "No pictures were found in the backup.")?,
            (Some(place), _) => write!(f, "The pictures are in {}.", place.display())?,
            (None, count) => f.write_str(&left_pictures(count))?,
        }
        self.warnings().try_for_each(|it| write!(f, "\nwarning: {it}"))
    }
}

/// The keys and pictures that belong to a restored state.
#[derive(Debug, Default)]
pub struct Saved {
    /// All of the location. Pictures never change, so any copy fits.
    sets: Sets,
    /// Histories of other clusters, which may have other backup keys.
    unrelated: Vec<String>,
    /// The keys in use at the restored time.
    wanted: Option<PublicKeys>,
    /// Ids of further keys that the cluster expected then.
    missing: BTreeMap<Kind, String>,
    /// Other saved keys, each with the kind to take from them.
    added: Vec<(Kind, PublicKeys)>,
    identity: Option<PathBuf>,
}

impl Saved {
    /// Finds those of a backup's history at a time, or at its end.
    pub async fn read(
        catalog: &Catalog,
        backup: &Backup,
        identity: Option<&Path>,
        at: Option<Timestamp>,
    ) -> anyhow::Result<Self> {
        let sets = Sets::read(Folder::all(catalog).await?).await?;
        let own = sets.intact.iter().filter(|it| it.folder.history == backup.history);
        let known: Vec<_> = own.filter_map(|it| it.index.keys.as_ref()).collect();
        let wanted = known.iter().find(|it| at.is_none_or(|at| it.since <= at)).or(known.last());
        Ok(Self {
            wanted: wanted.map(|it| it.public.clone()),
            missing: wanted.map(|it| it.missing.clone()).unwrap_or_default(),
            added: Vec::new(),
            unrelated: catalog.unrelated_to(&backup.history),
            sets,
            identity: identity.map(Path::to_owned),
        })
    }

    /// Finds those for a restore that has chosen this manifest.
    pub async fn of_restore(
        place: &Path,
        chosen: &Manifest,
        args: &source::Args,
    ) -> anyhow::Result<Self> {
        let catalog = Catalog::of_backups(&Location::open(place)?).await?;
        // A survivor's backup may come from another place.
        let related = catalog.backups.iter().filter(|it| it.manifest.cluster == chosen.cluster);
        match related.max_by_key(|it| it.history == chosen.history()) {
            Some(backup) => {
                Self::read(&catalog, backup, args.identity.as_deref(), time_of(args)).await
            }
            None => Ok(Self::default()),
        }
    }

    /// Adds the keys with these ids, from any history. Each comes with the others of its kind that its last server had.
    pub fn with_keys(mut self, ids: &[String]) -> anyhow::Result<Self> {
        for id in ids {
            let keys = self.newest_with(id).cloned();
            let keys = keys.with_context(|| {
                format!("no backup in this location has the secret of key {id:?}")
            })?;
            for (kind, _) in keys.iter().filter(|(_, all)| all.iter().any(|it| it.id() == *id)) {
                self.added.push((*kind, keys.clone()));
            }
        }
        self.missing.retain(|_, id| !ids.contains(id));
        Ok(self)
    }

    fn newest_with(&self, id: &str) -> Option<&PublicKeys> {
        let mut saved = self.sets.intact.iter().filter_map(|it| it.index.saved_keys());
        saved.find(|keys| keys.values().flatten().any(|key| key.id() == id))
    }

    fn sets_with(&self, keys: Option<&PublicKeys>) -> Vec<&Set> {
        self.sets
            .intact
            .iter()
            .filter(|it| keys.is_some() && it.index.saved_keys() == keys)
            .collect()
    }

    pub fn missing_keys(&self) -> MissingKeys {
        let keys = self.missing.iter().map(|(kind, id)| MissingKey {
            kind: *kind,
            id: printable(id),
            is_saved: self.newest_with(id).is_some(),
        });
        MissingKeys(keys.collect())
    }

    /// Returns `None` if the keys were not saved, and fails if no copy can be read.
    pub async fn keys(&self) -> anyhow::Result<Option<Secrets>> {
        self.secrets_of(self.wanted.as_ref()).await
    }

    /// Returns the keys with those of `--with-key`, which are not withheld because the others can't be read.
    async fn all_keys(&self, problems: &mut Vec<String>) -> anyhow::Result<Option<Secrets>> {
        let mut all = match self.keys().await {
            Err(error) if !self.added.is_empty() => {
                problems.push(format!("the newest keys were left out: {error:#}"));
                None
            }
            result => result?,
        };
        for (kind, keys) in &self.added {
            if let Some(secrets) = self.secrets_of(Some(keys)).await? {
                all.get_or_insert_default().prepend(*kind, &secrets);
            }
        }
        Ok(all)
    }

    async fn secrets_of(&self, keys: Option<&PublicKeys>) -> anyhow::Result<Option<Secrets>> {
        let mut result = Ok(None);
        for set in self.sets_with(keys) {
            match self.keys_in(set).await {
                Ok(secrets) => return Ok(Some(secrets)),
                Err(error) => result = result.and(Err(error)),
            }
        }
        result
    }

    async fn keys_in(&self, set: &Set) -> anyhow::Result<Secrets> {
        let (name, mut plain) = (set.path(KEYS), Vec::new());
        let stored =
            set.secrets().await?.with_context(|| format!("{name} is damaged or missing"))?;
        Identities::read(self.identity.as_deref())?.decrypt(
            &name,
            stored.as_slice(),
            &mut plain,
        )?;
        let secrets = Secrets::decode(&plain).with_context(|| format!("read {name}"))?;
        ensure!(
            Some(&secrets.public()) == set.index.saved_keys(),
            "{name} has other keys than its index names"
        );
        Ok(secrets)
    }

    /// Writes what can be read. A failure of one part is a problem in the result, and does not stop the other.
    pub async fn unpack(&self, targets: &Targets, reporter: Reporter) -> Unpacked {
        let names: BTreeSet<_> =
            self.sets.intact.iter().flat_map(|it| it.index.picture_names()).collect();
        let mut done = Unpacked {
            has_keys: !self.added.is_empty() || !self.sets_with(self.wanted.as_ref()).is_empty(),
            missing_keys: self.missing_keys(),
            pictures: names.len(),
            problems: self.sets.problems(),
            ..Unpacked::default()
        };
        if let Some(dir) = &targets.keys_to {
            let keys = self.all_keys(&mut done.problems).await;
            match keys.and_then(|it| it.map(|it| write_keys(&it, dir)).transpose()) {
                Ok(written) => done.keys_to = written.map(|()| dir.clone()),
                Err(error) => done.problems.push(format!("the keys were not restored: {error:#}")),
            }
        }
        if let Some(place) = targets.pictures_to.as_ref().filter(|_| !names.is_empty()) {
            match Box::pin(self.copy_pictures(names, place, reporter)).await {
                Ok(()) => done.pictures_to = Some(place.clone()),
                Err(error) => {
                    done.problems.push(format!("not all pictures were restored: {error:#}"))
                }
            }
        }
        done
    }

    async fn copy_pictures(
        &self,
        mut left: BTreeSet<String>,
        place: &Path,
        reporter: Reporter,
    ) -> anyhow::Result<()> {
        let (to, keys) = (Location::create(place)?, Identities::read(self.identity.as_deref())?);
        let mut present = to.files();
        while let Some((name, _)) = present.try_next().await? {
            left.remove(&name);
        }
        let (progress, mut failures) = (reporter.progress("pictures"), BTreeMap::new());
        progress.set_length(left.len() as u64);
        for set in &self.sets.intact {
            if !set.index.pictures.iter().any(|it| left.contains(&it.name)) {
                continue;
            }
            let mut pictures = set.pictures().await?;
            while let Some((name, stored)) = pictures.read().await? {
                match left.contains(name).then(|| decode_picture(set, stored.as_deref(), &keys)) {
                    Some(Ok(file)) => {
                        to.put(name, file).await?;
                        left.remove(name);
                        failures.remove(name);
                        progress.inc(1);
                    }
                    Some(Err(error)) => drop(failures.insert(name, error)),
                    None => {}
                }
            }
        }
        progress.finish_and_clear();

        // A picture that only another cluster has saved is no loss to this one.
        let own_sets =
            self.sets.intact.iter().filter(|it| !self.unrelated.contains(&it.folder.history));
        let own: BTreeSet<String> = own_sets.flat_map(|it| it.index.picture_names()).collect();
        failures.retain(|name, _| own.contains(*name));
        match failures.pop_first() {
            Some((name, error)) => {
                Err(error.context(format!("read {name} and {} more", failures.len())))
            }
            None => Ok(()),
        }
    }
}

const fn time_of(args: &source::Args) -> Option<Timestamp> {
    match args.at {
        Some(At::Time(at)) => Some(at),
        Some(At::Latest) | None => None,
    }
}

fn decode_picture(set: &Set, stored: Option<&[u8]>, keys: &Identities) -> anyhow::Result<Vec<u8>> {
    let (name, mut plain) = (set.path(PICTURES), Vec::new());
    let stored = stored.with_context(|| format!("{name} is damaged or missing"))?;
    if set.index.recipients.is_empty() {
        return Ok(stored.to_vec());
    }
    keys.decrypt(&name, stored, &mut plain)?;
    Ok(plain)
}

fn write_keys(secrets: &Secrets, dir: &Path) -> anyhow::Result<()> {
    let mut files: Vec<_> =
        secrets.files().into_iter().map(|(name, text)| (dir.join(name), text)).collect();
    files.retain(|(path, text)| !fs::read_to_string(path).is_ok_and(|it| it.trim() == text.trim()));
    for (path, _) in &files {
        ensure!(
            !path.exists(),
            "{} has other keys, and is not overwritten: move it away",
            path.display()
        );
    }
    rowlock_location::make_private(dir)?;
    for (path, text) in files {
        // Only its owner can read a temporary file.
        let written = tempfile::NamedTempFile::new_in(dir).and_then(|mut file| {
            file.write_all(text.as_bytes())?;
            file.as_file().sync_all()?;
            Ok(file.persist_noclobber(&path)?)
        });
        written.with_context(|| format!("write {}", path.display()))?;
    }
    Ok(())
}

/// Unpacks for a restore that has chosen this manifest. Never fails, since the sales matter more.
pub async fn restore(
    place: &Path,
    chosen: &Manifest,
    args: &source::Args,
    targets: &Targets,
    reporter: Reporter,
) -> Unpacked {
    match Box::pin(Saved::of_restore(place, chosen, args)).await {
        Ok(saved) => {
            let done = saved.unpack(targets, reporter).await;
            let missing = chosen.api_files.iter().flat_map(|it| &it.missing);
            let not_saved = missing.filter(|it| match it.what {
                Part::Keys => !done.has_keys,
                Part::Pictures => done.pictures == 0,
            });
            Unpacked { not_saved: not_saved.cloned().collect(), ..done }
        }
        Err(error) => Unpacked {
            problems: vec![format!("{error:#}; try `rowctl backup unpack`")],
            ..Unpacked::default()
        },
    }
}

/// Unpacks the keys and pictures of the state that `args` choose, without a cluster.
pub async fn unpack(
    place: &Path,
    args: &source::Args,
    with_keys: &[String],
    targets: &Targets,
    reporter: Reporter,
) -> anyhow::Result<Unpacked> {
    targets.check()?;
    let catalog = Catalog::read(&Location::open(place)?).await?;
    // A gap in the log is no reason to withhold the newest keys.
    let backup = match time_of(args).is_some() || catalog.backups.is_empty() {
        true => source::choose(&catalog, args)?.reach.backup,
        false => catalog.choose_history(args.from_cluster.as_deref())?,
    };
    args.confirm(&catalog, backup, reporter)?;
    if backup.manifest.is_encrypted() && !targets.is_empty() {
        Identities::read(args.identity.as_deref())?.require(&backup.files.to_string())?;
    }
    let saved = Saved::read(&catalog, backup, args.identity.as_deref(), time_of(args)).await?;
    Ok(saved.with_keys(with_keys)?.unpack(targets, reporter).await)
}

/// Compares all keys and pictures of a location with their hashes, which needs no secret key.
pub async fn damaged_files(catalog: &Catalog) -> anyhow::Result<Vec<String>> {
    damaged_in(Folder::all(catalog).await?).await
}

/// Like [`damaged_files`], for each backup and addition whose name is wanted. Returns the faults by name.
pub async fn damaged_by_name(
    catalog: &Catalog,
    is_wanted: impl Fn(&str) -> bool,
) -> anyhow::Result<BTreeMap<String, Vec<String>>> {
    let mut checked = BTreeMap::new();
    for folder in Folder::all(catalog).await? {
        let name = folder.backup.clone().unwrap_or_else(|| folder.files.to_string());
        if is_wanted(&name) {
            checked.insert(name, damaged_in(vec![folder]).await?);
        }
    }
    Ok(checked)
}

async fn damaged_in(folders: Vec<Folder>) -> anyhow::Result<Vec<String>> {
    let sets = Sets::read(folders).await?;
    let mut problems = sets.problems();
    for set in &sets.intact {
        if set.index.secrets.is_some() && set.secrets().await?.is_none() {
            problems.push(format!("{} is damaged or missing", set.path(KEYS)));
        }
        let mut pictures = set.pictures().await?;
        while let Some((name, stored)) = pictures.read().await? {
            if stored.is_none() {
                problems
                    .push(format!("{} is damaged or missing, first at {name}", set.path(PICTURES)));
                break;
            }
        }
    }
    Ok(problems)
}

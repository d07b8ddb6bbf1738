//! Writes the folder of a cluster: its keys once, and the rendered files at each run.

use std::fs::{self, File, Permissions, TryLockError};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail, ensure};
use rowlock_cluster_admin::certs::write_secret;
use rowlock_cluster_backup::keys;
use rowlock_cluster_base::context::inventory::{self, Folder};
use rowlock_location::make_private;
use tempfile::TempDir;

use super::history::History;
use super::plan::ClusterPlan;
use super::render::{INSTALL, MachineFiles, Rendered};
use super::settings::{API_KEYS, RECIPIENTS};
use super::{certificates, prometheus};

pub(super) const BACKUP_KEY: &str = "backup.key";
pub(super) const PROMETHEUS: &str = "prometheus";
/// In a machine's folder until its first installation, which then begins an empty cluster.
pub(super) const BOOTSTRAP: &str = "bootstrap";

pub(super) fn of_machine(dir: &Path, machine: &str) -> PathBuf {
    dir.join("machines").join(machine)
}

/// Keeps other commands from changing a cluster's folder, until the result is dropped or this process ends.
pub fn lock(dir: &Path) -> anyhow::Result<File> {
    let folder = File::open(dir).with_context(|| format!("open {}", dir.display()))?;
    match folder.try_lock() {
        Ok(()) => Ok(folder),
        Err(TryLockError::WouldBlock) => bail!(
            "another rowctl is changing {}. Nothing was changed. Repeat this command when that one has ended",
            dir.display()
        ),
        Err(TryLockError::Error(error)) => {
            Err(error).with_context(|| format!("lock {}", dir.display()))
        }
    }
}

/// A new folder that is written beside its place, so that it appears whole or not at all.
pub(super) struct Draft {
    dir: TempDir,
    target: PathBuf,
}

impl Draft {
    /// Refuses a place that has other files.
    pub(super) fn check_place(dir: &Path) -> anyhow::Result<()> {
        let is_free = !dir.exists() || dir.read_dir().is_ok_and(|mut it| it.next().is_none());
        ensure!(
            is_free,
            "{} exists, and is not a cluster's folder: choose another --dir",
            dir.display()
        );
        Ok(())
    }

    pub(super) fn begin(dir: &Path) -> anyhow::Result<Self> {
        let failure = || format!("create {}", dir.display());

        let target = fs::canonicalize(dir).or_else(|_| std::path::absolute(dir));
        let target = target.with_context(failure)?;
        let parent = target.parent().with_context(failure)?;
        fs::create_dir_all(parent).with_context(failure)?;

        let mut builder = tempfile::Builder::new();
        builder.prefix(".rowlock-init-").permissions(Permissions::from_mode(0o700));
        let draft = builder.tempdir_in(parent).with_context(failure)?;
        Ok(Self { dir: draft, target })
    }

    pub(super) fn path(&self) -> &Path {
        self.dir.path()
    }

    /// Moves the folder to its place. This fails if another run has filled that meanwhile.
    pub(super) fn finish(self) -> anyhow::Result<()> {
        fs::rename(self.dir.path(), &self.target)
            .with_context(|| format!("create {}", self.target.display()))
    }
}

/// Gives a new folder its CA, and the keys that no backup has supplied.
pub(super) fn create_keys(dir: &Path, plan: &ClusterPlan, cluster: &str) -> anyhow::Result<()> {
    certificates::create_authority(dir, cluster)?;

    for path in API_KEYS.map(|key| dir.join(format!("keys/{key}.key"))) {
        if !path.exists() {
            write(&path, &format!("{}\n", hex::encode(rand::random::<[u8; 32]>())))?;
        }
    }

    if plan.file.backup.recipients.is_empty() && !dir.join(RECIPIENTS).exists() {
        keys::generate(&dir.join(BACKUP_KEY))?;
    }
    Ok(())
}

/// Writes the rendered files. If this breaks off, it can be repeated.
pub(super) fn write_all(dir: &Path, rendered: &Rendered) -> anyhow::Result<()> {
    // The record comes first. If the stored one was incomplete, the files that are replaced next were the only other source
    // of its facts.
    write(&dir.join(Folder::RECORD), &serde_json::to_string_pretty(&rendered.record)?)?;

    let history = History::extend(dir, &rendered.state())?;
    for (name, files) in &rendered.machines {
        let folder = of_machine(dir, name);
        write_machine(&folder, files)?;
        // This comes last, so that old files never pass for those of the new state.
        write(&folder.join(History::FILE), &history.text())?;
    }

    write(&dir.join(inventory::FILE_NAME), &serde_json::to_string_pretty(&rendered.inventory)?)?;
    for (name, text) in prometheus::files(&rendered.inventory) {
        write_public(&dir.join(PROMETHEUS).join(name), &text)?;
    }
    Ok(())
}

impl Rendered {
    /// Returns true if a folder has these files, so that writing them would change nothing.
    pub fn is_written_in(&self, dir: &Path) -> anyhow::Result<bool> {
        let has = |path: PathBuf, text: &str| fs::read_to_string(path).is_ok_and(|it| it == text);
        let history = History::read(dir)?;

        let has_machine = |name: &str, files: &MachineFiles| {
            let folder = of_machine(dir, name);
            files.config.iter().all(|(name, text)| has(folder.join("config").join(name), text))
                && files
                    .units
                    .iter()
                    .all(|(name, text)| has(folder.join("systemd").join(name), text))
                && has(folder.join(INSTALL), &files.install_script)
                && has(folder.join(History::FILE), &history.text())
        };
        let record = serde_json::to_string_pretty(&self.record)?;
        let inventory_text = serde_json::to_string_pretty(&self.inventory)?;

        Ok(history.ends_with(&self.state())
            && has(dir.join(Folder::RECORD), &record)
            && has(dir.join(inventory::FILE_NAME), &inventory_text)
            && self.machines.iter().all(|(name, files)| has_machine(name, files))
            && self.has_monitoring_in(dir))
    }

    /// Returns true if a folder has these files for Prometheus.
    pub fn has_monitoring_in(&self, dir: &Path) -> bool {
        prometheus::files(&self.inventory).iter().all(|(name, text)| {
            fs::read_to_string(dir.join(PROMETHEUS).join(name)).is_ok_and(|it| it == *text)
        })
    }
}

fn write_machine(folder: &Path, files: &MachineFiles) -> anyhow::Result<()> {
    for (part, texts) in [("config", &files.config), ("systemd", &files.units)] {
        // A service that the machine no longer runs must not leave its keys.
        let part = folder.join(part);
        if part.exists() {
            fs::remove_dir_all(&part).with_context(|| format!("delete {}", part.display()))?;
        }

        for (name, text) in texts {
            write(&part.join(name), text)?;
        }
    }
    write_script(&folder.join(INSTALL), &files.install_script)
}

/// Writes a file that only this user can read, and its folder.
pub(super) fn write(path: &Path, text: &str) -> anyhow::Result<()> {
    path.parent().map(make_private).transpose()?;
    write_secret(path, text)
}

pub(super) fn write_script(path: &Path, text: &str) -> anyhow::Result<()> {
    write(path, text)?;
    set_mode(path, 0o700)
}

/// Writes a file that another user can read in a copy of its folder. In place, the cluster's folder shields it.
fn write_public(path: &Path, text: &str) -> anyhow::Result<()> {
    write(path, text)?;
    path.parent().map(|parent| set_mode(parent, 0o755)).transpose()?;
    set_mode(path, 0o644)
}

fn set_mode(path: &Path, mode: u32) -> anyhow::Result<()> {
    fs::set_permissions(path, Permissions::from_mode(mode))
        .with_context(|| format!("set the mode of {}", path.display()))
}

//! Completes a stored record of release 0.2.0 from the machines' files in its folder. The next write stores the result.

use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, anyhow};

use super::{KnownMachine, Pictures, Record};
use crate::file::File;
use crate::variables;

pub(super) fn complete(record: &mut Record, dir: &Path, file: &File) -> anyhow::Result<()> {
    for (id, founder) in &record.founders {
        let known = KnownMachine {
            node: Some(*id),
            endpoint: Some(founder.endpoint.clone()),
            data_dir: founder.data.clone(),
            ..KnownMachine::default()
        };
        record.machines.insert(founder.machine.clone(), known);
    }

    let folders = machine_folders(dir, file)?;
    for (name, folder) in &folders {
        add_machine(record, name, folder)?;
    }

    let first_with = |name: &str| {
        folders.iter().map(|(_, folder)| folder.join("config")).find(|it| it.join(name).exists())
    };
    if let Some(config) = first_with("backup.conf") {
        let text = read_if_present(&config.join("backup.conf"))?.unwrap_or_default();
        if let Some(location) = variables::from_text(&text).get("ROWLOCK_BACKUP_LOCATION") {
            record.add_backup_location(location)?;
        }
    }
    if let Some(api_config) = first_with("api.toml") {
        add_api_settings(record, &api_config, first_with("backup.conf").as_deref())?;
    }
    Ok(())
}

/// Returns the name and folder of each machine, the most up to date first. The folder of a machine that has left the
/// file was not written again.
fn machine_folders(dir: &Path, file: &File) -> anyhow::Result<Vec<(String, PathBuf)>> {
    let parent = dir.join("machines");
    let failure = || format!("read {}", parent.display());
    if !parent.exists() {
        return Ok(Vec::new());
    }

    let mut folders = Vec::new();
    for entry in fs::read_dir(&parent).with_context(failure)? {
        let entry = entry.with_context(failure)?;
        if entry.path().is_dir() {
            folders.push((entry.file_name().to_string_lossy().into_owned(), entry.path()));
        }
    }

    // A copy of the folder may have lost the times, so they count less.
    folders.sort_by_cached_key(|(name, folder)| {
        let is_in_file = file.machines.iter().any(|it| it.name == *name);
        let written = fs::metadata(folder.join("install")).and_then(|it| it.modified()).ok();
        std::cmp::Reverse((is_in_file, written))
    });
    Ok(folders)
}

fn add_machine(record: &mut Record, name: &str, folder: &Path) -> anyhow::Result<()> {
    let Some(script) = read_if_present(&folder.join("install"))? else { return Ok(()) };

    if record.user.is_none() {
        record.user = script_value(&script, "user").map(str::to_owned);
    }

    let bootstrap_file = script_value(&script, "bootstrap");
    let Some(data_dir) = bootstrap_file.and_then(|it| it.strip_suffix("/node/bootstrap.conf"))
    else {
        return Ok(());
    };
    let known = record.machines.entry(name.to_owned()).or_default();
    data_dir.clone_into(&mut known.data_dir);

    // The script has a node id even on a machine without a node.
    let node: Option<usize> = script_value(&script, "node").and_then(|it| it.parse().ok());
    if let Some(id) = node.filter(|_| folder.join("config/node.conf").exists()) {
        known.node = Some(id);
        known.endpoint = record.founders.get(&id).map(|it| it.endpoint.clone());
    }
    Ok(())
}

/// Returns the value of a line such as `node='4'`.
fn script_value<'a>(script: &'a str, name: &str) -> Option<&'a str> {
    script.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix("='")?.strip_suffix('\''))
}

fn add_api_settings(
    record: &mut Record,
    api_config: &Path,
    backup_config: Option<&Path>,
) -> anyhow::Result<()> {
    let path = api_config.join("api.toml");
    let text = read_if_present(&path)?.unwrap_or_default();
    // The parser's own text quotes the line, which may contain a secret.
    let settings = toml::from_str::<toml::Table>(&text)
        .map_err(|error| anyhow!("read {}: {}", path.display(), error.message()))?;
    let setting = |name: &str| settings.get(name).and_then(|it| it.as_str()).map(str::to_owned);

    record.sandbox_ledger = setting("sandbox-ledger");

    let Some(place) = setting("pictures") else { return Ok(()) };
    let mut pictures = Pictures { place, ..Pictures::default() };
    if rowlock_location::url(Path::new(&pictures.place)).is_some() {
        pictures.store = store_in(&api_config.join("api.env"))?;
        if let Some(config) = backup_config {
            pictures.backup_store = store_in(&config.join("backup.conf"))?;
        }
    }
    record.pictures = Some(pictures);
    Ok(())
}

fn store_in(path: &Path) -> anyhow::Result<Option<String>> {
    Ok(read_if_present(path)?.map(|text| variables::store(&variables::from_text(&text))))
}

fn read_if_present(path: &Path) -> anyhow::Result<Option<String>> {
    match fs::read_to_string(path) {
        Ok(text) => Ok(Some(text)),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error).with_context(|| format!("read {}", path.display())),
    }
}

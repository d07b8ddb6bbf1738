//! The file of named contexts. It has addresses and paths, and no secrets.
//!
//! Invariants:
//! - Readers see a whole file, and two changes at once both take effect.
//! - A file that can't be read is never replaced.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{ErrorKind, Write as _};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail, ensure};
use rowlock_tls::{Files, Tls};
use serde::{Deserialize, Serialize};

use super::Flags;
use crate::error::{Usage, usage};

const NAME_BYTES_MAX: usize = 40;

/// One cluster: a playground, or nodes with an operator's certificate. Paths are absolute.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Entry {
    pub data: Option<PathBuf>,
    pub endpoints: Vec<String>,
    pub tls_ca: Option<PathBuf>,
    pub tls_cert: Option<PathBuf>,
    pub tls_key: Option<PathBuf>,
}

impl Entry {
    /// Overrides the settings that `flags` has.
    pub(super) fn with(mut self, flags: Flags) -> Result<Self, Usage> {
        match (flags.data, flags.endpoints.is_empty()) {
            (Some(_), false) => usage!("--data and --endpoints can't be used together"),
            (Some(data), true) => self = Self { data: Some(data), ..Self::default() },
            (None, false) => (self.data, self.endpoints) = (None, flags.endpoints),
            (None, true) => {}
        }
        self.tls_ca = flags.tls_ca.or(self.tls_ca);
        self.tls_cert = flags.tls_cert.or(self.tls_cert);
        self.tls_key = flags.tls_key.or(self.tls_key);
        Ok(self)
    }

    pub(super) fn tls(&self) -> Result<Option<Files>, Usage> {
        match (self.tls_ca.clone(), self.tls_cert.clone(), self.tls_key.clone()) {
            (Some(ca), Some(cert), Some(key)) => Ok(Some(Files { ca, cert, key })),
            (None, None, None) => Ok(None),
            _ => usage!("--tls-ca, --tls-cert and --tls-key must be given together"),
        }
    }
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Contexts {
    pub current: Option<String>,
    pub contexts: BTreeMap<String, Entry>,
}

/// Returns the file's path. `None` if contexts are turned off, or there is no home directory.
fn path(variable: impl Fn(&str) -> Option<OsString>) -> Option<PathBuf> {
    if let Some(given) = variable("ROWLOCK_CONFIG") {
        return (!given.is_empty()).then(|| given.into());
    }
    let dir = |name| variable(name).map(PathBuf::from).filter(|it| it.is_absolute());
    let config = dir("XDG_CONFIG_HOME").or_else(|| Some(dir("HOME")?.join(".config")))?;
    Some(config.join("rowlock/contexts.toml"))
}

/// Refuses a name that would need quoting in a shell, a path or a systemd unit.
pub fn check_name(name: &str) -> Result<(), Usage> {
    let is_plain = name.chars().all(|it| it.is_ascii_alphanumeric() || "-_.".contains(it));
    let begins_well = name.starts_with(|it: char| it.is_ascii_alphanumeric());
    if !is_plain || !begins_well || name.len() > NAME_BYTES_MAX {
        usage!(
            "{name:?} is not a valid name: use at most {NAME_BYTES_MAX} letters, digits, '-', '_' and '.', beginning \
             with a letter or digit"
        );
    }
    Ok(())
}

impl Contexts {
    /// Reads the user's contexts. A service that can't enter its home directory has none.
    pub fn read() -> anyhow::Result<Self> {
        let path = path(|name| std::env::var_os(name)).filter(|it| it.exists());
        path.map_or_else(|| Ok(Self::default()), |path| Self::read_from(&path))
    }

    fn read_from(path: &Path) -> anyhow::Result<Self> {
        let text = match fs::read_to_string(path) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Self::default()),
            read => read.with_context(|| format!("read {}", path.display()))?,
        };
        toml::from_str(&text).with_context(|| format!("correct or delete {}", path.display()))
    }

    /// Changes the user's contexts, unless `change` fails.
    pub fn change<T>(change: impl FnOnce(&mut Self) -> anyhow::Result<T>) -> anyhow::Result<T> {
        let path = path(|name| std::env::var_os(name))
            .context("there is no file for contexts: name one in ROWLOCK_CONFIG")?;
        // A symbolic link stays one.
        let path = fs::canonicalize(&path).or_else(|_| std::path::absolute(&path))?;
        // One look decides, since another rowctl may create the file at any moment.
        let is_other_kind = fs::metadata(&path).is_ok_and(|it| !it.is_file());
        ensure!(!is_other_kind, "{} is not a regular file", path.display());

        let dir = path.parent().context("ROWLOCK_CONFIG names no file")?;
        rowlock_location::make_private(dir)?;
        let what = || format!("write {}", path.display());
        let lock = File::create(path.with_added_extension("lock")).with_context(what)?;
        lock.lock().with_context(what)?;
        let mut contexts = Self::read_from(&path)?;
        let result = change(&mut contexts)?;
        let mut file = tempfile::NamedTempFile::new_in(dir).with_context(what)?;
        file.write_all(toml::to_string(&contexts)?.as_bytes()).with_context(what)?;
        file.as_file().sync_all().with_context(what)?;
        file.persist(&path).with_context(what)?;
        Ok(result)
    }

    pub fn get(&self, name: &str) -> anyhow::Result<&Entry> {
        let names: Vec<&str> = self.contexts.keys().map(String::as_str).collect();
        match self.contexts.get(name) {
            Some(entry) => Ok(entry),
            None if names.is_empty() => {
                bail!("there is no context {name:?}: create it with `rowctl context set`")
            }
            None => bail!("there is no context {name:?}: choose one of {}", names.join(", ")),
        }
    }

    /// Creates a context from flags and variables, or changes one by flags alone.
    pub fn set(&mut self, name: &str, flags: Flags) -> anyhow::Result<()> {
        check_name(name)?;
        let variable = |name: &str| std::env::var_os(name);
        let mut entry = match self.contexts.get(name) {
            Some(entry) => entry.clone().with(flags.without_tls_variables(&variable))?,
            None => Entry::default().with(flags.with_endpoints_variable(&variable))?,
        };
        if entry.data.is_some() {
            entry = Entry { data: entry.data, ..Entry::default() };
        } else if entry.endpoints.is_empty() {
            usage!("a context needs --endpoints, or --data for a playground");
        }
        for endpoint in &entry.endpoints {
            let (host, port) = endpoint.rsplit_once(':').unwrap_or_default();
            let is_host = !host.is_empty() && host.chars().all(|it| it.is_ascii_graphic());
            if !is_host || port.parse::<u16>().is_err() {
                usage!("{endpoint:?} is not a node's address: write HOST:PORT");
            }
        }
        let paths = [&mut entry.data, &mut entry.tls_ca, &mut entry.tls_cert, &mut entry.tls_key];
        for path in paths.into_iter().flatten() {
            *path = std::path::absolute(&path)?;
        }
        entry.tls()?.map(Tls::open).transpose().context("read the operator's certificate")?;
        self.contexts.insert(name.to_owned(), entry);
        Ok(())
    }

    pub fn select(&mut self, name: &str) -> anyhow::Result<()> {
        self.get(name)?;
        self.current = Some(name.to_owned());
        Ok(())
    }

    pub fn rename(&mut self, old: &str, new: &str) -> anyhow::Result<()> {
        check_name(new)?;
        let entry = self.get(old)?.clone();
        ensure!(!self.contexts.contains_key(new), "context {new} exists already: delete it first");
        self.contexts.insert(new.to_owned(), entry);
        if self.current.as_deref() == Some(old) {
            self.select(new)?;
        }
        self.delete(old)
    }

    pub fn delete(&mut self, name: &str) -> anyhow::Result<()> {
        self.get(name)?;
        self.contexts.remove(name);
        self.current.take_if(|current| current == name);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_is_found_by_its_variable_then_xdg_then_home() {
        let found = |set: &[(&str, &str)]| {
            path(|name| set.iter().find(|it| it.0 == name).map(|it| it.1.into()))
        };
        let all = [("ROWLOCK_CONFIG", "f"), ("XDG_CONFIG_HOME", "/x"), ("HOME", "/h")];
        assert_eq!(found(&all), Some("f".into()));
        assert_eq!(found(&all[1..]), Some("/x/rowlock/contexts.toml".into()));
        assert_eq!(found(&all[2..]), Some("/h/.config/rowlock/contexts.toml".into()));
        assert_eq!(found(&[("ROWLOCK_CONFIG", ""), all[2]]), None);
        assert_eq!(found(&[("HOME", "")]), None);
    }
}

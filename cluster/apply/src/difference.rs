//! The differences between a machine's files and the folder's, setting by setting.
//!
//! Invariant: a value is shown only if it is known not to be a secret.

use std::collections::{BTreeMap, BTreeSet};

use rowlock_cluster_admin::diagnosis::printable;
use rowlock_cluster_init::{Startup, read_variables};
use serde::Serialize;

const HIDDEN: &str = "(hidden)";
/// Environment variables whose values may be shown, besides Rowlock's own.
const PUBLIC_VARIABLES: [&str; 4] =
    ["AWS_REGION", "AWS_DEFAULT_REGION", "AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3"];
const SECRET_WORDS: [&str; 4] = ["secret", "password", "token", "header"];

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Difference {
    pub machine: String,
    pub file: String,
    /// `None` if the whole file is meant. It has no values then.
    pub setting: Option<String>,
    /// `added`, `changed` or `removed`.
    pub change: &'static str,
    pub old: Option<String>,
    pub new: Option<String>,
}

/// Compares a file on a machine with the text that it should have. `None` stands for a missing file.
pub fn between(machine: &str, file: &str, old: Option<&str>, new: Option<&str>) -> Vec<Difference> {
    if old == new {
        return Vec::new();
    }
    let whole = Difference {
        machine: machine.to_owned(),
        file: printable(file),
        setting: None,
        change: change(old.is_some(), new.is_some()),
        old: None,
        new: None,
    };
    let (Some(old), Some(new)) =
        (old.and_then(|it| settings(file, it)), new.and_then(|it| settings(file, it)))
    else {
        return vec![whole];
    };

    let names: BTreeSet<&String> = old.keys().chain(new.keys()).collect();
    let mut differences = Vec::new();
    for name in names.into_iter().filter(|it| *it != Startup::VARIABLE) {
        let (old, new) = (old.get(name), new.get(name));
        if old != new {
            differences.push(Difference {
                setting: Some(printable(name)),
                change: change(old.is_some(), new.is_some()),
                old: old.map(|it| shown(file, name, it)),
                new: new.map(|it| shown(file, name, it)),
                ..whole.clone()
            });
        }
    }
    differences
}

const fn change(had: bool, has: bool) -> &'static str {
    match (had, has) {
        (false, _) => "added",
        (true, true) => "changed",
        (true, false) => "removed",
    }
}

/// Returns `None` for a file that has no settings, or is damaged.
fn settings(file: &str, text: &str) -> Option<BTreeMap<String, String>> {
    match file {
        "api.env" | "backup.conf" => Some(read_variables(text)),
        "node.conf" => Some(node_flags(text)),
        "api.toml" => {
            let table: toml::Table = text.parse().ok()?;
            let plain = |value: toml::Value| {
                value.as_str().map_or_else(|| value.to_string(), str::to_owned)
            };
            Some(table.into_iter().map(|(name, value)| (name, plain(value))).collect())
        }
        _ => None,
    }
}

fn node_flags(text: &str) -> BTreeMap<String, String> {
    let lines = text.lines().map(str::trim).filter_map(|line| line.strip_prefix("--"));
    let flags = lines.flat_map(|line| line.split(" --"));
    let pairs = flags.map(|flag| flag.split_once([' ', '=']).unwrap_or((flag, "")));
    pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
}

fn shown(file: &str, name: &str, value: &str) -> String {
    let is_public = match file {
        "api.env" | "backup.conf" => {
            name.starts_with("ROWLOCK_") || PUBLIC_VARIABLES.contains(&name)
        }
        _ => {
            name.ends_with("-file")
                || name.ends_with("-key")
                || !SECRET_WORDS.iter().any(|it| name.contains(it))
        }
    };
    if is_public { printable(&without_credentials(value)) } else { HIDDEN.to_owned() }
}

/// A URL may have a password before its host, and a token in its path. That of a bucket has neither.
fn without_credentials(value: &str) -> String {
    let Some((scheme, rest)) = value.split_once("://").filter(|(scheme, _)| *scheme != "s3") else {
        return value.to_owned();
    };

    let (user, rest) = rest.rsplit_once('@').map_or(("", rest), |(_, rest)| ("…@", rest));
    match rest.split_once(['/', '?']) {
        Some((host, path)) if !path.is_empty() => format!("{scheme}://{user}{host}/…"),
        Some(_) | None => format!("{scheme}://{user}{rest}"),
    }
}

/// Returns a line for each difference, with all machines that have it.
pub fn lines(differences: &[Difference]) -> Vec<String> {
    let mut grouped: Vec<(String, Vec<&str>)> = Vec::new();
    for difference in differences {
        let text = difference.text();
        match grouped.iter_mut().find(|(known, _)| *known == text) {
            Some((_, machines)) => machines.push(difference.machine.as_str()),
            None => grouped.push((text, vec![difference.machine.as_str()])),
        }
    }
    grouped.into_iter().map(|(text, machines)| format!("{}: {text}", machines.join(", "))).collect()
}

impl Difference {
    fn text(&self) -> String {
        let Self { file, change, .. } = self;
        let Some(setting) = &self.setting else { return format!("{file} is {change}") };

        let [old, new] = [&self.old, &self.new].map(|it| it.as_deref().unwrap_or("(none)"));
        format!("{file}: {setting}: {old} → {new}")
    }
}

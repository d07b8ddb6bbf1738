//! A file with settings, in TOML, under the names of the flags.
//!
//! A setting in the file counts only if neither a flag nor the environment sets it. Settings are appended to the
//! arguments as flags, so that they are read and checked like flags.

use std::ffi::{OsStr, OsString};
use std::path::{Path, PathBuf};

use clap::{Arg, ArgAction, Command, CommandFactory};

use super::Config;

/// The environment variable that names the file.
const FILE_ENV: &str = "ROWLOCK_API_CONFIG";
const FILE_FLAG: &str = "--config";

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("read the configuration file {path}")]
    Read { path: PathBuf, source: std::io::Error },
    /// The parser's own text is not kept, because it quotes the line, which may contain a password.
    #[error("{path} is not TOML: line {line}: {reason}")]
    Format { path: PathBuf, line: usize, reason: String },
    #[error("{path}: there is no setting {name:?}; `rowlock-api --help` lists them")]
    Unknown { path: PathBuf, name: String },
    #[error("{path}: {name} must be {expected}")]
    Kind { path: PathBuf, name: String, expected: &'static str },
}

/// Returns the command line arguments, followed by flags for the settings in the configuration file, if there is one.
pub(super) fn append_file_settings(
    arguments: Vec<OsString>,
    env: impl Fn(&str) -> Option<OsString>,
) -> Result<Vec<OsString>, Error> {
    let named = flag_value(&arguments, FILE_FLAG).or_else(|| env(FILE_ENV));
    let Some(path) = named.map(PathBuf::from) else { return Ok(arguments) };
    let text = std::fs::read_to_string(&path)
        .map_err(|source| Error::Read { path: path.clone(), source })?;
    let added = flags_from_toml(&text, &path, &arguments, env)?;
    Ok(arguments.into_iter().chain(added).collect())
}

pub fn flags_from_toml(
    text: &str,
    path: &Path,
    arguments: &[OsString],
    env: impl Fn(&str) -> Option<OsString>,
) -> Result<Vec<OsString>, Error> {
    let table: toml::Table = text.parse().map_err(|error: toml::de::Error| {
        let before = text.bytes().take(error.span().map_or(0, |span| span.start));
        let line = before.filter(|byte| *byte == b'\n').count() + 1;
        Error::Format { path: path.to_owned(), line, reason: error.message().to_owned() }
    })?;
    let command = Config::command();
    let mut added = Vec::new();
    for (name, value) in &table {
        let argument = argument_for_setting(&command, name)
            .ok_or_else(|| Error::Unknown { path: path.to_owned(), name: name.clone() })?;
        let flags = setting_to_flags(argument, name, value).map_err(|expected| Error::Kind {
            path: path.to_owned(),
            name: name.clone(),
            expected,
        })?;
        let flag = format!("--{name}");
        let set = argument.get_env().and_then(|it| env(&it.to_string_lossy()));
        if set.is_none() && flag_value(arguments, &flag).is_none() {
            added.extend(flags.into_iter().map(OsString::from));
        }
    }
    Ok(added)
}

/// Returns the command line argument that corresponds to a setting in the file. `config` is excluded, so that the file
/// can't name another file.
fn argument_for_setting<'a>(command: &'a Command, name: &str) -> Option<&'a Arg> {
    let long = |arg: &&Arg| arg.get_long() == Some(name);
    command.get_arguments().find(long).filter(|arg| arg.get_long() != Some("config"))
}

/// Returns the equivalent command line flags, or an error that says which type the value must have.
fn setting_to_flags(
    argument: &Arg,
    name: &str,
    value: &toml::Value,
) -> Result<Vec<String>, &'static str> {
    let flag = |value: &toml::Value| match value {
        toml::Value::String(text) => Some(format!("--{name}={text}")),
        toml::Value::Integer(number) => Some(format!("--{name}={number}")),
        _ => None,
    };
    // A switch is a flag whose value is optional, such as `--rate-limit` or `--rate-limit=false`.
    let is_switch = argument.get_num_args().is_some_and(|count| count.min_values() == 0);
    match (argument.get_action(), value) {
        (ArgAction::Set, toml::Value::Boolean(value)) if is_switch => {
            Ok(vec![format!("--{name}={value}")])
        }
        (ArgAction::Set, _) if is_switch => Err("true or false"),
        (ArgAction::SetTrue, toml::Value::Boolean(true)) => Ok(vec![format!("--{name}")]),
        (ArgAction::SetTrue, toml::Value::Boolean(false)) => Ok(Vec::new()),
        (ArgAction::SetTrue, _) => Err("true or false"),
        (ArgAction::Append, toml::Value::Array(values)) => {
            values.iter().map(|value| flag(value).ok_or("a list of strings")).collect()
        }
        (ArgAction::Append, value) => Ok(vec![flag(value).ok_or("a string or a list of strings")?]),
        (_, value) => Ok(vec![flag(value).ok_or("a string")?]),
    }
}

/// Returns the value of a flag on the command line; empty if nothing follows it.
fn flag_value(arguments: &[OsString], flag: &str) -> Option<OsString> {
    let mut arguments = arguments.iter().skip(1);
    while let Some(argument) = arguments.next() {
        let text = argument.to_string_lossy();
        if text == "--" {
            return None;
        }
        if text == flag {
            return Some(arguments.next().cloned().unwrap_or_default());
        }
        if let Some(value) = text.strip_prefix(flag).and_then(|rest| rest.strip_prefix('=')) {
            return Some(OsStr::new(value).to_owned());
        }
    }
    None
}

//! Checks the directories and buckets that a cluster file names.

use std::path::Path;

use anyhow::{Context as _, ensure};
use rowlock_location::Location;

use crate::file::Variables;
use crate::variables;

pub(crate) fn check_dir(dir: &str) -> anyhow::Result<()> {
    let is_plain = dir.chars().all(|it| it.is_ascii_alphanumeric() || "/-_.".contains(it));
    let is_direct = dir.split('/').all(|part| part != ".." && part != ".");
    ensure!(
        dir.starts_with('/') && Path::new(dir).parent().is_some() && is_plain && is_direct,
        "{dir:?} is not a valid directory: use an absolute path below /, of letters, digits, '-', '_' and '.'"
    );
    Ok(())
}

pub(crate) fn is_bucket(place: &str) -> bool {
    rowlock_location::url(Path::new(place)).is_some()
}

/// Opens a bucket with these variables alone, as the machines will. Sends no request.
pub(crate) fn open_bucket(url: &str, env: &Variables) -> anyhow::Result<Location> {
    Location::bucket_from(url, |name| env.get(name).filter(|it| !it.is_empty()).cloned())
}

/// Checks a directory or bucket, and the variables of the file's `table` that open it.
pub(super) fn check(place: &str, env: &Variables, table: &str) -> anyhow::Result<()> {
    variables::check(env, table)?;
    if !is_bucket(place) {
        return check_dir(place);
    }

    ensure!(!place.contains(char::is_control), "{place:?} has a control character");
    open_bucket(place, env).map(drop).with_context(|| format!("with the variables in {table}"))
}

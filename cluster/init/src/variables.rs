//! The environment variables of `[backup.env]` and `[api.env]`, and the files that hold them on a machine.

use std::collections::BTreeMap;

use anyhow::ensure;
use rowlock_location::DEFAULT_REGION;

use super::file::Variables;

pub(super) const ACCESS_KEY: &str = "AWS_ACCESS_KEY_ID";
/// Each of these gives access to a store, or is a part of that access.
const CREDENTIALS: [&str; 5] = [
    ACCESS_KEY,
    "AWS_SECRET_ACCESS_KEY",
    "AWS_SESSION_TOKEN",
    "AWS_ROLE_ARN",
    "AWS_WEB_IDENTITY_TOKEN_FILE",
];
/// A misspelt variable would be ignored, and Rowlock's others would override the file's settings.
const ALLOWED: &str = "AWS_ENDPOINT_URL AWS_REGION AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY AWS_SESSION_TOKEN \
    AWS_ENDPOINT_URL_S3 AWS_DEFAULT_REGION AWS_DISABLE_BULK_DELETE AWS_EC2_METADATA_DISABLED AWS_ROLE_ARN \
    AWS_WEB_IDENTITY_TOKEN_FILE ROWLOCK_STORE_RETRY_SECONDS ROWLOCK_LOG";
const AMAZON: &str = "amazonaws.com";

/// `table` names the variables in errors.
pub(super) fn check(env: &Variables, table: &str) -> anyhow::Result<()> {
    for (name, value) in env {
        let is_name = name.starts_with(|it: char| it.is_ascii_alphabetic())
            && name.chars().all(|it| it.is_ascii_alphanumeric() || it == '_');
        ensure!(is_name, "{name:?} in {table} is not the name of a variable");

        let is_own = ["AWS_", "ROWLOCK_"].iter().any(|it| name.to_uppercase().starts_with(it));
        ensure!(
            !is_own || ALLOWED.split(' ').any(|it| it == name),
            "{name} can't be set in {table}: choose among {ALLOWED}"
        );

        ensure!(!value.contains(char::is_control), "{name} in {table} has a control character");
        ensure!(value.trim() == value, "{name} in {table} begins or ends with a space");
        ensure!(!value.contains('…'), "{name} in {table} is still the example's: fill it in");
    }
    Ok(())
}

pub(super) fn has_credentials(env: &Variables) -> bool {
    CREDENTIALS.iter().any(|name| env.get(*name).is_some_and(|value| !value.is_empty()))
}

/// Returns true if both name the same access key or the same role.
pub(super) fn share_credentials(one: &Variables, other: &Variables) -> bool {
    [ACCESS_KEY, "AWS_ROLE_ARN"].into_iter().any(|name| {
        one.get(name).is_some_and(|value| !value.is_empty() && other.get(name) == Some(value))
    })
}

/// Formats variables so that systemd and a shell both read exactly their values.
pub(super) fn to_text<K: AsRef<str>, V: AsRef<str>>(
    all: impl IntoIterator<Item = (K, V)>,
) -> String {
    let line = |(name, value): (K, V)| {
        let escape = |text: String, it: char| text.replace(it, &format!("\\{it}"));
        let value = ['\\', '"', '$', '`'].into_iter().fold(value.as_ref().to_owned(), escape);
        format!("{}=\"{value}\"\n", name.as_ref())
    };
    all.into_iter().map(line).collect()
}

/// Reads a machine's file of variables.
pub fn from_text(text: &str) -> BTreeMap<String, String> {
    let variable = |line: &str| {
        let (name, escaped) = line.strip_suffix('"')?.split_once("=\"")?;

        let mut value = String::new();
        let mut characters = escaped.chars();
        while let Some(character) = characters.next() {
            value.push(if character == '\\' { characters.next()? } else { character });
        }
        Some((name.to_owned(), value))
    };
    text.lines().filter_map(variable).collect()
}

/// Returns the object store in which these variables look for a bucket, without any credentials in its URL.
pub(super) fn store(env: &Variables) -> String {
    let first_of = |names: [&str; 2]| {
        names.into_iter().filter_map(|name| env.get(name)).find(|value| !value.is_empty())
    };

    // Amazon refuses a request that is signed for another region than the bucket's.
    let region = first_of(["AWS_REGION", "AWS_DEFAULT_REGION"]);
    let amazon = format!("{AMAZON}/{}", region.map_or(DEFAULT_REGION, String::as_str));
    let Some(url) = first_of(["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"]) else { return amazon };

    let without_scheme = url.split_once("://").map_or(url.as_str(), |(_, rest)| rest);
    let without_user = without_scheme.rsplit_once('@').map_or(without_scheme, |(_, rest)| rest);
    let store = without_user.trim_end_matches('/').to_ascii_lowercase();

    // A bucket's name means the same at all endpoints of one region.
    if store.ends_with(&format!(".{AMAZON}")) { amazon } else { store }
}

/// Returns the variables that open a bucket from this computer. Machines that have a role need no access key in the
/// file, and the operator's own key then takes its place.
pub(super) fn for_this_computer(given: &Variables) -> Variables {
    let own = std::env::vars_os().filter(|_| !given.contains_key(ACCESS_KEY));
    let own = own.filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok()));
    own.chain(given.clone()).collect()
}

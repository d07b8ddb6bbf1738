//! The public keys, in the format of `age`, for which backups are encrypted.

use std::path::Path;
use std::sync::Arc;

use anyhow::{Context as _, bail, ensure};

/// Characters at either end of a public key by which people recognise it.
const SHOWN_CHARS: usize = 16;

pub type Recipient = Arc<dyn age::Recipient + Send + Sync>;

/// Reads the values of `flag`, which are keys or files of keys. Returns each key with its short form.
pub fn read(flag: &str, values: &[String]) -> anyhow::Result<Vec<(String, Recipient)>> {
    let mut recipients = Vec::new();
    for given in values {
        let is_key = given.starts_with("age1") || is_secret(given);
        let text = match is_key && !Path::new(given).is_file() {
            true => given.clone(),
            false => std::fs::read_to_string(given)
                .with_context(|| format!("read the public keys in {given:?}"))?,
        };
        let before = recipients.len();
        let lines = text.lines().map(str::trim);
        for key in lines.filter(|line| !line.is_empty() && !line.starts_with('#')) {
            ensure!(
                !is_secret(key),
                "{flag} takes a public key (the .pub file), not the secret one"
            );
            recipients.push((shortened(key), parse(key)?));
        }
        ensure!(recipients.len() > before, "{given} has no public key");
    }
    Ok(recipients)
}

pub fn is_secret(key: &str) -> bool {
    key.starts_with("AGE-SECRET-KEY-")
}

fn parse(key: &str) -> anyhow::Result<Recipient> {
    #[expect(deprecated, reason = "operators have such keys already; `backup keygen` makes none")]
    if let Ok(recipient) = key.parse::<age::x25519::Recipient>() {
        return Ok(Arc::new(recipient));
    }
    match key.parse::<age::pq::Recipient>() {
        Ok(recipient) => Ok(Arc::new(recipient)),
        Err(_) => bail!(
            "a recipient is not an age public key (age1…); `rowctl backup keygen` or `age-keygen` makes one"
        ),
    }
}

pub fn shortened(key: &str) -> String {
    let ends = key.get(..SHOWN_CHARS).zip(key.get(key.len().saturating_sub(SHOWN_CHARS)..));
    ends.map_or_else(|| key.to_owned(), |(start, end)| format!("{start}…{end}"))
}

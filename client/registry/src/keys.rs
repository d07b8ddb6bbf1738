//! The keys of an API server. Each is an Ed25519 seed, and the first of its kind signs.

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};
use ed25519_dalek::{SigningKey, VerifyingKey};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Kind {
    Token,
    Ticket,
    Webhook,
}

impl Kind {
    pub const ALL: [Self; 3] = [Self::Token, Self::Ticket, Self::Webhook];

    /// Says what fails on a server that lacks a key of this kind.
    pub const fn loss(self) -> &'static str {
        match self {
            Self::Token => "guests' links and access tokens are refused",
            Self::Ticket => "sold tickets are refused at the door",
            Self::Webhook => "webhooks have wrong signatures",
        }
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Token => "token",
            Self::Ticket => "ticket",
            Self::Webhook => "webhook",
        })
    }
}

/// The public half of a key, in hexadecimal.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct PublicKey(String);

impl PublicKey {
    pub fn of(key: &SigningKey) -> Self {
        Self(hex::encode(key.verifying_key().as_bytes()))
    }

    /// Returns the `kid` of tickets, tokens and key sets.
    pub fn id(&self) -> String {
        hex::encode(&Sha256::digest(hex::decode(&self.0).unwrap_or_default())[..8])
    }

    pub fn verifying_key(&self) -> Option<VerifyingKey> {
        VerifyingKey::from_bytes(&hex::decode(&self.0).ok()?.try_into().ok()?).ok()
    }
}

pub type PublicKeys = BTreeMap<Kind, Vec<PublicKey>>;
pub type KeyFiles = BTreeMap<Kind, Vec<PathBuf>>;

/// All keys of a server. A kind without keys has no entry.
#[derive(Clone, Default)]
pub struct Secrets(BTreeMap<Kind, Vec<SigningKey>>);

impl fmt::Debug for Secrets {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.public().fmt(f)
    }
}

impl Secrets {
    /// Reads files with one or more keys each.
    pub fn read(files: &KeyFiles) -> anyhow::Result<Self> {
        let mut keys: BTreeMap<Kind, Vec<SigningKey>> = BTreeMap::new();
        for (kind, paths) in files {
            for path in paths {
                keys.entry(*kind).or_default().extend(read_file(path)?);
            }
        }
        Ok(Self(keys))
    }

    pub fn of(&self, kind: Kind) -> &[SigningKey] {
        self.0.get(&kind).map_or(&[], Vec::as_slice)
    }

    /// Puts another server's keys of one kind first, so that they sign.
    pub fn prepend(&mut self, kind: Kind, other: &Self) {
        if let Some(first) = other.0.get(&kind) {
            let rest = self.of(kind).iter().filter(|it| !first.contains(it));
            self.0.insert(kind, first.iter().chain(rest).cloned().collect());
        }
    }

    pub fn public(&self) -> PublicKeys {
        self.0
            .iter()
            .map(|(kind, keys)| (*kind, keys.iter().map(PublicKey::of).collect()))
            .collect()
    }

    /// Returns the name and the text of one file for each kind.
    pub fn files(&self) -> Vec<(String, String)> {
        self.texts().map(|(kind, text)| (format!("{kind}.key"), text)).collect()
    }

    fn texts(&self) -> impl Iterator<Item = (Kind, String)> {
        let line = |key: &SigningKey| hex::encode(key.to_bytes()) + "\n";
        self.0.iter().map(move |(kind, keys)| (*kind, keys.iter().map(line).collect()))
    }

    /// Returns the form that backups encrypt: a JSON object with the text of each kind's file.
    pub fn encode(&self) -> anyhow::Result<Vec<u8>> {
        Ok(serde_json::to_vec(&self.texts().collect::<BTreeMap<_, _>>())?)
    }

    pub fn decode(json: &[u8]) -> anyhow::Result<Self> {
        // The parser's error could quote a secret.
        let texts: Option<BTreeMap<Kind, String>> = serde_json::from_slice(json).ok();
        let keys = texts.and_then(|texts| {
            texts.iter().map(|(kind, text)| Some((*kind, parse(text)?))).collect()
        });
        keys.map(Self).context("the keys have an unknown format")
    }
}

fn read_file(path: &Path) -> anyhow::Result<Vec<SigningKey>> {
    let name = path.display();
    let text = std::fs::read_to_string(path).with_context(|| format!("read key file {name}"))?;
    let keys = parse(&text).unwrap_or_default();
    ensure!(!keys.is_empty(), "{name} is not an Ed25519 seed of 64 hexadecimal digits");
    Ok(keys)
}

fn parse(text: &str) -> Option<Vec<SigningKey>> {
    let key = |line: &str| Some(SigningKey::from_bytes(&hex::decode(line).ok()?.try_into().ok()?));
    text.split_whitespace().map(key).collect()
}

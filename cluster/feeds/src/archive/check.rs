//! Checks a whole archive.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use anyhow::Context as _;
use serde::Serialize;
use sha2::{Digest as _, Sha256};

use super::Archive;
use super::segment::{Segment, name, segments};
use super::writer::sums;

/// Contents and faults of a shard's archive.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Checked {
    pub shard: String,
    /// The first and the last revision.
    pub from: u64,
    pub to: u64,
    pub changes: u64,
    /// Revisions that are missing between them, from and to.
    pub gaps: Vec<(u64, u64)>,
    pub problems: Vec<String>,
}

impl Checked {
    pub fn is_clean(&self) -> bool {
        self.gaps.is_empty() && self.problems.is_empty()
    }
}

/// Checks every change of every shard: it must be readable, follow the one before it, and be in a file that has not
/// changed since it was full. `rowctl audit verify` checks whether the changes are the cluster's.
pub fn check(archive: &Archive) -> anyhow::Result<Vec<Checked>> {
    let mut shards = Vec::new();
    for entry in fs::read_dir(&archive.root).context("read the archive")? {
        let path = entry?.path();
        let shard = path.file_name().and_then(|name| name.to_str()?.strip_prefix("shard-"));
        if let Some(shard) = shard {
            let checked = Checked { shard: shard.to_owned(), ..Checked::default() };
            shards
                .push(check_shard(&path, checked).with_context(|| format!("read shard {shard}"))?);
        }
    }
    shards.sort_by(|one, other| one.shard.cmp(&other.shard));
    Ok(shards)
}

fn check_shard(dir: &Path, mut checked: Checked) -> anyhow::Result<Checked> {
    let sums: BTreeMap<_, _> = sums(dir)?.into_iter().collect();
    let files = segments(dir)?;
    let newest = files.last().map(|(first, _)| *first);
    for (first, path) in files {
        let name = name(first);
        if let Some(expected) = sums.get(&name)
            && hex::encode(Sha256::digest(fs::read(&path)?)) != *expected
        {
            checked.problems.push(format!("{name} was modified after it was completed"));
        }
        if checked.changes == 0 {
            checked.from = first;
        } else if first != checked.to + 1 {
            checked.gaps.push((checked.to + 1, first - 1));
        }
        let mut segment = Segment::open(first, &path)?;
        loop {
            match segment.advance() {
                Ok(Some(_)) => {}
                Ok(None) => break,
                // The change is still being written, or the next writer will cut it off.
                Err(damage) if damage.is_at_end() && Some(first) == newest => break,
                Err(damage) => {
                    checked.problems.push(format!("{name}: {damage}"));
                    break;
                }
            }
        }
        let (_, next) = segment.position();
        checked.changes += next - first;
        checked.to = next - 1;
    }
    Ok(checked)
}

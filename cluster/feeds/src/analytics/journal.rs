//! Journal of the steps of one shard: lines of JSON, in a file for each day.

use std::fs::{self, File, OpenOptions};
use std::io::{self, BufRead as _, BufReader, Write as _};
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use jiff::Timestamp;
use rowlock_client::types::ShardId;
use serde::{Deserialize, Serialize};

use super::Row;

/// Rows of one change. A line has all of them or nothing.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Step {
    pub revision: u64,
    pub time_ms: u64,
    pub rows: Vec<Row>,
}

#[derive(Debug)]
pub struct Journal {
    dir: PathBuf,
    shard: ShardId,
    /// Revision of the newest change in the journal.
    last: u64,
    /// The current day, and its file.
    file: Option<(String, File)>,
}

/// Returns the day in UTC.
pub(super) fn day(time_ms: u64) -> String {
    let at = i64::try_from(time_ms).ok().and_then(|ms| Timestamp::from_millisecond(ms).ok());
    at.unwrap_or(Timestamp::MAX).strftime("%Y-%m-%d").to_string()
}

pub fn path(dir: &Path, day: &str, shard: ShardId) -> PathBuf {
    dir.join("journal").join(day).join(format!("shard-{:04}.jsonl", shard.0))
}

impl Journal {
    /// Continues after the last complete line.
    pub fn open(dir: &Path, shard: ShardId) -> anyhow::Result<Self> {
        let mut journal = Self { dir: dir.to_owned(), shard, last: 0, file: None };
        // A day that had just begun may have no whole line: then the last one is in a day before.
        for day in journal.days()?.into_iter().rev() {
            let path = path(dir, &day, shard);
            let text = fs::read(&path).with_context(|| format!("read {}", path.display()))?;
            // Bytes, since a partial line may end within a character.
            let end = text.iter().rposition(|&byte| byte == b'\n').map_or(0, |last| last + 1);
            let whole = &text[..end];
            OpenOptions::new().write(true).open(&path)?.set_len(whole.len() as u64)?;
            if let Some(line) = whole.split_inclusive(|&byte| byte == b'\n').next_back() {
                let step: Step = serde_json::from_slice(line)
                    .with_context(|| format!("read the last line of {}", path.display()))?;
                journal.last = step.revision;
                break;
            }
        }
        Ok(journal)
    }

    pub const fn last(&self) -> u64 {
        self.last
    }

    /// The days that it has, oldest first.
    pub(super) fn days(&self) -> anyhow::Result<Vec<String>> {
        let root = self.dir.join("journal");
        if !root.is_dir() {
            return Ok(Vec::new());
        }
        let mut days = Vec::new();
        for entry in fs::read_dir(root)? {
            let day = entry?.file_name().to_string_lossy().into_owned();
            if path(&self.dir, &day, self.shard).is_file() {
                days.push(day);
            }
        }
        days.sort_unstable();
        Ok(days)
    }

    /// Adds steps, and syncs them. Returns the days that got any.
    pub fn append(&mut self, steps: &[Step]) -> anyhow::Result<Vec<String>> {
        let mut days = Vec::new();
        for of_day in steps.chunk_by(|one, next| day(one.time_ms) == day(next.time_ms)) {
            let Some(last) = of_day.last() else { continue };
            let day = day(last.time_ms);
            let path = path(&self.dir, &day, self.shard);
            let mut lines = Vec::new();
            for step in of_day {
                serde_json::to_writer(&mut lines, step)?;
                lines.push(b'\n');
            }
            if let Err(error) = self.put(&day, &path, &lines) {
                // The file may end in a partial line, which is cut off when it is opened again.
                *self = Self::open(&self.dir, self.shard)?;
                return Err(error).with_context(|| format!("write to {}", path.display()));
            }
            self.last = last.revision;
            days.push(day);
        }
        Ok(days)
    }

    fn put(&mut self, day: &str, path: &Path, lines: &[u8]) -> io::Result<()> {
        if self.file.as_ref().is_none_or(|(open, _)| open != day) {
            fs::create_dir_all(path.parent().unwrap_or(&self.dir))?;
            let file = OpenOptions::new().append(true).create(true).open(path)?;
            self.file = Some((day.to_owned(), file));
        }
        let Some((_, file)) = &mut self.file else { return Ok(()) };
        file.write_all(lines)?;
        file.sync_data()
    }
}

/// The rows of a day of a shard, in the order of the feed.
pub fn rows(
    dir: &Path,
    day: &str,
    shard: ShardId,
) -> anyhow::Result<impl Iterator<Item = anyhow::Result<Row>> + use<>> {
    let path = path(dir, day, shard);
    let file = File::open(&path).with_context(|| format!("open {}", path.display()))?;
    let mut lines = BufReader::new(file);
    let mut rest = Vec::new().into_iter();
    Ok(std::iter::from_fn(move || {
        loop {
            if let Some(row) = rest.next() {
                return Some(Ok(row));
            }
            let mut line = String::new();
            match lines.read_line(&mut line) {
                // A line that is still being written is left for the next time.
                Ok(_) if !line.ends_with('\n') => return None,
                Ok(_) => {}
                Err(error) => return Some(Err(error.into())),
            }
            match serde_json::from_str::<Step>(&line) {
                Ok(step) => rest = step.rows.into_iter(),
                Err(error) => {
                    return Some(Err(error).with_context(|| format!("read {}", path.display())));
                }
            }
        }
    }))
}

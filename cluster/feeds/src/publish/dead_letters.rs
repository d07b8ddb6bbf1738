//! Dead-letter file: events that a broker refuses permanently wait here until an operator republishes them.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Read as _, Write as _};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail};
use serde::{Deserialize, Serialize};

use super::Event;

/// An event, and why it was refused.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct DeadLetter {
    pub reason: String,
    pub event: Event,
}

/// The file of dead letters, with a line of JSON for each.
#[derive(Clone, Debug)]
pub struct DeadLetters {
    path: PathBuf,
}

impl DeadLetters {
    pub const fn new(path: PathBuf) -> Self {
        Self { path }
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Locks the file for reading or writing.
    fn lock(&self) -> io::Result<File> {
        let mut name = self.path.clone().into_os_string();
        name.push(".lock");
        let lock = File::create(name)?;
        lock.lock()?;
        Ok(lock)
    }

    /// Adds dead letters. They are on disk when this returns.
    pub fn add(&self, letters: &[DeadLetter]) -> anyhow::Result<()> {
        if letters.is_empty() {
            return Ok(());
        }
        let write = || {
            let _lock = self.lock()?;
            let mut file =
                OpenOptions::new().read(true).append(true).create(true).open(&self.path)?;
            let mut text = String::new();
            file.read_to_string(&mut text)?;
            file.set_len(whole_lines(&text).len() as u64)?;
            file.write_all(lines(letters)?.as_bytes())?;
            file.sync_all()
        };
        write().with_context(|| format!("write to {}", self.path.display()))
    }

    /// Returns the letters in the file; none if there is no file.
    pub fn read(&self) -> anyhow::Result<Vec<DeadLetter>> {
        let text = match fs::read_to_string(&self.path) {
            Ok(text) => text,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
            Err(error) => {
                return Err(error).with_context(|| format!("read {}", self.path.display()));
            }
        };
        let read = |(number, line): (usize, &str)| {
            let place = || format!("line {} of {}", number + 1, self.path.display());
            let letter: DeadLetter = serde_json::from_str(line).with_context(place)?;
            if !letter.event.is_sound() {
                bail!("{} is not a Rowlock event", place());
            }
            Ok(letter)
        };
        whole_lines(&text).lines().enumerate().map(read).collect()
    }

    /// Removes the first `count` letters, which were processed, and appends those in `left`, which remain.
    pub fn settle(&self, count: usize, left: &[DeadLetter]) -> anyhow::Result<()> {
        let write = || {
            let _lock = self.lock()?;
            let text = fs::read_to_string(&self.path)?;
            let newer: String = whole_lines(&text).split_inclusive('\n').skip(count).collect();
            let next = self.path.with_extension("next");
            let mut file = File::create(&next)?;
            file.write_all((newer + &lines(left)?).as_bytes())?;
            file.sync_all()?;
            fs::rename(&next, &self.path)
        };
        write().with_context(|| format!("write to {}", self.path.display()))
    }
}

/// The text without a line that a power cut left unfinished: its event was not acknowledged, and comes again.
fn whole_lines(text: &str) -> &str {
    &text[..text.rfind('\n').map_or(0, |last| last + 1)]
}

fn lines(letters: &[DeadLetter]) -> io::Result<String> {
    let line = |letter| serde_json::to_string(letter).map(|line| line + "\n");
    Ok(letters.iter().map(line).collect::<Result<String, _>>()?)
}

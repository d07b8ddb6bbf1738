//! Runs a target under libFuzzer, which chooses the inputs by the code that they reach.
//!
//! Invariant: each input is in a file before it is tried. Without a sanitizer, libFuzzer can't save one that overflows
//! the stack.

use std::fs::{self, File};
use std::os::unix::fs::FileExt as _;
use std::path::PathBuf;

use anyhow::Context as _;

use super::targets::Target;

/// A target, and the folder with its file `last-input` and its folder `seeds`.
#[derive(Debug)]
pub struct Session {
    target: Target,
    folder: PathBuf,
    last_input: File,
}

impl Session {
    /// Reads `ROWLOCK_FUZZ_TARGET` and `ROWLOCK_FUZZ_FOLDER`.
    pub fn from_env() -> anyhow::Result<Self> {
        let variable = |name: &str| std::env::var(name).with_context(|| format!("read {name}"));
        let name = variable("ROWLOCK_FUZZ_TARGET")?;
        let target = super::find(&name).with_context(|| format!("unknown target {name}"))?;

        let folder = PathBuf::from(variable("ROWLOCK_FUZZ_FOLDER")?);
        fs::create_dir_all(folder.join("seeds")).context("create the folder for seeds")?;
        let last_input = File::create(folder.join("last-input")).context("create last-input")?;
        Ok(Self { target, folder, last_input })
    }

    /// Writes the target's valid inputs into `seeds`, where libFuzzer begins.
    pub fn write_seeds(&self) -> anyhow::Result<()> {
        for (number, seed) in (self.target.seeds)().iter().enumerate() {
            if self.check(seed)? {
                let file = self.folder.join("seeds").join(number.to_string());
                fs::write(file, seed).context("write a seed")?;
            }
        }
        Ok(())
    }

    /// Returns true if the input was valid, and an error if the decoder is wrong.
    pub fn check(&self, input: &[u8]) -> anyhow::Result<bool> {
        self.last_input.write_all_at(input, 0).context("write last-input")?;
        self.last_input.set_len(input.len() as u64).context("truncate last-input")?;
        (self.target.check)(input).map_err(anyhow::Error::msg)
    }
}

//! Reports progress, and asks for confirmation. The command line decides where that is shown.

use anyhow::{Context as _, ensure};
use indicatif::ProgressBar;

/// What a progress bar counts.
#[derive(Clone, Copy, Debug)]
pub enum Unit {
    Items,
    Bytes,
    /// Bytes whose total is unknown.
    StreamedBytes,
    /// Only the time that has passed.
    Time,
}

/// Receives the progress of a long operation. Results are returned, not reported.
#[derive(Clone, Copy, Debug)]
pub struct Reporter {
    pub on_note: fn(&str),
    pub new_bar: fn(Unit) -> ProgressBar,
    /// Asks a question that is answered with yes or no. Returns `None` if there is no terminal.
    pub ask: fn(&str) -> std::io::Result<Option<bool>>,
}

impl Reporter {
    /// Shows nothing, and has no terminal.
    pub const SILENT: Self =
        Self { on_note: |_| (), new_bar: |_| ProgressBar::hidden(), ask: |_| Ok(None) };

    /// Warns of a step's consequence, and fails if a person at a terminal declines it. A script goes on, since it may
    /// be older than the question. With `yes`, does nothing.
    pub fn confirm(self, warning: &str, question: &str, yes: bool) -> anyhow::Result<()> {
        if !yes {
            self.note(&format!("warning: {warning}"));
            let answer = (self.ask)(question).context("read the answer")?;
            ensure!(answer != Some(false), "cancelled; --yes skips the question");
        }
        Ok(())
    }

    /// Reports a step or a warning to a person who is waiting.
    pub fn note(self, note: &str) {
        (self.on_note)(note);
    }

    /// Returns a progress bar. The caller sets its length.
    pub fn progress(self, what: &'static str) -> ProgressBar {
        (self.new_bar)(Unit::Items).with_message(what)
    }

    /// Shows that a step of unknown length is running, until the result is dropped.
    pub fn spinner(self, what: &'static str) -> ProgressBar {
        (self.new_bar)(Unit::Time).with_message(what)
    }

    pub fn progress_of_bytes(self) -> ProgressBar {
        (self.new_bar)(Unit::Bytes)
    }

    pub fn count_of_bytes(self) -> ProgressBar {
        (self.new_bar)(Unit::StreamedBytes)
    }
}

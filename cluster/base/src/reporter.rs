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
    /// Returns true if a person can be asked.
    pub has_terminal: fn() -> bool,
    /// Asks a question that is answered with yes or no. Needs a terminal.
    pub ask: fn(&str) -> std::io::Result<bool>,
}

impl Reporter {
    /// Shows nothing, and has no terminal.
    pub const SILENT: Self = Self {
        on_note: |_| (),
        new_bar: |_| ProgressBar::hidden(),
        has_terminal: || false,
        ask: |_| Ok(false),
    };

    /// Guards a destructive step: warns of its consequence, and fails unless a person at a terminal accepts it. With
    /// `yes`, does nothing.
    pub fn confirm(self, warning: &str, question: &str, yes: bool) -> anyhow::Result<()> {
        if yes {
            return Ok(());
        }
        self.note(&format!("warning: {warning}"));
        self.agree(question)
    }

    /// Like [`Self::confirm`], for a step that destroys nothing: without a terminal, it only warns.
    pub fn caution(self, warning: &str, question: &str, yes: bool) -> anyhow::Result<()> {
        if yes || (self.has_terminal)() {
            return self.confirm(warning, question, yes);
        }
        self.note(&format!("warning: {warning}"));
        Ok(())
    }

    /// Fails unless a person at a terminal answers yes.
    pub fn agree(self, question: &str) -> anyhow::Result<()> {
        self.require_terminal()?;
        let has_agreed = (self.ask)(question).context("read the answer")?;
        ensure!(has_agreed, "cancelled; --yes skips the question");
        Ok(())
    }

    /// Lets a command fail at its start if it could not ask a question later.
    pub fn require_terminal(self) -> anyhow::Result<()> {
        ensure!((self.has_terminal)(), "there is no terminal to ask: add --yes");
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

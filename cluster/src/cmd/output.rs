//! The only place that prints: tables for people, JSON lines for programs.
//!
//! Invariant: a reader that closes its pipe early, as `head` does, is not an error. The command runs to its end,
//! because it may have more to do than to print.

use std::io::{ErrorKind, IsTerminal as _, Write as _};
use std::os::fd::AsRawFd as _;

use anyhow::Context as _;
use indicatif::{ProgressBar, ProgressStyle};
use mio::unix::SourceFd;
use mio::{Events, Interest, Poll, Token};
use rowlock_cluster_base::error::causes;
use rowlock_cluster_base::process::is_in_foreground;
use rowlock_cluster_base::reporter::{Reporter, Unit};
use serde::Serialize;

/// Shows progress on standard error. Bars appear only on a terminal.
pub const REPORTER: Reporter =
    Reporter { on_note: |note| Output::Table.note(note), new_bar: bar, has_terminal, ask };

/// Format of results.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum)]
pub enum Output {
    #[default]
    Table,
    Json,
}

impl Output {
    /// One result: a JSON line, or the text that `table` makes of it.
    pub fn show<T: Serialize>(
        self,
        value: &T,
        table: impl FnOnce(&T) -> String,
    ) -> anyhow::Result<()> {
        match self {
            Self::Table => self.line(&table(value)),
            Self::Json => self.line(&serde_json::to_string(value).context("write as JSON")?),
        }
    }

    /// A line that is the result itself, such as a token.
    pub fn line(self, line: &str) -> anyhow::Result<()> {
        self.line_if_read(line).map(drop)
    }

    /// Prints a line, and returns false if the reader has closed its pipe. A command that only prints can end then.
    pub fn line_if_read(self, line: &str) -> anyhow::Result<bool> {
        match writeln!(std::io::stdout(), "{line}") {
            Err(error) if error.kind() == ErrorKind::BrokenPipe => Ok(false),
            written => written.map(|()| true).context("write the result"),
        }
    }

    /// Prints a message for a person who is waiting.
    pub fn note(self, note: &str) {
        rowlock_process::stderr::write_line(note);
    }

    pub fn error(self, error: &anyhow::Error) {
        self.note(&format!("rowctl: {}", causes(error)));
    }
}

/// A job in the background is not asked, since reading the terminal would stop it.
fn has_terminal() -> bool {
    std::io::stdin().is_terminal()
        && std::io::stdout().is_terminal()
        && std::io::stderr().is_terminal()
        && is_in_foreground()
}

fn ask(question: &str) -> std::io::Result<bool> {
    let (stdin, mut stderr) = (std::io::stdin(), std::io::stderr());
    write!(stderr, "{question} [y/N] ")?;
    // A command may be catching Ctrl-C. A read would then be restarted, while a poll is interrupted.
    let mut poll = Poll::new()?;
    poll.registry().register(&mut SourceFd(&stdin.as_raw_fd()), Token(0), Interest::READABLE)?;
    match poll.poll(&mut Events::with_capacity(1), None) {
        Err(error) if error.kind() == ErrorKind::Interrupted => return Ok(false),
        polled => polled?,
    }
    let mut answer = String::new();
    stdin.read_line(&mut answer)?;
    Ok(matches!(answer.trim().to_lowercase().as_str(), "y" | "yes"))
}

fn bar(unit: Unit) -> ProgressBar {
    if !std::io::stderr().is_terminal() {
        return ProgressBar::hidden();
    }
    let template = match unit {
        Unit::Items => "{msg} {wide_bar} {pos}/{len} {eta}",
        Unit::Bytes => "{spinner} {msg} {wide_bar} {bytes}/{total_bytes} {bytes_per_sec} {eta}",
        Unit::Time => "{spinner} {msg} {elapsed}",
        Unit::StreamedBytes => "{spinner} {msg} {bytes} {bytes_per_sec}",
    };
    let style = ProgressStyle::with_template(template);
    let style = style.unwrap_or_else(|_| ProgressStyle::default_bar());
    let bar = ProgressBar::no_length().with_style(style);
    if !matches!(unit, Unit::Items) {
        // These wait for other programs at times, and must not look frozen then.
        bar.enable_steady_tick(std::time::Duration::from_millis(200));
    }
    bar
}

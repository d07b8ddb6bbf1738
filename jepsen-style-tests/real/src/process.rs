//! A node or an API server as a process: it can be started, signalled and killed any number of times.
//!
//! Invariants:
//! - A process that ends without having been killed is a finding.
//! - Dropping this kills what it started, and nothing else.

use std::ffi::OsString;
use std::fs::{self, OpenOptions};
use std::io;
use std::path::{Path, PathBuf};
use std::process::{ExitStatus, Stdio};
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tokio::process::{Child, Command};

/// Log lines that are shown of a process that ended by itself.
const TAIL_LINES: usize = 15;

#[derive(Debug)]
pub struct Process {
    name: String,
    log: PathBuf,
    /// The program of its next start.
    pub program: PathBuf,
    flags: Vec<String>,
    pub env: Vec<(String, OsString)>,
    child: Option<Child>,
}

impl Process {
    /// Describes a process that logs to `NAME.log` in `dir`.
    pub fn new(dir: &Path, name: String, program: &Path, flags: Vec<String>) -> Self {
        let log = dir.join(format!("{name}.log"));
        Self { name, log, program: program.to_owned(), flags, env: Vec::new(), child: None }
    }

    /// Starts the process, unless it runs.
    pub fn start(&mut self) -> io::Result<()> {
        if self.child.is_some() {
            return Ok(());
        }
        let log = OpenOptions::new().create(true).append(true).open(&self.log)?;
        let child = Command::new(&self.program)
            .args(&self.flags)
            .envs(self.env.iter().cloned())
            // Log settings of this program are not meant for its children: their logs grow with every fault.
            .env_remove("ROWLOCK_LOG")
            .env_remove("RUST_LOG")
            .stdin(Stdio::null())
            .stdout(log.try_clone()?)
            .stderr(log)
            .kill_on_drop(true)
            .spawn()?;
        self.child = Some(child);
        Ok(())
    }

    /// Gives a flag of the form `--NAME=VALUE` another value from the next start on.
    pub fn set_flag(&mut self, flag: &str) {
        self.flags.retain(|old| old.split('=').next() != flag.split('=').next());
        self.flags.push(flag.to_owned());
    }

    pub fn pid(&self) -> Option<u32> {
        self.child.as_ref()?.id()
    }

    /// Sends a signal, if the process runs.
    pub fn signal(&self, signal: Signal) -> nix::Result<()> {
        let pid = self.pid().and_then(|pid| i32::try_from(pid).ok());
        pid.map_or(Ok(()), |pid| kill(Pid::from_raw(pid), signal))
    }

    /// SIGKILL, and waits until the process is gone.
    pub async fn kill(&mut self) -> io::Result<()> {
        let Some(mut child) = self.child.take() else { return Ok(()) };
        child.kill().await
    }

    /// Waits until the process has ended by itself, for `limit` at most. One that has ended counts as killed.
    pub async fn ends(&mut self, limit: Duration) -> io::Result<Option<ExitStatus>> {
        let Some(child) = &mut self.child else { return Ok(None) };
        let Ok(status) = tokio::time::timeout(limit, child.wait()).await else { return Ok(None) };
        self.child = None;
        status.map(Some)
    }

    /// Returns a finding, once, if the process ended although nobody killed it.
    pub fn crashed(&mut self) -> Option<String> {
        let status = self.child.as_mut()?.try_wait().ok()??;
        self.child = None;
        Some(format!("{} exited unexpectedly ({status}): {}", self.name, self.last_log_lines()))
    }

    /// Returns the log of all its starts.
    pub fn log(&self) -> String {
        fs::read_to_string(&self.log).unwrap_or_default()
    }

    /// Returns the lines of its log in which Rust's runtime reports a panic.
    pub fn panics(&self) -> Vec<String> {
        let text = self.log();
        let lines = text.lines().filter(|line| line.contains("panicked at"));
        lines.map(|line| format!("{}: {line}", self.name)).collect()
    }

    pub fn last_log_lines(&self) -> String {
        let text = self.log();
        let lines: Vec<&str> = text.lines().collect();
        lines[lines.len().saturating_sub(TAIL_LINES)..].join(" | ")
    }
}

//! One run of the writing process, seen from outside.

use std::fs::OpenOptions;
use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::time::{Duration, Instant};

use anyhow::Context as _;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use rowlock_jepsen_base::history;

use super::durability::{DurabilityChecker, ReplicaReport};
use super::{Bench, Mode};

/// An opening that takes longer counts as endless: a normal one takes a few hundredths of a second if the machine is
/// not busy.
pub(super) const OPEN_MAX: Duration = Duration::from_secs(60);

/// Outcome of an opening.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Outcome {
    Whole,
    Refused(String),
    Lost(String),
    Hung,
}

impl Outcome {
    /// Returns the finding to report, if there is one.
    pub(super) fn finding(&self) -> Option<&str> {
        match self {
            Self::Whole => None,
            Self::Refused(what) | Self::Lost(what) => Some(what),
            Self::Hung => Some("opening the store timed out"),
        }
    }
}

/// Start options of a process.
pub(super) struct Start<'a> {
    pub(super) dir: &'a Path,
    pub(super) mode: Mode,
    pub(super) run: u64,
    pub(super) drop_rest: bool,
    pub(super) look: bool,
}

/// Killed when it is dropped.
pub(super) struct Run {
    child: Child,
    said: Receiver<ReplicaReport>,
}

impl Drop for Run {
    fn drop(&mut self) {
        self.child.kill().ok();
        self.child.wait().ok();
    }
}

impl Run {
    pub(super) fn start(
        bench: &Bench<'_>,
        checker: &DurabilityChecker,
        how: &Start<'_>,
    ) -> anyhow::Result<Self> {
        let kept: Vec<String> = checker.kept().iter().map(ToString::to_string).collect();
        let mut command = Command::new(&bench.binary);
        command.arg("replica").arg("--dir").arg(how.dir);
        command.args(["--mode", how.mode.as_str(), "--run", &how.run.to_string()]);
        command.args(["--kept", &kept.join(",")]);
        command.args(how.drop_rest.then_some("--drop-rest"));
        command.args(how.look.then_some("--look"));
        // Errors are expected, so logs are off. A panic is not, and still reaches this file.
        let errors = OpenOptions::new().create(true).append(true).open(bench.dir.join("errors"))?;
        command
            .env("ROWLOCK_LOG", "off")
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(errors);
        let mut child = command.spawn().context("start a replica")?;
        let output = child.stdout.take().context("can't read the replica's output")?;
        let (tell, said) = channel();
        let timeline = bench.timeline.clone();
        std::thread::spawn(move || {
            let mut start_ns = timeline.now_ns();
            let mut output = BufReader::new(output);
            let mut line = String::new();
            // A line that was cut off by the end of its process is ignored.
            while output.read_line(&mut line).is_ok_and(|_| line.ends_with('\n')) {
                let said = serde_json::from_str(&line).unwrap_or_else(|error| {
                    ReplicaReport::Wrong { what: format!("{error}: {line}") }
                });
                // A replica reports only the ends of its steps, so each is drawn from the end of the one before.
                let has_failed =
                    matches!(said, ReplicaReport::Refused { .. } | ReplicaReport::Wrong { .. });
                let outcome =
                    if has_failed { history::Outcome::Refused } else { history::Outcome::Done };
                timeline.operation(start_ns, outcome);
                start_ns = timeline.now_ns();
                if tell.send(said).is_err() {
                    return;
                }
                line.clear();
            }
        });
        Ok(Self { child, said })
    }

    /// Listens until the store is open, or has failed to open.
    pub(super) fn opened(&self, checker: &mut DurabilityChecker) -> Outcome {
        let deadline = Instant::now() + OPEN_MAX;
        loop {
            let left = deadline.saturating_duration_since(Instant::now());
            match self.said.recv_timeout(left) {
                Ok(ReplicaReport::Ready) => return Outcome::Whole,
                Ok(ReplicaReport::Refused { why }) => return Outcome::Refused(why),
                Ok(said) => {
                    if let Some(what) = checker.record(&said) {
                        return Outcome::Lost(what);
                    }
                }
                Err(RecvTimeoutError::Timeout) => return Outcome::Hung,
                Err(RecvTimeoutError::Disconnected) => {
                    return Outcome::Refused(
                        "the replica exited while opening its store".to_owned(),
                    );
                }
            }
        }
    }

    /// Listens to this many lines of a replica at work. They are promises for later openings, so they can't be wrong
    /// yet.
    pub(super) fn listen(&self, checker: &mut DurabilityChecker, lines: u64) -> anyhow::Result<()> {
        for _ in 0..lines {
            let said = self.said.recv_timeout(OPEN_MAX).context("a replica stopped working")?;
            checker.record(&said);
        }
        Ok(())
    }

    /// Stops the process, so that it reports nothing more. Without power no process could, but some kernels report
    /// success for a sync while they shut a file system down.
    pub(super) fn freeze(&self) -> anyhow::Result<()> {
        let pid = i32::try_from(self.child.id()).context("get the replica's process id")?;
        kill(Pid::from_raw(pid), Signal::SIGSTOP).context("stop a replica")
    }

    /// Kills the process, and listens to the rest of its reports. Returns the result of its opening, but `None` if it
    /// failed or did not end: the disk may have been gone.
    pub(super) fn end(
        mut self,
        checker: &mut DurabilityChecker,
    ) -> anyhow::Result<Option<Outcome>> {
        self.child.kill().context("kill a replica")?;
        self.child.wait().context("wait for a replica")?;
        let mut opened = None;
        for said in &self.said {
            if let Some(what) = checker.record(&said) {
                return Ok(Some(Outcome::Lost(what)));
            }
            if said == ReplicaReport::Ready {
                opened = Some(Outcome::Whole);
            }
        }
        Ok(opened)
    }
}

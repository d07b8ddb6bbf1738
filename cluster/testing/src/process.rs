//! Runs programs, to their end or in the background.

use std::fmt;
use std::fs::{self, File};
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::Value;
use tempfile::TempDir;

use crate::wait::{Deadline, eventually};

const MISSING: &str = "if the program is missing, run `make build` or `make tools`";

/// Keeps `rowctl` away from the contexts of whoever runs the tests, unless the test has a file of its own.
fn without_contexts(command: &mut Command) {
    for variable in ["ROWLOCK_CONFIG", "ROWLOCK_CONTEXT"] {
        if command.get_envs().all(|(name, _)| name != variable) {
            command.env(variable, "");
        }
    }
}

/// Runs a program to its end.
#[track_caller]
pub fn run(command: &mut Command) -> Output {
    without_contexts(command);
    let output = command.output().unwrap_or_else(|error| panic!("{command:?}: {error}; {MISSING}"));
    let text = |bytes| String::from_utf8_lossy(bytes).into_owned();
    Output {
        command: format!("{command:?}"),
        code: output.status.code(),
        stdout: text(&output.stdout),
        stderr: text(&output.stderr),
    }
}

/// What a program printed, and its exit code if it has one. A failed assertion shows all of it.
#[derive(Debug)]
pub struct Output {
    command: String,
    pub code: Option<i32>,
    pub stdout: String,
    pub stderr: String,
}

impl Output {
    pub fn is_success(&self) -> bool {
        self.code == Some(0)
    }

    #[track_caller]
    pub fn exits(self, code: i32) -> Self {
        assert_eq!(self.code, Some(code), "{self}");
        self
    }

    /// Asserts that standard error contains `part`.
    #[track_caller]
    pub fn notes(self, part: &str) -> Self {
        assert!(self.stderr.contains(part), "{part:?} is missing from stderr: {self}");
        self
    }

    /// Asserts that either output contains `part`.
    #[track_caller]
    pub fn says(self, part: &str) -> Self {
        assert!(self.text().contains(part), "{part:?} is missing: {self}");
        self
    }

    /// Returns standard output, followed by standard error.
    pub fn text(&self) -> String {
        format!("{}{}", self.stdout, self.stderr)
    }

    /// Parses standard output, which must be one JSON value.
    pub fn json(&self) -> Value {
        serde_json::from_str(&self.stdout).unwrap_or_else(|error| panic!("{error}: {self}"))
    }

    pub fn json_lines(&self) -> Vec<Value> {
        self.stdout.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
    }
}

impl fmt::Display for Output {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} exited with {:?}\n{}", self.command, self.code, self.text())
    }
}

/// A program in the background, which is killed when this is dropped. Its output goes to files, so it never blocks on
/// a full pipe.
#[derive(Debug)]
pub struct Process {
    command: String,
    child: Child,
    stdout: PathBuf,
    stderr: PathBuf,
    _dir: TempDir,
}

impl Process {
    pub fn start(command: &mut Command) -> Self {
        Self::spawn(command, None, None)
    }

    /// Starts a program whose standard error is appended to `log`.
    pub fn with_log(command: &mut Command, log: &Path) -> Self {
        Self::spawn(command, None, Some(log))
    }

    /// Starts a program whose standard output the caller reads.
    pub fn with_stdout(mut command: Command, pipe: std::io::PipeWriter) -> Self {
        Self::spawn(&mut command, Some(pipe.into()), None)
    }

    fn spawn(command: &mut Command, pipe: Option<Stdio>, log: Option<&Path>) -> Self {
        without_contexts(command);
        let dir = tempfile::tempdir().unwrap();
        let stdout = dir.path().join("stdout");
        let stderr = log.map_or_else(|| dir.path().join("stderr"), Path::to_owned);
        let open = |path: &Path| {
            Stdio::from(File::options().create(true).append(true).open(path).unwrap())
        };
        command.stdin(Stdio::piped()).stdout(pipe.unwrap_or(open(&stdout))).stderr(open(&stderr));
        let child =
            command.spawn().unwrap_or_else(|error| panic!("{command:?}: {error}; {MISSING}"));
        Self { command: format!("{command:?}"), child, stdout, stderr, _dir: dir }
    }

    /// Writes to the program's standard input.
    pub fn write(&self, text: &str) {
        self.child.stdin.as_ref().unwrap().write_all(text.as_bytes()).unwrap();
    }

    pub fn id(&self) -> u32 {
        self.child.id()
    }

    pub fn signal(&self, signal: Signal) {
        kill(Pid::from_raw(self.child.id().try_into().unwrap()), signal).unwrap();
    }

    /// Returns what the program has printed so far. Fails if it has exited.
    #[track_caller]
    pub fn running(&mut self) -> Output {
        let has_exited = self.has_exited();
        let so_far = self.so_far();
        assert!(!has_exited, "{so_far}");
        so_far
    }

    /// Blocks until `is_ready` accepts the output so far, and returns that. The program must not exit meanwhile.
    #[track_caller]
    pub fn ready(&mut self, is_ready: impl Fn(&Output) -> bool) -> Output {
        eventually(|| self.running(), is_ready)
    }

    /// Like [`ready`](Self::ready), but lets other tasks run.
    pub async fn until(&mut self, is_ready: impl AsyncFn(&Output) -> bool) -> Output {
        let deadline = Deadline::default();
        loop {
            let so_far = self.running();
            if is_ready(&so_far).await {
                return so_far;
            }
            deadline.pause(so_far).await;
        }
    }

    /// Closes the program's input, and blocks until it exits.
    pub fn finish(mut self) -> Output {
        self.child.wait().unwrap();
        self.so_far()
    }

    /// Waits until the program exits, and lets other tasks run meanwhile.
    pub async fn finish_by(mut self, deadline: Deadline) -> Output {
        while !self.has_exited() {
            deadline.pause(self.so_far()).await;
        }
        self.finish()
    }

    fn has_exited(&mut self) -> bool {
        self.child.try_wait().unwrap().is_some()
    }

    fn so_far(&mut self) -> Output {
        let code = self.child.try_wait().unwrap().and_then(|status| status.code());
        let text = |path| String::from_utf8_lossy(&fs::read(path).unwrap()).into_owned();
        Output {
            command: self.command.clone(),
            code,
            stdout: text(&self.stdout),
            stderr: text(&self.stderr),
        }
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.child.kill().ok();
        self.child.wait().ok();
    }
}

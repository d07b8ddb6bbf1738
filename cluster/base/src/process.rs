//! Children that outlive this process, and how they are ended.

use std::fs::{File, OpenOptions};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::Context as _;
use nix::errno::Errno;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

/// Timeout for a process to end after SIGTERM.
const TERM_WAIT: Duration = Duration::from_secs(8);
const KILL_WAIT: Duration = Duration::from_secs(5);
const POLL: Duration = Duration::from_millis(20);
/// Timeout for the kernel to load a program.
const ARGUMENTS_WAIT: Duration = Duration::from_secs(10);
const LOG_LINES_SHOWN: usize = 5;
/// Enough for an error with its causes.
const FATAL_LINES_SHOWN: usize = 12;

/// The binary `name`, beside this one.
pub fn beside(name: &str) -> anyhow::Result<PathBuf> {
    let own = std::env::current_exe().context("find this program")?;
    let path = own.with_file_name(name);
    anyhow::ensure!(
        path.is_file(),
        "{} is missing. A playground runs the rowlock-node and rowlock-api in the same directory as rowctl: \
         copy them there, `cargo install` the packages rowlock-node and rowlock-api-server as well, \
         or build all with `cargo build --release --workspace --bins`",
        path.display()
    );
    Ok(path)
}

/// Starts `program` in a process group of its own, all its output appended to `log`. It inherits all variables but
/// those `withheld`.
pub async fn spawn(
    program: &Path,
    args: &[String],
    variable: Option<(&str, &str)>,
    withheld: &[String],
    log: &Path,
) -> anyhow::Result<u32> {
    let open = || OpenOptions::new().create(true).append(true).open(log);
    let out: File = open().with_context(|| format!("open {}", log.display()))?;
    let err = out.try_clone().context("share the log file")?;
    let mut command = Command::new(program);
    for name in withheld {
        command.env_remove(name);
    }
    let child = command
        .args(args)
        .envs(variable)
        .stdin(Stdio::null())
        .stdout(out)
        .stderr(err)
        .process_group(0)
        .spawn()
        .with_context(|| format!("start {}", program.display()))?;
    // The kernel may let the parent continue before the child's arguments are visible, by which the child is
    // recognised from here on. If the program must first be read from disk, this takes long enough to matter.
    until(ARGUMENTS_WAIT, || !is_between(child.id())).await;
    Ok(child.id())
}

/// Polls until `done`, for at most `wait`.
async fn until(wait: Duration, done: impl Fn() -> bool) {
    let deadline = Instant::now() + wait;
    while !done() && Instant::now() < deadline {
        tokio::time::sleep(POLL).await;
    }
}

/// Returns the arguments of a process, each followed by a zero byte. Empty for a process that has ended but was not
/// reaped, and for one that is being started.
fn arguments(pid: u32) -> Option<Vec<u8>> {
    std::fs::read(format!("/proc/{pid}/cmdline")).ok()
}

/// The part of a log that says why its process has exited, or else its end.
pub fn last_lines(log: &Path) -> String {
    let bytes = std::fs::read(log).unwrap_or_default();
    let text = String::from_utf8_lossy(&bytes);
    let lines: Vec<&str> = text.lines().filter(|line| !line.trim().is_empty()).collect();

    let end = lines.len().saturating_sub(LOG_LINES_SHOWN);
    let first = fatal_message(&lines).map_or(end, |start| start.min(end));
    let shown = &lines[first..lines.len().min(first + FATAL_LINES_SHOWN)];
    format!("{}:\n{}", log.display(), shown.join("\n"))
}

/// Finds the start of the message with which a program has ended. Its usage, causes or backtrace follow it, and can fill the
/// log's last lines.
///
/// The file also has earlier runs, so a message counts only if no log record has followed it.
fn fatal_message(lines: &[&str]) -> Option<usize> {
    let has_level = |line: &str, levels: &[&str]| {
        line.split_whitespace().nth(1).is_some_and(|word| levels.contains(&word))
    };
    let is_fatal = |line: &str| {
        line.starts_with("error: ")
            || line.starts_with("Error: ")
            || line.contains(" panicked at ")
            || has_level(line, &["ERROR"])
    };

    let last = lines
        .iter()
        .rposition(|line| is_fatal(line) || has_level(line, &["WARN", "INFO", "DEBUG", "TRACE"]))?;
    is_fatal(lines[last]).then_some(last)
}

/// Returns true if the process runs and is one that `marks` name: its program and, in its arguments, its data
/// directory or address. A process id alone may belong to somebody else by now.
pub fn is_running(pid: u32, marks: &[&str]) -> bool {
    let line = arguments(pid).unwrap_or_default();
    if line.is_empty() {
        return false;
    }
    let line = String::from_utf8_lossy(&line);
    marks.iter().all(|mark| line.contains(mark))
}

/// Returns true if the process is being started, or has ended and not let go of its ports and files yet: its arguments
/// come late, and go with its memory, which the kernel takes first.
fn is_between(pid: u32) -> bool {
    let Ok(stat) = std::fs::read_to_string(format!("/proc/{pid}/stat")) else { return false };
    // The state follows the name, which is in parentheses and may contain some itself.
    let state = stat.rsplit(')').next().and_then(|rest| rest.trim_start().chars().next());
    // The main thread may have ended while other threads still hold the resources of the process.
    let threads = std::fs::read_dir(format!("/proc/{pid}/task")).map_or(0, Iterator::count);
    let is_over = matches!(state, None | Some('Z' | 'X')) && threads <= 1;
    arguments(pid).is_some_and(|line| line.is_empty()) && !is_over
}

/// A process to end, and how to know it.
#[derive(Clone, Debug)]
pub struct Target {
    pub pid: u32,
    pub marks: Vec<String>,
}

impl Target {
    pub fn is_running(&self) -> bool {
        let marks: Vec<&str> = self.marks.iter().map(String::as_str).collect();
        is_running(self.pid, &marks)
    }

    /// Returns true if the process has ended. A wrapper script has no arguments while it executes the real program, so
    /// a single look would take it for ended.
    pub fn has_ended(&self) -> bool {
        !self.is_running() && !is_between(self.pid) && !self.is_running()
    }

    /// Waits until the resources of the process are free. The wait has a limit, because the id of a process that ended
    /// long ago may now belong to a kernel thread.
    pub async fn gone(&self) {
        until(KILL_WAIT, || !is_between(self.pid)).await;
    }

    fn signal(&self, signal: Signal) -> anyhow::Result<()> {
        let Ok(pid) = i32::try_from(self.pid) else { return Ok(()) };
        match kill(Pid::from_raw(pid), signal) {
            Ok(()) | Err(Errno::ESRCH) => Ok(()),
            Err(error) => Err(error).with_context(|| format!("signal process {}", self.pid)),
        }
    }
}

/// Ends all processes: first with SIGTERM, then with SIGKILL.
pub async fn end(targets: &[Target]) -> anyhow::Result<()> {
    for (signal, wait) in [(Signal::SIGTERM, TERM_WAIT), (Signal::SIGKILL, KILL_WAIT)] {
        for target in targets.iter().filter(|target| target.is_running()) {
            target.signal(signal)?;
        }
        until(wait, || !targets.iter().any(Target::is_running)).await;
    }
    if let Some(left) = targets.iter().find(|target| target.is_running()) {
        anyhow::bail!("process {} did not exit after SIGKILL", left.pid);
    }
    for target in targets {
        target.gone().await;
    }
    Ok(())
}

/// Returns false for a job in the background of a shell, which would be stopped if it read from the terminal.
pub fn is_in_foreground() -> bool {
    let stat = std::fs::read_to_string("/proc/self/stat").unwrap_or_default();
    // After the name: state, parent, process group, session, terminal, and the terminal's foreground group.
    let fields: Vec<_> = stat.rsplit(')').next().unwrap_or_default().split_whitespace().collect();
    matches!(fields[..], [_, _, group, _, _, foreground, ..] if group == foreground)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_process_is_known_from_the_moment_it_was_spawned() {
        let dir = tempfile::tempdir().expect("make a directory");
        for _ in 0..50 {
            let args = ["600.125".to_owned()];
            let pid = spawn(Path::new("/bin/sleep"), &args, None, &[], &dir.path().join("log"))
                .await
                .expect("spawn");
            let target = Target { pid, marks: vec!["sleep".to_owned(), "600.125".to_owned()] };
            assert!(target.is_running());
            target.signal(Signal::SIGKILL).expect("kill");
        }
    }

    #[tokio::test]
    async fn killed_process_has_released_its_resources_once_gone() {
        use nix::sys::wait::waitpid;
        let dir = tempfile::tempdir().expect("make a directory");
        let args = ["600.25".to_owned()];
        let pid = spawn(Path::new("/bin/sleep"), &args, None, &[], &dir.path().join("log"))
            .await
            .expect("spawn");
        let target = Target { pid, marks: vec!["600.25".to_owned()] };
        assert!(!is_between(pid), "it runs");
        target.signal(Signal::SIGKILL).expect("kill");
        until(KILL_WAIT, || !target.is_running()).await;
        target.gone().await;
        assert!(!is_between(pid));
        waitpid(Pid::from_raw(i32::try_from(pid).expect("a pid")), None).expect("collect it");
        target.gone().await;
    }

    #[test]
    fn the_end_of_a_log_is_shown() {
        let dir = tempfile::tempdir().expect("make a directory");
        let log = dir.path().join("log");
        std::fs::write(&log, "1\n2\n3\n4\n5\n6\n7\n").expect("write");
        assert!(last_lines(&log).ends_with("log:\n3\n4\n5\n6\n7"));
    }

    #[test]
    fn fatal_message_is_shown_however_much_follows_it() {
        let dir = tempfile::tempdir().unwrap();
        let log = dir.path().join("log");
        let shown = |text: &[u8]| {
            std::fs::write(&log, text).unwrap();
            last_lines(&log)
        };
        let backtrace = "\n  0: frame".repeat(50);

        for message in [
            "error: unknown environment variable X",
            "Error: could not read the key",
            "thread 'main' panicked at main.rs:1:1:",
            "2026-01-01T00:00:00Z ERROR rowlock_node: stopped by a fault",
        ] {
            let run = format!("2026-01-01T00:00:00Z  INFO starting\n{message}\n{backtrace}\n");
            assert!(shown(&[b"\xff\n", run.as_bytes()].concat()).contains(message), "{message}");

            let later_run = format!("{run}2026-01-02T00:00:00Z  INFO starting again\n");
            let end = shown(later_run.as_bytes());
            assert!(end.ends_with("starting again") && !end.contains(message), "{end}");
        }
    }

    #[tokio::test]
    async fn wrapper_that_executes_its_program_has_not_ended() {
        let dir = tempfile::tempdir().unwrap();
        let args = ["-c".to_owned(), "exec sleep 86.25".to_owned()];
        for _ in 0..20 {
            let pid =
                spawn(Path::new("sh"), &args, None, &[], &dir.path().join("log")).await.unwrap();
            let target = Target { pid, marks: vec!["86.25".to_owned()] };
            let mut seemed_ended = false;
            while !seemed_ended && !arguments(pid).unwrap().starts_with(b"sleep") {
                seemed_ended = target.has_ended();
            }
            target.signal(Signal::SIGKILL).unwrap();
            assert!(!seemed_ended);
        }
    }
}

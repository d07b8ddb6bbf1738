//! `rowctl` as a process: run to its end, or killed at a step that the seed draws.
//!
//! Invariants:
//! - It reaches only the cluster that it was made for, whatever the caller's environment names.
//! - Each run is appended to `rowctl.log` in the cluster's folder, with its output.
//! - Dropping a run kills it.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::os::unix::process::ExitStatusExt as _;
use std::path::PathBuf;
use std::process::Stdio;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use nix::sys::signal::Signal;
use rand::RngExt as _;
use rand::rngs::StdRng;
use rowlock_jepsen_base::sync::lock;
use serde_json::Value;
use tokio::process::{Child, Command};
use tokio::time::{Instant, sleep, timeout};

use crate::supervisor::{Cluster, sibling};
use crate::tools::Tool;

/// Names a bug for programs that were built for tests.
pub const INJECTED_BUG: &str = "ROWLOCK_INJECTED_BUG";
const LOG: &str = "rowctl.log";
const PANIC: &str = "panicked at";
const RUN_MAX: Duration = Duration::from_secs(180);
/// Assumed length of a command that has never ended.
const LENGTH_UNKNOWN: Duration = Duration::from_secs(2);
const KILLS_MAX: usize = 3;
const POLL: Duration = Duration::from_millis(20);
/// System calls that begin a step with a lasting effect, as patterns of strace, each with the highest count that is
/// drawn. Such steps follow one another too quickly for a timer to hit between them.
const STEPS: [(&str, u32); 5] =
    [("/^rename", 6), ("/^unlink", 8), ("/sync$", 8), ("connect", 24), ("writev", 64)];

/// Numbers the files that take the output of runs.
static RUNS: AtomicUsize = AtomicUsize::new(0);

/// `rowctl`, pointed at one cluster.
#[derive(Clone, Debug)]
pub struct Rowctl {
    program: PathBuf,
    dir: PathBuf,
    pub env: Vec<(&'static str, OsString)>,
    has_strace: bool,
    kills: Arc<AtomicUsize>,
    /// Length of each command's last complete run.
    lengths: Arc<Mutex<BTreeMap<String, Duration>>>,
}

/// The result of a run that ended by itself.
#[derive(Debug)]
pub struct Exit {
    pub is_success: bool,
    /// `Null` if it printed none.
    pub json: Value,
    pub stderr: String,
    command: String,
}

impl Exit {
    /// Returns the output of a success, or an error with all that a failure printed.
    pub fn ok(self) -> io::Result<Value> {
        let Self { is_success, json, stderr, command } = self;
        if is_success {
            return Ok(json);
        }
        Err(io::Error::other(format!("`rowctl {command}` failed: {} {json}", stderr.trim())))
    }
}

/// Returns a command without the values that differ between its runs.
fn name_of(args: &[&str]) -> String {
    args.iter().copied().filter(|it| !it.contains(['/', '='])).collect::<Vec<_>>().join(" ")
}

impl Rowctl {
    pub fn of(cluster: &Cluster) -> io::Result<Self> {
        let bug = std::env::var_os(INJECTED_BUG).map(|bug| (INJECTED_BUG, bug));
        Ok(Self {
            program: sibling("rowctl").map_err(io::Error::other)?,
            dir: cluster.layout().data.clone(),
            env: cluster.rowctl_env().into_iter().chain(bug).collect(),
            has_strace: cluster.layout().tools.has(Tool::Calls),
            kills: Arc::default(),
            lengths: Arc::default(),
        })
    }

    /// Returns this tool, with its log and its counts, pointed at another cluster.
    #[must_use]
    pub fn at(&self, cluster: &Cluster) -> Self {
        Self { env: [self.env.clone(), cluster.rowctl_env()].concat(), ..self.clone() }
    }

    /// Returns the number of runs that were killed at a drawn step.
    pub fn kills(&self) -> usize {
        self.kills.load(Ordering::Relaxed)
    }

    /// Returns the lines of the log that report a panic, also of runs that were killed later.
    pub fn panics(&self) -> Vec<String> {
        let log = fs::read_to_string(self.dir.join(LOG)).unwrap_or_default();
        log.lines().filter(|it| it.contains(PANIC)).map(|line| format!("rowctl: {line}")).collect()
    }

    pub fn spawn(&self, args: &[&str]) -> io::Result<Running> {
        self.start(Command::new(&self.program), args)
    }

    fn start(&self, mut command: Command, args: &[&str]) -> io::Result<Running> {
        let output = self.dir.join(format!("rowctl-{}", RUNS.fetch_add(1, Ordering::Relaxed)));
        for (name, _) in std::env::vars_os() {
            if name.to_string_lossy().starts_with("ROWLOCK_") || name == "RUST_LOG" {
                command.env_remove(name);
            }
        }
        let child = command
            .arg("--output=json")
            .args(args)
            .envs(self.env.iter().cloned())
            .env("TMPDIR", &self.dir)
            .env("XDG_CONFIG_HOME", std::path::absolute(&self.dir)?)
            .stdin(Stdio::null())
            .stdout(File::create(output.with_extension("out"))?)
            .stderr(File::create(output.with_extension("err"))?)
            .kill_on_drop(true)
            .spawn()?;
        let (command, began) = (args.join(" "), Instant::now());
        Ok(Running { child, output, command, began, step: String::new() })
    }

    /// Runs a command to its end.
    pub async fn run(&self, args: &[&str]) -> io::Result<Exit> {
        self.finish(self.spawn(args)?, args).await
    }

    async fn finish(&self, mut running: Running, args: &[&str]) -> io::Result<Exit> {
        let exit = running.ended(RUN_MAX).await?;
        if exit.is_success {
            lock(&self.lengths).insert(name_of(args), running.began.elapsed());
        }
        Ok(exit)
    }

    /// Kills a command at a drawn system call, or after a drawn part of its usual time. Returns its result if it ended
    /// before that.
    pub async fn interrupt(&self, args: &[&str], random: &mut StdRng) -> io::Result<Option<Exit>> {
        let known = lock(&self.lengths).get(&name_of(args)).copied();
        let (call, count_max) = STEPS[random.random_range(..STEPS.len())];
        let (count, part) = (random.random_range(1..=count_max), random.random::<f64>());
        let (mut running, limit) = if random.random() && self.has_strace {
            let mut strace = Command::new("strace");
            // With -D, the child is rowctl itself. With -b, the programs that it starts are spared.
            strace.args(["-D", "-f", "-b", "execve", "-qq", "-o", "/dev/null"]);
            strace.arg(format!("-etrace={call}"));
            strace.arg(format!("-einject={call}:signal=KILL:when={count}")).arg(&self.program);
            let mut running = self.start(strace, args)?;
            running.step = format!(", aimed at call {count} of {call}");
            (running, known.unwrap_or_default() + LENGTH_UNKNOWN)
        } else {
            // Most commands are far shorter than the assumed length.
            let guess = LENGTH_UNKNOWN.mul_f64(part.powi(3));
            (self.spawn(args)?, known.map_or(guess, |length| length.mul_f64(part)))
        };
        if timeout(limit, running.child.wait()).await.is_err() {
            running.child.start_kill()?;
        }
        if running.child.wait().await?.signal() != Some(Signal::SIGKILL as i32) {
            return self.finish(running, args).await.map(Some);
        }
        self.kills.fetch_add(1, Ordering::Relaxed);
        Ok(None)
    }

    /// Interrupts a command up to three times, and repeats it until it ends by itself.
    pub async fn run_interrupted(&self, args: &[&str], random: &mut StdRng) -> io::Result<Exit> {
        // Later draws must not depend on the timing of this command.
        let mut random: StdRng = rand::SeedableRng::seed_from_u64(random.random());
        for _ in 0..KILLS_MAX {
            if let Some(exit) = self.interrupt(args, &mut random).await? {
                return Ok(exit);
            }
        }
        self.run(args).await
    }
}

/// One run of a command.
#[derive(Debug)]
pub struct Running {
    child: Child,
    /// Path of its two files of output, without their extensions.
    output: PathBuf,
    command: String,
    began: Instant,
    /// The system call at which it is killed, for the log.
    step: String,
}

impl Running {
    fn printed(&self, extension: &str) -> String {
        fs::read_to_string(self.output.with_extension(extension)).unwrap_or_default()
    }

    pub fn has_ended(&mut self) -> bool {
        !matches!(self.child.try_wait(), Ok(None))
    }

    /// Waits until standard error has `text`. Returns false if the run ends first, or after `limit`.
    pub async fn says(&mut self, text: &str, limit: Duration) -> bool {
        self.says_any(&[text], limit).await
    }

    /// Like [`Self::says`], for any one of several texts.
    pub async fn says_any(&mut self, texts: &[&str], limit: Duration) -> bool {
        let deadline = Instant::now() + limit;
        while !self.has_said(texts) && !self.has_ended() && Instant::now() < deadline {
            sleep(POLL).await;
        }
        self.has_said(texts)
    }

    fn has_said(&self, texts: &[&str]) -> bool {
        let printed = self.printed("err");
        texts.iter().any(|&text| printed.contains(text))
    }

    /// Waits for the end. A panic is an error, and so is a run that outlasts `limit`.
    pub async fn ended(&mut self, limit: Duration) -> io::Result<Exit> {
        let status = timeout(limit, self.child.wait()).await;
        let (command, stderr) = (self.command.clone(), self.printed("err"));
        let fault = match status {
            Err(_) => format!("did not end within {limit:?}"),
            Ok(_) if stderr.contains(PANIC) => "panicked".to_owned(),
            Ok(status) => {
                let json = serde_json::from_str(&self.printed("out")).unwrap_or_default();
                return Ok(Exit { is_success: status?.success(), json, stderr, command });
            }
        };
        Err(io::Error::other(format!("`rowctl {command}` {fault}: {stderr}")))
    }

    /// SIGKILL, and waits until the process is gone.
    pub async fn kill(mut self) {
        // It may have ended by itself.
        self.child.kill().await.ok();
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        let status = self.child.try_wait().ok().flatten();
        let status = status.map_or_else(|| "killed".to_owned(), |status| status.to_string());
        let Self { command, step, began, .. } = &*self;
        let mut text =
            format!("$ rowctl {command}\n[{status} after {:.2?}{step}]\n", began.elapsed());
        for extension in ["err", "out"] {
            text += &self.printed(extension);
            fs::remove_file(self.output.with_extension(extension)).ok();
        }
        let log = self.output.with_file_name(LOG);
        let log = File::options().create(true).append(true).open(log);
        if let Err(error) = log.and_then(|mut log| log.write_all(text.as_bytes())) {
            tracing::warn!(%error, "failed to write rowctl.log");
        }
    }
}

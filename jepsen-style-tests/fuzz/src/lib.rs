//! Fuzzing of decoders for data from a disk, the network or a file.
//!
//! Owns: the decoders as `targets`, the mutation of valid inputs, and the processes that try them. Must not: know a
//! format.
//!
//! Invariants:
//! - A seed decides every input. An input that fails is kept as a file, and can be tried again alone.
//! - An input that crashes its process, or never ends, is a finding like any other.

mod corpus;
pub mod guided;
mod mutate;
mod targets;
pub mod worker;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::Context as _;
use indicatif::{ProgressBar, ProgressStyle};
use rowlock_jepsen_checker::Violation;
use rowlock_jepsen_report::{Output, findings, folder};
use serde::Serialize;

use targets::Target;
use worker::{Finding, Inputs, Outcome};

/// Timeout of one input. Inputs take microseconds, and the slowest, a history, some milliseconds; the rest is for busy
/// machines.
const INPUT_MAX: Duration = Duration::from_secs(60);
const POLL: Duration = Duration::from_millis(20);

/// The command line.
#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    /// Only these decoders. All unless given.
    #[arg(long, value_delimiter = ',', value_parser = name)]
    target: Vec<Target>,
    /// Seconds to fuzz each decoder.
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..))]
    seconds: u64,
    /// Maximum number of inputs for each decoder.
    #[arg(long, default_value_t = u64::MAX)]
    inputs: u64,
    /// Decides every input. Random unless given.
    #[arg(long)]
    seed: Option<u64>,
    /// Runs only this input file. Requires exactly one --target.
    #[arg(long, requires = "target")]
    file: Option<PathBuf>,
    /// Folder for inputs that failed. One below the system's temporary folder unless given.
    #[arg(long)]
    data: Option<PathBuf>,
    /// Output format.
    #[arg(long, value_enum, default_value_t = Output::Table)]
    pub output: Output,
}

fn find(name: &str) -> Option<Target> {
    targets::ALL.iter().copied().find(|target| target.name == name)
}

fn name(text: &str) -> Result<Target, String> {
    find(text).ok_or_else(|| {
        let names: Vec<&str> = targets::ALL.iter().map(|target| target.name).collect();
        format!("must be one of {}", names.join(", "))
    })
}

/// An input that failed, and the command that repeats it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct Failure {
    pub target: &'static str,
    pub what: String,
    pub replay: String,
}

/// Result of the command.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct Report {
    pub ok: bool,
    pub seed: u64,
    pub targets: BTreeMap<&'static str, Outcome>,
    pub failures: Vec<Failure>,
}

impl Report {
    /// For people.
    pub fn table(&self) -> String {
        let verdict = if self.ok { "ok" } else { "FAILED" };
        let mut text =
            format!("{verdict}: seed {}\n{:<14} {:>10} {:>10}\n", self.seed, "", "inputs", "sound");
        for (name, Outcome { inputs, sound, .. }) in &self.targets {
            text.push_str(&format!("{name:<14} {inputs:>10} {sound:>10}\n"));
        }
        for Failure { target, what, replay } in &self.failures {
            text.push_str(&format!("{target}: {what}\n  replay: {replay}\n"));
        }
        text
    }
}

/// Feeds the decoders, one after the other.
pub fn run(args: &Args) -> anyhow::Result<Report> {
    let seed = args.seed.unwrap_or_else(|| u64::from(rand::random::<u32>()));
    let mut report = Report { ok: true, seed, targets: BTreeMap::new(), failures: Vec::new() };
    if let (Some(file), [target]) = (&args.file, args.target.as_slice()) {
        let input = std::fs::read(file).with_context(|| format!("read {}", file.display()))?;
        let sound = (target.check)(&input).map_err(|what| anyhow::anyhow!(what))?;
        let outcome = Outcome { inputs: 1, sound: u64::from(sound), ..Outcome::default() };
        report.targets.insert(target.name, outcome);
        return Ok(report);
    }
    let data = folder(args.data.as_deref(), "fuzz");
    std::fs::create_dir_all(&data).with_context(|| format!("create {}", data.display()))?;
    let targets = if args.target.is_empty() { targets::ALL } else { args.target.as_slice() };
    let style = "{bar:40} {pos}/{len} decoders, {elapsed} elapsed, now {msg}";
    let bar = ProgressBar::new(targets.len() as u64)
        .with_style(ProgressStyle::with_template(style).context("draw progress")?);
    for target in targets {
        bar.set_message(target.name);
        let outcome = feed(args, target, seed, &data)?;
        for Finding { input, what } in &outcome.findings {
            let path = data.join(format!("{}-{input}", target.name));
            std::fs::write(&path, Inputs::new(*target, seed).get(*input))
                .context("save a failing input")?;
            let replay =
                format!("rowlock-jepsen fuzz --target {} --file {}", target.name, path.display());
            report.failures.push(Failure { target: target.name, what: what.clone(), replay });
        }
        report.targets.insert(target.name, outcome);
        bar.inc(1);
    }
    bar.finish_and_clear();
    let violation =
        |it: &Failure| Violation::new(it.target, format!("{} ({})", it.what, it.replay));
    let violations: Vec<Violation> = report.failures.iter().map(violation).collect();
    let options = format!("--seed {seed} --seconds {}", args.seconds);
    findings::write("fuzz", Some(&data), &options, &violations, &findings::Timeline::default());
    report.ok = report.failures.is_empty();
    if report.ok {
        std::fs::remove_dir_all(&data).ok();
    }
    Ok(report)
}

/// Feeds one decoder, in a process that may crash.
fn feed(args: &Args, target: &Target, seed: u64, data: &Path) -> anyhow::Result<Outcome> {
    let at = data.join("at");
    let millis = args.seconds.saturating_mul(1_000);
    let mut child = Command::new(std::env::current_exe().context("find this program")?)
        .args(["fuzz-one", "--target", target.name, "--seed", &seed.to_string()])
        .args(["--millis", &millis.to_string(), "--inputs", &args.inputs.to_string(), "--at"])
        .arg(&at)
        .env("ROWLOCK_LOG", "off")
        // The default reserves 1 GiB, half of the address space that the process may use.
        .env("MIMALLOC_ARENA_RESERVE", "64MiB")
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .context("start a process for a decoder")?;
    let last = || -> Option<u64> {
        let bytes = std::fs::read(&at).ok()?;
        Some(u64::from_le_bytes(bytes.try_into().ok()?))
    };
    let (mut seen, mut since) = (None, Instant::now());
    let status = loop {
        if let Some(status) = child.try_wait().context("wait for a decoder")? {
            break Some(status);
        }
        let now = last();
        if now != seen {
            (seen, since) = (now, Instant::now());
        } else if since.elapsed() > INPUT_MAX {
            child.kill().context("end a decoder")?;
            child.wait().context("wait for a decoder")?;
            break None;
        }
        std::thread::sleep(POLL);
    };
    if let (Some(status), Some(output)) = (status, child.stdout.take())
        && status.success()
    {
        return serde_json::from_reader(output).context("read the decoder's results");
    }
    let input = last().context("a decoder ended before its first input")?;
    let what = match status {
        Some(status) => format!("the process died: {status}"),
        None => format!("timed out after {INPUT_MAX:?}"),
    };
    Ok(Outcome { inputs: input + 1, sound: 0, findings: vec![Finding { input, what }] })
}

//! The process that feeds one target, until its time is up or it dies.
//!
//! Invariant: the number of each input is written down before the input is tried, so the parent process knows which
//! one killed it.

use std::fs::OpenOptions;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use anyhow::Context as _;
use nix::sys::prctl;
use nix::sys::resource::{Resource, setrlimit};
use nix::sys::signal::Signal;
use rand::SeedableRng as _;
use rand::rngs::StdRng;
use rowlock_jepsen_base::sync::lock;
use serde::{Deserialize, Serialize};

use super::mutate::mutate;
use super::targets::{Checked, Target};

/// Memory limit of the process: an input of a few bytes that needs more is a finding.
const MEMORY_MAX: u64 = 2 << 30;
/// Most findings of one target that are reported.
const FINDINGS_MAX: usize = 5;

/// Arguments of the process.
#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    #[arg(long)]
    pub(super) target: String,
    #[arg(long)]
    pub(super) seed: u64,
    #[arg(long)]
    pub(super) millis: u64,
    #[arg(long)]
    pub(super) inputs: u64,
    /// File for the number of the input that is being tried.
    #[arg(long)]
    pub(super) at: PathBuf,
}

/// An input that a decoder failed on.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(super) struct Finding {
    pub(super) input: u64,
    pub(super) what: String,
}

/// Result of one target.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Outcome {
    pub inputs: u64,
    /// Inputs that were sound values.
    pub sound: u64,
    pub(super) findings: Vec<Finding>,
}

/// The valid seeds of a target, then mutations of them. Each input depends only on target, seed and number.
pub(super) struct Inputs {
    target: Target,
    seeds: Vec<Vec<u8>>,
    seed: u64,
}

impl Inputs {
    pub(super) fn new(target: Target, seed: u64) -> Self {
        let mut seeds = (target.seeds)();
        seeds.retain(|input| (target.check)(input) == Ok(true));
        Self { target, seeds, seed }
    }

    pub(super) fn get(&self, number: u64) -> Vec<u8> {
        let first = usize::try_from(number).ok().and_then(|number| self.seeds.get(number));
        first.cloned().unwrap_or_else(|| {
            let mut random = StdRng::seed_from_u64(rowlock_proto::shard::mix64(self.seed) ^ number);
            mutate(self.target.form, &self.seeds, &mut random)
        })
    }
}

/// Message of the last panic of any thread: a target may have threads of its own.
type Panic = Arc<Mutex<Option<String>>>;

fn capture_panics() -> Panic {
    let heard = Panic::default();
    let tell = Arc::clone(&heard);
    std::panic::set_hook(Box::new(move |panic| {
        *lock(&tell) = Some(panic.to_string());
    }));
    heard
}

fn try_one(target: &Target, input: &[u8], panicked: &Panic) -> Checked {
    let checked = catch_unwind(AssertUnwindSafe(|| (target.check)(input)));
    match lock(panicked).take() {
        Some(said) => Err(said),
        None => checked.unwrap_or_else(|_| Err("panicked without a message".to_owned())),
    }
}

/// Tries inputs until time, their number or the room for findings is used up.
pub fn run(args: &Args) -> anyhow::Result<Outcome> {
    prctl::set_pdeathsig(Signal::SIGKILL).context("set the parent-death signal")?;
    setrlimit(Resource::RLIMIT_AS, MEMORY_MAX, MEMORY_MAX).context("limit the memory")?;
    let target = super::find(&args.target).context("there is no such target")?;
    let at = OpenOptions::new().write(true).create(true).truncate(true).open(&args.at);
    let at = at.context("create the progress file")?;
    let note = |number: u64| -> io::Result<()> { at.write_all_at(&number.to_le_bytes(), 0) };
    let inputs = Inputs::new(target, args.seed);
    let panicked = capture_panics();
    let ends = Instant::now() + Duration::from_millis(args.millis);
    let mut outcome = Outcome::default();
    while outcome.inputs < args.inputs
        && outcome.findings.len() < FINDINGS_MAX
        && Instant::now() < ends
    {
        let number = outcome.inputs;
        note(number).context("write the progress file")?;
        match try_one(&target, &inputs.get(number), &panicked) {
            Ok(sound) => outcome.sound += u64::from(sound),
            Err(what) => outcome.findings.push(Finding { input: number, what }),
        }
        outcome.inputs += 1;
    }
    Ok(outcome)
}

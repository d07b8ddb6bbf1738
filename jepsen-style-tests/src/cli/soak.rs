//! The command `soak`: simulations with fresh seeds, some of which are repeated in another process.
//!
//! Another process has other addresses and hash keys, and has run no earlier seed. So it reveals dependencies on them,
//! which a repeat within one process can miss.

use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use anyhow::Context as _;
use rowlock_jepsen_base::history;
use rowlock_jepsen_checker::Violation;
use rowlock_jepsen_report::{Output, Verdict, folder};
use rowlock_jepsen_sim::sweep::sweep_while;
use rowlock_jepsen_sim::{Outcome, Sweep};
use rowlock_proto::shard::mix64;

use super::sim::{PlanArgs, verdict_of};

const CHECK: &str = "determinism";
/// The first seed is repeated, and then one in this many.
const REPEAT_EVERY: u64 = 50;
const MINUTES_DEFAULT: u64 = 60;
/// A soak ends after this many failed seeds, since each leaves its files.
const FAILED_SEEDS_MAX: usize = 10;
/// Above the seeds of ordinary sweeps, and exact in every JSON parser.
const FRESH_SEEDS: std::ops::Range<u64> = 1_000_000..1_000_000_000_000;

#[derive(Debug, clap::Args)]
pub struct Args {
    /// Starts no seed after this many real minutes. Default: 60, unless --seeds is given. Ctrl-C also ends with a verdict.
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..))]
    minutes: Option<u64>,
    /// Ends after this many seeds.
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..))]
    seeds: Option<u64>,
    /// First seed; the others count up from it. Random unless given.
    #[arg(long)]
    seed: Option<u64>,
    #[command(flatten)]
    plans: PlanArgs,
    /// Folder for the histories and reports of failures. A fresh one below the system's temporary folder unless given.
    #[arg(long)]
    data: Option<PathBuf>,
    /// Output format.
    #[arg(long, value_enum, default_value_t = Output::Table)]
    pub(super) output: Output,
}

/// Runs seeds until a limit or a signal. Returns a verdict even if that fails.
pub(super) fn run(args: &Args) -> Verdict {
    let first = args.seed.unwrap_or_else(|| rand::random_range(FRESH_SEEDS));
    let dir = folder(args.data.as_deref(), "soak");
    let sweep = args.plans.sweep(first, args.seeds.unwrap_or(u64::MAX), dir);
    let minutes = args.minutes.or(args.seeds.is_none().then_some(MINUTES_DEFAULT));
    let length = minutes.map_or(Duration::MAX, |it| Duration::from_secs(it.saturating_mul(60)));
    tracing::info!(first_seed = first, minutes, seeds = args.seeds, "soak begins");
    let (start, failed) = (Instant::now(), AtomicUsize::new(0));
    let examine = |seed: u64, outcome: &mut Outcome| {
        if outcome.violations.is_empty() && is_repeated(seed.wrapping_sub(first)) {
            outcome.cases.count(CHECK, "seeds", 1);
            let found = repeat(&sweep, seed, outcome).unwrap_or_else(|error| {
                let what = format!("the seed could not be repeated: {error:#}");
                Some(Violation { undecided: true, ..Violation::new(CHECK, what) })
            });
            outcome.cases.note_failures(found.as_slice());
            outcome.violations.extend(found);
        }
        if !outcome.violations.is_empty() {
            failed.fetch_add(1, Ordering::Relaxed);
        }
    };
    let swept = watch_signals().and_then(|is_interrupted| {
        let goes_on = || {
            start.elapsed() < length
                && failed.load(Ordering::Relaxed) < FAILED_SEEDS_MAX
                && !is_interrupted.load(Ordering::Relaxed)
        };
        sweep_while(&sweep, goes_on, examine)
    });
    verdict_of(&sweep, swept)
}

/// Picks one seed of each block. Remainders of a seed decide parts of its plan, so a fixed stride would miss some.
pub const fn is_repeated(number: u64) -> bool {
    number % REPEAT_EVERY == mix64(number / REPEAT_EVERY) % REPEAT_EVERY
}

/// Returns a flag that SIGINT and SIGTERM set.
fn watch_signals() -> anyhow::Result<Arc<AtomicBool>> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.context("start the async runtime")?;
    let is_interrupted = Arc::new(AtomicBool::new(false));
    let flag = Arc::clone(&is_interrupted);
    std::thread::spawn(move || {
        runtime.block_on(super::interrupted());
        tracing::info!("finishing the running seeds");
        flag.store(true, Ordering::Relaxed);
    });
    Ok(is_interrupted)
}

/// Runs a seed in another process. Its files stay only if its trace differs.
fn repeat(sweep: &Sweep, seed: u64, first: &Outcome) -> anyhow::Result<Option<Violation>> {
    let dir = sweep.dir.join(format!("repeat-{seed}"));
    let replay = Sweep { first: seed, seeds: 1, ..sweep.clone() }.replay();
    // This path names the running program even after a build has replaced its file.
    let output = Command::new("/proc/self/exe")
        .args(replay.split(' ').skip(1))
        .args(["--output", "json", "--data"])
        .arg(&dir)
        // Ctrl-C must not reach the repeat, which would then count as failed.
        .process_group(0)
        .output()
        .context("start the process")?;
    let verdict: serde_json::Value = serde_json::from_slice(&output.stdout)
        .with_context(|| format!("read the verdict ({})", output.status))?;
    let trace = verdict["trace"].as_str().context("the verdict has no trace")?;
    let found = compare(first, trace, &dir.join(format!("seed-{seed}.jsonl")))?;
    if found.is_none() {
        std::fs::remove_dir_all(&dir).context("delete the files of the repeat")?;
    }
    Ok(found)
}

/// Compares a run with the trace and history of its repeat.
pub fn compare(first: &Outcome, trace: &str, path: &Path) -> anyhow::Result<Option<Violation>> {
    if first.trace == trace {
        return Ok(None);
    }
    let second = history::read(path)?;
    let equal = first.entries.iter().zip(&second).take_while(|(one, other)| one == other).count();
    let what = format!(
        "the trace is {}, but {trace} in another process; the first {equal} lines of {} are the same",
        first.trace,
        path.display()
    );
    let at_ns = first.entries.get(equal).map(|entry| entry.time_ns);
    Ok(Some(Violation { at_ns, ..Violation::new(CHECK, what) }))
}

//! The command `sim`: its arguments, and its output besides the verdict.

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use rowlock_jepsen_report::{Length, Output, Verdict, folder};
use rowlock_jepsen_sim::choice::{Choice, Load};
use rowlock_jepsen_sim::injected::{self, InjectedBug};
use rowlock_jepsen_sim::variant::Variant;
use rowlock_jepsen_sim::{self as sim, Kind, Sweep, Swept};
use rowlock_proto::build::HAS_TEST_HOOKS;

const SEEDS_DEFAULT: u64 = 100;
const NO_INJECTED_BUGS: &str = "an optimised build has no injected bugs. Run `cargo build`, and use target/debug/rowlock-jepsen";

#[derive(Debug, clap::Args)]
pub struct Args {
    /// Number of seeds to run. Default: 100, or 1 with --inject.
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..))]
    seeds: Option<u64>,
    /// First seed; the others count up from it. A seed always gives the same run. Default: 1, or with --inject
    /// a seed that reveals the bug.
    #[arg(long)]
    seed: Option<u64>,
    /// Switches on a deliberate bug, so that you can watch the checkers find it. --list names the bugs.
    #[arg(long, value_name = "NAME", value_parser = injected_bug)]
    inject: Option<&'static InjectedBug>,
    #[command(flatten)]
    pub plans: PlanArgs,
    /// Virtual minutes of load and faults in each seed, instead of --seconds.
    #[arg(long, conflicts_with = "seconds", value_parser = clap::value_parser!(u64).range(1..=60))]
    minutes: Option<u64>,
    /// Injects only these faults, by their numbers in --plan, such as 2,5. Without a value, injects none.
    #[arg(long, value_parser = steps, num_args = 0..=1, default_missing_value = "")]
    pub steps: Option<Steps>,
    /// Lists the workloads, faults, variants and bugs to inject, and exits.
    #[arg(long)]
    pub(super) list: bool,
    /// Shows the plan of the first seed and runs nothing.
    #[arg(long)]
    pub(super) plan: bool,
    /// Folder for the histories of all seeds. By default only a failed or single seed saves its history, in a
    /// fresh folder below the system's temporary folder.
    #[arg(long)]
    data: Option<PathBuf>,
    /// Output format.
    #[arg(long, value_enum, default_value_t = Output::Table)]
    pub(super) output: Output,
}

impl Args {
    pub fn sweep(&self) -> Sweep {
        let revealing = self.inject.and_then(InjectedBug::recorded_run).map(|run| run.seed);
        let first = self.seed.or(revealing).unwrap_or(1);
        let seeds = self.seeds.unwrap_or(if self.inject.is_some() { 1 } else { SEEDS_DEFAULT });

        let mut sweep = self.plans.sweep(first, seeds, folder(self.data.as_deref(), "sim"));
        sweep.choice.injected = self.inject;
        sweep.choice.length =
            self.minutes.map(|it| Duration::from_secs(it * 60)).or(sweep.choice.length);
        Sweep {
            steps: self.steps.clone().map(|Steps(steps)| steps),
            keeps_all: self.data.is_some(),
            ..sweep
        }
    }
}

// Shared with `soak`.
#[derive(Debug, clap::Args)]
pub struct PlanArgs {
    /// Number of seeds to run in parallel.
    #[arg(long, default_value_t = 2, value_parser = clap::value_parser!(u64).range(1..=256))]
    jobs: u64,
    /// Workloads to run in addition to `cart`; `sim --list` names them. By default the seed picks.
    #[arg(long, value_delimiter = ',')]
    workload: Vec<Load>,
    /// Only these kinds of fault. By default the seed picks.
    #[arg(long, alias = "faults", value_delimiter = ',')]
    only: Vec<Kind>,
    /// Variants that every seed gets; `sim --list` names them. By default some seeds get them, unless another flag
    /// changes the plans. --workload replaces their workloads too.
    #[arg(long, value_delimiter = ',')]
    variant: Vec<Variant>,
    /// Virtual seconds of load and faults in each seed. By default the seed picks 14 to 29.
    #[arg(long, value_parser = clap::value_parser!(u64).range(5..=3_600))]
    seconds: Option<u64>,
    /// Nodes have room for a few users at most, so that they evict all the time. Users register, sign in and change
    /// their accounts; most seeds are short, and have no other workload. The verdict counts loads and evictions.
    #[arg(long)]
    pub tiny_user_cache: bool,
}

impl PlanArgs {
    pub(super) fn sweep(&self, first: u64, seeds: u64, dir: PathBuf) -> Sweep {
        let choice = Choice {
            workloads: self.workload.iter().copied().collect(),
            only: self.only.iter().copied().collect(),
            length: self.seconds.map(Duration::from_secs),
            variants: self.variant.iter().copied().collect(),
            injected: None,
        };
        Sweep {
            jobs: usize::try_from(self.jobs).unwrap_or(1),
            tiny_user_cache: self.tiny_user_cache,
            choice,
            ..Sweep::new(first, seeds, dir)
        }
    }
}

/// Numbers of faults. May be empty, since some bugs need no fault.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Steps(pub Vec<usize>);

fn steps(text: &str) -> Result<Steps, std::num::ParseIntError> {
    let numbers = text.split(',').filter(|number| !number.is_empty());
    numbers.map(str::parse).collect::<Result<_, _>>().map(Steps)
}

fn injected_bug(name: &str) -> Result<&'static InjectedBug, &'static str> {
    if !HAS_TEST_HOOKS {
        return Err(NO_INJECTED_BUGS);
    }
    InjectedBug::named(name).ok_or("there is no such bug. `rowlock-jepsen sim --list` names them")
}

/// Runs the seeds. Returns a verdict even if that fails.
pub(super) fn run(args: &Args) -> Verdict {
    let sweep = args.sweep();
    verdict_of(&sweep, sim::sweep(&sweep))
}

pub(super) fn verdict_of(sweep: &Sweep, swept: anyhow::Result<Swept>) -> Verdict {
    let swept = match swept {
        Ok(swept) => swept,
        Err(error) => {
            let mut verdict = Verdict::new(sweep.dir.clone());
            verdict.length = Length::Virtual { virtual_hours: 0.0 };
            verdict.has_histories = false;
            verdict.give_up(&sweep.source(), &sweep.replay(), &error);
            return verdict;
        }
    };
    if let Some(trace) = &swept.verdict.trace {
        tracing::info!(
            seed = sweep.first,
            trace,
            "hash of the run, which is the same on every replay"
        );
    }
    tracing::info!(payments_charged = swept.charges, "simulation finished");
    swept.verdict
}

pub(super) fn show_plan(args: &Args) -> ExitCode {
    let sweep = args.sweep();
    super::show(&sweep.choice.plan(sweep.first, sweep.tiny_user_cache).to_string())
}

pub(super) fn show_kinds() -> ExitCode {
    let workloads: Vec<&str> = Load::all().map(Load::as_str).collect();
    let faults: Vec<&str> = Kind::ALL.iter().map(|kind| kind.as_str()).collect();
    let variants: Vec<&str> = Variant::ALL.iter().map(|it| it.as_str()).collect();
    let [workloads, faults, variants] = [workloads, faults, variants].map(|it| it.join("\n"));
    let mut text =
        format!("Workloads:\n{workloads}\n\nFaults:\n{faults}\n\nVariants:\n{variants}\n");

    if HAS_TEST_HOOKS {
        text.push_str("\nBugs to inject:\n");
        for InjectedBug { name, effect, .. } in injected::BUGS {
            text.push_str(&format!("{name:<27} {effect}\n"));
        }
    }
    super::show(&text)
}

//! Many seeds on a few threads; and of a seed that fails, the fewest faults that still make it fail.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use anyhow::Context as _;
use indicatif::{ProgressBar, ProgressStyle};
use rowlock_jepsen_base::history;
use rowlock_jepsen_base::history::faults::FaultLog;
use rowlock_jepsen_base::sync::lock;
use rowlock_jepsen_checker::cases::Cases;
use rowlock_jepsen_checker::{Violation, coverage, feed, record, user_cache};
use rowlock_jepsen_report::{Conclusion, Length, Seeds, Source, Verdict, abridged};

use super::choice::Choice;
use super::coverage::{Coverage, FULL_SWEEP_SEEDS};
use super::parts::Part;
use super::variant::Variant;
use super::{Outcome, Plan, report, simulate};

/// Most runs for shrinking a failure.
const SHRINK_RUNS_MAX: u32 = 60;
const LONG_SHRINK_RUNS_MAX: u32 = 8;
/// Most findings of one seed that are reported.
const REPORTED_MAX: usize = 8;
/// Seeds between two progress lines, which replace the bar if there is no terminal.
const PROGRESS_SEEDS: usize = 100;
/// Checkers that only some plans run, and whose absence no count of a command would show.
const RARE_CHECKERS: &[&str] = &["age", "majority", "staleness"];

/// Options of a sweep.
#[derive(Clone, Debug)]
pub struct Sweep {
    pub first: u64,
    /// `u64::MAX` stands for no limit.
    pub seeds: u64,
    pub jobs: usize,
    /// Only these faults of the plan.
    pub steps: Option<Vec<usize>>,
    /// See [`Plan::with_tiny_user_cache`].
    pub tiny_user_cache: bool,
    pub choice: Choice,
    /// Folder for histories: those of failures, and of a seed that runs alone.
    pub dir: PathBuf,
    /// True if all histories are kept.
    pub keeps_all: bool,
}

impl Sweep {
    /// Returns a sweep of the seeds' own plans, on one thread.
    pub fn new(first: u64, seeds: u64, dir: PathBuf) -> Self {
        Self {
            first,
            seeds,
            jobs: 1,
            steps: None,
            tiny_user_cache: false,
            choice: Choice::default(),
            dir,
            keeps_all: false,
        }
    }

    /// Returns the command that repeats the sweep.
    pub fn replay(&self) -> String {
        again(self, self.first, self.seeds, self.steps.as_deref())
    }

    /// True if the sweep runs enough unchanged plans to reach every command and probe.
    fn is_full(&self) -> bool {
        self.seeds >= FULL_SWEEP_SEEDS
            && self.steps.is_none()
            && !self.tiny_user_cache
            && self.choice.is_empty()
    }

    /// Refuses a step that a single seed's plan lacks: the replay would pass without its fault.
    fn check_steps(&self) -> anyhow::Result<()> {
        let Some(steps) = self.steps.as_ref().filter(|_| self.seeds == 1) else { return Ok(()) };
        let plan = self.choice.plan(self.first, self.tiny_user_cache);
        for number in steps {
            let exists = plan.all_steps().any(|step| step.number == *number);
            anyhow::ensure!(
                exists,
                "seed {} has no fault {number}: --plan lists its faults",
                self.first
            );
        }
        Ok(())
    }

    pub fn keeps(&self, found: &[Violation]) -> bool {
        self.keeps_all || self.seeds == 1 || !found.is_empty()
    }

    /// All seeds together.
    pub fn source(&self) -> Source {
        let last = self.first.wrapping_add(self.seeds.saturating_sub(1));
        Source::Run(format!("seeds {} to {last}", self.first))
    }
}

fn again(sweep: &Sweep, first: u64, seeds: u64, steps: Option<&[usize]>) -> String {
    let mut line =
        format!("rowlock-jepsen sim --seed {first} --seeds {seeds}{}", sweep.choice.flags());
    if sweep.tiny_user_cache {
        line.push_str(" --tiny-user-cache");
    }
    if let Some(steps) = steps {
        // The flag without a number means: without a fault.
        line.push_str(" --steps");
        for (place, step) in steps.iter().enumerate() {
            line.push(if place == 0 { ' ' } else { ',' });
            line.push_str(&step.to_string());
        }
    }
    line
}

/// Result of a sweep.
#[derive(Debug)]
pub struct Swept {
    pub verdict: Verdict,
    /// The hash of each seed's trace.
    pub traces: BTreeMap<u64, String>,
    /// Number of charges by payment providers.
    pub charges: u64,
}

#[derive(Debug, Default)]
pub struct Sum {
    pub operations: usize,
    pub done: usize,
    pub unknown: usize,
    pub cases: Cases,
    pub coverage: Coverage,
    pub reports: BTreeMap<u64, PathBuf>,
    pub charges: u64,
    pub user_cache: user_cache::Counts,
    pub seconds: f64,
    pub faults: BTreeMap<&'static str, u64>,
    pub variants: BTreeMap<&'static str, u64>,
    pub failed: Vec<(u64, Vec<Violation>, Option<Vec<usize>>)>,
    pub traces: BTreeMap<u64, String>,
}

/// Runs all seeds and checks them together.
pub fn sweep(sweep: &Sweep) -> anyhow::Result<Swept> {
    sweep_while(sweep, || true, |_, _| {})
}

/// Like [`sweep`], but runs only these seeds. The command that repeats a failure of all seeds together names a range.
pub fn sweep_listed(sweep: &Sweep, seeds: &[u64]) -> anyhow::Result<Swept> {
    let sweep = Sweep { seeds: seeds.len() as u64, ..sweep.clone() };
    run_seeds(&sweep, seeds.iter().copied(), || true, |_, _| {})
}

/// Like [`sweep`], but starts seeds only while `goes_on`. `examine` may add checks of its own to each outcome.
pub fn sweep_while(
    sweep: &Sweep,
    goes_on: impl Fn() -> bool + Sync,
    examine: impl Fn(u64, &mut Outcome) + Sync,
) -> anyhow::Result<Swept> {
    let first = sweep.first;
    let seeds = (0..sweep.seeds).map(move |number| first.wrapping_add(number));
    run_seeds(sweep, seeds, goes_on, examine)
}

fn run_seeds(
    sweep: &Sweep,
    seeds: impl Iterator<Item = u64> + Send,
    goes_on: impl Fn() -> bool + Sync,
    examine: impl Fn(u64, &mut Outcome) + Sync,
) -> anyhow::Result<Swept> {
    sweep.check_steps()?;
    std::fs::create_dir_all(&sweep.dir)
        .with_context(|| format!("create {}", sweep.dir.display()))?;
    let seeds = Mutex::new(seeds);
    let sum = Mutex::new(Sum::default());
    let style = if sweep.seeds == u64::MAX {
        "{pos} seeds, {elapsed} elapsed {msg}"
    } else {
        "{bar:40} {pos}/{len} seeds, {elapsed} elapsed, {eta} left {msg}"
    };
    let bar = ProgressBar::new(sweep.seeds).with_style(ProgressStyle::with_template(style)?);
    std::thread::scope(|scope| {
        for _ in 0..sweep.jobs {
            scope.spawn(|| {
                while goes_on() {
                    let Some(seed) = lock(&seeds).next() else { return };
                    one(sweep, seed, &examine, &sum, &bar);
                    bar.inc(1);
                }
            });
        }
    });
    bar.finish_and_clear();
    let sum = sum.into_inner().unwrap_or_else(PoisonError::into_inner);
    let verdict = verdict(&Sweep { seeds: sum.traces.len() as u64, ..sweep.clone() }, &sum);
    Ok(Swept { verdict, traces: sum.traces, charges: sum.charges })
}

fn plan(sweep: &Sweep, seed: u64) -> Plan {
    let plan = sweep.choice.plan(seed, sweep.tiny_user_cache);
    match &sweep.steps {
        Some(steps) => plan.only(steps),
        None => plan,
    }
}

fn one(
    sweep: &Sweep,
    seed: u64,
    examine: &impl Fn(u64, &mut Outcome),
    sum: &Mutex<Sum>,
    bar: &ProgressBar,
) {
    let plan = plan(sweep, seed);
    let mut outcome = simulate(seed, &plan);
    let can_shrink = !outcome.violations.is_empty();
    examine(seed, &mut outcome);
    let mut shrunk = None;
    if sweep.keeps(&outcome.violations) {
        keep(&sweep.dir, seed, &outcome);
    }
    if let Some(first) = outcome.violations.first() {
        let first = abridged(&first.to_string());
        bar.suspend(|| tracing::warn!(seed, %first, "a seed failed"));
    }
    if can_shrink {
        bar.set_message(format!("(seed {seed} failed; minimising its faults)"));
        let needed = shrink(seed, &plan);
        bar.set_message("");

        let (before, after) = (plan.all_steps().count(), needed.len());
        bar.suspend(|| tracing::info!(seed, before, after, "shrank the list of faults"));
        shrunk = Some(needed);
    }
    if sweep.seeds == 1 || !outcome.violations.is_empty() {
        let mut replay = again(sweep, seed, 1, sweep.steps.as_deref());
        if let Some(steps) = &shrunk
            && shrunk != sweep.steps
        {
            replay.push_str(&format!(
                "\n{}  # the fewest faults that fail",
                again(sweep, seed, 1, Some(steps))
            ));
        }
        let path = sweep.dir.join(format!("seed-{seed}.html"));
        match report::write(&path, seed, &plan, &outcome, &replay) {
            Ok(()) => drop(lock(sum).reports.insert(seed, path)),
            Err(error) => tracing::error!(%error, "failed to write the HTML report"),
        }
    }
    let mut sum = lock(sum);
    sum.operations += outcome.operations;
    sum.done += outcome.done;
    sum.unknown += outcome.unknown;
    sum.cases.merge(&outcome.cases);
    sum.coverage.add(&outcome.coverage);
    sum.charges += u64::from(outcome.charges);
    sum.user_cache += outcome.user_cache;
    sum.seconds += outcome.virtual_time.as_secs_f64();
    for (kind, count) in &outcome.faults {
        *sum.faults.entry(kind.as_str()).or_insert(0) += count;
    }
    for variant in &plan.variants {
        *sum.variants.entry(variant.as_str()).or_insert(0) += 1;
    }
    sum.traces.insert(seed, outcome.trace);
    if !outcome.violations.is_empty() {
        sum.failed.push((seed, outcome.violations, shrunk));
    }
    let (finished, failed) = (sum.traces.len(), sum.failed.len());
    if bar.is_hidden() && finished.is_multiple_of(PROGRESS_SEEDS) {
        let total = (sweep.seeds != u64::MAX).then_some(sweep.seeds);
        tracing::info!(finished, total, failed, "sweep in progress");
    }
}

/// Writes all that it takes to check a seed again: its history, the times of its faults, and the change feeds.
pub fn keep(dir: &Path, seed: u64, outcome: &Outcome) {
    let path = dir.join(format!("seed-{seed}.jsonl"));
    let write = || -> anyhow::Result<()> {
        history::write(&path, &outcome.entries)?;
        history::write(&feed::path_of(&path), &outcome.shown)?;
        for (part, lines) in &outcome.records {
            if let Part::Standalone(name) = part {
                history::write(&record::path_of(&path, name), lines)?;
            }
        }
        Ok(outcome.log.write(&FaultLog::path_of(&path))?)
    };
    if let Err(error) = write() {
        tracing::error!(path = %path.display(), error = format!("{error:#}"), "failed to save the history");
    }
}

/// The fewest faults that still make the seed fail, found by leaving out ever smaller parts.
fn shrink(seed: u64, plan: &Plan) -> Vec<usize> {
    let mut kept: Vec<usize> = plan.all_steps().map(|step| step.number).collect();
    let is_long = plan.variants.contains(&Variant::HourLong);
    let (mut runs, runs_max) = (0, if is_long { LONG_SHRINK_RUNS_MAX } else { SHRINK_RUNS_MAX });
    let mut part = kept.len().div_ceil(2);
    while part > 0 && runs < runs_max {
        let mut smaller = false;
        let mut from = 0;
        while from < kept.len() && runs < runs_max {
            let mut tried = kept.clone();
            tried.drain(from..(from + part).min(tried.len()));
            runs += 1;
            if simulate(seed, &plan.clone().only(&tried)).violations.is_empty() {
                from += part;
            } else {
                kept = tried;
                smaller = true;
            }
        }
        if !smaller {
            part /= 2;
        }
        part = part.min(kept.len());
    }
    kept
}

pub fn verdict(sweep: &Sweep, sum: &Sum) -> Verdict {
    let mut verdict = Verdict::new(sweep.dir.clone());
    verdict.length = Length::Virtual { virtual_hours: sum.seconds / 3_600.0 };
    verdict.operations = sum.operations;
    verdict.injected = sweep.choice.injected.map(|bug| bug.name);
    verdict.has_histories = sweep.keeps_all || !sum.reports.is_empty();
    verdict.faults = sum.faults.iter().map(|(&kind, &count)| (kind.to_owned(), count)).collect();
    verdict.variants = sum.variants.clone();
    verdict.checkers = sum.cases.clone();
    verdict.seeds = Some(Seeds { first: sweep.first, count: sweep.seeds });
    verdict.trace = sum.traces.get(&sweep.first).filter(|_| sweep.seeds == 1).cloned();
    let only: Vec<super::Kind> = sweep.choice.only.iter().copied().collect();
    let wanted = if only.is_empty() { super::Kind::DRAWN } else { &only };
    let missing = wanted.iter().filter(|kind| !sum.faults.contains_key(kind.as_str()));
    verdict.not_run = missing.map(|kind| kind.as_str().to_owned()).collect();
    // One seed is a replay, and may draw only some of the chosen faults.
    if !only.is_empty() && sweep.seeds > 1 && sweep.steps.is_none() && !verdict.not_run.is_empty() {
        let what = format!("{} never happened: run more seeds", verdict.not_run.join(", "));
        verdict.fail(&sweep.source(), &sweep.replay(), &Violation::new("coverage", what));
    }
    for (seed, violations, shrunk) in &sum.failed {
        let replay = again(sweep, *seed, 1, shrunk.as_deref().or(sweep.steps.as_deref()));
        // The limit must not hide a broken promise behind undecided cases.
        let mut worst_first: Vec<&Violation> = violations.iter().collect();
        worst_first.sort_by_key(|violation| Reverse(Conclusion::of(violation)));
        for violation in worst_first.into_iter().take(REPORTED_MAX) {
            verdict.fail(&Source::Seed(*seed), &replay, violation);
        }
    }
    // With chosen steps, a pass is an answer: the bug needs another fault.
    if let Some(bug) = sweep.choice.injected
        && sum.failed.is_empty()
        && sweep.steps.is_none()
    {
        let what = format!("the injected bug {} was not found: run more seeds", bug.name);
        verdict.fail(&sweep.source(), &sweep.replay(), &Violation::new("coverage", what));
    }
    for (seed, page) in &sum.reports {
        verdict.link(&Source::Seed(*seed), page);
    }
    for what in sum.cases.over_limit() {
        verdict.fail(&sweep.source(), &sweep.replay(), &what);
    }
    // One seed may get little done because of its faults, but all together must decide enough to show anything.
    let too_little = coverage::of_counts(sum.operations, sum.done, sum.unknown);
    if let Some(what) = too_little.filter(|_| sweep.seeds > 1) {
        verdict.fail(&sweep.source(), &sweep.replay(), &what);
    }
    verdict.coverage = sum.coverage.0.clone();
    if sweep.is_full() {
        for what in sum.coverage.check().iter().chain(&sum.cases.idle(RARE_CHECKERS)) {
            verdict.fail(&sweep.source(), &sweep.replay(), what);
        }
    }
    verdict.user_cache = sweep.tiny_user_cache.then_some(sum.user_cache);
    if let Some(what) = verdict.user_cache.and_then(user_cache::Counts::idle) {
        verdict.fail(&sweep.source(), &sweep.replay(), &what);
    }
    verdict
}

//! The verdict of a command, for programs and for people.
//!
//! The last line of the JSON output is the whole verdict, with the keys that scripts rely on.

mod abridged;
pub mod calls;
mod conclusion;
pub mod findings;
pub mod page;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::time::Duration;

use rowlock_jepsen_base::history;
use rowlock_jepsen_base::history::faults::{FaultLog, Kind};
use rowlock_jepsen_base::history::setup::Setup;
use rowlock_jepsen_base::history::workloads::Workload;
use rowlock_jepsen_checker::cases::{Cases, Count};
use rowlock_jepsen_checker::setup::Evidence;
use rowlock_jepsen_checker::{Violation, coverage, user_cache};
use serde::Serialize;

pub use abridged::abridged;
pub use conclusion::Conclusion;

/// Format of a verdict.
#[derive(Clone, Copy, PartialEq, Eq, Debug, clap::ValueEnum)]
pub enum Output {
    Json,
    Table,
}

/// Returns the folder for a command's files: the given one, or one below the system's temporary folder.
pub fn folder(given: Option<&Path>, command: &str) -> PathBuf {
    let name = format!("rowlock-{command}-{}", std::process::id());
    given.map_or_else(|| std::env::temp_dir().join(name), Path::to_owned)
}

/// Why a kind of fault did not happen.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum NotRun {
    /// It would have happened in a longer run.
    NoTime,
    /// It can't be caused here, for this reason.
    Impossible(String),
}

impl NotRun {
    pub fn as_str(&self) -> &str {
        match self {
            Self::NoTime => "the run was too short",
            Self::Impossible(why) => why,
        }
    }
}

/// The set-up of a run on real processes, and the nodes' evidence of it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct RunSetup {
    pub seed: u64,
    pub nodes: u64,
    pub api_servers: u64,
    #[serde(flatten)]
    pub drawn: Setup,
    pub feed_changes: Option<u64>,
    pub evidence: Evidence,
}

impl std::fmt::Display for RunSetup {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} nodes, {} API servers, {}", self.nodes, self.api_servers, self.drawn)?;
        if let Some(changes) = self.feed_changes {
            write!(f, ", feed_changes {changes}")?;
        }
        write!(f, "; evidence: {}", self.evidence)
    }
}

/// Result of a run on real processes.
#[derive(Debug)]
pub struct Outcome {
    /// Of all workloads.
    pub operations: usize,
    pub rate: u64,
    /// Number of calls done, or feed lines shown, of each workload.
    pub workloads: BTreeMap<Workload, usize>,
    pub setup: RunSetup,
    pub faults: BTreeMap<Kind, u64>,
    pub operations_under_faults: BTreeMap<Kind, usize>,
    /// Kinds that did not happen, and why.
    pub not_run: BTreeMap<Kind, NotRun>,
    pub violations: Vec<Violation>,
    pub cases: Cases,
    pub history: PathBuf,
    /// The run as a page for people.
    pub page: PathBuf,
    pub length: Duration,
}

/// Origin of a finding. The name of the variant is the key in the verdict.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Source {
    /// One simulation.
    Seed(u64),
    /// A run on real processes, a history, or several of these.
    Run(String),
}

impl std::fmt::Display for Source {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Seed(seed) => write!(f, "seed {seed}"),
            Self::Run(run) => write!(f, "run {run}"),
        }
    }
}

/// One finding, and the command that repeats it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct Failure {
    #[serde(flatten)]
    pub of: Source,
    pub what: String,
    pub replay: String,
    pub conclusion: Conclusion,
    /// The HTML page that shows it, unless that could not be written.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub report: Option<PathBuf>,
}

/// Total duration, in the time of the runs: real or virtual.
#[derive(Clone, Copy, PartialEq, Debug, Serialize)]
#[serde(untagged)]
pub enum Length {
    Real { minutes: f64 },
    Virtual { virtual_hours: f64 },
}

impl std::fmt::Display for Length {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Real { minutes } => write!(f, "{minutes:.1} minutes"),
            Self::Virtual { virtual_hours } => write!(f, "{virtual_hours:.2} virtual hours"),
        }
    }
}

/// The consecutive seeds that were simulated.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
pub struct Seeds {
    pub first: u64,
    pub count: u64,
}

/// Result of a command.
#[derive(Clone, PartialEq, Debug, Serialize)]
pub struct Verdict {
    pub ok: bool,
    pub operations: usize,
    /// Operations a second, over all runs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rate: Option<u64>,
    pub faults: BTreeMap<String, u64>,
    pub not_run: Vec<String>,
    #[serde(flatten)]
    pub length: Length,
    pub failures: Vec<Failure>,
    pub histories: PathBuf,
    /// Says why a verdict is not `ok`.
    pub conclusion: Conclusion,
    /// Of runs on real processes: the operations that met each kind of fault.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub operations_under_faults: BTreeMap<Kind, usize>,
    #[serde(skip_serializing_if = "Cases::is_empty")]
    pub checkers: Cases,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub seeds: Option<Seeds>,
    /// The name of the bug that `sim --inject` switched on.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub injected: Option<&'static str>,
    /// Number of simulated seeds with each variant.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub variants: BTreeMap<&'static str, u64>,
    /// Hash of the run, if only one seed was simulated.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub trace: Option<String>,
    /// Number of calls done, or feed lines shown, of each workload.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub workloads: BTreeMap<Workload, usize>,
    /// Of simulations: counts during faults, by command or probe and then by outcome.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub coverage: BTreeMap<&'static str, BTreeMap<&'static str, u64>>,
    /// Present if the user cache was tiny.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub user_cache: Option<user_cache::Counts>,
    /// One for each run on real processes.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub setups: Vec<RunSetup>,
    /// False if the command saved no history.
    #[serde(skip)]
    pub has_histories: bool,
    /// Of all runs.
    #[serde(skip)]
    seconds: u64,
    /// Faults that could have been caused, and for which some run had no time.
    #[serde(skip)]
    late: BTreeSet<Kind>,
}

impl Verdict {
    pub fn new(histories: PathBuf) -> Self {
        Self {
            ok: true,
            operations: 0,
            rate: None,
            faults: BTreeMap::new(),
            not_run: Vec::new(),
            length: Length::Real { minutes: 0.0 },
            failures: Vec::new(),
            histories,
            conclusion: Conclusion::Passed,
            operations_under_faults: BTreeMap::new(),
            checkers: Cases::default(),
            seeds: None,
            injected: None,
            variants: BTreeMap::new(),
            trace: None,
            workloads: BTreeMap::new(),
            coverage: BTreeMap::new(),
            user_cache: None,
            setups: Vec::new(),
            has_histories: true,
            seconds: 0,
            late: BTreeSet::new(),
        }
    }

    /// Adds one run.
    pub fn add(&mut self, of: &Source, replay: &str, outcome: &Outcome) {
        self.operations += outcome.operations;
        if let Length::Real { minutes } = &mut self.length {
            *minutes += outcome.length.as_secs_f64() / 60.0;
        }
        self.seconds += outcome.length.as_secs();
        let operations = u64::try_from(self.operations).unwrap_or(u64::MAX);
        self.rate = Some(operations / self.seconds.max(1));
        for (kind, count) in &outcome.faults {
            *self.faults.entry(kind.to_string()).or_insert(0) += count;
        }
        for (kind, count) in &outcome.operations_under_faults {
            *self.operations_under_faults.entry(*kind).or_insert(0) += count;
        }
        for (workload, done) in &outcome.workloads {
            *self.workloads.entry(*workload).or_insert(0) += done;
        }
        if outcome.setup.drawn.has_tiny_user_cache() {
            *self.user_cache.get_or_insert_default() += outcome.setup.evidence.user_cache;
        }
        self.setups.push(outcome.setup.clone());
        self.not_run.extend(outcome.not_run.keys().map(ToString::to_string));
        let late = outcome.not_run.iter().filter(|(_, why)| **why == NotRun::NoTime);
        self.late.extend(late.map(|(kind, _)| *kind));
        for violation in &outcome.violations {
            self.fail(of, replay, violation);
        }
        self.checkers.merge(&outcome.cases);
        self.link(of, &outcome.page);
    }

    /// Names the page that shows the failures of one run.
    pub fn link(&mut self, of: &Source, page: &Path) {
        for failure in self.failures.iter_mut().filter(|it| it.of == *of) {
            failure.report = Some(page.to_owned());
        }
    }

    /// Writes one page into `dir` for the failures that have none: those of a whole sweep, or of an aborted run, with as much
    /// of its history as `dir` has.
    pub fn report_rest(&mut self, dir: &Path) {
        let rest: Vec<&mut Failure> =
            self.failures.iter_mut().filter(|it| it.report.is_none()).collect();
        let Some(first) = rest.first() else { return };
        let violation = |failure: &&mut Failure| Violation {
            undecided: failure.conclusion == Conclusion::Inconclusive,
            ..Violation::new("verdict", format!("{}: {}", failure.of, failure.what))
        };
        let violations: Vec<Violation> = rest.iter().map(violation).collect();
        let file = dir.join("history.jsonl");
        let asked = history::asked(&history::read(&file).unwrap_or_default());
        let log = FaultLog::read(&FaultLog::path_of(&file)).unwrap_or_default();
        let about = page::About {
            length: Duration::from_nanos(asked.iter().map(|it| it.start_ns).max().unwrap_or(0)),
            faults: page::Period::all_of(&log),
            text: format!("{} operations in {}.", self.operations, self.length),
            replay: &first.replay,
            violations: &violations,
            cases: self.checkers.clone(),
            ..page::About::default()
        };
        let path = dir.join("verdict.html");
        match page::write(&path, &asked, &about) {
            Ok(()) => rest.into_iter().for_each(|it| it.report = Some(path.clone())),
            Err(error) => tracing::error!(%error, "failed to write the HTML report"),
        }
    }

    pub fn fail(&mut self, of: &Source, replay: &str, violation: &Violation) {
        let conclusion = Conclusion::of(violation);
        self.ok = false;
        self.conclusion = self.conclusion.max(conclusion);

        self.failures.push(Failure {
            of: of.clone(),
            what: violation.to_string(),
            replay: replay.to_owned(),
            conclusion,
            report: None,
        });
    }

    /// Reports something that could not be carried out. That is no finding about the cluster, but nothing was shown
    /// either.
    pub fn give_up(&mut self, of: &Source, replay: &str, error: &anyhow::Error) {
        tracing::error!(%of, error = format!("{error:#}"), "the run could not be completed");
        self.fail(of, replay, &Violation::aborted(error));
    }

    /// Makes the verdict inconclusive if, in all runs together, too few operations met a kind of fault.
    pub fn require_operations(&mut self, of: &Source, replay: &str, operations_min: usize) {
        for violation in coverage::barely_tested(&self.operations_under_faults, operations_min) {
            self.fail(of, replay, &violation);
        }
    }

    /// Fails the verdict for each fault that happened in none of the runs, if it can be caused here or was `chosen`.
    pub fn insist(&mut self, of: &Source, replay: &str, chosen: &[Kind]) {
        for kind in chosen {
            if !self.faults.contains_key(kind.as_str()) && !self.late.contains(kind) {
                let what =
                    format!("{kind} was chosen, but never happened: see `run --list` and the log");
                self.fail(of, replay, &Violation::new("coverage", what));
            }
        }
        for kind in self.overdue() {
            let what = format!("there was no time for {kind}: run it for longer");
            self.fail(of, replay, &Violation::new("coverage", what));
        }
        self.late.clear();
    }

    /// Returns the faults for which no run has had time.
    pub fn overdue(&self) -> Vec<Kind> {
        self.late.iter().copied().filter(|kind| !self.faults.contains_key(kind.as_str())).collect()
    }

    /// Lists once each the faults that happened in no run.
    pub fn close(&mut self) {
        let happened = |kind: &String| self.faults.contains_key(kind);
        self.not_run.retain(|kind| !happened(kind));
        self.not_run.sort();
        self.not_run.dedup();
    }

    /// For people.
    pub fn table(&self) -> String {
        let mut text = format!(
            "{}: {} operations in {}{}\n",
            self.conclusion.headline(),
            self.operations,
            self.length,
            self.rate.map(|rate| format!(", {rate} a second")).unwrap_or_default()
        );
        if self.conclusion == Conclusion::Inconclusive {
            text.push_str("  no broken promise was found, but the run proved too little\n");
        }
        if let Some(Seeds { first, count }) = self.seeds {
            text.push_str(&format!("  seeds: {count}, beginning with {first}\n"));
        }
        if let Some(bug) = self.injected {
            text.push_str(&format!("  injected bug: {bug}\n"));
        }
        for setup in &self.setups {
            text.push_str(&format!("  set-up of seed {}: {setup}\n", setup.seed));
        }
        for (variant, count) in &self.variants {
            text.push_str(&format!("    {variant}: {count}\n"));
        }
        let workloads: Vec<String> =
            self.workloads.iter().map(|(workload, done)| format!("{workload} {done}")).collect();
        if !workloads.is_empty() {
            text.push_str(&format!("  successful calls by workload: {}\n", workloads.join(", ")));
        }
        for outcome in self.coverage.values().flat_map(BTreeMap::keys).collect::<BTreeSet<_>>() {
            let counts = self.coverage.values().filter_map(|counts| counts.get(outcome));
            let (all, seen) = (counts.clone().count(), counts.filter(|&&times| times > 0).count());
            let kinds = if *outcome == "reached" { "rare branches" } else { "commands" };
            text.push_str(&format!("  {kinds} {outcome} during faults: {seen} of {all}\n"));
        }
        if let Some(user_cache::Counts { loads, evictions }) = self.user_cache {
            text.push_str(&format!("  user cache: {loads} loads, {evictions} evictions\n"));
        }
        for (kind, count) in &self.faults {
            let operations =
                kind.parse::<Kind>().ok().and_then(|kind| self.operations_under_faults.get(&kind));
            let load = operations.map(|operations| format!("  met by {operations} operations"));
            text.push_str(&format!("  {kind:<20} {count:>5}{}\n", load.unwrap_or_default()));
        }
        if !self.not_run.is_empty() && self.injected.is_none() {
            text.push_str(&format!("  not run: {}\n", self.not_run.join(", ")));
        }
        if !self.checkers.is_empty() {
            text.push_str("  checker             checked  undecided  limit\n");
        }
        for (check, Count { unit, checked, undecided, undecided_max }) in self.checkers.counts() {
            text.push_str(&format!(
                "  {check:<17} {checked:>9} {undecided:>10} {undecided_max:>6}  {unit}\n"
            ));
        }

        let is_same_run =
            |one: &Failure, next: &Failure| one.replay == next.replay && one.report == next.report;
        for failures in self.failures.chunk_by(is_same_run) {
            for failure in failures {
                text.push_str(&format!("{}: {}\n", failure.of, abridged(&failure.what)));
            }
            text.push_str(&format!("  replay: {}\n", failures[0].replay));
            if let Some(report) = &failures[0].report {
                text.push_str(&format!("  report: {}\n", report.display()));
            }
        }
        if self.has_histories {
            text.push_str(&format!("histories: {}\n", self.histories.display()));
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn report_of_an_aborted_run_shows_its_recorded_faults() {
        let dir = tempfile::tempdir().unwrap();
        let target = "node 17".to_owned();
        let fault = history::faults::Fault { kind: Kind::Pause, target, start_ns: 1, end_ns: 2 };
        let log = FaultLog { faults: vec![fault], recorded: true, ..FaultLog::default() };
        log.write(&FaultLog::path_of(&dir.path().join("history.jsonl"))).unwrap();
        let mut verdict = Verdict::new("h".into());
        verdict.give_up(&Source::Seed(1), "again", &anyhow::anyhow!("interrupted"));
        verdict.report_rest(dir.path());
        let page = std::fs::read_to_string(verdict.failures[0].report.as_ref().unwrap()).unwrap();
        assert!(page.contains("node 17"));
    }

    #[test]
    fn fault_that_never_ran_is_reported() {
        let mut verdict = Verdict::new("h".into());
        verdict.late = [Kind::Pause, Kind::KillAll].into();
        verdict.faults.insert("pause".to_owned(), 1);
        verdict.insist(&Source::Run("all".to_owned()), "again", &[Kind::KillAll]);
        let reported: Vec<&str> = verdict.failures.iter().map(|it| it.what.as_str()).collect();
        assert_eq!(reported, ["coverage: there was no time for kill-all: run it for longer"]);
        assert!(!verdict.ok);
    }

    #[test]
    fn chosen_fault_that_is_impossible_here_fails_the_verdict() {
        let mut verdict = Verdict::new("h".into());
        verdict.faults.insert("pause".to_owned(), 1);
        verdict.insist(
            &Source::Run("all".to_owned()),
            "again",
            &[Kind::Pause, Kind::RollingUpgrade],
        );
        let [failure] = verdict.failures.as_slice() else { panic!("{verdict:?}") };
        assert!(!verdict.ok && failure.what.contains("rolling-upgrade was chosen"));
    }

    #[test]
    fn the_verdict_has_the_keys_that_scripts_rely_on() {
        let mut verdict = Verdict::new("h".into());
        verdict.faults.insert("pause".to_owned(), 2);
        verdict.not_run = vec!["pause".to_owned(), "kill-all".to_owned()];
        let violation = Violation::new("blind", "no order".to_owned());
        verdict.fail(&Source::Run("1".to_owned()), "rowlock-jepsen run --seed 1", &violation);
        verdict.fail(&Source::Seed(7), "rowlock-jepsen sim --seed 7", &violation);
        verdict.close();
        let json = serde_json::to_value(&verdict).unwrap();
        let keys: Vec<&String> = json.as_object().unwrap().keys().collect();
        let expected = [
            "ok",
            "operations",
            "faults",
            "not_run",
            "minutes",
            "failures",
            "histories",
            "conclusion",
        ];
        assert_eq!(keys, expected);
        assert_eq!(json["ok"], false);
        let replay = "rowlock-jepsen run --seed 1";
        let failure = json!({"run": "1", "what": "blind: no order", "replay": replay, "conclusion": "violated"});
        assert_eq!(json["failures"][0], failure);
        let replay = "rowlock-jepsen sim --seed 7";
        let failure = json!({"seed": 7, "what": "blind: no order", "replay": replay, "conclusion": "violated"});
        assert_eq!(json["failures"][1], failure);
        assert!(!verdict.not_run.contains(&"pause".to_owned()));
        assert!(verdict.not_run.contains(&"kill-all".to_owned()));
    }
}

//! A run as a web page: requests, answers and faults over time, and the results of the checks.
//!
//! Owns: the data of the page, and putting it into the template. Must not: check results.
//!
//! Invariant: the page is one file, and loads nothing else.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use rowlock_jepsen_base::history::faults::{Fault, FaultLog, Kind};
use rowlock_jepsen_base::history::workloads::Workload;
use rowlock_jepsen_base::history::{Asked, Function, Operation, Outcome, Value};
use rowlock_jepsen_checker::cases::{Cases, Count};
use rowlock_jepsen_checker::{CHECKS, Violation};
use serde::Serialize;

use super::calls::{self, Call};
use super::{Conclusion, NotRun};

const TEMPLATE: &str = include_str!("page.html");
const DATA: &str = "/*DATA*/";
const NANOS_PER_TICK: u64 = 100_000;
/// Findings of one check that are shown with their calls.
const DETAILED_MAX: usize = 3;

/// Details that a page shows besides the requests.
#[derive(Debug, Default)]
pub struct About<'a> {
    pub text: String,
    pub replay: &'a str,
    pub length: Duration,
    pub faults: Vec<Period>,
    pub not_run: BTreeMap<Kind, NotRun>,
    pub violations: &'a [Violation],
    pub cases: Cases,
    /// Needed only if there are violations.
    pub calls: Vec<Call>,
    /// Number of calls done, or feed lines shown, of each workload.
    pub workloads: BTreeMap<Workload, usize>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Data<'a> {
    about: &'a str,
    replay: &'a str,
    seconds: f64,
    /// Start, counted from the one before, and duration, in tenths of a millisecond; outcome.
    operations: Vec<(u64, u64, u8)>,
    faults: &'a [Period],
    conclusion: Conclusion,
    failures: Vec<Finding<'a>>,
    cases: BTreeMap<&'static str, Count>,
    /// The property that each check checks.
    checks: BTreeMap<&'a str, &'a str>,
    not_run: Vec<(&'a str, &'a str)>,
    workloads: Vec<(&'a str, usize, &'a str)>,
}

/// A fault on the timeline, in seconds.
#[derive(Clone, Debug, Serialize)]
pub struct Period {
    kind: String,
    target: String,
    start: f64,
    end: f64,
}

impl Period {
    pub fn new(kind: &str, target: String, start: Duration, end: Duration) -> Self {
        Self { kind: kind.to_owned(), target, start: start.as_secs_f64(), end: end.as_secs_f64() }
    }

    pub fn all_of(log: &FaultLog) -> Vec<Self> {
        let time = Duration::from_nanos;
        let named = |it: &Fault| {
            Self::new(it.kind.as_str(), it.target.clone(), time(it.start_ns), time(it.end_ns))
        };
        let simulated = log.unrest.iter().enumerate().map(|(number, &(start, end))| {
            let kind = log.unrest_kinds.get(number).map_or("simulated", String::as_str);
            Self::new(kind, String::new(), time(start), time(end))
        });
        log.faults.iter().map(named).chain(simulated).collect()
    }
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Finding<'a> {
    check: &'a str,
    what: &'a str,
    at_ns: Option<u64>,
    state: &'a [(String, String)],
    steps: Vec<Step<'a>>,
    calls: Vec<&'a Call>,
}

/// An operation at the end of a failed search.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Step<'a> {
    fits: bool,
    log_time_ms: Option<u64>,
    process: u64,
    f: Function,
    start_ns: u64,
    end_ns: Option<u64>,
    value: &'a Value,
}

fn findings<'a>(about: &'a About<'_>) -> Vec<Finding<'a>> {
    let step = |op: &'a Operation, fits| Step {
        fits,
        log_time_ms: op.at.map(|at| at.log_time_ms),
        process: op.process,
        f: op.f,
        start_ns: op.invoke_ns,
        end_ns: op.return_ns.filter(|_| op.outcome != Outcome::Unknown),
        value: &op.value,
    };
    let mut seen: BTreeMap<&str, usize> = BTreeMap::new();
    let finding = |it: &'a Violation| {
        let seen = seen.entry(it.check).or_default();
        *seen += 1;
        let calls =
            if *seen <= DETAILED_MAX { calls::related(&about.calls, it) } else { Vec::new() };
        let fitting = it.fitting.iter().map(|op| step(op, true));
        let steps = fitting.chain(it.stuck.iter().map(|op| step(op, false))).collect();
        Finding { check: it.check, what: &it.what, at_ns: it.at_ns, state: &it.state, steps, calls }
    };
    // Findings with a state explain most.
    let mut violations: Vec<&Violation> = about.violations.iter().collect();
    violations.sort_by_key(|it| (it.state.is_empty(), it.at_ns.unwrap_or(u64::MAX)));
    violations.into_iter().map(finding).collect()
}

/// Start, duration and outcome of each operation, by start. The reads that end a run are not shown.
fn operations(asked: &[Asked], until_ns: u64) -> Vec<(u64, u64, u8)> {
    let shown = |asked: &Asked| {
        let outcome = match asked.outcome {
            Outcome::Done => 0,
            Outcome::Refused => 1,
            Outcome::Undecided => 2,
            Outcome::Unknown => 3,
        };
        let start = asked.start_ns / NANOS_PER_TICK;
        (start, (asked.end_ns / NANOS_PER_TICK).saturating_sub(start), outcome)
    };
    let mut found: Vec<_> =
        asked.iter().filter(|asked| asked.start_ns < until_ns).map(shown).collect();
    found.sort_unstable();
    let mut last = 0;
    for (start, _, _) in &mut found {
        let later = *start - last;
        last = *start;
        *start = later;
    }
    found
}

/// Returns the page of a run.
pub fn page(asked: &[Asked], about: &About<'_>) -> serde_json::Result<String> {
    let until_ns = u64::try_from(about.length.as_nanos()).unwrap_or(u64::MAX);
    let data = Data {
        about: &about.text,
        replay: about.replay,
        seconds: about.length.as_secs_f64(),
        operations: operations(asked, until_ns),
        faults: &about.faults,
        conclusion: Conclusion::of_all(about.violations),
        failures: findings(about),
        cases: about.cases.counts(),
        workloads: about
            .workloads
            .iter()
            .map(|(workload, done)| (workload.as_str(), *done, workload.describe()))
            .collect(),
        checks: CHECKS.iter().copied().collect(),
        not_run: about.not_run.iter().map(|(kind, why)| (kind.as_str(), why.as_str())).collect(),
    };
    // Text of a node's log may contain something that ends the script.
    let data = serde_json::to_string(&data)?.replace('<', "\\u003c");
    Ok(TEMPLATE.replacen(DATA, &data, 1))
}

/// Writes the page of a run, and creates its folder.
pub fn write(path: &Path, asked: &[Asked], about: &About<'_>) -> std::io::Result<()> {
    path.parent().map_or(Ok(()), std::fs::create_dir_all)?;
    std::fs::write(path, page(asked, about)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn page_is_self_contained_and_holds_the_history() {
        let asked = |start_ns, end_ns, outcome| Asked { start_ns, end_ns, outcome };
        let asked = [
            asked(1_500_000, 2_000_000, Outcome::Done),
            asked(1_000_000, 4_000_000, Outcome::Unknown),
            asked(9_000_000_000, 9_000_000_100, Outcome::Done),
        ];
        let length = Duration::from_secs(2);
        assert_eq!(operations(&asked, 2_000_000_000), [(10, 30, 3), (5, 5, 0)]);
        let violations = [Violation::new("cluster", "said </script>".to_owned())];
        let about = About {
            text: "Seed 1.".to_owned(),
            replay: "rowlock-jepsen run --seed 1",
            length,
            not_run: BTreeMap::from([(Kind::PowerCut, NotRun::Impossible("no root".to_owned()))]),
            violations: &violations,
            workloads: BTreeMap::from([(Workload::Queue, 12)]),
            ..About::default()
        };
        let page = page(&asked, &about).unwrap();
        assert!(
            page.contains("said \\u003c/script>")
                && page.contains("[\"queue\",12,")
                && page.contains("[\"power-cut\",\"no root\"]")
        );
        assert!(!page.contains(DATA));
        for outside in ["http:", "https:", "src=", "href=", "url(", "@import"] {
            assert!(!page.contains(outside), "{outside}");
        }
    }
}

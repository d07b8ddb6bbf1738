//! The command `check`: runs the checkers on saved histories.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rowlock_jepsen_base::history;
use rowlock_jepsen_base::history::faults::FaultLog;
use rowlock_jepsen_base::history::workloads::{WEB_CARTS, WEB_CROWD, Workload};
use rowlock_jepsen_checker::analysis::Analysis;
use rowlock_jepsen_checker::{Violation, feed, final_state, record, recovery, restore};
use rowlock_jepsen_report::{Length, Source, Verdict, calls, page};
use rowlock_jepsen_sim::age;
use rowlock_jepsen_workload::{http, standalone};

pub fn run(files: &[PathBuf], reports: &Path, allows_incomplete: bool) -> Verdict {
    let dir = files.first().and_then(|file| file.parent()).map(Path::to_owned).unwrap_or_default();
    let mut verdict = Verdict::new(dir);
    verdict.has_histories = false;
    let flags = if allows_incomplete { " --allow-incomplete" } else { "" };

    let mut length = Duration::ZERO;
    for (number, file) in (1..).zip(files).filter(|(_, file)| !lies_beside_one_of(file, files)) {
        let name = file.display().to_string();
        let (of, replay) =
            (Source::Run(name.clone()), format!("rowlock-jepsen check {name}{flags}"));
        match analyze(file) {
            Ok(mut checked) => {
                if checked.counts.total == 0 {
                    let what = "the history has no operations".to_owned();
                    checked.violations.push(Violation::new("coverage", what));
                }
                if !allows_incomplete {
                    checked.violations.extend(missing_final_reads(&checked));
                }
                checked.cases.note_failures(&checked.violations);
                checked.violations.extend(checked.cases.over_limit());
                verdict.checkers.merge(&checked.cases);
                verdict.operations += checked.counts.total;
                length += length_of(&checked);
                for violation in &checked.violations {
                    verdict.fail(&of, &replay, violation);
                }
                if !checked.violations.is_empty() {
                    let page = reports.join(format!("report-{number}.html"));
                    match write_report(&page, file, &replay, checked) {
                        Ok(()) => verdict.link(&of, &page),
                        Err(error) => tracing::error!(%error, "failed to write the HTML report"),
                    }
                }
            }
            Err(error) => verdict.give_up(&of, &replay, &error.into()),
        }
    }
    verdict.length = Length::Real { minutes: length.as_secs_f64() / 60.0 };
    verdict.close();
    verdict.report_rest(reports);
    verdict
}

/// A run that lacks its final reads is inconclusive, and so is its history.
fn missing_final_reads(checked: &Analysis) -> Option<Violation> {
    let unread = final_state::unread(&checked.operations);
    let what = format!(
        "the history has no final read of event {}, so it may hide a lost write. If it is incomplete on purpose, add \
         --allow-incomplete",
        unread.first()?
    );
    Some(Violation::new("coverage", what))
}

/// True for a record `NAME.KIND.jsonl` of a history `NAME.jsonl`, which is checked with it. `*.jsonl` names both.
pub fn lies_beside_one_of(file: &Path, histories: &[PathBuf]) -> bool {
    let history = file.with_extension("").with_extension("jsonl");
    histories.contains(&history)
        && (FaultLog::path_of(&history) == file
            || feed::path_of(&history) == file
            || recovery::path_of(&history) == file
            || record_names().any(|name| record::path_of(&history, name) == file))
}

fn record_names() -> impl Iterator<Item = &'static str> {
    let workloads = Workload::ALL.iter().copied().chain(http::workloads()).map(Workload::as_str);
    let others = [WEB_CARTS, WEB_CROWD, restore::RECORD, restore::sales::RECORD, age::check::CHECK];
    workloads.chain(standalone::ALL.iter().map(|it| it.name)).chain(others)
}

fn length_of(checked: &Analysis) -> Duration {
    let last_ns = checked.asked.iter().map(|it| it.end_ns).max().unwrap_or(0);
    Duration::from_nanos(last_ns.saturating_add(1))
}

/// Checks a history and all records beside it, including the one that only simulations write.
fn analyze(file: &Path) -> Result<Analysis, history::Error> {
    let mut found = standalone::analyze(file, &BTreeMap::new())?;
    age::check_saved(file, &mut found)?;
    Ok(found)
}

fn write_report(path: &Path, file: &Path, replay: &str, checked: Analysis) -> std::io::Result<()> {
    let about = page::About {
        text: format!("History {}.", file.display()),
        replay,
        length: length_of(&checked),
        faults: page::Period::all_of(&FaultLog::read(&FaultLog::path_of(file))?),
        violations: &checked.violations,
        cases: checked.cases,
        calls: calls::read(file, &checked.operations, checked.answered.keys())?,
        workloads: checked.answered,
        ..page::About::default()
    };
    page::write(path, &checked.asked, &about)
}

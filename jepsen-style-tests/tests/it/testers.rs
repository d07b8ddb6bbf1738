//! The tools for testers: chosen plans, standalone workloads, reports and the soak.

use std::collections::BTreeMap;
use std::process::Command;
use std::time::Duration;

use rowlock_jepsen::cli::check;
use rowlock_jepsen_checker::CHECKS;
use rowlock_jepsen_report::calls::Call;
use rowlock_jepsen_report::{Conclusion, Failure};
use rowlock_jepsen_sim::choice::Choice;
use rowlock_jepsen_sim::injected::{BUGS, InjectedBug};
use rowlock_jepsen_sim::parts::Part;
use rowlock_jepsen_sim::sweep::sweep;
use rowlock_jepsen_sim::{Kind, Plan, Sweep, simulate};
use rowlock_jepsen_workload::standalone;
use serde_json::{Value, json};
use tempfile::TempDir;

fn short_sweep(workloads: &str) -> (Sweep, TempDir) {
    let dir = tempfile::tempdir().unwrap();
    let choice = Choice {
        workloads: workloads.split(',').map(|name| name.parse().unwrap()).collect(),
        only: [Kind::Kill].into(),
        length: Some(Duration::from_secs(5)),
        ..Choice::default()
    };
    (Sweep { choice, ..Sweep::new(1, 1, dir.path().to_owned()) }, dir)
}

fn report_of(failure: &Failure) -> Value {
    let page = std::fs::read_to_string(failure.report.as_ref().unwrap()).unwrap();
    let data = page.split_once(r#"type="application/json">"#).unwrap().1;
    serde_json::from_str(data.split_once("</script>").unwrap().0).unwrap()
}

#[test]
fn every_standalone_workload_passes_under_faults_and_from_its_files() {
    for workload in standalone::ALL {
        let (seed, dir) = short_sweep(workload.name);
        let verdict = sweep(&seed).unwrap().verdict;
        assert_eq!(verdict.failures, []);
        let again =
            standalone::analyze(&dir.path().join("seed-1.jsonl"), &BTreeMap::new()).unwrap();
        assert_eq!(again.violations, []);
        for cases in [verdict.checkers, again.cases] {
            assert_eq!(cases.counts()[workload.name].checked, 1);
        }
    }
}

#[test]
fn workloads_beside_the_feed_share_no_request_keys() {
    for workloads in ["feed,lists", "feed,dates,shops"] {
        let (seed, _dir) = short_sweep(workloads);
        assert_eq!(sweep(&Sweep { steps: Some(Vec::new()), ..seed }).unwrap().verdict.failures, []);
    }
}

#[test]
fn manual_shows_the_example_workload_as_it_is() {
    let page = include_str!("../../../docs/test/add-a-checker.md");
    assert!(page.contains(include_str!("../../workload/src/standalone/claims.rs")));
}

#[test]
fn claims_with_two_owners_fail_and_with_none_are_undecided() {
    let check = |end: Value| {
        let claim = |owner| json!({"call": {"of": "a", "ask": owner, "end": end, "start_ns": 1, "end_ns": 2}});
        let mut found = Default::default();
        (standalone::named("claims").unwrap().check)(&["ann", "bob"].map(claim), &mut found)
            .unwrap();
        found.violations.remove(0)
    };
    assert_eq!(check(json!({"done": null})).state, [("owner".to_owned(), "ann".to_owned())]);
    assert!(check(json!("unknown")).undecided);
}

#[test]
fn failed_seed_has_a_report_with_faults_operations_and_the_state_of_the_model() {
    let (mut seed, _dir) = short_sweep("cart");
    seed.choice.injected = InjectedBug::named("live-hold-swept");

    let failures = sweep(&seed).unwrap().verdict.failures;

    assert!(failures.iter().all(|it| it.report == failures[0].report));
    let data = report_of(&failures[0]);
    assert_eq!(data["faults"][0]["kind"], "kill");
    assert!(data["operations"][0].is_array());
    let first = &data["failures"][0];
    assert!(first["state"].to_string().contains("held until"), "{first}");
    assert!(first["atNs"].is_u64() && first["calls"][0].is_object());
    assert_eq!(first["steps"].as_array().unwrap().last().unwrap()["fits"], false);
}

#[test]
fn parts_whose_checks_need_no_record_still_have_calls_for_reports() {
    for part in [Part::Lists, Part::Shops, Part::Upkeep, Part::Waitlist, Part::Room, Part::Terms] {
        let (parts, length) = (vec![part], Duration::from_secs(3));
        let quiet =
            Plan { workers: 0, shoppers: 0, steps: Vec::new(), ..Plan::about(1, &[Kind::Kill]) };
        let outcome = simulate(1, &Plan { parts, length, ..quiet });
        assert_eq!(outcome.violations, [], "{part}");
        let calls = outcome.records[&part].iter().filter_map(Call::of_line).count();
        assert!(calls > 2, "{part} has {calls} calls");
        for check in outcome.cases.counts().keys() {
            assert!(CHECKS.iter().any(|(name, _)| name == check), "{check} is not described");
        }
    }
}

#[test]
fn soak_repeats_its_first_seed_in_another_process_and_leaves_no_files() {
    let dir = tempfile::tempdir().unwrap();
    let line =
        "soak --seed 1 --seeds 2 --seconds 5 --workload cart --only snapshot --output json --data";
    let output = Command::new(env!("CARGO_BIN_EXE_rowlock-jepsen"))
        .args(line.split(' '))
        .arg(dir.path())
        .output()
        .unwrap();
    let verdict: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert!(output.status.success(), "{verdict}");
    assert_eq!(verdict["seeds"], json!({"first": 1, "count": 2}));
    assert_eq!(verdict["checkers"]["determinism"]["checked"], 1);
    assert_eq!(dir.path().read_dir().unwrap().count(), 0);
}

#[test]
fn check_of_all_files_of_a_seed_counts_its_history_once_and_without_final_reads() {
    let (seed, dir) = short_sweep("cart");
    sweep(&seed).unwrap();
    let paths = dir.path().read_dir().unwrap().map(|it| it.unwrap().path());
    let files: Vec<_> = paths.filter(|it| it.extension().unwrap() == "jsonl").collect();
    assert!(files.len() > 1, "{files:?}");
    let output = Command::new(env!("CARGO_BIN_EXE_rowlock-jepsen"))
        .args(["check", "--output", "json"])
        .args(files)
        .output()
        .unwrap();
    let verdict: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert!(output.status.success(), "{verdict}");
    assert!(verdict["minutes"].as_f64().unwrap() > 4.0 / 60.0, "{verdict}");
    let alone = standalone::analyze(&dir.path().join("seed-1.jsonl"), &BTreeMap::new()).unwrap();
    assert_eq!(verdict["operations"], alone.counts.total);
    assert_eq!(alone.asked.len(), alone.counts.total);
}

#[test]
fn list_and_plan_end_quietly_if_their_reader_has_left() {
    for flag in ["--list", "--plan"] {
        let (reader, writer) = std::io::pipe().unwrap();
        drop(reader);
        let output = Command::new(env!("CARGO_BIN_EXE_rowlock-jepsen"))
            .args(["sim", flag])
            .stdout(writer)
            .output()
            .unwrap();
        assert!(output.status.success() && output.stderr.is_empty(), "{output:?}");
    }
}

#[test]
fn every_bug_to_inject_has_a_seed_that_reveals_it() {
    for bug in BUGS {
        assert!(bug.recorded_run().is_some(), "{} needs a test in injected_bugs.rs", bug.name);
    }
}

#[test]
fn half_a_history_is_inconclusive_unless_that_is_allowed() {
    let (seed, dir) = short_sweep("cart");
    sweep(&seed).unwrap();
    let files = [dir.path().join("seed-1.jsonl")];
    let whole = std::fs::read_to_string(&files[0]).unwrap();
    let half: String = whole.split_inclusive('\n').take(whole.lines().count() / 2).collect();
    std::fs::write(&files[0], half).unwrap();
    std::fs::remove_file(dir.path().join("seed-1.feed.jsonl")).unwrap();

    let verdict = check::run(&files, dir.path(), false);

    assert_eq!(verdict.conclusion, Conclusion::Inconclusive);
    assert!(verdict.table().contains("--allow-incomplete"));
    assert_eq!(report_of(&verdict.failures[0])["faults"][0]["kind"], "kill");
    assert_eq!(check::run(&files, dir.path(), true).failures, []);
}

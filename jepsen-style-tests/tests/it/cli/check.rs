//! Tests of `src/cli/check.rs`.

use rowlock_jepsen::cli::check::{lies_beside_one_of, run};
use rowlock_jepsen_base::history;

#[test]
fn invalid_history_file_is_reported() {
    let reports = tempfile::tempdir().unwrap();
    let verdict = run(&["/nowhere.jsonl".into()], reports.path(), false);
    assert!(verdict.failures[0].report.as_ref().unwrap().is_file());
    assert!(!verdict.ok && verdict.failures[0].what.contains("history"), "{verdict:?}");
}

#[test]
fn only_files_with_the_name_of_a_record_are_read_as_one() {
    let is_record = |file: &str| lies_beside_one_of(file.as_ref(), &["a.jsonl".into()]);
    for kind in
        ["faults", "feed", "recovery", "restored-sales", "web", "user-list", "engine", "age"]
    {
        assert!(is_record(&format!("a.{kind}.jsonl")), "{kind}");
    }
    assert!(!["a.jsonl", "a.bad.jsonl", "b.feed.jsonl"].into_iter().any(is_record));
}

#[test]
fn empty_history_fails_its_check() {
    let dir = tempfile::tempdir().unwrap();
    let files = [dir.path().join("history.jsonl")];
    std::fs::write(&files[0], "").unwrap();
    let verdict = run(&files, dir.path(), false);
    assert!(!verdict.ok && verdict.failures[0].what.contains("no operations"), "{verdict:?}");
}

#[test]
fn check_judges_a_saved_age_record() {
    use rowlock_jepsen_checker::record::{Call, End, path_of};
    use rowlock_jepsen_sim::age::check::{Lifetime, Line, Sight};

    let dir = tempfile::tempdir().unwrap();
    let files = [dir.path().join("seed-7.jsonl")];
    std::fs::write(&files[0], "").unwrap();
    let failure = |at_ms| {
        let lifetime = Lifetime { kept_until_ms: 10, ended_by_ms: 20 };
        let sight = Sight { has_ended: true, asked_ms: at_ms, answered_ms: at_ms };
        let line = Line::Call(Call::new("a key", lifetime, End::Done(sight)));
        history::write(&path_of(&files[0], "age"), &[line]).unwrap();
        run(&files, dir.path(), false).failures.into_iter().find(|it| it.what.contains("a key"))
    };
    assert!(failure(15).is_none());
    let page = std::fs::read_to_string(failure(5).unwrap().report.unwrap()).unwrap();
    assert!(page.contains("a key ended early") && page.contains("had ended"));
}

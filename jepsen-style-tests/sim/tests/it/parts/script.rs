//! Tests of `src/parts/script.rs`.

use rowlock_client::Error;
use rowlock_jepsen_checker::Violation;
use rowlock_jepsen_checker::cases::Cases;
use rowlock_jepsen_checker::record::Call;
use rowlock_jepsen_sim::parts::Part;
use rowlock_jepsen_sim::parts::script::{Ask, Line, Stop, check, end_of, expect};

fn checked(runs: Vec<Result<(), Stop>>) -> (Vec<Violation>, (usize, usize)) {
    let line =
        |ran| Line::Call(Call { end_ns: 5, ..Call::new("desk-03", Ask::Script, end_of(ran)) });
    let mut cases = Cases::default();
    let found = check(Part::Desk, runs.into_iter().map(line).collect(), &mut cases);
    let found = cases.decided("desk", found);
    let count = cases.counts()["desk"];
    (found, (count.checked, count.undecided))
}

#[test]
fn script_without_an_answer_is_undecided_and_one_of_a_later_version_is_no_case() {
    let runs = vec![Ok(()), Err(Error::Unknown.into()), Err(Stop::OldVersion)];
    assert_eq!(checked(runs), (Vec::new(), (1, 1)));
}

#[test]
fn unexpected_answer_is_a_finding_with_its_script_time_and_both_values() {
    let (found, counts) = checked(vec![expect("seats", 7, 6)]);
    assert_eq!((found[0].check, found[0].at_ns, counts), ("desk", Some(5), (1, 0)));
    assert!(found[0].what.starts_with("desk-03: "), "{}", found[0].what);
    let state =
        [("expected", "6"), ("found", "7")].map(|(it, value)| (it.to_owned(), value.to_owned()));
    assert_eq!(found[0].state, state);
}

//! Tests of `src/coverage.rs`.

use rowlock_jepsen_base::history::faults::FaultLog;
use rowlock_jepsen_checker::coverage::{Counts, check};

#[test]
fn a_run_of_few_answers_is_refused() {
    let log = FaultLog { recorded: true, ..FaultLog::default() };
    let wrong = |done, unknown| check(Counts { total: 100, done, unknown }, &log).len();
    assert_eq!((wrong(30, 5), wrong(29, 5), wrong(30, 6)), (0, 1, 1));
}

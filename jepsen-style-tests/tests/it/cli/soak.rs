//! Tests of `src/cli/soak.rs`.

use rowlock_jepsen::cli::soak::{compare, is_repeated};
use rowlock_jepsen_base::history::{self, Entry, Function, Kind, Value};
use rowlock_jepsen_sim::Outcome;

#[test]
fn one_seed_in_fifty_is_repeated_whatever_its_remainder() {
    let repeated: Vec<u64> = (0..5_000).filter(|&number| is_repeated(number)).collect();
    assert_eq!((repeated[0], repeated.len()), (0, 100));
    for divisor in 2..=10 {
        assert!((0..divisor).all(|rest| repeated.iter().any(|it| it % divisor == rest)));
    }
}

#[test]
fn repeat_with_another_trace_fails_at_the_first_difference() {
    let entry = |time_ns| {
        let (key, value) = ("evt".to_owned(), Value::default());
        Entry { process: 1, kind: Kind::Invoke, f: Function::Read, key, value, time_ns, at: None }
    };
    let file = tempfile::NamedTempFile::new().unwrap();
    history::write(file.path(), &[1, 3].map(entry)).unwrap();
    let first =
        Outcome { trace: "a".to_owned(), entries: [1, 2].map(entry).into(), ..Outcome::default() };
    assert_eq!(compare(&first, "a", file.path()).unwrap(), None);
    assert_eq!(compare(&first, "b", file.path()).unwrap().unwrap().at_ns, Some(2));
}

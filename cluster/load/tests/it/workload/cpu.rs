//! Tests of `src/workload/cpu.rs`.

use std::time::Duration;

use rowlock_cluster_load::workload::cpu::{process, used_by};

#[test]
fn work_of_a_process_is_counted_with_that_of_its_children() {
    let line = "7 (a (b) c) S 3 7 7 0 -1 4 9 9 0 0 1 20 300 4000 20 0 5 0 99 0";
    let process = process(line).unwrap();
    assert_eq!((process.parent, process.used), (3, Duration::from_millis(43_210)));

    let this = [std::process::id()];
    let before = used_by(&this).unwrap();
    while used_by(&this).unwrap() == before {}
}

#[test]
fn a_server_that_has_ended_is_named() {
    // Larger than any process id.
    let error = used_by(&[u32::MAX]).unwrap_err().to_string();
    assert!(error.contains(&u32::MAX.to_string()), "{error}");
}

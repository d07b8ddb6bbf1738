//! The store under power cuts, flipped bits and fuzzed input: a little of each on every test run. `rowlock-jepsen
//! power` and `fuzz` do more of it.

use std::process::Command;

use rowlock_testing::{run, slices};
use serde_json::Value;

use crate::machine;

const CUTS: u64 = 5;
const FLIPS: u64 = 80;
/// For each decoder and seed.
const INPUTS: u64 = 1_000;
const SEEDS: [u64; 4] = [7, 8, 9, 10];

const PROGRAM: &str = env!("CARGO_BIN_EXE_rowlock-jepsen");

fn report(mut program: Command, seed: u64, args: &[&str]) -> Value {
    let _machine = machine::beside_others();
    run(program.args(args).args(["--seed", &seed.to_string(), "--output", "json"])).exits(0).json()
}

#[test]
fn p3_what_was_acknowledged_survives_power_cuts_and_no_wrong_bit_is_overlooked() {
    let args = ["power", "--cuts", &CUTS.to_string(), "--flips", &FLIPS.to_string()];
    let report = report(Command::new(PROGRAM), SEEDS[0], &args);
    let shipped = &report["modes"]["shipped"];
    let not_run = report["not_run"].as_array().unwrap();
    // A user namespace would not do: it can't mount ext4.
    let needs = "power cuts need root with loop devices, and the programs of `make tools`";
    assert!(not_run.is_empty(), "{needs}: {not_run:?}");
    assert_eq!(shipped["cuts"]["whole"], CUTS, "{report:#}");
    let flips = &shipped["flips"];
    let count = |outcome: &str| flips[outcome].as_u64().unwrap();
    assert_eq!(count("whole") + count("refused"), FLIPS, "{report:#}");
    assert!(count("refused") > FLIPS / 2, "{report:#}");
}

#[test]
fn power_cuts_without_the_right_to_mount_are_reported_as_not_run() {
    let mut unprivileged = Command::new("setpriv");
    unprivileged.args(["--bounding-set=-sys_admin", "--inh-caps=-sys_admin", PROGRAM]);
    let report = report(unprivileged, SEEDS[0], &["power", "--cuts", "1", "--flips", "1"]);
    let [reason] = report["not_run"].as_array().unwrap().as_slice() else { panic!("{report:#}") };
    let reason = reason.as_str().unwrap();
    assert!(reason.starts_with("power cuts: ") && reason.contains("EPERM"), "{reason}");
    assert_eq!(report["modes"]["shipped"]["cuts"]["whole"], 0, "{report:#}");
}

#[test]
fn no_decoder_falls_over_what_it_is_fed() {
    for seed in slices::or_usual(SEEDS, [SEEDS[0]]) {
        let args = ["fuzz", "--seconds", "20", "--inputs", &INPUTS.to_string()];
        let report = report(Command::new(PROGRAM), seed, &args);

        let targets = report["targets"].as_object().unwrap();
        assert!(targets.len() > 12, "{report:#}");
        for (name, outcome) in targets {
            assert!(outcome["sound"].as_u64() > Some(0), "{name}: {outcome}");
        }
    }
}

//! The store under power cuts, flipped bits and fuzzed input: a little of each on every test run. `rowlock-jepsen
//! power` and `fuzz` do more of it.

use std::process::Command;

use serde_json::Value;

use crate::machine;

const CUTS: u64 = 5;
const FLIPS: u64 = 80;
const INPUTS: u64 = 4_000;

fn report(args: &[String]) -> Value {
    let _machine = machine::beside_others();
    let output = Command::new(env!("CARGO_BIN_EXE_rowlock-jepsen"))
        .args(args)
        .args(["--seed", "7", "--output", "json"])
        .output()
        .unwrap();
    let said = String::from_utf8_lossy(&output.stderr);
    let report = serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{said}"));
    assert!(output.status.success(), "{report:#}\n{said}");
    report
}

/// Returns true if this process has `CAP_SYS_ADMIN`, which root lacks in most containers.
fn may_mount() -> bool {
    const CAP_SYS_ADMIN: u64 = 1 << 21;
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let effective = status.lines().find_map(|line| line.strip_prefix("CapEff:")).unwrap();
    u64::from_str_radix(effective.trim(), 16).unwrap() & CAP_SYS_ADMIN != 0
}

#[test]
fn p3_what_was_acknowledged_survives_power_cuts_and_no_wrong_bit_is_overlooked() {
    let args = ["power", "--cuts", &CUTS.to_string(), "--flips", &FLIPS.to_string()];
    let report = report(&args.map(str::to_owned));
    let shipped = &report["modes"]["shipped"];
    let not_run = report["not_run"].as_array().unwrap();
    if may_mount() {
        let needs = "power cuts need loop devices and the packages e2fsprogs, iproute2 and mount";
        assert!(not_run.is_empty(), "{needs}: {not_run:?}");
        assert_eq!(shipped["cuts"]["whole"], CUTS, "{report:#}");
    } else {
        // A user namespace would not help: it can't mount ext4. The report must name the missing privilege and count
        // no cut. The flips below still kill a store while it writes, and check what it had acknowledged.
        let [reason] = not_run.as_slice() else { panic!("{report:#}") };
        let reason = reason.as_str().unwrap();
        assert!(reason.starts_with("power cuts: ") && reason.contains("EPERM"), "{reason}");
        assert_eq!(shipped["cuts"]["whole"], 0, "{report:#}");
    }
    let flips = &shipped["flips"];
    let count = |outcome: &str| flips[outcome].as_u64().unwrap();
    assert_eq!(count("whole") + count("refused"), FLIPS, "{report:#}");
    assert!(count("refused") > FLIPS / 2, "{report:#}");
}

#[test]
fn no_decoder_falls_over_what_it_is_fed() {
    let args = ["fuzz", "--seconds", "20", "--inputs", &INPUTS.to_string()];
    let report = report(&args.map(str::to_owned));
    let targets = report["targets"].as_object().unwrap();
    assert!(targets.len() > 12, "{report:#}");
    for (name, outcome) in targets {
        assert!(outcome["sound"].as_u64() > Some(0), "{name}: {outcome}");
    }
}

//! Behaviour that people expect of any command-line program.

use std::process::Command;

use serde_json::Value;

use crate::rowctl;

/// Runs `rowctl` with output pipes that nobody reads.
fn unread(args: &[&str], stdout: bool, stderr: bool) -> Option<i32> {
    let mut command = Command::new(env!("CARGO_BIN_EXE_rowctl"));
    let closed = || std::io::pipe().unwrap().1;
    if stdout {
        command.stdout(closed());
    }
    if stderr {
        command.stderr(closed());
    }
    command.args(args).output().unwrap().status.code()
}

#[test]
fn a_closed_pipe_is_no_failure() {
    let dir = tempfile::tempdir().unwrap();
    let data = dir.path().to_str().unwrap();
    let stop = ["playground", "stop", "--data", data];
    assert_eq!(unread(&stop, true, false), Some(0));
    assert_eq!(unread(&[&stop[..], &["--output", "json"]].concat(), true, false), Some(0));
    // Other failures are still reported.
    assert_eq!(unread(&["status", "--data", data], true, true), Some(1));
}

#[test]
fn a_result_that_cannot_be_written_is_a_failure() {
    let dir = tempfile::tempdir().unwrap();
    let full = std::fs::File::options().write(true).open("/dev/full").unwrap();
    let output = Command::new(env!("CARGO_BIN_EXE_rowctl"))
        .args(["playground", "stop", "--data", dir.path().to_str().unwrap()])
        .stdout(full)
        .output()
        .unwrap();
    assert_eq!(output.status.code(), Some(1));
    let error = String::from_utf8_lossy(&output.stderr);
    assert!(error.starts_with("rowctl: write the result: "), "{error}");
}

#[test]
fn a_playground_without_its_programs_says_how_to_get_them() {
    let dir = tempfile::tempdir().unwrap();
    let alone = dir.path().join("rowctl");
    std::fs::copy(env!("CARGO_BIN_EXE_rowctl"), &alone).unwrap();
    let output = Command::new(&alone).arg("playground").current_dir(dir.path()).output().unwrap();
    assert_eq!(output.status.code(), Some(1));
    let error = String::from_utf8_lossy(&output.stderr);
    let missing = dir.path().canonicalize().unwrap().join("rowlock-node").display().to_string();
    for part in [missing.as_str(), "copy them there", "cargo install", "cargo build"] {
        assert!(error.contains(part), "{part}: {error}");
    }
}

#[test]
fn shells_can_complete_commands() {
    for shell in ["bash", "zsh", "fish"] {
        let script = String::from_utf8(rowctl(&["completion", shell]).stdout).unwrap();
        assert!(script.contains("restart-node"), "{shell}: {script}");
    }
}

/// A concert on the evening of 6 March, which is the 7th in UTC.
const CATALOGUE: &str = r#"{"programs": [{"id": "p", "orchestra": "New York Philharmonic", "season": "2026-27",
  "concerts": [{"eventType": "Subscription", "Location": "Manhattan, NY", "Venue": "Geffen Hall",
    "Date": "2027-03-06T05:00:00Z", "Time": "7:30PM"}]}]}"#;

#[test]
fn import_selects_concerts_by_their_local_date() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("concerts.json");
    std::fs::write(&file, CATALOGUE).unwrap();
    let taken = |day: &str| {
        let seats = ["--map-by-venue", "*=300", "--prices", "*=40", "--dry-run"];
        let days = ["--from", day, "--to", day, "--output", "json"];
        let import = ["event", "import", file.to_str().unwrap()];
        let output = rowctl(&[&import[..], &seats, &days].concat());
        let report: Value = serde_json::from_slice(&output.stdout).expect("a report");
        report["events_created"].as_u64().unwrap()
    };
    assert_eq!((taken("2027-03-05"), taken("2027-03-06"), taken("2027-03-07")), (0, 1, 0));
}

#[test]
fn help_says_what_an_event_import_reads_and_where_own_events_go() {
    let help = String::from_utf8(rowctl(&["event", "import", "--help"]).stdout).unwrap();
    for part in ["New York Philharmonic", "/api/v1/events/import"] {
        assert!(help.contains(part), "{part}: {help}");
    }
}

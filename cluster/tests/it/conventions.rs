//! Behaviour that people expect of any command-line program.

use std::process::Command;

use rowlock_testing::run;

use crate::support::{Rowctl, rowctl};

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
    run(command.args(args)).code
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
    let mut stop = Rowctl::on(dir.path()).command("playground stop");
    let error = run(stop.stdout(full)).exits(1).stderr;
    assert!(error.starts_with("rowctl: write the result: "), "{error}");
}

#[test]
fn a_playground_without_its_programs_says_how_to_get_them() {
    let dir = tempfile::tempdir().unwrap();
    let alone = dir.path().join("rowctl");
    std::fs::copy(env!("CARGO_BIN_EXE_rowctl"), &alone).unwrap();
    let error = run(Command::new(&alone).arg("playground").current_dir(dir.path())).exits(1).stderr;
    let missing = dir.path().canonicalize().unwrap().join("rowlock-node").display().to_string();
    for part in [missing.as_str(), "copy them there", "cargo install", "cargo build"] {
        assert!(error.contains(part), "{part}: {error}");
    }
}

#[test]
fn shells_can_complete_commands() {
    for shell in ["bash", "zsh", "fish"] {
        let script = rowctl(&["completion", shell]).stdout;
        assert!(script.contains("restart-node"), "{shell}: {script}");
    }
}

/// A concert on the evening of 6 March, which is the 7th in UTC.
const SCHEDULE: &str = "date,time,name\n2027-03-06,19:30,Gala\n";

#[test]
fn import_selects_events_by_their_local_date() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("schedule.csv");
    std::fs::write(&file, SCHEDULE).unwrap();
    let taken = |day: &str| {
        let seats = ["--map-by-venue", "*=300", "--prices", "*=40", "--dry-run"];
        let days =
            ["--time-zone", "America/New_York", "--from", day, "--to", day, "--output", "json"];
        let import = ["event", "import", file.to_str().unwrap()];
        let report = rowctl(&[&import[..], &seats, &days].concat()).json();
        report["events_created"].as_u64().unwrap()
    };
    assert_eq!((taken("2027-03-05"), taken("2027-03-06"), taken("2027-03-07")), (0, 1, 0));
}

#[test]
fn event_import_refuses_json_and_asks_for_a_table() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("schedule.json");
    std::fs::write(&file, r#"[{"date": "2027-03-06", "time": "19:30", "name": "Gala"}]"#).unwrap();

    let import = ["event", "import", file.to_str().unwrap(), "--map-by-venue", "*=300"];
    rowctl(&import).exits(1).notes("is JSON, but a schedule must be a table");
}

#[test]
fn help_says_what_an_event_import_reads_and_where_own_events_go() {
    let help = rowctl(&["event", "import", "--help"]).stdout;
    for part in ["CSV, xlsx or ods", "/api/v1/events/import"] {
        assert!(help.contains(part), "{part}: {help}");
    }
}

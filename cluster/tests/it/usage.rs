use std::process::Command;

use crate::rowctl;

/// Wrong usage exits with 2 and says what is wrong, on standard error only.
fn check(args: &[&str], expected: &str) {
    let output = rowctl(args);
    let error = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(2), "{args:?}: {error}");
    assert!(output.stdout.is_empty(), "{args:?}");
    assert!(error.contains(expected), "{args:?}: {error}");
}

#[test]
fn wrong_usage_exits_with_2() {
    check(&["frobnicate"], "unrecognized subcommand");
    check(&["workload", "onsale", "--release"], "hotseats");
    check(&["workload", "onsale", "--clients", "0"], "--clients");
    check(&["workload", "spread", "--events", "3"], "onsale");
    let far = ["workload", "onsale", "--until-idle", "--endpoints", "127.0.0.1:1"];
    check(&far, "playground");
    check(&["status", "--data", "x", "--endpoints", "127.0.0.1:1"], "twice");
    check(&["playground", "--nodes", "2", "--replicas", "3", "--data", "x"], "replicas");
    check(&["playground", "--rate-limit-store", "http://127.0.0.1:1", "--data", "x"], "redis://");
    check(&["token", "--role", "king", "--subject", "x"], "invalid value");
    check(&["log-level", "verbose"], "not a log level");
    check(&["log-level", "debug", "--for", "10"], "such as 90s");
    check(&["log-level", "--for", "10m"], "<FILTER>");
    check(&["top", "--interval", "0"], "--interval");
}

#[test]
fn failures_exit_with_1_and_name_what_is_missing() {
    let dir = tempfile::tempdir().unwrap();
    let data = dir.path().to_str().unwrap();
    for args in [
        ["status", "--data", data].as_slice(),
        &["verify", "--data", data],
        &["workload", "hotseats", "--data", data],
        &["token", "--role", "admin", "--subject", "x", "--data", data],
    ] {
        let output = rowctl(args);
        assert_eq!(output.status.code(), Some(1), "{args:?}");
        assert!(String::from_utf8_lossy(&output.stderr).contains(data), "{args:?}");
    }
}

#[test]
fn a_session_names_its_cluster_once() {
    let dir = tempfile::tempdir().unwrap();
    let data = dir.path().to_str().unwrap();
    // The command line takes precedence over the environment.
    for (args, expected) in [
        (["status"].as_slice(), "127.0.0.1:1"),
        (&["status", "--endpoints", "127.0.0.1:2"], "127.0.0.1:2"),
        (&["status", "--data", data], data),
    ] {
        let mut rowctl = Command::new(env!("CARGO_BIN_EXE_rowctl"));
        let output = rowctl.env("ROWLOCK_ENDPOINTS", "127.0.0.1:1").args(args).output().unwrap();
        assert_eq!(output.status.code(), Some(1), "{args:?}");
        assert!(String::from_utf8_lossy(&output.stderr).contains(expected), "{args:?}");
    }
}

#[test]
fn stopping_what_does_not_run_is_no_failure() {
    let dir = tempfile::tempdir().unwrap();
    let data = dir.path().to_str().unwrap();
    let output = rowctl(&["playground", "stop", "--data", data, "--output", "json"]);
    assert_eq!(output.status.code(), Some(0));
    assert_eq!(String::from_utf8_lossy(&output.stdout).trim(), r#"{"stopped":false}"#);
    let output = rowctl(&["playground", "stop", "--data", data]);
    let reported = String::from_utf8_lossy(&output.stdout);
    assert!(reported.contains("nothing was running in") && reported.contains(data), "{reported}");
}

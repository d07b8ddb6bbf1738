//! Checks a server against the OpenAPI document, with a third-party tool.

use std::process::Command;

use rowlock_testing::{run, slices};

use crate::support::playground::Playground;

/// The administrator may call every operation, so that role gets the one random request that each operation is sent.
/// `SLICE=1/1` sends more, also as a customer, and tries each boundary value and chains of calls.
const USUAL_OPTIONS: [&str; 4] = ["--max-examples", "1", "--phases", "examples,fuzzing"];

#[test]
fn a_server_answers_as_its_document_says_and_outlives_all_that_is_wrong() {
    let cluster = Playground::start("--nodes 1 --shards 2");
    let started = cluster.state();
    let token = cluster.token("admin", "schema");

    let url = format!("http://127.0.0.1:{}", cluster.http);
    let (roles, options): (&[&str], &[&str]) = if slices::is_whole() {
        (&["admin", "customer"], &[])
    } else {
        (&["admin"], &USUAL_OPTIONS)
    };

    // Each role has an event, bookings and tickets of its own.
    for &role in roles {
        run(Command::new("../.ci/servers/schemathesis").args([&url, &token, role]).args(options))
            .exits(0)
            .says("Tested:");
    }

    // After all these requests the processes are the same, and all is as it should be.
    let status = cluster.json("status");
    assert_eq!(status["nodes"][0]["alive"], true, "{status}");
    assert_eq!(cluster.json("verify")["ok"], true);
    let now = cluster.state();
    assert_eq!(now["nodes"][0]["pid"], started["nodes"][0]["pid"]);
    assert_eq!(now["apis"][0]["pid"], started["apis"][0]["pid"]);
}

//! Lets the door page's own scripts judge the scans that the server has judged.

use std::path::Path;
use std::process::Command;

use serde_json::json;

use crate::report::Report;
use crate::server::Server;

pub(crate) struct DoorCase {
    /// A case for `verdicts.mjs`, as JSON.
    input: String,
    server_admits: bool,
}

impl DoorCase {
    pub(crate) fn new(
        event: &str,
        list: &str,
        now_ms: u64,
        code: &str,
        server_admits: bool,
    ) -> Self {
        let shown = json!({"code": code});
        let input =
            format!(r#"{{"eventId":"{event}","list":{list},"now":{now_ms},"shown":{shown}}}"#);
        Self { input, server_admits }
    }
}

/// Judges the cases of all reports, and adds the violations to them.
pub(crate) async fn check(server: &Server, reports: &mut [Report]) {
    let keys = server.page("/.well-known/ticket-keys.json", "").await.text;
    let cases = reports.iter().flat_map(|report| &report.door_cases);
    let inputs: Vec<&str> = cases.map(|case| case.input.as_str()).collect();

    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("cases.json");
    std::fs::write(&file, format!(r#"{{"keys":{keys},"cases":[{}]}}"#, inputs.join(","))).unwrap();

    let mut node = Command::new(Path::new(env!("CARGO_MANIFEST_DIR")).join("../.ci/tool"));
    node.args(["node", "tests/system/door_page/verdicts.mjs", "shop/web"])
        .arg(folder.path())
        .arg(file);
    let output = rowlock_testing::run(&mut node).exits(0).json();

    let mut verdicts = output.as_array().unwrap().iter();
    for report in reports {
        for case in std::mem::take(&mut report.door_cases) {
            let verdict = verdicts.next().unwrap().as_str().unwrap();
            let page_admits = verdict.starts_with("welcome");
            report.add(api_oracle::check_offline_door(case.server_admits, page_admits, verdict));
        }
    }
}

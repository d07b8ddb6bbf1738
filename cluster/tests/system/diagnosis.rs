//! `rowctl doctor`, `top`, `debug bundle` and `log-level` on real processes.

use std::collections::BTreeMap;
use std::fs;
use std::io::{BufRead as _, BufReader, Read as _};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::{Value, json};

use crate::shop::{Shop, event, text, token};
use crate::support::playground::{PATIENCE, Running, free_ports, json as rowctl_json};
use crate::{http_client, require_servers, rowctl};

/// Returns the first value that `attempt` gives. Its error says what it is waiting for.
pub(crate) fn eventually<T>(mut attempt: impl FnMut() -> Result<T, String>) -> T {
    let began = Instant::now();
    loop {
        match attempt() {
            Ok(value) => return value,
            Err(state) => assert!(began.elapsed() < PATIENCE, "{state}"),
        }
        std::thread::sleep(Duration::from_millis(50));
    }
}

/// Runs `rowctl doctor` until its first fault is of this kind, and returns that. `None` waits for a healthy cluster.
pub(crate) fn await_diagnosis(cluster: &[&str], kind: Option<&str>) -> Value {
    eventually(|| {
        let output = rowctl(&[&["doctor", "--output", "json"], cluster].concat());
        let report: Value = serde_json::from_slice(&output.stdout).expect("a report");
        let fault = Some(&report["findings"][0]).filter(|it| it["severity"] == "fault");
        assert_eq!(output.status.code(), Some(fault.is_some().into()), "{report}");
        match fault.map(|fault| text(fault, "/kind")) == kind {
            true => Ok(fault.cloned().unwrap_or_default()),
            false => Err(format!("no {kind:?} in {report}")),
        }
    })
}

fn signal(process: &Value, signal: Signal) {
    kill(Pid::from_raw(process["pid"].as_i64().unwrap().try_into().unwrap()), signal).unwrap();
}

/// Waits until a log has `part` this many times.
fn await_log(log: &Path, part: &str, times: usize) {
    eventually(|| {
        let log = fs::read_to_string(log).unwrap();
        (log.matches(part).count() >= times).then_some(()).ok_or(format!("no {part} in {log}"))
    });
}

/// Returns the files of a zip file.
fn unzip(file: &Path) -> BTreeMap<String, String> {
    let mut zip = zip::ZipArchive::new(fs::File::open(file).unwrap()).unwrap();
    let files = (0..zip.len()).map(|number| {
        let (mut file, mut text) = (zip.by_index(number).unwrap(), String::new());
        file.read_to_string(&mut text).unwrap();
        (file.enclosed_name().unwrap().to_str().unwrap().to_owned(), text)
    });
    files.collect()
}

#[test]
fn doctor_names_dead_and_frozen_nodes_and_its_command_helps() {
    require_servers();
    let dir = tempfile::tempdir().unwrap();
    let (data, _running) = (dir.path(), Running(dir.path()));
    let cluster = ["--data", data.to_str().unwrap()];
    let port = free_ports().to_string();
    let started =
        rowctl_json(&["playground", "--apis", "0", "--grpc-port", &port, "--detach"], data);
    assert_eq!(await_diagnosis(&cluster, None), Value::Null);

    let first = &started["nodes"][0];
    signal(first, Signal::SIGSTOP);
    let frozen = await_diagnosis(&cluster, Some("node-unreachable"));
    signal(first, Signal::SIGKILL);
    assert!(frozen["nodes"] == json!([1]) && text(&frozen, "/why").contains("frozen"), "{frozen}");

    let file = data.join("bundle.zip");
    let written = rowctl_json(&["debug", "bundle", file.to_str().unwrap()], data);
    assert!(text(&written, "/missing/0").contains("node 1"), "{written}");
    let files = unzip(&file);
    assert!(
        files["doctor.txt"].contains("node-unreachable") && files.contains_key("nodes/2/log.txt")
    );
    let again = rowctl(&[&["debug", "bundle", file.to_str().unwrap()], &cluster[..]].concat());
    assert_eq!(again.status.code(), Some(2), "an existing file is not replaced");

    let dead = await_diagnosis(&cluster, Some("node-unreachable"));
    let command: Vec<_> = text(&dead, "/steps/0/run").split(' ').skip(1).collect();
    assert!(rowctl(&command).status.success(), "{dead}");
    await_diagnosis(&cluster, None);

    rowctl_json(&["playground", "stop"], data);
    await_diagnosis(&["--endpoints", text(first, "/grpc")], Some("no-answer"));
}

#[tokio::test]
async fn top_and_log_levels_work_and_a_bundle_has_nothing_that_was_planted() {
    require_servers();
    let dir = tempfile::Builder::new().prefix("zeldas-home").tempdir().unwrap();
    let (data, _running) = (dir.path(), Running(dir.path()));
    let (grpc, http) = (free_ports().to_string(), free_ports());
    let ports = ["--grpc-port", &grpc, "--http-port", &http.to_string(), "--detach"];
    let started = rowctl_json(&[&["playground", "--nodes", "1"], &ports[..]].concat(), data);
    let (shop, api) = (Shop::at([http, http]), &started["apis"][0]);
    let (node_log, api_log) = (data.join("node-1.log"), data.join("api-1.log"));

    // A level with a duration returns by itself.
    rowctl_json(&["log-level", "error", "--for", "1s", "--node", "1"], data);
    await_log(&node_log, "the log level has changed", 2);
    let level = rowctl_json(&["log-level"], data);
    assert_eq!(level[0]["filter"], level[0]["configured"]);
    // An operator with a name of her own turns everything on, the libraries too.
    let issued = rowctl_json(&["cert", "issue", "operator", "zelda"], data);
    let ca = data.join("certs/ca.crt");
    let zelda = [
        ["--endpoints", text(&started, "/nodes/0/grpc"), "--tls-ca", ca.to_str().unwrap()],
        ["--tls-cert", text(&issued, "/certificate"), "--tls-key", text(&issued, "/key")],
    ];
    let filter = ["log-level", "trace,openraft=debug,rustls=debug"];
    assert!(rowctl(&[&filter[..], &zelda.concat()].concat()).status.success());
    await_log(&node_log, "who=operator/zelda", 1);
    signal(api, Signal::SIGUSR1);
    await_log(&api_log, "rowlock=debug", 1);

    let organiser = token(data, "organiser", "olga-zelda");
    let event = event(&shop, &organiser).await;
    let rename = json!({"name": "Zelda\u{202e} sings"});
    let path = format!("/events/{event}");
    assert_eq!(shop.call(reqwest::Method::PATCH, &path, &organiser, rename).await.0, 200);
    let account = json!({"email": "zelda@example.org", "password": "zelda's battery staple",
        "firstName": "Zelda", "lastName": "Quuxberg"});
    shop.post("/auth/register", "", account.clone(), 201).await;
    let session = shop.post("/auth/login", "", account, 200).await;
    let customer = text(&session, "/accessToken");
    let wanted = json!({"eventId": event, "seatIds": &shop.seats(&event).await[..2]});
    let booked = shop.post("/bookings", customer, wanted.clone(), 201).await;
    let pay = format!("/bookings/{}/payment", text(&booked, "/bookingId"));
    let paid = shop
        .post(&pay, customer, json!({"paymentMethodId": "pm_card_visa", "amount": 160}), 200)
        .await;
    let ticket =
        shop.get(&format!("/tickets/{}", text(&paid, "/tickets/0/ticketId")), customer).await;
    signal(api, Signal::SIGUSR2);
    await_log(&api_log, "the log level has changed", 2);

    // Refused holds are commands too. `top` streams to a pipe, and ends when that is closed.
    let mut top = Command::new(env!("CARGO_BIN_EXE_rowctl"))
        .args(["top", "--interval", "1", "--output", "json", "--data", data.to_str().unwrap()])
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let (mut frames, began) = (BufReader::new(top.stdout.take().unwrap()).lines(), Instant::now());
    let load = loop {
        shop.post("/bookings", &organiser, wanted.clone(), 409).await;
        let load: Value = serde_json::from_str(&frames.next().unwrap().unwrap()).unwrap();
        // Each mean is null in an interval without a sample.
        let means = [&load["shards"][0]["queue_wait_ms"], &load["nodes"][0]["sync_ms"]];
        if load["events"][0]["id"] == *event && means.iter().all(|mean| mean.is_number()) {
            break load;
        }
        assert!(began.elapsed() < PATIENCE, "{load}");
    };
    drop(frames);
    assert!(top.wait().unwrap().success());
    assert_eq!(load["events"][0]["name"], "Zelda\u{fffd} sings");
    for name in ["cpu_percent", "memory_bytes", "disk_free_bytes", "sync_ms", "commands_per_s"] {
        assert!(load["nodes"][0][name].is_number(), "{name} of {load}");
    }
    let once = rowctl(&["top", "--once", "--interval", "1", "--data", data.to_str().unwrap()]);
    let table = String::from_utf8(once.stdout).unwrap();
    assert!(table.matches("SYNC_MS").count() == 1 && !table.contains('\u{1b}'), "{table}");
    let metrics =
        http_client().get(format!("http://127.0.0.1:{http}/metrics")).send().await.unwrap();
    assert!(metrics.text().await.unwrap().contains("\nprocess_resident_memory_bytes "));

    let file = data.join("bundle.zip");
    let bundle =
        rowctl(&[&["debug", "bundle", file.to_str().unwrap()], &zelda.concat()[..]].concat());
    assert!(bundle.status.success(), "{bundle:?}");
    let files = unzip(&file);
    for (name, part) in [
        ("bundle.json", "created"),
        ("doctor.json", "no-recent-backup"),
        ("members.json", "votes"),
        ("nodes/1/log.txt", "who=<redacted> address=<redacted> call=\"Diagnosis/SetLogLevel\""),
        ("nodes/1/log.txt", "DEBUG rowlock_node::group::proposer"),
        ("nodes/1/metrics.txt", "process_cpu_seconds_total"),
        ("nodes/1/settings.json", "event-cache-mib"),
        ("status.json", "leader"),
        ("versions.json", env!("CARGO_PKG_VERSION")),
    ] {
        assert!(files[name].contains(part), "{name}: {}", files[name]);
    }
    let keys = ["secrets/token.key", "secrets/ticket.key", "certs/ca.key", "certs/node-1.key"];
    let keys = keys.map(|key| fs::read_to_string(data.join(key)).unwrap()).concat();
    let tokens = [&organiser, customer, text(&session, "/refreshToken"), text(&ticket, "/code")];
    let words =
        ["zelda", "quuxberg", "example.org", "argon2", "ariadne", text(&booked, "/bookingId")];
    for secret in keys.lines().filter(|line| line.len() > 16).chain(tokens).chain(words) {
        for (name, content) in &files {
            assert!(
                !content.to_lowercase().contains(&secret.to_lowercase()),
                "{name} has {secret}"
            );
        }
    }
}

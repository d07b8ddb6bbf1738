//! `rowctl doctor`, `top`, `debug bundle` and `log-level` on real processes.

use std::collections::BTreeMap;
use std::fs;
use std::io::{BufRead as _, BufReader, Read as _};
use std::path::Path;

use nix::sys::signal::kill;
use nix::unistd::Pid;
use rowlock_testing::{Deadline, Process, Signal, eventually};
use serde_json::{Value, json};

use crate::support::playground::Playground;
use crate::support::shop::{Shop, event, text};
use crate::support::{Rowctl, rowctl, scrape};

fn signal(process: &Value, signal: Signal) {
    kill(Pid::from_raw(process["pid"].as_i64().unwrap().try_into().unwrap()), signal).unwrap();
}

/// Waits until a log has `part` this many times.
fn await_log(log: &Path, part: &str, times: usize) {
    eventually(|| fs::read_to_string(log).unwrap(), |log| log.matches(part).count() >= times);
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
    let cluster = Playground::start("--apis 0");
    let started = cluster.state();
    assert_eq!(cluster.await_diagnosis(None), Value::Null);

    let first = &started["nodes"][0];
    signal(first, Signal::SIGSTOP);
    let frozen = cluster.await_diagnosis(Some("node-unreachable"));
    signal(first, Signal::SIGKILL);
    assert!(frozen["nodes"] == json!([1]) && text(&frozen, "/why").contains("frozen"), "{frozen}");

    let file = cluster.dir.join("bundle.zip");
    let write_bundle = || {
        fs::remove_file(&file).ok();
        cluster.json("debug bundle bundle.zip")
    };
    // On a busy computer the other nodes may miss the bundle's deadline too.
    let written = eventually(write_bundle, |_| unzip(&file).contains_key("nodes/2/log.txt"));
    assert!(text(&written, "/missing/0").contains("node 1"), "{written}");
    assert!(unzip(&file)["doctor.txt"].contains("node-unreachable"));
    // An existing file is not replaced.
    cluster.run("debug bundle bundle.zip").exits(2);

    let dead = cluster.await_diagnosis(Some("node-unreachable"));
    let command: Vec<_> = text(&dead, "/steps/0/run").split(' ').skip(1).collect();
    rowctl(&command).exits(0);
    cluster.await_diagnosis(None);

    cluster.json("playground stop");
    Rowctl::at(&cluster.dir, text(first, "/grpc")).await_diagnosis(Some("no-answer"));
}

#[test]
fn cluster_whose_api_server_is_gone_is_not_healthy_until_it_is_back_or_forgotten() {
    let cluster = Playground::start("--nodes 1");
    cluster.await_diagnosis(None);
    assert_eq!(cluster.json("status")["api_servers"][0]["state"], "ready");
    cluster.run("cluster forget-api-servers").exits(1).notes("is running");

    signal(&cluster.state()["apis"][0], Signal::SIGTERM);
    let down = cluster.await_diagnosis(Some("api-server-down"));
    cluster.run("status").exits(0).says("stopped").says("Not healthy: API server");
    cluster.cure(&down);
    cluster.await_diagnosis(None);
    assert_eq!(cluster.json("top --once --interval 1")["api_servers"][0]["state"], "ready");

    // A restarted node has forgotten all announcements, as it does after ten minutes.
    signal(&cluster.state()["apis"][0], Signal::SIGKILL);
    cluster.kill(1);
    cluster.json("playground restart-node --node 1");
    cluster.json("cert issue read-only monitor");
    let monitor = Rowctl::at(&cluster.dir, &cluster.addr(1))
        .with_certificate("playground/certs", "read-only-monitor");
    monitor.await_diagnosis(Some("no-api-server"));

    cluster.json("cluster forget-api-servers");
    monitor.await_diagnosis(None);
    cluster.run("keys list").exits(0).says("signing");
}

#[tokio::test]
async fn top_and_log_levels_work_and_a_bundle_has_nothing_that_was_planted() {
    let cluster = Playground::named("zeldas-home");
    let started = cluster.up("--nodes 1").exits(0).json();
    let data = &cluster.data;
    let http = cluster.http;
    let (shop, api) = (Shop::at([http, http]), &started["apis"][0]);
    let (node_log, api_log) = (data.join("node-1.log"), data.join("api-1.log"));

    // A level with a duration returns by itself.
    cluster.json("log-level error --for 1s --node 1");
    await_log(&node_log, "the log level has changed", 2);
    let level = cluster.json("log-level");
    assert_eq!(level[0]["filter"], level[0]["configured"]);
    // An operator with a name of her own turns everything on, the libraries too.
    cluster.json("cert issue operator zelda");
    let zelda = Rowctl::at(&cluster.dir, &cluster.addr(1))
        .with_certificate("zeldas-home/certs", "operator-zelda");
    zelda.run("log-level trace,openraft=debug,rustls=debug").exits(0);
    await_log(&node_log, "who=operator/zelda", 1);
    signal(api, Signal::SIGUSR1);
    await_log(&api_log, "rowlock=debug", 1);

    let organiser = cluster.token("organiser", "olga-zelda");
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
    let (reader, writer) = std::io::pipe().unwrap();
    let top = Process::with_stdout(cluster.command("top --interval 1 --output json"), writer);
    let mut frames = BufReader::new(reader).lines();
    let deadline = Deadline::default();
    let load = loop {
        shop.post("/bookings", &organiser, wanted.clone(), 409).await;
        let load: Value = serde_json::from_str(&frames.next().unwrap().unwrap()).unwrap();
        // Each mean is null in an interval without a sample.
        let means = [&load["shards"][0]["queue_wait_ms"], &load["nodes"][0]["sync_ms"]];
        if load["events"][0]["id"] == *event && means.iter().all(|mean| mean.is_number()) {
            break load;
        }
        deadline.pause(load).await;
    };
    drop(frames);
    top.finish().exits(0);
    assert_eq!(load["events"][0]["name"], "Zelda\u{fffd} sings");
    for name in ["cpu_percent", "memory_bytes", "disk_free_bytes", "sync_ms", "commands_per_s"] {
        assert!(load["nodes"][0][name].is_number(), "{name} of {load}");
    }
    let table = cluster.run("top --once --interval 1").stdout;
    assert!(table.matches(" SYNC ").count() == 1 && !table.contains('\u{1b}'), "{table}");
    assert!(scrape(text(api, "/http")).await.contains("\nprocess_resident_memory_bytes "));

    zelda.run("debug bundle zelda.zip").exits(0);
    let files = unzip(&cluster.dir.join("zelda.zip"));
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

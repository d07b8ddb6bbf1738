//! `rowctl backup run`, and what `doctor` says about backups.

use std::fs;
use std::path::PathBuf;

use rowlock_testing::{Process, Signal, eventually};
use serde_json::Value;

use crate::support::playground::Playground;
use crate::support::shop::text;

fn cluster() -> Playground {
    Playground::start("--nodes 1 --replicas 1 --shards 1 --apis 0")
}

/// Returns the folders of the complete backups, oldest first.
fn backups(cluster: &Playground) -> Vec<PathBuf> {
    let all = fs::read_dir(cluster.dir.join("saved")).unwrap().map(|it| it.unwrap().path());
    let mut all: Vec<_> = all.filter(|it| it.to_str().unwrap().ends_with('Z')).collect();
    all.sort();
    all
}

fn finding<'a>(report: &'a Value, kind: &str) -> Option<&'a Value> {
    report["findings"].as_array().unwrap().iter().find(|it| it["kind"] == kind)
}

fn await_line(service: &mut Process, line: &str, count: usize) {
    service.ready(|it| it.stderr.matches(line).count() >= count);
}

fn stop(service: Process) -> String {
    service.signal(Signal::SIGTERM);
    service.finish().exits(0).stderr
}

#[test]
fn doctor_notices_a_backup_that_is_deleted_under_the_archiver() {
    let cluster = cluster();
    cluster.json("backup create --add saved");
    let without_archive = cluster.json("doctor");
    let mut archiver = cluster.spawn("backup archive saved");
    await_line(&mut archiver, "archiving to", 1);
    let intact = eventually(|| cluster.json("doctor"), |it| it["backups"][0].is_object());

    cluster.json("debug bundle bundle.zip");
    let bundle = fs::File::open(cluster.dir.join("bundle.zip")).unwrap();
    let mut bundle = zip::ZipArchive::new(bundle).unwrap();
    let metrics = std::io::read_to_string(bundle.by_name("nodes/1/metrics.txt").unwrap()).unwrap();
    for name in
        ["log_archive_report_age_seconds{", "backup_certificate_expiration_timestamp_seconds{"]
    {
        assert!(metrics.contains(name), "{name}");
    }

    fs::remove_file(backups(&cluster)[0].join("shard-0000.snapshot")).unwrap();
    let fault = cluster.await_diagnosis(Some("archive-broken"));
    assert!(text(&fault, "/what").contains("would lose everything"), "{fault}");
    assert!(finding(&without_archive, "no-log-archive").is_some());
    assert!(intact["backups"][0]["loss_seconds"].as_u64().unwrap() < 60, "{intact}");

    // Without an archiver, only the location itself can tell.
    drop(archiver);
    cluster.json("backup create --add saved");
    cluster.run("doctor --backup-location saved").exits(0).says("would lose at most the last");
    fs::remove_dir_all(&backups(&cluster)[1]).unwrap();
    cluster.run("doctor --backup-location saved").exits(1).says("would lose everything");
}

#[test]
fn service_keeps_its_schedule_over_a_restart_and_replaces_what_is_lost() {
    let cluster = cluster();
    cluster.json("backup keygen key");
    let run = "backup run saved --recipient key.pub --keep-last 1";
    let mut service = cluster.spawn(run);
    await_line(&mut service, "verified the checksums", 1);
    stop(service);
    let first = backups(&cluster);
    let mut service = cluster.spawn(&format!("{run} --identity key"));
    await_line(&mut service, "verified the latest state", 1);
    stop(service);
    assert_eq!((first.len(), &first), (1, &backups(&cluster)));

    // The size stays, so only the checksum shows the damage.
    let file = first[0].join("shard-0000.snapshot.age");
    fs::write(&file, vec![0; fs::read(&file).unwrap().len()]).unwrap();
    let mut service = cluster.spawn(run);
    await_line(&mut service, "is damaged", 1);
    eventually(|| file.exists(), |exists| !exists);
    stop(service);

    let mut service = cluster.spawn(run);
    await_line(&mut service, "verified the checksums", 1);
    cluster.json("workload hotseats --clients 1 --seconds 1");
    let mut archives = fs::read_dir(cluster.dir.join("saved/log-archive")).unwrap();
    let segments = archives.next().unwrap().unwrap().path().join("0000");
    cluster.json("backup archive saved --once --recipient key.pub");
    fs::rename(segments, cluster.dir.join("lost")).unwrap();
    await_line(&mut service, "made a backup", 1);
    cluster.await_diagnosis(None);
    stop(service);
    cluster.json("backup verify saved --identity key --at latest");
}

#[test]
fn two_services_go_on_while_a_task_of_one_fails() {
    let cluster = cluster();
    cluster.json("backup keygen key");
    cluster.json("backup keygen other");
    let run = "backup run saved --recipient key.pub --backup-every 1s --keep-last 2";
    let mut failing = cluster.spawn(&format!("{run} --identity other"));
    let fault = cluster.await_diagnosis(Some("backup-task-failing"));
    assert!(text(&fault, "/what").contains("verify"), "{fault}");
    await_line(&mut failing, "made a backup", 3);

    let first = backups(&cluster).remove(0);
    let mut second = cluster.spawn(run);
    await_line(&mut second, "made a backup", 1);
    eventually(|| first.exists(), |exists| !exists);
    stop(failing);
    let log = stop(second);
    assert!(!log.contains("ERROR"), "{log}");
    cluster.json("backup verify saved --identity key --at latest");
}

#[test]
fn doctor_names_a_service_that_can_not_start_unless_it_has_a_report() {
    let cluster = cluster();
    cluster.json("backup keygen key");
    cluster.json("backup create --add saved --recipient key.pub");
    cluster.run("backup run saved").exits(1).notes("is encrypted");
    cluster.run("doctor").exits(1).says("can't start");

    // The archive's report pins the log, so a failed start must not replace it.
    cluster.json("backup archive saved --once --recipient key.pub");
    cluster.run("backup run saved").exits(1);
    cluster.run("doctor").exits(0).says("at most the last");
}

#[test]
fn encrypted_archive_that_has_lost_its_record_of_the_end_gets_a_backup_at_once() {
    let cluster = cluster();
    cluster.json("backup keygen key");
    cluster.json("backup create --add saved --recipient key.pub");
    cluster.json("lost-sale search --since 2020-01-01T00:00:00Z");
    cluster.json("backup archive saved --once --recipient key.pub");
    for archive in fs::read_dir(cluster.dir.join("saved/log-archive")).unwrap() {
        fs::remove_file(archive.unwrap().path().join("covered")).unwrap();
    }

    let mut service = cluster.spawn("backup run saved --recipient key.pub");
    await_line(&mut service, "made a backup", 1);
    assert!(stop(service).contains("since the log may not continue the archive"));
    cluster.json("backup verify saved --identity key");
}

#[test]
fn new_key_and_new_location_each_get_a_backup_at_once() {
    let cluster = cluster();
    cluster.json("backup keygen old");
    cluster.json("backup keygen new");
    let secrets = ["old", "new"].map(|name| fs::read_to_string(cluster.dir.join(name)).unwrap());
    fs::write(cluster.dir.join("both"), secrets.concat()).unwrap();

    // The backup needs the old key, and the log the new one.
    cluster.json("backup create --add saved --recipient old.pub");
    cluster.json("lost-sale search --since 2020-01-01T00:00:00Z");
    cluster.json("backup archive saved --once --recipient new.pub");
    cluster.run("doctor").exits(1).says("backup-key-changed").says("earlier secret key too");
    cluster.run("backup list saved").says("the keys have changed");
    for (key, code) in [("old", 1), ("new", 1), ("both", 0)] {
        cluster.run(&format!("backup verify saved --identity {key}")).exits(code);
        let dry_run = cluster.run(&format!("backup restore saved --dry-run --identity {key}"));
        assert_eq!(dry_run.text().contains("wrong key"), code == 1, "{dry_run}");
    }

    let mut service = cluster.spawn("backup run saved --recipient new.pub");
    await_line(&mut service, "made a backup", 1);
    assert!(stop(service).contains("since the recipients have changed"));
    cluster.json("backup verify saved --identity new");
    assert!(cluster.json("backup list saved")["key_warning"].is_null());

    let service = cluster.spawn("backup run moved --recipient new.pub");
    cluster.json("backup wait moved");
    cluster.json("backup archive saved --forget --yes");
    cluster.json("backup verify moved --identity new");
    assert_eq!(cluster.json("doctor")["backups"].as_array().unwrap().len(), 1);
    stop(service);
}

//! Tests of `src/run.rs`.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use rowlock_jepsen_base::history::faults::{FaultLog, Kind};
use rowlock_jepsen_base::history::setup::Setup;
use rowlock_jepsen_base::history::workloads::Workload;
use rowlock_jepsen_real::nemesis::upgrade::Programs;
use rowlock_jepsen_real::run::{Ended, Kinds, NO_OLD_PROGRAMS, Options, conclude};
use rowlock_jepsen_real::tools::Tools;
use rowlock_jepsen_report::NotRun;
use rowlock_proto::version::ClusterVersion;

fn options(seconds: u64) -> Options {
    Options {
        binary: PathBuf::new(),
        dir: PathBuf::new(),
        seed: 1,
        length: Duration::from_secs(seconds),
        nodes: 3,
        shards: 1,
        replicas: 3,
        workers: 1,
        rate: 1,
        feed_changes: None,
        setup: Setup::default(),
        kinds: vec![Kind::KillApi, Kind::PauseApi],
        old_programs: None,
        upgrade_from: ClusterVersion::MINIMUM,
        workloads: vec![Workload::Money],
        tools: Tools::none(),
        replay: String::new(),
    }
}

#[test]
fn a_fault_that_can_not_be_caused_says_nothing_of_the_cluster() {
    let dir = tempfile::tempdir().unwrap();
    let history = dir.path().join("history.jsonl");
    std::fs::write(&history, "").unwrap();
    let ended = Ended {
        history,
        missed: vec!["no strace".to_owned()],
        ends: BTreeMap::new(),
        nodes: Vec::new(),
        log: FaultLog::default(),
        not_run: BTreeMap::new(),
    };
    let options = Options { dir: dir.path().to_owned(), ..options(8) };
    let found = conclude(&options, ended, vec!["a node fell".to_owned()]).unwrap().violations;
    let check_of = |what: &str| found.iter().find(|it| it.what == what).unwrap().check;
    assert_eq!((check_of("a node fell"), check_of("no strace")), ("cluster", "coverage"));
}

#[test]
fn rolling_upgrade_without_old_programs_or_time_is_listed_as_not_run() {
    let of = |seconds, old_programs| {
        Kinds::of(&Options { kinds: vec![Kind::RollingUpgrade], old_programs, ..options(seconds) })
    };
    let old = Some(Programs { node: PathBuf::new(), api: PathBuf::new() });
    assert_eq!(of(60, None).not_run[&Kind::RollingUpgrade].as_str(), NO_OLD_PROGRAMS);
    assert_eq!(of(59, old.clone()).not_run[&Kind::RollingUpgrade], NotRun::NoTime);
    assert!(of(60, old).upgrade.is_some());
}

#[test]
fn api_servers_are_killed_and_paused_only_where_there_is_time() {
    let short = Kinds::of(&options(19));
    assert_eq!(short.of_apis, []);
    assert_eq!(short.not_run[&Kind::KillApi], NotRun::NoTime);
    assert_eq!(Kinds::of(&options(20)).of_apis, [Kind::KillApi, Kind::PauseApi]);
}

#[test]
fn second_fault_schedules_its_first_fault_once() {
    let of = |kinds: &[Kind]| Kinds::of(&Options { kinds: kinds.to_vec(), ..options(60) });

    let alone = of(&[Kind::KillInTakeOver]);
    assert_eq!(alone.scheduled, [Kind::TakeOver]);
    assert_eq!(alone.accompanying, [Kind::KillInTakeOver]);

    assert_eq!(of(&[Kind::KillInRepair, Kind::Repair]).scheduled, [Kind::Repair]);
    assert_eq!(of(&[Kind::Repair]).accompanying, []);
}

#[test]
fn renewal_always_has_a_fault_to_accompany() {
    let scheduled_with = |others: &[Kind]| {
        let kinds = [others, &[Kind::RenewCertificates]].concat();
        Kinds::of(&Options { kinds, ..options(60) }).scheduled
    };

    assert_eq!(scheduled_with(&[]), [Kind::KillRandom]);
    assert_eq!(scheduled_with(&[Kind::Repair]), [Kind::Repair, Kind::KillRandom]);
    assert_eq!(scheduled_with(&[Kind::Pause]), [Kind::Pause]);
}

#[test]
fn renewal_without_tls_is_listed_as_not_run() {
    let setup = Setup { tls: false, ..Setup::default() };
    let kinds = Kinds::of(&Options { kinds: vec![Kind::RenewCertificates], setup, ..options(60) });

    assert_eq!(kinds.not_run[&Kind::RenewCertificates].as_str(), "needs TLS");
    assert_eq!(kinds.scheduled, []);
}

//! Tests of `src/cli/mod.rs`.

mod check;
mod sim;
mod soak;

use std::time::Duration;

use clap::{CommandFactory as _, Parser};
use rowlock_jepsen::cli::{
    Args, Command, RUN_MAX, RUN_MIN, SWEEP_LOG, UPGRADE_LENGTH, lengths, nodes, replicas, runs,
    take, upgrade_from,
};
use rowlock_jepsen_base::history::faults::Kind;
use rowlock_jepsen_real::run;
use rowlock_jepsen_report::Verdict;

#[test]
fn long_times_are_several_runs() {
    let minutes = |minutes: u64| Duration::from_secs(60 * minutes);
    assert_eq!(lengths(minutes(5)), [minutes(5)]);
    assert_eq!(lengths(minutes(10)), [minutes(5); 2]);
    assert_eq!(lengths(minutes(13)), vec![Duration::from_secs(260); 3]);
    assert_eq!(lengths(Duration::from_secs(1)), [RUN_MIN]);
}

#[test]
fn five_nodes_have_three_replicas_of_a_shard_or_five() {
    let Ok(Args { command: Command::Run(args) }) = Args::try_parse_from(["rowlock-jepsen", "run"])
    else {
        panic!("a run needs no arguments");
    };
    let of = |seed| (nodes(&args, seed), replicas(&args, seed));
    assert_eq!([1, 2, 5, 10].map(of), [(3, 3), (3, 3), (5, 5), (5, 3)]);
}

#[test]
fn rolling_upgrade_begins_at_the_chosen_version_or_at_that_of_the_seed() {
    let begins_at = |flags: &[&str], seed| {
        let line = Args::try_parse_from([&["rowlock-jepsen", "run"], flags].concat()).ok()?;
        let Command::Run(args) = line.command else { panic!("{flags:?}") };
        Some(upgrade_from(&args, seed).number())
    };

    assert_eq!([2, 7].map(|seed| begins_at(&[], seed)), [Some(4), Some(3)]);
    assert_eq!(begins_at(&["--upgrade-from", "3"], 2), Some(3));
    assert_eq!(begins_at(&["--upgrade-from", "4"], 7), Some(4));
    assert_eq!(begins_at(&["--upgrade-from", "5"], 2), None);
}

#[test]
fn rolling_upgrade_gets_a_run_of_its_own() {
    let runs = |only: &str, can_upgrade| {
        let line = Args::try_parse_from(["rowlock-jepsen", "run", "--only", only]);
        let Ok(Args { command: Command::Run(args) }) = line else { panic!("{only}") };
        runs(&args, RUN_MAX, can_upgrade)
    };
    let (pause, upgrade) = (Kind::Pause, Kind::RollingUpgrade);
    assert_eq!(runs("rolling-upgrade", true), [(RUN_MAX, vec![upgrade])]);
    let apart = [(RUN_MAX, vec![pause]), (UPGRADE_LENGTH, vec![upgrade])];
    assert_eq!(runs("pause,rolling-upgrade", true), apart);
    assert_eq!(runs("pause,rolling-upgrade", false), [(RUN_MAX, vec![pause, upgrade])]);
}

#[test]
fn arguments_are_well_formed() {
    Args::command().debug_assert();
    assert_eq!("kill-all".parse(), Ok(Kind::KillAll));
    assert!("kill".parse::<Kind>().unwrap_err().contains("kill-leader"));
}

#[test]
fn failed_run_is_reported_and_the_next_starts() {
    let mut verdict = Verdict::new("h".into());
    let failed = Some(Err(run::Error::Start("nobody leads".to_owned())));
    assert!(take(&mut verdict, 7, "again", failed).is_continue());
    assert!(take(&mut verdict, 8, "again", None).is_break());
    assert!(!verdict.ok);
    let reported: Vec<&str> = verdict.failures.iter().map(|it| it.what.as_str()).collect();
    assert!(
        reported[0].contains("nobody leads") && reported[1].contains("interrupted"),
        "{reported:?}"
    );
}

#[test]
fn default_log_of_a_sweep_shows_the_sweep_and_hides_the_nodes() {
    let filter: tracing_subscriber::filter::Targets = SWEEP_LOG.parse().unwrap();
    let sweep = std::any::type_name::<rowlock_jepsen_sim::Sweep>();
    assert!(filter.would_enable(sweep, &tracing::Level::INFO));
    assert!(!filter.would_enable("rowlock_node::group", &tracing::Level::ERROR));
}

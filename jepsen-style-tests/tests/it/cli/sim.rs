//! Tests of `src/cli/sim.rs`.

use std::path::PathBuf;
use std::time::Duration;

use clap::Parser as _;
use rowlock_jepsen::cli::sim::Steps;
use rowlock_jepsen::cli::{self, Command};
use rowlock_jepsen_sim::choice::{Choice, Load};
use rowlock_jepsen_sim::injected::InjectedBug;
use rowlock_jepsen_sim::variant::Variant;
use rowlock_jepsen_sim::{Kind, Sweep};

#[test]
fn replay_command_of_a_sweep_parses() {
    let sweep = |steps: Option<Vec<usize>>| {
        let tiny_user_cache = steps.is_some();
        let choice = Choice {
            workloads: Load::all().collect(),
            only: [Kind::Kill, Kind::Pause].into(),
            length: Some(Duration::from_secs(90)),
            variants: [Variant::Zones, Variant::SkipDays].into(),
            injected: InjectedBug::named("stale-read"),
        };
        let sweep = Sweep { steps, tiny_user_cache, choice, ..Sweep::new(7, 3, PathBuf::new()) };
        let args = cli::Args::try_parse_from(sweep.replay().split(' ')).unwrap();
        let Command::Sim(args) = args.command else { panic!("{args:?}") };
        let parsed = args.sweep();
        assert_eq!((parsed.first, parsed.seeds, parsed.tiny_user_cache), (7, 3, tiny_user_cache));
        assert_eq!(parsed.choice, sweep.choice);
        args.steps.map(|Steps(steps)| steps)
    };
    for steps in [None, Some(vec![]), Some(vec![2]), Some(vec![2, 5])] {
        assert_eq!(sweep(steps.clone()), steps);
    }
}

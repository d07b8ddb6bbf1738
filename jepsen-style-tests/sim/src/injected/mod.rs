//! Deliberate bugs, which show that the simulation can find real ones.
//!
//! Most bugs show only under certain faults, and only in some seeds. The catalogue therefore gives each bug its faults
//! and callers, and `seeds.txt` records a seed that reveals it. `sim --inject` and the tests replay the same run.

mod catalogue;

use std::collections::BTreeMap;
use std::time::Duration;

pub use catalogue::BUGS;

use crate::parts::Part;
use crate::plan::{Kind, Plan, Sabotage};

#[derive(PartialEq, Eq, Debug)]
pub struct InjectedBug {
    pub name: &'static str,
    /// One sentence for `sim --list`.
    pub effect: &'static str,
    pub sabotage: Sabotage,
    faults: &'static [Kind],
    callers: Callers,
}

/// The clients that must take part for a bug to have an effect.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Callers {
    /// The seed chooses the workloads.
    Drawn,
    Part(Part),
    Shoppers(u32),
    /// An operator who upgrades from the first cluster version, and callers of commands that it lacks.
    Upgrade,
    /// Users whose rows are evicted all the time.
    TinyUserCache,
}

/// The first seconds of a seed's plan.
#[derive(Clone, Copy, Debug)]
pub struct Run {
    pub seed: u64,
    pub seconds: u64,
}

impl Run {
    /// No plan is longer.
    const WHOLE_SECONDS: u64 = 30;

    pub const fn whole(seed: u64) -> Self {
        Self { seed, seconds: Self::WHOLE_SECONDS }
    }

    /// Reads the text of `seeds.txt`. Each line has a seed, its seconds and the name of a bug.
    pub fn parse_all(text: &str) -> BTreeMap<&str, Self> {
        text.lines().filter_map(Self::parse).collect()
    }

    fn parse(line: &str) -> Option<(&str, Self)> {
        let mut words = line.split(' ');
        let seed = words.next()?.parse().ok()?;
        let seconds = words.next()?.parse().ok()?;
        Some((words.next()?, Self { seed, seconds }))
    }
}

impl InjectedBug {
    pub fn named(name: &str) -> Option<&'static Self> {
        BUGS.iter().find(|bug| bug.name == name)
    }

    /// Returns the run that is known to reveal this bug.
    pub fn recorded_run(&self) -> Option<Run> {
        Run::parse_all(include_str!("seeds.txt")).remove(self.name)
    }

    /// Returns a seed's run. The recorded one ends soon after the bug has shown.
    pub fn run_of(&self, seed: u64) -> Run {
        self.recorded_run().filter(|run| run.seed == seed).unwrap_or(Run::whole(seed))
    }

    /// Returns a plan with this bug, and with the faults and callers that can reveal it.
    pub fn plan(&self, Run { seed, seconds }: Run) -> Plan {
        let mut plan = Plan::about(seed, self.faults);
        match self.callers {
            Callers::Drawn => {}
            Callers::Part(part) => plan.parts = vec![part],
            Callers::Shoppers(count) => plan.shoppers = count,
            Callers::Upgrade => plan = plan.with_upgrade(seed).with_first_version(),
            Callers::TinyUserCache => plan = plan.with_tiny_user_cache(seed),
        }

        plan.length = plan.length.min(Duration::from_secs(seconds));
        plan.steps.retain(|step| step.at < plan.length);
        Plan { sabotage: Some(self.sabotage), ..plan }
    }
}

/// Runs a simulation with its plan's bug switched on in this thread. The world itself causes the other kinds of sabotage.
pub(crate) fn with_bug_of<T>(plan: &Plan, simulation: impl FnOnce() -> T) -> T {
    match plan.sabotage {
        Some(Sabotage::Code(bug)) => {
            rowlock_core::fault_injection::inject(Some(bug));
            let outcome = simulation();
            rowlock_core::fault_injection::inject(None);
            outcome
        }
        _ => simulation(),
    }
}

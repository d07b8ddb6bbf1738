//! The parts of a plan that a tester chooses instead of the seed.
//!
//! Invariant: an empty choice gives every seed its own plan and variants.

use std::collections::BTreeSet;
use std::str::FromStr;
use std::time::Duration;

use rowlock_jepsen_workload::standalone;

use super::injected::InjectedBug;
use super::parts::Part;
use super::plan::{Clocks, Kind, Plan, SHOPPERS, Versions};
use super::variant::{HOUR, Variant};

/// One seed in this many begins its upgrade at the first cluster version. These seeds have no scripts to lose.
const FIRST_VERSION_EVERY: u64 = 21;

/// A workload of a simulation.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Load {
    Cart,
    Money,
    Part(Part),
}

impl Load {
    pub fn all() -> impl Iterator<Item = Self> {
        let standalone = standalone::ALL.iter().map(|it| Part::Standalone(it.name));
        let parts = Part::ALL.iter().copied().chain(standalone);
        [Self::Cart, Self::Money].into_iter().chain(parts.map(Self::Part))
    }

    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Cart => "cart",
            Self::Money => "money",
            Self::Part(part) => part.as_str(),
        }
    }
}

impl FromStr for Load {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        // Real runs have other names for the workloads on these subjects.
        let name = match text {
            "watch" => "feed",
            "queue" => "room",
            "conservation" => "terms",
            "user-list" => "lists",
            name => name,
        };
        Self::all().find(|load| load.as_str() == name).ok_or_else(|| {
            let names: Vec<&str> = Self::all().map(Self::as_str).collect();
            format!("must be one of {}", names.join(", "))
        })
    }
}

/// The seed decides whatever is left empty.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Choice {
    /// Besides the carts.
    pub workloads: BTreeSet<Load>,
    pub only: BTreeSet<Kind>,
    pub length: Option<Duration>,
    /// The seed decides them only if nothing else is chosen.
    pub variants: BTreeSet<Variant>,
    /// If nothing else is chosen, the bug brings the faults and workloads that can reveal it.
    pub injected: Option<&'static InjectedBug>,
}

impl Choice {
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    pub fn plan(&self, seed: u64, tiny_user_cache: bool) -> Plan {
        let Some(bug) = self.injected else { return self.plan_without_bug(seed, tiny_user_cache) };

        let others = Self { injected: None, ..self.clone() };
        if others.is_empty() && !tiny_user_cache {
            return bug.plan(bug.run_of(seed));
        }
        Plan { sabotage: Some(bug.sabotage), ..others.plan_without_bug(seed, tiny_user_cache) }
    }

    fn plan_without_bug(&self, seed: u64, tiny_user_cache: bool) -> Plan {
        let only: Vec<Kind> = self.only.iter().copied().collect();
        let mut variants = if self.is_empty() && !tiny_user_cache {
            Variant::of(seed)
        } else {
            self.variants.clone()
        };
        variants.extend(only.iter().copied().filter_map(Variant::needed_by));
        let length = self.length.or(variants.contains(&Variant::HourLong).then_some(HOUR));
        let mut plan = Plan::chosen(seed, &only, length);
        variants.iter().for_each(|variant| variant.apply(&mut plan, seed, &only));
        if !self.workloads.is_empty() {
            // Most workloads are checked by the end of holds, which needs right clocks.
            plan.clocks = Clocks::One;
            plan.parts.clear();
            if !plan.steps.iter().any(|step| step.kind.breaks_payments()) {
                plan.shoppers = 0;
            }
        }
        for load in &self.workloads {
            match load {
                Load::Cart => {}
                Load::Money => plan.shoppers = SHOPPERS,
                Load::Part(part) => plan.parts.push(*part),
            }
        }
        // Such a workload may have only new commands, which are refused until an upgrade is finalised.
        if self.only.is_empty() && plan.parts.iter().any(|part| matches!(part, Part::Standalone(_)))
        {
            plan.remove_upgrade();
        }
        if plan.parts.iter().any(|part| part.needs_whole_feed()) {
            plan.shape.feed_changes = None;
        }
        if tiny_user_cache {
            let tiny = plan.clone().with_tiny_user_cache(seed);
            if self.is_empty() {
                return tiny;
            }
            // The tiny plan is shortened, which would undo the choice.
            plan.shape.tiny_user_cache = tiny.shape.tiny_user_cache;
            plan.parts.retain(|part| *part != Part::Accounts);
            plan.parts.push(Part::Accounts);
        }

        // The first version has only the carts, so it is left out if the choice or a variant needs other callers.
        let needs_other_callers = tiny_user_cache
            || !self.workloads.is_empty()
            || !variants.is_empty()
            || only.iter().any(|kind| kind.breaks_payments());
        let is_upgraded = plan.versions != Versions::Newest;
        if is_upgraded && seed.is_multiple_of(FIRST_VERSION_EVERY) && !needs_other_callers {
            return plan.with_first_version();
        }
        plan
    }

    /// Returns the flags that make this choice, each after a space.
    pub fn flags(&self) -> String {
        let workloads: Vec<&str> = self.workloads.iter().map(|it| it.as_str()).collect();
        let only: Vec<&str> = self.only.iter().map(|it| it.as_str()).collect();
        let variants: Vec<&str> = self.variants.iter().map(|it| it.as_str()).collect();
        let seconds = self.length.map(|it| it.as_secs().to_string()).unwrap_or_default();
        [
            (" --workload ", workloads.join(",")),
            (" --only ", only.join(",")),
            (" --seconds ", seconds),
            (" --variant ", variants.join(",")),
            (" --inject ", self.injected.map(|bug| bug.name.to_owned()).unwrap_or_default()),
        ]
        .into_iter()
        .filter(|(_, value)| !value.is_empty())
        .map(|(flag, value)| flag.to_owned() + &value)
        .collect()
    }
}

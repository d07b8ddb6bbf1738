//! Variants of a seed's plan: an old cluster, a fault that never ends, zones, small limits, lost writes and further workloads.
//!
//! Invariant: each variant draws from a random stream of its own, so a plan without it keeps its trace.

use std::collections::BTreeSet;
use std::time::Duration;

use rand::rngs::StdRng;
use rand::seq::{IndexedRandom as _, SliceRandom as _};
use rand::{RngExt as _, SeedableRng as _};
use rowlock_jepsen_base::named::named_enum;
use rowlock_jepsen_workload::standalone;
use rowlock_node::host::Limits;

use super::lost_writes;
use super::parts::Part;
use super::plan::{Clocks, GAP_MS, Kind, LASTS_MS, LEAD, Plan, Step, TINY_CACHE_BYTES};

named_enum! {
    /// A change to a seed's plan. Several are applied in this order.
    pub enum Variant {
        /// A small cluster under a light load for an hour, with faults every five minutes.
        HourLong = "hour-long",
        /// The nodes are in three zones, which fail as a whole.
        Zones = "zones",
        /// Caches, queues, batches and the feed are so small that a light load fills them.
        SmallLimits = "small-limits",
        /// One fault never ends, and leaves every shard a majority.
        LastingFault = "lasting-fault",
        /// After the workloads, more than a month passes under further faults.
        SkipDays = "skip-days",
        /// All standalone workloads run too.
        Standalone = "standalone",
        /// One disk loses synced writes, under the schedule that would sell a seat twice.
        LostWrites = "lost-writes",
    }
}

pub(super) const HOUR: Duration = Duration::from_secs(3_600);
/// An hour-long seed has faults in the first seconds of each period.
const BURST_PERIOD_S: u64 = 300;
const BURST_S: u64 = 10;
/// Virtual time between two skips.
const SKIP_GAP: Duration = Duration::from_secs(3);
/// Duration of the faults among which days are skipped.
pub(super) const SKIPPING: Duration = Duration::from_secs(15);

impl Variant {
    /// Returns the variants of a seed. They come at fixed intervals, so that every full sweep has them all.
    pub fn of(seed: u64) -> BTreeSet<Self> {
        // It costs as much as dozens of other seeds, and any other variant would multiply that.
        if seed % 1_000 == 500 {
            return [Self::HourLong].into();
        }
        // Primes that plans don't use, so that each variant meets every workload.
        let every = [
            (Self::SmallLimits, 13),
            (Self::LastingFault, 17),
            (Self::SkipDays, 19),
            (Self::Zones, 23),
            (Self::LostWrites, 29),
            (Self::Standalone, 31),
        ];
        every.into_iter().filter(|&(_, every)| seed.is_multiple_of(every)).map(|it| it.0).collect()
    }

    /// Returns the variant without which a fault can't happen.
    pub fn needed_by(kind: Kind) -> Option<Self> {
        match kind {
            Kind::ZoneOutage => Some(Self::Zones),
            Kind::SkipDays => Some(Self::SkipDays),
            Kind::LostWrites => Some(Self::LostWrites),
            kind => Kind::LASTING.contains(&kind).then_some(Self::LastingFault),
        }
    }

    /// Changes the plan. `only` has the faults that a tester chose, if any.
    pub(super) fn apply(self, plan: &mut Plan, seed: u64, only: &[Kind]) {
        let random = &mut StdRng::seed_from_u64(seed ^ 0x7661_7269_616e ^ ((self as u64) << 56));
        plan.variants.insert(self);
        match self {
            Self::HourLong => thin_out(plan, only),
            Self::Zones => add_zones(plan, only, random),
            Self::SmallLimits => lower_limits(plan, random),
            Self::LastingFault => add_lasting_fault(plan, only, random),
            Self::SkipDays => add_skips(plan, random),
            Self::Standalone => add_standalone(plan, only),
            Self::LostWrites => add_lost_writes(plan, random),
        }
        plan.steps.sort_by_key(|step| step.at);
    }
}

/// Returns a step whose number the plan does not have yet.
fn step(plan: &Plan, kind: Kind, at: Duration, random: &mut StdRng) -> Step {
    let number = plan.all_steps().map(|step| step.number + 1).max().unwrap_or(0);
    let lasts = Duration::from_millis(random.random_range(LASTS_MS));
    Step { number, kind, at, lasts, pick: random.random() }
}

fn thin_out(plan: &mut Plan, only: &[Kind]) {
    if !only.contains(&Kind::RollingUpgrade) {
        plan.remove_upgrade();
        (plan.shape.nodes, plan.shape.replicas) = (3, 3);
    }
    plan.steps
        .retain(|it| it.at.as_secs() % BURST_PERIOD_S < BURST_S || it.kind == Kind::RollingUpgrade);
    if only.is_empty() {
        // Shoppers can't be slowed down, so there are no API servers to break.
        plan.replace_with_kills(Kind::breaks_payments);
    }
    if !plan.steps.iter().any(|step| step.kind.breaks_payments()) {
        plan.shoppers = 0;
    }
    plan.parts.clear();
    (plan.shape.shards, plan.workers, plan.rate, plan.clocks) = (1, 2, 1, Clocks::One);
}

fn add_zones(plan: &mut Plan, only: &[Kind], random: &mut StdRng) {
    // With three nodes, a zone is only a node. The restarts of an upgrade are planned already.
    if !plan.steps.iter().any(|step| step.kind == Kind::RollingUpgrade) {
        plan.shape.nodes = 5;
    }
    let mut zones = ['a', 'b', 'c', 'a', 'b'];
    zones[..usize::try_from(plan.shape.nodes).unwrap_or(0)].shuffle(random);
    plan.shape.zones = Some(zones);
    plan.parts.push(Part::Upkeep);
    if only.is_empty() || only.contains(&Kind::ZoneOutage) {
        for at in [plan.length / 3, plan.length * 2 / 3] {
            plan.steps.push(step(plan, Kind::ZoneOutage, at, random));
        }
    }
}

fn lower_limits(plan: &mut Plan, random: &mut StdRng) {
    let shape = &mut plan.shape;
    shape.limits = Limits {
        queued_calls: 2 << random.random_range(0..4),
        batch_commands: random.random_range(1..=4),
        append_entries: 1 << random.random_range(1..4),
    };
    shape.event_cache_bytes = [0, 8 << 10, 32 << 10].choose(random).copied();
    shape.tiny_user_cache = TINY_CACHE_BYTES.choose(random).copied();
    shape.feed_changes = Some(random.random_range(50..500));
}

fn add_lasting_fault(plan: &mut Plan, only: &[Kind], random: &mut StdRng) {
    // No version is raised while a node is down, and other members would make another majority.
    plan.remove_upgrade();
    plan.replace_with_kills(Kind::changes_members);
    let chosen: Vec<Kind> = only.iter().copied().filter(|it| Kind::LASTING.contains(it)).collect();
    let kinds = if chosen.is_empty() { Kind::LASTING } else { &chosen };
    let kind = *kinds.choose(random).expect("there are lasting faults");
    let at = random.random_range(plan.length / 2..plan.length);
    plan.steps.push(Step { lasts: plan.length, ..step(plan, kind, at, random) });
}

fn add_lost_writes(plan: &mut Plan, random: &mut StdRng) {
    // A lasting fault already takes all the replicas that a shard can spare.
    if plan.variants.contains(&Variant::LastingFault) {
        return;
    }

    // The only spare must be free to replace the victim, and an upgrade needs each of its restarts.
    plan.replace_with_kills(Kind::changes_members);
    plan.remove_upgrade();

    // The schedule decides which nodes are down, so other faults come before or after it.
    let at = random.random_range(plan.length / 4..plan.length / 2);
    let loss = Step { lasts: lost_writes::SALE_MAX, ..step(plan, Kind::LostWrites, at, random) };
    plan.steps.retain(|other| other.at + other.lasts < at || other.at > at + loss.lasts);
    plan.steps.push(loss);
}

fn add_skips(plan: &mut Plan, random: &mut StdRng) {
    // Lifetimes are checked against true time.
    plan.clocks = Clocks::One;
    let mut kinds: Vec<Kind> = plan.steps.iter().map(|step| step.kind).collect();
    kinds.retain(|it| Kind::DRAWN.contains(it) && !it.breaks_payments());
    let mut at = LEAD;
    while let Some(&kind) = kinds.choose(random).filter(|_| at < SKIPPING) {
        plan.later_steps.push(step(plan, kind, at, random));
        at += Duration::from_millis(random.random_range(GAP_MS));
    }
    // The clocks stop shortly before and well after the end of a key, and then of an event.
    let second = random.random_range(26..96);
    let hours = [23, second, 29 * 24 - second, random.random_range(3..400) * 24];
    for (turn, pick) in (0..).zip(hours) {
        let skip = step(plan, Kind::SkipDays, LEAD + SKIP_GAP * turn, random);
        plan.later_steps.push(Step { lasts: Duration::ZERO, pick, ..skip });
    }
    plan.later_steps.sort_by_key(|step| step.at);
}

fn add_standalone(plan: &mut Plan, only: &[Kind]) {
    // Such a workload may have only new commands, and its check may rely on the clocks.
    if !only.contains(&Kind::RollingUpgrade) {
        plan.remove_upgrade();
    }
    plan.clocks = Clocks::One;
    plan.parts.extend(standalone::ALL.iter().map(|it| Part::Standalone(it.name)));
}

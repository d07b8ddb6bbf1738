//! Fault plan of a simulation: decided by the seed alone.
//!
//! Invariant: the clocks of a majority of machines are always right, so that P5 can be checked, but for the
//! few seeds with [`Clocks::Any`].

use std::collections::BTreeSet;
use std::time::Duration;

use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use rowlock_core::fault_injection::Bug;
use rowlock_jepsen_base::named::named_enum;
use rowlock_node::host::{Limits, LogLength};
use rowlock_proto::version::ClusterVersion;
use rowlock_raft_store::engine::memory::SilentFault;

use super::network::NetworkFaults;
use super::parts::Part;
use super::upgrade::FIRST_VERSION;
use super::variant::Variant;
use super::world::Shape;

named_enum! {
    /// A kind of fault that a simulation can cause.
    pub enum Kind {
        /// The process of a node is killed; its disk keeps all that was written.
        Kill = "kill",
        /// A machine loses its power at one of its next writes or syncs, and what was not synced.
        PowerCut = "power-cut",
        /// All machines lose their power at once.
        PowerCutAll = "power-cut-all",
        /// A write or a sync fails, and the node has to stop.
        DiskError = "disk-error",
        /// A disk has no room for more after some writes. The node has to stop, also when it is started
        /// again on the full disk; it comes back when there is room.
        DiskFull = "disk-full",
        /// Syncs take up to half a second.
        SlowDisk = "slow-disk",
        /// The process of a node is stopped for a while, and goes on.
        Pause = "pause",
        /// The nodes fall into two parts.
        PartitionHalves = "partition-halves",
        /// A node that leads is cut off from all others.
        IsolateLeader = "isolate-leader",
        /// Messages from one node to another are lost; the way back is open.
        PartitionOneWay = "partition-one-way",
        /// Two nodes lose one another; the others reach both.
        PartitionBridge = "partition-bridge",
        /// Every node reaches its neighbours only.
        PartitionRing = "partition-ring",
        /// Up to 30 % of all messages are lost.
        PacketLoss = "packet-loss",
        /// Up to half of all messages come twice, or late, so that others overtake them.
        Reorder = "reorder",
        /// All paths of a node are slow.
        SlowLink = "slow-link",
        /// A wall clock jumps by up to two minutes.
        ClockJump = "clock-jump",
        /// A clock runs up to a tenth too fast or too slow.
        ClockRate = "clock-rate",
        /// A leader hands over to another node.
        LeaderTransfer = "leader-transfer",
        /// A snapshot is made and the log cut, so that replicas that lag need the snapshot.
        Snapshot = "snapshot",
        /// An API server dies, at any step of a payment.
        KillApi = "kill-api",
        /// An API server is paused for up to a minute, at any step of a payment.
        PauseApi = "pause-api",
        /// A machine is gone for good, with its disk; the spare one takes its place, under ids of its own.
        LostDisk = "lost-disk",
        /// A machine lost its disk, and is started on an empty one under its old ids: no other may accept it as the old
        /// machine. Then the spare one takes its place.
        WipedDisk = "wiped-disk",
        /// The spare machine gets a vote in every shard, and loses it again.
        MembershipChange = "membership-change",
        /// A replica of one shard moves to the spare machine while the shard serves. The driver of the move dies at any
        /// step, and another one begins it again.
        ShardMove = "shard-move",
        /// The next node is restarted with another program: all are upgraded, rolled back, and upgraded again. It is not in
        /// [`Self::DRAWN`], because it is added to the faults of a plan.
        RollingUpgrade = "rolling-upgrade",
        /// All machines of a zone lose their power, or are cut off. This and the next kinds come with a [`Variant`].
        ZoneOutage = "zone-outage",
        /// All machines are suspended for as many hours as the step's `pick` says.
        SkipDays = "skip-days",
        /// A disk loses a synced sale while all other replicas that have it are down. Its node must refuse to start, and
        /// the spare takes its place.
        LostWrites = "lost-writes",
        /// A minority is killed, and neither started nor replaced.
        LastingKill = "lasting-kill",
        /// A minority is cut off for good.
        LastingPartition = "lasting-partition",
        /// A minority can only open connections, or only accept them, for good.
        LastingOneWay = "lasting-one-way",
        /// Two nodes lose one another for good; the others reach both.
        LastingBridge = "lasting-bridge",
        /// The syncs of a minority take up to three seconds, for good.
        LastingSlowDisk = "lasting-slow-disk",
    }
}

impl Kind {
    /// The kinds that a seed picks from.
    pub const DRAWN: &[Self] = Self::ALL.split_at(Self::RollingUpgrade as usize).0;
    /// The kinds that never end.
    pub const LASTING: &[Self] = Self::ALL.split_at(Self::LastingKill as usize).1;

    pub(super) const fn changes_members(self) -> bool {
        matches!(self, Self::LostDisk | Self::WipedDisk | Self::MembershipChange | Self::ShardMove)
    }

    pub const fn breaks_payments(self) -> bool {
        matches!(self, Self::KillApi | Self::PauseApi)
    }
}

/// One fault to come.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Step {
    pub number: usize,
    pub kind: Kind,
    pub at: Duration,
    pub lasts: Duration,
    /// Decides the rest.
    pub pick: u64,
}

/// Machines whose clocks may be wrong.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Clocks {
    /// Only one machine ever has a wrong clock.
    One,
    /// Most machines follow one source that is wrong. The end of holds is not checked then; all else is.
    Any,
}

/// The cluster versions of a simulation.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Versions {
    /// All nodes run the newest program, and all shards begin at its cluster version.
    Newest,
    /// All nodes begin with the previous release's program, and all shards at version `from`. From `finalize_from` on,
    /// an operator raises the shards to the minimum, and then tries to finalise.
    Upgraded { from: ClusterVersion, finalize_from: Duration },
}

/// A whole simulation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Plan {
    pub shape: Shape,
    pub clocks: Clocks,
    pub versions: Versions,
    pub network_faults: NetworkFaults,
    pub steps: Vec<Step>,
    /// Faults of [`Variant::SkipDays`]. Their times count from the end of the workloads' checks.
    pub later_steps: Vec<Step>,
    pub variants: BTreeSet<Variant>,
    /// Time at which the faults end.
    pub length: Duration,
    pub workers: u32,
    /// Operations a second, all workers together.
    pub rate: u32,
    /// Shoppers, who pay through API servers.
    pub shoppers: u32,
    /// Other callers.
    pub parts: Vec<Part>,
    /// True if every replica gets reads with bounded staleness.
    pub has_stale_readers: bool,
    /// An injected defect, which the checkers have to find.
    pub sabotage: Option<Sabotage>,
}

/// Hidden defect of a simulated world.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Sabotage {
    /// A bug in the product's own code.
    Code(Bug),
    /// All disks lie.
    Disk(SilentFault),
    /// Any replica answers reads, from the state that it has.
    StaleReads,
    /// If a voter does not answer to entries, a learner's answer is taken for its.
    LearnerCounted,
    /// A client whose request got no answer is told that the request was never sent.
    LostCalledUnsent,
}

/// Shoppers in a plan that has payments.
pub(super) const SHOPPERS: u32 = 4;
/// Duration of the faults of one seed.
const LENGTH_S: std::ops::Range<u64> = 14..30;
/// From the beginning of one fault to that of the next.
pub(super) const GAP_MS: std::ops::Range<u64> = 300..2_500;
pub(super) const LASTS_MS: std::ops::Range<u64> = 200..5_000;
/// Extra time between pairs of chosen faults.
const CALM: Duration = Duration::from_secs(7);
/// The first fault waits until there is something to break.
pub(super) const LEAD: Duration = Duration::from_millis(1_500);
/// Of the seeds with faults of clocks, one in this many has them on most machines.
const ANY_CLOCKS_EVERY: u64 = 4;
/// One seed in this many has a rolling upgrade.
const UPGRADE_EVERY: u64 = 3;
/// One seed in this many has moves to other dates.
const DATES_EVERY: u64 = 5;
/// One seed in this many has shops on the client's engine.
const SHOPS_EVERY: u64 = 11;
/// One seed in this many has the scripts of the desk, and one each those of settings, purchases, renewals and
/// operations.
const SCRIPTS_EVERY: u64 = 7;
/// One seed in this many has stale readers. They make followers apply at once, so most seeds go without.
const STALE_READERS_EVERY: u64 = 4;
/// One seed in this many has accounts, and evicts every user and event that it can.
const NO_CACHES_EVERY: u64 = 20;
/// Of a thousand calls in these seeds, the number that come twice, so that a sweep repeats even rare commands.
const RARE_CALLS_TWICE: u32 = 300;
/// Time for which a node is down while its program is replaced.
const RESTART_MS: std::ops::Range<u64> = 20..400;
/// Number of kinds of fault in one seed: few, so that they often coincide.
const KINDS_OF_ONE: std::ops::RangeInclusive<usize> = 2..=6;
/// Sizes of a shard's tiny user cache. A user with an account and an email claim takes about a kilobyte.
pub(super) const TINY_CACHE_BYTES: &[u64] = &[0, 0, 1_000, 4_000];
/// With a tiny user cache, one seed in this many keeps its whole plan. The faults of the others end early.
const FULL_LENGTH_EVERY: u64 = 50;
const SHORT_LENGTH: Duration = Duration::from_secs(7);

impl Plan {
    /// The plan of a seed without its variants, which [`super::choice::Choice::plan`] adds.
    pub fn of(seed: u64) -> Self {
        Self::chosen(seed, &[], None)
    }

    /// The plan of a seed with only these faults, if any are given, and with this length.
    pub(super) fn chosen(seed: u64, only: &[Kind], length: Option<Duration>) -> Self {
        let drawn: Vec<Kind> = only.iter().copied().filter(|it| Kind::DRAWN.contains(it)).collect();
        let mut plan = Self::with(seed, (!only.is_empty()).then_some(&drawn), length);
        if !only.is_empty() {
            plan.space_out();
        }
        plan.parts.extend(seed.is_multiple_of(DATES_EVERY).then_some(Part::Dates));
        plan.parts.extend((seed % SHOPS_EVERY == SHOPS_EVERY - 1).then_some(Part::Shops));
        plan.parts.extend((seed % SCRIPTS_EVERY == 1).then_some(Part::Desk));
        plan.parts.extend((seed % SCRIPTS_EVERY == 2).then_some(Part::Settings));
        plan.parts.extend((seed % SCRIPTS_EVERY == 4).then_some(Part::Purchases));
        plan.parts.extend((seed % SCRIPTS_EVERY == 5).then_some(Part::Renewals));
        plan.parts.extend((seed % SCRIPTS_EVERY == 6).then_some(Part::Operations));
        plan.has_stale_readers = seed % STALE_READERS_EVERY == 2;
        if seed % NO_CACHES_EVERY == NO_CACHES_EVERY - 1 {
            (plan.shape.tiny_user_cache, plan.shape.event_cache_bytes) = (Some(0), Some(0));
            plan.parts.push(Part::Accounts);
        }
        if plan.parts.iter().any(|it| {
            matches!(
                it,
                Part::Desk
                    | Part::Settings
                    | Part::Purchases
                    | Part::Renewals
                    | Part::Operations
                    | Part::Accounts
            )
        }) {
            plan.network_faults.calls_twice = RARE_CALLS_TWICE;
        }
        if only.contains(&Kind::RollingUpgrade)
            || (only.is_empty() && seed.is_multiple_of(UPGRADE_EVERY))
        {
            plan.with_upgrade(seed)
        } else {
            plan
        }
    }

    /// Adds a calm time after every second fault. Harsh faults alone would leave too few answers to check.
    fn space_out(&mut self) {
        let mut delay = Duration::ZERO;
        for pair in self.steps.chunks_mut(2) {
            for step in pair {
                step.at += delay;
            }
            delay += CALM;
        }
        self.steps.retain(|step| step.at < self.length);
    }

    /// The plan of a seed with faults of these kinds alone.
    pub fn about(seed: u64, kinds: &[Kind]) -> Self {
        Self::with(seed, Some(kinds), None)
    }

    fn with(seed: u64, kinds: Option<&[Kind]>, length: Option<Duration>) -> Self {
        let mut random = StdRng::seed_from_u64(seed ^ 0x706c_616e_0000);
        let of = |random: &mut StdRng, choices: &[u64]| *choices.choose(random).unwrap_or(&0);
        let nodes = of(&mut random, &[3, 3, 3, 5]);
        let shape = Shape {
            nodes,
            replicas: if nodes == 5 && seed.is_multiple_of(2) { 5 } else { 3 },
            shards: u32::try_from(of(&mut random, &[1, 2, 2, 3])).unwrap_or(1),
            log_length: LogLength {
                snapshot_entries: of(&mut random, &[8, 40, 200, 20_000]),
                keep_entries: of(&mut random, &[0, 2, 20]),
                purge_entries: 1,
            },
            tiny_user_cache: None,
            event_cache_bytes: None,
            feed_changes: None,
            limits: Limits::default(),
            zones: None,
        };
        let small = |random: &mut StdRng, choices: &[u64]| {
            u32::try_from(*choices.choose(random).unwrap_or(&0)).unwrap_or(0)
        };
        let network_faults = NetworkFaults {
            lost: small(&mut random, &[0, 0, 2, 20]),
            twice: small(&mut random, &[0, 10, 100]),
            late: small(&mut random, &[0, 10, 100]),
            delay_us_max: of(&mut random, &[300, 1_000, 5_000, 20_000]),
            late_us_max: 100_000,
            ..NetworkFaults::default()
        };
        // Always drawn, so that a seed begins with the same faults at any length.
        let drawn_length = Duration::from_secs(random.random_range(LENGTH_S));
        let length = length.unwrap_or(drawn_length);
        let count = random.random_range(KINDS_OF_ONE);
        let drawn: Vec<Kind> = Kind::DRAWN.sample(&mut random, count).copied().collect();
        let is_about_clocks =
            drawn.iter().any(|kind| matches!(kind, Kind::ClockJump | Kind::ClockRate));
        let any = kinds.is_none() && is_about_clocks && seed.is_multiple_of(ANY_CLOCKS_EVERY);
        let clocks = if any { Clocks::Any } else { Clocks::One };
        let kinds = kinds.unwrap_or(&drawn);
        let mut steps = Vec::new();
        let mut at = LEAD;
        while at < length {
            let Some(&kind) = kinds.choose(&mut random) else { break };
            let lasts = Duration::from_millis(random.random_range(LASTS_MS));
            let step = Step { number: steps.len(), kind, at, lasts, pick: random.random() };
            steps.push(step);
            at += Duration::from_millis(random.random_range(GAP_MS));
        }
        // Payments take longest to settle: they are in some seeds only.
        let pays =
            kinds.iter().copied().any(Kind::breaks_payments) || random.random_range(0..4) == 0;
        let shoppers = if pays { SHOPPERS } else { 0 };
        let mut parts: Vec<Part> = Part::DRAWN.choose(&mut random).copied().into_iter().collect();
        // The records of other parts are checked by the end of holds; only the crowd's shows enough without it.
        if clocks == Clocks::Any {
            parts = vec![Part::Crowd];
        }
        let (workers, rate, sabotage) = (6, 100, None);
        Self {
            shape,
            clocks,
            versions: Versions::Newest,
            network_faults,
            steps,
            later_steps: Vec::new(),
            variants: BTreeSet::new(),
            length,
            workers,
            rate,
            shoppers,
            parts,
            has_stale_readers: false,
            sabotage,
        }
    }

    /// Adds a rolling upgrade. Its restarts take the first two thirds of the time, so that faults meet the finalising
    /// too. In every other plan the operator tries to finalise all the time, which races with the rollback.
    #[must_use]
    pub fn with_upgrade(mut self, seed: u64) -> Self {
        let mut random = StdRng::seed_from_u64(seed ^ 0x7570_6772_6164);
        // The spare machine is upgraded too.
        let restarts = 3 * (self.shape.nodes + 1);
        let gap = (self.length * 2 / 3 - LEAD) / u32::try_from(restarts).unwrap_or(u32::MAX);
        let mut at = LEAD;
        for pick in 0..restarts {
            let lasts = Duration::from_millis(random.random_range(RESTART_MS)).min(gap);
            let (number, kind) = (self.steps.len(), Kind::RollingUpgrade);
            self.steps.push(Step { number, kind, at, lasts, pick });
            at += gap;
        }
        self.steps.sort_by_key(|step| step.at);
        let finalize_from = if random.random() { Duration::ZERO } else { at };
        Self {
            versions: Versions::Upgraded { from: ClusterVersion::MINIMUM, finalize_from },
            ..self
        }
    }

    /// Lets the shards of an upgrade begin at the first cluster version, and keep it for a third of the time. Only the
    /// carts call, since the other workloads need the minimum version.
    #[must_use]
    pub fn with_first_version(mut self) -> Self {
        self.replace_with_kills(Kind::breaks_payments);

        let versions = Versions::Upgraded { from: FIRST_VERSION, finalize_from: self.length / 3 };
        Self { versions, shoppers: 0, parts: Vec::new(), ..self }
    }

    /// Gives each shard's user cache room for a few rows at most, and lets users change their accounts. Most of these
    /// plans are `Self::shortened`, so that a thousand are quick even without optimisation.
    #[must_use]
    pub fn with_tiny_user_cache(mut self, seed: u64) -> Self {
        let mut random = StdRng::seed_from_u64(seed ^ 0x7573_6572_7300);
        self.shape.tiny_user_cache = TINY_CACHE_BYTES.choose(&mut random).copied();
        if seed.is_multiple_of(FULL_LENGTH_EVERY) {
            self.parts.push(Part::Accounts);
            return self;
        }
        self.parts = vec![Part::Accounts];
        // Lists are checked by the end of holds, which needs right clocks.
        if self.clocks == Clocks::One && random.random_ratio(1, 4) {
            self.parts.push(Part::Lists);
        }
        self.shortened()
    }

    /// Keeps the first faults, and only the callers of the parts. An upgrade would not fit into that time.
    fn shortened(mut self) -> Self {
        self.shape.shards = self.shape.shards.min(if self.shape.nodes > 3 { 1 } else { 2 });
        self.remove_upgrade();
        self.steps.retain(|step| step.at < SHORT_LENGTH);
        // There are no API servers to break.
        for step in self.steps.iter_mut().filter(|step| step.kind.breaks_payments()) {
            step.kind = if step.kind == Kind::KillApi { Kind::Kill } else { Kind::Snapshot };
        }
        Self { length: SHORT_LENGTH, workers: 0, shoppers: 0, ..self }
    }

    /// Visitors of different events draw the same keys, which recorded seeds rely on. Returns true if they must not,
    /// because the feed's check would take two such requests for one that had two effects.
    pub fn needs_distinct_visitors(&self) -> bool {
        self.parts.iter().filter(|part| Part::DRAWN.contains(part)).count() > 1
            || [Part::Feed, Part::Dates, Part::Shops].iter().all(|part| self.parts.contains(part))
    }

    pub(super) fn remove_upgrade(&mut self) {
        self.steps.retain(|step| step.kind != Kind::RollingUpgrade);
        self.versions = Versions::Newest;
    }

    pub(super) fn replace_with_kills(&mut self, is_replaced: fn(Kind) -> bool) {
        for step in self.steps.iter_mut().filter(|step| is_replaced(step.kind)) {
            step.kind = Kind::Kill;
        }
    }

    /// Returns true if enough time passes for keys or sessions to end.
    pub(super) fn ages(&self) -> bool {
        self.variants.contains(&Variant::SkipDays) || self.variants.contains(&Variant::HourLong)
    }

    pub fn all_steps(&self) -> impl Iterator<Item = &Step> {
        self.steps.iter().chain(&self.later_steps)
    }

    /// Returns the plan with only the faults of these numbers.
    #[must_use]
    pub fn only(mut self, numbers: &[usize]) -> Self {
        self.steps.retain(|step| numbers.contains(&step.number));
        self.later_steps.retain(|step| numbers.contains(&step.number));
        self
    }
}

impl std::fmt::Display for Plan {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Shape { nodes, replicas, shards, log_length, tiny_user_cache, limits, .. } = self.shape;
        writeln!(
            f,
            "Cluster: {nodes} nodes and a spare, {shards} shard(s) of {replicas} replicas"
        )?;
        let LogLength { snapshot_entries, keep_entries, .. } = log_length;
        writeln!(
            f,
            "Log: a snapshot every {snapshot_entries} entries, {keep_entries} entries kept"
        )?;
        if let Some(bytes) = tiny_user_cache {
            writeln!(f, "User cache: {bytes} bytes per shard")?;
        }
        if let Some(bytes) = self.shape.event_cache_bytes {
            writeln!(f, "Event cache: {bytes} bytes per shard")?;
        }
        if let Some(changes) = self.shape.feed_changes {
            writeln!(f, "Feed: {changes} changes kept")?;
        }
        let Limits { queued_calls, batch_commands, append_entries } = limits;
        writeln!(
            f,
            "Limits: {queued_calls} calls in a queue, {batch_commands} in an entry, {append_entries} entries in a message"
        )?;
        if let Some(zones) = self.shape.zones {
            let zones: Vec<String> =
                (1..=nodes).zip(zones).map(|(id, zone)| format!("{id} in {zone}")).collect();
            writeln!(f, "Zones of the nodes: {}", zones.join(", "))?;
        }
        self.variants.iter().try_for_each(|variant| writeln!(f, "Variant: {variant}"))?;
        match self.versions {
            Versions::Newest => writeln!(f, "Cluster version: {}", ClusterVersion::NEWEST)?,
            Versions::Upgraded { from, finalize_from } => {
                let at = finalize_from.as_secs_f64();
                writeln!(f, "Cluster version: upgraded from {from}, finalising from {at:.1} s")?;
            }
        }
        let NetworkFaults { lost, twice, calls_twice, late, delay_us_max, .. } =
            self.network_faults;
        if calls_twice > 0 {
            writeln!(f, "Duplicated calls of clients: {calls_twice} of 1,000")?;
        }
        writeln!(f, "Network delay: up to {:?}", Duration::from_micros(delay_us_max))?;
        writeln!(f, "Of 1000 messages: {lost} lost, {twice} duplicated, {late} late")?;
        let Self { workers, rate, shoppers, length, .. } = self;
        writeln!(f, "Load: {workers} clients at {rate} operations a second, {shoppers} shoppers")?;
        let parts: Vec<&str> = self.parts.iter().map(|part| part.as_str()).collect();
        writeln!(f, "Other workloads: {}\nFaults, over {length:?}:", parts.join(", "))?;
        self.steps.iter().try_for_each(|step| writeln!(f, "{step}"))?;
        if !self.later_steps.is_empty() {
            writeln!(f, "Faults after the workloads:")?;
        }
        self.later_steps.iter().try_for_each(|step| writeln!(f, "{step}"))
    }
}

impl std::fmt::Display for Step {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { number, kind, at, lasts, pick } = self;
        write!(f, "{number:>3}  {:>7.3} s  {kind:<18} for ", at.as_secs_f64())?;
        if *kind == Kind::SkipDays {
            write!(f, "{pick} hours")
        } else if Kind::LASTING.contains(kind) {
            write!(f, "good")
        } else {
            write!(f, "{:.3} s", lasts.as_secs_f64())
        }
    }
}

//! Schedule of the faults: decided by the seed alone.

use std::time::Duration;

use rand::rngs::StdRng;
use rand::seq::SliceRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use rowlock_jepsen_base::history::faults::Kind;

/// Shortest time from one fault to the next.
pub const PERIOD: Duration = Duration::from_millis(4_500);
/// Duration of a fault.
const LASTS_MS: std::ops::Range<u64> = 1_200..3_500;
/// Pause after every kind has come once, so that the promises about a healthy cluster are tested, too.
pub const CALM: Duration = Duration::from_secs(14);
/// The first faults wait until clients are at work.
pub const LEAD: Duration = Duration::from_secs(2);

/// Faults that come last, once, and as far as the run is long enough. The nodes that they bring lack the proxies, disks
/// or clocks that other faults need. A take-over is the first, so that the rest hits its new cluster.
pub const LAST: [Kind; 7] = [
    Kind::TakeOver,
    Kind::Repair,
    Kind::LostZone,
    Kind::AddNode,
    Kind::ShardMove,
    Kind::RemoveNode,
    Kind::LostDisk,
];
/// Share of a run that these faults may take.
const LAST_PERCENT_MAX: u32 = 60;

/// Certificates are renewed during one of this many faults.
const RENEWAL_INTERVAL: usize = 8;

/// One fault to come.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Step {
    pub kind: Kind,
    /// Since the beginning of the run.
    pub at: Duration,
    pub lasts: Duration,
    /// Picks the target among the nodes that exist then.
    pub pick: u64,
}

impl Step {
    /// Returns true if it is one of the faults that end a run.
    pub fn is_last(&self) -> bool {
        LAST.contains(&self.kind)
    }
}

/// Returns true if certificates are renewed during the step with this number. The last faults are left out, because they
/// bring further certificates, or another CA.
pub fn has_renewal(number: usize, step: &Step) -> bool {
    number.is_multiple_of(RENEWAL_INTERVAL) && !step.is_last()
}

/// Time that a kind takes beyond [`PERIOD`].
pub const fn beyond(kind: Kind) -> Duration {
    crate::tools::needs(kind).extra_time
}

/// The faults of a run of `length`, and the kinds that it has no time for. Every kind comes once
/// before any comes twice.
pub fn schedule(seed: u64, length: Duration, kinds: &[Kind]) -> (Vec<Step>, Vec<Kind>) {
    let mut random = StdRng::seed_from_u64(seed ^ 0x6e65_6d65_7369_7300);
    let mut steps = Vec::new();
    let others = Vec::from_iter(kinds.iter().copied().filter(|kind| !LAST.contains(kind)));
    let mut last = Vec::from_iter(LAST.into_iter().filter(|kind| kinds.contains(kind)));
    let takes = |kinds: &[Kind]| kinds.iter().map(|&kind| PERIOD + beyond(kind)).sum::<Duration>();
    let is_mixed = !others.is_empty();
    let (mut round, end) = if is_mixed {
        while takes(&last) * 100 > length * LAST_PERCENT_MAX {
            last.pop();
        }
        (others, length - takes(&last))
    } else {
        // Without other kinds, these are repeated in this order: nodes have to join before others can go.
        (std::mem::take(&mut last), length)
    };
    let mut at = LEAD;
    'rounds: while !round.is_empty() {
        if is_mixed {
            round.shuffle(&mut random);
        }
        for &kind in &round {
            let lasts = Duration::from_millis(random.random_range(LASTS_MS));
            if at + lasts + beyond(kind) + LEAD > end {
                break 'rounds;
            }
            steps.push(Step { kind, at, lasts, pick: random.random() });
            at += PERIOD + beyond(kind);
        }
        at += CALM;
    }
    at = end;
    for kind in last {
        let lasts = Duration::from_millis(random.random_range(LASTS_MS));
        steps.push(Step { kind, at, lasts, pick: random.random() });
        at += PERIOD + beyond(kind);
    }
    let left = kinds.iter().copied().filter(|kind| steps.iter().all(|step| step.kind != *kind));
    let left = left.collect();
    (steps, left)
}

/// Returns the faults for a further run, of the `overdue` ones. Those that end a run get their own, where they begin at
/// once.
pub fn make_up(overdue: Vec<Kind>) -> Vec<Kind> {
    let is_last = |kind: &Kind| LAST.contains(&kind.first_fault().unwrap_or(*kind));
    let (last, others): (Vec<_>, Vec<_>) = overdue.into_iter().partition(is_last);
    if last.is_empty() { others } else { last }
}

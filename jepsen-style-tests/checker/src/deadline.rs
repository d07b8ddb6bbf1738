//! No call outlives its deadline: by then its caller is told something, if only that the outcome is unknown.
//!
//! Owns: how long each kind of call may take, in every workload.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::time::Duration;

use rowlock_jepsen_base::history::{Entry, Function, Kind};
use serde::{Deserialize, Serialize};

use super::record::Call;
use super::{Violation, accounts, conservation, crowd, money, office, queue, user_list, waitlist};

const CHECK: &str = "deadline";
/// Longest time for any call of a client.
pub const CALL_TIMEOUT: Duration = Duration::from_millis(2_500);
/// Longest time that a caller waits for an API server.
pub const ANSWER_MAX: Duration = Duration::from_secs(25);
/// Longest time for an API server to answer, unless a payment is involved: it gives each of its calls six seconds, and
/// makes up to three.
const SERVED_MAX: Duration = Duration::from_secs(18);
/// Beginning a payment, attaching an intent, confirming it.
const CALLS_OF_A_CONFIRM: u32 = 3;
/// Taking places back, and settling what is owed for them.
const CALLS_OF_A_REFUND: u32 = 2;
/// Longest time that a buyer waits for a booking to appear in their own list. The last read may take longer.
pub const APPEAR_MAX: Duration = Duration::from_secs(8);
/// Allowance for callers that a busy machine wakes late.
const WAKING: Duration = Duration::from_secs(1);

/// Servers that callers ask.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Way {
    /// The cluster, by the client crate.
    #[default]
    Cluster,
    /// An API server.
    Http,
}

impl Way {
    pub fn is_cluster(&self) -> bool {
        *self == Self::Cluster
    }

    pub const fn time_max(self, pays: bool) -> Duration {
        match (self, pays) {
            (Self::Cluster, true) => CALL_TIMEOUT.saturating_mul(CALLS_OF_A_CONFIRM),
            (Self::Cluster, false) => CALL_TIMEOUT,
            (Self::Http, true) => ANSWER_MAX,
            (Self::Http, false) => SERVED_MAX,
        }
    }
}

/// A request in the record of a workload.
pub trait Timed {
    /// Returns the longest time that it may take.
    fn time_max(&self, way: Way) -> Duration {
        way.time_max(false)
    }
}

impl Timed for waitlist::Ask {
    fn time_max(&self, way: Way) -> Duration {
        match self {
            Self::Pay { .. } => Way::Cluster.time_max(true),
            Self::Open { .. }
            | Self::Join { .. }
            | Self::Look { .. }
            | Self::Leave { .. }
            | Self::Last => way.time_max(false),
        }
    }
}

impl Timed for queue::Ask {
    fn time_max(&self, way: Way) -> Duration {
        match self {
            Self::Pay { .. } => Way::Cluster.time_max(true),
            Self::Join { .. }
            | Self::Look { .. }
            | Self::Leave { .. }
            | Self::Hold { .. }
            | Self::Last => way.time_max(false),
        }
    }
}

impl Timed for money::Ask {
    fn time_max(&self, _: Way) -> Duration {
        match self {
            Self::Pay { .. } | Self::Refund { .. } => ANSWER_MAX,
            Self::Hold | Self::Release { .. } | Self::Books => SERVED_MAX,
        }
    }
}

impl Timed for conservation::Ask {
    fn time_max(&self, way: Way) -> Duration {
        match self {
            Self::Pay { .. } => Way::Cluster.time_max(true),
            Self::Refund { .. } => CALL_TIMEOUT.saturating_mul(CALLS_OF_A_REFUND),
            Self::Open(_)
            | Self::Hold { .. }
            | Self::Promote { .. }
            | Self::Release { .. }
            | Self::Last => way.time_max(false),
        }
    }
}

impl Timed for office::Ask {
    fn time_max(&self, way: Way) -> Duration {
        match self {
            // Some requests are payments.
            Self::Do(_) => Way::Cluster.time_max(true),
            Self::Open { .. } | Self::Last => way.time_max(false),
        }
    }
}

impl Timed for accounts::Ask {
    fn time_max(&self, way: Way) -> Duration {
        // Like a payment, opening a shift takes three calls.
        way.time_max(matches!(self, Self::OpenShift(_)))
    }
}

impl Timed for user_list::Ask {
    fn time_max(&self, _: Way) -> Duration {
        APPEAR_MAX + ANSWER_MAX
    }
}

pub fn is_late(took_ns: u64, time_max: Duration) -> bool {
    Duration::from_nanos(took_ns) > time_max + WAKING
}

/// Returns the calls that took too long, or never ended. The reads that end a run have all the time they need.
pub fn check(entries: &[Entry], way: Way) -> Vec<Violation> {
    let patient: BTreeSet<u64> =
        entries.iter().filter(|entry| entry.value.last).map(|entry| entry.process).collect();
    let mut open: BTreeMap<u64, (u64, Function)> = BTreeMap::new();
    let mut found = Vec::new();
    let mut verify = |process: u64, f: Function, start_ns: u64, end_ns: u64, what: &str| {
        let took_ns = end_ns.saturating_sub(start_ns);
        if is_late(took_ns, way.time_max(f == Function::Confirm)) {
            let what = format!("process {process} {f:?} at {start_ns} ns {what} {took_ns} ns");
            found.push(Violation::new(CHECK, what).at(end_ns));
        }
    };
    for entry in entries.iter().filter(|entry| !patient.contains(&entry.process)) {
        if entry.kind == Kind::Invoke {
            open.insert(entry.process, (entry.time_ns, entry.f));
        } else if let Some((start_ns, f)) = open.remove(&entry.process) {
            verify(entry.process, f, start_ns, entry.time_ns, "took");
        }
    }
    let end_ns = entries.last().map_or(0, |entry| entry.time_ns);
    for (process, (start_ns, f)) in open {
        verify(process, f, start_ns, end_ns, "has no answer after");
    }
    found
}

/// The same for a crowd.
pub fn crowd(lines: &[crowd::Line], way: Way) -> Vec<Violation> {
    use crowd::Function::{Confirm, Last, Open};
    let asked = lines.iter().filter(|line| !matches!(line.f, Open | Last));
    let late = asked.filter_map(|line| {
        let took_ns = line.end_ns.saturating_sub(line.start_ns);
        is_late(took_ns, way.time_max(line.f == Confirm)).then(|| {
            let what = format!("crowd {:?} at {} ns took {took_ns} ns", line.f, line.start_ns);
            Violation::new(CHECK, what).at(line.end_ns)
        })
    });
    late.collect()
}

/// The same for one call of any other workload.
pub fn call<A: Debug + Timed, T>(call: &Call<A, T>) -> Option<Violation> {
    let took_ns = call.end_ns.saturating_sub(call.start_ns);
    is_late(took_ns, call.ask.time_max(call.way)).then(|| {
        let what = format!("{:?} at {} ns took {took_ns} ns", call.ask, call.start_ns);
        Violation::new(CHECK, what).at(call.end_ns)
    })
}

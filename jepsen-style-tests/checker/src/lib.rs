//! Checks what a run's clients were told.
//!
//! Owns: the checks of a history, one property a file. Must not: talk to a cluster, or rely on what a cluster says
//! about itself, unless a check states it.
//!
//! - [`blind`]: linearizability by real time alone, which a server that lies about its log can't fool.
//! - [`witness`]: linearizability by the log positions of the answers, and these positions against real time.
//! - [`expiry`]: P5, no hold ends early, none outlasts its bound while all is well.
//! - [`retry`]: P4, a request and its repetitions have one effect and one answer.
//! - [`engine`]: seats, keys and money of shops with their own payments.
//! - [`delivery`]: each owed email and webhook message arrives.
//! - [`money`]: P6, by the ledger of a payment provider.
//! - [`seasons`]: P11, orders for several dates are whole, and their shares add up to the charge.
//! - [`final_state`]: everything acknowledged is there at the end, and each seat has one owner.
//! - [`crowd`], [`waitlist`], [`queue`], [`conservation`], [`user_list`], [`office`], [`accounts`]: the answers of other
//!   workloads, each with a record of its own.
//! - [`tickets`]: linearizability of the HTTP API, by a checker that others wrote.
//! - [`coverage`]: enough happened in the run to check it; separate, since this says nothing about safety.

pub mod accounts;
pub mod analysis;
pub mod blind;
pub mod cases;
pub mod conservation;
pub mod coverage;
pub mod crowd;
pub mod deadline;
pub mod delivery;
pub mod engine;
pub mod event_model;
pub mod expiry;
pub mod feed;
pub mod final_state;
pub mod money;
pub mod office;
pub mod orders;
pub mod queue;
pub mod record;
pub mod recovery;
pub mod refusals;
pub mod restore;
pub mod retry;
pub mod search;
pub mod seasons;
pub mod setup;
pub mod tickets;
pub mod user_cache;
pub mod user_list;
pub mod waitlist;
pub mod witness;

use std::collections::BTreeMap;

use rowlock_jepsen_base::history::faults::FaultLog;
use rowlock_jepsen_base::history::{Function, Operation, Outcome};

use cases::Cases;
use feed::Evidence;

/// Names of checks, and the property that each checks.
pub const CHECKS: &[(&str, &str)] = &[
    ("blind", "each event, or each independent seat, is linearizable by real time alone"),
    ("witness", "each event is linearizable, in the order of the log positions"),
    (cases::WITNESS_REFUSALS, "refusals fit the order of the log too"),
    ("ledger", "in simulations, seats, limits and turns add up over the change feed"),
    ("staleness", "in simulations, no read is older than its bound or its reported age"),
    ("retry", "a request and its repetitions have one effect and one answer"),
    ("expiry", "no hold ends early"),
    ("lateness", "holds expire on time while there are no faults"),
    ("final", "no acknowledged write is lost, and each seat has one owner"),
    ("crowd", "no seat is held twice, no area is oversold, no ticket is admitted twice"),
    ("waitlist", "waiting users are served in order, once, and before new buyers"),
    ("queue", "users are admitted in order and at the set rate, and hold only with a pass"),
    ("money", "the provider charged each sold booking once, and kept no other money"),
    ("conservation", "no capacity or purchase limit is exceeded, and all totals are right"),
    ("user-list", "each user's booking list matches the bookings"),
    ("office", "no change by staff or customers is lost"),
    ("accounts", "no row of a user is lost or stale, and no address is registered twice"),
    ("porcupine", "holds, payments, transfers, scans and refunds over HTTP are linearizable"),
    ("feed", "each acknowledged write is in the change feed once, the same for all followers"),
    (
        restore::CHECK,
        "a restore is a prefix of each shard's history, neither too short nor too long",
    ),
    (restore::sales::SEATS, "a restored cluster sells its free seats, and none that is sold"),
    (restore::sales::ORDERS, "an API server repairs or reports each order that a restore divided"),
    ("recovery", "shards sell during repairs and without a zone, and never after their seal"),
    (recovery::CERTIFICATES, "after a renewal, every server uses its new certificate"),
    ("engine", "shops with their own provider get each seat once, and no charge without seats"),
    ("shops", "each order's charges less its refunds are the price of its seats"),
    ("orders", "after each step, every view of an order matches the order model"),
    ("seasons", "an order for several dates is sold whole, and its shares add up to its charge"),
    ("emails", "each owed email arrives, and no other"),
    ("webhooks", "each owed message arrives, signed and in order, and no other"),
    ("dates", "both bookings of a move agree, and the shares of each charge add up"),
    ("lists", "a user's list never goes back, and matches the bookings in the end"),
    ("desk", "each step of a seller's script gets the expected answer"),
    ("settings", "changed settings are read back"),
    ("purchases", "a change of the buyer or the codes reaches all dates, and ends the old card"),
    ("renewals", "an offered seat stays payable until its deadline, and is on no other booking"),
    ("operations", "a stored operation is decided once, is never lost, and reaches all dates"),
    ("upkeep", "the cluster record has exactly the changes that took effect"),
    ("age", "keys, sessions and events end on time, and sales stay"),
    ("majority", "a majority goes on selling during a fault that never heals"),
    (setup::CHECK, "the nodes' logs and metrics confirm the set-up of the run"),
    ("determinism", "a seed has the same trace in another process"),
    ("deadline", "every call ends by its deadline"),
    ("cluster", "replicas are equal, invariants hold, nodes stop only where they must"),
    ("coverage", "the scheduled faults happened, and enough requests succeeded"),
];

/// A property that does not hold.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Violation {
    /// Name of the check that found it.
    pub check: &'static str,
    pub what: String,
    /// The check gave up: it found neither that all is well nor that something is wrong.
    pub undecided: bool,
    /// Time in the history at which it showed, if the check knows one.
    pub at_ns: Option<u64>,
    /// The state of the check's model at that time, as names and values.
    pub state: Vec<(String, String)>,
    /// Of a failed search: the last operations of the longest order that it found.
    pub fitting: Vec<Operation>,
    /// Of a failed search: the operations of which none can come next.
    pub stuck: Vec<Operation>,
}

impl Violation {
    pub fn new(check: &'static str, what: String) -> Self {
        let (state, fitting, stuck) = Default::default();
        Self { check, what, undecided: false, at_ns: None, state, fitting, stuck }
    }

    /// Returns the finding for an error that ended a run before it could be checked.
    pub fn aborted(error: &anyhow::Error) -> Self {
        Self {
            undecided: true,
            ..Self::new("the run could not be completed", format!("{error:#}"))
        }
    }

    pub fn at(self, time_ns: u64) -> Self {
        Self { at_ns: Some(time_ns), ..self }
    }

    pub fn with_state(
        self,
        state: impl IntoIterator<Item = (impl ToString, impl ToString)>,
    ) -> Self {
        let state = state.into_iter().map(|(name, value)| (name.to_string(), value.to_string()));
        Self { state: state.collect(), ..self }
    }

    /// Adds one part of the model's state.
    pub fn with(mut self, name: &str, value: &impl std::fmt::Debug) -> Self {
        self.state.push((name.to_owned(), format!("{value:?}")));
        self
    }
}

impl std::fmt::Display for Violation {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}: {}", self.check, self.what)
    }
}

/// Named parts of a model's state.
pub type Fields<'a> = Vec<(&'static str, &'a dyn std::fmt::Debug)>;

/// The findings of a check that replays a model step by step.
#[derive(Debug)]
pub struct Findings {
    check: &'static str,
    subject: String,
    pub found: Vec<Violation>,
    explained: usize,
}

impl Findings {
    pub fn new(check: &'static str, subject: String) -> Self {
        Self { check, subject, found: Vec::new(), explained: 0 }
    }

    pub fn tell(&mut self) -> impl FnMut(String) {
        |what| self.found.push(Violation::new(self.check, format!("{}: {what}", self.subject)))
    }

    /// Ends a step: gives its findings their time, and the state of the model after it.
    pub fn explain<'a>(&mut self, at_ns: Option<u64>, state: impl Fn() -> Fields<'a>) {
        for violation in &mut self.found[self.explained..] {
            violation.at_ns = at_ns;
            violation.state = state()
                .iter()
                .map(|&(name, value)| (name.to_owned(), format!("{value:?}")))
                .collect();
        }
        self.explained = self.found.len();
    }
}

/// Lets holds end at any time if most clocks were wrong.
pub fn forget_times(operations: &mut [Operation], faults: &FaultLog) {
    if faults.clocks_wrong {
        for operation in operations {
            operation.value.ttl_ms = operation.value.ttl_ms.and(Some(0));
        }
    }
}

/// Runs every safety check, the cheapest first.
pub fn check(operations: &[Operation], faults: &FaultLog) -> Vec<Violation> {
    check_with(operations, faults, &Evidence::default())
}

/// The same, with the feed's evidence on operations whose callers got no answer.
pub fn check_with(operations: &[Operation], faults: &FaultLog, feed: &Evidence) -> Vec<Violation> {
    let mut found = check_without_search(operations, faults, feed, &mut Cases::default());
    found.extend(blind::check(operations));
    found
}

/// Runs every safety check but the blind one, whose search may take long if something is wrong.
pub fn check_without_search(
    operations: &[Operation],
    faults: &FaultLog,
    feed: &Evidence,
    cases: &mut Cases,
) -> Vec<Violation> {
    let mut found = check_answers(operations, faults, cases);
    found.extend(witness::check_counting(operations, feed, cases));
    found
}

/// Runs the checks that need no order of the operations.
fn check_answers(operations: &[Operation], faults: &FaultLog, cases: &mut Cases) -> Vec<Violation> {
    let keyed = operations.iter().filter(|op| op.value.request_id.is_some());
    cases.count("retry", "calls", keyed.count());
    let is_granted = |op: &&Operation| op.f == Function::Hold && op.outcome == Outcome::Done;
    let holds = if faults.clocks_wrong { 0 } else { operations.iter().filter(is_granted).count() };
    cases.count("expiry", "holds", holds);
    cases.count("lateness", "holds", if faults.recorded { holds } else { 0 });
    cases.count(
        "final",
        "events",
        by_key(operations).len() - final_state::unread(operations).len(),
    );
    let mut found = Vec::new();
    found.extend(retry::check(operations));
    found.extend(expiry::check(operations, faults));
    found.extend(final_state::check(operations));
    found
}

/// Operations by event, each in the order of invocation.
pub fn by_key(operations: &[Operation]) -> BTreeMap<&str, Vec<&Operation>> {
    let mut keys: BTreeMap<&str, Vec<&Operation>> = BTreeMap::new();
    for operation in operations {
        keys.entry(&operation.key).or_default().push(operation);
    }
    keys
}

/// One line about an operation, for people.
pub(crate) fn describe(operation: &Operation) -> String {
    let value = &operation.value;
    let f = match operation.f {
        Function::Hold => "hold",
        Function::Confirm => "confirm",
        Function::Release => "release",
        Function::Read => "read",
        Function::Expire => "expire",
    };
    let mut text = format!("process {} {f} [{} ns", operation.process, operation.invoke_ns);
    match operation.return_ns {
        Some(return_ns) => text.push_str(&format!("..{return_ns} ns]")),
        None => text.push_str("..]"),
    }
    text.push_str(&format!(" {:?}", operation.outcome));
    if let Some(at) = operation.at {
        text.push_str(&format!(
            " at shard {} index {}.{}",
            at.shard,
            at.index,
            value.offset.unwrap_or(0)
        ));
    }
    if let Ok(value) = serde_json::to_string(value) {
        text.push(' ');
        text.push_str(&value);
    }
    text
}

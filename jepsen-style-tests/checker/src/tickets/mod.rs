//! A second opinion: Porcupine, which others wrote, checks that each event's history over HTTP is linearizable.
//!
//! Owns: turning a record into Porcupine's operations, and explaining its verdict. Must not: search by itself, or trust
//! anything but the callers' clock and the [`model`].
//!
//! Invariants:
//! - Each copy of a request is an operation of its own. Only the model knows that repeats have no effect.
//! - A change without an answer may take effect at any later time, or never.
//! - A search that gives up is a violation.

pub mod model;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::Duration;

use model::{Action, Event, Request, Response};
use porcupine_rs::{CheckResult, Model, Operation};

use super::deadline::{ANSWER_MAX, Timed, Way};
use super::record::{self, End};
use super::{Violation, coverage};

pub const CHECK: &str = "porcupine";
/// Longest search for one event. The usual one takes milliseconds.
pub const SEARCH_MAX: Duration = Duration::from_secs(60);
/// Callers learn tickets and codes from answers. If those lack them, later changes are never even sent.
const REQUIRED_VERBS: [&str; 5] = ["hold", "pay", "transfer", "scan", "refund"];
/// Successful calls among which each required verb must be.
const REQUIRED_AFTER: usize = 1_000;

pub type Line = record::Line<Request, Response, ()>;
type Call = record::Call<Request, Response>;

impl Timed for Request {
    fn time_max(&self, _: Way) -> Duration {
        ANSWER_MAX
    }
}

impl Action {
    pub const fn is_read(&self) -> bool {
        matches!(self, Self::ReadSeats | Self::ReadBooking { .. } | Self::ReadTicket { .. })
    }

    const fn verb(&self) -> &'static str {
        match self {
            Self::Hold { .. } => "hold",
            Self::Release { .. } => "release",
            Self::Pay { .. } => "pay",
            Self::Refund { .. } => "refund",
            Self::Transfer { .. } => "transfer",
            Self::Scan { .. } => "scan",
            Self::ReadSeats => "read seats",
            Self::ReadBooking { .. } => "read a booking",
            Self::ReadTicket { .. } => "read a ticket",
        }
    }
}

#[derive(Clone, Debug)]
struct Step {
    call: Call,
    /// For a release, its booking if a payment of it was sent before the answer. A payment bars releases from its
    /// start, but sells only at its end.
    in_payment: Option<u64>,
}

#[derive(Clone, Debug)]
struct Api;

impl Model for Api {
    type State = Event;
    type Op = Step;
    type Metadata = ();

    fn init() -> Event {
        Event::default()
    }

    fn step(before: &Event, Step { call, in_payment }: &Step) -> (bool, Event) {
        let mut event = before.clone();
        let is_legal = match (event.apply(&call.ask), &call.end) {
            (Ok(()), End::Done(response)) => event.shows(&call.ask, response),
            (Err(_), End::Done(_)) => event.join_transfer(&call.ask),
            (Err(codes), End::Refused(code)) => codes.contains(&code.as_str()),
            (Ok(()), End::Refused(code)) => {
                event.clone_from(before);
                in_payment.is_some_and(|booking| event.is_refused_by_payment(booking, code))
            }
            // If it never took effect, the search puts it last.
            (_, End::Unknown | End::Undecided) => true,
        };
        (is_legal, event)
    }

    fn describe_operation(Step { call, .. }: &Step) -> String {
        format!("key {}: {:?} → {:?}", call.ask.key, call.ask.action, call.end)
    }
}

/// Checks each event for `limit` at most. Porcupine's timeline of a rejected event is written beside `history`.
pub fn check(lines: &[Line], history: &Path, limit: Duration) -> Vec<Violation> {
    let mut found = Vec::new();
    let mut counts: BTreeMap<&str, (usize, usize)> = BTreeMap::new();
    for (number, (id, event)) in record::by_event(lines).into_iter().enumerate() {
        let operations = operations(&event.calls);
        // The function that also explains reports a timeout as `Illegal`, so it can't give the verdict.
        match porcupine_rs::check_operations_timeout(&operations, limit) {
            CheckResult::Ok => {}
            CheckResult::Unknown => {
                let what = format!("event {id}: the search gave up after {limit:?}");
                found.push(Violation { undecided: true, ..Violation::new(CHECK, what) });
            }
            CheckResult::Illegal => {
                let page = history.with_extension(format!("{CHECK}-{number}.html"));
                found.push(explain(id, &operations, &page, limit));
            }
        }
        for call in event.calls {
            let (sent, done) = counts.entry(call.ask.action.verb()).or_default();
            *sent += 1;
            *done += usize::from(call.end.done().is_some());
        }
    }
    let total: usize = counts.values().map(|&(_, done)| done).sum();
    let mut missing = REQUIRED_VERBS.to_vec();
    missing.retain(|verb| counts.get(verb).is_none_or(|&(_, done)| done == 0));
    if total >= REQUIRED_AFTER && !missing.is_empty() {
        let what =
            format!("{total} calls of tickets succeeded, but none of: {}", missing.join(", "));
        found.push(Violation::new("coverage", what));
    }
    for (verb, (sent, done)) in counts {
        found.extend(coverage::unheard(&format!("callers who {verb} over HTTP"), sent, done));
    }
    found
}

fn operations(calls: &[&Call]) -> Vec<Operation<Api>> {
    let mut calls = calls.to_vec();
    calls.sort_by_key(|call| call.start_ns);
    let last_ns = calls.iter().map(|call| call.end_ns).max().unwrap_or(0);
    let mut unknown_keys = BTreeSet::new();
    // The timeline needs rows whose operations don't overlap. This has the end of each row.
    let mut rows: Vec<u64> = Vec::new();
    let mut operations = Vec::new();
    for &call in &calls {
        let done = calls.iter().filter(|it| it.ask == call.ask && it.end.done().is_some());
        let done_ns = done.map(|it| it.end_ns).min().unwrap_or(last_ns);
        let end_ns = match call.end {
            // A copy changes nothing after the first success, and a shorter interval leaves fewer orders to try.
            End::Done(_) if !call.ask.action.is_read() => done_ns,
            End::Done(_) | End::Refused(_) => call.end_ns,
            // Each open operation can double the search. A key acts once, so its first unanswered copy stands for all.
            End::Unknown if !call.ask.action.is_read() && unknown_keys.insert(call.ask.key) => {
                done_ns
            }
            End::Unknown | End::Undecided => continue,
        };
        let end_ns = end_ns.max(call.start_ns);
        let in_payment = calls.iter().take_while(|it| it.start_ns <= end_ns).find_map(|it| {
            let Action::Pay { booking } = it.ask.action else { return None };
            (call.ask.action == Action::Release { booking }).then_some(booking)
        });
        let row = rows.iter().position(|&end| end < call.start_ns).unwrap_or(rows.len());
        rows.resize(rows.len().max(row + 1), 0);
        rows[row] = end_ns;
        operations.push(Operation {
            client_id: u32::try_from(row).ok(),
            call_time: i64::try_from(call.start_ns).unwrap_or(i64::MAX),
            return_time: i64::try_from(end_ns).unwrap_or(i64::MAX),
            op: Step { call: call.clone(), in_payment },
            metadata: None,
        });
    }
    operations
}

/// Names the operation that the longest legal order can't take and the model's state there, and writes the timeline.
fn explain(id: &str, operations: &[Operation<Api>], page: &Path, limit: Duration) -> Violation {
    let (_, info) = porcupine_rs::check_operations_info_timeout(operations, limit);
    let longest = info.partial_linearizations.iter().flatten().max_by_key(|order| order.len());
    let longest = longest.map(Vec::as_slice).unwrap_or_default();
    let state =
        longest.iter().fold(Api::init(), |state, &at| Api::step(&state, &operations[at].op).1);
    let left = operations.iter().enumerate().filter(|(at, _)| !longest.contains(at));
    let next = left.min_by_key(|(_, it)| it.return_time);
    let at_ns = next.map(|(_, it)| it.op.call.end_ns);
    let next =
        next.map(|(_, it)| format!("{} at {} ns", Api::describe_operation(&it.op), it.call_time));
    let timeline = match porcupine_rs::visualize_path(&info, page) {
        Ok(()) => page.display().to_string(),
        Err(error) => format!("not written ({error})"),
    };
    let next = next.unwrap_or_default();
    let what =
        format!("event {id} is not linearizable: no order explains {next}; timeline: {timeline}");
    Violation {
        at_ns,
        state: vec![("event".to_owned(), format!("{state:?}"))],
        ..Violation::new(CHECK, what)
    }
}

//! The log as a witness: answers are replayed in the order of their log positions.
//!
//! Every answer names the shard, term and index where it was made. So the order need not be searched for, only
//! compared with the model and with real time. For operations without an answer, a complete change feed shows where
//! they took effect, or that they never did; without one they may stand anywhere after their invocation.
//!
//! Invariants that are checked of a shard's positions:
//! - an operation that returned before another was called has the smaller index (a read may share
//!   it: it takes effect after the entry), and no greater revision;
//! - term, revision and log time never fall as the index grows, except that terms begin again after a take-over;
//! - no two commands share a place in the log.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;

use rowlock_jepsen_base::history::{Function, Operation, Outcome, Position};
use rowlock_proto::backup::restores;

use super::cases::{Cases, WITNESS_REFUSALS};
use super::feed::Evidence;
use super::record::{Call, Line};
use super::refusals::{IN_PAYMENT, SEAT_TAKEN};
use super::search::SearchOrder;
use super::{Violation, blind, by_key, crowd, describe};

const CHECK: &str = "witness";
/// Findings of one kind that are reported in full.
const REPORTED_MAX: usize = 5;
/// Of this many answers, at least one must have a position.
const PLACED_AMONG: usize = 100;

/// An answer that says where it was made.
#[derive(Clone, Copy, Debug)]
struct Placed {
    /// Index among all answers.
    number: usize,
    from_ns: u64,
    to_ns: u64,
    looks: bool,
    at: Position,
    /// Place within the log entry; 0 if it is not known.
    offset: u32,
}

impl Placed {
    fn of(number: usize, operation: &Operation) -> Option<Self> {
        let (at, to_ns) = (operation.at?, operation.return_ns?);
        let answered = matches!(operation.outcome, Outcome::Done | Outcome::Refused);
        // The position of an answer that may be stale says nothing about time.
        (answered && !operation.value.stale).then_some(Self {
            number,
            from_ns: operation.invoke_ns,
            to_ns,
            looks: operation.looks() || at.term == 0,
            at,
            offset: operation.value.offset.unwrap_or(0),
        })
    }

    fn of_call<A, T>(number: usize, call: &Call<A, T>) -> Option<Self> {
        let (from_ns, to_ns, at) = (call.start_ns, call.end_ns, call.at?);
        Some(Self { number, from_ns, to_ns, looks: at.term == 0, at, offset: 0 })
    }
}

/// Checks positions against each other, real time, and the model.
pub fn check(operations: &[Operation]) -> Vec<Violation> {
    check_with(operations, &Evidence::default())
}

/// The same, with the feed's evidence on operations whose callers got no answer.
pub fn check_with(operations: &[Operation], feed: &Evidence) -> Vec<Violation> {
    check_counting(operations, feed, &mut Cases::default())
}

pub(super) fn check_counting(
    operations: &[Operation],
    feed: &Evidence,
    cases: &mut Cases,
) -> Vec<Violation> {
    let mut found = places(operations);
    found.extend(distinct(operations));
    for (key, operations) in by_key(operations) {
        // A node that refuses before it asks its shard names no position: there is nothing to replay it at.
        let mut placed: Vec<&Operation> = operations
            .into_iter()
            .filter(|op| op.outcome == Outcome::Unknown || op.at.is_some())
            .collect();
        found.extend(one_shard(key, &placed));
        let (open, checked): (Vec<_>, Vec<_>) =
            replay(key, &placed, feed).into_iter().partition(|found| found.undecided);
        found.extend(checked);
        let events = usize::from(placed.iter().any(|op| op.at.is_some()));
        cases.count(CHECK, "events", events);
        cases.count(WITNESS_REFUSALS, "events", events);
        cases.tolerate(WITNESS_REFUSALS, open.len());
        // Each refusal adds possibilities to the search. If they are too many, only what was done is checked.
        if !open.is_empty() {
            placed.retain(|op| op.outcome != Outcome::Refused);
            found.extend(replay(key, &placed, feed));
        }
    }
    found
}

/// Replays one event's operations in the order of the log, with the feed's evidence on those without an answer.
fn replay(key: &str, operations: &[&Operation], feed: &Evidence) -> Vec<Violation> {
    let known = resolved(operations, feed);
    let known: Vec<&Operation> = known.iter().map(AsRef::as_ref).collect();
    blind::event(CHECK, key, &known, SearchOrder::Log)
}

/// The same for positions alone, which need not include the place within an entry.
pub fn places(operations: &[Operation]) -> Vec<Violation> {
    let unplaced = operations.iter().filter(|op| op.outcome == Outcome::Done && op.at.is_none());
    let tell = |operation: &Operation| {
        let what = format!("an answer without a position: {}", describe(operation));
        Violation::new(CHECK, what)
    };
    let mut found: Vec<Violation> = unplaced.take(REPORTED_MAX).map(tell).collect();
    let placed = (0..).zip(operations).filter_map(|(number, op)| Placed::of(number, op));
    found.extend(agree(placed, &|number| describe(&operations[number])));
    found
}

/// The same for the calls of a workload with a record of its own.
pub fn calls<A: Debug, T: Debug, C>(lines: &[Line<A, T, C>]) -> Vec<Violation> {
    let calls: Vec<&Call<A, T>> = lines
        .iter()
        .filter_map(|line| match line {
            Line::Call(call) => Some(call),
            Line::Seen(_) => None,
        })
        .collect();
    let done = calls.iter().filter(|call| call.end.done().is_some());
    let mut found = unplaced(done.map(|call| call.at.is_some()));
    // An API server answers a repeat with its stored response, and so with the position of the first copy.
    let subject = |call: &Call<A, T>| format!("{} {:?}", call.of, call.ask);
    let mut first_copies = BTreeMap::new();
    for call in
        calls.iter().filter(|it| !it.way.is_cluster() && it.end.outcome() == Outcome::Unknown)
    {
        first_copies.entry(subject(call)).or_insert(call.start_ns);
    }
    let placed = (0..).zip(&calls).filter_map(|(number, call)| {
        let placed = Placed::of_call(number, call)?;
        let may_repeat = !placed.looks && !call.way.is_cluster();
        let first_ns = may_repeat.then(|| first_copies.get(&subject(call))).flatten();
        Some(Placed {
            from_ns: first_ns.map_or(placed.from_ns, |&it| it.min(placed.from_ns)),
            ..placed
        })
    });
    found.extend(agree(placed, &|number| format!("{:?}", calls[number])));
    found
}

/// Some answers of these workloads have no position. If none had one, any answer would pass.
pub fn unplaced(answers: impl Iterator<Item = bool>) -> Vec<Violation> {
    let answers: Vec<bool> = answers.collect();
    if answers.len() < PLACED_AMONG || answers.contains(&true) {
        return Vec::new();
    }
    vec![Violation::new(CHECK, format!("none of {} answers has a position", answers.len()))]
}

/// The same for the crowd, whose record has another format.
pub fn crowd(lines: &[crowd::Line]) -> Vec<Violation> {
    let placed = (0..).zip(lines).filter_map(|(number, line)| {
        let (from_ns, to_ns, at) = (line.start_ns, line.end_ns, line.at?);
        Some(Placed { number, from_ns, to_ns, looks: at.term == 0, at, offset: 0 })
    });
    let is_answer = |line: &&crowd::Line| {
        line.outcome == Outcome::Done
            && !matches!(line.f, crowd::Function::Open | crowd::Function::Last)
    };
    let mut found = unplaced(lines.iter().filter(is_answer).map(|line| line.at.is_some()));
    found.extend(agree(placed, &|number| format!("{:?}", lines[number])));
    found
}

fn agree(placed: impl Iterator<Item = Placed>, name: &dyn Fn(usize) -> String) -> Vec<Violation> {
    let mut shards: BTreeMap<u32, Vec<Placed>> = BTreeMap::new();
    for answer in placed {
        shards.entry(answer.at.shard).or_default().push(answer);
    }
    let mut found = Vec::new();
    for (shard, placed) in &mut shards {
        found.extend(real_time(*shard, placed, name));
        found.extend(monotone(*shard, placed, name));
    }
    found
}

/// Goes through calls and returns by time, and compares each call with what had returned before it.
fn real_time(shard: u32, placed: &mut [Placed], name: &dyn Fn(usize) -> String) -> Vec<Violation> {
    let mut found = Vec::new();
    let mut returns = placed.to_vec();
    returns.sort_by_key(|answer| answer.to_ns);
    placed.sort_by_key(|answer| answer.from_ns);
    let mut returned = returns.into_iter().peekable();
    let mut by_index: Option<Placed> = None;
    let mut by_revision: Option<Placed> = None;
    for answer in placed.iter() {
        while let Some(earlier) = returned.next_if(|before| before.to_ns < answer.from_ns) {
            let place = |answer: Placed| (answer.at.index, answer.offset);
            if by_index.is_none_or(|latest| place(latest) < place(earlier)) {
                by_index = Some(earlier);
            }
            if by_revision.is_none_or(|latest| latest.at.revision < earlier.at.revision) {
                by_revision = Some(earlier);
            }
        }
        let index = answer.at.index;
        let index_behind = by_index.filter(|before| {
            let same = !answer.looks
                && !before.looks
                && index == before.at.index
                && answer.offset <= before.offset;
            // A read sees only what was committed, so a command that came later has a greater index.
            let after_look = before.looks && !answer.looks && index <= before.at.index;
            index < before.at.index || same || after_look
        });
        let behind = index_behind
            .or_else(|| by_revision.filter(|before| answer.at.revision < before.at.revision));
        if let Some(before) = behind.filter(|_| found.len() < REPORTED_MAX) {
            found.push(
                Violation::new(
                    CHECK,
                    format!(
                        "shard {shard}: out of real-time order: {} returned before {} was called",
                        name(before.number),
                        name(answer.number)
                    ),
                )
                .at(answer.to_ns)
                .with("position already returned", &before.at)
                .with("position of the answer", &answer.at),
            );
        }
    }
    found
}

/// Checks that nothing falls along the indexes of commands, and that log time does not fall along the revisions of all
/// answers.
fn monotone(shard: u32, placed: &[Placed], name: &dyn Fn(usize) -> String) -> Vec<Violation> {
    let mut commands: Vec<&Placed> = placed.iter().filter(|answer| !answer.looks).collect();
    commands.sort_by_key(|answer| (answer.at.index, answer.offset, answer.at.revision));
    let term = |at: Position| (restores(at.revision), at.term);
    let falls = commands.windows(2).filter(|pair| match pair {
        [earlier, later] => {
            term(later.at) < term(earlier.at)
                || later.at.revision < earlier.at.revision
                || later.at.log_time_ms < earlier.at.log_time_ms
        }
        _ => false,
    });
    let mut all: Vec<&Placed> = placed.iter().collect();
    all.sort_by_key(|answer| (answer.at.revision, answer.at.log_time_ms));
    let time_falls = all.windows(2).filter(|pair| match pair {
        [earlier, later] => later.at.log_time_ms < earlier.at.log_time_ms,
        _ => false,
    });
    let tell = |pair: &[&Placed]| {
        let ends: Vec<String> =
            pair.iter().map(|it| format!("{:?} of {}", it.at, name(it.number))).collect();
        let what = format!(
            "shard {shard}: term, revision or log time decreases: {}",
            ends.join(", then ")
        );
        Violation::new(CHECK, what)
    };
    falls.chain(time_falls).take(REPORTED_MAX).map(tell).collect()
}

fn distinct(operations: &[Operation]) -> Vec<Violation> {
    let mut places: BTreeMap<(u32, u64, u32), &Operation> = BTreeMap::new();
    let mut found = Vec::new();
    for operation in operations.iter().filter(|op| !op.looks()) {
        let Some(placed) = Placed::of(0, operation) else { continue };
        let (shard, index) = (placed.at.shard, placed.at.index);
        if let Some(other) = places.insert((shard, index, placed.offset), operation)
            && found.len() < REPORTED_MAX
        {
            let what = format!(
                "shard {shard}: two commands have the same log position: {} and {}",
                describe(other),
                describe(operation)
            );
            found.push(Violation::new(CHECK, what));
        }
    }
    found
}

fn one_shard(key: &str, operations: &[&Operation]) -> Option<Violation> {
    let mut shards = operations.iter().filter_map(|op| op.at).map(|at| at.shard);
    let first = shards.next()?;
    let other = shards.find(|&shard| shard != first)?;
    let what = format!("event {key} was served by shards {first} and {other}");
    Some(Violation::new(CHECK, what))
}

/// Returns one event's operations with the feed's evidence on those without an answer: they get the place at which
/// they took effect, or are left out.
fn resolved<'a>(operations: &[&'a Operation], feed: &Evidence) -> Vec<Cow<'a, Operation>> {
    // Effects that no answer can have seen do not matter.
    let answers = operations.iter().filter_map(|op| op.at);
    let last = answers.max_by_key(|at| at.revision).filter(|at| feed.knows(at.shard, at.revision));
    // A repetition gets the first answer again: if that was a refusal, no feed shows it.
    let refused = |op: &&&Operation| op.value.refused.as_deref() == Some(SEAT_TAKEN);
    let refused = operations.iter().filter(refused);
    let refused: BTreeSet<&str> = refused.filter_map(|op| op.value.request_id.as_deref()).collect();
    let resolve = |&operation: &&'a Operation| {
        let is_open = operation.outcome == Outcome::Unknown;
        let key = is_open.then(|| Evidence::key_of(operation)).flatten();
        let (Some(last), Some(key)) = (last, key) else { return Some(Cow::Borrowed(operation)) };
        let mut known = Operation { return_ns: Some(u64::MAX), ..operation.clone() };
        known.at = feed.place(last.shard, &key);
        if known.at.is_some() {
            return Some(Cow::Owned(known));
        }
        let request = operation.value.request_id.as_deref();
        if request.is_some_and(|request| refused.contains(request)) {
            return Some(Cow::Borrowed(operation));
        }
        // The booking was not sold by this request, but may be in payment because of it.
        (operation.f == Function::Confirm).then(|| {
            known.outcome = Outcome::Refused;
            known.value.refused = Some(IN_PAYMENT[0].to_owned());
            known.at = Some(Position { index: u64::MAX, revision: u64::MAX, ..last });
            Cow::Owned(known)
        })
    };
    operations.iter().filter_map(resolve).collect()
}

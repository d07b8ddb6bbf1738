//! Linearizability from outside: checked by real time and answers, not by what servers say about their log.
//!
//! Events are independent of one another, so each is searched alone. Within an event, holds of several seats are
//! atomic, so seats are not independent. Only if no request names more than one seat is each seat searched alone.

use std::collections::BTreeMap;

use rowlock_jepsen_base::history::{Observed, Operation, Outcome};

use super::event_model::EventModel;
use super::search::{SearchOrder, Verdict, search};
use super::{Violation, by_key, describe};

const CHECK: &str = "blind";
/// States visited for one event before the search gives up.
pub const STATES_MAX: usize = 3_000_000;
/// Operations named in a finding.
const NAMED_MAX: usize = 6;

/// Returns a violation for every event whose answers no order explains.
pub fn check(operations: &[Operation]) -> Vec<Violation> {
    let events = by_key(operations).into_iter();
    events
        .flat_map(|(key, operations)| event(CHECK, key, &operations, SearchOrder::RealTime))
        .collect()
}

/// Returns the violations of one event, or of each of its seats if no request names more than one.
pub(super) fn event(
    check: &'static str,
    key: &str,
    operations: &[&Operation],
    order: SearchOrder,
) -> Vec<Violation> {
    let Some(seats) = by_seat(operations) else {
        return verify(check, &format!("event {key}"), operations, order).into_iter().collect();
    };
    let mut found = Vec::new();
    for (seat, operations) in &seats {
        let operations: Vec<&Operation> = operations.iter().collect();
        found.extend(verify(check, &format!("event {key}, seat {seat}"), &operations, order));
    }
    // An event is one case, however many of its seats are undecided.
    found.sort_by_key(|it| it.undecided);
    found.dedup_by(|one, other| one.undecided && other.undecided);
    found
}

/// Returns the operations of each seat, or `None` if an operation, request or booking involves several. The last reads
/// may: nothing changes after them, so each counts as one read of every seat.
fn by_seat(operations: &[&Operation]) -> Option<BTreeMap<u32, Vec<Operation>>> {
    let mut named: BTreeMap<&str, u32> = BTreeMap::new();
    for operation in operations {
        let value = &operation.value;
        let &[seat] = &value.seats[..] else { continue };
        for name in [&value.booking, &value.request_id].into_iter().flatten() {
            if *named.entry(name).or_insert(seat) != seat {
                return None;
            }
        }
    }
    let mut seats: BTreeMap<u32, Vec<Operation>> = BTreeMap::new();
    // Refused reads name no seat, as on a replica that does not have the event yet.
    let mut of_event = Vec::new();
    for &operation in operations {
        let value = &operation.value;
        match (&value.seats[..], &value.state) {
            ([seat], _) => seats.entry(*seat).or_default().push(operation.clone()),
            ([], _) => {
                let unanswered = operation.outcome == Outcome::Unknown && operation.looks();
                if unanswered || operation.outcome == Outcome::Undecided {
                    continue;
                }
                if operation.looks() && value.booking.is_none() {
                    of_event.push(operation.clone());
                    continue;
                }
                let seat = named.get(value.booking.as_deref()?)?;
                seats.entry(*seat).or_default().push(operation.clone());
            }
            (several, Some(Observed::Seats(states)))
                if value.last && several.len() == states.len() =>
            {
                for (&seat, &state) in several.iter().zip(states) {
                    let mut one = operation.clone();
                    one.value.seats = vec![seat];
                    one.value.state = Some(Observed::Seats(vec![state]));
                    seats.entry(seat).or_default().push(one);
                }
            }
            _ => return None,
        }
    }
    for own in seats.values_mut() {
        own.extend_from_slice(&of_event);
    }
    (!seats.is_empty()).then_some(seats)
}

/// Returns the violation of one event or seat, if there is one.
fn verify(
    check: &'static str,
    name: &str,
    operations: &[&Operation],
    order: SearchOrder,
) -> Option<Violation> {
    let (model, kept) = EventModel::new(operations, order);
    match search(&model, order, STATES_MAX) {
        Verdict::Explained => None,
        Verdict::Undecided => {
            let what = format!(
                "{name}: the search gave up after {STATES_MAX} states; check a shorter history"
            );
            Some(Violation { undecided: true, ..Violation::new(check, what) })
        }
        Verdict::Impossible { placed, state, stuck } => {
            let operation = |&op: &usize| operations[kept[op]].clone();
            let stuck: Vec<Operation> = stuck.iter().take(NAMED_MAX).map(operation).collect();
            let what = format!(
                "{name}: no order explains the answers; {} of {} operations fit, then none of: {}",
                placed.len(),
                kept.len(),
                stuck.iter().map(describe).collect::<Vec<_>>().join("; ")
            );
            let fitting =
                placed[placed.len().saturating_sub(NAMED_MAX)..].iter().map(operation).collect();
            let answered = stuck.iter().filter(|op| op.outcome != Outcome::Unknown);
            let at_ns = answered.filter_map(|op| op.return_ns).min();
            let found = Violation::new(check, what).with_state(model.describe(&state, &stuck));
            Some(Violation { at_ns, fitting, stuck, ..found })
        }
    }
}

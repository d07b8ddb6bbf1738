//! P5: a hold is not ended before its time, and ends soon after it while its shard has a quorum.
//!
//! The promise begins with the request for the hold at the earliest: an end that is known before that moment plus the
//! hold's duration is early, whatever any clock said. A hold outlives its bound if after that it is still shown, sold
//! or released, or if its seats are still refused to others. Lateness is checked only if no fault overlaps the time
//! that the hold had to end.

use std::collections::BTreeMap;

use rowlock_jepsen_base::history::faults::FaultLog;
use rowlock_jepsen_base::history::{
    BookingState, Function, Observed, Operation, Outcome, SeatState,
};

use super::refusals::{BOOKING_EXPIRED, SEAT_TAKEN};
use super::{Violation, describe};

const CHECK: &str = "expiry";
/// A check of its own: on an overloaded machine any cluster is late, but none is early.
const LATE: &str = "lateness";
/// Clock bound of a node.
const CLOCK_BOUND_NS: u64 = 250_000_000;
/// P5: holdable again within TTL + 4 × bound + 2 s.
pub const LATE_NS: u64 = 4 * CLOCK_BOUND_NS + 2_000_000_000;
/// After a fault ends, elections and catching up may take this long before lateness counts.
pub const SETTLE_NS: u64 = 5_000_000_000;
const NANOS_PER_MILLI: u64 = 1_000_000;

struct Hold<'a> {
    operation: &'a Operation,
    /// The first call of the request, answered or not.
    asked_ns: u64,
    ttl_ns: u64,
    /// The booking was, or may have been, in payment.
    paid: bool,
    /// The first call that would sell it or give it back.
    touched_ns: u64,
}

impl Hold<'_> {
    /// Returns the time by which the hold is surely over.
    fn due_ns(&self) -> u64 {
        self.operation.return_ns.unwrap_or(u64::MAX).saturating_add(self.ttl_ns)
    }
}

/// Returns true if what was due at `due_ns` had its time to end until `at_ns`, and no fault kept it from that.
fn is_late(due_ns: u64, at_ns: u64, faults: &FaultLog) -> bool {
    let calm_from_ns = at_ns.saturating_sub(LATE_NS + SETTLE_NS);
    at_ns > due_ns.saturating_add(LATE_NS) && faults.quiet(calm_from_ns, at_ns)
}

/// Returns ends that came too early, and holds that outlived their bound although no fault explains it. While most
/// clocks are wrong, nothing is promised.
pub fn check(operations: &[Operation], faults: &FaultLog) -> Vec<Violation> {
    if faults.clocks_wrong {
        return Vec::new();
    }
    let mut asked: BTreeMap<&str, u64> = BTreeMap::new();
    let mut holds: BTreeMap<&str, Hold<'_>> = BTreeMap::new();
    for operation in operations.iter().filter(|op| op.f == Function::Hold) {
        let value = &operation.value;
        // Operations come in the order of their calls: the first of a key is the earliest.
        let invoke_ns = operation.invoke_ns;
        let request = value.request_id.as_deref();
        let asked_ns =
            request.map_or(invoke_ns, |request| *asked.entry(request).or_insert(invoke_ns));
        let (Some(booking), Some(ttl_ms)) = (&value.booking, value.ttl_ms) else { continue };
        if operation.outcome == Outcome::Done {
            let ttl_ns = ttl_ms.saturating_mul(NANOS_PER_MILLI);
            let (paid, touched_ns) = (false, u64::MAX);
            holds.entry(booking).or_insert(Hold { operation, asked_ns, ttl_ns, paid, touched_ns });
        }
    }
    let changes = operations.iter().filter(|op| op.outcome != Outcome::Undecided);
    for operation in changes.filter(|op| matches!(op.f, Function::Confirm | Function::Release)) {
        let hold = operation.value.booking.as_deref().and_then(|booking| holds.get_mut(booking));
        if let Some(hold) = hold {
            hold.paid |= operation.f == Function::Confirm;
            hold.touched_ns = hold.touched_ns.min(operation.invoke_ns);
        }
    }
    let bookings = operations.iter().filter_map(|operation| verify(operation, &holds, faults));
    bookings.chain(seats(operations, &asked, &holds, faults)).collect()
}

fn verify(
    operation: &Operation,
    holds: &BTreeMap<&str, Hold<'_>>,
    faults: &FaultLog,
) -> Option<Violation> {
    let hold = holds.get(operation.value.booking.as_deref()?)?;
    let return_ns = operation.return_ns?;
    let seen = match &operation.value.state {
        Some(Observed::Booking(state)) => Some(*state),
        Some(Observed::Seats(_)) | None => None,
    };
    let done = operation.outcome == Outcome::Done;
    let looks = done && operation.looks();
    let ended = (looks && seen == Some(BookingState::Expired))
        || operation.value.refused.as_deref() == Some(BOOKING_EXPIRED);
    let reported = |check: &'static str, what: &str| {
        let what = format!("{what}: {}; held by {}", describe(operation), describe(hold.operation));
        let found = Violation::new(check, what)
            .at(return_ns)
            .with("earliest expiry, ns", &hold.asked_ns.saturating_add(hold.ttl_ns))
            .with("latest expiry, ns", &hold.due_ns().saturating_add(LATE_NS))
            .with("may be in payment", &hold.paid);
        Some(found)
    };
    if ended && return_ns < hold.asked_ns.saturating_add(hold.ttl_ns) {
        return reported(CHECK, "a hold expired early");
    }
    let live = looks && seen == Some(BookingState::Held) && !hold.paid;
    if live && is_late(hold.due_ns(), operation.invoke_ns, faults) {
        return reported(LATE, "a hold is still active long after its deadline");
    }
    let changed = done && matches!(operation.f, Function::Confirm | Function::Release);
    if changed && is_late(hold.due_ns(), hold.touched_ns, faults) {
        return reported(LATE, "a hold was sold or released long after its deadline");
    }
    None
}

/// Seats that are shown as held, or refused as taken, while every hold that they were in is long over.
fn seats<'a>(
    operations: &'a [Operation],
    asked: &BTreeMap<&str, u64>,
    holds: &BTreeMap<&str, Hold<'_>>,
    faults: &FaultLog,
) -> Vec<Violation> {
    // Claims on each seat: since when, and until when. A hold without an answer may begin at any time.
    let mut claims: BTreeMap<(&str, u32), Vec<(u64, u64)>> = BTreeMap::new();
    let granted: BTreeMap<&str, u64> = holds
        .values()
        .filter_map(|hold| {
            let due_ns = if hold.paid { u64::MAX } else { hold.due_ns() };
            Some((hold.operation.value.request_id.as_deref()?, due_ns))
        })
        .collect();
    let taking = operations.iter().filter(|op| {
        op.f == Function::Hold && matches!(op.outcome, Outcome::Done | Outcome::Unknown)
    });
    for operation in taking {
        let request = operation.value.request_id.as_deref();
        let due_ns = request.and_then(|request| granted.get(request)).copied();
        for &seat in &operation.value.seats {
            let claim = (operation.invoke_ns, due_ns.unwrap_or(u64::MAX));
            claims.entry((&operation.key, seat)).or_default().push(claim);
        }
    }
    let is_stale = |operation: &Operation, seat: u32, at_ns: u64| {
        let claims = claims.get(&(operation.key.as_str(), seat)).map_or(&[][..], Vec::as_slice);
        let mut before =
            claims.iter().filter(|(since_ns, _)| Some(*since_ns) < operation.return_ns).peekable();
        before.peek().is_some() && before.all(|&(_, due_ns)| is_late(due_ns, at_ns, faults))
    };
    let stale =
        |operation: &'a Operation| {
            let value = &operation.value;
            // A repeated refusal describes the time when it was first given.
            let first_ns = value.request_id.as_deref().and_then(|request| asked.get(request));
            let at_ns = first_ns.map_or(operation.invoke_ns, |&ns| ns.min(operation.invoke_ns));
            let held = match &value.state {
                Some(Observed::Seats(states)) if !value.stale => {
                    let seats = value.seats.iter().zip(states);
                    seats
                        .filter(|(_, state)| **state == SeatState::Held)
                        .map(|(&seat, _)| seat)
                        .collect()
                }
                Some(_) | None => Vec::new(),
            };
            let taken = value.taken.iter().filter(|_| value.refused.as_deref() == Some(SEAT_TAKEN));
            let seat = held
                .into_iter()
                .chain(taken.copied())
                .find(|&seat| is_stale(operation, seat, at_ns))?;
            let what = format!("seat {seat} is still taken long after its holds expired");
            let found = Violation::new(LATE, format!("{what}: {}", describe(operation))).at(at_ns);
            Some(found.with(
                "holds of the seat (from, until), ns",
                &claims[&(operation.key.as_str(), seat)],
            ))
        };
    operations.iter().filter_map(stale).collect()
}

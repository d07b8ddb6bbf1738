//! Seats that are chosen for callers, places that are only counted, and tickets at doors.
//!
//! A caller's seats and places stay its own until it gives them back, or their time is over, or for good once they are
//! sold. From that alone it follows that no seat belongs to two callers at once, and that no area is overfull. Nothing
//! is sold that nobody may have paid, and only what is sold is admitted.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use rowlock_jepsen_base::history::{Outcome, Position};
use serde::{Deserialize, Serialize};

use super::Violation;
use super::refusals::{BOOKING_EXPIRED, UNPAID};

const CHECK: &str = "crowd";
pub const NANOS_PER_MILLI: u64 = 1_000_000;
/// The refusal of a ticket that was used.
pub const TICKET_REDEEMED: &str = "ticket-redeemed";

/// Type of a request.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Function {
    /// An event goes on sale; `places` is the capacity of its area.
    Open,
    /// The best seats that there are, or places in the area.
    Hold,
    Confirm,
    Release,
    /// One ticket at one door.
    Redeem,
    /// A booking as it stands when all is over.
    Last,
}

/// One call from beginning to end.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Line {
    pub f: Function,
    pub event: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub booking: Option<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub seats: Vec<u32>,
    /// Places in the area.
    #[serde(default)]
    pub places: u32,
    #[serde(default)]
    pub ttl_ms: u64,
    /// Door at which a ticket was shown; of a last look: at which it was admitted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub door: Option<String>,
    /// True if the last read shows the booking as sold.
    #[serde(default)]
    pub sold: bool,
    pub outcome: Outcome,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub refused: Option<String>,
    pub start_ns: u64,
    pub end_ns: u64,
    /// Position in its shard's history at which the answer was made.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at: Option<Position>,
}

impl Line {
    /// Returns a call that was done, with no details and no times.
    pub fn new(f: Function, event: impl std::fmt::Display) -> Self {
        Self {
            f,
            event: event.to_string(),
            booking: None,
            seats: Vec::new(),
            places: 0,
            ttl_ms: 0,
            door: None,
            sold: false,
            outcome: Outcome::Done,
            refused: None,
            start_ns: 0,
            end_ns: 0,
            at: None,
        }
    }
}

/// Returns the path of the record of a history's crowd: beside it.
pub fn path_of(history: &Path) -> PathBuf {
    super::record::path_of(history, "crowd")
}

/// A booking that a caller has for sure, and from when to when.
#[derive(Debug)]
struct Grant<'a> {
    line: &'a Line,
    from_ns: u64,
    until_ns: u64,
    /// Time at which its caller was told that it is sold.
    sold_ns: Option<u64>,
    released: bool,
}

#[derive(Default)]
struct Event<'a> {
    capacity: u32,
    grants: BTreeMap<&'a str, Grant<'a>>,
    /// Payments of each booking, with their outcomes.
    payments: BTreeMap<&'a str, Vec<&'a Line>>,
    redeems: BTreeMap<&'a str, Vec<&'a Line>>,
    last: BTreeMap<&'a str, &'a Line>,
}

impl Event<'_> {
    /// Returns a finding at the end of the last of `calls`, with the state of their bookings.
    fn violation(&self, calls: &[&Line], what: String) -> Violation {
        let mut found = Violation::new(CHECK, what).with("capacity", &self.capacity);
        found.at_ns = calls.iter().map(|call| call.end_ns).max();
        for booking in calls.iter().filter_map(|call| call.booking.as_deref()) {
            found = found
                .with(booking, &self.grants.get(booking))
                .with(&format!("{booking} at the end"), &self.last.get(booking));
        }
        found
    }
}

/// For runs in which most clocks were wrong: held seats may then be somebody else's at any time, but sold ones may
/// not.
pub fn forget_times(lines: &mut [Line]) {
    for line in lines {
        line.ttl_ms = 0;
    }
}

/// Returns everything that contradicts the answers to callers.
pub fn check(lines: &[Line]) -> Vec<Violation> {
    let mut events: BTreeMap<&str, Event<'_>> = BTreeMap::new();
    for line in lines {
        let event = events.entry(&line.event).or_default();
        let Some(booking) = line.booking.as_deref() else {
            if line.f == Function::Open {
                event.capacity = line.places;
            }
            continue;
        };
        let done = line.outcome == Outcome::Done;
        match line.f {
            Function::Hold if done => {
                let until_ns = line.start_ns + line.ttl_ms * NANOS_PER_MILLI;
                let (from_ns, sold_ns, released) = (line.end_ns, None, false);
                let grant = Grant { line, from_ns, until_ns, sold_ns, released };
                event.grants.insert(booking, grant);
            }
            Function::Redeem => event.redeems.entry(booking).or_default().push(line),
            Function::Last => drop(event.last.insert(booking, line)),
            Function::Confirm => event.payments.entry(booking).or_default().push(line),
            Function::Open | Function::Hold | Function::Release => {}
        }
    }
    let mut found = Vec::new();
    for line in lines {
        let event = events.entry(&line.event).or_default();
        let booking = line.booking.as_deref();
        let Some(grant) = booking.and_then(|booking| event.grants.get_mut(booking)) else {
            continue;
        };
        let due_ns = grant.line.start_ns + grant.line.ttl_ms * NANOS_PER_MILLI;
        match (line.f, line.outcome) {
            // Only an acknowledged sale counts: without an answer, the hold may have expired before.
            (Function::Confirm, Outcome::Done) => {
                grant.until_ns = u64::MAX;
                grant.sold_ns = Some(line.end_ns);
            }
            // A release that was refused, or never proposed, gave nothing back.
            (Function::Release, Outcome::Done | Outcome::Unknown) => {
                grant.until_ns = grant.until_ns.min(line.start_ns);
                grant.released = line.outcome == Outcome::Done;
            }
            (Function::Confirm | Function::Release, Outcome::Refused)
                if line.refused.as_deref() == Some(BOOKING_EXPIRED) && line.end_ns < due_ns =>
            {
                let what = format!("event {}: a hold expired early: {line:?}", line.event);
                found.push(event.violation(&[line], what));
            }
            _ => {}
        }
    }
    for (name, event) in &events {
        let mut tell = |calls: &[&Line], what: String| {
            found.push(event.violation(calls, format!("event {name}: {what}")));
        };
        seats(event, &mut tell);
        places(event, &mut tell);
        doors(event, &mut tell);
        last(event, &mut tell);
    }
    found
}

fn seats(event: &Event<'_>, tell: &mut impl FnMut(&[&Line], String)) {
    let mut of_seat: BTreeMap<u32, Vec<&Grant<'_>>> = BTreeMap::new();
    for grant in event.grants.values() {
        for &seat in &grant.line.seats {
            of_seat.entry(seat).or_default().push(grant);
        }
    }
    for (seat, mut grants) in of_seat {
        grants.sort_by_key(|grant| grant.from_ns);
        let mut longest: Option<&Grant<'_>> = None;
        for grant in grants {
            if grant.from_ns >= grant.until_ns {
                continue;
            }
            if let Some(before) = longest.filter(|before| before.until_ns > grant.from_ns) {
                tell(
                    &[before.line, grant.line],
                    format!(
                        "seat {seat} is held by two callers: {:?}, {:?}",
                        before.line, grant.line
                    ),
                );
            }
            if longest.is_none_or(|before| before.until_ns < grant.until_ns) {
                longest = Some(grant);
            }
        }
    }
}

fn places(event: &Event<'_>, tell: &mut impl FnMut(&[&Line], String)) {
    let mut edges = Vec::new();
    for grant in event.grants.values().filter(|grant| grant.from_ns < grant.until_ns) {
        edges.push((grant.from_ns, i64::from(grant.line.places)));
        edges.push((grant.until_ns, -i64::from(grant.line.places)));
    }
    // At the same moment, ends count before beginnings.
    edges.sort_unstable();
    let mut taken = 0;
    for (at_ns, change) in edges {
        taken += change;
        if taken > i64::from(event.capacity) {
            let live =
                event.grants.values().filter(|it| (it.from_ns..it.until_ns).contains(&at_ns));
            let holds: Vec<&Line> = live.map(|it| it.line).filter(|it| it.places > 0).collect();
            return tell(
                &holds,
                format!("at {at_ns} ns {taken} places of {} are taken", event.capacity),
            );
        }
    }
}

fn doors(event: &Event<'_>, tell: &mut impl FnMut(&[&Line], String)) {
    for (booking, scans) in &event.redeems {
        let done: Vec<&&Line> = scans.iter().filter(|scan| scan.outcome == Outcome::Done).collect();
        if done.len() > 1 {
            tell(
                &[*done[1]],
                format!("the ticket of {booking} was admitted {} times: {done:?}", done.len()),
            );
        }
        let sold_ns = event.grants.get(booking).and_then(|grant| grant.sold_ns);
        for scan in scans.iter().filter(|scan| scan.outcome == Outcome::Refused) {
            let is_good = sold_ns.is_some_and(|sold_ns| sold_ns <= scan.start_ns);
            if is_good && scan.refused.as_deref() != Some(TICKET_REDEEMED) {
                tell(&[*scan], format!("a valid ticket was refused: {scan:?}"));
            }
        }
        for scan in scans.iter().filter(|scan| scan.refused.as_deref() == Some(TICKET_REDEEMED)) {
            let other = scans.iter().any(|other| {
                other.door != scan.door
                    && matches!(other.outcome, Outcome::Done | Outcome::Unknown)
                    && other.start_ns < scan.end_ns
            });
            if !other {
                tell(&[*scan], format!("an unused ticket was refused as used: {scan:?}"));
            }
        }
    }
}

fn last(event: &Event<'_>, tell: &mut impl FnMut(&[&Line], String)) {
    // The last reads are missing, which the run itself reports.
    if event.last.is_empty() {
        return;
    }
    let mut owners: BTreeMap<u32, &str> = BTreeMap::new();
    let mut taken = 0;
    for (booking, line) in event.last.iter().filter(|(_, line)| line.sold) {
        let payments = event.payments.get(booking).map_or(&[][..], Vec::as_slice);
        if !payments.iter().any(|payment| may_be_paid(payment)) {
            tell(&[*line], format!("a booking is sold without a payment: {line:?}"));
        }
        if event.grants.get(booking).is_some_and(|grant| grant.released) {
            tell(&[*line], format!("a released booking is sold at the end: {line:?}"));
        }
        taken += line.places;
        for &seat in &line.seats {
            if let Some(other) = owners.insert(seat, booking) {
                tell(
                    &[event.last[other], *line],
                    format!("seat {seat} was sold to {other} and to {booking}"),
                );
            }
        }
    }
    if taken > event.capacity {
        let sold: Vec<&Line> =
            event.last.values().copied().filter(|it| it.sold && it.places > 0).collect();
        tell(&sold, format!("{taken} places of {} were sold", event.capacity));
    }
    // Bookings stay on record, whatever became of them.
    for (_, grant) in event.grants.iter().filter(|(booking, _)| !event.last.contains_key(*booking))
    {
        tell(&[grant.line], format!("an acknowledged hold is missing: {:?}", grant.line));
    }
    for (booking, grant) in event.grants.iter().filter(|(_, grant)| grant.sold_ns.is_some()) {
        let same = |line: &&Line| {
            line.sold && (&line.seats, line.places) == (&grant.line.seats, grant.line.places)
        };
        if !event.last.get(booking).is_some_and(same) {
            tell(&[grant.line], format!("an acknowledged sale is missing: {:?}", grant.line));
        }
    }
    for (booking, scans) in &event.redeems {
        let last = event.last.get(booking);
        let at = last.and_then(|line| line.door.as_ref());
        for scan in scans.iter().filter(|scan| scan.outcome == Outcome::Done) {
            if !last.is_some_and(|line| line.sold) {
                tell(&[*scan], format!("an unsold ticket was admitted: {scan:?}"));
            }
            if at != scan.door.as_ref() {
                tell(&[*scan], format!("a scan succeeded, but the ticket shows {at:?}: {scan:?}"));
            }
        }
    }
}

/// Returns true if the payment has sold its booking, or still can.
fn may_be_paid(payment: &Line) -> bool {
    match payment.outcome {
        Outcome::Done | Outcome::Unknown => true,
        Outcome::Refused => !payment.refused.as_deref().is_some_and(|code| UNPAID.contains(&code)),
        Outcome::Undecided => false,
    }
}

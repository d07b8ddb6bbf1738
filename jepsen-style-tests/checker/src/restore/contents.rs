//! The restored state is the one that the old shard had at the last restored revision.
//!
//! The new cluster runs while it is read, so holds may have expired since. Nothing else is excused.

use std::collections::{BTreeMap, BTreeSet};

use rowlock_jepsen_base::history::{BookingState, Function, Observed, Operation, Outcome};

use super::{Line, Sample};
use crate::describe;
use crate::feed::Evidence;

/// Compares events of all workloads with what the old cluster showed of them.
pub(super) fn of_samples(line: &Line) -> Option<String> {
    line.samples.iter().find_map(|(old, new)| {
        let continues = |new: &Sample| {
            let differs = old.digest.is_some() && new.digest.is_some() && old.digest != new.digest;
            new.changes > old.changes || (new.changes == old.changes && !differs)
        };
        let is_right = old.revision > line.revision || new.as_ref().is_some_and(continues);
        (!is_right).then(|| format!("an event that was {old:?} is restored as {new:?}"))
    })
}

/// Checks that exactly the holds, sales and releases up to the last revision have their effects.
pub(super) fn of_carts(
    line: &Line,
    events: &BTreeMap<&str, Vec<&Operation>>,
    evidence: &Evidence,
) -> Option<String> {
    for (event, bookings) in &line.bookings {
        let (mut holds, mut paid) = (BTreeSet::new(), BTreeSet::new());
        for &operation in events.get(event.as_str()).into_iter().flatten() {
            let Some(key) = Evidence::key_of(operation) else { continue };
            let Some(place) = evidence.place(line.shard, &key) else { continue };
            let (is_kept, told) = (place.revision <= line.revision, &operation.value);
            let found = bookings.iter().find(|it| it.booking == told.booking);
            let is = |state| found.is_some_and(|it| it.state == Some(Observed::Booking(state)));
            let has_effect = match operation.f {
                Function::Hold => {
                    holds.extend(is_kept.then_some(key));
                    found.is_some_and(|it| {
                        it.owner == told.owner
                            && BTreeSet::from_iter(&it.seats) == BTreeSet::from_iter(&told.seats)
                    })
                }
                Function::Confirm => {
                    paid.extend(is_kept.then_some(&told.booking));
                    is(BookingState::Confirmed)
                }
                Function::Release => is(BookingState::Released),
                Function::Read | Function::Expire => continue,
            };
            if operation.outcome == Outcome::Done && has_effect != is_kept {
                let (revision, request) = (place.revision, describe(operation));
                let fault = if is_kept { "lacks" } else { "has" };
                return Some(format!("it {fault} the effect of revision {revision}: {request}"));
            }
        }
        if holds.len() != bookings.len() {
            let (has, had) = (bookings.len(), holds.len());
            return Some(format!("event {event} has {has} bookings, and had {had} then"));
        }
        let sold = Some(Observed::Booking(BookingState::Confirmed));
        if let Some(it) = bookings.iter().find(|it| it.state == sold && !paid.contains(&it.booking))
        {
            return Some(format!("a booking is sold that nobody had paid for: {it:?}"));
        }
    }
    None
}

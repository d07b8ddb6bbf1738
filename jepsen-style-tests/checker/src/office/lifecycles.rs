//! Accounts and organisations: each has life cycles that only go forward, such as that of a member, who joins, is
//! promoted and leaves. Callers wait for the end of a step before the next one, so the last step that was done is the
//! final state.

use std::collections::BTreeMap;

use super::{Claim, End, Event, Response, Sent};

/// State before the first step.
const NOWHERE: &str = "";

/// Reports everything that is not in the state to which its last step led.
pub(super) fn verify(event: &Event<'_>, sent: &[Sent<'_>], tell: &mut impl FnMut(String)) {
    let last = event.calls.iter().find_map(|call| match call.end.done() {
        Some(Response::Lives(found)) => Some(found),
        Some(Response::Nothing | Response::Again | Response::Booking(_) | Response::Last(_))
        | None => None,
    });
    let Some(last) = last else { return };
    let mut sent = sent.to_vec();
    sent.sort_by_key(|one| one.call.start_ns);
    let mut ends: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for Sent { call, request } in sent {
        let Claim::Became { who, what } = &request.claim else { continue };
        let ends = ends.entry(who).or_insert_with(|| vec![NOWHERE]);
        match call.end {
            End::Done(_) => *ends = vec![what],
            End::Unknown => ends.push(what),
            End::Refused(_) | End::Undecided => {}
        }
    }
    for (who, ends) in ends {
        let end = last.get(who).map_or(NOWHERE, String::as_str);
        if !ends.contains(&end) {
            tell(format!("P3: {who} is {end:?} at the end, expected one of {ends:?}"));
        }
    }
}

//! Finds divided chargebacks: those that only some dates of a payment have, or that only some have reversed. An earlier
//! release leaves one when its server dies, and a restore when it keeps a change in only some shards.
//!
//! These cases are no problems:
//! - The chargeback or its reversal is in progress: the purchase has an open operation.
//! - It is made between the reads of two shards: it counts only if a second round shows the same parts.
//! - A date was free, or its money was paid back or moved: it had nothing for the bank to take.
//! - The amount is too small to be divided among all dates.

use std::collections::{BTreeMap, BTreeSet};

use rowlock_proto::BookingId;
use rowlock_proto::v1::{self, PurchaseMember};

use super::shares::{PROBLEMS_MAX, busy_subjects};
use crate::diagnosis::printable;

const ADVICE: &str = "A chargeback belongs to all dates of its payment, or their tickets stay valid and their money can be refunded \
                      twice. Have a manager send the chargeback again, with its reference and its whole amount, or reverse it \
                      again. If that changes nothing, reverse it, and record it under a new reference.";

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Divided {
    /// The booking that carries the payment.
    pub lead: BookingId,
    pub reference: String,
    /// The dates that lack the chargeback, or its reversal.
    pub behind: Vec<BookingId>,
    pub is_reversal: bool,
}

impl Divided {
    pub fn describe(&self) -> String {
        let Self { lead, reference, behind, is_reversal } = self;
        let change = if *is_reversal { "the reversal of chargeback" } else { "chargeback" };
        let behind = Vec::from_iter(behind.iter().map(ToString::to_string)).join(", ");
        printable(&format!("{change} {reference} of booking {lead} has not reached {behind}"))
    }
}

/// Returns the first of the divided chargebacks, and what to do about them.
pub(super) fn problems(divided: &BTreeSet<Divided>) -> Vec<String> {
    let advice = (!divided.is_empty()).then(|| ADVICE.to_owned());
    divided.iter().map(Divided::describe).take(PROBLEMS_MAX).chain(advice).collect()
}

/// Returns the chargebacks that one round of reads shows as divided.
pub fn divided(shards: &[v1::SharesReply]) -> BTreeSet<Divided> {
    let listed = shards.iter().flat_map(|shard| &shard.members);
    let members: BTreeMap<&[u8], &PurchaseMember> =
        listed.map(|member| (&member.booking[..], member)).collect();
    let busy = busy_subjects(shards);

    let mut found = BTreeSet::new();
    for &lead in members.values() {
        let parts = lead.links.iter().filter(|link| !link.is_move);
        let parts = parts.filter_map(|link| members.get(&link.booking[..]).copied());
        let own_parts = parts.filter(|part| part.origin == lead.booking);
        let dates = Vec::from_iter(std::iter::once(lead).chain(own_parts));
        if dates.iter().any(|date| busy.contains(&date.booking[..])) {
            continue;
        }

        let recorded = dates.iter().flat_map(|date| &date.chargebacks);
        let references: BTreeSet<&str> = recorded.map(|part| part.reference.as_str()).collect();
        found.extend(references.into_iter().filter_map(|reference| compare(&dates, reference)));
    }
    found
}

/// Compares the parts that the dates of one payment have of a chargeback. The lead is the first date.
fn compare(dates: &[&PurchaseMember], reference: &str) -> Option<Divided> {
    let (mut standing, mut lacking) = (Vec::new(), Vec::new());
    let (mut amount, mut is_reversal) = (0_u64, false);
    for date in dates {
        let booking = BookingId::from_slice(&date.booking)?;
        match date.chargebacks.iter().find(|part| part.reference == reference) {
            Some(part) if part.is_reversed => is_reversal = true,
            Some(part) => {
                standing.push(booking);
                amount = amount.saturating_add(part.amount);
            }
            None if date.kept > 0 => lacking.push(booking),
            None => {}
        }
    }

    let is_divisible = usize::try_from(amount).unwrap_or(usize::MAX) >= dates.len();
    let behind = match is_reversal {
        true => standing,
        false if is_divisible => lacking,
        false => Vec::new(),
    };

    let lead = BookingId::from_slice(&dates.first()?.booking)?;
    let reference = reference.to_owned();
    (!behind.is_empty()).then_some(Divided { lead, reference, behind, is_reversal })
}

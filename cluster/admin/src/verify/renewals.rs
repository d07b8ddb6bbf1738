//! Finds divided renewals: open ones that don't hold all their dates, or whose dates have different seats. An earlier
//! release leaves one when its server dies, and a restore when it keeps a change in only some shards.
//!
//! These cases are no problems:
//! - The renewal is being offered or changed: it, or its season, has an open operation.
//! - It changes between the reads of two shards: it counts only if a second round shows the same fault.
//! - A date is cancelled: its hold has ended, and the renewal goes on without it.
//! - The deadline has passed: each shard ends its holds by its own clock.

use std::collections::{BTreeMap, BTreeSet};

use rowlock_client::shared_attributes::season_subject;
use rowlock_proto::BookingId;
use rowlock_proto::v1::{self, RenewalDate};

use super::shares::{PROBLEMS_MAX, busy_subjects};
use crate::diagnosis::printable;

const ADVICE: &str = "A divided renewal can't be paid, and others can buy its seats on the dates that it lacks. API servers repair \
                      those of earlier releases, so verify again once they run. Otherwise open the renewal at the desk, or with \
                      `GET /bookings/{id}/season`. If one of its seats is taken, give it other seats or a substitute.";

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Divided {
    /// The booking of the first date.
    pub lead: BookingId,
    pub season: String,
    pub fault: Fault,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fault {
    /// The lead names no other date.
    Unlinked,
    /// The lead names these bookings, which hold nothing.
    NotHeld(Vec<BookingId>),
    /// These bookings are for other seats than the lead.
    OtherSeats(Vec<BookingId>),
}

impl Divided {
    pub fn describe(&self) -> String {
        let names =
            |ids: &[BookingId]| Vec::from_iter(ids.iter().map(ToString::to_string)).join(", ");
        let fault = match &self.fault {
            Fault::Unlinked => "has only its first date".to_owned(),
            Fault::NotHeld(parts) => format!("lacks the holds {}", names(parts)),
            Fault::OtherSeats(parts) => format!("has other seats in {}", names(parts)),
        };
        printable(&format!("renewal {} of season {} {fault}", self.lead, self.season))
    }
}

/// Returns the first of the divided renewals, and what to do about them.
pub(super) fn problems(divided: &BTreeSet<Divided>) -> Vec<String> {
    let advice = (!divided.is_empty()).then(|| ADVICE.to_owned());
    divided.iter().map(Divided::describe).take(PROBLEMS_MAX).chain(advice).collect()
}

/// The held dates of all renewals, and the slots and numbers of the cancelled events.
struct Holds<'a> {
    by_booking: BTreeMap<&'a [u8], &'a RenewalDate>,
    cancelled: BTreeSet<(u32, u32)>,
}

/// Returns the renewals that one round of reads shows as divided.
pub fn divided(shards: &[v1::SharesReply], now_ms: u64) -> BTreeSet<Divided> {
    let dates = shards.iter().flat_map(|shard| &shard.renewals);
    let cancelled = shards.iter().flat_map(|shard| &shard.cancelled_events);
    let holds = Holds {
        by_booking: dates.map(|date| (&date.booking[..], date)).collect(),
        cancelled: cancelled.map(|event| (event.slot, event.number)).collect(),
    };

    let busy = busy_subjects(shards);
    let is_under_way = |lead: &RenewalDate| {
        let is_season_busy = season_subject(&lead.season).is_some_and(|id| busy.contains(&id[..]));
        is_season_busy || busy.contains(&lead.booking[..])
    };

    let leads = holds.by_booking.values().filter(|date| date.lead.is_empty());
    let at_rest = leads.filter(|lead| lead.expires_ms > now_ms && !is_under_way(lead));
    at_rest.filter_map(|lead| holds.compare(lead)).collect()
}

impl Holds<'_> {
    fn compare(&self, lead: &RenewalDate) -> Option<Divided> {
        let (mut not_held, mut other_seats) = (Vec::new(), Vec::new());
        for part in &lead.parts {
            let id = BookingId::from_slice(part)?;
            match self.by_booking.get(&part[..]) {
                Some(date) if date.seats == lead.seats && date.standing == lead.standing => {}
                Some(_) => other_seats.push(id),
                None if self.is_cancelled(id) => {}
                None => not_held.push(id),
            }
        }

        let fault = if lead.parts.is_empty() {
            Fault::Unlinked
        } else if !not_held.is_empty() {
            Fault::NotHeld(not_held)
        } else if !other_seats.is_empty() {
            Fault::OtherSeats(other_seats)
        } else {
            return None;
        };
        let season = lead.season.clone();
        Some(Divided { lead: BookingId::from_slice(&lead.booking)?, season, fault })
    }

    fn is_cancelled(&self, booking: BookingId) -> bool {
        let locator = booking.locator();
        self.cancelled.contains(&(locator.slot().number().into(), locator.event_no()))
    }
}

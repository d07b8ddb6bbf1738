//! The days of an event, and how tickets are counted against its capacities.

use std::collections::BTreeMap;

use rowlock_types::terms::{Capacity, Day};

use crate::seats::booking::{Place, Typed};

/// Counts of held or sold tickets, keyed by standing area (`None` for seats) and ticket type number.
pub(crate) type Tickets = BTreeMap<(Option<u16>, u8), u32>;

pub(crate) const fn ticket_count_key((place, no): Typed) -> (Option<u16>, u8) {
    match place {
        Place::Seat(_) => (None, no),
        Place::Area(area) => (Some(area), no),
    }
}

/// Returns each day that a capacity names, with the name of the first such capacity.
pub(crate) fn named_days(capacities: &[Capacity<u8>]) -> Vec<(Day, &str)> {
    let mut days: Vec<(Day, &str)> = Vec::new();
    for (day, name) in capacities.iter().filter_map(|it| Some((it.day?, it.name.as_str()))) {
        if !days.iter().any(|(known, _)| *known == day) {
            days.push((day, name));
        }
    }
    days
}

/// Returns the number of days of an event; 1 if no capacity names a day.
pub(crate) fn day_count(capacities: &[Capacity<u8>]) -> u32 {
    u32::try_from(named_days(capacities).len()).unwrap_or(u32::MAX).max(1)
}

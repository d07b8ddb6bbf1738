//! Limits how many tickets of some types there are at one time, and the days on which they are valid. The lawn has all
//! its places on each of these days.

use rowlock_proto::error_code::ErrorCode;

use super::{Named, Rules, count_of};
use crate::testing::model::{Said, Show, Where, no};

/// A limit for some ticket types, on one day or without a day.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cap {
    pub name: String,
    /// Tickets that there may be.
    pub most: u32,
    /// Ticket types that count.
    pub sorts: Vec<String>,
    /// Time in which these tickets are valid.
    pub day: Option<(u64, u64)>,
}

impl Show {
    /// Returns all tickets that are held or sold.
    fn tickets(&self) -> Vec<Named> {
        self.live().flat_map(|sale| sale.named(&[])).collect()
    }

    fn tickets_as(&self, sorts: &[String]) -> u32 {
        count_of(self.tickets().iter().filter(|(_, sort)| sorts.contains(sort)).count())
    }

    /// Returns how many more tickets this capacity allows.
    fn room(&self, cap: &Cap) -> u32 {
        cap.most - self.tickets_as(&cap.sorts)
    }

    fn caps_of(&self, sort: &str) -> impl Iterator<Item = &Cap> {
        self.rules.caps.iter().filter(move |cap| cap.sorts.iter().any(|its| its == sort))
    }

    fn room_as(&self, sort: &str) -> Option<u32> {
        self.caps_of(sort).map(|cap| self.room(cap)).min()
    }

    /// Returns the days of the event; empty if no capacity names one.
    fn days(&self) -> Vec<(u64, u64)> {
        let mut days = Vec::new();
        for day in self.rules.caps.iter().filter_map(|cap| cap.day) {
            if !days.contains(&day) {
                days.push(day);
            }
        }
        days
    }

    fn is_on(&self, sort: &str, day: (u64, u64)) -> bool {
        let days: Vec<_> = self.caps_of(sort).filter_map(|cap| cap.day).collect();
        days.is_empty() || days.contains(&day)
    }

    /// Counts these people in an area on a day.
    fn crowd(&self, area: u16, day: (u64, u64), all: &[Named]) -> u32 {
        let there = |(place, sort): &&Named| *place == Where::Area(area) && self.is_on(sort, day);
        count_of(all.iter().filter(there).count())
    }

    /// Returns the places of an area on one day, free or not.
    fn size(&self, area: u16) -> u32 {
        self.areas[usize::from(area)].1 / count_of(self.days().len().max(1))
    }

    fn closed_in(&self, area: u16) -> u32 {
        self.closed.iter().filter(|((of, _), _)| *of == area).map(|(_, count)| count).sum()
    }

    fn room_on(&self, area: u16, day: (u64, u64)) -> u32 {
        let size = self.size(area).saturating_sub(self.closed_in(area));
        size.saturating_sub(self.crowd(area, day, &self.tickets()))
    }

    /// Returns the places of an area that nobody has on any day.
    pub(in crate::testing::model) fn never_used(&self, area: u16) -> u32 {
        let free = self.areas[usize::from(area)].1 - self.taken(area);
        let by_day = self.days().into_iter().map(|day| self.room_on(area, day));
        by_day.min().map_or(free, |least| least.min(free))
    }

    /// Refuses tickets that exceed a capacity, together with the existing ones.
    pub(in crate::testing::model) fn no_tickets(&self, wanted: &[Named]) -> Option<Said> {
        let refused =
            |left: u32| Some(Said::Refused(ErrorCode::CapacityReached, Vec::new(), left.into()));
        for cap in &self.rules.caps {
            let wants = wanted.iter().filter(|(_, sort)| cap.sorts.contains(sort)).count();
            if count_of(wants) > self.room(cap) {
                return refused(self.room(cap));
            }
        }
        for area in 0..u16::try_from(self.areas.len()).unwrap_or(0) {
            for day in self.days() {
                let (wants, left) = (self.crowd(area, day, wanted), self.room_on(area, day));
                if wants > left {
                    return refused(left);
                }
            }
        }
        None
    }

    /// Returns the ticket types in which a waiting user may get `size` places, the preferred one first. An empty name:
    /// there are no types.
    pub(in crate::testing::model) fn sorts_for(&self, size: u32) -> Vec<String> {
        let offered = &self.rules.offered;
        let fits = |name: &&String| {
            let sort = self.rules.sorts.iter().find(|sort| sort.name == **name);
            let for_all = sort.is_some_and(|it| !it.along && (it.most == 0 || it.most >= size));
            (for_all || offered.first() == Some(*name))
                && self.room_as(name).is_none_or(|room| room >= size)
        };
        let none = offered.is_empty().then(String::new);
        none.into_iter().chain(offered.iter().filter(fits).cloned()).collect()
    }

    /// Returns the day for which a ticket of this type is valid at `at_ms`, if it has days. Err: when it is valid
    /// next.
    pub(in crate::testing::model) fn day_of(
        &self,
        sort: &str,
        at_ms: u64,
    ) -> Result<Option<(u64, u64)>, u64> {
        let mut days: Vec<(u64, u64)> = self.caps_of(sort).filter_map(|cap| cap.day).collect();
        days.sort_unstable();
        let today = days.iter().rfind(|(from, until)| *from <= at_ms && at_ms < *until);
        let next = days.iter().find(|(from, _)| *from > at_ms).map_or(0, |(from, _)| *from);
        if today.is_none() && !days.is_empty() { Err(next) } else { Ok(today.copied()) }
    }

    /// Returns how many tickets are left, at most, of all types together. A type may count towards several rooms.
    fn left(&self, rooms: &[(u32, Vec<String>)]) -> u32 {
        let plain = [String::new()];
        let offered = &self.rules.offered[..];
        let offered = if offered.is_empty() { &plain[..] } else { offered };
        let least = |sort: &String| {
            rooms.iter().filter(|(_, sorts)| sorts.contains(sort)).map(|(room, _)| *room).min()
        };
        let each: Option<Vec<u32>> = offered.iter().map(least).collect();
        let all = rooms.iter().map(|(room, _)| room).sum();
        each.map_or(u32::MAX, |each| each.into_iter().sum::<u32>().min(all))
    }

    /// Adds to `kept` the free places for which no tickets are left, in all and in each area.
    pub(super) fn kept_for_want_of_tickets(&self, kept: (u32, Vec<u32>)) -> (u32, Vec<u32>) {
        let Rules { caps, sorts, .. } = &self.rules;
        if caps.is_empty() {
            return kept;
        }
        let rooms: Vec<_> = caps.iter().map(|cap| (self.room(cap), cap.sorts.clone())).collect();
        let left = self.left(&rooms);
        let seats = (0..count_of(self.seats.len())).filter(|&it| self.is_free(Where::Seat(it), 1));
        let seats = count_of(seats.count());
        let (mut free, mut open, mut in_areas) = (seats, seats, Vec::new());
        for (area, (&(_, room), kept)) in (0..).zip(self.areas.iter().zip(kept.1)) {
            let all = room - self.taken(area);
            let names = || sorts.iter().map(|sort| sort.name.clone()).chain([String::new()]);
            let on = |day| names().filter(|sort| self.is_on(sort, day)).collect();
            let days = self.days().into_iter();
            let rooms: Vec<_> = days.map(|day| (self.room_on(area, day), on(day))).collect();
            let some = self.left(&rooms).min(all);
            in_areas.push(kept.max(all - some.min(left)));
            (free, open) = (free + all, open + some);
        }
        (kept.0.max(free - open.min(left)), in_areas)
    }

    pub(super) fn set_caps(&mut self, caps: Vec<Cap>) -> Result<(), Box<Said>> {
        let is_known = |name: &String| self.rules.sorts.iter().any(|sort| sort.name == *name);
        if !caps.iter().flat_map(|cap| &cap.sorts).all(is_known) {
            return Err(Box::new(no(ErrorCode::TicketTypeUnknown)));
        }
        let over = |there: u32| {
            Err(Box::new(Said::Refused(ErrorCode::CapacityInUse, Vec::new(), there.into())))
        };
        if let Some(cap) = caps.iter().find(|cap| self.tickets_as(&cap.sorts) > cap.most) {
            return over(self.tickets_as(&cap.sorts));
        }
        let mut new = self.clone();
        new.rules.caps = caps;
        let (old_days, days) = (self.days().len().max(1), new.days().len().max(1));
        for area in 0..u16::try_from(self.areas.len()).unwrap_or(0) {
            let size = self.size(area);
            let crowds = new.days().into_iter().map(|day| new.crowd(area, day, &new.tickets()));
            if let Some(crowd) = crowds.into_iter().find(|crowd| *crowd > size) {
                return over(crowd);
            }
            if self.taken(area) > size * count_of(days) {
                return over(self.taken(area));
            }
            let room = &mut new.areas[usize::from(area)].1;
            *room = *room / count_of(old_days) * count_of(days);
        }
        *self = new;
        Ok(())
    }
}

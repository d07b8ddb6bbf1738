//! Capacities: limits on the number of tickets of some types, and the days on which those are valid.
//!
//! A general admission area has its full size on each day.

use rowlock_proto::error_code::ErrorCode;

use super::{TypedPlace, count_of};
use crate::data::{Capacity, Event, Place, Response, Terms, refuse};

impl Event {
    /// Returns all tickets that are held or sold.
    fn tickets(&self) -> Vec<TypedPlace> {
        self.live().flat_map(|booking| booking.typed_places(&[])).collect()
    }

    fn count_tickets(&self, ticket_types: &[String]) -> u32 {
        count_of(
            self.tickets()
                .iter()
                .filter(|(_, ticket_type)| ticket_types.contains(ticket_type))
                .count(),
        )
    }

    /// Returns how many more tickets this capacity allows.
    fn remaining(&self, capacity: &Capacity) -> u32 {
        capacity.max - self.count_tickets(&capacity.ticket_types)
    }

    fn capacities_of(&self, ticket_type: &str) -> impl Iterator<Item = &Capacity> {
        self.terms
            .capacities
            .iter()
            .filter(move |capacity| capacity.ticket_types.iter().any(|its| its == ticket_type))
    }

    fn remaining_for_type(&self, ticket_type: &str) -> Option<u32> {
        self.capacities_of(ticket_type).map(|capacity| self.remaining(capacity)).min()
    }

    /// Returns the days of the event; empty if no capacity names one.
    pub(super) fn days(&self) -> Vec<(u64, u64)> {
        let mut days = Vec::new();
        for day in self.terms.capacities.iter().filter_map(|capacity| capacity.day) {
            if !days.contains(&day) {
                days.push(day);
            }
        }
        days
    }

    fn is_valid_on(&self, ticket_type: &str, day: (u64, u64)) -> bool {
        let days: Vec<_> =
            self.capacities_of(ticket_type).filter_map(|capacity| capacity.day).collect();
        days.is_empty() || days.contains(&day)
    }

    /// Counts the tickets in `all` that are valid in an area on a day.
    fn attendance(&self, area: u16, day: (u64, u64), all: &[TypedPlace]) -> u32 {
        let attends = |(place, ticket_type): &&TypedPlace| {
            *place == Place::Area(area) && self.is_valid_on(ticket_type, day)
        };
        count_of(all.iter().filter(attends).count())
    }

    /// Returns the size of an area on one day.
    pub(super) fn area_size(&self, area: u16) -> u32 {
        self.areas[usize::from(area)].1 / count_of(self.days().len().max(1))
    }

    fn blocked_in(&self, area: u16) -> u32 {
        self.blocked_places.iter().filter(|((of, _), _)| *of == area).map(|(_, count)| count).sum()
    }

    fn remaining_on(&self, area: u16, day: (u64, u64)) -> u32 {
        let size = self.area_size(area).saturating_sub(self.blocked_in(area));
        size.saturating_sub(self.attendance(area, day, &self.tickets()))
    }

    /// Counts the places of an area that are free on every day.
    pub(crate) fn free_on_every_day(&self, area: u16) -> u32 {
        let free = self.areas[usize::from(area)].1 - self.taken(area);
        let by_day = self.days().into_iter().map(|day| self.remaining_on(area, day));
        by_day.min().map_or(free, |min| min.min(free))
    }

    /// Refuses new tickets that would exceed a capacity.
    pub(crate) fn check_capacities(&self, wanted: &[TypedPlace]) -> Option<Response> {
        let refused = |left: u32| {
            Some(Response::Refused(ErrorCode::CapacityReached, Vec::new(), left.into()))
        };
        for capacity in &self.terms.capacities {
            let quantity = wanted
                .iter()
                .filter(|(_, ticket_type)| capacity.ticket_types.contains(ticket_type))
                .count();
            if count_of(quantity) > self.remaining(capacity) {
                return refused(self.remaining(capacity));
            }
        }
        for area in 0..u16::try_from(self.areas.len()).unwrap_or(0) {
            for day in self.days() {
                let (quantity, left) =
                    (self.attendance(area, day, wanted), self.remaining_on(area, day));
                if quantity > left {
                    return refused(left);
                }
            }
        }
        None
    }

    /// Returns the ticket types that a waitlist offer of `size` places may use, in order of preference. An event
    /// without types gives a single empty name.
    pub(crate) fn waitlist_ticket_types(&self, size: u32) -> Vec<String> {
        let on_sale = &self.terms.types_on_sale;
        let fits = |name: &&String| {
            let ticket_type =
                self.terms.ticket_types.iter().find(|ticket_type| ticket_type.name == **name);
            let for_all =
                ticket_type.is_some_and(|it| !it.companion && (it.max == 0 || it.max >= size));
            (for_all || on_sale.first() == Some(*name))
                && self.remaining_for_type(name).is_none_or(|remaining| remaining >= size)
        };
        let none = on_sale.is_empty().then(String::new);
        none.into_iter().chain(on_sale.iter().filter(fits).cloned()).collect()
    }

    /// Returns the type's validity day that contains `at_ms`, or `None` if it is not limited to days. The error is the
    /// start of its next validity day.
    pub(crate) fn validity_day(
        &self,
        ticket_type: &str,
        at_ms: u64,
    ) -> Result<Option<(u64, u64)>, u64> {
        let mut days: Vec<(u64, u64)> =
            self.capacities_of(ticket_type).filter_map(|capacity| capacity.day).collect();
        days.sort_unstable();
        let today = days.iter().rfind(|(from, until)| *from <= at_ms && at_ms < *until);
        let next = days.iter().find(|(from, _)| *from > at_ms).map_or(0, |(from, _)| *from);
        if today.is_none() && !days.is_empty() { Err(next) } else { Ok(today.copied()) }
    }

    /// Returns an upper bound on the tickets left, over all types. A type may count towards several limits.
    fn tickets_left(&self, limits: &[(u32, Vec<String>)]) -> u32 {
        let plain = [String::new()];
        let on_sale = &self.terms.types_on_sale[..];
        let on_sale = if on_sale.is_empty() { &plain[..] } else { on_sale };
        let min = |ticket_type: &String| {
            limits
                .iter()
                .filter(|(_, ticket_types)| ticket_types.contains(ticket_type))
                .map(|(remaining, _)| *remaining)
                .min()
        };
        let each: Option<Vec<u32>> = on_sale.iter().map(min).collect();
        let all = limits.iter().map(|(remaining, _)| remaining).sum();
        each.map_or(u32::MAX, |each| each.into_iter().sum::<u32>().min(all))
    }

    /// Adds to `withheld` the free places for which no tickets are left, in total and for each area.
    pub(super) fn add_withheld_by_capacity(&self, withheld: (u32, Vec<u32>)) -> (u32, Vec<u32>) {
        let Terms { capacities, ticket_types, .. } = &self.terms;
        if capacities.is_empty() {
            return withheld;
        }
        let limits: Vec<_> = capacities
            .iter()
            .map(|capacity| (self.remaining(capacity), capacity.ticket_types.clone()))
            .collect();
        let left = self.tickets_left(&limits);
        let seats = (0..count_of(self.seats.len())).filter(|&it| self.is_free(Place::Seat(it), 1));
        let seats = count_of(seats.count());
        let (mut free, mut open, mut in_areas) = (seats, seats, Vec::new());
        for (area, (&(_, size), withheld)) in (0..).zip(self.areas.iter().zip(withheld.1)) {
            let all = size - self.taken(area);
            let names = || {
                ticket_types
                    .iter()
                    .map(|ticket_type| ticket_type.name.clone())
                    .chain([String::new()])
            };
            let on =
                |day| names().filter(|ticket_type| self.is_valid_on(ticket_type, day)).collect();
            let days = self.days().into_iter();
            let limits: Vec<_> = days.map(|day| (self.remaining_on(area, day), on(day))).collect();
            let some = self.tickets_left(&limits).min(all);
            in_areas.push(withheld.max(all - some.min(left)));
            (free, open) = (free + all, open + some);
        }
        (withheld.0.max(free - open.min(left)), in_areas)
    }

    pub(super) fn set_capacities(
        &mut self,
        capacities: Vec<Capacity>,
    ) -> Result<(), Box<Response>> {
        let is_known = |name: &String| {
            self.terms.ticket_types.iter().any(|ticket_type| ticket_type.name == *name)
        };
        if !capacities.iter().flat_map(|capacity| &capacity.ticket_types).all(is_known) {
            return Err(Box::new(refuse(ErrorCode::TicketTypeUnknown)));
        }
        let in_use = |count: u32| {
            Err(Box::new(Response::Refused(ErrorCode::CapacityInUse, Vec::new(), count.into())))
        };
        if let Some(capacity) = capacities
            .iter()
            .find(|capacity| self.count_tickets(&capacity.ticket_types) > capacity.max)
        {
            return in_use(self.count_tickets(&capacity.ticket_types));
        }
        let mut new = self.clone();
        new.terms.capacities = capacities;
        let (old_days, days) = (self.days().len().max(1), new.days().len().max(1));
        for area in 0..u16::try_from(self.areas.len()).unwrap_or(0) {
            let size = self.area_size(area);
            let attendances =
                new.days().into_iter().map(|day| new.attendance(area, day, &new.tickets()));
            if let Some(attendance) = attendances.into_iter().find(|attendance| *attendance > size)
            {
                return in_use(attendance);
            }
            if self.taken(area) > size * count_of(days) {
                return in_use(self.taken(area));
            }
            let places = &mut new.areas[usize::from(area)].1;
            *places = *places / count_of(old_days) * count_of(days);
        }
        *self = new;
        Ok(())
    }
}

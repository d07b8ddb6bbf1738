//! Capacities: how many tickets of some types may be held or sold together. A hall takes a certain number of people
//! each day, and a weekend pass counts on both days.
//!
//! A capacity can be for one day. Then its tickets are valid on that day only, and a pass admits once on each of its
//! days.
//!
//! Standing areas have all their places on each of these days, since the limit is on people there at one time. So each
//! area has one more capacity for each day, derived from the others.
//!
//! Tickets are counted where places are taken and given back (`Event::update_counts_after_move`), so no ticket can
//! bypass a capacity, or stay counted after it ends. The counts are derived from the bookings alone, and not stored.
//!
//! The code handles these failures:
//! - Two buyers, one ticket left: the second command finds the count of the first, and is refused whole.
//! - A capacity is set below the number of held or sold tickets: the command is refused. So a capacity is never
//!   exceeded, and never prevents an exchange for a ticket of the same type.
//! - A payment succeeds after its hold has ended, and others have taken the tickets: the payment is refunded.
//! - The first ticket type is sold out when a waitlist entry is served: it is offered another type, or nothing.

use rowlock_proto::error_code::ErrorCode;
use rowlock_types::terms::{Capacity, Day, TicketType, about};
use rowlock_types::{Answer, AreaCounts, Refusal, Reply};

use crate::events::context::Context;
use crate::events::event::Event;
use crate::events::terms::Terms;
use crate::events::terms::days::{Tickets, day_count, named_days};
use crate::record_key::RecordKey;
use crate::request::reject;
use crate::seats::booking::{Place, Typed};

/// Returns the tickets for an area. Places there without a ticket type count as type 0.
fn tickets_in_area(tickets: &Tickets, area: u16, counts: &AreaCounts) -> Tickets {
    let in_area = tickets.range((Some(area), 0)..=(Some(area), u8::MAX));
    let mut in_area: Tickets = in_area.map(|(&key, &count)| (key, count)).collect();

    let typed = in_area.values().fold(0_u32, |sum, count| sum.saturating_add(*count));
    let all = counts.held.saturating_add(counts.sold);
    in_area.insert((Some(area), 0), all.saturating_sub(typed));
    in_area
}

fn used_capacity(capacity: &Capacity<u8>, tickets: &Tickets) -> u32 {
    let counted = tickets.iter().filter(|((_, no), _)| capacity.types.contains(no));
    counted.fold(0, |sum, (_, count)| sum.saturating_add(*count))
}

fn remaining_capacity(capacity: &Capacity<u8>, tickets: &Tickets) -> u32 {
    capacity.places.saturating_sub(used_capacity(capacity, tickets))
}

/// A list of capacities, and the held or sold tickets that count towards them.
#[derive(Clone, Copy)]
struct Room<'a>(&'a [Capacity<u8>], &'a Tickets);

impl Room<'_> {
    /// Returns how many tickets of type `no` are left. `None` means that no capacity limits the type.
    fn tickets_left_of_type(self, no: u8) -> Option<u32> {
        let limiting = self.0.iter().filter(|capacity| capacity.types.contains(&no));
        limiting.map(|capacity| remaining_capacity(capacity, self.1)).min()
    }

    /// Returns an upper bound on the total number of tickets left for the types in `on_sale`.
    fn tickets_left(self, on_sale: &[u8]) -> u32 {
        let by_type = on_sale.iter().map(|&no| self.tickets_left_of_type(no).map(u64::from));
        let Some(by_type) = by_type.sum::<Option<u64>>() else { return u32::MAX };

        // Each ticket counts towards at least one of these capacities.
        let by_capacity: u64 =
            self.0.iter().map(|capacity| u64::from(remaining_capacity(capacity, self.1))).sum();
        u32::try_from(by_type.min(by_capacity)).unwrap_or(u32::MAX)
    }

    fn check_fits(self, wanted: &[u8]) -> Result<(), Refusal> {
        for capacity in self.0 {
            let count = wanted.iter().filter(|no| capacity.types.contains(no)).count();
            let left = remaining_capacity(capacity, self.1);
            if u32::try_from(count).unwrap_or(u32::MAX) > left {
                let limit = left.into();
                return reject(Refusal {
                    limit,
                    ..about(ErrorCode::CapacityReached, &capacity.name)
                });
            }
        }
        Ok(())
    }

    /// Refuses if more tickets are held or sold than one of the capacities allows.
    fn check_not_exceeded(self) -> Result<(), Refusal> {
        match self.0.iter().find(|capacity| used_capacity(capacity, self.1) > capacity.places) {
            None => Ok(()),
            Some(capacity) => {
                let limit = used_capacity(capacity, self.1).into();
                Err(Refusal { limit, ..about(ErrorCode::CapacityInUse, &capacity.name) })
            }
        }
    }
}

/// Returns the capacities of a standing area with `places` places, one for each day. Tickets without days may be used
/// on any day. `types` is the number of ticket types.
fn daily_capacities_of_area(
    capacities: &[Capacity<u8>],
    types: usize,
    places: u32,
) -> Vec<Capacity<u8>> {
    let is_valid_on = |no: u8, day: Day| {
        let limiting = capacities.iter().filter(|capacity| capacity.types.contains(&no));
        let mut days = limiting.filter_map(|capacity| capacity.day).peekable();
        days.peek().is_none() || days.any(|other| other == day)
    };

    let capacity = |(day, name): (Day, &str)| Capacity {
        name: name.to_owned(),
        places,
        types: (0..=u8::MAX).take(types + 1).filter(|&no| is_valid_on(no, day)).collect(),
        day: Some(day),
    };
    named_days(capacities).into_iter().map(capacity).collect()
}

impl Terms {
    /// Returns the capacities for display, with the tickets that count towards each.
    pub(crate) fn capacities_by_name(&self) -> Vec<(Capacity<String>, u32)> {
        let name = |&no: &u8| self.ticket_type(no).map(|it| it.name.clone());
        let shown = |it: &Capacity<u8>| {
            let types = it.types.iter().filter_map(name).collect();
            let (name, places, day) = (it.name.clone(), it.places, it.day);
            (Capacity { name, places, types, day }, used_capacity(it, &self.used.tickets))
        };
        self.capacities.iter().map(shown).collect()
    }

    fn type_numbers_on_sale(&self) -> &[u8] {
        if self.types_on_sale.is_empty() { &[0] } else { &self.types_on_sale }
    }
}

impl Event {
    /// Returns an area's capacity for each day, without blocked places, and the tickets held or sold for the area.
    fn daily_capacities_and_tickets(
        &self,
        terms: &Terms,
        tickets: &Tickets,
        (area, counts): (u16, &AreaCounts),
    ) -> (Vec<Capacity<u8>>, Tickets) {
        let places = self.layout.areas.get(usize::from(area)).map_or(0, |(_, places)| *places);
        let places = places.saturating_sub(counts.blocked);
        let days = daily_capacities_of_area(&terms.capacities, terms.types.len(), places);
        (days, tickets_in_area(tickets, area, counts))
    }

    /// Refuses the `wanted` tickets if adding them to the held and sold tickets would exceed a capacity.
    pub(crate) fn check_capacities(&self, wanted: &[Typed]) -> Result<(), Refusal> {
        let Some(terms) = self.terms.as_deref().filter(|terms| !terms.capacities.is_empty()) else {
            return Ok(());
        };

        // A reservation keeps room for the tickets that its booking will gain.
        let gains = self.reservations.iter().filter_map(|reserved| reserved.gain.as_ref());
        let reserved = gains.flat_map(|gain| gain.types.iter().copied());

        let types: Vec<u8> = wanted.iter().map(|&(_, no)| no).chain(reserved).collect();
        Room(&terms.capacities, &terms.used.tickets).check_fits(&types)?;

        // A standing area must also have room on each day on which the tickets are valid.
        for area in (0..=u16::MAX).zip(self.areas()) {
            let area_types =
                wanted.iter().filter(|(place, _)| *place == Place::Area(area.0)).map(|&(_, no)| no);
            let area_types: Vec<u8> = area_types.collect();
            if !area_types.is_empty() {
                let (days, tickets) =
                    self.daily_capacities_and_tickets(terms, &terms.used.tickets, area);
                Room(&days, &tickets).check_fits(&area_types)?;
            }
        }
        Ok(())
    }

    /// Refuses capacities that are too small for the tickets held or sold.
    pub(crate) fn check_capacities_fit(&self, capacities: &[Capacity<u8>]) -> Result<(), Refusal> {
        let Some(terms) = self.terms.as_deref() else { return Ok(()) };
        Room(capacities, &terms.used.tickets).check_not_exceeded()?;
        let days = day_count(capacities);
        let areas = self.layout.areas.iter().zip(self.areas());
        for (area, (&(_, places), counts)) in (0..=u16::MAX).zip(areas) {
            let tickets = tickets_in_area(&terms.used.tickets, area, counts);
            let each = daily_capacities_of_area(capacities, terms.types.len(), places);
            Room(&each, &tickets).check_not_exceeded()?;
            let taken = counts.capacity - counts.available();
            if taken > places.saturating_mul(days) {
                let limit = taken.into();
                return Err(Refusal { limit, ..Refusal::of(ErrorCode::CapacityInUse) });
            }
        }
        Ok(())
    }

    /// Returns an upper bound on the tickets left for sale, given that `tickets` are held or sold.
    pub(crate) fn tickets_left(&self, tickets: &Tickets) -> u32 {
        let terms = self.terms.as_deref();
        terms.map_or(u32::MAX, |terms| {
            Room(&terms.capacities, tickets).tickets_left(terms.type_numbers_on_sale())
        })
    }

    /// Returns an upper bound on the tickets left for sale in one area, given that `tickets` are held or sold.
    pub(crate) fn tickets_left_in(&self, area: (u16, &AreaCounts), tickets: &Tickets) -> u32 {
        let Some(terms) = self.terms.as_deref() else { return u32::MAX };
        let (days, tickets) = self.daily_capacities_and_tickets(terms, tickets, area);
        Room(&days, &tickets).tickets_left(terms.type_numbers_on_sale())
    }

    /// Returns how many places of an area are free on every day of the event, or `None` if there is no such area.
    pub(crate) fn count_free_on_every_day(&self, area: u16) -> Option<u32> {
        let counts = self.areas().get(usize::from(area))?;
        let free = counts.available();
        let Some(terms) = self.terms.as_deref() else { return Some(free) };
        let (days, tickets) =
            self.daily_capacities_and_tickets(terms, &terms.used.tickets, (area, counts));
        Some(days.iter().fold(free, |free, day| free.min(remaining_capacity(day, &tickets))))
    }

    /// Returns the ticket type's valid day that contains `at_ms`, or refuses if none does. Returns `None` if the type
    /// has no days, which means that it admits once at any time.
    pub(crate) fn valid_day(&self, no: u8, at_ms: u64) -> Result<Option<Day>, Refusal> {
        let its = self.terms.iter().flat_map(|terms| &terms.capacities);
        let days = its.filter(|it| it.types.contains(&no)).filter_map(|it| it.day);
        let days: Vec<Day> = days.collect();
        let now = days.iter().filter(|day| (day.from_ms..day.until_ms).contains(&at_ms));
        let today = now.max_by_key(|day| day.from_ms).copied();
        if today.is_none() && !days.is_empty() {
            let next = days.iter().map(|day| day.from_ms).filter(|&from_ms| from_ms > at_ms).min();
            let limit = next.unwrap_or(0);
            reject(Refusal { limit, ..Refusal::of(ErrorCode::TicketNotToday) })?;
        }
        Ok(today)
    }

    /// Returns the ticket types in which `count` places can be offered to a waiting user. Candidates are the first type
    /// on sale, and the other types that anybody may buy. Types that have too few tickets left, or have expired at
    /// `cutoff_ms`, are omitted. An event without ticket types uses type 0.
    pub(crate) fn types_to_offer(&self, count: u32, cutoff_ms: u64) -> Vec<u8> {
        let Some(terms) = self.terms.as_deref() else { return vec![0] };
        let is_for_all = |no: u8| {
            let fits = |it: &TicketType| it.per_booking_max == 0 || count <= it.per_booking_max;
            terms.ticket_type(no).is_some_and(|it| !it.companion && fits(it))
        };
        let room = Room(&terms.capacities, &terms.used.tickets);
        let is_left = |no: u8| room.tickets_left_of_type(no).is_none_or(|left| count <= left);
        let types = terms.type_numbers_on_sale().iter().copied().enumerate();
        let types = types.filter(|&(at, no)| (at == 0 || is_for_all(no)) && is_left(no));
        types.map(|(_, no)| no).filter(|&no| !terms.is_expired(no, cutoff_ms)).collect()
    }
}

impl Context<'_> {
    /// Replaces the capacities of the event.
    pub(crate) fn set_capacities(&mut self, new: &[Capacity<String>]) -> Answer {
        let event = self.event_with_editable_terms()?;
        let types = event.terms.as_deref().map_or(&[][..], |terms| terms.types.as_slice());
        let number = |name: &String| {
            let at = types.iter().position(|it| it.name == *name);
            let number = at.and_then(|at| u8::try_from(at + 1).ok());
            number.ok_or_else(|| about(ErrorCode::TicketTypeUnknown, name))
        };
        let numbered = |it: &Capacity<String>| {
            let types = it.types.iter().map(number).collect::<Result<_, Refusal>>()?;
            let (name, places, day) = (it.name.clone(), it.places, it.day);
            Ok(Capacity { name, places, types, day })
        };
        let capacities = new.iter().map(numbered).collect::<Result<Vec<_>, Refusal>>()?;
        if let Err(refusal) = event.check_capacities_fit(&capacities) {
            return Err(self.overloaded_if_holds_due(refusal));
        }
        if event.terms_mut().capacities != capacities {
            event.terms_mut().capacities = capacities;
            event.update_area_capacities();
            let no = event.no();
            self.outbox.touch(RecordKey::Terms(no));
            self.event_changed();
        }
        Ok(Reply::Done)
    }
}

//! Counts the free places that are not on general sale: those allocated to channels, and those for which a capacity has
//! no tickets left.
//!
//! Individually allocated seats and quota usage are counted whenever places are taken or freed
//! (`events/terms/usage.rs`). Everything else is computed here on each read. The cost grows with the number of quotas
//! and areas, not with the number of seats.

use std::collections::BTreeMap;

use rowlock_types::AreaCounts;
use rowlock_types::terms::KeptPlaces;

use crate::clock::Clock;
use crate::events::event::Event;
use crate::events::terms::Terms;
use crate::events::terms::days::{Tickets, ticket_count_key};
use crate::events::terms::usage::{adjust_count, unallocated_by_category};
use crate::seats::booking::{Booking, Places};

/// Increases the counts in `places`, so that they include free places that can't be sold because a capacity is
/// exhausted.
fn add_places_over_capacity(
    places: &mut KeptPlaces,
    (event, tickets): (&Event, &Tickets),
    seats: u32,
    areas: &[AreaCounts],
) {
    let left = event.tickets_left(tickets);
    let mut free = seats;
    let mut sellable = seats;

    places.areas.resize(areas.len(), 0);
    for (area, (counts, allocated)) in (0..=u16::MAX).zip(areas.iter().zip(&mut places.areas)) {
        let free_in_area = counts.available();
        let sellable_in_area = event.tickets_left_in((area, counts), tickets).min(free_in_area);
        *allocated = (free_in_area - sellable_in_area.min(left)).max(*allocated);
        free = free.saturating_add(free_in_area);
        sellable = sellable.saturating_add(sellable_in_area);
    }

    places.total = free.saturating_sub(sellable.min(left)).max(places.total);
}

/// A working copy of the event's counts of free places, quota usage and tickets. It lets a read count due holds as free
/// without changing the state.
struct Free<'a> {
    terms: &'a Terms,
    /// Free seats that are allocated by name.
    named: u32,
    /// Other free seats, by category. This and `filled` are empty if the event has no quotas.
    others: Vec<u32>,
    /// Places that count against quotas, by channel and category.
    filled: BTreeMap<(u8, u8), u32>,
    tickets: Tickets,
}

impl<'a> Free<'a> {
    fn of(event: &Event, terms: &'a Terms) -> Self {
        let named = terms.used.named.values().sum();
        let tickets = terms.used.tickets.clone();
        if !terms.has_quotas() {
            return Self { terms, named, others: Vec::new(), filled: BTreeMap::new(), tickets };
        }

        let categories = (0..=u8::MAX).take(event.layout.category_count);
        let others = categories.map(|category| event.free_unallocated_seats(category)).collect();
        Self { terms, named, others, filled: terms.used.quotas.clone(), tickets }
    }

    /// Counts the places of a due hold as free. The event's counts include them until the hold is retired.
    fn count_as_free(&mut self, event: &Event, booking: &Booking) {
        let allocated = &self.terms.allocated;
        let places = booking.places();

        let named = places.seats.iter().filter(|seat| allocated.contains_key(seat)).count();
        self.named += u32::try_from(named).unwrap_or(u32::MAX);
        for &ticket in &places.typed {
            adjust_count(&mut self.tickets, ticket_count_key(ticket), 1, false);
        }

        // The remaining counts exist only if the event has quotas.
        if self.others.is_empty() {
            return;
        }
        for (category, count) in unallocated_by_category(&event.layout, allocated, &places) {
            if let Some(filled) = self.filled.get_mut(&(booking.terms.channel, category)) {
                *filled -= count;
            }
        }

        // `others` counts only seats. `count_allocated` adds the free places of areas.
        let seats = Places { areas: Vec::new(), ..places };
        for (category, count) in unallocated_by_category(&event.layout, allocated, &seats) {
            if let Some(free) = self.others.get_mut(usize::from(category)) {
                *free += count;
            }
        }
    }

    /// Returns the unused quota of each category, summed over channels. Omits categories with none.
    fn promised_by_category(&self) -> BTreeMap<u8, u32> {
        let mut promised: BTreeMap<u8, u32> = BTreeMap::new();
        for (no, channel) in (1_u8..).zip(&self.terms.channels) {
            for &(category, quota) in &channel.quotas {
                let filled = self.filled.get(&(no, category)).copied().unwrap_or(0);
                let sum = promised.entry(category).or_default();
                *sum = sum.saturating_add(quota.saturating_sub(filled));
            }
        }

        promised.retain(|_, count| *count > 0);
        promised
    }

    fn count_allocated(&self, event: &Event, areas: &[AreaCounts]) -> KeptPlaces {
        let promised = self.promised_by_category();
        if promised.is_empty() {
            return KeptPlaces { total: self.named, areas: Vec::new() };
        }

        let mut free: BTreeMap<u8, u32> = (0..=u8::MAX).zip(self.others.iter().copied()).collect();
        let areas = event.layout.areas.iter().map(|&(category, _)| category).zip(areas);
        for (category, counts) in areas.clone() {
            let sum = free.entry(category).or_default();
            *sum = sum.saturating_add(counts.available());
        }
        let free_of = |category: u8| free.get(&category).copied().unwrap_or(0);

        // A quota can't reserve more places than its category has free.
        let allocated = promised.iter().map(|(&category, &count)| count.min(free_of(category)));

        // A quota names no area, so an area may sell as many places as its category has free beyond the quotas.
        // Only the rest of its free places count as allocated.
        let of_area = |(category, counts): (u8, &AreaCounts)| {
            let promised = promised.get(&category).copied().unwrap_or(0);
            counts.available().saturating_sub(free_of(category).saturating_sub(promised))
        };

        let total = allocated.fold(self.named, u32::saturating_add);
        KeptPlaces { total, areas: areas.map(of_area).collect() }
    }
}

impl Event {
    /// Counts the free places that are not on general sale, as readers see them. `areas` must come from `areas_now`.
    /// Returns `None` if the event has no allocated seats, quotas or capacities.
    pub(crate) fn allocated_now(&self, clock: Clock, areas: &[AreaCounts]) -> Option<KeptPlaces> {
        // A cold event has no terms in memory, only the resulting counts.
        let Some(terms) = self.terms.as_deref() else { return self.allocated.as_deref().cloned() };
        if terms.allocated.is_empty() && !terms.has_quotas() && terms.capacities.is_empty() {
            return None;
        }

        let mut free = Free::of(self, terms);
        if self.reserves_for_waitlist(clock.now_ms) {
            if self.is_waitlist_pending(clock.now_ms) {
                // While the waitlist is waiting to be served, no place reads as free.
                return Some(KeptPlaces::default());
            }
        } else {
            let due =
                self.due_holds(clock.now_ms).filter_map(|deadline| self.booking(deadline.seq));
            due.for_each(|booking| free.count_as_free(self, booking));
        }

        let mut allocated = free.count_allocated(self, areas);
        if !terms.capacities.is_empty() {
            let seats = self.counts_now(clock).available;
            add_places_over_capacity(&mut allocated, (self, &free.tickets), seats, areas);
        }
        Some(allocated)
    }
}

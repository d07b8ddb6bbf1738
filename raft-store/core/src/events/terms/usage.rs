//! Usage of an event's terms by live bookings, updated whenever places are taken or freed.

use std::collections::BTreeMap;

use rowlock_proto::ids::UserId;
use rowlock_types::BookingTerms;

use super::days::{Tickets, ticket_count_key};
use crate::events::event::Event;
use crate::seats::booking::{Place, Places};
use crate::seats::layout::Layout;

/// Usage of the terms by live bookings.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Used {
    /// Number of live bookings for each promotion, and for each (promotion, user) pair. Zero counts are not stored.
    pub promotions: BTreeMap<u16, u32>,
    pub promotions_of: BTreeMap<(u16, UserId), u32>,
    /// Live bookings by access code.
    pub codes: BTreeMap<u32, u32>,
    /// Places that have a ticket type, by area and type.
    pub tickets: Tickets,
    /// Places by channel.
    pub places: BTreeMap<u8, u32>,
    /// Number of places that count against a quota, by channel and category. Individually allocated seats are excluded.
    pub quotas: BTreeMap<(u8, u8), u32>,
    /// Number of individually allocated seats of each channel.
    pub allocated: BTreeMap<u8, u32>,
    /// Number of individually allocated seats that are free, by channel and category.
    pub named: BTreeMap<(u8, u8), u32>,
}

pub(crate) fn adjust_count<K: Ord + Copy>(
    counts: &mut BTreeMap<K, u32>,
    key: K,
    more: u32,
    take: bool,
) {
    if more == 0 {
        return;
    }
    let count = counts.entry(key).or_default();
    if take {
        *count += more;
    } else {
        *count -= more;
        if *count == 0 {
            counts.remove(&key);
        }
    }
}

impl Used {
    /// Adds a live booking to the use counts of its promotion and access code, or subtracts it if `take` is false.
    fn count_booking(&mut self, by: BookingTerms, user: UserId, take: bool) {
        if by.promotion != 0 {
            adjust_count(&mut self.promotions, by.promotion, 1, take);
            // A desk sale does not count towards the clerk's own uses of the promotion.
            adjust_count(&mut self.promotions_of, (by.promotion, user), u32::from(!by.desk), take);
        }
        if by.code != 0 {
            adjust_count(&mut self.codes, by.code, 1, take);
        }
    }
}

impl Event {
    /// Adds `places` to the counts by ticket type, channel and quota, or subtracts them if `take` is false.
    pub(crate) fn count_places(&mut self, places: &Places, by: BookingTerms, take: bool) {
        let Some(terms) = self.terms.as_deref_mut() else { return };
        for &it in &places.typed {
            adjust_count(&mut terms.used.tickets, ticket_count_key(it), 1, take);
        }
        if by.channel != 0 {
            adjust_count(&mut terms.used.places, by.channel, places.count(), take);
            for (category, count) in unallocated_by_category(&self.layout, &terms.allocated, places)
            {
                adjust_count(&mut terms.used.quotas, (by.channel, category), count, take);
            }
        }
    }

    /// Updates the counts of free, individually allocated seats after `seats` became free or were taken.
    pub(crate) fn update_free_allocated_counts(&mut self, seats: &[u32], free: bool) {
        let Some(terms) = self.terms.as_deref_mut() else { return };
        for &seat in seats {
            if let Some(&by) = terms.allocated.get(&seat)
                && let Some(category) = self.layout.category(Place::Seat(seat))
            {
                adjust_count(&mut terms.used.named, (by, category), 1, free);
            }
        }
    }

    /// Counts the free seats of a category that are not allocated individually. Quotas are filled from these seats.
    pub(crate) fn free_unallocated_seats(&self, category: u8) -> u32 {
        let count = |counts: &[u32]| counts.get(usize::from(category)).copied().unwrap_or(0);
        let named = self.terms.iter().flat_map(|terms| &terms.used.named);
        let named = named.filter(|((_, of), _)| *of == category).map(|(_, count)| *count);
        let gone = count(self.seats.taken()).saturating_add(named.sum());
        count(&self.layout.seats_of).saturating_sub(gone)
    }

    /// Allocates a seat to `channel`, or removes its allocation if `channel` is `None`. Returns false if nothing
    /// changed.
    pub(crate) fn allocate(&mut self, seat: u32, channel: Option<u8>) -> bool {
        let Some(category) = self.category(Place::Seat(seat)) else { return false };
        let owner = self.owner(seat).unwrap_or(0);
        let through = self.booking(owner).map_or(0, |booking| booking.terms.channel);
        let is_free = owner == 0 && !self.blocked().seats.contains_key(&seat);
        let Some(terms) = self.terms.as_deref_mut() else { return false };
        let was = terms.allocated.remove(&seat);
        terms.allocated.extend(channel.map(|channel| (seat, channel)));
        if was == channel {
            return false;
        }
        let used = &mut terms.used;
        let (from, to) = (was.map(|by| (by, false)), channel.map(|by| (by, true)));
        for (by, more) in from.into_iter().chain(to) {
            adjust_count(&mut used.allocated, by, 1, more);
            adjust_count(&mut used.named, (by, category), u32::from(is_free), more);
            // Only seats that are not allocated by name count against quotas.
            adjust_count(&mut used.quotas, (through, category), u32::from(through != 0), !more);
        }
        self.seats.seat_changed(seat);
        true
    }

    /// Adds a live booking to the use counts of its promotion and access code, or subtracts it if `take` is false.
    pub(crate) fn count_booking(&mut self, by: BookingTerms, user: UserId, take: bool) {
        if let Some(terms) = self.terms.as_deref_mut() {
            terms.used.count_booking(by, user, take);
        }
    }

    /// Recounts the usage by live bookings.
    pub(crate) fn recount_terms_usage(&self) -> Used {
        let Some(terms) = self.terms.as_deref() else { return Used::default() };
        let mut fresh = Used::default();
        for booking in self.bookings().iter().filter(|booking| booking.state().owns_seats()) {
            let by = booking.terms;
            fresh.count_booking(by, booking.user, true);
            let places = booking.places();
            for &it in &places.typed {
                adjust_count(&mut fresh.tickets, ticket_count_key(it), 1, true);
            }
            if by.channel == 0 {
                continue;
            }
            adjust_count(&mut fresh.places, by.channel, places.count(), true);
            for (category, count) in
                unallocated_by_category(&self.layout, &terms.allocated, &places)
            {
                adjust_count(&mut fresh.quotas, (by.channel, category), count, true);
            }
        }
        for (&seat, &by) in &terms.allocated {
            *fresh.allocated.entry(by).or_default() += 1;
            let is_free = self.owner(seat) == Some(0) && !self.blocked().seats.contains_key(&seat);
            if let Some(category) = self.category(Place::Seat(seat)).filter(|_| is_free) {
                *fresh.named.entry((by, category)).or_default() += 1;
            }
        }
        fresh
    }

    pub(crate) fn rebuild_terms_usage(&mut self) {
        let used = self.recount_terms_usage();
        if let Some(terms) = self.terms.as_deref_mut() {
            terms.used = used;
            terms.number_codes();
        }
    }

    /// Category of a place.
    pub(crate) fn category(&self, place: Place) -> Option<u8> {
        self.layout.category(place)
    }
}

/// Counts `places` by category, excluding the seats that are allocated to a channel individually.
pub(crate) fn unallocated_by_category(
    layout: &Layout,
    allocated: &BTreeMap<u32, u8>,
    places: &Places,
) -> BTreeMap<u8, u32> {
    let mut counts = BTreeMap::new();
    for seat in places.seats.iter().filter(|seat| !allocated.contains_key(seat)) {
        let place = usize::try_from(*seat).unwrap_or(usize::MAX);
        if let Some(&category) = layout.categories.get(place) {
            *counts.entry(category).or_default() += 1;
        }
    }
    for &(area, count) in &places.areas {
        if let Some(&(category, _)) = layout.areas.get(usize::from(area)) {
            *counts.entry(category).or_default() += count;
        }
    }
    counts
}

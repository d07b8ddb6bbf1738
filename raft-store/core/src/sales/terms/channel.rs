//! Computes which places a buyer may take through a sales channel. Channel 0 is the general sale.

use rowlock_types::terms::Channel;

use crate::events::event::Event;
use crate::events::terms::{Terms, usage};
use crate::seats::booking::{Place, Places};

impl Terms {
    /// Returns true if a seat is allocated to another channel.
    pub fn is_allocated_to_other(&self, seat: u32, channel: u8) -> bool {
        self.allocated.get(&seat).is_some_and(|&owner| owner != channel)
    }

    /// Returns how many places of a category the quotas of other channels still reserve.
    pub(crate) fn promised_to_others(&self, category: u8, channel: u8) -> u32 {
        let others = (1_u8..).zip(&self.channels).filter(|&(no, _)| no != channel);
        let unused_quota = |(no, other): (u8, &Channel)| {
            let quotas =
                other.quotas.iter().filter(|&&(quota_category, _)| quota_category == category);
            let quota: u32 = quotas.map(|&(_, count)| count).sum();
            quota.saturating_sub(self.used.quotas.get(&(no, category)).copied().unwrap_or(0))
        };
        others.map(unused_quota).fold(0, u32::saturating_add)
    }
}

impl Event {
    pub(crate) fn is_allocated_to_other(&self, seat: u32, channel: u8) -> bool {
        let terms = self.terms.as_deref();
        terms.is_some_and(|terms| terms.is_allocated_to_other(seat, channel))
    }

    /// Returns true if a buyer through `channel` may have the seat now.
    pub(crate) fn is_free_for(&self, seat: u32, channel: u8) -> bool {
        self.is_free(seat) && !self.is_allocated_to_other(seat, channel)
    }

    /// Returns how many places of a category `channel` can sell without taking from the quotas of other channels. The
    /// channel's individually allocated seats are not counted. `None` means that no quota limits the channel.
    pub(super) fn headroom(&self, category: u8, channel: u8) -> Option<u32> {
        let terms = self.terms.as_deref().filter(|terms| terms.has_quotas())?;
        let promised = terms.promised_to_others(category, channel);
        if promised == 0 {
            return None;
        }

        let areas = self.layout.areas.iter().zip(self.areas());
        let areas = areas.filter(|((area_category, _), _)| *area_category == category);
        let free = areas.fold(self.free_unallocated_seats(category), |sum, (_, counts)| {
            sum.saturating_add(counts.available())
        });
        Some(free.saturating_sub(promised))
    }

    /// Returns true if quotas allow a search for `count` seats to consider the category.
    pub(crate) fn can_search_category(&self, category: u8, channel: u8, count: u32) -> bool {
        // Seats that are allocated to the channel by name need no headroom.
        let has_own_seats = |terms: &Terms| terms.used.named.contains_key(&(channel, category));
        self.headroom(category, channel).is_none_or(|left| left >= count)
            || self.terms.as_deref().is_some_and(has_own_seats)
    }

    /// Returns true if any seat allocated to `channel` by name is free.
    pub(super) fn has_free_allocated_seat(&self, channel: u8) -> bool {
        let has_own_seats =
            |terms: &Terms| terms.used.named.keys().any(|&(owner, _)| owner == channel);
        self.terms.as_deref().is_some_and(has_own_seats)
    }

    /// Counts the free seats of a category, except those allocated to other channels by name.
    pub(super) fn count_free_seats_for_channel(&self, category: u8, channel: u8) -> u32 {
        let named = self.terms.iter().flat_map(|terms| &terms.used.named);
        let own = named.filter(|(key, _)| **key == (channel, category)).map(|(_, count)| *count);
        own.fold(self.free_unallocated_seats(category), u32::saturating_add)
    }

    /// Returns the `headroom` that remains after `channel` takes `places`. `None` means that no quota limits it.
    pub(super) fn headroom_after(&self, places: &Places, category: u8, channel: u8) -> Option<u32> {
        let left = self.headroom(category, channel)?;
        let allocated = &self.terms.as_deref()?.allocated;
        let own =
            usage::unallocated_by_category(&self.layout, allocated, places).get(&category).copied();
        Some(left.saturating_sub(own.unwrap_or(0)))
    }

    /// Returns the categories with fewer than `count` places left for `channel`, besides the seats allocated to it by
    /// name.
    pub(crate) fn full_categories(&self, channel: u8, count: u32) -> Vec<u8> {
        let categories = (0..=u8::MAX).take(self.spec.prices.len());
        let is_full =
            |&category: &u8| self.headroom(category, channel).is_some_and(|left| left < count);
        categories.filter(is_full).collect()
    }

    /// Returns true if the seat is allocated to `channel` by name, or is in none of the `full` categories.
    pub(crate) fn is_allowed_despite_quota(&self, seat: u32, channel: u8, full: &[u8]) -> bool {
        let allocated = self.terms.as_deref().and_then(|terms| terms.allocated.get(&seat));
        allocated == Some(&channel)
            || self.category(Place::Seat(seat)).is_some_and(|category| !full.contains(&category))
    }

    /// Returns the first category in which `places` exceeds the headroom of `channel`, and that headroom.
    pub(super) fn first_exceeded_quota(&self, places: &Places, channel: u8) -> Option<(u8, u32)> {
        let terms = self.terms.as_deref().filter(|terms| terms.has_quotas())?;
        let wanted = usage::unallocated_by_category(&self.layout, &terms.allocated, places);
        wanted.into_iter().find_map(|(category, count)| {
            let headroom = self.headroom(category, channel)?;
            (count > headroom).then_some((category, headroom))
        })
    }
}

//! Counts of an event's places, seats and standing places together.

use rowlock_client::types::Event;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PlaceCounts {
    pub total: u32,
    /// Places that are neither held, sold nor out of sale.
    pub free: u32,
    pub held: u32,
    pub sold: u32,
    /// Number of free places that are allocated to channels; `None` if the event has no allocated places at all.
    pub allocated: Option<u32>,
}

impl PlaceCounts {
    /// Returns the number of free places on public sale.
    pub fn on_public_sale(&self) -> u32 {
        self.free.saturating_sub(self.allocated.unwrap_or(0))
    }

    /// Returns the total without the blocked and the removed places. Those are no sign of demand.
    pub const fn sellable(&self) -> u32 {
        self.free.saturating_add(self.held).saturating_add(self.sold)
    }

    /// Like [`Self::sellable`], and also without the free places that are allocated to channels.
    pub fn total_without_allocated(&self) -> u32 {
        self.sellable().saturating_sub(self.allocated.unwrap_or(0))
    }

    /// Returns the number of places to show as left, for an event whose sale opens at `sale_start_ms`. Places allocated
    /// to channels count until then, since they may still be released before the public can buy.
    pub fn left(&self, sale_start_ms: u64, now_ms: u64) -> u32 {
        if now_ms < sale_start_ms { self.free } else { self.on_public_sale() }
    }
}

/// Returns the number of places left on public sale, as it is shown now.
pub fn places_left(event: &Event, now_ms: u64) -> u32 {
    count_places(event).left(event.spec.sale_start_ms, now_ms)
}

pub fn count_places(event: &Event) -> PlaceCounts {
    let seats = event.counts;
    let mut places = PlaceCounts {
        total: seats.total,
        free: seats.available,
        held: seats.held,
        sold: seats.sold,
        allocated: event.kept,
    };
    for area in &event.areas {
        places.total = places.total.saturating_add(area.capacity);
        places.free = places.free.saturating_add(area.free());
        places.held = places.held.saturating_add(area.held);
        places.sold = places.sold.saturating_add(area.sold);
    }
    places
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn allocated_places_count_as_left_only_until_the_sale_opens() {
        let places = PlaceCounts { total: 9, free: 5, held: 1, sold: 3, allocated: Some(4) };
        assert_eq!([9, 10].map(|now_ms| places.left(10, now_ms)), [5, 1]);
        assert_eq!(PlaceCounts { allocated: None, ..places }.left(10, 10), 5);
    }
}

//! Places that are kept for ways (channels), and until when.

use super::{Channel, Terms, count_of};
use crate::testing::model::{Event, Place};

impl Channel {
    pub(in crate::testing::model) fn has_closed(&self, now_ms: u64) -> bool {
        self.closes_ms != 0 && self.closes_ms <= now_ms
    }
}

impl Event {
    /// Counts the free places that need an access code or have no tickets left, in total and for each area. Returns
    /// `None` if the event has no allocations, quotas or capacities.
    pub fn withheld(&self) -> Option<(u32, Vec<u32>)> {
        let Terms { allocated, channels, capacities, .. } = &self.terms;
        if allocated.is_empty()
            && channels.iter().all(|channel| channel.quotas.is_empty())
            && capacities.is_empty()
        {
            return None;
        }
        let free_allocated =
            self.terms.allocated.iter().filter(|(seat, _)| self.is_free(Place::Seat(*seat), 1));
        let mut allocated = count_of(free_allocated.count());
        for category in 0..self.prices.len() {
            allocated += self
                .left_for_channel(category, "")
                .map_or(0, |left| self.free_unallocated(category) - left);
        }
        let of_area = |(area, &(category, room)): (u16, &(usize, u32))| {
            let free = room - self.taken(area);
            free - self.left_for_channel(category, "").unwrap_or(free).min(free)
        };
        let areas = (0..).zip(&self.areas).map(of_area).collect();
        Some(self.add_withheld_by_capacity((allocated, areas)))
    }

    pub(in crate::testing::model) fn closes_ms_for(&self, channel: &str) -> u64 {
        let known = self.terms.channels.iter().find(|known| known.name == channel);
        known.map(|known| known.closes_ms).filter(|&at| at != 0).unwrap_or(self.date_ms)
    }

    /// Frees the places that are allocated to closed channels.
    pub(in crate::testing::model) fn release_closed_channels(&mut self, now_ms: u64) {
        if self.retention.archived_ms != 0 {
            return;
        }
        let Terms { channels, allocated, .. } = &mut self.terms;
        for channel in channels.iter_mut().filter(|channel| channel.has_closed(now_ms)) {
            if !channel.quotas.is_empty()
                || allocated.iter().any(|(_, its_channel)| *its_channel == channel.name)
            {
                channel.released = true;
                channel.quotas.clear();
                allocated.retain(|(_, its_channel)| *its_channel != channel.name);
            }
        }
    }
}

//! Places that are kept for ways (channels), and until when.

use super::{Rules, Way, count_of};
use crate::testing::model::{Show, Where};

impl Way {
    pub(in crate::testing::model) fn has_closed(&self, now_ms: u64) -> bool {
        self.closes_ms != 0 && self.closes_ms <= now_ms
    }
}

impl Show {
    /// Returns the free places that need an access code or have no tickets left, in all and in each area; `None`: no
    /// place is kept, free or not.
    pub fn kept_back(&self) -> Option<(u32, Vec<u32>)> {
        let Rules { kept, ways, caps, .. } = &self.rules;
        if kept.is_empty() && ways.iter().all(|way| way.quotas.is_empty()) && caps.is_empty() {
            return None;
        }
        let named = self.rules.kept.iter().filter(|(seat, _)| self.is_free(Where::Seat(*seat), 1));
        let mut kept = count_of(named.count());
        for kind in 0..self.prices.len() {
            kept += self.left_for(kind, "").map_or(0, |left| self.unnamed(kind) - left);
        }
        let of_area = |(area, &(kind, room)): (u16, &(usize, u32))| {
            let free = room - self.taken(area);
            free - self.left_for(kind, "").unwrap_or(free).min(free)
        };
        let areas = (0..).zip(&self.areas).map(of_area).collect();
        Some(self.kept_for_want_of_tickets((kept, areas)))
    }

    pub(in crate::testing::model) fn closing(&self, way: &str) -> u64 {
        let known = self.rules.ways.iter().find(|known| known.name == way);
        known.map(|known| known.closes_ms).filter(|&at| at != 0).unwrap_or(self.date_ms)
    }

    /// Frees the places kept for ways that have closed.
    pub(in crate::testing::model) fn close_ways(&mut self, now_ms: u64) {
        if self.keep.archived_ms != 0 {
            return;
        }
        let Rules { ways, kept, .. } = &mut self.rules;
        for way in ways.iter_mut().filter(|way| way.has_closed(now_ms)) {
            if !way.quotas.is_empty() || kept.iter().any(|(_, by)| *by == way.name) {
                way.over = true;
                way.quotas.clear();
                kept.retain(|(_, by)| *by != way.name);
            }
        }
    }
}

//! Doors: voided tickets, scans that come later, counts.

use std::collections::BTreeMap;

use rowlock_proto::error_code::ErrorCode;

use super::{Model, Said, Sale, Show, no};

/// History of a sale's tickets at doors, by place.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct AtDoors {
    /// By place, the request that voided its ticket.
    pub voids: BTreeMap<u32, u64>,
    /// By place, the late scan that was accepted last.
    pub merged: BTreeMap<u32, u64>,
    /// By place, scans that were undone, each with the request that undid it.
    pub undone: BTreeMap<u32, Vec<(u64, u64)>>,
}

impl AtDoors {
    pub(super) fn was_undone(&self, place: u32, scan: u64) -> bool {
        self.undone.get(&place).is_some_and(|all| all.iter().any(|(of, _)| *of == scan))
    }

    pub(super) fn was_undone_by(&self, place: u32, key: u64) -> bool {
        self.undone.get(&place).is_some_and(|all| all.iter().any(|(_, by)| *by == key))
    }
}

/// Key, number of the sale, place, version, door, time as the door saw it.
pub type Late = (u64, u32, u32, u32, String, u64);

#[derive(Clone, Debug)]
pub enum DoorAsk {
    Void { event: usize, number: u32, key: u64, place: u32 },
    Merge { event: usize, scans: Vec<Late> },
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Heard {
    Taken,
    Repeat,
    Conflict(String, u64),
    Replaced,
    Void,
    Unknown,
}

impl Show {
    /// Returns the number of people inside, by door.
    pub fn inside(&self) -> BTreeMap<String, u32> {
        let mut inside = BTreeMap::new();
        let passes = self.sales.iter().flat_map(|sale: &Sale| sale.passes.values());
        for (door, ..) in passes.filter_map(|pass| pass.2.as_ref()) {
            *inside.entry(door.clone()).or_default() += 1;
        }
        inside
    }
}

impl Model {
    /// Returns the day for which a ticket is valid at `at_ms`, if it has days. Err: when it is valid next.
    pub(super) fn day_for(
        &mut self,
        (event, number, place): (usize, u32, u32),
        at_ms: u64,
    ) -> Result<Option<(u64, u64)>, u64> {
        let sale = self.find(event, number, 0).expect("its ticket was found");
        let sort = sale.bill.sorts[place as usize].clone();
        self.shows[event].day_of(&sort, at_ms)
    }

    /// Returns true if a scan at `at_ms` was on an earlier day, and the ticket has another day, now or later.
    pub(super) fn is_over(&mut self, ticket: (usize, u32, u32), at_ms: u64) -> bool {
        match self.day_for(ticket, self.clock_ms) {
            Ok(today) => today.is_some_and(|(from_ms, _)| at_ms < from_ms),
            Err(next_ms) => next_ms != 0,
        }
    }

    /// Ends a scan, since one from another day came.
    pub(super) fn was_yesterday(
        &mut self,
        (event, number, place): (usize, u32, u32),
        scan: u64,
        by: u64,
    ) {
        let sale = self.find(event, number, 0).expect("its ticket was found");
        sale.doors.undone.entry(place).or_default().push((scan, by));
    }

    pub(super) fn door(&mut self, ask: &DoorAsk) -> Said {
        match ask {
            DoorAsk::Void { event, number, key, place } => self.void(*event, *number, *key, *place),
            DoorAsk::Merge { event, scans } => {
                Said::Scans(scans.iter().map(|scan| self.merge(*event, scan)).collect())
            }
        }
    }

    fn void(&mut self, event: usize, number: u32, key: u64, place: u32) -> Said {
        let known = self.find(event, number, 0).and_then(|sale| sale.doors.voids.get(&place));
        if known == Some(&key) {
            return Said::Booking(self.seen(event, number));
        }
        let (holder, version, used) = match self.ticket(event, number, place) {
            Err(code) => return no(code),
            Ok((_, pass)) => pass,
        };
        if let Some((_, at_ms, scan)) = used {
            let ticket = (event, number, place);
            if !self.is_over(ticket, at_ms) {
                return Said::Refused(ErrorCode::TicketRedeemed, Vec::new(), at_ms);
            }
            self.was_yesterday(ticket, scan, key);
            self.write_ticket(event, number, place, (holder, version, None));
        }
        let sale = self.find(event, number, 0).expect("its ticket was found");
        sale.doors.voids.insert(place, key);
        Said::Booking(self.seen(event, number))
    }

    fn merge(&mut self, event: usize, scan: &Late) -> Heard {
        let now = self.clock_ms;
        let &(key, number, place, version, ref door, seen_ms) = scan;
        let Some(sale) = self.find(event, number, 0) else { return Heard::Unknown };
        if place as usize >= sale.granted().len() {
            return Heard::Unknown;
        }
        let used = sale.passes.get(&place).and_then(|pass| pass.2.clone());
        let same = |by: &u64| *by == key;
        if sale.doors.merged.get(&place).is_some_and(same)
            || used.as_ref().is_some_and(|(_, _, by)| same(by))
            || sale.doors.was_undone(place, key)
        {
            return Heard::Repeat;
        }
        let (holder, known) = match self.ticket(event, number, place) {
            Err(_) => return Heard::Void,
            Ok((_, (holder, known, _))) => (holder, known),
        };
        let ticket = (event, number, place);
        let Ok(today) = self.day_for(ticket, seen_ms.min(now)) else { return Heard::Void };
        let is_other = |at_ms: u64| today.is_some_and(|(from, to)| at_ms < from || at_ms >= to);
        match used {
            Some((door, at_ms, _)) if !is_other(at_ms) => return Heard::Conflict(door, at_ms),
            Some(_) | None if known != version => return Heard::Replaced,
            // The ticket was used again on a later day, and that scan is known already.
            Some((_, at_ms, by)) if at_ms > seen_ms => {
                self.was_yesterday(ticket, key, by);
                return Heard::Taken;
            }
            Some((_, _, before)) => self.was_yesterday(ticket, before, key),
            None => {}
        }
        let used = Some((door.clone(), seen_ms.min(now), key));
        self.write_ticket(event, number, place, (holder, known, used));
        let sale = self.find(event, number, 0).expect("its ticket was found");
        sale.doors.merged.insert(place, key);
        Heard::Taken
    }
}

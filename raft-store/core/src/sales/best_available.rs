//! Best-available search. It runs inside apply, so concurrent requests for "two together" never collide: each command
//! sees what earlier ones have left (P1), and gets all its seats or none (P2).
//!
//! In order of preference:
//! 1. a plain seat before one with a restricted view;
//! 2. a choice that leaves no orphan seat, since single seats rarely sell;
//! 3. the stretch that is nearer to the venue's focal point;
//! 4. within the stretch: no orphan seat, then the nearest seats.
//!
//! If there are not enough adjacent seats and the party may sit apart, the search tries one row. Then it splits the
//! party into groups as large as possible, and avoids seating anyone alone. The cost depends on the allowed zones and
//! the number of wanted seats, not on the size of the map.

use std::collections::BTreeMap;
use std::ops::Range;

use rowlock_proto::error_code::ErrorCode;
use rowlock_types::{Refusal, Together, Wanted};

use crate::events::event::Event;
use crate::fault_injection::hooks;
use crate::seats::free_index::{Fit, Free, NEIGHBOURS_MAX};
use crate::seats::layout::{Layout, SeatKind, Stretch, Zone};
use crate::seats::owners::Owners;

/// Returns the seats for `wanted`, in order, or the reason why there are none. Does not change owners.
///
/// The search skips `besides`, the seats that the same cart already selects individually.
pub(crate) fn search(
    event: &mut Event,
    wanted: &Wanted,
    besides: &[u32],
    channel: u8,
) -> Result<Vec<u32>, Refusal> {
    let layout = event.layout.clone();

    // While no seats are allocated to a channel, all channels share one cache.
    let has_allocations = event.terms.as_ref().is_some_and(|terms| !terms.allocated.is_empty());
    let cache_key = if has_allocations { channel } else { 0 };
    let cached =
        event.free_indexes_mut().entry(cache_key).or_insert_with(|| Free::all_stale(&layout));
    let mut free = std::mem::take(cached);

    // `besides` counts as taken in this search only, so the cached index must check those seats both now and next time.
    let mark_besides_stale =
        |free: &mut Free| besides.iter().for_each(|&seat| free.touch(&layout, seat));
    mark_besides_stale(&mut free);
    let zones = allowed_zones(event, &layout, wanted, channel);
    let found = search_zones(&layout, &mut free, zones, wanted, Open::of(event, besides, channel));
    mark_besides_stale(&mut free);

    if let Some(cached) = event.free_indexes_mut().get_mut(&cache_key) {
        *cached = free;
    }
    found
}

/// Repeats a search whose result exceeded the quotas of `channel`. In categories where the channel has no room left,
/// only seats that are individually allocated to the channel are considered.
pub(crate) fn search_allocated(
    event: &Event,
    wanted: &Wanted,
    besides: &[u32],
    channel: u8,
) -> Result<Vec<u32>, Refusal> {
    let layout = event.layout.clone();
    let zones = allowed_zones(event, &layout, wanted, channel);
    let full = event.full_categories(channel, wanted.quantity);
    let open = Open { full: &full, ..Open::of(event, besides, channel) };
    search_zones(&layout, &mut Free::all_stale(&layout), zones, wanted, open)
}

fn search_zones(
    layout: &Layout,
    free: &mut Free,
    zones: Vec<usize>,
    wanted: &Wanted,
    open: Open<'_>,
) -> Result<Vec<u32>, Refusal> {
    free.refresh(layout, &zones, &|seat| open.contains(seat));
    let mut seats = Search { layout, open, free, zones, wanted }.run()?;
    seats.sort_unstable();
    Ok(seats)
}

/// Checks that the index of free seats is correct for every seat that is not marked as stale.
pub(crate) fn audit(event: &Event, found: &mut Vec<String>) {
    for (&channel, free) in event.seats().free_indexes() {
        let is_wrong = |&seat: &u32| {
            free.was_free_at_last_check(seat)
                .is_some_and(|was| was != event.is_free_for(seat, channel))
        };
        if let Some(seat) = (0..event.counts().total).find(is_wrong) {
            found.push(format!("seat {seat} of {}: the index of free seats is wrong", event.id));
        }
    }
}

/// Returns the indexes of the zones that the request may use, best first.
fn allowed_zones(event: &Event, layout: &Layout, wanted: &Wanted, channel: u8) -> Vec<usize> {
    let is_affordable = |zone: &Zone| {
        let price = event.spec.prices.get(usize::from(zone.category)).copied();
        wanted.price_max.is_none_or(|most| price.is_some_and(|price| price <= most))
    };
    let fits = |zone: &Zone| {
        (zone.kind == SeatKind::Accessible) == wanted.accessible
            && (wanted.categories.is_empty() || wanted.categories.contains(&zone.category))
            && (wanted.sections.is_empty() || wanted.sections.contains(&zone.section))
            && is_affordable(zone)
            && event.can_search_category(zone.category, channel, wanted.quantity)
    };

    (0..).zip(&layout.zones).filter(|(_, zone)| fits(zone)).map(|(index, _)| index).collect()
}

/// A filter for the seats that the party may take. It is applied to each seat that changed since the last search.
#[derive(Clone, Copy)]
struct Open<'a> {
    owners: &'a Owners,
    /// The event and the buyer's channel. Set only if seats may be blocked or allocated to other channels.
    closed: Option<(&'a Event, u8)>,
    besides: &'a [u32],
    /// Categories in which the channel has no room left. In these, only seats individually allocated to it are
    /// available.
    full: &'a [u8],
}

impl<'a> Open<'a> {
    fn of(event: &'a Event, besides: &'a [u32], channel: u8) -> Self {
        let all_open = event.blocked().seats.is_empty() && event.terms.is_none();
        let closed = (!all_open).then_some((event, channel));
        Self { owners: event.seats().stored_owners(), closed, besides, full: &[] }
    }

    /// Returns true if the party may have the seat. A seat without a stored owner is unowned.
    fn contains(&self, seat: u32) -> bool {
        self.owners.get(seat as usize).is_none_or(|owner| owner == 0)
            && self.closed.is_none_or(|(event, channel)| {
                event.is_free_for(seat, channel)
                    && (self.full.is_empty()
                        || event.is_allowed_despite_quota(seat, channel, self.full))
            })
            && !self.besides.contains(&seat)
    }
}

struct Search<'a> {
    layout: &'a Layout,
    open: Open<'a>,
    free: &'a mut Free,
    zones: Vec<usize>,
    wanted: &'a Wanted,
}

impl Search<'_> {
    fn run(mut self) -> Result<Vec<u32>, Refusal> {
        let wanted = self.wanted.quantity;
        let free: u32 = self.zones.iter().map(|&zone| self.free.free_in_zone(zone)).sum();
        if free < wanted {
            let limit = free.into();
            return Err(Refusal { limit, ..Refusal::of(ErrorCode::NotEnoughSeats) });
        }

        if let Some(found) = self.best_adjacent_seats(wanted) {
            return Ok(found.collect());
        }

        let longest_run = self.longest_free_run();
        let not_together =
            Refusal { limit: longest_run.into(), ..Refusal::of(ErrorCode::NotTogether) };
        match self.wanted.together {
            Together::Adjacent => Err(not_together),
            Together::SameRow => self.seats_in_one_row(wanted).ok_or(not_together),
            Together::Preferred if self.wanted.accessible => {
                self.seats_in_one_row(wanted).ok_or(not_together)
            }
            Together::Preferred => {
                let row = self.seats_in_one_row(wanted);
                Ok(row.unwrap_or_else(|| self.split_into_groups(wanted)))
            }
        }
    }

    fn stretch_at(&self, zone: usize, place: usize) -> Option<&Stretch> {
        let index = *self.layout.zones.get(zone)?.stretches.get(place)?;
        self.layout.stretches.get(index as usize)
    }

    fn zone_kind(&self, zone: usize) -> Option<SeatKind> {
        self.layout.zones.get(zone).map(|zone| zone.kind)
    }

    /// Returns the length of the longest run of adjacent free seats.
    fn longest_free_run(&self) -> u32 {
        let indexed = self.zones.iter().map(|&zone| self.free.longest_run(zone)).max().unwrap_or(0);
        if indexed < NEIGHBOURS_MAX {
            return indexed;
        }

        let long = self.zones.iter().flat_map(|&zone| self.long_runs(zone, indexed));
        long.map(|(_, count)| count).max().unwrap_or(indexed)
    }

    /// Returns the zone's runs of at least `least` adjacent free seats, best first, as (stretch index, length). Used
    /// for parties larger than `NEIGHBOURS_MAX`, which the index does not cover.
    fn long_runs(&self, zone: usize, least: u32) -> impl Iterator<Item = (usize, u32)> {
        let places = self.layout.zones.get(zone).map_or(0, |zone| zone.stretches.len());
        let large =
            (0..places).filter(move |&place| self.free.free_in_stretch(zone, place) >= least);
        let with_stretch =
            large.filter_map(move |place| Some((place, self.stretch_at(zone, place)?)));
        let runs = with_stretch.flat_map(|(place, stretch)| {
            self.free.runs(stretch).map(move |run| (place, run.end - run.start))
        });
        runs.filter(move |&(_, count)| count >= least)
    }

    /// Returns the index, within the zone, of the best stretch that has `count` adjacent free seats.
    fn first_fitting_stretch(&self, zone: usize, count: u32, fit: Fit) -> Option<usize> {
        if count <= NEIGHBOURS_MAX {
            return self.free.best_stretch(zone, count, fit);
        }

        // A clean fit leaves no orphan seat: it fills the run, or leaves at least two seats.
        let fits = |length: u32| fit == Fit::Any || length == count || length >= count + 2;
        self.long_runs(zone, count).find(|&(_, length)| fits(length)).map(|(place, _)| place)
    }

    /// Returns the best `count` adjacent seats.
    fn best_adjacent_seats(&self, count: u32) -> Option<Range<u32>> {
        if self.wanted.accessible {
            return self.best_accessible_seats(count);
        }

        for kind in [SeatKind::Plain, SeatKind::Restricted] {
            for &fit in hooks::seat_preferences(&[Fit::Clean, Fit::Any]) {
                if let Some(stretch) = self.best_stretch(kind, count, fit) {
                    return self.best_seats_in_stretch(stretch, count);
                }
            }
        }
        None
    }

    fn best_stretch(&self, kind: SeatKind, count: u32, fit: Fit) -> Option<&Stretch> {
        let mut best: Option<&Stretch> = None;
        for &zone in self.zones.iter().filter(|&&zone| self.zone_kind(zone) == Some(kind)) {
            // Zones are sorted by their nearest stretch, so no later zone has a stretch nearer than `bound`.
            let bound = self.stretch_at(zone, 0).map_or(u32::MAX, |first| first.distance_mm);
            if best.is_some_and(|best| best.distance_mm <= bound) {
                break;
            }

            let found = self.first_fitting_stretch(zone, count, fit);
            if let Some(found) = found.and_then(|place| self.stretch_at(zone, place))
                && best.is_none_or(|best| found.distance_mm < best.distance_mm)
            {
                best = Some(found);
            }
        }
        best
    }

    /// Returns adjacent seats that include as few wheelchair places as possible, but at least one. Wheelchair places
    /// are few, so every stretch that has one is searched.
    pub(super) fn best_accessible_seats(&self, count: u32) -> Option<Range<u32>> {
        let stretches = self.zones.iter().flat_map(|&zone| {
            let places = self.layout.zones.get(zone).map_or(0, |zone| zone.stretches.len());
            (0..places).filter_map(move |place| self.stretch_at(zone, place))
        });
        let found = stretches.filter_map(|stretch| {
            let seats = self.best_seats_in_stretch(stretch, count)?;
            Some(((self.count_wheelchair_places(&seats), stretch.distance_mm, stretch.zone), seats))
        });
        found.min_by_key(|&(cost, _)| cost).map(|(_, seats)| seats)
    }

    /// Counts the wheelchair places among `seats`.
    pub(crate) fn count_wheelchair_places(&self, seats: &Range<u32>) -> usize {
        let all = &self.layout.wheelchairs;
        let before = |end: u32| all.partition_point(|&seat| seat < end);
        before(seats.end) - before(seats.start)
    }

    /// Returns the best `count` adjacent free seats of one stretch.
    fn best_seats_in_stretch(&self, stretch: &Stretch, count: u32) -> Option<Range<u32>> {
        let mut best: Option<((usize, u32, u64), Range<u32>)> = None;
        for run in self.free.runs(stretch).filter(|run| run.end - run.start >= count) {
            let distances = self.layout.distances_of(&run);
            let (first_window, rest) = distances.split_at_checked(count as usize)?;
            let mut sum: u64 = first_window.iter().map(|&distance| u64::from(distance)).sum();

            // Sliding window: each step adds one seat's distance to `sum` and subtracts another's.
            let mut steps = rest.iter().zip(distances);
            for start in run.start..=run.end - count {
                let seats = start..start + count;
                let orphan = |gap: u32| u32::from(gap == 1);
                let wheelchairs =
                    if self.wanted.accessible { self.count_wheelchair_places(&seats) } else { 0 };
                let orphans = orphan(seats.start - run.start) + orphan(run.end - seats.end);
                let cost = (wheelchairs, orphans, sum);

                let is_suitable = wheelchairs > 0 || !self.wanted.accessible;
                if is_suitable && best.as_ref().is_none_or(|(least, _)| cost < *least) {
                    best = Some((cost, seats));
                }

                if let Some((&enters, &leaves)) = steps.next() {
                    sum = sum + u64::from(enters) - u64::from(leaves);
                }
            }
        }
        best.map(|(_, seats)| seats)
    }

    /// Returns seats in the nearest row that has enough, with as few gaps as possible.
    fn seats_in_one_row(&self, count: u32) -> Option<Vec<u32>> {
        let kinds: &[SeatKind] = if self.wanted.accessible {
            &[SeatKind::Accessible]
        } else {
            &[SeatKind::Plain, SeatKind::Restricted]
        };
        kinds.iter().find_map(|&kind| self.seats_in_one_row_of_kind(kind, count))
    }

    fn seats_in_one_row_of_kind(&self, kind: SeatKind, count: u32) -> Option<Vec<u32>> {
        // For each searchable row: the distance of its nearest stretch, and its number of free seats.
        let mut rows: BTreeMap<u32, (u32, u32)> = BTreeMap::new();
        for &zone in self.zones.iter().filter(|&&zone| self.zone_kind(zone) == Some(kind)) {
            let places = self.layout.zones.get(zone).map_or(0, |zone| zone.stretches.len());
            for place in 0..places {
                let Some(stretch) = self.stretch_at(zone, place) else { continue };
                let (nearest, free) = rows.entry(stretch.row).or_insert((u32::MAX, 0));
                *nearest = stretch.distance_mm.min(*nearest);
                *free += self.free.free_in_stretch(zone, place);
            }
        }

        let rows = rows.into_iter().filter(|&(_, (_, free))| free >= count);
        let mut near: Vec<(u32, u32)> = rows.map(|(row, (distance, _))| (distance, row)).collect();
        near.sort_unstable();
        near.into_iter().find_map(|(_, row)| {
            self.seats_with_fewest_gaps(&self.stretches_in_row(row, kind), count)
        })
    }

    /// Returns the stretches of one row that may be searched.
    fn stretches_in_row(&self, row: u32, kind: SeatKind) -> Vec<&Stretch> {
        let from = self.layout.stretches.partition_point(|stretch| stretch.row < row);
        let rest = self.layout.stretches.get(from..).unwrap_or_default().iter();
        let of_row = rest.take_while(|stretch| stretch.row == row);
        let is_allowed =
            |zone: usize| self.zones.contains(&zone) && self.zone_kind(zone) == Some(kind);
        of_row.filter(|stretch| is_allowed(stretch.zone as usize)).collect()
    }

    /// Returns `count` free seats from some stretches of one row, with as few gaps as possible.
    fn seats_with_fewest_gaps(&self, stretches: &[&Stretch], count: u32) -> Option<Vec<u32>> {
        let mut free: Vec<(u32, u32)> = stretches
            .iter()
            .flat_map(|stretch| self.free.runs(stretch).flatten().map(|seat| (seat, stretch.first)))
            .collect();
        free.sort_unstable();

        let gap = |pair: &[(u32, u32)]| match pair {
            [(seat, stretch), (next_seat, next_stretch)] => {
                u32::from(seat + 1 != *next_seat || stretch != next_stretch)
            }
            _ => 0,
        };
        let seats = |window: &[(u32, u32)]| window.iter().map(|&(seat, _)| seat).collect();
        let wheelchair = |&(seat, _): &(u32, u32)| self.count_wheelchair_places(&(seat..seat + 1));

        free.windows(usize::try_from(count).ok()?)
            .map(|window| {
                let wheelchairs: usize =
                    if self.wanted.accessible { window.iter().map(wheelchair).sum() } else { 0 };
                let gaps: u32 = window.windows(2).map(gap).sum();
                let sum: u64 =
                    window.iter().map(|&(seat, _)| u64::from(self.layout.distance_mm(seat))).sum();
                ((wheelchairs, gaps, sum), window)
            })
            .filter(|((wheelchairs, ..), _)| *wheelchairs > 0 || !self.wanted.accessible)
            .min_by_key(|&(cost, window)| (cost, window.first().copied()))
            .map(|(_, window)| seats(window))
    }

    /// Splits the party into groups of adjacent seats, the largest first. The caller has checked that enough seats are
    /// free.
    fn split_into_groups(&mut self, count: u32) -> Vec<u32> {
        let mut seats: Vec<u32> = Vec::new();
        let mut left = count;
        while left > 0 {
            let largest = left.min(self.longest_free_run());
            let found = (1..=largest).rev().find_map(|size| self.best_adjacent_seats(size));
            let Some(mut group) = found else { break };

            let size = group.end - group.start;
            // If one person would be left alone, shrink this group so that two remain.
            if left - size == 1 && size > 2 {
                group.end -= 1;
            }
            left -= group.end - group.start;

            // The chosen seats have no owner yet, so the index must hide them from the next group.
            group.clone().for_each(|seat| self.free.touch(self.layout, seat));
            seats.extend(group);
            let taken = &seats;
            let is_free = |seat| self.open.contains(seat) && !taken.contains(&seat);
            self.free.refresh(self.layout, &self.zones, &is_free);
        }

        // The hold may still be refused, so the next search must check these seats again.
        for &seat in &seats {
            self.free.touch(self.layout, seat);
        }
        seats
    }
}

//! The layout of a seat map, prepared for searches: which seats are adjacent, and which seats are better.
//!
//! Computed once when a map is sealed, from the map alone, and shared by all its events. Integers only, since every
//! replica must get the same result.
//!
//! - A *stretch* is a piece of one row in which every seat has the next one beside it: no aisle, one
//!   category, one kind of seat. Seats that are searched together lie in one stretch.
//! - A *zone* is the stretches of one section, category and kind, best first.
//! - A seat's *distance* is measured to the map's focus, in millimetres: the nearer, the better.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use rowlock_proto::seat_map::{Row, Seat, SeatMap, Section, Shape, flag};
use rowlock_types::AreaCounts;

use super::booking::Place;
use crate::cached::allocation;

/// A gap counts as an aisle if it is wider than this many quarters of the row's median seat distance.
const AISLE_FOURTHS: u64 = 7;

/// Kind of a seat: seats of different kinds are never offered together.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SeatKind {
    Plain,
    /// Offered only if no plain seats fit.
    Restricted,
    /// Wheelchair places and companion seats: offered only on request.
    Accessible,
}

impl SeatKind {
    const fn of(seat: &Seat) -> Self {
        if seat.flags & (flag::WHEELCHAIR | flag::COMPANION) != 0 {
            Self::Accessible
        } else if seat.flags & flag::RESTRICTED_VIEW != 0 {
            Self::Restricted
        } else {
            Self::Plain
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Stretch {
    pub first: u32,
    pub count: u32,
    /// Number of the row, counted across all sections of the map.
    pub row: u32,
    pub zone: u32,
    /// Rank of the stretch in its zone; 0 is the best.
    pub rank: u32,
    /// Mean distance of its seats.
    pub distance_mm: u32,
}

impl Stretch {
    pub const fn seats(&self) -> Range<u32> {
        self.first..self.first + self.count
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Zone {
    pub section: u16,
    pub category: u8,
    pub kind: SeatKind,
    /// Stretches, best first.
    pub stretches: Vec<u32>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Layout {
    /// Category of each seat.
    pub categories: Box<[u8]>,
    pub category_count: usize,
    /// Number of seats of each category.
    pub seats_of: Vec<u32>,
    pub section_count: usize,
    /// Category and capacity of each area without seats.
    pub areas: Vec<(u8, u32)>,
    /// Seats of wheelchair users, in order.
    pub wheelchairs: Vec<u32>,
    /// Distance of each seat.
    pub distances_mm: Box<[u32]>,
    /// All stretches, in the order of their seats.
    pub stretches: Vec<Stretch>,
    /// All zones, ordered by their best stretch.
    pub zones: Vec<Zone>,
}

impl Layout {
    /// Returns the estimated size of the layout in memory.
    pub(crate) fn bytes(&self) -> usize {
        let zones = self.zones.iter().map(|zone| size_of::<Zone>() + size_of_val(&*zone.stretches));
        let seats = size_of_val(&*self.categories) + size_of_val(&*self.distances_mm);
        let lists = size_of_val(&*self.stretches) + size_of_val(&*self.wheelchairs);
        allocation(size_of::<Self>() + seats + lists + zones.sum::<usize>())
    }

    pub fn of(map: &SeatMap) -> Self {
        let focus = map.focus_mm.unwrap_or_else(|| front_middle(map));
        let categories: Box<[u8]> = map.seats().map(|(_, _, _, seat)| seat.category).collect();
        let mut seats_of = vec![0; map.categories.len()];
        for &category in &categories {
            if let Some(count) = seats_of.get_mut(usize::from(category)) {
                *count += 1;
            }
        }
        let distances_mm: Box<[u32]> =
            map.seats().map(|(_, _, _, seat)| distance(position_mm(seat), focus)).collect();
        let wheelchairs = map.seats().filter(|(_, _, _, seat)| seat.flags & flag::WHEELCHAIR != 0);
        let wheelchairs = wheelchairs.map(|(index, ..)| index).collect();
        let mut layout = Self {
            categories,
            category_count: map.categories.len(),
            seats_of,
            section_count: map.sections.len(),
            areas: map.areas.iter().map(|area| (area.category, area.capacity)).collect(),
            wheelchairs,
            distances_mm,
            stretches: Vec::new(),
            zones: Vec::new(),
        };
        layout.cut_into_stretches(&map.sections);
        layout.rank_by_distance();
        layout
    }

    /// Returns the counts of the areas while nobody has a place in them.
    pub fn empty_area_counts(&self) -> Vec<AreaCounts> {
        let empty = |&(_, capacity): &(u8, u32)| AreaCounts { capacity, ..AreaCounts::default() };
        self.areas.iter().map(empty).collect()
    }

    /// Returns the category of a place.
    pub fn category(&self, place: Place) -> Option<u8> {
        match place {
            Place::Seat(seat) => self.categories.get(usize::try_from(seat).ok()?).copied(),
            Place::Area(area) => self.areas.get(usize::from(area)).map(|&(it, _)| it),
        }
    }

    /// Returns the index of the stretch that a seat lies in. Every seat of the map has one.
    pub fn stretch_of(&self, seat: u32) -> Option<usize> {
        self.stretches.partition_point(|stretch| stretch.first <= seat).checked_sub(1)
    }

    /// Returns all seats of the stretches that `seats` lie in.
    pub fn seats_in_same_stretches(&self, seats: &[u32]) -> Vec<u32> {
        let indexes: BTreeSet<usize> = seats.iter().filter_map(|&it| self.stretch_of(it)).collect();
        let stretches = indexes.into_iter().filter_map(|index| self.stretches.get(index));
        stretches.flat_map(Stretch::seats).collect()
    }

    pub fn distance_mm(&self, seat: u32) -> u32 {
        self.distances_of(&(seat..seat + 1)).first().copied().unwrap_or(u32::MAX)
    }

    /// Distances of some seats of the map, in order.
    pub fn distances_of(&self, seats: &Range<u32>) -> &[u32] {
        self.distances_mm.get(seats.start as usize..seats.end as usize).unwrap_or_default()
    }

    /// Cuts every row into stretches, and gathers those that belong to one zone.
    fn cut_into_stretches(&mut self, sections: &[Section]) {
        let mut zones: BTreeMap<(u16, u8, SeatKind), u32> = BTreeMap::new();
        let (mut next_seat, mut next_row) = (0_u32, 0_u32);
        // Searches name a section in 16 bits, so any further sections count as the last.
        let numbers = (0..u16::MAX).chain(std::iter::repeat(u16::MAX));
        for (section, rows) in numbers.zip(sections.iter().map(|section| &section.rows)) {
            for row in rows {
                for piece in split_row(row) {
                    let Some(seat) = piece.first() else { continue };
                    let kind = SeatKind::of(seat);
                    let count = u32::try_from(piece.len()).unwrap_or(u32::MAX);
                    let known = u32::try_from(zones.len()).unwrap_or(u32::MAX);
                    let zone = *zones.entry((section, seat.category, kind)).or_insert(known);
                    let seats = next_seat..next_seat + count;
                    let sum: u64 = seats.map(|seat| u64::from(self.distance_mm(seat))).sum();
                    let mean = sum.checked_div(count.into()).unwrap_or(0);
                    self.stretches.push(Stretch {
                        first: next_seat,
                        count,
                        row: next_row,
                        zone,
                        rank: 0,
                        distance_mm: u32::try_from(mean).unwrap_or(u32::MAX),
                    });
                    next_seat += count;
                }
                next_row += 1;
            }
        }
        let empty = |((section, category, kind), zone)| {
            (zone, Zone { section, category, kind, stretches: Vec::new() })
        };
        let by_number: BTreeMap<u32, Zone> = zones.into_iter().map(empty).collect();
        self.zones = by_number.into_values().collect();
    }

    /// Returns the categories that have seats other than accessible ones, nearest to the focus first.
    pub fn categories_by_distance(&self) -> Vec<u8> {
        let mut found = Vec::new();
        for zone in self.zones.iter().filter(|zone| zone.kind != SeatKind::Accessible) {
            if !found.contains(&zone.category) {
                found.push(zone.category);
            }
        }
        found
    }

    /// Puts the zones, and the stretches of each, into the order of their distance.
    fn rank_by_distance(&mut self) {
        let mut ranked: Vec<(u32, u32)> =
            (0_u32..).zip(&self.stretches).map(|(index, it)| (it.distance_mm, index)).collect();
        ranked.sort_unstable();
        // The first stretch that names a zone is its best.
        let mut order: Vec<u32> = Vec::with_capacity(self.zones.len());
        let mut rank_of: BTreeMap<u32, u32> = BTreeMap::new();
        let mut stretches: Vec<Vec<u32>> = Vec::new();
        for (_, index) in ranked {
            let at = usize::try_from(index).unwrap_or(usize::MAX);
            let Some(stretch) = self.stretches.get_mut(at) else { continue };
            let rank = *rank_of.entry(stretch.zone).or_insert_with(|| {
                let rank = u32::try_from(order.len()).unwrap_or(u32::MAX);
                order.push(stretch.zone);
                stretches.push(Vec::new());
                rank
            });
            stretch.zone = rank;
            let Some(zone) = stretches.get_mut(rank as usize) else { continue };
            stretch.rank = u32::try_from(zone.len()).unwrap_or(u32::MAX);
            zone.push(index);
        }
        let zone = |(old, stretches): (u32, Vec<u32>)| {
            Some(Zone { stretches, ..self.zones.get(old as usize)?.clone() })
        };
        self.zones = order.into_iter().zip(stretches).filter_map(zone).collect();
    }
}

const fn position_mm(seat: &Seat) -> (i32, i32) {
    (seat.x_mm, seat.y_mm)
}

fn distance((x, y): (i32, i32), (to_x, to_y): (i32, i32)) -> u32 {
    let square = |a: i32, b: i32| {
        let gap = u64::from(a.abs_diff(b));
        gap * gap
    };
    let root = square(x, to_x).saturating_add(square(y, to_y)).isqrt();
    u32::try_from(root).unwrap_or(u32::MAX)
}

/// Returns where a stage would be: the middle of the front edge (least y) of all seats.
fn front_middle(map: &SeatMap) -> (i32, i32) {
    let xs = || map.seats().map(|(_, _, _, seat)| seat.x_mm);
    let ys = map.seats().map(|(_, _, _, seat)| seat.y_mm);
    let (left, right) = (xs().min().unwrap_or(0), xs().max().unwrap_or(0));
    (left.midpoint(right), ys.min().unwrap_or(0))
}

/// Splits a row where two seats are neighbours in the list, but not in the hall.
fn split_row(row: &Row) -> impl Iterator<Item = &[Seat]> {
    let gap = |(a, b): (&Seat, &Seat)| u64::from(distance(position_mm(a), position_mm(b)));
    let mut gaps: Vec<u64> = row.seats.iter().zip(row.seats.iter().skip(1)).map(gap).collect();
    gaps.sort_unstable();
    let usual = gaps.get(gaps.len() / 2).copied().unwrap_or(0);
    row.seats.chunk_by(move |a, b| {
        let aisle = row.shape == Shape::Line && gap((a, b)) * 4 > usual * AISLE_FOURTHS;
        a.category == b.category && SeatKind::of(a) == SeatKind::of(b) && !aisle
    })
}

#[cfg(test)]
mod tests;

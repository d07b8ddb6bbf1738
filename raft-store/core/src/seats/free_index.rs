//! Index of an event's free neighbouring seats, for searches for the best seats.
//!
//! Derived from the owners of the seats, built on first use, never stored. A change only marks its seat as stale, and
//! the next search checks that seat again. So a hold of named seats costs almost nothing here, and a search pays for
//! the changes, not for the size of the map.
//!
//! Each zone that was searched has a binary tree over its stretches, sorted best first. In each node, bit `n - 1` is
//! set if some stretch below it has `n` adjacent free seats. So a search descends the tree to find the best stretch for
//! `n` seats.

use std::ops::Range;

use crate::seats::bitmap::Bits;
use crate::seats::layout::Layout;
use crate::seats::layout::Stretch;

/// Longest run of adjacent seats that the trees can find: a node has one bit for each length.
pub(crate) const NEIGHBOURS_MAX: u32 = u32::BITS;

/// The party sizes that fit into a stretch, or into any stretch under a node. Bit `n - 1` means `n` adjacent seats.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
struct Room {
    any: u32,
    /// Like `any`, but only the numbers that fit without leaving a single free seat.
    clean: u32,
    /// Number of free seats in all stretches under the node.
    free: u32,
}

/// Allows or forbids a search to leave a single free seat.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fit {
    /// No single seat may be left over.
    Clean,
    Any,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Free {
    zones: Vec<Tree>,
    /// Seats that were free when they were last checked.
    open: Bits,
    /// Seats that changed since their last check, or were never checked.
    stale: Bits,
}

/// Search tree of one zone.
#[derive(Clone, Debug, Default)]
struct Tree {
    /// Node 1 is the root, the children of node i are 2i and 2i + 1. Empty until the zone is searched.
    rooms: Vec<Room>,
    /// Stretches that have stale seats.
    stale: Vec<u32>,
}

impl Room {
    fn merged_with(self, other: Self) -> Self {
        Self {
            any: self.any | other.any,
            clean: self.clean | other.clean,
            free: self.free + other.free,
        }
    }

    fn has(self, neighbours: u32, fit: Fit) -> bool {
        let rooms = match fit {
            Fit::Clean => self.clean,
            Fit::Any => self.any,
        };
        let bit = neighbours.checked_sub(1).and_then(|shift| 1_u32.checked_shl(shift));
        bit.is_some_and(|bit| rooms & bit != 0)
    }

    fn add_run(&mut self, count: u32) {
        // `up_to(n)` is a mask of the lowest `n` bits.
        let up_to = |n: u32| u32::MAX.checked_shr(NEIGHBOURS_MAX - n.min(NEIGHBOURS_MAX));

        self.free += count;
        self.any |= up_to(count).unwrap_or(0);

        // A party leaves no single seat if at least two seats remain, or if it fills the run.
        self.clean |= up_to(count.saturating_sub(2)).unwrap_or(0);
        if (1..=NEIGHBOURS_MAX).contains(&count) {
            self.clean |= 1 << (count - 1);
        }
    }
}

/// Returns the runs of adjacent seats in a stretch for which `is_free` is true. Uses no cache, so it suits a single
/// search.
pub(crate) fn runs<F: Fn(u32) -> bool>(
    stretch: &Stretch,
    is_free: &F,
) -> impl Iterator<Item = Range<u32>> {
    let Range { start: mut next, end } = stretch.seats();
    std::iter::from_fn(move || {
        let start = (next..end).find(|&seat| is_free(seat))?;
        next = (start..end).find(|&seat| !is_free(seat)).unwrap_or(end);
        Some(start..next)
    })
}

impl Free {
    /// Returns an empty cache, for an event that was not searched yet.
    pub(crate) fn all_stale(layout: &Layout) -> Self {
        let seats = layout.categories.len();
        Self {
            zones: vec![Tree::default(); layout.zones.len()],
            open: Bits::new(seats, false),
            stale: Bits::new(seats, true),
        }
    }

    /// Marks a seat as stale.
    pub(crate) fn touch(&mut self, layout: &Layout, seat: u32) {
        if self.stale.has(seat) {
            return;
        }

        let Some(index) = layout.stretch_of(seat) else { return };
        let Some(stretch) = layout.stretches.get(index) else { return };
        let Some(tree) = self.zones.get_mut(stretch.zone as usize) else { return };

        // Only the first stale seat of a stretch queues it, so that it is not listed twice.
        if self.stale.runs(stretch.seats()).next().is_none() {
            tree.stale.push(u32::try_from(index).unwrap_or(u32::MAX));
        }
        self.stale.set(seat, true);
    }

    /// Checks the changed seats of `zones` again, and all seats of zones that were not searched yet.
    pub(crate) fn refresh(
        &mut self,
        layout: &Layout,
        zones: &[usize],
        is_free: &impl Fn(u32) -> bool,
    ) {
        for &zone in zones {
            let known = self.zones.get_mut(zone).zip(layout.zones.get(zone));
            let Some((tree, zone_layout)) = known else { continue };

            if tree.rooms.is_empty() {
                tree.rooms =
                    vec![Room::default(); zone_layout.stretches.len().next_power_of_two() * 2];
                tree.stale.clone_from(&zone_layout.stretches);
            }

            for index in tree.stale.drain(..) {
                let Some(stretch) = layout.stretches.get(index as usize) else { continue };
                let first_stale_run = |stale: &Bits| stale.runs(stretch.seats()).next();
                while let Some(changed) = first_stale_run(&self.stale) {
                    for seat in changed {
                        self.open.set(seat, is_free(seat));
                        self.stale.set(seat, false);
                    }
                }

                let mut room = Room::default();
                for run in self.open.runs(stretch.seats()) {
                    room.add_run(run.end - run.start);
                }
                set_leaf(&mut tree.rooms, stretch.rank as usize, room);
            }
        }
    }

    /// Returns the runs of adjacent free seats in a stretch. Its zone must have been refreshed.
    pub(crate) fn runs(&self, stretch: &Stretch) -> impl Iterator<Item = Range<u32>> {
        self.open.runs(stretch.seats())
    }

    /// Returns whether the seat was free at its last check; `None` if the seat is stale.
    pub(crate) fn was_free_at_last_check(&self, seat: u32) -> Option<bool> {
        (!self.stale.has(seat)).then(|| self.open.has(seat))
    }

    /// Returns the rank of the zone's best stretch that has room for `neighbours` adjacent seats.
    pub(crate) fn best_stretch(&self, zone: usize, neighbours: u32, fit: Fit) -> Option<usize> {
        let tree = &self.zones.get(zone)?.rooms;
        tree.get(1).filter(|root| root.has(neighbours, fit))?;

        // The leaves are sorted best first, so the search goes left whenever that subtree has room.
        let leaves = tree.len() / 2;
        let mut node = 1;
        while node < leaves {
            node *= 2;
            if !tree.get(node)?.has(neighbours, fit) {
                node += 1;
            }
        }
        Some(node - leaves)
    }

    /// Returns the number of free seats in a zone.
    pub(crate) fn free_in_zone(&self, zone: usize) -> u32 {
        self.root(zone).free
    }

    /// Returns the number of free seats in the zone's stretch of this rank.
    pub(crate) fn free_in_stretch(&self, zone: usize, rank: usize) -> u32 {
        let tree = self.zones.get(zone).map(|zone| &zone.rooms);
        tree.and_then(|tree| tree.get(tree.len() / 2 + rank)).map_or(0, |room| room.free)
    }

    /// Returns the largest number of neighbours that a zone has room for, up to `NEIGHBOURS_MAX`.
    pub(crate) fn longest_run(&self, zone: usize) -> u32 {
        NEIGHBOURS_MAX - self.root(zone).any.leading_zeros()
    }

    fn root(&self, zone: usize) -> Room {
        self.zones.get(zone).and_then(|tree| tree.rooms.get(1)).copied().unwrap_or_default()
    }
}

/// Writes a leaf, and updates the nodes above it.
fn set_leaf(tree: &mut [Room], leaf: usize, room: Room) {
    let mut node = tree.len() / 2 + leaf;
    let Some(slot) = tree.get_mut(node) else { return };
    *slot = room;

    while node > 1 {
        node /= 2;
        let children = tree.get(node * 2).copied().zip(tree.get(node * 2 + 1).copied());
        let Some((left, right)) = children else { return };
        if let Some(slot) = tree.get_mut(node) {
            *slot = left.merged_with(right);
        }
    }
}

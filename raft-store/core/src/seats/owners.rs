//! The owners of an event's seats. Each seat stores a booking number in three bytes. A fourth byte is allocated only if
//! the event has too many bookings for three.

use std::ops::Range;

/// Largest booking number that fits into three bytes.
const SMALL_MAX: u32 = (1 << 24) - 1;

/// The owner of each seat. Empty until a seat has its first owner.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Owners {
    low: Vec<u16>,
    high: Vec<u8>,
    /// Highest byte of each number. Empty until a number needs it.
    top: Vec<u8>,
}

impl Owners {
    pub(crate) const fn len(&self) -> usize {
        self.low.len()
    }

    pub(crate) const fn is_empty(&self) -> bool {
        self.low.is_empty()
    }

    /// Returns the size in memory, in bytes.
    pub(crate) const fn bytes(&self) -> usize {
        self.low.len() * size_of::<u16>() + self.high.len() + self.top.len()
    }

    /// Allocates `seats` entries without owners, unless the entries are allocated already.
    pub(crate) fn allocate(&mut self, seats: usize) {
        if self.is_empty() {
            (self.low, self.high) = (vec![0; seats], vec![0; seats]);
        }
    }

    /// Extends the allocated entries to `seats`. The new ones have no owner.
    pub(crate) fn grow(&mut self, seats: usize) {
        if !self.is_empty() {
            self.low.resize(seats, 0);
            self.high.resize(seats, 0);
        }
        if !self.top.is_empty() {
            self.top.resize(seats, 0);
        }
    }

    /// Returns the owner of a seat; `None` if no entry is allocated for the seat.
    pub(crate) fn get(&self, seat: usize) -> Option<u32> {
        let (low, high) = (*self.low.get(seat)?, *self.high.get(seat)?);
        let top = self.top.get(seat).copied().unwrap_or(0);
        Some(u32::from(low) | u32::from(high) << 16 | u32::from(top) << 24)
    }

    /// Sets the owner of a seat. Returns false if no entry is allocated for the seat.
    pub(crate) fn set(&mut self, seat: usize, owner: u32) -> bool {
        if owner > SMALL_MAX && self.top.is_empty() {
            self.top = vec![0; self.len()];
        }
        let [a, b, high, top] = owner.to_le_bytes();
        let Some((low, its_high)) = self.low.get_mut(seat).zip(self.high.get_mut(seat)) else {
            return false;
        };
        (*low, *its_high) = (u16::from_le_bytes([a, b]), high);
        if let Some(its_top) = self.top.get_mut(seat) {
            *its_top = top;
        }
        true
    }

    /// Sets the owners from seat `first` on, in a map of `seats` seats. Returns false if there are no such seats.
    pub(crate) fn load(&mut self, seats: usize, first: usize, owners: &[u32]) -> bool {
        self.allocate(seats);
        (first..).zip(owners).all(|(seat, &owner)| self.set(seat, owner))
    }

    /// Returns a copy of the entries of a range of seats, as far as they are allocated.
    pub(crate) fn copy_of(&self, seats: Range<usize>) -> Self {
        fn part<T: Copy>(all: &[T], seats: &Range<usize>) -> Vec<T> {
            all.get(seats.start..seats.end.min(all.len())).unwrap_or_default().to_vec()
        }
        let Self { low, high, top } = self;
        Self { low: part(low, &seats), high: part(high, &seats), top: part(top, &seats) }
    }

    /// Returns each seat that has an owner, and that owner.
    pub(crate) fn owned(&self) -> impl Iterator<Item = (u32, u32)> {
        let has_top = !self.top.is_empty();
        let seats = (0..u32::MAX).zip(self.low.iter().zip(&self.high));
        let candidates = seats.filter(move |&(_, (&low, &high))| has_top || low != 0 || high != 0);
        candidates
            .filter_map(|(seat, _)| Some((seat, self.get(seat as usize).filter(|&it| it != 0)?)))
    }

    /// Returns the owners of a range of seats, skipping seats that have no entry allocated.
    pub(crate) fn range(&self, seats: Range<usize>) -> impl Iterator<Item = u32> {
        let end = seats.end.min(self.len());
        (seats.start.min(end)..end).filter_map(|seat| self.get(seat))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn owned_seats_include_owners_whose_lower_bytes_are_zero() {
        for owner in [1, 1 << 16, 1 << 24] {
            let mut owners = Owners::default();
            assert!(owners.load(4, 0, &[0, owner, 0, 7]));
            assert_eq!(Vec::from_iter(owners.owned()), [(1, owner), (3, 7)]);
        }
    }

    #[test]
    fn added_seats_take_owners_of_any_size() {
        let mut owners = Owners::default();
        owners.grow(2);
        assert!(owners.is_empty());
        assert!(owners.load(2, 0, &[7, u32::MAX]));
        owners.grow(4);
        assert!(owners.set(3, u32::MAX));
        assert_eq!(Vec::from_iter(owners.range(0..9)), [7, u32::MAX, 0, u32::MAX]);
    }

    #[test]
    fn owners_of_any_size_round_trip() {
        let mut owners = Owners::default();
        assert!(!owners.set(0, 1), "no room yet");
        owners.allocate(4);
        assert_eq!(owners.bytes(), 12);
        assert!(owners.set(1, SMALL_MAX) && owners.set(2, 0x1_0203));
        assert_eq!(owners.bytes(), 12);
        assert!(owners.set(3, u32::MAX));
        assert_eq!(owners.range(0..9).collect::<Vec<_>>(), [0, SMALL_MAX, 0x1_0203, u32::MAX]);
        assert_eq!(owners.copy_of(2..9).range(0..9).collect::<Vec<_>>(), [0x1_0203, u32::MAX]);
        assert!(owners.copy_of(5..9).is_empty());
        assert!(owners.set(3, 7));
        assert_eq!((owners.get(3), owners.get(4)), (Some(7), None));
    }
}

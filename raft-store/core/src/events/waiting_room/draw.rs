//! The order of a draw: a keyed permutation that is computed on demand and never stored.
//!
//! ```text
//! seed            SHA-256(secret, 32 bytes, then the public value)
//! A               the least even number with A * A >= entries; B = entries / A, rounded up
//! an entry x      stands in column x mod A and line x / A of a table of B lines
//! round i of 20   i even: column += f(i, line) mod A;  i odd: line += f(i, column) mod B
//! f(i, v)         the first 8 bytes, big-endian, of SHA-256(seed, i as 1 byte, v as 4 bytes big-endian)
//! position of x   line * A + column after the rounds; if that is no entry (the table has up to A - 1
//!                 cells more than there are entries), go on with all rounds from there
//! ```
//!
//! Every round can be undone, so this is a permutation, and either direction costs at most twenty hashes, whatever the
//! number of entries: nothing is sorted, and a million entries don't stall a shard. Columns and lines are few, so there
//! are few different hashes, and each is cached: a crowd that asks for its positions again and again costs almost
//! nothing.
//!
//! Why it is fair: each round adds a number that nobody can predict without the seed, and a different one for each
//! line or column. After twenty rounds every order of few entries comes up equally often (a test counts; after ten it
//! did not). For many entries no way is known to distinguish the result from a random shuffle without breaking
//! SHA-256. Knowing entry numbers but not the seed reveals nothing of the order. Why it can be checked: the feed has
//! the secret's hash before the first entry, the entries in their order, the public value and the secret; the lines
//! above are all that is needed to compute the rest.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use sha2::{Digest as _, Sha256};

use crate::fault_injection::hooks;

const ROUNDS: u8 = 20;

/// The order of `count` entries under a seed.
#[derive(Clone, Debug)]
pub(crate) struct Draw {
    seed: [u8; 32],
    count: u32,
    columns: u32,
    lines: u32,
    rounds: u8,
    /// Cache of `f` by round and value. It stores each result plus one, so 0 means not computed yet. Concurrent readers
    /// may fill it in, since they all compute the same values.
    known: Arc<[AtomicU32]>,
}

/// The least even number whose square is not below `count`.
fn even_sqrt_ceil(count: u32) -> u32 {
    let root = count.isqrt();
    let root = if u64::from(root) * u64::from(root) < u64::from(count) { root + 1 } else { root };
    (root + root % 2).max(2)
}

impl Draw {
    pub(super) fn new(seed: [u8; 32], count: u32) -> Self {
        let columns = even_sqrt_ceil(count);
        let lines = count.div_ceil(columns).max(1);
        let known = u32::from(ROUNDS) * columns.max(lines);
        let known = (0..known).map(|_| AtomicU32::new(0)).collect();
        Self { seed, count, columns, lines, rounds: hooks::shuffle_rounds(ROUNDS), known }
    }

    fn f(&self, round: u8, value: u32, modulus: u32) -> u32 {
        let at = value as usize * usize::from(ROUNDS) + usize::from(round);
        let Some(known) = self.known.get(at) else { return self.hash(round, value, modulus) };
        known.load(Ordering::Relaxed).checked_sub(1).unwrap_or_else(|| {
            let said = self.hash(round, value, modulus);
            known.store(said + 1, Ordering::Relaxed);
            said
        })
    }

    fn hash(&self, round: u8, value: u32, modulus: u32) -> u32 {
        let hash = Sha256::new().chain_update(self.seed).chain_update([round]);
        let hash: [u8; 32] = hash.chain_update(value.to_be_bytes()).finalize().into();
        let head = hash.first_chunk::<8>().copied().unwrap_or_default();
        u32::try_from(u64::from_be_bytes(head) % u64::from(modulus)).unwrap_or(0)
    }

    fn shuffle(&self, x: u32) -> u32 {
        let (mut column, mut line) = (x % self.columns, x / self.columns);
        for round in 0..self.rounds {
            if round % 2 == 0 {
                column = (column + self.f(round, line, self.columns)) % self.columns;
            } else {
                line = (line + self.f(round, column, self.lines)) % self.lines;
            }
        }
        line * self.columns + column
    }

    fn unshuffle(&self, x: u32) -> u32 {
        let (mut column, mut line) = (x % self.columns, x / self.columns);
        for round in (0..self.rounds).rev() {
            if round % 2 == 0 {
                let back = self.columns - self.f(round, line, self.columns);
                column = (column + back) % self.columns;
            } else {
                line = (line + self.lines - self.f(round, column, self.lines)) % self.lines;
            }
        }
        line * self.columns + column
    }

    /// The position of an entry, both counted from 0. `entry` is below the count.
    pub(super) fn position(&self, entry: u32) -> u32 {
        let mut x = self.shuffle(entry);
        // The loop terminates: the shuffle is a permutation, so repeating it eventually leads back to `entry`, which is
        // below the count.
        while x >= self.count {
            x = self.shuffle(x);
        }
        x
    }

    /// Returns the entry that is drawn to `position`.
    pub(super) fn entry(&self, position: u32) -> u32 {
        let mut x = self.unshuffle(position);
        while x >= self.count {
            x = self.unshuffle(x);
        }
        x
    }
}

/// The seed of a draw whose secret was revealed.
pub(crate) fn seed(secret: &[u8; 32], public_value: &[u8]) -> [u8; 32] {
    Sha256::new().chain_update(secret).chain_update(public_value).finalize().into()
}

/// The seed of a draw whose secret was not revealed in time.
pub(crate) fn fallback_seed(commitment: &[u8; 32], public_value: &[u8]) -> [u8; 32] {
    let hash = Sha256::new().chain_update(b"secret not revealed").chain_update(commitment);
    hash.chain_update(public_value).finalize().into()
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use super::*;

    #[test]
    fn position_and_entry_are_inverses() {
        for count in (1..200).chain([1_000, 4_095, 4_096, 4_097, 65_537]) {
            let draw = Draw::new(seed(&[7; 32], &[1, 2]), count);
            let mut seen = BTreeSet::new();
            for entry in 0..count {
                let position = draw.position(entry);
                assert_eq!(draw.entry(position), entry);
                assert!(position < count && seen.insert(position), "of {count}");
            }
        }
        let million = Draw::new([9; 32], 1_000_000);
        for entry in (0..1_000_000).step_by(9_973) {
            assert_eq!(million.entry(million.position(entry)), entry);
        }
    }

    /// Chi square over all orders of few entries: none is favoured.
    #[test]
    fn p8_every_order_comes_up_as_often_as_any_other() {
        for (count, orders, bound) in [(3_u32, 6_usize, 25), (4, 24, 60), (5, 120, 190)] {
            let draws = orders * 100;
            let mut times = BTreeMap::<Vec<u32>, usize>::new();
            for number in 0..draws as u64 {
                let draw = Draw::new(seed(&[3; 32], &number.to_be_bytes()), count);
                let order = (0..count).map(|entry| draw.position(entry)).collect();
                *times.entry(order).or_default() += 1;
            }
            assert_eq!(times.len(), orders, "every order of {count} comes up");
            let off = times.values().map(|&times| times.abs_diff(100).pow(2)).sum::<usize>() / 100;
            assert!(off < bound, "{count} entries: chi square {off}");
        }
    }

    /// Each entry comes to each tenth of the line as often as any other.
    #[test]
    fn p8_no_entry_number_is_favoured() {
        let mut tenths = BTreeMap::<(u32, u32), usize>::new();
        for number in 0..1_000_u64 {
            let draw = Draw::new(seed(&[4; 32], &number.to_be_bytes()), 1_000);
            for tenth in 0..10_u32 {
                let position = draw.position(tenth * 100) / 100;
                *tenths.entry((tenth, position)).or_default() += 1;
            }
        }
        for tenth in 0..10 {
            let times =
                (0..10).map(|position| tenths.get(&(tenth, position)).copied().unwrap_or(0));
            let off = times.map(|times| times.abs_diff(100).pow(2)).sum::<usize>() / 100;
            assert!(off < 30, "chi square {off} of tenth {tenth}");
        }
    }
}

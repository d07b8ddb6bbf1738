//! Bitmap of the seats of a map, and runs of equal bits: two words cover a row of a hundred seats.

use std::ops::Range;

const PER_WORD: u32 = u64::BITS;

#[derive(Clone, Debug, Default)]
pub(crate) struct Bits {
    words: Vec<u64>,
}

impl Bits {
    /// Returns `count` bits, all on or all off.
    pub(crate) fn new(count: usize, on: bool) -> Self {
        let word = if on { u64::MAX } else { 0 };
        Self { words: vec![word; count.div_ceil(PER_WORD as usize)] }
    }

    pub(crate) fn has(&self, bit: u32) -> bool {
        let word = self.words.get((bit / PER_WORD) as usize);
        word.is_some_and(|word| word >> (bit % PER_WORD) & 1 == 1)
    }

    /// Sets a bit. Does nothing if there is no such bit.
    pub(crate) fn set(&mut self, bit: u32, on: bool) {
        let Some(word) = self.words.get_mut((bit / PER_WORD) as usize) else { return };
        let mask = 1 << (bit % PER_WORD);
        *word = if on { *word | mask } else { *word & !mask };
    }

    /// Returns the first bit from `from` on that equals `on`; `end` if there is none before it.
    fn next(&self, from: u32, end: u32, on: bool) -> u32 {
        let mut at = from;
        while at < end
            && let Some(&word) = self.words.get((at / PER_WORD) as usize)
        {
            let wanted = if on { word } else { !word } >> (at % PER_WORD);
            if wanted != 0 {
                return end.min(at + wanted.trailing_zeros());
            }
            at = (at / PER_WORD + 1) * PER_WORD;
        }
        end
    }

    /// Returns the runs of consecutive set bits.
    pub(crate) fn runs(&self, within: Range<u32>) -> impl Iterator<Item = Range<u32>> {
        let Range { start: mut next, end } = within;
        std::iter::from_fn(move || {
            let start = self.next(next, end, true);
            next = self.next(start, end, false);
            (start < end).then_some(start..next)
        })
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use rowlock_proto::shard::mix64;

    use super::*;

    #[test]
    fn runs_match_a_sorted_set() {
        let (mut bits, mut set) = (Bits::new(500, false), BTreeSet::new());
        for number in 0..2_000_u64 {
            let dice = |salt: u64, sides: u64| {
                u32::try_from(mix64(number << 8 | salt) % sides).expect("few sides")
            };
            let (from, on) = (dice(0, 500), dice(1, 2) == 1);
            for bit in from..500.min(from + dice(2, 128)) {
                bits.set(bit, on);
                if on {
                    set.insert(bit)
                } else {
                    set.remove(&bit)
                };
            }
            let within = dice(3, 250)..250 + dice(4, 251);
            let runs: Vec<Range<u32>> = bits.runs(within.clone()).collect();
            assert!(runs.is_sorted_by(|a, b| a.end < b.start), "{runs:?}");
            assert!(runs.iter().cloned().flatten().eq(set.range(within).copied()), "{runs:?}");
            assert!((0..500).all(|bit| bits.has(bit) == set.contains(&bit)));
        }
        assert!(!bits.has(100_000));
        let full: Vec<Range<u32>> = Bits::new(70, true).runs(60..70).collect();
        assert_eq!(full, vec![60..70]);
    }
}
